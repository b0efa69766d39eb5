/* What an earlier cluster left on this host, and other files that kubeadm refuses. No hint loses data, even
 * if the files turn out to be in use. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/checks/preflight/check.h"
#include "peer/executor/checks/preflight/holder.h"
#include "peer/executor/base/system/look.h"
#include "peer/executor/base/formats/parse.h"
#include "peer/executor/host/adoption/facts.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/host/kubeadm/leftovers.h"
#include "peer/executor/host/node/foreign.h"
#include "peer/executor/host/node/original.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define ADMIN_CONF "/etc/kubernetes/admin.conf"
#define ETCD_PORT  2379

#define MOVE_ETCD_DATA "`sudo sh -c 'mv --backup=t " LEFTOVERS_ETCD "/* /var/backups/'`"

/* Appends a command to a hint. One that does not fit is printed by the next check. */
__attribute__((format(printf, 2, 3))) static void add_step(char next[static ERR_HINT_BYTES], const char *fmt,
                                                           ...)
{
    char step[ERR_HINT_BYTES];
    size_t used = strlen(next);
    const char *separator = next[used - 1] == ' ' ? "" : "; ";
    va_list ap;

    va_start(ap, fmt);
    text_vformat(step, sizeof(step), fmt, ap);
    va_end(ap);
    if (snprintf(next + used, ERR_HINT_BYTES - used, "%s%s", separator, step) >= (int)(ERR_HINT_BYTES - used))
        next[used] = '\0';
}

/* A file that only kubeadm init or join writes. */
static bool find_kubeadm_file(const struct exec_ctx *ctx, char *out, size_t out_bytes)
{
    static const char *const files[] = {
        "/etc/kubernetes/kubelet.conf", "/etc/kubernetes/bootstrap-kubelet.conf",
        "/etc/kubernetes/controller-manager.conf", "/etc/kubernetes/scheduler.conf"};
    char name[64];

    if (files_find_entry(ctx, LEFTOVERS_MANIFESTS, leftovers_is_control_plane, name, sizeof(name))) {
        snprintf(out, out_bytes, LEFTOVERS_MANIFESTS "/%s", name);
        return true;
    }
    for (size_t i = 0; i < COUNT_OF(files); i++)
        if (files_lexists(ctx, files[i]))
            return mem_copy_text(out, out_bytes, files[i]) == 0;
    return false;
}

static bool has_link(const struct exec_ctx *ctx, const char *name)
{
    return files_exists(ctx, TEXTF("/sys/class/net/%s", name));
}

/* The interfaces that exist: " cni0 flannel.1". */
static void find_links(const struct exec_ctx *ctx, char *out, size_t out_bytes)
{
    /* Interfaces that kubeadm reset leaves. Two tunnels cannot have one port, so Cilium's keeps Flannel's
     * from starting; kube-ipvs0 has the addresses of services. Another pod network may use all but Flannel's.
     */
    const char *const links[] = {CNI_BRIDGE, cni_builtin.tunnel_link, "cilium_vxlan", "kube-ipvs0"};

    out[0] = '\0';
    for (size_t i = 0; i < COUNT_OF(links); i++)
        if (has_link(ctx, links[i]) && (cni_of(ctx)->managed || links[i] == cni_builtin.tunnel_link))
            text_append(out, out_bytes, "", " %s", links[i]);
}

static bool is_visible(const char *name)
{
    return name[0] != '.';
}

static bool is_users_manifest(const char *name)
{
    return is_visible(name) && !leftovers_is_control_plane(name);
}

/* kubeadm reset empties the directories of etcd and of static pods, whoever wrote to them. */
static void add_reset(const struct exec_ctx *ctx, char next[static ERR_HINT_BYTES])
{
    char name[64];
    bool has_data = files_find_entry(ctx, LEFTOVERS_ETCD, leftovers_is_data, name, sizeof(name));

    if (has_data || files_find_entry(ctx, LEFTOVERS_MANIFESTS, is_users_manifest, name, sizeof(name)))
        add_step(next, "`sudo tar cf /root/k8s-$(date +%%s).tar /etc/kubernetes%s && sudo kubeadm reset`",
                 has_data ? " " LEFTOVERS_ETCD : "");
    else
        add_step(next, "`sudo kubeadm reset`");
}

