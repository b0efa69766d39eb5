/* The checks of each host in `kpeer verify`: the results of its own probes, `kubectl logs` and `exec`. */
#include <stdio.h>

#include "peer/base/text.h"
#include "peer/executor/checks/verify/new_pod.h"
#include "peer/executor/checks/verify/trial.h"
#include "peer/executor/kube/api/api.h"
#include "protocol/base/mem.h"

#define START_MS   60000  /* for a caller pod to run */
#define RESULTS_MS 150000 /* enough for every probe to fail */
#define KUBELET_MS 30000  /* a kubelet that has just joined has no serving certificate yet */
#define KUBECTL_MS 5000
#define MORE_TIME  "allow more time: `sudo kpeer verify --timeout 5m`"
#define NAMES_MAX  3

struct host {
    const char *name;
    struct parse_pod pod;
    uint64_t running_ms; /* since when the pod runs */
    bool started, settled;
    enum probe_id unfinished;          /* the probe that was running when the time was over */
    struct finding found[PROBE_COUNT]; /* an empty check: none */
};

struct hosts {
    struct trial *trial;
    struct host host[TEST_HOSTS_MAX];
    uint64_t begun_ms;
};

static void read_results(struct host *h, const json_t *pod)
{
    const char *text = jpath_text(pod, "metadata.annotations." TEST_RESULTS);
    json_auto_t *rows = json_loads(text, 0, NULL);
    h->started |= json_is_array(rows);
    json_each (row, rows) {
        const char *check, *detail, *next;
        int level;
        if (json_unpack(row, "[siss]", &check, &level, &detail, &next) == 0 &&
            probe_find(check)->flags & PROBE_VERIFY && level >= FINDING_GREEN && level <= FINDING_RED)
            h->found[probe_id_of(check)] =
                probe_finding(probe_id_of(check), (enum finding_level)level, detail, next);
    }
}

/* Both make the pause program print its version. True if the probe has passed, now or before. */
static bool try_kubectl(struct exec_ctx *ctx, struct host *h, enum probe_id id)
{
    const struct api_request logs = {"GET", TEXTF(PROBE_PATH "/pods/%s/log?container=version", h->pod.name),
                                     API_ONCE | API_TEXT, .timeout_ms = KUBECTL_MS};
    json_auto_t *log = NULL;
    struct err why = {.text = "unexpected output"};
    if (h->found[id].check[0] && h->found[id].level == FINDING_GREEN)
        return true;
    int rc = id == PROBE_LOGS ? api_send(ctx, &logs, &log, &why)
                              : api_exec_pause(ctx, h->pod.name, KUBECTL_MS, &log, &why);
    if (rc == 0 && log && strstr(json_string_value(log), "pause.c")) {
        h->found[id] = probe_finding(id, FINDING_GREEN, NULL, "");
        return true;
    }
    if (exec_left_ms(ctx) == 0) { /* this attempt shows nothing */
        if (!h->found[id].check[0])
            h->found[id] = probe_finding(id, FINDING_WARN, "skipped: no time was left", MORE_TIME);
        return false;
    }
    const char *detail = TEXTF("kubectl %s fails: %s", probes[id].check, why.text);
    h->found[id] = probe_finding(id, FINDING_RED, detail, NULL);
    return false;
}

static bool is_host_done(struct trial *t, struct host *h, uint64_t begun_ms)
{
    uint64_t now = clock_ms();
    read_results(h, parse_pod_named(t->pods.list, TEXTF(TRIAL_CALLER "%s", h->name), &h->pod));
    if (!h->pod.running)
        return now >= begun_ms + START_MS;
    h->running_ms = h->running_ms ? h->running_ms : now;
    if (!h->settled) {
        bool logs = try_kubectl(t->ctx, h, PROBE_LOGS), exec = try_kubectl(t->ctx, h, PROBE_EXEC);
        h->settled = (logs && exec) || clock_ms() >= h->running_ms + KUBELET_MS;
    }
    return h->settled &&
           (h->found[PROBE_VOLUME].check[0] || (!h->started && now >= h->running_ms + TEST_AGENT_MS));
}

static bool are_all_done(void *hosts)
{
    struct hosts *all = hosts;
    struct trial *t = all->trial;
    size_t done = 0;
    for (size_t i = 0; i < t->nodes; i++)
        done += is_host_done(t, &all->host[i], all->begun_ms);
    trial_say(t, "hosts", TEXTF("waiting for the checks on each host: %zu of %zu", done, t->nodes));
    return !trial_read_tried(t) || done == t->nodes;
}

