#include "protocol/wire/migration.h"

#include "protocol/wire/field.h"

#define NAMESPACE_MAX 63
#define CLAIM_MAX     253
#define ALPHANUMERIC  "abcdefghijklmnopqrstuvwxyz0123456789"

static bool is_name(const char *text, size_t length, size_t max, const char *characters)
{
    return length > 0 && length <= max && strspn(text, characters) == length &&
           strchr(ALPHANUMERIC, text[0]) && strchr(ALPHANUMERIC, text[length - 1]);
}

bool migration_is_claim(const char *claim)
{
    const char *slash = strchr(claim, '/');
    return slash && is_name(claim, (size_t)(slash - claim), NAMESPACE_MAX, ALPHANUMERIC "-") &&
           is_name(slash + 1, strlen(slash + 1), CLAIM_MAX, ALPHANUMERIC "-.");
}

struct migration_part migration_part(const struct migration *m, size_t index)
{
    struct migration_part first = {.used_bytes = m->used_bytes, .source_down = m->source_down};

    memcpy(first.source, m->source, sizeof first.source);
    memcpy(first.target, m->target, sizeof first.target);
    return index ? m->more[index - 1] : first;
}

void migration_set_part(struct migration *m, size_t index, const struct migration_part *part)
{
    if (index) {
        m->more[index - 1] = *part;
        return;
    }
    memcpy(m->source, part->source, sizeof m->source);
    memcpy(m->target, part->target, sizeof m->target);
    m->used_bytes = part->used_bytes;
    m->source_down = part->source_down;
}

static const struct schema_field part_fields[] = {
    SCHEMA_FIELD(migration_part, source, .valid = field_name, .optional = true),
    SCHEMA_FIELD(migration_part, target, .valid = field_name),
    SCHEMA_FIELD(migration_part, used_bytes),
    SCHEMA_FIELD(migration_part, source_down),
};
static const struct schema part_schema = SCHEMA(migration_part, part_fields, .fields_max = 16);

static const struct schema_field copy_fields[] = {
    SCHEMA_FIELD(migration_copy, id, .valid = apps_is_volume),
    SCHEMA_FIELD(migration_copy, claim, .valid = migration_is_claim),
};
static const struct schema copy_schema = SCHEMA(migration_copy, copy_fields, .fields_max = 16);

static const struct schema_field fields[] = {
    SCHEMA_VERSION(1),
    SCHEMA_FIELD(migration, id),
    SCHEMA_FIELD(migration, claim, .valid = migration_is_claim),
    SCHEMA_FIELD(migration, target, .valid = field_name, .optional = true),
    SCHEMA_FIELD(migration, source, .valid = field_name, .optional = true),
    SCHEMA_LIST(migration, volume, volume_count, .valid = apps_is_volume),
    SCHEMA_FIELD(migration, used_bytes),
    SCHEMA_FIELD(migration, pods_unready),
    SCHEMA_BLOB(migration, notes, notes_bytes, MIGRATION_BYTES, .optional = true),
    SCHEMA_FIELD(migration, from),
    SCHEMA_FIELD(migration, only),
    SCHEMA_FIELD(migration, missing),
    SCHEMA_FIELD(migration, source_down),
    SCHEMA_LIST(migration, more, more_count, .schema = &part_schema),
    SCHEMA_FIELD(migration, compares_digests),
    SCHEMA_FIELD(migration, source_leaves),
    /* kpeer 0.8 rejects further fields, which is right where they are used. */
    SCHEMA_LIST(migration, copy, copy_count, .schema = &copy_schema, .omitted = true),
    SCHEMA_LIST(migration, full, full_count, .valid = field_name, .omitted = true),
    SCHEMA_LIST(migration, lost, lost_count, .valid = field_name, .omitted = true),
};
const struct schema migration_schema =
    SCHEMA(migration, fields, .depth = 3, .fields_min = 9, .fields_max = 32);
