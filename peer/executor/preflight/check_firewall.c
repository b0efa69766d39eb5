/* A firewall that is shut, opened for what Kubernetes and kpeer need through the program that manages it. */
#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/network/cni.h"
#include "peer/executor/preflight/check.h"
#include "peer/executor/preflight/firewall_rules.h"
#include "peer/executor/preflight/parse_firewall.h"
#include "peer/executor/system/mend.h"
#include "protocol/base/mem.h"

#define UFW         "ufw "
#define FIREWALLD   "firewalld "
#define RULE_MAX    64
#define COMMAND_MAX (RULE_MAX + 56)

struct rules {
    char words[24][RULE_MAX]; /* as the firewall's program takes them */
    size_t count;
};

enum firewall { FIREWALL_UNMANAGED, FIREWALL_UFW, FIREWALL_FIREWALLD };

static void add_rule(struct rules *r, const char *before, const struct firewall_need *n, char dash)
{
    if (n->from == n->to)
        snprintf(r->words[r->count++], RULE_MAX, "%s%u/%s", before, n->from, n->protocol);
    else
        snprintf(r->words[r->count++], RULE_MAX, "%s%u%c%u/%s", before, n->from, dash, n->to, n->protocol);
}

static void ufw_rules(const struct check_run *s, struct rules *r)
{
    struct firewall_need all[FIREWALL_NEEDS_MAX];
    size_t count = firewall_needs(s, all);

    for (size_t i = 0; i < count; i++)
        add_rule(r, "allow ", &all[i], ':');
    for (const char *const *link = cni_of(s->ctx)->links; *link; link++) {
        snprintf(r->words[r->count++], RULE_MAX, "allow in on %s", *link);
        snprintf(r->words[r->count++], RULE_MAX, "route allow in on %s", *link);
        snprintf(r->words[r->count++], RULE_MAX, "route allow out on %s", *link);
    }
}

static void firewalld_rules(const struct check_run *s, struct rules *r)
{
    struct firewall_need all[FIREWALL_NEEDS_MAX];
    size_t count = firewall_needs(s, all);

    for (size_t i = 0; i < count; i++)
        add_rule(r, "port=", &all[i], '-');
    for (const char *const *link = cni_of(s->ctx)->links; *link; link++)
        snprintf(r->words[r->count++], RULE_MAX, "interface=%s", *link);
}

/* The words of a rule as arguments; `copy` holds them. */
static void split_words(char *copy, const char **argv, size_t max)
{
    size_t n = 0;
    char *state;

    for (char *word = strtok_r(copy, " ", &state); word && n < max; word = strtok_r(NULL, " ", &state))
        argv[n++] = word;
}

static int ufw_run(struct exec_ctx *ctx, const char *words, struct err *err)
{
    const char *argv[12] = {""};

    split_words(TEXTF("%s", words), argv + 1, COUNT_OF(argv) - 2);
    return mend_do(ctx, TOOL_UFW, argv, err);
}

static int ufw_text(struct exec_ctx *ctx, const char *what, struct spawn_result *res, struct err *err)
{
    const char *const added[] = {"", "show", "added", NULL}, *const status[] = {"", "status", NULL};

    return mend_run(ctx, TOOL_UFW, strcmp(what, "added") == 0 ? added : status, true, res, err);
}

/* Interfaces belong to the zone that trusts them, ports to the zone of the rest. */
static int firewalld_run(struct exec_ctx *ctx, const char *verb, const char *rule, bool permanent,
                         struct err *err)
{
    const char *argv[6] = {""};
    size_t n = 1;

    if (permanent)
        argv[n++] = "--permanent";
    if (strncmp(rule, "interface=", 10) == 0)
        argv[n++] = "--zone=trusted";
    argv[n++] = TEXTF("--%s-%s", verb, rule);
    return mend_do(ctx, TOOL_FIREWALL_CMD, argv, err);
}

static bool firewalld_has(struct exec_ctx *ctx, const char *rule)
{
    return firewalld_run(ctx, "query", rule, false, NULL) == 0 &&
           firewalld_run(ctx, "query", rule, true, NULL) == 0;
}

/* Who keeps packets out, if anybody. */
static enum firewall find_firewall(struct exec_ctx *ctx)
{
    static const char *const state[] = {"", "--state", NULL};
    cleanup_result struct spawn_result ufw = {0}, firewalld = {0};

