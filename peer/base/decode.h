/*
 * The bytes of a file that a user has saved, as UTF-8 text. libyaml decodes them, so every such file can have
 * the encodings of YAML: UTF-8, or UTF-16 with a byte order mark. Anybody may use this module.
 */
#ifndef KPEER_DECODE_H
#define KPEER_DECODE_H

#include <stddef.h>

#include "protocol/base/err.h"
#include "protocol/base/secret.h"

#define DECODE_ROOM(n) ((2 * (size_t)(n)) + 1) /* enough for the text of `n` bytes, and its NUL */

/* Writes the text without its byte order mark to `out`, which has DECODE_ROOM(n) bytes. No other copy stays
 * in memory. KPEER_EINVAL: another encoding, or a control character; the error begins with `name` and the
 * line. */
int decode_text(const char *name, const void *bytes, size_t n, char *out, struct err *err);

/* The group key in the bytes of the key file `path`. The errors are those of decode_text and keytext_parse.
 */
int decode_key_file(const char *path, const void *bytes, size_t n, struct secret **out, struct err *err);

/* The length of the UTF-8 byte order mark at the start of `text`, or 0. For text whose other bytes must stay
 * as they are: a password, or another program's configuration. */
size_t decode_mark_length(const char *text);

#endif
