#include "peer/base/jpath.h"
#include "peer/base/timestamp.h"
#include "peer/executor/kube/parse.h"

#include <jansson.h>
#include <sodium.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"
#include "protocol/wire/field.h"
#include "protocol/base/address.h"
#include "protocol/base/mem.h"

/* A text that does not fit is no text of the kind expected: left empty rather than cut. */
static void take_text(char *dst, size_t room, const json_t *value)
{
    const char *text = json_string_value(value);
    if (!text || mem_copy_text(dst, room, text) != 0)
        dst[0] = '\0';
}

int parse_kubeadm_version(const char *text, size_t n, char version[static STEP_VERSION_BYTES],
                          struct err *err)
{
    json_auto_t *root = json_loadb(text, n, 0, NULL);
    char cut[STEP_VERSION_BYTES];
    snprintf(cut, sizeof cut, "%s", jpath_text(root, "clientVersion.gitVersion"));
    if (!field_version(cut))
        return err_set(err, KPEER_EINVAL, "kubeadm version names no version");
    memcpy(version, cut, sizeof cut);
    return 0;
}

const json_t *parse_find_condition(const json_t *object, const char *wanted)
{
    return jpath_find(jpath_at(object, "status.conditions"), "type", wanted);
}

bool parse_listens_on_host(const json_t *spec)
{
    const json_t *containers = json_object_get(spec, "containers");

    json_each (container, containers) {
        const json_t *ports = json_object_get(container, "ports");

        json_each (port, ports)
            if (jpath_number(port, "hostPort"))
                return true;
    }
    return jpath_flag(spec, "hostNetwork");
}

time_t parse_age(const char *text, time_t now)
{
    time_t then = timestamp_parse(text);

    return then ? now - then : 0;
}

bool parse_has_condition(const json_t *object, const char *type, const char *status)
{
    return jpath_is(parse_find_condition(object, type), "status", status);
}

const json_t *parse_find_controller(const json_t *object, const char *kind)
{
    const json_t *owner = jpath_find(jpath_at(object, "metadata.ownerReferences"), "kind", kind);

    return jpath_flag(owner, "controller") && jpath_is(owner, "apiVersion", "apps/v1") ? owner : NULL;
}

bool parse_meets_requirements(const json_t *requirements, const json_t *labels)
{
    json_each (each, requirements) {
        const json_t *values = json_object_get(each, "values");
        const json_t *label = json_object_get(labels, jpath_text(each, "key"));
        bool matches = label && !json_array_size(values);

        json_each (value, values)
            matches |= json_equal(label, value) != 0;
        if (matches ? jpath_is(each, "operator", "NotIn") || jpath_is(each, "operator", "DoesNotExist")
                    : jpath_is(each, "operator", "In") || jpath_is(each, "operator", "Exists"))
            return false;
    }
    return true;
}

bool parse_has_labels(json_t *wanted, const json_t *labels)
{
    json_each_member (key, value, wanted)
        if (!json_equal(value, json_object_get(labels, key)))
            return false;
    return true;
}

bool parse_budget_covers(const json_t *budget, const json_t *pod)
{
    const json_t *selector = jpath_at(budget, "spec.selector");
    const json_t *labels = jpath_at(pod, "metadata.labels");

    return selector && jpath_is(budget, "metadata.namespace", jpath_text(pod, "metadata.namespace")) &&
           parse_has_labels(json_object_get(selector, "matchLabels"), labels) &&
           parse_meets_requirements(json_object_get(selector, "matchExpressions"), labels);
}

bool parse_meets_node_terms(const json_t *terms, const json_t *node)
{
    const json_t *labels = jpath_at(node, "metadata.labels");
    json_auto_t *fields = json_pack("{s:s}", "metadata.name", jpath_text(node, "metadata.name"));

    json_each (term, terms)
        if (parse_meets_requirements(json_object_get(term, "matchExpressions"), labels) &&
            parse_meets_requirements(json_object_get(term, "matchFields"), fields))
            return true;
    return !terms;
}

bool parse_selects_node(const json_t *pod, const json_t *node)
{
    const json_t *terms = jpath_at(
        pod, "spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms");

    return parse_has_labels(jpath_at(pod, "spec.nodeSelector"), jpath_at(node, "metadata.labels")) &&
           parse_meets_node_terms(terms, node);
}

bool parse_has_claim(const json_t *pod)
{
    const json_t *volumes = jpath_at(pod, "spec.volumes");

    json_each (volume, volumes)
        if (json_object_get(volume, "persistentVolumeClaim"))
            return true;
    return false;
}

static bool is_true(const json_t *condition)
{
    return jpath_is(condition, "status", "True");
}

static void read_addresses(const json_t *addresses, struct parse_node *node)
{
    json_each (one, addresses)
        if (jpath_is(one, "type", "InternalIP") && node->internal_ips++ == 0)
            take_text(node->internal_ip, sizeof node->internal_ip, json_object_get(one, "address"));
}

static void read_taints(const json_t *taints, struct parse_node *node)
{
    json_each (taint, taints) {
        if (text_after(jpath_text(taint, "key"), "node-role.kubernetes.io/"))
            take_text(node->role_taint, sizeof node->role_taint, json_object_get(taint, "key"));
        if (jpath_is(taint, "key", "node.cilium.io/agent-not-ready") ||
            jpath_is(taint, "key", "node.kubernetes.io/network-unavailable"))
            take_text(node->network_taint, sizeof node->network_taint, json_object_get(taint, "key"));
    }
}

