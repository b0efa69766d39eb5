/*
 * One question over HTTP, with or without TLS, to an address.
 */
#ifndef KPEER_WEB_H
#define KPEER_WEB_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/err.h"

#define WEB_MS 3000 /* for each part of it: connecting, sending, a part of the answer */

enum {
    WEB_OK = 200,
    WEB_REDIRECT = 300,
    WEB_FORBIDDEN = 403,
    WEB_NOT_FOUND = 404,
    WEB_CONFLICT = 409,
    WEB_GONE = 410,
    WEB_TOO_MANY = 429,
    WEB_SERVER_ERROR = 500,
    WEB_UNAVAILABLE = 503,
};

/* Who asks, over TLS: files in PEM. Both NULL: anybody asks, and whoever answers is believed. */
struct web_client {
    const char *ca;       /* authorities of the server */
    const char *own_file; /* certificate and key; NULL: anonymous */
    const char *key_file; /* NULL, unless the key has a file of its own */
};

struct web_answer {
    int status; /* 200 */
    char *body; /* NUL-ended; the caller frees it */
    size_t n;
    uint32_t retry_after_ms; /* Retry-After, at most a minute; 0: none */
};

/* GET `path` from ADDRESS, PORT. `client` NULL: without TLS. KPEER_EIO: nobody answers there, as the text
 * says; KPEER_EAUTH: it is another server, or refuses the certificate; KPEER_ELIMIT: the response is over 8
 * MiB. An incomplete response is an error. */
int web_get(const char *address, uint16_t port, const char *path, const struct web_client *client,
            struct web_answer *out, struct err *err);

struct web_request {
    const char *address; /* or name of the server, as its certificate has it */
    const char *path;
    const struct web_client *client;
    const char *method;            /* NULL: GET */
    const char *body, *media_type; /* NULL: none */
    const char *headers;           /* whole lines of 4 KiB at most, in place of Host, Accept and User-Agent */
    uint32_t timeout_ms;           /* in place of WEB_MS; 0: that */
    /* For a response without an end, such as a watch. Called with true when a part of it has arrived, which
     * is discarded, and with false after WEB_MS of silence or a signal. Returns whether to continue. */
    bool (*follow)(void *arg, bool arrived);
    void *arg;
};

/* As web_get, on a connected socket. */
int web_ask(int fd, const struct web_request *request, struct web_answer *out, struct err *err);

/* As web_get. Requests with the same `session` reuse a connection, and ignore all but the first `client`.
 * With NULL, each has its own. */
int web_send(const char *address, uint16_t port, const char *session, const struct web_request *request,
             struct web_answer *out, struct err *err);

/* Gets TLS ready for all that this process and its children ask afterwards, which takes longer than asking.
 */
void web_prepare(void);

/* A connected socket, which the caller closes; negative: errno. It waits for nothing longer than WEB_MS. */
int web_connect(const char *address, uint16_t port);

#endif
