/* A succession on the hosts that have not restored the cluster: they follow it, or overrule it. */
#include <string.h>

#include "peer/executor/apps/storage/backup_store.h"
#include "peer/executor/backup/etcd/backup.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/cluster/controlplane/mastership.h"
#include "peer/executor/cluster/controlplane/plane.h"
#include "peer/executor/cluster/controlplane/way.h"
#include "peer/executor/host/etcd/etcd.h"
#include "peer/executor/host/node/sandboxes.h"
#include "protocol/formation/record.h"

static int read_verified(const struct step *step, struct record *record, struct succession *s,
                         struct err *err)
{
    if (record_verify(step->record, step->record_bytes, record, err) ||
        succession_decode(step->blob, step->blob_bytes, s, err))
        return err->code;
    if (strcmp(s->cluster_id, record->cluster_id) != 0)
        return err_set(err, KPEER_EINVAL, "it is from another cluster");
    return mastership_verify(s, record->ca_hash, err);
}

static int lead_to(struct exec_ctx *ctx, const struct record *record, const struct succession *s,
                   struct step_result *result, struct err *err)
{
    backup_store_mark(ctx, BACKUP_STORE_COPIED, false); /* the new master may not have the files yet */
    int rc = way_lead(ctx, record->endpoint, s->address, true, err);

    if (rc)
        (void)succession_encode(s, &result->blob, &result->blob_bytes, NULL);
    return rc;
}

int successor_verify(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                     struct err *err)
{
    struct record record;
    struct succession s;

    (void)ctx;
    (void)result;
    return read_verified(step, &record, &s, err);
}

/* A former master that comes back learns of it, and is led nowhere: its own control plane is still there. */
int successor_follow(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                     struct err *err)
{
    struct record record;
    struct succession s;
    int rc = read_verified(step, &record, &s, err);

    if (rc || ctx->dry_run)
        return rc;
    if (plane_exists(ctx)) /* it would serve the cluster as it was before the restore */
        return plane_retire(ctx, err);
    return lead_to(ctx, &record, &s, result, err);
}

/* The restore has raised etcd's revision far above that of the original cluster. A program that has watched
 * the restored API, such as kube-proxy, would wait forever for a later revision, so all pods restart. */
int successor_return(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                     struct err *err)
{
    struct record record;
    struct succession s;
    int rc = read_verified(step, &record, &s, err);

    if (rc || ctx->dry_run)
        return rc;
    if (plane_exists(ctx) && plane_retire(ctx, err))
        return err->code;
    plane_forget_restore(ctx);
    rc = lead_to(ctx, &record, &s, result, err);
    sandboxes_each(ctx, "", sandbox_end);
    return rc;
}

int successor_overrule(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                       struct err *err)
{
    cleanup_ca struct ca ca = {0};
    struct succession s;

    if (succession_decode(step->blob, step->blob_bytes, &s, err))
        return err->code;
    if (!s.overrules)
        return err_set(err, KPEER_EREFUSED, "only a restore can name a new master");
    if (!files_lexists(ctx, ETCD_DATA "/member"))
        return err_set(err, KPEER_ENOTFOUND, "this master has no etcd data");
    if (ca_read(exec_at(ctx, KUBE_PKI), &ca, err)) {
        err->code = KPEER_EIO; /* the data is there, and the key may return */
        return err_wrap(err, "cannot overrule the forced restore on another host");
    }
    return mastership_sign(&s, &ca, &result->blob, &result->blob_bytes, err);
}
