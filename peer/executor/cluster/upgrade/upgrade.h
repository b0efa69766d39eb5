/*
 * The steps that bring a cluster to another version of Kubernetes. The executor calls them, nobody else; as
 * in cluster/kube.h each carries out one step which step_check has passed. Each may be repeated after any
 * ending: what is done already is found done.
 */
#ifndef KPEER_EXECUTOR_UPGRADE_H
#define KPEER_EXECUTOR_UPGRADE_H

#include "peer/executor/apps/drain/drain.h"
#include "peer/executor/base/context.h"
#include "peer/executor/kube/parse.h"
#include "protocol/base/err.h"
#include "protocol/wire/step.h"

/* On a control plane. */
step_function upgrade_look;

/* Appends a line to `out` if the masters' etcd is too old for an upgrade between these Kubernetes versions.
 */
void upgrade_warn_of_etcd(struct exec_ctx *ctx, const char *from, const char *to,
                          char out[static ERR_TEXT_BYTES]);

step_function upgrade_fetch;

/* Ends with this host's Node verified. After a failure the packages, if they could be downloaded, and the
 * sandbox image are rolled back; the error says so. */
step_function upgrade_host;

/* Updates what an earlier upgrade left at an older version: cri-tools, the CNI plugins, the sandbox image
 * and, on a control plane, the probe's image. Pods keep running. */
step_function upgrade_align;

/* Gives this host the defaults of a new one (host_defaults.c). Its text says if the pods would not fit. */
step_function upgrade_host_defaults;

/* Downloads `image` and makes it containerd's sandbox image, unless the user chose the present one. Call it
 * while the old kubeadm is installed. `previous` is the image to roll back to; "" if nothing was changed. */
int upgrade_sandbox(struct exec_ctx *ctx, const char *image, char previous[static PARSE_IMAGE_BYTES],
                    struct err *err);

/* On a control plane: makes `image` that of the probe pods, unless the user chose the present one. */
int upgrade_probe(struct exec_ctx *ctx, const char *image, struct err *err);

/* Appends to `notes` what upgrade_probe will do. `version` is the new Kubernetes, or NULL. */
void upgrade_plan_probe(struct exec_ctx *ctx, const char *version, char notes[static ERR_TEXT_BYTES]);

/* On a control plane: lists the other outdated add-ons in result->hint, and appends to result->text why some
 * of them are kept. */
int upgrade_plan_addons(struct exec_ctx *ctx, struct step_result *result, struct err *err);

/* A task of their upgrade. One that fails to roll out is rolled back; the error says so. */
step_function upgrade_addons;

/* Whether kubeadm gives the kubelet the flag --NAME=VALUE. */
bool upgrade_kubelet_flag(struct exec_ctx *ctx, const char *name, const char *value);

/* Another kpeer on the hosts (program.c). The first is for `kpeer upgrade --kpeer`: `blob` is the admin
 * kubeconfig, and the answer the order (protocol/wire/program_order.h) that the others get. */
step_function program_offer;

/* Whether this host can take it. The answer is its present version; none: it has that program already, and
 * gives it to others. */
step_function program_look;

/* 0: the agent that asks runs the new program. Else the step ends with its agent, or with an error. */
step_function program_take;

extern const char program_sh[];

/* Puts back the manifests of the control plane that a kubeadm which was cut off has moved away. */
int upgrade_mend_manifests(struct exec_ctx *ctx, struct err *err);

/* Removes what kubeadm copies at each upgrade: manifests, and all data of etcd. The cluster was backed up
 * before it. */
void upgrade_drop_copies(struct exec_ctx *ctx);

#define UPGRADE_CONTAINERD                                                                                   \
    "upgrade containerd on that host: set packages.runtime: containerd.io, then: `sudo kpeer preflight "     \
    "--fix`"

/* Whether the Nodes' runtimes work with `version`. Appends to `warnings`. */
int upgrade_check_target(const json_t *nodes, const char *version, char warnings[static ERR_TEXT_BYTES],
                         struct err *err);

#endif
