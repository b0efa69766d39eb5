/* A proxy on the way out: known to the container runtime, and not between hosts and pods. */
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/formats/parse_net.h"
#include "peer/executor/base/system/mend.h"
#include "peer/executor/base/system/unit.h"
#include "peer/executor/checks/preflight/check.h"
#include "peer/executor/checks/preflight/runtime.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define ENVIRONMENT "/etc/environment"
#define VALUE_BYTES 512
#define PRIVATE     "localhost,127.0.0.1,10.0.0.0/8,172.16.0.0/12,192.168.0.0/16"

/* The runtimes that pull images, and where a unit of theirs is told of a proxy. */
static const struct {
    const char *unit, *file;
} runtimes[] = {
    {"containerd.service", "/etc/systemd/system/containerd.service.d/http-proxy.conf"},
    {"crio.service", "/etc/systemd/system/crio.service.d/http-proxy.conf"},
};

static bool sets_proxy(const char *text)
{
    static const char *const names[] = {"https_proxy", "http_proxy", "all_proxy"};
    char value[VALUE_BYTES];

    for (size_t i = 0; i < COUNT_OF(names); i++) {
        if (parse_variable(text, names[i], value, sizeof(value)))
            return true;
    }
    return false;
}

/* Whether a text sets a proxy and lets pods or services go through it. */
static bool proxy_catches(const struct exec_ctx *ctx, const char *text)
{
    char value[VALUE_BYTES];

    if (!sets_proxy(text))
        return false;
    if (!parse_variable(text, "no_proxy", value, sizeof(value)))
        value[0] = 0;
    return !parse_list_covers(value, ctx->cfg->pod_cidr) || !parse_list_covers(value, ctx->cfg->service_cidr);
}

static bool unit_proxy_catches(struct exec_ctx *ctx)
{
    const char *const argv[] = {
        "", "show", "-p", "Environment", "--", "containerd.service", "kubelet.service", NULL};
    cleanup_free char *shown = unit_systemd(ctx) ? mend_ask(ctx, TOOL_SYSTEMCTL, argv) : NULL;

    return shown && proxy_catches(ctx, shown);
}

/* What systemctl prints, or one of the files that it names, sets a proxy. */
static bool output_sets_proxy(struct exec_ctx *ctx, const char *const *argv)
{
    static const char key[] = "EnvironmentFiles=";
    cleanup_free char *shown = mend_ask(ctx, TOOL_SYSTEMCTL, argv);
    bool sets = shown && sets_proxy(shown);

    for (char *at = shown; at && !sets && (at = strstr(at, key)) != NULL;) {
        at += sizeof(key) - 1;
        cleanup_free char *name = strndup(at, strcspn(at, " \n"));
        cleanup_free char *text = name && *name == '/' ? files_text(ctx, name) : NULL;

        sets = text && sets_proxy(text);
    }
    return sets;
}

/* The runtime that runs here and was told of no proxy: its unit, the files that this one names, and what
 * systemd gives to all. Its place in the list, or the list's length. */
static size_t find_untold(struct exec_ctx *ctx)
{
    static const char *const all[] = {"", "show-environment", NULL};
    struct parse_unit unit;

    for (size_t i = 0; unit_systemd(ctx) && i < COUNT_OF(runtimes); i++) {
        const char *const own[] = {"",   "show",           "-p", "Environment,EnvironmentFiles",
                                   "--", runtimes[i].unit, NULL};

        if (unit_read(ctx, runtimes[i].unit, &unit, NULL) == 0 && unit_runs(&unit) &&
            !files_exists(ctx, runtimes[i].file) && !output_sets_proxy(ctx, own) &&
            !output_sets_proxy(ctx, all))
            return i;
    }
    return COUNT_OF(runtimes);
}

/* As a unit takes it: quoted, with each % doubled. Nothing where the variable is not set; false: it holds
 * what would end the quotes. */
