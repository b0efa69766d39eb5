/* Which rules a firewall lacks, and which of kpeer's are no longer needed. The same for every kind of
 * firewall: a rule is a line of text, which is also its name in the journal. */
#include <stdio.h>
#include <string.h>

#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/executor/host/firewall/firewall_rules.h"
#include "peer/executor/host/firewall/input_scope.h"
#include "peer/executor/host/firewall/parse_firewall.h"
#include "peer/executor/host/network/cni.h"
#include "protocol/base/mem.h"

#define PRUNED    "pruned"      /* a deed's `after`: kpeer has removed the rule itself */
#define MULTICAST "224.0.0.0/3" /* with the broadcast address */

const char *firewall_find_plugin(const struct check_run *s, const json_t *state)
{
    char file[CNI_NAME_BYTES];

    if (s->member && !json_object_get(state, "plugin"))
        return NULL;
    if (cni_of(s->ctx)->managed)
        return "";
    cni_first_file(s->ctx, file);
    if (strstr(file, "calico"))
        return "calico";
    if (strstr(file, "cilium"))
        return "cilium";
    return file[0] ? "other" : "none";
}

const char *const *firewall_links(const struct exec_ctx *ctx, const json_t *state)
{
    static const char *const calico[] = {"cali+", "vxlan.calico", "tunl0", NULL};
    static const char *const cilium[] = {"lxc+", "cilium_+", NULL};

    if (jpath_is(state, "plugin", "calico"))
        return calico;
    return jpath_is(state, "plugin", "cilium") ? cilium : cni_of(ctx)->links;
}

bool firewall_uses_ipip(const struct exec_ctx *ctx)
{
    struct cni_tunnel tunnel;

    cni_tunnel(ctx, &tunnel);
    return strcmp(tunnel.backend, "ipip") == 0;
}

size_t firewall_needs(const struct exec_ctx *ctx, const json_t *state, bool is_master,
                      struct firewall_need out[static FIREWALL_NEEDS_MAX])
{
    const struct executor_config *cfg = ctx->cfg;
    struct cni_tunnel tunnel;
    size_t count = 0;

    cni_tunnel(ctx, &tunnel);
    bool has_own_keys = strcmp(tunnel.backend, "wireguard") == 0;
    bool is_calico = jpath_is(state, "plugin", "calico"), is_cilium = jpath_is(state, "plugin", "cilium");
    const struct firewall_need needs[] = {
        {cfg->port, cfg->port, "tcp", .for_discovery = true},
        {cfg->port, cfg->port, "udp", .for_discovery = true},
        {cfg->multicast_port == cfg->port ? 0 : cfg->multicast_port, cfg->multicast_port, "udp",
         .for_discovery = true},
        {6443, 6443, "tcp", .master = true},
        {2379, 2380, "tcp", .master = true, .for_members = true},
        {10250, 10250, "tcp", .for_members = true},
        {NODE_PORT_FIRST, NODE_PORT_LAST, "tcp", .master = false},
        {NODE_PORT_FIRST, NODE_PORT_LAST, "udp", .master = false},
        /* VXLAN's is open in any case, as the hosts try each other by it. */
        {tunnel.survey_port, tunnel.survey_port, "udp", .for_members = true},
        {tunnel.port == tunnel.survey_port ? 0 : tunnel.port, tunnel.port, "udp",
         .for_members = !has_own_keys},
        {is_calico ? 4789 : 0, 4789, "udp", .for_members = true}, /* VXLAN */
        {is_calico ? 5473 : 0, 5473, "tcp", .for_members = true}, /* Typha */
        {is_calico ? 179 : 0, 179, "tcp", .for_members = false},  /* BGP, also with routers */
        {is_cilium ? 8472 : 0, 8472, "udp", .for_members = true}, /* VXLAN */
        {is_cilium ? 4240 : 0, 4240, "tcp", .for_members = true}, /* health checks */
        {is_cilium ? 4244 : 0, 4244, "tcp", .for_members = true}, /* Hubble */
    };
    for (size_t i = 0; i < COUNT_OF(needs); i++)
        if (needs[i].from && (is_master || !needs[i].master))
            out[count++] = needs[i];
    return count;
}

