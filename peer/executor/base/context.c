#include "peer/executor/base/context.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/location.h"
#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/base/cgroup_v1.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/formats/parse_net.h"
#include "peer/executor/base/patience.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define APT_HELPER   "/usr/lib/apt/apt-helper" /* it is on no search path */
#define SYNC_MS      10                        /* between two looks whether the disk has it all */
#define ROUTES_MAX   (1024 * 1024)
#define PROXY_BYTES  600
#define SYSTEMCTL_MS 90000 /* what systemd gives a service to end */
#define CGROUP_V2    "/sys/fs/cgroup/cgroup.controllers"

static const char *const tool_names[TOOL_COUNT] = {
#define TOOL(tool, name) [tool] = (name),
#include "peer/executor/base/tools.def"
#undef TOOL
};

/* What keeps files of root's home, and of other programs, from changing what a tool does: kubectl's own
 * preferences, the runtime that crictl talks to, the other host that docker may be set to. */
static const char *const tool_env[TOOL_COUNT] = {
    [TOOL_KUBECTL] = "KUBERC=off",
    [TOOL_CRICTL] = "CRI_CONFIG_FILE=/dev/null",
    [TOOL_DOCKER] = "DOCKER_CONTEXT=default",
};

/* crictl gives up after two seconds, which a slow host needs to start it. */
static const char *const tool_option[TOOL_COUNT] = {[TOOL_CRICTL] = "--timeout=15s"};

const char *executor_tool_name(enum executor_tool tool)
{
    return (unsigned)tool < TOOL_COUNT ? tool_names[tool] : "unknown";
}

const char *exec_tool(const struct exec_ctx *ctx, enum executor_tool tool)
{
    if ((unsigned)tool < TOOL_COUNT && ctx->cfg->tools[tool][0])
        return ctx->cfg->tools[tool];
    if (tool == TOOL_APT_HELPER)
        return APT_HELPER;
    return executor_tool_name(tool);
}

bool exec_has_program(const char *program)
{
    char path[PATH_MAX];

    return spawn_find(program, path, sizeof(path), NULL) == 0;
}

static void tell_line(struct exec_ctx *ctx, enum reason_kind reason, const char *phase, int32_t percent,
                      const char *line, size_t n)
{
    struct step_progress p = {.id = ctx->step_id, .kind = ctx->kind, .percent = percent, .reason = reason};

    if (!ctx->progress)
        return;
    if (phase)
        text_escape(p.phase, sizeof(p.phase), phase, strlen(phase));
    line = location_hide(TEXTF("%.*s", (int)n, line));
    text_escape(p.line, sizeof(p.line), line, strlen(line));
    patience_news(ctx, p.line);
    ctx->progress(ctx->progress_arg, &p);
}

void exec_say(struct exec_ctx *ctx, const char *phase, int32_t percent, const char *fmt, ...)
{
    char line[1024];
    va_list ap;

    va_start(ap, fmt);
    text_vformat(line, sizeof(line), fmt, ap);
    va_end(ap);
    tell_line(ctx, REASON_NONE, phase, percent, line, strlen(line));
}

void exec_say_with_reason(struct exec_ctx *ctx, enum reason_kind reason, const char *phase, int32_t percent,
                          const char *line)
{
    tell_line(ctx, reason, phase, percent, line, strlen(line));
}

/* As spawn_request.on_line: each line is logged. */
static void tell_output(void *ctx, bool is_stderr, const char *line)
{
    (void)is_stderr;
    if (*line)
        tell_line(ctx, REASON_NONE, STEP_PHASE_OUTPUT, -1, line, strlen(line));
}

void exec_say_document(struct exec_ctx *ctx, const char *what, const char *text)
{
    exec_say(ctx, "document", -1, "would use %s:", what);
    while (*text) {
        size_t n = strcspn(text, "\n");

        if (n)
            tell_line(ctx, REASON_NONE, "document", -1, text, n);
        text += n + (text[n] == '\n');
    }
}

/* The command as a person would type it, for the rehearsal; nothing runs this text. */
static void say_command(struct exec_ctx *ctx, const char *program, const char *const *argv)
{
    char line[SPAWN_LINE_BYTES];

    snprintf(line, sizeof(line), "would run: %s", HINT_WORD(program));
    for (size_t i = 1; argv[i]; i++)
        text_append(line, sizeof(line), " ", "%s", HINT_WORD(argv[i]));
    exec_say(ctx, "command", -1, "%s", line);
}

