/* The bytes that each kind of field has, and what decoding refuses. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "protocol/wire/field.h"
#include "protocol/wire/schema.h"

struct inner {
    uint16_t port;
};

struct sample {
    uint8_t level;
    int32_t code;
    char name[4];
    uint8_t id[2];
    bool has_inner;
    struct inner inner;
    size_t count;
    uint32_t number[2];
    uint64_t twin[2];
    uint16_t pairs;
    uint8_t pair[2][2];
    const uint8_t *blob;
    size_t blob_bytes;
    bool flag;
    uint8_t extra;
};

static const struct schema_field inner_fields[] = {SCHEMA_FIELD(inner, port)};
static const struct schema inner_schema = SCHEMA(inner, inner_fields, .fields_max = 2);

static const char *check_sample(void *value)
{
    const struct sample *s = value;
    return s->flag && s->extra == s->level ? "they are equal" : NULL;
}

static const struct schema_field fields[] = {
    SCHEMA_VERSION(2),
    SCHEMA_FIELD(sample, level, .min = 1, .max = 5),
    SCHEMA_FIELD(sample, code, .min = -3, .max = 0),
    SCHEMA_FIELD(sample, name, .valid = field_name, .optional = true),
    SCHEMA_FIELD(sample, id),
    SCHEMA_FIELD(sample, inner, .schema = &inner_schema, .present = SCHEMA_AT(sample, has_inner)),
    SCHEMA_LIST(sample, number, count, .least = 1),
    SCHEMA_LIST(sample, twin, count, .same_count = true),
    SCHEMA_PACKED(sample, pair, pairs),
    SCHEMA_BLOB(sample, blob, blob_bytes, 2, .least = 1, .optional = true),
    SCHEMA_FIELD(sample, flag),
    SCHEMA_FIELD(sample, extra, .only_if = SCHEMA_AT(sample, flag)),
};
static const struct schema schema = SCHEMA(sample, fields, .depth = 3, .finish = check_sample);

static const struct sample sample = {.level = 5,
                                     .code = -3,
                                     .name = "n1",
                                     .id = {1, 2},
                                     .has_inner = true,
                                     .inner = {7},
                                     .count = 2,
                                     .number = {1, 2},
                                     .twin = {3, 4},
                                     .pairs = 1,
                                     .pair = {{8, 9}},
                                     .blob = (const uint8_t *)"x",
                                     .blob_bytes = 1,
                                     .flag = true,
                                     .extra = 6};

/* The encoding of each field of `sample`. */
static const char *const encoded[COUNT_OF(fields)] = {
    "\x02",     "\x05",         "\xfd",         "\xa2n1",           "\xc4\x02\x01\x02",
    "\x91\x07", "\x92\x01\x02", "\x92\x03\x04", "\xc4\x02\x08\x09", "\xc4\x01x",
    "\xc3",     "\x06"};

static size_t replace_field(size_t which, const char *by, uint8_t out[static 128])
{
    char text[128] = "\x9c";
    for (size_t i = 0; i < COUNT_OF(encoded); i++) {
        const char *part = i == which ? by : encoded[i];
        mem_append_text(text, sizeof text, part, strlen(part));
    }
    memcpy(out, text, sizeof text);
    return strlen(text);
}

static void test_bytes(void **state)
{
    uint8_t want[128], got[128];
    struct sample back;
    size_t n = replace_field(SIZE_MAX, "", want);
    assert_int_equal(schema_encode_into(&schema, &sample, got, sizeof got), n);
    assert_memory_equal(got, want, n);
    assert_int_equal(schema_decode(&schema, want, n, &back, NULL), 0);
    assert_ptr_equal(back.blob, want + n - 3);
    back.blob = sample.blob;
    assert_memory_equal(&back, &sample, sizeof back);
    assert_int_equal(schema_encode_into(&schema, &sample, got, n - 1), 0);
}

