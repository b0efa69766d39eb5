/* etcd's data on this master. Each task checks again what it relies on: the agents' word replaces no data. */
#include <errno.h>
#include <fcntl.h>
#include <fstab.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>

#include "peer/base/file.h"
#include "peer/executor/backup/rollback/rollback.h"
#include "peer/executor/base/system/process.h"
#include "peer/executor/base/tls/ca.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/checks/drift/files.h"
#include "peer/executor/checks/drift/set_aside.h"
#include "peer/executor/cluster/archive/keep.h"
#include "peer/executor/cluster/controlplane/component.h"
#include "peer/executor/cluster/controlplane/plane.h"
#include "peer/executor/host/etcd/trial.h"
#include "peer/executor/host/kubeadm/config/custom.h"
#include "peer/executor/host/kubeadm/config/edits.h"
#include "peer/executor/host/node/maintenance.h"
#include "peer/executor/host/node/sandboxes.h"
#include "peer/executor/repair/parts.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define LIVE     ETCD_DATA "/member"
#define STAGED   ETCD_DATA "/kpeer-repaired"
#define FINAL    ETCD_DATA "/kpeer-snapshot" /* has the last state of an etcd that a repair stopped */
#define QUORUM_S 120

/* An empty directory is not lost data if the data is elsewhere. */
static int check_place(struct repair *r, struct err *err)
{
    json_auto_t *pod = NULL;
    cleanup_free char *mounts = file_text("/proc/self/mounts", (size_t)16 << 20);

    json_auto_t *changes = drift_list_files(r->ctx, DRIFT_SAVED);
    const json_t *change = jpath_find(changes, "path", COMPONENT_MANIFEST(COMPONENT_ETCD));
    const char *saved = jpath_text(change, "saved.text");
    if (!json_object_get(change, "fault"))
        (void)files_load(r->ctx, COMPONENT_MANIFEST(COMPONENT_ETCD), &pod, NULL);
    if (!pod && files_load(r->ctx, COMPONENT_PARKED(COMPONENT_ETCD), &pod, NULL))
        (void)yamljson_load_first(saved, strlen(saved), &pod, NULL);
    const char *path = EDITS_HOST_VALUE(pod, "data-dir");
    if (*path && strcmp(path, ETCD_DATA) != 0)
        return err_set(err, KPEER_ESTATE, "etcd.yaml keeps the data in %.100s", path);
    if (!mounts || strstr(mounts, " " ETCD_DATA " ") || !getfsfile(ETCD_DATA))
        return 0;
    err_set(err, KPEER_EREFUSED, ETCD_DATA " is in /etc/fstab, but is not mounted");
    return err_hint(err, "`sudo mount " ETCD_DATA "`, then: `sudo kpeer repair`");
}

/* Without the CA's key, which a later task restores, this only names the newest backup. */
static int find_backup(struct repair *r, struct etcd_verdict *verdict, struct err *err)
{
    json_auto_t *backups = keep_list(r->ctx);
    bool can_open = ca_examine(KUBE_PKI, (char[STEP_HASH_BYTES]){0}, NULL) == 0;

    json_each_while (each, backups, !verdict->backup[0]) {
        cleanup_parts struct parts_folder parts = {0};
        const json_t *item = each;
        int rc =
            can_open ? parts_open_kept(r->ctx, keep_backup_of(item), &r->record, &parts, err) : KPEER_EAUTH;

        if (rc == KPEER_ENOSPC || (rc == 0 && trial_snapshot(r->ctx, parts.path, &verdict->revision, err)))
            return err->code;
        if (verdict->revision && rollback_check_encryption(r->ctx, &parts, err) == KPEER_EREFUSED)
            repair_note(r, "warning: %s", err->text);
        if (verdict->revision || !can_open)
            mem_clip_text(verdict->backup, sizeof verdict->backup, jpath_text(item, "made"));
    }
    return 0;
}

static int judge_files(struct repair *r, struct etcd_verdict *verdict, struct err *err)
{
    json_auto_t *deleted = etcd_list_deleted(r->ctx);
    bool is_staged = !files_lexists(r->ctx, LIVE) && files_lexists(r->ctx, STAGED);
    bool is_whole = !is_staged && !json_object_size(deleted) && !files_lexists(r->ctx, REPAIR_UNSETTLED);
    enum trial_log log = r->step->task == TASK_REPAIR_REBUILD ? TRIAL_LOGGED : TRIAL_COMMITTED;

    *verdict = (struct etcd_verdict){.state = is_whole ? ETCD_SOUND : ETCD_PARTIAL};
    if (check_place(r, err) || trial_member(r->ctx, is_staged ? STAGED : LIVE, log, &verdict->revision, err))
        return err->code;
    if (verdict->revision)
        return 0;
    verdict->state = ETCD_PARTIAL;
    if (trial_snapshot(r->ctx, TRIAL_DIR, &verdict->revision, err))
        return err->code;
    if (verdict->revision)
        return 0;
    verdict->state = ETCD_LOST;
    return find_backup(r, verdict, err);
}

