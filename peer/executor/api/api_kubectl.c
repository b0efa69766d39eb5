/* Requests through kubectl. */
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/api/api.h"
#include "peer/executor/kubeadm/kubeadm.h"

#define ARGS_MAX 24
/* Not this host's address: where that is the cluster's endpoint, it may lead to another master (way.h). */
#define OWN_SERVER "--server=https://127.0.0.1:6443"

static const char *find_kubeconfig(const struct exec_ctx *ctx)
{
    if (ctx->kubeconfig)
        return ctx->kubeconfig;
    return exec_at(ctx, files_exists(ctx, KUBE_ADMIN) ? KUBE_ADMIN : KUBE_KUBELET);
}

static int run_kubectl_at(struct exec_ctx *ctx, const struct api_call *call, bool loopback,
                          struct spawn_result *res, struct err *err)
{
    const char *const own[] = {"--cache-dir", exec_at(ctx, API_CACHE), OWN_SERVER,
                               "--tls-server-name=kubernetes"};
    const size_t added = loopback ? 4 : 2;
    const char *argv[ARGS_MAX + 6] = {""};
    size_t flags = 0; /* what follows "--" is a command for a container */
    for (size_t n = 0; call->argv[n]; n++) {
        if (n == ARGS_MAX)
            return err_set(err, KPEER_ELIMIT, "too many arguments for kubectl");
        flags += flags == n && strcmp(call->argv[n], "--") != 0;
        argv[1 + n + (n < flags ? 0 : added)] = call->argv[n];
    }
    memcpy(argv + 1 + flags, own, added * sizeof own[0]);
    const struct exec_run run = {
        .tool = TOOL_KUBECTL,
        .argv = argv,
        .input = call->input,
        .input_bytes = call->input ? strlen(call->input) : 0,
        .kubeconfig = find_kubeconfig(ctx),
        .timeout_ms = call->timeout_ms,
        .quiet = !call->progress,
    };
    int rc = exec_run(ctx, &run, res, err);
    if (rc != 0)
        return rc;
    if (res->truncated)
        return err_set(err, KPEER_ELIMIT, "the output of kubectl %s is longer than %d bytes", argv[1],
                       SPAWN_KEEP_BYTES);
    /* kubectl exits with 0 when the request that cordons or uncordons a Node fails, in a drain too. */
    const char *unable = strstr(res->errout, "error: unable to uncordon node");
    unable = unable ? unable : strstr(res->errout, "error: unable to cordon node");
    return unable ? err_set(err, KPEER_EIO, "%.*s", (int)strcspn(unable, "\n"), unable) : 0;
}

static int run_kubectl(struct exec_ctx *ctx, const void *arg, struct spawn_result *res, struct err *err)
{
    const struct api_call *call = arg;
    int rc = run_kubectl_at(ctx, call, call->loopback, res, err);
    if (!call->loopback || rc != KPEER_EIO || api_classify(res->errout, NULL) != API_UNAVAILABLE)
        return rc;
    spawn_result_fini(res);
    return run_kubectl_at(ctx, call, false, res, err);
}

int api_call(struct exec_ctx *ctx, const struct api_call *call, struct spawn_result *res, struct err *err)
{
    cleanup_text char *text = call->object ? json_dumps(call->object, JSON_COMPACT) : NULL;
    struct api_call with_text = *call;
    struct api_retry how = {
        .attempt = run_kubectl, .arg = &with_text, .once = call->once, .limit_ms = call->limit_ms};
    if (call->object && !text)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    with_text.input = text ? text : call->input;
    if (strcmp(call->argv[0], "create") == 0)
        how.done = API_EXISTS;
    if (strcmp(call->argv[0], "delete") == 0)
        how.done = API_NOT_FOUND;
    return api_retry(ctx, &how, res, err);
}

int api_request(struct exec_ctx *ctx, const char *const *argv, uint32_t timeout_ms, struct spawn_result *res,
                struct err *err)
{
    return api_call(ctx, &(struct api_call){.argv = argv, .timeout_ms = timeout_ms}, res, err);
}

int api_request_once(struct exec_ctx *ctx, const char *const *argv, uint32_t timeout_ms,
                     struct spawn_result *res, struct err *err)
{
    return api_call(ctx, &(struct api_call){.argv = argv, .timeout_ms = timeout_ms, .once = true}, res, err);
}

int api_check_ready(struct exec_ctx *ctx, const char *own_address, uint32_t timeout_ms, struct err *err)
{
    const char *name = TEXTF("--tls-server-name=%s", own_address ? own_address : "");
    const char *const argv[] = {"get", "--raw", "/readyz", own_address ? OWN_SERVER : NULL, name, NULL};
    return api_request_once(ctx, argv, timeout_ms, NULL, err);
}

int api_capture(const struct spawn_request *request, struct spawn_result *res, struct err *err)
{
    struct spawn_request as_admin = *request;
    as_admin.kubeconfig = KUBE_ADMIN;
    as_admin.env = (const char *const[]){"KUBERC=off", NULL};
    return spawn_run(&as_admin, res, err);
}
