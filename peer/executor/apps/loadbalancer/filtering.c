#include "peer/executor/apps/loadbalancer/filtering.h"

#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/executor/host/firewall/firewall_state.h"
#include "peer/executor/host/firewall/input_scope.h"
#include "peer/executor/host/firewall/members_only.h"
#include "peer/executor/kube/api/api.h"
#include "protocol/base/mem.h"

#define LOCK      "services"
#define RECHECK_S 60

static const struct {
    const char *in_api, *in_rules;
} protocols[] = {[APPS_TCP] = {"TCP", "tcp"}, [APPS_UDP] = {"UDP", "udp"}, [APPS_SCTP] = {"SCTP", "sctp"}};

static void mark_ports(const json_t *service, const char *protocol, bool is_used[static UINT16_MAX + 1])
{
    const json_t *ports = jpath_at(service, "spec.ports");

    if (!jpath_is(service, "spec.type", "LoadBalancer") || jpath_text(service, "spec.loadBalancerClass")[0])
        return;
    json_each (port, ports) {
        const char *name = jpath_text_or_null(port, "protocol");

        if (strcmp(name ? name : "TCP", protocol) == 0)
            is_used[(uint16_t)jpath_number(port, "port")] = true;
    }
}

static void append_ranges(json_t *list, const char *protocol, const bool is_used[static UINT16_MAX + 1])
{
    json_auto_t *ranges = json_array();
    unsigned last = 0;

    for (unsigned port = 1; port <= UINT16_MAX; port++) {
        if (!is_used[port])
            continue;
        last = port;
        while (last < UINT16_MAX && is_used[last + 1])
            last++;
        json_array_append_new(ranges, input_scope_new_ports(protocol, port, last));
        port = last;
    }
    if (json_array_size(ranges) <= FILTERING_RANGES_MAX)
        json_array_extend(list, ranges);
    else
        json_array_append_new(
            list, input_scope_new_ports(protocol, (unsigned)jpath_number(ranges, "0.from"), last));
}

json_t *filtering_list_ports(const json_t *services)
{
    json_t *list = json_array();

    for (size_t i = 0; i < COUNT_OF(protocols); i++) {
        bool is_used[UINT16_MAX + 1] = {false};

        json_each (service, services)
            mark_ports(service, protocols[i].in_api, is_used);
        append_ranges(list, protocols[i].in_rules, is_used);
    }
    return list;
}

/* The lock keeps an older listing from replacing a newer one. Its time is that of the last listing. */
static int update_ports(struct exec_ctx *ctx)
{
    cleanup_fd int lock = firewall_lock(ctx, LOCK);
    json_auto_t *services = json_array();
    int code = api_list(ctx, API_QUICK | API_KUBELET, "/api/v1/services", services, NULL);

    if (code != 0)
        return code;
    (void)futimens(lock, NULL);
    json_auto_t *state = firewall_state_read(ctx);
    json_auto_t *ports = filtering_list_ports(services);
    if (!json_equal(ports, json_object_get(state, "balanced"))) /* Preflight reports a failure. */
        (void)members_only_update(ctx, json_pack("{s:O}", "balanced", ports), NULL);
    return 0;
}

static bool has_port(const json_t *list, uint32_t port)
{
    uint32_t protocol = port / (UINT16_MAX + 1);
    uint16_t number = (uint16_t)port;

    json_each_while (ports, list, protocol < COUNT_OF(protocols))
        if (jpath_is(ports, "protocol", protocols[protocol].in_rules) &&
            jpath_number(ports, "from") <= number && number <= jpath_number(ports, "to"))
            return true;
    return false;
}

bool filtering_admits_ports(struct exec_ctx *ctx, const struct apps_ports *asked)
{
    json_auto_t *state = firewall_state_read(ctx);

    if (!firewall_is_closed(ctx, state))
        return true;
    for (size_t i = 0; i < asked->count; i++)
        if (!has_port(json_object_get(state, "balanced"), asked->port[i]))
            return update_ports(ctx) == 0 || !jpath_flag(state, "filtered");
    return true;
}

void filtering_note_pool(struct exec_ctx *ctx, const char *pool)
{
    json_auto_t *state = firewall_state_read(ctx);

    if (strcmp(jpath_text(state, "floating"), pool) != 0)
        (void)members_only_update(ctx, json_pack("{s:s}", "floating", pool), NULL);
}

void filtering_follow(struct exec_ctx *ctx)
{
    json_auto_t *state = firewall_state_read(ctx);
    struct stat last;

    if (!firewall_is_closed(ctx, state) || !jpath_flag(state, "filtered"))
        return;
    if (!json_object_get(state, "balanced") || stat("/run/kpeer-" LOCK ".lock", &last) != 0 ||
        labs(time(NULL) - last.st_mtime) >= RECHECK_S)
        (void)update_ports(ctx);
}
