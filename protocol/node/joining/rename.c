/* Hosts that were cloned: names and machine-ids of their own, without anybody's help. */
#include <arpa/inet.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/address.h"
#include "protocol/base/mem.h"
#include "protocol/node/base/namesake.h"
#include "protocol/node/joining/image_name.h"
#include "protocol/node/joining/joining_state.h"
#include "protocol/wire/field.h"

#define OCTETS 4
/* A new machine-id is nobody else's. Where this host has the old one again, something puts it back. */
#define NEW_IDS_MAX 3
#define NEW_ID_MS   10000
#define LOOK_MS     10000 /* somebody may change by hand what is shared */

/* What a Node was or will be made of stays as it is. */
static bool is_free(const struct node *n)
{
    const struct work *w = n->work;
    return !w->joined[0] && !w->inited && !w->founding[0] && !w->ca_hash[0] && !w->have_ticket;
}

/* What somebody wants, or what clones need. */
static bool is_asked(const struct node *n)
{
    return n->cfg.rename || n->work->rename_once || n->clones->home.clone;
}

/* The name came with the image: nobody chose it, so nobody is asked. */
static bool has_image_name(const struct node *n)
{
    const char *first = n->work->first_name[0] ? n->work->first_name : n->cfg.name;
    return n->cfg.rename_clones && image_name_is(first);
}

static bool may_change(const struct node *n)
{
    return (is_asked(n) || has_image_name(n)) && !n->cfg.name_fixed && n->address[0] && is_free(n);
}

static bool same_name(const struct node *n, const struct profile *p)
{
    return strcmp(n->cfg.name, p->name) == 0;
}

static bool called_before(const struct node *n, const struct profile *p)
{
    return strcmp(n->cfg.name, p->former_name) == 0;
}

/* Who was quicker shares our name no more; yet what each is called must not hang on who was. Nor does one of
 * several clones keep the name: another one that comes later would share it, and no machine-id that tells it
 * for a clone. */
static bool had_same_name(const struct node *n, const struct profile *p)
{
    bool by_itself = n->cfg.rename || n->clones->home.clone || has_image_name(n);
    return same_name(n, p) || (by_itself && called_before(n, p));
}

static bool same_machine_id(const struct node *n, const struct profile *p)
{
    return p->has_facts && !sodium_is_zero(n->facts.machine_id, FACTS_ID_BYTES) &&
           memcmp(n->facts.machine_id, p->facts.machine_id, FACTS_ID_BYTES) == 0;
}

/* A name alone may be shared by chance, or by mistake; with the machine-id it is a copy of one disk. */
static bool same_disk(const struct node *n, const struct profile *p)
{
    return (same_name(n, p) || called_before(n, p)) && same_machine_id(n, p);
}

static bool is_shared(const struct node *n, bool (*same)(const struct node *n, const struct profile *p))
{
    for (const EACH_MEMBER(m, n)) {
        bool here = !m->self && (m->state == STATE_ALIVE || m->state == STATE_SUSPECT);
        if (here && m->has_profile && m->profile.phase != PHASE_LEFT && same(n, &m->profile))
            return true;
    }
    return false;
}

/* A name that a user chose may be meant to replace the absent host. The name of an image is not. */
static bool has_image_name_of_absent(const struct node *n)
{
    return !n->work->first_name[0] && has_image_name(n) && n->work->have_facts &&
           namesake_find_absent(n, n->self);
}

enum step_kind rename_next(const struct node *n)
{
    const struct work *w = n->work;
    if (!may_change(n))
        return STEP_NONE;
    if (is_asked(n) && w->new_ids < NEW_IDS_MAX && n->now_ms >= w->new_id_ms && is_shared(n, same_machine_id))
        return STEP_MACHINE_ID;
    bool taken =
        image_name_is_none(n->cfg.name) || is_shared(n, had_same_name) || has_image_name_of_absent(n);
    return n->work->renames < OCTETS && taken ? STEP_RENAME : STEP_NONE;
}

/* How many octets of our address tell the hosts of its network apart. */
static unsigned host_octets(const struct node *n)
{
    struct address own;
    struct network net;
    for (size_t i = 0; i < n->nets.net_count; i++)
        if (address_parse(n->address, &own) == 0 && network_parse(n->nets.net[i], &net, NULL) == 0 &&
            network_contains(&net, &own) && net.prefix < 32)
            return (32 - net.prefix + 7) / 8;
    return 1;
}

/* "ubuntu" at 192.168.56.12 in a /24 becomes "ubuntu-12": all who share a name do so alike, in whatever
 * order. Where that name is taken as well, more of the address goes into it. */
