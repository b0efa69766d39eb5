/*
 * Who the master of a cluster is after its founder was lost: told by the one that a backup was restored on,
 * and proven by the key of the cluster's own authority, which was in that backup.
 *
 * A restore that most hosts agreed to raises `number`. One by a minority only raises `round`, and so does the
 * answer of masters that have kept running meanwhile: they overrule it, and name their own row of masters
 * again.
 *
 * This module only packs and unpacks it. The root side signs and verifies
 * (peer/executor/cluster/controlplane/mastership.h): the core knows no X.509, and takes a succession in once
 * the executor of this host has found it good. Pure.
 */
#ifndef KPEER_SUCCESSION_H
#define KPEER_SUCCESSION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/err.h"
#include "protocol/trust/identity.h"
#include "protocol/wire/step.h"

#define SUCCESSION_CERT_MAX  (16 * 1024)
#define SUCCESSION_PROOF_MAX 1024
#define SUCCESSION_MAX       (SUCCESSION_CERT_MAX + SUCCESSION_PROOF_MAX + 1024)

struct succession {
    uint32_t number;
    uint32_t round; /* starts at 0 with each number */
    bool overrules;
    struct peer_id overruled; /* the host whose restore that is; else zeros */
    uint32_t row;             /* identifies the row of masters that begins with `master`; 0: the founder's */
    char cluster_id[STEP_ID_BYTES];
    struct peer_id master;
    char name[STEP_NAME_BYTES];
    char address[STEP_ADDRESS_BYTES]; /* where its API server answers */
    const uint8_t *cert;              /* of the authority, PEM; borrowed. NULL: not signed yet */
    size_t cert_bytes;
    const uint8_t *proof; /* signature over succession_text; borrowed */
    size_t proof_bytes;
};

/* Numbers the restore by s->master that follows `held`, which is all zeros before the first one. */
void succession_number_restore(struct succession *s, const struct succession *held, bool by_minority);

bool succession_is_by_minority(const struct succession *s);
bool succession_row_is_by_minority(uint32_t row);

/* A total order, in which every host keeps the latest that it has seen. */
bool succession_is_later(const struct succession *s, const struct succession *held);

/* What is signed: all but the proof, and what it is. The caller frees *out. */
int succession_text(const struct succession *s, uint8_t **out, size_t *n, struct err *err);

/* The caller frees *out; what is read borrows from `bytes`. KPEER_EVERSION: of a newer kpeer. */
int succession_encode(const struct succession *s, uint8_t **out, size_t *n, struct err *err);
int succession_decode(const uint8_t *bytes, size_t n, struct succession *s, struct err *err);

#endif
