/* What no two hosts of a group may share, and what all of them must have alike. */
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/hint.h"
#include "protocol/base/mem.h"
#include "protocol/base/wanted.h"
#include "protocol/check/look.h"

/* ---- keys: equal things have equal ones, others practically never; 0: the host has no such thing ---- */

static uint64_t key_of(const void *p, size_t n)
{
    uint64_t v = 0xcbf29ce484222325u; /* FNV-1a */
    for (size_t i = 0; i < n; i++)
        v = (v ^ ((const uint8_t *)p)[i]) * 0x100000001b3u;
    v = (v ^ v >> 33) * 0xff51afd7ed558ccdu; /* a last byte alone moves few bits: sums would be alike */
    return v ^ v >> 33;
}

static uint64_t key_of_name(const struct profile *p)
{
    return key_of(p->name, strlen(p->name));
}

static uint64_t key_of_machine_id(const struct profile *p)
{
    return sodium_is_zero(p->facts.machine_id, FACTS_ID_BYTES) ? 0
                                                               : key_of(p->facts.machine_id, FACTS_ID_BYTES);
}

static uint64_t key_of_product_uuid(const struct profile *p)
{
    return sodium_is_zero(p->facts.product_uuid, FACTS_ID_BYTES)
               ? 0
               : key_of(p->facts.product_uuid, FACTS_ID_BYTES);
}

/* A NAT interface has the same hardware address on every cloned VM and does no harm there, so hosts are only
 * at fault when they share all of them, in whatever order: then they were cloned. */
static uint64_t key_of_macs(const struct profile *p)
{
    uint64_t v = p->nets.mac_count;
    for (size_t i = 0; i < p->nets.mac_count; i++) {
        size_t first = 0;
        while (memcmp(p->nets.mac[first], p->nets.mac[i], sizeof p->nets.mac[i]) != 0)
            first++;
        v += first == i ? key_of(p->nets.mac[i], sizeof p->nets.mac[i]) : 0;
    }
    return v;
}

/* A host without kubeadm fails its own preflight; it does not keep the others from founding. */
static uint64_t key_of_version(const struct profile *p)
{
    struct version v;
    if (!wanted_minor(p->facts.kubernetes_version, &v))
        return 0;
    return key_of((const unsigned[]){v.major, v.minor}, 2 * sizeof(unsigned));
}

static uint64_t key_of_ranges(const struct profile *p)
{
    if (!p->pod_cidr[0])
        return 0;
    return key_of(p->pod_cidr, strlen(p->pod_cidr)) - 2 * key_of(p->service_cidr, strlen(p->service_cidr));
}

static void group_hosts(const struct look *l, uint64_t (*key)(const struct profile *p), struct alike *a)
{
    memset(a, 0, sizeof *a);
    for (size_t i = 0; i < l->count; i++)
        alike_add(a, key(look_at(l, i)));
}

/* ---- what no two hosts may share ---- */

static const struct mark {
    enum probe_id id;
    uint64_t (*key)(const struct profile *p);
    const char *what;
} marks[] = {
    {PROBE_HOST_NAME, key_of_name, NULL},
    {PROBE_MACHINE_ID, key_of_machine_id, "the same machine-id"},
    {PROBE_PRODUCT_UUID, key_of_product_uuid, "the same product UUID"},
    {PROBE_HARDWARE, key_of_macs, "the same hardware addresses"},
};

/* A proof of a Node goes by machine-id where product UUIDs are alike, so hosts that differ in that are told
 * apart all the same. */
static bool told_apart(const struct look *l, const uint16_t *who, size_t count)
{
    struct alike ids = {0};
    for (size_t i = 0; i < count; i++) {
        alike_add(&ids, key_of_machine_id(look_at(l, who[i])));
        if (ids.size[i] != 1)
            return false;
    }
    return true;
}

/* Who is to change. A host that is a Node keeps its name and machine-id, or the cluster loses it. */
static void name_changing(const struct look *l, bool first, const uint16_t *who, size_t count, char *out,
                          size_t bytes)
{
    uint16_t newcomer[CHECK_HOSTS_MAX];
    size_t found = 0;
    for (size_t i = 0; i < (first ? 1 : count); i++)
        if (first || !look_at(l, who[i])->cluster_id[0])
            newcomer[found++] = who[i];
    if (found == 0 || found == count)
        snprintf(out, bytes, "all of them but one");
    else
        check_addresses(l->host, newcomer, found, out, bytes);
}

/* A host has returned after another one took its place. Neither can be renamed while it is that Node. */
static bool are_one_node(const struct look *l, const uint16_t *who, size_t count)
{
    const char *cluster_id = look_at(l, who[0])->cluster_id;
    for (size_t i = 1; i < count; i++)
        if (strcmp(look_at(l, who[i])->cluster_id, cluster_id) != 0)
            return false;
    return cluster_id[0] != '\0';
}

