#include "peer/executor/backup/restic/restic.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/credentials.h"
#include "peer/base/file.h"
#include "peer/base/mounts.h"
#include "peer/base/rate.h"
#include "peer/base/volumes.h"
#include "peer/executor/base/patience.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/kube/api/api.h"
#include "protocol/base/hint.h"

#define ARGV_MAX       (RESTIC_ARGS_MAX + 32)
#define QUERY_MS       60000
#define STALL_MS       600000
#define WAKE_UP_S      30                   /* for the sleeping disks of a NAS */
#define QUIET_MS       5000                 /* a shorter run reports no progress */
#define PROGRESS_BYTES 65536                /* retries and lock refreshes stay below this */
#define PRUNE_BYTES    ((uint64_t)32 << 20) /* deleting old backups needs space too */
#define PROC_BYTES     4096
#define SSH_KEY        "KPEER_SSH_KEY"
#define SSH_ATTEMPTS   5
#define INCOMPLETE     3 /* exit status: some files could not be read */
#define SSH                                                                                                  \
    "ssh -o BatchMode=yes -o ConnectTimeout=20 -o ServerAliveInterval=20 -o LogLevel=ERROR "                 \
    "-o StrictHostKeyChecking=accept-new"

struct watch {
    struct exec_ctx *ctx;
    const struct restic_call *call;
    const char *location;
    struct space_guard disks[3];
    uint64_t moved_bytes, moved_ms, began_ms;
    char cause[SPAWN_LINE_BYTES]; /* the first line of its errors */
    pid_t pid;
    bool full;
};

bool restic_is_from(struct exec_ctx *ctx, unsigned minor)
{
    cleanup_free char *text = exec_output(ctx, RESTIC_ARGS("restic", "version"), QUERY_MS, true);
    unsigned found[2];

    return text && sscanf(text, "restic %u.%u", &found[0], &found[1]) == 2 && (found[0] || found[1] >= minor);
}

const char *restic_host(const struct exec_ctx *ctx, const json_t *ledger)
{
    static char name[sizeof "kpeer-" + 8] = "kpeer-";
    uint8_t digest[32] = {0};
    uint64_t bytes;

    if (jpath_text(ledger, "cluster")[0])
        return jpath_text(ledger, "cluster");
    (void)file_measure(exec_at(ctx, KUBE_PKI "/ca.crt"), digest, &bytes, NULL);
    mem_hex(name + strlen("kpeer-"), digest, 4);
    return name;
}

static bool shares_disk(const struct exec_ctx *ctx, const char *path, const char *with)
{
    struct stat own, other;

    return stat(path, &own) == 0 && stat(exec_at(ctx, with), &other) == 0 && other.st_dev == own.st_dev;
}

static bool is_on_system_disk(const struct exec_ctx *ctx, const char *path)
{
    return shares_disk(ctx, path, "/") || shares_disk(ctx, path, "/var/lib/kubelet") ||
           shares_disk(ctx, path, "/var/lib/containerd");
}

bool restic_is_on_host_disk(const struct exec_ctx *ctx, const char *path)
{
    return is_on_system_disk(ctx, path) || shares_disk(ctx, path, VOLUMES_DIR);
}

int restic_await_drive(struct exec_ctx *ctx, const char *location, struct err *err)
{
    struct waiting wait = waiting_begin(WAKE_UP_S);
    struct err why = {0};
    int code = 0;

    while (code == 0 && location[0] == '/' && mounts_check_path(ctx->cfg->root, location, &why) != 0)
        code = waiting_pause(ctx, &wait, err, "%s", why.text);
    if (code != KPEER_ETIMEOUT)
        return code;
    *err = why;
    return why.code;
}

struct space_guard restic_guard(const struct exec_ctx *ctx, const json_t *access)
{
    const char *location = jpath_text(access, "location");

    if (location[0] != '/')
        return (struct space_guard){0};
    if (jpath_number(access, "reserve"))
        return (struct space_guard){location, (uint64_t)jpath_number(access, "reserve")};
    return restic_is_on_host_disk(ctx, location) ? space_guard_of(location)
                                                 : (struct space_guard){location, PRUNE_BYTES};
}

/* ---- while it runs ---- */

static uint64_t memory_limit(void)
{
    return (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE) / 2;
}

static uint64_t read_counter(pid_t pid, const char *file, const char *name)
{
    cleanup_free char *text = file_text(TEXTF("/proc/%d/%s", pid, file), PROC_BYTES);
    const char *at = text ? strstr(text, name) : NULL;

    return at ? strtoull(at + strlen(name), NULL, 10) : 0;
}

