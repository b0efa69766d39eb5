/* Chooses the data that a host still has of a claim, for a restore. `report` is from volumes_ask, and the
 * results are its rows. */
#ifndef KPEER_COMMAND_COPIES_H
#define KPEER_COMMAND_COPIES_H

#include <jansson.h>

#include "protocol/wire/migration.h"

/* Whether the text is a volume's name, such as local-0123456789ab. */
bool copies_is_name(const char *text);

/* The volume of that name, if it has data of the claim and is not live. NULL after an error. */
const json_t *copies_find_named(const json_t *report, const char *claim, const char *name, struct err *err);

/* The data of the claim that was deleted last; NULL: none is kept. */
const json_t *copies_find_newest(const json_t *report, const char *claim);

/* The data of the claim that a backup of the time `made` has with the PersistentVolume `name`; NULL: none is
 * kept. */
const json_t *copies_find_since(const json_t *report, const char *claim, const char *name, const char *made);

/* Whether the claim is bound to a volume that has its data, or may have it on a host that is down. */
bool copies_is_claim_served(const json_t *report, const char *claim);

/* KPEER_EREFUSED, with the alternative, if the row is much smaller than another copy of its claim, or than
 * the claim's last `backup` (NULL: none). */
int copies_check_choice(const json_t *report, const json_t *row, const json_t *backup, struct err *err);

/* Adds the row to the request, which gets its host as the target. False: it is on another host, its claim is
 * there already, or the request is full. */
bool copies_add(struct migration *m, const json_t *row);

/* Adds those of the row's namespace that were deleted at about the same time, in case a pod uses them too. */
void copies_add_neighbors(struct migration *m, const json_t *report, const json_t *row);

#endif
