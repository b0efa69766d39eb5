/*
 * Beacons and gossip have kept their form since 0.1.0, so that a member that is too old is seen, and creates
 * no second cluster. data/old_agents.txt is what they wrote of the same values, a name and hex digits a line.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "discovery/beacon.h"
#include "discovery/pulse.h"
#include "protocol/base/mem.h"
#include "protocol/formation/statement.h"

struct fixture {
    struct secret *key;
    struct seal *seal;
    struct identity *id;
};

static const uint8_t group[GROUP_ID_BYTES] = {1}, nonce[SEAL_NONCE_BYTES] = {2};

static size_t a_beacon(const struct fixture *f, uint8_t *out)
{
    struct beacon b = {.hello = {.id = f->id->id,
                                 .boot = 3,
                                 .instance = 0x123456789abcdef0,
                                 .counter = 42,
                                 .age_ms = 1000,
                                 .wall_ms = 1700000000000,
                                 .digest = UINT64_MAX,
                                 .members = 3,
                                 .port = 7373},
                       .interface = 3,
                       .heard_count = 1};
    size_t n = 0;
    memcpy(b.hello.sign_pk, f->id->sign_pk, SIGN_PK_BYTES);
    memcpy(b.hello.box_pk, f->id->box_pk, BOX_PK_BYTES);
    assert_int_equal(address_parse("192.168.56.11", &b.address), 0);
    b.heard[0] = (struct beacon_heard){.id = {{1}}, .instance = 7};
    assert_int_equal(address_parse("192.168.56.12", &b.heard[0].address), 0);
    assert_int_equal(beacon_encode(f->seal, nonce, &b, out, &n, NULL), 0);
    return n;
}

static size_t a_profile(const struct fixture *f, uint8_t *out)
{
    struct profile p = {.name = "node1",
                        .former_name = "node",
                        .version = "0.1.0",
                        .address = "192.168.56.11",
                        .port = 7373,
                        .role = ROLE_MASTER,
                        .phase = PHASE_JOINING,
                        .able = true,
                        .has_facts = true,
                        .expect = 3,
                        .nets = {.net_count = 1, .net = {"192.168.56.0/24"}, .mac_count = 1, .mac = {{2}}},
                        .pod_cidr = "10.244.0.0/16",
                        .service_cidr = "10.96.0.0/12",
                        .wanted_version = "v1.20.2",
                        .ticket_nonce = 5,
                        .asked_start = 6,
                        .pod_address = "10.244.1.2",
                        .note = "waits",
                        .key_epoch = 7};
    p.facts = (struct facts){.hostname = "node1",
                             .machine_id = {8},
                             .product_uuid = {9},
                             .cpus = 2,
                             .memory_mb = 4000,
                             .kubernetes_version = "v1.20.2",
                             .runtime = "containerd 1.6.20",
                             .os = "Debian GNU/Linux 12 (bookworm)"};
    return profile_encode(&p, out);
}

static struct record a_record(void)
{
    return (struct record){.cluster_id = "0123456789abcdef0123456789abcdef",
                           .endpoint = "192.168.56.11:6443",
                           .ca_hash = "sha256:00",
                           .kubernetes_version = "v1.20.2",
                           .pod_cidr = "10.244.0.0/16",
                           .service_cidr = "10.96.0.0/12",
                           .founder = {{1}},
                           .founder_name = "node1",
                           .term = 4};
}

static size_t a_ballot(const struct fixture *f, uint8_t *out)
{
    static struct ballot b;
    b = (struct ballot){.bound = true,
                        .accepted = true,
                        .floor = 1,
                        .term = 7,
                        .accepted_term = 6,
                        .vote = {{1}},
                        .set = {.number = 2, .count = 2, .member = {{{1}}, {{2}}}},
                        .record = a_record()};
    return ballot_encode(&b, out);
}

static size_t a_grant(const struct fixture *f, uint8_t *out)
{
    struct grant g = {
        .subject = {{4}}, .ticket_nonce = 9, .ticket = {1, 2, 3}, .ticket_bytes = 3, .reached = "10.244.1.2"};
    return grant_encode(&g, out);
}

static size_t a_key(const struct fixture *f, uint8_t *out)
{
    struct rekey k = {.epoch = 7, .box = {1, 2, 3}};
    return rekey_encode(&k, out);
}

/* The whole of it, signed. */
static size_t a_statement(const struct fixture *f, uint8_t *out)
{
    uint8_t payload[STATEMENT_PAYLOAD_MAX], *wire = NULL;
    size_t bytes = a_grant(f, payload), n = 0;
    static const struct peer_id subject = {{4}};
    assert_int_equal(
        statement_encode(f->id, group, STATEMENT_GRANT, &subject, 5, payload, bytes, &wire, &n, NULL), 0);
    memcpy(out, wire, n);
    free(wire);
    return n;
}

