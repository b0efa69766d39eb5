/* What kubeadm is asked when a host gets another version, and what is put right after it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cmocka.h>

#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/cluster/kube.h"
#include "peer/executor/cluster/upgrade/upgrade.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/host/node/kubelet.h"
#include "peer/executor/host/packages/other.h"
#include "protocol/base/mem.h"
#include "tests/unit/temp_root.h"

#define API_SERVER "/etc/kubernetes/manifests/kube-apiserver.yaml"
#define PLUGIN     "/opt/cni/bin/flannel"
#define COPY       "/etc/kubernetes/tmp/kubeadm-backup-etcd-2026-12-01-00-00-00"

/* `upgrade apply` of today writes the host's own address into kubelet.conf. */
static const char script[] =
    "#!/bin/sh\nhere=${0%/*}\n"
    "[ $1 != version ] || echo '{\"clientVersion\": {\"gitVersion\": \"v1.36.2\"}}'\n"
    "echo \"${0##*/} $*\" >> \"$here/calls\"\n"
    "[ \"$1 $2\" != 'upgrade apply' ] || sed -i s/192.168.56.11/192.168.56.12/ "
    "\"$here/etc/kubernetes/kubelet.conf\"\n";
#define BINDING(manager)                                                                                     \
    "{\"metadata\": {\"managedFields\": [{\"manager\": \"" manager "\"}]}, \"subjects\": [\"" manager        \
    "\"], \"rules\": [1]}"
static const char api[] =
    "[ ! -f down ] || exit 1\n[ ! -f \"no-${2##*/}\" ] || exit 4\n"
    "[ $1 = GET ] || echo \"$1 ${2##*/} $3\" >> writes\n"
    "case $2 in *rbac*) cat \"${2##*/}\" 2> /dev/null || echo '" BINDING(
        "kubeadm") "'; exit;; esac\n"
                   "echo '{\"status\": {\"nodeInfo\": {\"kubeletVersion\": \"v1.36.2\"}}}'\n";
static const char config[] = "apiVersion: v1\nclusters:\n- cluster:\n    certificate-authority-data: eA==\n"
                             "    server: https://%s:6443\n  name: kubernetes\nkind: Config\n";

static struct executor_config cfg;
static struct exec_ctx ctx;
static struct err err;
static bool removes_plugin; /* as the upgrade of kubernetes-cni 0.8.7 does */

static void put_config(const char *path, const char *address)
{
    char text[400];
    snprintf(text, sizeof text, config, address);
    put_program(path, text);
}

static bool has_text(const char *path, const char *wanted)
{
    cleanup_free char *text = NULL;
    size_t n = 0;
    return files_read(&ctx, path, 65536, &text, &n, NULL) == 0 && strstr(text, wanted);
}

/* ---- packages, and the proof of the Node ---- */

int __wrap_other_kubeadm(const struct exec_ctx *c, const char *version, char *out, struct err *e);
int __wrap_other_kubeadm(const struct exec_ctx *c, const char *version, char *out, struct err *e)
{
    (void)c, (void)version, (void)e;
    snprintf(out, EXECUTOR_PATH_BYTES, "%s", in_root("/kubeadm"));
    return 0;
}

int __wrap_other_install(struct exec_ctx *c, const char *version, struct err *e);
int __wrap_other_install(struct exec_ctx *c, const char *version, struct err *e)
{
    (void)c, (void)version, (void)e;
    if (removes_plugin)
        unlink(in_root(PLUGIN));
    return 0;
}

int __wrap_prove_node(struct exec_ctx *c, const struct step *s, struct step_result *r, struct err *e);
int __wrap_prove_node(struct exec_ctx *c, const struct step *s, struct step_result *r, struct err *e)
{
    (void)c, (void)s, (void)r, (void)e;
    return 0;
}

int __wrap_kubelet_watch_look(void *watch, struct err *e);
int __wrap_kubelet_watch_look(void *watch, struct err *e)
{
    return err_set(e, KPEER_EIO, "the kubelet exits");
}

/* Simulated time, and the period in which the host's own API server is down. */
static uint32_t now_ms, down_from_ms, down_until_ms;

int __wrap_exec_pause(struct exec_ctx *c, uint32_t ms, struct err *e);
int __wrap_exec_pause(struct exec_ctx *c, uint32_t ms, struct err *e)
{
    now_ms += ms;
    return now_ms < exec_left_ms(c) ? 0 : err_set(e, KPEER_ETIMEOUT, "timed out");
}

