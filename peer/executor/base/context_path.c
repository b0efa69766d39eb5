/* Paths below the configured root. */
#include "peer/executor/base/context.h"

#include <limits.h>
#include <stdio.h>

int exec_path(const struct exec_ctx *ctx, const char *path, char *out, size_t out_bytes, struct err *err)
{
    int used = snprintf(out, out_bytes, "%s%s", ctx->cfg->root, path);

    if (used < 0 || (size_t)used >= out_bytes)
        return err_set(err, KPEER_ELIMIT, "the path %s%s is too long", ctx->cfg->root, path);
    return 0;
}

const char *exec_at(const struct exec_ctx *ctx, const char *path)
{
    static _Thread_local char full[8][PATH_MAX];
    static _Thread_local unsigned turn;
    char *to = full[turn % 8];

    if (!ctx->cfg->root[0])
        return path;
    turn++;
    return exec_path(ctx, path, to, PATH_MAX, NULL) ? "" : to;
}
