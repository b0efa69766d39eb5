/* The key of a backup, which other members have. */
#ifndef KPEER_NODE_UNSEAL_H
#define KPEER_NODE_UNSEAL_H

#include "protocol/node/part.h"
#include "protocol/node/rpc.h"
#include "protocol/trust/shares.h"

/* A backup that a user wants to restore, or to see whether that can be. Its key comes from others. */
struct unseal {
    struct rpc_call ask; /* to those who share the key */
    bool restores, recovers_keys;
    uint32_t step; /* that looks at it; 0: none runs */
    struct step_backup backup;
    struct shares_list *list; /* who has shares of its key; NULL: nobody is asked */
    bool gave[SHARES_HOLDERS_MAX];
    uint8_t (*share)[SHARES_SHARE_BYTES]; /* guarded memory */
    size_t have;
    uint64_t last_ms; /* ask.until_ms moves up to here, while members wait for the master themselves … */
    bool waits;       /* … which the user was told */
    char why[160];    /* why the last one that gave none did not */
};

extern const struct part part_unseal;

/* `restores`: and then succeed_begin; else the user is told whether the backup is good, and of when. */
/* `key`: the user has it; NULL: the members who share it are asked. */
void unseal_request(struct node *n, uint64_t request, const struct step_backup *which, bool restores,
                    const uint8_t *key);
/* On a master: STEP_REPAIR_KEYS with the newest backup. */
void unseal_recover_keys(struct node *n, uint64_t request);
void unseal_serve(struct node *n, struct member *m, const struct rpc *rpc);
void unseal_reply(struct node *n, struct member *m, uint64_t number, const struct rpc_reply *reply);
bool unseal_is_busy(const struct node *n);

#endif
