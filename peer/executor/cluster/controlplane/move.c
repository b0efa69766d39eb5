/*
 * A control plane on a host that has a new address. Its data, its CAs and the endpoint stay; the files that
 * contain the old address are regenerated. An interrupted move is repeated from the beginning. For one of
 * several masters, rejoin.c continues.
 */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "peer/base/text.h"
#include "peer/base/jpath.h"
#include "peer/executor/base/formats/yamljson.h"
#include "peer/executor/base/tls/x509.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/cluster/controlplane/component.h"
#include "peer/executor/host/etcd/etcd.h"
#include "peer/executor/cluster/controlplane/plane.h"
#include "peer/executor/cluster/controlplane/way.h"
#include "peer/executor/host/kubeadm/config/custom.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/base/files.h"
#include "peer/executor/cluster/kube.h"
#include "peer/executor/host/node/maintenance.h"
#include "peer/executor/host/node/original.h"
#include "protocol/base/mem.h"
#include "protocol/formation/record.h"
#include "protocol/wire/planes.h"

#define ETCD_MS 120000
#define LOOK_MS 500

struct move {
    struct exec_ctx *ctx;
    const struct step *step;
    struct record record;
    char *document;
};

/* An adopted cluster's configuration is not known until its API server has run. Until then, kpeer's own takes
 * its place. What the manifests have beyond that then counts as hand edits, and stays. */
static int assume_configuration(struct move *m, struct err *err)
{
    cleanup_x509 X509 *serving = x509_load(exec_at(m->ctx, KUBE_PKI "/apiserver.crt"));
    json_auto_t *documents = NULL;
    cleanup_text char *text = NULL;
    size_t bytes = 0;
    int rc =
        yamljson_load("kubeadm's configuration", m->document, strlen(m->document), &documents, NULL, err);
    if (rc)
        return rc;
    json_t *cluster = jpath_find(documents, "kind", "ClusterConfiguration");
    json_object_set_new(yamljson_object(cluster, "apiServer"), "certSANs", x509_list_names(serving));
    files_wipe(&m->document);
    rc = yamljson_emit(cluster, &text, &bytes, err);
    if (rc == 0)
        rc = custom_cluster_keep(m->ctx, text, bytes, err);
    return rc ? rc : custom_cluster_document(m->ctx, m->step->node_name, m->step->address, &m->document, err);
}

static int look_at_plane(struct move *m, struct err *err)
{
    json_auto_t *custom = NULL;
    int rc = record_verify(m->step->record, m->step->record_bytes, &m->record, err);
    if (rc == 0 && !plane_exists(m->ctx))
        rc = err_set(err, KPEER_ESTATE, "there is no control plane on this host");
    if (rc == 0)
        rc = custom_cluster_document(m->ctx, m->step->node_name, m->step->address, &m->document, err);
    if (rc == KPEER_ENOTFOUND) { /* the cluster is too young for its configuration to have been kept */
        rc = plane_own_document(m->ctx, m->step, &m->record, m->record.kubernetes_version, &m->document, err);
        if (rc == 0 && m->ctx->cfg->is_adopted)
            rc = assume_configuration(m, err);
    }
    if (rc == 0)
        rc = custom_capture(m->ctx, &custom, err);
    return rc ? rc : custom_begin(m->ctx, custom, m->document, err);
}

/* ---- what names the old address ---- */

/* kubeadm keeps what is there. */
static const char *const named[] = {KUBE_PKI "/apiserver.crt",   KUBE_PKI "/apiserver.key",
                                    KUBE_PKI "/etcd/server.crt", KUBE_PKI "/etcd/server.key",
                                    KUBE_PKI "/etcd/peer.crt",   KUBE_PKI "/etcd/peer.key"};

#define OLD_COPY(ctx, i) TEXTF("%s.kpeer-old", exec_at(ctx, named[i]))

/* Beside itself, so that it is whole in one place or the other. What an earlier try has put there stays: it
 * is what served last. */
static int put_old_aside(const struct exec_ctx *ctx, struct err *err)
{
    for (size_t i = 0; i < COUNT_OF(named); i++) {
        if (access(OLD_COPY(ctx, i), F_OK) == 0)
            unlink(exec_at(ctx, named[i]));
        else if (rename(exec_at(ctx, named[i]), OLD_COPY(ctx, i)) && errno != ENOENT)
            return err_errno(err, errno, "cannot move %s aside", named[i]);
    }
    return 0;
}

static void put_old_back(const struct exec_ctx *ctx)
{
    for (size_t i = 0; i < COUNT_OF(named); i++)
        (void)rename(OLD_COPY(ctx, i), exec_at(ctx, named[i]));
}

static int renew_certificates(struct move *m, struct err *err)
{
    static const struct plane_phase certs = {"certs", "all", NULL};
    int rc = put_old_aside(m->ctx, err);
    if (rc == 0)
        rc = plane_phase(m->ctx, &certs, "move", m->document, err);
    if (rc == 0)
        rc = plane_renew_configs(m->ctx, "move", m->document, err);
    if (rc)
        put_old_back(m->ctx);
    return rc;
}

/* ---- etcd ---- */

static int run_etcd(struct move *m, const char *const *flags, struct err *err)
{
    int rc = component_stop(m->ctx, COMPONENT_ETCD, err);
    return rc ? rc : plane_etcd(m->ctx, flags, "move", m->document, err);
}

static const struct planes here = {.count = 1, .host = {{"", "127.0.0.1"}}};

/* Restarts etcd and reads its members. `alone`: it has been told to forget the others. With former members it
 * has no quorum, and only its own copy of the list can be read. */
