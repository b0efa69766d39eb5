/*
 * What the parts of the judge share. why.c chooses whom it is about and puts the answer into words;
 * why_rules.c has the rules about one host, and the order of all; why_hearing.c, why_reports.c and
 * why_group.c those about the hosts together; why_member.c what all of them use. Each calls only those named
 * after it. Only new_pods.c also includes this.
 */
#ifndef KPEER_WHY_STATE_H
#define KPEER_WHY_STATE_H

#include <stdbool.h>

#include "peer/base/text.h"
#include "peer/command/why/why.h"
#include "peer/report/writer.h"

struct why {
    const json_t *picture;
    const json_t *status;  /* of this host; NULL: no agent tells it */
    const json_t *facts;   /* … what its words are about: see enum matter */
    const json_t *step;    /* … the step that runs, or failed last */
    const json_t *listens; /* … where it listens: an array */
    json_int_t expect;     /* … how many hosts it expects */
    const json_t *faults;  /* that the survey has found: an array */
    const json_t *members; /* an array; NULL likewise */
    const json_t *alive;   /* … those that are heard now */
    const json_t *present; /* … those that have not left */
    const json_t *cluster; /* the record; NULL: none yet */
    const json_t *self;    /* this host among the members; NULL: no agent tells it */
    const json_t *here;    /* the same; without an agent, only its name */
    const json_t *subject; /* the member that it is about; NULL: this host, of which no agent tells */
    const json_t *master;  /* NULL: none, or not known */
    bool silent;           /* the agent runs and does not answer, or not to all that it is asked */
    bool own;              /* the subject is this host */
    bool ready;            /* it is well */
    bool cut_off;          /* it has no address or an old key: what it knows of others is old */
    bool lone;             /* it is to be a cluster by itself, and does not know which address to use */
    json_t *causes;        /* as found, the first one first */
    json_t *notes;         /* what else is worth knowing, in the same form */
    json_t *covered;       /* the conditions that a cause stands for */
    json_t *quoted;        /* by a member's name: the cause or note that shows its error */
    size_t before;         /* how many of them earlier rules have found */
};

#define WHY_TEXT_BYTES 600
#define WHY_HOST_BYTES 128

#define UP_AGAIN "`sudo kpeer up`"

/* ---- objects, and arrays of them; all may be NULL ---- */

/* The first object that has this word, which is not empty; NULL: none has. */
const json_t *why_first(const json_t *list, const char *key, const char *word);

/* A new array of the objects that have this word, or of those that do not. */
json_t *why_select(const json_t *list, const char *key, const char *word, bool wanted);

/* ---- members ---- */

/* Not heard now, and has not left. */
bool why_absent(const json_t *member);
/* A member no more: of its own will, or put out. */
bool why_left(const json_t *member);
bool why_evicted(const json_t *member);
/* Heard now. */
bool why_alive(const json_t *member);

/* The member or host in a list with the name and the address of `host`: two hosts may have one name. */
const json_t *why_find_host(const json_t *list, const json_t *host);

/* A new array of the known members that this host's facts are about. */
json_t *why_concerned(const struct why *w);

/* How a member that is none any more went. */
const char *why_parting(const json_t *member);

/* "node2 (192.168.56.12)" */
const char *why_name(const json_t *member, char out[static WHY_HOST_BYTES]);

/* "a (x), b (y) and c (z)" of the objects' `key` and address. */
const char *why_list(const json_t *list, const char *key, char out[static WHY_TEXT_BYTES]);

/* How a member is, as seen from here: "node1 (192.168.56.11), the master, was last heard 40 s ago". */
const char *why_member_text(const struct why *w, const json_t *member, char out[static WHY_TEXT_BYTES]);

/* The condition that a member shows as its error; NULL: none. */
const json_t *why_primary(const struct why *w, const json_t *member);

/* Whether the answer is brief, and a cause or a note shows this member's error. */
bool why_is_repeat(const struct why *w, const json_t *member);

/* What a member says is wrong with it; empty: nothing. */
const char *why_error(const struct why *w, const json_t *member);

/* What this host sees of others that are no members: a word of discovery_sign_word; empty: nothing. */
const char *why_sign(const struct why *w, const char *word);

/* ---- for rules ---- */

/* A new cause or note. `who` is as in why_add. */
json_t *why_make_cause(const char *kind, const json_t *who, const char *next, const char *text);

/* Adds a cause. `who`: a member, an array of members or hosts, or NULL. What an earlier rule found on the
 * same hosts leaves this a consequence, and the result is then NULL. */
json_t *why_add(struct why *w, const char *kind, const json_t *who, const char *next, const char *fmt, ...)
    __attribute__((format(printf, 5, 6)));

/* Lets a cause, which may be NULL, stand for a condition; or for all of its hosts' errors or warnings with
 * this name. */
void why_cover(struct why *w, json_t *cause, const json_t *condition);
void why_cover_all(struct why *w, json_t *cause, const char *name, bool is_error);

/* Adds a cause that is a condition of this member. */
void why_add_condition(struct why *w, const char *kind, const json_t *member, const json_t *condition);

/* Adds a cause that is this member's error. */
void why_add_error(struct why *w, const char *kind, const json_t *member, const json_t *who);

/* Another host's next step, as it is typed on this one. The result lives as long as a TEXTF. */
#define WHY_STEP_ON(host, next) why_step_on((char[WHY_TEXT_BYTES]){0}, host, next)
const char *why_step_on(char out[static WHY_TEXT_BYTES], const char *host, const char *next);

/* Adds a note, and returns it. */
json_t *why_note(struct why *w, const char *kind, const json_t *who, const char *next, const char *text);

/* Fills w->causes and w->notes. */
void why_find(struct why *w);

/* Rules of why_hearing.c. */
void why_find_lone(struct why *w);
void why_find_other_key(struct why *w);
void why_find_clash(struct why *w);
void why_find_address(struct why *w);
void why_find_unreachable(struct why *w);
void why_find_refusals(struct why *w);
void why_find_one_way(struct why *w);
void why_find_too_few(struct why *w);
void why_find_notes(struct why *w);

/* Rules of why_reports.c. */
void why_find_explained(struct why *w);
void why_find_unexplained(struct why *w);
bool why_has_report(const json_t *member);
bool why_is_reported(const struct why *w, const char *check);

/* Rules of why_roots.c. */
void why_find_roots(struct why *w);
/* Whether this host has damage that is to be repaired before this failed preflight check. */
bool why_damage_explains(const struct why *w, const char *check);
void why_find_masters_down(struct why *w);
/* The subject has a fault of its own, which no fault of this member explains. */
bool why_is_unrelated(const struct why *w, const json_t *member);

/* Rules of why_conditions.c. */
void why_find_blocked_pods(struct why *w);
void why_find_network_pod(struct why *w);
void why_find_lost_claims(struct why *w);
void why_note_conditions(struct why *w);

/* Rules of why_group.c. */
void why_find_clusters(struct why *w);
void why_find_gone(struct why *w);
void why_find_left(struct why *w);
void why_find_master(struct why *w);
void why_find_quorum(struct why *w);
void why_find_absent(struct why *w);
void why_add_absent_members(struct why *w);

#endif
