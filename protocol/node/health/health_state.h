/* The private state of protocol/node/health. */
#ifndef KPEER_NODE_HEALTH_STATE_H
#define KPEER_NODE_HEALTH_STATE_H

#include <sodium.h>

#include "protocol/check/survey.h"
#include "protocol/node/backup/backup.h"
#include "protocol/node/base/state.h"
#include "protocol/node/health/health.h"
#include "protocol/node/joining/joining.h"
#include "protocol/node/joining/work.h"
#include "protocol/node/masters/masters.h"
#include "protocol/node/membership/membership.h"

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
    uint32_t step;                 /* that looks or repairs; 0: none runs */
    uint64_t look_ms;              /* look again then; 0: not settled */
    char check[32];                /* what is wrong; empty: nothing … */
    char error[STEP_DETAIL_BYTES]; /* … in words … */
    char hint[ERR_HINT_BYTES];
    enum reason_kind reason;
    char cause[400];              /* the system pod behind it; may be empty */
    char told[STEP_DETAIL_BYTES]; /* the words of its event: those of `error` may change with its course */
    uint32_t seen;                /* … and in how many looks in a row */
    uint64_t since_ms;            /* … of which the first ended then */
    bool tolerated;               /* … and that is not long enough yet for this kind of fault */
    bool is_deferred;             /* an operation or a restart should end it soon, so the host only waits */
    bool needs_turn;              /* a restart of one pod may end it */
    size_t turn;                  /* this host's place among those with the fault; 0: none */
    uint64_t turn_ms;             /* when it restarts that pod */
    uint32_t restarts;            /* of such pods */
    uint64_t relapse_ms;          /* when that count may start again */
    uint64_t settled_ms;          /* a fault that begins before then may follow from an operation */
    uint32_t succession;          /* the last restore that was seen */
    bool of_proven;               /* the check that runs includes the probes in the pod */
    bool passed;                  /* such a check has passed since the Node was verified */
    uint64_t skipped_ms;          /* since when only a skipped probe keeps it from that; 0: none does */
    uint64_t began_ms;            /* the last check */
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
    size_t listed_members;         /* how many names the last check was given */
    int64_t wall_offset_ms;        /* our wall clock, less the other one */
    char pod_address[STEP_ADDRESS_BYTES]; /* of the probe pod, if it was started anew since the proof */
};

/* Something is wrong, and told; or was, and a repair that the user asked for is under way. */
bool health_is_lost(const struct health *h);

struct health_disk {
    struct disk_usage usage;
};

struct recheck {
    struct finding findings[RECHECK_FINDINGS_MAX]; /* those of the last run that did not pass */
    size_t count;                                  /* may be more than are kept */
    uint64_t due_ms;
    uint32_t step;          /* 0: none runs */
    uint64_t request;       /* waits for the next run */
    uint8_t installs_left;  /* attempts to install packages.extra, each before a run */
    bool has_tried_install; /* since the last run */
};

struct firewall {
    uint8_t digest[crypto_generichash_BYTES_MIN]; /* of the last step's input */
    uint32_t step;                                /* 0: none runs */
    uint64_t check_ms;                            /* compare the input again then */
    bool is_due;                                  /* run the step even if the input is the same */
    bool is_awaited;                              /* the preflight checks are repeated after it */
};

/* The certificates of this host: a control plane's, and those in kubeconfigs that were installed. */
struct upkeep {
    uint32_t step;     /* 0: none runs */
    uint64_t look_ms;  /* look again then */
    uint64_t until_s;  /* as last seen: when the first ends; 0: there is none, or it is not known yet … */
    uint64_t renew_s;  /* … and from when on it is to be renewed; 0: never */
    uint64_t asked_ms; /* when the master was last asked for its kubeconfig; 0: it has answered */
    int code;          /* of a renewal that failed; 0: none did */
    char error[ERR_TEXT_BYTES];
    char hint[ERR_HINT_BYTES];
    char edited[96];              /* static pod manifests with hand edits */
    char kept[STEP_DETAIL_BYTES]; /* of etcd's data, that this host needs no more; empty: nothing */
};

