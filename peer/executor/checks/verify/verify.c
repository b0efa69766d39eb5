/* The step of `kpeer verify` on the master: a test pod is created, checked from each host, and deleted. */
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/checks/verify/new_pod.h"
#include "peer/executor/checks/verify/trial.h"
#include "protocol/base/hint.h"
#include "peer/executor/checks/verify/verify.h"

#define PLACE_MS  20000 /* for the scheduler */
#define HOSTS_MS  30000 /* kept for the checks of the hosts */
#define REMOVE_MS 30000

/* ---- waiting ---- */

static const char *state_of(const struct trial *t)
{
    return t->tried.found ? t->tried.state : "it is gone";
}

static bool is_placed(void *trial)
{
    struct trial *t = trial;

    (void)trial_read_tried(t);
    if (!t->tried.node[0])
        trial_say(t, "scheduled", "waiting until the test pod is scheduled");
    return t->tried.node[0];
}

static bool is_serving(void *trial)
{
    struct trial *t = trial;

    if (trial_read_tried(t) && t->tried.ip[0])
        return true;
    trial_say(t, "serves", TEXTF("waiting until the test pod answers on %s: %s", t->tried.node, state_of(t)));
    return false;
}

/* ---- the test pod ---- */

/* Nobody's pod would be placed, either. */
static void note_unplaced(struct trial *t)
{
    const char *state = state_of(t);
    struct parse_node node = {0};
    if (t->all == 1)
        parse_node(json_array_get(t->listed, 0), &node);
    if (!node.role_taint[0]) {
        trial_note(
            t, FINDING_RED, PROBE_SCHEDULED,
            "is a worker ready? `sudo kpeer members`; is it cordoned or full? `kubectl describe nodes`",
            "the test pod cannot be scheduled: %s", state);
        return;
    }
    const char *next = TEXTF("add a host, or let the master run pods: `kubectl taint nodes --all %s-`",
                             HINT_WORD(node.role_taint));
    trial_note(t, FINDING_RED, PROBE_SCHEDULED, next, "there is no worker, and the master runs no pods: %s",
               state);
}

static void note_placed(struct trial *t)
{
    trial_note(t, FINDING_GREEN, PROBE_SCHEDULED, "", "the test pod is on %s, %s", t->tried.node,
               strcmp(t->tried.node, t->step->node_name) != 0 ? "a worker" : "the only host");
}

static void check_address(struct trial *t)
{
    struct parse_node node = {0};
    const char *ip = t->tried.ip;
    parse_node(jpath_find(t->listed, "metadata.name", t->tried.node), &node);
    if (!cni_of(t->ctx)->uses_node_range)
        trial_note(t, FINDING_GREEN, PROBE_ADDRESS, "", "the pod network has assigned %s", ip);
    else if (!parse_in_cidr(ip, t->step->pod_cidr) || !parse_in_cidr(ip, node.pod_cidr))
        trial_note(t, FINDING_RED, PROBE_ADDRESS,
                   "an old cni0 or /etc/cni/net.d is in use there: `sudo kpeer leave`, then `sudo kpeer up`",
                   "%s is not in the range of %s, %s, and of all pods, %s", ip, t->tried.node,
                   node.pod_cidr[0] ? node.pod_cidr : "none", t->step->pod_cidr);
    else
        trial_note(t, FINDING_GREEN, PROBE_ADDRESS, "", "%s is in the range of %s, %s", ip, t->tried.node,
                   node.pod_cidr);
}

/* ---- the whole ---- */

/* All Nodes, or an even sample of many. One that is not ready starts no pod, and could not delete it. */
static void choose_nodes(struct trial *t)
{
    t->all = json_array_size(t->listed);
    for (size_t i = 0; i < t->all; i++) {
        struct parse_node node;
        parse_node(json_array_get(t->listed, i), &node);
        if (!node.name[0] || i * TEST_HOSTS_MAX / t->all == (i + 1) * TEST_HOSTS_MAX / t->all)
            continue;
        if (!node.ready)
            trial_note(t, FINDING_RED, PROBE_REACHED,
                       "check its kubelet there: `sudo journalctl -u kubelet -n 50`",
                       "%s cannot be asked to call: %s", node.name,
                       node.ready_reason[0] ? node.ready_reason : "its Node is not Ready");
        else
            memcpy(t->node[t->nodes++], node.name, sizeof node.name);
    }
}

