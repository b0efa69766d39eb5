/*
 * Whom to send beacons to one by one: the seeds that the user named, the members met that way, and addresses
 * at which somebody may be.
 *
 * A bounded table with a rate limit for each address, so that neither a seed that is silent nor a member that
 * shouts makes us send more than one datagram in SEEDS_INTERVAL_MS to it. Whoever is silent gets one only
 * while others are searched, and few of them at once. Pure; the callers are discovery.c and early.c.
 */
#ifndef KPEER_SEEDS_H
#define KPEER_SEEDS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/address.h"

#define SEEDS_MAX         128 /* seeds of the user's and members together */
#define SEEDS_INTERVAL_MS 200
#define SEEDS_SILENT_MAX  8 /* silent ones that one search greets; the next one goes on with others */

struct seed {
    struct address address;
    uint16_t port;
    bool permanent;    /* named by the user */
    uint64_t heard_ms; /* a beacon of a member came from there by unicast; 0: never */
    uint64_t sent_ms;  /* 0: never */
};

struct seeds {
    size_t count;
    size_t turn; /* whose it is among the silent ones */
    struct seed seed[SEEDS_MAX];
};

/* A seed of the user's; false when the table is full. Named twice is once. */
bool seeds_add(struct seeds *s, const struct address *address, uint16_t port);

/* A member's beacon came from there to us alone, or a member that reached us so says that it hears another
 * there. */
void seeds_heard(struct seeds *s, const struct address *address, uint16_t port, uint64_t now_ms,
                 uint32_t expiry_ms);

/* Somebody may be there: a member of earlier days, a neighbour that the kernel knows. Has no place in a full
 * table. */
void seeds_remember(struct seeds *s, const struct address *address, uint16_t port);

/* Whether a member was heard there within `expiry_ms`. */
bool seeds_greets(const struct seeds *s, const struct address *address, uint16_t port, uint64_t now_ms,
                  uint32_t expiry_ms);

/* Lists the addresses whose turn it is, notes that, and returns their number. Those silent for `expiry_ms`
 * have one only when `searching`. */
size_t seeds_due(struct seeds *s, uint64_t now_ms, uint32_t expiry_ms, bool searching,
                 const struct seed *due[static SEEDS_MAX]);

#endif
