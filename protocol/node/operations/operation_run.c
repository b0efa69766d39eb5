/* The driver: it stores the next step, sends that step's tasks once the plan is committed, and waits. */

#include "protocol/base/fault.h"
#include "protocol/node/operations/operations_state.h"

#define TAKEOVER_MS     3000 /* for members other than the masters to report a newer plan */
#define CONFIRM_MS      300000
#define SHORT_WAIT_MS   30000 /* for a host, in the checks and in the cleanup */
#define LATE_MS         10000
#define CLEANUP_MS      UINT64_C(5000) /* between attempts; it doubles with each failed task */
#define CLEANUP_DOUBLES 8
#define RESTORED        "the cluster was restored from a backup"
#define POLL_MS         250

const struct operation_type *operation_type_of(enum operation_kind kind)
{
    static const struct operation_type *const types[OPERATION_KIND_COUNT] = {
#define OPERATION(kind, name, type) [kind] = &(type),
#include "protocol/node/operations.def"
#undef OPERATION
    };
    return kind < OPERATION_KIND_COUNT ? types[kind] : NULL;
}

bool operation_is_replaceable(const struct operation_plan *p)
{
    const struct operation_type *type = operation_type_of(p->kind);
    return p->stuck && type && type->reconciled;
}

/* ---- the position in the tables ---- */

/* NULL: beyond the end. */
static const struct operation_step *step_at(const struct operation_plan *p, uint32_t i)
{
    const struct operation_type *type = operation_type_of(p->kind);
    if (!type || p->state == OPERATION_ENDED)
        return NULL;
    if (p->state == OPERATION_CLEANING)
        return i < type->cleanup_count ? &type->cleanup[i] : NULL;
    return i < type->step_count ? &type->steps[i] : NULL;
}

static bool continues_loop(const struct operation_step *s)
{
    return s && s->scope > FOR_EACH;
}

/* The hosts, then the cluster; NULL after that. */
static struct operation_host *subject_at(struct operation_plan *p, size_t i)
{
    return i < p->host_count ? &p->host[i] : i == p->host_count ? &p->cluster : NULL;
}

static bool has_left(const struct node *n, const struct operation_host *h)
{
    const struct member *m = node_member(n, &h->id);
    return m && (m->evicted || m->state == STATE_LEFT || !view_shows(n, m));
}

static unsigned remaining_changes(const struct node *n, const struct operation_plan *p)
{
    unsigned changes = p->cluster.changes;
    for (size_t i = 0; i < p->host_count; i++)
        changes |= has_left(n, &p->host[i]) ? 0 : p->host[i].changes;
    return changes;
}

static bool applies_to(struct node *n, const struct operation_step *s, struct operation_host *h)
{
    struct operation_plan *p = n->operation->plan;
    bool needed = p->state == OPERATION_CLEANING
                      ? (!s->clears || h->changes & s->clears) && !has_left(n, h) &&
                            !(remaining_changes(n, p) & s->after)
                      : !h->skipped;
    return needed && (!s->applies || s->applies(&(struct step_context){n, p, h}));
}

/* False: the loop that starts with this step is over. */
static bool begin_round(struct node *n, struct operation_plan *p, const struct operation_step *s)
{
    if (s->next)
        return s->next(&(struct step_context){n, p, &p->cluster});
    if (s->scope != FOR_EACH)
        return p->round == 0;
    for (uint32_t i = p->round ? p->current + 1 : 0; i < p->host_count; i++)
        if (applies_to(n, s, &p->host[i])) {
            p->current = i;
            return true;
        }
    return false;
}

/* Chooses the hosts of the current step, and stores the changes that they are about to get. */
static void enter_step(struct node *n)
{
    struct operation_plan *p = n->operation->plan;
    const struct operation_step *s = p->round ? step_at(p, p->step) : NULL;
    struct operation_host *h;
    bool any = false;
    for (size_t i = 0; (h = subject_at(p, i)); i++) {
        bool addressed = s && (s->scope == FOR_CLUSTER) == (h == &p->cluster) &&
                         (s->scope == THEN_WORKERS ? !h->master : s->scope < FOR_EACH || i == p->current);
        h->pending = addressed && applies_to(n, s, h);
        h->number = h->again_ms = h->line_hash = 0;
        h->heard_ms = n->now_ms;
        if (!h->pending)
            continue;
        any = true;
        h->changes |= FAULT(CHANGE_STORED_LATE) ? 0 : s->makes;
        p->changed |= s->makes && p->checked;
        if (s->doing)
            operation_say(n, h, s->doing);
    }
    n->operation->step_ms = n->now_ms;
    if (any || !s || !p->at.term) /* a new plan has no version until it is stored */
        operation_store(n);
}

