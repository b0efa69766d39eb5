/*
 * Taking Kubernetes off this host: kubeadm reset, then all that it leaves behind, then a look whether it is
 * gone.
 *
 * The parts go in an order: what could make things anew (kubelet, containers) ends first, then interfaces,
 * rules and files. Each part is tried even where an earlier one failed; the look at the end decides.
 */
#include <dirent.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/kubeconfigs.h"
#include "peer/base/text.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/checks/drift/files.h"
#include "peer/executor/checks/drift/set_aside.h"
#include "peer/executor/host/kubeadm/config/custom.h"
#include "peer/executor/checks/preflight/host.h"
#include "peer/executor/host/firewall/members_only.h"
#include "peer/executor/host/etcd/aside.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/cluster/directories.h"
#include "peer/executor/cluster/kube.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/host/kubeadm/leftovers.h"
#include "peer/executor/host/images/loaded/loaded.h"
#include "peer/executor/host/images/images.h"
#include "peer/executor/host/images/loaded/salvage.h"
#include "peer/executor/checks/drift/programs.h"
#include "peer/executor/host/node/maintenance.h"
#include "peer/executor/host/node/kubelet_hooks.h"
#include "peer/executor/host/node/original.h"
#include "peer/executor/host/certificates/renewal.h"
#include "peer/executor/host/network/service_route.h"
#include "peer/executor/host/network/rules.h"
#include "peer/executor/host/node/sandboxes.h"
#include "peer/executor/apps/storage/backup_store.h"
#include "peer/executor/apps/storage/host_volumes.h"
#include "protocol/base/mem.h"

#define RESET_MS   90000
#define SHORT_MS   20000
#define LEFT_BYTES 400
#define KILL_MS    1000

static const char *const config_files[] = {
    "/etc/kubernetes/admin.conf",
    "/etc/kubernetes/super-admin.conf",
    "/etc/kubernetes/kubelet.conf",
    "/etc/kubernetes/bootstrap-kubelet.conf",
    "/etc/kubernetes/controller-manager.conf",
    "/etc/kubernetes/scheduler.conf",
    "/var/lib/kubelet/config.yaml",
    "/var/lib/kubelet/kubeadm-flags.env",
    KUBE_WAY_UNIT,
    KUBE_WAY_RULES,
    KUBE_MEMBERS_UNIT,
    KUBE_MEMBERS_RULES,
    KUBE_MEMBERS_RULES6,
    SERVICE_ROUTE_UNIT,
    KUBELET_START_HOOK,
    KUBELET_STOP_HOOK,
};

/* Runs a tool whose failure does not end the reset. */
static void attempt_tool(struct exec_ctx *ctx, enum executor_tool which, const char *const *argv)
{
    const struct exec_run run = {.tool = which, .argv = argv, .timeout_ms = SHORT_MS};
    struct err err = {0};
    int rc = exec_run(ctx, &run, NULL, &err);
    if (rc != 0 && rc != KPEER_ENOTFOUND)
        exec_say(ctx, "reset", -1, "%s", err.text);
}

/* What a tool prints, the caller's to free; NULL: it is not there, or fails. */
static char *ask_tool(struct exec_ctx *ctx, enum executor_tool which, const char *const *argv)
{
    cleanup_result struct spawn_result res = {0};
    return exec_ask(ctx, which, argv, SHORT_MS, &res, NULL) == 0 ? strdup(res.out) : NULL;
}

