#include "peer/executor/host/images/loaded/salvage.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/executor/base/shared.h"
#include "peer/executor/host/images/archive.h"
#include "peer/executor/host/images/loaded/blobs.h"
#include "peer/executor/host/images/loaded/install.h"
#include "peer/executor/host/images/loaded/layout.h"
#include "protocol/base/mem.h"

#define TEXT_MAX  ((size_t)4 << 20U)
#define QUERY_MS  10000
#define UNPACK_S  120 /* an image gets its name some time after its last blob */
#define DEPTH_MAX 3
#define VIEW      "kpeer-verify"
#define CTR(ctx, ...)                                                                                        \
    exec_output(ctx, (const char *const[]){exec_tool(ctx, TOOL_CTR), "-n", "k8s.io", __VA_ARGS__, NULL},     \
                QUERY_MS, false)

/* ---- the list: lines "NAME sha256:DIGEST SIZE [pinned]", which begin like those that members share ---- */

static bool parse_line(const char *line, char name[static REFERENCE_BYTES], struct content_item *item)
{
    char hex[CONTENT_NAME_BYTES];
    int used = 0;
    bool valid = sscanf(line, "%191s sha256:%64s%n", name, hex, &used) == 2;

    item->size = strtoull(line + used, NULL, 10);
    return valid && content_parse(hex, &item->digest);
}

/* A line of `ctr images ls`: REF TYPE DIGEST SIZE PLATFORMS LABELS. The size is 0 without the blob. */
static bool parse_row(const char *root, const char *line, char name[static REFERENCE_BYTES],
                      struct content_item *item)
{
    char hex[CONTENT_NAME_BYTES];
    struct stat st;

    if (sscanf(line, "%191s %*s sha256:%64s", name, hex) != 2 || text_after(name, "sha256:"))
        return false;
    item->size = stat(TEXTF("%s/" SALVAGE_BLOBS "/%s", root, hex), &st) ? 0 : (uint64_t)st.st_size;
    return content_parse(hex, &item->digest);
}

static time_t modified_at(const char *path)
{
    struct stat st;
    return stat(path, &st) ? 0 : st.st_mtime;
}

static bool is_list_due(const struct exec_ctx *ctx)
{
    time_t changed = modified_at(exec_at(ctx, PARTS_BLOBS));
    time_t noted = modified_at(SALVAGE_LIST(ctx));

    return changed && noted < changed + UNPACK_S && llabs(time(NULL) - noted) > UNPACK_S / 4;
}

/* A name stays while its manifest exists: containerd may have started with an empty database. */
void salvage_note(struct exec_ctx *ctx, const char *root)
{
    cleanup_free char *rows = root || is_list_due(ctx) ? CTR(ctx, "images", "ls") : NULL;
    cleanup_free char *list = rows && strstr(rows, "sha256:") ? calloc(1, TEXT_MAX) : NULL;
    cleanup_free char *old = list ? file_text(SALVAGE_LIST(ctx), TEXT_MAX) : NULL;
    char name[REFERENCE_BYTES];
    struct content_item item;

    if (!list || ctx->dry_run)
        return;
    root = root ? root : "/var/lib/containerd";
    for (struct text_lines l = {.rest = rows}; text_next_line(&l);)
        if (parse_row(root, l.line, name, &item) && item.size)
            text_append(list, TEXT_MAX, "", "\n%s sha256:%s %ju%s", name, BLOBS_NAME(&item),
                        (uintmax_t)item.size, strstr(l.line, "pinned=pinned") ? " pinned" : "");
    for (struct text_lines l = {.rest = old}; text_next_line(&l);)
        if (parse_line(l.line, name, &item) && !strstr(list, TEXTF("\n%s ", name)) &&
            (strstr(rows, BLOBS_NAME(&item)) ||
             modified_at(TEXTF("%s/" SALVAGE_BLOBS "/%s", root, BLOBS_NAME(&item)))))
            text_append(list, TEXT_MAX, "", "\n%s", l.line);
    (void)file_put_text(SALVAGE_LIST(ctx), list, S_IRUSR | S_IWUSR, NULL);
}

/* ---- an image's blobs ---- */

struct image {
    struct exec_ctx *ctx;
    const char *name, *directory;
    bool fetches;       /* replaces bad blobs */
    struct blobs blobs; /* the verified ones */
    struct image_parts parts;
};

#define BLOB(image, item) TEXTF("%s/%s", (image)->directory, BLOBS_NAME(item))

