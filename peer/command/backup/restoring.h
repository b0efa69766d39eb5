/* One run of `kpeer volumes restore`, or of the volumes' part in another restore, and each of its operations.
 */
#ifndef KPEER_COMMAND_RESTORING_H
#define KPEER_COMMAND_RESTORING_H

#include "peer/command/base/command.h"
#include "protocol/wire/migration.h"

struct restoring {
    struct call *call;
    struct migration request;
    uint32_t options;
    bool awaits_hosts;
    bool hosts_are_lost;  /* the user has declared the hosts of the wanted claims lost */
    bool by_application;  /* else by host */
    bool confirmed;       /* after a dry run of all batches */
    bool follows_cluster; /* whose objects are restored from the same backup */
    json_t *wanted;       /* {CLAIM: its PersistentVolume in the backup}; NULL: all */
    struct err failure;   /* of a claim; the others are restored all the same */
    struct err doubt;     /* about the backup of a claim; likewise */
    json_t *done;         /* for -o json, one entry for each operation; may be NULL */
    json_t *restored;     /* {CLAIM: true}, also in a dry run; may be NULL */
};

void restoring_say(const struct restoring *r, const char *text);

int restoring_ask(struct call *call, struct err *err);

/* Runs one operation, and adds it to r->done. Unless the user has named the target, one without room makes
 * the master choose another. */
int restoring_run(const struct restoring *r, struct migration m, struct err *err);

#endif
