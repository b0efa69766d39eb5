/* Taking backups, copying the master's, and opening them to see whether they are good. */
#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/backup/etcd/backup.h"
#include "peer/executor/host/etcd/quota.h"
#include "peer/executor/cluster/archive/keep.h"
#include "peer/executor/cluster/archive/parts.h"
#include "peer/executor/backup/restic/settings.h"
#include "peer/executor/cluster/controlplane/plane.h"
#include "peer/executor/host/kubeadm/config/custom.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/kube/manifest.h"
#include "peer/executor/base/tls/ca.h"
#include "peer/executor/base/shared.h"
#include "protocol/base/mem.h"
#include "protocol/formation/record.h"

#define WEEK_DAYS 7

/* kubeadm's own, which a control plane is made by. */
static int add_configuration(struct exec_ctx *ctx, struct sealed *s, struct err *err)
{
    cleanup_free char *text = NULL;
    int rc = custom_cluster_refresh(ctx, &text, err);
    return rc ? rc : sealed_add(s, PARTS_CONFIG, text, strlen(text), err);
}

/* `kubeadm init` overwrites this ConfigMap, which the administrator may have edited. */
static void keep_config_map(struct exec_ctx *ctx, const char *name, const char *key, json_t *custom)
{
    json_auto_t *map = NULL;
    (void)api_get(ctx, API_ONCE, TEXTF(API_SYSTEM "/configmaps/%s", name), &map, NULL);
    const char *text = jpath_text_or_null(json_object_get(map, "data"), key);
    if (text)
        custom_add_component(custom, text);
}

static int add_custom(struct exec_ctx *ctx, struct sealed *s, json_t *custom, struct err *err)
{
    json_object_set_new(custom, "without_proxy", json_boolean(custom_lacks_proxy(ctx)));
    json_object_set_new(custom, "without_dns", json_boolean(custom_lacks_dns(ctx)));
    json_object_set_new(custom, "without_flannel", json_boolean(!cni_of(ctx)->managed));
    keep_config_map(ctx, "kubelet-config", "kubelet", custom);
    keep_config_map(ctx, "kube-proxy", "config.conf", custom);
    cleanup_text char *text = json_dumps(custom, JSON_COMPACT);
    return text ? sealed_add(s, PARTS_CUSTOM, text, strlen(text), err)
                : err_set(err, KPEER_ENOMEM, "out of memory");
}

static int add_pki(const struct exec_ctx *ctx, struct sealed *s, struct err *err)
{
    int rc = 0;
    for (size_t i = 0; rc == 0 && parts_pki[i]; i++)
        rc = sealed_add_file(s, parts_pki[i], exec_at(ctx, TEXTF(KUBE_PKI "/%s", parts_pki[i])), err);
    return rc;
}

static int fill_backup(struct exec_ctx *ctx, const struct parts_folder *f, struct sealed *s, json_t *custom,
                       struct err *err)
{
    int rc = add_pki(ctx, s, err);
    if (rc == 0)
        rc = add_custom(ctx, s, custom, err);
    if (rc == 0)
        rc = add_configuration(ctx, s, err);
    if (rc == 0 && ctx->cfg->has_settings)
        rc = sealed_add_file(s, PARTS_SETTINGS,
                             TEXTF("%s/" EXECUTOR_SETTINGS "/cluster", ctx->cfg->state_dir), err);
    if (rc == 0)
        rc = sealed_add_file(s, PARTS_ETCD, PARTS_PATH(f, PARTS_ETCD), err);
    if (rc == 0)
        return sealed_finish(s, err);
    sealed_free(s);
    return rc;
}

/* Under its name once it is whole, and offered to the others. */
static int keep_backup(struct exec_ctx *ctx, const char *fresh, struct step_backup *b, struct err *err)
{
    char path[PATH_MAX];
    struct content_item item;
    int rc = file_measure(fresh, b->digest, &b->bytes, err);
    if (rc == 0)
        rc = keep_new_path(ctx, b, path, err);
    if (rc == 0 && rename(fresh, path))
        rc = err_errno(err, errno, "cannot store the backup");
    if (rc == 0)
        rc = file_sync_folder(path, err);
    if (rc)
        return rc;
    memcpy(item.digest.b, b->digest, sizeof item.digest.b);
    item.size = b->bytes;
    if (shared_is_on(ctx))
        (void)shared_link(ctx, path, &item, true, NULL);
    keep_prune(ctx);
    exec_say(ctx, "backup", 100, "%.1f MB in %s", (double)b->bytes / 1e6, path);
    return 0;
}

