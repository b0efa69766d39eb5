/* containerd's configuration, with all that it imports, as kubelet needs it. */
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "peer/base/text.h"
#include "peer/executor/base/context.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/formats/parse.h"
#include "peer/executor/base/formats/parse_toml.h"
#include "peer/executor/base/system/look.h"
#include "peer/executor/base/system/mend.h"
#include "peer/executor/base/system/unit.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/checks/preflight/check.h"
#include "peer/executor/checks/preflight/cri.h"
#include "peer/executor/checks/preflight/host.h"
#include "peer/executor/checks/preflight/runtime.h"
#include "peer/executor/host/containerd/containerd.h"
#include "peer/executor/host/containerd/registries.h"
#include "peer/executor/host/packages/packages.h"
#include "protocol/base/mem.h"

#define FILE_NAME "/etc/containerd/config.toml"
#define UNIT      "containerd.service"
#define CNI_BINS  "/opt/cni/bin"
#define LIST_MS   15000
#define START_MS  120000
#define CHECK_MS  200

static const struct version first_with_pull_sync = {.major = 1, .minor = 7, .patch = 14};
static const struct version first_with_transfer_sync = {.major = 2, .minor = 4, .patch = 4};

static bool has_file(const struct containerd_config *c, const char *path)
{
    for (size_t i = 0; i < c->count; i++) {
        if (strcmp(c->files[i].path, path) == 0)
            return true;
    }
    return false;
}

static int add_file(const struct exec_ctx *ctx, const char *path, struct containerd_config *c,
                    struct err *err)
{
    cleanup_free char *text = NULL;
    size_t n = 0;
    int code = files_read(ctx, path, FILES_TEXT_MAX, &text, &n, err);

    if (code == KPEER_ENOTFOUND && c->count == 0)
        return containerd_add(c, path, "", 0, err);
    if (code == KPEER_ENOTFOUND) {
        err_set(err, code, "it imports %s, which does not exist: containerd does not start", path);
        return err_hint(err, "remove that file from imports, or create it");
    }
    return code ? code : containerd_add(c, path, text, n, err);
}

/* Each file is read once, whoever imports it. */
static int add_matches(const struct exec_ctx *ctx, const char *pattern, struct containerd_config *c,
                       struct err *err)
{
    size_t root = strlen(ctx->cfg->root);
    glob_t g = {0};
    int code = 0;

    if (!strchr(pattern, '*'))
        return has_file(c, pattern) ? 0 : add_file(ctx, pattern, c, err);
    if (glob(exec_at(ctx, pattern), 0, NULL, &g) == 0) {
        for (size_t i = 0; i < g.gl_pathc && code == 0; i++)
            code = has_file(c, g.gl_pathv[i] + root) ? 0 : add_file(ctx, g.gl_pathv[i] + root, c, err);
    }
    globfree(&g);
    return code;
}

/* What is no absolute path lies beside the file that imports it. */
static int add_import(const struct exec_ctx *ctx, const char *from, const char *name,
                      struct containerd_config *c, struct err *err)
{
    int directory = (int)(strrchr(from, '/') - from);

    return add_matches(ctx, name[0] == '/' ? name : TEXTF("%.*s/%s", directory, from, name), c, err);
}

static int add_imports(const struct exec_ctx *ctx, size_t file, struct containerd_config *c, struct err *err)
{
    const char *text = c->files[file].text;
    struct toml_found imports;
    char word[PATH_MAX];
    int code = toml_find(text, "imports", &imports, err);

    for (const char *at = text + imports.from;
         code == 0 && imports.to && (at = toml_next_word(at, word, sizeof(word))) != NULL;)
        code = *word ? add_import(ctx, c->files[file].path, word, c, err) : 0;
    return code;
}

/* Reads the file at `path` (absolute, below the root; absent: an empty one) and its imports in containerd's
 * order. KPEER_ENOTFOUND: it imports a file that is not there. containerd_fini is due in any case. */
