#include "peer/executor/controlplane/aside.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/api/api.h"
#include "peer/executor/kube/files.h"
#include "peer/executor/kubeadm/kubeadm.h"
#include "protocol/base/mem.h"

#define ETCD_DATA  "/var/lib/etcd"
#define PREFIX     "kept-"
#define NAME_BYTES 40
#define KEPT_MAX   4
#define AGE_S      (7 * 86400)
#define LOOKS      28 /* every six hours, while the cluster is well: no clock that jumps ends a week early */
#define FREE_MIN   ((uint64_t)1 << 30)
#define FREE_PART  10 /* of the disk is what etcd should have free, at least */
#define WHY_BYTES  60
#define ASK_MS     15000

struct kept {
    size_t count;
    char name[32][NAME_BYTES]; /* the oldest first, as their names are dates */
};

static int compare_names(const void *a, const void *b)
{
    return strcmp(a, b);
}

static void list_kept(const struct exec_ctx *ctx, struct kept *k)
{
    cleanup_dir DIR *d = opendir(exec_at(ctx, ETCD_DATA));
    k->count = 0;
    for (struct dirent *e; d && k->count < COUNT_OF(k->name) && (e = readdir(d)) != NULL;)
        if (strncmp(e->d_name, PREFIX, strlen(PREFIX)) == 0 &&
            mem_copy_text(k->name[k->count], NAME_BYTES, e->d_name) == 0)
            k->count++;
    qsort(k->name, k->count, NAME_BYTES, compare_names);
}

static void path_in(char out[static FILES_PATH_BYTES], const char *name, const char *file)
{
    snprintf(out, FILES_PATH_BYTES, ETCD_DATA "/%s%s%s", name, file[0] ? "/" : "", file);
}

static void remove_one(struct exec_ctx *ctx, const char *name, const char *why)
{
    char path[FILES_PATH_BYTES];
    path_in(path, name, "");
    exec_say(ctx, "etcd", -1, "%s goes: %s", path, why);
    (void)file_remove_tree(exec_at(ctx, path), true, NULL);
}

static bool is_room_short(const struct exec_ctx *ctx)
{
    struct statvfs s;
    if (statvfs(exec_at(ctx, ETCD_DATA), &s))
        return false;
    uint64_t room = (uint64_t)s.f_bavail * s.f_frsize, all = (uint64_t)s.f_blocks * s.f_frsize;
    return room < FREE_MIN || room < all / FREE_PART;
}

static void keep_within_limits(struct exec_ctx *ctx)
{
    struct kept k;
    list_kept(ctx, &k);
    for (size_t i = 0; i < k.count; i++) {
        if (k.count - i > KEPT_MAX)
            remove_one(ctx, k.name[i], "there are newer ones");
        else if (is_room_short(ctx))
            remove_one(ctx, k.name[i], "the disk is nearly full");
    }
}

static int write_note(const struct exec_ctx *ctx, const char *name, const char *file, const char *text,
                      struct err *err)
{
    char path[FILES_PATH_BYTES];
    path_in(path, name, file);
    return file_put(exec_at(ctx, path), text, strlen(text), 0600, (uid_t)-1, (gid_t)-1, err);
}

int aside_put(struct exec_ctx *ctx, const char *why, struct err *err)
{
    char name[NAME_BYTES], path[FILES_PATH_BYTES];
    time_t now = time(NULL);
    struct tm tm;
    if (!files_exists(ctx, ETCD_DATA "/member"))
        return 0;
    gmtime_r(&now, &tm);
    size_t n = strftime(name, sizeof name, PREFIX "%Y-%m-%dT%H%M%SZ", &tm);
    for (unsigned i = 1; path_in(path, name, ""), files_exists(ctx, path) && i < 100; i++)
        snprintf(name + n, sizeof name - n, "-%u", i);
    path_in(path, name, "member");
    const char *from = exec_at(ctx, ETCD_DATA "/member");
    const char *to = exec_at(ctx, path);
    int rc = file_make_parents(to, err);
    if (rc == 0)
        rc = write_note(ctx, name, "why", why, err);
    if (rc == 0 && rename(from, to))
        rc = err_errno(err, errno, "cannot move etcd's data aside");
    if (rc == 0)
        rc = file_sync_folder(from, err);
    if (rc)
        return rc;
    path_in(path, name, "");
    exec_say(ctx, "etcd", -1, "its data on this host is kept in %s", path);
    keep_within_limits(ctx);
    return 0;
}

static size_t read_note(const struct exec_ctx *ctx, const char *name, const char *file,
                        char out[static WHY_BYTES])
{
    char path[FILES_PATH_BYTES];
    cleanup_free char *text = NULL;
    size_t n = 0;
    path_in(path, name, file);
    if (files_read(ctx, path, WHY_BYTES, &text, &n, NULL) == 0)
        mem_clip_text(out, WHY_BYTES, text);
    else
        out[0] = '\0';
    return n;
}

static bool is_over(const struct exec_ctx *ctx, const char *name)
{
    char path[FILES_PATH_BYTES], text[WHY_BYTES];
    struct stat st;
    (void)read_note(ctx, name, "looks", text);
    unsigned long looks = strtoul(text, NULL, 10) + 1;
    snprintf(text, sizeof text, "%lu\n", looks);
    (void)write_note(ctx, name, "looks", text, NULL);
    path_in(path, name, "why"); /* written when it was put aside */
    return looks >= LOOKS && stat(exec_at(ctx, path), &st) == 0 && time(NULL) - st.st_mtime >= AGE_S;
}

void aside_look(struct exec_ctx *ctx, struct step_result *result)
{
    struct kept k;
    char why[WHY_BYTES];
    list_kept(ctx, &k);
    if (!k.count || ctx->dry_run)
        return;
    bool well = api_check_ready(ctx, NULL, ASK_MS, NULL) == 0;
    for (size_t i = 0; well && i < k.count; i++)
        if (is_over(ctx, k.name[i]))
            remove_one(ctx, k.name[i], "the cluster has been healthy without it for a week");
    keep_within_limits(ctx);
    list_kept(ctx, &k);
    if (!k.count)
        return;
    (void)read_note(ctx, k.name[k.count - 1], "why", why);
    result->finding_count = 1;
    result->findings[0] = (struct finding){.level = FINDING_WARN, .check = "etcd-data"};
    mem_clip_text(result->findings[0].detail, sizeof result->findings[0].detail,
                  TEXTF(ETCD_DATA "/%s, since %s%s; it is deleted automatically after a week",
                        k.name[k.count - 1], why, k.count > 1 ? ", and older ones" : ""));
}

void aside_remove_all(struct exec_ctx *ctx)
{
    struct kept k;
    list_kept(ctx, &k);
    for (size_t i = 0; i < k.count; i++)
        remove_one(ctx, k.name[i], "this host leaves its cluster");
}
