/* The conditions from preflight checks. A member repeats the checks, so each lasts until its check passes. */
#ifndef KPEER_NODE_RECHECK_H
#define KPEER_NODE_RECHECK_H

#include "protocol/node/part.h"

enum { RECHECK_FINDINGS_MAX = 16 };

struct recheck {
    struct finding findings[RECHECK_FINDINGS_MAX]; /* those of the last run that did not pass */
    size_t count;                                  /* may be more than are kept */
    uint64_t due_ms;
    uint32_t step;    /* 0: none runs */
    uint64_t request; /* waits for the next run */
};

extern const struct part part_recheck;

/* Takes the result of any step that ran the preflight checks. */
void recheck_note(struct node *n, const struct step_result *r);

/* EV_RECHECK. Answered after a new run, or at once if the checks cannot run now. */
void recheck_request(struct node *n, uint64_t request);

#endif
