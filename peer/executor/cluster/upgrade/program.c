/*
 * Another kpeer for this host, as the group's administrator has signed: what is offered, whether it can be
 * taken, and taking it. The agent that asks for this ends with the old program; program.sh goes on then, and
 * the next agent asks again.
 */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/system/process.h"
#include "peer/executor/base/shared.h"
#include "peer/executor/cluster/upgrade/upgrade.h"
#include "peer/executor/host/certificates/admin.h"
#include "peer/executor/host/packages/lock.h"
#include "protocol/base/mem.h"
#include "protocol/base/wanted.h"
#include "protocol/wire/program_order.h"

#define DAY_S      86400
#define SCRIPT_MS  120000
#define LOOK_MS    500
#define REASON_MAX 4096
#define FOLDER     "program" /* in the state directory; program.sh works there */

/* ---- files ---- */

static bool is_package(struct exec_ctx *ctx, const char *path)
{
    const char *const argv[] = {"", "-S", path, NULL};
    cleanup_result struct spawn_result res = {0};

    return exec_ask(ctx, TOOL_DPKG_QUERY, argv, 0, &res, NULL) == 0 && strncmp(res.out, "kpeer:", 6) == 0;
}

/* `program` and `pid` are for the word "begin" alone. */
static int run_script(struct exec_ctx *ctx, const char *word, const char *program, const char *pid,
                      struct err *err)
{
    const char *script = FILES_STATE(ctx, FOLDER "/program.sh");
    const char *const argv[] = {"sh", script, word, program, pid, NULL};
    const struct spawn_request req = {.program = "sh", .argv = argv, .timeout_ms = SCRIPT_MS};
    int rc = file_make_parents(script, err);
    if (rc == 0)
        rc = file_put_text(script, program_sh, 0700, err);
    if (rc)
        return rc;
    return spawn_do(&req, err);
}

/* ---- the order ---- */

static int read_order(const struct exec_ctx *ctx, const struct step *step, struct program_order *o,
                      struct err *err)
{
    cleanup_free uint8_t *text = NULL;
    uint64_t now_s = (uint64_t)time(NULL);
    size_t n = 0;
    int rc = program_order_decode(step->blob, step->blob_bytes, o, err);
    if (rc == 0)
        rc = program_order_text(o, &text, &n, err);
    rc = rc ? rc
            : admin_verify(ctx, (const char *)o->cert, o->cert_bytes, text, n, o->proof, o->proof_bytes, err);
    if (rc == 0 && (o->made_s + DAY_S < now_s || o->made_s > now_s + DAY_S))
        rc = err_set(err, KPEER_EAUTH, "it was signed more than a day ago, by this host's clock");
    return rc ? err_wrap(err, "the order to take another kpeer") : 0;
}

int program_offer(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    struct program_order o = {.made_s = (uint64_t)time(NULL), .version = KPEER_VERSION};
    uint8_t proof[PROGRAM_PROOF_MAX];
    cleanup_free uint8_t *text = NULL;
    cleanup_free char *cert = NULL;
    char path[PATH_MAX];
    const char *deb = FILES_STATE(ctx, FOLDER "/kpeer.deb");
    size_t n = 0;
    o.proof_bytes = sizeof proof;
    int rc = process_own_path(path, err);
    if (rc == 0)
        rc = file_measure(path, o.program.digest.b, &o.program.size, err);
    if (rc == 0 && is_package(ctx, path)) {
        rc = run_script(ctx, "pack", NULL, NULL, err);
        if (rc == 0)
            rc = file_measure(deb, o.package.digest.b, &o.package.size, err);
    }
    if (rc == 0)
        rc = program_order_text(&o, &text, &n, err);
    rc = rc ? rc
            : admin_sign((const char *)step->blob, step->blob_bytes, text, n, &cert, &o.cert_bytes, proof,
                         &o.proof_bytes, err);
    o.cert = (const uint8_t *)cert;
    o.proof = proof;
    return rc ? rc : program_order_encode(&o, &result->blob, &result->blob_bytes, err);
}

/* ---- looking ---- */

static bool runs_it(const struct program_order *o)
{
    struct content_item own;
    return file_measure("/proc/self/exe", own.digest.b, &own.size, NULL) == 0 &&
           content_compare(&own.digest, &o->program.digest) == 0;
}

/* It was asked by another member, and only where this host is ready: so the old program is no more needed. */
static void keep_program(const struct exec_ctx *ctx)
{
    (void)file_remove(FILES_STATE(ctx, FOLDER "/trial"), NULL);
}

/* Who has it gives it to the others. */
static int share_program(struct exec_ctx *ctx, const struct program_order *o, struct err *err)
{
    char path[PATH_MAX];
    const char *deb = FILES_STATE(ctx, FOLDER "/kpeer.deb");
    int rc = process_own_path(path, err);
    if (rc == 0 && !shared_is_whole(ctx, &o->program))
        rc = shared_add(ctx, path, &o->program, err);
    if (rc == 0 && o->package.size && access(deb, F_OK) == 0 && !shared_is_whole(ctx, &o->package))
        rc = shared_add(ctx, deb, &o->package, err);
    return rc;
}

