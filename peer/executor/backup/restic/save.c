/* A host backs up its volumes, one snapshot each. Volumes that share a pod are a group, with one pause. */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/file.h>
#include <sys/mount.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/apps/storage/hanging.h"
#include "peer/executor/apps/storage/host_volumes.h"
#include "peer/executor/backup/restic/capture.h"
#include "peer/executor/backup/restic/freeze.h"
#include "peer/executor/backup/restic/locks.h"
#include "peer/executor/backup/restic/priority.h"
#include "peer/executor/backup/restic/repository.h"
#include "peer/executor/backup/restic/settings.h"
#include "peer/executor/backup/restic/upload.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/formats/yamljson.h"

#define HOT_NS      (600 * CHANGES_SECOND_NS)
#define QUIET_NS    (10 * CHANGES_SECOND_NS)
#define RETRY_NS    (86400 * CHANGES_SECOND_NS)
#define LARGE_BYTES ((uint64_t)64 << 20)
#define CATCH_UP_MS 2000
#define THAW_MS     100 /* of a pause, for freezing and thawing */
#define UID_LENGTH  36
#define KUBELET_DIR "/volumes/kubernetes.io~local-volume/local-" /* between a pod's UID and a volume's id */

/* How much each attempt copies of small unchanged files. The last one copies large ones too. */
static const uint64_t spare_bytes[] = {32 << 20, 256 << 20, UINT64_MAX, UINT64_MAX};
#define LAST_ATTEMPT (COUNT_OF(spare_bytes) - 1)

struct group {
    struct exec_ctx *ctx;
    const json_t *order;
    json_t *results; /* by volume */
    json_t *claims;  /* of the order */
    struct capture *capture;
    struct upload *upload; /* the first one also remembers the group's attempts */
    size_t count, attempt;
    int64_t since_ns; /* what has changed since then is likely to change again */
    bool rereads, ahead;
    uint64_t copy_bytes, until_ms, paused_ms, next_pause_ms;
    json_int_t limit_ms, rest_ms; /* of a pause, and between two */
};

static const char *field_at(const struct group *g, size_t index, const char *name)
{
    return jpath_text(json_array_get(g->claims, index), name);
}

#define VIEW(g, index)   TEXTF(RESTIC_VOLUMES "/%s", field_at(g, index, "claim"))
#define SOURCE(g, index) TEXTF(VOLUMES_DIR "/%s/.", field_at(g, index, "id"))

/* {VOLUME: {UID: true}} of the pods that have volumes mounted. The caller releases it. */
static json_t *read_users(const struct exec_ctx *ctx)
{
    cleanup_free char *mounts = files_text(ctx, "/proc/1/mountinfo");
    json_t *users = json_object();

    for (const char *at = mounts; at && (at = strstr(at, KUBELET_DIR)) != NULL; at++) {
        const char *id = at + strlen(KUBELET_DIR);
        json_t *pods = yamljson_object(users, TEXTF("%.*s", (int)strcspn(id, " /"), id));
        if (at - mounts >= UID_LENGTH)
            json_object_set_new(pods, TEXTF("%.*s", UID_LENGTH, at - UID_LENGTH), json_true());
    }
    return users;
}

static json_t *list_pods(const struct group *g)
{
    json_auto_t *users = read_users(g->ctx);
    json_t *pods = json_object();

    for (size_t i = 0; i < g->count; i++)
        json_object_update(pods, json_object_get(users, field_at(g, i, "id")));
    return pods;
}

/* ---- the moment ---- */

static int copy_all(const struct group *g, uint64_t until_ms, struct err *err)
{
    for (size_t i = 0; i < g->count; i++)
        if (capture_copy(&g->capture[i], until_ms, err))
            return err->code;
    return 0;
}

