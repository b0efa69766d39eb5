/* One more control plane, and one fewer: in which order etcd hears of it, what is left when it fails, and
 * whom this host's way to the API leads to. */
#include "tests/unit/backup_world.h"

#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "peer/executor/backup/etcd/backup.h"
#include "peer/executor/cluster/controlplane/component.h"
#include "peer/executor/host/etcd/etcd.h"
#include "peer/executor/cluster/archive/parts.h"
#include "peer/executor/cluster/controlplane/plane.h"
#include "peer/executor/cluster/controlplane/way.h"
#include "peer/executor/host/etcd/aside.h"
#include "peer/executor/cluster/kube.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/web.h"
#include "protocol/base/mem.h"
#include "protocol/formation/lead.h"
#include "protocol/formation/statement.h"
#include "protocol/wire/planes.h"

#define FIRST                                                                                                \
    "8e9e05c52164694d, started, node1, https://192.168.56.11:2380, https://192.168.56.11:2379, false\n"

static char calls[32 * 1024], text[8192];

static const char *members(void)
{
    get("/members", text, sizeof text);
    return text;
}

/* The peer port of an etcd that has two members. */
int __wrap_web_get(const char *address, uint16_t port, const char *path, const struct web_client *client,
                   struct web_answer *out, struct err *why);
int __wrap_web_get(const char *address, uint16_t port, const char *path, const struct web_client *client,
                   struct web_answer *out, struct err *why)
{
    *out = (struct web_answer){.status = 200,
                               .body = strdup("[{\"peerURLs\": [\"https://192.168.56.11:2380\"]}, "
                                              "{\"peerURLs\": [\"https://192.168.56.12:2380\"]}]")};
    return 0;
}

/* These hosts are control planes. */
static void name_planes(size_t count)
{
    static uint8_t blob[PLANES_BYTES];
    struct planes p = {.count = count, .host = {{"node1", "192.168.56.11"}, {"node2", "192.168.56.12"}}};
    step.blob = blob;
    step.blob_bytes = planes_encode(&p, blob);
}

/* This host is a worker that has a copy of the backup. */
static void worker(void)
{
    char path[100];
    take();
    for (size_t i = 0; parts_pki[i]; i++) {
        snprintf(path, sizeof path, "/etc/kubernetes/pki/%s", parts_pki[i]);
        unlink(in_root(path));
    }
    unlink(in_root("/etc/kubernetes/admin.conf"));
    put("/etc/kubernetes/pki/ca.crt", ca.cert, ca.cert_bytes, 0644);
    put("/members", FIRST, strlen(FIRST), 0644);
    unlink(in_root("/calls"));
    name_planes(1);
    snprintf(step.node_name, sizeof step.node_name, "node2");
    snprintf(step.address, sizeof step.address, "192.168.56.12");
}

static const char *at(const char *call)
{
    const char *found = strstr(calls, call);
    if (!found)
        fail_msg("it was not called: %s\n%s", call, calls);
    return found;
}

static void test_members_are_read(void **state)
{
    struct etcd_member m[ETCD_MEMBERS_MAX];
    size_t n = etcd_parse_members(FIRST "a1, unstarted, , https://[fd00::2]:2380, , true\r\n\n"
                                        "warning: something else\n, , ,\n",
                                  m);
    assert_int_equal(n, 2);
    assert_string_equal(m[0].id, "8e9e05c52164694d");
    assert_string_equal(m[0].name, "node1");
    assert_string_equal(m[0].address, "192.168.56.11");
    assert_false(m[0].learner);
    assert_string_equal(m[1].name, "");
    assert_string_equal(m[1].address, "fd00::2");
    assert_true(m[1].learner);
}

static void test_a_worker_with_its_own_etcd_is_not_promoted(void **state)
{
    static const char tcp[] =
        "  sl  local_address\n0: 0100007F:094B 00000000:0000 0A 0:0 0:0 0 0 0 4711 1 0\n";

    worker();
    unlink(in_root(COMPONENT_MANIFEST("etcd")));
    assert_int_equal(files_put(&ctx, "/proc/net/tcp", tcp, 0644, NULL), 0);
    assert_int_equal(files_put(&ctx, "/var/lib/etcd/member/snap/db", "mine", 0600, NULL), 0);
    assert_int_equal(promote_node(&ctx, &step, &result, &err), KPEER_EREFUSED);
    assert_non_null(strstr(err.text, "runs its own etcd"));
    get("/var/lib/etcd/member/snap/db", text, sizeof text);
    assert_string_equal(text, "mine");
}