char *firewall_ports(char out[static FIREWALL_PORTS_BYTES], const struct firewall_need *need, char dash)
{
    (void)snprintf(out, FIREWALL_PORTS_BYTES, need->from == need->to ? "%u" : "%u%c%u", need->from, dash,
                   need->to);
    return out;
}

void firewall_plan_begin(struct firewall_plan *p, struct check_run *s, const json_t *state, bool changes)
{
    struct exec_ctx *ctx = s->ctx;

    p->s = s;
    p->state = state;
    p->is_older = s->member && !jpath_flag(state, "narrow") && !firewall_is_closed(ctx, state) &&
                  ctx->cfg->members_only != POLICY_SETTING_ON;
    p->prunes = changes && !p->is_older;
    p->place_count = firewall_places(ctx, state, p->places);
    /* A worker can become a master at any time. */
    p->need_count = firewall_needs(ctx, state, s->role == STEP_ROLE_MASTER || p->prunes, p->needs);
    p->missing = json_object();
    p->wanted = json_object();
    p->changes = changes;
}

void firewall_plan_end(struct firewall_plan *p)
{
    json_decref(p->missing);
    json_decref(p->wanted);
}

/* The cluster of an adopted host works with its owner's rules, so only kpeer's own port can be missing. */
static bool is_owners_matter(const struct firewall_plan *p, const char *rule)
{
    const struct executor_config *cfg = p->s->ctx->cfg;

    return cfg->is_adopted && cfg->never_fixes && !p->changes && !strstr(rule, TEXTF("%u", cfg->port));
}

void firewall_want(struct firewall_plan *p, const char *rule, bool is_there)
{
    json_object_set_new(p->wanted, rule, json_true());
    if (!is_there && !is_owners_matter(p, rule))
        json_object_set_new(p->missing, rule, json_true());
}

/* A host that joined before kpeer added this rule has one of the user's, so a member is not found to lack it.
 */
void firewall_want_ipip(struct firewall_plan *p, const struct firewall_place *place, const char *rule,
                        bool is_there)
{
    if (firewall_uses_ipip(p->s->ctx) && !place->for_discovery)
        firewall_want(p, rule, is_there || (p->s->member && !p->changes));
}

int firewall_note(struct exec_ctx *ctx, const char *name, const char *before, struct err *err)
{
    struct journal_deed d = {.kind = DEED_RULE, .after = "there"};

    mem_copy_text(d.name, sizeof d.name, name);
    mem_copy_text(d.before, sizeof d.before, before);
    return journal_note_deed(ctx->journal, &d, err);
}

bool firewall_is_pruned(const struct journal_deed *d)
{
    return strcmp(d->after, PRUNED) == 0;
}

/* An older kpeer's rules are "ufw allow 10250/tcp", "firewalld port=10250/tcp" or "... --add-port=10250/tcp".
 */
const char *firewall_find_opened(const struct exec_ctx *ctx)
{
    const char *opened = "";
    struct journal_deed d;

    for (size_t at = SIZE_MAX; journal_previous_deed(ctx->journal, DEED_RULE, &at, &d);) {
        if (firewall_is_pruned(&d) || strcmp(d.before, "absent") != 0)
            continue;
        if (strstr(d.name, "/tcp"))
            return "everywhere";
        opened = "network";
    }
    return opened;
}