    if (ufw_text(ctx, "status", &ufw, NULL) == 0 && parse_ufw_active(ufw.out))
        return FIREWALL_UFW;
    return mend_run(ctx, TOOL_FIREWALL_CMD, state, true, &firewalld, NULL) == 0 &&
                   strstr(firewalld.out, "running")
               ? FIREWALL_FIREWALLD
               : FIREWALL_UNMANAGED;
}

/* Only the rules that are not there yet stay. */
static int missing_rules(struct check_run *s, enum firewall who, struct rules *r, struct err *err)
{
    cleanup_result struct spawn_result res = {0};
    size_t kept = 0;
    int code = 0;

    r->count = 0;
    if (who == FIREWALL_UFW) {
        ufw_rules(s, r);
        code = ufw_text(s->ctx, "added", &res, err);
    } else {
        firewalld_rules(s, r);
    }
    for (size_t i = 0; code == 0 && i < r->count; i++) {
        bool has =
            who == FIREWALL_UFW ? parse_ufw_has(res.out, r->words[i]) : firewalld_has(s->ctx, r->words[i]);

        if (!has)
            memmove(r->words[kept++], r->words[i], RULE_MAX);
    }
    r->count = kept;
    return code;
}

/* The command to type for a rule. */
static void write_command(enum firewall who, const char *rule, char out[static COMMAND_MAX])
{
    if (who == FIREWALL_UFW)
        snprintf(out, COMMAND_MAX, "`sudo ufw %s`", rule);
    else
        snprintf(out, COMMAND_MAX, "`sudo firewall-cmd --permanent %s--add-%s`",
                 rule[0] == 'i' ? "--zone=trusted " : "", rule);
}

/* All commands, as many in a finding as it has room for. */
static void tell_rules(struct check_run *s, enum firewall who, const struct rules *r)
{
    const char *name = who == FIREWALL_UFW ? "ufw" : "firewalld";
    char next[sizeof(s->findings->next)] = "", command[COMMAND_MAX];
    size_t used = 0, count = r->count + (who == FIREWALL_FIREWALLD), first = 0;

    for (size_t i = 0; i < count; i++) {
        if (i < r->count)
            write_command(who, r->words[i], command);
        else
            snprintf(command, sizeof(command), "`sudo firewall-cmd --reload`");
        if (used + strlen(command) + 2 >= sizeof(next)) {
            check_tell(s, FINDING_RED, next, "%s blocks required traffic (%s)", name, r->words[first]);
            used = 0;
            first = i < r->count ? i : first;
        }
        used += (size_t)snprintf(next + used, sizeof(next) - used, "%s%s", used ? "; " : "", command);
    }
    check_tell(s, FINDING_RED, next, "%s blocks required traffic (%s)", name, r->words[first]);
}

static void look_managed(struct check_run *s, enum firewall who)
{
    const char *name = who == FIREWALL_UFW ? "ufw" : "firewalld";
    struct rules r;
    struct err e = {0};

    if (missing_rules(s, who, &r, &e)) {
        check_tell(s, FINDING_WARN,
                   who == FIREWALL_UFW ? "check its output: `sudo ufw show added`"
                                       : "check its output: `sudo firewall-cmd --list-all-zones`",
                   "%s does not report its rules: %.60s", name, e.text);
    } else if (r.count == 0) {
        check_tell(s, FINDING_GREEN, "", "%s allows the required traffic", name);
    } else if (s->ctx->cfg->tell_firewall) {
        tell_rules(s, who, &r);
    } else {
        check_tell(s, FINDING_RED, "`sudo kpeer preflight --fix`", "%s blocks required traffic (%s)", name,
                   r.words[0]);
    }
}

static void look_firewall(struct check_run *s)
{
    enum firewall who = find_firewall(s->ctx);

    if (who == FIREWALL_UNMANAGED)
        firewall_look_rules(s, NULL);
    else
        look_managed(s, who);
    /* Other rules apply as well. Oracle's images reject everything before ufw's rules are reached. */
    if (who != FIREWALL_UNMANAGED)
        firewall_look_rules(s, who == FIREWALL_UFW ? "ufw" : "firewalld");
}

