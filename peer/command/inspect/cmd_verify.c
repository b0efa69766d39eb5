
#include "peer/command/base/awaited.h"
#include "peer/command/base/progress.h"
#include "peer/config/config_value.h"
#include "peer/report/checks.h"
#include "protocol/check/probe.h"

#define DEFAULT_MS 240000
#define BEYOND_MS  45000 /* that the agents may take longer than the trial */
#define STATUS_MS  5000
#define FAILED     1
#define BY_SIGNAL  130

/* The test pod has a new claim, so it cannot show that the user's claims have lost their data. */
static void add_lost_claims(const struct call *call, json_t *answer)
{
    json_auto_t *status = NULL;

    (void)command_ask(call, "status", NULL, STATUS_MS, &status, &(struct err){0});
    const char *name = probes[PROBE_LOST_CLAIMS].check;
    const json_t *lost = jpath_find(json_object_get(status, "conditions"), "name", name);
    if (!lost)
        return;
    json_array_append_new(json_object_get(answer, "checks"),
                          json_pack("{s:s, s:s, s:s, s:s}", "check", name, "level", "red", "detail",
                                    jpath_text(lost, "cause"), "next", jpath_text(lost, "next")));
    json_object_set_new(answer, "passed", json_false());
}

static int show_checks(const struct writer *out, const json_t *answer, struct err *err)
{
    const json_t *checks = json_object_get(answer, "checks");
    bool passed = jpath_flag(answer, "passed");
    enum writer_tint tint = passed ? TINT_GOOD : TINT_BAD;
    int code;

    if (!json_is_array(checks))
        return err_set(err, KPEER_EINVAL, "the agent's answer is malformed");
    code = writer_is_data(out) ? writer_value(out, answer, err) : report_checks_show(out, checks, err);
    if (!code && !writer_is_data(out))
        fprintf(out->to, "\n%s%s%s\n", writer_tint_on(out, tint),
                passed ? "the cluster can run applications" : "the cluster failed verification",
                writer_tint_off(out, tint));
    return code ? code : passed ? 0 : FAILED;
}

int cmd_verify(struct call *call, struct err *err)
{
    const char *timeout = command_flag(call, "timeout");
    uint32_t timeout_ms = DEFAULT_MS;
    struct progress p;
    json_auto_t *answer = NULL;
    int code = timeout ? config_duration(timeout, &timeout_ms, err) : 0;

    if (code)
        return err_wrap(err, "--timeout");
    if (timeout_ms < NODE_VERIFY_MIN_MS || timeout_ms > NODE_VERIFY_MAX_MS)
        return err_set(err, KPEER_EINVAL, "--timeout: must be from 20s to 10m");
    code = awaited_ask(call, "verify", json_pack("{s:I}", "timeout_ms", (json_int_t)timeout_ms),
                       &(struct awaited_step){.name = "verify",
                                              .first = "asking the master",
                                              .matter = "the trial",
                                              .timeout_ms = timeout_ms + BEYOND_MS},
                       &answer, err);
    if (!code)
        add_lost_claims(call, answer);
    if (!command_stopped())
        return code ? code : show_checks(&call->out, answer, err);
    /* That nobody waits any more is what the agent sees, and the test pod is taken away. */
    progress_init(&p, &call->out);
    progress_say(&p, TINT_WARN, "stopped: the test pods are being deleted");
    return BY_SIGNAL;
}
