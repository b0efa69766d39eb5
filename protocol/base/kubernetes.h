/*
 * What kpeer knows of each minor version of Kubernetes: one table, which everything asks that depends on the
 * version. A version that is newer than the table goes by its newest row. Pure.
 */
#ifndef KPEER_KUBERNETES_H
#define KPEER_KUBERNETES_H

#include <stdbool.h>

#include "protocol/base/wanted.h"

/* The configuration that kubeadm reads. */
enum kubeadm_api {
    KUBEADM_V1BETA2,
    KUBEADM_V1BETA3,
    KUBEADM_V1BETA4, /* extra arguments are lists, timeouts have a place of their own */
};

struct kubernetes {
    unsigned minor; /* 31 of 1.31 */
    enum kubeadm_api kubeadm_api;
    struct version containerd;     /* the oldest containerd that works with it */
    struct version containerd_end; /* the first one that no longer does; 0.0.0: none */
    bool runs_docker;              /* the kubelet runs Docker by itself; later ones need cri-dockerd */
    bool cgroup_v1;                /* the kubelet starts on a host with cgroup v1 */
    bool has_repository; /* upstream has a repository for this minor version; older packages are in one for
                            all */
    bool old_certs;      /* kubeadm alpha certs; the API server reads its certificates at its start alone */
    bool old_patches;    /* kubeadm's --experimental-patches, later a folder in what it reads */
    bool bound_admins;   /* administrators have their right by a binding, which super-admin.conf makes */
    bool slow_kubelet;   /* it looks for its first certificate every 10 s, later every second */
};

/* The first minor versions in which a field of Services works without a feature gate. */
#define KUBERNETES_TRAFFIC_POLICY   22 /* internalTrafficPolicy */
#define KUBERNETES_PREFER_SAME_NODE 34 /* trafficDistribution: PreferSameNode */

/* Before it, the Job controller may write no status for a Job without pods. */
#define KUBERNETES_JOB_TRACKING 26

#define KUBERNETES_PROXY_PATCHES 37 /* kubeadm's patch target kubeproxydaemonset */

/* A program that kubeadm refuses to go on without. */
struct kubernetes_program {
    const char *name, *package; /* the Debian package that has it */
    unsigned from, until;       /* the first and the last minor version; 0: no such limit */
};
extern const struct kubernetes_program kubernetes_programs[];
extern const unsigned kubernetes_program_count;

/* The rules for a version ("v1.31.4", "1.31"). NULL: no version, or older than kpeer can handle. */
const struct kubernetes *kubernetes_of(const char *version);

/* The row of a minor version, as above. */
const struct kubernetes *kubernetes_minor(unsigned minor);

/* The newest minor version in the table. */
unsigned kubernetes_newest(void);

/* The newest minor version that kpeer has been run with. Nothing newer is installed unless a user asks for
 * it. */
unsigned kubernetes_default(void);

/* Whether a version is newer than all that the table has. */
bool kubernetes_is_unknown(const char *version);

struct support_notice {
    char cause[80], next[80];
};

/* Whether its support has ended by this month (1 to 12), or will within three months. */
bool kubernetes_support_ends(const char *version, int year, int month, struct support_notice *out);

/* Whether the runtime is a containerd whose project no longer supports it in this month. */
bool kubernetes_runtime_is_unsupported(const char *runtime, int year, int month);

/* Whether a runtime ("containerd 1.7.24") works with it. One that is not containerd, or does not tell its
 * version, is taken to. */
bool kubernetes_works_with(const struct kubernetes *k, const char *runtime);

/* The newest minor version that works with a runtime, as above. */
unsigned kubernetes_newest_for(const char *runtime);

#endif
