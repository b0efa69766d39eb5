#include "peer/executor/base/patience.h"

#include <ctype.h>
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/base/context.h"
#include "protocol/base/mem.h"

#define LOOK_MS  5000 /* between two looks at Kubernetes */
#define CREDIT   4    /* whoever is seen at work in each fourth look goes on */
#define WRITE_MS 4    /* bytes a millisecond that count as work: a slow line's download */

#define NAME_BYTES 64 /* "PID/task/TID/stat" */

/* The start of a file below a folder like /proc; "" where it cannot be read. */
static const char *read_start(int proc, const char *name, char *text, size_t room)
{
    int fd = openat(proc, name, O_RDONLY | O_CLOEXEC);
    ssize_t n = fd < 0 ? -1 : read(fd, text, room - 1);

    if (fd >= 0)
        close(fd);
    text[n > 0 ? n : 0] = '\0';
    return text;
}

/* What follows the program's name in a stat: "R 1 4711 …", state, parent and process group. */
static const char *read_stat(int proc, const char *name, char text[static 512])
{
    const char *end = strrchr(read_start(proc, name, text, 512), ')');

    return end && end[1] == ' ' ? end + 2 : "";
}

static DIR *open_folder(int at, const char *name)
{
    int fd = openat(at, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *d = fd < 0 ? NULL : fdopendir(fd);

    if (!d && fd >= 0)
        close(fd);
    return d;
}

/* The next entry that is a number; NULL at the end. */
static const char *next_number(DIR *d)
{
    struct dirent *e;

    while (d && (e = readdir(d)) != NULL)
        if (isdigit((unsigned char)e->d_name[0]) && strlen(e->d_name) < 16)
            return e->d_name;
    return NULL;
}

/* Whether a thread of the process runs, or waits for a processor or the disk. */
static bool is_busy(int proc, const char *pid)
{
    char name[NAME_BYTES], text[512];
    bool busy = false;

    snprintf(name, sizeof(name), "%.16s/task", pid);
    cleanup_dir DIR *d = open_folder(proc, name);
    for (const char *thread; !busy && (thread = next_number(d)) != NULL;) {
        snprintf(name, sizeof(name), "%.16s/task/%.16s/stat", pid, thread);
        busy = strchr("RD", *read_stat(proc, name, text)) && text[0];
    }
    return busy;
}

static uint64_t written_by(int proc, const char *pid)
{
    char name[NAME_BYTES], text[512];
    const char *at;

    snprintf(name, sizeof(name), "%.16s/io", pid);
    at = strstr(read_start(proc, name, text, sizeof(text)), "\nwrite_bytes: ");
    return at ? strtoull(at + 14, NULL, 10) : 0;
}

/* Whether it belongs to a group; or, where that is 0, to the kubelet, its pods or the container runtime. The
 * runtime writes what it pulls; pods write all the time. */
static bool belongs_to_group(int proc, const char *pid, pid_t group, bool *writes)
{
    static const char *const services[] = {"/kubelet.service", "/containerd.service", "/crio.service",
                                           "/docker.service", "/cri-docker.service"};
    char name[NAME_BYTES], text[512];
    int of = 0;

    *writes = true;
    snprintf(name, sizeof(name), "%.16s/%s", pid, group ? "stat" : "cgroup");
    if (group)
        return sscanf(read_stat(proc, name, text), "%*c %*d %d", &of) == 1 && of == group;
    read_start(proc, name, text, sizeof(text));
    for (size_t i = 0; i < COUNT_OF(services); i++)
        if (strstr(text, services[i]))
            return true;
    *writes = false;
    return strstr(text, "/kubepods") != NULL;
}

/* By how many milliseconds what was done since the last look puts off the end. */
static uint64_t credit_work(struct exec_ctx *ctx, struct patience_seen *seen, pid_t group)
{
    uint64_t now = clock_ms(), since = now - seen->at_ms, written = 0;
    bool busy = false, writes;
    cleanup_dir DIR *d = open_folder(AT_FDCWD, group ? "/proc" : exec_at(ctx, "/proc"));

    for (const char *pid; (pid = next_number(d)) != NULL;) {
        if (!belongs_to_group(dirfd(d), pid, group, &writes))
            continue;
        busy = busy || is_busy(dirfd(d), pid);
        written += writes ? written_by(dirfd(d), pid) : 0;
    }
    busy = busy || (seen->written && written > seen->written && written - seen->written >= since * WRITE_MS);
    *seen = (struct patience_seen){.at_ms = now, .written = written};
    return busy ? CREDIT * (since < LOOK_MS * 2 ? since : LOOK_MS * 2) : 0;
}

/* `end_ms` put off by `by_ms`: at most to `still_ms` from now, and never beyond `last_ms`. */
static uint64_t put_end_off(uint64_t end_ms, uint64_t by_ms, uint32_t still_ms, uint64_t last_ms)
{
    uint64_t most = clock_ms() + still_ms, end = end_ms + by_ms;

    end = end < most ? end : most;
    end = end < last_ms ? end : last_ms;
    return end > end_ms ? end : end_ms;
}

void patience_begin(struct exec_ctx *ctx, uint32_t limit_ms)
{
    uint64_t now = clock_ms();

    ctx->still_ms = limit_ms ? 0 : PATIENCE_STILL_MS;
    ctx->deadline_ms = now + (limit_ms ? limit_ms : PATIENCE_STILL_MS);
    ctx->last_ms = limit_ms ? ctx->deadline_ms : now + (uint64_t)PATIENCE_STILL_MS * PATIENCE_MOST;
    ctx->seen.at_ms = now;
}

static void put_off(struct exec_ctx *ctx, uint64_t by_ms)
{
    if (ctx->still_ms)
        ctx->deadline_ms = put_end_off(ctx->deadline_ms, by_ms, ctx->still_ms, ctx->last_ms);
}

/* What repeats itself is no news: a loop that fails tells the same few lines for ever. */
void patience_news(struct exec_ctx *ctx, const char *text)
{
    uint32_t hash = 2166136261u;

    for (; *text; text++)
        hash = (hash ^ (unsigned char)*text) * 16777619u;
    for (size_t i = 0; i < COUNT_OF(ctx->told); i++)
        if (ctx->told[i] == hash)
            return;
    ctx->told[ctx->told_count++ % COUNT_OF(ctx->told)] = hash;
    put_off(ctx, ctx->still_ms);
}

void patience_look(struct exec_ctx *ctx)
{
    if (ctx->still_ms && clock_ms() >= ctx->seen.at_ms + LOOK_MS)
        put_off(ctx, credit_work(ctx, &ctx->seen, 0));
}

static int look_at_run(void *arg, pid_t group, uint64_t *end_ms, struct err *err)
{
    struct patience_run *run = arg;
    uint64_t by_ms = credit_work(run->ctx, &run->seen, group);

    put_off(run->ctx, by_ms);
    patience_look(run->ctx);
    *end_ms = run->own_ms ? put_end_off(*end_ms, by_ms, run->own_ms, run->last_ms) : run->ctx->deadline_ms;
    return run->more ? run->more(run->arg, err) : 0;
}

void patience_set(struct patience_run *run, struct exec_ctx *ctx, uint32_t timeout_ms,
                  struct spawn_request *req)
{
    uint32_t left = exec_left_ms(ctx);
    uint64_t now = clock_ms(), most = now + (uint64_t)timeout_ms * PATIENCE_MOST;
    uint64_t last = ctx->still_ms ? ctx->last_ms : ctx->deadline_ms;

    run->ctx = ctx;
    run->own_ms = timeout_ms && timeout_ms < left ? timeout_ms : 0;
    run->last_ms = most < last ? most : last;
    run->seen = (struct patience_seen){.at_ms = now};
    req->timeout_ms = run->own_ms ? run->own_ms : left;
    req->look = look_at_run;
    req->look_ctx = run;
}

uint32_t exec_left_ms(const struct exec_ctx *ctx)
{
    uint64_t now = clock_ms();

    if (now >= ctx->deadline_ms)
        return 0;
    return ctx->deadline_ms - now < UINT32_MAX ? (uint32_t)(ctx->deadline_ms - now) : UINT32_MAX;
}
