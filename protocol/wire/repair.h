/* The data of `kpeer repair`: its plan's, which each task gets, and a task's answer. Pure. */
#ifndef KPEER_WIRE_REPAIR_H
#define KPEER_WIRE_REPAIR_H

#include "protocol/wire/planes.h"
#include "protocol/wire/repair_action.h"

#define REPAIR_TIME_BYTES 24
#define REPAIR_PODS_MAX   ((size_t)20 * 1024)

/* Of one master's etcd. */
enum etcd_state {
    ETCD_UNKNOWN, /* the master is off, or cannot check its data */
    ETCD_LOST,    /* the database is missing, damaged or empty */
    ETCD_PARTIAL, /* the database is sound, but the member cannot start from its log */
    ETCD_SOUND,
    ETCD_SERVING,
};

struct etcd_verdict {
    enum etcd_state state;
    int64_t revision;               /* of the data, or with ETCD_LOST of the backup; 0: not known yet */
    char backup[REPAIR_TIME_BYTES]; /* with ETCD_LOST: the newest sound one; empty: none */
};

enum etcd_remedy {
    ETCD_KEEP,    /* a majority has sound data, and a damaged member gets it from there */
    ETCD_REBUILD, /* from the data of one master */
    ETCD_RESTORE, /* from its backup */
};

enum repair_consent {
    CONSENT_NONE, /* as the command sends it: the driver sets it */
    CONSENT_LISTED,
    CONSENT_ALL, /* --yes */
};

struct repair_order {
    char host[STEP_NAME_BYTES]; /* the command sets only this; empty: its own host */
    uint64_t started_s;
    bool needed;                  /* the checks have found something */
    bool restarts;                /* … or only that the host fails its health check */
    bool joins;                   /* the worker has lost files, and has no copies */
    uint32_t keyless;             /* likewise the masters and the CAs: a bit for each */
    bool may_reset_runtime;       /* the user has agreed that all their pods restart */
    char edit[REPAIR_PATH_BYTES]; /* unused: it keeps its place on the wire */
    enum etcd_remedy remedy;
    uint32_t source; /* that master, as an index */
    struct planes masters;
    struct etcd_verdict verdict[PLANES_MAX];
    char pods[REPAIR_PODS_MAX]; /* in the rebuilt etcd: the first digits of each UID, separated by spaces */
    enum repair_consent consent;
    struct repair_actions actions;
    char unlisted[STEP_NAME_BYTES]; /* a host whose promotion was interrupted, and that `masters` lacks */
    struct etcd_verdict unlisted_verdict;
};

struct repair_answer {
    struct etcd_verdict verdict;
    bool joins, is_keyless, resets_runtime;
    char edit[REPAIR_PATH_BYTES]; /* unused: it keeps its place on the wire */
    const uint8_t *report;        /* lines for the user; borrowed */
    size_t report_bytes;
    char pods[REPAIR_PODS_MAX];
    const uint8_t *actions; /* encoded by repair_actions_schema; borrowed */
    size_t actions_bytes;
};

extern const struct schema repair_order_schema, repair_answer_schema;

static inline bool etcd_is_damaged(enum etcd_state state)
{
    return state == ETCD_LOST || state == ETCD_PARTIAL;
}

/* Whether the action may run after the confirmation. */
static inline bool repair_order_allows(const struct repair_order *order, const struct repair_action *action)
{
    return order->consent == CONSENT_ALL || !repair_needs_consent(action->kind) ||
           repair_actions_have(&order->actions, action);
}

/* NULL: that host is not a master. */
struct etcd_verdict *repair_verdict_of(struct repair_order *order, const char *host);

/* Sets `remedy` and `source` from the verdicts. */
void repair_choose_remedy(struct repair_order *order);

/* After that: whether the unlisted host has newer data than the source of a replacement. */
bool repair_prefers_unlisted(const struct repair_order *order);

/* Whether that host gets the data from the other masters. */
bool repair_rejoins_etcd(struct repair_order *order, const char *host);

#endif