/* Waiting for the real disk would advance the simulated time. */
int __wrap_exec_sync(struct exec_ctx *c, struct err *e);
int __wrap_exec_sync(struct exec_ctx *c, struct err *e)
{
    return 0;
}

int __wrap_api_check_ready(struct exec_ctx *c, const char *own_address, uint32_t ms, struct err *e);
int __wrap_api_check_ready(struct exec_ctx *c, const char *own_address, uint32_t ms, struct err *e)
{
    bool is_down = own_address && now_ms >= down_from_ms && now_ms < down_until_ms;
    return is_down ? err_set(e, KPEER_EIO, "etcd failed") : 0;
}

/* ---- the tests ---- */

static int setup(void **state)
{
    static const char *const folders[] = {"/etc", "/etc/kubernetes", "/etc/kubernetes/manifests",
                                          "/etc/kubernetes/tmp", COPY};
    open_root();
    now_ms = down_from_ms = down_until_ms = 0;
    for (size_t i = 0; i < sizeof folders / sizeof folders[0]; i++)
        assert_int_equal(mkdir(in_root(folders[i]), 0755), 0);
    memset(&cfg, 0, sizeof cfg);
    snprintf(cfg.root, sizeof cfg.root, "%s", root);
    snprintf(cfg.state_dir, sizeof cfg.state_dir, "%s", root);
    assert_int_equal(mkdir(in_root("/executor"), 0700), 0);
    for (int tool = 0; tool < TOOL_COUNT; tool++)
        snprintf(cfg.tools[tool], sizeof cfg.tools[tool], "/nonexistent/tool");
    put_program("/kubeadm", script);
    put_program("/api", api);
    put_program("/systemctl", script);
    snprintf(cfg.tools[TOOL_SYSTEMCTL], sizeof cfg.tools[0], "%s", in_root("/systemctl"));
    put_config(KUBE_KUBELET, "192.168.56.11");
    ctx = (struct exec_ctx){.cfg = &cfg, .step_id = 1, .deadline_ms = clock_ms() + 60000};
    return journal_open(NULL, &ctx.journal, &err);
}

static int teardown(void **state)
{
    journal_close(ctx.journal);
    return remove_tree(root);
}

static void make_master(void)
{
    put_program(API_SERVER, "");
    put_config(KUBE_ADMIN, "192.168.56.11");
}

static void ignore(const char *what)
{
    snprintf(cfg.ignore[cfg.ignore_count++], sizeof cfg.ignore[0], "%s", what);
}

static void upgrade(const char *kubeadm_call)
{
    const struct step step = {
        .node_name = "node2", .address = "192.168.56.12", .kubernetes_version = "v1.36.2"};
    struct step_result result = {0};
    int rc = upgrade_host(&ctx, &step, &result, &err);
    step_result_fini(&result);
    if (rc)
        fail_msg("%s", err.text);
    if (!has_text("/calls", kubeadm_call))
        fail_msg("no call \"%s\"", kubeadm_call);
    put_program("/calls", "");
}

static void test_deleted_addons_are_not_installed_again(void **state)
{
    make_master();
    upgrade("--ignore-preflight-errors=CreateJob\n");
    put_program("/no-kube-proxy", "");
    upgrade(" --skip-phases=addon/kube-proxy\n");
    put_program("/no-coredns", "");
    upgrade(" --skip-phases=addon/kube-proxy,addon/coredns\n");
}

#define APPROVAL "kubeadm:node-autoapprove-bootstrap"

/* The first attempt fails after kubeadm has written its bindings, and the API server is down then. */
static void test_hardening_outlasts_an_interrupted_upgrade(void **state)
{
    const struct step step = {.node_name = "node2", .kubernetes_version = "v1.36.2"};

    make_master();
    put_program("/no-" APPROVAL, "");
    put_program("/no-kubeadm:apiserver-kubelet-client", ""); /* new in 1.36 */
    put_program("/kubeadm:node-proxier", BINDING("kubectl-edit"));
    put_program(
        "/kubeadm",
        TEXTF("%s[ $1 != upgrade ] || { cd $here; rm no-* kubeadm:*; touch down; exit 1; }\n", script));
    assert_int_equal(upgrade_host(&ctx, &step, &(struct step_result){0}, &err), KPEER_EIO);
    assert_int_equal(unlink(in_root("/down")), 0);
    put_program("/kubeadm", script);
    upgrade("kubeadm upgrade apply");
    assert_string_equal(get_file("/writes"),
                        "DELETE " APPROVAL " \nPUT kubeadm:node-proxier "
                        "{\"metadata\":{\"name\":\"\"},\"subjects\":[\"kubectl-edit\"],\"rules\":[1]}\n");
    put_program("/writes", "");
    upgrade("kubeadm upgrade apply");
    assert_string_equal(get_file("/writes"), "");
}

