/*
 * The host's files, by absolute paths below the context's root, and without the journal. peer/base/file.h is
 * the layer below: it takes real paths, such as those of the state directory.
 *
 * A private document lives in a folder of its own on the run folder (memory, on a usual host), mode 0600 in
 * 0700, for as long as one child needs it, and is overwritten before it is removed.
 */
#ifndef KPEER_BASE_FILES_H
#define KPEER_BASE_FILES_H

#include <stdbool.h>
#include <stddef.h>

#include "peer/base/text.h"
#include "peer/executor/base/context.h"
#include "peer/executor/base/formats/yamljson.h"
#include "protocol/base/err.h"

#define FILES_PATH_BYTES  512
#define FILES_TEXT_MAX    (1024 * 1024) /* /proc/net/tcp of a busy host fits */
#define FILES_PRIVATE_DIR "/run/kpeer-private"

/* Reads a whole regular file of at most `max` bytes, absolute and below the context's root. *out is NUL-ended
 * and the caller's to free. KPEER_ENOTFOUND: no such file; KPEER_ELIMIT: larger than max. */
int files_read(const struct exec_ctx *ctx, const char *path, size_t max, char **out, size_t *n,
               struct err *err);

/* The same where the reason for a failure does not matter: then NULL. The second reads FILES_TEXT_MAX. */
char *files_text_up_to(const struct exec_ctx *ctx, const char *path, size_t max);
char *files_text(const struct exec_ctx *ctx, const char *path);

/* Copies the first line, trimmed; "" if there is none. False: the file is unreadable, or the line too long.
 */
bool files_line(const struct exec_ctx *ctx, const char *path, char *out, size_t out_bytes);

/* Writes a text atomically below the context's root, and creates the directories above it. */
int files_put(const struct exec_ctx *ctx, const char *path, const char *text, mode_t mode, struct err *err);

/* The path of `name` in the executor's state directory; it lives as long as a TEXTF. */
#define FILES_STATE(ctx, name) TEXTF("%s/executor/%s", (ctx)->cfg->state_dir, name)

/* `cleanup_text char *text = NULL;` wipes a text that may hold a secret, and frees it, at the end of the
 * scope. */
#define cleanup_text __attribute__((cleanup(files_wipe)))
void files_wipe(char **text);

/* Reads the first YAML document of such a file. */
int files_load(const struct exec_ctx *ctx, const char *path, json_t **document, struct err *err);

/* files_exists follows a symbolic link: use it before reading a file. For files_lexists a broken link counts
 * too: use it before creating, moving or deleting one, and for data whose disk may not be mounted. */
bool files_exists(const struct exec_ctx *ctx, const char *path);
bool files_lexists(const struct exec_ctx *ctx, const char *path);
bool files_is_socket(const struct exec_ctx *ctx, const char *path);

/* The seconds between the file's last change and now, also if the clock has gone back since. Negative: there
 * is no such file. */
int64_t files_age_s(const struct exec_ctx *ctx, const char *path);

/* Whether the program is in one of the usual directories below the root. */
bool files_has_program(const struct exec_ctx *ctx, const char *name);

/* `cleanup_private struct files_private doc = {0};` removes the document on leaving the scope. */
struct files_private {
    char path[FILES_PATH_BYTES];
    size_t bytes;
};
#define cleanup_private __attribute__((cleanup(files_private_remove)))

/* Writes a document; doc->path is then good for an argument vector. */
int files_private_write(const struct exec_ctx *ctx, const char *name, const char *bytes, size_t n,
                        struct files_private *doc, struct err *err);
void files_private_remove(struct files_private *doc);

/* Removes what a crash may have left in the private folder. */
void files_private_sweep(const struct exec_ctx *ctx);

/* Whether a directory has a wanted entry. The second also copies its name, escaped. */
bool files_has_entry(const struct exec_ctx *ctx, const char *dir, bool (*is_wanted)(const char *name));
bool files_find_entry(const struct exec_ctx *ctx, const char *dir, bool (*is_wanted)(const char *name),
                      char *out, size_t out_bytes);

#endif
