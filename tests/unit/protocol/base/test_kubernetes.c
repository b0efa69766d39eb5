#include "protocol/base/kubernetes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "protocol/base/mem.h"

static void test_rows(void **state)
{
    assert_null(kubernetes_of("v1.14.9"));
    assert_null(kubernetes_of("2.0.0"));
    assert_null(kubernetes_of("stable"));
    assert_null(kubernetes_of(""));
    assert_int_equal(kubernetes_of("v1.19.3")->minor, 15);
    assert_int_equal(kubernetes_of("1.31")->minor, 31);
    for (unsigned minor = 20; minor <= kubernetes_newest(); minor++) {
        const struct kubernetes *k = kubernetes_minor(minor), *before = kubernetes_minor(minor - 1);

        assert_int_equal(k->minor, minor); /* each has a row */
        assert_true(k->kubeadm_api >= before->kubeadm_api);
        assert_true(version_compare(&k->containerd, &before->containerd) >= 0);
        assert_true(!k->runs_docker || before->runs_docker); /* what went does not come back */
        assert_true(!k->cgroup_v1 || before->cgroup_v1);
        assert_int_equal(k->slow_kubelet, minor < 27);
        assert_true(k->has_repository || !before->has_repository);
    }
}

static void test_newer_than_the_table(void **state)
{
    char version[16];

    snprintf(version, sizeof version, "v1.%u.0", kubernetes_newest());
    assert_false(kubernetes_is_unknown(version));
    snprintf(version, sizeof version, "v1.%u.0", kubernetes_newest() + 1);
    assert_true(kubernetes_is_unknown(version));
    assert_int_equal(kubernetes_of(version)->minor, kubernetes_newest());
    assert_true(kubernetes_is_unknown("v2.0.0"));
    assert_false(kubernetes_is_unknown("v1.20.2"));
    assert_false(kubernetes_is_unknown("stable"));
}

static void test_runtimes(void **state)
{
    static const struct {
        const char *runtime;
        unsigned newest; /* 0: that of the table */
        bool old;        /* works with 1.20 */
    } cases[] = {
        {"containerd 1.6.20~ds1", 38, true},
        {"containerd 1.7.24", 38, true},
        {"containerd 1.5.11", 25, true},
        {"containerd 2.0.0", 0, false},
        {"containerd 2.3.4+unknown", 0, false},
        {"containerd 1.1.0", 0, false},
        /* Not told: nothing is held against it. */
        {"containerd", 0, true},
        {"containerd next", 0, true},
        {"containerd 99999999999999999999999999.1.1", 0, true},
        {"cri-o", 0, true},
        {"", 0, true},
    };

    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        unsigned newest = kubernetes_newest_for(cases[i].runtime);

        if (i == 5)
            assert_int_equal(newest, 0); /* none at all */
        else
            assert_int_equal(newest, cases[i].newest ? cases[i].newest : kubernetes_newest());
        assert_int_equal(kubernetes_works_with(kubernetes_minor(20), cases[i].runtime), cases[i].old);
    }
}

/* The months are those of kubernetes.io/releases. */
static void test_end_of_support(void **state)
{
    static const struct {
        const char *version;
        int year, month;
        const char *cause, *next;
    } cases[] = {
        {"1.23", 2023, 3, "1.23 ended in 2023-02", "`sudo kpeer upgrade 1.24`"},
        {"v1.34.3", 2026, 10, "1.34 end in 2026-10", "`sudo kpeer upgrade 1.35`"},
        {"v1.35.9", 2026, 10, NULL, NULL},
        {"v1.35.9", 2026, 11, "1.35 end in 2027-02", "`sudo kpeer upgrade 1.36`"},
        {"1.36", 2027, 2, NULL, NULL},
        {"1.36", 2027, 3, "1.36 end in 2027-06", "`sudo kpeer upgrade 1.37`"},
        {"1.37", 2027, 11, "1.37 ended in 2027-10",
         "install the newest kpeer, then: `sudo kpeer upgrade 1.38`"},
        {"1.60", 2035, 2, NULL, NULL},
        {"1.60", 2035, 3, "1.60 end about 2035-06",
         "install the newest kpeer, then: `sudo kpeer upgrade 1.61`"},
        {"", 2030, 1, NULL, NULL},
    };

    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct support_notice notice;

        assert_int_equal(kubernetes_support_ends(cases[i].version, cases[i].year, cases[i].month, &notice),
                         cases[i].cause != NULL);
        if (cases[i].cause) {
            assert_string_equal(notice.cause, TEXTF("security fixes for Kubernetes %s", cases[i].cause));
            assert_string_equal(notice.next, cases[i].next);
        }
    }
}

static void test_the_end_of_a_containerd(void **state)
{
    static const struct {
        const char *runtime;
        int year, month;
        bool has_ended;
    } cases[] = {
        {"containerd 1.6.20~ds1", 2027, 1, true}, {"containerd 1.7.36", 2027, 1, true},
        {"containerd 2.0.15", 2027, 3, false},    {"containerd 2.0.15", 2027, 4, true},
        {"containerd 2.2.10", 2027, 1, true},     {"containerd 2.3.9", 2028, 4, false},
        {"containerd 2.4.4", 2027, 6, true},      {"containerd 2.5.0", 2030, 1, false},
        {"cri-o 1.20.0", 2030, 1, false},         {"", 2030, 1, false},
    };

    for (size_t i = 0; i < COUNT_OF(cases); i++)
        if (kubernetes_runtime_is_unsupported(cases[i].runtime, cases[i].year, cases[i].month) !=
            cases[i].has_ended)
            fail_msg("%s in %d-%d", cases[i].runtime, cases[i].year, cases[i].month);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_end_of_a_containerd), cmocka_unit_test(test_rows),
        cmocka_unit_test(test_newer_than_the_table),    cmocka_unit_test(test_runtimes),
        cmocka_unit_test(test_end_of_support),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
