#include <string.h>

#include "peer/executor/kube/api/api.h"
#include "peer/executor/base/files.h"
#include "peer/executor/checks/drift/explain.h"
#include "peer/executor/checks/drift/files.h"
#include "peer/executor/checks/drift/programs.h"
#include "peer/executor/checks/drift/set_aside.h"
#include "peer/executor/checks/drift/state.h"
#include "peer/executor/checks/drift/objects.h"
#include "peer/executor/host/etcd/disk_priority.h"
#include "peer/executor/host/etcd/quota.h"
#include "peer/executor/checks/health/cause.h"
#include "peer/executor/checks/health/claim_sizes.h"
#include "peer/executor/checks/health/cluster.h"
#include "peer/executor/checks/health/disk.h"
#include "peer/executor/checks/health/probes.h"
#include "peer/executor/host/images/loaded/loaded.h"
#include "peer/executor/host/images/standby.h"
#include "peer/executor/host/images/loaded/salvage.h"
#include "peer/executor/kube/manifest.h"
#include "peer/executor/host/kubeadm/config/custom.h"
#include "peer/executor/apps/loadbalancer/filtering.h"
#include "peer/executor/apps/loadbalancer/floating.h"
#include "peer/executor/host/network/dns.h"
#include "peer/executor/checks/preflight/host.h"
#include "peer/executor/host/firewall/members_only.h"

static void add_hand_edits(const struct exec_ctx *ctx, struct step_result *result)
{
    char names[128];

    custom_status(ctx, names, sizeof(names));
    result->blob = names[0] ? (uint8_t *)strdup(names) : NULL;
    result->blob_bytes = result->blob ? strlen(names) : 0;
}

static void check_dns_redundancy(struct exec_ctx *ctx, struct step_result *result)
{
    const char *remedy = files_exists(ctx, KUBE_ADMIN) ? dns_find_remedy(ctx) : NULL;

    if (remedy)
        probe_add(result, probe_finding(PROBE_DNS_REDUNDANCY, FINDING_WARN,
                                        "cluster DNS depends on one host: if that host fails, pods on the "
                                        "others cannot resolve names",
                                        remedy));
}

int health_look(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    struct health h = {.ctx = ctx, .step = step, .result = result};
    bool proven = strcmp(step->pod_address, step->address) != 0;
    bool certified, runs;

    host_watch(ctx, false, result);
    drift_check_files(ctx, result);
    drift_check_programs(ctx, result);
    drift_check_state(ctx, result);
    certified = health_certificate(&h);
    runs = health_services(&h);
    if (certified)
        health_identify(&h);
    json_auto_t *canary = h.pods ? api_read(ctx, CANARY) : NULL;
    h.canary = canary;
    members_only_follow(ctx, step->node_name, canary);
    if (h.pods)
        filtering_follow(ctx);
    if (runs) {
        health_etcd(&h);
        disk_priority_raise_etcd(ctx);
    }
    if (proven && certified)
        health_node(&h, runs);
    if (proven && runs) {
        health_pods(&h);
        health_host_ports(&h);
        health_controllers(&h);
        health_apps(&h);
        health_new_pods(&h);
        health_policy(&h);
        mounts_check(&h);
    }
    /* The canary changes after the probes, so that a slow Service proxy has until the next check to follow.
     * The other hosts need it also while this one has a fault, or is not verified. */
    if ((h.pods || (proven && runs)) && files_exists(ctx, KUBE_ADMIN))
        cluster_check_writes(&h);
    if (h.pods && files_exists(ctx, KUBE_ADMIN))
        extensions_check(&h, time(NULL));
    if (certified && runs)
        cause_explain(&h);
    if (certified && runs)
        drift_check_objects(ctx, result);
    storage_servers_check(&h);
    newer_copies_check(&h);
    quota_check(ctx, result);
    health_etcd_disk(&h);
    health_names(&h); /* after it: no pod explains this one */
    if (certified && runs) {
        host_compare_registries(ctx, step->node_name, result);
        loaded_check(ctx, step->node_name, result);
        standby_check(ctx, result);
        salvage_note(ctx, NULL);
        check_dns_redundancy(ctx, result);
    }
    result->floating = floating_is_published(ctx, certified && runs);
    if (files_exists(ctx, HEALTH_API_MANIFEST) && !files_exists(ctx, KUBE_CA_KEY))
        probe_add(result, probe_finding(PROBE_HARDENING, FINDING_WARN,
                                        "ca.key is not on this master: backups, restores, upgrades, joins "
                                        "and certificate renewal need it",
                                        "for those, copy it back to " KUBE_PKI "; see docs/security.md"));
    set_aside_check(ctx, result);
    if (h.pods)
        unmanaged_check(&h);
    disk_check(ctx, &result->health.disk);
    if (h.pods)
        claim_sizes_check(ctx, &result->health.disk, time(NULL), result);
    health_soften_ignored(ctx, result);
    add_hand_edits(ctx, result);
    drift_save_proven(ctx, result, proven);
    explain_name_edit(ctx, result);
    result->health.needs_turn = h.stale_pod && !result->text[0];
    json_decref(h.pods);
    json_decref(h.nodes);
    return spawn_canceled() ? err_set(err, KPEER_ECANCELED, "stopped on request") : 0;
}
