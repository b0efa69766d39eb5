/* Keeps this host's profile up to date, and publishes it when it changes. */
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/node/joining/joining_state.h"

/* What stays as it was configured. */
static void begin_profile(const struct node *n, struct profile *p)
{
    p->port = n->cfg.port;
    p->role = n->cfg.role;
    p->rehearse = n->cfg.dry_run;
    p->expect = n->cfg.expect;
    memcpy(p->name, n->cfg.name, sizeof p->name);
    memcpy(p->version, n->cfg.version, sizeof p->version);
    memcpy(p->box_pk, n->me->box_pk, sizeof p->box_pk);
    memcpy(p->wanted_version, n->cfg.wanted_version, sizeof p->wanted_version);
}

/* Our own profile is kept up to date in place, which is cheap enough for every step; true if it changed. */
static bool refresh_profile(struct node *n, const struct node_status *own, struct member *self)
{
    struct profile *p = &self->profile;
    struct facts facts = n->facts;
    enum phase phase = p->phase;
    bool first = !self->has_profile;
    if (first)
        begin_profile(n, p);
    if (n->cfg.dry_run)
        mem_copy_text(facts.kubernetes_version, sizeof facts.kubernetes_version, node_kubernetes_version(n));
    bool changed = first;
    changed |= mem_put(p->name, n->cfg.name, sizeof p->name);
    memcpy(self->name, p->name, sizeof self->name);
    changed |= mem_put(p->former_name, n->work->first_name, sizeof p->former_name);
    changed |= mem_put(&p->has_facts, &n->work->have_facts, sizeof p->has_facts);
    changed |= mem_put(p->address, n->address, sizeof p->address);
    changed |= mem_put(&p->facts, &facts, sizeof p->facts);
    changed |= mem_put(&p->nets, &n->nets, sizeof p->nets);
    changed |= mem_put(p->pod_cidr, n->cfg.pod_cidr, sizeof p->pod_cidr);
    changed |= mem_put(p->service_cidr, n->cfg.service_cidr, sizeof p->service_cidr);
    if (n->cfg.version_lapses && n->committed)
        changed |= mem_put(p->wanted_version, (char[STEP_VERSION_BYTES]){0}, sizeof p->wanted_version);
    uint32_t epoch = keyring_newest(&n->ring);
    changed |= mem_put(&p->key_epoch, &epoch, sizeof p->key_epoch);
    changed |= work_put_profile(n, own, p);
    if (first || phase != p->phase)
        self->phase_since_ms = n->now_ms;
    self->has_profile = true;
    if (changed)
        node_profile_taken(n, self);
    return changed;
}

void net_publish_profile(struct node *n, const struct node_status *own)
{
    uint8_t payload[STATEMENT_PAYLOAD_MAX];
    struct member *self = n->self;
    if (!refresh_profile(n, own, self) && n->work->profile_told_bytes > 0)
        return;
    size_t bytes = profile_encode(&self->profile, payload);
    if (bytes == n->work->profile_told_bytes && memcmp(payload, n->work->profile_told, bytes) == 0)
        return;
    memcpy(n->work->profile_told, payload, bytes);
    n->work->profile_told_bytes = bytes;
    n->group_checked = false;
    net_publish(n, STATEMENT_PROFILE, NULL, n->committed ? &n->acting.id : NULL, payload, bytes);
}
