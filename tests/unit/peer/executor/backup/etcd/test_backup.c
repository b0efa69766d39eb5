/*
 * A backup's file: what was put in comes out, and whatever is damaged, cut, longer, of another key or another
 * cluster is refused with the reason. Then whole steps, with stand-ins for ctr, kubeadm and kubectl.
 */
#include "tests/unit/backup_world.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "peer/executor/base/system/dial.h"
#include "peer/base/file.h"
#include "peer/executor/backup/etcd/backup.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/host/etcd/etcd.h"
#include "peer/executor/cluster/archive/keep.h"
#include "peer/executor/cluster/controlplane/mastership.h"
#include "peer/executor/cluster/archive/parts.h"
#include "protocol/base/mem.h"
#include "protocol/wire/content.h"

#define BIG 200000

/* ---- the disk ---- */

#define DISK_BYTES ((uint64_t)100 << 30)

static uint64_t free_bytes = UINT64_MAX; /* UINT64_MAX: as it is */

int __real_statvfs(const char *path, struct statvfs *out);
int __wrap_statvfs(const char *path, struct statvfs *out);

int __wrap_statvfs(const char *path, struct statvfs *out)
{
    int rc = __real_statvfs(path, out);
    if (free_bytes != UINT64_MAX) {
        out->f_blocks = DISK_BYTES / out->f_frsize;
        out->f_bavail = free_bytes / out->f_frsize;
    }
    return rc;
}

/* ---- the file ---- */

static int out_fd;
static char part_names[200];

static int to_out(void *arg, const char *name, uint64_t size)
{
    snprintf(part_names + strlen(part_names), sizeof part_names - strlen(part_names), "%s:%llu ", name,
             (unsigned long long)size);
    return strcmp(name, "big") == 0 ? out_fd : -1;
}

static int read_file(const uint8_t *with)
{
    struct sealed_head head;
    int fd = open(in_root("/sealed"), O_RDONLY);
    out_fd = open(in_root("/out"), O_WRONLY | O_CREAT | O_TRUNC, 0600);
    part_names[0] = '\0';
    memset(&err, 0, sizeof err);
    int rc = sealed_read(fd, with, &head, to_out, NULL, &err);
    close(fd);
    close(out_fd);
    return rc;
}

static size_t make_file(char *bytes)
{
    struct sealed_head head = {.made_s = 1700000000, .cluster_id = CLUSTER, .holders = holders()};
    struct sealed *s = NULL;
    int fd = open(in_root("/sealed"), O_WRONLY | O_CREAT | O_TRUNC, 0600);
    for (size_t i = 0; i < BIG; i++)
        bytes[i] = (char)(i * 7);
    assert_int_equal(sealed_create(&s, fd, key, &head, &err), 0);
    assert_int_equal(sealed_add(s, "small", "abc", 3, &err), 0);
    assert_int_equal(sealed_add(s, "empty", "", 0, &err), 0);
    assert_int_equal(sealed_add(s, "big", bytes, BIG, &err), 0);
    assert_int_equal(sealed_finish(s, &err), 0);
    off_t n = lseek(fd, 0, SEEK_END);
    close(fd);
    return (size_t)n;
}

static void test_what_went_in_comes_out(void **state)
{
    static char bytes[BIG + 1], back[BIG + 1];
    struct sealed_head head;
    make_file(bytes);
    assert_int_equal(read_file(key), 0);
    assert_string_equal(part_names, "small:3 empty:0 big:200000 ");
    assert_int_equal(get("/out", back, sizeof back), BIG);
    assert_memory_equal(bytes, back, BIG);
    int fd = open(in_root("/sealed"), O_RDONLY);
    assert_int_equal(sealed_read_head(fd, &head, &err), 0);
    close(fd);
    assert_int_equal(head.made_s, 1700000000);
    assert_string_equal(head.cluster_id, CLUSTER);
}

static void test_another_key(void **state)
{
    static const uint8_t other_key[SHARES_KEY_BYTES] = {2};
    static char bytes[BIG + 1];
    make_file(bytes);
    assert_int_equal(read_file(other_key), KPEER_EAUTH);
}

