/* Reads the user's manifests. Objects keep their original text, so that kubectl alone interprets them. */
#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/decode.h"
#include "peer/base/file.h"
#include "peer/executor/base/files.h"
#include "peer/executor/cluster/manifests/manifests.h"
#include "peer/executor/kube/api/api.h"

#define TEXT_MAX  ((size_t)64 << 20)
#define PATHS_MAX 10000
#define DEPTH_MAX 16
#define KUSTOMIZE_FIELDS                                                                                     \
    "@(apiVersion|kind|?(build)metadata|openapi|name@(Prefix|Suffix|space)|?(common)labels|"                 \
    "commonAnnotations|patches?(StrategicMerge|Json6902)|image@(s|Tags)|replacements|replicas|vars|"         \
    "sortOptions|"                                                                                           \
    "resources|components|crds|bases|@(configMap|secret)Generator|helm*|generator@(s|Options)|"              \
    "configurations|"                                                                                        \
    "transformers|validators)"

struct reading {
    struct exec_ctx *ctx;
    json_t *objects;
    const char *root; /* All files below this real path are read; NULL inside a kustomization. */
    bool may_defer;
    struct manifests_usage *used;
};

static int check_canceled(struct err *err)
{
    return spawn_canceled() ? err_set(err, KPEER_ECANCELED, "stopped on request") : 0;
}

static int count_path(const struct reading *r, const char *path, struct err *err)
{
    if (++r->used->paths > PATHS_MAX)
        return err_set(
            err, KPEER_EINVAL,
            "%s: more than %d files and directories in all; one that is named repeatedly counts each time",
            path, PATHS_MAX);
    return check_canceled(err);
}

static int refuse_size(const char *name, struct err *err)
{
    return err_set(err, KPEER_EINVAL, "%s: more than 64 MiB of text in all", name);
}

/* NOLINTBEGIN(misc-no-recursion): DEPTH_MAX and the YAML reader limit the depth. */

/* Custom resources have pod templates at any depth. */
static json_t *find_containers(json_t *value, json_t *found)
{
    json_array_extend(found, json_object_get(value, "initContainers"));
    json_array_extend(found, json_object_get(value, "containers"));
    json_each (item, value)
        find_containers(item, found);
    json_each_member (key, each, value)
        find_containers(each, found);
    return found;
}

/* `text` is NULL for an object that has no text of its own, such as an item of a List. */
static int add_object(const char *where, json_t *object, const char *text, json_t *objects, struct err *err)
{
    static const char *const required[] = {"apiVersion", "kind", "metadata.name"};
    const json_t *items = json_object_get(object, "items");
    uint8_t hash[crypto_generichash_BYTES_MIN];
    char hex[2 * sizeof hash + 1];

    json_each (item, items) {
        const char *kind = jpath_text(object, "kind"), *suffix = strstr(kind, "List");

        if (suffix && suffix > kind && !*jpath_text(item, "kind") && !*jpath_text(item, "apiVersion")) {
            json_object_set_new(item, "kind", json_stringn(kind, strlen(kind) - strlen("List")));
            json_object_set(item, "apiVersion", json_object_get(object, "apiVersion"));
        }
        if (add_object(where, item, NULL, objects, err))
            return err->code;
    }
    if (json_is_array(items) || json_is_null(items) || json_is_null(object))
        return 0;
    for (size_t i = 0; i < COUNT_OF(required); i++)
        if (!*jpath_text(object, required[i]) ||
            (strchr(required[i], '.') && !jpath_at(object, "metadata"))) {
            err_set(err, KPEER_EINVAL, "%s: not a Kubernetes object: it has no string %s", where,
                    required[i]);
            return err_hint(err, "fix that field, or move the file away; for a chart, use `helm template`");
        }
    cleanup_text char *dumped = json_dumps(object, JSON_COMPACT | JSON_SORT_KEYS);
    if (!dumped)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    crypto_generichash(hash, sizeof hash, (const uint8_t *)dumped, strlen(dumped), NULL, 0);
    mem_hex(hex, hash, sizeof hash);
    json_t *entry = json_pack("{s:s, s:s, s:s, s:s, s:s, s:o, s:O}", "hash", hex, "where", where, "kind",
                              jpath_text(object, "kind"), "name", jpath_text(object, "metadata.name"), "text",
                              text ? text : dumped, "containers", find_containers(object, json_array()),
                              "object", object);
    return json_array_append_new(objects, entry) ? err_set(err, KPEER_EINVAL, "%s: not UTF-8", where) : 0;
}