static void record_failure(struct operation_plan *p, int code, const char *text, const char *hint)
{
    if (p->code || !code)
        return;
    p->code = code;
    mem_clip_words(p->error, sizeof p->error, text);
    mem_clip_words(p->hint, sizeof p->hint, hint);
}

static void begin_cleanup(struct node *n, struct operation_plan *p)
{
    const struct operation_type *type = operation_type_of(p->kind);
    if (type && type->ended)
        type->ended(&(struct step_context){n, p, &p->cluster});
    p->state = OPERATION_CLEANING;
    p->step = p->round = n->operation->cleanup_failures = 0;
}

/* p->step is the first step of a loop: begins its next round, or else the next loop that has one. */
void operation_proceed(struct node *n)
{
    struct operation_plan *p = n->operation->plan;
    for (;;) {
        const struct operation_step *s = step_at(p, p->step);
        bool confirms = s && s->confirms && p->state == OPERATION_CHECKING;
        p->checked |= confirms && !p->code;
        if (!s && p->state >= OPERATION_CLEANING) {
            if (!p->stuck)
                n->operation->over_ms = n->now_ms;
            p->stuck = p->state == OPERATION_CLEANING && remaining_changes(n, p);
            p->state = p->stuck ? OPERATION_CLEANING : OPERATION_ENDED;
            p->step = p->round = 0;
            break;
        }
        if (!s || (confirms && (p->code || p->options & OPTION_DRY_RUN))) {
            begin_cleanup(n, p);
            continue;
        }
        if (confirms)
            p->state =
                p->options & OPTION_ASK && !FAULT(CONSENT_SKIPPED) ? OPERATION_WAITING : OPERATION_RUNNING;
        if (p->state == OPERATION_WAITING)
            break;
        if (begin_round(n, p, s)) {
            p->round++;
            break;
        }
        for (p->round = 0; continues_loop(step_at(p, ++p->step));)
            ;
    }
    enter_step(n);
}

static void finish_step(struct node *n, struct operation_plan *p)
{
    if (continues_loop(step_at(p, p->step + 1))) {
        p->step++;
        enter_step(n);
        return;
    }
    while (continues_loop(step_at(p, p->step)))
        p->step--;
    operation_proceed(n);
}

void operation_stop(struct node *n, int code, const char *text, const char *hint)
{
    record_failure(n->operation->plan, code, text, hint);
    begin_cleanup(n, n->operation->plan);
    operation_proceed(n);
}

/* ---- tasks ---- */

static struct member *runner_of(const struct node *n, enum task_kind task, const struct operation_host *h)
{
    if (task == TASK_NONE || task_has(task, TASK_ON_DRIVER))
        return n->self;
    return node_member(n, task_has(task, TASK_ON_MASTER) ? &n->acting.id : &h->id);
}

/* A host repeats its line whenever it is asked. */
static void say_once(struct node *n, struct operation_host *h, const char *text)
{
    static const char phase[] = "upgrade: ";
    uint32_t hash = 2166136261U; /* FNV-1a */
    for (const char *at = text; *at; at++)
        hash = (hash ^ (uint8_t)*at) * 16777619U;
    if (*text && mem_put(&h->line_hash, &hash, sizeof hash))
        operation_say(n, h, text + (strncmp(text, phase, strlen(phase)) == 0 ? strlen(phase) : 0));
}

static void record_success(struct node *n, const struct operation_step *s, struct operation_host *h)
{
    struct operation_plan *p = n->operation->plan;
    h->changes = (uint16_t)((h->changes | s->makes) & ~s->clears);
    for (size_t i = 0; h == &p->cluster && i < p->host_count; i++)
        p->host[i].changes &= (uint16_t)~s->clears;
    h->finished |= s->done != NULL;
    if (s->done)
        operation_say(n, h, s->done);
}

