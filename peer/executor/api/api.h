/*
 * The only module that talks to the Kubernetes API; tests/check/api enforces that. Any step may call it.
 *
 *   api_retry.c    which failures are retried, for how long, and the error when retries end
 *   api_kubectl.c  requests, through kubectl
 *   api_list.c     lists, page by page
 *   api_watch.c    watches
 *   api_http.c     the few requests that are too frequent, or too early, to start kubectl for
 *
 * Requests use admin.conf, or on a worker kubelet.conf, which may read its own Node and delete its pods.
 */
#ifndef KPEER_KUBE_API_H
#define KPEER_KUBE_API_H

#include <jansson.h>

#include "peer/executor/context.h"
#include "peer/executor/web.h"

#define API_CERTIFICATE "/var/lib/kubelet/pki/kubelet-client-current.pem" /* includes its key */
#define API_CACHE       "/run/kpeer-kubectl"

/* ---- the retry rule ---- */

/* What a failure means. Where a program prints several errors, the one that is last in this list counts. */
enum api_failure {
    API_NO_FAILURE,
    API_EXISTS,      /* 409 AlreadyExists */
    API_NOT_FOUND,   /* 404 */
    API_UNKNOWN,     /* not recognized: kubectl gets one more attempt */
    API_REJECTED,    /* the request or a certificate is invalid: not retried */
    API_EXPIRED,     /* 410: the list has to start again */
    API_FORBIDDEN,   /* 403, which a starting API server sends until it has loaded RBAC: retried for 1 min */
    API_UNAVAILABLE, /* no connection, timeout, 429, 5xx, etcd without a leader: retried for 2 min */
    API_GAVE_UP,     /* the program has used up a timeout of its own, or has rolled back: not retried */
};

/* Classifies the stderr of kubectl or kubeadm, or an error text of this module. `cause` may be NULL, or gets
 * the deciding line (SPAWN_LINE_BYTES), with tokens masked. */
enum api_failure api_classify(const char *text, char *cause);

struct api_retry {
    /* Runs a program once and fills `res`; KPEER_EIO for an exit status other than 0. */
    int (*attempt)(struct exec_ctx *ctx, const void *arg, struct spawn_result *res, struct err *err);
    const void *arg;
    bool once;             /* no retries: the caller polls, or runs periodically */
    uint32_t limit_ms;     /* retry for less time than the rule allows; 0: as the rule allows */
    bool known_only;       /* an unrecognized error or a timeout need not be the API's: do not retry it */
    const char *only_if;   /* retry only a failure whose stderr has this text; may be NULL */
    enum api_failure done; /* on a retry, shows that an earlier attempt took effect */
};

/* Runs attempts until one succeeds, the rule or the step's deadline ends the retries, or the step is
 * canceled. Returns the last attempt's code; an error of the API server has its cause and a hint. After
 * retries have run out, the step's further requests get one attempt each until one succeeds. `res` and `err`
 * may be NULL.
 */
int api_retry(struct exec_ctx *ctx, const struct api_retry *how, struct spawn_result *res, struct err *err);

/* ---- requests ---- */

struct api_call {
    const char *const *argv; /* kubectl's arguments, NULL-terminated, at most 24. Must be safe to repeat; a
                                repeated `create` may find its object, a repeated `delete` need not */
    const char *input;       /* its stdin; may be NULL */
    const json_t *object;    /* or this, as JSON; may be NULL */
    uint32_t timeout_ms;     /* of one attempt, as in struct exec_run */
    bool once;               /* as in struct api_retry */
    uint32_t limit_ms;       /* as in struct api_retry */
    bool progress;           /* report its output as progress */
    bool loopback;           /* try this host's API server first, at 127.0.0.1, then the cluster's endpoint */
};

/* `res` as of exec_run. KPEER_ELIMIT: the output is longer than SPAWN_KEEP_BYTES. A dry run only reports the
 * command. */
int api_call(struct exec_ctx *ctx, const struct api_call *call, struct spawn_result *res, struct err *err);

/* api_call with retries, and without them. */
int api_request(struct exec_ctx *ctx, const char *const *argv, uint32_t timeout_ms, struct spawn_result *res,
                struct err *err);
int api_request_once(struct exec_ctx *ctx, const char *const *argv, uint32_t timeout_ms,
                     struct spawn_result *res, struct err *err);

/* One attempt: 0 if /readyz passes, which includes that RBAC is loaded. `own_address` NULL: at the cluster's
 * endpoint; else this host's own API server, whose certificate has that address. */
