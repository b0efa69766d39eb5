/* A worker becomes the control plane of its own cluster: the lost master's authorities and data come out of a
 * backup, kubeadm makes the rest. Its pods and those of the other workers go on meanwhile. */
#include <string.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/backup/etcd/restore.h"
#include "peer/executor/host/etcd/etcd.h"
#include "peer/executor/cluster/controlplane/mastership.h"
#include "peer/executor/cluster/archive/parts.h"
#include "peer/executor/cluster/controlplane/plane.h"
#include "peer/executor/cluster/controlplane/role.h"
#include "peer/executor/cluster/controlplane/way.h"
#include "peer/executor/base/system/dial.h"
#include "peer/executor/base/system/unit_command.h"
#include "peer/executor/cluster/kube.h"
#include "peer/executor/host/node/original.h"
#include "peer/executor/host/kubeadm/config/custom.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/api/workload.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/base/files.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/apps/storage/volumes.h"
#include "peer/executor/apps/users/users.h"
#include "protocol/base/kubernetes.h"
#include "protocol/base/mem.h"
#include "protocol/formation/record.h"

#define KUBELET_MS 2000

/* How far a restore has come, for one that a power cut ended: what is half done is taken back, and what was
 * done is answered once more. It says which one: a later restore is another matter. */
static const char done[] = "done";

#define MARK_BYTES             64
#define MARK_TEXT(word, which) TEXTF("%s %.32s %u\n", word, (which)->cluster_id, (which)->row)

static int set_mark(const struct restore *r, const char *word, struct err *err)
{
    const char *text = MARK_TEXT(word, &r->next);
    return file_put_text(FILES_STATE(r->ctx, PLANE_RESTORE_MARK), text, 0600, err);
}

static bool is_done(const struct restore *r)
{
    cleanup_free char *mark = file_text(FILES_STATE(r->ctx, PLANE_RESTORE_MARK), MARK_BYTES);
    return mark && strcmp(mark, MARK_TEXT(done, &r->next)) == 0 && plane_is_whole(r->ctx);
}

/* ---- what is changed, and taken back where it fails ---- */

static void take_back(struct exec_ctx *ctx)
{
    (void)plane_take_away(ctx, NULL);
    way_clear(ctx);
    exec_say(ctx, "restore", -1, "removing the incomplete control plane from this host");
}

static int open_backup(struct restore *r, struct err *err)
{
    return plane_open_backup(r->ctx, r->step, &r->record, &r->parts, &r->document, err);
}

/* What the API server needs comes first: it starts while the rest is made. */
static const struct plane_phase first_phases[] = {{"certs", "all", NULL}, {"etcd", "local", NULL}};
static const struct plane_phase api_phase = {"control-plane", "apiserver", NULL};
static const struct plane_phase other_phases[] = {{"kubeconfig", "admin", NULL},
                                                  {"kubeconfig", "controller-manager", NULL},
                                                  {"kubeconfig", "scheduler", NULL},
                                                  {"control-plane", "controller-manager", NULL}};
/* The scheduler binds claims, so it starts only when the backup's unused volumes are withdrawn. */
static const struct plane_phase scheduler_phase = {"control-plane", "scheduler", NULL};

static int run_phases(struct restore *r, const struct plane_phase *phases, size_t count, struct err *err)
{
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = plane_phase(r->ctx, &phases[i], "restore", r->document, err);
    return rc;
}

/* Who may do what, where the backup is older than the kubeadm at hand. From 1.29 on administrators have their
 * right by a binding, which kubeadm makes with super-admin.conf as it uploads its configuration. */
static int renew_rights(struct restore *r, struct err *err)
{
    static const struct plane_phase super = {"kubeconfig", "super-admin", NULL},
                                    upload = {"upload-config", "kubeadm", NULL};
    struct kubeadm k;
    int rc = kubeadm_at_hand(r->ctx, &k, err);
    const struct kubernetes *rules = rc ? NULL : kubernetes_of(k.version);
    if (rules && rules->bound_admins)
        rc = run_phases(r, &super, 1, err);
    if (rc == 0)
        rc = run_phases(r, &upload, 1, err);
    if (rc == 0)
        plane_bind_kubelet_client(r->ctx);
    return rc;
}

/* A host that was a master at the backup may be a running worker by now. If its Node were deleted, the new
 * Node would get another pod range, and a later host the one that its pods still use. */
static void remove_former_master(const struct restore *r, const json_t *node)
{
    const char *name = jpath_text(node, "metadata.name");
    const json_t *internal = jpath_find(jpath_at(node, "status.addresses"), "type", "InternalIP");
    const char *address = jpath_text(internal, "address");
    bool is_elsewhere = address[0] && strcmp(address, r->step->address) != 0;

    if (is_elsewhere && dial_kubelet(address, KUBELET_MS) == KUBELET_OPEN)
        (void)role_unmark(r->ctx, name, NULL);
    else
        (void)api_delete(r->ctx, API_RETRY, API_NODE(name), NULL);
}

void restore_remove_masters(const struct restore *r)
{
    json_auto_t *masters = json_array();
    (void)role_list_masters(r->ctx, masters, NULL);
    json_each (node, masters)
        if (!jpath_is(node, "metadata.name", r->step->node_name))
            remove_former_master(r, node);
}

/* What only the cluster itself can be told once it answers. The Node of the lost master goes before this one
 * is marked, as the only one with the label. It has the label already if it was a master at the backup. */
static int settle_in(struct restore *r, struct err *err)
{
    static const struct plane_phase last = {"mark-control-plane", NULL, NULL};
    int rc = renew_rights(r, err);
    if (rc)
        return rc;
    restore_remove_masters(r);
    return run_phases(r, &last, 1, err);
}

