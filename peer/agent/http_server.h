/*
 * The connections of a small HTTP server: one request each, with limits on their number, size and duration.
 * It runs in the agent's loop and never blocks. exporter.c and program_server.c supply the responses.
 *
 * An HTTP library would bring eight others, and TLS, into the process that holds the group key.
 */
#ifndef KPEER_HTTP_SERVER_H
#define KPEER_HTTP_SERVER_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/socket.h>

#define HTTP_CLIENTS_MAX   8
#define HTTP_REQUEST_BYTES 4096

struct http_response {
    FILE *to;          /* takes the head, and a body that is in memory */
    int file_fd;       /* borrowed; sent after that, from its start */
    size_t file_bytes; /* 0: no file */
};

struct http_service {
    size_t clients_max;   /* at most HTTP_CLIENTS_MAX */
    size_t request_bytes; /* at most HTTP_REQUEST_BYTES */
    uint32_t time_ms;     /* of one connection */
    bool drops_oldest;    /* to make room for a new client; otherwise that one waits in the kernel */
    /* Whether a new connection is served. It may close the listener. NULL: all are served. */
    bool (*admit)(void *ctx, int fd, const struct sockaddr_storage *from);
    /* Called once the request's head is complete, or has filled request_bytes. request[n] is a NUL. */
    void (*respond)(void *ctx, const char *request, size_t n, struct http_response *response);
};

struct http_server;

/* The server does not listen yet. NULL: errno says why. */
struct http_server *http_server_new(const struct http_service *service, void *ctx);
void http_server_free(struct http_server *s);

/* Accepts connections on the bound, non-blocking socket `fd` until `end_ms` (UINT64_MAX: always), instead of
 * on the previous one. The server owns `fd`, also on failure. False: errno says why. */
bool http_server_listen(struct http_server *s, int fd, int backlog, uint64_t end_ms);

/* Closes the listener. Connected clients are served to the end. */
void http_server_close_listener(struct http_server *s);

/* Becomes readable when there is work for http_server_dispatch. */
int http_server_fd(const struct http_server *s);
void http_server_dispatch(struct http_server *s, uint64_t now_ms);

/* Closes what has timed out. Returns when to call it again; UINT64_MAX: never, also if `s` is NULL. */
uint64_t http_server_tick(struct http_server *s, uint64_t now_ms);

#endif
