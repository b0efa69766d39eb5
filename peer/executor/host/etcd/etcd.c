#include "peer/executor/host/etcd/etcd.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/host/images/parse_images.h"
#include "peer/executor/host/images/program.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/patience.h"
#include "peer/executor/base/system/process.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "protocol/base/mem.h"
#include "protocol/wire/planes.h"

#define WORDS_MAX 12
#define TOOLS     "/usr/local/bin" /* in etcd's image */
#define MANIFEST  "/etc/kubernetes/manifests/etcd.yaml"

#define SUM_BYTES crypto_hash_sha256_BYTES
#define FRESH     ETCD_DATA "/kpeer-restore"
/* More than a cluster changes in any hour. */
#define BUMP 1000000000

int etcd_image(struct exec_ctx *ctx, char image[static PARSE_IMAGE_BYTES], struct err *err)
{
    json_auto_t *manifest = NULL;
    if (files_load(ctx, MANIFEST, &manifest, NULL))
        (void)files_load(ctx, COMPONENT_PARKED("etcd"), &manifest, NULL);
    const char *name = jpath_text(manifest, "spec.containers.0.image");
    if (name[0] && mem_copy_text(image, PARSE_IMAGE_BYTES, name) == 0)
        return 0;
    int rc = kubeadm_image(ctx, "etcd", image, err);
    return rc || image[0] ? rc : err_set(err, KPEER_ENOTFOUND, "kubeadm lists no etcd image");
}

/* While etcd runs, its tools are started straight from its container's files. That works with any runtime.
 * A new container would also cost much more CPU time, which applications on a slow master would lack. */
static int run_tool(struct exec_ctx *ctx, const struct image_program *p, struct err *err)
{
    const pid_t member = ctx->dry_run ? 0 : process_find(ctx, "etcd", ETCD_PKI);
    const char *tool = TEXTF("/proc/%d/root" TOOLS "/%s", (int)member, p->argv[0]);
    struct spawn_request request = {
        .program = tool, .argv = p->argv, .env = (const char *const[]){p->env, NULL}};
    cleanup_result struct spawn_result res = {0};
    struct patience_run patience = {0};
    char cause[ERR_TEXT_BYTES];

    patience_set(&patience, ctx, IMAGE_PROGRAM_LIMIT_MS, &request);
    int rc = member ? spawn_run(&request, &res, err) : KPEER_ENOTFOUND;
    if (rc == KPEER_ENOTFOUND)
        return image_program_run(ctx, p, err);
    if (rc)
        return rc;
    if (res.exit_status != 0) {
        parse_images_cause(res.errout, cause, sizeof cause);
        return err_set(err, KPEER_EIO, "%s failed: %s", p->argv[0], cause);
    }
    if (p->out && !(*p->out = strndup(res.out, res.out_bytes)))
        return err_set(err, KPEER_ENOMEM, "out of memory");
    return 0;
}

int etcd_check(const char *path, struct err *err)
{
    uint8_t sum[SUM_BYTES], told[SUM_BYTES];
    struct stat st;
    cleanup_fd int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0 || fstat(fd, &st))
        return err_errno(err, errno, "cannot read etcd's snapshot");
    /* A database is made of pages, and the checksum stands behind them. */
    if (st.st_size <= SUM_BYTES || st.st_size % 512 != SUM_BYTES)
        return err_set(err, KPEER_EINVAL, "etcd's snapshot is incomplete");
    if (file_copy(fd, -1, (uint64_t)st.st_size - SUM_BYTES, sum) != st.st_size - SUM_BYTES)
        return err_errno(err, errno, "cannot read etcd's snapshot");
    if (read(fd, told, sizeof told) != (ssize_t)sizeof told || memcmp(sum, told, sizeof sum) != 0)
        return err_set(err, KPEER_EINVAL, "etcd's snapshot is damaged: its checksum does not match");
    return 0;
}

int etcd_save(struct exec_ctx *ctx, const char *folder, struct err *err)
{
    static const struct planes here = {.count = 1, .host = {{"", "127.0.0.1"}}};
    const char *file = TEXTF("%s/etcd.db", folder);
    int rc =
        etcd_control(ctx, &here, folder, (const char *const[]){"snapshot", "save", file, NULL}, NULL, err);
    if (rc)
        return err_wrap(err, "etcd's snapshot");
    return ctx->dry_run ? 0 : etcd_check(file, err);
}

/* Moves what was made into the place where etcd looks for it. */
static int put_in_place(struct exec_ctx *ctx, const char *path, struct err *err)
{
    const char *to = exec_at(ctx, path);
    int rc = rename(exec_at(ctx, FRESH "/member"), to) ? err_errno(err, errno, "cannot install etcd's data")
                                                       : file_sync_folder(to, err);
    (void)file_remove_tree(exec_at(ctx, FRESH), true, NULL);
    return rc;
}

/* Whether it says no more than that this etcd has no such tool or option. */
static bool is_of_another_etcd(const struct err *e)
{
    return !e->text[0] || strstr(e->text, "unknown flag") || strstr(e->text, "unknown command") ||
           (strstr(e->text, "executable file") && strstr(e->text, "not found"));
}