static void test_a_worker_becomes_one_more(void **state)
{
    worker();
    /* Of a container that started as its file was taken away. */
    assert_int_equal(mkdir(in_root("/etc/kubernetes/scheduler.conf"), 0755), 0);
    if (promote_node(&ctx, &step, &result, &err))
        fail_msg("%s", err.text);
    get("/calls", calls, sizeof calls);
    const char *add = at("member add node2 --learner --peer-urls=https://192.168.56.12:2380");
    const char *starts = at("init phase etcd local"), *votes = at("member promote aaaa");
    assert_true(at("init phase certs all") < add); /* the certificates that it asks with */
    assert_true(add < starts && starts < votes && votes < at("init phase control-plane apiserver"));
    assert_true(at("control-plane apiserver") < at("own API server as 192.168.56.12")); /* then the others */
    assert_true(at("own API server as 192.168.56.12") < at("control-plane controller-manager"));
    assert_true(at("control-plane controller-manager") < at("control-plane scheduler"));
    at("--endpoints=https://192.168.56.11:2379");
    at("POST /apis/rbac.authorization.k8s.io/v1/clusterrolebindings");
    at("--experimental-patches"); /* of Kubernetes 1.20 */
    at("own API server as 192.168.56.12");
    at("PATCH /api/v1/nodes/node2 {\"metadata\":{\"labels\":{\"node-role.kubernetes.io/control-plane\":\"\"");
    get("/patch", text, sizeof text);
    assert_non_null(
        strstr(text, "--initial-cluster=node1=https://192.168.56.11:2380,node2=https://192.168.56.12:2380"));
    assert_non_null(strstr(text, "--initial-cluster-state=existing"));
    assert_int_equal(get("/etc/kubernetes/pki/ca.key", text, sizeof text), ca.key_bytes);
    assert_int_equal(access(in_root("/state/executor/backup"), F_OK), -1);
}

/* Without the key file, the new API server could read no Secret. */
static void test_a_new_master_gets_the_mounted_files(void **state)
{
    static const char manifest[] =
        "spec: {containers: [{command: [kube-apiserver, --encryption-provider-config=/enc.yaml], "
        "volumeMounts: "
        "[{name: enc, mountPath: /enc.yaml}]}], volumes: [{name: enc, hostPath: {path: /etc/enc.yaml}}]}";
    put("/etc/kubernetes/manifests/kube-apiserver.yaml", manifest, strlen(manifest), 0600);
    put("/etc/enc.yaml", "the key", 7, 0600);
    worker();
    assert_int_equal(unlink(in_root("/etc/kubernetes/manifests/kube-apiserver.yaml")), 0);
    assert_int_equal(unlink(in_root("/etc/enc.yaml")), 0);
    if (promote_node(&ctx, &step, &result, &err))
        fail_msg("%s", err.text);
    get("/etc/enc.yaml", text, sizeof text);
    assert_string_equal(text, "the key");
}

/* kubeadm refuses --patches beside --config from 1.23 on. */
static void test_newer_kubeadm_is_told_of_patches_in_its_document(void **state)
{
    static const char *const versions[] = {"v1.22.17", "v1.23.0", "v1.30.1", "v1.36.2"};
    for (size_t i = 0; i < COUNT_OF(versions); i++) {
        worker();
        put("/version", versions[i], strlen(versions[i]), 0644);
        if (promote_node(&ctx, &step, &result, &err))
            fail_msg("%s: %s", versions[i], err.text);
        get("/calls", calls, sizeof calls);
        assert_null(strstr(calls, "patches"));
        get("/patch", text, sizeof text);
        assert_non_null(strstr(text, "--initial-cluster-state=existing"));
        assert_int_equal(teardown(state), 0);
        assert_int_equal(setup(state), 0);
    }
}

