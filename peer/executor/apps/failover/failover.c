/* Which hosts are dead and which are back, and the taint on their Nodes. */
#include "peer/executor/apps/failover/failover.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/base/system/dial.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/objects.h"
#include "peer/executor/kube/parse.h"
#include "protocol/wire/apps.h"

#define SILENCE_S 1 /* the time that it takes to find the kubelet's port silent */
/* Seconds until the next check. */
#define REPLACING_S 1 /* a replacement is starting, and the old pod still gets its share of the traffic */
#define WATCH_S     2 /* Kubernetes has not noticed yet */
#define RECHECK_S   30

struct hosts {
    struct apps_host *host;
    size_t count;
};

struct check {
    struct exec_ctx *ctx;
    struct hosts failed, alive;
    uint32_t majority_s; /* for so long this master has acted and had a majority */
    json_t *nodes;
    uint32_t again_s;
};

static void check_again(struct check *c, time_t after_s)
{
    if (!c->again_s || after_s < (time_t)c->again_s)
        c->again_s = (uint32_t)after_s;
}

/* ---- is the host dead? ---- */

static bool reaches_majority(const struct check *c)
{
    size_t needed = (c->failed.count + c->alive.count) / 2 + 1;

    for (size_t i = 0; needed && needed <= c->alive.count - i; i++)
        needed -= dial_kubelet(c->alive.host[i].address, SILENCE_S * 1000) != KUBELET_SILENT;
    return needed == 0;
}

static const struct apps_host *find_host(const struct hosts *hosts, const json_t *node)
{
    for (size_t i = 0; i < hosts->count; i++)
        if (strcmp(hosts->host[i].name, apps_name(node)) == 0)
            return &hosts->host[i];
    return NULL;
}

/* ---- the taint ---- */

static const json_t *find_taint(const json_t *node)
{
    return jpath_find(jpath_at(node, "spec.taints"), "key", FAILOVER_TAINT);
}

static time_t tainted_for_s(const json_t *node)
{
    return parse_age(jpath_text(find_taint(node), "timeAdded"), time(NULL));
}

/* Taints are replaced as a whole, so the patch applies only to the version that was read. */
static int set_taint(struct exec_ctx *ctx, const char *name, bool is_tainted, struct err *err)
{
    const char *path = API_NODE(name);
    json_auto_t *node = NULL;
    int rc = api_get(ctx, API_QUICK | API_OPTIONAL, path, &node, err);

    if (!node)
        return rc;
    const json_t *old = jpath_at(node, "spec.taints"), *own = find_taint(node);
    json_t *taints = json_array();
    json_each (item, old)
        if (item != own)
            json_array_append(taints, item);
    if (is_tainted)
        json_array_append_new(taints, json_pack("{s:s,s:s,s:o}", "key", FAILOVER_TAINT, "effect",
                                                "NoSchedule", "timeAdded", apps_now()));
    json_auto_t *patch = json_pack("{s:{s:s},s:{s:o}}", "metadata", "resourceVersion",
                                   jpath_text(node, "metadata.resourceVersion"), "spec", "taints", taints);
    return api_patch(ctx, API_QUICK, path, patch, err);
}

/* ---- one Node ---- */

static int move_pods(struct check *c, const json_t *node, struct failover_pods *pods, struct err *err)
{
    json_auto_t *others = json_array(), *endpoints = json_array();
    int rc = api_list(c->ctx, API_ONCE, "/api/v1/endpoints", endpoints, err);

    json_each (other, c->nodes)
        if (parse_has_condition(other, "Ready", "True") && !find_host(&c->failed, other))
            json_array_append(others, other);
    return rc ? rc : failover_pods_move(c->ctx, &(struct failover_view){node, others, endpoints}, pods, err);
}

/* The delay starts again after this master has been cut off, when the others return one by one. */
static int fail_over(struct check *c, const json_t *node, struct err *err)
{
    time_t silent_s = tainted_for_s(node) + SILENCE_S;
    time_t dead_s = silent_s < (time_t)c->majority_s ? silent_s : (time_t)c->majority_s;
    time_t left_s = (time_t)(c->ctx->cfg->failover_delay_ms / 1000) - dead_s;
    struct failover_pods pods = {.may_replace = left_s <= 0};
    int rc = 0;

    if (!find_taint(node) || !json_object_get(find_taint(node), "timeAdded")) {
        exec_say(c->ctx, NULL, -1, "%s is down: Services use their pods on other hosts", apps_name(node));
        rc = set_taint(c->ctx, apps_name(node), true, err);
    }
    if (rc == 0)
        rc = move_pods(c, node, &pods, err);
    if (pods.has_movable && left_s > 0)
        check_again(c, left_s > SILENCE_S ? left_s - SILENCE_S : 1);
    if (pods.is_waiting && parse_has_condition(node, "Ready", "True"))
        check_again(c, REPLACING_S);
    return rc;
}

static int fail_back(struct check *c, const json_t *node, struct err *err)
{
    exec_say(c->ctx, NULL, -1, "%s is back", apps_name(node));
    int rc = failover_pods_restore(c->ctx, apps_name(node), err);

    return rc ? rc : set_taint(c->ctx, apps_name(node), false, err);
}

/* The majority is asked before and after, since this host's own link may fail or return in between. A host
 * that is booting keeps its taint until its kubelet listens, or until Kubernetes' own taints apply. */
static int check_node(struct check *c, const json_t *node, struct err *err)
{
    const struct apps_host *failed = find_host(&c->failed, node);
    const struct apps_host *host = failed ? failed : find_host(&c->alive, node);
    bool is_on = c->ctx->cfg->failover != FAILOVER_OFF;
    bool is_ready = parse_has_condition(node, "Ready", "True");

    if (!find_taint(node) && !(failed && is_on))
        return 0;
    if (!host || !is_on)
        return fail_back(c, node, err);
    bool had_majority = failed && reaches_majority(c);
    enum kubelet_port port =
        had_majority || find_taint(node) ? dial_kubelet(host->address, SILENCE_S * 1000) : KUBELET_SILENT;
    bool is_booting = port == KUBELET_CLOSED && is_ready;
    if (failed || is_booting)
        check_again(c, is_ready ? WATCH_S : RECHECK_S);
    if (failed && port == KUBELET_SILENT)
        return had_majority && reaches_majority(c) ? fail_over(c, node, err) : 0;
    return find_taint(node) && !is_booting ? fail_back(c, node, err) : 0;
}

/* ---- the step ---- */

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
    pack_array(&r, 3, 3);
    rc = read_hosts(&r, &c->failed, err);
    if (rc == 0)
        rc = read_hosts(&r, &c->alive, err);
    c->majority_s = (uint32_t)pack_uint(&r, UINT32_MAX);
    return rc ? rc : pack_close(&r, err);
}

int failover_check(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    json_auto_t *nodes = json_array();
    struct check c = {.ctx = ctx, .nodes = nodes};

    if (ctx->dry_run)
        return 0;
    int rc = read_step(&c, step, err);
    if (rc == 0)
        rc = api_list(ctx, API_ONCE, API_NODES, nodes, err);
    json_each (node, nodes) {
        struct err why = {0};
        int code = check_node(&c, node, &why);

        if (code != 0 && rc == 0)
            rc = err_set(err, code, "failover of %s: %s", apps_name(node), why.text);
    }
    result->repeat.again_s = c.again_s;
    free(c.failed.host);
    free(c.alive.host);
    return rc;
}
