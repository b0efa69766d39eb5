#include "protocol/formation/record.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/fault.h"
#include "protocol/base/mem.h"

void electorate_id(const struct electorate *set, uint8_t out[static SET_ID_BYTES])
{
    crypto_generichash_state st;
    uint8_t number[4];
    mem_put_be(number, sizeof number, set->number);
    crypto_generichash_init(&st, NULL, 0, SET_ID_BYTES);
    crypto_generichash_update(&st, number, sizeof number);
    crypto_generichash_update(&st, (const unsigned char *)set->member, set->count * sizeof set->member[0]);
    crypto_generichash_final(&st, out, SET_ID_BYTES);
}

int electorate_index(const struct electorate *set, const struct peer_id *id)
{
    size_t at;
    return mem_search(id, set->member, set->count, sizeof *id, peer_id_order, &at) ? (int)at : -1;
}

bool electorate_equal(const struct electorate *a, const struct electorate *b)
{
    return a->number == b->number && a->count == b->count &&
           memcmp(a->member, b->member, a->count * sizeof a->member[0]) == 0;
}

size_t electorate_majority(const struct electorate *set)
{
    return set->count / 2u + 1;
}

/* Members must be in strictly ascending order, so that one set has one encoding and one id. */
static const char *check_electorate(void *value)
{
    const struct electorate *set = value;
    for (size_t i = 1; i < set->count; i++)
        if (peer_id_compare(&set->member[i - 1], &set->member[i]) >= 0)
            return "electorate out of order";
    return NULL;
}

static const struct schema_field electorate_fields[] = {
    SCHEMA_FIELD(electorate, number),
    SCHEMA_PACKED(electorate, member, count, .least = 1),
};
const struct schema electorate_schema = SCHEMA(electorate, electorate_fields, .finish = check_electorate);

static const struct schema_field record_fields[] = {
    SCHEMA_FIELD(record, cluster_id), SCHEMA_FIELD(record, endpoint),
    SCHEMA_FIELD(record, ca_hash),    SCHEMA_FIELD(record, kubernetes_version),
    SCHEMA_FIELD(record, pod_cidr),   SCHEMA_FIELD(record, service_cidr),
    SCHEMA_FIELD(record, founder.b),  SCHEMA_FIELD(record, founder_name),
    SCHEMA_FIELD(record, term),
};
const struct schema record_schema = SCHEMA(record, record_fields);

bool record_equal(const struct record *a, const struct record *b)
{
    return strcmp(a->cluster_id, b->cluster_id) == 0 && strcmp(a->endpoint, b->endpoint) == 0 &&
           strcmp(a->ca_hash, b->ca_hash) == 0 && strcmp(a->kubernetes_version, b->kubernetes_version) == 0 &&
           strcmp(a->pod_cidr, b->pod_cidr) == 0 && strcmp(a->service_cidr, b->service_cidr) == 0 &&
           peer_id_equal(&a->founder, &b->founder) && strcmp(a->founder_name, b->founder_name) == 0 &&
           a->term == b->term;
}

void record_hash(const struct record *r, uint8_t out[static 32])
{
    uint8_t bytes[1024]; /* every field is bounded: their sum is well below */
    crypto_generichash(out, 32, bytes, schema_encode_into(&record_schema, r, bytes, sizeof bytes), NULL, 0);
}

void record_accept_text(const uint8_t group_id[static GROUP_ID_BYTES],
                        const uint8_t set_id[static SET_ID_BYTES], uint64_t term, const struct record *r,
                        uint8_t out[static ACCEPT_TEXT_BYTES])
{
    memcpy(out, group_id, GROUP_ID_BYTES);
    out += GROUP_ID_BYTES;
    memcpy(out, set_id, SET_ID_BYTES);
    out += SET_ID_BYTES;
    mem_put_be(out, 8, term);
    record_hash(r, out + 8);
}

static const char *check_signers(void *value)
{
    const struct committed *c = value;
    for (size_t i = 0; i < c->signature_count; i++)
        if (c->signature[i].member >= c->set.count ||
            (i > 0 && c->signature[i].member <= c->signature[i - 1].member))
            return "signatures out of order";
    return NULL;
}

static const struct schema_field signature_fields[] = {
    SCHEMA_FIELD(commit_signature, member),
    SCHEMA_FIELD(commit_signature, sign_pk),
    SCHEMA_FIELD(commit_signature, sig),
};
static const struct schema signature_schema = SCHEMA(commit_signature, signature_fields);

static const struct schema_field committed_fields[] = {
    SCHEMA_VERSION(1),
    SCHEMA_FIELD(committed, group_id),
    SCHEMA_FIELD(committed, term),
    SCHEMA_FIELD(committed, record, .schema = &record_schema),
    SCHEMA_FIELD(committed, set, .schema = &electorate_schema),
    SCHEMA_LIST(committed, signature, signature_count, .least = 1, .schema = &signature_schema),
};
static const struct schema committed_schema =
    SCHEMA(committed, committed_fields, .depth = 4, .finish = check_signers);

int committed_encode(const struct committed *c, uint8_t **out, size_t *out_bytes, struct err *err)
{
    return schema_encode(&committed_schema, c, STEP_RECORD_MAX, out, out_bytes, err);
}

/* Every signature must be right, not just enough of them: a record with a false one was tampered with. */
int committed_verify(const struct committed *c, struct err *err)
{
    uint8_t set_id[SET_ID_BYTES], text[ACCEPT_TEXT_BYTES];
    if (c->signature_count < electorate_majority(&c->set) - FAULT(HALF_COMMITS))
        return err_set(err, KPEER_EAUTH, "the record is signed by %u of %u peers, which is not a majority",
                       c->signature_count, c->set.count);
    electorate_id(&c->set, set_id);
    record_accept_text(c->group_id, set_id, c->term, &c->record, text);
    for (size_t i = 0; i < c->signature_count; i++) {
        const struct commit_signature *s = &c->signature[i];
        struct peer_id id;
        identity_id_of(s->sign_pk, &id);
        if (!peer_id_equal(&id, &c->set.member[s->member]))
            return err_set(err, KPEER_EAUTH, "the record carries a key that is not of its electorate");
        if (!identity_verify(s->sign_pk, ACCEPT_DOMAIN, text, sizeof text, s->sig))
            return err_set(err, KPEER_EAUTH, "the record carries a signature that does not verify");
    }
    return 0;
}

int committed_read(const uint8_t *bytes, size_t n, struct committed *c, struct err *err)
{
    return schema_decode(&committed_schema, bytes, n, c, err);
}

int committed_decode(const uint8_t *bytes, size_t n, struct committed *c, struct err *err)
{
    int rc = committed_read(bytes, n, c, err);
    return rc ? rc : committed_verify(c, err);
}

int record_verify(const uint8_t *bytes, size_t n, struct record *out, struct err *err)
{
    cleanup_free struct committed *c = malloc(sizeof *c);
    if (!c)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    int rc = committed_decode(bytes, n, c, err);
    if (rc == 0)
        *out = c->record;
    return rc;
}
