/* What `volumes restore` and `restore --namespace` report, with a made-up agent and executor. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sodium.h>

#include "peer/base/text.h"
#include "peer/command/backup/backup_repository.h"
#include "peer/command/backup/restore_namespace.h"
#include "peer/command/backup/volumes_list.h"
#include "peer/command/backup/volumes_restore.h"
#include "peer/command/base/local.h"
#include "peer/command/base/operate.h"
#include "peer/command/base/progress.h"
#include "protocol/wire/migration.h"
#include "tests/unit/objects.h"

#define WRAP(name) __typeof__(name) fake_##name __asm__("__wrap_" #name)
#define MADE       "2027-01-02T00:00:00Z"
#define DOUBT      "doubt: it is much smaller, hint: choose"
#define EMPTY      "{name: persistentvolumeclaims/db, result: created, volume: {}"
#define NEVER_MS   INT64_MAX

static struct call call;
static struct err err;
static char *output;
static size_t output_bytes;
static json_t *answers, *items;    /* of the repository, by query; of the namespace */
static json_t *rows;               /* of `kpeer volumes` */
static const char *full_host;      /* refuses the data */
static json_t *operations;         /* the volumes of each real one, such as "a b" */
static long long now_ms, ready_ms; /* when the pods become ready */
static bool has_repository;

WRAP(progress_now_ms);
long long fake_progress_now_ms(void)
{
    return now_ms;
}

WRAP(command_pause);
void fake_command_pause(int ms)
{
    now_ms += ms;
}

WRAP(operate_need_root);
int fake_operate_need_root(const struct call *c, struct err *e)
{
    return 0;
}

WRAP(command_ask);
int fake_command_ask(const struct call *c, const char *cmd, json_t *args, int timeout_ms, json_t **out,
                     struct err *e)
{
    *out = json_object();
    return 0;
}

WRAP(volumes_ask);
int fake_volumes_ask(const struct call *c, bool recheck, json_t **out, struct err *e)
{
    *out = json_pack("{s:O}", "volumes", rows);
    return 0;
}

WRAP(backup_repository_status);
json_t *fake_backup_repository_status(const struct call *c)
{
    return has_repository ? json_object() : NULL;
}

WRAP(backup_repository_hold);
void fake_backup_repository_hold(const struct call *c, const char *made, bool held)
{
}

WRAP(backup_repository_ask);
int fake_backup_repository_ask(const struct call *c, json_t *request, json_t **out, struct err *e)
{
    const json_t *answer = json_object_get(answers, jpath_text(request, "query"));

    if (jpath_is(request, "query", "readiness"))
        answer = object_of("unready: [%s]",
                           now_ms < ready_ms ? "{namespace: shop, name: pod/db, reason: ErrImagePull}" : "");
    json_decref(request);
    *out = json_deep_copy(answer);
    return 0;
}

WRAP(operate_run);
int fake_operate_run(struct operating *op, struct err *e)
{
    static char hex[2 * MIGRATION_BYTES + 1];
    uint8_t data[MIGRATION_BYTES];
    struct migration m = *(const struct migration *)op->ctx;
    char volumes[100] = "";

    for (size_t i = m.volume_count; i-- > 0;)
        text_append(volumes, sizeof volumes, " ", "%c", m.volume[i][0]);
    if (!m.only && m.copy_count) /* no pod exists */
        m.copy_count = 1;
    for (size_t i = 0; i < m.copy_count; i++)
        text_append(volumes, sizeof volumes, " ", "copy-%c", m.copy[i].id[0]);
    if (!m.target[0])
        mem_clip_text(m.target, sizeof m.target, TEXTF("node%zu", m.full_count + 1));
    if (strcmp(m.target, full_host) == 0) {
        err_set(e, KPEER_EREFUSED, "%s is full", m.target);
        return err_reason(e, REASON_NO_ROOM, m.target);
    }
    if (!(op->order.options & OPTION_DRY_RUN))
        json_array_append_new(operations, json_string(volumes));
    sodium_bin2hex(hex, sizeof hex, data, schema_encode_into(&migration_schema, &m, data, sizeof data));
    op->plan = json_pack("{s:s}", "data", hex);
    return 0;
}

