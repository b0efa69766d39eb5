#include "peer/executor/host/containerd/cluster_registries.h"

#include <limits.h>
#include <sodium.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/host/containerd/registries_secret.h"
#include "protocol/base/mem.h"
#include "protocol/check/probe.h"

#define HOST_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789.:-"
#define UPPERCASE       "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define GRANT_S         20

/* ---- this host's copy: {entries, published, pending, settings} ---- */

#define COPY_FILE(ctx) TEXTF("%s/executor/registries.json", (ctx)->cfg->state_dir)

static int name_ca(const struct exec_ctx *ctx, size_t index, char out[static REGISTRY_TEXT_BYTES],
                   struct err *err)
{
    const char *path = TEXTF("%s/executor/registry-%zu.pem", ctx->cfg->state_dir, index);
    return mem_copy_text(out, REGISTRY_TEXT_BYTES, path) ? err_set(err, KPEER_ELIMIT, "state_dir is too long")
                                                         : 0;
}

bool cluster_registries_has_copy(const struct exec_ctx *ctx)
{
    return access(COPY_FILE(ctx), F_OK) == 0;
}

/* Of the entries that come from the cluster's settings; 0: there are none. */
static json_int_t digest_settings(const struct executor_config *cfg)
{
    uint8_t hash[crypto_generichash_BYTES_MIN];
    size_t count = cfg->registry_count - cfg->own_registry_count;

    crypto_generichash(hash, sizeof hash, (const uint8_t *)(cfg->registries + cfg->own_registry_count),
                       count * sizeof cfg->registries[0], NULL, 0);
    return count ? (json_int_t)mem_get_be(hash, sizeof(uint32_t)) + 1 : 0;
}

static json_t *load_copy(const struct exec_ctx *ctx)
{
    json_t *copy = json_load_file(COPY_FILE(ctx), 0, NULL);
    return copy ? copy : json_pack("{s:{}, s:{}}", "entries", "published");
}

/* `text` NULL removes the file. */
static int write_private(struct exec_ctx *ctx, const char *path, const char *text, struct err *err)
{
    return text ? journal_replace_file(ctx->journal, path, text, strlen(text), S_IRUSR | S_IWUSR, err)
                : journal_remove_file(ctx->journal, path, err);
}

static int store_copy(struct exec_ctx *ctx, json_t *entries, json_t *published, bool pending, struct err *err)
{
    json_auto_t *copy = json_pack("{s:O, s:O, s:b, s:I}", "entries", entries, "published", published,
                                  "pending", pending, "settings", digest_settings(ctx->cfg));
    cleanup_text char *text = json_dumps(copy, JSON_COMPACT);

    if (!text)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    bool is_needed =
        pending || json_object_size(entries) || json_object_size(published) || digest_settings(ctx->cfg);
    return write_private(ctx, COPY_FILE(ctx), is_needed ? text : NULL, err);
}

/* The file of a CA is named after the place of its entry. */
static int store_cas(struct exec_ctx *ctx, json_t *entries, struct err *err)
{
    void *at = json_object_iter(entries);
    char path[REGISTRY_TEXT_BYTES];
    int code = 0;

    for (size_t i = 0; i < REGISTRIES_MAX && code == 0; i++, at = json_object_iter_next(entries, at)) {
        if (name_ca(ctx, i, path, err))
            return KPEER_ELIMIT;
        code = write_private(ctx, path, jpath_text_or_null(json_object_iter_value(at), "ca"), err);
    }
    return code;
}

/* ---- from the setting to JSON, and back ---- */

static int export_entry(const struct registry_entry *entry, const char *name, json_t *all, struct err *err)
{
    cleanup_text char *auth = NULL;
    cleanup_free char *ca = NULL;
    int code = entry->ca[0] ? registry_read_ca(entry, &ca, err) : 0;

    if (code == 0 && entry->credentials_file[0])
        code = registry_read_credentials(entry, &auth, err);
    if (code)
        return code;
    json_t *mirrors = json_array();
    for (size_t i = 0; i < entry->mirror_count; i++)
        json_array_append_new(mirrors, json_string(entry->mirrors[i]));
    json_t *value = json_pack("{s:s, s:o, s:s*, s:s*, s:b, s:b}", "from", name, "mirrors", mirrors, "ca", ca,
                              "auth", auth, "insecure", entry->insecure, "skip_verify", entry->skip_verify);
    return json_object_set_new(all, entry->host, value) ? err_set(err, KPEER_ENOMEM, "out of memory") : 0;
}

static bool consists_of(const char *text, const char *characters)
{
    return text && text[0] && text[0] != '.' && !text[strspn(text, characters)];
}

