/*
 * What has changed in a directory that a pod writes to, for backups and moves.
 *
 * A write to a dirty mapped page changes no timestamp. So a ctime is trusted only if the file was synced
 * after that time. A pod can replace any name with a symbolic link, so files are reached only through
 * descriptors.
 */
#ifndef KPEER_CHANGES_H
#define KPEER_CHANGES_H

#include <dirent.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

#define CHANGES_SECOND_NS INT64_C(1000000000)
#define CHANGES_TICK_NS   (CHANGES_SECOND_NS * 11 / 10) /* the coarsest timestamps have whole seconds */

/* Nanoseconds of the wall clock: now, and at the file's last change. */
int64_t changes_clock(void);
int64_t changes_time(const struct stat *st);

/* Whether any later write changes the file's ctime. `synced_ns` is from before the sync. */
bool changes_is_settled(const struct stat *st, int64_t synced_ns);

/* An empty name is `parent` itself. NULL sets errno. */
DIR *changes_open_directory(int parent, const char *name, unsigned depth);

/* NULL with errno 0 at the end. */
const char *changes_next_name(DIR *directory);

#endif
