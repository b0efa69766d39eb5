/*
 * Applies the user's rules for incoming traffic to node ports, and to the other ports in input_scope.h. Pure:
 * a listing in, commands out.
 *
 * kube-proxy redirects a Service's port before the firewall's input rules see it. So kpeer copies those rules
 * to the hook "prerouting", where a packet still has its own address and port. The conditions of a rule are
 * copied unread, and the kernel evaluates them. Only the verdicts change: the copy drops nothing, but marks
 * the packets that the original would drop or reject. members_rules.c drops a marked packet if it is then
 * redirected into the cluster, and otherwise removes the mark.
 *
 * Rules without a verdict, such as those that log or count, are not copied.
 *
 * kpeer adds no rule to the user's firewall for a LoadBalancer Service. On a private network, the copy
 * repeats each rule that accepts all node ports, for any port. The repetition comes just before the default
 * denial, so that a rule which denies the Service's port wins, even if it was added after kpeer's.
 */
#ifndef KPEER_HOST_INPUT_COPY_H
#define KPEER_HOST_INPUT_COPY_H

#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>

#include "peer/executor/host/firewall/input_scope.h"

/* kube-proxy, the portmap plugin, Calico, Tailscale and wg-quick do not use this bit. */
#define INPUT_COPY_MARK 0x1000

/* Whether the chain INPUT can drop a packet, apart from the rules of Kubernetes and its pod networks. `saved`
 * is what `iptables-save -t filter` prints, or NULL. */
bool input_copy_can_drop(const char *saved);

/* Prints the rules of KPEER-PREROUTING and the chains that it calls, for the table "mangle" of
 * iptables-restore. That chain may accept, so its jump must be the last rule of PREROUTING. If `saved` is
 * NULL, the copy marks all packets in its scope. */
void input_copy_iptables(FILE *out, const char *saved, const struct input_scope *scope);

/* From what `nft -j list table` prints, the array of objects that make the copy in the inet table `table`.
 * The caller releases it. NULL: the listed table has no input chain. */
json_t *input_copy_nft(const json_t *listing, const char *table, const struct input_scope *scope);

#endif
