/*
 * The data of the operations `volumes move` and `volumes restore`. The command sets the first three fields,
 * and the checks add the others. Agents can forge it, so a host copies or deletes data only by the order that
 * it reads from the Kubernetes API (peer/executor/backup/move/order.h). Pure.
 */
#ifndef KPEER_WIRE_MIGRATION_H
#define KPEER_WIRE_MIGRATION_H

#include "protocol/wire/schema.h"
#include "protocol/wire/volumes.h"

#define MIGRATION_VOLUMES_MAX 64
#define MIGRATION_BYTES       8192

#define MIGRATION_PARTS_MAX  16
#define MIGRATION_COPIES_MAX 32
#define MIGRATION_FULL_MAX   16
#define MIGRATION_LOST_MAX   16

/* Data of a claim that is on the target already, in a volume that no claim is bound to. */
struct migration_copy {
    char id[APPS_VOLUME_BYTES];
    char claim[VOLUME_CLAIM_BYTES];
};

/* The claims of one host in a restore. */
struct migration_part {
    char source[STEP_NAME_BYTES], target[STEP_NAME_BYTES];
    uint64_t used_bytes;
    bool source_down;
};

struct migration {
    uint32_t id; /* random */
    char claim[VOLUME_CLAIM_BYTES];
    char target[STEP_NAME_BYTES];
    char source[STEP_NAME_BYTES];
    char volume[MIGRATION_VOLUMES_MAX][APPS_VOLUME_BYTES];
    size_t volume_count;
    uint64_t used_bytes;  /* a dry run starts with what earlier ones would put on the target */
    bool pods_unready;    /* after the move */
    const uint8_t *notes; /* lines for the user, from the last check; borrowed */
    size_t notes_bytes;

    /* For a restore, whose check also chooses the target if there is none. */
    char from[32]; /* the start of the backup's name, or "latest"; empty: the latest unless it is doubtful */
    bool only;     /* the claim and the listed volumes, without the other claims of their pods */
    bool missing;  /* no host has their data */
    bool source_down;
    /* The first part is in the fields above. */
    struct migration_part more[MIGRATION_PARTS_MAX - 1];
    size_t more_count;

    bool compares_digests; /* always true in a move; kpeer 0.8 reads it */
    bool source_leaves;    /* after the move, so its Node is no domain of a spread constraint */

    /* A restore from these needs no repository. The first is that of `claim`. Without `only`, the others are
     * restored only if they share a pod with it. */
    struct migration_copy copy[MIGRATION_COPIES_MAX];
    size_t copy_count;
    char full[MIGRATION_FULL_MAX][STEP_NAME_BYTES]; /* hosts that had no room in an earlier attempt */
    size_t full_count;

    /* Hosts that are gone, although their Nodes may still be Ready. The master adds them for its own
     * executor, and they are in no plan. */
    char lost[MIGRATION_LOST_MAX][STEP_NAME_BYTES];
    size_t lost_count;
};

extern const struct schema migration_schema;

/* `index` is at most more_count. */
struct migration_part migration_part(const struct migration *m, size_t index);
void migration_set_part(struct migration *m, size_t index, const struct migration_part *part);

/* Whether this is a valid "NAMESPACE/NAME". */
bool migration_is_claim(const char *claim);

#endif