/* `first`: it is about the first of them alone. */
static void tell_shared(struct look *l, const struct mark *mark, bool first, const uint16_t *who,
                        size_t count)
{
    char names[180], changing[120], hint[ERR_HINT_BYTES], subject[48] = "two hosts are called";
    bool harmless = mark->id == PROBE_PRODUCT_UUID && told_apart(l, who, count);
    name_changing(l, first, who, count, changing, sizeof changing);
    if (mark->id == PROBE_HOST_NAME) {
        if (are_one_node(l, who, count))
            text_format(hint, sizeof hint,
                        "keep the one that has the claims' data; on the other: `sudo kpeer leave --force`, "
                        "then `sudo kpeer up --name NAME`; then reboot the one that you keep");
        else
            text_format(hint, sizeof hint,
                        "on %s: `sudo kpeer preflight --fix`; or: `sudo hostnamectl set-hostname NAME`",
                        changing);
        if (count > 2)
            snprintf(subject, sizeof subject, "%zu hosts are called", count);
        check_addresses(l->host, who, count, names, sizeof names);
        check_add(l->list, FINDING_RED, mark->id, who, count, hint, "%s %s: %s", subject,
                  look_at(l, who[0])->name, names);
        return;
    }
    text_format(hint, sizeof hint, "for a new machine-id, on %s: `sudo kpeer preflight --fix`", changing);
    check_names(l->host, who, count, names, sizeof names);
    check_add(l->list, harmless ? FINDING_WARN : FINDING_RED, mark->id, who, count,
              mark->id == PROBE_MACHINE_ID ? hint : NULL, "%s have %s: %s", names, mark->what,
              count == 2 ? "one was cloned from the other" : "they are clones");
}

void look_at_own(struct look *l, bool first)
{
    uint16_t who[CHECK_HOSTS_MAX];
    struct alike a;
    for (const struct mark *mark = marks; mark < marks + COUNT_OF(marks); mark++) {
        group_hosts(l, mark->key, &a);
        for (size_t i = 0; i < (first ? 1 : l->count) && !check_full(l->list); i++)
            if (a.size[i] > 1)
                tell_shared(l, mark, first, who, alike_list(&a, i, who));
    }
}

/* ---- what must be alike ---- */

static void say_version(const struct profile *p, char *out, size_t bytes)
{
    snprintf(out, bytes, "Kubernetes %s", p->facts.kubernetes_version);
}

static void say_ranges(const struct profile *p, char *out, size_t bytes)
{
    snprintf(out, bytes, "pod_cidr %s and service_cidr %s", p->pod_cidr, p->service_cidr);
}

static const struct trait {
    enum probe_id id;
    uint64_t (*key)(const struct profile *p);
    void (*say)(const struct profile *p, char *out, size_t bytes);
    const char *hint;
} traits[] = {
    {PROBE_KUBERNETES, key_of_version, say_version, NULL},
    {PROBE_RANGES, key_of_ranges, say_ranges,
     "remove all but one host's values of pod_cidr and service_cidr, and keep the networks of kubeadm.yaml, "
     "then there: `sudo kpeer up`"},
};

/* Nodes of one cluster differ in their version only while an upgrade is unfinished. */
static bool advise_upgrade(const struct look *l, const uint16_t *who, size_t count,
                           char hint[static ERR_HINT_BYTES])
{
    const struct profile *first = look_at(l, who[0]);
    const char *newest = NULL;
    struct version best = {0}, v;
    bool differs = false;
    for (size_t i = 0; i < count; i++)
        if (!first->cluster_id[0] || strcmp(look_at(l, who[i])->cluster_id, first->cluster_id) != 0)
            return false;
    for (size_t i = 0; i < l->count; i++) {
        const struct profile *p = look_at(l, i);
        if (strcmp(p->cluster_id, first->cluster_id) != 0 || !version_parse(p->facts.kubernetes_version, &v))
            continue;
        differs |= key_of_version(first) != key_of_version(p);
        if (version_compare(&v, &best) > 0) {
            best = v;
            newest = p->facts.kubernetes_version;
        }
    }
    if (differs && newest)
        text_format(hint, ERR_HINT_BYTES, "finish the upgrade: `sudo kpeer upgrade %s`", HINT_WORD(newest));
    return differs && newest;
}

/* The largest group is right; the earliest where there is no largest. */
static void look_at_trait(struct look *l, const struct trait *t)
{
    uint16_t who[CHECK_HOSTS_MAX];
    char names[100], theirs[48 + 2 * STEP_CIDR_BYTES], most[48 + 2 * STEP_CIDR_BYTES];
    char hint[ERR_HINT_BYTES];
    struct alike a;
    size_t right = 0;
    group_hosts(l, t->key, &a);
    for (size_t i = 0; i < l->count; i++)
        right = a.size[i] > a.size[right] ? i : right;
    for (size_t i = 0; i < l->count && !check_full(l->list); i++) {
        size_t count = i == right ? 0 : alike_list(&a, i, who);
        if (count == 0)
            continue;
        bool upgrades = t->id == PROBE_KUBERNETES && advise_upgrade(l, who, count, hint);
        check_names(l->host, who, count, names, sizeof names);
        t->say(look_at(l, i), theirs, sizeof theirs);
        t->say(look_at(l, right), most, sizeof most);
        check_add(l->list, FINDING_RED, t->id, who, count, upgrades ? hint : t->hint, "%s: %s; %s: %s", names,
                  theirs, l->count == 2 ? look_at(l, right)->name : "most others", most);
    }
}

void look_at_traits(struct look *l)
{
    for (size_t k = 0; k < COUNT_OF(traits); k++)
        look_at_trait(l, &traits[k]);
}
