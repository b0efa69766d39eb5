/*
 * Does at once what Kubernetes does 50 s and 350 s after a host's death, with the same writes.
 *
 * The node controller marks pods as not ready only if it changes the Node's condition itself, so that is done
 * here too. Pods are deleted here, because the taint controller ignores a toleration that is shortened after
 * it has scheduled the eviction. A short default toleration would also apply when the master is cut off.
 *
 * Nothing has to be undone: a kubelet that returns corrects the status of its Node and of its pods.
 */
#include "peer/executor/health/failover.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/health/dial.h"
#include "peer/executor/api/api.h"
#include "peer/executor/apps/apps.h"
#include "peer/executor/kube/manifest.h"
#include "peer/executor/kube/parse.h"
#include "protocol/base/mem.h"

#define KUBELET_PORT       10250
#define SILENCE_MS         1000
#define RECHECK_S          30
#define WATCH_S            2 /* while only the agent is gone, as at the start of a shutdown */
#define DEFAULT_TOLERATION 300
#define UNREACHABLE        "node.kubernetes.io/unreachable"
#define REASON             "HostLost"
#define MESSAGE            "kpeer: neither the agent nor the kubelet responds"
#define TIME_FORMAT        "%Y-%m-%dT%H:%M:%SZ"

struct hosts {
    struct apps_host *host;
    size_t count;
};

struct check {
    struct exec_ctx *ctx;
    struct hosts failed, alive;
    uint32_t again_s;
};

/* ---- is the host dead? ---- */

/* A kernel answers however busy the host is, with a refusal if the kubelet is stopped. */
static bool is_reachable(const struct apps_host *host)
{
    cleanup_fd int fd = dial_tcp(&(struct dial){DIAL_HOST, host->address, SILENCE_MS, 0}, KUBELET_PORT);

    return fd >= 0 || fd == -ECONNREFUSED;
}

static bool reaches_majority(const struct check *c)
{
    size_t needed = (c->failed.count + c->alive.count) / 2 + 1;

    for (size_t i = 0; needed && needed <= c->alive.count - i; i++)
        needed -= is_reachable(&c->alive.host[i]);
    return needed == 0;
}

/* The others are asked before and after, since this host's own link may fail or return in between. */
static bool is_dead(const struct check *c, const struct apps_host *host)
{
    return reaches_majority(c) && !is_reachable(host) && reaches_majority(c);
}

/* ---- what Kubernetes has ---- */

static bool is_ready(const json_t *object, const char *status)
{
    return strcmp(apps_text(parse_find_condition(object, "Ready"), "status", NULL), status) == 0;
}

static time_t unknown_for_s(const json_t *node)
{
    struct tm since = {0};

    return is_ready(node, "Unknown") &&
                   strptime(apps_text(parse_find_condition(node, "Ready"), "lastTransitionTime", NULL),
                            TIME_FORMAT, &since)
               ? time(NULL) - timegm(&since)
               : 0;
}

/* A StatefulSet replaces a pod only after its kubelet has confirmed the deletion. */
static bool gets_replacement(const json_t *pod)
{
    const json_t *owners = json_object_get(json_object_get(pod, "metadata"), "ownerReferences");

    for (size_t i = 0; i < json_array_size(owners); i++) {
        const json_t *owner = json_array_get(owners, i);

        if (json_is_true(json_object_get(owner, "controller")))
            return apps_is_kind(owner, "ReplicaSet") || apps_is_kind(owner, "ReplicationController") ||
                   apps_is_kind(owner, "Job");
    }
    return false;
}

/* As in the taint controller, the first toleration that matches counts. */
static bool has_default_toleration(const json_t *pod)
{
    const json_t *tolerations = json_object_get(json_object_get(pod, "spec"), "tolerations");

    for (size_t i = 0; i < json_array_size(tolerations); i++) {
        const json_t *each = json_array_get(tolerations, i);
        const char *key = apps_text(each, "key", NULL), *effect = apps_text(each, "effect", NULL);

        if ((!key[0] || strcmp(key, UNREACHABLE) == 0) && (!effect[0] || strcmp(effect, "NoExecute") == 0))
            return json_integer_value(json_object_get(each, "tolerationSeconds")) == DEFAULT_TOLERATION;
    }
    return false;
}

