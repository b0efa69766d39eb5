/* When a worker downloads the control plane's images. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <time.h>
#include <utime.h>

#include "peer/executor/base/kube_paths.h"
#include "peer/executor/host/images/images.h"
#include "peer/executor/host/images/standby.h"
#include "protocol/base/mem.h"
#include "tests/unit/temp_root.h"

static bool is_due(time_t joined_s, const char *load)
{
    static struct executor_config cfg;
    static struct step_result result;
    const struct exec_ctx ctx = {.cfg = &cfg};
    const time_t then = time(NULL) - joined_s;

    mem_clip_text(cfg.root, sizeof cfg.root, root);
    mem_clip_text(cfg.state_dir, sizeof cfg.state_dir, root);
    put_file("/executor/" IMAGES_LACKING, "", 0600);
    put_file("/proc/loadavg", load, 0600);
    put_file(KUBE_KUBELET, "", 0600);
    assert_int_equal(utime(in_root(KUBE_KUBELET), &(struct utimbuf){then, then}), 0);
    result = (struct step_result){0};
    standby_check(&ctx, &result);
    return result.health.images == STEP_IMAGES_STANDBY;
}

static void test_a_busy_host_waits_longer(void **state)
{
    open_root();
    assert_false(is_due(10, "0.10 0.10 0.10 1/100 1\n"));
    assert_true(is_due(70, "0.10 9000.00 9000.00 1/100 1\n"));
    assert_false(is_due(70, "9000.00 0.10 0.10 1/100 1\n"));
    assert_true(is_due(250, "9000.00 0.10 0.10 1/100 1\n"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test_teardown(test_a_busy_host_waits_longer, remove_root)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
