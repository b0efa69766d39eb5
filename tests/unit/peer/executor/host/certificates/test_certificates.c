/*
 * Certificates that end: which is the first, when it is renewed, and what follows: the programs that read it
 * at their start alone, and kubeconfigs that were installed. kubeadm is a stand-in that puts new files in
 * place.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>
#include <cmocka.h>

#include "peer/base/kubeconfigs.h"
#include "peer/executor/cluster/kube.h"
#include "peer/executor/host/certificates/certificates.h"
#include "peer/executor/host/certificates/follow.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "tests/unit/certificates_world.h"
#include "tests/unit/temp_root.h"
#include "tests/unit/under_valgrind.h"

#define DAY  86400L
#define YEAR (365 * DAY)

/* "kubeadm certs renew all" copies what lies in "new" over what is there. */
static const char script[] = "#!/bin/sh\n"
                             "here=${0%/*}\n"
                             "[ \"$1\" = version ] && { cat \"$here/version\"; exit 0; }\n"
                             "echo \"$*\" >> \"$here/calls\"\n"
                             "[ -f \"$here/fail\" ] && { echo 'error: no such luck' >&2; exit 1; }\n"
                             "cp -r \"$here/new/.\" \"$here/etc/kubernetes/\"\n";

static struct executor_config cfg;
static struct exec_ctx ctx;
static struct step step;
static struct step_result result;
static struct err err;
static struct ca ca, other_ca;

static const char *get(const char *path)
{
    static char text[32 * 1024];
    FILE *f = fopen(in_root(path), "r");
    size_t n = f ? fread(text, 1, sizeof text - 1, f) : 0;
    text[n] = '\0';
    if (f)
        fclose(f);
    return text;
}

static void version(const char *v)
{
    char text[100];
    snprintf(text, sizeof text, "{\"clientVersion\": {\"gitVersion\": \"%s\"}}", v);
    put_file("/version", text, 0644);
}

/* A control plane whose certificates end in so many seconds, below `folder`. */
static void plane(const char *folder, long from_s, long until_s)
{
    static const char *const configs[] = {"admin", "controller-manager", "scheduler"};
    struct made m;
    char path[100], text[16 * 1024];
    made_by(&ca, "system:masters", from_s, until_s, &m);
    snprintf(path, sizeof path, "%s/pki/apiserver.crt", folder);
    put_file(path, m.cert, 0644);
    for (size_t i = 0; i < 3; i++) {
        snprintf(path, sizeof path, "%s/%s.conf", folder, configs[i]);
        made_config(&m, "", text, sizeof text);
        put_file(path, text, 0600);
    }
}

static int setup_all(void **state)
{
    return ca_make(time(NULL), &ca, &err) || ca_make(time(NULL), &other_ca, &err);
}

static int teardown_all(void **state)
{
    ca_fini(&ca);
    ca_fini(&other_ca);
    return 0;
}

static int setup(void **state)
{
    static const char *const folders[] = {"/etc",  "/etc/kubernetes", "/etc/kubernetes/pki",
                                          "/new",  "/new/pki",        "/etc/kubernetes/manifests",
                                          "/home", "/state"};
    open_root();
    for (size_t i = 0; i < sizeof folders / sizeof folders[0]; i++)
        assert_int_equal(mkdir(in_root(folders[i]), 0755), 0);
    assert_int_equal(symlink("/proc", in_root("/proc")), 0);
    put_file("/kubeadm", script, 0755);
    put_file("/etc/kubernetes/manifests/kube-apiserver.yaml", "", 0600);
    put_file(KUBE_CA_CERT, ca.cert, 0644);
    put_file(KUBE_CA_KEY, ca.key, 0600);
    version("v1.20.2");
    memset(&cfg, 0, sizeof cfg);
    snprintf(cfg.root, sizeof cfg.root, "%s", root);
    snprintf(cfg.state_dir, sizeof cfg.state_dir, "%s/state", root);
    snprintf(cfg.tools[TOOL_KUBEADM], sizeof cfg.tools[0], "%s/kubeadm", root);
    ctx = (struct exec_ctx){.cfg = &cfg, .deadline_ms = clock_ms() + 300000, .step_id = 1};
    memset(&step, 0, sizeof step);
    memset(&result, 0, sizeof result);
    memset(&err, 0, sizeof err);
    return 0;
}

/* Within the seconds that the test takes. */
static void assert_in(uint64_t at_s, long from_now_s)
{
    long off = (long)at_s - time(NULL) - from_now_s;
    assert_in_range(off + 120, 0, 240);
}

