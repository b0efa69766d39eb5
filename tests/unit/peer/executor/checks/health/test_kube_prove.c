/*
 * The proof of a Node, with an API server that tells what the test put into a file and pods on the
 * loopback network: each thing that can be wrong is named, and "Ready" alone proves nothing.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <arpa/inet.h>
#include <net/if.h>
#include <pthread.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cmocka.h>

#include "peer/executor/host/node/kubelet.h"
#include "peer/executor/cluster/kube.h"
#include "peer/executor/checks/health/health.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/host/node/maintenance.h"
#include "tests/unit/temp_root.h"

#define UUID  "4c4c4544-0042-3510-8052-b4c04f4e4d32"
#define OTHER "00112233-4455-6677-8899-aabbccddeeff"

#define SILENT "224.0.0.1" /* the kernel refuses TCP to a multicast address, and sends nothing */

static char told[8192];
static struct executor_config cfg;
static struct exec_ctx ctx;
static struct step step;
static struct step_result result;
static struct err err;

static const char *bridge_address; /* NULL: it has none */

int __real_ioctl(int fd, unsigned long call, struct ifreq *request);
int __wrap_ioctl(int fd, unsigned long call, struct ifreq *request);
int __wrap_ioctl(int fd, unsigned long call, struct ifreq *request)
{
    if (call != SIOCGIFADDR || strcmp(request->ifr_name, "cni0") != 0)
        return __real_ioctl(fd, call, request);
    if (!bridge_address)
        return -1;
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {inet_addr(bridge_address)}};
    memcpy(&request->ifr_addr, &address, sizeof address);
    return 0;
}

static _Atomic uint64_t skipped_ms; /* by the clock */

int __real_clock_gettime(clockid_t clock, struct timespec *out);
int __wrap_clock_gettime(clockid_t clock, struct timespec *out);
int __wrap_clock_gettime(clockid_t clock, struct timespec *out)
{
    int rc = __real_clock_gettime(clock, out);
    uint64_t ns = (uint64_t)out->tv_nsec + skipped_ms * 1000000;
    out->tv_sec += (time_t)(ns / 1000000000);
    out->tv_nsec = (long)(ns % 1000000000);
    return rc;
}

int __wrap_spawn_pause(uint32_t ms, struct err *e);
int __wrap_spawn_pause(uint32_t ms, struct err *e)
{
    skipped_ms += ms;
    return 0;
}

static void note(void *arg, const struct step_progress *p)
{
    size_t n = strlen(told);
    snprintf(told + n, sizeof told - n, "%s\n", p->line);
}

/* Tells /node or /pods, as the API server would; without that file there is no such thing. */
static void serve_one(int fd)
{
    char request[1024] = "", path[128], answer[4096] = "";
    size_t n = 0;
    ssize_t got;
    while (!strstr(request, "\r\n\r\n") && n < sizeof request - 1 &&
           (got = read(fd, request + n, sizeof request - 1 - n)) > 0)
        request[n += (size_t)got] = '\0';
    snprintf(path, sizeof path, "%s/%s", root,
             strstr(request, "restartPolicy%21%3DAlways") ? "jobs"
             : strstr(request, "/kube-system/pods?")      ? "system-pods"
             : strstr(request, "/pods?")                  ? "pods"
             : strstr(request, "resourceVersion=7&")      ? "history"
                                                          : "node");
    if (strncmp(request, "PATCH", 5) == 0)
        put_program("/patched", "");
    FILE *f = fopen(path, "r");
    n = (size_t)snprintf(answer, sizeof answer, "HTTP/1.0 %s\r\n\r\n", f ? "200 OK" : "404 Not Found");
    if (f) {
        n += fread(answer + n, 1, sizeof answer - n, f);
        fclose(f);
    }
    (void)!write(fd, answer, n);
}

static void *serve(void *listening)
{
    int fd;
    while ((fd = accept(*(int *)listening, NULL, NULL)) >= 0) {
        serve_one(fd);
        close(fd);
    }
    return NULL;
}

static int listening = -1;
static pthread_t server;
static char kubelet_conf[128]; /* leads to it */

