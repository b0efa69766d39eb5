/* Undoing what the fixes of this folder did that is no file. */
#include <string.h>

#include "peer/executor/base/files.h"
#include "peer/executor/base/formats/parse_boot.h"
#include "peer/executor/base/system/mend.h"
#include "peer/executor/base/system/unit.h"
#include "peer/executor/checks/preflight/check.h"
#include "peer/executor/checks/preflight/host.h"
#include "peer/executor/checks/preflight/runtime.h"
#include "peer/executor/host/node/foreign.h"
#include "peer/executor/host/packages/packages.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define IP_FORWARD "/proc/sys/net/ipv4/ip_forward"

/* A module that is in use by then stays: the next start is without it. */
static int undo_module(void *ctx, const struct journal_deed *d, enum journal_undone *how, struct err *err)
{
    cleanup_free char *modules = files_text(ctx, "/proc/modules");
    const char *const argv[] = {"", "-r", d->name, NULL};

    (void)err;
    *how = JOURNAL_SAME;
    if (modules && parse_names_module(modules, d->name))
        *how = mend_do(ctx, TOOL_MODPROBE, argv, NULL) ? JOURNAL_LEFT : JOURNAL_BACK;
    return 0;
}

static bool swap_is_on(const struct exec_ctx *ctx, const char *wanted)
{
    cleanup_free char *text = files_text(ctx, "/proc/swaps");
    char area[JOURNAL_DEED_BYTES];
    int priority;
    bool found;

    for (const char *at = text; at;) {
        at = parse_swap_next(at, area, sizeof(area), &priority, &found);
        if (found && strcmp(area, wanted) == 0)
            return true;
    }
    return false;
}

/* `before` is its priority; the kernel gives negative ones itself. */
static int undo_swap(void *ctx, const struct journal_deed *d, enum journal_undone *how, struct err *err)
{
    bool own = d->before[0] && d->before[0] != '-';
    const char *const plain[] = {"", "--", d->name, NULL};
    const char *const with_priority[] = {"", "-p", d->before, "--", d->name, NULL};

    *how = JOURNAL_SAME;
    if (swap_is_on(ctx, d->name))
        return 0;
    *how = files_exists(ctx, d->name) ? JOURNAL_BACK : JOURNAL_LEFT;
    if (*how == JOURNAL_BACK && check_is_generated_zram(ctx, d->name)) { /* Its unit formats it again. */
        int code = exec_systemctl(ctx, "daemon-reload", NULL, err);
        return code ? code : exec_systemctl(ctx, "start", TEXTF("dev-%s.swap", basename(d->name)), err);
    }
    return *how == JOURNAL_BACK ? mend_do(ctx, TOOL_SWAPON, own ? with_priority : plain, err) : 0;
}

static int undo_unit(void *ctx, const struct journal_deed *d, enum journal_undone *how, struct err *err)
{
    const char *unit = unit_undo_interrupts(d);
    struct check_run run = {.ctx = ctx};
    struct err why = {0};

    if (!unit || runtime_check_restart(&run, unit, &why) == 0)
        return unit_undo(ctx, d, how, err);
    *how = JOURNAL_SAME;
    exec_say(ctx, STEP_PHASE_KEPT, -1,
             "%s keeps running, because containers would stop with it; to apply its restored settings: "
             "`sudo systemctl restart %s`",
             unit, HINT_WORD(unit));
    return 0;
}

journal_undoer *const host_undoers[DEED_KIND_COUNT] = {
    [DEED_UNIT] = undo_unit,       [DEED_HOLD] = packages_undo, [DEED_PACKAGE] = packages_undo,
    [DEED_MODULE] = undo_module,   [DEED_SWAP] = undo_swap,     [DEED_HOSTNAME] = check_undo_hostname,
    [DEED_RULE] = check_undo_rule,
};

/* A cluster that was installed after the fixes depends on them. An earlier cluster needs its files back. */
static bool report_dependent_cluster(struct exec_ctx *ctx)
{
    uint64_t fixed_s = journal_last_begin_s(ctx->journal, STEP_FIX);

    if (fixed_s == 0 || journal_state(ctx->journal)->changes == 0)
        return false;
    struct foreign_cluster cluster = foreign_find(ctx);
    if (cluster.kind == FOREIGN_NONE || foreign_is_older(ctx, &cluster, fixed_s))
        return false;
    exec_say(ctx, STEP_PHASE_KEPT, -1,
             "all packages and settings: a %s cluster uses them; to revert them once this host has left that "
             "cluster: `sudo kpeer preflight --undo`",
             cluster.name);
    return true;
}

/* Docker enables forwarding only when it starts. */
static int keep_docker_forwarding(struct exec_ctx *ctx, struct err *err)
{
    if (!runtime_has_docker_containers(ctx))
        return 0;
    int code = journal_forget_sysctl(ctx->journal, exec_at(ctx, IP_FORWARD), err);
    if (code == 0)
        exec_say(ctx, STEP_PHASE_KEPT, -1, "net.ipv4.ip_forward: Docker's running containers need it");
    return code == KPEER_ENOTFOUND ? 0 : code;
}

int host_undo(struct exec_ctx *ctx, void (*done)(void *ctx, const char *path),
              void (*left)(void *ctx, const char *path), struct err *err)
{
    if (report_dependent_cluster(ctx))
        return 0;
    int code = keep_docker_forwarding(ctx, err);
    return code ? code : journal_undo(ctx->journal, host_undoers, done, left, ctx, err);
}