/* The pods of a deleted Node stay ready until Kubernetes collects them, up to a minute later. The hosts would
 * report such a probe pod as unreachable. */
static void delete_orphaned_probes(const struct trial *t)
{
    json_auto_t *pods = json_array();

    (void)api_list(t->ctx, API_ONCE, PROBE_PATH "/pods?labelSelector=app%3D" PROBE_NAME, pods, NULL);
    json_each (pod, pods) {
        const char *node = jpath_text(pod, "spec.nodeName"), *name = jpath_text(pod, "metadata.name");

        if (node[0] && !jpath_find(t->listed, "metadata.name", node))
            (void)api_delete(t->ctx, API_ONCE, TEXTF(PROBE_PATH "/pods/%s?gracePeriodSeconds=0", name), NULL);
    }
}

static int check_placed_pod(struct trial *t, uint64_t begun_ms, struct err *err)
{
    char node[STEP_NAME_BYTES];
    uint32_t left = exec_left_ms(t->ctx);
    memcpy(node, t->tried.node, sizeof node);
    note_placed(t);
    uint64_t until_ms = clock_ms() + (left > HOSTS_MS + PLACE_MS ? left - HOSTS_MS : left / 2);
    int rc = test_pods_await(&t->pods, is_serving, t, &until_ms, err);
    if (rc != 0)
        return rc;
    if (!t->tried.running || !t->tried.ip[0]) {
        trial_note(t, FINDING_RED, PROBE_SERVES,
                   "there: `kpeer images list`, `sudo kpeer images pull`; `sudo journalctl -u kubelet -n 50`",
                   "the test pod on %s does not answer: %s", node, state_of(t));
        return 0;
    }
    trial_note(t, FINDING_GREEN, PROBE_SERVES, "", "it answered after %.1f s",
               (double)(clock_ms() - begun_ms) / 1000);
    check_address(t);
    rc = trial_check_hosts(t, err);
    if (rc == 0 && !t->tried.running)
        trial_note(t, FINDING_RED, PROBE_SERVES,
                   "there: `sudo journalctl -u kubelet -n 50`; was it out of memory? `sudo dmesg`",
                   "the test pod on %s stopped answering: %s", node, state_of(t));
    return rc;
}

/* Those of the hosts' own probes are stored already. A run that passes also clears hosts outside its sample.
 */
static void store_failures(struct trial *t, bool is_complete)
{
    for (size_t i = 0; is_complete && !probe_first_fault(t->result) && t->all > t->nodes && i < t->all; i++)
        trial_store_failure(t, jpath_text(json_array_get(t->listed, i), "metadata.name"), NULL);
    for (const struct finding *f = t->result->findings; f < t->result->findings + t->result->finding_count;
         f++)
        if (f->level == FINDING_RED && probe_is(f->check, PROBE_SCHEDULED))
            failures_store(t->ctx, t->listed, NULL, PROBE_SCHEDULING, f);
        else if (f->level == FINDING_RED && probe_id_of(f->check) > PROBE_SCHEDULED)
            trial_store_failure(t, t->tried.node, f);
}

/* The test pod needs no controller, so it cannot disprove what the new-pod test has found. */
static void recheck_scheduling(struct trial *t)
{
    struct finding fault = {0};

    if (failures_has(jpath_find(t->listed, "metadata.name", t->step->node_name), PROBE_SCHEDULING) &&
        !new_pod_is_scheduled(t->ctx, t->step->node_name, &fault) && fault.check[0])
        trial_note(t, FINDING_RED, PROBE_SCHEDULED, fault.next, "%s", fault.detail);
}