/* One that still runs by the old manifest is not the one that is waited for. */
static void test_a_program_runs_by_its_new_manifest(void **state)
{
    static const char now[] = "spec: {containers: [{command: [etcd, --a=1], args: ['--b=2']}]}\n";
    static const char lines[][24] = {"etcd\0--a=1", "etcd\0--a=1\0--b=3", "etcd\0--a=1\0--b=2\0-c",
                                     "etcd\0--a=1\0--b=2"};
    static const size_t bytes[] = {11, 17, 20, 17};
    assert_int_equal(mkdir(in_root("/proc"), 0755), 0);
    assert_int_equal(mkdir(in_root("/proc/77"), 0755), 0);
    put("/etc/kubernetes/manifests/etcd.yaml", now, strlen(now), 0600);
    for (size_t i = 0; i < COUNT_OF(lines); i++) {
        put("/proc/77/cmdline", lines[i], bytes[i], 0444);
        ctx.deadline_ms = clock_ms() + 50;
        assert_int_equal(component_await(&ctx, "etcd", &err), i + 1 < COUNT_OF(lines) ? KPEER_ETIMEOUT : 0);
    }
}

static void test_a_learner_that_nobody_starts_is_in_nobodys_way(void **state)
{
    static const char left[] = FIRST "bbbb, unstarted, , https://192.168.56.13:2380, , true\n"
                                     "cccc, started, node2, https://192.168.56.12:2380, , false\n";
    worker();
    put("/members", left, strlen(left), 0644);
    assert_int_equal(promote_node(&ctx, &step, &result, &err), 0);
    get("/calls", calls, sizeof calls);
    assert_true(at("member remove bbbb") < at("member add node2"));
    assert_true(at("member remove cccc") < at("member add node2")); /* itself, as it was before */
}

static void test_what_fails_leaves_a_worker_and_etcd_as_it_was(void **state)
{
    worker();
    put("/broken", "", 0, 0644);
    assert_int_not_equal(promote_node(&ctx, &step, &result, &err), 0);
    assert_string_equal(members(), FIRST);
    assert_int_equal(access(in_root("/etc/kubernetes/pki/ca.key"), F_OK), -1);
    assert_int_equal(access(in_root("/etc/kubernetes/pki/ca.crt"), F_OK), 0);
}

static void test_a_control_plane_is_left_alone(void **state)
{
    worker();
    put("/etc/kubernetes/admin.conf", "x", 1, 0600);
    assert_int_equal(promote_node(&ctx, &step, &result, &err), KPEER_ESTATE);
    assert_string_equal(members(), FIRST);
}

static void test_a_master_becomes_a_worker(void **state)
{
    static const char two[] = FIRST "cccc, started, node2, https://192.168.56.12:2380, , false\n";
    static const char shared[] = "clusters:\n- cluster: {server: 'https://192.168.56.11:6443'}\n";
    static const char own[] = "clusters:\n- cluster: {server: 'https://192.168.56.12:6443'}\n";
    worker();
    make_plane();
    put("/members", two, strlen(two), 0644);
    put("/etc/kubernetes/manifests/etcd.yaml", "x", 1, 0600);
    name_planes(2);
    assert_int_equal(demote_node(&ctx, &step, &result, &err), KPEER_EREFUSED);
    assert_int_equal(access(in_root("/etc/kubernetes/admin.conf"), F_OK), 0);
    put("/etc/kubernetes/admin.conf", shared, strlen(shared), 0600);
    put("/etc/kubernetes/kubelet.conf", own, strlen(own), 0600);
    name_planes(1);
    assert_int_equal(demote_node(&ctx, &step, &result, &err), 0);
    get("/etc/kubernetes/kubelet.conf", text, sizeof text); /* an upgrade had led it to its own API server */
    assert_non_null(strstr(text, "https://192.168.56.11:6443"));
    get("/calls", calls, sizeof calls);
    at("systemctl restart kubelet");
    assert_string_equal(members(), FIRST);
    assert_int_equal(access(in_root("/etc/kubernetes/manifests/etcd.yaml"), F_OK), -1);
    assert_int_equal(access(in_root("/etc/kubernetes/admin.conf"), F_OK), -1);
    assert_int_equal(access(in_root("/etc/kubernetes/pki/ca.crt"), F_OK), 0);
    assert_int_equal(demote_node(&ctx, &step, &result, &err), 0); /* again is success */
}

