/*
 * Which clusters an adoption refuses, and which faults it reports. The manifests in data/kubeadm are those of
 * `kubeadm init phase control-plane all` and `etcd local` of Kubernetes 1.33.4. An edit of one in the tables
 * is a difference that this kubeadm makes with that setting.
 */
#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/cluster/adoption/adoption.h"
#include "peer/executor/host/node/services.h"
#include "peer/executor/kube/api/api.h"
#include "protocol/base/mem.h"
#include "tests/unit/certificates_world.h"
#include "tests/unit/host_world.h"

#define OWN          "192.0.2.10"
#define SOURCE       "192.0.2.12" /* from which a worker reaches the master */
#define VIRTUAL      "192.0.2.100"
#define MANIFESTS    "/etc/kubernetes/manifests/"
#define API          MANIFESTS "kube-apiserver.yaml"
#define MANAGER      MANIFESTS "kube-controller-manager.yaml"
#define ETCD         MANIFESTS "etcd.yaml"
#define ETCD_DB      "/var/lib/etcd/member/snap/db"
#define API_CERT     KUBE_PKI "/apiserver.crt"
#define KUBECONFIG   "clusters:\n- cluster:\n    server: https://" OWN ":6443\n  name: kubernetes\n"
#define MEMBER(host) "{\"id\":1,\"peerURLs\":[\"https://" host ":2380\"],\"name\":\"node\"}"
#define NODE(labels, ranges, address)                                                                        \
    "{\"metadata\":{\"name\":\"node1\",\"labels\":{" labels "}},\"spec\":{\"podCIDRs\":[" ranges "]},"       \
    "\"status\":{\"addresses\":[{\"type\":\"InternalIP\",\"address\":\"" address "\"}]}}"
#define RANGE      "\"10.244.0.0/24\""
#define MASTER     NODE("\"node-role.kubernetes.io/control-plane\":\"\"", RANGE, OWN)
#define OLD_MASTER NODE("\"node-role.kubernetes.io/master\":\"\"", RANGE, "192.0.2.11")
#define WORKER     NODE("", RANGE, "192.0.2.12")

enum { DAY_S = 86400, FILE_MODE = 0644, MANIFEST_MAX = 65536, EDITS_MAX = 3, SYMPTOMS_MAX = 3 };

/* Replaces each `from` in the file with `to`. Without `from`, `to` is the new file; NULL removes it. */
struct edit {
    const char *path, *from, *to;
};

/* How a host differs from a healthy master whose API server does not respond. */
struct variant {
    const char *name;
    struct edit edits[EDITS_MAX];
    const char *node;            /* its Node, as the API server returns it */
    const char *nodes;           /* the items of their list */
    const char *pools;           /* the items of Calico's IP pools */
    const char *pool_group;      /* of those pools; NULL: any */
    const char *cilium;          /* its ConfigMap */
    const char *other_pod_range; /* that the plan must have; NULL: none */
    bool cannot_restore;
    const char *pod_cidr;           /* that the plan must have; NULL: any */
    const char *addresses;          /* of the host, with a space after each; NULL: OWN */
    const char *expired;            /* a certificate */
    const char *stopped, *crashing; /* a service */
    const char *refusal;            /* a part of the error; NULL: the host is accepted */
    const char *symptoms[SYMPTOMS_MAX];
    size_t cures;
};

static struct world w;
static struct ca ca;
static const struct variant *current;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
int __real_spawn_check(const struct spawn_request *req, struct spawn_result *res, struct err *err);
int __wrap_spawn_check(const struct spawn_request *req, struct spawn_result *res, struct err *err);
int __wrap_spawn_check(const struct spawn_request *req, struct spawn_result *res, struct err *err)
{
    int code;

    return world_play(req, res, &code, err) ? code : __real_spawn_check(req, res, err);
}

int __wrap_fsync(int fd);
int __wrap_fsync(int fd)
{
    return 0;
}

