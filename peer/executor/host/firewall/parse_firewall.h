/*
 * Firewalls as ufw, iptables-save and `nft list ruleset` show them. Pure: text in, values out. Used by this
 * folder and its tests.
 */
#ifndef KPEER_HOST_PARSE_FIREWALL_H
#define KPEER_HOST_PARSE_FIREWALL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Whether `ufw status` says that it is active; whether `ufw show added` lists "ufw <rule>". */
bool parse_ufw_active(const char *text);
bool parse_ufw_has(const char *text, const char *rule);

/* A chain that drops every packet which none of its rules takes. */
struct parse_chain {
    const char *program; /* the iptables that changes it, set by the caller; NULL: the default one */
    bool is_nft;
    bool forwards;                        /* packets to and from pods; false: packets for this host */
    char family[8], table[32], chain[32]; /* iptables: ip, filter, INPUT or FORWARD */
    const char *why;                      /* "policy drop", "drops the rest" */
    const char *rules, *end;              /* its rules in the listing, up to the one that drops the rest */
    const char *behind;                   /* what follows after that one, up to here, is never asked */
};

/* Finds these chains in a listing of iptables-save, or of `nft list ruleset`; returns how many. iptables'
 * FORWARD with the policy DROP is none of them: Flannel adds its own rules there. What nft shows of iptables'
 * own chains, and of IPv6, is left out. */
size_t parse_iptables_shut(const char *text, struct parse_chain *out, size_t max);
size_t parse_nft_shut(const char *text, struct parse_chain *out, size_t max);

/* The same for the iptables backend that Flannel does not use, where a FORWARD policy of DROP counts too. */
size_t parse_other_iptables_shut(const char *text, struct parse_chain *out, size_t max);

/* Whether a rule accepts these ports, by number or with all else that comes from a network or interface of
 * the hosts. A guess to the good: what else the rule asks is not looked at. */
bool parse_accepts(const char *text, const struct parse_chain *c, const char *pods, const char *protocol,
                   uint16_t from, uint16_t to);

/* Whether the chain itself accepts what comes from pods, or goes to them; `pods` is their network. */
bool parse_accepts_pods(const struct parse_chain *c, const char *pods, bool to_them);

#define PARSE_CHAIN_BYTES 32

/* A line of iptables-save: "-A CHAIN CONDITIONS -j TARGET ...". */
struct parse_jump {
    char chain[PARSE_CHAIN_BYTES];
    char target[PARSE_CHAIN_BYTES]; /* empty: the rule has none */
    bool is_goto;
    const char *conditions; /* in the line; they end with a blank unless they are empty */
    int conditions_length;
};
/* False if the line is no rule. */
bool parse_jump(const char *line, struct parse_jump *out);

/* Whether this rule of the table "filter" in `saved` has no condition, and denies or calls a chain that
 * returns no packet. */
bool parse_drops_rest(const char *saved, const char *line);

#define PARSE_ANY "0.0.0.0/0"

/* One rule of ufw, firewalld or iptables. It is only used to avoid adding a rule that is wider than one of
 * the user's. A rule with any other condition than these fields is not understood. */
struct parse_rule {
    bool accepts;                     /* new connections to this host; false also if it is not understood */
    bool has_ports;                   /* or names a service; false: it is for all traffic */
    bool tcp, udp;                    /* both if it names neither */
    char link[16];                    /* empty: any */
    char source[20], destination[20]; /* ADDRESS/BITS */
};
void parse_rule(const char *line, struct parse_rule *out);

/* Whether a number or range in the rule covers from..to. With the two swapped: whether it overlaps. */
bool parse_names_ports(const char *line, unsigned from, unsigned to);

/* Whether the rule opens this port on any interface, from and to any address. */
bool parse_opens_to_all(const char *line, unsigned port);

#endif
