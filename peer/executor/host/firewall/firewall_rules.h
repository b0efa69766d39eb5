/*
 * What a firewall has to let through, and the firewalls that kpeer opens for that.
 *
 *   firewall_plan.c    which rules are missing or no longer needed
 *   ufw.c, firewalld.c, iptables_saved.c
 *   firewall_rules.c   other rules of iptables and nftables: kpeer changes none of them, and prints a command
 *                      for each that is missing
 */
#ifndef KPEER_HOST_FIREWALL_RULES_H
#define KPEER_HOST_FIREWALL_RULES_H

#include <stdint.h>

#include "peer/executor/host/check_run.h"
#include "peer/executor/host/firewall/firewall_state.h"

#define FIREWALL_NEEDS_MAX   16
#define FIREWALL_ARGS_MAX    16
#define FIREWALL_PORTS_BYTES 12
#define NODE_PORT_FIRST      30000
#define NODE_PORT_LAST       32767

/* An earlier rule of the user's can still block the traffic. Only the checks between hosts show that. */
#define FIREWALL_HAS_RULES                                                                                   \
    "has rules for the required ports; `sudo kpeer preflight` tests them between running agents"

/* Ports that must be open on this host. */
struct firewall_need {
    uint16_t from, to;
    const char *protocol; /* "tcp", "udp" */
    bool master;          /* only there */
    bool for_members;     /* members_only.h */
    bool for_discovery;   /* kpeer's own */
};
size_t firewall_needs(const struct exec_ctx *ctx, const json_t *state, bool is_master,
                      struct firewall_need out[static FIREWALL_NEEDS_MAX]);

/* The interfaces that carry the pods' traffic, up to a NULL. A trailing + is a wildcard. */
const char *const *firewall_links(const struct exec_ctx *ctx, const json_t *state);

/* Whether Flannel's backend is IP-in-IP, which is protocol 4 and has no port. */
bool firewall_uses_ipip(const struct exec_ctx *ctx);

/* The value for "opened" in the state, from the journal. */
const char *firewall_find_opened(const struct exec_ctx *ctx);

/* The values for "opened", "guarded" and "zone" in that state. The caller releases the object. */
json_t *firewall_describe_opened(const struct exec_ctx *ctx, const json_t *state);

/* The value for "plugin" in the state, from the CNI file. NULL: the host joined with an older kpeer. */
const char *firewall_find_plugin(const struct check_run *s, const json_t *state);

/* "6443", or "2379:2380" with this dash. It lives as long as the result of TEXTF. */
#define FIREWALL_PORTS(need, dash) firewall_ports((char[FIREWALL_PORTS_BYTES]){0}, need, dash)
char *firewall_ports(char out[static FIREWALL_PORTS_BYTES], const struct firewall_need *need, char dash);

/* A rule is a manager's name and its arguments, as in "ufw allow in on cni0". */
struct firewall_plan {
    struct check_run *s;
    const json_t *state;
    bool changes;  /* the plan will be applied */
    bool is_older; /* the host keeps an older kpeer's rules for any interface, until the user closes the
                      cluster */
    bool prunes;
    bool has_wide_rules; /* an older kpeer's, for any interface */
    struct firewall_place places[FIREWALL_PLACES_MAX];
    struct firewall_need needs[FIREWALL_NEEDS_MAX];
    size_t place_count, need_count;
    json_t *wanted, *missing; /* the rules are their keys */
};
#define cleanup_plan __attribute__((cleanup(firewall_plan_end)))
void firewall_plan_begin(struct firewall_plan *p, struct check_run *s, const json_t *state, bool changes);
void firewall_plan_end(struct firewall_plan *p);
void firewall_want(struct firewall_plan *p, const char *rule, bool is_there);

/* Wants `rule`, which admits IP-in-IP at the place, if Flannel needs that. */
void firewall_want_ipip(struct firewall_plan *p, const struct firewall_place *place, const char *rule,
                        bool is_there);

/* A need at a place. */
struct firewall_opening {
    const struct firewall_need *need;
    const struct firewall_place *place;
    const char *destination; /* a network */
};

struct firewall_syntax {
    const char *prefix;
    const char *listing; /* the present rules, one on each line */
    void (*format)(const char *prefix, const struct firewall_opening *o, char out[static JOURNAL_DEED_BYTES]);
    bool admits_networks; /* a rule for all traffic from the place's network is enough */
};
void firewall_plan_place(struct firewall_plan *p, const struct firewall_syntax *syntax,
                         const struct firewall_place *place);

/* Enters a rule into the journal. `before` is "absent" for a rule that kpeer adds. */
int firewall_note(struct exec_ctx *ctx, const char *name, const char *before, struct err *err);

struct firewall_manager {
    const char *name, *program, *list_arguments;
    bool (*is_active)(const struct firewall_plan *p);
    int (*plan)(struct firewall_plan *p, struct err *err);
    int (*add)(struct exec_ctx *ctx, const char *rule, struct err *err);
    int (*undo)(struct exec_ctx *ctx, const struct journal_deed *d, enum journal_undone *how,
                struct err *err);
};
extern const struct firewall_manager firewall_ufw, firewall_firewalld, firewall_iptables;

/* Removes kpeer's rules for ports that the plan does not want. The journal keeps them as pruned. */
int firewall_prune(struct firewall_plan *p, const struct firewall_manager *m, bool *has_pruned,
                   struct err *err);
bool firewall_is_pruned(const struct journal_deed *d);

/* Splits arguments into a vector, which lives as long as the result of TEXTF. A rich rule is one argument. */
#define FIREWALL_ARGV(words) firewall_split(TEXTF("%s", words), (const char *[FIREWALL_ARGS_MAX]){""})
const char **firewall_split(char *words, const char *argv[static FIREWALL_ARGS_MAX]);

/* Whether the manager's rules decide: the chain is in its table, or jumps to its chains before the end. */
struct parse_chain;
bool firewall_leads_to(const struct parse_chain *c, const char *manager);

/* Reports what other rules keep out of this host and away from its pods, or that nothing is. `managers` has
 * the names of those that are active, whose rules are left out. */
void firewall_look_rules(struct check_run *s, const char *managers);

/* The reason of a finding about this missing rule, if the rule opens the agent's port. */
enum reason_kind firewall_find_reason(const struct exec_ctx *ctx, const char *rule);

/* The rules of the iptables backend that is not the default, which the caller frees. NULL: it is unused. */
char *firewall_read_other_backend(const struct exec_ctx *ctx);

/* Where iptables' rules are saved for the next boot. It may not exist. */
const char *iptables_saved_file(const struct exec_ctx *ctx);

#endif
