/*
 * Stops containers as the kubelet does. It records a container's hook and grace period in the container's
 * annotations, for when the pod is gone from the API (pkg/kubelet/kuberuntime/labels.go).
 */
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/executor/kubeadm/kubeadm.h"
#include "peer/executor/power/power.h"
#include "peer/executor/web.h"
#include "protocol/base/mem.h"

#define GRACE_NOTE    "io.kubernetes.pod.terminationGracePeriod"
#define HOOK_NOTE     "io.kubernetes.container.preStopHandler"
#define GRACE_S       30
#define GRACE_MIN_S   2 /* after the hook, as in the kubelet */
#define GRACE_MAX_S   600
#define PLANE_S       10 /* an API server whose etcd has lost its majority would use all of its time */
#define CALL_S        20
#define ARGUMENTS_MAX 64

enum stage { STAGE_PODS, STAGE_PLANE, STAGE_ETCD, STAGE_COUNT };

static enum stage stage_of(const json_t *container)
{
    static const char *const plane[] = {"kube-apiserver", "kube-controller-manager", "kube-scheduler"};
    const char *name = apps_name(container);

    if (strcmp(apps_text(container, "labels", "io.kubernetes.pod.namespace", NULL), "kube-system") != 0)
        return STAGE_PODS;
    for (size_t i = 0; i < COUNT_OF(plane); i++)
        if (strcmp(name, plane[i]) == 0)
            return STAGE_PLANE;
    return strcmp(name, "etcd") == 0 ? STAGE_ETCD : STAGE_PODS;
}

static long grace_of(const json_t *container)
{
    const char *text = apps_text(container, "annotations", GRACE_NOTE, NULL);
    long seconds = text[0] ? strtol(text, NULL, 10) : GRACE_S;
    long most = stage_of(container) == STAGE_PODS ? GRACE_MAX_S : PLANE_S;

    return seconds < GRACE_MIN_S ? GRACE_MIN_S : seconds < most ? seconds : most;
}

/* `words` follow the endpoint. `res` may be NULL. */
static int run_crictl(struct exec_ctx *ctx, const json_t *words, long seconds, struct spawn_result *res,
                      struct err *err)
{
    const char *argv[ARGUMENTS_MAX + 4] = {"crictl", "--runtime-endpoint", kubeadm_cri_socket(ctx)};
    const struct spawn_request request = {.program = exec_tool(ctx, TOOL_CRICTL),
                                          .argv = argv,
                                          .timeout_ms = (uint32_t)(seconds + CALL_S) * 1000};

    if (json_array_size(words) > ARGUMENTS_MAX)
        return err_set(err, KPEER_ELIMIT, "too many arguments");
    for (size_t i = 0; i < json_array_size(words); i++)
        argv[3 + i] = apps_text(json_array_get(words, i), NULL);
    return res ? spawn_check(&request, res, err) : spawn_do(&request, err);
}

static void call_http_hook(struct exec_ctx *ctx, const json_t *container, const json_t *get)
{
    json_auto_t *words = json_pack("[s,s]", "inspectp", apps_text(container, "podSandboxId", NULL));
    cleanup_result struct spawn_result res = {0};
    json_auto_t *sandbox =
        run_crictl(ctx, words, 0, &res, NULL) == 0 ? json_loadb(res.out, res.out_bytes, 0, NULL) : NULL;
    json_auto_t *ports =
        json_loads(apps_text(container, "annotations", "io.kubernetes.container.ports", NULL), 0, NULL);
    json_int_t port = json_integer_value(json_object_get(get, "port"));
    const char *host = apps_text(get, "host", NULL);
    struct web_answer answer;

    for (size_t i = 0; !port && i < json_array_size(ports); i++)
        if (json_equal(json_object_get(json_array_get(ports, i), "name"), json_object_get(get, "port")))
            port = json_integer_value(json_object_get(json_array_get(ports, i), "containerPort"));
    host = host[0] ? host : apps_text(sandbox, "status", "network", "ip", NULL);
    (void)web_get(host[0] ? host : "127.0.0.1", (uint16_t)port, apps_text(get, "path", NULL),
                  strcmp(apps_text(get, "scheme", NULL), "HTTPS") == 0 ? &(struct web_client){0} : NULL,
                  &answer, NULL);
    free(answer.body);
}