/* kubeadm looks at workers, too, and refuses those that joined in spite of a check. */
static void test_ignored_checks(void **state)
{
    upgrade("kubeadm upgrade node\n");
    ignore("SystemVerification");
    upgrade("kubeadm upgrade node --ignore-preflight-errors=SystemVerification\n");
    make_master();
    upgrade("kubeadm upgrade apply v1.36.2 --yes --ignore-preflight-errors=CreateJob,SystemVerification\n");
    ignore("all"); /* which has to stand alone */
    upgrade("kubeadm upgrade apply v1.36.2 --yes --ignore-preflight-errors=all\n");
    cfg.ignore_count = 0;
    upgrade("kubeadm upgrade apply v1.36.2 --yes --ignore-preflight-errors=CreateJob\n");
}

/* Else a master that becomes a worker, or gets another address, has a kubelet that reaches nobody. */
static void test_the_kubelet_keeps_to_the_endpoint(void **state)
{
    bool changed = true;
    assert_int_equal(kubelet_use_endpoint(&ctx, &changed, &err), 0);
    assert_false(changed); /* a worker */
    make_master();
    upgrade("systemctl restart kubelet\n");
    assert_true(has_text(KUBE_KUBELET, "server: https://192.168.56.11:6443\n"));
    assert_true(has_text(KUBE_KUBELET, "certificate-authority-data: eA==\n"));
    put_program(KUBE_KUBELET, "clusters: []\n");
    assert_int_equal(kubelet_use_endpoint(&ctx, &changed, &err), KPEER_EINVAL);
}

/* Each holds all Secrets of the cluster, and takes as much room as etcd. */
static void test_no_copies_are_left(void **state)
{
    make_master();
    upgrade("kubeadm upgrade apply");
    assert_false(files_exists(&ctx, COPY));
}

static void test_flannel_gets_its_plugin_back(void **state)
{
    put_program("/crictl", "#!/bin/sh\necho \"crictl $*\" >> \"${0%/*}/crictl-calls\"\n"
                           "case \"$*\" in *pods*kube-flannel*) echo 0123456789abcdef;; esac\n");
    snprintf(cfg.tools[TOOL_CRICTL], sizeof cfg.tools[0], "%s", in_root("/crictl"));
    put_program("/run/containerd/containerd.sock", "");
    put_program(PLUGIN, "");
    upgrade("kubeadm upgrade node\n");
    assert_false(has_text("/crictl-calls", "stopp"));
    removes_plugin = true;
    upgrade("kubeadm upgrade node\n");
    removes_plugin = false;
    assert_true(has_text("/crictl-calls", "stopp 0123456789abcdef"));
}

static void assert_advice(const char *kubeadm_says, const char *advice)
{
    const struct step step = {.node_name = "node2", .kubernetes_version = "v1.36.2"};
    struct step_result result = {0};
    char text[sizeof script + 400];
    snprintf(text, sizeof text, "%s[ $1 != upgrade ] || { echo '%s' >&2; exit 1; }\n", script, kubeadm_says);
    put_program("/kubeadm", text);
    assert_int_equal(upgrade_host(&ctx, &step, &result, &err), KPEER_EIO);
    if (!strstr(err.hint, advice))
        fail_msg("%s (%s)", err.text, err.hint);
}

static void test_advice_when_kubeadm_fails(void **state)
{
    assert_advice("\t[ERROR CoreDNSUnsupportedPlugins]: CoreDNS cannot migrate the following plugins:",
                  "Corefile");
    assert_advice("error: a file already exists", "kpeer events"); /* and not kubeadm reset */
    ctx.api_down = true;                                           /* no retries */
    assert_advice("\t[ERROR CoreDNSUnsupportedPlugins]: etcdserver: request timed out",
                  "check the API server");
}

/* The Node never reports the new version. */
static void test_a_kubelet_that_keeps_exiting_is_rolled_back(void **state)
{
    const struct step step = {.node_name = "node2", .kubernetes_version = "v1.37.1"};
    struct step_result result = {0};
    put_program(OTHER_DIR "/v1.36.2/packages", "");
    assert_int_equal(upgrade_host(&ctx, &step, &result, &err), KPEER_EIO);
    assert_string_equal(err.text, "rolled back to v1.36.2: the kubelet exits");
}

