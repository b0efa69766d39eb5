/*
 * The target opens one tunnel for each request: "copy" (an rsync session follows), "digest" (both hosts send
 * theirs) or "done". The source replies with its kind of transfer, "live" or "final", or with an error.
 */
#include "peer/executor/backup/move/transfer.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/rate.h"
#include "peer/base/space.h"
#include "peer/base/text.h"
#include "peer/base/volumes.h"
#include "peer/executor/backup/move/content.h"
#include "peer/executor/base/files.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define COMPARISONS    3
#define RSYNC_PARTIAL  23
#define RSYNC_VANISHED 24
#define POLL_MS        100
#define OPEN_MAX       32

/* An rsync client cannot take a connected socket, so its "remote shell" passes the bytes to descriptor 3. */
#define CLIENT "exec rsync \"$@\" 3<&0"
#define BRIDGE "--rsh=sh -c 'exec 2>/dev/null 4<&0; cat <&4 >&3 & exec cat <&3'"

static const char *kind_of(const struct transfer *t)
{
    return t->final ? "final" : "live";
}

int transfer_check_unmounted(const struct exec_ctx *ctx, const json_t *ids, struct err *err)
{
    cleanup_free char *mounts = files_text(ctx, "/proc/1/mountinfo");

    if (!mounts)
        return err_set(err, KPEER_EIO, "cannot read /proc/1/mountinfo");
    json_each (item, ids) {
        const char *id = json_string_value(item);
        if (!volumes_is_mounted(mounts, id))
            continue;
        err_set(err, KPEER_ESTATE, VOLUMES_DIR "/%s is still mounted", id);
        err_hint(err, "to find the mount on that host: `findmnt | grep %s`", HINT_WORD(id));
        return KPEER_ESTATE;
    }
    return 0;
}

/* Both hosts read at once, for as long as that takes. Keepalives notice a lost peer. */
static bool has_same_content(const struct transfer *t, struct tunnel *tunnel)
{
    char own[CONTENT_TEXT_BYTES], other[CONTENT_TEXT_BYTES];
    struct pollfd peer = {SSL_get_fd(tunnel->ssl), POLLIN, 0};
    bool complete = content_digest(t, own);

    (void)tunnel_send(tunnel, complete ? own : "none");
    while (!SSL_has_pending(tunnel->ssl) && poll(&peer, 1, POLL_MS) <= 0)
        if (spawn_canceled())
            return false;
    return tunnel_receive(tunnel, other, sizeof other) && strcmp(own, other) == 0 && complete;
}

/* ---- the source ---- */

static int write_config(const struct transfer *t, const char *path, struct err *err)
{
    FILE *out = fopen(path, "we");

    if (!out)
        return err_errno(err, errno, "cannot create %s", path);
    fputs("uid = 0\ngid = 0\nuse chroot = yes\nread only = yes\nnumeric ids = yes\nmunge symlinks = no\n"
          "reverse lookup = no\nlog file = /dev/null\n",
          out);
    json_each (item, t->ids) {
        const char *id = json_string_value(item);
        fprintf(out, "[%s]\npath = %s/%s\n", id, t->directory, id);
    }
    return fclose(out) ? err_errno(err, errno, "cannot write %s", path) : 0;
}

/* With a socket as stdin, the daemon serves only that connection. The target judges whether rsync has
 * succeeded. */
static int serve_request(const struct transfer *t, int listener, const char *config, bool *done,
                         struct err *err)
{
    const char *const argv[] = {"rsync", "--daemon", TEXTF("--config=%s", config), NULL};
    cleanup_tunnel struct tunnel tunnel = {0};
    cleanup_result struct spawn_result res = {0};
    char request[8];
    int code = tunnel_open(&tunnel, t->ctx, &t->route, listener, err);

    if (code)
        return code;
    if (!tunnel_receive(&tunnel, request, sizeof request))
        return err_set(err, KPEER_EIO, "%s has closed the connection", t->route.peer_name);
    code = t->final ? transfer_check_unmounted(t->ctx, t->ids, err) : 0;
    (void)tunnel_send(&tunnel, code ? err->text : kind_of(t));
    if (!code && strcmp(request, "digest") == 0) {
        (void)has_same_content(t, &tunnel);
        return 0;
    }
    *done = strcmp(request, "copy") != 0;
    if (code || *done)
        return code;
    return tunnel_run(&tunnel, (struct spawn_request){.program = "rsync", .argv = argv}, &res, err);
}

int transfer_serve(const struct transfer *t, struct err *err)
{
    const char *config = TEXTF("%s", exec_at(t->ctx, "/run/kpeer-rsyncd.conf")); /* the disk may be full */
    uint64_t end_ms = clock_ms() + t->route.wait_ms / 2;

    while (t->final && transfer_check_unmounted(t->ctx, t->ids, NULL) && clock_ms() < end_ms)
        if (spawn_pause(POLL_MS, err))
            return KPEER_ECANCELED;
    cleanup_fd int listener = tunnel_listen(&t->route, err);
    int code = listener < 0 ? listener : write_config(t, config, err);
    for (bool done = false; !code && !done;)
        code = serve_request(t, listener, config, &done, err);
    (void)unlink(config);
    return code;
}

