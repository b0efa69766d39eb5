#include "peer/command/base/command.h"
#include "peer/config/config_value.h"
#include "peer/control/last_error.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/log.h"
#include "peer/command/base/folders.h"
#include "peer/report/advice.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

const char *command_flag(const struct call *call, const char *name)
{
    for (size_t i = call->own_count; i-- > 0;)
        if (strcmp(call->own[i].name, name) == 0)
            return call->own[i].value;
    return NULL;
}

int command_duration(const struct call *call, const char *name, uint32_t *ms, struct err *err)
{
    const char *text = command_flag(call, name);

    return text && config_duration(text, ms, err) ? err_wrap(err, "--%s", name) : 0;
}

static volatile sig_atomic_t stopped;

static void on_signal(int sig)
{
    (void)sig;
    stopped = 1;
}

void command_stop_by_signals(void)
{
    struct sigaction act = {.sa_handler = on_signal};

    sigaction(SIGINT, &act, NULL);
    sigaction(SIGTERM, &act, NULL);
}

bool command_stopped(void)
{
    return stopped;
}

int command_confirm(const struct call *call, const char *question, const char *declined, const char *hint,
                    struct err *err)
{
    char line[16] = "";

    if (command_stopped())
        return err_set(err, KPEER_ECANCELED, "%s", declined);
    if (command_flag(call, "yes"))
        return 0;
    if (!isatty(STDIN_FILENO)) {
        err_set(err, KPEER_EREFUSED, "cannot ask for confirmation: standard input is not a terminal");
        return err_hint(err, "%s", hint);
    }
    fprintf(stderr, "%s [y/N] ", question);
    if (fgets(line, sizeof line, stdin) && (line[0] == 'y' || line[0] == 'Y'))
        return 0;
    return err_set(err, KPEER_ECANCELED, "%s", declined);
}

void command_pause(int ms)
{
    struct timespec t = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000L};

    nanosleep(&t, NULL);
}

int command_tell(const struct call *call, const json_t *answer, struct err *err)
{
    if (writer_is_data(&call->out))
        return writer_value(&call->out, answer, err);
    fprintf(call->out.to, "%s\n", jpath_text(answer, "message"));
    return 0;
}

int command_connect(const struct call *call, struct control_client **out, struct err *err)
{
    char path[108];
    int code = config_socket_path(&call->cfg, path, err);

    if (code == 0)
        code = control_connect(out, path, err);
    if (code == KPEER_ENOAGENT && command_ending(call, err) == 0)
        err_wrap(err, "no agent is running on this host; the last one exited");
    return code;
}

int command_ask(const struct call *call, const char *cmd, json_t *args, int timeout_ms, json_t **out,
                struct err *err)
{
    cleanup_client struct control_client *client = NULL;
    int code = command_connect(call, &client, err);

    if (!code)
        return control_ask(client, cmd, args, timeout_ms, out, err);
    json_decref(args);
    return code;
}

int command_ending(const struct call *call, struct err *err)
{
    struct err own = *err;
    int code = ending_read(call->cfg.run_dir, &own);

    if (code)
        return code;
    if (!own.hint[0])
        err_hint(&own, "fix it, then: `sudo kpeer up`");
    own.code = err->code;
    *err = own;
    return 0;
}

/* What to do where only the system's own reason is known; and who lacks rights sees the line to type. */
static void complete_hint(const struct call *call, const char *text, char *hint, size_t room)
{
    char rest[ERR_HINT_BYTES];

    if (!*hint && geteuid() != 0 && strstr(text, strerror(EACCES)))
        text_format(hint, room, HINT_AS_ROOT);
    else if (!*hint && strstr(text, strerror(ENOSPC)))
        text_format(hint, room, "free up space on that disk, then repeat this command");
    else if (!*hint && strstr(text, strerror(EROFS)))
        text_format(hint, room, "mount that disk for writing, then repeat this command");
    if (*call->typed && strncmp(hint, HINT_AS_ROOT, strlen(HINT_AS_ROOT)) == 0) {
        mem_clip_text(rest, sizeof rest, hint + strlen(HINT_AS_ROOT));
        text_format(hint, room, "`sudo %s`%s", HINT_SYNTAX(call->typed), rest);
    }
}

int command_error(const struct call *call, const struct err *e)
{
    struct writer w = {
        .to = stderr, .format = call->format, .color = writer_wants_color(stderr, call->no_color)};
    char text[ERR_TEXT_BYTES], hint[4 * ERR_HINT_BYTES], raw[sizeof hint];

    /* A text may end within a character where it was cut: that is no JSON either. */
    writer_safe(text, sizeof text, e->text);
    folders_text(raw, sizeof raw, e->hint);
    writer_safe(hint, sizeof hint, raw);
    complete_hint(call, text, hint, sizeof hint);
    if (writer_is_data(&w)) {
        json_t *tree = json_pack("{s:{s:s, s:s, s:s}}", "error", "code", err_word(e->code), "message", text,
                                 "hint", hint);

        if (tree)
            writer_line(&w, tree, NULL);
        json_decref(tree);
        return err_exit_status(e->code);
    }
    fprintf(stderr, "%skpeer: ", writer_tint_on(&w, TINT_BAD));
    advice_put_text(stderr, writer_columns(&w), 7, text);
    fprintf(stderr, "%s\n", writer_tint_off(&w, TINT_BAD));
    if (*hint) {
        fprintf(stderr, "  try: ");
        advice_put(stderr, writer_columns(&w), 7, hint);
        fprintf(stderr, "\n");
    }
    return err_exit_status(e->code);
}
