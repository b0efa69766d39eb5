#include "peer/executor/kube/parse.h"

#include <ctype.h>
#include <jansson.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/executor/network/cni.h"
#include "peer/executor/network/policy.h"
#include "protocol/wire/field.h"
#include "protocol/base/address.h"
#include "protocol/base/mem.h"

static int load_object(const char *text, size_t n, const char *what, json_t **out, struct err *err)
{
    if (n > PARSE_JSON_MAX)
        return err_set(err, KPEER_ELIMIT, "%s is larger than %d bytes", what, PARSE_JSON_MAX);
    json_error_t e;
    json_t *root = json_loadb(text, n, 0, &e);
    if (!json_is_object(root)) {
        json_decref(root);
        return err_set(err, KPEER_EINVAL, "%s is not what was expected: %.100s", what,
                       root ? "no JSON object" : e.text);
    }
    *out = root;
    return 0;
}

/* A text that does not fit is no text of the kind expected: left empty rather than cut. */
static void take_text(char *dst, size_t room, const json_t *value)
{
    const char *text = json_string_value(value);
    if (!text || mem_copy_text(dst, room, text) != 0)
        dst[0] = '\0';
}

static void take_cut(char *dst, size_t room, const char *text)
{
    snprintf(dst, room, "%s", text ? text : "");
}

static const json_t *get_member(const json_t *from, const char *a, const char *b)
{
    const json_t *first = json_object_get(from, a);
    return b ? json_object_get(first, b) : first;
}

int parse_kubeadm_version(const char *text, size_t n, char version[static STEP_VERSION_BYTES],
                          struct err *err)
{
    json_auto_t *root = NULL;
    int rc = load_object(text, n, "the answer of kubeadm version", &root, err);
    if (rc != 0)
        return rc;
    const char *found = json_string_value(get_member(root, "clientVersion", "gitVersion"));
    char cut[STEP_VERSION_BYTES];
    take_cut(cut, sizeof cut, found);
    if (!field_version(cut))
        return err_set(err, KPEER_EINVAL, "kubeadm version names no version");
    memcpy(version, cut, sizeof cut);
    return 0;
}

static void read_addresses(const json_t *addresses, struct parse_node *node)
{
    size_t i = 0;
    json_t *one = NULL;
    json_array_foreach((json_t *)(uintptr_t)addresses, i, one)
    {
        const char *type = json_string_value(json_object_get(one, "type"));
        if (!type || strcmp(type, "InternalIP") != 0)
            continue;
        if (node->internal_ips++ == 0)
            take_text(node->internal_ip, sizeof node->internal_ip, json_object_get(one, "address"));
    }
}

const json_t *parse_find_condition(const json_t *object, const char *wanted)
{
    const json_t *conditions = get_member(object, "status", "conditions");
    for (size_t i = 0; i < json_array_size(conditions); i++) {
        const json_t *one = json_array_get(conditions, i);
        const char *type = json_string_value(json_object_get(one, "type"));
        if (type && strcmp(type, wanted) == 0)
            return one;
    }
    return NULL;
}

static bool is_true(const json_t *condition)
{
    const char *status = json_string_value(json_object_get(condition, "status"));
    return status && strcmp(status, "True") == 0;
}

static void read_taints(const json_t *taints, struct parse_node *node)
{
    const json_t *taint;
    size_t i;
    json_array_foreach(taints, i, taint)
    {
        const char *key = json_string_value(json_object_get(taint, "key"));
        if (key && strncmp(key, "node-role.kubernetes.io/", 24) == 0)
            take_text(node->role_taint, sizeof node->role_taint, json_object_get(taint, "key"));
        if (key && (strcmp(key, "node.cilium.io/agent-not-ready") == 0 ||
                    strcmp(key, "node.kubernetes.io/network-unavailable") == 0))
            take_text(node->network_taint, sizeof node->network_taint, json_object_get(taint, "key"));
    }
}

static const json_t *network_annotation(const json_t *node, const char *name)
{
    char key[64];
    snprintf(key, sizeof key, "%s%s", cni_builtin.annotation_prefix, name);
    return json_object_get(get_member(node, "metadata", "annotations"), key);
}

int parse_node(const char *text, size_t n, struct parse_node *node, struct err *err)
{
    json_auto_t *root = NULL;
    int rc = load_object(text, n, "the Node", &root, err);
    if (rc != 0)
        return rc;
    memset(node, 0, sizeof *node);
    const json_t *status = json_object_get(root, "status");
    take_text(node->name, sizeof node->name, get_member(root, "metadata", "name"));
    take_text(node->system_uuid, sizeof node->system_uuid, get_member(status, "nodeInfo", "systemUUID"));
    take_text(node->machine_id, sizeof node->machine_id, get_member(status, "nodeInfo", "machineID"));
    take_text(node->pod_cidr, sizeof node->pod_cidr, get_member(root, "spec", "podCIDR"));
    read_taints(get_member(root, "spec", "taints"), node);
    take_text(node->policy_label, sizeof node->policy_label,
              json_object_get(get_member(root, "metadata", "labels"), POLICY_LABEL));
    take_text(node->network_ip, sizeof node->network_ip, network_annotation(root, "public-ip"));
    if (!node->network_ip[0])
        take_text(node->network_ip, sizeof node->network_ip, network_annotation(root, "public-ipv6"));
    take_text(node->network_backend, sizeof node->network_backend, network_annotation(root, "backend-type"));
    read_addresses(json_object_get(status, "addresses"), node);
    const json_t *ready = parse_find_condition(root, "Ready");
    node->ready = is_true(ready);
    if (!node->ready)
        take_cut(node->ready_reason, sizeof node->ready_reason,
                 json_string_value(json_object_get(ready, "message")));
    return 0;
}

