/* What the kubelet and CNI keep about pods, and pods that do not run although their objects are sound. */
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "peer/base/file.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/checks/drift/programs.h"
#include "peer/executor/checks/drift/state.h"
#include "peer/executor/checks/health/cause.h"
#include "peer/executor/checks/health/inside.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/host/node/kubelet.h"
#include "peer/executor/host/node/sandboxes.h"
#include "peer/executor/host/node/services.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/manifest.h"
#include "peer/executor/repair/node.h"
#include "protocol/base/mem.h"

#define CALL_MS     20000
#define STARTING_MS 20000
#define POLL_MS     1000
#define SANDBOX_MS  5000
#define RECENT_S    120
#define POD_FAILS   "a pod does not work"
#define CNI_RESULTS "/var/lib/cni/{flannel,results}/*"

static bool is_garbled(struct exec_ctx *ctx, const char *path)
{
    (void)ctx;
    return state_is_garbled(path);
}

/* Only the kubelet can verify a checksum. It passes its health check for a while before it does. */
static bool is_rejected(struct exec_ctx *ctx, const char *path)
{
    char said[LAST_WORDS_BYTES] = "";
    time_t recent = time(NULL) - RECENT_S;
    struct stat st;

    if (stat(path, &st) == 0)
        last_words_kubelet_about(ctx, st.st_mtime < recent ? recent : st.st_mtime + 1, strrchr(path, '/') + 1,
                                 said);
    return said[0] || state_is_garbled(path);
}

/* `is_bad` NULL: all of them. */
static void find_files(struct repair *r, const char *pattern, bool (*is_bad)(struct exec_ctx *, const char *))
{
    cleanup_glob glob_t files = state_list(r->ctx, pattern);

    for (size_t i = 0; i < files.gl_pathc && !repair_ignores(r, PROBE_FILES); i++) {
        const char *path = files.gl_pathv[i] + strlen(r->ctx->cfg->root);
        if (!is_bad || is_bad(r->ctx, files.gl_pathv[i]))
            repair_propose(r, REPAIR_SET_ASIDE, path, TEXTF("%s %s damaged", path, is_bad ? "is" : "may be"));
    }
}

static int set_files_aside(struct repair *r, struct err *err)
{
    json_auto_t *paths = repair_confirm(r);

    json_each_key (key, paths)
        if (repair_set_aside(r, key, err))
            return err->code;
    return 0;
}

int repair_find_checkpoints(struct repair *r, struct err *err)
{
    (void)err;
    find_files(r, STATE_CHECKPOINTS, is_rejected);
    if (state_runtime_id_is_garbled(r->ctx) && !repair_ignores(r, PROBE_FILES))
        repair_propose(r, REPAIR_SET_ASIDE, STATE_RUNTIME_ID, STATE_RUNTIME_ID " is damaged");
    return 0;
}

int repair_checkpoints(struct repair *r, struct err *err)
{
    return repair_find_checkpoints(r, err) ? err->code : set_files_aside(r, err);
}

int repair_kubelet_state(struct repair *r, struct err *err)
{
    find_files(r, STATE_CHECKPOINTS, NULL);
    return set_files_aside(r, err);
}

static void propose_restart(struct repair *r, const json_t *pod)
{
    repair_propose(r, REPAIR_RESTART,
                   TEXTF("%s/%s", jpath_text(pod, "metadata.namespace"), jpath_text(pod, "metadata.name")),
                   POD_FAILS);
}

static void restart_pods(struct repair *r)
{
    json_auto_t *pods = repair_confirm(r);

    json_each_key (key, pods) {
        char *space = TEXTF("%s", key);
        const char *name = text_split(space, '/');

        sandboxes_recreate(r->ctx, space, name);
    }
}

static void add_images(const json_t *pod, json_t *names)
{
    const json_t *lists[] = {jpath_at(pod, "spec.initContainers"), jpath_at(pod, "spec.containers")};

    for (size_t i = 0; i < COUNT_OF(lists); i++)
        json_each (item, lists[i])
            json_object_set_new(names, jpath_text(item, "image"), json_true());
}

/* NULL: its manifest is unreadable. */
static json_t *list_static_images(const struct repair *r, const char *component)
{
    json_auto_t *pod = NULL;
    json_t *images = files_load(r->ctx, COMPONENT_MANIFEST(component), &pod, NULL) ? NULL : json_object();

    add_images(pod, images);
    return images;
}

