#include "peer/executor/host/kubeadm/config/needs.h"

#include <fnmatch.h>
#include <string.h>

#include "peer/executor/base/formats/yamljson.h"
#include "peer/executor/host/kubeadm/config/edits.h"
#include "peer/executor/host/kubeadm/config/fields.h"
#include "peer/executor/host/kubeadm/config/problems.h"
#include "peer/executor/host/network/cni.h"
#include "protocol/base/address.h"
#include "protocol/base/mem.h"

#define KUBELET "KubeletConfiguration."
#define PROXY   "KubeProxyConfiguration."
#define CLUSTER "ClusterConfiguration."
#define API     "kube-apiserver"
#define MANAGER "kube-controller-manager"

#define REMOVE      "remove this field"
#define ANY_ADDRESS "0.0.0.0|::"
#define ANY_PORT    "@(0.0.0.0|127.0.0.1|localhost|?::?|)?(:+([0-9]))"
#define NOT_FALSE   "!(0|f|false)"
#define PER_HOST    "all hosts get this value"
#define PER_MASTER  "all masters get this value"

enum severity { WARNING, ERROR, ERROR_WITH_FLANNEL };

struct need {
    const char *name;
    const char *allowed; /* alternatives of an extended fnmatch pattern */
    enum severity severity;
    const char *consequence;
};

static const struct {
    struct need need; /* of KIND.PATH */
    const char *hint;
} fields[] = {
    {{"InitConfiguration.skipPhases", "[[]*", ERROR, "it must be a list"}, "write it as [PHASE]"},
    {{"InitConfiguration.skipPhases", "!([[]*addon/kube-proxy*)", ERROR_WITH_FLANNEL,
      "Flannel needs kube-proxy"},
     "remove that phase, or set cni: none in kpeer.yaml and install your own pod network"},
    {{CLUSTER "proxy.disabled", "false", ERROR_WITH_FLANNEL, "Flannel needs kube-proxy"},
     REMOVE ", or set cni: none in kpeer.yaml and install your own pod network"},
    {{CLUSTER "dns.disabled", "false", WARNING, "the DNS check fails until you install a replacement"},
     REMOVE},
    {{KUBELET "address", ANY_ADDRESS, ERROR, PER_HOST}, REMOVE},
    {{KUBELET "port", "0|10250", ERROR, "kpeer opens and checks port 10250"}, REMOVE},
    {{KUBELET "healthzPort", "10248", ERROR, "kpeer checks the kubelet at 127.0.0.1:10248"}, REMOVE},
    {{KUBELET "healthzBindAddress", ANY_ADDRESS "|127.0.0.1|localhost", ERROR,
      "kpeer checks the kubelet at 127.0.0.1:10248"},
     REMOVE},
    {{KUBELET "enableServer", "true", ERROR, "the API server and kpeer need port 10250"}, REMOVE},
    {{KUBELET "registerNode", "true", ERROR, "no host would become a Node"}, REMOVE},
    {{KUBELET "runOnce", "false", ERROR, "the kubelet would exit"}, REMOVE},
    {{KUBELET "resolvConf", "/etc/resolv.conf|/etc/kpeer/resolv.conf|*/run/systemd/resolve/resolv.conf",
      ERROR, "kpeer overrides it with --resolv-conf"},
     FIELDS_RESOLV_HINT},
    {{KUBELET "providerID", "", WARNING, PER_HOST}, "set --provider-id in /etc/default/kubelet"},
    {{KUBELET "podCIDR", "", WARNING, "a kubelet in a cluster ignores it"}, "set networking.podSubnet"},
    {{KUBELET "rotateCertificates", "true", WARNING, "kubeadm always enables it"}, REMOVE},
    {{KUBELET "enableDebuggingHandlers", "true", WARNING, "kubectl logs, exec and kpeer verify fail"},
     REMOVE},
    {{KUBELET "podLogsDir", "/var/log/pods?(/)", WARNING, "kpeer cannot report why a system pod fails"},
     REMOVE},
    {{KUBELET "tlsCertFile", "", WARNING, "kpeer does not copy it"},
     "put it on every host, and set serverTLSBootstrap: false"},
    {{KUBELET "authentication.x509.clientCAFile", KUBE_CA_CERT, WARNING, "kpeer does not copy it"},
     "put it on every host, with the cluster's CA in it"},
    {{PROXY "mode", "iptables|ipvs|nftables|userspace", ERROR, "kube-proxy has no such mode"},
     "use iptables or nftables"},
    {{PROXY "bindAddress", ANY_ADDRESS "|127.0.0.1", WARNING, PER_HOST}, REMOVE},
    {{PROXY "metricsBindAddress", ANY_PORT, WARNING, PER_HOST}, "use 0.0.0.0"},
    {{PROXY "healthzBindAddress", "@(0.0.0.0|127.0.0.1|?::?)?(:10256)", WARNING,
      "floating addresses need 127.0.0.1:10256"},
     REMOVE},
    {{PROXY "hostnameOverride", "", WARNING, "kubeadm overrides it with each Node's name"}, REMOVE},
    {{PROXY "clientConnection.kubeconfig", "/var/lib/kube-proxy/kubeconfig.conf", ERROR,
      "kube-proxy's pod has no such file"},
     REMOVE},
};

