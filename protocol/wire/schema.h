/*
 * Describes a msgpack format once, as a table of the members of a struct, and both encodes and decodes by it.
 *
 * A value is an array of its fields, in the order of the table. The C type of a member decides its encoding:
 * bool, integer, text (char[]), binary of a fixed size (uint8_t[]), or a struct with a schema of its own.
 * Limits and checks apply to decoding. A table is a format on the wire or on disk: do not reorder it. Pure.
 */
#ifndef KPEER_SCHEMA_H
#define KPEER_SCHEMA_H

#include "protocol/base/mem.h"
#include "protocol/wire/pack.h"

enum schema_kind {
    SCHEMA_KIND_BOOL,
    SCHEMA_KIND_UINT,
    SCHEMA_KIND_INT,
    SCHEMA_KIND_TEXT,
    SCHEMA_KIND_BYTES,
    SCHEMA_KIND_STRUCT,
    SCHEMA_KIND_BLOB,
    SCHEMA_KIND_PACKED,
    SCHEMA_KIND_CONSTANT,
    SCHEMA_KIND_CUSTOM,
};

struct schema_member {
    size_t offset;
    size_t size; /* 0: there is no such member */
};

struct schema_field {
    /* Set by the macros below. */
    enum schema_kind kind;
    const char *name;
    struct schema_member at;    /* of a list: its first element */
    struct schema_member count; /* of a list's elements, or of a blob's bytes */
    size_t capacity;            /* of a list; 0: it is none */
    int mismatch;               /* the error code for another value than the constant `max` */
    void (*put)(struct pack_writer *w, const void *value);
    void (*read)(struct pack_reader *r, void *value);

    /* Options. */
    int64_t min;        /* of an integer … */
    uint64_t max;       /* … 0 for an unsigned one: whatever it can hold */
    size_t least, most; /* elements of a list (`most` 0: its capacity), or bytes of a blob */
    bool same_count;    /* an earlier list has the same `count`, and they must agree */
    bool omitted;       /* a list among the last fields is not sent while it and those after it are empty */
    bool (*valid)(const char *text); /* protocol/wire/field.h */
    bool optional;                   /* an empty text is valid too; a blob that is NULL is nil */
    const struct schema *schema;     /* of a struct */
    struct schema_member present;    /* a bool that is not encoded: false stands for nil … */
    struct schema_member absent;     /* … or true does */
    struct schema_member only_if;    /* an earlier field: this one is nil exactly if that one is zero */
};

struct schema {
    const struct schema_field *field;
    size_t count;
    size_t size;         /* of the struct */
    unsigned depth;      /* of its arrays, for schema_decode; 0 counts as 1 */
    int32_t fields_min;  /* an older kpeer sends only this many; 0: all; -1: none */
    uint32_t fields_max; /* a newer kpeer may append fields up to this many, which are skipped */
    /* After a value was read: checks its fields against each other, and derives members that are not encoded.
     * Returns NULL, or what is wrong as static text. */
    const char *(*finish)(void *value);
};

/* In these macros `tag` names a struct, and the remaining arguments are options, such as `.max = 3`. */
#define SCHEMA(tag, table, ...)                                                                              \
    {                                                                                                        \
        .field = (table), .count = COUNT_OF(table), .size = sizeof(struct tag), __VA_ARGS__                  \
    }

// clang-format off
#define SCHEMA_OF(tag, member) (((struct tag *)0)->member)
#define SCHEMA_AT(tag, member) {offsetof(struct tag, member), sizeof SCHEMA_OF(tag, member)}
#define SCHEMA_KIND(member)                                                                                  \
    _Generic((member), bool: SCHEMA_KIND_BOOL, int32_t: SCHEMA_KIND_INT, int64_t: SCHEMA_KIND_INT,           \
             unsigned char: SCHEMA_KIND_UINT, unsigned short: SCHEMA_KIND_UINT, unsigned: SCHEMA_KIND_UINT,  \
             unsigned long: SCHEMA_KIND_UINT, unsigned long long: SCHEMA_KIND_UINT,                          \
             char *: SCHEMA_KIND_TEXT, uint8_t *: SCHEMA_KIND_BYTES, default: SCHEMA_KIND_STRUCT)

#define SCHEMA_FIELD(tag, member, ...)                                                                       \
    {.kind = SCHEMA_KIND(SCHEMA_OF(tag, member)), .name = #member, .at = SCHEMA_AT(tag, member), __VA_ARGS__}

/* The first `used` elements of the C array `member`, as an array. The options apply to each of them. */
#define SCHEMA_LIST(tag, member, used, ...)                                                                  \
    {.kind = SCHEMA_KIND(SCHEMA_OF(tag, member)[0]), SCHEMA_ELEMENTS(tag, member, used), __VA_ARGS__}

/* The same as one binary, for elements that consist of bytes. */
#define SCHEMA_PACKED(tag, member, used, ...)                                                                \
    {.kind = SCHEMA_KIND_PACKED, SCHEMA_ELEMENTS(tag, member, used), __VA_ARGS__}

#define SCHEMA_ELEMENTS(tag, member, used)                                                                   \
    .name = #member, .at = {offsetof(struct tag, member), sizeof SCHEMA_OF(tag, member)[0]},                 \
    .count = SCHEMA_AT(tag, used), .capacity = COUNT_OF(SCHEMA_OF(tag, member))

/* A pointer and a length, as a binary of at most `limit` bytes. Decoded, it points into the input. */
#define SCHEMA_BLOB(tag, member, length, limit, ...)                                                         \
    {.kind = SCHEMA_KIND_BLOB, .name = #member, .at = SCHEMA_AT(tag, member),                                \
     .count = SCHEMA_AT(tag, length), .most = (limit), __VA_ARGS__}

/* Numbers that no member holds. */
#define SCHEMA_VERSION(n) {.kind = SCHEMA_KIND_CONSTANT, .name = "version", .max = (n), .mismatch = KPEER_EVERSION}
#define SCHEMA_TYPE(n)    {.kind = SCHEMA_KIND_CONSTANT, .name = "type", .max = (n), .mismatch = KPEER_EINVAL}

/* One value that two functions write and read. They get the whole struct. */
#define SCHEMA_CUSTOM(word, writer, reader) {.kind = SCHEMA_KIND_CUSTOM, .name = (word), .put = (writer), .read = (reader)}
// clang-format on

/* Encodes in at most `limit` bytes; the caller frees *out. Errors as in pack_writer_end. */
int schema_encode(const struct schema *s, const void *value, size_t limit, uint8_t **out, size_t *n,
                  struct err *err);
/* Encodes into the caller's buffer and returns the length; 0 on failure. */
size_t schema_encode_into(const struct schema *s, const void *value, uint8_t *out, size_t room);
/* What is signed of a value whose last two fields are a certificate and the signature: `domain`, then the
 * other fields. */
int schema_encode_signed(const struct schema *s, const void *value, const char *domain, size_t limit,
                         uint8_t **out, size_t *n, struct err *err);

/* Members that the bytes do not set are zero, and all of *out is after a failure. Errors as in pack_close. */
int schema_decode(const struct schema *s, const uint8_t *bytes, size_t n, void *out, struct err *err);

/* A value, or one field of it, as part of another encoding. Reading sets only the members that it reads. */
void schema_put(struct pack_writer *w, const struct schema *s, const void *value);
void schema_read(struct pack_reader *r, const struct schema *s, void *value);
void schema_put_field(struct pack_writer *w, const struct schema_field *f, const void *value);
void schema_read_field(struct pack_reader *r, const struct schema_field *f, void *value);

#endif
