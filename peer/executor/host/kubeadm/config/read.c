/* The user's files: read, reduced to what they set, and tried with the installed kubeadm. */
#include <fnmatch.h>
#include <regex.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/base/formats/yamljson.h"
#include "peer/executor/host/kubeadm/config/custom.h"
#include "peer/executor/host/kubeadm/config/encrypt.h"
#include "peer/executor/host/kubeadm/config/fields.h"
#include "peer/executor/host/kubeadm/config/mounted.h"
#include "peer/executor/host/kubeadm/config/needs.h"
#include "peer/executor/host/kubeadm/config/problems.h"
#include "peer/executor/host/kubeadm/config/running.h"
#include "peer/executor/host/kubeadm/config/stale.h"
#include "peer/executor/host/kubeadm/config/tryout.h"
#include "peer/executor/host/node/original.h"
#include "protocol/base/mem.h"

#define PATCH_NAME                                                                                           \
    "^(etcd|kube-apiserver|kube-controller-manager|kube-scheduler|kubeletconfiguration|corednsdeployment|"   \
    "kubeproxydaemonset)[^./+~]*(\\+(strategic|merge|json))?(\\.[^/+~]*)?\\.(yaml|json)$"
#define REPOSITORY    "kubeadm.ClusterConfiguration.imageRepository"
#define KUBELET_PATCH "kubeletconfiguration"
#define PATCHES_KIND  "Patches" /* a document of kpeer's own: files: {NAME: [the documents of a patch]} */

struct reading {
    struct exec_ctx *ctx;
    const struct custom_source *source;
    struct fields_source fields;
    json_t *custom;
    json_t *places; /* {PATH OF A FIELD: "FILE:LINE"} */
    size_t patch_bytes;
    struct yamljson_usage patch_usage;
    bool has_patches, is_empty; /* the file */
};

static int add_listed_patches(struct reading *r, const char *file, json_t *files, struct err *err);

static int line_of(const json_t *lines)
{
    return (int)jpath_number(lines, "");
}

static int add_document(struct reading *r, const char *file, json_t *document, json_t *lines, struct err *err)
{
    char kind[40];
    r->fields.file = file;
    r->fields.lines = lines;
    mem_clip_text(kind, sizeof kind, jpath_text(document, "kind"));
    int rc = fields_reduce(document, &r->fields, err);
    json_each_member (path, line, lines)
        json_object_set_new(r->places, path, json_sprintf("%s:%d", file, (int)json_integer_value(line)));
    if (rc || !json_object_size(document))
        return rc;
    json_t *fields = yamljson_object(yamljson_object(r->custom, "kubeadm"), kind);
    return json_object_update_recursive(fields, document) == 0 ? 0
                                                               : err_set(err, KPEER_ENOMEM, "out of memory");
}

static int read_configuration(struct reading *r, struct err *err)
{
    const char *file = r->source->file ? r->source->file : CUSTOM_FILE;
    json_auto_t *documents = NULL, *lines = NULL, *seen = json_object();
    cleanup_text char *text = NULL;
    size_t n = 0;
    if (!r->source->file && !files_lexists(r->ctx, file)) {
        if (!files_lexists(r->ctx, "/etc/kpeer/kubeadm.yml"))
            return 0;
        err_set(err, KPEER_EINVAL, "/etc/kpeer/kubeadm.yml is not read");
        return err_hint(err, "rename it to " CUSTOM_FILE);
    }
    int rc = files_read(r->ctx, file, CUSTOM_TEXT_MAX, &text, &n, err);
    if (rc == 0)
        rc = yamljson_load(file, text, n, &documents, &lines, err);
    for (size_t i = 0; rc == 0 && i < json_array_size(documents); i++) {
        const char *kind = jpath_text(json_array_get(documents, i), "kind");
        if (json_object_get(seen, kind)) {
            err_set(err, KPEER_EINVAL, "%s:%d: a second %s", file, line_of(json_array_get(lines, i)), kind);
            return err_hint(err, "merge the two documents");
        }
        json_object_set_new(seen, kind, json_true());
        rc = strcmp(kind, PATCHES_KIND) == 0
                 ? add_listed_patches(r, file, json_object_get(json_array_get(documents, i), "files"), err)
                 : add_document(r, file, json_array_get(documents, i), json_array_get(lines, i), err);
    }
    r->is_empty = !json_array_size(documents);
    return rc;
}

