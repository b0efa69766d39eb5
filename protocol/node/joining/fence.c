/* An evicted host stops its kubelet and its pods, once in each run of the agent. The kubelet's certificate
 * stays valid, so it would otherwise register its Node again, or act as that of a new host with its name. */
#include <string.h>

#include "protocol/node/joining/joining_state.h"

#define RETRY_MS 10000

static bool is_needed(const struct node *n)
{
    return n->evicted && !n->stopped && !n->cfg.dry_run && work_is_member(n);
}

static void fence_tick(struct node *n)
{
    struct work *w = n->work;

    if (w->fence_step && w->leaving != LEAVE_NONE && w->fence_ms != UINT64_MAX) {
        out_cancel(n, w->fence_step);
        w->fence_ms = UINT64_MAX;
    }
    if (!is_needed(n) || w->fence_step || n->now_ms < w->fence_ms)
        return;
    /* A host that is not ready has just returned, and has no pods that are worth a drain. */
    struct step step = {.kind = STEP_FENCE, .force = !work_is_ready(n)};

    memcpy(step.node_name, n->cfg.name, sizeof step.node_name);
    w->fence_step = out_run(n, &part_fence, &step, NULL, 0);
    w->fence_ms = n->now_ms + RETRY_MS;
}

static uint64_t fence_wake(struct node *n)
{
    return is_needed(n) && !n->work->fence_step ? n->work->fence_ms : UINT64_MAX;
}

static void fence_result(struct node *n, const struct running *run, const struct step_result *result)
{
    (void)run;
    n->work->fence_step = 0;
    n->work->fence_ms = result->code ? n->now_ms + RETRY_MS : UINT64_MAX;
}

const struct part part_fence = {
    .tick = fence_tick, .wake = fence_wake, .evicted = true, .result = fence_result};
