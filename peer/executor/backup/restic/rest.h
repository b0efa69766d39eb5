/* The files of a repository in the working directory, as both ends of restic's REST protocol handle them. */
#ifndef KPEER_BACKUP_RESTIC_REST_H
#define KPEER_BACKUP_RESTIC_REST_H

#include <jansson.h>
#include <openssl/bio.h>
#include <stdbool.h>

#include "peer/base/space.h"

#define REST_NAME_DIGITS 64
#define REST_UPLOADS     "kpeer-uploads" /* has the files that are being received */
#define REST_DELETED     "deleted"       /* see mirror.h */

struct rest_file {
    char type[16];
    char name[REST_NAME_DIGITS + 1]; /* its SHA-256; empty for a list, `config` and REST_DELETED */
    char path[128];                  /* for a list, a pattern */
};

/* `target` is "/config", "/TYPE/NAME" or, for a list, "/TYPE/". False: it is invalid. */
bool rest_parse(const char *target, struct rest_file *out);

/* A new array of {name, size}; NULL: the directory cannot be read. */
json_t *rest_list(const struct rest_file *list);

/* Sends the bytes of `fd` from `at` up to `end`. */
bool rest_send(BIO *io, int fd, uint64_t at, uint64_t end);

/* Counts *bytes down while it reads them, even after a failure, so that the connection stays usable. The file
 * is verified and synced before it gets its name. Returns 0 or an errno; EBADMSG: the content is wrong. */
int rest_receive(BIO *io, unsigned long long *bytes, const struct rest_file *file,
                 const struct space_guard *space);

#endif