void rename_new_name(const struct node *n, char out[static STEP_NAME_BYTES])
{
    const char *base = n->work->first_name[0] ? n->work->first_name : n->cfg.name;
    unsigned char b[OCTETS] = {0};
    char tail[20] = "";
    unsigned octets = host_octets(n) + n->work->renames;
    const char *dot = strchr(base, '.');
    size_t used = 0, rest = dot ? strlen(dot) : 0, label = strlen(base) - rest;
    (void)inet_pton(AF_INET, n->address, b);
    for (unsigned i = octets < OCTETS ? OCTETS - octets : 0; i < OCTETS; i++)
        used += (size_t)snprintf(tail + used, sizeof tail - used, "-%u", b[i]);
    size_t room = STEP_NAME_BYTES - 1 - used;
    if (rest + 1 > room) /* a long domain goes first */
        rest = 0;
    label = MIN(label, room - rest);
    snprintf(out, STEP_NAME_BYTES, "%.*s%s%.*s", (int)label, base, tail, (int)rest, dot ? dot : "");
}

static void new_id_done(struct node *n)
{
    struct work *w = n->work;
    w->new_id_ms = n->now_ms + (uint64_t)NEW_ID_MS * w->new_ids++;
    if (n->cfg.dry_run) /* goes on as if it had another one */
        node_random_bytes(n, w->rehearsed_id, sizeof w->rehearsed_id);
}

void rename_done(struct node *n, enum step_kind kind)
{
    struct work *w = n->work;
    w->stale_facts = true;
    if (kind == STEP_MACHINE_ID) {
        new_id_done(n);
        return;
    }
    if (!w->first_name[0])
        memcpy(w->first_name, n->cfg.name, sizeof w->first_name);
    w->renames++;
    memcpy(n->cfg.name, w->new_name, sizeof n->cfg.name);
    if (image_name_is_none(w->first_name) && !is_shared(n, called_before))
        out_text(out_event(n, EVENT_RENAMED, &n->me->id),
                 "this host was called %s, the default name of its image", w->first_name);
    else
        out_text(out_event(n, EVENT_RENAMED, &n->me->id), "this host was called %s, like another host%s",
                 w->first_name,
                 w->new_ids ? ", and had the same machine-id: they are clones. It now has a new machine-id"
                 : n->clones->home.clone ? ": they are clones"
                 : has_image_name(n)     ? ": the name comes from their image"
                                         : "");
}

/* The user renamed this host while we run. */
static void take_name(struct node *n, const char *hostname)
{
    struct work *w = n->work;
    bool changed = w->hostname[0] && strcmp(w->hostname, hostname) != 0;
    mem_copy_text(w->hostname, sizeof w->hostname, hostname);
    if (!changed || strcmp(hostname, n->cfg.name) == 0 || n->cfg.name_fixed || !is_free(n) ||
        !field_name(hostname))
        return;
    out_text(out_event(n, EVENT_RENAMED, &n->me->id), "this host was called %s", n->cfg.name);
    mem_copy_text(n->cfg.name, sizeof n->cfg.name, hostname);
    w->ticket_nonce = 0;
    w->first_name[0] = '\0';
    w->renames = 0;
}

void rename_take_facts(struct node *n, const struct facts *facts)
{
    n->facts = *facts;
    if (!sodium_is_zero(n->work->rehearsed_id, FACTS_ID_BYTES))
        memcpy(n->facts.machine_id, n->work->rehearsed_id, sizeof n->facts.machine_id);
    take_name(n, facts->hostname);
}

void rename_request(struct node *n, uint64_t request)
{
    struct work *w = n->work;
    bool was = w->rename_once;
    w->rename_once = true;
    enum step_kind next = rename_next(n);
    if (next == STEP_NONE)
        w->rename_once = was;
    if (next == STEP_NONE && n->cfg.name_fixed && is_shared(n, same_name)) {
        out_reply(n, request, KPEER_EREFUSED,
                  "another host has this name, which is set in kpeer's configuration",
                  "remove `name` from kpeer.yaml and omit --name, or choose another one");
        return;
    }
    out_reply(n, request, 0,
              next == STEP_NONE ? "this host has no duplicate name or machine-id to change"
                                : "this host gets its own name and machine-id",
              "");
}

/* Stored, so that a crash between the two changes does not leave the second one out. */
void rename_is_clone(struct node *n)
{
    if (!n->cfg.rename_clones || n->clones->home.clone || !is_free(n))
        return;
    n->clones->home.clone = true;
    home_keep(n);
}

static bool same_name_or_id(const struct node *n, const struct profile *p)
{
    return same_name(n, p) || same_machine_id(n, p);
}

void rename_tick(struct node *n, bool in_survey)
{
    struct work *w = n->work;
    if (w->have_facts && is_free(n) && !w->unique)
        w->unique = !is_shared(n, same_name_or_id);
    bool shares = w->have_facts && is_free(n) && !w->unique;
    if (shares && is_shared(n, same_disk))
        rename_is_clone(n);
    /* A survey that this host takes part in ends first. */
    if (shares && n->now_ms >= w->look_ms && !in_survey) {
        w->stale_facts |= w->look_ms > 0;
        w->look_ms = n->now_ms + LOOK_MS;
    }
    if (w->rename_once && !w->main_step && w->have_facts && !w->stale_facts && rename_next(n) == STEP_NONE)
        w->rename_once = false;
}