static void test_the_first_to_end(void **state)
{
    struct made soon;
    plane("/etc/kubernetes", 0, YEAR);
    assert_int_equal(kube_certificates(&ctx, &step, &result, &err), 0);
    assert_in(result.certificates.until_s, YEAR);
    assert_in(result.certificates.renew_s, YEAR / 3 * 2);
    made_by(&ca, "", -60 * DAY, 30 * DAY, &soon);
    put_file(KUBE_PKI "/front-proxy-client.crt", soon.cert, 0644);
    assert_int_equal(kube_certificates(&ctx, &step, &result, &err), 0);
    assert_in(result.certificates.until_s, 30 * DAY);
    assert_in(result.certificates.renew_s, 0);
    put_file(KUBE_PKI "/front-proxy-client.crt", "rubbish", 0644);
    assert_int_equal(kube_certificates(&ctx, &step, &result, &err), KPEER_EINVAL);
    assert_non_null(strstr(err.text, "front-proxy-client.crt"));
}

static void test_a_host_without_any(void **state)
{
    assert_int_equal(kube_certificates(&ctx, &step, &result, &err), 0);
    assert_int_equal(result.certificates.until_s, 0);
    assert_int_equal(result.certificates.renew_s, 0);
    assert_int_equal(kube_renew(&ctx, &step, &result, &err), KPEER_ESTATE);
}

static void test_renewed_when_due(void **state)
{
    plane("/etc/kubernetes", 0, YEAR);
    plane("/new", 0, YEAR);
    assert_int_equal(kube_renew(&ctx, &step, &result, &err), 0);
    assert_string_equal(get("/calls"), ""); /* nothing was due */
    plane("/etc/kubernetes", -YEAR, DAY);
    assert_int_equal(kube_renew(&ctx, &step, &result, &err), 0);
    assert_string_equal(get("/calls"), "certs renew all\n");
    assert_in(result.certificates.until_s, YEAR);
    plane("/etc/kubernetes", -YEAR, -DAY); /* the host was off for long */
    version("v1.19.4");
    assert_int_equal(kube_renew(&ctx, &step, &result, &err), 0);
    assert_string_equal(get("/calls"), "certs renew all\nalpha certs renew all\n");
    plane("/etc/kubernetes", YEAR, 2 * YEAR); /* the clock was ahead at the last renewal */
    assert_int_equal(kube_renew(&ctx, &step, &result, &err), 0);
    assert_in(result.certificates.until_s, YEAR);
}

/* What a power cut leaves of files that were just written over: kubeadm, and the API server, refuse them. */
static void test_a_renewal_that_was_cut_off(void **state)
{
    static const char cut[] = "#!/bin/sh\n"
                              "here=${0%/*}\n"
                              "[ \"$1\" = version ] && { cat \"$here/version\"; exit 0; }\n"
                              "cd \"$here/etc/kubernetes\" && : >pki/apiserver.crt && : >admin.conf\n"
                              "kill -9 $PPID\n";
    char old[8192];
    int status;
    plane("/etc/kubernetes", -YEAR, DAY);
    plane("/new", 0, YEAR);
    put_file(KUBE_PKI "/apiserver.key", "its key", 0600);
    snprintf(old, sizeof old, "%s", get(KUBE_PKI "/apiserver.crt"));
    put_file("/kubeadm", cut, 0755);
    pid_t pid = fork();
    if (pid == 0)
        _exit(kube_renew(&ctx, &step, &result, &err) ? 1 : 0);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFSIGNALED(status));
    assert_string_equal(get(KUBE_PKI "/apiserver.crt"), "");
    assert_int_equal(kube_certificates(&ctx, &step, &result, &err), 0);
    assert_int_equal(result.certificates.renew_s, 1);
    put_file("/kubeadm", script, 0755);
    put_file("/fail", "", 0644); /* it is not renewed yet, but whole again */
    assert_int_equal(kube_renew(&ctx, &step, &result, &err), KPEER_EIO);
    assert_string_equal(get(KUBE_PKI "/apiserver.crt"), old);
    assert_string_equal(get(KUBE_PKI "/apiserver.key"), "its key");
    assert_int_equal(unlink(in_root("/fail")), 0);
    assert_int_equal(kube_renew(&ctx, &step, &result, &err), 0);
    assert_in(result.certificates.until_s, YEAR);
    assert_int_equal(access(in_root("/state/executor/renewal"), F_OK), -1);
}

static void test_a_renewal_that_fails(void **state)
{
    plane("/etc/kubernetes", -YEAR, DAY);
    assert_int_equal(kube_renew(&ctx, &step, &result, &err), KPEER_EIO);
    assert_non_null(strstr(err.text, "has not renewed")); /* it said nothing and did nothing */
    put_file("/fail", "", 0644);
    assert_int_equal(kube_renew(&ctx, &step, &result, &err), KPEER_EIO);
    assert_non_null(strstr(err.text, "no such luck"));
}

