/*
 * Errors: one negative code and one bounded text, made where the failure is seen and prefixed on the way up.
 *
 * Every fallible function returns 0 or one of the codes below and takes a `struct err *` last, which may be
 * NULL. The text is printed once, by whoever talks to the user; it never holds a secret. Anybody may use this
 * module.
 */
#ifndef KPEER_ERR_H
#define KPEER_ERR_H

#include <stdarg.h>

enum kpeer_code {
    KPEER_OK = 0,
    KPEER_ENOMEM = -1,      /* out of memory */
    KPEER_EINVAL = -2,      /* malformed input, wrong use or wrong configuration */
    KPEER_EIO = -3,         /* a system call, file or child failed */
    KPEER_EAUTH = -4,       /* a seal, signature or key does not fit */
    KPEER_EREPLAY = -5,     /* seen before, or from before a restart */
    KPEER_ENOTFOUND = -6,   /* no such thing */
    KPEER_ETIMEOUT = -7,    /* a time limit ran out */
    KPEER_EREFUSED = -8,    /* not permitted, or the group forbids it */
    KPEER_ELIMIT = -9,      /* larger or more than the protocol allows */
    KPEER_EVERSION = -10,   /* of a newer or foreign version */
    KPEER_EPREFLIGHT = -11, /* this host is not fit for what was asked */
    KPEER_ENOAGENT = -12,   /* no agent running */
    KPEER_ECANCELED = -13,  /* stopped on request */
    KPEER_ESTATE = -14,     /* not possible in the present state */
    KPEER_ENOSPC = -15,     /* a disk is full */
};

#define ERR_TEXT_BYTES 512
#define ERR_HINT_BYTES 256

/* Refines a code or a finding, for a caller that handles one failure. The numbers are sent and stored. */
struct reason {
    enum reason_kind {
        REASON_NONE,
        REASON_UNRESOLVED,  /* the host name in `subject` */
        REASON_DAMAGED,     /* the backup repository */
        REASON_UNREADABLE,  /* the backup of the claim in `subject` */
        REASON_APART,       /* some claims cannot be restored together */
        REASON_UPLOADING,   /* a claim's time for this backup is over */
        REASON_FORBIDDEN,   /* a package server responded with 403 */
        REASON_NOT_UNDONE,  /* a host could not roll back its failed change */
        REASON_NO_NODE,     /* the cluster has no Node for this host */
        REASON_NO_NETWORK,  /* no pod network is installed */
        REASON_SHUT_TCP,    /* a firewall blocks the agent's TCP port */
        REASON_SHUT_UDP,    /* a firewall blocks the agent's UDP port */
        REASON_WAITING,     /* a line of progress: a step waits for long */
        REASON_WEAKENS,     /* a line of progress: a fix weakens the host's security */
        REASON_RETRYING,    /* a line of progress: an error, after which the step tries again */
        REASON_OWN_COMMAND, /* the hint says how to repeat the command, with other arguments */
        REASON_NO_ROOM,     /* the disk of the host in `subject` cannot take the volumes */
        REASON_NO_BACKUPS,  /* this host has no repository that it could read */
    } kind;
    char subject[128];
};

struct err {
    int code;                  /* one of enum kpeer_code */
    char text[ERR_TEXT_BYTES]; /* what failed, on which host, why */
    char hint[ERR_HINT_BYTES]; /* the next thing to do; may be empty */
    struct reason reason;
};

/* Sets code and text (printf style), clears the hint, returns `code`. `e` may be NULL. */
int err_set(struct err *e, int code, const char *fmt, ...) __attribute__((format(printf, 3, 4), cold));

/* As err_set, and appends ": <strerror(errnum)>". */
int err_errno(struct err *e, int errnum, const char *fmt, ...) __attribute__((format(printf, 3, 4), cold));

/* Puts "<text>: " before the text that is there; returns the code that is there. */
int err_wrap(struct err *e, const char *fmt, ...) __attribute__((format(printf, 2, 3), cold));

/* Sets the hint; returns the code that is there. */
int err_hint(struct err *e, const char *fmt, ...) __attribute__((format(printf, 2, 3), cold));

int err_reason(struct err *e, enum reason_kind kind, const char *subject); /* likewise */

/* The short word for a code ("timed-out"), never NULL. */
const char *err_word(int code);

/* The word for a reason in JSON ("no-node"); NULL if it has none. */
const char *err_reason_word(enum reason_kind kind);

/* The code that a word stands for; 0: none. */
int err_code(const char *word);

/* The exit status of the command line for a code: 0 done, 1 failed, 2 usage, 3 no agent, 4 timed out,
 * 5 preflight red, 6 refused. */
int err_exit_status(int code);

#endif
