#include "peer/executor/rekey.h"

#include <sodium.h>
#include <string.h>

#include "peer/base/decode.h"
#include "peer/base/file.h"
#include "protocol/trust/keytext.h"
#include "protocol/base/mem.h"

#define FILE_MAX 4096

/* What is there now. KPEER_ENOTFOUND: nothing. */
static int read_present(const char *path, struct secret **out, struct err *err)
{
    char *text = NULL;
    size_t n = 0;
    int code = file_read(path, FILE_MAX, &text, &n, err);

    if (code)
        return code;
    code = decode_key_file(path, text, n, out, err);
    mem_free_secret(text, n);
    if (!code)
        return 0;
    err_set(err, KPEER_EREFUSED, "key file %s contains no key: it is left as it is", path);
    return err_hint(
        err, "copy the key file from another member, or type its key into: `sudo kpeer key import --force`");
}

static int put_key(const char *path, const struct secret *key, struct err *err)
{
    const struct file_look look = {.mode = 0600, .uid = (uid_t)-1, .gid = (gid_t)-1};
    char text[KEYTEXT_BYTES + 1];
    int code;

    keytext_format(key, text);
    strcat(text, "\n");
    code = file_write(path, text, strlen(text), &look, err);
    sodium_memzero(text, sizeof text);
    return code;
}

int rekey(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    cleanup_secret struct secret *key = NULL, *there = NULL;
    const char *path = exec_at(ctx, ctx->cfg->key_file);
    int code = keytext_unpack(step->group_key, &key, err);
    (void)result;
    if (code)
        return code;
    exec_say(ctx, "key", -1, "%s key %u of the group into %s", ctx->dry_run ? "would put" : "putting",
             secret_epoch(key), ctx->cfg->key_file);
    if (ctx->dry_run)
        return 0;
    code = read_present(path, &there, err);
    if (code == KPEER_ENOTFOUND) {
        exec_say(ctx, "key", -1, "the file does not exist: the key came from another source");
        return 0;
    }
    if (!code && !secret_same_group(key, there))
        code = err_set(err, KPEER_EREFUSED, "key file %s holds the key of another group: it is left as it is",
                       path);
    if (code || secret_epoch(there) >= secret_epoch(key))
        return code;
    return put_key(path, key, err);
}
