/*
 * A TLS connection between the executors of two Nodes. Each side proves its name with its kubelet's client
 * certificate, whose key the agent cannot read.
 */
#ifndef KPEER_NODE_TUNNEL_H
#define KPEER_NODE_TUNNEL_H

#include <jansson.h>
#include <openssl/ssl.h>

#include "peer/executor/base/context.h"

struct tunnel_route {
    const char *own_address, *peer_address;
    const char *peer_name; /* of its Node */
    uint16_t port;
    uint32_t wait_ms; /* for the peer */
};

struct tunnel {
    SSL *ssl; /* owns the socket */
    int local;
    _Atomic uint64_t received_bytes;
};

#define cleanup_tunnel __attribute__((cleanup(tunnel_close)))
void tunnel_close(struct tunnel *t);

/* On a master: a TCP port that is open between the hosts and that no Service has. */
int tunnel_choose_port(struct exec_ctx *ctx, int *port, struct err *err);

const char *tunnel_address_of(const json_t *node);

/* Returns a socket, which the caller closes, or an error code. */
int tunnel_listen(const struct tunnel_route *route, struct err *err);

/* Accepts the peer on `listener`, and drops all other clients. With a negative `listener`, connects to the
 * peer. KPEER_ETIMEOUT has the cause of the last failure. */
int tunnel_open(struct tunnel *t, const struct exec_ctx *ctx, const struct tunnel_route *route, int listener,
                struct err *err);

/* For an HTTPS client on any Node, which can verify only a serving certificate: a master uses its API
 * server's. */
struct tunnel tunnel_for_server(const struct exec_ctx *ctx);

/* Then accepts one of `nodes`, {NAME: VALUE}, without reading a file. Takes over `fd`. Returns that Node's
 * value, or NULL. */
const json_t *tunnel_accept_node(struct tunnel *t, const json_t *nodes, int fd);

/* The client's side: connects to the master at route->peer_address. */
int tunnel_connect_server(struct tunnel *t, const struct exec_ctx *ctx, const struct tunnel_route *route,
                          struct err *err);

/* Waits until the peer's port accepts connections. Errors as of tunnel_open. */
int tunnel_await_listener(const struct tunnel_route *route, struct err *err);

/* Exchanges one short text with the peer. False: it sent none in time. */
bool tunnel_send(struct tunnel *t, const char *text);
bool tunnel_receive(struct tunnel *t, char *text, size_t room);

/* As spawn_run. The program's stdin is a socket that leads through the tunnel, which ends with the program.
 */
int tunnel_run(struct tunnel *t, struct spawn_request request, struct spawn_result *res, struct err *err);

#endif