void parse_node(const json_t *root, struct parse_node *node)
{
    memset(node, 0, sizeof *node);
    const json_t *status = json_object_get(root, "status");
    take_text(node->name, sizeof node->name, jpath_at(root, "metadata.name"));
    take_text(node->system_uuid, sizeof node->system_uuid, jpath_at(status, "nodeInfo.systemUUID"));
    take_text(node->machine_id, sizeof node->machine_id, jpath_at(status, "nodeInfo.machineID"));
    take_text(node->pod_cidr, sizeof node->pod_cidr, jpath_at(root, "spec.podCIDR"));
    read_taints(jpath_at(root, "spec.taints"), node);
    read_addresses(json_object_get(status, "addresses"), node);
    const json_t *ready = parse_find_condition(root, "Ready");
    node->ready = is_true(ready);
    if (!node->ready)
        text_format(node->ready_reason, sizeof node->ready_reason, "%s", jpath_text(ready, "message"));
}

/* Why a pod does not run: what its first waiting container says, else why it is on no Node, else its phase.
 */
static void read_pod_state(const json_t *item, struct parse_pod *pod)
{
    const json_t *status = json_object_get(item, "status");
    const json_t *first = json_object_get(status, "initContainerStatuses");
    bool initializes = jpath_at(json_array_get(first, 0), "state.waiting") != NULL;
    const json_t *containers = initializes ? first : json_object_get(status, "containerStatuses");
    json_each (container, containers) {
        const json_t *waiting = jpath_at(container, "state.waiting");
        const char *reason = jpath_text_or_null(waiting, "reason");
        const char *message = jpath_text_or_null(waiting, "message");
        if (!reason)
            continue;
        snprintf(pod->state, sizeof pod->state, "%.60s%s%.120s", reason, message ? ": " : "",
                 message ? message : "");
        return;
    }
    const json_t *placed = parse_find_condition(item, "PodScheduled");
    const char *why = is_true(placed) ? NULL : jpath_text_or_null(placed, "message");
    snprintf(pod->state, sizeof pod->state, "%s", why ? why : jpath_text(status, "phase"));
}

/* A pod that is being deleted proves nothing about the Node as it is now. */
static bool is_leaving(const json_t *item)
{
    return json_is_string(jpath_at(item, "metadata.deletionTimestamp"));
}

static void read_pod(const json_t *item, struct parse_pod *pod)
{
    const json_t *status = json_object_get(item, "status");
    memset(pod, 0, sizeof *pod);
    pod->found = true;
    take_text(pod->name, sizeof pod->name, jpath_at(item, "metadata.name"));
    take_text(pod->uid, sizeof pod->uid, jpath_at(item, "metadata.uid"));
    take_text(pod->node, sizeof pod->node, jpath_at(item, "spec.nodeName"));
    pod->started = jpath_is(status, "phase", "Running");
    pod->running = pod->started && is_true(parse_find_condition(item, "Ready"));
    take_text(pod->ip, sizeof pod->ip, json_object_get(status, "podIP"));
    read_pod_state(item, pod);
}

const json_t *parse_pod_named(const json_t *list, const char *name, struct parse_pod *pod)
{
    const json_t *items = json_object_get(list, "items");
    json_each (item, items) {
        read_pod(item, pod);
        if (!is_leaving(item) && (!name || strcmp(pod->name, name) == 0))
            return item;
    }
    memset(pod, 0, sizeof *pod);
    return NULL;
}

/* 16 bytes of a UUID; false where it is none. */
static bool read_uuid(const char *text, uint8_t out[static 16])
{
    size_t n = 0;
    return sodium_hex2bin(out, 16, text, strcspn(text, TEXT_BLANKS), "-", &n, NULL) == 0 && n == 16;
}

static bool is_blank(const uint8_t uuid[static 16])
{
    bool zero = true;
    bool ones = true;
    for (size_t i = 0; i < 16; i++) {
        zero = zero && uuid[i] == 0;
        ones = ones && uuid[i] == 0xff;
    }
    return zero || ones;
}

static void swap_groups(uint8_t uuid[static 16])
{
    static const uint8_t order[16] = {3, 2, 1, 0, 5, 4, 7, 6, 8, 9, 10, 11, 12, 13, 14, 15};
    uint8_t old[16];
    memcpy(old, uuid, sizeof old);
    for (size_t i = 0; i < 16; i++)
        uuid[i] = old[order[i]];
}

bool parse_uuid_equal(const char *a, const char *b)
{
    uint8_t first[16];
    uint8_t second[16];
    if (!read_uuid(a, first) || !read_uuid(b, second) || is_blank(first))
        return false;
    if (memcmp(first, second, sizeof first) == 0)
        return true;
    swap_groups(second);
    return memcmp(first, second, sizeof first) == 0;
}

bool parse_in_cidr(const char *address, const char *cidr)
{
    struct network net;
    struct address a;
    return network_parse(cidr, &net, NULL) == 0 && address_parse(address, &a) == 0 &&
           network_contains(&net, &a);
}
