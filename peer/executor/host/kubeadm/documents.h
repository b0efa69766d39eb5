/*
 * The configuration documents for kubeadm: values in, YAML out. Pure.
 *
 * kubeadm's configuration API changed over the years; which one the kubeadm at hand speaks follows from its
 * version. What they say is in manifests/: init.yaml, join.yaml, token.yaml. Every value is checked before by
 * step_check or comes from the configuration.
 */
#ifndef KPEER_DOCUMENTS_H
#define KPEER_DOCUMENTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/err.h"
#include "protocol/base/kubernetes.h"

/* What stands where a rehearsal shows a document that would hold a token. */
#define DOCUMENTS_MASKED_TOKEN "******.****************"

struct document_node {
    enum kubeadm_api api;
    const char *name;    /* of the Node */
    const char *address; /* the proven address: node-ip, and advertise address where it is a control plane */
    const char
        *cri_socket; /* "unix:///run/containerd/containerd.sock"; NULL or empty: kubeadm looks for it */
    uint32_t wait_s; /* how long kubeadm waits for any one thing, as far as it can be told; 0: its default */
    const char *resolv_conf; /* name servers for pods; NULL or empty: as the cluster's first host has it */
};

struct document_token {
    const char *token; /* "abcdef.0123456789abcdef" */
    uint32_t ttl_s;
    const char *description;
};

struct document_init {
    struct document_node node;
    struct document_token token;    /* init makes one in any case, for 24 h, unless it is told of one */
    const char *kubernetes_version; /* "v1.20.2": without it kubeadm asks the internet */
    const char *endpoint; /* ADDRESS:PORT: can not be added after init, which further control planes need */
    const char *pod_cidr;
    const char *service_cidr;
    const char *image_repository; /* NULL or empty: kubeadm's own */
    const char *cgroup_driver;    /* "systemd", "cgroupfs"; NULL or empty: kubeadm's default */
    bool skips_pull;              /* kpeer is still getting images that init does not need */
    bool runs_pods;               /* the users' too: there is no other host for them */
};

struct document_join {
    struct document_node node;
    const char *token;
    const char *discovery; /* a kubeconfig that tells the two below; NULL or empty: kubeadm finds them out */
    const char *endpoint;
    const char *ca_hash; /* "sha256:…" */
    uint32_t discovery_timeout_s;
    const char *taint; /* the key of a NoSchedule taint that the Node registers with; may be NULL */
};

/* "v1.20.2" or "1.20.2" → which API. KPEER_EINVAL: not a version; KPEER_EVERSION: older than 1.15. */
int documents_api(const char *version, enum kubeadm_api *api, struct err *err);

/* InitConfiguration, ClusterConfiguration and KubeletConfiguration. As
 * documents_join and documents_token: *out holds *n bytes and a NUL, freed by mem_free_secret (it holds a
 * token). */
int documents_init(const struct document_init *d, char **out, size_t *n, struct err *err);

/* For the phases of `kubeadm init` on a host that takes over a cluster: an InitConfiguration of its own, and
 * `cluster`, the ClusterConfiguration as a kubeadm kept it, with the version of the one at hand. That one may
 * be newer, and makes control planes of its own minor version and the one before alone. */
int documents_restore(const struct document_node *node, const char *version, const char *cluster, char **out,
                      size_t *n, struct err *err);

/* `document`, of the two before, with patches for the manifests that kubeadm writes: from v1beta3 on it reads
 * their folder there, and refuses --patches beside a document. Freed as above. */
int documents_patched(const char *document, size_t document_bytes, const char *folder, char **out, size_t *n,
                      struct err *err);

/* JoinConfiguration of a worker. */
int documents_join(const struct document_join *d, char **out, size_t *n, struct err *err);

/* What `kubeadm token create --config` reads: an InitConfiguration with one token, the socket (may be empty)
 * so that kubeadm does not stumble over two runtimes, and a ClusterConfiguration with the version alone, so
 * that it does not look one up. */
int documents_token(enum kubeadm_api api, const struct document_token *token, const char *kubernetes_version,
                    const char *cri_socket, char **out, size_t *n, struct err *err);

#endif
