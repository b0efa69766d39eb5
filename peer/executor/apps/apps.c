/* The steps for applications: one look at the cluster, and the one that tells when to look. */
#include "peer/executor/apps/apps.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "peer/executor/api/api.h"
#include "peer/executor/kube/kube.h"
#include "peer/executor/kubeadm/kubeadm.h"
#include "peer/executor/kube/manifest.h"
#include "peer/executor/node/node_settings.h"
#include "peer/executor/network/policy.h"
#include "peer/executor/power/power.h"
#include "protocol/base/mem.h"

#define WRITE_MS      20000
#define PORTS_ROOM    8192 /* for orders without volumes to all hosts that Services have */
#define SERVICES_PATH "/api/v1/services"
/* The probe's Service changes at every health check. */
#define WATCHED_PATH SERVICES_PATH "?fieldSelector=metadata.name%21%3D" PROBE_NAME

const char *apps_text(const json_t *from, ...)
{
    va_list ap;
    va_start(ap, from);
    for (const char *name; (name = va_arg(ap, const char *)) != NULL;)
        from = json_object_get(from, name);
    va_end(ap);
    return json_is_string(from) ? json_string_value(from) : "";
}

bool apps_is_kind(const json_t *item, const char *kind)
{
    return strcmp(apps_text(item, "kind", NULL), kind) == 0;
}

const char *apps_name(const json_t *object)
{
    return apps_text(object, "metadata", "name", NULL);
}

const char *apps_annotation(const json_t *object, const char *key)
{
    return apps_text(object, "metadata", "annotations", key, NULL);
}

struct apps_node *apps_find_host(const struct apps_look *l, const char *name)
{
    for (size_t i = 0; i < l->nodes; i++)
        if (strcmp(l->node[i].host.name, name) == 0)
            return &l->node[i];
    return NULL;
}

