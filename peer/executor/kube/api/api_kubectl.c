/* The only uses of kubectl. */
#include <fnmatch.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/api/api_retry.h"
#include "peer/executor/kube/manifest.h"
#include "protocol/base/hint.h"

#define APPLY_MS 60000

static int run_kubectl(struct exec_ctx *ctx, const void *arg, struct spawn_result *res, struct err *err)
{
    struct exec_run run = *(const struct exec_run *)arg;
    run.kubeconfig = ctx->kubeconfig ? ctx->kubeconfig : exec_at(ctx, KUBE_ADMIN);
    return exec_run(ctx, &run, res, err);
}

int api_apply_manifest(struct exec_ctx *ctx, const char *yaml, bool validate, struct err *err)
{
    const char *cache = TEXTF("%s", exec_at(ctx, API_CACHE));
    const char *const argv[] = {
        "", "apply", "-f", "-", "--cache-dir", cache, validate ? NULL : "--validate=false", NULL};
    const struct exec_run run = {TOOL_KUBECTL, argv, yaml, strlen(yaml), .timeout_ms = APPLY_MS};
    return api_retry(ctx, &(struct api_retry){.attempt = run_kubectl, .arg = &run}, NULL, err);
}

/* Appends a line of kubectl's without the values that it repeats. False: the rest of the error is free text
 * or a dump. Quoted text stays only after a word that introduces a name, or if the documents do not have it.
 */
static bool append_reason(char reason[static ERR_TEXT_BYTES], char *line, const char *yaml)
{
    static const char *const ends[] = {", got ", "denied the request", "denied request", "[]byte", "!!"};
    size_t length = strlen(line);

    for (size_t i = 0; i < COUNT_OF(ends); i++)
        if (strstr(line, ends[i]))
            strstr(line, ends[i])[*ends[i] == 'd' ? strlen(ends[i]) : 0] = '\0';
    for (size_t at = 0, n = 0; line[at]; at += n) {
        bool is_quoted = line[at] == '"';

        for (n = 1; line[at + n] && line[at + n] != '"'; n++)
            n += line[at + n] == '\\' && line[at + n + 1];
        const char *value = TEXTF("%.*s", (int)n - 1, line + at + 1);
        bool is_hidden = is_quoted &&
                         fnmatch("*@(The +([A-Za-z])|kind|version|namespaces|webhook|service) ", reason,
                                 FNM_EXTMATCH) != 0 &&
                         (fnmatch("*value: ", reason, 0) == 0 || strchr(value, '\\') || strstr(yaml, value));
        n += is_quoted && line[at + n];
        text_append(reason, ERR_TEXT_BYTES, at ? "" : " ", "%s",
                    is_hidden ? "***" : TEXTF("%.*s", (int)n, line + at));
    }
    return strlen(line) == length;
}

int api_apply_confidential(struct exec_ctx *ctx, const char *yaml, struct spawn_result *res, struct err *err)
{
    const char *const argv[] = {"",
                                "apply",
                                "--server-side",
                                "--force-conflicts",
                                "--validate=false",
                                "-o=name",
                                "-f",
                                "-",
                                "--cache-dir",
                                TEXTF("%s", exec_at(ctx, API_CACHE)),
                                NULL};
    const struct exec_run run = {TOOL_KUBECTL, argv, yaml, strlen(yaml), .secret_output = true};
    char reason[ERR_TEXT_BYTES] = "";
    int rc = run_kubectl(ctx, &run, res, err);

    if (rc != KPEER_EIO || !res->errout_bytes)
        return rc;
    const char *kind = strstr(res->errout, "no matches for kind");
    for (struct text_lines l = {.rest = kind ? kind : res->errout}; text_next_line(&l);) {
        char cause[ERR_TEXT_BYTES]; /* For a webhook, it is short enough to keep the reason at its end. */

        if (api_classify(l.line, cause) != API_NO_FAILURE &&
            !append_reason(reason, strstr(l.line, "failed calling webhook") ? cause : l.line, yaml))
            break;
    }
    /* The API server reports an unknown field or a wrong type with the status 500. */
    bool may_pass = !strstr(reason, "typed patch object") &&
                    !strstr(reason, "failed to convert new object") &&
                    (strstr(reason, "(NotFound)") || strstr(res->errout, "failed calling webhook") ||
                     api_classify(res->errout, NULL) > API_REJECTED);
    return err_set(err, may_pass ? KPEER_EIO : KPEER_EREFUSED, "%s", reason);
}

/* kustomize's errors can hold whole objects. */
int api_kustomize(struct exec_ctx *ctx, const char *directory, int fd, struct err *err)
{
    const char *const argv[] = {"", "kustomize", directory, NULL};
    const struct exec_run run = {TOOL_KUBECTL, argv, .out_fd = fd, .secret_output = true, .read_only = true};
    int rc = exec_run(ctx, &run, NULL, err);

    return rc == KPEER_EIO ? err_set(err, KPEER_EINVAL, "kubectl kustomize %s fails: run it to see why",
                                     HINT_WORD(directory))
                           : rc;
}

int api_exec_pause(struct exec_ctx *ctx, const char *pod, uint32_t timeout_ms, json_t **out, struct err *err)
{
    const char *const argv[] = {
        "",   "exec",   pod,  "-n", PROBE_NAMESPACE, "-c", "pause", "--cache-dir", exec_at(ctx, API_CACHE),
        "--", "/pause", "-v", NULL};
    const struct exec_run run = {TOOL_KUBECTL, argv, .timeout_ms = timeout_ms, .quiet = true};
    cleanup_result struct spawn_result res = {0};
    char cause[ERR_TEXT_BYTES];
    int rc = run_kubectl(ctx, &run, &res, err);
    if (rc == 0)
        *out = json_string_nocheck(res.out);
    return rc && api_classify(res.errout, cause) != API_NO_FAILURE ? err_set(err, rc, "%s", cause) : rc;
}

int api_exec(struct exec_ctx *ctx, const char *space, const char *pod, const char *container,
             const json_t *words, uint32_t timeout_ms, struct err *err)
{
    const char *argv[EXEC_ARGV_MAX + 1] = {"",
                                           "exec",
                                           pod,
                                           "-n",
                                           space,
                                           TEXTF("--container=%s", container),
                                           "--cache-dir",
                                           exec_at(ctx, API_CACHE),
                                           "--"};
    const struct exec_run run = {TOOL_KUBECTL, argv, .timeout_ms = timeout_ms, .secret_output = true};

    for (size_t at = 0, i = 0; at < EXEC_ARGV_MAX; at++)
        argv[at] = argv[at] ? argv[at] : json_string_value(json_array_get(words, i++));
    return run_kubectl(ctx, &run, NULL, err);
}

int api_capture(const struct spawn_request *request, struct spawn_result *res, struct err *err)
{
    struct spawn_request as_admin = *request;
    as_admin.kubeconfig = KUBE_ADMIN;
    as_admin.env = (const char *const[]){"KUBERC=off", NULL};
    return spawn_run(&as_admin, res, err);
}