static bool take_blob(struct image *im, const struct content_item *item)
{
    const struct shared_run run = {.item = item, .count = 1, .name = &im->name};
    struct content_item found;

    if (im->blobs.count == COUNT_OF(im->blobs.item))
        return false;
    im->blobs.item[im->blobs.count++] = *item;
    if (!file_measure(BLOB(im, item), found.digest.b, &found.size, NULL) &&
        content_compare(&found.digest, &item->digest) == 0)
        return true;
    return im->fetches && !shared_get(im->ctx, &run, NULL) &&
           !shared_put(im->ctx, item, BLOB(im, item), NULL);
}

/* Takes the index, this platform's manifest and its configuration, and sets im->parts. */
static bool take_metadata(struct image *im, struct content_item item)
{
    for (int depth = 0; depth < DEPTH_MAX && take_blob(im, &item); depth++) {
        cleanup_free char *text = file_text(BLOB(im, &item), TEXT_MAX);
        struct image_manifest manifest;

        if (!text || parse_images_manifest(text, strlen(text), runtime_architecture(), &manifest, NULL))
            return !im->fetches; /* intact, but not for this host */
        if (!manifest.is_index)
            return parts_parse(text, strlen(text), &im->parts, NULL) ? !im->fetches
                                                                     : take_blob(im, im->parts.item);
        json_auto_t *index = json_loads(text, 0, NULL);
        item = blobs_item(jpath_find(json_object_get(index, "manifests"), "digest", manifest.next));
    }
    return false;
}

/* ---- importing ---- */

int salvage_keep(const char *root, struct err *err)
{
    const char *kept = TEXTF("%s/" SALVAGE_DIRECTORY "/blobs/sha256", root);
    cleanup_list struct file_list blobs = file_list(TEXTF("%s/" SALVAGE_BLOBS, root), "*");

    if (file_make_dirs(kept, S_IRWXU, err))
        return err->code;
    for (size_t i = 0; i < blobs.count; i++)
        if (link(blobs.of[i].path, TEXTF("%s/%s", kept, blobs.of[i].name)) && errno == ENOSPC)
            return err_errno(err, errno, "cannot write to %s", kept);
    return 0;
}

static int import_image(struct image *im, const char *layout, const struct content_item *top, bool pinned,
                        struct err *err)
{
    struct runtime runtime = {.ctx = im->ctx, .kind = BY_CTR};
    bool complete = take_metadata(im, *top);

    for (size_t i = 1; complete && i < im->parts.count; i++)
        complete = take_blob(im, &im->parts.item[i]);
    if (!complete)
        return err_set(err, KPEER_ENOTFOUND, "no host has all of its layers");
    json_auto_t *object = json_load_file(BLOB(im, top), 0, NULL);
    json_auto_t *entry = json_pack("{s:s, s:o}", "image", im->name, "manifest", blobs_describe(top));
    const char *type = jpath_text(object, "mediaType");
    if (!*type)
        type = json_object_get(object, "manifests") ? "application/vnd.oci.image.index.v1+json"
                                                    : LAYOUT_MANIFEST;
    json_object_set_new(json_object_get(entry, "manifest"), "mediaType", json_string(type));
    int code = install_from(&runtime, layout, entry, &im->blobs, err);
    return code || !pinned ? code : install_pin(&runtime, entry, true, err);
}

int salvage_import(struct exec_ctx *ctx, const char *root, const char *only, struct err *err)
{
    const char *layout = TEXTF("%s/" SALVAGE_DIRECTORY, root);
    cleanup_list struct file_list shared =
        file_list(TEXTF("%s/" CONTENT_CHECKED, ctx->cfg->state_dir), CONTENT_IMAGES "*");
    json_auto_t *done = json_object();
    char name[REFERENCE_BYTES];
    struct content_item top;

    for (size_t i = 0; i <= shared.count; i++) {
        cleanup_free char *list = file_text(i ? shared.of[i - 1].path : SALVAGE_LIST(ctx), TEXT_MAX);
        for (struct text_lines l = {.rest = list}; text_next_line(&l);) {
            struct image im = {ctx, name, TEXTF("%s/blobs/sha256", layout), .fetches = true};
            if (!parse_line(l.line, name, &top) || json_object_get(done, name) ||
                (only && !reference_same(only, name)))
                continue;
            int code = import_image(&im, layout, &top, strstr(l.line, " pinned"), err);
            if (code == 0)
                json_object_set_new(done, name, json_true());
            else if (code == KPEER_ENOTFOUND || code == KPEER_EIO)
                exec_say(ctx, "images", -1, "%s has to be pulled again: %s", name, err->text);
            else
                return code;
        }
    }
    *err = (struct err){0};
    return exec_pause(ctx, 0, err) || exec_sync(ctx, err) ? err->code : file_remove_tree(layout, true, err);
}

/* ---- verifying ---- */

static json_int_t count_path(json_t *counts, const char *path, int change)
{
    path += text_after(path, "./") ? 2 : strspn(path, "/");
    json_int_t count = jpath_number(counts, path) + change;
    json_object_set_new_nocheck(counts, path, json_integer(count));
    return count;
}

