#include "peer/executor/kube/last_words.h"

#include <ctype.h>
#include <fcntl.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/kube/parse.h"
#include "protocol/base/mem.h"

#define QUERY_MS   10000
#define LOG_MAX    (256 * 1024) /* of a container's log, from its end */
#define LINE_BYTES 4096
#define PODS       "/var/log/pods"
#define LOOK_MS    5000 /* between two looks at the kubelet */

/* "E1219 21:01:02.123456 7 run.go:74] …" → what follows the place; NULL for a line of another form. */
static const char *after_klog(const char *line, bool *error)
{
    const char *end;
    if (!strchr("IWEF", line[0]) || !isdigit((unsigned char)line[1]) || !isdigit((unsigned char)line[4]))
        return NULL;
    end = strstr(line, "] ");
    *error = line[0] == 'E' || line[0] == 'F';
    return end ? end + 2 : NULL;
}

/* Copies a quoted string, from after its opening quote, to an earlier position in the same buffer. */
static void unquote(char *to, const char *from)
{
    for (; *from && *from != '"'; from++) {
        if (*from == '\\' && from[1])
            from++;
        *to++ = *from;
    }
    *to = '\0';
}

/* The value of err="…" in a structured line, in place; a line without one stays as it is. */
static void take_err(char *line)
{
    const char *from = strstr(line, " err=\"");
    if (from)
        unquote(line, from + 6);
}

/* The runtime's error comes after names and IDs that would fill the whole message. */
static void take_sandbox_error(char *line)
{
    static const char reason[] = "CreatePodSandboxError: ";
    const char *from = strstr(line, reason), *error = from ? strstr(from, " desc = ") : NULL;
    if (!error)
        return;
    unquote(mempcpy(line, reason, strlen(reason)), error + strlen(" desc = "));
    char *id = strstr(line, " for sandbox \"");
    const char *rest = id ? strstr(id, "\": ") : NULL;
    if (rest)
        memmove(id, rest + 1, strlen(rest + 1) + 1);
}

/* The gist of a failed mount is at both ends of a long line (the kubelet's nestedpendingoperations.go). */
static void take_mount_error(char *line)
{
    char *from = strstr(line, "MountVolume."), *cut = from ? strstr(from, " (UniqueName: ") : NULL;
    const char *rest = cut ? strstr(cut, ") : ") : NULL;
    if (!rest)
        return;
    memmove(cut, rest + 2, strlen(rest + 2) + 1);
    memmove(line, from, strlen(from) + 1);
}

/* etcd logs JSON objects. */
static void take_json(char line[static LINE_BYTES])
{
    json_auto_t *entry = line[0] == '{' ? json_loads(line, 0, NULL) : NULL;
    const char *message = jpath_text_or_null(entry, "msg");
    const char *error = jpath_text_or_null(entry, "error");
    if (message)
        snprintf(line, LINE_BYTES, "%s%s%s", message, error ? ": " : "", error ? error : "");
}

/* Whether a line names an error by itself. */
static bool is_error(const char *line)
{
    return strncasecmp(line, "error", 5) == 0 || strncasecmp(line, "fatal", 5) == 0 ||
           strncmp(line, "panic: ", 7) == 0 || strstr(line, "level=fatal") || strstr(line, "level=error") ||
           strstr(line, "\"level\":\"fatal\"") || strncmp(line, "[FATAL] ", 8) == 0 ||
           strstr(line, " [ERROR][") || strstr(line, " [FATAL][") || /* Calico */
           strncmp(line, "flag provided but not defined", 29) == 0 || strstr(line, ": Failed at step ");
}

/* A listing of all flags, or of all threads, comes after the error that it is about. That there is no network
 * for pods yet is repeated for each pod, and hides why there is none. A ConfigMap or Secret is "not
 * registered" only until the kubelet starts to sync its pod. */
static bool is_noise(const char *line)
{
    return strstr(line, "NetworkPluginNotReady") || strstr(line, "\" not registered") || !line[0] ||
           isspace((unsigned char)line[0]) || strncmp(line, "goroutine ", 10) == 0 ||
           strncmp(line, "Usage:", 6) == 0 || strncmp(line, "Flags:", 6) == 0;
}

