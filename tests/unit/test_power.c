/* What `kpeer poweroff` does to tolerations. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "peer/executor/power/power.h"

static json_int_t seconds_at(const json_t *pod, size_t i)
{
    const json_t *tolerations = json_object_get(json_object_get(pod, "spec"), "tolerations");

    return json_integer_value(json_object_get(json_array_get(tolerations, i), "tolerationSeconds"));
}

static void test_tolerations_are_extended_once_and_restored(void **state)
{
    json_auto_t *pod = json_pack("{s:{s:[{s:s,s:i},{s:s,s:i},{s:s}]}}", "spec", "tolerations", "key",
                                 "node.kubernetes.io/unreachable", "tolerationSeconds", 5, "key", "own",
                                 "tolerationSeconds", 7, "key", "node.kubernetes.io/not-ready");
    json_auto_t *daemon = json_pack("{s:{s:[{s:s}]}}", "spec", "tolerations", "operator", "Exists");

    assert_null(power_toleration_patch(daemon, true));
    assert_null(power_toleration_patch(pod, false));
    json_auto_t *held = power_toleration_patch(pod, true);
    assert_int_equal(seconds_at(held, 0), 5 + 24 * 3600);
    assert_int_equal(seconds_at(held, 1), 7);
    assert_null(power_toleration_patch(held, true));
    json_auto_t *restored = power_toleration_patch(held, false);
    assert_true(json_equal(json_object_get(restored, "spec"), json_object_get(pod, "spec")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_tolerations_are_extended_once_and_restored),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
