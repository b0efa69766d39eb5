/*
 * Keeps names resolving when a host dies and no API server can remove its DNS pod from the Service kube-dns.
 *
 * The DaemonSet coredns-local runs a copy of kubeadm's CoreDNS pod on each host, and kube-dns sends each
 * pod's queries to its own host. The Deployment stays kubeadm's and the user's; the DaemonSet follows it.
 */
#ifndef KPEER_NETWORK_DNS_H
#define KPEER_NETWORK_DNS_H

#include "peer/executor/kube/apps_look.h"

#define DNS_LOCAL "coredns-local"

/* The switch: a Service, because Services are watched anyway. DNS_ENABLE creates the same. */
#define DNS_SWITCH_YAML                                                                                      \
    "---\napiVersion: v1\nkind: Service\nmetadata: {name: " DNS_LOCAL ", namespace: kube-system}\n"          \
    "spec: {clusterIP: None, selector: {app: " DNS_LOCAL "}}\n"
#define DNS_ENABLE "kubectl -n kube-system create service clusterip " DNS_LOCAL " --clusterip=None"

#define DNS_BUDGETS         "/apis/policy/v1/namespaces/kube-system/poddisruptionbudgets"
#define DNS_ENDPOINTS_WATCH "/api/v1/namespaces/kube-system/endpoints?fieldSelector=metadata.name%3Dkube-dns"

/* A part of STEP_APPS. */
int dns_keep(struct apps_look *l, struct err *err);

/* For a master's health check: the next step if losing one host takes DNS from the others; else NULL. */
const char *dns_find_remedy(struct exec_ctx *ctx);

/* ---- pure; public for the tests ---- */

enum dns_routing {
    DNS_ANY_HOST,
    DNS_ONLY_OWN_HOST,   /* internalTrafficPolicy: Local */
    DNS_PREFER_OWN_HOST, /* trafficDistribution: PreferSameNode */
};

/* l->items: the Nodes. `endpoints`: those of kube-dns. */
enum dns_routing dns_choose_routing(const struct apps_look *l, const json_t *endpoints);

/* The merge patch that gives kube-dns this routing; NULL if it has it, or one of the user's. */
json_t *dns_routing_patch(const json_t *service, enum dns_routing routing);

/* The DaemonSet for this Deployment; NULL if there is to be none. */
json_t *dns_daemonset(const json_t *deployment);

/* Then there is no DaemonSet either. */
bool dns_breaks_budget(const json_t *daemonset, const json_t *budget);

/* Whether the Deployment's current pods have replaced the old ones and work. Only then are they copied. */
bool dns_is_rolled_out(const json_t *deployment);

/* A single Node needs no DaemonSet. But it keeps one until the Deployment has a ready pod there: those pods
 * may all have been on a lost master. `daemonset` is NULL if there is none. */
bool dns_needs_copies(const json_t *nodes, const json_t *daemonset, const json_t *endpoints);

/* A new cluster needs its CPUs for its first application, so the DaemonSet comes a little later. */
bool dns_is_new(const json_t *deployment, int64_t now_s);

/* Whether these ready endpoints of kube-dns are all on one of several Nodes, or include the only master. */
bool dns_depends_on_one_host(const json_t *nodes, const json_t *endpoints);

#endif
