#include "peer/executor/worker.h"

#include <errno.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/location.h"
#include "peer/base/text.h"
#include "peer/executor/checks/alert/alert.h"
#include "peer/executor/backup/etcd/backup.h"
#include "peer/executor/backup/namespace/namespace.h"
#include "peer/executor/backup/restic/copies.h"
#include "peer/executor/backup/restic/priority.h"
#include "peer/executor/backup/restic/repository.h"
#include "peer/executor/backup/rollback/rollback.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/patience.h"
#include "peer/executor/base/shared.h"
#include "peer/executor/base/turn.h"
#include "peer/executor/cluster/adoption/adoption.h"
#include "peer/executor/cluster/bundle/bundle.h"
#include "peer/executor/host/certificates/certificates.h"
#include "peer/executor/cluster/kube.h"
#include "peer/executor/cluster/controlplane/plane.h"
#include "peer/executor/checks/drift/explain.h"
#include "peer/executor/apps/failover/failover.h"
#include "peer/executor/checks/drift/files.h"
#include "peer/executor/checks/health/health.h"
#include "peer/executor/cluster/manifests/manifests.h"
#include "peer/executor/host/packages/packages.h"
#include "peer/executor/checks/preflight/check_names.h"
#include "peer/executor/repair/repair.h"
#include "peer/executor/host/images/images.h"
#include "peer/executor/host/images/loaded/loaded.h"
#include "peer/executor/host/images/standby.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/apps/loadbalancer/floating.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/host/node/fence.h"
#include "peer/executor/host/node/maintenance.h"
#include "peer/executor/cluster/power/power.h"
#include "peer/executor/checks/preflight/host.h"
#include "peer/executor/reconcile/reconcile.h"
#include "peer/executor/rekey.h"
#include "peer/executor/apps/storage/host_volumes.h"
#include "peer/executor/backup/move/migrate.h"
#include "peer/executor/cluster/upgrade/upgrade.h"
#include "peer/executor/apps/users/users.h"
#include "peer/executor/checks/verify/new_pod.h"
#include "peer/executor/checks/verify/verify.h"
#include "protocol/check/check.h"
#include "protocol/wire/field.h"
#include "protocol/wire/settings.h"
#include "protocol/base/mem.h"
#include "protocol/formation/record.h"

#define LOOKING_NICE 10
#define MOST_MS      ((uint32_t)PATIENCE_STILL_MS * PATIENCE_MOST)

static step_function run_inspect, run_rename, run_machine_id, run_recheck, run_preflight, run_settings,
    run_undo, run_images_sync;

static step_function *const functions[STEP_KIND_COUNT] = {
#define STEP(kind, word, function, fields, flags) [kind] = (function),
#include "protocol/wire/steps.def"
#undef STEP
};

/* The step's own function, unless this host recovers a lost cluster or is an adopted master. */
static step_function *choose_function(struct exec_ctx *ctx, enum step_kind kind)
{
    if (kind == STEP_CA && recovery_is_pending(ctx))
        return recovery_ca;
    if (kind == STEP_INIT && recovery_is_pending(ctx))
        return recovery_init;
    if (kind == STEP_PROVE && adoption_owns_objects(ctx))
        return adoption_prove;
    return functions[kind];
}

/* A command that starts an executor of its own may give it the admin kubeconfig. */
static int call_function(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                         struct err *err)
{
    const char *text = ctx->cfg->staging ? ctx->cfg->staging->kubeconfig : NULL;
    cleanup_private struct files_private admin = {0};
    int code = text ? files_private_write(ctx, "admin", text, strlen(text), &admin, err) : 0;

    time_t began = time(NULL);
    ctx->kubeconfig = text ? admin.path : NULL;
    if (code == 0)
        code = choose_function(ctx, step->kind)(ctx, step, result, err);
    ctx->kubeconfig = NULL;
    if (code == 0 && step_has(step->kind, STEP_DISRUPTIVE) && step->kind != STEP_REPAIR_TASK)
        drift_save_since(ctx, began);
    return code;
}

uint32_t worker_limit_ms(const struct step *step)
{
    return step->timeout_ms && step->timeout_ms < MOST_MS ? step->timeout_ms : MOST_MS;
}

