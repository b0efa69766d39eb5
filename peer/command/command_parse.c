/* The command line, read by the tables. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/text.h"
#include "peer/command/base/command.h"
#include "peer/command/command_guess.h"
#include "peer/config/config_near.h"
#include "peer/config/config_value.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"
#include "protocol/base/typed.h"
#include "protocol/base/utf8.h"

static int hint_usage(const struct command *command, struct err *err)
{
    if (command)
        return err_hint(err, "`kpeer %s --help`", HINT_WORD(command->name));
    return err_hint(err, "`kpeer --help`");
}

static int unknown_command(const char *name, struct err *err)
{
    char room[GUESS_ROOM_BYTES];
    const char *near, *hint = guess_command_hint(name);

    if (hint) {
        err_set(err, KPEER_EINVAL, "unknown command \"%.40s\"", name);
        return err_hint(err, "%s", hint);
    }

    if (*name == '-') {
        err_set(err, KPEER_EINVAL, "the command comes first, and then its flags: %.40s", name);
        return hint_usage(NULL, err);
    }

    near = guess_meant_command(name, room);
    if (near)
        err_set(err, KPEER_EINVAL, "unknown command \"%.40s\": did you mean \"%s\"?", name, near);
    else
        err_set(err, KPEER_EINVAL, "unknown command \"%.40s\"", name);
    hint = near ? guess_command_hint(near) : NULL;
    return hint ? err_hint(err, "%s", hint) : hint_usage(NULL, err);
}

/* What the configuration has, and this command no flag for. */
static int flagless_setting(const struct command *command, const char *name, const struct config_key *key,
                            struct err *err)
{
    char variable[64];

    config_env_name(key, variable);
    err_set(err, KPEER_EINVAL, "%s: unknown flag --%.40s", command->name, name);
    return err_hint(err, "set %s in kpeer.yaml, or %s=… in the environment", key->key, variable);
}

static int unknown_flag(const struct command *command, const char *name, struct err *err)
{
    const struct config_key *key = config_known_as(name);
    struct command_options all = command_options(command, false);
    const char *names[COUNT_OF(all.of)], *near = NULL;
    const char *habit = command->takes_agent_flags ? guess_flag_hint(name) : NULL;
    enum writer_format format;

    if (writer_format_parse(name, &format, NULL) == 0) {
        err_set(err, KPEER_EINVAL, "%s: unknown flag --%s", command->name, name);
        return err_hint(err, "-o %s", name);
    }
    for (size_t i = 0; i < all.count; i++) {
        names[i] = all.of[i].name;
        if (key && strcmp(names[i], key->flag ? key->flag : key->key) == 0)
            near = names[i];
    }
    if (!near && key && !key->flag && command->takes_agent_flags)
        return flagless_setting(command, name, key, err);
    if (!near && !habit)
        near = config_nearest(name, names, all.count);
    if (near)
        err_set(err, KPEER_EINVAL, "%s: unknown flag --%.40s: did you mean --%s?", command->name, name, near);
    else
        err_set(err, KPEER_EINVAL, "%s: unknown flag --%.40s", command->name, name);
    return habit ? err_hint(err, "%s", habit) : hint_usage(command, err);
}

/* A common flag's effect; a switch has the value "", or NULL where it is off. */
static int set_common(struct call *call, const char *name, const char *value, struct err *err)
{
    if (strcmp(name, "config") == 0)
        call->config_file = value;
    else if (strcmp(name, "help") == 0)
        call->help = value != NULL;
    else if (strcmp(name, "no-color") == 0)
        call->no_color = value != NULL;
    else if (writer_format_parse(value, &call->format, err))
        return hint_usage(call->command, err);
    return 0;
}

static int set_own(struct call *call, const char *name, const char *value, struct err *err)
{
    if (call->own_count == COUNT_OF(call->own))
        return err_set(err, KPEER_EINVAL, "too many flags");
    call->own[call->own_count].name = name;
    call->own[call->own_count++].value = value;
    return 0;
}

static int set_setting(struct call *call, const struct config_key *key, const char *value, struct err *err)
{
    if (call->setting_count == COUNT_OF(call->setting))
        return err_set(err, KPEER_EINVAL, "too many flags");
    call->setting[call->setting_count].key = key;
    call->setting[call->setting_count++].value = value;
    return 0;
}

/* What a switch of the configuration sets. `on`: as its name says. */
static const char *switch_value(const struct config_key *key, bool on)
{
    const char *set = key->const_value ? key->const_value : "true";

    if (on || key->type != CONFIG_BOOL)
        return on ? set : key->def;
    return strcmp(set, "true") == 0 ? "false" : "true";
}

