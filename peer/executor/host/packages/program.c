/* Installs a single package on demand. */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/turn.h"
#include "peer/executor/host/packages/distribution.h"
#include "peer/executor/host/packages/installed.h"
#include "peer/executor/host/packages/packages.h"
#include "peer/executor/host/packages/query.h"
#include "peer/executor/host/packages/repair.h"
#include "peer/executor/host/packages/sources.h"
#include "peer/executor/host/packages/transaction.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define NO_MODULES_FILE "no-modules" /* no repository had the package at this file's time */
#define NO_MODULES_S    3600
#define INSTALL_HINT    "install %s on that host, then repeat this command"

int packages_check_program(const struct exec_ctx *ctx, const char *name, struct err *err)
{
    if (ctx->cfg->packages.install && distribution_is_supported(ctx))
        return 0;
    err_set(err, KPEER_EREFUSED, "%s is missing, and %s", name,
            ctx->cfg->packages.install ? "kpeer cannot install packages on this system"
                                       : "packages.install is false");
    return err_hint(err, INSTALL_HINT, name);
}

int packages_install_program(struct exec_ctx *ctx, const char *name, struct err *err)
{
    struct transaction wanted = {0};
    struct apt_folder apt;

    name = distribution_package(ctx, name);
    if (packages_check_program(ctx, name, err) || repair_dpkg(ctx, NULL, err) || repair_cut(ctx, err))
        return err->code;
    transaction_add(&wanted, name, "");
    int code = apt_folder_begin(ctx, &apt, err);
    if (!code && apt.offline)
        code = sources_folder(&apt, err);
    if (!code)
        code = transaction_run(&apt, &wanted, NULL, err);
    apt_folder_close(&apt);
    if (!code)
        return 0;
    err_wrap(err, "cannot install %s", name);
    bool in_epel = strcmp(name, "restic") == 0 || strcmp(name, "rclone") == 0;
    if (code == KPEER_ENOTFOUND && in_epel && distribution_read(ctx).family == DISTRIBUTION_RHEL)
        return err_hint(err, "enable EPEL on that host (`sudo dnf install epel-release`), then try again");
    return err_hint(err, INSTALL_HINT, name);
}

int packages_finish_interrupted(struct exec_ctx *ctx, struct err *err)
{
    struct err left = {0};

    if (!apt_folder_is_there(ctx))
        return 0;
    /* The second repair configures what was unpacked again. */
    if (repair_dpkg(ctx, NULL, err) || repair_cut(ctx, err) || repair_dpkg(ctx, &left, err))
        return err->code;
    if (left.code) {
        *err = left;
        return left.code;
    }
    if (!distribution_has_dnf(ctx) && query_any_cut(ctx))
        return err_set(err, KPEER_EIO, "a package is half installed: `sudo dpkg --audit` names it");
    return apt_folder_remove(ctx, err);
}

/* Holds the turn and the journal only to install, so that it usually waits for no other step. */
int packages_need_curl(const struct exec_ctx *ctx, struct err *err)
{
    bool has_curl = exec_has_program(exec_tool(ctx, TOOL_CURL));
    bool has_cas = files_exists(ctx, "/etc/ssl/certs/ca-certificates.crt") ||
                   files_exists(ctx, "/etc/pki/ca-trust") || !ctx->cfg->packages.install;
    struct exec_ctx own = *ctx;
    cleanup_fd int turn = -1;

    if (ctx->dry_run || (has_curl && has_cas))
        return 0;
    if (turn_take(&own, &turn, err) || journal_open(FILES_STATE(ctx, ""), &own.journal, err))
        return err->code;
    if (!has_cas) /* plain HTTP needs none, and curl reports it otherwise */
        (void)packages_install_program(&own, "ca-certificates", &(struct err){0});
    int code = has_curl ? 0 : packages_install_program(&own, "curl", err);
    journal_close(own.journal);
    return code;
}

/* The package with the running kernel's extra modules; NULL: this host has no such package. */
static const char *find_modules_package(const struct exec_ctx *ctx, char release[static APT_VERSION_BYTES])
{
    files_line(ctx, "/proc/sys/kernel/osrelease", release, APT_VERSION_BYTES);
    if (!distribution_has_dnf(ctx) || !files_exists(ctx, TEXTF("/lib/modules/%s", release)))
        return NULL;
    return strstr(release, "uek") ? "kernel-uek-modules-extra" : "kernel-modules-extra";
}

bool packages_modules_hint(const struct exec_ctx *ctx, char hint[static ERR_HINT_BYTES])
{
    char release[APT_VERSION_BYTES];
    const char *name = find_modules_package(ctx, release);

    if (name)
        text_format(hint, ERR_HINT_BYTES,
                    "`sudo dnf install %s-$(uname -r)`; if no repository has that version: `sudo dnf install "
                    "%s`, then reboot into the newest kernel",
                    HINT_WORD(name), HINT_WORD(name));
    return name != NULL;
}

/* RHEL 10's cloud images lack the package. Without a version, dnf would install it for a newer kernel. Each
 * attempt downloads all repositories' metadata, so the agent rarely repeats one that has found nothing. */
int packages_install_modules(struct exec_ctx *ctx, struct err *err)
{
    const char *marker = TEXTF("%s" INSTALLED_DIR "/" NO_MODULES_FILE, ctx->cfg->state_dir);
    char release[APT_VERSION_BYTES];
    const char *name = find_modules_package(ctx, release);
    struct stat st;

    if (!name)
        return 0;
    const char *package = TEXTF("%s-%s", name, release);
    cleanup_free char *missing = ctx->cfg->by_command ? NULL : file_text(marker, TEXT_LINE_BYTES);
    if (missing && strcmp(missing, package) == 0 && stat(marker, &st) == 0 &&
        labs(time(NULL) - st.st_mtime) < NO_MODULES_S) {
        err_set(err, KPEER_ENOTFOUND, "no repository has %s", package);
    } else {
        int code = packages_install_program(ctx, package, err);
        if (code == 0)
            return 0;
        if (code == KPEER_ENOTFOUND)
            (void)installed_put(ctx, NO_MODULES_FILE, package, NULL);
    }
    packages_modules_hint(ctx, err->hint);
    return err->code;
}
