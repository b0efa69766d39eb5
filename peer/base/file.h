/*
 * Files as kpeer reads and writes them: bounded, and atomically.
 */
#ifndef KPEER_FILE_H
#define KPEER_FILE_H

#include <dirent.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>
#include <time.h>

#include "protocol/base/err.h"

/* A descriptor that is closed at the end of its scope, unless it is below 0: cleanup_fd int fd = open(…); */
#define cleanup_fd __attribute__((cleanup(file_close)))
void file_close(const int *fd);

/* The same for a folder that is read; NULL: it could not be opened. */
#define cleanup_dir __attribute__((cleanup(file_close_dir)))
void file_close_dir(DIR **d);

/* Reads what is at `path`, at most `max` bytes, whatever size the file system tells (/proc tells none). *out
 * ends with a NUL that is not counted, and is the caller's to free. `n` may be NULL. KPEER_ENOTFOUND: there
 * is none; KPEER_ELIMIT: larger than `max`; KPEER_EINVAL: not a regular file (symbolic links in its last part
 * are followed). */
int file_read(const char *path, size_t max, char **out, size_t *n, struct err *err);

/* As file_read, where the reason for a failure does not matter: then NULL. */
char *file_text(const char *path, size_t max);

/* The entries of a directory that match a shell pattern ("*.conf", "*.@(tar|tgz)"), sorted by name. As in the
 * shell, "*" skips hidden ones. Use: cleanup_list struct file_list list = file_list(dir, "*"); */
struct file_list {
    struct file_entry {
        char *path;
        const char *name;
    } * of;
    size_t count;
    int error; /* an errno if the list is incomplete: ENOENT for a missing directory */
};
#define cleanup_list __attribute__((cleanup(file_list_fini)))
struct file_list file_list(const char *dir, const char *pattern);
void file_list_fini(struct file_list *list);

/* Reads until there are `n` bytes or the file ends: how many there were; -1: errno tells why not. */
ssize_t file_read_up_to(int fd, void *out, size_t n);

/* False: errno tells why not. */
bool file_write_all(int fd, const void *bytes, size_t n);

/* Copies what is left of `from`, `most` bytes of it at most, to `to` (negative: nowhere), and makes the
 * SHA-256 of what it copied. Returns how many bytes these were; -1: errno tells why not. */
int64_t file_copy(int from, int to, uint64_t most, uint8_t digest[static 32]);

/* The SHA-256 and the size of a file. */
int file_measure(const char *path, uint8_t digest[static 32], uint64_t *bytes, struct err *err);

/* Puts `n` bytes at `path` so that a crash leaves the old or the new file: new file, fsync, rename, fsync of
 * the folder. Owner and mode are as given; uid and gid -1 leave the caller's own. */
int file_put(const char *path, const void *bytes, size_t n, mode_t mode, uid_t uid, gid_t gid,
             struct err *err);

/* The same for a text that the caller owns. NULL, as from a failed json_dumps, is KPEER_ENOMEM. */
int file_put_text(const char *path, const char *text, mode_t mode, struct err *err);

/* How a file is to look. */
struct file_look {
    mode_t mode;
    uid_t uid; /* -1: the caller's own */
    gid_t gid;
    bool dated; /* with this mtime, not that of the moment */
    struct timespec mtime;
};

/* As file_put, and the new file beside `path` always has the same name, so that file_sweep finds what a crash
 * left of it. For paths that one process at a time writes. */
int file_write(const char *path, const void *bytes, size_t n, const struct file_look *look, struct err *err);

/* Removes what a crash left of a file_write to `path`. */
int file_sweep(const char *path, struct err *err);

/* Removes the file and syncs its folder. Absent is success. */
int file_remove(const char *path, struct err *err);

/* Removes everything in the directory `path`, and `path` too if `itself`. All recursive deletion goes through
 * here. It follows no symbolic link and enters no mount of any kind, not even one on `path`: that is
 * KPEER_EREFUSED. An absent path is success. The first failure is returned; the rest is still removed. */
int file_remove_tree(const char *path, bool itself, struct err *err);

/* As file_remove_tree with `itself`, but stops with KPEER_ETIMEOUT once clock_ms() has passed `until_ms`. */
int file_remove_tree_until(const char *path, uint64_t until_ms, struct err *err);

/* As file_remove_tree, but removes only directories that hold no files. */
void file_remove_empty_dirs(const char *path);

/* Syncs the folder that `path` lies in, so that what was made or renamed there lasts. */
int file_sync_folder(const char *path, struct err *err);

/* Makes the folder `path` and the missing ones above it, with `mode` for the last and 0755 for the others. */
int file_make_dirs(const char *path, mode_t mode, struct err *err);

/* As file_make_dirs for the folder that `path` lies in. */
int file_make_parents(const char *path, struct err *err);

#endif
