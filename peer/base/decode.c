#include "peer/base/decode.h"

#include <sodium.h>
#include <string.h>
#include <yaml.h>

#include "peer/base/text.h"
#include "protocol/trust/keytext.h"

#define BYTE_ORDER_MARK "\xef\xbb\xbf"

/* libyaml's reader. It decodes the next part of the input into parser->buffer, and adds a NUL after the last
 * part. The library exports it, but yaml.h does not declare it. */
int yaml_parser_update_buffer(yaml_parser_t *parser, size_t length);

static int refuse_bytes(const char *name, const yaml_parser_t *parser, const char *bytes, struct err *err)
{
    size_t line = 1;

    for (size_t i = 0; i < parser->problem_offset; i++)
        line += bytes[i] == '\n';
    return err_set(err, KPEER_EINVAL, "%s:%zu: this is not UTF-8 text (%s): save the file as UTF-8", name,
                   line, parser->problem);
}

static bool copy_decoded(yaml_parser_t *parser, char *out)
{
    while (yaml_parser_update_buffer(parser, 1)) {
        out = mempcpy(out, parser->buffer.pointer, (size_t)(parser->buffer.last - parser->buffer.pointer));
        if (out[-1] == '\0')
            return true;
        parser->buffer.pointer = parser->buffer.last;
        parser->unread = 0;
    }
    return false;
}

int decode_text(const char *name, const void *bytes, size_t n, char *out, struct err *err)
{
    yaml_parser_t parser;

    if (!yaml_parser_initialize(&parser))
        return err_set(err, KPEER_ENOMEM, "out of memory");
    yaml_parser_set_input_string(&parser, bytes, n);
    int code = copy_decoded(&parser, out) ? 0 : refuse_bytes(name, &parser, bytes, err);

    sodium_memzero(parser.raw_buffer.start, (size_t)(parser.raw_buffer.end - parser.raw_buffer.start));
    sodium_memzero(parser.buffer.start, (size_t)(parser.buffer.end - parser.buffer.start));
    yaml_parser_delete(&parser);
    return code;
}

int decode_key_file(const char *path, const void *bytes, size_t n, struct secret **out, struct err *err)
{
    char *text = secret_alloc(DECODE_ROOM(n));

    if (!text)
        return err_set(err, KPEER_ENOMEM, "out of guarded memory");
    int code = decode_text(TEXTF("key file %s", path), bytes, n, text, err);
    if (code == 0) {
        code = keytext_parse(text, out, err);
        if (code)
            err_wrap(err, "key file %s", path);
    }
    secret_release(text);
    return code;
}

size_t decode_mark_length(const char *text)
{
    return text_after(text, BYTE_ORDER_MARK) ? strlen(BYTE_ORDER_MARK) : 0;
}
