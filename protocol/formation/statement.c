#include "protocol/formation/statement.h"

#include <stddef.h>
#include <string.h>

#include "protocol/base/mem.h"

#define STATEMENT_DOMAIN "kpeer statement 1"

/* What a further statement is about is for its reader to judge. */
static const char *check_subject(void *value)
{
    const struct statement *s = value;
    bool fits = s->kind >= STATEMENT_FURTHER ||
                (s->kind <= STATEMENT_KEY && (s->kind >= STATEMENT_GRANT) != peer_id_is_zero(&s->subject));
    return fits ? NULL : "kind and subject do not go together";
}

static const struct schema_field statement_fields[] = {
    SCHEMA_FIELD(statement, kind, .min = STATEMENT_PROFILE, .max = STATEMENT_KIND_MAX),
    SCHEMA_FIELD(statement, sign_pk),
    SCHEMA_FIELD(statement, subject.b),
    SCHEMA_FIELD(statement, version),
    SCHEMA_BLOB(statement, payload, payload_bytes, STATEMENT_PAYLOAD_MAX, .least = 1),
    SCHEMA_BLOB(statement, signature, signature_bytes, SIGNATURE_BYTES, .least = SIGNATURE_BYTES),
};
static const struct schema statement_schema = SCHEMA(statement, statement_fields, .finish = check_subject);

/* The signature covers the group too: the same key may serve in two groups. */
static int signed_text(const uint8_t *group_id, const struct statement *s, uint8_t **out, size_t *n)
{
    struct pack_writer w;
    pack_writer_init(&w, STATEMENT_WIRE_MAX);
    pack_put_array(&w, 5);
    pack_put_bin(&w, group_id, GROUP_ID_BYTES);
    pack_put_uint(&w, s->kind);
    pack_put_bin(&w, s->subject.b, sizeof s->subject.b);
    pack_put_uint(&w, s->version);
    pack_put_bin(&w, s->payload, s->payload_bytes);
    return pack_writer_take(&w, out, n, NULL);
}

int statement_encode(const struct identity *me, const uint8_t group_id[static GROUP_ID_BYTES],
                     enum statement_kind kind, const struct peer_id *subject, uint64_t version,
                     const uint8_t *payload, size_t payload_bytes, uint8_t **out, size_t *out_bytes,
                     struct err *err)
{
    struct statement s = {
        .kind = kind, .version = version, .payload = payload, .payload_bytes = payload_bytes};
    cleanup_free uint8_t *text = NULL;
    size_t n = 0;
    uint8_t sig[SIGNATURE_BYTES];
    if (subject)
        s.subject = *subject;
    int rc = signed_text(group_id, &s, &text, &n);
    if (rc)
        return err_set(err, rc, "statement cannot be encoded");
    identity_sign(me, STATEMENT_DOMAIN, text, n, sig);
    memcpy(s.sign_pk, me->sign_pk, sizeof s.sign_pk);
    s.signature = sig;
    s.signature_bytes = sizeof sig;
    return schema_encode(&statement_schema, &s, STATEMENT_WIRE_MAX, out, out_bytes, err);
}

int statement_verify(const struct statement *s, const uint8_t group_id[static GROUP_ID_BYTES],
                     struct err *err)
{
    cleanup_free uint8_t *text = NULL;
    size_t text_bytes = 0;
    int rc = signed_text(group_id, s, &text, &text_bytes);
    if (rc)
        return err_set(err, rc, "statement cannot be checked");
    if (!identity_verify(s->sign_pk, STATEMENT_DOMAIN, text, text_bytes, s->signature))
        return err_set(err, KPEER_EAUTH, "statement with a signature that does not verify");
    return 0;
}

int statement_decode(const uint8_t *wire, size_t n, const uint8_t group_id[static GROUP_ID_BYTES], bool check,
                     struct statement *out, struct err *err)
{
    struct statement s;
    int rc = schema_decode(&statement_schema, wire, n, &s, err);
    if (rc)
        return rc;
    s.wire = wire;
    s.wire_bytes = n;
    identity_id_of(s.sign_pk, &s.owner);
    if (check)
        rc = statement_verify(&s, group_id, err);
    if (rc == 0)
        *out = s;
    return rc;
}

/* A profile cannot get more fields. Before a host asks a cluster for anything, asked_start is 0 and older
 * agents ignore it, so its place carries facts.config_digest. */
static bool carries_digest(const struct profile *p)
{
    return !p->cluster_id[0] && !p->ticket_nonce && !p->leave_nonce;
}

static void put_start(struct pack_writer *w, const void *value)
{
    const struct profile *p = value;
    pack_put_uint(w, carries_digest(p) ? p->facts.config_digest : p->asked_start);
}

static void read_start(struct pack_reader *r, void *value)
{
    struct profile *p = value;
    *(carries_digest(p) ? &p->facts.config_digest : &p->asked_start) = (uint32_t)pack_uint(r, UINT32_MAX);
}