/* Since 1.25 kubeadm empties /var/lib/etcd on workers as well, whoever's data is there. */
static int run_kubeadm_reset(struct exec_ctx *ctx, bool etcd_is_ours, struct err *err)
{
    const char *socket = kubeadm_cri_socket(ctx);
    const char *argv[7] = {"kubeadm", "reset", "-f"};
    size_t n = 3;
    bool skip_etcd = !etcd_is_ours || directories_have_users_files(ctx, DIRECTORIES_ETCD);
    bool skip_node = directories_have_users_files(ctx, DIRECTORIES_NODE);
    if (skip_etcd && skip_node)
        return 0;
    if (skip_etcd)
        argv[n++] = "--skip-phases=remove-etcd-member";
    if (skip_node)
        argv[n++] = "--skip-phases=cleanup-node";
    if (socket[0]) {
        argv[n++] = "--cri-socket";
        argv[n++] = socket;
    }
    struct err why = {0};
    int rc = kubeadm_run(ctx, argv, RESET_MS, &why);
    if (rc == KPEER_ECANCELED) {
        *err = why;
        return rc;
    }
    if (rc != 0)
        exec_say(ctx, "reset", -1, "%s; continuing without it", why.text);
    return 0;
}

static void remove_pod(struct exec_ctx *ctx, const char *id)
{
    const char *socket = kubeadm_cri_socket(ctx);
    sandbox_end(ctx, id);
    attempt_tool(ctx, TOOL_CRICTL,
                 (const char *const[]){"", "--runtime-endpoint", socket, "rmp", "-f", id, NULL});
}

static void remove_container(struct exec_ctx *ctx, const char *id)
{
    attempt_tool(ctx, TOOL_CTR, (const char *const[]){"", "-n", "k8s.io", "tasks", "rm", "-f", id, NULL});
    attempt_tool(ctx, TOOL_CTR, (const char *const[]){"", "-n", "k8s.io", "containers", "rm", id, NULL});
}

/* kubeadm reset removes pods through crictl, and silently does not where there is none. */
static void remove_pods(struct exec_ctx *ctx)
{
    const char *socket = kubeadm_cri_socket(ctx);
    if (!socket[0] || !files_exists(ctx, socket + strlen("unix://")))
        return;
    sandboxes_each(ctx, "", remove_pod);
    cleanup_free char *containers =
        ask_tool(ctx, TOOL_CTR, (const char *const[]){"", "-n", "k8s.io", "containers", "ls", "-q", NULL});
    sandboxes_each_id(containers, ctx, remove_container);
}

/* The runtime can miss a container that was just starting, as after a power cut. Preflight would then take
 * its ports for another program's. */
static bool stop_control_plane(struct exec_ctx *ctx)
{
    for (uint64_t until_ms = clock_ms() + SHORT_MS; host_kill_control_plane(ctx);)
        if (!waiting_until(ctx, until_ms, KILL_MS))
            return false;
    return true;
}

static bool is_our_link(const struct exec_ctx *ctx, const char *name)
{
    return (strcmp(name, CNI_BRIDGE) == 0 && !cni_other_has_bridge(ctx)) || strcmp(name, "kube-ipvs0") == 0 ||
           cni_builtin.owns_link(name);
}

/* The names of links that Kubernetes and Flannel made, as a JSON array of texts; never NULL but when out of
 * memory. */
static json_t *our_links(struct exec_ctx *ctx)
{
    cleanup_free char *text = ask_tool(ctx, TOOL_IP, (const char *const[]){"", "-j", "link", "show", NULL});
    json_auto_t *all = text ? json_loads(text, 0, NULL) : NULL;
    json_t *found = json_array();
    json_each (item, all) {
        json_t *name = json_object_get(item, "ifname");
        if (json_is_string(name) && is_our_link(ctx, json_string_value(name)))
            json_array_append(found, name);
    }
    return found;
}

static void remove_link(struct exec_ctx *ctx, const char *name)
{
    attempt_tool(ctx, TOOL_IP, (const char *const[]){"", "link", "delete", name, NULL});
}

/* Takes `names`, an array of texts. */
static void remove_each(struct exec_ctx *ctx, json_t *names,
                        void (*remove_one)(struct exec_ctx *, const char *))
{
    json_each (name, names)
        remove_one(ctx, json_string_value(name));
    json_decref(names);
}

