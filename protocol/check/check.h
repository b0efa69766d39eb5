/*
 * The group's check of itself: what only all hosts together can tell. Pure functions over profiles.
 *
 * What is found goes into a list with as much room as the caller wants: formation needs the first fault that
 * forbids it to go on, a person wants to see all of them (protocol/check/survey.h adds what hosts see of each
 * other).
 */
#ifndef KPEER_CHECK_H
#define KPEER_CHECK_H

#include "protocol/check/probe.h"
#include "protocol/formation/statement.h"

#define CHECK_MASTER_CPUS      2 /* kubeadm's floor for a control plane */
#define CHECK_MASTER_MEMORY_MB 1700
/* Set in facts.cpus or facts.memory_mb if the host has too little and ignores that check. A profile cannot
 * get another field, and this way older agents take the host for large enough too. */
#define CHECK_WAIVED       (1U << 30)
#define CHECK_AMOUNT(fact) ((fact) & ~CHECK_WAIVED)
#define CHECK_CLOCK_MS                                                                                       \
    30000 /* further from the median than this is too far: certificates are back-dated 5 min */
#define CHECK_HOSTS_MAX 1024 /* looked at */
#define CHECK_NAMED_MAX 24   /* hosts named one by one in a fault */

struct check_host {
    const struct profile *profile;
    int64_t clock_offset_ms; /* against our clock */
    bool has_offset;
    bool master; /* of two clocks that differ, its is right: it made the certificates */
};

struct check_fault {
    enum finding_level level;       /* FINDING_RED forbids to found or join, FINDING_WARN does not */
    char check[16];                 /* the name of a probe */
    size_t host_count;              /* at fault, in all */
    uint16_t host[CHECK_NAMED_MAX]; /* the first of them, by their place among those looked at */
    char text[256];                 /* empty: all is well */
    char hint[ERR_HINT_BYTES];
};

/* What was found, the first `room` of it. With `level` FINDING_RED, warnings are left out. */
struct check_list {
    struct check_fault *fault;
    size_t room;
    size_t count;
    enum finding_level level;
};

/* True when nothing more has to be looked for. */
static inline bool check_full(const struct check_list *list)
{
    return list->count == list->room;
}

/* "a (192.168.56.11), b (192.168.56.12) and 3 more" for the hosts in `who`. */
void check_names(const struct check_host *host, const uint16_t *who, size_t count, char *out, size_t bytes);

/* Big enough for a control plane, and not told to be a worker. */
bool check_fit_for_master(const struct profile *p);

/* The facts.config_digest that the first master of these hosts must have. */
uint32_t check_config_digest(const struct check_host *host, size_t count);

/* Looks at the hosts of a group before it founds. `complete`: these are all that decide, so one of them must
 * be fit for a control plane. */
void check_hosts(const struct check_host *host, size_t count, bool complete, struct check_list *list);

/* The same for who only wants the first fault that forbids to go on. Returns true when there is none; else it
 * names the hosts at fault. */
bool check_group(const struct check_host *host, size_t count, bool complete, struct check_fault *fault);

/* Looks at one newcomer (host[0]) against the record and the members that are there. */
bool check_newcomer(const struct check_host *host, size_t count, const struct record *record,
                    struct check_fault *fault);

/* Kubernetes gives each host a range of the pods' network, of this size. How many there are in an IPv4
 * network; UINT32_MAX for IPv6, where there are always enough. */
#define CHECK_POD_PREFIX 24
uint32_t check_pod_ranges(const char *pod_cidr);

/* Whether the clock of host[0] is that of the group; else the fault tells how far it is off. */
bool check_own_clock(const struct check_host *host, size_t count, struct check_fault *fault);

/* True if two IPv4 or IPv6 ranges written as CIDR share an address; false also when either does not parse. */
bool check_cidr_overlap(const char *a, const char *b);

#endif
