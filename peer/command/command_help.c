/* Help, written from the tables. */
#include <string.h>

#include "peer/command/command.h"
#include "peer/report/advice.h"

#define WIDTH 80

/* The longest flag column; what is longer gets its text on the next line. */
#define FLAG_COLUMN 28

static void put_flag(FILE *to, const struct command_option *o)
{
    char left[80], doc[200], letter[8] = "";

    snprintf(left, sizeof left, "  --%s%s%s", o->name, o->arg ? " " : "", o->arg ? o->arg : "");
    if (o->letter)
        snprintf(letter, sizeof letter, "-%c: ", o->letter);
    snprintf(doc, sizeof doc, "%s%s%s%s%s", letter, o->doc, o->def ? " (" : "", o->def ? o->def : "",
             o->def ? ")" : "");
    if (strlen(left) > FLAG_COLUMN)
        fprintf(to, "%s\n%*s  ", left, FLAG_COLUMN, "");
    else
        fprintf(to, "%-*s  ", FLAG_COLUMN, left);
    advice_put_text(to, WIDTH, FLAG_COLUMN + 2, doc);
    fputc('\n', to);
}

/* The settings' flags are told where they are typed most. */
static void put_own_flags(FILE *to, const struct command *c)
{
    bool up = c->run == cmd_up || c->run == cmd_agent;
    struct command_options all = command_options(c, false);

    if (!up && !c->takes_key_file && !(c->flags && c->flags->doc)) {
        if (c->takes_agent_flags)
            fputs("\nTakes the flags of kpeer up.\n", to);
        return;
    }
    fputs("\nFlags:\n", to);
    for (size_t i = 0; i < all.count; i++)
        if (!all.of[i].common && (!all.of[i].key || up || c->takes_key_file))
            put_flag(to, &all.of[i]);
    if (c->takes_agent_flags && !up)
        fputs("and those of kpeer up.\n", to);
}

static void help_command(FILE *to, const struct command *c)
{
    fprintf(to, "usage: kpeer %s [flags]", c->name);
    if (c->args)
        fprintf(to, c->min_args ? " %s" : " [%s]", c->args);
    fputs("\n\n", to);
    advice_put_text(to, WIDTH, 0, c->about);
    fputc('\n', to);
    put_own_flags(to, c);
    fprintf(to, "\n%sFlags of every command: kpeer --help\n\nExamples:\n%s\n",
            c->no_data ? "" : "-o json and -o yaml print machine-readable output.\n", c->example);
}

static void put_commands(FILE *to)
{
    for (const struct command *c = command_table; c < command_table + command_count; c++) {
        if (c->section)
            fprintf(to, "\n%s:\n", c->section);
        fprintf(to, "  %-12s", c->name);
        advice_put_text(to, WIDTH, 14, c->summary);
        fputc('\n', to);
    }
}

void command_help(FILE *to, const struct command *command)
{
    if (command) {
        help_command(to, command);
        return;
    }
    fputs("usage: kpeer COMMAND [flags]\n\nTurns Linux hosts into a Kubernetes cluster. On the first host:\n"
          "  sudo kpeer up --invite\nIt prints the command to run on the others.\n",
          to);
    put_commands(to);
    fputs("\nFlags of every command:\n", to);
    struct command_options common = command_options(&(struct command){0}, false);
    for (size_t i = 0; i < common.count; i++)
        put_flag(to, &common.of[i]);
    fputs("\nExit status: 0 success, 1 failed, 2 invalid usage or configuration, 3 no agent\n"
          "running, 4 timed out, 5 preflight failed, 6 refused, 130 interrupted by ^C (the\nagent keeps "
          "running).\n\n"
          "Run `kpeer COMMAND --help` for details.\n",
          to);
}
