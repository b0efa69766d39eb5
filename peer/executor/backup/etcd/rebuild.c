/*
 * The last of several masters becomes the only one. It keeps its manifests and certificates. Its etcd gets
 * new data, made as in a repair from all that it has logged, or from a backup if that is lost.
 */
#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/apps/storage/volumes.h"
#include "peer/executor/apps/users/users.h"
#include "peer/executor/backup/etcd/restore.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/tls/ca.h"
#include "peer/executor/cluster/archive/keep.h"
#include "peer/executor/cluster/controlplane/component.h"
#include "peer/executor/cluster/controlplane/plane.h"
#include "peer/executor/cluster/controlplane/role.h"
#include "peer/executor/cluster/controlplane/way.h"
#include "peer/executor/host/etcd/trial.h"
#include "peer/executor/host/node/maintenance.h"

#define LIVE   ETCD_DATA "/member"
#define STAGED ETCD_DATA "/kpeer-rebuilt"
#define FORMER ETCD_DATA "/kpeer-former" /* the member's own data, until the restore is complete */

static bool names_backup(const struct step *step)
{
    return !sodium_is_zero(step->backup.digest, sizeof step->backup.digest);
}

/* With a revision, TRIAL_DIR has the snapshot. If only the log is damaged, the database has to do. */
static int read_own_data(struct exec_ctx *ctx, int64_t *revision, struct err *err)
{
    int rc = trial_member(ctx, LIVE, TRIAL_LOGGED, revision, err);

    if (rc || *revision)
        return rc;
    rc = trial_snapshot(ctx, TRIAL_DIR, revision, err);
    if (*revision)
        exec_say(ctx, "restore", -1,
                 "warning: etcd's log is damaged, so the writes of its last seconds are lost");
    return rc;
}

/* ---- the check ---- */

static int check_backup(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                        struct err *err)
{
    cleanup_parts struct parts_folder parts = {0};
    struct step_backup backup = step->backup;
    struct sealed_head head;
    struct record record;
    char path[PATH_MAX];

    if (record_verify(step->record, step->record_bytes, &record, err) || keep_find(ctx, &backup, path, err) ||
        parts_head(path, record.cluster_id, &head, err) || parts_open_kept(ctx, backup, &record, &parts, err))
        return err->code;
    result->backup = backup;
    result->backup.made_s = head.made_s;
    return 0;
}

static int check_keys(const struct exec_ctx *ctx, struct err *err)
{
    if (ca_need_key(exec_at(ctx, KUBE_PKI), err))
        return err->code;
    if (plane_is_whole(ctx) || files_lexists(ctx, COMPONENT_PARKED(COMPONENT_API)))
        return 0;
    err_set(err, KPEER_ESTATE, "this master has lost files of its control plane");
    return err_hint(err, "on another host: `sudo kpeer restore`");
}

int rebuild_check(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    int64_t revision = 0;

    if (ctx->dry_run)
        return err_set(err, KPEER_ESTATE, "a dry run has no cluster to restore");
    if (check_keys(ctx, err))
        return err->code;
    if (names_backup(step))
        return check_backup(ctx, step, result, err);
    int rc = read_own_data(ctx, &revision, err);
    trial_end(ctx);
    if (rc || revision)
        return rc;
    if (check_backup(ctx, step, result, err))
        return err_wrap(err, "etcd's data on this master is lost");
    return 0;
}

/* ---- the restore ---- */

static int move_data(struct exec_ctx *ctx, const char *from, const char *to, struct err *err)
{
    if (rename(exec_at(ctx, from), exec_at(ctx, to)) != 0)
        return err_errno(err, errno, "cannot move %s to %s", from, to);
    return file_sync_folder(exec_at(ctx, to), err);
}

static int suspend_plane(struct exec_ctx *ctx, struct err *err)
{
    maintenance_own_stop(ctx, true);
    for (size_t i = PLANE_PODS; i-- > 0;)
        if (component_suspend(ctx, plane_pods[i].name, err))
            return err->code;
    return 0;
}

static int prepare_rebuild(struct restore *r, struct err *err)
{
    if (check_keys(r->ctx, err) ||
        plane_give_up_data(r->ctx, FORMER, "etcd's data from before an earlier restore", err))
        return err->code;
    return names_backup(r->step) ? parts_open_kept(r->ctx, r->step->backup, &r->record, &r->parts, err) : 0;
}

