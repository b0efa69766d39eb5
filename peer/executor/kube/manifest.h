/*
 * The manifests in the folder manifests/, which are texts in the program, with the fields that are set: the
 * probe, whose pods prove that the pod network works across hosts, and what `kpeer verify` tries. Pure.
 */
#ifndef KPEER_MANIFEST_H
#define KPEER_MANIFEST_H

#include <stddef.h>

#include "peer/executor/base/formats/yamljson.h"
#include "protocol/base/err.h"
#include "protocol/wire/step.h"

#define PROBE_NAMESPACE "kpeer-system"
#define PROBE_NAME      "kpeer-probe"
#define PROBE_PODS      "kpeer-probe-pods" /* a headless Service, whose endpoints list them */
#define PROBE_DAEMONSET "/apis/apps/v1/namespaces/" PROBE_NAMESPACE "/daemonsets/" PROBE_NAME
#define PROBE_PATH      "/api/v1/namespaces/" PROBE_NAMESPACE
#define PROBE_IMAGE     "k8s.gcr.io/pause:3.2" /* where neither the configuration nor kubeadm names one */

#define MARKER_YAML(name)                                                                                    \
    "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: " name ", namespace: kube-system}\n"
#define FAILOVER_MARKER "kpeer-failover" /* a ConfigMap that only new clusters get */
#define TRIAL_NAME      "kpeer-verify"
#define NEW_POD_NAME    "kpeer-new-pod"
#define TRIAL_KINDS     "service,pod,persistentvolumeclaim,configmap,job"

extern const char flannel_yaml[], policy_yaml[], probe_yaml[], trial_yaml[], caller_yaml[], claim_yaml[],
    new_pod_yaml[], init_yaml[], join_yaml[], token_yaml[], restore_yaml[];

/* The value of each $NAME in a manifest. */
struct manifest_field {
    const char *name; /* NULL ends a list of them */
    const char *value;
};

/* Reads a manifest and sets its fields, always as text. A field that is not given, NULL or empty is left out,
 * and so is a map or list of which nothing is left. */
int manifest_load(const char *yaml, const struct manifest_field *fields, json_t **documents, struct err *err);

/* The same as YAML, which mem_free_secret frees. KPEER_EINVAL: a value is not UTF-8. */
int manifest_render(const char *yaml, const struct manifest_field *fields, char **out, size_t *n,
                    struct err *err);

/* Namespace and DaemonSet of the probe. Freed by mem_free_secret. */
int manifest_probe(const char *image, char **out, size_t *n, struct err *err);

#endif