/* As in the kubelet, a hook that fails does not keep the container from being stopped. */
static void run_hook(struct exec_ctx *ctx, const json_t *container, long grace_s)
{
    json_auto_t *hook = json_loads(apps_text(container, "annotations", HOOK_NOTE, NULL), 0, NULL);
    json_t *command = json_object_get(json_object_get(hook, "exec"), "command");
    json_int_t sleep_s = json_integer_value(json_object_get(json_object_get(hook, "sleep"), "seconds"));
    json_auto_t *words = json_pack("[s,s,s,o,s]", "exec", "--sync", "--timeout", json_sprintf("%ld", grace_s),
                                   apps_text(container, "id", NULL));

    if (json_array_extend(words, command) == 0)
        (void)run_crictl(ctx, words, grace_s, NULL, NULL);
    else if (json_object_get(hook, "httpGet"))
        call_http_hook(ctx, container, json_object_get(hook, "httpGet"));
    else if (sleep_s > 0)
        (void)spawn_pause((uint32_t)(sleep_s < grace_s ? sleep_s : grace_s) * 1000, NULL);
}

static void stop_container(struct exec_ctx *ctx, const json_t *container)
{
    uint64_t began_ms = clock_ms();

    run_hook(ctx, container, grace_of(container));
    long left_s = grace_of(container) - (long)((clock_ms() - began_ms) / 1000);
    left_s = left_s > GRACE_MIN_S ? left_s : GRACE_MIN_S;
    json_auto_t *words = json_pack("[s,s,o,s]", "stop", "--timeout", json_sprintf("%ld", left_s),
                                   apps_text(container, "id", NULL));
    (void)run_crictl(ctx, words, left_s, NULL, NULL);
}

static void stop_stage(struct exec_ctx *ctx, const json_t *containers, enum stage stage)
{
    size_t running = 0;

    for (size_t i = 0; i < json_array_size(containers); i++) {
        const json_t *container = json_array_get(containers, i);

        if (stage_of(container) != stage)
            continue;
        pid_t child = fork();
        if (child <= 0)
            stop_container(ctx, container);
        if (child == 0)
            _exit(0);
        running += child > 0;
    }
    for (; running && !spawn_canceled(); running--) {
        exec_say(ctx, NULL, -1, "waiting for %zu containers to stop", running);
        (void)wait(NULL);
    }
}

static int list_containers(struct exec_ctx *ctx, json_t **out, struct err *err)
{
    json_auto_t *words = json_pack("[s,s,s]", "ps", "-o", "json");
    cleanup_result struct spawn_result res = {0};

    if (run_crictl(ctx, words, 0, &res, err) != 0)
        return err_wrap(err, "cannot list the containers");
    json_auto_t *listing = json_loadb(res.out, res.out_bytes, 0, NULL);
    *out = json_incref(json_object_get(listing, "containers"));
    return listing ? 0 : err_set(err, KPEER_EINVAL, "cannot read crictl's list of containers");
}

int power_stop_containers(struct exec_ctx *ctx, struct err *err)
{
    json_auto_t *before = NULL;
    json_auto_t *after = NULL;
    int rc = list_containers(ctx, &before, err);

    for (int stage = 0; rc == 0 && stage < STAGE_COUNT && !spawn_canceled(); stage++)
        stop_stage(ctx, before, (enum stage)stage);
    if (rc == 0)
        rc = list_containers(ctx, &after, err);
    if (rc != 0 || !json_array_size(after))
        return rc;
    err_set(err, KPEER_EIO, "cannot stop the pod %s",
            apps_text(json_array_get(after, 0), "labels", "io.kubernetes.pod.name", NULL));
    return err_hint(err, "on that host: `sudo crictl ps`; `sudo journalctl -u containerd`");
}
