#include "peer/executor/base/formats/yamljson.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <yaml.h>

#include "peer/base/text.h"
#include "peer/base/yamlout.h"
#include "peer/executor/base/formats/yamldoc.h"
#include "protocol/base/mem.h"

#define EMITTED_MAX   ((size_t)4 * YAMLJSON_MAX_BYTES)
#define DOCUMENTS_MAX 64
#define DEPTH_MAX     40
#define NODES_MAX     50000 /* counted after aliases are expanded */

#define NBSP       "\xc2\xa0"
#define NBSP_FOUND "invalid YAML: a no-break space (U+00A0); replace it with a space"

struct reader {
    const char *name;
    yaml_document_t document;
    json_t *lines;
    bool is_typed; /* by a person, who may have pasted a no-break space */
    bool is_plain; /* aliases are refused, and "<<" is a key like any other */
    bool is_manifest;
    size_t skipped; /* lines of the file before this text */
    size_t nodes, repeats;
    char path[YAMLJSON_PATH_BYTES];
    struct err *err;
};

static json_t *refuse_node(struct reader *r, const yaml_node_t *node, const char *reason, const char *what)
{
    err_set(r->err, KPEER_EINVAL, "%s:%zu: %s%.80s", r->name, r->skipped + node->start_mark.line + 1, reason,
            what);
    return NULL;
}

static json_t *convert_number(const char *text)
{
    char *end = NULL;
    if (!strchr("+-.0123456789", text[0]))
        return NULL;
    errno = 0;
    long long integer = strtoll(text, &end, 0);
    if (!*end && !errno)
        return json_integer(integer);
    if (text[strspn(text, "+-.0123456789eE")])
        return NULL;
    double real = strtod(text, &end);
    return *end ? NULL : json_real(real);
}

/* It is where YAML expects a space, and has become part of a key or a value. */
static bool has_stray_nbsp(const struct reader *r, const yaml_node_t *node)
{
    return r->is_typed && node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
           strstr((const char *)node->data.scalar.value, NBSP) &&
           fnmatch("@(?(-|*:)" NBSP "*|*" NBSP "?(#*))", (const char *)node->data.scalar.value,
                   FNM_EXTMATCH) == 0;
}

static json_t *convert_scalar(struct reader *r, const yaml_node_t *node, bool as_text)
{
    static const char *const nulls[] = {"", "~", "null", "Null", "NULL", NULL};
    static const char *const trues[] = {"true", "True", "TRUE", "yes", "Yes", "YES", "on", "On", "ON", NULL};
    static const char *const falses[] = {"false", "False", "FALSE", "no",  "No",
                                         "NO",    "off",   "Off",   "OFF", NULL};
    const char *text = (const char *)node->data.scalar.value;
    const char *tag = text_after((const char *)node->tag, "tag:yaml.org,2002:");
    bool plain = tag ? strcmp(tag, "str") != 0 : node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE;
    if (has_stray_nbsp(r, node))
        return refuse_node(r, node, NBSP_FOUND, "");
    if (plain && text_is_one_of(text, nulls))
        return json_null();
    if (!plain || as_text)
        return json_stringn(text, node->data.scalar.length);
    if (text_is_one_of(text, trues) || text_is_one_of(text, falses))
        return json_boolean(text_is_one_of(text, trues));
    json_t *number = convert_number(text);
    return number ? number : json_string(text);
}

static json_t *convert_node(struct reader *r, int index, size_t depth, bool as_text);

static json_t *convert_sequence(struct reader *r, const yaml_node_t *node, size_t depth, bool as_text)
{
    json_auto_t *array = json_array();
    size_t used = strlen(r->path);
    for (const int *item = node->data.sequence.items.start; item < node->data.sequence.items.top; item++) {
        snprintf(r->path + used, sizeof r->path - used, "[%zu]", json_array_size(array));
        if (json_array_append_new(array, convert_node(r, *item, depth + 1, as_text)) != 0)
            return NULL;
    }
    r->path[used] = '\0';
    return json_incref(array);
}

