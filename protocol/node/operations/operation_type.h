/*
 * How an operation is written: a table of steps, and a table that cleans up after them.
 *
 * A step that makes a temporary change names it in `makes`. The bit is stored before the task is sent. When
 * the steps have finished, failed or been canceled, each cleanup step runs where its `clears` bits are still
 * set (without any: everywhere), and is retried until it succeeds. For a point of no return, let one step
 * without a task clear the bits of the rollback and make those of the remaining work.
 *
 * Stored plans refer to steps by position, and old and new agents drive the same plan. So a released table
 * never changes (test_operation_tables.c): other steps need a new row in operations.def. Only steps without
 * `makes` may be appended: an older driver ends the plan before them.
 */
#ifndef KPEER_NODE_OPERATION_TYPE_H
#define KPEER_NODE_OPERATION_TYPE_H

#include "protocol/node/operation_plan.h"

struct node;
struct rpc_reply;

enum step_scope {
    FOR_CLUSTER,  /* once, on the master */
    FOR_ALL,      /* on all hosts at once; not for tasks of the master */
    FOR_EACH,     /* starts a loop over the hosts, with the following steps of the next two scopes */
    THEN_HOST,    /* for the loop's current host */
    THEN_WORKERS, /* on all workers at once, about that host */
};

#define OPERATION_AGAIN 1

/* What a step's functions work on. */
struct step_context {
    struct node *n;
    struct operation_plan *plan;
    struct operation_host *host;
};

struct operation_step {
    enum step_scope scope;
    enum task_kind task; /* TASK_NONE: it succeeds at once, unless `judge` disagrees */
    const char *doing;   /* progress lines for its start … */
    const char *done;    /* … and for its success, which finishes the host; both may be NULL */
    uint16_t makes;
    uint16_t clears;     /* on success; FOR_CLUSTER clears them on all hosts too */
    uint16_t after;      /* of a cleanup step: it is skipped while these bits are set anywhere */
    uint32_t silence_ms; /* a host that does not respond for this long fails it; 0: the default */
    bool confirms;       /* it is the first step after the checks */
    bool tolerant;       /* a failure stops the operation only at the confirmation or at the end */
    bool optional;       /* `judge` also gets a task that is interrupted after the plan's timeout */

    /* The following may be NULL. FOR_EACH: `applies` decides about the whole round. */
    bool (*applies)(const struct step_context *c);
    /* Called before each round of the step or loop, in place of the choice of the next host. False ends it.
     */
    bool (*next)(const struct step_context *c);
    /* Gets the final reply, whose failure is in `err` with the host's name. Returns 0, a code, or
     * OPERATION_AGAIN to repeat the task until the plan's timeout, after which `err` is the failure. */
    int (*judge)(const struct step_context *c, const struct rpc_reply *reply, struct err *err);
};

struct operation_type {
    const struct operation_step *steps, *cleanup;
    size_t step_count, cleanup_count;
    uint32_t timeout_ms;
    bool expires;    /* it is not resumed after a pause longer than its timeout */
    bool resumes;    /* a new one takes over the changes of one whose cleanup is stuck */
    bool reconciled; /* any operation replaces one whose cleanup is stuck: the periodic pass does the rest */
    bool spares_masters; /* it stops no master, so it does not explain a missing one */
    /* For each host of a new plan: sets its rank (the lowest goes first), skips it, or refuses to start. */
    int (*admit)(const struct step_context *c, struct err *err);
    void (*ended)(const struct step_context *c); /* its steps, before the cleanup; may be NULL */
    /* What it has achieved although its cleanup is stuck; `out` stays empty if nothing. May be NULL. */
    void (*describe_result)(const struct operation_plan *p, char out[static OPERATION_TEXT_BYTES]);
};

#define OPERATION_TABLES(first, second)                                                                      \
    .steps = (first), .step_count = COUNT_OF(first), .cleanup = (second), .cleanup_count = COUNT_OF(second)

#define OPERATION(kind, name, type) extern const struct operation_type type;
#include "protocol/node/operations.def"
#undef OPERATION

/* ---- operation_type.c: for these functions ---- */

#define OPERATION_REPEAT "then repeat this command"

/* For a retired step, which keeps its row: a stored plan holds the index of its step. */
bool operation_never_applies(const struct step_context *c);

bool operation_is_master(const struct step_context *c);
bool operation_is_alive(const struct step_context *c);
/* Fails with `code` if the host does not respond, or skips it by OPTION_SKIP. */
int operation_need_host(const struct step_context *c, int code, struct err *err);
/* For `ended`. After a success, the hosts that took part have caught up. */
void operation_record_missed(const struct step_context *c, bool absent_have_missed);
void operation_set_problem(const struct step_context *c, const char *text, const char *hint);
/* Adds each line of `text` to the plan's notes, after the host's name. */
void operation_add_notes(const struct step_context *c, const char *text, size_t length);

/* Judges: the first keeps a task_result in the host, the second adds the reply's lines to the notes. */
int operation_keep_result(const struct step_context *c, const struct rpc_reply *reply, struct err *err);
int operation_keep_notes(const struct step_context *c, const struct rpc_reply *reply, struct err *err);
/* operation_keep_result for TASK_POWER_CHECK, whose text becomes a note. */
int operation_keep_power_check(const struct step_context *c, const struct rpc_reply *reply, struct err *err);
/* For what the agent retries anyway: a backup, or the switch of a worker to another master. */
int operation_ignore_failure(const struct step_context *c, const struct rpc_reply *reply, struct err *err);

#endif
