/* Whether this host's Node is still well, and another certificate for a kubelet whose own has ended. */
#ifndef KPEER_NODE_HEALTH_H
#define KPEER_NODE_HEALTH_H

#include "protocol/node/node.h"
#include "protocol/node/part.h"

#define HEALTH_WARNINGS_MAX 8

struct health_warning {
    struct finding finding;
    bool confirmed; /* by the checks before it */
    uint64_t since_ms;
};

struct health_warnings {
    struct health_warning item[HEALTH_WARNINGS_MAX];
    size_t count;
};

/* How this host's Node, and what it stands on, were when last looked at. */
struct health {
    uint32_t step;    /* that looks or repairs; 0: none runs */
    uint64_t look_ms; /* look again then; 0: not settled */
    char check[32];   /* what is wrong; empty: nothing … */
    char error[160];  /* … in words … */
    char hint[ERR_HINT_BYTES];
    char cause[400];   /* the system pod behind it; may be empty */
    char told[160];    /* the words of its event: those of `error` may change with its course */
    uint32_t seen;     /* … and in how many looks in a row */
    uint64_t since_ms; /* … of which the first ended then */
    bool tolerated;    /* … and that is not long enough yet for this kind of fault */
    bool of_proven;    /* the check that runs includes the probes in the pod */
    bool passed;       /* such a check has passed since the Node was verified */
    uint64_t began_ms; /* the last check */
    struct health_warnings warnings;
    uint64_t judged_ms;            /* the start of the last check that counted */
    struct health_warnings damage; /* errors of probes with PROBE_DAMAGE */
    struct health_report report;   /* as last published */
    bool asked;                    /* the user wants what was told to be mended, and to know how it is then */
    bool repair_asked;             /* … which has not begun */
    uint32_t repairs;              /* in a row, of one fault: … */
    char repaired[64];             /* … the beginning of its words, */
    bool recovered;                /* … and whether all was well since */
    uint64_t repair_ms;            /* none before */
    uint32_t certified;            /* how often the kubelet was to get another certificate … */
    uint64_t certify_ms;           /* … and not before then once more */
    uint32_t updates;              /* of the registries, in a row … */
    uint64_t update_ms;            /* … and when the next one is allowed */
    bool named;                    /* a name server has answered in this run */
    int64_t wall_offset_ms;        /* our wall clock, less the other one */
    char pod_address[STEP_ADDRESS_BYTES]; /* of the probe pod, if it was started anew since the proof */
};

extern const struct part part_health;

/* ---- health.c ---- */

void health_retry(struct node *n); /* the user wants it mended, and to know how it is then */
/* Our wall clock is at `wall_ms`. Where it was set, those of the others are as much further from it. */
void health_clock(struct node *n, int64_t wall_ms);
/* Something is wrong, and told; or was, and a repair that the user asked for is under way. */
bool health_is_lost(const struct health *h);

/* Pods, Services and DNS have not been seen to work yet: this host is not ready. */
bool health_is_pending(const struct node *n);

/* Whether a step or an operation is changing Kubernetes on this host. */
bool health_is_disturbed(const struct node *n);
/* The fault, if there is one, leaves the Node working. */
bool health_spares_node(const struct health *h);

/* ---- health_report.c ---- */

/* Sends it to the others, if it has changed. All unused bytes must be zero. */
void health_publish(struct node *n, const struct health_report *report);
/* A statement's payload. False: it is malformed. */
bool health_report_decode(const uint8_t *payload, size_t bytes, struct health_report *out);
/* False, and *out empty: it has none. */
bool health_report_of(const struct node *n, const struct member *m, struct health_report *out);
/* It is ready, or would be without a fault of Services or DNS. */
bool health_node_works(const struct node *n, const struct member *m);

/* ---- certify.c ---- */

void certify_ask(struct node *n); /* a ticket, which is told in certify_run's time */
/* Uses it; the id of the step, or 0 while there is none. */
uint32_t certify_run(struct node *n);
/* The same for a step of another part. */
void certify_use_ticket(struct node *n, struct step *s);
void certify_end(struct node *n); /* no ticket is needed any more */

#endif
