/* What the user must do or will notice when other hosts get this release. It is the changelog's first part.
 */
#ifndef KPEER_COMMAND_UPGRADE_NOTICES_H
#define KPEER_COMMAND_UPGRADE_NOTICES_H

#include "peer/command/base/command.h"

/* Those that apply to this cluster, as an array of texts. `status` and `members` are the agent's answers. The
 * caller releases it. */
json_t *upgrade_notices_list(const struct config *cfg, const json_t *status, const json_t *members);

/* Prints them on standard error. On a terminal it then asks, except in a dry run or with --yes.
 * KPEER_ECANCELED: the user has declined. */
int upgrade_notices_confirm(struct call *call, struct err *err);

#endif