static int run_inspect(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                       struct err *err)
{
    int code = host_facts(ctx, &result->host.facts, err);

    if (code == 0 && !ctx->cfg->by_command) /* An agent can be started without `kpeer up`. */
        code = manifests_stage(ctx, step, result, err);
    result->host.have_facts = code == 0;
    result->floating = floating_is_published(ctx, false); /* other hosts wait only briefly for a restart */
    if (files_has_entry(ctx, CNI_FOLDER, cni_is_read))
        result->network = STEP_NETWORK_OTHER;
    return code;
}

/* A name or an id that a Node goes by must not change any more. A worker can be reset and join anew; a
 * control plane is the cluster. */
static int refuse_node(const struct exec_ctx *ctx, struct err *err)
{
    const struct journal_state *state = journal_state(ctx->journal);

    if (!state->init_begun && !state->join_begun)
        return 0;
    err_set(err, state->init_begun ? KPEER_EREFUSED : KPEER_ESTATE,
            "this host is or becomes %s under its current name",
            state->init_begun ? "a control plane" : "a Node");
    return err_hint(err, "reset it first: `sudo kpeer leave --force`");
}

static int run_rename(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                      struct err *err)
{
    int code = refuse_node(ctx, err);

    (void)result;
    exec_say(ctx, "rename", -1, "%s %s", ctx->dry_run ? "would call this host" : "this host is now called",
             step->node_name);
    if (code || ctx->dry_run)
        return code;
    code = host_rename(ctx, step->node_name, err);
    return code ? code : host_learn_name(ctx, step->node_name, err);
}

static int run_machine_id(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                          struct err *err)
{
    int code = refuse_node(ctx, err);

    (void)step;
    (void)result;
    exec_say(ctx, "machine-id", -1, "%s", ctx->dry_run ? "would make another one" : "another one is made");
    return code || ctx->dry_run ? code : host_new_machine_id(ctx, err);
}

static int run_images_sync(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                           struct err *err)
{
    if (!step->force)
        return loaded_sync(ctx, step, result, err);
    standby_fetch(ctx);
    return 0;
}

static int run_preflight(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                         struct err *err)
{
    size_t red = 0;
    int code = host_facts(ctx, &result->host.facts, err);

    if (code)
        return code;
    result->host.have_facts = true;
    code = host_checks(ctx, step->role, &result->host.facts, result->findings, &result->finding_count, &red,
                       err);
    if (code || red == 0)
        return code;
    return host_explain_red(result->findings, result->finding_count, err);
}

static int run_recheck(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                       struct err *err)
{
    int code = run_preflight(ctx, step, result, err);

    return code == KPEER_EPREFLIGHT ? 0 : code;
}

static int run_settings(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                        struct err *err)
{
    const struct executor_settings *hooks = &ctx->cfg->settings;
    const char *text = (const char *)step->blob;

    if (!hooks->ctx || step->blob_bytes > SETTINGS_BYTES || text[step->blob_bytes - 1] != '\0')
        return err_set(err, KPEER_EINVAL, "the cluster's settings are malformed");
    result->blob = (uint8_t *)strdup(text);
    if (!result->blob)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    result->blob_bytes = strlen(text) + 1;
    return ctx->dry_run ? 0 : hooks->store(hooks->ctx, text, step->force, err);
}

static void say_back(void *ctx, const char *path)
{
    exec_say(ctx, STEP_PHASE_REVERTED, -1, "%s", path);
}

static void say_left(void *ctx, const char *path)
{
    exec_say(ctx, STEP_PHASE_KEPT, -1, "%s: it was modified since", path);
}