static int report_short_pause(const struct group *g, struct err *err)
{
    g->upload->short_pause_ms = g->limit_ms;
    return err_set(err, KPEER_ETIMEOUT,
                   "its changes cannot be copied in a pause of %.1f s; raise backup.pause, or back up a dump",
                   (double)g->limit_ms / 1000);
}

/* The freezer would wait for such a pod in vain, while the other pods are paused. */
static int refuse_hanging(const struct group *g, json_t *pods, struct err *err)
{
    json_auto_t *dead = hanging_find_mounts(g->ctx, NULL);

    json_each_key (uid, pods)
        if (hanging_fault_of(dead, uid))
            return err_set(err, KPEER_EIO, "its pod cannot be paused: %s", hanging_fault_of(dead, uid));
    return 0;
}

static int copy_paused(struct group *g, struct err *err)
{
    json_auto_t *pods = list_pods(g);
    const uint32_t limit_ms = (uint32_t)MAX(g->limit_ms - THAW_MS, 0);
    struct freeze freeze;

    if (refuse_hanging(g, pods, err))
        return err->code;
    /* After a pause that was too short, the same work must first fit with a margin while the pods run. */
    if (g->upload->short_pause_ms >= g->limit_ms && limit_ms && json_object_size(pods) &&
        copy_all(g, clock_ms() + (uint64_t)limit_ms * 3 / 4, err))
        return err->code == KPEER_ETIMEOUT ? report_short_pause(g, err) : err->code;
    g->upload->short_pause_ms = 0;
    priority_begin_pause();
    int code = freeze_begin(&freeze, g->ctx, pods, limit_ms, err);
    int64_t frozen_ns = changes_clock();
    if (!code)
        code = copy_all(g, freeze.began_ms ? freeze.began_ms + limit_ms : UINT64_MAX, err);
    for (size_t i = 0; !code && i < g->count; i++)
        code = capture_seal(&g->capture[i], VIEW(g, i), err);
    json_auto_t *after = list_pods(g);
    bool disturbed = !json_equal(pods, after);
    if (code == KPEER_ETIMEOUT || (!code && !freeze_holds(&freeze)))
        code = report_short_pause(g, err);
    uint64_t paused_ms = freeze_end(&freeze);
    priority_end_pause();
    g->paused_ms = paused_ms > g->paused_ms ? paused_ms : g->paused_ms;
    g->next_pause_ms = clock_ms() + (uint64_t)g->rest_ms;
    for (size_t i = 0; i < g->count; i++)
        disturbed |= g->capture[i].newest_ns > frozen_ns;
    return code || !disturbed ? code
                              : err_set(err, KPEER_ESTATE, "a process that was not paused wrote to it");
}

/* Finds what is to be copied, and its size. With `suspects`, that includes the files that restic must not
 * skip. */
