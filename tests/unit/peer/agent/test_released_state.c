/* The agent opens the state and the settings that each release stored. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "peer/agent/store.h"
#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/base/users.h"
#include "peer/config/config_adoption.h"
#include "peer/config/config_cluster.h"
#include "peer/config/config_load.h"
#include "peer/config/keyfile.h"
#include "peer/report/backups.h"
#include "protocol/check/incident.h"
#include "protocol/formation/record.h"
#include "protocol/node/backup/repository.h"
#include "protocol/node/joining/joining_state.h"
#include "protocol/node/operation_plan.h"
#include "protocol/wire/migration.h"
#include "protocol/wire/repair.h"
#include "protocol/wire/settings.h"
#include "tests/unit/recording.h"
#include "tests/unit/temp_root.h"

enum { RELEASES = 10, SEED_BYTES = 32 };

static struct config cfg;
static struct err err;

struct started {
    struct identity *identity;
    struct secret *key;
    struct node *node;
    uint8_t *blobs[STORE_KEY_COUNT];
    struct stored stored[STORE_KEY_COUNT];
};

#define cleanup_started __attribute__((cleanup(stop_node)))

static void stop_node(struct started *s)
{
    node_free(s->node);
    secret_free(s->key);
    identity_free(s->identity);
    for (size_t i = 0; i < STORE_KEY_COUNT; i++)
        free(s->blobs[i]);
}

static void assert_done(int code)
{
    if (code)
        fail_msg("%s", err.text);
}

static void load_defaults(void)
{
    config_default(&cfg);
    mem_clip_text(cfg.state_dir, sizeof cfg.state_dir, in_root(RECORDING_STATE));
}

static void read_blobs(struct started *s)
{
    struct store *store = NULL;

    assert_done(store_open(&store, in_root(RECORDING_STATE "/agent"), &err));
    for (enum store_key key = 0; key < STORE_KEY_COUNT; key++) {
        assert_done(store_get(store, key, &s->blobs[key], &s->stored[key].n, &err));
        s->stored[key].bytes = s->blobs[key];
    }
    store_close(store);
}

static void assert_id(const struct peer_id *id, const json_t *facts, const char *name)
{
    char text[PEER_ID_TEXT];

    peer_id_text(id, text);
    assert_string_equal(text, jpath_text(facts, TEXTF("members.%s.id", name)));
}

/* As the agent does at its start. The host must then be who it was, in the cluster that it had joined. */
static struct started start_node(const json_t *facts)
{
    static const uint8_t seed[SEED_BYTES];
    static struct node_config node_cfg;
    struct started s = {.identity = recording_open_identity(jpath_text(facts, "host"))};

    load_defaults();
    assert_done(config_adoption_load(&cfg, &err));
    config_for_node(&cfg, &node_cfg);
    mem_clip_text(node_cfg.name, sizeof node_cfg.name, jpath_text(facts, "host"));
    assert_done(keyfile_read(in_root("/etc/kpeer/group.key"), &s.key, &err));
    read_blobs(&s);
    assert_done(node_new(&s.node, &node_cfg, s.identity, s.key, s.stored, 1, seed, &err));
    assert_id(node_id(s.node), facts, jpath_text(facts, "host"));
    assert_string_equal(node_record(s.node)->cluster_id, jpath_text(facts, "cluster"));
    assert_string_equal(s.node->work->joined, jpath_text(facts, "cluster"));
    return s;
}

static void check_member(const char *release, const json_t *facts)
{
    cleanup_started struct started s = start_node(facts);
    const struct record *record = node_record(s.node);
    struct member_view other;

    assert_string_equal(record->endpoint, "192.168.56.11:6443");
    assert_string_equal(record->pod_cidr, "10.250.0.0/16");
    assert_string_equal(record->service_cidr, "10.96.0.0/12");
    assert_id(&record->founder, facts, "node1");
    assert_string_equal(node_acting(s.node)->name, "node1");
    assert_false(s.node->work->is_adopted);

    assert_int_equal(node_member_count(s.node), 2);
    for (size_t i = 0; i < 2; i++) {
        node_member_view(s.node, i, 0, &other);
        if (other.self)
            continue;
        assert_id(&other.id, facts, other.name);
        assert_memory_equal(other.version, release, strlen("0.0.0"));
    }

    /* The key file has only the rotated key. */
    const struct keyring *ring = node_keyring(s.node);
    assert_int_equal(keyring_newest(ring), 1);
    assert_non_null(keyring_epoch(ring, 0));
    assert_memory_equal(secret_bytes(keyring_epoch(ring, 0)->secret), RECORDING_MARK, strlen(RECORDING_MARK));

    struct home home;
    assert_done(home_read(&s.stored[STORE_HOME], &home, &err));
    if (s.stored[STORE_HOME].bytes)
        assert_string_equal(home.address,
                            jpath_text(facts, TEXTF("members.%s.address", jpath_text(facts, "host"))));
}

static void test_identity_record_members_and_keys(void **state)
{
    recording_check_each("master", RELEASES, check_member);
    recording_check_each("worker", RELEASES, check_member);
}

static void check_masters(const char *release, const json_t *facts)
{
    cleanup_started struct started s = start_node(facts);

    assert_int_equal(s.node->masters.list.number, 1);
    assert_int_equal(s.node->masters.list.wanted, 3);
    assert_id(&s.node->masters.list.member[0], facts, "node1");
}