/* The Secret can be edited by hand, and its texts become paths and TOML. */
static int import_entry(const char *host, const json_t *value, struct registry_entry *entry, struct err *err)
{
    const json_t *mirrors = json_object_get(value, "mirrors");
    const char *auth = jpath_text(value, "auth");

    *entry = (struct registry_entry){.mirror_count = json_array_size(mirrors),
                                     .insecure = jpath_flag(value, "insecure"),
                                     .skip_verify = jpath_flag(value, "skip_verify")};
    bool is_valid = (consists_of(host, HOST_CHARACTERS) || strcmp(host, REGISTRY_ANY) == 0) &&
                    mem_copy_text(entry->host, sizeof entry->host, host) == 0 &&
                    (!auth[0] || consists_of(auth, HOST_CHARACTERS UPPERCASE "+/=")) &&
                    entry->mirror_count <= REGISTRY_MIRRORS_MAX;
    for (size_t i = 0; is_valid && i < entry->mirror_count; i++) {
        const char *url = json_string_value(json_array_get(mirrors, i));

        is_valid = consists_of(url, HOST_CHARACTERS UPPERCASE "/_") &&
                   mem_copy_text(entry->mirrors[i], sizeof entry->mirrors[i], url) == 0;
    }
    return is_valid ? 0 : err_set(err, KPEER_EINVAL, "the Secret " REGISTRIES_SECRET " has an invalid entry");
}

static bool has_registry(const struct registries *r, const char *host)
{
    for (size_t i = 0; i < r->count; i++)
        if (strcmp(r->entries[i].host, host) == 0)
            return true;
    return false;
}

int cluster_registries_append(const struct exec_ctx *ctx, struct registries *r,
                              struct registry_entry entries[static REGISTRIES_ALL_MAX], struct err *err)
{
    json_auto_t *copy = load_copy(ctx);
    json_t *shared = json_object_get(copy, "entries");
    void *at = json_object_iter(shared);

    for (size_t i = 0; at && i < REGISTRIES_MAX; i++, at = json_object_iter_next(shared, at)) {
        const json_t *value = json_object_iter_value(at);
        const char *auth = jpath_text(value, "auth");

        if (has_registry(r, json_object_iter_key(at)))
            continue;
        if (import_entry(json_object_iter_key(at), value, &entries[r->count], err))
            return KPEER_EINVAL;
        if (json_is_string(json_object_get(value, "ca")) && name_ca(ctx, i, entries[r->count].ca, err))
            return KPEER_ELIMIT;
        r->credentials[r->count] = auth[0] ? strdup(auth) : NULL;
        if (auth[0] && !r->credentials[r->count])
            return err_set(err, KPEER_ENOMEM, "out of memory");
        r->count++;
    }
    for (size_t i = ctx->cfg->own_registry_count; i < ctx->cfg->registry_count; i++)
        if (!has_registry(r, ctx->cfg->registries[i].host))
            entries[r->count++] = ctx->cfg->registries[i];
    return 0;
}

/* ---- what the cluster is to have ---- */

void cluster_registries_merge(json_t *shared, const char *name, json_t *own, json_t *published)
{
    json_each_key (host, published)
        if (!json_object_get(own, host) && jpath_is(json_object_get(shared, host), "from", name))
            json_object_del(shared, host);
    json_each_member (host, value, own) {
        const json_t *present = json_object_get(shared, host);

        /* After a restore, its own entry may be an older one. */
        if (!present || jpath_is(present, "from", name) ||
            !json_equal(value, json_object_get(published, host)))
            json_object_set(shared, host, value);
    }
}

struct view {
    json_t *copy;   /* of this host */
    json_t *own;    /* its setting, on a master */
    json_t *shared; /* the Secret's content */
    json_t *wanted; /* the same, with the changes of `own` */
};

static void release_view(struct view *v)
{
    json_decref(v->copy);
    json_decref(v->own);
    json_decref(v->shared);
    json_decref(v->wanted);
}

static int check_entries(json_t *entries, struct err *err)
{
    struct registry_entry entry;

    if (json_object_size(entries) > REGISTRIES_MAX ||
        json_dumpb(entries, NULL, 0, JSON_COMPACT) > REGISTRIES_SECRET_MAX_BYTES) {
        err_set(err, KPEER_ELIMIT, "the masters share more than %d registries or %zu bytes", REGISTRIES_MAX,
                REGISTRIES_SECRET_MAX_BYTES);
        return err_hint(err, "remove some from the setting, or use smaller CA files");
    }
    json_each_member (host, value, entries)
        if (import_entry(host, value, &entry, err))
            return KPEER_EINVAL;
    return 0;
}

