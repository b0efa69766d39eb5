/* The executor opens the files that each release stored. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/backup_lock.h"
#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/base/timestamp.h"
#include "peer/base/volumes.h"
#include "peer/executor/backup/restic/catalog.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/journal/journal.h"
#include "peer/executor/checks/drift/files.h"
#include "peer/executor/cluster/archive/keep.h"
#include "peer/executor/cluster/archive/parts.h"
#include "peer/executor/cluster/bundle/bundle.h"
#include "peer/executor/cluster/manifests/manifests.h"
#include "peer/executor/host/firewall/firewall_rules.h"
#include "peer/executor/host/firewall/firewall_state.h"
#include "peer/executor/host/kubeadm/config/custom.h"
#include "tests/unit/fake_api.h"
#include "tests/unit/recording.h"
#include "tests/unit/temp_root.h"

#define BACKUP "/srv/cluster.backup"
#define CODE   "0000-0000-0000-0000-0000"
#define CLAIM  "default/data-db-0"

enum { RELEASES = 10, STEP_MS = 60000, BACKUP_MAX = 1 << 20 };

static struct executor_config cfg;
static struct exec_ctx ctx;
static struct err err;

static void assert_done(int code)
{
    if (code)
        fail_msg("%s", err.text);
}

static void assert_has(const char *text, const char *part)
{
    if (!strstr(text, part))
        fail_msg("\"%s\" is not in \"%s\"", part, text);
}

static void enter_root(void)
{
    journal_close(ctx.journal);
    cfg = (struct executor_config){0};
    mem_clip_text(cfg.root, sizeof cfg.root, root);
    mem_clip_text(cfg.state_dir, sizeof cfg.state_dir, in_root(RECORDING_STATE));
    ctx = (struct exec_ctx){.cfg = &cfg, .deadline_ms = clock_ms() + STEP_MS};
}

/* ---- the journal ---- */

static const struct journal_state *open_journal(void)
{
    enter_root();
    assert_done(journal_open(in_root(RECORDING_STATE "/executor"), &ctx.journal, &err));
    return journal_state(ctx.journal);
}

static void check_master(const char *release, const json_t *facts)
{
    const struct journal_state *state = open_journal();
    json_auto_t *custom = NULL;

    assert_true(state->init_done);
    assert_false(state->join_begun);
    assert_string_equal(state->cluster_id, jpath_text(facts, "cluster"));
    assert_true(journal_last_begin_s(ctx.journal, STEP_INIT) > 0);

    assert_done(custom_load(&ctx, &custom, &err));
    assert_string_equal(jpath_text(custom, "kubeadm.ClusterConfiguration.apiServer.certSANs.0"),
                        text_after(release, "0.1.0") ? "" : "api.example");
}

static void check_worker(const char *release, const json_t *facts)
{
    const struct journal_state *state = open_journal();
    json_auto_t *firewall = firewall_state_read(&ctx);
    bool has_members_only = strverscmp(release, "0.7.0") >= 0;

    assert_true(state->join_done);
    assert_false(state->init_begun);
    assert_string_equal(state->cluster_id, jpath_text(facts, "cluster"));
    assert_int_equal(firewall_is_closed(&ctx, firewall), has_members_only);
    assert_string_equal(jpath_text(firewall, "network"), has_members_only ? "192.168.56.0/24" : "");
}

static void test_a_members_journal_and_records(void **state)
{
    recording_check_each("master", RELEASES, check_master);
    recording_check_each("worker", RELEASES, check_worker);
}

/* The latest deed of that kind whose name has `part`. */
static struct journal_deed find_deed(enum journal_deed_kind kind, const char *part)
{
    struct journal_deed deed = {0};

    for (size_t at = SIZE_MAX; journal_previous_deed(ctx.journal, kind, &at, &deed);)
        if (strstr(deed.name, part))
            return deed;
    fail_msg("the journal has no deed with \"%s\"", part);
    return deed;
}

static void check_wide_rules(const char *release, const json_t *facts)
{
    open_journal();
    assert_string_equal(find_deed(DEED_RULE, "10250/tcp").before, "absent");
    assert_string_equal(firewall_find_opened(&ctx), "everywhere");
}

static void check_iptables(const char *release, const json_t *facts)
{
    open_journal();
    assert_string_equal(find_deed(DEED_RULE, "10250").before, "absent");
    assert_string_equal(firewall_find_opened(&ctx), "network");
}

static void check_dnf(const char *release, const json_t *facts)
{
    open_journal();
    assert_has(find_deed(DEED_PACKAGE, "kubeadm").after, "1.31.4");
    assert_has(find_deed(DEED_HOLD, "kubelet").name, "kubelet");
}

static void test_firewall_rules_and_packages_in_the_journal(void **state)
{
    recording_check_each("ufw", 1, check_wide_rules);
    recording_check_each("firewalld", 2, check_wide_rules);
    recording_check_each("iptables", 1, check_iptables);
    recording_check_each("dnf", 1, check_dnf);
}

