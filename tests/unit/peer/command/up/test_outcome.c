/* What `kpeer up` says when it is done. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "peer/command/base/operate.h"
#include "peer/command/up/outcome.h"
#include "protocol/base/mem.h"
#include "protocol/wire/step.h"

/* However long the names are, each that is named is whole, and the rest is counted. */
static void test_long_names(void **state)
{
    char name[STEP_NAME_BYTES], tail[STEP_NAME_BYTES + 32], *text = NULL;
    json_t *status = json_object(), *list = json_array(), *members = json_pack("{s:o}", "members", list);
    struct outcome o = {.status = status, .members = members, .flags = ""};
    size_t n = 0;
    struct writer out = {.to = open_memstream(&text, &n)};
    struct progress p;

    memset(name, 'x', sizeof name - 1);
    name[sizeof name - 1] = '\0';
    for (char last = 'a'; last < 'a' + 10; last++) {
        name[sizeof name - 2] = last;
        json_array_append_new(list,
                              json_pack("{s:s, s:s, s:s}", "name", name, "state", "alive", "phase", "ready"));
    }
    progress_init(&p, &out);
    outcome_tell(&p, &o);
    fclose(out.to);
    name[sizeof name - 2] = 'h';
    snprintf(tail, sizeof tail, ", %s and 2 more\n", name);
    assert_non_null(strstr(text, "ready so far: 10 hosts: xxx"));
    assert_non_null(strstr(text, tail));
    free(text);
    json_decref(status);
    json_decref(members);
}

static bool prints(struct outcome o, const char *warning, const char *words)
{
    json_auto_t *status = json_object();
    char *text = NULL;
    size_t n = 0;
    struct writer out = {.to = open_memstream(&text, &n)};
    struct progress p;

    o.status = status;
    o.flags = "";
    progress_init(&p, &out);
    if (warning)
        progress_say(&p, TINT_WARN, "%s", warning);
    outcome_tell(&p, &o);
    fclose(out.to);
    bool found = strstr(text, words);
    free(text);
    return found;
}

static void test_all_is_well_never_follows_a_warning(void **state)
{
    assert_true(prints((struct outcome){0}, NULL, "all is well: "));
    assert_true(prints((struct outcome){0}, "the key file is missing", "\nready: "));
}

static bool opens(const char *own, const char *routed, const char *cloud, const char *words)
{
    json_auto_t *members = json_pack("{s:[{s:b, s:s}]}", "members", "self", true, "address", own);
    struct outcome o = {.took_ms = 1, .members = members, .cloud = cloud};

    assert_int_equal(address_parse(routed, &o.routed), 0);
    return prints(o, NULL, words);
}

static void test_the_address_to_open_fits_the_platform(void **state)
{
    assert_true(opens("192.168.1.5", "192.168.1.5", NULL, "open http://192.168.1.5:8080\n"));
    assert_true(opens("172.31.0.5", "172.31.0.5", "Amazon EC2", "open http://PUBLIC-IP:8080"));
    assert_true(opens("100.64.0.5", "172.31.0.5", "Amazon EC2", "open http://100.64.0.5:8080\n"));
    assert_true(opens("203.0.113.5", "203.0.113.5", "Hetzner", "open http://203.0.113.5:8080\n"));
    assert_true(opens("10.0.0.2", "203.0.113.5", NULL, "ssh -L 8080:10.0.0.2:8080 203.0.113.5\n"));
}

static void test_only_a_new_node_suggests_a_test_app(void **state)
{
    assert_true(prints((struct outcome){.took_ms = 1}, NULL, "test app"));
    assert_false(prints((struct outcome){.took_ms = 1, .is_established = true}, NULL, "test app"));
}

static void test_a_pipe_gets_few_rates_and_a_dry_run_says_would(void **state)
{
    char *text = NULL;
    size_t n = 0;
    struct writer out = {.to = open_memstream(&text, &n)};
    struct progress p;

    progress_init(&p, &out);
    progress_report(&p, "move", "copied 1.0 MiB, 1.0 MiB/s", 0);
    progress_report(&p, "move", "copied 2.0 MiB, 1.0 MiB/s", 0);
    progress_report(&p, "move", "stopping pods", 0);
    operate_show_note(&p, "pod a/b will stop", true);
    operate_show_note(&p, "pod a/b will stop", false);
    fclose(out.to);
    assert_string_equal(text,
                        "copied 1.0 MiB, 1.0 MiB/s\nstopping pods\npod a/b would stop\npod a/b will stop\n");
    free(text);
}

static void test_output_of_other_programs_is_not_progress(void **state)
{
    json_auto_t *own =
        json_pack("{s:s,s:s}", "event", "step-progress", "text", "packages: installing 2 packages");
    json_auto_t *apt = json_pack("{s:s,s:s}", "event", "step-progress", "text", "output: Unpacking restic");

    assert_true(progress_is_own_line(own));
    assert_false(progress_is_own_line(apt));
}

static void test_a_pipe_gets_each_long_wait_once(void **state)
{
    const char *wait = "waiting up to 15 min: process 7 holds /var/lib/dpkg/lock";
    const char *const lines[] = {"packages: installing 2 packages", wait, wait};
    char *text = NULL;
    size_t n = 0;
    struct writer out = {.to = open_memstream(&text, &n)};
    struct progress p;

    progress_init(&p, &out);
    for (size_t i = 0; i < COUNT_OF(lines); i++) {
        json_auto_t *event = json_pack("{s:s,s:s,s:s*}", "event", "step-progress", "text", lines[i], "reason",
                                       lines[i] == wait ? "waiting" : NULL);

        progress_milestone(&p, event, NULL);
    }
    fclose(out.to);
    assert_string_equal(text, TEXTF("%s\n", wait));
    free(text);
}

static void test_a_node_without_a_pod_network_is_not_called_ready(void **state)
{
    const char *verified = "verified: identity and address; no pod network is installed yet";
    json_auto_t *event =
        json_pack("{s:s,s:s,s:s}", "event", "node-ready", "text", verified, "reason", "no-network");
    char *text = NULL, line[200];
    size_t n = 0;
    struct writer out = {.to = open_memstream(&text, &n)};
    struct progress p;

    progress_init(&p, &out);
    progress_milestone(&p, event, NULL);
    fclose(out.to);
    assert_string_equal(text, TEXTF("%s\n", verified));
    free(text);
    progress_event_text(event, line, sizeof line);
    assert_null(strstr(line, "ready"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_long_names),
        cmocka_unit_test(test_the_address_to_open_fits_the_platform),
        cmocka_unit_test(test_a_node_without_a_pod_network_is_not_called_ready),
        cmocka_unit_test(test_a_pipe_gets_each_long_wait_once),
        cmocka_unit_test(test_a_pipe_gets_few_rates_and_a_dry_run_says_would),
        cmocka_unit_test(test_output_of_other_programs_is_not_progress),
        cmocka_unit_test(test_all_is_well_never_follows_a_warning),
        cmocka_unit_test(test_only_a_new_node_suggests_a_test_app),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