int repair_find_static_pod(struct repair *r, const char *component, struct err *err)
{
    json_auto_t *images = list_static_images(r, component);

    return repair_find_images(r, images, err);
}

int repair_static_pod(struct repair *r, const char *component, struct err *err)
{
    json_auto_t *images = list_static_images(r, component);

    if (images)
        repair_propose(r, REPAIR_RESTART, TEXTF("kube-system/%s-%s", component, r->step->node_name),
                       POD_FAILS);
    restart_pods(r);
    return repair_images(r, images, err);
}

/* ---- the pod network ---- */

static void reserve_address(struct exec_ctx *ctx, const char *id)
{
    json_auto_t *sandbox = sandbox_inspect(ctx, id);
    const char *address = jpath_text(sandbox, "status.network.ip");

    if (*address && jpath_is(sandbox, "status.state", "SANDBOX_READY"))
        (void)files_put(ctx, TEXTF(POD_ADDRESSES "/%s", address), TEXTF("%s\r\neth0", id), S_IRUSR | S_IWUSR,
                        NULL);
}

/* Otherwise a new pod may get the address of one that runs. */
static void find_lost_reservations(struct repair *r, const json_t *pods)
{
    cleanup_free char *config = files_text(r->ctx, cni_builtin.config_file);

    json_each_while (pod, pods, config && strstr(config, "\"cbr0\"")) {
        if (jpath_flag(pod, "spec.hostNetwork") || !parse_has_condition(pod, "Ready", "True") ||
            files_exists(r->ctx, TEXTF(POD_ADDRESSES "/%s", jpath_text(pod, "status.podIP"))))
            continue;
        repair_propose(r, REPAIR_RESERVE_ADDRESSES, POD_ADDRESSES,
                       POD_ADDRESSES " lacks addresses of running pods");
        return;
    }
}

static void find_leaked(struct repair *r, const json_t *pods)
{
    if (pods && addresses_have_leaked(r->ctx, json_array_size(pods)) &&
        !repair_ignores(r, PROBE_POD_ADDRESSES))
        repair_propose(r, REPAIR_RELEASE_ADDRESSES, POD_ADDRESSES, "no pod address is free");
}

/* A reservation starts with the ID of its sandbox. The runtime may list a new sandbox only after a while. */
static int release_leaked(struct repair *r, struct err *err)
{
    const char *const argv[] = {"", "--runtime-endpoint", kubeadm_cri_socket(r->ctx), "pods", "-q", NULL};
    cleanup_result struct spawn_result known = {0};
    cleanup_list struct file_list files = file_list(exec_at(r->ctx, POD_ADDRESSES), "[0-9]*.*");

    if (exec_pause(r->ctx, SANDBOX_MS, err) || exec_ask(r->ctx, TOOL_CRICTL, argv, CALL_MS, &known, err))
        return err->code;
    for (size_t i = 0; i < files.count; i++) {
        cleanup_free char *id = file_text(files.of[i].path, PATH_MAX);

        if (id && !(*id && strstr(known.out, TEXTF("%.*s\n", (int)strcspn(id, "\r\n"), id))) &&
            repair_set_aside(r, TEXTF(POD_ADDRESSES "/%s", files.of[i].name), err))
            return err->code;
    }
    sandboxes_each(r->ctx, "", reserve_address); /* a running pod's file may have been damaged */
    return 0;
}

/* A file that Flannel's pod writes when it starts; NULL: all are sound. */
static const char *find_bad_file(struct exec_ctx *ctx)
{
    const struct cni_plugin *cni = cni_of(ctx);
    cleanup_free char *range = files_text_up_to(ctx, cni->range_file, PATH_MAX);
    json_auto_t *programs = programs_inspect(ctx, cni->id);
    char last = 0;

    if (!range || sscanf(range, "FLANNEL_NETWORK=%*[0-9./] FLANNEL_SUBNET=%*[0-9./]%c", &last) != 1 ||
        !strstr(range, "\nFLANNEL_MTU=") ||
        !(strstr(range, "\nFLANNEL_IPMASQ=true\n") || strstr(range, "\nFLANNEL_IPMASQ=false\n")))
        return cni->range_file;
    if (!files_exists(ctx, cni->config_file) || state_is_garbled(exec_at(ctx, cni->config_file)))
        return cni->config_file;
    return json_object_get(json_object_get(programs, cni->id), "fault") ? cni->binary : NULL;
}

static bool owns_network(const struct repair *r)
{
    return cni_of(r->ctx)->managed && !repair_ignores(r, PROBE_FLANNEL) &&
           !repair_ignores(r, PROBE_POD_NETWORK);
}