/* The folder in which etcd's data is kept; NULL: none is. */
static const char *kept(void)
{
    static char found[300];
    glob_t g;
    found[0] = '\0';
    if (glob(in_root("/var/lib/etcd/kept-*"), 0, NULL, &g) == 0) {
        snprintf(found, sizeof found, "%s", g.gl_pathv[g.gl_pathc - 1]);
        globfree(&g);
    }
    return found[0] ? found : NULL;
}

static void put_data(void)
{
    (void)mkdir(in_root("/var/lib/etcd"), 0700);
    assert_int_equal(mkdir(in_root("/var/lib/etcd/member"), 0700), 0);
    put("/var/lib/etcd/member/data", "numbers", 7, 0600);
}

/* Two voters: without this one the other has no majority, for good. */
static void test_data_that_etcd_counts_on_stays(void **state)
{
    static const char two[] = FIRST "cccc, started, node2, https://192.168.56.12:2380, , false\n";
    static const char *const breaks[] = {"/members", "/sticky"};
    char path[330];
    worker();
    make_plane();
    put_data();
    for (size_t i = 0; i < COUNT_OF(breaks); i++) {
        put("/members", two, strlen(two), 0644);
        if (i == 0)
            unlink(in_root(breaks[i])); /* nobody can list them */
        else
            put(breaks[i], "", 0, 0644); /* they cannot be changed */
        assert_int_not_equal(demote_node(&ctx, &step, &result, &err), 0);
        assert_non_null(strstr(err.text, "this host is still an etcd member"));
        assert_int_equal(access(in_root("/var/lib/etcd/member/data"), F_OK), 0);
        assert_int_equal(access(in_root("/etc/kubernetes/pki/ca.key"), F_OK), 0);
        assert_null(kept());
    }
    unlink(in_root("/sticky"));
    assert_int_equal(demote_node(&ctx, &step, &result, &err), 0);
    assert_string_equal(members(), FIRST);
    assert_non_null(kept());
    snprintf(path, sizeof path, "%s/member/data", kept() + strlen(root));
    get(path, text, sizeof text);
    assert_string_equal(text, "numbers");
}

static void test_the_data_of_a_master_that_was_given_up_does_not_expire(void **state)
{
    glob_t found;
    worker();
    make_plane();
    put_data();
    put_file("/kpeer/given-up/node2", "", 0600);
    put_file("/etc/kubernetes/manifests/.etcd.kpeer-parked", "x", 0600);
    assert_int_equal(demote_node(&ctx, &step, &result, &err), 0);
    assert_null(kept());
    assert_int_equal(glob(in_root("/var/lib/etcd/given-up-*/data"), 0, NULL, &found), 0);
    globfree(&found);
    assert_int_equal(access(in_root("/etc/kubernetes/manifests/.etcd.kpeer-parked"), F_OK), -1);
}

/* It has its vote, and its API server does not come up. */
static void test_a_promotion_that_fails_late_leaves_the_other_its_majority(void **state)
{
    worker();
    put("/broken", "", 0, 0644);
    put("/sticky", "", 0, 0644);
    assert_int_not_equal(promote_node(&ctx, &step, &result, &err), 0);
    assert_int_equal(access(in_root("/var/lib/etcd/member"), F_OK), 0);
    assert_int_equal(access(in_root("/etc/kubernetes/manifests/etcd.yaml"), F_OK), 0);
}

