#include "protocol/trust/keytext.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/base/typed.h"

#define PREFIX     "kpeer-group-key-"
#define VERSION    "2"
#define HEAD       PREFIX VERSION ":"
#define BODY_CHARS 70 /* 52 bytes in base64 without padding */
#define SUM_BYTES  4
#define SUM_CHARS  (2 * SUM_BYTES)
#define TAIL_CHARS (BODY_CHARS + 1 + SUM_CHARS) /* all that follows the head */
#define WHOLE      (sizeof HEAD - 1 + TAIL_CHARS)

void keytext_pack(const struct secret *key, uint8_t raw[static KEYTEXT_RAW_BYTES])
{
    memcpy(raw, secret_bytes(key), GROUP_KEY_BYTES);
    secret_group_id(key, raw + GROUP_KEY_BYTES);
    mem_put_be(raw + GROUP_KEY_BYTES + GROUP_ID_BYTES, 4, secret_epoch(key));
}

int keytext_unpack(const uint8_t raw[static KEYTEXT_RAW_BYTES], struct secret **out, struct err *err)
{
    uint8_t own[GROUP_ID_BYTES];
    uint32_t epoch = (uint32_t)mem_get_be(raw + GROUP_KEY_BYTES + GROUP_ID_BYTES, 4);
    struct secret *key = secret_later(raw, raw + GROUP_KEY_BYTES, epoch);
    if (!key)
        return err_set(err, KPEER_ENOMEM, "out of guarded memory");
    secret_key_id(key, own);
    if (epoch == 0 && memcmp(own, raw + GROUP_KEY_BYTES, sizeof own) != 0) {
        secret_free(key);
        return err_set(err, KPEER_EINVAL, "the key does not belong to the group that it names");
    }
    *out = key;
    return 0;
}

/* Keyed with nothing: it finds typing errors and is no proof of anything. */
static void make_checksum(const uint8_t raw[static KEYTEXT_RAW_BYTES], char out[static SUM_CHARS + 1])
{
    static const char purpose[] = "kpeer key file checksum";
    uint8_t sum[crypto_generichash_BYTES_MIN];
    crypto_generichash(sum, sizeof sum, raw, KEYTEXT_RAW_BYTES, (const unsigned char *)purpose,
                       sizeof purpose - 1);
    mem_hex(out, sum, SUM_BYTES);
}

void keytext_format(const struct secret *key, char out[static KEYTEXT_BYTES])
{
    char body[BODY_CHARS + 1], sum[SUM_CHARS + 1];
    uint8_t raw[KEYTEXT_RAW_BYTES];
    keytext_pack(key, raw);
    sodium_bin2base64(body, sizeof body, raw, sizeof raw, sodium_base64_VARIANT_URLSAFE_NO_PADDING);
    make_checksum(raw, sum);
    snprintf(out, KEYTEXT_BYTES, HEAD "%s:%s", body, sum);
    sodium_memzero(raw, sizeof raw);
    sodium_memzero(body, sizeof body);
}

/* What follows the head: `n` characters. */
static int parse_tail(const char *tail, size_t n, struct secret **out, struct err *err)
{
    uint8_t raw[KEYTEXT_RAW_BYTES] = {0};
    char sum[SUM_CHARS + 1];
    size_t bytes = 0;
    int code = 0;
    if (n != TAIL_CHARS || tail[BODY_CHARS] != ':')
        return err_set(err, KPEER_EINVAL, "the key has the wrong length: %zu characters instead of %d", n,
                       TAIL_CHARS);
    if (sodium_base642bin(raw, sizeof raw, tail, BODY_CHARS, NULL, &bytes, NULL,
                          sodium_base64_VARIANT_URLSAFE_NO_PADDING) != 0 ||
        bytes != sizeof raw)
        code = err_set(err, KPEER_EINVAL, "invalid key: it contains an invalid character");
    make_checksum(raw, sum);
    if (!code && sodium_memcmp(sum, tail + BODY_CHARS + 1, SUM_CHARS) != 0)
        code = err_set(err, KPEER_EINVAL, "invalid key: its checksum does not match; check for a typo");
    if (!code)
        code = keytext_unpack(raw, out, err);
    sodium_memzero(raw, sizeof raw);
    return code;
}

/* What a word is made of; isalnum would ask the C library for the user's language. */
static bool is_letter(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
}

/* The next character in its plain form, behind which *text goes on; 0: none of a key, as blanks, line ends,
 * quotes, and the signs at which mails break lines. */
