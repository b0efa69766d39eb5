/* Claims with two copies that were both used: only the user can choose one (backup/move/outdated.h). */
#include "peer/base/mounts.h"
#include "peer/executor/apps/storage/volume_disk.h"
#include "peer/executor/checks/health/cluster.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

static void report_copy(struct health *h, const struct volume *copy, size_t others)
{
    const char *more = others > 0 ? TEXTF(" (and %zu more)", others) : "";
    const char *next = TEXTF("to use the moved data, and keep both copies: `sudo kpeer volumes restore %s "
                             "--from local-%s`; to compare them first: `sudo kpeer volumes`",
                             HINT_WORD(copy->claim), HINT_WORD(copy->id));

    if (strlen(next) >= ERR_HINT_BYTES)
        next = "to choose a copy: `sudo kpeer volumes`";
    health_fail(h, PROBE_VOLUME_OUTDATED, next,
                "claim %s%s had moved to this host after the restored backup, but has since used its older "
                "copy: each may have writes that the other lacks",
                copy->claim, more);
}

void newer_copies_check(struct health *h)
{
    cleanup_volume_store struct volume_store store = {.fd = -1};
    const struct volume *first = NULL;
    size_t others = 0;

    if (h->ctx->dry_run || mounts_check_path(h->ctx->cfg->root, VOLUMES_DIR, NULL) != 0 ||
        volume_disk_open(h->ctx, false, &store, NULL) != 0)
        return;
    for (size_t i = 0; i < store.records.count; i++) {
        const struct volume *record = &store.records.item[i];
        if (!(record->flags & VOLUME_AHEAD) || !volume_find(&store.directories, record->id))
            continue;
        if (first)
            others++;
        else
            first = record;
    }
    if (first)
        report_copy(h, first, others);
}