static void test_kept_data_goes_when_the_cluster_was_well_for_a_week(void **state)
{
    struct timespec old[2] = {{.tv_sec = time(NULL) - 8 * 86400}, {.tv_sec = time(NULL) - 8 * 86400}};
    char path[330];
    make_plane();
    put_data();
    assert_int_equal(aside_put(&ctx, "a test", &err), 0);
    put("/dead", "", 0, 0644); /* the API */
    snprintf(path, sizeof path, "%s/why", kept());
    assert_int_equal(utimensat(AT_FDCWD, path, old, 0), 0);
    for (int i = 0; i < 40; i++)
        aside_look(&ctx, &result);
    assert_non_null(kept());
    assert_non_null(strstr(result.findings[0].detail, "since a test"));
    unlink(in_root("/dead"));
    for (int i = 0; i < 27; i++)
        aside_look(&ctx, &result);
    assert_non_null(kept());
    aside_look(&ctx, &result);
    assert_null(kept());
    for (int i = 0; i < 7; i++) { /* and there is an end to their number */
        put_data();
        assert_int_equal(aside_put(&ctx, "a test", &err), 0);
    }
    glob_t g;
    assert_int_equal(glob(in_root("/var/lib/etcd/kept-*"), 0, NULL, &g), 0);
    assert_in_range(g.gl_pathc, 1, 4);
    globfree(&g);
}

static void test_who_is_no_master_leaves_etcd(void **state)
{
    static const char many[] = FIRST "bbbb, unstarted, , https://192.168.56.13:2380, , true\n"
                                     "cccc, started, node2, https://192.168.56.12:2380, , false\n"
                                     "dddd, started, node4, https://192.168.56.14:2380, , false\n";
    make_plane();
    put("/members", many, strlen(many), 0644);
    put("/faster", "", 0, 0644); /* they have left by themselves meanwhile */
    name_planes(2);
    assert_int_equal(tidy_etcd_members(&ctx, &step, &result, &err), 0);
    assert_string_equal(members(), FIRST "cccc, started, node2, https://192.168.56.12:2380, , false\n");
    get("/calls", calls, sizeof calls);
    at("PATCH /api/v1/nodes/node4 {\"metadata\":{\"resourceVersion\":\"7\",\"labels\":{"
       "\"node-role.kubernetes.io/control-plane\":null,\"node-role.kubernetes.io/master\":null,"
       "\"node.kubernetes.io/exclude-from-external-load-balancers\":null}},"
       "\"spec\":{\"taints\":[{\"key\":\"mine\"}]}}");
    assert_null(strstr(calls, "/nodes/node2"));
}

/* This host, a control plane, has another address by now. */
static void readdress(const char *flags, const char *members)
{
    static const char asks_old[] = "spec:\n  containers:\n  - command:\n    - \"old\"\n";
    take();
    assert_int_equal(mkdir(in_root("/var/lib/kubelet"), 0755), 0);
    put("/var/lib/kubelet/kubeadm-flags.env", flags, strlen(flags), 0644);
    put("/members", members, strlen(members), 0644);
    put("/etc/kubernetes/manifests/kube-scheduler.yaml", asks_old, strlen(asks_old), 0600);
    put("/etc/kubernetes/manifests/kube-controller-manager.yaml", asks_old, strlen(asks_old), 0600);
    unlink(in_root("/calls"));
    snprintf(step.node_name, sizeof step.node_name, "node1");
    snprintf(step.address, sizeof step.address, "10.0.0.5");
}