static void test_damage(void **state)
{
    static char bytes[BIG + 1], file[BIG + 4096];
    size_t n = make_file(bytes);
    assert_int_equal(get("/sealed", file, sizeof file), n);
    for (size_t at = 0; at < n; at += at < 200 ? 1 : 9973) {
        file[at] ^= 4;
        put("/sealed", file, n, 0600);
        assert_int_not_equal(read_file(key), 0);
        assert_true(err.text[0] != '\0');
        file[at] ^= 4;
    }
    for (size_t cut = 0; cut < n; cut += cut < 200 ? 1 : 9973) {
        put("/sealed", file, cut, 0600);
        assert_int_not_equal(read_file(key), 0);
    }
    file[n] = 0;
    put("/sealed", file, n + 1, 0600);
    assert_int_equal(read_file(key), KPEER_EAUTH);
    put("/sealed", "something else", 14, 0600);
    assert_int_equal(read_file(key), KPEER_EINVAL);
    assert_string_equal(err.text, "this is not a backup made by kpeer");
    file[8] = 2;
    put("/sealed", file, n, 0600);
    assert_int_equal(read_file(key), KPEER_EVERSION);
}

/* ---- the steps ---- */

static void test_taken_and_opened(void **state)
{
    char path[PATH_MAX];
    struct step_backup none = {0};
    take();
    struct step_backup made = result.backup;
    assert_true(made.bytes > DB_BYTES);
    assert_int_equal(access(in_root("/state/executor/backup"), F_OK), -1); /* nothing open is left */
    assert_int_equal(keep_find(&ctx, &none, path, &err), 0);
    assert_memory_equal(&none, &made, sizeof none);
    assert_int_equal(backup_step_open(&ctx, &step, &result, &err), 0);
    make_record("sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef");
    assert_int_equal(backup_step_open(&ctx, &step, &result, &err), KPEER_EREFUSED);
    assert_non_null(strstr(err.text, "another cluster"));
}

static void test_the_oldest_go(void **state)
{
    struct step_backup b = {.made_s = 5, .digest = {1}};
    char path[PATH_MAX];
    for (b.made_s = 5; b.made_s < 9; b.made_s++) {
        b.digest[0]++;
        assert_int_equal(keep_path(&ctx, &b, path, &err), 0);
        put(path + strlen(root), "x", 1, 0600);
    }
    keep_prune(&ctx);
    b.digest[0] = 2;
    assert_int_equal(keep_find(&ctx, &b, path, &err), KPEER_ENOTFOUND);
    assert_non_null(strstr(err.hint, "name a file"));
    assert_int_equal(keep_path(&ctx, &b, path, &err), 0); /* where `kpeer restore FILE` puts it */
    put(path + strlen(root), "x", 1, 0600);
    assert_int_equal(keep_find(&ctx, &b, path, &err), 0);
    b.digest[0] = 4;
    assert_int_equal(keep_find(&ctx, &b, path, &err), 0);
    assert_int_equal(b.made_s, 7);
}

static int take_one(void)
{
    struct shares_list list = holders();
    uint8_t *blob = NULL;
    assert_int_equal(shares_encode(&list, &blob, &step.blob_bytes, &err), 0);
    step.blob = blob;
    int rc = backup_step_take(&ctx, &step, &result, &err);
    free(blob);
    step.blob = NULL;
    return rc;
}

static size_t count_files(const char *folder)
{
    size_t n = 0;
    DIR *d = opendir(in_root(folder));
    assert_non_null(d);
    for (const struct dirent *e; (e = readdir(d)) != NULL;)
        n += e->d_name[0] != '.';
    closedir(d);
    return n;
}

/* With an agent to offer them to the others, each backup has a second name. */
static void test_pruned_ones_leave_the_disk(void **state)
{
    struct content_note *note = calloc(1, sizeof *note);
    uint8_t *frame = malloc(STEP_FRAME_MAX);
    size_t offered = 0;
    int fd[2];
    assert_true(note && frame);
    assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, fd), 0);
    assert_int_equal(mkdir(in_root("/state/shared"), 0755), 0);
    make_plane();
    ctx.agent_fd = fd[0];
    cfg.share_bytes = 1000000000;
    for (int i = 0; i < 12; i++) {
        if (take_one())
            fail_msg("%s", err.text);
        for (ssize_t n; (n = recv(fd[1], frame, STEP_FRAME_MAX, MSG_DONTWAIT)) > 0;) {
            assert_int_equal(content_decode(frame, (size_t)n, note, &err), 0);
            offered += note->word == CONTENT_HAVE;
            offered -= note->word == CONTENT_GONE;
        }
    }
    assert_int_equal(count_files("/state/backups"), cfg.backup_keep);
    assert_int_equal(count_files("/state/shared"), cfg.backup_keep);
    assert_int_equal(offered, cfg.backup_keep);
    close(fd[0]);
    close(fd[1]);
    free(frame);
    free(note);
}

