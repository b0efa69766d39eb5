#include "protocol/formation/acting.h"

#include <string.h>

#include "protocol/base/fault.h"
#include "protocol/base/wake.h"

#define STAND_TIMEOUT_MS 1500

/* ---- what others said ---- */

/* The ballot of a member of the list, if it is about this list. */
static const struct master_ballot *ballot_of(const struct acting_input *in, size_t i)
{
    const struct master_ballot *b = in->peer[i].ballot;
    return b && b->succession == in->base->succession && b->number == in->list->number ? b : NULL;
}

static bool is_vote(const struct master_ballot *b, uint64_t term, const struct peer_id *id)
{
    return b && b->term == term && peer_id_equal(&b->vote, id);
}

static size_t count_votes(const struct acting_input *in, uint64_t term, const struct peer_id *id)
{
    size_t votes = 0;
    for (size_t i = 0; i < in->list->count; i++)
        votes += is_vote(ballot_of(in, i), term, id);
    return votes;
}

const struct peer_id *acting_leader(const struct acting_input *in)
{
    const struct peer_id *leader = NULL;
    uint64_t term = 0;
    if (in->list->number == 0)
        return &in->list->member[0];
    for (size_t i = 0; i < in->list->count; i++) {
        const struct master_ballot *b = ballot_of(in, i);
        const struct peer_id *id = &in->list->member[i];
        if (!b || b->term <= term || !peer_id_equal(&b->vote, id) ||
            count_votes(in, b->term, id) < masters_majority(in->list))
            continue;
        term = b->term;
        leader = id;
    }
    return leader;
}

/* ---- leases and votes ---- */

static bool leased_to_other(const struct acting *a, const struct peer_id *id, uint64_t now_ms)
{
    return now_ms < a->grant_until_ms && !peer_id_equal(&a->granted_to, id) &&
           !FAULT(MASTERS_LEASE_NOT_HONOURED);
}

/* A candidate that does not lead yet is bound to itself alone, and may give up for one of a later term. */
static bool is_bound(const struct acting *a, const struct peer_id *id, uint64_t now_ms)
{
    return leased_to_other(a, id, now_ms) && (a->leading || !a->standing);
}

static void grant_lease(struct acting *a, const struct peer_id *id, uint64_t until_ms)
{
    a->granted_to = *id;
    a->grant_until_ms = until_ms;
}

/* Counted from before we asked, and a little short, for clocks that drift. */
static uint64_t lease_end(uint64_t asked_ms, uint64_t lease_ms)
{
    return asked_ms + lease_ms - lease_ms / 10;
}

void acting_start(struct acting *a, const struct identity *me, uint64_t now_ms, uint64_t lease_ms)
{
    a->since_ms = a->not_before_ms = now_ms;
    if (peer_id_is_zero(&a->mine.vote) || FAULT(MASTERS_LEASE_FORGOTTEN))
        return;
    grant_lease(a, &a->mine.vote, now_ms + lease_ms);
    if (peer_id_equal(&a->mine.vote, &me->id))
        a->not_before_ms = now_ms + lease_ms; /* what the last start had begun may still run */
}

/* Nobody acts under the list before any more, so leases from then bind nobody. Who led stands at once, and
 * the cluster has somebody who acts again within milliseconds. */
void acting_move(struct acting *a, const struct master_base *base, const struct master_list *l,
                 uint64_t now_ms, uint64_t lease_ms)
{
    bool led = a->leading || (l->number == 1 && a->mine.accepted_term); /* list 0 has one member */
    a->standing = a->leading = false;
    a->since_ms = led ? now_ms : now_ms + lease_ms / 4;
    a->not_before_ms = 0;
    a->grant_until_ms = 0;
    a->mine.succession = base->succession;
    a->mine.number = l->number;
    a->mine.vote = (struct peer_id){{0}}; /* else it would look like a candidacy under this list */
    a->mine.accepted_term = 0;
    memset(&a->mine.next, 0, sizeof a->mine.next);
    memset(a->mine.sig, 0, sizeof a->mine.sig);
}

static void sign_accept(struct acting *a, const struct acting_input *in)
{
    uint8_t text[MASTERS_TEXT_MAX];
    size_t n = masters_text(in->base, in->list, a->mine.accepted_term, &a->mine.next, text);
    identity_sign(in->me, MASTERS_DOMAIN, text, n, a->mine.sig);
}

static void accept_list(struct acting *a, const struct acting_input *in, const struct master_list *next)
{
    a->mine.accepted_term = a->mine.term;
    a->mine.next = *next;
    sign_accept(a, in);
}

static uint32_t give_vote(struct acting *a, const struct peer_id *id, uint64_t term)
{
    uint32_t lost = a->leading ? ACTING_LOST : 0;
    a->standing = a->leading = false;
    a->mine.term = term;
    a->mine.vote = *id;
    return ACTING_PROMISED | lost;
}

