/* The tasks of a move from host a to host b, with an API in memory. test_transfer.c has the real copy. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/base/volumes.h"
#include "peer/executor/apps/storage/rebind.h"
#include "peer/executor/backup/move/abandoned.h"
#include "peer/executor/backup/move/migrate.h"
#include "peer/executor/backup/move/transfer.h"
#include "peer/executor/base/patience.h"
#include "peer/executor/base/system/dial.h"
#include "peer/executor/host/node/node_name.h"
#include "peer/executor/kube/api/api.h"
#include "tests/unit/fake_api.h"
#include "tests/unit/objects.h"
#include "tests/unit/temp_root.h"

#define ID         "0123456789ab"
#define VOLUME     "/api/v1/persistentvolumes/local-" ID
#define DATA(host) TEXTF("/%s" VOLUMES_DIR "/" ID "/data", host)
#define WRAP(name) __typeof__(name) fake_##name __asm__("__wrap_" #name)

static json_t *api;         /* objects by path */
static uint32_t limit_ms;   /* of a step; 0: none */
static bool denies_volumes; /* as an admission policy might */
static int writes_left;     /* until all further ones fail; negative: no limit */
static unsigned written;    /* what the application has written last */
static struct migration request, checked;
static struct err err;

static const struct action {
    enum task_kind task;
    const char *host;
} forward[] = {{TASK_MOVE_BEGIN, "m"},  {TASK_MOVE_PREPARE, "a"}, {TASK_MOVE_PREPARE, "b"},
               {TASK_MOVE_COPY, "b"},   {TASK_MOVE_STOP, "m"},    {TASK_MOVE_COPY, "b"},
               {TASK_MOVE_COMMIT, "m"}, {TASK_MOVE_CLEAN, "b"},   {TASK_MOVE_CLEAN, "a"},
               {TASK_MOVE_END, "m"}},
  backward[] = {{TASK_MOVE_ABORT, "m"}, {TASK_MOVE_CLEAN, "a"}, {TASK_MOVE_CLEAN, "b"}, {TASK_MOVE_END, "m"}};
enum { BEFORE_STOP = 4, BEFORE_COMMIT = 6, WRITES_MAX = 20 };

WRAP(node_name_read);
void fake_node_name_read(const struct exec_ctx *ctx, char out[static STEP_NAME_BYTES])
{
    mem_clip_text(out, STEP_NAME_BYTES, strrchr(ctx->cfg->root, '/') + 1);
}

WRAP(exec_has_program);
bool fake_exec_has_program(const char *program)
{
    return true;
}

WRAP(dial_kubelet);
enum kubelet_port fake_dial_kubelet(const char *address, uint32_t wait_ms)
{
    return strcmp(address, "dead") == 0 ? KUBELET_SILENT : KUBELET_OPEN;
}

WRAP(transfer_fetch);
int fake_transfer_fetch(const struct transfer *t, struct err *e)
{
    put_file(TEXTF("%s/" ID "/data", t->directory + strlen(root)), get_file(DATA("a")), 0600);
    return 0;
}

WRAP(transfer_serve);
int fake_transfer_serve(const struct transfer *t, struct err *e)
{
    assert_string_equal(get_file(DATA("a")), TEXTF("%u", written));
    return 0;
}

/* A volume has a finalizer, so it disappears only with the patch after its deletion. */
static int write_object(const char *method, const char *path, json_t *body)
{
    json_t *old = json_object_get(api, path);

    if (strcmp(method, "POST") == 0) {
        if (denies_volumes)
            return 422;
        if (json_object_get(api, VOLUME))
            return 409;
        json_object_set_new(json_object_get(body, "metadata"), "uid", json_string("new"));
        json_object_set(api, VOLUME, body);
    } else if (strcmp(method, "DELETE") == 0 && strcmp(path, VOLUME) == 0) {
        json_object_set_new(json_object_get(old, "metadata"), "deletionTimestamp", json_string("now"));
    } else if (strcmp(method, "DELETE") == 0 || json_is_null(jpath_at(body, "metadata.finalizers"))) {
        json_object_del(api, path);
    } else if (json_object_update_recursive(old, body) != 0) {
        json_object_set(api, path, body);
    }
    return 200;
}

