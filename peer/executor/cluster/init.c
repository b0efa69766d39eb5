/* The steps that run kubeadm init and join, and the CA before them. */
#include <sodium.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "peer/executor/host/images/images.h"
#include "peer/executor/host/kubeadm/config/custom.h"
#include "peer/executor/host/kubeadm/config/defaults.h"
#include "peer/executor/host/kubeadm/config/mask.h"
#include "peer/executor/checks/preflight/host.h"
#include "peer/executor/host/firewall/members_only.h"
#include "peer/executor/base/tls/ca.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/cluster/directories.h"
#include "peer/executor/cluster/discovery.h"
#include "peer/executor/host/kubeadm/documents.h"
#include "peer/executor/base/files.h"
#include "peer/executor/cluster/kube.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/host/kubeadm/leftovers.h"
#include "peer/executor/host/node/kubelet_hooks.h"
#include "peer/executor/host/node/node_settings.h"
#include "peer/executor/host/network/service_route.h"
#include "peer/executor/cluster/token.h"
#include "peer/executor/base/patience.h"
#include "protocol/base/kubernetes.h"
#include "protocol/formation/record.h"

#define INIT_TOKEN_TTL_S    60 /* nobody is told of it: each joiner gets a token of its own */
#define DISCOVERY_TIMEOUT_S 60
/* kubeadm gives up after 4 minutes however hard a slow host works; whether anything moves is for kpeer to
 * see. */
#define WAIT_S (PATIENCE_STILL_MS / 1000 * PATIENCE_MOST)

static int reuse_ca(struct exec_ctx *ctx, char *hash, struct err *err)
{
    int rc = ca_examine(exec_at(ctx, KUBE_PKI), hash, err);
    if (rc == KPEER_ENOTFOUND)
        rc = err_set(err, KPEER_ESTATE,
                     "an incomplete cluster CA is in " KUBE_PKI ": ca.crt or ca.key is missing");
    if (rc == 0)
        exec_say(ctx, "certs", -1, "the cluster CA that is in " KUBE_PKI " is used");
    else if (rc == KPEER_ESTATE || rc == KPEER_EINVAL)
        err_hint(err, "another cluster was here; if it is gone: `sudo kubeadm reset`, then: `sudo kpeer up`");
    return rc;
}

/* The key first: a certificate without a key would look like a joined host's. */
static int store_ca(struct exec_ctx *ctx, const struct ca *ca, struct err *err)
{
    if (ctx->dry_run) {
        exec_say(ctx, "certs", -1, "would write " KUBE_CA_KEY " (0600) and " KUBE_CA_CERT);
        return 0;
    }
    int rc = journal_replace_file(ctx->journal, exec_at(ctx, KUBE_CA_KEY), ca->key, ca->key_bytes, 0600, err);
    if (rc == 0)
        rc = journal_replace_file(ctx->journal, exec_at(ctx, KUBE_CA_CERT), ca->cert, ca->cert_bytes, 0644,
                                  err);
    return rc;
}

int kube_ca(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    (void)step;
    char hash[STEP_HASH_BYTES] = "";
    if (files_lexists(ctx, KUBE_CA_CERT) || files_lexists(ctx, KUBE_CA_KEY))
        return reuse_ca(ctx, result->credentials.ca_hash, err);
    cleanup_ca struct ca ca = {0};
    int rc = ca_make(time(NULL), &ca, err);
    if (rc == 0)
        rc = ca_hash(ca.cert, ca.cert_bytes, hash, err);
    if (rc == 0)
        rc = store_ca(ctx, &ca, err);
    if (rc == 0) {
        exec_say(ctx, "certs", -1, "cluster CA created, %s", hash);
        memcpy(result->credentials.ca_hash, hash, sizeof hash);
    }
    return rc;
}

/* init must use the very CA whose hash the group is about to commit to. */
static int check_ca(const struct exec_ctx *ctx, const char *hash, struct err *err)
{
    if (ctx->dry_run)
        return 0;
    cleanup_ca struct ca ca = {0};
    char found[STEP_HASH_BYTES] = "";
    int rc = ca_read(exec_at(ctx, KUBE_PKI), &ca, err);
    if (rc == 0)
        rc = ca_hash(ca.cert, ca.cert_bytes, found, err);
    if (rc == KPEER_ENOTFOUND || (rc == 0 && strcmp(found, hash) != 0))
        return err_set(err, KPEER_ESTATE, "the cluster CA on this host is not the one that was asked for");
    return rc;
}

