/* Keeps an evicted host from running pods. Its files and volumes stay. For worker.c. */
#ifndef KPEER_NODE_FENCE_H
#define KPEER_NODE_FENCE_H

#include "peer/executor/base/context.h"

/* STEP_FENCE */
step_function fence_host;

#endif