WRAP(local_run);
int fake_local_run(const struct config *cfg, struct step *step, const struct local_options *options,
                   struct step_result *result, struct err *e)
{
    json_auto_t *plan = json_pack("{s:O}", "items", items);

    return json_dump_file(plan, options->staging->file, 0);
}

static int open_call(void **state)
{
    call =
        (struct call){.out.to = open_memstream(&output, &output_bytes), .own = {{"yes", ""}}, .own_count = 1};
    answers = object_of("claims: {made: '" MADE "', claims: []}");
    operations = object_of("[]");
    rows = object_of("[{name: local-live, host: node1, state: bound}]");
    full_host = "";
    now_ms = 0;
    ready_ms = 0;
    has_repository = true;
    return 0;
}

static int close_call(void **state)
{
    (void)fclose(call.out.to);
    free(output);
    return objects_free(state);
}

static void add_flag(const char *name, const char *value)
{
    call.own[call.own_count].name = name;
    call.own[call.own_count++].value = value;
}

/* The volume's ID repeats the first letter of the claim. */
static void add_claim(const char *name, const char *fields)
{
    char id[13] = "";

    memset(id, name[0], sizeof id - 1);
    json_t *claim = object_of("{claim: shop/%s, id: %s, host: node1, saved: true, deleted: true}", name, id);
    json_object_update(claim, object_of("{%s}", fields));
    json_array_append(jpath_at(answers, "claims.claims"), claim);
}

static bool has_printed(const char *text)
{
    assert_int_equal(fflush(call.out.to), 0);
    return strstr(output, text);
}

static int restore_many(const char *flag)
{
    add_flag(flag, "");
    return volumes_restore(&call, NULL, "", &err);
}

static int restore_shop(const char *objects)
{
    items = object_of("[%s]", objects);
    add_flag("namespace", "shop");
    return restore_namespace(&call, &(struct step){0}, MADE, &err);
}

static void test_a_doubtful_claim_holds_up_no_missing_one(void **state)
{
    add_claim("a", "");
    add_claim("cache", DOUBT);
    add_claim("db", "");
    assert_int_equal(restore_many("missing"), KPEER_EREFUSED);
    assert_true(json_equal(operations, object_of("[a d]")));
    assert_true(has_printed("restored 2 claims on node1"));
    assert_non_null(strstr(err.text, "skipped shop/cache. it is much smaller"));
    assert_string_equal(err.hint, "choose");
}

static void test_no_application_is_half_replaced(void **state)
{
    add_claim("a", "application: 1");
    add_claim("cache", "application: 2, " DOUBT);
    add_claim("db", "application: 2");
    assert_int_equal(restore_many("all"), KPEER_EREFUSED);
    assert_true(json_equal(operations, object_of("[a]")));
    assert_non_null(strstr(err.text, "skipped shop/cache, shop/db."));
}

static void test_a_claim_that_has_its_data_is_in_no_doubt(void **state)
{
    add_claim("cache", "id: live, deleted: false, recreated: true, " DOUBT);
    json_object_set(json_object_get(answers, "claims"), "older",
                    object_of("[{claim: shop/old, backup: then}]"));
    assert_int_equal(restore_many("missing"), 0);
    assert_true(has_printed("volumes restore shop/cache --only --from " MADE));
    assert_true(has_printed("volumes restore shop/old --only --from then"));
}

static void test_success_waits_for_the_pods(void **state)
{
    add_claim("db", "");
    ready_ms = 30000;
    assert_int_equal(restore_many("missing"), 0);
    assert_int_equal(now_ms, ready_ms);
    assert_true(has_printed("restored 1 claim"));
}

