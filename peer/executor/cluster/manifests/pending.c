/* Stores the manifests that this host has to apply: {since, flags, objects}. */
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/base/files.h"
#include "peer/executor/cluster/manifests/manifests.h"

static json_t *list_sources(const struct exec_ctx *ctx)
{
    const char *bundled = TEXTF("%s/" EXECUTOR_BUNDLE "/manifests", ctx->cfg->state_dir);
    json_t *sources = json_array();

    for (size_t i = 0; i < ctx->cfg->manifest_count; i++)
        json_array_append_new(sources, json_string(ctx->cfg->manifests[i]));
    if (!ctx->cfg->manifest_count && access(bundled, F_OK) == 0)
        json_array_append_new(sources, json_string(bundled));
    return sources;
}

static int store_pending(struct exec_ctx *ctx, const json_t *before, json_t *flags, json_t *objects,
                         struct err *err)
{
    json_int_t since = before ? jpath_number(before, "since") : time(NULL);
    json_auto_t *pending = json_pack("{s:I, s:O*, s:O}", "since", since, "flags", flags, "objects", objects);
    cleanup_text char *text = json_dumps(pending, JSON_COMPACT);

    if (!text)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    return file_make_parents(MANIFESTS_PENDING(ctx), err)
               ? err->code
               : file_write(MANIFESTS_PENDING(ctx), text, strlen(text),
                            &(struct file_look){.mode = 0600, .uid = (uid_t)-1, .gid = (gid_t)-1}, err);
}

static void report_checked(struct exec_ctx *ctx, const json_t *objects)
{
    size_t count = 0;

    json_each (object, objects) {
        const char *source = jpath_text(object, "source");

        count += !*source;
        if (*source)
            exec_say(ctx, "manifests", -1, "warning: cannot check %s until %s is installed", source,
                     *source == '/' ? "kubectl" : "curl");
    }
    if (count)
        exec_say(ctx, "manifests", -1,
                 "read %zu object%s from the manifests; the API server will validate the fields", count,
                 count == 1 ? "" : "s");
}

int manifests_stage(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                    struct err *err)
{
    bool is_typed = ctx->cfg->staging && ctx->cfg->staging->force;
    bool validates = ctx->cfg->staging && ctx->cfg->staging->validates;
    bool has_cluster = access(TEXTF("%s/agent/cluster", ctx->cfg->state_dir), F_OK) == 0 ||
                       access(FILES_STATE(ctx, "adopted"), F_OK) == 0;

    (void)step;
    result->manifests = !ctx->dry_run && access(MANIFESTS_PENDING(ctx), F_OK) == 0;
    if (has_cluster && !result->manifests && is_typed && !validates &&
        strcmp(ctx->cfg->manifests[0], "none") != 0)
        exec_say(ctx, "manifests", -1, "warning: " EXECUTOR_USE_KUBECTL);
    if (validates && has_cluster && !is_typed && access(MANIFESTS_PENDING(ctx), F_OK) != 0) {
        exec_say(ctx, "manifests", -1, "the manifests were not checked: they are only for a new cluster");
        return 0;
    }
    if (result->manifests ? !ctx->cfg->staging : has_cluster && !validates)
        return 0;
    json_auto_t *before = json_load_file(MANIFESTS_PENDING(ctx), JSON_ALLOW_NUL, NULL);
    json_auto_t *configured = list_sources(ctx), *objects = json_array();
    json_t *flags = is_typed ? configured : json_object_get(before, "flags");
    struct manifests_usage used = {0};
    const char *source = NULL;
    int code = 0;

    ctx->other_network |= before && (has_cluster || !is_typed); /* An earlier `up` may have had --cni none. */
    for (size_t i = 0; !code && (source = json_string_value(json_array_get(flags ? flags : configured, i)));
         i++) {
        if (!is_typed && flags && *source == '/' && access(source, F_OK) != 0) {
            exec_say(ctx, "manifests", -1, "warning: %s is gone: using kpeer's copy of all manifests",
                     source);
            return 0;
        }
        code = manifests_read(ctx, source, true, &used, objects, err);
    }
    if (code == KPEER_ECANCELED)
        return code;
    if (code || manifests_check(ctx, objects, err)) {
        if (!err->hint[0])
            err_hint(err, "correct that, or continue without manifests: `sudo kpeer up --manifests none`");
        return err_wrap(err, "manifests");
    }
    if (before && access(MANIFESTS_PENDING(ctx), F_OK) != 0) /* The agent has finished meanwhile. */
        return 0;
    report_checked(ctx, objects);
    result->manifests |= !ctx->dry_run && json_array_size(configured);
    return result->manifests ? store_pending(ctx, before, flags, objects, err) : 0;
}
