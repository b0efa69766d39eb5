#include "peer/executor/base/web.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <limits.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "protocol/base/mem.h"

#define ANSWER_MAX  ((size_t)8 * 1024 * 1024)
#define RETRY_MAX_S 60
#define SESSIONS    4
#define PART_BYTES  16384 /* a TLS record */

struct link {
    int fd;
    SSL *ssl;          /* NULL: without TLS */
    char session[128]; /* empty: it is closed after this response */
};

static void limit_waiting(int fd, uint32_t ms)
{
    const struct timeval most = {.tv_sec = ms / 1000, .tv_usec = (suseconds_t)(ms % 1000) * 1000};

    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &most, sizeof(most));
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &most, sizeof(most));
}

int web_connect(const char *address, uint16_t port)
{
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(port)};
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
    bool is_v4 = inet_pton(AF_INET, address, &v4.sin_addr) == 1;
    int fd;

    if (!is_v4 && inet_pton(AF_INET6, address, &v6.sin6_addr) != 1)
        return -EINVAL;
    fd = socket(is_v4 ? AF_INET : AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -errno;
    limit_waiting(fd, WEB_MS);
    if (is_v4 ? connect(fd, (const struct sockaddr *)&v4, sizeof(v4))
              : connect(fd, (const struct sockaddr *)&v6, sizeof(v6))) {
        int why = errno == EINPROGRESS ? ETIMEDOUT : errno;

        close(fd);
        return -why;
    }
    return fd;
}

/* 0: the server has closed the connection in order; negative: a timeout, or the connection broke. */
static ssize_t read_some(const struct link *l, char *to, size_t room)
{
    int got;

    if (!l->ssl)
        return recv(l->fd, to, room, 0);
    got = SSL_read(l->ssl, to, (int)room);
    return got > 0 ? got : SSL_get_error(l->ssl, got) == SSL_ERROR_ZERO_RETURN ? 0 : -1;
}

static bool send_all(const struct link *l, const char *text)
{
    size_t n = strlen(text);

    return l->ssl ? SSL_write(l->ssl, text, (int)n) == (int)n
                  : send(l->fd, text, n, MSG_NOSIGNAL) == (ssize_t)n;
}

/* The number in a header, or `most` if that is less; negative: there is no such header. */
static long read_header(const char *text, const char *name, unsigned long most)
{
    const char *end = strstr(text, "\r\n\r\n");

    for (const char *line = text; end && line < end; line = strchr(line, '\n') + 1) {
        if (strncasecmp(line, name, strlen(name)) == 0) {
            unsigned long value = strtoul(line + strlen(name), NULL, 10);
            return (long)(value < most ? value : most);
        }
    }
    return -1;
}

/* The size of headers and body by Content-Length; 0: not known. */
static size_t announced_bytes(const char *text)
{
    long length = read_header(text, "Content-Length:", ANSWER_MAX);

    return length < 0 ? 0 : (size_t)(strstr(text, "\r\n\r\n") + 4 - text + length);
}

/* Moves the complete chunks (RFC 9112, section 7.1) from text[*next] on to text[*end]. True: that was the
 * last one. */
static bool join_chunks(char *text, size_t n, size_t *next, size_t *end)
{
    for (const char *line_end;
         isxdigit((unsigned char)text[*next]) && (line_end = strchr(text + *next, '\n'));) {
        size_t size = strtoul(text + *next, NULL, 16), data = (size_t)(line_end + 1 - text);
        if (size > ANSWER_MAX || data + size + 2 > n)
            break;
        if (size == 0)
            return true;
        memmove(text + *end, text + data, size);
        *end += size;
        *next = data + size + 2;
    }
    return false;
}

