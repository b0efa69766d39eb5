/* The errors of system pods that kpeer knows, and what it says about any pod that fails. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/checks/health/cause.h"
#include "peer/executor/kube/parse.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

enum remedy {
    READ_LOG,
    EDIT_CONFIG,
    EDIT_SPEC,
    PULL_IMAGE,
    FIX_HOST,
    RAISE_MEMORY,
    FIND_PORT,
    CHECK_NODES,
    CHECK_LOAD
};

/* Whether the error also counts while the container runs. */
enum running { NEVER, IF_SUSPECTED, ALWAYS };

struct known_error {
    const char *text; /* a part of the error; after ^, its beginning */
    const char *meaning;
    enum remedy remedy;
    enum running running;
};

#define COREFILE "its Corefile is invalid"
#define CONFIG   "its configuration is invalid"
#define RULES    "it cannot write its packet filter rules"
#define IMAGE    "its image cannot be pulled"
#define FLAG     "a command-line flag is invalid"
#define RELOADED "plugin/reload: Running configuration" /* CoreDNS has loaded a Corefile since */

/* The first row that matches counts. */
static const struct known_error known_errors[] = {
    /* CoreDNS: plugin/loop/loop.go, plugin/reload/reload.go, plugin/pkg/parse/host.go, and Caddy's parser */
    {"plugin/loop: Loop (",
     "a forwarding loop: `forward` in its Corefile, or the host's resolv.conf, points at itself", EDIT_CONFIG,
     NEVER},
    {"Corefile changed but reload failed", COREFILE ", so its next start will fail", EDIT_CONFIG, ALWAYS},
    {"no nameservers found",
     "the host's resolv.conf has no name server; add one, or name one after `forward`", EDIT_CONFIG, NEVER},
    {"Error during parsing", COREFILE, EDIT_CONFIG, NEVER},
    {"^plugin/", COREFILE, EDIT_CONFIG, NEVER},
    /* kube-proxy: cmd/kube-proxy/app, and the proxiers in pkg/proxy */
    {"Failed to execute iptables-restore", RULES, FIX_HOST, IF_SUSPECTED},
    {"Failed to ensure chain", RULES, FIX_HOST, IF_SUSPECTED},
    {"nftables sync failed", RULES, FIX_HOST, IF_SUSPECTED},
    {"iptables is not available on this host", RULES, FIX_HOST, NEVER},
    {"unable to create proxier", RULES, FIX_HOST, NEVER},
    {"unable to create ipv4 proxier", RULES, FIX_HOST, NEVER},
    {"can't use the IPVS proxier", RULES, FIX_HOST, NEVER},
    {"failed complete: open ", "its configuration file does not exist", EDIT_SPEC, NEVER},
    {"failed complete", CONFIG, EDIT_CONFIG, NEVER},
    {"failed validate", CONFIG, EDIT_CONFIG, NEVER},
    /* Flannel: its iptables manager, and its subnet manager for Kubernetes */
    {"Failed to ensure iptables rules", RULES, FIX_HOST, IF_SUSPECTED},
    {"error parsing subnet config", CONFIG, EDIT_CONFIG, NEVER},
    /* the kubelet: pkg/kubelet/images/types.go; the runtime's reason for an exit; the scheduler's condition
     */
    {"^ErrImagePull", IMAGE, PULL_IMAGE, NEVER},
    {"^ImagePullBackOff", IMAGE, PULL_IMAGE, NEVER},
    {"^ErrImageNeverPull", "its image is not on the host", PULL_IMAGE, NEVER},
    {"^InvalidImageName", "its image name is invalid", EDIT_SPEC, NEVER},
    {"ErrImagePull: ", IMAGE, PULL_IMAGE, NEVER},
    {"ImagePullBackOff: ", IMAGE, PULL_IMAGE, NEVER},
    {"^OOMKilled", "it ran out of memory", RAISE_MEMORY, NEVER},
    {"^Unschedulable", "it cannot be scheduled on any host", CHECK_NODES, NEVER},
    /* kube-controller-manager and kube-scheduler, which begin this with "l" and "L" */
    {"eaderelection lost", "the API server was too slow to renew its lease", CHECK_LOAD, NEVER},
    /* any Go program: pflag, flag, os/exec and the C library's error texts */
    {"unknown flag: ", FLAG, EDIT_SPEC, NEVER},
    {"flag provided but not defined", FLAG, EDIT_SPEC, NEVER},
    {"\" flag: ", FLAG, EDIT_SPEC, NEVER},
    {"executable file not found", "its command does not exist", EDIT_SPEC, NEVER},
    {"address already in use", "another program uses its port", FIND_PORT, NEVER},
};

