/*
 * Restores the NAT rules of the pods' hostPorts, which a flush or a firewall's reload deletes.
 *
 * The CNI plugin portmap adds them once, when a pod starts. The container runtime keeps the arguments of that
 * call in the CNI cache, so the call can be repeated without restarting the pod.
 */
#include <string.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/system/mend.h"
#include "peer/executor/base/tls/x509.h"
#include "peer/executor/checks/health/health.h"
#include "peer/executor/host/firewall/nftables.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define CACHE   "/var/lib/cni/results"
#define PLUGINS "/opt/cni/bin"

enum { CALL_MS = 20000, TEARDOWN_MS = 2000 };

static const char *find_argument(const json_t *entry, const char *name)
{
    return jpath_text(jpath_find(json_object_get(entry, "cniArgs"), "0", name), "1");
}

static bool has_address(const json_t *entry, const char *address)
{
    const json_t *addresses = jpath_at(entry, "result.ips");

    json_each (each, addresses)
        if (text_after(jpath_text(each, "address"), TEXTF("%s/", address)))
            return true;
    return false;
}

/* The running pod that an entry of the cache belongs to. The cache also has sandboxes from before a reboot.
 */
static const json_t *find_pod(const struct health *h, const json_t *entry)
{
    const json_t *pods = json_object_get(h->pods, "items");
    const char *netns = jpath_text(entry, "netns"); /* Older runtimes do not store it. */

    if (netns[0] && !files_exists(h->ctx, netns))
        return NULL;
    json_each (pod, pods)
        if (jpath_is(pod, "metadata.name", find_argument(entry, "K8S_POD_NAME")) &&
            jpath_is(pod, "metadata.namespace", find_argument(entry, "K8S_POD_NAMESPACE")) &&
            jpath_is(pod, "status.phase", "Running") && !jpath_at(pod, "metadata.deletionTimestamp") &&
            has_address(entry, jpath_text(pod, "status.podIP")))
            return pod;
    return NULL;
}

/* containerd and CRI-O spell the key differently. */
static bool has_ipv4_mapping(const json_t *mappings)
{
    json_each (mapping, mappings)
        if (!strchr(jpath_text(mapping, "HostIP"), ':') && !strchr(jpath_text(mapping, "hostIP"), ':'))
            return true;
    return false;
}

/* What portmap got on its standard input. NULL: the pod has no hostPort, or another program serves it. */
static json_t *make_input(const json_t *entry)
{
    json_t *mappings = jpath_at(entry, "capabilityArgs.portMappings");
    size_t size = 0;

    if (!has_ipv4_mapping(mappings))
        return NULL;
    cleanup_free char *text = x509_decode(jpath_text(entry, "config"), &size);
    json_auto_t *network = text ? json_loadb(text, size, 0, NULL) : NULL;
    json_t *plugin = jpath_find(json_object_get(network, "plugins"), "type", "portmap");
    if (!jpath_flag(plugin, "capabilities.portMappings"))
        return NULL;
    json_object_update_new(plugin, json_pack("{s:s,s:s,s:O,s:{s:O}}", "name", jpath_text(network, "name"),
                                             "cniVersion", jpath_text(network, "cniVersion"), "prevResult",
                                             json_object_get(entry, "result"), "runtimeConfig",
                                             "portMappings", mappings));
    return json_incref(plugin);
}

/* Whether a rule of the chain contains the text. */
static bool has_rule(const char *nat, const char *chain, const char *text)
{
    const char *start = TEXTF("-A %s", chain);

    for (struct text_lines l = {.rest = nat}; text_next_line(&l);)
        if (text_after(l.line, start) && strstr(l.line, text))
            return true;
    return false;
}

static bool has_rules(const char *nat, const json_t *entry, const json_t *pod)
{
    bool masquerades = has_rule(nat, "CNI-DN-", "-j CNI-HOSTPORT-SETMARK");

    return has_rule(nat, "PREROUTING ", "-j CNI-HOSTPORT-DNAT") &&
           has_rule(nat, "OUTPUT ", "-j CNI-HOSTPORT-DNAT") &&
           has_rule(nat, "CNI-HOSTPORT-DNAT ", jpath_text(entry, "containerId")) &&
           has_rule(nat, "CNI-DN-", TEXTF("--to-destination %s:", jpath_text(pod, "status.podIP"))) &&
           (!masquerades || has_rule(nat, "POSTROUTING ", "-j CNI-HOSTPORT-MASQ"));
}

