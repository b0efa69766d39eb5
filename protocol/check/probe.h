/*
 * The table of probes: everything that kpeer checks on a member of a cluster. `up`, the health check,
 * `status`, `why` and `verify` take a probe's name, wording and next step from here. The root side runs the
 * probes (peer/executor/health). Pure; anybody may use this module.
 */
#ifndef KPEER_CHECK_PROBE_H
#define KPEER_CHECK_PROBE_H

/* Probes run in this order: a cause comes before its consequences. */
enum probe_id {
    PROBE_MODULES,
    PROBE_BRIDGE_NETFILTER,
    PROBE_IP_FORWARD,
    PROBE_SWAP,
    PROBE_CERTIFICATE,
    PROBE_RUNTIME,
    PROBE_KUBELET,
    PROBE_API,
    PROBE_NODE,
    PROBE_FLANNEL,
    PROBE_POD_NETWORK,
    PROBE_REACHED,
    PROBE_MTU,
    PROBE_API_SERVICE,
    PROBE_SERVICE,
    PROBE_CLUSTER_DNS,
    PROBE_OUTSIDE_NAME,
    PROBE_SYSTEM_POD,
    PROBE_NAME_SERVER,
    PROBE_NODE_SETTINGS,
    PROBE_REGISTRIES,
    PROBE_NODE_PORT,
    PROBE_LOAD_BALANCER,
    PROBE_POLICY,
    PROBE_VOLUME,
    PROBE_LOGS,
    PROBE_EXEC,
    PROBE_COUNT
};

enum probe_flag {
    PROBE_HEALTH = 1 << 0,  /* runs for as long as the host is a member; `up` waits for it */
    PROBE_VERIFY = 1 << 1,  /* `kpeer verify` runs it for each host */
    PROBE_WARNS = 1 << 2,   /* a failure is only a warning */
    PROBE_REPAIRS = 1 << 3, /* a repair on this host may help */
    PROBE_APPS = 1 << 4,    /* applications need it; the Node itself works without it */
    PROBE_SHARED = 1 << 5,  /* one fault elsewhere in the cluster can make it fail on every host */
};

struct probe {
    const char *check; /* the stable name in findings and JSON */
    unsigned flags;
    const char *passed; /* what is true when it passes */
    const char *next;   /* what to do when it fails, unless the probe knows better; may be NULL */
};

#define PROBE_NO_NETWORK "no pod network is installed: the Node is not Ready, and pods cannot start"
#define PROBE_INSTALL_NETWORK                                                                                \
    "install one, such as Cilium or Calico (see docs/networking.md), then: `sudo kpeer up`"

extern const struct probe probes[PROBE_COUNT];

/* The row of a finding's `check`. Never NULL: an unknown name gets a row without flags. */
const struct probe *probe_find(const char *check);

#endif
