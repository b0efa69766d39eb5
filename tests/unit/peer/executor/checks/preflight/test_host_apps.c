/* What a host answers to the acting master: the ports that it uses. */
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

#include "peer/base/volumes.h"
#include "peer/executor/apps/storage/host_volumes.h"
#include "peer/executor/checks/preflight/host.h"
#include "peer/executor/reconcile/reconcile.h"
#include "protocol/base/clock.h"
#include "protocol/wire/apps.h"
#include "tests/unit/temp_root.h"

#define HEAD "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid\n"
#define TAIL " 00000000:00000000 00:00000000 00000000     0        0 16045 1\n"

static struct executor_config cfg;
static struct exec_ctx ctx;
static struct apps_report report;

static int setup(void **state)
{
    static const char *const folders[] = {"/proc", "/proc/1", "/proc/net", "/var", "/var/lib", "/elsewhere"};
    open_root();
    for (size_t i = 0; i < sizeof folders / sizeof folders[0]; i++)
        assert_int_equal(mkdir(in_root(folders[i]), 0755), 0);
    put_program("/proc/1/mountinfo", "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n");
    memset(&cfg, 0, sizeof cfg);
    cfg.volumes = true;
    snprintf(cfg.root, sizeof cfg.root, "%s", root);
    ctx = (struct exec_ctx){.cfg = &cfg, .step_id = 1, .deadline_ms = clock_ms() + 60000};
    return 0;
}

static void carry_out(const struct apps_order *order)
{
    struct step step = {.kind = STEP_APPS_HOST};
    struct step_result result = {0};
    struct err err = {0};
    uint8_t *bytes = NULL;
    assert_int_equal(apps_order_encode(order, &bytes, &step.blob_bytes, NULL), 0);
    step.blob = bytes;
    if (host_apps(&ctx, &step, &result, &err) != 0)
        fail_msg("%s", err.text);
    memset(&report, 0, sizeof report);
    assert_int_equal(apps_report_decode(result.blob, result.blob_bytes, &report, NULL), 0);
    free(result.blob);
    free(bytes);
}

static void test_ports_that_the_host_uses(void **state)
{
    const struct apps_order order = {.ports = {6, {22, 53, 80, 443, 8080, APPS_PORT(APPS_UDP, 8472)}}};
    put_program("/proc/net/tcp",
                HEAD "   0: 00000000:0016 00000000:0000 0A" TAIL   /* 22, for all */
                     "   1: 3500007F:0035 00000000:0000 0A" TAIL   /* 53, for the host itself */
                     "   2: 0B38A8C0:1F90 0C38A8C0:9C40 01" TAIL); /* 8080, a connection */
    put_program("/proc/net/tcp6", HEAD "   0: 00000000000000000000000000000000:0050 "
                                       "00000000000000000000000000000000:0000 0A" TAIL /* 80 */
                                       "   1: 00000000000000000000000001000000:01BB "
                                       "00000000000000000000000000000000:0000 0A" TAIL); /* 443, ::1 */
    put_program("/proc/net/udp", HEAD "  10: 00000000:2118 00000000:0000 07" TAIL);
    carry_out(&order);
    assert_int_equal(report.asked.count, 6);
    assert_int_equal(report.used.count, 3);
    assert_true(apps_has_port(&report.used, 22));
    assert_true(apps_has_port(&report.used, 80));
    assert_true(apps_has_port(&report.used, APPS_PORT(APPS_UDP, 8472)));
}

/* Without the list of PersistentVolumes, every directory would seem unused. */
static void test_an_order_without_a_list_leaves_volumes_alone(void **state)
{
    assert_int_equal(mkdir(in_root(VOLUMES_DIR), 0700), 0);
    assert_int_equal(mkdir(in_root(VOLUMES_DIR "/0123456789ab"), 0700), 0);
    carry_out(&(struct apps_order){.spare = 3});
    assert_int_equal(report.spare.count, 0);
    assert_int_equal(access(in_root(VOLUMES_DIR "/0123456789ab"), F_OK), 0);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, remove_root)
    const struct CMUnitTest tests[] = {
        TEST(test_ports_that_the_host_uses),
        TEST(test_an_order_without_a_list_leaves_volumes_alone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
