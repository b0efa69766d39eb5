/* kpeer never deletes across a mount. The tests make real mounts, in a mount namespace of their own. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>
#include <wordexp.h>

#include "peer/base/file.h"
#include "peer/executor/base/files.h"
#include "peer/executor/checks/drift/set_aside.h"
#include "peer/executor/checks/drift/state.h"
#include "peer/executor/cluster/controlplane/plane.h"
#include "peer/executor/cluster/kube.h"
#include "protocol/base/hint.h"
#include "tests/unit/temp_root.h"

#define POD_VOLUME "/var/lib/kubelet/pods/1/volumes/kubernetes.io~local-volume/by hand"

/* Like the real one, it empties directories recursively (CleanDir in kubeadm's cleanupnode.go), and leaves
 * the kubelet's alone if an unmount fails, as every unmount does here. */
static const char kubeadm[] = "#!/bin/sh\ncd ${0%/*}; echo \"$*\" >> calls\n"
                              "case $* in *remove-etcd-member*) ;; *) rm -rf var/lib/etcd/* ;; esac\n"
                              "case $* in *cleanup-node*) exit ;; esac\n"
                              "grep -q \" $PWD/var/lib/kubelet/\" /proc/mounts && exit 1\n"
                              "rm -rf etc/kubernetes/manifests/* etc/kubernetes/pki/* var/lib/kubelet/*\n";

static bool can_mount;
static struct executor_config cfg;
static struct exec_ctx ctx;
static struct err err;

static int setup(void **state)
{
    open_root();
    if (can_mount)
        assert_int_equal(mount("tmpfs", root, "tmpfs", 0, NULL), 0);
    put_file("/data/file", "data", 0644);
    assert_int_equal(mkdir(in_root("/data/empty"), 0755), 0);
    put_program("/kubeadm", kubeadm);
    memset(&cfg, 0, sizeof cfg);
    snprintf(cfg.root, sizeof cfg.root, "%s", root);
    snprintf(cfg.state_dir, sizeof cfg.state_dir, "%s/state", root);
    for (int tool = 0; tool < TOOL_COUNT; tool++)
        snprintf(cfg.tools[tool], sizeof cfg.tools[tool], "/nonexistent/tool");
    snprintf(cfg.tools[TOOL_KUBEADM], sizeof cfg.tools[0], "%s/kubeadm", root);
    ctx = (struct exec_ctx){.cfg = &cfg, .deadline_ms = clock_ms() + 300000, .step_id = 1};
    return 0;
}

static int teardown(void **state)
{
    while (can_mount && umount2(root, MNT_DETACH) == 0)
        continue;
    return remove_root(state);
}

static void bind_at(const char *source, const char *target)
{
    if (!can_mount)
        skip();
    if (!files_exists(&ctx, target))
        assert_int_equal(file_make_dirs(in_root(target), 0755, &err), 0);
    assert_int_equal(mount(in_root(source), in_root(target), NULL, MS_BIND, NULL), 0);
}

static void assert_data_is_kept(void)
{
    assert_string_equal(get_file("/data/file"), "data");
    assert_true(files_exists(&ctx, "/data/empty"));
}

static int reset_host(void)
{
    struct step step = {.id = 1};
    struct step_result result = {0};
    return kube_reset(&ctx, &step, &result, &err);
}

static void test_a_tree_is_removed_without_following_links(void **state)
{
    put_file("/tree/a/b/file", "", 0644);
    assert_int_equal(symlink(in_root("/data"), in_root("/tree/a/link")), 0);
    assert_int_equal(mkfifo(in_root("/tree/pipe"), 0600), 0);
    assert_int_equal(file_remove_tree(in_root("/tree/a/link"), false, &err), 0);
    assert_int_equal(file_remove_tree(in_root("/tree"), false, &err), 0);
    assert_false(files_exists(&ctx, "/tree/a"));
    assert_int_equal(file_remove_tree(in_root("/tree"), false, &err), 0);
    assert_true(files_exists(&ctx, "/tree"));
    assert_int_equal(file_remove_tree(in_root("/tree"), true, &err), 0);
    assert_false(files_exists(&ctx, "/tree"));
    assert_int_equal(file_remove_tree(in_root("/tree"), true, &err), 0);
    assert_int_equal(file_remove_tree(in_root("/data/file/below"), true, &err), 0);
    assert_data_is_kept();
}

static void test_a_bind_mount_of_the_same_file_system_is_not_entered(void **state)
{
    put_file("/tree/other/file", "", 0644);
    bind_at("/data", "/tree/a/mount");
    assert_int_not_equal(file_remove_tree(in_root("/tree"), true, &err), 0);
    assert_data_is_kept();
    assert_non_null(strstr(err.text, "/tree/a/mount is a mount point"));
    assert_false(files_exists(&ctx, "/tree/other"));
}

static void test_a_mounted_file_is_kept(void **state)
{
    put_file("/tree/file", "", 0644);
    bind_at("/data/file", "/tree/file");
    assert_int_equal(file_remove_tree(in_root("/tree"), true, &err), KPEER_EREFUSED);
    assert_string_equal(get_file("/tree/file"), "data");
}