static void test_limits(void **state)
{
    static const struct sample zero;
    static const struct {
        size_t field;
        const char *bytes;
        int code;
    } rows[] = {
        {0, "\x03", KPEER_EVERSION},
        {1, "\x06", KPEER_EINVAL},
        {2, "\x01", KPEER_EINVAL},
        {2, "\xfc", KPEER_EINVAL},
        {3, "\xa0", 0},
        {3, "\xa1N", KPEER_EINVAL},
        {3, "\xa4node", KPEER_ELIMIT},
        {4, "\xc4\x01\x01", KPEER_EINVAL},
        {5, "\xc0", 0},
        {5, "\x91\xce\x01\x01\x01\x01", KPEER_EINVAL},
        {5, "\x93\x01\x01\x01", KPEER_ELIMIT},
        {5, "\x92\x01\x91\x90", KPEER_EINVAL},
        {6, "\x90", KPEER_EINVAL},
        {6, "\x93\x01\x01\x01", KPEER_ELIMIT},
        {7, "\x91\x01", KPEER_EINVAL},
        {8, "\xc4\x03xyz", KPEER_EINVAL},
        {8, "\xc4\x06uvwxyz", KPEER_ELIMIT},
        {9, "\xc0", 0},
        {9, "\xc4\x03xyz", KPEER_ELIMIT},
        {10, "\xc2", KPEER_EINVAL},
        {11, "\xc0", KPEER_EINVAL},
        {11, "\x05", KPEER_EINVAL},
        {11, "\x06\x06", KPEER_EINVAL},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        uint8_t bytes[128], again[128];
        struct sample back;
        size_t n = replace_field(rows[i].field, rows[i].bytes, bytes);
        int code = schema_decode(&schema, bytes, n, &back, NULL);
        if (code != rows[i].code)
            fail_msg("row %zu: %d", i, code);
        if (code) {
            assert_memory_equal(&back, &zero, sizeof back);
            continue;
        }
        assert_int_equal(schema_encode_into(&schema, &back, again, sizeof again), n);
        assert_memory_equal(again, bytes, n);
    }
}

static void test_error_names_the_field(void **state)
{
    uint8_t bytes[128];
    struct sample back;
    struct err err;
    size_t n = replace_field(1, "\x01", bytes);
    bytes[2] = 0;
    assert_int_equal(schema_decode(&schema, bytes, n, &back, &err), KPEER_EINVAL);
    assert_string_equal(err.text, "malformed msgpack: field level: a number is out of its range");
}

static void test_newer_fields_are_skipped(void **state)
{
    uint8_t bytes[128];
    struct sample back;
    size_t n = replace_field(5, "\x92\x09\x91\xc3", bytes);
    assert_int_equal(schema_decode(&schema, bytes, n, &back, NULL), 0);
    assert_int_equal(back.inner.port, 9);
    assert_int_equal(back.extra, 6);
}

static void test_overlong_list_is_not_encoded(void **state)
{
    struct sample bad = sample;
    uint8_t *out = NULL;
    size_t n = 0;
    bad.count = 3;
    assert_int_equal(schema_encode(&schema, &bad, 128, &out, &n, NULL), KPEER_ELIMIT);
}

static void test_signed_text(void **state)
{
    uint8_t whole[128], *out = NULL;
    size_t n = 0, whole_bytes = replace_field(SIZE_MAX, "", whole);
    assert_int_equal(schema_encode_signed(&schema, &sample, "x", 128, &out, &n, NULL), 0);
    assert_int_equal(n, whole_bytes);
    assert_memory_equal(out, "\x9b\xa1x", 3);
    assert_memory_equal(out + 3, whole + 1, n - 3);
    free(out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_bytes),
        cmocka_unit_test(test_limits),
        cmocka_unit_test(test_error_names_the_field),
        cmocka_unit_test(test_newer_fields_are_skipped),
        cmocka_unit_test(test_overlong_list_is_not_encoded),
        cmocka_unit_test(test_signed_text),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
