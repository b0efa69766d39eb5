/* Replaces the distribution's containerd by Docker's package, which conflicts with it and with runc. */
#include "peer/base/text.h"
#include "peer/executor/base/cgroup_v1.h"
#include "peer/executor/host/packages/packages.h"
#include "peer/executor/host/packages/repair.h"
#include "peer/executor/host/packages/runtime_source.h"
#include "peer/executor/host/packages/sources.h"
#include "peer/executor/host/packages/transaction.h"
#include "protocol/base/hint.h"
#include "protocol/base/kubernetes.h"
#include "protocol/base/mem.h"

#define OLD "containerd"
#define NEW "containerd.io"

bool packages_has(struct exec_ctx *ctx, const char *name)
{
    struct apt_package package;

    return query_package(ctx, name, &package) && package.installed;
}

/* apt would only report unmet dependencies. */
static int check_not_held(struct exec_ctx *ctx, const char *name, struct err *err)
{
    struct apt_package package;

    if (!query_package(ctx, name, &package) || !package.held)
        return 0;
    err_set(err, KPEER_ESTATE, "the package %s is held", name);
    return err_hint(err, "`sudo apt-mark unhold %s`", HINT_WORD(name));
}

/* From containerd 1.7, its RELEASES.md supports upgrades only to 2.0 and 2.3. */
static int find_successor(struct apt_folder *apt, const char *kubernetes,
                          char version[static APT_VERSION_BYTES], struct err *err)
{
    const struct kubernetes *rules = kubernetes_of(kubernetes);
    cleanup_free char *offers = NULL;
    char supported[APT_VERSION_BYTES];

    (void)packages_install_certificates(apt, &(struct err){0}); /* a local source works without them */
    if ((apt->offline ? sources_folder(apt, err) : runtime_source_add(apt, NEW, 0, err)) ||
        apt_folder_candidate(apt, NEW, version, err) ||
        apt_folder_madison(apt, APT_ALL_SOURCES, NEW, &offers, err))
        return err->code;
    if (!version[0]) {
        err_set(err, KPEER_ENOTFOUND, "the offline packages do not include " NEW);
        return err_hint(err, "add it to packages.folder");
    }
    if (apt_parse_madison(offers, NEW, "v2.3", supported, sizeof supported, NULL) == 0 ||
        apt_parse_madison(offers, NEW, "v2.0", supported, sizeof supported, NULL) == 0)
        memcpy(version, supported, sizeof supported);
    else
        exec_say(apt->ctx, "packages", -1,
                 "warning: apt has neither containerd 2.3 nor 2.0: reboot this host afterwards");
    if (!rules || kubernetes_works_with(rules, TEXTF("containerd %s", version)))
        return 0;
    err_set(err, KPEER_EREFUSED, "Kubernetes %s does not work with " NEW " %s", kubernetes, version);
    return err_hint(err, "set packages.runtime: containerd");
}

static int swap_to(struct apt_folder *apt, const char *name, const char *version, struct err *err)
{
    struct transaction swap = {.swaps_runtime = true};

    cgroup_v1_prepare_restart(apt->ctx->cfg->root, "containerd.service");
    transaction_add(&swap, name, version);
    return transaction_run(apt, &swap, NULL, err);
}

/* If apt has no such package, it takes the new one as its provider and succeeds. */
static void roll_back(struct apt_folder *apt, struct err *err)
{
    struct err why = {0};

    exec_say(apt->ctx, "packages", -1, "rolling back to the package " OLD);
    if (swap_to(apt, OLD, "", &why) == 0 && packages_has(apt->ctx, OLD)) {
        err_wrap(err, "rolled back");
        return;
    }
    err_wrap(err, "the rollback failed (%.80s)", why.code ? why.text : "apt has no package " OLD);
    err_hint(err, "`sudo apt-get install " OLD "`");
}

int packages_swap_runtime(struct exec_ctx *ctx, const char *kubernetes,
                          int (*verify)(void *arg, struct err *err), void *arg, struct err *err)
{
    char version[APT_VERSION_BYTES];
    struct apt_folder apt;

    if (packages_check_program(ctx, NEW, err) || check_not_held(ctx, OLD, err) ||
        check_not_held(ctx, "runc", err) || repair_dpkg(ctx, NULL, err) || repair_cut(ctx, err))
        return err->code;
    int code = apt_folder_begin(ctx, &apt, err);
    if (code == 0)
        code = find_successor(&apt, kubernetes, version, err);
    if (code == 0)
        code = swap_to(&apt, NEW, version, err);
    if (code == 0)
        code = verify(arg, err);
    if (code && code != KPEER_ECANCELED && !packages_has(ctx, OLD))
        roll_back(&apt, err);
    apt_folder_close(&apt);
    return code;
}