static const struct known_error *find_known(const char *error, size_t n)
{
    for (const struct known_error *k = known_errors; k < known_errors + COUNT_OF(known_errors); k++) {
        bool anchored = k->text[0] == '^';
        const char *at = memmem(error, n, k->text + anchored, strlen(k->text + anchored));

        if (at && (!anchored || at == error))
            return k;
    }
    return NULL;
}

/* The runtime repeats the image and its URL in quotes before the reason. Keeps the first name and the reason.
 */
static void shorten_pull_error(char *error)
{
    char *image = strchr(error, '"'), *end = image ? strchr(image + 1, '"') : NULL, *reason = end;

    for (char *at = end; at && (at = strstr(at + 1, "\": ")) != NULL;)
        reason = at;
    if (end)
        memmove(end, reason, strlen(reason) + 1);
}

void cause_take_error(struct pod_failure *f, const char *reason, const char *message)
{
    char whole[2 * ERR_TEXT_BYTES];

    snprintf(whole, sizeof whole, "%s%s%s", reason, *reason && *message ? ": " : "", message);
    f->known = find_known(whole, strlen(whole));
    parse_mask(whole);
    if (f->known && f->known->remedy == PULL_IMAGE)
        shorten_pull_error(whole);
    mem_clip_words(f->error, sizeof f->error, whole);
}

/* The last line with a known error that counts at `least`; NULL: there is none. */
static const char *find_known_line(const char *log, enum running least, const struct known_error **known)
{
    const char *found = NULL;

    while (*log) {
        size_t n = strcspn(log, "\n");
        const struct known_error *k = find_known(log, n);

        if (k && k->running >= least) {
            found = log;
            *known = k;
        }
        log += n + (log[n] != '\0');
    }
    return found;
}

/* A structured line has its subject before the error, where last_words_of leaves it out. */
void cause_take_log(struct pod_failure *f, const char *log)
{
    last_words_of(log, f->error);
    f->known = find_known(f->error, strlen(f->error));
    if (f->known)
        return;
    const struct known_error *known = NULL;
    const char *line = find_known_line(log, NEVER, &known);
    char words[LAST_WORDS_BYTES] = "";

    if (line)
        last_words_at(line, words);
    if (line && strcmp(words, f->error) == 0)
        f->known = known;
}

bool cause_take_running(struct pod_failure *f, const char *log, bool suspected)
{
    const struct known_error *known = NULL;
    const char *line = find_known_line(log, suspected ? IF_SUSPECTED : ALWAYS, &known);

    if (!line || strstr(line, RELOADED))
        return false;
    f->known = known;
    last_words_at(line, f->error);
    return true;
}

/* ---- the next step ---- */

/* "170Mi" becomes "340Mi". */
static int word_memory_step(const struct pod_failure *f, const char *kubectl,
                            char next[static ERR_HINT_BYTES])
{
    char *unit = NULL;
    double limit = strtod(f->memory, &unit);

    if (limit <= 0)
        return snprintf(next, ERR_HINT_BYTES,
                        "free memory on that host; its users: `ps aux --sort=-rss | head`");
    return snprintf(next, ERR_HINT_BYTES, HINT_ON "a master: `%s set resources %s -c %s --limits=memory=%s`",
                    HINT_SYNTAX(kubectl), HINT_WORD(f->owner), HINT_WORD(f->container),
                    HINT_WORD(TEXTF("%.15g%s", 2 * limit, unit)));
}

/* A restart follows the fix, because the kubelet waits for up to five minutes between two starts. Returns the
 * length, as snprintf does. */
