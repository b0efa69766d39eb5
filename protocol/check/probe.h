/*
 * The table of faults (faults.def). `up`, the health check, `status`, `why`, `verify`, `repair`,
 * notifications and ignore_preflight take a fault's name, rank, severity and next step from it. This
 * directory runs the probes between hosts, and peer/executor/checks/health the others. Pure.
 */
#ifndef KPEER_CHECK_PROBE_H
#define KPEER_CHECK_PROBE_H

#include "protocol/check/condition.h"
#include "protocol/wire/step.h"

enum probe_id {
#define PROBE(id, ...) id,
#include "protocol/check/faults.def"
#undef PROBE
    PROBE_COUNT
};

enum probe_flag {
    PROBE_HEALTH = 1 << 0,     /* runs for as long as the host is a member; `up` waits for it */
    PROBE_VERIFY = 1 << 1,     /* `kpeer verify` runs it for each host */
    PROBE_WARNS = 1 << 2,      /* a failure is only a warning */
    PROBE_AUTOMATIC = 1 << 3,  /* the agent fixes it without being asked */
    PROBE_APPS = 1 << 4,       /* applications need it; the Node itself works without it */
    PROBE_SHARED = 1 << 5,     /* one fault elsewhere in the cluster can make it fail on every host */
    PROBE_DAMAGE = 1 << 6,     /* an error that explains other faults, but does not fail the host by itself */
    PROBE_NOTE = 1 << 7,       /* its finding is only a note */
    PROBE_AMBIGUOUS = 1 << 8,  /* a preflight check has the same name */
    PROBE_OF_CLUSTER = 1 << 9, /* it concerns no single host */
    PROBE_FOLLOWS_LOSS = 1 << 10, /* any unreachable host explains it, so it then needs no notification */
    /* These say which faults it explains in `kpeer why`. */
    ROOT_IDENTITY = 1 << 11, /* all of its host; no repair helps */
    ROOT_DISK = 1 << 12,     /* the later ones of its host, and those of the cluster */
    ROOT_FILES = 1 << 13,    /* the later ones of its host, and its failed preflight checks */
    ROOT_HOST = 1 << 14,     /* the later ones of its host; on a master, also a missing API */
    ROOT_CLUSTER = 1 << 15,  /* the later ones of all hosts */
    ROOT_NODE = 1 << 16,     /* its Node's state, which other workers then do not explain */
};

/* A failing pod, or an edited file of a program, can explain a fault. Each pod needs those before it. */
enum probe_need {
    NEEDS_PROXY = 1 << 1,
    NEEDS_NETWORK = 1 << 2,
    NEEDS_DNS = 1 << 3,
    NEEDS_PLANE = 1 << 4,
    NEEDS_AGENTS = 1 << 5,
    NEEDS_RUNTIME = 1 << 6,
    NEEDS_KUBELET = 1 << 7,
    NEEDS_API = 1 << 8,
    NEEDS_MANAGER = 1 << 9,
    NEEDS_FILES = 1 << 10, /* those that belong to no program */
    NEEDS_SCHEDULER = 1 << 11,
    NEEDS_PODS = NEEDS_RUNTIME | NEEDS_KUBELET,
    NEEDS_CNI = NEEDS_PODS | NEEDS_NETWORK | NEEDS_FILES,
    NEEDS_SERVICES = NEEDS_PROXY | NEEDS_NETWORK | NEEDS_AGENTS,
};

struct probe {
    const char *check; /* the stable name in findings and JSON */
    unsigned flags;
    const char *passed; /* what is true when it passes; NULL: only failures are reported */
    const char *next;   /* what to do when it fails, unless the probe knows better; may be NULL */
    bool has_repair;    /* `kpeer repair` acts on it, and `next` says so */
    unsigned needs;
    enum condition_source source; /* of a fault without a probe */
};

#define PROBE_NEW_POD_MS     7000   /* for a new pod that has an error, and in a first automatic test */
#define PROBE_SLOW_POD_MS    40000  /* otherwise, since a pod has last made progress */
#define PROBE_LONGEST_POD_MS 100000 /* but no longer than this in all */

#define PROBE_REPAIR     "`sudo kpeer repair`"
#define PROBE_NO_NETWORK "no pod network is installed: the Node is not Ready, and pods cannot start"
#define PROBE_INSTALL_NETWORK                                                                                \
    "install one, such as Cilium or Calico (see docs/networking.md), then: `sudo kpeer up`"

extern const struct probe probes[PROBE_COUNT];

/* The row of a finding's `check`. Never NULL: an unknown name gets the row PROBE_NONE. */
const struct probe *probe_find(const char *check);
enum probe_id probe_id_of(const char *check);

/* Whether a finding's `check` is that probe's. */
bool probe_is(const char *check, enum probe_id id);

/* A probe's finding. `detail` NULL: what is true when it passes. `next` NULL: the probe's usual step. */
struct finding probe_finding(enum probe_id id, enum finding_level level, const char *detail,
                             const char *next);

struct condition_type probe_condition(enum probe_id id);

/* Returns the finding that fails the host and comes first in the table, or NULL. */
const struct finding *probe_first_fault(const struct step_result *result);

/* Appends a finding to a result, if there is room. */
void probe_add(struct step_result *result, struct finding finding);

#endif
