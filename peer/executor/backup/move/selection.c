#include "peer/executor/backup/move/selection.h"

#include "peer/executor/kube/api/api.h"
#include "peer/executor/apps/storage/rebind.h"
#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/apps/drain/alive.h"
#include "peer/executor/apps/drain/drain.h"
#include "peer/executor/kube/parse.h"
#include "peer/executor/apps/drain/placement.h"
#include "protocol/base/hint.h"

struct search {
    struct exec_ctx *ctx;
    struct migration *m;
    struct selection *s;
    const char *space;
    const json_t *target; /* its Node */
    json_t *objections;
    bool force;
};

void selection_fini(struct selection *s)
{
    json_decref(s->nodes);
    json_decref(s->pods);
    json_decref(s->volumes);
    json_decref(s->users);
    json_decref(s->budgets);
    json_decref(s->notes);
}

/* ---- volumes ---- */

static int read_volume(const struct search *x, const char *name, json_t **volume, struct err *err)
{
    json_auto_t *claim = NULL;
    int code = api_get(x->ctx, API_OPTIONAL,
                       TEXTF("/api/v1/namespaces/%s/persistentvolumeclaims/%s", x->space, API_ESCAPE(name)),
                       &claim, err);
    const char *bound = jpath_text(claim, "spec.volumeName");

    if (!code && bound[0])
        code = rebind_read(x->ctx, API_ESCAPE(bound), volume, err);
    if (code)
        return code;
    if (!json_equal(jpath_at(*volume, "spec.claimRef.uid"), jpath_at(claim, "metadata.uid"))) {
        err_set(err, KPEER_ENOTFOUND, "claim %s/%s %s", x->space, name,
                claim ? "is not bound" : "does not exist");
        return err_hint(err, "to list the claims that have data: `sudo kpeer volumes`");
    }
    if (jpath_at(claim, "metadata.deletionTimestamp"))
        return err_set(err, KPEER_EREFUSED, "claim %s/%s is being deleted", x->space, name);
    const json_t *owner = jpath_find(jpath_at(claim, "metadata.ownerReferences"), "kind", "Pod");
    if (!owner)
        return 0;
    err_set(err, KPEER_EREFUSED, "claim %s/%s is ephemeral: it is deleted with its pod", x->space, name);
    return err_hint(err, "cordon its host, then: `kubectl -n %s delete pod %s`", HINT_WORD(x->space),
                    HINT_WORD(jpath_text(owner, "name")));
}

static int check_foreign(const struct search *x, const char *claim, const json_t *volume, struct err *err)
{
    if (!x->m->source[0])
        return err_set(err, KPEER_EREFUSED, "kpeer did not create the volume %s of claim %s",
                       apps_name(volume), claim);
    if (!parse_meets_node_terms(jpath_at(volume, "spec.nodeAffinity.required.nodeSelectorTerms"), x->target))
        json_array_append_new(x->objections,
                              json_sprintf("claim %s is used by the same pod, but its volume is not "
                                           "available on %s",
                                           claim, x->m->target));
    return 0;
}

static int add_claim(const struct search *x, const char *name, struct err *err)
{
    const char *claim = TEXTF("%s/%s", x->space, name);
    struct migration *m = x->m;
    json_auto_t *volume = NULL;
    struct volume v;

    if (!name[0] || jpath_find(x->s->volumes, "claim", claim))
        return 0;
    int code = read_volume(x, name, &volume, err);
    if (code || !volume_read(volume, &v))
        return code ? code : check_foreign(x, claim, volume, err);
    const char *host = jpath_text(volume, "metadata.labels." VOLUME_HOST_LABEL);
    if (!m->source[0])
        mem_clip_text(m->source, sizeof m->source, host);
    if (strcmp(host, m->target) == 0)
        return 0;
    if (strcmp(host, m->source) != 0) {
        json_array_append_new(x->s->notes,
                              json_sprintf("claim %s is on %s and needs a move of its own", claim, host));
        return 0;
    }
    if (m->volume_count == MIGRATION_VOLUMES_MAX)
        return err_set(err, KPEER_ELIMIT, "more than %d claims would have to move together",
                       MIGRATION_VOLUMES_MAX);
    mem_clip_text(m->volume[m->volume_count++], APPS_VOLUME_BYTES, v.id);
    json_array_append_new(x->s->notes,
                          json_sprintf("claim %s will move from %s to %s", claim, host, m->target));
    json_t *entry = json_pack("{s:s,s:s,s:s,s:b}", "id", v.id, "claim", claim, "uid", v.uid, "retain",
                              (v.flags & VOLUME_RETAIN) != 0);
    return json_array_append_new(x->s->volumes, entry) ? err_set(err, KPEER_ENOMEM, "out of memory") : 0;
}

static json_t *find_new_user(const struct selection *s)
{
    json_t *pod;

    for (size_t i = 0; (pod = json_array_get(s->pods, i)) != NULL; i++)
        if (volume_is_used_by(s->volumes, pod) && !jpath_find(s->users, "metadata.name", apps_name(pod)))
            break;
    return pod;
}

