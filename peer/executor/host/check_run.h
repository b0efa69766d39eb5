/*
 * The types of a preflight check, and the functions that report its findings. The checks are in
 * checks/preflight. A part of the host that a check calls, such as the firewall, reports through this header.
 */
#ifndef KPEER_CHECK_RUN_H
#define KPEER_CHECK_RUN_H

#include "peer/executor/base/context.h"
#include "protocol/wire/step.h"

#define CHECK_FIX        "`sudo kpeer preflight --fix`"
#define CHECK_ON_PARENT  "on the parent host: "
#define CHECK_WSL_UPDATE "update WSL's kernel, in Windows: `wsl --update`"

/* One run of the checks on this host: what a check sees, and where it tells. */
struct check_run {
    struct exec_ctx *ctx;
    enum step_role role;
    struct facts *facts;
    bool member;   /* Kubernetes runs here as this group made it */
    bool own_half; /* what is left over here is of an init or join of ours; preparing takes it away */
    struct finding *findings;
    size_t count;
    const char *no_packages; /* what to do first, where packages could not be installed; NULL: they could */
    bool stale;              /* a fix changed what the facts tell */
    const struct check *check;
    enum reason_kind reason;            /* of the next finding */
    size_t later;                       /* how many checks follow it */
    bool is_fixable[STEP_FINDINGS_MAX]; /* of each red finding: the fixes may remove it */
    bool only_refusals;                 /* a check may skip slow tests that can only warn */
    /* What the fixes of earlier checks are going to do. */
    bool installs_packages;
    bool replaces_kubernetes;
    bool installs_modules;
};

struct check {
    const char *name;
    const char *why;       /* after the fact, in the detail of what is not green */
    const char *mend;      /* what fix() does */
    const char *kubeadm;   /* kubeadm's own checks of the same, separated by blanks; who ignores one of those
                              ignores this, and the other way round */
    const char *on_member; /* set where fix() would disrupt a Node: a member is only warned, with this hint */
    bool by_packages;      /* mended by installing packages, which is another check's fix */
    bool in_rehearsal;     /* stays red in a rehearsal, which uses no program and changes no host */
    bool weakens_host;     /* fix() turns a protection off, so the user must see its line */
    void (*look)(struct check_run *s);
    int (*fix)(struct check_run *s, struct err *err); /* NULL: only a person can */
};

/* Tells a finding of the check that is looking; red is softened where it was said to be, or in a rehearsal.
 */
void check_tell(struct check_run *s, enum finding_level level, const char *next, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

/* Reports a red finding. `is_fixable`: this check's fix, or an earlier one, may remove it. */
void check_tell_red(struct check_run *s, bool is_fixable, const char *next, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

/* The next step for a broken program or runtime: `kpeer repair` on a member, else `next`. */
const char *check_repair_or(const struct check_run *s, const char *next);

/* Returns the hint for this host's platform. A container and WSL cannot change their kernel themselves. */
const char *check_platform_hint(const struct check_run *s, const char *machine, const char *container,
                                const char *wsl);

/* A run that has seen nothing yet. */
struct check_run check_begin(struct exec_ctx *ctx, enum step_role role, struct facts *facts,
                             struct finding *findings);

/* Whether the user said that this check does not matter: then it is not mended either. */
bool check_ignored(const struct executor_config *cfg, const struct check *check);

#endif
