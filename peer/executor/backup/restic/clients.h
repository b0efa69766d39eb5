/* The addresses from which hosts may connect to the directory server. */
#ifndef KPEER_BACKUP_RESTIC_CLIENTS_H
#define KPEER_BACKUP_RESTIC_CLIENTS_H

#include <jansson.h>

#include "peer/executor/base/context.h"

struct clients {
    const json_t *hosts; /* {NAME: true} */
    json_t *addresses;   /* an empty object at first; the caller releases it */
    uint64_t listed_ms;
};

/* Accepts a connection. If it is not from one of the hosts, closes it unread and returns -1. */
int clients_accept(struct exec_ctx *ctx, struct clients *clients, int listener);

/* restic cannot choose its source address. If that is not the address of the Node `name`, this notes it
 * there. */
int clients_announce(struct exec_ctx *ctx, const char *name, const char *server, struct err *err);

#endif
