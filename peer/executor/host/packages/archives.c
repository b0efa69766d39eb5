#include "peer/executor/host/packages/archives.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/base/shared.h"
#include "protocol/base/mem.h"

#define APT_PARTIAL "/var/cache/apt/archives/partial"
#define AT_ONCE     16 /* files that one run of apt's helper fetches, unless they have more … */
#define BYTES       ((uint64_t)4 << 20) /* … than this: the others get them after the run */
#define FIRST       "@(containerd|containerd.io|kubeadm)_*"

/* Layers are fetched during the installation only on a line between these speeds, in bytes a millisecond. On
 * a slower one, the installation's time does not matter. On a faster one, the early download saves little
 * time, and needs a second unpacking of two packages. */
#define SLOW_LINE 500
#define FAST_LINE 15000

struct archives {
    struct apt_folder *apt;
    size_t count;
    bool has_fetched; /* this host has downloaded some for the group */
    struct apt_archive archive[APT_CHANGES_MAX];
    struct content_item item[APT_CHANGES_MAX];
    const char *name[APT_CHANGES_MAX];
};

static struct archives *read_all(struct apt_folder *apt, const char *uris, bool remote_only)
{
    struct archives *a = calloc(1, sizeof *a);
    if (!a)
        return NULL;
    a->apt = apt;
    for (const char *at = uris; *at && a->count < APT_CHANGES_MAX; at += strcspn(at, "\n"), at += *at == '\n')
        if (apt_parse_archive(at, strcspn(at, "\n"), &a->archive[a->count]) &&
            (a->archive[a->count].remote || !remote_only)) {
            a->item[a->count] = a->archive[a->count].item;
            a->name[a->count] = a->archive[a->count].name;
            a->count++;
        }
    return a;
}

/* apt fetches as a user of its own, where that one may write. */
static void give_partial(const struct archives *a)
{
    const char *own = TEXTF("%s/archives/partial", a->apt->dir);
    struct stat st;

    if (stat(exec_at(a->apt->ctx, APT_PARTIAL), &st) == 0 && chown(own, st.st_uid, (gid_t)-1))
        exec_say(a->apt->ctx, "packages", -1, "apt fetches as root: %s is not its own", own);
}

static void fetch_some(struct archives *a, const size_t *which, size_t count)
{
    char path[AT_ONCE][PATH_MAX], hash[AT_ONCE][CONTENT_NAME_BYTES + 8], hex[CONTENT_NAME_BYTES];
    const char *args[3 * AT_ONCE + 2] = {"download-file"};
    const struct apt_call run = {.tool = TOOL_APT_HELPER,
                                 .sources = APT_ALL_SOURCES,
                                 .args = args,
                                 .what = "downloading packages",
                                 .quiet = true};
    cleanup_result struct spawn_result res = {0};
    struct err err = {0};
    uint64_t bytes = 0;
    size_t n = 1;
    for (size_t k = 0; k < count; k++)
        bytes += a->item[which[k]].size;
    exec_say(a->apt->ctx, "download", -1, "fetching %s%s, %.1f MB", a->archive[which[0]].name,
             count > 1 ? " and others" : "", (double)bytes / 1e6);
    for (size_t k = 0; k < count; k++) {
        snprintf(path[k], PATH_MAX, "%s/archives/partial/%s", a->apt->dir, a->archive[which[k]].name);
        content_name(&a->item[which[k]].digest, hex);
        snprintf(hash[k], sizeof hash[k], "SHA256:%s", hex);
        args[n++] = a->archive[which[k]].uri;
        args[n++] = path[k];
        args[n++] = hash[k];
    }
    if (apt_folder_run(a->apt, &run, &res, &err))
        exec_say(a->apt->ctx, "download", -1, "%s", err.text);
    for (size_t k = 0; k < count; k++)
        if (shared_add(a->apt->ctx, path[k], &a->item[which[k]], NULL) == 0)
            unlink(path[k]); /* else apt goes on with it */
}

static void fetch_archives(void *arg, const size_t *which, size_t count)
{
    struct archives *a = arg;
    a->has_fetched = true;
    give_partial(a);
    for (size_t n; count > 0; which += n, count -= n) {
        uint64_t bytes = a->item[which[0]].size;
        for (n = 1; n < count && n < AT_ONCE && bytes + a->item[which[n]].size <= BYTES; n++)
            bytes += a->item[which[n]].size;
        fetch_some(a, which, n);
    }
}

