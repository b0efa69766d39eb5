/* The small helpers of protocol/base that the core shares. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "protocol/base/address.h"
#include "protocol/base/mem.h"

static int order_ints(const void *a, const void *b)
{
    return *(const int *)a - *(const int *)b;
}

static void test_search(void **state)
{
    static const int odd[] = {1, 3, 5, 7, 9};
    for (size_t count = 0; count <= COUNT_OF(odd); count++)
        for (int key = 0; key <= 2 * (int)count; key++) {
            size_t at = SIZE_MAX;
            assert_int_equal(mem_search(&key, odd, count, sizeof key, order_ints, &at), key % 2);
            assert_int_equal(at, key / 2);
        }
}

static void test_grow(void **state)
{
    size_t *array = NULL, room = 0;
    for (size_t count = 0; count < 100; count++) {
        array = mem_grow(array, count, &room, sizeof *array);
        assert_true(array && room > count);
        array[count] = count;
    }
    for (size_t i = 0; i < 100; i++)
        assert_int_equal(array[i], i);
    free(array);
}

static void test_big_endian(void **state)
{
    uint8_t bytes[8];
    mem_put_be(bytes, 8, 0xf102030405060708);
    assert_memory_equal(bytes, "\xf1\x02\x03\x04\x05\x06\x07\x08", 8);
    assert_int_equal(mem_get_be(bytes, 8), 0xf102030405060708);
    mem_put_be(bytes, 2, 0x0a0b0c);
    assert_int_equal(mem_get_be(bytes, 3), 0x0b0c03);
}

static void test_address_of_endpoint(void **state)
{
    static const char *const rows[][2] = {
        {"10.0.0.1:6443", "10.0.0.1"},
        {"[fd00::1]:6443", "fd00::1"},
        {"", ""},
        {"10.0.0.1", ""},
        {"[:", ""},
        {"0123456789012345678901234567890123456789012345678901234567890123456789:1", ""},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        char address[ADDRESS_TEXT_BYTES];
        address_of_endpoint(rows[i][0], address);
        assert_string_equal(address, rows[i][1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_search),
        cmocka_unit_test(test_grow),
        cmocka_unit_test(test_big_endian),
        cmocka_unit_test(test_address_of_endpoint),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
