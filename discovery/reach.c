#include "discovery/reach.h"

#include <arpa/inet.h>
#include <errno.h>
#include <net/if.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "protocol/base/mem.h"

#define PROOF_BYTES   16
#define IP_UDP_BYTES  28 /* headers in front of a datagram */
#define GUESTS_MAX    128
#define TRIES_MAX     (SURVEY_SPREAD * SURVEY_TCP_PORTS)
#define ENDS_MAX      (SURVEY_PORTS + GUESTS_MAX + TRIES_MAX)
#define EVENTS        64
#define DATAGRAMS     256 /* taken in at once */
#define RECEIVE_BYTES (1024 * 1024)

/* Datagrams are sent at once, and again for as long as nobody says that it is enough. */
static const uint32_t round_ms[] = {0, 300, 900, 1800};

enum end_kind { END_FREE = 0, END_LISTENER, END_GUEST, END_HEARER, END_TRY };

struct end {
    enum end_kind kind;
    int fd;
    unsigned host, port; /* of a try: its place in the order; of a listener: its port's place */
    uint8_t got[PROOF_BYTES];
    size_t got_bytes;
};

struct datagram {
    uint8_t proof[PROOF_BYTES];
    uint8_t sender[PEER_ID_BYTES];
    uint8_t length[2]; /* of the IP packet */
    uint8_t rest[];
};

struct reach {
    int epoll_fd;
    reach_callback *report;
    void *ctx;
    struct reach_order order; /* survey 0: none */
    struct reach_report told;
    bool due; /* to be reported at the next tick */
    bool reported;
    uint64_t begun_ms;
    size_t rounds; /* of datagrams that were sent */
    size_t tries;  /* that go on */
    struct end end[ENDS_MAX];
    uint8_t buffer[SURVEY_MTU_MAX];
};

/* ---- ends ---- */

/* A reset leaves nothing behind: the port is free at once for whoever needs it. */
static void close_hard(int fd)
{
    struct linger now = {.l_onoff = 1, .l_linger = 0};
    (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &now, sizeof now);
    close(fd);
}

/* Owns `fd`, also when it fails and returns NULL. */
static struct end *add_end(struct reach *r, struct end end, uint32_t events)
{
    uint32_t i = 0;
    while (i < ENDS_MAX && r->end[i].kind != END_FREE)
        i++;
    struct epoll_event ev = {.events = events, .data.u32 = i};
    if (i == ENDS_MAX || epoll_ctl(r->epoll_fd, EPOLL_CTL_ADD, end.fd, &ev)) {
        close_hard(end.fd);
        return NULL;
    }
    r->tries += end.kind == END_TRY;
    r->end[i] = end;
    return &r->end[i];
}

static bool await_input(struct reach *r, const struct end *e)
{
    struct epoll_event ev = {.events = EPOLLIN, .data.u32 = (uint32_t)(e - r->end)};
    return epoll_ctl(r->epoll_fd, EPOLL_CTL_MOD, e->fd, &ev) == 0;
}

static void drop_end(struct reach *r, struct end *e)
{
    r->tries -= e->kind == END_TRY;
    close_hard(e->fd);
    e->kind = END_FREE;
}

static void close_all(struct reach *r)
{
    for (size_t i = 0; i < ENDS_MAX; i++)
        if (r->end[i].kind != END_FREE)
            drop_end(r, &r->end[i]);
    sodium_memzero(&r->order, sizeof r->order);
    r->due = r->reported = false;
    r->rounds = 0;
}

static bool to_sockaddr(const char *text, uint16_t port, struct sockaddr_in *out)
{
    *out = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port)};
    return inet_pton(AF_INET, text, &out->sin_addr) == 1;
}

