/*
 * The group's port for a moment, before an agent runs: what listening for a group (listen.h) and taking up an
 * invitation (meet.h) have in common. Those two use it; who calls them says where to look.
 */
#ifndef KPEER_EARLY_H
#define KPEER_EARLY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "discovery/evidence.h"
#include "discovery/multicast.h"
#include "discovery/seeds.h"
#include "protocol/base/err.h"

/* Where the group may be. */
struct early_where {
    struct address group; /* multicast */
    uint16_t port;
    const struct evidence_pin *pin; /* NULL: any interface that can be used */
    struct seeds seeds;             /* that the user named */
};

struct early {
    struct seeds seeds;
    struct multicast net;
    size_t place_count;
    struct evidence_place place[EVIDENCE_PLACES_MAX];
};

struct early_calls {
    const char *what; /* is being done, for errors */
    uint32_t say_every_ms;
    void (*say)(void *ctx, struct early *e); /* at once, and again and again */
    /* A datagram came; true: that was all. */
    bool (*hear)(void *ctx, struct early *e, const uint8_t *bytes, size_t n,
                 const struct multicast_from *from);
};

/* The same bytes on every place, to all that are there, and to the seeds. */
void early_send(struct early *e, const uint8_t *bytes, size_t n);

/* Opens the port on all usable interfaces that fit, then says and hears for `ms` milliseconds, or until that
 * was all. KPEER_ECANCELED: a signal came. */
int early_run(const struct early_where *where, uint32_t ms, const struct early_calls *calls, void *ctx,
              struct err *err);

#endif
