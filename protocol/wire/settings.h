/*
 * The cluster's settings as text, and changes to them. Pure. Only peer/config knows what the keys mean.
 *
 * The first line is "#SERIAL CLUSTER_ID"; before there is a cluster, "#0". Each other line is a mark and
 * KEY=VALUE. A list of edits has the same lines, without the first.
 */
#ifndef KPEER_WIRE_SETTINGS_H
#define KPEER_WIRE_SETTINGS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SETTINGS_BYTES     12288 /* with the NUL */
#define SETTINGS_OWN_BYTES 2048

enum settings_mark {
    SETTINGS_SET = '+',      /* by a command */
    SETTINGS_FILE = '*',     /* from a host's configuration */
    SETTINGS_FILL = '?',     /* likewise, but it replaces no value */
    SETTINGS_UNSET = '-',    /* the value is ignored */
    SETTINGS_WITHDRAW = '!', /* unsets this value, unless a command has set it */
};

struct settings_line {
    const char *rest; /* the text after this line; NULL is an empty text */
    char mark;
    char key[64];
    const char *value; /* not terminated */
    int value_bytes;
};

/* for (struct settings_line line = {.rest = text}; settings_next(&line);) skips all other lines. */
bool settings_next(struct settings_line *line);
bool settings_find(const char *text, const char *key, struct settings_line *out);
bool settings_equal(const struct settings_line *a, const struct settings_line *b);

/* Applies one edit. False if the result does not fit: `text` is then unchanged. */
bool settings_put(char text[static SETTINGS_BYTES], const struct settings_line *edit);
bool settings_add(char text[static SETTINGS_BYTES], char mark, const char *key, const char *value);

/* The text after its first line. */
const char *settings_body(const char *text);
/* 0 for the settings of another cluster. */
uint64_t settings_serial(const char *text, const char *cluster_id);

#endif
