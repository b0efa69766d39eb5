#include "peer/executor/backup/restic/upload.h"

#include <fcntl.h>
#include <sys/mount.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "protocol/base/mem.h"

#define FIRST_PART_MS 10000 /* of sending; each further part is as long as all before it */
#define LEAST_MS      30000 /* each run gets this, and a tenth of the interval */
#define OVERTIME_MS   600000
#define INDEXED_MS    1500000 /* restic saves its index every 10 minutes, and loses what it sent after that */
#define SENDING_BYTES 16384   /* in one SPAWN_LOOK_MS */
#define RESEND_FACTOR 4       /* twice the volume: restic writes all data to a temporary file first */
#define SMALL_BYTES   ((uint64_t)16 << 20)
#define UPLOADING     "its upload continues with the next backup"

/* Older C libraries lack these. */
#define CALL_MOUNT_SETATTR 442
#define SETATTR_RECURSIVE  0x8000
#define SETATTR_NO_LINKS   0x200000
#define REMOUNT_NO_LINKS   256

#define RECORD(u, name) RESTIC_STATE((u)->ctx, TEXTF(name "-%s", jpath_text((u)->claim, "id")))
#define FIELDS(of)                                                                                           \
    "{s:I,s:b,s:b,s:I,s:I,s:I,s:I,s:I,s:I,s:I}", "suspect_ns", of(suspect_ns), "unfinished", of(unfinished), \
        "from_scratch", of(from_scratch), "sent_bytes", of(sent_bytes), "sending_ms", of(sending_ms),        \
        "checkpoint_bytes", of(checkpoint_bytes), "needed_ms", of(needed_ms), "attempt", of(attempt),        \
        "short_pause_ms", of(short_pause_ms), "retry_ns", of(retry_ns)
#define ADDRESS(field) &u.field
#define VALUE(field)   u->field

struct run {
    const char *view;
    uint64_t until_ms, part_ms, written_bytes, sending_ms;
    bool unmounted;
    struct restic_call *call;
};

struct upload upload_load(struct exec_ctx *ctx, const json_t *order, const json_t *claim)
{
    struct upload u = {ctx, order, .claim = claim};
    cleanup_free char *verified = file_text(RECORD(&u, "verified"), PATH_MAX);
    json_auto_t *record = json_load_file(RECORD(&u, "upload"), 0, NULL);

    (void)json_unpack(record, FIELDS(ADDRESS));
    u.verified_ns = verified ? strtoll(verified, NULL, 10) : 0;
    if (!u.verified_ns || u.verified_ns != jpath_number(record, "parent_ns")) /* an older kpeer ran since */
        return u;
    mem_clip_text(u.parent, sizeof u.parent, jpath_text(record, "parent"));
    u.digest = jpath_number(record, "digest");
    u.bytes = jpath_number(record, "bytes");
    u.disk_bytes = (uint64_t)jpath_number(record, "disk_bytes");
    return u;
}

bool upload_is_stored(const struct upload *u, uint64_t digest)
{
    const char *present =
        json_string_value(json_object_get(jpath_at(u->order, "snapshots"), jpath_text(u->claim, "claim")));

    return digest && (json_int_t)digest == u->digest && u->parent[0] && present &&
           text_after(present, u->parent);
}

static int write_record(const char *path, const char *text, struct err *err)
{
    return text ? file_put_text(path, text, S_IRUSR, err) : file_remove(path, err);
}

/* After a rollback, 0.8.0 reads the file "verified" too. */
int upload_store(const struct upload *u, struct err *err)
{
    json_auto_t *record = json_pack(FIELDS(VALUE));
    json_object_update_new(record, json_pack("{s:s,s:I,s:I,s:I,s:I}", "parent", u->parent, "parent_ns",
                                             u->verified_ns, "digest", u->digest, "bytes", u->bytes,
                                             "disk_bytes", (json_int_t)u->disk_bytes));
    cleanup_free char *text = json_dumps(record, 0);

    if (file_make_dirs(FILES_STATE(u->ctx, "repository"), S_IRWXU, err) ||
        write_record(RECORD(u, "upload"), text, err))
        return err->code;
    return write_record(RECORD(u, "verified"), u->verified_ns ? TEXTF("%lld", u->verified_ns) : NULL, err);
}

/* restic opens files by their paths, and a pod can replace a directory with a link to the host's files. The
 * first call needs Linux 5.12, the second 5.10. */
static void forbid_links(const char *view)
{
    const uint64_t attributes[4] = {SETATTR_NO_LINKS};

    if (syscall(CALL_MOUNT_SETATTR, AT_FDCWD, view, SETATTR_RECURSIVE, attributes, sizeof attributes))
        (void)mount(NULL, view, NULL, MS_REMOUNT | MS_BIND | MS_RDONLY | REMOUNT_NO_LINKS, NULL);
}