/* Routes that Flannel's host-gw backend made have no device of their own to vanish with. */
static void remove_routes(struct exec_ctx *ctx)
{
    char network[STEP_CIDR_BYTES] = "";
    service_route_clear(ctx);
    if (!cni_builtin.read_network(ctx, network))
        mem_copy_text(network, sizeof network, ctx->cfg->pod_cidr);
    if (!strchr(network, '/') || !cni_of(ctx)->managed)
        return;
    attempt_tool(ctx, TOOL_IP, (const char *const[]){"", "route", "flush", "root", network, NULL});
}

/* Names of network namespaces that CNI made ("cni-<uuid>"), to be told apart from anybody else's. */
static void remove_namespaces(struct exec_ctx *ctx)
{
    cleanup_dir DIR *d = opendir(exec_at(ctx, "/run/netns"));
    for (struct dirent *e; d && (e = readdir(d)) != NULL;)
        if (strncmp(e->d_name, "cni-", 4) == 0)
            attempt_tool(ctx, TOOL_IP, (const char *const[]){"", "netns", "delete", e->d_name, NULL});
}

/* What one family's packet filter has of theirs: input for its restore program in *out (NULL: nothing). */
static size_t find_rules(const char *save, char **out, size_t *n)
{
    cleanup_result struct spawn_result res = {0};
    const char *const argv[] = {save, NULL}; /* One program serves both families, by its name. */
    const struct spawn_request request = {.program = save, .argv = argv, .timeout_ms = SHORT_MS};
    size_t count = 0;
    *out = NULL;
    if (spawn_check(&request, &res, NULL) != 0 ||
        rules_removal(res.out, res.out_bytes, out, n, &count, NULL) != 0)
        count = 0;
    return count;
}

static void remove_rules(struct exec_ctx *ctx, const char *save, const char *restore)
{
    cleanup_free char *input = NULL;
    size_t n = 0;
    size_t count = find_rules(save, &input, &n);
    if (!input)
        return;
    exec_say(ctx, "reset", -1, "%s %zu chains and rules of Kubernetes and Flannel (%s)",
             ctx->dry_run ? "would remove" : "removing", count, restore);
    if (ctx->dry_run)
        return;
    struct err err = {0};
    const char *const argv[] = {restore, "--noflush", NULL};
    const struct spawn_request request = {
        .program = restore, .argv = argv, .input = input, .input_bytes = n, .timeout_ms = SHORT_MS};
    if (spawn_do(&request, &err) != 0)
        exec_say(ctx, "reset", -1, "%s", err.text);
}

/* The tables of nftables ("FAMILY NAME") that kube-proxy and the pod network make where they are told not to
 * use iptables, and that of the NetworkPolicy controller. */
static json_t *our_tables(struct exec_ctx *ctx)
{
    const char *const names[] = {"ip kube-proxy", "ip6 kube-proxy", cni_builtin.nft_tables[0],
                                 cni_builtin.nft_tables[1], "inet kube-network-policies"};
    cleanup_free char *text = ask_tool(ctx, TOOL_NFT, (const char *const[]){"", "list", "tables", NULL});
    json_t *found = json_array();
    for (size_t i = 0; text && i < COUNT_OF(names); i++)
        if (strstr(text, TEXTF("table %s\n", names[i])))
            json_array_append_new(found, json_string(names[i]));
    return found;
}

static void remove_table(struct exec_ctx *ctx, const char *table)
{
    char *family = TEXTF("%s", table);
    const char *name = text_split(family, ' ');
    attempt_tool(ctx, TOOL_NFT, (const char *const[]){"", "delete", "table", family, name, NULL});
}

static void remove_file(struct exec_ctx *ctx, const char *path)
{
    if (!files_lexists(ctx, path))
        return;
    if (ctx->dry_run)
        exec_say(ctx, "reset", -1, "would remove %s", path);
    else
        unlink(exec_at(ctx, path));
}