/* The first remnant of a cluster, and the commands that remove them all. */
static bool find_remains(const struct exec_ctx *ctx, char *what, size_t what_bytes,
                         char next[static ERR_HINT_BYTES])
{
    bool has_file = find_kubeadm_file(ctx, what, what_bytes),
         has_cni = files_exists(ctx, cni_builtin.config_file);
    char names[64];

    find_links(ctx, names, sizeof(names));
    if (!has_file && !has_cni && !names[0])
        return false;
    if (!has_file)
        snprintf(what, what_bytes, "%s%s", has_cni ? cni_builtin.config_file : "the interface",
                 has_cni ? "" : names);
    /* A worker that leaves does its cluster no harm; a control plane may be the only one. */
    text_format(next, ERR_HINT_BYTES, "%s: ",
                strstr(what, "kubelet.conf") ? "if this host should leave its former cluster"
                                             : "if that cluster is gone");
    if (has_file)
        add_reset(ctx, next);
    if (has_cni)
        add_step(next, "`sudo rm %s`", HINT_WORD(cni_builtin.config_file));
    if (names[0])
        add_step(next, "`for i in%s; do sudo ip link delete $i; done`", HINT_SYNTAX(names));
    if (host_has_pod_routes(ctx))
        add_step(next, "`sudo ip route flush root %s`", HINT_WORD(ctx->cfg->pod_cidr));
    return true;
}

/* The default networks of nerdctl, CRI-O and Podman use the same bridge name. */
static bool report_network_in_use(struct check_run *s)
{
    char name[96];

    if (find_kubeadm_file(s->ctx, name, sizeof(name)))
        return false;
    if (files_exists(s->ctx, cni_builtin.config_file) || has_link(s->ctx, cni_builtin.tunnel_link) ||
        !files_find_entry(s->ctx, "/sys/class/net/cni0/brif", is_visible, name, sizeof(name)))
        return false;
    check_tell(s, FINDING_RED, "use another host, or move the containers to a bridge with another name",
               "the bridge cni0, whose name %s needs, is in use by %.20s", cni_builtin.name, name);
    return true;
}

static void report_running_etcd(struct check_run *s, const char *tcp, const char *data)
{
    struct check check = check_leftovers;
    char holder[24];
    char stop[ERR_HINT_BYTES];
    pid_t pid = look_socket_holder(s->ctx, parse_tcp_inode(tcp, ETCD_PORT), holder, sizeof holder);

    holder_advise_stop(s->ctx, pid, holder, stop);
    check.why = "a master needs that port and that directory";
    s->check = &check;
    check_tell(s, FINDING_RED,
               TEXTF("to keep it, add another host as the master; otherwise %s; then move its data: %s", stop,
                     MOVE_ETCD_DATA),
               "this host runs its own etcd on TCP %d, with data in " LEFTOVERS_ETCD "/%s", ETCD_PORT, data);
    s->check = &check_leftovers;
}

/* Another etcd's data is in the way of a master only. */
static bool report_other_etcd(struct check_run *s)
{
    cleanup_free char *tcp = look_tcp(s->ctx);
    char name[64];

    if (s->role != STEP_ROLE_MASTER ||
        !files_find_entry(s->ctx, LEFTOVERS_ETCD, leftovers_is_data, name, sizeof(name)))
        return false;
    if (parse_tcp_listens(tcp, ETCD_PORT))
        report_running_etcd(s, tcp, name);
    else
        check_tell(s, FINDING_RED,
                   MOVE_ETCD_DATA "  # or make this host a worker: `sudo kpeer up --role worker`",
                   LEFTOVERS_ETCD "/%s is there, where a master keeps its own data", name);
    return true;
}

/* The same check, for a cluster that is in use. kubeadm's names are missing on purpose: a user who ignores
 * DirAvailable--var-lib-etcd for a separate disk has not given up a cluster. */
