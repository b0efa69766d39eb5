/*
 * The caller's end of the socket pair to an executor: sending frames to it, and waiting for its exit. Used by
 * the agent, and by commands that start an executor of their own.
 */
#ifndef KPEER_EXECUTOR_LINK_H
#define KPEER_EXECUTOR_LINK_H

#include <sys/types.h>

#include "protocol/wire/step.h"

#define EXECUTOR_LINK_STOP_MS 20000 /* more than a child's grace time */

/* Sends an encoded frame, then wipes and frees it. KPEER_ETIMEOUT: the executor hangs. */
int executor_link_send(int fd, uint8_t *frame, size_t n, struct err *err);
int executor_link_run(int fd, const struct step *step, struct err *err);
int executor_link_cancel(int fd, uint32_t id, struct err *err);

/* Whether the executor has exited within `timeout_ms`. `status`, as of waitpid, may be NULL. */
bool executor_link_reap(pid_t pid, int timeout_ms, int *status);

/* Closes `fd`, upon which the executor stops its workers and exits, and waits for that. False: it took longer
 * than EXECUTOR_LINK_STOP_MS, and was killed if the caller may do that. Negative arguments are skipped. */
bool executor_link_close(int fd, pid_t pid);

#endif
