#include "peer/executor/host/containerd/registries_secret.h"

#include "peer/base/registry.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/api/access.h"
#include "peer/executor/kube/manifest.h"
#include "protocol/base/mem.h"

#define SECRET PROBE_PATH "/secrets/" REGISTRIES_SECRET
/* An empty Service announces the Secret. Kubelets may read any Service, so the hosts of a cluster without
 * registries make no forbidden requests. */
#define SIGN PROBE_PATH "/services/" REGISTRIES_SECRET
#define KEY  "registries.json"

int registries_secret_read(struct exec_ctx *ctx, json_t **out, struct err *err)
{
    json_auto_t *sign = NULL;
    json_auto_t *entries = NULL;
    int code = api_get(ctx, API_QUICK | API_KUBELET, SIGN, &sign, err);

    if (code == 0)
        code = access_read_secret(ctx, API_QUICK, SECRET, KEY, &entries, err);
    if (code == KPEER_ENOTFOUND) {
        *out = json_object();
        return 0;
    }
    if (ctx->api_status == WEB_FORBIDDEN && sign && !api_is_starting(ctx))
        return err_set(err, KPEER_EREFUSED, "this host may not read the Secret " REGISTRIES_SECRET " (403)");
    if (code && ctx->api_status != WEB_OK)
        return KPEER_EIO;
    if (code || json_object_size(entries) > REGISTRIES_MAX)
        return err_set(err, KPEER_EINVAL, "the Secret " REGISTRIES_SECRET " is invalid");
    *out = json_incref(entries);
    return 0;
}

int registries_secret_grant(struct apps_look *l, struct err *err)
{
    json_auto_t *sign = NULL, *hosts = json_object();
    int code = api_get(l->ctx, API_ONCE | API_OPTIONAL, SIGN, &sign, err);

    if (!sign)
        return code;
    for (size_t i = 0; i < l->nodes; i++)
        json_object_set_new(hosts, l->node[i].host.name, json_true());
    return access_allow_hosts(l->ctx, API_ONCE, REGISTRIES_SECRET, hosts, err);
}

int registries_secret_write(struct exec_ctx *ctx, const json_t *entries, struct err *err)
{
    int code = access_write_secret(ctx, API_QUICK, SECRET, KEY, entries, err);
    return code ? code
                : access_apply(ctx, API_QUICK, SIGN, "Service",
                               json_pack("{s:{s:s}}", "spec", "clusterIP", "None"), err);
}