/* `name` stands for the file in errors. The caller frees *text, also after an error. */
static int read_text(const struct reading *r, const char *path, const char *name, char **text, size_t *size,
                     struct err *err)
{
    cleanup_free char *bytes = NULL;
    size_t n = 0;

    if (file_read(path, TEXT_MAX - r->used->text_bytes, &bytes, &n, err))
        return err->code == KPEER_ELIMIT ? refuse_size(name, err) : err->code;
    r->used->text_bytes += n;
    *text = malloc(DECODE_ROOM(n));
    if (!*text)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    if (decode_text(name, bytes, n, *text, err))
        return err->code;
    *size = strlen(*text);
    return 0;
}

/* The length of the JSON object at `text`, if it is within the limits, which jansson lacks. Otherwise 0: the
 * YAML reader then reads or refuses the text. *total is the running total of values. */
static size_t measure_json(const char *text, size_t n, size_t *total)
{
    size_t depth = 0, values = *total;
    bool is_quoted = false;

    if (text_after(text, "null") && strchr(TEXT_BLANKS, text[strlen("null")]))
        return strlen("null");
    for (size_t i = 0; *text == '{' && i < n; i++) {
        char c = text[i];

        i += is_quoted && c == '\\';
        is_quoted ^= c == '"';
        if (is_quoted || c == ' ')
            continue;
        depth += c == '{' || c == '[';
        values += c == '{' || c == '[' || c == ',' || c == ':';
        if (depth > YAMLJSON_MANIFEST_DEPTH || values > YAMLJSON_MANIFEST_VALUES)
            return 0;
        if ((c == '}' || c == ']') && --depth == 0) {
            *total = values;
            return i + 1;
        }
    }
    return 0;
}

static size_t count_lines(const char *text, const char *end)
{
    size_t count = 0;

    while (text < end && (text = memchr(text, '\n', (size_t)(end - text))) && ++text)
        count++;
    return count;
}

/* As for kubectl, a document is a JSON object, or ends before a line that starts with three dashes. Without
 * `objects`, only the limits are checked. *used is a running total. */
static int read_documents(const char *name, const char *bytes, size_t size, struct yamljson_usage *used,
                          json_t *objects, struct err *err)
{
    const char *end = bytes;
    size_t line = 0;
    int code = 0;

    for (size_t at = 0, n = 0; !code && at < size; line += count_lines(bytes + at, bytes + at + n), at += n) {
        if (check_canceled(err))
            return err->code;
        at += decode_mark_length(bytes + at); /* of files that were concatenated */
        const char *start = bytes + at, *first = start + strspn(start, TEXT_BLANKS);

        if (end <= start)
            end = (end = strstr(start, "\n---")) ? end + 1 : bytes + size;
        size_t values = used->values;
        n = first < end ? measure_json(first, (size_t)(end - first), &values) : 0;
        const size_t flags = JSON_DECODE_ANY | JSON_ALLOW_NUL;
        json_auto_t *documents = n ? json_pack("[o]", json_loadb(first, n, flags, NULL)) : NULL;
        size_t top = line + (documents ? count_lines(start, first) : text_after(start, "---") != NULL) + 1;

        if (documents)
            used->values = values;
        n = documents ? n + (size_t)(first - start) : (size_t)(end - start);
        cleanup_text char *text = documents || !objects ? NULL : strndup(start, n);
        size_t skip = text_after(start, "---#") ? strlen("---") : 0;
        if (!documents && first < end)
            code = objects ? yamljson_load_manifest(name, line, start + skip, n - skip, &documents, err)
                           : yamljson_measure_manifest(name, line, start + skip, n - skip, used, err);
        json_each_while (document, documents, objects && !code)
            code = add_object(TEXTF("%s:%zu", name, top), document,
                              json_array_size(documents) > 1 ? NULL : text, objects, err);
    }
    return code;
}

