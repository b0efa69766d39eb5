/* Which claims are restored from which backup, and onto which host. */
#include <sys/param.h>

#include "peer/executor/kube/api/api.h"
#include "peer/executor/apps/storage/rebind.h"
#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/base/formats/yamljson.h"
#include "peer/executor/apps/drain/rules.h"
#include "peer/executor/kube/parse.h"
#include "peer/executor/apps/drain/placement.h"
#include "peer/executor/backup/move/restore.h"
#include "peer/executor/backup/move/restore_copies.h"
#include "peer/executor/backup/move/restore_nodes.h"
#include "peer/executor/backup/restic/catalog.h"
#include "peer/executor/backup/restic/history.h"

#define NOTE(s, ...) json_array_append_new((s)->notes, json_sprintf(__VA_ARGS__))

int restore_read_claim(struct exec_ctx *ctx, const char *claim, json_t **out, struct err *err)
{
    if (!migration_is_claim(claim))
        return err_set(err, KPEER_EINVAL, "the backup names an invalid claim");
    return api_get(ctx, API_OPTIONAL, RESTORE_CLAIM_PATH(claim), out, err);
}

static bool is_ready(const struct selection *s, const char *name)
{
    return parse_has_condition(jpath_find(s->nodes, "metadata.name", name), "Ready", "True");
}

static void describe_snapshot(const struct selection *s, const json_t *saved, bool exists)
{
    const char *name = jpath_text(saved, "claim");

    if (json_object_get(saved, "copy")) {
        NOTE(s, "claim %s will %s the data in " VOLUME_PREFIX "%s", name,
             exists ? "get" : "be recreated with", jpath_text(saved, "copy"));
        if (!exists && !json_object_get(saved, "uid"))
            NOTE(s, "the size and labels of %s are not known: apply its manifest afterwards", name);
        return;
    }
    NOTE(s, "claim %s will %s the data of %s (%s)", name, exists ? "get" : "be recreated with",
         BACKUP_NAME(jpath_number(saved, "made_s")), TEXT_SIZE(jpath_number(saved, "bytes")));
    if (json_object_get(saved, "warning"))
        NOTE(s, "the backup of %s may be inconsistent: %s", name, jpath_text(saved, "warning"));
}

/* The volume that a deleted claim gets. */
static char *new_volume_id(const struct migration *m, const char *claim, char out[static APPS_VOLUME_BYTES])
{
    volume_digest(TEXTF("%u %s", m->id, claim), out);
    return out;
}

static int refuse_together(const struct migration *m, const char *claim, struct err *err)
{
    err_set(err, KPEER_EREFUSED, "claim %s cannot be restored together with %s", claim, m->claim);
    err_reason(err, REASON_APART, "");
    return err_hint(err, "restore one claim at a time, with --only");
}

static int refuse_terminating(const char *claim, struct err *err)
{
    err_set(err, KPEER_EREFUSED, "claim %s is being deleted, and waits until no pod uses it", claim);
    return err_hint(err,
                    "stop its pods, for example by scaling their StatefulSet to 0; then repeat this command");
}

