#include "peer/executor/host/kubeadm/config/tryout.h"

#include <fnmatch.h>
#include <string.h>

#include "peer/executor/base/formats/yamljson.h"
#include "peer/executor/host/kubeadm/config/needs.h"
#include "peer/executor/host/kubeadm/config/pods.h"
#include "peer/executor/host/kubeadm/config/problems.h"
#include "peer/executor/host/kubeadm/config/render.h"
#include "protocol/base/mem.h"

#define KUBELET_MS 15000
#define FLAGS_MAX  100
#define DNS_PATCH  "corednsdeployment"

/* The kubelet has no dry run. With an invalid value in this field, which no flag overrides, it lists all
 * invalid values and exits before it does anything. */
#define STOP_FIELD "nodeLeaseDurationSeconds"

struct tryout {
    struct exec_ctx *ctx;
    const json_t *custom;
    json_t *patches, *problems;
    struct kubeadm kubeadm;
    const char *document;
};

/* ---- the kubelet ---- */

void tryout_kubelet_reason(const char *errout, char out[static ERR_TEXT_BYTES])
{
    static const char *const starts[] = {"unknown flag",
                                         "invalid argument \\\"",
                                         "unrecognized feature gate",
                                         "cannot set feature gate",
                                         "failed to validate kubelet flags: ",
                                         "initialize logging: ",
                                         "invalid taint",
                                         "invalid configuration: "};
    static const char *const ends[] = {", invalid ", "], path: ", ", path: ", "\"\n", "\n"};
    const char *at = NULL;

    for (size_t i = 0; !at && i < COUNT_OF(starts); i++) {
        at = strstr(errout, starts[i]);
        if (at && text_after(at + strlen(starts[i]), STOP_FIELD))
            at = strstr(at + 1, starts[i]);
        if (at && strchr(starts[i], ':'))
            at += strlen(starts[i]);
    }
    size_t n = 0;
    for (; at && *at && n + 1 < ERR_TEXT_BYTES; at++)
        if (*at != '\\')
            out[n++] = *at;
    out[n] = '\0';
    for (size_t i = 0; i < COUNT_OF(ends); i++)
        if (strstr(out, ends[i]))
            *strstr(out, ends[i]) = '\0';
}

static void run_kubelet(const struct tryout *t, const json_t *flags, const char *config)
{
    const char *argv[FLAGS_MAX + 4] = {"kubelet"};
    cleanup_result struct spawn_result res = {0};
    json_auto_t *words = json_array();
    char reason[ERR_TEXT_BYTES];

    json_array_append_new(words, json_sprintf("--config=%s", config));
    for (size_t i = 0; i < json_array_size(flags) && i < FLAGS_MAX; i++) {
        const json_t *flag = json_array_get(flags, i);

        if (fnmatch("@(config*|log?file|log?dir)", jpath_text(flag, "name"), FNM_EXTMATCH) != 0)
            json_array_append_new(
                words, json_sprintf("--%s=%s", jpath_text(flag, "name"), jpath_text(flag, "value")));
    }
    for (size_t i = 0; i < json_array_size(words); i++)
        argv[i + 1] = json_string_value(json_array_get(words, i));
    if (!argv[1] || !text_after(argv[1], "--config="))
        return;
    const struct exec_run run = {
        .tool = TOOL_KUBELET, .argv = argv, .timeout_ms = KUBELET_MS, .quiet = true, .read_only = true};
    (void)exec_run(t->ctx, &run, &res, NULL);
    tryout_kubelet_reason(res.errout ? res.errout : "", reason);
    if (reason[0])
        problems_add(t->problems, PROBLEM_ERROR, "", "correct the KubeletConfiguration or kubeletExtraArgs",
                     "kubelet: %s", reason);
}

static void try_kubelet(const struct tryout *t)
{
    const json_t *flags = jpath_at(t->custom, "kubeadm.InitConfiguration.nodeRegistration.kubeletExtraArgs");
    cleanup_private struct files_private config = {0};
    json_auto_t *documents = NULL;

    if (!flags && !jpath_at(t->custom, "kubeadm.KubeletConfiguration"))
        return;
    (void)yamljson_load("the tryout", t->document, strlen(t->document), &documents, NULL, NULL);
    json_t *kubelet = jpath_find(documents, "kind", "KubeletConfiguration");
    cleanup_text char *text =
        json_object_set_new(kubelet, STOP_FIELD, json_integer(-1)) == 0 ? json_dumps(kubelet, 0) : NULL;
    if (text && files_private_write(t->ctx, "kubelet", text, strlen(text), &config, NULL) == 0)
        run_kubelet(t, flags, config.path);
}

/* ---- CoreDNS and kube-proxy ---- */

/* kubeadm checks the Deployment's types only when it creates it. It does check those of a static pod, so the
 * template takes the place of one. */
