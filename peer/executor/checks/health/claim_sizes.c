#include "peer/executor/checks/health/claim_sizes.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/executor/apps/storage/host_volumes.h"
#include "peer/executor/base/files.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/quantity.h"
#include "protocol/check/probe.h"

/* {measured_s, free_bytes, used: {CLAIM: bytes}, requested: {CLAIM: bytes}} */
#define NOTE       "/run/kpeer-claim-sizes.json"
#define NOTE_MODE  0600
#define MEASURE_MS 500
#define KEPT_S     900

/* A claim is far beyond its size if it exceeds it both by this factor and by these bytes. */
#define FAR_FACTOR 2
#define FAR_BYTES  ((json_int_t)100 << 20)

static bool is_current(const json_t *note, const struct disk_usage *disk, time_t now)
{
    return note && llabs(now - jpath_number(note, "measured_s")) < KEPT_S &&
           llabs((json_int_t)disk->free_bytes - jpath_number(note, "free_bytes")) < FAR_BYTES;
}

/* A kubelet may read only the claims of its pods, and those are the ones that grow. 0: it is unknown. */
static json_int_t read_requested_bytes(const struct exec_ctx *ctx, const char *claim)
{
    const char *slash = strchr(claim, '/');
    json_auto_t *object = api_read(
        ctx, TEXTF("/api/v1/namespaces/%.*s/persistentvolumeclaims%s", (int)(slash - claim), claim, slash));

    return (json_int_t)quantity_parse_bytes(jpath_text(object, "spec.resources.requests.storage"));
}

static json_t *measure_claims(struct exec_ctx *ctx)
{
    cleanup_volume_note struct volume_note found = {.node = ""};
    json_t *used = json_object();

    host_volumes_find(ctx, &found);
    host_volumes_measure(ctx, &found.list, MEASURE_MS);
    for (size_t i = 0; i < found.list.count; i++) {
        const struct volume *v = &found.list.item[i];

        if ((v->flags & VOLUME_BOUND) && strchr(v->claim, '/') && v->used_bytes > (uint64_t)FAR_BYTES)
            json_object_set_new(used, v->claim, json_integer((json_int_t)v->used_bytes));
    }
    return used;
}

static bool is_far_beyond(json_int_t used, json_int_t requested)
{
    return requested > 0 && used / FAR_FACTOR > requested && used - requested > FAR_BYTES;
}

/* Only a claim that was too large is read at each check, so that the warning ends when it is resized. */
static void read_requests(const struct exec_ctx *ctx, const json_t *note, bool is_new)
{
    json_t *requested = json_object_get(note, "requested");

    json_each_member (claim, used, json_object_get(note, "used")) {
        json_int_t known = json_integer_value(json_object_get(requested, claim));

        if (is_new || is_far_beyond(json_integer_value(used), known))
            json_object_set_new(requested, claim, json_integer(read_requested_bytes(ctx, claim)));
    }
}

static void report_largest(const json_t *note, struct step_result *result)
{
    const json_t *requests = json_object_get(note, "requested");
    const char *largest = NULL;
    json_int_t largest_bytes = 0;
    size_t count = 0;

    json_each_member (claim, used, json_object_get(note, "used")) {
        if (!is_far_beyond(json_integer_value(used), json_integer_value(json_object_get(requests, claim))))
            continue;
        count++;
        if (json_integer_value(used) > largest_bytes) {
            largest = claim;
            largest_bytes = json_integer_value(used);
        }
    }
    if (!largest)
        return;
    const char *text =
        TEXTF("the claim %s uses %s, but has requested %s%s", largest, TEXT_SIZE(largest_bytes),
              TEXT_SIZE(json_integer_value(json_object_get(requests, largest))),
              count > 1 ? TEXTF("; it is the largest of %zu such claims", count) : "");
    probe_add(result, probe_finding(PROBE_VOLUME_SIZE, FINDING_WARN, text, NULL));
}

void claim_sizes_check(struct exec_ctx *ctx, const struct disk_usage *disk, time_t now,
                       struct step_result *result)
{
    json_auto_t *note = json_load_file(exec_at(ctx, NOTE), 0, NULL);

    if (ctx->dry_run || !disk->size_bytes)
        return;
    bool is_new = !is_current(note, disk, now);
    if (is_new) {
        json_decref(note);
        note = json_pack("{s:I, s:I, s:o, s:{}}", "measured_s", (json_int_t)now, "free_bytes",
                         (json_int_t)disk->free_bytes, "used", measure_claims(ctx), "requested");
    }
    read_requests(ctx, note, is_new);
    cleanup_free char *saved = is_new ? json_dumps(note, JSON_COMPACT) : NULL;
    if (saved)
        (void)files_put(ctx, NOTE, saved, NOTE_MODE, NULL);
    report_largest(note, result);
}