static int run_undo(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                    struct err *err)
{
    const struct journal_state *state = journal_state(ctx->journal);

    (void)step;
    (void)result;
    if (ctx->dry_run) {
        exec_say(ctx, "undo", -1, "would revert every file and setting that the journal holds");
        return 0;
    }
    if (exec_is_adopted(ctx)) {
        err_set(err, KPEER_ESTATE, "this host is adopted, and its Node depends on its files");
        return err_hint(err, "to take kpeer away and keep the Node: `sudo kpeer leave`");
    }
    if (state->init_begun || state->join_begun) {
        err_set(err, KPEER_ESTATE, "Kubernetes is still on this host");
        return err_hint(err, "to remove it and revert all changes: `sudo kpeer leave`");
    }
    shared_prune(ctx, true);
    (void)file_remove(MANIFESTS_PENDING(ctx), NULL);
    (void)file_remove(FILES_STATE(ctx, HOST_ACCEPTED), NULL);
    (void)file_remove(TEXTF("%s/" EXECUTOR_FIREWALL, ctx->cfg->state_dir), NULL);
    (void)file_remove(TEXTF("%s/invited", ctx->cfg->state_dir), NULL); /* see peer/config/invited.h */
    (void)file_remove_tree(TEXTF("%s/" EXECUTOR_BUNDLE, ctx->cfg->state_dir), true, NULL);
    (void)file_remove_tree(TEXTF("%s/" EXECUTOR_BUNDLE ".new", ctx->cfg->state_dir), true, NULL);
    (void)file_remove_tree(FILES_STATE(ctx, "repository"), true, NULL);
    (void)file_remove_tree(FILES_STATE(ctx, PREFETCH_DIR), true, NULL);
    priority_remove_cgroup(ctx);
    bool had_registries = host_has_registries(ctx);
    int code = host_undo(ctx, say_back, say_left, err);
    if (code == 0)
        (void)file_remove_tree(TEXTF("%s/" EXECUTOR_SETTINGS, ctx->cfg->state_dir), true, NULL);
    return code == 0 && had_registries ? host_remove_credentials(ctx, err) : code;
}

static int refuse_state(const struct journal_state *s, struct err *err)
{
    err_set(err, KPEER_ESTATE, "kubeadm %s was started on this host before%s%s",
            s->init_begun ? "init" : "join", s->cluster_id[0] ? ", for cluster " : "", s->cluster_id);
    return err_hint(err, "reset this host first: `sudo kpeer leave --force`");
}

/* What a majority signed is still text from outside. */
static int check_record(const struct record *r, struct err *err)
{
    const char *field = !field_cluster_id(r->cluster_id)        ? "cluster id"
                        : !field_endpoint(r->endpoint)          ? "endpoint"
                        : !field_hash(r->ca_hash)               ? "CA hash"
                        : !field_version(r->kubernetes_version) ? "Kubernetes version"
                                                                : NULL;

    if (field)
        return err_set(err, KPEER_EINVAL, "its %s is malformed", field);
    return 0;
}

/* A join is on a record that a majority has signed, and never on a second cluster without a reset between.
 * What the record says takes the place of what anybody else said. */
static int admit_join(const struct journal_state *s, struct step *step, struct err *err)
{
    struct record record = {0};
    int code = record_verify(step->record, step->record_bytes, &record, err);

    if (code == 0)
        code = check_record(&record, err);
    if (code)
        return err_wrap(err, "the cluster record");
    if (s->init_begun || (s->join_begun && strcmp(s->cluster_id, record.cluster_id) != 0))
        return refuse_state(s, err);
    memcpy(step->cluster_id, record.cluster_id, sizeof(step->cluster_id));
    memcpy(step->endpoint, record.endpoint, sizeof(step->endpoint));
    memcpy(step->ca_hash, record.ca_hash, sizeof(step->ca_hash));
    memcpy(step->kubernetes_version, record.kubernetes_version, sizeof(step->kubernetes_version));
    return 0;
}

/* A host that is going to be refused stays as it is. */
static int admit_change(struct exec_ctx *ctx, const struct step *step, struct err *err)
{
    if (step_has(step->kind, STEP_PREPARES_HOST))
        return host_decide(ctx, err);
    if (step->kind == STEP_CURL_INSTALL && !ctx->cfg->by_command && !ctx->dry_run && !host_is_accepted(ctx) &&
        !exec_has_program("curl"))
        return err_set(err, KPEER_ESTATE, "curl is installed only after this host has passed preflight");
    return 0;
}

static int admit_step(struct exec_ctx *ctx, struct step *step, struct err *err)
{
    const struct journal_state *s = journal_state(ctx->journal);

    if (ctx->cfg->is_adopted && (step->kind == STEP_INIT || step->kind == STEP_JOIN ||
                                 step->kind == STEP_RENAME || step->kind == STEP_MACHINE_ID))
        return err_set(err, KPEER_ESTATE, "this host is an adopted Node");
    if (step->kind == STEP_JOIN)
        return admit_join(s, step, err);
    if (step->kind == STEP_INIT && (s->init_begun || s->join_begun))
        return refuse_state(s, err);
    return maintenance_admit(ctx, step->kind, err);
}

