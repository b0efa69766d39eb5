#include "protocol/wire/schema.h"

#include <sodium.h>

/* Members are bools, enums and integers of 1, 2, 4 or 8 bytes. */
static uint64_t load_number(const uint8_t *value, struct schema_member m)
{
    const void *at = value + m.offset;
    return m.size == 1   ? *(const uint8_t *)at
           : m.size == 2 ? *(const uint16_t *)at
           : m.size == 4 ? *(const uint32_t *)at
                         : *(const uint64_t *)at;
}

static void store_number(uint8_t *value, struct schema_member m, uint64_t number)
{
    void *at = value + m.offset;
    if (m.size == 1)
        *(uint8_t *)at = (uint8_t)number;
    else if (m.size == 2)
        *(uint16_t *)at = (uint16_t)number;
    else if (m.size == 4)
        *(uint32_t *)at = (uint32_t)number;
    else if (m.size == 8)
        *(uint64_t *)at = number;
}

static bool is_list(const struct schema_field *f)
{
    return f->capacity && f->kind != SCHEMA_KIND_PACKED;
}

/* ---- encoding ---- */

/* For an element of a list, `value` is advanced by the elements before it. */
static void put_element(struct pack_writer *w, const struct schema_field *f, const uint8_t *value)
{
    const void *at = value + f->at.offset;
    switch (f->kind) {
    case SCHEMA_KIND_BOOL:
        pack_put_bool(w, load_number(value, f->at));
        break;
    case SCHEMA_KIND_UINT:
        pack_put_uint(w, load_number(value, f->at));
        break;
    case SCHEMA_KIND_INT:
        pack_put_int(w, f->at.size == 4 ? *(const int32_t *)at : *(const int64_t *)at);
        break;
    case SCHEMA_KIND_TEXT:
        pack_put_str(w, at);
        break;
    case SCHEMA_KIND_BYTES:
        pack_put_bin(w, at, f->at.size);
        break;
    case SCHEMA_KIND_STRUCT:
        schema_put(w, f->schema, at);
        break;
    case SCHEMA_KIND_BLOB:
        pack_put_bin(w, *(const uint8_t *const *)at, load_number(value, f->count));
        break;
    case SCHEMA_KIND_PACKED:
        pack_put_bin(w, at, load_number(value, f->count) * f->at.size);
        break;
    case SCHEMA_KIND_CONSTANT:
        pack_put_uint(w, f->max);
        break;
    case SCHEMA_KIND_CUSTOM:
        f->put(w, value);
        break;
    }
}

static bool is_nil(const struct schema_field *f, const uint8_t *value)
{
    return (f->present.size && !load_number(value, f->present)) ||
           (f->absent.size && load_number(value, f->absent)) ||
           (f->only_if.size && !load_number(value, f->only_if)) ||
           (f->kind == SCHEMA_KIND_BLOB && f->optional && !*(const uint8_t *const *)(value + f->at.offset));
}

void schema_put_field(struct pack_writer *w, const struct schema_field *f, const void *value)
{
    size_t count = f->capacity ? load_number(value, f->count) : 0;
    if (count > f->capacity) {
        w->code = w->code ? w->code : KPEER_ELIMIT;
    } else if (is_nil(f, value)) {
        pack_put_nil(w);
    } else if (is_list(f)) {
        pack_put_array(w, count);
        for (size_t i = 0; i < count; i++)
            put_element(w, f, (const uint8_t *)value + i * f->at.size);
    } else {
        put_element(w, f, value);
    }
}

void schema_put(struct pack_writer *w, const struct schema *s, const void *value)
{
    size_t count = s->count;
    while (count > 0 && s->field[count - 1].omitted && load_number(value, s->field[count - 1].count) == 0)
        count--;
    pack_put_array(w, count);
    for (size_t i = 0; i < count; i++)
        schema_put_field(w, &s->field[i], value);
}

int schema_encode(const struct schema *s, const void *value, size_t limit, uint8_t **out, size_t *n,
                  struct err *err)
{
    struct pack_writer w;
    pack_writer_init(&w, limit);
    schema_put(&w, s, value);
    return pack_writer_take(&w, out, n, err);
}

size_t schema_encode_into(const struct schema *s, const void *value, uint8_t *out, size_t room)
{
    struct pack_writer w;
    pack_writer_into(&w, out, room);
    schema_put(&w, s, value);
    return pack_writer_end(&w, NULL) == 0 ? w.used : 0;
}

int schema_encode_signed(const struct schema *s, const void *value, const char *domain, size_t limit,
                         uint8_t **out, size_t *n, struct err *err)
{
    struct pack_writer w;
    pack_writer_init(&w, limit);
    pack_put_array(&w, s->count - 1);
    pack_put_str(&w, domain);
    for (size_t i = 0; i < s->count - 2; i++)
        schema_put_field(&w, &s->field[i], value);
    return pack_writer_take(&w, out, n, err);
}