static void test_an_installed_kubeconfig_follows(void **state)
{
    static const char more[] = "- name: me\n  user: {token: mine}\n# a comment of mine\n";
    struct made old, foreign;
    char text[16 * 1024], theirs[16 * 1024], before[16 * 1024];
    struct x509_life life;
    struct stat st;
    plane("/etc/kubernetes", -YEAR, DAY);
    plane("/new", 0, YEAR);
    made_by(&ca, "system:masters", -YEAR, DAY, &old);
    made_by(&other_ca, "system:masters", -YEAR, DAY, &foreign);
    made_config(&old, more, text, sizeof text);
    made_config(&foreign, "", theirs, sizeof theirs);
    const char *certificate = strstr(text, "client-certificate-data");
    const char *comment = TEXTF("# %.*s\n", (int)strcspn(certificate, "\n"), certificate);
    snprintf(before, sizeof before, "%s%.12000s", comment, text);
    put_file("/home/config", before, 0640);
    put_file("/home/theirs", theirs, 0600);
    assert_int_equal(kubeconfigs_add(cfg.state_dir, getuid(), in_root("/home/config"), &err), 0);
    assert_int_equal(kubeconfigs_add(cfg.state_dir, getuid(), in_root("/home/theirs"), &err), 0);
    assert_int_equal(kubeconfigs_add(cfg.state_dir, getuid(), in_root("/home/gone"), &err), 0);
    assert_int_equal(kube_renew(&ctx, &step, &result, &err), 0);
    snprintf(before, sizeof before, "%s", get("/home/config"));
    assert_non_null(strstr(before, more));
    assert_non_null(strstr(before, comment));
    assert_int_equal(follow_life(before, strlen(before), &life, &err), 0);
    assert_in((uint64_t)life.until_s, YEAR);
    assert_int_equal(stat(in_root("/home/config"), &st), 0);
    assert_int_equal(st.st_mode & 0777, 0640);
    assert_string_equal(get("/home/theirs"), theirs);
    assert_in(result.certificates.until_s, YEAR);
}

/* On a worker the agent hands over what it says is the master's. */
static void test_only_our_master_is_followed(void **state)
{
    struct made old, new, foreign, guest;
    char text[16 * 1024], config[16 * 1024];
    made_by(&ca, "system:masters", -YEAR, DAY, &old);
    made_by(&ca, "system:masters", 0, YEAR, &new);
    made_by(&ca, "guests", 0, YEAR, &guest);
    made_by(&other_ca, "system:masters", 0, YEAR, &foreign);
    made_config(&old, "", text, sizeof text);
    put_file("/home/config", text, 0600);
    assert_int_equal(kubeconfigs_add(cfg.state_dir, getuid(), in_root("/home/config"), &err), 0);
    assert_int_equal(kube_certificates(&ctx, &step, &result, &err), 0);
    assert_in(result.certificates.until_s, DAY);
    memcpy(guest.key, new.key, sizeof new.key);
    const struct made *const bad[] = {&foreign, &guest};
    for (size_t i = 0; i < 2; i++) {
        made_config(bad[i], "", config, sizeof config);
        step.blob = (const uint8_t *)config;
        step.blob_bytes = strlen(config);
        assert_int_equal(kube_follow(&ctx, &step, &result, &err), KPEER_EAUTH);
    }
    step.blob = (const uint8_t *)"a: b\n";
    step.blob_bytes = 5;
    assert_int_equal(kube_follow(&ctx, &step, &result, &err), KPEER_EAUTH);
    assert_string_equal(get("/home/config"), text);
    made_config(&new, "", config, sizeof config);
    step.blob = (const uint8_t *)config;
    step.blob_bytes = strlen(config);
    assert_int_equal(kube_follow(&ctx, &step, &result, &err), 0);
    assert_string_equal(get("/home/config"), config);
    assert_in(result.certificates.until_s, YEAR);
}

/* The kubelet's part: whatever ends is started again. All of it ends with the test, also if that fails. */
static pid_t keep_running(const char *program)
{
    pid_t pid = fork();
    if (pid)
        return pid;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    setpgid(0, 0);
    for (;;) {
        pid_t child = fork();
        if (child == 0) {
            prctl(PR_SET_PDEATHSIG, SIGKILL);
            execl(in_root("/sleeper"), program, "1000", (char *)NULL);
            _exit(127);
        }
        waitpid(child, NULL, 0);
    }
}