/* ---- patches ---- */

/* kubeadm would need it on every host. As part of the KubeletConfiguration, its ConfigMap brings it there. */
static int add_kubelet_patch(struct reading *r, const char *file, json_t *patch, json_t *lines,
                             struct err *err)
{
    if (!json_is_object(patch)) {
        err_set(err, KPEER_EINVAL, "%s:%d: a JSON patch for the kubelet is not supported", file,
                line_of(lines));
        return err_hint(err, "write the fields into a KubeletConfiguration in " CUSTOM_FILE);
    }
    json_object_set_new(patch, "apiVersion", json_string("kubelet.config.k8s.io/v1beta1"));
    json_object_set_new(patch, "kind", json_string("KubeletConfiguration"));
    return add_document(r, file, patch, lines, err);
}

static int check_patch_name(const char *file, const char *name, struct err *err)
{
    regex_t pattern;
    if (regcomp(&pattern, PATCH_NAME, REG_EXTENDED | REG_NOSUB) != 0)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    bool valid = regexec(&pattern, name, 0, NULL, 0) == 0;
    regfree(&pattern);
    if (valid)
        return 0;
    err_set(err, KPEER_EINVAL, "%s: kubeadm ignores or misreads a patch with this name", file);
    return err_hint(err,
                    "name it TARGET[SUFFIX][+strategic|+merge|+json].yaml; the targets are kube-apiserver, "
                    "kube-controller-manager, kube-scheduler, etcd, kubeletconfiguration, corednsdeployment, "
                    "kubeproxydaemonset");
}

static int add_patch(struct reading *r, const char *file, const char *name, json_t *documents, json_t *lines,
                     struct err *err)
{
    cleanup_text char *dumped = NULL;
    bool for_kubelet = strncmp(name, KUBELET_PATCH, strlen(KUBELET_PATCH)) == 0;
    int rc = check_patch_name(file, name, err);
    for (size_t i = 0; rc == 0 && i < json_array_size(documents); i++) {
        json_t *patch = json_array_get(documents, i);
        if (for_kubelet)
            rc = add_kubelet_patch(r, file, patch, json_array_get(lines, i), err);
        else if (strstr(name, "+json.") ? !json_is_array(patch) : !json_is_object(patch))
            rc = err_set(err, KPEER_EINVAL,
                         "%s:%d: a +json patch is a list of operations, any other patch a map", file,
                         line_of(json_array_get(lines, i)));
    }
    if (rc || for_kubelet || !json_array_size(documents))
        return rc;
    rc = yamljson_dump(documents, &dumped, err);
    if (rc == 0 && json_object_set_new(yamljson_object(r->custom, "patches"), name, json_string(dumped)) != 0)
        rc = err_set(err, KPEER_ENOMEM, "out of memory");
    return rc;
}

static int add_listed_patches(struct reading *r, const char *file, json_t *files, struct err *err)
{
    r->has_patches = true;
    if (!json_is_object(files) && !json_is_null(files))
        return err_set(err, KPEER_EINVAL, "%s: the document " PATCHES_KIND " needs a map named files", file);
    json_each_member (name, documents, files) {
        if (!json_is_array(documents))
            return err_set(err, KPEER_EINVAL, "%s: files.%s is not a list of patches", file, name);
        if (add_patch(r, TEXTF("%s: files.%s", file, name), name, documents, NULL, err) != 0)
            return err->code;
    }
    return 0;
}

static int read_patch(struct reading *r, const char *name, struct err *err)
{
    const char *file = TEXTF(CUSTOM_PATCHES "/%s", name);
    json_auto_t *documents = NULL, *lines = NULL;
    cleanup_text char *text = NULL;
    size_t n = 0;
    int rc = files_read(r->ctx, file, CUSTOM_TEXT_MAX, &text, &n, err);
    if (rc == 0 && (r->patch_bytes += n) > CUSTOM_TEXT_MAX)
        rc = err_set(err, KPEER_ELIMIT, CUSTOM_PATCHES " exceeds %d KiB", CUSTOM_TEXT_MAX / 1024);
    if (rc == 0)
        rc = yamljson_measure_manifest(file, 0, text, n, &r->patch_usage, err);
    if (rc == 0)
        rc = yamljson_load(file, text, n, &documents, &lines, err);
    return rc ? rc : add_patch(r, file, name, documents, lines, err);
}

