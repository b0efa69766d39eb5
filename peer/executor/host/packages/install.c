/* Packages as they should be: what misses is found, fetched, noted, installed and held, in this order. */
#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/host/packages/bundled.h"
#include "peer/executor/host/packages/distribution.h"
#include "peer/executor/host/packages/dnf.h"
#include "peer/executor/host/packages/last_failure.h"
#include "peer/executor/host/packages/lock.h"
#include "peer/executor/host/packages/packages.h"
#include "peer/executor/host/packages/query.h"
#include "peer/executor/host/packages/repair.h"
#include "peer/executor/host/packages/repository.h"
#include "peer/executor/host/packages/rpm.h"
#include "peer/executor/host/packages/runtime_source.h"
#include "peer/executor/host/packages/sources.h"
#include "peer/executor/host/packages/transaction.h"
#include "peer/executor/host/packages/apt_folder.h"
#include "peer/executor/base/turn.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"
#include "protocol/base/kubernetes.h"

#define CERTIFICATES  "/etc/ssl/certs/ca-certificates.crt"
#define KUBELET_STATE "/etc/kubernetes/kubelet.conf"
#define HOLD_MS       330000

/* apt itself knows no certificates: over HTTPS it needs those of a package that minimal hosts lack. */
int packages_install_certificates(struct apt_folder *apt, struct err *err)
{
    const struct packages_config *cfg = &apt->ctx->cfg->packages;
    struct transaction a = {0};
    bool https = strncmp(cfg->minor_url, "https:", 6) == 0 || strncmp(cfg->legacy_url, "https:", 6) == 0 ||
                 strncmp(cfg->keyring, "https:", 6) == 0 || strncmp(cfg->runtime_url, "https:", 6) == 0;

    if (apt->offline || apt->dnf || !https || files_exists(apt->ctx, CERTIFICATES))
        return 0;
    transaction_add(&a, "ca-certificates", "");
    return transaction_run(apt, &a, NULL, err) ? err_wrap(err, "the certificates that HTTPS needs") : 0;
}

/* cri-tools and kubernetes-cni have versions of their own. */
static int ask_companion(struct apt_folder *apt, struct transaction *a, const char *name, const char *version,
                         struct err *err)
{
    bool follows = strcmp(name, kube_packages[PKG_CRI_TOOLS]) == 0;
    cleanup_free char *text = NULL;
    char own[APT_VERSION_BYTES];
    int code = apt_folder_madison(apt, apt->kube_sources, name, &text, err);

    if (code)
        return code;
    if (apt_parse_companion(text, name, follows ? version : NULL, own, sizeof(own)))
        transaction_add(a, name, own);
    else
        exec_say(apt->ctx, "packages", -1, "the repository has no %s: skipping it", name);
    return 0;
}

static int ask_all(struct apt_folder *apt, const struct packages_need *need, const char *version,
                   struct transaction *a, struct err *err)
{
    int code = 0;

    for (size_t i = 0; i < need->count && code == 0; i++) {
        const struct needed *n = &need->of[i];

        if (n->need == NEED_NOTHING)
            continue;
        if (n->need == NEED_OTHER && n->package.held)
            a->over_hold = true;
        if (!n->is_kube)
            transaction_add(a, n->name, "");
        else if (i <= PKG_KUBECTL)
            transaction_add(a, n->name, version);
        else
            code = ask_companion(apt, a, n->name, version, err);
    }
    return code;
}

/* The kubeadm that is there and fits decides; without any, what is configured; "": nothing is. */
static const char *wanted_of(const struct exec_ctx *ctx, const struct packages_need *need)
{
    const char *wanted = ctx->cfg->kubernetes_version;
    bool stays = need->version[0] && need->of[PKG_KUBEADM].need != NEED_OTHER;

    return stays && wanted_fits(wanted, need->version) ? need->version : wanted;
}

/* The package of the container runtime, where it is to be installed. */
static const char *missing_runtime(const struct packages_need *need)
{
    return need->runtime && need->runtime->need == NEED_INSTALL ? need->runtime->name : "";
}

/* The version of the containerd that apt would install; empty: none. */
static int find_containerd(struct apt_folder *apt, const struct packages_need *need,
                           char version[static APT_VERSION_BYTES], struct err *err)
{
    version[0] = '\0';
    return text_after(missing_runtime(need), "containerd")
               ? apt_folder_candidate(apt, need->runtime->name, version, err)
               : 0;
}

