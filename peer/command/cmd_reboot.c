#include <string.h>

#include "peer/command/power.h"
#include "protocol/base/clock.h"

#define RETURN_MS 900000 /* unless --timeout says otherwise; servers take minutes to test their memory */
#define CHECK_MS  15000
#define PAUSE_MS  1000

static bool is_ready(const json_t *host)
{
    return rollout_is_alive(host) && strcmp(writer_text(host, "phase"), "ready") == 0;
}

static json_t *find_host(const struct rollout *r, const json_t *host)
{
    for (size_t i = 0; i < json_array_size(r->hosts); i++)
        if (json_equal(json_object_get(json_array_get(r->hosts, i), "id"), json_object_get(host, "id")))
            return json_array_get(r->hosts, i);
    return NULL;
}

/* The host that is next need not be ready: the reboot may be the fix. */
static int check_others(struct rollout *r, const json_t *next, struct err *err)
{
    int code = rollout_list(r, err);

    if (code == 0)
        code = rollout_need_all(r, err);
    for (size_t i = 0; code == 0 && i < json_array_size(r->hosts); i++) {
        const json_t *other = json_array_get(r->hosts, i);

        if (other == find_host(r, next) || is_ready(other))
            continue;
        err_set(err, KPEER_ESTATE, "%s is not ready", writer_text(other, "name"));
        code = err_hint(err, "on that host: `sudo kpeer why`; " ROLLOUT_AGAIN);
    }
    return code;
}

/* After the only master's reboot the others need a moment to pass their health checks again. */
static int await_others(struct rollout *r, const json_t *next, uint64_t until_ms, struct err *err)
{
    int code;

    while ((code = check_others(r, next, err)) == KPEER_ESTATE && clock_ms() < until_ms && !command_stopped())
        command_pause(PAUSE_MS);
    return code;
}

static int await_return(struct rollout *r, const json_t *host, uint64_t until_ms, struct err *err)
{
    const char *name = writer_text(host, "name");
    bool restarted = false;

    for (;;) {
        struct err ignored = {0};
        json_t *seen = rollout_list(r, &ignored) == 0 ? find_host(r, host) : NULL;

        if (restarted && is_ready(seen))
            return 0;
        if (command_stopped())
            return err_set(err, KPEER_ECANCELED, "stopped; %s is uncordoned when it is ready", name);
        if (clock_ms() >= until_ms) {
            err_set(err, KPEER_ETIMEOUT, "%s is not %s after its reboot, so no further host is rebooted",
                    name, rollout_is_alive(seen) ? "ready" : "back");
            return err_hint(err, "%s; it is uncordoned when it is ready",
                            rollout_is_alive(seen) ? "on that host: `sudo kpeer why`" : "check its console");
        }
        if (is_ready(seen) && power_check(r, seen, CHECK_MS, &ignored) == 0)
            restarted = strcmp(writer_text(seen, "boot"), writer_text(host, "boot")) != 0;
        command_pause(PAUSE_MS);
    }
}

static int drain_and_reboot(const struct rollout *r, const json_t *host, struct err *err)
{
    struct err ignored = {0};

    rollout_say(r, host, "draining");
    int code = power_ask_master(r, host, POWER_TASK_DRAIN, err);
    if (code == 0)
        code = power_ask_host(r, host, POWER_TASK_REBOOT, err);
    if (code == 0)
        rollout_say(r, host, "rebooting");
    else if (code == KPEER_ECANCELED || power_ask_master(r, host, POWER_TASK_RELEASE, &ignored) != 0)
        err_hint(err, "repeat this command, or undo the drain: `kubectl uncordon %s`",
                 writer_text(host, "name"));
    return code;
}

static int reboot_hosts(struct rollout *r, const json_t *plan, uint32_t return_ms, struct err *err)
{
    int code = 0;

    for (size_t i = 0; code == 0 && i < json_array_size(plan); i++) {
        const json_t *host = json_array_get(plan, i);

        code = await_others(r, host, i ? clock_ms() + return_ms : 0, err);
        if (code == 0)
            code = drain_and_reboot(r, host, err);
        if (code || json_is_true(json_object_get(host, "self")))
            break;
        code = await_return(r, host, clock_ms() + return_ms, err);
        if (code == 0)
            code = power_ask_master(r, host, POWER_TASK_AWAIT, err);
        if (code == 0)
            rollout_say(r, host, "ready");
    }
    return code;
}

static void keep_needed(json_t *plan)
{
    for (size_t i = json_array_size(plan); i-- > 0;)
        if (!json_is_true(json_object_get(json_array_get(plan, i), "needed")))
            json_array_remove(plan, i);
}

int cmd_reboot(struct call *call, struct err *err)
{
    __attribute__((cleanup(rollout_fini))) struct rollout r = {.call = call};
    json_auto_t *plan = NULL;
    uint32_t return_ms = RETURN_MS;

    if (command_duration(call, "timeout", &return_ms, err))
        return err->code;
    if (power_begin(&r, err) != 0 || rollout_need_all(&r, err) != 0 || power_plan(&r, &plan, err) != 0)
        return err->code;
    if (command_flag(call, "needed"))
        keep_needed(plan);
    if (!json_array_size(plan))
        return power_report(&r, plan, "no host needs a reboot", err);
    power_put_self_last(plan);
    int code = power_confirm(&r, plan, "Drain and reboot these hosts, one at a time?", err);
    if (code == 0 && !command_flag(call, "dry-run"))
        code = reboot_hosts(&r, plan, return_ms, err);
    bool with_self = json_is_true(json_object_get(json_array_get(plan, json_array_size(plan) - 1), "self"));
    return code ? code
                : power_report(&r, plan,
                               with_self
                                   ? "this host reboots in a few seconds, and is uncordoned when it is ready"
                                   : "all these hosts have rebooted",
                               err);
}