static void serve_api(const struct web_request *r, struct web_answer *out)
{
    const char *path = TEXTF("%.*s", (int)strcspn(r->path, "?"), r->path);
    json_auto_t *body = json_loads(r->body ? r->body : "{}", 0, NULL);

    if (strcmp(r->method, "GET") == 0) {
        out->status = json_object_get(api, path) || strstr(r->path, "limit=") ? 200 : 404;
    } else {
        out->status = writes_left == 0 ? 422 : write_object(r->method, path, body);
        writes_left -= writes_left > 0;
    }
    const json_t *found = json_object_get(api, path);
    out->body = found ? json_dumps(found, 0) : strdup("{\"items\": []}");
}

static int run_action(struct action action)
{
    static struct executor_config cfg = {.volumes = true};
    static struct step_result result;
    struct exec_ctx ctx = {.cfg = &cfg};
    uint8_t blob[MIGRATION_BYTES];
    struct step step = {.kind = action.task == TASK_MOVE_PREPARE ? STEP_MIGRATE_PREPARE : STEP_MIGRATE,
                        .task = action.task,
                        .blob = blob,
                        .blob_bytes = schema_encode_into(&migration_schema, &request, blob, sizeof blob)};

    snprintf(cfg.root, sizeof cfg.root, "%s/%s", root, action.host);
    patience_begin(&ctx, limit_ms);
    int code = migrate_step(&ctx, &step, &result, &err);
    if (!code && action.task == TASK_MOVE_CHECK_HOST)
        assert_int_equal(schema_decode(&migration_schema, result.blob, result.blob_bytes, &checked, &err), 0);
    if (!code)
        free(result.blob);
    return code;
}

/* Wherever the volume is usable, the application finds its last write, and writes again. */
static const char *use_volume(void)
{
    const json_t *volume = json_object_get(api, VOLUME);
    const char *host = jpath_text(volume, "metadata.labels.kpeer/host");

    assert_string_equal(get_file(DATA(volume ? host : "a")), TEXTF("%u", written));
    if (!volume || rebind_is_held(volume))
        return "";
    put_file(DATA(host), TEXTF("%u", ++written), 0600);
    return host;
}

/* Returns how many actions have succeeded. */
static size_t run_actions(const struct action *actions, size_t count)
{
    size_t done = 0;

    for (; done < count && run_action(actions[done]) == 0; done++)
        use_volume();
    use_volume();
    return done;
}

static int remove_cluster(void **state)
{
    objects_free(state);
    return root[0] && access(root, F_OK) == 0 ? remove_root(state) : 0;
}

static void create_cluster(void)
{
    remove_cluster(NULL);
    open_root();
    fake_api_handler = serve_api;
    writes_left = -1;
    denies_volumes = false;
    limit_ms = 0;
    request = (struct migration){
        .id = 1, .claim = "shop/db", .target = "b", .source = "a", .volume = {ID}, .volume_count = 1};
    api = object_of("{/api/v1/nodes: {items: [{metadata: {name: a}, status: &s {conditions: [{type: Ready, "
                    "status: 'True'}]}},"
                    " {metadata: {name: b}, status: *s}]}, /api/v1/nodes/b: {},"
                    " /api/v1/namespaces/shop/persistentvolumeclaims/db: {metadata: {uid: u1}, spec: "
                    "{volumeName: local-" ID "}}, " VOLUME
                    ": {kind: PersistentVolume, metadata: {name: local-" ID
                    ", uid: old, labels: {kpeer/host: a},"
                    " annotations: {pv.kubernetes.io/provisioned-by: kpeer}},"
                    " spec: {claimRef: {namespace: shop, name: db, uid: u1}}}}");
    for (const char *host = "abm"; *host; host++) {
        put_file(TEXTF("/%c/etc/kubernetes/admin.conf", *host), FAKE_API_KUBECONFIG, 0600);
        put_file(TEXTF("/%c/proc/1/mountinfo", *host), "", 0600);
        put_file(TEXTF("/%c/run/other", *host), "", 0600);
        put_file(TEXTF("/%c/var/lib/other", *host), "", 0600);
    }
    put_file(DATA("a"), TEXTF("%u", written), 0600);
    put_file("/a" VOLUMES_OWNERS,
             "# kpeer volumes 1: ID CLAIM UID NODE CLUSTER FLAGS\n" ID " shop/db u1 a - bound\n", 0600);
}

