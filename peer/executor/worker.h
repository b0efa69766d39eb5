/*
 * One step, carried out: what a worker process does from its fork to its exit. The executor alone uses this
 * module.
 */
#ifndef KPEER_WORKER_H
#define KPEER_WORKER_H

#include <stdint.h>

#include "peer/executor/base/context.h"
#include "protocol/wire/step.h"

/* The most that a step may take, in milliseconds: what the asker wants, an hour at most. Without a wish of
 * the asker's it ends sooner when nothing moves (patience.h). */
uint32_t worker_limit_ms(const struct step *step);

/* Carries out a step that step_check has passed, in this process, and fills the result, which the caller ends
 * with step_result_fini. Progress goes to `progress`. `agent_fd`: as in struct exec_ctx. */
void worker_run(const struct executor_config *cfg, const struct step *step, int agent_fd,
                void (*progress)(void *arg, const struct step_progress *p), void *progress_arg,
                struct step_result *result);

/* A result that says a step failed, its texts made fit for a frame. */
void worker_fail(struct step_result *result, uint32_t id, enum step_kind kind, const struct err *err);

step_function settings_share;

#endif
