/* Finds within seconds whether the sources of packages and images are reachable. */
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/reference.h"
#include "peer/base/text.h"
#include "peer/executor/host/images/images.h"
#include "peer/executor/host/network/cni.h"
#include "protocol/base/clock.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define PROBE_MS 8000 /* apt's own timeout omits the name lookup; one dead name server takes 5 s */
#define SLOW_MS  4000
#define HUB      "registry-1.docker.io"

enum source { PACKAGES, KUBERNETES, FLANNEL, APPLICATIONS, MIRROR_PACKAGES, MIRROR_IMAGES, SOURCES };

struct sources {
    char url[SOURCES][REFERENCE_BYTES]; /* SCHEME://HOST; empty: not needed */
    const char *failure[SOURCES];       /* NULL: reachable or not needed */
    bool is_slow;                       /* a probe had to wait */
    char flannel[2 * REFERENCE_BYTES];
};

static void add_registry(const struct executor_config *cfg, struct sources *s, enum source which,
                         const char *image)
{
    char registry[REFERENCE_BYTES];

    reference_registry(image, registry);
    for (size_t i = 0; i < cfg->registry_count; i++)
        if (strcmp(cfg->registries[i].host, registry) == 0 || strcmp(cfg->registries[i].host, "*") == 0)
            return;
    mem_clip_text(s->url[which], REFERENCE_BYTES,
                  TEXTF("https://%s", strcmp(registry, "docker.io") == 0 ? HUB : registry));
}

static void add_repository(struct sources *s, enum source which, const char *url)
{
    const char *host = strstr(url, "://");

    if (host && text_after(url, "http"))
        mem_clip_text(s->url[which], REFERENCE_BYTES,
                      TEXTF("%.*s", (int)(host + 3 - url) + (int)strcspn(host + 3, "/"), url));
}

static bool uses_aliyun(const struct executor_config *cfg)
{
    return reference_is_aliyun(cfg->image_repository) || reference_is_aliyun(cfg->images.mirror);
}

/* A registry that the user has set up may need more than a probe can offer, so it is left out. */
static void list_sources(struct exec_ctx *ctx, struct sources *s)
{
    const struct executor_config *cfg = ctx->cfg;
    bool lacks_kubeadm = !exec_has_program(exec_tool(ctx, TOOL_KUBEADM));
    struct parse_images images = {0};
    char name[REFERENCE_BYTES];

    if (lacks_kubeadm && cfg->packages.install && !cfg->packages.folder[0])
        add_repository(s, PACKAGES, cfg->packages.minor_url);
    if (cfg->images.archives[0] || !(uses_aliyun(cfg) || s->url[PACKAGES][0]))
        return;
    add_registry(cfg, s, APPLICATIONS, "docker.io");
    if (cfg->images.insecure || (cfg->images.mirror[0] && !reference_is_aliyun(cfg->images.mirror)))
        return;
    if (!cfg->images.mirror[0] && !cfg->image_repository[0])
        add_registry(cfg, s, KUBERNETES, "registry.k8s.io");
    if (cni_images(ctx, &images, NULL) || !images.count || !reference_full(images.names[0], name))
        return;
    add_registry(cfg, s, FLANNEL, name);
    for (size_t i = 0; i < images.count; i++)
        text_append(s->flannel, sizeof s->flannel, ", ", "%s", images.names[i]);
}

/* The first of these messages that apt or curl prints decides the cause. */
static const struct {
    const char *message, *cause;
} failures[] = {
    {"timed out", "timed out"},
    {"Could not wait for server fd", "timed out"},
    {"Could not resolve", "DNS lookup failed"},
    {"resolving '", "DNS lookup failed"},
    {"Connection refused", "connection refused"},
    {"No route to host", "no route"},
    {"Could not connect", "connection failed"},
    {"curl: (7)", "connection failed"},
    {"curl: (28)", "timed out"},
    {"Unable to connect", "connection failed"},
    {"Cannot initiate", "no route"},
    {"Connection reset", "connection reset"},
    {"pull function", "TLS connection closed"},
    {"non-properly terminated", "TLS connection closed"},
    {"unexpected eof while reading", "TLS connection closed"},
};

/* Returns the failure's position in `failures`, from 1, or 0 for any response, even with an untrusted
 * certificate. apt's helper uses the host's resolver and proxy. */
static int probe_source(struct exec_ctx *ctx, const char *url)
{
    char directory[] = "/tmp/kpeer-registry.XXXXXX";
    cleanup_result struct spawn_result res = {0};

    if (!mkdtemp(directory))
        return 0;
    const char *const argv[] = {"",
                                "-oAcquire::Retries=0",
                                "-oAcquire::EnableSrvRecords=false",
                                "-oAcquire::http::Timeout=5",
                                "-oAcquire::https::Timeout=5",
                                "download-file",
                                TEXTF("%s/v2/", url),
                                TEXTF("%s/response", directory),
                                NULL};
    const char *const curl[] = {"", "-sSI", "-m", "7", TEXTF("%s/v2/", url), NULL};
    int code = exec_has_program(exec_tool(ctx, TOOL_APT_HELPER))
                   ? exec_ask(ctx, TOOL_APT_HELPER, argv, PROBE_MS, &res, NULL)
                   : exec_ask(ctx, TOOL_CURL, curl, PROBE_MS, &res, NULL);
    (void)file_remove_tree(directory, true, NULL);
    for (size_t i = 0; code == KPEER_EIO && res.errout && i < COUNT_OF(failures); i++)
        if (strstr(res.errout, failures[i].message))
            return (int)i + 1;
    return code == KPEER_ETIMEOUT ? 1 : 0;
}