/* A rehearsal leaves no trace. A step that only looks must not fail for want of a journal either. */
static int open_journal(struct exec_ctx *ctx, struct err *err)
{
    char dir[PATH_MAX];
    int code;

    if (ctx->dry_run || ctx->kind == STEP_HEALTH || ctx->kind == STEP_REGISTRY_CHECK ||
        ctx->kind == STEP_NEW_POD || ctx->kind == STEP_NEW_POD_HOST || ctx->kind == STEP_SETTINGS ||
        ctx->kind == STEP_SETTINGS_SHARE || ctx->kind == STEP_MANIFESTS_STAGE)
        return journal_open(NULL, &ctx->journal, err);
    snprintf(dir, sizeof(dir), "%s/executor", ctx->cfg->state_dir);
    code = journal_open(dir, &ctx->journal, err);
    if (code == 0 || !step_has(ctx->kind, STEP_DIAGNOSTIC))
        return code;
    exec_say(ctx, "journal", -1, "cannot be read: %s", err ? err->text : "");
    code = journal_open(NULL, &ctx->journal, err);
    /* Unreadable is not absent: the checks must not take a member's files for an old cluster's. */
    if (code == 0 && (ctx->kind == STEP_PREFLIGHT || ctx->kind == STEP_RECHECK) &&
        files_lexists(ctx, KUBE_KUBELET) &&
        (access(TEXTF("%s/journal", dir), F_OK) == 0 || errno != ENOENT) &&
        journal_begin(ctx->journal, STEP_JOIN, "", NULL) == 0)
        code = journal_end(ctx->journal, STEP_JOIN, 0, err);
    return code;
}

/* The step between its entries in the journal. The result of the step matters more than a failure to note it.
 */
static int run_noted(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                     struct err *err)
{
    bool noted = step_has(step->kind, STEP_JOURNALED) && !ctx->dry_run;
    struct err other = {0};
    int code = noted ? journal_begin(ctx->journal, step->kind, step->cluster_id, err) : 0;

    if (code)
        return code;
    code = functions[step->kind] ? call_function(ctx, step, result, err)
                                 : err_set(err, KPEER_EINVAL, "there is no step %s", step_word(step->kind));
    if (noted && journal_end(ctx->journal, step->kind, code, &other) && code == 0) {
        code = other.code;
        if (err)
            *err = other;
    }
    return code;
}

/* The turn stays this process's until it ends: nothing of the step may come after it. */
static int await_turn(struct exec_ctx *ctx, struct err *err)
{
    int fd, code;

    if (ctx->dry_run || !step_has(ctx->kind, STEP_EXCLUSIVE))
        return 0;
    code = turn_take(ctx, &fd, err);
    if (code == 0) {
        restore_take_back_unfinished(ctx);
        rebuild_take_back_unfinished(ctx);
    }
    if (code == 0 && (ctx->kind == STEP_JOIN || ctx->kind == STEP_UNDO))
        recovery_forget(ctx); /* this host founds no cluster, or is done with it */
    return code ? code : journal_refresh(ctx->journal, err);
}

static int run_step(struct exec_ctx *ctx, struct step *step, struct step_result *result, struct err *err)
{
    int code = open_journal(ctx, err);

    /* Whoever only looks lets the agent go first, on whom the others wait. `up` waits for the health check.
     */
    if (ctx->dry_run || (step_has(step->kind, STEP_DIAGNOSTIC) && step->kind != STEP_HEALTH))
        (void)setpriority(PRIO_PROCESS, 0, LOOKING_NICE);
    priority_lower_for_backup(ctx);
    if (code == 0)
        code = await_turn(ctx, err);
    if (code)
        return code;
    if (ctx->dry_run)
        exec_say(ctx, "rehearsal", -1, "step %s: nothing on this host is changed", step_word(step->kind));
    else if (!ctx->is_root && step_has(step->kind, STEP_EXCLUSIVE))
        exec_say(ctx, "privileges", -1, "step %s runs without root privileges", step_word(step->kind));
    code = admit_step(ctx, step, err);
    if (code == 0)
        code = admit_change(ctx, step, err);
    if (code == 0)
        code = run_noted(ctx, step, result, err);
    if (code && err && !ctx->is_root && !ctx->dry_run && !err->hint[0] && code != KPEER_ECANCELED)
        err_hint(err, "this ran without root privileges: repeat the command as root");
    return code;
}

/* Only plain text may go into a frame; what a program printed is not always that. */
static void plain_text(char *text, size_t n)
{
    char copy[ERR_TEXT_BYTES];

    text_escape(copy, n < sizeof(copy) ? n : sizeof(copy), text, strnlen(text, n));
    location_hide(copy);
    memcpy(text, copy, strlen(copy) + 1);
}

