/*
 * The drop-ins with which systemd runs `kpeer hook` before the kubelet starts and after it has
 * stopped. Without kpeer's program they do nothing, and the kubelet runs as kubeadm has set it up.
 */
#ifndef KPEER_NODE_KUBELET_HOOKS_H
#define KPEER_NODE_KUBELET_HOOKS_H

#include "peer/executor/base/context.h"

#define KUBELET_START_HOOK "/etc/systemd/system/kubelet.service.d/20-kpeer-defaults.conf"
#define KUBELET_STOP_HOOK  "/etc/systemd/system/kubelet.service.d/20-kpeer-shutdown.conf"

/* systemd deletes the directory when the kubelet stops, so this exists only while the flags are in effect. */
#define KUBELET_HOOK_DIRECTORY "kpeer-kubelet"
#define KUBELET_HOOK_FLAGS     "/run/" KUBELET_HOOK_DIRECTORY "/flags.env"

#define KUBELET_STOP_S 120 /* a shutdown waits at most this long for the pods */

/* From its next start on, the kubelet has the flags of kubelet_defaults.h. Like kubelet_hooks_keep, it does
 * nothing on an adopted host, without systemd, or in a dry run. */
int kubelet_hooks_add_defaults(struct exec_ctx *ctx, struct err *err);
int kubelet_hooks_remove_defaults(struct exec_ctx *ctx, struct err *err);

/* Adds the hook that stops the pods at a shutdown, and follows kpeer's program to a new path. It restarts
 * nothing, and gives no defaults to a kubelet that lacks them. A failure is only reported. */
void kubelet_hooks_keep(struct exec_ctx *ctx);

/* For a host that leaves: removes the drop-in that kubelet_hooks_keep has given to the containers' scopes. */
void kubelet_hooks_remove_scope_order(const struct exec_ctx *ctx);

/* The hook before the start. `config_args` is the unit's variable KUBELET_CONFIG_ARGS, which gets the flags:
 * the user's own come later on the command line. */
int kubelet_hooks_write_flags(const struct exec_ctx *ctx, const char *config_args, struct err *err);

#endif