static int add_users(const struct search *x, struct err *err)
{
    const char *name;
    int code = 0;

    for (json_t *pod; !code && (pod = find_new_user(x->s)) != NULL;) {
        code = json_array_append(x->s->users, pod) ? err_set(err, KPEER_ENOMEM, "out of memory") : 0;
        for (size_t i = 0; !code && (name = volume_claim_at(pod, i)) != NULL; i++)
            code = add_claim(x, name, err);
    }
    return code;
}

/* ---- pods ---- */

static int check_evictions(const struct search *x, struct err *err)
{
    json_auto_t *jobs = json_array();
    const struct drain_view view = {.node = x->m->source,
                                    .pods = x->s->pods,
                                    .budgets = x->s->budgets,
                                    .jobs = jobs,
                                    .nodes = x->s->nodes,
                                    .tied = x->s->users,
                                    .only_tied = true,
                                    .now = time(NULL)};
    int code = drain_list_budgets(x->ctx, x->space, view.budgets, err);

    if (!code)
        code = api_list(x->ctx, API_RETRY, TEXTF("/apis/batch/v1/namespaces/%s/jobs", x->space), jobs, err);
    if (!code)
        code = alive_correct_view(x->ctx, &view, !x->force && json_array_size(view.budgets) > 0, err);
    rules_find(&view, x->objections, x->s->notes);
    return code;
}

/* Only the template shows whether the user has set a pod's nodeName. */
static int check_placement(const struct search *x, const json_t *pod, struct err *err)
{
    const json_t *set = parse_find_controller(pod, "StatefulSet");
    const json_t *owner = set ? set : parse_find_controller(pod, "ReplicaSet");
    const char *path = TEXTF("/apis/apps/v1/namespaces/%s/%s/%s", x->space,
                             set ? "statefulsets" : "replicasets", API_ESCAPE(jpath_text(owner, "name")));
    json_auto_t *controller = NULL, *nodes = json_copy(x->s->nodes);
    struct err why = {.text = "its template sets nodeName"};
    int code = owner ? api_get(x->ctx, API_OPTIONAL, path, &controller, err) : 0;
    const char *pinned = jpath_text(controller, "spec.template.spec.nodeName");

    for (size_t i = json_array_size(nodes); x->m->source_leaves && i-- > 0;)
        if (jpath_is(json_array_get(nodes, i), "metadata.name", x->m->source))
            json_array_remove(nodes, i);
    if (pinned[0] ? strcmp(pinned, x->m->target) != 0 : placement_check(pod, x->s->pods, nodes, &why) != 0)
        json_array_append_new(x->objections, json_sprintf("pod %s/%s cannot run on %s: %s", x->space,
                                                          apps_name(pod), x->m->target, why.text));
    json_array_append_new(
        x->s->notes, json_sprintf("pod %s/%s will be stopped for the final copy", x->space, apps_name(pod)));
    return code;
}

static int check_users(const struct search *x, struct err *err)
{
    int code = check_evictions(x, err);

    json_each (pod, x->s->users)
        json_object_set_new(json_object_get(pod, "spec"), "nodeName", json_string(x->m->target));
    json_each_while (pod, x->s->users, !code)
        code = check_placement(x, pod, err);
    if (json_array_size(x->s->users) == 0 &&
        jpath_find(jpath_at(x->target, "spec.taints"), "effect", "NoSchedule"))
        json_array_append_new(x->objections,
                              json_sprintf("%s is tainted or cordoned, and no pod shows that the "
                                           "claim can be used there",
                                           x->m->target));
    return code;
}

int selection_make(struct exec_ctx *ctx, struct migration *m, bool force, struct selection *s,
                   struct err *err)
{
    const char *name = strchr(m->claim, '/') + 1;
    json_auto_t *objections = json_array();
    struct search x = {ctx,  m,          s,    TEXTF("%.*s", (int)(name - 1 - m->claim), m->claim),
                       NULL, objections, force};

    *s = (struct selection){json_array(), json_array(), json_array(),
                            json_array(), json_array(), json_array()};
    m->source[0] = '\0';
    m->volume_count = 0;
    int code = api_list(ctx, API_RETRY, API_NODES, s->nodes, err);
    if (code)
        return code;
    x.target = jpath_find(s->nodes, "metadata.name", m->target);
    if (!parse_has_condition(x.target, "Ready", "True")) {
        err_set(err, KPEER_EREFUSED, "the Node %s %s", m->target,
                x.target ? "is not ready" : "does not exist");
        return err_hint(err, "to list the hosts: `sudo kpeer members`");
    }
    code = add_claim(&x, name, err);
    if (code || m->volume_count == 0)
        return code;
    code = api_list(ctx, API_RETRY, "/api/v1/" API_UNFINISHED, s->pods, err);
    if (!code)
        code = add_users(&x, err);
    if (!code)
        code = check_users(&x, err);
    json_array_extend(s->notes, objections);
    if (code || force || json_array_size(objections) == 0)
        return code;
    err_set(err, KPEER_EREFUSED, "%s", json_string_value(json_array_get(objections, 0)));
    return err_hint(err, "to move it anyway: `sudo kpeer volumes move --force %s %s`", HINT_WORD(m->claim),
                    HINT_WORD(m->target));
}
