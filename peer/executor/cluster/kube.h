/*
 * The steps that make and unmake a Kubernetes cluster on this host. The executor calls them, nobody
 * else.
 *
 * Each carries out one step of protocol/wire/step.h which step_check has passed: 0, or a code with text and
 * hint in `err`; what a step answers is set in `result`, on success only. Progress goes through exec_say. In
 * a rehearsal (ctx->dry_run) each tells the commands and documents it would use, tokens masked, changes
 * nothing and answers what stands in for the outcome.
 */
#ifndef KPEER_KUBE_H
#define KPEER_KUBE_H

#include "peer/executor/base/context.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "protocol/base/err.h"
#include "protocol/wire/step.h"

/* What needs no cluster: left-overs of a broken init or join undone, the runtime started, images looked for.
 */
step_function kube_prepare;

/* Makes the cluster CA, or finds the one that is there; answers ca_hash. A certificate without its key is
 * KPEER_ESTATE. */
step_function kube_ca;

/* kubeadm init. KPEER_ESTATE: the CA on this host is not the one of step->ca_hash. */
step_function kube_init;
/* What it tells kubeadm; files_wipe frees it. */
int kube_init_document(struct exec_ctx *ctx, const struct step *step, char **out, struct err *err);

/* The probe, and the pod network if kpeer manages it. step->address is the control plane's,
 * that is, this host's. */
step_function kube_apply;

/* Makes a bootstrap token of its own random bytes; answers token. */
step_function kube_token_mint;

/* Deletes a token; one that is gone already is success. */
step_function kube_token_revoke;

/* kubeadm join as a worker, on the committed record alone: KPEER_EAUTH where a majority has not signed it. */
step_function kube_join;

/* On a control plane. A Node that is not there is success. */
step_function kube_delete_node;

/* The same, unless a claim is bound to a volume on that Node. */
step_function kube_replace_node;

/* Gives this host's Node the address that the host has by now. Its pods go on. */
step_function kube_move;

/* Its first part: the kubelet's files. The kubelet reads them at its next start. */
int kube_move_kubelet(struct exec_ctx *ctx, const char *address, bool *changed, struct err *err);

/* Takes Kubernetes off this host, and checks that it is off: what is left is named. Nothing there is success.
 */
step_function kube_reset;

/* Answers the admin kubeconfig in blob. KPEER_ESTATE: this host is no control plane. */
step_function kube_kubeconfig;

/* kube_init with this customization (kubeadm/config/custom.h) instead of the user's files. */
struct json_t;
int kube_init_with(struct exec_ctx *ctx, const struct step *step, struct json_t *custom, struct err *err);

/* "--ignore-preflight-errors=A,B": the checks in `also` ("" or "A,B") and those that the configuration
 * ignores. Use it only where there are any. */
int kubeadm_ignore(const struct exec_ctx *ctx, const char *also, char out[static KUBEADM_ARG_MAX],
                   struct err *err);

/* The probe's namespace and DaemonSet, freed by files_wipe. */
int kube_probe_manifest(struct exec_ctx *ctx, char **out, struct err *err);

#endif
