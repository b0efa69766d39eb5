/* Damaged programs, checkpoints and state of containerd. containerd and systemd are simulated. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/checks/drift/programs.h"
#include "peer/executor/checks/drift/state.h"
#include "peer/executor/host/images/loaded/salvage.h"
#include "peer/executor/host/images/parse_images.h"
#include "peer/executor/repair/node.h"
#include "protocol/base/mem.h"
#include "tests/unit/temp_root.h"

#define DATA     "/var/lib/containerd"
#define DATABASE DATA "/io.containerd.metadata.v1.bolt/meta.db"
#define RUNC     "/usr/bin/runc"

static struct executor_config cfg;
static struct exec_ctx ctx;
static struct repair repair;
static struct err err;
static enum { ONLY_STATE, FULL_DISK, WRONG_CONFIG, WRONG_UNIT, SLOW_START } trouble;

static bool is_damaged(void)
{
    return strcmp(get_file(DATABASE), "damaged") == 0;
}

bool fake_accepts(const struct exec_ctx *c) __asm__("__wrap_services_runtime_accepts");
bool fake_accepts(const struct exec_ctx *c)
{
    return !is_damaged();
}

char *fake_command(struct exec_ctx *c, const char *name) __asm__("__wrap_unit_command");
char *fake_command(struct exec_ctx *c, const char *name)
{
    return strdup("/usr/bin/containerd");
}

char *fake_output(const struct exec_ctx *c, const char *const *argv, uint32_t ms,
                  bool constant) __asm__("__wrap_exec_output");
char *fake_output(const struct exec_ctx *c, const char *const *argv, uint32_t ms, bool constant)
{
    if (text_is_one_of("view", argv))
        return files_exists(c, DATA "/layer") ? strdup(in_root(DATA "/layer")) : NULL;
    if (strcmp(argv[0], "containerd") != 0)
        return strdup(get_file("/images"));
    return strdup(TEXTF("root = \"%s\"\n[plugins.\"io.containerd.grpc.v1.cri\"]\nsandbox_image = "
                        "\"registry.k8s.io/pause:3.10\"\n",
                        in_root(DATA)));
}

int fake_statvfs(const char *path, struct statvfs *out) __asm__("__wrap_statvfs");
int fake_statvfs(const char *path, struct statvfs *out)
{
    *out = (struct statvfs){
        .f_frsize = 4096, .f_blocks = 9000000, .f_bavail = trouble == FULL_DISK ? 0 : 8000000};
    return 0;
}

int real_run(const struct spawn_request *req, struct spawn_result *res,
             struct err *e) __asm__("__real_spawn_run");
int fake_run(const struct spawn_request *req, struct spawn_result *res,
             struct err *e) __asm__("__wrap_spawn_run");
int fake_run(const struct spawn_request *req, struct spawn_result *res, struct err *e)
{
    if (strcmp(req->program, "containerd") != 0)
        return real_run(req, res, e);
    if (req->argv[2] ? trouble == WRONG_CONFIG : trouble != WRONG_UNIT)
        return trouble == SLOW_START ? KPEER_ETIMEOUT : 0;
    put_file("/run/kpeer-containerd/socket", "", 0600);
    req->look(req->look_ctx, 0, &(uint64_t){0}, e);
    return KPEER_ETIMEOUT;
}

static void put_kubelet(const char *version)
{
    put_program("/new", TEXTF("#!/bin/sh\necho Kubernetes %s\n", version));
    assert_int_equal(file_make_dirs(in_root("/usr/bin"), 0755, NULL), 0);
    assert_int_equal(rename(in_root("/new"), in_root("/usr/bin/kubelet")), 0);
}

static int set_up(void **state)
{
    static const struct step step = {.node_name = "node1"};

    open_root();
    cfg = (struct executor_config){0};
    mem_copy_text(cfg.root, sizeof cfg.root, root);
    mem_copy_text(cfg.state_dir, sizeof cfg.state_dir, in_root("/state"));
    mem_copy_text(cfg.tools[TOOL_SYSTEMCTL], EXECUTOR_PATH_BYTES, "/bin/true");
    mem_copy_text(cfg.tools[TOOL_CRICTL], EXECUTOR_PATH_BYTES, "/bin/true");
    mem_copy_text(cfg.tools[TOOL_CTR], EXECUTOR_PATH_BYTES, "/bin/false");
    mem_copy_text(cfg.tools[TOOL_KUBEADM], EXECUTOR_PATH_BYTES, "/bin/false");
    mem_copy_text(cfg.tools[TOOL_JOURNALCTL], EXECUTOR_PATH_BYTES, in_root("/journalctl"));
    ctx = (struct exec_ctx){.cfg = &cfg, .deadline_ms = clock_ms() + 300000};
    repair = (struct repair){
        .ctx = &ctx, .step = &step, .order = {.may_reset_runtime = true, .consent = CONSENT_ALL}};
    trouble = ONLY_STATE;
    put_file("/state/executor/turn", "", 0600);
    put_file("/run/containerd/containerd.sock", "", 0600);
    put_file(DATABASE, "damaged", 0600);
    put_kubelet("v1.33.4");
    return 0;
}

/* Repeated, because one check leaves programs to the next on a slow machine. */
static const char *find_drift(void)
{
    static struct step_result result;

    for (int i = 0; i < 4; i++) {
        result = (struct step_result){0};
        drift_check_programs(&ctx, &result);
        drift_check_state(&ctx, &result);
    }
    return result.findings[0].detail;
}

