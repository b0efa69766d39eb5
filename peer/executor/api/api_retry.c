/* The retry rule for kubectl and kubeadm. Both exit with status 1 for any failure, so their stderr decides.
 */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "peer/executor/api/api.h"
#include "peer/executor/kube/parse.h"
#include "protocol/base/mem.h"

#define UNAVAILABLE_MS 120000
#define FORBIDDEN_MS   60000
#define FIRST_PAUSE_MS 250
#define LAST_PAUSE_MS  4000
#define REPORT_MS      15000

/* The first row that matches a line counts. The texts are those of kubectl (pkg/cmd/util/helpers.go,
 * pkg/drain), apimachinery (pkg/api/errors, pkg/util/net), the API server, kubeadm and Go's net packages. */
static const struct {
    const char *text;
    enum api_failure failure;
} signs[] = {
    {"Warning: ", API_NO_FAILURE},
    {"WARNING", API_NO_FAILURE},
    {"(will retry after", API_NO_FAILURE},

    {"global timeout reached", API_GAVE_UP},
    {"to terminate: context deadline exceeded", API_GAVE_UP},
    {"tried to recover everything", API_GAVE_UP},
    {"rolled the state back", API_GAVE_UP},
    {"[ERROR ImagePull]", API_GAVE_UP}, /* the network errors in these two are not the API server's */
    {"[ERROR CRI]", API_GAVE_UP},

    {"x509: ", API_REJECTED},
    {"denied the request", API_REJECTED}, /* admission control answers with 403, too */
    {"denied request", API_REJECTED},
    {"violates PodSecurity", API_REJECTED},
    {"exceeded quota", API_REJECTED},
    {"database space exceeded", API_REJECTED},
    {"request is too large", API_REJECTED},

    {"(Expired)", API_EXPIRED},

    {"(Forbidden)", API_FORBIDDEN},
    {"forbidden: ", API_FORBIDDEN},
    /* A 403 during discovery: kubectl 1.23 concludes that the kind does not exist, 1.34 prints "unknown". */
    {"doesn't have a resource type", API_FORBIDDEN},
    {"no matches for kind", API_FORBIDDEN},
    {"\": unknown\n", API_FORBIDDEN},
    {"failed to download openapi: unknown", API_FORBIDDEN},

    {"(TooManyRequests)", API_UNAVAILABLE},
    {"(InternalError)", API_UNAVAILABLE},
    {"(ServiceUnavailable)", API_UNAVAILABLE},
    {"(Timeout)", API_UNAVAILABLE},
    {"(ServerTimeout)", API_UNAVAILABLE},
    {"Error from server: ", API_UNAVAILABLE}, /* a 500 without a reason, as all errors of etcd are */
    {"has received too many requests", API_UNAVAILABLE},
    {"try again later", API_UNAVAILABLE},
    {"an error on the server (", API_UNAVAILABLE},
    {"Internal error occurred", API_UNAVAILABLE},
    {"currently unable to handle", API_UNAVAILABLE},
    {"apiserver is shutting down", API_UNAVAILABLE},
    {"storage is (re)initializing", API_UNAVAILABLE},
    {"in the time allotted", API_UNAVAILABLE},
    {"request did not complete within", API_UNAVAILABLE},
    {"could not be completed at this time", API_UNAVAILABLE},
    {"etcdserver: ", API_UNAVAILABLE},
    {"rpc error: code = Unavailable", API_UNAVAILABLE},
    {"Unable to connect to the server", API_UNAVAILABLE},
    {"was refused - did you specify", API_UNAVAILABLE},
    {"dial tcp ", API_UNAVAILABLE},
    {"connection reset by peer", API_UNAVAILABLE},
    {"broken pipe", API_UNAVAILABLE},
    {"broken connection", API_UNAVAILABLE},
    {"use of closed network connection", API_UNAVAILABLE},
    {"http2: ", API_UNAVAILABLE},
    {"stream error: ", API_UNAVAILABLE},
    {": EOF", API_UNAVAILABLE},
    {"unexpected EOF", API_UNAVAILABLE},
    {"i/o timeout", API_UNAVAILABLE},
    {"TLS handshake timeout", API_UNAVAILABLE},
    {"Client.Timeout exceeded", API_UNAVAILABLE},
    {"context deadline", API_UNAVAILABLE},

    {"(AlreadyExists)", API_EXISTS},
    {"already exists", API_EXISTS},
    {"(NotFound)", API_NOT_FOUND},
    {"\" not found", API_NOT_FOUND},

    {"(Conflict)", API_UNKNOWN},
    {"Error from server (", API_REJECTED},
    {"must be logged in", API_REJECTED},
    {"is invalid", API_REJECTED},
    {"unknown flag", API_REJECTED},
    {"cannot delete ", API_REJECTED},
    {"error: timed out", API_REJECTED}, /* its own --timeout */

    {"To see the stack trace", API_NO_FAILURE},
};

/* "E1226 13:04:05.123456 …": client-go logs failures that it goes on to tolerate, such as a missing metrics
 * API. */
static bool is_log_line(const char *line, size_t n)
{
    return n > 6 && strchr("IWE", line[0]) && isdigit((unsigned char)line[1]) && line[5] == ' ';
}

static enum api_failure classify_line(const char *line, size_t n)
{
    if (line[0] == '\n' || is_log_line(line, n))
        return API_NO_FAILURE;
    for (size_t i = 0; i < COUNT_OF(signs); i++)
        if (memmem(line, n, signs[i].text, strlen(signs[i].text)))
            return signs[i].failure;
    return API_UNKNOWN;
}