/* The newest that works with the runtime that is here or will be. */
static int newest_for_runtime(struct apt_folder *apt, const struct packages_need *need, unsigned *minor,
                              struct err *err)
{
    char version[APT_VERSION_BYTES];
    int code = find_containerd(apt, need, version, err);
    unsigned newest = version[0] ? kubernetes_newest_for(TEXTF("containerd %s", version)) : 0;

    *minor = apt->ctx->newest ? apt->ctx->newest : kubernetes_newest();
    if (newest && newest < *minor)
        *minor = newest;
    return code;
}

/* Once it is installed, preflight would reject it. */
static int refuse_containerd(struct apt_folder *apt, const struct packages_need *need, const char *kubernetes,
                             struct err *err)
{
    const struct kubernetes *rules = kubernetes_of(kubernetes);
    char version[APT_VERSION_BYTES];
    int code = find_containerd(apt, need, version, err);
    const char *runtime = TEXTF("containerd %s", version);

    if (code || !version[0] || !rules || kubernetes_works_with(rules, runtime))
        return code;
    unsigned newest = kubernetes_newest_for(runtime);
    err_set(err, KPEER_EREFUSED, "Kubernetes %s does not work with %s's %s", kubernetes,
            apt->dnf ? "dnf" : "apt", runtime);
    return newest < rules->minor && !apt->dnf && apt->ctx->cfg->packages.runtime == RUNTIME_CONTAINERD
               ? err_hint(err, "set packages.runtime: containerd.io, or kubernetes: \"1.%u\"", newest)
               : err_hint(err, "set kubernetes: \"1.%u\", or install another containerd", newest);
}

/* The newest that may be taken where nobody asks for one: what the group has chosen, if it works with the
 * runtime and the cgroups of this host. */
static unsigned newest_of(const struct exec_ctx *ctx, unsigned for_runtime)
{
    unsigned chosen = ctx->minor ? ctx->minor : kubernetes_default();
    unsigned minor = chosen < for_runtime ? chosen : for_runtime;

    while (!exec_has_cgroups(ctx, kubernetes_minor(minor)))
        --minor;
    return minor;
}

/* Debian 11's is one. */
static int refuse_runtime(bool dnf, const struct packages_need *need, unsigned minor, struct err *err)
{
    err_set(err, KPEER_ENOTFOUND,
            "this host's containerd is too old: it works with Kubernetes up to 1.%u, which upstream no "
            "longer has",
            minor);
    if (!err)
        return KPEER_ENOTFOUND;
    return missing_runtime(need)[0]
               ? err_hint(err, "set packages.runtime: containerd.io, then: `sudo kpeer up`")
               : err_hint(err,
                          "`sudo %s remove containerd runc`, set packages.runtime: containerd.io, "
                          "then: `sudo kpeer up`",
                          dnf ? "dnf" : "apt-get");
}

/* What the repository has of that decides from here on: it may be older. */
static int find_newest(struct apt_folder *apt, const struct packages_need *need, char *version,
                       size_t version_bytes, struct err *err)
{
    struct version found;
    unsigned for_runtime = 0, minor;
    int code = newest_for_runtime(apt, need, &for_runtime, err);

    if (code)
        return code;
    minor = newest_of(apt->ctx, for_runtime);
    code = sources_newest(apt, minor, apt->ctx->minor != 0, version, version_bytes, err);
    if (code == KPEER_ENOTFOUND && !apt->offline && !kubernetes_minor(for_runtime)->has_repository)
        return refuse_runtime(apt->dnf, need, for_runtime, err);
    if (code == 0 && apt->ctx->minor && apt_upstream_version(version, &found))
        apt->ctx->minor = found.minor;
    return code;
}

static bool needs_kube(const struct packages_need *need)
{
    for (size_t i = 0; i < need->count; i++)
        if (need->of[i].is_kube && need->of[i].need != NEED_NOTHING)
            return true;
    return false;
}

static int refuse_docker(const struct exec_ctx *ctx, const struct packages_need *need, const char *version,
                         struct err *err)
{
    const struct kubernetes *rules = kubernetes_of(version);

    if (ctx->cfg->packages.runtime != RUNTIME_DOCKER || need->runtime->need == NEED_NOTHING || !rules ||
        rules->runs_docker)
        return 0;
    err_set(err, KPEER_EINVAL,
            "Kubernetes %s needs cri-dockerd to work with Docker, and no repository has it", version);
    return err ? err_hint(err, "set packages.runtime: containerd, or install Docker and cri-dockerd yourself")
               : KPEER_EINVAL;
}

