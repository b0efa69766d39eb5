/* The steps for applications: one look at the cluster, and the one that tells when to look. */
#include <stdlib.h>
#include <string.h>

#include "peer/executor/kube/api/api.h"
#include "peer/executor/host/certificates/certificates.h"
#include "peer/executor/host/containerd/registries_secret.h"
#include "peer/executor/host/network/dns.h"
#include "peer/executor/apps/loadbalancer/services.h"
#include "peer/executor/apps/loadbalancer/services_pool.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/kube/manifest.h"
#include "peer/executor/host/node/node_settings.h"
#include "peer/executor/host/network/policy.h"
#include "peer/executor/backup/move/abandoned.h"
#include "peer/executor/backup/move/outdated.h"
#include "peer/executor/cluster/power/power.h"
#include "peer/executor/reconcile/reconcile.h"
#include "peer/executor/apps/storage/unavailable.h"
#include "peer/executor/apps/storage/volumes.h"
#include "peer/executor/apps/users/users.h"
#include "peer/executor/backup/restic/inventory.h"
#include "protocol/base/mem.h"

#define PORTS_ROOM    8192 /* for orders without volumes to all hosts that Services have */
#define SERVICES_PATH "/api/v1/services"
/* The probe's Service changes at every health check. */
#define WATCHED_PATH SERVICES_PATH "?fieldSelector=metadata.name%21%3D" PROBE_NAME

/* ---- what the core says ---- */

static int compare_names(const void *a, const void *b)
{
    const struct apps_node *one = a, *other = b;
    return strcmp(one->host.name, other->host.name);
}

static void read_report(struct apps_node *node)
{
    const struct apps_parts parts = apps_split(node->host.note, node->host.note_bytes);
    node->reported = apps_report_decode(parts.note, parts.note_bytes, &node->report, NULL) == 0 &&
                     (!parts.volumes || volume_note_decode(parts.volumes, parts.volumes_bytes,
                                                           &node->volume_report, NULL) == 0);
}

static int read_hosts(struct apps_look *l, const struct step *step, bool *limited, struct err *err)
{
    struct pack_reader r;
    int rc = pack_open(&r, step->blob, step->blob_bytes, 3, err);
    if (rc != 0)
        return rc;
    uint32_t fields = pack_array(&r, 2, 6);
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
        l->has_reports |= node->host.note != NULL;
    }
    l->missed_count = fields > 2 ? pack_array(&r, 0, APPS_MISSED_MAX) : 0;
    for (size_t i = 0; i < l->missed_count; i++)
        pack_str(&r, l->missed[i], sizeof l->missed[i]);
    if (fields > 3)
        l->move_id = (uint32_t)pack_uint(&r, UINT32_MAX);
    *limited = fields > 4 && pack_bool(&r);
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

static int services_serve(struct apps_look *l, struct err *err)
{
    bool has_pool = false;
    int rc = services_pool_serve(l, &has_pool, err);
    return rc || has_pool ? rc : services_give_host_addresses(l, err);
}

static int prune_users(struct apps_look *l, struct err *err)
{
    return users_prune(l->ctx, err);
}

static int keep_volumes(struct apps_look *l, struct err *err)
{
    int corrected = outdated_correct(l, err);
    int kept = volumes_keep(l, err);
    int released = abandoned_release(l, err);
    l->unavailable = unavailable_list(l);
    return corrected || kept || released ? err->code : 0;
}

static const struct part {
    int (*run)(struct apps_look *l, struct err *err);
    const char *lists[2];
    unsigned how;
} parts[] = {
    {prune_users, {NULL}, API_ONCE},
    {dns_keep, {"/api/v1/nodes"}, API_ONCE},
    {services_serve, {SERVICES_PATH}, API_ONCE | API_LOOPBACK},
    {registries_secret_grant, {NULL}, API_ONCE},
    {serving_approve, {APPS_REQUESTS_PATH}, API_ONCE},
    {policy_apply_setting, {NULL}, API_ONCE},
    {abandoned_finish, {NULL}, API_ONCE},
    {keep_volumes, {APPS_VOLUMES_PATH, APPS_CLASSES_PATH}, API_ONCE},
    {power_release_nodes, {NULL}, API_ONCE},
    {node_settings_apply, {NODE_SETTINGS_NODES}, API_ONCE},
};

static int run_part(struct apps_look *l, const struct part *part, struct err *err)
{
    json_auto_t *items = json_array();
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < COUNT_OF(part->lists) && part->lists[i]; i++)
        rc = api_list(l->ctx, part->how, part->lists[i], items, err);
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
    bool limited = false; /* `kubectl logs` is needed most while the master's Node does not work */
    if (ctx->dry_run)
        return err_set(err, KPEER_ESTATE, "a dry run has no cluster");
    int rc = kube_need_admin(ctx, err);
    if (rc == 0)
        rc = read_hosts(&l, step, &limited, err);
    for (size_t i = 0; rc == 0 && i < COUNT_OF(parts); i++) {
        struct err why = {0};
        if (limited && parts[i].run != serving_approve)
            continue;
        int code = run_part(&l, &parts[i], &why); /* one that fails keeps no other from its work */
        if (code != 0 && failed.code == 0)
            failed = why;
    }
    if (l.unavailable)
        result->repeat.has_local_claims = inventory_summarize(ctx, l.unavailable, result->repeat.claims);
    if (rc == 0)
        rc = write_orders(&l, result, err);
    if (rc == 0 && failed.code != 0) {
        rc = failed.code;
        if (err)
            *err = failed;
    }
    result->repeat.apps_left = l.again ? APPS_LEFT_SOMETHING : APPS_LEFT_NOTHING;
    if (l.owes)
        result->repeat.apps_left = APPS_LEFT_RESERVATIONS;
    for (size_t i = 0; i < l.nodes; i++) {
        volume_note_fini(&l.node[i].volume_report);
        volume_note_fini(&l.node[i].volume_order);
    }
    json_decref(l.move_volumes);
    json_decref(l.unavailable);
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
    const char *const paths[API_WATCHES_MAX] = {
        WATCHED_PATH,     DNS_ENDPOINTS_WATCH,
        DNS_BUDGETS,      ctx->cfg->volumes ? APPS_VOLUMES_PATH : NULL,
        APPS_CLAIMS_PATH, ctx->cfg->volumes ? APPS_CLASSES_PATH : NULL};
    return rc ? rc : api_watch(ctx, paths, err);
}
