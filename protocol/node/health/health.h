/* Checks of this host and its Node, and the upkeep of its certificates and images. */
#ifndef KPEER_NODE_HEALTH_H
#define KPEER_NODE_HEALTH_H

#include "protocol/check/survey.h"
#include "protocol/node/base/members.h"
#include "protocol/node/base/net.h"
#include "protocol/node/base/part.h"
#include "protocol/node/base/rpc.h"

extern const struct part part_health;

/* ---- health.c ---- */

void health_retry(struct node *n); /* the user wants it mended, and to know how it is then */
/* Our wall clock is at `wall_ms`. Where it was set, those of the others are as much further from it. */
void health_clock(struct node *n, int64_t wall_ms);

/* Pods, Services and DNS have not been seen to work yet: this host is not ready. */
bool health_is_pending(const struct node *n);

/* Whether a step or an operation is changing Kubernetes on this host. */
bool health_is_disturbed(const struct node *n);
/* The fault, if there is one, leaves the Node working. */
bool health_spares_node(const struct node *n);

/* ---- health_status.c ---- */

/* The errors of this host itself, causes first. `upgrade` is that of a stopped upgrade, or has code 0. */
void status_own_error(const struct node *n, const struct rpc_reply *upgrade, struct node_status *out);
void health_show(const struct node *n, struct node_status *out);
void health_update_phase(struct node *n);
void health_check_now(struct node *n);
/* The result of a check that began at `since_ms` or later. Not done: the host is neither ready nor failed. */
struct rpc_reply health_verdict(struct node *n, uint64_t since_ms);
/* Damage with which this host would not come back from a reboot; NULL: none. */
const char *health_boot_obstacle(const struct node *n);

/* ---- recheck.c. The conditions from preflight checks. A member repeats the checks, so each lasts until its
 * check passes. */

enum { RECHECK_FINDINGS_MAX = 16 };

extern const struct part part_recheck;
/* Takes the result of any step that ran the preflight checks. */
void recheck_note(struct node *n, const struct step_result *r);

/* EV_RECHECK. Answered after a new run, or at once if the checks cannot run now. */
void recheck_request(struct node *n, uint64_t request);

/* ---- upkeep.c. Certificates that last. */

extern const struct part part_upkeep;
void upkeep_retry(struct node *n);     /* the user wants what failed to be tried again */
void upkeep_look_soon(struct node *n); /* a kubeconfig may be installed in a moment, or the clock was set */
/* The master's kubeconfig has come, or an error instead. */
void upkeep_kubeconfig(struct node *n, int code, const uint8_t *bytes, size_t bytes_n);
void upkeep_show(const struct node *n, struct node_status *out);
void upkeep_show_error(const struct node *n, struct node_status *out);

/* ---- images.c. When this host synchronizes its loaded images: when its health check finds work, and when a
 * member says that the list has changed. The list itself is in Kubernetes, and only the executor reads it. */

extern const struct part part_images;
/* A user has changed the list. */
void images_announce(struct node *n, uint64_t request);
void images_serve(struct node *n, struct member *from, const struct rpc *rpc);

/* Takes the result of a health check. */
void images_note(struct node *n, const struct step_result *r);

/* The master's reply to a request for the admin kubeconfig; `size` 0: refused. */
void images_kubeconfig(struct node *n, const uint8_t *bytes, size_t size);

/* The member whose images this host is loading; NULL: none. */
const struct peer_id *images_source(const struct node *n);

/* ---- firewall.c. The members' addresses, for this host's firewall. */

extern const struct part part_firewall;

/* ---- manifests.c. The user's manifests for a new cluster. */

extern const struct part part_manifests;
void manifests_note(struct node *n, const struct step_result *r); /* of a main step */
void manifests_retry(struct node *n);                             /* `kpeer up` has read the files again */
/* Starts the step, with the admin kubeconfig if the master has sent it. */
void manifests_run(struct node *n, const uint8_t *kubeconfig, size_t size);
void manifests_show(const struct node *n, struct node_status *out);

/* ---- test_pods.c and test_calls.c. `kpeer verify`, and the new-pod test for `kpeer why` and after changes.
 */

extern const struct part part_test_pods;
void verify_request(struct node *n, uint64_t request, uint32_t timeout_ms);
void verify_gone(struct node *n, uint64_t request);
void verify_serve(struct node *n, struct member *from, const struct rpc *rpc);
void verify_serve_host(struct node *n, struct member *from, const struct rpc *rpc);
void new_pod_request(struct node *n, uint64_t request, const char *host); /* NULL or empty: on all hosts */
void new_pod_serve(struct node *n, struct member *from, const struct rpc *rpc);
void test_calls_reply(struct node *n, struct member *from, uint64_t number, const struct rpc_reply *reply);

/* ---- survey.c. How the hosts of the group see each other, asked for by a user. */

extern const struct part part_survey;
void survey_request(struct node *n, uint64_t request);
void survey_gone(struct node *n, uint64_t request);
void survey_reach(struct node *n, const struct reach_report *r);
void survey_message(struct node *n, struct member *m, enum message type, struct pack_reader *r);
/* A step is about to begin that may need the ports: they are let go of at once. */
void survey_yield(struct node *n);

bool survey_is_running(const struct node *n); /* with this host taking part */

#endif
