/* Finds directories of unpacked images and containers that were deleted behind containerd's back. */
#ifndef KPEER_DRIFT_SNAPSHOTS_H
#define KPEER_DRIFT_SNAPSHOTS_H

#include "peer/executor/base/context.h"

#define SNAPSHOTS_LOST "containerd's snapshot directories were deleted"

/* Whether containerd lists more overlayfs snapshots than have a directory. False if that is unknown. It
 * starts ctr only if containerd has restarted or the number of directories has changed, since the last check
 * passed.
 */
bool snapshots_are_lost(struct exec_ctx *ctx);

#endif
