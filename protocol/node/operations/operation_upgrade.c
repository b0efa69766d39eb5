/* kpeer upgrade. The plan's data is the Nodes and the versions to pass (protocol/wire/nodes.h). They are read
 * from the cluster, so a new upgrade continues where a failed one stopped. */
#include <stdio.h>

#include "protocol/base/hint.h"
#include "protocol/base/wanted.h"
#include "protocol/check/upgrade.h"
#include "protocol/node/operations/operations_state.h"

#define WAIT_MS 600000

enum { CORDONED = 1 << 0, CHANGING = 1 << 1 };

/* The caller frees the result. NULL: there are none. */
static struct nodes *read_nodes(const struct step_context *c)
{
    struct nodes *nodes = node_alloc(c->n, sizeof *nodes);
    if (nodes && nodes_decode(c->plan->data, c->plan->data_bytes, nodes, NULL) == 0)
        return nodes;
    free(nodes);
    return NULL;
}

static void write_nodes(struct operation_plan *p, const uint8_t *bytes, size_t size)
{
    p->data_bytes = size <= sizeof p->data ? size : 0;
    if (p->data_bytes)
        memcpy(p->data, bytes, size);
}

static void store_nodes(const struct step_context *c, const struct nodes *nodes)
{
    cleanup_free uint8_t *bytes = NULL;
    size_t size = 0;
    c->n->no_memory |= nodes_encode(nodes, &bytes, &size, NULL) != 0;
    write_nodes(c->plan, bytes, size);
}

static struct operation_host *find_host(struct operation_plan *p, const char *name)
{
    for (size_t i = 0; i < p->host_count; i++)
        if (strcmp(p->host[i].name, name) == 0)
            return &p->host[i];
    return NULL;
}

static int admit_host(const struct step_context *c, struct err *err)
{
    c->host->rank = !c->host->master;
    return operation_need_host(c, KPEER_ETIMEOUT, err);
}

/* ---- checks ---- */

static int note_health(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    bool unhealthy = reply->code == KPEER_EPREFLIGHT || reply->code == KPEER_ESTATE;
    operation_set_problem(c, unhealthy ? reply->text : "", "");
    return unhealthy ? 0 : operation_keep_result(c, reply, err);
}

/* kubeadm supports no upgrade of a Node across a minor version. */
static int check_absent(const struct node_at *node, const char *target, const char *cure, struct err *err)
{
    struct version has = {0}, gets = {0};
    if (!version_parse(node->version, &has) || !version_parse(target, &gets) || gets.minor <= has.minor + 1)
        return 0;
    err_set(err, KPEER_EREFUSED,
            "%s cannot be skipped: with %s, it would be more than one minor version behind", node->name,
            node->version);
    err_reason(err, REASON_OWN_COMMAND, "");
    return err_hint(err, "%s, or go only this far: `sudo kpeer upgrade %u.%u --skip-unreachable`", cure,
                    has.major, has.minor + 1);
}

/* The upgrade of a master replaces that Node's kube-proxy, so the user has to ask for it. */
static int check_unmanaged(const struct step_context *c, const struct node_at *node, const char *target,
                           struct err *err)
{
    if (node->master || !(c->plan->options & OPTION_SKIP)) {
        err_set(err, KPEER_EREFUSED, "the Node %s has no kpeer, so kpeer cannot upgrade it", node->name);
        return err_hint(
            err, "on its host: `sudo kpeer up --adopt`; %sif that host is gone: `kubectl delete node %s`",
            node->master ? "" : "to leave it out, add --skip-unreachable; ", HINT_WORD(node->name));
    }
    if (check_absent(node, target, "adopt it or upgrade it with kubeadm", err))
        return err->code;
    const char *note =
        TEXTF("%s has no kpeer and will keep %s: upgrade it with kubeadm", node->name, node->version);
    operation_add_notes(c, note, strlen(note));
    return 0;
}

static int check_node(const struct step_context *c, const struct node_at *node, const char *target,
                      struct err *err)
{
    const struct operation_host *h = find_host(c->plan, node->name);
    const struct member *m = h ? node_member(c->n, &h->id) : NULL;
    if (!m)
        return check_unmanaged(c, node, target, err);
    if (h->absent)
        return check_absent(node, target, "switch it on", err);
    bool needs_it = node->begun[0] || h->missed & 1U << OPERATION_UPGRADE; /* the upgrade may be the fix */
    if ((!node->ready || h->problem[0]) && !needs_it) {
        err_set(err, KPEER_EREFUSED, "%s is not eligible: %s", node->name,
                h->problem[0] ? h->problem : "its Node is not Ready");
        return err_hint(err, "on that host: `sudo kpeer why`");
    }
    if (wanted_fits(m->profile.wanted_version, target))
        return 0;
    err_set(err, KPEER_EREFUSED, "the configuration of %s asks for Kubernetes %s, not %s", node->name,
            m->profile.wanted_version, target);
    return err_hint(err, "set kubernetes there to the new version, then: `sudo kpeer up`");
}

