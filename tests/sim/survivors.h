/*
 * After a formation, most hosts are switched off or cut off, a user forces a restore on the rest, and the
 * lost hosts return. survivors.c has that story and the invariants of docs/dev/survivors.md, and
 * survivors_steps.c the executor's part. These functions change nothing in other scenarios.
 */
#ifndef KPEER_TESTS_SURVIVORS_H
#define KPEER_TESTS_SURVIVORS_H

#include "protocol/formation/succession.h"
#include "protocol/trust/shares.h"
#include "tests/sim/world.h"

#define SURVIVORS_HOSTS_MAX 5
#define ORIGINAL_DATA       1

enum stage { STAGE_BACKUP, STAGE_LOST, STAGE_REFUSED, STAGE_RESTORING, STAGE_RESTORED, STAGE_RETURNED };

struct survivor_host {
    uint32_t data; /* of its etcd: ORIGINAL_DATA, or a higher number for each restore; 0: none, or a worker */
    uint8_t *shares; /* of its newest backup; NULL: it has none */
    size_t shares_bytes;
    uint8_t succession[SUCCESSION_MAX]; /* that its running step signs */
    size_t succession_bytes;
    uint64_t return_ms; /* 0: it is not off */
};

struct survivors {
    struct survivor_host host[SURVIVORS_HOSTS_MAX];
    uint32_t newest_data;

    enum stage stage;
    uint64_t next_ms; /* when the story continues */
    uint64_t looked_ms;
    uint64_t minority; /* a bit for each host */
    struct host *restorer;
    bool is_cut_off; /* else the others are off */
    bool has_evicted;
    uint64_t request; /* of the user, while it is not answered */
    int code;         /* of the last answer */
    uint64_t meet_ms; /* from then on all hosts are up and connected */

    /* What has really happened, independently of the cores. */
    uint64_t apart_ms; /* how long the original cluster has run without the restorer, at a stretch */
    uint64_t longest_apart_ms;
    uint64_t running_masters; /* those that took part in the longest stretch */
};

void survivors_create(struct world *w);
void survivors_free(struct world *w);

/* False when the story is over. It sets when lost packets and failing steps end. */
bool survivors_tick(struct world *w, uint64_t *faults_ms);
void survivors_hear_reply(struct world *w, const struct action *a);
bool survivors_have_evicted(const struct world *w);

void survivors_begin_step(struct world *w, const struct host *h, const struct step *s);
int survivors_end_step(struct world *w, struct host *h, enum step_kind kind);
void survivors_answer(const struct world *w, const struct host *h, struct step_result *r);

#endif