/* ---- the target ---- */

struct fetch {
    const struct transfer *t;
    struct tunnel tunnel;
    uint64_t began_ms;
    bool changed; /* a pass has found a difference */
};

static int send_request(struct fetch *f, const char *request, struct err *err)
{
    char reply[ERR_TEXT_BYTES];

    tunnel_close(&f->tunnel);
    int code = tunnel_open(&f->tunnel, f->t->ctx, &f->t->route, -1, err);
    if (code)
        return code;
    if (!tunnel_send(&f->tunnel, request) || !tunnel_receive(&f->tunnel, reply, sizeof reply))
        return err_set(err, KPEER_EIO, "%s has closed the connection", f->t->route.peer_name);
    return strcmp(reply, kind_of(f->t)) == 0
               ? 0
               : err_set(err, KPEER_ESTATE, "%s refuses the copy: %s", f->t->route.peer_name, reply);
}

static int report_progress(void *arg, pid_t group, uint64_t *end_ms, struct err *err)
{
    const struct fetch *f = arg;

    (void)group, (void)end_ms;
    if (!f->t->final)
        exec_say(f->t->ctx, NULL, -1, "copied %s",
                 RATE_TEXT(f->tunnel.received_bytes, f->t->total_bytes, clock_ms() - f->began_ms));
    return space_check(&(struct space_guard){f->t->directory, f->t->reserve_bytes}, 0, err);
}

/* Files are compared by content, or by size and time. A changed file is sent whole:
 * with a database's scattered writes, rsync's search for unchanged blocks is slower than a LAN. */
static int run_pass(struct fetch *f, const char *id, bool by_content, struct err *err)
{
    // clang-format off
    const char *const argv[] = {
        "sh", "-c", CLIENT, "rsync", BRIDGE, "--blocking-io", "--whole-file",
        "--archive", "--hard-links", "--acls", "--xattrs", "--sparse", "--numeric-ids", "--inplace", "--delete",
        "--no-inc-recursive", "--itemize-changes", by_content ? "--checksum" : "--modify-window=-1",
        TEXTF("source::%s/", id), TEXTF("%s/%s/", f->t->directory, id), NULL};
    // clang-format on
    const struct spawn_request request = {
        .program = "sh", .argv = argv, .look = report_progress, .look_ctx = f};
    cleanup_result struct spawn_result res = {0};
    char cause[SPAWN_LINE_BYTES];
    int code = send_request(f, "copy", err);

    if (!code)
        code = tunnel_run(&f->tunnel, request, &res, err);
    if (code)
        return code;
    f->changed |= res.out_bytes > 0;
    if (res.exit_status == 0 ||
        (!f->t->final && (res.exit_status == RSYNC_PARTIAL || res.exit_status == RSYNC_VANISHED)))
        return 0;
    text_escape(cause, sizeof cause, res.errout, strcspn(res.errout, "\n"));
    return err_set(err, KPEER_EIO, "cannot copy from %s: %s", f->t->route.peer_name, cause);
}

/* rsync never splits a hard link that the source has split since an earlier pass. So each file keeps one
 * name, and the next pass links the others again. */
static int drop_extra_link(const char *path, const struct stat *st, int type, struct FTW *where)
{
    (void)where;
    return (type == FTW_F || type == FTW_SL) && st->st_nlink > 1 ? unlink(path) : 0;
}

static int run_passes(struct fetch *f, bool by_content, struct err *err)
{
    int code = 0;

    f->changed = false;
    json_each_while (item, f->t->ids, !code)
        code = run_pass(f, json_string_value(item), by_content, err);
    return code;
}

/* The last pass catches up with the writes meanwhile. In a final transfer it must find nothing, and compares
 * the content unless the digests are equal: a write to a mapped file need not change a timestamp. */
static int copy_volumes(struct fetch *f, struct err *err)
{
    const struct transfer *t = f->t;

    if (run_passes(f, false, err) || send_request(f, "digest", err))
        return err->code;
    bool is_verified = has_same_content(t, &f->tunnel);
    for (int i = 0; i < COMPARISONS; i++) {
        int code = run_passes(f, t->final && (i > 0 || !is_verified), err);
        if (code || !t->final || !f->changed)
            return code;
    }
    err_set(err, KPEER_ESTATE, "the data on %s still differs from its copy after %d passes",
            t->route.peer_name, COMPARISONS);
    return err_hint(err, "stop the programs on that host that write to " VOLUMES_DIR);
}

int transfer_fetch(const struct transfer *t, struct err *err)
{
    struct fetch f = {.t = t, .began_ms = clock_ms()};
    cleanup_fd int disk = open(t->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int code = disk < 0 ? err_errno(err, errno, "cannot open %s", t->directory) : copy_volumes(&f, err);

    if (!code)
        code = send_request(&f, "done", err);
    tunnel_close(&f.tunnel);
    if (!code && ((!t->final && nftw(t->directory, drop_extra_link, OPEN_MAX, FTW_PHYS)) || syncfs(disk)))
        code = err_errno(err, errno, "cannot write to %s", t->directory);
    return code;
}