/* Every host needs the new images first: one that cannot pull them would lose its pod network. */
static void plan_addons(const struct step_context *c, const char *outdated, bool has_unmanaged)
{
    char note[ERR_TEXT_BYTES];

    text_format(note, sizeof note, "these add-ons will be upgraded: %s", outdated);
    c->host->checked.can_align = !has_unmanaged;
    if (has_unmanaged)
        text_format(note, sizeof note, "these add-ons are not upgraded until every Node has kpeer: %s",
                    outdated);
    for (const struct operation_host *h = c->plan->host; h < c->plan->host + c->plan->host_count; h++) {
        if (!h->absent)
            continue;
        c->host->checked.can_align = false;
        text_format(note, sizeof note, "these add-ons are not upgraded until %s is back: %s", h->name,
                    outdated);
    }
    operation_add_notes(c, note, strlen(note));
}

static int check_nodes(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    if (reply->code)
        return reply->code;
    write_nodes(c->plan, reply->blob, reply->blob_bytes);
    operation_add_notes(c, reply->text, strlen(reply->text));
    cleanup_free struct nodes *nodes = read_nodes(c);
    if (!nodes)
        return err_set(err, KPEER_EINVAL, "cannot read the list of Nodes");
    memcpy(c->host->version, nodes->way_count ? nodes->way[nodes->way_count - 1] : nodes->version,
           sizeof c->host->version);
    size_t present = 0;
    bool has_unmanaged = false;
    for (size_t i = 0; i < nodes->count; i++) {
        if (check_node(c, &nodes->node[i], c->host->version, err))
            return err->code;
        const struct operation_host *h = find_host(c->plan, nodes->node[i].name);
        has_unmanaged |= !h;
        if (h && !h->absent)
            nodes->node[present++] = nodes->node[i];
    }
    if (reply->hint[0])
        plan_addons(c, reply->hint, has_unmanaged);
    nodes->count = present;
    store_nodes(c, nodes);
    return 0;
}

/* ---- from version to version ---- */

static bool lacks_version(const struct step_context *c)
{
    cleanup_free struct nodes *nodes = read_nodes(c);
    return nodes && upgrade_lacks(nodes, c->host->name, c->plan->cluster.version);
}

/* The upgrade of a master replaces kube-proxy and CoreDNS on the workers too. */
static bool gets_new_addons(const struct step_context *c)
{
    const struct operation_host *current = &c->plan->host[c->plan->current];
    cleanup_free struct nodes *nodes = read_nodes(c);
    return current->master && nodes && upgrade_lacks(nodes, c->host->name, current->version);
}

static bool has_work(const struct step_context *c)
{
    cleanup_free struct nodes *nodes = read_nodes(c);
    return nodes && nodes->way_count;
}

static bool next_version(const struct step_context *c)
{
    cleanup_free struct nodes *nodes = read_nodes(c);
    c->n->operation->stopped_upgrade.code = 0;
    if (!nodes || c->plan->round >= nodes->way_count)
        return false;
    memcpy(c->host->version, nodes->way[c->plan->round], sizeof c->host->version);
    return true;
}

static bool next_host(const struct step_context *c)
{
    cleanup_free struct nodes *nodes = read_nodes(c);
    struct upgrade_next next;
    if (nodes && c->plan->round && upgrade_next(nodes, &next)) {
        upgrade_done(nodes, &next);
        store_nodes(c, nodes);
    }
    struct operation_host *h =
        nodes && upgrade_next(nodes, &next) ? find_host(c->plan, nodes->node[next.node].name) : NULL;
    if (!h)
        return false;
    c->plan->current = (uint32_t)(h - c->plan->host);
    memcpy(h->version, nodes->way[next.way], sizeof h->version);
    return true;
}

/* A host that reports a failure has rolled itself back. A silent one may be half upgraded. */
static int end_change(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    (void)err;
    if (c->host->answered)
        c->host->changes &= (uint16_t)~CHANGING;
    return reply->code;
}

static int report_version(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    (void)err;
    if (!reply->code)
        operation_say(c->n, c->host, TEXTF("upgraded to %s", c->host->version));
    return reply->code;
}

static bool can_align(const struct step_context *c)
{
    return c->host->checked.can_align;
}

/* A host with an older kpeer gets the defaults at a later upgrade. */
static int report_defaults(const struct step_context *c, const struct rpc_reply *reply, struct err *err)
{
    (void)err;
    if (reply->code)
        return reply->code == KPEER_EVERSION ? 0 : reply->code;
    if (reply->text[0]) {
        operation_add_notes(c, reply->text, strlen(reply->text));
        operation_say(c->n, c->host, reply->text);
    }
    return 0;
}