static void test_no_room(void **state)
{
    make_plane();
    free_bytes = (uint64_t)100 << 20;
    assert_int_equal(take_one(), KPEER_ENOSPC);
    assert_non_null(strstr(err.text, "too little free space for a backup"));
    assert_non_null(strstr(err.hint, "free up space on that disk"));
    assert_int_equal(access(in_root("/calls"), F_OK), -1); /* etcd was not asked for a snapshot */
    free_bytes = UINT64_MAX;
}

static void test_no_snapshot_while_etcd_is_down(void **state)
{
    char calls[4096];
    make_plane();
    put("/no-etcd", "", 0, 0600);
    put("/calls", "\n", 1, 0600);
    ctx.api_down = true; /* no retries */
    assert_int_equal(take_one(), KPEER_EIO);
    get("/calls", calls, sizeof calls);
    assert_null(strstr(calls, "snapshot save"));
}

/* The kubelet evicts pods when less than 15 % or 10 % of the disk is free. */
static void test_a_backup_causes_no_eviction(void **state)
{
    const uint32_t database_bytes = 100 << 20;
    make_plane();
    put_file("/var/lib/etcd/member/snap/db", "", S_IRUSR | S_IWUSR);
    assert_int_equal(truncate(in_root("/var/lib/etcd/member/snap/db"), database_bytes), 0);
    free_bytes = DISK_BYTES / 100 * 15 + database_bytes;
    assert_int_equal(take_one(), KPEER_ENOSPC);
    free_bytes = DISK_BYTES / 100 * 10 + database_bytes;
    assert_int_equal(take_one(), KPEER_ENOSPC);
    free_bytes = DISK_BYTES / 100 * 5; /* the administrator may have lowered the thresholds */
    assert_int_equal(take_one(), 0);
    free_bytes = UINT64_MAX;
}

/* After a night with a clock that was a year ahead. */
static void test_a_clock_that_was_ahead(void **state)
{
    struct step_backup none = {0};
    char path[PATH_MAX];
    make_plane();
    for (uint8_t i = 1; i < 3; i++) {
        struct step_backup b = {.made_s = (uint64_t)time(NULL) + 365 * 86400 + i, .digest = {i}};
        assert_int_equal(keep_path(&ctx, &b, path, &err), 0);
        put(path + strlen(root), "x", 1, 0600);
    }
    for (int i = 0; i < 3; i++) {
        assert_int_equal(take_one(), 0);
        struct step_backup newest = none;
        assert_int_equal(keep_find(&ctx, &newest, path, &err), 0);
        assert_memory_equal(newest.digest, result.backup.digest, sizeof newest.digest);
        assert_true(result.backup.made_s <= (uint64_t)time(NULL)); /* what is told is right */
    }
    assert_int_equal(count_files("/state/backups"), cfg.backup_keep);
}

static void test_only_a_master_reads_the_key(void **state)
{
    static char file[BIG];
    uint8_t found[STEP_BACKUP_KEY_BYTES];
    char path[PATH_MAX];
    take();
    assert_int_equal(keep_find(&ctx, &result.backup, path, &err), 0);
    assert_int_equal(keep_read_key(&ctx, &result.backup, found, &err), 0);
    assert_memory_equal(found, key, sizeof found);
    assert_null(memmem(file, get(path + strlen(root), file, sizeof file), key, sizeof key));
    put("/etc/kubernetes/pki/ca.key", "another", 7, 0600);
    assert_int_equal(keep_read_key(&ctx, &result.backup, found, &err), KPEER_EAUTH);
    assert_int_equal(unlink(in_root("/etc/kubernetes/pki/ca.key")), 0);
    assert_int_equal(keep_read_key(&ctx, &result.backup, found, &err), KPEER_ENOTFOUND);
}

