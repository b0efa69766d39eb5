/*
 * Services of type LoadBalancer get the addresses of the hosts, on which kube-proxy answers.
 *
 * A published pair of address and port is taken away from that host, so every check of the cluster asks the
 * hosts about every port. An address is added only after its host has answered that the ports are free.
 *
 * Anyone who may edit a Service can remove or forge its annotations, but not its status. So the status shows
 * whether a Service is kpeer's, and no annotation spares it a check.
 */
#include "peer/executor/apps/loadbalancer/services.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/base/system/dial.h"
#include "protocol/base/mem.h"

#define ADDRESSES_MAX 16 /* more serve nobody, and each costs a rule on every host */
#define REASON_BYTES  256
#define KERNEL_MS     300

/* ---- the current state ---- */

static bool has_word(const char *list, const char *word)
{
    size_t n = strlen(word);
    for (const char *at = list; n > 0 && (at = strstr(at, word)) != NULL; at += n)
        if ((at == list || at[-1] == ',') && (at[n] == ',' || at[n] == '\0'))
            return true;
    return false;
}

static size_t count_hosts(const struct apps_look *l)
{
    return l->nodes < ADDRESSES_MAX ? l->nodes : ADDRESSES_MAX;
}

static bool is_hosts_address(const struct apps_look *l, const char *address)
{
    for (size_t i = 0; i < l->nodes; i++)
        if (strcmp(l->node[i].host.address, address) == 0)
            return true;
    return false;
}

static size_t count_ports(const json_t *item)
{
    return json_array_size(jpath_at(item, "spec.ports"));
}

/* `field` is "port" or "nodePort". */
static uint32_t port_at(const json_t *item, size_t i, const char *field)
{
    const json_t *port = json_array_get(jpath_at(item, "spec.ports"), i);
    const char *name = jpath_text(port, "protocol");
    enum apps_protocol protocol = strcmp(name, "UDP") == 0    ? APPS_UDP
                                  : strcmp(name, "SCTP") == 0 ? APPS_SCTP
                                                              : APPS_TCP;
    return APPS_PORT(protocol, jpath_number(port, field));
}

static bool has_port(const json_t *item, const char *field, uint32_t port)
{
    for (size_t i = 0; i < count_ports(item); i++)
        if (port_at(item, i, field) == port)
            return true;
    return false;
}

static void set_standing(struct service *s)
{
    uint64_t digest = 14695981039346656037U; /* FNV-1a */
    for (size_t i = 0; i < count_ports(s->item); i++)
        digest = (digest ^ port_at(s->item, i, "port")) * 1099511628211U;
    snprintf(s->digest, sizeof s->digest, "%016llx", (unsigned long long)digest);
    if (!s->has[0])
        s->standing = SERVICE_PENDING;
    else if (!s->check[0])
        s->standing = SERVICE_UNCHECKED;
    else
        s->standing = strncmp(s->check, s->digest, strlen(s->digest)) == 0 ? SERVICE_CHECKED : SERVICE_EDITED;
}

static void read_service(const struct apps_look *l, struct service *s, json_t *item)
{
    json_t *ingress = jpath_at(item, "status.loadBalancer.ingress");
    size_t addresses = json_array_size(ingress);
    bool on_host = false;
    *s = (struct service){.item = item,
                          .name = apps_name(item),
                          .space = jpath_text(item, "metadata.namespace"),
                          .note = apps_annotation(item, SERVICES_NOTE),
                          .check = apps_annotation(item, SERVICES_CHECK)};
    for (size_t i = 0; i < addresses; i++) {
        const json_t *one = json_array_get(ingress, i);
        const char *ip = jpath_text(one, "ip");
        text_append(s->has, sizeof s->has, ",", "%s", ip[0] ? ip : jpath_text(one, "hostname"));
        on_host |= is_hosts_address(l, ip);
    }
    bool served = l->ctx->cfg->services && jpath_is(item, "spec.type", "LoadBalancer") &&
                  !jpath_text(item, "spec.loadBalancerClass")[0];
    bool deleted = jpath_text(item, "metadata.deletionTimestamp")[0];
    s->wants = served && !deleted;
    s->ours = s->note[0] && (!s->has[0] || strcmp(s->has, s->note) == 0);
    /* One address of several hosts is an administrator's choice, or comes from MetalLB's pool. */
    s->ours |= served && on_host && (addresses > 1 || l->nodes == 1 || deleted);
    s->pinned = served && on_host && !s->ours;
    set_standing(s);
}

bool services_has_host_addresses(const struct apps_look *l, json_t *item)
{
    struct service s;
    read_service(l, &s, item);
    return s.ours;
}

static int compare_claims(const void *a, const void *b)
{
    const struct service *one = a, *other = b;
    int by_time = strcmp(jpath_text(one->item, "metadata.creationTimestamp"),
                         jpath_text(other->item, "metadata.creationTimestamp"));
    int by_space = strcmp(one->space, other->space);
    if (one->standing != other->standing)
        return one->standing < other->standing ? -1 : 1;
    return by_time ? by_time : by_space ? by_space : strcmp(one->name, other->name);
}

