#include "peer/executor/checks/alert/alert.h"

#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/base/files.h"
#include "peer/executor/host/packages/packages.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/objects.h"
#include "protocol/base/hint.h"
#include "protocol/check/condition.h"
#include "protocol/wire/schema.h"
#include "protocol/wire/settings.h"

#define PLACEHOLDER "{message}"
#define HOST        "{host}"
#define ONLY_HTTP   "proto = \"=http,https\"\nproto-default = https\n"

enum { STATUS_DIGITS = 3 };

/* JSON and curl's configuration quote printable text alike. The caller frees it. */
static char *quote_text(const char *text)
{
    json_auto_t *string = json_string(text);

    return json_dumps(string, JSON_ENCODE_ANY);
}

/* DingTalk and Feishu reject a message with status 200 and a code. Other services repeat the status there. */
static int check_body(const char *body, size_t bytes, struct err *err)
{
    json_auto_t *answer = json_loadb(body, bytes, 0, NULL);
    bool is_dingtalk = json_object_get(answer, "errcode") != NULL;
    json_int_t code = jpath_number(answer, is_dingtalk ? "errcode" : "code");

    return code == 0 || code / 100 == 2
               ? 0
               : err_set(err, KPEER_EREFUSED, "the receiver has rejected it with code %lld", code);
}

/* `options` are lines of curl's configuration. KPEER_EREFUSED: the server has answered, but not with 2xx. */
static int request_url(struct exec_ctx *ctx, const char *key, const char *url, const char *options,
                       struct err *err)
{
    cleanup_text char *quoted = quote_text(url), *input = NULL;
    cleanup_result struct spawn_result res = {0};
    const char *const argv[] = {"", "-q", "-sSg", "--max-time", "20", "-w", "%{http_code}", "-K", "-", NULL};

    if (ctx->dry_run || (ctx->cfg->staging && ctx->cfg->staging->dry_run))
        return 0;
    if (ctx->cfg->staging && packages_need_curl(ctx, err))
        return err->code;
    if (!quoted || !options || asprintf(&input, ONLY_HTTP "url = %s\n%s\n", quoted, options) < 0)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    const struct exec_run run = {
        .tool = TOOL_CURL, .argv = argv, .input = input, .input_bytes = strlen(input), .quiet = true};
    int code = exec_run(ctx, &run, &res, err);
    int body_bytes = res.out_bytes > STATUS_DIGITS ? (int)res.out_bytes - STATUS_DIGITS : 0;

    if (code && res.errout_bytes)
        code = err_set(err, KPEER_EIO, "%.*s", (int)strcspn(res.errout, "\n"), res.errout);
    else if (!code && res.out[body_bytes] != '2')
        code = err_set(err, KPEER_EREFUSED, "HTTP status %s", res.out + body_bytes);
    else if (!code && *options)
        code = check_body(res.out, (size_t)body_bytes, err);
    if (ctx->cfg->staging && (code || ctx->cfg->notify_template[0]) &&
        body_bytes) /* some reject with status 200 */
        exec_say(ctx, "notify", -1, "%s answers: %.*s", key, body_bytes, res.out);
    if (ctx->cfg->staging && !code)
        exec_say(ctx, "notify", -1, "sent a test message to %s", key);
    if (!code)
        return 0;
    err_wrap(err, "the request to %s failed", key);
    return err_hint(err, "check the receiver and %s; then: `sudo kpeer config set %s=URL`",
                    code == KPEER_EREFUSED ? "the notify settings" : "this host's network and proxy",
                    HINT_WORD(key));
}

/* Chat services read <...> as a mention or a link, so a space follows each "<". NULL: an invalid template. */
static json_t *fill_template(const char *template, const char *message)
{
    char text[PATH_MAX] = "";
    char host[HOST_NAME_MAX + 1] = "";
    json_t *body = NULL;

    for (; *message; message++)
        mem_append_text(text, sizeof text, *message == '<' ? "< " : message, *message == '<' ? 2 : 1);
    cleanup_free char *quoted = quote_text(text);
    (void)gethostname(host, sizeof host - 1);
    if (quoted && strstr(template, PLACEHOLDER))
        body = json_string("");
    for (const char *rest; body && *template; template = rest) {
        json_auto_t *start = body;
        const char *part = template;
        size_t length = strcspn(template + 1, "{") + 1;

        if ((rest = text_after(template, PLACEHOLDER)))
            length = strlen(part = quoted + 1) - 1;
        else if ((rest = text_after(template, HOST)))
            length = strlen(part = host);
        else
            rest = template + length;
        body = json_sprintf("%s%.*s", json_string_value(start), (int)length, part);
    }
    return body;
}

