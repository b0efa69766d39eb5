/* Puts the user's manifests into a bundle, and lists the images of their pod templates. */
#include <errno.h>

#include "peer/base/file.h"
#include "peer/executor/base/files.h"
#include "peer/executor/cluster/bundle/bundle.h"
#include "peer/executor/cluster/manifests/manifests.h"

/* Hosts know loaded images only by tag, so a digest becomes part of the tag, in `text` too. */
static void add_image(const json_t *container, char *text, json_t *images, json_t *warnings)
{
    const char *image = jpath_text(container, "image"), *policy = jpath_text(container, "imagePullPolicy");
    char *name = TEXTF("%s", image), *digest = strstr(name, "@sha256:");
    const char *tag = strpbrk(basename(name), ":@");

    if (!*image)
        return;
    if (*policy ? strcmp(policy, "Always") == 0 : !tag || strcmp(tag, ":latest") == 0)
        json_array_append_new(warnings,
                              json_sprintf("%s needs imagePullPolicy: IfNotPresent to run offline", image));
    if (digest) {
        *strchr(digest, ':') = '-';
        *digest = tag == digest ? ':' : '-';
        for (char *at = text; (at = strstr(at, image)) != NULL;)
            at = mempcpy(at, name, strlen(name));
    }
    json_object_set_new(images, name, json_string(image));
}

int bundle_add_manifests(struct exec_ctx *ctx, json_t *manifest, json_t *images, struct err *err)
{
    const char *path = TEXTF("%s/manifests/manifests.yaml", ctx->cfg->state_dir);
    json_auto_t *objects = json_array();
    const json_t *object = NULL, *container = NULL;
    struct manifests_usage used = {0};

    for (size_t i = 0; i < ctx->cfg->manifest_count; i++)
        if (manifests_read(ctx, ctx->cfg->manifests[i], !manifest, &used, objects, err))
            return err->code;
    if (!manifest || !json_array_size(objects))
        return 0;
    FILE *f =
        file_make_dirs(TEXTF("%s/manifests", ctx->cfg->state_dir), 0700, NULL) ? NULL : fopen(path, "we");
    bool is_written = f != NULL;
    for (size_t i = 0; is_written && (object = json_array_get(objects, i)); i++) {
        cleanup_text char *text = strdup(jpath_text(object, "text"));

        for (size_t k = 0; text && (container = json_array_get(json_object_get(object, "containers"), k));
             k++)
            add_image(container, text, images, json_object_get(manifest, "warnings"));
        is_written = text && fprintf(f, MANIFESTS_DOCUMENT(text)) > 0;
    }
    json_object_set_new(manifest, "format", json_integer(BUNDLE_WITH_MANIFESTS));
    return f && fclose(f) == 0 && is_written ? 0 : err_errno(err, errno, "cannot write %s", path);
}
