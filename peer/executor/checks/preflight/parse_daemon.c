#include "peer/executor/checks/preflight/parse_daemon.h"

#include "peer/base/decode.h"
#include "peer/base/jpath.h"
#include "protocol/base/mem.h"
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#define DRIVER "native.cgroupdriver="

static int no_memory(struct err *err)
{
    return err_set(err, KPEER_ENOMEM, "out of memory");
}

/* The options without another cgroup driver, and with systemd's. */
static int merge_options(json_t *root, struct err *err)
{
    json_t *options = json_object_get(root, "exec-opts");
    bool there = false;

    if (options && !json_is_array(options))
        return err_set(err, KPEER_EINVAL, "its exec-opts is not a list");
    if (!options) {
        options = json_array();
        if (json_object_set_new(root, "exec-opts", options))
            return no_memory(err);
    }
    for (size_t i = json_array_size(options); i-- > 0;) {
        const char *word = json_string_value(json_array_get(options, i));

        if (!word)
            return err_set(err, KPEER_EINVAL, "its exec-opts contains a value that is not a string");
        if (strcmp(word, DRIVER "systemd") == 0)
            there = true;
        else if (strncmp(word, DRIVER, sizeof(DRIVER) - 1) == 0)
            json_array_remove(options, i);
    }
    return there || json_array_append_new(options, json_string(DRIVER "systemd")) == 0 ? 0 : no_memory(err);
}

static int merge_logs(json_t *root, struct err *err)
{
    json_t *driver = json_object_get(root, "log-driver"), *options = json_object_get(root, "log-opts");
    const char *name = driver ? json_string_value(driver) : "json-file";

    if (!name || (options && !json_is_object(options)))
        return err_set(err, KPEER_EINVAL, "its log-driver or log-opts is not of the right type");
    if (strcmp(name, "json-file") != 0)
        return 0;
    json_auto_t *defaults = json_pack("{s:s, s:{}}", "log-driver", "json-file", "log-opts");
    json_auto_t *rotation = json_pack("{s:s}", "max-size", "100m");
    if (json_object_update_missing(root, defaults) ||
        json_object_update_missing(json_object_get(root, "log-opts"), rotation))
        return no_memory(err);
    return 0;
}

/* Where containerd keeps Docker's images there is no driver of these names, and no image can be pulled. */
static void drop_storage_driver(json_t *root)
{
    const char *driver = jpath_text_or_null(root, "storage-driver");
    const json_t *features = json_object_get(root, "features");

    if (driver && jpath_flag(features, "containerd-snapshotter") &&
        (strcmp(driver, "overlay2") == 0 || strcmp(driver, "vfs") == 0))
        json_object_del(root, "storage-driver");
}

/* Docker does not start where the file sets what its command line sets too. */
static int merge_root(json_t *root, const char *flags, struct err *err)
{
    int code = 0;

    if (!strstr(flags, "--exec-opt"))
        code = merge_options(root, err);
    else if (!strstr(flags, DRIVER "systemd"))
        code = err_set(err, KPEER_EINVAL, "Docker's unit sets --exec-opt: add " DRIVER "systemd there");
    if (code == 0 && !strstr(flags, "--log-"))
        code = merge_logs(root, err);
    if (code == 0)
        drop_storage_driver(root);
    return code;
}

static json_t *read_json(const char *text, size_t n, struct err *err)
{
    json_error_t fault;
    json_t *root;

    n -= decode_mark_length(text); /* Docker skips it too */
    text += decode_mark_length(text);
    if (strspn(text, " \t\r\n") == n)
        return json_object();
    root = json_loadb(text, n, JSON_REJECT_DUPLICATES, &fault);
    if (!root)
        err_set(err, KPEER_EINVAL, "line %d, column %d: %s", fault.line, fault.column, fault.text);
    if (!root || json_is_object(root))
        return root;
    json_decref(root);
    err_set(err, KPEER_EINVAL, "it is not a JSON object");
    return NULL;
}

/* With a newline at the end, indented as it was. */
static int write_json(const json_t *root, const char *like, char **out, size_t *out_bytes, struct err *err)
{
    size_t indent = strstr(like, "\n    \"") ? 4 : 2;
    char *text = json_dumps(root, JSON_INDENT(indent) | JSON_PRESERVE_ORDER | JSON_REAL_PRECISION(17));
    size_t n = text ? strlen(text) : 0;
    char *whole = text ? realloc(text, n + 2) : NULL;

    if (!whole) {
        free(text);
        return no_memory(err);
    }
    memcpy(whole + n, "\n", 2);
    *out = whole;
    *out_bytes = n + 1;
    return 0;
}

int daemon_merge(const char *text, size_t n, const char *flags, bool *same, char **out, size_t *out_bytes,
                 struct err *err)
{
    json_auto_t *root = read_json(text, n, err);
    json_auto_t *before = json_deep_copy(root);

    if (!root)
        return KPEER_EINVAL;
    int code = before ? merge_root(root, flags, err) : no_memory(err);
    if (code)
        return code;
    *same = json_equal(before, root);
    return *same ? 0 : write_json(root, text, out, out_bytes, err);
}