/* ---- the add-ons ---- */

static bool has_outdated_addons(const struct step_context *c)
{
    return c->plan->cluster.checked.can_align;
}

/* A rollout needs no cleanup, so no bit marks the plan as changed. */
static bool begin_rollout(const struct step_context *c)
{
    c->plan->changed |= has_outdated_addons(c);
    return c->plan->round == 0;
}

/* The hint ends with the command that resumes it. Without the user's version, that would go to the newest. */
static void advise_resuming(const struct step_context *c)
{
    struct operation_plan *p = c->plan;
    char first[ERR_HINT_BYTES - STEP_VERSION_BYTES - 80];
    if (!p->code || p->code == KPEER_ECANCELED)
        return;
    mem_clip_text(first, sizeof first, p->hint[0] ? p->hint : "fix the cause");
    if (p->reason.kind != REASON_OWN_COMMAND)
        text_format(p->hint, sizeof p->hint, "%s; then: `sudo kpeer upgrade%s%s%s%s%s`", first,
                    p->wanted[0] ? " " : "", HINT_SYNTAX(p->wanted[0] ? HINT_WORD(p->wanted) : ""),
                    p->options & OPTION_DRY_RUN ? " --dry-run" : "",
                    p->options & OPTION_FORCE ? " --force" : "",
                    p->options & OPTION_SKIP ? " --skip-unreachable" : "");
    if (p->changed)
        c->n->operation->stopped_upgrade = rpc_done(p->code, p->error, p->hint);
}

static void end_upgrade(const struct step_context *c)
{
    operation_record_missed(c, c->plan->changed);
    advise_resuming(c);
}

static const struct operation_step steps[] = {
    {FOR_CLUSTER, TASK_UPGRADE_PLAN, .applies = operation_never_applies},
    {FOR_CLUSTER, TASK_UPGRADE_CLUSTER, .applies = operation_never_applies},
    {FOR_ALL, TASK_UPGRADE_CHECK, .judge = note_health},
    {FOR_CLUSTER, TASK_UPGRADE_LOOK, "checking which versions are available", .judge = check_nodes},
    {FOR_EACH, TASK_DRAIN_CHECK, .tolerant = true, .applies = lacks_version, .judge = operation_keep_notes},

    {FOR_ALL, TASK_UPGRADE_FETCH, "downloading Kubernetes", .confirms = true, .applies = lacks_version,
     .next = next_version},
    {FOR_CLUSTER, TASK_BACKUP, "taking a backup", .applies = has_work},
    /* Again, because a host's turn may come hours later, and the kubelet deletes unused images. */
    {FOR_EACH, TASK_UPGRADE_FETCH, "checking its downloads", .next = next_host},
    {THEN_WORKERS, TASK_UPGRADE_FETCH, .applies = gets_new_addons},
    {THEN_HOST, TASK_UPGRADE_OPEN, "draining", .makes = CORDONED},
    {THEN_HOST, TASK_UPGRADE_HOST, "upgrading", .makes = CHANGING, .clears = CHANGING, .judge = end_change},
    {THEN_HOST, TASK_UPGRADE_CLOSE, "waiting for its workloads", .clears = CORDONED, .judge = report_version},
    {FOR_ALL, TASK_UPGRADE_ALIGN, .applies = can_align},

    {FOR_CLUSTER, TASK_ADDONS_ANNOUNCE, .applies = has_outdated_addons},
    {FOR_ALL, TASK_ADDONS_FETCH, "downloading the add-ons", .applies = has_outdated_addons},
    {FOR_CLUSTER, TASK_ADDONS_ROLL, "upgrading the add-ons", "the add-ons are upgraded",
     .applies = has_outdated_addons, .next = begin_rollout},

    {FOR_EACH, TASK_HOST_DEFAULTS, .judge = report_defaults},
    /* A rollback needs a backup of the same minor version. */
    {FOR_CLUSTER, TASK_BACKUP, "backing up the upgraded cluster", .optional = true, .applies = has_work,
     .judge = operation_ignore_failure},
};

static const struct operation_step cleanup[] = {
    {FOR_EACH, TASK_UPGRADE_HOST, "finishing its upgrade", .clears = CHANGING, .judge = end_change},
    {FOR_EACH, TASK_UPGRADE_CLOSE, "uncordoning", .clears = CORDONED, .after = CHANGING},
};

const struct operation_type operation_upgrade = {OPERATION_TABLES(steps, cleanup), .timeout_ms = WAIT_MS,
                                                 .resumes = true, .admit = admit_host, .ended = end_upgrade};
