/* Examines all files of a directory: the disk space that they use, and their last change. */
#ifndef KPEER_STORAGE_TREE_SIZE_H
#define KPEER_STORAGE_TREE_SIZE_H

#include <stdbool.h>
#include <stdint.h>

/* It stops when clock_ms() has passed `until_ms`. False: *bytes covers only a part of the directory. */
bool tree_size(const char *path, uint64_t until_ms, uint64_t *bytes);

/* Whether no file has changed at or after this Unix time. False also if the search was stopped. */
bool tree_is_unchanged(const char *path, uint64_t since_s, uint64_t until_ms);

#endif
