/* See sharing_world.h. */
#include "tests/unit/sharing_world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sodium.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "protocol/base/clock.h"
#include "protocol/base/mem.h"

#define TIME_MS 400000 /* for a machine that has much else to do */

struct host host[HOSTS_MAX];
size_t hosts;
bool disk_is_full, disk_is_small;

/* ---- what is made up ---- */

size_t __wrap_node_member_count(const struct node *node);
void __wrap_node_member_view(const struct node *node, size_t i, uint64_t now_ms, struct member_view *out);
ssize_t __real_pwrite(int fd, const void *bytes, size_t n, off_t offset);
ssize_t __wrap_pwrite(int fd, const void *bytes, size_t n, off_t offset);
int __real_statvfs(const char *path, struct statvfs *fs);
int __wrap_statvfs(const char *path, struct statvfs *fs);

const struct peer_id *__wrap_node_giver(const struct node *node);

const struct peer_id *__wrap_node_giver(const struct node *node)
{
    static const struct peer_id nobody;
    (void)node;
    return &nobody;
}

size_t __wrap_node_member_count(const struct node *node)
{
    (void)node;
    return hosts;
}

void __wrap_node_member_view(const struct node *node, size_t i, uint64_t now_ms, struct member_view *out)
{
    (void)now_ms;
    *out = (struct member_view){.id = host[i].id, .self = (const void *)&host[i] == (const void *)node};
    mem_copy_text(out->name, sizeof out->name, host[i].name);
}

ssize_t __wrap_pwrite(int fd, const void *bytes, size_t n, off_t offset)
{
    errno = ENOSPC;
    return disk_is_full ? -1 : __real_pwrite(fd, bytes, n, offset);
}

int __wrap_statvfs(const char *path, struct statvfs *fs)
{
    int rc = __real_statvfs(path, fs);
    fs->f_bavail = disk_is_small ? 1 : (fsblkcnt_t)1 << 30;
    return rc;
}

/* ---- the agents ---- */

static void on_send(void *ctx, const struct peer_id *to, const uint8_t *bytes, size_t n)
{
    const struct host *h = ctx;
    for (size_t i = 0; i < hosts; i++)
        if (peer_id_equal(&host[i].id, to))
            sharing_message(host[i].sharing, &h->id, bytes, n, clock_ms());
}

void path_of(const struct host *h, const char *folder, const struct content_item *item, char out[static 256])
{
    char name[CONTENT_NAME_BYTES];
    content_name(&item->digest, name);
    snprintf(out, 256, "%s/%s/%s", h->dir, folder, name);
}

void change_byte(const char *path)
{
    uint8_t byte = 0;
    cleanup_fd int fd = open(path, O_RDWR);
    assert_true(fd >= 0);
    assert_int_equal(pread(fd, &byte, 1, 100), 1);
    byte ^= 1;
    assert_int_equal(__real_pwrite(fd, &byte, 1, 100), 1);
}

void tell_step(void *ctx, const struct content_note *note)
{
    struct host *h = ctx;
    uint8_t *bytes = NULL;
    size_t n = 0;
    char path[256];
    if (note->word == CONTENT_HERE && h->changes_what_came) {
        path_of(h, CONTENT_INCOMING, &note->item[0], path);
        change_byte(path);
    }
    if (note->word == CONTENT_HERE && h->restarts_one_file) {
        path_of(h, CONTENT_INCOMING, &note->item[0], path);
        assert_int_equal(truncate(path, 0), 0);
        h->restarts_one_file = false;
    }
    assert_int_equal(content_encode(note, &bytes, &n, NULL), 0);
    assert_int_equal(send(h->agent_fd, bytes, n, MSG_NOSIGNAL), n);
    free(bytes);
}

/* Stands for the node: whose it is. */
static const struct node *on_node(void *ctx)
{
    return ctx;
}

