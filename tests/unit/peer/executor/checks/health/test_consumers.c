/* Which pod or claim the health check names for a shortage, and claims that are far beyond their size. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <cmocka.h>

#include "peer/base/volumes.h"
#include "peer/executor/base/files.h"
#include "peer/executor/checks/health/claim_sizes.h"
#include "peer/executor/checks/health/health.h"
#include "tests/unit/temp_root.h"

#define MIB(count) ((uint64_t)(count) << 20)
#define BEGAN      1798761600 /* 2027-01-01T00:00:00Z */
#define AT_START   "2027-01-01T00:00:00Z"
#define LATER      "2027-01-01T00:00:20Z"
#define YESTERDAY  "2026-12-31T00:00:00Z"
#define VOLUME     "0123456789ab"
#define SLICES     "/sys/fs/cgroup/kubepods.slice/kubepods-besteffort.slice/kubepods-besteffort-pod"

#define POD(name, uid, rest) "{metadata: {namespace: shop, name: " name ", uid: " uid "}, " rest "},"
#define EVICTED(name, resource, used, time)                                                                  \
    POD(name, "e",                                                                                           \
        "status: {reason: Evicted, message: 'The node was low on resource: " resource ". " used              \
        "', conditions: [{type: Ready, lastTransitionTime: '" time "'}]}")
#define USING(size) "Container a was using " size ", request is 0, has larger consumption of it. "
#define KILLED(name, limits, time)                                                                           \
    POD(name, "f",                                                                                           \
        "spec: {containers: [{name: a, resources: {limits: {" limits "}}}]}, status: "                       \
        "{containerStatuses: [{name: a, lastState: {terminated: {reason: OOMKilled, finishedAt: '" time      \
        "'}}}]}")
#define RUNNING POD("web", "a-1", "spec: {}") POD("cache", "b-2", "spec: {}")

enum { DISK_MIB = 10000, MINUTE_S = 60, LARGE_MIB = 400, HUGE_MIB = 3000 };

static struct executor_config cfg;
static struct exec_ctx ctx;
static struct step_result result;
static const char *large_path; /* the end of the one directory that is not empty */
static uint64_t large_bytes;
static unsigned measurements;
static const char *requested;

int fake_statvfs(const char *path, struct statvfs *out) __asm__("__wrap_statvfs");
int fake_statvfs(const char *path, struct statvfs *out)
{
    *out = (struct statvfs){.f_frsize = MIB(1), .f_blocks = DISK_MIB};
    return 0;
}

bool fake_tree_size(const char *path, uint64_t until_ms, uint64_t *bytes) __asm__("__wrap_tree_size");
bool fake_tree_size(const char *path, uint64_t until_ms, uint64_t *bytes)
{
    *bytes = strstr(path, large_path) ? large_bytes : 0;
    measurements++;
    return true;
}

json_t *fake_api_read(const struct exec_ctx *c, const char *path) __asm__("__wrap_api_read");
json_t *fake_api_read(const struct exec_ctx *c, const char *path)
{
    assert_ptr_equal(strstr(path, "/api/v1/namespaces/shop/persistentvolumeclaims/data"), path);
    return json_pack("{s:{s:{s:{s:s}}}}", "spec", "resources", "requests", "storage", requested);
}

static void put_cgroup(const char *uid, uint64_t used_bytes, uint64_t inactive_bytes)
{
    put_file(TEXTF(SLICES "%s.slice/memory.current", uid), TEXTF("%llu\n", (unsigned long long)used_bytes),
             S_IRWXU);
    put_file(TEXTF(SLICES "%s.slice/memory.stat", uid),
             TEXTF("anon 0\ninactive_file %llu\n", (unsigned long long)inactive_bytes), S_IRWXU);
}

static int set_up(void **state)
{
    cleanup_volume_store struct volume_store store = {.fd = -1};

    open_root();
    cfg = (struct executor_config){0};
    mem_copy_text(cfg.root, sizeof cfg.root, root);
    mem_copy_text(cfg.state_dir, sizeof cfg.state_dir, in_root("/state"));
    ctx = (struct exec_ctx){.cfg = &cfg, .kind = STEP_HEALTH};
    put_file("/proc/meminfo", "MemTotal: 2097152 kB\n", S_IRWXU);
    put_file(VOLUMES_DIR "/" VOLUME "/file", "data", S_IRWXU);
    assert_int_equal(volumes_open(&store, in_root(VOLUMES_DIR), NULL), 0);
    volume_add(&store.records, &(struct volume){.id = VOLUME, .claim = "shop/data", .flags = VOLUME_BOUND});
    assert_int_equal(volumes_save(&store, NULL), 0);
    large_path = VOLUME;
    large_bytes = 0;
    return 0;
}

