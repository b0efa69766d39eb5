#include "peer/executor/cluster/controlplane/component.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/kube/last_words.h"
#include "protocol/base/mem.h"

#define AWAIT_MS       300000 /* as long as kubeadm's own upgrade waits */
#define LOOK_MS        200
#define STABLE_MS      10000
#define STABLE_LOOK_MS 500
#define QUERY_MS       5000
#define LINE_BYTES     (32 * 1024)

/* What /proc/PID/cmdline of a process that runs by a manifest holds. */
struct command_line {
    char text[LINE_BYTES];
    size_t bytes;
};

static int add_words(const json_t *list, struct command_line *c, struct err *err)
{
    json_each (item, list) {
        const char *word = json_string_value(item);
        size_t n = word ? strlen(word) + 1 : 0;
        if (!n || n > sizeof c->text - c->bytes)
            return err_set(err, KPEER_EINVAL, "its command cannot be read");
        memcpy(c->text + c->bytes, word, n);
        c->bytes += n;
    }
    return 0;
}

static int read_manifest(const struct exec_ctx *ctx, const char *name, struct command_line *c,
                         struct err *err)
{
    const char *path = COMPONENT_MANIFEST(name);
    json_auto_t *manifest = NULL;
    int rc = files_load(ctx, path, &manifest, err);
    const json_t *container = jpath_at(manifest, "spec.containers.0");
    c->bytes = 0;
    if (rc == 0)
        rc = add_words(json_object_get(container, "command"), c, err);
    if (rc == 0)
        rc = add_words(json_object_get(container, "args"), c, err);
    if (rc == 0 && !c->bytes)
        rc = err_set(err, KPEER_EINVAL, "it names no command");
    return rc ? err_wrap(err, "%s", path) : 0;
}

/* Below another root a folder of processes is a picture of one. */
static bool end_process(const struct exec_ctx *ctx, const char *number)
{
    char *rest;
    long pid = strtol(number, &rest, 10);
    return !ctx->cfg->root[0] && !*rest && pid > 1 && kill((pid_t)pid, SIGKILL) == 0;
}

/* Whether anything runs by this command line, or, where `end`, was ended. */
static bool is_running(const struct exec_ctx *ctx, const struct command_line *c, bool end)
{
    cleanup_list struct file_list processes = file_list(exec_at(ctx, "/proc"), "[1-9]*");
    bool found = false;
    for (size_t i = 0; i < processes.count; i++) {
        cleanup_free char *line = NULL;
        size_t n = 0;
        if (file_read(TEXTF("%s/cmdline", processes.of[i].path), LINE_BYTES, &line, &n, NULL) == 0 &&
            n == c->bytes && memcmp(line, c->text, n) == 0)
            found |= !end || end_process(ctx, processes.of[i].name);
    }
    return found;
}

bool component_runs(const struct exec_ctx *ctx, const char *name)
{
    struct command_line c;
    return read_manifest(ctx, name, &c, NULL) == 0 && is_running(ctx, &c, false);
}

static int end_component(struct exec_ctx *ctx, const char *name, bool parks, struct err *err)
{
    struct command_line c;
    int rc = exec_systemctl(ctx, "stop", "kubelet", err); /* it would start again what ends here */
    if (rc || !files_lexists(ctx, COMPONENT_MANIFEST(name)))
        return rc;
    rc = read_manifest(ctx, name, &c, err);
    if (rc == 0)
        rc =
            parks ? component_park(ctx, name, err) : file_remove(exec_at(ctx, COMPONENT_MANIFEST(name)), err);
    while (rc == 0 && is_running(ctx, &c, true))
        rc = exec_pause(ctx, LOOK_MS, err);
    return rc;
}

int component_stop(struct exec_ctx *ctx, const char *name, struct err *err)
{
    return end_component(ctx, name, false, err);
}

int component_suspend(struct exec_ctx *ctx, const char *name, struct err *err)
{
    return end_component(ctx, name, true, err);
}

/* A kubelet that has started without an API server runs no changed manifest before there is one, since it
 * forgets no pod until it has heard of all of its own: only when it starts anew. */
static int stir_kubelet(struct exec_ctx *ctx, struct err *err)
{
    bool served = api_check_ready(ctx, NULL, QUERY_MS, NULL) == 0;
    return exec_systemctl(ctx, served ? "start" : "restart", "kubelet", err);
}

int component_await(struct exec_ctx *ctx, const char *name, struct err *err)
{
    struct command_line c;
    struct waiting wait = waiting_quietly(AWAIT_MS, LOOK_MS, WAITING_KUBELET_HINT);
    int rc = read_manifest(ctx, name, &c, err);
    if (rc == 0 && !is_running(ctx, &c, false))
        rc = stir_kubelet(ctx, err);
    while (rc == 0 && !is_running(ctx, &c, false))
        rc = waiting_pause(ctx, &wait, err, "the kubelet has not started %s from its new manifest", name);
    return rc;
}

int component_await_stable(struct exec_ctx *ctx, const char *name, const char *address, struct err *err)
{
    struct command_line c;
    char said[LAST_WORDS_BYTES] = "";
    struct waiting wait = waiting_quietly(AWAIT_MS, STABLE_LOOK_MS, NULL);
    uint64_t stable_ms = clock_ms() + STABLE_MS;
    time_t since = time(NULL);
    bool serves = strcmp(name, COMPONENT_API) == 0 || strcmp(name, COMPONENT_ETCD) == 0;
    int rc = read_manifest(ctx, name, &c, err);
    while (rc == 0) {
        bool runs = is_running(ctx, &c, false);
        if (!runs) {
            stable_ms = clock_ms() + STABLE_MS;
            last_words_pod(ctx, TEXTF("kube-system_%s-", name), since, said);
        }
        if (clock_ms() >= stable_ms && (!serves || api_check_ready(ctx, address, QUERY_MS, NULL) == 0))
            return 0;
        if (said[0] && !runs)
            return err_set(err, KPEER_EIO, "%s", said);
        rc = waiting_pause(ctx, &wait, err, "%s does not %s", name, runs ? "become ready" : "start");
    }
    return rc;
}

static int move_manifest(const struct exec_ctx *ctx, const char *from, const char *to, struct err *err)
{
    if (rename(exec_at(ctx, from), exec_at(ctx, to)) != 0)
        return errno == ENOENT ? 0 : err_errno(err, errno, "cannot move %s", from);
    return file_sync_folder(exec_at(ctx, to), err);
}

int component_park(const struct exec_ctx *ctx, const char *name, struct err *err)
{
    return move_manifest(ctx, COMPONENT_MANIFEST(name), COMPONENT_PARKED(name), err);
}

int component_unpark(const struct exec_ctx *ctx, const char *name, struct err *err)
{
    if (files_lexists(ctx, COMPONENT_MANIFEST(name)))
        return file_remove(exec_at(ctx, COMPONENT_PARKED(name)), err);
    return move_manifest(ctx, COMPONENT_PARKED(name), COMPONENT_MANIFEST(name), err);
}
