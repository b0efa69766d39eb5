/* Whose the state folder is: the identity, the host that it belongs to, and what was put aside. */
#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "protocol/base/mem.h"
#include "peer/agent/store_files.h"

#define STALE_TRIES 100
#define STALE_BYTES 64
#define IDENTITY    "identity"
#define FORMER      "former" /* names the folder of the identity that may come back */
#define HOST_BYTES  (16 + 1 + FACTS_MACS_MAX * 6)

/* ---- the host that it belongs to ---- */

/* The identity's file: seed, machine-id, number of hardware addresses, those. */
static void put_host(uint8_t out[static HOST_BYTES], const struct store_host *h)
{
    size_t count = h->mac_count < FACTS_MACS_MAX ? h->mac_count : FACTS_MACS_MAX;
    memset(out, 0, HOST_BYTES);
    memcpy(out, h->machine_id, 16);
    out[16] = (uint8_t)count;
    memcpy(out + 17, h->mac, count * 6);
}

static bool have_common_mac(const uint8_t *file, const struct store_host *h)
{
    for (size_t i = 0; i < file[16] && i < FACTS_MACS_MAX; i++)
        for (size_t k = 0; k < h->mac_count; k++)
            if (memcmp(file + 17 + 6 * i, h->mac[k], 6) == 0)
                return true;
    return false;
}

/* A card that was not there when the file was written. */
static bool have_new_mac(const uint8_t *file, const struct store_host *h)
{
    for (size_t i = 0; i < h->mac_count; i++) {
        struct store_host one = {.mac_count = 1};
        memcpy(one.mac[0], h->mac[i], 6);
        if (!have_common_mac(file, &one))
            return true;
    }
    return false;
}

static bool have_all_macs(const uint8_t *file, const struct store_host *h)
{
    uint8_t now[HOST_BYTES];
    put_host(now, h);
    return file[16] > 0 && file[16] == now[16] && memcmp(file + 17, now + 17, (size_t)now[16] * 6) == 0;
}

/* Only what is certain counts here: which of two hosts keeps an identity is decided when they meet
 * (protocol/node/joining/home.c). One hardware address in common will do, since cards come and go, and a
 * machine that was moved to other hardware still has its address. Where either side has no hardware address,
 * machine-id alone decides. A host whose machine-id alone is another one now was given it, as clones are: a
 * copy of its disk would have other hardware. */
static bool same_host(const uint8_t *file, const struct store_host *h)
{
    if (memcmp(file, h->machine_id, 16) != 0)
        return have_all_macs(file, h);
    return file[16] == 0 || h->mac_count == 0 || h->at_home || have_common_mac(file, h);
}

static int make_identity(struct store *s, const struct store_host *host, struct identity **out,
                         struct err *err)
{
    uint8_t file[IDENTITY_SEED_BYTES + HOST_BYTES];
    randombytes_buf(file, IDENTITY_SEED_BYTES);
    put_host(file + IDENTITY_SEED_BYTES, host);
    int rc = store_put_file(s, IDENTITY, file, sizeof file, err);
    if (!rc)
        rc = identity_new(out, file, err);
    sodium_memzero(file, sizeof file);
    return rc;
}

/* ---- what is put aside ---- */

static int forget_identity(struct store *s, struct err *err)
{
    /* The identity first: state without identity is told as foreign, an identity without its promises is not.
     */
    if (unlinkat(s->fd, IDENTITY, 0) && errno != ENOENT)
        return err_errno(err, errno, "cannot remove %s/%s", s->dir, IDENTITY);
    for (size_t i = 0; i < STORE_KEY_COUNT; i++)
        if (unlinkat(s->fd, store_names[i], 0) && errno != ENOENT)
            return err_errno(err, errno, "cannot remove %s/%s", s->dir, store_names[i]);
    return fsync(s->fd) ? err_errno(err, errno, "cannot sync %s", s->dir) : 0;
}

/* Its identity comes last, so that a folder with one is whole. */
static int copy_all(struct store *from, struct store *to, struct err *err)
{
    int rc = 0;
    for (size_t i = 0; !rc && i < STORE_KEY_COUNT; i++)
        rc = store_copy_file(from, to, store_names[i], err);
    return rc ? rc : store_copy_file(from, to, IDENTITY, err);
}

