/*
 * The metrics over HTTP, on loopback: GET /metrics and nothing else.
 *
 * Opened before root is given up and used from the agent's loop alone, which it never blocks. Bounded in all:
 * EXPORTER_CLIENTS_MAX connections (the oldest makes room), EXPORTER_REQUEST_BYTES of a request,
 * EXPORTER_TIME_MS from the first byte to the last; one request a connection. What it answers is no secret,
 * as any process of this host may ask.
 */
#ifndef KPEER_EXPORTER_H
#define KPEER_EXPORTER_H

#include <stddef.h>
#include <stdint.h>

#include "peer/agent/http_server.h"
#include "protocol/base/err.h"

#define EXPORTER_CLIENTS_MAX   8
#define EXPORTER_REQUEST_BYTES 4096
#define EXPORTER_TIME_MS       5000

struct exporter {
    /* Makes the page, *n bytes, which is freed here; NULL: there is none just now. */
    char *(*page)(void *ctx, size_t *n);
    void *ctx;
    struct http_server *http; /* set by exporter_open; the caller dispatches and frees it */
};

/* Listens at an address, IPv4 or IPv6 as text. KPEER_EIO names it when it cannot be had. */
int exporter_open(struct exporter *e, const char *address, uint16_t port, struct err *err);

/* The status with which a request is answered, of which `n` bytes have come: 200, an error of RFC 9110, or 0
 * while its head is not whole. */
int exporter_judge(const char *bytes, size_t n);

#endif
