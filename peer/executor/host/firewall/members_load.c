#include "peer/executor/host/firewall/members_load.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/base/system/mend.h"
#include "peer/executor/base/system/unit.h"
#include "peer/executor/host/firewall/exposure.h"
#include "peer/executor/host/firewall/firewall_rules.h"
#include "peer/executor/host/firewall/input_copy.h"
#include "peer/executor/host/firewall/members_rules.h"
#include "peer/executor/host/firewall/nftables.h"
#include "peer/executor/host/firewall/parse_firewall.h"
#include "peer/executor/host/firewall/saved_rules.h"
#include "protocol/base/mem.h"

#define CHAIN_PREFIX "KPEER-"
#define LOAD(program, file)                                                                                  \
    "ExecStartPre=-/bin/sh -c '" program " -w -t mangle -C INPUT -j KPEER-INPUT 2>/dev/null || " program     \
    "-restore -w --noflush " file "'\n"
#define UNIT                                                                                                 \
    "# Written by kpeer: only members reach etcd, the kubelet and the pod tunnel.\n[Service]\n" LOAD(        \
        "iptables", KUBE_MEMBERS_RULES) LOAD("ip6tables", KUBE_MEMBERS_RULES6)

enum { RUN_MS = 20000, FILE_MODE = 0644 };

static char *read_kernel(const struct members_rules *r)
{
    const char *save = r->is_ipv6 ? "ip6tables-save" : exec_tool(r->ctx, TOOL_IPTABLES_SAVE);

    return exec_output(r->ctx, (const char *const[]){save, "-t", "mangle", NULL}, RUN_MS, false);
}

/* The copy of the user's rules accepts packets, which then skip the rest of PREROUTING. */
static bool is_last_in_prerouting(const char *live)
{
    bool is_last = false;

    for (struct text_lines l = {.rest = live}; text_next_line(&l);)
        if (text_after(l.line, "-A PREROUTING "))
            is_last = strcmp(l.line, "-A PREROUTING -j KPEER-PREROUTING") == 0;
    return is_last;
}

static bool is_loaded(const char *live, const char *hash)
{
    return live && strstr(live, hash) && saved_rules_has(live, "-A INPUT -j KPEER-INPUT") &&
           saved_rules_has(live, "-A FORWARD -j KPEER-FORWARD") && is_last_in_prerouting(live);
}

/* Naming a chain empties it. `kept` declares the chains that stay. */
static void print_removal(FILE *out, const char *live, const char *kept)
{
    struct parse_jump jump;

    for (struct text_lines l = {.rest = live}; text_next_line(&l);) {
        if (text_after(l.line, ":" CHAIN_PREFIX))
            (void)fprintf(out, "%s\n", l.line);
        else if (parse_jump(l.line, &jump) && text_after(jump.target, CHAIN_PREFIX) &&
                 !text_after(jump.chain, CHAIN_PREFIX))
            (void)fprintf(out, "-D %s\n", l.line + strlen("-A "));
    }
    for (struct text_lines l = {.rest = live}; text_next_line(&l);) {
        (void)text_split(l.line, ' ');
        if (text_after(l.line, ":" CHAIN_PREFIX) && !strstr(kept, TEXTF("%s ", l.line)))
            (void)fprintf(out, "-X %s\n", l.line + 1);
    }
}

/* Replaces kpeer's chains in `live` by those of `rules`, in one transaction. Empty rules remove them. */
static int replace_chains(const struct members_rules *r, const char *live, const char *rules, struct err *err)
{
    const char *program = r->is_ipv6 ? "ip6tables-restore" : exec_tool(r->ctx, TOOL_IPTABLES_RESTORE);
    const char *const argv[] = {program, "-w", "--noflush", NULL};
    cleanup_free char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);

    if (!out)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    (void)fprintf(out, "*mangle\n");
    print_removal(out, live, rules);
    (void)fprintf(out, "%s%sCOMMIT\n", rules, rules[0] ? MEMBERS_RULES_JUMPS : "");
    if (fclose(out) != 0)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    const struct spawn_request request = {
        .program = program, .argv = argv, .input = text, .input_bytes = size, .timeout_ms = RUN_MS};
    return spawn_do(&request, err);
}

static int load_kernel(const struct members_rules *r, bool *has_changed, struct err *err)
{
    char hash[MEMBERS_RULES_HASH_BYTES];
    cleanup_free char *live = read_kernel(r);
    cleanup_free char *rules = members_rules_render(r, hash);

    if (!rules)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    if (is_loaded(live, hash))
        return 0;
    *has_changed = true;
    return replace_chains(r, live, rules, err);
}

static const char *boot_file(const struct members_rules *r)
{
    return r->is_ipv6 ? KUBE_MEMBERS_RULES6 : KUBE_MEMBERS_RULES;
}

/* The file has no copy of the user's rules: they may have changed by the next boot, or name an ipset that
 * does not exist yet. The agent makes the copy when it starts. */
