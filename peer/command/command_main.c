/* From the arguments to a command and its exit status. */
#include "peer/command/base/command.h"
#include "peer/command/base/folders.h"
#include "peer/report/advice.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/log.h"
#include "peer/command/base/remote.h"
#include "peer/config/config_load.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

static void note_typed(struct call *call, int argc, char *const *argv)
{
    size_t used = (size_t)snprintf(call->typed, sizeof call->typed, "kpeer");

    for (int i = 1; i < argc; i++) {
        const char *word = HINT_WORD(argv[i]);

        if (used + strlen(word) + 2 > sizeof call->typed) {
            call->typed[0] = '\0';
            return;
        }
        used += (size_t)snprintf(call->typed + used, sizeof call->typed - used, " %s", word);
    }
}

/* Reads the configuration and runs the command. */
static int run_command(struct call *call, char *const *env, struct err *err)
{
    const struct config_source src = {.file = call->config_file,
                                      .env = env,
                                      .flags = call->setting,
                                      .flag_count = call->setting_count,
                                      .lenient = call->command->run == cmd_agent};
    int code = remote_resolve_seeds(call, err);

    if (call->command->no_config)
        config_default(&call->cfg);
    else if (!code)
        code = config_load(&call->cfg, &src, err);
    if (code)
        return code;
    folders_set(&call->cfg, command_table, command_count);
    for (size_t at = 0; !call->command->no_config && config_unknown_variable(env, &at, err);)
        fprintf(stderr, "kpeer: warning: %s\n", err->text);
    if (*call->ignored)
        fprintf(stderr, "kpeer: warning: %s ignores %s\n", call->command->name, call->ignored);
    log_init((enum log_level)call->cfg.log_level);
    setlinebuf(stdout); /* a pipe or a file gets each line when it is printed, as a terminal does */
    call->out = (struct writer){
        .to = stdout, .format = call->format, .color = writer_wants_color(stdout, call->no_color)};
    return call->command->run(call, err);
}

static bool is_help(const char *word)
{
    return strcmp(word, "help") == 0 || strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0;
}

/* After a wrong usage: the format asked for may stand behind what was wrong. */
static void find_format(struct call *call, int argc, char *const *argv)
{
    for (int i = 1; i < argc; i++) {
        const char *value = NULL;

        if (strncmp(argv[i], "--output=", 9) == 0)
            value = argv[i] + 9;
        else if (strcmp(argv[i], "--output") == 0 || strcmp(argv[i], "-o") == 0)
            value = argv[i + 1];
        else if (strncmp(argv[i], "-o", 2) == 0)
            value = argv[i] + 2 + (argv[i][2] == '=');
        if (value && writer_format_parse(value, &call->format, NULL) == 0)
            return;
    }
}

int command_main(int argc, char **argv, char *const *env)
{
    cleanup_free struct call *call = calloc(1, sizeof *call);
    struct err err = {0};
    int code;

    if (!call)
        return 1;
    if (argc > 2 && is_help(argv[1])) {
        call->help = true;
        argv++;
        argc--;
    }
    if (argc >= 2 && is_help(argv[1])) {
        command_help(stdout, NULL);
        return 0;
    }
    if (argc >= 2 && strcmp(argv[1], "--version") == 0)
        argv[1] = argv[1] + 2;
    note_typed(call, argc, argv);
    code = command_parse(call, argc, argv, &err);
    if (code)
        find_format(call, argc, argv);
    if (!code && call->help) {
        command_help(stdout, call->command);
        return 0;
    }
    if (!code)
        code = run_command(call, env, &err);
    return code < 0 ? command_error(call, &err) : code;
}
