/* A worker's files: which changes are damage, and what a repair does with them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/jpath.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/base/system/process.h"
#include "peer/executor/base/tls/ca.h"
#include "peer/executor/checks/drift/blame.h"
#include "peer/executor/checks/drift/explain.h"
#include "peer/executor/checks/drift/files.h"
#include "peer/executor/host/node/original.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/repair/parts.h"
#include "tests/unit/temp_root.h"

#define CONFIG      "/var/lib/kubelet/config.yaml"
#define CONFIG_TEXT "kind: KubeletConfiguration\nmaxPods: 200\n"
#define PAIR        "/var/lib/kubelet/pki/kubelet-client-1.pem"
#define ASIDE       "/state/set-aside/1970-01-01T000000Z"

static struct ca ca, other;
static struct executor_config cfg;
static struct exec_ctx ctx;
static struct step step;
static struct repair repair;
static struct step_result result;
static enum probe_id fault;
static time_t later_s, started_s;

__typeof__(time) fake_time __asm__("__wrap_time"), real_time __asm__("__real_time");
time_t fake_time(time_t *out)
{
    return real_time(out) + later_s;
}

__typeof__(process_started) fake_started __asm__("__wrap_process_started");
time_t fake_started(const struct exec_ctx *c, const char *program)
{
    return started_s;
}

static void ignore_progress(void *arg, const struct step_progress *p)
{
}

static const char *check_health(void)
{
    memset(&result, 0, sizeof result);
    drift_check_files(&ctx, &result);
    if (fault)
        probe_add(&result, probe_finding(fault, FINDING_RED, "", ""));
    drift_save_proven(&ctx, &result, true);
    return result.findings[0].detail;
}

static size_t count_edits(const char *programs)
{
    json_auto_t *edits = repair_list_edits(&repair, programs, fault ? fault : PROBE_API);

    return json_array_size(edits);
}

static int make_worker(void **state)
{
    open_root();
    fault = PROBE_NONE;
    later_s = started_s = 0;
    cfg.ignore_count = 0;
    mem_clip_text(cfg.root, sizeof cfg.root, root);
    mem_clip_text(cfg.state_dir, sizeof cfg.state_dir, in_root("/state"));
    mem_clip_text(cfg.tools[TOOL_SYSTEMCTL], sizeof cfg.tools[0], "/bin/true");
    ctx = (struct exec_ctx){&cfg, .deadline_ms = clock_ms() + 600000, .progress = ignore_progress};
    repair = (struct repair){&ctx, .step = &step, .order.consent = CONSENT_ALL};
    put_file("/state/executor/turn", "", 0600);
    put_file(KUBE_CA_CERT, ca.cert, 0644);
    put_file(PAIR, TEXTF("%s%s", ca.cert, ca.key), 0600);
    put_file("/etc/containerd/config.toml", "version = 2\n", 0644);
    put_file(CONFIG, CONFIG_TEXT, 0644);
    put_file("/var/lib/kubelet/kubeadm-flags.env", "KUBELET_KUBEADM_ARGS=\"\"\n", 0644);
    put_file(KUBE_KUBELET,
             "current-context: a\ncontexts: [{name: a, context: {cluster: b, user: c}}]\n"
             "clusters: [{name: b, cluster: {server: x}}]\nusers: [{name: c, user: {client-key: y}}]\n",
             0600);
    return symlink("kubelet-client-1.pem", in_root(API_CERTIFICATE)) || *check_health() ||
           ca_hash(ca.cert, ca.cert_bytes, repair.record.ca_hash, NULL);
}

static void test_damage_is_reported_and_set_aside(void **state)
{
    const char *const cases[][3] = {
        {CONFIG, "kind: KubeletConfiguration\nmaxPods: 2", "is truncated"},
        {CONFIG, "", "is empty"},
        {CONFIG, "a: b\n\tc: d\n", "is not valid YAML"},
        {CONFIG, "\xff\xfe", "is unreadable"},
        {"/etc/containerd/config.toml", "version = 2\n[plugins\n", "is not valid TOML"},
        {KUBE_KUBELET, "kind: Config\n", "is not a valid kubeconfig"},
        {KUBE_CA_CERT, other.cert, "is not this cluster's CA"},
        {PAIR, TEXTF("%s%s", ca.cert, other.key), "has no valid key"},
        {PAIR, TEXTF("%s%s", other.cert, other.key), "is not a valid certificate"},
    };

    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        const char *path = cases[i][0], *before = TEXTF("%s", get_file(path));

        put_file(path, cases[i][1], 0600);
        assert_non_null(strstr(check_health(), cases[i][2]));
        assert_int_equal(repair_files(&repair, &(struct err){0}), 0);
        assert_string_equal(get_file(path), before);
        assert_string_equal(get_file(TEXTF(ASIDE "%s", path)), cases[i][1]);
        assert_string_equal(check_health(), "");
        assert_int_equal(remove_tree(in_root(ASIDE)), 0);
    }
    assert_true(readlink(in_root(API_CERTIFICATE), (char[PATH_MAX]){0}, PATH_MAX) > 0);
    assert_false(repair.answer.joins);
}

static void test_a_finder_changes_nothing(void **state)
{
    put_file(CONFIG, "", 0644);
    assert_int_equal(repair_find_files(&repair, &(struct err){0}), 0);
    repair_add_to_plan(&repair);
    assert_int_equal(repair.actions.count, 1);
    assert_int_equal(repair.actions.item[0].kind, REPAIR_RESTORE_FILE);
    assert_string_equal(get_file(CONFIG), "");
}

/* The plan has room for fewer. */
static void test_only_a_loss_needs_the_plan(void **state)
{
    repair.order.consent = CONSENT_LISTED;
    repair_propose(&repair, REPAIR_RESET_RUNTIME, "containerd", "it is damaged");
    for (int i = 0; i < 2 * REPAIR_ACTIONS_MAX; i++)
        repair_propose(&repair, REPAIR_SET_ASIDE, TEXTF("/\xff%d", i), "it is damaged");
    json_auto_t *confirmed = repair_confirm(&repair);
    assert_int_equal(json_object_size(confirmed), 2 * REPAIR_ACTIONS_MAX);
    assert_non_null(strstr(repair.unconfirmed, "containerd"));
    assert_false(repair_confirm_any(&repair));
}

