#include "peer/executor/base/formats/yamldoc.h"

#include <jansson.h>

#define cleanup_event __attribute__((cleanup(yaml_event_delete)))

enum { ALIAS_BYTES_MAX = 16 << 20, VALUE_BYTES = 32, ANCHORS_MAX = 50000, SLOW_LEVELS = 16 };

struct reading {
    struct yamldoc *doc;
    yaml_document_t *out;
    json_t *anchors; /* {NAME: its node in `out`, or else its size}; 0 while that is still being measured */
    size_t bytes;    /* with expanded aliases */
};

static int refuse_event(struct yamldoc *doc, const yaml_event_t *event, const char *excess)
{
    doc->parser.problem = doc->excess = excess;
    doc->parser.problem_mark = event->start_mark;
    return -1;
}

static int follow_alias(struct reading *r, const yaml_event_t *event)
{
    const json_t *anchor = json_object_get(r->anchors, (const char *)event->data.alias.anchor);
    int value = (int)json_integer_value(anchor);

    if (r->doc->refuses_aliases)
        return refuse_event(r->doc, event, "an alias (*name), which is not allowed here");
    if (!value)
        return refuse_event(r->doc, event, anchor ? YAMLDOC_TOO_DEEP : "an alias (*name) without an anchor");
    r->bytes += (size_t)value;
    if (!r->out && (r->doc->alias_bytes += (size_t)value) > ALIAS_BYTES_MAX)
        return refuse_event(r->doc, event, "aliases (*name) expand to more than 16 MiB in all");
    return value;
}

static int add_node(yaml_document_t *out, const yaml_event_t *event)
{
    yaml_char_t *tag = event->data.scalar.tag ? event->data.scalar.tag : (yaml_char_t[]){"?"};
    int node = event->type == YAML_SCALAR_EVENT
                   ? yaml_document_add_scalar(out, tag, event->data.scalar.value,
                                              (int)event->data.scalar.length, event->data.scalar.style)
               : event->type == YAML_MAPPING_START_EVENT
                   ? yaml_document_add_mapping(out, NULL, YAML_ANY_MAPPING_STYLE)
                   : yaml_document_add_sequence(out, NULL, YAML_ANY_SEQUENCE_STYLE);

    if (node)
        yaml_document_get_node(out, node)->start_mark = event->start_mark;
    return node ? node : -1;
}

/* Returns a positive number for a node, 0 at the end of a map or list, and -1 on failure. */
static int read_node(struct reading *r, size_t depth) /* NOLINT(misc-no-recursion): up to depth_max */
{
    cleanup_event yaml_event_t event = {0};

    if (!yaml_parser_parse(&r->doc->parser, &event))
        return -1;
    if (event.type == YAML_MAPPING_END_EVENT || event.type == YAML_SEQUENCE_END_EVENT)
        return 0;
    if (depth > r->doc->depth_max)
        return refuse_event(r->doc, &event, YAMLDOC_TOO_DEEP);
    r->doc->values += 1 + depth / SLOW_LEVELS; /* libyaml's time for a value grows with its depth. */
    if (r->doc->values > r->doc->values_max || json_object_size(r->anchors) > ANCHORS_MAX)
        return refuse_event(r->doc, &event, YAMLDOC_TOO_MANY);
    if (event.type == YAML_ALIAS_EVENT)
        return follow_alias(r, &event);
    const char *anchor = (const char *)event.data.scalar.anchor; /* All three events start with it. */
    bool is_scalar = event.type == YAML_SCALAR_EVENT, is_map = event.type == YAML_MAPPING_START_EVENT;
    int node = r->out ? add_node(r->out, &event) : 1, child = 0;
    size_t before = r->bytes;

    r->bytes += VALUE_BYTES + (is_scalar ? event.data.scalar.length : 0);
    if (anchor)
        json_object_set_new(r->anchors, anchor, json_integer(r->out ? node : 0));
    while (node > 0 && !is_scalar && (child = read_node(r, depth + 1)) > 0) {
        int value = is_map ? read_node(r, depth + 1) : child;

        if (value < 0 || (r->out && !(is_map ? yaml_document_append_mapping_pair(r->out, node, child, value)
                                             : yaml_document_append_sequence_item(r->out, node, child))))
            return -1;
    }
    if (anchor && !r->out)
        json_object_set_new(r->anchors, anchor, json_integer((json_int_t)(r->bytes - before)));
    return child < 0 ? child : node;
}

int yamldoc_read(struct yamldoc *doc, yaml_document_t *out)
{
    json_auto_t *anchors = json_object();

    if (out && !yaml_document_initialize(out, NULL, NULL, NULL, 1, 1))
        return -1;
    for (;;) {
        cleanup_event yaml_event_t event = {0};

        if (!yaml_parser_parse(&doc->parser, &event))
            return -1;
        if (event.type == YAML_STREAM_END_EVENT)
            return 0;
        if (event.type == YAML_DOCUMENT_START_EVENT)
            return read_node(&(struct reading){doc, out, anchors, 0}, 0) < 0 ? -1 : 1;
    }
}