static int start_server(void **state)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t n = sizeof at;
    listening = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(listening, (struct sockaddr *)&at, n), 0);
    assert_int_equal(listen(listening, 8), 0);
    assert_int_equal(getsockname(listening, (struct sockaddr *)&at, &n), 0);
    snprintf(kubelet_conf, sizeof kubelet_conf, "clusters:\n- cluster: {server: 'http://127.0.0.1:%u'}\n",
             ntohs(at.sin_port));
    return pthread_create(&server, NULL, serve, &listening);
}

static int stop_server(void **state)
{
    shutdown(listening, SHUT_RDWR);
    pthread_join(server, NULL);
    return close(listening);
}

static const char *ready_message = "why", *taints = "";

static void put_node(const char *uuid, const char *ready, const char *address, const char *flannel)
{
    char text[2048];
    snprintf(text, sizeof text,
             "{\"metadata\": {\"name\": \"node2\", \"resourceVersion\": \"7\", \"annotations\": "
             "{\"flannel.alpha.coreos.com/public-ip\": "
             "\"%s\"}}, "
             "\"spec\": {\"podCIDR\": \"127.10.1.0/24\", \"taints\": [%s]}, \"status\": {\"addresses\": "
             "[{\"type\": \"InternalIP\", "
             "\"address\": \"%s\"}], \"conditions\": [{\"type\": \"Ready\", \"status\": \"%s\", \"message\": "
             "\"%s\"}], "
             "\"nodeInfo\": {\"machineID\": \"0123456789abcdef0123456789abcdef\", \"systemUUID\": \"%s\"}}}",
             flannel, taints, address, ready, ready_message, uuid);
    put_program("/node", text);
}

static const char *network_pod; /* follows the probe pod in the list */

static void put_pod(const char *phase, const char *ready, const char *ip)
{
    char text[512];
    snprintf(text, sizeof text,
             "{\"items\": [{\"metadata\": {\"name\": \"kpeer-probe-x\"}, \"status\": {\"phase\": \"%s\", "
             "\"podIP\": \"%s\", \"conditions\": [{\"type\": "
             "\"Ready\", "
             "\"status\": \"%s\"}]}}%s]}",
             phase, ip, ready, network_pod);
    put_program("/pods", text);
}

static int setup(void **state)
{
    static const char *const folders[] = {"",     "/run",       "/etc",           "/etc/kubernetes",
                                          "/sys", "/sys/class", "/sys/class/dmi", "/sys/class/dmi/id"};
    open_root();
    bridge_address = NULL;
    network_pod = ", {\"metadata\": {\"name\": \"kube-flannel-ds-x\"}}";
    for (size_t i = 1; i < sizeof folders / sizeof folders[0]; i++) {
        char full[256];
        snprintf(full, sizeof full, "%s%s", root, folders[i]);
        assert_int_equal(mkdir(full, 0755), 0);
    }
    memset(&cfg, 0, sizeof cfg);
    snprintf(cfg.root, sizeof cfg.root, "%s", root);
    put_program(KUBE_KUBELET, kubelet_conf);
    put_program("/sys/class/dmi/id/product_uuid", UUID "\n");
    put_program("/etc/machine-id", "0123456789abcdef0123456789abcdef\n");
    put_node(UUID, "True", "192.168.56.12", "192.168.56.12");
    put_pod("Running", "True", "127.10.1.2");
    put_program("/jobs", "{\"items\": [{\"metadata\": {\"uid\": \"bbbbbbbbbbbb\"}}]}");
    ctx = (struct exec_ctx){.cfg = &cfg, .step_id = 1, .progress = note};
    memset(&step, 0, sizeof step);
    snprintf(step.node_name, sizeof step.node_name, "node2");
    snprintf(step.address, sizeof step.address, "192.168.56.12");
    snprintf(step.pod_address, sizeof step.pod_address, "127.10.1.2");
    memset(&result, 0, sizeof result);
    told[0] = '\0';
    return 0;
}