/* What a leader proposed in its own term; accepting it is also promising that term. */
static uint32_t accept_from(struct acting *a, const struct acting_input *in, const struct peer_id *id,
                            const struct master_ballot *b)
{
    const struct master_ballot *mine = &a->mine;
    if (!b->accepted_term || b->accepted_term != b->term || b->term < mine->term ||
        (b->term == mine->term && !peer_id_equal(&mine->vote, id)) || mine->accepted_term >= b->term ||
        is_bound(a, id, in->now_ms) || !masters_follows(in->list, &b->next))
        return 0;
    uint32_t done = give_vote(a, id, b->term);
    accept_list(a, in, &b->next);
    return done;
}

static uint32_t vote_for(struct acting *a, const struct acting_input *in, const struct peer_id *id,
                         const struct master_ballot *b)
{
    if (b->term <= a->mine.term || is_bound(a, id, in->now_ms))
        return 0;
    uint32_t done = give_vote(a, id, b->term);
    grant_lease(a, id, in->now_ms + in->lease_ms);
    return done;
}

/* Whoever had our vote says that it does not lead, and cannot in that term again. Without this, voters of
 * two candidates hold each other up for a whole lease, and again whenever one of them tries anew. */
static void release_grant(struct acting *a, const struct acting_input *in)
{
    int who = masters_index(in->list, &a->granted_to);
    const struct master_ballot *b = who < 0 ? NULL : ballot_of(in, (size_t)who);
    if (b && !peer_id_equal(&a->granted_to, &in->me->id) && b->term >= a->mine.term &&
        !peer_id_equal(&b->vote, &a->granted_to) && a->grant_until_ms > in->now_ms)
        a->grant_until_ms = in->now_ms;
}

static uint32_t answer_candidates(struct acting *a, const struct acting_input *in)
{
    uint32_t done = 0;
    release_grant(a, in);
    for (size_t i = 0; i < in->list->count; i++) {
        const struct peer_id *id = &in->list->member[i];
        const struct master_ballot *b = ballot_of(in, i);
        if (!b || peer_id_equal(id, &in->me->id) || !peer_id_equal(&b->vote, id))
            continue;
        done |= accept_from(a, in, id, b);
        done |= vote_for(a, in, id, b);
    }
    return done;
}

/* ---- standing ---- */

/* The founder first, then in the order of the list. */
static uint64_t place_of(const struct acting_input *in)
{
    int me = masters_index(in->list, &in->me->id), founder = masters_index(in->list, &in->base->master);
    uint64_t place = 0;
    for (int i = 0; i < in->list->count; i++)
        place += i != me && in->peer[i].alive && me != founder && (i < me || i == founder);
    return place;
}

static uint64_t stand_time(const struct acting *a, const struct acting_input *in)
{
    uint64_t at = a->since_ms > a->not_before_ms ? a->since_ms : a->not_before_ms;
    if (a->grant_until_ms > at && !peer_id_equal(&a->granted_to, &in->me->id))
        at = a->grant_until_ms;
    return at + place_of(in) * (in->lease_ms / 2);
}

/* Somebody has seen a later term, and stands in none himself: this candidacy cannot win. */
static bool is_outbid(const struct acting *a, const struct acting_input *in)
{
    for (size_t i = 0; i < in->list->count; i++) {
        const struct master_ballot *b = ballot_of(in, i);
        if (b && b->term > a->mine.term && !peer_id_equal(&b->vote, &in->list->member[i]))
            return true;
    }
    return false;
}

/* Says so, which frees the voters. Pauses differ by member, so that two who stood at once do not do so
 * again. */
static uint32_t stand_down(struct acting *a, const struct acting_input *in)
{
    uint64_t me = (uint64_t)masters_index(in->list, &in->me->id);
    a->standing = false;
    a->not_before_ms = in->now_ms + (1 + me) * in->lease_ms / 8;
    a->grant_until_ms = in->now_ms; /* only our own vote hangs on it: another may have it now */
    a->mine.vote = (struct peer_id){{0}};
    return ACTING_PROMISED;
}

static uint32_t stand_for_election(struct acting *a, const struct acting_input *in)
{
    uint64_t term = a->mine.term;
    if (a->standing && !a->leading && is_outbid(a, in))
        return stand_down(a, in);
    if (a->standing || a->leading || in->now_ms < stand_time(a, in))
        return 0;
    for (size_t i = 0; i < in->list->count; i++) {
        const struct master_ballot *b = ballot_of(in, i);
        if (b && b->term > term)
            term = b->term;
    }
    if (term == UINT64_MAX)
        return 0;
    a->mine.term = term + 1;
    a->mine.vote = in->me->id;
    a->standing = true;
    a->stand_ms = in->now_ms;
    grant_lease(a, &in->me->id, in->now_ms + in->lease_ms);
    return ACTING_PROMISED;
}