static int find_and_install(struct apt_folder *apt, const struct packages_need *need, struct err *err)
{
    char version[APT_VERSION_BYTES] = "";
    bool kube = needs_kube(need);
    const char *wanted = wanted_of(apt->ctx, need);
    struct transaction a = {0};
    struct version v = {0};
    int code = runtime_source_add(apt, missing_runtime(need), 0, err);

    if (code == 0 && kube)
        code = wanted[0] ? sources_find(apt, wanted, version, sizeof(version), err)
                         : find_newest(apt, need, version, sizeof(version), err);
    if (code == 0 && kube)
        exec_say(apt->ctx, "packages", -1, "Kubernetes %s", version);
    if (code == 0)
        code = refuse_docker(apt->ctx, need, kube ? version : need->version, err);
    if (code == 0)
        code = refuse_containerd(apt, need, kube ? version : need->version, err);
    if (code == 0 && apt_upstream_version(kube ? version : need->version, &v))
        code = runtime_source_add(apt, missing_runtime(need), v.minor, err);
    code = code || !kube ? code : sources_add(apt, err);
    if (code == 0)
        code = ask_all(apt, need, version, &a, err);
    if (code == 0 && apt->bare)
        return transaction_fetch(apt, &a, err);
    bundled_add_extra(apt, &a);
    return code ? code : transaction_run(apt, &a, kube ? version : NULL, err);
}

/* Local sources work without certificates, so failing to install them matters only if the rest fails too. */
static int prepare_and_install(struct apt_folder *apt, const struct packages_need *need, struct err *err)
{
    struct err certificates = {0};
    int missing = 0, code = 0;

    if (apt->offline)
        code = sources_folder(apt, err);
    else if (needs_kube(need) || missing_runtime(need)[0])
        missing = packages_install_certificates(apt, &certificates);
    if (code == 0)
        code = missing == KPEER_ENOTFOUND || !missing ? find_and_install(apt, need, err) : missing;
    if (code == 0 || !missing || code == KPEER_ECANCELED)
        return code;
    if (err)
        *err = certificates;
    return missing;
}

int packages_download(struct exec_ctx *ctx, const char *to, struct err *err)
{
    static const char *const on_demand[] = {"restic", "openssh-client", "rsync"};
    struct transaction programs = {0};
    struct packages_need need;
    struct apt_folder apt;

    if (query_needs(ctx, &need, err))
        return err->code;
    need.version[0] = '\0';
    for (size_t i = 0; i < need.count; i++)
        need.of[i].need = NEED_INSTALL;
    for (size_t i = 0; i < COUNT_OF(on_demand); i++)
        transaction_add(&programs, on_demand[i], "");
    for (size_t i = 0; i < ctx->cfg->packages.extra_count; i++)
        transaction_add(&programs, ctx->cfg->packages.extra[i], "");
    bool failed = apt_folder_open_bare(ctx, &apt, err) || (apt.offline && sources_folder(&apt, err)) ||
                  find_and_install(&apt, &need, err) || transaction_fetch(&apt, &programs, err) ||
                  file_make_dirs(to, 0755, err) || apt_folder_move_archives(&apt, to, err);
    apt_folder_close(&apt);
    return failed ? err->code : 0;
}

/* ---- what forbids it ---- */

static bool in_cluster(const struct exec_ctx *ctx)
{
    const struct journal_state *s = journal_state(ctx->journal);
    struct stat st;

    return s->init_begun || s->join_begun || stat(exec_at(ctx, KUBELET_STATE), &st) == 0;
}

static int refuse_change(const struct exec_ctx *ctx, const struct needed *n, struct err *err)
{
    if (n->need != NEED_OTHER || ctx->upgrades)
        return 0;
    if (in_cluster(ctx)) {
        err_set(err, KPEER_ESTATE, "%s is %s on a host that is in a cluster", n->name, n->package.version);
        return err ? err_hint(err, "change kubernetes in the configuration, or upgrade the cluster: `sudo "
                                   "kpeer upgrade`")
                   : KPEER_ESTATE;
    }
    if (n->package.held && !journal_find_deed(ctx->journal, DEED_HOLD, n->name, NULL)) {
        bool dnf = distribution_has_dnf(ctx);
        err_set(err, KPEER_ESTATE, "%s holds %s at %s where %s is wanted", dnf ? "dnf" : "apt", n->name,
                n->package.version, ctx->cfg->kubernetes_version);
        return err ? err_hint(err,
                              dnf ? "change kubernetes in the configuration, or remove %s from " DNF_CONF
                                  : "change kubernetes in the configuration, or: `sudo apt-mark unhold %s`",
                              HINT_WORD(n->name))
                   : KPEER_ESTATE;
    }
    return 0;
}