/* A snapshot and the sealed file are there at once for a moment, on the disk that etcd itself may need. */
static int check_room(struct exec_ctx *ctx, struct err *err)
{
    struct stat st = {0};
    (void)stat(exec_at(ctx, ETCD_DATA "/member/snap/db"), &st);
    if (keep_make_room(ctx, 2 * (uint64_t)st.st_size))
        return 0;
    err_set(err, KPEER_ENOSPC, "%s has too little free space for a backup of %.1f MB", ctx->cfg->state_dir,
            (double)st.st_size / 1e6);
    return err_hint(err, "free up space on that disk; to see what uses it: `sudo du -xh --max-depth=3 /`");
}

/* The key is split among those who are told of, in boxes within the head. Masters need no shares. */
static int split_key(const struct exec_ctx *ctx, const struct step *step, struct shares_list *holders,
                     struct err *err)
{
    cleanup_ca struct ca ca = {0};
    uint8_t random[SHARES_RANDOM_BYTES];
    int rc = shares_decode(step->blob, step->blob_bytes, holders, err);
    randombytes_buf(random, sizeof random);
    if (rc == 0)
        rc = shares_seal(holders, step->backup_key, random, err);
    sodium_memzero(random, sizeof random);
    if (rc == 0)
        rc = ca_read(exec_at(ctx, KUBE_PKI), &ca, err);
    if (rc == 0)
        shares_wrap(holders, step->backup_key, ca.key);
    return rc;
}

static void store_policy(struct exec_ctx *ctx, struct sealed_head *head)
{
    const struct retention_policy policy = keep_policy(ctx);
    head->keep_last = (uint8_t)policy.keep[KEEP_LAST];
    head->keep_days = (uint16_t)policy.keep[KEEP_DAILY];
    if (ctx->cfg->backup_keep_daily == EXECUTOR_AUTO && head->keep_days < WEEK_DAYS)
        head->keep_days = WEEK_DAYS;
}

