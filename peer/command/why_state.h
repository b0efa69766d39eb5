/*
 * What the parts of the judge share. why.c chooses whom it is about and puts the answer into words;
 * why_rules.c has the rules about one host, and the order of all; why_hearing.c, why_reports.c and
 * why_group.c those about the hosts together; why_member.c what all of them use. Each calls only those named
 * after it. Nobody else includes this.
 */
#ifndef KPEER_WHY_STATE_H
#define KPEER_WHY_STATE_H

#include <stdbool.h>

#include "peer/command/why.h"

struct why {
    const json_t *picture;
    const json_t *status;  /* of this host; NULL: no agent tells it */
    const json_t *facts;   /* … what its words are about: see enum matter */
    const json_t *members; /* an array; NULL likewise */
    const json_t *cluster; /* the record; NULL: none yet */
    const json_t *self;    /* this host among the members; NULL: no agent tells it */
    const json_t *subject; /* the member that it is about; NULL: this host, of which no agent tells */
    const json_t *master;  /* NULL: none, or not known */
    bool silent;           /* the agent runs and does not answer, or not to all that it is asked */
    bool own;              /* the subject is this host */
    bool ready;            /* it is well */
    bool cut_off;          /* it has no address or an old key: what it knows of others is old */
    bool lone;             /* it is to be a cluster by itself, and does not know which address to use */
    json_t *causes;        /* as found, the first one first */
    json_t *notes;         /* what is no fault and worth knowing, in the same form */
    size_t before;         /* how many of them earlier rules have found */
};

#define WHY_TEXT_BYTES 600
#define WHY_HOST_BYTES 128

#define UP_AGAIN "`sudo kpeer up`"
/* Whoever comes up while another still has the old cluster gets that from it. */
#define FORM_ANEW "on each host: `sudo kpeer leave --force`; when all have left, on each host: " UP_AGAIN

/* What the subject says is wrong with it; empty: nothing. */
const char *why_error(const struct why *w);

/* Not heard now, and has not left. */
bool why_absent(const json_t *member);
/* A member no more: of its own will, or put out. */
bool why_left(const json_t *member);
bool why_evicted(const json_t *member);
/* Heard now. */
bool why_alive(const json_t *member);
bool why_is(const json_t *member, const char *key, const char *word);

/* How a member that is none any more went. */
const char *why_parting(const json_t *member);

/* "node2 (192.168.56.12)" */
const char *why_name(const json_t *member, char out[static WHY_HOST_BYTES]);

/* How a member is, as seen from here: "node1 (192.168.56.11), the master, was last heard 40 s ago". */
void why_member_text(const struct why *w, const json_t *member, char *out, size_t room);

/* Fills w->causes. */
void why_find(struct why *w);

/* ---- for rules ---- */

/* Takes `hosts` over. What an earlier rule found on the same hosts leaves this a consequence. */
void why_add(struct why *w, const char *kind, json_t *hosts, const char *next, const char *fmt, ...)
    __attribute__((format(printf, 5, 6)));

json_t *why_host(const char *name, const char *address);
json_t *why_hosts(const json_t *member);    /* NULL: nobody */
json_t *why_this_host(const struct why *w); /* also where no agent tells of it */
json_t *why_hosts_by_id(const struct why *w, const json_t *ids);
const json_t *why_find_id(const struct why *w, const char *id); /* NULL: not known */
/* What this host sees of others that are no members: a word of discovery_sign_word; empty: nothing. */
const char *why_sign(const struct why *w, const char *word);
size_t why_count_alive(const struct why *w);

/* Rules of why_hearing.c. */
void why_find_lone(struct why *w);
void why_find_other_key(struct why *w);
void why_find_clash(struct why *w);
void why_find_address(struct why *w);
void why_find_one_way(struct why *w);
void why_find_too_few(struct why *w);
/* Fills w->notes. */
void why_find_notes(struct why *w);

/* Rules of why_reports.c. */
void why_find_explained(struct why *w);
void why_find_unexplained(struct why *w);
void why_find_warning(struct why *w); /* adds to w->notes */
bool why_has_report(const json_t *member);
bool why_is_reported(const struct why *w, const char *check);

/* Rules of why_group.c. */
void why_find_clusters(struct why *w);
void why_find_gone(struct why *w);
void why_find_left(struct why *w);
void why_find_master(struct why *w);
void why_find_quorum(struct why *w);
void why_find_absent(struct why *w);
void why_add_absent_members(struct why *w);

#endif
