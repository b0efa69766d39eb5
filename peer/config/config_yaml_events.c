/* Reads the configuration file's YAML events, and reports where an error is. */
#include "peer/config/config_reading.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <yaml.h>

#include "peer/base/text.h"

int tell_mark(struct reading *r, yaml_mark_t mark)
{
    return err_wrap(r->err, "%s:%zu:%zu", r->file, mark.line + 1, mark.column + 1);
}

int refuse_at(struct reading *r, yaml_mark_t mark, const char *fmt, ...)
{
    char why[ERR_TEXT_BYTES];
    va_list ap;

    va_start(ap, fmt);
    text_vformat(why, sizeof why, fmt, ap);
    va_end(ap);
    err_set(r->err, KPEER_EINVAL, "%s", why);
    return tell_mark(r, mark);
}

/* Whether a line is a setting without a colon and a blank behind its name. */
static bool lacks_colon(const char *line)
{
    char key[48];
    size_t n = strspn(line, "abcdefghijklmnopqrstuvwxyz_");

    snprintf(key, sizeof key, "%.*s", (int)n, line);
    n += strspn(line + n, " ");
    return config_find_key(key) && line[n] && (line[n] != ':' || !strchr(" \t\r\n", line[n + 1]));
}

int not_readable(struct reading *r, yaml_mark_t behind, const char *why)
{
    const char *text = r->text;

    for (size_t line = 0; text && line <= behind.line; line++) {
        if (lacks_colon(text))
            return refuse_at(r, (yaml_mark_t){.line = line},
                             "a setting is written with a colon and a space (try \"expect: 3\")");
        text = strchr(text, '\n');
        text = text ? text + 1 : NULL;
    }
    return refuse_at(r, behind, "%s", why);
}

/* What may stand nowhere in a configuration: aliases, anchors and tags make one text mean another. */
static int plain_event(struct reading *r, const yaml_event_t *e)
{
    const yaml_char_t *anchor = NULL, *tag = NULL;

    if (e->type == YAML_ALIAS_EVENT)
        return refuse_at(r, e->start_mark, "aliases (*%s) are not allowed here", e->data.alias.anchor);
    if (e->type == YAML_SCALAR_EVENT) {
        anchor = e->data.scalar.anchor;
        tag = e->data.scalar.tag;
    } else if (e->type == YAML_SEQUENCE_START_EVENT) {
        anchor = e->data.sequence_start.anchor;
        tag = e->data.sequence_start.tag;
    } else if (e->type == YAML_MAPPING_START_EVENT) {
        anchor = e->data.mapping_start.anchor;
        tag = e->data.mapping_start.tag;
    }
    if (!anchor && !tag)
        return 0;
    return refuse_at(r, e->start_mark, "%s are not allowed here", anchor ? "anchors (&)" : "tags (!)");
}

int next_event(struct reading *r, yaml_event_t *event)
{
    char why[200];

    if (yaml_parser_parse(&r->parser, event))
        return plain_event(r, event);
    memset(event, 0, sizeof *event);
    if (r->parser.error == YAML_MEMORY_ERROR)
        return err_set(r->err, KPEER_ENOMEM, "%s: out of memory", r->file);
    const char *blank =
        r->text ? text_odd_blank(r->text, strlen(r->text), r->parser.problem_mark.line + 1) : NULL;
    if (blank)
        text_format(why, sizeof why, "this is not YAML: %s; replace it with spaces", blank);
    else if (r->parser.problem && strncmp(r->parser.problem, "mapping values are not", 22) == 0)
        text_format(why, sizeof why,
                    "unexpected colon in a value: quote the value, or indent the key like the others");
    else if (r->parser.problem && strncmp(r->parser.problem, "did not find expected", 21) == 0)
        text_format(why, sizeof why,
                    "this does not match the lines above: check the indentation (no tabs), quotes "
                    "and commas (this is not YAML: %s)",
                    r->parser.problem);
    else if (r->parser.context && r->parser.context_mark.line < r->parser.problem_mark.line)
        text_format(why, sizeof why, "this is not YAML: %s %s of line %zu", r->parser.problem,
                    r->parser.context, r->parser.context_mark.line + 1);
    else
        text_format(why, sizeof why, "this is not YAML: %s",
                    r->parser.problem ? r->parser.problem : "unreadable");
    return not_readable(r, r->parser.problem_mark, why);
}

bool is_null(const yaml_event_t *e)
{
    const char *text = (const char *)e->data.scalar.value;

    return e->type == YAML_SCALAR_EVENT && e->data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
           (*text == '\0' || strcmp(text, "~") == 0 || strcmp(text, "null") == 0);
}
