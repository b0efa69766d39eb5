/*
 * What the node keeps of an upgrade.
 *
 *   upgrade_ask.c   our user's wish, told to the master until that has ended; or to a host, where it is to
 *                   take another kpeer
 *   upgrade_run.c   the upgrade itself, on the master
 *   upgrade_hosts.c what it has the hosts do, and waits for
 *   upgrade_task.c  what each host does for them
 *
 * A wish and a task are asked for again and again under one number until an answer comes that ends them, so
 * whoever was started anew in between begins anew; all that is done for an upgrade may be done twice.
 */
#ifndef KPEER_NODE_UPGRADE_H
#define KPEER_NODE_UPGRADE_H

#include "protocol/check/upgrade.h"
#include "protocol/node/net.h"
#include "protocol/node/part.h"
#include "protocol/node/question.h"
#include "protocol/trust/identity.h"

/* The end of a hint for a blocked upgrade. It is also looked for in the hints of older agents: keep it. */
#define GO_ON "then: `sudo kpeer upgrade`"

/* What may be asked for. */
enum upgrade_kind {
    UPGRADE_CLUSTER = 1,  /* of the master: all of it */
    UPGRADE_PLAN,         /* of the master: what it would do */
    UPGRADE_GREET,        /* of a host: is it fit? */
    UPGRADE_FETCH,        /* … get all that `version` needs */
    UPGRADE_HOST,         /* … take it */
    UPGRADE_PROGRAM_LOOK, /* of a host, by any member: can it take the kpeer that `program` names? */
    UPGRADE_PROGRAM_TAKE, /* … take it */
    UPGRADE_ALIGN,        /* of a host that has `version`: update what lags behind it */
    UPGRADE_CONFIGURE,    /* of a host, by any member: the task that `version` names (wire/config_task.h) */
    UPGRADE_KINDS
};

/* A host's answer to UPGRADE_GREET if it is eligible and knows UPGRADE_ALIGN. Older ones answer "". */
#define UPGRADE_CAN_ALIGN "align"

struct upgrade_order {
    uint64_t number; /* 0: none */
    enum upgrade_kind kind;
    char version[STEP_VERSION_BYTES];
    const uint8_t *program; /* protocol/wire/program_order.h; borrowed. NULL: it is about Kubernetes */
    size_t program_bytes;
};

/* How something goes, or how it ended. */
struct upgrade_news {
    bool done;
    int code;
    char text[256];
    char hint[ERR_HINT_BYTES];
    const uint8_t *nodes; /* encoded; NULL: none */
    size_t nodes_bytes;
};

/* What our user asked for. */
struct upgrade_ask {
    struct question ask;
    struct upgrade_order order;
    struct peer_id host; /* that is to take another kpeer or configuration; all else is asked of the master */
    uint8_t *program;    /* what order.program points to */
    uint64_t begun_ms;
    uint64_t heard_ms; /* when it said something last; 0: never */
    char line[256];    /* that it said last */
};

/* What this host does for the master. */
struct upgrade_task {
    struct peer_id master;
    struct upgrade_order order;
    uint32_t step; /* 0: none runs */
    struct upgrade_news news;
};

enum upgrade_stage {
    UPGRADE_IDLE = 0,
    UPGRADE_GREETS,  /* all hosts are asked whether they are fit */
    UPGRADE_LOOKS,   /* which Nodes and versions are there? */
    UPGRADE_FETCHES, /* all hosts get the versions of the way, one after the other */
    UPGRADE_BACKS_UP,
    UPGRADE_DRAINS, /* from here on for one host after the other */
    UPGRADE_CHANGES,
    UPGRADE_RETURNS,
    UPGRADE_ALIGNS, /* all hosts at once, also if none needed an upgrade */
};