static int run_trial(struct trial *t, unsigned life_s, struct err *err)
{
    uint64_t begun_ms = clock_ms();
    exec_say(t->ctx, "verify", -1, "creating test pods");
    int rc = spawn_canceled() ? KPEER_ECANCELED : test_pods_end(&t->pods, true, err);
    if (rc != 0)
        return err_wrap(err, "cannot delete the objects of an earlier run");
    rc = api_list(t->ctx, API_RETRY, API_NODES, t->listed, err);
    if (rc != 0)
        return rc;
    choose_nodes(t);
    delete_orphaned_probes(t);
    rc = trial_create(t, life_s, err);
    if (rc == 0)
        rc = test_pods_await(&t->pods, is_placed, t, &(uint64_t){clock_ms() + PLACE_MS}, err);
    if (rc == 0 && t->tried.node[0]) {
        recheck_scheduling(t);
        return check_placed_pod(t, begun_ms, err);
    }
    if (rc == 0)
        note_unplaced(t);
    return rc;
}

/* In any ending, so also when the step was cancelled, now or before, or its time is over. */
static void end_trial(struct trial *t, uint64_t deadline_ms)
{
    struct err why = {0};
    uint64_t begun_ms = clock_ms();
    bool canceled = spawn_canceled();
    t->ctx->deadline_ms = deadline_ms;
    exec_say(t->ctx, "removed", -1, "deleting the test pods");
    int rc = test_pods_end(&t->pods, true, &why);
    if (rc != 0 && spawn_canceled())
        rc = test_pods_end(&t->pods, true, &why);
    if (rc != 0)
        trial_note(t, FINDING_RED, PROBE_REMOVED,
                   "`kubectl -n " PROBE_NAMESPACE " delete " TRIAL_KINDS " -l app=" TRIAL_NAME
                   " --force --grace-period=0`",
                   "it is not deleted yet: %s", why.text);
    else if (!canceled && !trial_await_volumes(t->ctx))
        trial_note(t, FINDING_WARN, PROBE_REMOVED,
                   "kpeer removes them when their hosts respond: `kubectl get pv`",
                   "it was deleted, but the volumes of its claims remain");
    else
        trial_note(t, FINDING_GREEN, PROBE_REMOVED, "", "it was deleted after %.1f s",
                   (double)(clock_ms() - begun_ms) / 1000);
}

static int tell_outcome(const struct step_result *r, struct err *err)
{
    for (size_t i = 0; i < r->finding_count; i++) {
        const struct finding *f = &r->findings[i];
        if (f->level != FINDING_RED)
            continue;
        err_set(err, KPEER_EIO, "%s: %s", f->check, f->detail);
        return err_hint(err, "%s", f->next);
    }
    return 0;
}

static int rehearse_trial(struct exec_ctx *ctx, const struct step *step, struct err *err)
{
    exec_say(
        ctx, "verify", -1,
        "would run a test pod on another Node than %s, see that its address is in %s, have the other hosts "
        "call it, and delete it",
        step->node_name, step->pod_cidr);
    return err_set(err, KPEER_ESTATE, "a dry run has no cluster, so there is no pod to try");
}

int kube_verify(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    if (ctx->dry_run)
        return rehearse_trial(ctx, step, err);
    int rc = kube_need_admin(ctx, err);
    if (rc != 0)
        return rc;
    uint64_t deadline_ms = ctx->deadline_ms;
    uint32_t left = exec_left_ms(ctx);
    struct trial t = {.ctx = ctx,
                      .step = step,
                      .result = result,
                      .listed = json_array(),
                      .pods = {ctx, PROBE_NAMESPACE, "app", TRIAL_NAME, .how = API_RETRY}};
    ctx->deadline_ms -= left / 3 < REMOVE_MS ? left / 3 : REMOVE_MS;
    rc = run_trial(&t, left / 1000, err);
    store_failures(&t, rc == 0);
    json_decref(t.listed);
    if (spawn_canceled())
        rc = err_set(err, KPEER_ECANCELED, "stopped on request");
    end_trial(&t, deadline_ms);
    if (rc == 0)
        return tell_outcome(result, err);
    result->finding_count = 0;
    return rc;
}
