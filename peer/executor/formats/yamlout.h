/*
 * Writing documents of libyaml's into memory.
 *
 * Failures stick and are told once, by yamlout_finish. What is written may hold a secret: every buffer of its
 * own is wiped before it is freed. Used by this folder.
 */
#ifndef KPEER_YAMLOUT_H
#define KPEER_YAMLOUT_H

#include <stdbool.h>
#include <stddef.h>
#include <yaml.h>

#include "protocol/base/err.h"

#define YAMLOUT_MAX_BYTES (4 * 1024 * 1024)

struct yamlout {
    yaml_emitter_t emitter;
    unsigned char *bytes;
    size_t n;
    bool failed;
};

/* Starts a stream. yamlout_finish is due after it, whatever comes between. */
void yamlout_init(struct yamlout *y);

/* Emits a whole document of libyaml's and deletes it. */
void yamlout_document(struct yamlout *y, yaml_document_t *document);

/* Ends the stream. 0: *out holds *n bytes and a NUL, to be wiped and freed with mem_free_secret. KPEER_ENOMEM
 * or KPEER_EINVAL (a value that is not UTF-8). */
int yamlout_finish(struct yamlout *y, char **out, size_t *n, struct err *err);

#endif
