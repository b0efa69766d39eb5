/* A repository over time, with the real restic. The clock, the settings and the API server are stand-ins. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sched.h>
#include <sys/mount.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/backup/move/restore.h"
#include "peer/executor/backup/restic/catalog.h"
#include "peer/executor/backup/restic/history.h"
#include "peer/executor/backup/restic/ledger.h"
#include "peer/executor/backup/restic/repository.h"
#include "peer/executor/base/formats/yamljson.h"
#include "peer/executor/base/tls/ca.h"
#include "protocol/base/mem.h"
#include "tests/unit/fake_api.h"
#include "tests/unit/objects.h"
#include "tests/unit/temp_root.h"

#define MUST(call) assert_string_equal((call) ? err.text : "", "")
#define CLAIM      "shop/db"
#define VOLUME     RESTIC_VOLUMES "/" CLAIM
#define VOLUMES    "var/lib/kpeer-volumes"
#define CREATE     "/usr/bin/python3 -I " TEST_DATA "/../../e2e/harness/restic_files.py repo secret"
#define DAY_ZERO_S 1767139200 /* the day before 2026-01-01 */

static struct executor_config cfg;
static struct exec_ctx ctx;
static struct step_result result;
static struct err err;
static struct ca ca;
static json_t *settings, *ledger;
static time_t now_s;
static bool can_mount;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
time_t __wrap_time(const time_t *out);
int __wrap_settings_load(struct exec_ctx *c, json_t **out, struct err *e);
int __wrap_settings_load_for(struct exec_ctx *c, enum backup_pass pass, json_t **out, struct err *e);
int __wrap_settings_read_order(struct exec_ctx *c, json_t **out, struct err *e);
int __wrap_settings_open(struct exec_ctx *c, json_t *s, bool create, struct err *e);

time_t __wrap_time(const time_t *out)
{
    return now_s;
}

int __wrap_settings_load(struct exec_ctx *c, json_t **out, struct err *e)
{
    *out = json_deep_copy(settings);
    return 0;
}

int __wrap_settings_load_for(struct exec_ctx *c, enum backup_pass pass, json_t **out, struct err *e)
{
    return __wrap_settings_load(c, out, e);
}

int __wrap_settings_read_order(struct exec_ctx *c, json_t **out, struct err *e)
{
    return __wrap_settings_load(c, out, e);
}

