#include "peer/command/base/daemon.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/command/base/unit_text.h"
#include "peer/config/config_load.h"
#include "peer/control/notify.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/spawn.h"
#include "protocol/base/mem.h"

#define START_MS    90000 /* as long as systemd gives a service */
#define UNIT_PATH   "/etc/systemd/system/" DAEMON_UNIT
#define DROPIN_PATH UNIT_PATH ".d/up.conf"
#define UNIT_BYTES  ((size_t)1024 * 1024)
#define MARK        UNIT_TEXT_MARK

static const char *config_file(const struct call *call)
{
    return call->config_file ? call->config_file : getenv("KPEER_CONFIG");
}

/* A command line of kpeer's. */
struct arguments {
    char *argv[COMMAND_SETTINGS_MAX + 8]; /* NULL-ended */
    size_t count;
    bool failed; /* out of memory */
};

#define cleanup_arguments __attribute__((cleanup(free_arguments)))

static void free_arguments(struct arguments *a)
{
    for (size_t i = 0; i < a->count; i++)
        free(a->argv[i]);
}

static void add_argument(struct arguments *a, const char *text)
{
    char *copy = a->count + 1 < COUNT_OF(a->argv) ? strdup(text) : NULL;

    a->failed |= !copy;
    if (copy)
        a->argv[a->count++] = copy;
}

/* `program`, `word` and the settings that `call` was given by flags, as one argument each. */
static struct arguments make_arguments(const struct call *call, const char *program, const char *word)
{
    struct arguments a = {0};
    const char *file = config_file(call);
    /* A relative --config would mean another file to a daemon. */
    cleanup_free char *full = file ? realpath(file, NULL) : NULL;

    add_argument(&a, program);
    add_argument(&a, word);
    if (file)
        add_argument(&a, TEXTF("--config=%s", full ? full : file));
    for (const struct config_setting *s = call->setting; s < call->setting + call->setting_count; s++) {
        const char *flag = s->key->flag, *positive = text_after(flag, "no-");

        if (s->key->arg)
            add_argument(&a, TEXTF("--%s=%s", flag, s->value));
        else if (strcmp(s->value, s->key->const_value ? s->key->const_value : "true") == 0)
            add_argument(&a, TEXTF("--%s", flag));
        else
            add_argument(&a, positive ? TEXTF("--%s", positive) : TEXTF("--%s=false", flag));
    }
    return a;
}

