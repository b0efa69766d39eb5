#include "discovery/listen.h"

#include <sodium.h>
#include <string.h>

#include "protocol/trust/seal.h"

#define ANNOUNCE_MS 250

struct listening {
    uint8_t tag[16];                    /* ours: what comes back with it is our own */
    uint8_t tags[LISTEN_HEARD_MAX][16]; /* of result.newcomer */
    struct listen_result result;
};

static void say_newcomer(void *ctx, struct early *e)
{
    struct listening *l = ctx;
    uint8_t nonce[SEAL_NONCE_BYTES], out[SEAL_HEADER_BYTES];
    randombytes_buf(nonce, sizeof nonce);
    early_send(e, out, seal_newcomer(l->tag, nonce, out));
}

static void note_group(struct listen_result *r, const uint8_t *id, const struct address *from)
{
    for (size_t i = 0; i < r->group_count; i++)
        if (memcmp(r->group[i].id, id, GROUP_ID_BYTES) == 0)
            return;
    if (r->group_count == LISTEN_HEARD_MAX)
        return;
    struct listen_group *g = &r->group[r->group_count++];
    memcpy(g->id, id, GROUP_ID_BYTES);
    g->from = *from;
}

/* One newcomer has one tag, however many interfaces it is heard on. */
static void note_newcomer(struct listening *l, const uint8_t *tag, const struct address *from)
{
    if (memcmp(tag, l->tag, sizeof l->tag) == 0 || l->result.newcomer_count == LISTEN_HEARD_MAX)
        return;
    for (size_t i = 0; i < l->result.newcomer_count; i++)
        if (memcmp(l->tags[i], tag, sizeof l->tag) == 0)
            return;
    memcpy(l->tags[l->result.newcomer_count], tag, sizeof l->tag);
    l->result.newcomer[l->result.newcomer_count++] = *from;
}

static bool take_datagram(void *ctx, struct early *e, const uint8_t *bytes, size_t n,
                          const struct multicast_from *from)
{
    struct listening *l = ctx;
    enum seal_kind kind;
    uint8_t id[GROUP_ID_BYTES];
    (void)e;
    if (seal_peek(bytes, n, &kind, id) || kind == SEAL_INVITE)
        return false;
    if (kind == SEAL_NEWCOMER)
        note_newcomer(l, id, &from->source);
    else
        note_group(&l->result, id, &from->source);
    return false;
}

int discovery_listen(const struct early_where *where, uint32_t ms, struct listen_result *out, struct err *err)
{
    static const struct early_calls calls = {"listening for a group", ANNOUNCE_MS, say_newcomer,
                                             take_datagram};
    struct listening l = {0};
    randombytes_buf(l.tag, sizeof l.tag);
    int rc = early_run(where, ms, &calls, &l, err);
    if (!rc)
        *out = l.result;
    return rc;
}
