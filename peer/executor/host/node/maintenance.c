#include "peer/executor/host/node/maintenance.h"

#include <jansson.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/host/node/services.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/base/files.h"
#include "peer/executor/host/node/node_name.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

/* Both are in /run, because a reboot starts the kubelet, which registers its Node. */
#define OWN_STOP      "/run/kpeer-kubelet-stopped"
#define NODE_SEEN     "/run/kpeer-node" /* the Node's last resourceVersion, or DELETED */
#define DELETED       "deleted"
#define VERSION_BYTES 32
#define GONE_MS       10000 /* a kubelet that was just started has made its Node by then */

/* ---- the Node ---- */

static void read_seen(const struct exec_ctx *ctx, char seen[static VERSION_BYTES])
{
    cleanup_free char *text = files_text_up_to(ctx, NODE_SEEN, VERSION_BYTES);
    mem_clip_text(seen, VERSION_BYTES, text ? text : "");
}

static void put_note(const struct exec_ctx *ctx, const char *path, const char *text)
{
    if (!ctx->dry_run)
        (void)file_put_text(exec_at(ctx, path), text, 0600, NULL);
}

/* etcd keeps at least five minutes of history. A cluster that was rolled back does not have that version. */
static bool is_in_history(const struct exec_ctx *ctx, const char *name, const char *version)
{
    json_auto_t *list = api_read(
        ctx,
        TEXTF(API_NODES "?fieldSelector=metadata.name%%3D%s&resourceVersion=%s&resourceVersionMatch=Exact",
              name, version));
    return json_array_size(json_object_get(list, "items")) > 0;
}

void maintenance_note_node(const struct exec_ctx *ctx, const char *name, const json_t *node)
{
    char seen[VERSION_BYTES];
    read_seen(ctx, seen);
    if (node) {
        const char *version = jpath_text_or_null(node, "metadata.resourceVersion");
        if (version && strcmp(version, seen) != 0)
            put_note(ctx, NODE_SEEN, version);
    } else if (seen[0] && seen[strspn(seen, "0123456789")] == '\0' && is_in_history(ctx, name, seen)) {
        put_note(ctx, NODE_SEEN, DELETED);
    }
}

bool maintenance_node_is_deleted(const struct exec_ctx *ctx)
{
    char seen[VERSION_BYTES];
    read_seen(ctx, seen);
    return strcmp(seen, DELETED) == 0;
}

void maintenance_check_node(const struct exec_ctx *ctx)
{
    char name[STEP_NAME_BYTES];
    node_name_read(ctx, name);
    json_auto_t *node = NULL;
    struct exec_ctx copy = *ctx; /* a failed read is not the step's failure */
    int code = name[0] ? api_get(&copy, API_QUICK | API_KUBELET, API_NODE(name), &node, NULL) : 0;
    if (node || code == KPEER_ENOTFOUND)
        maintenance_note_node(ctx, name, node);
}

/* ---- units ---- */

static int refuse_unit(struct exec_ctx *ctx, const char *unit, struct err *err)
{
    enum service_state state = services_state(ctx, unit);
    if (state == SERVICE_STOPPED && strcmp(unit, "kubelet") == 0 && files_exists(ctx, OWN_STOP))
        return 0;
    if (state != SERVICE_STOPPED && state != SERVICE_DISABLED && state != SERVICE_MASKED)
        return 0;
    err_set(err, KPEER_ESTATE, "%s was %s on this host, and kpeer does not start it", unit,
            state == SERVICE_MASKED     ? "masked"
            : state == SERVICE_DISABLED ? "disabled"
                                        : "stopped");
    if (state == SERVICE_MASKED)
        return err_hint(err, "`sudo systemctl unmask %s && sudo systemctl enable --now %s`", HINT_WORD(unit),
                        HINT_WORD(unit));
    return err_hint(err, "`sudo systemctl %s %s`", state == SERVICE_DISABLED ? "enable --now" : "start",
                    HINT_WORD(unit));
}

static int refuse_kubelet(struct exec_ctx *ctx, struct err *err)
{
    int rc = refuse_unit(ctx, "kubelet", err);
    if (rc == 0 && maintenance_node_is_deleted(ctx))
        maintenance_check_node(ctx);
    if (rc != 0 || !maintenance_node_is_deleted(ctx))
        return rc;
    err_set(err, KPEER_ESTATE, "this host's Node was deleted, and kpeer does not register it again");
    return err_hint(err, "`sudo systemctl restart kubelet`");
}

int maintenance_admit(struct exec_ctx *ctx, enum step_kind kind, struct err *err)
{
    if (ctx->dry_run || !step_has(kind, STEP_STARTS_KUBELET))
        return 0;
    /* Such a step is needed to reach the API server at all, so nothing could show that the Node is back. */
    bool without_api = step_has(kind, STEP_RESTORES_API);
    int rc = without_api ? refuse_unit(ctx, "kubelet", err) : refuse_kubelet(ctx, err);
    if (rc == 0)
        rc = refuse_unit(ctx, services_runtime(ctx), err);
    if (rc == 0 && (kind == STEP_RESTORE || kind == STEP_REBUILD))
        maintenance_forget(ctx);
    return rc;
}

int maintenance_restart_kubelet(struct exec_ctx *ctx, struct err *err)
{
    struct err why = {0};
    if (refuse_kubelet(ctx, &why) == 0)
        return exec_systemctl(ctx, "restart", "kubelet", err);
    exec_say(ctx, "maintenance", -1, "%s; to end the maintenance: %s", why.text, why.hint);
    return 0;
}

void maintenance_own_stop(const struct exec_ctx *ctx, bool begins)
{
    if (begins)
        put_note(ctx, OWN_STOP, "");
    else if (!ctx->dry_run)
        (void)unlink(exec_at(ctx, OWN_STOP));
}

void maintenance_forget(const struct exec_ctx *ctx)
{
    maintenance_own_stop(ctx, false);
    if (!ctx->dry_run)
        (void)unlink(exec_at(ctx, NODE_SEEN));
}

/* A kubelet makes its Node when it starts, and never again. Its pods go on meanwhile. */
void node_gone(struct exec_ctx *ctx, const char *name, struct node_gone *gone)
{
    gone->since_ms = gone->since_ms ? gone->since_ms : clock_ms();
    if (gone->made_again || clock_ms() < gone->since_ms + GONE_MS || maintenance_node_is_deleted(ctx))
        return;
    gone->made_again = true;
    exec_say(ctx, "prove", -1, "the cluster has no Node %s: restarting the kubelet to register it", name);
    (void)maintenance_restart_kubelet(ctx, NULL); /* what comes of it is seen in any case */
}