/* Not a README, or an editor's backup. */
static bool is_patch_file(const char *name)
{
    return fnmatch("*.@(yaml|yml|json)", name, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

/* kubeadm walks subdirectories. kpeer stores patches by their names, so it does not. */
static void warn_of_subdirectory(const struct reading *r, const struct file_entry *entry)
{
    cleanup_list struct file_list inside = file_list(entry->path, "*");
    if (inside.count)
        problems_add(r->fields.problems, PROBLEM_WARNING, TEXTF(CUSTOM_PATCHES "/%s", entry->name),
                     "move its patches to " CUSTOM_PATCHES ", or move the subdirectory elsewhere",
                     "kpeer does not apply patches in a subdirectory, unlike kubeadm");
}

static int read_patches(struct reading *r, struct err *err)
{
    cleanup_list struct file_list patches = file_list(exec_at(r->ctx, CUSTOM_PATCHES), "*");
    int rc = 0;
    if (patches.error && files_lexists(r->ctx, CUSTOM_PATCHES))
        return err_set(err, KPEER_EINVAL, CUSTOM_PATCHES " is not a readable directory");
    for (size_t i = 0; rc == 0 && i < patches.count; i++)
        if (is_patch_file(patches.of[i].name))
            rc = read_patch(r, patches.of[i].name, err);
        else
            warn_of_subdirectory(r, &patches.of[i]);
    return rc;
}

/* ---- what kubeadm makes of them ---- */

static bool names_field(const char *text, const char *path)
{
    for (const char *at = text; path[0] && (at = strstr(at, path)) != NULL; at++)
        if ((at == text || strchr(" \"[.", at[-1])) && strchr(" \":[", at[strlen(path)]))
            return true;
    return false;
}

/* kubeadm names no line, but the field: by its path, or in older versions by the end of that. */
static const char *find_place(const struct reading *r, const char *text)
{
    const char *path, *best = NULL;
    size_t best_length = 0;
    json_t *place = text[0] ? json_object_get(r->places, text) : NULL;
    if (place)
        return json_string_value(place);
    json_object_foreach (r->places, path, place) {
        for (const char *end = path; end; end = strchr(end, '.') ? strchr(end, '.') + 1 : NULL)
            if (strlen(end) > best_length && names_field(text, end)) {
                best = json_string_value(place);
                best_length = strlen(end);
            }
    }
    return best ? best : r->source->file ? r->source->file : CUSTOM_FILE;
}

/* The place of the first value in `node` that contains `text`. */
static const char *find_value(const struct reading *r, json_t *node, const char *path, const char *text)
{
    char child[YAMLJSON_PATH_BYTES];
    const char *found = NULL;
    if (json_is_string(node) && strstr(json_string_value(node), text))
        return jpath_text_or_null(r->places, path);
    json_each_member (key, value, node) {
        snprintf(child, sizeof child, "%s%s%s", path, path[0] ? "." : "", key);
        found = found ? found : find_value(r, value, child, text);
    }
    for (size_t i = 0; !found && i < json_array_size(node); i++) {
        snprintf(child, sizeof child, "%s[%zu]", path, i);
        found = find_value(r, json_array_get(node, i), child, text);
        snprintf(child, sizeof child, "%s.%s", path, jpath_text(json_array_get(node, i), "name"));
        if (!found && strstr(jpath_text(json_array_get(node, i), "value"), text)) /* it was a map */
            found = jpath_text_or_null(r->places, child);
    }
    return found;
}

static int read_mounted(const struct reading *r, json_t *pods, struct err *err)
{
    json_auto_t *problems = json_object();
    json_t *files = yamljson_object(r->custom, "files");
    mounted_collect(r->ctx, pods, files, problems);
    json_each_member (path, reason, problems) {
        json_t *kept = json_object_get(json_object_get(r->source->current, "files"), path);
        if (kept && strcmp(json_string_value(reason), MOUNTED_MISSING) == 0)
            json_object_set(files, path, kept);
        if (json_object_get(files, path)) /* or the key file, which is written later */
            continue;
        const char *place = find_value(r, jpath_at(r->custom, "kubeadm.ClusterConfiguration"), "", path);
        err_set(err, KPEER_EINVAL, "%s: %s %s", place ? place : find_place(r, ""), path,
                json_string_value(reason));
        return err_hint(err, "the control plane needs it: put it on this host, and mount it by extraVolumes");
    }
    return 0;
}

/* Without root or kubeadm, only the fields are checked, and *pods stays NULL. */
static int find_problems(const struct reading *r, const json_t *custom, json_t **pods, json_t *problems,
                         struct err *err)
{
    bool tries = !r->source->parse_only && r->ctx->is_root && json_object_size(custom);
    needs_check_fields(r->ctx, custom, r->source->fixed.service_cidr, problems);
    int rc = tries ? tryout_generate(r->ctx, r->source, custom, pods, problems, err) : 0;
    needs_check_flags(r->ctx, custom, *pods, problems);
    return rc == KPEER_EINVAL && err->text[0] != '/' ? err_wrap(err, "%s", find_place(r, err->text)) : rc;
}

/* What a cluster runs with already does not keep it from other changes. */
static void compare_with_current(const struct reading *r)
{
    json_auto_t *known = json_array(), *pods = NULL, *changes = json_array();
    if (problems_have_error(r->fields.problems))
        (void)find_problems(r, r->source->current, &pods, known, &(struct err){0});
    problems_tolerate(r->fields.problems, known);
    running_check(r->source->current, r->custom, changes);
    if (!r->source->protects)
        problems_tolerate(changes, NULL);
    json_array_extend(r->fields.problems, changes);
}

static int report_problems(const struct reading *r, struct err *err)
{
    json_each (problem, r->fields.problems) {
        const char *path = jpath_text(problem, "path"), *hint = jpath_text(problem, "hint");
        const char *place =
            path[0] == '/' ? path : find_place(r, path[0] ? path : jpath_text(problem, "text"));
        const char *text = TEXTF("%s: %s", place, jpath_text(problem, "text"));
        if (problems_is_fatal(problem)) {
            err_set(err, KPEER_EINVAL, "%s", text);
            return err_hint(err, "%s", hint);
        }
        problems_add(r->source->warnings, PROBLEM_WARNING, path, hint, "%s", text);
    }
    return 0;
}

/* Other masters may lack the setting image_repository, which the first one has taken from the file. */
static void keep_repository(const struct reading *r)
{
    json_t *repository = json_object_get(r->fields.repeated, "imageRepository");
    if (repository && (!r->source->current || jpath_at(r->source->current, REPOSITORY)))
        json_object_set(yamljson_object(yamljson_object(r->custom, "kubeadm"), "ClusterConfiguration"),
                        "imageRepository", repository);
}

static int check_all(struct reading *r, struct err *err)
{
    json_auto_t *pods = NULL;
    const struct custom_source *s = r->source;
    json_t *key_file = json_object_get(json_object_get(s->current, "files"), ENCRYPT_FILE);
    int rc = 0;
    keep_repository(r);
    if (!s->parse_only && (s->current ? key_file != NULL : r->ctx->cfg->encrypt_secrets))
        rc = encrypt_add(r->custom, key_file, err);
    if (rc == 0)
        rc = find_problems(r, r->custom, &pods, r->fields.problems, err);
    if (rc == 0 && pods && !s->tolerant)
        rc = read_mounted(r, pods, err);
    if (rc == 0 && s->protects && !(r->is_empty && s->file)) /* naming an empty file resets */
        rc = stale_refuse(r->ctx, s, r->has_patches, r->custom, err);
    if (rc)
        return rc;
    if (s->tolerant || exec_ignores(r->ctx->cfg, "kubeadm-config", NULL))
        problems_tolerate(r->fields.problems, NULL);
    if (s->current)
        compare_with_current(r);
    return report_problems(r, err);
}

static void release_reading(struct reading *r)
{
    json_decref(r->custom);
    json_decref(r->places);
    json_decref(r->fields.problems);
    json_decref(r->fields.repeated);
}
#define cleanup_reading __attribute__((cleanup(release_reading)))

static int read_files(struct reading *r, struct err *err)
{
    const struct custom_source *s = r->source;
    const struct executor_config *cfg = r->ctx->cfg;
    r->custom = json_object();
    r->places = json_object();
    r->fields = (struct fields_source){.fixed = s->fixed,
                                       .image_repository = cfg->image_repository[0]
                                                               ? cfg->image_repository
                                                               : jpath_text(s->current, REPOSITORY),
                                       .virtual_ip = cfg->virtual_ip,
                                       .is_running = s->current != NULL,
                                       .is_creator = !s->current && (s->fixed.address || cfg->alone),
                                       .problems = json_array(),
                                       .repeated = json_object()};
    if (s->tolerant)
        r->fields.image_repository = NULL;
    else if (!s->parse_only && (s->file || files_lexists(r->ctx, CUSTOM_FILE)))
        r->fields.cri_socket = kubeadm_cri_socket(r->ctx);
    if (!r->custom || !r->places || !r->fields.problems || !r->fields.repeated)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    int rc = read_configuration(r, err);
    return rc || r->has_patches ? rc : read_patches(r, err);
}

int custom_read(struct exec_ctx *ctx, const struct custom_source *source, json_t **out, struct err *err)
{
    cleanup_reading struct reading r = {.ctx = ctx, .source = source};
    struct err why = {0};
    int rc = read_files(&r, &why);
    if (rc == 0)
        rc = check_all(&r, &why);
    if (rc == 0)
        *out = json_incref(r.custom);
    else if (err)
        *err = why;
    return rc;
}

/* Another kubeadm than the one that will create the cluster may not know the file's fields. */
struct custom_source custom_before_creation(const struct exec_ctx *ctx, const char *name,
                                            const char *installed)
{
    const struct executor_config *cfg = ctx->cfg;
    bool stays = installed[0] && wanted_fits(cfg->kubernetes_version, installed);
    const char *version = stays ? installed : cfg->kubernetes_version;
    return (struct custom_source){.fixed = {.name = name,
                                            .endpoint = "",
                                            .version = version[0] == 'v' ? version : NULL,
                                            .pod_cidr = cfg->pod_cidr[0] ? cfg->pod_cidr : NULL,
                                            .service_cidr = cfg->service_cidr[0] ? cfg->service_cidr : NULL,
                                            .has_address = original_has_address},
                                  .parse_only = !stays && !version_same_minor(version, installed)};
}

json_t *custom_export(const json_t *custom)
{
    json_t *documents = json_array();
    json_auto_t *patches = json_object();
    json_each_member (name, value, json_object_get(custom, "kubeadm")) {
        const char *versions = fields_versions(name);
        json_t *document =
            json_pack("{s:s%, s:s}", "apiVersion", versions, strcspn(versions, " "), "kind", name);
        json_object_update(document, value);
        json_array_append_new(documents, document);
    }
    json_each_member (name, value, json_object_get(custom, "patches")) {
        json_t *patch = NULL;
        (void)yamljson_load(name, json_string_value(value), json_string_length(value), &patch, NULL, NULL);
        json_object_set_new(patches, name, patch);
    }
    if (json_object_size(patches))
        json_array_append_new(documents, json_pack("{s:s, s:s, s:O}", "apiVersion", "kpeer/v1", "kind",
                                                   PATCHES_KIND, "files", patches));
    return documents;
}

uint32_t custom_digest(struct exec_ctx *ctx)
{
    cleanup_reading struct reading r = {.ctx = ctx, .source = &(struct custom_source){.parse_only = true}};
    uint32_t hash[4] = {0};
    if (read_files(&r, &(struct err){0}) != 0 ||
        (!json_object_size(r.custom) && json_object_size(r.fields.repeated))) {
        hash[0] = 2; /* it has files, but nothing in them that hosts could compare; preflight checks them */
    } else if (json_object_size(r.custom)) {
        cleanup_text char *text = json_dumps(r.custom, JSON_COMPACT | JSON_SORT_KEYS);
        if (text)
            crypto_generichash((unsigned char *)hash, sizeof hash, (unsigned char *)text, strlen(text), NULL,
                               0);
        hash[0] |= 2;
    }
    return (hash[0] & ~1U) | ctx->cfg->encrypt_secrets;
}
