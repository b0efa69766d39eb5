/* What an upgrade changes on a host of kpeer 0.8, and what it leaves alone. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "peer/executor/base/files.h"
#include "peer/executor/cluster/upgrade/upgrade.h"
#include "peer/executor/host/kubeadm/config/custom.h"
#include "peer/executor/host/node/kubelet_hooks.h"
#include "tests/unit/fake_api.h"
#include "tests/unit/temp_root.h"

#define CONFIG "/var/lib/kubelet/config.yaml"
#define GRACEFUL                                                                                             \
    "maxPods: 99\nshutdownGracePeriod: 2m0s\nshutdownGracePeriodCriticalPods: 15s\nstaticPodPath: /a\n"
#define PLAIN "maxPods: 99\nshutdownGracePeriod: 0s\nshutdownGracePeriodCriticalPods: 0s\nstaticPodPath: /a\n"

static struct executor_config cfg;
static struct exec_ctx ctx;
static struct step_result result;
static struct err err;
static const char *config_map;
static const char *requested;
static unsigned restarts;
static unsigned failing_restarts;

int fake_sync_layers(struct exec_ctx *c, struct err *e) __asm__("__wrap_host_sync_layers");
int fake_sync_layers(struct exec_ctx *c, struct err *e)
{
    return 0;
}

int fake_restart(struct exec_ctx *c, struct err *e) __asm__("__wrap_node_restart_kubelet");
int fake_restart(struct exec_ctx *c, struct err *e)
{
    if (++restarts <= failing_restarts)
        return err_set(e, KPEER_EIO, "the kubelet does not start");
    return files_exists(c, KUBELET_START_HOOK) ? kubelet_hooks_write_flags(c, "", e) : 0;
}

static json_t *find_object(const char *path)
{
    if (strstr(path, "/configmaps/"))
        return json_pack("{s:{s:s}}", "data", "kubelet", config_map);
    if (strstr(path, "/nodes/"))
        return json_pack("{s:{s:{s:s}}}", "status", "allocatable", "memory", "1948Mi");
    return json_pack("{s:s, s:[{s:{s:[{s:{s:{s:s}}}]}}]}", "kind", "PodList", "items", "spec", "containers",
                     "resources", "requests", "memory", requested);
}

static void serve_api(const struct web_request *request, struct web_answer *out)
{
    if (strcmp(request->method, "PATCH") == 0) {
        assert_non_null(strstr(request->body, "maxPods: 99\\nshutdownGracePeriod: 0s\\n"));
        config_map = PLAIN;
    }
    json_auto_t *object = find_object(request->path);
    out->status = WEB_OK;
    out->body = json_dumps(object, 0);
}

static int set_up(void **state)
{
    open_root();
    fake_api_open();
    fake_api_handler = serve_api;
    cfg = (struct executor_config){0};
    mem_copy_text(cfg.root, sizeof cfg.root, root);
    mem_copy_text(cfg.state_dir, sizeof cfg.state_dir, in_root("/state"));
    mem_copy_text(cfg.tools[TOOL_SYSTEMCTL], sizeof cfg.tools[0], "/bin/true");
    ctx = (struct exec_ctx){.cfg = &cfg, .deadline_ms = UINT64_MAX / 2};
    put_file("/state/executor/turn", "", S_IRWXU);
    put_file("/run/systemd/system/unit", "", S_IRWXU);
    put_file("/proc/meminfo", "MemTotal: 2097152 kB\n", S_IRWXU);
    put_file(CONFIG, GRACEFUL, S_IRWXU);
    config_map = GRACEFUL;
    requested = "1564Mi";
    restarts = 0;
    failing_restarts = 0;
    return 0;
}

static int upgrade(void)
{
    result = (struct step_result){0};
    return upgrade_host_defaults(&ctx, &(struct step){.node_name = "node1"}, &result, &err);
}

static void test_the_kubelet_restarts_once(void **state)
{
    assert_int_equal(upgrade(), 0);
    assert_int_equal(upgrade(), 0);
    assert_int_equal(restarts, 1);
    assert_string_equal(get_file(CONFIG), PLAIN);
    assert_string_equal(config_map, PLAIN);
    assert_true(files_exists(&ctx, KUBELET_HOOK_FLAGS) && files_exists(&ctx, KUBELET_STOP_HOOK));
}

static void test_requests_that_would_not_fit(void **state)
{
    requested = "1600Mi";
    assert_int_equal(upgrade(), 0);
    assert_non_null(strstr(result.text, "would lack 36.0 MiB"));
    assert_false(files_exists(&ctx, KUBELET_START_HOOK));
    assert_string_equal(get_file(CONFIG), PLAIN);
}

static void test_use_that_would_not_fit(void **state)
{
    put_file("/sys/fs/cgroup/memory/kubepods/memory.usage_in_bytes", "1782579200\n", S_IRWXU);
    put_file("/sys/fs/cgroup/memory/kubepods/memory.stat", "cache 0\ntotal_inactive_file 104857600\n",
             S_IRWXU);
    assert_int_equal(upgrade(), 0);
    assert_non_null(strstr(result.text, "would lack 36.0 MiB"));
    assert_false(files_exists(&ctx, KUBELET_START_HOOK));
}

static void test_the_users_graceful_shutdown_stays(void **state)
{
    json_auto_t *custom =
        json_pack("{s:{s:{s:s}}}", "kubeadm", "KubeletConfiguration", "shutdownGracePeriod", "120s");

    assert_int_equal(custom_store(&ctx, custom, &err), 0);
    assert_int_equal(upgrade(), 0);
    assert_string_equal(get_file(CONFIG), GRACEFUL);
    assert_string_equal(config_map, GRACEFUL);
}

static void test_a_kubelet_that_fails_is_rolled_back(void **state)
{
    failing_restarts = 1;
    assert_int_equal(upgrade(), KPEER_EIO);
    assert_int_equal(restarts, 2);
    assert_string_equal(get_file(CONFIG), GRACEFUL);
    assert_false(files_exists(&ctx, KUBELET_START_HOOK));
}

static void test_an_adopted_host_stays_as_it_is(void **state)
{
    cfg.is_adopted = true;
    assert_int_equal(upgrade(), 0);
    assert_int_equal(restarts, 0);
    assert_string_equal(config_map, GRACEFUL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_the_kubelet_restarts_once, set_up, remove_root),
        cmocka_unit_test_setup_teardown(test_requests_that_would_not_fit, set_up, remove_root),
        cmocka_unit_test_setup_teardown(test_use_that_would_not_fit, set_up, remove_root),
        cmocka_unit_test_setup_teardown(test_the_users_graceful_shutdown_stays, set_up, remove_root),
        cmocka_unit_test_setup_teardown(test_a_kubelet_that_fails_is_rolled_back, set_up, remove_root),
        cmocka_unit_test_setup_teardown(test_an_adopted_host_stays_as_it_is, set_up, remove_root),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