static void drop_file(const char *path)
{
    char full[256];
    snprintf(full, sizeof full, "%s%s", root, path);
    assert_int_equal(unlink(full), 0);
}

static int prove(uint64_t limit_ms)
{
    memset(&err, 0, sizeof err);
    ctx.deadline_ms = clock_ms() + limit_ms;
    return prove_node(&ctx, &step, &result, &err);
}

/* Longer where this machine has much to do. */
static void not_proven(const char *why)
{
    for (uint64_t limit_ms = 250; limit_ms < 30000; limit_ms *= 5) {
        told[0] = '\0';
        assert_int_equal(prove(limit_ms), KPEER_ETIMEOUT);
        if (strstr(err.text, why) && strstr(told, why))
            break;
    }
    if (!strstr(err.text, why) || !strstr(told, why))
        fail_msg("expected \"%s\" in \"%s\" and in what was told", why, err.text);
    assert_true(err.hint[0] != '\0');
    assert_string_equal(result.health.pod_address, "");
}

/* The same host once that is as it should be, which is all that the hint asks for. */
static void proven_when_mended(const char *hint)
{
    if (!strstr(err.hint, hint))
        fail_msg("expected \"%s\" in \"%s\"", hint, err.hint);
    put_program(KUBE_KUBELET, kubelet_conf);
    put_node(UUID, "True", "192.168.56.12", "192.168.56.12");
    put_pod("Running", "True", "127.10.1.2");
    assert_int_equal(prove(10000), 0);
    memset(&result, 0, sizeof result);
}

static void test_proven(void **state)
{
    assert_int_equal(prove(10000), 0);
    assert_string_equal(result.health.pod_address, "127.10.1.2");
    put_node("44454C4C-4200-1035-8052-B4C04F4E4D32", "True", "192.168.56.12", "192.168.56.12");
    assert_int_equal(prove(10000), 0); /* the other byte order */
}

static void test_other_host(void **state)
{
    put_node(OTHER, "True", "192.168.56.12", "192.168.56.12");
    not_proven("is another host's");
    proven_when_mended("two hosts have this name; rename one");
}

/* Without a product UUID kubelet reports the machine-id. */
static void test_no_product_uuid(void **state)
{
    drop_file("/sys/class/dmi/id/product_uuid");
    put_node("", "True", "192.168.56.12", "192.168.56.12");
    assert_int_equal(prove(10000), 0);
    memset(&result, 0, sizeof result);
    put_program("/etc/machine-id", "ffffffffffffffff0000000000000000\n");
    not_proven("is another host's");
}

/* Machines of one product UUID are told apart by their machine-ids. */
static void test_shared_product_uuid(void **state)
{
    put_program("/etc/machine-id", "ffffffffffffffff0000000000000000\n");
    not_proven("is another host's");
}

/* Each host gets a part of pod_cidr, until there is none left. */
static void test_no_pod_range(void **state)
{
    put_program("/node", "{\"metadata\": {\"name\": \"node2\"}, \"status\": {\"addresses\": [{\"type\": "
                         "\"InternalIP\", \"address\": \"192.168.56.12\"}], \"nodeInfo\": {\"systemUUID\": "
                         "\"" UUID "\"}}}");
    not_proven("no pod range is left for the Node node2");
    proven_when_mended("CIDRNotAvailable");
}

static void test_not_ready(void **state)
{
    put_node(UUID, "False", "192.168.56.12", "192.168.56.12");
    not_proven("not Ready: why");
    proven_when_mended("sudo kpeer repair");
}

/* The kubelet lists what is open in changing order; each time would be one more line on the terminal. */
static void test_no_network_yet(void **state)
{
    static const char *const reasons[] = {
        "container runtime network not ready: NetworkReady=false reason:NetworkPluginNotReady "
        "message:Network plugin returns error: cni plugin not initialized",
        "[container runtime network not ready: NetworkReady=false reason:NetworkPluginNotReady "
        "message:Network plugin returns error: cni plugin not initialized, CSINode is not yet initialized]"};
    for (size_t i = 0; i < sizeof reasons / sizeof reasons[0]; i++) {
        ready_message = reasons[i];
        put_node(UUID, "False", "192.168.56.12", "192.168.56.12");
        not_proven("the Node is not Ready: Flannel does not run here yet");
        assert_null(strstr(told, "NetworkPluginNotReady"));
    }
    ready_message = "why";
}

