#include "peer/config/config_check.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "discovery/places.h"
#include "peer/base/location.h"
#include "peer/config/config_near.h"
#include "peer/config/config_report.h"
#include "protocol/base/address.h"
#include "protocol/base/mem.h"
#include "protocol/check/probe.h"
#include "protocol/check/check.h"
#include "protocol/check/ranges.h"

#define POD_PREFIX_MIN     8  /* kubeadm takes at most 2^16 ranges of a host */
#define SERVICE_PREFIX_MIN 12 /* the API server takes at most 2^20 services, */
#define SERVICE_PREFIX_MAX 28 /* and kubeadm no less than ten */

/* Puts the place of a setting before the error, if the file has it: of two the first that stands there. */
static int at_line(const struct config *cfg, const char *key, const char *other, int code, struct err *err)
{
    size_t i = (size_t)(config_find_key(key) - config_schema);

    if (!code)
        return 0;
    if (cfg->origin[i] == CONFIG_FROM_FILE && cfg->line[i] && cfg->file[0])
        err_wrap(err, "%s:%u", cfg->file, (unsigned)cfg->line[i]);
    else if (cfg->origin[i] == CONFIG_FROM_KUBEADM)
        err_wrap(err, "kubeadm.yaml: networking");
    else if (other)
        at_line(cfg, other, NULL, code, err);
    return code;
}

/* Each host gets a range of pod_cidr, which cannot be changed once there is a cluster. */
static int check_pod_range(const struct config *cfg, const struct network *pods, struct err *err)
{
    uint32_t room = check_pod_ranges(cfg->pod_cidr);
    unsigned prefix = pods->prefix;

    if (pods->prefix < POD_PREFIX_MIN)
        return err_set(err, KPEER_EINVAL, "pod_cidr %s is larger than kubeadm allows (try a /16)",
                       cfg->pod_cidr);
    if (room >= (cfg->expect ? cfg->expect : 1))
        return 0;
    if (prefix > CHECK_POD_PREFIX)
        prefix = CHECK_POD_PREFIX;
    while (prefix > POD_PREFIX_MIN && (uint64_t)1 << (CHECK_POD_PREFIX - prefix) < cfg->expect)
        prefix--;
    return err_set(err, KPEER_EINVAL,
                   "pod_cidr %s has room for %u host%s, and %u %s expected: each takes a /%d (try a /%u)",
                   cfg->pod_cidr, room, room == 1 ? "" : "s", cfg->expect ? cfg->expect : 1,
                   cfg->expect > 1 ? "are" : "is", CHECK_POD_PREFIX, prefix);
}

static int check_services(const struct config *cfg, const struct network *services, struct err *err)
{
    if (services->prefix >= SERVICE_PREFIX_MIN && services->prefix <= SERVICE_PREFIX_MAX)
        return 0;
    return err_set(err, KPEER_EINVAL, "service_cidr %s is too %s for Kubernetes (try a /%d)",
                   cfg->service_cidr, services->prefix < SERVICE_PREFIX_MIN ? "large" : "small",
                   services->prefix < SERVICE_PREFIX_MIN ? SERVICE_PREFIX_MIN : SERVICE_PREFIX_MAX);
}

void config_choose_ranges(struct config *cfg)
{
    struct nic_table nics;
    struct host_nets nets;
    const struct host_nets *host = &nets;

    if (config_has_state(cfg, "agent/cluster") || nic_list(NULL, &nics, NULL))
        return;
    places_networks(&nics, NULL, &nets);
    if (config_origin_of(cfg, "pod_cidr") == CONFIG_FROM_DEFAULT)
        mem_copy_text(cfg->pod_cidr, sizeof cfg->pod_cidr,
                      ranges_choose(RANGES_PODS, cfg->service_cidr, &host, 1));
    if (config_origin_of(cfg, "service_cidr") == CONFIG_FROM_DEFAULT)
        mem_copy_text(cfg->service_cidr, sizeof cfg->service_cidr,
                      ranges_choose(RANGES_SERVICES, cfg->pod_cidr, &host, 1));
}

