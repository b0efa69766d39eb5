#include "peer/executor/host/network/overlay.h"

#include <arpa/inet.h>
#include <netinet/ether.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/formats/parse_net.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/host/network/neighbors.h"
#include "peer/executor/kube/objects.h"
#include "protocol/base/address.h"
#include "protocol/base/mem.h"

#define SUSPICION(ctx) FILES_STATE(ctx, "overlay-suspicion")
#define MAC_BYTES      sizeof "00:00:00:00:00:00"

/* ---- on a master ---- */

static bool is_ipv4(const char *address)
{
    return inet_pton(AF_INET, address, &(struct in_addr){0}) == 1;
}

/* Flannel skips a Node with invalid values too. */
static void print_node(FILE *out, const json_t *object)
{
    struct parse_node node;
    struct ether_addr mac;

    cni_parse_node(object, &node);
    json_auto_t *data = json_loads(node.network_data, 0, NULL);
    if (strcmp(node.network_backend, "vxlan") != 0 || !node.pod_cidr[0] || !is_ipv4(node.network_ip) ||
        !ether_aton_r(jpath_text(data, "VtepMAC"), &mac))
        return;
    const uint8_t *b = mac.ether_addr_octet;
    (void)fprintf(out, "%s %s %s %02x:%02x:%02x:%02x:%02x:%02x\n", node.name, node.pod_cidr, node.network_ip,
                  b[0], b[1], b[2], b[3], b[4], b[5]);
}

json_t *overlay_annotate(const json_t *nodes)
{
    cleanup_free char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);

    if (!out)
        return NULL;
    json_each (node, nodes)
        print_node(out, node);
    return fclose(out) == 0 && size > 0 ? json_string(text) : NULL;
}

/* ---- on each host ---- */

struct peer {
    char name[STEP_NAME_BYTES];
    char range[NETWORK_TEXT_BYTES];
    char address[INET_ADDRSTRLEN];
    char mac[MAC_BYTES];
    char gateway[INET_ADDRSTRLEN]; /* the first address of its range */
};

struct tables {
    const char *link;
    const char *nodes; /* the annotation */
    json_t *routes;    /* {RANGE: gateway}, which is null for a route that does not use the tunnel */
    json_t *neighbors;
    json_t *forwarding;
};

enum verdict {
    VERDICT_SOUND,
    VERDICT_SUSPECT, /* the Node may have changed or been deleted, and Flannel has followed */
    VERDICT_DAMAGED, /* Flannel adds and removes the three entries together */
};

static bool parse_peer(const char *line, struct peer *out)
{
    if (!text_next_word(&line, " ", out->name, sizeof out->name) ||
        !text_next_word(&line, " ", out->range, sizeof out->range) ||
        !text_next_word(&line, " ", out->address, sizeof out->address) ||
        !text_next_word(&line, " ", out->mac, sizeof out->mac))
        return false;
    const char *range = out->range;
    return text_next_word(&range, "/", out->gateway, sizeof out->gateway) && is_ipv4(out->gateway);
}

/* Of several routes to one range, the kernel lists the preferred one first. */
static json_t *list_routes(const struct exec_ctx *ctx, const char *link)
{
    cleanup_free char *text = files_text(ctx, "/proc/net/route");
    json_t *routes = text ? json_object() : NULL;
    const struct parse_net everything = {0};
    struct parse_route route;

    for (const char *at = text; parse_next_clash(&at, &everything, (const char *const[]){NULL}, &route);) {
        const char *range = TEXTF("%s/%d", inet_ntoa((struct in_addr){htonl(route.net.address)}),
                                  __builtin_popcount(route.net.mask));
        const char *gateway = inet_ntoa((struct in_addr){htonl(route.gateway)});

        if (!json_object_get(routes, range))
            json_object_set_new(routes, range,
                                strcmp(route.interface, link) ? json_null() : json_string(gateway));
    }
    return routes;
}

/* Cloned hosts can share a MAC address. It has only one forwarding entry, and no restart changes that. */
static bool is_announced(const struct tables *t, const char *address, const char *mac)
{
    return strstr(t->nodes, TEXTF(" %s %s\n", address, mac)) != NULL;
}

