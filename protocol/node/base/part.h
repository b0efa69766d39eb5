/*
 * What a part of the core gives the others, so that none of them has to know it: its file defines one of
 * these. The list in node.c runs those that have a tick.
 */
#ifndef KPEER_NODE_PART_H
#define KPEER_NODE_PART_H

#include "protocol/node/node.h"

struct gossip_item;
struct member;
struct node;
struct running;
struct statement;
struct step;
struct step_progress;
struct step_result;

struct part {
    void (*tick)(struct node *n);     /* at the end of each step of the core … */
    uint64_t (*wake)(struct node *n); /* … and when it wants the next one; NULL: never */
    bool evicted;                     /* it goes on on a host that was evicted */
    void (*free)(struct node *n);     /* NULL: it holds no memory */
    /* How an executor's step goes that it began, and how that ended. NULL: it begins none. */
    void (*progress)(struct node *n, const struct step_progress *p, const char *text);
    void (*result)(struct node *n, const struct running *run, const struct step_result *r);
    /* The answer to a request that it made to another part, under the number from out_request. */
    void (*reply)(struct node *n, int code, const char *text, const char *hint);

    /* Every part that has one of these is called. */
    void (*member_changed)(struct node *n, const struct member *m, enum member_state was); /* its state */
    void (*profile_changed)(struct node *n);                                               /* of any member */
    void (*statement)(struct node *n, const struct statement *s); /* a new further statement */
    void (*prepare)(const struct node *n, struct step *step);     /* any part's, before it runs */
    void (*settings_changed)(struct node *n, const char *keys);   /* n->cfg is already the new one */
    /* An evicted member has no link, so datagrams go to and from it: key_stray.c. `eviction` is a statement.
     */
    void (*stray)(struct node *n, const struct node_event *beacon, const struct gossip_item *eviction);
    void (*handed)(struct node *n, uint32_t epoch, const uint8_t *bytes, size_t size);
    void (*conditions)(const struct node *n, struct conditions *list); /* adds those that it knows of */
};

#define PARTS_CALL(n, hook, ...)                                                                             \
    for (size_t part = 0; part < (n)->part_count; part++)                                                    \
    (n)->parts[part]->hook ? (n)->parts[part]->hook(__VA_ARGS__) : (void)0

#endif
