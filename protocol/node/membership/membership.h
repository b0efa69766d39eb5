/* Who is there, and what all members share: keys, statements and settings. */
#ifndef KPEER_NODE_MEMBERSHIP_H
#define KPEER_NODE_MEMBERSHIP_H

#include "protocol/check/check.h"
#include "protocol/formation/statement.h"
#include "protocol/node/base/members.h"
#include "protocol/node/base/part.h"
#include "protocol/node/base/rpc.h"
#include "protocol/trust/keyring.h"
/* ---- alive.c. Who is alive. */

extern const struct part part_alive;
void alive_heard(struct node *n, struct member *m);
void alive_link_down(struct node *n, struct member *m);
void alive_refused(struct node *n, struct member *m);
/* The step comes later than was asked for (0: no time was). */
void alive_late(struct node *n, uint64_t wake_ms);
void alive_stopping(struct node *n, struct member *m, bool stopping);
void alive_doubted(struct node *n, const struct hello *h);
void alive_left(struct node *n, struct member *m);
void alive_evicted(struct node *n, struct member *m);
void node_named(struct node *n, struct member *m, const char name[static STEP_NAME_BYTES]);

/* ---- pulse.c. Each member is watched by the next one, and tells it that it is there. */

void pulse_heard(struct node *n, const struct node_event *ev);
void pulse_send(struct node *n, const struct member *to, enum pulse_wish wish);
/* Somebody came or went: those who watch each other may be others. */
void pulse_soon(struct node *n);
void pulse_tick(struct node *n);
uint64_t pulse_wake(const struct node *n);

/* ---- hello.c. Beacons, and whom to ask for news. */

extern const struct part part_hello;
/* `m`: whose beacon it says to be; NULL: nobody who is known. */
void net_hello(struct node *n, const struct node_event *ev, struct member *m);
void net_say_stopping(struct node *n);
/* Sends the beacon and the pulse, where they are due. */
void net_beat(struct node *n);

/* ---- links.c. Whom to connect with, and with whom always. */

extern const struct part part_links;
void net_link(struct node *n, struct member *m, const struct node_event *ev);

/* ---- key.c. The group's keys: rotation, eviction, members that come back with an older key. */

extern const struct part part_key;
int key_init(struct node *n, const struct secret *group_key, struct err *err);
int key_load(struct node *n, const struct stored *s, struct err *err);
void key_start(struct node *n);
/* What the master told of a member is taken in. */
void key_told(struct node *n, const struct peer_id *subject, const struct rekey *k);
void key_rotate(struct node *n, uint64_t request);
void key_evict(struct node *n, uint64_t request, const char *who, bool keep_key);
/* Whether `m` (NULL: not known) may speak under the key of that epoch. */
bool key_lives(const struct node *n, uint32_t epoch); /* it is known, and not closed */
bool key_accepts(const struct node *n, uint32_t epoch, const struct member *m);
/* Somebody spoke under a key that is not accepted from it: a known member is handed the newest. */
void key_stray(struct node *n, const struct node_event *ev, struct member *m);
void key_handed(struct node *n, const struct node_event *ev);
void key_take_handed(struct node *n, const uint8_t *statement, size_t bytes);
/* Sends a datagram under the key of that epoch, to a host without a link. */
void key_hand(struct node *n, const char *address, uint32_t epoch, const uint8_t *bytes, size_t size);
void key_heard(struct member *m, uint32_t epoch);
/* The key for the next beacon. */
uint32_t key_beacon(const struct node *n);
/* Opens a message under whichever key it is; as seal_open. */
int key_open(const struct node *n, const uint8_t *bytes, size_t bytes_n, uint8_t *out, size_t *out_n,
             uint32_t *epoch);
void key_show(const struct node *n, struct node_status *out);

/* ---- statements.c. Verifies and keeps the statements of other members. */

void net_take(struct node *n, const uint8_t *wire, size_t bytes, bool stored);
int node_load_members(struct node *n, const struct stored *s, struct err *err);

/* ---- named.c. Which members users see, and which one they mean by a name or an ID. */

/* Whether people still see this member. */
bool view_shows(const struct node *n, const struct member *m);
/* Whom somebody means who types a name, an id or at least eight digits of its beginning; *found: how many
 * that could be. With `gone`, who is here is not meant if another one has the name. */
struct member *node_member_named(struct node *n, const char *who, bool gone, size_t *found);
/* The last evicted member of that name, or NULL. */
struct member *node_member_evicted(const struct node *n, const char *name);
/* Whether `newer` has taken the name and the place of `older`, which is gone. */
bool node_member_replaces(const struct node *n, const struct member *newer, const struct member *older);

/* ---- health_report.c. A member's report of a fault, and whether its Node still works. */

/* Sends it to the other members. */
void health_publish(struct node *n, const struct health_report *report);
/* A statement's payload. False: it is malformed. */
bool health_report_decode(const uint8_t *payload, size_t bytes, struct health_report *out);
/* False, and *out empty: it has none. */
bool health_report_of(const struct node *n, const struct member *m, struct health_report *out);
/* It is ready, or would be without a fault of Services or DNS. */
bool health_node_works(const struct node *n, const struct member *m);

/* ---- forward.c. Requests that only the acting master can serve. They follow a change of that master. */

#define PENDING_MAX 8

extern const struct part part_forward;
/* Requests a change to the cluster. It supersedes one that is still pending. */
void forward_change(struct node *n, uint64_t request, const struct rpc *rpc);
void forward_kubeconfig(struct node *n, uint64_t request);
/* Passes the master's final reply on to the user. */
void forward_reply(struct node *n, struct member *from, uint64_t number, const struct rpc_reply *reply);
/* For a reply that needs more than that: returns the request that it ends, or 0. */
uint64_t forward_take(struct node *n, const struct member *from, uint64_t number,
                      const struct rpc_reply *reply);

/* ---- settings.c. The cluster's settings (protocol/wire/settings.h). Only the acting master changes them.
 * Each host has its executor store the masters' newest ones, and then states them, so that a statement is
 * also a receipt. Before there is a cluster, each host states what it offers, and all use the union. */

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
