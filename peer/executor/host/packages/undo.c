/* Packages as they were: what kpeer installed is purged in one transaction, what it held is free again. */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "peer/base/file.h"
#include "peer/executor/host/packages/distribution.h"
#include "peer/executor/host/packages/dnf.h"
#include "peer/executor/host/packages/installed.h"
#include "peer/executor/host/packages/lock.h"
#include "peer/executor/host/packages/other.h"
#include "peer/executor/host/packages/packages.h"
#include "peer/executor/host/packages/query.h"
#include "peer/executor/host/packages/repair.h"
#include "peer/executor/host/packages/apt_folder.h"
#include "peer/executor/host/packages/rpm.h"
#include "protocol/base/mem.h"

#define UNHOLD_MS 330000

struct names {
    char of[INSTALLED_MAX][APT_NAME_BYTES];
    size_t count;
};

static bool has_name(const struct names *names, const char *name)
{
    for (size_t i = 0; i < names->count; i++)
        if (strcmp(names->of[i], name) == 0)
            return true;
    return false;
}

static void drop_name(struct names *names, size_t i)
{
    names->count--;
    memmove(names->of[i], names->of[i + 1], (names->count - i) * sizeof(names->of[0]));
}

/* Unlike dnf, rpm removes exactly the named packages. */
static int run_erase(struct exec_ctx *ctx, const struct names *names, bool simulate, struct spawn_result *res,
                     struct err *err)
{
    const char *argv[INSTALLED_MAX + 5] = {"", "--erase", "--allmatches", simulate ? "--test" : "--"};

    for (size_t i = 0; i < names->count; i++)
        argv[4 + i] = names->of[i];
    return simulate ? exec_ask(ctx, TOOL_RPM, argv, 0, res, err) : lock_do(ctx, TOOL_RPM, argv, 0, err);
}

static int run_purge(struct apt_folder *apt, const struct names *names, bool simulate,
                     struct spawn_result *res, struct err *err)
{
    const char *args[INSTALLED_MAX + 8] = {"-q", "-o", "APT::Status-Fd=1", "purge", "--simulate"};
    size_t n = simulate ? 5 : 4;
    const struct apt_call run = {.tool = TOOL_APT_GET,
                                 .sources = APT_ALL_SOURCES,
                                 .args = args,
                                 .what = "removing packages",
                                 .quiet = simulate};

    args[n++] = "--allow-change-held-packages";
    for (size_t i = 0; i < names->count; i++)
        args[n++] = names->of[i];
    return apt->dnf ? run_erase(apt->ctx, names, simulate, res, err) : apt_folder_run(apt, &run, res, err);
}

/* Whether the removal would take something that is not among `names`; its name goes into `other`. */
static int takes_others(struct apt_folder *apt, const struct names *asked, const struct names *names,
                        char other[static APT_NAME_BYTES], bool *takes, struct err *err)
{
    struct apt_plan plan = {0};
    cleanup_result struct spawn_result res = {0};
    int code = run_purge(apt, asked, true, &res, err);

    if (code == 0)
        code = apt_parse_plan(res.out, &plan, err);
    *takes = false;
    for (const char *at = res.errout; apt->dnf && !*takes && rpm_next_dependent(&at, other); code = 0)
        *takes = !has_name(names, other);
    for (size_t i = 0; code == 0 && i < plan.count && !*takes; i++) {
        const struct apt_change *c = &plan.changes[i];

        *takes = !c->after[0] && !has_name(names, c->name);
        if (*takes)
            mem_copy_text(other, APT_NAME_BYTES, c->name);
    }
    return code;
}