/* ---- conflicts that the API shows ---- */

static void describe_use(char out[static REASON_BYTES], uint32_t port, const char *kind, const char *name,
                         const char *rest)
{
    snprintf(out, REASON_BYTES, "%s port %u is used by %s%.100s%.100s", services_protocol_of(port),
             port & UINT16_MAX, kind, name, rest);
}

static bool name_service(char reason[static REASON_BYTES], uint32_t port, const json_t *item)
{
    char name[80];
    snprintf(name, sizeof name, "/%s", apps_name(item));
    describe_use(reason, port, "Service ", jpath_text(item, "metadata.namespace"), name);
    return true;
}

/* As a node port, or on a host's address in its externalIPs. */
static bool opens_on_hosts(const struct apps_look *l, const json_t *item, uint32_t port)
{
    const json_t *external = jpath_at(item, "spec.externalIPs");
    for (size_t i = 0; i < json_array_size(external); i++)
        if (is_hosts_address(l, jpath_item_text(external, i)) && has_port(item, "port", port))
            return true;
    return has_port(item, "nodePort", port) || jpath_number(item, "spec.healthCheckNodePort") == port;
}

static bool find_conflict(const struct apps_look *l, const struct service *all, const struct service *s,
                          uint32_t port, char reason[static REASON_BYTES])
{
    const char *user = services_reserved_for(l->ctx->cfg, port);
    if (user) {
        describe_use(reason, port, "the hosts, for ", user, "");
        return true;
    }
    for (const struct service *earlier = all; earlier < s; earlier++)
        if (services_addresses_in(earlier->wanted)[0] && has_port(earlier->item, "port", port))
            return name_service(reason, port, earlier->item);
    json_each (item, l->items)
        if (item != s->item && opens_on_hosts(l, item, port))
            return name_service(reason, port, item);
    return false;
}

/* ---- what the hosts have answered ---- */

enum answer {
    ANSWER_FREE,
    ANSWER_USED,
    ANSWER_NONE,
};

static enum answer read_answer(const struct apps_node *node, const struct service *s,
                               char reason[static REASON_BYTES])
{
    const struct apps_report *report = &node->report;
    enum answer answer = ANSWER_FREE;
    text_format(reason, REASON_BYTES, "the host %.100s has not confirmed that the ports are free",
                node->host.name);
    if (!node->reported)
        return ANSWER_NONE;
    for (size_t i = 0; i < count_ports(s->item); i++) {
        uint32_t port = port_at(s->item, i, "port");
        if (apps_has_port(&report->used, port)) {
            describe_use(reason, port, "the host ", node->host.name, "");
            return ANSWER_USED;
        }
        if (!apps_has_port(&report->asked, port) && !apps_has_port(&report->asked, APPS_ALL_PORTS_LISTED))
            answer = ANSWER_NONE;
    }
    return answer;
}

static bool is_awaited(const struct apps_look *l, const struct service *s)
{
    char reason[REASON_BYTES];
    for (size_t i = 0; !l->waited && i < count_hosts(l); i++)
        if (read_answer(&l->node[i], s, reason) == ANSWER_NONE)
            return true;
    return false;
}

/* The silence of a host does not lift a refusal that it has caused. Released versions wrote the same note. */
static bool was_refused_by(const struct service *s, const struct apps_node *node)
{
    char reason[REASON_BYTES];
    for (size_t i = 0; !s->has[0] && i < count_ports(s->item); i++) {
        describe_use(reason, port_at(s->item, i, "port"), "the host ", node->host.name, "");
        if (strcmp(s->note, TEXTF(SERVICES_REFUSED "%s", reason)) == 0)
            return true;
    }
    return false;
}

static void refuse_service(struct service *s, const char *reason)
{
    snprintf(s->wanted, sizeof s->wanted, SERVICES_REFUSED "%s", reason);
    s->wanted_check[0] = '\0';
    s->gains = false;
    s->decided = true;
}

