/* Lists that members tell each other: see shared.h. */
#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/base/shared_state.h"

#define ANSWER_MS 3000
#define AGAIN_MS  2000
#define LISTS_MAX ((size_t)16 * 1024 * 1024)

int shared_publish(struct exec_ctx *ctx, const char *name, const char *text, size_t n, struct err *err)
{
    struct content_item item = {.size = n};
    if (!shared_is_on(ctx) || n == 0)
        return 0;
    crypto_hash_sha256(item.digest.b, (const uint8_t *)text, n);
    cleanup_fd int fd = shared_create(ctx, &item, err);
    if (fd < 0)
        return fd;
    int rc = write(fd, text, n) == (ssize_t)n ? shared_finish(ctx, &item, fd, err)
                                              : err_errno(err, errno, "cannot keep a list");
    if (rc == 0)
        rc = store_name_list(ctx, name, &item, err);
    return rc ? rc : shared_say(ctx, CONTENT_LIST, name, &item, err);
}

/* The lists that there are now. */
static int seek_lists(struct exec_ctx *ctx, const char *name, struct content_note *note, struct err *err)
{
    uint64_t end = clock_ms() + ANSWER_MS;
    int rc = shared_say(ctx, CONTENT_SEEK, name, NULL, err);
    while (rc == 0 && clock_ms() < end) {
        bool some = false;
        rc = shared_hear(ctx, note, &some, err);
        if (rc == 0 && some && note->word == CONTENT_LISTS)
            return 0;
    }
    note->count = 0;
    return rc;
}

static int read_all(struct exec_ctx *ctx, const struct content_note *note, char **text, size_t *n,
                    struct err *err)
{
    for (size_t i = 0; i < note->count; i++) {
        size_t size = (size_t)note->item[i].size;
        cleanup_fd int fd = shared_open(ctx, &note->item[i]);
        if (fd < 0 || size > LISTS_MAX - *n)
            continue;
        char *more = realloc(*text, *n + size + 2);
        if (!more)
            return err_set(err, KPEER_ENOMEM, "out of memory");
        *text = more;
        if (read(fd, more + *n, size) != (ssize_t)size)
            continue;
        *n += size;
        if (more[*n - 1] != '\n')
            more[(*n)++] = '\n';
        more[*n] = '\0';
    }
    return 0;
}

int shared_lists(struct exec_ctx *ctx, const char *name, uint32_t wait_ms, char **text, size_t *n,
                 struct err *err)
{
    struct content_note note = {0};
    uint64_t end = clock_ms() + wait_ms;
    int rc = 0;
    *text = NULL;
    *n = 0;
    while (rc == 0 && shared_is_on(ctx)) {
        rc = seek_lists(ctx, name, &note, err);
        if (rc || note.count || clock_ms() >= end)
            break;
        rc = exec_pause(ctx, AGAIN_MS, err);
    }
    const char *names[CONTENT_ITEMS_MAX], *what = TEXTF("a list of %s", name);
    for (size_t i = 0; i < CONTENT_ITEMS_MAX; i++)
        names[i] = what;
    const struct shared_run run = {.item = note.item, .count = note.count, .name = names};
    rc = rc || run.count == 0 ? rc : shared_get(ctx, &run, err);
    if (rc == 0)
        rc = read_all(ctx, &note, text, n, err);
    if (rc == 0 && *n == 0)
        rc = err_set(err, KPEER_ENOTFOUND, "no member can provide %s", name);
    if (rc) {
        free(*text);
        *text = NULL;
    }
    return rc;
}