/* Four backups a day from 1 January 2026 on, whose master keeps `days` daily ones. */
static void receive_copies(uint8_t count, uint16_t days)
{
    for (uint8_t i = 0; i < count; i++) {
        struct step_backup b = {.made_s = 1767225600 + (uint64_t)i * 6 * 3600, .digest = {1, i}};
        struct sealed_head head = {b.made_s, CLUSTER, holders(), .keep_days = days};
        struct sealed *s = NULL;
        char path[PATH_MAX];
        assert_int_equal(keep_new_path(&ctx, &b, path, &err), 0);
        int fd = open(path, O_WRONLY | O_CREAT, 0600);
        assert_int_equal(sealed_create(&s, fd, key, &head, &err), 0);
        sealed_free(s);
        close(fd);
        keep_prune(&ctx);
    }
}

static void assert_kept(const char *expected)
{
    json_auto_t *list = keep_list(&ctx);
    char times[256] = "";
    for (size_t i = 0; i < json_array_size(list); i++)
        text_append(
            times, sizeof times, " ", "%.5s",
            text_after(json_string_value(json_object_get(json_array_get(list, i), "made")), "2026-01-"));
    assert_string_equal(times, expected);
}

static void test_daily_backups(void **state)
{
    cfg.backup_keep_daily = EXECUTOR_AUTO;
    receive_copies(40, 7);
    assert_kept("10T18 10T12 09T18 08T18 07T18 06T18 05T18 04T18");
    cfg.backup_keep_daily = 2;
    keep_prune(&ctx);
    assert_true(keep_make_room(&ctx, 1));
    assert_kept("10T18 10T12 09T18");
    free_bytes = 0;
    assert_false(keep_make_room(&ctx, 1));
    free_bytes = UINT64_MAX;
    assert_kept("10T18 10T12");
}

static void test_daily_backups_are_kept_by_default(void **state)
{
    cfg.backup_keep_daily = EXECUTOR_AUTO;
    make_plane();
    assert_int_equal(take_one(), 0);
    assert_int_equal(keep_policy(&ctx).keep[KEEP_DAILY], 7);
}

static void test_a_default_does_not_shorten_the_policy(void **state)
{
    make_plane();
    cfg.backup_keep = 4;
    cfg.backup_keep_daily = 90;
    assert_int_equal(take_one(), 0);
    cfg.backup_keep = 2;
    cfg.backup_keep_is_default = true;
    cfg.backup_keep_daily = EXECUTOR_AUTO;
    for (int i = 0; i < 3; i++)
        assert_int_equal(take_one(), 0);
    assert_int_equal(count_files("/state/backups"), 4);
    assert_int_equal(keep_policy(&ctx).keep[KEEP_DAILY], 90);
}

static void test_a_backup_that_awaits_its_restore_is_kept(void **state)
{
    char path[PATH_MAX];
    assert_int_equal(keep_path(&ctx, &(struct step_backup){KEEP_IMPORTED, .digest = {7}}, path, &err), 0);
    put(path + strlen(root), "x", 1, 0600);
    receive_copies(4, 0);
    assert_int_equal(utimensat(AT_FDCWD, path, (struct timespec[2]){{0}}, 0), 0);
    keep_prune(&ctx);
    assert_int_not_equal(access(path, F_OK), 0);
}

static void test_a_broken_snapshot(void **state)
{
    make_plane();
    put("/db", "half a database", 15, 0600);
    assert_int_equal(backup_step_take(&ctx, &step, &result, &err), KPEER_EINVAL);
    assert_non_null(strstr(err.text, "incomplete"));
}

static void test_damaged_or_emptied_etcd_is_not_backed_up(void **state)
{
#define NAMESPACE(uid)                                                                                       \
    "{\"metadata\": {\"creationTimestamp\": \"2999-01-01T00:00:00Z\", \"uid\": \"" uid "\"}}"
    take();
    put_file("/kube-system", NAMESPACE("second-uid"), 0600);
    assert_int_equal(take_one(), KPEER_ESTATE);
    assert_non_null(strstr(err.text, "emptied"));
    put_file("/kube-system", NAMESPACE("first-uid"), 0600); /* only the clock was wrong */
    assert_int_equal(take_one(), 0);
    put_file("/bad-pages", "", 0600);
    assert_int_equal(take_one(), KPEER_EIO);
    assert_non_null(strstr(err.text, "integrity"));
    json_auto_t *kept = keep_list(&ctx);
    assert_int_equal(json_array_size(kept), 2);
}