/* restic retries a write to a full disk for up to 15 minutes. */
static void note_line(void *arg, bool is_stderr, const char *line)
{
    struct watch *w = arg;

    if (!is_stderr || text_after(line, "unable to open tty"))
        return;
    json_auto_t *message = json_loads(line, 0, NULL); /* with --json, from 0.17 on */
    if (json_is_string(json_object_get(message, "message")))
        line = jpath_text(message, "message");
    if (!w->cause[0])
        mem_clip_words(w->cause, sizeof w->cause,
                       text_after(line, "Fatal: ") ? line + strlen("Fatal: ") : line);
    w->full |=
        text_after(line, "Save(") && (strstr(line, "no space left") || strstr(line, "507 Insufficient"));
}

/* restic can lock the repository before the first check_process. */
static void record_pid(void *arg, pid_t pid)
{
    struct watch *w = arg;

    w->pid = pid;
    if (file_make_parents(RESTIC_PID(w->ctx, pid), NULL) == 0)
        (void)file_put(RESTIC_PID(w->ctx, pid), "", 0, S_IRUSR, (uid_t)-1, (gid_t)-1, NULL);
}

static int check_process(void *arg, pid_t pid, uint64_t *end_ms, struct err *err)
{
    struct watch *w = arg;
    uint64_t now_ms = clock_ms(), read = read_counter(pid, "io", "rchar:"),
             written = read_counter(pid, "io", "wchar:");

    (void)end_ms;
    if (read + written > w->moved_bytes + PROGRESS_BYTES) {
        w->moved_bytes = read + written;
        w->moved_ms = now_ms;
    }
    if (w->call->doing && now_ms > w->began_ms + QUIET_MS)
        exec_say(w->ctx, NULL, -1, "%s: %s", w->call->doing,
                 RATE_TEXT(w->call->target ? written : read, w->call->total_bytes, now_ms - w->began_ms));
    if (text_after(w->cause, "Stat(<config/>)") &&
        strstr(w->cause, "does not exist")) /* 0.18 retries: restic#5081 */
        return err_set(err, KPEER_ENOTFOUND, "the repository's bucket does not exist");
    if (w->full || now_ms > w->moved_ms + (w->call->doing ? STALL_MS : QUERY_MS))
        return err_set(err, KPEER_EIO, "the repository does not respond%s%s", w->cause[0] ? ": " : "",
                       w->cause);
    if (read_counter(pid, "status", "RssAnon:") * 1024 > memory_limit())
        return err_set(err, KPEER_ELIMIT, "restic needs more than %s, half of this host's memory",
                       TEXT_SIZE(memory_limit()));
    if (restic_await_drive(w->ctx, w->location, err))
        return err->code;
    for (size_t i = 0; i < COUNT_OF(w->disks); i++)
        if (space_check(&w->disks[i], 0, err))
            return KPEER_ENOSPC;
    return w->call->watch ? w->call->watch(w->call->watch_arg, written, err) : 0;
}

/* With --json, restic 0.14 prints an error's number, or only {} if the file is gone after it was opened. */
static bool reports_missing_file(const char *errors)
{
    if (strstr(errors, "no such file") || strstr(errors, "\"Err\":2}"))
        return true;
    for (const char *at = strchr(errors, '{'); at; at = strchr(at + strcspn(at, "\n"), '{')) {
        json_auto_t *message = json_loadb(at, strcspn(at, "\n"), 0, NULL);
        const char *item = jpath_text(message, "item");
        struct stat st;

        if (item[0] && lstat(item, &st) != 0 && errno == ENOENT)
            return true;
    }
    return false;
}

/* Before 0.17, restic has the same exit status for all of these. */
static int explain_failure(const struct watch *w, const struct spawn_result *res, struct err *err)
{
    /* restic prints <index/ID>, but from 0.18 on it may do so in JSON, which escapes the brackets. */
    if (strstr(res->errout, "index/") && strstr(res->errout, "invalid data")) {
        err_set(err, KPEER_EIO, "an index file of the repository is damaged");
        return err_hint(err, "run restic rebuild-index on the repository, then repeat this command");
    }
    if (w->full ||
        (!w->call->target && strstr(res->errout, "locks/") && strstr(res->errout, "no space left"))) {
        err_set(err, KPEER_ENOSPC, "the repository is full");
        return err_hint(
            err, "free up space there, or lower backup.keep, keep_daily, keep_weekly and keep_monthly");
    }
    if (strstr(res->errout, "wrong password"))
        return err_set(err, KPEER_EAUTH, "wrong password for the repository");
    if (strstr(res->errout, "already locked")) {
        const char *lock = strstr(res->errout, "already locked") + strlen("already ");
        err_set(err, KPEER_EIO, "the repository is %.*s", (int)strcspn(lock, "\n"), lock);
        return err_hint(err, "kpeer removes the lock 30 minutes after its process has exited");
    }
    err_set(err,
            res->exit_status == INCOMPLETE                 ? KPEER_ELIMIT
            : strstr(res->errout, "Is there a repository") ? KPEER_ENOTFOUND
                                                           : KPEER_EIO,
            "restic %s failed: %s", w->call->args[0], w->cause);
    if (strstr(res->errout, "Host key verification failed"))
        return err_hint(err, "if the server has a new host key, on each host: `sudo rm %s`",
                        HINT_WORD(RESTIC_STATE(w->ctx, "known_hosts")));
    return err_hint(err,
                    strstr(res->errout, "unsupported repository version")
                        ? "install restic 0.14 or later on that host"
                        : "check the repository's server, backup.repository and backup.credentials_file");
}

