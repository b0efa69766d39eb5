/* Opens a firewall for Kubernetes and kpeer on the cluster's network, through the program that manages it. */
#include <stdio.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/executor/checks/preflight/check.h"
#include "peer/executor/host/firewall/firewall_rules.h"
#include "peer/executor/checks/preflight/host.h"
#include "peer/executor/host/firewall/members_only.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define RICH_RULE "--add-rich-rule="

/* Several can be active: Oracle's images reject everything before ufw's rules are reached. */
static const struct firewall_manager *const managers[] = {&firewall_ufw, &firewall_firewalld,
                                                          &firewall_iptables};

/* The arguments of a rule as a shell takes them. */
static char *quote_rule(const struct firewall_manager *m, const char *rule, char out[static ERR_HINT_BYTES])
{
    const char *words = rule + strlen(m->name) + 1, *rich = strstr(words, RICH_RULE);
    const char *before = rich ? TEXTF("%.*s", (int)(rich - words), words) : words;

    out[0] = '\0';
    for (char word[ERR_HINT_BYTES]; text_next_word(&before, " ", word, sizeof word);)
        text_append(out, ERR_HINT_BYTES, " ", "%s", HINT_WORD(word));
    if (rich)
        text_append(out, ERR_HINT_BYTES, " ", RICH_RULE "%s", HINT_WORD(rich + strlen(RICH_RULE)));
    return out;
}

/* Without `tell`, only the first rule. Otherwise all commands, as many in a finding as it has room for. */
static void report_missing(struct check_run *s, const struct firewall_manager *m, json_t *missing)
{
    char next[ERR_HINT_BYTES] = "", words[ERR_HINT_BYTES], first[ERR_HINT_BYTES];

    quote_rule(m, json_object_iter_key(json_object_iter(missing)), first);
    json_each_key (rule, s->ctx->cfg->tell_firewall ? missing : NULL) {
        const char *command =
            TEXTF("`sudo %s %s`", HINT_WORD(m->program), HINT_SYNTAX(quote_rule(m, rule, words)));

        if (strlen(next) + strlen("; ") + strlen(command) >= sizeof next) {
            s->reason = firewall_find_reason(s->ctx, first);
            check_tell(s, FINDING_RED, next, "%s blocks required traffic (%s)", m->name, first);
            next[0] = '\0';
            memcpy(first, words, sizeof first);
        }
        text_append(next, sizeof next, "; ", "%s", command);
    }
    s->reason = firewall_find_reason(s->ctx, first);
    check_tell(s, FINDING_RED, next[0] ? next : CHECK_FIX, "%s blocks required traffic (%s)", m->name, first);
}

static void look_firewall(struct check_run *s)
{
    json_auto_t *state = firewall_state_read(s->ctx);
    char active[STEP_NAME_BYTES] = "";

    for (const struct firewall_manager *const *m = managers; m < managers + COUNT_OF(managers); m++) {
        cleanup_plan struct firewall_plan p = {0};
        struct err e = {0};

        firewall_plan_begin(&p, s, state, false);
        if (!(*m)->is_active(&p))
            continue;
        text_append(active, sizeof active, " ", "%s", (*m)->name);
        if ((*m)->plan(&p, &e) != 0)
            check_tell(s, FINDING_WARN,
                       TEXTF("check its output: `sudo %s%s`", HINT_WORD((*m)->program),
                             HINT_SYNTAX((*m)->list_arguments)),
                       "%s does not report its rules: %s", (*m)->name, e.text);
        else if (json_object_size(p.missing))
            report_missing(s, *m, p.missing);
        else if (p.has_wide_rules && !p.is_older && !s->ctx->cfg->tell_firewall)
            check_tell(s, FINDING_WARN, CHECK_FIX, "%s still has an older kpeer's rules for any interface",
                       (*m)->name);
        else
            check_tell(s, FINDING_GREEN, "", "%s " FIREWALL_HAS_RULES, (*m)->name);
    }
    firewall_look_rules(s, active);
}

/* New rules come before old ones go, so no packet is lost. A removal can take a merged rule along, so the
 * plan is then made again. */
static int apply_plan(struct check_run *s, const struct firewall_manager *m, const json_t *state, bool prunes,
                      struct err *err)
{
    cleanup_plan struct firewall_plan p = {0};
    bool has_pruned = false;

    firewall_plan_begin(&p, s, state, true);
    if (!m->is_active(&p))
        return 0;
    int code = m->plan(&p, err);
    json_each_member_while (rule, value, p.missing, code == 0) {
        code = firewall_note(s->ctx, rule, "absent", err);
        code = code ? code : m->add(s->ctx, rule, err);
    }
    if (code == 0 && prunes)
        code = firewall_prune(&p, m, &has_pruned, err);
    return code || !has_pruned ? code : apply_plan(s, m, state, false, err);
}

/* `changes` is merged into the stored state. The caller holds the lock. */
static int open_firewalls(struct check_run *s, json_t *changes, struct err *err)
{
    json_auto_t *state = firewall_state_read(s->ctx);
    int code = journal_refresh(s->ctx->journal, err);

    (void)json_object_update(state, changes);
    for (size_t i = 0; code == 0 && i < COUNT_OF(managers); i++)
        code = apply_plan(s, managers[i], state, true, err);
    return code;
}

