/*
 * The parts of `kpeer up`: cmd_up.c reads its flags and calls the others in their order; up_agent.c sees that
 * an agent runs with the settings and the key of today, which up_check.c looks at first; up_watch.c shows
 * what happens until this host is ready, which up_look.c asks it; up_end.c says how it ended.
 */
#ifndef KPEER_UP_H
#define KPEER_UP_H

#include "peer/command/base/board.h"
#include "peer/command/base/command.h"
#include "peer/command/base/progress.h"
#include "peer/command/up/recent.h"

#define UP_ANSWER_MS 5000
#define UP_LOOK_MS   1000 /* how often the agent is asked, when no event comes */

/* What the agent is asked again and again. */
struct up_question {
    struct control_client *client;
    json_t *last;      /* the last answer */
    long long last_ms; /* when that came */
    json_t *answer;    /* of the question under way, while its end is not there yet */
    bool asked;        /* a question is under way */
};

struct up {
    struct call *call;
    struct progress progress;
    struct control_client *events;
    struct up_question status, members;
    bool stood;        /* this host was ready before this call */
    bool established;  /* as in struct outcome */
    bool restores;     /* `kpeer restore` has started this call */
    bool adopts;       /* this call has --adopt, and the host is adopted */
    bool cures;        /* the adoption has found faults that the agent fixes */
    bool silent;       /* told that the agent does not answer */
    bool told_invited; /* told that it waits for invited hosts */
    int failed_code;   /* of the last step that failed */
    char failed_step[64];
    json_t *failure;                      /* its event, until that is printed or dropped; may be NULL */
    char printed_failure[ERR_TEXT_BYTES]; /* the text of the last one that was printed */
    char waiting[ERR_TEXT_BYTES];         /* as last seen */
    long long waiting_ms;
    struct recent told;
    json_t *warned;  /* its keys are the preflight warnings that were printed */
    char found[300]; /* hosts that were heard and not told of yet … */
    size_t found_count;
    long long found_ms;  /* … and when that was last */
    json_t *causes;      /* of what stands in this host's way, as last seen */
    char cause[32];      /* the kind of the first one … */
    long long cause_ms;  /* … and since when */
    long long unwell_ms; /* ready and not healthy since then; 0: it is not so */
    bool is_unreachable; /* the last result of remote_is_unreachable */
    long long dialed_ms; /* the time of that test */
    long long probe_ms;  /* since when a ready master has not reached the probe pod, or 0 */
    long long started_ms;
    long long looked_ms;
    json_t *before; /* settings of the agent that was ended for new ones */
};

/* An agent runs: takes what was changed since it was started, and has it try again what failed.
 * KPEER_ENOAGENT: it has ended. */
int up_resume(struct up *up, struct err *err);

/* Starts an agent, unless another `kpeer up` has done so meanwhile: then as up_resume. */
int up_start(struct up *up, struct err *err);

/* Whether an agent could start with the settings and the key that this call gives it, where one runs with
 * those of `runs`, its answer to "settings". Looks only: a typing error must not end an agent that is well.
 */
int up_check(const struct call *call, const json_t *runs, struct err *err);

/* An agent runs, and this call brings a code: as long as this host is in no cluster, the agent ends, so that
 * the key of another group can be taken (KPEER_ENOAGENT). */
int up_stop_for_new_key(struct up *up, struct err *err);

/* After a start with new settings that failed: the agent that ended for it runs again, with its old ones. */
void up_go_back(struct up *up);

/* Opens an invitation, and prints the command for the other hosts. `kpeer restore` uses it too. */
int up_invite(struct call *call, struct progress *p, struct err *err);

/* Connects for the questions, where that is not done yet, and undoes it. */
int up_connect(struct up *up, struct err *err);
void up_disconnect(struct up *up);

/* Asks the agent how this host and its group are. */
int up_look(struct up *up, struct err *err);
/* Returns true if this host has waited for some time for something that only the user can fix. */
bool up_needs_user(const struct up *up);
const char *up_phase(const struct up *up);
bool up_in_time(const struct up *up);

/* Shows what happened in the last `since_ms` and what happens, until this host is ready or failed, the time
 * is over or ^C was pressed. Returns the exit status, or a code. */
int up_watch(struct up *up, json_int_t since_ms, struct err *err);

/* These tell an end, and return what up_watch is to return. */
int up_ready(struct up *up, struct err *err);
int up_unwell(struct up *up, struct err *err); /* ready once, and something is amiss now */
int up_failed(struct up *up, struct err *err);
int up_timed_out(struct up *up, struct err *err);
int up_detached(struct up *up);

#endif