static void test_wrong_address(void **state)
{
    put_node(UUID, "True", "10.0.2.15", "192.168.56.12");
    not_proven("InternalIP is 10.0.2.15");
    proven_when_mended("sudo kpeer repair");
}

static void test_wrong_flannel(void **state)
{
    put_node(UUID, "True", "192.168.56.12", "10.0.2.15");
    not_proven("Flannel's address on this Node is 10.0.2.15");
    proven_when_mended("`sudo kpeer repair`");
}

static void run_flannel(void)
{
    char folder[256];
    snprintf(folder, sizeof folder, "%s/run/flannel", root);
    assert_int_equal(mkdir(folder, 0755), 0);
    put_program("/run/flannel/subnet.env", "FLANNEL_NETWORK=127.10.0.0/16\nFLANNEL_SUBNET=127.10.1.1/24\n");
}

/* The Node was made anew, and Flannel's pod is the one of before. */
static void test_flannel_without_its_configuration(void **state)
{
    run_flannel();
    (void)unlink(in_root("/etc/cni/net.d/10-flannel.conflist"));
    put_node(UUID, "False", "192.168.56.12", "192.168.56.12");
    assert_int_equal(prove(17000), KPEER_ETIMEOUT);
    assert_non_null(strstr(told, "restarting Flannel to write its configuration"));
}

static void test_flannel_has_to_tell_again(void **state)
{
    run_flannel();
    put_node(UUID, "True", "192.168.56.12", "");
    assert_int_equal(prove(17000), KPEER_ETIMEOUT);
    assert_non_null(strstr(told, "restarting Flannel to set the Node's address"));
}

/* … and it has another range, in which no pod starts on the bridge of before. */
static void test_the_bridge_has_a_former_range(void **state)
{
    char asked[256], line[64] = "";
    snprintf(asked, sizeof asked, "%s/asked", root);
    snprintf(cfg.tools[TOOL_IP], sizeof cfg.tools[0], "%s/ip", root);
    put_program("/ip", "#!/bin/sh\necho \"$@\" >\"${0%/*}/asked\"\n");
    run_flannel();
    put_program("/proc/net/route", "Iface\tDestination\tGateway\nflannel.1\t00070A7F\t00070A7F\n");
    put_pod("Pending", "False", "");
    bridge_address = "127.10.1.1";
    not_proven("the probe pod does not run: Pending");
    assert_null(fopen(asked, "r"));
    bridge_address = "127.10.7.1";
    not_proven("this host's Node has a new pod range");
    FILE *f = fopen(asked, "r");
    assert_non_null(f);
    assert_non_null(fgets(line, sizeof line, f));
    assert_string_equal(line, "link delete cni0\n");
    fclose(f);
}

static void test_pod(void **state)
{
    put_pod("Pending", "False", "");
    not_proven("the probe pod does not run: Pending");
    proven_when_mended("sudo kpeer repair");
    put_pod("Running", "True", "127.88.0.2");
    not_proven("127.88.0.2 is not in this Node's range 127.10.1.0/24");
    proven_when_mended("out of /etc/cni/net.d");
    put_program("/pods", "{\"items\": []}");
    not_proven("no probe pod");
    proven_when_mended("sudo kpeer repair");
    put_program("/pods", "<html>");
    not_proven("the API server responds with an error");
}

static void test_silent_pod(void **state)
{
    put_pod("Running", "True", SILENT);
    not_proven("pods on this host do not answer: the bridge cni0 of " SILENT " is gone");
    assert_non_null(strstr(told, "restarting the pods on this host"));
    proven_when_mended("`sudo kpeer repair`");
}

