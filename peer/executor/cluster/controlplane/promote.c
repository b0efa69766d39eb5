/*
 * More than one control plane. A worker becomes one more in place, out of the cluster's backup, which has all
 * that kubeadm cannot make anew; its pods go on. Its etcd begins as a learner: nobody counts on it before it
 * runs, so a host that dies in the middle costs the cluster nothing.
 */
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/base/formats/parse.h"
#include "peer/executor/base/system/look.h"
#include "peer/executor/host/etcd/etcd.h"
#include "peer/executor/cluster/controlplane/plane.h"
#include "peer/executor/cluster/controlplane/role.h"
#include "peer/executor/host/kubeadm/config/custom.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/base/files.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/host/node/kubelet.h"
#include "peer/executor/host/node/maintenance.h"
#include "protocol/base/mem.h"
#include "protocol/formation/record.h"
#include "protocol/wire/planes.h"

#define VOTE_MS     300000
#define LOOK_MS     1000
#define LEAVE_TRIES 3
#define READY_MS    10000

struct promotion {
    struct exec_ctx *ctx;
    const struct step *step;
    struct record record;
    struct planes planes; /* that there are */
    struct parts_folder parts;
    char *document;
};

/* ---- etcd ---- */

/* A learner that nobody starts keeps others from coming: there may be one at a time. */
static int clear_way(struct promotion *p, struct err *err)
{
    struct etcd_member m[ETCD_MEMBERS_MAX];
    size_t count = 0;
    int rc = etcd_members(p->ctx, &p->planes, m, &count, err);
    for (size_t i = 0; rc == 0 && i < count; i++)
        if (m[i].learner || strcmp(m[i].address, p->step->address) == 0)
            rc = etcd_remove(p->ctx, &p->planes, m[i].id, err);
    return rc;
}

static const struct etcd_member *find_member(const struct promotion *p, const struct etcd_member *m,
                                             size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(m[i].address, p->step->address) == 0)
            return &m[i];
    return NULL;
}

static int start_etcd(struct promotion *p, struct err *err)
{
    struct etcd_member m[ETCD_MEMBERS_MAX];
    char cluster[PLANE_FLAG_MAX] = ""; /* all members, as etcd is told when it starts for the first time */
    size_t count = 0;
    int rc = clear_way(p, err);
    if (rc == 0)
        rc = etcd_add(p->ctx, &p->planes, p->step->node_name, p->step->address, err);
    if (rc == 0)
        rc = etcd_members(p->ctx, &p->planes, m, &count, err);
    for (size_t i = 0; rc == 0 && i < count; i++)
        text_append(cluster, sizeof cluster, ",", "%s=%s", m[i].name[0] ? m[i].name : p->step->node_name,
                    ETCD_URL(m[i].address, 2380));
    if (strchr(cluster, ' ')) /* only the mark of a cut has a space */
        return err_set(err, KPEER_ELIMIT, "etcd has too many members");
    const char *const flags[] = {TEXTF("--initial-cluster=%s", cluster), "--initial-cluster-state=existing",
                                 NULL};
    return rc ? rc : plane_etcd(p->ctx, flags, "promote", p->document, err);
}

/* It gets its vote once it has caught up, which etcd itself judges. */
static int await_vote(struct promotion *p, struct err *err)
{
    struct etcd_member m[ETCD_MEMBERS_MAX];
    struct err last = {0};
    size_t count = 0;
    int rc = etcd_members(p->ctx, &p->planes, m, &count, err);
    const struct etcd_member *own = rc == 0 ? find_member(p, m, count) : NULL;
    if (rc == 0 && !own)
        rc = err_set(err, KPEER_ESTATE, "this host was removed from etcd again");
    struct waiting wait = waiting_quietly(VOTE_MS, LOOK_MS, NULL);
    while (rc == 0 && etcd_give_vote(p->ctx, &p->planes, own->id, &last) != 0)
        rc = waiting_pause(p->ctx, &wait, err, "etcd on this host does not catch up: %.200s", last.text);
    return rc;
}

int plane_join_etcd(struct exec_ctx *ctx, const struct step *step, const struct planes *planes,
                    char *document, struct err *err)
{
    struct promotion p = {.ctx = ctx, .step = step, .planes = *planes, .document = document};
    int rc = start_etcd(&p, err);
    return rc ? rc : await_vote(&p, err);
}

