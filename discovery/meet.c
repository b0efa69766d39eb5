#include "discovery/meet.h"

#include <sodium.h>

#define SAY_MS 300

struct meeting {
    struct guest *guest;
    struct multicast_from offered; /* who made the offer that fitted */
    struct secret *key;
};

static void say_to_inviter(void *ctx, struct early *e)
{
    const struct meeting *m = ctx;
    uint8_t out[INVITE_BYTES];
    guest_say(m->guest, out);
    if (guest_claims(m->guest))
        multicast_send_to(&e->net, multicast_way_back(e->place, e->place_count, &m->offered),
                          &m->offered.source, m->offered.port, out, sizeof out);
    else
        early_send(e, out, sizeof out);
}

static bool take_datagram(void *ctx, struct early *e, const uint8_t *bytes, size_t n,
                          const struct multicast_from *from)
{
    struct meeting *m = ctx;
    bool claimed = guest_claims(m->guest);
    if (!multicast_way_back(e->place, e->place_count, from) || guest_take(m->guest, bytes, n, &m->key))
        return false;
    if (!claimed && guest_claims(m->guest)) {
        m->offered = *from;
        say_to_inviter(m, e);
    }
    return m->key != NULL;
}

static int judge_meeting(const struct meeting *m, struct address *from, struct err *err)
{
    char text[STEP_ADDRESS_BYTES];
    *from = m->offered.source;
    address_text(from, text);
    if (m->key)
        return 0;
    if (guest_claims(m->guest))
        return err_set(err, KPEER_ETIMEOUT, "the inviting host %s did not send the key", text);
    if (guest_wrong(m->guest) == INVITE_WRONG_MAX)
        return err_set(err, KPEER_EAUTH, "received %u answers, but none matches this code",
                       guest_wrong(m->guest));
    if (guest_wrong(m->guest))
        return err_set(err, KPEER_EAUTH, "an inviting host was found, but it uses a different code");
    return err_set(err, KPEER_ENOTFOUND, "no inviting host was found");
}

int discovery_meet(const struct early_where *where, const uint8_t code[static INVITE_CODE_BYTES], uint32_t ms,
                   struct secret **key, struct address *from, bool *bundled, struct err *err)
{
    static const struct early_calls calls = {"searching for the inviting host", SAY_MS, say_to_inviter,
                                             take_datagram};
    struct meeting m = {0};
    uint8_t session[INVITE_SESSION_BYTES], scalar[CPACE_SCALAR_BYTES];
    randombytes_buf(session, sizeof session);
    randombytes_buf(scalar, sizeof scalar);
    m.guest = guest_new(code, session, scalar);
    sodium_memzero(scalar, sizeof scalar);
    if (!m.guest)
        return err_set(err, KPEER_ENOMEM, "no guarded memory to search for the inviting host");
    int rc = early_run(where, ms, &calls, &m, err);
    if (!rc)
        rc = judge_meeting(&m, from, err);
    *bundled = guest_is_bundled(m.guest);
    guest_free(m.guest);
    *key = m.key;
    return rc;
}