/* Returns the exit status, or -1 after a signal. */
static int await_child(pid_t pid)
{
    int status = 0;

    while (waitpid(pid, &status, 0) < 0)
        if (errno != EINTR)
            return -1;
    return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

int daemon_own_path(char out[static PATH_MAX], struct err *err)
{
    ssize_t n = readlink("/proc/self/exe", out, PATH_MAX - 1);

    if (n <= 0)
        return err_errno(err, errno, "finding kpeer's own path");
    out[n] = '\0';
    return 0;
}

int daemon_run_up(const struct call *call, const char *const *more, struct err *err)
{
    char program[PATH_MAX];
    pid_t pid;
    int code = daemon_own_path(program, err);

    if (code)
        return code;
    cleanup_arguments struct arguments a = make_arguments(call, program, "up");
    for (; *more; more++)
        add_argument(&a, *more);
    if (a.failed || posix_spawn(&pid, program, NULL, NULL, a.argv, environ))
        return err_set(err, KPEER_EIO, "kpeer up could not be started");
    int status = await_child(pid);
    return status < 0 ? COMMAND_DETACHED : status;
}

/* ---- a background process ---- */

int daemon_take_turn(const struct config *cfg, struct err *err)
{
    int fd = -1;

    if (mkdir(cfg->state_dir, 0711) == 0 || errno == EEXIST)
        fd = open(cfg->state_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0 && flock(fd, LOCK_EX) == 0)
        return fd;
    err_errno(err, errno, "state directory %s", cfg->state_dir);
    file_close(&fd);
    return KPEER_EIO;
}

/* In the child, where only async-signal-safe calls belong: away from the terminal, then the agent. */
static void become_agent(char **argv, const char *program, int log_fd, int ready_fd)
{
    int null_fd = open("/dev/null", O_RDWR);

    if (setsid() < 0 || null_fd < 0 || dup2(null_fd, 0) < 0 || dup2(log_fd, 1) < 0 || dup2(log_fd, 2) < 0 ||
        fcntl(ready_fd, F_SETFD, 0) || chdir("/"))
        _exit(127);
    execv(program, argv);
    _exit(127);
}

static int start_background(const struct call *call, char *how, size_t how_bytes, struct err *err)
{
    const char *log_path = TEXTF("%s/agent.log", call->cfg.state_dir);
    char program[PATH_MAX];
    int pipe_fd[2];
    int code = daemon_own_path(program, err);

    if (code)
        return code;
    cleanup_fd int log_fd = open(log_path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW, 0640);
    if (log_fd < 0)
        return err_errno(err, errno, "log %s", log_path);
    if (pipe2(pipe_fd, O_CLOEXEC))
        return err_errno(err, errno, "starting the agent");
    cleanup_arguments struct arguments a = make_arguments(call, program, "agent");
    add_argument(&a, TEXTF("--ready-fd=%d", pipe_fd[1]));
    pid_t pid = a.failed ? -1 : fork();
    if (pid == 0)
        become_agent(a.argv, program, log_fd, pipe_fd[1]);
    close(pipe_fd[1]);
    code = pid < 0 ? err_errno(err, errno, "starting the agent") : notify_wait(pipe_fd[0], START_MS, err);
    close(pipe_fd[0]);
    snprintf(how, how_bytes, "background process, log in %s", log_path);
    if (code && err && !err->hint[0])
        err_hint(err, "its log is %s", log_path);
    return code;
}

/* ---- a systemd unit ---- */

bool daemon_has_systemd(const struct config *cfg)
{
    struct stat st;

    return !cfg->dry_run && geteuid() == 0 && stat("/run/systemd/system", &st) == 0 && S_ISDIR(st.st_mode);
}

/* Runs systemctl or journalctl with its output on our standard error. Returns its exit status, or -1. */
static int run_tool(const char *tool, const char *const *args)
{
    static char path_env[] = "PATH=" SPAWN_PATH, lang_env[] = "LANG=C.UTF-8";
    char *env[] = {path_env, lang_env, NULL};
    posix_spawn_file_actions_t actions;
    char program[CONFIG_PATH_BYTES];
    int failed;
    pid_t pid;

    if (spawn_find(tool, program, sizeof program, NULL))
        return -1;
    if (posix_spawn_file_actions_init(&actions))
        return -1;
    failed = posix_spawn_file_actions_adddup2(&actions, 2, 1) ||
             posix_spawn(&pid, program, &actions, NULL, (char *const *)(uintptr_t)args, env);
    posix_spawn_file_actions_destroy(&actions);
    return failed ? -1 : await_child(pid);
}

static int run_systemctl(const struct config *cfg, struct err *err, const char *verb, const char *option,
                         const char *unit)
{
    const char *tool =
        cfg->executor.tools[TOOL_SYSTEMCTL][0] ? cfg->executor.tools[TOOL_SYSTEMCTL] : "systemctl";
    const char *args[5] = {"systemctl", verb, NULL, NULL, NULL};
    size_t n = 2;
    int status;

    if (option)
        args[n++] = option;
    if (unit)
        args[n++] = unit;
    status = run_tool(tool, args);
    if (status == 0)
        return 0;
    return err_set(err, KPEER_EIO, "systemctl %s %s failed (status %d)", verb, unit ? unit : "", status);
}

/* What the environment says of a key, as NAME=VALUE; NULL: nothing. */
static const char *env_entry(char *const *env, const struct config_key *key)
{
    char name[64];
    size_t n;

    config_env_name(key, name);
    n = strlen(name);
    for (; *env; env++)
        if (strncmp(*env, name, n) == 0 && (*env)[n] == '=')
            return *env;
    return NULL;
}

static void put_environment(FILE *to, char *const *env)
{
    for (size_t i = 0; i < config_schema_count; i++) {
        const char *entry = env_entry(env, &config_schema[i]);

        if (entry)
            unit_text_put_variable(to, entry);
    }
}

int daemon_unit_text(const struct call *call, const char *program, char *const *env, bool dropin, char **out,
                     struct err *err)
{
    const char *start = strstr(daemon_unit, "ExecStart=");
    cleanup_arguments struct arguments a = make_arguments(call, program, "agent");
    char *text = NULL;
    size_t n;
    FILE *to = a.failed ? NULL : open_memstream(&text, &n);

    if (!to)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    fputs(MARK, to);
    if (dropin)
        fputs("[Service]\nExecStart=\n", to);
    else
        fprintf(to, "%.*s", (int)(start - daemon_unit), daemon_unit);
    put_environment(to, env);
    unit_text_put_start(to, a.argv);
    if (!dropin)
        fputs(strchr(start, '\n') + 1, to);
    if (fclose(to)) {
        free(text);
        return err_set(err, KPEER_ENOMEM, "out of memory");
    }
    *out = text;
    return 0;
}

/* Whether `up` was told anything that a unit which runs `kpeer agent` does not say. */
static bool was_told(const struct call *call, char *const *env)
{
    bool told = call->setting_count > 0 || config_file(call);

    for (size_t i = 0; !told && i < config_schema_count; i++)
        told = env_entry(env, &config_schema[i]) != NULL;
    return told;
}

static bool packaged_unit(void)
{
    return access("/usr/lib/systemd/system/" DAEMON_UNIT, F_OK) == 0 ||
           access("/lib/systemd/system/" DAEMON_UNIT, F_OK) == 0 ||
           access("/usr/local/lib/systemd/system/" DAEMON_UNIT, F_OK) == 0;
}

/* Whether a file of a unit is one that `up` wrote. */
static bool is_ours(const char *path)
{
    char head[sizeof MARK];
    cleanup_fd int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);

    return fd >= 0 && read(fd, head, sizeof head - 1) == (ssize_t)(sizeof head - 1) &&
           memcmp(head, MARK, sizeof head - 1) == 0;
}

