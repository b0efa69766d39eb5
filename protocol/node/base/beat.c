/* When the next beacon is due, and the digest that it carries. hello.c sends it. */

#include "protocol/node/base/state.h"

#define BEAT_MEMBERS 32 /* with more members, the beat slows in proportion */
#define CROWD_MOST   64 /* with more, the spread of answers grows linearly instead of quadratically */

uint64_t alive_beat_ms(const struct node *n)
{
    uint64_t members = n->alive_count;
    return n->cfg.beat_ms * (members > BEAT_MEMBERS ? members : BEAT_MEMBERS) / BEAT_MEMBERS;
}

/* Whoever hears a new peer answers at once, spread a little, so that a newcomer knows everybody within
 * milliseconds. Where many come at once everybody's answers are answers to all of them: they are spread so
 * that the subnet carries a few hundred in a second.
 */
void net_answer(struct node *n)
{
    uint64_t alive = n->alive_count, before = n->answered_ms, spread = 5 + alive;
    if (before && n->now_ms < before + n->cfg.beat_ms) /* they are many at once */
        spread = 1 + alive * (alive < CROWD_MOST ? alive : CROWD_MOST) / 4;
    n->answered_ms = n->moved_ms = n->now_ms;
    if (n->answering) /* a lot drawn anew for each of many would soon be a short one */
        return;
    n->answering = true;
    uint64_t at = n->now_ms + 1 + node_random(n) % spread;
    n->beacon_ms = MIN(n->beacon_ms, at);
}

void net_stir(struct node *n)
{
    uint64_t busy = alive_beat_ms(n);
    n->moved_ms = n->now_ms;
    if (n->beacon_ms > n->now_ms + busy)
        n->beacon_ms = n->now_ms + 1 + node_random(n) % busy;
}

uint64_t net_digest(const struct node *n)
{
    return n->gossip.digest ^ n->record_digest;
}

void net_digest_heard(struct node *n, struct member *m, uint64_t digest)
{
    m->digest = digest;
    if (digest != n->agreed)
        n->agreed = 0;
}