/* The only one. */
static void test_a_control_plane_moves_with_its_host(void **state)
{
    static const char flags[] = "KUBELET_KUBEADM_ARGS=\"--v=1 --node-ip=192.168.56.11 --x=y\"\n";
    readdress(flags, FIRST);
    put("/etc/kubernetes/pki/apiserver.crt", "x", 1, 0644);
    put("/etc/kubernetes/controller-manager.conf", "old", 3, 0600);
    assert_int_equal(mkdir(in_root("/etc/kubernetes/scheduler.conf"), 0755), 0);
    if (move_master(&ctx, &step, &result, &err))
        fail_msg("%s", err.text);
    get("/calls", calls, sizeof calls);
    const char *etcd = at("init phase etcd local"), *told = at("member update 8e9e05c52164694d");
    const char *api = at("init phase control-plane apiserver");
    assert_true(at("init phase certs all") < etcd && etcd < told && told < api);
    assert_null(strstr(etcd + 1, "init phase etcd local")); /* it was always alone */
    at("member update 8e9e05c52164694d --peer-urls=https://10.0.0.5:2380");
    assert_true(api < at("own API server as 10.0.0.5"));
    assert_true(at("stop kubelet") < etcd); /* it would start again what is ended */
    at("beside it:\n");                     /* nobody is left who would go on asking the old address */
    at("/kube-flannel/pods?labelSelector=app%3Dflannel&fieldSelector=spec.nodeName%3Dnode1");
    at("DELETE /api/v1/namespaces/kube-flannel/pods/one?gracePeriodSeconds=2");
    assert_int_equal(access(in_root("/etc/kubernetes/pki/apiserver.crt"), F_OK),
                     -1); /* for kubeadm to make */
    assert_int_equal(access(in_root("/etc/kubernetes/pki/apiserver.crt.kpeer-old"), F_OK), -1);
    get("/etc/kubernetes/controller-manager.conf", text, sizeof text);
    assert_string_equal(text, "controller-manager\n");
    get("/etc/kubernetes/scheduler.conf", text, sizeof text);
    assert_string_equal(text, "scheduler\n");
    assert_int_equal(access(in_root("/etc/kubernetes/kpeer-new"), F_OK), -1);
    get("/kernel", text, sizeof text);
    assert_non_null(strstr(
        text, "-d 192.168.56.11/32 -p tcp -m tcp --dport 6443 -j DNAT --to-destination 10.0.0.5:6443"));
    get("/var/lib/kubelet/kubeadm-flags.env", text, sizeof text);
    assert_string_equal(text, "KUBELET_KUBEADM_ARGS=\"--v=1 --node-ip=10.0.0.5 --x=y\"\n");
}

/* After a power cut the router gave it another address: its kubelet has never heard of an API server in this
 * run, and runs no changed manifest before it starts anew. */
static void test_a_control_plane_moves_after_a_power_cut(void **state)
{
    static const char flags[] = "KUBELET_KUBEADM_ARGS=\"--node-ip=192.168.56.11\"\n";
    readdress(flags, FIRST);
    put("/ended-etcd", "", 0, 0644);
    if (move_master(&ctx, &step, &result, &err))
        fail_msg("%s", err.text);
    get("/calls", calls, sizeof calls);
    assert_true(at("init phase etcd local") < at("restart kubelet"));
    assert_true(at("restart kubelet") < at("member update"));
}

/* It moved, and before the cluster had heard of it, that went back to a backup from before this host joined.
 */
static void test_a_host_moves_whose_node_is_gone(void **state)
{
    readdress("KUBELET_KUBEADM_ARGS=\"--node-ip=10.0.0.5\"\n", FIRST);
    put("/no-node", "", 0, 0644);
    if (kube_move(&ctx, &step, &result, &err))
        fail_msg("%s", err.text);
    get("/calls", calls, sizeof calls);
    assert_true(at("GET /api/v1/nodes/node1") < at("restart kubelet")); /* which makes its Node */
}

static void test_a_move_that_is_cancelled_leaves_a_kubelet(void **state)
{
    readdress("KUBELET_KUBEADM_ARGS=\"--node-ip=192.168.56.11\"\n", FIRST);
    spawn_cancel();
    assert_int_not_equal(move_master(&ctx, &step, &result, &err), 0);
    get("/calls", calls, sizeof calls);
    at("start kubelet");
}

/* The last of three masters: the other two are at addresses that nobody has any more. */
static void test_a_control_plane_moves_without_former_ones(void **state)
{
    static const char flags[] = "KUBELET_KUBEADM_ARGS=\"--node-ip=192.168.56.11\"\n",
                      members[] = FIRST "aaaa, started, node2, https://192.168.56.12:2380, , false\n";
    readdress(flags, members);
    put("/no-quorum", "", 0, 0644);
    if (move_master(&ctx, &step, &result, &err))
        fail_msg("%s", err.text);
    get("/calls", calls, sizeof calls);
    const char *alone = strstr(at("init phase etcd local") + 1, "init phase etcd local");
    assert_non_null(alone);
    const char *told = at("member update 8e9e05c52164694d"),
               *again = strstr(alone + 1, "init phase etcd local");
    assert_true(alone < told && again && told < again); /* alone once, and then as ever */
    assert_null(strstr(again, "patches"));
    get("/patch", text, sizeof text);
    assert_non_null(strstr(text, "--force-new-cluster=true"));
    get("/etc/kubernetes/manifests/etcd.yaml", text, sizeof text);
    assert_null(strstr(text, "patched"));
}

