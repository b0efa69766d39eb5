/* Statements of the kinds from STATEMENT_FURTHER on. */
#ifndef KPEER_NODE_FURTHER_H
#define KPEER_NODE_FURTHER_H

#include "protocol/formation/gossip.h"
#include "protocol/formation/statement.h"
#include "protocol/node/base/net.h"
#include "protocol/node/base/part.h"

struct further {
    struct gossip gossip;
    uint64_t moved_ms;   /* when something was new last */
    uint64_t compare_ms; /* when to compare digests with somebody */
    bool early;          /* a message came before the cluster's record: ask again for what was skipped */
};

/* Signs a statement of a kind from STATEMENT_FURTHER on, keeps it and tells it; `subject` may be NULL. */
void further_state(struct node *n, enum statement_kind kind, const struct peer_id *subject,
                   const uint8_t *payload, size_t bytes);
/* The same for a value that is encoded by `schema`, without a subject. */
void further_publish(struct node *n, enum statement_kind kind, const struct schema *schema,
                     const void *value);
/* A member's statement without a subject; NULL if there is none, or it is from before its agent's restart. */
const struct gossip_item *further_current(const struct node *n, const struct member *m,
                                          enum statement_kind kind);
/* Tells all that something is new, the list of masters perhaps. */
void further_push(struct node *n);
/* A connection with it is kept from now on. */
void further_introduce(struct node *n, struct member *m);

/* ---- for further_sync.c ---- */

#define FURTHER_FIELDS 5

bool further_exist(const struct node *n);
bool further_may_send(const struct member *m);
void further_send(struct node *n, struct member *to, const struct gossip_item *const *item, size_t count,
                  bool summary);
void further_spread(struct node *n, const struct gossip_item *item, const struct member *except, size_t most);
void further_note_change(struct node *n);

#endif
