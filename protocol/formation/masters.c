#include "protocol/formation/masters.h"

#include <string.h>

#include "protocol/base/fault.h"

#define PROOF_VERSION 1
#define CHANGES_MAX   4096 /* far above what fits */

void masters_first(const struct master_base *base, struct master_list *out)
{
    *out = (struct master_list){.wanted = 1, .count = 1, .member = {base->master}};
}

int masters_index(const struct master_list *l, const struct peer_id *id)
{
    for (int i = 0; i < l->count; i++)
        if (peer_id_equal(&l->member[i], id))
            return i;
    return -1;
}

size_t masters_majority(const struct master_list *l)
{
    return l->count / 2u + 1;
}

bool masters_equal(const struct master_list *a, const struct master_list *b)
{
    return a->number == b->number && a->wanted == b->wanted && a->count == b->count &&
           memcmp(a->member, b->member, a->count * sizeof a->member[0]) == 0;
}

/* ---- the next one ---- */

bool masters_with(const struct master_list *l, const struct peer_id *id, struct master_list *out)
{
    size_t at = 0;
    if (l->count == MASTERS_MAX || masters_index(l, id) >= 0)
        return false;
    struct master_list next = *l;
    while (at < l->count && peer_id_compare(&l->member[at], id) < 0)
        at++;
    memmove(&next.member[at + 1], &next.member[at], (l->count - at) * sizeof next.member[0]);
    next.member[at] = *id;
    next.count++;
    next.number++;
    *out = next;
    return true;
}

bool masters_without(const struct master_list *l, const struct peer_id *id, struct master_list *out)
{
    int at = masters_index(l, id);
    if (at < 0 || l->count == 1)
        return false;
    struct master_list next = *l;
    next.count--;
    next.number++;
    memmove(&next.member[at], &next.member[at + 1], (size_t)(next.count - at) * sizeof next.member[0]);
    memset(&next.member[next.count], 0, sizeof next.member[0]);
    *out = next;
    return true;
}

bool masters_wanting(const struct master_list *l, uint8_t wanted, struct master_list *out)
{
    if (wanted == 0 || wanted > MASTERS_WANTED_MAX || wanted == l->wanted)
        return false;
    *out = *l;
    out->wanted = wanted;
    out->number++;
    return true;
}

static bool is_list(const struct master_list *l)
{
    if (l->count == 0 || l->count > MASTERS_MAX || l->wanted == 0 || l->wanted > MASTERS_WANTED_MAX)
        return false;
    for (size_t i = 1; i < l->count; i++)
        if (peer_id_compare(&l->member[i - 1], &l->member[i]) >= 0)
            return false;
    return true;
}

bool masters_follows(const struct master_list *l, const struct master_list *next)
{
    size_t gone = 0, come = 0;
    if (!is_list(next) || next->number != l->number + 1)
        return false;
    for (size_t i = 0; i < l->count; i++)
        gone += masters_index(next, &l->member[i]) < 0;
    for (size_t i = 0; i < next->count; i++)
        come += masters_index(l, &next->member[i]) < 0;
    if (gone + come == 0)
        return next->wanted != l->wanted;
    return gone + come == 1 && next->wanted == l->wanted;
}

/* ---- what is signed ---- */

static const char *check_list(void *value)
{
    return is_list(value) ? NULL : "list of masters";
}

static const struct schema_field list_fields[] = {
    SCHEMA_FIELD(master_list, wanted, .max = MASTERS_WANTED_MAX),
    SCHEMA_PACKED(master_list, member, count, .least = 1),
};
const struct schema master_list_schema = SCHEMA(master_list, list_fields, .finish = check_list);

size_t masters_text(const struct master_base *base, const struct master_list *l, uint64_t term,
                    const struct master_list *next, uint8_t out[static MASTERS_TEXT_MAX])
{
    struct pack_writer w;
    pack_writer_into(&w, out, MASTERS_TEXT_MAX); /* every field is bounded: their sum is well below */
    pack_put_array(&w, 7);
    pack_put_bin(&w, base->group_id, sizeof base->group_id);
    pack_put_str(&w, base->cluster_id);
    pack_put_uint(&w, base->succession);
    pack_put_uint(&w, l->number);
    schema_put(&w, &master_list_schema, l);
    pack_put_uint(&w, term);
    schema_put(&w, &master_list_schema, next);
    return w.used;
}

