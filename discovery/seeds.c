#include "discovery/seeds.h"

/* Its place in the table; s->count: it has none. */
static size_t find_seed(const struct seeds *s, const struct address *address, uint16_t port)
{
    size_t i = 0;
    while (i < s->count && (s->seed[i].port != port || !address_equal(&s->seed[i].address, address)))
        i++;
    return i;
}

/* Finds or appends it. NULL: the table is full. */
static struct seed *enter_seed(struct seeds *s, const struct address *address, uint16_t port, bool permanent)
{
    size_t i = find_seed(s, address, port);
    if (i == SEEDS_MAX)
        return NULL;
    if (i == s->count)
        s->seed[s->count++] = (struct seed){.address = *address, .port = port, .permanent = permanent};
    return &s->seed[i];
}

bool seeds_add(struct seeds *s, const struct address *address, uint16_t port)
{
    return enter_seed(s, address, port, true) != NULL;
}

static bool is_expired(const struct seed *seed, uint64_t now_ms, uint32_t expiry_ms)
{
    return !seed->permanent && (seed->heard_ms == 0 || now_ms - seed->heard_ms >= expiry_ms);
}

void seeds_heard(struct seeds *s, const struct address *address, uint16_t port, uint64_t now_ms,
                 uint32_t expiry_ms)
{
    struct seed *seed = enter_seed(s, address, port, false);
    for (size_t i = 0; !seed && i < s->count; i++)
        if (is_expired(&s->seed[i], now_ms, expiry_ms)) {
            seed = &s->seed[i];
            *seed = (struct seed){.address = *address, .port = port};
        }
    if (seed)
        seed->heard_ms = now_ms;
}

void seeds_remember(struct seeds *s, const struct address *address, uint16_t port)
{
    (void)enter_seed(s, address, port, false);
}

bool seeds_greets(const struct seeds *s, const struct address *address, uint16_t port, uint64_t now_ms,
                  uint32_t expiry_ms)
{
    size_t i = find_seed(s, address, port);
    return i < s->count && !is_expired(&s->seed[i], now_ms, expiry_ms);
}

size_t seeds_due(struct seeds *s, uint64_t now_ms, uint32_t expiry_ms, bool searching,
                 const struct seed *due[static SEEDS_MAX])
{
    size_t silent = searching ? SEEDS_SILENT_MAX : 0, first = s->turn, count = 0;
    for (size_t i = 0; i < s->count; i++) {
        size_t at = (first + i) % s->count;
        struct seed *seed = &s->seed[at];
        if (seed->sent_ms && now_ms - seed->sent_ms < SEEDS_INTERVAL_MS)
            continue;
        if (is_expired(seed, now_ms, expiry_ms)) {
            if (silent == 0)
                continue;
            silent--;
            s->turn = (at + 1) % s->count;
        }
        seed->sent_ms = now_ms;
        due[count++] = seed;
    }
    return count;
}