/* `merged`: the maps that "<<" has named. */
static bool merge_maps(json_t *object, const json_t *merged)
{
    json_each (item, merged)
        if (json_object_update_missing(object, item) != 0)
            return false;
    return true;
}

static json_t *convert_mapping(struct reader *r, const yaml_node_t *node, size_t depth, bool as_text)
{
    static const char *const texts[] = {"extraArgs", "kubeletExtraArgs",  "command",
                                        "args",      "certSANs",          "env",
                                        "extraEnvs", "kubernetesVersion", NULL};
    json_auto_t *object = json_object(), *merged = json_array();
    size_t used = strlen(r->path);
    for (const yaml_node_pair_t *p = node->data.mapping.pairs.start; p < node->data.mapping.pairs.top; p++) {
        const yaml_node_t *key = yaml_document_get_node(&r->document, p->key);
        if (key->type != YAML_SCALAR_NODE)
            return refuse_node(r, key, "a key must be text; is this an unfilled template?", "");
        const char *name = (const char *)key->data.scalar.value;
        if (has_stray_nbsp(r, key))
            return refuse_node(r, key, NBSP_FOUND, "");
        if (json_object_get(object, name) && (r->is_typed || !r->is_plain) && !r->is_manifest)
            return refuse_node(r, key, "duplicate key ", name);
        if (r->is_manifest && !depth && json_object_get(object, name) &&
            (strcmp(name, "kind") == 0 || strcmp(name, "metadata") == 0) && ++r->repeats > 1)
            return refuse_node(r, key, "a line with --- is missing before this object", "");
        snprintf(r->path + used, sizeof r->path - used, "%s%s", used ? "." : "", name);
        json_object_set_new(r->lines, r->path, json_integer((json_int_t)key->start_mark.line + 1));
        /* In an EnvVar, only valueFrom.*.optional is not a string. */
        bool is_text = text_is_one_of(name, texts) || (as_text && strcmp(name, "optional") != 0);
        json_auto_t *value = convert_node(r, p->value, depth + 1, is_text && !r->is_manifest);
        bool merges =
            !r->is_plain && strcmp(name, "<<") == 0 && key->data.scalar.style == YAML_PLAIN_SCALAR_STYLE;
        if (!merges ? json_object_set(object, name, value)
                    : json_array_extend(merged, value) && json_array_append(merged, value))
            return NULL;
    }
    r->path[used] = '\0';
    return merge_maps(object, merged) ? json_incref(object) : refuse_node(r, node, "<< needs a map", "");
}

static json_t *convert_node(struct reader *r, int index, size_t depth, bool as_text)
{
    const yaml_node_t *node = yaml_document_get_node(&r->document, index);
    if (depth > (r->is_manifest ? YAMLJSON_MANIFEST_DEPTH : DEPTH_MAX) ||
        ++r->nodes > (r->is_manifest ? YAMLJSON_MANIFEST_VALUES : NODES_MAX))
        return refuse_node(r, node, "nested too deeply, or too many values", "");
    if (!json_object_get(r->lines, r->path))
        json_object_set_new(r->lines, r->path, json_integer((json_int_t)node->start_mark.line + 1));
    if (node->type == YAML_SCALAR_NODE)
        return convert_scalar(r, node, as_text);
    return node->type == YAML_SEQUENCE_NODE ? convert_sequence(r, node, depth, as_text)
                                            : convert_mapping(r, node, depth, as_text);
}

static int refuse_syntax(const struct reader *r, const yaml_parser_t *p, const char *bytes, size_t n)
{
    size_t line = p->problem_mark.line + 1;
    for (size_t i = 0; p->error == YAML_READER_ERROR && i < p->problem_offset && i < n; i++)
        line += bytes[i] == '\n';
    if (n >= 3 && memcmp(bytes, "```", 3) == 0)
        return err_set(r->err, KPEER_EINVAL, "%s:1: invalid YAML: a Markdown code fence; remove it", r->name);
    size_t first = p->error == YAML_SCANNER_ERROR && p->context ? p->context_mark.line + 1 : line - 1;
    for (size_t at = first; p->error != YAML_READER_ERROR && at <= line; at++)
        if (text_odd_blank(bytes, n, at))
            return err_set(r->err, KPEER_EINVAL, "%s:%zu: invalid YAML: %s; replace it with spaces", r->name,
                           r->skipped + at, text_odd_blank(bytes, n, at));
    err_set(r->err, KPEER_EINVAL, "%s:%zu: invalid YAML: %s", r->name, r->skipped + line,
            p->problem ? p->problem : "out of memory");
    return err_hint(r->err, "%s",
                    p->error == YAML_READER_ERROR ? "save the file as UTF-8"
                                                  : "check the indentation (spaces, no tabs) and the quotes");
}