int __wrap_settings_open(struct exec_ctx *c, json_t *s, bool create, struct err *e)
{
    return 0;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* The ledger takes merge patches (RFC 7386). */
static void serve_ledger(const struct web_request *request, struct web_answer *out)
{
    json_auto_t *patch = json_loads(request->body, 0, NULL), *map = json_pack("{s:O}", "data", ledger);
    const char *key;
    json_t *value;

    json_object_foreach (json_object_get(patch, "data"), key, value) {
        (void)(json_is_null(value) ? json_object_del(ledger, key) : json_object_set(ledger, key, value));
    }
    (void)json_dump_file(map, in_root("/" LEDGER_NAME), 0);
    fake_api_serve_files(request, out);
}

static void run_shell(const char *line)
{
    const char *script = TEXTF(
        "cd %s; export RESTIC_REPOSITORY=$PWD/repo RESTIC_PASSWORD=secret RESTIC_CACHE_DIR=$PWD/cache; %s",
        root, line);

    MUST(spawn_do(&(struct spawn_request){.program = "sh", .argv = RESTIC_ARGS("sh", "-ec", script)}, &err));
}

static int set_up(void **state)
{
    open_root();
    fake_api_open();
    fake_api_handler = serve_ledger;
    put_file("/nodes", "{\"items\": []}", 0600);
    put_file("/etc/kubernetes/pki/ca.crt", ca.cert, 0600);
    put_file("/etc/kubernetes/pki/ca.key", ca.key, 0600);
    cfg = (struct executor_config){.backup_keep = 1};
    ctx = (struct exec_ctx){.cfg = &cfg, .deadline_ms = UINT64_MAX};
    mem_clip_text(cfg.root, sizeof cfg.root, root);
    mem_clip_text(cfg.state_dir, sizeof cfg.state_dir, root);
    settings = object_of("{location: %s/repo, password: secret}", root);
    ledger = object_of("{share: '0'}");
    run_shell("mkdir -p run " VOLUMES "; " CREATE);
    return 0;
}

static void use_defaults(void)
{
    cfg.backup_keep_is_default = true;
    cfg.backup_keep_daily = cfg.backup_keep_weekly = cfg.backup_keep_monthly = EXECUTOR_AUTO;
}

/* The claim gets a file of that size. Returns the snapshot's ID. */
static const char *store_volume(int bytes)
{
    static char id[16];
    json_auto_t *summary = NULL;

    if (!can_mount)
        skip();
    run_shell(TEXTF("mkdir -p " VOLUME "; echo intact > " VOLUME "/other; head -c %d /dev/urandom > " VOLUME
                    "/file",
                    bytes));
    const struct restic_call call = {.args = RESTIC_ARGS("backup", "--json", "--tag", RESTIC_VOLUME_TAG,
                                                         "--host", restic_host(&ctx, ledger), (VOLUME))};
    MUST(restic_read(&ctx, settings, &call, &summary, &err));
    mem_clip_text(id, sizeof id, jpath_text(summary, "snapshot_id"));
    return id;
}

static int run_step(step_function *function, const char *blob)
{
    result = (struct step_result){0};
    int code = function(&ctx, &(struct step){.blob = (const uint8_t *)blob, .blob_bytes = strlen(blob)},
                        &result, &err);
    free(result.blob);
    return code;
}

/* `uid` NULL: the claim does not exist. `outcome` is its host's result, in YAML. */
static void complete(int day, const char *uid, const char *outcome)
{
    now_s = DAY_ZERO_S + day * RETENTION_DAY_S;
    json_object_update(
        settings,
        object_of("claims: [%s]", uid ? TEXTF("{claim: " CLAIM ", id: v, host: h, uid: %s}", uid) : ""));
    MUST(catalog_begin(&ctx, settings, &err));
    now_s += 7200; /* a backup is named after its start */
    MUST(run_step(repository_end, TEXTF("[]\nh %s", YAMLJSON_SHOW(object_of("v: {%s}", outcome)))));
}

static void back_up(int day, const char *uid, int bytes, const char *more)
{
    complete(day, uid, TEXTF("snapshot: '%s', bytes: %d, %s", store_volume(bytes), bytes, more));
}

/* Prunes, and compares the days of January that remain. Each must have its data. */
static void expect_kept(const char *days, size_t volumes)
{
    cleanup_history struct history h = {0};
    char found[128] = "";

    MUST(run_step(repository_prune, "") || history_open(&h, &ctx, settings, &err));
    for (size_t i = 0; i < json_array_size(h.backups); i++) {
        json_auto_t *catalog = NULL;
        MUST(history_read(&h, json_array_get(h.backups, i), &catalog, &err));
        assert_int_equal(catalog_count(json_object_get(catalog, "claims"), "lost"), 0);
        assert_non_null(strstr(jpath_text(catalog, "made"), "T00:00:00Z"));
        text_append(found, sizeof found, " ", "%.2s", jpath_text(catalog, "made") + strlen("2026-01-"));
    }
    assert_string_equal(found, days);
    assert_int_equal(json_object_size(h.volumes), volumes);
}

static void expect_part(const char *text, const char *part)
{
    if (!strstr(text, part))
        fail_msg("\"%s\" lacks \"%s\"", text, part);
}

/* `part` is in the name of the default backup, or in the refusal. */
static void expect_choice(enum history_scope scope, const char *part)
{
    cleanup_history struct history h = {0};
    json_auto_t *catalog = NULL;

    MUST(history_open(&h, &ctx, settings, &err));
    json_auto_t *versions = history_versions(&h);
    bool refused = history_find(&h, &(struct history_query){"", .claim = CLAIM}, &catalog, &err) ||
                   history_check_choice(versions, catalog, CLAIM, scope, &err);
    expect_part(refused ? err.text : TEXTF("uses %s", jpath_text(catalog, "made")), part);
}

static void expect_default(const char *part)
{
    expect_choice(HISTORY_SAME_NAME, part);
}

static void test_the_policy_is_stored_with_the_backups(void **state)
{
    cfg.backup_keep = 3;
    complete(1, NULL, "");
    use_defaults();
    json_object_clear(ledger);
    run_shell("rm -r executor");
    for (int day = 2; day <= 4; day++)
        complete(day, NULL, "");
    expect_kept("04 03 02", 0);
    json_object_set_new(ledger,
                        TEXTF(LEDGER_HOLD "%lld", (long long)backup_name_time("2026-01-02T00:00:00Z")),
                        json_string("1"));
    cfg.backup_keep = 1;
    cfg.backup_keep_is_default = false;
    expect_kept("04 02", 0);
    json_object_set_new(ledger, "pruned", json_string("1")); /* a new day ends the hold, a setting does not */
    expect_kept("04 02", 0);
    complete(3, NULL, ""); /* the clock is set back */
    expect_kept("03", 0);
}

static void test_monthly_backups_are_kept_by_default(void **state)
{
    use_defaults();
    json_object_set_new(settings, "pruned", json_string("20454 --keep-last=20 --keep-daily=90"));
    complete(1, NULL, "");
    assert_true(json_equal(object_of("%s", jpath_text(ledger, "policy")),
                           object_of("{keep: 20, keep_daily: 90, keep_weekly: 4, keep_monthly: 6}")));
}

static void test_a_claim_keeps_its_last_good_data(void **state)
{
    back_up(1, "a", 9000, "");
    back_up(2, "a", 9000, "");
    complete(3, "a", "error: down");
    expect_default("uses 2026-01-03");
    back_up(4, "a", 9000, "warning: busy");
    expect_default("inconsistent. Candidates: 2026-01-04T00:00:00Z (9 KiB), 2026-01-03T00:00:00Z");
    back_up(5, "a", 10, "");
    expect_default("much smaller");
    expect_choice(HISTORY_SAME_CLAIM, "much smaller");
    back_up(6, "b", 0, "");
    expect_default("recreated");
    complete(7, NULL, "");
    expect_kept("07 05 04 03", 3);
}

static void test_a_recreated_claim_becomes_the_default(void **state)
{
    back_up(1, "a", 10, "");
    back_up(2, "b", 20, "");
    expect_default("recreated");
    expect_choice(HISTORY_SAME_CLAIM, "uses 2026-01-02");
    back_up(30, "b", 20, "");
    expect_default("uses 2026-01-30");
    back_up(31, "b, error: the command failed", 20, "");
    expect_default("inconsistent");
}

static void test_a_damaged_index_has_a_remedy(void **state)
{
    back_up(1, "a", 10, "");
    run_shell("rm -r executor; for index in repo/index/*; do echo rotten >> $index; done");
    expect_default("index file");
    expect_part(err.hint, "restic rebuild-index");
    run_shell("restic rebuild-index");
    expect_default("uses 2026-01-01");
}

static void test_a_recovered_cluster_leaves_its_original_alone(void **state)
{
    back_up(1, "a", 10, "");
    back_up(2, "a", 10, "");
    MUST(ledger_record_recovery(&ctx, "2026-01-01T00:00:00Z", &err));
    expect_default("uses 2026-01-01");
    complete(3, "a", "error: missing");
    expect_kept("03 02 01", 2);
    assert_string_equal(jpath_text(ledger, "inherited"), "2");
    json_t *copy = ledger;
    ledger = object_of("{share: '0'}"); /* the original keeps the snapshot that the copy uses */
    expect_kept("03 02", 2);
    ledger = object_of("cluster: third");
    expect_default("several clusters");
    back_up(4, "b", 0, "");
    expect_default("another cluster has a claim");
    ledger = copy;
    json_object_set_new(ledger, "adopted", json_string("9999"));
    expect_kept("04 03", 2);
}

static void test_what_a_worker_writes_replaces_nothing(void **state)
{
    const char *forge =
        TEXTF("restic backup $PWD/forged --host %s --tag kpeer-cluster,made=", restic_host(&ctx, ledger));

    back_up(1, "a", 10, "");
    run_shell(TEXTF("mkdir forged; %s2026-01-02T00:00:00Z; cp executor/repository/catalogs/* "
                    "forged/catalog.json; %s2026-01-03T00:00:00Z",
                    forge, forge));
    expect_kept("03 02 01", 1);
    expect_default("no master has signed");
}

static void issue_certificate(const char *name)
{
    run_shell(
        TEXTF("cd etc/kubernetes/pki; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "
              "-subj /CN=%s -CA ca.crt -CAkey ../../../ca.key -keyout apiserver.key -out apiserver.crt",
              name));
}

static void test_volumes_are_backed_up_without_the_ca_key(void **state)
{
    json_auto_t *catalog = json_deep_copy(
        object_of("{made: '2026-01-01T00:00:00Z', cluster: %s, order: %lld, policy: {keep: 1}}",
                  restic_host(&ctx, ledger), (long long)(DAY_ZERO_S + RETENTION_DAY_S)));

    put_file("/objects/" CATALOG_CLUSTER_FILE, "", 0600);
    MUST(catalog_store(&ctx, settings, in_root("/objects"), catalog, &err));
    run_shell("mv etc/kubernetes/pki/ca.key .");
    issue_certificate("kube-apiserver");
    back_up(2, "a", 10, "");
    back_up(3, "a", 10, "");
    expect_default("uses 2026-01-03");
    expect_kept("03 01", 1); /* the first is the last one with the cluster's objects */
    issue_certificate("system:node:worker");
    back_up(4, "a", 10, "");
    expect_default("no master has signed");
}

static void check_partial_upload(const char *full)
{
    complete(1, NULL, "");
    run_shell(TEXTF("rm repo/snapshots/%s*", store_volume(500000)));
    complete(2, "a", "error: timeout, uploading: true");
    complete(3, "a", "error: down");
    expect_kept("03", 0);
    run_shell("find repo/data -size +400k | grep .");
    complete(4, "a", full);
    expect_kept("04", 0);
    run_shell("! find repo/data -size +400k | grep .");
}

static void test_a_partial_upload_is_kept(void **state)
{
    check_partial_upload("error: reworded, full: true, uploading: true");
}

static void test_a_partial_upload_of_0_8_is_kept(void **state)
{
    check_partial_upload("error: the repository is full, uploading: true");
}

static void test_snapshots_with_new_ids_still_count(void **state)
{
    back_up(1, "a", 10, "");
    run_shell("restic tag --add mine");
    expect_kept("01", 2); /* under both IDs */
    run_shell("restic forget latest --tag kpeer-volume");
    assert_int_equal(run_step(repository_check, ""), KPEER_EIO);
    expect_part(err.text, "lacks the snapshots of 1");
}

static void test_damage(void **state)
{
    back_up(1, "a", 10, "");
    const char *snapshot = TEXTF("%s", store_volume(300000));
    complete(2, "a", TEXTF("snapshot: '%s', bytes: 300000", snapshot));
    /* The next daily check gets the share with that pack. */
    run_shell("pack=$(find repo/data -size +200k); chmod u+w $pack; echo rotten | dd of=$pack bs=1 "
              "seek=100000 conv=notrunc; "
              "printf $((0x$(basename $(dirname $pack)) % 30)) > share");
    json_object_set_new(ledger, "share", json_string(get_file("/share")));
    expect_kept("02 01", 2);
    assert_string_not_equal(result.text, "");
    json_object_del(ledger, "damage");
    MUST(run_step(repository_check, ""));
    assert_string_not_equal(result.text, "");

    assert_int_equal(restore_fetch_volume(&ctx, settings,
                                          object_of("{claim: " CLAIM ", id: v, snapshot: '%s'}", snapshot),
                                          &err),
                     KPEER_EIO);
    expect_part(err.text, "such as file. The others are kept");
    run_shell("grep intact " VOLUMES
              "/*/other; grep /file executor/repository/unreadable-*; test ! -e " VOLUMES "/moving/v");

    run_shell("mv repo damaged; " CREATE);
    back_up(2, "a", 10, "");
    expect_kept("02", 1);
    assert_string_equal(result.text, "");
}

static void test_a_listing_has_no_size_limit(void **state)
{
    cleanup_history struct history h = {0};

    complete(1, NULL, "");
    run_shell("for n in 1 2 3 4 5 6 7 8 9; do restic backup nodes --force --tag kpeer-volume "
              "$(for k in 1 2 3 4 5 6 7 8 9 10; do printf ' --tag %0100000d' $k; done); done");
    MUST(history_open(&h, &ctx, settings, &err));
    assert_int_equal(json_object_size(h.volumes), 9);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, remove_root)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_the_policy_is_stored_with_the_backups),
        TEST(test_monthly_backups_are_kept_by_default),
        TEST(test_a_claim_keeps_its_last_good_data),
        TEST(test_a_recovered_cluster_leaves_its_original_alone),
        TEST(test_what_a_worker_writes_replaces_nothing),
        TEST(test_volumes_are_backed_up_without_the_ca_key),
        TEST(test_a_partial_upload_is_kept),
        TEST(test_a_partial_upload_of_0_8_is_kept),
        TEST(test_snapshots_with_new_ids_still_count),
        TEST(test_damage),
        TEST(test_a_damaged_index_has_a_remedy),
        TEST(test_a_recreated_claim_becomes_the_default),
        TEST(test_a_listing_has_no_size_limit),
    };

    can_mount = unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 &&
                mount("run", "/run", "tmpfs", 0, NULL) == 0;
    return ca_make(DAY_ZERO_S, &ca, &err) || cmocka_run_group_tests(tests, NULL, objects_free);
}