/* Bound to our proven address, so that it is that network which is tried; -1 with errno. */
static int open_bound_socket(const struct reach *r, int type, uint16_t port)
{
    struct sockaddr_in own;
    int fd, on = 1;
    if (!to_sockaddr(r->order.address, port, &own)) {
        errno = EADDRNOTAVAIL;
        return -1;
    }
    fd = socket(AF_INET, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd >= 0 && type == SOCK_STREAM && port)
        (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (fd >= 0 && bind(fd, (struct sockaddr *)&own, sizeof own) == 0)
        return fd;
    int why = errno;
    if (fd >= 0)
        close(fd);
    errno = why;
    return -1;
}

/* ---- opening ---- */

static uint8_t open_tcp(struct reach *r, unsigned port)
{
    int fd = open_bound_socket(r, SOCK_STREAM, survey_port(port, r->order.tunnel));
    if (fd < 0)
        return errno == EADDRINUSE ? LISTEN_LIVE : LISTEN_NOT;
    if (listen(fd, GUESTS_MAX) == 0)
        return add_end(r, (struct end){END_LISTENER, fd, .port = port}, EPOLLIN) ? LISTEN_OURS : LISTEN_NOT;
    close(fd);
    return LISTEN_NOT;
}

static uint8_t open_udp(struct reach *r)
{
    int room = RECEIVE_BYTES, fd = open_bound_socket(r, SOCK_DGRAM, survey_port(SURVEY_UDP, r->order.tunnel));
    if (fd < 0)
        return LISTEN_NOT; /* Flannel's device, or whoever has the port: left alone */
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &room, sizeof room);
    /* What comes waits until we know who may come. */
    return add_end(r, (struct end){.kind = END_HEARER, .fd = fd}, 0) ? LISTEN_OURS : LISTEN_NOT;
}

static uint16_t mtu_of(const char *interface)
{
    struct ifreq req = {0};
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), mtu = 0;
    if (fd >= 0 && interface[0] && !mem_copy_text(req.ifr_name, sizeof req.ifr_name, interface) &&
        ioctl(fd, SIOCGIFMTU, &req) == 0)
        mtu = req.ifr_mtu;
    if (fd >= 0)
        close(fd);
    return (uint16_t)(mtu < 0 ? 0 : mtu > SURVEY_MTU_MAX ? SURVEY_MTU_MAX : mtu);
}

static void do_open(struct reach *r, const struct reach_order *order)
{
    close_all(r);
    r->order = *order;
    r->told = (struct reach_report){.what = REACH_OPEN, .survey = order->survey};
    r->told.mtu = mtu_of(order->interface);
    for (unsigned p = 0; p < SURVEY_TCP_PORTS; p++)
        r->told.listen[p] = order->no_tcp ? LISTEN_NOT : open_tcp(r, p);
    r->told.listen[SURVEY_UDP] = open_udp(r);
    r->due = true;
}

/* ---- proofs ---- */

static void make_proof(const struct reach *r, const struct peer_id *who, uint16_t number,
                       uint8_t out[static PROOF_BYTES])
{
    static const char text[] = "kpeer reach 1";
    uint8_t in[sizeof text + PEER_ID_BYTES + 2];
    memcpy(in, text, sizeof text);
    memcpy(in + sizeof text, who->b, PEER_ID_BYTES);
    in[sizeof text + PEER_ID_BYTES] = (uint8_t)(number >> 8);
    in[sizeof text + PEER_ID_BYTES + 1] = (uint8_t)number;
    crypto_generichash(out, PROOF_BYTES, in, sizeof in, r->order.key, sizeof r->order.key);
}

/* ---- trying ---- */

static enum survey_reach reach_of(int why)
{
    return why == ECONNREFUSED || why == ECONNRESET ? REACH_REFUSED : REACH_FILTERED;
}

static void end_try(struct reach *r, struct end *e, enum survey_reach what)
{
    r->told.seen.tcp[e->host][e->port] = (uint8_t)what;
    drop_end(r, e);
}

static void begin_try(struct reach *r, unsigned host, unsigned port)
{
    const struct reach_host *to = &r->order.next[host];
    struct sockaddr_in sa;
    if (to->listen[port] == LISTEN_NOT || !to_sockaddr(to->address, survey_port(port, r->order.tunnel), &sa))
        return;
    int fd = open_bound_socket(r, SOCK_STREAM, 0);
    struct end *e =
        fd < 0 ? NULL : add_end(r, (struct end){END_TRY, fd, .host = host, .port = port}, EPOLLOUT);
    if (!e)
        return;
    r->told.seen.tcp[host][port] = REACH_FILTERED; /* until we know better */
    if (connect(fd, (struct sockaddr *)&sa, sizeof sa) && errno != EINPROGRESS)
        end_try(r, e, reach_of(errno));
}

static void read_proof(struct reach *r, struct end *e)
{
    const struct reach_host *to = &r->order.next[e->host];
    uint8_t proof[PROOF_BYTES];
    ssize_t n = recv(e->fd, e->got + e->got_bytes, sizeof e->got - e->got_bytes, 0);
    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    if (n <= 0) {
        end_try(r, e, REACH_OTHER);
        return;
    }
    e->got_bytes += (size_t)n;
    if (e->got_bytes < sizeof e->got)
        return;
    make_proof(r, &to->id, survey_port(e->port, r->order.tunnel), proof);
    end_try(r, e, sodium_memcmp(proof, e->got, sizeof proof) == 0 ? REACH_OK : REACH_OTHER);
}

