/*
 * The user's manifests, which are applied once to a new cluster. The executor calls this module.
 *
 *   read.c     reads files, directories, kustomizations and URLs into a list of objects
 *   check.c    refuses the objects that are known to fail
 *   pending.c  keeps that list on this host until it is applied, so that a reboot needs none of the files
 *   apply.c    applies it, and records each applied object in the cluster
 *
 * An object is {hash, where, kind, name, text, containers}. Its text can be a Secret, so no message may quote
 * it.
 */
#ifndef KPEER_MANIFESTS_H
#define KPEER_MANIFESTS_H

#include <fnmatch.h>
#include <jansson.h>

#include "peer/executor/base/context.h"
#include "peer/executor/base/formats/yamljson.h"

#define MATCHES(pattern, text) (fnmatch(pattern, text, FNM_EXTMATCH) == 0)
#define MANIFESTS_PENDING(ctx) TEXTF("%s/" EXECUTOR_MANIFESTS, (ctx)->cfg->state_dir)

/* The arguments of printf that add an object's text to a stream. */
#define MANIFESTS_DOCUMENT(text)                                                                             \
    "%s%s%s", text_after(text, "---") ? "" : "---\n", text, (text)[strlen(text) - 1] == '\n' ? "" : "\n"

/* The limits hold for all sources together, so their reads share one of these. It starts as zero. */
struct manifests_usage {
    size_t paths; /* a file or directory counts each time it is named */
    size_t text_bytes;
    struct yamljson_usage yaml;
};

/* Appends the objects of a path or URL to the array `objects`. With `may_defer`, a source that needs curl or
 * kubectl before it is installed is appended as {source}. KPEER_EINVAL names the file and the line. */
int manifests_read(struct exec_ctx *ctx, const char *source, bool may_defer, struct manifests_usage *used,
                   json_t *objects, struct err *err);

/* Checks what manifests_read has returned, prints warnings, and removes Helm's hooks that are not for an
 * installation. Also removes the keys that only it needs: `object`, and the `parts` of a {source}. */
int manifests_check(struct exec_ctx *ctx, json_t *objects, struct err *err);

/* Checks and stores the manifests of a host that is no member yet, or has not applied them yet. Sets
 * result->manifests if some are pending. staging->force: they were given as flags. */
step_function manifests_stage;

/* Applies the pending manifests. The blob is the admin kubeconfig, or a single byte on a master. If the
 * cluster is not new, the step succeeds with a text. Sets result->manifests if it has applied them. */
step_function manifests_apply;

#endif
