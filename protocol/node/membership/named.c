/* Which members users see, and which one they mean by a name or an id. */
#include <string.h>

#include "protocol/node/membership/membership_state.h"
#include "protocol/wire/field.h"

#define ID_PART_BYTES 8 /* as many digits of an id as kpeer itself shows at least */

/* Whether `o` is what became of `m`, which is gone: the host that left and came back, wherever it is now, or
 * the machine that was made in place of one that was thrown away, once that is part of the cluster. */
static bool replaces_member(const struct node *n, const struct member *o, const struct member *m)
{
    bool settled =
        health_node_works(n, o) && n->committed && strcmp(o->profile.cluster_id, n->record.cluster_id) == 0;
    if (o == m || o->forgotten || strcmp(o->self ? n->cfg.name : o->name, m->name) != 0)
        return false;
    if (m->state != STATE_LEFT)
        return settled && (o->state == STATE_ALIVE || o->heard_ms > m->heard_ms);
    if (o->state != STATE_LEFT)
        return true;
    return o->heard_ms != m->heard_ms ? o->heard_ms > m->heard_ms : peer_id_compare(&o->id, &m->id) > 0;
}

static bool is_replaced(const struct node *n, const struct member *m)
{
    if (m->self || node_lives(m))
        return false;
    for (size_t i = 0; i < n->member_count; i++)
        if (replaces_member(n, n->member[i], m))
            return true;
    return false;
}

bool view_shows(const struct node *n, const struct member *m)
{
    return m->self || (m->name[0] && !m->forgotten && !is_replaced(n, m));
}

/* Whether `who` names this member: by its whole id, or by its name. What has the form of an id is one,
 * whoever calls itself so. */
static bool is_named(struct node *n, const struct member *m, const char *who)
{
    char id[PEER_ID_TEXT];
    peer_id_text(&m->id, id);
    if (field_cluster_id(who))
        return strcmp(id, who) == 0;
    return m->has_profile && !m->evicted && view_shows(n, m) && strcmp(node_name_of(n, &m->id), who) == 0;
}

/* … or by the beginning of its id. */
static bool is_shortened(struct node *n, const struct member *m, const char *who)
{
    char id[PEER_ID_TEXT];
    (void)n;
    peer_id_text(&m->id, id);
    return strlen(who) >= ID_PART_BYTES && strncmp(id, who, strlen(who)) == 0;
}

/* `gone`: whoever is here is not meant, if another one has the name. */
static struct member *find_by(struct node *n, const char *who, bool gone, size_t *found,
                              bool (*fits)(struct node *, const struct member *, const char *))
{
    struct member *last = NULL;
    *found = 0;
    for (EACH_MEMBER(m, n)) {
        if (!fits(n, m, who) || (last && gone && node_lives(m)))
            continue;
        if (last && gone && node_lives(last))
            *found = 0;
        last = m;
        ++*found;
    }
    return last;
}

struct member *node_member_named(struct node *n, const char *who, bool gone, size_t *found)
{
    struct member *m = find_by(n, who, gone, found, is_named);
    return m ? m : find_by(n, who, gone, found, is_shortened);
}

struct member *node_member_evicted(const struct node *n, const char *name)
{
    struct member *last = NULL;
    for (EACH_MEMBER(m, n))
        if (m->evicted && m->has_profile && strcmp(m->profile.name, name) == 0)
            last = m;
    return last;
}

bool node_member_replaces(const struct node *n, const struct member *newer, const struct member *older)
{
    return !older->self && !node_lives(older) && replaces_member(n, newer, older);
}
