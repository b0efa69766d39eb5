/*
 * What the functions that carry out a step work with: the configuration, the journal and a way to tell how it
 * goes.
 *
 * A context belongs to one worker process and one step. The features get it from the executor; nobody
 * makes one but the executor and tests.
 */
#ifndef KPEER_CONTEXT_H
#define KPEER_CONTEXT_H

#include <stdbool.h>
#include <stdint.h>

#include "peer/executor/base/config.h"
#include "peer/executor/base/journal/journal.h"
#include "peer/executor/base/spawn.h"
#include "protocol/base/clock.h"
#include "protocol/base/err.h"
#include "protocol/base/kubernetes.h"
#include "protocol/wire/step.h"

/* What a look at the work of processes remembers for the next one (patience.h). */
struct patience_seen {
    uint64_t at_ms;
    uint64_t written; /* bytes, by all of them */
};

struct exec_ctx {
    const struct executor_config *cfg;
    struct journal *journal;
    bool dry_run;         /* change nothing, say what would be done through exec_say */
    bool is_root;         /* whether this process has root's rights over the host */
    uint64_t deadline_ms; /* CLOCK_BOOTTIME milliseconds by which the step must be done … */
    uint32_t still_ms;    /* … unless something moves before: then so much later; 0: in any case */
    uint64_t last_ms;     /* … and by then, whatever moves */
    struct patience_seen seen;
    uint32_t told[64]; /* what was told last, to know what is new */
    uint32_t told_count;
    int agent_fd; /* where the agent is asked for files of other members (shared.h); 0: nobody is there */
    uint32_t step_id;
    enum step_kind kind;
    unsigned minor;         /* of Kubernetes, that the group has chosen; 0: none */
    unsigned newest;        /* minor version that works with the runtime here; 0: not known */
    bool upgrades;          /* Kubernetes' packages change though a cluster is on this host */
    bool other_network;     /* the pod network is not kpeer's Flannel; ask cni_of (network/cni.h) */
    bool api_down;          /* retries have run out, and no request has succeeded since (api/api.h) */
    int api_status;         /* the HTTP status of the last request; 0: no response */
    const char *kubeconfig; /* for requests; NULL: this host's own */
    /* For host/images/prefetch.c; may be NULL. Called with a temporary directory that has the packages of
     * containerd and kubeadm, and with NULL when all other packages have arrived. */
    void (*on_packages)(struct exec_ctx *ctx, const char *debs);
    /* Tells something worth showing; set by the executor, a collector in tests. */
    void (*progress)(void *arg, const struct step_progress *p);
    void *progress_arg;
};

/* How a step is carried out; `result` has room for what it answers. */
typedef int step_function(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                          struct err *err);

/* Tells a phase and a line (printf style; escaped, capped). `phase` may be NULL or empty, percent -1. Never a
 * secret. */
