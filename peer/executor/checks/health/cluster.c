/* Whether the cluster stores objects and admits pods. */
#include "peer/executor/checks/health/cluster.h"

#include <stdio.h>
#include <string.h>

#include "peer/executor/base/formats/yamljson.h"
#include "peer/executor/checks/health/cause.h"
#include "peer/executor/checks/health/probes.h"
#include "peer/executor/kube/api/api.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

/* Not in a system namespace, which webhooks often exempt. */
#define DRY_RUN "/api/v1/namespaces/default/pods?dryRun=All"
#define CALLING "failed calling webhook \""
#define DENIED  "admission webhook \""

/* It meets the Pod Security level "restricted", which is checked before the validating webhooks. */
static const char test_pod[] = "apiVersion: v1\n"
                               "kind: Pod\n"
                               "metadata: {name: kpeer-admission-test}\n"
                               "spec:\n"
                               "  containers:\n"
                               "  - name: test\n"
                               "    image: kpeer.invalid/test:1\n"
                               "    securityContext:\n"
                               "      runAsNonRoot: true\n"
                               "      allowPrivilegeEscalation: false\n"
                               "      capabilities: {drop: [ALL]}\n"
                               "      seccompProfile: {type: RuntimeDefault}\n";

/* Writes the next step, if a configuration of this kind has the webhook. */
static bool find_webhook(struct exec_ctx *ctx, const char *kind, const char *webhook,
                         char next[static ERR_HINT_BYTES])
{
    json_auto_t *items = json_array();

    (void)api_list(ctx, API_QUICK, TEXTF("/apis/admissionregistration.k8s.io/v1/%s", kind), items, NULL);
    json_each (item, items) {
        const char *name = jpath_text(item, "metadata.name");

        if (!jpath_is(jpath_find(jpath_at(item, "webhooks"), "name", webhook), "failurePolicy", "Fail"))
            continue;
        const char *patch = TEXTF("{\"webhooks\":[{\"name\":\"%s\",\"failurePolicy\":\"Ignore\"}]}", webhook);
        if (snprintf(next, ERR_HINT_BYTES,
                     "start its server, or bypass it: `" CAUSE_KUBECTL " patch %s %s -p %s`", HINT_WORD(kind),
                     HINT_WORD(name), HINT_WORD(patch)) >= ERR_HINT_BYTES)
            mem_clip_words(next, ERR_HINT_BYTES,
                           TEXTF("start its server, or set its failurePolicy to Ignore: `" CAUSE_KUBECTL
                                 " edit %s %s`",
                                 HINT_WORD(kind), HINT_WORD(name)));
        return true;
    }
    return false;
}

/* A webhook that cannot be called is a fault. One that denies the request is the user's policy. */
static bool report_webhook(struct health *h, const char *what, struct err *err)
{
    const char *name = text_after(err->text, CALLING);

    if (!name)
        return false;
    const char *webhook = TEXTF("%.*s", (int)strcspn(name, "\""), name);
    if (!find_webhook(h->ctx, "mutatingwebhookconfigurations", webhook, err->hint))
        (void)find_webhook(h->ctx, "validatingwebhookconfigurations", webhook, err->hint);
    health_fail(h, PROBE_ADMISSION, err->hint, "the cluster cannot admit %s: %s", what, err->text);
    return true;
}

/* Not API_QUICK: the API server names a webhook that hangs only after that webhook's timeout. */
static bool admits_pods(struct health *h)
{
    json_auto_t *pod = NULL;
    struct err err = {0};

    return exec_ignores(h->ctx->cfg, probes[PROBE_ADMISSION].check, NULL) ||
           yamljson_load_first(test_pod, strlen(test_pod), &pod, NULL) != 0 ||
           api_create(h->ctx, API_ONCE, DRY_RUN, pod, &err) == 0 || !report_webhook(h, "pods", &err);
}

/* The canary may be written through another master. */
static bool reaches_own_etcd(struct health *h)
{
    return api_get(h->ctx, API_QUICK | API_OWN, "/healthz/etcd", NULL, NULL) == 0 ||
           h->ctx->api_status != WEB_SERVER_ERROR || health_fail(h, PROBE_API_WRITE, NULL, CAUSE_NO_QUORUM);
}

void cluster_check_writes(struct health *h)
{
    struct err err = {0};
    int code = canary_renew(h, &err);
    int status = h->ctx->api_status;
    enum probe_id fault = probe_id_of(health_first_fault(h->result));

    if (h->ctx->api_down || fault == PROBE_ETCD || fault == PROBE_API || !reaches_own_etcd(h) ||
        !admits_pods(h) || code == 0 || report_webhook(h, "Services", &err))
        return;
    if (code == KPEER_EAUTH && !api_is_starting(h->ctx))
        health_fail(h, PROBE_API_WRITE, NULL,
                    "the API server refuses admin.conf (%d): etcd has lost its data, or the administrator's "
                    "role binding or certificate is invalid",
                    status);
    else if ((status == 0 || status >= WEB_SERVER_ERROR) && !text_after(err.text, DENIED))
        health_fail(h, PROBE_API_WRITE, NULL, "the cluster cannot store objects: %s", err.text);
}
