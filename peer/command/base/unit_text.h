/*
 * The lines that `kpeer up` adds to the agent's unit, in systemd's syntax. Pure; daemon.c calls this module.
 *
 * systemd shows a unit's variables and arguments to every user, whatever the mode of its file. Settings with
 * a secret therefore go into an environment file that only root can read.
 */
#ifndef KPEER_UNIT_TEXT_H
#define KPEER_UNIT_TEXT_H

#include <stdbool.h>
#include <stdio.h>

#include "protocol/base/err.h"

#define UNIT_TEXT_MARK         "# Written by `kpeer up`, removed by `kpeer leave`.\n"
#define UNIT_TEXT_SECRETS_PATH "/etc/systemd/system/kpeer.service.d/up.env"

/* Writes the line for `entry`, which is NAME=VALUE. */
void unit_text_put_variable(FILE *to, const char *entry);

/* Writes the line that starts the NULL-terminated `argv`. */
void unit_text_put_start(FILE *to, char *const *argv);

/* Whether a variable or a flag in `unit` has this value. */
bool unit_text_has_value(const char *unit, const char *value);

/* Splits a unit with such lines into *public_unit, which refers to UNIT_TEXT_SECRETS_PATH, and the text of
 * that file. Both are NULL if the unit has no secret. The caller frees them. KPEER_ENOMEM is the only error.
 */
int unit_text_split_secrets(const char *unit, char **public_unit, char **secrets, struct err *err);

#endif
