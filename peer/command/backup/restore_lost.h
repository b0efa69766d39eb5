/*
 * The end of `kpeer evict --restore` and of `kpeer restore`: `volumes restore --missing` for the claims of
 * the hosts that the user has declared lost. `hosts` is {NAME: true}.
 *
 * Both functions ask nothing, and wait for the pods. They fail if a claim is left without data, after they
 * have restored the others. `output` gets the fields restored, pods_ready and unready.
 */
#ifndef KPEER_COMMAND_RESTORE_LOST_H
#define KPEER_COMMAND_RESTORE_LOST_H

#include "peer/command/base/command.h"

int restore_lost_after_eviction(struct call *call, const json_t *hosts, json_t *output, struct err *err);

/* Also restores a claim that has a backup, and whose data is not on the host that the restored API names. */
int restore_lost_after_takeover(struct call *call, const json_t *hosts, json_t *output, struct err *err);

/* Before a restore: the masters that do not respond, and with --force all such members, as `hosts`. The
 * caller releases it. */
json_t *restore_lost_list_hosts(const struct call *call);

#endif
