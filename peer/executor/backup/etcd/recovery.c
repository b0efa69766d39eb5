/* A cluster that is founded out of a backup, on a host that never was a member of it. The backup is opened
 * first, into a folder of root's own. The founding that follows uses its authorities in place of new ones,
 * and etcd begins with its data; the rest is as at any founding. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/backup_name.h"
#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/backup/etcd/backup.h"
#include "peer/executor/host/etcd/etcd.h"
#include "peer/executor/cluster/archive/parts.h"
#include "peer/executor/cluster/controlplane/plane.h"
#include "peer/executor/host/kubeadm/config/custom.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/base/formats/yamljson.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/base/files.h"
#include "peer/executor/cluster/kube.h"
#include "peer/executor/apps/storage/volumes.h"
#include "peer/executor/backup/restic/ledger.h"
#include "protocol/base/mem.h"
#include "protocol/check/ranges.h"

#define CONFIG_MAX (1024 * 1024)
#define NAME_FILE  "made" /* beside the parts */

static void find_folder(struct exec_ctx *ctx, struct parts_folder *out)
{
    mem_clip_text(out->path, sizeof out->path, FILES_STATE(ctx, "adopted"));
}

bool recovery_is_pending(struct exec_ctx *ctx)
{
    struct parts_folder f;
    find_folder(ctx, &f);
    return !ctx->dry_run && access(f.path, F_OK) == 0;
}

void recovery_forget(struct exec_ctx *ctx)
{
    struct parts_folder f;
    find_folder(ctx, &f);
    if (recovery_is_pending(ctx))
        (void)file_remove_tree(f.path, true, NULL);
}

/* ---- opened ---- */

/* "VERSION POD-NETWORK SERVICE-NETWORK ENDPOINT", for the founding to be told of. */
static int read_settings(const struct parts_folder *f, struct step_result *result, struct err *err)
{
    char *line = NULL;
    cleanup_free char *text = NULL;
    json_auto_t *config = NULL;
    size_t n = 0;
    int rc = file_read(PARTS_PATH(f, PARTS_CONFIG), CONFIG_MAX, &text, &n, err);
    if (rc == 0)
        rc = yamljson_load_first(text, n, &config, err);
    if (rc)
        return rc;
    const char *version = jpath_text(config, "kubernetesVersion");
    const char *pods = jpath_text(config, "networking.podSubnet");
    const char *services = jpath_text(config, "networking.serviceSubnet");
    const char *endpoint = jpath_text(config, "controlPlaneEndpoint");
    pods = pods[0] ? pods : RANGES_PODS; /* The pod network of an adopted cluster may have its own ranges. */
    int length = !version[0] || !services[0]
                     ? -1
                     : asprintf(&line, "%s %s %s %s", version[0] == 'v' ? version + 1 : version, pods,
                                services, endpoint);
    if (length < 0)
        return err_set(err, KPEER_EINVAL, "the cluster's configuration in the backup lacks its networks");
    result->blob = (uint8_t *)line;
    result->blob_bytes = (size_t)length;
    return 0;
}

static bool has_users_network(const struct parts_folder *f)
{
    json_auto_t *custom = NULL;
    return custom_load_file(PARTS_PATH(f, PARTS_CUSTOM), &custom, NULL) == 0 &&
           jpath_flag(custom, "without_flannel");
}

/* The agent offers them to the new cluster. */
static int keep_settings(const struct exec_ctx *ctx, const struct parts_folder *f, struct err *err)
{
    const char *path = TEXTF("%s/" EXECUTOR_SETTINGS "/" EXECUTOR_RECOVERED, ctx->cfg->state_dir);
    cleanup_free char *text = file_text(PARTS_PATH(f, PARTS_SETTINGS), CONFIG_MAX);
    if (!text)
        return file_remove(path, err);
    int rc = file_make_parents(path, err);
    return rc ? rc : file_put_text(path, text, 0644, err);
}

int recovery_open(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    cleanup_parts struct parts_folder open = {0};
    struct parts_folder kept;
    struct step_backup b;
    find_folder(ctx, &kept);
    bool only_checks = ctx->cfg->staging && ctx->cfg->staging->dry_run;
    if (!only_checks)
        recovery_forget(ctx);
    int rc = plane_check_none(ctx, err);
    if (rc == 0)
        rc = parts_open(ctx, step, NULL, &open, &b, err);
    if (rc == 0)
        rc = read_settings(&open, result, err);
    const char *made = BACKUP_NAME(rc ? 0 : b.made_s);
    if (rc == 0)
        rc = file_put_text(PARTS_PATH(&open, NAME_FILE), made, 0600, err);
    if (rc == 0 && has_users_network(&open))
        result->network = STEP_NETWORK_OTHER;
    if (rc == 0 && !only_checks)
        rc = keep_settings(ctx, &open, err);
    if (rc == 0 && !only_checks && rename(open.path, kept.path))
        rc = err_errno(err, errno, "cannot store the backup's contents");
    if (rc == 0)
        rc = file_sync_folder(kept.path, err);
    if (rc == 0)
        result->backup = b;
    return rc;
}

