/*
 * The cluster's settings (protocol/wire/settings.h). Only the acting master changes them. Each host has its
 * executor store the masters' newest ones, and then states them, so that a statement is also a receipt.
 * Before there is a cluster, each host states what it offers, and all use the union.
 */
#ifndef KPEER_NODE_SETTINGS_H
#define KPEER_NODE_SETTINGS_H

#include "protocol/check/check.h"
#include "protocol/node/part.h"
#include "protocol/node/rpc.h"

struct settings {
    char stored[SETTINGS_BYTES];
    char storing[SETTINGS_BYTES]; /* by `step` */
    uint32_t step;
    uint64_t retry_ms;
    bool is_current;      /* nothing that they depend on has changed since the last comparison */
    uint64_t masters;     /* the row of masters at that time */
    bool must_prepare;    /* this host was prepared with other settings */
    bool must_record;     /* the executor has yet to note that cfg.settings.edits are dealt with */
    struct rpc_call call; /* of this host's user, or with cfg.settings.edits */
    char edits[SETTINGS_BYTES];
    uint64_t edit_ms;
    uint64_t report_ms;   /* when such a fault is reported; 1: at once */
    struct peer_id asker; /* on the master: who waits for `step`, under this number */
    uint64_t number;
};

extern const struct part part_settings;

void settings_start(struct node *n);
/* This host is no Node yet, and must not download anything before it has the group's settings. */
bool settings_are_awaited(const struct node *n);
/* Whether hosts may be about to agree on their networks. Such a fault blocks, but is reported only if it
 * lasts. */
bool settings_may_resolve(struct node *n, const struct check_fault *fault);
/* Takes the configuration that follows from newly stored settings. */
void settings_take_config(struct node *n, const struct node_config *cfg);

void settings_request(struct node *n, uint64_t request, const char *edits);
void settings_serve(struct node *n, struct member *from, const struct rpc *rpc);
void settings_reply(struct node *n, struct member *from, uint64_t number, const struct rpc_reply *reply);

#endif
