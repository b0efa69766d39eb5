/* Which claims the built-in repository takes, where its copies go, and what its report then says. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/executor/backup/restic/copies.h"
#include "peer/executor/backup/restic/room.h"
#include "tests/unit/objects.h"

#define CLAIM(name, host) "{claim: " name ", id: " name ", uid: " name ", host: " host "},"

/* The claims in their new order. One that is left out has a minus. */
static const char *admit(const char *claims, const char *hosts, const char *previous)
{
    static char text[256];
    json_t *list = json_object_get(object_of("list: [%s]", claims), "list");

    room_admit(list, json_object_get(object_of("list: [%s]", previous), "list"), object_of("{%s}", hosts),
               "m");
    text[0] = '\0';
    json_each (claim, list)
        text_append(text, sizeof text, " ", "%s%s", json_object_get(claim, "left_out") ? "-" : "",
                    jpath_text(claim, "claim"));
    return text;
}

static void test_small_claims_go_first_on_all_hosts(void **state)
{
    assert_string_equal(admit(CLAIM("big", "a") CLAIM("mid", "a") CLAIM("tiny", "b"),
                              "m: {capacity: 100}, a: {sizes: {big: 90, mid: 50}}, b: {sizes: {tiny: 20}}",
                              ""),
                        "tiny mid -big");
}

static void test_a_claim_on_the_master_needs_room_elsewhere(void **state)
{
    const char *claims = CLAIM("own", "m") CLAIM("other", "a");

    assert_string_equal(
        admit(claims,
              "m: {capacity: 100, sizes: {own: 10}}, a: {capacity: 30, trusted: true, sizes: {other: 50}}",
              ""),
        "own -other");
    assert_string_equal(
        admit(claims,
              "m: {capacity: 100, sizes: {own: 40}}, a: {capacity: 30, trusted: true, sizes: {other: 50}}",
              ""),
        "-own other");
    assert_string_equal(
        admit(claims, "m: {capacity: 100, sizes: {own: 0}}, a: {capacity: 99, sizes: {other: 50}}", ""),
        "-own other");
}

static void test_a_full_host_differs_from_none(void **state)
{
    assert_true(room_has_other_host(object_of("{m: {trusted: true}, a: {capacity: 0, trusted: true}}"), "m"));
    assert_false(room_has_other_host(object_of("{m: {trusted: true}, a: {capacity: 9}}"), "m"));
}

static void test_the_backup_of_a_lost_claim_keeps_its_room(void **state)
{
    assert_string_equal(admit(CLAIM("lost", "a") CLAIM("live", "b"),
                              "m: {capacity: 100}, b: {sizes: {live: 30}}", "{uid: lost, bytes: 80}"),
                        "-live lost");
}

static const char *choose(const char *hosts)
{
    static char text[64];
    json_auto_t *keepers =
        room_choose_keepers(object_of("{m: {capacity: 999, trusted: true}, %s}", hosts), "m", 10);

    text[0] = '\0';
    json_each (name, keepers)
        text_append(text, sizeof text, " ", "%s", json_string_value(name));
    return text;
}

static void test_copies_go_to_masters_then_stay_then_follow_the_room(void **state)
{
    assert_string_equal(
        choose("a: {capacity: 90, trusted: true}, b: {capacity: 20, trusted: true, active: true}, "
               "c: {capacity: 10, trusted: true, master: true}"),
        "c b");
    assert_string_equal(
        choose("a: {capacity: 9, trusted: true, active: true}, b: {capacity: 20, trusted: true}, "
               "c: {capacity: 30, trusted: true}"),
        "c b");
    assert_string_equal(choose("a: {capacity: 90}"), "");
}

/* Returns the rows of the claims `own`, `new` and `other`. */
static const json_t *amend(const char *members, const char *survey)
{
    json_t *report = object_of("{made_s: 9, claims: [[own, 9, 1, 0, null, null], [new, 9, 1, 0, null, null], "
                               "[other, 9, 1, 0, null, null]]}");
    json_t *settings = object_of("{server: m, keepers: [a], copied: {own: 5}, members: {%s}}", members);
    json_t *claims = object_of("list: [" CLAIM("own", "m") CLAIM("new", "m") CLAIM("other", "a") "]");

    json_decref(
        copies_amend_report(report, settings, json_object_get(claims, "list"), object_of("{%s}", survey)));
    return json_object_get(report, "claims");
}

static void test_a_backup_on_the_claims_own_host_does_not_count(void **state)
{
    const json_t *rows = amend("m: {}, a: {}", "a: {made_s: 9}");

    assert_int_equal(jpath_number(rows, "0.1"), 9);
    assert_true(json_is_null(jpath_at(rows, "0.5")));

    rows = amend("m: {}, a: {}", "a: {made_s: 5, error: full}");
    assert_int_equal(jpath_number(rows, "0.1"), 5);
    assert_string_equal(jpath_text(rows, "0.5"), "no other host has its last backup: a: full");
    assert_true(json_is_null(jpath_at(rows, "1.1")));
    assert_int_equal(jpath_number(rows, "2.1"), 9);

    rows = amend("m: {}", "");
    assert_true(json_is_null(jpath_at(rows, "0.1")) && json_is_null(jpath_at(rows, "0.5")));
}

#define TEST(name) cmocka_unit_test_teardown(name, objects_free)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_small_claims_go_first_on_all_hosts),
        TEST(test_a_claim_on_the_master_needs_room_elsewhere),
        TEST(test_the_backup_of_a_lost_claim_keeps_its_room),
        TEST(test_a_full_host_differs_from_none),
        TEST(test_copies_go_to_masters_then_stay_then_follow_the_room),
        TEST(test_a_backup_on_the_claims_own_host_does_not_count),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