static int add_claim(struct migrate_task *t, const struct selection *s, const json_t *saved, struct err *err)
{
    struct migration *m = &t->request;
    const char *name = jpath_text(saved, "claim");
    json_auto_t *claim = NULL, *volume = NULL;
    struct volume v = {.flags = jpath_flag(saved, "retain") ? VOLUME_RETAIN : 0};
    int code = restore_read_claim(t->ctx, name, &claim, err);
    const char *bound = jpath_text(claim, "spec.volumeName"), *id = text_after(bound, VOLUME_PREFIX);

    if (!code && bound[0])
        code = rebind_read(t->ctx, API_ESCAPE(bound), &volume, err);
    if (code && code != KPEER_ENOTFOUND)
        return code;
    if (jpath_at(claim, "metadata.deletionTimestamp"))
        return refuse_terminating(name, err);
    if (bound[0] && (!id || !apps_is_volume(id) ||
                     (volume && !(volume_read(volume, &v) && jpath_is(claim, "metadata.uid", v.uid)))))
        return err_set(err, KPEER_EREFUSED, "kpeer did not create the volume %s for claim %s", bound, name);
    if (m->volume_count == MIGRATION_VOLUMES_MAX)
        return refuse_together(m, name, err);
    new_volume_id(m, name, v.id);
    if (!id && json_object_get(saved, "copy"))
        id = jpath_text_or_null(saved, "id"); /* so that earlier backups of the cluster still find the data */
    mem_clip_text(m->volume[m->volume_count++], APPS_VOLUME_BYTES, id ? id : v.id);
    json_int_t bytes = jpath_number(saved, "bytes"), on_disk = jpath_number(saved, "disk_bytes");
    describe_snapshot(s, saved, claim != NULL);
    json_t *entry = json_pack("{s:s,s:s,s:s,s:b,s:O,s:O*}", "id", id ? id : v.id, "claim", name, "uid",
                              jpath_text(claim, "metadata.uid"), "retain", (v.flags & VOLUME_RETAIN) != 0,
                              "snapshot", json_object_get(saved, "snapshot"), "manifest",
                              volume  ? NULL
                              : claim ? claim
                                      : json_object_get(saved, "manifest"));
    json_object_update_new(entry, json_pack("{s:s,s:I}", "home",
                                            volume ? volume_host_of(volume) : jpath_text(saved, "host"),
                                            "bytes", on_disk ? MIN(bytes, on_disk) : bytes));
    json_object_set(entry, "copy", json_object_get(saved, "copy"));
    if (*jpath_text(saved, "uid") && !jpath_is(claim, "metadata.uid", jpath_text(saved, "uid")))
        json_object_set_new(entry, "origin", json_string(catalog_origin(saved)));
    return json_array_append_new(s->volumes, entry)
               ? err_set(err, KPEER_ENOTFOUND, "the backup lacks claim %s", name)
               : 0;
}

/* A deleted claim is listed by its volume in the backup, and after the check by its new one. */
static bool is_listed(const struct migration *m, const json_t *volumes, const json_t *saved)
{
    const char *name = jpath_text(saved, "claim");
    struct volume v;

    for (size_t i = 0; i < m->volume_count; i++)
        if (volume_read(jpath_find(volumes, "metadata.name", TEXTF(VOLUME_PREFIX "%s", m->volume[i])), &v)
                ? strcmp(v.claim, name) == 0
                : jpath_is(saved, "id", m->volume[i]) ||
                      strcmp(new_volume_id(m, name, v.id), m->volume[i]) == 0)
            return true;
    return false;
}

/* The claim and those that were captured with it, or the claims of the listed volumes. */
static int add_claims(struct migrate_task *t, const struct selection *s, const json_t *all,
                      const json_t *volumes, struct err *err)
{
    const struct migration asked = t->request;
    const json_t *first = jpath_find(all, "claim", asked.claim);
    int code = 0;

    t->request.volume_count = 0;
    json_each_while (saved, all, !code)
        if (saved == first ||
            (asked.only ? is_listed(&asked, volumes, saved)
                        : json_equal(json_object_get(saved, "group"), json_object_get(first, "group"))))
            code = add_claim(t, s, saved, err);
    return code;
}

static int check_default(const struct history *h, const json_t *catalog, const json_t *chosen,
                         struct err *err)
{
    json_auto_t *versions = history_versions(h);

    json_each (item, chosen)
        if (history_check_choice(versions, catalog, jpath_text(item, "claim"), HISTORY_SAME_NAME, err))
            return err->code;
    return 0;
}

/* ---- the target ---- */

static int check_target(const struct selection *s, const json_t *volumes, const char *host, struct err *why)
{
    const json_t *node = jpath_find(s->nodes, "metadata.name", host), *volume;
    struct volume v;

    json_each (pod, s->users)
        json_object_set_new(json_object_get(pod, "spec"), "nodeName", json_string(host));
    json_each (pod, s->users) {
        if (placement_check(pod, s->pods, s->nodes, why))
            return err_wrap(why, "pod %s cannot run on %s", apps_name(pod), host);
        for (size_t k = 0; (volume = json_array_get(volumes, k)) != NULL; k++) {
            json_auto_t *other = volume_read(volume, &v) ? json_pack("[{s:s}]", "claim", v.claim) : NULL;
            if (volume_is_used_by(other, pod) && !jpath_find(s->volumes, "claim", v.claim) &&
                strcmp(volume_host_of(volume), host) != 0 && is_ready(s, volume_host_of(volume)))
                return err_set(why, KPEER_EREFUSED, "pod %s also uses claim %s, which is on %s",
                               apps_name(pod), v.claim, volume_host_of(volume));
        }
    }
    return !json_array_size(s->users) && jpath_find(jpath_at(node, "spec.taints"), "effect", "NoSchedule")
               ? err_set(why, KPEER_EREFUSED, "%s is tainted or cordoned", host)
               : 0;
}

