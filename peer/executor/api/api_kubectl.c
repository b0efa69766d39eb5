/* The only uses of kubectl. */
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/api/api.h"
#include "peer/executor/api/api_retry.h"
#include "peer/executor/kube/manifest.h"
#include "peer/executor/kube/paths.h"

#define APPLY_MS 60000

static int run_kubectl(struct exec_ctx *ctx, const void *arg, struct spawn_result *res, struct err *err)
{
    struct exec_run run = *(const struct exec_run *)arg;
    run.kubeconfig = ctx->kubeconfig ? ctx->kubeconfig : exec_at(ctx, KUBE_ADMIN);
    return exec_run(ctx, &run, res, err);
}

int api_apply_manifest(struct exec_ctx *ctx, const char *yaml, bool validate, struct err *err)
{
    const char *cache = TEXTF("%s", exec_at(ctx, API_CACHE));
    const char *const argv[] = {
        "", "apply", "-f", "-", "--cache-dir", cache, validate ? NULL : "--validate=false", NULL};
    const struct exec_run run = {TOOL_KUBECTL, argv, yaml, strlen(yaml), .timeout_ms = APPLY_MS};
    return api_retry(ctx, &(struct api_retry){.attempt = run_kubectl, .arg = &run}, NULL, err);
}

int api_exec_pause(struct exec_ctx *ctx, const char *pod, uint32_t timeout_ms, json_t **out, struct err *err)
{
    const char *const argv[] = {
        "",   "exec",   pod,  "-n", PROBE_NAMESPACE, "-c", "pause", "--cache-dir", exec_at(ctx, API_CACHE),
        "--", "/pause", "-v", NULL};
    const struct exec_run run = {TOOL_KUBECTL, argv, .timeout_ms = timeout_ms, .quiet = true};
    cleanup_result struct spawn_result res = {0};
    char cause[ERR_TEXT_BYTES];
    int rc = run_kubectl(ctx, &run, &res, err);
    if (rc == 0)
        *out = json_string_nocheck(res.out);
    return rc && api_classify(res.errout, cause) != API_NO_FAILURE ? err_set(err, rc, "%s", cause) : rc;
}

int api_exec(struct exec_ctx *ctx, const char *space, const char *pod, const char *container,
             const json_t *words, uint32_t timeout_ms, struct err *err)
{
    const char *argv[EXEC_ARGV_MAX + 1] = {"",
                                           "exec",
                                           pod,
                                           "-n",
                                           space,
                                           TEXTF("--container=%s", container),
                                           "--cache-dir",
                                           exec_at(ctx, API_CACHE),
                                           "--"};
    const struct exec_run run = {TOOL_KUBECTL, argv, .timeout_ms = timeout_ms, .secret_output = true};

    for (size_t at = 0, i = 0; at < EXEC_ARGV_MAX; at++)
        argv[at] = argv[at] ? argv[at] : json_string_value(json_array_get(words, i++));
    return run_kubectl(ctx, &run, NULL, err);
}

int api_capture(const struct spawn_request *request, struct spawn_result *res, struct err *err)
{
    struct spawn_request as_admin = *request;
    as_admin.kubeconfig = KUBE_ADMIN;
    as_admin.env = (const char *const[]){"KUBERC=off", NULL};
    return spawn_run(&as_admin, res, err);
}
