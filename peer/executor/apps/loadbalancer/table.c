/* Which floating addresses the cluster has. A host's copy is in /run: it outlives the agent and the API
 * server, but not kube-proxy's rules. */
#include <stdio.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/executor/apps/loadbalancer/filtering.h"
#include "peer/executor/apps/loadbalancer/floating.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "protocol/base/mem.h"

#define WATCHED PROBE_PATH "/services?fieldSelector=metadata.name%3D" FLOATING_NAME
#define COPY    FLOATING_DIR "/table.json"
#define MASTER_PREFIX                                                                                        \
    "settings.kpeer/" /* and a master's name: "VIRTUAL_IP POOL" as it has published them                     \
                       */
#define RETRY_MS 1000

struct follower {
    struct exec_ctx *ctx;
    const char *node_name;
    bool is_empty;
    bool has_published;
};

static bool has_addresses(const json_t *annotations)
{
    return jpath_text(annotations, FLOATING_VIRTUAL_IP)[0] || jpath_text(annotations, FLOATING_POOL)[0];
}

bool floating_is_published(const struct exec_ctx *ctx, bool may_ask_api)
{
    json_auto_t *object = !may_ask_api || files_exists(ctx, COPY) ? NULL : api_read(ctx, FLOATING_PATH);

    return files_exists(ctx, COPY) || has_addresses(jpath_at(object, "metadata.annotations"));
}

json_t *floating_read_copy(const struct exec_ctx *ctx)
{
    return json_load_file(exec_at(ctx, COPY), 0, NULL);
}

int floating_annotate(struct exec_ctx *ctx, json_t *annotations, struct err *err)
{
    json_auto_t *patch = json_pack("{s:{s:O}}", "metadata", "annotations", annotations);

    return api_patch(ctx, API_QUICK, FLOATING_PATH, patch, err);
}

/* The latest change on any master counts. A master withdraws only what it has published itself. */
static void change_setting(const json_t *annotations, const char *key, const char *before, const char *now,
                           json_t *changes)
{
    const char *published = jpath_text(annotations, key);

    if (now[0] && strcmp(now, published) != 0 && (!published[0] || strcmp(now, before) != 0))
        json_object_set_new(changes, key, json_string(now));
    else if (!now[0] && before[0] && strcmp(before, published) == 0)
        json_object_set_new(changes, key, json_null());
}

json_t *floating_changes(const json_t *annotations, const char *node_name, const char *virtual_ip,
                         const char *pool)
{
    char key[sizeof MASTER_PREFIX + STEP_NAME_BYTES];
    char before[ADDRESS_TEXT_BYTES + IPSET_TEXT_BYTES];
    char now[sizeof before] = "";
    json_t *changes = json_object();

    snprintf(key, sizeof key, MASTER_PREFIX "%s", node_name);
    mem_clip_text(before, sizeof before, jpath_text(annotations, key));
    if (virtual_ip[0] || pool[0])
        snprintf(now, sizeof now, "%s %s", virtual_ip, pool);
    if (strcmp(before, now) != 0)
        json_object_set_new(changes, key, now[0] ? json_string(now) : json_null());
    char *pool_before = before + strcspn(before, " ");
    if (pool_before[0])
        *pool_before++ = '\0';
    change_setting(annotations, FLOATING_VIRTUAL_IP, before, virtual_ip, changes);
    change_setting(annotations, FLOATING_POOL, pool_before, pool, changes);
    return changes;
}

/* Updates `*object`, which is NULL while it does not exist. */
static int publish_settings(const struct follower *f, json_t **object)
{
    const struct executor_config *cfg = f->ctx->cfg;
    char pool[IPSET_TEXT_BYTES] = "";

    for (size_t i = 0; i < cfg->pool_count; i++)
        snprintf(pool + strlen(pool), sizeof pool - strlen(pool), "%s%s", i ? "," : "", cfg->pool[i]);
    json_auto_t *changes =
        floating_changes(jpath_at(*object, "metadata.annotations"), f->node_name, cfg->virtual_ip, pool);
    json_auto_t *empty = json_pack("{s:s,s:s,s:{s:s},s:{s:s}}", "apiVersion", "v1", "kind", "Service",
                                   "metadata", "name", FLOATING_NAME, "spec", "clusterIP", "None");
    if (!json_object_size(changes))
        return 0;
    int rc = *object ? 0 : api_apply(f->ctx, API_QUICK, FLOATING_PATH, empty, NULL);
    if (rc == 0)
        rc = floating_annotate(f->ctx, changes, NULL);
    json_decref(*object);
    *object = NULL;
    return rc ? rc : api_get(f->ctx, API_QUICK | API_KUBELET, FLOATING_PATH, object, NULL);
}

static int write_copy(const struct exec_ctx *ctx, const json_t *annotations)
{
    cleanup_free char *text = json_dumps(annotations, JSON_COMPACT);
    int rc = text ? file_make_dirs(exec_at(ctx, FLOATING_DIR), 0700, NULL) : KPEER_ENOMEM;

    return rc ? rc : files_put(ctx, COPY, text, 0600, NULL);
}

static bool refresh_copy(void *arg, bool changed)
{
    struct follower *f = arg;
    json_auto_t *object = NULL;
    bool is_master = files_exists(f->ctx, KUBE_ADMIN);

    if (!changed && is_master == f->has_published)
        return !spawn_canceled();
    int rc = api_get(f->ctx, API_QUICK | API_KUBELET, FLOATING_PATH, &object, NULL);
    if (rc != 0 && rc != KPEER_ENOTFOUND)
        return false;
    if (is_master && publish_settings(f, &object) != 0)
        return false;
    f->has_published = is_master;
    filtering_note_pool(f->ctx, jpath_text(object, "metadata.annotations." FLOATING_POOL));
    f->is_empty = !has_addresses(jpath_at(object, "metadata.annotations"));
    if (f->is_empty)
        (void)file_remove(exec_at(f->ctx, COPY), NULL);
    return !f->is_empty && write_copy(f->ctx, jpath_at(object, "metadata.annotations")) == 0;
}

void floating_follow(struct exec_ctx *ctx, const char *node_name)
{
    struct follower f = {.ctx = ctx, .node_name = node_name};

    do
        api_follow(ctx, WATCHED, refresh_copy, &f);
    while (!f.is_empty && spawn_pause(RETRY_MS, NULL) == 0);
}