static void to_worker(uint8_t **blob)
{
    struct succession next = {
        .number = 1, .cluster_id = CLUSTER, .name = "node2", .address = "192.168.56.12"};
    for (size_t i = 0; parts_pki[i]; i++) {
        char path[100];
        snprintf(path, sizeof path, "/etc/kubernetes/pki/%s", parts_pki[i]);
        unlink(in_root(path));
    }
    unlink(in_root("/etc/kubernetes/admin.conf"));
    put("/etc/kubernetes/pki/ca.crt", ca.cert, ca.cert_bytes, 0644);
    assert_int_equal(succession_encode(&next, blob, &step.blob_bytes, &err), 0);
    step.blob = *blob;
    snprintf(step.node_name, sizeof step.node_name, "node2");
    snprintf(step.address, sizeof step.address, "192.168.56.12");
}

/* The tools of older etcds are tried, too; that they lack an option is not why it fails. */
static void test_why_etcd_is_not_restored(void **state)
{
    bool bumped = false;
    put("/full", "", 0, 0644);
    assert_int_equal(etcd_restore(&ctx, in_root("/state"), "node2", "192.168.56.12", &bumped, &err),
                     KPEER_EIO);
    if (!strstr(err.text, "no space left on device"))
        fail_msg("%s", err.text);
}

enum kubelet_port __wrap_dial_kubelet(const char *address, uint32_t wait_ms);

enum kubelet_port __wrap_dial_kubelet(const char *address, uint32_t wait_ms)
{
    return strcmp(address, "192.168.56.15") == 0 ? KUBELET_OPEN : KUBELET_SILENT;
}

#define MASTER_AT(name, address)                                                                             \
    ",{\"metadata\":{\"name\":\"" name "\"},"                                                                \
    "\"status\":{\"addresses\":[{\"type\":\"InternalIP\",\"address\":\"" address "\"}]}}"

static void test_restored_on_a_worker(void **state)
{
    static const char masters[] = MASTER_AT("running", "192.168.56.15") MASTER_AT("lost", "192.168.56.16");
    static char calls[32 * 1024], text[4096];
    uint8_t *blob = NULL;
    struct succession s;
    struct record r;
    take();
    to_worker(&blob);
    put("/version", "v1.36.2", 7, 0644);
    put("/more-nodes", masters, strlen(masters), 0644);
    if (backup_step_restore(&ctx, &step, &result, &err))
        fail_msg("%s", err.text);
    get("/calls", calls, sizeof calls);
    assert_non_null(strstr(calls, "DELETE /api/v1/nodes/lost"));
    assert_non_null(strstr(calls, "PATCH /api/v1/nodes/running"));
    assert_null(strstr(calls, "DELETE /api/v1/nodes/running"));
    /* The data is of an older version, in which administrators had their rights by themselves. */
    const char *super = strstr(calls, "phase kubeconfig super-admin");
    const char *rights = super ? strstr(super, "phase upload-config kubeadm") : NULL;
    assert_non_null(rights ? strstr(rights, "DELETE /api/v1/nodes/node4") : NULL);
    assert_null(strstr(calls, "DELETE /api/v1/nodes/node2")); /* it was a master at the time of the backup */
    assert_non_null(
        strstr(calls, "\"ClusterRoleBinding\",\"metadata\":{\"name\":\"kubeadm:apiserver-kubelet-client\""));
    assert_non_null(strstr(calls, "snapshot restore"));
    assert_non_null(strstr(calls, "kubeadm init phase control-plane apiserver"));
    const char *volumes = strstr(calls, "/persistentvolumes?"); /* withdrawn before a claim can get one */
    assert_true(volumes && volumes < strstr(calls, "phase control-plane scheduler"));
    assert_non_null(strstr(calls, "/nodes?labelSelector=node-role.kubernetes.io/control-plane"));
    assert_non_null(strstr(
        calls,
        "PATCH /apis/apps/v1/namespaces/kube-system/daemonsets/one")); /* these revisions were not raised */
    assert_non_null(strstr(calls, "DELETE /api/v1/namespaces/kube-flannel/pods/one?gracePeriodSeconds=2"));
    assert_int_equal(access(in_root("/var/lib/etcd/member"), F_OK), 0);
    assert_int_equal(get("/etc/kubernetes/pki/ca.key", text, sizeof text), ca.key_bytes);
    get("/etc/kpeer/endpoint.rules", text, sizeof text);
    assert_non_null(strstr(text, "-d 192.168.56.11/32 -p tcp -m tcp --dport 6443 -j DNAT --to-destination "
                                 "192.168.56.12:6443"));
    assert_int_equal(succession_decode(result.blob, result.blob_bytes, &s, &err), 0);
    assert_int_equal(record_verify(step.record, step.record_bytes, &r, &err), 0);
    assert_int_equal(mastership_verify(&s, r.ca_hash, &err), 0);
    memcpy(s.address, "192.168.56.13", 14); /* somebody else's wish */
    assert_int_equal(mastership_verify(&s, r.ca_hash, &err), KPEER_EAUTH);
    free(blob);
}