/* A try that is through waits for the proof, unless somebody else listens there, who owes us none. */
static void try_ready(struct reach *r, struct end *e, uint32_t events)
{
    int why = 0;
    socklen_t n = sizeof why;
    if (!(events & EPOLLOUT))
        read_proof(r, e);
    else if (getsockopt(e->fd, SOL_SOCKET, SO_ERROR, &why, &n) || why)
        end_try(r, e, reach_of(why));
    else if (r->order.next[e->host].listen[e->port] == LISTEN_LIVE)
        end_try(r, e, REACH_OK);
    else if (!await_input(r, e))
        end_try(r, e, REACH_UNTRIED);
}

static void send_datagram(struct reach *r, int fd, const struct reach_host *to, uint16_t length)
{
    struct datagram *d = (struct datagram *)r->buffer;
    struct sockaddr_in sa;
    if (!to_sockaddr(to->address, survey_port(SURVEY_UDP, r->order.tunnel), &sa))
        return;
    make_proof(r, &r->order.me, length, d->proof);
    memcpy(d->sender, r->order.me.b, sizeof d->sender);
    d->length[0] = (uint8_t)(length >> 8);
    d->length[1] = (uint8_t)length;
    (void)sendto(fd, d, length - IP_UDP_BYTES, 0, (struct sockaddr *)&sa, sizeof sa);
}

static uint16_t path_mtu(const struct reach *r, const struct reach_host *other)
{
    return other->mtu && other->mtu < r->order.mtu ? other->mtu : r->order.mtu;
}

/* The longest and the shortest first; the sizes between them only where that was not enough. */
static void send_round(struct reach *r)
{
    uint16_t size[SURVEY_SIZES];
    int whole = IP_PMTUDISC_PROBE; /* never in pieces, whatever was learnt of the path before */
    int fd = open_bound_socket(r, SOCK_DGRAM, 0);
    if (fd < 0)
        return;
    bool ready = setsockopt(fd, IPPROTO_IP, IP_MTU_DISCOVER, &whole, sizeof whole) == 0;
    memset(r->buffer, 0, sizeof r->buffer);
    for (size_t i = 0; ready && i < r->order.count; i++) {
        const struct reach_host *to = &r->order.next[i];
        size_t count = survey_sizes(path_mtu(r, to), size);
        for (size_t k = 0; k < count && to->listen[SURVEY_UDP] == LISTEN_OURS; k++)
            if (r->rounds > 0 || k == 0 || k + 1 == count)
                send_datagram(r, fd, to, size[k]);
    }
    close(fd);
}

static void do_try(struct reach *r, const struct reach_order *order, uint64_t now_ms)
{
    if (r->order.survey != order->survey || r->told.what == REACH_TRY || order->count > SURVEY_SPREAD)
        return;
    r->order = *order;
    r->told.what = REACH_TRY;
    r->begun_ms = now_ms;
    for (uint32_t i = 0; i < ENDS_MAX; i++)
        if (r->end[i].kind == END_HEARER)
            (void)await_input(r, &r->end[i]);
    for (unsigned host = 0; host < order->count; host++)
        for (unsigned port = 0; port < SURVEY_TCP_PORTS; port++)
            begin_try(r, host, port);
}

/* ---- what comes in ---- */

static void accept_guests(struct reach *r, const struct end *listener)
{
    uint8_t proof[PROOF_BYTES];
    int fd;
    make_proof(r, &r->order.me, survey_port(listener->port, r->order.tunnel), proof);
    while ((fd = accept4(listener->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK)) >= 0) {
        if (send(fd, proof, sizeof proof, MSG_NOSIGNAL) == (ssize_t)sizeof proof)
            (void)add_end(r, (struct end){.kind = END_GUEST, .fd = fd}, EPOLLIN | EPOLLRDHUP);
        else
            close_hard(fd);
    }
}