static int read_view(struct exec_ctx *ctx, const char *name, struct view *v, struct err *err)
{
    bool is_master = files_exists(ctx, KUBE_ADMIN);
    int code = registries_secret_read(ctx, &v->shared, err);

    if (code == 0)
        code = check_entries(v->shared, err);
    if (code == KPEER_EREFUSED)
        err_hint(err, "the master's agent grants that: `sudo kpeer why`");
    else if (code && code != KPEER_EIO)
        err_hint(err,
                 "`sudo kpeer config unset registries`; then set it again, unless a master's file has it");
    v->copy = load_copy(ctx);
    v->own = json_object();
    v->wanted = json_copy(v->shared);
    for (size_t i = 0; is_master && i < ctx->cfg->own_registry_count && code == 0; i++)
        code = export_entry(&ctx->cfg->registries[i], name, v->own, err);
    if (code == 0 && is_master)
        cluster_registries_merge(v->wanted, name, v->own, json_object_get(v->copy, "published"));
    return code ? code : check_entries(v->wanted, err);
}

static bool is_current(const struct exec_ctx *ctx, const struct view *v)
{
    return jpath_number(v->copy, "settings") == digest_settings(ctx->cfg) &&
           json_equal(v->wanted, v->shared) && json_equal(v->wanted, json_object_get(v->copy, "entries")) &&
           json_equal(v->own, json_object_get(v->copy, "published")) && !jpath_flag(v->copy, "pending");
}

/* ---- the steps ---- */

int cluster_registries_replace(struct exec_ctx *ctx, struct err *err)
{
    json_auto_t *entries = json_object(), *before = NULL;
    int code = ctx->cfg->own_registry_count ? registries_secret_read(ctx, &before, err) : 0;

    code = code == KPEER_EIO ? code : 0; /* a damaged Secret is replaced */
    for (size_t i = 0; i < ctx->cfg->own_registry_count && code == 0; i++) {
        const char *host = ctx->cfg->registries[i].host;

        code = export_entry(&ctx->cfg->registries[i], "", entries, err);
        json_object_update_missing(json_object_get(entries, host), json_object_get(before, host));
    }
    if (code == 0)
        code = check_entries(entries, err);
    return code || ctx->cfg->staging->dry_run ? code : registries_secret_write(ctx, entries, err);
}

void cluster_registries_compare(struct exec_ctx *ctx, const char *name, struct step_result *result)
{
    __attribute__((cleanup(release_view))) struct view v = {0};
    const struct probe *probe = &probes[PROBE_REGISTRIES];
    struct err why = {0};

    if (result->finding_count == STEP_FINDINGS_MAX)
        return;
    int code = read_view(ctx, name, &v, &why);
    if (code ? !v.shared && code == KPEER_EIO : is_current(ctx, &v)) /* another probe checks the API server */
        return;
    struct finding *f = &result->findings[result->finding_count++];
    f->level = FINDING_WARN;
    mem_copy_text(f->check, sizeof f->check, probe->check);
    mem_clip_words(f->detail, sizeof f->detail,
                   code                             ? why.text
                   : json_equal(v.wanted, v.shared) ? "containerd does not have the cluster's registries"
                                                    : "the setting registries has not reached the cluster");
    mem_clip_words(f->next, sizeof f->next, code && why.hint[0] ? why.hint : probe->next);
}

int cluster_registries_update(struct exec_ctx *ctx, const char *name,
                              int (*configure_containerd)(struct exec_ctx *ctx, struct err *err),
                              struct err *err)
{
    __attribute__((cleanup(release_view))) struct view v = {0};

    struct waiting wait = waiting_begin(GRANT_S);
    json_auto_t *readable = NULL;
    while (registries_secret_read(ctx, &readable, NULL) == KPEER_EREFUSED)
        if (waiting_pause(ctx, &wait, NULL, "the master has not granted access to the registries yet"))
            break;
    int code = read_view(ctx, name, &v, err);
    if (code == 0 && !json_equal(v.wanted, v.shared)) {
        exec_say(ctx, "registries", -1, "sharing the setting registries with all hosts");
        code = registries_secret_write(ctx, v.wanted, err);
    }
    if (code == 0)
        code = store_copy(ctx, v.wanted, v.own, true, err);
    if (code == 0)
        code = store_cas(ctx, v.wanted, err);
    if (code == 0)
        code = configure_containerd(ctx, err);
    return code ? code : store_copy(ctx, v.wanted, v.own, false, err);
}
