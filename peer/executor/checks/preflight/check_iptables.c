/* Whether the kernel accepts the rules that kube-proxy, Flannel and the CNI plugins write. */
#include <arpa/inet.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_acct.h>
#include <linux/netlink.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/checks/preflight/check.h"
#include "peer/executor/checks/preflight/probe.h"
#include "protocol/base/hint.h"
#include "protocol/base/kubernetes.h"
#include "protocol/base/mem.h"

#define COUNTER      "kpeer00" /* with its NUL a multiple of four bytes, so netlink needs no padding */
#define NFACCT_MINOR 31        /* the first kube-proxy with such counters */
#define RULES_BYTES  2048

/* Required ones come first. */
static const struct feature {
    const char *module, *table, *rule;
    const char *only_for; /* NULL: no Service works without it */
} features[] = {
    {"xt_comment", "filter", "FORWARD -m comment --comment kpeer -j ACCEPT", NULL},
    {"xt_conntrack", "filter", "FORWARD -m conntrack --ctstate INVALID -j DROP", NULL},
    {"xt_tcpudp", "filter", "FORWARD -p udp -m udp --dport 53 -j ACCEPT", NULL},
    {"ipt_REJECT", "filter", "FORWARD -p tcp -m tcp --dport 80 -j REJECT", NULL},
    {"xt_nat", "nat", "PREROUTING -p tcp -j DNAT --to-destination 192.0.2.1:80", NULL},
    {"xt_MASQUERADE", "nat", "POSTROUTING -j MASQUERADE", NULL},
    {"xt_mark", "nat", "POSTROUTING -m mark ! --mark 0x4000/0x4000 -j MARK --or-mark 0x4000", NULL},
    {"xt_addrtype", "nat", "PREROUTING -m addrtype --dst-type LOCAL -j RETURN", NULL},
    {"xt_statistic", "nat", "PREROUTING -m statistic --mode random --probability 0.5 -j RETURN", NULL},
    {"xt_nfacct", "filter", "FORWARD -m nfacct --nfacct-name " COUNTER " -j DROP", NULL},
    {"xt_recent", "nat", "PREROUTING -m recent --name kpeer --set -j RETURN",
     "Services with sessionAffinity"},
    {"xt_multiport", "nat", "PREROUTING -p tcp -m multiport --dports 80,443 -j RETURN",
     "pods with a hostPort"},
};
#define NO_TABLES COUNT_OF(features) /* as probe_result.item: no rule at all is accepted */

struct backend {
    const char *iptables, *restore;
    bool uses_nfacct;
};

/* kube-proxy writes nfacct rules only if it can create a counter. */
static bool create_counter(void)
{
    const struct {
        struct nlmsghdr header;
        struct nfgenmsg family;
        struct nlattr attribute;
        char name[sizeof(COUNTER)];
    } request = {{.nlmsg_len = sizeof(request),
                  .nlmsg_type = NFNL_SUBSYS_ACCT << 8 | NFNL_MSG_ACCT_NEW,
                  .nlmsg_flags = NLM_F_REQUEST | NLM_F_CREATE | NLM_F_ACK},
                 {.nfgen_family = AF_UNSPEC},
                 {.nla_len = sizeof(struct nlattr) + sizeof(COUNTER), .nla_type = NFACCT_NAME},
                 COUNTER};
    struct {
        struct nlmsghdr header;
        struct nlmsgerr status;
    } reply = {0};
    cleanup_fd int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_NETFILTER);

    return fd >= 0 && send(fd, &request, sizeof(request), 0) > 0 &&
           recv(fd, &reply, sizeof(reply), MSG_DONTWAIT) == (ssize_t)sizeof(reply) && reply.status.error == 0;
}

/* Loads the rules of features[from] up to features[to - 1]. */
static bool load_rules(const char *restore, size_t from, size_t to, bool has_counter,
                       struct probe_result *out)
{
    static const char *const tables[] = {"filter", "nat"};
    char text[RULES_BYTES] = "";