/* ---- starting it ---- */

static size_t append_words(const char **list, size_t count, const char *const *words)
{
    while (*words && count + 1 < ARGV_MAX)
        list[count++] = *words++;
    return count;
}

/* The location is sftp:USER@HOST:PATH or sftp://USER@HOST:PORT/PATH. */
static const char *ssh_option(char out[static PATH_MAX + 1], const struct exec_ctx *ctx, const char *location,
                              const char *key)
{
    const char *url = text_after(location, "sftp://"), *server = url ? url : location + strlen("sftp:");

    return text_print(out, "sftp.command=" SSH " -o UserKnownHostsFile=%s %s%s -s -- %s%.*s sftp",
                      RESTIC_STATE(ctx, "known_hosts"), key[0] ? "-o IdentitiesOnly=yes -i " : "", key,
                      url ? "ssh://" : "", (int)strcspn(server, url ? "/" : ":"), server);
}

/* The credentials that restic reads from files, for one run. */
struct private_files {
    struct files_private of[CREDENTIALS_FILES_MAX + 1];
    json_t *paths; /* by the name of the variable */
};

static void remove_files(struct private_files *files)
{
    for (size_t i = 0; i < COUNT_OF(files->of); i++)
        files_private_remove(&files->of[i]);
    json_decref(files->paths);
}

static int write_files(const struct exec_ctx *ctx, const json_t *access, struct private_files *files,
                       struct err *err)
{
    json_auto_t *contents = json_pack("{s:s}", SSH_KEY, jpath_text(access, "ssh_key"));
    size_t count = 0;

    json_object_update(contents, json_object_get(access, "files"));
    json_each_member (name, text, contents) {
        if (!json_string_length(text) || count == COUNT_OF(files->of))
            continue;
        struct files_private *file = &files->of[count++];
        if (files_private_write(ctx, TEXTF("restic-%zu", count), json_string_value(text),
                                json_string_length(text), file, err))
            return err->code;
        json_object_set_new(files->paths, name, json_string(file->path));
    }
    if (json_object_get(access, "via_master")) {
        json_object_set_new(files->paths, "RESTIC_CACERT", json_string(exec_at(ctx, KUBE_PKI "/ca.crt")));
        json_object_set_new(files->paths, "RESTIC_TLS_CLIENT_CERT",
                            json_string(exec_at(ctx, API_CERTIFICATE)));
    }
    return 0;
}

/* The location is a variable, because any user can read the arguments of a process. */
static json_t *list_environment(const struct exec_ctx *ctx, const json_t *access, json_t *paths)
{
    const char *location = jpath_text(access, "location");
    const char *slashes = text_after(location, "rest:") ? strstr(location, "//") : NULL;
    int scheme = slashes ? (int)(slashes - location) + 2 : 0;
    json_t *list = json_pack("[s,s,s,s,s,s]", "GOMAXPROCS=2", "RESTIC_PROGRESS_FPS=0.01",
                             TEXTF("GOMEMLIMIT=%llu", (unsigned long long)memory_limit() * 3 / 4),
                             TEXTF("RESTIC_CACHE_DIR=%s", RESTIC_STATE(ctx, "cache")),
                             TEXTF("RESTIC_KEY_HINT=%s", jpath_text(access, "key_id")),
                             TEXTF("RESTIC_REPOSITORY=%.*s%s%s", scheme, location,
                                   scheme ? jpath_text(access, "login") : "", location + scheme));

    json_each_member (name, value, paths)
        json_array_append_new(list, json_sprintf("%s=%s", name, json_string_value(value)));
    json_array_extend(list, json_object_get(access, "env")); /* of two with one name, Go uses the first */
    return list;
}

static int spawn_restic(struct watch *w, const json_t *access, json_t *paths, struct spawn_result *res,
                        struct err *err)
{
    const char *location = jpath_text(access, "location"), *password = jpath_text(access, "password");
    const char *ca = jpath_text(paths, "RESTIC_CACERT"),
               *client = jpath_text(paths, "RESTIC_TLS_CLIENT_CERT");
    const char *env[SPAWN_ENV_MAX + 1] = {0}, *argv[ARGV_MAX] = {0};
    json_auto_t *variables = list_environment(w->ctx, access, paths);
    char ssh[PATH_MAX + 1];