/* Takes out of `names` what somebody else's packages need by now, and what those need in turn. */
static int spare_needed(struct apt_folder *apt, struct names *names, struct err *err)
{
    struct names one = {.count = 1};
    char other[APT_NAME_BYTES] = "";
    bool takes = false, again = true;
    int code = takes_others(apt, names, names, other, &takes, err);

    while (code == 0 && takes && again) {
        again = false;
        for (size_t i = names->count; i-- > 0 && code == 0;) {
            bool needed = false;

            memcpy(one.of[0], names->of[i], sizeof(one.of[0]));
            code = takes_others(apt, &one, names, other, &needed, err);
            if (code || !needed)
                continue;
            exec_say(apt->ctx, STEP_PHASE_KEPT, -1, "package %s: %s needs it", names->of[i], other);
            drop_name(names, i);
            again = true;
        }
    }
    return code;
}

/* Those that are still there in any form: removed ones may have left their settings. */
static void keep_present(struct exec_ctx *ctx, struct names *names)
{
    for (size_t i = names->count; i-- > 0;) {
        struct apt_package p = {0};

        if (!query_package(ctx, names->of[i], &p) || !p.there)
            drop_name(names, i);
    }
}

static int purge_packages(struct apt_folder *apt, struct names *names, bool *all, struct err *err)
{
    struct spawn_result res = {0};
    size_t before = names->count;
    int code = spare_needed(apt, names, err);

    *all = names->count == before;
    if (code || names->count == 0)
        return code;
    exec_say(apt->ctx, "undo", -1, "removing %zu package%s", names->count, names->count == 1 ? "" : "s");
    code = run_purge(apt, names, false, &res, err);
    spawn_result_fini(&res);
    /* One whose removal was cut short is only removed at first: its settings go the second time. */
    keep_present(apt->ctx, names);
    if (code || names->count == 0)
        return code;
    code = run_purge(apt, names, false, &res, err);
    spawn_result_fini(&res);
    return code;
}

/* apt refuses all work over a package that dpkg was unpacking when the power went. Where it could not be
 * unpacked again, it is forced away as it is, and may leave what it had unpacked. */
static int purge_cut(struct exec_ctx *ctx, struct names *names, struct err *err)
{
    int code = 0;

    for (size_t i = names->count; i-- > 0 && code == 0;) {
        const char *const argv[] = {
            "", "--force-remove-reinstreq", "--force-depends", "--purge", names->of[i], NULL};
        struct apt_package p = {0};

        if (!query_package(ctx, names->of[i], &p) || !p.cut)
            continue;
        code = lock_do(ctx, TOOL_DPKG, argv, 0, err);
        if (code == 0)
            drop_name(names, i);
    }
    return code;
}

/* Debian makes /opt on each host, and no package has it: dpkg takes it away with the last one that put
 * something into it, as kubernetes-cni does. */
static int keep_opt(struct exec_ctx *ctx, struct err *err)
{
    const char *path = exec_at(ctx, "/opt");

    if (mkdir(path, 0755) && errno == EEXIST)
        return 0;
    return chmod(path, 0755) ? err_errno(err, errno, "cannot make %s again", path) : 0;
}

static int purge_new(struct exec_ctx *ctx, struct names *names, bool *all, struct err *err)
{
    struct apt_folder apt;
    int code = repair_dpkg(ctx, NULL, err);

    if (code == 0)
        code = repair_cut(ctx, err);
    if (code == 0)
        code = purge_cut(ctx, names, err);
    if (code || names->count == 0)
        return code;
    code = apt_folder_open(ctx, &apt, err);
    if (code == 0)
        code = purge_packages(&apt, names, all, err);
    apt_folder_close(&apt);
    return code ? code : keep_opt(ctx, err);
}

static int undo_all(struct exec_ctx *ctx, struct err *err)
{
    struct names names;
    bool all = true;
    int code = installed_names(ctx, names.of, &names.count, err);

    if (code || names.count == 0)
        return code;
    keep_present(ctx, &names);
    code = installed_save_conffiles(ctx, err);
    if (code == 0) /* where none is left, dpkg may still be tidied up after */
        code = purge_new(ctx, &names, &all, err);
    installed_restore_conffiles(ctx);
    if (code == 0 && all)
        code = installed_clear(ctx, err);
    return code ? code : installed_forget(ctx, err);
}

