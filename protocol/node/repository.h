/*
 * The backup repository. The acting master starts a backup to it after each automatic backup of the cluster,
 * and serves it while hosts need it. Every member keeps the last report, for its status and metrics.
 */
#ifndef KPEER_NODE_REPOSITORY_H
#define KPEER_NODE_REPOSITORY_H

#include "protocol/node/operation_plan.h"
#include "protocol/node/part.h"

#define REPOSITORY_DAMAGE_HINT                                                                               \
    "confirm it: `sudo kpeer backup --check`; then move the repository aside or change backup.repository, "  \
    "and start a new one: `sudo kpeer backup --init`"

struct member;
struct rpc_reply;

struct repository_status {
    const uint8_t *report; /* JSON, of the last backup that was completed; NULL: none */
    size_t report_bytes;
    char error[OPERATION_TEXT_BYTES], hint[ERR_HINT_BYTES]; /* of the last attempt */
    char verdict[ERR_TEXT_BYTES];                           /* JSON, of the last verification */
    bool configured;                                        /* on this host */
};

struct repository {
    struct repository_status status;
    bool on_master;  /* the master has a repository; for a member that has seen no backup to it yet */
    uint8_t *stored; /* its encoding, which holds the report */
    size_t stored_bytes;
    struct plan_version seen;
    uint64_t start_ms;            /* no scheduled backup starts before this */
    uint32_t server, served_plan; /* the step, and the plan that it was started for */
};

extern const struct part part_repository;

/* A status that cannot be read is dropped: the next backup replaces it. */
void repository_load(struct node *n, const struct stored *s);

/* The reply to RPC_BACKUP has a blob if the cluster has a repository. */
void repository_mark_reply(const struct node *n, struct rpc_reply *reply);
void repository_take_reply(struct node *n, struct member *from, uint64_t number,
                           const struct rpc_reply *reply);

struct repository_status node_repository(const struct node *n);

#endif
