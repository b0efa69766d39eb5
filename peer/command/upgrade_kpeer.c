#include "peer/command/upgrade_kpeer.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/command/awaited.h"
#include "peer/command/kubeconfig.h"
#include "peer/command/local.h"
#include "peer/report/advice.h"
#include "protocol/base/mem.h"

#define ANSWER_MS 5000
#define LIMIT_MS  1800000 /* for one host */

/* What is known of a host, a JSON object: name, id and role as in `kpeer members`, "before" (the version that
 * it had), "kpeer" (one of these words), and "why" and "next" where it cannot take the new one. */
#define HAS_IT   "has it"
#define WAITS    "waits"
#define LEFT_OUT "left out"

/* ---- the order ---- */

/* Signed with the administrator's key: whoever has that can run anything on all hosts anyway. The root side
 * does it, in a process of this command's own. */
static int make_order(const struct call *call, const char *kubeconfig, char **hex, struct err *err)
{
    struct step step = {
        .kind = STEP_PROGRAM_OFFER, .blob = (const uint8_t *)kubeconfig, .blob_bytes = strlen(kubeconfig)};
    cleanup_step struct step_result res = {0};
    int code = local_step(&call->cfg, &step, NULL, &res, err);

    if (code)
        return code;
    *hex = malloc(2 * res.blob_bytes + 1);
    if (!*hex)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    mem_hex(*hex, res.blob, res.blob_bytes);
    return 0;
}

/* The members as the agent knows them, and the order. An agent that has just been installed has heard the
 * others by the time it has the kubeconfig. */
static int prepare_order(const struct call *call, json_t **members, char **order, struct err *err)
{
    json_auto_t *answer = NULL;
    int code = kubeconfig_fetch(call, &answer, err);

    if (!code)
        code = command_ask(call, "members", NULL, ANSWER_MS, members, err);
    return code ? code : make_order(call, writer_text(answer, "kubeconfig"), order, err);
}

/* ---- the hosts ---- */

static int ask_member(struct call *call, const char *order, const json_t *host, bool look, json_t **answer,
                      struct err *err)
{
    return awaited_ask(
        call, "program",
        json_pack("{s:s, s:s, s:b}", "member", writer_text(host, "id"), "order", order, "look", look),
        &(struct awaited_step){.name = "upgrade", .timeout_ms = LIMIT_MS}, answer, err);
}

static void leave_out(json_t *host, const char *why, const char *next)
{
    json_object_set_new(host, "kpeer", json_string(LEFT_OUT));
    json_object_set_new(host, "why", json_string(why));
    json_object_set_new(host, "next", json_string(next));
}

static int look_at(struct call *call, const char *order, json_t *host, struct err *err)
{
    struct err why = {0};
    json_auto_t *answer = NULL;
    int code = ask_member(call, order, host, true, &answer, &why);
    const char *before = writer_text(answer, "message");

    if (code == KPEER_ECANCELED) {
        *err = why;
    } else if (code) {
        leave_out(host, why.text, why.hint);
        code = 0;
    } else {
        json_object_set_new(host, "kpeer", json_string(*before ? WAITS : HAS_IT));
        if (*before)
            json_object_set_new(host, "before", json_string(before));
    }
    return code;
}

/* This host first, which gives its program to the others; then the workers, and the masters last. */
static int look_at_all(struct call *call, const char *order, const json_t *members, json_t *hosts,
                       struct err *err)
{
    const char *cluster = writer_text(json_object_get(members, "cluster"), "id");
    const json_t *m;
    size_t i;
    int code = 0;

    for (int turn = 0; turn < 3 && !code; turn++)
        json_array_foreach(json_object_get(members, "members"), i, m)
        {
            bool self = json_is_true(json_object_get(m, "self"));
            bool master = strcmp(writer_text(m, "role"), "master") == 0;

            if (code || strcmp(writer_text(m, "cluster"), cluster) != 0 || turn != (self ? 0 : 1 + master) ||
                strcmp(writer_text(m, "state"), "left") == 0)
                continue;
            json_t *host = json_pack("{s:s, s:s, s:s}", "name", writer_text(m, "name"), "id",
                                     writer_text(m, "id"), "role", writer_text(m, "role"));
            json_array_append_new(hosts, host);
            if (strcmp(writer_text(m, "state"), "alive") != 0)
                leave_out(host, "it does not answer",
                          "switch it on, or remove it: `sudo kpeer evict HOST`; then repeat this command");
            else
                code = look_at(call, order, host, err);
        }
    if (!code && !writer_is(json_array_get(hosts, 0), "kpeer", HAS_IT)) {
        const json_t *own = json_array_get(hosts, 0);

        code = writer_is(own, "kpeer", LEFT_OUT)
                   ? err_set(err, KPEER_ESTATE, "this host: %s", writer_text(own, "why"))
                   : err_set(err, KPEER_ESTATE, "the agent of this host runs another kpeer");
        err_hint(err, "%s",
                 writer_is(own, "kpeer", LEFT_OUT) ? writer_text(own, "next")
                                                   : "`sudo systemctl restart kpeer`");
    }
    return code;
}

