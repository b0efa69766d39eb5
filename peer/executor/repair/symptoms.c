/* Reverts an edit with which its program runs, but a check that depends on the program fails. */
#include "peer/executor/base/waiting.h"
#include "peer/executor/checks/health/cause.h"
#include "peer/executor/checks/health/cluster.h"
#include "peer/executor/checks/verify/new_pod.h"
#include "peer/executor/host/node/sandboxes.h"
#include "peer/executor/kube/manifest.h"
#include "peer/executor/repair/parts.h"

#define WAIT_MS 60000
#define POLL_MS 3000
#define PASSES  3

/* The check has passed only if no earlier fault has kept it from running. */
static bool check_passes(struct repair *r, enum probe_id check)
{
    struct step_result result = {0};
    struct health h = {.ctx = r->ctx, .step = r->step, .result = &result};

    if (check == PROBE_SCHEDULING)
        return new_pod_is_scheduled(r->ctx, r->step->node_name, NULL);
    health_identify(&h);
    health_node(&h, health_services(&h));
    health_controllers(&h);
    if (health_probe_pod(&h, &(struct parse_pod){0}))
        health_apps(&h);
    if (check == PROBE_API_WRITE)
        cluster_check_writes(&h);
    cause_explain(&h);
    bool passes = h.pods != NULL;
    for (size_t i = 0; i < result.finding_count; i++)
        passes &= result.findings[i].level != FINDING_RED || probe_id_of(result.findings[i].check) > check;
    json_decref(h.pods);
    json_decref(h.nodes);
    return passes;
}

/* A pod keeps the settings with which the kubelet and the runtime have created its sandbox, and a component
 * keeps the kubeconfig with which it has started. */
static void restart_tested_pods(struct repair *r, const char *check)
{
    sandboxes_each(
        r->ctx, probe_is(check, PROBE_SCHEDULING) ? "^kube-(scheduler|controller-manager)-" : "^" PROBE_NAME,
        sandbox_remove);
}

static bool await_check(struct repair *r, const char *check)
{
    uint64_t until_ms = clock_ms() + WAIT_MS;
    int passed = 0;

    restart_tested_pods(r, check);
    while (passed < PASSES && waiting_until(r->ctx, until_ms + (passed ? WAIT_MS : 0), POLL_MS))
        passed = check_passes(r, probe_id_of(check)) ? passed + 1 : 0;
    return passed == PASSES;
}

static json_t *list_suspects(const struct repair *r, enum probe_id id)
{
    /* For the controllers, services.c knows which of the two fails. */
    return probes[id].needs && id != PROBE_CONTROLLERS ? repair_list_edits(r, NULL, id) : NULL;
}

static void find_reverts(struct repair *r, const json_t *edits, enum probe_id id)
{
    repair_find_reverts(r, edits, TEXTF("the check %s began to fail after an edit", probes[id].check));
}

int repair_find_symptoms(struct repair *r, struct err *err)
{
    for (enum probe_id id = PROBE_API; id < PROBE_COUNT; id++) {
        json_auto_t *edits = list_suspects(r, id);
        find_reverts(r, edits, id);
    }
    return exec_pause(r->ctx, 0, err);
}

/* A restart comes first, so that its effect is not credited to the revert. */
static void try_suspects(struct repair *r, enum probe_id id)
{
    json_auto_t *edits = list_suspects(r, id);
    const char *check = probes[id].check;

    if (!json_array_size(edits) ||
        (id != PROBE_NEW_POD && check_passes(r, id))) /* the probe pod is not new yet */
        return;
    exec_say(r->ctx, NULL, -1, "checking %s with your edits", check);
    json_each (edit, edits)
        repair_reload_program(r, jpath_text(edit, "program"));
    if (await_check(r, check))
        return;
    find_reverts(r, edits, id);
    json_auto_t *confirmed = repair_confirm_reverts(r, edits);
    if (json_array_size(confirmed) && !repair_try_reverts(r, confirmed, await_check, check))
        restart_tested_pods(r, check);
}

/* Later tasks need the API. Other faults wait until everything else is repaired. */
int repair_symptoms(struct repair *r, struct err *err)
{
    for (enum probe_id id = PROBE_API; id < PROBE_COUNT; id++)
        if ((id <= PROBE_API_WRITE) == (r->step->task == TASK_REPAIR_START))
            try_suspects(r, id);
    return exec_pause(r->ctx, 0, err);
}
