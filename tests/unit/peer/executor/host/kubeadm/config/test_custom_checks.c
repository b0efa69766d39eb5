/* Each field of the user's kubeadm configuration takes effect, or is named in an error or a warning. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "peer/config/config_check.h"
#include "peer/config/config_kubeadm.h"
#include "peer/config/config_load.h"
#include "peer/base/text.h"
#include "peer/executor/base/formats/yamljson.h"
#include "peer/executor/host/kubeadm/config/mask.h"
#include "peer/executor/host/kubeadm/config/needs.h"
#include "peer/executor/host/kubeadm/config/pods.h"
#include "peer/executor/host/kubeadm/config/problems.h"
#include "peer/executor/host/kubeadm/config/tryout.h"
#include "peer/executor/host/kubeadm/image_names.h"
#include "protocol/base/mem.h"
#include "tests/unit/temp_root.h"

#define CLUSTER "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n"
#define INIT    "apiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\n"
#define KUBELET "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n"
#define PROXY   "apiVersion: kubeproxy.config.k8s.io/v1alpha1\nkind: KubeProxyConfiguration\n"
#define PATCHES "kind: Patches\nfiles:\n  "
#define NBSP    "\xc2\xa0"

enum verdict { ACCEPTED, WARNED, REFUSED };

struct example {
    const char *text;
    enum verdict verdict;
    const char *message;
};

static struct executor_config cfg;
static struct exec_ctx ctx = {.cfg = &cfg};
static struct err err;

static int setup(void **state)
{
    open_root();
    cfg = (struct executor_config){
        .pod_cidr = "10.244.0.0/16", .service_cidr = "10.96.0.0/12", .virtual_ip = "192.168.56.10"};
    mem_clip_text(cfg.root, sizeof cfg.root, root);
    mem_clip_text(cfg.state_dir, sizeof cfg.state_dir, root);
    return 0;
}

static int teardown(void **state)
{
    return remove_tree(root);
}

static void write_file(const char *path, const char *text)
{
    assert_int_equal(files_put(&ctx, path, text, 0600, &err), 0);
}

static json_t *parse_yaml(const char *text)
{
    json_auto_t *documents = NULL;

    assert_int_equal(yamljson_load("text", text, strlen(text), &documents, NULL, &err), 0);
    return json_incref(json_array_get(documents, 0));
}

static bool has_address(const char *address)
{
    return strcmp(address, "192.168.56.11") == 0;
}

static void assert_problems(const json_t *problems, const struct example *example)
{
    const char *said = jpath_text(json_array_get(problems, 0), "text");
    enum verdict verdict = problems_have_error(problems) ? REFUSED : said[0] ? WARNED : ACCEPTED;

    if (verdict != example->verdict || !strstr(said, example->message))
        fail_msg("%s\nverdict %u: %s", example->text, verdict, said);
}

static void assert_read(struct custom_source source, const struct example *example)
{
    json_auto_t *custom = NULL, *problems = json_array();

    source.parse_only = true;
    source.warnings = problems;
    write_file(CUSTOM_FILE, example->text);
    if (custom_read(&ctx, &source, &custom, &err) != 0)
        problems_add(problems, PROBLEM_ERROR, "", "", "%s", err.text);
    assert_problems(problems, example);
}

static const struct example new_cluster[] = {
    {CLUSTER "controlPlaneEndpoint: 192.168.56.11:6443", ACCEPTED, ""},
    {CLUSTER "controlPlaneEndpoint: 192.168.56.10", ACCEPTED, ""},
    {CLUSTER "controlPlaneEndpoint: 192.168.56.11:8443", REFUSED, ":3: controlPlaneEndpoint"},
    {CLUSTER "kubernetesVersion: stable-1.33", ACCEPTED, ""},
    {CLUSTER "kubernetesVersion: 1.33.0", ACCEPTED, ""},
    {CLUSTER "kubernetesVersion: 1.31.0", WARNED, "is 1.31.0, but kpeer uses v1.33.4"},
    {CLUSTER "kubernetesVersion: stable-1.32", REFUSED, "kubernetesVersion"},
    {CLUSTER "networking: {podSubnet: 10.50.0.0/16}", REFUSED, "networking.podSubnet"},
    {CLUSTER "apiServer: {extraArgs: {secure-port: 6443, advertise-address: 192.168.56.11}}", ACCEPTED, ""},
    {CLUSTER "apiServer: {extraArgs: {secure-port: 10259}}", REFUSED, "secure-port"},
    {CLUSTER "apiServer: {extraArgs: {bind-address: 0.0.0.0, authorization-mode: 'Node,RBAC,Webhook'}}",
     ACCEPTED, ""},
    {CLUSTER "apiServer: {extraArgs: {bind-address: 192.168.56.11}}", REFUSED, "--bind-address"},
    {CLUSTER "apiServer: {extraArgs: {anonymous-auth: False}}", REFUSED,
     ":3: kube-apiserver --anonymous-auth"},
    {CLUSTER "apiServer: {extraArgs: {authorization-mode: RBAC}}", REFUSED, "Node and RBAC"},
    {CLUSTER "apiServer: {timeoutForControlPlane: 10m}", WARNED, "timeoutForControlPlane has no effect"},
    {CLUSTER "controllerManager: {extraArgs: {cluster-cidr: 10.244.0.0/16}}", ACCEPTED, ""},
    {CLUSTER "controllerManager: {extraArgs: {allocate-node-cidrs: false}}", REFUSED, "Flannel"},
    {CLUSTER "etcd: {local: {extraArgs: {initial-election-tick-advance: false}}}", ACCEPTED, ""},
    {CLUSTER "etcd: {local: {extraArgs: {listen-metrics-urls: 'http://0.0.0.0:2381'}}}", ACCEPTED, ""},
    {CLUSTER "etcd: {local: {extraArgs: [{name: initial-cluster, value: a}]}}", REFUSED, "--initial-cluster"},
    {CLUSTER "dns: {disabled: true}", WARNED, "dns.disabled"},
    {"```yaml\n" CLUSTER "```", REFUSED, ":1: invalid YAML: a Markdown code fence"},
    {CLUSTER "proxy: {disabled: true}", REFUSED, "Flannel needs kube-proxy"},
    {CLUSTER "dns:\n\timageTag: a", REFUSED, ":4: invalid YAML: a tab"},
    {CLUSTER "dns:\n" NBSP NBSP "imageTag: a", REFUSED, ":4: invalid YAML: a no-break space"},
    {CLUSTER "clusterName:" NBSP "x\ndns: {}", REFUSED, ":3: invalid YAML: a no-break space"},
    {CLUSTER "clusterName: x" NBSP "\n", REFUSED, ":3: invalid YAML: a no-break space"},
    {CLUSTER "clusterName: x #" NBSP "\n", ACCEPTED, ""},
    {INIT "nodeRegistration: {kubeletExtraArgs: {node-ip: 192.168.56.11}}", ACCEPTED, ""},
    {INIT "nodeRegistration: {kubeletExtraArgs: {node-ip: 192.168.56.99}}", REFUSED, "not an address of"},
    {INIT "nodeRegistration: {kubeletExtraArgs: {healthz-port: 0}}", REFUSED, "--healthz-port"},
    {INIT "localAPIEndpoint: {advertiseAddress: 192.168.56.99}", WARNED, "not an address of this host"},
    {INIT "skipPhases: addon/kube-proxy", REFUSED, "must be a list"},
    {INIT "skipPhases: [addon/kube-proxy]", REFUSED, "Flannel needs kube-proxy"},
    {INIT "skipPhases: [preflight]", ACCEPTED, ""},
    {KUBELET "resolvConf: /etc/pod-resolv.conf", REFUSED, ":3: resolvConf"},
    {KUBELET "resolvConf: ''", WARNED, ":3: an empty resolvConf"},
    {KUBELET "shutdownGracePeriod: 0s", ACCEPTED, ""},
    {KUBELET "healthzPort: 0", REFUSED, "healthzPort is 0"},
    {KUBELET "address: 192.168.56.11", REFUSED, "address is"},
    {KUBELET "address: 0.0.0.0\nhealthzPort: 10248\nclusterDNS: [10.96.0.10, 10.0.0.1]", ACCEPTED, ""},
    {KUBELET "clusterDNS: [10.32.0.10]", WARNED, "clusterDNS"},
    {KUBELET "clusterDomain: a.local", WARNED, "CoreDNS serves cluster.local"},
    {KUBELET "clusterDomain: a.local\n---\n" CLUSTER "networking: {dnsDomain: a.local}", ACCEPTED, ""},
    {PROXY "mode: IPVS", REFUSED, "no such mode"},
    {PROXY "mode: ipvs\nmetricsBindAddress: 0.0.0.0:10249\nhealthzBindAddress: '[::]:10256'", ACCEPTED, ""},
    {PATCHES "kube-scheduler.cpu.yaml: [{spec: {}}]", ACCEPTED, ""},
    {PATCHES "etcd+json.v2.yaml: [[]]", ACCEPTED, ""},
    {PATCHES "etcd.v2+json.yaml: [[]]", REFUSED, "misreads"},
};

static void test_a_new_cluster(void **state)
{
    struct custom_source source = custom_before_creation(&ctx, "node1", "v1.33.4");

    source.fixed.has_address = has_address;
    for (size_t i = 0; i < COUNT_OF(new_cluster); i++)
        assert_read(source, &new_cluster[i]);
    cfg.alone = true;
    assert_read(source, &(struct example){INIT "localAPIEndpoint: {advertiseAddress: 192.168.56.99}", REFUSED,
                                          ":3:"});
    strcpy(cfg.ignore[cfg.ignore_count++], "kubeadm-config");
    assert_read(source, &(struct example){KUBELET "healthzPort: 0", WARNED, "healthzPort"});
}

static const struct {
    const char *current;
    struct example next;
} changes[] = {
    {"", {CLUSTER "kubernetesVersion: v1.34.1", REFUSED, "kubernetesVersion is v1.34.1"}},
    {"", {CLUSTER "kubernetesVersion: v1.32.1", WARNED, "kubernetesVersion is v1.32.1"}},
    {"", {CLUSTER "networking: {dnsDomain: demo.internal}", REFUSED, ":3: changing networking.dnsDomain"}},
    {"", {CLUSTER "networking: {dnsDomain: cluster.local}\nclusterName: kubernetes", ACCEPTED, ""}},
    {CLUSTER "networking: {dnsDomain: a}", {"", REFUSED, "removing networking.dnsDomain"}},
    {"", {CLUSTER "dns: {imageTag: v1.12.1}", REFUSED, "dns.imageTag"}},
    {CLUSTER "dns: {imageTag: a}", {CLUSTER "dns: {imageTag: a}", ACCEPTED, ""}},
    {CLUSTER "dns: {imageTag: a}", {"", WARNED, "removing dns.imageTag"}},
    {"", {PATCHES "corednsdeployment.yaml: [{spec: {replicas: 3}}]", REFUSED, "corednsdeployment.yaml"}},
    {"", {PATCHES "kubeproxydaemonset.yaml: [{spec: {minReadySeconds: 3}}]", REFUSED, "has no effect"}},
    {"", {INIT "nodeRegistration: {taints: []}", REFUSED, "nodeRegistration.taints"}},
    {"", {CLUSTER "etcd: {local: {serverCertSANs: [a]}}", ACCEPTED, ""}},
    {CLUSTER "imageRepository: r.example", {CLUSTER "imageRepository: r.example", ACCEPTED, ""}},
    {"", {KUBELET "resolvConf: /a", REFUSED, "resolvConf"}},
    {KUBELET "resolvConf: /a", {KUBELET "resolvConf: /a\nmaxPods: 50", WARNED, "resolvConf"}},
    {KUBELET "resolvConf: /a", {KUBELET "resolvConf: /b", REFUSED, "resolvConf"}},
};

static void test_a_running_cluster(void **state)
{
    for (size_t i = 0; i < COUNT_OF(changes); i++) {
        json_auto_t *current = NULL;

        write_file(CUSTOM_FILE, changes[i].current);
        assert_int_equal(custom_read(&ctx, &(struct custom_source){.tolerant = true}, &current, &err), 0);
        assert_read((struct custom_source){.fixed.version = "v1.33.4", .current = current, .protects = true},
                    &changes[i].next);
    }
    json_auto_t *empty = json_object();
    assert_read((struct custom_source){.current = empty},
                &(struct example){CLUSTER "dns: {imageTag: forced}", WARNED, "dns.imageTag"});
}

static void test_generated_pods(void **state)
{
    static const struct example specs[] = {
        {"volumes: [{name: etcd-data, hostPath: {path: /var/lib/etcd, type: DirectoryOrCreate}}]", ACCEPTED,
         ""},
        {"volumes: [{name: etcd-data, hostPath: {path: /data/etcd}}]", REFUSED, "must stay at /var/lib/etcd"},
        {"volumes: [{name: x, hostPath: {path: /nope, type: File}}]", REFUSED,
         "/nope of the volume x does not"},
        {"volumes: [{name: x, hostPath: {path: /, type: File}}]", REFUSED, "is not a file"},
        {"volumes: [{name: x, secret: {}}]", REFUSED, "API objects"},
        {"hostNetwork: false", REFUSED, "spec.hostNetwork"},
        {"containers: [{name: ectd}]", REFUSED, "\"ectd\" of etcd has no image"},
        {"containers: [{image: a, command: [etcd, --v=1]}]", REFUSED, "--data-dir"},
    };
    json_auto_t *plain = parse_yaml(
        "etcd: {spec: {hostNetwork: true, containers: [{image: a, command: [etcd, --data-dir=/a]}]}}");
    json_auto_t *custom =
                    parse_yaml("patches: {etcd.yaml: 'spec: {hostPID: false, volumes: [], priorty: 1}'}"),
                *problems = json_array();

    pods_check(&ctx, custom, plain, plain, NULL, problems);
    assert_problems(problems, &(struct example){"", WARNED, "priorty"});
    for (size_t i = 0; i < COUNT_OF(specs); i++) {
        json_auto_t *patched = json_deep_copy(plain);

        json_array_clear(problems);
        json_object_update_new(jpath_at(patched, "etcd.spec"), parse_yaml(specs[i].text));
        pods_check(&ctx, NULL, plain, patched, NULL, problems);
        assert_problems(problems, &specs[i]);
    }
}

static void test_an_old_kubeadm_with_containerd(void **state)
{
    static const struct example examples[] = {
        {"KubeletConfiguration: {cgroupDriver: cgroupfs}", REFUSED, "runtime uses systemd"},
        {"KubeletConfiguration: {containerRuntimeEndpoint: /run/crio/crio.sock}", REFUSED, "crio"},
        {"KubeletConfiguration: {containerRuntimeEndpoint: /var/run/containerd/containerd.sock}", ACCEPTED,
         ""},
        {"ClusterConfiguration: {apiServer: {extraArgs: [{name: a}, {name: a, value: b}]}}", REFUSED,
         "--a is"},
    };

    for (size_t i = 0; i < COUNT_OF(examples); i++) {
        json_auto_t *custom = json_pack("{s:o}", "kubeadm", parse_yaml(examples[i].text)),
                    *problems = json_array();

        needs_check_runtime(custom, "systemd", "unix:///run/containerd/containerd.sock", problems);
        needs_check_repeats(custom, problems);
        assert_problems(problems, &examples[i]);
    }
}

/* From the output of the kubelet and kubeadm 1.33.4. */
static void test_errors_of_the_programs(void **state)
{
    static const char *const cases[][2] = {
        {"error: invalid configuration: nodeLeaseDurationSeconds must be greater than 0, path: &TypeMeta",
         ""},
        {"[invalid configuration: nodeLeaseDurationSeconds must be greater than 0, invalid configuration: "
         "option \\\"x\\\" specified for hairpinMode], path: &TypeMeta",
         "option \"x\" specified for hairpinMode"},
        {"setting defaults, error: unrecognized feature gate: Foo\n\ngoroutine 1",
         "unrecognized feature gate: Foo"},
        {"err=\"failed to parse kubelet flag: unknown flag: --network-plugin\"\n",
         "unknown flag: --network-plugin"}};
    char reason[ERR_TEXT_BYTES] =
        "to target:\n{Canary}\n: map: map[value:Canary] does not contain declared merge key";

    mask_quoted_patch(reason);
    assert_string_equal(reason, "map does not contain declared merge key");
    strcpy(reason, "failed to decode {Canary} into runtime.Object: json: cannot unmarshal array");
    mask_quoted_patch(reason);
    assert_string_equal(reason, "json: cannot unmarshal array");
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        tryout_kubelet_reason(cases[i][0], reason);
        assert_string_equal(reason, cases[i][1]);
    }
}

