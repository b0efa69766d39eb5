/* What the acting master wants to know of a host for the sake of applications: which ports the host uses, and
 * that it has volumes ready. */

#include "peer/executor/apps/loadbalancer/filtering.h"
#include "peer/executor/apps/loadbalancer/ports.h"
#include "peer/executor/apps/storage/host_volumes.h"
#include "peer/executor/backup/restic/repository.h"
#include "peer/executor/base/context.h"
#include "peer/executor/reconcile/reconcile.h"
#include "protocol/base/mem.h"
#include "protocol/wire/apps.h"

static int encode_report(const struct apps_report *report, const struct volume_note *found,
                         struct step_result *result, struct err *err)
{
    cleanup_free uint8_t *note = NULL;
    cleanup_free uint8_t *volumes = NULL;
    struct apps_parts parts = {.note = NULL};
    int rc = apps_report_encode(report, &note, &parts.note_bytes, err);
    if (rc == 0)
        rc = volume_note_encode(found, &volumes, &parts.volumes_bytes, err);
    parts.note = note;
    parts.volumes = volumes;
    return rc ? rc : apps_join(&parts, &result->blob, &result->blob_bytes, err);
}

int host_apps(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    struct apps_order order;
    struct apps_report report = {.asked.count = 0};
    cleanup_volume_note struct volume_note from_api = {.node = ""};
    cleanup_volume_note struct volume_note found = {.node = ""};
    const struct apps_parts parts = apps_split(step->blob, step->blob_bytes);
    int rc = apps_order_decode(parts.note, parts.note_bytes, &order, err);
    if (rc == 0 && parts.volumes)
        rc = volume_note_decode(parts.volumes, parts.volumes_bytes, &from_api, err);
    if (rc != 0)
        return rc;
    if (filtering_admits_ports(ctx, &order.ports))
        host_report_ports(ctx, &order.ports, &report);
    host_volumes_sync(ctx, &order, &from_api, &report, &found);
    if (found.node[0] && !found.problem[0])
        repository_remove_scratch(ctx);
    return encode_report(&report, &found, result, err);
}