/* Other networks' files in there are not kpeer's to take. */
static json_t *our_cni_files(const struct exec_ctx *ctx)
{
    cleanup_dir DIR *d = opendir(exec_at(ctx, CNI_FOLDER));
    json_t *found = json_array();
    for (struct dirent *e; d && (e = readdir(d)) != NULL;)
        if (strstr(e->d_name, cni_builtin.id) || strstr(e->d_name, "kpeer"))
            json_array_append_new(found, json_sprintf(CNI_FOLDER "/%s", e->d_name));
    return found;
}

static void remove_files(struct exec_ctx *ctx, bool etcd_is_ours)
{
    remove_each(ctx, our_cni_files(ctx), remove_file);
    for (size_t i = 0; i < COUNT_OF(config_files); i++)
        remove_file(ctx, config_files[i]);
    set_aside_remove_all(ctx);
    directories_clear(ctx, DIRECTORIES_NODE);
    if (etcd_is_ours)
        directories_clear(ctx, DIRECTORIES_ETCD);
    if (ctx->dry_run)
        return;
    kubelet_hooks_remove_scope_order(ctx);
    original_remove_unit(ctx);
    maintenance_forget(ctx);
    aside_remove_all(ctx);
    renewal_end(ctx);
    files_private_sweep(ctx);
    host_tidy_volumes(ctx);
    (void)kubeconfigs_forget(ctx->cfg->state_dir, NULL);
}

struct left {
    char names[LEFT_BYTES];
};

static void add_left(struct left *left, const char *what)
{
    size_t n = strlen(left->names);
    if (n + strlen(what) + 3 <= sizeof left->names) /* the first few are enough to act upon */
        snprintf(left->names + n, sizeof left->names - n, "%s%s", n ? ", " : "", what);
}

/* Takes `names`, as remove_each does. */
static void add_each_left(struct left *left, json_t *names)
{
    json_each (name, names)
        add_left(left, json_string_value(name));
    json_decref(names);
}

static void look_for_rules(const char *save, const char *name, struct left *left)
{
    cleanup_free char *input = NULL;
    size_t n = 0;
    if (find_rules(save, &input, &n) > 0)
        add_left(left, name);
}

static int check_clean(struct exec_ctx *ctx, bool etcd_is_ours, struct err *err)
{
    static const char *const must_be_gone[] = {KUBE_CA_CERT,
                                               KUBE_CA_KEY,
                                               "/var/lib/cni",
                                               "/run/flannel",
                                               "/etc/kubernetes/tmp",
                                               "/etc/kubernetes/manifests/kube-apiserver.yaml",
                                               "/etc/kubernetes/manifests/etcd.yaml"};
    struct left left = {""};
    if (etcd_is_ours && !stop_control_plane(ctx))
        add_left(&left, "processes of the control plane");
    for (size_t i = 0; i < COUNT_OF(config_files); i++)
        if (files_lexists(ctx, config_files[i]))
            add_left(&left, config_files[i]);
    for (size_t i = 0; i < COUNT_OF(must_be_gone); i++)
        if (files_lexists(ctx, must_be_gone[i]) && !directories_is_users_ca(ctx, must_be_gone[i]))
            add_left(&left, must_be_gone[i]);
    if (etcd_is_ours && files_lexists(ctx, "/var/lib/etcd/member"))
        add_left(&left, "/var/lib/etcd/member");
    add_each_left(&left, our_cni_files(ctx));
    add_each_left(&left, our_links(ctx));
    look_for_rules(exec_tool(ctx, TOOL_IPTABLES_SAVE), "packet filter rules", &left);
    look_for_rules("ip6tables-save", "IPv6 packet filter rules", &left);
    add_each_left(&left, our_tables(ctx));
    if (!left.names[0])
        return 0;
    err_set(err, KPEER_EIO, "the reset is incomplete; remaining: %s", left.names);
    return err_hint(err, "remove them by hand, or restart the host, then: `sudo kpeer leave`");
}

