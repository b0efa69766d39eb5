/* The check before a cluster exists. kubectl 1.33 reads each accepted text. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/base/formats/yamljson.h"
#include "peer/executor/cluster/manifests/manifests.h"
#include "tests/unit/temp_root.h"

#define TYPED(api, kind) "apiVersion: " api "\nkind: " kind "\nmetadata: {name: a}\n"
#define MAP              TYPED("v1", "ConfigMap")
#define SECRET           TYPED("v1", "Secret")
#define JSON(name)       "{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\",\"metadata\":{\"name\":\"" name "\"}}"
#define HOOK(when)                                                                                           \
    "---\n{apiVersion: batch/v1, kind: Job, metadata: {name: a, annotations: {helm.sh/hook: '" when "'}}}\n"
#define CILIUM(data) "{apiVersion: v1, kind: ConfigMap, metadata: {name: cilium-config}, data: {" data "}}"
#define CALICO(env)                                                                                          \
    TYPED("apps/v1", "DaemonSet")                                                                            \
    "spec: {template: {spec: {containers: [{name: calico-node, env: [" env "]}]}}}"
#define OPERATOR TYPED("operator.tigera.io/v1", "Installation")
#define POOL     TYPED("crd.projectcalico.org/v1", "IPPool")
#define CIPHER   "ENC[AES256_GCM,data:AAAA,iv:AAAA,tag:AAAA,type:str]"

enum { STEP_MS = 60000, BRACKETS = 100000, WIDE_BYTES = 10000 };

static struct executor_config cfg;
static struct exec_ctx ctx;
static struct err err;
static char said[TEXT_LINE_BYTES];

static void note_line(void *arg, const struct step_progress *p)
{
    text_append(said, sizeof said, "\n", "%s", p->line);
}

static int setup(void **state)
{
    open_root();
    cfg = (struct executor_config){.manifest_count = 1, .kubernetes_version = "v1.33", .interface = "lo"};
    mem_copy_text(cfg.root, sizeof cfg.root, root);
    mem_copy_text(cfg.state_dir, sizeof cfg.state_dir, root);
    mem_copy_text(cfg.manifests[0], EXECUTOR_PATH_BYTES, in_root("/site"));
    mem_copy_text(cfg.tools[TOOL_KUBECTL], EXECUTOR_PATH_BYTES, in_root("/no-kubectl"));
    ctx = (struct exec_ctx){
        .cfg = &cfg, .dry_run = true, .deadline_ms = clock_ms() + STEP_MS, .progress = note_line};
    return 0;
}

static void expect_in(const char *file, const char *text, int code, const char *part)
{
    static struct step_result result;

    put_file(TEXTF("/site/%s", file), text, S_IRWXU);
    said[0] = '\0';
    err = (struct err){0};
    if (manifests_stage(&ctx, NULL, &result, &err) != code || !strstr(code ? err.text : said, part))
        fail_msg("%.300s\nexpected \"%s\": %s %s", text, part, said, err.text);
    assert_null(strstr(err.text, "hunter2"));
}

static void accept_text(const char *text, const char *part)
{
    expect_in("a.yaml", text, 0, part);
}

static void refuse_text(const char *text, const char *part)
{
    expect_in("a.yaml", text, KPEER_EINVAL, part);
}

static void test_what_kubectl_reads(void **state)
{
    accept_text("apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: &n a\n  namespace: &n default\n  "
                "labels: {a: *n}\n",
                "read 1 object ");
    accept_text(JSON("a") "\n" JSON("b") "\n", "read 2 objects");
    accept_text(JSON("a") JSON("b") "\nnull\n\t", "read 2 objects");
    accept_text(JSON("a") "\n---\n" MAP "---#c\n" MAP, "read 3 objects");
    accept_text("apiVersion: v1\nkind: ConfigMapList\nitems:\n- metadata: {name: a}\n", "read 1 object ");
    accept_text("nullable: 1\n" MAP "metadata: {name: b}\n", "read 1 object ");
    accept_text("# caf\u00e9\n" MAP, "read 1 object ");
    accept_text("<<: {kind: ConfigMap}\n<<: {apiVersion: v1}\nmetadata: {name: a}\nx: {'<<': a}",
                "read 1 object ");
    accept_text(SECRET "data: {a: \"aGk=\\n\", b: '', c: null}", "read 1 object ");
    accept_text(TYPED("isindir.github.com/v1alpha3", "SopsSecret") "sops: {mac: a}", "read 1 object ");
    accept_text(TYPED("storage.k8s.io/v1beta1", "VolumeAttributesClass"), "read 1 object ");
}

static void test_an_alias_is_its_latest_anchor(void **state)
{
    static const char text[] = "[&n a, *n, &n b, *n]";
    json_auto_t *documents = NULL;

    assert_int_equal(yamljson_load("", text, strlen(text), &documents, NULL, &err), 0);
    assert_string_equal(YAMLJSON_SHOW(documents), "[[\"a\",\"a\",\"b\",\"b\"]]");
}

static void test_what_is_known_to_fail(void **state)
{
    refuse_text(JSON("a") "\n\n" JSON("B"), "a.yaml:3: ConfigMap B: a name can have only");
    refuse_text(SECRET "stringData:\n  password: " CIPHER "\nsops: {mac: x}",
                "a.yaml:1: Secret a: it is still encrypted");
    refuse_text(SECRET "stringData:\n  password: " CIPHER, "still encrypted");
    refuse_text(SECRET "stringData:\n  dsn=hunter2: x", "stringData: a key has characters");
    refuse_text(SECRET "data: {a: hunter2}", "not base64");
    refuse_text(MAP "data: {port: 80}", "put it in quotes");
    refuse_text(TYPED("v1", "Deployment"), "Kubernetes has no v1/Deployment");
    refuse_text(TYPED("apps/v1", "Deploymnet"), "Kubernetes has no");
    refuse_text(TYPED("networking.k8s.io/v1beta1", "Ingress"), "removed in Kubernetes 1.22");
    refuse_text(TYPED("policy/v1beta1", "PodDisruptionBudget"), "removed in Kubernetes 1.25");
    strcpy(cfg.kubernetes_version, "v1.24.3");
    accept_text(TYPED("policy/v1beta1", "PodDisruptionBudget"), "read 1 object ");
}

static void test_limits(void **state)
{
    static char text[BRACKETS + 1];
    json_t *documents = NULL;

    memset(text, '[', BRACKETS);
    refuse_text(text, "a.yaml:1: nested too deeply");
    assert_int_equal(yamljson_load("", text, BRACKETS, &documents, NULL, &err), KPEER_EINVAL);
    assert_non_null(strstr(err.text, "nested too deeply"));

    text_format(text, sizeof text, MAP "a0: &a0 x%0*d", WIDE_BYTES, 0);
    for (int i = 0; i < 3; i++)
        text_append(text, sizeof text, "\n",
                    "a%d: &a%d [*a%d, *a%d, *a%d, *a%d, *a%d, *a%d, *a%d, *a%d, *a%d]", i + 1, i + 1, i, i, i,
                    i, i, i, i, i, i);
    accept_text(text, "read 1 object ");
    text_append(text, sizeof text, "\n", "b: [*a3, *a3]");
    refuse_text(text, "a.yaml:8: aliases (*name) expand to more than 16 MiB");
    assert_int_equal(yamljson_load("", text, strlen(text), &documents, NULL, &err), KPEER_EINVAL);
    expect_in("kustomization.yaml", "patches: [{path: a.yaml}]", KPEER_EINVAL, "a.yaml:8: aliases");
}

/* Each file is within the limit on aliases. */
static void test_aliases_count_in_all_sources(void **state)
{
    char text[2 * WIDE_BYTES];

    text_format(text, sizeof text, MAP "a: &a x%0*d\nb: &b [*a", WIDE_BYTES, 0);
    for (int i = 1; i < 100; i++)
        text_append(text, sizeof text, ", ", "*a");
    text_append(text, sizeof text, "", "]\nc: [*b, *b, *b, *b, *b, *b, *b, *b, *b]\n");
    accept_text(text, "read 1 object ");

    put_file("/other.yaml", text, S_IRWXU);
    mem_copy_text(cfg.manifests[cfg.manifest_count++], EXECUTOR_PATH_BYTES, in_root("/other.yaml"));
    refuse_text(text, "other.yaml:6: aliases (*name) expand to more than 16 MiB in all");
    expect_in("b.yaml", text, KPEER_EINVAL, "b.yaml:6: aliases");
    expect_in("kustomization.yaml", "resources: [a.yaml, a.yaml]", KPEER_EINVAL, "a.yaml:6: aliases");
}

