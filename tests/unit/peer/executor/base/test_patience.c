/*
 * Time limits that count while nothing moves: what works or has news goes on, what hangs or repeats itself
 * ends.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cmocka.h>

#include "peer/base/text.h"
#include "peer/executor/base/patience.h"
#include "protocol/base/mem.h"
#include "protocol/wire/content.h"
#include "tests/unit/temp_root.h"

#define LONG_MS 3600000

static struct executor_config cfg;
static struct exec_ctx ctx;

static int setup(void **state)
{
    open_root();
    memset(&cfg, 0, sizeof cfg);
    snprintf(cfg.root, sizeof cfg.root, "%s", root);
    snprintf(cfg.tools[TOOL_KUBEADM], sizeof cfg.tools[0], "%s/kubeadm", root);
    ctx = (struct exec_ctx){.cfg = &cfg};
    patience_begin(&ctx, 0);
    return 0;
}

static int run(const char *script, uint32_t limit_ms)
{
    const struct exec_run r = {
        .tool = TOOL_KUBEADM, .argv = (const char *const[]){"", NULL}, .timeout_ms = limit_ms, .quiet = true};
    struct spawn_result res;
    put_file("/kubeadm", script, 0755);
    int rc = exec_run(&ctx, &r, &res, NULL);
    spawn_result_fini(&res);
    return rc;
}

/* `ctr content label` gets an argument for each part that the group shares. */
static void test_long_command(void **state)
{
    const char *argv[CONTENT_ITEMS_MAX + 9] = {NULL};

    for (size_t i = 0; i + 1 < COUNT_OF(argv); i++)
        argv[i] = "word";
    put_file("/kubeadm", TEXTF("#!/bin/sh\ntest $# = %zu\n", COUNT_OF(argv) - 2), 0755);
    assert_int_equal(exec_do(&ctx, TOOL_KUBEADM, argv, 0, NULL), 0);
}

/* At work for longer than its limit, then done. */
#define WORKS "#!/bin/sh\ntimeout --foreground 2.5 sh -c 'while :; do :; done'\nexit 0\n"

static void test_who_works_goes_on(void **state)
{
    assert_int_equal(run(WORKS, 1500), 0);
    assert_int_equal(run("#!/bin/sh\nexec sleep 600\n", 1500), KPEER_ETIMEOUT);
}

static void test_a_wish_of_the_asker_stands(void **state)
{
    patience_begin(&ctx, 1500);
    assert_int_equal(run(WORKS, 0), KPEER_ETIMEOUT);
    patience_begin(&ctx, LONG_MS);
    uint64_t end_ms = ctx.deadline_ms;
    patience_news(&ctx, "new");
    assert_int_equal(ctx.deadline_ms, end_ms);
}

/* The end as it was, when the step has stood still for a while. */
static uint64_t stood_still(void)
{
    ctx.deadline_ms = clock_ms() + PATIENCE_STILL_MS / 2;
    return ctx.deadline_ms;
}

static void test_news(void **state)
{
    uint64_t end_ms = stood_still();
    patience_news(&ctx, "[certs] Generating \"ca\"");
    assert_true(ctx.deadline_ms > end_ms);
    end_ms = stood_still();
    patience_news(&ctx, "[certs] Generating \"ca\"");
    assert_int_equal(ctx.deadline_ms, end_ms);
    ctx.last_ms = end_ms; /* an hour has gone by */
    patience_news(&ctx, "something else");
    assert_int_equal(ctx.deadline_ms, end_ms);
}

static void process(const char *pid, const char *group, const char *status, const char *written)
{
    char path[64];
    snprintf(path, sizeof path, "/proc/%s/cgroup", pid);
    put_file(path, group, 0644);
    snprintf(path, sizeof path, "/proc/%s/task/%s/stat", pid, pid);
    put_file(path, status, 0644);
    snprintf(path, sizeof path, "/proc/%s/io", pid);
    put_file(path, written, 0644);
}

static bool moves(void)
{
    uint64_t end_ms = stood_still();
    ctx.seen.at_ms = clock_ms() - 10000;
    patience_look(&ctx);
    return ctx.deadline_ms > end_ms;
}

static void test_kubernetes_at_work(void **state)
{
    process("7", "0::/user.slice/x\n", "7 (cc) R 1 7 7", "rchar: 1\nwrite_bytes: 9999999\n");
    process("8", "0::/kubepods.slice/a\n", "8 (kube) a) S 1 8 8", "rchar: 1\nwrite_bytes: 1000\n");
    process("9", "0::/system.slice/containerd.service\n", "9 (c) S 1 9 9", "rchar: 1\nwrite_bytes: 1000\n");
    assert_false(moves());
    process("8", "0::/kubepods.slice/a\n", "8 (kube) a) R 1 8 8", "rchar: 1\nwrite_bytes: 1000\n");
    assert_true(moves());
    process("8", "0::/kubepods.slice/a\n", "8 (kube) a) S 1 8 8", "rchar: 1\nwrite_bytes: 9999999\n");
    assert_false(moves()); /* etcd writes all the time */
    process("9", "0::/system.slice/containerd.service\n", "9 (c) S 1 9 9",
            "rchar: 1\nwrite_bytes: 9999999\n");
    assert_true(moves()); /* an image is on its way */
    assert_false(moves());
}

#define PATIENCE_TEST(f) cmocka_unit_test_setup_teardown(f, setup, remove_root)

int main(void)
{
    const struct CMUnitTest tests[] = {
        PATIENCE_TEST(test_who_works_goes_on),
        PATIENCE_TEST(test_a_wish_of_the_asker_stands),
        PATIENCE_TEST(test_news),
        PATIENCE_TEST(test_long_command),
        PATIENCE_TEST(test_kubernetes_at_work),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