static int word_step(const struct pod_failure *f, enum remedy remedy, const char *kubectl,
                     char next[static ERR_HINT_BYTES])
{
    switch (remedy) {
    case EDIT_CONFIG:
        return snprintf(
            next, ERR_HINT_BYTES, HINT_ON "a master: `%s edit configmap %s`; then: `%s rollout restart %s`",
            HINT_SYNTAX(kubectl), HINT_WORD(f->config_map), HINT_SYNTAX(kubectl), HINT_WORD(f->owner));
    case EDIT_SPEC:
        return snprintf(next, ERR_HINT_BYTES,
                        HINT_ON "a master, revert the last change: `%s rollout undo %s`; or: `%s edit %s`",
                        HINT_SYNTAX(kubectl), HINT_WORD(f->owner), HINT_SYNTAX(kubectl), HINT_WORD(f->owner));
    case PULL_IMAGE:
        if (f->is_users)
            return snprintf(next, ERR_HINT_BYTES,
                            HINT_ON "each host, check that the registry is reachable and has this image; or "
                                    "load it: `sudo kpeer images load FILE`");
        return snprintf(next, ERR_HINT_BYTES,
                        PROBE_REPAIR "; if the image name is wrong, on a master: `%s rollout undo %s`",
                        HINT_SYNTAX(kubectl), HINT_WORD(f->owner));
    case FIX_HOST:
        return snprintf(next, ERR_HINT_BYTES, "`sudo kpeer preflight --fix`; then: " PROBE_REPAIR);
    case RAISE_MEMORY:
        return word_memory_step(f, kubectl, next);
    case CHECK_NODES:
        return snprintf(next, ERR_HINT_BYTES,
                        HINT_ON "a master, change the hosts or the pod: `%s describe nodes`; `%s edit %s`",
                        HINT_SYNTAX(kubectl), HINT_SYNTAX(kubectl), HINT_WORD(f->owner));
    default:
        return snprintf(next, ERR_HINT_BYTES,
                        PROBE_REPAIR "; if it still fails, on a master: `%s describe pod %s`",
                        HINT_SYNTAX(kubectl), HINT_WORD(f->name));
    }
}

static void word_next(const struct pod_failure *f, char next[static ERR_HINT_BYTES])
{
    enum remedy remedy = f->known ? f->known->remedy : READ_LOG;
    const char *kubectl = TEXTF(CAUSE_KUBECTL " -n %s", HINT_WORD(f->space));

    if (remedy == EDIT_CONFIG && !f->config_map[0])
        remedy = EDIT_SPEC;
    const char *log = f->is_network && f->log_flags
                          ? TEXTF(HINT_ON "a master: `%s logs %s -c %s%s`", HINT_SYNTAX(kubectl),
                                  HINT_WORD(f->name), HINT_WORD(f->container), HINT_SYNTAX(f->log_flags))
                          : "";
    if (*log && remedy == READ_LOG)
        text_format(next, ERR_HINT_BYTES, "%s%s", f->is_users ? "" : PROBE_REPAIR "; if it still fails, ",
                    log);
    else if (remedy == FIND_PORT)
        text_format(next, ERR_HINT_BYTES,
                    "find the program that uses the port, and stop it: `sudo ss -ltunp`");
    else if (remedy == CHECK_LOAD)
        text_format(next, ERR_HINT_BYTES,
                    "it restarts automatically; if this recurs, check the CPU and disk load: `top`");
    else if (f->manifest[0])
        text_format(next, ERR_HINT_BYTES, PROBE_REPAIR "; or: `sudoedit %s`", HINT_WORD(f->manifest));
    else if (!f->owner[0] || word_step(f, remedy, kubectl, next) >= ERR_HINT_BYTES) /* never half a command */
        text_format(next, ERR_HINT_BYTES, HINT_ON "a master: `%s %s %s`", HINT_SYNTAX(kubectl),
                    f->owner[0] && remedy == EDIT_CONFIG ? "edit configmap" : "describe pod",
                    HINT_WORD(f->owner[0] && remedy == EDIT_CONFIG ? f->config_map : f->name));
    if (*log && remedy != READ_LOG && strlen(next) + strlen(log) + sizeof "; its log, " <= ERR_HINT_BYTES)
        text_append(next, ERR_HINT_BYTES, "; ", "its log, %s", log);
}

void cause_word(const struct pod_failure *f, struct step_result *result)
{
    text_format(result->text, sizeof result->text, "%spod %s/%s%s%s %s%s%s%s%s%s",
                f->is_network ? "the pod network's " : "", f->space, f->name, f->node[0] ? " on " : "",
                f->node, f->state,
                f->is_network && f->restarts
                    ? TEXTF(" (%lld restart%s)", f->restarts, f->restarts > 1 ? "s" : "")
                    : "",
                f->known ? ": " : "", f->known ? f->known->meaning : "",
                f->error[0] ? (f->known ? "; last error: " : ": ") : "", f->error);
    word_next(f, result->hint);
}