json_t *__wrap_api_read(const struct exec_ctx *ctx, const char *path);
json_t *__wrap_api_read(const struct exec_ctx *ctx, const char *path)
{
    return current->node ? json_loads(current->node, 0, NULL) : NULL;
}

json_t *__wrap_api_read_as_admin(const struct exec_ctx *ctx, const char *path);
json_t *__wrap_api_read_as_admin(const struct exec_ctx *ctx, const char *path)
{
    const char *items = strstr(path, "/ippools") ? current->pools : current->nodes;

    if (strstr(path, "/cilium-config"))
        return current->cilium ? json_loads(current->cilium, 0, NULL) : NULL;
    if (items == current->pools && current->pool_group && !strstr(path, current->pool_group))
        return NULL;
    return items ? json_pack("{s:o}", "items", json_loads(items, 0, NULL)) : NULL;
}

bool __wrap_original_has_address(const char *address);
bool __wrap_original_has_address(const char *address)
{
    return address[0] && strstr(current->addresses ? current->addresses : OWN " ", TEXTF("%s ", address));
}

bool __wrap_dial_resolve(const struct exec_ctx *ctx, const char *name, char *out);
bool __wrap_dial_resolve(const struct exec_ctx *ctx, const char *name, char *out)
{
    static const char *const names[][2] = {
        {OWN, OWN}, {VIRTUAL, VIRTUAL}, {"master", OWN}, {"node1", "127.0.1.1"}, {"balancer", VIRTUAL}};

    for (size_t i = 0; i < COUNT_OF(names); i++)
        if (strcmp(name, names[i][0]) == 0)
            return mem_copy_text(out, STEP_ADDRESS_BYTES, names[i][1]) == 0;
    return false;
}

enum service_state __wrap_services_state(struct exec_ctx *ctx, const char *unit);
enum service_state __wrap_services_state(struct exec_ctx *ctx, const char *unit)
{
    if (current->stopped && strcmp(unit, current->stopped) == 0)
        return SERVICE_STOPPED;
    return current->crashing && strcmp(unit, current->crashing) == 0 ? SERVICE_STARTS : SERVICE_RUNS;
}