static void finish_task(struct node *n, const struct operation_step *s, struct operation_host *h,
                        const struct rpc_reply *reply)
{
    struct operation_plan *p = n->operation->plan;
    struct err err = {0};
    if (reply->code) {
        err_set(&err, reply->code, "%s: %s", h->name[0] ? h->name : n->acting.name, reply->text);
        err_hint(&err, "%s", reply->hint);
        err.reason = reply->reason;
    }
    bool in_time = n->now_ms < n->operation->step_ms + p->timeout_ms;
    bool interrupted = reply->code == KPEER_ECANCELED; /* its agent stopped, or lost its lease */
    int rc = interrupted && (in_time || !s->optional) ? OPERATION_AGAIN
             : s->judge                               ? s->judge(&(struct step_context){n, p, h}, reply, &err)
                                                      : reply->code;
    h->number = 0;
    h->again_ms = n->now_ms + RPC_REPEAT_MS;
    if (rc == OPERATION_AGAIN && in_time)
        return;
    h->pending = false;
    rc = rc == OPERATION_AGAIN ? err.code : rc;
    if (rc && !p->code && p->state != OPERATION_CLEANING)
        p->reason = err.reason;
    if (rc == 0) {
        record_success(n, s, h);
    } else if (p->state == OPERATION_CLEANING) {
        mem_clip_words(p->cleanup_error, sizeof p->cleanup_error, err.text);
        n->operation->cleanup_failures += h->answered && n->operation->cleanup_failures < CLEANUP_DOUBLES;
    } else if (s->tolerant) {
        record_failure(p, rc, err.text, err.hint);
    } else {
        operation_stop(n, rc, err.text, err.hint);
    }
}

void operation_task_reply(struct node *n, struct member *from, uint64_t number, const struct rpc_reply *reply)
{
    struct operation_plan *p = n->operation->term ? n->operation->plan : NULL;
    const struct operation_step *s = p && number ? step_at(p, p->step) : NULL;
    struct operation_host *h;
    for (size_t i = 0; s && (h = subject_at(p, i)); i++) {
        if (!h->pending || h->number != number || from != runner_of(n, s->task, h))
            continue;
        h->heard_ms = n->now_ms;
        h->answered = true;
        if (reply->done)
            finish_task(n, s, h, reply);
        else
            say_once(n, h, reply->text);
        return;
    }
}

static void send_task(struct node *n, const struct operation_step *s, struct operation_host *h)
{
    const struct operation_plan *p = n->operation->plan;
    const struct operation_host *about = s->scope == THEN_WORKERS ? &p->host[p->current] : h;
    h->number = h->number ? h->number : node_random(n) | 1;
    h->again_ms = n->now_ms + RPC_REPEAT_MS;
    struct rpc rpc = {h->number, RPC_TASK,
                      .task = {s->task, p->at, about->id, .data = p->data, .data_bytes = p->data_bytes}};
    /* A cleanup does not wait for workloads. */
    rpc.task.force = p->state == OPERATION_CLEANING || (p->options & OPTION_FORCE && !s->clears);
    memcpy(rpc.task.version, s->scope < FOR_EACH ? p->cluster.version : about->version, sizeof h->version);
    memcpy(rpc.task.boot, h->checked.boot, sizeof rpc.task.boot);
    if (s->task == TASK_NONE)
        operation_task_reply(n, n->self, h->number, &(struct rpc_reply){.done = true});
    else
        rpc_send(n, runner_of(n, s->task, h), &rpc);
}

static void drive_task(struct node *n, const struct operation_step *s, struct operation_host *h)
{
    const struct operation_plan *p = n->operation->plan;
    const struct member *runner = runner_of(n, s->task, h);
    bool patient = p->state == OPERATION_RUNNING || task_has(s->task, TASK_ON_MASTER);
    uint64_t limit_ms = s->silence_ms ? s->silence_ms : patient ? p->timeout_ms : SHORT_WAIT_MS;
    if (n->now_ms - h->heard_ms > limit_ms || has_left(n, h)) {
        struct rpc_reply silence =
            rpc_done(KPEER_ETIMEOUT, has_left(n, h) ? "it has left the cluster" : "it does not respond",
                     "switch it on, or remove it: `sudo kpeer evict HOST`");
        h->answered = false;
        finish_task(n, s, h, &silence);
    } else if (runner && (runner->self || node_lives(runner))) {
        /* One that is too old gets no plan, and its task fails at once. */
        if (operation_is_committed(n) && (operation_is_synced(n, runner) || runner->is_too_old))
            send_task(n, s, h);
    } else if (n->now_ms - h->heard_ms > LATE_MS) {
        say_once(n, h, "waiting for the host to respond");
    }
}

/* True: the plan has moved on. */
static bool drive_step(struct node *n, struct operation_plan *p)
{
    const struct operation_step *s = step_at(p, p->step);
    uint64_t revision = p->at.revision;
    struct operation_host *h;
    bool pending = false;
    for (size_t i = 0; s && (h = subject_at(p, i)); i++) {
        if (h->pending && n->now_ms >= h->again_ms)
            drive_task(n, s, h);
        if (p->at.revision != revision)
            return true;
        pending |= h->pending;
    }
    if (!pending)
        finish_step(n, p);
    return !pending;
}