static int refuse_program(struct exec_ctx *ctx, const struct program_order *o, struct err *err)
{
    struct version own = {0}, new = {0};
    char path[PATH_MAX];
    (void)version_parse(KPEER_VERSION, &own);
    (void)version_parse(o->version, &new);
    if (version_compare(&new, &own) < 0) {
        err_set(err, KPEER_EREFUSED, "it has kpeer " KPEER_VERSION ", which is newer than %s", o->version);
        return err_hint(err, "run it on that host: `sudo kpeer upgrade --kpeer`");
    }
    if (!shared_is_on(ctx)) {
        err_set(err, KPEER_EREFUSED, "share.disk is 0, so it accepts no files from other hosts");
        return err_hint(err, "set share.disk there to 1000, then: `sudo kpeer up`");
    }
    int rc = process_own_path(path, err);
    if (rc == 0 && is_package(ctx, path) && !o->package.size) {
        err_set(err, KPEER_EREFUSED, "its kpeer is a package, and the new one is not");
        return err_hint(err,
                        "install the package of the new kpeer there: `sudo apt install ./kpeer_VERSION.deb`");
    }
    return rc;
}

int program_look(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    struct program_order o;
    int rc = read_order(ctx, step, &o, err);
    if (rc)
        return rc;
    if (runs_it(&o)) {
        keep_program(ctx);
        return shared_is_on(ctx) ? share_program(ctx, &o, err) : 0;
    }
    rc = refuse_program(ctx, &o, err);
    if (rc)
        return rc;
    result->blob = (uint8_t *)strdup(KPEER_VERSION);
    result->blob_bytes = result->blob ? strlen(KPEER_VERSION) : 0;
    return result->blob ? 0 : err_set(err, KPEER_ENOMEM, "out of memory");
}

/* ---- taking ---- */

static int get_file(struct exec_ctx *ctx, const struct content_item *item, const char *to, struct err *err)
{
    const struct shared_run run = {.item = item, .count = 1, .name = (const char *const[]){"kpeer"}};
    int rc = shared_get(ctx, &run, err);
    if (rc == 0 && !shared_has(ctx, item)) {
        err_set(err, KPEER_ENOTFOUND, "no member sent the new kpeer");
        return err_hint(
            err,
            "share.disk must not be 0 on the host that has it; then there: `sudo kpeer upgrade --kpeer`");
    }
    return rc ? rc : shared_put(ctx, item, to, err);
}

/* What program.sh says of the last try: which order that was, and why the old program is back. */
static int read_failure(const struct exec_ctx *ctx, const struct program_order *o, struct err *err)
{
    cleanup_free char *text = file_text(FILES_STATE(ctx, FOLDER "/failed"), REASON_MAX);
    char *why;
    if (!text || strtoull(text, &why, 10) != o->made_s || !why[0] || !why[1])
        return 0;
    why[1 + strcspn(why + 1, "\n")] = '\0';
    err_set(err, KPEER_EIO, "kpeer %s failed, and the old one runs again: %s", o->version, why + 1);
    return err_hint(err, "fix that, then: `sudo kpeer upgrade --kpeer`");
}

static int begin_trial(struct exec_ctx *ctx, const struct program_order *o, struct err *err)
{
    char program[PATH_MAX];
    int rc = process_own_path(program, err);
    bool package = rc == 0 && is_package(ctx, program);
    const char *folder = FILES_STATE(ctx, FOLDER);
    const char *to = TEXTF("%s/%s", folder, package ? "new.deb" : "new");
    const char *order = TEXTF("%llu\n", (unsigned long long)o->made_s);
    if (rc == 0)
        rc = file_remove_tree(folder, true, err);
    if (rc == 0)
        rc = file_make_dirs(folder, 0700, err);
    if (rc == 0)
        rc = get_file(ctx, package ? &o->package : &o->program, to, err);
    if (rc == 0 && package) /* while the agent still runs, and can report it */
        rc = lock_await(ctx, err);
    if (rc == 0)
        rc = file_put_text(TEXTF("%s/trial", folder), order, 0600, err);
    if (rc)
        return rc;
    exec_say(ctx, "upgrade", -1, "taking kpeer %s", o->version);
    rc = run_script(ctx, "begin", program, TEXTF("%d", (int)getppid()), err);
    return rc ? err_wrap(err, "kpeer %s does not run there", o->version) : 0;
}

int program_take(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    struct program_order o;
    int rc = read_order(ctx, step, &o, err);
    (void)result;
    if (rc == 0 && runs_it(&o)) {
        keep_program(ctx);
        return 0;
    }
    if (rc == 0)
        rc = refuse_program(ctx, &o, err);
    if (rc == 0 && ctx->dry_run)
        return err_set(err, KPEER_ESTATE, "a dry run cannot upgrade kpeer");
    if (rc == 0)
        rc = read_failure(ctx, &o, err);
    if (rc == 0)
        rc = begin_trial(ctx, &o, err);
    /* The agent ends now, and this process with it; unless nothing comes of it. */
    while (rc == 0) {
        rc = exec_pause(ctx, LOOK_MS, err);
        if (rc == 0)
            rc = read_failure(ctx, &o, err);
    }
    return rc;
}