static void test_pods_that_do_not_start_are_named(void **state)
{
    add_claim("db", "");
    ready_ms = NEVER_MS;
    assert_int_equal(restore_many("missing"), 0);
    assert_int_equal(restore_shop("{name: pods/db, result: created}"), 0);
    assert_true(has_printed("not ready: pod/db in shop: ErrImagePull"));
    assert_false(has_printed("restored"));

    call.out.format = WRITE_JSON;
    assert_int_equal(volumes_restore(&call, "shop/db", "", &err), 0);
    assert_true(has_printed("\"pods_ready\": false"));
}

static void test_a_namespace_with_its_data_is_restored(void **state)
{
    add_claim("db", "");
    assert_int_equal(restore_shop(EMPTY "}"), 0);
    assert_true(has_printed("namespace shop is restored"));
}

static void test_an_empty_claim_is_a_failure(void **state)
{
    assert_int_equal(restore_shop(EMPTY "}"), KPEER_ENOTFOUND);
    assert_non_null(strstr(err.text, "empty claim shop/db"));
    assert_non_null(strstr(err.hint, "backup --list shop/db"));
    has_repository = false;
    call.cfg.dry_run = true;
    assert_int_equal(restore_shop(EMPTY "}"), KPEER_ENOTFOUND);
    assert_false(has_printed("restored"));
    assert_int_equal(restore_shop(EMPTY ", retained: true}"), 0);
    assert_int_equal(restore_shop(EMPTY ", object: {metadata: {annotations: {kpeer/backup: 'false'}}}}"), 0);
}

static void test_a_backup_without_the_objects_leads_to_the_previous_one(void **state)
{
    json_object_update(answers, object_of("{local: {backups: [made: '" MADE "', made: '2027-01-01T01']}, "
                                          "backups: {backups: [{made: '2027-01-01T03', past: false}, "
                                          "made: '2027-01-01T02']}}"));
    assert_int_equal(
        restore_shop("{name: namespaces/shop, result: created}, {name: secrets/a, result: kept}"), 0);
    assert_true(has_printed("nothing to restore"));
    assert_true(has_printed("restore --to 2027-01-01T02 --namespace shop"));
    assert_false(has_printed("restored"));
}

/* ---- the kept data of deleted claims ---- */

#define BEFORE "2027-01-01T00:00:00Z"
#define AFTER  "2027-01-03T00:00:00Z"

/* The volume's ID repeats `digit`. */
static void add_copy(char digit, const char *claim, const char *deleted, const char *fields)
{
    char id[APPS_VOLUME_BYTES] = "";

    memset(id, digit, sizeof id - 1);
    json_t *row = object_of("{name: local-%s, claim: shop/%s, host: node2, state: deleted, deleted: '%s', "
                            "used_is_complete: true, commands: {}}",
                            id, claim, deleted);
    json_object_update(row, object_of("{%s}", fields));
    json_array_append(rows, row);
}

static void test_kept_data_needs_no_repository(void **state)
{
    has_repository = false;
    add_copy('1', "db", BEFORE, "");
    add_copy('2', "db", AFTER, "");
    add_copy('3', "log", AFTER, "host: node3");
    assert_int_equal(volumes_restore(&call, "shop/db", "", &err), 0);
    assert_int_equal(restore_many("missing"), 0);
    assert_true(json_equal(operations, object_of("[copy-2, copy-3, copy-2]")));
    assert_int_equal(volumes_restore(&call, "shop/db", "node1", &err), KPEER_EREFUSED);
    assert_non_null(strstr(err.hint, "volumes move shop/db node1"));
}

static void test_kept_data_comes_before_an_older_backup(void **state)
{
    add_claim("a", "");
    add_claim("db", "");
    add_copy('1', "a", BEFORE, "");
    add_copy('2', "db", AFTER, "");
    add_copy('3', "new", AFTER, "");
    assert_int_equal(restore_many("missing"), 0);
    assert_true(json_equal(operations, object_of("[copy-2, a]")));
    assert_true(has_printed("volumes restore shop/new --from local-333333333333"));
}

