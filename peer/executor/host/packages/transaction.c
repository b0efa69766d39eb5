#include "peer/executor/host/packages/transaction.h"

#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>

#include "peer/executor/base/shared.h"
#include "peer/executor/host/packages/archives.h"
#include "peer/executor/host/packages/dnf.h"
#include "peer/executor/host/packages/installed.h"
#include "peer/executor/host/packages/runtime_source.h"
#include "peer/executor/host/packages/sources.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define SPARE_BYTES (64u * 1024 * 1024) /* what shall still be free afterwards */

void transaction_add(struct transaction *a, const char *name, const char *version)
{
    if (a->count < NEEDED_MAX)
        snprintf(a->of[a->count++], TRANSACTION_NAME_BYTES, "%s%s%s", name, version[0] ? "=" : "", version);
}

static int run_install(struct apt_folder *apt, const struct transaction *a, const char *const *options,
                       bool quiet, struct spawn_result *res, struct err *err)
{
    const char *args[NEEDED_MAX + 24] = {"-q", "-o", "APT::Status-Fd=1", "install", "--allow-downgrades"};
    size_t n = 5;
    const struct apt_call run = {.tool = TOOL_APT_GET,
                                 .sources = APT_ALL_SOURCES,
                                 .args = args,
                                 .what = apt->bare ? "downloading packages" : "installing packages",
                                 .quiet = quiet};

    if (!a->swaps_runtime)
        args[n++] = "--no-remove";
    if (a->over_hold)
        args[n++] = "--allow-change-held-packages";
    if (a->again)
        args[n++] = "--reinstall";
    for (; *options; options++)
        args[n++] = *options;
    for (size_t i = 0; i < a->count; i++)
        args[n++] = a->of[i];
    return apt_folder_run(apt, &run, res, err);
}

static int simulate_install(struct apt_folder *apt, const struct transaction *a, struct apt_plan *plan,
                            struct err *err)
{
    static const char *const options[] = {"--simulate", NULL};
    cleanup_result struct spawn_result res = {0};
    int code = run_install(apt, a, options, true, &res, err);

    return code ? code : apt_parse_plan(res.out, plan, err);
}

/* The free space of the file system that `path` is on must hold what is unpacked. */
static int check_space(const struct exec_ctx *ctx, const char *path, uint64_t needed, struct err *err)
{
    struct statvfs fs;
    uint64_t there;

    if (statvfs(exec_at(ctx, path), &fs))
        return 0;
    there = (uint64_t)fs.f_bavail * fs.f_frsize;
    if (there >= needed + SPARE_BYTES)
        return 0;
    err_set(err, KPEER_ELIMIT, "%s has %llu MB free where the packages need %llu MB", path,
            (unsigned long long)(there >> 20), (unsigned long long)((needed + SPARE_BYTES) >> 20));
    return err ? err_hint(err, "free up space on %s, then try again", path) : KPEER_ELIMIT;
}

/* What apt would fetch, for archives.h. */
static int list_archives(struct apt_folder *apt, const struct transaction *a, struct spawn_result *res,
                         struct err *err)
{
    static const char *const options[] = {"--print-uris", "-o", "Acquire::ForceHash=SHA256", NULL};

    return run_install(apt, a, options, true, res, err);
}

/* apt reads the packages of a file: source in place. Upgrades and the repair after a power cut need them in
 * the archives. */
static int copy_local_packages(struct apt_folder *apt, const struct transaction *a, struct err *err)
{
    cleanup_result struct spawn_result left = {0};
    int code = list_archives(apt, a, &left, err);

    if (code == 0)
        archives_copy(apt, left.out);
    return code;
}

static int download_packages(struct apt_folder *apt, const struct transaction *a, struct err *err)
{
    static const char *const options[] = {"--download-only", NULL};
    cleanup_result struct spawn_result res = {0}, archives = {0};
    int code;

    exec_say(apt->ctx, "download", -1, "fetching packages");
    code = shared_is_on(apt->ctx) ? list_archives(apt, a, &archives, err) : 0;
    if (code == 0 && archives.out)
        code = archives_take(apt, archives.out, "archives", err);
    if (code == 0)
        code = run_install(apt, a, options, false, &res, err);
    if (code == 0 && !apt->bare)
        code = check_space(apt->ctx, "/usr", apt_parse_space(res.out), err);
    if (code == 0 && strstr(res.out, " file:"))
        code = copy_local_packages(apt, a, err);
    if (code == 0 && archives.out)
        archives_offer(apt, archives.out);

    return code;
}