int etcd_restore(struct exec_ctx *ctx, const char *folder, const char *name, const char *address,
                 bool *bumped, struct err *err)
{
    const struct etcd_target alone = {name,           address, TEXTF("%s=%s", name, ETCD_URL(address, 2380)),
                                      "etcd-cluster", BUMP,    ETCD_DATA "/member"};
    return etcd_restore_as(ctx, folder, &alone, bumped, err);
}

int etcd_rebuild(struct exec_ctx *ctx, const char *folder, const struct step *step, const char *path,
                 bool *bumped, struct err *err)
{
    const struct etcd_target target = {
        step->node_name,
        step->address,
        TEXTF("%s=%s", step->node_name, ETCD_URL(step->address, ETCD_PEER_PORT)),
        TEXTF("kpeer-%lld", (long long)time(NULL)),
        BUMP,
        path};
    int rc = file_remove_tree(exec_at(ctx, path), true, err);
    return rc ? rc : etcd_restore_as(ctx, folder, &target, bumped, err);
}

int etcd_restore_as(struct exec_ctx *ctx, const char *folder, const struct etcd_target *target, bool *bumped,
                    struct err *err)
{
    /* The newest of the tools first: older images lack it, and its newer options. */
    static const struct {
        const char *tool;
        bool bumps;
    } tries[] = {{"etcdutl", true}, {"etcdctl", true}, {"etcdctl", false}};
    char image[PARSE_IMAGE_BYTES];
    const char *data = TEXTF("%s" ETCD_DATA, ctx->cfg->root), *url = ETCD_URL(target->address, 2380);
    struct err why = {0};
    int rc = etcd_image(ctx, image, err);
    if (rc == 0)
        rc = file_make_dirs(data, 0700, err);
    if (rc)
        return rc;
    for (size_t i = 0; i < COUNT_OF(tries); i++) {
        const char *argv[] = {tries[i].tool,
                              "snapshot",
                              "restore",
                              TEXTF("%s/etcd.db", folder),
                              TEXTF("--name=%s", target->name),
                              TEXTF("--initial-cluster=%s", target->members),
                              TEXTF("--initial-advertise-peer-urls=%s", url),
                              TEXTF("--data-dir=%s/kpeer-restore", data),
                              TEXTF("--initial-cluster-token=%s", target->token),
                              tries[i].bumps ? TEXTF("--bump-revision=%lld", target->bump) : NULL,
                              "--mark-compacted",
                              NULL};
        const struct image_program p = {
            .image = image, .env = ETCD_API, .folders = {folder, data}, .argv = argv};
        struct err own = {0};
        (void)file_remove_tree(exec_at(ctx, FRESH), true, NULL);
        rc = image_program_run(ctx, &p, &own);
        *bumped = tries[i].bumps;
        bool is_last = rc != KPEER_EIO && rc != KPEER_ENOTFOUND;
        if (is_last || is_of_another_etcd(&why)) /* else what an earlier one has found out is told */
            why = own;
        if (is_last)
            break;
    }
    if (rc && err)
        *err = why;
    return rc ? err_wrap(err, "restoring etcd's data") : put_in_place(ctx, target->path, err);
}

int etcd_snapshot_revision(struct exec_ctx *ctx, const char *folder, long long *revision, struct err *err)
{
    char image[PARSE_IMAGE_BYTES];
    cleanup_free char *text = NULL;
    const char *argv[] = {"etcdutl",          "snapshot", "status", TEXTF("%s/etcd.db", folder),
                          "--write-out=json", NULL};
    const struct image_program p = {
        .image = image, .env = ETCD_API, .folders = {folder}, .argv = argv, .out = &text};
    int rc = etcd_image(ctx, image, err);
    if (rc == 0 && run_tool(ctx, &p, err) != 0) {
        argv[0] = "etcdctl";
        rc = run_tool(ctx, &p, err);
    }
    json_auto_t *status = rc ? NULL : json_loads(text, 0, NULL);
    if (rc == 0 && json_unpack(status, "{s:I}", "revision", revision) != 0)
        rc = err_set(err, KPEER_EINVAL, "etcd reports no revision for the snapshot");
    return rc;
}

int etcd_control(struct exec_ctx *ctx, const struct planes *planes, const char *folder,
                 const char *const *words, char **out, struct err *err)
{
    char image[PARSE_IMAGE_BYTES], ends[1024] = "";
    const char *pki = TEXTF("%s" ETCD_PKI, ctx->cfg->root);
    for (size_t i = 0; i < planes->count; i++)
        text_append(ends, sizeof ends, ",", "%s", ETCD_URL(planes->host[i].address, 2379));
    const char *argv[WORDS_MAX + 1] = {
        "etcdctl", TEXTF("--endpoints=%s", ends), TEXTF("--cacert=%s/ca.crt", pki),
        TEXTF("--cert=%s/healthcheck-client.crt", pki), TEXTF("--key=%s/healthcheck-client.key", pki)};
    size_t n = 5;
    int rc = etcd_image(ctx, image, err);
    if (rc)
        return rc;
    for (size_t i = 0; words[i] && n < WORDS_MAX; i++)
        argv[n++] = words[i];
    const struct image_program p = {
        .image = image, .env = ETCD_API, .folders = {pki, folder}, .argv = argv, .out = out};
    return run_tool(ctx, &p, err);
}