static bool is_own(const struct firewall_plan *p, const char *rule)
{
    const char *port = strstr(rule, "--add-port="); /* kpeer 0.5.0 recorded it as "firewalld port=6443/tcp" */
    struct journal_deed d;

    return (journal_find_deed(p->s->ctx->journal, DEED_RULE, rule, &d) ||
            (port && journal_find_deed(p->s->ctx->journal, DEED_RULE,
                                       TEXTF("firewalld %s", port + strlen("--add-")), &d))) &&
           !firewall_is_pruned(&d) && strcmp(d.before, "absent") == 0;
}

static bool has_port(const char *line, const struct parse_rule *rule, const struct firewall_need *need,
                     bool whole)
{
    return (strcmp(need->protocol, "tcp") == 0 ? rule->tcp : rule->udp) &&
           parse_names_ports(line, whole ? need->from : need->to, whole ? need->to : need->from);
}

/* Finds a rule that kpeer has added for these ports on this network, and has not removed. */
static bool find_own_rule(const struct exec_ctx *ctx, const char *network, const struct firewall_need *need,
                          struct journal_deed *out)
{
    struct parse_rule rule;

    for (size_t at = SIZE_MAX; journal_previous_deed(ctx->journal, DEED_RULE, &at, out);) {
        if (firewall_is_pruned(out) || strcmp(out->before, "absent") != 0)
            continue;
        parse_rule(out->name, &rule);
        if (strcmp(rule.destination, network) == 0 && has_port(out->name, &rule, need, true))
            return true;
    }
    return false;
}

json_t *firewall_describe_opened(const struct exec_ctx *ctx, const json_t *state)
{
    struct firewall_need needs[FIREWALL_NEEDS_MAX];
    size_t count = firewall_is_public(state) ? firewall_needs(ctx, state, true, needs) : 0;
    json_t *guarded = json_array();
    char zone[JOURNAL_DEED_BYTES] = "";
    struct journal_deed d;

    for (const struct firewall_need *need = needs; need < needs + count; need++) {
        if (!find_own_rule(ctx, jpath_text(state, "network"), need, &d))
            continue;
        const char *option = strstr(d.name, "--zone=");
        if (option) {
            option += strlen("--zone=");
            (void)text_next_word(&option, " ", zone, sizeof zone);
        }
        if (!need->for_discovery && !need->for_members)
            json_array_append_new(guarded, input_scope_new_ports(need->protocol, need->from, need->to));
    }
    return json_pack("{s:s,s:o,s:s}", "opened", firewall_find_opened(ctx), "guarded", guarded, "zone", zone);
}

static bool contains(const char *network, const struct address *address)
{
    struct network net;

    return network_parse(network, &net, NULL) == 0 && network_contains(&net, address);
}

/* Whether the rule admits this port from the place's network. If it admits nothing else, the user has made it
 * narrow. */
static bool is_admitted(const char *line, const struct firewall_opening *o, bool by_network)
{
    struct parse_rule rule;
    struct network to;

    parse_rule(line, &rule);
    (void)network_parse(o->destination, &to, NULL);
    return rule.accepts && (rule.has_ports ? has_port(line, &rule, o->need, true) : by_network) &&
           (!rule.link[0] || strcmp(rule.link, o->place->link) == 0) &&
           contains(rule.source, &o->place->net.address) &&
           contains(rule.destination,
                    strcmp(o->destination, MULTICAST) == 0 ? &to.address : &o->place->net.address);
}

/* Also true if there is no other member. */
static bool contains_member(const struct firewall_plan *p, const struct network *source)
{
    const char *members = jpath_text(p->state, "members");
    char word[ADDRESS_TEXT_BYTES];
    struct address member;

    for (const char *at = members; text_next_word(&at, " ", word, sizeof word);)
        if (address_parse(word, &member) == 0 && network_contains(source, &member))
            return true;
    return !members[0];
}

