/* The tasks of a repair, as lists of parts. protocol/node/operations/operation_repair.c has their order. */
#include <sys/statvfs.h>

#include "peer/executor/kube/api/api.h"
#include "peer/executor/base/files.h"
#include "peer/executor/host/etcd/etcd.h"
#include "peer/executor/host/etcd/trial.h"
#include "peer/executor/repair/node.h"
#include "peer/executor/repair/cluster.h"
#include "peer/executor/repair/parts.h"
#include "protocol/base/hint.h"

#define PARTS_MAX  10
#define FREE_BYTES ((uint64_t)128 << 20)

/* On such a disk, sound programs and data look damaged. */
static int check_disks(struct repair *r, struct err *err)
{
    const char *const paths[] = {ETCD_DATA, "/var/lib/kubelet", "/var/lib/containerd", "/etc",
                                 r->ctx->cfg->state_dir};
    struct statvfs disk;

    for (size_t i = 0; i < COUNT_OF(paths); i++) {
        if (statvfs(paths[i], &disk) != 0)
            continue;
        if (disk.f_flag & ST_RDONLY) {
            err_set(err, KPEER_EREFUSED, "%s is on a read-only file system", paths[i]);
            return err_hint(err, "check the disk for errors (`sudo dmesg`), run fsck, and reboot");
        }
        if ((uint64_t)disk.f_bfree * disk.f_frsize < FREE_BYTES || (disk.f_files && !disk.f_ffree)) {
            err_set(err, KPEER_ENOSPC, "the disk of %s is full", paths[i]);
            return err_hint(err, "free up space; to see what uses it: `sudo du -xh --max-depth=3 /`");
        }
    }
    return 0;
}

/* With its objects recreated, an empty etcd would look sound. `how` as in api.h. */
static int check_api(struct repair *r, unsigned how, struct err *err)
{
    bool is_ready = !api_get(r->ctx, API_TEXT | how, "/readyz", NULL, NULL);
    bool is_empty = trial_live_read(r->ctx) == 0;

    if (is_ready && !is_empty)
        return 0;
    err_set(err, KPEER_EIO, is_empty ? "etcd has lost its data" : "the API server is not ready");
    return err_hint(err, "`sudo kpeer repair %s`", HINT_WORD(r->step->node_name));
}

static int find_in_cluster(struct repair *r, struct err *err)
{
    bool may_return = r->order.needed || repair_has_found(r); /* the repair of the host may bring it back */

    if (check_api(r, API_QUICK, may_return ? &(struct err){0} : err))
        return may_return ? 0 : err->code;
    return repair_ignores(r, PROBE_COMPONENTS) ? 0 : repair_find_objects(r, err);
}

static int repair_cluster(struct repair *r, struct err *err)
{
    if (check_api(r, API_BRIEF, err))
        return err->code;
    return repair_ignores(r, PROBE_COMPONENTS) ? 0 : repair_objects(r, err);
}

/* ---- the two kinds of tasks ---- */

static int make_plan(struct repair *r, repair_part *const *finders, struct err *err)
{
    int rc = 0;

    repair_choose_remedy(&r->order);
    repair_note_earlier_trial(r, "files");
    for (size_t i = 0; rc == 0 && i < PARTS_MAX && finders[i]; i++)
        rc = finders[i](r, err);
    repair_add_to_plan(r);
    return rc;
}

static int ask_for_consent(const struct repair *r, struct err *err)
{
    err_set(err, KPEER_EREFUSED, "another action needs your confirmation: %s", r->unconfirmed);
    return err_hint(err, "`sudo kpeer repair %s`", HINT_WORD(r->order.host));
}

static int perform_plan(struct repair *r, repair_part *const *parts, struct err *err)
{
    int rc = repair_reapply_edits(r, err);

    for (size_t i = 0; rc == 0 && !r->unconfirmed[0] && i < PARTS_MAX && parts[i]; i++)
        rc = parts[i](r, err);
    if (r->unconfirmed[0] && rc != KPEER_ECANCELED)
        rc = ask_for_consent(r, err);
    for (struct text_lines l = {.rest = r->report}; rc && text_next_line(&l);)
        exec_say(r->ctx, NULL, -1, "%s", l.line); /* a failure has no answer */
    return rc;
}

