#include "peer/executor/backup/keep.h"

#include <dirent.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/shared.h"
#include "protocol/base/mem.h"
#include "protocol/wire/content.h"

#define LIST_MAX     256
#define BACKUPS(ctx) TEXTF("%s/backups", (ctx)->cfg->state_dir)

int keep_path(const struct exec_ctx *ctx, const struct step_backup *b, char out[static PATH_MAX],
              struct err *err)
{
    char hex[CONTENT_NAME_BYTES];
    mem_hex(hex, b->digest, sizeof b->digest);
    snprintf(out, PATH_MAX, "%s/backups/%llu-%s", ctx->cfg->state_dir, (unsigned long long)b->made_s, hex);
    return file_make_dirs(BACKUPS(ctx), 0700, err);
}

/* "NUMBER-DIGEST" */
static bool parse_name(const char *name, struct step_backup *b)
{
    char *rest = NULL;
    struct content_digest d;
    b->made_s = strtoull(name, &rest, 10);
    if (rest == name || *rest != '-' || !content_parse(rest + 1, &d))
        return false;
    memcpy(b->digest, d.b, sizeof b->digest);
    return true;
}

static int newer_first(const void *a, const void *b)
{
    const struct step_backup *x = a, *y = b;
    return (x->made_s < y->made_s) - (x->made_s > y->made_s);
}

static size_t list_backups(const struct exec_ctx *ctx, struct step_backup out[static LIST_MAX])
{
    struct stat st;
    size_t n = 0;
    cleanup_dir DIR *d = opendir(BACKUPS(ctx));
    for (struct dirent *e; d && n < LIST_MAX && (e = readdir(d)) != NULL;)
        if (parse_name(e->d_name, &out[n]) && fstatat(dirfd(d), e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
            S_ISREG(st.st_mode))
            out[n++].bytes = (uint64_t)st.st_size;
    qsort(out, n, sizeof *out, newer_first);
    return n;
}

int keep_new_path(const struct exec_ctx *ctx, const struct step_backup *b, char out[static PATH_MAX],
                  struct err *err)
{
    struct step_backup all[LIST_MAX], named = *b;
    if (list_backups(ctx, all) && named.made_s <= all[0].made_s)
        named.made_s = all[0].made_s + 1;
    return keep_path(ctx, &named, out, err);
}

int keep_find(const struct exec_ctx *ctx, struct step_backup *b, char out[static PATH_MAX], struct err *err)
{
    struct step_backup all[LIST_MAX];
    size_t n = list_backups(ctx, all);
    bool any = sodium_is_zero(b->digest, sizeof b->digest);
    for (size_t i = 0; i < n; i++) {
        if (!any && memcmp(all[i].digest, b->digest, sizeof b->digest) != 0)
            continue;
        *b = all[i];
        return keep_path(ctx, b, out, err);
    }
    err_set(err, KPEER_ENOTFOUND, any ? "this host keeps no backup" : "this host does not keep that backup");
    return err_hint(err, "on another worker, up to five have copies: `sudo kpeer restore`; or name a file");
}

void keep_prune(struct exec_ctx *ctx)
{
    struct step_backup all[LIST_MAX];
    struct content_item item;
    char path[PATH_MAX];
    size_t n = list_backups(ctx, all), most = ctx->cfg->backup_keep ? ctx->cfg->backup_keep : 1;
    for (size_t i = most; i < n; i++) {
        memcpy(item.digest.b, all[i].digest, sizeof item.digest.b);
        shared_remove(ctx, &item);
        if (keep_path(ctx, &all[i], path, NULL) == 0)
            unlink(path);
    }
    shared_prune(ctx, false);
}