/* --fix is the other name of --no-fix=false, --no-force that of --force=false, and so for every switch. */
static bool find_option(const struct command *command, const char *name, struct command_option *o,
                        bool *opposite)
{
    struct command_options all = command_options(command, true);
    const char *other = text_after(name, "no-") ? name + 3 : TEXTF("no-%s", name);

    *opposite = false;
    for (size_t i = 0; i < all.count; i++) {
        if (strcmp(all.of[i].name, name) == 0) { /* it wins over an opposite */
            *o = all.of[i];
            *opposite = false;
            return true;
        }
        if (!*opposite && !all.of[i].arg && strcmp(all.of[i].name, other) == 0) {
            *o = all.of[i];
            *opposite = true;
        }
    }
    return *opposite;
}

/* A flag may precede the subcommand, so all flags of a family are read. check_flag sorts them out. */
static bool find_family_option(const struct call *call, const char *name, struct command_option *o,
                               bool *opposite)
{
    for (const struct command *sub = (call->parent ? call->parent : call->command)->subcommands;
         sub && sub->name; sub++)
        if (find_option(sub, name, o, opposite))
            return true;
    return find_option(call->command, name, o, opposite);
}

/* Whether a switch is on: --force, --force=true. */
static int read_switch(const struct call *call, const char *name, const char *inl, const char *next,
                       bool opposite, bool *on, struct err *err)
{
    *on = true;
    if (!inl && next && next[0] != '-' && config_is_among(next, "true false yes no")) {
        err_set(err, KPEER_EINVAL, "%s: a boolean flag takes its value after \"=\"", call->command->name);
        return err_hint(err, "--%s=%s", name, next);
    }
    if (inl && config_truth(inl, on, err)) {
        err_wrap(err, "%s: --%s takes no value but true or false", call->command->name, name);
        return hint_usage(call->command, err);
    }
    /* Services that kpeer 0.1.0 set up have `agent --no-fix=false` for what was asked as --no-fix. */
    if (call->command->run == cmd_agent && strcmp(name, "no-fix") == 0)
        *on = true;
    *on ^= opposite;
    return 0;
}

/* One flag without its dashes; `inl` is what follows "=", or NULL. *used counts further arguments taken. */
static int parse_flag(struct call *call, const char *name, const char *inl, const char *next, int *used,
                      struct err *err)
{
    const char *value = inl ? inl : next;
    struct command_option o;
    bool on, opposite;

    if (!find_family_option(call, name, &o, &opposite))
        return unknown_flag(call->command, name, err);
    if (o.arg) {
        *used = !inl;
        if (!value || !*value) {
            err_set(err, KPEER_EINVAL, "%s: --%s wants a value", call->command->name, name);
            return hint_usage(call->command, err);
        }
    } else if (read_switch(call, name, inl, next, opposite, &on, err)) {
        return KPEER_EINVAL;
    } else {
        value = o.key ? switch_value(o.key, on) : on ? "" : NULL;
    }
    if (o.key)
        return set_setting(call, o.key, value, err);
    if (o.common && strcmp(o.name, "yes") != 0)
        return set_common(call, o.name, value, err);
    return set_own(call, o.name, value, err);
}

/* "-h", "-y", "-o FORMAT", "-oFORMAT". */
static int parse_short(struct call *call, const char *arg, const char *next, int *used, struct err *err)
{
    struct command_option o;
    bool opposite;
    char name[48];

    if (strcmp(arg, "-h") == 0 || strcmp(arg, "-y") == 0)
        return parse_flag(call, arg[1] == 'h' ? "help" : "yes", NULL, NULL, used, err);
    if (arg[1] == 'o')
        return parse_flag(call, "output", arg[2] ? arg + 2 + (arg[2] == '=') : NULL, next, used, err);
    snprintf(name, sizeof name, "%.*s", (int)strcspn(arg + 1, "="), arg + 1);
    if (arg[2] && !find_family_option(call, name, &o, &opposite))
        return unknown_flag(call->command, name, err);
    if (arg[2])
        err_set(err, KPEER_EINVAL, "%s: %.40s has one dash: type --%s", call->command->name, arg, name);
    else
        err_set(err, KPEER_EINVAL, "%s: unknown flag %.20s", call->command->name, arg);
    return hint_usage(call->command, err);
}

static int parse_long(struct call *call, const char *arg, const char *next, int *used, struct err *err)
{
    const char *equals = strchr(arg, '=');
    const char *name = TEXTF("%.*s", (int)strcspn(arg + 2, "="), arg + 2);

    return parse_flag(call, name, equals ? equals + 1 : NULL, next, used, err);
}

/* Editors and web pages make one long dash of two short ones: a word behind such a sign is a long flag. */
static void plain_dashes(char *arg)
{
    char sign[8] = "-";
    size_t n = 0, dashes;
    bool odd = false;

    for (size_t one = 0; strcmp(sign, "-") == 0; n += one) {
        uint32_t c;

        odd |= one > 1;
        one = utf8_get(arg + n, strlen(arg + n), &c);
        snprintf(sign, sizeof sign, "%.*s", (int)one, arg + n);
        typed_plain(sign);
        if (strcmp(sign, "-") != 0)
            break;
    }
    if (!odd)
        return;
    dashes = strlen(arg + n) > 1 ? 2 : 1; /* no more bytes than there were */
    memmove(arg + dashes, arg + n, strlen(arg + n) + 1);
    memset(arg, '-', dashes);
}

