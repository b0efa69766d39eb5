#include "peer/executor/backup/restic/rest.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <openssl/evp.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"

#define CHUNK_BYTES 65536
#define DIRTY_BYTES ((size_t)1 << 20) /* etcd's own fsync may have to wait for this much */

bool rest_parse(const char *target, struct rest_file *out)
{
    static const char *const types[] = {"data", "keys", "locks", "snapshots", "index", NULL};

    *out = (struct rest_file){0};
    if (strcmp(target, "/config") == 0 || strcmp(target, "/" REST_DELETED) == 0)
        return mem_copy_text(out->path, sizeof out->path, target + 1) == 0;
    (void)sscanf(target, "/%15[a-z]/%64[0-9a-f]", out->type, out->name);
    if (!text_is_one_of(out->type, types) || strlen(out->name) % REST_NAME_DIGITS != 0 ||
        strcmp(target, TEXTF("/%s/%s", out->type, out->name)) != 0)
        return false;
    const char *name = out->name[0] ? out->name : "*";
    const char *subdirectory = strcmp(out->type, "data") == 0 ? name : ".";
    text_format(out->path, sizeof out->path, "%s/%.2s/%s", out->type, subdirectory, name);
    return true;
}

json_t *rest_list(const struct rest_file *list)
{
    json_t *files = json_array();
    glob_t found = {0};
    struct stat st;

    if (glob(list->path, GLOB_ERR | GLOB_NOSORT, NULL, &found) == GLOB_ABORTED && errno != ENOENT) {
        json_decref(files);
        files = NULL;
    }
    for (size_t i = 0; i < found.gl_pathc; i++)
        if (stat(found.gl_pathv[i], &st) == 0)
            json_array_append_new(files, json_pack("{s:s,s:I}", "name", strrchr(found.gl_pathv[i], '/') + 1,
                                                   "size", (json_int_t)st.st_size));
    globfree(&found);
    return files;
}

bool rest_send(BIO *io, int fd, uint64_t at, uint64_t end)
{
    char chunk[CHUNK_BYTES];

    while (at < end) {
        ssize_t n = pread(fd, chunk, MIN(end - at, sizeof chunk), (off_t)at);
        if (n <= 0 || BIO_write(io, chunk, (int)n) != n)
            return false;
        at += (uint64_t)n;
    }
    return true;
}

/* Writes nothing if `error` is set. Returns the first errno. */
static int copy_body(BIO *io, unsigned long long *bytes, int fd, int error,
                     char name[static REST_NAME_DIGITS + 1])
{
    char chunk[CHUNK_BYTES];
    uint8_t digest[REST_NAME_DIGITS / 2] = {0};
    EVP_MD_CTX *hash = EVP_MD_CTX_new();
    bool hashes = hash && EVP_DigestInit(hash, EVP_sha256());
    size_t dirty_bytes = 0;

    while (hashes && *bytes) {
        int n = BIO_read(io, chunk, (int)MIN(*bytes, sizeof chunk));
        if (n <= 0)
            break;
        *bytes -= (unsigned)n;
        hashes = EVP_DigestUpdate(hash, chunk, (size_t)n);
        if (!error && !file_write_all(fd, chunk, (size_t)n))
            error = errno;
        dirty_bytes += (size_t)n;
        if (!error && dirty_bytes >= DIRTY_BYTES) {
            (void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE);
            dirty_bytes = 0;
        }
    }
    hashes = hashes && EVP_DigestFinal(hash, digest, NULL);
    EVP_MD_CTX_free(hash);
    mem_hex(name, digest, sizeof digest);
    if (!error && (!hashes || *bytes))
        return EBADMSG;
    return error;
}

static int name_file(int fd, const char *upload, const struct rest_file *file)
{
    if (file->name[0]) {
        (void)mkdir(file->type, S_IRWXU);
        (void)mkdir(TEXTF("%.*s", (int)strlen(file->path) - REST_NAME_DIGITS, file->path), S_IRWXU);
    }
    if (fsync(fd) != 0 || rename(upload, file->path) != 0)
        return errno;
    (void)file_sync_folder(TEXTF("./%s", file->path), NULL); /* not every network file system can */
    return 0;
}

/* A file is named after its SHA-256, so no upload can change one that exists. */
int rest_receive(BIO *io, unsigned long long *bytes, const struct rest_file *file,
                 const struct space_guard *space)
{
    char upload[] = REST_UPLOADS "/XXXXXX";
    char name[REST_NAME_DIGITS + 1];
    cleanup_fd int fd = mkostemp(upload, O_CLOEXEC);
    int error = fd < 0 ? errno : 0;

    if (!error && space_check(space, *bytes, NULL))
        error = ENOSPC;
    error = copy_body(io, bytes, fd, error, name);
    if (!error && file->name[0] && strcmp(name, file->name) != 0)
        error = EBADMSG;
    if (!error)
        error = name_file(fd, upload, file);
    (void)unlink(upload);
    return error;
}
