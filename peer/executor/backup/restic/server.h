/* The protocol of repository_serve, apart from its sockets. */
#ifndef KPEER_BACKUP_RESTIC_SERVER_H
#define KPEER_BACKUP_RESTIC_SERVER_H

#include <openssl/bio.h>

#include "peer/base/space.h"

/* Answers the requests of one connection. The repository is the working directory. */
void server_answer(BIO *io, const struct space_guard *space);

#endif
