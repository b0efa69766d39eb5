#include "peer/command/command_guess.h"

#include <string.h>

#include "peer/base/text.h"
#include "peer/config/config_near.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define WORDS_MAX 128

/* An argument that is one of these is a guessed subcommand rather than the name of a file. */
#define VERBS                                                                                                \
    "add adopt all apply cancel check create delete describe download export generate get help import info " \
    "init inspect list load ls new now plan prune remove restore rm run save send show snapshot start "      \
    "status stop take verify view"

struct habit {
    const char *words, *hint;
};

/* A user who may only want to pause is not sent straight to `leave`. */
static const struct habit commands[] = {
    {"join add", "on a member: `sudo kpeer up --invite`; it prints the command to run here"},
    {"start init install create server controller worker", "`sudo kpeer up`"},
    {"invite token", "`sudo kpeer up --invite`"},
    {"nodes node hosts list ls ps get", "`sudo kpeer members`"},
    {"top", "`sudo kpeer status`; with metrics-server: `kubectl top nodes`"},
    {"set unset", "`sudo kpeer config set KEY=VALUE`, or `sudo kpeer config unset KEY`"},
    {"notify alerts", "`sudo kpeer config set notify.url=URL`"},
    {"logs log watch", "`sudo kpeer events --since 10m`"},
    {"info health doctor", "`sudo kpeer why`"},
    {"stop down", "to stop the agent for a while: `sudo systemctl stop kpeer`; to take this host out of the "
                  "cluster: `sudo kpeer leave`"},
    {"reset uninstall destroy purge", "to take this host out of the cluster: `sudo kpeer leave`"},
    {"remove delete rm kick drain", "this host: `sudo kpeer leave`; another one that is permanently gone: "
                                    "`sudo kpeer evict --keep-key HOST`"},
    {"snapshot etcd-snapshot", "`sudo kpeer backup`, or `sudo kpeer backup --list`"},
    {"update", "`sudo kpeer upgrade`"},
    {NULL, NULL},
};

static const struct habit flags[] = {
    {"token token-file discovery-token server join",
     "on a member: `sudo kpeer up --invite`; it prints the command to run here"},
    {"apiserver-advertise-address advertise-address node-ip flannel-iface",
     "choose the address with --interface NAME or --subnet CIDR"},
    {"control-plane-endpoint", "for one address that reaches all masters, set virtual_ip in kpeer.yaml"},
    {"control-plane cluster-init upload-certs ha", "for several masters: --masters 3"},
    {"single single-node", "for a cluster of one host: --expect 1"},
    {"worker agent", "--role worker"},
    {"apiserver-cert-extra-sans tls-san", "set apiServer.certSANs in /etc/kpeer/kubeadm.yaml"},
    {NULL, NULL},
};

static const struct {
    const char *command;
    struct habit habit;
} subcommands[] = {
    {"backup", {"add all create new now run save snapshot start take", "`sudo kpeer backup`"}},
    {"backup", {"describe get info inspect show status view", "`sudo kpeer backup --list`"}},
    {"backup", {"check verify", "`sudo kpeer backup --check`"}},
    {"backup", {"import load restore", "`kpeer restore --help`"}},
    {"restore", {"list ls show", "`sudo kpeer backup --list`"}},
    {"upgrade", {"check list ls plan show", "`sudo kpeer upgrade --dry-run`"}},
    {"upgrade", {"apply", "`sudo kpeer upgrade VERSION`"}},
    {"upgrade", {"status", "`sudo kpeer status`"}},
    {"upgrade", {"cancel stop", "`sudo kpeer cancel`"}},
};

static const char *find_hint(const struct habit *habits, const char *word)
{
    while (habits->words && !config_is_among(word, habits->words))
        habits++;
    return habits->hint;
}

const char *guess_command_hint(const char *name)
{
    return find_hint(commands, name);
}

const char *guess_flag_hint(const char *name)
{
    return find_hint(flags, name);
}

const char *guess_meant_command(const char *name, char room[static GUESS_ROOM_BYTES])
{
    const char *words[WORDS_MAX];
    size_t count = 0;

    for (; count < command_count; count++)
        words[count] = command_table[count].name;
    room[0] = '\0';
    for (const struct habit *habit = commands; habit->words; habit++)
        text_append(room, GUESS_ROOM_BYTES, " ", "%s", habit->words);
    while (count < WORDS_MAX && room)
        words[count++] = strsep(&room, " ");
    return config_nearest(name, words, count);
}

int guess_refuse_subcommand(const struct command *command, const char *word, struct err *err)
{
    const char *hint = TEXTF("`kpeer %s --help`", HINT_WORD(command->name));

    /* config_is_among skips dots and hyphens, but "list." or ".new" is a file. */
    if (strpbrk(word, "._- ") || !config_is_among(word, VERBS))
        return 0;
    for (size_t i = 0; i < COUNT_OF(subcommands); i++)
        if (strcmp(command->name, subcommands[i].command) == 0 &&
            config_is_among(word, subcommands[i].habit.words))
            hint = subcommands[i].habit.hint;
    err_set(err, KPEER_EINVAL, "%s has no subcommand \"%s\"", command->name, word);
    if (text_after(command->args, "FILE"))
        return err_hint(err, "%s; for a file of that name, write ./%s", hint, word);
    return err_hint(err, "%s", hint);
}
