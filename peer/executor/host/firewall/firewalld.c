/* firewalld's zones, rules and forwarding policy. A rule is the firewall-cmd arguments that add it. */
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/system/mend.h"
#include "peer/executor/base/system/unit.h"
#include "peer/executor/host/firewall/firewall_rules.h"
#include "protocol/base/hint.h"

#define DEED       "firewalld "
#define PERMANENT  "--permanent "
#define POLICY     "/etc/firewalld/policies/kpeer-pods.xml"
#define IPIP_RULE  "rule family=\"ipv4\" destination address=\"%s\" protocol value=\"4\" accept"
#define ZONE_BYTES 100
#define HASH_BYTES 16
#define OFFLINE_MS 60000

/* Returns the output, or NULL after a failure. A stopped firewalld still has its permanent rules. */
static char *run_command(struct exec_ctx *ctx, const char *words)
{
    const char **argv = FIREWALL_ARGV(words);
    struct parse_unit unit = {0};
    if (ctx->cfg->root[0] || unit_read(ctx, "firewalld", &unit, NULL) || unit_runs(&unit))
        return mend_ask(ctx, TOOL_FIREWALL_CMD, argv);
    argv[1] = "firewall-offline-cmd";
    return text_after(words, PERMANENT) ? exec_output(ctx, argv + 1, OFFLINE_MS, false) : NULL;
}

/* Reads --get-active-zones. A zone's source takes precedence over another zone's interface. */
static void find_bound_zone(const char *active, const char *link, const struct address *own, char *zone)
{
    char name[ZONE_BYTES] = "", word[ZONE_BYTES];
    struct network net;
    for (struct text_lines l = {.rest = active}; text_next_line(&l);) {
        const char *at = text_split(l.line, ':');
        if (!at)
            (void)sscanf(l.line, "%99s", name);
        while (at && text_next_word(&at, " ", word, sizeof word)) {
            bool is_source = !network_parse(word, &net, NULL) && network_contains(&net, own);
            if (is_source || strcmp(word, link) == 0)
                memcpy(zone, name, ZONE_BYTES);
            if (is_source)
                return;
        }
    }
}

/* As firewall-cmd prints it. The zone can also have a public interface. */
static void format_rule(const char *prefix, const struct firewall_opening *o,
                        char out[static JOURNAL_DEED_BYTES])
{
    text_format(out, JOURNAL_DEED_BYTES,
                "%s--add-rich-rule=rule family=\"ipv4\" destination address=\"%s\" port port=\"%s\" "
                "protocol=\"%s\" accept",
                prefix, o->destination, FIREWALL_PORTS(o->need, '-'), o->need->protocol);
}

/* `scope` is PERMANENT, or empty for the running firewall. */
static int plan_zone(struct firewall_plan *p, const char *scope, const char *zone,
                     const struct firewall_place *place, struct err *err)
{
    cleanup_free char *all = run_command(p->s->ctx, TEXTF("%s--zone=%s --list-all", scope, zone)),
                      *listing = NULL;
    const char *prefix = TEXTF(DEED "%s--zone=%s ", scope, zone);
    char word[ZONE_BYTES];
    size_t size = 0;
    FILE *out = all ? open_memstream(&listing, &size) : NULL;

    if (!out)
        return err_set(err, KPEER_EIO, "firewall-cmd cannot list the zone %s", zone);
    for (struct text_lines l = {.rest = all}; text_next_line(&l);) {
        for (const char *at = text_after(l.line, "ports:");
             at && text_next_word(&at, " ", word, sizeof word);)
            (void)fprintf(out, "%s--add-port=%s\n", prefix, word);
        if (text_after(l.line, "rule "))
            (void)fprintf(out, "%s--add-rich-rule=%s\n", prefix, l.line);
    }
    (void)fclose(out);
    firewall_plan_place(p, &(struct firewall_syntax){prefix, listing, format_rule, false}, place);
    /* Calico itself admits IP-in-IP from its hosts and drops the rest, but cannot overrule firewalld. */
    network_text(&place->net, word);
    const char *ipip = TEXTF("%s--add-rich-rule=" IPIP_RULE, prefix, word);
    bool has_ipip = listing && strstr(listing, ipip);
    if (jpath_is(p->state, "plugin", "calico") && !place->for_discovery)
        firewall_want(p, ipip, has_ipip);
    firewall_want_ipip(p, place, ipip, has_ipip);
    return 0;
}