static void put_runc(const char *source, bool garbled)
{
    cleanup_free char *bytes = NULL;
    size_t n = 0;

    assert_int_equal(file_read(source, 1U << 24U, &bytes, &n, NULL), 0);
    if (garbled)
        bytes[n - 1]++; /* it still runs */
    assert_int_equal(file_put(in_root(RUNC), bytes, n, 0755, (uid_t)-1, (gid_t)-1, NULL), 0);
}

static void test_damage_differs_from_another_build(void **state)
{
    assert_string_equal(find_drift(), "");
    put_runc("/bin/true", false);
    assert_string_equal(find_drift(), "");
    put_runc("/bin/true", true);
    assert_non_null(strstr(find_drift(), RUNC " is damaged"));
    put_runc("/bin/echo", false);
    assert_string_equal(find_drift(), "");
    assert_int_equal(truncate(in_root(RUNC), 0), 0);
    assert_non_null(strstr(find_drift(), RUNC " is damaged"));
    unlink(in_root(RUNC));
    assert_non_null(strstr(find_drift(), RUNC " is missing"));
}

static void test_a_host_reads_its_programs_only_some_time_after_its_join(void **state)
{
    const struct timespec earlier[2] = {{time(NULL) - 60, 0}, {time(NULL) - 60, 0}};

    put_file(KUBE_KUBELET, "", 0600);
    put_file(RUNC, "", 0755);
    assert_string_equal(find_drift(), "");
    assert_int_equal(utimensat(AT_FDCWD, in_root(KUBE_KUBELET), earlier, 0), 0);
    assert_non_null(strstr(find_drift(), RUNC " is damaged"));

    put_file(KUBE_KUBELET, "", 0600); /* a program that it has read before does not wait */
    put_runc("/bin/true", false);
    assert_string_equal(find_drift(), "");
}

static void test_package_is_known_without_a_record(void **state)
{
    put_file("/var/lib/dpkg/info/containerd.io.list", RUNC "\n", 0644);
    assert_int_equal(repair_find_programs(&repair, &err), 0);
    repair_add_to_plan(&repair);
    assert_non_null(strstr(repair.report, "reinstall the package containerd.io"));
}

/* A slow program takes the whole time of one check, so that check reads no later one. */
static void test_a_program_is_missed_before_it_was_read(void **state)
{
    struct step_result result = {0};

    put_program("/usr/bin/kubelet", "#!/bin/sh\nsleep 0.6\necho Kubernetes v1.33.4\n");
    put_file("/opt/cni/bin/flannel", "#!/bin/sh\n", 0755);
    drift_check_programs(&ctx, &result);
    assert_int_equal(result.finding_count, 0);
    assert_int_equal(unlink(in_root("/opt/cni/bin/flannel")), 0);
    assert_non_null(strstr(find_drift(), "/opt/cni/bin/flannel is missing"));
}

static void test_a_plugin_that_never_worked_is_damaged(void **state)
{
    put_file("/opt/cni/bin/flannel", "", 0755);
    assert_non_null(strstr(find_drift(), "/opt/cni/bin/flannel is damaged"));
}

