#include "peer/command/manage/upgrade_kpeer.h"

#include "peer/command/base/kubeconfig.h"
#include "peer/command/base/local.h"
#include "peer/command/base/operate.h"
#include "peer/command/manage/upgrade_notices.h"
#include "peer/report/advice.h"
#include "protocol/base/mem.h"

/* What is known of a host, a JSON object: name, id and role as in `kpeer members`, "before" (the version that
 * it had), "kpeer" (one of these words), and "why" and "next" where it cannot take the new one. */
#define HAS_IT   "has it"
#define WAITS    "waits"
#define LEFT_OUT "left out"

/* Signed with the administrator's key: whoever has that can run anything on all hosts anyway. The root side
 * does it, in a process of this command's own. */
static int make_order(const struct call *call, struct step_result *order, struct err *err)
{
    json_auto_t *answer = NULL;
    int code = kubeconfig_fetch(call, &answer, err);
    const char *kubeconfig = jpath_text(answer, "kubeconfig");
    struct step step = {
        .kind = STEP_PROGRAM_OFFER, .blob = (const uint8_t *)kubeconfig, .blob_bytes = strlen(kubeconfig)};

    return code ? code : local_step(&call->cfg, &step, NULL, order, err);
}

static const char *text_or_null(const json_t *host, const char *key)
{
    return *jpath_text(host, key) ? jpath_text(host, key) : NULL;
}

static json_t *report_hosts(const json_t *plan)
{
    json_t *hosts = json_array();

    json_each (host, json_object_get(plan, "hosts")) {
        const char *why = text_or_null(host, "problem");
        const char *state = why ? LEFT_OUT : jpath_flag(host, "finished") ? HAS_IT : WAITS;

        json_array_append_new(hosts, json_pack("{s:s, s:s, s:s, s:s, s:s*, s:s*, s:s*}", "name",
                                               jpath_text(host, "name"), "id", jpath_text(host, "id"), "role",
                                               jpath_text(host, "role"), "kpeer", state, "before",
                                               text_or_null(host, "version"), "why", why, "next",
                                               why ? jpath_text(host, "hint") : NULL));
    }
    return hosts;
}

static void show_plan(FILE *to, const json_t *hosts)
{
    size_t n = 0;

    json_each (host, hosts)
        if (jpath_is(host, "kpeer", WAITS))
            fprintf(to, "%2zu. %s (%s, now %s) would be upgraded\n", ++n, jpath_text(host, "name"),
                    jpath_text(host, "role"), jpath_text(host, "before"));
    if (n)
        fprintf(to, "to do it:\n  sudo kpeer upgrade --kpeer\n");
}

/* Those that were left out are an error, with what to do there. */
static int tell_left_out(const struct call *call, const json_t *hosts, struct err *err)
{
    char names[160] = "";
    bool wait = false;
    size_t used = 0;

    json_each (host, hosts) {
        if (jpath_is(host, "kpeer", HAS_IT) && *jpath_text(host, "before") && !writer_is_data(&call->out))
            fprintf(call->out.to, "%s is upgraded\n", jpath_text(host, "name"));
        wait |= jpath_is(host, "kpeer", WAITS);
        if (!jpath_is(host, "kpeer", LEFT_OUT))
            continue;
        if (used < sizeof names)
            used += (size_t)snprintf(names + used, sizeof names - used, "%s%s", used ? ", " : "",
                                     jpath_text(host, "name"));
        if (writer_is_data(&call->out))
            continue;
        fprintf(call->out.to, "%s cannot be upgraded: %s\n", jpath_text(host, "name"),
                jpath_text(host, "why"));
        fputs("  try: ", call->out.to);
        advice_put(call->out.to, writer_columns(&call->out), 7, jpath_text(host, "next"));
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
    cleanup_operating struct operating op = {
        call, .order = {.kind = OPERATION_PROGRAM, .options = operate_options(call)}};
    cleanup_step struct step_result order = {0};

    if (operate_need_root(call, err) != 0 || make_order(call, &order, err) != 0 ||
        upgrade_notices_confirm(call, err) != 0)
        return err->code;
    op.order.data = order.blob;
    op.order.data_bytes = order.blob_bytes;
    int code = operate_run(&op, err);
    json_auto_t *hosts = report_hosts(op.plan);
    if (!code && !writer_is_data(&call->out))
        show_plan(call->out.to, hosts);
    if (!code && writer_is_data(&call->out))
        code = writer_value_new(&call->out, json_pack("{s:s, s:O}", "version", KPEER_VERSION, "hosts", hosts),
                                err);
    return code ? code : tell_left_out(call, hosts, err);
}
