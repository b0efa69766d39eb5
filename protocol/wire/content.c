#include "protocol/wire/content.h"

#include <sodium.h>

#include "protocol/base/mem.h"
#include "protocol/wire/field.h"
#include "protocol/wire/schema.h"

#define ITEM_BYTES (CONTENT_DIGEST_BYTES + 8)

void content_name(const struct content_digest *d, char out[static CONTENT_NAME_BYTES])
{
    mem_hex(out, d->b, sizeof d->b);
}

bool content_parse(const char *hex, struct content_digest *out)
{
    const size_t digits = CONTENT_NAME_BYTES - 1;
    return strlen(hex) == digits && strspn(hex, "0123456789abcdef") == digits &&
           sodium_hex2bin(out->b, sizeof out->b, hex, digits, NULL, NULL, NULL) == 0;
}

static void put_items(struct pack_writer *w, const void *value)
{
    const struct content_note *note = value;
    uint8_t bytes[CONTENT_ITEMS_MAX * ITEM_BYTES];
    for (size_t i = 0; i < note->count; i++) {
        uint8_t *at = bytes + i * ITEM_BYTES;
        memcpy(at, note->item[i].digest.b, CONTENT_DIGEST_BYTES);
        mem_put_be(at + CONTENT_DIGEST_BYTES, 8, note->item[i].size);
    }
    pack_put_bin(w, bytes, note->count * ITEM_BYTES);
}

static void read_items(struct pack_reader *r, void *value)
{
    struct content_note *note = value;
    size_t n = 0;
    const uint8_t *bytes = pack_bin(r, 0, (size_t)CONTENT_ITEMS_MAX * ITEM_BYTES, &n);
    if (n % ITEM_BYTES)
        pack_fail(r, KPEER_EINVAL, "half a content");
    note->count = pack_bad(r) ? 0 : n / ITEM_BYTES;
    for (size_t i = 0; i < note->count; i++) {
        const uint8_t *at = bytes + i * ITEM_BYTES;
        struct content_item *item = &note->item[i];
        memcpy(item->digest.b, at, CONTENT_DIGEST_BYTES);
        item->size = mem_get_be(at + CONTENT_DIGEST_BYTES, 8);
        if (item->size > CONTENT_SIZE_MAX)
            pack_fail(r, KPEER_EINVAL, "a content is larger than any file");
    }
}

static const struct schema_field note_fields[] = {
    SCHEMA_TYPE(STEP_FRAME_CONTENT),
    SCHEMA_FIELD(content_note, id, .min = 1),
    SCHEMA_FIELD(content_note, word, .min = 1, .max = CONTENT_WORDS - 1),
    SCHEMA_FIELD(content_note, from, .valid = field_name, .optional = true),
    SCHEMA_FIELD(content_note, took_ms),
    SCHEMA_CUSTOM("item", put_items, read_items),
};
static const struct schema note_schema = SCHEMA(content_note, note_fields);

int content_encode(const struct content_note *note, uint8_t **out, size_t *out_bytes, struct err *err)
{
    if (note->count > CONTENT_ITEMS_MAX)
        return err_set(err, KPEER_ELIMIT, "more than %d contents at once", CONTENT_ITEMS_MAX);
    return schema_encode(&note_schema, note, STEP_FRAME_MAX, out, out_bytes, err);
}

int content_decode(const uint8_t *bytes, size_t n, struct content_note *note, struct err *err)
{
    if (n > STEP_FRAME_MAX)
        return err_set(err, KPEER_ELIMIT, "a frame of %zu bytes", n);
    return schema_decode(&note_schema, bytes, n, note, err);
}