/* Copies the entry at `log` and returns the next one. klog writes an error of several lines as "err=<", those
 * lines behind tabs, and " >". */
static const char *copy_entry(const char *log, char line[static LINE_BYTES])
{
    size_t n = strcspn(log, "\r\n");
    line[0] = '\0';
    mem_append_text(line, LINE_BYTES, log, n);
    log += n + (log[n] != '\0');
    size_t used = strlen(line);
    if (used < 6 || strcmp(line + used - 6, " err=<") != 0)
        return log;
    line[used - 6] = ':';
    line[used - 5] = '\0';
    for (; *log == '\t'; log += n + (log[n] != '\0')) {
        n = strcspn(log, "\r\n");
        mem_append_text(line, LINE_BYTES, " ", 1);
        mem_append_text(line, LINE_BYTES, log + 1, n - 1);
    }
    return log;
}

static void put_words(char words[static LINE_BYTES], char out[static LAST_WORDS_BYTES])
{
    take_json(words);
    take_err(words);
    take_mount_error(words);
    take_sandbox_error(words);
    parse_mask(words); /* before it is cut: half a token would not be known for one */
    char printable[2 * LAST_WORDS_BYTES];
    text_escape(printable, sizeof printable, words, strlen(words));
    mem_clip_words(out, LAST_WORDS_BYTES, printable);
}

/* A pod also runs if the kubelet cannot report it, or its status, to the API server. */
static bool concerns_pod(const char *line, const char *name)
{
    return strstr(line, name) && !strstr(line, " a mirror pod") && !strstr(line, "Unable to write event") &&
           !strstr(line, " status for pod\"");
}

/* With a `name`, only errors that have it count. */
static void find_words(const char *log, const char *name, char out[static LAST_WORDS_BYTES])
{
    char error[LINE_BYTES] = "", last[LINE_BYTES] = "", line[LINE_BYTES];
    while (*log) {
        bool bad = false;
        log = copy_entry(log, line);
        const char *text = after_klog(line, &bad);
        text = text ? text : line;
        if (is_noise(text) || (name && !concerns_pod(text, name)))
            continue;
        memmove(last, text, strlen(text) + 1);
        if (bad || is_error(text))
            memcpy(error, last, sizeof error);
    }
    put_words(error[0] || name ? error : last, out);
}

void last_words_of(const char *log, char out[static LAST_WORDS_BYTES])
{
    find_words(log, NULL, out);
}

void last_words_at(const char *line, char out[static LAST_WORDS_BYTES])
{
    char entry[LINE_BYTES];
    copy_entry(line, entry);
    find_words(entry, NULL, out);
}

void last_words_kubelet_about(struct exec_ctx *ctx, time_t since, const char *name,
                              char out[static LAST_WORDS_BYTES])
{
    cleanup_result struct spawn_result res = {0};
    const char *from = TEXTF("--since=@%lld", (long long)since);
    const char *const argv[] = {
        "", "_SYSTEMD_UNIT=kubelet.service", from, "-n", "1000", "-o", "cat", "-q", "--no-pager", NULL};
    out[0] = '\0';
    if (exec_ask(ctx, TOOL_JOURNALCTL, argv, QUERY_MS, &res, NULL) == 0)
        find_words(res.out, name, out);
}

void last_words_kubelet(struct exec_ctx *ctx, time_t since, char out[static LAST_WORDS_BYTES])
{
    last_words_kubelet_about(ctx, since, NULL, out);
}

/* ---- containers ---- */

struct ended {
    char container[128]; /* the folder of its logs */
    char pod[96];
    unsigned times;
};

/* The runtime numbers a container's logs by its starts: 0.log, 1.log, … */
static unsigned newest_log(const char *folder, time_t since)
{
    cleanup_list struct file_list logs = file_list(folder, "*");
    unsigned most = 0, number;
    struct stat st;
    for (size_t i = 0; i < logs.count; i++)
        if (sscanf(logs.of[i].name, "%5u.log", &number) == 1 && number > most &&
            stat(logs.of[i].path, &st) == 0 && st.st_mtime >= since)
            most = number;
    return most;
}

