/*
 * The masters of a cluster: a list, and the proof that it was decided.
 *
 * The first list is the founder alone (or the one that a backup was restored on), and needs no proof but the
 * record. Each later one has one member more or less, or wants another number of them, and is signed by a
 * majority of the list before it. So whoever has the record can check the whole row, and two different lists
 * of one number cannot both be signed. How a list is decided: acting.h.
 *
 * Pure. The root side checks a proof before it leads this host to a master.
 */
#ifndef KPEER_MASTERS_H
#define KPEER_MASTERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/err.h"
#include "protocol/trust/identity.h"
#include "protocol/wire/schema.h"
#include "protocol/wire/step.h"

#define MASTERS_WANTED_MAX 5
#define MASTERS_MAX        7           /* one may be added before another is taken out */
#define MASTERS_PROOF_MAX  (48 * 1024) /* some 180 changes with three masters, 120 with five */
#define MASTERS_CHANGE_MAX 1024 /* of these bytes; where fewer are left, nothing is proposed any more */

struct master_list {
    uint32_t number; /* from 0 */
    uint8_t wanted;  /* so many are to be masters; `count` may be less */
    uint8_t count;
    struct peer_id member[MASTERS_MAX]; /* ascending */
};

/* What the row of lists begins with. */
struct master_base {
    uint8_t group_id[GROUP_ID_BYTES];
    char cluster_id[STEP_ID_BYTES];
    uint32_t succession;   /* protocol/formation/succession.h; each begins a row of its own */
    struct peer_id master; /* the founder, or who succeeded it */
};

/* One list that was decided, with the signatures of members of the list before it. */
struct master_change {
    struct master_list list;
    uint64_t term;
    uint8_t count;
    struct master_signature {
        uint8_t sign_pk[SIGN_PK_BYTES];
        uint8_t sig[SIGNATURE_BYTES];
    } signature[MASTERS_MAX];
};

void masters_first(const struct master_base *base, struct master_list *out);
int masters_index(const struct master_list *l, const struct peer_id *id); /* -1: it is no master */
size_t masters_majority(const struct master_list *l);
bool masters_equal(const struct master_list *a, const struct master_list *b);

/* The list after `l` with `id` in it or without it, or with another number wanted. False: it would be no
 * list. */
bool masters_with(const struct master_list *l, const struct peer_id *id, struct master_list *out);
bool masters_without(const struct master_list *l, const struct peer_id *id, struct master_list *out);
bool masters_wanting(const struct master_list *l, uint8_t wanted, struct master_list *out);

/* Whether `next` may come after `l`: one change at a time, as etcd wants it. */
bool masters_follows(const struct master_list *l, const struct master_list *next);

/* What a member of `l` signs when it accepts `next` in `term`. */
#define MASTERS_DOMAIN   "kpeer list of masters 1"
#define MASTERS_TEXT_MAX 512
size_t masters_text(const struct master_base *base, const struct master_list *l, uint64_t term,
                    const struct master_list *next, uint8_t out[static MASTERS_TEXT_MAX]);

/* KPEER_EAUTH: `c` is not signed by a majority of `l`. */
int masters_check(const struct master_base *base, const struct master_list *l, const struct master_change *c,
                  struct err *err);

/* The proof of all lists up to the newest, encoded; none at all (n 0) for the first list. */
int masters_read(const struct master_base *base, const uint8_t *bytes, size_t n, struct master_list *newest,
                 struct err *err);
/* Whether a proof that was read goes on from `known`, a list that was decided. Whoever was a majority once
 * could sign another row from there on. */
bool masters_goes_on(const uint8_t *bytes, size_t n, const struct master_list *known);
/* Whether any of its lists has this member, without a look at signatures. */
bool masters_name(const uint8_t *bytes, size_t n, const struct peer_id *id);
/* One change more; the caller frees *out. KPEER_ELIMIT: there were too many. */
int masters_append(const uint8_t *bytes, size_t n, const struct master_change *c, uint8_t **out,
                   size_t *out_bytes, struct err *err);

/* As part of another value. The number is not packed with it. */
extern const struct schema master_list_schema;

#endif
