#include "peer/executor/cluster/archive/sealed.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "protocol/base/mem.h"

#define MAGIC       "KPEERBAK"
#define VERSION     1
#define CUSTOMIZED  3 /* the same layout; 2 is a file with a code (peer/base/backup_lock.c) */
#define PIECE_BYTES (64 * 1024)
#define A_BYTES     crypto_secretstream_xchacha20poly1305_ABYTES
#define SALT_BYTES  crypto_secretstream_xchacha20poly1305_HEADERBYTES
#define ID_BYTES    16
/* magic; version; keep_last; keep_days; length of the list of holders, which follows; time; cluster */
#define FIXED_BYTES (8 + 4 + 4 + 8 + ID_BYTES)

struct sealed {
    int fd;
    crypto_secretstream_xchacha20poly1305_state state;
    size_t used;
    bool first;
    size_t head_bytes;
    uint8_t head[FIXED_BYTES + SHARES_LIST_MAX];
    uint8_t piece[PIECE_BYTES];
    uint8_t out[PIECE_BYTES + A_BYTES];
};

static int write_all(int fd, const uint8_t *bytes, size_t n, struct err *err)
{
    return file_write_all(fd, bytes, n) ? 0 : err_errno(err, errno, "cannot write the backup");
}

/* ---- writing ---- */

static int fill_head(struct sealed *s, const struct sealed_head *head, struct err *err)
{
    uint8_t *list = NULL;
    size_t n = 0;
    if (sodium_hex2bin(s->head + 24, ID_BYTES, head->cluster_id, strlen(head->cluster_id), NULL, NULL, NULL))
        return err_set(err, KPEER_EINVAL, "a cluster has 32 hex digits");
    int rc = shares_encode(&head->holders, &list, &n, err);
    if (rc)
        return rc;
    memcpy(s->head, MAGIC, 8);
    s->head[8] = head->customized ? CUSTOMIZED : VERSION;
    s->head[9] = head->keep_last;
    mem_put_be(s->head + 10, 2, head->keep_days);
    mem_put_be(s->head + 12, 4, n);
    mem_put_be(s->head + 16, 8, head->made_s);
    memcpy(s->head + FIXED_BYTES, list, n);
    s->head_bytes = FIXED_BYTES + n;
    free(list);
    return 0;
}

int sealed_create(struct sealed **out, int fd, const uint8_t key[static SHARES_KEY_BYTES],
                  const struct sealed_head *head, struct err *err)
{
    uint8_t salt[SALT_BYTES];
    struct sealed *s = calloc(1, sizeof *s);
    if (!s)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    s->fd = fd;
    s->first = true;
    crypto_secretstream_xchacha20poly1305_init_push(&s->state, salt, key);
    int rc = fill_head(s, head, err);
    if (rc == 0)
        rc = write_all(fd, s->head, s->head_bytes, err);
    if (rc == 0)
        rc = write_all(fd, salt, sizeof salt, err);
    if (rc) {
        sealed_free(s);
        return rc;
    }
    *out = s;
    return 0;
}

static int flush_piece(struct sealed *s, bool last, struct err *err)
{
    unsigned long long n = 0;
    uint8_t tag = last ? crypto_secretstream_xchacha20poly1305_TAG_FINAL : 0;
    crypto_secretstream_xchacha20poly1305_push(&s->state, s->out, &n, s->piece, s->used,
                                               s->first ? s->head : NULL, s->first ? s->head_bytes : 0, tag);
    s->first = false;
    s->used = 0;
    return write_all(s->fd, s->out, (size_t)n, err);
}

static int put_bytes(struct sealed *s, const void *bytes, size_t n, struct err *err)
{
    const uint8_t *at = bytes;
    int rc = 0;
    while (n > 0 && rc == 0) {
        size_t part = PIECE_BYTES - s->used < n ? PIECE_BYTES - s->used : n;
        memcpy(s->piece + s->used, at, part);
        s->used += part;
        at += part;
        n -= part;
        if (s->used == PIECE_BYTES)
            rc = flush_piece(s, false, err);
    }
    return rc;
}

