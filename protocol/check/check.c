#include "protocol/check/check.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/address.h"
#include "protocol/base/wanted.h"
#include "protocol/check/look.h"
#include "protocol/check/ranges.h"

bool check_fit_for_master(const struct profile *p)
{
    return p->has_facts && p->role != ROLE_WORKER && p->facts.cpus >= CHECK_MASTER_CPUS &&
           p->facts.memory_mb >= CHECK_MASTER_MEMORY_MB;
}

/* ---- clocks ---- */

static int compare_offsets(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

static bool clocks_differ(int64_t a_ms, int64_t b_ms)
{
    return a_ms - b_ms > CHECK_CLOCK_MS || b_ms - a_ms > CHECK_CLOCK_MS;
}

/* The group's clock: the majority's, or else a master's. False if there is neither. */
static bool find_group_clock(const struct look *l, int64_t *clock_ms)
{
    int64_t offset[CHECK_HOSTS_MAX];
    const struct check_host *master = NULL;
    size_t n = 0, agree = 0;
    for (size_t i = 0; i < l->count && n < CHECK_HOSTS_MAX; i++) {
        if (l->host[i].has_offset)
            offset[n++] = l->host[i].clock_offset_ms;
        if (l->host[i].has_offset && l->host[i].master)
            master = &l->host[i];
    }
    qsort(offset, n, sizeof offset[0], compare_offsets);
    *clock_ms = n ? offset[(n - 1) / 2] : 0;
    for (size_t i = 0; i < n; i++)
        agree += !clocks_differ(offset[i], *clock_ms);
    if (2 * agree <= n && master)
        *clock_ms = master->clock_offset_ms;
    return 2 * agree > n || master || n == 0;
}

/* "420 s", "21 days" */
static void write_span(char *out, size_t bytes, int64_t ms)
{
    long long s = (ms < 0 ? -ms : ms) / 1000;
    if (s < 2LL * 3600)
        snprintf(out, bytes, "%lld s", s);
    else if (s < 2LL * 86400)
        snprintf(out, bytes, "%lld hours", (s + 1800) / 3600);
    else
        snprintf(out, bytes, "%lld days", (s + 43200) / 86400);
}

/* Nothing shows which clock is right, so both the earliest and the latest are named. */
static void report_clock_pair(struct look *l)
{
    size_t early = l->count, late = l->count;
    char much[32];
    for (size_t i = 0; i < l->count; i++) {
        if (!l->host[i].has_offset)
            continue;
        if (early == l->count || l->host[i].clock_offset_ms < l->host[early].clock_offset_ms)
            early = i;
        if (late == l->count || l->host[i].clock_offset_ms > l->host[late].clock_offset_ms)
            late = i;
    }
    const uint16_t who[] = {(uint16_t)(early < late ? early : late), (uint16_t)(early < late ? late : early)};
    write_span(much, sizeof much, l->host[late].clock_offset_ms - l->host[early].clock_offset_ms);
    check_add(l->list, FINDING_RED, PROBE_CLOCK, who, 2,
              "on both hosts: `timedatectl`; correct the wrong clock, then kpeer continues automatically",
              "the clocks of %s (earlier) and %s (later) differ by %s", look_at(l, early)->name,
              look_at(l, late)->name, much);
}

static void look_at_clocks(struct look *l)
{
    char much[32];
    int64_t median;
    if (!find_group_clock(l, &median)) {
        report_clock_pair(l);
        return;
    }
    for (size_t i = 0; i < l->count && !check_full(l->list); i++) {
        uint16_t who = (uint16_t)i;
        int64_t off = l->host[i].clock_offset_ms - median;
        write_span(much, sizeof much, off);
        if (l->host[i].has_offset && clocks_differ(off, 0))
            check_add(l->list, FINDING_RED, PROBE_CLOCK, &who, 1, NULL,
                      "the clock of %s (%s) is %s %s the group's", look_at(l, i)->name,
                      look_at(l, i)->address, much, off < 0 ? "behind" : "ahead of");
    }
}

/* ---- ranges ---- */

bool check_cidr_overlap(const char *a, const char *b)
{
    struct network x, y;
    return network_parse(a, &x, NULL) == 0 && network_parse(b, &y, NULL) == 0 && network_overlap(&x, &y);
}

uint32_t check_pod_ranges(const char *pod_cidr)
{
    struct network net;
    if (network_parse(pod_cidr, &net, NULL) || net.address.n != 4)
        return UINT32_MAX;
    return net.prefix > CHECK_POD_PREFIX ? 0 : (uint32_t)1 << (CHECK_POD_PREFIX - net.prefix);
}

static void look_at_own_ranges(struct look *l, size_t i, const char *pod, const char *service)
{
    uint16_t who = (uint16_t)i;
    if (check_cidr_overlap(pod, service))
        check_add(l->list, FINDING_RED, PROBE_RANGES, &who, 1, NULL,
                  "the pod range %s and the service range %s overlap", pod, service);
}

/* Hosts beyond what the pods' network has room for would never get ready, and it cannot be changed later. */
static void look_at_room(struct look *l, const char *pod)
{
    const uint16_t who = 0;
    uint32_t room = check_pod_ranges(pod);
    if (l->count > room)
        check_add(l->list, FINDING_RED, PROBE_POD_RANGE, &who, 1,
                  l->founded ? "let another host leave first; or recreate the cluster, with a larger pod_cidr"
                             : NULL,
                  "the pod range %s has room for %u, and there are %zu hosts: each takes a /%d", pod, room,
                  l->count, CHECK_POD_PREFIX);
}

static bool has_net(const struct profile *p, const char *net)
{
    for (size_t i = 0; i < p->nets.net_count; i++)
        if (strcmp(p->nets.net[i], net) == 0)
            return true;
    return false;
}

/* A network that several hosts are on is told once, with all of them. */
static void look_at_network(struct look *l, size_t first, const char *net, const char *what,
                            const char *range, const char *other)
{
    const struct host_nets *nets[CHECK_HOSTS_MAX];
    uint16_t who[CHECK_HOSTS_MAX];
    char names[120], hint[ERR_HINT_BYTES];
    size_t count = 0;
    for (size_t i = 0; i < first; i++)
        if (has_net(look_at(l, i), net))
            return;
    for (size_t i = first; i < l->count && count < CHECK_HOSTS_MAX; i++)
        if (has_net(look_at(l, i), net))
            who[count++] = (uint16_t)i;
    check_names(l->host, who, count, names, sizeof names);
    for (size_t i = 0; i < l->count; i++)
        nets[i] = &look_at(l, i)->nets;
    const char *spare = ranges_choose(range, other, nets, l->count);
    text_format(hint, sizeof hint,
                "set %s_cidr: %s in kpeer.yaml, the same on every host, then on each: `sudo kpeer up`", what,
                spare);
    check_add(l->list, FINDING_RED, PROBE_NETWORK, who, count,
              l->founded ? "the cluster keeps its ranges: renumber that network, or remove it from this host"
              : spare != range ? hint
                               : NULL,
              "the %s range %s overlaps the network %s of %s", what, range, net, names);
}

static void look_at_networks(struct look *l, size_t i, const char *pod, const char *service)
{
    const struct host_nets *nets = &look_at(l, i)->nets;
    for (size_t k = 0; k < nets->net_count && !check_full(l->list); k++) {
        if (check_cidr_overlap(pod, nets->net[k]))
            look_at_network(l, i, nets->net[k], "pod", pod, service);
        else if (check_cidr_overlap(service, nets->net[k]))
            look_at_network(l, i, nets->net[k], "service", service, pod);
    }
}

static void look_at_ranges(struct look *l)
{
    look_at_room(l, look_at(l, 0)->pod_cidr);
    for (size_t i = 0; i < l->count && !check_full(l->list); i++) {
        const struct profile *p = look_at(l, i);
        const struct profile *one = look_at(l, 0);
        if (i == 0 || strcmp(p->pod_cidr, one->pod_cidr) || strcmp(p->service_cidr, one->service_cidr))
            look_at_own_ranges(l, i, p->pod_cidr, p->service_cidr);
        look_at_networks(l, i, p->pod_cidr, p->service_cidr);
    }
}

/* ---- the whole group ---- */

uint32_t check_config_digest(const struct check_host *host, size_t count)
{
    uint32_t all = 0;
    for (size_t i = 0; i < count; i++)
        all |= host[i].profile->facts.config_digest;
    return all;
}

/* Only the first master reads its kubeadm.yaml, patches and encrypt_secrets, so it must have all of them. */
static void look_at_configuration(struct look *l)
{
    uint32_t all = check_config_digest(l->host, l->count);
    size_t holder = l->count, pinned = l->count;
    bool usable = false;
    for (size_t i = 0; all && i < l->count; i++) {
        const struct profile *p = look_at(l, i);
        uint32_t digest = p->facts.config_digest,
                 held = holder < l->count ? look_at(l, holder)->facts.config_digest : 0;
        if (digest > 1 && held > 1 && (digest | 1) != (held | 1)) {
            const uint16_t who[] = {(uint16_t)holder, (uint16_t)i};
            check_add(l->list, FINDING_RED, PROBE_KUBEADM_CONFIG, who, 2,
                      "keep them on one host only, or make them the same; then: `sudo kpeer up`",
                      "%s and %s have different /etc/kpeer/kubeadm.yaml or /etc/kpeer/patches",
                      look_at(l, holder)->name, p->name);
            return;
        }
        holder = digest > held ? i : holder;
        pinned = p->role == ROLE_MASTER && digest != all ? i : pinned;
        usable |= digest == all && check_fit_for_master(p);
    }
    if (!all || (usable && pinned == l->count))
        return;
    const uint16_t who = (uint16_t)holder;
    if (pinned < l->count)
        check_add(l->list, FINDING_RED, PROBE_KUBEADM_CONFIG, &who, 1,
                  "copy the files and the setting to the host with role: master; then there: `sudo kpeer up`",
                  "%s has role: master, but lacks the kubeadm.yaml, patches or encrypt_secrets of %s",
                  look_at(l, pinned)->name, look_at(l, holder)->name);
    else
        check_add(l->list, FINDING_RED, PROBE_KUBEADM_CONFIG, &who, 1,
                  "put all of them on one host that has 2 CPUs, 1700 MB and no role: worker; then there: "
                  "`sudo kpeer up`",
                  "%s has kubeadm.yaml, patches or encrypt_secrets, but no host that can be the master has "
                  "all of them",
                  look_at(l, holder)->name);
}

static void look_for_a_master(struct look *l)
{
    size_t best = 0;
    for (size_t i = 0; i < l->count; i++) {
        if (check_fit_for_master(look_at(l, i)))
            return;
        if (look_at(l, i)->facts.memory_mb > look_at(l, best)->facts.memory_mb)
            best = i;
    }
    const struct profile *p = look_at(l, best);
    uint16_t who = (uint16_t)best;
    if (check_fit_for_master(&(struct profile){.has_facts = p->has_facts, .facts = p->facts})) {
        check_add(l->list, FINDING_RED, PROBE_MASTER, &who, 1,
                  "add a host that can be the master; or there: `sudo kpeer up --role auto`",
                  "no host here can be the master: %s is large enough, but has role: worker", p->name);
        return;
    }
    check_add(l->list, FINDING_RED, PROBE_MASTER, &who, 1, NULL,
              "no host here can be the master: that requires %d CPUs and %d MB; %s has %u and %u",
              CHECK_MASTER_CPUS, CHECK_MASTER_MEMORY_MB, p->name, CHECK_AMOUNT(p->facts.cpus),
              CHECK_AMOUNT(p->facts.memory_mb));
}

void check_hosts(const struct check_host *host, size_t count, bool complete, struct check_list *list)
{
    struct look l = {host, count < CHECK_HOSTS_MAX ? count : CHECK_HOSTS_MAX, list, false};
    if (count == 0)
        return;
    look_at_own(&l, false);
    look_at_traits(&l);
    look_at_ranges(&l);
    look_at_clocks(&l);
    if (complete) {
        look_for_a_master(&l);
        look_at_configuration(&l);
    }
}

bool check_group(const struct check_host *host, size_t count, bool complete, struct check_fault *fault)
{
    struct check_list list = {.fault = fault, .room = 1, .level = FINDING_RED};
    memset(fault, 0, sizeof *fault);
    check_hosts(host, count, complete, &list);
    return list.count == 0;
}

static void look_at_record(struct look *l, const struct record *record)
{
    const struct profile *me = look_at(l, 0);
    const uint16_t who = 0;
    if (!version_same_minor(me->facts.kubernetes_version, record->kubernetes_version))
        check_add(l->list, FINDING_RED, PROBE_KUBERNETES, &who, 1,
                  "set kubernetes to the cluster's version in kpeer.yaml here, then: `sudo kpeer up`",
                  "%s has Kubernetes %s, the cluster has %s", me->name,
                  me->facts.kubernetes_version[0] ? me->facts.kubernetes_version : "(no kubeadm)",
                  record->kubernetes_version);
    look_at_room(l, record->pod_cidr);
    look_at_own_ranges(l, 0, record->pod_cidr, record->service_cidr);
    look_at_networks(&(struct look){l->host, 1, l->list, true}, 0, record->pod_cidr, record->service_cidr);
}

bool check_own_clock(const struct check_host *host, size_t count, struct check_fault *fault)
{
    struct check_list list = {.fault = fault, .room = 1, .level = FINDING_RED};
    struct look l = {host, count < CHECK_HOSTS_MAX ? count : CHECK_HOSTS_MAX, &list, true};
    memset(fault, 0, sizeof *fault);
    if (count > 0)
        look_at_clocks(&l);
    return list.count == 0 || fault->host[0] != 0;
}

bool check_newcomer(const struct check_host *host, size_t count, const struct record *record,
                    struct check_fault *fault)
{
    struct check_list list = {.fault = fault, .room = 1, .level = FINDING_RED};
    struct look l = {host, count < CHECK_HOSTS_MAX ? count : CHECK_HOSTS_MAX, &list, true};
    memset(fault, 0, sizeof *fault);
    if (count == 0)
        return true;
    look_at_own(&l, true);
    look_at_record(&l, record);
    look_at_clocks(&l);
    return list.count == 0;
}
