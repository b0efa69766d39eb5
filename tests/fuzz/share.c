/* What a member says of files: to a host that has one content and wants another. */
#include <sodium.h>
#include <stdlib.h>

#include "protocol/share/share.h"
#include "protocol/wire/pack.h"
#include "tests/fuzz/fuzz.h"

#define CONTENT_BYTES 40000

static uint8_t content[CONTENT_BYTES];
static struct content_item has, wants;

static void on_send(void *ctx, const struct peer_id *to, const uint8_t *bytes, size_t n)
{
    (void)ctx;
    (void)to;
    FUZZ_MUST(share_is_message(bytes, n));
}

static size_t on_read(void *ctx, const struct content_digest *d, uint64_t offset, uint8_t *out, size_t n)
{
    (void)ctx;
    FUZZ_MUST(content_compare(d, &has.digest) == 0);
    size_t left = offset < CONTENT_BYTES ? CONTENT_BYTES - (size_t)offset : 0;
    n = n < left ? n : left;
    memcpy(out, content + CONTENT_BYTES - left, n);
    return n;
}

static bool on_write(void *ctx, const struct content_digest *d, uint64_t offset, const uint8_t *bytes,
                     size_t n)
{
    (void)ctx;
    (void)bytes;
    FUZZ_MUST(content_compare(d, &wants.digest) == 0 && offset + n <= wants.size);
    return true;
}

/* No bytes but the right ones are ever taken for them, and those are not to be found by chance. */
static void on_news(void *ctx, const struct content_digest *d, enum share_news news,
                    const struct peer_id *from, uint32_t took_ms)
{
    (void)ctx;
    (void)from;
    (void)took_ms;
    FUZZ_MUST(content_compare(d, &wants.digest) == 0 && news != SHARE_TAKEN);
}

static void on_wrong(void *ctx, const struct content_digest *d, const struct peer_id *from)
{
    (void)ctx;
    (void)d;
    (void)from;
}

static void set_up(void)
{
    for (size_t i = 0; i < sizeof content; i++)
        content[i] = (uint8_t)(i * 7);
    has.size = CONTENT_BYTES;
    crypto_hash_sha256(has.digest.b, content, sizeof content);
    memset(wants.digest.b, 0xab, sizeof wants.digest.b);
    wants.size = 3;
}

/* Each message has its length before it, in two bytes. */
static void share(const uint8_t *bytes, size_t n)
{
    static const struct share_callbacks callbacks = {
        .send = on_send, .read = on_read, .write = on_write, .news = on_news, .wrong = on_wrong};
    const struct peer_id me = {{1}}, other = {{2}};
    uint64_t now_ms = 1000;
    set_up();
    struct share *s = share_new(&me, 0, &callbacks, NULL);
    FUZZ_MUST(s);
    share_members(s, &other, 1, now_ms);
    share_have(s, &has.digest);
    share_want(s, &wants, 1, now_ms);
    while (n >= 2) {
        size_t length = (size_t)bytes[0] << 8 | bytes[1];
        length = length < n - 2 ? length : n - 2;
        share_message(s, &other, bytes + 2, length, now_ms);
        share_tick(s, now_ms);
        now_ms += 100;
        bytes += 2 + length;
        n -= 2 + length;
    }
    share_free(s);
}

static void put_message(struct pack_writer *w, uint8_t *out, size_t *used)
{
    FUZZ_MUST(pack_writer_end(w, NULL) == 0);
    out[*used] = (uint8_t)(w->used >> 8);
    out[*used + 1] = (uint8_t)w->used;
    memcpy(out + *used + 2, w->bytes, w->used);
    *used += 2 + w->used;
    pack_writer_fini(w);
}

/* It has what is wanted, sends a part of it, and asks for what is had. */
static void seed(struct fuzz_sink *sink)
{
    static const uint8_t no_lists[SHARE_LISTS * (CONTENT_DIGEST_BYTES + 4)];
    uint8_t out[1024], entry[CONTENT_DIGEST_BYTES + 1];
    struct pack_writer w;
    size_t used = 0;
    set_up();
    memcpy(entry, wants.digest.b, CONTENT_DIGEST_BYTES);
    for (uint8_t holding = 3; holding >= 1; holding--) {
        entry[CONTENT_DIGEST_BYTES] = holding;
        pack_writer_init(&w, sizeof out);
        pack_put_array(&w, 4);
        pack_put_uint(&w, 1);
        pack_put_uint(&w, 3);
        pack_put_bin(&w, no_lists, sizeof no_lists);
        pack_put_bin(&w, entry, sizeof entry);
        put_message(&w, out, &used);
    }
    pack_writer_init(&w, sizeof out);
    pack_put_array(&w, 4);
    pack_put_uint(&w, 3);
    pack_put_bin(&w, wants.digest.b, CONTENT_DIGEST_BYTES);
    pack_put_uint(&w, 0);
    pack_put_bin(&w, "abc", 3);
    put_message(&w, out, &used);
    pack_writer_init(&w, sizeof out);
    pack_put_array(&w, 3);
    pack_put_uint(&w, 2);
    pack_put_bin(&w, has.digest.b, CONTENT_DIGEST_BYTES);
    pack_put_uint(&w, 32768);
    put_message(&w, out, &used);
    fuzz_give(sink, out, used);
}

const struct fuzz_target fuzz_share[] = {
    {"share", "what a member says of files", 1024, share, seed},
    {0},
};