int packages_check_replacement(struct exec_ctx *ctx, struct err *err)
{
    struct packages_need need;
    int code = query_needs(ctx, &need, err);

    for (size_t i = 0; code == 0 && i < need.count; i++)
        code = refuse_change(ctx, &need.of[i], err);
    return code;
}

static int refuse_install(const struct exec_ctx *ctx, const struct packages_need *need, struct err *err)
{
    char names[PACKAGES_LIST_BYTES] = "";
    int code = 0;

    for (size_t i = 0; i < need->count && code == 0; i++) {
        code = refuse_change(ctx, &need->of[i], err);
        if (need->of[i].need != NEED_NOTHING)
            text_append(names, sizeof(names), ", ", "%s", need->of[i].name);
    }
    if (code)
        return code;
    if (!ctx->cfg->packages.install) {
        err_set(err, KPEER_EREFUSED, "packages.install is false, and this host lacks %s", names);
        return err ? err_hint(err, "install them, or set packages.install: true") : KPEER_EREFUSED;
    }
    return packages_check_system(ctx, err);
}

/* ---- held ---- */

static int hold_package(struct exec_ctx *ctx, const char *name, struct err *err)
{
    struct journal_deed deed = {.kind = DEED_HOLD, .before = "install", .after = "hold"};
    const char *const argv[] = {"", APT_NO_TRACE, "hold", name, NULL};

    mem_copy_text(deed.name, sizeof(deed.name), name);
    int code = journal_note_deed(ctx->journal, &deed, err);
    if (code == 0 && distribution_has_dnf(ctx))
        return rpm_hold(ctx, name, true, err);
    return code ? code : lock_do(ctx, TOOL_APT_MARK, argv, HOLD_MS, err);
}

static int hold_all(struct exec_ctx *ctx, struct err *err)
{
    int code = 0;

    for (size_t i = 0; i < KUBE_PACKAGES && code == 0; i++) {
        struct apt_package p;

        if (!query_package(ctx, kube_packages[i], &p) || !p.installed || p.held)
            continue;
        code = hold_package(ctx, p.name, err);
        if (code == 0)
            exec_say(ctx, "packages", -1, "%s %s is held", p.name, p.version);
    }
    return code;
}

/* ---- all of it ---- */

static size_t count_needs(const struct packages_need *need)
{
    size_t n = 0;

    for (size_t i = 0; i < need->count; i++)
        n += need->of[i].need != NEED_NOTHING;
    return n;
}

static void rehearse_install(struct exec_ctx *ctx, const struct packages_need *need)
{
    const char *wanted = wanted_of(ctx, need);

    for (size_t i = 0; i < need->count; i++)
        if (need->of[i].need != NEED_NOTHING)
            exec_say(ctx, "packages", -1, "would install %s%s%s", need->of[i].name,
                     need->of[i].is_kube && wanted[0] ? " " : "", need->of[i].is_kube ? wanted : "");
}

/* `left`: why dpkg could not finish a package. apt sees no work in such a one, and gives no reason. */
static int check_done(struct exec_ctx *ctx, const struct err *left, struct err *err)
{
    struct packages_need need;
    int code = query_needs(ctx, &need, err);

    for (size_t i = 0; i < need.count && code == 0; i++)
        if (need.of[i].need != NEED_NOTHING && strcmp(need.of[i].name, kube_packages[PKG_CRI_TOOLS]) != 0) {
            code = err_set(err, KPEER_EIO, "packages were installed, but %s is still not correct",
                           need.of[i].name);
            if (err)
                err_hint(err, "see %s",
                         distribution_has_dnf(ctx) ? "dnf's logs in /var/log" : "/var/log/apt/term.log");
            if (need.of[i].need == NEED_REPAIR && left->code) {
                code = left->code;
                if (err)
                    *err = *left;
            }
        }
    return code;
}

