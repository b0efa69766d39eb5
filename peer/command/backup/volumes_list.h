/* Asks for the volumes of all hosts and prints them, for `kpeer volumes` and `kpeer restore`. */
#ifndef KPEER_VOLUMES_LIST_H
#define KPEER_VOLUMES_LIST_H

#include "peer/command/base/command.h"

/* The advice for a claim that is to get the data of a volume. Its arguments are their names. */
#define VOLUMES_CLAIM_EXISTS                                                                                 \
    "If the claim already has another volume, see what would replace it:\n  sudo kpeer volumes restore %s "  \
    "--from %s --dry-run\n"

/* *out is as of report_volumes. `recheck`: the master compares this host's volumes with the API again. */
int volumes_ask(const struct call *call, bool recheck, json_t **out, struct err *err);

/* As volumes_ask. Without an agent, the report has only this host, and no bindings. */
int volumes_find(const struct call *call, bool recheck, json_t **out, struct err *err);

/* `kpeer volumes` without arguments. */
int volumes_list(struct call *call, struct err *err);

/* volumes_ask on a restored master, once the hosts have compared their volumes with the API, or 90 s have
 * passed. */
int volumes_await_check(const struct call *call, bool new_host, json_t **out, struct err *err);

/* After that, prints to `to` which claims need
 * the user. Returns those volumes, or NULL if the agent does not answer. A `new_host` has no record
 * that shows whether there is anything to wait for. */
json_t *volumes_after_restore(const struct call *call, bool new_host, FILE *to);

#endif
