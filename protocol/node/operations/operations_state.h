/* The private state of protocol/node/operations. */
#ifndef KPEER_NODE_OPERATIONS_STATE_H
#define KPEER_NODE_OPERATIONS_STATE_H

#include "protocol/node/acting/acting.h"
#include "protocol/node/apps/apps.h"
#include "protocol/node/backup/backup.h"
#include "protocol/node/backup/repository.h"
#include "protocol/node/base/state.h"
#include "protocol/node/health/health.h"
#include "protocol/node/joining/joining.h"
#include "protocol/node/joining/work.h"
#include "protocol/node/masters/masters.h"
#include "protocol/node/membership/membership.h"
#include "protocol/node/operations/operation.h"
#include "protocol/node/operations/operation_type.h"

/* What is known of a member's copy of the plan. */
struct plan_copy {
    struct plan_version at;
    uint64_t instance; /* of the agent that reported it; 0: ask again */
};

struct running_task {
    struct peer_id caller;
    uint64_t number; /* 0: none */
    enum task_kind kind;
    uint64_t term; /* of the plan when it began, like `state`; 0: it is not canceled */
    enum operation_state state;
    uint32_t plan;
    bool yields; /* it is of a scheduled backup */
    bool busy;
    uint32_t step;
    struct rpc_reply reply;
    uint8_t *blob; /* of the reply */
};

struct operation {
    struct operation_plan *plan; /* the latest; NULL: there has been none */
    uint8_t *bytes;              /* as it was stored */
    size_t bytes_n;
    uint64_t sync_ms;     /* when to send it to members that may lack it */
    bool behind;          /* there are such members */
    bool wanted;          /* an order has come, so the members are asked even without a plan */
    uint32_t expired;     /* the ID of a plan that paused for too long … */
    uint32_t dismissed;   /* … and of one that the user has canceled while it had no driver */
    uint64_t repaired_ms; /* when this host's last task of a repair ended */
    bool repeats_check;   /* after a repair: the first one may pass with a stale Service proxy */

    /* On the driver. */
    uint64_t driver_ms; /* since when this host is it; 0: it is not */
    uint64_t term;      /* 0: it has not taken the plan over yet */
    uint64_t step_ms;   /* when the step began, or when a stuck cleanup is retried */
    uint64_t over_ms;   /* when the plan ended, or its cleanup got stuck */
    uint32_t cleanup_failures;
    struct operation_plan *parked;    /* a scheduled backup that is the plan again after a dry run */
    uint64_t start_ms;                /* no scheduled backup starts before this */
    uint32_t server, served_plan;     /* the repository's server, and the plan that it was started for */
    struct rpc_reply stopped_upgrade; /* reported as this host's error until the next upgrade */

    struct rpc_call order; /* of this host's user */
    uint8_t *order_data;
    uint64_t attendant;                    /* the request of a command that has yet to confirm … */
    uint32_t attended;                     /* … this plan */
    uint32_t leaves_after;                 /* this plan, which drains this host */
    struct running_task task, parked_task; /* the second runs on during a dry run */
};

/* operation_move.c. Adds the lost hosts to the migration in a step that chooses a restore's target. */
void operation_add_lost_hosts(struct node *n, struct step *step);

#endif
