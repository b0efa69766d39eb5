#include "peer/executor/checks/drift/state.h"

#include <fnmatch.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/executor/base/files.h"
#include "peer/executor/checks/drift/snapshots.h"
#include "peer/executor/host/node/services.h"
#include "protocol/base/mem.h"
#include "protocol/check/probe.h"

#define HEX4         "[[:xdigit:]][[:xdigit:]][[:xdigit:]][[:xdigit:]]"
#define UUID_PATTERN HEX4 HEX4 "-" HEX4 "-" HEX4 "-" HEX4 "-" HEX4 HEX4 HEX4
#define UUID_BYTES   36

glob_t state_list(const struct exec_ctx *ctx, const char *pattern)
{
    glob_t found = {0};

    (void)glob(exec_at(ctx, pattern), GLOB_BRACE, NULL, &found);
    return found;
}

void state_store(const char *path, json_t *value)
{
    json_auto_t *now = value, *before = json_load_file(path, JSON_ALLOW_NUL, NULL);
    cleanup_free char *text = json_equal(now, before) ? NULL : json_dumps(now, JSON_COMPACT);

    if (text)
        (void)file_put_text(path, text, 0600, NULL);
}

/* Checksums may exceed a signed integer. */
bool state_is_garbled(const char *path)
{
    json_error_t why;
    json_auto_t *content = json_load_file(path, JSON_DECODE_ANY | JSON_DECODE_INT_AS_REAL, &why);

    return !content && json_error_code(&why) != json_error_cannot_open_file;
}

bool state_runtime_id_is_garbled(const struct exec_ctx *ctx)
{
    cleanup_free char *id = NULL;
    size_t bytes = 0;
    int code = file_read(exec_at(ctx, STATE_RUNTIME_ID), UUID_BYTES, &id, &bytes, NULL);

    if (code)
        return code == KPEER_ELIMIT;
    return bytes > 0 && fnmatch(UUID_PATTERN, id, 0) != 0;
}

bool state_database_is_lost(const struct exec_ctx *ctx)
{
    cleanup_free char *maps = files_text(ctx, TEXTF("/proc/%d/maps", (int)services_runtime_pid(ctx)));

    return maps && (strstr(maps, "/meta.db (deleted)") || strstr(maps, "/metadata.db (deleted)"));
}

/* runc's record outlives the bundle, which containerd deletes if it cannot reconnect to the shim. A kubelet
 * that stops while a container is created can leave one too. That has exec.fifo, and never starts. */
bool state_has_lost_task(const struct exec_ctx *ctx)
{
    cleanup_list struct file_list tasks = file_list(exec_at(ctx, "/run/containerd/runc/k8s.io"), "*");

    for (size_t i = 0; i < tasks.count; i++) {
        const char *id = tasks.of[i].name;
        if (files_exists(ctx, TEXTF("/run/containerd/io.containerd.runtime.v2.task/k8s.io/%s", id)) ||
            files_exists(ctx, TEXTF("/run/containerd/runc/k8s.io/%s/exec.fifo", id)))
            continue;
        json_auto_t *task =
            json_load_file(TEXTF("%s/state.json", tasks.of[i].path), JSON_DECODE_INT_AS_REAL, NULL);
        const char *root = jpath_text(task, "config.rootfs");
        if (!*root || files_exists(ctx, root))
            continue;
        cleanup_free char *groups = files_text(
            ctx, TEXTF("/proc/%.0f/cgroup", json_number_value(json_object_get(task, "init_process_pid"))));
        if (groups && strstr(groups, id))
            return true;
    }
    return false;
}

void drift_check_state(struct exec_ctx *ctx, struct step_result *result)
{
    cleanup_glob glob_t files = state_list(ctx, STATE_CHECKPOINTS);
    char fault[PATH_MAX + 1] = "";

    for (size_t i = 0; i < files.gl_pathc; i++)
        if (state_is_garbled(files.gl_pathv[i]))
            text_print(fault, "the kubelet's checkpoint %s is damaged", files.gl_pathv[i]);
    if (state_runtime_id_is_garbled(ctx))
        text_print(fault, "containerd's ID in " STATE_RUNTIME_ID " is damaged");
    if (snapshots_are_lost(ctx))
        text_print(fault, SNAPSHOTS_LOST ", so new containers cannot start");
    if (state_database_is_lost(ctx))
        text_print(fault,
                   "containerd's database was deleted or replaced: its next start loses all containers");
    if (state_has_lost_task(ctx))
        text_print(fault, "containerd has lost track of running containers, so they may run twice");
    if (fault[0])
        probe_add(result, probe_finding(PROBE_FILES, FINDING_RED, fault, NULL));
}
