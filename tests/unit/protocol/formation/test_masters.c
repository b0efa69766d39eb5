/* The list of masters and its proof; who acts, in the cases that one can tell in a few lines. Everything else
 * about that is for sim-masters. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "protocol/formation/acting.h"

#define HOSTS    5
#define LEASE_MS 5000

static struct identity *id[HOSTS]; /* ascending */
static struct master_base base;

static int by_id(const void *a, const void *b)
{
    const struct identity *const *x = a, *const *y = b;
    return peer_id_compare(&(*x)->id, &(*y)->id);
}

static int set_up(void **state)
{
    for (uint8_t i = 0; i < HOSTS; i++) {
        uint8_t seed[IDENTITY_SEED_BYTES] = {(uint8_t)(i + 1)};
        assert_int_equal(identity_new(&id[i], seed, NULL), 0);
    }
    qsort(id, HOSTS, sizeof id[0], by_id);
    base = (struct master_base){.group_id = {1}, .cluster_id = "0123456789abcdef0123456789abcdef"};
    base.master = id[0]->id;
    return 0;
}

static int tear_down(void **state)
{
    for (size_t i = 0; i < HOSTS; i++)
        identity_free(id[i]);
    return 0;
}

static void sign(struct master_change *c, const struct master_list *l, size_t who)
{
    uint8_t text[MASTERS_TEXT_MAX];
    size_t n = masters_text(&base, l, c->term, &c->list, text);
    memcpy(c->signature[c->count].sign_pk, id[who]->sign_pk, SIGN_PK_BYTES);
    identity_sign(id[who], MASTERS_DOMAIN, text, n, c->signature[c->count].sig);
    c->count++;
}

static void test_one_change_at_a_time(void **state)
{
    struct master_list l, next, other;
    masters_first(&base, &l);
    assert_int_equal(l.count, 1);
    assert_false(masters_without(&l, &id[0]->id, &next)); /* the last one stays */
    assert_false(masters_with(&l, &id[0]->id, &next));
    assert_false(masters_wanting(&l, 1, &next) || masters_wanting(&l, 0, &next) ||
                 masters_wanting(&l, 6, &next));
    assert_true(masters_with(&l, &id[2]->id, &next));
    assert_true(masters_follows(&l, &next));
    assert_true(masters_with(&next, &id[1]->id, &other));
    assert_int_equal(masters_index(&other, &id[1]->id), 1);
    assert_true(masters_follows(&next, &other));
    assert_false(masters_follows(&l, &other));
    other.number = 1; /* two at once */
    assert_false(masters_follows(&l, &other));
    next.wanted = 3; /* one more and another number wanted */
    assert_false(masters_follows(&l, &next));
    assert_true(masters_wanting(&l, 3, &next) && masters_follows(&l, &next));
}

/* Lists 1 and 2: id[1] comes, then id[2]. The caller frees. */
static void proof_of_two(uint8_t **out, size_t *n)
{
    struct master_list l;
    uint8_t *first = NULL;
    size_t first_n = 0;
    struct master_change c = {.term = 1};
    masters_first(&base, &l);
    assert_true(masters_with(&l, &id[1]->id, &c.list));
    sign(&c, &l, 0);
    assert_int_equal(masters_append(NULL, 0, &c, &first, &first_n, NULL), 0);
    l = c.list;
    c = (struct master_change){.term = 4};
    assert_true(masters_with(&l, &id[2]->id, &c.list));
    sign(&c, &l, 0);
    assert_int_equal(masters_check(&base, &l, &c, NULL), KPEER_EAUTH); /* one of two is no majority */
    sign(&c, &l, 1);
    assert_int_equal(masters_append(first, first_n, &c, out, n, NULL), 0);
    free(first);
}

