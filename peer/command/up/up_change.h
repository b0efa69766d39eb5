/*
 * `kpeer up` where an agent runs already: whether the settings and the key that it goes by are still those of
 * files, environment and flags, and how it is started again with the new ones. up_agent.c is the only caller.
 */
#ifndef KPEER_UP_CHANGE_H
#define KPEER_UP_CHANGE_H

#include <jansson.h>
#include <stdbool.h>

#include "peer/command/base/command.h"

/* What an earlier `up` was told by flags and environment, and this one was not, stays: it is put into this
 * process's environment, where the agent that is started next finds it. */
struct up_change {
    bool settings, key; /* what changed */
    bool manifests;     /* a member was given some */
    bool version;       /* a member asks for another Kubernetes, which only an upgrade installs */
    char text[400];     /* "expect 2, role worker" */
    char kept[300];     /* why it cannot be taken now, for a person; empty: it can */
    char next[300];     /* what to do about that */
};

/* `runs` is the agent's answer to "settings", `members` that to "members". Looks at the key as far as this
 * user may read it. */
void up_change_find(struct call *call, const json_t *runs, const json_t *members, struct up_change *out);

/* Makes the agent stop and waits until it has. */
int up_change_stop(struct control_client *client, struct err *err);

/* Reads the configuration again, with what stays, so that the agent is started with all of it. */
int up_change_load(struct call *call, const json_t *runs, struct err *err);

/* The same with the settings that the agent of `runs` had, and none of this call. */
int up_change_undo(struct call *call, const json_t *runs, struct err *err);

#endif
