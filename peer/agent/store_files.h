/*
 * What store.c (the folder and its files) and store_identity.c (whose they are) share. Nobody else includes
 * this.
 */
#ifndef KPEER_STORE_FILES_H
#define KPEER_STORE_FILES_H

#include "peer/agent/store.h"

struct store {
    char *dir;
    int fd;      /* the folder */
    int lock;    /* the lock file */
    uid_t owner; /* of the folder, when it was opened */
};

/* A file's contents between header and checksum: written durably, or read into memory that the caller frees
 * (*out NULL when there is none). */
int store_put_file(struct store *s, const char *name, const uint8_t *bytes, size_t n, struct err *err);
int store_get_file(struct store *s, const char *name, uint8_t **out, size_t *n, struct err *err);

/* Copies a file as it is, damaged or not. Absent is success. */
int store_copy_file(struct store *from, struct store *to, const char *name, struct err *err);

/* Says what helps when this file is damaged. */
void store_hint_damaged(const struct store *s, const char *name, struct err *err);

#endif