/* ---- used ---- */

int recovery_ca(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    struct parts_folder f;
    find_folder(ctx, &f);
    int rc = plane_place_keys(ctx, &f, err);
    return rc ? rc : kube_ca(ctx, step, result, err);
}

/* Those hosts are gone, and with them what ran there. One that is left joins as a new host. */
static void remove_nodes(struct exec_ctx *ctx, const char *own)
{
    exec_say(ctx, "restore", -1, "removing the other Nodes of the lost cluster");
    (void)api_delete_each(ctx, API_RETRY, TEXTF(API_NODES "?fieldSelector=metadata.name%%21%%3D%s", own), "",
                          NULL);
}

/* If this host has the name of an old Node, the kubelet has started that Node's kube-proxy before kubeadm
 * replaced the lost master's address in its ConfigMap. */
static int restart_proxy(struct exec_ctx *ctx, struct err *err)
{
    return api_delete_each(ctx, API_RETRY, API_SYSTEM "/pods?labelSelector=k8s-app%3Dkube-proxy", "", err);
}

/* A backup without this part lacks the files that its configuration may mount, so kpeer's own is used. */
static int load_custom(const struct parts_folder *f, json_t **out, struct err *err)
{
    cleanup_free char *cluster = NULL;
    int rc = custom_load_file(PARTS_PATH(f, PARTS_CUSTOM), out, err);
    if (rc || !json_object_size(*out))
        return rc;
    rc = file_read(PARTS_PATH(f, PARTS_CONFIG), CONFIG_MAX, &cluster, NULL, err);
    return rc ? rc : custom_adopt(*out, cluster, err);
}

/* A cluster that had no Flannel does not get it now, even if an older kpeer has made the backup. */
static int keep_network(struct exec_ctx *ctx, struct err *err)
{
    json_auto_t *sets = json_array();
    bool found = false;
    int rc = api_list(ctx, API_RETRY, "/apis/apps/v1/daemonsets", sets, err);
    json_each (set, sets)
        found |= strstr(jpath_text(set, "metadata.name"), cni_builtin.pod_prefix) != NULL;
    if (rc == 0)
        cni_remember(ctx, found);
    return rc;
}

/* kubeadm wants etcd's folder empty: these data are meant to be there. */
static int found_cluster(struct exec_ctx *ctx, const struct step *step, json_t *custom, struct err *err)
{
    const struct executor_config *cfg = ctx->cfg;
    cleanup_free struct executor_config *own = malloc(sizeof *own);
    if (!own)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    *own = *cfg;
    own->alone = true; /* no new taint: this host may have been a worker, with volumes that pods need */
    if (own->ignore_count < EXECUTOR_IGNORE_MAX)
        snprintf(own->ignore[own->ignore_count++], sizeof own->ignore[0], "DirAvailable--var-lib-etcd");
    ctx->cfg = own;
    int rc = kube_init_with(ctx, step, custom, err);
    ctx->cfg = cfg;
    return rc;
}

int recovery_init(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    struct parts_folder f;
    json_auto_t *custom = NULL;
    bool bumped;
    find_folder(ctx, &f);
    (void)result;
    int rc = files_lexists(ctx, ETCD_DATA "/member")
                 ? 0
                 : etcd_restore(ctx, f.path, step->node_name, step->address, &bumped, err);
    if (rc == 0)
        rc = load_custom(&f, &custom, err);
    if (rc == 0)
        rc = found_cluster(ctx, step, custom, err);
    if (rc == 0) /* the scheduler is still waiting for the lease of the lost one to expire */
        rc = volumes_withdraw(ctx, err);
    if (rc == 0)
        rc = keep_network(ctx, err);
    if (rc == 0)
        rc = restart_proxy(ctx, err);
    cleanup_free char *made = file_text(PARTS_PATH(&f, NAME_FILE), BACKUP_NAME_BYTES);
    if (rc == 0)
        rc = ledger_record_recovery(ctx, made ? made : "", err);
    if (rc)
        return rc;
    remove_nodes(ctx, step->node_name);
    recovery_forget(ctx);
    return 0;
}