/* A host that uses a port costs a new or edited Service all addresses, and a running one only that host's. */
static void choose_addresses(const struct apps_look *l, struct service *s, bool awaited)
{
    char reason[REASON_BYTES], left_out[REASON_BYTES] = "";
    bool running = s->standing <= SERVICE_UNCHECKED && !s->pinned;
    s->unconfirmed = true;
    for (const struct apps_node *node = l->node; node < l->node + count_hosts(l); node++) {
        bool listed = has_word(s->has, node->host.address);
        if (s->pinned && !listed)
            continue;
        enum answer answer = read_answer(node, s, reason);
        s->unconfirmed &= answer != ANSWER_USED;
        if (answer == ANSWER_USED && !running) {
            refuse_service(s, reason);
            return;
        }
        if (answer != ANSWER_FREE && was_refused_by(s, node)) {
            s->wanted[0] = '\0';
            return;
        }
        bool adds = answer == ANSWER_FREE && (running || !awaited);
        bool keeps = listed && answer != ANSWER_USED && (awaited || s->standing == SERVICE_CHECKED);
        if (adds || keeps)
            text_append(s->wanted, sizeof s->wanted, ",", "%s", node->host.address);
        else if (!left_out[0] || answer == ANSWER_USED)
            memcpy(left_out, reason, sizeof left_out);
        s->gains |= adds && !listed;
    }
    for (size_t i = 0; running && s->standing == SERVICE_CHECKED && i < l->missed_count; i++)
        if (has_word(s->has, l->missed[i]) && !has_word(s->wanted, l->missed[i]))
            text_append(s->wanted, sizeof s->wanted, ",", "%s", l->missed[i]);
    s->decided = !s->pinned && (s->has[0] || s->wanted[0]);
    if (awaited)
        mem_clip_text(s->wanted_check, sizeof s->wanted_check, s->check);
    else if (s->wanted[0])
        snprintf(s->wanted_check, sizeof s->wanted_check, "%s%s%s", s->digest, left_out[0] ? "; " : "",
                 left_out);
    else if (s->decided)
        refuse_service(s, left_out);
}

/* Returns whether the hosts must be asked about its ports. */
static bool decide_service(const struct apps_look *l, const struct service *all, struct service *s)
{
    char reason[REASON_BYTES];
    for (size_t i = 0; i < count_ports(s->item); i++) {
        if (find_conflict(l, all, s, port_at(s->item, i, "port"), reason)) {
            refuse_service(s, reason);
            return false;
        }
    }
    bool awaited = is_awaited(l, s);
    choose_addresses(l, s, awaited);
    return awaited;
}

/* A report is used once, so all hosts are asked about all ports together. If those do not fit into an
 * order, the hosts list every port in use. */
static void ask_hosts(struct apps_look *l, const struct service *all, size_t count)
{
    struct apps_ports ports = {.count = 0};
    bool fits = true;
    for (size_t k = count; k-- > 0;)
        for (size_t i = 0; all[k].wants && i < count_ports(all[k].item); i++)
            fits = fits && apps_add_port(&ports, port_at(all[k].item, i, "port")) &&
                   ports.count <= APPS_PORTS_ASKED;
    if (!fits) {
        ports.count = APPS_PORTS_ASKED;
        ports.port[APPS_PORTS_ASKED - 1] = APPS_LIST_ALL_PORTS;
    }
    for (size_t i = 0; i < count_hosts(l); i++) {
        l->node[i].order.ports = ports;
        l->node[i].ordered = true;
    }
}

/* ---- all Services ---- */

/* A host whose agent is stopped or starved still serves: its kernel has kube-proxy's rules, and answers. */
static void forget_dead_hosts(struct apps_look *l, const struct service *all, size_t count)
{
    for (size_t i = 0; i < l->missed_count; i++) {
        bool is_listed = false;
        for (const struct service *s = all; s < all + count; s++)
            is_listed |= s->ours && has_word(s->has, l->missed[i]);
        if (is_listed && dial_kubelet(l->missed[i], KERNEL_MS) != KUBELET_SILENT)
            l->again = true; /* no agent will report its end */
        else
            l->missed[i][0] = '\0';
    }
}

/* Returns whether the hosts have answered and a Service has or gets an address from kpeer. */
static bool decide_all(struct apps_look *l, struct service *all, size_t count)
{
    bool other_balancer = false, asks = false, publishes = false;
    for (const struct service *s = all; s < all + count; s++)
        other_balancer |= s->wants && s->has[0] && !s->ours && !s->pinned;
    for (struct service *s = all; s < all + count; s++) {
        if (s->wants && (s->has[0] ? s->ours || s->pinned : !other_balancer))
            asks |= decide_service(l, all, s);
        else
            s->decided = s->ours; /* what kpeer gave is taken back */
        publishes |= s->decided && services_addresses_in(s->wanted)[0];
    }
    if (asks)
        ask_hosts(l, all, count);
    return publishes && !asks;
}

int services_give_host_addresses(struct apps_look *l, struct err *err)
{
    cleanup_free struct service *all = calloc(json_array_size(l->items) + 1, sizeof *all);
    struct err why = {0};
    size_t count = 0;
    if (!all)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    json_each (item, l->items) {
        read_service(l, &all[count], item);
        count += all[count].wants || all[count].ours;
    }
    qsort(all, count, sizeof *all, compare_claims);
    forget_dead_hosts(l, all, count);
    bool publishes = decide_all(l, all, count);
    int rc = services_write(l->ctx, all, count, err);
    if (rc == 0 && publishes && services_guard_reserved(l->ctx, &why) != 0)
        exec_say(l->ctx, "services", -1, "cannot create the admission policy for reserved ports: %s",
                 why.text);
    return rc;
}
