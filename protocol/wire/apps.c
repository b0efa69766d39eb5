#include "protocol/wire/apps.h"

#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/wire/field.h"

bool apps_is_volume(const char *name)
{
    return strlen(name) == APPS_VOLUME_BYTES - 1 && strspn(name, "0123456789abcdef") == APPS_VOLUME_BYTES - 1;
}

bool apps_has_port(const struct apps_ports *ports, uint32_t port)
{
    for (size_t i = 0; i < ports->count; i++)
        if (ports->port[i] == port)
            return true;
    return false;
}

bool apps_add_port(struct apps_ports *ports, uint32_t port)
{
    if (apps_has_port(ports, port))
        return true;
    if (ports->count == APPS_PORTS_MAX)
        return false;
    ports->port[ports->count++] = port;
    return true;
}

bool apps_add_volume(struct apps_volumes *volumes, const char *name)
{
    return volumes->count < APPS_SPARE_MAX &&
           mem_copy_text(volumes->name[volumes->count], APPS_VOLUME_BYTES, name) == 0 && ++volumes->count;
}

/* ---- encoding ---- */

#define PORT_MAX APPS_PORT(APPS_SCTP, UINT16_MAX)

static void put_empty_list(struct pack_writer *w, const void *value)
{
    (void)value;
    pack_put_array(w, 0);
}

static void skip_list(struct pack_reader *r, void *value)
{
    size_t bytes = 0;

    (void)value;
    pack_raw(r, &bytes);
}

/* Keeps the positions of the fields after it. */
#define UNUSED_LIST SCHEMA_CUSTOM("unused", put_empty_list, skip_list)

static const struct schema_field order_fields[] = {
    SCHEMA_LIST(apps_order, ports.port, ports.count, .max = PORT_MAX),
    UNUSED_LIST,
    UNUSED_LIST,
    UNUSED_LIST,
    SCHEMA_FIELD(apps_order, spare, .max = APPS_SPARE_MAX),
};
static const struct schema order_schema = SCHEMA(apps_order, order_fields, .depth = 2);

static const struct schema_field report_fields[] = {
    SCHEMA_LIST(apps_report, asked.port, asked.count, .max = PORT_MAX),
    SCHEMA_LIST(apps_report, used.port, used.count, .max = PORT_MAX),
    UNUSED_LIST,
    SCHEMA_LIST(apps_report, spare.name, spare.count, .valid = apps_is_volume),
    SCHEMA_FIELD(apps_report, disk_mb),
};
static const struct schema report_schema = SCHEMA(apps_report, report_fields, .depth = 2);

static const struct schema_field parts_fields[] = {
    SCHEMA_BLOB(apps_parts, note, note_bytes, APPS_NOTE_BYTES, .least = 1),
    SCHEMA_BLOB(apps_parts, volumes, volumes_bytes, APPS_VOLUME_NOTE_BYTES, .least = 1, .optional = true),
};
static const struct schema parts_schema = SCHEMA(apps_parts, parts_fields);

static const struct schema_field host_fields[] = {
    SCHEMA_FIELD(apps_host, name, .valid = field_name),
    SCHEMA_FIELD(apps_host, address, .valid = field_address),
    SCHEMA_FIELD(apps_host, identified),
    SCHEMA_FIELD(apps_host, proven),
    SCHEMA_FIELD(apps_host, due),
    SCHEMA_BLOB(apps_host, note, note_bytes, APPS_JOINED_BYTES, .least = 1, .optional = true),
};
static const struct schema host_schema = SCHEMA(apps_host, host_fields);

int apps_order_encode(const struct apps_order *o, uint8_t **out, size_t *n, struct err *err)
{
    return schema_encode(&order_schema, o, APPS_NOTE_BYTES, out, n, err);
}

int apps_order_decode(const uint8_t *bytes, size_t n, struct apps_order *out, struct err *err)
{
    const struct apps_parts parts = apps_split(bytes, n);
    return schema_decode(&order_schema, parts.note, parts.note_bytes, out, err);
}

int apps_report_encode(const struct apps_report *report, uint8_t **out, size_t *n, struct err *err)
{
    return schema_encode(&report_schema, report, APPS_NOTE_BYTES, out, n, err);
}

int apps_report_decode(const uint8_t *bytes, size_t n, struct apps_report *out, struct err *err)
{
    const struct apps_parts parts = apps_split(bytes, n);
    return schema_decode(&report_schema, parts.note, parts.note_bytes, out, err);
}

int apps_join(const struct apps_parts *parts, uint8_t **out, size_t *n, struct err *err)
{
    return schema_encode(&parts_schema, parts, APPS_JOINED_BYTES, out, n, err);
}

struct apps_parts apps_split(const uint8_t *bytes, size_t n)
{
    const struct apps_parts whole = {.note = bytes, .note_bytes = n};
    struct apps_parts parts;
    return schema_decode(&parts_schema, bytes, n, &parts, NULL) == 0 ? parts : whole;
}

void apps_put_host(struct pack_writer *w, const struct apps_host *h)
{
    schema_put(w, &host_schema, h);
}

void apps_read_host(struct pack_reader *r, struct apps_host *h)
{
    *h = (struct apps_host){.note = NULL};
    schema_read(r, &host_schema, h);
}