/* A CA that was made here and founded nothing: half of one is in the way of the next founding, a whole one in
 * that of a join. */
static int remove_unused_ca(struct exec_ctx *ctx, struct err *err)
{
    static const char *const files[] = {KUBE_CA_CERT, KUBE_CA_KEY};
    int rc = 0;
    for (size_t i = 0; i < COUNT_OF(files) && rc == 0; i++) {
        const char *path = exec_at(ctx, files[i]);
        if (journal_owns(ctx->journal, path))
            rc = journal_remove_file(ctx->journal, path, err);
    }
    return rc;
}

int kube_reset(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    (void)result;
    const struct journal_state *s = ctx->journal ? journal_state(ctx->journal) : NULL;
    /* A cluster that others made on this host is theirs, and `leave` must not end it. */
    bool is_adopted = exec_is_adopted(ctx);
    if (is_adopted && !step->force)
        return err_set(err, KPEER_EREFUSED,
                       "this host is adopted: only `kpeer leave --remove-node` resets it");
    if (s && !s->init_begun && !s->join_begun && !is_adopted) {
        exec_say(ctx, "", -1, "kpeer created no cluster on this host: there is nothing to reset");
        return remove_unused_ca(ctx, err);
    }
    backup_store_leave(ctx);
    /* Somebody else's etcd may live in the same folder: ours is what a control plane here kept there. */
    bool etcd_is_ours = files_lexists(ctx, "/etc/kubernetes/manifests/etcd.yaml") || (s && s->init_begun);
    /* With admin.conf, kubeadm removes the etcd member of this name from the live cluster. */
    if (step->role != STEP_ROLE_MASTER || !original_has_etcd_address(ctx))
        remove_file(ctx, KUBE_ADMIN);
    directories_detach_pods(ctx);
    /* To remove a pod, Cilium's plugin needs its agent, and Calico's needs the API server. Both run on the
     * host's network, and kubeadm removes pods in any order. */
    if (!cni_of(ctx)->managed) {
        (void)exec_systemctl(ctx, "stop", "kubelet", NULL);
        sandboxes_remove_networked(ctx);
    }
    unsigned placeholders = leftovers_protect(ctx);
    int rc = run_kubeadm_reset(ctx, etcd_is_ours, err);
    if (rc != 0) {
        leftovers_restore(ctx, placeholders);
        return rc;
    }
    (void)exec_systemctl(ctx, "stop", "kubelet", NULL);
    remove_pods(ctx);
    if (etcd_is_ours && !ctx->dry_run)
        (void)stop_control_plane(ctx); /* etcd would write its files again */
    remove_each(ctx, our_links(ctx), remove_link);
    remove_namespaces(ctx);
    if (!ctx->dry_run)
        members_only_forget(ctx);
    remove_rules(ctx, exec_tool(ctx, TOOL_IPTABLES_SAVE), exec_tool(ctx, TOOL_IPTABLES_RESTORE));
    remove_rules(ctx, "ip6tables-save", "ip6tables-restore");
    remove_each(ctx, our_tables(ctx), remove_table);
    remove_routes(ctx);           /* late: a Flannel that is just ending may still have made one */
    directories_detach_pods(ctx); /* a kubelet that was just ending may have put one back */
    remove_files(ctx, etcd_is_ours);
    custom_forget(ctx);
    drift_forget_files(ctx);
    loaded_forget(ctx);
    images_note_lacking(ctx, NULL);
    leftovers_restore(ctx, placeholders);
    if (ctx->dry_run)
        return 0;
    (void)unlink(PROGRAMS_RECORD(ctx));
    (void)unlink(SALVAGE_LIST(ctx));
    rc = check_clean(ctx, etcd_is_ours, err);
    if (rc == 0)
        cni_forget(ctx);
    if (rc == 0 && is_adopted)
        rc = exec_end_adoption(ctx, err);
    return rc == 0 ? exec_sync(ctx, err) : rc;
}