/* One line for each host. */
static void note_reached(struct trial *t, const struct host *h)
{
    const struct finding *f = &h->found[PROBE_REACHED];
    if (h->started && (f->level != FINDING_GREEN || strcmp(h->name, t->tried.node) != 0))
        trial_note(t, f->level, PROBE_REACHED, f->next, "%s %s", h->name, f->detail);
    else if (!h->pod.running)
        trial_note(t, FINDING_RED, PROBE_REACHED, "on that host: `sudo journalctl -u kubelet -n 50`",
                   "%s does not start a pod: %s", h->name, h->pod.found ? h->pod.state : "it is not there");
    else if (!h->started)
        trial_note(t, FINDING_WARN, PROBE_REACHED, "to see its state and version: `sudo kpeer members`",
                   "%s ran no checks inside its pod: its agent is stopped, or too old", h->name);
}

/* Blames the probe that was running. */
static void mark_unfinished(struct host *h)
{
    enum probe_id id = PROBE_REACHED;
    while (id <= PROBE_VOLUME && (h->found[id].check[0] || !(probes[id].flags & PROBE_VERIFY)))
        id++;
    if (!h->started || id > PROBE_VOLUME)
        return;
    h->unfinished = id;
    h->found[id] = probe_finding(id, FINDING_RED, "did not finish its checks in time", MORE_TIME);
}

/* Hosts with the same result share a line. */
static void note_group(struct trial *t, struct hosts *all, size_t first, enum probe_id id)
{
    const struct finding f = all->host[first].found[id];
    char names[NAMES_MAX * (STEP_NAME_BYTES + 2) + 32] = "";
    size_t count = 0;
    for (struct host *h = all->host + first; h < all->host + t->nodes; h++) {
        if (!h->found[id].check[0] || h->found[id].level != f.level ||
            strcmp(h->found[id].detail, f.detail) != 0)
            continue;
        h->found[id].check[0] = '\0';
        if (count++ < NAMES_MAX)
            text_append(names, sizeof names, ", ", "%s", h->name);
    }
    if (count > 1 && count == t->nodes)
        snprintf(names, sizeof names, count == t->all ? "all %zu hosts" : "%zu hosts", count);
    else if (count > NAMES_MAX)
        text_append(names, sizeof names, " and ", "%zu more", count - NAMES_MAX);
    trial_note(t, f.level, id, f.next, "%s: %s", names, f.detail);
}

/* The new-pod test repeats the first probes automatically. The others need another `kpeer verify`. */
static void store_failure(struct trial *t, const struct host *h)
{
    enum probe_id id = PROBE_REACHED;
    while (id < PROBE_COUNT && h->found[id].level != FINDING_RED)
        id++;
    if (!h->pod.running || id <= PROBE_CLUSTER_DNS) {
        const struct finding failure = test_pods_describe(
            h->name, h->pod.running, h->pod.running ? h->found[id].detail : h->pod.state, NULL);
        failures_store(t->ctx, t->listed, h->name, PROBE_NEW_POD, &failure);
    } else if (id != h->unfinished) {
        trial_store_failure(t, h->name, id < PROBE_COUNT ? &h->found[id] : NULL);
    }
}

int trial_check_hosts(struct trial *t, struct err *err)
{
    cleanup_free struct hosts *all = calloc(1, sizeof *all);
    if (!all)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    all->trial = t;
    all->begun_ms = clock_ms();
    for (size_t i = 0; i < t->nodes; i++)
        all->host[i].name = t->node[i];
    int rc = test_pods_await(&t->pods, are_all_done, all, &(uint64_t){all->begun_ms + RESULTS_MS}, err);
    if (rc != 0 || !t->tried.running) /* no host is to blame */
        return rc;
    if (t->all == 1)
        trial_note(t, FINDING_WARN, PROBE_REACHED, "", "there is no other host to call it");
    for (size_t i = 0; i < t->nodes; i++) {
        mark_unfinished(&all->host[i]);
        note_reached(t, &all->host[i]);
        store_failure(t, &all->host[i]);
    }
    for (enum probe_id id = PROBE_REACHED + 1; id < PROBE_COUNT; id++)
        for (size_t i = 0; i < t->nodes; i++)
            if (all->host[i].found[id].check[0])
                note_group(t, all, i, id);
    return 0;
}
