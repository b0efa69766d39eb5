/* This host's way from inspection to a ready Node, and out of the cluster again. It runs one main step at a
 * time. Only the download of the last images runs beside it. */
#ifndef KPEER_NODE_WORK_H
#define KPEER_NODE_WORK_H

#include "protocol/check/check.h"
#include "protocol/formation/formation.h"
#include "protocol/formation/statement.h"
#include "protocol/node/base/part.h"

enum leave_stage { LEAVE_NONE = 0, LEAVE_REMOVAL, LEAVE_RESET, LEAVE_UNDO, LEAVE_DONE };

/* ---- queries ---- */

bool work_has_joined(const struct node *n);
bool work_is_member(const struct node *n); /* it has joined, and is not leaving */
enum leave_stage work_leaving(const struct node *n);
bool work_is_ready(const struct node *n); /* its Node is verified, and the master has reached its pod */
enum phase work_phase(const struct node *n);
enum step_kind work_running(const struct node *n); /* the main step, or STEP_NONE */
bool work_failed(const struct node *n);            /* a step keeps failing */
bool work_is_adopted(const struct node *n);        /* its Node was there before kpeer */
bool work_has_ticket(const struct node *n);
bool work_runs_kubernetes(const struct node *n);
bool work_is_founder(const struct node *n);              /* kubeadm init was started here */
bool work_is_unbound(const struct node *n);              /* nothing of a cluster was made here yet */
const char *work_verified_address(const struct node *n); /* of its Node; NULL: it is not verified */
const char *work_pod_address(const struct node *n);      /* of its probe pod; may be empty */
/* Whether the preflight checks may run beside the main step, and for which role; `role` may be NULL. */
bool work_can_recheck(const struct node *n, enum step_role *role);
struct formation_input node_formation_input(struct node *n);
bool work_able(const struct node *n);
/* A step about this host, with whatever its kind carries of the host's name and address and of the cluster.
 */
struct step work_step(const struct node *n, enum step_kind kind);
/* Where this host's API server answers, or would. */
void work_endpoint(const struct node *n, char out[static STEP_ADDRESS_BYTES + 8]);
void work_show(const struct node *n, struct node_status *out); /* its step, and what it waits for */
void work_show_step_error(const struct node *n, struct node_status *out);
void work_show_address_errors(const struct node *n, struct node_status *out);
void work_show_blocked(const struct node *n, struct node_status *out);

/* ---- transitions ---- */

void work_cancel(struct node *n); /* the main step, if one runs */
void work_end_backoff(struct node *n);
void work_verify_again(struct node *n);
void work_restored(struct node *n); /* this host has become the master, from a backup */
void work_evicted(struct node *n);
void work_check_group_again(struct node *n);
void work_members_changed(struct node *n);
void work_take_host(struct node *n, const struct node_event *ev);
/* A host that is no Node yet has other settings. No main step may be running. */
void work_prepare_again(struct node *n);
/* Whether this host needs that member to become a Node: the master, or any before there is a cluster. */
bool work_depends_on(const struct node *n, const struct member *m);
/* Such a member that is too old, or NULL. */
const struct member *work_find_too_old(const struct node *n);
/* False, with a fault that names it, if there is one. */
bool work_check_versions(const struct node *n, struct check_fault *fault);
/* Takes the result of the group's check, and reports it unless it is `green`. `fault` indexes `hosts`. */
void work_take_group_check(struct node *n, const struct check_fault *fault, bool green,
                           const struct peer_id *const *hosts, uint32_t config_digest);
void work_released(struct node *n); /* the voters have changed, so its proposal cannot win */
void work_lease_lost(struct node *n);
void rename_request(struct node *n, uint64_t request);
void work_start(struct node *n);
void work_retry(struct node *n);
/* The group has its cluster: what failed here in founding one does not matter any more. */
void work_founding_over(struct node *n);
void work_address_changed(struct node *n);
void work_grant(struct node *n, const struct grant *g);
void work_leave(struct node *n, const struct node_event *ev);
void certify_ask(struct node *n); /* requests a ticket; see work_has_ticket */
void work_use_ticket(struct node *n, struct step *s);
void certify_end(struct node *n); /* no ticket is needed any more */
int node_load_promises(struct node *n, const struct stored *s, struct err *err);
void node_persist_promises(struct node *n);
/* Somebody with our identity has told the group a start numbered `boot`: what we say must be newer than that,
 * or it would count no more. */
void net_outbid(struct node *n, uint64_t boot);

/* ---- for sequence.c, in the order of a tick ---- */

/* What the other parts decide about the next step. */
struct work_input {
    bool awaits_settings;
    bool awaits_new_master; /* the API's endpoint does not lead to the restored master yet */
    bool reaches_api;
    enum step_kind move; /* to a new address; STEP_NONE: none is needed */
};

bool work_advance(struct node *n, bool in_survey); /* false: this host has left, or was evicted */
enum step_kind work_next(const struct node *n, const struct work_input *in);
bool work_may_begin(const struct node *n, enum step_kind kind);
struct step work_begin(struct node *n, enum step_kind kind);
void work_run(struct node *n, const struct part *by, struct step *s);
void work_update_phase(struct node *n, bool is_unhealthy, bool awaits_health);
/* `own` has this host's error, if there is one. */
void net_publish_profile(struct node *n, const struct node_status *own);
uint64_t work_wake(struct node *n);
void work_progress(struct node *n, const struct step_progress *p, const char *text);
/* Returns whether the step has had its effect: a forced reset has even if it fails. */
bool work_result(struct node *n, const struct running *run, const struct step_result *r);

#endif
