/*
 * Which floating addresses this host can serve. It asks the local programs that would get the traffic, as a
 * cloud's load balancer does: the API server, and kube-proxy. So it needs no master.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "peer/base/file.h"
#include "peer/executor/floating/floating.h"
#include "peer/executor/floating/link.h"
#include "peer/executor/api/api.h"
#include "peer/executor/apps/apps.h"
#include "peer/executor/network/cni.h"
#include "peer/executor/kubeadm/kubeadm.h"
#include "protocol/base/mem.h"

#define STANDS_DOWN       FLOATING_DIR "/stands-down"
#define PROXY_HEALTH_PORT 10256
#define ROUND_MS          500
#define API_CHECK_MS      1000
#define API_GRACE_MS      8000 /* no API server is ready while etcd elects a leader */
#define HANDOVER_MS       2000

struct watcher {
    struct exec_ctx *ctx;
    const struct floating_link *link;
    char own[ADDRESS_TEXT_BYTES];
    bool has_rules; /* kube-proxy has written them; they stay while it restarts */
    uint64_t api_check_ms;
    uint64_t api_until_ms; /* the API server counts as ready until then */
    struct err certify;
};

/* 0: no response. */
static int ask_health(const char *address, uint16_t port)
{
    struct web_answer answer;
    int rc = web_get(address, port, "/healthz", NULL, &answer, NULL);

    free(answer.body);
    return rc == 0 ? answer.status : 0;
}

/* Another pod network may replace kube-proxy. */
static bool has_service_rules(struct watcher *w)
{
    if (!w->has_rules) {
        int status = ask_health("127.0.0.1", PROXY_HEALTH_PORT);

        if (status == 0)
            status = ask_health(w->own, PROXY_HEALTH_PORT);
        w->has_rules = status == 200 || (status == 0 && !cni_of(w->ctx)->needs_kube_proxy);
    }
    return w->has_rules;
}

static void check_api(struct watcher *w, const char *virtual_ip)
{
    cleanup_fd int fd = web_connect("127.0.0.1", FLOATING_API_PORT);

    w->certify.code = 0;
    if (fd == -ECONNREFUSED)
        w->api_until_ms = 0;
    else if (fd >= 0 && api_is_ready_on(w->ctx, fd, virtual_ip))
        w->api_until_ms = clock_ms() + API_GRACE_MS;
    else if (fd >= 0)
        (void)floating_certify(w->ctx, virtual_ip, &w->certify);
}

static bool serves_api(struct watcher *w, const char *virtual_ip)
{
    if (!files_exists(w->ctx, KUBE_ADMIN))
        return false;
    if (clock_ms() >= w->api_check_ms) {
        w->api_check_ms = clock_ms() + API_CHECK_MS;
        check_api(w, virtual_ip);
    }
    return clock_ms() < w->api_until_ms;
}

/* Returns the new wish, or NULL if this host cannot have the address. */
static struct holder_wish *add_wish(const struct watcher *w, const char *text, struct floating_wishes *out)
{
    uint32_t address = ipset_parse_address(text);

    if (!address || out->count == HOLDER_ADDRESSES_MAX)
        return NULL;
    if (address == w->link->address)
        snprintf(out->problem, sizeof out->problem, "%s is this host's own address; choose an unused one",
                 text);
    else if (!link_contains(w->link, address))
        snprintf(out->problem, sizeof out->problem,
                 "%s is not in the network of %s (%s), so it cannot be announced there", text, w->link->name,
                 w->own);
    else {
        out->wish[out->count].address = address;
        return &out->wish[out->count++];
    }
    return NULL;
}

static void find_wishes(struct watcher *w, struct floating_wishes *out)
{
    json_auto_t *table = floating_read_copy(w->ctx);
    json_auto_t *assigned = json_loads(apps_text(table, FLOATING_ASSIGNED, NULL), 0, NULL);
    const char *text = apps_text(table, FLOATING_VIRTUAL_IP, NULL);
    bool stays = !files_exists(w->ctx, STANDS_DOWN);

    memset(out, 0, sizeof *out);
    out->virtual_ip = ipset_parse_address(text);
    struct holder_wish *wish = add_wish(w, text, out);
    if (wish)
        wish->eligible = stays && serves_api(w, text);
    if (wish && w->certify.code)
        mem_clip_text(out->problem, sizeof out->problem, w->certify.text);
    json_t *value;
    json_object_foreach(assigned, text, value)
    {
        uint16_t port = (uint16_t)json_integer_value(value);

        wish = add_wish(w, text, out);
        if (wish)
            wish->eligible = stays && (port ? ask_health(w->own, port) == 200 : has_service_rules(w));
    }
}

void floating_watch_eligibility(struct exec_ctx *ctx, const struct floating_link *link, int fd)
{
    struct watcher w = {.ctx = ctx, .link = link};
    struct floating_wishes sent;
    struct floating_wishes now;

    memset(&sent, 0, sizeof sent);
    ipset_address_text(link->address, w.own);
    do {
        find_wishes(&w, &now);
        if (mem_put(&sent, &now, sizeof now) && send(fd, &now, sizeof now, MSG_NOSIGNAL) < 0)
            return;
    } while (spawn_pause(ROUND_MS, NULL) == 0);
}

void floating_stand_down(struct exec_ctx *ctx)
{
    if (files_exists(ctx, FLOATING_DIR) &&
        file_put(exec_at(ctx, STANDS_DOWN), "", 0, 0600, (uid_t)-1, (gid_t)-1, NULL) == 0)
        (void)spawn_pause(HANDOVER_MS, NULL);
}
