#include "peer/agent/http_server.h"

#include <errno.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "protocol/base/mem.h"
#include "protocol/base/wake.h"

#define PIECE_BYTES (32 * 1024)

struct client {
    int fd; /* -1: free slot */
    uint64_t end_ms;
    char request[HTTP_REQUEST_BYTES + 1];
    size_t request_bytes;
    struct http_response response;
    char *text; /* what was written to response.to; NULL until then */
    size_t text_bytes;
    size_t sent_bytes; /* of the text, then of the file */
};

struct http_server {
    const struct http_service *service;
    void *ctx;
    int epoll_fd;
    int listen_fd;
    uint64_t listen_end_ms;
    struct client client[HTTP_CLIENTS_MAX];
};

/* `c` is NULL for the listener. */
static bool set_events(const struct http_server *s, int operation, struct client *c, uint32_t events)
{
    struct epoll_event event = {.events = events, .data.ptr = c};

    return epoll_ctl(s->epoll_fd, operation, c ? c->fd : s->listen_fd, &event) == 0;
}

static void close_client(struct http_server *s, struct client *c)
{
    if (c->fd < 0)
        return;
    set_events(s, EPOLL_CTL_DEL, c, 0);
    close(c->fd);
    free(c->text);
    *c = (struct client){.fd = -1};
    if (s->listen_fd >= 0)
        set_events(s, EPOLL_CTL_MOD, NULL, EPOLLIN);
}

static bool has_unsent(const struct client *c)
{
    return c->sent_bytes < c->text_bytes + c->response.file_bytes;
}

static ssize_t send_file_piece(const struct client *c)
{
    char piece[PIECE_BYTES];
    int fd = c->response.file_fd;
    off_t offset = (off_t)(c->sent_bytes - c->text_bytes);
    ssize_t n = lseek(fd, offset, SEEK_SET) < 0 ? -1 : read(fd, piece, sizeof piece);

    errno = EIO;
    return n > 0 ? send(c->fd, piece, (size_t)n, MSG_NOSIGNAL) : -1;
}

/* Sends one piece, because the agent has other work too. False: the connection is to be closed. */
static bool send_response(struct http_server *s, struct client *c)
{
    ssize_t n = c->sent_bytes < c->text_bytes
                    ? send(c->fd, c->text + c->sent_bytes, c->text_bytes - c->sent_bytes, MSG_NOSIGNAL)
                    : send_file_piece(c);

    if (n < 0)
        return errno == EAGAIN || errno == EINTR;
    c->sent_bytes += (size_t)n;
    /* The client closes first. Otherwise data that it still sends would cause a reset, and lose the response.
     */
    return has_unsent(c) || (set_events(s, EPOLL_CTL_MOD, c, EPOLLIN) && shutdown(c->fd, SHUT_WR) == 0);
}

static bool start_response(struct http_server *s, struct client *c)
{
    c->response.to = open_memstream(&c->text, &c->text_bytes);
    if (!c->response.to)
        return false;
    s->service->respond(s->ctx, c->request, c->request_bytes, &c->response);
    bool failed = ferror(c->response.to) != 0;

    if (fclose(c->response.to) || failed)
        return false;
    return set_events(s, EPOLL_CTL_MOD, c, EPOLLIN | EPOLLOUT) && send_response(s, c);
}

/* What follows the head is discarded. False: the connection is to be closed. */
static bool receive_request(struct http_server *s, struct client *c)
{
    size_t limit = s->service->request_bytes, used = c->text ? 0 : c->request_bytes;
    ssize_t n = recv(c->fd, c->request + used, limit - used, 0);

    if (n < 0)
        return errno == EAGAIN || errno == EINTR;
    if (n == 0) /* the client may still read */
        return has_unsent(c) && set_events(s, EPOLL_CTL_MOD, c, EPOLLOUT);
    if (c->text)
        return true;
    c->request_bytes += (size_t)n;
    if (c->request_bytes < limit && !memmem(c->request, c->request_bytes, "\r\n\r\n", 4))
        return true;
    return start_response(s, c);
}