static int remove_ours(const char *path, struct err *err)
{
    if (is_ours(path) && unlink(path))
        return err_errno(err, errno, "unit %s", path);
    return 0;
}

static int remove_dropin(struct err *err)
{
    int code = remove_ours(DROPIN_PATH, err);

    if (!code)
        code = remove_ours(UNIT_TEXT_SECRETS_PATH, err);
    rmdir(UNIT_PATH ".d"); /* others may have theirs in it */
    return code;
}

static int write_secrets(const char *secrets, struct err *err)
{
    if (file_make_parents(UNIT_TEXT_SECRETS_PATH, err))
        return err->code;
    return file_put_text(UNIT_TEXT_SECRETS_PATH, secrets, 0600, err);
}

/* Writes the unit or its drop-in, and its secrets to a file of their own. */
static int write_unit(const char *path, const char *text, struct err *err)
{
    cleanup_free char *public_text = NULL;
    cleanup_text char *secrets = NULL;

    if (unit_text_split_secrets(text, &public_text, &secrets, err))
        return err->code;
    if (secrets ? write_secrets(secrets, err) : remove_ours(UNIT_TEXT_SECRETS_PATH, err))
        return err->code;
    if (file_make_parents(path, err))
        return err->code;
    return file_put_text(path, secrets ? public_text : text, 0644, err);
}

int daemon_hide_secrets(const struct config *cfg, struct err *err)
{
    const char *path = is_ours(DROPIN_PATH) ? DROPIN_PATH : UNIT_PATH;
    cleanup_text char *text = daemon_has_systemd(cfg) && is_ours(path) ? file_text(path, UNIT_BYTES) : NULL;
    cleanup_free char *public_text = NULL;
    cleanup_text char *secrets = NULL;

    if (text && unit_text_split_secrets(text, &public_text, &secrets, err))
        return err->code;
    if (!secrets)
        return 0;
    if (write_secrets(secrets, err) || file_put_text(path, public_text, 0644, err))
        return err->code;
    return run_systemctl(cfg, err, "daemon-reload", NULL, NULL);
}

/* A unit that is there, a package's or the administrator's, is used as it is; what `up` was told is put
 * beside it. Where there is none we write all of it. What an earlier `up` was told is over. */
