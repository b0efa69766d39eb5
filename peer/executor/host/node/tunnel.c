#include "peer/executor/host/node/tunnel.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <pthread.h>
#include <sodium.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/executor/kube/api/api.h"
#include "protocol/base/mem.h"

#define CA_CERT         "/etc/kubernetes/pki/ca.crt"
#define SERVING         "/etc/kubernetes/pki/apiserver"
#define RETRY_MS        100
#define REPLY_S         15
#define KEEPALIVE_S     5
#define CHUNK_BYTES     65536
#define NODE_PORT_FIRST 30000
#define NODE_PORTS      2768

/* Every host's firewall already allows the range of NodePorts. */
int tunnel_choose_port(struct exec_ctx *ctx, int *port, struct err *err)
{
    json_auto_t *services = json_array();
    int code = api_list(ctx, API_RETRY, "/api/v1/services", services, err);
    cleanup_free char *text = json_dumps(services, JSON_COMPACT);
    uint32_t first = randombytes_uniform(NODE_PORTS);

    for (uint32_t i = 0; !code && text && i < NODE_PORTS; i++) {
        *port = NODE_PORT_FIRST + (int)((first + i) % NODE_PORTS);
        if (!strstr(text, TEXTF(":%d", *port)))
            return 0;
    }
    return code ? code : err_set(err, KPEER_ELIMIT, "Services use all NodePorts, and the copy needs one");
}

const char *tunnel_address_of(const json_t *node)
{
    const json_t *addresses = jpath_at(node, "status.addresses");

    return jpath_text(jpath_find(addresses, "type", "InternalIP"), "address");
}

static struct sockaddr_in socket_address(const char *address, uint16_t port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = inet_addr(address)};
}

/* Accepted sockets inherit these options. */
static int open_socket(const char *address, uint16_t port, struct err *err)
{
    const struct sockaddr_in own = socket_address(address, port);
    const struct timeval reply = {.tv_sec = REPLY_S};
    const int on = 1, keepalive = KEEPALIVE_S;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    if (fd >= 0 && !setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) &&
        !setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &reply, sizeof reply) &&
        !setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &reply, sizeof reply) &&
        !setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on) &&
        !setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &keepalive, sizeof keepalive) &&
        !setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &keepalive, sizeof keepalive) &&
        !setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) &&
        !bind(fd, (const struct sockaddr *)&own, sizeof own) && (!port || !listen(fd, SOMAXCONN)))
        return fd;
    int code = err_errno(err, errno, "cannot open a socket on %s:%u", address, port);
    file_close(&fd);
    return code;
}

int tunnel_listen(const struct tunnel_route *route, struct err *err)
{
    return open_socket(route->own_address, route->port, err);
}

static int connect_peer(const struct tunnel_route *route, struct err *err)
{
    const struct sockaddr_in peer = socket_address(route->peer_address, route->port);
    int fd = open_socket(route->own_address, 0, err);

    if (fd < 0 || connect(fd, (const struct sockaddr *)&peer, sizeof peer) == 0)
        return fd;
    int code = err_errno(err, errno == EINPROGRESS ? ETIMEDOUT : errno, "%s", route->peer_address);
    close(fd);
    return code;
}

/* Nothing that another address sends is parsed. */
static int accept_peer(const struct tunnel_route *route, int listener)
{
    struct sockaddr_in from = {0};
    socklen_t size = sizeof from;

    if (poll(&(struct pollfd){.fd = listener, .events = POLLIN}, 1, RETRY_MS) != 1)
        return -1;
    int fd = accept4(listener, (struct sockaddr *)&from, &size, SOCK_CLOEXEC);
    if (from.sin_addr.s_addr == inet_addr(route->peer_address))
        return fd;
    file_close(&fd);
    return -1;
}

