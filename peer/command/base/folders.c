#include "peer/command/base/folders.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "peer/command/base/command.h"
#include "protocol/base/hint.h"

static char flags[2 * HINT_WORD_BYTES + 32];
static const struct command *commands;
static size_t commands_count;

/* By a flag, a variable, or a file that other commands do not read by themselves. */
static bool is_named(const struct config *cfg, size_t key)
{
    return cfg->origin[key] >= CONFIG_FROM_ENVIRONMENT ||
           (cfg->origin[key] == CONFIG_FROM_FILE && strcmp(cfg->file, CONFIG_DEFAULT_FILE) != 0);
}

void folders_set(const struct config *cfg, const struct command *table, size_t count)
{
    size_t used = 0;

    commands = table;
    commands_count = count;
    flags[0] = '\0';
    for (size_t i = 0; i < config_schema_count; i++) {
        const struct config_key *key = &config_schema[i];
        bool folder = strcmp(key->key, "state_dir") == 0 || strcmp(key->key, "run_dir") == 0;

        if (folder && is_named(cfg, i))
            used += (size_t)snprintf(flags + used, sizeof flags - used, " --%s %s", key->flag,
                                     HINT_WORD((const char *)cfg + key->offset));
    }
}

const char *folders_flags(void)
{
    return flags;
}

/* The length of `kpeer COMMAND` at the beginning of a text; 0: it does not begin so. */
static size_t command_length(const char *text)
{
    static const char program[] = "kpeer ";
    size_t n = sizeof program - 1;

    if (strncmp(text, program, n) != 0)
        return 0;
    for (size_t i = 0; i < commands_count; i++) {
        size_t name = strlen(commands[i].name);

        if (strncmp(text + n, commands[i].name, name) == 0 && !isalnum((unsigned char)text[n + name]) &&
            text[n + name] != '-')
            return n + name;
    }
    return 0;
}

void folders_text(char *out, size_t room, const char *text)
{
    size_t used = 0;
    bool in_command = false;
    bool in_value = false; /* a quoted path can contain the words of a command */

    for (const char *p = text; *p && used + 1 < room;) {
        if (*p == '`') {
            in_command = !in_command;
            in_value = false;
        } else if (*p == '\'' && (in_value || (in_command && p[-1] != '\\'))) {
            in_value = !in_value;
        }
        bool begins = p == text || (!isalnum((unsigned char)p[-1]) && !strchr("/-._", p[-1]));
        size_t n = begins && !in_value && *flags ? command_length(p) : 0;
        bool there = n && strncmp(p + n, flags, strlen(flags)) == 0;

        used += (size_t)snprintf(out + used, room - used, "%.*s%s", (int)(n ? n : 1), p, n ? flags : "");
        p += (n ? n : 1) + (there ? strlen(flags) : 0);
    }
    out[used < room ? used : room - 1] = '\0';
}

static void tell_folders(json_t *object, const char *key)
{
    const char *text = jpath_text_or_null(object, key);
    char told[ERR_HINT_BYTES + sizeof flags];

    if (!text)
        return;
    folders_text(told, sizeof told, text);
    json_object_set_new(object, key, json_string(told));
}

void folders_tree(json_t *tree)
{
    if (!*flags)
        return;
    tell_folders(tree, "hint");
    tell_folders(tree, "next");
    json_each_member (key, value, tree)
        folders_tree(value);
    json_each (value, tree)
        folders_tree(value);
}
