/* Reads the kernel's nftables, and keeps the copy of firewalld's input rules (input_copy.h) in a table there.
 */
#ifndef KPEER_HOST_NFTABLES_H
#define KPEER_HOST_NFTABLES_H

#include <jansson.h>

#include "peer/executor/base/context.h"
#include "peer/executor/host/firewall/input_scope.h"

/* An array of all chains, each with its family, table, name, hook and policy. The caller releases it. */
json_t *nftables_list_chains(struct exec_ctx *ctx);

bool nftables_has_firewalld(const json_t *chains);

/* Makes the copy match firewalld's present rules. Sets *has_changed if it was replaced. */
int nftables_copy_firewalld(struct exec_ctx *ctx, const json_t *chains, const struct input_scope *scope,
                            bool *has_changed, struct err *err);

/* Does nothing if there is no copy. */
int nftables_remove_copy(struct exec_ctx *ctx, const json_t *chains, struct err *err);

#endif
