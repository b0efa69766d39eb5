/*
 * The master's and a host's steps for volumes, run against each other. The API is a JSON array behind
 * fake_api.h. The tests
 * play Kubernetes' volume controller: bind_claim() and delete_claim() do what its syncVolume and bind do.
 */
#ifndef KPEER_TESTS_VOLUME_WORLD_H
#define KPEER_TESTS_VOLUME_WORLD_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cmocka.h>

#include "peer/base/text.h"
#include "peer/base/volumes.h"
#include "peer/executor/apps/storage/host_volumes.h"
#include "peer/executor/checks/preflight/host.h"
#include "peer/executor/kube/objects.h"
#include "peer/executor/cluster/kube.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/reconcile/reconcile.h"
#include "peer/report/volumes.h"
#include "protocol/base/mem.h"
#include "tests/unit/fake_api.h"
#include "tests/unit/temp_root.h"

#define ROOT_MOUNT "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n"

enum { ROUNDS = 12, TEXT_BYTES = 8192, STEP_MS = 60000 };

static struct {
    struct executor_config cfg;
    struct exec_ctx ctx;
    json_t *objects;
    const char *node;
    bool host_is_off, controller_is_off;
    uint32_t move_id;          /* of the operation that runs; 0: none */
    size_t writes, last_write; /* later writes get no response; 0: no limit */
    char told[TEXT_BYTES];
} world;

static inline void note_line(void *arg, const struct step_progress *p)
{
    size_t n = strlen(world.told);
    snprintf(world.told + n, sizeof world.told - n, "%s\n", p->line);
}

static inline void serve_request(const struct web_request *request, struct web_answer *out);

static inline int open_world(void **state)
{
    static const char *const directories[] = {
        "/run",  "/etc",    "/etc/kubernetes", "/etc/kubernetes/pki", "/var", "/var/lib",
        "/proc", "/proc/1", "/executor"};
    open_root();
    for (size_t i = 0; i < COUNT_OF(directories); i++)
        assert_int_equal(mkdir(in_root(directories[i]), S_IRWXU), 0);
    memset(&world, 0, sizeof world);
    world.cfg.volumes = true;
    mem_clip_text(world.cfg.root, sizeof world.cfg.root, root);
    mem_clip_text(world.cfg.state_dir, sizeof world.cfg.state_dir, root);
    fake_api_open();
    fake_api_handler = serve_request;
    put_program("etc/kubernetes/pki/ca.crt", "first cluster");
    put_program("/proc/1/mountinfo", ROOT_MOUNT);
    put_program("services", "{\"items\": []}");
    put_program("nodes", "{\"items\": []}");
    put_program("certificatesigningrequests", "{\"items\": []}");
    world.ctx = (struct exec_ctx){
        .cfg = &world.cfg, .step_id = 1, .progress = note_line, .deadline_ms = clock_ms() + STEP_MS};
    world.objects = json_array();
    world.node = "node1";
    return 0;
}

/* The class of kpeer 0.2 stays static if the user has applied it. Then there are spare volumes. */
static inline void add_static_class(void)
{
    json_array_append_new(
        world.objects, json_pack("{s:s,s:{s:s,s:{s:s},s:{s:s}},s:s,s:s,s:s}", "kind", "StorageClass",
                                 "metadata", "name", "local", "labels", "app.kubernetes.io/managed-by",
                                 "kpeer", "annotations", "kubectl.kubernetes.io/last-applied-configuration",
                                 "{}", "provisioner", "kubernetes.io/no-provisioner", "volumeBindingMode",
                                 "WaitForFirstConsumer", "reclaimPolicy", "Delete"));
}

static inline int open_world_with_spares(void **state)
{
    open_world(state);
    add_static_class();
    return 0;
}

static inline int close_world(void **state)
{
    json_decref(world.objects);
    return remove_tree(root);
}

/* ---- the API ---- */

static inline const char *name_of(const json_t *object)
{
    return jpath_text(object, "metadata.name");
}

static inline json_t *find(const char *name)
{
    for (size_t i = 0; i < json_array_size(world.objects); i++)
        if (strcmp(name_of(json_array_get(world.objects, i)), name) == 0)
            return json_array_get(world.objects, i);
    return NULL;
}

static inline void merge(const char *name, const char *patch)
{
    json_auto_t *change = json_loads(patch, 0, NULL);
    assert_int_equal(json_object_update_recursive(find(name), change), 0);
}

static inline void erase(const char *name)
{
    for (size_t i = 0; i < json_array_size(world.objects); i++)
        if (json_array_get(world.objects, i) == find(name))
            json_array_remove(world.objects, i);
}

/* The finalizer kubernetes.io/pv-protection holds a bound volume, and only the controller removes it. */
static inline void delete_object(const char *name)
{
    if (world.controller_is_off || strcmp(jpath_text(find(name), "status.phase"), "Bound") == 0)
        merge(name, "{\"metadata\": {\"deletionTimestamp\": \"2026-01-01T00:00:00Z\"}}");
    else
        erase(name);
}

