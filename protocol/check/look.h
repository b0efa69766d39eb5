/*
 * What the files of the group's check share: check.c, own.c, survey.c, findings.c. Nobody else includes this
 * header.
 */
#ifndef KPEER_CHECK_LOOK_H
#define KPEER_CHECK_LOOK_H

#include "protocol/check/check.h"

/* What is being looked at, and where it is written down. */
struct look {
    const struct check_host *host;
    size_t count;
    struct check_list *list;
    bool founded; /* there is a cluster, whose ranges stay */
};

static inline const struct profile *look_at(const struct look *l, size_t i)
{
    return l->host[i].profile;
}

/* Adds a probe's fault of the `count` hosts in `who` (their places), if there is room and its level is
 * wanted. `hint` NULL: the probe's usual step. */
void check_add(struct check_list *list, enum finding_level level, enum probe_id id, const uint16_t *who,
               size_t count, const char *hint, const char *fmt, ...) __attribute__((format(printf, 7, 8)));

/* Hosts grouped by a key, in linear time, so that a fault that several have is reported once. Starts zeroed.
 */
struct alike {
    size_t count;
    uint64_t key[CHECK_HOSTS_MAX];
    uint16_t size[CHECK_HOSTS_MAX];     /* of the group that a host is the first of; else 0 */
    uint16_t slot[2 * CHECK_HOSTS_MAX]; /* a hash table of those first hosts, each plus 1 */
};

/* Adds the next host. Key 0: it is in no group. */
void alike_add(struct alike *a, uint64_t key);

/* Lists the group that host `first` is the first of, and returns its size. */
size_t alike_list(const struct alike *a, size_t first, uint16_t *who);

/* "192.168.56.11, 192.168.56.12 and 3 more" */
void check_addresses(const struct check_host *host, const uint16_t *who, size_t count, char *out,
                     size_t bytes);

/* own.c: what no two hosts may share (`first`: with the first host alone), and what must be alike. */
void look_at_own(struct look *l, bool first);
void look_at_traits(struct look *l);

#endif