static void test_a_mount_on_the_top_directory_is_not_entered(void **state)
{
    bind_at("/data", "/tree");
    assert_int_equal(file_remove_tree(in_root("/tree"), false, &err), KPEER_EREFUSED);
    assert_int_equal(file_remove_tree(in_root("/tree"), true, &err), KPEER_EREFUSED);
    assert_data_is_kept();
}

static void test_empty_directories_in_a_mount_are_kept(void **state)
{
    put_file("/tree/full/file", "x", 0644);
    assert_int_equal(file_make_dirs(in_root("/tree/a/b"), 0755, &err), 0);
    bind_at("/data", "/tree/mount");
    file_remove_empty_dirs(in_root("/tree"));
    assert_data_is_kept();
    assert_string_equal(get_file("/tree/full/file"), "x");
    assert_false(files_exists(&ctx, "/tree/a"));
}

static void test_reset_detaches_a_busy_volume(void **state)
{
    bind_at("/data", POD_VOLUME);
    cleanup_fd int busy = open(in_root(POD_VOLUME), O_RDONLY | O_CLOEXEC);
    assert_true(busy >= 0);
    assert_int_equal(reset_host(), 0);
    assert_data_is_kept();
    assert_false(files_exists(&ctx, "/var/lib/kubelet/pods"));
}

static void test_reset_keeps_a_disk_mounted_inside_a_volume(void **state)
{
    if (can_mount)
        assert_int_equal(mount(NULL, root, NULL, MS_SHARED, NULL), 0);
    put_file("/disk/file", "disk", 0644);
    bind_at("/data", POD_VOLUME);
    bind_at("/disk", "/data/empty");
    assert_int_equal(reset_host(), 0);
    assert_string_equal(get_file("/data/empty/file"), "disk");
}

static void test_reset_keeps_mounts_in_every_directory(void **state)
{
    static const char *const places[] = {"/var/lib/etcd/backups",
                                         "/etc/kubernetes/pki/company",
                                         "/etc/kubernetes/manifests/my",
                                         "/var/lib/kubelet/seccomp",
                                         "/var/lib/etcd",
                                         "/etc/kubernetes/pki",
                                         "/etc/kubernetes/manifests",
                                         "/var/lib/kubelet"};
    static const char *const ours[] = {"/var/lib/etcd/member/db", "/etc/kubernetes/manifests/etcd.yaml",
                                       "/etc/kubernetes/pki/ca.key", "/var/lib/kubelet/pki/kubelet.key"};
    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++) {
        bind_at("/data", places[i]);
        for (size_t j = 0; j < sizeof ours / sizeof ours[0]; j++)
            put_file(ours[j], "", 0600);
        if (reset_host() != 0)
            fail_msg("%s: %s", places[i], err.text);
        assert_data_is_kept();
        for (size_t j = 0; j < sizeof ours / sizeof ours[0]; j++)
            assert_false(files_exists(&ctx, ours[j]));
        assert_int_equal(umount(in_root(places[i])), 0);
        (void)rmdir(in_root(places[i]));
    }
}

static void test_kubeadm_resets_a_disk_that_holds_only_etcd(void **state)
{
    put_file("/disk/member/db", "", 0600);
    put_file("/etc/kubernetes/manifests/etcd.yaml", "", 0600);
    assert_int_equal(mkdir(in_root("/disk/lost+found"), 0700), 0);
    bind_at("/disk", "/var/lib/etcd");
    assert_int_equal(reset_host(), 0);
    assert_string_equal(get_file("/calls"), "reset -f\n");
    assert_false(files_exists(&ctx, "/disk/member"));
}

static void test_a_purge_of_the_package_keeps_a_mounted_disk(void **state)
{
    char command[1024];
    put_file("/var/lib/kpeer/agent/identity", "", 0600);
    put_file("/etc/kpeer/key", "", 0600);
    bind_at("/data", "/var/lib/kpeer/backups");
    /* Only the script's function runs, on the test's directories. */
    snprintf(
        command, sizeof command,
        "#!/bin/sh\nset -e\neval \"$(sed -n '/^remove_trees/,/^}/p' '%s/../../../peer/package/postrm')\"\n"
        "remove_trees %s/etc/kpeer %s/var/lib/kpeer %s/run/kpeer\n",
        TEST_DATA, root, root, root);
    put_program("/purge", command);
    const struct spawn_request request = {
        .program = in_root("/purge"), .argv = (const char *const[]){"purge", NULL}, .timeout_ms = 60000};
    assert_int_equal(spawn_do(&request, &err), 0);
    assert_data_is_kept();
    assert_false(files_exists(&ctx, "/var/lib/kpeer/agent"));
    assert_false(files_exists(&ctx, "/etc/kpeer"));
}

#define DATE "2026-01-01T000000Z"