/* NULL: `plural` is none of the world's collections. */
static inline char *list_objects(const char *plural)
{
    static const char *const kinds[][2] = {{"persistentvolumes", "PersistentVolume"},
                                           {"persistentvolumeclaims", "PersistentVolumeClaim"},
                                           {"storageclasses", "StorageClass"},
                                           {"pods", "Pod"},
                                           {"csistoragecapacities", "CSIStorageCapacity"}};
    const char *kind = NULL;
    for (size_t i = 0; i < COUNT_OF(kinds); i++)
        kind = strcmp(plural, kinds[i][0]) == 0 ? kinds[i][1] : kind;
    if (!kind)
        return NULL;
    json_auto_t *list = json_pack("{s:s+,s:[]}", "kind", kind, "List", "items");
    for (size_t i = 0; i < json_array_size(world.objects); i++)
        if (jpath_is(json_array_get(world.objects, i), "kind", kind))
            json_array_append(json_object_get(list, "items"), json_array_get(world.objects, i));
    return json_dumps(list, 0);
}

/* Returns the HTTP status. */
static inline int apply_write(const struct web_request *request, const char *name)
{
    json_auto_t *body = request->body ? json_loads(request->body, 0, NULL) : NULL;
    bool creates = strcmp(request->method, "POST") == 0;
    if (world.last_write && world.writes >= world.last_write)
        return 0;
    if (strstr(request->path, "dryRun="))
        return WEB_OK;
    if (creates ? find(name_of(body)) != NULL : !find(name))
        return creates ? WEB_CONFLICT : WEB_NOT_FOUND;
    world.writes++;
    if (strcmp(request->method, "PUT") == 0)
        erase(name);
    if (creates || strcmp(request->method, "PUT") == 0)
        json_array_append(world.objects, body);
    else if (strcmp(request->method, "DELETE") == 0)
        delete_object(name);
    else
        merge(name, request->body);
    return WEB_OK;
}

static inline void serve_request(const struct web_request *request, struct web_answer *out)
{
    char *path = TEXTF("%s", request->path);
    path[strcspn(path, "?")] = '\0';
    if (strcmp(strrchr(path, '/'), "/status") == 0)
        *strrchr(path, '/') = '\0';
    const char *name = strrchr(path, '/') + 1;
    if (strcmp(request->method, "GET") != 0) {
        out->status = apply_write(request, name);
        return;
    }
    out->status = WEB_OK;
    out->body = find(name) ? json_dumps(find(name), 0) : list_objects(name);
    if (!out->body)
        fake_api_serve_files(request, out);
}

/* Runs a step of the master. Returns whether it wrote to the API. */
static inline bool run_master(step_function *function, const struct step *step, struct step_result *result)
{
    struct err err = {0};
    size_t before = world.writes;
    if (function(&world.ctx, step, result, &err) != 0 && !world.last_write)
        fail_msg("%s", err.text);
    return world.writes > before;
}

/* ---- master and host ---- */

static inline bool run_look(const struct step_result *report, bool due, struct step_result *orders)
{
    struct apps_host host = {
        .address = "192.168.56.11", .note = report->blob, .note_bytes = report->blob_bytes};
    struct pack_writer w;
    host.due = due;
    mem_clip_text(host.name, sizeof host.name, world.host_is_off ? "other" : world.node);
    pack_writer_init(&w, STEP_BLOB_MAX);
    pack_put_array(&w, 4);
    pack_put_bool(&w, false);
    pack_put_array(&w, 1);
    apps_put_host(&w, &host);
    pack_put_array(&w, 0);
    pack_put_uint(&w, world.move_id);
    bool wrote = run_master(kube_apps,
                            &(struct step){.kind = STEP_APPS, .blob = w.bytes, .blob_bytes = w.used}, orders);
    pack_writer_fini(&w);
    return wrote;
}

static inline void run_host(const struct step_result *orders, struct step_result *report)
{
    struct pack_reader r;
    struct apps_host host;
    assert_int_equal(pack_open(&r, orders->blob, orders->blob_bytes, 3, NULL), 0);
    pack_array(&r, 1, 1);
    apps_read_host(&r, &host);
    struct step step = {.kind = STEP_APPS_HOST, .blob = host.note, .blob_bytes = host.note_bytes};
    assert_int_equal(host_apps(&world.ctx, &step, report, NULL), 0);
}

/* As the agent does: checks until neither side has anything left to do. `due`: the master has just started.
 */
static inline void settle_from(bool due)
{
    struct step_result report = {0};
    bool busy = true;
    for (int round = 0; busy; round++) {
        struct step_result orders = {0};
        assert_true(round < ROUNDS);
        busy = run_look(&report, due, &orders);
        due &= !report.blob || orders.repeat.apps_left == APPS_LEFT_RESERVATIONS;
        step_result_fini(&report);
        if (orders.blob && !world.host_is_off)
            run_host(&orders, &report);
        busy |= report.blob != NULL;
        step_result_fini(&orders);
    }
}

static inline void settle(void)
{
    settle_from(false);
}

static inline void restart_master(void)
{
    settle_from(true);
}

/* ---- what users and Kubernetes do ---- */