static int plan_links(struct firewall_plan *p, const char *scope, struct err *err)
{
    cleanup_free char *links = run_command(p->s->ctx, TEXTF("%s--zone=trusted --list-interfaces", scope));

    if (!links)
        return err_set(err, KPEER_EIO, "firewall-cmd cannot list the zone trusted");
    for (const char *const *link = firewall_links(p->s->ctx, p->state); *link; link++)
        firewall_want(p, TEXTF(DEED "%s--zone=trusted --add-interface=%s", scope, *link),
                      strstr(TEXTF(" %.*s ", (int)strcspn(links, "\n"), links), TEXTF(" %s ", *link)));
    return 0;
}

static bool try_command(struct exec_ctx *ctx, const char *words)
{
    cleanup_free char *output = run_command(ctx, words);
    return output != NULL;
}

/* Hashes a zone's permanent settings. The listing's first line shows only whether the zone is active. */
static void hash_zone(struct exec_ctx *ctx, const char *zone, char out[static 2 * HASH_BYTES + 1])
{
    cleanup_free char *text = run_command(ctx, TEXTF(PERMANENT "--zone=%s --list-all", zone));
    const char *settings = text ? strchr(text, '\n') : NULL;
    uint8_t hash[crypto_hash_sha256_BYTES];
    if (settings && crypto_hash_sha256(hash, (const uint8_t *)settings, strlen(settings)) == 0)
        mem_hex(out, hash, HASH_BYTES);
}

/* firewalld creates a zone's file at the first change, and overwrites its backup at each one. */
static int note_zone(struct exec_ctx *ctx, const char *zone, struct err *err)
{
    const char *file = TEXTF("/etc/firewalld/zones/%s.xml", zone),
               *backup = TEXTF("%s.old", exec_at(ctx, file));
    char before[2 * HASH_BYTES + 1] = "there";
    if (journal_find_deed(ctx->journal, DEED_RULE, TEXTF(DEED "zone %s", zone), NULL))
        return 0;
    if (!files_exists(ctx, file))
        hash_zone(ctx, zone, before);
    int code = journal_remove_file(ctx->journal, backup, err);
    code = code ? code : journal_expect_file(ctx->journal, backup, err);
    return code ? code : firewall_note(ctx, TEXTF(DEED "zone %s", zone), before, err);
}

static bool is_active(const struct firewall_plan *p)
{
    cleanup_free char *state = mend_ask(p->s->ctx, TOOL_FIREWALL_CMD, FIREWALL_ARGV("--state"));

    return state && strstr(state, "running");
}

/* With Flannel's other backends or the user's plugin, pod traffic can arrive outside the trusted zone. */
static int plan_policy(struct firewall_plan *p, struct err *err)
{
    const struct executor_config *cfg = p->s->ctx->cfg;
    cleanup_free char *present = files_text(p->s->ctx, POLICY);
    bool is_vxlan = !cfg->flannel_backend[0] || strcmp(cfg->flannel_backend, "vxlan") == 0;

    if ((is_vxlan && !jpath_text(p->state, "plugin")[0]) || cfg->tell_firewall ||
        (present && strstr(present, cfg->pod_cidr)))
        return 0;
    if (p->changes)
        return unit_add_file(
            p->s->ctx, "firewalld", POLICY,
            TEXTF("<policy target='CONTINUE'><ingress-zone name='ANY'/><egress-zone name='ANY'/>"
                  "<rule family='ipv4'><destination address='%s'/><accept/></rule></policy>\n",
                  cfg->pod_cidr),
            err);
    check_tell(p->s, FINDING_WARN, CHECK_FIX, "firewalld has no policy that forwards the pods' traffic");
    return 0;
}