static void test_kubelet_version_skew(void **state)
{
    put_file("/etc/kubernetes/manifests/kube-apiserver.yaml", "spec: {containers: [{image: 'a:v1.33.4'}]}",
             0600);
    put_kubelet("v1.33.9");
    assert_string_equal(find_drift(), "");
    put_kubelet("v1.34.10");
    assert_non_null(strstr(find_drift(), "is v1.34.10"));
    json_auto_t *programs = programs_inspect(&ctx, NULL);
    assert_string_equal(jpath_text(programs, "kubelet.version"), "v1.33.9");
    put_file("/etc/kubernetes/manifests/kube-apiserver.yaml", "spec: {containers: [{image: 'a:v1.34.1'}]}",
             0600);
    assert_string_equal(find_drift(), "");
}

static void test_only_bad_checkpoints_go(void **state)
{
    put_file("/var/lib/kubelet/cpu_manager_state", "", 0600);
    put_file("/var/lib/kubelet/memory_manager_state", "{}", 0600);
    put_file("/var/lib/kubelet/pods/a/volumes/app_state", "data", 0600);
    assert_non_null(strstr(find_drift(), "cpu_manager_state"));
    assert_int_equal(repair_checkpoints(&repair, &err), 0);
    assert_string_equal(find_drift(), "");
    assert_true(files_exists(&ctx, "/var/lib/kubelet/memory_manager_state"));
    assert_int_equal(repair_kubelet_state(&repair, &err), 0);
    assert_false(files_exists(&ctx, "/var/lib/kubelet/memory_manager_state"));
    assert_true(files_exists(&ctx, "/var/lib/kubelet/pods/a/volumes/app_state"));
}

static void test_rejected_checkpoint_goes(void **state)
{
    put_file("/var/lib/kubelet/cpu_manager_state", "{}", 0600);
    put_file("/var/lib/kubelet/memory_manager_state", "{}", 0600);
    put_program("/journalctl", "#!/bin/sh\necho 'E0101 10:00:00.000000 7 kubelet.go:1] delete "
                               "/var/lib/kubelet/cpu_manager_state'\n");
    assert_int_equal(repair_checkpoints(&repair, &err), 0);
    assert_false(files_exists(&ctx, "/var/lib/kubelet/cpu_manager_state"));
    assert_true(files_exists(&ctx, "/var/lib/kubelet/memory_manager_state"));
}

static void test_only_a_garbled_runtime_id_goes(void **state)
{
    static const char *const sound[] = {"", "6f1c0b52-9d0e-4a57-b3c4-0a8e5d2f7719"};
    static const char *const garbled[] = {"6f1c0b52-9d0e", "6f1c0b52-9d0e-4a57-b3c4-0a8e5d2f77\xff\x01",
                                          "6f1c0b52-9d0e-4a57-b3c4-0a8e5d2f7719\n"};

    for (size_t i = 0; i < COUNT_OF(sound); i++) {
        put_file(STATE_RUNTIME_ID, sound[i], 0600);
        assert_string_equal(find_drift(), "");
        assert_int_equal(repair_checkpoints(&repair, &err), 0);
        assert_true(files_exists(&ctx, STATE_RUNTIME_ID));
    }
    for (size_t i = 0; i < COUNT_OF(garbled); i++) {
        put_file(STATE_RUNTIME_ID, garbled[i], 0600);
        assert_non_null(strstr(find_drift(), "uuid is damaged"));
    }
    assert_int_equal(repair_checkpoints(&repair, &err), 0);
    assert_false(files_exists(&ctx, STATE_RUNTIME_ID));
    assert_string_equal(find_drift(), "");
}

static void test_harmless_causes_keep_the_state(void **state)
{
    const int codes[] = {[FULL_DISK] = KPEER_ENOSPC,
                         [WRONG_CONFIG] = KPEER_EINVAL,
                         [WRONG_UNIT] = KPEER_EINVAL,
                         [SLOW_START] = KPEER_ETIMEOUT};

    for (trouble = FULL_DISK; trouble <= SLOW_START; trouble++) {
        assert_int_equal(repair_runtime(&repair, &err), codes[trouble]);
        assert_true(is_damaged());
    }
}

static void test_dockers_data_stays(void **state)
{
    put_file(DATA "/io.containerd.runtime.v2.task/moby/abc/log", "", 0600);
    assert_int_equal(repair_runtime(&repair, &err), KPEER_EREFUSED);
    assert_true(is_damaged());
}

static void test_damaged_state_is_set_aside(void **state)
{
    assert_int_equal(repair_find_runtime(&repair, &err), 0);
    repair_add_to_plan(&repair);
    assert_non_null(strstr(repair.report, "restarts all pods"));
    assert_true(is_damaged());
    assert_int_equal(repair_runtime(&repair, &err), 0);
    assert_false(is_damaged());
    cleanup_glob glob_t kept = state_list(&ctx, DATA "/damaged-*/*/meta.db");
    assert_int_equal(kept.gl_pathc, 1);
}