    for (size_t t = 0; t < COUNT_OF(tables); t++) {
        text_append(text, sizeof(text), "", "*%s\n", tables[t]);
        for (size_t i = from; i < to; i++)
            if (strcmp(features[i].table, tables[t]) == 0 &&
                (has_counter || !strstr(features[i].rule, COUNTER)))
                text_append(text, sizeof(text), "", "-A %s\n", features[i].rule);
        text_append(text, sizeof(text), "", "COMMIT\n");
    }
    return probe_program((const char *const[]){restore, "--noflush", NULL}, text, out);
}

/* All rules at once; one at a time only to find the one that is rejected. */
static void try_rules(const struct exec_ctx *ctx, const void *arg, struct probe_result *out)
{
    const struct backend *backend = arg;
    const char *const chain[] = {backend->iptables, "-w", "-t", "nat", "-N", "KPEER-PROBE", NULL};
    bool has_counter = backend->uses_nfacct && create_counter();

    (void)ctx;
    out->item = NO_TABLES;
    if (!probe_program(chain, NULL, out) || load_rules(backend->restore, 0, NO_TABLES, has_counter, out) ||
        out->outcome != PROBE_FAILS || !load_rules(backend->restore, 0, 0, has_counter, out))
        return;
    for (out->item = 0; out->item < NO_TABLES; out->item++)
        if (!load_rules(backend->restore, out->item, out->item + 1, has_counter, out))
            return;
}

/* kube-proxy uses the backend in which the kubelet has created its chains with the host's iptables. */
static void write_hint(struct check_run *s, bool uses_nfacct, const char *module,
                       char next[static ERR_HINT_BYTES])
{
    const struct backend others[] = {{"iptables-nft", "iptables-nft-restore", uses_nfacct},
                                     {"iptables-legacy", "iptables-legacy-restore", uses_nfacct}};
    struct probe_result result;

    for (size_t i = 0; !module && i < COUNT_OF(others); i++) {
        probe_isolated(s->ctx, CLONE_NEWNET, try_rules, &others[i], &result);
        if (result.outcome == PROBE_WORKS) {
            text_format(next, ERR_HINT_BYTES, "`sudo update-alternatives --set iptables /usr/sbin/%s`",
                        HINT_WORD(others[i].iptables));
            return;
        }
    }
    check_module_hint(s, module ? module : "nf_tables", next);
}

static void look_iptables(struct check_run *s)
{
    const struct kubernetes *rules = kubernetes_of(s->facts->kubernetes_version);
    const struct backend backend = {"iptables", exec_tool(s->ctx, TOOL_IPTABLES_RESTORE),
                                    rules && rules->minor >= NFACCT_MINOR};
    const struct feature *missing;
    struct probe_result result;
    char next[ERR_HINT_BYTES];

    probe_isolated(s->ctx, CLONE_NEWNET, try_rules, &backend, &result);
    if (result.outcome == PROBE_NOT_RUN) {
        check_tell(s, FINDING_GREEN, "", "not tried: %s", result.reason);
        return;
    }
    if (result.outcome == PROBE_WORKS) {
        check_tell(s, FINDING_GREEN, "", "the kernel accepts the rules of kube-proxy and the pod network");
        return;
    }
    missing = result.item < NO_TABLES ? &features[result.item] : NULL;
    write_hint(s, backend.uses_nfacct, missing ? missing->module : NULL, next);
    if (!missing)
        check_tell_red(s, s->installs_modules, next, "iptables does not work: %s", result.reason);
    else if (missing->only_for)
        check_tell(s, FINDING_WARN, next, "%s will not work without %s: %s", missing->only_for,
                   missing->module, result.reason);
    else
        check_tell_red(s, s->installs_modules, next, "a rule that needs %s is rejected: %s", missing->module,
                       result.reason);
}

const struct check check_iptables = {
    .name = "iptables",
    .why = "Services and the pod network depend on such rules",
    .look = look_iptables,
};
