#include <arpa/inet.h>
#include <ifaddrs.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/base/system/dial.h"
#include "peer/executor/checks/preflight/check.h"
#include "peer/executor/checks/preflight/host.h"
#include "peer/executor/cluster/adoption/adoption.h"
#include "peer/executor/cluster/adoption/limits.h"
#include "peer/executor/host/adoption/facts.h"
#include "peer/executor/host/images/program.h"
#include "peer/executor/host/kubeadm/config/edits.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/host/node/foreign.h"
#include "peer/executor/host/node/original.h"
#include "peer/executor/host/node/services.h"
#include "peer/executor/kube/api/access.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/manifest.h"
#include "protocol/base/mem.h"

static void put_text(json_t *object, const char *key, const char *text)
{
    if (text[0])
        json_object_set_new(object, key, json_string(text));
}

static int check_installer(struct exec_ctx *ctx, struct err *err)
{
    struct check_run run = check_begin(ctx, STEP_ROLE_WORKER, NULL, NULL);

    if (ctx->cfg->is_adopted || (!ctx->dry_run && (run.member || run.own_half)))
        return err_set(err, KPEER_ESTATE, "kpeer already manages this host");
    struct foreign_cluster found = foreign_find(ctx);
    if (found.kind == FOREIGN_DISTRIBUTION || found.kind == FOREIGN_KUBELET) {
        err_set(err, KPEER_EREFUSED, "cannot adopt this %s cluster: it was not made with kubeadm",
                found.name);
        return err_hint(err,
                        "create a cluster on other hosts with `sudo kpeer up`, and move the applications");
    }
    if (files_lexists(ctx, KUBE_KUBELET))
        return 0;
    err_set(err, KPEER_ENOTFOUND, "there is nothing to adopt: this host is in no cluster");
    return err_hint(err, "to create or join one, repeat the command without --adopt");
}

/* ---- this host ---- */

/* The address from which a worker reaches the master; empty: it has none. */
static void find_source(struct exec_ctx *ctx, const struct adoption_facts *facts,
                        char out[static STEP_ADDRESS_BYTES])
{
    char *host = TEXTF("%s", facts->server);
    char master[ADDRESS_TEXT_BYTES];

    (void)text_split(host, ':');
    uint32_t source = dial_resolve(ctx, host, master) ? dial_source(master) : 0;
    if (!source || !inet_ntop(AF_INET, &source, out, STEP_ADDRESS_BYTES))
        out[0] = '\0';
}

/* Without --node-ip, only the Node knows which address the kubelet has chosen. */
static void find_address(struct exec_ctx *ctx, const struct adoption_facts *facts, const char *reported,
                         char out[static STEP_ADDRESS_BYTES])
{
    char source[STEP_ADDRESS_BYTES] = "";

    if (facts->address[0]) {
        mem_clip_text(out, STEP_ADDRESS_BYTES, facts->address);
        return;
    }
    if (strcmp(reported, ADOPTION_NAT_ADDRESS) == 0)
        find_source(ctx, facts, source);
    if (original_has_address(source))
        mem_clip_text(out, STEP_ADDRESS_BYTES, source);
    else
        mem_clip_text(out, STEP_ADDRESS_BYTES, original_has_address(reported) ? reported : "");
}

/* The kubelet has chosen the interface with the default route, and the cluster is on another one. */
static void add_node_ip(const struct adoption_subject *s, json_t *plan)
{
    if (!adoption_is_misaddressed(s))
        return;
    put_text(plan, "node_ip", s->address);
    json_array_append_new(
        json_object_get(plan, "symptoms"),
        json_pack("{s:s,s:s}", "text",
                  TEXTF("the Node has the address %s, but the cluster uses %s", s->reported, s->address),
                  "cure", TEXTF("give the kubelet --node-ip=%s, and restart it", s->address)));
}

/* host_facts names the first runtime that has a socket. With Docker, that is its containerd. */
static const char *name_runtime(const struct exec_ctx *ctx, const struct facts *host)
{
    const char *unit = services_runtime(ctx);

    return strcmp(unit, "containerd") == 0 ? host->runtime : unit;
}

/* Discovery must choose the Node's address. On an interface with several, only a subnet can select it. After
 * a change of address, the interface is the one in the former network; if there is none, discovery decides.
 */
