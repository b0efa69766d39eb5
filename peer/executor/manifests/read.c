/* Reads the user's manifests. Objects keep their original text, so that kubectl alone interprets them. */
#include <errno.h>
#include <fnmatch.h>
#include <sodium.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/api/api.h"
#include "peer/executor/base/files.h"
#include "peer/executor/manifests/manifests.h"

#define FILE_MAX  ((size_t)64 << 20)
#define DEPTH_MAX 16
#define BOM       "\xef\xbb\xbf"

struct reading {
    struct exec_ctx *ctx;
    json_t *objects;
    const char *root; /* All files below this real path are read; NULL inside a kustomization. */
    bool may_defer;
};

/* NOLINTBEGIN(misc-no-recursion): DEPTH_MAX and the YAML reader limit the depth. */

/* Custom resources have pod templates at any depth. */
static json_t *find_containers(json_t *value, json_t *found)
{
    json_array_extend(found, json_object_get(value, "initContainers"));
    json_array_extend(found, json_object_get(value, "containers"));
    for (size_t i = 0; i < json_array_size(value); i++)
        find_containers(json_array_get(value, i), found);
    for (void *at = json_object_iter(value); at; at = json_object_iter_next(value, at))
        find_containers(json_object_iter_value(at), found);
    return found;
}

/* `text` is NULL for an object that has no text of its own, such as an item of a List. */
static int add_object(const char *where, json_t *object, const char *text, json_t *objects, struct err *err)
{
    static const char *const required[] = {"apiVersion", "kind", "metadata.name"};
    const json_t *items = json_object_get(object, "items");
    uint8_t hash[crypto_generichash_BYTES_MIN];
    char hex[2 * sizeof hash + 1];

    for (size_t i = 0; i < json_array_size(items); i++)
        if (add_object(where, json_array_get(items, i), NULL, objects, err))
            return err->code;
    if (items)
        return 0;
    for (size_t i = 0; i < COUNT_OF(required); i++)
        if (!*yamljson_text(object, required[i])) {
            err_set(err, KPEER_EINVAL, "%s: not a Kubernetes object: it has no string %s", where,
                    required[i]);
            return err_hint(err, "fix that field, or move the file away; for a chart, use `helm template`");
        }
    cleanup_text char *dumped = json_dumps(object, JSON_COMPACT | JSON_SORT_KEYS);
    if (!dumped)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    crypto_generichash(hash, sizeof hash, (const uint8_t *)dumped, strlen(dumped), NULL, 0);
    mem_hex(hex, hash, sizeof hash);
    json_t *entry =
        json_pack("{s:s, s:s, s:s, s:s, s:s, s:o}", "hash", hex, "where", where, "kind",
                  yamljson_text(object, "kind"), "name", yamljson_text(object, "metadata.name"), "text",
                  text ? text : dumped, "containers", find_containers(object, json_array()));
    return json_array_append_new(objects, entry) ? err_set(err, KPEER_EINVAL, "%s: not UTF-8", where) : 0;
}

/* As for kubectl, a line that starts with three dashes ends a document. */
static int read_file(const char *path, const char *name, json_t *objects, struct err *err)
{
    cleanup_free char *bytes = NULL;
    size_t size = 0;
    int code = file_read(path, FILE_MAX, &bytes, &size, err);

    for (size_t at = 0, n = 0, line = 0; !code && at < size; at += n) {
        at += text_after(bytes + at, BOM) ? strlen(BOM) : 0;
        const char *start = bytes + at, *end = strstr(start, "\n---");
        n = end ? (size_t)(end + 1 - start) : size - at;
        json_auto_t *documents = json_pack("[o]", json_loadb(start, n, 0, NULL));
        cleanup_text char *text = documents || memchr(start, 0, n) ? NULL : strndup(start, n); /* UTF-16 */

        code = documents ? 0 : yamljson_load_manifest(name, line, start, n, &documents, err);
        for (size_t i = 0; !code && i < json_array_size(documents); i++)
            code = add_object(TEXTF("%s:%zu", name, line + (text_after(start, "---") ? 2 : 1)),
                              json_array_get(documents, i), json_array_size(documents) > 1 ? NULL : text,
                              objects, err);
        for (size_t i = 0; i < n; i++)
            line += start[i] == '\n';
    }
    return code;
}

