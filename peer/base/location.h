/* The location of a backup repository, in restic's syntax. Pure. No message repeats the location. */
#ifndef KPEER_LOCATION_H
#define KPEER_LOCATION_H

#include <stdbool.h>

#include "protocol/base/err.h"

/* Also refuses a password in it, because every member's status shows the location. */
int location_check(const char *location, struct err *err);

/* Why restic probably reads a valid location differently from its author; NULL: no reason. */
const char *location_doubt(const char *location);

#define LOCATION_HIDDEN "***"

/* Hides the login and query of each URL in `text`, and returns it. An SFTP user without a password stays. */
char *location_hide(char *text);
bool location_has_login(const char *text);

#endif