/* Nothing was run: an empty success. */
static int rehearse_run(struct exec_ctx *ctx, const char *program, const char *const *argv,
                        struct spawn_result *res, struct err *err)
{
    say_command(ctx, program, argv);
    memset(res, 0, sizeof(*res));
    res->out = calloc(1, 1);
    res->errout = calloc(1, 1);
    return res->out && res->errout ? 0 : err_set(err, KPEER_ENOMEM, "out of memory");
}

/* Who logs in has the proxy of /etc/environment, and so has what he starts; the agent's unit has not. */
static const bool downloads[TOOL_COUNT] = {[TOOL_APT_GET] = true,
                                           [TOOL_APT_HELPER] = true,
                                           [TOOL_CTR] = true,
                                           [TOOL_CURL] = true,
                                           [TOOL_DNF] = true};

struct proxies {
    char variable[3][PROXY_BYTES]; /* "https_proxy=…" */
    size_t count;
};

static void read_proxies(const struct exec_ctx *ctx, struct proxies *out)
{
    static const char *const names[] = {"https_proxy", "http_proxy", "no_proxy"};
    char value[PROXY_BYTES - sizeof("https_proxy=")];
    cleanup_free char *text = files_text_up_to(ctx, "/etc/environment", ROUTES_MAX);

    out->count = 0;
    for (size_t i = 0; text && i < COUNT_OF(names); i++) {
        if (parse_variable(text, names[i], value, sizeof(value)))
            snprintf(out->variable[out->count++], PROXY_BYTES, "%s=%s", names[i], value);
    }
}

int exec_run(struct exec_ctx *ctx, const struct exec_run *run, struct spawn_result *res, struct err *err)
{
    const char *argv[EXEC_ARGV_MAX] = {executor_tool_name(run->tool), tool_option[run->tool]};
    const char *env[SPAWN_ENV_MAX + 1] = {tool_env[run->tool]};
    const char *program = exec_tool(ctx, run->tool);
    cleanup_result struct spawn_result unused = {0};
    struct patience_run patience = {0};
    struct proxies proxies = {0};
    size_t variables = env[0] != NULL;
    struct spawn_request req = {.program = program,
                                .argv = argv,
                                .input = run->input,
                                .input_bytes = run->input_bytes,
                                .in_fd = run->in_fd,
                                .out_fd = run->out_fd,
                                .kubeconfig = run->kubeconfig,
                                .env = env,
                                .secret_output = run->secret_output,
                                .constant = run->constant,
                                .on_line = run->quiet     ? NULL
                                           : run->on_line ? run->on_line
                                                          : tell_output,
                                .ctx = ctx};

    res = res ? res : &unused;
    memset(res, 0, sizeof(*res));
    for (size_t i = 1, at = argv[1] ? 2 : 1; run->argv[0] && run->argv[i]; i++, at++) {
        if (at + 1 >= EXEC_ARGV_MAX)
            return err_set(err, KPEER_ELIMIT, "too many arguments for %s", program);
        argv[at] = run->argv[i];
    }
    if (downloads[run->tool])
        read_proxies(ctx, &proxies);
    for (size_t i = 0; i < proxies.count; i++)
        env[variables++] = proxies.variable[i];
    for (size_t i = 0; run->env && run->env[i]; i++) {
        if (variables == SPAWN_ENV_MAX)
            return err_set(err, KPEER_ELIMIT, "too many variables for %s", program);
        env[variables++] = run->env[i];
    }
    if (ctx->dry_run && !run->read_only)
        return rehearse_run(ctx, program, argv, res, err);
    if (exec_left_ms(ctx) == 0)
        return err_set(err, KPEER_ETIMEOUT, "timed out before %s", program);
    patience_set(&patience, ctx, run->timeout_ms, &req);
    return spawn_check(&req, res, err);
}

int exec_ask(struct exec_ctx *ctx, enum executor_tool tool, const char *const *argv, uint32_t timeout_ms,
             struct spawn_result *res, struct err *err)
{
    const struct exec_run run = {.tool = tool,
                                 .argv = argv,
                                 .timeout_ms = timeout_ms,
                                 .quiet = true,
                                 .constant = tool == TOOL_KUBEADM,
                                 .read_only = true};
    return exec_run(ctx, &run, res, err);
}

int exec_do(struct exec_ctx *ctx, enum executor_tool tool, const char *const *argv, uint32_t timeout_ms,
            struct err *err)
{
    const struct exec_run run = {.tool = tool, .argv = argv, .timeout_ms = timeout_ms, .quiet = true};

    return exec_run(ctx, &run, NULL, err);
}

