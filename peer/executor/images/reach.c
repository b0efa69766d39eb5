/* Checks the registries that Alibaba Cloud's mirror does not replace, before a runtime is installed. */
#include <stdlib.h>

#include "peer/base/file.h"
#include "peer/base/reference.h"
#include "peer/base/text.h"
#include "peer/executor/images/images.h"
#include "peer/executor/network/cni.h"
#include "protocol/base/mem.h"

#define PROBE_MS     15000
#define HUB          "registry-1.docker.io"
#define FLANNEL_HINT "set flannel.images in kpeer.yaml to a mirror, such as ghcr.m.daocloud.io/flannel-io"

static bool has_mirror(const struct executor_config *cfg, const char *registry)
{
    for (size_t i = 0; i < cfg->registry_count; i++)
        if (strcmp(cfg->registries[i].host, registry) == 0 || strcmp(cfg->registries[i].host, "*") == 0)
            return true;
    return false;
}

/* apt's helper uses the host's resolver and proxy. Any response counts, even an untrusted certificate. */
static bool is_unreachable(struct exec_ctx *ctx, const char *host)
{
    static const char *const failures[] = {"Could not resolve", "resolving '",     "Could not connect",
                                           "Unable to connect", "Cannot initiate", "timed out",
                                           "Connection reset",  "pull function",   "non-properly terminated"};
    char directory[] = "/tmp/kpeer-registry.XXXXXX";
    cleanup_result struct spawn_result res = {0};

    if (!mkdtemp(directory))
        return false;
    const char *const argv[] = {"",
                                "-oAcquire::Retries=0",
                                "-oAcquire::https::Timeout=5",
                                "download-file",
                                TEXTF("https://%s/v2/", host),
                                TEXTF("%s/response", directory),
                                NULL};
    int code = exec_ask(ctx, TOOL_APT_HELPER, argv, PROBE_MS, &res, NULL);
    (void)file_remove_tree(directory, true, NULL);
    for (size_t i = 0; code == KPEER_EIO && res.errout && i < COUNT_OF(failures); i++)
        if (strstr(res.errout, failures[i]))
            return true;
    return code == KPEER_ETIMEOUT;
}

static int check_flannel(struct exec_ctx *ctx, struct err *err)
{
    const struct executor_config *cfg = ctx->cfg;
    char name[REFERENCE_BYTES], registry[REFERENCE_BYTES], names[2 * REFERENCE_BYTES] = "";
    struct parse_images images = {0};

    if (cni_images(ctx, &images, NULL) || !images.count || !reference_full(images.names[0], name) ||
        cfg->images.insecure || (cfg->images.mirror[0] && !reference_is_aliyun(cfg->images.mirror)))
        return 0;
    reference_registry(name, registry);
    if (has_mirror(cfg, registry) ||
        !is_unreachable(ctx, strcmp(registry, "docker.io") == 0 ? HUB : registry))
        return 0;
    for (size_t i = 0; i < images.count; i++)
        text_append(names, sizeof names, ", ", "%s", images.names[i]);
    err_set(err, KPEER_EPREFLIGHT, "%s is unreachable, and the mirror aliyun does not have %s", registry,
            names);
    return err_hint(err, FLANNEL_HINT);
}

int images_check_registries(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                            struct err *err)
{
    (void)step;
    (void)result;
    if (!ctx->cfg->staging)
        return err_set(err, KPEER_EREFUSED, "only a command can check the registries");
    if (!has_mirror(ctx->cfg, "docker.io") && is_unreachable(ctx, HUB))
        exec_say(ctx, "images", -1,
                 "warning: Docker Hub is unreachable, so pods cannot pull images such as nginx; add a mirror "
                 "for docker.io to registries in kpeer.yaml");
    int code = check_flannel(ctx, err);
    if (spawn_canceled())
        return err_set(err, KPEER_ECANCELED, "stopped on request");
    /* An installed runtime may have the images, or mirrors of its own. */
    if (!code || !(ctx->cfg->staging->force || exec_has_program("containerd") || exec_has_program("crio") ||
                   exec_ignores(ctx->cfg, "ImagePull", NULL)))
        return code;
    exec_say(ctx, "images", -1, "warning: %s", err->text);
    exec_say(ctx, "images", -1, "unless this host has these images, %s", err->hint);
    return 0;
}
