/* Content that goes: pieces that were asked for, in their order and no faster than this host may send. */
#include "protocol/share/share_state.h"

#define AT_ONCE 64 /* pieces in a row, before the caller's other work has its turn */

/* Asked for again while it waits: it is sent once. */
static bool is_queued(const struct share *s, const struct piece *p)
{
    for (size_t i = 0; i < s->queue_count; i++) {
        const struct piece *q = &s->queue[(s->queue_first + i) % QUEUE_MAX];
        if (q->offset == p->offset && content_compare(&q->digest, &p->digest) == 0 &&
            peer_id_equal(&q->to, &p->to))
            return true;
    }
    return false;
}

void give_ask(struct share *s, const struct partner *p, struct pack_reader *r)
{
    struct piece piece = {.to = p->id};
    pack_bin_copy(r, piece.digest.b, sizeof piece.digest.b);
    piece.offset = pack_uint(r, CONTENT_SIZE_MAX);
    if (pack_close(r, NULL) || s->queue_count == QUEUE_MAX || is_queued(s, &piece))
        return;
    s->queue[(s->queue_first + s->queue_count++) % QUEUE_MAX] = piece;
}

static void give_piece(struct share *s, const struct piece *p)
{
    struct pack_writer w;
    size_t n = 0;
    if (share_has(s, &p->digest)) {
        n = s->callbacks.read(s->ctx, &p->digest, p->offset, s->bytes, sizeof s->bytes);
        if (n == 0)
            share_lost(s, &p->digest);
    }
    s->credit_bytes -= earlier(s->credit_bytes, n);
    s->stats.sent_bytes += n;
    table_begin(&w, SHARE_PIECE, 3);
    pack_put_bin(&w, p->digest.b, CONTENT_DIGEST_BYTES);
    pack_put_uint(&w, p->offset);
    pack_put_bin(&w, s->bytes, n);
    table_post(s, &w, &p->to);
}

/* What may be sent by now: at most what a tenth of a second allows, but always a piece. */
static void add_credit(struct share *s, uint64_t now_ms)
{
    uint64_t most = s->rate_bytes / 10;
    most = most > SHARE_PIECE_BYTES ? most : SHARE_PIECE_BYTES;
    uint64_t passed_ms = earlier(now_ms - s->credit_ms, 60000);
    s->credit_bytes = earlier(s->credit_bytes + passed_ms * s->rate_bytes / 1000, most);
    s->credit_ms = now_ms;
}

uint64_t give_tick(struct share *s, uint64_t now_ms)
{
    if (s->queue_count == 0)
        return UINT64_MAX;
    if (s->rate_bytes)
        add_credit(s, now_ms);
    for (int i = 0; i < AT_ONCE && s->queue_count; i++) {
        if (s->rate_bytes && s->credit_bytes < SHARE_PIECE_BYTES)
            return now_ms + 1 + (SHARE_PIECE_BYTES - s->credit_bytes) * 1000 / s->rate_bytes;
        struct piece p = s->queue[s->queue_first];
        s->queue_first = (s->queue_first + 1) % QUEUE_MAX;
        s->queue_count--;
        give_piece(s, &p);
    }
    return s->queue_count ? now_ms : UINT64_MAX;
}
