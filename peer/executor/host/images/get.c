#include "peer/executor/host/images/get.h"

#include <string.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/base/shared.h"
#include "peer/executor/host/images/archive.h"
#include "peer/executor/host/images/elsewhere.h"
#include "peer/executor/host/images/group.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define DIGESTS_MAX (256 * 1024)

const char *get_word(enum get_how how)
{
    static const char *const words[] = {
        [GET_MISSING] = "missing",   [GET_HERE] = "here",     [GET_NAMED] = "named",
        [GET_IMPORTED] = "imported", [GET_PULLED] = "pulled", [GET_FAILED] = "failed",
        [GET_DEFERRED] = "deferred",
    };
    return words[how];
}

int get_digests(const char *path, struct image_rows *rows, struct err *err)
{
    cleanup_free char *text = NULL;
    size_t n = 0;
    memset(rows, 0, sizeof *rows);
    if (!path[0])
        return 0;
    int rc = file_read(path, DIGESTS_MAX, &text, &n, err);
    if (rc == 0)
        rc = parse_images_digests(text, n, rows, err);
    if (rc == 0)
        return 0;
    err_wrap(err, "the file of digests %s", path);
    return err_hint(err, "a line is an image and its digest: registry.k8s.io/pause:3.9 sha256:…");
}

static void mark_here(struct get *get, struct get_image *image, const struct image_rows *rows)
{
    struct err err = {0};
    const struct image_row *row = image_rows_find(rows, image->need->name);
    if (!row)
        return;
    if (get_judge(get, get->runtime, image->need->name, row, &err) == 0) {
        image->how = GET_HERE;
        return;
    }
    image->wrong = err.code == KPEER_EAUTH;
    if (image->wrong)
        exec_say(get->ctx, "images", -1, "%s is here but %s", image->need->name, err.text);
}

/* An image that is here under the name of one of its sources only needs its own name. */
static void name_from_here(struct get *get, struct get_image *image, const struct image_rows *rows,
                           enum get_how how)
{
    struct reference_sources sources;
    reference_sources(image->need->name, get->ctx->cfg->images.mirror, &sources);
    for (size_t i = 0; i < sources.count && image->how == GET_MISSING; i++) {
        const struct image_row *row = image_rows_find(rows, sources.names[i]);
        if (!row || strcmp(row->name, image->need->name) == 0 ||
            get_judge(get, get->runtime, image->need->name, row, NULL) != 0 ||
            runtime_name(get->runtime, row->name, image->need->name, NULL) != 0)
            continue;
        image->how = how;
        mem_copy_text(image->source, sizeof image->source, row->name);
        exec_say(get->ctx, "images", -1, "%s was here as %s", image->need->name, row->name);
    }
}

/* A run that was cut short leaves names of the mirror's to images that have their own by now. */
static void drop_staged(struct get *get, const struct get_image *image, const struct image_rows *rows)
{
    const char *mirror = get->ctx->cfg->images.mirror;
    size_t n = strlen(mirror);
    struct reference_sources sources;
    if (n == 0 || image->how == GET_MISSING || get->ctx->dry_run)
        return;
    reference_sources(image->need->name, mirror, &sources);
    for (size_t i = 0; i < sources.count; i++) {
        const char *name = sources.names[i];
        if (strncmp(name, mirror, n) == 0 && name[n] == '/' && strcmp(name, image->need->name) != 0 &&
            image_rows_find(rows, name))
            runtime_remove(get->runtime, name, NULL);
    }
}

static int look_for_images(struct get *get, enum get_how how, struct err *err)
{
    cleanup_rows struct image_rows rows = {0};
    int rc = runtime_look(get->runtime, NULL, &rows, err);
    for (size_t i = 0; rc == 0 && i < get->count; i++) {
        struct get_image *image = &get->image[i];
        if (image->how != GET_MISSING)
            continue;
        mark_here(get, image, &rows);
        if (image->how == GET_HERE)
            image->how = how == GET_IMPORTED ? GET_IMPORTED : GET_HERE;
        else if (runtime_can_name(get->runtime) && !get->ctx->dry_run)
            name_from_here(get, image, &rows, how);
        drop_staged(get, image, &rows);
    }
    return rc;
}

/* Whether the archive has an image, under any of its names, that is missing. */
static bool is_useful(const struct get *get, const struct archive_entries *entries)
{
    for (size_t i = 0; i < get->count; i++) {
        struct reference_sources sources;
        if (get->image[i].how != GET_MISSING)
            continue;
        reference_sources(get->image[i].need->name, get->ctx->cfg->images.mirror, &sources);
        for (size_t k = 0; k < sources.count; k++)
            for (size_t e = 0; e < entries->count; e++)
                if (strcmp(entries->entry[e].name, sources.names[k]) == 0)
                    return true;
    }
    return false;
}

static int import_one(struct get *get, const char *path, struct err *err)
{
    struct archive_entries entries;
    int rc = archive_list(get->ctx, path, &entries, err);
    if (rc != 0 || !is_useful(get, &entries))
        return rc;
    exec_say(get->ctx, "images", -1, "taking in %s", path);
    rc = runtime_import(get->runtime, path, err);
    if (rc == 0)
        rc = exec_sync(get->ctx, err);
    if (rc != 0)
        return err_wrap(err, "the archive %s", path);
    return get->ctx->dry_run ? 0 : look_for_images(get, GET_IMPORTED, err);
}