static void test_an_edit_stays_until_it_is_reverted(void **state)
{
    put_file(CONFIG, "kind: KubeletConfiguration\n", 0644);
    assert_string_equal(check_health(), "");
    assert_int_equal(repair_files(&repair, &(struct err){0}), 0);
    assert_string_equal(repair.report, "");
    assert_int_equal(count_edits("containerd"), 0);
    json_auto_t *edits = repair_list_edits(&repair, "etcd kubelet", PROBE_ETCD);
    assert_true(repair_switch_edit(&repair, json_array_get(edits, 0), true));
    assert_string_equal(get_file(CONFIG), CONFIG_TEXT);
    assert_int_equal(count_edits("containerd kubelet kube-apiserver"), 0);
    assert_true(repair_switch_edit(&repair, json_array_get(edits, 0), false));
    assert_string_equal(get_file(CONFIG), "kind: KubeletConfiguration\n");
}

static void test_a_new_encryption_key_is_never_reverted(void **state)
{
    put_file("/state/executor/custom.json", "{\"files\": {\"/etc/keys.yaml\": {}}}", 0600);
    put_file("/etc/keys.yaml", "kind: EncryptionConfiguration\nkeys: [a]\n", 0600);
    check_health();
    put_file("/etc/keys.yaml", "kind: EncryptionConfiguration\nkeys: [b, a]\n", 0600);
    assert_int_equal(count_edits("containerd kubelet kube-apiserver"), 0);
    check_health();
    assert_int_equal(unlink(in_root("/etc/keys.yaml")), 0);
    assert_int_equal(repair_files(&repair, &(struct err){0}), 0);
    assert_non_null(strstr(get_file("/etc/keys.yaml"), "[b, a]"));
}

static void test_the_change_of_a_step_is_saved_at_once(void **state)
{
    put_file(CONFIG, "kind: KubeletConfiguration\n", 0644);
    drift_save_since(&ctx, 1);
    assert_int_equal(count_edits("containerd kubelet kube-apiserver"), 0);
}

static void test_an_address_change_is_no_damage(void **state)
{
    put_file(ORIGINAL_UNIT, "[Service]\nExecStartPre=/bin/false\n", 0644);
    check_health();
    original_release_kubelet(&ctx);
    assert_string_equal(check_health(), "");
    assert_int_equal(repair_files(&repair, &(struct err){0}), 0);
    assert_null(strstr(get_file(ORIGINAL_UNIT), "ExecStartPre"));
}

