#include <stdio.h>

#include "peer/command/base/operate.h"
#include "peer/command/manage/upgrade_kpeer.h"
#include "peer/report/nodes.h"
#include "protocol/base/hint.h"
#include "protocol/base/kubernetes.h"
#include "protocol/base/mem.h"
#include "protocol/base/wanted.h"

static void show_way(FILE *to, const json_t *answer)
{
    const json_t *way = json_object_get(answer, "way");

    fprintf(to, "would upgrade Kubernetes %s", jpath_text(answer, "version"));
    json_each (one, way)
        fprintf(to, " -> %s", json_string_value(one));
    fprintf(to, "\n");
}

/* One line a host, in the order in which they are upgraded. */
static void show_plan(const struct operating *op, const json_t *answer)
{
    FILE *to = op->call->out.to;
    const json_t *hosts = json_object_get(answer, "hosts"), *way = json_object_get(answer, "way"), *one;
    const char *last = jpath_item_text(way, json_array_size(way) - 1);
    size_t i;

    show_way(to, answer);
    json_array_foreach (hosts, i, one)
        fprintf(to, "%2zu. %s (%s, now %s)\n", i + 1, jpath_text(one, "name"), jpath_text(one, "role"),
                jpath_text(one, "version"));
    operate_show_notes(op);
    fprintf(to, "to do it:\n  sudo kpeer upgrade %s%s%s\n", HINT_WORD(last),
            op->order.options & OPTION_FORCE ? " --force" : "",
            op->order.options & OPTION_SKIP ? " --skip-unreachable" : "");
}

static int show_notes(struct operating *op, struct err *err)
{
    (void)err;
    if (!(op->order.options & OPTION_DRY_RUN))
        operate_show_notes(op);
    return 0;
}

/* The limit is kpeer's newest tested version, a host's runtime, or the repository. */
static void show_minor_limit(FILE *to, const json_t *answer)
{
    const json_t *way = json_object_get(answer, "way");
    const char *last = json_string_value(json_array_get(way, json_array_size(way) - 1));
    struct version v;

    if (version_parse(last ? last : jpath_text(answer, "version"), &v))
        fprintf(to,
                "without a version, the upgrade stays on Kubernetes %u.%u; for the next minor version%s:\n"
                "  sudo kpeer upgrade %u.%u\n",
                v.major, v.minor,
                v.minor < kubernetes_default() ? "" : ", which this kpeer was not tested with", v.major,
                v.minor + 1);
}

static int show_answer(const struct operating *op, struct err *err)
{
    const struct call *call = op->call;
    FILE *to = call->out.to;
    uint8_t data[STEP_BLOB_MAX];
    cleanup_free struct nodes *nodes = malloc(sizeof *nodes);

    if (!nodes || nodes_decode(data, operate_data(op, data), nodes, NULL) != 0)
        return err_set(err, KPEER_EINVAL, "the agent's answer is malformed");
    json_auto_t *answer = report_nodes(nodes);
    if (*jpath_text(op->plan, "notes"))
        json_object_set(answer, "message", json_object_get(op->plan, "notes"));
    if (writer_is_data(&call->out))
        return writer_value(&call->out, answer, err);
    if (json_array_size(json_object_get(answer, "way")) == 0 && command_flag(call, "dry-run"))
        operate_show_notes(op);
    if (json_array_size(json_object_get(answer, "way")) == 0)
        fprintf(to, "all hosts already have Kubernetes %s\n", jpath_text(answer, "version"));
    else if (command_flag(call, "dry-run"))
        show_plan(op, answer);
    else
        fprintf(to, "%s have Kubernetes %s\n", operate_all_hosts(op), jpath_text(answer, "version"));
    if (command_flag(call, "dry-run") && !call->cfg.executor.is_adopted)
        fputs("a host that lacks kpeer's defaults for memory and disk would get them, and restart its "
              "kubelet\n",
              to);
    if (!call->arg_count)
        show_minor_limit(to, answer);
    return 0;
}

int cmd_upgrade(struct call *call, struct err *err)
{
    cleanup_operating struct operating op = {call,
                                             {.kind = OPERATION_UPGRADE, .options = operate_options(call)},
                                             show_notes,
                                             .only_detaches = true};

    if (command_flag(call, "kpeer") && call->arg_count) {
        err_set(err, KPEER_EINVAL, "--kpeer takes no version: the others get the kpeer of this host");
        return err_hint(err, "`sudo kpeer upgrade --kpeer`");
    }
    if (command_flag(call, "kpeer") && command_flag(call, "skip-unreachable")) {
        err_set(err, KPEER_EINVAL,
                "--kpeer takes no --skip-unreachable: it always upgrades the hosts that respond");
        return err_hint(err, "`sudo kpeer upgrade --kpeer`");
    }
    if (command_flag(call, "kpeer"))
        return upgrade_kpeer(call, err);
    if (call->arg_count && !wanted_normalise(call->args[0], op.order.wanted, sizeof op.order.wanted)) {
        err_set(err, KPEER_EINVAL, "\"%.40s\" is not a Kubernetes version", call->args[0]);
        return err_hint(err, "write it as 1.37 or 1.37.2, or leave it out for the newest tested version");
    }
    int code = operate_run(&op, err);
    if (code != KPEER_ECANCELED || !command_stopped())
        return code ? code : show_answer(&op, err);
    (void)command_error(call, err);
    return COMMAND_DETACHED;
}