static size_t a_pulse(const struct fixture *f, uint8_t *out)
{
    const struct pulse p = {.instance = 0x123456789abcdef0,
                            .boot = 3,
                            .counter = 43,
                            .to = 0x01020304,
                            .digest = 11,
                            .every_ms = 1000,
                            .next_ms = 5000};
    size_t n = 0;
    assert_int_equal(pulse_encode(f->seal, nonce, &p, out, &n, NULL), 0);
    return n;
}

static size_t a_committed_record(const struct fixture *f, uint8_t *out)
{
    struct committed *c = calloc(1, sizeof *c);
    uint8_t text[ACCEPT_TEXT_BYTES], set_id[SET_ID_BYTES], *wire = NULL;
    size_t n = 0;
    assert_non_null(c);
    *c = (struct committed){
        .group_id = {1}, .term = 7, .set = {.number = 2, .count = 1}, .signature_count = 1};
    c->record = a_record();
    c->set.member[0] = f->id->id;
    memcpy(c->signature[0].sign_pk, f->id->sign_pk, SIGN_PK_BYTES);
    electorate_id(&c->set, set_id);
    record_accept_text(c->group_id, set_id, c->term, &c->record, text);
    identity_sign(f->id, ACCEPT_DOMAIN, text, sizeof text, c->signature[0].sig);
    assert_int_equal(committed_encode(c, &wire, &n, NULL), 0);
    memcpy(out, wire, n);
    free(wire);
    free(c);
    return n;
}

static int read_beacon(const struct fixture *f, const uint8_t *bytes, size_t n)
{
    struct beacon b;
    return beacon_decode(f->seal, bytes, n, &b, NULL);
}

static int read_pulse(const struct fixture *f, const uint8_t *bytes, size_t n)
{
    struct pulse p;
    return pulse_decode(f->seal, bytes, n, &p, NULL);
}

static int read_profile(const struct fixture *f, const uint8_t *bytes, size_t n)
{
    struct profile p;
    return profile_decode(bytes, n, &p);
}

static int read_ballot(const struct fixture *f, const uint8_t *bytes, size_t n)
{
    static struct ballot b;
    return ballot_decode(bytes, n, &b);
}

static int read_grant(const struct fixture *f, const uint8_t *bytes, size_t n)
{
    struct grant g;
    return grant_decode(bytes, n, &g);
}

static int read_key(const struct fixture *f, const uint8_t *bytes, size_t n)
{
    struct rekey k;
    return rekey_decode(bytes, n, &k);
}

static int read_statement(const struct fixture *f, const uint8_t *bytes, size_t n)
{
    struct statement s;
    return statement_decode(bytes, n, group, true, &s, NULL);
}

static int read_committed_record(const struct fixture *f, const uint8_t *bytes, size_t n)
{
    struct record r;
    return record_verify(bytes, n, &r, NULL);
}

#define ROW(name)                                                                                            \
    {                                                                                                        \
#name, a_##name, read_##name                                                                         \
    }
static const struct {
    const char *name;
    size_t (*write)(const struct fixture *f, uint8_t *out);
    int (*read)(const struct fixture *f, const uint8_t *bytes, size_t n);
} all[] = {ROW(beacon), ROW(pulse), ROW(profile),   ROW(ballot),
           ROW(grant),  ROW(key),   ROW(statement), ROW(committed_record)};

static void test_same_bytes(void **state)
{
    static uint8_t old[STATEMENT_WIRE_MAX], own[STATEMENT_WIRE_MAX];
    static char line[4 * STATEMENT_WIRE_MAX];
    const struct fixture *f = *state;
    FILE *recorded = fopen(TEST_DATA "/old_agents.txt", "r");
    assert_non_null(recorded);
    for (size_t i = 0; i < COUNT_OF(all); i++) {
        size_t name = strlen(all[i].name), n = 0;
        assert_non_null(fgets(line, sizeof line, recorded));
        assert_int_equal(strcspn(line, " "), name);
        assert_memory_equal(line, all[i].name, name);
        assert_int_equal(
            sodium_hex2bin(old, sizeof old, line + name + 1, strcspn(line + name + 1, "\n"), NULL, &n, NULL),
            0);
        if (all[i].read(f, old, n))
            fail_msg("an older agent's %s is refused", all[i].name);
        if (all[i].write(f, own) != n || memcmp(old, own, n) != 0)
            fail_msg("older agents know another form of a %s", all[i].name);
    }
    fclose(recorded);
}

static int set_up(void **state)
{
    static struct fixture f;
    uint8_t bytes[32];
    memset(bytes, 7, sizeof bytes);
    f.key = secret_new(bytes);
    *state = &f;
    return !f.key || seal_new(&f.seal, f.key, NULL) || identity_new(&f.id, bytes, NULL);
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    identity_free(f->id);
    seal_free(f->seal);
    secret_free(f->key);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test_setup_teardown(test_same_bytes, set_up, tear_down)};
    if (sodium_init() < 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
