#include "peer/agent/exporter.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>

#include "peer/base/file.h"
#include "protocol/base/mem.h"

#define PATH "/metrics"

/* ---- what is asked ---- */

/* What is left of the head. */
struct text {
    const char *at, *end;
};

static bool is_token(char c)
{
    return isalnum((unsigned char)c) || (c && strchr("!#$%&'*+-.^_`|~", c));
}

static bool is_visible(char c)
{
    return c > ' ' && c < 0x7f;
}

static size_t count_span(const struct text *t, bool (*of)(char c))
{
    size_t n = 0;

    while (t->at + n < t->end && of(t->at[n]))
        n++;
    return n;
}

static bool take_word(struct text *t, const char *word)
{
    size_t n = strlen(word);

    if ((size_t)(t->end - t->at) < n || memcmp(t->at, word, n) != 0)
        return false;
    t->at += n;
    return true;
}

static bool is_value(char c)
{
    return c == '\t' || (c >= ' ' && c != 0x7f) || (c & 0x80);
}

/* Whether a value of Host names the loopback, with a port or without. A web page can make its own name lead
 * here, but not ask by another one. */
static bool names_loopback(const char *at, size_t n)
{
    char name[16]; /* of the longest address */
    struct in_addr in;
    size_t digits = 0;

    for (; n && (*at == ' ' || *at == '\t'); n--)
        at++;
    while (n && (at[n - 1] == ' ' || at[n - 1] == '\t'))
        n--;
    while (digits < n && isdigit((unsigned char)at[n - 1 - digits]))
        digits++;
    if (digits < n && at[n - 1 - digits] == ':')
        n -= digits + 1;
    if (n >= sizeof name)
        return false;
    memcpy(name, at, n);
    name[n] = '\0';
    return strcasecmp(name, "localhost") == 0 || strcmp(name, "[::1]") == 0 ||
           (inet_pton(AF_INET, name, &in) == 1 && ntohl(in.s_addr) >> 24 == 127);
}

/* One field, "Name: value" and its end of line; *hosts counts the fields Host, which name the loopback. */
static bool take_field(struct text *t, unsigned *hosts)
{
    size_t name = count_span(t, is_token), value;
    bool host = name == 4 && strncasecmp(t->at, "Host", 4) == 0;

    if (name == 0)
        return false;
    *hosts += host;
    t->at += name;
    if (!take_word(t, ":"))
        return false;
    value = count_span(t, is_value);
    if (host && !names_loopback(t->at, value))
        return false;
    t->at += value;
    return take_word(t, "\r\n");
}

/* A query is ignored, as a monitor may be told to send one. */
static bool is_path(const char *target, size_t n)
{
    size_t path = strlen(PATH);

    return n >= path && memcmp(target, PATH, path) == 0 && (n == path || target[path] == '?');
}

/* RFC 9112, 3 and 5, without what it allows for the sake of old peers. */
static int judge_head(struct text t)
{
    const char *method = t.at, *target;
    size_t method_bytes = count_span(&t, is_token), target_bytes;
    unsigned hosts = 0, minor;

    t.at += method_bytes;
    if (method_bytes == 0 || !take_word(&t, " "))
        return 400;
    target = t.at;
    target_bytes = count_span(&t, is_visible);
    t.at += target_bytes;
    if (target_bytes == 0 || !take_word(&t, " HTTP/"))
        return 400;
    if (t.end - t.at < 5 || !isdigit((unsigned char)t.at[0]) || t.at[1] != '.' ||
        !isdigit((unsigned char)t.at[2]) || t.at[3] != '\r' || t.at[4] != '\n')
        return 400;
    if (t.at[0] != '1')
        return 505;
    minor = (unsigned)(t.at[2] - '0');
    t.at += 5;
    while (!take_word(&t, "\r\n"))
        if (!take_field(&t, &hosts))
            return 400;
    if (hosts > 1 || (minor > 0 && hosts == 0))
        return 400;
    if (!is_path(target, target_bytes))
        return 404;
    return method_bytes == 3 && memcmp(method, "GET", 3) == 0 ? 200 : 405;
}

int exporter_judge(const char *bytes, size_t n)
{
    const char *end = memmem(bytes, n, "\r\n\r\n", 4);

    if (end)
        return judge_head((struct text){bytes, end + 4});
    return n < EXPORTER_REQUEST_BYTES ? 0 : 431;
}

/* ---- what is answered ---- */

static const char *status_reason(int status)
{
    switch (status) {
    case 200:
        return "OK";
    case 400:
        return "Bad Request";
    case 404:
        return "Not Found";
    case 405:
        return "Method Not Allowed";
    case 431:
        return "Request Header Fields Too Large";
    case 503:
        return "Service Unavailable";
    default:
        return "HTTP Version Not Supported";
    }
}

static void write_response(void *ctx, const char *request, size_t n, struct http_response *response)
{
    const struct exporter *e = ctx;
    char words[64];
    size_t body_bytes = 0;
    int status = exporter_judge(request, n);
    cleanup_free char *page = status == 200 ? e->page(e->ctx, &body_bytes) : NULL;

    if (status == 200 && !page)
        status = 503;
    if (!page)
        body_bytes = (size_t)snprintf(words, sizeof words, "%d %s\n", status, status_reason(status));
    fprintf(response->to,
            "HTTP/1.1 %d %s\r\nContent-Type: text/plain; %scharset=utf-8\r\nContent-Length: %zu\r\n"
            "%sCache-Control: no-store\r\nConnection: close\r\n\r\n",
            status, status_reason(status), page ? "version=0.0.4; " : "", body_bytes,
            status == 405 ? "Allow: GET\r\n" : "");
    fwrite(page ? page : words, 1, body_bytes, response->to);
}

/* ---- start and end ---- */

static socklen_t fill_address(struct sockaddr_storage *to, const char *address, uint16_t port)
{
    struct sockaddr_in in = {.sin_family = AF_INET, .sin_port = htons(port)};
    struct sockaddr_in6 in6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)};

    if (inet_pton(AF_INET, address, &in.sin_addr) == 1) {
        memcpy(to, &in, sizeof in);
        return sizeof in;
    }
    if (inet_pton(AF_INET6, address, &in6.sin6_addr) != 1)
        return 0;
    memcpy(to, &in6, sizeof in6);
    return sizeof in6;
}

int exporter_open(struct exporter *e, const char *address, uint16_t port, struct err *err)
{
    static const struct http_service service = {.clients_max = EXPORTER_CLIENTS_MAX,
                                                .request_bytes = EXPORTER_REQUEST_BYTES,
                                                .time_ms = EXPORTER_TIME_MS,
                                                .drops_oldest = true,
                                                .respond = write_response};
    struct sockaddr_storage at = {0};
    socklen_t n = fill_address(&at, address, port);
    int one = 1;

    if (n == 0)
        return err_set(err, KPEER_EINVAL, "metrics: %s is not a valid address", address);
    e->http = http_server_new(&service, e);
    int fd = e->http ? socket(at.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0) : -1;

    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one) ||
        bind(fd, (struct sockaddr *)&at, n))
        file_close(&fd);
    else if (http_server_listen(e->http, fd, EXPORTER_CLIENTS_MAX, UINT64_MAX))
        return 0;
    err_errno(err, errno, "cannot serve metrics at %s port %u", address, port);
    err_hint(err, "set another port in kpeer.yaml, as metrics: \"127.0.0.1:7375\", then: `sudo kpeer up`");
    http_server_free(e->http);
    e->http = NULL;
    return KPEER_EIO;
}