static void test_values_and_text_count_in_all_files(void **state)
{
    enum { VALUES = 1100000, COMMENT_BYTES = 33 << 20 };
    cleanup_free char *text = calloc(1, COMMENT_BYTES + 1);
    char *end = stpcpy(text, "{\"a\":[");

    for (int i = 0; i < VALUES; i++)
        end = stpcpy(end, "0,");
    strcpy(end, "0]}");
    put_file("/site/a.json", text, S_IRWXU);
    expect_in("kustomization.yaml", "crds: [a.json, a.json]", KPEER_EINVAL, "a.json:1: too many values");

    memset(text, '#', COMMENT_BYTES);
    put_file("/site/a.json", text, S_IRWXU);
    expect_in("kustomization.yaml", "crds: [a.json, a.json]", KPEER_EINVAL,
              "more than 64 MiB of text in all");
}

static void test_output_without_end(void **state)
{
    put_file("/no-kubectl", "#!/bin/sh\nexec yes '# more'\n", S_IRWXU);
    expect_in("kustomization.yaml", "resources: []", KPEER_EINVAL, "more than 64 MiB of text in all");
}

/* Eight levels name their base four times each. */
static void test_a_repeated_base_counts_each_time(void **state)
{
    enum { LEVELS = 8 };

    for (int i = 0; i < LEVELS; i++)
        put_file(
            TEXTF("/level%d/kustomization.yaml", i),
            TEXTF("resources: [../level%d, ../level%d, ../level%d, ../level%d]", i + 1, i + 1, i + 1, i + 1),
            S_IRWXU);
    put_file(TEXTF("/level%d/kustomization.yaml", LEVELS), "resources: []", S_IRWXU);
    expect_in("kustomization.yaml", "resources: [../level0]", KPEER_EINVAL,
              "more than 10000 files and directories");
}