static int download_url(struct exec_ctx *ctx, const char *url, int fd, struct err *err)
{
    const char *const argv[] = {"",        "-q", "-fsSLg", "--proto", "=https",
                                "--retry", "2",  "-y",     "30",      "--connect-timeout",
                                "15",      "-K", "-",      NULL};
    const char *input = TEXTF("url = %s\n", url); /* A URL can hold a token, so it is no argument. */
    const struct exec_run run = {TOOL_CURL,        argv, input, strlen(input), .out_fd = fd, .quiet = true,
                                 .read_only = true};

    return exec_run(ctx, &run, NULL, err) ? err_wrap(err, "cannot download %s", url) : 0;
}

/* Reads what curl or kubectl prints for a URL or a kustomization. */
static int read_output(const struct reading *r, const char *source, struct err *err)
{
    cleanup_fd int fd = memfd_create("manifests", MFD_CLOEXEC);
    int code = fd < 0           ? err_errno(err, errno, "cannot read %s", source)
               : *source == '/' ? api_kustomize(r->ctx, source, fd, err)
                                : download_url(r->ctx, source, fd, err);

    if (code == KPEER_ENOTFOUND && r->may_defer)
        return json_array_append_new(r->objects, json_pack("{s:s}", "source", source));
    return code ? code : read_file(TEXTF("/proc/self/fd/%d", fd), source, r->objects, err);
}

static int read_path(const struct reading *r, const char *path, int depth, struct err *err);

/* A new host has no kubectl yet, so this function checks a kustomization's local resources. */
static int check_resources(const struct reading *r, const char *directory, const char *file, int depth,
                           struct err *err)
{
    cleanup_free char *text = NULL;
    json_auto_t *documents = NULL, *unused = json_array(), *names = json_array();
    const char *name = NULL;
    size_t n = 0;

    if (file_read(file, FILE_MAX, &text, &n, err) ||
        yamljson_load_manifest(file, 0, text, n, &documents, err))
        return err->code;
    json_array_extend(names, json_object_get(json_array_get(documents, 0), "resources"));
    json_array_extend(names, json_object_get(json_array_get(documents, 0), "bases"));
    for (size_t i = 0; (name = json_string_value(json_array_get(names, i))); i++) {
        const char *path = TEXTF("%s/%s", directory, name);
        cleanup_free char *real = r->root && strstr(name, "../") ? realpath(path, NULL) : NULL;

        if (depth && real && text_after(real, TEXTF("%s/", r->root)))
            return err_set(err, KPEER_EINVAL, "%s would be applied twice: name only an overlay, such as %s",
                           real, directory);
        if (*name != '/' && !strpbrk(name, ":?") && !text_after(name, "github.com/") &&
            read_path(&(struct reading){r->ctx, unused, NULL, true}, path, depth + 1, err))
            return err->code;
    }
    return 0;
}

static int read_path(const struct reading *r, const char *path, int depth, struct err *err)
{
    cleanup_list struct file_list own = file_list(path, "@(kustomization.y?(a)ml|Kustomization)");
    cleanup_list struct file_list files = file_list(path, "*");
    struct stat st;

    if (depth > DEPTH_MAX)
        return err_set(err, KPEER_EINVAL, "directories include each other: %s", path);
    if (files.error)
        return read_file(path, path, r->objects, err);
    if (own.count)
        return check_resources(r, path, own.of[0].path, depth, err) ? err->code : read_output(r, path, err);
    for (const struct file_entry *file = files.of; file && file < files.of + files.count; file++)
        if ((fnmatch("*.@(yaml|yml|json)", file->name, FNM_EXTMATCH | FNM_CASEFOLD) == 0 ||
             (stat(file->path, &st) == 0 && S_ISDIR(st.st_mode))) &&
            read_path(r, file->path, depth + 1, err))
            return err->code;
    return 0;
}

/* NOLINTEND(misc-no-recursion) */

int manifests_read(struct exec_ctx *ctx, const char *source, bool may_defer, json_t *objects, struct err *err)
{
    cleanup_free char *root = realpath(source, NULL);
    const struct reading r = {ctx, objects, root, may_defer};
    size_t before = json_array_size(objects);

    if (strcmp(source, "none") == 0)
        return 0;
    if (fnmatch("/*/@(kustomization.y?(a)ml|Kustomization)", source, FNM_EXTMATCH) == 0)
        return err_set(err, KPEER_EINVAL, "%s is a kustomization: name its directory", source);
    int code = *source == '/' ? read_path(&r, source, 0, err) : read_output(&r, source, err);
    if (code || json_array_size(objects) > before)
        return code;
    return err_set(err, KPEER_EINVAL, "%s has no Kubernetes objects", source);
}