/* Once etcd could start on its own files again, they may have changed in any way. */
static bool is_snapshot_current(const struct repair *r)
{
    return files_lexists(r->ctx, FINAL "/etcd.db") &&
           (!files_lexists(r->ctx, COMPONENT_MANIFEST(COMPONENT_ETCD)) ||
            !files_lexists(r->ctx, LIVE "/snap/db"));
}

/* With a revision, TRIAL_DIR has a snapshot of the best data that this host has. A running etcd may have had
 * newer data than its directory, if that was renamed or replaced. */
static int judge_data(struct repair *r, struct etcd_verdict *verdict, struct err *err)
{
    long long revision = 0;
    int rc = judge_files(r, verdict, err);

    if (rc || !is_snapshot_current(r) || etcd_snapshot_revision(r->ctx, FINAL, &revision, &(struct err){0}) ||
        revision < verdict->revision + (verdict->state != ETCD_LOST))
        return rc;
    *verdict = (struct etcd_verdict){.state = ETCD_PARTIAL};
    rc = trial_snapshot(r->ctx, FINAL, &verdict->revision, err);
    return rc || verdict->revision ? rc : judge_files(r, verdict, err);
}

/* A snapshot needs the runtime, which may be broken. Then the database on disk has to do. */
int repair_take_snapshot(struct repair *r, struct err *err)
{
    json_auto_t *deleted = r->is_master ? etcd_list_deleted(r->ctx) : NULL;

    if (!r->is_master || trial_live_read(r->ctx) <= 0)
        return 0;
    if (file_make_dirs(FINAL, 0700, err) == 0 && etcd_save(r->ctx, FINAL, err) == 0) {
        set_aside_record(r->ctx, FINAL);
        return file_sync_folder(FINAL "/etcd.db", err);
    }
    if (!files_lexists(r->ctx, LIVE "/snap/db") && !json_object_get(deleted, "snap/db") &&
        check_place(r, &(struct err){0}) == 0)
        return err_wrap(err, "etcd was not stopped, because only it has the data");
    repair_note(r, "etcd stops without a snapshot, and its files stay: %s", err->text);
    return 0;
}

int repair_shelve_snapshot(struct repair *r, struct err *err)
{
    return r->step->task == TASK_REPAIR_HOST && is_snapshot_current(r) ? 0 : repair_set_aside(r, FINAL, err);
}

int repair_examine_etcd(struct repair *r, struct err *err)
{
    struct etcd_verdict *verdict = &r->answer.verdict;
    const struct etcd_verdict live = {ETCD_SERVING, .revision = trial_live_revision(r->ctx, NULL)};
    bool is_target = strcmp(r->order.host, r->step->node_name) == 0;
    if (repair_ignores(r, PROBE_ETCD) && !live.revision)
        return 0;
    int rc = live.revision && (!is_target || repair_ignores(r, PROBE_ETCD)) ? 0 : judge_data(r, verdict, err);

    trial_end(r->ctx);
    if (live.revision && (rc || !etcd_is_damaged(verdict->state)))
        *verdict = live;
    else if (rc == KPEER_ENOSPC || rc == KPEER_EREFUSED || rc == KPEER_ECANCELED)
        return rc;
    else if (rc)
        *verdict = (struct etcd_verdict){0};
    if (verdict->state == ETCD_UNKNOWN && is_target)
        repair_note(r, "etcd's data cannot be checked yet: %s", err->text);
    return 0;
}

/* Files that were deleted under a running etcd exist only until it exits, unless they are open here too. */
static int stop_etcd(struct repair *r, struct err *err)
{
    json_auto_t *deleted = etcd_list_deleted(r->ctx);
    int rc = 0;

    json_each_member (name, file, deleted) {
        json_string_set(file, TEXTF("/proc/self/fd/%d", open(json_string_value(file), O_RDONLY | O_CLOEXEC)));
    }
    sandboxes_each(r->ctx, TEXTF("^etcd-%s$", r->step->node_name), sandbox_end);
    for (pid_t orphan; rc == 0 && (orphan = process_find(r->ctx, "etcd", ETCD_DATA)) > 0;)
        rc = kill(orphan, SIGKILL) ? 0 : exec_pause(r->ctx, 100, err);
    json_each_member (name, file, deleted)
        if (rc == 0 && (rc = repair_set_aside(r, TEXTF(LIVE "/%s", name), err)) == 0)
            rc = trial_copy_file(json_string_value(file), TEXTF(LIVE "/%s", name), false, err);
    return rc || !json_object_size(deleted) ? rc : exec_sync(r->ctx, err);
}