static void pin_address(const char *address, json_t *settings)
{
    struct ifaddrs *all = NULL;
    struct in_addr wanted;
    const char *link = "";
    size_t count = 0;

    if (inet_pton(AF_INET, address, &wanted) != 1 || getifaddrs(&all) != 0)
        return;
    for (const struct ifaddrs *a = all; a; a = a->ifa_next) {
        const struct sockaddr_in *own = (const void *)a->ifa_addr;
        const struct sockaddr_in *mask = (const void *)a->ifa_netmask;

        if (!own || !mask || own->sin_family != AF_INET)
            continue;
        bool is_beside = ((own->sin_addr.s_addr ^ wanted.s_addr) & mask->sin_addr.s_addr) == 0;
        if (own->sin_addr.s_addr == wanted.s_addr || (is_beside && !link[0]))
            link = a->ifa_name;
    }
    for (const struct ifaddrs *a = all; a; a = a->ifa_next)
        if (a->ifa_addr && a->ifa_addr->sa_family == AF_INET && strcmp(a->ifa_name, link) == 0)
            count++;
    if ((count > 1 || strchr(link, ':')) && original_has_address(address))
        put_text(settings, "subnet", TEXTF("%s/32", address));
    else
        put_text(settings, "interface", link);
    freeifaddrs(all);
}

/* kpeer then changes nothing on the host or in its pod network, unless it is asked to. */
static void add_cautious_settings(json_t *settings, json_t *shared)
{
    put_text(settings, "fix", "false");
    put_text(settings, "hostnames", "keep");
    put_text(settings, "cni", "none");
    put_text(shared, "services", "false");
    put_text(shared, "volumes", "false");
}

/* ---- the control plane ---- */

static const char *const calico_pools[] = {"/apis/crd.projectcalico.org/v1/ippools",
                                           "/apis/projectcalico.org/v3/ippools"};

/* Calico assigns addresses itself, so its tutorials often give kubeadm no pod range. */
static void add_pod_range(const struct exec_ctx *ctx, const json_t *manager_flags, json_t *settings)
{
    const char *range = edits_flag_value(manager_flags, "cluster-cidr");
    json_auto_t *pools = NULL;

    for (size_t i = 0; i < COUNT_OF(calico_pools) && !range[0] && !pools; i++)
        pools = api_read_as_admin(ctx, calico_pools[i]);
    json_each_while (pool, json_object_get(pools, "items"), !range[0])
        if (!jpath_flag(pool, "spec.disabled") && !strchr(jpath_text(pool, "spec.cidr"), ':'))
            range = jpath_text(pool, "spec.cidr");
    put_text(settings, "pod_cidr", range);
}

/* By default, Cilium ignores kubeadm's range and uses 10.0.0.0/8. That contains the Services' range, so it
 * cannot be pod_cidr. */
static void add_cilium_range(const struct exec_ctx *ctx, json_t *plan)
{
    json_auto_t *config = api_read_as_admin(ctx, API_SYSTEM "/configmaps/cilium-config");
    const char *range = jpath_text(config, "data.cluster-pool-ipv4-cidr");

    if (jpath_is(config, "data.ipam", "cluster-pool") && !jpath_is(plan, "settings.pod_cidr", range))
        put_text(plan, "other_pod_range", range);
}

static void add_control_plane(const struct exec_ctx *ctx, json_t *plan, json_t *settings)
{
    json_auto_t *api = adoption_read_pod(ctx, "kube-apiserver");
    json_auto_t *manager = adoption_read_pod(ctx, "kube-controller-manager");
    json_auto_t *api_flags = edits_flags(api);
    json_auto_t *manager_flags = edits_flags(manager);
    const char *image = jpath_text(edits_container(api), "image");
    const char *name = strstr(image, "/kube-apiserver");

    put_text(plan, "version", adoption_find_version(api));
    put_text(settings, "role", "master");
    put_text(settings, "service_cidr", edits_flag_value(api_flags, "service-cluster-ip-range"));
    add_pod_range(ctx, manager_flags, settings);
    add_cilium_range(ctx, plan);
    if (name && !text_after(image, "registry.k8s.io/") && !text_after(image, "k8s.gcr.io/"))
        put_text(settings, "image_repository", TEXTF("%.*s", (int)(name - image), image));
}

/* The settings were lost with kpeer's state, but the cluster has the repository in a Secret. */
static void add_repository(struct exec_ctx *ctx, json_t *shared)
{
    json_auto_t *stored = NULL;

    if (access_read_secret(ctx, API_QUICK, PROBE_PATH "/secrets/kpeer-backup", "backup.json", &stored,
                           &(struct err){0}) != 0)
        return;
    put_text(shared, "backup.repository", jpath_text(stored, "location"));
    if (text_after(jpath_text(stored, "credentials"), EXECUTOR_SECRET))
        put_text(shared, "backup.credentials_file", jpath_text(stored, "credentials"));
}

