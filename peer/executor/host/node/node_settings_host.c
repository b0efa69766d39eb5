/* A host requests the labels and taints of its settings, and reports what came of that. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "peer/base/text.h"
#include "peer/executor/host/node/node_settings.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/objects.h"
#include "protocol/base/mem.h"
#include "protocol/check/probe.h"

#define WAIT_S  90 /* from the request; in a new cluster, the master first has to become ready itself */
#define POLL_MS 250

static void add_labels(json_t *request, const char (*texts)[LABEL_TEXT_BYTES], size_t count, bool are_taints)
{
    json_auto_t *map = json_object();
    struct label label;

    for (size_t i = 0; i < count; i++)
        if (label_parse(texts[i], are_taints, &label, NULL) == 0)
            json_object_set_new(map, label.id, json_string(label.value));
    if (count)
        json_object_set(request, are_taints ? "taints" : "labels", map);
}

json_t *node_settings_request(const struct executor_config *cfg, const json_t *node, int64_t now_s)
{
    const char *present = apps_annotation(node, NODE_SETTINGS);
    bool is_marked = jpath_is(node, "metadata.labels." NODE_SETTINGS, "true");
    json_auto_t *request = json_object();

    add_labels(request, cfg->labels, cfg->label_count, false);
    add_labels(request, cfg->taints, cfg->taint_count, true);
    if (cfg->pods_on_masters != MASTER_PODS_AUTO)
        json_object_set_new(request, "pods", json_boolean(cfg->pods_on_masters == MASTER_PODS_YES));
    if (json_object_size(request) == 0 && !present[0] &&
        !jpath_find(jpath_at(node, "spec.taints"), "key", NODE_SETTINGS_TAINT))
        return NULL;
    cleanup_free char *text = json_dumps(request, JSON_COMPACT | JSON_SORT_KEYS);
    if (!text || (is_marked && strcmp(text, present) == 0))
        return NULL;
    const char *pending = TEXTF(NODE_SETTINGS_PENDING "%lld", (long long)now_s);
    return json_pack("{s:{s:{s:s}, s:{s:s, s:s}}}", "metadata", "labels", NODE_SETTINGS, "true",
                     "annotations", NODE_SETTINGS, text, NODE_SETTINGS_RESULT, pending);
}

/* 1: sent, 0: not needed. */
static int send_request(struct exec_ctx *ctx, const char *path, const json_t *node, struct err *err)
{
    json_auto_t *patch = node ? node_settings_request(ctx->cfg, node, time(NULL)) : NULL;
    int code = patch ? api_patch(ctx, API_QUICK | API_KUBELET, path, patch, err) : 0;

    return code ? code : patch != NULL;
}

bool node_settings_publish(struct exec_ctx *ctx, const char *name)
{
    const char *path = API_NODE(name);

    json_auto_t *node = api_read(ctx, path);
    int sent = send_request(ctx, path, node, NULL);
    if (sent > 0)
        exec_say(ctx, "prove", -1, "requested this Node's labels and taints from the master");
    return node && sent >= 0;
}

static bool is_pending(const json_t *node)
{
    return strncmp(apps_annotation(node, NODE_SETTINGS_RESULT), NODE_SETTINGS_PENDING,
                   strlen(NODE_SETTINGS_PENDING)) == 0;
}

static bool is_worth_waiting(const json_t *node)
{
    long long now_s = time(NULL);
    long long since_s =
        is_pending(node)
            ? strtoll(apps_annotation(node, NODE_SETTINGS_RESULT) + strlen(NODE_SETTINGS_PENDING), NULL, 10)
            : 0;

    return since_s <= now_s && since_s > now_s - WAIT_S;
}

static void add_warning(struct step_result *result, const char *detail, const char *next)
{
    probe_add(result, probe_finding(PROBE_NODE_SETTINGS, FINDING_WARN, detail, next));
}

void node_settings_check(struct exec_ctx *ctx, const char *name, json_t *node, struct step_result *result)
{
    json_auto_t *object = json_incref(node);
    const char *path = API_NODE(name);
    struct err why = {0};

    int sent = send_request(ctx, path, object, &why);
    for (bool is_stale = sent > 0;
         (is_stale || is_worth_waiting(object)) && exec_pause(ctx, POLL_MS, NULL) == 0; is_stale = false) {
        json_decref(object);
        object = api_read(ctx, path);
    }
    if (sent < 0)
        add_warning(result, why.text, "check whether an admission policy forbids changes of this Node");
    else if (is_pending(object))
        add_warning(result, "the master has not applied this host's labels and taints yet",
                    "on the master: `sudo kpeer why`");
    else if (apps_annotation(object, NODE_SETTINGS_RESULT)[0] &&
             strcmp(apps_annotation(object, NODE_SETTINGS_RESULT), NODE_SETTINGS_APPLIED) != 0)
        add_warning(
            result, apps_annotation(object, NODE_SETTINGS_RESULT),
            "change kpeer.yaml and run `sudo kpeer up`; or change the Node, and wait up to ten minutes");
}
