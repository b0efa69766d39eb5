/* Which cgroups get which memory.min, on files that stand in for the kernel's. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "peer/executor/base/files.h"
#include "peer/executor/host/node/kubelet_hooks.h"
#include "peer/executor/host/node/memory_min.h"
#include "tests/unit/temp_root.h"

#define PODS  "/sys/fs/cgroup/kubepods.slice"
#define CLASS PODS "/kubepods-burstable.slice"
#define PLANE CLASS "/kubepods-burstable-podaa.slice"
#define OTHER CLASS "/kubepods-burstable-podbb.slice"

#define BEST_EFFORT "set-property --runtime kubepods-besteffort.slice MemoryMin=131072\n"
#define BURSTABLE   "set-property --runtime kubepods-burstable.slice MemoryMin="

static json_t *make_static_pod(const char *uid, const char *tier)
{
    return json_pack("{s:{s:{s:s}, s:{s:s}}}", "metadata", "annotations", "kubernetes.io/config.mirror", uid,
                     "labels", "tier", tier);
}

static void test_the_control_plane_and_small_pods_are_protected(void **state)
{
    static const char *const cgroups[] = {PODS, CLASS, PLANE, PLANE "/container.scope", OTHER};
    static struct executor_config cfg;
    struct exec_ctx ctx = {.cfg = &cfg, .deadline_ms = UINT64_MAX};
    json_auto_t *pods = json_pack("{s:[o, o]}", "items", make_static_pod("aa", "control-plane"),
                                  make_static_pod("bb", "web"));

    open_root();
    mem_copy_text(cfg.root, sizeof cfg.root, root);
    mem_copy_text(cfg.tools[TOOL_SYSTEMCTL], sizeof cfg.tools[0], TEXTF("%s/systemctl", root));
    put_file("/systemctl", TEXTF("#!/bin/sh\necho \"$*\" >> %s/calls\n", root), S_IRWXU);
    put_file("/proc/meminfo", "MemTotal: 2048 kB\n", S_IRWXU);
    for (size_t i = 0; i < COUNT_OF(cgroups); i++) {
        put_file(TEXTF("%s/memory.min", cgroups[i]), "0", S_IRWXU);
        put_file(TEXTF("%s/memory.current", cgroups[i]), "500000", S_IRWXU);
        put_file(TEXTF("%s/memory.stat", cgroups[i]), "anon 0\ninactive_file 100000\n", S_IRWXU);
    }
    memory_min_protect(&ctx, pods);
    assert_string_equal(get_file(PLANE "/memory.min"), "0");

    put_file(KUBELET_HOOK_FLAGS, "", S_IRWXU);
    put_file(PODS "/memory.min", "4096", S_IRWXU);
    memory_min_protect(&ctx, pods);
    assert_string_equal(get_file(PLANE "/memory.min"), "0");

    put_file(PODS "/memory.min", "0", S_IRWXU);
    memory_min_protect(&ctx, pods);
    assert_string_equal(get_file("/calls"), BEST_EFFORT BURSTABLE "631072\n");
    assert_string_equal(get_file(PLANE "/memory.min"), "max");
    assert_string_equal(get_file(PLANE "/container.scope/memory.min"), "max");
    assert_string_equal(get_file(OTHER "/memory.min"), "32M");

    put_file(CLASS "/memory.min", "600000", S_IRWXU);
    put_file("/calls", "", S_IRWXU);
    memory_min_protect(&ctx, pods);
    assert_string_equal(get_file("/calls"), BEST_EFFORT);

    put_file(PLANE "/memory.current", "2000000", S_IRWXU);
    put_file("/calls", "", S_IRWXU);
    memory_min_protect(&ctx, pods);
    assert_string_equal(get_file("/calls"), BEST_EFFORT BURSTABLE "1179648\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_the_control_plane_and_small_pods_are_protected, remove_root)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
