/* A host backs up its volumes, one snapshot each. Volumes that share a pod are a group, with one pause. */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/file.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/custom/yamljson.h"
#include "peer/executor/host/look.h"
#include "peer/executor/host/volumes.h"
#include "peer/executor/repository/capture.h"
#include "peer/executor/repository/freeze.h"
#include "peer/executor/repository/repository.h"
#include "peer/executor/repository/settings.h"

#define SECOND_NS   INT64_C(1000000000)
#define ATTEMPTS    3 /* the last one copies everything */
#define HOT_S       600
#define FIRST_HOT_S 10
#define CATCH_UP_MS 2000
#define THAW_MS     100 /* of a pause, for freezing and thawing */
#define UID_LENGTH  36
#define KUBELET_DIR "/volumes/kubernetes.io~local-volume/local-" /* between a pod's UID and a volume's id */

struct group {
    struct exec_ctx *ctx;
    const json_t *order;
    json_t *results; /* by volume */
    json_t *claims;  /* of the order */
    struct capture *capture;
    size_t count;
    uint64_t paused_ms, next_pause_ms;
    bool rereads;
};

static const char *field_at(const struct group *g, size_t index, const char *name)
{
    return yamljson_text(json_array_get(g->claims, index), name);
}

#define VIEW(g, index) TEXTF(RESTIC_VOLUMES "/%s", field_at(g, index, "claim"))

/* Holds the time of the volume's last snapshot, if that was verified. Otherwise restic may have stored a
 * mapped file under a timestamp that a later write has not changed, and must read all files again. */
#define VERIFIED(g, index) RESTIC_STATE((g)->ctx, TEXTF("verified-%s", field_at(g, index, "id")))

/* Adds the UIDs of the pods that have the claim's volume mounted, as keys. True: one was there already. */
static bool add_pods(const char *mounts, const json_t *claim, json_t *pods)
{
    const char *pattern = TEXTF(KUBELET_DIR "%s", yamljson_text(claim, "id"));
    json_auto_t *before = json_copy(pods);
    bool shared = false;

    for (const char *at = mounts; at && (at = strstr(at, pattern)) != NULL; at++) {
        const char *uid = TEXTF("%.*s", UID_LENGTH, at - mounts < UID_LENGTH ? "" : at - UID_LENGTH);
        shared |= json_object_get(before, uid) != NULL;
        json_object_set_new(pods, uid, json_true());
    }
    return shared;
}