static int write_boot_file(struct exec_ctx *ctx, struct members_rules r, struct err *err)
{
    char hash[MEMBERS_RULES_HASH_BYTES];
    char *text = NULL;

    if (r.node_ports == MEMBERS_NODE_PORTS_COPIED)
        r.node_ports = MEMBERS_NODE_PORTS_NETWORK;
    cleanup_free char *rules = members_rules_render(&r, hash);
    if (!rules || asprintf(&text, "*mangle\n%s" MEMBERS_RULES_JUMPS "COMMIT\n", rules) < 0)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    cleanup_free char *present = files_text(ctx, boot_file(&r));
    int code =
        present && strcmp(present, text) == 0 ? 0 : files_put(ctx, boot_file(&r), text, FILE_MODE, err);
    free(text);
    return code;
}

/* Without a copy, Services are closed outside the cluster's private network. `why` gets the reason. */
static int load_ipv4(struct exec_ctx *ctx, const struct exposure_facts *facts, bool *has_copied,
                     struct err *why, struct err *err)
{
    struct members_rules r = {.ctx = ctx, .state = facts->state};
    cleanup_scope struct input_scope scope = {0};
    bool has_changed = false;
    int code = 0;

    input_scope_init(&scope, facts->state);
    if (input_copy_can_drop(facts->iptables))
        r.iptables = facts->iptables;
    if (nftables_has_firewalld(facts->chains))
        code = nftables_copy_firewalld(ctx, facts->chains, &scope, has_copied, why);
    else
        code = nftables_remove_copy(ctx, facts->chains, why);
    if (facts->has_copy) {
        r.node_ports = MEMBERS_NODE_PORTS_COPIED;
        code = code ? code : load_kernel(&r, r.iptables ? has_copied : &has_changed, why);
        if (code != 0)
            r.node_ports = MEMBERS_NODE_PORTS_NETWORK;
    }
    code = r.node_ports == MEMBERS_NODE_PORTS_COPIED ? 0 : load_kernel(&r, &has_changed, err);
    return code ? code : write_boot_file(ctx, r, err);
}

/* The kubelet also listens on IPv6. */
static int load_ipv6(struct exec_ctx *ctx, const json_t *state, struct err *err)
{
    const struct members_rules r = {.ctx = ctx, .state = state, .is_ipv6 = true};
    cleanup_free char *addresses = files_text(ctx, "/proc/net/if_inet6");
    bool has_changed = false;

    if (!addresses || (!addresses[0] && !files_lexists(ctx, KUBE_MEMBERS_RULES6)))
        return 0;
    int code = load_kernel(&r, &has_changed, err);
    return code ? code : write_boot_file(ctx, r, err);
}

static int unload_family(struct exec_ctx *ctx, bool is_ipv6, struct err *err)
{
    const struct members_rules r = {.ctx = ctx, .is_ipv6 = is_ipv6};
    cleanup_free char *live = read_kernel(&r);
    int code = live && strstr(live, "\n:" CHAIN_PREFIX) ? replace_chains(&r, live, "", err) : 0;

    return code ? code : file_remove(boot_file(&r), err);
}

static int unload_rules(struct exec_ctx *ctx, const json_t *chains, struct err *err)
{
    int code = saved_rules_remove_chains(ctx, err);

    code = code ? code : nftables_remove_copy(ctx, chains, err);
    code = code ? code : unload_family(ctx, false, err);
    return code ? code : unload_family(ctx, true, err);
}

static int update_unit(struct exec_ctx *ctx, bool is_on, struct err *err)
{
    if (files_lexists(ctx, KUBE_MEMBERS_UNIT) == is_on)
        return 0;
    int code =
        is_on ? files_put(ctx, KUBE_MEMBERS_UNIT, UNIT, FILE_MODE, err) : file_remove(KUBE_MEMBERS_UNIT, err);
    return code || !unit_systemd(ctx) ? code : exec_systemctl(ctx, "daemon-reload", NULL, err);
}

/* With members_only: false, rules that the user has saved elsewhere can come back at any time. */
static bool may_have_rules(const struct exec_ctx *ctx)
{
    return files_lexists(ctx, KUBE_MEMBERS_RULES) || files_lexists(ctx, KUBE_MEMBERS_UNIT) ||
           ctx->cfg->members_only == POLICY_SETTING_OFF;
}

int members_load(struct exec_ctx *ctx, json_t *state, bool is_on, bool *has_copied, struct err *err)
{
    bool is_needed = is_on || files_lexists(ctx, KUBE_KUBELET) || may_have_rules(ctx);
    cleanup_free char *iptables =
        is_needed ? mend_ask(ctx, TOOL_IPTABLES_SAVE, FIREWALL_ARGV("-t filter")) : NULL;
    json_auto_t *chains = is_needed ? nftables_list_chains(ctx) : NULL;
    bool is_filtered = input_copy_can_drop(iptables) || nftables_has_firewalld(chains);
    const struct exposure_facts facts = {.state = state,
                                         .iptables = iptables,
                                         .chains = chains,
                                         .is_closed = is_on,
                                         .has_copy = is_on && is_filtered};
    struct err why = {0};
    int code = 0;

    json_object_set_new(state, "filtered", json_boolean(is_filtered));
    json_object_set_new(state, "exposure", exposure_describe(ctx, &facts));
    if (is_on) {
        code = load_ipv4(ctx, &facts, has_copied, &why, err);
        code = code ? code : load_ipv6(ctx, state, err);
    } else if (may_have_rules(ctx)) {
        code = unload_rules(ctx, chains, err);
    }
    json_object_set_new(state, "copy_error", json_string(facts.has_copy ? why.text : ""));
    return code ? code : update_unit(ctx, is_on, err);
}
