/*
 * An entry of the setting `registries`, and the files that it names. The configuration holds only the path
 * of the credentials; root reads them where they are needed.
 */
#ifndef KPEER_REGISTRY_H
#define KPEER_REGISTRY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/err.h"

#define REGISTRIES_MAX       16
#define REGISTRY_MIRRORS_MAX 4
#define REGISTRY_HOST_BYTES  128
#define REGISTRY_TEXT_BYTES  256
#define REGISTRY_ANY         "*" /* all registries that have no entry of their own */

struct registry_entry {
    char host[REGISTRY_HOST_BYTES];                          /* HOST[:PORT], or REGISTRY_ANY */
    char mirrors[REGISTRY_MIRRORS_MAX][REGISTRY_TEXT_BYTES]; /* [SCHEME://]HOST[:PORT][/PATH] */
    size_t mirror_count;
    char ca[REGISTRY_TEXT_BYTES];               /* a path; may be empty */
    char credentials_file[REGISTRY_TEXT_BYTES]; /* likewise */
    bool insecure;                              /* plain HTTP */
    bool skip_verify;
};

/* The entry's USER:PASSWORD in base64; free it with mem_free_secret. A file that other users can read is
 * refused. Errors never quote the file. */
int registry_read_credentials(const struct registry_entry *entry, char **out, struct err *err);

/* The certificates in the entry's CA file, without anything else that it holds; the caller frees them. */
int registry_read_pem(const char *path, char **out, struct err *err);
int registry_read_ca(const struct registry_entry *entry, char **out, struct err *err);

/* Whether the CA and the credentials of each entry are usable. */
int registry_check_files(const struct registry_entry *entries, size_t count, struct err *err);

/* KPEER_EINVAL, meant as a warning: a mirror has a path without /v2. That suits Nexus, but not Harbor. */
int registry_check_paths(const struct registry_entry *entries, size_t count, struct err *err);

/* A number that changes whenever a credentials file does; 0 if there are none. */
int64_t registry_stamp(const struct registry_entry *entries, size_t count);

#endif
