#include "peer/executor/base/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "protocol/base/mem.h"

int files_read(const struct exec_ctx *ctx, const char *path, size_t max, char **out, size_t *n,
               struct err *err)
{
    return file_read(exec_at(ctx, path), max, out, n, err);
}

char *files_text_up_to(const struct exec_ctx *ctx, const char *path, size_t max)
{
    return file_text(exec_at(ctx, path), max);
}

char *files_text(const struct exec_ctx *ctx, const char *path)
{
    return files_text_up_to(ctx, path, FILES_TEXT_MAX);
}

bool files_line(const struct exec_ctx *ctx, const char *path, char *out, size_t out_bytes)
{
    cleanup_free char *text = files_text(ctx, path);
    struct text_lines l = {.rest = text};

    out[0] = 0;
    text_next_line(&l);
    return text && mem_copy_text(out, out_bytes, l.line) == 0;
}

int files_put(const struct exec_ctx *ctx, const char *path, const char *text, mode_t mode, struct err *err)
{
    const char *full = exec_at(ctx, path);
    int rc = file_make_parents(full, err);
    return rc ? rc : file_put_text(full, text, mode, err);
}

void files_wipe(char **text)
{
    if (*text)
        mem_free_secret(*text, strlen(*text));
    *text = NULL;
}

int files_load(const struct exec_ctx *ctx, const char *path, json_t **document, struct err *err)
{
    cleanup_text char *text = NULL;
    size_t n = 0;
    int rc = files_read(ctx, path, YAMLJSON_MAX_BYTES, &text, &n, err);
    return rc ? rc : yamljson_load_first(text, n, document, err);
}

bool files_exists(const struct exec_ctx *ctx, const char *path)
{
    struct stat st;
    return stat(exec_at(ctx, path), &st) == 0;
}

bool files_is_socket(const struct exec_ctx *ctx, const char *path)
{
    struct stat st;
    return stat(exec_at(ctx, path), &st) == 0 && S_ISSOCK(st.st_mode);
}

bool files_has_program(const struct exec_ctx *ctx, const char *name)
{
    static const char *const dirs[] = {"/usr/bin", "/usr/local/bin", "/usr/sbin", "/bin"};

    for (size_t i = 0; i < COUNT_OF(dirs); i++)
        if (files_exists(ctx, TEXTF("%s/%s", dirs[i], name)))
            return true;
    return false;
}

bool files_lexists(const struct exec_ctx *ctx, const char *path)
{
    struct stat st;
    return lstat(exec_at(ctx, path), &st) == 0;
}

int64_t files_age_s(const struct exec_ctx *ctx, const char *path)
{
    struct stat st;

    return stat(exec_at(ctx, path), &st) == 0 ? llabs(time(NULL) - st.st_mtime) : -1;
}

static int private_dir(const struct exec_ctx *ctx, struct err *err)
{
    const char *dir = exec_at(ctx, FILES_PRIVATE_DIR);
    struct stat st;
    if (mkdir(dir, 0700) < 0 && errno != EEXIST)
        return err_errno(err, errno, "cannot make %s", dir);
    if (lstat(dir, &st) < 0)
        return err_errno(err, errno, "cannot access %s", dir);
    if (!S_ISDIR(st.st_mode) || st.st_uid != geteuid() || (st.st_mode & 077) != 0)
        return err_set(err, KPEER_EREFUSED, "%s is not a directory private to this user (mode 0700)", dir);
    return 0;
}

int files_private_write(const struct exec_ctx *ctx, const char *name, const char *bytes, size_t n,
                        struct files_private *doc, struct err *err)
{
    int rc = private_dir(ctx, err);
    if (rc != 0)
        return rc;
    char path[FILES_PATH_BYTES];
    int length =
        snprintf(path, sizeof path, "%s/%s.%d.yaml", exec_at(ctx, FILES_PRIVATE_DIR), name, (int)getpid());
    if (length < 0 || (size_t)length >= sizeof path)
        return err_set(err, KPEER_ELIMIT, "the path of the document %s is too long", name);
    unlink(path);
    cleanup_fd int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        return err_errno(err, errno, "cannot make %s", path);
    memcpy(doc->path, path, sizeof path);
    doc->bytes = n;
    return file_write_all(fd, bytes, n) ? 0 : err_errno(err, errno, "cannot write %s", path);
}

static void overwrite_file(const char *path, size_t n)
{
    static const char zeros[4096];
    cleanup_fd int fd = open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0)
        return;
    while (n > 0) {
        size_t part = n < sizeof zeros ? n : sizeof zeros;
        if (!file_write_all(fd, zeros, part))
            return;
        n -= part;
    }
    fdatasync(fd);
}

void files_private_remove(struct files_private *doc)
{
    if (!doc->path[0])
        return;
    overwrite_file(doc->path, doc->bytes);
    unlink(doc->path);
    doc->path[0] = '\0';
}

void files_private_sweep(const struct exec_ctx *ctx)
{
    if (!files_lexists(ctx, FILES_PRIVATE_DIR) || private_dir(ctx, NULL) != 0)
        return;
    cleanup_list struct file_list left = file_list(exec_at(ctx, FILES_PRIVATE_DIR), "*");
    for (size_t i = 0; i < left.count; i++) {
        struct stat st;
        if (lstat(left.of[i].path, &st) < 0 || !S_ISREG(st.st_mode))
            continue;
        overwrite_file(left.of[i].path, (size_t)st.st_size);
        unlink(left.of[i].path);
    }
}

bool files_has_entry(const struct exec_ctx *ctx, const char *dir, bool (*is_wanted)(const char *name))
{
    return files_find_entry(ctx, dir, is_wanted, (char[NAME_MAX]){0}, NAME_MAX);
}

bool files_find_entry(const struct exec_ctx *ctx, const char *dir, bool (*is_wanted)(const char *name),
                      char *out, size_t out_bytes)
{
    cleanup_dir DIR *d = opendir(exec_at(ctx, dir));

    for (struct dirent *e; d && (e = readdir(d)) != NULL;)
        if (is_wanted(e->d_name)) {
            text_escape(out, out_bytes, e->d_name, strlen(e->d_name));
            return true;
        }
    return false;
}