char *exec_output(const struct exec_ctx *ctx, const char *const *argv, uint32_t timeout_ms, bool constant)
{
    const struct spawn_request req = {
        .program = argv[0], .argv = argv, .timeout_ms = timeout_ms, .constant = constant};
    cleanup_result struct spawn_result res = {0};

    return ctx->cfg->root[0] || spawn_check(&req, &res, NULL) ? NULL : strdup(res.out);
}

bool exec_is_adopted(const struct exec_ctx *ctx)
{
    return ctx->cfg->is_adopted && access(TEXTF("%s/" EXECUTOR_ADOPTION, ctx->cfg->state_dir), F_OK) == 0;
}

int exec_end_adoption(const struct exec_ctx *ctx, struct err *err)
{
    return file_remove(TEXTF("%s/" EXECUTOR_ADOPTION, ctx->cfg->state_dir), err);
}

int exec_systemctl(struct exec_ctx *ctx, const char *verb, const char *unit, struct err *err)
{
    if (strstr(verb, "start"))
        cgroup_v1_prepare_restart(ctx->cfg->root, unit);
    return exec_do(ctx, TOOL_SYSTEMCTL, (const char *const[]){"", verb, unit, NULL}, SYSTEMCTL_MS, err);
}

int exec_pause(struct exec_ctx *ctx, uint32_t ms, struct err *err)
{
    uint32_t left = exec_left_ms(ctx);
    int code = spawn_pause(ms < left ? ms : left, err);

    patience_look(ctx);
    if (code)
        return code;
    if (exec_left_ms(ctx) == 0)
        return err_set(err, KPEER_ETIMEOUT, "step %s timed out", step_word(ctx->kind));
    return 0;
}

/* Each may be on a file system of its own; no host has them all. */
static const char *const synced[] = {"/etc/kubernetes", "/var/lib/kubelet", "/var/lib/containerd",
                                     "/var/lib/containers", "/var/lib/docker"};

/* In the child, which may outlive the step: so it keeps neither the turn nor the way to the executor. */
static void sync_each(const struct exec_ctx *ctx)
{
    close_range(3, UINT_MAX, 0);
    for (size_t i = 0; i < COUNT_OF(synced); i++) {
        int fd = open(exec_at(ctx, synced[i]), O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        if (fd >= 0 && syncfs(fd))
            _exit(errno);
    }
    _exit(0);
}

/* By a process of its own, since nothing breaks off a wait for the disk. */
int exec_sync(struct exec_ctx *ctx, struct err *err)
{
    int status = 0, code = 0;
    pid_t pid;

    if (ctx->dry_run)
        return 0;
    pid = fork();
    if (pid == 0)
        sync_each(ctx);
    if (pid < 0)
        return err_errno(err, errno, "cannot start a process that syncs");
    while (code == 0 && waitpid(pid, &status, WNOHANG) == 0)
        code = exec_pause(ctx, SYNC_MS, err);
    if (code) {
        kill(pid, SIGKILL);
        return err_wrap(err, "waiting for the disk");
    }
    return status ? err_errno(err, WEXITSTATUS(status), "cannot sync the data to disk") : 0;
}

/* A line is: interface, destination, gateway, …, all in hex digits. */
bool exec_has_default_route(const struct exec_ctx *ctx)
{
    cleanup_free char *text = files_text_up_to(ctx, "/proc/net/route", ROUTES_MAX);

    for (struct text_lines l = {.rest = text}; text_next_line(&l);)
        if (text_after(l.line + strcspn(l.line, "\t"), "\t00000000\t"))
            return true;
    return text == NULL;
}

/* Whether a list of words has this one, in any case of letters, as kubeadm takes its names. */
static bool has_word(const char *words, const char *word)
{
    char one[EXECUTOR_IGNORE_BYTES];

    while (text_next_word(&words, " ", one, sizeof(one)))
        if (strcasecmp(one, word) == 0)
            return true;
    return false;
}

bool exec_ignores(const struct executor_config *cfg, const char *check, const char *kubeadm)
{
    for (size_t i = 0; i < cfg->ignore_count; i++) {
        const char *word = cfg->ignore[i];

        if (strcasecmp(word, "all") == 0 || strcasecmp(word, check) == 0 ||
            (kubeadm && has_word(kubeadm, word)))
            return true;
    }
    return false;
}

bool exec_has_cgroups(const struct exec_ctx *ctx, const struct kubernetes *rules)
{
    return rules->cgroup_v1 || files_exists(ctx, CGROUP_V2) ||
           exec_ignores(ctx->cfg, CGROUPS_CHECK, CGROUPS_KUBEADM);
}