/* A worker has no use for the control plane's images that its archives lack. An optional image, which is the
 * last in the list, is only fetched along with others: a site that has all others may be offline. */
static void leave_out(struct get *get)
{
    size_t kept = 0, missing = 0;
    for (size_t i = 0; i < get->count; i++) {
        const struct get_image image = get->image[i];
        bool get_is_wanted =
            (!get->worker || image.need->worker) && (missing || !get_can_skip(get, image.need));
        if (get_is_wanted || image.how != GET_MISSING)
            get->image[kept++] = image;
        get->has_left_out |= get->worker && !image.need->worker && image.how == GET_MISSING;
        missing += get_is_wanted && image.how == GET_MISSING;
    }
    get->count = kept;
}

/* The folder is on another host; a registry may have what is missing then. */
static int import_elsewhere(struct get *get, struct err *err)
{
    struct err own = {0};
    exec_say(get->ctx, "images", -1, "%s is not here: asking the other members for its images",
             get->ctx->cfg->images.archives);
    int rc = elsewhere_take(get, &own);
    if (rc == KPEER_ECANCELED || rc == KPEER_ETIMEOUT)
        return err_set(err, rc, "%s", own.text);
    if (rc != 0)
        exec_say(get->ctx, "images", -1, "%s", own.text);
    return look_for_images(get, GET_IMPORTED, err);
}

/* What an archive does not give, a registry may: a bad one is told and passed over. */
static int import_all(struct get *get, struct err *err)
{
    const char *folder = get->ctx->cfg->images.archives;
    cleanup_list struct file_list archives = {0};
    if (!folder[0] || !runtime_can_name(get->runtime))
        return 0;
    int rc = archives_list(folder, &archives, err);
    if (shared_is_on(get->ctx) && (rc == KPEER_ENOTFOUND || (rc == 0 && archives.count == 0))) {
        leave_out(get);
        return get_missing(get) > 0 ? import_elsewhere(get, err) : 0;
    }
    if (rc != 0) {
        err_wrap(err, "images.archives");
        return err_hint(err, "create the directory, or remove images.archives from the configuration");
    }
    for (size_t i = 0; rc == 0 && i < archives.count && get_missing(get) > 0; i++) {
        struct err own = {0};
        int one = import_one(get, archives.of[i].path, &own);
        if (one == KPEER_ECANCELED || one == KPEER_ENOMEM) {
            rc = one;
            if (err)
                *err = own;
        } else if (one != 0) {
            exec_say(get->ctx, "images", -1, "%s", own.text);
        }
    }
    return rc;
}

/* In China, registry.k8s.io responds but its backends do not, so the check of the sources passes. Unlike
 * images.mirror, the named mirror also serves the images of applications. */
static void suggest_mirror(const struct exec_ctx *ctx, const char *cause, struct err *err)
{
    const struct executor_config *cfg = ctx->cfg;

    if (!cfg->other_mirror.name || cfg->images.mirror[0] || cfg->image_repository[0] || cfg->bundled ||
        !parse_images_is_unreachable(cause))
        return;
    err_hint(err,
             "check the connection to the registry, or set images.mirror; " HINT_SET_PROXY HINT_THEN_FIX
             "; in China, if you trust %s: `sudo kpeer %s%s`",
             cfg->other_mirror.trusts,
             files_exists(ctx, KUBE_KUBELET) && ctx->kind != STEP_PREPARE_REST ? "config set mirror="
                                                                               : "up --mirror ",
             HINT_WORD(cfg->other_mirror.name));
}

/* The first failure in full, the other images by name. */
static int sum_up(const struct get *get, struct err *err)
{
    const struct get_image *first = NULL;
    char others[200] = "";
    size_t failed = 0;
    for (size_t i = 0; i < get->count; i++) {
        const struct get_image *image = &get->image[i];
        if (image->how != GET_FAILED || get_can_skip(get, image->need))
            continue;
        failed++;
        if (first)
            text_append(others, sizeof others, ", ", "%s", image->need->name);
        first = first ? first : image;
    }
    if (!first)
        return 0;
    err_set(err, first->err.code, "%zu of %zu images could not be fetched: %s %s%s%s", failed, get->count,
            first->need->name, first->err.text, others[0] ? "; nor " : "", others);
    err_hint(err, "%s", first->err.hint[0] ? first->err.hint : parse_images_hint(first->err.text));
    suggest_mirror(get->ctx, first->err.text, err);
    return first->err.code;
}

int get_begin(struct get *get, const struct need *need, struct err *err)
{
    get->count = need->count;
    for (size_t i = 0; i < need->count; i++)
        get->image[i] = (struct get_image){.need = &need->image[i]};
    return look_for_images(get, GET_NAMED, err);
}

int get_finish(struct get *get, struct err *err)
{
    int rc = get_missing(get) > 0 ? import_all(get, err) : 0;
    if (rc != 0)
        return rc;
    leave_out(get);
    if (get_missing(get) > 0)
        rc = group_take(get, err);
    if (rc != 0)
        return rc;
    get_pull_all(get);
    group_offer(get);
    return sum_up(get, err);
}