static void test_interrupted_reset_resumes(void **state)
{
    trouble = SLOW_START;
    put_file("/state/executor/runtime-reset", "", 0600);
    assert_int_equal(repair_runtime(&repair, &err), 0);
    assert_false(is_damaged());
    assert_false(files_exists(&ctx, "/state/executor/runtime-reset"));
}

static void test_orphans_are_unknown_containers(void **state)
{
    static const char line[] = "/usr/bin/containerd-shim-runc-v2\0-namespace\0k8s.io\0-id\0abc\0-address\0/"
                               "run/containerd/containerd.sock";

    put_file("/proc/99999999/status", "Name:\tshim\nPPid:\t1\nNSpid:\t99999999\n", 0600);
    assert_int_equal(
        file_put(in_root("/proc/99999999/cmdline"), line, sizeof line, 0600, (uid_t)-1, (gid_t)-1, NULL), 0);
    assert_false(orphans_exist(&ctx, ""));
    for (const char *const *name = (const char *const[]){"pause", "runc", "runc:[2:INIT]", NULL}; *name;
         name++) {
        put_file(TEXTF("/proc/%d/status", getpid()), TEXTF("Name:\t%s\nPPid:\t99999999\n", *name), 0600);
        assert_false(orphans_exist(&ctx, "def\n"));
    }
    put_file(TEXTF("/proc/%d/status", getpid()), "Name:\tweb\nPPid:\t99999999\n", 0600);
    assert_true(orphans_exist(&ctx, "def\n"));
    assert_false(orphans_exist(&ctx, "abc\ndef\n"));

    put_file("/run/containerd/runc/k8s.io/abc/state.json",
             "{\"init_process_pid\":7,\"config\":{\"rootfs\":\"/run/other/abc/rootfs\"}}", 0600);
    put_file("/proc/7/cgroup", "0::/system.slice/cron.service\n", 0600);
    assert_false(state_has_lost_task(&ctx)); /* its PID was reused */
    put_file("/proc/7/cgroup", "0::/kubepods.slice/cri-containerd-abc.scope\n", 0600);
    assert_true(state_has_lost_task(&ctx));
    put_file("/run/containerd/runc/k8s.io/abc/exec.fifo", "", 0600);
    assert_false(state_has_lost_task(&ctx)); /* it was never started */
    assert_int_equal(unlink(exec_at(&ctx, "/run/containerd/runc/k8s.io/abc/exec.fifo")), 0);
    put_file("/run/other/abc/rootfs/pause", "", 0600);
    assert_false(state_has_lost_task(&ctx));
}

static void test_image_names_outlive_the_database(void **state)
{
    char digest[STEP_HASH_BYTES];

    parse_images_hash("{}", 2, digest);
    const char *blob = TEXTF(DATA "/" SALVAGE_BLOBS "/%s", strchr(digest, ':') + 1);
    const char *data = TEXTF("%s", in_root(DATA));
    put_file(blob, "{}", 0600);
    put_file("/images", TEXTF("a.test/old:1 type %s 2 B linux/amd64 -\n", digest), 0600);
    salvage_note(&ctx, data);
    put_file("/images", TEXTF("a.test/new:1 type %s 2 B linux/amd64 -\n", digest), 0600);
    salvage_note(&ctx, data);
    assert_non_null(strstr(get_file("/state/executor/image-names"), "a.test/old:1 "));
    assert_int_equal(salvage_verify(&ctx, data, "a.test/old:1"), SALVAGE_MISSING);
    assert_int_equal(salvage_verify(&ctx, data, "a.test/new:1"), SALVAGE_SOUND);
    put_file(blob, "[]", 0600);
    assert_int_equal(salvage_verify(&ctx, data, "a.test/new:1"), SALVAGE_DAMAGED);
}

