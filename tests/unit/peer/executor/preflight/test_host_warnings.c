/* Checks that warn about known upstream problems, and are not listed otherwise. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tests/unit/host_world.h"
#include "peer/executor/preflight/check.h"

static struct world w;

static int begin(void **state)
{
    return world_open(&w);
}

static int end(void **state)
{
    world_close(&w);
    return 0;
}

/* The hint of the check's warning; "" without one. */
static const char *run_check(const struct check *check, struct facts facts)
{
    struct check_run run = check_begin(&w.ctx, STEP_ROLE_WORKER, &facts, w.result.findings);

    run.check = check;
    check->look(&run);
    if (run.count == 0)
        return "";
    assert_int_equal(w.result.findings[0].level, FINDING_WARN);
    return w.result.findings[0].next;
}

static void test_apparmor(void **state)
{
    const char *sysctl = "/proc/sys/kernel/apparmor_restrict_unprivileged_unconfined";
    const struct facts facts = {.hostname = "node1"};

    world_write(&w, "/sys/module/apparmor/parameters/enabled", "Y\n", 0644);
    assert_string_equal(run_check(&check_apparmor, facts), "");
    world_write(&w, sysctl, "0\n", 0644);
    assert_string_equal(run_check(&check_apparmor, facts), "");
    world_write(&w, sysctl, "1\n", 0644);
    assert_non_null(strstr(run_check(&check_apparmor, facts), "-p /etc/sysctl.d/99-pod-signals.conf`"));
    world_write(&w, "/sys/module/apparmor/parameters/enabled", "N\n", 0644);
    assert_string_equal(run_check(&check_apparmor, facts), "");
}

static void test_runtime(void **state)
{
    struct facts facts = {.kubernetes_version = "v1.36.2", .runtime = "containerd 1.7.24~ds1"};
    struct check_run run = check_begin(&w.ctx, STEP_ROLE_WORKER, &facts, NULL);
    struct err err = {0};

    world_tool(&w, TOOL_DPKG_QUERY,
               "[ $4 = containerd ] && printf 'containerd\\t1.7.24\\tinstall ok installed\\n'");
    w.cfg.packages.runtime = RUNTIME_CONTAINERD;
    assert_string_equal(run_check(&check_runtime_version, facts), "");
    strcpy(facts.kubernetes_version, "v1.37.1");
    assert_non_null(strstr(run_check(&check_runtime_version, facts), "packages.runtime: containerd.io"));
    assert_null(strstr(run_check(&check_runtime_version, facts), "drain"));
    strcpy(facts.runtime, "containerd 1.6.20~ds1");
    assert_non_null(strstr(run_check(&check_runtime_version, facts), "drain the host first"));
    strcpy(facts.runtime, "containerd 2.4.0");
    assert_non_null(strstr(run_check(&check_runtime_version, facts), "later containerd"));
    strcpy(facts.runtime, "containerd 2.2.1");
    assert_string_equal(run_check(&check_runtime_version, facts), "");
    assert_string_equal(run_check(&check_runtime_package, facts), "");
    w.cfg.packages.runtime = RUNTIME_CRIO;
    assert_non_null(strstr(run_check(&check_runtime_version, facts), "remove that setting"));
    w.cfg.packages.runtime = RUNTIME_CONTAINERD_IO;
    assert_non_null(strstr(run_check(&check_runtime_package, facts), "preflight --fix"));
    assert_int_equal(check_runtime_package.fix(&run, &err), KPEER_EREFUSED);
    assert_non_null(strstr(err.text, "not replaced automatically"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_apparmor, begin, end),
        cmocka_unit_test_setup_teardown(test_runtime, begin, end),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