int masters_check(const struct master_base *base, const struct master_list *l, const struct master_change *c,
                  struct err *err)
{
    uint8_t text[MASTERS_TEXT_MAX];
    bool signed_by[MASTERS_MAX] = {false};
    size_t n = masters_text(base, l, c->term, &c->list, text), good = 0;
    if (!masters_follows(l, &c->list))
        return err_set(err, KPEER_EINVAL, "list %u of the masters does not follow from the one before it",
                       c->list.number);
    for (size_t i = 0; i < c->count; i++) {
        struct peer_id id;
        identity_id_of(c->signature[i].sign_pk, &id);
        int at = masters_index(l, &id);
        if (at < 0 || signed_by[at] ||
            !identity_verify(c->signature[i].sign_pk, MASTERS_DOMAIN, text, n, c->signature[i].sig))
            return err_set(err, KPEER_EAUTH, "list %u of the masters has a signature that does not verify",
                           c->list.number);
        signed_by[at] = true;
        good++;
    }
    if (good < masters_majority(l) - FAULT(MASTERS_HALF_DECIDE))
        return err_set(err, KPEER_EAUTH, "list %u of the masters is signed by %zu of %u", c->list.number,
                       good, l->count);
    return 0;
}

/* ---- the proof ---- */

static const struct schema_field signature_fields[] = {
    SCHEMA_FIELD(master_signature, sign_pk),
    SCHEMA_FIELD(master_signature, sig),
};
static const struct schema signature_schema = SCHEMA(master_signature, signature_fields);

static const struct schema_field change_fields[] = {
    SCHEMA_FIELD(master_change, list, .schema = &master_list_schema),
    SCHEMA_FIELD(master_change, term),
    SCHEMA_LIST(master_change, signature, count, .least = 1, .schema = &signature_schema),
};
static const struct schema change_schema = SCHEMA(master_change, change_fields);

/* Goes through the changes of a proof. An empty proof has none. */
struct proof {
    struct pack_reader r;
    uint32_t count;
    struct master_change change; /* the one that was read last */
};

static void open_proof(struct proof *p, const uint8_t *bytes, size_t n)
{
    *p = (struct proof){.count = 0};
    if (n == 0 || pack_open(&p->r, bytes, n, 5, NULL) != 0)
        return;
    pack_field(&p->r, "proof of the masters");
    pack_array(&p->r, 2, 2);
    if (pack_uint(&p->r, UINT32_MAX) != PROOF_VERSION)
        pack_fail(&p->r, KPEER_EVERSION, "version");
    p->count = pack_array(&p->r, 1, CHANGES_MAX);
}

/* False at the end, and at a fault, which the reader keeps. */
static bool next_change(struct proof *p)
{
    uint32_t number = p->change.list.number;
    if (number == p->count)
        return false;
    p->change = (struct master_change){.list.number = number + 1};
    schema_read(&p->r, &change_schema, &p->change);
    return !pack_bad(&p->r);
}

int masters_read(const struct master_base *base, const uint8_t *bytes, size_t n, struct master_list *newest,
                 struct err *err)
{
    struct proof p;
    struct master_list l;
    int rc = 0;
    masters_first(base, &l);
    for (open_proof(&p, bytes, n); rc == 0 && next_change(&p); l = p.change.list)
        rc = masters_check(base, &l, &p.change, err);
    if (rc == 0)
        rc = pack_close(&p.r, err);
    if (rc == 0)
        *newest = l;
    return rc;
}

bool masters_goes_on(const uint8_t *bytes, size_t n, const struct master_list *known)
{
    struct proof p;
    for (open_proof(&p, bytes, n); next_change(&p);)
        if (p.change.list.number == known->number)
            return masters_equal(&p.change.list, known);
    return known->number == 0;
}

bool masters_name(const uint8_t *bytes, size_t n, const struct peer_id *id)
{
    struct proof p;
    for (open_proof(&p, bytes, n); next_change(&p);)
        if (masters_index(&p.change.list, id) >= 0)
            return true;
    return false;
}

int masters_append(const uint8_t *bytes, size_t n, const struct master_change *c, uint8_t **out,
                   size_t *out_bytes, struct err *err)
{
    struct proof p;
    struct pack_writer w;
    size_t raw_n = 0;
    open_proof(&p, bytes, n);
    if (pack_bad(&p.r))
        return pack_close(&p.r, err);
    pack_writer_init(&w, MASTERS_PROOF_MAX);
    pack_put_array(&w, 2);
    pack_put_uint(&w, PROOF_VERSION);
    pack_put_array(&w, p.count + 1);
    for (uint32_t i = 0; i < p.count; i++) {
        const uint8_t *raw = pack_raw(&p.r, &raw_n);
        pack_put_raw(&w, raw, raw_n);
    }
    schema_put(&w, &change_schema, c);
    return pack_writer_take(&w, out, out_bytes, err);
}