static SSL *new_session(const struct exec_ctx *ctx, bool serves)
{
    SSL_CTX *tls = SSL_CTX_new(TLS_method());
    SSL *ssl = NULL;

    if (tls && SSL_CTX_set_min_proto_version(tls, TLS1_3_VERSION) && SSL_CTX_set_num_tickets(tls, 0) &&
        SSL_CTX_set_purpose(tls, X509_PURPOSE_SSL_CLIENT) &&
        SSL_CTX_load_verify_file(tls, exec_at(ctx, CA_CERT)) &&
        SSL_CTX_use_certificate_chain_file(tls, exec_at(ctx, serves ? SERVING ".crt" : API_CERTIFICATE)) ==
            1 &&
        SSL_CTX_use_PrivateKey_file(tls, exec_at(ctx, serves ? SERVING ".key" : API_CERTIFICATE),
                                    SSL_FILETYPE_PEM) == 1) {
        SSL_CTX_set_verify(tls, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
        ssl = SSL_new(tls);
    }
    SSL_CTX_free(tls);
    return ssl;
}

/* Takes over `fd`. */
static int shake_hands(struct tunnel *t, int fd, bool accepts, struct err *err)
{
    ERR_clear_error();
    if (!t->ssl || !SSL_set_fd(t->ssl, fd)) {
        close(fd);
        return err_set(err, KPEER_EIO, "cannot load " API_CERTIFICATE);
    }
    (accepts ? SSL_set_accept_state : SSL_set_connect_state)(t->ssl);
    if (SSL_do_handshake(t->ssl) == 1)
        return 0;
    const char *reason = ERR_reason_error_string(ERR_get_error());
    return err_set(err, KPEER_EAUTH, "TLS handshake failed: %s", reason ? reason : "no response");
}

/* As shake_hands. Returns the peer's value in `peers`, or NULL. */
static const json_t *meet_node(struct tunnel *t, int fd, bool accepts, const json_t *peers, struct err *err)
{
    char name[2 * STEP_NAME_BYTES] = "";

    if (shake_hands(t, fd, accepts, err))
        return NULL;
    X509_NAME_get_text_by_NID(X509_get_subject_name(SSL_get0_peer_certificate(t->ssl)), NID_commonName, name,
                              sizeof name);
    const char *node = text_after(name, "system:node:");
    const json_t *value = node ? json_object_get(peers, node) : NULL;
    if (!value)
        err_set(err, KPEER_EAUTH, "the certificate belongs to %s", name);
    return value;
}

int tunnel_open(struct tunnel *t, const struct exec_ctx *ctx, const struct tunnel_route *route, int listener,
                struct err *err)
{
    struct err why = {.text = "it did not connect"};
    json_auto_t *peers = json_pack("{s:b}", route->peer_name, true);

    for (uint64_t end_ms = clock_ms() + route->wait_ms; clock_ms() < end_ms;) {
        int fd = listener < 0 ? connect_peer(route, &why) : accept_peer(route, listener);
        t->ssl = fd >= 0 && ctx ? new_session(ctx, false) : NULL;
        if (fd >= 0 && (ctx ? meet_node(t, fd, listener >= 0, peers, &why) != NULL : close(fd) == 0))
            return 0;
        tunnel_close(t);
        int code = spawn_pause(listener < 0 ? RETRY_MS : 0, err);
        if (code)
            return code;
    }
    err_set(err, KPEER_ETIMEOUT, "no connection with %s on TCP port %u: %s", route->peer_name, route->port,
            why.text);
    err_hint(err, "allow TCP ports 30000-32767 between the two hosts; to check: `sudo kpeer preflight`");
    return KPEER_ETIMEOUT;
}

int tunnel_await_listener(const struct tunnel_route *route, struct err *err)
{
    return tunnel_open(&(struct tunnel){0}, NULL, route, -1, err);
}

struct tunnel tunnel_for_server(const struct exec_ctx *ctx)
{
    return (struct tunnel){.ssl = new_session(ctx, true)};
}

const json_t *tunnel_accept_node(struct tunnel *t, const json_t *nodes, int fd)
{
    return meet_node(t, fd, true, nodes, NULL);
}

int tunnel_connect_server(struct tunnel *t, const struct exec_ctx *ctx, const struct tunnel_route *route,
                          struct err *err)
{
    t->ssl = new_session(ctx, false);
    if (!t->ssl || !SSL_set_purpose(t->ssl, X509_PURPOSE_SSL_SERVER) ||
        !X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(t->ssl), route->peer_address))
        return err_set(err, KPEER_EIO, "cannot load " API_CERTIFICATE);
    int fd = connect_peer(route, err);
    return fd < 0 ? fd : shake_hands(t, fd, false, err);
}