/* The other masters keep their part of etcd, so it is not told to forget them, and no API is waited for. */
static void test_one_of_several_control_planes_moves(void **state)
{
    readdress("KUBELET_KUBEADM_ARGS=\"--node-ip=192.168.56.11\"\n", FIRST);
    put("/no-quorum", "", 0, 0644);
    put("/dead", "", 0, 0644);
    if (move_member(&ctx, &step, &result, &err))
        fail_msg("%s", err.text);
    assert_true(component_runs(&ctx, COMPONENT_ETCD) && component_runs(&ctx, COMPONENT_API));
    get("/patch", text, sizeof text);
    assert_non_null(strstr(text, "--initial-cluster-state=existing"));
    assert_null(strstr(text, "force-new-cluster"));
}

static void test_a_move_does_not_start_an_etcd_that_a_repair_has_stopped(void **state)
{
    readdress("KUBELET_KUBEADM_ARGS=\"--node-ip=192.168.56.11\"\n", FIRST);
    put_file("/etc/kubernetes/manifests/etcd.yaml", "x", 0600);
    assert_int_equal(component_park(&ctx, COMPONENT_ETCD, &err), 0);
    assert_int_equal(move_member(&ctx, &step, &result, &err), 0);
    assert_int_equal(access(in_root("/etc/kubernetes/manifests/etcd.yaml"), F_OK), -1);
}

/* What served last serves on until the new ones do, however often it is tried. */
static void test_a_move_that_fails_keeps_the_old_certificates(void **state)
{
    static const char flags[] = "KUBELET_KUBEADM_ARGS=\"--node-ip=192.168.56.11\"\n";
    readdress(flags, FIRST);
    put("/etc/kubernetes/pki/apiserver.crt", "served", 6, 0644);
    put("/refused", "certs", 5, 0644);
    for (int i = 0; i < 2; i++) {
        assert_int_not_equal(move_master(&ctx, &step, &result, &err), 0);
        get("/etc/kubernetes/pki/apiserver.crt", text, sizeof text);
        assert_string_equal(text, "served");
    }
    unlink(in_root("/refused"));
    put("/broken", "", 0, 0644);
    assert_int_not_equal(move_master(&ctx, &step, &result, &err), 0);
    get("/etc/kubernetes/pki/apiserver.crt.kpeer-old", text, sizeof text);
    assert_string_equal(text, "served");
}

/* ---- the way to the API ---- */

static uint8_t *profile_of(const struct identity *who, const char *address, size_t *n)
{
    struct profile p = {.name = "node2", .version = "0.1.0", .port = 7373};
    uint8_t payload[STATEMENT_PAYLOAD_MAX], *wire = NULL;
    snprintf(p.address, sizeof p.address, "%s", address);
    size_t bytes = profile_encode(&p, payload);
    assert_int_equal(statement_encode(who, group, STATEMENT_PROFILE, NULL, 1, payload, bytes, &wire, n, &err),
                     0);
    return wire;
}

/* The founder alone decided that `second` is a master too. */
static void lead_to(const struct identity *second, const struct identity *to)
{
    struct master_base base = {.cluster_id = CLUSTER, .master = founder->id};
    struct master_list first;
    struct master_change c = {.term = 1, .count = 1};
    uint8_t signs[MASTERS_TEXT_MAX], *proof = NULL, *blob = NULL;
    struct lead l = {0};
    memcpy(base.group_id, group, sizeof group);
    masters_first(&base, &first);
    assert_true(masters_with(&first, &second->id, &c.list));
    size_t n = masters_text(&base, &first, 1, &c.list, signs);
    memcpy(c.signature[0].sign_pk, founder->sign_pk, SIGN_PK_BYTES);
    identity_sign(founder, MASTERS_DOMAIN, signs, n, c.signature[0].sig);
    assert_int_equal(masters_append(NULL, 0, &c, &proof, &l.proof_bytes, &err), 0);
    uint8_t *profile = profile_of(to, "192.168.56.12", &l.profile_bytes);
    l.proof = proof;
    l.profile = profile;
    assert_int_equal(lead_encode(&l, &blob, &step.blob_bytes, &err), 0);
    step.blob = blob;
    free(proof);
    free(profile);
}

