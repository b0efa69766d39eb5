#include "protocol/node/health/health_state.h"

#define RETRY_MS      10000
#define DOUBLINGS_MAX 5

static bool is_able(const struct node *n)
{
    return !n->cfg.dry_run && !n->stopped && !n->evicted && work_is_member(n);
}

/* Another pod network may need a loaded image, and the health check reports none before that network runs. */
static bool awaits_network(const struct node *n)
{
    return is_able(n) && !work_is_ready(n) && network_is_other(n);
}

static void run_sync(struct node *n, const uint8_t *kubeconfig, size_t size)
{
    struct step s = work_step(n, STEP_IMAGES_SYNC);

    s.blob = size ? kubeconfig : (const uint8_t *)"-";
    s.blob_bytes = size ? size : 1;
    s.force = n->images->is_standby;
    n->images->due = n->images->canceled = n->images->is_standby_due = false;
    n->images->step = out_run(n, &part_images, &s, &n->me->id, 0);
}

/* A host that misses this finds the change in its next health check. */
void images_announce(struct node *n, uint64_t request)
{
    for (EACH_MEMBER(m, n))
        rpc_send(n, m, &(struct rpc){.kind = RPC_IMAGES});
    out_reply(n, request, 0, "", "");
}

void images_serve(struct node *n, struct member *from, const struct rpc *rpc)
{
    (void)rpc;
    if (!from->self && !node_in_cluster(n, from))
        return;
    n->images->due = true;
    n->images->attempts = 0;
    n->images->source = from->id;
}

void images_note(struct node *n, const struct step_result *r)
{
    struct images *im = n->images;

    if ((im->step && !im->is_standby) || awaits_network(n))
        return;
    im->is_standby_due =
        !im->step && r->health.images == STEP_IMAGES_STANDBY && n->now_ms >= im->standby_retry_ms;
    if (r->health.images != STEP_IMAGES_DUE)
        im->retry_ms = im->attempts = 0;
    else if (n->now_ms >= im->retry_ms)
        im->due = true;
}

void images_kubeconfig(struct node *n, const uint8_t *bytes, size_t size)
{
    if (size && !n->images->step && is_able(n))
        run_sync(n, bytes, size);
}

static bool has_other_work(const struct node *n)
{
    for (const struct running *run = n->running; run < n->running + RUNNING_MAX; run++)
        if (run->id && run->id != n->images->step && step_has(run->kind, STEP_EXCLUSIVE))
            return true;
    return n->images->due || !is_able(n) || health_is_disturbed(n);
}

/* Nothing waits for a worker's download of the control plane's images, which can hang for minutes. It yields
 * to every step that would queue behind it, such as the copy of a backup, and resumes later. */
static void tick_standby(struct node *n)
{
    struct images *im = n->images;

    if (im->is_standby && !im->canceled && has_other_work(n)) {
        im->canceled = true;
        out_cancel(n, im->step);
    } else if (!im->step && im->is_standby_due && work_is_ready(n) && !has_other_work(n)) {
        im->is_standby = true;
        run_sync(n, NULL, 0);
    }
}

static void end_standby(struct node *n)
{
    struct images *im = n->images;

    im->is_standby = false;
    im->standby_retry_ms = n->now_ms + ((uint64_t)RETRY_MS << im->standby_attempts);
    if (!im->canceled && im->standby_attempts < DOUBLINGS_MAX)
        im->standby_attempts++;
}

/* A long download must not delay a repair or a reset, which would wait for it. */
static void images_tick(struct node *n)
{
    struct images *im = n->images;

    im->due |= !im->step && n->now_ms >= im->retry_ms && awaits_network(n);
    tick_standby(n);
    if (im->is_standby || (!im->step && !im->due))
        return;
    bool may_run = is_able(n) && !health_is_disturbed(n);
    if (!im->step && may_run && (work_is_ready(n) || awaits_network(n))) {
        run_sync(n, NULL, 0);
    } else if (im->step && !may_run && !im->canceled) {
        im->canceled = im->due = true;
        out_cancel(n, im->step);
    }
}

static void images_result(struct node *n, const struct running *run, const struct step_result *r)
{
    struct images *im = n->images;

    (void)run;
    im->step = 0;
    if (im->is_standby) {
        end_standby(n);
        return;
    }
    im->retry_ms = n->now_ms + ((uint64_t)RETRY_MS << im->attempts);
    im->attempts += im->attempts < DOUBLINGS_MAX;
    if (r->health.images == STEP_IMAGES_NEED_ADMIN)
        forward_kubeconfig(n, out_request(n, &part_images));
    else if (r->health.images == STEP_IMAGES_ADDED)
        images_announce(n, 0);
}

const struct peer_id *images_source(const struct node *n)
{
    return n->images->step && !peer_id_is_zero(&n->images->source) ? &n->images->source : NULL;
}

const struct part part_images = {.tick = images_tick, .result = images_result};