static char next_plain(const char **text)
{
    char sign[8];
    size_t n = 1;
    while (((*text)[n] & 0xc0) == 0x80 && n < 4)
        n++;
    memcpy(sign, *text, n);
    sign[n] = '\0';
    *text += n;
    typed_plain(sign);
    char c = sign[0] && !sign[1] && !strchr(" \n\r\"'`=\\", sign[0]) ? sign[0] : '\0';
    if (sign[0] && sign[1])
        c = '?'; /* not ASCII, and so no part of a key */
    sodium_memzero(sign, sizeof sign);
    return c;
}

/* Whether the text begins as keys do. Telephones make the first letter of a line a capital. */
static bool begins_key(const char *text)
{
    static const char prefix[] = PREFIX;
    size_t n = 0;
    while (*text && prefix[n]) {
        char c = next_plain(&text);
        if (c && (n ? c : c | 0x20) != prefix[n])
            return false;
        n += c != '\0';
    }
    return !prefix[n];
}

/* Where a key begins, at the start of a word; NULL: nowhere. */
static const char *find_key(const char *text)
{
    bool inside = false;
    while (*text) {
        if (!inside && begins_key(text))
            return text;
        char c = next_plain(&text);
        inside = is_letter(c) || (c && strchr("-_", c));
    }
    return NULL;
}

/* The key in a text, without what copying and saving brought into it; *more: what is behind it. Where there
 * is none, how the text begins. */
static void take_key(const char *text, char out[static KEYTEXT_BYTES], const char **more)
{
    const char *start = find_key(text);
    size_t used = 0;
    *more = "";
    for (text = start ? start : text; *text && used < KEYTEXT_BYTES - 1;) {
        char c = next_plain(&text);
        if (c)
            out[used++] = c;
        if (used == WHOLE)
            *more = text;
    }
    if (used > WHOLE && !is_letter(out[WHOLE]) && !strchr("-_", out[WHOLE]))
        used = WHOLE; /* a full stop, a bracket, a comment */
    out[used] = '\0';
    if (start)
        out[0] = PREFIX[0];
}

/* One that has its form, and nothing else in it. */
static int parse_plain(const char *text, struct secret **out, struct err *err)
{
    size_t n = strlen(text), head = sizeof HEAD - 1;
    if (n < sizeof PREFIX || strncmp(text, PREFIX, sizeof PREFIX - 1) != 0)
        return err_set(err, KPEER_EINVAL, "this is not a group key: one begins with " HEAD);
    const char *version = text + sizeof PREFIX - 1;
    size_t digits = strspn(version, "0123456789");
    if (digits && digits <= 4 && version[digits] == ':' && strncmp(version, VERSION ":", 2) != 0)
        return err_set(err, KPEER_EVERSION,
                       "the key's format is version %.*s, this kpeer reads " VERSION ": %s", (int)digits,
                       version,
                       digits > 1 || version[0] > VERSION[0] ? "it is from a newer kpeer, which has to be "
                                                               "installed here too"
                                                             : "make a new key");
    if (n < head || strncmp(text, HEAD, head) != 0)
        return err_set(err, KPEER_EINVAL, "this is not a group key: one begins with " HEAD);
    return parse_tail(text + head, n - head, out, err);
}

int keytext_parse(const char *text, struct secret **out, struct err *err)
{
    char plain[KEYTEXT_BYTES] = "";
    const char *more;
    take_key(text, plain, &more);
    int code = !*plain ? err_set(err, KPEER_EINVAL, "it is empty: no group key")
               : find_key(more)
                   ? err_set(err, KPEER_EINVAL, "a second key follows the first one: remove one of them")
                   : parse_plain(plain, out, err);
    sodium_memzero(plain, sizeof plain);
    return code;
}

/* How many characters of a key there are; 0: none begins. */
static size_t count_key(const char *text)
{
    char plain[KEYTEXT_BYTES];
    const char *more;
    take_key(text, plain, &more);
    size_t n = strncmp(plain, HEAD, sizeof HEAD - 1) == 0 ? strlen(plain) : 0;
    sodium_memzero(plain, sizeof plain);
    return n;
}

bool keytext_is_begun(const char *text)
{
    size_t n = count_key(text);
    return n && n < WHOLE;
}

bool keytext_is_whole(const char *text)
{
    return count_key(text) >= WHOLE;
}