/* The length of the name, the name, the size. */
static int begin_part(struct sealed *s, const char *name, uint64_t size, struct err *err)
{
    uint8_t length = (uint8_t)strlen(name), bytes[8];
    mem_put_be(bytes, sizeof bytes, size);
    int rc = put_bytes(s, &length, 1, err);
    if (rc == 0)
        rc = put_bytes(s, name, length, err);
    return rc ? rc : put_bytes(s, bytes, sizeof bytes, err);
}

int sealed_add(struct sealed *s, const char *name, const void *bytes, size_t n, struct err *err)
{
    int rc = begin_part(s, name, n, err);
    return rc ? rc : put_bytes(s, bytes, n, err);
}

int sealed_add_file(struct sealed *s, const char *name, const char *path, struct err *err)
{
    uint8_t bytes[16 * 1024];
    struct stat st;
    cleanup_fd int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0 || fstat(fd, &st))
        return err_errno(err, errno, "cannot read %s", path);
    uint64_t left = (uint64_t)st.st_size;
    int rc = begin_part(s, name, left, err);
    while (rc == 0 && left > 0) {
        ssize_t got = file_read_up_to(fd, bytes, left < sizeof bytes ? (size_t)left : sizeof bytes);
        if (got <= 0)
            return err_set(err, KPEER_EIO, "%s became shorter while it was read", path);
        rc = put_bytes(s, bytes, (size_t)got, err);
        left -= (uint64_t)got;
    }
    sodium_memzero(bytes, sizeof bytes);
    return rc;
}

int sealed_finish(struct sealed *s, struct err *err)
{
    uint8_t none = 0;
    int rc = put_bytes(s, &none, 1, err);
    if (rc == 0)
        rc = flush_piece(s, true, err);
    if (rc == 0 && fsync(s->fd))
        rc = err_errno(err, errno, "cannot write the backup");
    sealed_free(s);
    return rc;
}

void sealed_free(struct sealed *s)
{
    mem_free_secret(s, sizeof *s);
}

/* ---- reading ---- */

static int parse_fixed(const uint8_t *at, size_t n, struct sealed_head *head, size_t *list_n, struct err *err)
{
    if (n < 9 || memcmp(at, MAGIC, 8) != 0)
        return err_set(err, KPEER_EINVAL, "this is not a backup made by kpeer");
    if (at[8] != VERSION && at[8] != CUSTOMIZED)
        return err_set(err, KPEER_EVERSION,
                       "the backup has format version %d, which this kpeer does not know", at[8]);
    if (n < FIXED_BYTES)
        return err_set(err, KPEER_EAUTH, "the backup is truncated");
    *list_n = (size_t)mem_get_be(at + 12, 4);
    head->customized = at[8] == CUSTOMIZED;
    head->keep_last = at[9];
    head->keep_days = (uint16_t)mem_get_be(at + 10, 2);
    head->made_s = mem_get_be(at + 16, 8);
    mem_hex(head->cluster_id, at + 24, ID_BYTES);
    return *list_n <= SHARES_LIST_MAX ? 0 : err_set(err, KPEER_EAUTH, "the backup is damaged");
}

/* `bytes` has room for the largest head. */
static int read_head(int fd, uint8_t *bytes, size_t *bytes_n, struct sealed_head *head, struct err *err)
{
    size_t list_n = 0;
    ssize_t n = lseek(fd, 0, SEEK_SET) ? -1 : file_read_up_to(fd, bytes, FIXED_BYTES);
    int rc = n < 0 ? err_errno(err, errno, "cannot read the backup")
                   : parse_fixed(bytes, (size_t)n, head, &list_n, err);
    if (rc)
        return rc;
    *bytes_n = FIXED_BYTES + list_n;
    if (file_read_up_to(fd, bytes + FIXED_BYTES, list_n) != (ssize_t)list_n)
        return err_set(err, KPEER_EAUTH, "the backup is truncated");
    return shares_decode(bytes + FIXED_BYTES, list_n, &head->holders, NULL)
               ? err_set(err, KPEER_EAUTH, "the backup is damaged")
               : 0;
}