/* Reads up to the announced length or the last chunk, or else until the server closes the connection. */
static int read_whole(const struct link *l, char text[static ANSWER_MAX + 1], size_t *bytes, struct err *err)
{
    size_t n = 0, whole = 0, chunk = 0, joined = 0;

    while (!whole || n < whole) {
        if (n == ANSWER_MAX)
            return err_set(err, KPEER_ELIMIT, "the response is longer than %zu bytes", ANSWER_MAX);
        ssize_t got = read_some(l, text + n, ANSWER_MAX - n);
        if (got == 0 && !whole && !chunk)
            break;
        if (got <= 0)
            return err_set(err, KPEER_EIO, "%s", n ? "the response is incomplete" : "no answer");
        n += (size_t)got;
        text[n] = 0;
        if (!chunk && read_header(text, "Transfer-Encoding: chunked", 0) == 0)
            chunk = joined = (size_t)(strstr(text, "\r\n\r\n") + 4 - text);
        whole = !chunk ? announced_bytes(text) : join_chunks(text, n, &chunk, &joined) ? joined : 0;
    }
    *bytes = whole ? whole : n;
    explicit_bzero(text + *bytes, n - *bytes);
    return 0;
}

static int read_answer(struct link *l, struct web_answer *out, struct err *err)
{
    cleanup_free char *text = malloc(ANSWER_MAX + 1);
    size_t n = 0;
    char *body;
    int code;

    if (!text)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    code = read_whole(l, text, &n, err);
    if (code)
        return code;
    text[n] = 0;
    body = strstr(text, "\r\n\r\n");
    if (!body || sscanf(text, "HTTP/1.%*1[01] %3d", &out->status) != 1)
        return err_set(err, KPEER_EIO, "no answer");
    if (!text_after(text, "HTTP/1.1") || read_header(text, "Connection: close", 0) == 0)
        l->session[0] = 0;
    long wait_s = read_header(text, "Retry-After:", RETRY_MAX_S);
    out->retry_after_ms = wait_s > 0 ? (uint32_t)wait_s * 1000 : 0;
    body += 4;
    out->n = n - (size_t)(body - text);
    out->body = malloc(out->n + 1);
    if (!out->body)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    memcpy(out->body, body, out->n + 1);
    explicit_bzero(text, n);
    return 0;
}

/* A server that has lost its power closes no connection. This notices it within 20 s. */
static void keep_alive(int fd)
{
    const int on = 1, seconds = 5, probes = 3;

    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, sizeof(seconds));
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &seconds, sizeof(seconds));
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof(probes));
}

static int follow_answer(const struct link *l, const struct web_request *r, struct web_answer *out,
                         struct err *err)
{
    char part[PART_BYTES + 1];
    ssize_t got;

    keep_alive(l->fd);
    do {
        errno = 0;
        got = read_some(l, part, PART_BYTES);
        if (got < 0 && errno != EAGAIN && errno != EINTR)
            return err_set(err, KPEER_EIO, "the connection broke");
        part[got > 0 ? got : 0] = 0;
        if (got >= 0 && !out->status && sscanf(part, "HTTP/1.%*1[01] %3d", &out->status) != 1)
            return err_set(err, KPEER_EIO, "no answer");
    } while (got != 0 && (!out->status || out->status == 200) && r->follow(r->arg, got > 0));
    return 0;
}

static int ask_path(struct link *l, const struct web_request *r, struct web_answer *out, struct err *err)
{
    char head[2 * PATH_MAX + 512], content[128] = "";

    if (strpbrk(r->path, " \r\n") || strlen(r->path) >= PATH_MAX)
        return err_set(err, KPEER_EINVAL, "invalid request path");
    if (r->body)
        snprintf(content, sizeof(content), "Content-Type: %s\r\nContent-Length: %zu\r\n", r->media_type,
                 strlen(r->body));
    const char *usual = TEXTF("Host: %s\r\nAccept: application/json\r\nUser-Agent: kpeer\r\n", r->address);
    snprintf(head, sizeof(head), "%s %s HTTP/1.%d\r\n%.4096s%s\r\n", r->method ? r->method : "GET", r->path,
             l->session[0] != 0, r->headers ? r->headers : usual, content);
    if (!send_all(l, head) || (r->body && !send_all(l, r->body)))
        return err_set(err, KPEER_EIO, "the connection broke");
    return r->follow ? follow_answer(l, r, out, err) : read_answer(l, out, err);
}

