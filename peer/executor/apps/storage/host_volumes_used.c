/* The step behind `kpeer volumes`: this host's volumes with their sizes, and what the API has. */
#include <stdlib.h>
#include <stdio.h>

#include "peer/executor/apps/storage/host_volumes.h"
#include "peer/executor/apps/storage/tree_size.h"
#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/base/files.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/quantity.h"
#include "protocol/base/mem.h"

#define ASK_MS     8000
#define MEASURE_MS 10000

/* Each volume gets an equal share of the time that is left. */
static void measure_flagged(const struct exec_ctx *ctx, const struct volume_list *list, uint32_t flag,
                            uint64_t end_ms)
{
    size_t left = 0;
    for (size_t i = 0; i < list->count; i++)
        left += (list->item[i].flags & flag) != 0;
    for (size_t i = 0; i < list->count && left > 0; i++) {
        struct volume *v = &list->item[i];
        char path[sizeof VOLUMES_DIR + APPS_VOLUME_BYTES];
        uint64_t now_ms = clock_ms();
        if (!(v->flags & flag))
            continue;
        snprintf(path, sizeof path, VOLUMES_DIR "/%s", v->id);
        v->flags &= ~(uint32_t)VOLUME_PARTIAL;
        uint64_t bytes = 0;
        uint64_t until_ms = now_ms + (now_ms < end_ms ? (end_ms - now_ms) / left : 0);
        if (!tree_size(exec_at(ctx, path), until_ms, &bytes))
            v->flags |= VOLUME_PARTIAL;
        v->used_bytes = bytes > v->used_bytes ? bytes : v->used_bytes;
        left--;
    }
}

/* The second pass gives large volumes the time that small ones did not need. */
void host_volumes_measure(const struct exec_ctx *ctx, const struct volume_list *list, uint32_t limit_ms)
{
    uint64_t end_ms = clock_ms() + limit_ms;
    measure_flagged(ctx, list, VOLUME_DATA, end_ms);
    measure_flagged(ctx, list, VOLUME_PARTIAL, end_ms);
}

/* One attempt, because the list is needed most while the API is down. */
static void add_bindings(const struct exec_ctx *ctx, struct volume_note *found)
{
    json_auto_t *objects = json_array();
    struct exec_ctx brief = *ctx;
    brief.deadline_ms = clock_ms() + ASK_MS;
    if (!files_exists(ctx, KUBE_ADMIN) || api_list(&brief, API_ONCE, APPS_VOLUMES_PATH, objects, NULL) != 0)
        return;
    json_auto_t *claims = json_array();
    (void)api_list(&brief, API_ONCE, "/api/v1/persistentvolumeclaims", claims, NULL);
    json_each (object, objects) {
        struct volume v;
        if (!volume_read(object, &v))
            continue;
        const json_t *claim = jpath_find(claims, "spec.volumeName", apps_name(object));
        v.requested_bytes = quantity_parse_bytes(jpath_text(claim, "spec.resources.requests.storage"));
        if (volume_is_word(volume_host_of(object)))
            mem_clip_text(v.node, sizeof v.node, volume_host_of(object));
        if (!volume_add(&found->bindings, &v))
            return;
    }
    found->has_bindings = true;
}

/* Deleted claims come last, and of them the oldest. */
static int compare_importance(const void *a, const void *b)
{
    uint64_t one = ((const struct volume *)a)->deleted_s;
    uint64_t other = ((const struct volume *)b)->deleted_s;
    if (!one || !other)
        return (one != 0) - (other != 0);
    return (one < other) - (one > other);
}

/* Drops the least important part of a list that is too long. `all` is its original length. */
static void shorten_list(struct volume_note *found, size_t all)
{
    struct volume_list *list = &found->list;
    size_t shorter = list->count * 3 / 4;
    bool had_names = false;
    for (size_t i = 0; i < found->bindings.count; i++) {
        had_names |= found->bindings.item[i].claim[0] != '\0';
        found->bindings.item[i].claim[0] = '\0';
    }
    if (had_names)
        return;
    if (list->count > 0 && list->item[list->count - 1].deleted_s) {
        for (; list->count > shorter && list->item[list->count - 1].deleted_s; list->count--)
            found->unlisted++;
    } else if (found->bindings.count > 0) {
        volume_list_fini(&found->bindings);
        found->has_bindings = false;
    } else {
        list->count = shorter;
        text_format(found->problem, sizeof found->problem,
                    "only %zu of its %zu fit in the list: see " VOLUMES_OWNERS, list->count, all);
    }
}

int host_list_volumes(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                      struct err *err)
{
    cleanup_volume_note struct volume_note found = {.keep_s = ctx->cfg->keep_deleted_ms / 1000};
    mem_clip_text(found.node, sizeof found.node, step->node_name);
    if (!ctx->dry_run) {
        host_volumes_find(ctx, &found);
        add_bindings(ctx, &found);
    }
    host_volumes_measure(ctx, &found.list, MEASURE_MS);
    size_t all = found.list.count;
    for (size_t i = 0; i < all; i++)
        found.list.item[i].uid[0] = '\0';
    if (all > 1)
        qsort(found.list.item, all, sizeof *found.list.item, compare_importance);
    int rc = volume_note_encode(&found, &result->blob, &result->blob_bytes, err);
    while (rc == KPEER_ELIMIT && found.list.count + found.bindings.count > 0) {
        shorten_list(&found, all);
        rc = volume_note_encode(&found, &result->blob, &result->blob_bytes, err);
    }
    return rc;
}