static int survey_all(struct group *g, int64_t since_ns, bool suspects, struct err *err)
{
    cleanup_fd int disk = open(VOLUMES_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const int64_t synced_ns = changes_clock();
    int code = syncfs(disk) ? err_errno(err, errno, "cannot sync " VOLUMES_DIR) : 0;

    g->copy_bytes = 0;
    for (size_t i = 0; !code && i < g->count; i++) {
        struct capture *c = &g->capture[i];
        struct upload *u = &g->upload[i];
        int64_t trusted_ns = suspects && u->suspect_ns ? u->suspect_ns - CHANGES_TICK_NS : INT64_MAX;
        capture_fini(c);
        *c = (struct capture){.synced_ns = synced_ns,
                              .quiet_ns = g->attempt ? 0 : MIN(synced_ns - QUIET_NS, trusted_ns),
                              .spare_bytes = spare_bytes[g->attempt],
                              .space = space_guard_of(VOLUMES_DIR)};
        mem_clip_text(c->source, sizeof c->source, SOURCE(g, i));
        snprintf(c->scratch, sizeof c->scratch, VOLUMES_BACKUP "/%zu", i);
        code = capture_survey(c, MIN(since_ns, trusted_ns), err);
        u->disk_bytes = c->disk_bytes;
        g->copy_bytes += c->copy_bytes;
    }
    if (!code && g->copy_bytes && space_check(&g->capture->space, g->copy_bytes, NULL))
        return err_set(err, KPEER_ENOSPC, "the disk has no room for a temporary copy of %s; free up space",
                       TEXT_SIZE(g->copy_bytes));
    return code;
}

/* Without room, it copies only what is changing right now, even if restic then has to read everything. */
static int choose_copies(struct group *g, struct err *err)
{
    int code = survey_all(g, g->attempt < LAST_ATTEMPT ? g->since_ns : INT64_MIN, true, err);

    if (code == KPEER_ENOSPC)
        code = survey_all(g, INT64_MAX, true, err);
    g->rereads = code == KPEER_ENOSPC;
    if (g->rereads)
        code = survey_all(g, INT64_MAX, false, err);
    int64_t wait_ns = g->upload->retry_ns - changes_clock();
    if (!code && g->copy_bytes && wait_ns > 0 && wait_ns <= RETRY_NS)
        return err_set(err, KPEER_EREFUSED,
                       "its files kept changing, so it is paused only once a day; make room for a copy of "
                       "it, or back up a dump");
    return code;
}

/* KPEER_ESTATE: another attempt may succeed. */
static int capture_all(struct group *g, struct err *err)
{
    uint64_t now_ms = clock_ms();
    int code = spawn_pause(g->next_pause_ms > now_ms ? (uint32_t)(g->next_pause_ms - now_ms) : 0, err);

    code = code ? code : choose_copies(g, err);
    now_ms = clock_ms();
    code = code ? code : copy_all(g, UINT64_MAX, err);
    if (!code && clock_ms() > now_ms + CATCH_UP_MS)
        code = copy_all(g, UINT64_MAX, err);
    bool has_copies = false;
    for (size_t i = 0; i < g->count; i++)
        has_copies |= json_object_size(g->capture[i].copied) > 0;
    if (!code && has_copies)
        code = copy_paused(g, err);
    for (size_t i = 0; !code && i < g->count; i++)
        code = capture_mount(&g->capture[i], VIEW(g, i), err);
    for (size_t i = 0; !code && g->rereads && i < g->count; i++)
        g->upload[i].suspect_ns = 0;
    return code;
}

/* ---- snapshots ---- */

static int open_views(const struct group *g, struct err *err)
{
    int code = mount("views", RESTIC_VOLUMES, "tmpfs", 0, "mode=700")
                   ? err_errno(err, errno, "cannot mount " RESTIC_VOLUMES)
                   : 0;

    for (size_t i = 0; !code && i < g->count; i++)
        code = file_make_dirs(VIEW(g, i), S_IRWXU, err);
    return code;
}

static void close_views(const struct group *g)
{
    (void)umount2(RESTIC_VOLUMES, MNT_DETACH);
    for (size_t i = 0; i < g->count; i++)
        capture_fini(&g->capture[i]);
    (void)file_remove_tree(VOLUMES_BACKUP, true, NULL);
}

static void report_snapshot(const struct group *g, size_t index, const char *warning)
{
    const struct upload *u = &g->upload[index];

    json_object_set_new(g->results, field_at(g, index, "id"),
                        json_pack("{s:s,s:I,s:I,s:s*,s:I,s:s*}", "snapshot", u->parent, "bytes", u->bytes,
                                  "disk_bytes", (json_int_t)u->disk_bytes, "group",
                                  g->count > 1 ? field_at(g, 0, "id") : NULL, "pause_ms",
                                  (json_int_t)g->paused_ms, "warning", warning));
}

static int store_views(struct group *g, const char *warning, struct err *err)
{
    for (size_t i = 0; i < g->count; i++) {
        const struct capture *c = &g->capture[i];
        const struct upload_request request = {VIEW(g, i), g->capture->synced_ns, g->until_ms,
                                               .live = warning != NULL, .in_parts = g->ahead};
        const bool is_stored = capture_is_all_cold(c) && upload_is_stored(&g->upload[i], c->digest);
        if (!is_stored && upload_run(&g->upload[i], &request, err))
            return err->code;
        report_snapshot(g, i, warning);
    }
    return 0;
}

/* `why` gets the reason if this attempt has no consistent snapshots. */
static int store_captured(struct group *g, struct err *why, struct err *err)
{
    int code = open_views(g, err);

    if (!code && capture_all(g, why) == 0) {
        *why = (struct err){0};
        code = store_views(g, NULL, err);
    }
    for (size_t i = 0; (!code || code == KPEER_ELIMIT) && !why->code && i < g->count; i++)
        if (!capture_is_intact(&g->capture[i])) {
            err_set(why, KPEER_ESTATE, "its files kept changing");
            code = 0;
        }
    for (size_t i = 0; !code && !why->code && i < g->count; i++) {
        g->upload[i].verified_ns = g->capture[i].synced_ns;
        g->upload[i].digest = (json_int_t)g->capture[i].digest;
        g->upload[i].suspect_ns = g->upload[i].retry_ns = 0;
    }
    close_views(g);
    return code;
}

static int store_live(struct group *g, const char *warning, struct err *err)
{
    int code = open_views(g, err);

    for (size_t i = 0; !code && i < g->count; i++)
        if (mount(TEXTF(VOLUMES_DIR "/%s", field_at(g, i, "id")), VIEW(g, i), NULL, MS_BIND | MS_REC, NULL))
            code = err_errno(err, errno, "cannot mount " VOLUMES_DIR "/%s", field_at(g, i, "id"));
    code = code ? code : store_views(g, warning, err);
    close_views(g);
    return code;
}

/* A long upload reads the live files, without a pause or a copy. What remains after it has no time limit. */
static int upload_ahead(struct group *g, struct err *err)
{
    int code = 0;

    (void)survey_all(g, INT64_MAX, false, &(struct err){0});
    for (size_t i = 0; i < g->count; i++)
        g->ahead |= g->upload[i].disk_bytes > LARGE_BYTES;
    if (!g->ahead)
        return 0;
    while ((code = store_live(g, "it was not paused", err)) == KPEER_ETIMEOUT && clock_ms() < g->until_ms)
        ;
    g->ahead = false;
    g->until_ms = UINT64_MAX;
    return code;
}

/* It starts one attempt below the last backup's. If all fail twice in a row, the pods get a day's rest. */
static int store_consistent(struct group *g, struct err *err)
{
    struct err why = {.code = KPEER_ESTATE};
    int code = 0;

    g->attempt = MIN((size_t)g->upload->attempt, LAST_ATTEMPT);
    while ((code = store_captured(g, &why, err)) == 0 && why.code == KPEER_ESTATE &&
           g->attempt < LAST_ATTEMPT)
        g->attempt++;
    g->upload->attempt = MAX((json_int_t)g->attempt - 1, 0);
    if (!code && why.code == KPEER_ESTATE && g->paused_ms)
        g->upload->retry_ns = changes_clock() + (g->upload->retry_ns ? RETRY_NS : 0);
    return code || !why.code ? code : store_live(g, why.text, err);
}

/* This needs no sync: since the last one, every write has changed a timestamp (changes.h). */
static bool is_unchanged(const struct group *g)
{
    for (size_t i = 0; i < g->count; i++)
        if (!g->upload[i].digest || !upload_is_stored(&g->upload[i], capture_digest_tree(SOURCE(g, i))))
            return false;
    return true;
}

static int store_group(struct group *g, struct err *err)
{
    cleanup_free struct capture *captures = g->capture = calloc(g->count + 1, sizeof *captures);
    cleanup_free struct upload *uploads = g->upload = calloc(g->count + 1, sizeof *uploads);
    const int64_t now_ns = changes_clock();
    bool behind = false;

    if (!captures || !uploads)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    g->since_ns = now_ns - HOT_NS;
    g->limit_ms = UINT32_MAX;
    for (size_t i = 0; i < g->count; i++) {
        const json_t *claim = json_array_get(g->claims, i);
        uploads[i] = upload_load(g->ctx, g->order, claim);
        int64_t last_ns = uploads[i].verified_ns ? uploads[i].verified_ns : now_ns - QUIET_NS;
        g->since_ns = last_ns < now_ns ? MAX(last_ns, g->since_ns) : g->since_ns;
        g->limit_ms = MIN(g->limit_ms, jpath_number(claim, "limit_ms"));
        g->rest_ms = MAX(g->rest_ms, jpath_number(claim, "rest_ms"));
        behind |= upload_is_behind(&uploads[i]);
    }
    if (is_unchanged(g)) {
        for (size_t i = 0; i < g->count; i++)
            report_snapshot(g, i, NULL);
        return 0;
    }
    for (size_t i = 0; i < g->count; i++)
        exec_say(g->ctx, NULL, -1, "backing up %s", field_at(g, i, "claim"));
    int code = behind ? upload_ahead(g, err) : 0;
    code = code ? code : store_consistent(g, err);
    for (size_t i = 0; i < g->count; i++)
        (void)upload_store(&uploads[i], &(struct err){0}); /* upload_run has stored a safe state */
    return code;
}

/* ---- the task ---- */

static void report_failure(json_t *results, const json_t *claim, const char *text, bool uploading)
{
    char clipped[160];

    mem_clip_text(clipped, sizeof clipped, text);
    json_object_set_new(
        results, jpath_text(claim, "id"),
        json_pack("{s:s,s:o*}", "error", clipped, "uploading", uploading ? json_true() : NULL));
}

static int list_claims(struct exec_ctx *ctx, const char *host, const json_t *order, json_t *claims,
                       json_t *results, struct err *err)
{
    cleanup_volume_store struct volume_store store = {.fd = -1};
    int code = host_volumes_open(ctx, &store, err);

    json_each_while (claim, json_object_get(order, "claims"), !code) {
        const struct volume *record = volume_find(&store.records, jpath_text(claim, "id"));
        if (!jpath_is(claim, "host", host))
            continue;
        if (!volume_find(&store.directories, jpath_text(claim, "id")))
            report_failure(results, claim, "its data is missing", false);
        else if (json_object_get(claim, "left_out"))
            continue;
        else if (record && record->uid[0] && !jpath_is(claim, "uid", record->uid))
            report_failure(results, claim, "its directory holds the data of another claim", false);
        else
            json_array_append(claims, claim);
    }
    return code;
}

static bool has_common_key(json_t *one, const json_t *other)
{
    json_each_key (key, one)
        if (json_object_get(other, key))
            return true;
    return false;
}

/* Moves the first claim into the group, and all that share a pod with a member of it. */
static void take_group(struct group *g, json_t *claims)
{
    json_auto_t *users = read_users(g->ctx);
    json_auto_t *pods = json_object();

    for (size_t i = 0; i < json_array_size(claims); i++) {
        json_t *own = json_object_get(users, jpath_text(json_array_get(claims, i), "id"));
        if (g->count && !has_common_key(own, pods))
            continue;
        json_object_update(pods, own);
        json_array_append(g->claims, json_array_get(claims, i));
        json_array_remove(claims, i);
        g->count++;
        i = SIZE_MAX; /* again from the start */
    }
}

/* Moves the claims that may take long to the end, those that are known to last. Returns their number. */
static size_t postpone_uploads(struct exec_ctx *ctx, const json_t *order, json_t *claims)
{
    json_auto_t *late = json_array();

    for (size_t i = json_array_size(claims); i-- > 0;) {
        const struct upload u = upload_load(ctx, order, json_array_get(claims, i));
        if (upload_is_behind(&u) &&
            !json_array_insert(late, u.unfinished ? json_array_size(late) : 0, json_array_get(claims, i)))
            json_array_remove(claims, i);
    }
    json_array_extend(claims, late);
    return json_array_size(late);
}

static bool repository_works(int failure)
{
    return !failure || failure == KPEER_ELIMIT || failure == KPEER_ETIMEOUT;
}

/* Uploads share three quarters of the interval, so that the next backup starts on time. */
static void store_claims(struct exec_ctx *ctx, const json_t *order, json_t *claims, json_t *results)
{
    const uint64_t interval_ms = (uint64_t)jpath_number(order, "interval_ms");
    const uint64_t end_ms = clock_ms() + interval_ms / 4 * 3;
    const size_t late = postpone_uploads(ctx, order, claims);
    struct err why = {0};
    int failure = 0;

    while (json_array_size(claims)) {
        json_auto_t *members = json_array();
        struct group g = {ctx, order, results, .claims = members};
        take_group(&g, claims);
        uint64_t now_ms = clock_ms(), shares = 1 + MIN(MAX(late, 1), json_array_size(claims));
        uint64_t slice_ms = (end_ms - MIN(end_ms, now_ms)) / shares;
        g.until_ms = interval_ms ? now_ms + slice_ms : UINT64_MAX;
        /* No pod is paused for a repository that does not work. */
        if (repository_works(failure))
            failure = store_group(&g, &why);
        for (size_t i = 0; failure && i < g.count; i++) {
            const json_t *claim = json_array_get(members, i);
            report_failure(results, claim, why.text, upload_load(ctx, order, claim).unfinished);
            json_t *result = json_object_get(results, jpath_text(claim, "id"));
            json_object_set_new(result, "reason", json_integer(why.reason.kind));
            json_object_set_new(result, "full", json_boolean(failure == KPEER_ENOSPC));
        }
    }
    if (repository_works(failure))
        locks_remove_own(ctx, order);
}

/* Each cold file takes a descriptor. */
static int prepare_process(struct err *err)
{
    struct rlimit files = {0};

    if (getrlimit(RLIMIT_NOFILE, &files) == 0)
        (void)setrlimit(RLIMIT_NOFILE, &(struct rlimit){files.rlim_max, files.rlim_max});
    if (unshare(CLONE_NEWNS) || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL))
        return err_errno(err, errno, "cannot create a mount namespace");
    return file_remove_tree(VOLUMES_BACKUP, true, err);
}

int repository_save(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                    struct err *err)
{
    json_auto_t *order = NULL, *claims = json_array(), *results = json_object();

    if (settings_connect(ctx, &order, err) ||
        list_claims(ctx, step->node_name, order, claims, results, err) ||
        file_make_dirs(RESTIC_VOLUMES, S_IRWXU, err))
        return err->code;
    cleanup_fd int lock = open(RESTIC_VOLUMES, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (flock(lock, LOCK_EX))
        return err_errno(err, errno, "cannot lock " RESTIC_VOLUMES);
    if (prepare_process(err))
        return err->code;
    store_claims(ctx, order, claims, results);
    return spawn_pause(0, err) ? KPEER_ECANCELED : repository_answer(results, result, err);
}

void repository_remove_scratch(const struct exec_ctx *ctx)
{
    const char *locked = TEXTF("%s", exec_at(ctx, RESTIC_VOLUMES));

    if (!files_exists(ctx, VOLUMES_BACKUP) || file_make_dirs(locked, S_IRWXU, NULL))
        return;
    cleanup_fd int lock = open(locked, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (flock(lock, LOCK_EX | LOCK_NB) == 0)
        (void)file_remove_tree(exec_at(ctx, VOLUMES_BACKUP), true, NULL);
}
