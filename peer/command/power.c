#include "peer/command/power.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

#define CHECK_MS 60000

int power_begin(struct rollout *r, struct err *err)
{
    if (geteuid() == 0)
        return rollout_list(r, err);
    err_set(err, KPEER_EREFUSED, "only root can do that");
    return err_hint(err, "`sudo kpeer %s`", r->call->command->name);
}

int power_check(const struct rollout *r, json_t *host, uint32_t timeout_ms, struct err *err)
{
    json_auto_t *answer = NULL;
    int code = rollout_ask(r, host, POWER_TASK_CHECK, timeout_ms, &answer, err);
    const char *text = writer_text(answer, "message");

    if (code == KPEER_EVERSION || (code == 0 && strlen(text) < POWER_BOOT_DIGITS)) {
        err_set(err, KPEER_EVERSION, "an older kpeer runs on %s", writer_text(host, "name"));
        return err_hint(err, "`sudo kpeer upgrade --kpeer`; " ROLLOUT_AGAIN);
    }
    if (code)
        return code;
    json_object_set_new(host, "boot", json_stringn(text, POWER_BOOT_DIGITS));
    json_object_set_new(host, "needed", json_boolean(strstr(text, POWER_NEEDED) != NULL));
    return 0;
}

int power_plan(const struct rollout *r, json_t **out, struct err *err)
{
    size_t count = json_array_size(r->hosts);
    int code = 0;

    *out = json_array();
    for (size_t i = 0; code == 0 && i < count; i++) {
        json_t *host = json_array_get(r->hosts, (r->masters + i) % count);

        if (!rollout_is_alive(host)) {
            rollout_say(r, host, "does not respond, and is skipped");
            continue;
        }
        code = power_check(r, host, CHECK_MS, err);
        json_array_append(*out, host);
    }
    return code;
}

void power_put_self_last(json_t *plan)
{
    for (size_t i = 0; i < json_array_size(plan); i++) {
        if (!json_is_true(json_object_get(json_array_get(plan, i), "self")))
            continue;
        json_array_append(plan, json_array_get(plan, i));
        json_array_remove(plan, i);
        return;
    }
}

int power_confirm(const struct rollout *r, const json_t *plan, const char *question, struct err *err)
{
    for (size_t i = 0; !writer_is_data(&r->call->out) && i < json_array_size(plan); i++) {
        const json_t *host = json_array_get(plan, i);

        fprintf(r->call->out.to, "%2zu. %s (%s%s)\n", i + 1, writer_text(host, "name"),
                writer_text(host, "role"), json_is_true(json_object_get(host, "self")) ? ", this host" : "");
    }
    fflush(r->call->out.to);
    if (command_flag(r->call, "yes") || command_flag(r->call, "dry-run"))
        return 0;
    (void)signal(SIGINT, SIG_DFL); /* the checks have taken it over */
    return command_confirm(r->call, question, "nothing was changed", "add --yes", err);
}

int power_ask_host(const struct rollout *r, const json_t *host, const char *task, struct err *err)
{
    char whole[STEP_VERSION_BYTES];

    snprintf(whole, sizeof whole, "%s%s", task, writer_text(host, "boot"));
    return rollout_ask(r, host, whole, ROLLOUT_HOST_MS, NULL, err);
}

int power_ask_master(const struct rollout *r, const json_t *host, const char *task, struct err *err)
{
    char whole[STEP_VERSION_BYTES];
    size_t i = 0;

    while (i + 1 < r->masters && !rollout_is_alive(json_array_get(r->hosts, i)))
        i++;
    snprintf(whole, sizeof whole, "%s%.*s", task, POWER_ID_DIGITS, writer_text(host, "id"));
    json_auto_t *master = json_copy(json_array_get(r->hosts, i));
    json_object_set(master, "name", json_object_get(host, "name")); /* an error is about that host */
    return rollout_ask(r, master, whole, ROLLOUT_HOST_MS, NULL, err);
}

int power_report(const struct rollout *r, const json_t *plan, const char *text, struct err *err)
{
    bool dry_run = command_flag(r->call, "dry-run");

    if (!writer_is_data(&r->call->out)) {
        rollout_say(r, NULL,
                    dry_run && json_array_size(plan) ? "nothing was changed; repeat it without --dry-run"
                                                     : text);
        return 0;
    }
    json_t *hosts = json_array();
    for (size_t i = 0; i < json_array_size(plan); i++) {
        const json_t *host = json_array_get(plan, i);

        json_array_append_new(hosts,
                              json_pack("{s:s, s:s, s:s, s:O}", "name", writer_text(host, "name"), "id",
                                        writer_text(host, "id"), "role", writer_text(host, "role"), "needed",
                                        json_object_get(host, "needed")));
    }
    return writer_value_new(&r->call->out, json_pack("{s:o, s:b}", "hosts", hosts, "dry_run", dry_run), err);
}
