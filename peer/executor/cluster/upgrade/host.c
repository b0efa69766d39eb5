/* One host gets another version: the sandbox image, kubeadm upgrade, the packages, a restart of the kubelet.
 */
#include <string.h>
#include <time.h>

#include "peer/base/text.h"
#include "peer/executor/cluster/kube.h"
#include "peer/executor/checks/drift/hardening.h"
#include "peer/executor/host/kubeadm/config/custom.h"
#include "peer/executor/host/kubeadm/config/defaults.h"
#include "peer/executor/checks/health/health.h"
#include "peer/executor/checks/preflight/host.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/host/node/kubelet.h"
#include "peer/executor/kube/last_words.h"
#include "peer/executor/host/packages/other.h"
#include "peer/executor/base/patience.h"
#include "peer/executor/cluster/upgrade/upgrade.h"
#include "protocol/base/hint.h"

#define API_SERVER "/etc/kubernetes/manifests/kube-apiserver.yaml"
#define LOOK_MS    500
#define READY_MS   300000
#define RESTART_MS 60000
#define QUERY_MS   5000
#define STABLE_MS  10000

/* ---- kubeadm ---- */

/* Hand edits and defaults depend on the manifests that the new kubeadm generates from the ConfigMap. */
static int prepare_patches(struct exec_ctx *ctx, const struct step *step, json_t *custom, struct err *err)
{
    cleanup_text char *document = NULL;
    int rc = 0;
    if ((custom_has_edits(custom) || json_object_get(custom, DEFAULTS_KEY)) &&
        (rc = custom_cluster_refresh(ctx, NULL, err)) == 0)
        rc = custom_cluster_document(ctx, step->node_name, step->address, &document, err);
    return rc ? rc : custom_begin(ctx, custom, document, err);
}

/* Before 1.32 kubeadm leaves out an add-on whose ConfigMap is missing. Later ones install it again. */
static void skip_deleted_addons(struct exec_ctx *ctx, const char *version, char out[static KUBEADM_ARG_MAX])
{
    const struct kubernetes *rules = kubernetes_of(version);
    out[0] = '\0';
    if (!rules || rules->minor < 32)
        return;
    if (custom_lacks_proxy(ctx))
        custom_skip_phase(out, CUSTOM_PROXY_PHASE);
    if (custom_lacks_dns(ctx))
        custom_skip_phase(out, CUSTOM_DNS_PHASE);
}

/* Whether a Job gets a host is no question here: pods are kept away from this one just now. */
static int apply_upgrade(struct exec_ctx *ctx, const struct step *step, json_t *custom, struct err *err)
{
    char ignored[KUBEADM_ARG_MAX], patches[KUBEADM_ARG_MAX], phases[KUBEADM_ARG_MAX];
    const char *version = step->kubernetes_version;
    bool changed;
    skip_deleted_addons(ctx, version, phases);
    const char *skip = phases[0] ? phases : NULL;
    int rc = kubeadm_ignore(ctx, "CreateJob", ignored, err);
    if (rc == 0)
        rc = hardening_save(ctx, err);
    if (rc == 0)
        rc = prepare_patches(ctx, step, custom, err);
    custom_patch_option(ctx, patches);
    const char *const argv[] = {"kubeadm",
                                "upgrade",
                                "apply",
                                version,
                                "--yes",
                                ignored,
                                patches[0] ? patches : skip,
                                patches[0] ? skip : NULL,
                                NULL};
    if (rc == 0)
        rc = kubeadm_run(ctx, argv, 0, err);
    custom_end(ctx, rc == 0);
    if (rc)
        (void)hardening_restore(ctx, API_QUICK, &(struct err){0}); /* or else when the upgrade resumes */
    else
        rc = hardening_restore(ctx, API_RETRY, err);
    return rc ? rc : kubelet_use_endpoint(ctx, &changed, err); /* the kubelet restarts with its package */
}

static int upgrade_worker(struct exec_ctx *ctx, struct err *err)
{
    char ignored[KUBEADM_ARG_MAX];
    int rc = kubeadm_ignore(ctx, "", ignored, err);
    return rc ? rc
              : kubeadm_run(ctx,
                            (const char *const[]){"kubeadm", "upgrade", "node",
                                                  ctx->cfg->ignore_count ? ignored : NULL, NULL},
                            0, err);
}

