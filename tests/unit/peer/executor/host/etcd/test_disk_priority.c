/* A process gets the real-time I/O class, unless it has a priority of its own. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>

#include "peer/executor/host/etcd/disk_priority.h"

enum { WHO_THREAD = 1, REAL_TIME_7 = 1 << 13 | 7, BEST_EFFORT_0 = 2 << 13 };

static void test_only_the_default_is_raised(void **state)
{
    if (syscall(SYS_ioprio_set, WHO_THREAD, 0, REAL_TIME_7) != 0)
        skip(); /* it needs root */
    assert_int_equal(syscall(SYS_ioprio_set, WHO_THREAD, 0, BEST_EFFORT_0), 0);
    disk_priority_raise_process(getpid());
    assert_int_equal(syscall(SYS_ioprio_get, WHO_THREAD, 0), BEST_EFFORT_0);
    assert_int_equal(syscall(SYS_ioprio_set, WHO_THREAD, 0, 0), 0);
    disk_priority_raise_process(getpid());
    assert_int_equal(syscall(SYS_ioprio_get, WHO_THREAD, 0), REAL_TIME_7);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_only_the_default_is_raised)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