static const struct schema_field profile_fields[] = {
    SCHEMA_FIELD(profile, name),
    SCHEMA_FIELD(profile, former_name),
    SCHEMA_FIELD(profile, version),
    SCHEMA_FIELD(profile, address),
    SCHEMA_FIELD(profile, port),
    SCHEMA_FIELD(profile, box_pk),
    SCHEMA_FIELD(profile, role, .max = ROLE_WORKER),
    SCHEMA_FIELD(profile, phase, .max = PHASE_COUNT - 1),
    SCHEMA_FIELD(profile, able),
    SCHEMA_FIELD(profile, rehearse),
    SCHEMA_FIELD(profile, has_facts),
    SCHEMA_FIELD(profile, expect, .max = ELECTORATE_MAX),
    SCHEMA_FIELD(profile, facts, .schema = &facts_schema),
    SCHEMA_LIST(profile, nets.net, nets.net_count),
    SCHEMA_LIST(profile, nets.mac, nets.mac_count),
    SCHEMA_FIELD(profile, pod_cidr),
    SCHEMA_FIELD(profile, service_cidr),
    SCHEMA_FIELD(profile, wanted_version),
    SCHEMA_FIELD(profile, cluster_id),
    SCHEMA_FIELD(profile, ticket_nonce),
    SCHEMA_FIELD(profile, leave_nonce),
    SCHEMA_CUSTOM("asked_start", put_start, read_start),
    SCHEMA_FIELD(profile, pod_address),
    SCHEMA_FIELD(profile, note),
    SCHEMA_FIELD(profile, key_epoch),
};
static const struct schema profile_schema = SCHEMA(profile, profile_fields, .depth = 3);

size_t profile_encode(const struct profile *p, uint8_t out[static STATEMENT_PAYLOAD_MAX])
{
    return schema_encode_into(&profile_schema, p, out, STATEMENT_PAYLOAD_MAX);
}

int profile_decode(const uint8_t *bytes, size_t n, struct profile *out)
{
    return schema_decode(&profile_schema, bytes, n, out, NULL);
}

static const char *check_ballot(void *value)
{
    const struct ballot *b = value;
    return b->accepted && (!b->bound || b->accepted_term > b->term)
               ? "accepted without a set or after its own term"
               : NULL;
}

static const struct schema_field ballot_fields[] = {
    SCHEMA_FIELD(ballot, set, .schema = &electorate_schema, .present = SCHEMA_AT(ballot, bound)),
    SCHEMA_FIELD(ballot, floor),
    SCHEMA_FIELD(ballot, term),
    SCHEMA_FIELD(ballot, vote.b),
    SCHEMA_FIELD(ballot, accepted),
    SCHEMA_FIELD(ballot, accepted_term),
    SCHEMA_FIELD(ballot, record, .schema = &record_schema, .only_if = SCHEMA_AT(ballot, accepted)),
    SCHEMA_FIELD(ballot, accept_sig),
};
const struct schema ballot_schema = SCHEMA(ballot, ballot_fields, .depth = 3, .finish = check_ballot);

size_t ballot_bytes(const struct ballot *b)
{
    size_t members = b->bound ? b->set.count : 0;
    return offsetof(struct ballot, set) + offsetof(struct electorate, member) +
           members * sizeof b->set.member[0];
}

size_t ballot_encode(const struct ballot *b, uint8_t out[static STATEMENT_PAYLOAD_MAX])
{
    return schema_encode_into(&ballot_schema, b, out, STATEMENT_PAYLOAD_MAX);
}

int ballot_decode(const uint8_t *bytes, size_t n, struct ballot *out)
{
    return schema_decode(&ballot_schema, bytes, n, out, NULL);
}

static const struct schema_field grant_fields[] = {
    SCHEMA_FIELD(grant, subject.b),
    SCHEMA_FIELD(grant, ticket_nonce),
    SCHEMA_PACKED(grant, ticket, ticket_bytes),
    SCHEMA_FIELD(grant, reached),
    SCHEMA_FIELD(grant, leave_nonce),
    SCHEMA_FIELD(grant, refused),
};
static const struct schema grant_schema = SCHEMA(grant, grant_fields);

size_t grant_encode(const struct grant *g, uint8_t out[static STATEMENT_PAYLOAD_MAX])
{
    return schema_encode_into(&grant_schema, g, out, STATEMENT_PAYLOAD_MAX);
}

int grant_decode(const uint8_t *bytes, size_t n, struct grant *out)
{
    return schema_decode(&grant_schema, bytes, n, out, NULL);
}

static const struct schema_field rekey_fields[] = {
    SCHEMA_FIELD(rekey, epoch, .min = 1),
    SCHEMA_FIELD(rekey, box, .absent = SCHEMA_AT(rekey, evicted)),
};
static const struct schema rekey_schema = SCHEMA(rekey, rekey_fields);

size_t rekey_encode(const struct rekey *k, uint8_t out[static STATEMENT_PAYLOAD_MAX])
{
    return schema_encode_into(&rekey_schema, k, out, STATEMENT_PAYLOAD_MAX);
}

int rekey_decode(const uint8_t *bytes, size_t n, struct rekey *out)
{
    return schema_decode(&rekey_schema, bytes, n, out, NULL);
}