static const char *const set_aside[] = {"/var/lib/kpeer/set-aside/" DATE "/etc/kubernetes/pki/sa.key",
                                        "/var/lib/kpeer/set-aside/" DATE "/var/lib/etcd/snapshot.db",
                                        "/etc/kubernetes/pki/.kpeer-set-aside-" DATE "/ca.key",
                                        "/etc/kubernetes/.kpeer-set-aside-" DATE "/admin.conf.1",
                                        "/var/lib/etcd/.kpeer-set-aside-" DATE "/member/db",
                                        "/var/lib/containerd/damaged-17/meta.db",
                                        "/srv/my runtime/damaged-17/meta.db"};

static struct finding put_set_aside(void)
{
    static struct step_result found;

    snprintf(cfg.state_dir, sizeof cfg.state_dir, "%s/var/lib/kpeer", root);
    put_file("/var/lib/kpeer/executor/turn", "", 0600);
    put_file("/etc/kubernetes/manifests/etcd.yaml", "", 0600);
    for (size_t i = 0; i < COUNT_OF(set_aside); i++)
        put_file(set_aside[i], "secret", 0600);
    set_aside_record(&ctx, in_root("/srv/my runtime/damaged-17"));
    found.finding_count = 0;
    set_aside_check(&ctx, &found);
    return found.findings[0];
}

static size_t count_set_aside(void)
{
    size_t count = 0;
    for (size_t i = 0; i < COUNT_OF(set_aside); i++)
        count += files_exists(&ctx, set_aside[i]);
    return count;
}

/* The hint has no room for all paths, and a part of one would delete something else. */
static void assert_names_whole_paths(const char *hint)
{
    struct hint_step step;
    wordexp_t words;

    assert_true(hint_next(&hint, &step));
    assert_non_null(step.command);
    assert_int_equal(wordexp(TEXTF("%.*s", (int)step.command_bytes, step.command), &words, WRDE_NOCMD), 0);
    assert_int_equal(words.we_wordv[words.we_wordc - 1][0], '/');
    for (size_t i = 0; i < words.we_wordc; i++)
        if (strchr(words.we_wordv[i], '/'))
            assert_int_equal(access(words.we_wordv[i], F_OK), 0);
    wordfree(&words);
}

static void test_reset_removes_what_was_set_aside(void **state)
{
    bind_at("/data", "/var/lib/etcd");
    const struct finding note = put_set_aside();
    assert_names_whole_paths(note.next);
    assert_int_equal(reset_host(), 0);
    assert_int_equal(count_set_aside(), 0);
    assert_data_is_kept();
}

static void test_demotion_deletes_set_aside_keys_and_keeps_databases(void **state)
{
    put_set_aside();
    assert_int_equal(set_aside_demote(&ctx, &err), 0);
    cleanup_glob glob_t kept = state_list(&ctx, "/var/lib/etcd/member/*/{snapshot.db,member/db}");
    assert_int_equal(kept.gl_pathc, 2);
    put_set_aside();
    assert_int_equal(plane_take_away(&ctx, &err), 0);
    assert_int_equal(count_set_aside(), 2); /* containerd's */
}

static void test_a_purge_keeps_what_was_set_aside_only_on_a_node(void **state)
{
    put_set_aside();
    put_program(
        "/purge",
        TEXTF(
            "#!/bin/sh\nset -e\neval \"$(sed -n '/^[a-z_]*() {/,/^}/p' '%s/../../../peer/package/postrm')\"\n"
            "purge_set_aside %s\nremove_trees %s/var/lib/kpeer\n",
            TEST_DATA, root, root));
    const struct spawn_request request = {.program = TEXTF("%s/purge", root),
                                          .argv = (const char *const[]){"purge", NULL},
                                          .timeout_ms = 60000};
    assert_int_equal(spawn_do(&request, &err), 0);
    assert_int_equal(count_set_aside(), 0);
    put_set_aside();
    put_file("/etc/kubernetes/kubelet.conf", "", 0600);
    assert_int_equal(spawn_do(&request, &err), 0);
    assert_int_equal(count_set_aside(), COUNT_OF(set_aside));
}

#define MOUNT_TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        MOUNT_TEST(test_reset_removes_what_was_set_aside),
        MOUNT_TEST(test_demotion_deletes_set_aside_keys_and_keeps_databases),
        MOUNT_TEST(test_a_purge_keeps_what_was_set_aside_only_on_a_node),
        MOUNT_TEST(test_a_tree_is_removed_without_following_links),
        MOUNT_TEST(test_a_bind_mount_of_the_same_file_system_is_not_entered),
        MOUNT_TEST(test_a_mounted_file_is_kept),
        MOUNT_TEST(test_a_mount_on_the_top_directory_is_not_entered),
        MOUNT_TEST(test_empty_directories_in_a_mount_are_kept),
        MOUNT_TEST(test_reset_detaches_a_busy_volume),
        MOUNT_TEST(test_reset_keeps_a_disk_mounted_inside_a_volume),
        MOUNT_TEST(test_reset_keeps_mounts_in_every_directory),
        MOUNT_TEST(test_kubeadm_resets_a_disk_that_holds_only_etcd),
        MOUNT_TEST(test_a_purge_of_the_package_keeps_a_mounted_disk),
    };
    /* The network namespace keeps a reset away from this machine's packet filter. */
    can_mount =
        unshare(CLONE_NEWNS | CLONE_NEWNET) == 0 && mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