/* kubeadm_run's advice is for a host that is joining: a Node must not be reset. */
static void advise_on_kubeadm(struct err *err)
{
    if (strstr(err->text, "CoreDNS") && !strstr(err->hint, "API server"))
        err_hint(err, "check the Corefile: `kubectl -n kube-system get configmap coredns -o yaml`; to keep "
                      "it, add CoreDNSUnsupportedPlugins to ignore_preflight on the masters");
    else if (hint_has_command(err->hint, "sudo kubeadm reset") ||
             hint_has_command(err->hint, "sudo kpeer up"))
        err_hint(err, "kubeadm's output is on that host: `sudo kpeer events --since 30m`");
}

/* The control plane, or on a worker the kubelet's configuration, by the kubeadm of that version. */
static int run_kubeadm(struct exec_ctx *ctx, const struct step *step, struct err *err)
{
    const struct executor_config *before = ctx->cfg;
    struct executor_config cfg = *before;
    json_auto_t *custom = NULL;
    int rc = other_kubeadm(ctx, step->kubernetes_version, cfg.tools[TOOL_KUBEADM], err);
    if (rc == 0 && files_lexists(ctx, API_SERVER))
        rc = custom_capture(ctx, &custom, err); /* by the old kubeadm */
    if (rc != 0)
        return rc;
    ctx->cfg = &cfg;
    rc = custom ? apply_upgrade(ctx, step, custom, err) : upgrade_worker(ctx, err);
    ctx->cfg = before;
    if (rc != 0)
        advise_on_kubeadm(err);
    return rc == 0 ? exec_sync(ctx, err) : rc;
}

static int change_sandbox(struct exec_ctx *ctx, const char *version, char previous[static PARSE_IMAGE_BYTES],
                          struct err *err)
{
    const struct executor_config *before = ctx->cfg;
    struct executor_config cfg = *before;
    char image[PARSE_IMAGE_BYTES];
    int rc = other_kubeadm(ctx, version, cfg.tools[TOOL_KUBEADM], err);
    if (rc != 0)
        return rc;
    ctx->cfg = &cfg;
    rc = kubeadm_image(ctx, "pause", image, err);
    ctx->cfg = before;
    return rc == 0 ? upgrade_sandbox(ctx, image, previous, err) : rc;
}

/* ---- the kubelet ---- */

/* kubernetes-cni before 1.0 has a file of that name, so dpkg removes it with the old package. The pod
 * network's pod installs it when it starts. */
static void restore_cni_binary(struct exec_ctx *ctx)
{
    if (!files_exists(ctx, cni_builtin.binary))
        cni_restart(ctx, "upgrade", TEXTF("to restore %s", cni_builtin.binary));
}

static int change_packages(struct exec_ctx *ctx, const char *version, struct err *err)
{
    bool had_plugin = files_exists(ctx, cni_builtin.binary);
    int rc = other_install(ctx, version, err);
    if (had_plugin)
        restore_cni_binary(ctx);
    if (rc == 0)
        rc = exec_systemctl(ctx, "daemon-reload", NULL, err);
    return rc == 0 ? exec_systemctl(ctx, "restart", "kubelet", err) : rc;
}

static bool has_version(struct exec_ctx *ctx, const struct step *step)
{
    json_auto_t *node = NULL;
    return api_get(ctx, API_ONCE, API_NODE(step->node_name), &node, NULL) == 0 &&
           jpath_is(node, "status.nodeInfo.kubeletVersion", step->kubernetes_version);
}

/* The Node is Ready for a while after its kubelet has gone: so the new one has to be heard first. */
static int prove_kubelet(struct exec_ctx *ctx, const struct step *step, struct err *err)
{
    char words[LAST_WORDS_BYTES] = "";
    time_t began = time(NULL);
    struct kubelet_watch watch;
    int rc = 0;
    patience_begin(ctx, READY_MS);
    exec_say(ctx, "prove", -1, "waiting for the kubelet %s", step->kubernetes_version);
    kubelet_watch_begin(&watch, ctx);
    kubelet_watch_started(&watch);
    while (rc == 0 && !has_version(ctx, step)) {
        rc = kubelet_watch_look(&watch, err);
        if (rc == 0)
            rc = exec_pause(ctx, LOOK_MS, err);
    }
    if (rc == 0)
        rc = prove_node(ctx, step, &(struct step_result){.kind = STEP_PROVE}, err);
    else if (rc == KPEER_ETIMEOUT) {
        patience_begin(ctx, RESTART_MS);
        last_words_kubelet(ctx, began, words);
        err_set(err, rc, "the kubelet %s does not come up%s%s", step->kubernetes_version,
                words[0] ? ": " : "", words);
        err_hint(err, LAST_WORDS_HINT);
    }
    patience_begin(ctx, 0);
    return rc;
}