static bool can_take(const struct migration *m, const struct selection *s, const char *host)
{
    for (size_t i = 0; i < m->full_count; i++)
        if (strcmp(m->full[i], host) == 0)
            return false;
    return is_ready(s, host);
}

/* The host with the fewest volumes, if possible among those where the pods can run. A worker wins a tie. Data
 * does not go to a host where they cannot only because a better one is full. */
static const char *choose_target(const struct migration *m, const struct selection *s, const json_t *volumes)
{
    const char *best = "";
    size_t least = m->full_count ? SIZE_MAX / 2 : SIZE_MAX;

    json_each (node, s->nodes) {
        const char *host = apps_name(node);
        size_t load = check_target(s, volumes, host, &(struct err){0}) ? SIZE_MAX / 2 : 0;
        json_each (volume, volumes)
            load += strcmp(volume_host_of(volume), host) == 0 ? 2 : 0;
        load += jpath_at(node, "metadata.labels.node-role.kubernetes.io/control-plane") != NULL;
        if (can_take(m, s, host) && load < least) {
            least = load;
            best = host;
        }
    }
    return best;
}

/* ---- the parts ---- */

struct planning {
    struct migration *m;
    struct selection *all;
    json_t *volumes, *jobs; /* of the cluster */
    json_t *objections;
};

/* A restore is no drain: the user confirms that these pods stop, so their budgets do not count. */
static void find_users(const struct planning *p, const struct selection *s, const struct migration_part *part)
{
    const struct drain_view view = {part->source, s->pods, .jobs = p->jobs, .tied = s->users,
                                    .only_tied = true};

    json_each (pod, s->pods) {
        if (!volume_is_used_by(s->volumes, pod) || json_array_append(s->users, pod) || p->m->missing ||
            !jpath_text(pod, "spec.nodeName")[0])
            continue;
        struct budget_use use;
        (void)rules_judge_budget(&(struct drain_view){.budgets = s->budgets}, pod, &use);
        NOTE(s, "pod %s/%s will stop once all data is fetched%s%s", jpath_text(pod, "metadata.namespace"),
             apps_name(pod), use.budget ? ", regardless of the PodDisruptionBudget " : "",
             apps_name(use.budget));
    }
    if (!p->m->missing && !part->source_down && part->source[0])
        rules_find(&view, p->objections, s->notes);
    json_array_extend(p->all->users, s->users);
}

/* `s` has the volumes of this part only. A volume with a manifest does not exist now. */
static int plan_part(const struct planning *p, const struct selection *s, struct migration_part *part,
                     struct err *err)
{
    struct err why = {0};

    json_each (v, s->volumes) {
        part->used_bytes += (uint64_t)jpath_number(v, "bytes");
        if (json_object_get(v, "manifest"))
            continue;
        if (part->source[0] && !jpath_is(v, "home", part->source))
            return refuse_together(p->m, jpath_text(v, "claim"), err);
        mem_clip_text(part->source, sizeof part->source, jpath_text(v, "home"));
    }
    part->source_down |= part->source[0] && !is_ready(s, part->source);
    find_users(p, s, part);
    const char *home = part->source[0] ? part->source : jpath_text(json_array_get(s->volumes, 0), "home");
    if (!part->target[0])
        mem_clip_text(part->target, sizeof part->target,
                      can_take(p->m, s, home) ? home : choose_target(p->m, s, p->volumes));
    if (!part->target[0] && p->m->full_count) {
        err_set(err, KPEER_EREFUSED, "no other host can take the data");
        return err_reason(err, REASON_NO_ROOM, "");
    }
    if (!is_ready(s, part->target)) {
        err_set(err, KPEER_EREFUSED, "there is no ready Node %s", part->target);
        return err_hint(err, "to list the hosts: `sudo kpeer members`");
    }
    if (strcmp(home, part->target) != 0 && check_target(s, p->volumes, part->target, &why))
        json_array_append_new(p->m->missing ? s->notes : p->objections, json_string(why.text));
    NOTE(s, "the target is %s", part->target);
    if (strcmp(home, part->target) != 0)
        restore_nodes_choose(s, part->target);
    if (part->source_down && !p->m->missing)
        NOTE(s, "%s is not ready: make sure that its pods no longer run there", part->source);
    json_each (v, s->volumes)
        json_object_update_new(v,
                               json_pack("{s:s,s:s}", "source", part->source[0] ? part->source : part->target,
                                         "target", part->target));
    return 0;
}