/* Merges `changes`, which may be NULL, and what kpeer has opened into the stored state. That also renews the
 * copy of the user's rules. */
static int record_opened(struct exec_ctx *ctx, json_t *changes, struct err *err)
{
    json_auto_t *state = firewall_state_read(ctx);

    (void)json_object_update(state, changes);
    json_t *opened = firewall_describe_opened(ctx, state);
    (void)json_object_update(opened, changes);
    return members_only_update(ctx, opened, err);
}

static int open_and_record(struct check_run *s, json_t *changes, struct err *err)
{
    int code = open_firewalls(s, changes, err);

    return code ? code : record_opened(s->ctx, changes, err);
}

static int fix_firewall(struct check_run *s, struct err *err)
{
    __attribute__((unused)) cleanup_fd int lock = firewall_lock(s->ctx, "firewall");
    json_auto_t *state = firewall_state_read(s->ctx);
    cleanup_plan struct firewall_plan p = {0};

    firewall_plan_begin(&p, s, state, false);
    if (p.place_count && p.places[p.place_count - 1].for_discovery) /* The step closes these again. */
        (void)members_only_update(s->ctx, json_pack("{s:b}", "searching", true), NULL);
    for (size_t i = 0; i < COUNT_OF(managers) && !s->ctx->cfg->tell_firewall; i++)
        if (managers[i]->is_active(&p))
            return open_and_record(s, NULL, err);
    return err_set(err, KPEER_EREFUSED, "not changed: run the commands that \"kpeer preflight\" prints");
}

const struct check check_firewall = {
    .name = "firewall",
    .why = "the cluster's ports must be open, and only on its network",
    .mend = "open the required ports only on the cluster's network",
    .kubeadm = "Firewalld FirewalldCheck",
    .look = look_firewall,
    .fix = fix_firewall,
};

int check_undo_rule(void *ctx, const struct journal_deed *d, enum journal_undone *how, struct err *err)
{
    *how = JOURNAL_SAME;
    for (size_t i = 0; i < COUNT_OF(managers) && !firewall_is_pruned(d); i++)
        if (text_after(d->name, managers[i]->name))
            return managers[i]->undo(ctx, d, how, err);
    return 0;
}

/* ---- the step ---- */

static json_t *describe_place(const struct exec_ctx *ctx, const struct step *step)
{
    char address[ADDRESS_TEXT_BYTES], network[NETWORK_TEXT_BYTES];
    struct firewall_place p;

    for (size_t at = 0; firewall_next_address(ctx, &at, &p);) {
        address_text(&p.net.address, address);
        network_text(&p.net, network);
        if (strcmp(address, step->address) == 0 && strcmp(p.link, step->interface) == 0)
            return json_pack("{s:s,s:s,s:s}", "address", address, "interface", p.link, "network", network);
    }
    return json_object();
}

/* The members come first, because that is quick and a host may be waiting for it. */
int host_fit_firewall(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                      struct err *err)
{
    struct check_run s = check_begin(ctx, STEP_ROLE_WORKER, NULL, result->findings);
    json_auto_t *state = firewall_state_read(ctx), *place = describe_place(ctx, step);

    if (!ctx->is_root || !json_object_size(place))
        return 0;
    bool is_narrow = !s.member || ctx->cfg->members_only == POLICY_SETTING_ON || jpath_flag(state, "narrow");
    bool is_known = is_narrow || members_only_ask_cluster(ctx, state, &is_narrow);
    const char *plugin = firewall_find_plugin(&s, state);
    bool has_changed = is_narrow != jpath_flag(state, "narrow") || jpath_flag(state, "searching") ||
                       (plugin && !jpath_is(state, "plugin", plugin)) ||
                       !jpath_is(state, "interface", step->interface) ||
                       !jpath_is(state, "network", jpath_text(place, "network"));
    json_auto_t *members =
        json_pack("{s:s%,s:s}", "members", step->blob, strnlen((const char *)step->blob, step->blob_bytes),
                  "pods", step->pod_cidr);
    json_object_set_new(members, "services", json_string(step->service_cidr));
    (void)json_object_update(members, has_changed ? NULL : place);
    int code = record_opened(ctx, members, err);
    json_object_set_new(place, "narrow", json_boolean(is_narrow));
    json_object_set_new(place, "searching", json_false());
    json_object_set_new(place, "plugin", json_string(plugin));
    if (has_changed) {
        __attribute__((unused)) cleanup_fd int lock = firewall_lock(ctx, "firewall");
        bool may_open = step->force && !ctx->cfg->tell_firewall && !check_ignored(ctx->cfg, &check_firewall);

        code = may_open ? open_and_record(&s, place, err) : record_opened(ctx, place, err);
    }
    if (s.member && ctx->cfg->members_only == POLICY_SETTING_ON && !firewall_is_closed(ctx, state))
        text_format(result->text, sizeof result->text, "waiting for a master to list the Nodes");
    else if (!is_known)
        text_format(result->text, sizeof result->text, "waiting for the API server");
    else if (jpath_is(place, "plugin", "none"))
        text_format(result->text, sizeof result->text, "waiting for the pod network's CNI file");
    return code;
}