void tunnel_close(struct tunnel *t)
{
    int fd = t->ssl ? SSL_get_fd(t->ssl) : -1;

    SSL_free(t->ssl);
    file_close(&fd);
    t->ssl = NULL;
}

/* A text is one TLS record. */
bool tunnel_send(struct tunnel *t, const char *text)
{
    return SSL_write(t->ssl, text, (int)strlen(text)) > 0;
}

bool tunnel_receive(struct tunnel *t, char *text, size_t room)
{
    int n = SSL_read(t->ssl, text, (int)room - 1);

    text[n > 0 ? n : 0] = '\0';
    return n > 0;
}

/* ---- between the program and TLS ---- */

/* One direction. */
struct flow {
    char bytes[CHUNK_BYTES];
    size_t at, end;
    bool inbound, closed;
};

/* Reads or writes once. If that would block, returns false and sets what to wait for. */
static bool advance_flow(struct tunnel *t, struct flow *f, struct pollfd *wait)
{
    bool reads = f->at == f->end;
    ssize_t n;

    *wait = (struct pollfd){.fd = -1};
    if (f->closed)
        return false;
    if (reads == f->inbound) {
        n = reads ? SSL_read(t->ssl, f->bytes, CHUNK_BYTES)
                  : SSL_write(t->ssl, f->bytes + f->at, (int)(f->end - f->at));
        int want = SSL_get_error(t->ssl, (int)n);
        if (want == SSL_ERROR_WANT_READ || want == SSL_ERROR_WANT_WRITE)
            *wait = (struct pollfd){SSL_get_fd(t->ssl), want == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT, 0};
    } else {
        n = reads ? recv(t->local, f->bytes, CHUNK_BYTES, MSG_DONTWAIT)
                  : send(t->local, f->bytes + f->at, f->end - f->at, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (n < 0 && errno == EAGAIN)
            *wait = (struct pollfd){t->local, reads ? POLLIN : POLLOUT, 0};
    }
    if (wait->fd >= 0)
        return false;
    if (n <= 0) {
        f->closed = true;
        shutdown(f->inbound ? t->local : SSL_get_fd(t->ssl), f->inbound ? SHUT_RDWR : SHUT_WR);
    } else if (reads) {
        f->at = 0;
        f->end = (size_t)n;
        t->received_bytes += f->inbound ? f->end : 0;
    } else {
        f->at += (size_t)n;
    }
    return true;
}

static void *relay_bytes(void *tunnel)
{
    struct flow in = {.inbound = true}, out = {0};
    struct pollfd wait[2];

    while (!in.closed) {
        bool sent = advance_flow(tunnel, &out, &wait[0]);
        if (!advance_flow(tunnel, &in, &wait[1]) && !sent)
            poll(wait, COUNT_OF(wait), -1);
    }
    return NULL;
}

int tunnel_run(struct tunnel *t, struct spawn_request request, struct spawn_result *res, struct err *err)
{
    int pair[2], remote = SSL_get_fd(t->ssl);
    pthread_t relay;

    if (fcntl(remote, F_SETFL, O_NONBLOCK) || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair))
        return err_errno(err, errno, "cannot create a socket for %s", request.program);
    cleanup_fd int ours = pair[0], theirs = pair[1];
    t->local = ours;
    request.in_fd = theirs;
    int code = pthread_create(&relay, NULL, relay_bytes, t);
    if (code)
        return err_errno(err, code, "cannot start a thread");
    code = spawn_run(&request, res, err);
    shutdown(theirs, SHUT_RDWR);
    if (code)
        shutdown(remote, SHUT_RDWR);
    pthread_join(relay, NULL);
    return code;
}
