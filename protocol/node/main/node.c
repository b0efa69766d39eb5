#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/node/main/main_state.h"

void node_config_default(struct node_config *cfg)
{
    *cfg = (struct node_config){.port = 7373,
                                .pod_cidr = "10.244.0.0/16",
                                .service_cidr = "10.96.0.0/12",
                                .fix = true,
                                .settle_ms = 3000,
                                .beat_ms = 1000,
                                .lease_ms = 5000,
                                .ticket_ttl_ms = 600000,
                                .master_away_ms = 600000,
                                .key_overlap_ms = 7u * 24 * 3600 * 1000};
}

/* ---- the parts ---- */

/* In the order in which each step of the core runs them. */
static const struct part *const parts[] = {
    &part_alive,           /* who is there: all else goes by that */
    &part_masters,         /* who acts for the cluster */
    &part_settings,        /* the cluster's settings */
    &part_manifests,       /* the user's manifests, which can bring a pod network */
    &part_network,         /* whether the pod network is Flannel */
    &part_firewall,        /* whom this host lets in */
    &part_forming,         /* who founds it */
    &part_work,            /* what this host does next; it may have been elected just now */
    &part_serve,           /* tickets, proofs and removals, for others */
    &part_forming_end,     /* after what these two have changed of our profile */
    &part_survey,          /* how the hosts see each other */
    &part_upkeep,          /* certificates */
    &part_apps,            /* Services and volumes */
    &part_failover,        /* the pods of dead hosts */
    &part_volumes,         /* lists of all hosts' volumes */
    &part_health,          /* whether this host's Node is well */
    &part_test_pods,       /* whether new pods work there */
    &part_recheck,         /* whether its preflight checks still pass */
    &part_alerts,          /* notifications and the heartbeat */
    &part_floating,        /* the virtual IP, and the addresses of Services */
    &part_backup,          /* backups, and copies of them */
    &part_unseal,          /* their keys */
    &part_sides,           /* whether the cluster keeps running without some hosts */
    &part_succeed,         /* a restored cluster, and its master */
    &part_succeed_evicted, /* the same for hosts that were evicted since */
    &part_masters_plan,    /* as many masters as are wanted */
    &part_forward,         /* requests for the acting master */
    &part_masters_errand,  /* and its side of them */
    &part_masters_order,   /* this host as a new or former master */
    &part_masters_word,    /* why masters are missing */
    &part_masters_way,     /* the way to a master that lives: after all that changes who is one */
    &part_further,         /* further statements */
    &part_operation_order, /* the user's order for an upgrade, a reboot and the like */
    &part_operation_run,   /* its steps, on the driver */
    &part_repository,      /* scheduled backups of volumes */
    &part_operation_sync,  /* its plan, on all members */
    &part_task,            /* this host's part in it */
    &part_images,          /* loaded images: after all whose steps go first */
    &part_key,             /* the group's keys */
    &part_fence,           /* the pods of this host, once it is evicted */
    &part_home,            /* whether this identity is ours */
    &part_former,          /* the one that this host gave up */
    &part_links,           /* connections: after all that takes members in or out */
    &part_hello,           /* the beacon: it tells a digest of all that was said above */
    &part_store,           /* the list of members */
};

/* ---- construction ---- */

/* What the stored record says is wrong with it, or with the key. */
static int refuse_record(const struct node *n, const struct stored *s, int rc, struct err *err)
{
    struct committed *c = calloc(1, sizeof *c);
    bool other = c && committed_read(s->bytes, s->n, c, NULL) == 0 &&
                 memcmp(c->group_id, n->group_id, sizeof n->group_id) != 0;
    if (other)
        rc = err_set(err, KPEER_EAUTH,
                     "the group key is not that of this host's cluster, whose master is %s at %s",
                     c->record.founder_name, c->record.endpoint);
    else
        rc = err_set(err, rc == KPEER_EVERSION ? rc : KPEER_EINVAL,
                     "the stored cluster record cannot be read");
    free(c);
    return rc;
}