int sealed_read_head(int fd, struct sealed_head *head, struct err *err)
{
    uint8_t bytes[FIXED_BYTES + SHARES_LIST_MAX];
    size_t n = 0;
    return read_head(fd, bytes, &n, head, err);
}

/* Where the parts begin and end in what was opened so far. */
struct parts {
    int (*part)(void *arg, const char *name, uint64_t size);
    void *arg;
    uint8_t start[1 + SEALED_NAME_BYTES + 8];
    size_t have;
    uint64_t left; /* of the part */
    int to;        /* negative: nowhere */
    bool ended;
};

/* One byte of a part's beginning. */
static int take_start(struct parts *p, uint8_t byte, struct err *err)
{
    char name[SEALED_NAME_BYTES] = "";
    p->start[p->have++] = byte;
    size_t length = p->start[0];
    if (length >= SEALED_NAME_BYTES)
        return err_set(err, KPEER_EINVAL, "a file name in the backup is too long");
    p->ended = length == 0;
    if (p->ended || p->have < 1 + length + 8)
        return 0;
    memcpy(name, p->start + 1, length);
    p->left = mem_get_be(p->start + 1 + length, 8);
    p->have = 0;
    p->to = p->part(p->arg, name, p->left);
    return 0;
}

static int take_bytes(struct parts *p, const uint8_t *at, size_t n, struct err *err)
{
    int rc = 0;
    while (n > 0 && rc == 0 && !p->ended) {
        if (!p->left) {
            rc = take_start(p, *at++, err);
            n--;
            continue;
        }
        size_t part = p->left < n ? (size_t)p->left : n;
        if (p->to >= 0)
            rc = write_all(p->to, at, part, err);
        p->left -= part;
        at += part;
        n -= part;
    }
    return rc == 0 && n > 0 ? err_set(err, KPEER_EINVAL, "the backup has trailing data") : rc;
}

static int refuse_damaged(struct err *err)
{
    return err_set(err, KPEER_EAUTH, "the backup is damaged or truncated");
}

static int read_pieces(struct sealed *s, struct parts *p, struct err *err)
{
    for (s->first = true;; s->first = false) {
        unsigned long long n = 0;
        uint8_t tag = 0;
        ssize_t got = file_read_up_to(s->fd, s->out, sizeof s->out);
        if (got < 0)
            return err_errno(err, errno, "cannot read the backup");
        if (crypto_secretstream_xchacha20poly1305_pull(&s->state, s->piece, &n, &tag, s->out,
                                                       (unsigned long long)got, s->first ? s->head : NULL,
                                                       s->first ? s->head_bytes : 0))
            return refuse_damaged(err);
        int rc = take_bytes(p, s->piece, (size_t)n, err);
        if (rc)
            return rc;
        if (tag == crypto_secretstream_xchacha20poly1305_TAG_FINAL)
            return p->ended && file_read_up_to(s->fd, s->out, 1) == 0 ? 0 : refuse_damaged(err);
    }
}

int sealed_read(int fd, const uint8_t key[static SHARES_KEY_BYTES], struct sealed_head *head,
                int (*part)(void *arg, const char *name, uint64_t size), void *arg, struct err *err)
{
    struct parts p = {.part = part, .arg = arg, .to = -1};
    struct sealed *s = calloc(1, sizeof *s);
    uint8_t salt[SALT_BYTES];
    if (!s)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    s->fd = fd;
    int rc = read_head(fd, s->head, &s->head_bytes, head, err);
    if (rc == 0 && (file_read_up_to(fd, salt, sizeof salt) != (ssize_t)sizeof salt ||
                    crypto_secretstream_xchacha20poly1305_init_pull(&s->state, salt, key)))
        rc = refuse_damaged(err);
    if (rc == 0)
        rc = read_pieces(s, &p, err);
    sealed_free(s);
    return rc;
}