static int check_removals(const struct apt_plan *plan, struct err *err)
{
    for (const struct apt_change *c = plan->changes; c < plan->changes + plan->count; c++) {
        if (c->after[0] || strcmp(c->name, "containerd") == 0 || strcmp(c->name, "containerd.io") == 0 ||
            strcmp(c->name, "runc") == 0)
            continue;
        err_set(err, KPEER_ESTATE, "apt would also remove %s", c->name);
        return err_hint(err, "if nothing here needs it: `sudo apt-get remove %s`", HINT_WORD(c->name));
    }
    return 0;
}

static int plan_once(struct apt_folder *apt, const struct transaction *a, struct apt_plan *plan,
                     struct err *err)
{
    int code = simulate_install(apt, a, plan, err);

    if (code == 0)
        code = check_removals(plan, err);
    return code || plan->count == 0 ? code : download_packages(apt, a, err);
}

/* All packages of the plan, lying in the apt folder. The host's own lists may be old or empty: then they are
 * fetched, into the apt folder too. One of its sources that fails does not matter, as long as the others
 * have the packages. */
static int plan_and_fetch(struct apt_folder *apt, const struct transaction *a, struct apt_plan *plan,
                          struct err *err)
{
    struct err own = {0}, asked = {0};

    if (apt->dnf)
        return dnf_fetch(apt, a, plan, err);
    int code = plan_once(apt, a, plan, &own);
    if (code == KPEER_ENOTFOUND && !apt->offline && !apt->all_fresh) {
        int refreshed = apt_folder_refresh(apt, APT_ALL_SOURCES, &asked);

        code = refreshed == KPEER_ECANCELED ? refreshed : plan_once(apt, a, plan, &own);
        if (refreshed && (code == refreshed || code == KPEER_ENOTFOUND)) {
            code = refreshed;
            own = asked;
        }
    }
    /* apt counts it as done where none of the sources was reached, and then does not know the package. */
    if (code == KPEER_ENOTFOUND && apt->unreached.code) {
        own = apt->unreached;
        code = own.code;
    }
    if (code && err)
        *err = own;
    return code;
}

/* Undo must not purge the successor of a containerd that the user installed. */
static bool replaces_users_runtime(const struct exec_ctx *ctx, const struct apt_plan *plan)
{
    struct journal_deed deed;
    bool removes = false;

    for (size_t i = 0; i < plan->count; i++)
        removes |= !plan->changes[i].after[0];
    return removes && !(journal_find_deed(ctx->journal, DEED_PACKAGE, "containerd", &deed) &&
                        strcmp(deed.before, "absent") == 0);
}

static int note_plan(struct exec_ctx *ctx, const struct apt_plan *plan, struct err *err)
{
    int code = replaces_users_runtime(ctx, plan) ? 0 : installed_note(ctx, plan, err);

    for (size_t i = 0; i < plan->count && code == 0; i++) {
        struct journal_deed deed = {.kind = DEED_PACKAGE};

        mem_copy_text(deed.name, sizeof(deed.name), plan->changes[i].name);
        mem_copy_text(deed.before, sizeof(deed.before),
                      plan->changes[i].before[0] ? plan->changes[i].before : "absent");
        mem_copy_text(deed.after, sizeof(deed.after), plan->changes[i].after);
        code = journal_note_deed(ctx->journal, &deed, err);
    }
    return code;
}

int transaction_fetch(struct apt_folder *apt, const struct transaction *a, struct err *err)
{
    struct apt_plan plan;

    return plan_and_fetch(apt, a, &plan, err);
}

int transaction_run(struct apt_folder *apt, const struct transaction *a, const char *version, struct err *err)
{
    /* Not --no-download: with it apt cannot install what it reads in place, as from a CD-ROM. */
    static const char *const options[] = {NULL};
    struct apt_plan plan;
    cleanup_result struct spawn_result res = {0};
    int code = plan_and_fetch(apt, a, &plan, err);

    if (code || plan.count == 0)
        return code;
    code = note_plan(apt->ctx, &plan, err);
    if (code == 0 && version && !apt->dnf)
        code = sources_install(apt, version, err);
    if (code == 0)
        code = runtime_source_install(apt, err);
    if (code)
        return code;
    exec_say(apt->ctx, "packages", -1, "installing %zu package%s", plan.count, plan.count == 1 ? "" : "s");
    return apt->dnf ? dnf_install(apt, err) : run_install(apt, a, options, false, &res, err);
}
