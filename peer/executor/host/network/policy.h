/*
 * The NetworkPolicy controller of a cluster with kpeer's Flannel: a DaemonSet that runs on the Nodes whose
 * agents have labeled them as able to enforce (health/policy.c). Any step may call this module.
 */
#ifndef KPEER_KUBE_POLICY_H
#define KPEER_KUBE_POLICY_H

#include <jansson.h>

#include "peer/base/reference.h"
#include "peer/executor/base/context.h"

#define POLICY_NAME      "kpeer-network-policy"
#define POLICY_DAEMONSET "/apis/apps/v1/namespaces/kube-system/daemonsets/" POLICY_NAME
#define POLICY_LABEL     "kpeer/network-policy" /* of a Node; its agent sets it */

/* A kubelet may read neither DaemonSets nor policies, so the masters annotate the probes' Service. */
#define POLICY_INSTALLED "kpeer/policy-controller"
#define POLICY_IN_USE    "kpeer/policies"

#define POLICY_NAMES_BYTES  96
#define POLICY_ALLOWED_PORT 9

struct apps_look;

/* ---- policy_kernel.c ---- */

/* The first kernel option that the controller needs and this kernel lacks. NULL if there is none, and
 * without root. */
const char *policy_kernel_missing(const struct exec_ctx *ctx);

/* The same, asked over `fd`, a NETLINK_NETFILTER socket. */
const char *policy_kernel_query(int fd);

/* ---- policy.c ---- */

void policy_image(const struct executor_config *cfg, char out[static REFERENCE_BYTES]);

/* Whether the controller runs on this host, or will once the host has joined. */
bool policy_needs_image(const struct exec_ctx *ctx);

/* Whether a master has set POLICY_INSTALLED or POLICY_IN_USE on `service`, which may be NULL. */
bool policy_is_noted(const json_t *service, const char *annotation);

/* On a master: these two annotations, as they should be now. The caller releases the object. */
json_t *policy_annotations(const struct exec_ctx *ctx);

/* On a master: names the Nodes without POLICY_LABEL; empty if there is none. False: the request has failed.
 */
bool policy_find_unlabeled(const struct exec_ctx *ctx, char names[static POLICY_NAMES_BYTES]);

/* On a master: creates the NetworkPolicies of kpeer's own pods, which exempt them from a default-deny policy.
 * The caller pods of `kpeer verify` accept only POLICY_ALLOWED_PORT. */
void policy_apply_for_probes(struct exec_ctx *ctx);

/* The controller's manifest for a new cluster, freed by mem_free_secret. *out is not set if the settings turn
 * it off. */
int policy_initial_manifest(const struct exec_ctx *ctx, char **out, struct err *err);

/* On the acting master: installs the controller for `network_policy: true`, and removes it for `false`.
 * It is not installed while a Node lacks POLICY_LABEL; the health check names those Nodes. */
int policy_apply_setting(struct apps_look *l, struct err *err);

#endif