static json_t *list_pods(const struct group *g)
{
    cleanup_free char *mounts = look_text(g->ctx, "/proc/1/mountinfo");
    json_t *pods = json_object();

    for (size_t i = 0; i < g->count; i++)
        add_pods(mounts, json_array_get(g->claims, i), pods);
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

static int copy_paused(struct group *g, struct err *err)
{
    json_auto_t *pods = list_pods(g);
    json_int_t limit_ms = UINT32_MAX, rest_ms = 0;
    struct freeze freeze;

    for (size_t i = 0; i < g->count; i++) {
        json_int_t pause = 0, rest = 0;
        (void)json_unpack(json_array_get(g->claims, i), "{s:I,s?I}", "limit_ms", &pause, "rest_ms", &rest);
        limit_ms = pause < limit_ms ? pause : limit_ms;
        rest_ms = rest > rest_ms ? rest : rest_ms;
    }
    int code =
        freeze_begin(&freeze, g->ctx, pods, limit_ms > THAW_MS ? (uint32_t)(limit_ms - THAW_MS) : 0, err);
    int64_t frozen_ns = capture_clock();
    if (!code)
        code =
            copy_all(g, freeze.began_ms ? freeze.began_ms + (uint64_t)(limit_ms - THAW_MS) : UINT64_MAX, err);
    json_auto_t *after = list_pods(g);
    bool disturbed = !json_equal(pods, after);
    if (code == KPEER_ETIMEOUT || (!code && !freeze_holds(&freeze)))
        code = err_set(err, KPEER_ETIMEOUT, "its changes were not copied in a pause of %.1f s",
                       (double)limit_ms / 1000);
    uint64_t paused_ms = freeze_end(&freeze);
    g->paused_ms = paused_ms > g->paused_ms ? paused_ms : g->paused_ms;
    g->next_pause_ms = clock_ms() + (uint64_t)rest_ms;
    for (size_t i = 0; i < g->count; i++)
        disturbed |= g->capture[i].newest_ns > frozen_ns;
    return code || !disturbed ? code
                              : err_set(err, KPEER_ESTATE, "a process that was not paused wrote to it");
}

/* KPEER_ESTATE: another attempt may succeed. */
static int capture_all(struct group *g, int64_t since_ns, struct err *err)
{
    const struct space_guard space = space_guard_of(VOLUMES_DIR);
    cleanup_fd int disk = open(VOLUMES_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    uint64_t bytes = 0, now_ms = clock_ms();
    int code = spawn_pause(g->next_pause_ms > now_ms ? (uint32_t)(g->next_pause_ms - now_ms) : 0, err);
    int64_t synced_ns = capture_clock();

    if (!code && syncfs(disk))
        code = err_errno(err, errno, "cannot sync " VOLUMES_DIR);
    for (size_t i = 0; !code && i < g->count; i++) {
        struct capture *c = &g->capture[i];
        *c = (struct capture){.synced_ns = synced_ns, .space = space};
        snprintf(c->source, sizeof c->source, VOLUMES_DIR "/%s/.", field_at(g, i, "id"));
        snprintf(c->scratch, sizeof c->scratch, VOLUMES_BACKUP "/%zu", i);
        code = capture_survey(c, since_ns, err);
        bytes += c->copy_bytes;
    }
    if (!code && bytes && space_check(&space, bytes, NULL))
        code =
            err_set(err, KPEER_ENOSPC, "the disk has no room for a temporary copy of %s", TEXT_SIZE(bytes));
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

static int store_views(struct group *g, const char *warning, struct err *err)
{
    for (size_t i = 0; i < g->count; i++) {
        const struct restic_call call = {RESTIC_ARGS("backup", "--json", "--tag", RESTIC_VOLUME_TAG, "--host",
                                                     restic_host(g->ctx), VIEW(g, i),
                                                     g->rereads && !warning ? "--force" : NULL),
                                         .doing = field_at(g, i, "claim"), .lacks_files = warning != NULL};
        json_auto_t *summary = NULL;
        if (file_remove(VERIFIED(g, i), err) || restic_read(g->ctx, g->order, &call, &summary, err))
            return err->code;
        json_object_set_new(g->results, field_at(g, i, "id"),
                            json_pack("{s:s,s:O,s:s*,s:I,s:s*}", "snapshot",
                                      TEXTF("%.16s", yamljson_text(summary, "snapshot_id")), "bytes",
                                      json_object_get(summary, "total_bytes_processed"), "group",
                                      g->count > 1 ? field_at(g, 0, "id") : NULL, "pause_ms",
                                      (json_int_t)g->paused_ms, "warning", warning));
    }
    g->rereads = false;
    return 0;
}

/* `why` gets the reason if this attempt has no consistent snapshots. */
static int store_captured(struct group *g, int64_t since_ns, struct err *why, struct err *err)
{
    int code = open_views(g, err);

    *why = (struct err){0};
    if (!code && capture_all(g, since_ns, why) == 0)
        code = store_views(g, NULL, err);
    for (size_t i = 0; (!code || code == KPEER_ELIMIT) && !why->code && i < g->count; i++)
        if (!capture_is_intact(&g->capture[i])) {
            err_set(why, KPEER_ESTATE, "its files kept changing");
            code = 0;
        }
    for (size_t i = 0; !code && !why->code && i < g->count; i++) {
        const char *time = TEXTF("%lld", (long long)g->capture[i].synced_ns);
        code = file_put(VERIFIED(g, i), time, strlen(time), S_IRUSR, (uid_t)-1, (gid_t)-1, err);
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

/* What has changed lately is likely to change again, and restic has to read it anyway. */
static int store_group(struct group *g, struct err *err)
{
    cleanup_free struct capture *captures = g->capture = calloc(g->count + 1, sizeof *captures);
    int64_t now_ns = capture_clock(), since_ns = now_ns - HOT_S * SECOND_NS;
    struct err why = {.code = KPEER_ESTATE};
    int code = captures ? 0 : err_set(err, KPEER_ENOMEM, "out of memory");

    for (size_t i = 0; i < g->count; i++) {
        cleanup_free char *text = file_text(VERIFIED(g, i), PATH_MAX);
        int64_t last_ns = text ? strtoll(text, NULL, 10) : now_ns - FIRST_HOT_S * SECOND_NS;
        since_ns = last_ns > since_ns && last_ns < now_ns ? last_ns : since_ns;
        g->rereads |= !text;
        exec_say(g->ctx, NULL, -1, "backing up %s", field_at(g, i, "claim"));
    }
    for (int attempt = 1; !code && why.code == KPEER_ESTATE && attempt <= ATTEMPTS; attempt++)
        code = store_captured(g, attempt < ATTEMPTS ? since_ns : INT64_MIN, &why, err);
    return code || !why.code ? code : store_live(g, why.text, err);
}

/* ---- the task ---- */

static void report_failure(json_t *results, const json_t *claim, const char *text)
{
    char clipped[160];

    mem_clip_text(clipped, sizeof clipped, text);
    json_object_set_new(results, yamljson_text(claim, "id"), json_pack("{s:s}", "error", clipped));
}

static int list_claims(struct exec_ctx *ctx, const char *host, const json_t *order, json_t *claims,
                       json_t *results, struct err *err)
{
    cleanup_volume_store struct volume_store store = {.fd = -1};
    int code = host_volumes_open(ctx, &store, err);
    json_t *claim;

    for (size_t i = 0; !code && (claim = json_array_get(json_object_get(order, "claims"), i)) != NULL; i++) {
        const struct volume *record = volume_find(&store.records, yamljson_text(claim, "id"));
        if (!yamljson_is(claim, "host", host))
            continue;
        if (!volume_find(&store.directories, yamljson_text(claim, "id")))
            report_failure(results, claim, "its data is missing");
        else if (record && record->uid[0] && !yamljson_is(claim, "uid", record->uid))
            report_failure(results, claim, "its directory holds the data of another claim");
        else
            json_array_append(claims, claim);
    }
    return code;
}

/* Moves the first claim into the group, and all that share a pod with a member of it. */
static void take_group(struct group *g, json_t *claims)
{
    cleanup_free char *mounts = look_text(g->ctx, "/proc/1/mountinfo");
    json_auto_t *pods = json_object();

    for (size_t i = 0; i < json_array_size(claims); i++) {
        json_auto_t *joined = json_copy(pods);
        if (!add_pods(mounts, json_array_get(claims, i), joined) && g->count)
            continue;
        json_object_update(pods, joined);
        json_array_append(g->claims, json_array_get(claims, i));
        json_array_remove(claims, i);
        g->count++;
        i = SIZE_MAX; /* again from the start */
    }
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
    struct err why = {0};
    int failure = 0;

    if (settings_connect(ctx, &order, err) ||
        list_claims(ctx, step->node_name, order, claims, results, err) ||
        file_make_dirs(RESTIC_VOLUMES, S_IRWXU, err))
        return err->code;
    cleanup_fd int lock = open(RESTIC_VOLUMES, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (flock(lock, LOCK_EX))
        return err_errno(err, errno, "cannot lock " RESTIC_VOLUMES);
    if (prepare_process(err))
        return err->code;
    while (json_array_size(claims)) {
        json_auto_t *members = json_array();
        struct group g = {ctx, order, results, .claims = members};
        take_group(&g, claims);
        if (!failure || failure == KPEER_ELIMIT) /* no pod is paused for a repository that does not work */
            failure = store_group(&g, &why);
        for (size_t i = 0; failure && i < g.count; i++)
            report_failure(results, json_array_get(members, i), why.text);
    }
    return spawn_pause(0, err) ? KPEER_ECANCELED : repository_answer(results, result, err);
}
