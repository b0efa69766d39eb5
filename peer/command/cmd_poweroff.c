#include "peer/command/power.h"

/* Masters first, because the rest needs the API. */
static void undo_stop(const struct rollout *r, const json_t *plan)
{
    struct err why = {0};
    int code = 0;

    for (size_t i = json_array_size(plan); i-- > 0;)
        code |= rollout_ask(r, json_array_get(plan, i), POWER_TASK_RESUME, ROLLOUT_HOST_MS, NULL, &why);
    for (size_t i = 0; code == 0 && i < json_array_size(plan); i++)
        code = power_ask_master(r, json_array_get(plan, i), POWER_TASK_RELEASE, &why);
    rollout_say(r, NULL, code ? why.text : "no host was switched off, and the pods start again");
}

static int stop_pods(const struct rollout *r, const json_t *plan, struct err *err)
{
    int code = 0;

    for (size_t i = 0; code == 0 && i < json_array_size(plan); i++)
        code = power_ask_master(r, json_array_get(plan, i), POWER_TASK_HOLD, err);
    for (size_t i = 0; code == 0 && i < json_array_size(plan); i++) {
        rollout_say(r, json_array_get(plan, i), "stopping its pods");
        code = power_ask_host(r, json_array_get(plan, i), POWER_TASK_STOP, err);
    }
    if (code == KPEER_ECANCELED)
        return err_hint(
            err, "repeat this command, or on each host that is listed above: `sudo systemctl start kubelet`");
    if (code)
        undo_stop(r, plan);
    return code;
}

/* The pods have stopped, so one host that fails does not keep the others on. */
static int switch_off(const struct rollout *r, json_t *plan, struct err *err)
{
    json_auto_t *order = json_copy(plan);
    int code = 0;

    power_put_self_last(order);
    for (size_t i = 0; i < json_array_size(order); i++)
        if (power_ask_host(r, json_array_get(order, i), POWER_TASK_OFF, err) != 0)
            code = err_hint(err, "on that host: `sudo systemctl poweroff`");
    return code;
}

int cmd_poweroff(struct call *call, struct err *err)
{
    __attribute__((cleanup(rollout_fini))) struct rollout r = {.call = call};
    json_auto_t *plan = NULL;

    if (power_begin(&r, err) != 0 || power_plan(&r, &plan, err) != 0 ||
        power_confirm(&r, plan, "Stop all pods and switch these hosts off?", err) != 0)
        return err->code;
    if (!command_flag(call, "dry-run") && (rollout_take_backup(&r, err) != 0 ||
                                           stop_pods(&r, plan, err) != 0 || switch_off(&r, plan, err) != 0))
        return err->code;
    return power_report(&r, plan, "the hosts switch off in a few seconds; switch them on in any order", err);
}
