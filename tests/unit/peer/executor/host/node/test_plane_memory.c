/* Only the control plane's cgroups get memory.min, and only on a host with kpeer's defaults. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "peer/executor/base/files.h"
#include "peer/executor/host/node/kubelet_hooks.h"
#include "peer/executor/host/node/plane_memory.h"
#include "tests/unit/temp_root.h"

#define CLASS "/sys/fs/cgroup/kubepods.slice/kubepods-burstable.slice"
#define PLANE CLASS "/kubepods-burstable-podaa.slice"
#define OTHER CLASS "/kubepods-burstable-podbb.slice"

static json_t *make_static_pod(const char *uid, const char *tier)
{
    return json_pack("{s:{s:{s:s}, s:{s:s}}}", "metadata", "annotations", "kubernetes.io/config.mirror", uid,
                     "labels", "tier", tier);
}

static void test_the_control_plane_is_protected(void **state)
{
    static const char *const cgroups[] = {CLASS, PLANE, PLANE "/container.scope", OTHER};
    static struct executor_config cfg;
    const struct exec_ctx ctx = {.cfg = &cfg};
    json_auto_t *pods = json_pack("{s:[o, o]}", "items", make_static_pod("aa", "control-plane"),
                                  make_static_pod("bb", "web"));

    open_root();
    mem_copy_text(cfg.root, sizeof cfg.root, root);
    put_file("/proc/meminfo", "MemTotal: 2048 kB\n", S_IRWXU);
    for (size_t i = 0; i < COUNT_OF(cgroups); i++) {
        put_file(TEXTF("%s/memory.min", cgroups[i]), "0", S_IRWXU);
        put_file(TEXTF("%s/memory.current", cgroups[i]), "500000", S_IRWXU);
        put_file(TEXTF("%s/memory.stat", cgroups[i]), "anon 0\ninactive_file 100000\n", S_IRWXU);
    }
    plane_memory_protect(&ctx, pods);
    assert_string_equal(get_file(CLASS "/memory.min"), "0");

    put_file(KUBELET_HOOK_FLAGS, "", S_IRWXU);
    plane_memory_protect(&ctx, pods);
    assert_string_equal(get_file(CLASS "/memory.min"), "500000");
    assert_string_equal(get_file(PLANE "/memory.min"), "max");
    assert_string_equal(get_file(PLANE "/container.scope/memory.min"), "max");
    assert_string_equal(get_file(OTHER "/memory.min"), "0");

    put_file(PLANE "/memory.current", "2000000", S_IRWXU);
    plane_memory_protect(&ctx, pods);
    assert_string_equal(get_file(CLASS "/memory.min"), "1048576");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_the_control_plane_is_protected, remove_root)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
