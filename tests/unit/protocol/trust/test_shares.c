/*
 * A key that is split among members: so many shares give it back, whichever they are; fewer, wrong ones and
 * other people's boxes do not.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/trust/shares.h"

#define PEERS 5

static struct identity *peer[PEERS];
static const uint8_t key[SHARES_KEY_BYTES] = {1, 2, 3, [31] = 255};

static int setup(void **state)
{
    if (sodium_init() < 0)
        return 1;
    for (uint8_t i = 0; i < PEERS; i++)
        if (identity_new(&peer[i], (const uint8_t[IDENTITY_SEED_BYTES]){i, 1}, NULL))
            return 1;
    return 0;
}

static int teardown(void **state)
{
    for (size_t i = 0; i < PEERS; i++)
        identity_free(peer[i]);
    return 0;
}

static void split(struct shares_list *list, size_t count, uint8_t needed)
{
    uint8_t random[SHARES_RANDOM_BYTES];
    memset(list, 0, sizeof *list);
    list->count = count;
    list->needed = needed;
    for (size_t i = 0; i < count; i++) {
        list->holder[i].id = peer[i]->id;
        memcpy(list->holder[i].box_pk, peer[i]->box_pk, BOX_PK_BYTES);
    }
    randombytes_buf(random, sizeof random);
    assert_int_equal(shares_seal(list, key, random, NULL), 0);
}

static void test_any_so_many_give_it(void **state)
{
    static struct shares_list list;
    for (uint8_t needed = 1; needed <= PEERS; needed++) {
        split(&list, PEERS, needed);
        for (unsigned who = 0; who < 1U << PEERS; who++) {
            uint8_t share[PEERS][SHARES_SHARE_BYTES], back[SHARES_KEY_BYTES];
            size_t have = 0;
            if (__builtin_popcount(who) != needed)
                continue;
            for (size_t i = 0; i < PEERS; i++)
                if (who >> i & 1)
                    assert_int_equal(shares_open(peer[i], list.holder[i].box, share[have++]), 0);
            assert_int_equal(shares_join(&list, (const uint8_t(*)[SHARES_SHARE_BYTES])share, back), 0);
            assert_memory_equal(back, key, sizeof key);
            share[needed - 1][SHARES_SHARE_BYTES - 1] ^= 1;
            assert_int_equal(shares_join(&list, (const uint8_t(*)[SHARES_SHARE_BYTES])share, back),
                             KPEER_EAUTH);
        }
    }
}

/* Two shares where three are needed: any key would fit to them. */
static void test_fewer_do_not(void **state)
{
    static struct shares_list list;
    uint8_t share[3][SHARES_SHARE_BYTES], back[SHARES_KEY_BYTES];
    split(&list, PEERS, 3);
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(shares_open(peer[i], list.holder[i].box, share[i]), 0);
    list.needed = 2;
    assert_int_equal(shares_join(&list, (const uint8_t(*)[SHARES_SHARE_BYTES])share, back), KPEER_EAUTH);
    memcpy(share[2], share[1], sizeof share[2]); /* the same one twice */
    list.needed = 3;
    assert_int_equal(shares_join(&list, (const uint8_t(*)[SHARES_SHARE_BYTES])share, back), KPEER_EAUTH);
}

static void test_boxes(void **state)
{
    static struct shares_list list;
    uint8_t share[SHARES_SHARE_BYTES], other[SHARES_SHARE_BYTES] = "something else of that length";
    uint8_t box[SHARES_BOX_BYTES];
    split(&list, 2, 1);
    assert_int_equal(shares_open(peer[0], list.holder[1].box, share), KPEER_EAUTH);
    /* Nobody is made to open what else was boxed to him. */
    assert_int_equal(seal_box(peer[0]->box_pk, (const uint8_t[32]){9}, other, sizeof other, box), 0);
    assert_int_equal(shares_open(peer[0], box, share), KPEER_EAUTH);
    assert_true(sodium_is_zero(share, sizeof share));
}

static void test_the_list_as_bytes(void **state)
{
    static struct shares_list list, back;
    uint8_t *bytes = NULL;
    size_t n = 0;
    split(&list, 3, 2);
    assert_int_equal(shares_encode(&list, &bytes, &n, NULL), 0);
    assert_int_equal(shares_decode(bytes, n, &back, NULL), 0);
    assert_memory_equal(&list, &back, sizeof list);
    assert_int_not_equal(shares_decode(bytes, n - 1, &back, NULL), 0);
    free(bytes);
    list.needed = 4; /* of 3 */
    assert_int_equal(shares_encode(&list, &bytes, &n, NULL), 0);
    assert_int_equal(shares_decode(bytes, n, &back, NULL), KPEER_EINVAL);
    free(bytes);
    list.count = list.needed = SHARES_HOLDERS_MAX;
    assert_int_equal(shares_encode(&list, &bytes, &n, NULL), 0);
    free(bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_any_so_many_give_it),
        cmocka_unit_test(test_fewer_do_not),
        cmocka_unit_test(test_boxes),
        cmocka_unit_test(test_the_list_as_bytes),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