/* Four sandboxes: of a database, of a Job, on the host's network, and one that is being stopped. */
static void put_sandboxes(void)
{
    put_program("/run/containerd/containerd.sock", "");
    put_program("/etc/cni/net.d/10-flannel.conflist", "{}");
    snprintf(cfg.tools[TOOL_CRICTL], sizeof cfg.tools[0], "%s/crictl", root);
    snprintf(cfg.tools[TOOL_CTR], sizeof cfg.tools[0], "%s/recorder", root);
    snprintf(cfg.tools[TOOL_IP], sizeof cfg.tools[0], "%s/recorder", root);
    put_program("/recorder", "#!/bin/sh\necho \"$*\" >>\"${0%/*}/asked\"\n");
    put_program("/crictl",
                "#!/bin/sh\nfor id; do :; done\nnetwork=POD state=READY\n"
                "case $id in c*) network=NODE;; d*) state=NOTREADY;; esac\n"
                "case $* in\n"
                "*' pods '*) echo aaaaaaaaaaaa bbbbbbbbbbbb cccccccccccc dddddddddddd;;\n"
                "*' inspectp '*) printf '{\"status\": {\"state\": \"SANDBOX_%s\", \"metadata\": "
                "{\"uid\": \"%s\", \"namespace\": \"default\", \"name\": \"%.1s\"}, \"linux\": "
                "{\"namespaces\": {\"options\": {\"network\": \"%s\"}}}}}' $state $id $id $network;;\n"
                "*) echo \"$*\" >>\"${0%/*}/asked\";;\n"
                "esac\n");
    ctx.deadline_ms = clock_ms() + 60000;
}

static void test_a_repair_spares_jobs_and_kills_nothing(void **state)
{
    put_sandboxes();
    put_pod("Running", "True", SILENT);
    snprintf(step.pod_address, sizeof step.pod_address, SILENT);
    health_fix_pods(&ctx, &step, &result);
    assert_string_equal(get_file("/asked"), "-n k8s.io tasks kill aaaaaaaaaaaa\n");
    assert_non_null(strstr(told, "the pod default/b keeps running"));
}

static uint64_t find_change(const char *phase, const char *start)
{
    json_auto_t *pods =
        json_pack("{s:[{s:{s:s,s:s}}]}", "items", "status", "phase", phase, "startTime", start);

    result.health.changed_s = 0;
    health_new_pods(&(struct health){.ctx = &ctx, .step = &step, .result = &result, .pods = pods});
    return result.health.changed_s;
}

static void test_a_pod_without_a_sandbox_starts_the_new_pod_test(void **state)
{
    assert_int_equal(find_change("Running", "2020-01-01T00:00:00Z"), 0);
    assert_int_equal(find_change("Pending", "2100-01-01T00:00:00Z"), 0);
    assert_int_equal(find_change("Pending", "2020-01-01T00:00:00Z"), 1577836820);
}

static void test_no_pod_is_restarted_without_an_api_server(void **state)
{
    put_sandboxes();
    run_flannel();
    bridge_address = "127.10.7.1";
    put_program(KUBE_KUBELET, "clusters:\n- cluster: {server: 'http://127.0.0.1:9'}\n");
    health_fix_pods(&ctx, &step, &result);
    assert_non_null(strstr(result.findings[1].detail, "a new pod range"));
    assert_string_equal(get_file("/asked"), "");
}

/* The list of all pods fails, as when it is too long. The user's controller is not in kube-system. */
static void test_a_partial_list_starts_no_second_policy_controller(void **state)
{
    struct health h = {.ctx = &ctx, .step = &step, .node = {.name = "node2", .policy_label = "other"}};

    h.result = &result;
    put_program("/system-pods", "{\"items\": []}");
    drop_file("/pods");
    health_identify(&h);
    health_policy(&h);
    json_decref(h.pods);
    assert_int_equal(access(in_root("/patched"), F_OK), -1);
    put_pod("Running", "True", "127.10.1.2");
    health_identify(&h);
    health_policy(&h);
    json_decref(h.pods);
    assert_int_equal(access(in_root("/patched"), F_OK), 0);
}

