/*
 * The command table and what a command gets: one const table drives parsing, help and the dispatch of
 * `kpeer`. Commands live in cmd_*.c, one a file, and are called by command_main alone.
 */
#ifndef KPEER_COMMAND_H
#define KPEER_COMMAND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

#include "peer/config/config.h"
#include "peer/control/control.h"
#include "peer/report/writer.h"
#include "protocol/base/err.h"

#define COMMAND_SETTINGS_MAX 64
#define COMMAND_ARGS_BYTES   100
#define COMMAND_BUNDLE_ARGS  200
#define COMMAND_REBOOT_ARGS  32
#define COMMAND_DETACHED     130 /* exit status of `up` and `leave` after ^C, as a shell would have it */

/* A flag of one command alone; those of the configuration come from config_schema. */
struct command_flag {
    const char *name;
    const char *arg; /* NULL: takes no value */
    const char *doc; /* NULL: left out of help */
};

#define FLAGS(...) ((const struct command_flag[]){__VA_ARGS__, {NULL, NULL, NULL}})
#define FLAG_YES                                                                                             \
    {                                                                                                        \
        "yes", NULL, "do not ask for confirmation"                                                           \
    }

/* Flags that help shows under one heading. */
struct flag_group {
    const char *heading;
    const char *flags; /* "invite code" */
};

struct call;

struct command {
    const char *name;    /* of a subcommand: "volumes move" */
    const char *summary; /* one line */
    const char *section; /* the heading in help, of this command and those after it; may be NULL */
    const char *args;    /* "FILE [IMAGE...]"; NULL: none */
    const struct command_flag *flags; /* ended by a NULL name; may be NULL */
    const struct flag_group *groups;  /* ended by a NULL heading; NULL: help has one list of flags */
    const char *about;                /* a paragraph for its help; NULL: the summary */
    const char *example;              /* lines of examples */
    const char *settings;             /* the settings' flags that it takes: "key-file dry-run" */
    const char *ignores;              /* flags without effect that a release accepted: they cause a warning */
    const struct command *subcommands; /* ended by a NULL name; then `run` may be NULL */
    int min_args, max_args;
    bool takes_agent_flags;                         /* those of scope CONFIG_AGENT */
    bool no_config;                                 /* works without reading the configuration */
    bool no_data;                                   /* prints what is no data: -o json and yaml are refused */
    int (*run)(struct call *call, struct err *err); /* 0, a code, or a positive exit status of its own */
};

extern const struct command command_table[], cmd_config[], cmd_images[], cmd_key[], cmd_users[],
    cmd_volumes[];
extern const size_t command_count;

struct call {
    const struct command *command;
    const struct command *parent; /* of a subcommand, whose word is args[0]; else NULL */
    char ignored[200];            /* the given flags that have no effect: "--force, --yes" */
    struct config cfg;
    struct writer out;                                   /* to standard output, as -o says */
    const char *config_file;                             /* --config, or NULL */
    struct config_setting setting[COMMAND_SETTINGS_MAX]; /* flags of the configuration, as given */
    size_t setting_count;
    struct {
        const char *name;
        const char *value; /* "" for a switch, NULL for one that is off (--force=false) */
    } own[16];
    size_t own_count;
    const char *const *args;
    int arg_count;
    bool help;
    bool no_color;
    enum writer_format format;
    char typed[200]; /* "kpeer up --invite"; empty: a shell would need quotes for it */
};

/* The whole program: returns the exit status. */
int command_main(int argc, char **argv, char *const *env);

/* Reads arguments into `call` (zeroed by the caller), without reading the configuration. */
int command_parse(struct call *call, int argc, char **argv, struct err *err);

/* The value of a command's own flag ("" for one without), or NULL. */
const char *command_flag(const struct call *call, const char *name);

/* Reads an own flag that is a duration; *ms stays as it is without the flag. */
int command_duration(const struct call *call, const char *name, uint32_t *ms, struct err *err);

