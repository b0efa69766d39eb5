#include "peer/executor/host/etcd/trial.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sodium.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/space.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/base/system/dial.h"
#include "peer/executor/base/system/process.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/host/etcd/wal.h"
#include "peer/executor/host/images/program.h"
#include "peer/executor/host/kubeadm/config/edits.h"
#include "protocol/base/mem.h"

#define MEMBER      TRIAL_DIR "/member"
#define MARK        "/run/kpeer-etcd-trial" /* only a trial mounts it; the real member sees MEMBER too */
#define SNAPSHOT    TRIAL_DIR "/etcd.db"
#define URL         "http://127.0.0.1:2379"
#define LOOPBACK    "127.0.0.1"
#define STOP_POLLS  300
#define PORT        2379
#define START_MS    240000
#define POLL_MS     100
#define WRITE_TRIES 8
#define SECTOR      512
#define SPARE_BYTES ((uint64_t)256 << 20) /* etcd preallocates two log files */

/* ---- requests, each in one attempt ---- */

struct server {
    const struct exec_ctx *ctx;
    int netns; /* of the trial; DIAL_HOST: it is a member */
    const char *address;
    int status; /* of the last response; 0: none */
};

static json_t *ask_about(struct server *s, const char *verb, const char *key)
{
    json_auto_t *range = etcd_range(key);
    cleanup_free char *body = json_dumps(range, JSON_COMPACT);
    const struct web_client client = etcd_client(s->ctx);
    const struct web_request request = {
        s->address, TEXTF("/v3/kv/%s", verb),        s->netns == DIAL_HOST ? &client : NULL, "POST",
        body,       .media_type = "application/json"};
    struct web_answer answer = {0};
    cleanup_fd int fd = request.client ? web_connect(s->address, PORT)
                                       : dial_tcp(&(struct dial){s->netns, s->address, POLL_MS, 0}, PORT);

    s->status = fd >= 0 && web_ask(fd, &request, &answer, NULL) == 0 ? answer.status : 0;
    cleanup_free char *text = answer.body;
    return s->status == WEB_OK ? json_loads(text, 0, NULL) : NULL;
}

static int64_t number_at(const json_t *answer, const char *path)
{
    return strtoll(jpath_text(answer, path), NULL, 10);
}

/* An API server fills an empty etcd with kube-system, but with none of these marks. If etcd replays its log
 * on a lost database, it may have some marks, and gets kube-system only afterwards. -1: no answer. */
static int64_t read_revision_below(struct server *s, const char *prefix)
{
    static const char *const marks[] = {"configmaps/kube-system/kubeadm-config", "namespaces/kpeer-system",
                                        "configmaps/kube-public/cluster-info",
                                        "clusterrolebindings/kubeadm:kubelet-bootstrap"};
    json_auto_t *system = ask_about(s, "range", TEXTF("/%s/namespaces/kube-system", prefix));
    int64_t first = number_at(system, "kvs.0.create_revision"), revision = system ? 0 : -1;

    for (size_t i = 0; first && i < COUNT_OF(marks); i++) {
        json_auto_t *found = ask_about(s, "range", TEXTF("/%s/%s", prefix, marks[i]));
        int64_t created = number_at(found, "kvs.0.create_revision");

        if (!found || (created && created < first))
            return found ? 0 : -1;
        if (created)
            revision = number_at(found, "header.revision");
    }
    return revision;
}

static int64_t read_revision(struct server *s)
{
    json_auto_t *pod = NULL;

    if (files_load(s->ctx, COMPONENT_MANIFEST("kube-apiserver"), &pod, NULL))
        (void)files_load(s->ctx, COMPONENT_PARKED("kube-apiserver"), &pod, NULL);
    json_auto_t *flags = edits_flags(pod);
    const char *prefix = edits_flag_value(flags, "etcd-prefix");
    int64_t revision = read_revision_below(s, "registry");

    return revision || !*prefix ? revision : read_revision_below(s, prefix + (*prefix == '/'));
}

/* A member whose log is behind its database answers reads, and drops writes. This write changes nothing, and
 * a full database accepts it. */
static bool accepts_write(struct server *s)
{
    json_auto_t *answer = ask_about(s, "deleterange", "/kpeer/none");

    return answer != NULL;
}

int64_t trial_live_revision(const struct exec_ctx *ctx, const char *address)
{
    struct server member = {ctx, DIAL_HOST, .address = address ? address : LOOPBACK};
    int64_t revision = read_revision(&member);

    return revision > 0 && accepts_write(&member) ? revision : 0;
}

