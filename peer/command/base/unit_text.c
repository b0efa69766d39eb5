#include "peer/command/base/unit_text.h"

#include <string.h>

#include "peer/base/jpath.h"
#include "peer/base/location.h"
#include "peer/base/text.h"
#include "peer/config/config.h"
#include "protocol/base/mem.h"

#define VARIABLE   "Environment="
#define START      "ExecStart="
#define NAME_BYTES 64

/* The characters that systemd expands in each kind of line, unless they are doubled. */
#define EXPANDED_IN_VARIABLE "%"
#define EXPANDED_IN_START    "%$"

static void put_escaped(FILE *to, const char *text, const char *expanded)
{
    for (; *text; text++) {
        if (*text == '\n' || *text == '\r')
            fputs(*text == '\n' ? "\\n" : "\\r", to);
        else if (*text == '"' || *text == '\\')
            fprintf(to, "\\%c", *text);
        else if (strchr(expanded, *text))
            fprintf(to, "%c%c", *text, *text);
        else
            fputc(*text, to);
    }
}

void unit_text_put_variable(FILE *to, const char *entry)
{
    fputs(VARIABLE "\"", to);
    put_escaped(to, entry, EXPANDED_IN_VARIABLE);
    fputs("\"\n", to);
}

static void put_argument(FILE *to, size_t index, const char *argument)
{
    fputs(index ? " \"" : START "\"", to);
    put_escaped(to, argument, EXPANDED_IN_START);
    fputc('"', to);
}

void unit_text_put_start(FILE *to, char *const *argv)
{
    for (size_t i = 0; argv[i]; i++)
        put_argument(to, i, argv[i]);
    fputc('\n', to);
}

/* ---- reading such lines ---- */

/* Appends the word after the opening quote at `text` to `words`. Returns what follows its closing quote. */
static const char *read_word(const char *text, const char *expanded, json_t *words)
{
    cleanup_free char *word = malloc(strlen(text));
    size_t used = 0;

    for (text++; word && *text && *text != '"' && *text != '\n'; text++) {
        bool is_escape = *text == '\\' && text[1];

        if (is_escape || (strchr(expanded, *text) && text[1] == *text))
            text++;
        if (is_escape && (*text == 'n' || *text == 'r'))
            word[used++] = *text == 'n' ? '\n' : '\r';
        else
            word[used++] = *text;
    }
    if (!word || json_array_append_new(words, json_stringn_nocheck(word, used)))
        return NULL;
    return *text == '"' ? text + 1 : text;
}

/* The words of a line that starts with `start`; none for any other line. NULL: out of memory. */
static json_t *read_words(const char *line, const char *start)
{
    const char *expanded = strcmp(start, START) == 0 ? EXPANDED_IN_START : EXPANDED_IN_VARIABLE;
    const char *rest = text_after(line, start);
    json_auto_t *words = json_array();

    while (rest && *rest == '"') {
        rest = read_word(rest, expanded, words);
        if (!rest)
            return NULL;
        rest += strspn(rest, " ");
    }
    return json_incref(words);
}

static const char *next_line(const char *line)
{
    const char *end = strchr(line, '\n');

    return end ? end + 1 : line + strlen(line);
}

bool unit_text_has_value(const char *unit, const char *value)
{
    for (const char *line = unit; *line; line = next_line(line)) {
        json_auto_t *words = read_words(line, text_after(line, START) ? START : VARIABLE);

        json_each (word, words) {
            const char *sign = strchr(json_string_value(word), '=');

            if (sign && strcmp(sign + 1, value) == 0)
                return true;
        }
    }
    return false;
}

/* ---- secrets ---- */

/* The setting of a word NAME=VALUE or --FLAG=VALUE, and its variable's name. NULL: it is none. */
static const struct config_key *find_key(const char *word, char name[static NAME_BYTES])
{
    for (const struct config_key *key = config_schema; key < config_schema + config_schema_count; key++) {
        config_env_name(key, name);
        if (text_after(word, TEXTF("%s=", name)) ||
            (key->flag && text_after(word, TEXTF("--%s=", key->flag))))
            return key;
    }
    return NULL;
}

/* Moves the settings with a secret from `words` to `secrets`, by their variables' names. A flag overrides a
 * variable, so every repetition of such a flag is moved. The last one counts. */
static bool move_secrets(json_t *words, json_t *secrets)
{
    json_auto_t *moved = json_object();
    char name[NAME_BYTES];

    json_each (word, words) {
        const struct config_key *key = find_key(json_string_value(word), name);
        const char *value = key ? strchr(json_string_value(word), '=') + 1 : "";
        bool is_secret =
            *value && (key->is_secret || location_has_login(value) || json_object_get(moved, name));

        if (is_secret && json_object_set_new(moved, name, json_string_nocheck(value)))
            return false;
    }
    for (size_t i = json_array_size(words); i-- > 0;)
        if (find_key(jpath_item_text(words, i), name) && json_object_get(moved, name))
            json_array_remove(words, i);
    return json_object_update(secrets, moved) == 0;
}

/* Copies a line of the unit without its secrets. The variables come before the command. */
static bool put_public_line(FILE *to, const char *line, json_t *secrets)
{
    bool is_start = text_after(line, START "\"") != NULL;
    json_auto_t *words = read_words(line, is_start ? START : VARIABLE);
    size_t count = json_array_size(words);

    if (!words || !move_secrets(words, secrets))
        return false;
    if (is_start && json_object_size(secrets))
        fputs("EnvironmentFile=-" UNIT_TEXT_SECRETS_PATH "\n", to);
    if (json_array_size(words) == count) {
        fprintf(to, "%.*s", (int)(next_line(line) - line), line);
    } else if (is_start) {
        json_each (word, words)
            put_argument(to, word_index, json_string_value(word));
        fputc('\n', to);
    } else {
        json_each (word, words)
            unit_text_put_variable(to, json_string_value(word));
    }
    return true;
}

/* In an environment file, double quotes work as in a shell. */
static void put_secret(FILE *to, const char *name, const char *value)
{
    fprintf(to, "%s=\"", name);
    for (; *value; value++)
        fprintf(to, "%s%c", strchr("\"\\$`", *value) ? "\\" : "", *value);
    fputs("\"\n", to);
}

static char *format_public(const char *unit, json_t *secrets)
{
    char *text = NULL;
    size_t bytes = 0;
    FILE *to = open_memstream(&text, &bytes);
    bool is_written = true;

    if (!to)
        return NULL;
    for (const char *line = unit; is_written && *line; line = next_line(line))
        is_written = put_public_line(to, line, secrets);
    if (fclose(to) == 0 && is_written)
        return text;
    free(text);
    return NULL;
}

static char *format_secrets(json_t *secrets)
{
    char *text = NULL;
    size_t bytes = 0;
    FILE *to = open_memstream(&text, &bytes);

    if (!to)
        return NULL;
    fputs(UNIT_TEXT_MARK, to);
    json_each_member (name, value, secrets)
        put_secret(to, name, json_string_value(value));
    if (fclose(to) == 0)
        return text;
    free(text);
    return NULL;
}

int unit_text_split_secrets(const char *unit, char **public_unit, char **secrets, struct err *err)
{
    json_auto_t *found = json_object();
    cleanup_free char *public_text = format_public(unit, found);
    cleanup_free char *secrets_text = format_secrets(found);

    if (!public_text || !secrets_text)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    *public_unit = NULL;
    *secrets = NULL;
    if (json_object_size(found) == 0)
        return 0;
    *public_unit = public_text;
    *secrets = secrets_text;
    public_text = NULL;
    secrets_text = NULL;
    return 0;
}
