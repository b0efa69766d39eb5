/*
 * Typed calls between members. Any part of the core may use this module; rpc_table.c has a row for each kind.
 *
 * Messages can be lost, so the caller repeats a call under the same number until it has a final reply. A
 * serve function must therefore be idempotent. It also decides who may call it: the sender is authenticated,
 * but may not be in the cluster. A reply function ignores numbers and members that it is not waiting for.
 */
#ifndef KPEER_NODE_RPC_H
#define KPEER_NODE_RPC_H

#include "protocol/node/base/net.h"
#include "protocol/node/operation_plan.h"
#include "protocol/trust/shares.h"
#include "protocol/wire/schema.h"

#define RPC_REPEAT_MS 1000
#define RPC_BLOB_MAX  (STEP_BLOB_MAX + 1024)

/* The numbers are sent: never reuse one. */
enum rpc_kind {
    RPC_TASK = 1,
    RPC_OPERATION = 2,
    RPC_VOLUMES = 3,
    RPC_KUBECONFIG = 4,
    RPC_VERIFY = 5,
    RPC_VERIFY_HOST = 6,
    RPC_SHARE = 7,
    RPC_MASTERS = 8,
    RPC_PROMOTE = 9,
    RPC_MASTERS_MISSING = 10,
    RPC_ROTATE = 11,
    RPC_EVICT = 12,
    RPC_FORGET = 13,
    RPC_BACKUP = 14,
    RPC_IMAGES = 15,
    RPC_SETTINGS = 16,
    RPC_NEW_POD = 17,
    RPC_BACKUP_STATUS = 18,
    RPC_KINDS,
};

enum new_pod_phase {
    NEW_POD_TEST,    /* to the acting master */
    NEW_POD_CONFIRM, /* the same after a failure, with more time */
    NEW_POD_PROBE,   /* from it: run the probes in the test pod */
    NEW_POD_ENDED,   /* from it: the test has failed */
    NEW_POD_WHY,     /* as NEW_POD_TEST, for a user: also in the namespace default */
};

/* Pointers in the arguments and in a reply are borrowed until the function that gets them returns. */
struct rpc {
    uint64_t number; /* chosen by the caller, and returned in each reply */
    enum rpc_kind kind;
    union {
        struct task_order task;
        struct operation_order operation;
        bool recheck;                  /* RPC_VOLUMES: the master also checks the caller's volumes */
        uint32_t timeout_ms;           /* RPC_VERIFY, RPC_VERIFY_HOST; 0: stop */
        uint8_t box[SHARES_BOX_BYTES]; /* RPC_SHARE: from the backup's header */
        uint8_t wanted;                /* RPC_MASTERS */
        uint32_t plan;                 /* RPC_BACKUP: see backup_order */
        struct peer_id member;         /* RPC_EVICT, RPC_FORGET */
        struct {
            struct step_backup backup;
            uint8_t key[512]; /* of the backup: a shares_list that only the new master can open */
            size_t key_bytes;
        } promote;
        struct {
            const uint8_t *text; /* protocol/wire/settings.h, with its NUL */
            size_t bytes;
        } edits;
        struct {
            uint8_t phase;
            char host[STEP_NAME_BYTES]; /* empty: all */
        } new_pod;
    };
};

struct rpc_reply {
    bool done; /* false: `text` reports progress */
    int code;
    char text[256];
    char hint[ERR_HINT_BYTES];
    const uint8_t *blob;
    size_t blob_bytes;
    struct reason reason;
};

struct rpc_method {
    struct schema arguments; /* members of struct rpc */
    void (*serve)(struct node *n, struct member *from, const struct rpc *rpc);
    /* NULL: the call is not answered, and its number is 0. */
    void (*reply)(struct node *n, struct member *from, uint64_t number, const struct rpc_reply *reply);
};

extern const struct rpc_method rpc_methods[RPC_KINDS];

/* Both send once. `to` may be NULL, and a call to an unreachable member is dropped. If `to` is this host, or
 * is too old, the serve or reply function runs before they return. */
void rpc_send(struct node *n, struct member *to, const struct rpc *rpc);
void rpc_answer(struct node *n, struct member *to, enum rpc_kind kind, uint64_t number,
                const struct rpc_reply *reply);

struct rpc_reply rpc_done(int code, const char *text, const char *hint);
struct rpc_reply rpc_progress(const char *text);
/* The final reply of a call that fails because `m` is too old. */
struct rpc_reply rpc_too_old(const struct node *n, const struct member *m);
/* Answers `rpc` with rpc_done. */
void rpc_finish(struct node *n, struct member *to, const struct rpc *rpc, int code, const char *text,
                const char *hint);

void rpc_on_call(struct node *n, struct member *m, enum message type, struct pack_reader *r);
void rpc_on_reply(struct node *n, struct member *m, enum message type, struct pack_reader *r);

/* A call that is repeated until its owner ends it. The owner may move both times. */
struct rpc_call {
    struct rpc rpc;    /* number 0: no call */
    uint64_t request;  /* of the user who waits for it; 0: none */
    uint64_t again_ms; /* when to send it next */
    uint64_t until_ms; /* when it times out */
};

/* Gives the call a new number. It is first sent by the next rpc_repeat. */
void rpc_begin(struct node *n, struct rpc_call *call, const struct rpc *rpc, uint64_t request,
               uint64_t timeout_ms);
/* For a tick: sends the call if it is due. Returns false if it has timed out; the owner must then end it. */
bool rpc_repeat(struct node *n, struct rpc_call *call, struct member *to);
/* For a call to several members, which the owner sends: true once in RPC_REPEAT_MS. */
bool rpc_is_due(const struct node *n, struct rpc_call *call);
bool rpc_awaits(const struct rpc_call *call, uint64_t number);
/* Returns the user's request. */
uint64_t rpc_end(struct rpc_call *call);
uint64_t rpc_wake(const struct rpc_call *call);

#endif