static int containerd_read(const struct exec_ctx *ctx, const char *path, struct containerd_config *c,
                           struct err *err)
{
    int code;

    *c = (struct containerd_config){.count = 0};
    code = add_file(ctx, path, c, err);
    for (size_t i = 0; i < c->count && code == 0; i++)
        code = add_imports(ctx, i, c, err);
    return code;
}

/* kubeadm's pause image for this version; the caller frees it. NULL: not known. */
static char *pause_image(struct check_run *s)
{
    const struct executor_config *cfg = s->ctx->cfg;
    const char *wanted = TEXTF("--kubernetes-version=%s", s->facts->kubernetes_version);
    const char *repository = TEXTF("--image-repository=%s", cfg->image_repository);
    const char *const argv[] = {
        "", "config", "images", "list", wanted, cfg->image_repository[0] ? repository : NULL, NULL};
    cleanup_result struct spawn_result res = {0};

    if (!s->facts->kubernetes_version[0] || (cfg->root[0] && !cfg->tools[TOOL_KUBEADM][0]))
        return NULL;
    return exec_ask(s->ctx, TOOL_KUBEADM, argv, LIST_MS, &res, NULL) == 0 ? parse_pause_line(res.out) : NULL;
}

bool runtime_is_containerd(const struct check_run *s)
{
    const char *name = look_runtime(s->ctx);

    if (runtime_is_docker(s) || (name && strcmp(name, "containerd") != 0))
        return false;
    return name || files_has_program(s->ctx, "containerd");
}

/* Where plugins are to be looked for: not where there are none. */
static const char *cni_bins(const struct exec_ctx *ctx)
{
    return files_exists(ctx, CNI_BINS "/loopback") || !files_exists(ctx, "/usr/lib/cni/loopback") ? CNI_BINS
                                                                                                  : NULL;
}

/* Debian 13 builds containerd with /usr/lib/cni as its default. */
static bool has_other_default_bins(const struct exec_ctx *ctx)
{
    const char *const argv[] = {"containerd", "config", "default", NULL};
    cleanup_free char *text = exec_output(ctx, argv, LIST_MS, true);

    return text && strstr(text, "bin_dir") && !strstr(text, CNI_BINS);
}

/* The file that containerd is started with, whose name its unit may give; the caller frees it. */
static char *find_file(struct exec_ctx *ctx)
{
    cleanup_free char *command = unit_command(ctx, UNIT);
    char *option = command ? strstr(command, " --config") : NULL;

    option = option || !command ? option : strstr(command, " -c");
    if (option)
        option += strcspn(option + 1, " =") + 2;
    return option && *option == '/' ? strndup(option, strcspn(option, " ")) : strdup(FILE_NAME);
}

int runtime_read_containerd(struct check_run *s, struct containerd_config *c, struct err *err)
{
    cleanup_free char *file = find_file(s->ctx);
    unsigned major = 0, minor = 0, patch = 0;
    int code = file ? containerd_read(s->ctx, file, c, err) : err_set(err, KPEER_ENOMEM, "out of memory");

    /* Told as "containerd 1.6.20". */
    c->replaces =
        sscanf(s->facts->runtime, "containerd %3u.%3u.%3u", &major, &minor, &patch) >= 2 && major < 2;
    c->defaults_config_path = major == 2 && minor == 2 && patch < 2;
    const struct version version = {.major = major, .minor = minor, .patch = patch};
    c->can_sync_pulls = version_compare(&version, &first_with_pull_sync) >= 0;
    c->can_sync_transfers = version_compare(&version, &first_with_transfer_sync) >= 0;
    return code;
}

/* What is there and what it should be; `pause` is the caller's to free, containerd_fini is due. */
static int read_all(struct check_run *s, struct containerd_config *c, char **pause,
                    struct containerd_wish *wish, struct err *err)
{
    int code = runtime_read_containerd(s, c, err);