static const struct {
    const char *component;
    struct need need;
} flags[] = {
    {API, {"anonymous-auth", NOT_FALSE, ERROR, "its probes and joining hosts are anonymous"}},
    {API, {"bind-address", ANY_ADDRESS, ERROR, "kpeer needs it on 127.0.0.1 and each master's address"}},
    {API, {"enable-bootstrap-token-auth", NOT_FALSE, ERROR, "no host could join"}},
    {API,
     {"authorization-mode", "*Node*RBAC*|*RBAC*Node*|*AlwaysAllow*", ERROR, "kubeadm needs Node and RBAC"}},
    {API, {"allow-privileged", NOT_FALSE, ERROR, "kube-proxy is privileged"}},
    {API, {"client-ca-file", KUBE_CA_CERT, WARNING, "it must contain the cluster's CA"}},
    {API, {"tls-cert-file", KUBE_PKI "/apiserver.crt", WARNING, "hosts trust only the cluster's CA"}},
    {MANAGER, {"allocate-node-cidrs", NOT_FALSE, ERROR_WITH_FLANNEL, "Flannel needs each Node's podCIDR"}},
    {MANAGER,
     {"controllers", "?(*,)bootstrap?(-)signer*", WARNING, "joining hosts may need bootstrapsigner"}},
    {MANAGER, {"bind-address", ANY_ADDRESS "|127.0.0.1", WARNING, PER_MASTER}},
    {MANAGER, {"leader-elect", NOT_FALSE, WARNING, "that is unsafe with several masters"}},
    {"kube-scheduler", {"bind-address", ANY_ADDRESS "|127.0.0.1", WARNING, PER_MASTER}},
    {"kube-scheduler", {"leader-elect", NOT_FALSE, WARNING, "that is unsafe with several masters"}},
    {"etcd", {"listen-metrics-urls", "http?(s)://" ANY_PORT, WARNING, PER_MASTER}},
    {"etcd", {"force-new-cluster", "0|f|false", ERROR, "each start would drop the other members"}},
    {"etcd", {"wal-dir", "", ERROR, "a restore and a reset expect it in /var/lib/etcd/member"}},
    {"kubelet", {"port", "10250", ERROR, "kpeer opens and checks port 10250"}},
    {"kubelet", {"healthz-port", "10248", ERROR, "kpeer checks the kubelet at 127.0.0.1:10248"}},
    {"kubelet", {"register-node", NOT_FALSE, ERROR, "this host would not become a Node"}},
    {"kubelet",
     {"pod-manifest-path", "/etc/kubernetes/manifests?(/)", ERROR, "the control plane would not start"}},
    {"kubelet", {"cert-dir", "/var/lib/kubelet/pki?(/)", ERROR, "kpeer reads /var/lib/kubelet/pki"}},
    {"kubelet",
     {"root-dir", "/var/lib/kubelet?(/)", WARNING, "kpeer checks and resets only /var/lib/kubelet"}},
    {"kubelet", {"cloud-provider", "", WARNING, "the Node is tainted until you install a cloud controller"}},
};

static const char *const argument_lists[][2] = {
    {API, CLUSTER "apiServer.extraArgs"},
    {MANAGER, CLUSTER "controllerManager.extraArgs"},
    {"kube-scheduler", CLUSTER "scheduler.extraArgs"},
    {"etcd", CLUSTER "etcd.local.extraArgs"},
    {"kubelet", "InitConfiguration.nodeRegistration.kubeletExtraArgs"}};

static const json_t *find_field(const json_t *custom, const char *name)
{
    return jpath_at(json_object_get(custom, "kubeadm"), name);
}

static bool is_unmet(const struct exec_ctx *ctx, const struct need *need, const char *value, int options)
{
    return value[0] && fnmatch(TEXTF("@(%s)", need->allowed), value, FNM_EXTMATCH | options) != 0 &&
           (need->severity != ERROR_WITH_FLANNEL || cni_of(ctx)->needs_kube_proxy);
}

/* kubeadm gives the Service kube-dns the tenth address. */
static bool is_cluster_dns(const char *server, const char *service_cidr)
{
    struct network services;
    struct address address;

    if (network_parse(service_cidr, &services, NULL) != 0 || address_parse(server, &address) != 0)
        return false;
    services.address.b[services.address.n - 1] += 10;
    return address_equal(&services.address, &address);
}