static int open_rule(struct exec_ctx *ctx, enum firewall who, const char *rule, struct err *err)
{
    struct journal_deed d = {.kind = DEED_RULE, .before = "absent", .after = "there"};
    int code;

    snprintf(d.name, sizeof(d.name), "%s%s", who == FIREWALL_UFW ? UFW : FIREWALLD, rule);
    code = journal_note_deed(ctx->journal, &d, err);
    if (code || who == FIREWALL_UFW)
        return code ? code : ufw_run(ctx, rule, err);
    code = firewalld_run(ctx, "add", rule, true, err);
    return code ? code : firewalld_run(ctx, "add", rule, false, err);
}

/* firewalld writes a zone's file only when the zone is first changed: then it goes away with the rules. */
static int expect_zones(struct exec_ctx *ctx, struct err *err)
{
    static const char *const files[] = {"public.xml", "public.xml.old", "trusted.xml", "trusted.xml.old"};
    int code = 0;

    for (size_t i = 0; i < COUNT_OF(files) && code == 0; i++) {
        const char *name = TEXTF("/etc/firewalld/zones/%s", files[i]);
        code = journal_expect_file(ctx->journal, exec_at(ctx, name), err);
    }
    return code;
}

static int fix_firewall(struct check_run *s, struct err *err)
{
    enum firewall who = find_firewall(s->ctx);
    struct rules r;
    int code;

    if (s->ctx->cfg->tell_firewall || who == FIREWALL_UNMANAGED)
        return err_set(err, KPEER_EREFUSED, "not changed: run the commands that \"kpeer preflight\" prints");
    code = missing_rules(s, who, &r, err);
    if (code == 0 && who == FIREWALL_FIREWALLD)
        code = expect_zones(s->ctx, err);
    for (size_t i = 0; i < r.count && code == 0; i++)
        code = open_rule(s->ctx, who, r.words[i], err);
    return code;
}

const struct check check_firewall = {
    .name = "firewall",
    .why = "hosts of a cluster must reach each other",
    .mend = "open the required ports (ufw, firewalld)",
    .kubeadm = "Firewalld FirewalldCheck",
    .look = look_firewall,
    .fix = fix_firewall,
};

/* "delete allow 6443/tcp", but "route delete allow in on cni0". */
static int ufw_delete(struct exec_ctx *ctx, const char *rule, struct err *err)
{
    const char *route = text_after(rule, "route ");

    return ufw_run(ctx, route ? TEXTF("route delete %s", route) : TEXTF("delete %s", rule), err);
}

static int undo_ufw(struct exec_ctx *ctx, const char *rule, enum journal_undone *how, struct err *err)
{
    cleanup_result struct spawn_result res = {0};
    int code = ufw_text(ctx, "added", &res, err);

    *how = code == 0 && parse_ufw_has(res.out, rule) ? JOURNAL_BACK : JOURNAL_SAME;
    if (code == KPEER_ENOTFOUND)
        *how = JOURNAL_LEFT; /* ufw was removed since, and its rules with it */
    else if (code == 0 && *how == JOURNAL_BACK)
        code = ufw_delete(ctx, rule, err);
    return code == KPEER_ENOTFOUND ? 0 : code;
}

static int undo_firewalld(struct exec_ctx *ctx, const char *rule, enum journal_undone *how, struct err *err)
{
    const char *const state[] = {"", "--state", NULL};
    bool runs = mend_do(ctx, TOOL_FIREWALL_CMD, state, NULL) == 0;
    bool now = firewalld_run(ctx, "query", rule, false, NULL) == 0;
    bool later = firewalld_run(ctx, "query", rule, true, NULL) == 0;
    int code = later ? firewalld_run(ctx, "remove", rule, true, err) : 0;

    if (code == 0 && now)
        code = firewalld_run(ctx, "remove", rule, false, err);
    *how = !runs ? JOURNAL_LEFT : now || later ? JOURNAL_BACK : JOURNAL_SAME;
    return code;
}

int check_undo_rule(void *ctx, const struct journal_deed *d, enum journal_undone *how, struct err *err)
{
    if (strncmp(d->name, UFW, sizeof(UFW) - 1) == 0)
        return undo_ufw(ctx, d->name + sizeof(UFW) - 1, how, err);
    return undo_firewalld(ctx, d->name + sizeof(FIREWALLD) - 1, how, err);
}