bool failover_may_evict(const json_t *pod)
{
    const char *phase = apps_text(pod, "status", "phase", NULL);

    return !apps_text(pod, "metadata", "deletionTimestamp", NULL)[0] && strcmp(phase, "Succeeded") != 0 &&
           strcmp(phase, "Failed") != 0 && gets_replacement(pod) && has_default_toleration(pod);
}

static int is_eviction_on(const struct exec_ctx *ctx, bool *on, struct err *err)
{
    json_auto_t *marker = NULL;
    struct err why = {0};

    *on = ctx->cfg->failover == FAILOVER_ON;
    if (*on)
        return 0;
    int rc = api_get(ctx, true, "/api/v1/namespaces/kube-system/configmaps/" FAILOVER_MARKER, &marker, &why);
    *on = rc == 0;
    return rc == 0 || rc == KPEER_ENOTFOUND ? 0 : err_set(err, rc, "%s", why.text);
}

/* ---- writes ---- */

/* The UID keeps the patch from a later object of the same name. */
static int set_condition(const struct exec_ctx *ctx, const json_t *object, const char *type,
                         const char *status, struct err *err)
{
    const char *space = apps_text(object, "metadata", "namespace", NULL);
    char now[32];
    struct web_answer answer;
    struct tm utc;

    strftime(now, sizeof now, TIME_FORMAT, gmtime_r(&(time_t){time(NULL)}, &utc));
    const char *path = TEXTF("/api/v1/%s%s%s/%s/status", space[0] ? "namespaces/" : "nodes", space,
                             space[0] ? "/pods" : "", apps_text(object, "metadata", "name", NULL));
    json_auto_t *patch =
        json_pack("{s:{s:s},s:{s:[{s:s,s:s,s:s,s:s,s:s}]}}", "metadata", "uid",
                  apps_text(object, "metadata", "uid", NULL), "status", "conditions", "type", type, "status",
                  status, "reason", REASON, "message", MESSAGE, "lastTransitionTime", now);
    cleanup_free char *text = json_dumps(patch, JSON_COMPACT);
    if (!text)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    const struct web_request request = {
        .path = path, .patch = text, .patch_type = "application/strategic-merge-patch+json"};
    int rc = api_send_as_admin(ctx, request, &answer, err);
    free(answer.body);
    return rc == 0 && answer.status != 200 && answer.status != 404
               ? err_set(err, KPEER_EIO, "the API server rejects a change of %s (%d)", path, answer.status)
               : rc;
}

static int set_conditions(const struct exec_ctx *ctx, const json_t *pods, const char *type,
                          const char *status, struct err *err)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < json_array_size(pods); i++)
        rc = set_condition(ctx, json_array_get(pods, i), type, status, err);
    return rc;
}

/* A Job's failure policy can tell such a pod from one that has failed by DisruptionTarget. */
static int evict_pods(struct exec_ctx *ctx, const json_t *pods, struct err *err)
{
    static const char *const argv[] = {"delete", "-f", "-", "--ignore-not-found", "--wait=false", NULL};
    json_t *items = json_array();
    json_auto_t *list = json_pack("{s:s,s:s,s:o}", "apiVersion", "v1", "kind", "List", "items", items);
    int rc = set_conditions(ctx, pods, "DisruptionTarget", "True", err);

    for (size_t i = 0; list && i < json_array_size(pods); i++) {
        const json_t *pod = json_array_get(pods, i);

        json_array_append_new(items, json_pack("{s:s,s:s,s:{s:s,s:s}}", "apiVersion", "v1", "kind", "Pod",
                                               "metadata", "name", apps_text(pod, "metadata", "name", NULL),
                                               "namespace", apps_text(pod, "metadata", "namespace", NULL)));
    }
    return rc ? rc : apps_write(ctx, argv, list, err);
}

/* ---- one host ---- */

