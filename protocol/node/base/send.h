/* Messages that go out. */
#ifndef KPEER_NODE_SEND_H
#define KPEER_NODE_SEND_H

#include "protocol/formation/gossip.h"
#include "protocol/formation/statement.h"
#include "protocol/node/base/net.h"
#include "protocol/node/node.h"

struct member;

#define NEWS_MS           50  /* in a group of 32, what others say is collected this long and passed on … */
#define NEWS_SOME         4   /* … to so many */
#define NEWS_MAX          256 /* so much of it: what is beyond, the others find for themselves */
#define NET_ITEMS_MAX     256 /* statements in one push */
#define PUSH_BYTES        ((size_t)64 * 1024)
#define NET_PULL_AGAIN_MS 500

/* One field of a message. */
struct net_field {
    enum { NET_END, NET_UINT, NET_INT, NET_BOOL, NET_TEXT, NET_BIN, NET_RAW } kind;
    uint64_t number;
    const void *bytes;
};
#define SEND_UINT(value)      ((struct net_field){.kind = NET_UINT, .number = (value)})
#define SEND_INT(value)       ((struct net_field){.kind = NET_INT, .number = (uint64_t)(value)})
#define SEND_BOOL(value)      ((struct net_field){.kind = NET_BOOL, .number = (value)})
#define SEND_TEXT(text)       ((struct net_field){.kind = NET_TEXT, .bytes = (text)})
#define SEND_NOTHING          ((struct net_field){.kind = NET_END}) /* in place of the last field */
#define SEND_BIN(start, size) ((struct net_field){.kind = NET_BIN, .bytes = (start), .number = (size)})
#define SEND_RAW(start, size) ((struct net_field){.kind = NET_RAW, .bytes = (start), .number = (size)})

/* Sends a message of `type` with these fields beyond the common ones; `to` may be NULL. */
#define net_send(n, to, type, ...)                                                                           \
    net_send_fields(n, to, type, (const struct net_field[]){__VA_ARGS__, {.kind = NET_END}})
void net_send_fields(struct node *n, const struct member *to, enum message type,
                     const struct net_field *field);

/* The same for what has other fields: so many of them, to be filled and posted. */
void net_begin(struct node *n, struct pack_writer *w, enum message type, size_t fields);
/* Seals what was written and sends it; `to` may be NULL. */
void net_post(struct node *n, struct pack_writer *w, const struct member *to);
void net_publish_ballot(struct node *n);
void net_publish(struct node *n, enum statement_kind kind, const struct peer_id *subject,
                 const struct peer_id *waiting, const uint8_t *payload, size_t bytes);
/* Signs a statement and keeps it, without telling anybody yet. NULL: it was not kept. */
const struct gossip_item *net_state(struct node *n, enum statement_kind kind, const struct peer_id *subject,
                                    const uint8_t *payload, size_t bytes);
/* Tells all of our own statements of a kind. */
void net_push_kind(struct node *n, enum statement_kind kind);
void net_ask_lease(struct node *n);
void net_probe(struct node *n, enum message type, const struct member *to, const struct peer_id *target,
               const struct peer_id *origin);
void net_push(struct node *n, const struct gossip_item *item, bool record);
void net_introduce(struct node *n, const struct member *to); /* tells it who we are */
/* In a large group: passes a new statement on to some others soon, together with what comes until then. */
void net_pass_on(struct node *n, const struct statement *s);
void net_news_tick(struct node *n);
void net_pull(struct node *n, struct member *m);
/* Sends what the summary lacks; true when it names something newer than ours. The reader tells of faults. */
bool net_give(struct node *n, struct member *to, struct pack_reader *summary, bool has_record);

/* ---- beat.c. When the next beacon is due, and the digest that it carries. */

uint64_t alive_beat_ms(const struct node *n);
/* The next beacon goes out within milliseconds: somebody wants to know that we are here. */
void net_answer(struct node *n);
/* Something changed, and all are to be heard at each beat for a while, and to hear of it. */
void net_stir(struct node *n);
/* Of what this host keeps; others' are compared with it. */
uint64_t net_digest(const struct node *n);
/* A peer's digest was heard. */
void net_digest_heard(struct node *n, struct member *m, uint64_t digest);

#endif
