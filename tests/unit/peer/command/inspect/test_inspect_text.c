/* From the agent's answers to the text of `kpeer status` and `kpeer members`. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "peer/command/base/command.h"
#include "protocol/base/mem.h"
#include "tests/unit/objects.h"

#define WRAP(name) __typeof__(name) fake_##name __asm__("__wrap_" #name)

static json_t *status, *members;

WRAP(command_ask);
int fake_command_ask(const struct call *call, const char *cmd, json_t *args, int timeout_ms, json_t **out,
                     struct err *err)
{
    *out = json_incref(strcmp(cmd, "status") == 0 ? status : members);
    return 0;
}

WRAP(command_connect);
int fake_command_connect(const struct call *call, struct control_client **out, struct err *err)
{
    return 0;
}

WRAP(control_ask);
int fake_control_ask(struct control_client *client, const char *cmd, json_t *args, int timeout_ms,
                     json_t **out, struct err *err)
{
    return fake_command_ask(NULL, cmd, args, timeout_ms, out, err);
}

/* Runs of spaces become one. */
static const char *run_command(int (*command)(struct call *, struct err *))
{
    static struct call call;
    static char text[16384];
    size_t used = 0;

    call.out.to = fmemopen(text, sizeof text, "w");
    assert_int_equal(command(&call, &(struct err){0}), 0);
    assert_int_equal(fclose(call.out.to), 0);
    for (const char *at = text; *at; at++)
        if (at[0] != ' ' || at[1] != ' ')
            text[used++] = *at;
    text[used] = '\0';
    return text;
}

static void test_many_failed_claims_take_few_lines(void **state)
{
    members = object_of("{members: []}");
    status = object_of("{healthy: true, repository: {claims: [{claim: shop/sound}]}}");
    for (int i = 0; i < 78; i++)
        json_array_append(jpath_at(status, "repository.claims"),
                          object_of("{claim: shop/db-%d, error: no space}", i));
    const char *text = run_command(cmd_status);
    assert_non_null(strstr(text, "shop/db-2: last backup never (no space)\nclaim and 75 more"));
    assert_null(strstr(text, "shop/db-3"));
    assert_null(strstr(text, "shop/sound"));
}

static void test_a_lost_master_is_no_ready_worker(void **state)
{
    status = object_of("{healthy: true}");
    members =
        object_of("{members: ["
                  "{name: lost, address: a, role: worker, was_master: true, state: failed, phase: ready},"
                  "{name: back, address: b, role: worker, was_master: true, state: alive, phase: ready},"
                  "{name: down, address: c, role: worker, state: failed, phase: ready}]}");
    const char *text = run_command(cmd_members);
    assert_non_null(strstr(text, "lost a former-master failed unknown"));
    assert_non_null(strstr(text, "back b worker alive ready"));
    assert_non_null(strstr(text, "down c worker failed unknown"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_many_failed_claims_take_few_lines, objects_free),
        cmocka_unit_test_teardown(test_a_lost_master_is_no_ready_worker, objects_free),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