static const struct {
    int (*run)(struct repair *r, repair_part *const *parts, struct err *err);
    repair_part *parts[PARTS_MAX];
    bool of_master;
} tasks[TASK_KIND_COUNT] = {
    [TASK_REPAIR_EXAMINE] = {make_plan, .parts = {repair_examine_etcd}},
    [TASK_REPAIR_CHECK] = {make_plan,
                           .parts = {check_disks, repair_find_programs, repair_find_files,
                                     repair_find_runtime_edits, repair_find_runtime, repair_find_checkpoints,
                                     repair_find_services, repair_find_pods, repair_find_symptoms}},
    [TASK_REPAIR_CHECK_CLUSTER] = {make_plan, {repair_find_etcd_space, find_in_cluster}, .of_master = true},

    [TASK_REPAIR_HOST] = {perform_plan,
                          .parts = {repair_shelve_snapshot, check_disks, repair_programs, repair_files,
                                    repair_runtime_edits, repair_runtime, repair_checkpoints}},
    [TASK_REPAIR_STOP] = {perform_plan, {repair_stop_plane, repair_retire_data}, .of_master = true},
    [TASK_REPAIR_REBUILD] = {perform_plan,
                             {repair_rebuild_etcd, repair_start_etcd, repair_record_given_up,
                              repair_list_pods},
                             .of_master = true},
    [TASK_REPAIR_FENCE] = {perform_plan, .parts = {repair_fence_pods}},
    [TASK_REPAIR_START] = {perform_plan, .parts = {repair_services, repair_symptoms}},
    [TASK_REPAIR_RESUME] = {perform_plan, .parts = {repair_resume}},
    [TASK_REPAIR_CLUSTER] = {perform_plan, {repair_etcd_space, repair_cluster}, .of_master = true},
    [TASK_REPAIR_JOIN] = {perform_plan, .parts = {repair_join}},
    [TASK_REPAIR_PODS] = {perform_plan,
                          .parts = {check_disks, repair_pods, repair_symptoms, repair_shelve_snapshot}},
};

static int open_task(struct repair *r, struct err *err)
{
    const struct step *step = r->step;
    const struct journal_state *journal = journal_state(r->ctx->journal);

    if (r->ctx->dry_run || step->task >= TASK_KIND_COUNT || !tasks[step->task].run)
        return err_set(err, KPEER_EINVAL, "this task is not part of a repair");
    if (record_verify(step->record, step->record_bytes, &r->record, err) ||
        schema_decode(&repair_order_schema, step->blob, step->blob_bytes, &r->order, err))
        return err->code;
    if (journal->cluster_id[0] && strcmp(journal->cluster_id, r->record.cluster_id) != 0)
        return err_set(err, KPEER_EREFUSED, "kpeer has not joined this host to that cluster");
    r->masters = r->order.masters;
    r->is_master = planes_has(&r->masters, step->node_name);
    return r->is_master || !tasks[step->task].of_master ? 0
                                                        : err_set(err, KPEER_ESTATE, "it is not a master");
}

int repair_task(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    struct repair r = {ctx, .step = step};
    uint8_t actions[sizeof r.actions];
    int rc = open_task(&r, err) ? err->code : tasks[step->task].run(&r, tasks[step->task].parts, err);

    if (rc)
        return rc;
    r.answer.report = (const uint8_t *)r.report;
    r.answer.report_bytes = strlen(r.report);
    r.answer.actions = actions;
    r.answer.actions_bytes = schema_encode_into(&repair_actions_schema, &r.actions, actions, sizeof actions);
    return schema_encode(&repair_answer_schema, &r.answer, STEP_BLOB_MAX, &result->blob, &result->blob_bytes,
                         err);
}
