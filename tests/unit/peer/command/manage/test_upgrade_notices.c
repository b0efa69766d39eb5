/* Which notices `kpeer upgrade --kpeer` shows for which cluster. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "peer/base/text.h"
#include "peer/command/manage/upgrade_notices.h"

static struct config cfg = {.executor.backup_builtin = true};

/* This host has the new release. `others` are further members, in JSON. */
static bool has_notice(const char *others, const char *status_text, const char *part)
{
    json_auto_t *members =
        json_loads(TEXTF("{\"members\": [{\"version\": \"" KPEER_VERSION "\"}, %s]}", others), 0, NULL);
    json_auto_t *status = json_loads(status_text, 0, NULL);

    assert_true(members && status);
    json_auto_t *notices = upgrade_notices_list(&cfg, status, members);
    json_each (notice, notices)
        if (strstr(json_string_value(notice), part))
            return true;
    return false;
}

#define PRIVATE "{\"version\": \"0.8.0\", \"address\": \"192.168.1.2\"}"
#define PUBLIC  "{\"version\": \"0.8.0\", \"address\": \"93.184.216.34\"}"
#define TOO_OLD "{\"version\": \"0.7.0\", \"name\": \"attic\"}"

static void test_only_an_upgrade_from_the_previous_release_has_notices(void **state)
{
    assert_false(has_notice("{\"version\": \"" KPEER_VERSION "\"}", "{}", ""));
    assert_false(has_notice("{\"version\": \"0.8.0\", \"state\": \"left\"}", "{}", ""));
    assert_true(has_notice(PRIVATE, "{}", "UTF-8"));
    assert_false(has_notice(PRIVATE, "{}", "older than"));
    assert_true(has_notice(PRIVATE "," TOO_OLD, "{}", "stay as they are: attic."));
}

static void test_backups_start_only_without_a_repository(void **state)
{
    assert_true(has_notice(PRIVATE, "{}", "on both hosts"));
    assert_true(has_notice(PRIVATE "," PRIVATE, "{\"repository\": {\"location\": \"/x\", \"builtin\": {}}}",
                           "on three hosts"));
    assert_false(has_notice(PRIVATE, "{\"repository\": {\"location\": \"/mnt/usb\"}}", "backed up"));
}

static void test_the_api_closes_only_on_a_public_address(void **state)
{
    assert_true(has_notice(PUBLIC, "{}", "6443"));
    assert_false(has_notice(PRIVATE, "{}", "6443"));
}

static void test_the_backup_key_stays_split_with_consoles(void **state)
{
    struct config defaults = cfg;

    assert_true(has_notice(PRIVATE, "{}", "decrypt"));
    config_origin_of(&cfg, "roles.console") = CONFIG_FROM_CLUSTER;
    assert_false(has_notice(PRIVATE, "{}", "decrypt"));
    cfg = defaults;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_an_upgrade_from_the_previous_release_has_notices),
        cmocka_unit_test(test_backups_start_only_without_a_repository),
        cmocka_unit_test(test_the_api_closes_only_on_a_public_address),
        cmocka_unit_test(test_the_backup_key_stays_split_with_consoles),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