/* A layer may have a path twice, and the later entry wins. So a file is damaged only if no entry matches. */
static bool has_unmatched_file(struct exec_ctx *ctx, const char *path, const char *differences)
{
    const char *const argv[] = {"", "--list", ARCHIVE_TAR_OPTION(path), "-f", path, NULL};
    cleanup_result struct spawn_result res = {0};
    json_auto_t *counts = json_object();

    if (strstr(differences, ": Contents differ") || strstr(differences, ": Size differs"))
        (void)exec_ask(ctx, TOOL_TAR, argv, 0, &res, NULL);
    for (struct text_lines l = {.rest = res.out}; text_next_line(&l);)
        count_path(counts, l.line, 1);
    for (struct text_lines l = {.rest = differences}; text_next_line(&l);) {
        const char *end = strrchr(l.line, ':');
        if (end && (text_after(end, ": Contents differ") || text_after(end, ": Size differs")) &&
            count_path(counts, TEXTF("%.*s", (int)(end - l.line), l.line), -1) <= 0)
            return true;
    }
    return false;
}

/* Owners and times may differ, and whiteouts are unpacked under other names. */
static bool layer_differs(struct image *im, const struct content_item *layer, const char *directory)
{
    const char *path = BLOB(im, layer);
    const char *const argv[] = {"",   "--compare", ARCHIVE_TAR_OPTION(path), "-f", path,
                                "-C", directory,   "--exclude=.wh.*",        NULL};
    cleanup_result struct spawn_result res = {0};

    if (access(directory, F_OK))
        return true;
    if (!take_blob(im, layer) || exec_ask(im->ctx, TOOL_TAR, argv, 0, &res, NULL) != KPEER_EIO || !res.out)
        return false;
    return has_unmatched_file(im->ctx, path, res.out) || strstr(res.errout, "Cannot stat: No such file") ||
           strstr(res.errout, "Cannot readlink: No such file");
}

/* containerd refuses a view of an image whose top layer has lost its directory. */
static bool lacks_top_layer(struct exec_ctx *ctx, const char *chain)
{
    const char *const argv[] = {"", "-n", "k8s.io", "snapshots", "view", VIEW, chain, NULL};
    cleanup_result struct spawn_result res = {0};
    int code = exec_ask(ctx, TOOL_CTR, argv, QUERY_MS, &res, NULL);

    free(CTR(ctx, "snapshots", "rm", VIEW));
    return code == KPEER_EIO && res.errout && strstr(res.errout, "failed to stat parent");
}

/* The mount command of a temporary view names the layers' directories, the top one first. */
static bool unpacked_differs(struct image *im, const char *root)
{
    json_auto_t *config = json_load_file(BLOB(im, im->parts.item), 0, NULL);
    const json_t *layers = jpath_at(config, "rootfs.diff_ids");
    char chain[STEP_HASH_BYTES] = "";
    char word[PATH_MAX];

    mem_copy_text(chain, sizeof chain, jpath_text(layers, "0"));
    for (size_t i = 1; i < json_array_size(layers); i++) {
        const char *pair = TEXTF("%s %s", chain, YAMLJSON_SHOW(json_array_get(layers, i)));
        parse_images_hash(pair, strlen(pair), chain);
    }
    cleanup_free char *command = CTR(im->ctx, "snapshots", "view", "--target", "/mnt", VIEW, chain);
    free(CTR(im->ctx, "snapshots", "rm", VIEW));
    if (!command)
        return lacks_top_layer(im->ctx, chain);
    size_t left = im->parts.count;
    for (const char *at = command; at && left > 1 && text_next_word(&at, " ,:=\n", word, sizeof word);)
        if (text_after(word, root) && layer_differs(im, &im->parts.item[--left], word))
            return true;
    return false;
}

enum salvage_verdict salvage_verify(struct exec_ctx *ctx, const char *root, const char *name)
{
    cleanup_free char *rows = CTR(ctx, "images", "ls");
    struct image im = {ctx, name, TEXTF("%s/" SALVAGE_BLOBS, root), .fetches = false};
    const char *digest = strchr(name, '@');
    char listed[REFERENCE_BYTES];
    struct content_item top;

    for (struct text_lines l = {.rest = rows}; text_next_line(&l);)
        if (parse_row(root, l.line, listed, &top) &&
            (digest ? !!strstr(l.line, digest + 1) : reference_same(listed, name)))
            return !take_metadata(&im, top) || unpacked_differs(&im, root) ? SALVAGE_DAMAGED : SALVAGE_SOUND;
    return rows ? SALVAGE_MISSING : SALVAGE_SOUND;
}