static void test_a_master_waits_for_its_restarted_control_plane(void **state)
{
    down_from_ms = 4000;
    down_until_ms = 36000;
    upgrade("kubeadm upgrade node\n");
    assert_int_equal(now_ms, 0);
    make_master();
    upgrade("kubeadm upgrade apply");
    assert_true(now_ms > down_until_ms);
}

static void test_a_control_plane_that_stays_down_gets_the_old_kubelet(void **state)
{
    const struct step step = {
        .node_name = "node2", .address = "192.168.56.12", .kubernetes_version = "v1.36.2"};
    struct step_result result = {0};
    down_until_ms = UINT32_MAX;
    make_master();
    put_program(OTHER_DIR "/v1.35.1/packages", "");
    assert_int_equal(upgrade_host(&ctx, &step, &result, &err), KPEER_ETIMEOUT);
    assert_string_equal(
        err.text, "rolled back to v1.35.1: the control plane is not ready with the new kubelet: etcd failed");
}

#define ETCD(tag) "{\"spec\": {\"nodeName\": \"m\", \"containers\": [{\"image\": \"r:5000/etcd" tag "\"}]}}"

static void test_an_etcd_that_needs_a_patch_first(void **state)
{
    static const struct {
        const char *from, *to, *pods, *warning;
    } cases[] = {
        {"v1.36.5", "v1.37.1", ETCD(":3.6.11-0") "," ETCD(":3.6.8-0"), "below 3.6.11, and m has 3.6.8"},
        {"v1.35.1", "v1.38.0", ETCD("") "," ETCD(":v3.6.6@sha256:00"), "m has 3.6.6"},
        {"v1.33.0", "v1.34.3", ETCD(":3.5.16-0") "," ETCD(":3.5.16-0"), "below 3.5.20"},
        {"v1.32.3", "v1.34.3", ETCD(":3.5.16-0") "," ETCD(":3.5.16-0"), NULL},
        {"v1.36.5", "v1.37.1", ETCD(":3.6.11-0") "," ETCD(":3.6.12-0"), NULL},
        {"v1.36.2", "v1.36.5", ETCD(":3.6.8-0") "," ETCD(":3.6.8-0"), NULL},
        {"v1.36.5", "v1.37.1", ETCD(":3.6.8-0"), NULL},
    };
    put_config(KUBE_ADMIN, "192.168.56.11");
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        char text[ERR_TEXT_BYTES] = "";
        put_program("/api", TEXTF("echo '{\"kind\": \"PodList\", \"items\": [%s]}'\n", cases[i].pods));
        upgrade_warn_of_etcd(&ctx, cases[i].from, cases[i].to, text);
        if (cases[i].warning ? !strstr(text, cases[i].warning) : text[0] != '\0')
            fail_msg("case %zu: %s", i, text);
    }
}

static void test_the_checks_judge_the_target(void **state)
{
    json_auto_t *nodes = json_pack("[{s:{s:s},s:{s:{s:s},s:[{s:s,s:s}]}}]", "metadata", "name", "node2",
                                   "status", "nodeInfo", "containerRuntimeVersion", "containerd://1.5.9",
                                   "conditions", "type", "Ready", "status", "True");
    char warnings[ERR_TEXT_BYTES] = "";
    struct err why = {0};

    assert_int_equal(upgrade_check_target(nodes, "v1.25.2", warnings, &why), 0);
    assert_string_equal(warnings, "");
    assert_int_equal(upgrade_check_target(nodes, "v1.26.1", warnings, &why), KPEER_EPREFLIGHT);
    assert_non_null(strstr(why.text, "on node2"));
    assert_int_equal(upgrade_check_target(NULL, "v1.60.1", warnings, &why), 0);
    assert_non_null(strstr(warnings, "newer than this kpeer"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_checks_judge_the_target),
        cmocka_unit_test_setup_teardown(test_ignored_checks, setup, teardown),
        cmocka_unit_test_setup_teardown(test_hardening_outlasts_an_interrupted_upgrade, setup, teardown),
        cmocka_unit_test_setup_teardown(test_deleted_addons_are_not_installed_again, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_kubelet_keeps_to_the_endpoint, setup, teardown),
        cmocka_unit_test_setup_teardown(test_flannel_gets_its_plugin_back, setup, teardown),
        cmocka_unit_test_setup_teardown(test_advice_when_kubeadm_fails, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_kubelet_that_keeps_exiting_is_rolled_back, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_master_waits_for_its_restarted_control_plane, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_control_plane_that_stays_down_gets_the_old_kubelet, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_no_copies_are_left, setup, teardown),
        cmocka_unit_test_setup_teardown(test_an_etcd_that_needs_a_patch_first, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
