/*
 * The parts of a control plane that is made on a host which is a worker: from what a backup has, by kubeadm's
 * phases. Restoring a cluster and adding a master share them. Used by the executor,
 * this directory, backup/ and upgrade/.
 */
#ifndef KPEER_PLANE_H
#define KPEER_PLANE_H

#include <stdbool.h>
#include <stddef.h>

#include "peer/executor/base/context.h"
#include "peer/executor/cluster/archive/parts.h"
#include "protocol/base/err.h"

/* ---- the steps ---- */

/* Makes this worker one more control plane of its cluster, beside those in step->blob. What fails is taken
 * back. */
step_function promote_node;

/* Takes that away again; the Node goes on. KPEER_EREFUSED: step->blob names this host. */
step_function demote_node;

/* On a control plane: whoever is not in step->blob leaves etcd. */
step_function tidy_etcd_members;

/* Before the master in step->blob is replaced. KPEER_ESTATE: its etcd member is healthy. */
step_function check_etcd_down;

/* The only control plane of the cluster, and its Node, at the address that this host has by now. */
step_function move_master;

/* One of several masters has a new address. The first step restarts its control plane there. The second one
 * reconnects its etcd to the living masters in step->blob, waits for the API and moves the Node. */
step_function move_member;
step_function rejoin_etcd;

/* Leads this host to a master whose address is proven: step->blob, protocol/formation/masters.h. */
step_function lead_host_to_master;

/* `kpeer config apply`: the command's own step, and a host's part. */
step_function configure_stage;
step_function configure_host;

/* ---- their parts ---- */

/* Whether there is one here, or a part of one. */
bool plane_exists(const struct exec_ctx *ctx);

/* KPEER_ESTATE: there is, or there is data of another etcd. */
int plane_check_none(const struct exec_ctx *ctx, struct err *err);

/* The parts that Kubernetes runs by are all there. */
bool plane_is_whole(const struct exec_ctx *ctx);

/* Checks that this host has no control plane, opens the step's backup, and gets a master's images. *document,
 * freed by files_wipe, is what kubeadm reads: this host's own part, and the cluster's configuration. */
struct record;
int plane_open_backup(struct exec_ctx *ctx, const struct step *step, const struct record *record,
                      struct parts_folder *parts, char **document, struct err *err);

/* kpeer's own documents for `kubeadm init`, as the cluster was created, but with this `version`. */
int plane_own_document(struct exec_ctx *ctx, const struct step *step, const struct record *record,
                       const char *version, char **out, struct err *err);

/* Writes the backup's keys and mounted files, and prepares its patches and hand edits (custom_begin). */
int plane_customize(struct exec_ctx *ctx, const struct parts_folder *parts, const char *document,
                    struct err *err);

/* The keys of the cluster's authorities, put where kubeadm looks for them. */
int plane_place_keys(struct exec_ctx *ctx, const struct parts_folder *parts, struct err *err);

/* `kubeadm init phase PHASE PART`. `step` names it in progress; `extra` as in kubeadm_run_document. */
struct plane_phase {
    const char *phase, *part; /* part may be NULL */
    const char *const *extra;
};
int plane_phase(struct exec_ctx *ctx, const struct plane_phase *p, const char *step, const char *document,
                struct err *err);

/* The static pods, in the order of kubeadm's own upgrade, and the phase that writes each manifest. */
enum { PLANE_ETCD, PLANE_API, PLANE_CONTROLLERS, PLANE_SCHEDULER, PLANE_PODS };
extern const struct plane_pod {
    const char *name;
    struct plane_phase phase;
} plane_pods[PLANE_PODS];

/* New kubeconfigs of the controller manager and the scheduler, which run meanwhile. */
int plane_renew_configs(struct exec_ctx *ctx, const char *step, const char *document, struct err *err);

/* Creates the binding that lets an API server call the kubelets, unless it exists. With the certificates of
 * kubeadm 1.33.12, 1.34.8, 1.35.5, 1.36.1 and later, `kubectl logs` is forbidden without it. */
void plane_bind_kubelet_client(struct exec_ctx *ctx);

/* The API server and then those that need it, in the order of kubeadm's own upgrade: each runs by its
 * manifest before the next one is written. `address` is this host's. */
int plane_run_api(struct exec_ctx *ctx, const char *step, const char *address, const char *document,
                  struct err *err);

/* etcd's manifest, with `flags` (NULL-ended, or NULL) behind kubeadm's own: of an option that is there twice
 * etcd takes the last. Ends when etcd runs by it. */
#define PLANE_FLAG_MAX 2048
int plane_etcd(struct exec_ctx *ctx, const char *const *flags, const char *step, const char *document,
               struct err *err);

/* Adds this host's empty etcd to that of `planes`, in place of any member at its address. */
struct planes;
int plane_join_etcd(struct exec_ctx *ctx, const struct step *step, const struct planes *planes,
                    char *document, struct err *err);

/* Waits until the API server answers: this host's own, with a certificate for `address`, or that of the
 * endpoint where it is NULL. */
int plane_await_api(struct exec_ctx *ctx, const char *address, struct err *err);

/* ---- a changed configuration (reconfigure.c). `step` has node_name, address and record ---- */

/* Regenerates this master's manifests, and its API server's certificate if the names changed, from `custom`
 * (kubeadm/config/custom.h). Hand edits are kept. Waits for each component, and rolls back if one fails. */
struct json_t;
int plane_reconfigure(struct exec_ctx *ctx, const struct step *step, const struct json_t *custom,
                      struct err *err);

/* On one master: writes the ConfigMap of "kubeadm" or "kubelet". */
int plane_upload_config(struct exec_ctx *ctx, const struct step *step, const struct json_t *custom,
                        const char *part, struct err *err);

/* On one master: writes kube-proxy's ConfigMap and restarts its pods, if the cluster has them. */
int plane_reconfigure_proxy(struct exec_ctx *ctx, const struct step *step, const struct json_t *custom,
                            struct err *err);

/* On any host: takes the kubelet's configuration from its ConfigMap. If it differs, the kubelet restarts, and
 * gets the old one back if it fails. */
int node_reconfigure_kubelet(struct exec_ctx *ctx, struct err *err);

/* Restarts the kubelet, and waits until it has kept running for some seconds. */
int node_restart_kubelet(struct exec_ctx *ctx, struct err *err);

/* Takes away all of it but what the Node needs. etcd's data is put aside (etcd/aside.h). */
int plane_take_away(struct exec_ctx *ctx, struct err *err);

/* For a master that the cluster has given up: stops its control plane at once, and sets etcd's data aside
 * without an expiry. Does nothing without such data. */
int plane_retire(struct exec_ctx *ctx, struct err *err);

/* Sets a directory of etcd aside like that, if it exists, and reports "REASON is in PATH". */
int plane_give_up_data(struct exec_ctx *ctx, const char *member, const char *reason, struct err *err);

/* This key in etcd means that `kpeer repair --force` has given that master up. */
#define PLANE_GIVEN_UP(name) TEXTF("/kpeer/given-up/%s", name)

#define PLANE_RESTORE_MARK "restore" /* in the state directory: how far a restore has got */

/* This host's control plane comes from something else by now, or is gone. */
void plane_forget_restore(const struct exec_ctx *ctx);

#endif
