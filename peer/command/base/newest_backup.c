#include "peer/command/base/newest_backup.h"

#include "peer/command/base/local.h"
#include "protocol/base/mem.h"

bool newest_backup_read(const struct call *call, const json_t *members, struct newest_backup *out)
{
    const char *cluster_id = jpath_text(members, "cluster.id");
    struct step step = {.kind = STEP_BACKUP_LOOK};
    cleanup_step struct step_result result = {0};
    struct err ignored = {0};

    if (!*cluster_id)
        return false;
    mem_clip_text(step.cluster_id, sizeof step.cluster_id, cluster_id);
    if (local_step(&call->cfg, &step, NULL, &result, &ignored))
        return false;
    out->made_s = result.backup.made_s;
    return shares_decode(result.blob, result.blob_bytes, &out->shares, NULL) == 0;
}

bool newest_backup_is_shared_with(const struct newest_backup *backup, const json_t *member)
{
    char id[PEER_ID_TEXT];

    if (jpath_is(member, "state", "left"))
        return false;
    for (size_t i = 0; i < backup->shares.count; i++) {
        peer_id_text(&backup->shares.holder[i].id, id);
        if (jpath_is(member, "id", id))
            return true;
    }
    return false;
}

size_t newest_backup_count_shares(const struct newest_backup *backup, const json_t *members, bool only_alive)
{
    size_t count = 0;

    json_each (member, json_object_get(members, "members")) {
        if (only_alive && jpath_is(member, "state", "failed"))
            continue;
        count += newest_backup_is_shared_with(backup, member);
    }
    return count;
}
