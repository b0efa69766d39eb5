/*
 * The packages that a host needs: container runtime, kubeadm, kubelet, kubectl, cri-tools, kubernetes-cni, of
 * the wanted version, from a repository or a folder of .deb files, by apt or dnf.
 *
 * All that can fail for reasons outside of this host (repository, signature, versions, downloads, space) is
 * done in an apt folder of kpeer's own, with lists, sources and archives beside apt's; what is the host's is
 * changed only once everything needed lies there. preflight/ and other steps call this folder.
 */
#ifndef KPEER_PACKAGES_H
#define KPEER_PACKAGES_H

#include <stdbool.h>
#include <stddef.h>

#include "peer/executor/base/context.h"
#include "peer/executor/base/journal/journal.h"
#include "protocol/base/err.h"
#include "protocol/wire/step.h"

#define PACKAGES_LIST_BYTES 160

/* How the host stands: lists of names, joined by ", "; all empty: as it should be. */
struct packages_state {
    char missing[PACKAGES_LIST_BYTES]; /* "kubeadm, kubectl" */
    char wrong[PACKAGES_LIST_BYTES];   /* "kubelet 1.31.5-1.1" */
    char unheld[PACKAGES_LIST_BYTES];  /* installed as packages and free to be upgraded */
    char broken[PACKAGES_LIST_BYTES];  /* left half done by dpkg */
    char version[STEP_VERSION_BYTES];  /* of kubeadm, "v1.31.4"; empty: none */
    bool cut_short;                    /* an installation that was interrupted left its downloads behind */
    char failure[ERR_TEXT_BYTES];      /* why installing them failed last time; may be empty */
    char failure_hint[ERR_HINT_BYTES];
    bool key_ends;    /* of a repository that kpeer added, within days, or it has ended */
    bool can_install; /* there is apt or dnf, and the configuration lets it be used */
    bool by_hand; /* The user installed Kubernetes on this dnf or adopted host: what it lacks is a warning. */
    const char *finish_hint; /* This command finishes the broken packages. */
};

/* Looks, and changes nothing. A program that is there though no package brought it (tools.*, /usr/local/bin)
 * counts as present. Workers and masters need the same: kubeadm's package wants kubectl. */
int packages_look(struct exec_ctx *ctx, struct packages_state *out, struct err *err);

/* Makes it so; nothing to do, nothing done. Every package is noted in the journal before it is installed.
 * Errors name what was wrong with a next step: KPEER_ENOTFOUND no such version, KPEER_EAUTH signature or key,
 * KPEER_ELIMIT no space, KPEER_ESTATE a cluster is on this host or somebody holds another version,
 * KPEER_ETIMEOUT somebody else's dpkg did not end, KPEER_EIO the rest. */
int packages_install(struct exec_ctx *ctx, struct err *err);

/* KPEER_ESTATE: a package has another version than is wanted, and kpeer may not replace it. */
int packages_check_replacement(struct exec_ctx *ctx, struct err *err);

/* Installs the packages that are the keys of `names` again, in their present version where the repository has
 * it. kubeadm, the kubelet and kubectl get the version `kubernetes`; if that is empty, kubeadm's. */
struct json_t;
int packages_reinstall(struct exec_ctx *ctx, struct json_t *names, const char *kubernetes, struct err *err);

/* The same, but it holds no package. Neither adds Kubernetes' repository to the host's sources. */
int packages_install_named(struct exec_ctx *ctx, struct json_t *names, const char *kubernetes,
                           struct err *err);

/* Fetches the signing keys that are about to expire. For a step that does not hold the turn (turn.h). */
void packages_renew_keys(struct exec_ctx *ctx);

/* packages_look and packages_install for packages.extra. Of the state, only `missing`, `can_install` and the
 * failure are set. */
void packages_look_extra(struct exec_ctx *ctx, struct packages_state *out);
int packages_install_extra(struct exec_ctx *ctx, struct err *err);

/* Whether packages.extra lists the package, under this name or under its name on this distribution. */
bool packages_is_extra(const struct exec_ctx *ctx, const char *name);

/* Replaces the distribution's containerd by containerd.io. Running containers are not stopped. If dpkg or
 * `verify` fails, the distribution's package is installed again. `kubernetes` is this host's version. */
int packages_swap_runtime(struct exec_ctx *ctx, const char *kubernetes,
                          int (*verify)(void *arg, struct err *err), void *arg, struct err *err);

bool packages_has(struct exec_ctx *ctx, const char *name);
bool packages_need_reboot(struct exec_ctx *ctx);

/* KPEER_EREFUSED: kpeer cannot install packages on this distribution. */
int packages_check_system(const struct exec_ctx *ctx, struct err *err);

/* Installs the running kernel's extra modules, if the distribution keeps br_netfilter among them. */
int packages_install_modules(struct exec_ctx *ctx, struct err *err);

/* Writes how a user installs them. False: this host has no such package. */
bool packages_modules_hint(const struct exec_ctx *ctx, char hint[static ERR_HINT_BYTES]);

/* Returns this host's command to "install" or "reinstall" packages, given by their Debian names. */
#define PACKAGES_HINT(ctx, verb, names) packages_hint((char[ERR_HINT_BYTES]){0}, ctx, verb, names)
const char *packages_hint(char out[static ERR_HINT_BYTES], const struct exec_ctx *ctx, const char *verb,
                          const char *names);

/* Replaces Debian's paths and commands in a hint with those of this host. */
void packages_adapt_hint(const struct exec_ctx *ctx, char hint[static ERR_HINT_BYTES]);

/* For this directory: installs ca-certificates if a repository needs them. */
struct apt_folder;
int packages_install_certificates(struct apt_folder *apt, struct err *err);

/* A package of the distribution that only one command needs. The first only checks that kpeer may install
 * it. Errors as above. */
int packages_check_program(const struct exec_ctx *ctx, const char *name, struct err *err);
int packages_install_program(struct exec_ctx *ctx, const char *name, struct err *err);

/* Completes an installation of kpeer's that was interrupted, so that the host's package manager works. If
 * that fails, the downloads are kept. */
int packages_finish_interrupted(struct exec_ctx *ctx, struct err *err);

/* Installs curl and the public CAs if they are missing. The step must not be exclusive. */
int packages_need_curl(const struct exec_ctx *ctx, struct err *err);

/* Downloads every package that kpeer may install on a bare host, with all dependencies, into the new
 * directory `to`. Works in the state directory, and changes nothing else. */
int packages_download(struct exec_ctx *ctx, const char *to, struct err *err);

/* Offers packages.folder to the members, also if this host had nothing to install from it. */
void packages_share_folder(struct exec_ctx *ctx);

/* The undoer (journal_undoer) of DEED_PACKAGE and DEED_HOLD; `ctx` is the struct exec_ctx. All new packages
 * are purged in one transaction, at the entry of the one that was installed first. */
int packages_undo(void *ctx, const struct journal_deed *d, enum journal_undone *how, struct err *err);

#endif