static int node_init(struct node *n, const struct node_config *cfg, const struct identity *identity,
                     const struct secret *group_key, const struct stored *stored, struct err *err)
{
    n->cfg = *cfg;
    n->parts = parts;
    n->part_count = COUNT_OF(parts);
    n->methods = rpc_methods;
    n->expected = cfg->expect;
    n->me = identity;
    n->further.gossip.further = true;
    secret_group_id(group_key, n->group_id);
    int rc = key_init(n, group_key, err);
    if (rc == 0)
        rc = node_load_promises(n, &stored[STORE_PROMISES], err);
    if (rc)
        return rc;
    struct member *self = node_member_add(n, &identity->id);
    if (!self)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    n->self = self;
    self->self = self->keyed = self->heard = true;
    uint64_t capabilities = (CAPABILITIES_REQUIRED & ~cfg->withheld) | (cfg->is_invited ? IS_INVITED : 0);
    self->hello_counter = n->hello_counter = capabilities << CAPABILITY_SHIFT;
    node_set_state(n, self, STATE_ALIVE);
    memcpy(self->sign_pk, identity->sign_pk, sizeof self->sign_pk);
    memcpy(self->box_pk, identity->box_pk, sizeof self->box_pk);
    if (stored[STORE_CLUSTER].bytes)
        rc = node_adopt(n, stored[STORE_CLUSTER].bytes, stored[STORE_CLUSTER].n);
    if (rc == KPEER_ENOMEM)
        return err_set(err, rc, "out of memory");
    if (rc < 0)
        return refuse_record(n, &stored[STORE_CLUSTER], rc, err);
    rc = node_load_members(n, &stored[STORE_MEMBERS], err);
    if (!rc)
        rc = key_load(n, &stored[STORE_KEYS], err);
    if (!rc)
        rc = succeed_load(n, &stored[STORE_MASTER], err);
    if (!rc)
        rc = masters_load(n, &stored[STORE_MASTERS], err);
    if (!rc)
        rc = operation_load(n, &stored[STORE_OPERATION], err);
    sides_load(n, &stored[STORE_OUTLIVED]);
    repository_load(n, &stored[STORE_REPOSITORY]);
    alerts_load(n, &stored[STORE_ALERTS]);
    return rc ? rc : home_load(n, &stored[STORE_HOME], err);
}

int node_new(struct node **out, const struct node_config *cfg, const struct identity *identity,
             const struct secret *group_key, const struct stored stored[static STORE_KEY_COUNT],
             uint64_t instance, const uint8_t seed[static 32], struct err *err)
{
    struct node *n = layout_new_node();
    if (!n)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    n->instance = instance;
    memcpy(n->rng_key, seed, sizeof n->rng_key);
    int rc = node_init(n, cfg, identity, group_key, stored, err);
    out_begin(n); /* nobody watches yet */
    if (rc == 0 && n->no_memory)
        rc = err_set(err, KPEER_ENOMEM, "out of memory");
    if (rc) {
        node_free(n);
        return rc;
    }
    *out = n;
    return 0;
}

void node_free(struct node *n)
{
    if (!n)
        return;
    PARTS_CALL(n, free, n); /* some free what members hold */
    for (size_t i = 0; i < n->member_count; i++) {
        free(n->member[i]->ballot);
        mem_free_secret(n->member[i], layout_member_bytes);
    }
    gossip_fini(&n->gossip);
    gossip_fini(&n->further.gossip);
    out_free(n);
    free(n->cluster_blob);
    mem_free_secret(n, layout_node_bytes);
}

/* ---- the entry ---- */

/* A start is numbered so that it is later than every earlier one, also after a restored snapshot of the VM.
 */
static void start_node(struct node *n, const struct node_event *ev)
{
    uint64_t seconds = ev->wall_ms > 0 ? (uint64_t)ev->wall_ms / 1000 : 0;
    uint64_t boot = n->boot + 1 > seconds ? n->boot + 1 : seconds;
    n->started = true;
    n->boot = boot > UINT32_MAX ? UINT32_MAX : boot;
    n->start_ms = n->now_ms;
    n->start_wall_ms = ev->wall_ms;
    /* Those from the disk have all their time to be heard, too. */
    for (EACH_MEMBER(m, n))
        m->discovered_ms = m->phase_since_ms = n->now_ms;
    struct member *self = n->self;
    self->boot = n->boot;
    self->instance = n->instance;
    n->formation.rng = node_random(n);
    /* The executor may still be ending steps that were numbered before the identity was renewed. */
    n->last_step_id = (uint32_t)(node_random(n) & 0x3fffffff);
    formation_start(&n->formation, n->me, n->now_ms, n->cfg.lease_ms);
    node_persist_promises(n);
    /* Nobody may have heard what we promised before we went down, or remember it after a power cut; and that
     * we promised nothing, others have to know before they count on us. */
    net_publish_ballot(n);
    out_text(out_event(n, EVENT_AGENT_STARTED, &n->me->id), "kpeer %s", n->cfg.version);
    key_start(n);
    masters_start(n);
    settings_start(n);
    work_start(n);
    n->beacon_ms = n->now_ms;
}