static void check_successor(const char *release, const json_t *facts)
{
    cleanup_started struct started s = start_node(facts);

    assert_string_equal(node_record(s.node)->founder_name, "node1");
    assert_id(&node_acting(s.node)->id, facts, "node2");
}

static void test_several_masters_and_a_restored_one(void **state)
{
    recording_check_each("masters", 1, check_masters);
    recording_check_each("restore", 1, check_successor);
}

static void check_adoption(const char *release, const json_t *facts)
{
    cleanup_started struct started s = start_node(facts);

    assert_true(s.node->work->is_adopted);
    assert_true(cfg.node.adoption.is_master);
    assert_string_equal(cfg.node.adoption.address, "192.168.56.11");
    assert_string_equal(cfg.node.adoption.ca_hash, node_record(s.node)->ca_hash);
}

static void test_an_adopted_host(void **state)
{
    recording_check_each("adoption", 1, check_adoption);
}

/* ---- operations ---- */

static const struct operation_plan *find_plan(const struct started *s, enum operation_kind kind)
{
    const char *doing = NULL;
    const char *host = NULL;
    const struct operation_plan *plan = node_operation(s->node, &doing, &host);

    assert_non_null(plan);
    assert_int_equal(plan->kind, kind);
    return plan;
}

static void check_repository(const char *release, const json_t *facts)
{
    cleanup_started struct started s = start_node(facts);
    const struct repository_status status = node_repository(s.node);
    json_auto_t *report = report_backups(&status);

    assert_int_equal(find_plan(&s, OPERATION_BACKUP)->code, 0);
    assert_string_equal(jpath_text(report, "made"), jpath_text(facts, "made"));
    assert_string_equal(jpath_text(report, "location"), "/srv/repository");
    assert_string_equal(jpath_text(report, "claims.0.claim"), "default/data-db-0");
}

static void check_move(const char *release, const json_t *facts)
{
    cleanup_started struct started s = start_node(facts);
    const struct operation_plan *plan = find_plan(&s, OPERATION_MOVE);
    struct migration migration;

    assert_done(schema_decode(&migration_schema, plan->data, plan->data_bytes, &migration, &err));
    assert_string_equal(migration.claim, "default/data-db-0");
    assert_string_equal(migration.target, "node1");
}

static void check_repair(const char *release, const json_t *facts)
{
    cleanup_started struct started s = start_node(facts);
    const struct operation_plan *plan = find_plan(&s, OPERATION_REPAIR);
    const struct repair_action restore =
        repair_action_make(REPAIR_RESTORE_FILE, "node2", "/var/lib/kubelet/config.yaml", "");
    static struct repair_order order;

    assert_int_equal(plan->state, OPERATION_ENDED);
    assert_done(schema_decode(&repair_order_schema, plan->data, plan->data_bytes, &order, &err));
    assert_string_equal(order.host, "node2");
    assert_true(order.needed);
    if (strcmp(release, "0.5.0") != 0) /* It had no list of actions. */
        assert_true(repair_actions_have(&order.actions, &restore));
}

static void test_plans_of_operations(void **state)
{
    recording_check_each("repository", 2, check_repository);
    recording_check_each("move", 2, check_move);
    recording_check_each("repair", 3, check_repair);
}

/* The core ignores a log that it cannot read, so the test watches what it merges. */
static struct incident_log merged;

bool __wrap_incidents_merge(struct incidents *all, const struct incident_log *other); /* NOLINT */
bool __wrap_incidents_merge(struct incidents *all, const struct incident_log *other)  /* NOLINT */
{
    merged = *other;
    return true;
}

static void check_alerts(const char *release, const json_t *facts)
{
    size_t found = 0;

    merged.count = 0;
    cleanup_started struct started s = start_node(facts);
    (void)s; /* starting it fills `merged` */
    for (size_t i = 0; i < merged.count; i++)
        found += strcmp(merged.item[i].host, "node2") == 0 && merged.item[i].reported != SEVERITY_INFO &&
                 merged.item[i].sent_s > 0;
    assert_int_equal(found, 1);
}

static void test_reported_incidents(void **state)
{
    recording_check_each("alerts", 1, check_alerts);
}

/* ---- settings ---- */

static void check_settings(const char *release, const json_t *facts)
{
    load_defaults();
    cleanup_free char *text = config_cluster_read(&cfg);

    assert_true(settings_serial(text, jpath_text(facts, "cluster")) > 0);
    config_cluster_apply(&cfg, text);
    assert_int_equal(cfg.executor.backup_keep, 8);
    assert_int_equal(cfg.executor.failover_delay_ms, 30000);
}

static void check_users(const char *release, const json_t *facts)
{
    struct settings_line line;

    load_defaults();
    cleanup_free char *text = config_cluster_read(&cfg);

    assert_true(settings_find(text, USERS_REGISTER, &line));
    assert_true(settings_find(text, USERS_PREFIX "ann", &line));
    assert_int_equal(line.value_bytes, USERS_ID_DIGITS);
    assert_memory_equal(line.value, jpath_text(facts, "id"), USERS_ID_DIGITS);
}

static void test_settings_and_users(void **state)
{
    recording_check_each("settings", 2, check_settings);
    recording_check_each("users", 1, check_users);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_identity_record_members_and_keys),
        cmocka_unit_test(test_several_masters_and_a_restored_one),
        cmocka_unit_test(test_an_adopted_host),
        cmocka_unit_test(test_plans_of_operations),
        cmocka_unit_test(test_reported_incidents),
        cmocka_unit_test(test_settings_and_users),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
