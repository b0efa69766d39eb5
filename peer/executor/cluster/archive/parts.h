/* What is in a backup: which files of a control plane, and reading them back into a folder of root's own. */
#ifndef KPEER_PARTS_H
#define KPEER_PARTS_H

#include <limits.h>

#include "peer/base/text.h"
#include "peer/executor/base/context.h"
#include "peer/executor/cluster/archive/sealed.h"
#include "protocol/base/err.h"

#define PARTS_ETCD     "etcd.db"
#define PARTS_CONFIG   "cluster-configuration.yaml"
#define PARTS_CUSTOM   "custom.json" /* kubeadm/config/custom.h; older backups lack it */
#define PARTS_SETTINGS "settings"    /* the cluster's, if it has any */

/* Files below /etc/kubernetes/pki that no other host has and kubeadm cannot make anew, as "ca.key"; NULL
 * behind the last. */
extern const char *const parts_pki[];

/* The folder for what is open, emptied; parts_close removes it. */
struct parts_folder {
    char path[PATH_MAX];
};
#define cleanup_parts __attribute__((cleanup(parts_close)))
int parts_make(struct exec_ctx *ctx, struct parts_folder *f, struct err *err);
void parts_close(struct parts_folder *f);

/* Its file of that part ("etcd/ca.key" is "etcd-ca.key" there); the path lives as long as a TEXTF. */
#define PARTS_PATH(f, name) TEXTF("%s/%s", (f)->path, parts_flatten(TEXTF("%s", name)))
char *parts_flatten(char *name);

/* Makes the folder, opens the backup that a step names into it, and checks that one: whole, and with the
 * authority of `record`. NULL, here and below: of any cluster. *which (unless NULL): which one it was. */
struct record;
int parts_open(struct exec_ctx *ctx, const struct step *step, const struct record *record,
               struct parts_folder *f, struct step_backup *which, struct err *err);

/* The same on a master, which needs no key for a backup of keep_list. */
int parts_open_kept(struct exec_ctx *ctx, struct step_backup backup, const struct record *record,
                    struct parts_folder *f, struct err *err);

/* Its head alone. KPEER_EREFUSED: of another cluster, unless `cluster_id` is NULL. */
int parts_head(const char *path, const char *cluster_id, struct sealed_head *head, struct err *err);

#endif