static int stage_data(struct restore *r, struct err *err)
{
    int64_t revision = 0;

    if (names_backup(r->step))
        return etcd_rebuild(r->ctx, r->parts.path, r->step, STAGED, &r->bumped, err);
    exec_say(r->ctx, "restore", -1, "replaying etcd's log");
    if (read_own_data(r->ctx, &revision, err))
        return err->code;
    if (revision)
        return etcd_rebuild(r->ctx, TRIAL_DIR, r->step, STAGED, &r->bumped, err);
    err_set(err, KPEER_ESTATE, "etcd's data on this master is damaged, and was not changed");
    return err_hint(err, "to use a backup, run the command again");
}

static int replace_data(struct restore *r, struct err *err)
{
    int rc = stage_data(r, err);

    trial_end(r->ctx);
    if (rc)
        return rc;
    /* It exists even if the data is lost: after a failure, it is the sign that LIVE has to go. */
    if (file_make_dirs(exec_at(r->ctx, LIVE), 0700, err) || exec_sync(r->ctx, err) ||
        move_data(r->ctx, LIVE, FORMER, err))
        return err->code;
    return move_data(r->ctx, STAGED, LIVE, err);
}

static int start_component(struct exec_ctx *ctx, size_t pod, struct err *err)
{
    const char *name = plane_pods[pod].name;

    exec_say(ctx, "restore", -1, "starting %s", name);
    return component_unpark(ctx, name, err) ? err->code : component_await(ctx, name, err);
}

/* The scheduler binds claims, so it starts only when the unused volumes are withdrawn. */
static int start_plane(struct restore *r, struct err *err)
{
    struct exec_ctx *ctx = r->ctx;

    if (suspend_plane(ctx, err) || replace_data(r, err) ||
        way_lead(ctx, r->record.endpoint, r->step->address, false, err))
        return err->code;
    if (start_component(ctx, PLANE_ETCD, err) || users_prune_etcd(ctx, err))
        return err->code;
    if (start_component(ctx, PLANE_API, err) || plane_await_api(ctx, NULL, err))
        return err->code;
    maintenance_own_stop(ctx, false);
    restore_remove_masters(r);
    if (role_untaint(ctx, r->step->node_name, err) || volumes_withdraw(ctx, err))
        return err->code;
    return start_component(ctx, PLANE_CONTROLLERS, err) ? err->code
                                                        : start_component(ctx, PLANE_SCHEDULER, err);
}

static int return_former_data(struct exec_ctx *ctx, struct err *err)
{
    if (!files_lexists(ctx, FORMER))
        return 0;
    if (suspend_plane(ctx, err) || plane_give_up_data(ctx, LIVE, "the data of the incomplete restore", err))
        return err->code;
    if (rmdir(exec_at(ctx, FORMER)) == 0) /* the member had no data */
        return 0;
    return move_data(ctx, FORMER, LIVE, err);
}

/* The host is a member of the old etcd again, and continues with the other masters if they return. */
static void take_back(struct exec_ctx *ctx)
{
    struct err why = {0};

    exec_say(ctx, "restore", -1, "returning to this master's previous data");
    trial_end(ctx);
    int rc = return_former_data(ctx, &why);
    for (size_t i = 0; rc == 0 && i < PLANE_PODS; i++)
        rc = component_unpark(ctx, plane_pods[i].name, &why);
    if (rc)
        exec_say(ctx, "restore", -1, "%s", why.text);
    (void)file_remove_tree(exec_at(ctx, STAGED), true, NULL);
    (void)exec_systemctl(ctx, "restart", "kubelet", NULL);
    maintenance_own_stop(ctx, false);
}

static const struct restore_method rebuild_method = {"rebuilding", prepare_rebuild, start_plane, take_back};

void rebuild_take_back_unfinished(struct exec_ctx *ctx)
{
    restore_undo_unfinished(&rebuild_method, ctx);
}

int rebuild_master(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    int rc = restore_run(&rebuild_method, ctx, step, result, err);

    if (rc == 0) /* a failure only leaves it under another name */
        (void)plane_give_up_data(ctx, FORMER, "etcd's previous data", &(struct err){0});
    return rc;
}