static bool write_variable(FILE *to, const char *text, const char *name, const char *more)
{
    char value[VALUE_BYTES];

    if (!parse_variable(text, name, value, sizeof(value)))
        value[0] = 0;
    if (strpbrk(value, "\"\\"))
        return false;
    if (!value[0] && !more[0])
        return true;
    fprintf(to, "Environment=\"%s=", name);
    for (const char *at = value; *at; at++)
        fprintf(to, *at == '%' ? "%%%%" : "%c", *at);
    fprintf(to, "%s%s\"\n", value[0] && more[0] ? "," : "", more);
    return true;
}

/* The drop-in; the caller frees it. NULL: out of memory, or a value that no unit can hold. */
static char *write_drop_in(const struct exec_ctx *ctx, const char *environment)
{
    char *out = NULL, more[128];
    size_t n = 0;
    FILE *to = open_memstream(&out, &n);
    bool fits;

    if (!to)
        return NULL;
    snprintf(more, sizeof(more), "localhost,127.0.0.1,%.50s,%.50s", ctx->cfg->pod_cidr,
             ctx->cfg->service_cidr);
    fputs("# Written by kpeer from " ENVIRONMENT "; \"kpeer leave\" takes it away.\n[Service]\n", to);
    fits = write_variable(to, environment, "HTTPS_PROXY", "") &&
           write_variable(to, environment, "HTTP_PROXY", "") &&
           write_variable(to, environment, "ALL_PROXY", "") &&
           write_variable(to, environment, "NO_PROXY", more);
    if (fclose(to) == 0 && fits)
        return out;
    free(out);
    return NULL;
}

/* The runtime that lacks the proxy, or whose drop-in kpeer wrote for an earlier one. As find_untold. */
static size_t find_outdated(struct exec_ctx *ctx, const char *environment)
{
    cleanup_free char *wanted = write_drop_in(ctx, environment);

    for (size_t i = 0; wanted && i < COUNT_OF(runtimes); i++) {
        cleanup_free char *old = files_text(ctx, runtimes[i].file);

        if (old && strcmp(old, wanted) != 0 && journal_owns(ctx->journal, exec_at(ctx, runtimes[i].file)))
            return i;
    }
    return sets_proxy(environment) ? find_untold(ctx) : COUNT_OF(runtimes);
}

/* The URL in a line like `export https_proxy=URL`, `Acquire::http::Proxy "URL";` or `"https-proxy": "URL"`.
 * Port 3142 is apt-cacher-ng, which serves only packages. */
static bool find_url(const char *text, bool is_dnf, char url[static VALUE_BYTES])
{
    static const char *const keys[] = {"http_proxy=", "https_proxy=", "all_proxy=", "::proxy ", "-proxy\""};

    for (struct text_lines l = {.rest = text}; text_next_line(&l);)
        for (size_t i = 0; i < COUNT_OF(keys) && !strchr("#/", l.line[0]); i++) {
            const char *key = is_dnf ? "proxy" : keys[i];
            const char *at = strcasestr(l.line, key);

            if (!at || (is_dnf && (at != l.line || at[strlen(key)] == '_')))
                continue;
            at += strlen(key);
            at += strspn(at, ":= ");
            if (text_next_word(&at, " \t\"';", url, VALUE_BYTES) && strpbrk(url, ":$") &&
                !strstr(url, ":3142"))
                return true;
        }
    return false;
}

/* Such a proxy is only suggested: it may be conditional, outdated or meant for one program. A URL with a
 * password or shell syntax is not shown. */
static bool report_file(struct check_run *s, const char *path)
{
    cleanup_free char *text = files_text(s->ctx, path);
    char url[VALUE_BYTES];

    if (!find_url(text, strstr(path, "/dnf/") != NULL, url))
        return false;
    size_t plain = strspn(url, "abcdefghijklmnopqrstuvwxyz0123456789.:/-");
    check_tell(s, FINDING_WARN,
               TEXTF("`printf '\\n%%s\\n' https_proxy=%s no_proxy=" PRIVATE " | sudo tee -a " ENVIRONMENT
                     "`; `sudo kpeer preflight --fix`",
                     HINT_WORD(url[plain] || plain > 64 ? "http://HOST:PORT" : url)),
               "%.70s sets a proxy, but image pulls use only https_proxy in " ENVIRONMENT, path);
    return true;
}

