/* The health check's warning about claims that use far more than they have requested. Nothing enforces a
 * claim's size: all volumes of a host share one file system. */
#ifndef KPEER_HEALTH_CLAIM_SIZES_H
#define KPEER_HEALTH_CLAIM_SIZES_H

#include <time.h>

#include "peer/executor/base/context.h"

/* `disk` is from disk_check. The volumes are measured again only if its free space has changed, or after a
 * while. */
void claim_sizes_check(struct exec_ctx *ctx, const struct disk_usage *disk, time_t now,
                       struct step_result *result);

#endif