/* ---- volumes ---- */

static void check_volume(const char *release, const json_t *facts)
{
    cleanup_volume_store struct volume_store store = {.fd = -1};

    assert_done(volumes_open(&store, in_root(VOLUMES_DIR), &err));
    assert_int_equal(store.records.count, 1);
    const struct volume *volume = &store.records.item[0];
    assert_string_equal(volume->id, jpath_text(facts, "id"));
    assert_string_equal(volume->claim, CLAIM);
    assert_int_equal(volume->flags, VOLUME_BOUND);
    assert_string_equal(volume->node, text_after(release, "0.1.0") ? "" : "node2");
    assert_false(volumes_is_empty(&store, volume->id));
}

static void test_records_of_volumes(void **state)
{
    recording_check_each("volume", 4, check_volume);
}

/* ---- backups ---- */

/* Puts the sealed part of the file among this host's backups. Returns how it was locked. */
static enum backup_lock import_backup(struct step_backup *backup, uint8_t lock[static BACKUP_LOCK_BYTES])
{
    cleanup_free char *bytes = NULL;
    char path[PATH_MAX];
    size_t n = 0;

    assert_done(file_read(in_root(BACKUP), BACKUP_MAX, &bytes, &n, &err));
    memcpy(lock, bytes, BACKUP_LOCK_BYTES);
    size_t start = backup_lock_of(lock) ? BACKUP_LOCK_BYTES : 0;
    *backup = (struct step_backup){.made_s = 1, .digest = {1}};
    assert_done(keep_path(&ctx, backup, path, &err));
    assert_done(file_put(path, bytes + start, n - start, S_IRUSR, (uid_t)-1, (gid_t)-1, &err));
    return backup_lock_of(lock);
}

/* The only worker holds the only share. */
static void join_shares(const char *release, const struct sealed_head *head,
                        uint8_t key[static SHARES_KEY_BYTES])
{
    json_auto_t *facts = recording_unpack(release, "worker");
    struct identity *worker = recording_open_identity(jpath_text(facts, "host"));
    uint8_t share[1][SHARES_SHARE_BYTES];

    assert_int_equal(head->holders.count, 1);
    assert_int_equal(shares_open(worker, head->holders.holder[0].box, share[0]), 0);
    assert_int_equal(shares_join(&head->holders, share, key), 0);
    identity_free(worker);
}

static void check_backup(const char *release, const json_t *facts)
{
    cleanup_parts struct parts_folder parts = {0};
    struct step step = {0};
    struct sealed_head head;
    uint8_t lock[BACKUP_LOCK_BYTES];
    uint8_t unlocked[BACKUP_LOCK_KEY_BYTES];
    char path[PATH_MAX];

    enter_root();
    enum backup_lock kind = import_backup(&step.backup, lock);
    assert_done(keep_path(&ctx, &step.backup, path, &err));
    assert_done(parts_head(path, NULL, &head, &err));
    assert_string_equal(head.cluster_id, jpath_text(facts, "cluster"));
    assert_int_equal(head.made_s, timestamp_parse(jpath_text(facts, "made")));
    assert_int_equal(head.customized, strcmp(release, "0.2.0") == 0);

    join_shares(release, &head, step.backup_key);
    assert_int_equal(kind, strcmp(release, "0.1.0-df9cbf1") == 0 ? BACKUP_UNLOCKED : BACKUP_CODE);
    if (kind == BACKUP_CODE) {
        assert_done(backup_lock_open(lock, CODE, unlocked, &err));
        assert_memory_equal(unlocked, step.backup_key, sizeof unlocked);
    }

    assert_done(parts_open(&ctx, &step, NULL, &parts, NULL, &err));
    cleanup_free char *ca = file_text(PARTS_PATH(&parts, "ca.crt"), FILES_TEXT_MAX);
    cleanup_free char *config = file_text(PARTS_PATH(&parts, PARTS_CONFIG), FILES_TEXT_MAX);
    assert_string_equal(ca, get_file("/etc/kubernetes/pki/ca.crt"));
    assert_has(config, "10.250.0.0/16");
    json_auto_t *custom = NULL;
    assert_done(custom_load_file(PARTS_PATH(&parts, PARTS_CUSTOM), &custom, &err));
    assert_int_equal(json_object_get(json_object_get(custom, "files"), "/etc/kubernetes/note") != NULL,
                     head.customized);
}

static void check_passphrase(const char *release, const json_t *facts)
{
    cleanup_free char *lock = NULL;
    uint8_t key[BACKUP_LOCK_KEY_BYTES];
    size_t n = 0;

    assert_done(file_read(in_root(BACKUP), BACKUP_LOCK_BYTES, &lock, &n, &err));
    assert_int_equal(backup_lock_of((const uint8_t *)lock), BACKUP_PASSPHRASE);
    assert_done(backup_lock_open((const uint8_t *)lock, jpath_text(facts, "passphrase"), key, &err));
    assert_memory_equal(key, RECORDING_MARK, strlen(RECORDING_MARK));
}

