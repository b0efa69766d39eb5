/* This host's way to one of several masters: checked here, since the agent may be told anything. */
#include <stdlib.h>
#include <string.h>

#include "peer/executor/cluster/controlplane/mastership.h"
#include "peer/executor/cluster/controlplane/plane.h"
#include "peer/executor/cluster/controlplane/way.h"
#include "protocol/base/mem.h"
#include "protocol/formation/lead.h"

static int check_lead(const struct step *step, struct committed *c, char address[static STEP_ADDRESS_BYTES],
                      struct err *err)
{
    struct lead l;
    struct succession s;
    int rc = committed_decode(step->record, step->record_bytes, c, err);
    if (rc == 0)
        rc = lead_decode(step->blob, step->blob_bytes, &l, err);
    if (rc == 0 && l.succession) {
        rc = succession_decode(l.succession, l.succession_bytes, &s, err);
        if (rc == 0)
            rc = mastership_verify(&s, c->record.ca_hash, err);
        if (rc == 0 && strcmp(s.cluster_id, c->record.cluster_id) != 0)
            rc = err_set(err, KPEER_EINVAL, "it is from another cluster");
    }
    return rc ? rc : lead_address(&l, c, l.succession ? &s : NULL, address, err);
}

int lead_host_to_master(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                        struct err *err)
{
    cleanup_free struct committed *c = malloc(sizeof *c);
    char address[STEP_ADDRESS_BYTES];
    (void)result;
    if (!c)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    int rc = check_lead(step, c, address, err);
    return rc || ctx->dry_run ? rc : way_lead(ctx, c->record.endpoint, address, false, err);
}
