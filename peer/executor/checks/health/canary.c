/*
 * Whether Services work on this host, new ones included.
 *
 * A Service proxy that has died leaves its rules behind, so the Services that it knew still respond. The
 * masters therefore keep changing the port of one Service, the canary, and each host connects to the current
 * port. The canary leads to the API servers, because the probe pods listen on no port.
 */
#include <time.h>

#include "peer/base/file.h"
#include "peer/executor/base/system/dial.h"
#include "peer/executor/checks/health/health.h"
#include "peer/executor/checks/health/probes.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/api/access.h"
#include "peer/executor/kube/manifest.h"
#include "peer/executor/host/network/addons.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/host/network/overlay.h"
#include "peer/executor/host/network/policy.h"
#include "peer/executor/host/firewall/members_only.h"
#include "peer/executor/kube/objects.h"
#include "protocol/base/mem.h"

#define BACKENDS     PROBE_PATH "/endpoints/" PROBE_NAME
#define SERVERS      "/api/v1/namespaces/default/endpoints/kubernetes"
#define UNAUTHORIZED 401
#define API_PORT     6443
/* The port follows from the time, so several masters agree on it. */
#define PORT_S     15
#define PORT_FIRST 10000
#define PORTS      50000
#define SELDOM     4 /* what seldom changes is read at every fourth port */
#define ROUNDS     2 /* the port may change during the first */

static int apply_object(struct exec_ctx *ctx, const char *path, const char *kind, json_t *object,
                        struct err *err)
{
    json_object_set_new(object, "kind", json_string(kind));
    int code = api_apply(ctx, API_QUICK, path, object, err);
    json_decref(object);
    return code;
}

/* Applying an unchanged object costs the API server much more than reading it. */
static void keep_object(struct exec_ctx *ctx, const char *path, const char *kind, const char *field,
                        json_t *object)
{
    json_auto_t *present = api_read(ctx, path), *wanted = object;

    if (!json_equal(jpath_at(present, field), jpath_at(wanted, field)))
        (void)apply_object(ctx, path, kind, json_incref(wanted), NULL);
}

/* The Node authorizer allows this only for GlusterFS, which Kubernetes has dropped, so it may end. */
static void allow_endpoints(struct exec_ctx *ctx)
{
    if (probes_is_forbidden(ctx, BACKENDS))
        (void)access_grant_kubelets(ctx, API_QUICK, PROBE_NAMESPACE, PROBE_NAME, "endpoints", NULL, NULL);
    if (probes_is_forbidden(ctx, SERVERS))
        (void)access_grant_kubelets(ctx, API_QUICK, "default", PROBE_NAME, "endpoints", "kubernetes", NULL);
}

int canary_renew(struct health *h, struct err *err)
{
    struct exec_ctx *ctx = h->ctx;
    json_auto_t *fetched = h->canary ? NULL : api_read(ctx, CANARY);
    const json_t *canary = h->canary ? h->canary : fetched;
    int port = PORT_FIRST + (int)(time(NULL) / PORT_S % PORTS);

    if (probes_port(canary, "port") == port)
        return 0;
    bool is_thorough = !canary || probes_port(canary, "port") / SELDOM != port / SELDOM;
    if (is_thorough)
        allow_endpoints(ctx);
    json_auto_t *servers = NULL;
    int code = api_get(ctx, API_QUICK, SERVERS, &servers, err);
    if (code)
        return ctx->api_status == UNAUTHORIZED || ctx->api_status == WEB_FORBIDDEN ? KPEER_EAUTH : code;
    if (!canary && !probes_addresses(servers))
        return 0;
    if (!canary)
        policy_apply_for_probes(ctx);
    keep_object(ctx, PROBE_PATH "/services/" PROBE_PODS, "Service", "spec.selector",
                json_pack("{s:s,s:{s:s},s:{s:s,s:{s:s}}}", "apiVersion", "v1", "metadata", "name", PROBE_PODS,
                          "spec", "clusterIP", "None", "selector", "app", PROBE_NAME));
    if (probes_addresses(servers))
        keep_object(ctx, BACKENDS, "Endpoints", "subsets",
                    json_pack("{s:s,s:{s:s},s:[{s:O,s:[{s:i,s:s}]}]}", "apiVersion", "v1", "metadata", "name",
                              PROBE_NAME, "subsets", "addresses", probes_addresses(servers), "ports", "port",
                              API_PORT, "protocol", "TCP"));
    json_t *annotations = policy_annotations(ctx);
    (void)json_object_set_new(annotations, MEMBERS_ONLY_ANNOTATION, members_only_annotate(ctx, canary));
    if (cni_of(ctx)->managed)
        (void)json_object_set_new(annotations, OVERLAY_ANNOTATION, overlay_annotate(probes_list_nodes(h)));
    const char *addon_images = apps_annotation(canary, ADDONS_RUNNING);
    (void)json_object_set_new(annotations, ADDONS_RUNNING,
                              is_thorough || !*addon_images ? addons_annotate(ctx)
                                                            : json_string(addon_images));
    return apply_object(ctx, CANARY, "Service",
                        json_pack("{s:s,s:{s:s,s:o},s:{s:[{s:i,s:s,s:i}]}}", "apiVersion", "v1", "metadata",
                                  "name", PROBE_NAME, "annotations", annotations, "spec", "ports", "port",
                                  port, "protocol", "TCP", "targetPort", API_PORT),
                        err);
}

/* Not so after a restore, or when a master has moved or failed, until a master's next check. */
static bool has_current_backends(const struct exec_ctx *ctx)
{
    json_auto_t *servers = api_read(ctx, SERVERS);
    json_auto_t *backends = api_read(ctx, BACKENDS);

    return json_equal(probes_addresses(servers), probes_addresses(backends));
}

enum outcome canary_probe(struct probing *p)
{
    char address[STEP_ADDRESS_BYTES];

    for (int round = 0; round < ROUNDS; round++) {
        json_auto_t *canary = round == 0 && p->canary ? json_deep_copy(p->canary) : api_read(p->ctx, CANARY);

        if (!canary) /* the master has not created it yet */
            return OUTCOME_SKIPPED;
        mem_clip_text(address, sizeof address, jpath_text(canary, "spec.clusterIP"));
        cleanup_fd int fd = dial_tcp(&(struct dial){p->pod.netns, address, p->wait_ms * 2 / 3, 0},
                                     probes_port(canary, "port"));
        /* The certificate shows that no other machine has accepted the connection. */
        if (fd >= 0 && api_check_socket(p->ctx, fd, p->api, NULL) == 0)
            return OUTCOME_PASSED;
    }
    if (!has_current_backends(p->ctx))
        return probes_is_forbidden(p->ctx, SERVERS) ? probes_report_forbidden(p) : OUTCOME_SKIPPED;
    return probes_report(p, OUTCOME_FAILED, NULL,
                         "pods cannot reach new Services: the test Service does not respond at %s, so the "
                         "Service proxy is not updating its rules",
                         address);
}
