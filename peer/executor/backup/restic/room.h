/*
 * Which claims the built-in repository has room for, and which hosts get its copies. Pure.
 *
 * `hosts` is {NAME: {capacity, trusted, master, active, sizes}}, for the hosts that have answered:
 *
 *   capacity   the bytes that its copy could have
 *   trusted    it may have the admin kubeconfig, and so the other hosts' data
 *   master     it is one of the masters
 *   active     it has a copy that is not retired
 *   sizes      {VOLUME: bytes} of its claims
 */
#ifndef KPEER_BACKUP_RESTIC_ROOM_H
#define KPEER_BACKUP_RESTIC_ROOM_H

#include <jansson.h>
#include <stdbool.h>

#define ROOM_KEEPERS 2 /* beside the master: of three hosts, any one has all backups */

struct room_plan {
    json_int_t limit_bytes;  /* of the repository */
    json_int_t claim_bytes;  /* of the admitted claims */
    json_int_t growth_bytes; /* of those, since the previous backup */
};

/* Sorts `claims` (catalog.h) by size, and gives each a `size`. Those that do not fit get `left_out`, with the
 * reason. `previous` has the claims of the last backup, and `server` is the acting master. */
struct room_plan room_admit(json_t *claims, const json_t *previous, json_t *hosts, const char *server);

/* A new array with the names of the other hosts that get a copy of that size. */
json_t *room_choose_keepers(json_t *hosts, const char *server, json_int_t bytes);

/* Whether one of the hosts that have responded, other than the server, may store a copy. */
bool room_has_other_host(json_t *hosts, const char *server);

#endif