static int check_deployment(const struct tryout *t, const json_t *deployment, struct err *err)
{
    const json_t *template = jpath_at(deployment, "spec.template");

    json_each_member (key, value, json_object_get(deployment, "spec")) {
        bool is_number = fnmatch("@(replicas|minReadySeconds|progressDeadlineSeconds|revisionHistoryLimit)",
                                 key, FNM_EXTMATCH) == 0;

        if (is_number && (!json_is_integer(value) || json_integer_value(value) < 0))
            return err_set(err, KPEER_EINVAL, "spec.%s must be a number, 0 or more", key);
        if (!is_number && fnmatch("@(selector|template|strategy|paused)", key, FNM_EXTMATCH) != 0)
            return err_set(err, KPEER_EINVAL, "a Deployment has no field spec.%s", key);
    }
    if (jpath_find(jpath_at(template, "spec.containers"), "image", ""))
        return err_set(err, KPEER_EINVAL, "a container has no image; CoreDNS's is named coredns");
    cleanup_text char *text = json_dumps(template, JSON_COMPACT);
    json_auto_t *patches = json_pack("{s:s}", "etcd+merge.json", text), *pods = NULL;
    return render_pods(t->ctx, t->document, patches, false, &pods, err);
}

static void try_addons(const struct tryout *t)
{
    json_auto_t *tried = json_object();
    struct err why = {0};

    json_each_member (name, text, t->patches) {
        json_auto_t *deployment = NULL;

        if (text_after(name, "kubeproxydaemonset") && kubeadm_rules(t->ctx)->minor < KUBERNETES_PROXY_PATCHES)
            problems_add(t->problems, PROBLEM_ERROR, TEXTF(CUSTOM_PATCHES "/%s", name), "remove the patch",
                         "kubeadm ignores it before Kubernetes 1.%d", KUBERNETES_PROXY_PATCHES);
        if (!text_after(name, DNS_PATCH))
            continue;
        json_object_set(tried, name, text);
        int rc = t->kubeadm.api == KUBEADM_V1BETA4
                     ? render_dns(t->ctx, t->document, tried, &deployment, &why)
                     : err_set(&why, KPEER_EINVAL, "kubeadm ignores it before Kubernetes 1.31");
        if ((rc ? rc : check_deployment(t, deployment, &why)) == KPEER_EINVAL) {
            problems_add(t->problems, PROBLEM_ERROR, TEXTF(CUSTOM_PATCHES "/%s", name),
                         "correct or remove the patch", "%s", why.text);
            return;
        }
    }
}

/* ---- the control plane ---- */

/* kubeadm does not name the file of a patch: it is the first one with which it fails. */
static int blame_patch(const struct tryout *t, struct err *err)
{
    json_auto_t *tried = json_object();

    json_each_member (name, text, t->patches) {
        json_auto_t *pods = NULL;

        json_object_set(tried, name, text);
        if (render_pods(t->ctx, t->document, tried, true, &pods, NULL) != 0)
            return err_wrap(err, CUSTOM_PATCHES "/%s", name);
    }
    return err_wrap(err, CUSTOM_PATCHES);
}

static int make_document(const struct tryout *t, const struct custom_fixed *fixed, char **out,
                         struct err *err)
{
    const struct document_init d = {
        .node = {.api = t->kubeadm.api,
                 .name = "node",
                 .address = "192.0.2.1",
                 .cri_socket = kubeadm_cri_socket(t->ctx)},
        .token = {.token = "abcdef.0123456789abcdef"},
        .kubernetes_version = t->kubeadm.version,
        .pod_cidr = fixed->pod_cidr && fixed->pod_cidr[0] ? fixed->pod_cidr : "10.244.0.0/16",
        .service_cidr = fixed->service_cidr && fixed->service_cidr[0] ? fixed->service_cidr : "10.96.0.0/12",
    };
    size_t n = 0;
    int rc = documents_init(&d, out, &n, err);

    return rc ? rc : custom_merge(t->custom, t->kubeadm.api, out, err);
}

int tryout_generate(struct exec_ctx *ctx, const struct custom_source *source, const json_t *custom,
                    json_t **pods, json_t *problems, struct err *err)
{
    struct tryout t = {
        .ctx = ctx, .custom = custom, .patches = json_object_get(custom, "patches"), .problems = problems};
    cleanup_text char *document = NULL;
    json_auto_t *plain = NULL;
    const char *driver = "";

    if (kubeadm_at_hand(ctx, &t.kubeadm, err) != 0 || make_document(&t, &source->fixed, &document, err) != 0)
        return err->code;
    t.document = document;
    int rc = render_pods(ctx, document, NULL, true, &plain, err);
    if (rc == KPEER_EINVAL)
        return err_hint(err, "kubeadm %s refuses this; check its spelling, indentation and type",
                        t.kubeadm.version);
    if (rc == 0 && t.patches)
        rc = render_pods(ctx, document, t.patches, true, pods, err);
    else
        *pods = json_incref(plain);
    if (rc)
        return rc == KPEER_EINVAL ? blame_patch(&t, err) : rc;
    pods_check(ctx, custom, plain, *pods, json_object_get(source->current, "files"), problems);
    (void)kubeadm_cgroup_driver(ctx, &driver, &(struct err){0});
    needs_check_runtime(custom, driver, kubeadm_cri_socket(ctx), problems);
    if (t.kubeadm.api != KUBEADM_V1BETA4)
        needs_check_repeats(custom, problems);
    try_kubelet(&t);
    try_addons(&t);
    return 0;
}
