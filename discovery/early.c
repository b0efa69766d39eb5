#include "discovery/early.h"

#include <errno.h>
#include <poll.h>

#include "discovery/pin.h"
#include "discovery/places.h"
#include "protocol/base/clock.h"

#define AT_ONCE 64 /* datagrams, before the time is looked at */

void early_send(struct early *e, const uint8_t *bytes, size_t n)
{
    const struct seed *due[SEEDS_MAX];
    size_t seeds = seeds_due(&e->seeds, clock_ms(), 0, true, due);
    for (size_t i = 0; i < e->place_count; i++)
        multicast_send(&e->net, &e->place[i], true, bytes, n);
    for (size_t i = 0; i < seeds; i++)
        multicast_send_to(&e->net, multicast_route(e->place, e->place_count, &due[i]->address),
                          &due[i]->address, due[i]->port, bytes, n);
}

/* 1: that was all. */
static int take_datagrams(struct early *e, const struct early_calls *calls, void *ctx)
{
    uint8_t buf[MULTICAST_DATAGRAM_BYTES];
    struct multicast_from from;
    size_t n;
    int rc = 0;
    for (int i = 0; i < AT_ONCE && (rc = multicast_receive(&e->net, buf, &n, &from)) > 0; i++)
        if (calls->hear(ctx, e, buf, n, &from))
            return 1;
    return rc < 0 ? rc : 0;
}

static int say_and_hear(struct early *e, uint32_t ms, const struct early_calls *calls, void *ctx,
                        struct err *err)
{
    uint64_t say_ms = 0, end_ms = clock_ms() + ms;
    for (uint64_t now = clock_ms(); now < end_ms; now = clock_ms()) {
        if (now >= say_ms) {
            calls->say(ctx, e);
            say_ms = now + calls->say_every_ms;
        }
        uint64_t wake = say_ms < end_ms ? say_ms : end_ms;
        struct pollfd p = {.fd = e->net.fd, .events = POLLIN};
        if (poll(&p, 1, (int)(wake - now)) < 0) {
            if (errno == EINTR)
                return err_set(err, KPEER_ECANCELED, "stopped while %s", calls->what);
            return err_errno(err, errno, "%s", calls->what);
        }
        int rc = take_datagrams(e, calls, ctx);
        if (rc < 0)
            return err_set(err, KPEER_EIO, "the discovery socket failed while %s", calls->what);
        if (rc > 0)
            return 0;
    }
    return 0;
}

int early_run(const struct early_where *where, uint32_t ms, const struct early_calls *calls, void *ctx,
              struct err *err)
{
    struct early e = {.seeds = where->seeds};
    struct nic_table nics;
    int rc = pin_list(where->pin, &nics, err);
    if (!rc)
        rc = multicast_open(&e.net, &where->group, where->port, err);
    if (rc)
        return rc;
    e.place_count = places_find(&nics, where->pin, e.place);
    multicast_join(&e.net, e.place, e.place_count);
    places_neighbours(&e.seeds, e.place, e.place_count, where->port);
    rc = say_and_hear(&e, ms, calls, ctx, err);
    multicast_close(&e.net);
    return rc;
}