/* The first failure ends it. */
static int have_taken(struct call *call, const char *order, json_t *host, struct err *err)
{
    json_auto_t *answer = NULL;

    if (ask_member(call, order, host, false, &answer, err))
        return err_wrap(err, "%s", writer_text(host, "name"));
    json_object_set_new(host, "kpeer", json_string(HAS_IT));
    if (!writer_is_data(&call->out))
        fprintf(call->out.to, "%s is upgraded\n", writer_text(host, "name"));
    return 0;
}

/* ---- what is told ---- */

static void show_plan(FILE *to, const json_t *hosts)
{
    const json_t *host;
    size_t i, n = 0;

    json_array_foreach(hosts, i, host)
    {
        if (writer_is(host, "kpeer", WAITS))
            fprintf(to, "%2zu. %s (%s, now %s)\n", ++n, writer_text(host, "name"), writer_text(host, "role"),
                    writer_text(host, "before"));
    }
    if (n)
        fprintf(to, "to do it:\n  sudo kpeer upgrade --kpeer\n");
}

/* Those that were left out are an error, with what to do there. */
static int tell_left_out(const struct call *call, const json_t *hosts, struct err *err)
{
    char names[160] = "";
    const json_t *host;
    bool wait = false;
    size_t i, used = 0;

    json_array_foreach(hosts, i, host)
    {
        wait |= writer_is(host, "kpeer", WAITS);
        if (!writer_is(host, "kpeer", LEFT_OUT))
            continue;
        if (used < sizeof names)
            used += (size_t)snprintf(names + used, sizeof names - used, "%s%s", used ? ", " : "",
                                     writer_text(host, "name"));
        if (writer_is_data(&call->out))
            continue;
        fprintf(call->out.to, "%s cannot be upgraded: %s\n", writer_text(host, "name"),
                writer_text(host, "why"));
        fputs("  try: ", call->out.to);
        advice_put(call->out.to, writer_columns(&call->out), 7, writer_text(host, "next"));
        fputc('\n', call->out.to);
    }
    if (used) {
        err_set(err, KPEER_EVERSION, "some hosts cannot be upgraded: %s", names);
        return err_hint(err, "follow the hints above on those hosts, then: `sudo kpeer upgrade --kpeer`");
    }
    if (!wait && !writer_is_data(&call->out))
        fprintf(call->out.to, "all hosts have the kpeer of this host (" KPEER_VERSION ")\n");
    return 0;
}

int upgrade_kpeer(struct call *call, struct err *err)
{
    json_auto_t *members = NULL, *hosts = json_array();
    json_t *host;
    cleanup_free char *order = NULL;
    bool plan = command_flag(call, "dry-run");
    size_t i;
    int code;

    if (geteuid() != 0) {
        err_set(err, KPEER_EREFUSED, "only root can install this host's kpeer on other hosts");
        return err_hint(err, "`sudo kpeer upgrade --kpeer`");
    }
    code = prepare_order(call, &members, &order, err);
    if (code == 0)
        code = look_at_all(call, order, members, hosts, err);
    if (!code && plan && !writer_is_data(&call->out))
        show_plan(call->out.to, hosts);
    json_array_foreach(hosts, i, host)
    {
        if (!code && !plan && writer_is(host, "kpeer", WAITS))
            code = have_taken(call, order, host, err);
    }
    if (!code && writer_is_data(&call->out))
        code = writer_value_new(&call->out, json_pack("{s:s, s:O}", "version", KPEER_VERSION, "hosts", hosts),
                                err);
    return code ? code : tell_left_out(call, hosts, err);
}
