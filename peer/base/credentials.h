/* Reads backup.credentials_file: an environment file for sh or systemd, an AWS credentials file, or an SSH
 * private key. Nothing in it is run or expanded, and no message repeats a secret. */
#ifndef KPEER_CREDENTIALS_H
#define KPEER_CREDENTIALS_H

#include <jansson.h>

#include "protocol/base/err.h"

#define CREDENTIALS_ENV_MAX   32
#define CREDENTIALS_FILES_MAX 5

/*
 * `path` may be empty. Sets these fields of `settings`:
 *
 *   env       ["NAME=VALUE"] for restic
 *   files     {NAME: content} for the variables that name a file, which the other hosts do not have
 *   ssh_key   may be empty
 *   login     "USER:PASSWORD@" for the URL of a REST server, or empty
 *   offered   [PASSWORD]: the repository's, then its literal reading, which an older kpeer may have used
 *   doubt     what is probably a mistake, or empty. It is no error, because a repository may depend on it
 */
int credentials_read(const char *location, const char *path, json_t *settings, struct err *err);

#endif
