/*
 * Starting the agent for `kpeer up` and taking it away after `kpeer leave`: as a systemd unit where systemd
 * runs, else as a background process. A start that fails is told to the caller. Only commands call this
 * module.
 */
#ifndef KPEER_DAEMON_H
#define KPEER_DAEMON_H

#include <limits.h>
#include <stdbool.h>

#include "peer/command/base/command.h"

#define DAEMON_UNIT "kpeer.service"

/* The unit as packages bring it: kpeer.service beside this file. */
extern const char daemon_unit[];

/* Whether systemd would start the agent: it runs, we are root, and this is no rehearsal. */
bool daemon_has_systemd(const struct config *cfg);

/* The program that runs: kpeer itself. */
int daemon_own_path(char out[static PATH_MAX], struct err *err);

/* Runs `kpeer up` with the settings that `call` was given by flags, and the NULL-ended arguments `more`.
 * Returns its exit status, or a code. */
int daemon_run_up(const struct call *call, const char *const *more, struct err *err);

/* Waits until no other `kpeer up` of the same state folder, which is made, is starting an agent. Returns a
 * descriptor: the turn ends when it is closed. */
int daemon_take_turn(const struct config *cfg, struct err *err);

/* Starts the agent with the flags that `call` was given and waits until it answers or failed. `how` gets
 * "systemd unit kpeer.service" or "background process, log in …". */
int daemon_start(const struct call *call, char *how, size_t how_bytes, struct err *err);

/* Whether systemd's unit runs the agent of `cfg`'s state folder, or would. A rehearsal beside it has another
 * one. */
bool daemon_owns(const struct config *cfg);

/* Moves the secrets out of a unit that kpeer 0.8.0 or earlier has written, where all users can read them. */
int daemon_hide_secrets(const struct config *cfg, struct err *err);

/* Stops and disables the unit, and removes what `up` wrote of it; nothing where there is no systemd. */
int daemon_remove(const struct config *cfg, struct err *err);

/* Whether such a unit is there that would start an agent at the next boot, or that `up` wrote. */
bool daemon_is_set_up(const struct config *cfg);

/* Whether the unit runs an agent now. */
bool daemon_runs(const struct config *cfg);

/* The text, which the caller frees, of a unit that starts `program` with the flags and KPEER_ settings of the
 * environment that `up` was given; of what a drop-in adds to another unit for it. */
int daemon_unit_text(const struct call *call, const char *program, char *const *env, bool dropin, char **out,
                     struct err *err);

#endif
