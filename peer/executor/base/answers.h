/*
 * What programs said of themselves a moment ago: a version, the images that go with one.
 *
 * Making a host ready asks kubeadm a dozen times for its version, from workers that know nothing of each
 * other, and each time costs a start of the program. An answer is kept by the program's file (inode, size,
 * times) and arguments, for ANSWERS_MS if the file may be a wrapper around what changes, else for an hour.
 * Memory that the executor shares with its workers; a slot that two write at once is no answer. spawn.c is
 * the one user.
 */
#ifndef KPEER_ANSWERS_H
#define KPEER_ANSWERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define ANSWERS_MS    30000
#define ANSWERS_BYTES 16000 /* longer ones are not kept */
#define ANSWERS_MAX   16

/* Opens the memory, before there are workers; once is enough. Without it nothing is kept. A command calls it
 * so that its executors, one for each step, share their answers. The agent must not: it could then change
 * what its executor sees. */
void answers_open(void);

uint64_t answers_lifetime_ms(const char *path);

/* The kept answer of the program at `path` to `argv` (NULL-ended), copied into `out`. False: there is none.
 */
bool answers_find(const char *path, const char *const *argv, char out[static ANSWERS_BYTES], size_t *n);

void answers_keep(const char *path, const char *const *argv, const char *bytes, size_t n);

#endif