/* There is no checkpoint within a file. So restic is stopped in a large one, but only after it has sent
 * enough: the next run reads that file from its start. */
static int watch_time(void *arg, uint64_t written_bytes, struct err *err)
{
    struct run *run = arg;
    uint64_t now_ms = clock_ms(), late_ms = now_ms - MIN(now_ms, run->until_ms);

    if (written_bytes > run->written_bytes + SENDING_BYTES)
        run->sending_ms += SPAWN_LOOK_MS;
    run->written_bytes = MAX(run->written_bytes, written_bytes);
    if (!run->unmounted && (late_ms || run->sending_ms >= run->part_ms))
        run->unmounted = umount2(run->view, MNT_DETACH) == 0;
    run->call->lacks_files |= run->unmounted;
    return late_ms > OVERTIME_MS && run->sending_ms > INDEXED_MS && err_set(err, KPEER_ETIMEOUT, UPLOADING)
               ? err_reason(err, REASON_UPLOADING, "")
               : 0;
}

/* A volume that changes faster than it is sent would never finish in slices. */
static struct run plan_run(const struct upload *u, const struct upload_request *request)
{
    struct run run = {request->view, UINT64_MAX, .part_ms = UINT64_MAX};
    json_int_t least_ms = MAX(LEAST_MS, jpath_number(u->order, "interval_ms") / 10);

    if ((uint64_t)u->sent_bytes > RESEND_FACTOR * u->disk_bytes)
        return run;
    run.until_ms = MAX(request->until_ms, clock_ms() + (uint64_t)MAX(least_ms, u->needed_ms));
    if (request->in_parts && u->from_scratch)
        run.part_ms = (uint64_t)MAX(FIRST_PART_MS, u->sending_ms);
    return run;
}

/* After a checkpoint that is no further than the last one, the volume gets twice the time. */
static int record_checkpoint(struct upload *u, uint64_t took_ms, struct err *err)
{
    const json_int_t bytes = u->bytes;

    u->needed_ms = bytes <= u->checkpoint_bytes ? 2 * (json_int_t)took_ms : 0;
    u->checkpoint_bytes = MAX(bytes, u->checkpoint_bytes);
    err_set(err, KPEER_ETIMEOUT, UPLOADING "; %s of %s is stored", TEXT_SIZE(bytes),
            TEXT_SIZE(MAX(u->disk_bytes, (uint64_t)bytes)));
    return err_reason(err, REASON_UPLOADING, "");
}

int upload_run(struct upload *u, const struct upload_request *request, struct err *err)
{
    json_auto_t *summary = NULL;
    const bool reads_all = !u->verified_ns && !u->suspect_ns;
    const char *parent = u->verified_ns && u->parent[0] ? TEXTF("--parent=%s", u->parent) : NULL;
    const uint64_t began_ms = clock_ms();

    u->suspect_ns = u->verified_ns ? request->synced_ns : u->suspect_ns;
    u->verified_ns = 0;
    u->digest = 0;
    u->unfinished = true;
    u->from_scratch |= reads_all;
    if (upload_store(u, err))
        return err->code;

    /* A host that may not read the repository cannot load a parent snapshot. */
    const bool has_no_parent = reads_all || json_is_false(json_object_get(jpath_at(u->order, "readers"),
                                                                          jpath_text(u->claim, "host")));
    struct run run = plan_run(u, request);
    struct restic_call call = {RESTIC_ARGS("backup", "--json", "--tag", RESTIC_VOLUME_TAG, "--host",
                                           restic_host(u->ctx, u->order), request->view,
                                           has_no_parent ? "--force" : parent),
                               .doing = jpath_text(u->claim, "claim"),
                               .lacks_files = request->live,
                               .is_short = u->disk_bytes < SMALL_BYTES,
                               .watch = watch_time,
                               .watch_arg = &run,
                               .total_bytes = reads_all ? u->disk_bytes : 0};
    run.call = &call;
    forbid_links(request->view);
    int code = restic_read(u->ctx, u->order, &call, &summary, err);

    if (code == KPEER_EIO && parent && strstr(err->text, u->parent)) /* this repository does not have it */
        return upload_run(u, request, err);
    mem_clip_text(u->parent, sizeof u->parent, code ? "" : jpath_text(summary, "snapshot_id"));
    u->bytes = jpath_number(summary, "total_bytes_processed");
    u->sent_bytes += (json_int_t)run.written_bytes;
    u->sending_ms += (json_int_t)run.sending_ms;
    if (!code && reads_all)
        u->suspect_ns = request->synced_ns;
    if (!code && run.unmounted)
        return record_checkpoint(u, clock_ms() - began_ms, err);
    if (!code) {
        u->unfinished = u->from_scratch = false;
        u->sent_bytes = u->sending_ms = u->checkpoint_bytes = 0;
        u->needed_ms = 2 * (json_int_t)(clock_ms() - began_ms);
    }
    return code;
}
