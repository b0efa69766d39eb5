#include "protocol/wire/volumes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FIELDS_MAX  16
#define ENTRY_BYTES 120 /* of a volume in an order, without its claim's name */

void volume_list_fini(struct volume_list *list)
{
    free(list->item);
    *list = (struct volume_list){0};
}

void volume_note_fini(struct volume_note *note)
{
    volume_list_fini(&note->list);
    volume_list_fini(&note->bindings);
}

struct volume *volume_add(struct volume_list *list, const struct volume *volume)
{
    struct volume *item =
        list->count < VOLUME_LIST_MAX ? mem_grow(list->item, list->count, &list->room, sizeof *item) : NULL;
    if (!item)
        return NULL;
    list->item = item;
    list->item[list->count] = *volume;
    return &list->item[list->count++];
}

struct volume *volume_find(const struct volume_list *list, const char *id)
{
    for (size_t i = 0; i < list->count; i++)
        if (strcmp(list->item[i].id, id) == 0)
            return &list->item[i];
    return NULL;
}

void volume_drop(struct volume_list *list, const char *id)
{
    struct volume *found = volume_find(list, id);
    if (found)
        memmove(found, found + 1, (size_t)(&list->item[--list->count] - found) * sizeof *found);
}

bool volume_has_room(const struct volume_list *list, const char *claim)
{
    size_t bytes = sizeof(struct volume_note) + ENTRY_BYTES + strlen(claim);
    for (size_t i = 0; i < list->count; i++)
        bytes += ENTRY_BYTES + strlen(list->item[i].claim);
    return bytes <= (size_t)APPS_VOLUME_NOTE_BYTES;
}

bool volume_is_ahead(const struct volume *record, const struct volume *api)
{
    return api->since_s && record->since_s > api->since_s;
}

bool volume_is_word(const char *text)
{
    return text[strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789-./")] == '\0';
}

void volume_stamp(const struct volume *record, char out[static VOLUME_STAMP_BYTES])
{
    snprintf(out, VOLUME_STAMP_BYTES, "%s %s%s%s", record->uid[0] ? record->uid : "-",
             record->flags & VOLUME_RETAIN ? "Retain" : "Delete",
             record->flags & (VOLUME_RELEASED | VOLUME_DELETING) ? " released" : "",
             record->flags & VOLUME_MISSING ? " missing" : "");
}

static const struct schema_field volume_fields[] = {
    SCHEMA_FIELD(volume, id, .valid = apps_is_volume),
    SCHEMA_FIELD(volume, claim, .valid = volume_is_word),
    SCHEMA_FIELD(volume, uid, .valid = volume_is_word),
    SCHEMA_FIELD(volume, stamp),
    SCHEMA_FIELD(volume, node, .valid = volume_is_word),
    SCHEMA_FIELD(volume, flags),
    SCHEMA_FIELD(volume, used_bytes, .max = INT64_MAX),
    SCHEMA_FIELD(volume, deleted_s, .max = INT64_MAX / 2),
    SCHEMA_FIELD(volume, since_s),
    SCHEMA_FIELD(volume, superseded_s),
};
static const struct schema volume_schema =
    SCHEMA(volume, volume_fields, .fields_min = 7, .fields_max = FIELDS_MAX);

static const struct schema_field binding_fields[] = {
    SCHEMA_FIELD(volume, id, .valid = apps_is_volume),
    SCHEMA_FIELD(volume, claim, .valid = volume_is_word),
    SCHEMA_FIELD(volume, node, .valid = volume_is_word),
    SCHEMA_FIELD(volume, flags),
    SCHEMA_FIELD(volume, since_s),
    SCHEMA_FIELD(volume, requested_bytes, .max = INT64_MAX),
};
static const struct schema binding_schema =
    SCHEMA(volume, binding_fields, .fields_min = 5, .fields_max = FIELDS_MAX);

static void put_volumes(struct pack_writer *w, const struct schema *schema, const struct volume_list *list)
{
    pack_put_array(w, list->count);
    for (size_t i = 0; i < list->count; i++)
        schema_put(w, schema, &list->item[i]);
}

static void read_volumes(struct pack_reader *r, const struct schema *schema, struct volume_list *list)
{
    uint32_t count = pack_array(r, 0, VOLUME_LIST_MAX);
    for (uint32_t i = 0; i < count && !pack_bad(r); i++) {
        struct volume v = {0};
        schema_read(r, schema, &v);
        if (!pack_bad(r) && !volume_add(list, &v))
            pack_fail(r, KPEER_ELIMIT, "too many volumes");
    }
}

static void put_list(struct pack_writer *w, const void *value)
{
    put_volumes(w, &volume_schema, &((const struct volume_note *)value)->list);
}

static void read_list(struct pack_reader *r, void *value)
{
    read_volumes(r, &volume_schema, &((struct volume_note *)value)->list);
}

static void put_bindings(struct pack_writer *w, const void *value)
{
    put_volumes(w, &binding_schema, &((const struct volume_note *)value)->bindings);
}

static void read_bindings(struct pack_reader *r, void *value)
{
    read_volumes(r, &binding_schema, &((struct volume_note *)value)->bindings);
}

static const struct schema_field note_fields[] = {
    SCHEMA_FIELD(volume_note, node, .valid = volume_is_word),
    SCHEMA_FIELD(volume_note, problem),
    SCHEMA_CUSTOM("list", put_list, read_list),
    SCHEMA_FIELD(volume_note, dynamic),
    SCHEMA_FIELD(volume_note, refusal),
    SCHEMA_FIELD(volume_note, abandoned),
    SCHEMA_FIELD(volume_note, keep_s),
    SCHEMA_FIELD(volume_note, unlisted),
    SCHEMA_FIELD(volume_note, has_bindings),
    SCHEMA_CUSTOM("bindings", put_bindings, read_bindings),
};
static const struct schema note_schema =
    SCHEMA(volume_note, note_fields, .depth = 4, .fields_min = 3, .fields_max = FIELDS_MAX);

int volume_note_encode(const struct volume_note *note, uint8_t **out, size_t *n, struct err *err)
{
    return schema_encode(&note_schema, note, APPS_VOLUME_NOTE_BYTES, out, n, err);
}

int volume_note_decode(const uint8_t *bytes, size_t n, struct volume_note *out, struct err *err)
{
    struct pack_reader r;
    memset(out, 0, sizeof *out);
    if (pack_open(&r, bytes, n, note_schema.depth, NULL) == 0)
        schema_read(&r, &note_schema, out);
    int rc = pack_close(&r, err);
    if (rc != 0) {
        volume_note_fini(out);
        memset(out, 0, sizeof *out);
    }
    return rc;
}