static void test_a_proof_is_checked_from_its_beginning(void **state)
{
    struct master_list l, first, fork;
    struct master_base other = base;
    uint8_t *proof = NULL;
    size_t n = 0;
    proof_of_two(&proof, &n);
    assert_int_equal(masters_read(&base, proof, n, &l, NULL), 0);
    assert_int_equal(l.number, 2);
    assert_int_equal(l.count, 3);
    assert_true(masters_goes_on(proof, n, &l));
    masters_first(&base, &first);
    assert_true(masters_goes_on(proof, n, &first));
    assert_true(masters_with(&first, &id[3]->id, &fork));
    assert_false(masters_goes_on(proof, n, &fork));
    assert_true(masters_with(&l, &id[3]->id, &fork));
    assert_false(masters_goes_on(proof, n, &fork)); /* not so far */
    other.succession = 1;                           /* a backup was restored since */
    assert_int_equal(masters_read(&other, proof, n, &l, NULL), KPEER_EAUTH);
    other = base;
    other.master = id[3]->id;
    assert_true(masters_read(&other, proof, n, &l, NULL) < 0);
    for (size_t bit = 0; bit < 8 * n; bit++) {
        proof[bit / 8] ^= (uint8_t)(1 << bit % 8);
        assert_true(masters_read(&base, proof, n, &l, NULL) < 0);
        proof[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    for (size_t cut = 1; cut < n; cut++)
        assert_true(masters_read(&base, proof, cut, &l, NULL) < 0);
    assert_int_equal(l.number, 2); /* set on success alone */
    assert_int_equal(masters_read(&base, NULL, 0, &l, NULL), 0);
    assert_int_equal(l.number, 0);
    free(proof);
}

static void test_a_signature_counts_once(void **state)
{
    struct master_list l;
    struct master_change c = {.term = 1};
    masters_first(&base, &l);
    assert_true(masters_with(&l, &id[1]->id, &c.list));
    l = c.list;
    c = (struct master_change){.term = 1};
    assert_true(masters_with(&l, &id[2]->id, &c.list));
    sign(&c, &l, 0);
    sign(&c, &l, 0);
    assert_int_equal(masters_check(&base, &l, &c, NULL), KPEER_EAUTH);
    c.count = 1;
    sign(&c, &l, 3); /* who is no member */
    assert_int_equal(masters_check(&base, &l, &c, NULL), KPEER_EAUTH);
}

static void test_there_is_room_for_many_changes(void **state)
{
    struct master_list l;
    uint8_t *proof = NULL, *more = NULL;
    size_t n = 0, changes = 0;
    masters_first(&base, &l);
    for (;; changes++) { /* the largest lists, signed by all that a majority needs */
        struct master_change c = {.term = changes + 1};
        if (l.count < MASTERS_WANTED_MAX)
            assert_true(masters_with(&l, &id[l.count]->id, &c.list));
        else
            assert_true(masters_wanting(&l, l.wanted == 5 ? 3 : 5, &c.list));
        for (size_t i = 0; i < masters_majority(&l); i++)
            sign(&c, &l, i);
        int rc = masters_append(proof, n, &c, &more, &n, NULL);
        if (rc) {
            assert_int_equal(rc, KPEER_ELIMIT);
            break;
        }
        free(proof);
        proof = more;
        l = c.list;
    }
    assert_in_range(changes, 80, 400);
    free(proof);
}

static struct acting_input input(size_t me, const struct master_list *l, uint64_t now_ms)
{
    struct acting_input in = {.now_ms = now_ms, .lease_ms = LEASE_MS, .me = id[me], .base = &base, .list = l};
    for (size_t i = 0; i < l->count; i++)
        in.peer[i] = (struct acting_peer){.alive = true, .sign_pk = id[i]->sign_pk};
    return in;
}

static void test_one_master_acts_without_votes(void **state)
{
    struct acting a = {0};
    struct master_list l, next;
    struct master_change c;
    masters_first(&base, &l);
    struct acting_input in = input(0, &l, 1000);
    in.peer[0].ballot = &a.mine;
    assert_int_equal(acting_tick(&a, &in), 0);
    assert_true(acting_acts(&a, &in));
    assert_true(acting_wake(&a, &in) == UINT64_MAX);
    assert_false(acting_decided(&in, &c));
    assert_true(masters_with(&l, &id[1]->id, &next));
    assert_int_equal(acting_propose(&a, &in, &next), 0);
    assert_false(acting_acts(&a, &in)); /* until it is decided, which is at once */
    assert_true(acting_decided(&in, &c));
    assert_int_equal(masters_check(&base, &l, &c, NULL), 0);
    struct acting other = {0};
    in = input(1, &l, 1000);
    assert_false(acting_acts(&other, &in));
}

static void test_two_masters_need_each_other(void **state)
{
    struct acting a = {0}, b = {0};
    struct master_list l, first;
    masters_first(&base, &first);
    assert_true(masters_with(&first, &id[1]->id, &l));
    a.mine.accepted_term = 1; /* it proposed this list */
    acting_move(&a, &base, &l, 1000, LEASE_MS);
    acting_move(&b, &base, &l, 1000, LEASE_MS);
    struct acting_input in = input(0, &l, 1000);
    assert_true(acting_tick(&a, &in) & ACTING_PROMISED); /* it stands at once */
    assert_false(acting_acts(&a, &in));
    struct acting_input at_b = input(1, &l, 1010);
    at_b.peer[0].ballot = &a.mine;
    at_b.peer[1].ballot = &b.mine;
    assert_true(acting_tick(&b, &at_b) & ACTING_PROMISED);
    assert_true(peer_id_equal(&b.mine.vote, &id[0]->id));
    in.now_ms = 1020;
    in.peer[1].ballot = &b.mine;
    assert_true(acting_tick(&a, &in) & ACTING_ELECTED);
    assert_true(acting_acts(&a, &in));
    assert_true(peer_id_equal(acting_leader(&at_b), &id[0]->id));
    in.now_ms = 1000 + LEASE_MS; /* nobody renewed it */
    assert_false(acting_acts(&a, &in));
    assert_true(acting_tick(&a, &in) & ACTING_LOST);
}

static void test_ballots_round_trip(void **state)
{
    struct master_ballot b = {.succession = 1, .number = 2, .term = 7, .vote = {{3}}}, back;
    uint8_t bytes[1024];
    struct pack_writer w;
    for (int accepted = 0; accepted < 2; accepted++) {
        if (accepted) {
            b.accepted_term = 6;
            b.next = (struct master_list){.number = 3, .wanted = 3, .count = 1, .member = {{{3}}}};
        }
        pack_writer_into(&w, bytes, sizeof bytes);
        schema_put(&w, &master_ballot_schema, &b);
        assert_int_equal(pack_writer_end(&w, NULL), 0);
        assert_int_equal(schema_decode(&master_ballot_schema, bytes, w.used, &back, NULL), 0);
        assert_memory_equal(&b, &back, sizeof b);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_change_at_a_time),
        cmocka_unit_test(test_a_proof_is_checked_from_its_beginning),
        cmocka_unit_test(test_a_signature_counts_once),
        cmocka_unit_test(test_there_is_room_for_many_changes),
        cmocka_unit_test(test_one_master_acts_without_votes),
        cmocka_unit_test(test_two_masters_need_each_other),
        cmocka_unit_test(test_ballots_round_trip),
    };
    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, set_up, tear_down);
}
