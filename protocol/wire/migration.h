/*
 * The data of the operations `volumes move` and `volumes restore`. The command sets the first three fields,
 * and the checks add the others. Agents can forge it, so a host copies or deletes data only by the order that
 * it reads from the Kubernetes API (peer/executor/migrate/order.h). Pure.
 */
#ifndef KPEER_WIRE_MIGRATION_H
#define KPEER_WIRE_MIGRATION_H

#include "protocol/wire/schema.h"
#include "protocol/wire/volumes.h"

#define MIGRATION_VOLUMES_MAX 64
#define MIGRATION_BYTES       8192

struct migration {
    uint32_t id; /* random */
    char claim[VOLUME_CLAIM_BYTES];
    char target[STEP_NAME_BYTES];
    char source[STEP_NAME_BYTES];
    char volume[MIGRATION_VOLUMES_MAX][APPS_VOLUME_BYTES];
    size_t volume_count;
    uint64_t used_bytes;
    bool pods_unready;    /* after the move */
    const uint8_t *notes; /* lines for the user, from the last check; borrowed */
    size_t notes_bytes;

    /* For a restore, whose check also chooses the target if there is none. */
    char from[32]; /* the start of the backup's name, or "latest"; empty: the latest unless it is doubtful */
    bool only;     /* the claim and the listed volumes, without the other claims of their pods */
    bool missing;  /* no host has their data */
    bool source_down;
};

extern const struct schema migration_schema;

/* Whether this is a valid "NAMESPACE/NAME". */
bool migration_is_claim(const char *claim);

#endif