static void assert_only_on(const char *host, const char *other)
{
    cleanup_list struct file_list left = file_list(in_root(TEXTF("/%s" VOLUMES_DIR, other)), "*");
    cleanup_list struct file_list marks = file_list(in_root(TEXTF("/%s" VOLUMES_DIR, host)), "*moving");
    cleanup_free char *objects = json_dumps(api, 0);

    assert_string_equal(use_volume(), host);
    assert_non_null(
        strstr(get_file(TEXTF("/%s" VOLUMES_OWNERS, host)), TEXTF(ID " shop/db u1 %s - bound", host)));
    assert_int_equal(left.count + marks.count, 0);
    assert_null(strstr(objects, "/configmaps/"));
    assert_null(strstr(objects, "deletionTimestamp"));
}

static void test_master_fails_at_each_write(void **state)
{
    size_t done = 0;

    for (int writes = 3; done < COUNT_OF(forward); writes++) {
        create_cluster();
        writes_left = writes;
        done = run_actions(forward, COUNT_OF(forward));
        writes_left = -1;
        if (done < BEFORE_COMMIT) {
            assert_int_equal(run_actions(backward, COUNT_OF(backward)), COUNT_OF(backward));
            assert_only_on("a", "b");
        } else {
            assert_int_equal(done + run_actions(forward + done, COUNT_OF(forward) - done), COUNT_OF(forward));
            assert_only_on("b", "a");
        }
    }
}

/* From each point of a move, with and without an abort, the agents jump to each other point. */
static void test_tasks_out_of_order_lose_nothing(void **state)
{
    const size_t n = COUNT_OF(forward);

    for (size_t i = 0; i < 2 * n * n; i++) {
        create_cluster();
        assert_int_equal(run_actions(forward, i / n % n), i / n % n);
        run_actions(backward, i / n / n);
        for (size_t next = i % n; next < n; next++)
            run_actions(&forward[next], 1);
    }
}

/* The source's final copy is repeated, as by another master. */
static void hand_over(void)
{
    create_cluster();
    run_actions(forward, BEFORE_STOP);
    assert_int_equal(run_action((struct action){TASK_MOVE_COPY, "a"}), 0);
    assert_string_equal(use_volume(), "a");
    run_actions(forward + BEFORE_STOP, BEFORE_COMMIT - BEFORE_STOP);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(run_action((struct action){TASK_MOVE_COPY, "a"}), 0);
        assert_string_equal(get_file(DATA("a")), "");
    }
}

static void test_the_source_withholds_its_copy_until_the_move_is_decided(void **state)
{
    hand_over();
    for (size_t i = BEFORE_COMMIT; i < COUNT_OF(forward); i++)
        assert_int_equal(run_action(forward[i]), 0);
    assert_only_on("b", "a");
    hand_over();
    for (size_t i = 0; i < COUNT_OF(backward); i++)
        assert_int_equal(run_action(backward[i]), 0);
    assert_only_on("a", "b");
}

static void test_a_mounted_source_is_not_deleted(void **state)
{
    create_cluster();
    put_file("/a/proc/1/mountinfo", "9 1 8:1 " VOLUMES_DIR "/" ID " /pod rw\n", 0600);
    run_actions(forward, COUNT_OF(forward));
    assert_non_null(strstr(err.text, "still mounted"));
    assert_string_not_equal(get_file(DATA("a")), "");
}

static void test_an_earlier_copy_on_the_target_is_kept(void **state)
{
    cleanup_volume_store struct volume_store store = {.fd = -1};

    create_cluster();
    put_file(DATA("b"), "other", 0600);
    assert_int_equal(run_actions(forward, COUNT_OF(forward)), COUNT_OF(forward));
    assert_string_equal(use_volume(), "b");
    assert_int_equal(volumes_open(&store, in_root("/b" VOLUMES_DIR), NULL), 0);
    const struct volume *copy = &store.records.item[0];
    assert_int_equal(copy->flags, VOLUME_RELEASED | VOLUME_RETAIN);
    assert_string_equal(get_file(TEXTF("/b" VOLUMES_DIR "/%s/data", copy->id)), "other");
}

static int finish_abandoned(void)
{
    static struct executor_config cfg;
    struct exec_ctx ctx = {.cfg = &cfg};

    snprintf(cfg.root, sizeof cfg.root, "%s/m", root);
    patience_begin(&ctx, 0);
    return abandoned_finish_other(&ctx, 0, &err);
}