/* ---- becoming the driver ---- */

/* It first reads the plan from a majority of the masters. Terms follow the clock, so that they also exceed
 * that of a change which reached no master. */
static bool take_over(struct node *n)
{
    struct operation *o = n->operation;
    if (!o->driver_ms) {
        o->driver_ms = o->sync_ms = n->now_ms;
        o->behind = true;
        for (EACH_MEMBER(m, n))
            m->plan->instance = 0;
    }
    if (!operation_is_committed(n) || (o->behind && n->now_ms < o->driver_ms + TAKEOVER_MS) ||
        n->now_ms < n->start_ms + TAKEOVER_MS)
        return false;
    o->term = (o->plan ? o->plan->at.term : 0) + 1 + node_random(n) % 1024;
    o->term = n->wall_ms > (int64_t)o->term ? (uint64_t)n->wall_ms : o->term;
    return true;
}

/* Checked before each write, which would hide the pause. */
static void stop_outdated(struct node *n, struct operation_plan *p)
{
    const struct operation_type *type = operation_type_of(p->kind);
    uint64_t limit_ms = operation_idle_limit_ms(p);
    bool paused = n->operation->expired == p->id || node_operation_idle_ms(n, n->now_ms) > limit_ms ||
                  (uint64_t)n->wall_ms > p->written_s * 1000 + limit_ms;
    if (p->succession != n->masters.base.succession)
        operation_stop(n, KPEER_ESTATE, RESTORED, "");
    else if (paused && type && type->expires)
        operation_stop(n, KPEER_ETIMEOUT, OPERATION_EXPIRED, "");
    else if (p->state == OPERATION_WAITING && n->now_ms > n->operation->step_ms + CONFIRM_MS)
        operation_stop(n, KPEER_ETIMEOUT, "it was not confirmed within 5 minutes", "");
}

/* The restored API has no order for its cleanup, and the periodic pass does not need one. */
static void end_if_restored(struct node *n, struct operation_plan *p)
{
    if (p->succession == n->masters.base.succession || !operation_type_of(p->kind)->reconciled)
        return;
    record_failure(p, KPEER_ECANCELED, RESTORED, "to see which host has the data: `sudo kpeer volumes`");
    p->state = OPERATION_ENDED;
    operation_proceed(n);
}

static void run_tick(struct node *n)
{
    struct operation *o = n->operation;
    struct operation_plan *p = o->plan;
    if ((!p && !o->wanted) || n->stopped || n->evicted || !node_is_acting(n)) {
        o->driver_ms = o->term = 0;
        return;
    }
    bool takes_over = !o->term;
    if ((takes_over && !take_over(n)) || !p || p->state == OPERATION_ENDED || !operation_type_of(p->kind))
        return;
    o->step_ms = takes_over ? n->now_ms : o->step_ms;
    end_if_restored(n, p);
    if (p->state < OPERATION_CLEANING)
        stop_outdated(n, p);
    if (p->at.term != o->term)
        enter_step(n);
    if (p->stuck && !p->round && n->now_ms >= o->step_ms + (CLEANUP_MS << o->cleanup_failures))
        operation_proceed(n);
    while (p->round && !n->no_memory && drive_step(n, p))
        ;
    if (p->state != OPERATION_ENDED && !p->stuck && n->now_ms >= n->plan_stored_ms + OPERATION_HEARTBEAT_MS)
        operation_store(n);
}

static uint64_t run_wake(struct node *n)
{
    const struct operation *o = n->operation;
    bool works = o->driver_ms && (!o->term || (o->plan && o->plan->state != OPERATION_ENDED));
    return works ? n->now_ms - n->now_ms % POLL_MS + POLL_MS : UINT64_MAX;
}

const struct part part_operation_run = {.tick = run_tick, .wake = run_wake};

const struct operation_plan *node_operation(const struct node *n, const char **doing, const char **host)
{
    const struct operation_plan *p = n->operation->plan;
    const struct operation_step *s = p && p->round ? step_at(p, p->step) : NULL;
    *host = s && s->scope >= FOR_EACH ? p->host[p->current].name : NULL;
    while (continues_loop(s) && !s->doing)
        s--;
    *doing = s ? s->doing : NULL;
    return p;
}

void node_operation_result(const struct operation_plan *p, char out[static ERR_TEXT_BYTES])
{
    const struct operation_type *type = operation_type_of(p->kind);
    out[0] = '\0';
    if (p->stuck && type && type->describe_result)
        type->describe_result(p, out);
}
