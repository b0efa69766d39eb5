/* The claims whose data no running host has: in the status, as a condition, and in words. */
#ifndef KPEER_REPORT_UNAVAILABLE_H
#define KPEER_REPORT_UNAVAILABLE_H

#include <jansson.h>

#include "protocol/check/condition.h"

/*
 * The status' field unavailable_claims: [{host, state, count, claims: [{claim, made, age_s}]}]. `made` and
 * `age_s` are those of the claim's last backup, or null. `claims` may have fewer than `count`. The state is
 *
 *   down      the host is a member, and does not respond
 *   gone      it is no longer a member
 *   missing   it runs, without the data
 *
 * `members` is the array of report_members, and `repository` is from report_backups. `listed` is from
 * the acting master (peer/executor/apps/storage/unavailable.h). The caller releases the result.
 */
json_t *unavailable_report(const json_t *listed, const json_t *members, const json_t *repository);

/* Adds the condition lost-claims if any of these entries is `gone` or `missing`. */
void unavailable_add_condition(const json_t *entries, struct conditions *list);

/* "a/c (no known backup), a/b (backed up 3 min 2 s ago) and 4 more", for the claims of such entries. A
 * restored master knows no backup of a claim until the next one, although the repository may have some. */
const char *unavailable_name_claims(const json_t *entries, char out[static ERR_TEXT_BYTES]);

/* False only if each claim of these entries is known to have no backup. */
bool unavailable_may_have_backup(const json_t *entries);

#endif
