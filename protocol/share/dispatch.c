/* Passes ticks and messages to the parts of file sharing. */
#include "protocol/share/share_state.h"

uint64_t share_tick(struct share *s, uint64_t now_ms)
{
    if (now_ms >= s->look_ms)
        s->look_ms = claim_tick(s, now_ms);
    uint64_t wake = take_tick(s, now_ms);
    wake = earlier(wake, give_tick(s, now_ms));
    wake = earlier(wake, table_tick(s, now_ms));
    return earlier(wake, s->look_ms);
}

bool share_is_message(const uint8_t *bytes, size_t n)
{
    return n > 0 && (bytes[0] & 0xf0) == 0x90; /* a short array; a sealed datagram begins with a K */
}

void share_message(struct share *s, const struct peer_id *from, const uint8_t *bytes, size_t n,
                   uint64_t now_ms)
{
    struct partner guest = {.used = true, .id = *from}, *known = share_partner(s, from);
    struct partner *p = known ? known : &guest;
    struct pack_reader r;
    if (pack_open(&r, bytes, n, 1, NULL))
        return;
    pack_array(&r, 3, 4);
    switch (pack_uint(&r, UINT32_MAX)) {
    case SHARE_TABLE:
        if (known)
            table_take(s, p, &r, now_ms);
        else
            table_answer(s, p, &r, now_ms);
        break;
    case SHARE_GET:
        give_ask(s, p, &r);
        break;
    case SHARE_PIECE:
        take_piece(s, p, &r, now_ms);
        break;
    default:
        break;
    }
}