/* Puts what the last agent ended with, and what to do about it, in the place of the error's text and hint;
 * its code stays. KPEER_ENOTFOUND: it left no word, and nothing is changed. */
int command_ending(const struct call *call, struct err *err);

/* From here on ^C and SIGTERM do not end the program, they make command_stopped() true; waiting is broken
 * off. */
void command_stop_by_signals(void);
bool command_stopped(void);
void command_pause(int ms);

/* Asks a yes-or-no question on standard error, unless --yes is given. KPEER_ECANCELED, with `declined` as its
 * text, for any answer that does not start with y; KPEER_EREFUSED, with `hint`, without a terminal. */
int command_confirm(const struct call *call, const char *question, const char *declined, const char *hint,
                    struct err *err);

/* Prints an answer of the agent's, or the message in it. */
int command_tell(const struct call *call, const json_t *answer, struct err *err);

/* Connects to this configuration's agent. */
int command_connect(const struct call *call, struct control_client **out, struct err *err);

/* Connects for one question, as control_ask. Takes `args`. */
int command_ask(const struct call *call, const char *cmd, json_t *args, int timeout_ms, json_t **out,
                struct err *err);

/* A flag as it is parsed and shown: one of the command's own, of the configuration, or of all commands. */
struct command_option {
    const char *name;
    char letter;                  /* -o and the like; 0: none */
    const char *arg;              /* NULL: takes no value */
    const char *doc;              /* one line */
    const char *def;              /* NULL: none, or zero */
    const char *const *words;     /* the values there are, ended by NULL; NULL: others */
    bool repeats;                 /* may be given more than once */
    bool common;                  /* every command takes it */
    const struct config_key *key; /* the setting that it sets; NULL: none */
};
struct command_options {
    size_t count;
    struct command_option of[48];
};

/* Commands, each followed by its subcommands. NULL: there is none. */
const struct command *command_at(size_t index);
const struct command *command_find(const char *name);

/* Its arguments as help shows them, or its subcommands: "give|move". Empty: none. */
#define COMMAND_ARGS(command) command_args(command, (char[COMMAND_ARGS_BYTES]){0})
char *command_args(const struct command *command, char out[static COMMAND_ARGS_BYTES]);

/* All flags that the command takes, in the order of its help. `hidden`: also those that help leaves out. */
struct command_options command_options(const struct command *command, bool hidden);

/* Help for one command, or for all where `command` is NULL. */
void command_help(FILE *to, const struct command *command);

/* Tells an error on standard error, as text or as {"error": …}. Returns the exit status. */
int command_error(const struct call *call, const struct err *e);

int cmd_agent(struct call *call, struct err *err);
int cmd_backup(struct call *call, struct err *err);
int cmd_bundle(struct call *call, struct err *err);
int cmd_cancel(struct call *call, struct err *err);
int cmd_completion(struct call *call, struct err *err);
int cmd_events(struct call *call, struct err *err);
int cmd_evict(struct call *call, struct err *err);
int cmd_kubeconfig(struct call *call, struct err *err);
int cmd_leave(struct call *call, struct err *err);
int cmd_masters(struct call *call, struct err *err);
int cmd_members(struct call *call, struct err *err);
int cmd_metrics(struct call *call, struct err *err);
int cmd_repair(struct call *call, struct err *err);
int cmd_poweroff(struct call *call, struct err *err);
int cmd_reboot(struct call *call, struct err *err);
int cmd_preflight(struct call *call, struct err *err);
int cmd_report(struct call *call, struct err *err);
int cmd_upgrade(struct call *call, struct err *err);
int cmd_restore(struct call *call, struct err *err);
int cmd_status(struct call *call, struct err *err);
int cmd_up(struct call *call, struct err *err);
int cmd_users_list(struct call *call, struct err *err);
void cmd_users_review(struct call *call); /* after a restore: lists them on standard error */
int cmd_verify(struct call *call, struct err *err);
int cmd_hook(struct call *call, struct err *err);
int cmd_version(struct call *call, struct err *err);
int cmd_why(struct call *call, struct err *err);

#endif