static int install_needed(struct exec_ctx *ctx, struct packages_need *need, struct err *err)
{
    struct err left = {0};
    struct apt_folder apt;
    int code = refuse_install(ctx, need, err);

    if (code == 0)
        code = repair_dpkg(ctx, NULL, err);
    if (code == 0)
        code = repair_cut(ctx, err);
    /* For what was unpacked again: apt sees no work in that. */
    if (code == 0)
        code = repair_dpkg(ctx, &left, err);
    if (code == 0)
        code = query_needs(ctx, need, err);
    if (code || count_needs(need) == 0) /* what a power cut left half done is whole now */
        return code ? code : apt_folder_remove(ctx, err);
    code = apt_folder_begin(ctx, &apt, err);
    if (code == 0)
        code = prepare_and_install(&apt, need, err);
    apt_folder_close(&apt);
    return code ? code : check_done(ctx, &left, err);
}

/* The repositories' keys on the host, before apt refuses them. */
static int renew_keys(struct exec_ctx *ctx, struct err *err)
{
    bool kube = repository_key_expires(ctx, SOURCES_KEY), runtime = repository_key_expires(ctx, RUNTIME_KEY);
    struct apt_folder apt;
    int code;

    if (!(kube || runtime) || !ctx->cfg->packages.install || ctx->cfg->packages.folder[0])
        return 0;
    code = apt_folder_begin(ctx, &apt, err);
    if (code == 0 && kube)
        code = sources_renew_key(&apt, err);
    if (code == 0 && runtime)
        code = runtime_source_renew_key(&apt, err);
    apt_folder_close(&apt);
    return code;
}

/* Upstream's repositories are for these alone; what is asked of them for another one is not found. */
static void explain_architecture(struct exec_ctx *ctx, const struct packages_need *need, struct err *e)
{
    static const char *const known[] = {"amd64", "arm64", "ppc64el", "s390x"};
    const char *const argv[] = {"", "--print-architecture", NULL};
    cleanup_result struct spawn_result res = {0};
    char own[24] = "";

    if (e->code != KPEER_ENOTFOUND || !needs_kube(need))
        return;
    if (exec_ask(ctx, TOOL_DPKG, argv, HOLD_MS, &res, NULL) == 0)
        snprintf(own, sizeof(own), "%.*s", (int)strcspn(res.out, "\n"), res.out);
    for (size_t i = 0; i < COUNT_OF(known); i++) {
        if (!own[0] || strcmp(own, known[i]) == 0)
            return;
    }
    err_set(e, e->code, "Kubernetes has no packages for %s", own);
    err_hint(e, strncmp(own, "arm", 3) == 0 || strcmp(own, "i386") == 0
                    ? "install the 64-bit image of this host's system"
                    : "use a machine with amd64 or arm64");
}

void packages_renew_keys(struct exec_ctx *ctx)
{
    cleanup_fd int turn = -1;
    struct err why = {0};

    if (ctx->dry_run ||
        !(repository_key_expires(ctx, SOURCES_KEY) || repository_key_expires(ctx, RUNTIME_KEY)))
        return;
    if (turn_take(ctx, &turn, &why) || journal_refresh(ctx->journal, &why) || renew_keys(ctx, &why))
        exec_say(ctx, "packages", -1, "cannot renew the repository's signing key: %s", why.text);
}

int packages_install(struct exec_ctx *ctx, struct err *err)
{
    struct packages_need need;
    struct err own = {0};
    int code = ctx->dry_run ? 0 : dnf_resume(ctx, err);

    code = code ? code : query_needs(ctx, &need, err);
    if (code)
        return code;
    if (ctx->dry_run) {
        rehearse_install(ctx, &need);
        return 0;
    }
    code = count_needs(&need) ? install_needed(ctx, &need, &own) : apt_folder_remove(ctx, &own);
    if (code == 0)
        code = hold_all(ctx, &own);
    if (code == 0)
        code = renew_keys(ctx, &own);
    if (code) {
        last_failure_explain(ctx, &own);
        explain_architecture(ctx, &need, &own);
        code = own.code;
    }
    if (code != KPEER_ECANCELED)
        last_failure_keep(ctx, &own);
    if (code && err)
        *err = own;
    return code;
}

int packages_reinstall(struct exec_ctx *ctx, json_t *names, const char *kubernetes, struct err *err)
{
    int code = packages_install_named(ctx, names, kubernetes, err);

    return code ? code : hold_all(ctx, err);
}