static void test_tags(void **state)
{
    json_auto_t *values = parse_yaml("[é, !!str 2024, &a 5, &b !!str true, *b, !!int '7']");

    assert_string_equal(YAMLJSON_SHOW(values), "[\"é\",\"2024\",5,\"true\",\"true\",7]");
}

static void test_images_of_etcd_and_coredns(void **state)
{
    struct parse_images images = {{"a.io/etcd:3.5", "a.io/coredns/coredns:v1", "a.io/pause:3"}, 3},
                        later = images;

    write_file(CUSTOM_FILE, CLUSTER
               "etcd: {local: {imageRepository: 'r:5000/k8s'}}\ndns: {imageRepository: r/dns, imageTag: v2}");
    image_names_customize(&ctx, &images);
    assert_string_equal(images.names[0], "r:5000/k8s/etcd:3.5");
    assert_string_equal(images.names[1], "r/dns/coredns:v2");
    assert_string_equal(images.names[2], "a.io/pause:3");
    write_file("/executor/" CUSTOM_CLUSTER_NAME, CLUSTER "dns: {imageRepository: registry.k8s.io}");
    image_names_customize(&ctx, &later);
    assert_string_equal(later.names[0], "a.io/etcd:3.5");
    assert_string_equal(later.names[1], "registry.k8s.io/coredns/coredns:v1");
}