static void test_a_worker_without_copies_joins_again(void **state)
{
    drift_forget_files(&ctx);
    assert_int_equal(unlink(in_root(KUBE_KUBELET)), 0);
    assert_int_equal(repair_files(&repair, &(struct err){0}), 0);
    assert_true(repair.answer.joins);
}

static void test_another_cluster_is_left_alone(void **state)
{
    put_file(KUBE_CA_CERT, other.cert, 0644);
    put_file(PAIR, TEXTF("%s%s", other.cert, other.key), 0600);
    assert_int_equal(repair_files(&repair, &(struct err){0}), KPEER_EREFUSED);
    assert_string_equal(get_file(KUBE_CA_CERT), other.cert);
}

static void test_only_an_earlier_edit_is_a_suspect(void **state)
{
    put_file(CONFIG, "clusterDNS: [wrong]\n", 0644);
    put_file("/etc/containerd/config.toml", "version = 3\n", 0644); /* DNS does not depend on it */
    fault = PROBE_CLUSTER_DNS;
    check_health();
    put_file("/etc/default/kubelet", "A=b\n", 0644);
    put_file(CONFIG, "clusterDNS: [still wrong]\n", 0644);
    fault = PROBE_KUBELET; /* its restart hides the fault */
    check_health();
    assert_int_equal(count_edits("kubelet"), 2);
    fault = PROBE_CLUSTER_DNS;
    check_health();
    json_auto_t *edits = repair_list_edits(&repair, NULL, fault);
    assert_int_equal(json_array_size(edits), 1);
    assert_string_equal(jpath_text(edits, "0.path"), CONFIG);
}

/* The kubelet restarts with the edit, and runs for two minutes. */
static void edit_during(enum probe_id lasting, const char *text)
{
    fault = lasting;
    check_health();
    put_file(CONFIG, text, 0644);
    started_s = time(NULL) + 1;
    later_s += 120;
    check_health();
}

static void expect_revert_to(const char *text)
{
    json_auto_t *edits = repair_list_edits(&repair, "kubelet", fault);

    assert_string_equal(jpath_text(edits, "0.saved.text"), text);
}

static void test_a_fault_hides_that_of_an_edit(void **state)
{
    edit_during(PROBE_POD_TRAFFIC, "clusterDNS: [wrong]\n");
    fault = PROBE_NONE; /* the next probe needs some time to fail */
    check_health();
    fault = PROBE_CLUSTER_DNS;
    later_s += 120;
    check_health();
    expect_revert_to(CONFIG_TEXT);
}

static void test_why_shows_an_edit_that_may_prolong_a_fault(void **state)
{
    edit_during(PROBE_CLUSTER_DNS, "clusterDNS: [wrong]\n");
    assert_int_equal(count_edits(NULL), 0);
    assert_int_equal(explain_edits(&ctx, &step, &result, NULL), 0);
    assert_non_null(strstr((char *)result.blob, "- maxPods: 200"));
    free(result.blob);
}

static void test_an_edit_during_a_fault_is_kept_too(void **state)
{
    edit_during(PROBE_POD_TRAFFIC, "maxPods: 300\n");
    put_file(CONFIG, "", 0644);
    check_health();
    assert_int_equal(repair_files(&repair, &(struct err){0}), 0);
    assert_string_equal(get_file(CONFIG), "maxPods: 300\n");
    put_file(CONFIG, "maxPods: typo\n", 0644);
    fault = PROBE_KUBELET;
    check_health();
    expect_revert_to("maxPods: 300\n");

    edit_during(PROBE_NONE, "maxPods: 300\n");
    assert_int_equal(count_edits("kubelet"), 0);
}

static bool lacks_typo(struct repair *r, const char *typo)
{
    if (strcmp(typo, "power cut") == 0)
        _exit(0);
    return !strstr(get_file(CONFIG), typo);
}

static bool try_reverts(const char *typo)
{
    json_auto_t *edits = repair_list_edits(&repair, "kubelet", PROBE_KUBELET);

    repair_find_reverts(&repair, edits, "it fails");
    json_auto_t *confirmed = repair_confirm_reverts(&repair, edits);
    return repair_try_reverts(&repair, confirmed, lacks_typo, typo);
}

