/*
 * `kpeer repair`. Everything of Kubernetes on a host is either the user's data, or can be made again from the
 * cluster and its backups. Each part checks one layer, and takes the least drastic step that makes it work.
 *
 * A part runs twice: to report what it would do, and after the confirmation to do it. It changes nothing that
 * is healthy, deletes no data, and may be interrupted and repeated at any point.
 */
#ifndef KPEER_REPAIR_H
#define KPEER_REPAIR_H

#include "peer/executor/base/context.h"
#include "protocol/formation/record.h"
#include "protocol/wire/repair.h"

#define REPAIR_REPORT_BYTES 3072
#define REPAIR_ASIDE        "set-aside" /* in the state directory */

struct repair {
    struct exec_ctx *ctx;
    const struct step *step; /* has this host's node_name, address and interface */
    struct record record;
    struct planes masters; /* including those that are off */
    bool is_master;
    bool applies; /* false: only report */
    char report[REPAIR_REPORT_BYTES];
    struct repair_order order;
    struct repair_answer answer;
};

step_function repair_task, repair_recover_keys;

/* Reports a fault, its repair and what that loses, in one line of at most 200 bytes:
 * "/usr/bin/kubelet is missing: reinstall the package kubelet". Returns r->applies. */
bool repair_announce(struct repair *r, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Moves a file or directory out of the way, if it exists, and reports where. For a mount point, it moves the
 * contents. */
int repair_set_aside(struct repair *r, const char *path, struct err *err);

typedef int repair_part(struct repair *r, struct err *err);

#endif