/* A container that is being replaced writes to its log too, and each reboot has counted as a start. */
static bool started_before(const char *directory, unsigned start, time_t when)
{
    struct statx st;
    return statx(AT_FDCWD, TEXTF("%s/%u.log", directory, start), 0, STATX_BTIME, &st) == 0 &&
           st.stx_mask & STATX_BTIME && st.stx_btime.tv_sec < when;
}

static void look_at_pod(const struct file_entry *pod, time_t since, struct ended *worst)
{
    cleanup_list struct file_list containers = file_list(pod->path, "*");
    for (size_t i = 0; i < containers.count; i++) {
        struct ended one = {.times = newest_log(containers.of[i].path, since)};
        if (one.times > worst->times && !started_before(containers.of[i].path, one.times, since) &&
            mem_copy_text(one.container, sizeof one.container, containers.of[i].name) == 0 &&
            mem_copy_text(one.pod, sizeof one.pod, pod->name) == 0)
            *worst = one;
    }
}

/* A CRI runtime puts a time, "stderr" and "F" before each line. Docker writes a JSON object for each. */
static void strip_framing(char *log)
{
    char *to = log;
    for (char *line = log; *line;) {
        size_t n = strcspn(line, "\n");
        json_auto_t *docker = line[0] == '{' ? json_loadb(line, n, 0, NULL) : NULL;
        const char *from = jpath_text_or_null(docker, "log");
        const char *text = memmem(line, n, " F ", 3);
        from = from ? from : text ? text + 3 : line;
        size_t rest = strcspn(from, "\n");
        line += n + (line[n] != '\0');
        memmove(to, from, rest);
        to += rest;
        if (*line)
            *to++ = '\n';
    }
    *to = '\0';
}

static bool find_log(struct exec_ctx *ctx, const char *pod, const char *container, unsigned start,
                     char path[static FILES_PATH_BYTES], struct stat *st)
{
    int n = snprintf(path, FILES_PATH_BYTES, "%s/%s/%s/%u.log", exec_at(ctx, PODS), pod, container, start);
    return n > 0 && n < FILES_PATH_BYTES && !strchr(pod, '/') && !strchr(container, '/') &&
           stat(path, st) == 0 && S_ISREG(st->st_mode);
}

char *last_words_read(struct exec_ctx *ctx, const char *pod, const char *container, unsigned start,
                      time_t since)
{
    char path[FILES_PATH_BYTES];
    struct stat st;
    FILE *f =
        find_log(ctx, pod, container, start, path, &st) && st.st_mtime >= since ? fopen(path, "re") : NULL;
    if (!f)
        return NULL;
    char *log = calloc(1, LOG_MAX + 1);
    if (fseek(f, -LOG_MAX, SEEK_END) != 0)
        rewind(f);
    if (log && fread(log, 1, LOG_MAX, f) > 0)
        strip_framing(log);
    fclose(f);
    return log;
}

char *last_words_read_newest(struct exec_ctx *ctx, const char *prefix, const char *container, time_t since)
{
    cleanup_list struct file_list pods = file_list(exec_at(ctx, PODS), TEXTF("%s*", prefix));
    char path[FILES_PATH_BYTES];
    const char *pod = "";
    unsigned start = 0;
    time_t earliest = since;
    struct stat st;
    for (size_t i = 0; i < pods.count; i++) {
        unsigned newest = newest_log(TEXTF("%s/%s", pods.of[i].path, container), since);
        if (!find_log(ctx, pods.of[i].name, container, newest, path, &st) || st.st_mtime < since)
            continue;
        pod = pods.of[i].name;
        start = newest;
        since = st.st_mtime;
    }
    cleanup_free char *last = pod[0] ? last_words_read(ctx, pod, container, start, 0) : NULL;
    cleanup_free char *before =
        last && start ? last_words_read(ctx, pod, container, start - 1, earliest) : NULL;
    char *both = NULL;
    return last && asprintf(&both, "%s\n%s", before ? before : "", last) >= 0 ? both : NULL;
}