static void check_dns(const json_t *custom, const char *service_cidr, json_t *problems)
{
    const char *server = json_string_value(json_array_get(find_field(custom, KUBELET "clusterDNS"), 0));
    const char *domain = json_string_value(find_field(custom, KUBELET "clusterDomain"));
    const char *served = json_string_value(find_field(custom, CLUSTER "networking.dnsDomain"));

    served = served ? served : "cluster.local";
    if (server && service_cidr && !is_cluster_dns(server, service_cidr))
        problems_add(problems, PROBLEM_WARNING, "clusterDNS", REMOVE ", unless you run a DNS server there",
                     "clusterDNS is %s, which is not CoreDNS's address", server);
    if (domain && fnmatch(TEXTF("%s?(.)", served), domain, FNM_EXTMATCH) != 0)
        problems_add(problems, PROBLEM_WARNING, "clusterDomain", REMOVE ", and set networking.dnsDomain",
                     "clusterDomain is %s, but CoreDNS serves %s", domain, served);
}

void needs_check_fields(const struct exec_ctx *ctx, const json_t *custom, const char *service_cidr,
                        json_t *problems)
{
    for (size_t i = 0; i < COUNT_OF(fields); i++) {
        const struct need *need = &fields[i].need;
        const char *value = YAMLJSON_SHOW(find_field(custom, need->name)),
                   *path = strchr(need->name, '.') + 1;

        if (is_unmet(ctx, need, value, 0))
            problems_add(problems, need->severity != WARNING, path, fields[i].hint, "%s is %s: %s", path,
                         value, need->consequence);
    }
    check_dns(custom, service_cidr, problems);
    if (jpath_is(custom, "kubeadm." KUBELET "memorySwap.swapBehavior", "LimitedSwap") &&
        !exec_ignores(ctx->cfg, "swap", "Swap"))
        problems_add(problems, PROBLEM_WARNING, "memorySwap",
                     "set ignore_preflight: [swap] in kpeer.yaml on all hosts",
                     "memorySwap has no effect: kpeer disables swap");
}

static void check_component(const struct exec_ctx *ctx, const char *component, const char *list,
                            const json_t *custom, const json_t *pod, json_t *problems)
{
    json_auto_t *rendered = edits_flags(pod);

    for (size_t i = 0; i < COUNT_OF(flags); i++) {
        const struct need *need = &flags[i].need;
        const json_t *given = jpath_find(find_field(custom, list), "name", need->name);
        const char *value = pod ? edits_flag_value(rendered, need->name) : jpath_text(given, "value");

        if (strcmp(flags[i].component, component) == 0 && is_unmet(ctx, need, value, FNM_CASEFOLD))
            problems_add(problems, need->severity != WARNING, given ? strchr(list, '.') + 1 : CUSTOM_PATCHES,
                         "remove this flag", "%s --%s=%s: %s", component, need->name, value,
                         need->consequence);
    }
}

void needs_check_flags(const struct exec_ctx *ctx, const json_t *custom, const json_t *pods, json_t *problems)
{
    for (size_t i = 0; i < COUNT_OF(argument_lists); i++)
        check_component(ctx, argument_lists[i][0], argument_lists[i][1], custom,
                        json_object_get(pods, argument_lists[i][0]), problems);
}

void needs_check_repeats(const json_t *custom, json_t *problems)
{
    for (size_t i = 0; i < COUNT_OF(argument_lists); i++) {
        const json_t *list = find_field(custom, argument_lists[i][1]);

        json_each (item, list) {
            const char *name = jpath_text(item, "name");

            if (!json_equal(jpath_find(list, "name", name), item))
                problems_add(problems, PROBLEM_ERROR, strchr(argument_lists[i][1], '.') + 1,
                             "keep one of them", "--%s is repeated, which needs Kubernetes 1.31", name);
        }
    }
}

/* A flag of the first master overrides the field. */
static const char *find_kubelet_value(const json_t *custom, const char *field, const char *flag)
{
    const json_t *given =
        jpath_find(find_field(custom, "InitConfiguration.nodeRegistration.kubeletExtraArgs"), "name", flag);

    return given ? jpath_text(given, "value") : jpath_text(find_field(custom, "KubeletConfiguration"), field);
}

void needs_check_runtime(const json_t *custom, const char *driver, const char *socket, json_t *problems)
{
    const char *wanted = find_kubelet_value(custom, "cgroupDriver", "cgroup-driver");
    const char *endpoint =
        find_kubelet_value(custom, "containerRuntimeEndpoint", "container-runtime-endpoint");

    if (wanted[0] && strcmp(wanted, driver[0] ? driver : "systemd") != 0)
        problems_add(problems, driver[0] != '\0', "cgroupDriver",
                     "remove it; kpeer asks the container runtime",
                     "cgroupDriver is %s, but the container runtime %s %s", wanted,
                     driver[0] ? "uses" : "probably uses", driver[0] ? driver : "systemd");
    if (endpoint[0] && socket[0] && !strstr(endpoint, strstr(socket, "/run/")))
        problems_add(problems, PROBLEM_ERROR, "containerRuntimeEndpoint",
                     "remove it; kpeer finds the container runtime",
                     "containerRuntimeEndpoint is %s, but kpeer uses %s", endpoint, socket);
}