/* The restore leaves the control plane that an old master would have. */
static void test_an_old_master_stops_when_it_learns_of_a_restore(void **state)
{
    uint8_t *blob = NULL;
    take();
    to_worker(&blob);
    assert_int_equal(backup_step_restore(&ctx, &step, &result, &err), 0);
    put("/etc/kubernetes/admin.conf", "x", 1, 0600);
    put("/etc/kubernetes/manifests/etcd.yaml", "x", 1, 0600);
    assert_int_not_equal(successor_follow(&ctx, &step, &result, &err), 0); /* it is not signed */
    assert_int_equal(access(in_root("/var/lib/etcd/member"), F_OK), 0);
    step.blob = result.blob;
    step.blob_bytes = result.blob_bytes;
    for (int i = 0; i < 2; i++) /* each start of the agent repeats it */
        assert_int_equal(successor_follow(&ctx, &step, &(struct step_result){0}, &err), 0);
    cleanup_list struct file_list kept = file_list(in_root("/var/lib/etcd"), "given-up-*");
    assert_int_equal(kept.count, 1);
    assert_int_equal(access(in_root("/var/lib/etcd/member"), F_OK), -1);
    assert_int_equal(access(in_root("/etc/kubernetes/manifests/etcd.yaml"), F_OK), -1);
    assert_int_equal(access(in_root("/etc/kubernetes/manifests/kube-apiserver.yaml"), F_OK), -1);
    free(blob);
}

static void test_a_host_without_iptables_returns_only_a_verified_succession(void **state)
{
    struct step_result forged = {0}, verified = {0};
    uint8_t *blob = NULL;

    take();
    to_worker(&blob);
    assert_int_equal(backup_step_restore(&ctx, &step, &result, &err), 0);
    assert_int_equal(file_remove_tree(in_root("/etc/kubernetes"), true, NULL), 0);
    assert_int_equal(file_remove_tree(in_root("/etc/kpeer"), true, NULL), 0);
    snprintf(cfg.tools[TOOL_IPTABLES_RESTORE], sizeof cfg.tools[0], "/absent/iptables-restore");
    assert_int_not_equal(successor_follow(&ctx, &step, &forged, &err), 0);
    assert_int_equal(forged.blob_bytes, 0);
    step.blob = result.blob;
    step.blob_bytes = result.blob_bytes;
    assert_int_equal(successor_follow(&ctx, &step, &verified, &err), KPEER_ENOTFOUND);
    assert_int_equal(verified.blob_bytes, result.blob_bytes);
    step_result_fini(&verified);
    free(blob);
}

static void put_mark(const char *text)
{
    put("/state/executor/restore", text, strlen(text), 0600);
}

