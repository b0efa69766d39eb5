/* etcd's own tools, out of the image that the cluster runs it from: no host needs them installed. */
#ifndef KPEER_ETCD_H
#define KPEER_ETCD_H

#include <jansson.h>
#include <stdbool.h>

#include "peer/base/text.h"
#include "peer/executor/base/context.h"
#include "peer/executor/base/web.h"
#include "peer/executor/kube/parse.h"
#include "protocol/base/err.h"

#define ETCD_DATA      "/var/lib/etcd"
#define ETCD_PKI       "/etc/kubernetes/pki/etcd"
#define ETCD_PEER_PORT 2380
/* Up to etcd 3.3 its tool speaks version 2 otherwise. */
#define ETCD_API "ETCDCTL_API=3"
/* Of a member: port 2379 is for clients, 2380 for the other members. */
#define ETCD_URL(address, port)                                                                              \
    TEXTF(strchr(address, ':') ? "https://[%s]:%d" : "https://%s:%d", address, port)

/* That of the etcd that runs here, or that this version of Kubernetes wants. */
int etcd_image(struct exec_ctx *ctx, char image[static PARSE_IMAGE_BYTES], struct err *err);

/* A new object of the deleted files that this host's member still uses: {"snap/db": its link in /proc}. */
json_t *etcd_list_deleted(const struct exec_ctx *ctx);

/* Saves a snapshot of the etcd on this host at `folder`/etcd.db (absolute, root's), and checks it. */
int etcd_save(struct exec_ctx *ctx, const char *folder, struct err *err);

/* Whether a snapshot is whole: it ends with its own checksum. */
int etcd_check(const char *path, struct err *err);

/* Makes the data of a member `name` at `address`, the only one of its cluster, out of `folder`/etcd.db, in
 * ETCD_DATA. *bumped: its revisions go on above all that clients have seen; else those that watch have to
 * begin anew. */
int etcd_restore(struct exec_ctx *ctx, const char *folder, const char *name, const char *address,
                 bool *bumped, struct err *err);

/* The same at `path`, for a master that has had other data. Its new cluster ID keeps out the members that
 * still have that data. */
int etcd_rebuild(struct exec_ctx *ctx, const char *folder, const struct step *step, const char *path,
                 bool *bumped, struct err *err);

/* The same for one of several members, which all need the same `members`, `token` and `bump`. */
struct etcd_target {
    const char *name, *address;
    const char *members, *token; /* --initial-cluster and --initial-cluster-token */
    long long bump;
    const char *path; /* below ETCD_DATA, in place of its directory "member" */
};
int etcd_restore_as(struct exec_ctx *ctx, const char *folder, const struct etcd_target *target, bool *bumped,
                    struct err *err);

/* Of `folder`/etcd.db. */
int etcd_snapshot_revision(struct exec_ctx *ctx, const char *folder, long long *revision, struct err *err);

/* ---- its keys ---- */

/* This host's credentials; the paths are those of exec_at. */
struct web_client etcd_client(const struct exec_ctx *ctx);

#define ETCD_LOCAL   "127.0.0.1"
#define ETCD_SLOW_MS 180000

/* One POST /v3/PATH to a member. Releases `fields`; `out` may be NULL. */
int etcd_post(const struct exec_ctx *ctx, const char *address, const char *path, json_t *fields,
              uint32_t timeout_ms, json_t **out, struct err *err);

/* POST /v3/kv/VERB to this host's member, retried for two minutes. Releases `request`; `out` may be NULL. */
int etcd_call(struct exec_ctx *ctx, const char *verb, json_t *request, json_t **out, struct err *err);

/* A key or value for a request, and a request about a key, or about all below it if it ends with a slash. */
json_t *etcd_encode(const char *text);
json_t *etcd_range(const char *key);

/* The caller frees *value, which is empty if the key does not exist. */
int etcd_get(struct exec_ctx *ctx, const char *key, char **value, size_t *n, struct err *err);

/* ---- its members ---- */

#define ETCD_MEMBERS_MAX 16

struct etcd_member {
    char id[20];                      /* hex digits, as etcdctl takes it */
    char name[STEP_NAME_BYTES];       /* empty: it never started */
    char address[STEP_ADDRESS_BYTES]; /* where the others reach it */
    uint16_t port;
    bool learner; /* it has no vote yet, and none counts on it */
};

/* What `etcdctl member list` prints. Returns how many there are. */
size_t etcd_parse_members(const char *text, struct etcd_member out[static ETCD_MEMBERS_MAX]);

/* Waits until this host's etcd listens at `address`, and reads its own copy of the list, which needs no
 * quorum. The copy may be outdated, also just after etcd has started. It has no ids. */
int etcd_local_members(struct exec_ctx *ctx, const char *address,
                       struct etcd_member out[static ETCD_MEMBERS_MAX], size_t *count, struct err *err);

/* Whether the member at `address` answers and has a quorum. */
bool etcd_is_healthy(const struct exec_ctx *ctx, const char *address);

/* These ask the etcd of the control planes in `planes`, with this host's own certificates. */
struct planes;
int etcd_members(struct exec_ctx *ctx, const struct planes *planes,
                 struct etcd_member out[static ETCD_MEMBERS_MAX], size_t *count, struct err *err);
int etcd_remove(struct exec_ctx *ctx, const struct planes *planes, const char *id, struct err *err);
/* etcdctl with these words behind its usual options. `folder` (NULL: none) is there for it, `out` as of
 * struct image_program. */
int etcd_control(struct exec_ctx *ctx, const struct planes *planes, const char *folder,
                 const char *const *words, char **out, struct err *err);
/* As a learner: should it never start, the others go on as before. */
int etcd_add(struct exec_ctx *ctx, const struct planes *planes, const char *name, const char *address,
             struct err *err);
/* Tells the others where a member is by now. */
int etcd_move(struct exec_ctx *ctx, const struct planes *planes, const char *id, const char *address,
              uint16_t port, struct err *err);
/* Gives a learner its vote. KPEER_EIO until it has caught up. */
int etcd_give_vote(struct exec_ctx *ctx, const struct planes *planes, const char *id, struct err *err);

#endif
