#include "peer/executor/controlplane/component.h"

#include <dirent.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/executor/api/api.h"
#include "peer/executor/kube/files.h"
#include "peer/executor/kubeadm/kubeadm.h"
#include "peer/executor/node/last_words.h"
#include "peer/executor/kube/yamltree.h"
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

static int add_words(yaml_document_t *d, int list, struct command_line *c, struct err *err)
{
    for (size_t i = 0; i < yamltree_length(d, list); i++) {
        const char *word = yamltree_text(d, yamltree_item(d, list, i));
        size_t n = word ? strlen(word) + 1 : 0;
        if (!n || n > sizeof c->text - c->bytes)
            return err_set(err, KPEER_EINVAL, "its command cannot be read");
        memcpy(c->text + c->bytes, word, n);
        c->bytes += n;
    }
    return 0;
}

static int read_manifest(const struct exec_ctx *ctx, const char *path, struct command_line *c,
                         struct err *err)
{
    cleanup_tree struct yamltree tree = {0};
    yaml_document_t *d = &tree.documents[0];
    int rc = files_load(ctx, path, &tree, err);
    int container = yamltree_at(d, 1, "spec/containers/0");
    c->bytes = 0;
    if (rc == 0)
        rc = add_words(d, yamltree_get(d, container, "command"), c, err);
    if (rc == 0)
        rc = add_words(d, yamltree_get(d, container, "args"), c, err);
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
    char path[64];
    bool found = false;
    cleanup_dir DIR *d = opendir(exec_at(ctx, "/proc"));
    for (struct dirent *e; d && (e = readdir(d)) != NULL;) {
        cleanup_free char *line = NULL;
        size_t n = 0;
        if (e->d_name[0] < '1' || e->d_name[0] > '9')
            continue;
        snprintf(path, sizeof path, "/proc/%.40s/cmdline", e->d_name);
        if (files_read(ctx, path, LINE_BYTES, &line, &n, NULL) != 0 || n != c->bytes ||
            memcmp(line, c->text, n) != 0)
            continue;
        found |= !end || end_process(ctx, e->d_name);
    }
    return found;
}

static void manifest_path(const char *name, char out[static FILES_PATH_BYTES])
{
    snprintf(out, FILES_PATH_BYTES, "/etc/kubernetes/manifests/%s.yaml", name);
}

int component_stop(struct exec_ctx *ctx, const char *name, struct err *err)
{
    cleanup_free struct command_line *c = calloc(1, sizeof *c);
    char path[FILES_PATH_BYTES];
    manifest_path(name, path);
    if (!c)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    int rc = exec_systemctl(ctx, "stop", "kubelet", err); /* it would start again what ends here */
    if (rc || !files_exists(ctx, path))
        return rc;
    rc = read_manifest(ctx, path, c, err);
    if (rc == 0)
        rc = file_remove(exec_at(ctx, path), err);
    while (rc == 0 && is_running(ctx, c, true))
        rc = exec_pause(ctx, LOOK_MS, err);
    return rc;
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
    cleanup_free struct command_line *c = calloc(1, sizeof *c);
    char path[FILES_PATH_BYTES];
    uint64_t until_ms = clock_ms() + AWAIT_MS;
    if (!c)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    manifest_path(name, path);
    int rc = read_manifest(ctx, path, c, err);
    if (rc == 0 && !is_running(ctx, c, false))
        rc = stir_kubelet(ctx, err);
    while (rc == 0 && !is_running(ctx, c, false)) {
        if (clock_ms() >= until_ms) {
            err_set(err, KPEER_ETIMEOUT, "the kubelet does not run %s by its new manifest", name);
            return err_hint(err, "to see why: `sudo journalctl -u kubelet -n 50`");
        }
        rc = exec_pause(ctx, LOOK_MS, err);
    }
    return rc;
}

int component_await_stable(struct exec_ctx *ctx, const char *name, const char *address, struct err *err)
{
    cleanup_free struct command_line *c = calloc(1, sizeof *c);
    char path[FILES_PATH_BYTES], prefix[80], said[LAST_WORDS_BYTES] = "";
    uint64_t until_ms = clock_ms() + AWAIT_MS, stable_ms = clock_ms() + STABLE_MS;
    time_t since = time(NULL);
    if (!c)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    manifest_path(name, path);
    snprintf(prefix, sizeof prefix, "kube-system_%s-", name);
    bool serves = strcmp(name, COMPONENT_API) == 0 || strcmp(name, COMPONENT_ETCD) == 0;
    int rc = read_manifest(ctx, path, c, err);
    for (; rc == 0; rc = exec_pause(ctx, STABLE_LOOK_MS, err)) {
        bool runs = is_running(ctx, c, false);
        if (!runs) {
            stable_ms = clock_ms() + STABLE_MS;
            last_words_pod(ctx, prefix, since, said);
        }
        if (clock_ms() >= stable_ms && (!serves || api_check_ready(ctx, address, QUERY_MS, NULL) == 0))
            return 0;
        if (said[0] && !runs)
            return err_set(err, KPEER_EIO, "%s", said);
        if (clock_ms() >= until_ms)
            return err_set(err, KPEER_ETIMEOUT, "%s does not %s", name, runs ? "become ready" : "start");
    }
    return rc;
}
