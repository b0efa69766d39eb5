/* A running kubelet gets the configuration in its ConfigMap. */
#include <string.h>

#include "peer/executor/base/files.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/cluster/controlplane/plane.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/host/node/kubelet.h"
#include "peer/executor/host/node/maintenance.h"
#include "peer/executor/kube/last_words.h"
#include "protocol/base/mem.h"

#define KUBELET_CONFIG "/var/lib/kubelet/config.yaml"
#define START_MS       120000
#define STABLE_MS      8000 /* it responds before it has checked all of its configuration */
#define LOOK_MS        500

int node_restart_kubelet(struct exec_ctx *ctx, struct err *err)
{
    struct waiting wait = waiting_quietly(START_MS, LOOK_MS, NULL);
    uint64_t stable_ms = UINT64_MAX;
    struct kubelet_watch watch;
    kubelet_watch_begin(&watch, ctx);
    int rc = maintenance_restart_kubelet(ctx, err);
    kubelet_watch_started(&watch);
    exec_say(ctx, "config", -1, "waiting for the kubelet");
    while (rc == 0 && clock_ms() < stable_ms) {
        if (!kubelet_responds())
            stable_ms = UINT64_MAX;
        else if (stable_ms == UINT64_MAX)
            stable_ms = clock_ms() + STABLE_MS;
        rc = kubelet_watch_look(&watch, err);
        if (rc == 0)
            rc = waiting_pause(ctx, &wait, err, "the kubelet does not start: %s", watch.said);
    }
    return rc;
}

int node_reconfigure_kubelet(struct exec_ctx *ctx, struct err *err)
{
    static const char *const argv[] = {"kubeadm", "upgrade", "node", "phase", "kubelet-config", NULL};
    cleanup_free char *before = NULL, *after = NULL;
    struct err why = {0};
    size_t n = 0;
    int rc = files_read(ctx, KUBELET_CONFIG, YAMLJSON_MAX_BYTES, &before, &n, err);
    if (rc == 0)
        rc = kubeadm_run(ctx, argv, 0, err);
    if (rc == 0)
        rc = files_read(ctx, KUBELET_CONFIG, YAMLJSON_MAX_BYTES, &after, &n, err);
    if (rc || strcmp(before, after) == 0)
        return rc;
    rc = files_put(ctx, KUBELET_CONFIG ".kpeer-old", before, 0644, err); /* it may have hand edits */
    if (rc == 0)
        rc = node_restart_kubelet(ctx, err);
    if (rc == 0 || rc == KPEER_ECANCELED)
        return rc;
    exec_say(ctx, "config", -1, "rolling back");
    if (files_put(ctx, KUBELET_CONFIG, before, 0644, &why) != 0 || node_restart_kubelet(ctx, &why) != 0) {
        err_hint(err, "on that host: `sudo kpeer why`");
        err_reason(err, REASON_NOT_UNDONE, "");
        return err_wrap(err, "the rollback failed (%.160s)", why.text);
    }
    err_hint(err, "correct the configuration, then repeat this command");
    return err_wrap(err, "rolled back");
}
