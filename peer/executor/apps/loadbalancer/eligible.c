/*
 * How well this host can serve each floating address. It asks the local programs that would get the traffic,
 * as a cloud's load balancer does: the API server, and kube-proxy. So it needs no master.
 *
 * A move breaks open connections. So a failure counts only when it lasts, and then the address is offered to
 * other hosts, not withdrawn.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "peer/base/file.h"
#include "peer/executor/apps/loadbalancer/floating.h"
#include "peer/executor/apps/loadbalancer/kernel.h"
#include "peer/executor/apps/loadbalancer/link.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define STANDS_DOWN       FLOATING_DIR "/stands-down"
#define HAD_RULES         FLOATING_DIR "/had-rules"
#define PROXY_HEALTH_PORT 10256
#define ROUND_MS          500
#define CHECK_MS          1000  /* of the API server, and of the kernel */
#define API_GRACE_MS      8000  /* no API server is ready while etcd elects a leader */
#define PROXY_GRACE_MS    10000 /* kube-proxy's rules stay while it restarts */
#define BUSY_GRACE_MS     30000
#define POD_GRACE_MS      400  /* kube-proxy opens a Service's health port before it counts the pods */
#define STEADY_MS         5000 /* hosts recover from a common fault at different moments */
#define HANDOVER_MS       2000
#define NO_ANSWER         0
#define TIMED_OUT         (-1)
#define RESTART_PROXY     "`kubectl -n kube-system rollout restart daemonset kube-proxy`"
#define IPVS_PROBLEM                                                                                         \
    "all hosts answer ARP, because kube-proxy uses IPVS: set strictARP: true with `kubectl -n kube-system "  \
    "edit cm kube-proxy`, then `kubectl -n kube-system rollout restart ds kube-proxy`"

/* The results of one check over time. */
struct trend {
    enum holder_fitness fitness;
    bool has_passed;
    uint64_t failing_ms; /* since when; 0: it passes */
    uint64_t steady_ms;
};

struct watcher {
    struct exec_ctx *ctx;
    const struct floating_link *link;
    char own[ADDRESS_TEXT_BYTES];
    uint64_t check_ms;
    bool checks;      /* in this round */
    bool proxy_hangs; /* likewise */
    struct trend api, proxy, rules;
    const char *rules_problem;
    struct pod_check {
        uint16_t port;
        struct trend trend;
    } pods[2][HOLDER_ADDRESSES_MAX]; /* of this round and of the last one */
    struct err certify;
};

static void note_result(struct trend *t, bool passed, uint64_t grace_ms)
{
    uint64_t now_ms = clock_ms();

    t->has_passed |= passed;
    if (passed) {
        t->failing_ms = 0;
        t->fitness = now_ms < t->steady_ms ? HOLDER_UNSTEADY : HOLDER_ABLE;
        return;
    }
    t->failing_ms = t->failing_ms ? t->failing_ms : now_ms;
    t->steady_ms = now_ms + STEADY_MS;
    if (!t->has_passed)
        t->fitness = HOLDER_UNABLE;
    else if (t->fitness > HOLDER_IMPAIRED)
        t->fitness = now_ms < t->failing_ms + grace_ms ? HOLDER_UNSTEADY : HOLDER_IMPAIRED;
}

static enum holder_fitness worse_of(enum holder_fitness one, enum holder_fitness other)
{
    return one < other ? one : other;
}

/* The HTTP status, NO_ANSWER or TIMED_OUT. One timeout stands for all requests of a round. */
static int ask_health(struct watcher *w, const char *address, uint16_t port)
{
    struct web_answer answer;
    uint64_t began_ms = clock_ms();

    if (w->proxy_hangs)
        return TIMED_OUT;
    int rc = web_get(address, port, "/healthz", NULL, &answer, NULL);
    free(answer.body);
    if (rc == 0)
        return answer.status;
    w->proxy_hangs = clock_ms() > began_ms + WEB_MS / 2;
    return w->proxy_hangs ? TIMED_OUT : NO_ANSWER;
}

/* Another pod network may replace kube-proxy. */
static void check_proxy(struct watcher *w)
{
    int status = ask_health(w, "127.0.0.1", PROXY_HEALTH_PORT);

    if (status == NO_ANSWER)
        status = ask_health(w, w->own, PROXY_HEALTH_PORT);
    note_result(&w->proxy, status == 200 || (status == NO_ANSWER && !cni_of(w->ctx)->needs_kube_proxy),
                status == TIMED_OUT ? BUSY_GRACE_MS : PROXY_GRACE_MS);
}

/* kube-proxy stays healthy when its rules are deleted. IPVS and eBPF have none that kpeer can see. */
static void check_rules(struct watcher *w)
{
    bool had_rules = files_exists(w->ctx, HAD_RULES);
    bool has_rules = kernel_has_service_rules(w->ctx);

    if (has_rules && !had_rules)
        (void)files_put(w->ctx, HAD_RULES, "", 0600, NULL);
    w->rules_problem = NULL;
    if (!kernel_forwards(w->ctx, w->link))
        w->rules_problem = "IP forwarding is off; run `sudo sysctl net.ipv4.ip_forward=1`";
    else if (had_rules && !has_rules)
        w->rules_problem = "kube-proxy's rules are missing; run " RESTART_PROXY;
    note_result(&w->rules, !w->rules_problem, PROXY_GRACE_MS);
}

/* For externalTrafficPolicy: Local. Without a pod, taking the address would help no client. */
static enum holder_fitness check_pods(struct watcher *w, uint16_t port, struct pod_check *out)
{
    int status = ask_health(w, w->own, port);