static void test_a_namespace_gets_the_data_of_its_own_claim(void **state)
{
    add_claim("db", "");
    add_copy('1', "db", BEFORE, "");
    add_copy('2', "db", AFTER, "");
    add_copy('3', "db", "2027-01-04T00:00:00Z", "");
    assert_int_equal(restore_shop(EMPTY "}"), 0);
    has_repository = false;
    assert_int_equal(restore_shop(EMPTY ", object: {spec: {volumeName: local-111111111111}}}"), 0);
    assert_true(json_equal(operations, object_of("[copy-2, copy-1]")));
    assert_true(has_printed("namespace shop is restored"));
}

static void test_a_recreated_claim_keeps_its_new_data(void **state)
{
    has_repository = false;
    add_copy('1', "db", AFTER, "");
    add_copy('2', "db", "", "state: bound, commands: null");
    assert_int_equal(restore_shop("{name: persistentvolumeclaims/db, result: kept}"), 0);
    assert_int_equal(json_array_size(operations), 0);
    assert_true(has_printed("volumes restore shop/db --from local-111111111111"));
    add_flag("from", "local-222222222222");
    assert_int_equal(volumes_restore(&call, "shop/db", "", &err), KPEER_ENOTFOUND);
}

/* The application was installed again, started empty, and was deleted again. */
static void test_a_much_smaller_copy_is_not_chosen_unasked(void **state)
{
    add_copy('1', "db", BEFORE, "used_bytes: 90000000");
    add_copy('2', "db", AFTER, "used_bytes: 40000000");
    assert_int_equal(volumes_restore(&call, "shop/db", "", &err), KPEER_EREFUSED);
    assert_non_null(strstr(err.hint, "--from local-111111111111"));
    add_flag("from", "local-111111111111");
    assert_int_equal(volumes_restore(&call, "shop/db", "", &err), 0);
    assert_true(json_equal(operations, object_of("[copy-1]")));
}

static void test_claims_that_were_deleted_together_are_named(void **state)
{
    add_copy('1', "db", AFTER, "");
    add_copy('2', "log", AFTER, "");
    add_copy('3', "old", BEFORE, "");
    assert_int_equal(volumes_restore(&call, "shop/db", "", &err), 0);
    assert_true(has_printed("at about the same time: shop/log\n"));
}

static void test_a_full_host_makes_the_master_choose_another(void **state)
{
    add_claim("db", "");
    full_host = "node1";
    assert_int_equal(volumes_restore(&call, "shop/db", "node1", &err), KPEER_EREFUSED);
    assert_int_equal(restore_many("missing"), 0);
    assert_true(has_printed("restored 1 claim on node2"));
}

static void test_a_stale_copy_hides_no_missing_claim(void **state)
{
    add_claim("db", "deleted: false");
    add_copy('d', "db", "", "state: released");
    assert_int_equal(restore_many("missing"), 0);
    assert_true(json_equal(operations, object_of("[d]")));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_call, close_call)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_doubtful_claim_holds_up_no_missing_one),
        TEST(test_no_application_is_half_replaced),
        TEST(test_a_claim_that_has_its_data_is_in_no_doubt),
        TEST(test_success_waits_for_the_pods),
        TEST(test_pods_that_do_not_start_are_named),
        TEST(test_a_namespace_with_its_data_is_restored),
        TEST(test_an_empty_claim_is_a_failure),
        TEST(test_a_backup_without_the_objects_leads_to_the_previous_one),
        TEST(test_kept_data_needs_no_repository),
        TEST(test_kept_data_comes_before_an_older_backup),
        TEST(test_a_namespace_gets_the_data_of_its_own_claim),
        TEST(test_a_recreated_claim_keeps_its_new_data),
        TEST(test_a_much_smaller_copy_is_not_chosen_unasked),
        TEST(test_claims_that_were_deleted_together_are_named),
        TEST(test_a_full_host_makes_the_master_choose_another),
        TEST(test_a_stale_copy_hides_no_missing_claim),
    };

    return sodium_init() < 0 || cmocka_run_group_tests(tests, NULL, NULL);
}