/* The detail of the only finding; "" if there is none. */
static const char *check(const char *condition, const char *status, const char *pods)
{
    json_auto_t *node = json_pack("{s:{s:[{s:s,s:s,s:s}]}}", "status", "conditions", "type", condition,
                                  "status", status, "lastTransitionTime", AT_START);
    const char *text = TEXTF("items: [%s]", pods);
    json_auto_t *list = NULL;

    assert_int_equal(yamljson_load_first(text, strlen(text), &list, NULL), 0);
    result.finding_count = 0;
    health_pressure(&(struct health){.ctx = &ctx, .result = &result, .pods = list}, node, BEGAN + MINUTE_S);
    assert_in_range(result.finding_count, 0, 1);
    return result.finding_count ? result.findings[0].detail : "";
}

static void expect(const char *text, const char *words)
{
    if (!strstr(text, words))
        fail_msg("expected \"%s\" in \"%s\"", words, text);
}

static void test_a_running_pod_takes_the_memory(void **state)
{
    put_cgroup("a_1", MIB(HUGE_MIB), MIB(HUGE_MIB - 1)); /* only page cache */
    assert_null(strstr(check("MemoryPressure", "True", RUNNING), "shop/"));
    expect(result.findings[0].next, "ps aux");
    put_cgroup("b_2", MIB(LARGE_MIB), 0);
    expect(check("MemoryPressure", "True", RUNNING), "the pod shop/cache uses 400.0 MiB");
    expect(result.findings[0].next, "memory limit");
}

static void test_the_pod_that_took_the_memory_is_gone(void **state)
{
    put_cgroup("b_2", MIB(LARGE_MIB), 0);
    expect(check("MemoryPressure", "True",
                 RUNNING EVICTED("old", "memory", USING("2Gi"), YESTERDAY)
                     EVICTED("second", "memory", USING("300Mi"), LATER)
                         EVICTED("hog", "memory", USING("512000Ki") USING("100Mi"), AT_START)),
           "the pod shop/hog used 600.0 MiB, and was evicted");
    expect(check("MemoryPressure", "True", RUNNING KILLED("hog", "", LATER)), "shop/hog has no memory limit");
}

static void test_a_kill_without_pressure_is_a_warning(void **state)
{
    expect(check("MemoryPressure", "False", KILLED("hog", "cpu: '1'", LATER)),
           "shop/hog has no memory limit");
    assert_int_equal(result.findings[0].level, FINDING_WARN);
    assert_string_equal(check("MemoryPressure", "False", KILLED("limited", "memory: 1Gi", LATER)), "");
    assert_string_equal(check("MemoryPressure", "False", KILLED("hog", "", YESTERDAY)), "");
}

static void test_a_kill_that_the_runtime_has_missed(void **state)
{
    static const char pod[] =
        POD("hog", "f",
            "status: {containerStatuses: [{name: a, state: {terminated: {reason: Error, exitCode: 137, "
            "finishedAt: '" LATER "'}}}]}");

    put_file("/sys/fs/cgroup/kubepods.slice/memory.events", "oom 0\noom_kill 0\n", 0600);
    assert_string_equal(check("MemoryPressure", "False", pod), "");
    put_file("/sys/fs/cgroup/kubepods.slice/memory.events", "oom 1\noom_kill 1\n", 0600);
    expect(check("MemoryPressure", "False", pod), "shop/hog has no memory limit");
    put_file(SLICES "f.slice/memory.events", "oom 0\noom_kill 0\n", 0600);
    assert_string_equal(check("MemoryPressure", "False", pod), "");
}

static void test_a_claim_takes_the_disk(void **state)
{
    large_bytes = MIB(HUGE_MIB);
    const char *detail =
        check("DiskPressure", "True", EVICTED("victim", "ephemeral-storage", USING("20Ki"), LATER));
    expect(detail, "the claim shop/data uses 2.9 GiB");
    assert_null(strstr(detail, "victim"));
}