static void test_readers_start_again(void **state)
{
    struct timespec wait = {.tv_nsec = 200000000};
    plane("/etc/kubernetes", -YEAR, DAY);
    plane("/new", 0, YEAR);
    assert_int_equal(symlink("/bin/sleep", in_root("/sleeper")), 0);
    pid_t scheduler = keep_running("kube-scheduler"), api = keep_running("kube-apiserver");
    for (int i = 0; i < 11; i++)
        nanosleep(&wait, NULL); /* starts are known to the second */
    assert_int_equal(kube_certificates(&ctx, &step, &result, &err), 0);
    assert_int_equal(kube_renew(&ctx, &step, &result, &err), 0);
    assert_in(result.certificates.renew_s, YEAR / 3 * 2); /* nobody goes by the old one */
    /* Written again, as by an earlier renewal that a crash ended: that alone makes it due. */
    for (int i = 0; i < 11; i++)
        nanosleep(&wait, NULL);
    plane("/etc/kubernetes", 0, YEAR);
    assert_int_equal(kube_certificates(&ctx, &step, &result, &err), 0);
    assert_int_equal(result.certificates.renew_s, 1);
    /* The clock was set back since then: nobody is ended again and again until it gets there. */
    const struct timespec ahead[2] = {{.tv_sec = time(NULL) + 3600}, {.tv_sec = time(NULL) + 3600}};
    assert_int_equal(utimensat(AT_FDCWD, in_root("/etc/kubernetes/scheduler.conf"), ahead, 0), 0);
    assert_int_equal(utimensat(AT_FDCWD, in_root(KUBE_PKI "/apiserver.crt"), ahead, 0), 0);
    assert_int_equal(kube_certificates(&ctx, &step, &result, &err), 0);
    assert_in(result.certificates.renew_s, YEAR / 3 * 2);
    kill(-scheduler, SIGKILL);
    kill(-api, SIGKILL);
    waitpid(scheduler, NULL, 0);
    waitpid(api, NULL, 0);
}

static time_t longer_s; /* of the host's uptime */

__typeof__(clock_gettime) fake_clock __asm__("__wrap_clock_gettime"), real_clock
    __asm__("__real_clock_gettime");
int fake_clock(clockid_t id, struct timespec *now)
{
    int code = real_clock(id, now);

    now->tv_sec += id == CLOCK_BOOTTIME ? longer_s : 0;
    return code;
}

static bool is_due_at_once(const char *kubernetes, time_t running_s, time_t file_age_s)
{
    const struct timespec written = {.tv_sec = time(NULL) - file_age_s};

    version(kubernetes);
    longer_s = running_s;
    ctx = (struct exec_ctx){.cfg = &cfg, .deadline_ms = clock_ms() + 300000, .step_id = 1};
    assert_int_equal(
        utimensat(AT_FDCWD, in_root(KUBE_PKI "/apiserver.crt"), (struct timespec[]){written, written}, 0), 0);
    assert_int_equal(kube_certificates(&ctx, &step, &result, &err), 0);
    longer_s = 0;
    return result.certificates.renew_s == 1;
}

static void test_the_api_server_starts_again_before_its_loopback_certificate_expires(void **state)
{
    plane("/etc/kubernetes", 0, YEAR);
    assert_int_equal(symlink("/bin/sleep", in_root("/sleeper")), 0);
    pid_t api = keep_running("kube-apiserver");
    for (uint64_t until_ms = clock_ms() + 60000; !is_due_at_once("v1.32.0", 100 * DAY, 0);)
        assert_true(clock_ms() < until_ms); /* until it runs */
    assert_false(is_due_at_once("v1.32.0", 300 * DAY, 2 * YEAR));
    assert_true(is_due_at_once("v1.32.0", 340 * DAY, 2 * YEAR));
    assert_false(is_due_at_once("v1.33.0", 2 * YEAR, 0));
    assert_true(is_due_at_once("v1.33.0", 3 * YEAR - 20 * DAY, 0));
    kill(-api, SIGKILL);
    waitpid(api, NULL, 0);
}

static void test_an_offline_ca_key_is_asked_for_in_the_last_month(void **state)
{
    plane("/etc/kubernetes", -YEAR, 100 * DAY);
    assert_int_equal(unlink(in_root(KUBE_CA_KEY)), 0);
    assert_int_equal(kube_certificates(&ctx, &step, &result, &err), 0);
    assert_in(result.certificates.renew_s, 70 * DAY);
    assert_int_equal(kube_renew(&ctx, &step, &result, &err), KPEER_ENOTFOUND);
    assert_non_null(strstr(err.hint, "copy it back"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_an_offline_ca_key_is_asked_for_in_the_last_month, setup,
                                        remove_root),
        cmocka_unit_test_setup_teardown(test_the_first_to_end, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_a_host_without_any, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_renewed_when_due, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_a_renewal_that_was_cut_off, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_a_renewal_that_fails, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_an_installed_kubeconfig_follows, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_only_our_master_is_followed, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_readers_start_again, setup, remove_root),
        cmocka_unit_test_setup_teardown(
            test_the_api_server_starts_again_before_its_loopback_certificate_expires, setup, remove_root),
    };
    return cmocka_run_group_tests(tests, setup_all, teardown_all);
}
