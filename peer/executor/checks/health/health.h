/*
 * These steps check a member's own Node, and apply the agent's automatic fixes.
 *
 * The health check repeats every 20 seconds, so it must be cheap. It prefers files and direct requests to
 * starting programs. Its probes of Services and DNS run in a pod's network namespace (inside.h).
 */
#ifndef KPEER_HEALTH_H
#define KPEER_HEALTH_H

#include <time.h>

#include "peer/executor/base/context.h"
#include "peer/executor/kube/parse.h"
#include "protocol/check/probe.h"
#include "protocol/wire/step.h"

/* Answers findings, the cause before what follows from it: red is what is wrong; green "dns" says that a name
 * server answers, and green "clock" that this check is ignored. Also pod_address, where the probe pod has
 * another one by now, and until_s, when the kubelet's certificate ends. Text and hint are the cause of the
 * first red finding (cause.h). */
step_function health_look;

/* Waits until the same probes pass for a Node that is this host's; answers pod_address and network.
 * KPEER_ETIMEOUT says what is missing. */
step_function prove_node;

/* Waits until a pod on another host responds to this one. */
step_function health_reach;

/* Mends what can be mended of that. What somebody stopped, disabled or masked stays so. */
step_function health_repair;

/* Runs the probes of `kpeer verify` whenever the master creates a pod for that here, until it is canceled. */
step_function health_verify;

/* Runs the probes of the health check in this host's pods of the new-pod test, until there are none.
 * step->force: another host works, so the pods must reach a pod on another host. */
step_function health_probe_new_pods;

/* Has the kubelet, whose certificate has ended, ask for another one by step->token. */
step_function health_certify;

/* On a control plane: signs another certificate for the kubelet, if its own has ended. */
int health_renew_certificate(struct exec_ctx *ctx, struct err *err);

/* ---- the parts of a look ---- */

/* What may help against a fault of kpeer's own pod network. */
enum health_remedy { REMEDY_NONE, REMEDY_RESTART_NETWORK, REMEDY_RESTART_PROBE, REMEDY_RESTART_PODS };

struct health {
    struct exec_ctx *ctx;
    const struct step *step;
    struct step_result *result;
    json_t *pods;              /* of this Node, set by health_identify; may be NULL */
    json_t *nodes;             /* set by probes_list_nodes; may be NULL */
    const json_t *canary;      /* the probe's Service; may be NULL */
    bool pods_partial;         /* … or only those of kube-system */
    struct parse_node node;    /* set by health_read_node */
    bool node_missing;         /* likewise */
    enum health_remedy remedy; /* for the first fault that has one */
    const json_t *stale_pod;   /* one of `pods`, or NULL */
};

/* From the API server's cache, which has an index of pods by Node. */
#define HEALTH_PODS_ON "/pods?resourceVersion=0&fieldSelector=spec.nodeName%3D"

#define CANARY PROBE_PATH "/services/" PROBE_NAME /* canary.c */

#define HEALTH_BRIDGE       "/sys/class/net/" CNI_BRIDGE
#define HEALTH_API_MANIFEST "/etc/kubernetes/manifests/kube-apiserver.yaml" /* only a master has it */

/* Whether ignore_preflight covers the probe. "all" leaves out those of the Node, on which operations rely. */
bool health_ignores(const struct exec_ctx *ctx, enum probe_id id);
bool health_ignores_by_name(const struct exec_ctx *ctx, enum probe_id id);

/* Turns the faults of ignored checks into warnings, which do not advise a repair that would skip them. */
void health_soften_ignored(const struct exec_ctx *ctx, struct step_result *result);

/* Adds a red finding (a warning if it is ignored), and returns false. `next` NULL: the probe's usual step. */
bool health_fail(struct health *h, enum probe_id id, const char *next, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

/* The name of the first red finding that fails the host; empty: there is none. */
const char *health_first_fault(const struct step_result *result);

/* Lists this Node's pods, and sets result->network. The caller releases h->pods. */
void health_identify(struct health *h);

/* The probes below return whether they pass. They add a finding, unless the API server has not answered. */

/* Reads the Node. Where it is short of disk, memory or processes, that is a finding, but no failure. */
bool health_read_node(struct health *h);

/* The part of that which reports the Node's conditions DiskPressure, MemoryPressure and PIDPressure. */
void health_pressure(struct health *h, const json_t *node, time_t now);

bool health_node_ready(struct health *h);

/* The probe pod runs and responds; `pod` gets it. */
bool health_probe_pod(struct health *h, struct parse_pod *pod);

/* Carries out h->remedy, or restarts h->stale_pod. False: it needs the API server, which did not respond. */
bool health_apply_remedy(struct health *h, const char *phase);

/* The kubelet's client certificate; false: nothing that needs it can be asked. */
bool health_certificate(struct health *h);

/* The kubelet and the container runtime, by what they answer and, if they do not, by their units; false: one
 * of them does not run. */
bool health_services(struct health *h);

/* The Node as the API server has it. Where `running` is false, why it is not Ready is known. */
void health_node(struct health *h, bool running);

/* What the pod network's pod makes when it starts, and does not miss later; false: some of it is gone. */
bool health_network(struct health *h);

/* The probe pod at the address that is known, or else health_probe_pod. */
void health_pods(struct health *h);

/* What applications need, from inside the probe pod (probes.h). Only where nothing else was found. */
void health_apps(struct health *h);

/* Checks that pod addresses are free, and sets changed_s, which starts the new-pod test. */
void health_new_pods(struct health *h);

/* Restores the NAT rules of the pods' hostPorts, or reports that they are missing. */
void health_host_ports(struct health *h);

/* Labels the Node for the NetworkPolicy controller, and warns about policies that are not enforced. */
void health_policy(struct health *h);

/* On a master: its etcd member runs. */
void health_etcd(struct health *h);

/* On a master: the controller manager and the scheduler. */
void health_controllers(struct health *h);

/* The name servers. */
void health_names(struct health *h);

/* Sets h->stale_pod to a kube-proxy that lags, or to a DNS pod whose name server is gone. */
void health_stale_pods(struct health *h);

/* The part of health_repair that restarts pods. */
void health_fix_pods(struct exec_ctx *ctx, const struct step *step, struct step_result *result);

#endif
