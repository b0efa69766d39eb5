/*
 * The backup repository. The acting master starts a backup to it after etcd's snapshot (backup_order),
 * and serves it while hosts need it. Every member keeps the last report, for its status and metrics.
 */
#ifndef KPEER_NODE_REPOSITORY_H
#define KPEER_NODE_REPOSITORY_H

#include "protocol/node/backup/backup.h"
#include "protocol/node/operation_plan.h"

#define REPOSITORY_DAMAGE_HINT                                                                               \
    "confirm it: `sudo kpeer backup --check`; then move the repository aside or change backup.repository, "  \
    "and start a new one: `sudo kpeer backup --init`"

struct repository_status {
    const uint8_t *report; /* JSON, of the last backup that was completed; NULL: none */
    size_t report_bytes;
    char error[OPERATION_TEXT_BYTES], hint[ERR_HINT_BYTES]; /* of the last attempt */
    enum reason_kind reason;
    char verdict[ERR_TEXT_BYTES]; /* JSON, of the last verification */
    bool configured;              /* on this host */
    bool expects_builtin;         /* the cluster has claims, and several hosts for their backups */
    const char *master;           /* the acting one's name */
};

/* A status that cannot be read is dropped: the next backup replaces it. */
void repository_load(struct node *n, const struct stored *s);

/* The reply to RPC_BACKUP has a blob if the cluster has a repository. */
void repository_mark_reply(const struct node *n, struct rpc_reply *reply);
void repository_take_reply(struct node *n, struct member *from, uint64_t number,
                           const struct rpc_reply *reply);

struct repository_status node_repository(const struct node *n);

/* The claims that need a backup, as the acting master has last listed them. The core does not read the JSON.
 */
struct claim_summary {
    char json[STEP_CLAIMS_BYTES];
    bool has_local; /* kpeer can back up some of them */
};

/* On the acting master: gossips the summary of a STEP_APPS, if it has changed. An empty one is ignored. */
void repository_publish_claims(struct node *n, const struct repeat_result *result);

/* False: the acting master has published none since its start, or runs kpeer 0.8.0. */
bool node_claims(const struct node *n, struct claim_summary *out);

/* A host that is new, or was off, has missed the plan with the last report. So after each start of its agent,
 * it asks the acting master for the status. repository_catch_up is for a tick. */
void repository_catch_up(struct node *n);
uint64_t repository_catch_up_wake(const struct node *n);
void repository_serve_status(struct node *n, struct member *from, const struct rpc *rpc);
void repository_take_status(struct node *n, struct member *from, uint64_t number,
                            const struct rpc_reply *reply);

void repository_keep_status(struct node *n, const struct operation_plan *p);
void repository_schedule(struct node *n, bool is_due);
struct backup_order repository_scheduled(struct node *n);
const struct backup_order *repository_due(const struct node *n); /* NULL: no upload waits */
void repository_free(struct node *n);

#endif