static void test_a_revert_is_a_trial(void **state)
{
    put_file(CONFIG, "kind: typo\n", 0644);
    put_file("/etc/default/kubelet", "A=b\n", 0644);
    assert_false(try_reverts("kind"));
    assert_string_equal(get_file(CONFIG), "kind: typo\n");
    assert_true(try_reverts("typo"));
    assert_int_equal(repair_reapply_edits(&repair, &(struct err){0}), 0);
    assert_string_equal(get_file(CONFIG), CONFIG_TEXT);
    assert_string_equal(get_file("/etc/default/kubelet"), "A=b\n");
}

static void test_an_edit_survives_a_power_cut_in_its_trial(void **state)
{
    put_file(CONFIG, "kind: mine\n", 0644);
    if (fork() == 0)
        _exit(try_reverts("power cut"));
    assert_true(wait(NULL) > 0);
    assert_string_equal(get_file(CONFIG), CONFIG_TEXT);
    assert_int_equal(repair_reapply_edits(&repair, &(struct err){0}), 0);
    assert_string_equal(get_file(CONFIG), "kind: mine\n");
    assert_int_not_equal(access(in_root(ASIDE CONFIG ".1"), F_OK), 0);

    json_auto_t *edits = repair_list_edits(&repair, "kubelet", PROBE_KUBELET);
    put_file(CONFIG, "kind: fixed by hand\n", 0644);
    for (int is_later_repair = 0; is_later_repair < 2; is_later_repair++) {
        assert_int_equal(repair_begin_trial(&repair, "files", edits, NULL), 0);
        repair.order.started_s += (uint64_t)is_later_repair;
        assert_int_equal(repair_reapply_edits(&repair, &(struct err){0}), 0);
        assert_string_equal(get_file(CONFIG), "kind: fixed by hand\n");
        assert_int_equal(strstr(repair.report, "an interrupted repair") != NULL, is_later_repair);
    }
}

static void test_consent_is_for_the_diff_that_was_shown(void **state)
{
    put_file(CONFIG, CONFIG_TEXT "typo: 1\n", 0644);
    json_auto_t *edits = repair_list_edits(&repair, "kubelet", PROBE_KUBELET);
    repair_find_reverts(&repair, edits, "it fails");
    repair_add_to_plan(&repair);
    assert_string_equal(repair.actions.item[0].diff, "- typo: 1");
    repair.order = (struct repair_order){.consent = CONSENT_LISTED, .actions = repair.actions};
    put_file(CONFIG, CONFIG_TEXT "typo: 1\nmine: 2\n", 0644);
    assert_false(try_reverts("typo"));
    assert_non_null(strstr(repair.unconfirmed, CONFIG));
    put_file(CONFIG, CONFIG_TEXT "typo: 1\n", 0644);
    assert_true(try_reverts("typo"));
}

#define POD(flags, mount, host)                                                                              \
    "spec: {containers: [{command: [etcd, " flags "], volumeMounts: [{name: d, mountPath: " mount            \
    "}]}], volumes: [{name: d, hostPath: {path: " host "}}]}"

static void test_an_edit_that_selects_other_data(void **state)
{
    static const struct {
        const char *now;
        bool changes;
    } cases[] = {
        {POD("--data-dir=/d, --log-level=warn", "/d", "/h/"), false},
        {POD("--data-dir, /other/", "/other", "/h"), false},
        {POD("--data-dir=/d", "/d", "/copy"), true},
        {POD("--data-dir=/d/copy", "/d", "/h"), true},
        {POD("--data-dir=/h", "/d", "/h"), true},
        {POD("--data-dir=/d, --encryption-provider-config=/d/keys", "/d", "/h"), true},
    };

    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        json_auto_t *edit = json_pack("{s:{s:s}, s:{s:s}}", "saved", "text", POD("--data-dir=/d", "/d", "/h"),
                                      "now", "text", cases[i].now);
        assert_int_equal(blame_changes_data(edit), cases[i].changes);
    }
}

static void test_a_copy_follows_a_renewal_during_a_fault(void **state)
{
    const char *renewed = TEXTF("%s%s", ca.key, ca.cert);

    fault = PROBE_API;
    check_health();
    put_file(PAIR, renewed, 0600);
    check_health();
    put_file(PAIR, "", 0600);
    assert_int_equal(repair_files(&repair, &(struct err){0}), 0);
    assert_string_equal(get_file(PAIR), renewed);
}

