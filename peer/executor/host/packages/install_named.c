/* Installs packages that the caller names, also over those that are present. */
#include <jansson.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/executor/host/packages/apt_folder.h"
#include "peer/executor/host/packages/packages.h"
#include "peer/executor/host/packages/query.h"
#include "peer/executor/host/packages/repair.h"
#include "peer/executor/host/packages/runtime_source.h"
#include "peer/executor/host/packages/sources.h"
#include "peer/executor/host/packages/transaction.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

static int ask_same_version(struct apt_folder *apt, const char *name, struct transaction *a, struct err *err)
{
    cleanup_free char *offers = NULL;
    struct apt_package now;

    if (apt->dnf && (!strcmp(name, "containerd") || !strcmp(name, "runc")) &&
        !query_package(apt->ctx, name, &now))
        name = "containerd.io";
    if (runtime_source_add(apt, name, 0, err) || apt_folder_madison(apt, APT_ALL_SOURCES, name, &offers, err))
        return err->code;
    bool there = query_package(apt->ctx, name, &now);
    bool offered = there && apt_parse_offers(offers, name, now.version);
    char newest[APT_VERSION_BYTES] = "";
    /* Without a version, dnf5's install keeps an installed package. */
    bool upgrades = apt->dnf && there && apt_parse_companion(offers, name, NULL, newest, sizeof newest) &&
                    strverscmp(newest, now.version) > 0;
    const char *otherwise = upgrades ? newest : "";
    transaction_add(a, name, offered ? now.version : otherwise);
    return 0;
}

static int reinstall_from(struct apt_folder *apt, json_t *names, const char *kubernetes, struct err *err)
{
    struct transaction a = {.over_hold = true, .again = true};
    json_auto_t *others = json_copy(names);
    char version[APT_VERSION_BYTES] = "";
    struct apt_package now;
    size_t kube = 0;

    for (size_t i = 0; i < KUBE_PACKAGES; i++)
        kube += json_object_get(names, kube_packages[i]) != NULL;
    if ((apt->offline && sources_folder(apt, err)) ||
        (kube && (sources_find(apt, kubernetes, version, sizeof version, err) || sources_add(apt, err))))
        return err->code;
    if (!apt->offline && kube < json_object_size(names)) /* apt skips a package that its lists lack */
        (void)apt_folder_refresh(apt, APT_ALL_SOURCES, &(struct err){0});
    for (size_t i = PKG_KUBEADM; i <= PKG_KUBECTL; i++)
        if (json_object_del(others, kube_packages[i]) == 0 ||
            (json_object_get(names, "kubelet") && query_package(apt->ctx, kube_packages[i], &now) &&
             now.installed && !version_same_minor(now.version, version)))
            transaction_add(&a, kube_packages[i], version);
    json_each_key (key, others)
        if (ask_same_version(apt, key, &a, err))
            return err->code;
    return transaction_run(apt, &a, NULL, err);
}

int packages_install_named(struct exec_ctx *ctx, json_t *names, const char *kubernetes, struct err *err)
{
    struct packages_need need;
    struct apt_folder apt;

    if (packages_check_program(ctx, json_object_iter_key(json_object_iter(names)), err) ||
        repair_dpkg(ctx, NULL, err) || repair_cut(ctx, err) || query_needs(ctx, &need, err))
        return err->code;
    if (!kubernetes[0] && !need.version[0]) {
        err_set(err, KPEER_ESTATE, "this host's version of Kubernetes is unknown");
        return err_hint(err, "install kubeadm in the cluster's version, then: `sudo kpeer repair`");
    }
    int code = apt_folder_begin(ctx, &apt, err);
    if (code == 0)
        code = reinstall_from(&apt, names, kubernetes[0] ? kubernetes : need.version, err);
    apt_folder_close(&apt);
    return code;
}