static const struct config *load_settings(const char *own, const char *cluster)
{
    static struct config loaded;
    const struct config_source source = {.file = TEXTF("%s/kpeer.yaml", root),
                                         .kubeadm_file = TEXTF("%s" CUSTOM_FILE, root)};

    write_file("/kpeer.yaml", TEXTF("state_dir: %s\n%s", root, own));
    write_file(CUSTOM_FILE, TEXTF(CLUSTER "%s", cluster));
    assert_int_equal(config_load(&loaded, &source, &err), 0);
    return &loaded;
}

#define PODS "networking: {podSubnet: 10.50.0.0/16}\n"

static void test_unset_settings_take_the_files_values(void **state)
{
    assert_string_equal(load_settings("", PODS)->pod_cidr, "10.50.0.0/16");
    assert_true(custom_digest(&ctx) > 1); /* no host without the file creates the cluster */
    assert_string_equal(load_settings("pod_cidr: 10.60.0.0/16", PODS)->pod_cidr, "10.60.0.0/16");
    assert_string_equal(load_settings("", "networking: {podSubnet: x}")->pod_cidr, "10.244.0.0/16");
    assert_string_equal(load_settings("", "imageRepository: r.example/k8s")->image_repository,
                        "r.example/k8s");
    assert_string_equal(load_settings("", "imageRepository: k8s.gcr.io")->image_repository, "");
    assert_string_equal(load_settings("", "kubernetesVersion: 1.31.0")->kubernetes, "v1.31");
    assert_string_equal(load_settings("", "kubernetesVersion: v1.31.0")->kubernetes, "v1.31.0");
    assert_string_equal(load_settings("", "kubernetesVersion: stable-1")->kubernetes, "");
    assert_int_equal(config_check(load_settings("", "networking: {podSubnet: 10.100.0.0/16}"), &err),
                     KPEER_EINVAL);
    assert_non_null(strstr(err.text, "kubeadm.yaml: networking: pod_cidr 10.100.0.0/16 and service_cidr"));
}