/* A static pod's UID is a hash of the kubelet's Pod structure, so a new kubelet usually restarts the control
 * plane, seconds after it reports. If the next master began meanwhile, etcd could lose its quorum. /readyz
 * includes etcd. */
static int await_control_plane(struct exec_ctx *ctx, const char *address, struct err *err)
{
    struct err last = {0};
    int rc = 0;
    patience_begin(ctx, READY_MS);
    exec_say(ctx, "prove", -1, "waiting for the control plane");
    for (unsigned ready_ms = 0; rc == 0 && ready_ms < STABLE_MS; rc = exec_pause(ctx, LOOK_MS, err))
        ready_ms = api_check_ready(ctx, address, QUERY_MS, &last) == 0 ? ready_ms + LOOK_MS : 0;
    patience_begin(ctx, 0);
    if (rc != KPEER_ETIMEOUT)
        return rc;
    err_set(err, rc, "the control plane is not ready with the new kubelet: %.200s", last.text);
    return err_hint(err, LAST_WORDS_HINT);
}

/* ---- all of it ---- */

/* The outcome comes first in the error, since other hosts receive only its beginning. */
static void roll_back_packages(struct exec_ctx *ctx, const char *version, struct err *err)
{
    char before[STEP_VERSION_BYTES];
    struct err why = {0};
    other_before(ctx, version, before);
    if (!before[0]) {
        err_wrap(err, "not rolled back, the old packages are not available");
        return;
    }
    exec_say(ctx, "packages", -1, "rolling back to %s", before);
    if (change_packages(ctx, before, &why) == 0)
        err_wrap(err, "rolled back to %s", before);
    else
        err_wrap(err, "the rollback to %s failed (%.80s)", before, why.text);
}

static void roll_back_sandbox(struct exec_ctx *ctx, const char *previous)
{
    struct host_sandbox now;
    struct err why = {0};
    host_sandbox_read(ctx, &now);
    if (strcmp(now.image, previous) != 0 && host_sandbox_set(ctx, previous, &why) != 0)
        exec_say(ctx, "upgrade", -1, "cannot restore the sandbox image %s: %s", previous, why.text);
}

int upgrade_host(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    const char *version = step->kubernetes_version;
    char sandbox[PARSE_IMAGE_BYTES] = "";
    struct err own = {0};
    int rc = change_sandbox(ctx, version, sandbox, &own);
    if (rc == 0)
        rc = run_kubeadm(ctx, step, &own); /* it restores the manifests itself if it fails */
    bool packages_touched = rc == 0;
    if (rc == 0)
        rc = change_packages(ctx, version, &own);
    if (rc == 0)
        rc = prove_kubelet(ctx, step, &own);
    if (rc == 0 && files_lexists(ctx, API_SERVER))
        rc = await_control_plane(ctx, step->address, &own);
    if (rc == 0) {
        other_prune(ctx, version);
        upgrade_drop_copies(ctx);
        result->host.have_facts = host_facts(ctx, &result->host.facts, NULL) == 0;
        return 0;
    }
    if (rc != KPEER_ECANCELED) { /* a cancelled step is resumed, not rolled back */
        patience_begin(ctx, 0);
        if (sandbox[0])
            roll_back_sandbox(ctx, sandbox);
        if (packages_touched)
            roll_back_packages(ctx, version, &own);
    }
    if (err)
        *err = own;
    return rc;
}

int upgrade_align(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    char image[PARSE_IMAGE_BYTES], previous[PARSE_IMAGE_BYTES];
    bool had_plugin = files_exists(ctx, cni_builtin.binary);
    (void)result;
    int rc = kubeadm_image(ctx, "pause", image, err);
    if (rc == 0)
        rc = upgrade_sandbox(ctx, image, previous, err);
    if (rc == 0 && files_lexists(ctx, API_SERVER))
        rc = upgrade_probe(ctx, image, err);
    if (rc == 0)
        rc = other_align(ctx, step->kubernetes_version, err);
    if (had_plugin)
        restore_cni_binary(ctx);
    return rc;
}
