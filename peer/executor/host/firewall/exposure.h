/*
 * What kpeer says about a host's public addresses. It states what kpeer itself has opened and closed. It does
 * not interpret the user's rules: where they decide, it says so, and names the command that tests a port.
 */
#ifndef KPEER_HOST_EXPOSURE_H
#define KPEER_HOST_EXPOSURE_H

#include <jansson.h>

#include "peer/executor/base/context.h"

struct exposure_facts {
    const json_t *state;  /* firewall_state.h */
    const char *iptables; /* what `iptables-save -t filter` prints; NULL: nothing */
    const json_t *chains; /* from nftables_list_chains */
    bool is_closed;       /* members_only is in force */
    bool has_copy;        /* Services follow the user's rules (input_copy.h) */
};

/* A JSON string with one statement on each line. It is empty if the host has no public address. */
json_t *exposure_describe(struct exec_ctx *ctx, const struct exposure_facts *facts);

/* What members_only protects with this host's pod network, as a sentence. */
const char *exposure_members_only(const struct exec_ctx *ctx, const json_t *state);

#endif
