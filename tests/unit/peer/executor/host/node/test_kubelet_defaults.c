/* Which flags the kubelet gets on which host, that the user's values win, and the drop-ins that pass them on.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <cmocka.h>

#include "peer/executor/base/files.h"
#include "peer/executor/base/system/unit_command.h"
#include "peer/executor/host/node/kubelet_defaults.h"
#include "peer/executor/host/node/kubelet_hooks.h"
#include "tests/unit/temp_root.h"

#define CONFIG     "/var/lib/kubelet/config.yaml"
#define SCOPES     "/etc/systemd/system/cri-containerd-.scope.d"
#define IMAGES     "--image-gc-high-threshold=80 --image-gc-low-threshold=75"
#define RESERVE    "--system-reserved=memory=384Mi"
#define MIB_IN_KIB 1024
#define GIB        (1UL << 30)
#define SMALL_GIB  16
#define HALF       50

static struct executor_config cfg;
static struct exec_ctx ctx;

static struct statvfs disk;

int fake_statvfs(const char *path, struct statvfs *out) __asm__("__wrap_statvfs");
int fake_statvfs(const char *path, struct statvfs *out)
{
    *out = disk;
    return 0;
}

static void put_disk(unsigned gib, unsigned free_percent)
{
    static const unsigned blocks = 100;

    disk = (struct statvfs){.f_frsize = gib * (GIB / blocks), .f_blocks = blocks, .f_bavail = free_percent};
}

static void put_memory(unsigned mib)
{
    put_file("/proc/meminfo", TEXTF("MemTotal: %u kB\n", mib * MIB_IN_KIB), S_IRWXU);
}

static int set_up(void **state)
{
    open_root();
    cfg = (struct executor_config){0};
    mem_copy_text(cfg.root, sizeof cfg.root, root);
    mem_copy_text(cfg.tools[TOOL_SYSTEMCTL], sizeof cfg.tools[0], in_root("/systemctl"));
    ctx = (struct exec_ctx){.cfg = &cfg, .deadline_ms = UINT64_MAX / 2};
    put_program("/systemctl", "#!/bin/sh\necho \"$*\" >> \"${0%/*}/calls\"\n");
    put_file("/run/systemd/system/unit", "", S_IRWXU);
    put_file("/lib/systemd/system/kubelet.service",
             "[Service]\nEnvironment=KUBELET_CONFIG_ARGS=--config=" CONFIG "\n"
             "EnvironmentFile=-/etc/default/kubelet\n"
             "ExecStart=/usr/bin/kubelet $KUBELET_CONFIG_ARGS $KUBELET_EXTRA_ARGS\n",
             S_IRWXU);
    put_disk(SMALL_GIB, HALF);
    put_memory(2 * MIB_IN_KIB);
    return 0;
}

static void test_the_reserve_follows_the_host(void **state)
{
    static const unsigned hosts[][2] = {{480, 160}, {1024, 320}, {1700, 362}, {16384, 1280}, {262144, 2048}};

    for (size_t i = 0; i < COUNT_OF(hosts); i++) {
        put_memory(hosts[i][0]);
        const struct kubelet_defaults defaults = kubelet_defaults_choose(&ctx);
        assert_string_equal(defaults.flags, TEXTF("--system-reserved=memory=%uMi " IMAGES, hosts[i][1]));
        assert_int_equal(defaults.reserved_bytes, (uint64_t)hosts[i][1] * MIB_IN_KIB * MIB_IN_KIB);
    }
    put_file("/proc/meminfo", "", S_IRWXU);
    const struct kubelet_defaults unknown = kubelet_defaults_choose(&ctx);
    assert_string_equal(unknown.flags, IMAGES);
}

static void test_images_are_collected_before_evictions(void **state)
{
    static const struct {
        unsigned gib;
        unsigned free_percent;
        const char *expected;
    } disks[] = {
        {16, 21, RESERVE " " IMAGES},
        {16, 20, RESERVE},
        {80, 50, RESERVE " --image-gc-high-threshold=82 --image-gc-low-threshold=77"},
        {4000, 17, RESERVE " --image-gc-high-threshold=84 --image-gc-low-threshold=79"},
        {0, 0, RESERVE},
    };

    for (size_t i = 0; i < COUNT_OF(disks); i++) {
        put_disk(disks[i].gib, disks[i].free_percent);
        const struct kubelet_defaults defaults = kubelet_defaults_choose(&ctx);
        assert_string_equal(defaults.flags, disks[i].expected);
    }
}

static void test_the_users_values_win(void **state)
{
    static const struct {
        const char *config;
        const char *flags;
        const char *expected;
    } cases[] = {
        {"systemReserved: {}", "", RESERVE " " IMAGES},
        {"systemReserved: {memory: '0'}", "", IMAGES},
        {"kubeReserved: {memory: 1Gi}", "", IMAGES},
        {"", "--kube-reserved=cpu=1,memory=1Gi", IMAGES},
        {"", "--system-reserved memory=1Gi", IMAGES},
        {"kubeReserved: {cpu: 200m}", "", RESERVE " " IMAGES},
        {"systemReserved: {cpu: 200m}", "", "--kube-reserved=memory=384Mi " IMAGES},
        {"systemReserved: {cpu: 200m}", "--kube-reserved=cpu=1", IMAGES},
        {"reservedMemory: [{numaNode: 0}]", "", IMAGES},
        {"evictionHard: {memory.available: 200Mi}", "", RESERVE " " IMAGES},
        {"evictionHard: {memory.available: 1800Mi}", "", IMAGES},
        {"evictionHard: {memory.available: 90%}", "", IMAGES},
        {"", "--eviction-hard=memory.available<100Mi,nodefs.available<90%", RESERVE " " IMAGES},
        {"", "--eviction-hard=memory.available<1Gi,nodefs.available<5%", IMAGES},
        {"imageGCHighThresholdPercent: 100", "", RESERVE},
        {"imageGCLowThresholdPercent: 0", "", RESERVE},
        {"", "--image-gc-low-threshold=82", RESERVE},
        {"", "--config-dir=/etc/kubelet.d", IMAGES},
    };

    put_file("/etc/kubelet.d/10-own.conf", "kubeReserved: {memory: 1Gi}\n", S_IRWXU);
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        put_file(CONFIG, TEXTF("kind: KubeletConfiguration\n%s\n", cases[i].config), S_IRWXU);
        put_file("/etc/default/kubelet", TEXTF("KUBELET_EXTRA_ARGS=%s\n", cases[i].flags), S_IRWXU);
        const struct kubelet_defaults defaults = kubelet_defaults_choose(&ctx);
        assert_string_equal(defaults.flags, cases[i].expected);
    }
}

static void test_the_flags_reach_the_command_line(void **state)
{
    struct unit_command command;

    assert_int_equal(kubelet_hooks_add_defaults(&ctx, NULL), 0);
    assert_int_equal(kubelet_hooks_write_flags(&ctx, "--config=" CONFIG, NULL), 0);
    unit_command_kubelet(&ctx, &command);
    assert_string_equal(unit_command_value(&command, "--config").text, CONFIG);
    assert_string_equal(unit_command_value(&command, "--system-reserved").text, "memory=384Mi");
    assert_int_equal(kubelet_hooks_write_flags(&ctx, NULL, &(struct err){0}), KPEER_ESTATE);
}

static void test_an_existing_host_gets_only_the_hook_for_shutdowns(void **state)
{
    put_file("/run/containerd/containerd.sock", "", S_IRWXU);
    kubelet_hooks_keep(&ctx);
    kubelet_hooks_keep(&ctx);
    assert_non_null(strstr(get_file(SCOPES "/20-kpeer-shutdown.conf"), "Before=kubelet.service\n"));
    assert_non_null(strstr(get_file(KUBELET_STOP_HOOK), "hook poststop\n"));
    assert_false(files_exists(&ctx, KUBELET_START_HOOK));
    assert_string_equal(get_file("/calls"), "daemon-reload\n");
    kubelet_hooks_remove_scope_order(&ctx);
    assert_false(files_exists(&ctx, SCOPES));
}

static void test_an_adopted_host_gets_no_hook(void **state)
{
    cfg.is_adopted = true;
    kubelet_hooks_keep(&ctx);
    assert_int_equal(kubelet_hooks_add_defaults(&ctx, NULL), 0);
    assert_false(files_exists(&ctx, KUBELET_START_HOOK) || files_exists(&ctx, KUBELET_STOP_HOOK));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_the_reserve_follows_the_host, set_up, remove_root),
        cmocka_unit_test_setup_teardown(test_images_are_collected_before_evictions, set_up, remove_root),
        cmocka_unit_test_setup_teardown(test_the_users_values_win, set_up, remove_root),
        cmocka_unit_test_setup_teardown(test_the_flags_reach_the_command_line, set_up, remove_root),
        cmocka_unit_test_setup_teardown(test_an_existing_host_gets_only_the_hook_for_shutdowns, set_up,
                                        remove_root),
        cmocka_unit_test_setup_teardown(test_an_adopted_host_gets_no_hook, set_up, remove_root),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
