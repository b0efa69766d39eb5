/* Each cause is found in a picture of it, and comes before what follows from it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "peer/base/jpath.h"
#include "peer/command/why/why.h"
#include "protocol/base/mem.h"
#include "protocol/check/probe.h"
#include "tests/unit/reworded.h"

#define TEST(f) cmocka_unit_test(f)

/* What is found in a picture, which is written with ' for " and with a comma after each of its parts. */
struct found {
    json_t *answer;
    const char *symptom, *kind, *text, *next, *host, *address;
};

static json_t *parse(const char *text)
{
    char json[8192];
    size_t n = 0;
    json_error_t at;
    json_t *tree;

    assert_true(strlen(text) < sizeof json);
    for (; *text; text++)
        if (*text != ',' || (text[1] != ']' && text[1] != '}'))
            json[n++] = *text == '\'' ? '"' : *text;
    json[n] = '\0';
    tree = json_loads(json, 0, &at);
    if (!tree)
        fail_msg("%s at %d: %s", at.text, at.position, json);
    return tree;
}

static struct found look(const char *about, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

static struct found look(const char *about, const char *fmt, ...)
{
    char text[8000], all[8192];
    struct found f = {0};
    const json_t *cause, *host;
    json_t *picture;
    va_list ap;

    va_start(ap, fmt);
    vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    snprintf(all, sizeof all, "{'host': 'node1', %s}", text);
    picture = parse(all);
    f.answer = judge_in_all_wordings(picture, about);
    json_decref(picture);
    cause = json_object_get(f.answer, "cause");
    host = json_array_get(json_object_get(cause, "hosts"), 0);
    f.symptom = jpath_text(f.answer, "symptom");
    f.kind = jpath_text(cause, "kind");
    f.text = jpath_text(cause, "text");
    f.next = jpath_text(cause, "next");
    f.host = jpath_text(host, "name");
    f.address = jpath_text(host, "address");
    return f;
}

static void holds(const char *text, const char *part)
{
    if (!strstr(text, part))
        fail_msg("\"%s\" is not in \"%s\"", part, text);
}

/* The cause, whose it is, and a part of its words and of what to do. */
static void is(struct found *f, const char *kind, const char *host, const char *text, const char *next)
{
    assert_string_equal(f->kind, kind);
    assert_string_equal(f->host, host);
    holds(f->text, text);
    holds(f->next, next);
    json_decref(f->answer);
}

/* ---- pictures ---- */

#define MEMBER(name, last, state, phase, note)                                                               \
    "{'id': 'id-" name "', 'name': '" name "', 'address': '192.168.56." last "', 'state': '" state           \
    "', 'phase': '" phase "', 'note': " note ", 'self': false, 'last_heard_ms': 40000, 'phase_ms': 7000},"
/* One that says which step failed there, and with which code. */
#define FAILING(name, last, step, code, note)                                                                \
    "{'id': 'id-" name "', 'name': '" name "', 'address': '192.168.56." last                                 \
    "', 'state': 'alive', 'phase': 'failed', 'failed_step': '" step "', 'code': '" code "', 'note': '" note  \
    "', 'self': false, 'phase_ms': 7000},"
#define SELF(phase)                                                                                          \
    "{'id': 'id-node1', 'name': 'node1', 'address': '192.168.56.11', 'state': 'alive', 'phase': '" phase     \
    "', 'note': null, 'self': true, 'last_heard_ms': 0, 'phase_ms': 7000},"
#define NODE2 MEMBER("node2", "12", "alive", "ready", "null")
#define NODE3 MEMBER("node3", "13", "alive", "ready", "null")
#define GONE2 MEMBER("node2", "12", "failed", "ready", "null")

#define NO_AGENT     "'status': null, 'members': null,"
#define HEALTHY      "'status': {'healthy': true, 'phase': 'ready', 'signs': {}},"
#define STATUS(more) "'status': {'healthy': false, 'signs': {}, " more "},"
#define SIGNS(more)  "'status': {'healthy': false, 'signs': {" more "}},"
#define ERROR(text)  "'error': '" text "', 'hint': 'do it',"
#define FACTS(more)  "'facts': {" more "},"
#define BLOCKED(by, text)                                                                                    \
    STATUS("'waiting': '" text "', " FACTS("'error': 'check', 'hosts': ['id-" by "']") ERROR(text))
#define FAILED(step, code, text)                                                                             \
    FACTS("'error': 'step'") "'step': {'name': '" step "', 'code': '" code "', 'runs': false}," ERROR(text)

#define MEMBERS(list) "'members': {'cluster': null, 'members': [" list "]},"
#define CLUSTER(of, list)                                                                                    \
    "'members': {'cluster': {'id': 'c1', 'founder': 'id-" of "', 'founder_name': '" of                       \
    "'}, 'members': [" list "]},"

#define RED(check, detail)                                                                                   \
    "{'check': '" check "', 'level': 'red', 'detail': '" detail "', 'next': 'mend " check "'},"
#define CHECKS(list) "'checks': [{'check': 'cpu', 'level': 'ok'}," list "],"

#define AT(name, last) "{'name': '" name "', 'address': '192.168.56." last "'},"
#define FAULT(check, hosts, text)                                                                            \
    "{'check': '" check "', 'level': 'red', 'hosts': [" hosts "], 'text': '" text "', 'next': 'fix it'},"
#define GROUP(list) "'group': {'faults': [" list "]},"
#define SHUT_PORT                                                                                            \
    FAULT("port", AT("node2", "12"), "no host reaches TCP 6443 of node2 (192.168.56.12): no answer")

/* One that was told how many hosts to wait for. */
#define EXPECTING(name, last, self, count)                                                                   \
    "{'id': 'id-" name "', 'name': '" name "', 'address': '192.168.56." last                                 \
    "', 'state': 'alive', 'phase': 'settling', 'self': " self ", 'expect': " count "},"

/* ---- all is well ---- */

static void nothing(struct found *f, const char *symptom)
{
    assert_true(json_is_null(json_object_get(f->answer, "cause")));
    holds(f->symptom, symptom);
    json_decref(f->answer);
}

static void test_a_stopped_upgrade(void **state)
{
    struct found f =
        look(NULL, STATUS(FACTS("'error': 'upgrade'") ERROR("the upgrade stopped: node2: disk full"))
                       CLUSTER("node1", SELF("ready") NODE2) CHECKS("")
                           GROUP(FAULT("kubernetes", AT("node2", "12"), "node2: Kubernetes v1.33.4")));
    is(&f, "step", "node1", "node2: disk full", "do it");
}

static void test_all_is_well(void **state)
{
    struct found f = look(NULL, HEALTHY CLUSTER("node2", SELF("ready") NODE2) CHECKS("") GROUP(""));
    assert_true(json_is_true(json_object_get(f.answer, "ready")));
    nothing(&f, "node1 is ready");
}

/* What a member says of its own Node is what status says, whatever the checks make of it. */
static void test_a_node_that_is_not_well(void **state)
{
    struct found f =
        look(NULL, STATUS(FACTS("'error': 'health'") ERROR("containerd was stopped on this host"))
                       CLUSTER("node2", SELF("failed") NODE2)
                           CHECKS(RED("runtime", "no socket of containerd")) GROUP(""));
    (void)state;
    is(&f, "health", "node1", "containerd was stopped on this host", "do it");
}

/* It takes its time, and nobody is at fault. */
static void test_no_cause_is_made_up(void **state)
{
    struct found f =
        look(NULL, STATUS("'waiting': 'kubeadm-join on this host'") CLUSTER("node2", SELF("joining") NODE2));
    nothing(&f, "node1 is not ready (joining, for 7.0 s): it waits for kubeadm-join on this host");
}

/* Strangers beside a cluster that stands, warnings, and who has left, are nobody's fault. */
static void test_what_does_no_harm_is_no_cause(void **state)
{
    struct found f =
        look(NULL, "'status': {'healthy': true, 'signs': {'other-group': '192.168.56.99'}}," CLUSTER(
                       "node2", SELF("ready") NODE2 MEMBER("node3", "13", "left", "left", "null"))
                       GROUP("{'check': 'product-uuid', 'level': 'warn', 'hosts': [], 'text': 'x'}," FAULT(
                           "answer", AT("node2", "12"), "no answer in time")));
    nothing(&f, "node1 is ready");
}

/* ---- each cause ---- */

static void test_blocked_port(void **state)
{
    struct found f =
        look(NULL, STATUS("'waiting': 'kubeadm-join on this host'," ERROR("kubeadm: deadline exceeded"))
                       CLUSTER("node2", SELF("joining") NODE2 NODE3)
                           GROUP(FAULT("port", AT("node3", "13"), "elsewhere") SHUT_PORT));
    const json_t *chain = json_object_get(f.answer, "chain");
    holds(json_string_value(json_array_get(chain, 0)), "deadline exceeded");
    holds(json_string_value(json_array_get(chain, 1)), "node2 (192.168.56.12), the master, is ready");
    is(&f, "port", "node2", "TCP 6443", "fix it");
}

static void test_wrong_key_here(void **state)
{
    struct found f = look(NULL, SIGNS("'other-group': '192.168.56.12'") MEMBERS(SELF("looking")));
    is(&f, "key", "node1", "192.168.56.12 has a different key",
       "to join it, on 192.168.56.12: `sudo kpeer up --invite`; for a group of your own, here: `sudo kpeer "
       "up "
       "--invite");
}

static void test_wrong_key_there(void **state)
{
    struct found f = look(NULL, SIGNS("'other-group': '192.168.56.13'") MEMBERS(SELF("settling") NODE2));
    assert_string_equal(f.address, "192.168.56.13");
    is(&f, "key", "", "the host at 192.168.56.13 has a different key",
       "this prints the command to run there: `sudo kpeer up --invite`");
}

/* A member that was away while the key was changed: the master is not off, as it may seem. */
static void test_key_changed_meanwhile(void **state)
{
    struct found f =
        look(NULL, SIGNS("'other-group': '192.168.56.12'") CLUSTER("node2", SELF("joining") GONE2));
    assert_int_equal(json_array_size(json_object_get(f.answer, "also")), 0);
    is(&f, "key", "node1", "192.168.56.12, a member of this host's cluster, has another key now",
       "copy the key file from there");
    f = look(NULL, SIGNS("'other-group': '192.168.56.99'") CLUSTER("node2", SELF("joining") GONE2));
    is(&f, "master", "node2", "was last seen", "check that it is on");
}

static void test_clock(void **state)
{
    struct found f = look(NULL, BLOCKED("node2", "the clock of x") MEMBERS(SELF("electing") NODE2)
                                    GROUP(FAULT("clock", AT("node2", "12"), "the clock of node2 is off")));
    is(&f, "clock", "node2", "the clock of node2 is off", "fix it");
}

/* The same from whoever may not let the group look at itself. */
static void test_clock_without_a_survey(void **state)
{
    struct found f = look(NULL, BLOCKED("node2", "the clock of node2 is off") MEMBERS(
                                    SELF("electing") NODE2 MEMBER("node", "1", "alive", "electing", "null")));
    assert_int_equal(json_array_size(json_object_get(json_object_get(f.answer, "cause"), "hosts")), 1);
    is(&f, "group", "node2", "the clock of node2", "do it");
}

/* The third host tells of each of them once. */
static void test_two_of_one_name(void **state)
{
    struct found f = look(
        NULL,
        STATUS("'waiting': 'x'") MEMBERS(SELF("settling") MEMBER("node2", "12", "alive", "settling", "null")
                                             MEMBER("node2", "13", "alive", "looking", "null"))
            GROUP(FAULT("name", AT("node2", "12") AT("node2", "13"), "two hosts are called node2")));
    const json_t *chain = json_object_get(f.answer, "chain");
    assert_int_equal(json_array_size(chain), 2);
    assert_string_equal(json_string_value(json_array_get(chain, 0)), "node2 (192.168.56.12) is settling");
    assert_string_equal(json_string_value(json_array_get(chain, 1)), "node2 (192.168.56.13) is looking");
    is(&f, "name", "node2", "two hosts are called node2", "fix it");
}

static void test_clone(void **state)
{
    struct found f = look(
        "node2", HEALTHY MEMBERS(SELF("ready") MEMBER("node2", "12", "alive", "joining", "'it waits'"))
                     GROUP(FAULT("machine-id", AT("node2", "12") AT("node1", "11"), "the same machine-id")));
    is(&f, "machine-id", "node2", "the same machine-id", "fix it");
}

static void test_swap_on_here(void **state)
{
    struct found f = look(NULL, STATUS(FAILED("preflight", "preflight-red", "preflight failed: swap is on"))
                                    MEMBERS(SELF("failed") NODE2)
                                        CHECKS(RED("swap", "swap is on (/dev/sda2)") RED("disk", "no room")));
    assert_int_equal(json_array_size(json_object_get(f.answer, "also")), 1); /* the disk */
    is(&f, "swap", "node1", "swap is on (/dev/sda2)", "mend swap");
    f = look(NULL, STATUS(FAILED("preflight", "preflight-red", "preflight failed: swap is on"))
                       MEMBERS(SELF("failed") NODE2));
    is(&f, "preflight", "node1", "swap is on", "do it");
}

static void test_runtime_dead_there(void **state)
{
    struct found f =
        look(NULL,
             HEALTHY CLUSTER("node1", SELF("ready") NODE2 FAILING("node3", "13", "preflight", "preflight-red",
                                                                  "no socket of containerd")));
    holds(f.symptom, "node3 is not ready (failed, for 7.0 s)");
    is(&f, "preflight", "node3", "no socket of containerd", "on node3: `sudo kpeer why`");
}

static void test_image_missing_where_the_group_waits(void **state)
{
    struct found f =
        look(NULL, STATUS("'waiting': 'the master to create the cluster'") MEMBERS(SELF("preparing") FAILING(
                       "node2", "12", "prepare", "failed", "2 of 9 images could not be fetched: x")));
    is(&f, "image", "node2", "images could not be fetched", "on node2");
}

static void test_expired_ticket(void **state)
{
    struct found f =
        look(NULL, STATUS(FAILED("kubeadm-join", "not-authentic", "no JWS signature in cluster-info"))
                       CLUSTER("node2", SELF("joining") NODE2));
    is(&f, "ticket", "node1", "JWS signature", "do it");
    f = look(NULL, STATUS(FACTS("'error': 'ticket'") ERROR("the ticket had expired when it arrived"))
                       CLUSTER("node2", SELF("joining") NODE2));
    is(&f, "ticket", "node1", "had expired", "do it");
}

static void test_master_down(void **state)
{
    struct found f = look(NULL, STATUS("'waiting': 'the master node2, which is unreachable'")
                                    CLUSTER("node2", SELF("joining") GONE2));
    is(&f, "master", "node2", "was last seen 40.0 s ago", "there: `sudo kpeer why`");
    f = look(NULL, HEALTHY CLUSTER("node2", SELF("ready") GONE2));
    holds(f.symptom, "node2 is unreachable");
    is(&f, "master", "node2", "the master, was last seen 40.0 s ago", "sudo kpeer up");
}

/* There is one control plane, and it went with its host, which may be here again as another member. */
static void test_master_has_left(void **state)
{
    struct found f =
        look(NULL, HEALTHY CLUSTER("node2", SELF("ready") MEMBER("node2", "12", "left", "left", "null")));
    is(&f, "master", "node2", "the master node2 has left: this cluster has no control plane",
       "on each host: `sudo kpeer leave --force`");
    f = look(NULL,
             HEALTHY "'members': {'cluster': {'id': 'c1', 'founder': 'id-before', 'founder_name': 'node2'}, "
                     "'members': [" SELF("ready") MEMBER("node2", "12", "alive", "joining", "null") "]},");
    holds(f.symptom, "node2 is not ready");
    is(&f, "master", "node2",
       "the master node2 has returned as a new host: this cluster no longer has a control plane",
       "on each host: `sudo kpeer leave --force`");
    f = look(NULL,
             HEALTHY "'members': {'cluster': {'id': 'c1', 'founder': 'id-before', 'founder_name': 'node2'}, "
                     "'members': [" SELF("ready") "]},");
    is(&f, "master", "", "the master node2 is unreachable", "start it");
}

#define MASTER_LEFT CLUSTER("node2", SELF("ready") MEMBER("node2", "12", "left", "left", "null"))
#define HAS_COPY    STATUS("'backup': {'made': '2027-01-08T10:00:00Z'}")

static void test_no_reset_is_advised_where_a_restore_is_possible(void **state)
{
    static const char *const clusters[] = {
        MASTER_LEFT,
        CLUSTER("node2", SELF("ready") "{'id': 'new', 'name': 'node2', 'state': 'alive'},"),
        CLUSTER("old", SELF("ready") "{'id': 'new', 'name': 'node3', 'state': 'alive', 'cluster': 'c2'},"),
    };
    for (size_t i = 0; i < sizeof clusters / sizeof clusters[0]; i++) {
        struct found f = look(NULL, HEALTHY "'restorable': true, %s", clusters[i]);
        holds(f.next, "`sudo kpeer restore`");
        assert_null(strstr(f.next, "leave"));
        json_decref(f.answer);
    }
    struct found f = look(NULL, HAS_COPY MASTER_LEFT);
    assert_string_equal(f.next, "on a worker: `sudo kpeer restore`");
    json_decref(f.answer);
    f = look(NULL, STATUS("'masters': {'restore': {'master': 'node1', 'force': true}}") MASTER_LEFT);
    assert_string_equal(f.next, "on node1: `sudo kpeer restore --force`"); /* a master needs no backup */
    json_decref(f.answer);
    f = look(NULL, HAS_COPY "'restorable': false," MASTER_LEFT);
    is(&f, "master", "node2", "has left", "without a backup: on each host: `sudo kpeer leave --force`");
    f = look(NULL, STATUS("'repository': {'made': '2027-01-08T10:00:00Z'}") MASTER_LEFT);
    is(&f, "master", "node2", "has left", "on one: `sudo kpeer restore --backup-repository LOCATION`");
}

static void test_no_quorum(void **state)
{
    struct found f =
        look(NULL, STATUS("'waiting': 'a majority of the 3 hosts that decide: 1 is here'," FACTS(
                       "'waiting': 'quorum', 'hosts': ['id-node2', 'id-node3']"))
                       MEMBERS(SELF("electing") GONE2 MEMBER("node3", "13", "suspect", "electing", "null")));
    assert_int_equal(json_array_size(json_object_get(json_object_get(f.answer, "cause"), "hosts")), 2);
    is(&f, "quorum", "node2", "a majority of the 3 hosts", "start those that are missing");
}

static void test_address_clash(void **state)
{
    struct found f = look(NULL, SIGNS("'conflict': '192.168.56.12'") MEMBERS(SELF("looking")));
    assert_string_equal(f.address, "192.168.56.12");
    is(&f, "address", "", "two hosts claim the address 192.168.56.12", "another address");
    f = look(NULL, SIGNS("'conflict': '192.168.56.12'") MEMBERS(SELF("looking") GONE2));
    is(&f, "address", "node2", "two hosts claim the address 192.168.56.12", "another address");
}

static void test_multicast_filtered(void **state)
{
    struct found f = look(NULL, SIGNS("'deaf': '192.168.56.13'") MEMBERS(SELF("settling") NODE2));
    assert_string_equal(f.address, "192.168.56.13");
    is(&f, "multicast", "", "does not see this one", "let UDP 7373 through there");
    f = look(NULL, SIGNS("'unheard': '192.168.56.13'") MEMBERS(SELF("looking")));
    is(&f, "multicast", "node1", "none of them sees this one", "let UDP 7373 through there");
    f = look(NULL, STATUS("'heard': {'refused-links': 4}") MEMBERS(SELF("looking")));
    is(&f, "multicast", "node1", "does not arrive here", "let UDP 7373 through here");
}

static void test_refusals(void **state)
{
    struct found f = look(NULL, SIGNS("'nat': '203.0.113.11'") MEMBERS(SELF("looking")));
    is(&f, "nat", "node1", "the host at 203.0.113.11 is behind NAT", "need a VPN");
    f = look(NULL, SIGNS("'own-nat': '203.0.113.11'") MEMBERS(SELF("looking")));
    is(&f, "nat", "node1", "this host is behind NAT", "need a VPN");
    f = look(NULL, SIGNS("'refused': '192.168.57.11'") MEMBERS(SELF("looking")));
    is(&f, "subnet", "node1", "192.168.57.11 refuses this host", "--subnet CIDR");
    f = look(NULL, SIGNS("'nat': '203.0.113.11'") CLUSTER("node2", SELF("joining") NODE2));
    assert_string_not_equal(f.kind, "nat");
    holds(jpath_text(json_array_get(json_object_get(f.answer, "notes"), 0), "text"), "behind NAT");
    json_decref(f.answer);
}

static void test_too_small(void **state)
{
    struct found f =
        look(NULL, BLOCKED("node2", "no host here can be the master: it takes 2 CPUs; node2 has 1 and 1100")
                       MEMBERS(SELF("electing") NODE2));
    is(&f, "group", "node2", "no host here can be the master", "do it");
}

static void test_disk_full(void **state)
{
    struct found f = look(
        NULL, NO_AGENT CHECKS(RED("disk", "no room")) "'ending': {'text': 'cannot write x: No space left on "
                                                      "device', 'next': 'free', 'code': 'disk-full'}");
    assert_string_equal(f.symptom, "no agent is running on node1");
    assert_int_equal(json_array_size(json_object_get(f.answer, "also")), 0);
    is(&f, "disk", "node1", "No space left on device", "free");
}

static void test_version_skew(void **state)
{
    struct found f = look(
        "node3", HEALTHY CLUSTER("node1", SELF("ready") NODE2 MEMBER("node3", "13", "alive", "joining",
                                                                     "'node3 has another one'"))
                     GROUP(FAULT("kubernetes", AT("node3", "13"), "node3: v1.21.0; most others: v1.20.2")));
    is(&f, "kubernetes", "node3", "v1.21.0", "fix it");
}

static void test_no_agent(void **state)
{
    struct found f = look(NULL, NO_AGENT CHECKS(""));
    is(&f, "agent", "node1", "was not started", "sudo kpeer up");
    f = look("node1", NO_AGENT CHECKS(RED("cpu", "one processor")));
    is(&f, "cpu", "node1", "one processor", "mend cpu");
}

/* Nobody is sent to mend by hand what kpeer mends. */
static void test_what_is_mended_anyway(void **state)
{
    struct found f = look(NULL, NO_AGENT CHECKS(RED("swap", "swap is on")));
    is(&f, "agent", "node1", "was not started", "sudo kpeer up");
    f = look(NULL, STATUS("'election': {'expect': 1}, 'step': {'name': 'fix', 'runs': true}")
                       MEMBERS(SELF("preparing")) CHECKS(RED("swap", "swap is on")));
    holds(jpath_text(f.answer, "working"), "still working on: installation");
    json_decref(f.answer);
    f = look(NULL, STATUS("'election': {'expect': 1}, 'step': {'name': 'preflight', 'runs': true}")
                       MEMBERS(SELF("preparing")) CHECKS(RED("swap", "swap is on")));
    is(&f, "swap", "node1", "swap is on", "mend swap");
}

/* A stuck agent is none that has ended, and what it could still say is kept. */
static void test_silent_agent(void **state)
{
    struct found f = look(NULL, "'silent': true," NO_AGENT CHECKS(""));
    assert_string_equal(f.symptom, "the agent of node1 does not answer");
    is(&f, "agent", "node1", "stopped or stuck", "journalctl -u kpeer");
    f = look(NULL, "'silent': true," NO_AGENT CHECKS(RED("disk", "no room")));
    assert_int_equal(json_array_size(json_object_get(f.answer, "also")), 0);
    is(&f, "disk", "node1", "no room", "mend disk");
    f = look(NULL, "'silent': true, 'members': null, 'status': {'healthy': false, 'signs': {'other-group': "
                   "'192.168.56.13'}," ERROR("the step failed") "'election': {'expect': 3}},");
    assert_int_equal(json_array_size(json_object_get(f.answer, "also")), 0);
    assert_string_equal(json_string_value(json_array_get(json_object_get(f.answer, "chain"), 0)),
                        "the step failed");
    is(&f, "agent", "node1", "stopped or stuck", "restart");
}

static void test_evicted(void **state)
{
    struct found f =
        look(NULL, "'status': {'signs': {'other-group': '192.168.56.12'}," FACTS("'error': 'evicted'") ERROR(
                       "this host was evicted from the group") "}," CLUSTER("node2", SELF("ready") GONE2));
    is(&f, "evicted", "node1", "was evicted", "do it");
}

#define WITH_CLAIM(backup)                                                                                   \
    "'status': {'healthy': true, 'phase': 'ready', 'signs': {}, 'unavailable_claims': [{'host': 'node2', "   \
    "'state': 'down', 'count': 1, 'claims': [{'claim': 'shop/db', " backup "}]}]},"

static void test_the_claims_of_a_dead_host(void **state)
{
    struct found f =
        look(NULL, WITH_CLAIM("'made': 'then', 'age_s': 125") CLUSTER("node1", SELF("ready") GONE2));
    is(&f, "absent", "node2", "shop/db (backed up 2 min 5 s ago)",
       "`sudo kpeer evict --keep-key --restore node2`");
    f = look(NULL, WITH_CLAIM("'made': 'then'") CLUSTER("node3", SELF("ready") GONE2 NODE3));
    is(&f, "absent", "node2", "shop/db", "gone, on node3: `sudo kpeer evict");
    f = look(NULL, WITH_CLAIM("'made': null") CLUSTER("node1", SELF("ready") GONE2));
    is(&f, "absent", "node2", "shop/db (no known backup)", "`sudo kpeer evict --keep-key node2`");
    f = look(
        NULL,
        "'status': {'healthy': true, 'phase': 'ready', 'conditions': [{'name': 'lost-claims', 'host': "
        "null, 'severity': 'error', 'cause': 'no data', 'next': 'do it'}]}," CLUSTER("node1", SELF("ready")));
    assert_string_equal(f.symptom, "node1 is ready, but has problems");
    assert_int_equal(json_array_size(json_object_get(f.answer, "notes")), 0);
    is(&f, "claims", "", "no data", "do it");
}

static void test_no_restore_is_advised_beside_a_majority_of_masters(void **state)
{
    struct found f =
        look(NULL, STATUS("'masters': {'count': 3, 'alive': 2}") CLUSTER("node2", SELF("ready") GONE2 NODE3));
    assert_null(strstr(f.next, "restore"));
    is(&f, "master", "node2", "was last seen", "another master takes over");
}

/* Whoever is no member any more: what it said last is no matter. */
static void test_who_has_left(void **state)
{
    struct found f = look(
        "node3",
        HEALTHY CLUSTER("node1", SELF("ready") NODE2 MEMBER("node3", "13", "left", "left", "'join failed'")));
    assert_string_equal(f.symptom, "node3 has left the group");
    assert_int_equal(json_array_size(json_object_get(f.answer, "chain")), 0);
    is(&f, "left", "node3", "a user ran kpeer leave", "on node3: `sudo kpeer up`");
    f = look("node3", HEALTHY CLUSTER(
                          "node1", SELF("ready") NODE2 MEMBER("node3", "13", "left", "ready", "'evicted'")));
    assert_string_equal(f.symptom, "node3 was evicted from the group");
    is(&f, "evicted", "node3", "a user ran kpeer evict", "on node3: `sudo kpeer leave --force`");
}

#define LISTENS(list)             "'listens': [" list "]"
#define PLACE(interface, address) "{'interface': '" interface "', 'address': '" address "'},"

/* Nobody is heard: that is for a reason, which is looked for. */
static void test_where_nobody_can_be_heard(void **state)
{
    struct found f = look(NULL, STATUS("'election': {'expect': 3}," LISTENS(PLACE("eth0", "10.0.2.15")))
                                    MEMBERS(SELF("looking")));
    is(&f, "interface", "node1", "VirtualBox and QEMU", "a second network adapter");
    f = look(NULL, STATUS("'election': {'expect': 3}," LISTENS("")) MEMBERS(SELF("looking")));
    is(&f, "interface", "node1", "no interface of this host can be used", "--interface NAME");
    f = look(NULL, STATUS("'election': {'expect': 1}, 'address': null," LISTENS(
                       PLACE("eth0", "10.0.2.15") PLACE("eth1", "192.168.56.11"))) MEMBERS(SELF("looking")));
    is(&f, "interface", "node1", "eth0 (10.0.2.15) and eth1 (192.168.56.11)",
       "`sudo kpeer up --interface eth1`");
}

/* What a rehearsal does not need is not what it waits for. */
static void test_a_rehearsal_does_without(void **state)
{
    struct found f = look(NULL, STATUS("'rehearsal': true, 'election': {'expect': 3}") MEMBERS(
                                    SELF("looking")) CHECKS(RED("packages", "not installed: kubeadm")));
    is(&f, "hosts", "", "1 of 3 expected", "--expect");
}

/* On a network that others use too: no fault, and told. */
static void test_neighbours(void **state)
{
    struct found f =
        look(NULL, "'status': {'healthy': true, 'trust': 'subnet', 'election': {'expect': 1}, "
                   "'signs': {'other-group': '192.168.56.99'}}," CLUSTER("node2", SELF("ready") NODE2));
    const json_t *notes = json_object_get(f.answer, "notes");
    assert_int_equal(json_array_size(notes), 2);
    holds(jpath_text(json_array_get(notes, 0), "text"), "2 hosts are here, 1 were expected");
    holds(jpath_text(json_array_get(notes, 1), "text"), "another group is on this network too");
    nothing(&f, "node1 is ready");
}

static void test_others_are_missing(void **state)
{
    struct found f = look(NULL, STATUS("'election': {'expect': 3}") MEMBERS(SELF("looking")));
    is(&f, "hosts", "", "1 of 3 expected", "--expect");
    f = look(NULL, STATUS("'election': {'expect': 0}") MEMBERS(SELF("looking")));
    is(&f, "hosts", "", "no other host is found", "sudo kpeer up");
}

/* All are here, and one was told to wait for more. */
static void test_another_number(void **state)
{
    struct found f = look(NULL, STATUS("'election': {'expect': 4}")
                                    MEMBERS(EXPECTING("node1", "11", "true", "3") EXPECTING(
                                        "node2", "12", "false", "3") EXPECTING("node3", "13", "false", "4")));
    holds(f.next, "on node3: `sudo kpeer up --expect 3`");
    is(&f, "hosts", "node3", "node3 (192.168.56.13) expects 4 hosts, and others 3: 3 are here",
       "if there are no more than 3");
}

/* ---- a cause before its consequences ---- */

static void alone(struct found *f)
{
    assert_int_equal(json_array_size(json_object_get(f->answer, "also")), 0);
}

/* That nobody reaches the port of a host that is off, and that this host's join failed, follow. */
static void test_a_master_that_is_off_beats_its_ports(void **state)
{
    struct found f = look(NULL, STATUS(ERROR("kubeadm join exited with status 1"))
                                    CLUSTER("node2", SELF("joining") GONE2) GROUP(SHUT_PORT));
    alone(&f);
    is(&f, "master", "node2", "was last seen", "sudo kpeer up");
}

#define REBOOTING                                                                                            \
    "'conditions': [{'name': 'rebooting', 'host': 'node2', 'cause': 'it is restarting', 'next': 'wait'}],"
#define GONE_MASTER "{'id': 'id-node2', 'name': 'node2', 'state': 'failed', 'role': 'master'},"

static void test_a_master_that_kpeer_reboots_is_not_lost(void **state)
{
    struct found f = look(NULL, STATUS(REBOOTING) CLUSTER("node2", SELF("joining") GONE_MASTER));

    alone(&f);
    is(&f, "absent", "node2", "it is restarting", "wait");
}

/* Two hosts at one address are heard by turns: that one of them seems deaf follows. */
static void test_a_clash_beats_what_is_not_heard(void **state)
{
    struct found f =
        look(NULL, SIGNS("'deaf': '192.168.56.12', 'conflict': '192.168.56.12'") MEMBERS(SELF("settling")));
    alone(&f);
    is(&f, "address", "", "two hosts claim", "another address");
}

/* kubeadm's failure follows from the dead runtime; what is wrong elsewhere stands beside it. */
static void test_a_dead_runtime_beats_the_step_that_fails(void **state)
{
    struct found f = look(NULL, STATUS(ERROR("kubeadm init exited with status 1"))
                                    MEMBERS(SELF("failed") NODE2) CHECKS(RED("runtime", "no socket"))
                                        GROUP(FAULT("clock", AT("node2", "12"), "the clock")));
    assert_int_equal(json_array_size(json_object_get(f.answer, "also")), 1);
    is(&f, "runtime", "node1", "no socket", "mend runtime");
}

/* A host that is not heard has that to mend first. */
static void test_absence_beats_what_was_said(void **state)
{
    struct found f = look(
        "node3",
        HEALTHY CLUSTER("node2", SELF("ready") GONE2 MEMBER("node3", "13", "failed", "ready", "'not fit'")));
    is(&f, "absent", "node3", "was last seen", "sudo kpeer why");
}

/* What another host says counts only where nothing deeper is seen. */
static void test_a_port_beats_the_error_of_another(void **state)
{
    struct found f =
        look("node3", HEALTHY CLUSTER("node2", SELF("ready") NODE2 MEMBER("node3", "13", "alive", "failed",
                                                                          "'join failed'")) GROUP(SHUT_PORT));
    alone(&f);
    is(&f, "port", "node2", "TCP 6443", "fix it");
    f = look("node3", HEALTHY CLUSTER("node2", SELF("ready") NODE2 MEMBER("node3", "13", "alive", "failed",
                                                                          "'join failed'")));
    is(&f, "step", "node3", "join failed", "on node3");
}

/* ---- advice that must not end what others have ---- */

#define IN(name, last, state, cluster)                                                                       \
    "{'id': 'id-" name last "', 'name': '" name "', 'address': '192.168.56." last "', 'state': '" state      \
    "', 'phase': 'ready', 'note': null, 'cluster': '" cluster "', 'self': false, 'heard': true},"

/* A clone of a worker with its fixed address: the clone is to change, whoever tells it. */
static void test_a_clash_with_a_node(void **state)
{
    struct found f = look(NULL, SIGNS("'conflict': '192.168.56.12'")
                                    CLUSTER("node3", SELF("ready") IN("node2", "12", "failed", "c1") NODE3));
    is(&f, "address", "node2", "two hosts claim", "node2 is a Node and keeps it: give the other machine");
    f = look(NULL,
             SIGNS("'conflict': '192.168.56.12'") CLUSTER(
                 "node3", SELF("ready") "{'id': 'id-copy', 'name': 'node2-12', 'address': '192.168.56.12', "
                                        "'state': 'alive', 'phase': 'joining', 'cluster': 'c1'}," IN(
                                            "node2", "12", "failed", "c1") NODE3));
    is(&f, "address", "node2-12", "two hosts claim", "node2 is a Node and keeps it: give the other machine");
    f = look(NULL, SIGNS("'conflict': '192.168.56.12'")
                       CLUSTER("node3",
                               SELF("ready") "{'id': 'id-copy', 'name': 'node4', 'address': '192.168.56.12', "
                                             "'state': 'alive', 'phase': 'joining', 'cluster': 'c1'}," IN(
                                                 "node4", "12", "failed", "c1") NODE3));
    is(&f, "address", "node4", "two hosts claim",
       "one of them is a Node and keeps it: give the other machine");
    f = look(NULL,
             SIGNS("'conflict': '192.168.56.12'") CLUSTER(
                 "node3", SELF("ready") "{'id': 'id-node2', 'name': 'node4', 'address': '192.168.56.12', "
                                        "'state': 'alive', 'phase': 'electing', 'cluster': 'c1'}," NODE3));
    is(&f, "address", "node4", "two hosts claim",
       "one of them is a Node and keeps it: give the other machine");
    f = look(NULL, STATUS("'signs': {'conflict': '192.168.56.11'}, " LISTENS(PLACE("eth1", "192.168.56.11")))
                       MEMBERS(SELF("looking")));
    is(&f, "address", "node1", "two hosts claim", "give this host another address");
}

/* This host was off while the others formed anew. */
static void test_one_that_was_left_behind(void **state)
{
    struct found f = look(NULL, STATUS("'waiting': 'the master node2, which is unreachable'")
                                    CLUSTER("old", SELF("joining") IN("node2", "12", "alive", "c2")));
    assert_int_equal(json_array_size(json_object_get(f.answer, "also")), 0);
    is(&f, "cluster", "node1", "whose master is gone", "on this host only: `sudo kpeer leave --force`");
}

/* What a step of this host works on is no cause until it tells nothing new. */
static void test_a_step_that_stands_still(void **state)
{
    struct found f =
        look(NULL, STATUS("'step': {'name': 'kubeadm-join', 'runs': true, 'for_ms': 9000, 'quiet_ms': 8000}")
                       CLUSTER("node2", SELF("joining") NODE2));
    assert_string_equal(jpath_text(f.answer, "working"),
                        "no problem found; still working on: kubeadm-join (7.0 s)");
    nothing(&f, "node1 is not ready");
    f = look("node2", STATUS("'waiting': null")
                          CLUSTER("node1", SELF("ready") MEMBER("node2", "12", "alive", "joining", "null")));
    holds(jpath_text(f.answer, "working"), "no problem found from here; still working on: joining");
    holds(jpath_text(f.answer, "working"), "on node2 this shows more: sudo kpeer why");
    nothing(&f, "node2 is not ready");
    f = look(NULL,
             STATUS("'step': {'name': 'kubeadm-join', 'runs': true, 'for_ms': 41000, 'quiet_ms': 31000, "
                    "'last': 'unknown flag'}") CLUSTER("node2", SELF("joining") NODE2));
    is(&f, "step", "node1", "reported nothing new for 31.0 s; its last message: unknown flag",
       "journalctl -u kubelet");
    f = look(NULL, STATUS("'step': {'name': 'fix', 'runs': true, 'for_ms': 41000, 'quiet_ms': 31000, "
                          "'last': 'download: fetching containerd, 31.0 MB'}")
                       CLUSTER("node2", SELF("electing") NODE2));
    nothing(&f, "node1 is not ready"); /* a slow line */
}

/* Who waits for long is told of it; but not while the master is being made. */
static void test_a_master_takes_its_time(void **state)
{
    static const char waits[] = "{'id': 'id-node1', 'name': 'node1', 'address': '192.168.56.11', "
                                "'state': 'alive', 'phase': 'preparing', 'self': true, 'phase_ms': 40000},";
    struct found f = look(NULL, STATUS("'waiting': 'the master'") "'members': {'members': [%s%s]},", waits,
                          MEMBER("node2", "12", "alive", "settling", "null"));
    is(&f, "waiting", "node1", "node1 has waited for the master for 40.0 s",
       "what the other hosts are waiting for");
    f = look(NULL, STATUS("'waiting': 'the master'") "'members': {'members': [%s%s]},", waits,
             MEMBER("node2", "12", "alive", "initialising", "null"));
    assert_false(json_is_object(json_object_get(f.answer, "cause")));
    json_decref(f.answer);

    f = look(NULL,
             STATUS("'waiting': 'the manifests', 'facts': {'waiting': 'manifests'}") "'members': {'members': "
                                                                                     "[%s%s]},",
             waits, MEMBER("node2", "12", "alive", "settling", "null"));
    nothing(&f, "it waits for the manifests");

    /* The future master pulls its images; a host that came later installs its packages. */
    static const char *const busy[] = {"'phase': 'preparing', 'kubernetes': 'v1.33.4'",
                                       "'phase': 'electing', 'kubernetes': null"};
    for (size_t i = 0; i < 2; i++) {
        static const char picture[] =
            STATUS("'waiting': 'the master'") "'members': {'members': [%s"
                                              "{'name': 'node2', 'state': 'alive', %s, 'phase_ms': %d}]},";
        f = look(NULL, picture, waits, busy[i], 120000);
        assert_false(json_is_object(json_object_get(f.answer, "cause")));
        json_decref(f.answer);
        f = look(NULL, picture, waits, busy[i], 700000);
        is(&f, "waiting", "node1", "node1 has waited for the master", "what the other hosts are waiting for");
    }
}

static void test_a_refusal_follows_from_nothing(void **state)
{
    struct found f = look(NULL, STATUS("'waiting': 'x'") MEMBERS(SELF("failed"))
                                    CHECKS(RED("containerd", "must restart") RED("packages", "none")));
    is(&f, "containerd", "node1", "must restart", "mend containerd");
}

/* Whatever Kubernetes lacks follows from packages that are not there. */
static void test_one_cause_for_what_follows(void **state)
{
    struct found f = look(NULL, STATUS("'waiting': 'x'") MEMBERS(SELF("failed"))
                                    CHECKS(RED("packages", "cannot download packages") RED("kubeadm", "none")
                                               RED("runtime", "none") RED("programs", "none")));
    assert_int_equal(json_array_size(json_object_get(f.answer, "also")), 0);
    is(&f, "packages", "node1", "cannot download packages", "mend packages");
}

static void test_whom_it_is_about(void **state)
{
    json_t *picture = parse("{" HEALTHY CLUSTER("node1", SELF("ready") NODE2) "}"), *answer = NULL;
    struct err err = {0};
    assert_int_equal(why_judge(picture, "node9", &answer, &err), KPEER_ENOTFOUND);
    assert_null(answer);
    holds(err.text, "node9");
    assert_int_equal(why_judge(picture, "id-node2", &answer, &err), 0);
    assert_string_equal(jpath_text(answer, "host"), "node2");
    json_decref(answer);
    json_decref(picture);
    picture = parse("{'host': 'node1', " NO_AGENT "}");
    assert_int_equal(why_judge(picture, "node2", &answer, &err), KPEER_ENOTFOUND);
    holds(err.hint, "sudo kpeer up");
    json_decref(picture);
    picture = parse("{'host': 'node1', 'silent': true, " NO_AGENT "}");
    assert_int_equal(why_judge(picture, "node2", &answer, &err), KPEER_ENOTFOUND);
    holds(err.hint, "does not answer: `sudo kpeer why`");
    assert_int_equal(why_judge(picture, NULL, &answer, &err), 0);
    assert_string_equal(jpath_text(json_object_get(answer, "cause"), "kind"), "agent");
    json_decref(answer);
    json_decref(picture);
}

#define WARNED(check)                                                                                        \
    "'conditions': [{'name': '" check "', 'host': 'node1', 'source': 'preflight', 'severity': 'warning', "   \
    "'cause': 'odd', 'next': 'undo it'}],"
#define SLOW(name, self)                                                                                     \
    "{'id': 'id-" name "', 'name': '" name "', 'state': 'alive', 'phase': 'joining', 'self': " self          \
    ", 'phase_ms': 60000},"

static size_t count_notes(struct found f)
{
    size_t count = json_array_size(json_object_get(f.answer, "notes"));

    json_decref(f.answer);
    return count;
}

#define CONDITION(name, severity, host, cause, next)                                                         \
    "{'name': '" name "', 'severity': '" severity "', 'host': '" host                                        \
    "', 'source': 'health', 'cause': '" cause "', 'next': '" next "'},"
#define NETWORK_POD(severity, host) CONDITION("system-pod", severity, host, "calico-node on " host, "its log")

static void test_the_pod_networks_pod(void **state)
{
    struct found f = look(
        NULL, STATUS(FACTS("'waiting': 'probe'") "'waiting': 'the master', 'conditions': [" NETWORK_POD(
                  "warning", "node2") NETWORK_POD("warning", "node1") "],")
                  CLUSTER("node2", "{'id': 'id-node1', 'name': 'node1', 'state': 'alive', 'cluster': 'c1', "
                                   "'phase': 'joining', 'self': true, 'phase_ms': 60000}," NODE2));

    is(&f, "health", "node1", "calico-node on node1", "its log");
    /* Its operator fails: nobody has to install a pod network. */
    f = look(NULL, STATUS("'conditions': ["
                          "{'name': 'pod-network', 'host': 'node1', 'reason': 'no-network'}," NETWORK_POD(
                              "error", "node2") "],") CLUSTER("node2", SELF("joining") NODE2));
    holds(jpath_text(json_array_get(json_object_get(f.answer, "notes"), 0), "text"), "calico-node");
    assert_int_equal(count_notes(f), 1);
}

#define PRIMARY(name, host, last, cause)                                                                     \
    "'conditions': [{'name': '" name "', 'severity': 'error', 'host': '" host                                \
    "', 'address': '192.168.56." last "', 'primary': true, 'cause': '" cause "', 'next': 'repair'}],"

/* `full` and `brief` are the symptom and the chain. */
static void check_brief(const char *picture, const char *full, const char *brief)
{
    for (int is_brief = 0; is_brief < 2; is_brief++) {
        struct found f = look(NULL, "'brief': %s, %s", is_brief ? "true" : "false", picture);

        assert_string_equal(TEXTF("%s|%s", f.symptom, jpath_text(f.answer, "chain.0")),
                            is_brief ? brief : full);
        json_decref(f.answer);
    }
}

static void test_no_sentence_twice(void **state)
{
    check_brief(STATUS(FAILED("prepare", "io", "a") PRIMARY("step-failed", "node1", "11", "a"))
                    MEMBERS(SELF("failed")),
                "node1 is not ready (failed, for 7.0 s): a|", "node1 is not ready (failed, for 7.0 s)|");
    check_brief(STATUS(FACTS("'error': 'health'") ERROR("a") PRIMARY("verify", "node1", "11", "a"))
                    CLUSTER("node1", SELF("ready")),
                "node1 runs, but: a|", "node1 runs, but has problems|");
    check_brief(STATUS("'waiting': 'a token', 'hint': 'wait'") CLUSTER("node2", SELF("joining") NODE2),
                "node1 is not ready (joining, for 7.0 s): it waits for a token|",
                "node1 is not ready (joining, for 7.0 s)|");
    check_brief(STATUS(PRIMARY("step-failed", "node2", "12", "a, in full"))
                    MEMBERS(SELF("joining") FAILING("node2", "12", "prepare", "io", "a")),
                "node1 is not ready (joining, for 7.0 s)|node2 (192.168.56.12) is failed: a, in full",
                "node1 is not ready (joining, for 7.0 s)|node2 (192.168.56.12) is failed");
    check_brief(STATUS(ERROR("news")) MEMBERS(SELF("failed")) CHECKS(RED("runtime", "no socket")),
                "node1 is not ready (failed, for 7.0 s): news|",
                "node1 is not ready (failed, for 7.0 s): news|");
}

static void test_preflight_warnings(void **state)
{
    struct found f = look(NULL, STATUS(FACTS("'waiting': 'probe'") WARNED("firewall"))
                                    CLUSTER("node2", SLOW("node1", "true") NODE2));

    assert_int_equal(json_array_size(json_object_get(f.answer, "notes")), 0); /* it is the cause */
    is(&f, "firewall", "node1", "odd", "undo it");
#define JOINING CLUSTER("node2", SELF("joining") NODE2)
    assert_int_equal(count_notes(look(NULL, STATUS(WARNED("firewall")) JOINING)), 1);
    assert_int_equal(count_notes(look(NULL, STATUS(WARNED("clock")) JOINING)), 1);
    assert_int_equal(count_notes(look(NULL, STATUS(WARNED("clock") FAILED("prepare", "io", "x509")) JOINING)),
                     1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_all_is_well),
        TEST(test_a_stopped_upgrade),
        TEST(test_a_node_that_is_not_well),
        TEST(test_no_cause_is_made_up),
        TEST(test_what_does_no_harm_is_no_cause),
        TEST(test_blocked_port),
        TEST(test_wrong_key_here),
        TEST(test_wrong_key_there),
        TEST(test_key_changed_meanwhile),
        TEST(test_clock),
        TEST(test_clock_without_a_survey),
        TEST(test_two_of_one_name),
        TEST(test_clone),
        TEST(test_swap_on_here),
        TEST(test_runtime_dead_there),
        TEST(test_image_missing_where_the_group_waits),
        TEST(test_expired_ticket),
        TEST(test_master_down),
        TEST(test_master_has_left),
        TEST(test_no_reset_is_advised_where_a_restore_is_possible),
        TEST(test_no_quorum),
        TEST(test_address_clash),
        TEST(test_multicast_filtered),
        TEST(test_refusals),
        TEST(test_too_small),
        TEST(test_disk_full),
        TEST(test_version_skew),
        TEST(test_no_agent),
        TEST(test_what_is_mended_anyway),
        TEST(test_silent_agent),
        TEST(test_evicted),
        TEST(test_no_restore_is_advised_beside_a_majority_of_masters),
        TEST(test_the_claims_of_a_dead_host),
        TEST(test_who_has_left),
        TEST(test_others_are_missing),
        TEST(test_another_number),
        TEST(test_a_clash_with_a_node),
        TEST(test_where_nobody_can_be_heard),
        TEST(test_a_rehearsal_does_without),
        TEST(test_neighbours),
        TEST(test_a_master_that_is_off_beats_its_ports),
        TEST(test_a_master_that_kpeer_reboots_is_not_lost),
        TEST(test_a_clash_beats_what_is_not_heard),
        TEST(test_a_dead_runtime_beats_the_step_that_fails),
        TEST(test_absence_beats_what_was_said),
        TEST(test_a_port_beats_the_error_of_another),
        TEST(test_one_that_was_left_behind),
        TEST(test_a_step_that_stands_still),
        TEST(test_a_master_takes_its_time),
        TEST(test_a_refusal_follows_from_nothing),
        TEST(test_one_cause_for_what_follows),
        TEST(test_whom_it_is_about),
        TEST(test_preflight_warnings),
        TEST(test_the_pod_networks_pod),
        TEST(test_no_sentence_twice),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
