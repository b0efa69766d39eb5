/* Which interface a single host uses. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "discovery/places.h"

/* The interface index of the chosen address, counted from 1; 0: none. */
static uint32_t choose(const char *const *addresses, const char *routed)
{
    struct evidence_place places[EVIDENCE_PLACES_MAX] = {0};
    struct address source = {0};
    uint32_t count = 0;

    for (; addresses[count]; count++) {
        places[count].index = count + 1;
        assert_int_equal(address_parse(addresses[count], &places[count].net.address), 0);
    }
    if (routed)
        assert_int_equal(address_parse(routed, &source), 0);
    const struct evidence_place *chosen = places_choose(places, count, &source);
    return chosen ? chosen->index : 0;
}

#define ADDRESSES(...) ((const char *const[]){__VA_ARGS__, NULL})

static void test_choice(void **state)
{
    assert_int_equal(choose(ADDRESSES("192.168.1.5"), NULL), 1);
    assert_int_equal(choose(ADDRESSES("10.0.2.15"), "10.0.2.15"), 1);
    assert_int_equal(choose(ADDRESSES("10.0.2.15", "192.168.56.11"), "10.0.2.15"), 2);
    assert_int_equal(choose(ADDRESSES("172.16.0.5", "192.168.1.5"), "192.168.1.5"), 2);
    assert_int_equal(choose(ADDRESSES("172.16.0.5", "192.168.1.5"), NULL), 0);
    assert_int_equal(choose(ADDRESSES("10.0.2.15", "172.16.0.5", "192.168.1.5"), "10.0.2.15"), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_choice)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