/* Side by side, because a firewall that drops packets makes each one wait. */
static void probe_sources(struct exec_ctx *ctx, struct sources *s, enum source first, enum source end)
{
    pid_t child[SOURCES] = {0};
    uint64_t began_ms = clock_ms();
    int status = 0;

    for (enum source i = first; i < end; i++) {
        child[i] = s->url[i][0] ? fork() : -1;
        if (child[i] == 0)
            _exit(probe_source(ctx, s->url[i]));
    }
    for (enum source i = first; i < end; i++)
        if (child[i] > 0 && waitpid(child[i], &status, 0) > 0 && WIFEXITED(status) && WEXITSTATUS(status) &&
            (size_t)WEXITSTATUS(status) <= COUNT_OF(failures))
            s->failure[i] = failures[WEXITSTATUS(status) - 1].cause;
    s->is_slow |= clock_ms() > began_ms + SLOW_MS;
}

/* Without the user's name and password. */
static const char *host_of(const char *url)
{
    return strrchr(url, strchr(url, '@') ? '@' : '/') + 1;
}

static int report_unreachable(struct exec_ctx *ctx, struct sources *s, struct err *err)
{
    const struct executor_config *cfg = ctx->cfg;
    char hosts[ERR_TEXT_BYTES] = "", causes[ERR_TEXT_BYTES] = "";
    bool is_upstream = !s->failure[PACKAGES] || strcmp(host_of(s->url[PACKAGES]), "pkgs.k8s.io") == 0;

    for (enum source i = PACKAGES; i < APPLICATIONS; i++) {
        if (!s->failure[i])
            continue;
        text_append(hosts, sizeof hosts, ", ", "%s", host_of(s->url[i]));
        if (!strstr(causes, s->failure[i]))
            text_append(causes, sizeof causes, ", ", "%s", s->failure[i]);
    }
    bool only_flannel = !s->failure[PACKAGES] && !s->failure[KUBERNETES];
    err_set(err, KPEER_EPREFLIGHT, "%s %s unreachable (%s)%s", hosts, strchr(hosts, ',') ? "are" : "is",
            causes, only_flannel ? TEXTF(", so this host cannot get %s", s->flannel) : "");
    if (is_upstream) {
        add_repository(s, MIRROR_PACKAGES, cfg->other_mirror.packages);
        add_registry(cfg, s, MIRROR_IMAGES, cfg->other_mirror.flannel);
        probe_sources(ctx, s, MIRROR_PACKAGES, SOURCES);
    }
    const char *typed = cfg->staging && cfg->staging->file ? cfg->staging->file : "kpeer up";
    if (is_upstream && !s->failure[MIRROR_PACKAGES] && !s->failure[MIRROR_IMAGES])
        return err_hint(err, "if you trust %s: `sudo %s --mirror %s`", cfg->other_mirror.trusts,
                        HINT_SYNTAX(typed), HINT_WORD(cfg->other_mirror.name));
    if (!s->is_slow && (s->failure[PACKAGES] || !uses_aliyun(cfg)))
        return 0; /* the download fails as quickly, and tells more about the cause */
    return err_hint(err, "check this host's DNS, route and proxy; or set %s; or use --bundle",
                    only_flannel ? "flannel.images" : "packages.mirror and images.mirror");
}

int images_check_sources(struct exec_ctx *ctx, bool only_warn, struct err *err)
{
    struct sources s = {.flannel = ""};

    list_sources(ctx, &s);
    probe_sources(ctx, &s, PACKAGES, MIRROR_PACKAGES);
    if (spawn_canceled())
        return err_set(err, KPEER_ECANCELED, "stopped on request");
    bool lacks_images = s.failure[KUBERNETES] || s.failure[FLANNEL];
    if (s.failure[APPLICATIONS] && !s.failure[PACKAGES])
        exec_say(ctx, "images", -1,
                 "warning: Docker Hub is unreachable, so pods cannot pull images such as nginx; add a mirror "
                 "for docker.io to the setting registries");
    if (!s.failure[PACKAGES] && !lacks_images)
        return 0;
    int code = report_unreachable(ctx, &s, err);
    /* An installed runtime may have the images, or mirrors of its own. */
    if (!code)
        return 0;
    if (!only_warn && (s.failure[PACKAGES] || !(exec_has_program("containerd") || exec_has_program("crio") ||
                                                exec_ignores(ctx->cfg, "ImagePull", NULL))))
        return code;
    exec_say(ctx, "images", -1, "warning: %s", err->text);
    exec_say(ctx, "images", -1, "%s", err->hint);
    return 0;
}

int images_check_registries(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                            struct err *err)
{
    (void)step;
    (void)result;
    if (!ctx->cfg->staging)
        return err_set(err, KPEER_EREFUSED, "only a command can check the registries");
    return images_check_sources(ctx, ctx->cfg->staging->force, err);
}