/* A default range gives way to a host's network inside it, but not to a wider subnet that the user named. */
static bool is_in_the_way(const struct config *cfg, const char *key, const char *range, const char *network)
{
    struct network outer, inner;

    return check_cidr_overlap(network, range) &&
           (config_origin_of(cfg, key) != CONFIG_FROM_DEFAULT || network_parse(range, &outer, NULL) ||
            network_parse(network, &inner, NULL) || inner.prefix < outer.prefix);
}

/* The hosts' own network must be neither the pods' nor the services'. */
static int check_hosts_network(const struct config *cfg, const char *what, const char *network,
                               struct err *err)
{
    const char *clash = is_in_the_way(cfg, "pod_cidr", cfg->pod_cidr, network)           ? "pod_cidr"
                        : is_in_the_way(cfg, "service_cidr", cfg->service_cidr, network) ? "service_cidr"
                                                                                         : NULL;

    if (!clash)
        return 0;
    struct host_nets nets = {.net_count = 1};
    mem_clip_text(nets.net[0], sizeof nets.net[0], network);
    const char *range = *clash == 'p' ? cfg->pod_cidr : cfg->service_cidr;
    const char *spare = ranges_choose(range, *clash == 'p' ? cfg->service_cidr : cfg->pod_cidr,
                                      &(const struct host_nets *){&nets}, 1);
    err_set(err, KPEER_EINVAL, "%s %s is within %s %s: the hosts need a network of their own", what, network,
            clash, range);
    return spare == range ? KPEER_EINVAL : err_hint(err, "set %s: %s in /etc/kpeer/kpeer.yaml", clash, spare);
}

int config_check_ranges(const struct config *cfg, struct err *err)
{
    if (!check_cidr_overlap(cfg->pod_cidr, cfg->service_cidr))
        return 0;
    err_set(err, KPEER_EINVAL, "pod_cidr %s and service_cidr %s overlap", cfg->pod_cidr, cfg->service_cidr);
    return at_line(cfg, "pod_cidr", "service_cidr", KPEER_EINVAL, err);
}

static int config_check_pool(const struct config *cfg, struct err *err)
{
    struct ipset pool = {.count = 0};
    int code = 0;

    for (size_t i = 0; !code && i < cfg->executor.pool_count; i++)
        code = at_line(cfg, "load_balancer_ips", NULL, ipset_add(&pool, cfg->executor.pool[i], err), err);
    return code;
}

static int check_networks(const struct config *cfg, struct err *err)
{
    struct network pods, services;
    int code = network_parse(cfg->pod_cidr, &pods, err);

    if (!code)
        code = network_parse(cfg->service_cidr, &services, err);
    if (!code)
        code = config_check_ranges(cfg, err);
    if (!code && pods.address.n != services.address.n)
        code = at_line(cfg, "pod_cidr", "service_cidr",
                       err_set(err, KPEER_EINVAL,
                               "pod_cidr %s and service_cidr %s must both be IPv4, or both IPv6",
                               cfg->pod_cidr, cfg->service_cidr),
                       err);
    if (!code && pods.address.n == 4)
        code = at_line(cfg, "pod_cidr", "expect", check_pod_range(cfg, &pods, err), err);
    if (!code && services.address.n == 4)
        code = at_line(cfg, "service_cidr", NULL, check_services(cfg, &services, err), err);
    if (!code && cfg->subnet[0])
        code = at_line(cfg, "subnet", "pod_cidr", check_hosts_network(cfg, "subnet", cfg->subnet, err), err);
    /* An invited host gets its seeds as flags, before it knows the cluster's ranges. */
    bool may_be_invited = config_origin_of(cfg, "seeds") == CONFIG_FROM_FLAG ||
                          config_origin_of(cfg, "seeds") == CONFIG_FROM_ENVIRONMENT;
    for (size_t i = 0; !code && !may_be_invited && i < cfg->seed_count; i++) {
        char host[STEP_CIDR_BYTES + 8];

        snprintf(host, sizeof host, strchr(cfg->seeds[i].address, ':') ? "%s/128" : "%s/32",
                 cfg->seeds[i].address);
        code = at_line(cfg, "seeds", "pod_cidr", check_hosts_network(cfg, "seed", host, err), err);
    }
    return code ? code : config_check_pool(cfg, err);
}

