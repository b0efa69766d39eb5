/*
 * The probes of protocol/check/probe.h that run inside a pod of this host. The health check and `kpeer
 * verify` run the same functions. Used by this directory.
 */
#ifndef KPEER_HEALTH_PROBES_H
#define KPEER_HEALTH_PROBES_H

#include <jansson.h>

#include "peer/executor/checks/health/inside.h"
#include "peer/executor/kube/parse.h"
#include "protocol/check/probe.h"

struct health;

/* The test objects of `kpeer verify`. */
struct targets {
    const struct parse_pod *caller; /* the pod in which the probes run */
    const json_t *service;
    const json_t *pod; /* the test pod's entry in the Service's Endpoints */
    const char *claim; /* the name of this host's pod with a claim; empty: none */
    uint64_t until_ms; /* wait no longer for a LoadBalancer address or a volume */
};

struct probing {
    struct exec_ctx *ctx;
    const struct step *step;
    struct inside pod;
    uint32_t wait_ms;                  /* for an answer, in each probe */
    char api[STEP_ADDRESS_BYTES];      /* the cluster address of the API server */
    const struct targets *targets;     /* NULL in a health check */
    const json_t *canary;              /* as the health check has just read it; may be NULL */
    char detail[ERR_TEXT_BYTES];       /* set by a probe that does not pass … */
    char next[ERR_HINT_BYTES];         /* … and this; empty: the step of its row */
    bool is_cause;                     /* `detail` is a root cause, and no slow start */
    bool has_tried;                    /* a skipped probe had a target, which gave no result */
    char peer[STEP_ADDRESS_BYTES];     /* a pod that has answered the MTU probe; empty: none … */
    char peer_node[STEP_NAME_BYTES];   /* … and its Node */
    char silent_node[STEP_NAME_BYTES]; /* the last one that was tried, if none has answered at all */
};

enum outcome { OUTCOME_PASSED, OUTCOME_SKIPPED, OUTCOME_WARNED, OUTCOME_FAILED };

typedef enum outcome probe_function(struct probing *p);

/* Sets p->next and p->detail, and returns `outcome`. `next` NULL: the probe's usual step. */
enum outcome probes_report(struct probing *p, enum outcome outcome, const char *next, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

void probes_add_finding(const struct probing *p, enum probe_id id, enum outcome outcome,
                        struct step_result *result);

/* Runs the probes in the pod with this UID. With `targets`, those of `kpeer verify`: each adds a finding.
 * Without, those of the health check, up to the first that fails: only warnings and failures add one. False:
 * nothing was run, since the API server does not respond or no container of the pod runs. */
bool probes_run(struct exec_ctx *ctx, const struct step *step, const char *uid, const struct targets *targets,
                const json_t *canary, struct step_result *result);

/* Whether a ready API server forbids this host's kubelet to read the object. */
bool probes_is_forbidden(struct exec_ctx *ctx, const char *path);

/* The warning of a probe that may not read the Endpoints which it needs. */
enum outcome probes_report_forbidden(struct probing *p);

/* The ready addresses in an Endpoints object, which may be NULL. */
json_t *probes_addresses(const json_t *endpoints);

/* A field of a Service's first port. */
uint16_t probes_port(const json_t *service, const char *field);

/* On a master: the array of Nodes, or NULL. It is read once for each check. The caller releases h->nodes. */
const json_t *probes_list_nodes(struct health *h);

/* This host's pods with this value of the label `app`. NULL: the API server does not respond. */
json_t *probes_list_pods(const struct exec_ctx *ctx, const struct step *step, const char *app);

/* This host's probe pod. False: the API server has not answered. */
bool probes_find_pod(const struct exec_ctx *ctx, const struct step *step, struct parse_pod *pod);

/* Whether p->peer, which answers ping, is silent for `type` (SOCK_STREAM, SOCK_DGRAM). If so, sets p->detail
 * and p->next. */
bool transport_is_lost(struct probing *p, int type);

probe_function mtu_probe, canary_probe;
probe_function verify_reached, verify_service, verify_node_port, verify_load_balancer, verify_policy,
    verify_volume;

/* Passes the findings so far to the master. */
int verify_publish(struct exec_ctx *ctx, const struct parse_pod *caller, const struct step_result *found);

/* On a master: creates the objects that the probes need, and changes the port of the canary Service.
 * Errors as api_send; KPEER_EAUTH: the administrator may not even read. */
int canary_renew(struct health *h, struct err *err);

/* The value that POLICY_LABEL should have on this host's Node, which has `pods`. `present`: "" for none. */
const char *policy_choose_label(const struct exec_ctx *ctx, const char *present, const json_t *pods);

/* Whether kpeer's controller runs on this host. SKIPPED: it is not meant to; WARNED: it cannot; FAILED: it
 * should, and may still be starting. `canary` is the probes' Service, or NULL. */
enum outcome policy_judge(struct probing *p, const char *label, const json_t *canary, const json_t *pods);

#endif