static bool report_unused_proxy(struct check_run *s, const char *environment)
{
    static const char *const own[] = {
        "", "show", "-p", "Environment,EnvironmentFiles", "--", "containerd.service", "crio.service", NULL};
    static const char files[] = "/{etc/{environment,environment.d/*.conf,profile,profile.d/*.sh,bash.bashrc,"
                                "systemd/system/docker.service.d/*.conf,docker/daemon.json,apt/apt.conf,"
                                "apt/apt.conf.d/*,dnf/dnf.conf},root/.{bashrc,profile}}";
    char value[VALUE_BYTES];
    glob_t found = {0};
    bool reported = false;

    if (parse_variable(environment, "https_proxy", value, sizeof(value)) || runtime_is_docker(s) ||
        (!sets_proxy(environment) && unit_systemd(s->ctx) && output_sets_proxy(s->ctx, own)))
        return false;
    if (glob(exec_at(s->ctx, files), GLOB_BRACE, NULL, &found) == 0)
        for (size_t i = 0; i < found.gl_pathc && !reported; i++)
            reported = report_file(s, found.gl_pathv[i] + strlen(s->ctx->cfg->root));
    globfree(&found);
    return reported;
}

static void look_proxy(struct check_run *s)
{
    cleanup_free char *text = files_text(s->ctx, ENVIRONMENT);
    const struct executor_config *cfg = s->ctx->cfg;
    const char *where = text && proxy_catches(s->ctx, text) ? ENVIRONMENT
                        : unit_proxy_catches(s->ctx)        ? "a unit of containerd or kubelet"
                                                            : NULL;
    size_t untold = find_outdated(s->ctx, text ? text : "");
    char next[ERR_HINT_BYTES];

    text_format(next, sizeof(next), "add to NO_PROXY there: %.50s,%.50s and the hosts' subnet", cfg->pod_cidr,
                cfg->service_cidr);
    if (where)
        check_tell(s, FINDING_WARN, next, "%s sets a proxy for pods and services too", where);
    if (untold < COUNT_OF(runtimes) && !runtime_report_restart(s, runtimes[untold].unit))
        check_tell(s, FINDING_WARN, "`sudo kpeer preflight --fix`",
                   "%s does not know the proxy that " ENVIRONMENT " sets, so it may get no images",
                   runtimes[untold].unit);
    if (!report_unused_proxy(s, text ? text : "") && !where && untold == COUNT_OF(runtimes))
        check_tell(s, FINDING_GREEN, "", "no proxy is between this host and its pods");
}

static int fix_proxy(struct check_run *s, struct err *err)
{
    cleanup_free char *environment = files_text(s->ctx, ENVIRONMENT);
    size_t untold = find_outdated(s->ctx, environment ? environment : "");
    cleanup_free char *text = write_drop_in(s->ctx, environment ? environment : "");

    if (untold == COUNT_OF(runtimes))
        return err_set(err, KPEER_EREFUSED, "not changed: run the commands that \"kpeer preflight\" prints");
    if (!text)
        return err_set(err, KPEER_EINVAL, "the proxy in " ENVIRONMENT " cannot be written into a unit");
    cleanup_free char *old = files_text(s->ctx, runtimes[untold].file);
    const struct runtime_file file = {.path = runtimes[untold].file,
                                      .old = old,
                                      .old_n = old ? strlen(old) : 0,
                                      .text = text,
                                      .n = strlen(text)};
    int code = runtime_check_restart(s, runtimes[untold].unit, err);
    return code ? code : runtime_configure(s, runtimes[untold].unit, &file, 1, err);
}

const struct check check_proxy = {
    .name = "proxy",
    .why = "images come from outside; hosts and pods must be reached directly",
    .mend = "configure the container runtime with the proxy in " ENVIRONMENT,
    .kubeadm = "HTTPProxy HTTPProxyCIDR",
    .look = look_proxy,
    .fix = fix_proxy,
};
