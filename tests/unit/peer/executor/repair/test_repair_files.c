/* A worker's files: which changes are damage, and what a repair does with them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <unistd.h>

#include "peer/executor/api/api.h"
#include "peer/executor/drift/files.h"
#include "peer/executor/kube/paths.h"
#include "peer/executor/node/original.h"
#include "peer/executor/repair/parts.h"
#include "peer/executor/tls/ca.h"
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

static void ignore_progress(void *arg, const struct step_progress *p)
{
}

static const char *check_health(void)
{
    memset(&result, 0, sizeof result);
    drift_check_files(&ctx, &result);
    drift_save_proven(&ctx, &result, true);
    return result.findings[0].detail;
}

static size_t count_edits(const char *programs)
{
    json_auto_t *edits = repair_list_edits(&repair, programs);

    return json_array_size(edits);
}

static int make_worker(void **state)
{
    open_root();
    mem_clip_text(cfg.root, sizeof cfg.root, root);
    mem_clip_text(cfg.state_dir, sizeof cfg.state_dir, in_root("/state"));
    mem_clip_text(cfg.tools[TOOL_SYSTEMCTL], sizeof cfg.tools[0], "/bin/true");
    ctx = (struct exec_ctx){&cfg, .deadline_ms = clock_ms() + 600000, .progress = ignore_progress};
    repair = (struct repair){&ctx, &step, .applies = true};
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

static void test_an_edit_stays_until_it_is_reverted(void **state)
{
    put_file(CONFIG, "kind: KubeletConfiguration\n", 0644);
    assert_string_equal(check_health(), "");
    assert_int_equal(repair_files(&repair, &(struct err){0}), 0);
    assert_string_equal(repair.report, "");
    assert_int_equal(count_edits("containerd"), 0);
    json_auto_t *edits = repair_list_edits(&repair, "etcd kubelet");
    assert_true(repair_switch_edit(&repair, json_array_get(edits, 0), true));
    assert_string_equal(get_file(CONFIG), CONFIG_TEXT);
    assert_int_equal(count_edits(NULL), 0);
    assert_true(repair_switch_edit(&repair, json_array_get(edits, 0), false));
    assert_string_equal(get_file(CONFIG), "kind: KubeletConfiguration\n");
}

static void test_a_new_encryption_key_is_never_reverted(void **state)
{
    put_file("/state/executor/custom.json", "{\"files\": {\"/etc/keys.yaml\": {}}}", 0600);
    put_file("/etc/keys.yaml", "kind: EncryptionConfiguration\nkeys: [a]\n", 0600);
    check_health();
    put_file("/etc/keys.yaml", "kind: EncryptionConfiguration\nkeys: [b, a]\n", 0600);
    assert_int_equal(count_edits(NULL), 0);
    check_health();
    assert_int_equal(unlink(in_root("/etc/keys.yaml")), 0);
    assert_int_equal(repair_files(&repair, &(struct err){0}), 0);
    assert_non_null(strstr(get_file("/etc/keys.yaml"), "[b, a]"));
}

static void test_the_change_of_a_step_is_saved_at_once(void **state)
{
    put_file(CONFIG, "kind: KubeletConfiguration\n", 0644);
    drift_save_since(&ctx, 1);
    assert_int_equal(count_edits(NULL), 0);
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

#define ON_WORKER(test) cmocka_unit_test_setup_teardown(test, make_worker, remove_root)

int main(void)
{
    const struct CMUnitTest tests[] = {ON_WORKER(test_damage_is_reported_and_set_aside),
                                       ON_WORKER(test_an_edit_stays_until_it_is_reverted),
                                       ON_WORKER(test_the_change_of_a_step_is_saved_at_once),
                                       ON_WORKER(test_an_address_change_is_no_damage),
                                       ON_WORKER(test_a_worker_without_copies_joins_again),
                                       ON_WORKER(test_a_new_encryption_key_is_never_reverted),
                                       ON_WORKER(test_another_cluster_is_left_alone)};

    return ca_make(time(NULL), &ca, NULL) || ca_make(time(NULL), &other, NULL) ||
           cmocka_run_group_tests(tests, NULL, NULL);
}