/* ---- decoding ---- */

static uint64_t read_number(struct pack_reader *r, const struct schema_field *f)
{
    uint64_t widest = UINT64_MAX >> (64 - 8 * f->at.size);
    if (f->kind == SCHEMA_KIND_INT)
        return (uint64_t)pack_int(r, f->min, (int64_t)f->max);
    uint64_t number = pack_uint(r, f->max ? f->max : widest);
    if (number < (uint64_t)f->min)
        pack_fail(r, KPEER_EINVAL, "a number is out of its range");
    return number;
}

static void read_packed(struct pack_reader *r, const struct schema_field *f, uint8_t *value)
{
    size_t n = 0;
    const uint8_t *bytes = pack_bin(r, f->least * f->at.size, f->capacity * f->at.size, &n);
    if (n % f->at.size)
        pack_fail(r, KPEER_EINVAL, "it ends in the middle of an element");
    if (n)
        memcpy(value + f->at.offset, bytes, n);
    store_number(value, f->count, n / f->at.size);
}

static void read_element(struct pack_reader *r, const struct schema_field *f, uint8_t *value)
{
    void *at = value + f->at.offset;
    size_t n = 0;
    switch (f->kind) {
    case SCHEMA_KIND_BOOL:
        store_number(value, f->at, pack_bool(r));
        break;
    case SCHEMA_KIND_UINT:
    case SCHEMA_KIND_INT:
        store_number(value, f->at, read_number(r, f));
        break;
    case SCHEMA_KIND_TEXT:
        pack_str(r, at, f->at.size);
        if (f->valid && !(f->optional && !*(char *)at) && !f->valid(at))
            pack_fail(r, KPEER_EINVAL, "invalid value");
        break;
    case SCHEMA_KIND_BYTES:
        pack_bin_copy(r, at, f->at.size);
        break;
    case SCHEMA_KIND_STRUCT:
        schema_read(r, f->schema, at);
        break;
    case SCHEMA_KIND_BLOB:
        *(const uint8_t **)at = f->optional && pack_nil(r) ? NULL : pack_bin(r, f->least, f->most, &n);
        store_number(value, f->count, n);
        break;
    case SCHEMA_KIND_PACKED:
        read_packed(r, f, value);
        break;
    case SCHEMA_KIND_CONSTANT:
        if (pack_uint(r, UINT32_MAX) != f->max)
            pack_fail(r, f->mismatch, "another one is expected");
        break;
    case SCHEMA_KIND_CUSTOM:
        f->read(r, value);
        break;
    }
}

static void read_list(struct pack_reader *r, const struct schema_field *f, uint8_t *value)
{
    size_t most = f->same_count ? load_number(value, f->count) : f->most ? f->most : f->capacity;
    uint32_t count = pack_array(r, (uint32_t)(f->same_count ? most : f->least), (uint32_t)most);
    store_number(value, f->count, count);
    for (size_t i = 0; i < count && !pack_bad(r); i++)
        read_element(r, f, value + i * f->at.size);
}

void schema_read_field(struct pack_reader *r, const struct schema_field *f, void *value)
{
    bool nil = (f->present.size || f->absent.size || f->only_if.size) && pack_nil(r);
    pack_field(r, f->name);
    store_number(value, f->present, !nil);
    store_number(value, f->absent, nil);
    if (f->only_if.size && nil != !load_number(value, f->only_if))
        pack_fail(r, KPEER_EINVAL, "it contradicts an earlier field");
    if (!nil && is_list(f))
        read_list(r, f, value);
    else if (!nil)
        read_element(r, f, value);
}

void schema_read(struct pack_reader *r, const struct schema *s, void *value)
{
    uint32_t known = (uint32_t)s->count;
    uint32_t least = s->fields_min < 0 ? 0 : s->fields_min ? (uint32_t)s->fields_min : known;
    uint32_t count = pack_array(r, least, s->fields_max ? s->fields_max : known);
    size_t skipped = 0;
    for (uint32_t i = 0; i < count; i++)
        if (i < known)
            schema_read_field(r, &s->field[i], value);
        else
            pack_raw(r, &skipped);
    const char *fault = s->finish && !pack_bad(r) ? s->finish(value) : NULL;
    if (fault) {
        pack_field(r, NULL);
        pack_fail(r, KPEER_EINVAL, fault);
    }
}

int schema_decode(const struct schema *s, const uint8_t *bytes, size_t n, void *out, struct err *err)
{
    struct pack_reader r;
    memset(out, 0, s->size);
    if (pack_open(&r, bytes, n, s->depth ? s->depth : 1, NULL) == 0)
        schema_read(&r, s, out);
    if (pack_bad(&r))
        sodium_memzero(out, s->size);
    return pack_close(&r, err);
}