/* The power was cut in the middle of one, and after the end of another before its agent knew. */
static void test_restored_again_after_a_power_cut(void **state)
{
    static char calls[32 * 1024];
    uint8_t *blob = NULL;
    struct succession s;
    take();
    to_worker(&blob);
    put("/etc/kubernetes/admin.conf", "half", 4, 0600);
    assert_int_equal(backup_step_restore(&ctx, &step, &result, &err), KPEER_ESTATE); /* somebody else's */
    put("/state/executor/restore", "begun\n", 6, 0600); /* an older kpeer's, from before that was here */
    assert_int_equal(backup_step_restore(&ctx, &step, &result, &err), KPEER_ESTATE);
    put_mark("begun " CLUSTER " 1\n");
    if (backup_step_restore(&ctx, &step, &result, &err))
        fail_msg("%s", err.text);
    step_result_fini(&result);
    put("/etc/kubernetes/admin.conf", "x", 1, 0600); /* as kubeadm makes them */
    put("/etc/kubernetes/manifests/kube-apiserver.yaml", "x", 1, 0600);
    unlink(in_root("/calls"));
    assert_int_equal(backup_step_restore(&ctx, &step, &result, &err), 0);
    assert_int_equal(get("/calls", calls, sizeof calls), 0); /* nothing is done twice */
    assert_int_equal(succession_decode(result.blob, result.blob_bytes, &s, &err), 0);
    assert_true(s.proof_bytes > 0);
    /* A later one is not done because this one was. */
    free(blob);
    s.number++;
    s.proof_bytes = 0;
    assert_int_equal(succession_encode(&s, &blob, &step.blob_bytes, &err), 0);
    step_result_fini(&result);
    step.blob = blob;
    assert_int_equal(backup_step_restore(&ctx, &step, &result, &err), KPEER_ESTATE);
    free(blob);
}

/* All hosts are gone; a new one has the file and its key alone. */
static void test_a_cluster_is_founded_from_a_backup(void **state)
{
    char text[4096], path[100];
    take();
    step_result_fini(&result);
    assert_int_equal(recovery_open(&ctx, &step, &result, &err), KPEER_ESTATE); /* on the master itself */
    for (size_t i = 0; parts_pki[i]; i++) {
        snprintf(path, sizeof path, "/etc/kubernetes/pki/%s", parts_pki[i]);
        unlink(in_root(path));
    }
    unlink(in_root("/etc/kubernetes/admin.conf"));
    step.record = NULL;
    step.record_bytes = 0;
    step.backup_key[0] ^= 1;
    assert_int_equal(recovery_open(&ctx, &step, &result, &err), KPEER_EAUTH);
    assert_int_equal(access(in_root("/state/executor/adopted"), F_OK), -1);
    step.backup_key[0] ^= 1;
    if (recovery_open(&ctx, &step, &result, &err))
        fail_msg("%s", err.text);
    assert_int_equal(result.blob_bytes, strlen("1.20.2 10.244.0.0/16 10.96.0.0/12 10.0.0.1:6443"));
    assert_memory_equal(result.blob, "1.20.2 10.244.0.0/16 10.96.0.0/12 10.0.0.1:6443", result.blob_bytes);
    assert_true(recovery_is_pending(&ctx));
    assert_int_equal(recovery_ca(&ctx, &step, &result, &err), 0);
    assert_int_equal(get("/etc/kubernetes/pki/ca.key", text, sizeof text), ca.key_bytes);
    assert_memory_equal(text, ca.key, ca.key_bytes);
    assert_int_equal(access(in_root("/etc/kubernetes/pki/sa.key"), F_OK), 0);
    recovery_forget(&ctx);
    assert_false(recovery_is_pending(&ctx));
    assert_int_equal(access(in_root("/state/executor/adopted"), F_OK), -1);
}

/* The agent starts again, and nobody asks for the restore any more. */
static void test_an_unfinished_restore_is_taken_back(void **state)
{
    assert_int_equal(mkdir(in_root("/state/executor/backup"), 0700), 0);
    put("/state/executor/backup/ca.key", "x", 1, 0600);
    make_plane();
    put_mark("done " CLUSTER " 1\n");
    restore_take_back_unfinished(&ctx);
    assert_int_equal(access(in_root("/etc/kubernetes/pki/ca.key"), F_OK), 0);
    put_mark("begun " CLUSTER " 1\n");
    restore_take_back_unfinished(&ctx);
    assert_int_equal(access(in_root("/etc/kubernetes/pki/ca.key"), F_OK), -1);
    assert_int_equal(access(in_root("/state/executor/backup"), F_OK), -1);
    assert_int_equal(access(in_root("/state/executor/restore"), F_OK), -1);
}