static void hear_step(struct host *h)
{
    static uint8_t bytes[STEP_FRAME_MAX];
    static struct content_note note;
    ssize_t n;
    while ((n = recv(h->agent_fd, bytes, sizeof bytes, MSG_DONTWAIT)) > 0) {
        assert_int_equal(content_decode(bytes, (size_t)n, &note, NULL), 0);
        sharing_note(h->sharing, &note, clock_ms());
    }
}

/* ---- the steps ---- */

static void on_progress(void *arg, const struct step_progress *p)
{
    struct host *h = arg;
    size_t used = strlen(h->said);
    snprintf(h->said + used, sizeof h->said - used, "%s\n", p->line);
}

/* ---- a group ---- */

void open_host(struct host *h)
{
    static const struct sharing_callbacks callbacks = {.send = on_send, .note = tell_step, .node = on_node};
    static const struct privilege_user same = {.drop = false};
    char path[96];
    int pair[2];
    snprintf(path, sizeof path, "%s/agent", h->dir);
    assert_true(mkdir(path, 0700) == 0 || errno == EEXIST);
    assert_int_equal(sharing_open(&h->sharing, h->dir, &same, NULL), 0);
    assert_int_equal(sharing_start(h->sharing, &h->id, 0, &callbacks, h, NULL), 0);
    assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, pair), 0);
    h->agent_fd = pair[0];
    h->cfg.share_bytes = 100000000;
    mem_copy_text(h->cfg.state_dir, sizeof h->cfg.state_dir, h->dir);
    h->ctx = (struct exec_ctx){.cfg = &h->cfg,
                               .agent_fd = pair[1],
                               .step_id = 7,
                               .deadline_ms = clock_ms() + TIME_MS,
                               .last_ms = clock_ms() + TIME_MS,
                               .progress = on_progress,
                               .progress_arg = h};
}

void open_group(size_t count)
{
    memset(host, 0, sizeof host);
    disk_is_full = disk_is_small = false;
    hosts = count;
    for (size_t i = 0; i < count; i++) {
        struct host *h = &host[i];
        memset(h->id.b, (int)i + 1, sizeof h->id.b);
        snprintf(h->name, sizeof h->name, "host%zu", i + 1);
        strcpy(h->dir, "/tmp/test-sharing-XXXXXX");
        assert_non_null(mkdtemp(h->dir));
        open_host(h);
    }
}

void close_group(void)
{
    for (size_t i = 0; i < hosts; i++) {
        sharing_close(host[i].sharing);
        close(host[i].agent_fd);
        close(host[i].ctx.agent_fd);
        remove_tree(host[i].dir);
    }
}

static void *run_step(void *arg)
{
    struct host *h = arg;
    h->code = h->step(h);
    h->done = true;
    return NULL;
}

void begin_step(size_t i, int (*step)(struct host *h))
{
    host[i].wants = true;
    host[i].done = false;
    host[i].step = step;
    assert_int_equal(pthread_create(&host[i].thread, NULL, run_step, &host[i]), 0);
}

static bool all_done(void)
{
    bool done = true;
    for (size_t i = 0; i < hosts; i++)
        done = done && (!host[i].wants || host[i].done);
    return done;
}

void run_group(void)
{
    uint64_t end = clock_ms() + TIME_MS;
    bool done = false;
    while (!done) {
        struct pollfd p[HOSTS_MAX];
        uint64_t wake = clock_ms() + 50;
        done = all_done(); /* its last words may still be on their way */
        for (size_t i = 0; i < hosts; i++) {
            hear_step(&host[i]);
            uint64_t due = sharing_tick(host[i].sharing, clock_ms());
            wake = due < wake ? due : wake;
            p[i] = (struct pollfd){.fd = host[i].agent_fd, .events = POLLIN};
        }
        uint64_t now = clock_ms();
        assert_true(now < end);
        poll(p, hosts, wake > now ? (int)(wake - now) : 0);
    }
    for (size_t i = 0; i < hosts; i++)
        if (host[i].wants) {
            pthread_join(host[i].thread, NULL);
            assert_int_equal(host[i].code, 0);
            host[i].wants = false;
        }
}