static void test_expired_and_superseded_copies(void **state)
{
    static struct ca expired;

    assert_int_equal(ca_make(1000000, &expired, NULL), 0);
    assert_true(drift_is_outdated(&ctx, API_CERTIFICATE, expired.cert));
    assert_true(drift_is_outdated(&ctx, KUBE_PKI "/apiserver.crt", expired.cert));
    assert_false(drift_is_outdated(&ctx, KUBE_PKI "/apiserver.crt", ca.cert));
    put_file(KUBE_PKI "/apiserver.crt", ca.cert, 0644);
    put_file(KUBE_PKI "/apiserver.key", ca.key, 0600);
    check_health();
    put_file(KUBE_PKI "/apiserver.key", other.key, 0600);
    put_file(KUBE_PKI "/apiserver.crt", "", 0644);
    json_auto_t *changes = drift_list_files(&ctx, DRIFT_SAVED);
    assert_string_equal(jpath_text(changes, "0.fault"), "is empty");
    assert_null(jpath_at(changes, "0.saved"));
}

static void test_an_offline_ca_key_is_no_damage(void **state)
{
    put_file(KUBE_PKI "/ca.key", ca.key, 0600);
    check_health();
    assert_int_equal(unlink(in_root(KUBE_PKI "/ca.key")), 0);
    assert_non_null(strstr(check_health(), "ca.key"));
    assert_int_not_equal(result.findings[0].level, FINDING_RED);
    assert_int_equal(unlink(in_root(KUBE_CA_CERT)), 0);
    assert_non_null(strstr(check_health(), "ca.key is missing"));
}

static void test_ignored_files_are_left_alone(void **state)
{
    put_file(CONFIG, "", 0644);
    mem_clip_text(cfg.ignore[cfg.ignore_count++], sizeof cfg.ignore[0], "files");
    assert_int_equal(repair_files(&repair, &(struct err){0}), 0);
    assert_string_equal(get_file(CONFIG), "");
    mem_clip_text(cfg.ignore[0], sizeof cfg.ignore[0], "kubelet"); /* preflight's check */
    assert_false(repair_ignores(&repair, PROBE_KUBELET));
    mem_clip_text(cfg.ignore[0], sizeof cfg.ignore[0], "health-kubelet");
    assert_true(repair_ignores(&repair, PROBE_KUBELET));
}

#define ON_WORKER(test) cmocka_unit_test_setup_teardown(test, make_worker, remove_root)

int main(void)
{
    const struct CMUnitTest tests[] = {ON_WORKER(test_damage_is_reported_and_set_aside),
                                       ON_WORKER(test_a_finder_changes_nothing),
                                       ON_WORKER(test_only_a_loss_needs_the_plan),
                                       ON_WORKER(test_an_edit_stays_until_it_is_reverted),
                                       ON_WORKER(test_the_change_of_a_step_is_saved_at_once),
                                       ON_WORKER(test_an_address_change_is_no_damage),
                                       ON_WORKER(test_a_worker_without_copies_joins_again),
                                       ON_WORKER(test_a_new_encryption_key_is_never_reverted),
                                       ON_WORKER(test_only_an_earlier_edit_is_a_suspect),
                                       ON_WORKER(test_a_fault_hides_that_of_an_edit),
                                       ON_WORKER(test_why_shows_an_edit_that_may_prolong_a_fault),
                                       ON_WORKER(test_an_edit_during_a_fault_is_kept_too),
                                       ON_WORKER(test_a_revert_is_a_trial),
                                       ON_WORKER(test_an_edit_survives_a_power_cut_in_its_trial),
                                       ON_WORKER(test_consent_is_for_the_diff_that_was_shown),
                                       ON_WORKER(test_an_edit_that_selects_other_data),
                                       ON_WORKER(test_a_copy_follows_a_renewal_during_a_fault),
                                       ON_WORKER(test_expired_and_superseded_copies),
                                       ON_WORKER(test_an_offline_ca_key_is_no_damage),
                                       ON_WORKER(test_ignored_files_are_left_alone),
                                       ON_WORKER(test_another_cluster_is_left_alone)};

    return ca_make(time(NULL), &ca, NULL) || ca_make(time(NULL), &other, NULL) ||
           cmocka_run_group_tests(tests, NULL, NULL);
}