/* ---- warnings.c ---- */

#define SURE_LOOKS     2
#define DEFERRED_TIMES 4 /* usual times for which a deferred fault is no error */
#define ASKED_LOOKS    6

bool health_follows_operation(const struct node *n, const char *check, uint64_t since_ms);
bool health_has_working_peer(const struct node *n);
bool warnings_note(struct node *n, const struct step_result *r);
void warnings_note_unchecked(struct health *h, const char *why);
void warnings_list(const struct node *n, struct conditions *list);

/* ---- unmanaged.c ---- */

/* Gives a STEP_HEALTH its blob: a space, and on the acting master the members' names (steps.def). */
void unmanaged_list_members(struct node *n, struct step *step);

/* Marks the evicted members whose kubelet has registered their Node again. */
void unmanaged_note_evicted(struct node *n, const struct step_result *result);

/* Whether the note unmanaged-nodes may name a host that has become a member since the last check. */
bool unmanaged_is_outdated(const struct node *n);

struct manifests {
    bool is_pending, is_canceled;
    bool is_retrying; /* the running step has failed with `text`, and tries again */
    uint32_t step, failures;
    uint64_t retry_ms, ended_ms;
    uint64_t network_ms; /* Until then, the applied objects may still bring a pod network. */
    int code;
    char text[ERR_TEXT_BYTES]; /* the step's progress, its error, or why it has applied nothing */
};

struct images {
    uint32_t step;
    bool due;
    bool canceled;
    uint32_t attempts; /* since the health check last found no work */
    uint64_t retry_ms;
    struct peer_id source; /* the member that announced the last change */
    bool is_standby;       /* the step gets the control plane's images, and not the loaded ones */
    bool is_standby_due;
    uint32_t standby_attempts;
    uint64_t standby_retry_ms;
};

/* The latest run of `kpeer verify` on this master. */
struct verify {
    uint32_t step; /* 0: it has ended */
    struct peer_id caller;
    uint64_t caller_instance; /* only that start of its agent knows of the call */
    uint64_t number;          /* of the call */
    bool is_stopped;
    uint32_t timeout_ms; /* with which the hosts are told to run their probes … */
    uint64_t order_ms;   /* … and when they are told again */
};

uint32_t verify_limit_timeout(uint32_t timeout_ms);

enum { TEST_CALLS = 6 };

struct test_calls {
    struct rpc_call call[TEST_CALLS]; /* the automatic new-pod test, then those of users */
    uint64_t master_instance;         /* the start of its agent that was called for verify */
    uint64_t changed_s;               /* of the last health check */
    uint64_t ended_ms, retry_ms;      /* of the automatic call */
    uint32_t failures;
    bool has_just_joined, is_due;
    bool has_failed;   /* says the health check … */
    bool is_confirmed; /* … also after a test with enough time */
    bool is_off;       /* the master cannot run it */
};

void test_calls_tick(struct node *n);
uint64_t test_calls_wake(const struct node *n);

/* Both are in warnings.c. */
bool new_pod_is_test(const char *check);
void new_pod_note(struct node *n, const struct step_result *r); /* of a health check */

/* A survey that this host takes part in, as its asker told it. */
struct survey_part {
    uint64_t survey; /* 0: none */
    struct peer_id asker;
    uint8_t key[SURVEY_KEY_BYTES];
    bool opened;
    bool trying;
    uint16_t mtu;
    uint8_t listen[SURVEY_PORTS];
    uint64_t until_ms;
};

struct surveys {
    struct survey_part part;
    struct asking *asking; /* a survey that our user asked for; NULL: none (survey.c) */
    uint64_t surveyed_ms;  /* when we asked for one last; 0: never */
};

/* ---- own_clock.c ---- */

/* True: this host's clock is the one that differs, and `out` says so. */
bool own_clock_find_fault(struct node *n, struct finding *out);

/* The same, if the difference is more than a day. */
bool own_clock_has_wrong_date(struct node *n);

#endif