static int read_file(const struct reading *r, const char *path, const char *name, json_t *objects,
                     struct err *err)
{
    cleanup_free char *bytes = NULL;
    size_t size = 0;

    if (read_text(r, path, name, &bytes, &size, err) ||
        read_documents(name, bytes, size, &r->used->yaml, NULL, err))
        return err->code;
    return objects ? read_documents(name, bytes, size, &(struct yamljson_usage){0}, objects, err) : 0;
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

/* Reads what curl or kubectl prints for a URL or a kustomization. `parts`: its objects that are known. */
static int read_output(const struct reading *r, const char *source, json_t *parts, struct err *err)
{
    cleanup_fd int fd = memfd_create("manifests", MFD_CLOEXEC | MFD_ALLOW_SEALING);

    /* The file is sparse, and cannot grow: a program that prints without end fails. */
    if (fd < 0 || ftruncate(fd, 2 * TEXT_MAX) || fcntl(fd, F_ADD_SEALS, F_SEAL_GROW))
        return err_errno(err, errno, "cannot read %s", source);
    int code =
        *source == '/' ? api_kustomize(r->ctx, source, fd, err) : download_url(r->ctx, source, fd, err);
    off_t printed = lseek(fd, 0, SEEK_CUR);

    if (printed < 0 || ftruncate(fd, printed))
        return err_errno(err, errno, "cannot read %s", source);
    if ((size_t)printed > TEXT_MAX)
        return refuse_size(source, err);
    if (code == KPEER_ENOTFOUND && r->may_defer)
        return json_array_append_new(r->objects, json_pack("{s:s, s:O*}", "source", source, "parts", parts));
    return code ? code : read_file(r, TEXTF("/proc/self/fd/%d", fd), source, r->objects, err);
}

static int read_path(const struct reading *r, const char *path, int depth, struct err *err);

struct kustomization {
    const char *directory, *file, *text;
    int depth;
    json_t *parts;
};

static int refuse_word(const struct kustomization *k, const char *word, const char *why, struct err *err)
{
    const char *at = strstr(k->text, word);

    return err_set(err, KPEER_EINVAL, "%s:%zu: %s", k->file, at ? count_lines(k->text, at) + 1 : 1, why);
}

/* Checks the local files that `value` names. `field` is its path, without indexes. */
static int check_names(const struct reading *r, const struct kustomization *k, const char *field,
                       json_t *value, struct err *err)
{
    const char *name = json_string_value(value);
    bool is_resource = MATCHES("@(resources|bases|components)", field);
    bool is_data = MATCHES("*Generator.@(files|env?(s))", field);

    json_each (item, value)
        if (check_names(r, k, field, item, err))
            return err->code;
    json_each_member_while (key, child, value, !strchr(field, '.'))
        if (check_names(r, k, TEXTF("%s.%s", field, key), child, err))
            return err->code;
    bool is_yaml = MATCHES("@(patchesStrategicMerge|crds|configurations|transformers|generators|"
                           "@(patches*|replacements|openapi).pat?(c)h)",
                           field);
    if (name && is_yaml && strpbrk(name, "\n[{") && !MATCHES("*.path", field))
        return read_documents(TEXTF("%s: %s", k->file, field), name, strlen(name), &r->used->yaml, NULL, err);
    if (!name || !(is_resource || is_data || is_yaml) || *name == '/' || strpbrk(name, ":?") ||
        text_after(name, "github.com/"))
        return 0;
    const char *path =
        TEXTF("%s/%s", k->directory, is_data && strchr(name, '=') ? strchr(name, '=') + 1 : name);
    if (!is_resource && count_path(r, path, err))
        return err->code;
    cleanup_free char *real = realpath(path, NULL), *home = realpath(k->directory, NULL);
    bool is_directory = access(TEXTF("%s/.", path), F_OK) == 0;

    if (!real) /* A literal may have been listed as a file. */
        return refuse_word(k, name, TEXTF("there is no %s", text_after(field, "secret") ? "such file" : path),
                           err);
    if (k->depth && r->root && strstr(name, "../") && is_resource && text_after(real, TEXTF("%s/", r->root)))
        return err_set(err, KPEER_EINVAL, "%s would be applied twice: name only an overlay, such as %s", real,
                       k->directory);
    if (!is_directory && home && !text_after(real, TEXTF("%s/", home)))
        return refuse_word(k, name, "kustomize reads no file outside the kustomization's directory", err);
    if (is_resource)
        return read_path(&(struct reading){r->ctx, k->parts, NULL, true, r->used}, path, k->depth + 1, err);
    return is_yaml && !is_directory ? read_file(r, path, path, NULL, err) : 0;
}

/* A new host has no kubectl yet, so this function checks what it can without building the kustomization. */
static int read_kustomization(const struct reading *r, const char *directory, const char *file, int depth,
                              struct err *err)
{
    cleanup_free char *text = NULL;
    json_auto_t *documents = NULL, *parts = json_array();
    bool is_patched = false;
    size_t n = 0;