/* portmap's other backend has a table of its own, which only a flush of the whole ruleset deletes. */
static bool uses_nftables(struct exec_ctx *ctx)
{
    json_auto_t *chains = nftables_list_chains(ctx);

    return jpath_find(chains, "table", "cni_hostport") != NULL;
}

/* An array of {"entry", "pod", "input"} for the pods whose rules are missing. */
static json_t *list_lost(const struct health *h)
{
    cleanup_list struct file_list files = file_list(exec_at(h->ctx, CACHE), "*");
    json_t *lost = json_array();
    cleanup_free char *nat = NULL;

    for (size_t i = 0; i < files.count; i++) {
        json_auto_t *entry = json_load_file(files.of[i].path, 0, NULL);
        json_auto_t *input = make_input(entry);
        const json_t *pod = input ? find_pod(h, entry) : NULL;

        if (pod && !nat)
            nat = mend_ask(h->ctx, TOOL_IPTABLES_SAVE, (const char *const[]){"", "-t", "nat", NULL});
        if (pod && nat && !has_rules(nat, entry, pod))
            json_array_append_new(lost,
                                  json_pack("{s:O,s:O,s:O}", "entry", entry, "pod", pod, "input", input));
    }
    if (json_array_size(lost) && uses_nftables(h->ctx))
        json_array_clear(lost);
    return lost;
}

static int call_portmap(struct exec_ctx *ctx, const json_t *lost, struct err *err)
{
    cleanup_free char *input = json_dumps(json_object_get(lost, "input"), JSON_COMPACT);
    const char *netns = jpath_text(lost, "entry.netns");
    const char *const env[] = {"CNI_COMMAND=ADD",
                               "CNI_PATH=" PLUGINS,
                               TEXTF("CNI_CONTAINERID=%s", jpath_text(lost, "entry.containerId")),
                               TEXTF("CNI_IFNAME=%s", jpath_text(lost, "entry.ifName")),
                               TEXTF("CNI_NETNS=%s", netns[0] ? netns : "unused"),
                               NULL};

    if (!input)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    const struct spawn_request request = {.program = exec_at(ctx, PLUGINS "/portmap"),
                                          .argv = (const char *const[]){"portmap", NULL},
                                          .input = input,
                                          .input_bytes = strlen(input),
                                          .env = env,
                                          .timeout_ms = CALL_MS};
    return spawn_do(&request, err);
}

static void report_lost(struct health *h, const json_t *pod, const char *reason)
{
    const char *space = jpath_text(pod, "metadata.namespace");
    const char *name = jpath_text(pod, "metadata.name");

    health_fail(
        h, PROBE_HOST_PORT,
        TEXTF("recreate the pod; if a controller owns it: `kubectl -n %s delete pod %s`", HINT_WORD(space),
              HINT_WORD(name)),
        "the hostPort of the pod %s/%s does not work, because its rules in the table nat were deleted; "
        "kpeer has not restored them: %s",
        space, name, reason);
}

static bool has_host_ports(const struct health *h)
{
    const json_t *pods = json_object_get(h->pods, "items");

    json_each (pod, pods)
        if (!jpath_flag(pod, "spec.hostNetwork") && parse_listens_on_host(json_object_get(pod, "spec")))
            return true;
    return false;
}

void health_host_ports(struct health *h)
{
    struct err why = {.text = "the setting fix is false"};

    if (h->ctx->dry_run || health_ignores(h->ctx, PROBE_HOST_PORT) || !has_host_ports(h))
        return;
    json_auto_t *suspects = list_lost(h);
    /* When a sandbox ends, its rules go before its entry. Restoring them would hide the next sandbox's. */
    if (!json_array_size(suspects) || spawn_pause(TEARDOWN_MS, NULL) != 0)
        return;
    json_auto_t *all = list_lost(h);
    const json_t *failed = NULL;
    json_each (lost, all) {
        if (!jpath_find(suspects, "entry.containerId", jpath_text(lost, "entry.containerId")))
            continue;
        if (h->ctx->cfg->never_fixes || call_portmap(h->ctx, lost, &why) != 0)
            failed = json_object_get(lost, "pod");
        else
            exec_say(h->ctx, "repair", -1, "restored the rules for the hostPort of the pod %s/%s",
                     jpath_text(lost, "pod.metadata.namespace"), jpath_text(lost, "pod.metadata.name"));
    }
    if (failed)
        report_lost(h, failed, why.text);
}