void exec_say(struct exec_ctx *ctx, const char *phase, int32_t percent, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/* The same for a line that the agent or a command acts on. */
void exec_say_with_reason(struct exec_ctx *ctx, enum reason_kind reason, const char *phase, int32_t percent,
                          const char *line);

/* Tells a document that a rehearsal would use, a line at a time. `what` names it. */
void exec_say_document(struct exec_ctx *ctx, const char *what, const char *text);

/* The program to run for `tool`: the configured path, or its name. Never NULL; good for
 * spawn_request.program. */
const char *exec_tool(const struct exec_ctx *ctx, enum executor_tool tool);

/* Whether a program is there, as spawn_find looks for it. */
bool exec_has_program(const char *program);

/* Milliseconds left until the step's deadline; 0 once it has passed. */
uint32_t exec_left_ms(const struct exec_ctx *ctx);

#define EXEC_ARGV_MAX 640 /* a command may name all parts of the images, or all packages */

/* Runs a tool with the step's remaining time as limit and its output as progress; argv[0] is filled in:
 * argv[0] of `argv` must be there and may be "". In dry_run it tells the command and returns 0 with empty
 * output and status 0. `input`, `kubeconfig`, `env` and `secret_output` as in struct spawn_request. `res` may
 * be NULL. Errors as spawn_check. */
struct exec_run {
    enum executor_tool tool;
    const char *const *argv; /* NULL-ended; argv[0] is ignored and replaced by the tool's name */
    const void *input;
    size_t input_bytes;
    int in_fd, out_fd; /* as in struct spawn_request */
    const char *kubeconfig;
    const char *const *env; /* as in struct spawn_request */
    /* In place of telling each line as progress; gets the struct exec_ctx. */
    void (*on_line)(void *ctx, bool is_stderr, const char *line);
    uint32_t timeout_ms; /* 0: what is left of the step's time */
    bool secret_output;
    bool quiet;     /* its output is not progress (a query) */
    bool constant;  /* as in struct spawn_request */
    bool read_only; /* changes nothing: run in dry_run too */
};
int exec_run(struct exec_ctx *ctx, const struct exec_run *run, struct spawn_result *res, struct err *err);

/* exec_run for a question: its answer is no progress, and a rehearsal asks too. What kubeadm answers hangs on
 * its arguments alone: an answer of the last half minute will do. */
int exec_ask(struct exec_ctx *ctx, enum executor_tool tool, const char *const *argv, uint32_t timeout_ms,
             struct spawn_result *res, struct err *err);

/* exec_run for a change whose output nobody needs. */
int exec_do(struct exec_ctx *ctx, enum executor_tool tool, const char *const *argv, uint32_t timeout_ms,
            struct err *err);

/* The output of a query to argv[0], a program that is not one of the tools; the caller frees it. NULL: the
 * program failed, or the root is a test's. `constant` as in struct spawn_request. */
char *exec_output(const struct exec_ctx *ctx, const char *const *argv, uint32_t timeout_ms, bool constant);

/* Whether this host is adopted, and has not been released since the executor started. */
bool exec_is_adopted(const struct exec_ctx *ctx);
int exec_end_adoption(const struct exec_ctx *ctx, struct err *err);

/* `systemctl VERB UNIT`, quietly; `unit` may be NULL. */
int exec_systemctl(struct exec_ctx *ctx, const char *verb, const char *unit, struct err *err);

/* "/etc/kubernetes" below the configured root: `path` is absolute, the answer goes into out[PATH_MAX-like
 * size]. */
int exec_path(const struct exec_ctx *ctx, const char *path, char *out, size_t out_bytes, struct err *err);

/* The same for one that is used at once: good for seven more calls of this thread. Without a root, as
 * everywhere but in tests, it is `path` itself. */
const char *exec_at(const struct exec_ctx *ctx, const char *path);

/* Waits up to `ms` or until the step is cancelled or its deadline is there: between two looks at a condition
 * that nothing announces. 0, or KPEER_ETIMEOUT, KPEER_ECANCELED. */
int exec_pause(struct exec_ctx *ctx, uint32_t ms, struct err *err);

/* Waits until what programs have written so far is on disk, wherever Kubernetes and container runtimes keep
 * their files; not in a rehearsal. kpeer syncs its own files one by one, but kubeadm and the runtimes leave
 * theirs to the kernel, which takes half a minute: a power cut before that empties files that the journal, or
 * a runtime's list of images, calls whole. KPEER_EIO: the disk did not take it; else as exec_pause, at once,
 * however long the disk still takes. */
int exec_sync(struct exec_ctx *ctx, struct err *err);

/* IPv4's; true where that cannot be told. */
bool exec_has_default_route(const struct exec_ctx *ctx);

/* Whether the user ignores a check: by kpeer's name for it, one of kubeadm's (separated by blanks; NULL: it
 * has none), or "all". */
bool exec_ignores(const struct executor_config *cfg, const char *check, const char *kubeadm);

/* Whether a kubelet of a version with these rules starts with the control groups that this host has, or the
 * user ignores that it would not. */
#define CGROUPS_CHECK   "cgroups"
#define CGROUPS_KUBEADM "SystemVerification"
bool exec_has_cgroups(const struct exec_ctx *ctx, const struct kubernetes *rules);

#endif