    *out = (struct pod_check){.port = port};
    for (size_t i = 0; i < HOLDER_ADDRESSES_MAX; i++)
        if (w->pods[1][i].port == port)
            *out = w->pods[1][i];
    if (status > 0)
        note_result(&out->trend, status == 200, POD_GRACE_MS);
    else
        note_result(&out->trend, false, status == TIMED_OUT ? BUSY_GRACE_MS : PROXY_GRACE_MS);
    if (status != 200 && (status > 0 || !out->trend.has_passed))
        out->trend.steady_ms = 0; /* a pod that becomes ready is needed at once */
    return out->trend.fitness == HOLDER_IMPAIRED && status > 0 ? HOLDER_UNABLE : out->trend.fitness;
}

static void check_api(struct watcher *w, const char *virtual_ip)
{
    cleanup_fd int fd = web_connect("127.0.0.1", FLOATING_API_PORT);
    bool is_ready = fd >= 0 && api_is_ready_on(w->ctx, fd, virtual_ip);

    w->certify.code = 0;
    note_result(&w->api, is_ready, fd == -ECONNREFUSED ? 0 : API_GRACE_MS);
    if (fd >= 0 && !is_ready)
        (void)floating_certify(w->ctx, virtual_ip, &w->certify);
}

static enum holder_fitness judge_api(struct watcher *w, const char *virtual_ip)
{
    if (!files_exists(w->ctx, KUBE_ADMIN))
        return HOLDER_BARRED;
    if (w->checks || w->api.fitness == HOLDER_BARRED)
        check_api(w, virtual_ip);
    return w->api.fitness == HOLDER_IMPAIRED ? HOLDER_UNABLE : w->api.fitness;
}

/* Returns the new wish, or NULL if this host cannot have the address. */
static struct holder_wish *add_wish(const struct watcher *w, const char *text, struct floating_wishes *out)
{
    uint32_t address = ipset_parse_address(text);

    if (!address || out->count == HOLDER_ADDRESSES_MAX)
        return NULL;
    if (address == w->link->address)
        text_format(out->problem, sizeof out->problem, "%s is this host's own address; choose an unused one",
                    text);
    else if (!link_contains(w->link, address))
        text_format(out->problem, sizeof out->problem,
                    "%s is not in the network of %s (%s), so it cannot be announced there", text,
                    w->link->name, w->own);
    else {
        out->wish[out->count].address = address;
        return &out->wish[out->count++];
    }
    return NULL;
}

static void add_services(struct watcher *w, json_t *assigned, struct floating_wishes *out)
{
    w->proxy_hangs = false;
    check_proxy(w);
    if (w->checks || w->rules.fitness == HOLDER_BARRED)
        check_rules(w);
    memcpy(w->pods[1], w->pods[0], sizeof w->pods[1]);
    memset(w->pods[0], 0, sizeof w->pods[0]);
    json_each_member (text, value, assigned) {
        uint16_t port = (uint16_t)json_integer_value(value);
        struct holder_wish *wish = add_wish(w, text, out);

        if (wish)
            wish->fitness =
                worse_of(w->rules.fitness,
                         port ? check_pods(w, port, &w->pods[0][wish - out->wish]) : w->proxy.fitness);
    }
    if (w->rules.fitness <= HOLDER_IMPAIRED && w->rules_problem)
        text_format(out->problem, sizeof out->problem, "this host cannot serve Services: %s",
                    w->rules_problem);
    else if (w->proxy.failing_ms && clock_ms() > w->proxy.failing_ms + PROXY_GRACE_MS)
        mem_clip_words(out->problem, sizeof out->problem,
                       "kube-proxy is not healthy on this host, so other hosts are preferred for the "
                       "addresses of Services; see `kubectl -n kube-system logs -l k8s-app=kube-proxy`");
}

/* The kernel answers ARP for an address on any interface. With IPVS all hosts do, and traffic still arrives.
 */
static void note_answered(void *arg, uint32_t address, const char *interface)
{
    struct floating_wishes *out = arg;
    char text[ADDRESS_TEXT_BYTES];

    for (struct holder_wish *wish = out->wish; wish < out->wish + out->count; wish++) {
        if (wish->address != address || (wish->local && strcmp(interface, "lo") == 0))
            continue;
        wish->shared = strcmp(interface, "kube-ipvs0") == 0;
        ipset_address_text(address, text);
        if (wish->shared)
            mem_clip_words(out->problem, sizeof out->problem, IPVS_PROBLEM);
        else
            text_format(out->problem, sizeof out->problem,
                        "%s is also on this host's interface %s; stop the program that put it there, or run "
                        "`sudo ip address del %s dev %s`",
                        text, interface, HINT_WORD(text), HINT_WORD(interface));
    }
}

static void find_wishes(struct watcher *w, struct floating_wishes *out)
{
    json_auto_t *table = floating_read_copy(w->ctx);
    json_auto_t *assigned = json_loads(jpath_text(table, FLOATING_ASSIGNED), 0, NULL);
    const char *text = jpath_text(table, FLOATING_VIRTUAL_IP);

    memset(out, 0, sizeof *out);
    w->checks = clock_ms() >= w->check_ms;
    if (w->checks)
        w->check_ms = clock_ms() + CHECK_MS;
    out->virtual_ip = ipset_parse_address(text);
    struct holder_wish *wish = add_wish(w, text, out);
    if (wish) {
        wish->local = true;
        wish->fitness = judge_api(w, text);
    }
    if (json_object_size(assigned))
        add_services(w, assigned, out);
    if (wish && w->certify.code)
        mem_clip_words(out->problem, sizeof out->problem, w->certify.text);
    kernel_each_answered(w->ctx, w->link, note_answered, out);
    if (files_exists(w->ctx, STANDS_DOWN))
        for (size_t i = 0; i < out->count; i++)
            out->wish[i].fitness = HOLDER_BARRED;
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