/* Without the API server, neither the kubelet nor kube-proxy would resume its work. */
static void test_a_worker_moves_only_with_an_api_server(void **state)
{
    put_sandboxes();
    snprintf(cfg.tools[TOOL_SYSTEMCTL], sizeof cfg.tools[0], "%s/recorder", root);
    put_program("/var/lib/kubelet/kubeadm-flags.env", "KUBELET_KUBEADM_ARGS=--node-ip=192.168.56.77\n");
    put_program(KUBE_KUBELET, "clusters:\n- cluster: {server: 'http://127.0.0.1:9'}\n");
    ctx.deadline_ms = clock_ms() + 1000;
    assert_int_equal(kube_move(&ctx, &step, &result, &err), KPEER_ETIMEOUT);
    assert_string_equal(get_file("/asked"), "");
    put_program(KUBE_KUBELET, kubelet_conf);
    ctx.deadline_ms = clock_ms() + 60000;
    assert_int_equal(kube_move(&ctx, &step, &result, &err), 0);
    assert_non_null(strstr(get_file("/asked"), "restart kubelet"));
}

static void test_reach(void **state)
{
    snprintf(step.pod_address, sizeof step.pod_address, "255.255.255.255"); /* refused by the kernel */
    ctx.deadline_ms = clock_ms() + 250;
    assert_int_equal(health_reach(&ctx, &step, &result, &err), KPEER_ETIMEOUT);
    assert_non_null(strstr(err.hint, "let UDP 8472 (Flannel's VXLAN) pass between the hosts"));
    if (geteuid() != 0)
        skip(); /* an echo request needs a raw socket */
    snprintf(step.pod_address, sizeof step.pod_address, "127.10.1.2");
    ctx.deadline_ms = clock_ms() + 10000;
    assert_int_equal(health_reach(&ctx, &step, &result, &err), 0);
}

static void use_another_network(void)
{
    network_pod =
        ", {\"spec\": {\"hostNetwork\": true, \"volumes\": [{\"hostPath\": {\"path\": \"/opt/cni/bin\"}}]}}";
    put_node(UUID, "True", "192.168.56.12", "");
    put_pod("Running", "True", "127.88.0.2");
}

/* It needs neither Flannel's address nor the Node's range. */
static void test_another_network(void **state)
{
    taints = "{\"key\": \"node.cilium.io/agent-not-ready\"}";
    use_another_network();
    taints = "";
    not_proven("the pod network has not removed the taint node.cilium.io/agent-not-ready yet");
    use_another_network();
    assert_int_equal(prove(10000), 0);
    assert_string_equal(result.health.pod_address, "127.88.0.2");
    assert_int_equal(result.network, STEP_NETWORK_OTHER);
}

static void test_another_network_is_not_repaired(void **state)
{
    use_another_network();
    put_pod("Running", "True", SILENT);
    not_proven("pods on this host do not answer");
    assert_non_null(strstr(err.hint, "the pod network's own pods"));
    snprintf(step.pod_address, sizeof step.pod_address, SILENT);
    ctx.other_network = false;
    health_fix_pods(&ctx, &step, &result);
    assert_int_equal(result.finding_count, 1);
    assert_null(strstr(told, "restarting"));
}

static void test_cni_none_without_a_network(void **state)
{
    cfg.cni = CNI_SETTING_NONE;
    network_pod = "";
    put_node(UUID, "False", "192.168.56.12", "");
    put_pod("Pending", "False", "");
    assert_int_equal(prove(30000), 0);
    assert_string_equal(result.health.pod_address, step.address);
    assert_int_equal(result.network, STEP_NETWORK_NONE);
}

