/*
 * After a restore, the user evicts the lost hosts. If they return all the same, no member talks to them, and
 * they would run the old cluster forever. So their beacons are answered with the succession, in a datagram.
 * They accept the eviction that comes with it only after they have followed that succession.
 */
#include <stdlib.h>
#include <string.h>

#include "protocol/node/masters/masters_state.h"
#include "protocol/wire/schema.h"

struct parcel {
    const uint8_t *succession;
    size_t succession_bytes;
    const uint8_t *eviction; /* NULL: this is the answer of a host with a later succession */
    size_t eviction_bytes;
};

static const struct schema_field parcel_fields[] = {
    SCHEMA_BLOB(parcel, succession, succession_bytes, SUCCESSION_MAX, .least = 1),
    SCHEMA_BLOB(parcel, eviction, eviction_bytes, STATEMENT_WIRE_MAX, .least = 1, .optional = true),
};
static const struct schema parcel_schema = SCHEMA(parcel, parcel_fields);

static void send_parcel(struct node *n, const char *address, uint32_t epoch,
                        const struct gossip_item *eviction)
{
    const struct parcel parcel = {n->master->blob, n->master->blob_bytes, eviction ? eviction->wire : NULL,
                                  eviction ? eviction->wire_bytes : 0};
    cleanup_free uint8_t *bytes = NULL;
    size_t size = 0;

    if (n->master->blob &&
        schema_encode(&parcel_schema, &parcel, STATEMENT_WIRE_MAX, &bytes, &size, NULL) == 0)
        key_hand(n, address, epoch, bytes, size);
}

static void answer_beacon(struct node *n, const struct node_event *beacon, const struct gossip_item *eviction)
{
    send_parcel(n, beacon->address, beacon->hello->epoch, eviction);
}

static void take_parcel(struct node *n, uint32_t epoch, const uint8_t *bytes, size_t size)
{
    const struct succession *held = &n->master->held;
    struct parcel parcel;
    struct succession s;

    if (!n->committed || schema_decode(&parcel_schema, bytes, size, &parcel, NULL) != 0 ||
        succession_decode(parcel.succession, parcel.succession_bytes, &s, NULL) != 0 ||
        strcmp(s.cluster_id, n->record.cluster_id) != 0)
        return;
    if (succession_is_later(&s, held))
        succeed_take(n, parcel.succession, parcel.succession_bytes);
    else if (parcel.eviction && succession_is_later(held, &s))
        send_parcel(n, s.address, epoch, NULL);
    else if (parcel.eviction)
        key_take_handed(n, parcel.eviction, parcel.eviction_bytes);
}

const struct part part_succeed_evicted = {.stray = answer_beacon, .handed = take_parcel};