static void test_a_layer_may_have_a_path_twice(void **state)
{
    const char *data = TEXTF("%s", in_root(DATA));

    put_program(DATA "/build", "#!/bin/sh -e\ncd ${0%/*}; mkdir -p layer " SALVAGE_BLOBS "\n"
                               "blob() { sum=$(sha256sum < $1 | cut -c -64); cp $1 " SALVAGE_BLOBS "/$sum\n"
                               "  printf '{\"digest\": \"sha256:%s\", \"size\": %s}' $sum $(wc -c < $1); }\n"
                               "echo first > layer/a; tar -cf tar -C layer ./a\n"
                               "echo second > layer/a; tar -rf tar -C layer a; echo {} > config\n"
                               "printf '{\"schemaVersion\": 2, \"config\": %s, \"layers\": [%s]}' \"$(blob "
                               "config)\" \"$(blob tar)\" > top\n"
                               "blob top; echo a.test/app:1 type sha256:$sum > ../../../images\n");
    const struct spawn_request build = {.program = TEXTF("%s/build", data),
                                        .argv = (const char *const[]){"build", NULL},
                                        .timeout_ms = 60000};
    assert_int_equal(spawn_do(&build, &err), 0);
    assert_int_equal(salvage_verify(&ctx, data, "a.test/app:1"), SALVAGE_SOUND);
    put_file(DATA "/layer/a", "secand\n", 0644);
    assert_int_equal(salvage_verify(&ctx, data, "a.test/app:1"), SALVAGE_DAMAGED);

    assert_int_equal(file_remove_tree(in_root(DATA "/layer"), true, NULL), 0);
    assert_int_equal(salvage_verify(&ctx, data, "a.test/app:1"),
                     SALVAGE_SOUND); /* ctr fails without a reason */
    put_program("/ctr", "#!/bin/sh\necho 'ctr: failed to stat parent: no such file' >&2; exit 1\n");
    mem_copy_text(cfg.tools[TOOL_CTR], EXECUTOR_PATH_BYTES, in_root("/ctr"));
    assert_int_equal(salvage_verify(&ctx, data, "a.test/app:1"), SALVAGE_DAMAGED);
}

static void test_deleted_snapshots_are_found(void **state)
{
    static const char snapshots[] = "/data/io.containerd.snapshotter.v1.overlayfs/snapshots";

    put_file(DATABASE, "sound", 0600);
    put_file("/proc/0/maps",
             "7f00-7f01 r--s 0 08:01 42 /data/io.containerd.snapshotter.v1.overlayfs/metadata.db\n", 0600);
    put_program("/ctr", "#!/bin/sh\necho >> $0.calls\ncase $3 in containers) echo abc ;; *)\n"
                        "printf 'KEY PARENT KIND\\nabc sha256:1 Active\\nsha256:1 Committed\\n' ;; esac\n");
    mem_copy_text(cfg.tools[TOOL_CTR], EXECUTOR_PATH_BYTES, in_root("/ctr"));
    put_file(TEXTF("%s/1/fs/pause", snapshots), "", 0600);
    put_file(TEXTF("%s/2/fs/file", snapshots), "", 0600);
    assert_string_equal(find_drift(), "");
    assert_string_equal(get_file("/ctr.calls"), "\n"); /* an idle host does not ask again */
    assert_int_equal(repair_find_runtime(&repair, &err), 0);
    assert_false(repair.answer.resets_runtime);

    assert_int_equal(file_remove_tree(in_root(TEXTF("%s/1/fs", snapshots)), true, NULL), 0);
    assert_string_equal(find_drift(),
                        "containerd's snapshot directories were deleted, so new containers cannot start");
    assert_int_equal(repair_find_runtime(&repair, &err), 0);
    repair_add_to_plan(&repair);
    assert_int_equal(repair.actions.item[0].kind, REPAIR_RESET_RUNTIME);
    assert_string_equal(repair.actions.item[0].evidence, "containerd's snapshot directories were deleted");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, remove_root)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_layer_may_have_a_path_twice),
        TEST(test_damage_differs_from_another_build),
        TEST(test_a_host_reads_its_programs_only_some_time_after_its_join),
        TEST(test_a_program_is_missed_before_it_was_read),
        TEST(test_a_plugin_that_never_worked_is_damaged),
        TEST(test_package_is_known_without_a_record),
        TEST(test_kubelet_version_skew),
        TEST(test_only_bad_checkpoints_go),
        TEST(test_rejected_checkpoint_goes),
        TEST(test_only_a_garbled_runtime_id_goes),
        TEST(test_harmless_causes_keep_the_state),
        TEST(test_dockers_data_stays),
        TEST(test_damaged_state_is_set_aside),
        TEST(test_interrupted_reset_resumes),
        TEST(test_deleted_snapshots_are_found),
        TEST(test_orphans_are_unknown_containers),
        TEST(test_image_names_outlive_the_database),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
