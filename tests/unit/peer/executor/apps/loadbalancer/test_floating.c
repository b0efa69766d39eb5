/* Floating addresses: the setting's syntax, the ARP packets, and whose settings count. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "peer/executor/apps/loadbalancer/floating.h"
#include "peer/executor/apps/loadbalancer/link.h"
#include "protocol/base/mem.h"

static void assert_set(const char *text, size_t count, const char *first, const char *last)
{
    struct ipset set;

    assert_int_equal(ipset_parse(text, &set, NULL), 0);
    assert_int_equal(set.count, count);
    assert_int_equal(set.address[0], ipset_parse_address(first));
    assert_int_equal(set.address[count - 1], ipset_parse_address(last));
}

static void test_forms_of_a_set(void **state)
{
    assert_set("10.0.0.7", 1, "10.0.0.7", "10.0.0.7");
    assert_set("10.0.0.7-10.0.0.9", 3, "10.0.0.7", "10.0.0.9");
    assert_set("10.0.0.200-220", 21, "10.0.0.200", "10.0.0.220");
    assert_set("10.0.0.240/28", 15, "10.0.0.240", "10.0.0.254");
    assert_set("10.0.0.254-10.0.1.1", 2, "10.0.0.254", "10.0.1.1");
    assert_set("10.0.0.9,10.0.0.8-10", 3, "10.0.0.9", "10.0.0.10");
}

static void test_invalid_sets(void **state)
{
    static const char *const texts[] = {"10.0.0.9-7",  "10.0.0.9-",   "10.0.0.9-300", "10.0.0.9/28",
                                        "10.0.0.0/8",  "127.0.0.1",   "224.0.0.1",    "fd00::1",
                                        "example.com", "10.0.0.1,,2", "-10.0.0.1",    "10.0.0.0/0"};
    struct ipset set;

    for (size_t i = 0; i < COUNT_OF(texts); i++)
        if (ipset_parse(texts[i], &set, NULL) != KPEER_EINVAL)
            fail_msg("%s is accepted", texts[i]);
}

static const struct floating_link own = {.mac = {2, 0, 0, 0, 0, 1}, .tag = {1, 2, 3}};

static void test_words_are_arp_probes_and_announcements(void **state)
{
    const struct floating_link other_cluster = {.tag = {1, 2, 4}};
    const uint8_t address[] = {10, 0, 0, 7};
    const uint8_t none[4] = {0};

    for (enum holder_word word = HOLDER_PROBE; word < HOLDER_USE; word++) {
        const struct holder_frame sent = {
            .word = word, .address = ipset_parse_address("10.0.0.7"), .epoch = 0x1234};
        struct holder_frame got;
        struct link_packet packet;

        link_encode(&own, &sent, &packet);
        assert_memory_equal(packet.arp.arp_tpa, address, sizeof address);
        assert_memory_equal(packet.arp.arp_spa, word == HOLDER_CLAIM ? address : none, sizeof address);
        assert_false(link_decode_question(&own, &packet, &got));
        assert_int_equal(link_decode_question(&other_cluster, &packet, &got), word != HOLDER_CLAIM);
        assert_true(link_decode(&own, &packet, &got));
        assert_true(got.word == word && got.address == sent.address && got.epoch == sent.epoch);
        assert_false(got.summary.held || got.host);
        assert_memory_equal(got.mac, own.mac, sizeof own.mac);
        assert_int_equal(link_decode(&other_cluster, &packet, &got), word == HOLDER_CLAIM);
        assert_int_equal(got.word, HOLDER_USE);
    }
}

static void test_a_quiet_claim_has_a_summary_and_changes_no_cache(void **state)
{
    const struct holder_frame sent = {.word = HOLDER_CLAIM,
                                      .address = ipset_parse_address("10.0.0.7"),
                                      .host = ipset_parse_address("10.0.0.2"),
                                      .summary = {.owes = true,
                                                  .held = 0x800001,
                                                  .changed = 0x800000,
                                                  .offered = 1,
                                                  .took_ms = 86400000,
                                                  .served_ms = 1299,
                                                  .absent_ms = 86400000}};
    const uint8_t host[] = {10, 0, 0, 2};
    struct holder_frame got;
    struct link_packet packet;

    assert_int_equal(sizeof packet, ETH_ZLEN - ETH_HLEN);
    link_encode(&own, &sent, &packet);
    assert_memory_equal(packet.arp.arp_spa, host, sizeof host);
    assert_true(link_decode(&own, &packet, &got));
    assert_true(got.address == sent.address && got.host == sent.host && got.summary.owes);
    assert_true(got.summary.held == 0x800001 && got.summary.changed == 0x800000 && got.summary.offered == 1);
    assert_true(got.summary.took_ms == 86400000 && got.summary.served_ms == 1200);
    assert_int_equal(got.summary.absent_ms, HOLDER_LONG_AGO);
    memset(packet.summary, UINT8_MAX, sizeof packet.summary); /* some devices pad with garbage */
    assert_true(link_decode(&own, &packet, &got) && !got.summary.held);
}

static void test_only_host_addresses_of_the_link(void **state)
{
    const struct floating_link link = {.address = ipset_parse_address("10.0.0.7"), .mask = 0xffffff80};

    assert_true(link_contains(&link, ipset_parse_address("10.0.0.126")));
    assert_false(link_contains(&link, ipset_parse_address("10.0.0.127")));
    assert_false(link_contains(&link, ipset_parse_address("10.0.0.0")));
    assert_false(link_contains(&link, ipset_parse_address("10.0.0.129")));
}

/* Applies a master's changes as a merge patch does, and returns the virtual IP. */
static const char *publish(json_t *table, const char *master, const char *virtual_ip)
{
    json_auto_t *changes = floating_changes(table, master, virtual_ip, "");
    const char *key;
    json_t *value;

    json_object_foreach (changes, key, value) {
        (void)(json_is_null(value) ? json_object_del(table, key) : json_object_set(table, key, value));
    }
    json_auto_t *again = floating_changes(table, master, virtual_ip, "");
    assert_int_equal(json_object_size(again), 0);
    const char *published = json_string_value(json_object_get(table, FLOATING_VIRTUAL_IP));
    return published ? published : "";
}

static void test_the_latest_change_of_any_master_counts(void **state)
{
    json_auto_t *table = json_object();

    assert_string_equal(publish(table, "a", "10.0.0.1"), "10.0.0.1");
    assert_string_equal(publish(table, "b", ""), "10.0.0.1");
    assert_string_equal(publish(table, "b", "10.0.0.2"), "10.0.0.2");
    assert_string_equal(publish(table, "a", "10.0.0.1"), "10.0.0.2");
    assert_string_equal(publish(table, "b", ""), "");
    assert_string_equal(publish(table, "a", "10.0.0.1"), "10.0.0.1");
    assert_string_equal(publish(table, "a", ""), "");
    assert_int_equal(json_object_size(table), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_forms_of_a_set),
        cmocka_unit_test(test_invalid_sets),
        cmocka_unit_test(test_words_are_arp_probes_and_announcements),
        cmocka_unit_test(test_a_quiet_claim_has_a_summary_and_changes_no_cache),
        cmocka_unit_test(test_only_host_addresses_of_the_link),
        cmocka_unit_test(test_the_latest_change_of_any_master_counts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