/* A certificate that is not taken is a refusal. A server that starts, or has too much to do, breaks off. */
static int fail_tls(const SSL *ssl, struct err *err)
{
    long verified = ssl ? SSL_get_verify_result(ssl) : X509_V_OK;
    unsigned long said = ERR_peek_last_error();
    const char *why = verified != X509_V_OK ? X509_verify_cert_error_string(verified)
                      : said                ? ERR_reason_error_string(said)
                                            : NULL;
    int code = ssl && verified == X509_V_OK ? KPEER_EIO : KPEER_EAUTH;

    err_set(err, code, "TLS handshake failed: %s", why ? why : "no response");
    ERR_clear_error();
    return code;
}

static bool is_set_up(SSL_CTX *tls, const struct web_client *client)
{
    if (!client->ca)
        return tls != NULL;
    const char *key_file = client->key_file ? client->key_file : client->own_file;
    return tls && SSL_CTX_load_verify_file(tls, client->ca) == 1 &&
           (!client->own_file || (SSL_CTX_use_certificate_chain_file(tls, client->own_file) == 1 &&
                                  SSL_CTX_use_PrivateKey_file(tls, key_file, SSL_FILETYPE_PEM) == 1));
}

static int start_tls(struct link *l, const struct web_request *r, struct err *err)
{
    const struct web_client *client = r->client;
    SSL_CTX *tls = SSL_CTX_new(TLS_client_method());
    SSL *ssl = l->ssl = is_set_up(tls, client) ? SSL_new(tls) : NULL;

    if (ssl)
        SSL_set_verify(ssl, client->ca ? SSL_VERIFY_PEER : SSL_VERIFY_NONE, NULL);
    SSL_CTX_free(tls);
    return ssl && SSL_set1_host(ssl, r->address) == 1 && SSL_set_fd(ssl, l->fd) == 1 && SSL_connect(ssl) == 1
               ? 0
               : fail_tls(ssl, err);
}

void web_prepare(void)
{
    static SSL_CTX *kept;

    kept = kept ? kept : SSL_CTX_new(TLS_client_method());
}

static int ask_link(struct link *l, const struct web_request *request, struct web_answer *out,
                    struct err *err)
{
    limit_waiting(l->fd, request->timeout_ms ? request->timeout_ms : WEB_MS);
    /* Else the body would wait for the acknowledgment of the headers. */
    setsockopt(l->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    memset(out, 0, sizeof(*out));
    int code = request->client && !l->ssl ? start_tls(l, request, err) : 0;
    return code ? code : ask_path(l, request, out, err);
}

int web_ask(int fd, const struct web_request *request, struct web_answer *out, struct err *err)
{
    struct link l = {.fd = fd};
    int code = ask_link(&l, request, out, err);

    SSL_free(l.ssl);
    return code;
}

static void close_link(struct link *l)
{
    SSL_free(l->ssl);
    close(l->fd);
    *l = (struct link){0};
}

/* The open one of that session, else an unused one, else NULL. An idle one is readable once the server has
 * closed it. */
static struct link *find_link(const char *session)
{
    static struct link links[SESSIONS];
    struct link *unused = NULL;

    for (struct link *l = links; l < links + SESSIONS; l++) {
        if (l->session[0] && poll(&(struct pollfd){l->fd, POLLIN, 0}, 1, 0) != 0)
            close_link(l);
        if (strcmp(l->session, session) == 0)
            return l;
        unused = l->session[0] ? unused : l;
    }
    return unused;
}

int web_send(const char *address, uint16_t port, const char *session, const struct web_request *request,
             struct web_answer *out, struct err *err)
{
    const char *key = session ? TEXTF("%d %s %u %s", getpid(), address, port, session) : NULL;
    struct link single = {0}, *kept = key ? find_link(key) : NULL, *l = kept ? kept : &single;

    memset(out, 0, sizeof(*out));
    if (!l->session[0] && (l->fd = web_connect(address, port)) < 0)
        return err_set(err, KPEER_EIO, "%s", strerror(-l->fd));
    mem_clip_text(l->session, sizeof l->session, kept ? key : "");
    int code = ask_link(l, request, out, err);
    if (code || !l->session[0])
        close_link(l);
    return code;
}

int web_get(const char *address, uint16_t port, const char *path, const struct web_client *client,
            struct web_answer *out, struct err *err)
{
    return web_send(address, port, NULL,
                    &(struct web_request){.address = address, .path = path, .client = client}, out, err);
}
