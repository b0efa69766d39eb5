#include "peer/executor/host/firewall/firewall_state.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <ifaddrs.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "peer/base/file.h"
#include "peer/executor/base/files.h"
#include "protocol/base/mem.h"

#define STATE_PATH(ctx) TEXTF("%s/" EXECUTOR_FIREWALL, (ctx)->cfg->state_dir)
#define LOCAL_LINKS     "@(lo|@(docker|br-|podman|virbr|cni|flannel|kube-|tunl|vxlan|cilium)*)"
#define VIRTUALBOX_NAT  "10.0.2.15"
#define FULL_PLACES     6 /* Each rule takes time, so further networks are opened only for discovery. */

json_t *firewall_state_read(const struct exec_ctx *ctx)
{
    json_t *state = json_load_file(STATE_PATH(ctx), 0, NULL);

    return state ? state : json_object();
}

int firewall_state_write(const struct exec_ctx *ctx, const json_t *state, struct err *err)
{
    cleanup_free char *text = json_dumps(state, JSON_INDENT(1));

    return file_put_text(STATE_PATH(ctx), text, S_IRUSR | S_IWUSR, err);
}

bool firewall_stays_open(const struct executor_config *cfg)
{
    return cfg->members_only == POLICY_SETTING_OFF ||
           (cfg->members_only == POLICY_SETTING_AUTO && cfg->tell_firewall);
}

bool firewall_is_closed(const struct exec_ctx *ctx, const json_t *state)
{
    return !firewall_stays_open(ctx->cfg) &&
           (jpath_text(state, "nodes")[0] || jpath_flag(state, "provisional"));
}

bool firewall_is_public(const json_t *state)
{
    struct address own;

    return address_parse(jpath_text(state, "address"), &own) == 0 && address_is_public(&own);
}

int firewall_lock(const struct exec_ctx *ctx, const char *name)
{
    int fd = open(exec_at(ctx, TEXTF("/run/kpeer-%s.lock", name)), O_RDONLY | O_CREAT | O_CLOEXEC, S_IRUSR);

    if (fd >= 0)
        (void)flock(fd, LOCK_EX);
    return fd;
}

static bool read_address(const struct ifaddrs *a, struct firewall_place *out)
{
    const struct sockaddr_in *in = (const void *)a->ifa_addr, *mask = (const void *)a->ifa_netmask;
    const struct sockaddr_in6 *in6 = (const void *)a->ifa_addr;

    if (!in || !mask || (in->sin_family != AF_INET && in->sin_family != AF_INET6))
        return false;
    *out = (struct firewall_place){.net = {.address.n = sizeof in6->sin6_addr}};
    mem_copy_text(out->link, sizeof out->link, a->ifa_name);
    out->link[strcspn(out->link, ":")] = '\0'; /* the label of a further address */
    if (in->sin_family == AF_INET6) {
        memcpy(out->net.address.b, &in6->sin6_addr, sizeof in6->sin6_addr);
        out->net.prefix = sizeof in6->sin6_addr * CHAR_BIT;
    } else {
        address_from_in(&in->sin_addr, &out->net.address);
        out->net.prefix = (unsigned)__builtin_popcount(mask->sin_addr.s_addr);
    }
    return true;
}

bool firewall_next_address(const struct exec_ctx *ctx, size_t *at, struct firewall_place *out)
{
    struct ifaddrs *all = NULL;
    bool found = false;
    size_t i = 0;

    if (ctx->cfg->root[0] || getifaddrs(&all) != 0)
        return false;
    for (const struct ifaddrs *a = all; a && !found; a = a->ifa_next)
        found = i++ >= *at && read_address(a, out);
    freeifaddrs(all);
    *at = i;
    return found;
}

/* Unless the user chooses them, the cluster uses neither a container network nor VirtualBox's NAT. */
static bool is_allowed(const struct executor_config *cfg, const struct firewall_place *p, bool is_chosen)
{
    struct network subnet;
    struct address nat;

    if (cfg->interface[0])
        return strcmp(cfg->interface, p->link) == 0;
    if (network_parse(cfg->subnet, &subnet, NULL) == 0)
        return network_contains(&subnet, &p->net.address);
    (void)address_parse(VIRTUALBOX_NAT, &nat);
    return is_chosen ||
           (fnmatch(LOCAL_LINKS, p->link, FNM_EXTMATCH) != 0 && !address_equal(&nat, &p->net.address));
}

/* Any interface in a network can answer for all of the host's addresses there, as Wi-Fi does beside Ethernet.
 */
static size_t add_other_links(const struct exec_ctx *ctx,
                              struct firewall_place out[static FIREWALL_PLACES_MAX])
{
    struct firewall_place p;
    size_t count = 1;

    for (size_t at = 0; count < FIREWALL_PLACES_MAX && firewall_next_address(ctx, &at, &p);)
        if (p.net.prefix == out->net.prefix && network_contains(&out->net, &p.net.address) &&
            strcmp(p.link, out->link) != 0)
            out[count++] = p;
    return count;
}

size_t firewall_places(const struct exec_ctx *ctx, const json_t *state,
                       struct firewall_place out[static FIREWALL_PLACES_MAX])
{
    struct firewall_place own = {.for_discovery = false}, p;
    bool has_private = false;
    size_t count = 0;

    mem_copy_text(own.link, sizeof own.link, jpath_text(state, "interface"));
    if (network_parse(jpath_text(state, "network"), &own.net, NULL) == 0 &&
        address_parse(jpath_text(state, "address"), &own.net.address) == 0 &&
        is_allowed(ctx->cfg, &own, true))
        out[count++] = own;
    bool is_known = count > 0;
    for (size_t at = 0; firewall_next_address(ctx, &at, &p);) {
        if (is_known && strcmp(p.link, own.link) == 0 && address_equal(&p.net.address, &own.net.address))
            return add_other_links(ctx, out);
        if (p.net.address.n != sizeof(struct in_addr) || !is_allowed(ctx->cfg, &p, false) ||
            count == FIREWALL_PLACES_MAX)
            continue;
        has_private |= !address_is_public(&p.net.address);
        out[count++] = p;
    }
    for (size_t i = is_known; i < count; i++) /* A host that has lost its address must be found at another. */
        out[i].for_discovery =
            is_known || i >= FULL_PLACES || (has_private && address_is_public(&out[i].net.address));
    return count;
}
