/* The protocol of repository_serve, apart from its sockets. */
#ifndef KPEER_BACKUP_RESTIC_SERVER_H
#define KPEER_BACKUP_RESTIC_SERVER_H

#include <openssl/bio.h>
#include <stdbool.h>

#include "peer/base/space.h"

struct server_rules {
    struct space_guard space;
    bool hides_data; /* the client can back up, but not read what is backed up */
    bool takes_keys; /* the directory has no repository yet, and a host may have a copy */
};

/* Answers the requests of one connection. The repository is the working directory. */
void server_answer(BIO *io, const struct server_rules *rules);

#endif