static int restart_etcd(struct move *m, bool alone, struct etcd_member list[static ETCD_MEMBERS_MAX],
                        size_t *count, struct err *err)
{
    static const char *const forget[] = {"--force-new-cluster=true", NULL};
    struct err last = {0};
    int rc = run_etcd(m, alone ? forget : NULL, err);
    struct waiting wait = waiting_quietly(ETCD_MS, LOOK_MS, NULL);
    while (rc == 0 && etcd_members(m->ctx, &here, list, count, &last) != 0) {
        rc = etcd_local_members(m->ctx, m->step->address, list, count, err);
        if (rc || (!alone && *count > 1))
            return rc;
        rc = waiting_pause(m->ctx, &wait, err, "etcd does not answer at %s: %.200s", m->step->address,
                           last.text);
    }
    return rc;
}

/* If it lists former members, etcd runs once without them. That is avoided otherwise, because it discards
 * the last writes if a power cut has kept their commit from the disk. */
static int move_etcd(struct move *m, struct err *err)
{
    struct etcd_member list[ETCD_MEMBERS_MAX];
    size_t count = 0;
    int rc = restart_etcd(m, false, list, &count, err);
    bool has_others = rc == 0 && count > 1;
    if (has_others) {
        exec_say(m->ctx, "move", -1,
                 "warning: removing etcd's former members: if etcd had crashed, this can lose the writes of "
                 "its last 5 seconds");
        rc = restart_etcd(m, true, list, &count, err);
    }
    if (rc == 0 && count != 1)
        rc = err_set(err, KPEER_ESTATE, "etcd still has %zu members", count);
    if (rc == 0) /* masters that join later get its address from etcd */
        rc = etcd_move(m->ctx, &here, list[0].id, m->step->address, ETCD_PEER_PORT, err);
    return rc || !has_others ? rc : run_etcd(m, NULL, err);
}

/* Their holders were killed, and there is no other master. The new processes would wait 15 s for them. */
static void drop_leases(struct exec_ctx *ctx)
{
    static const char leases[] = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";
    (void)api_delete(ctx, API_ONCE, TEXTF("%s/kube-controller-manager", leases), NULL);
    (void)api_delete(ctx, API_ONCE, TEXTF("%s/kube-scheduler", leases), NULL);
}

static int start_only_plane(struct move *m, struct err *err)
{
    int rc = move_etcd(m, err);
    if (rc == 0)
        rc = plane_run_api(m->ctx, "move", m->step->address, m->document, err);
    if (rc == 0)
        drop_leases(m->ctx);
    return rc;
}

/* Waits for no API: etcd may have no quorum until the other masters have moved too. */
static int start_member(struct move *m, struct err *err)
{
    /* Without its data, etcd must not create a second cluster. */
    static const char *const existing[] = {"--initial-cluster-state=existing", NULL};
    static const struct plane_phase others = {"control-plane", "all", NULL};
    int rc = plane_phase(m->ctx, &others, "move", m->document, err);
    bool awaits_repair = files_lexists(m->ctx, COMPONENT_PARKED(COMPONENT_ETCD)) &&
                         !files_lexists(m->ctx, COMPONENT_MANIFEST(COMPONENT_ETCD));
    if (rc == 0 && awaits_repair) /* a repair may have replaced its data */
        return exec_systemctl(m->ctx, "start", "kubelet", err);
    return rc ? rc : run_etcd(m, existing, err);
}

typedef int start_function(struct move *m, struct err *err);

static int change_plane(struct move *m, start_function *start, struct err *err)
{
    const char *address = m->step->address;
    exec_say(m->ctx, "move", 10, "the control plane of this host is at %s from now on", address);
    int rc = renew_certificates(m, err);
    if (rc == 0)
        rc = way_lead(m->ctx, m->record.endpoint, address, false, err);
    /* Who began before the kubeconfigs were renewed would go on asking the old address. */
    for (size_t i = PLANE_API; rc == 0 && i < PLANE_PODS; i++)
        rc = component_stop(m->ctx, plane_pods[i].name, err);
    bool changed = false; /* the kubelet is stopped, so this saves a restart */
    if (rc == 0)
        rc = kube_move_kubelet(m->ctx, address, &changed, err);
    if (rc == 0)
        rc = start(m, err);
    if (rc == 0)
        rc = exec_sync(m->ctx, err);
    for (size_t i = 0; rc == 0 && i < COUNT_OF(named); i++)
        unlink(OLD_COPY(m->ctx, i));
    return rc;
}

static int move_plane(struct exec_ctx *ctx, const struct step *step, start_function *start, struct err *err)
{
    struct move m = {.ctx = ctx, .step = step};
    if (ctx->dry_run)
        return 0;
    int rc = look_at_plane(&m, err);
    if (rc == 0) {
        original_release_kubelet(ctx);
        maintenance_own_stop(ctx, true);
        rc = change_plane(&m, start, err);
    }
    custom_end(ctx, rc == 0);
    if (rc) {
        spawn_uncancel(); /* a host without a kubelet is worse than one at its old address */
        (void)exec_systemctl(ctx, "start", "kubelet", NULL);
    }
    maintenance_own_stop(ctx, false);
    files_wipe(&m.document);
    return rc;
}

int move_master(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    int rc = move_plane(ctx, step, start_only_plane, err);
    return rc ? rc : kube_move(ctx, step, result, err); /* its Node */
}

int move_member(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    (void)result;
    return move_plane(ctx, step, start_member, err);
}
