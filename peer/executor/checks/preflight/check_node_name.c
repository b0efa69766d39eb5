/* A Node keeps its name: a host that is called otherwise after a restart is cut off from its cluster. */
#include <string.h>

#include "peer/executor/base/system/unit_command.h"
#include "peer/executor/checks/preflight/check.h"
#include "peer/executor/checks/preflight/host.h"
#include "peer/executor/host/node/maintenance.h"
#include "peer/executor/host/node/node_name.h"
#include "protocol/base/hint.h"

/* Whether the kubelet goes by this name whatever the host is called. */
static bool is_told(const struct exec_ctx *ctx, const char *name)
{
    struct unit_command c;

    unit_command_kubelet(ctx, &c);
    struct unit_word told = unit_command_value(&c, "--hostname-override");
    return told.text && strcmp(told.text, name) == 0;
}

int host_tell_renamed(const struct exec_ctx *ctx, const char *node, const char *called, struct err *err)
{
    struct host_rival rival;
    bool doubled = host_find_rival(ctx, &rival);

    err_set(err, KPEER_ESTATE, "this host is called %.30s now, its Node %.40s%s", called, node,
            doubled ? ", and another machine has its address: one is a copy" : "");
    if (doubled)
        err_hint(err,
                 "if this is the copy: give it another address, and kpeer continues automatically; else: "
                 "`sudo hostnamectl set-hostname %s`",
                 HINT_WORD(node));
    else
        err_hint(err, "`sudo hostnamectl set-hostname %s && sudo systemctl restart kubelet kpeer`",
                 HINT_WORD(node));
    return KPEER_ESTATE;
}

static void look_node_name(struct check_run *s)
{
    char name[STEP_NAME_BYTES];
    struct err e;

    if (!s->member)
        return;
    node_name_read(s->ctx, name);
    if (!name[0])
        return;
    if (strcmp(name, s->facts->hostname) == 0 || is_told(s->ctx, name)) {
        check_tell(s, FINDING_GREEN, "", "the kubelet uses the name of its Node");
        return;
    }
    host_tell_renamed(s->ctx, name, s->facts->hostname, &e);
    check_tell(s, FINDING_RED, e.hint, "%s", e.text);
}

/* Only a name that kpeer gave: another one may have been changed on purpose. */
static int fix_node_name(struct check_run *s, struct err *err)
{
    char name[STEP_NAME_BYTES];
    int code;

    node_name_read(s->ctx, name);
    code = host_rename_again(s->ctx, name, err);
    if (code == 0)
        code = host_learn_name(s->ctx, name, err);
    s->stale = true;
    return code ? code : maintenance_restart_kubelet(s->ctx, err);
}

const struct check check_node_name = {
    .name = "node-name",
    .why = "the cluster refuses its kubelet",
    .mend = "give this host the name of its Node again",
    .look = look_node_name,
    .fix = fix_node_name,
};
