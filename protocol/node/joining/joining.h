/* This host's identity, version and pod network while it joins. work.h has its progress. */
#ifndef KPEER_NODE_JOINING_H
#define KPEER_NODE_JOINING_H

#include "protocol/check/check.h"
#include "protocol/node/base/part.h"
#include "protocol/node/joining/work.h"

/* ---- home.c. Which of two hosts with one identity keeps it. */

extern const struct part part_home;
int home_load(struct node *n, const struct stored *s, struct err *err);
/* What this host says of itself where another one may have its identity. */
uint64_t home_claim(const struct node *n);
/* Another host with our identity was heard. */
void home_meet(struct node *n, const struct hello *twin);
/* Others hear a later start of us, numbered `boot`. */
void home_outbid(struct node *n, uint64_t boot);
/* Another machine that nothing tells from this one runs as well. */
bool home_has_twin(const struct node *n);
bool home_is_same_host(const struct node *n); /* as far as its hardware tells */
void home_keep(struct node *n);
/* Ends this life: `how` is ACT_RENEW or ACT_RETURN. */
void home_end_life(struct node *n, enum action_kind how);
/* How much this host is at home there: HOME_HARDWARE, HOME_ADDRESS, both or 0. `address_here` counts while no
 * address is proven. */
#define HOME_HARDWARE 2U
#define HOME_ADDRESS  1U
unsigned home_rank(const struct node *n, const struct home *home, bool address_here);
unsigned home_rank_of(uint64_t claim); /* as another host told it */

void home_show_twin(const struct node *n, struct node_status *out);

const char *home_address(const struct node *n); /* empty: this host is no member yet */

/* ---- former.c. The identity that this host gave up. */

extern const struct part part_former;
/* Whether the control plane here may be the group's only one: this host neither founds nor joins. */
bool former_is_undecided(const struct node *n);
/* … and the master is not heard, so somebody has to help. */
bool former_is_missed(const struct node *n);
void former_show(const struct node *n, struct node_status *out);

/* ---- fence.c. An evicted host runs no pods. */

extern const struct part part_fence;

/* ---- version.c. Which Kubernetes, where nobody asks for one. */

enum version_why {
    VERSION_NEWEST = 0, /* nothing speaks against the default, or a newer one that a host has */
    VERSION_RUNTIME,    /* it is the newest that works with the runtime of `by` */
    VERSION_PACKAGES,   /* `by` has it */
    VERSION_WISH,       /* `by` is configured to have it */
    VERSION_CLUSTER,    /* the cluster has it */
};

struct version_choice {
    unsigned minor; /* 37 of 1.37 */
    enum version_why why;
    const struct member *by;
};
struct version_choice version_choose(const struct node *n);

/* Whether nothing binds the group to a version yet, so that the repository may still decide for an older one.
 */
bool version_is_open(const struct node *n);

/* Whether packages have to wait a moment, in which others and their settings may be heard; until then. */
bool version_hears(const struct node *n);
uint64_t version_heard_ms(const struct node *n);

/* Whether this host has another one by now, and may change it. */
bool version_changed(const struct node *n);

/* A host whose packages are still being installed, before which no cluster is founded: they bring its
 * runtime, and that may need an older version. NULL: none. */
const struct member *version_awaited(const struct node *n);

/* The newest minor version that an upgrade takes unasked: it works with the runtimes of all hosts, and is not
 * newer than the default or the cluster's. */
unsigned version_newest(const struct node *n);

/* The cluster has the version that its master has by now, not that of its record. */
void version_follow(struct node *n);

/* "1.37", and why not a newer one; both stay as they are where this host does not choose. */
void version_show(const struct node *n, char *minor, size_t minor_bytes, char *why, size_t why_bytes);

/* ---- network.c. Whether the cluster's pod network is kpeer's Flannel, as the group knows it. The executor
 * sees which network a Node has. A host that is no Node yet learns it from the others: before there is a
 * cluster, from any host with `cni: none`; afterwards, from the acting master. An agent answers such a
 * statement with its own. In a Flannel cluster nothing is sent. */

extern const struct part part_network;
/* kpeer is to neither install Flannel nor prepare this host for it. */
bool network_is_other(const struct node *n);

/* Takes what a successful step has seen. */
void network_note(struct node *n, const struct step_result *r);

/* This host is not to be prepared yet. */
bool network_listens(const struct node *n);

/* This host's Node has joined, and has no pod network yet. */
bool network_is_awaited(const struct node *n);

/* Tells the members whether this host's manifests may still bring a pod network. */
void network_promise(struct node *n, bool is_promised);

/* Returns a member that has promised the pod network which this host awaits, or NULL. */
const struct member *network_find_promise(const struct node *n);

/* Whether a member has shown that it knows of the cluster's own pod network, if there is one. */
bool network_has_answered(const struct node *n, const struct member *m);

#endif
