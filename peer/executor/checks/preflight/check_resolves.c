/* Whether localhost and this host's own name resolve, and whether the loopback interface works. */
#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "peer/base/file.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/formats/parse_boot.h"
#include "peer/executor/base/system/mend.h"
#include "peer/executor/checks/preflight/check.h"
#include "peer/executor/checks/preflight/host.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"
#include "protocol/wire/field.h"

#define HOSTS        "/etc/hosts"
#define LOCALHOST    "127.0.0.1\tlocalhost\n"
#define NO_LOCALHOST "/etc/hosts does not map localhost to 127.0.0.1"
#define NSSWITCH     "put \"files\" first on the hosts: line of /etc/nsswitch.conf"
#define RESOLVE_MS   3000
#define CONNECT_MS   500
#define HEALTHZ_PORT 10248
#define NOT_FOUND    2 /* getent's exit status */

/* Asks the system's resolver, which the portable kpeer does not link. False if that cannot be tried.
 * `address` may be NULL: any. */
static bool fails_to_resolve(const struct exec_ctx *ctx, const char *name, const char *address)
{
    const char *const argv[] = {"getent", "ahosts", "--no-addrconfig", name, NULL};
    const struct spawn_request req = {.program = "getent", .argv = argv, .timeout_ms = RESOLVE_MS};
    cleanup_result struct spawn_result res = {0};

    if (ctx->cfg->root[0] || spawn_run(&req, &res, NULL))
        return false;
    return res.exit_status == NOT_FOUND || (res.exit_status == 0 && address && !strstr(res.out, address));
}

/* echo would extend a last line that has no newline. */
static void write_append(const char *hosts, const char *address, const char *name,
                         char next[static ERR_HINT_BYTES])
{
    if (hosts && hosts[0] && hosts[strlen(hosts) - 1] != '\n')
        text_format(next, ERR_HINT_BYTES, "`sudo sed -i %s " HOSTS "`",
                    HINT_WORD(TEXTF("$a %s %s", address, name)));
    else
        text_format(next, ERR_HINT_BYTES, "`echo %s %s | sudo tee -a " HOSTS "`", HINT_WORD(address),
                    HINT_WORD(name));
}

static bool report_localhost(struct check_run *s, enum finding_level level)
{
    cleanup_free char *hosts = files_text(s->ctx, HOSTS);
    char next[ERR_HINT_BYTES];

    write_append(hosts, "127.0.0.1", "localhost", next);
    bool lacks_line = !hosts || !parse_hosts_localhost(hosts);
    if (lacks_line && level == FINDING_RED)
        check_tell_red(s, true, next, NO_LOCALHOST);
    else if (lacks_line)
        check_tell(s, level, next, NO_LOCALHOST);
    else if (fails_to_resolve(s->ctx, "localhost", "127.0.0.1 "))
        check_tell(s, level, NSSWITCH, "localhost does not resolve to 127.0.0.1, although /etc/hosts has it");
    else
        return false;
    return true;
}

/* Connects as kubeadm does. A refusal is an answer: the kubelet is not running yet. */
static bool is_loopback_blocked(const struct exec_ctx *ctx)
{
    const struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(HEALTHZ_PORT), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    cleanup_fd int fd =
        ctx->cfg->root[0] ? -1 : socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    if (fd < 0 || connect(fd, (const struct sockaddr *)&to, sizeof(to)) == 0)
        return false;
    if (errno != EINPROGRESS)
        return errno == ENETUNREACH || errno == EADDRNOTAVAIL || errno == EINVAL;
    return poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, CONNECT_MS) == 0;
}

static void look_localhost(struct check_run *s)
{
    char state[16];

    if (files_line(s->ctx, "/sys/class/net/lo/operstate", state, sizeof(state)) && strcmp(state, "down") == 0)
        check_tell(s, FINDING_RED, "`sudo ip link set lo up`", "the loopback interface is down");
    else if (is_loopback_blocked(s->ctx))
        check_tell(s, FINDING_RED,
                   "`sudo iptables -I INPUT -i lo -j ACCEPT && sudo iptables -I OUTPUT -o lo -j ACCEPT`  # "
                   "or the same in nftables",
                   "connections to 127.0.0.1 are blocked");
    else if (!report_localhost(s, FINDING_RED))
        check_tell(s, FINDING_GREEN, "", "localhost is 127.0.0.1");
}

static int fix_localhost(struct check_run *s, struct err *err)
{
    cleanup_free char *text = NULL;
    cleanup_free char *fresh = NULL;
    size_t n = 0;
    int used, code = files_read(s->ctx, HOSTS, FILES_TEXT_MAX, &text, &n, err);

    if (code && code != KPEER_ENOTFOUND)
        return code;
    if (text && strlen(text) != n)
        return err_set(err, KPEER_EINVAL, HOSTS " contains invalid characters");
    if (text && parse_hosts_localhost(text))
        return 0;
    used = asprintf(&fresh, LOCALHOST "%s", text ? text : "");
    if (used < 0) {
        fresh = NULL;
        return err_set(err, KPEER_ENOMEM, "out of memory");
    }
    return mend_file(s->ctx, HOSTS, fresh, (size_t)used, 0644, err);
}

const struct check check_localhost = {
    .name = "localhost",
    .why = "kubeadm contacts the kubelet at that address",
    .mend = "write localhost into " HOSTS,
    .look = look_localhost,
    .fix = fix_localhost,
};

static void look_resolves(struct check_run *s)
{
    cleanup_free char *hosts = files_text(s->ctx, HOSTS);
    const char *name = s->facts->hostname;
    char next[ERR_HINT_BYTES];

    write_append(hosts, "127.0.1.1", name, next);
    if (!field_name(name))
        check_tell(s, FINDING_WARN, "`sudo hostnamectl set-hostname NAME`  # of a-z, 0-9 and hyphens",
                   "this host has no name that a Node can have");
    else if (!hosts || !parse_hosts_has(hosts, name))
        check_tell(s, FINDING_WARN, next, "/etc/hosts does not list %s", name);
    else if (fails_to_resolve(s->ctx, name, NULL))
        check_tell(s, FINDING_WARN, NSSWITCH, "%s does not resolve, although /etc/hosts has it", name);
    else if (check_ignored(s->ctx->cfg, &check_localhost) || !report_localhost(s, FINDING_WARN))
        check_tell(s, FINDING_GREEN, "", "/etc/hosts lists %s", name);
}

static int fix_resolves(struct check_run *s, struct err *err)
{
    int code = host_learn_name(s->ctx, s->facts->hostname, err);

    return code || check_ignored(s->ctx->cfg, &check_localhost) ? code : fix_localhost(s, err);
}

const struct check check_resolves = {
    .name = "hostname-resolves",
    .why = "kubeadm and the kubelet resolve it",
    .mend = "write this host's name and localhost into " HOSTS,
    .kubeadm = "Hostname",
    .look = look_resolves,
    .fix = fix_resolves,
};