/* 1: the document was read. */
static int read_document(struct reader *r, json_t *documents, json_t *all_lines)
{
    json_auto_t *lines = r->is_typed ? json_object() : NULL;
    r->lines = lines;
    r->path[0] = '\0';
    r->repeats = 0;
    json_auto_t *value = convert_node(r, 1, 0, false);
    if (!value)
        return r->err->code ? r->err->code : err_set(r->err, KPEER_ENOMEM, "out of memory");
    if (!json_is_null(value) &&
        (json_array_append(documents, value) != 0 || (lines && json_array_append(all_lines, lines) != 0)))
        return err_set(r->err, KPEER_ENOMEM, "out of memory");
    return 1;
}

/* Without `documents`, only checks the syntax and the limits. *used is a running total. */
static int read_stream(struct reader *r, const char *bytes, size_t n, struct yamljson_usage *used,
                       json_t *documents, json_t *lines)
{
    struct yamldoc doc = {.depth_max = r->is_manifest ? YAMLJSON_MANIFEST_DEPTH : DEPTH_MAX,
                          .values_max = r->is_manifest ? YAMLJSON_MANIFEST_VALUES : NODES_MAX,
                          .refuses_aliases = r->is_plain,
                          .values = used->values,
                          .alias_bytes = used->alias_bytes};
    int rc = 1, found = 0;
    if ((n > 4 && memcmp(bytes, "%TAG", 4) == 0) || memmem(bytes, n, "\n%TAG", 5)) /* These expand, too. */
        return err_set(r->err, KPEER_EINVAL, "%s: %%TAG directives are not supported", r->name);
    if (!yaml_parser_initialize(&doc.parser))
        return err_set(r->err, KPEER_ENOMEM, "out of memory");
    yaml_parser_set_input_string(&doc.parser, (const unsigned char *)bytes, n);
    for (size_t count = 0; rc == 1; count++) {
        rc = found = yamldoc_read(&doc, documents ? &r->document : NULL);
        if (rc == 1 && r->is_plain && count == DOCUMENTS_MAX)
            rc = err_set(r->err, KPEER_ELIMIT, "too many documents");
        if (rc == 1 && documents)
            rc = read_document(r, documents, lines);
        yaml_document_delete(&r->document);
    }
    const yaml_mark_t *at = &doc.parser.problem_mark;
    if (found < 0 && r->is_plain && doc.parser.problem)
        rc = err_set(r->err, doc.excess ? KPEER_ELIMIT : KPEER_EINVAL, "%s%s, line %zu, column %zu",
                     doc.excess ? "" : "not YAML: ", doc.parser.problem, at->line + 1, at->column + 1);
    else if (found < 0)
        rc = doc.excess
                 ? err_set(r->err, KPEER_EINVAL, "%s:%zu: %s", r->name, r->skipped + at->line + 1, doc.excess)
                 : refuse_syntax(r, &doc.parser, bytes, n);
    *used = (struct yamljson_usage){doc.values, doc.alias_bytes};
    yaml_parser_delete(&doc.parser);
    return rc;
}

static int load_documents(struct reader r, const char *bytes, size_t n, json_t **documents, json_t **lines,
                          struct err *err)
{
    struct err why = {0};
    json_auto_t *all = json_array(), *all_lines = json_array();
    r.is_typed = lines != NULL;
    r.err = &why;
    int rc = all ? read_stream(&r, bytes, n, &(struct yamljson_usage){0}, NULL, NULL) : KPEER_ENOMEM;
    rc = rc ? rc : read_stream(&r, bytes, n, &(struct yamljson_usage){0}, all, all_lines);
    if (rc != 0 && err)
        *err = why;
    if (rc == 0)
        *documents = json_incref(all);
    if (rc == 0 && lines)
        *lines = json_incref(all_lines);
    return rc;
}

