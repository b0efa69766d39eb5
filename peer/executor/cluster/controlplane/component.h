/*
 * The programs of this host's control plane, which the kubelet runs by their manifests. Whoever changes a
 * manifest waits here until its program runs by the new one, before the next is changed.
 */
#ifndef KPEER_COMPONENT_H
#define KPEER_COMPONENT_H

#include "peer/base/text.h"
#include "peer/executor/base/context.h"
#include "peer/executor/base/kube_paths.h"
#include "protocol/base/err.h"

#define COMPONENT_ETCD "etcd"
#define COMPONENT_API  "kube-apiserver"

/* `name` as its manifest is called: "kube-apiserver". Starts the kubelet, and anew where no API server
 * answers. KPEER_ETIMEOUT: it does not run by it. */
int component_await(struct exec_ctx *ctx, const char *name, struct err *err);

/* Whether its program runs with the current manifest. */
bool component_runs(const struct exec_ctx *ctx, const char *name);

/* For a manifest that may be wrong: waits until its program has run for a while, and for etcd and the API
 * server until the API is ready at `address`. KPEER_EIO, with the program's own error: it keeps exiting. */
int component_await_stable(struct exec_ctx *ctx, const char *name, const char *address, struct err *err);

/* Ends the kubelet and then this program at once, and takes its manifest away; one that is not there is
 * stopped. Only for a control plane that serves nobody. The kubelet is to be started by component_await, or
 * by the caller where it comes to none. */
int component_stop(struct exec_ctx *ctx, const char *name, struct err *err);

/* The same, but its manifest is parked. */
int component_suspend(struct exec_ctx *ctx, const char *name, struct err *err);

/* Hides its manifest from the kubelet, and shows it again unless there is a newer one. Neither needs one. */
int component_park(const struct exec_ctx *ctx, const char *name, struct err *err);
int component_unpark(const struct exec_ctx *ctx, const char *name, struct err *err);

#endif
