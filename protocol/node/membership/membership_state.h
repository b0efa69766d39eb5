/* The private state of protocol/node/membership. */
#ifndef KPEER_NODE_MEMBERSHIP_STATE_H
#define KPEER_NODE_MEMBERSHIP_STATE_H

#include "protocol/formation/formation.h"
#include "protocol/formation/statement.h"
#include "protocol/node/base/state.h"
#include "protocol/node/joining/joining.h"
#include "protocol/node/joining/work.h"
#include "protocol/node/membership/membership.h"

/* Failure detection, beacons and pulses. */
struct alive {
    uint64_t alive_ms;      /* no member becomes suspect or failed before; 0: look */
    uint64_t late_ms;       /* how much later it came lately … */
    uint64_t late_until_ms; /* … which is remembered so long */
    uint64_t missed_ms;     /* when somebody was last found silent or failed, and others were told so */
    uint64_t lost_ms;       /* when somebody was last found failed; 0: never */
    uint64_t pulse_ms;      /* when the one that watches us is to be told that we are there */
    uint64_t cleared_ms;    /* when we last said that we are there although somebody doubts it */
    uint64_t pull_ms;       /* ask nobody for news before */
    uint32_t beacons_sent;
    struct hello hello;
};

struct links {
    uint64_t keep_since_ms;
    uint64_t keep_ms; /* when net_keep is to look, since somebody came or went; 0: no need */
    bool keep_alone;  /* … who does so alone, as far as seen */
    uint64_t kept_ms; /* when it looked last */
};

struct statements {
    struct ballot told; /* room to read one */
};

struct forward {
    struct rpc_call pending[PENDING_MAX]; /* forwarded to the acting master */
};

/* The group's keys, and a rotation under way: key.c. */
struct keys {
    bool forgotten;      /* this host was evicted because it was taken to be gone for good */
    uint64_t taken_ms;   /* since when the newest is there and an older one open; 0: no such */
    uint64_t settled_ms; /* since when nobody alive uses an older one; 0: somebody does */
    uint64_t dirty_ms;   /* since when there is something to be stored; 0: nothing is */
    uint64_t request;    /* of our user, who waits for the end of the rotation */
    uint32_t filed;      /* epoch of the key in the key file, as far as known */
    uint32_t filing;     /* … and that the step under way writes */
    uint32_t file_step;  /* 0: none */
    uint64_t file_ms;    /* try no other one before */
    uint64_t expire_ms;  /* look again for what is over */
};

struct settings {
    char stored[SETTINGS_BYTES];
    char storing[SETTINGS_BYTES]; /* by `step` */
    uint32_t step;
    uint64_t retry_ms;
    bool is_current;      /* nothing that they depend on has changed since the last comparison */
    uint64_t masters;     /* the row of masters at that time */
    bool must_prepare;    /* this host was prepared with other settings */
    bool must_record;     /* the executor has yet to note that cfg.settings.edits are dealt with */
    struct rpc_call call; /* of this host's user, or with cfg.settings.edits */
    char edits[SETTINGS_BYTES];
    uint64_t edit_ms;
    uint64_t report_ms;   /* when such a fault is reported; 1: at once */
    struct peer_id asker; /* on the master: who waits for `step`, under this number */
    uint64_t number;
};

#endif
