/*
 * What the parts of the agent share: agent.c (start, loop, stop), life.c (what lasts as long as an identity),
 * actions.c (what the core wants done), requests.c (what users and monitors ask), inviting.c (invitations)
 * and steps.c (what the executor answers). Nobody else includes this header.
 */
#ifndef KPEER_AGENT_STATE_H
#define KPEER_AGENT_STATE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "discovery/discovery.h"
#include "discovery/reach.h"
#include "peer/config/config_own.h"
#include "peer/control/control.h"
#include "peer/agent/exporter.h"
#include "peer/agent/loop.h"
#include "peer/agent/metrics.h"
#include "peer/agent/privilege.h"
#include "peer/agent/program_server.h"
#include "peer/control/executor_link.h"
#include "peer/report/event_ring.h"
#include "peer/report/report.h"
#include "peer/agent/sharing.h"
#include "peer/agent/store.h"
#include "peer/agent/transport.h"
#include "protocol/trust/invite.h"
#include "protocol/node/node.h"

#define AGENT_REFUSED_MAX 8

/* A step that could not be put into a frame: the core is told that it failed. */
struct agent_refused {
    uint32_t id;
    enum step_kind kind;
    struct err why;
};

struct agent {
    const struct config *cfg; /* follows the cluster's settings, through `own` */
    struct config_own own;
    struct privilege_user user;
    struct loop loop;
    struct store *store;
    struct control_server *control;
    struct event_ring *events;
    struct metrics metrics;
    struct exporter exporter;        /* without a server if it is not wanted */
    struct sharing *sharing;         /* NULL: not wanted */
    int program_fd;                  /* of the portable kpeer itself, or negative */
    struct program_server *programs; /* NULL: there is none to give */
    struct secret *key;
    int signal_fd;
    int ending_fd; /* where it is told how this ends, or negative */
    int executor_fd;
    pid_t executor;
    uint8_t machine_id[16]; /* of this host, as of the start: afterwards its file is out of reach */

    /* One life, from an identity to the end of it. */
    struct identity *identity;
    uint64_t instance;
    struct transport *transport;
    struct discovery *discovery;
    struct reach *reach;
    struct node *node;
    uint64_t wake_ms;             /* of the core */
    struct conditions conditions; /* as last collected … */
    uint64_t conditions_ms;       /* … and when they are collected again */
    unsigned idle_rounds;         /* without a condition */
    size_t refused_count;
    struct agent_refused refused[AGENT_REFUSED_MAX];

    bool is_invited;               /* it got `key` with another host's invitation */
    struct invitation *invitation; /* the last one (inviting.c), or NULL */

    bool stop;  /* the loop ends after this turn */
    bool renew; /* and begins again with a new identity … */
    bool back;  /* … or with the one that was put aside */
    int code;   /* how it ended: 0, or what is in `fault` */
    struct err fault;
};

int64_t agent_wall_ms(void);

/* Ends the loop with an error (the first one stays). */
void agent_fail(struct agent *a, const struct err *why);

/* Hands one event to the core and carries its actions out (actions.c). Not from within an action. */
void agent_feed(struct agent *a, struct node_event *event);

/* Logs an ACT_EVENT, keeps it and tells whoever follows. */
void agent_event(struct agent *a, const struct action *act);

/* Opens an invitation in answer to a call; takes a guest's datagram, as discovery's callback. */
void agent_invite(struct agent *a, struct control_call *call);
bool agent_invited(void *ctx, const uint8_t *bytes, size_t n, const char *from,
                   uint8_t reply[static INVITE_BYTES]);

/* Pauses the code's ten minutes while this host is being installed. Called about once a second. */
void agent_tick_invitation(struct agent *a, uint64_t now_ms);

/* Reads or makes the identity and opens discovery, transport and core under it (life.c); agent_life_stop
 * closes what is open of them. */
int agent_life_start(struct agent *a, struct err *err);
void agent_life_stop(struct agent *a);

/* The callbacks of the control server (requests.c); `ctx` is the agent. */
bool agent_knows(const char *cmd, bool *changes);
void agent_request(void *ctx, struct control_call *call);
void agent_gone(void *ctx, uint64_t id);

/* settings.c: the core's configuration after a STEP_SETTINGS; what `kpeer status` and `config set` ask. */
void agent_follow_settings(struct agent *a, const struct step_result *result, struct node_config *out);
json_t *agent_setting_conflicts(const struct agent *a);
json_t *agent_cluster_settings(const struct agent *a);

/* conditions.c. Neither may be called from within an action. agent_conditions updates them too, and returns
 * those of the whole cluster. */
void agent_update_conditions(struct agent *a);
json_t *agent_conditions(struct agent *a);

/* The exporter's, likewise. */
char *agent_metrics(void *ctx, size_t *n);

/* What the executor answers (steps.c): the loop's callback. */
void agent_step_ready(void *ctx);

#endif