/* `warnings`: what a restore will lack. */
static int write_sealed(struct exec_ctx *ctx, const struct step *step, const struct parts_folder *f,
                        const char *fresh, struct sealed_head *head, char *warnings, struct err *err)
{
    struct sealed *s = NULL;
    json_auto_t *custom = NULL;
    int rc = custom_capture(ctx, &custom, err);
    if (rc == 0)
        rc = custom_store(ctx, custom, err);
    if (rc == 0)
        rc = split_key(ctx, step, &head->holders, err);
    custom_warnings(custom, warnings, ERR_TEXT_BYTES);
    store_policy(ctx, head);
    head->customized = json_object_size(json_object_get(custom, "patches")) > 0 ||
                       json_object_size(json_object_get(custom, "files")) > 0;
    cleanup_fd int fd = rc ? -1 : open(fresh, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    if (rc == 0)
        rc = fd < 0 ? err_errno(err, errno, "cannot write a backup")
                    : sealed_create(&s, fd, step->backup_key, head, err);
    return rc ? rc : fill_backup(ctx, f, s, custom, err);
}

static bool lacks_text(const char *path, const char *text)
{
    struct stat st = {0};
    cleanup_fd int fd = open(path, O_RDONLY | O_CLOEXEC);
    void *bytes =
        fd < 0 || fstat(fd, &st) ? MAP_FAILED : mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
    if (bytes == MAP_FAILED)
        return false;
    bool lacks = !memmem(bytes, (size_t)st.st_size, text, strlen(text));
    munmap(bytes, (size_t)st.st_size);
    return lacks;
}

/* kube-system cannot be deleted, so it is newer than a backup only if etcd was emptied, or a clock was wrong.
 * Its UID tells these apart. */
static int check_origin(struct exec_ctx *ctx, const struct record *record, struct err *err)
{
    cleanup_parts struct parts_folder f = {0};
    json_auto_t *list = keep_list(ctx), *system = NULL;
    const char *made = jpath_text(list, "0.made");
    int rc = made[0] ? api_get(ctx, API_BRIEF | API_OPTIONAL, API_SYSTEM, &system, err) : 0;
    if (rc || strcmp(jpath_text(system, "metadata.creationTimestamp"), made) <= 0 ||
        parts_open_kept(ctx, keep_backup_of(json_array_get(list, 0)), record, &f, &(struct err){0}) ||
        !lacks_text(PARTS_PATH(&f, PARTS_ETCD), jpath_text(system, "metadata.uid")))
        return rc;
    err_set(err, KPEER_ESTATE, "etcd was emptied after the backup of %s, so it is not backed up", made);
    return err_hint(
        err,
        "restore its data: `sudo kpeer restore --to latest`; or, to keep it as it is, move %s/backups away",
        ctx->cfg->state_dir);
}

/* etcd computes the checksum over whatever its file holds. Reading the revision checks every page. */
static int save_snapshot(struct exec_ctx *ctx, const char *folder, struct err *err)
{
    int rc = etcd_save(ctx, folder, err);
    if (rc || etcd_snapshot_revision(ctx, folder, &(long long){0}, err) == 0)
        return rc;
    err_wrap(err, "etcd's snapshot fails its integrity check");
    return err_hint(err, "the earlier backups are kept; run `sudo kpeer repair`");
}

int backup_step_take(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                     struct err *err)
{
    cleanup_parts struct parts_folder f = {0};
    struct sealed_head head = {.made_s = (uint64_t)time(NULL)};
    struct record record;
    if (ctx->dry_run)
        return err_set(err, KPEER_ESTATE, "a dry run has no cluster to back up");
    int rc = kube_need_admin(ctx, err);
    if (rc == 0)
        rc = record_verify(step->record, step->record_bytes, &record, err);
    if (rc == 0)
        rc = ca_need_key(exec_at(ctx, KUBE_PKI), err);
    if (rc == 0)
        rc = check_room(ctx, err);
    /* etcdctl waits without a limit for an etcd that is down, and repairs of this host wait for a backup. */
    if (rc == 0)
        rc = api_get(ctx, API_BRIEF, API_SYSTEM "/configmaps/kubeadm-config", NULL, err);
    if (rc == 0)
        rc = check_origin(ctx, &record, err);
    if (rc == 0) {
        settings_store_new(ctx);
        rc = parts_make(ctx, &f, err);
    }
    if (rc == 0)
        rc = save_snapshot(ctx, f.path, err);
    if (rc)
        return rc;
    memcpy(head.cluster_id, record.cluster_id, sizeof head.cluster_id);
    const char *fresh = PARTS_PATH(&f, "sealed");
    rc = write_sealed(ctx, step, &f, fresh, &head, result->text, err);
    struct step_backup b = {.made_s = head.made_s};
    if (rc == 0)
        rc = keep_backup(ctx, fresh, &b, err);
    if (rc)
        return rc;
    result->backup = b;
    /* The safest moment: the data is sound and saved, and only one master takes backups. */
    (void)quota_defragment(ctx, false, &(struct err){0});
    return 0;
}

/* ---- copies ---- */

int backup_step_copy(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                     struct err *err)
{
    (void)result;
    return ctx->dry_run ? 0 : keep_fetch(ctx, &step->backup, err);
}

int backup_step_look(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                     struct err *err)
{
    struct step_backup b = step->backup;
    struct sealed_head head;
    char path[PATH_MAX];
    int rc = keep_find(ctx, &b, path, err);
    if (rc == 0)
        rc = parts_head(path, step->cluster_id, &head, err);
    if (rc == 0)
        rc = shares_encode(&head.holders, &result->blob, &result->blob_bytes, err);
    if (rc == 0) {
        result->backup = b;
        result->backup.made_s = head.made_s;
    }
    return rc;
}

int backup_step_open(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                     struct err *err)
{
    cleanup_parts struct parts_folder f = {0};
    struct record record;
    int rc = record_verify(step->record, step->record_bytes, &record, err);
    return rc ? rc : parts_open(ctx, step, &record, &f, &result->backup, err);
}