json_t *apps_event(const char *kind, const char *space, const char *name, const char *uid, const char *reason,
                   const char *message)
{
    char now[32];
    struct tm tm;
    strftime(now, sizeof now, "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&(time_t){time(NULL)}, &tm));
    return json_pack("{s:s,s:s,s:{s:s,s:s},s:{s:s,s:s,s:s,s:s,s:s},s:s,s:s,s:s,s:{s:s},s:s,s:s,s:i}", //
                     "apiVersion", "v1", "kind", "Event", "metadata", "generateName", "kpeer-", "namespace",
                     space, "involvedObject", "apiVersion", "v1", "kind", kind, "name", name, "namespace",
                     space, "uid", uid, "type", "Warning", "reason", reason, "message", message, //
                     "source", "component", "kpeer", "firstTimestamp", now, "lastTimestamp", now, "count", 1);
}

int apps_write(struct exec_ctx *ctx, const char *const *argv, const json_t *input, struct err *err)
{
    const struct api_call call = {.argv = argv, .object = input, .timeout_ms = WRITE_MS, .once = true};
    return api_call(ctx, &call, NULL, err);
}

int apps_find_daemonset(struct exec_ctx *ctx, const char *space, const char *name, bool *found,
                        struct err *err)
{
    const char *const argv[] = {"get", "daemonset", name, "-n", space, "--ignore-not-found",
                                "-o",  "name",      NULL};
    cleanup_result struct spawn_result res = {0};
    int rc = ctx->dry_run ? 0 : api_request(ctx, argv, WRITE_MS, &res, err);

    *found = rc == 0 && res.out && strstr(res.out, name);
    return rc;
}

/* ---- what the core says ---- */

static int compare_names(const void *a, const void *b)
{
    const struct apps_node *one = a, *other = b;
    return strcmp(one->host.name, other->host.name);
}

static void read_report(struct apps_node *node)
{
    const struct apps_parts parts = apps_split(node->host.note, node->host.note_bytes);
    node->has_volume_report = parts.volumes != NULL;
    node->reported = apps_report_decode(parts.note, parts.note_bytes, &node->report, NULL) == 0 &&
                     (!parts.volumes || volume_note_decode(parts.volumes, parts.volumes_bytes,
                                                           &node->volume_report, NULL) == 0);
}

static int read_hosts(struct apps_look *l, const struct step *step, struct err *err)
{
    struct pack_reader r;
    int rc = pack_open(&r, step->blob, step->blob_bytes, 3, err);
    if (rc != 0)
        return rc;
    pack_array(&r, 2, 2);
    l->waited = pack_bool(&r);
    uint32_t count = pack_array(&r, 1, UINT16_MAX);
    l->node = calloc(count + 1, sizeof *l->node);
    if (!l->node)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    for (l->nodes = 0; l->nodes < count; l->nodes++) {
        struct apps_node *node = &l->node[l->nodes];
        apps_read_host(&r, &node->host);
        if (node->host.note)
            read_report(node);
    }
    qsort(l->node, l->nodes, sizeof *l->node, compare_names);
    return pack_close(&r, err);
}

static int encode_order(const struct apps_node *node, uint8_t **out, size_t *n, struct err *err)
{
    cleanup_free uint8_t *note = NULL;
    cleanup_free uint8_t *volumes = NULL;
    struct apps_parts parts = {.note = NULL};
    int rc = apps_order_encode(&node->order, &note, &parts.note_bytes, err);
    if (rc == 0)
        rc = volume_note_encode(&node->volume_order, &volumes, &parts.volumes_bytes, err);
    parts.note = note;
    parts.volumes = volumes;
    return rc ? rc : apps_join(&parts, out, n, err);
}

static int encode_ports_only(struct apps_node *node, uint8_t **out, size_t *n, struct err *err)
{
    node->order = (struct apps_order){.ports = node->order.ports};
    node->volume_order.node[0] = '\0';
    node->volume_order.list.count = 0;
    free(*out);
    *out = NULL;
    return encode_order(node, out, n, err);
}

/* Volumes that do not fit are ordered by a later look. Ports cannot be: Services need all answers at once. */
static int write_orders(const struct apps_look *l, struct step_result *result, struct err *err)
{
    struct pack_writer list, w;
    size_t count = 0;
    pack_writer_init(&list, STEP_BLOB_MAX - 8);
    for (size_t i = 0; i < l->nodes; i++) {
        struct apps_host h = l->node[i].host;
        uint8_t *note = NULL;
        if (!l->node[i].ordered)
            continue;
        int rc = encode_order(&l->node[i], &note, &h.note_bytes, err);
        if (l->node[i].order.ports.count > 0 &&
            (rc != 0 || list.used + h.note_bytes + sizeof h > STEP_BLOB_MAX - PORTS_ROOM))
            rc = encode_ports_only(&l->node[i], &note, &h.note_bytes, err);
        h.due = l->node[i].volume_order.node[0] != '\0';
        if (rc == 0 && list.used + h.note_bytes + sizeof h < STEP_BLOB_MAX - 8) {
            h.note = note;
            apps_put_host(&list, &h);
            count++;
        }
        free(note);
    }
    pack_writer_init(&w, STEP_BLOB_MAX);
    pack_put_array(&w, count);
    pack_put_raw(&w, list.bytes, list.used);
    int rc = count ? pack_writer_end(&list, err) : 0;
    if (rc == 0 && count)
        rc = pack_writer_take(&w, &result->blob, &result->blob_bytes, err);
    pack_writer_fini(&w);
    pack_writer_fini(&list);
    return rc;
}

/* ---- the look ---- */

static const struct part {
    int (*run)(struct apps_look *l, struct err *err);
    struct api_list lists[2];
} parts[] = {
    {services_serve, {{SERVICES_PATH, "Service", .once = true, .loopback = true}}},
    {serving_approve,
     {{"/apis/certificates.k8s.io/v1/certificatesigningrequests", "CertificateSigningRequest",
       .once = true}}},
    {policy_apply_setting, {{.path = NULL}}},
    {volumes_keep,
     {{APPS_VOLUMES_PATH, "PersistentVolume", .once = true},
      {APPS_CLASSES_PATH, "StorageClass", .once = true}}},
    {power_release_nodes, {{.path = NULL}}},
    {node_settings_apply, {{NODE_SETTINGS_NODES, "Node", .once = true}}},
};

static int run_part(struct apps_look *l, const struct part *part, struct err *err)
{
    json_auto_t *items = json_array();
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < COUNT_OF(part->lists) && part->lists[i].path; i++)
        rc = api_list(l->ctx, &part->lists[i], items, err);
    l->items = items;
    if (rc == 0)
        rc = part->run(l, err);
    l->items = NULL;
    return rc;
}

int kube_apps(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    struct apps_look l = {.ctx = ctx};
    struct err failed = {0};
    if (ctx->dry_run)
        return err_set(err, KPEER_ESTATE, "a dry run has no cluster");
    int rc = kube_need_admin(ctx, err);
    if (rc == 0)
        rc = read_hosts(&l, step, err);
    for (size_t i = 0; rc == 0 && i < COUNT_OF(parts); i++) {
        struct err why = {0};
        int code = run_part(&l, &parts[i], &why); /* one that fails keeps no other from its work */
        if (code != 0 && failed.code == 0)
            failed = why;
    }
    if (rc == 0)
        rc = write_orders(&l, result, err);
    if (rc == 0 && failed.code != 0) {
        rc = failed.code;
        if (err)
            *err = failed;
    }
    result->renew_s = l.again ? APPS_LEFT_SOMETHING : APPS_LEFT_NOTHING;
    if (l.owes)
        result->renew_s = APPS_LEFT_RESERVATIONS;
    for (size_t i = 0; i < l.nodes; i++) {
        volume_note_fini(&l.node[i].volume_report);
        volume_note_fini(&l.node[i].volume_order);
    }
    free(l.node);
    return rc;
}

/* ---- the step that watches ---- */

int kube_apps_watch(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                    struct err *err)
{
    (void)step;
    (void)result;
    if (ctx->dry_run)
        return err_set(err, KPEER_ESTATE, "a dry run has no cluster");
    int rc = kube_need_admin(ctx, err);
    return rc ? rc : api_watch(ctx, WATCHED_PATH, ctx->cfg->volumes ? APPS_VOLUMES_PATH : NULL, err);
}