static void plain_result(struct step_result *r)
{
    plain_text(r->text, sizeof(r->text));
    plain_text(r->hint, sizeof(r->hint));
    if (r->finding_count > STEP_FINDINGS_MAX)
        r->finding_count = STEP_FINDINGS_MAX;
    for (size_t i = 0; i < r->finding_count; i++) {
        plain_text(r->findings[i].check, sizeof(r->findings[i].check));
        plain_text(r->findings[i].detail, sizeof(r->findings[i].detail));
        plain_text(r->findings[i].next, sizeof(r->findings[i].next));
    }
    if (step_family(r->kind) != STEP_FAMILY_HOST)
        return;
    plain_text(r->host.facts.hostname, sizeof(r->host.facts.hostname));
    plain_text(r->host.facts.kubernetes_version, sizeof(r->host.facts.kubernetes_version));
    plain_text(r->host.facts.runtime, sizeof(r->host.facts.runtime));
    plain_text(r->host.facts.os, sizeof(r->host.facts.os));
}

void worker_fail(struct step_result *result, uint32_t id, enum step_kind kind, const struct err *err)
{
    memset(result, 0, sizeof(*result));
    result->id = id;
    result->kind = kind;
    result->code = err->code;
    mem_copy_text(result->text, sizeof(result->text), err->text);
    mem_copy_text(result->hint, sizeof(result->hint), err->hint);
    plain_result(result);
}

/* On a Node, the configured version may be that of the next upgrade. A bundle is for other hosts. */
static bool keeps_installed_version(const struct exec_ctx *ctx)
{
    if (!files_lexists(ctx, KUBE_KUBELET))
        return false;
    return ctx->cfg->version_lapses ||
           (ctx->kind != STEP_BUNDLE_CREATE && exec_has_program(exec_tool(ctx, TOOL_KUBEADM)));
}

static void waive_minimums(const struct executor_config *cfg, struct facts *facts)
{
    bool is_master = cfg->is_adopted && cfg->must_be_master;

    if (facts->cpus < CHECK_MASTER_CPUS && (is_master || executor_ignores(cfg, "cpu")))
        facts->cpus |= CHECK_WAIVED;
    if (facts->memory_mb < CHECK_MASTER_MEMORY_MB && (is_master || executor_ignores(cfg, "memory")))
        facts->memory_mb |= CHECK_WAIVED;
}

void worker_run(const struct executor_config *cfg, const struct step *step, int agent_fd,
                void (*progress)(void *arg, const struct step_progress *p), void *progress_arg,
                struct step_result *result)
{
    uint64_t begun = clock_ms();
    struct executor_config settings = *cfg;
    struct exec_ctx ctx = {.cfg = &settings,
                           .dry_run = cfg->dry_run,
                           .is_root = geteuid() == 0,
                           .agent_fd = agent_fd,
                           .step_id = step->id,
                           .kind = step->kind,
                           .minor = step->minor,
                           .other_network = step->other_network,
                           .progress = progress,
                           .progress_arg = progress_arg};
    struct step own = *step;
    struct err err = {0};

    if (cfg->settings.ctx)
        cfg->settings.refresh(cfg->settings.ctx, &settings);
    if (keeps_installed_version(&ctx))
        settings.kubernetes_version[0] = '\0';
    patience_begin(&ctx, step->timeout_ms ? worker_limit_ms(step) : 0);
    memset(result, 0, sizeof(*result));
    result->id = step->id;
    result->kind = step->kind;
    result->code = run_step(&ctx, &own, result, &err);
    if (result->code) {
        mem_copy_text(result->text, sizeof(result->text), err.text);
        mem_copy_text(result->hint, sizeof(result->hint), err.hint);
        result->reason = err.reason;
    }
    if (step_family(step->kind) == STEP_FAMILY_HOST && result->host.have_facts)
        waive_minimums(&settings, &result->host.facts);
    plain_result(result);
    packages_adapt_hint(&ctx, result->hint);
    for (size_t i = 0; i < result->finding_count; i++)
        packages_adapt_hint(&ctx, result->findings[i].next);
    result->took_ms = (uint32_t)(clock_ms() - begun);
    journal_close(ctx.journal);
    sodium_memzero(&own, sizeof(own));
}