static void test_a_host_is_led_to_a_master_and_to_nobody_else(void **state)
{
    struct identity *second = NULL, *stranger = NULL;
    assert_int_equal(identity_new(&second, (const uint8_t[IDENTITY_SEED_BYTES]){8}, &err), 0);
    assert_int_equal(identity_new(&stranger, (const uint8_t[IDENTITY_SEED_BYTES]){9}, &err), 0);
    lead_to(second, stranger);
    assert_int_equal(lead_host_to_master(&ctx, &step, &result, &err), KPEER_EAUTH);
    assert_int_equal(access(in_root("/kernel"), F_OK), -1);
    free((uint8_t *)(uintptr_t)step.blob);
    lead_to(second, second);
    for (int i = 0; i < 2; i++) {
        if (lead_host_to_master(&ctx, &step, &result, &err))
            fail_msg("%s", err.text);
        get("/kernel", text, sizeof text);
        assert_non_null(strstr(text, "-A KPEER-API -d 192.168.56.11/32 -p tcp -m tcp --dport 6443 -j DNAT "
                                     "--to-destination 192.168.56.12:6443"));
        get("/etc/kpeer/endpoint.rules", text, sizeof text);
        assert_non_null(strstr(text, "--to-destination 192.168.56.12:6443"));
    }
    get("/calls", calls, sizeof calls);
    assert_null(strstr(strstr(calls, "iptables-restore") + 1, "iptables-restore")); /* once is enough */
    assert_null(strstr(calls, "restart kubelet"));
    free((uint8_t *)(uintptr_t)step.blob);
    identity_free(second);
    identity_free(stranger);
}

/* A kubelet that starts puts in the rules that are stored, and may have read them just before. */
static void test_a_way_home_is_not_taken_back(void **state)
{
    static const char endpoint[] = "192.168.56.11:6443";
    assert_int_equal(way_lead(&ctx, endpoint, "192.168.56.12", false, &err), 0);
    size_t n = get("/kernel", text, sizeof text);
    assert_non_null(strstr(text, "--to-destination 192.168.56.12:6443"));
    put("/late", text, n, 0644);
    assert_int_equal(way_lead(&ctx, endpoint, "192.168.56.11", false, &err), 0);
    get("/kernel", text, sizeof text);
    assert_null(strstr(text, "--to-destination"));
    assert_int_equal(access(in_root("/etc/kpeer/endpoint.rules"), F_OK), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_members_are_read),
        cmocka_unit_test_setup_teardown(test_a_worker_becomes_one_more, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_worker_with_its_own_etcd_is_not_promoted, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_new_master_gets_the_mounted_files, setup, teardown),
        cmocka_unit_test_setup_teardown(test_newer_kubeadm_is_told_of_patches_in_its_document, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_a_program_runs_by_its_new_manifest, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_learner_that_nobody_starts_is_in_nobodys_way, setup, teardown),
        cmocka_unit_test_setup_teardown(test_what_fails_leaves_a_worker_and_etcd_as_it_was, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_control_plane_is_left_alone, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_master_becomes_a_worker, setup, teardown),
        cmocka_unit_test_setup_teardown(test_data_that_etcd_counts_on_stays, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_promotion_that_fails_late_leaves_the_other_its_majority, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_kept_data_goes_when_the_cluster_was_well_for_a_week, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_the_data_of_a_master_that_was_given_up_does_not_expire, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_a_move_does_not_start_an_etcd_that_a_repair_has_stopped, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_who_is_no_master_leaves_etcd, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_control_plane_moves_with_its_host, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_control_plane_moves_after_a_power_cut, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_host_moves_whose_node_is_gone, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_move_that_is_cancelled_leaves_a_kubelet, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_control_plane_moves_without_former_ones, setup, teardown),
        cmocka_unit_test_setup_teardown(test_one_of_several_control_planes_moves, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_move_that_fails_keeps_the_old_certificates, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_way_home_is_not_taken_back, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_host_is_led_to_a_master_and_to_nobody_else, setup, teardown),
    };
    return cmocka_run_group_tests(tests, setup_all, teardown_all);
}