static int post_message(struct exec_ctx *ctx, const char *message, struct err *err)
{
    const char *template = ctx->cfg->notify_template;
    char text[PATH_MAX] = "", line[PATH_MAX];

    for (struct text_lines l = {.rest = message}; text_next_line(&l);) {
        text_escape(line, sizeof line, l.line, strlen(l.line));
        text_append(text, sizeof text, "\n", "%s", line);
    }
    json_auto_t *body = *template ? fill_template(template, text) : json_string(text);
    cleanup_free char *quoted = json_dumps(body, JSON_ENCODE_ANY);
    if (!quoted)
        return err_set(err, KPEER_EINVAL, "notify.template is not JSON with " PLACEHOLDER " in a string");
    json_auto_t *options = json_sprintf("header = \"Content-Type: %s; charset=utf-8\"\ndata-raw = %s",
                                        *template ? "application/json" : "text/plain", quoted);
    if (ctx->cfg->staging && !ctx->cfg->notify_url[0])
        return 0;
    return request_url(ctx, "notify.url", ctx->cfg->notify_url, json_string_value(options), err);
}

/* As in the kubelet's Events, the Node's name stands for its UID: `kubectl describe` looks for that. */
static int record_events(struct exec_ctx *ctx, const struct step *step, struct err *err)
{
    struct conditions list;
    int code = schema_decode(&conditions_schema, step->blob, step->blob_bytes, &list, err);

    for (const struct condition *c = list.item; !code && c < list.item + list.count; c++) {
        const char *node = step->node_name, *name = TEXTF("%s.kpeer-%s", node, c->name);
        const char *path = TEXTF("/api/v1/namespaces/default/events/%s", API_ESCAPE(name));
        const char *message = TEXTF("%s%s%s", c->cause, c->next[0] ? "; try: " : "", c->next);
        json_auto_t *event = apps_event("Node", "", node, node, c->name, message);

        json_object_set_new(event, "metadata", json_pack("{s:s,s:s}", "name", name, "namespace", "default"));
        json_object_set_new(event, "type", json_string(c->severity ? "Warning" : "Normal"));
        code = api_apply(ctx, API_ONCE, path, event, err);
    }
    return code;
}

int alert_step(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    const char *text = step->blob ? TEXTF("%.*s", (int)step->blob_bytes, (const char *)step->blob) : "";
    int code = step->kind == STEP_NODE_EVENTS    ? record_events(ctx, step, err)
               : step->kind == STEP_CURL_INSTALL ? packages_need_curl(ctx, err)
               : step->kind == STEP_NOTIFY
                   ? post_message(ctx, text, err)
                   : request_url(ctx, "notify.heartbeat", ctx->cfg->notify_heartbeat, "", err);

    mem_copy_text(result->text, sizeof result->text, code ? err->text : "");
    mem_copy_text(result->hint, sizeof result->hint, code ? err->hint : "");
    return 0;
}

int alert_test(struct exec_ctx *ctx, const char *edits, struct err *err)
{
    const struct executor_config *cfg = ctx->cfg;
    struct settings_line line;
    bool posts = (cfg->notify_url[0] && settings_find(edits, "notify.url", &line)) ||
                 (cfg->notify_template[0] && settings_find(edits, "notify.template", &line));
    bool beats = cfg->notify_heartbeat[0] && settings_find(edits, "notify.heartbeat", &line);

    if ((posts && post_message(ctx, "kpeer test message: errors and warnings will appear here", err)) ||
        (beats && request_url(ctx, "notify.heartbeat", cfg->notify_heartbeat, "", err)))
        return err_wrap(err, "nothing was changed");
    return 0;
}
