/* This host's clock, compared with those of the other hosts. */
#include "protocol/check/check.h"
#include "protocol/check/probe.h"
#include "protocol/node/health/health_state.h"

#define DAY_MS 86400000

/* Others with a wrong clock tell it themselves. */
bool own_clock_find_fault(struct node *n, struct finding *out)
{
    struct check_host host[MEMBERS_MAX];
    struct check_fault fault;
    size_t count = 0;
    host[count++] = (struct check_host){&n->self->profile, 0, true, node_is_master(n)};
    for (const EACH_MEMBER(m, n)) {
        if (!m->self && m->heard && node_lives(m))
            host[count++] =
                (struct check_host){&m->profile, m->clock_offset_ms, true, masters_has(n, &m->id)};
    }
    if (check_own_clock(host, count, &fault))
        return false;
    *out = probe_finding(PROBE_CLOCK, FINDING_RED, fault.text, fault.hint);
    return true;
}

bool own_clock_has_wrong_date(struct node *n)
{
    bool is_far_off = false;

    for (const EACH_MEMBER(m, n))
        is_far_off |=
            !m->self && node_lives(m) && (m->clock_offset_ms > DAY_MS || m->clock_offset_ms < -DAY_MS);
    return is_far_off && own_clock_find_fault(n, &(struct finding){0});
}