/* After a restart with another address, say: the error names who keeps the control plane from coming up. */
static void test_no_api_server(void **state)
{
    static const char *const folders[] = {"/var", "/var/log", "/var/log/pods", "/var/log/pods/etcd",
                                          "/var/log/pods/etcd/etcd"};
    for (size_t i = 0; i < sizeof folders / sizeof folders[0]; i++) {
        char full[256];
        snprintf(full, sizeof full, "%s%s", root, folders[i]);
        assert_int_equal(mkdir(full, 0755), 0);
    }
    put_program(KUBE_KUBELET, "clusters:\n- cluster: {server: 'http://127.0.0.1:9'}\n");
    put_program("/var/log/pods/etcd/etcd/4.log",
                "2026-01-01T00:00:00Z stderr F {\"level\":\"fatal\",\"error\":\"cannot assign requested "
                "address\"}\n");
    not_proven("the API server at 127.0.0.1:9 does not answer: Connection refused");
    assert_null(strstr(err.text, "etcd")); /* it is no control plane */
    put_program(KUBE_ADMIN, "");
    not_proven("the API server at 127.0.0.1:9 does not answer: Connection refused");
    assert_non_null(strstr(err.text, "; etcd exited 4 times: "));
    assert_non_null(strstr(err.text, "cannot assign requested address"));
    proven_when_mended("`sudo kpeer repair`");
}

static void test_no_node(void **state)
{
    drop_file("/node");
    not_proven("the cluster has no Node node2");
    drop_file(KUBE_KUBELET);
    assert_int_equal(prove(10000), KPEER_ESTATE);
}

/* The Node is as it should be once the kubelet was started again. */
static void mended_by_a_start(const char *words)
{
    char path[256], line[64] = "";
    snprintf(path, sizeof path, "%s/asked", root);
    snprintf(cfg.tools[TOOL_SYSTEMCTL], sizeof cfg.tools[0], "%s/systemctl", root);
    put_program("/systemctl", "#!/bin/sh\n[ $1 != show ] || exit 0\necho \"$@\" >>\"${0%/*}/asked\"\nmv "
                              "\"${0%/*}/kept\" \"${0%/*}/node\"\n");
    assert_int_equal(prove(60000), 0);
    assert_non_null(strstr(told, words));
    FILE *f = fopen(path, "r");
    assert_non_null(f);
    assert_non_null(fgets(line, sizeof line, f));
    assert_string_equal(line, "restart kubelet\n");
    assert_null(fgets(line, sizeof line, f));
    fclose(f);
}

static void keep_node(void)
{
    char node[256], kept[256];
    snprintf(node, sizeof node, "%s/node", root);
    snprintf(kept, sizeof kept, "%s/kept", root);
    assert_int_equal(rename(node, kept), 0);
}

/* A kubelet makes its Node when it starts, and never again: it is started again, once. */
static void test_a_node_that_a_rollback_lost(void **state)
{
    assert_int_equal(prove(10000), 0);
    keep_node();
    put_program("/history", "{\"items\": []}");
    mended_by_a_start("the cluster has no Node node2: restarting the kubelet to register it");
}

static void test_a_node_that_was_deleted_stays_deleted(void **state)
{
    struct node_gone gone = {.since_ms = 1}; /* for long enough */
    assert_int_equal(prove(10000), 0);
    keep_node();
    put_program("/history", "{\"items\": [{}]}");
    snprintf(cfg.tools[TOOL_SYSTEMCTL], sizeof cfg.tools[0], "%s/systemctl", root);
    put_program("/systemctl", "#!/bin/sh\n[ $1 = show ] || echo \"$@\" >>\"${0%/*}/asked\"\n");
    memset(&result, 0, sizeof result);
    not_proven("Node node2");
    drop_file("/history"); /* etcd has compacted it */
    ctx.deadline_ms = clock_ms() + 60000;
    node_gone(&ctx, "node2", &gone);
    assert_string_equal(get_file("/asked"), "");
    assert_non_null(strstr(err.text, "no Node node2 any more: it was deleted"));
    assert_non_null(strstr(err.hint, "systemctl restart kubelet"));
}

static void test_a_kubelet_that_missed_the_api_server(void **state)
{
    keep_node();
    ready_message = "failed to initialize CSINode: error updating CSINode annotation: timed out";
    put_node(UUID, "False", "192.168.56.12", "192.168.56.12");
    ready_message = "why";
    mended_by_a_start("the kubelet started before the API server: restarting it");
}

static void note_and_skip(void *arg, const struct step_progress *p)
{
    note(arg, p);
    skipped_ms += strstr(p->line, "restarting it") ? 60000 : 0;
}