/* The accepted list of the highest term among our voters; NULL: they accepted none. */
static const struct master_ballot *best_accepted(const struct acting *a, const struct acting_input *in)
{
    const struct master_ballot *best = a->mine.accepted_term ? &a->mine : NULL;
    for (size_t i = 0; i < in->list->count; i++) {
        const struct master_ballot *b = ballot_of(in, i);
        if (is_vote(b, a->mine.term, &in->me->id) && b->accepted_term &&
            (!best || b->accepted_term > best->accepted_term))
            best = b;
    }
    return FAULT(MASTERS_NOT_CARRIED) ? NULL : best;
}

/* Ourselves among them: our own ballot in the input may be that of a moment ago. */
static size_t votes_for_us(const struct acting *a, const struct acting_input *in)
{
    size_t votes = 1;
    for (size_t i = 0; i < in->list->count; i++)
        votes += !peer_id_equal(&in->list->member[i], &in->me->id) &&
                 is_vote(ballot_of(in, i), a->mine.term, &in->me->id);
    return votes;
}

static uint32_t take_votes(struct acting *a, const struct acting_input *in)
{
    if (!a->standing || a->leading)
        return 0;
    if (votes_for_us(a, in) < masters_majority(in->list))
        return in->now_ms < a->stand_ms + STAND_TIMEOUT_MS ? 0 : stand_down(a, in);
    const struct master_ballot *best = best_accepted(a, in);
    a->leading = true;
    /* Who is alone needs nobody's grant, however long this host stands still. */
    a->lease_until_ms = masters_majority(in->list) == 1 ? UINT64_MAX : lease_end(a->stand_ms, in->lease_ms);
    a->round = 0;
    a->ask_ms = in->now_ms;
    memset(a->granted, 0, sizeof a->granted);
    if (!best)
        return ACTING_ELECTED;
    struct master_list next = best->next;
    accept_list(a, in, &next);
    return ACTING_ELECTED | ACTING_PROMISED;
}

/* ---- the lease of the one that acts ---- */

static void count_grant(struct acting *a, const struct master_list *l, size_t who, uint64_t round,
                        uint64_t lease_ms)
{
    size_t n = 0;
    if (a->granted[who] < round)
        a->granted[who] = round;
    for (size_t i = 0; i < l->count; i++)
        n += a->granted[i] >= round;
    uint64_t until = lease_end(a->round_sent_ms[round % ACTING_ROUNDS], lease_ms);
    if (n >= masters_majority(l) && until > a->lease_until_ms)
        a->lease_until_ms = until;
}

static uint32_t keep_lease(struct acting *a, const struct acting_input *in)
{
    if (!a->leading)
        return 0;
    if (in->now_ms >= a->lease_until_ms) {
        a->leading = a->standing = false;
        a->not_before_ms = in->now_ms + in->lease_ms / 2;
        return ACTING_LOST;
    }
    if (in->now_ms < a->ask_ms)
        return 0;
    a->round++;
    a->round_sent_ms[a->round % ACTING_ROUNDS] = in->now_ms;
    a->ask_ms = in->now_ms + in->lease_ms / 4;
    grant_lease(a, &in->me->id, in->now_ms + in->lease_ms);
    count_grant(a, in->list, (size_t)masters_index(in->list, &in->me->id), a->round, in->lease_ms);
    return ACTING_ASK_LEASE;
}

bool acting_lease_asked(struct acting *a, const struct peer_id *from, uint32_t number, uint64_t term,
                        uint64_t now_ms, uint64_t lease_ms)
{
    if (number != a->mine.number || term != a->mine.term || !peer_id_equal(&a->mine.vote, from) ||
        leased_to_other(a, from, now_ms))
        return false;
    grant_lease(a, from, now_ms + lease_ms);
    return true;
}

void acting_lease_granted(struct acting *a, const struct master_list *l, const struct peer_id *from,
                          uint32_t number, uint64_t term, uint64_t round, uint64_t lease_ms)
{
    int who = masters_index(l, from);
    if (who >= 0 && a->leading && number == a->mine.number && term == a->mine.term && round <= a->round &&
        round + ACTING_ROUNDS > a->round)
        count_grant(a, l, (size_t)who, round, lease_ms);
}

/* ---- the tick ---- */

static bool may_vote(const struct acting *a, const struct acting_input *in)
{
    return in->list->number > 0 && masters_index(in->list, &in->me->id) >= 0 &&
           a->mine.number == in->list->number && a->mine.succession == in->base->succession;
}

