#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "tests/unit/temp_root.h"

static void test_the_kubelet_sees_no_temporary_manifest(void **state)
{
    _Alignas(struct inotify_event) char events[PATH_MAX];
    cleanup_fd int watch = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
    struct err err = {0};

    open_root();
    assert_true(inotify_add_watch(watch, root, IN_CREATE) >= 0);
    assert_int_equal(file_put(in_root("/etcd.yaml"), "{}", 2, 0600, (uid_t)-1, (gid_t)-1, &err), 0);
    assert_true(read(watch, events, sizeof events) > 0);
    assert_int_equal(events[offsetof(struct inotify_event, name)], '.');
    assert_int_equal(access(in_root("/etcd.yaml"), F_OK), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_the_kubelet_sees_no_temporary_manifest, remove_root),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