/* Whether the rule can be what the user has put in the place of one of kpeer's. */
static bool is_replacement(const struct firewall_plan *p, const char *line, const struct firewall_opening *o)
{
    struct parse_rule rule;
    struct network source;

    parse_rule(line, &rule);
    return has_port(line, &rule, o->need, false) ||
           (rule.accepts && !rule.has_ports && network_parse(rule.source, &source, NULL) == 0 &&
            source.prefix > 0 && network_overlap(&source, &o->place->net) && contains_member(p, &source));
}

/* Whether the user has deleted a rule of kpeer's for this port and network, on whichever interface. */
static bool is_deleted(const struct firewall_plan *p, const struct firewall_syntax *syntax,
                       const struct firewall_opening *o)
{
    struct journal_deed d;
    struct parse_rule rule;

    for (size_t at = SIZE_MAX; journal_previous_deed(p->s->ctx->journal, DEED_RULE, &at, &d);) {
        parse_rule(d.name, &rule);
        if (text_after(d.name, syntax->prefix) && is_own(p, d.name) &&
            has_port(d.name, &rule, o->need, true) &&
            (strcmp(rule.destination, o->destination) == 0 || strcmp(rule.destination, PARSE_ANY) == 0) &&
            !strstr(syntax->listing, TEXTF("%s\n", d.name)))
            return true;
    }
    return false;
}

/* A rule of kpeer's that is gone is added again, unless the user has a rule of their own for that port. */
static void plan_opening(struct firewall_plan *p, const struct firewall_syntax *syntax,
                         const struct firewall_opening *o)
{
    char rule[JOURNAL_DEED_BYTES];
    bool is_open = false, has_replacement = false;

    syntax->format(syntax->prefix, o, rule);
    for (struct text_lines l = {.rest = syntax->listing}; text_next_line(&l);) {
        bool is_users = !is_own(p, l.line);

        is_open |= strcmp(l.line, rule) == 0 ||
                   ((is_users || !p->prunes) && is_admitted(l.line, o, syntax->admits_networks));
        has_replacement |= is_users && is_replacement(p, l.line, o);
        p->has_wide_rules |= !is_users && parse_opens_to_all(l.line, o->need->from);
    }
    firewall_want(p, rule, is_open || (has_replacement && is_deleted(p, syntax, o)));
}

void firewall_plan_place(struct firewall_plan *p, const struct firewall_syntax *syntax,
                         const struct firewall_place *place)
{
    const struct executor_config *cfg = p->s->ctx->cfg;
    char network[NETWORK_TEXT_BYTES];

    network_text(&place->net, network);
    for (const struct firewall_need *need = p->needs; need < p->needs + p->need_count; need++) {
        if (need->for_discovery || !place->for_discovery)
            plan_opening(p, syntax, &(struct firewall_opening){need, place, network});
        if (need->from == cfg->multicast_port && strcmp(need->protocol, "udp") == 0)
            plan_opening(p, syntax, &(struct firewall_opening){need, place, MULTICAST});
    }
}

int firewall_prune(struct firewall_plan *p, const struct firewall_manager *m, bool *has_pruned,
                   struct err *err)
{
    struct exec_ctx *ctx = p->s->ctx;
    struct journal_deed d;
    int code = 0;

    for (size_t at = SIZE_MAX;
         p->prunes && p->place_count && !code && journal_previous_deed(ctx->journal, DEED_RULE, &at, &d);) {
        enum journal_undone how = JOURNAL_SAME;

        if (!text_after(d.name, m->name) || firewall_is_pruned(&d) || json_object_get(p->wanted, d.name) ||
            (!strstr(d.name, "tcp") && !strstr(d.name, "udp") && !strstr(d.name, "protocol") &&
             !strstr(d.name, " -p 4 ")))
            continue;
        code = m->undo(ctx, &d, &how, err);
        if (code || how != JOURNAL_BACK) /* One that the user has deleted is remembered as such. */
            continue;
        *has_pruned = true;
        mem_copy_text(d.after, sizeof d.after, PRUNED);
        code = journal_note_deed(ctx->journal, &d, err);
    }
    return code;
}