/* Where revisions begin anew, whoever watches waits for ones that come much later: these are started anew. */
void restore_restart_watchers(struct exec_ctx *ctx)
{
    static const char *const paths[] = {API_SYSTEM_APPS "/daemonsets", API_SYSTEM_APPS "/deployments"};
    for (size_t k = 0; k < COUNT_OF(paths); k++) {
        json_auto_t *items = json_array();
        (void)api_list(ctx, API_RETRY, paths[k], items, NULL);
        json_each (item, items) {
            const char *name = jpath_text(item, "metadata.name");
            (void)workload_restart(ctx, TEXTF("%s/%s", paths[k], name), NULL);
        }
    }
}

/* A worker's Node follows a new address only through the API, and never on a host that may be a copy. */
static bool has_moved(const struct restore *r)
{
    struct unit_command kubelet;

    unit_command_kubelet(r->ctx, &kubelet);
    const char *address = unit_command_value(&kubelet, "--node-ip").text;
    return address && strcmp(address, r->step->address) != 0;
}

static int restore_plane(struct restore *r, struct err *err)
{
    const bool moves = has_moved(r);

    if (moves)
        original_release_kubelet(r->ctx);
    int rc = plane_customize(r->ctx, &r->parts, r->document, err);
    if (rc == 0)
        rc = etcd_restore(r->ctx, r->parts.path, r->step->node_name, r->step->address, &r->bumped, err);
    if (rc == 0)
        rc = run_phases(r, first_phases, COUNT_OF(first_phases), err);
    if (rc == 0)
        rc = users_prune_etcd(r->ctx, err) ? err->code : run_phases(r, &api_phase, 1, err);
    if (rc == 0)
        rc = way_lead(r->ctx, r->record.endpoint, r->step->address, true, err);
    if (rc == 0)
        rc = run_phases(r, other_phases, COUNT_OF(other_phases), err);
    if (rc == 0)
        rc = plane_await_api(r->ctx, NULL, err);
    if (rc == 0)
        rc = settle_in(r, err);
    if (rc == 0 && moves)
        rc = kube_move(r->ctx, r->step, NULL, err);
    if (rc == 0)
        rc = volumes_withdraw(r->ctx, err);
    if (rc == 0)
        rc = run_phases(r, &scheduler_phase, 1, err);
    custom_end(r->ctx, rc == 0);
    return rc;
}

static const struct restore_method worker_method = {"begun", open_backup, restore_plane, take_back};

/* ---- both methods ---- */

static void undo_restore(const struct restore_method *method, struct exec_ctx *ctx)
{
    spawn_uncancel(); /* a user's ^C, or the end of its time, ends here */
    method->take_back(ctx);
    plane_forget_restore(ctx);
}

void restore_undo_unfinished(const struct restore_method *method, struct exec_ctx *ctx)
{
    cleanup_free char *mark = file_text(FILES_STATE(ctx, PLANE_RESTORE_MARK), MARK_BYTES);
    struct parts_folder open = {0};
    /* What an older kpeer left names no restore: since then this host may have become a master. */
    if (ctx->dry_run || !mark || !text_after(mark, TEXTF("%s ", method->mark)))
        return;
    undo_restore(method, ctx);
    if (parts_make(ctx, &open, NULL) == 0)
        parts_close(&open);
}

void restore_take_back_unfinished(struct exec_ctx *ctx)
{
    restore_undo_unfinished(&worker_method, ctx);
}

static int sign_succession(struct restore *r, struct step_result *result, struct err *err)
{
    cleanup_ca struct ca ca = {0};
    int rc = ca_read(exec_at(r->ctx, KUBE_PKI), &ca, err);
    return rc ? rc : mastership_sign(&r->next, &ca, &result->blob, &result->blob_bytes, err);
}

static int change_host(const struct restore_method *method, struct restore *r, struct step_result *result,
                       struct err *err)
{
    if (set_mark(r, method->mark, err) || method->start_plane(r, err) || exec_sync(r->ctx, err))
        return err->code;
    if (!r->bumped)
        restore_restart_watchers(r->ctx);
    cni_restart_everywhere(r->ctx);
    /* Last, because from here on nothing is taken back until the agent has stored the succession. */
    return sign_succession(r, result, err) ? err->code : set_mark(r, done, err);
}

int restore_run(const struct restore_method *method, struct exec_ctx *ctx, const struct step *step,
                struct step_result *result, struct err *err)
{
    struct restore r = {.ctx = ctx, .step = step};
    if (ctx->dry_run)
        return err_set(err, KPEER_ESTATE, "a dry run has no cluster to restore");
    if (record_verify(step->record, step->record_bytes, &r.record, err) ||
        succession_decode(step->blob, step->blob_bytes, &r.next, err))
        return err->code;
    if (is_done(&r))
        return sign_succession(&r, result, err);
    restore_undo_unfinished(method, ctx);
    if (strcmp(r.next.cluster_id, r.record.cluster_id) != 0 || strcmp(r.next.address, step->address) != 0)
        return err_set(err, KPEER_EINVAL, "this restore was prepared for another cluster or host address");
    int rc = method->prepare(&r, err);
    if (rc == 0) {
        rc = change_host(method, &r, result, err);
        if (rc)
            undo_restore(method, ctx);
    }
    files_wipe(&r.document);
    parts_close(&r.parts);
    return rc;
}

int backup_step_restore(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                        struct err *err)
{
    return restore_run(&worker_method, ctx, step, result, err);
}