uint32_t __wrap_dial_source(const char *address);
uint32_t __wrap_dial_source(const char *address)
{
    return inet_addr(SOURCE);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static void put(const char *path, const char *text)
{
    world_write(&w, path, text, FILE_MODE);
}

static void put_manifest(const char *name)
{
    cleanup_free char *text = file_text(TEXTF(TEST_DATA "/kubeadm/%s", name), MANIFEST_MAX);

    assert_non_null(text);
    put(TEXTF(MANIFESTS "%s", name), text);
}

static void put_certificate(const char *path, long until_s)
{
    struct made made;

    made_for(&ca, "system:node:node1", "system:nodes", -2L * DAY_S, until_s, &made);
    put(path, made.cert);
}

static void apply_edit(const struct edit *edit)
{
    cleanup_free char *changed = NULL;
    size_t size = 0;

    if (!edit->to) {
        world_remove(TEXTF("%s%s", w.root, edit->path));
        return;
    }
    if (!edit->from) {
        put(edit->path, edit->to);
        return;
    }
    cleanup_free char *text = world_read(&w, edit->path);
    const char *rest = text;
    FILE *out = open_memstream(&changed, &size);

    assert_non_null(strstr(text, edit->from));
    for (const char *at; (at = strstr(rest, edit->from)); rest = at + strlen(edit->from))
        (void)fprintf(out, "%.*s%s", (int)(at - rest), rest, edit->to);
    (void)fputs(rest, out);
    assert_int_equal(fclose(out), 0);
    put(edit->path, changed);
}

static void open_host(const struct variant *variant)
{
    current = variant;
    assert_int_equal(world_open(&w), 0);
    w.cfg.by_command = true;
    world_tool(&w, TOOL_KUBEADM, "echo v1.33.4");
    put_manifest("etcd.yaml");
    put_manifest("kube-apiserver.yaml");
    put_manifest("kube-controller-manager.yaml");
    put(KUBE_CA_CERT, ca.cert);
    put(KUBE_CA_KEY, ca.key);
    put(KUBE_ADMIN, KUBECONFIG);
    put(KUBE_KUBELET, KUBECONFIG);
    put_certificate(API_CERT, DAY_S);
    put_certificate(API_CERTIFICATE, DAY_S);
    if (variant->expired)
        put_certificate(variant->expired, -DAY_S);
    for (size_t i = 0; i < EDITS_MAX && variant->edits[i].path; i++)
        apply_edit(&variant->edits[i]);
}

static void check_symptoms(const struct variant *variant, const json_t *symptoms)
{
    cleanup_free char *shown = json_dumps(symptoms, 0);
    size_t count = 0;
    size_t cures = 0;

    for (; count < SYMPTOMS_MAX && variant->symptoms[count]; count++) {
        const json_t *symptom = json_array_get(symptoms, count);

        if (!strstr(jpath_text(symptom, "text"), variant->symptoms[count]))
            fail_msg("%s: \"%s\" is missing in %s", variant->name, variant->symptoms[count], shown);
        if (json_object_get(symptom, "cure"))
            cures++;
        else
            assert_true(*jpath_text(symptom, "next"));
    }
    if (json_array_size(symptoms) != count || cures != variant->cures)
        fail_msg("%s: unexpected symptoms or cures: %s", variant->name, shown);
}

static void check_variant(const struct variant *variant)
{
    struct step_result result = {0};
    struct err err = {0};

    open_host(variant);
    cleanup_free char *before = world_picture(&w, true);
    int code = adoption_plan(&w.ctx, &(struct step){0}, &result, &err);
    cleanup_free char *after = world_picture(&w, true);
    json_auto_t *plan = code ? NULL : json_loadb((const char *)result.blob, result.blob_bytes, 0, NULL);

    step_result_fini(&result);
    world_close(&w);
    assert_string_equal(before, after);
    if (variant->refusal && (code != KPEER_EREFUSED || !strstr(err.text, variant->refusal) || !err.hint[0]))
        fail_msg("%s: not refused for \"%s\": %s", variant->name, variant->refusal, err.text);
    if (!variant->refusal && code != 0)
        fail_msg("%s: refused: %s", variant->name, err.text);
    if (!variant->refusal)
        check_symptoms(variant, json_object_get(plan, "symptoms"));
    if (variant->pod_cidr)
        assert_string_equal(jpath_text(plan, "settings.pod_cidr"), variant->pod_cidr);
    assert_string_equal(jpath_text(plan, "other_pod_range"),
                        variant->other_pod_range ? variant->other_pod_range : "");
    if (!variant->refusal && jpath_flag(plan, "can_restore_etcd") == variant->cannot_restore)
        fail_msg("%s: the plan is wrong about restores", variant->name);
}

static void test_refused_clusters_stay_unchanged(void **state)
{
    static const struct variant variants[] = {
        {"external etcd", {{.path = ETCD}}, .refusal = "its etcd is external"},
        {"etcd's directory", {{ETCD, "/var/lib/etcd", "/data/etcd"}}, .refusal = "its data in /data/etcd"},
        {"dual-stack Services", {{API, "10.96.0.0/12", "10.96.0.0/16,fd00:96::/112"}}, .refusal = "IPv6"},
        {"dual-stack pods", .node = NODE("", RANGE ",\"fd00:10::/64\"", OWN), .refusal = "IPv6"},
        {"a worker with IPv6", {{.path = API}}, .node = NODE("", RANGE, "fd00::12"), .refusal = "IPv6"},
        {"k3s", {{"/units/k3s.service", NULL, "enabled active\n"}}, .refusal = "this k3s cluster"},
        {"two masters", .node = MASTER, .nodes = "[" MASTER "," OLD_MASTER "]", .refusal = "several masters"},
        {"two masters that are down",
         {{ETCD_DB, NULL, MEMBER(OWN) MEMBER("192.0.2.11")}},
         .refusal = "several masters"},
        {"a virtual IP", {{KUBE_ADMIN, OWN, VIRTUAL}, {KUBE_KUBELET, OWN, VIRTUAL}}, .refusal = "virtual IP"},
        {"a virtual IP that the master holds",
         {{KUBE_ADMIN, OWN, VIRTUAL}, {KUBE_KUBELET, OWN, VIRTUAL}},
         .addresses = OWN " " VIRTUAL " ",
         .refusal = "virtual IP"},
        /* Since 1.33, kubeadm writes the master's own address into its kubelet.conf. */
        {"a virtual IP since 1.33", {{KUBE_ADMIN, OWN, VIRTUAL}}, .refusal = "virtual IP"},
        {"a load balancer's name", {{KUBE_ADMIN, OWN, "balancer"}}, .refusal = "balancer is a virtual IP"},
        {"an unknown name", {{KUBE_ADMIN, OWN, "unknown"}}, .refusal = "unknown does not resolve"},
        {"the API server's port", {{API, "6443", "8443"}}, .refusal = "port 8443"},
        {"the endpoint's port", {{KUBE_ADMIN, OWN ":6443", "master:8443"}}, .refusal = "master:8443"},
        {"no ca.key", {{.path = KUBE_CA_KEY}}, .refusal = "ca.key is missing"},
        {"no admin.conf", {{.path = KUBE_ADMIN}}, .refusal = "admin.conf is missing"},
        {"no kubelet certificate", {{.path = API_CERTIFICATE}}, .refusal = API_CERTIFICATE},
        {"a newer kubeadm", {{API, ":v1.33.4", ":v1.32.3"}}, .refusal = "v1.32.3, but kubeadm is v1.33.4"},
        {"an image without a version", {{API, ":v1.33.4", ":latest"}}, .refusal = "no version"},
        {"another --node-ip",
         {{"/etc/default/kubelet", NULL, "KUBELET_EXTRA_ARGS=--node-ip=10.0.2.15\n"}},
         .node = NODE("", RANGE, "10.0.2.15"),
         .addresses = OWN " 10.0.2.15 ",
         .refusal = "--node-ip=10.0.2.15"},
        {"a worker behind NAT",
         {{.path = API}},
         .node = NODE("", RANGE, "10.0.2.15"),
         .addresses = "10.0.2.15 ",
         .refusal = "NAT address"},
    };

    for (size_t i = 0; i < COUNT_OF(variants); i++)
        check_variant(&variants[i]);
}

static void test_common_clusters_are_accepted(void **state)
{
    static const struct variant variants[] = {
        {"no controlPlaneEndpoint", .node = MASTER, .nodes = "[" MASTER "," WORKER "]"},
        {"a name of the master", .edits = {{KUBE_ADMIN, OWN, "master"}, {KUBE_KUBELET, OWN, "master"}}},
        {"a name of the master since 1.33", .edits = {{KUBE_ADMIN, OWN, "master"}}},
        {"the master's name in Debian's /etc/hosts", .edits = {{KUBE_ADMIN, OWN, "node1"}}},
        {"one etcd member, stored twice", .edits = {{ETCD_DB, NULL, MEMBER(OWN) MEMBER(OWN)}}},
        {"another patch version", .edits = {{API, ":v1.33.4", ":v1.33.1"}}},
        {"a worker", {{.path = API}, {.path = ETCD}, {.path = KUBE_CA_KEY}}, .node = WORKER},
    };

    for (size_t i = 0; i < COUNT_OF(variants); i++)
        check_variant(&variants[i]);
}

/* Swap is on in each variant, unless it removes /proc/swaps. */
static void test_symptoms_name_causes_first(void **state)
{
    static const struct variant variants[] = {
        {"the API server's certificate", .expired = API_CERT,
         .symptoms = {"certificate of the control plane expired on 2"}, .cures = 1},
        {"the kubelet's certificate", .expired = API_CERTIFICATE,
         .symptoms = {"certificate of the kubelet expired on 2"}, .cures = 1},
        {"a worker with a leftover certificate", {{.path = API}}, .expired = API_CERT},
        {"a new address", .addresses = "192.0.2.77 ", .symptoms = {"control plane uses the address " OWN},
         .cures = 1},
        {"a master's Node on another interface", .node = NODE("", RANGE, "10.0.2.15"),
         .addresses = OWN " 10.0.2.15 ", .symptoms = {"the Node has the address 10.0.2.15"}, .cures = 1},
        {"a worker's Node on the NAT interface",
         {{.path = API}},
         .node = NODE("", RANGE, "10.0.2.15"),
         .addresses = SOURCE " 10.0.2.15 ",
         .symptoms = {"the cluster uses " SOURCE},
         .cures = 1},
        {"swap that makes the kubelet exit", .crashing = "kubelet", .symptoms = {"swap is on"}},
        {"swap", .stopped = "kubelet", .symptoms = {"swap is on", "kubelet is stopped"}},
        {"swap that the kubelet allows",
         {{"/var/lib/kubelet/config.yaml", NULL, "failSwapOn: false\n"}},
         .stopped = "kubelet",
         .symptoms = {"kubelet is stopped"}},
        {"a kubelet that crashes",
         {{.path = "/proc/swaps"}},
         .crashing = "kubelet",
         .symptoms = {"kubelet keeps exiting"}},
        {"a stopped runtime", .stopped = "containerd", .symptoms = {"containerd is stopped"}},
    };

    for (size_t i = 0; i < COUNT_OF(variants); i++)
        check_variant(&variants[i]);
}

#define CILIUM(ipam) "{\"data\":{\"ipam\":\"" ipam "\",\"cluster-pool-ipv4-cidr\":\"10.0.0.0/8\"}}"

static void test_a_plan_promises_no_restore_with_crio(void **state)
{
    check_variant(&(struct variant){"CRI-O", {{"/run/crio/crio.sock", NULL, ""}}, .cannot_restore = true});
}

static void test_pod_range_comes_from_kubeadm_or_calico(void **state)
{
    static const char pools[] =
        "[{\"spec\":{\"cidr\":\"10.9.0.0/16\",\"disabled\":true}},"
        "{\"spec\":{\"cidr\":\"fd00:10::/64\"}},{\"spec\":{\"cidr\":\"172.16.0.0/16\"}}]";
    static const struct variant variants[] = {
        {"kubeadm's range",
         {{MANAGER, "    - --cluster-name=", "    - --cluster-cidr=10.10.0.0/16\n    - --cluster-name="}},
         .pools = pools,
         .pod_cidr = "10.10.0.0/16"},
        {"Calico's pool", .pools = pools, .pod_cidr = "172.16.0.0/16"},
        {"Calico's new group", .pools = pools, .pool_group = "/projectcalico.org/v3/",
         .pod_cidr = "172.16.0.0/16"},
        {"Cilium's default", .cilium = CILIUM("cluster-pool"), .other_pod_range = "10.0.0.0/8"},
        {"Cilium with the Nodes' ranges", .cilium = CILIUM("kubernetes")},
        {"no range", .pod_cidr = ""},
    };

    for (size_t i = 0; i < COUNT_OF(variants); i++)
        check_variant(&variants[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_refused_clusters_stay_unchanged),
        cmocka_unit_test(test_common_clusters_are_accepted),
        cmocka_unit_test(test_symptoms_name_causes_first),
        cmocka_unit_test(test_a_plan_promises_no_restore_with_crio),
        cmocka_unit_test(test_pod_range_comes_from_kubeadm_or_calico),
    };

    if (sodium_init() < 0 || ca_make(time(NULL), &ca, NULL) != 0)
        return 1;
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    ca_fini(&ca);
    return failed;
}