/* ---- checks to ignore ---- */

#define CHECK_NAMES_MAX 160

/* Of kubeadm, besides those that one of kpeer's checks stands for. */
static const char *const kubeadm_names[] = {"all",
                                            "ImagePull",
                                            "IPVSProxierCheck",
                                            "IsDockerSystemdCheck",
                                            "ExternalEtcdVersion",
                                            "Service-Docker",
                                            "Firewalld",
                                            "ContainerRuntimeVersion",
                                            "CoreDNSUnsupportedPlugins"};

/* Of the faults without a probe, the agent accepts the warnings of a host's own checks. */
static bool names_probe(const char *name, enum probe_id id)
{
    const struct probe *probe = &probes[id];
    bool is_named = strcasecmp(name, probe->check) == 0;

    if (id < PROBE_LOGS)
        return probe->flags && (is_named || strcasecmp(name, TEXTF("health-%s", probe->check)) == 0);
    if (id == PROBE_END_OF_SUPPORT || id == PROBE_RUNTIME_SUPPORT)
        return is_named;
    return is_named && (probe->flags & PROBE_WARNS) &&
           (probe->source == CONDITION_HEALTH || probe->source == CONDITION_PREFLIGHT);
}

/* Whether a check has this name; those of ports, files and folders end in which one it is. *near: the name
 * that was meant, where one is near. */
static bool is_check(const char *name, const char **near)
{
    static const char *const prefixes[] = {"Port-",        "FileExisting-", "FileAvailable-",
                                           "FileContent-", "DirAvailable-", "Service-"};
    const char *all[CHECK_NAMES_MAX];
    size_t n = COUNT_OF(kubeadm_names);

    memcpy(all, kubeadm_names, sizeof kubeadm_names);
    while (n < COUNT_OF(all) && (all[n] = executor_check_name(n - COUNT_OF(kubeadm_names))) != NULL)
        n++;
    for (size_t i = 0; i < n; i++)
        if (strcasecmp(name, all[i]) == 0)
            return true;
    for (size_t i = 0; i < COUNT_OF(prefixes); i++)
        if (strncasecmp(name, prefixes[i], strlen(prefixes[i])) == 0 && name[strlen(prefixes[i])])
            return true;
    for (enum probe_id id = 0; id < PROBE_COUNT; id++)
        if (names_probe(name, id))
            return true;
    *near = config_nearest(name, all, n);
    return false;
}

/* A name that none is near may be of a newer kubeadm, and so may a short one. */
static int check_ignored(const struct config *cfg, struct err *err)
{
    for (size_t i = 0; i < cfg->executor.ignore_count; i++) {
        const char *name = cfg->executor.ignore[i], *near = NULL;

        if (!is_check(name, &near) && near && strlen(name) > 3)
            return err_set(err, KPEER_EINVAL,
                           "ignore_preflight: no check is called \"%s\": did you mean \"%s\"?", name, near);
    }
    return 0;
}

/* ---- single values ---- */

int config_check_values(const struct config *cfg, struct err *err)
{
    struct executor_config executor;

    config_for_executor(cfg, &executor);
    if (executor_check_settings(&executor, err))
        return err->code = KPEER_EINVAL;
    return check_ignored(cfg, err) ? err->code : config_check_pool(cfg, err);
}

static const char *find_surprise(const struct config *cfg, const struct config_key *key)
{
    json_auto_t *value = config_report_value(cfg, key);

    if (cfg->has_capital_m[key - config_schema])
        return "M means minutes; for a month, write 30d";
    if (strcmp(key->key, "backup.keep") == 0 && cfg->executor.backup_keep == 0)
        return "0 turns automatic backups off";
    if (cfg->origin[key - config_schema] == CONFIG_FROM_ENVIRONMENT && json_is_string(value) &&
        (key->is_secret || location_has_login(json_string_value(value))))
        return "all users can read the variables of a service; use kpeer config set for a secret";
    return NULL;
}