static void test_reading_stops_on_request(void **state)
{
    spawn_cancel();
    expect_in("a.yaml", MAP, KPEER_ECANCELED, "stopped on request");
    spawn_uncancel();
}

static void test_kustomizations_without_kubectl(void **state)
{
    static const char *const cases[][2] = {
        {"helmCharts:\n- {name: demo, repo: 'https://charts.invalid'}",
         "kustomization.yaml:1: kpeer does not run Helm"},
        {"resources: [a.yaml]\npatches: [{path: p.yaml}]", "kustomization.yaml:2: there is no /"},
        {"components: [extra]", "/site/extra"},
        {"secretGenerator: [{name: a, files: [pin=hunter2]}]", ":1: there is no such file"},
        {"resources: [a.yaml]\nresource: []", "has no such field"},
        {"resources: [../outside.yaml]", "no file outside"},
        {"resources: [a.yaml]", "a.yaml:1: Installation a: this is a second pod network"},
    };

    put_file("/site/a.yaml", OPERATOR, S_IRWXU);
    put_file("/outside.yaml", MAP, S_IRWXU);
    for (size_t i = 0; i < COUNT_OF(cases); i++)
        expect_in("kustomization.yaml", cases[i][0], KPEER_EINVAL, cases[i][1]);
    expect_in("kustomization.yaml",
              "resources: [a.yaml]\ncommonLabels: {path: x}\npatches: [{patch: '[{op: remove}]'}]", 0,
              "until kubectl is installed");
    assert_null(strstr(said, "read "));
    put_file("/site/a.yaml",
             "{apiVersion: v1, kind: Service, metadata: {name: a, annotations: {port: 9090}}}\n---\n"
             "{apiVersion: v1, kind: ConfigMap, data: {a: 1},\n"
             " metadata: {name: b, annotations: {config.kubernetes.io/local-config: 'true'}}}",
             S_IRWXU);
    expect_in("kustomization.yaml", "resources: [a.yaml]", 0, "until kubectl is installed");
}

static void test_hooks_and_the_default_namespace(void **state)
{
    accept_text(HOOK("pre-delete") HOOK("post-upgrade,post-install") HOOK("test"), "read 1 object ");
    assert_non_null(strstr(said, "a.yaml:2: skipped Job a"));
    assert_non_null(strstr(said, "warning: objects without a namespace go into default"));
}

static void test_pod_networks(void **state)
{
    static const char *const networks[] = {
        OPERATOR "spec: {calicoNetwork: {ipPools: [{cidr: 10.244.0.0/16}, {cidr: 127.0.0.0/16}]}}",
        CALICO("{name: CALICO_IPV4POOL_CIDR, value: 127.0.0.0/16}"),
        CILIUM("ipam: cluster-pool, cluster-pool-ipv4-cidr: 10.0.0.0/8 127.0.0.0/16"),
    };

    for (size_t i = 0; i < COUNT_OF(networks); i++)
        refuse_text(networks[i], "second pod network beside Flannel");
    accept_text(CILIUM("cni-chaining-mode: generic-veth"), "read 1");
    accept_text(CALICO("{name: CALICO_NETWORKING_BACKEND, value: none}"), "read 1");
    cfg.cni = CNI_SETTING_NONE;
    for (size_t i = 0; i < COUNT_OF(networks); i++)
        refuse_text(networks[i], "pool 127.0.0.0/16 contains this host's address 127.0.0.1");
    refuse_text(POOL "spec: {cidr: 127.0.0.0/16}", "contains this host's address");
    accept_text(POOL "spec: {cidr: 127.0.0.0/16, disabled: true}", "read 1");
    accept_text(CILIUM("ipam: kubernetes, cluster-pool-ipv4-cidr: 127.0.0.0/16"), "read 1");
    accept_text(CALICO("{name: CALICO_IPV4POOL_CIDR, value: 127.1.0.0/16}"), "read 1");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_what_kubectl_reads, setup, remove_root),
        cmocka_unit_test(test_an_alias_is_its_latest_anchor),
        cmocka_unit_test_setup_teardown(test_what_is_known_to_fail, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_limits, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_aliases_count_in_all_sources, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_values_and_text_count_in_all_files, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_output_without_end, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_a_repeated_base_counts_each_time, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_reading_stops_on_request, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_kustomizations_without_kubectl, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_hooks_and_the_default_namespace, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_pod_networks, setup, remove_root),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
