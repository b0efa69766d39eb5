/*
 * What this host is, whether it is fit, and making it so: facts, checks, fixes and undoing them. Facts and
 * checks change nothing.
 *
 * All is read below the configured root, so that tests need neither root nor a host of their own. The
 * executor's workers call this folder, nobody else.
 */
#ifndef KPEER_HOST_H
#define KPEER_HOST_H

#include "peer/executor/base/context.h"
#include "protocol/base/err.h"
#include "protocol/base/kubernetes.h"
#include "protocol/wire/step.h"

/* Reads the host's facts. What a host has not got is left empty or 0; an unreadable host is no error but an
 * empty fact. Fails on cancelling and on lack of memory alone. */
int host_facts(struct exec_ctx *ctx, struct facts *facts, struct err *err);

/* Looks at everything that kubeadm and kubelet will want of a host in this role. Findings are set in full,
 * green ones included; *red is how many are red. Findings that refuse the host come before other red ones. A
 * host of another cluster has only one finding. */
int host_checks(struct exec_ctx *ctx, enum step_role role, const struct facts *facts,
                struct finding findings[static STEP_FINDINGS_MAX], size_t *count, size_t *red,
                struct err *err);

/* KPEER_EPREFLIGHT, with the first red finding and the names of the others. 0: none is red. */
int host_explain_red(const struct finding *findings, size_t count, struct err *err);

/* Call this before a step changes a host that is no member. KPEER_EPREFLIGHT: a check is red, and would stay
 * red after the fixes. KPEER_EREFUSED: kpeer cannot install packages here. */
int host_decide(struct exec_ctx *ctx, struct err *err);

/* Whether the last such decision was positive. Steps in the background ask this, because it is cheap. */
#define HOST_ACCEPTED "accepted" /* an empty file in the executor's state directory */
bool host_is_accepted(const struct exec_ctx *ctx);

/* The file with the name servers that pods on this host are to ask: kubelet's --resolv-conf. */
const char *host_resolv_conf(struct exec_ctx *ctx);

/* kubeadm's own checks that look at the same as kpeer's check `name`, separated by blanks; NULL: none. */
const char *host_kubeadm_checks(const char *name);

/* Mends what the checks find and can mend, in their order, each thing noted in the journal first, and tells
 * how; `result` then has facts and findings as they are now. What cannot be mended is a finding and no error:
 * errors are cancelling, the time limit, lack of memory. What the user ignores is not mended. A rehearsal
 * tells what would be done. */
step_function host_fix;

/* The part of that which follows from packages.extra, for a member whose setting has changed. KPEER_EIO: some
 * of it is still missing. */
step_function host_fix_extra;

/* Moves the firewall's rules to the cluster's network, and gives members_only.h the members. */
step_function host_fit_firewall;

/* The same, but on a host that is not accepted it only stores the addresses. */
step_function host_follow_firewall;

/* Looks at what a member needs of its host for as long as it is one, and adds what is red to the findings;
 * `mend`: what can be mended is, first. */
void host_watch(struct exec_ctx *ctx, bool mend, struct step_result *result);

/* containerd's sandbox image, as its configuration files set it. */
struct host_sandbox {
    char image[256];       /* empty: not set, not readable, another runtime, or the user ignores the check */
    bool written_by_kpeer; /* the file that sets it is as kpeer wrote it */
    bool restart_due;      /* containerd was not restarted after kpeer's last change */
    bool restart_kills_pods; /* systemd would stop the containers together with containerd */
};
void host_sandbox_read(struct exec_ctx *ctx, struct host_sandbox *out);

/* Changes only that setting, through the journal, restarts containerd and waits until it answers. If it does
 * not start, the old files are restored. */
int host_sandbox_set(struct exec_ctx *ctx, const char *image, struct err *err);

/* The same for the settings with which containerd syncs image layers, if it lacks them. */
int host_sync_layers(struct exec_ctx *ctx, struct err *err);

/* Whether the setting `registries` is set, or has left something on this host. */
bool host_has_registries(const struct exec_ctx *ctx);

/* For the health check: adds a warning if the cluster's registries differ from this host's copy, or lack a
 * change of this master's setting. `name` is this host's. */
void host_compare_registries(struct exec_ctx *ctx, const char *name, struct step_result *result);

/* Removes those differences, and configures containerd. */
int host_update_registries(struct exec_ctx *ctx, const char *name, struct err *err);

/* Removes its credentials from containerd's files, which the journal does not restore after a user's edit. */
int host_remove_credentials(struct exec_ctx *ctx, struct err *err);

/* Whether the user gives the kubelet flags beside kubeadm's. */
bool host_has_kubelet_flags(const struct exec_ctx *ctx);

/* KPEER_EPREFLIGHT: the kubelet of ctx->cfg refuses one of them. */
int host_check_kubelet_flags(struct exec_ctx *ctx, struct err *err);

/* KPEER_EPREFLIGHT: a disk of this member is below the kubelet's eviction threshold. */
int host_check_disk(struct exec_ctx *ctx, struct err *err);

/* Renames this host, now and for good, so that journal_undo gives it its old name back. KPEER_EREFUSED: it is
 * not the name it has with a number, "ubuntu-12" of "ubuntu". */
int host_rename(struct exec_ctx *ctx, const char *name, struct err *err);

/* Gives it the name again that host_rename gave it. KPEER_EREFUSED: that was another one. */
int host_rename_again(struct exec_ctx *ctx, const char *name, struct err *err);

/* Another machine that has an address of this host too. */
struct host_rival {
    char address[STEP_ADDRESS_BYTES], interface[STEP_INTERFACE_BYTES];
    uint8_t mac[6];
};

/* Asks for one by ARP, for a fifth of a second. False: there is none, or asking is not possible here. */
bool host_find_rival(const struct exec_ctx *ctx, struct host_rival *out);

/* Fills in what is wrong where this host is `called` otherwise than its Node, and what to do: it was renamed,
 * or it is a copy of the host that the Node belongs to. Returns KPEER_ESTATE. */
int host_tell_renamed(const struct exec_ctx *ctx, const char *node, const char *called, struct err *err);

/* Writes the name into /etc/hosts, where it is not there yet. */
int host_learn_name(struct exec_ctx *ctx, const char *name, struct err *err);

/* Gives this host another machine-id. */
int host_new_machine_id(struct exec_ctx *ctx, struct err *err);

/* For a reset: kills the control plane's programs that still hold their ports. Returns whether there were
 * any. */
bool host_kill_control_plane(struct exec_ctx *ctx);

/* journal_undo, except for the changes that the user's containers or another cluster depend on. */
int host_undo(struct exec_ctx *ctx, void (*done)(void *ctx, const char *path),
              void (*left)(void *ctx, const char *path), struct err *err);

/* For journal_undo, whose ctx must then be the struct exec_ctx. */
extern journal_undoer *const host_undoers[DEED_KIND_COUNT];

#endif