static struct document_node describe_node(struct exec_ctx *ctx, const struct step *step, enum kubeadm_api api)
{
    return (struct document_node){.api = api,
                                  .name = step->node_name,
                                  .address = step->address,
                                  .cri_socket = kubeadm_cri_socket(ctx),
                                  .wait_s = WAIT_S,
                                  .resolv_conf = host_resolv_conf(ctx)};
}

int kube_init_document(struct exec_ctx *ctx, const struct step *step, char **out, struct err *err)
{
    struct kubeadm k;
    char token[STEP_TOKEN_BYTES] = DOCUMENTS_MASKED_TOKEN;
    const char *driver = "";
    size_t n = 0;
    int rc = kubeadm_at_hand(ctx, &k, err);
    if (rc == 0)
        rc = kubeadm_cgroup_driver(ctx, &driver, err);
    if (rc != 0)
        return rc;
    if (!ctx->dry_run)
        token_random(token);
    const struct document_init d = {
        .node = describe_node(ctx, step, k.api),
        .token = {.token = token, .ttl_s = INIT_TOKEN_TTL_S, .description = "made by kpeer for init alone"},
        .kubernetes_version = step->kubernetes_version,
        .endpoint = step->endpoint,
        .pod_cidr = step->pod_cidr,
        .service_cidr = step->service_cidr,
        .image_repository = ctx->cfg->image_repository,
        .cgroup_driver = driver,
        .skips_pull = step->force,
        .runs_pods = ctx->cfg->alone,
    };
    rc = documents_init(&d, out, &n, err);
    sodium_memzero(token, sizeof token);
    return rc;
}

/* If CoreDNS is not ready at its first readiness probe, the cluster has no DNS until the second one, by
 * default 10 s later. A startup probe avoids that, and costs nothing afterwards. kubeadm has this patch
 * target from 1.31 on. */
static int hurry_dns(struct exec_ctx *ctx, struct err *err)
{
    static const char patch[] =
        "spec: {template: {spec: {containers: [{name: coredns, startupProbe: "
        "{httpGet: {path: /ready, port: 8181}, periodSeconds: 1, failureThreshold: 3600}}]}}}\n";
    struct kubeadm k;
    if (ctx->dry_run || kubeadm_at_hand(ctx, &k, NULL) != 0 || k.api != KUBEADM_V1BETA4)
        return 0;
    return custom_add_patch(ctx, "corednsdeployment.yaml", patch, err);
}

int kube_init_with(struct exec_ctx *ctx, const struct step *step, json_t *custom, struct err *err)
{
    cleanup_text char *document = NULL;
    char ignore[KUBEADM_ARG_MAX], skip[KUBEADM_ARG_MAX];
    const char *extra[4] = {"--skip-token-print"};
    size_t count = 1;
    const char *also = leftovers_etcd_has_only_placeholders(ctx) ? "DirAvailable--var-lib-etcd" : "";
    custom_skip_option(custom, skip);
    if (ctx->cfg->ignore_count || also[0])
        extra[count++] = ignore;
    if (skip[0])
        extra[count] = skip;
    int rc = check_ca(ctx, step->ca_hash, err);
    if (rc == 0)
        rc = kubeadm_ignore(ctx, also, ignore, err);
    if (rc == 0)
        rc = kube_init_document(ctx, step, &document, err);
    if (rc == 0)
        rc = custom_install(ctx, custom, &document, err);
    if (rc == 0)
        rc = hurry_dns(ctx, err);
    if (rc == 0)
        rc = members_only_begin(ctx, err);
    if (rc == 0)
        rc = cni_prepare(ctx, err);
    if (rc == 0)
        rc = kubelet_hooks_add_defaults(ctx, err);
    if (rc == 0)
        rc = service_route_set(ctx, step->service_cidr, step->address, err);
    if (rc == 0)
        rc = custom_run(ctx, (const char *const[]){"init", NULL}, "init", document, extra, err);
    custom_end(ctx, rc == 0);
    return rc == 0 ? exec_sync(ctx, err) : rc;
}

