/*
 * restic's REST protocol, version 2, for a directory on the master: a USB drive is attached to only one host.
 * Clients need the address and the kubelet's certificate of one of the order's readers. They can read and add
 * files, and delete only locks. A reader with the value false gets no file that holds data.
 */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <poll.h>
#include <signal.h>
#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/backup/restic/clients.h"
#include "peer/executor/backup/restic/repository.h"
#include "peer/executor/backup/restic/rest.h"
#include "peer/executor/backup/restic/server.h"
#include "peer/executor/backup/restic/settings.h"
#include "peer/executor/host/node/tunnel.h"
#include "protocol/base/mem.h"

#define CLIENTS_MAX 256
#define POLL_MS     200
#define IDLE_S      600
#define LINE_BYTES  1024
#define NOBODY      65534
#define FUSE_TYPE   0x65735546
#define FORBIDDEN   "403 Forbidden"
#define NOT_FOUND   "404 Not Found"
#define FULL        "507 Insufficient Storage"
#define FAILED      "500 Internal Server Error"

struct request {
    BIO *io;
    char method[8];
    struct rest_file file; /* without a path: invalid */
    unsigned long long body_bytes, first, last;
    bool ranged;
};

static bool read_request(struct request *r)
{
    char line[LINE_BYTES], target[LINE_BYTES];

    if (BIO_gets(r->io, line, sizeof line) <= 0 || sscanf(line, "%7s %1023s", r->method, target) != 2)
        return false;
    (void)rest_parse(target, &r->file);
    while (BIO_gets(r->io, line, sizeof line) > 0) {
        if (strcmp(line, "\r\n") == 0)
            return true;
        (void)sscanf(line, "Content-Length: %llu", &r->body_bytes);
        r->ranged |= sscanf(line, "Range: bytes=%llu-%llu", &r->first, &r->last) > 0;
    }
    return false;
}

static bool send_head(const struct request *r, const char *status, unsigned long long bytes)
{
    return BIO_printf(r->io, "HTTP/1.1 %s\r\nContent-Type: application/%s\r\nContent-Length: %llu\r\n\r\n",
                      status, strchr(r->file.path, '*') ? "vnd.x.restic.rest.v2" : "octet-stream", bytes) > 0;
}

static bool send_list(const struct request *r)
{
    json_auto_t *list = rest_list(&r->file);
    cleanup_free char *text = json_dumps(list, JSON_COMPACT);

    return text ? send_head(r, "200 OK", strlen(text)) && BIO_puts(r->io, text) > 0 : send_head(r, FAILED, 0);
}

static bool send_file(const struct request *r)
{
    cleanup_fd int fd = open(r->file.path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    struct stat st;

    if (fd < 0 || fstat(fd, &st))
        return send_head(r, errno == ENOENT ? NOT_FOUND : FAILED, 0);
    uint64_t at = r->first, end = r->last < (uint64_t)st.st_size ? r->last + 1 : (uint64_t)st.st_size;
    if (at > end)
        return send_head(r, "416 Range Not Satisfiable", 0);
    return send_head(r, r->ranged ? "206 Partial Content" : "200 OK", end - at) &&
           (strcmp(r->method, "GET") != 0 || rest_send(r->io, fd, at, end));
}

/* Returns the status. */
static const char *receive_file(struct request *r, const struct space_guard *space)
{
    int error = rest_receive(r->io, &r->body_bytes, &r->file, space);

    if (error == ENOSPC || error == EDQUOT)
        return FULL;
    if (error == EBADMSG)
        return "400 Bad Request";
    return error ? FAILED : "200 OK";
}

static bool may_add(const struct rest_file *file, const struct server_rules *rules)
{
    bool takes_keys = rules->takes_keys && !rules->hides_data;

    if (strcmp(file->path, "config") == 0)
        return takes_keys;
    return file->name[0] && (takes_keys || strcmp(file->type, "keys") != 0);
}

static bool answer_request(struct request *r, const struct server_rules *rules)
{
    const struct rest_file *file = &r->file;

    if (!file->path[0])
        return send_head(r, NOT_FOUND, 0);
    if (strcmp(r->method, "GET") == 0 && rules->hides_data && strcmp(file->type, "data") == 0)
        return send_head(r, FORBIDDEN, 0);
    if (strcmp(r->method, "GET") == 0 || strcmp(r->method, "HEAD") == 0)
        return strchr(file->path, '*') ? send_list(r) : send_file(r);
    if (strcmp(r->method, "POST") == 0 && may_add(file, rules))
        return send_head(r, receive_file(r, &rules->space), 0);
    if (strcmp(r->method, "DELETE") == 0 && strcmp(file->type, "locks") == 0)
        return send_head(r, unlink(file->path) ? NOT_FOUND : "200 OK", 0);
    return send_head(r, FORBIDDEN, 0);
}

void server_answer(BIO *io, const struct server_rules *rules)
{
    struct request r;

    (void)mkdir(REST_UPLOADS, S_IRWXU);
    (void)mkdir("locks", S_IRWXU);
    do
        r = (struct request){.io = io, .last = ULLONG_MAX};
    while (read_request(&r) && answer_request(&r, rules) && BIO_flush(io) > 0 && !r.body_bytes);
}

static bool keep_capabilities(uint32_t mask)
{
    struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
    const struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {{mask, mask, 0}};

    return syscall(SYS_capset, &head, sets) == 0;
}

/* Leaves this process only the files in its working directory. It opens them as root, like the master's
 * restic. FUSE admits only the user who mounted it, so there the user stays root, without root's
 * capabilities. */
static bool confine_process(void)
{
    const uint32_t files = CAP_TO_MASK(CAP_DAC_OVERRIDE);
    struct statfs fs;

    if (statfs(".", &fs) || chroot(".") || chdir("/") || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) ||
        prctl(PR_SET_KEEPCAPS, 1))
        return false;
    uid_t id = fs.f_type == FUSE_TYPE ? 0 : NOBODY;
    if (setgroups(0, NULL) || setresuid(id, id, id) || !keep_capabilities(files | CAP_TO_MASK(CAP_SETUID)))
        return false;
    (void)setfsuid(0);
    return keep_capabilities(files);
}