    /* Frequent garbage collection saves memory, but slows short runs and the commands that read every
     * snapshot. */
    if (!w->call->is_short && !strstr("snapshots forget check", w->call->args[0]))
        json_array_append_new(variables, json_string("GOGC=20"));
    for (size_t i = 0; i < SPAWN_ENV_MAX; i++)
        env[i] = json_string_value(json_array_get(variables, i));
    size_t count = append_words(argv, 0,
                                RESTIC_ARGS("nice", "-n10", "ionice", "-t", "-c2", "-n7", "choom", "-n1000",
                                            "--", "restic", "--password-file", "/dev/stdin"));
    if (text_after(location, "sftp:"))
        count = append_words(
            argv, count, RESTIC_ARGS("-o", ssh_option(ssh, w->ctx, location, jpath_text(paths, SSH_KEY))));
    if (ca[0]) /* older versions do not read these two variables */
        count = append_words(argv, count, RESTIC_ARGS("--cacert", ca));
    if (client[0])
        count = append_words(argv, count, RESTIC_ARGS("--tls-client-cert", client));
    append_words(argv, count, w->call->args);
    /* restic 0.14 removes its lock on SIGINT, but not on SIGTERM. It needs its ssh for that. */
    return spawn_run(&(struct spawn_request){argv[0], argv, password, strlen(password), .env = env,
                                             .out_fd = w->call->out_fd, .on_line = note_line, .ctx = w,
                                             .look = check_process, .look_ctx = w, .on_start = record_pid,
                                             .interrupt = true},
                     res, err);
}

/* If ssh cannot connect, restic may exit before it has passed on ssh's message, which has the cause. It has
 * not opened the repository then, so it can run again. */
static int spawn_until_explained(struct watch *w, const json_t *access, json_t *paths,
                                 struct spawn_result *res, struct err *err)
{
    int code = spawn_restic(w, access, paths, res, err);

    for (int attempt = 1; attempt < SSH_ATTEMPTS; attempt++) {
        if (code || !res->exit_status || !strstr(w->cause, "unable to start the sftp session"))
            break;
        (void)unlink(RESTIC_PID(w->ctx, w->pid));
        spawn_result_fini(res);
        w->cause[0] = '\0';
        code = spawn_restic(w, access, paths, res, err);
    }
    return code;
}

int restic_run(struct exec_ctx *ctx, const json_t *access, const struct restic_call *call,
               struct spawn_result *res, struct err *err)
{
    struct watch w = {ctx, call, jpath_text(access, "location"), .moved_ms = clock_ms(),
                      .began_ms = clock_ms()};
    __attribute__((cleanup(remove_files))) struct private_files files = {.paths = json_object()};
    cleanup_result struct spawn_result own = {0};
    int code = file_make_dirs(FILES_STATE(ctx, "repository"), S_IRWXU, err);

    res = res ? res : &own;
    if (!code)
        code = restic_await_drive(ctx, w.location, err);
    if (!code && strcmp(call->args[0], "backup") == 0)
        w.disks[0] = restic_guard(ctx, access);
    if (call->target)
        w.disks[1] = (struct space_guard){
            call->target, is_on_system_disk(ctx, call->target) ? space_reserve(call->target) : PRUNE_BYTES};
    w.disks[2] =
        (struct space_guard){ctx->cfg->state_dir, space_reserve(ctx->cfg->state_dir)}; /* its cache */
    if (!code)
        code = space_check(&w.disks[0], 0, err);
    if (!code)
        code = write_files(ctx, access, &files, err);
    if (!code)
        code = spawn_until_explained(&w, access, files.paths, res, err);
    if (!code && !res->exit_status)
        (void)unlink(RESTIC_PID(ctx, w.pid));
    if (code && text_after(err->text, "nice ")) /* which has become restic */
        err_set(err, code, "%s", TEXTF("restic %s", text_after(err->text, "nice ")));
    patience_begin(ctx, 0); /* its time does not count against the step's limit */
    if (!code && call->lacks_files && res->exit_status == INCOMPLETE && reports_missing_file(res->errout))
        return 0;
    return (code ? w.full : res->exit_status != 0) ? explain_failure(&w, res, err) : code;
}

int restic_read(struct exec_ctx *ctx, const json_t *access, const struct restic_call *call, json_t **out,
                struct err *err)
{
    cleanup_result struct spawn_result res = {0};
    int code = restic_run(ctx, access, call, &res, err);

    if (code)
        return code;
    const char *last = res.out_bytes ? memrchr(res.out, '\n', res.out_bytes - 1) : NULL;
    *out = json_loads(last ? last : res.out, JSON_DECODE_ANY, NULL);
    return *out ? 0 : err_set(err, KPEER_EIO, "the output of restic %s is invalid", call->args[0]);
}
