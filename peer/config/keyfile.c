#include "peer/config/keyfile.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/decode.h"
#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/config/config.h"
#include "protocol/base/hint.h"

/* The open descriptor is what is judged: a name could be exchanged in between. */
static int judge_file(int fd, const char *path, struct err *err)
{
    struct stat st;

    if (fstat(fd, &st) != 0)
        return err_errno(err, errno, "key file %s", path);
    if (!S_ISREG(st.st_mode))
        return err_set(err, KPEER_EREFUSED, "key file %s is not a regular file", path);
    if (st.st_uid != 0 && st.st_uid != geteuid()) {
        err_set(err, KPEER_EREFUSED, "key file %s belongs to user %u, who can replace it", path,
                (unsigned)st.st_uid);
        return err_hint(err, "`sudo chown root:root %s && sudo chmod 600 %s`", HINT_WORD(path),
                        HINT_WORD(path));
    }
    if (st.st_mode & 077) {
        err_set(err, KPEER_EREFUSED, "key file %s is accessible to other users (mode %04o)", path,
                (unsigned)(st.st_mode & 07777));
        return err_hint(err,
                        "`sudo chmod 600 %s`; if another user may have read it, generate a new key: `sudo "
                        "kpeer key generate --force`",
                        HINT_WORD(path));
    }
    return 0;
}

int keyfile_read(const char *path, struct secret **out, struct err *err)
{
    cleanup_fd int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY);
    char bytes[KEYTEXT_FILE_BYTES + 1];
    ssize_t n;
    int code;

    if (fd < 0 && errno == ENOENT)
        return err_set(err, KPEER_ENOTFOUND, "there is no group key at %s", path);
    if (fd < 0 && errno == ELOOP)
        return err_set(err, KPEER_EREFUSED, "key file %s is a symbolic link", path);
    if (fd < 0)
        return err_errno(err, errno, "key file %s", path);
    code = judge_file(fd, path, err);
    if (code)
        return code;
    n = read(fd, bytes, sizeof bytes);
    if (n < 0)
        return err_errno(err, errno, "key file %s", path);
    code = decode_key_file(path, bytes, (size_t)n, out, err);
    sodium_memzero(bytes, sizeof bytes);
    return code;
}

/* Gives the written file its name; link() refuses an existing one, rename() replaces it. */
static int name_it(const char *tmp, const char *path, bool replace, struct err *err)
{
    if (replace ? rename(tmp, path) : link(tmp, path)) {
        int code = errno == EEXIST ? err_set(err, KPEER_EREFUSED, "a key already exists at %s", path)
                                   : err_errno(err, errno, "key file %s", path);
        unlink(tmp);
        return code;
    }
    if (!replace)
        unlink(tmp);
    return 0;
}

static int write_tmp(const char *tmp, const struct secret *key, struct err *err)
{
    cleanup_fd int fd = open(tmp, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
    char text[KEYTEXT_BYTES + 1];
    int failed;

    if (fd < 0)
        return err_errno(err, errno, "key file %s", tmp);
    keytext_format(key, text);
    strcat(text, "\n");
    failed = fchmod(fd, 0600) || !file_write_all(fd, text, strlen(text)) || fsync(fd) ? errno : 0;
    sodium_memzero(text, sizeof text);
    if (!failed)
        return 0;
    unlink(tmp);
    return err_errno(err, failed, "key file %s", tmp);
}

int keyfile_write(const char *path, const struct secret *key, bool replace, struct err *err)
{
    const char *folder = dirname(TEXTF("%s", path)), *tmp = TEXTF("%s.%ld", path, (long)getpid());

    /* Only the last folder: a mistyped path must not grow a tree. */
    if (mkdir(folder, 0755) && errno != EEXIST)
        return err_errno(err, errno, "directory %s", folder);
    int code = write_tmp(tmp, key, err);
    if (!code)
        code = name_it(tmp, path, replace, err);
    return code ? code : file_sync_folder(path, err);
}

int keyfile_keep_old(const char *path, char old[static CONFIG_PATH_BYTES + 8], struct err *err)
{
    snprintf(old, CONFIG_PATH_BYTES + 8, "%s.old", path);
    if (access(path, F_OK))
        return 0;
    unlink(old);
    /* A key that the user has just copied here may not be on the disk yet. */
    cleanup_fd int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd >= 0)
        (void)fsync(fd);
    return link(path, old) ? err_errno(err, errno, "keeping the old key as %s", old) : 0;
}

int keyfile_generate(struct secret **out, struct err *err)
{
    uint8_t raw[GROUP_KEY_BYTES];
    struct secret *key;

    randombytes_buf(raw, sizeof raw);
    key = secret_new(raw);
    sodium_memzero(raw, sizeof raw);
    if (!key)
        return err_set(err, KPEER_ENOMEM, "out of guarded memory");
    *out = key;
    return 0;
}