/* ---- all of it ---- */

static int add_plane(struct promotion *p, struct err *err)
{
    static const struct plane_phase before[] = {{"certs", "all", NULL},
                                                {"kubeconfig", "admin", NULL},
                                                {"kubeconfig", "controller-manager", NULL},
                                                {"kubeconfig", "scheduler", NULL}};
    int rc = plane_customize(p->ctx, &p->parts, p->document, err);
    for (size_t i = 0; rc == 0 && i < COUNT_OF(before); i++)
        rc = plane_phase(p->ctx, &before[i], "promote", p->document, err);
    if (rc == 0)
        exec_say(p->ctx, "promote", 30, "etcd joins the others");
    if (rc == 0)
        rc = plane_join_etcd(p->ctx, p->step, &p->planes, p->document, err);
    if (rc == 0)
        exec_say(p->ctx, "promote", 70, "the API server starts");
    if (rc == 0)
        rc = plane_run_api(p->ctx, "promote", p->step->address, p->document, err);
    custom_end(p->ctx, rc == 0);
    if (rc == 0)
        rc = exec_sync(p->ctx, err);
    if (rc == 0)
        plane_bind_kubelet_client(p->ctx);
    /* No taint: whoever ran pods goes on doing so. */
    json_auto_t *label = json_pack("{s:{s:{s:s}}}", "metadata", "labels", ROLE_LABEL, "");
    return rc ? rc : api_patch(p->ctx, API_RETRY, API_NODE(p->step->node_name), label, err);
}

/* 0: etcd's own list shows that it does not count on this host, or there is no data here to lose. */
static int leave_etcd(struct exec_ctx *ctx, const struct planes *planes, const char *address,
                      const char *name, struct err *err)
{
    struct etcd_member m[ETCD_MEMBERS_MAX];
    bool data = files_lexists(ctx, ETCD_DATA "/member");
    bool there = planes->count && (data || files_lexists(ctx, KUBE_ADMIN));
    int rc = 0;
    for (int tries = 0; rc == 0 && there && tries < LEAVE_TRIES; tries++) {
        size_t count = 0;
        there = false;
        rc = etcd_members(ctx, planes, m, &count, err);
        for (size_t i = 0; rc == 0 && i < count; i++)
            if ((address && strcmp(m[i].address, address) == 0) || strcmp(m[i].name, name) == 0) {
                there = true;
                (void)etcd_remove(ctx, planes, m[i].id, err);
            }
    }
    if (rc == 0 && there)
        rc = err_set(err, KPEER_EIO, "it cannot be removed from etcd's members");
    return rc && data ? err_wrap(err, "this host is still an etcd member") : 0;
}

/* What etcd counts on stays, and goes on: the agent tries again to take it away. */
static void take_back(struct promotion *p)
{
    struct err why = {0};
    spawn_uncancel(); /* the end of its time ends here */
    int rc = leave_etcd(p->ctx, &p->planes, p->step->address, p->step->node_name, &why);
    if (rc == 0)
        rc = plane_take_away(p->ctx, &why);
    exec_say(p->ctx, "promote", -1, "%s",
             rc ? why.text : "removing the incomplete control plane from this host");
}

/* Undoing a failed promotion would set that etcd's data aside. Only kubeadm's etcd has the metrics port. */
static int refuse_other_etcd(const struct exec_ctx *ctx, struct err *err)
{
    enum { CLIENT_PORT = 2379, METRICS_PORT = 2381 };
    cleanup_free char *tcp = look_tcp(ctx);

    if (!parse_tcp_listens(tcp, CLIENT_PORT) || parse_tcp_listens(tcp, METRICS_PORT) ||
        files_lexists(ctx, COMPONENT_MANIFEST("etcd")))
        return 0;
    err_set(err, KPEER_EREFUSED, "this host runs its own etcd on TCP %d, and a master needs that port",
            CLIENT_PORT);
    return err_hint(err, "add another host; or stop that etcd, and move its data out of " ETCD_DATA);
}