static int find_pods(struct check *c, const char *node, json_t *ready, json_t *movable, struct err *err)
{
    json_auto_t *pods = json_array();
    bool evicts = false;

    const char *path = TEXTF("/api/v1/pods?fieldSelector=spec.nodeName%%3D%s", node);
    int rc = is_eviction_on(c->ctx, &evicts, err);
    if (rc == 0)
        rc = api_list(c->ctx, &(struct api_list){path, "Pod", .once = true}, pods, err);
    for (size_t i = 0; i < json_array_size(pods); i++) {
        json_t *pod = json_array_get(pods, i);

        if (is_ready(pod, "True"))
            json_array_append(ready, pod);
        if (evicts && failover_may_evict(pod))
            json_array_append(movable, pod);
    }
    return rc;
}

static int fail_over(struct check *c, const struct apps_host *host, const json_t *node, struct err *err)
{
    json_auto_t *ready = json_array(), *movable = json_array();
    bool is_reported = is_ready(node, "Unknown");
    int rc = find_pods(c, host->name, ready, movable, err);
    time_t left_s = (time_t)(c->ctx->cfg->failover_delay_ms / 1000) - unknown_for_s(node);
    bool is_due = is_reported && left_s <= 0 && json_array_size(movable);

    if (rc != 0)
        return rc;
    if ((!is_reported || is_due || json_array_size(ready)) && !is_dead(c, host))
        return 0;
    if (json_array_size(movable) && !is_due && left_s < (time_t)c->again_s)
        c->again_s = left_s > 1 ? (uint32_t)left_s : 1;
    rc = set_conditions(c->ctx, ready, "Ready", "False", err);
    if (rc == 0 && !is_reported) {
        exec_say(c->ctx, NULL, -1, "%s is down: its pods no longer get traffic", host->name);
        rc = set_condition(c->ctx, node, "Ready", "Unknown", err);
    }
    if (rc == 0 && is_due) {
        exec_say(c->ctx, NULL, -1, "evicting %zu pods from %s", json_array_size(movable), host->name);
        rc = evict_pods(c->ctx, movable, err);
    }
    return rc;
}

static int check_host(struct check *c, const struct apps_host *host, struct err *err)
{
    json_auto_t *node = NULL;
    struct err why = {0};

    const char *path = TEXTF("/api/v1/nodes/%s", host->name);
    int rc = api_get(c->ctx, true, path, &node, &why);
    if (rc == KPEER_ENOTFOUND)
        return 0;
    if (rc == 0 && !is_ready(node, "Unknown") && is_reachable(host))
        c->again_s = c->again_s < WATCH_S ? c->again_s : WATCH_S;
    else if (rc == 0)
        rc = fail_over(c, host, node, &why);
    return rc ? err_set(err, rc, "cannot report %s as down: %s", host->name, why.text) : 0;
}

static int read_hosts(struct pack_reader *r, struct hosts *out, struct err *err)
{
    uint32_t count = pack_array(r, 0, UINT16_MAX);

    out->host = calloc(count + 1, sizeof *out->host);
    if (!out->host)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    for (out->count = 0; out->count < count; out->count++)
        apps_read_host(r, &out->host[out->count]);
    return 0;
}

static int read_step(struct check *c, const struct step *step, struct err *err)
{
    struct pack_reader r;
    int rc = pack_open(&r, step->blob, step->blob_bytes, 3, err);

    if (rc != 0)
        return rc;
    pack_array(&r, 2, 2);
    rc = read_hosts(&r, &c->failed, err);
    if (rc == 0)
        rc = read_hosts(&r, &c->alive, err);
    return rc ? rc : pack_close(&r, err);
}

int failover_check(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    struct check c = {.ctx = ctx, .again_s = RECHECK_S};

    if (ctx->dry_run || ctx->cfg->failover == FAILOVER_OFF)
        return 0;
    int rc = read_step(&c, step, err);
    for (size_t i = 0; rc == 0 && c.alive.count > c.failed.count && i < c.failed.count; i++)
        rc = check_host(&c, &c.failed.host[i], err);
    result->renew_s = c.again_s;
    free(c.failed.host);
    free(c.alive.host);
    return rc;
}