uint32_t acting_tick(struct acting *a, const struct acting_input *in)
{
    if (!may_vote(a, in))
        return 0;
    uint32_t done = keep_lease(a, in);
    done |= answer_candidates(a, in);
    done |= stand_for_election(a, in);
    done |= take_votes(a, in);
    return done;
}

uint64_t acting_wake(const struct acting *a, const struct acting_input *in)
{
    uint64_t at = UINT64_MAX;
    if (!may_vote(a, in))
        return at;
    wake_at(&at, a->grant_until_ms, in->now_ms);
    if (a->leading) {
        wake_at(&at, a->ask_ms, in->now_ms);
        wake_at(&at, a->lease_until_ms, in->now_ms);
    } else if (a->standing) {
        wake_at(&at, a->stand_ms + STAND_TIMEOUT_MS, in->now_ms);
    } else {
        wake_at(&at, stand_time(a, in), in->now_ms);
    }
    return at;
}

/* ---- deciding ---- */

/* While a list is proposed and not decided nobody acts: it may be decided without this host's hearing of it.
 */
bool acting_acts(const struct acting *a, const struct acting_input *in)
{
    if (a->mine.accepted_term && !FAULT(MASTERS_ACT_MEANWHILE))
        return false;
    if (in->list->number == 0)
        return peer_id_equal(&in->list->member[0], &in->me->id);
    return may_vote(a, in) && a->leading && in->now_ms < a->lease_until_ms;
}

int acting_propose(struct acting *a, const struct acting_input *in, const struct master_list *next)
{
    if (!acting_acts(a, in) || a->mine.accepted_term || !masters_follows(in->list, next))
        return KPEER_ESTATE;
    if (in->list->number == 0) {
        a->mine.succession = in->base->succession;
        a->mine.number = 0;
        a->mine.term++;
        a->mine.vote = in->me->id;
    }
    accept_list(a, in, next);
    return 0;
}

static bool accepts_same(const struct master_ballot *b, const struct master_ballot *ref)
{
    return b && b->succession == ref->succession && b->number == ref->number &&
           b->accepted_term == ref->accepted_term && masters_equal(&b->next, &ref->next);
}

static bool gather_signatures(const struct acting_input *in, const struct master_ballot *ref,
                              struct master_change *out)
{
    uint8_t text[MASTERS_TEXT_MAX];
    size_t n = masters_text(in->base, in->list, ref->accepted_term, &ref->next, text);
    *out = (struct master_change){.list = ref->next, .term = ref->accepted_term};
    size_t enough = masters_majority(in->list) - FAULT(MASTERS_HALF_DECIDE);
    for (size_t i = 0; i < in->list->count && out->count < enough; i++) {
        const struct master_ballot *b = ballot_of(in, i);
        const uint8_t *pk = in->peer[i].sign_pk;
        if (!accepts_same(b, ref) || !pk || !identity_verify(pk, MASTERS_DOMAIN, text, n, b->sig))
            continue;
        memcpy(out->signature[out->count].sign_pk, pk, SIGN_PK_BYTES);
        memcpy(out->signature[out->count].sig, b->sig, SIGNATURE_BYTES);
        out->count++;
    }
    return out->count == enough;
}

bool acting_decided(const struct acting_input *in, struct master_change *out)
{
    for (size_t i = 0; i < in->list->count; i++) {
        const struct master_ballot *ref = ballot_of(in, i);
        size_t same = 0;
        if (!ref || !ref->accepted_term)
            continue;
        for (size_t k = 0; k < in->list->count; k++)
            same += accepts_same(ballot_of(in, k), ref);
        if (same >= masters_majority(in->list) - FAULT(MASTERS_HALF_DECIDE) &&
            gather_signatures(in, ref, out))
            return true;
    }
    return false;
}

/* ---- the ballot ---- */

static const char *finish_ballot(void *value)
{
    struct master_ballot *b = value;
    b->next.number = b->accepted_term ? b->number + 1 : 0;
    return b->accepted_term > b->term ? "ballot that contradicts itself" : NULL;
}

static const struct schema_field ballot_fields[] = {
    SCHEMA_FIELD(master_ballot, succession),
    SCHEMA_FIELD(master_ballot, number, .max = UINT32_MAX - 1),
    SCHEMA_FIELD(master_ballot, term),
    SCHEMA_FIELD(master_ballot, vote.b),
    SCHEMA_FIELD(master_ballot, accepted_term),
    SCHEMA_FIELD(master_ballot, next, .schema = &master_list_schema,
                 .only_if = SCHEMA_AT(master_ballot, accepted_term)),
    SCHEMA_FIELD(master_ballot, sig),
};
const struct schema master_ballot_schema =
    SCHEMA(master_ballot, ballot_fields, .depth = 3, .fields_max = 32, .finish = finish_ballot);