static const struct check check_foreign = {
    .name = "leftovers",
    .why = "kpeer does not change a host of another cluster",
};

static const struct check check_symptoms = {.name = "leftovers", .why = "its Node cannot work"};

static bool is_of_kubeadm(const struct foreign_cluster *found)
{
    return found->kind == FOREIGN_KUBEADM_MASTER || found->kind == FOREIGN_KUBEADM_WORKER;
}

static void report_symptoms(struct check_run *s)
{
    struct adoption_facts facts;

    if (adoption_read_facts(s->ctx, &facts, NULL) != 0)
        return;
    json_auto_t *symptoms = adoption_find_symptoms(s->ctx, &facts);
    s->check = &check_symptoms;
    json_each (symptom, symptoms)
        check_tell(s, FINDING_RED, jpath_text(symptom, "next"), "%s", jpath_text(symptom, "text"));
}

bool check_report_foreign(struct check_run *s)
{
    if (s->member || s->own_half || check_ignored(s->ctx->cfg, &check_foreign))
        return false;
    struct foreign_cluster found = foreign_find(s->ctx);
    if (found.kind == FOREIGN_NONE)
        return false;
    const char *next = is_of_kubeadm(&found)
                           ? "to let kpeer manage it: `sudo kpeer up --adopt`; or use another host"
                           : "use another host; to remove only kpeer from this one: `sudo kpeer leave`";
    s->check = &check_foreign;
    const char *role = found.kind == FOREIGN_KUBEADM_MASTER ? "a master" : "a node";
    if (found.is_running)
        check_tell(s, FINDING_RED, next, "this host is %s of a running %s cluster", role, found.name);
    else
        check_tell(s, FINDING_RED, next,
                   "this host is %s of a %s cluster, which starts here at the next boot", role, found.name);
    if (is_of_kubeadm(&found))
        report_symptoms(s);
    return true;
}

static void look_leftovers(struct check_run *s)
{
    char what[96], next[ERR_HINT_BYTES];
    bool found = find_remains(s->ctx, what, sizeof(what), next);

    /* Even if the user ignores this check, its hint must not break a cluster. */
    if (found && !s->member && !s->own_half && foreign_find(s->ctx).kind != FOREIGN_NONE) {
        check_tell(s, FINDING_RED, "use another host", "%s belongs to another cluster", what);
        return;
    }
    if (found && s->member) {
        check_tell(s, FINDING_GREEN, "", "this host is a Node of this group's cluster");
    } else if (found && s->own_half) {
        check_tell(s, FINDING_WARN, "nothing: preparing resets it",
                   "%s is left from an unfinished init or join", what);
    } else if (found) {
        if (!report_network_in_use(s))
            check_tell(s, FINDING_RED, next, "%s is there", what);
    } else if (!s->member && !s->own_half && files_lexists(s->ctx, ADMIN_CONF)) {
        /* People copy it to other hosts to use kubectl there. kubeadm reset would delete it. */
        check_tell(s, FINDING_RED, "`sudo mv --backup=t " ADMIN_CONF " /root/`",
                   ADMIN_CONF " is there, a kubeconfig of another cluster");
    } else if (s->member || s->own_half || !report_other_etcd(s)) {
        check_tell(s, FINDING_GREEN, "", "nothing of an earlier cluster is left");
    }
}

const struct check check_leftovers = {
    .name = "leftovers",
    .why = "remains of an old cluster break a new one",
    .kubeadm =
        "DirAvailable--etc-kubernetes-manifests DirAvailable--var-lib-etcd "
        "FileAvailable--etc-kubernetes-kubelet.conf FileAvailable--etc-kubernetes-bootstrap-kubelet.conf "
        "FileAvailable--etc-kubernetes-pki-ca.crt "
        "FileAvailable--etc-kubernetes-manifests-kube-apiserver.yaml "
        "FileAvailable--etc-kubernetes-manifests-kube-controller-manager.yaml "
        "FileAvailable--etc-kubernetes-manifests-kube-scheduler.yaml "
        "FileAvailable--etc-kubernetes-manifests-etcd.yaml",
    .look = look_leftovers,
};