/* On a busy host, the Node keeps its old message for a long time after the restart. */
static void test_a_slow_kubelet_is_restarted_once(void **state)
{
    ready_message = "failed to initialize CSINode: error updating CSINode annotation: timed out";
    put_node(UUID, "False", "192.168.56.12", "192.168.56.12");
    ready_message = "why";
    snprintf(cfg.tools[TOOL_SYSTEMCTL], sizeof cfg.tools[0], "%s/systemctl", root);
    put_program("/systemctl", "#!/bin/sh\n[ $1 = show ] || echo \"$@\" >>\"${0%/*}/asked\"\n");
    ctx.progress = note_and_skip;
    assert_int_equal(prove(90000), KPEER_ETIMEOUT);
    assert_string_equal(get_file("/asked"), "restart kubelet\n");
    assert_null(strstr(strstr(told, "restarting it") + 1, "restarting it"));
}

/* It says the same until its certificate is signed. */
static void test_a_kubelet_that_has_just_joined_is_left_alone(void **state)
{
    ready_message = "failed to initialize CSINode: error updating CSINode annotation: forbidden";
    put_node(UUID, "False", "192.168.56.12", "192.168.56.12");
    ready_message = "why";
    snprintf(cfg.tools[TOOL_SYSTEMCTL], sizeof cfg.tools[0], "%s/systemctl", root);
    put_program("/systemctl", "#!/bin/sh\n");
    not_proven("failed to initialize CSINode");
    assert_null(strstr(told, "restarting"));
}

static void test_only_an_empty_serving_certificate_is_dropped(void **state)
{
    const char *path = "/var/lib/kubelet/pki/kubelet-server-current.pem";
    for (int empty = 0; empty <= 1; empty++) {
        put_file(path, empty ? "" : "x", 0600);
        kubelet_drop_empty_certificate(&ctx);
        assert_int_equal(access(in_root(path), F_OK) != 0, empty);
    }
}

#define PROVE_TEST(f) cmocka_unit_test_setup_teardown(f, setup, remove_root)

int main(void)
{
    const struct CMUnitTest tests[] = {
        PROVE_TEST(test_proven),
        PROVE_TEST(test_other_host),
        PROVE_TEST(test_no_product_uuid),
        PROVE_TEST(test_shared_product_uuid),
        PROVE_TEST(test_not_ready),
        PROVE_TEST(test_no_network_yet),
        PROVE_TEST(test_wrong_address),
        PROVE_TEST(test_wrong_flannel),
        PROVE_TEST(test_flannel_has_to_tell_again),
        PROVE_TEST(test_the_bridge_has_a_former_range),
        PROVE_TEST(test_flannel_without_its_configuration),
        PROVE_TEST(test_only_an_empty_serving_certificate_is_dropped),
        PROVE_TEST(test_pod),
        PROVE_TEST(test_silent_pod),
        PROVE_TEST(test_a_repair_spares_jobs_and_kills_nothing),
        PROVE_TEST(test_no_pod_is_restarted_without_an_api_server),
        PROVE_TEST(test_a_partial_list_starts_no_second_policy_controller),
        PROVE_TEST(test_a_worker_moves_only_with_an_api_server),
        PROVE_TEST(test_reach),
        PROVE_TEST(test_another_network),
        PROVE_TEST(test_another_network_is_not_repaired),
        PROVE_TEST(test_cni_none_without_a_network),
        PROVE_TEST(test_a_pod_without_a_sandbox_starts_the_new_pod_test),
        PROVE_TEST(test_no_node),
        PROVE_TEST(test_no_pod_range),
        PROVE_TEST(test_no_api_server),
        PROVE_TEST(test_a_node_that_a_rollback_lost),
        PROVE_TEST(test_a_node_that_was_deleted_stays_deleted),
        PROVE_TEST(test_a_kubelet_that_missed_the_api_server),
        PROVE_TEST(test_a_slow_kubelet_is_restarted_once),
        PROVE_TEST(test_a_kubelet_that_has_just_joined_is_left_alone),
    };
    return cmocka_run_group_tests(tests, start_server, stop_server);
}