static int open_below(const struct store *s, const char *name, struct store *out, struct err *err)
{
    *out = (struct store){.lock = -1};
    out->fd = openat(s->fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
    if (out->fd < 0)
        return err_errno(err, errno, "cannot open %s/%s", s->dir, name);
    if (asprintf(&out->dir, "%s/%s", s->dir, name) >= 0)
        return 0;
    close(out->fd);
    return err_set(err, KPEER_ENOMEM, "no memory to read %s/%s", s->dir, name);
}

static void close_below(struct store *s)
{
    close(s->fd);
    free(s->dir);
}

/* Never a folder that holds what an earlier one left. */
static int make_stale(const struct store *s, char stale[static STALE_BYTES], struct err *err)
{
    long long now = (long long)time(NULL);
    for (int i = 0; i < STALE_TRIES; i++) {
        snprintf(stale, STALE_BYTES, "stale-%lld", now + i);
        if (mkdirat(s->fd, stale, 0700) == 0)
            return 0;
        if (errno != EEXIST)
            break;
    }
    return err_errno(err, errno, "cannot make %s/%s", s->dir, stale);
}

/* Only who was a member has something to come back for. */
static bool was_member(struct store *s)
{
    cleanup_free uint8_t *bytes = NULL;
    size_t n = 0;
    struct home home = {0};
    return faccessat(s->fd, IDENTITY, F_OK, 0) == 0 &&
           store_get_file(s, store_names[STORE_HOME], &bytes, &n, NULL) == 0 &&
           home_read(&(struct stored){bytes, n}, &home, NULL) == 0 && home.address[0];
}

/* Copied first and removed then, so that at any moment one of the two is whole. */
static int put_aside(struct store *s, char stale[static STALE_BYTES], struct err *err)
{
    struct store to;
    int rc = make_stale(s, stale, err);
    if (!rc)
        rc = open_below(s, stale, &to, err);
    if (rc)
        return rc;
    rc = copy_all(s, &to, err);
    bool member = !rc && was_member(&to);
    close_below(&to);
    if (member)
        rc = store_put_file(s, FORMER, (const uint8_t *)stale, strlen(stale) + 1, err);
    return rc ? rc : forget_identity(s, err);
}

static bool have_files(const struct store *s)
{
    for (size_t i = 0; i <= STORE_KEY_COUNT; i++)
        if (faccessat(s->fd, i < STORE_KEY_COUNT ? store_names[i] : IDENTITY, F_OK, 0) == 0)
            return true;
    return false;
}

int store_renew(struct store *s, struct err *err)
{
    char stale[STALE_BYTES];
    return have_files(s) ? put_aside(s, stale, err) : 0;
}

int store_leave(struct store *s, struct err *err)
{
    if (unlinkat(s->fd, FORMER, 0) && errno != ENOENT)
        return err_errno(err, errno, "cannot remove %s/%s", s->dir, FORMER);
    return forget_identity(s, err);
}

/* Opens the folder of the identity that may come back. KPEER_ENOTFOUND: there is none. */
static int open_former(struct store *s, struct store *out, struct err *err)
{
    cleanup_free uint8_t *name = NULL;
    size_t n = 0;
    int rc = store_get_file(s, FORMER, &name, &n, err);
    if (rc)
        return rc;
    if (!name || n == 0 || name[n - 1] != '\0' || strchr((const char *)name, '/'))
        return err_set(err, KPEER_ENOTFOUND, "no previous identity is stored in %s", s->dir);
    return open_below(s, (const char *)name, out, err);
}

void store_former(struct store *s, struct former *out)
{
    uint8_t *seed = NULL;
    cleanup_free uint8_t *home = NULL;
    size_t seed_bytes = 0, home_bytes = 0;
    struct identity *id = NULL;
    struct store from;
    memset(out, 0, sizeof *out);
    if (open_former(s, &from, NULL))
        return;
    if (store_get_file(&from, IDENTITY, &seed, &seed_bytes, NULL) == 0 &&
        store_get_file(&from, store_names[STORE_HOME], &home, &home_bytes, NULL) == 0 &&
        seed_bytes >= IDENTITY_SEED_BYTES && identity_new(&id, seed, NULL) == 0 &&
        home_read(&(struct stored){home, home_bytes}, &out->home, NULL) == 0)
        out->id = id->id;
    mem_free_secret(seed, seed_bytes);
    identity_free(id);
    close_below(&from);
}

int store_return(struct store *s, struct err *err)
{
    char stale[STALE_BYTES];
    struct store from;
    int rc = open_former(s, &from, err);
    if (rc)
        return rc;
    if (have_files(s))
        rc = put_aside(s, stale, err);
    if (!rc)
        rc = copy_all(&from, s, err);
    if (!rc && unlinkat(s->fd, FORMER, 0) && errno != ENOENT)
        rc = err_errno(err, errno, "cannot remove %s/%s", s->dir, FORMER);
    if (!rc)
        rc = forget_identity(&from, err);
    close_below(&from);
    return rc;
}

/* ---- the identity ---- */

/* What it belongs to is brought up to date, or the next change would make it another's. */
static int keep_host(struct store *s, uint8_t *file, const struct store_host *host, struct err *err)
{
    const uint8_t *was = file + IDENTITY_SEED_BYTES;
    if (memcmp(was, host->machine_id, 16) == 0 && !have_new_mac(was, host))
        return 0;
    put_host(file + IDENTITY_SEED_BYTES, host);
    return store_put_file(s, IDENTITY, file, IDENTITY_SEED_BYTES + HOST_BYTES, err);
}

int store_identity(struct store *s, const struct store_host *host, struct identity **out, bool *renewed,
                   char stale[static 64], struct err *err)
{
    uint8_t *file = NULL;
    size_t n = 0;
    *renewed = false;
    int rc = store_get_file(s, IDENTITY, &file, &n, err);
    if (rc)
        return rc;
    if (file && n != IDENTITY_SEED_BYTES + HOST_BYTES) {
        rc = err_set(err, KPEER_EIO, "%s/%s has the wrong length", s->dir, IDENTITY);
        store_hint_damaged(s, IDENTITY, err);
    } else if (file && same_host(file + IDENTITY_SEED_BYTES, host)) {
        rc = keep_host(s, file, host, err);
        if (!rc)
            rc = identity_new(out, file, err);
    } else {
        if (have_files(s)) {
            rc = put_aside(s, stale, err);
            *renewed = rc == 0;
        }
        if (!rc)
            rc = make_identity(s, host, out, err);
    }
    mem_free_secret(file, n);
    return rc;
}

void store_machine_id(uint8_t out[static 16])
{
    char text[64] = "";
    memset(out, 0, 16);
    cleanup_fd int fd = open("/etc/machine-id", O_RDONLY | O_CLOEXEC);
    ssize_t n = fd < 0 ? 0 : read(fd, text, sizeof text - 1);
    while (n > 0 && (text[n - 1] == '\n' || text[n - 1] == ' '))
        n--;
    if (n > 0)
        crypto_generichash(out, 16, (const unsigned char *)text, (size_t)n, NULL, 0);
}