static void read_log(struct exec_ctx *ctx, const struct ended *worst, char out[static LAST_WORDS_BYTES])
{
    char said[LAST_WORDS_BYTES] = "";
    for (unsigned back = 0; back < 2 && !said[0]; back++) { /* the newest start may have no output yet */
        cleanup_free char *log = last_words_read(ctx, worst->pod, worst->container, worst->times - back, 0);
        if (log)
            last_words_of(log, said);
    }
    mem_clip_words(
        out, LAST_WORDS_BYTES,
        TEXTF("%s exited %u times%s%s", worst->container, worst->times, said[0] ? ": " : "", said));
}

/* Of the container that has ended most often, if more than `than` times; returns how often, else `than`. */
static unsigned find_worst(struct exec_ctx *ctx, const char *prefix, time_t since, unsigned than,
                           char out[static LAST_WORDS_BYTES])
{
    cleanup_list struct file_list pods = file_list(exec_at(ctx, PODS), TEXTF("%s*", prefix));
    struct ended worst = {.times = than};
    out[0] = '\0';
    for (size_t i = 0; i < pods.count; i++)
        look_at_pod(&pods.of[i], since, &worst);
    if (worst.container[0])
        read_log(ctx, &worst, out);
    return worst.times;
}

void last_words_container(struct exec_ctx *ctx, time_t since, char out[static LAST_WORDS_BYTES])
{
    last_words_pod(ctx, "", since, out);
}

void last_words_pod(struct exec_ctx *ctx, const char *prefix, time_t since, char out[static LAST_WORDS_BYTES])
{
    find_worst(ctx, prefix, since, 1, out); /* once is no sign yet: what it needs may have come later */
}

/* ---- the kubelet while kubeadm waits for it ---- */

void kubelet_watch_begin(struct kubelet_watch *w, struct exec_ctx *ctx)
{
    *w = (struct kubelet_watch){.ctx = ctx, .since = time(NULL), .starts = -1};
}

void kubelet_watch_started(struct kubelet_watch *w)
{
    char earlier[LAST_WORDS_BYTES];
    if (w->look_ms == 0) {
        w->ends = find_worst(w->ctx, "", 0, 0, earlier) + 1; /* the numbers of an earlier try go on */
        w->look_ms = clock_ms() + LOOK_MS;
        w->since = time(NULL); /* what it said without its configuration does not count */
    }
}

/* How often systemd has started it again; -1 where that cannot be told, or it runs. */
static int count_starts(struct exec_ctx *ctx)
{
    cleanup_result struct spawn_result res = {0};
    const char *const argv[] = {"", "show", "kubelet", "-p", "NRestarts", NULL};
    int starts;
    return exec_ask(ctx, TOOL_SYSTEMCTL, argv, QUERY_MS, &res, NULL) == 0 &&
                   sscanf(res.out, "NRestarts=%9d", &starts) == 1
               ? starts
               : -1;
}

/* kubeadm says nothing for minutes while it waits for an API server that never comes. */
static void tell_container(struct kubelet_watch *w)
{
    char said[LAST_WORDS_BYTES];
    w->ends = find_worst(w->ctx, "", w->since, w->ends, said);
    if (said[0])
        exec_say(w->ctx, "kubelet", -1, "waiting: %s", said);
}

int kubelet_watch_look(void *watch, struct err *err)
{
    struct kubelet_watch *w = watch;
    char said[LAST_WORDS_BYTES];
    if (w->look_ms == 0 || clock_ms() < w->look_ms)
        return 0;
    tell_container(w);
    int starts = count_starts(w->ctx);
    w->look_ms = clock_ms() + LOOK_MS;
    if (starts < 0)
        return 0;
    if (w->starts < 0 || starts < w->starts) {
        w->starts = starts;
        w->since = time(NULL) - LOOK_MS / 1000;
    }
    if (starts == w->starts)
        return 0;
    last_words_kubelet(w->ctx, w->since, said);
    exec_say(w->ctx, "kubelet", -1, "waiting: the kubelet has exited %d times: %s", starts - w->starts, said);
    bool same = said[0] && strcmp(said, w->said) == 0;
    memcpy(w->said, said, sizeof w->said);
    if (!same || starts < w->starts + 2)
        return 0;
    err_set(err, KPEER_EIO, "the kubelet exits as soon as it starts: %s", said);
    err_hint(err, LAST_WORDS_HINT);
    return KPEER_EIO;
}