/* Sets h->remedy. */
static void find_network_fault(struct repair *r, struct health *h)
{
    const char *file = find_bad_file(r->ctx);
    struct parse_pod probe = {0};

    if (file) {
        h->remedy = REMEDY_RESTART_NETWORK;
        repair_propose(r, REPAIR_RESTART, "Flannel", TEXTF("%s is missing or damaged", file));
        return;
    }
    bool has_node = health_read_node(h);
    if (has_node && !health_network(h)) {
        const struct finding *fault = &h->result->findings[h->result->finding_count - 1];

        repair_propose(r, REPAIR_RESTART, "the network's pods", fault->detail);
        return;
    }
    if (has_node)
        (void)health_probe_pod(h, &probe);
    if (h->remedy == REMEDY_RESTART_PROBE && !probe.running)
        h->remedy = REMEDY_RESTART_NETWORK; /* the probe is recreated like any system pod */
    if (h->remedy != REMEDY_NONE)
        repair_propose(r, h->remedy == REMEDY_RESTART_PODS ? REPAIR_RESTART_PODS : REPAIR_RESTART,
                       "the network's pods", "the pod network does not work");
}

/* ---- pods ---- */

/* The pod of the new-pod test lasts only seconds, so no plan can rely on it. */
static bool is_failing(const json_t *pod)
{
    return !jpath_is(pod, "metadata.labels.app", NEW_POD_NAME) &&
           !parse_has_condition(pod, "Ready", "True") && !jpath_at(pod, "metadata.deletionTimestamp") &&
           (jpath_is(pod, "status.phase", "Running") || jpath_is(pod, "status.phase", "Pending"));
}

/* An application only if nothing of it runs, and its error names a file of its sandbox. */
static bool needs_new_sandbox(const json_t *pod)
{
    cleanup_free char *status = json_dumps(json_object_get(pod, "status"), JSON_COMPACT);

    if (!cause_may_be_application(pod))
        return cause_role(pod) != POD_PLANE;
    return jpath_is(pod, "metadata.namespace", PROBE_NAMESPACE) ||
           (status && strstr(status, "/sandboxes/") && !strstr(status, "\"running\":"));
}

/* Returns whether a system pod is among them. */
static bool list_failing(struct health *h, json_t *images)
{
    bool has_system_pod = false;

    json_decref(h->pods);
    h->pods = NULL;
    health_identify(h);
    json_object_clear(images);
    const json_t *pods = json_object_get(h->pods, "items");
    json_each (pod, pods) {
        cleanup_free char *status = json_dumps(json_object_get(pod, "status"), JSON_COMPACT);

        if (!is_failing(pod) || cause_role(pod) == POD_PLANE)
            continue;
        has_system_pod |= needs_new_sandbox(pod);
        if (needs_new_sandbox(pod) || (status && (strstr(status, "BackOff") || strstr(status, "Err"))))
            add_images(pod, images);
    }
    return has_system_pod;
}

/* After the earlier parts, most pods are only starting. */
static void await_system_pods(struct repair *r, struct health *h, json_t *images, uint32_t limit_ms)
{
    for (uint64_t until_ms = clock_ms() + limit_ms;
         list_failing(h, images) && waiting_until(r->ctx, until_ms, POLL_MS);)
        ;
}

static void find_failing_pods(struct repair *r, const json_t *pods)
{
    json_each_while (pod, pods, !repair_ignores(r, PROBE_SYSTEM_POD))
        if (is_failing(pod) && needs_new_sandbox(pod))
            propose_restart(r, pod);
}

/* Runs the checks of Services and DNS. */
static void find_outdated_dns(struct repair *r, struct health *h)
{
    h->result->finding_count = 0;
    if (json_object_get(h->pods, "items"))
        health_apps(h);
    h->remedy = REMEDY_NONE;
    if (probe_is(health_first_fault(h->result), PROBE_DNS_UPSTREAM))
        repair_propose(r, REPAIR_RESTART, "the DNS pods", "their name server is outdated");
}

/* A sandbox keeps its resolv.conf, even if that is damaged. */
static bool has_damaged_resolver(struct exec_ctx *ctx, const json_t *probe)
{
    struct inside_resolver resolver;
    struct inside pod;

    if (!inside_open(ctx, jpath_text(probe, "metadata.uid"), &pod))
        return false;
    inside_read_resolver(inside_file(&pod, "etc", "resolv.conf", O_RDONLY), &resolver);
    inside_close(&pod);
    return !resolver.servers || !resolver.services[0];
}