static int plan_rules(struct firewall_plan *p, struct err *err)
{
    struct exec_ctx *ctx = p->s->ctx;
    cleanup_free char *usual = run_command(ctx, "--get-default-zone"),
                      *active = run_command(ctx, "--get-active-zones");
    /* A member that kpeer 0.5.0 prepared keeps its rules in the default zone. */
    bool keeps_zone = p->is_older && !journal_find_deed(ctx->journal, DEED_RULE, DEED "zone trusted", NULL) &&
                      try_command(ctx, PERMANENT "--query-port=10250/tcp");
    int code = keeps_zone ? 0 : plan_policy(p, err); /* first, because it reloads firewalld */
    char zone[ZONE_BYTES] = "";

    if (!usual)
        return err_set(err, KPEER_EIO, "firewall-cmd --get-default-zone failed");
    for (const char *const *scope = (const char *const[]){PERMANENT, "", NULL}; code == 0 && *scope;
         scope++) {
        if (ctx->cfg->tell_firewall && json_object_size(p->missing)) { /* half as many commands to type */
            firewall_want(p, DEED "--reload", false);
            return 0;
        }
        for (const struct firewall_place *at = p->places; code == 0 && at < p->places + p->place_count;
             at++) {
            (void)sscanf(usual, "%99s", zone);
            if (!keeps_zone)
                find_bound_zone(active, at->link, &at->net.address, zone);
            code = plan_zone(p, *scope, zone, at, err);
            code = code || !p->changes || keeps_zone ? code : note_zone(ctx, zone, err);
        }
        code = code ? code : plan_links(p, *scope, err);
    }
    return code || !p->changes || keeps_zone ? code : note_zone(ctx, "trusted", err);
}

static int add_rule(struct exec_ctx *ctx, const char *rule, struct err *err)
{
    return mend_do(ctx, TOOL_FIREWALL_CMD, FIREWALL_ARGV(rule + strlen(DEED)), err);
}

/* An older kpeer added ranges of ports. firewalld merges the user's ports into those, and removes them with
 * it, so the journal has them too: `was_there`. */
static int undo_rule(struct exec_ctx *ctx, const char *rule, bool was_there, enum journal_undone *how,
                     struct err *err)
{
    const char *add = strstr(rule, "--add-"), *item = add + strlen("--add-");
    const char *command = was_there ? rule : TEXTF("%.*s--remove-%s", (int)(add - rule), rule, item);
    if (try_command(ctx, TEXTF("%.*s--query-%s", (int)(add - rule), rule, item)) == was_there)
        return spawn_canceled() ? err_set(err, KPEER_ECANCELED, "stopped on request") : 0;
    *how = try_command(ctx, command) ? JOURNAL_BACK : JOURNAL_LEFT;
    if (*how == JOURNAL_BACK || was_there)
        return 0;
    err_set(err, KPEER_EIO, "firewalld did not remove %s", item);
    return err_hint(err, "to see the cause: `sudo firewall-cmd %s`", HINT_SYNTAX(command));
}

static int undo_deed(struct exec_ctx *ctx, const struct journal_deed *d, enum journal_undone *how,
                     struct err *err)
{
    const char *rule = d->name + strlen(DEED), *zone = text_after(rule, "zone ");
    char now[2 * HASH_BYTES + 1] = "";
    *how = JOURNAL_SAME;
    if (zone) {
        hash_zone(ctx, zone, now);
        if (strcmp(now, d->before) == 0 && try_command(ctx, TEXTF(PERMANENT "--load-zone-defaults=%s", zone)))
            *how = JOURNAL_BACK;
        return 0;
    }
    if (strstr(rule, "--add-"))
        return undo_rule(ctx, rule, strcmp(d->before, "there") == 0, how, err);
    /* An older kpeer noted "port=6443/tcp" or "interface=cni0" for both the permanent and the runtime rule.
     */
    rule = TEXTF(PERMANENT "%s--add-%s", text_after(rule, "interface=") ? "--zone=trusted " : "", rule);
    int code = undo_rule(ctx, rule, false, how, err);
    return code ? code : undo_rule(ctx, rule + strlen(PERMANENT), false, how, err);
}

const struct firewall_manager firewall_firewalld = {
    "firewalld", "firewall-cmd", " --list-all-zones", is_active, plan_rules, add_rule, undo_deed};