int yamljson_measure_manifest(const char *name, size_t skipped, const char *bytes, size_t n,
                              struct yamljson_usage *used, struct err *err)
{
    return read_stream(&(struct reader){.name = name, .is_manifest = true, .skipped = skipped, .err = err},
                       bytes, n, used, NULL, NULL);
}

int yamljson_load(const char *name, const char *bytes, size_t n, json_t **documents, json_t **lines,
                  struct err *err)
{
    return load_documents((struct reader){.name = name}, bytes, n, documents, lines, err);
}

int yamljson_load_manifest(const char *name, size_t skipped, const char *bytes, size_t n, json_t **documents,
                           struct err *err)
{
    return load_documents((struct reader){.name = name, .is_manifest = true, .skipped = skipped}, bytes, n,
                          documents, NULL, err);
}

int yamljson_load_plain(const char *bytes, size_t n, json_t **documents, json_t **lines, struct err *err)
{
    if (n > YAMLJSON_MAX_BYTES)
        return err_set(err, KPEER_ELIMIT, "larger than %d bytes", YAMLJSON_MAX_BYTES);
    return load_documents((struct reader){.name = "YAML", .is_plain = true}, bytes, n, documents, lines, err);
}

int yamljson_load_first(const char *bytes, size_t n, json_t **document, struct err *err)
{
    json_auto_t *documents = NULL;
    int rc = yamljson_load_plain(bytes, n, &documents, NULL, err);
    *document = json_incref(json_array_get(documents, 0));
    return rc;
}

int yamljson_emit(const json_t *documents, char **out, size_t *n, struct err *err)
{
    char *text = calloc(1, EMITTED_MAX); /* a buffer that grew would leave unwiped copies behind */
    FILE *f = text ? fmemopen(text, EMITTED_MAX - 1, "w") : NULL;
    bool written = f && setvbuf(f, NULL, _IONBF, 0) == 0;
    if (!json_is_array(documents))
        written = written && yamlout_write(f, documents);
    json_each_while (document, documents, written)
        written = yamlout_write(f, document);
    char *copy = f && fclose(f) == 0 && written ? strdup(text) : NULL;
    mem_free_secret(text, text ? strlen(text) : 0);
    if (!copy)
        return err_set(err, KPEER_EINVAL, "cannot write YAML: a value is not UTF-8, or too much of it");
    *out = copy;
    *n = strlen(copy);
    return 0;
}

int yamljson_dump(const json_t *documents, char **out, struct err *err)
{
    char *text = NULL;
    size_t n = 0;
    FILE *f = open_memstream(&text, &n);
    bool written = f != NULL;
    json_each_while (document, documents, written)
        written =
            fputs("---\n", f) >= 0 && json_dumpf(document, f, JSON_INDENT(2)) == 0 && fputc('\n', f) != EOF;
    if ((f && fclose(f) != 0) || !written) {
        free(text);
        return err_set(err, KPEER_ENOMEM, "out of memory");
    }
    *out = text;
    return 0;
}

const char *yamljson_show(char out[static YAMLJSON_PATH_BYTES], const json_t *value)
{
    if (json_is_string(value))
        return json_string_value(value);
    cleanup_free char *text = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY | JSON_SORT_KEYS);
    mem_clip_text(out, YAMLJSON_PATH_BYTES, text ? text : "");
    return out;
}

json_t *yamljson_object(json_t *parent, const char *key)
{
    if (!json_is_object(json_object_get(parent, key)))
        json_object_set_new(parent, key, json_object());
    return json_object_get(parent, key);
}

json_t *yamljson_array(json_t *parent, const char *key)
{
    if (!json_is_array(json_object_get(parent, key)))
        json_object_set_new(parent, key, json_array());
    return json_object_get(parent, key);
}