/* After those checks. A system pod may be ready, and still not work. */
static void find_ready_pods(struct repair *r, const struct health *h, json_t *images)
{
    const json_t *pods = json_object_get(h->pods, "items");
    const json_t *probe = jpath_find(pods, "metadata.labels.app", PROBE_NAME);
    const char *fault = health_first_fault(h->result);

    json_each_while (pod, pods, *fault) {
        enum pod_role role = cause_role(pod);

        if (role == POD_OTHER || role == POD_PLANE || !parse_has_condition(pod, "Ready", "True"))
            continue;
        add_images(pod, images);
        if (probe_find(fault)->needs & NEEDS_PROXY && role != POD_DNS &&
            cause_find_failure(r->ctx, pod, true, time(NULL), &(struct pod_failure){0}))
            propose_restart(r, pod);
    }
    if (*fault && has_damaged_resolver(r->ctx, probe))
        propose_restart(r, probe);
}

/* These are no damage, so the plan lacks them. After an outage of the API server, the Service proxy may be
 * waiting to reconnect. After the kubelet's settings were corrected, the probe has the old resolv.conf. */
static void find_lagging_pods(struct repair *r, const struct health *h)
{
    const json_t *pods = json_object_get(h->pods, "items");
    const char *fault = health_first_fault(h->result);

    json_each_while (pod, pods, *fault)
        if (cause_role(pod) == POD_PROXY
                ? probe_find(fault)->needs & NEEDS_PROXY && parse_has_condition(pod, "Ready", "True")
                : probe_is(fault, PROBE_CLUSTER_DNS) &&
                      pod == jpath_find(pods, "metadata.labels.app", PROBE_NAME))
            propose_restart(r, pod);
}

/* Otherwise an earlier part has reported that. */
static bool can_run_pods(const struct repair *r)
{
    return services_runtime_accepts(r->ctx) && kubelet_responds();
}

/* Verifying images is slow, so it is done only if nothing else explains a failing pod. */
int repair_find_pods(struct repair *r, struct err *err)
{
    struct health h = {.ctx = r->ctx, .step = r->step, .result = &(struct step_result){0}};
    json_auto_t *images = json_object();
    bool is_explained = repair_has_found(r);

    if (!can_run_pods(r))
        return 0;
    find_files(r, CNI_RESULTS, is_garbled);
    (void)list_failing(&h, images);
    const json_t *pods = json_object_get(h.pods, "items");
    find_leaked(r, pods);
    if (pods && owns_network(r)) {
        find_lost_reservations(r, pods);
        find_network_fault(r, &h);
    }
    find_failing_pods(r, pods);
    if (!is_explained) {
        find_outdated_dns(r, &h);
        find_ready_pods(r, &h, images);
    }
    json_decref(h.pods);
    return is_explained ? 0 : repair_find_images(r, images, err);
}

static void repair_network(struct repair *r, struct health *h, const json_t *pods)
{
    find_lost_reservations(r, pods);
    if (repair_confirm_any(r))
        sandboxes_each(r->ctx, "", reserve_address);
    find_network_fault(r, h);
    if (repair_confirm_any(r))
        (void)health_apply_remedy(h, "repair");
}

int repair_pods(struct repair *r, struct err *err)
{
    struct health h = {.ctx = r->ctx, .step = r->step, .result = &(struct step_result){0}};
    json_auto_t *images = json_object();

    if (!can_run_pods(r))
        return 0;
    find_files(r, CNI_RESULTS, is_garbled);
    if (set_files_aside(r, err))
        return err->code;
    await_system_pods(r, &h, images, STARTING_MS);
    const json_t *pods = json_object_get(h.pods, "items");
    find_leaked(r, pods);
    if (repair_confirm_any(r) && release_leaked(r, err)) {
        json_decref(h.pods);
        return err->code;
    }
    if (pods && owns_network(r))
        repair_network(r, &h, pods);
    find_failing_pods(r, pods);
    restart_pods(r);
    await_system_pods(r, &h, images, 2 * STARTING_MS);
    find_outdated_dns(r, &h);
    if (repair_confirm_any(r))
        (void)health_apply_remedy(&h, "repair");
    find_ready_pods(r, &h, images);
    find_lagging_pods(r, &h);
    restart_pods(r);
    json_decref(h.pods);
    return repair_images(r, images, err);
}