static void test_a_pod_takes_the_disk(void **state)
{
    static const char *const places[] = {"/var/lib/kubelet/pods/c-3/volumes/kubernetes.io~empty-dir/tmp",
                                         "/var/log/pods/shop_writer_c-3", "/snapshots/7/fs"};

    put_file("/proc/1/mountinfo",
             "1 0 0:1 / /run/containerd/task/k8s.io/abc/rootfs rw - overlay overlay "
             "rw,lowerdir=/snapshots/6/fs,upperdir=/snapshots/7/fs,workdir=/snapshots/7/work\n",
             S_IRWXU);
    large_bytes = MIB(LARGE_MIB);
    for (size_t i = 0; i < COUNT_OF(places); i++) {
        large_path = places[i];
        expect(check("DiskPressure", "True",
                     RUNNING POD("writer", "c-3",
                                 "spec: {volumes: [{name: tmp, emptyDir: {}}]}, "
                                 "status: {containerStatuses: [{containerID: 'containerd://abc'}]}")),
               "the pod shop/writer uses 400.0 MiB");
    }
    expect(check("DiskPressure", "True", EVICTED("hog", "ephemeral-storage", USING("1Gi"), LATER)),
           "the pod shop/hog used 1.0 GiB");
    expect(check("DiskPressure", "True", EVICTED("hog", "ephemeral-storage", "", LATER)),
           "shop/hog was evicted first");
}

static const char *check_claim(const char *size, uint64_t used_bytes)
{
    const struct disk_usage disk = {.size_bytes = MIB(DISK_MIB), .free_bytes = MIB(DISK_MIB) - used_bytes};

    requested = size;
    large_bytes = used_bytes;
    result.finding_count = 0;
    claim_sizes_check(&ctx, &disk, BEGAN, &result);
    return result.finding_count ? result.findings[0].detail : "";
}

static void test_a_claim_far_beyond_its_size(void **state)
{
    assert_string_equal(check_claim("1Mi", MIB(4)), "");
    assert_string_equal(check_claim("50Mi", MIB(LARGE_MIB)),
                        "the claim shop/data uses 400.0 MiB, but has requested 50.0 MiB");
    unsigned before = measurements;
    expect(check_claim("50Mi", MIB(LARGE_MIB)), "shop/data");
    assert_string_equal(check_claim("300Mi", MIB(LARGE_MIB)), "");
    assert_int_equal(measurements, before);
    expect(check_claim("300Mi", MIB(HUGE_MIB)), "shop/data");
    assert_string_equal(check_claim("300Mi", 0), "");
}

static void test_the_largest_of_several_claims_is_named(void **state)
{
    put_file("/run/kpeer-claim-sizes.json",
             TEXTF("{\"measured_s\": %lld, \"free_bytes\": %llu, "
                   "\"used\": {\"shop/data-0\": 419430400, \"shop/data-1\": 2147483648, \"shop/data-2\": "
                   "419430400}, "
                   "\"requested\": {\"shop/data-0\": 1, \"shop/data-1\": 1, \"shop/data-2\": 1}}",
                   (long long)BEGAN, (unsigned long long)MIB(DISK_MIB)),
             S_IRWXU);
    assert_string_equal(check_claim("50Mi", 0),
                        "the claim shop/data-1 uses 2.0 GiB, but has requested 50.0 MiB; "
                        "it is the largest of 3 such claims");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_the_largest_of_several_claims_is_named, set_up, remove_root),
        cmocka_unit_test_setup_teardown(test_a_running_pod_takes_the_memory, set_up, remove_root),
        cmocka_unit_test_setup_teardown(test_the_pod_that_took_the_memory_is_gone, set_up, remove_root),
        cmocka_unit_test_setup_teardown(test_a_kill_without_pressure_is_a_warning, set_up, remove_root),
        cmocka_unit_test_setup_teardown(test_a_kill_that_the_runtime_has_missed, set_up, remove_root),
        cmocka_unit_test_setup_teardown(test_a_claim_takes_the_disk, set_up, remove_root),
        cmocka_unit_test_setup_teardown(test_a_pod_takes_the_disk, set_up, remove_root),
        cmocka_unit_test_setup_teardown(test_a_claim_far_beyond_its_size, set_up, remove_root),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