#define WORD_DROPPED 1 /* the command lists, or prints its help, without a subcommand */

static int choose_subcommand(struct call *call, const char *word, struct err *err)
{
    const struct command *c = call->command, *sub = command_find(TEXTF("%s %s", c->name, word));

    call->help |= strcmp(word, "help") == 0;
    if (!sub && (call->help || (c->run && config_is_among(word, "list ls"))))
        return WORD_DROPPED;
    if (!sub) {
        err_set(err, KPEER_EINVAL, "%s: \"%.40s\" is not one of %s", c->name, word, COMMAND_ARGS(c));
        return hint_usage(c, err);
    }
    call->parent = c;
    call->command = sub;
    return 0;
}

/* The command's flags and arguments, which may be mixed; arguments are moved to the front of `argv`. */
static int parse_rest(struct call *call, int argc, char **argv, struct err *err)
{
    int args = 0;
    bool flags_over = false;

    for (int i = 0; i < argc; i++) {
        const char *next = i + 1 < argc ? argv[i + 1] : NULL;
        int used = 0, code = 0;

        plain_dashes(argv[i]);
        if (flags_over || argv[i][0] != '-' || argv[i][1] == '\0')
            argv[args++] = argv[i];
        else if (strcmp(argv[i], "--") == 0)
            flags_over = true;
        else if (argv[i][1] == '-')
            code = parse_long(call, argv[i], next, &used, err);
        else
            code = parse_short(call, argv[i], next, &used, err);
        if (!code && args && call->command->subcommands)
            code = choose_subcommand(call, argv[0], err);
        if (code == WORD_DROPPED)
            args = 0;
        else if (code)
            return code;
        i += used;
    }
    call->args = (const char *const *)argv;
    call->arg_count = args;
    return 0;
}

static int check_flag(struct call *call, const char *name, bool is_on, struct err *err)
{
    if (config_is_among(name, call->command->ignores))
        text_append(call->ignored, sizeof call->ignored, ", ", "--%s", name);
    else if (is_on && !find_option(call->command, name, &(struct command_option){0}, &(bool){false}))
        return unknown_flag(call->command, name, err);
    return 0;
}

static int check_arguments(const struct call *call, struct err *err)
{
    const struct command *c = call->command;
    int first = call->parent != NULL, count = call->arg_count - first;

    if (count >= c->min_args && count <= c->max_args)
        return 0;
    if (count < c->min_args)
        err_set(err, KPEER_EINVAL, "%s: an argument is missing: expected %s", c->name, COMMAND_ARGS(c));
    else
        err_set(err, KPEER_EINVAL, "%s: takes %s, and \"%.40s\" is an extra argument", c->name,
                c->args ? c->args : "no arguments", call->args[first + c->max_args]);
    return hint_usage(c, err);
}

/* `kpeer backup list` must not write the cluster's keys to a file named "list". A host may have any name. */
static int read_guessed_subcommand(struct call *call, struct err *err)
{
    const struct command *c = call->command;
    const char *word = call->args[0];

    if (call->parent || command_flag(call, "list") || (c->args && strcmp(c->args, "HOST") == 0) ||
        (c->run == cmd_restore && access(word, F_OK) == 0))
        return 0;
    call->help |= strcmp(word, "help") == 0;
    if (call->help || !c->args || c->run == cmd_reboot)
        return 0;
    if ((c->run != cmd_backup && c->run != cmd_masters) ||
        (strcmp(word, "list") != 0 && strcmp(word, "ls") != 0))
        return guess_refuse_subcommand(c, word, err);
    call->args++;
    call->arg_count--;
    return c->run == cmd_backup ? set_own(call, "list", "", err) : 0;
}

int command_parse(struct call *call, int argc, char **argv, struct err *err)
{
    int code;

    if (argc < 2) {
        err_set(err, KPEER_EINVAL, "a command is missing");
        return hint_usage(NULL, err);
    }
    call->command = command_find(argv[1]);
    if (!call->command || strchr(argv[1], ' '))
        return unknown_command(argv[1], err);
    code = parse_rest(call, argc - 2, argv + 2, err);
    if (!code && call->arg_count)
        code = read_guessed_subcommand(call, err);
    if (code || call->help)
        return code;
    if (call->command->no_data && (call->format == WRITE_JSON || call->format == WRITE_YAML)) {
        err_set(err, KPEER_EINVAL, "%s: -o: table or wide is expected, as its output is not structured data",
                call->command->name);
        return hint_usage(call->command, err);
    }
    code = check_arguments(call, err);
    for (size_t i = 0; !code && i < call->own_count; i++)
        code = check_flag(call, call->own[i].name, call->own[i].value != NULL, err);
    for (size_t i = 0; !code && i < call->setting_count; i++)
        code = check_flag(call, call->setting[i].key->flag, true, err);
    return code;
}
