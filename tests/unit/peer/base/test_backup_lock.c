/* The lock of a backup's file: who has the words has the key. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "peer/base/backup_lock.h"

static const uint8_t key[BACKUP_LOCK_KEY_BYTES] = {1, 2, 3};

static void test_a_code_as_people_type_it(void **state)
{
    char code[BACKUP_CODE_BYTES], typed[64] = " ";
    uint8_t lock[BACKUP_LOCK_BYTES], got[BACKUP_LOCK_KEY_BYTES];
    size_t n = 1;
    backup_lock_code(code);
    assert_int_equal(strlen(code), 24);
    assert_int_equal(backup_lock_close(BACKUP_CODE, code, key, lock, NULL), 0);
    assert_int_equal(backup_lock_of(lock), BACKUP_CODE);
    for (const char *c = code; *c; c++)
        if (*c != '-')
            typed[n++] = *c >= 'a' && *c <= 'z' ? (char)(*c - 'a' + 'A') : *c == '0' ? 'O' : *c;
    assert_int_equal(backup_lock_open(lock, typed, got, NULL), 0);
    assert_memory_equal(got, key, sizeof key);
    code[0] = code[0] == 'a' ? 'b' : 'a';
    assert_int_equal(backup_lock_open(lock, code, got, NULL), KPEER_EAUTH);
}

static void test_a_passphrase_is_taken_as_it_is(void **state)
{
    uint8_t lock[BACKUP_LOCK_BYTES], got[BACKUP_LOCK_KEY_BYTES];
    assert_int_equal(backup_lock_close(BACKUP_PASSPHRASE, "Five words of mine", key, lock, NULL), 0);
    assert_int_equal(backup_lock_open(lock, "five words of mine", got, NULL), KPEER_EAUTH);
    assert_int_equal(backup_lock_open(lock, "Five words of mine", got, NULL), 0);
    assert_memory_equal(got, key, sizeof key);
}

static void test_other_files_have_no_lock(void **state)
{
    uint8_t lock[BACKUP_LOCK_BYTES] = "KPEERBAK\1";
    assert_int_equal(backup_lock_of(lock), BACKUP_UNLOCKED);
    memset(lock, 0xff, sizeof lock);
    assert_int_equal(backup_lock_of(lock), BACKUP_UNLOCKED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_code_as_people_type_it),
                                       cmocka_unit_test(test_a_passphrase_is_taken_as_it_is),
                                       cmocka_unit_test(test_other_files_have_no_lock)};
    return sodium_init() < 0 || cmocka_run_group_tests(tests, NULL, NULL);
}