bool parse_condition(const char *text, size_t n, const char *type)
{
    json_auto_t *root = NULL;
    return load_object(text, n, "the Node", &root, NULL) == 0 && is_true(parse_find_condition(root, type));
}

/* Why a pod does not run: what its first waiting container says, else why it is on no Node, else its phase.
 */
static void read_pod_state(const json_t *item, struct parse_pod *pod)
{
    const json_t *status = json_object_get(item, "status");
    const json_t *first = json_object_get(status, "initContainerStatuses");
    bool initializes = get_member(json_array_get(first, 0), "state", "waiting") != NULL;
    const json_t *containers = initializes ? first : json_object_get(status, "containerStatuses");
    for (size_t i = 0; i < json_array_size(containers); i++) {
        const json_t *waiting = get_member(json_array_get(containers, i), "state", "waiting");
        const char *reason = json_string_value(json_object_get(waiting, "reason"));
        const char *message = json_string_value(json_object_get(waiting, "message"));
        if (!reason)
            continue;
        snprintf(pod->state, sizeof pod->state, "%.60s%s%.120s", reason, message ? ": " : "",
                 message ? message : "");
        return;
    }
    const json_t *placed = parse_find_condition(item, "PodScheduled");
    const char *why = is_true(placed) ? NULL : json_string_value(json_object_get(placed, "message"));
    take_cut(pod->state, sizeof pod->state, why ? why : json_string_value(json_object_get(status, "phase")));
}

/* A pod that is being deleted proves nothing about the Node as it is now. */
static bool is_leaving(const json_t *item)
{
    return json_is_string(get_member(item, "metadata", "deletionTimestamp"));
}

static void read_pod(const json_t *item, struct parse_pod *pod)
{
    const json_t *status = json_object_get(item, "status");
    const char *phase = json_string_value(json_object_get(status, "phase"));
    memset(pod, 0, sizeof *pod);
    pod->found = true;
    take_text(pod->name, sizeof pod->name, get_member(item, "metadata", "name"));
    take_text(pod->uid, sizeof pod->uid, get_member(item, "metadata", "uid"));
    take_text(pod->node, sizeof pod->node, get_member(item, "spec", "nodeName"));
    pod->started = phase && strcmp(phase, "Running") == 0;
    pod->running = pod->started && is_true(parse_find_condition(item, "Ready"));
    take_text(pod->ip, sizeof pod->ip, json_object_get(status, "podIP"));
    read_pod_state(item, pod);
}

int parse_pods(const char *text, size_t n, struct parse_pod *pods, size_t room, size_t *count,
               struct err *err)
{
    json_auto_t *root = NULL;
    int rc = load_object(text, n, "the list of pods", &root, err);
    if (rc != 0)
        return rc;
    const json_t *items = json_object_get(root, "items");
    *count = 0;
    for (size_t i = 0; i < json_array_size(items) && *count < room; i++) {
        const json_t *item = json_array_get(items, i);
        if (!is_leaving(item))
            read_pod(item, &pods[(*count)++]);
    }
    return 0;
}

int parse_pod(const char *text, size_t n, struct parse_pod *pod, struct err *err)
{
    struct parse_pod first = {0};
    size_t count = 0;
    int rc = parse_pods(text, n, &first, 1, &count, err);
    if (rc == 0)
        *pod = first;
    return rc;
}

const json_t *parse_pod_named(const json_t *list, const char *name, struct parse_pod *pod)
{
    const json_t *items = json_object_get(list, "items");
    for (size_t i = 0; i < json_array_size(items); i++) {
        const json_t *item = json_array_get(items, i);
        read_pod(item, pod);
        if (!is_leaving(item) && strcmp(pod->name, name) == 0)
            return item;
    }
    memset(pod, 0, sizeof *pod);
    return NULL;
}

/* 16 bytes of a UUID; false where it is none. */
static bool read_uuid(const char *text, uint8_t out[static 16])
{
    char digits[33];
    size_t n = 0;
    for (; *text && !isspace((unsigned char)*text); text++) {
        if (*text == '-')
            continue;
        if (!isxdigit((unsigned char)*text) || n == 32)
            return false;
        digits[n++] = *text;
    }
    if (n != 32)
        return false;
    for (size_t i = 0; i < 16; i++) {
        char pair[3] = {digits[2 * i], digits[2 * i + 1], '\0'};
        out[i] = (uint8_t)strtoul(pair, NULL, 16);
    }
    return true;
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
