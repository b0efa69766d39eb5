/* The interface or subnet that the user names: used whatever it is called, refused where this host has none.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "discovery/pin.h"

static struct nic make_nic(const char *name, const char *network, bool container)
{
    struct nic nic = {.index = 1, .up = true, .container = container, .address_count = 1};
    snprintf(nic.name, sizeof nic.name, "%s", name);
    assert_int_equal(network_parse(network, &nic.address[0], NULL), 0);
    return nic;
}

static void test_what_is_allowed(void **state)
{
    struct nic lan = make_nic("eth1", "192.168.56.11/24", false);
    struct nic bridge = make_nic("docker0", "172.17.0.1/16", true);
    struct evidence_pin none = {0}, named = {.interface = "docker0"}, subnet = {.have_subnet = true};
    assert_int_equal(network_parse("172.16.0.0/12", &subnet.subnet, NULL), 0);
    assert_true(pin_allows(NULL, &lan, &lan.address[0]));
    assert_true(pin_allows(&none, &lan, &lan.address[0]));
    assert_false(pin_allows(&none, &bridge, &bridge.address[0]));
    assert_false(pin_allows(&named, &lan, &lan.address[0]));
    assert_true(pin_allows(&named, &bridge, &bridge.address[0]));
    assert_false(pin_allows(&subnet, &lan, &lan.address[0]));
    assert_true(pin_allows(&subnet, &bridge, &bridge.address[0]));
}

/* This machine's own interfaces: all that any has is a loopback. */
static void test_what_is_not_there(void **state)
{
    struct evidence_pin missing = {.interface = "nosuch0"}, address = {.interface = "127.0.0.1"},
                        loopback = {.interface = "lo"}, subnet = {.have_subnet = true}, none = {0};
    struct err err = {0};
    assert_int_equal(pin_check(&none, &err), 0);
    assert_int_equal(pin_check(&missing, &err), KPEER_EINVAL);
    assert_non_null(strstr(err.text, "no interface nosuch0; it has "));
    assert_int_equal(pin_check(&address, &err), KPEER_EINVAL);
    assert_string_equal(err.hint, "127.0.0.1 is the address of lo: --interface lo");
    assert_int_equal(pin_check(&loopback, &err), KPEER_EINVAL);
    assert_non_null(strstr(err.text, "loopback"));
    assert_int_equal(network_parse("203.0.113.0/24", &subnet.subnet, NULL), 0);
    assert_int_equal(pin_check(&subnet, &err), KPEER_EINVAL);
    assert_non_null(strstr(err.text, "no address in 203.0.113.0/24"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_what_is_allowed),
        cmocka_unit_test(test_what_is_not_there),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