int api_check_ready(struct exec_ctx *ctx, const char *own_address, uint32_t timeout_ms, struct err *err);

/* One attempt outside of a step, for `kpeer report`, which records failures too. As spawn_run. */
int api_capture(const struct spawn_request *request, struct spawn_result *res, struct err *err);

/* ---- lists and watches ---- */

#define API_ANNOTATION_MAX 4096

struct api_list {
    const char *path; /* "/api/v1/services", with or without a query */
    const char *kind; /* of its items, which the API server does not repeat in each */
    bool once;        /* as in struct api_retry; an expired list starts again in any case */
    bool loopback;    /* as in struct api_call */
    bool direct;      /* it is polled: start kubectl only if a request over HTTP fails */
};

/* Appends all items to the array `items`, or none on failure. To save memory they lack managedFields and
 * annotations longer than API_ANNOTATION_MAX: never write one back. */
int api_list(struct exec_ctx *ctx, const struct api_list *list, json_t *items, struct err *err);

#define API_WATCHES_MAX 3

/* Reports progress (phase "changed") whenever an object at one of the paths changes, and at the start. Any
 * but the first may be NULL. Returns when the watch of the first ends, after 50 minutes at the latest. */
int api_watch(struct exec_ctx *ctx, const char *const paths[API_WATCHES_MAX], struct err *err);

/* As this host's kubelet: calls `follow` (struct web_request) at the start and for each change. Returns when
 * that says so, or the watch ends. */
void api_follow(const struct exec_ctx *ctx, const char *path, bool (*follow)(void *arg, bool changed),
                void *arg);

/* ---- without kubectl: one attempt each ---- */

/* As this host's kubelet: its Node, and the list of its probe pods, of which there is one at most. The caller
 * frees out->body, which is NULL on failure. The text of an error names the server. */
int api_get_node(const struct exec_ctx *ctx, const char *name, struct web_answer *out, struct err *err);
/* A list with the Node as it was at this resourceVersion, or without it. */
int api_get_past_node(const struct exec_ctx *ctx, const char *name, const char *version,
                      struct web_answer *out, struct err *err);
int api_get_probe(const struct exec_ctx *ctx, const char *node_name, struct web_answer *out, struct err *err);

/* As this host's kubelet: any object or list that it may read. NULL on any failure. */
json_t *api_read(const struct exec_ctx *ctx, const char *path);

/* The same as the administrator, on a master. */
json_t *api_read_as_admin(const struct exec_ctx *ctx, const char *path);

/* Either of them, with the cause of a failure. KPEER_ENOTFOUND: 404; KPEER_EREFUSED: 403. */
int api_get(const struct exec_ctx *ctx, bool as_admin, const char *path, json_t **out, struct err *err);

/* As the administrator. An object that does not exist is no error: *out is then left alone. */
int api_find(const struct exec_ctx *ctx, const char *path, json_t **out, struct err *err);

/* As this host's kubelet: a merge patch. */
int api_patch(const struct exec_ctx *ctx, const char *path, const json_t *patch, struct err *err);

/* The same as the administrator, on a master. KPEER_ENOTFOUND: 404. */
int api_patch_as_admin(const struct exec_ctx *ctx, const char *path, const json_t *patch, struct err *err);

/* Likewise, a strategic merge patch, which merges lists such as conditions. */
int api_patch_strategic(const struct exec_ctx *ctx, const char *path, const json_t *patch, struct err *err);

/* As the administrator, on a master: server-side apply, which creates or updates the object. */
int api_apply(const struct exec_ctx *ctx, const char *path, const json_t *object, struct err *err);

/* As the administrator, on a master: any request. The caller frees out->body. */
int api_send_as_admin(const struct exec_ctx *ctx, struct web_request request, struct web_answer *out,
                      struct err *err);

/* 0 if the cluster's API server responds on a connected socket, with a certificate for `address`. */
int api_check_socket(const struct exec_ctx *ctx, int fd, const char *address, struct err *err);

/* Likewise, and it is ready. */
bool api_is_ready_on(const struct exec_ctx *ctx, int fd, const char *address);

/* Whether the API server fails /readyz for this host's kubelet: then a 403 says nothing about the kubelet. */
bool api_is_starting(const struct exec_ctx *ctx);

/* The public ConfigMap cluster-info, anonymously and without verifying the server. `out` as above. */
int api_get_cluster_info(const char *endpoint, struct web_answer *out, struct err *err);

#endif