int promote_node(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    struct promotion p = {.ctx = ctx, .step = step};
    (void)result;
    if (ctx->dry_run)
        return err_set(err, KPEER_ESTATE, "a dry run has no cluster");
    int rc = refuse_other_etcd(ctx, err);
    if (rc == 0)
        rc = record_verify(step->record, step->record_bytes, &p.record, err);
    if (rc == 0)
        rc = planes_decode(step->blob, step->blob_bytes, &p.planes, err);
    if (rc == 0)
        rc = plane_open_backup(ctx, step, &p.record, &p.parts, &p.document, err);
    if (rc == 0 && (rc = add_plane(&p, err)) != 0)
        take_back(&p);
    if (rc == 0)
        plane_forget_restore(ctx);
    files_wipe(&p.document);
    parts_close(&p.parts);
    return rc;
}

/* ---- and back ---- */

/* After an upgrade it talks to this host's own API server, which ends. */
static void lead_kubelet(struct exec_ctx *ctx)
{
    struct err why = {0};
    bool changed = false;
    int rc = kubelet_use_endpoint(ctx, &changed, &why);
    rc = rc || !changed ? rc : maintenance_restart_kubelet(ctx, &why);
    if (rc)
        exec_say(ctx, "demote", -1, "%s", why.text);
}

static bool is_given_up(struct exec_ctx *ctx, const struct planes *planes, const char *name)
{
    const char *const words[] = {"get", "--keys-only", PLANE_GIVEN_UP(name), NULL};
    cleanup_free char *found = NULL;
    return files_lexists(ctx, ETCD_DATA "/member") &&
           etcd_control(ctx, planes, NULL, words, &found, &(struct err){0}) == 0 && strstr(found, words[2]);
}

int demote_node(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    struct planes planes;
    (void)result;
    int rc = planes_decode(step->blob, step->blob_bytes, &planes, err);
    if (rc || ctx->dry_run)
        return rc;
    if (planes_has(&planes, step->node_name))
        return err_set(err, KPEER_EREFUSED, "this host is one of the cluster's masters");
    rc = leave_etcd(ctx, &planes, NULL, step->node_name, err);
    if (rc == 0 && is_given_up(ctx, &planes, step->node_name))
        rc = plane_retire(ctx, err);
    if (rc)
        return rc;
    lead_kubelet(ctx);
    rc = plane_take_away(ctx, err);
    if (rc)
        return rc;
    plane_forget_restore(ctx);
    exec_say(ctx, "demote", 100, "this host is a worker from now on");
    return 0;
}

static int unmark_others(struct exec_ctx *ctx, const struct planes *planes, struct err *err)
{
    json_auto_t *nodes = json_array();
    int rc = role_list_masters(ctx, nodes, err);
    json_each_while (node, nodes, rc == 0) {
        const char *name = jpath_text(node, "metadata.name");
        if (!planes_has(planes, name))
            rc = role_unmark(ctx, name, err);
    }
    return rc;
}

/* A learner may be one that joins just now: whoever calls this sees to it that none does. */
int tidy_etcd_members(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                      struct err *err)
{
    struct etcd_member m[ETCD_MEMBERS_MAX];
    struct planes planes;
    size_t count = 0;
    (void)result;
    int rc = planes_decode(step->blob, step->blob_bytes, &planes, err);
    if (rc || ctx->dry_run)
        return rc;
    rc = kube_need_admin(ctx, err);
    if (rc)
        return rc;
    rc = etcd_members(ctx, &planes, m, &count, err);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        if (m[i].name[0] && !m[i].learner && planes_has(&planes, m[i].name))
            continue;
        exec_say(ctx, "etcd", -1, "%s is not a master, and leaves etcd",
                 m[i].name[0] ? m[i].name : m[i].address);
        rc = etcd_remove(ctx, &planes, m[i].id, err);
    }
    if (rc == 0)
        rc = unmark_others(ctx, &planes, err);
    else if (api_check_ready(ctx, NULL, READY_MS, NULL))
        rc = err_set(err, KPEER_ETIMEOUT, "etcd has no quorum: it still lists hosts that are not masters");
    return rc;
}

int check_etcd_down(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                    struct err *err)
{
    struct planes planes;
    (void)result;
    int rc = planes_decode(step->blob, step->blob_bytes, &planes, err);
    if (rc || ctx->dry_run || planes.count != 1 || !etcd_is_healthy(ctx, planes.host[0].address))
        return rc;
    err_set(err, KPEER_ESTATE, "kpeer on %s does not answer, but its etcd is healthy, so it stays a master",
            planes.host[0].name);
    return err_hint(err, "on %s: `sudo kpeer up`", planes.host[0].name);
}
