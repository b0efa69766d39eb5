/* Changes the container runtime's configuration, and rolls it back if the runtime does not start. */
#include "peer/executor/checks/preflight/runtime.h"

#include <sodium.h>

#include "peer/executor/base/system/mend.h"
#include "peer/executor/base/system/unit.h"
#include "peer/executor/checks/preflight/cri.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define HASH_BYTES 16

/* What the files hold and are to hold: while that is the same, so is what comes of it. */
static void name_attempt(const struct runtime_file *files, size_t count, char out[static 2 * HASH_BYTES + 1])
{
    crypto_generichash_state state;
    uint8_t hash[HASH_BYTES];

    crypto_generichash_init(&state, NULL, 0, sizeof(hash));
    for (size_t i = 0; i < count; i++) {
        crypto_generichash_update(&state, (const uint8_t *)files[i].old, files[i].old ? files[i].old_n : 0);
        crypto_generichash_update(&state, (const uint8_t *)files[i].text, files[i].n);
    }
    crypto_generichash_final(&state, hash, sizeof(hash));
    mem_hex(out, hash, sizeof(hash));
}

static int write_file(struct exec_ctx *ctx, const struct runtime_file *f, struct err *err)
{
    return f->is_secret ? journal_replace_file(ctx->journal, exec_at(ctx, f->path), f->text, f->n, 0600, err)
                        : mend_file(ctx, f->path, f->text, f->n, 0644, err);
}

static int put_back(struct exec_ctx *ctx, const struct runtime_file *f, struct err *err)
{
    return f->old ? mend_file(ctx, f->path, f->old, f->old_n, 0644, err)
                  : journal_remove_file(ctx->journal, exec_at(ctx, f->path), err);
}

static int give_up(struct check_run *s, const char *unit, const struct runtime_file *files, size_t count,
                   const char *attempt, struct err *err)
{
    struct err e = {0};
    int code = 0;

    for (size_t i = 0; i < count && code == 0; i++)
        code = put_back(s->ctx, &files[i], &e);
    if (code == 0)
        code = unit_restart(s->ctx, unit, &e);
    if (code == 0)
        code = unit_note_refused(s->ctx, unit, attempt, &e);
    err_set(err, KPEER_EIO, "%s does not start with the settings that kubelet needs%s%s", unit,
            code ? ", nor with the old ones: " : "; the old ones are restored", e.text);
    err_hint(err, "see why: `sudo journalctl -u %s`", HINT_WORD(unit));
    return KPEER_EIO;
}

int runtime_configure(struct check_run *s, const char *unit, const struct runtime_file *files, size_t count,
                      struct err *err)
{
    char attempt[2 * HASH_BYTES + 1];
    struct cri_status before, after = {.state = CRI_UNKNOWN};
    int code;

    name_attempt(files, count, attempt);
    if (unit_was_refused(s->ctx, unit, attempt)) {
        err_set(err, KPEER_EREFUSED, "%s did not start with the settings that kubelet needs", unit);
        return err_hint(err,
                        "see why: `sudo journalctl -u %s`; kpeer tries again when its files have changed",
                        HINT_WORD(unit));
    }
    cri_ask(s, &before);
    code = unit_note_restart(s->ctx, unit, err); /* before the files: undone after them */
    for (size_t i = 0; i < count && code == 0; i++)
        code = write_file(s->ctx, &files[i], err);
    if (code == 0)
        code = unit_restart(s->ctx, unit, err);
    /* containerd starts even if its CRI plugin rejects the settings. */
    if (code == 0 && before.state == CRI_UP)
        cri_await(s, &after);
    if (after.reason[0])
        exec_say(s->ctx, "fix", -1, "%s: %s", unit, after.reason);
    return code == KPEER_EIO || after.state == CRI_OFF ? give_up(s, unit, files, count, attempt, err) : code;
}
