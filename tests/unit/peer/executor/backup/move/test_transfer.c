/* Two hosts below one root copy a volume over loopback, with the real rsync. Needs root for its chroot. */
#include <fcntl.h>
#include <linux/magic.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <netinet/in.h>
#include <signal.h>
#include <sys/inotify.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/backup/move/transfer.h"
#include "peer/executor/kube/api/api.h"
#include "tests/unit/certificates_world.h"
#include "tests/unit/temp_root.h"

#define ID       "0123456789ab"
#define ORIGINAL "/source/data/" ID
#define COPY     "/target/data/" ID
#define WAIT_MS  60000
#define SHORT_MS 500

static struct ca ca;
static struct err err;

static void certify_host(const char *host, const char *node, const struct ca *issuer)
{
    struct made made;

    made_for(issuer, TEXTF("system:node:%s", node), "system:nodes", -60, 3600, &made);
    put_file(TEXTF("/%s" API_CERTIFICATE, host), TEXTF("%s%s", made.cert, made.key), 0600);
    put_file(TEXTF("/%s/etc/kubernetes/pki/ca.crt", host), ca.cert, 0644);
}

static int create_hosts(void **state)
{
    open_root();
    certify_host("source", "source", &ca);
    certify_host("target", "target", &ca);
    put_file("/source/proc/1/mountinfo", "", 0644);
    put_file(ORIGINAL "/file", "one", 0640);
    return mkdir(in_root("/source/run"), 0700) || mkdir(in_root("/target/run"), 0700) ||
           mkdir(in_root("/target/data"), 0700);
}

static void run_shell(const char *directory, const char *script)
{
    const char *const argv[] = {"sh", "-exc", TEXTF("cd %s; %s", in_root(directory), script), NULL};

    if (spawn_do(&(struct spawn_request){.program = "sh", .argv = argv}, &err))
        fail_msg("%s", err.text);
}

static int run_host(bool serves, bool final, uint16_t port, uint32_t wait_ms)
{
    static struct executor_config cfg;
    json_auto_t *ids = json_pack("[s]", ID);

    snprintf(cfg.root, sizeof cfg.root, "%s/%s", root, serves ? "source" : "target");
    const struct transfer t = {
        .ctx = &(struct exec_ctx){.cfg = &cfg},
        .route = {"127.0.0.1", "127.0.0.1", serves ? "target" : "source", port, wait_ms},
        .directory = TEXTF("%s/data", cfg.root),
        .ids = ids,
        .final = final};
    return serves ? transfer_serve(&t, &err) : transfer_fetch(&t, &err);
}

/* The wait of the host that `impatient` names is short. */
static int copy_volume(bool final, const char *impatient)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    cleanup_fd int reserved = socket(AF_INET, SOCK_STREAM, 0);
    int status = 0;

    assert_int_equal(bind(reserved, (struct sockaddr *)&address, sizeof address), 0);
    assert_int_equal(setsockopt(reserved, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)), 0);
    assert_int_equal(getsockname(reserved, (struct sockaddr *)&address, &(socklen_t){sizeof address}), 0);
    uint16_t port = ntohs(address.sin_port);
    pid_t source = fork();
    assert_true(source >= 0);
    if (source == 0)
        _exit(-run_host(true, final, port, strcmp(impatient, "source") ? WAIT_MS : 4 * SHORT_MS));
    int code = run_host(false, final, port, strcmp(impatient, "target") ? WAIT_MS : SHORT_MS);
    if (code)
        kill(source, SIGKILL);
    waitpid(source, &status, 0);
    return code ? code : status;
}

static void require_rsync(void)
{
    if (geteuid() != 0 || !exec_has_program("rsync"))
        skip();
}

static void assert_copied(bool final)
{
    if (copy_volume(final, ""))
        fail_msg("%s", err.text);
}

static void test_metadata_is_kept(void **state)
{
    char value[8] = "";

    require_rsync();
    run_shell(ORIGINAL, "chown 999:70 . file; chmod 2750 . file; ln file hard; ln -s /etc/passwd soft;"
                        "mkfifo fifo; truncate -s 32M holes; head -c 4M /dev/urandom > 'a b'");
    assert_int_equal(setxattr(in_root(ORIGINAL "/file"), "trusted.tag", "blue", 4, 0), 0);
    assert_copied(false);
    assert_copied(true);
    run_shell(ORIGINAL, "stat -c '%N %f %u %g %h %y' . * > ../../../expected");
    run_shell(COPY, "stat -c '%N %f %u %g %h %y' . * | cmp - ../../../expected;"
                    "test $(stat -c %b holes) -lt 64; cmp 'a b' '../../.." ORIGINAL "/a b'");
    assert_int_equal(getxattr(in_root(COPY "/hard"), "trusted.tag", value, sizeof value), 4);
    assert_string_equal(value, "blue");
}