static void test_a_member_keeps_the_values_that_it_joined_with(void **state)
{
    assert_int_equal(config_kubeadm_store(load_settings("", PODS "kubernetesVersion: v1.31.4"), &err), 0);
    write_file("/agent/cluster", "");
    const struct config *member = load_settings("", "kubernetesVersion: v1.31.4");
    assert_string_equal(member->pod_cidr, "10.50.0.0/16");
    assert_string_equal(member->kubernetes, "");
    assert_int_equal(remove(in_root("/kubeadm-settings.json")), 0); /* an older kpeer has ignored the file */
    assert_string_equal(load_settings("", PODS)->pod_cidr, "10.244.0.0/16");
}

/* The aliases of each patch expand to 10 MB. */
static void test_aliases_count_in_all_patches(void **state)
{
    enum { WIDE_BYTES = 10000, REPEATS = 32 };
    char text[2 * WIDE_BYTES];

    text_format(text, sizeof text, "a: &a x%0*d\nb: &b [*a", WIDE_BYTES, 0);
    for (int i = 1; i < REPEATS; i++)
        text_append(text, sizeof text, ", ", "*a");
    text_append(text, sizeof text, "", "]\nc: [*b");
    for (int i = 1; i < REPEATS; i++)
        text_append(text, sizeof text, ", ", "*b");
    text_append(text, sizeof text, "", "]\n");
    write_file(CUSTOM_PATCHES "/etcd1.yaml", text);
    write_file(CUSTOM_PATCHES "/etcd2.yaml", text);
    assert_read((struct custom_source){0}, &(struct example){CLUSTER, REFUSED, "etcd2.yaml:3: aliases"});
}

#define ROOT_TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        ROOT_TEST(test_a_new_cluster),
        ROOT_TEST(test_a_running_cluster),
        ROOT_TEST(test_generated_pods),
        ROOT_TEST(test_an_old_kubeadm_with_containerd),
        ROOT_TEST(test_errors_of_the_programs),
        ROOT_TEST(test_tags),
        ROOT_TEST(test_aliases_count_in_all_patches),
        ROOT_TEST(test_images_of_etcd_and_coredns),
        ROOT_TEST(test_unset_settings_take_the_files_values),
        ROOT_TEST(test_a_member_keeps_the_values_that_it_joined_with),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
