/* Where a restore uses data that a host has kept, in place of a backup. `volumes` is from volumes_ask, and
 * `rows` gets rows of it. */
#ifndef KPEER_COMMAND_RESTORE_KEPT_H
#define KPEER_COMMAND_RESTORE_KEPT_H

#include "peer/command/backup/restoring.h"

/* For one claim: adds the copies to r->request, or leaves it for the repository. */
int restore_kept_choose(struct restoring *r, struct err *err);

/* Afterwards. Without the pods, kpeer cannot tell which of the other copies belong to the same application.
 */
void restore_kept_mention_neighbors(const struct restoring *r);

/* --missing without a repository: every deleted claim that has not been created again. */
void restore_kept_select_all(struct restoring *r, const json_t *volumes, json_t *rows);

/* Moves the claims of a backup whose newer data is kept from `claims` to `rows`. */
void restore_kept_prefer(const struct restoring *r, const json_t *volumes, json_t *claims, json_t *rows);

/* The deleted claims that this backup does not have, and so are not restored. */
void restore_kept_mention_others(const struct restoring *r, const json_t *volumes, const json_t *answer);

/* One operation for the rows of each host. A failure keeps no other host's claims from being restored. */
int restore_kept_run(struct restoring *r, json_t *rows, struct err *err);

/* Takes the claims whose data a host has kept out of r->wanted. One that exists again keeps its new data. */
int restore_kept_wanted(struct restoring *r, const char *made, struct err *err);

/* After a lost master was restored: gives the claims that have moved since its backup their data again. A
 * failure is printed, and volumes_after_restore then has the advice. `before` is from volumes_ask before the
 * restore: only a copy that was live then is used. */
void restore_kept_moved(struct call *call, const json_t *before);

#endif