/* It is a member of the old etcd again, with its own data. */
static void test_an_unfinished_rebuild_is_taken_back(void **state)
{
    char text[16];
    make_plane();
    assert_int_equal(file_make_dirs(in_root("/var/lib/etcd/member"), 0700, NULL), 0);
    assert_int_equal(file_make_dirs(in_root("/var/lib/etcd/kpeer-former"), 0700, NULL), 0);
    put_file("/var/lib/etcd/member/db", "new", 0600);
    put_file("/var/lib/etcd/kpeer-former/db", "own", 0600);
    put_file(COMPONENT_PARKED("etcd"), "parked", 0600);
    put_mark("rebuilding " CLUSTER " 1\n");
    rebuild_take_back_unfinished(&ctx);
    get("/var/lib/etcd/member/db", text, sizeof text);
    assert_string_equal(text, "own");
    assert_int_equal(access(in_root("/etc/kubernetes/manifests/etcd.yaml"), F_OK), 0);
    assert_int_equal(access(in_root("/etc/kubernetes/pki/ca.key"), F_OK), 0);
    assert_int_equal(access(in_root("/state/executor/restore"), F_OK), -1);
}

static void test_a_restore_that_fails_leaves_a_worker(void **state)
{
    uint8_t *blob = NULL;
    char path[PATH_MAX];
    struct step_backup none = {0};
    take();
    to_worker(&blob);
    ctx.deadline_ms = clock_ms() + 4000;
    put("/dead", "", 0, 0644);
    assert_int_not_equal(backup_step_restore(&ctx, &step, &result, &err), 0);
    assert_int_equal(access(in_root("/var/lib/etcd/member"), F_OK), -1);
    assert_int_equal(access(in_root("/etc/kubernetes/pki/ca.key"), F_OK), -1);
    assert_int_equal(access(in_root("/etc/kubernetes/pki/ca.crt"), F_OK), 0);
    /* A damaged file changes nothing at all. */
    ctx.deadline_ms = clock_ms() + 60000;
    unlink(in_root("/calls"));
    assert_int_equal(keep_find(&ctx, &none, path, &err), 0);
    assert_int_equal(truncate(path, 300), 0);
    assert_int_equal(backup_step_restore(&ctx, &step, &result, &err), KPEER_EAUTH);
    assert_int_equal(access(in_root("/var/lib/etcd/member"), F_OK), -1);
    assert_int_equal(access(in_root("/calls"), F_OK), -1);
    free(blob);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_what_went_in_comes_out, setup, teardown),
        cmocka_unit_test_setup_teardown(test_another_key, setup, teardown),
        cmocka_unit_test_setup_teardown(test_damage, setup, teardown),
        cmocka_unit_test_setup_teardown(test_taken_and_opened, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_oldest_go, setup, teardown),
        cmocka_unit_test_setup_teardown(test_pruned_ones_leave_the_disk, setup, teardown),
        cmocka_unit_test_setup_teardown(test_no_room, setup, teardown),
        cmocka_unit_test_setup_teardown(test_no_snapshot_while_etcd_is_down, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_backup_causes_no_eviction, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_clock_that_was_ahead, setup, teardown),
        cmocka_unit_test_setup_teardown(test_only_a_master_reads_the_key, setup, teardown),
        cmocka_unit_test_setup_teardown(test_daily_backups, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_default_does_not_shorten_the_policy, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_backup_that_awaits_its_restore_is_kept, setup, teardown),
        cmocka_unit_test_setup_teardown(test_daily_backups_are_kept_by_default, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_broken_snapshot, setup, teardown),
        cmocka_unit_test_setup_teardown(test_damaged_or_emptied_etcd_is_not_backed_up, setup, teardown),
        cmocka_unit_test_setup_teardown(test_why_etcd_is_not_restored, setup, teardown),
        cmocka_unit_test_setup_teardown(test_restored_on_a_worker, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_host_without_iptables_returns_only_a_verified_succession,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_an_old_master_stops_when_it_learns_of_a_restore, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_restored_again_after_a_power_cut, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_cluster_is_founded_from_a_backup, setup, teardown),
        cmocka_unit_test_setup_teardown(test_an_unfinished_restore_is_taken_back, setup, teardown),
        cmocka_unit_test_setup_teardown(test_an_unfinished_rebuild_is_taken_back, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_restore_that_fails_leaves_a_worker, setup, teardown),
    };
    return cmocka_run_group_tests(tests, setup_all, teardown_all);
}