static void add_nodes(const json_t *nodes, json_t *plan)
{
    json_t *names = json_array();

    json_each (node, json_object_get(nodes, "items"))
        json_array_append(names, jpath_at(node, "metadata.name"));
    json_object_set_new(plan, "nodes", names);
}

/* A cluster that kpeer has moved or restored is still reached at the address that it was created with. */
static void keep_endpoint(const struct exec_ctx *ctx, char address[static STEP_ADDRESS_BYTES])
{
    cleanup_free char *rules = files_text(ctx, KUBE_WAY_RULES);
    const char *rule = rules ? strstr(rules, "-A KPEER-API -d ") : NULL;

    if (rule)
        (void)sscanf(rule, "-A KPEER-API -d %15[0-9.]", address);
}

/* ---- the steps ---- */

/* Other hosts cannot adopt or join while a firewall blocks kpeer's own port. */
static json_t *find_firewall_advice(struct exec_ctx *ctx, struct step_result *result)
{
    const struct executor_config *cfg = ctx->cfg;
    struct executor_config telling = *cfg;
    struct check_run run = check_begin(ctx, STEP_ROLE_WORKER, NULL, result->findings);
    const char *port = TEXTF("%u", cfg->port);
    bool is_blocked = false;

    telling.tell_firewall = true;
    ctx->cfg = &telling;
    run.check = &check_firewall;
    check_firewall.look(&run);
    ctx->cfg = cfg;
    for (size_t i = 0; i < run.count; i++)
        is_blocked |= run.findings[i].level != FINDING_GREEN && strstr(run.findings[i].next, port);
    return is_blocked ? json_integer(cfg->port) : NULL;
}

static json_t *make_plan(struct exec_ctx *ctx, const struct adoption_facts *facts, const char *address)
{
    json_t *settings = json_pack("{s:s}", "name", facts->name);
    json_t *shared = json_object();
    json_t *plan =
        json_pack("{s:b,s:s,s:s,s:b,s:o,s:o,s:o}", "master", facts->is_master, "address", address, "ca_hash",
                  facts->ca_hash, "made_by_kpeer", facts->was_made_by_kpeer, "settings", settings,
                  "cluster_settings", shared, "symptoms", adoption_find_symptoms(ctx, facts));
    char built_at[STEP_ADDRESS_BYTES];
    char network[CNI_NAME_BYTES];

    cni_first_file(ctx, network);
    put_text(plan, "network", network);
    put_text(plan, "server", facts->server);
    pin_address(address, settings);
    if (!facts->was_made_by_kpeer)
        add_cautious_settings(settings, shared);
    if (!facts->is_master) {
        json_object_clear(shared);
        return plan;
    }
    if (!facts->was_made_by_kpeer) /* There is no earlier group to wait for. */
        put_text(settings, "expect", "1");
    add_control_plane(ctx, plan, settings);
    add_repository(ctx, shared);
    mem_clip_text(built_at, sizeof built_at, address);
    keep_endpoint(ctx, built_at);
    put_text(plan, "endpoint_address", built_at);
    return plan;
}

int adoption_plan(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    char address[STEP_ADDRESS_BYTES];
    struct adoption_facts facts;
    struct facts host;

    (void)step;
    if (!ctx->cfg->by_command)
        return err_set(err, KPEER_EREFUSED, "only a command can adopt this host");
    int code = check_installer(ctx, err);
    code = code ? code : adoption_read_facts(ctx, &facts, err);
    code = code ? code : host_facts(ctx, &host, err);
    if (code)
        return code;
    json_auto_t *node = api_read(ctx, API_NODE(facts.name));
    json_auto_t *nodes = facts.is_master ? api_read_as_admin(ctx, API_NODES) : NULL;
    const json_t *internal = jpath_find(jpath_at(node, "status.addresses"), "type", "InternalIP");
    const char *reported = jpath_text(internal, "address");
    find_address(ctx, &facts, reported, address);
    const struct adoption_subject subject = {&facts, &host, address, reported, node, nodes};
    code = adoption_check_limits(ctx, &subject, err);
    if (code)
        return code;
    json_auto_t *plan = make_plan(ctx, &facts, address);
    add_node_ip(&subject, plan);
    put_text(plan, "runtime", name_runtime(ctx, &host));
    json_object_set_new(plan, "can_restore_etcd",
                        json_boolean(image_program_is_possible(ctx, host.kubernetes_version)));
    json_object_set_new(plan, "blocked_port", find_firewall_advice(ctx, result));
    json_object_set_new(plan, "packages", adoption_find_missing_tools(ctx));
    add_nodes(nodes, plan);
    result->blob = (uint8_t *)json_dumps(plan, JSON_COMPACT);
    if (!result->blob)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    result->blob_bytes = strlen((const char *)result->blob);
    return 0;
}
