/* Which Kubernetes, where nobody asks for one. */
#ifndef KPEER_NODE_VERSION_H
#define KPEER_NODE_VERSION_H

#include "protocol/node/node.h"

struct member;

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

#endif