size_t config_warn(const struct config *cfg)
{
    const char *text = NULL;
    size_t count = 0;

    for (size_t i = 0; i < config_schema_count; i++)
        if (cfg->origin[i] > CONFIG_FROM_CLUSTER && (text = find_surprise(cfg, &config_schema[i])) != NULL)
            count += fprintf(stderr, "kpeer: warning: %s: %s\n", config_schema[i].key, text) > 0;
    for (size_t i = 0; i < cfg->executor.ignore_count; i++)
        if (!is_check(cfg->executor.ignore[i], &text))
            count += fprintf(stderr, "kpeer: warning: ignore_preflight: kpeer knows no check \"%s\"\n",
                             cfg->executor.ignore[i]) > 0;
    return count;
}

/* ---- all of them ---- */

/* A port that Kubernetes listens on, on every host or a master. */
static int check_port(const char *key, uint16_t port, struct err *err)
{
    static const struct {
        uint16_t port;
        const char *whose;
    } taken[] = {{2379, "etcd"},           {2380, "etcd"},         {2381, "etcd"},
                 {6443, "the API server"}, {10248, "the kubelet"}, {10249, "kube-proxy"},
                 {10250, "the kubelet"},   {10256, "kube-proxy"},  {10257, "the controller manager"},
                 {10259, "the scheduler"}};

    for (size_t i = 0; i < COUNT_OF(taken); i++)
        if (taken[i].port == port)
            return err_set(err, KPEER_EINVAL, "%s %u is the port of %s: choose another", key, port,
                           taken[i].whose);
    return 0;
}

/* UDP, which Flannel's tunnel needs for itself. */
static int check_tunnel(const struct config *cfg, const char *key, uint16_t port, struct err *err)
{
    const char *backend = cfg->executor.flannel_backend;
    uint16_t tunnel = cfg->executor.flannel_port    ? cfg->executor.flannel_port
                      : strcmp(backend, "udp") == 0 ? 8285
                                                    : 8472;

    if (port != tunnel || cfg->executor.cni == CNI_SETTING_NONE)
        return 0;
    return err_set(err, KPEER_EINVAL, "%s %u is the port of Flannel's tunnel: choose another", key, port);
}

static int check_ports(const struct config *cfg, struct err *err)
{
    int code = at_line(cfg, "port", NULL, check_port("port", cfg->port, err), err);

    if (!code)
        code = at_line(cfg, "port", "flannel.port", check_tunnel(cfg, "port", cfg->port, err), err);
    if (!code)
        code = at_line(cfg, "multicast.port", "flannel.port",
                       check_tunnel(cfg, "multicast.port", cfg->multicast_port, err), err);
    if (!code && cfg->metrics.port)
        code = at_line(cfg, "metrics", NULL, check_port("metrics: port", cfg->metrics.port, err), err);
    if (!code && cfg->metrics.port == cfg->port)
        code =
            err_set(err, KPEER_EINVAL, "metrics and port are both %u: choose another for metrics", cfg->port);
    return code;
}

/* What is kept there is removed with the folder, and the socket's address has an end. */
static int check_folders(const struct config *cfg, struct err *err)
{
    char path[108];

    if (cfg->state_dir[strspn(cfg->state_dir, "/")] == '\0')
        return at_line(
            cfg, "state_dir", NULL,
            err_set(err, KPEER_EINVAL, "state_dir / is the whole disk: a dedicated directory is needed"),
            err);
    return at_line(cfg, "run_dir", NULL, config_socket_path(cfg, path, err), err);
}

int config_check(const struct config *cfg, struct err *err)
{
    int code = check_networks(cfg, err);

    if (!code)
        code = check_folders(cfg, err);

    if (!code)
        code = at_line(cfg, "ignore_preflight", NULL, check_ignored(cfg, err), err);
    return code ? code : check_ports(cfg, err);
}

int config_check_start(const struct config *cfg, struct err *err)
{
    return config_has_state(cfg, "agent/cluster") ? 0 : config_check(cfg, err);
}