static int take_all(struct archives *a, const char *to, struct err *err)
{
    struct apt_folder *apt = a->apt;
    const struct shared_run run = {.item = a->item,
                                   .count = a->count,
                                   .fetch = fetch_archives,
                                   .partial = TEXTF("%s/archives/partial/*", apt->dir),
                                   .name = a->name,
                                   .arg = a};
    int code = shared_get(apt->ctx, &run, err);
    for (size_t i = 0; i < a->count && code == 0; i++)
        (void)shared_put(apt->ctx, &a->item[i], TEXTF("%s/%s/%s", apt->dir, to, a->name[i]), NULL);
    return code;
}

/* The programs that can list and download images. All hosts take them first, because any of them may be the
 * one that fetches the packages for the group. */
static int take_first(struct apt_folder *apt, const char *uris, struct err *err)
{
    cleanup_free struct archives *a = read_all(apt, uris, true);
    const char *debs = TEXTF("%s/first", apt->dir);
    uint64_t began_ms = clock_ms(), bytes = 0;
    size_t n = 0;
    for (size_t i = 0; a && i < a->count; i++)
        if (fnmatch(FIRST, a->name[i], FNM_EXTMATCH) == 0) {
            a->archive[n] = a->archive[i];
            a->item[n++] = a->item[i];
            bytes += a->item[i].size;
        }
    if (n != 2 || file_make_dirs(debs, 0700, NULL))
        return 0;
    a->count = n;
    int code = take_all(a, "first", err);
    uint64_t took_ms = clock_ms() - began_ms;
    /* Layers belong on the future master, because a copy from a member can be slower than the line. The host
     * that downloads the packages finishes their installation first, and so usually wins the election. */
    bool is_likely_master = a->has_fetched || apt->ctx->cfg->must_be_master;
    bool saves_time = bytes > SLOW_LINE * took_ms && bytes < FAST_LINE * took_ms;
    if (code == 0 && apt->ctx->on_packages && is_likely_master && saves_time)
        apt->ctx->on_packages(apt->ctx, debs);
    return code;
}

int archives_take(struct apt_folder *apt, const char *uris, const char *to, struct err *err)
{
    cleanup_free struct archives *a = read_all(apt, uris, !apt->offline);
    bool downloads = !apt->offline && strcmp(to, "archives") == 0;
    if (!a)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    int code = downloads ? take_first(apt, uris, err) : 0;
    if (code == 0)
        code = take_all(a, to, err);
    if (downloads && apt->ctx->on_packages)
        apt->ctx->on_packages(apt->ctx, NULL);
    return code;
}

void archives_copy(struct apt_folder *apt, const char *uris)
{
    cleanup_free struct archives *a = read_all(apt, uris, false);
    char hash[CONTENT_NAME_BYTES + 8], hex[CONTENT_NAME_BYTES];
    for (size_t i = 0; a && i < a->count; i++) {
        const char *path = TEXTF("%s/archives/%s", apt->dir, a->name[i]);
        const char *const args[] = {
            "-o", "Acquire::Source-Symlinks=false", "download-file", a->archive[i].uri, path, hash, NULL};
        const struct apt_call run = {.tool = TOOL_APT_HELPER,
                                     .sources = APT_ALL_SOURCES,
                                     .args = args,
                                     .what = "copying packages",
                                     .quiet = true};
        cleanup_result struct spawn_result res = {0};
        content_name(&a->item[i].digest, hex);
        snprintf(hash, sizeof hash, "SHA256:%s", hex);
        if (apt_folder_run(apt, &run, &res, NULL))
            unlink(path);
    }
}

void archives_offer(struct apt_folder *apt, const char *uris)
{
    cleanup_free struct archives *a = read_all(apt, uris, false);
    for (size_t i = 0; a && i < a->count; i++)
        if (!shared_has(apt->ctx, &a->item[i]))
            (void)shared_add(apt->ctx, TEXTF("%s/archives/%s", apt->dir, a->name[i]), &a->item[i], NULL);
    shared_prune(apt->ctx, false);
}
