/* Measures the disk space that a directory uses. */
#ifndef KPEER_STORAGE_TREE_SIZE_H
#define KPEER_STORAGE_TREE_SIZE_H

#include <stdbool.h>
#include <stdint.h>

/* It stops when clock_ms() has passed `until_ms`. False: *bytes covers only a part of the directory. */
bool tree_size(const char *path, uint64_t until_ms, uint64_t *bytes);

#endif