/* Listed claims form one part for each host. After the check, each part keeps its target. */
static int plan_parts(const struct planning *p, struct err *err)
{
    const struct migration asked = *p->m;
    json_auto_t *by_home = json_object();
    size_t count = 0;

    json_each (each, p->all->volumes)
        json_array_append(yamljson_array(by_home, asked.only && !asked.missing && !asked.copy_count
                                                      ? jpath_text(each, "home")
                                                      : ""),
                          each);
    json_each_member (home, each, by_home) {
        json_auto_t *users = json_array();
        struct selection s = *p->all;
        struct migration_part part = migration_part(&asked, count <= asked.more_count ? count : 0);
        if (count == MIGRATION_PARTS_MAX)
            return refuse_together(p->m, jpath_text(json_array_get(each, 0), "claim"), err);
        s.volumes = each;
        s.users = users;
        part.source[0] = '\0';
        part.used_bytes = 0;
        if (plan_part(p, &s, &part, err))
            return err->code;
        p->m->more_count = count;
        migration_set_part(p->m, count++, &part);
    }
    return 0;
}

static int add_saved_claims(struct migrate_task *t, const json_t *settings, const struct selection *s,
                            const json_t *volumes, struct err *err)
{
    struct migration *m = &t->request;
    json_auto_t *catalog = NULL, *claim = NULL;
    cleanup_history struct history h = {0};

    if (restore_read_claim(t->ctx, m->claim, &claim, err))
        return err->code;
    if (jpath_at(claim,
                 "metadata.deletionTimestamp")) /* its host will keep the data, also without a repository */
        return refuse_terminating(m->claim, err);
    if (history_open(&h, t->ctx, settings, err) ||
        history_find(&h, &(struct history_query){m->from, .claim = m->claim}, &catalog, err) ||
        add_claims(t, s, json_object_get(catalog, "claims"), volumes, err) ||
        (!m->from[0] && check_default(&h, catalog, s->volumes, err)))
        return err->code;
    if (!jpath_flag(catalog, "past"))
        NOTE(s, "this backup is from another cluster, %s", jpath_text(catalog, "cluster"));
    mem_clip_text(m->from, sizeof m->from, jpath_text(catalog, "made"));
    return 0;
}

static int add_copied_claims(struct migrate_task *t, const struct selection *s, const json_t *volumes,
                             struct err *err)
{
    json_auto_t *copies = json_array();
    int code = restore_copies_select(t->ctx, &t->request, volumes, s->pods, copies, err);

    t->request.volume_count = 0;
    json_each_while (copy, copies, !code)
        code = add_claim(t, s, copy, err);
    return code;
}

int restore_select(struct migrate_task *t, const json_t *settings, struct selection *s, struct err *err)
{
    struct migration *m = &t->request;
    json_auto_t *volumes = json_array(), *jobs = json_array(), *objections = json_array();

    *s = (struct selection){json_array(), json_array(), json_array(),
                            json_array(), json_array(), json_array()};
    if (api_list(t->ctx, API_RETRY, API_NODES, s->nodes, err) ||
        api_list(t->ctx, API_RETRY, APPS_VOLUMES_PATH, volumes, err) ||
        api_list(t->ctx, API_RETRY, "/api/v1/" API_UNFINISHED, s->pods, err))
        return err->code;
    restore_nodes_adjust(m, s->nodes);
    if (m->copy_count ? add_copied_claims(t, s, volumes, err)
                      : add_saved_claims(t, settings, s, volumes, err))
        return err->code;
    (void)api_list(t->ctx, API_RETRY, SELECTION_BUDGETS, s->budgets, NULL);
    if (api_list(t->ctx, API_RETRY, "/apis/batch/v1/jobs", jobs, err) ||
        plan_parts(&(struct planning){m, s, volumes, jobs, objections}, err))
        return err->code;
    json_array_extend(s->notes, objections);
    if (t->force || json_array_size(objections) == 0)
        return 0;
    err_set(err, KPEER_EREFUSED, "%s", json_string_value(json_array_get(objections, 0)));
    return err_hint(err, "to restore it anyway, add --force");
}
