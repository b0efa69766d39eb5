/*
 * An operation on the whole cluster as data: what the user orders, the plan that every member stores, and
 * the tasks that follow from it. operation.h has the engine. Pure.
 */
#ifndef KPEER_NODE_OPERATION_PLAN_H
#define KPEER_NODE_OPERATION_PLAN_H

#include "protocol/trust/identity.h"
#include "protocol/wire/nodes.h"
#include "protocol/wire/task.h"

#define OPERATION_PLAN_MAX     ((size_t)240 * 1024)
#define OPERATION_ORDER_MAX    ((size_t)24 * 1024)
#define OPERATION_TEXT_BYTES   256
#define OPERATION_HEARTBEAT_MS 10000
#define OPERATION_REBOOTING    "rebooting" /* the step at which a command on that host exits */

enum operation_kind {
    OPERATION_NONE = 0,
#define OPERATION(kind, ...) kind,
#include "protocol/node/operations.def"
#undef OPERATION
    OPERATION_KIND_COUNT
};

enum operation_option {
    OPTION_ASK = 1 << 0,       /* after the checks, wait for ORDER_CONFIRM */
    OPTION_DRY_RUN = 1 << 1,   /* after the checks, finish */
    OPTION_FORCE = 1 << 2,     /* with ORDER_CANCEL: skip the cleanup */
    OPTION_NEEDED = 1 << 3,    /* reboot --needed */
    OPTION_KUBELET = 1 << 4,   /* config apply changes the kubelets … */
    OPTION_PROXY = 1 << 5,     /* … or kube-proxy */
    OPTION_EXPORT = 1 << 6,    /* config export, which needs only the master, and never confirms */
    OPTION_SCHEDULED = 1 << 7, /* a backup that no user has asked for */
    OPTION_SKIP = 1 << 8,      /* workers that do not respond */

    /* A backup's pass, see backup_pass_of. A command sets only the first, and the driver the others. */
    OPTION_RESCUE = 1 << 9,
    OPTION_GATHER = 1 << 10,
    OPTION_BUILTIN = 1 << 11,
    OPTION_COPIED = 1 << 12, /* the copies of the built-in repository are updated, so the report is final */
};

struct operation_order {
    /* ORDER_ATTEND is not answered: the agent cancels an unconfirmed plan when that connection closes. */
    enum operation_verb { ORDER_START, ORDER_CONFIRM, ORDER_CANCEL, ORDER_ATTEND } verb;
    uint32_t id; /* of the plan, chosen by the command that starts it */
    enum operation_kind kind;
    uint32_t options;
    uint32_t timeout_ms; /* how long to wait for a host; 0: the operation's default */
    char wanted[STEP_VERSION_BYTES];
    const uint8_t *data; /* the operation's own; borrowed */
    size_t data_bytes;
};

enum operation_state {
    OPERATION_CHECKING,
    OPERATION_WAITING, /* for the user's confirmation */
    OPERATION_RUNNING,
    OPERATION_CLEANING, /* temporary changes are undone, after a success as after a failure */
    OPERATION_ENDED,
};

/* Of two plans, the one with the higher term is newer, then the one with the higher revision. */
struct plan_version {
    uint64_t term; /* rises with each new driver */
    uint64_t revision;
};

struct operation_host {
    struct peer_id id;
    char name[STEP_NAME_BYTES];
    bool master;
    bool skipped;     /* no further step applies to it, except for the cleanup */
    bool finished;    /* it has what the operation is for */
    uint16_t changes; /* that still need a cleanup; each operation defines its bits */
    struct task_result checked;
    char version[STEP_VERSION_BYTES];
    char problem[160];
    char hint[160];
    bool absent;     /* it is skipped because of OPTION_SKIP */
    uint32_t missed; /* a bit for each kind of operation that it has yet to get; passed from plan to plan */

    /* Only on the driver, for the current step. */
    int rank;
    bool pending, answered;
    uint64_t number, again_ms, heard_ms;
    uint32_t line_hash;
};

struct operation_plan {
    struct plan_version at;
    struct peer_id driver, origin;
    uint64_t written_s;  /* Unix time on the driver */
    uint64_t succession; /* how often the cluster had been restored when it started */

    uint32_t id;
    enum operation_kind kind;
    uint32_t options, timeout_ms;
    char wanted[STEP_VERSION_BYTES];

    enum operation_state state;
    bool checked;     /* it has passed its checks */
    bool changed;     /* it has begun to change the cluster */
    uint32_t step;    /* of the operation's steps, or of its cleanup */
    uint32_t round;   /* how often the current loop of steps was entered */
    uint32_t current; /* the host that this round is about */
    int32_t code;     /* the first failure */
    char error[OPERATION_TEXT_BYTES], hint[ERR_HINT_BYTES];
    struct reason reason;
    bool stuck; /* the cleanup is incomplete, and is retried in the background */
    char cleanup_error[OPERATION_TEXT_BYTES];
    char notes[4096]; /* lines for the user, from the checks */

    struct operation_host cluster; /* the subject of steps that are about no host */
    size_t notes_bytes, host_count, data_bytes;
    struct operation_host host[NODES_MAX];
    uint8_t data[STEP_BLOB_MAX]; /* the operation's own; a task's step gets it as its blob */
};

struct task_order {
    enum task_kind kind;
    struct plan_version at; /* a host that has another version ignores it */
    struct peer_id host;    /* that it is about; zero: none */
    char version[STEP_VERSION_BYTES];
    char boot[TASK_BOOT_DIGITS + 1]; /* it stops or reboots only this boot of the host */
    bool force;
    const uint8_t *data; /* borrowed */
    size_t data_bytes;
};

extern const struct schema operation_order_schema, operation_plan_schema, task_order_schema;

/* The command, such as "config apply". */
const char *operation_name(enum operation_kind kind);

/* It makes no change, so it refuses nothing, and any other operation replaces it. */
static inline bool operation_yields(const struct operation_plan *p)
{
    return p->kind == OPERATION_BACKUP && p->options & OPTION_SCHEDULED;
}

/* It only runs its checks, so a scheduled backup continues beside it. */
static inline bool operation_only_checks(const struct operation_plan *p)
{
    return p->options & (OPTION_DRY_RUN | OPTION_EXPORT);
}

/* What the data of an OPERATION_BACKUP holds. Older members read it, so operation_backup.c keeps its
 * encoding. */
enum backup_stage { BACKUP_COLLECTING, BACKUP_OFF, BACKUP_REPORTED };

static inline enum backup_stage backup_stage_of(const uint8_t *data, size_t bytes)
{
    return !bytes || data[0] != '{' ? BACKUP_COLLECTING : bytes > 2 ? BACKUP_REPORTED : BACKUP_OFF;
}

static inline enum backup_pass backup_pass_of(uint32_t options)
{
    if (options & OPTION_RESCUE)
        return PASS_RESCUE;
    if (options & OPTION_BUILTIN)
        return PASS_BUILTIN;
    return options & OPTION_GATHER ? PASS_GATHER : PASS_CONFIGURED;
}

int plan_version_compare(struct plan_version a, struct plan_version b);

/* A plan that made no progress for this long has lost its driver. */
uint64_t operation_idle_limit_ms(const struct operation_plan *p);

#endif