static void test_final_copy_does_not_trust_timestamps(void **state)
{
    require_rsync();
    run_shell(ORIGINAL, "touch -d 2020-01-01 file gone twin; ln twin split");
    assert_copied(false);
    run_shell(ORIGINAL, "printf two > file; rm gone split; touch -d 2020-01-01 file split");
    assert_copied(true);
    assert_string_equal(get_file(COPY "/file"), "two");
    run_shell(COPY, "test ! -e gone; test $(stat -c %h twin) = 1; test -f split");
}

static void test_changes_that_keep_size_and_time_are_found(void **state)
{
    require_rsync();
    run_shell(ORIGINAL, "mkdir a b; printf 1 > a/f; printf 2 > b/f; touch -d 2020-01-01 a/f b/f");
    cleanup_fd int fd = open(in_root(ORIGINAL "/file"), O_RDWR);
    char *mapped = mmap(NULL, 3, PROT_WRITE, MAP_SHARED, fd, 0);
    assert_ptr_not_equal(mapped, MAP_FAILED);
    mapped[0] = 'O';
    assert_copied(false);
    mapped[1] = 'N';
    munmap(mapped, 3);
    assert_copied(true);
    assert_string_equal(get_file(COPY "/file"), "ONe");

    run_shell(COPY, "printf 3 > a/f; touch -d 2020-01-01 a/f");
    assert_copied(true);
    assert_string_equal(get_file(COPY "/a/f"), "1");

    run_shell(ORIGINAL, "mv a c; mv b a; mv c b");
    assert_copied(true);
    assert_string_equal(get_file(COPY "/a/f"), "2");
}

static void test_the_final_copy_reads_no_unchanged_file(void **state)
{
    cleanup_fd int events = inotify_init1(IN_NONBLOCK);
    struct inotify_event event;
    struct statfs fs;

    require_rsync();
    assert_copied(false);
    put_file(ORIGINAL "/new", "two", 0600);
    assert_true(inotify_add_watch(events, in_root(ORIGINAL "/file"), IN_ACCESS) >= 0);
    assert_true(inotify_add_watch(events, in_root(COPY "/file"), IN_ACCESS) >= 0);
    assert_copied(true);
    assert_int_equal(statfs(root, &fs), 0);
    assert_int_equal(read(events, &event, sizeof event) > 0, fs.f_type == TMPFS_MAGIC);
    assert_string_equal(get_file(COPY "/new"), "two");
}

static void test_missing_volume_fails(void **state)
{
    require_rsync();
    remove_tree(in_root(ORIGINAL));
    assert_int_equal(copy_volume(false, ""), KPEER_EIO);
}

static void test_final_copy_refuses_a_mounted_volume(void **state)
{
    put_file("/source/proc/1/mountinfo", "9 1 8:1 /var/lib/kpeer-volumes/" ID " /pod rw\n", 0644);
    assert_int_equal(copy_volume(true, "source"), KPEER_ESTATE);
    assert_non_null(strstr(err.text, "still mounted"));
}

static void test_both_hosts_must_prove_their_names(void **state)
{
    cleanup_ca struct ca other = {0};

    assert_int_equal(ca_make(time(NULL), &other, NULL), 0);
    for (int i = 0; i < 4; i++) {
        const char *host = i < 2 ? "source" : "target";
        certify_host(host, i % 2 ? host : "third", i % 2 ? &other : &ca);
        assert_int_not_equal(copy_volume(false, "target"), 0);
        assert_int_not_equal(access(in_root(COPY), F_OK), 0);
        certify_host(host, host, &ca);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_metadata_is_kept, create_hosts, remove_root),
        cmocka_unit_test_setup_teardown(test_final_copy_does_not_trust_timestamps, create_hosts, remove_root),
        cmocka_unit_test_setup_teardown(test_changes_that_keep_size_and_time_are_found, create_hosts,
                                        remove_root),
        cmocka_unit_test_setup_teardown(test_the_final_copy_reads_no_unchanged_file, create_hosts,
                                        remove_root),
        cmocka_unit_test_setup_teardown(test_missing_volume_fails, create_hosts, remove_root),
        cmocka_unit_test_setup_teardown(test_final_copy_refuses_a_mounted_volume, create_hosts, remove_root),
        cmocka_unit_test_setup_teardown(test_both_hosts_must_prove_their_names, create_hosts, remove_root),
    };

    signal(SIGPIPE, SIG_IGN);
    if (sodium_init() < 0 || ca_make(time(NULL), &ca, NULL))
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