static int make_unit(const struct call *call, struct err *err)
{
    bool packaged = packaged_unit(),
         theirs = packaged || (access(UNIT_PATH, F_OK) == 0 && !is_ours(UNIT_PATH));
    bool dropin = theirs && was_told(call, environ);
    cleanup_free char *text = NULL;
    char program[PATH_MAX];
    int code = daemon_own_path(program, err);

    if (!code)
        code = daemon_unit_text(call, program, environ, theirs, &text, err);
    if (!code)
        code = dropin ? write_unit(DROPIN_PATH, text, err) : remove_dropin(err);
    if (!code && !theirs)
        code = write_unit(UNIT_PATH, text, err);
    return !code && packaged ? remove_ours(UNIT_PATH, err) : code;
}

static int start_unit(const struct call *call, char *how, size_t how_bytes, struct err *err)
{
    static const char *const journal[] = {"journalctl", "-u",  DAEMON_UNIT,  "-n", "5",
                                          "-o",         "cat", "--no-pager", NULL};
    bool stood = daemon_is_set_up(&call->cfg);
    int code = make_unit(call, err);

    if (!code) /* which also has systemd read all units anew */
        code = run_systemctl(&call->cfg, err, "enable", "--quiet", DAEMON_UNIT);
    if (code)
        return code;
    code = run_systemctl(&call->cfg, err, "start", NULL, DAEMON_UNIT);
    /* ^C reached systemctl as well, which only waited: systemd goes on. */
    if (code && !command_stopped()) {
        run_tool("journalctl", journal);
        /* It would be started again and again, at boot too, by nobody's wish, unless it was set up before: a
         * member whose disk is full comes back by itself once there is room. */
        if (!stood)
            daemon_remove(&call->cfg, NULL);
        return err_hint(err, "`sudo journalctl -u kpeer`");
    }
    snprintf(how, how_bytes, "systemd unit %s", DAEMON_UNIT);
    return 0;
}

int daemon_start(const struct call *call, char *how, size_t how_bytes, struct err *err)
{
    if (daemon_has_systemd(&call->cfg))
        return start_unit(call, how, how_bytes, err);
    return start_background(call, how, how_bytes, err);
}

static bool has_unit(const struct config *cfg)
{
    return daemon_has_systemd(cfg) && (access(UNIT_PATH, F_OK) == 0 || packaged_unit());
}

bool daemon_is_set_up(const struct config *cfg)
{
    return has_unit(cfg) && (is_ours(UNIT_PATH) || is_ours(DROPIN_PATH) ||
                             run_systemctl(cfg, NULL, "is-enabled", "--quiet", DAEMON_UNIT) == 0);
}

bool daemon_runs(const struct config *cfg)
{
    return has_unit(cfg) && run_systemctl(cfg, NULL, "is-active", "--quiet", DAEMON_UNIT) == 0;
}

static bool file_has_value(const char *path, const char *value)
{
    cleanup_free char *unit = file_text(path, UNIT_BYTES);

    return unit && unit_text_has_value(unit, value);
}

/* Whether `up` was told this file or folder, by a flag or a variable. */
static bool unit_names(const char *path)
{
    return file_has_value(UNIT_PATH, path) || file_has_value(DROPIN_PATH, path);
}

bool daemon_owns(const struct config *cfg)
{
    cleanup_free struct config *plain = malloc(sizeof *plain);
    cleanup_free char *file = realpath(cfg->file, NULL);
    struct config_source src = {.file = file && unit_names(file) ? file : NULL};

    if (!plain || unit_names(cfg->state_dir))
        return true;
    config_default(plain);
    config_load(plain, &src, NULL);
    return strcmp(plain->state_dir, cfg->state_dir) == 0;
}

int daemon_remove(const struct config *cfg, struct err *err)
{
    int code;

    if (!has_unit(cfg))
        return 0;
    code = run_systemctl(cfg, err, "disable", "--now", DAEMON_UNIT);
    if (code || (!is_ours(UNIT_PATH) && !is_ours(DROPIN_PATH)))
        return code;
    code = remove_ours(UNIT_PATH, err);
    if (!code)
        code = remove_dropin(err);
    return code ? code : run_systemctl(cfg, err, "daemon-reload", NULL, NULL);
}
