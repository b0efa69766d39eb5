/* Checks that warn about known upstream problems, and are not listed otherwise. */
#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/unit/host_world.h"
#include "peer/base/file.h"
#include "peer/base/kubeconfigs.h"
#include "peer/base/text.h"
#include "peer/executor/checks/preflight/check.h"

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

static void test_apparmor_knows_the_fixes_of_containerd(void **state)
{
    static const struct {
        const char *runtime, *kernel, *hint;
    } cases[] = {
        {"containerd 1.7.24~ds1", "6.17.4-1-pve", "install containerd"},
        {"containerd 1.6.20~ds1", "7.2.0", "install containerd"},
        {"containerd 2.2.1", "7.2.0", "install containerd"},
        {"containerd 1.7.24~ds1", "6.12.57+deb13-amd64", "pod-signals"},
        {"containerd 1.7.31", "7.2.0", "pod-signals"},
        {"containerd 2.2.10", "7.2.0", "pod-signals"},
        {"containerd 2.3.7", "7.2.0", "pod-signals"},
        {"containerd 2.3.8", "7.2.0", ""},
        {"containerd 2.4.2", "7.2.0", "pod-signals"},
        {"containerd 2.5.0", "7.2.0", ""},
    };
    struct facts facts = {0};

    world_write(&w, "/sys/module/apparmor/parameters/enabled", "Y\n", 0644);
    world_write(&w, "/proc/sys/kernel/apparmor_restrict_unprivileged_unconfined", "1\n", 0644);
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        mem_clip_text(facts.runtime, sizeof facts.runtime, cases[i].runtime);
        world_write(&w, "/proc/sys/kernel/osrelease", TEXTF("%s\n", cases[i].kernel), 0644);
        const char *hint = run_check(&check_apparmor, facts);
        if (cases[i].hint[0] ? !strstr(hint, cases[i].hint) : hint[0] != '\0')
            fail_msg("%s on %s: \"%s\"", cases[i].runtime, cases[i].kernel, hint);
    }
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
    assert_string_equal(run_check(&check_runtime_version, facts), "");
    w.cfg.packages.runtime = RUNTIME_CONTAINERD_IO;
    assert_null(strstr(run_check(&check_runtime_package, facts), "drain"));
    strcpy(facts.runtime, "containerd 1.6.20~ds1");
    assert_non_null(strstr(run_check(&check_runtime_package, facts), "drain the host first"));
    w.cfg.packages.runtime = RUNTIME_CONTAINERD;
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

/* The second line is from https://github.com/kubernetes/kubernetes/issues/135554, with fewer options. */
static void test_a_mount_that_the_kubelet_cannot_parse(void **state)
{
#define ESCAPED "/dev/sdb1 /mnt/my\\040disk xfs rw,relatime 0 0\n"
    const struct finding *found = w.result.findings;
    struct check_run run = {&w.ctx, .findings = w.result.findings, .check = &check_mounts};

    world_write(&w, "/proc/mounts", ESCAPED, 0644);
    check_mounts.look(&run);
    assert_int_equal(run.count, 0);
    world_write(&w, "/proc/mounts",
                ESCAPED "C:\\134Program\\040Files\\134Docker\\134Docker\\134resources /Docker/host 9p "
                        "rw,noatime,aname=drvfs;path=C:\\Program Files\\Docker\\Docker\\resources 0 0\n"
                        "share /mnt/it's 9p path=a b 0 0\n",
                0644);
    check_mounts.look(&run);
    assert_int_equal(run.count, 2);
    assert_int_equal(found[0].level, FINDING_RED);
    assert_non_null(strstr(found[0].detail, "the mount /Docker/host has a space"));
    assert_string_equal(found[0].next, "unmount it: `sudo umount /Docker/host`");
    assert_string_equal(found[1].next, "unmount it: `sudo umount '/mnt/it'\\''s'`");
    run.member = true;
    check_mounts.look(&run);
    assert_int_equal(found[2].level, FINDING_WARN);
}

/* The port refuses connections until the caller listens on it. */
static int reserve_port(void)
{
    const struct sockaddr_in address = {AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    assert_int_equal(bind(fd, (const struct sockaddr *)&address, sizeof address), 0);
    return fd;
}

static void write_kubeconfig(const char *path, int server, const char *ca)
{
    struct sockaddr_in address = {0};

    assert_int_equal(getsockname(server, (struct sockaddr *)&address, &(socklen_t){sizeof address}), 0);
    world_write(&w, path,
                TEXTF("current-context: x\ncontexts: [{name: x, context: {cluster: b}}]\n"
                      "clusters: [{name: a}, {name: b, cluster: "
                      "{server: 'https://127.0.0.1:%u', certificate-authority-data: %s}}]\n",
                      ntohs(address.sin_port), ca),
                0600);
}

static bool warns_about(int server, const char *ca)
{
    write_kubeconfig("/home/config", server, ca);
    return *run_check(&check_kubeconfig, (struct facts){0});
}

static void test_an_installed_kubeconfig(void **state)
{
    cleanup_fd int api = reserve_port();
    cleanup_fd int other = reserve_port();

    write_kubeconfig("/etc/kubernetes/kubelet.conf", api, "ours");
    assert_int_equal(file_make_dirs(TEXTF("%s/executor", w.cfg.state_dir), 0700, NULL), 0);
    assert_int_equal(kubeconfigs_add(w.cfg.state_dir, getuid(), exec_at(&w.ctx, "/home/config"), NULL), 0);
    assert_false(warns_about(other, "ours")); /* The API server is down too. */
    assert_int_equal(listen(api, SOMAXCONN), 0);
    assert_false(warns_about(api, "ours"));
    assert_true(accept(api, NULL, NULL) < 0); /* An unchanged file costs no connection. */
    assert_true(warns_about(other, "ours"));
    assert_non_null(strstr(w.result.findings[0].detail, "/home/config does not respond"));
    assert_false(warns_about(other, "theirs"));
    assert_false(warns_about(other, "ours, proxy-url: 'socks5://proxy.invalid'"));
    assert_int_equal(listen(other, SOMAXCONN), 0);
    assert_false(warns_about(other, "ours"));
}

static void test_a_syntax_error_is_no_mismatch(void **state)
{
    world_write(&w, "/etc/containerd/config.toml", "[unfinished\n", 0644);
    assert_string_not_equal(run_check(&check_containerd, (struct facts){.runtime = "containerd 1.7.24"}), "");
    assert_non_null(strstr(w.result.findings[0].detail, "config.toml: cannot parse \"[unfinished\""));
    assert_null(strstr(w.result.findings[0].detail, "must match"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_apparmor, begin, end),
        cmocka_unit_test_setup_teardown(test_apparmor_knows_the_fixes_of_containerd, begin, end),
        cmocka_unit_test_setup_teardown(test_runtime, begin, end),
        cmocka_unit_test_setup_teardown(test_a_mount_that_the_kubelet_cannot_parse, begin, end),
        cmocka_unit_test_setup_teardown(test_an_installed_kubeconfig, begin, end),
        cmocka_unit_test_setup_teardown(test_a_syntax_error_is_no_mismatch, begin, end),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