    *pause = pause_image(s);
    *wish = (struct containerd_wish){.systemd = unit_systemd(s->ctx),
                                     .pause = *pause,
                                     .cni_bins = cni_bins(s->ctx),
                                     .other_default_bins = has_other_default_bins(s->ctx),
                                     .syncs_layers = !s->member};
    return code;
}

void host_containerd_root(const struct exec_ctx *ctx, char *out, size_t out_bytes)
{
    cleanup_free char *text = files_text(ctx, FILE_NAME);

    if (!text || !toml_get(text, "root", out, out_bytes) || out[0] != '/')
        snprintf(out, out_bytes, "/var/lib/containerd");
}

/* The agent repeats a fix for as long as a check is red. Other containers may depend on containerd, so it is
 * restarted only if a file was changed after it created its socket. */
static bool is_restart_useful(struct exec_ctx *ctx, const struct containerd_config *c)
{
    struct stat socket, file;

    if (unit_restart_due(ctx, UNIT) || stat(exec_at(ctx, "/run/containerd/containerd.sock"), &socket))
        return true;
    for (size_t i = 0; i < c->count; i++)
        if (stat(exec_at(ctx, c->files[i].path), &file) == 0 && file.st_mtime >= socket.st_mtime)
            return true;
    return false;
}

/* The files are right; the running containerd must agree. Its shim looks for runc only when a pod starts. */
static void tell_running(struct check_run *s, const struct containerd_wish *wish,
                         const struct containerd_config *c)
{
    struct cri_config config;
    struct cri_status status = {.state = CRI_UP};
    bool has_config = cri_read_config(s, &config);

    if (!has_config)
        cri_ask(s, &status);
    bool has_other_driver = has_config && wish->systemd && !config.systemd_cgroup;
    if ((status.state == CRI_OFF || has_other_driver) && runtime_report_restart(s, UNIT))
        return;
    if (status.state == CRI_OFF)
        check_tell_red(
            s, s->installs_packages || is_restart_useful(s->ctx, c),
            check_repair_or(
                s, "see why: `sudo journalctl -u containerd`; fix its configuration, then: `sudo systemctl "
                   "restart containerd`"),
            "containerd has not loaded its CRI plugin%s%s", status.reason[0] ? ": " : "", status.reason);
    else if (has_other_driver)
        check_tell(s, FINDING_WARN, "`sudo systemctl restart containerd`",
                   "containerd is running with a different cgroup driver than configured");
    else if (has_config && !exec_has_program(config.runc) &&
             (config.runc[0] == '/' || exec_has_program("containerd-shim-runc-v2")))
        check_tell_red(s, s->installs_packages,
                       check_repair_or(s, TEXTF("install it (%s), or correct BinaryName in " FILE_NAME,
                                                PACKAGES_HINT(s->ctx, "install", "runc"))),
                       "containerd starts containers with %.60s, which is not installed", config.runc);
    else
        check_tell(s, FINDING_GREEN, "", "containerd is configured as the kubelet requires%s",
                   c->count > 1 ? ", imports included" : "");
}

static void tell_faults(struct check_run *s, const struct containerd_faults *f,
                        const struct containerd_wish *wish, const struct containerd_config *c)
{
    static const char next[] = "`sudo kpeer preflight --fix`";
    bool must_restart = f->disabled || f->mirrors || f->cni_conf || f->type || f->cgroups || f->cni;

    if (must_restart && runtime_report_restart(s, UNIT))
        return;
    if (f->disabled)
        check_tell_red(s, true, next, "containerd's CRI plugin is disabled");
    else if (f->mirrors)
        check_tell_red(
            s, true, next,
            "containerd cannot load its CRI plugin: `mirrors` cannot be set when `config_path` is provided");
    else if (f->cni_conf)
        check_tell_red(s, true, next,
                       "containerd's cni.conf_dir is not /etc/cni/net.d, where Flannel writes");
    else if (f->type)
        check_tell_red(s, true, next, "containerd's file names the runtime runc without its runtime_type");
    else if (f->cgroups)
        check_tell(s, FINDING_WARN, next, "containerd does not use systemd's cgroup driver");
    else if (f->cni)
        check_tell_red(s, true, next, "containerd does not look for network plugins in " CNI_BINS);
    else if (f->pause && !s->member) /* a Node runs pods with any pause image */
        check_tell(s, FINDING_WARN, next, "containerd's pause image is not %.50s", wish->pause);
    else if (f->unsynced && runtime_check_restart(s, UNIT, &(struct err){0}) == 0)
        check_tell(s, FINDING_WARN, next, "containerd does not sync the image layers that it pulls");
    else if (!s->member && unit_restart_due(s->ctx, UNIT))
        check_tell(s, FINDING_WARN, next, "containerd was not restarted after its configuration was changed");
    else
        tell_running(s, wish, c);
}

