#include <stdio.h>

#include "peer/command/awaited.h"
#include "peer/command/command.h"
#include "peer/command/upgrade_kpeer.h"
#include "protocol/base/wanted.h"
#include "protocol/wire/step.h"

#define LIMIT_MS 86400000 /* one host after the other, each in its time */

static void show_way(FILE *to, const json_t *answer)
{
    const json_t *way = json_object_get(answer, "way"), *one;
    size_t i;

    fprintf(to, "Kubernetes %s", writer_text(answer, "version"));
    json_array_foreach(way, i, one) fprintf(to, " -> %s", json_string_value(one));
    fprintf(to, "\n");
}

/* One line a host, in the order in which they are upgraded. */
static void show_plan(FILE *to, const json_t *answer)
{
    const json_t *hosts = json_object_get(answer, "hosts"), *way = json_object_get(answer, "way"), *one;
    const char *last = json_string_value(json_array_get(way, json_array_size(way) - 1));
    size_t i;

    show_way(to, answer);
    json_array_foreach(hosts, i, one) fprintf(to, "%2zu. %s (%s, now %s)\n", i + 1, writer_text(one, "name"),
                                              writer_text(one, "role"), writer_text(one, "version"));
    if (*writer_text(answer, "message"))
        fprintf(to, "%s\n", writer_text(answer, "message"));
    fprintf(to, "to do it:\n  sudo kpeer upgrade %s\n", last);
}

static int show_answer(const struct call *call, const json_t *answer, struct err *err)
{
    FILE *to = call->out.to;

    if (!json_is_string(json_object_get(answer, "version")))
        return err_set(err, KPEER_EINVAL, "the agent's answer is malformed");
    if (writer_is_data(&call->out))
        return writer_value(&call->out, answer, err);
    if (json_array_size(json_object_get(answer, "way")) == 0)
        fprintf(to, "all hosts have Kubernetes %s, and no newer version is compatible\n",
                writer_text(answer, "version"));
    else if (command_flag(call, "dry-run"))
        show_plan(to, answer);
    else
        fprintf(to, "all hosts have Kubernetes %s\n", writer_text(answer, "version"));
    return 0;
}

int cmd_upgrade(struct call *call, struct err *err)
{
    char wanted[STEP_VERSION_BYTES] = "";
    json_auto_t *answer = NULL;
    int code;

    if (command_flag(call, "kpeer") && call->arg_count) {
        err_set(err, KPEER_EINVAL, "--kpeer takes no version: the others get the kpeer of this host");
        return err_hint(err, "`sudo kpeer upgrade --kpeer`");
    }
    if (command_flag(call, "kpeer"))
        return upgrade_kpeer(call, err);
    if (call->arg_count && !wanted_normalise(call->args[0], wanted, sizeof wanted)) {
        err_set(err, KPEER_EINVAL, "\"%.40s\" is not a Kubernetes version", call->args[0]);
        return err_hint(err, "write it as 1.37 or 1.37.2, or leave it out for the newest compatible version");
    }
    code =
        awaited_ask(call, "upgrade",
                    json_pack("{s:s, s:b}", "version", wanted, "plan", command_flag(call, "dry-run") != NULL),
                    &(struct awaited_step){.name = "upgrade", .timeout_ms = LIMIT_MS}, &answer, err);
    return code ? code : show_answer(call, answer, err);
}