static void take_address(struct node *n, const struct node_event *ev)
{
    if (strcmp(n->address, ev->address) == 0 && strcmp(n->interface, ev->interface) == 0)
        return;
    if (n->address[0]) {
        memcpy(n->lost_address, n->address, sizeof n->lost_address);
        memcpy(n->lost_interface, n->interface, sizeof n->lost_interface);
    }
    memcpy(n->address, ev->address, sizeof n->address);
    memcpy(n->interface, ev->interface, sizeof n->interface);
    struct action *a = out_event(n, n->address[0] ? EVENT_ADDRESS_PROVEN : EVENT_ADDRESS_LOST, &n->me->id);
    memcpy(a->address, ev->address, sizeof a->address);
    out_text(a, "%s on %s", n->address[0] ? n->address : "no address is verified",
             n->interface[0] ? n->interface : "any interface");
    work_address_changed(n);
}

static struct running *find_running(struct node *n, uint32_t id)
{
    for (size_t i = 0; i < RUNNING_MAX; i++)
        if (id && n->running[i].id == id)
            return &n->running[i];
    return NULL;
}

static void take_progress(struct node *n, const struct step_progress *p)
{
    const struct running *run = find_running(n, p->id);
    char text[sizeof p->phase + sizeof p->line + 2];
    if (!run)
        return;
    text_format(text, sizeof text, "%s%s%s", p->phase, p->phase[0] && p->line[0] ? ": " : "", p->line);
    if (run->kind != STEP_APPS_WATCH) { /* that one tells of the cluster, not of itself */
        struct action *event = out_progress(n, step_word(run->kind), text);
        event->took_ms = (uint32_t)(n->now_ms - run->started_ms);
        event->reason = p->reason;
    }
    work_progress(n, p, text);
    if (run->by->progress && strcmp(p->phase, STEP_PHASE_OUTPUT) != 0)
        run->by->progress(n, p, text);
}

static void take_result(struct node *n, const struct step_result *r)
{
    struct running *slot = find_running(n, r->id);
    if (!slot)
        return;
    const struct running run = *slot;
    slot->id = 0;
    if (!step_has(run.kind, STEP_BACKGROUND) || (r->code != 0 && r->code != KPEER_ECANCELED)) {
        struct action *a = out_event(n, r->code ? EVENT_STEP_FAILED : EVENT_STEP_FINISHED, NULL);
        mem_copy_text(a->name, sizeof a->name, step_word(run.kind));
        out_text(a, "%s", r->code ? r->text : "");
        memcpy(a->hint, r->hint, sizeof a->hint);
        a->code = r->code;
        a->took_ms = (uint32_t)(n->now_ms - run.started_ms);
    }
    floating_note(n, r);
    run.by->result(n, &run, r);
}

/* Whom an event comes from, or is about; NULL: no member, or one that is not known. */
static struct member *find_sender(const struct node *n, const struct node_event *ev)
{
    if (ev->kind == EV_HELLO)
        return node_member(n, &ev->hello->id);
    bool by_link = ev->kind == EV_MESSAGE || ev->kind == EV_LINK_DOWN || ev->kind == EV_REFUSED;
    return by_link ? node_member(n, &ev->peer) : NULL;
}