static void look_containerd(struct check_run *s)
{
    cleanup_containerd struct containerd_config c = {.count = 0};
    cleanup_free char *pause = NULL;
    struct containerd_wish wish;
    struct containerd_faults f;
    struct err e = {0};

    if (!runtime_is_containerd(s)) {
        check_tell(s, FINDING_GREEN, "", "not used here");
        return;
    }
    if (s->ctx->cfg->is_adopted) {
        check_tell(s, FINDING_GREEN, "", "not checked: this host is adopted, and keeps its configuration");
        return;
    }
    if (read_all(s, &c, &pause, &wish, &e) == 0 && containerd_mend(&c, &wish, &f, &e) == 0)
        tell_faults(s, &f, &wish, &c);
    else
        check_tell(s, FINDING_WARN,
                   e.hint[0] ? e.hint
                             : check_repair_or(
                                   s, "check the effective configuration: `sudo containerd config dump`"),
                   "%s: %s", c.count ? c.files[0].path : FILE_NAME, e.text);
}

static int replace_changed(struct check_run *s, const struct containerd_config *c, struct err *err)
{
    struct runtime_file files[CONTAINERD_FILES_MAX];
    size_t count = 0;

    for (size_t i = 0; i < c->count; i++) {
        const struct containerd_file *f = &c->files[i];

        if (strcmp(f->old, f->text) != 0 && !(f->only_if_absent && files_exists(s->ctx, f->path)))
            files[count++] = (struct runtime_file){.path = f->path,
                                                   .old = files_exists(s->ctx, f->path) ? f->old : NULL,
                                                   .old_n = strlen(f->old),
                                                   .text = f->text,
                                                   .n = strlen(f->text),
                                                   .is_secret = strstr(f->text, REGISTRIES_BEGIN) != NULL};
    }
    return count ? runtime_configure(s, UNIT, files, count, err) : unit_restart(s->ctx, UNIT, err);
}

static bool has_changes(const struct containerd_config *c)
{
    for (size_t i = 0; i < c->count; i++)
        if (strcmp(c->files[i].old, c->files[i].text) != 0)
            return true;
    return false;
}

static int fix_containerd(struct check_run *s, struct err *err)
{
    cleanup_containerd struct containerd_config c = {.count = 0};
    cleanup_free char *pause = NULL;
    struct containerd_faults faults;
    struct cri_status status;
    struct containerd_wish wish;
    int code;

    code = runtime_check_restart(s, UNIT, err);
    if (code)
        return code;
    code = read_all(s, &c, &pause, &wish, err);
    if (code == 0)
        code = containerd_mend(&c, &wish, &faults, err);
    if (code)
        err_wrap(err, "%s", c.count ? c.files[0].path : FILE_NAME);
    else if (has_changes(&c) || is_restart_useful(s->ctx, &c))
        code = replace_changed(s, &c, err);
    if (code == 0)
        cri_await(s, &status);
    return code;
}