int kube_init(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    json_auto_t *custom = NULL;
    const struct custom_source source = {.fixed = {.name = step->node_name,
                                                   .address = step->address,
                                                   .endpoint = step->endpoint,
                                                   .version = step->kubernetes_version,
                                                   .pod_cidr = step->pod_cidr,
                                                   .service_cidr = step->service_cidr},
                                         .parse_only = ctx->dry_run};
    (void)result;
    int rc = directories_note_ca(ctx, err);
    if (rc == 0)
        rc = custom_read(ctx, &source, &custom, err);
    if (ctx->dry_run) /* it prints the document, and more users can read events than the file */
        mask_configuration(custom);
    json_object_set_new(custom, DEFAULTS_KEY, json_true());
    return rc ? rc : kube_init_with(ctx, step, custom, err);
}

static int run_join(struct exec_ctx *ctx, const struct document_join *d, struct err *err)
{
    cleanup_text char *document = NULL;
    size_t n = 0;
    char ignore[KUBEADM_ARG_MAX];
    int rc = kubeadm_ignore(ctx, "", ignore, err);
    if (rc == 0)
        rc = documents_join(d, &document, &n, err);
    if (rc == 0)
        rc = members_only_begin(ctx, err);
    if (rc == 0)
        rc = cni_prepare(ctx, err);
    if (rc == 0 && ctx->kind == STEP_JOIN) /* the pods of a Node that is being repaired might no longer fit */
        rc = kubelet_hooks_add_defaults(ctx, err);
    if (rc == 0)
        rc = kubeadm_run_document(ctx, (const char *const[]){"join", NULL}, "join", document,
                                  (const char *const[]){ctx->cfg->ignore_count ? ignore : NULL, NULL}, err);
    return rc == 0 ? exec_sync(ctx, err) : rc;
}

int kube_join(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    (void)result;
    struct record record;
    struct kubeadm k;
    int rc = record_verify(step->record, step->record_bytes, &record, err);
    if (rc != 0)
        return err_wrap(err, "the cluster record is not verified, so this host does not join");
    rc = kubeadm_at_hand(ctx, &k, err);
    if (rc == 0)
        rc = service_route_set(ctx, record.service_cidr, step->address, err);
    if (rc == 0)
        rc = discovery_learn_name(ctx, record.endpoint, record.ca_hash, err);
    if (rc != 0)
        return rc;
    if (custom_digest(ctx) > 1)
        exec_say(ctx, NULL, -1,
                 "this host joins a cluster that exists: its " CUSTOM_FILE " and patches are not used");
    cleanup_private struct files_private discovery = {0};
    struct err why = {0};
    const struct kubernetes *rules = kubernetes_of(k.version);
    bool waits = rules && rules->slow_kubelet;
    if (!ctx->dry_run &&
        discovery_write(ctx, record.endpoint, record.ca_hash, step->token, waits, &discovery, &why) != 0)
        exec_say(ctx, "discovery", -1, "%s: left to kubeadm", why.text);
    const struct document_join d = {
        .node = describe_node(ctx, step, k.api),
        .token = ctx->dry_run ? DOCUMENTS_MASKED_TOKEN : step->token,
        .discovery = discovery.path,
        .endpoint = record.endpoint,
        .ca_hash = record.ca_hash,
        .discovery_timeout_s = DISCOVERY_TIMEOUT_S,
        .taint = ctx->cfg->taint_count ? NODE_SETTINGS_TAINT : NULL,
    };
    rc = run_join(ctx, &d, err);
    /* Only now can it read which images the add-ons run. The kubelet knows neither of these sources. */
    if (rc == 0 && !ctx->dry_run && (ctx->cfg->images.archives[0] || ctx->cfg->images.mirror[0]) &&
        images_prepare(ctx, &(struct step){.role = STEP_ROLE_WORKER}, NULL, &why) != 0)
        exec_say(ctx, "images", -1, "%s", why.text);
    return rc;
}