struct pv {
    char name[sizeof "local-" + APPS_VOLUME_BYTES];
    char directory[sizeof VOLUMES_DIR + APPS_VOLUME_BYTES + 1];
    char file[sizeof VOLUMES_DIR "/file" + APPS_VOLUME_BYTES + 1];
};

static inline struct pv pv_of(const json_t *object)
{
    struct pv pv;
    assert_non_null(object);
    mem_clip_text(pv.name, sizeof pv.name, name_of(object));
    mem_clip_text(pv.directory, sizeof pv.directory, jpath_text(object, "spec.local.path"));
    snprintf(pv.file, sizeof pv.file, "%s/file", pv.directory);
    return pv;
}

/* How many volumes a new claim NAMESPACE/data could bind; `space` "": those that any claim could. */
static inline size_t count_offered(const char *space, const json_t **last)
{
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(world.objects); i++) {
        const json_t *object = json_array_get(world.objects, i);
        if (!jpath_is(object, "kind", "PersistentVolume") ||
            jpath_text(object, "metadata.deletionTimestamp")[0] ||
            jpath_text(object, "spec.claimRef.uid")[0] ||
            strcmp(jpath_text(object, "spec.claimRef.namespace"), space) != 0)
            continue;
        count++;
        if (last)
            *last = object;
    }
    return count;
}

static inline struct pv offered_to(const char *space)
{
    const json_t *object = NULL;
    assert_true(count_offered(space, &object) > 0);
    return pv_of(object);
}

static inline void bind_claim(struct pv pv, const char *space, const char *uid)
{
    char patch[TEXT_BYTES];
    snprintf(patch, sizeof patch,
             "{\"spec\": {\"claimRef\": {\"namespace\": \"%s\", \"name\": \"data\", \"uid\": \"%s\"}}, "
             "\"status\": {\"phase\": \"Bound\"}}",
             space, uid);
    merge(pv.name, patch);
}

/* A claim NAMESPACE/data is bound, and its pod writes the namespace's name to a file. */
static inline struct pv use_volume(const char *space, const char *uid)
{
    struct pv pv = offered_to("");
    bind_claim(pv, space, uid);
    settle();
    put_program(pv.file, space);
    return pv;
}

static inline void delete_claim(struct pv pv)
{
    merge(pv.name, "{\"status\": {\"phase\": \"Released\"}}");
    if (jpath_text(find(pv.name), "metadata.deletionTimestamp")[0])
        erase(pv.name);
}

static inline void set_policy(struct pv pv, const char *policy)
{
    json_object_set_new(json_object_get(find(pv.name), "spec"), "persistentVolumeReclaimPolicy",
                        json_string(policy));
}

static inline const char *policy_of(struct pv pv)
{
    return jpath_text(find(pv.name), "spec.persistentVolumeReclaimPolicy");
}

static inline json_t *back_up(void)
{
    return json_deep_copy(world.objects);
}

/* As a snapshot of the master's VM does. Takes `backup`. */
static inline void roll_back(json_t *backup)
{
    json_decref(world.objects);
    world.objects = backup;
}

static inline size_t count_events(const char *reason)
{
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(world.objects); i++)
        count += strcmp(jpath_text(json_array_get(world.objects, i), "reason"), reason) == 0;
    return count;
}

/* The order of a move of this volume to node2, which an operation works on. */
static inline void add_order(struct pv pv, const char *token, const char *phase)
{
    json_auto_t *details =
        json_pack("{s:s,s:s,s:s,s:s,s:s,s:i,s:i,s:[{s:s,s:s}]}", "token", token, "source", "node1",
                  "source_address", "", "target", "node2", "target_address", "", "port", 0, "ready_pods", 0,
                  "volumes", "id", strchr(pv.name, '-') + 1, "claim", "a/data");
    cleanup_free char *text = json_dumps(details, 0);
    world.move_id = 1;
    json_array_append_new(world.objects,
                          json_pack("{s:s,s:{s:s},s:{s:s,s:s,s:s}}", "kind", "ConfigMap", "metadata", "name",
                                    "kpeer-move", "data", "id", "1", "phase", phase, "details", text));
}

/* What `kpeer volumes` gets of this host, which is the acting master. The caller releases it. */
static inline json_t *list_volumes(void)
{
    struct step_result result = {0};
    struct step step = {.kind = STEP_VOLUMES};
    mem_clip_text(step.node_name, sizeof step.node_name, world.node);
    assert_int_equal(host_list_volumes(&world.ctx, &step, &result, NULL), 0);
    struct volumes_host host = {
        .answer = VOLUMES_LISTED, .acting = true, .note = result.blob, .note_bytes = result.blob_bytes};
    mem_clip_text(host.name, sizeof host.name, world.node);
    json_t *report = report_volumes(&host, 1);
    step_result_fini(&result);
    return report;
}

static inline void assert_listed(struct pv pv, const char *state)
{
    json_auto_t *report = list_volumes();
    assert_string_equal(jpath_text(jpath_find(json_object_get(report, "volumes"), "name", pv.name), "state"),
                        state);
}

static inline bool exists(const char *path)
{
    return access(in_root(path), F_OK) == 0;
}

#endif
