/* What `leave --force` and `evict` name, for states that need a repository or several masters. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "peer/command/base/newest_backup.h"
#include "peer/command/manage/losses.h"

static struct call call;
static json_t *answer; /* the agent's, to every question */

int __wrap_command_ask(const struct call *c, const char *question, json_t *args, int timeout_ms, json_t **out,
                       struct err *err);
int __wrap_command_ask(const struct call *c, const char *question, json_t *args, int timeout_ms, json_t **out,
                       struct err *err)
{
    json_decref(args);
    *out = json_incref(answer);
    return 0;
}

bool __wrap_config_has_state(const struct config *cfg, const char *name);
bool __wrap_config_has_state(const struct config *cfg, const char *name)
{
    return true;
}

/* A backup whose key no other host shares. */
bool __wrap_newest_backup_read(const struct call *c, const json_t *members, struct newest_backup *out);
bool __wrap_newest_backup_read(const struct call *c, const json_t *members, struct newest_backup *out)
{
    *out = (struct newest_backup){.made_s = 1, .shares = {.needed = 1}};
    return true;
}

static int free_answer(void **state)
{
    json_decref(answer);
    answer = NULL;
    return 0;
}

static void assert_loss(const json_t *losses, size_t index, const char *part)
{
    const char *text = jpath_item_text(losses, index);

    if (!strstr(text, part))
        fail_msg("\"%s\" is not in \"%s\"", part, text);
}

static json_t *evict_node2(void)
{
    json_auto_t *members = json_pack("{s:{s:s}}", "cluster", "id", "c1");
    json_auto_t *member = json_pack("{s:s,s:s}", "name", "node2", "cluster", "c1");
    json_t *losses = json_array();

    losses_of_eviction(&call, members, member, losses);
    return losses;
}

static void test_claims_are_named_with_their_last_backup(void **state)
{
    answer = json_pack("{s:[{s:s,s:s},{s:s,s:s},{s:s,s:s}], s:{s:[{s:s,s:s,s:i}]}}", "bindings", "claim",
                       "shop/db", "host", "node2", "claim", "shop/web", "host", "node3", "claim", "shop/logs",
                       "host", "node2", "repository", "claims", "claim", "shop/db", "made",
                       "2027-01-08T10:00:00Z", "age_s", 600);
    json_auto_t *losses = evict_node2();

    assert_int_equal(json_array_size(losses), 2);
    assert_loss(losses, 0, "claim shop/db on node2 since its last backup (10 min ago)");
    assert_loss(losses, 0, "sudo kpeer volumes restore shop/db");
    assert_loss(losses, 1, "claim shop/logs on node2, which has no known backup");
}

static void test_claims_are_unknown_without_the_api(void **state)
{
    answer = json_pack("{s:n}", "bindings");
    json_auto_t *losses = evict_node2();

    assert_int_equal(json_array_size(losses), 1);
    assert_loss(losses, 0, "they are not known");
}

static json_t *reset_master(int count, int alive)
{
    json_auto_t *status = json_pack("{s:s,s:{s:i,s:i},s:{s:s}}", "role", "master", "masters", "count", count,
                                    "alive", alive, "repository", "made", "2027-01-08T10:00:00Z");
    json_t *losses = json_array();

    losses_of_reset(&call, status, losses);
    return losses;
}

static void test_a_master_is_needed_for_a_majority(void **state)
{
    json_auto_t *all_up = reset_master(3, 3);
    json_auto_t *four_of_five = reset_master(5, 4);
    json_auto_t *two_of_three = reset_master(3, 2);

    assert_int_equal(json_array_size(all_up), 0);
    assert_int_equal(json_array_size(four_of_five), 0);
    assert_loss(two_of_three, 0, "only 1 of the other 2 masters");
}

static void test_a_repository_outlasts_the_only_master(void **state)
{
    json_auto_t *losses = reset_master(1, 1);

    assert_loss(losses, 0, "this host is the only master");
    assert_loss(losses, 1, "The repository keeps its backup of 2027-01-08T10:00:00Z");
}

static void test_the_builtin_repository_does_not_restore_the_cluster(void **state)
{
    json_auto_t *status = json_pack("{s:s,s:{s:i,s:i},s:{s:s,s:{}}}", "role", "master", "masters", "count", 1,
                                    "alive", 1, "repository", "made", "2027-01-08T10:00:00Z", "builtin");
    json_auto_t *losses = json_array();

    losses_of_reset(&call, status, losses);
    assert_loss(losses, 1, "To save one first: sudo kpeer backup FILE");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_claims_are_named_with_their_last_backup, free_answer),
        cmocka_unit_test_teardown(test_claims_are_unknown_without_the_api, free_answer),
        cmocka_unit_test(test_a_master_is_needed_for_a_majority),
        cmocka_unit_test(test_a_repository_outlasts_the_only_master),
        cmocka_unit_test(test_the_builtin_repository_does_not_restore_the_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