/* In a process of its own, which reads from the client only once it is confined. */
static void serve_client(const struct exec_ctx *ctx, const json_t *hosts, int fd, struct server_rules rules)
{
    const struct timeval idle = {.tv_sec = IDLE_S};
    cleanup_tunnel struct tunnel tunnel = tunnel_for_server(ctx);
    BIO *tls = BIO_new(BIO_f_ssl()), *io = BIO_push(BIO_new(BIO_f_buffer()), tls);

    (void)close_range(STDERR_FILENO + 1, (unsigned)fd - 1, 0);
    (void)close_range((unsigned)fd + 1, UINT_MAX, 0);
    if (!tls || io == tls || !confine_process() || prctl(PR_SET_PDEATHSIG, SIGKILL) != 0)
        return;
    const json_t *may_read = tunnel_accept_node(&tunnel, hosts, fd);
    rules.hides_data = !json_is_true(may_read);
    if (may_read && setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &idle, sizeof idle) == 0 &&
        setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &idle, sizeof idle) == 0 &&
        BIO_set_ssl(tls, tunnel.ssl, BIO_NOCLOSE))
        server_answer(io, &rules);
}

int repository_serve(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                     struct err *err)
{
    json_auto_t *order = NULL, *addresses = json_object();
    int code = settings_read_order(ctx, &order, err), clients = 0;
    const char *directory = jpath_text(order, "location");

    (void)step, (void)result;
    if (code || directory[0] != '/')
        return code;
    if (!jpath_flag(order, "builtin") && settings_check(ctx, order, err))
        return err->code;
    if (chdir(directory))
        return err_errno(err, errno, "cannot open %s", directory);
    (void)file_remove_tree(TEXTF("%s/" REST_UPLOADS, directory), true, NULL);
    const struct server_rules rules = {{".", restic_guard(ctx, order).reserve_bytes},
                                       .takes_keys = access("config", F_OK) != 0};
    struct clients allowed = {json_object_get(order, "readers"), .addresses = addresses};
    const struct tunnel_route route = {.own_address = jpath_text(order, "address"),
                                       .port = (uint16_t)jpath_number(order, "port")};
    cleanup_fd int listener = tunnel_listen(&route, err);
    while (listener >= 0 && !spawn_canceled()) {
        while (waitpid(-1, NULL, WNOHANG) > 0)
            clients--;
        if (poll(&(struct pollfd){.fd = listener, .events = POLLIN}, clients < CLIENTS_MAX, POLL_MS) != 1)
            continue;
        cleanup_fd int fd = clients_accept(ctx, &allowed, listener);
        pid_t child = fd < 0 ? -1 : fork();
        if (child == 0) {
            serve_client(ctx, allowed.hosts, fd, rules);
            _exit(0);
        }
        clients += child > 0;
    }
    return listener < 0 ? listener : 0;
}