static enum verdict compare_peer(const struct tables *t, const struct peer *p,
                                 char out[static ERR_TEXT_BYTES])
{
    const json_t *route = json_object_get(t->routes, p->range);
    const char *gateway = json_string_value(route);
    const char *mac = json_string_value(json_object_get(t->neighbors, p->gateway));
    const char *address = json_string_value(json_object_get(t->forwarding, p->mac));
    bool has_wrong_route = gateway && strcmp(gateway, p->gateway) != 0;
    bool has_wrong_mac = mac && strcmp(mac, p->mac) != 0;
    bool has_wrong_address = address && !is_announced(t, address, p->mac);
    const char *fault = NULL;

    if (json_is_null(route)) /* Flannel's DirectRouting, or the administrator's choice */
        return VERDICT_SOUND;
    if (has_wrong_route)
        fault = "a wrong route";
    else if (has_wrong_mac)
        fault = "a wrong neighbor entry";
    else if (has_wrong_address)
        fault = "a wrong forwarding entry";
    else if (!gateway)
        fault = "no route";
    else if (!mac)
        fault = "no neighbor entry";
    else if (!address)
        fault = "no forwarding entry";
    else
        return VERDICT_SOUND;
    text_format(out, ERR_TEXT_BYTES, "%s has %s for %s: pods on this host do not reach the pods there",
                t->link, fault, p->name);
    if (has_wrong_mac || has_wrong_address || (!gateway && !mac && !address))
        return VERDICT_SUSPECT;
    return VERDICT_DAMAGED;
}

/* Describes the first of the worst differences. */
static enum verdict compare_peers(const struct tables *t, const struct parse_node *own,
                                  char out[static ERR_TEXT_BYTES])
{
    enum verdict worst = VERDICT_SOUND;
    char text[ERR_TEXT_BYTES];
    struct peer peer;

    for (struct text_lines l = {.rest = t->nodes}; text_next_line(&l);) {
        if (!parse_peer(l.line, &peer) || strcmp(peer.name, own->name) == 0 ||
            strcmp(peer.range, own->pod_cidr) == 0 || strcmp(peer.address, own->network_ip) == 0)
            continue;
        enum verdict verdict = compare_peer(t, &peer, text);
        if (verdict <= worst)
            continue;
        worst = verdict;
        mem_copy_text(out, ERR_TEXT_BYTES, text);
    }
    return worst;
}

/* The masters change the Service's port whenever they renew the annotation. */
static bool confirm_suspicion(const struct exec_ctx *ctx, const json_t *service, const char *fault)
{
    json_auto_t *earlier = json_load_file(SUSPICION(ctx), 0, NULL);
    json_int_t port = jpath_number(service, "spec.ports.0.port");

    if (jpath_is(earlier, "fault", fault))
        return jpath_number(earlier, "port") != port;
    json_auto_t *now = json_pack("{s:s, s:I}", "fault", fault, "port", port);
    cleanup_free char *text = json_dumps(now, JSON_COMPACT);
    (void)file_put_text(SUSPICION(ctx), text, S_IRUSR | S_IWUSR, NULL);
    return false;
}

bool overlay_find_fault(const struct exec_ctx *ctx, const struct parse_node *own, const json_t *service,
                        char fault[static ERR_TEXT_BYTES])
{
    const char *nodes = apps_annotation(service, OVERLAY_ANNOTATION);

    if (!*nodes || strcmp(own->network_backend, "vxlan") != 0)
        return false;
    json_auto_t *data = json_loads(own->network_data, 0, NULL);
    const char *link = TEXTF("flannel.%lld", (long long)jpath_number(data, "VNI"));
    json_auto_t *routes = list_routes(ctx, link);
    json_auto_t *neighbors = neighbors_list(link);
    json_auto_t *forwarding = neighbors_list_forwarding(link);
    if (!routes || !neighbors || !forwarding)
        return false;
    enum verdict verdict =
        compare_peers(&(struct tables){link, nodes, routes, neighbors, forwarding}, own, fault);
    if (verdict == VERDICT_SUSPECT)
        return confirm_suspicion(ctx, service, fault);
    (void)unlink(SUSPICION(ctx));
    return verdict == VERDICT_DAMAGED;
}
