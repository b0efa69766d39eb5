/* The steps that create, copy and give up etcd's data. Successions are passed on without a signature. */
#include <stdlib.h>
#include <string.h>

#include "protocol/node/base/state.h"
#include "tests/sim/survivors.h"

void survivors_create(struct world *w)
{
    if (!w->s->loses_majority)
        return;
    w->survivors = calloc(1, sizeof *w->survivors);
    if (!w->survivors || w->slots > SURVIVORS_HOSTS_MAX)
        abort();
    w->survivors->newest_data = ORIGINAL_DATA;
}

void survivors_free(struct world *w)
{
    for (size_t i = 0; w->survivors && i < SURVIVORS_HOSTS_MAX; i++)
        free(w->survivors->host[i].shares);
    free(w->survivors);
}

/* Every holder has its copy at once. */
static void share_backup(struct world *w, const struct step *s)
{
    static const uint8_t random[SHARES_RANDOM_BYTES] = {1};
    struct shares_list list;

    if (shares_decode(s->blob, s->blob_bytes, &list, NULL) || shares_seal(&list, s->backup_key, random, NULL))
        abort();
    for (size_t i = 0; i < list.count; i++) {
        struct survivor_host *holder = &w->survivors->host[watch_holder(w, &list.holder[i].id)];

        free(holder->shares);
        if (shares_encode(&list, &holder->shares, &holder->shares_bytes, NULL))
            abort();
    }
}

static bool signs_succession(enum step_kind kind)
{
    return kind == STEP_RESTORE || kind == STEP_REBUILD || kind == STEP_OVERRULE;
}

void survivors_begin_step(struct world *w, const struct host *h, const struct step *s)
{
    if (!w->survivors)
        return;
    struct survivor_host *own = &w->survivors->host[h->slot];
    if (s->kind == STEP_BACKUP)
        share_backup(w, s);
    if (!signs_succession(s->kind))
        return;
    memcpy(own->succession, s->blob, s->blob_bytes);
    own->succession_bytes = s->blob_bytes;
}

static int restore_data(struct world *w, struct host *h, bool is_master)
{
    if (h->kube.serves != is_master)
        return KPEER_ESTATE;
    memcpy(h->kube.built, h->node->record.cluster_id, sizeof h->kube.built);
    h->kube.serves = true;
    w->survivors->host[h->slot].data = ++w->survivors->newest_data;
    return 0;
}

static int copy_data(struct world *w, const struct host *to)
{
    if (to->kube.built[0])
        return KPEER_ESTATE;
    for (const struct host *from = w->host; from < w->host + w->slots; from++) {
        if (!from->up || !from->kube.serves || !masters_has(to->node, &from->identity->id) ||
            wire_parted(w, to, from) || wire_parted(w, from, to))
            continue;
        w->survivors->host[to->slot].data = w->survivors->host[from->slot].data;
        return 0;
    }
    return KPEER_EIO;
}

static void retire_plane(struct world *w, struct host *h)
{
    if (h->kube.serves)
        tell(w, h, "sets its data %u aside", w->survivors->host[h->slot].data);
    h->kube.serves = false;
    w->survivors->host[h->slot].data = 0;
}

int survivors_end_step(struct world *w, struct host *h, enum step_kind kind)
{
    if (!w->survivors)
        return 0;
    struct survivor_host *own = &w->survivors->host[h->slot];
    switch (kind) {
    case STEP_INIT:
        own->data = ORIGINAL_DATA;
        return 0;
    case STEP_PROMOTE:
        return copy_data(w, h);
    case STEP_BACKUP_LOOK:
        return own->shares ? 0 : KPEER_ENOTFOUND;
    case STEP_RESTORE:
    case STEP_REBUILD:
        return restore_data(w, h, kind == STEP_REBUILD);
    case STEP_OVERRULE:
        return own->data ? 0 : KPEER_ENOTFOUND;
    case STEP_DEMOTE:
    case STEP_LEAD_TO_SUCCESSOR:
    case STEP_RETURN_TO_MAJORITY:
        retire_plane(w, h);
        return 0;
    default:
        return 0;
    }
}

void survivors_answer(const struct world *w, const struct host *h, struct step_result *r)
{
    if (!w->survivors)
        return;
    struct survivor_host *own = &w->survivors->host[h->slot];
    if (r->kind == STEP_BACKUP_LOOK) {
        r->blob = own->shares;
        r->blob_bytes = own->shares_bytes;
    } else if (signs_succession(r->kind)) {
        r->blob = own->succession;
        r->blob_bytes = own->succession_bytes;
    }
}