    if (read_text(r, file, file, &text, &n, err) ||
        yamljson_measure_manifest(file, 0, text, n, &r->used->yaml, err) ||
        yamljson_load_manifest(file, 0, text, n, &documents, err))
        return err->code;
    const struct kustomization k = {directory, file, text, depth, parts};
    json_t *fields = json_array_get(documents, 0);
    json_each_member (field, value, fields) {
        if (text_after(field, "helmChart") && json_array_size(value))
            return refuse_word(&k, field, "kpeer does not run Helm: use the output of helm template", err);
        if (fnmatch(KUSTOMIZE_FIELDS, field, FNM_EXTMATCH | FNM_CASEFOLD) != 0)
            return refuse_word(&k, field, "a kustomization has no such field", err);
        if (check_names(r, &k, field, value, err))
            return err->code;
        is_patched |= MATCHES("@(patch*|components|replacements|transformers|vars|*Generator)", field);
    }
    if (is_patched)
        json_array_clear(parts);
    return r->root ? read_output(r, directory, parts, err) : json_array_extend(r->objects, parts);
}

static int read_path(const struct reading *r, const char *path, int depth, struct err *err)
{
    cleanup_list struct file_list own = file_list(path, "@(kustomization.y?(a)ml|Kustomization)");
    cleanup_list struct file_list files = file_list(path, "*");
    struct stat st;

    if (depth > DEPTH_MAX)
        return err_set(err, KPEER_EINVAL, "directories include each other: %s", path);
    if (count_path(r, path, err))
        return err->code;
    if (files.error)
        return read_file(r, path, path, r->objects, err);
    if (own.count)
        return read_kustomization(r, path, own.of[0].path, depth, err);
    if (!r->root)
        return err_set(err, KPEER_EINVAL, "a kustomization names %s, which has no kustomization.yaml", path);
    for (const struct file_entry *file = files.of; file && file < files.of + files.count; file++)
        if ((fnmatch("*.@(yaml|yml|json)", file->name, FNM_EXTMATCH | FNM_CASEFOLD) == 0 ||
             (stat(file->path, &st) == 0 && S_ISDIR(st.st_mode))) &&
            read_path(r, file->path, depth + 1, err))
            return err->code;
    return 0;
}

/* NOLINTEND(misc-no-recursion) */

int manifests_read(struct exec_ctx *ctx, const char *source, bool may_defer, struct manifests_usage *used,
                   json_t *objects, struct err *err)
{
    cleanup_free char *root = realpath(source, NULL);
    const struct reading r = {ctx, objects, root, may_defer, used};
    size_t before = json_array_size(objects);

    if (strcmp(source, "none") == 0)
        return 0;
    if (fnmatch("/*/@(kustomization.y?(a)ml|Kustomization)", source, FNM_EXTMATCH) == 0)
        return err_set(err, KPEER_EINVAL, "%s is a kustomization: name its directory", source);
    int code = *source == '/' ? read_path(&r, source, 0, err) : read_output(&r, source, NULL, err);
    if (code || json_array_size(objects) > before)
        return code;
    return err_set(err, KPEER_EINVAL, "%s has no Kubernetes objects", source);
}