enum api_failure api_classify(const char *text, char *cause)
{
    enum api_failure worst = API_NO_FAILURE;
    if (cause)
        cause[0] = '\0';
    for (const char *line = text ? text : ""; *line;) {
        size_t n = strcspn(line, "\n");
        size_t whole = n + (line[n] == '\n');
        enum api_failure failure = classify_line(line, whole);
        if (failure != API_NO_FAILURE && failure >= worst) {
            worst = failure;
            if (cause)
                spawn_escape(cause, SPAWN_LINE_BYTES, line, n);
        }
        line += whole;
    }
    if (cause)
        parse_mask(cause);
    return worst;
}

struct attempts {
    const struct api_retry *how;
    unsigned failed;
    uint32_t pause_ms;        /* before the next one */
    enum api_failure failure; /* of the last one */
    char cause[SPAWN_LINE_BYTES];
    uint64_t first_ms;     /* when the first one failed */
    uint64_t forbidden_ms; /* when the first 403 came; 0: none has */
    uint64_t report_ms;    /* when progress is due again */
};

static void note_failure(struct attempts *a, int rc, const struct spawn_result *res, const struct err *why)
{
    a->failure = API_REJECTED;
    if (rc == KPEER_EIO && res->signal == 0) {
        a->failure = api_classify(res->errout, a->cause);
    } else if (rc == KPEER_ETIMEOUT && !a->how->known_only) {
        a->failure = API_UNAVAILABLE;
        mem_clip_text(a->cause, sizeof a->cause, why->text);
    }
    if (a->how->only_if && !(res->errout && strstr(res->errout, a->how->only_if)))
        a->failure = API_REJECTED;
    if (a->failed++ == 0)
        a->first_ms = clock_ms();
    if (a->failure == API_FORBIDDEN && !a->forbidden_ms)
        a->forbidden_ms = clock_ms();
}

static bool is_transient(enum api_failure failure)
{
    return failure == API_FORBIDDEN || failure == API_UNAVAILABLE;
}

static bool is_retry_due(const struct attempts *a)
{
    uint64_t now = clock_ms();
    if (a->how->limit_ms && now >= a->first_ms + a->how->limit_ms)
        return false;
    if (a->failure == API_FORBIDDEN)
        return now < a->forbidden_ms + FORBIDDEN_MS;
    if (a->failure == API_UNAVAILABLE)
        return now < a->first_ms + UNAVAILABLE_MS;
    /* An expired list is one that kubectl pages itself. */
    return (a->failure == API_UNKNOWN || a->failure == API_EXPIRED) && !a->how->known_only && a->failed == 1;
}

/* Returns whether to make another attempt. */
static bool pause_for_retry(struct exec_ctx *ctx, struct attempts *a)
{
    uint32_t pause_ms = a->pause_ms;
    a->pause_ms = pause_ms < LAST_PAUSE_MS ? 2 * pause_ms : LAST_PAUSE_MS;
    /* An attempt that the deadline cuts short would replace the cause with a timeout. */
    if (a->how->once || ctx->api_down || !is_retry_due(a) || exec_left_ms(ctx) < 2 * pause_ms)
        return false;
    if (is_transient(a->failure) && clock_ms() >= a->report_ms) {
        exec_say(ctx, NULL, -1, "waiting for the API server: %s", a->cause);
        a->report_ms = clock_ms() + REPORT_MS;
    }
    return exec_pause(ctx, pause_ms, NULL) == 0;
}

static void explain_failure(const struct attempts *a, struct err *why)
{
    bool forbidden = a->failure == API_FORBIDDEN;
    char start[64];
    mem_clip_text(start, sizeof start, a->cause);
    if (!strstr(why->text, start)) /* it was not the last line, or the output is secret */
        err_wrap(why, "%s", a->cause);
    size_t n = strlen(why->text);
    if (a->failed > 1)
        snprintf(why->text + n, sizeof why->text - n, " (%u attempts in %u s)", a->failed,
                 (unsigned)((clock_ms() - a->first_ms) / 1000));
    err_hint(why, "%s, then run the command again",
             forbidden ? "check the user's RBAC bindings (for kubernetes-admin: the ClusterRoleBinding "
                         "kubeadm:cluster-admins, with /etc/kubernetes/super-admin.conf)"
                       : "check the API server (on a master: `sudo kpeer why`)");
}

int api_retry(struct exec_ctx *ctx, const struct api_retry *how, struct spawn_result *res, struct err *err)
{
    cleanup_result struct spawn_result unused = {0};
    struct attempts a = {.how = how, .pause_ms = FIRST_PAUSE_MS};
    struct err why = {0};
    int rc;
    res = res ? res : &unused;
    for (;;) {
        rc = how->attempt(ctx, how->arg, res, &why);
        if (rc != 0)
            note_failure(&a, rc, res, &why);
        if (rc == 0 || (a.failed > 1 && how->done != API_NO_FAILURE && a.failure == how->done)) {
            ctx->api_down = false;
            return 0;
        }
        if (!pause_for_retry(ctx, &a))
            break;
        spawn_result_fini(res);
    }
    if (spawn_canceled())
        return err_set(err, KPEER_ECANCELED, "stopped on request");
    if (is_transient(a.failure)) {
        ctx->api_down |= a.failed > 1 && !how->limit_ms;
        explain_failure(&a, &why);
    } else if (res->secret && a.cause[0]) { /* the error has none of its output */
        err_wrap(&why, "%s", a.cause);
    }
    if (err)
        *err = why;
    return rc;
}