static void dispatch_event(struct node *n, const struct node_event *ev)
{
    struct member *m = find_sender(n, ev);
    bool changes_members =
        ev->kind == EV_MASTERS || (ev->kind == EV_LEAVE && !ev->force && work_has_joined(n) && !n->evicted);
    if (changes_members && operation_refuses(n, ev->request))
        return;
    if (ev->kind == EV_RESTORE && operation_refuses_restore(n, ev->request))
        return;
    switch (ev->kind) {
    case EV_START:
        start_node(n, ev);
        break;
    case EV_TICK:
        break;
    case EV_HELLO:
        n->dispatch->is_news = true;
        net_hello(n, ev, m);
        break;
    case EV_PULSE:
        n->dispatch->is_news = true;
        pulse_heard(n, ev);
        break;
    case EV_MESSAGE:
        net_message(n, ev, m);
        break;
    case EV_LINK_DOWN:
        if (m)
            alive_link_down(n, m);
        break;
    case EV_REFUSED:
        if (m)
            alive_refused(n, m);
        break;
    case EV_ADDRESS:
        take_address(n, ev);
        break;
    case EV_HOST:
        work_take_host(n, ev);
        break;
    case EV_STEP_PROGRESS:
        take_progress(n, ev->progress);
        break;
    case EV_STEP_DONE:
        if (ev->config)
            settings_take_config(n, ev->config);
        take_result(n, ev->result);
        break;
    case EV_LEAVE:
        work_leave(n, ev);
        break;
    case EV_KUBECONFIG:
        serve_kubeconfig(n, ev->request);
        break;
    case EV_FIX:
        rename_request(n, ev->request);
        break;
    case EV_SURVEY:
        survey_request(n, ev->request);
        break;
    case EV_REACH:
        survey_reach(n, ev->reach);
        break;
    case EV_ROTATE:
        key_rotate(n, ev->request);
        break;
    case EV_EVICT:
        key_evict(n, ev->request, ev->who, ev->keep_key);
        break;
    case EV_HANDED:
        key_handed(n, ev);
        break;
    case EV_RETRY:
        health_retry(n);
        break;
    case EV_STOPPING:
        net_say_stopping(n);
        break;
    case EV_VERIFY:
        verify_request(n, ev->request, ev->timeout_ms);
        break;
    case EV_BACKUP:
        backup_request(n, (struct backup_order){ev->request, ev->check, .plan = ev->plan});
        break;
    case EV_RESTORE:
        unseal_request(n, ev);
        break;
    case EV_OPERATE:
        operation_request(n, ev->request, ev->operation);
        break;
    case EV_MASTERS:
        masters_request(n, ev->request, ev->masters);
        break;
    case EV_IMAGES:
        images_announce(n, ev->request);
        break;
    case EV_SETTINGS:
        settings_request(n, ev->request, (const char *)ev->bytes);
        break;
    case EV_CONDITIONS:
        conditions_publish(n, ev->conditions);
        alerts_update(n, ev->conditions);
        conditions_record(n, ev->conditions);
        break;
    case EV_NEW_POD:
        new_pod_request(n, ev->request, ev->who);
        break;
    case EV_RECHECK:
        recheck_request(n, ev->request);
        break;
    case EV_VOLUMES:
        volumes_request(n, ev->request, ev->check);
        break;
    case EV_GONE:
        verify_gone(n, ev->request);
        survey_gone(n, ev->request);
        operation_gone(n, ev->request);
        break;
    case EV_UNHEARD:
        /* A machine that went back to a snapshot with its memory goes on counting from there: to the others
         * it repeats what they have heard. As a later start it is heard at once. */
        net_outbid(n, n->boot);
        break;
    }
}

static void run_parts(struct node *n)
{
    version_follow(n);
    sequence_publish_profile(n);
    PARTS_CALL(n, tick, n);
    n->dispatch->is_news = false;
}

static uint64_t next_wake(struct node *n)
{
    uint64_t next = UINT64_MAX;
    for (size_t i = 0; i < COUNT_OF(parts); i++) {
        uint64_t at = parts[i]->wake && (parts[i]->evicted || !n->evicted) ? parts[i]->wake(n) : UINT64_MAX;
        next = at < next ? at : next;
    }
    return next > n->now_ms ? next : n->now_ms + 1;
}

/* In a large group news comes in bursts, and a round of the parts goes through all members several times. So
 * all that waits is heard first: the parts run at a tick, which is due at once. */
static bool is_gathered(const struct node *n)
{
    return n->dispatch->is_news && n->alive_count > SMALL_GROUP;
}

int node_step(struct node *n, const struct node_event *event, uint64_t now_ms, struct actions *out)
{
    out_begin(n);
    n->dispatch->is_news = false;
    n->now_ms = now_ms > n->now_ms ? now_ms : n->now_ms;
    if (event->wall_ms) {
        health_clock(n, event->wall_ms);
        n->wall_ms = event->wall_ms;
    }
    if (!n->stopped && (n->started || event->kind == EV_START)) {
        n->dispatch->was_committed = n->committed;
        alive_late(n, n->dispatch->wake_ms);
        n->hears = event->kind == EV_HELLO || event->kind == EV_PULSE || event->kind == EV_MESSAGE ||
                   event->kind == EV_HANDED || event->kind == EV_TICK;
        n->formation_stale |= !n->hears;
        dispatch_event(n, event);
        if (is_gathered(n))
            net_beat(n); /* however long the burst is */
        else
            run_parts(n);
    }
    n->dispatch->wake_ms = is_gathered(n) ? n->now_ms : next_wake(n);
    *out = (struct actions){.list = n->action, .count = n->action_count, .wake_ms = n->dispatch->wake_ms};
    if (!n->no_memory)
        return 0;
    out->count = 0; /* some of them may be missing: better none */
    return KPEER_ENOMEM;
}