static void note_datagram(struct reach *r, const struct datagram *d, size_t bytes)
{
    uint8_t proof[PROOF_BYTES];
    uint16_t length = (uint16_t)(d->length[0] << 8 | d->length[1]);
    struct peer_id from;
    memcpy(from.b, d->sender, sizeof from.b);
    make_proof(r, &from, length, proof);
    if (bytes + IP_UDP_BYTES != length || sodium_memcmp(proof, d->proof, sizeof proof) != 0)
        return;
    for (size_t i = 0; i < r->order.count; i++)
        if (peer_id_equal(&r->order.before[i].id, &from) && r->told.seen.heard[i] < length)
            r->told.seen.heard[i] = length;
}

static void take_datagrams(struct reach *r, const struct end *e)
{
    for (int i = 0; i < DATAGRAMS; i++) {
        ssize_t n = recv(e->fd, r->buffer, sizeof r->buffer, 0);
        if (n < 0)
            return;
        if ((size_t)n >= sizeof(struct datagram))
            note_datagram(r, (const struct datagram *)r->buffer, (size_t)n);
    }
}

static void end_ready(struct reach *r, struct end *e, uint32_t events)
{
    switch (e->kind) {
    case END_LISTENER:
        accept_guests(r, e);
        break;
    case END_GUEST:
        drop_end(r, e); /* it has its proof, and we want nothing of it */
        break;
    case END_HEARER:
        take_datagrams(r, e);
        break;
    case END_TRY:
        try_ready(r, e, events);
        break;
    case END_FREE:
        break;
    }
}

/* ---- reporting ---- */

static bool all_heard(const struct reach *r)
{
    for (size_t i = 0; i < r->order.count && r->told.listen[SURVEY_UDP] == LISTEN_OURS; i++) {
        const struct reach_host *from = &r->order.before[i];
        uint16_t mtu = path_mtu(r, from);
        uint16_t most = mtu > SURVEY_SMALL_BYTES ? mtu : SURVEY_SMALL_BYTES;
        if (from->address[0] && r->told.seen.heard[i] < most)
            return false;
    }
    return true;
}

static void send_report(struct reach *r)
{
    struct reach_report told = r->told;
    r->due = false;
    r->reported |= told.what == REACH_TRY;
    r->report(r->ctx, &told);
}

static uint64_t tick_try(struct reach *r, uint64_t now_ms)
{
    uint64_t end_ms = r->begun_ms + r->order.limit_ms;
    if (r->rounds < COUNT_OF(round_ms) && now_ms >= r->begun_ms + round_ms[r->rounds]) {
        send_round(r);
        r->rounds++;
    }
    if (!r->reported && (now_ms >= end_ms || (r->tries == 0 && all_heard(r))))
        send_report(r);
    uint64_t round = r->rounds < COUNT_OF(round_ms) ? r->begun_ms + round_ms[r->rounds] : UINT64_MAX;
    return r->reported || round < end_ms ? round : end_ms;
}

uint64_t reach_tick(struct reach *r, uint64_t now_ms)
{
    if (r->order.survey == 0)
        return UINT64_MAX;
    if (r->due)
        send_report(r);
    return r->order.survey && r->told.what == REACH_TRY ? tick_try(r, now_ms) : UINT64_MAX;
}

void reach_readable(struct reach *r, uint64_t now_ms)
{
    struct epoll_event ev[EVENTS];
    int n = epoll_wait(r->epoll_fd, ev, EVENTS, 0);
    for (int i = 0; i < n; i++)
        if (ev[i].data.u32 < ENDS_MAX)
            end_ready(r, &r->end[ev[i].data.u32], ev[i].events);
    (void)reach_tick(r, now_ms);
}

/* ---- from the outside ---- */

void reach_do(struct reach *r, const struct reach_order *order, uint64_t now_ms)
{
    if (order->what == REACH_OPEN)
        do_open(r, order);
    else if (order->what == REACH_TRY)
        do_try(r, order, now_ms);
    else
        close_all(r);
}

int reach_fd(const struct reach *r)
{
    return r->epoll_fd;
}

int reach_new(struct reach **out, reach_callback *callback, void *ctx, struct err *err)
{
    struct reach *r = calloc(1, sizeof *r);
    if (!r)
        return err_set(err, KPEER_ENOMEM, "no memory for surveys");
    r->report = callback;
    r->ctx = ctx;
    r->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    if (r->epoll_fd < 0) {
        int rc = err_errno(err, errno, "cannot set up surveys");
        free(r);
        return rc;
    }
    *out = r;
    return 0;
}

void reach_free(struct reach *r)
{
    if (!r)
        return;
    close_all(r);
    close(r->epoll_fd);
    free(r);
}