const struct check check_containerd = {
    .name = "containerd",
    .why = "the kubelet depends on this configuration",
    .mend = "enable CRI, set cgroup driver and pause image in containerd's configuration",
    .on_member = "correct " FILE_NAME ", then: `sudo systemctl restart containerd`",
    .look = look_containerd,
    .fix = fix_containerd,
};

/* ---- the settings of a Node, for an upgrade ---- */

void host_sandbox_read(struct exec_ctx *ctx, struct host_sandbox *out)
{
    cleanup_containerd struct containerd_config c = {.count = 0};
    struct facts facts;
    struct check_run s = check_begin(ctx, STEP_ROLE_WORKER, &facts, NULL);
    size_t file = 0;

    *out = (struct host_sandbox){.image = ""};
    if (host_facts(ctx, &facts, NULL) || !runtime_is_containerd(&s) ||
        check_ignored(ctx->cfg, &check_containerd))
        return;
    if (runtime_read_containerd(&s, &c, NULL) == 0 &&
        containerd_sandbox(&c, out->image, sizeof(out->image), &file, NULL) == 0) {
        out->written_by_kpeer = journal_owns(ctx->journal, exec_at(ctx, c.files[file].path));
        out->restart_due = unit_restart_due(ctx, UNIT);
        out->restart_kills_pods = runtime_restart_kills_containers(ctx);
    }
}

/* systemd reports containerd as started before its CRI plugin has loaded the running pods. */
static int await_cri(struct exec_ctx *ctx, struct err *err)
{
    const char *const argv[] = {"", "--runtime-endpoint", look_runtime_endpoint(ctx), "images", "-q", NULL};
    struct waiting wait = waiting_quietly(START_MS, CHECK_MS, "see why: `sudo journalctl -u " UNIT "`");
    int code = 0;

    while (code == 0 && mend_do(ctx, TOOL_CRICTL, argv, NULL) == KPEER_EIO)
        code = waiting_pause(ctx, &wait, err, "containerd does not answer after its restart");
    return code;
}

int host_sandbox_set(struct exec_ctx *ctx, const char *image, struct err *err)
{
    cleanup_containerd struct containerd_config c = {.count = 0};
    struct facts facts;
    struct check_run s = check_begin(ctx, STEP_ROLE_WORKER, &facts, NULL);
    int code;

    code = host_facts(ctx, &facts, err);
    if (code == 0)
        code = runtime_read_containerd(&s, &c, err);
    if (code == 0)
        code = containerd_set_sandbox(&c, image, err);
    if (code == 0)
        code = replace_changed(&s, &c, err);
    return code ? code : await_cri(ctx, err);
}

int host_sync_layers(struct exec_ctx *ctx, struct err *err)
{
    cleanup_containerd struct containerd_config c = {.count = 0};
    struct facts facts;
    struct check_run s = check_begin(ctx, STEP_ROLE_WORKER, &facts, NULL);
    struct err why = {0};
    int code = host_facts(ctx, &facts, err);

    if (code || !runtime_is_containerd(&s) || check_ignored(ctx->cfg, &check_containerd))
        return code;
    /* The check of containerd reports files that are not understood. */
    if (runtime_read_containerd(&s, &c, &why) || containerd_sync_layers(&c, &why) || !has_changes(&c))
        return 0;
    if (runtime_restart_kills_containers(ctx)) {
        exec_say(
            ctx, "upgrade", -1,
            "image layers stay unsynced: without KillMode=process, restarting containerd stops all pods");
        return 0;
    }
    exec_say(ctx, "upgrade", -1, "restarting containerd, so that it syncs image layers; pods keep running");
    code = replace_changed(&s, &c, err);
    return code ? code : await_cri(ctx, err);
}

/* ---- for other checks ---- */

int runtime_write_containerd(struct check_run *s, const struct containerd_config *c, struct err *err)
{
    struct cri_status status;
    int code = runtime_check_restart(s, UNIT, err);

    if (code == 0)
        code = replace_changed(s, c, err);
    if (code == 0)
        cri_await(s, &status);
    return code;
}