static void test_backups_by_share_code_and_passphrase(void **state)
{
    recording_check_each("backup", 4, check_backup);
    recording_check_each("passphrase", 2, check_passphrase);
}

static void check_catalog(const char *release, const json_t *facts)
{
    enter_root();
    json_auto_t *stored = catalog_load_cached(&ctx, "recorded");
    json_auto_t *catalog = NULL;
    json_auto_t *snapshot =
        json_pack("{s:s,s:s,s:s,s:I}", "snapshot", "recorded", "made", jpath_text(facts, "made"), "cluster",
                  jpath_text(stored, "cluster"), "order", jpath_number(stored, "order"));
    struct retention_policy policy;
    bool is_first = strcmp(release, "0.3.0") == 0;

    assert_done(catalog_load(&ctx, NULL, snapshot, &catalog, &err));
    assert_int_equal(jpath_flag(catalog, "signed"), !is_first);
    assert_int_equal(catalog_policy(catalog, &policy), !is_first);
    const json_t *claim = catalog_data(catalog, "claim", CLAIM);
    assert_string_equal(jpath_text(claim, "host"), "node2");
    assert_int_equal(jpath_number(claim, "bytes"), strlen("kept\n"));
}

static void test_catalogs_of_a_repository(void **state)
{
    recording_check_each("repository", 2, check_catalog);
}

/* ---- the others ---- */

static void check_copies(const char *release, const json_t *facts)
{
    enter_root();
    json_auto_t *changes = drift_list_files(&ctx, DRIFT_SAVED);
    const json_t *missing = jpath_find(changes, "path", "/var/lib/kubelet/config.yaml");

    assert_string_equal(jpath_text(missing, "fault"), "is missing");
    assert_string_equal(jpath_text(missing, "saved.text"), jpath_text(facts, "text"));
}

static void test_copies_for_a_repair(void **state)
{
    recording_check_each("copies", 3, check_copies);
}

static void check_manifests(const char *release, const json_t *facts)
{
    struct step_result result = {0};

    enter_root();
    fake_api_open();
    put_file("/nodes", "{\"items\": []}", S_IRUSR);
    put_file("/kube-system", "{\"metadata\": {\"creationTimestamp\": \"2100-01-01T00:00:00Z\"}}", S_IRUSR);
    put_program("/standin-kubectl", "#!/bin/sh\ncat >>$0.input\n");
    mem_clip_text(cfg.tools[TOOL_KUBECTL], sizeof cfg.tools[0], in_root("/standin-kubectl"));
    assert_done(manifests_apply(&ctx, &(struct step){0}, &result, &err));
    assert_has(get_file("/standin-kubectl.input"), "metadata: {name: menu}\ndata: {drink: tea}\n");
}

static void test_pending_manifests_are_applied(void **state)
{
    recording_check_each("manifests", 1, check_manifests);
}

/* A dry run checks the index, and unpacks nothing. */
static void check_bundle(const char *release, const json_t *facts)
{
    struct executor_staging staging = {.file = TEXTF("%s/site.tar", root)};
    const char *const pack[] = {"", "-cf", staging.file, "-C", root, BUNDLE_MANIFEST, NULL};
    json_auto_t *index = NULL;

    enter_root();
    assert_done(exec_do(&ctx, TOOL_TAR, pack, 0, &err));
    put_file("/etc/os-release", "ID=debian\nVERSION_ID=\"12\"\n", S_IRUSR);
    put_program("/standin-dpkg", "#!/bin/sh\necho amd64\n");
    mem_clip_text(cfg.tools[TOOL_DPKG], sizeof cfg.tools[0], in_root("/standin-dpkg"));
    cfg.staging = &staging;
    ctx.dry_run = true;
    assert_done(bundle_unpack(&ctx, NULL, NULL, &err));
    assert_done(bundle_read_manifest(&ctx, staging.file, &index, &err));
    assert_int_equal(jpath_number(index, "format"),
                     strcmp(release, "0.3.0") == 0 ? BUNDLE_FORMAT : BUNDLE_WITH_MANIFESTS);
    assert_has(jpath_text(index, "kubernetes"), jpath_text(facts, "kubernetes"));
    cfg.staging = NULL;
}

static void test_the_index_of_a_bundle(void **state)
{
    recording_check_each("bundle", 2, check_bundle);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_members_journal_and_records),
        cmocka_unit_test(test_firewall_rules_and_packages_in_the_journal),
        cmocka_unit_test(test_records_of_volumes),
        cmocka_unit_test(test_backups_by_share_code_and_passphrase),
        cmocka_unit_test(test_catalogs_of_a_repository),
        cmocka_unit_test(test_copies_for_a_repair),
        cmocka_unit_test(test_pending_manifests_are_applied),
        cmocka_unit_test(test_the_index_of_a_bundle),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);

    journal_close(ctx.journal);
    return failed;
}
