#include "peer/executor/backup/restic/locks.h"

#include <errno.h>
#include <signal.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/timestamp.h"
#include "protocol/base/mem.h"

#define STALE_S    1800
#define ROUNDS_MAX 5

/* Adds their IDs as keys. */
static int list_locks(struct exec_ctx *ctx, const json_t *settings, json_t *ids, struct err *err)
{
    const char *location = jpath_text(settings, "location");
    const struct restic_call list = {.args = RESTIC_ARGS("list", "locks", "--no-lock")};
    cleanup_result struct spawn_result res = {0};

    if (location[0] == '/') {
        cleanup_list struct file_list files = file_list(TEXTF("%s/locks", location), "*");
        if (!files.count)
            return 0;
    }
    int code = restic_run(ctx, settings, &list, &res, err);
    for (struct text_lines l = {.rest = res.out}; !code && text_next_line(&l);)
        json_object_set_new(ids, l.line, json_true());
    return code;
}

static bool is_on_network(const char *location)
{
    /* NFS, CIFS, SMB2, Ceph, 9P and FUSE. An older linux/magic.h lacks most of them. */
    static const uint32_t types[] = {0x6969, 0xFF534D42, 0xFE534D42, 0x00C36400, 0x01021997, 0x65735546};
    struct statfs fs;
    bool remote = location[0] != '/' || statfs(location, &fs) != 0;

    for (size_t i = 0; !remote && i < COUNT_OF(types); i++)
        remote = (uint32_t)fs.f_type == types[i];
    return remote;
}

static bool has_expired(const json_t *lock)
{
    int64_t made_s = timestamp_parse(jpath_text(lock, "time"));

    return made_s && time(NULL) - made_s > STALE_S;
}

static bool is_other_program(pid_t pid)
{
    cleanup_free char *name = file_text(TEXTF("/proc/%d/comm", (int)pid), NAME_MAX);

    return (kill(pid, 0) == 0 || errno != ESRCH) && !(name && strcmp(name, "restic\n") == 0);
}

/* Reads the locks that are still marked true. False: restic would remove one that may be in use, or send
 * SIGHUP to a program that has got its process ID. */
static bool examine_locks(struct exec_ctx *ctx, const json_t *settings, json_t *ids, bool *any_stale)
{
    struct utsname host = {0};
    struct err ignored = {0};

    (void)uname(&host);
    for (void *at = json_object_iter(ids); at; at = json_object_iter_next(ids, at)) {
        if (!json_is_true(json_object_iter_value(at)))
            continue;
        json_object_iter_set_new(ids, at, json_false());
        const struct restic_call cat = {
            .args = RESTIC_ARGS("cat", "--no-lock", "lock", json_object_iter_key(at))};
        cleanup_result struct spawn_result res = {0};
        json_auto_t *lock =
            restic_run(ctx, settings, &cat, &res, &ignored) ? NULL : json_loads(res.out, 0, NULL);
        bool same_name = jpath_is(lock, "hostname", host.nodename);
        pid_t pid = (pid_t)jpath_number(lock, "pid");
        bool ran_here =
            access(RESTIC_PID(ctx, pid), F_OK) == 0 || !is_on_network(jpath_text(settings, "location"));
        if (same_name && !has_expired(lock) && (!ran_here || is_other_program(pid)))
            return false;
        *any_stale |= same_name || has_expired(lock);
    }
    return true;
}

/* Other hosts may be uploading, so this repeats until no new lock has appeared. */
static bool should_unlock(struct exec_ctx *ctx, const json_t *settings, json_t *ids)
{
    json_auto_t *seen = json_copy(ids);
    struct err ignored = {0};
    bool any_stale = false;

    for (int round = 0; round < ROUNDS_MAX; round++) {
        json_auto_t *now = json_object();
        size_t count = json_object_size(seen);
        if (!examine_locks(ctx, settings, seen, &any_stale) || !any_stale ||
            list_locks(ctx, settings, now, &ignored) || json_object_update_missing(seen, now))
            return false;
        if (json_object_size(seen) == count)
            return true;
    }
    return false;
}

int locks_remove_stale(struct exec_ctx *ctx, const json_t *settings, struct err *err)
{
    json_auto_t *before = json_object(), *after = json_object();

    if (list_locks(ctx, settings, before, err))
        return err->code;
    if (!json_object_size(before))
        return file_remove_tree(RESTIC_STATE(ctx, "pids"), false, err);
    if (!should_unlock(ctx, settings, before))
        return 0;
    if (restic_run(ctx, settings, &(struct restic_call){.args = RESTIC_ARGS("unlock")}, NULL, err) ||
        list_locks(ctx, settings, after, err))
        return err->code;
    if (json_object_size(after) < json_object_size(before))
        exec_say(ctx, NULL, -1, "removed stale locks from the repository");
    return 0;
}

void locks_remove_own(struct exec_ctx *ctx, const json_t *access)
{
    cleanup_list struct file_list failed = file_list(RESTIC_STATE(ctx, "pids"), "*");
    struct err ignored = {0};

    if (failed.count && locks_remove_stale(ctx, access, &ignored) == 0)
        (void)file_remove_tree(RESTIC_STATE(ctx, "pids"), false, NULL);
}