int64_t trial_live_read(const struct exec_ctx *ctx)
{
    return read_revision(&(struct server){ctx, DIAL_HOST, .address = LOOPBACK});
}

/* ---- the copy ---- */

static int check_space(const struct stat *file, struct err *err)
{
    if (space_available(ETCD_DATA) >= 2 * (uint64_t)file->st_size + SPARE_BYTES)
        return 0;
    err_set(err, KPEER_ENOSPC, ETCD_DATA " has too little free space for a copy of etcd's data");
    return err_hint(err, "free up space on that disk, then: `sudo kpeer repair`");
}

int trial_copy_file(const char *from, const char *to, bool as_snapshot, struct err *err)
{
    uint8_t sum[crypto_hash_sha256_BYTES];
    struct stat status;
    cleanup_fd int in = open(from, O_RDONLY | O_CLOEXEC);
    ssize_t sent = 1;

    if (in < 0 || fstat(in, &status) != 0)
        return errno == ENOENT ? 0 : err_errno(err, errno, "cannot read %s", from);
    if (check_space(&status, err))
        return err->code;
    cleanup_fd int out =
        file_make_parents(to, NULL) ? -1 : open(to, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (as_snapshot)
        sent = file_copy(in, out, (uint64_t)status.st_size / SECTOR * SECTOR, sum) >= 0 &&
                       file_write_all(out, sum, sizeof sum)
                   ? 0
                   : -1;
    while (sent > 0)
        sent = sendfile(out, in, NULL, INT_MAX);
    return sent < 0 ? err_errno(err, errno, "cannot copy %s", from) : 0;
}

static int copy_matching(const char *from, const char *to, const char *directory, const char *pattern,
                         struct err *err)
{
    cleanup_list struct file_list files = file_list(TEXTF("%s/%s", from, directory), pattern);
    int rc = files.error && files.error != ENOENT ? err_errno(err, files.error, "cannot read %s", from) : 0;

    for (size_t i = 0; rc == 0 && i < files.count; i++)
        rc =
            trial_copy_file(files.of[i].path, TEXTF("%s/%s/%s", to, directory, files.of[i].name), false, err);
    return rc;
}

/* A running member may write meanwhile, so in this order each part is at least as new as the one before. */
static int copy_member(struct exec_ctx *ctx, const char *from, struct err *err)
{
    json_auto_t *deleted = etcd_list_deleted(ctx);
    const char *open_database = jpath_text_or_null(deleted, "snap/db");
    int rc = copy_matching(from, MEMBER, "snap", "*.snap*", err);

    if (rc == 0 &&
        (open_database || !trial_live_revision(ctx, NULL) || etcd_save(ctx, TRIAL_DIR, &(struct err){0})))
        rc = trial_copy_file(open_database ? open_database : TEXTF("%s/snap/db", from), SNAPSHOT, true, err);
    if (rc == 0)
        rc = trial_copy_file(SNAPSHOT, MEMBER "/snap/db", false, err);
    if (rc == 0)
        rc = copy_matching(from, MEMBER, "wal", "*.wal", err);
    json_each_member (name, descriptor, deleted)
        if (rc == 0 && text_after(name, "wal/"))
            rc = trial_copy_file(json_string_value(descriptor), TEXTF(MEMBER "/%s", name), false, err);
    return rc;
}

/* ---- the run ---- */

static int run_etcd(struct exec_ctx *ctx, const char *const *argv, struct err *err)
{
    char image[PARSE_IMAGE_BYTES];
    const struct image_program program = {image, ETCD_API, {MEMBER, MARK}, argv, .isolated = true};

    return file_make_dirs(MARK, 0700, err) || etcd_image(ctx, image, err)
               ? err->code
               : image_program_run(ctx, &program, err);
}

static long count_oom_kills(void)
{
    cleanup_free char *text = file_text("/proc/vmstat", (size_t)1 << 20);
    const char *line = text ? strstr(text, "\noom_kill ") : NULL;

    return line ? strtol(strchr(line, ' '), NULL, 10) : 0;
}

/* After a failure of etcd. 0: only the data explains it. */
static int rule_out_host(struct exec_ctx *ctx, long kills_before, struct err *err)
{
    if (count_oom_kills() != kills_before)
        return err_set(err, KPEER_ENOMEM, "this host ran out of memory");
    return check_space(&(struct stat){0}, err)
               ? err->code
               : run_etcd(ctx, (const char *const[]){"etcd", "--version", NULL}, err);
}

static pid_t find_trial(const struct exec_ctx *ctx)
{
    return process_find(ctx, "etcd", MARK);
}

/* A trial that is merely slow is an error, not a verdict. */
static int question_trial(struct exec_ctx *ctx, pid_t runner, int64_t *revision, struct err *err)
{
    struct waiting wait = waiting_quietly(START_MS, POLL_MS, NULL);
    long kills = count_oom_kills();
    siginfo_t ended = {0};
    int rc = 0;

    for (int writes = 0; rc == 0 && writes < WRITE_TRIES;) {
        cleanup_fd int netns = open(TEXTF("/proc/%d/ns/net", (int)find_trial(ctx)), O_RDONLY | O_CLOEXEC);
        struct server trial = {ctx, netns, .address = LOOPBACK};
        int64_t found = netns < 0 ? -1 : read_revision(&trial);

        if (found == 0 || (found > 0 && accepts_write(&trial))) {
            *revision = found;
            return 0;
        }
        writes += found > 0 || trial.status == WEB_SERVER_ERROR; /* the alarm CORRUPT */
        if (waitid(P_PID, (id_t)runner, &ended, WEXITED | WNOHANG | WNOWAIT) != 0 || ended.si_pid)
            return rule_out_host(ctx, kills, err);
        rc = waiting_pause(ctx, &wait, err, "etcd neither starts nor fails on a copy of its data");
    }
    return rc;
}

static int run_trial(struct exec_ctx *ctx, int64_t *revision, struct err *err)
{
    static const char *const argv[] = {"etcd",
                                       "--data-dir=" TRIAL_DIR,
                                       "--force-new-cluster",
                                       "--listen-client-urls=" URL,
                                       "--advertise-client-urls=" URL,
                                       "--listen-peer-urls=http://127.0.0.1:2380",
                                       "--heartbeat-interval=20",
                                       "--election-timeout=200",
                                       "--quota-backend-bytes=-1",
                                       "--log-level=error",
                                       NULL};
    pid_t runner = fork();

    if (runner < 0)
        return err_errno(err, errno, "cannot start etcd on a copy of its data");
    if (runner == 0)
        _exit(run_etcd(ctx, argv, &(struct err){0}) != 0);
    int rc = question_trial(ctx, runner, revision, err);
    for (int polls = 0; waitpid(runner, NULL, WNOHANG) == 0; polls++) {
        pid_t trial = find_trial(ctx);

        if (trial > 0) /* with SIGTERM, it commits what it has applied */
            kill(trial, *revision && polls < STOP_POLLS ? SIGTERM : SIGKILL);
        (void)poll(NULL, 0, POLL_MS);
    }
    return rc || !*revision ? rc : trial_copy_file(MEMBER "/snap/db", SNAPSHOT, true, err);
}

void trial_end(const struct exec_ctx *ctx)
{
    pid_t leftover = find_trial(ctx);

    if (leftover > 0)
        kill(leftover, SIGKILL);
    (void)rmdir(MARK);
    (void)file_remove_tree(TRIAL_DIR, true, NULL);
}

int trial_member(struct exec_ctx *ctx, const char *member, enum trial_log log, int64_t *revision,
                 struct err *err)
{
    *revision = 0;
    trial_end(ctx);
    if (file_make_dirs(TRIAL_DIR, 0700, err) || copy_member(ctx, member, err))
        return err->code;
    if (log == TRIAL_LOGGED && wal_commit_all(MEMBER "/wal", err))
        return err->code;
    return access(MEMBER "/wal", F_OK) == 0 ? run_trial(ctx, revision, err) : 0;
}

int trial_snapshot(struct exec_ctx *ctx, const char *directory, int64_t *revision, struct err *err)
{
    static const struct etcd_target target = {"default", "127.0.0.1", "default=https://127.0.0.1:2380",
                                              "trial",   1,           MEMBER};
    struct stat status;
    long kills = count_oom_kills();
    bool bumped = false;

    *revision = 0;
    if (stat(TEXTF("%s/etcd.db", directory), &status) != 0)
        return 0;
    if (file_remove_tree(MEMBER, true, err) || check_space(&status, err))
        return err->code;
    if (etcd_restore_as(ctx, directory, &target, &bumped, err) == 0) {
        int rc = run_trial(ctx, revision, err);

        *revision -= *revision && bumped;
        return rc;
    }
    if (err->code != KPEER_EIO || file_make_dirs(MEMBER, 0700, err))
        return err->code;
    return rule_out_host(ctx, kills, err);
}