int repair_stop_plane(struct repair *r, struct err *err)
{
    json_auto_t *custom = NULL;

    if (custom_capture(r->ctx, &custom, NULL) == 0)
        (void)custom_store(r->ctx, custom, NULL);
    maintenance_own_stop(r->ctx, true);
    int rc = exec_systemctl(r->ctx, "stop", "kubelet", err);
    for (size_t i = PLANE_PODS; rc == 0 && i-- > 0;) {
        rc = i == PLANE_ETCD ? repair_take_snapshot(r, err) : 0;
        rc = rc ? rc : component_park(r->ctx, plane_pods[i].name, err);
        if (i != PLANE_ETCD)
            sandboxes_each(r->ctx, TEXTF("^%s-%s$", plane_pods[i].name, r->step->node_name), sandbox_end);
    }
    return rc ? rc : stop_etcd(r, err);
}

int repair_retire_data(struct repair *r, struct err *err)
{
    if (!repair_rejoins_etcd(&r->order, r->step->node_name) || !files_lexists(r->ctx, LIVE) ||
        files_lexists(r->ctx, REPAIR_UNSETTLED))
        return 0;
    return files_put(r->ctx, REPAIR_UNSETTLED, "", 0600, err) ? err->code : exec_sync(r->ctx, err);
}

static int install_staged(struct repair *r, struct err *err)
{
    if (repair_set_aside(r, LIVE, err))
        return err->code;
    return rename(STAGED, LIVE) ? err_errno(err, errno, "cannot install etcd's data")
                                : file_sync_folder(LIVE, err);
}

static int stage_data(struct repair *r, struct err *err)
{
    struct etcd_verdict verdict;
    bool bumped = false;

    if (judge_data(r, &verdict, err))
        return err->code;
    bool is_announced = r->order.remedy == ETCD_RESTORE &&
                        strcmp(verdict.backup, r->order.verdict[r->order.source].backup) >= 0;
    if (!verdict.revision || (verdict.state == ETCD_LOST && !is_announced)) {
        err_set(err, KPEER_ESTATE, "etcd's data is worse than at the check, and was not changed");
        return err_hint(err, "`sudo kpeer repair %s`", HINT_WORD(r->order.host));
    }
    if (etcd_rebuild(r->ctx, TRIAL_DIR, r->step, STAGED, &bumped, err))
        return err->code;
    return files_put(r->ctx, STAGED "/" REPAIR_MARK, bumped ? "" : "unbumped", 0600, err);
}

int repair_rebuild_etcd(struct repair *r, struct err *err)
{
    bool was_interrupted = !files_lexists(r->ctx, LIVE) && files_lexists(r->ctx, STAGED);
    bool failed =
        repair_stop_plane(r, err) || (was_interrupted && install_staged(r, err)) || stage_data(r, err);

    trial_end(r->ctx);
    if (failed || exec_sync(r->ctx, err))
        return err->code;
    return install_staged(r, err);
}

int repair_record_given_up(struct repair *r, struct err *err)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < r->masters.count; i++)
        if (r->order.verdict[i].state == ETCD_UNKNOWN)
            rc = etcd_call(r->ctx, "put", etcd_range(PLANE_GIVEN_UP(r->masters.host[i].name)), NULL, err);
    return rc;
}

/* After a replacement, only its source is sure to have the new data. */
bool repair_find_peers(struct repair *r, struct planes *peers)
{
    peers->count = 0;
    for (const struct plane *m = r->masters.host; m < r->masters.host + r->masters.count; m++)
        if ((r->order.remedy == ETCD_KEEP || m == &r->masters.host[r->order.source]) &&
            strcmp(m->name, r->step->node_name) != 0 && trial_live_revision(r->ctx, m->address))
            peers->host[peers->count++] = *m;
    return peers->count > 0;
}

/* A member never restarts empty under its old ID: it is removed, and added as a learner. */
int repair_rejoin_etcd(struct repair *r, struct err *err)
{
    struct waiting wait = waiting_begin(QUORUM_S);
    cleanup_text char *document = NULL;
    json_auto_t *custom = NULL;
    struct planes peers;
    int rc = repair_stop_plane(r, err);

    while (rc == 0 && !repair_find_peers(r, &peers))
        rc = waiting_pause(r->ctx, &wait, err, "etcd on the other masters has no quorum");
    if (rc || custom_load(r->ctx, &custom, err) ||
        custom_cluster_document(r->ctx, r->step->node_name, r->step->address, &document, err) ||
        repair_set_aside(r, LIVE, err) || custom_begin_repair(r->ctx, custom, document, err))
        return err->code;
    /* For some seconds after a change of its members, etcd refuses the next one. */
    while ((rc = plane_join_etcd(r->ctx, r->step, &peers, document, err)) == KPEER_EIO &&
           !files_lexists(r->ctx, LIVE) && waiting_until(r->ctx, wait.until_ms, 1000))
        ;
    custom_end_repair(r->ctx, custom, rc ? NULL : COMPONENT_ETCD);
    return rc;
}