/* The master fails at each write of the move, and then later and later in the pass that finishes it. */
static void test_an_abandoned_move_leaves_a_usable_volume(void **state)
{
    size_t done = 0;

    for (int writes = 3; done < COUNT_OF(forward); writes++) {
        create_cluster();
        writes_left = writes;
        done = run_actions(forward, COUNT_OF(forward));
        writes_left = 0;
        for (int later = 1; finish_abandoned() != 0; later++) {
            assert_true(later < WRITES_MAX);
            use_volume();
            writes_left = later;
        }
        const char *host = use_volume();
        assert_true(host[0]);
        if (done != BEFORE_COMMIT)
            assert_string_equal(host, done < BEFORE_COMMIT ? "a" : "b");
        cleanup_free char *objects = json_dumps(api, 0);
        assert_null(strstr(objects, "/configmaps/"));
        assert_null(strstr(objects, "deletionTimestamp"));
    }
}

static void test_a_rejected_rebind_blocks_no_other_move(void **state)
{
    create_cluster();
    run_actions(forward, BEFORE_COMMIT);
    denies_volumes = true;
    assert_int_equal(finish_abandoned(), 0);
    cleanup_free char *objects = json_dumps(api, 0);
    assert_null(strstr(objects, "/configmaps/"));
    assert_string_equal(use_volume(), "");
}

static void test_space_is_checked(void **state)
{
    create_cluster();
    request.used_bytes = UINT64_MAX / 4; /* of earlier moves */
    assert_int_equal(run_action((struct action){TASK_MOVE_CHECK_HOST, "a"}), 0);
    assert_true(checked.used_bytes > request.used_bytes);
    assert_int_equal(run_action((struct action){TASK_MOVE_CHECK_HOST, "b"}), KPEER_EREFUSED);
    assert_non_null(strstr(err.text, "the data needs"));
    assert_int_equal(err.reason.kind, REASON_NO_ROOM);
    assert_string_equal(err.reason.subject, "b");
}

static void test_a_new_move_takes_the_place_of_an_abandoned_one(void **state)
{
    create_cluster();
    run_actions(forward, BEFORE_COMMIT);
    assert_string_equal(use_volume(), "");
    request.id++;
    assert_int_equal(run_actions(forward, 1), 1);
    assert_string_equal(use_volume(), "a");
    assert_int_equal(run_actions(forward, COUNT_OF(forward)), COUNT_OF(forward));
    assert_only_on("b", "a");
}

static void test_pods_stay_while_a_dead_host_counts_as_ready(void **state)
{
    create_cluster();
    assert_int_equal(run_actions(forward, BEFORE_STOP), BEFORE_STOP);
    json_t *dead = object_of("{metadata: {name: c}, status: {conditions: [{type: Ready, status: 'True'}], "
                             "addresses: [{type: InternalIP, address: dead}]}}");
    json_array_append(json_object_get(json_object_get(api, API_NODES), "items"), dead);
    json_object_set(api, API_NODE("c"), dead);
    json_object_set(
        api, "/api/v1/pods",
        object_of("items: [{metadata: {name: db, namespace: shop, ownerReferences: [{controller: true}]}, "
                  "spec: {nodeName: a, volumes: [{persistentVolumeClaim: {claimName: db}}]}, "
                  "status: &s {conditions: [{type: Ready, status: 'True'}]}}, "
                  "{metadata: {name: twin, namespace: shop}, spec: {nodeName: c}, status: *s}]"));
    json_object_set(
        api, "/apis/policy/v1/namespaces/shop/poddisruptionbudgets",
        object_of("items: [{metadata: {name: keep, namespace: shop}, spec: {selector: {}}, status: "
                  "{desiredHealthy: 1, expectedPods: 2, currentHealthy: 2, disruptionsAllowed: 1}}]"));
    assert_int_equal(run_action(forward[BEFORE_STOP]), KPEER_EREFUSED);
    assert_non_null(strstr(err.text, "its pod twin is on a host that is down (c)"));
    assert_string_equal(use_volume(), "a");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_master_fails_at_each_write),
        cmocka_unit_test(test_tasks_out_of_order_lose_nothing),
        cmocka_unit_test(test_the_source_withholds_its_copy_until_the_move_is_decided),
        cmocka_unit_test(test_a_mounted_source_is_not_deleted),
        cmocka_unit_test(test_an_earlier_copy_on_the_target_is_kept),
        cmocka_unit_test(test_an_abandoned_move_leaves_a_usable_volume),
        cmocka_unit_test(test_a_rejected_rebind_blocks_no_other_move),
        cmocka_unit_test(test_space_is_checked),
        cmocka_unit_test(test_pods_stay_while_a_dead_host_counts_as_ready),
        cmocka_unit_test(test_a_new_move_takes_the_place_of_an_abandoned_one),
    };

    return cmocka_run_group_tests(tests, NULL, remove_cluster);
}
