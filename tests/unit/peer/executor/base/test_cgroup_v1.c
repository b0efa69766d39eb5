#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "peer/executor/base/cgroup_v1.h"
#include "protocol/base/mem.h"
#include "tests/unit/temp_root.h"

#define PROCS      "/sys/fs/cgroup/devices%s/%s/cgroup.procs"
#define GUARANTEED "/kubepods.slice/kubepods-pod1.slice"
#define BURSTABLE  "/kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod2.slice"
#define SANDBOX    "cri-containerd-eaa2.scope"

/* Returns the processes of the scope afterwards. Process 300 has exited. */
static const char *restart(const char *unit, const char *pod, const char *scope)
{
    put_file(TEXTF(PROCS, pod, "."), "300\n301\n", 0644);
    put_file(TEXTF(PROCS, pod, scope), "", 0644);
    put_file("/proc/301/cgroup", TEXTF("9:name=systemd:%s/%s\n5:devices:%s\n", pod, scope, pod), 0644);
    cgroup_v1_prepare_restart(root, unit);
    return get_file(TEXTF(PROCS, pod, scope));
}

static void test_only_containerds_processes_return_to_their_scope(void **state)
{
    open_root();
    assert_string_equal(restart("containerd", BURSTABLE, SANDBOX), "301");
    put_file(TEXTF(PROCS, BURSTABLE, "."), "", 0644);
    assert_string_equal(restart("containerd.service", GUARANTEED, SANDBOX), "301");
    assert_string_equal(restart("kubelet", GUARANTEED, SANDBOX), "");
    assert_string_equal(restart("containerd", GUARANTEED, "crio-eaa2.scope"), "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_only_containerds_processes_return_to_their_scope, remove_root),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