/* A free slot, else that of the oldest client. */
static struct client *next_slot(struct http_server *s)
{
    struct client *oldest = &s->client[0];

    for (size_t i = 1; i < s->service->clients_max; i++)
        if (s->client[i].end_ms < oldest->end_ms)
            oldest = &s->client[i];
    return oldest;
}

static void accept_clients(struct http_server *s, uint64_t now_ms)
{
    for (size_t i = 0; i < HTTP_CLIENTS_MAX && s->listen_fd >= 0; i++) {
        struct client *c = next_slot(s);
        struct sockaddr_storage from = {0};
        socklen_t size = sizeof from;

        if (c->fd >= 0 && !s->service->drops_oldest) {
            set_events(s, EPOLL_CTL_MOD, NULL, 0); /* until close_client */
            return;
        }
        int fd = accept4(s->listen_fd, (struct sockaddr *)&from, &size, SOCK_CLOEXEC | SOCK_NONBLOCK);
        if (fd < 0)
            return;
        close_client(s, c);
        c->fd = fd;
        c->end_ms = now_ms + s->service->time_ms;
        if ((s->service->admit && !s->service->admit(s->ctx, fd, &from)) ||
            !set_events(s, EPOLL_CTL_ADD, c, EPOLLIN))
            close_client(s, c);
    }
}

void http_server_dispatch(struct http_server *s, uint64_t now_ms)
{
    struct epoll_event event[HTTP_CLIENTS_MAX + 1];
    int n = epoll_wait(s->epoll_fd, event, COUNT_OF(event), 0);

    for (int i = 0; i < n; i++) {
        struct client *c = event[i].data.ptr;
        bool writable = event[i].events & EPOLLOUT;
        bool readable = event[i].events & (EPOLLIN | EPOLLHUP | EPOLLERR);

        if (c && ((writable && !send_response(s, c)) || (readable && !receive_request(s, c))))
            close_client(s, c);
    }
    accept_clients(s, now_ms); /* last: a new client may take the slot of one that has an event above */
}

uint64_t http_server_tick(struct http_server *s, uint64_t now_ms)
{
    uint64_t wake = UINT64_MAX;

    if (!s)
        return wake;
    if (now_ms >= s->listen_end_ms)
        http_server_close_listener(s);
    wake_at(&wake, s->listen_end_ms, now_ms);
    for (size_t i = 0; i < HTTP_CLIENTS_MAX; i++) {
        if (now_ms >= s->client[i].end_ms)
            close_client(s, &s->client[i]);
        wake_at(&wake, s->client[i].end_ms, now_ms);
    }
    return wake;
}

int http_server_fd(const struct http_server *s)
{
    return s->epoll_fd;
}

bool http_server_listen(struct http_server *s, int fd, int backlog, uint64_t end_ms)
{
    http_server_close_listener(s);
    s->listen_fd = fd;
    s->listen_end_ms = end_ms;
    if (listen(fd, backlog) == 0 && set_events(s, EPOLL_CTL_ADD, NULL, EPOLLIN))
        return true;
    http_server_close_listener(s);
    return false;
}

void http_server_close_listener(struct http_server *s)
{
    file_close(&s->listen_fd);
    s->listen_fd = -1;
    s->listen_end_ms = 0;
}

struct http_server *http_server_new(const struct http_service *service, void *ctx)
{
    struct http_server *s = malloc(sizeof *s);

    if (!s)
        return NULL;
    *s = (struct http_server){
        .service = service, .ctx = ctx, .epoll_fd = epoll_create1(EPOLL_CLOEXEC), .listen_fd = -1};
    for (size_t i = 0; i < HTTP_CLIENTS_MAX; i++)
        s->client[i].fd = -1;
    if (s->epoll_fd >= 0)
        return s;
    free(s);
    return NULL;
}

void http_server_free(struct http_server *s)
{
    if (!s)
        return;
    http_server_close_listener(s);
    for (size_t i = 0; i < HTTP_CLIENTS_MAX; i++)
        close_client(s, &s->client[i]);
    close(s->epoll_fd);
    free(s);
}