/* A folder of downloads: of an installation, or an upgrade. */
static bool is_downloads(const char *name)
{
    return strcmp(name, APT_FOLDER) == 0 || strcmp(name, OTHER_DIR) == 0;
}

static int undo_downloads(struct exec_ctx *ctx, const char *dir, enum journal_undone *how, struct err *err)
{
    const char *path = exec_at(ctx, dir);
    struct stat st;

    *how = lstat(path, &st) ? JOURNAL_SAME : JOURNAL_BACK;
    if (*how == JOURNAL_SAME)
        return 0;
    return file_remove_tree(path, true, err);
}

static bool is_first_new_package(const struct exec_ctx *ctx, const char *name)
{
    struct journal_deed older;
    bool is_first = true;

    for (size_t at = SIZE_MAX; journal_previous_deed(ctx->journal, DEED_PACKAGE, &at, &older);)
        if (!is_downloads(older.name) && strcmp(older.before, "absent") == 0)
            is_first = strcmp(older.name, name) == 0;
    return is_first;
}

/* Another version of a package is a matter for whoever had it: where it came from is not known. */
static int undo_package(struct exec_ctx *ctx, const struct journal_deed *d, enum journal_undone *how,
                        struct err *err)
{
    struct apt_package p = {0};
    bool dnf = distribution_has_dnf(ctx);
    bool was = query_package(ctx, d->name, &p) && p.there;
    int code;

    if (strcmp(d->before, "absent") != 0) {
        *how = (p.installed || p.broken) && strcmp(p.version, d->before) == 0 ? JOURNAL_SAME : JOURNAL_LEFT;
        if (*how == JOURNAL_LEFT)
            exec_say(ctx, "undo", -1, "package %s was %s before: %s install %s%c%s", d->name, d->before,
                     dnf ? "dnf" : "apt-get", d->name, dnf ? '-' : '=', d->before);
        return 0;
    }
    /* Files that kpeer changed between two installations must be reverted before their packages are purged.
     */
    if (!is_first_new_package(ctx, d->name)) {
        *how = JOURNAL_SAME;
        return 0;
    }
    code = undo_all(ctx, err);
    if (code)
        return code;
    memset(&p, 0, sizeof(p));
    *how = query_package(ctx, d->name, &p) && p.there ? JOURNAL_LEFT : was ? JOURNAL_BACK : JOURNAL_SAME;
    return 0;
}

static int undo_hold(struct exec_ctx *ctx, const struct journal_deed *d, enum journal_undone *how,
                     struct err *err)
{
    const char *const argv[] = {"", APT_NO_TRACE, "unhold", d->name, NULL};
    struct apt_package p = {0};
    int code;

    *how = distribution_has_dnf(ctx) ? JOURNAL_BACK : JOURNAL_SAME;
    if (*how == JOURNAL_BACK) /* dnf's hold outlasts the package. */
        return rpm_hold(ctx, d->name, false, err);
    if (!query_package(ctx, d->name, &p) || !p.held || strcmp(d->before, "install") != 0)
        return 0;
    code = repair_dpkg(ctx, NULL, err);
    if (code)
        return code;
    *how = JOURNAL_BACK;
    return lock_do(ctx, TOOL_APT_MARK, argv, UNHOLD_MS, err);
}

int packages_undo(void *arg, const struct journal_deed *d, enum journal_undone *how, struct err *err)
{
    struct exec_ctx *ctx = arg;

    if (d->kind == DEED_HOLD)
        return undo_hold(ctx, d, how, err);
    if (d->kind != DEED_PACKAGE)
        return err_set(err, KPEER_EINVAL, "%s is not a package", d->name);
    /* A failed download may have imported keys, which have no deed of their own. */
    if (distribution_has_dnf(ctx) &&
        (dnf_resume(ctx, err) || (!strcmp(d->name, APT_FOLDER) && undo_all(ctx, err))))
        return err->code;
    return is_downloads(d->name) ? undo_downloads(ctx, d->name, how, err) : undo_package(ctx, d, how, err);
}
