/*
 * Gives kpeer itself over HTTP to a host that has none: one file, at the given addresses, for a while.
 *
 * Only the portable program has something to give. Offered with each invitation (inviting.c), and used from
 * the agent's loop alone, which it never blocks. Bounded in all: PROGRAM_CLIENTS_MAX connections at a time,
 * the others wait in the kernel; PROGRAM_CALLERS_MAX in all; PROGRAM_RATE bytes a second and PROGRAM_TIME_MS
 * for each. What is sent is read from the file piece by piece. It is no secret, and who gets it compares it
 * with a hash that came another way.
 */
#ifndef KPEER_PROGRAM_SERVER_H
#define KPEER_PROGRAM_SERVER_H

#include <stddef.h>
#include <stdint.h>

#include "peer/agent/http_server.h"
#include "protocol/base/address.h"
#include "protocol/base/err.h"
#include "protocol/base/ports.h"

#define PROGRAM_CLIENTS_MAX 4
#define PROGRAM_CALLERS_MAX 64
#define PROGRAM_RATE        (8u << 20)
#define PROGRAM_TIME_MS     120000
#define PROGRAM_NETS_MAX    4
#define PROGRAM_HASH_TEXT   65

struct program_server;

/* Gives what `fd` is open for, which stays the caller's. `machine` is the processor it is for, as `uname -m`
 * says it. Nothing is offered yet. */
int program_server_new(struct program_server **out, int fd, const char *machine, struct err *err);
void program_server_free(struct program_server *s);

/* Listens on a free port until `end_ms`, for callers who connect to one of the own addresses in
 * `net`. What was offered before is over. */
int program_server_offer(struct program_server *s, const struct network *net, size_t net_count,
                         uint64_t end_ms, struct err *err);
/* Nobody else is let in; who is served already is served to the end. */
void program_server_withdraw(struct program_server *s);

/* The SHA-256 of the file, in hexadecimal. */
int program_server_hash(struct program_server *s, char out[static PROGRAM_HASH_TEXT], struct err *err);
uint16_t program_server_port(const struct program_server *s);

/* The server for the agent's loop to dispatch; NULL if `s` is NULL. */
struct http_server *program_server_http(const struct program_server *s);

#endif