/* The upgrade that this host leads, as the master. */
struct upgrade_run {
    enum upgrade_stage stage;
    struct peer_id asker; /* whom it is told to, or was when it ended … */
    struct upgrade_order order;
    struct upgrade_news news; /* … and what it was */
    uint8_t *nodes_blob;      /* what the news point to */
    struct nodes *nodes;      /* NULL: not looked at yet */
    size_t fetched;           /* versions of the way */
    struct upgrade_next next;
    struct upgrade_order task;  /* that hosts are doing … */
    uint64_t again_ms;          /* … and are asked for again then */
    uint32_t step;              /* of this host's own; 0: none runs */
    bool backup;                /* one is taken */
    struct upgrade_news failed; /* why the host at hand was not upgraded */
    char error[256];            /* of the last upgrade that broke off, for whoever asks why */
    char hint[ERR_HINT_BYTES];
};

/* A member's part in run->task. */
struct upgrade_part {
    bool asked;
    bool begun; /* it has said so */
    bool done;
    bool can_align;    /* from its answer to UPGRADE_GREET; kept for the whole upgrade */
    uint32_t line;     /* a hash of its last progress line, which it repeats whenever it is asked */
    uint64_t heard_ms; /* when it was asked first, or said something last */
    char unfit[160];   /* why it is not, as it said; empty: it is */
};

/* The number under which an upgrade asks for a backup; no user's request has it. */
#define UPGRADE_REQUEST (UINT64_MAX - 1)

extern const struct part part_upgrade_ask;
extern const struct part part_upgrade_task;
extern const struct part part_upgrade_run;

/* ---- upgrade_ask.c ---- */

void upgrade_request(struct node *n, uint64_t request, const char *wanted, bool rehearse);
void upgrade_program_request(struct node *n, const struct node_event *ev);
void upgrade_configure_request(struct node *n, const struct node_event *ev);
void upgrade_gone(struct node *n, uint64_t request);
/* Who carries out what our user asked for; NULL: nobody who is known. */
struct member *upgrade_ask_whom(const struct node *n);
void upgrade_ask_news(struct node *n, const struct upgrade_news *news);

/* ---- upgrade_task.c ---- */

void upgrade_on_order(struct node *n, struct member *m, enum message type, struct pack_reader *r);
void upgrade_on_news(struct node *n, struct member *m, enum message type, struct pack_reader *r);
void upgrade_post_order(struct node *n, const struct member *to, const struct upgrade_order *order);
/* The final answer to an order. */
struct upgrade_news upgrade_news_end(int code, const char *text, const char *hint);
/* Somebody, perhaps this host itself, asks for something, or tells how something goes. */
void upgrade_ordered(struct node *n, struct member *m, const struct upgrade_order *order);
void upgrade_told(struct node *n, struct member *m, uint64_t number, const struct upgrade_news *news);
void upgrade_tell(struct node *n, struct member *to, uint64_t number, const struct upgrade_news *news);

/* ---- upgrade_hosts.c ---- */

/* Has all hosts do something, or the one of this name. */
void upgrade_order_all(struct node *n, enum upgrade_kind kind, const char *version, const char *name);
void upgrade_run_news(struct node *n, struct member *m, const struct upgrade_news *news);
void upgrade_hosts_tick(struct node *n);

/* ---- upgrade_run.c ---- */

void upgrade_run_ordered(struct node *n, struct member *asker, const struct upgrade_order *order);
void upgrade_backed_up(struct node *n, int code, const char *text, const char *hint);
void upgrade_say(struct node *n, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Reports a line of progress from a host's step. */
void upgrade_say_of(struct node *n, const char *host, const char *line);
void upgrade_finish(struct node *n, int code, const char *text, const char *hint);
void upgrade_fail(struct node *n, int code, const char *hint, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/* Sets the text of a failure: the host, then the cause. */
void upgrade_blame(struct upgrade_news *why, const char *host, const char *cause);
/* The present stage is over. */
void upgrade_go_on(struct node *n);
/* The host at hand broke off. */
void upgrade_host_failed(struct node *n, const struct upgrade_news *why);

#endif
