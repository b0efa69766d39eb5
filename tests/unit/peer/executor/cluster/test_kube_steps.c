/*
 * The steps against a root folder of their own and a kubeadm that only writes down how it was called: what is
 * in argument lists and documents, what is left afterwards, and that no token is told.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <dirent.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cmocka.h>

#include "peer/base/file.h"
#include "peer/executor/apps/drain/drain.h"
#include "peer/executor/base/files.h"
#include "peer/executor/checks/health/health.h"
#include "peer/executor/cluster/kube.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/host/network/service_route.h"
#include "peer/executor/cluster/token.h"
#include "protocol/base/mem.h"
#include "tests/unit/temp_root.h"
#include "tests/unit/under_valgrind.h"

#define TOKEN "abcdef.0123456789abcdef"

/* Notes each call and, where there is a document, its mode and text; ends as the file "status" says. */
static const char script[] =
    "#!/bin/sh\n"
    "here=${0%/*}\n"
    "[ \"$1\" = version ] && { echo '{\"clientVersion\": {\"gitVersion\": \"v1.20.2\"}}'; exit 0; }\n"
    "[ \"$1 $2\" = 'config images' ] && { echo k8s.gcr.io/pause:3.2; exit 0; }\n"
    "echo \"${0##*/} $*\" >> \"$here/calls\"\n"
    "tr '\\0' '\\n' < /proc/$$/environ >> \"$here/environment\"\n"
    "while [ $# -gt 0 ]; do\n"
    "    [ \"$1\" = --config ] && { stat -c '%a' \"$2\" >> \"$here/modes\"; cat \"$2\" >> "
    "\"$here/documents\"; }\n"
    "    shift\n"
    "done\n"
    "cat > \"$here/input\"\n"
    "echo '[preflight] Using token: " TOKEN "'\n"
    "[ -f \"$here/fail\" ] && { cat \"$here/fail\" >&2; exit 1; }\n"
    "exit 0\n";

static char told[64 * 1024];
static struct executor_config cfg;
static struct exec_ctx ctx;
static struct step step;
static struct step_result result;
static struct err err;

static void note(void *arg, const struct step_progress *p)
{
    size_t n = strlen(told);
    snprintf(told + n, sizeof told - n, "[%s] %s\n", p->phase, p->line);
}

/* A program of the test's own in a tool's place. */
static void put_tool(enum executor_tool tool, const char *path, const char *text)
{
    put_file(path, text, 0755);
    snprintf(cfg.tools[tool], sizeof cfg.tools[tool], "%s%s", root, path);
}

/* The disk, as a process of exec_sync's meets it: takes all, nothing, or its time. */
int __wrap_syncfs(int fd);
int __wrap_syncfs(int fd)
{
    FILE *f = fopen(in_root("/calls"), "a");
    fputs("sync\n", f);
    fclose(f);
    if (files_exists(&ctx, "/slow"))
        sleep(60);
    errno = EIO;
    return files_exists(&ctx, "/broken") ? -1 : 0;
}

static size_t files_in(const char *path)
{
    DIR *d = opendir(in_root(path));
    size_t n = 0;
    for (struct dirent *e; d && (e = readdir(d)) != NULL;)
        n += e->d_name[0] != '.';
    if (d)
        closedir(d);
    return n;
}

static void make_step(void)
{
    memset(&step, 0, sizeof step);
    step.id = 1;
    snprintf(step.node_name, sizeof step.node_name, "node1");
    snprintf(step.address, sizeof step.address, "192.168.56.11");
    snprintf(step.endpoint, sizeof step.endpoint, "192.168.56.11:6443");
    snprintf(step.pod_cidr, sizeof step.pod_cidr, "10.10.0.0/16");
    snprintf(step.service_cidr, sizeof step.service_cidr, "10.96.0.0/12");
    snprintf(step.kubernetes_version, sizeof step.kubernetes_version, "v1.20.2");
    snprintf(step.token, sizeof step.token, TOKEN);
    step.ttl_s = 60;
}

static void make_context(void)
{
    memset(&cfg, 0, sizeof cfg);
    snprintf(cfg.root, sizeof cfg.root, "%s", root);
    snprintf(cfg.state_dir, sizeof cfg.state_dir, "%s", root);
    assert_int_equal(mkdir(in_root("/executor"), 0700), 0);
    for (int tool = 0; tool < TOOL_COUNT; tool++)
        snprintf(cfg.tools[tool], sizeof cfg.tools[tool], "/nonexistent/tool");
    snprintf(cfg.tools[TOOL_KUBEADM], sizeof cfg.tools[0], "%s/kubeadm", root);
    snprintf(cfg.tools[TOOL_KUBECTL], sizeof cfg.tools[0], "%s/kubectl", root);
    ctx = (struct exec_ctx){.cfg = &cfg,
                            .deadline_ms = clock_ms() + (under_valgrind() ? 300000 : 30000),
                            .step_id = 1,
                            .progress = note};
}

static int setup(void **state)
{
    static const char *const folders[] = {"/run", "/etc", "/etc/kubernetes", "/state"};
    open_root();
    for (size_t i = 0; i < sizeof folders / sizeof folders[0]; i++)
        assert_int_equal(mkdir(in_root(folders[i]), 0755), 0);
    put_file("/kubeadm", script, 0755);
    put_file("/kubectl", script, 0755);
    make_context();
    make_step();
    memset(&result, 0, sizeof result);
    memset(&err, 0, sizeof err);
    told[0] = '\0';
    return journal_open(in_root("/state/executor"), &ctx.journal, &err);
}

static int teardown(void **state)
{
    journal_close(ctx.journal);
    step_result_fini(&result);
    return remove_tree(root);
}

static void make_ca(void)
{
    assert_int_equal(kube_ca(&ctx, &step, &result, &err), 0);
    memcpy(step.ca_hash, result.credentials.ca_hash, sizeof step.ca_hash);
}

/* Services are a matter of the checks, which note what they change and leave alone what they are told to. */
static void test_prepare_leaves_services_alone(void **state)
{
    put_file("/systemctl", script, 0755);
    snprintf(cfg.tools[TOOL_SYSTEMCTL], sizeof cfg.tools[0], "%s/systemctl", root);
    assert_int_equal(kube_prepare(&ctx, &step, &result, &err), 0);
    assert_string_equal(get_file("/calls"), "");
}

static void test_ca(void **state)
{
    char first[STEP_HASH_BYTES];
    struct stat st;
    make_ca();
    memcpy(first, result.credentials.ca_hash, sizeof first);
    assert_int_equal(stat(in_root(KUBE_CA_KEY), &st), 0);
    assert_int_equal(st.st_mode & 07777, 0600);
    assert_true(journal_owns(ctx.journal, in_root(KUBE_CA_KEY)));
    make_ca();
    assert_string_equal(result.credentials.ca_hash, first); /* the one that is there is used again */
    assert_int_equal(unlink(in_root(KUBE_CA_KEY)), 0);
    assert_int_equal(kube_ca(&ctx, &step, &result, &err), KPEER_ESTATE);
    assert_true(err.hint[0] != '\0');
    put_file(KUBE_CA_KEY, "rubbish", 0600);
    assert_int_equal(kube_ca(&ctx, &step, &result, &err), KPEER_EINVAL);
}

/* The power went between the two files, or another host founded the cluster. */
static void test_reset_of_a_ca_alone(void **state)
{
    make_ca();
    assert_int_equal(unlink(in_root(KUBE_CA_CERT)), 0);
    assert_int_equal(kube_ca(&ctx, &step, &result, &err), KPEER_ESTATE);
    assert_int_equal(kube_reset(&ctx, &step, &result, &err), 0);
    make_ca();
    assert_int_equal(kube_reset(&ctx, &step, &result, &err), 0);
    assert_int_equal(files_in(KUBE_PKI), 0);
    put_file(KUBE_CA_KEY, "somebody's", 0600);
    assert_int_equal(kube_reset(&ctx, &step, &result, &err), 0);
    assert_int_equal(files_in(KUBE_PKI), 1);
    assert_string_equal(get_file("/calls"), "");
}

/* Its services are reached before and after a new start, and a reset takes all of it back. */
static void test_a_host_without_a_default_route(void **state)
{
    assert_int_equal(mkdir(in_root("/proc"), 0755), 0);
    assert_int_equal(mkdir(in_root("/proc/net"), 0755), 0);
    put_file("/proc/net/route", "Iface\tDestination\tGateway\neth1\t0038A8C0\t00000000\n", 0644);
    put_tool(TOOL_IP, "/ip",
             "#!/bin/sh\n[ \"$2\" = address ] && echo \"3: eth1    inet $5/24 brd x\" || echo \"ip $*\" >> "
             "\"${0%/*}/calls\"\n");
    make_ca();
    assert_int_equal(kube_init(&ctx, &step, &result, &err), 0);
    assert_non_null(strstr(get_file("/calls"), "ip route replace 10.96.0.0/12 dev eth1\n"));
    assert_non_null(strstr(get_file(SERVICE_ROUTE_UNIT),
                           "\nExecStartPre=-/sbin/ip route replace 10.96.0.0/12 dev eth1\n"));
    assert_int_equal(journal_begin(ctx.journal, STEP_INIT, NULL, &err), 0);
    assert_int_equal(kube_reset(&ctx, &step, &result, &err), 0);
    assert_non_null(strstr(get_file("/calls"), "ip route delete 10.96.0.0/12 dev eth1\n"));
    assert_false(files_exists(&ctx, SERVICE_ROUTE_UNIT));
}

static void test_init(void **state)
{
    make_ca();
    assert_int_equal(mkdir(in_root("/run/flannel"), 0755), 0);
    put_file("/run/flannel/subnet.env", "FLANNEL_SUBNET=10.9.0.1/24\n", 0644); /* of an earlier cluster */
    assert_int_equal(kube_init(&ctx, &step, &result, &err), 0);
    assert_non_null(strstr(get_file("/calls"), "kubeadm init --config "));
    assert_int_equal(files_in("/run/flannel"), 0);
    assert_string_equal(get_file("/modes"), "600\n");
    assert_non_null(strstr(get_file("/documents"), "advertiseAddress: \"192.168.56.11\""));
    assert_int_equal(files_in(FILES_PRIVATE_DIR), 0);
    assert_null(strstr(told, TOKEN)); /* kubeadm told it, kpeer did not */
    assert_non_null(strstr(told, "[output] [preflight] Using token: ******.****************"));
}

/* The kubelet and the runtime are to have the same; a slow host's crictl needs more than its two seconds. */
static void test_the_runtimes_cgroup_driver(void **state)
{
    make_ca();
    assert_int_equal(mkdir(in_root("/run/containerd"), 0755), 0);
    put_file("/run/containerd/containerd.sock", "", 0644);
    put_tool(TOOL_CRICTL, "/crictl",
             "#!/bin/sh\n[ $1 = --timeout=15s ] && echo '{\"config\": {\"containerd\": {\"runtimes\": "
             "{\"runc\": {\"options\": {\"SystemdCgroup\": true}}}}}}'\n");
    assert_int_equal(kube_init(&ctx, &step, &result, &err), 0);
    assert_non_null(strstr(get_file("/documents"), "cgroupDriver: systemd\n"));

    assert_int_equal(unlink(in_root("/calls")), 0);
    put_file("/crictl", "#!/bin/sh\necho 'context deadline exceeded' >&2\nexit 1\n", 0755);
    assert_int_equal(kube_init(&ctx, &step, &result, &err), KPEER_EIO);
    assert_non_null(strstr(err.text, "does not report its cgroup driver"));
    assert_null(strstr(get_file("/calls"), "kubeadm init"));
}

/* Docker brings containerd along, which runs the pods of Kubernetes 1.24 and newer. */
static void test_docker_beside_containerd(void **state)
{
    assert_int_equal(mkdir(in_root("/run/containerd"), 0755), 0);
    put_file("/run/containerd/containerd.sock", "", 0644);
    assert_string_equal(kubeadm_cri_socket(&ctx), "unix:///run/containerd/containerd.sock");
    put_file("/run/docker.sock", "", 0644);
    assert_string_equal(kubeadm_cri_socket(&ctx), "");
    put_tool(TOOL_KUBEADM, "/newer",
             "#!/bin/sh\necho '{\"clientVersion\": {\"gitVersion\": \"v1.24.0\"}}'\n");
    assert_string_equal(kubeadm_cri_socket(&ctx), "unix:///run/containerd/containerd.sock");
}

static void test_init_with_other_ca(void **state)
{
    assert_int_equal(kube_init(&ctx, &step, &result, &err), KPEER_ESTATE);
    make_ca();
    step.ca_hash[10] = step.ca_hash[10] == '0' ? '1' : '0';
    assert_int_equal(kube_init(&ctx, &step, &result, &err), KPEER_ESTATE);
    assert_string_equal(get_file("/calls"), "");
}

/* kubeadm refuses a data directory with any entry; a new ext4 disk has lost+found. */
static void test_init_with_etcd_on_its_own_disk(void **state)
{
    make_ca();
    assert_int_equal(file_make_dirs(in_root("/var/lib/etcd/lost+found"), 0700, &err), 0);
    assert_int_equal(kube_init(&ctx, &step, &result, &err), 0);
    assert_non_null(strstr(get_file("/calls"), "--ignore-preflight-errors=DirAvailable--var-lib-etcd\n"));

    put_file("/calls", "", 0644);
    assert_int_equal(mkdir(in_root("/var/lib/etcd/member"), 0700), 0);
    assert_int_equal(kube_init(&ctx, &step, &result, &err), 0);
    assert_null(strstr(get_file("/calls"), "DirAvailable"));
}

static void test_text_files(void **state)
{
    json_auto_t *config = NULL;
    assert_null(files_text_up_to(&ctx, "/new/directory/a.yaml", 64));
    assert_null(jpath_at(config, "a.1"));
    assert_int_equal(files_put(&ctx, "/new/directory/a.yaml", "a: [b, c]\n", 0600, &err), 0);
    cleanup_text char *text = files_text_up_to(&ctx, "/new/directory/a.yaml", 64);
    assert_string_equal(text, "a: [b, c]\n");
    assert_null(files_text_up_to(&ctx, "/new/directory/a.yaml", 4));
    assert_int_equal(files_load(&ctx, "/new/directory/a.yaml", &config, &err), 0);
    assert_string_equal(jpath_text(config, "a.1"), "c");
    assert_string_equal(jpath_text(config, "a"), "");
}

static void test_init_fails(void **state)
{
    make_ca();
    put_file("/fail",
             "\t[ERROR Swap]: running with swap on is not supported\n\x1b[31mTo see the stack trace\n", 0644);
    cfg.ignore_count = 2;
    snprintf(cfg.ignore[0], sizeof cfg.ignore[0], "NumCPU");
    snprintf(cfg.ignore[1], sizeof cfg.ignore[1], "Mem");
    assert_int_equal(kube_init(&ctx, &step, &result, &err), KPEER_EIO);
    assert_non_null(strstr(err.text, "[ERROR Swap]: running with swap on is not supported"));
    assert_non_null(strstr(err.hint, "preflight --fix"));
    assert_non_null(strstr(get_file("/calls"), "--ignore-preflight-errors=NumCPU,Mem"));
    assert_int_equal(files_in(FILES_PRIVATE_DIR), 0); /* on failure too */
}

/* The text is that of app/discovery/token/token.go in kubeadm. */
static void test_a_long_cause_is_kept_whole(void **state)
{
#define CAUSE "could not find a JWS signature in the cluster-info ConfigMap for token ID \"abcdef\""
    make_ca();
    put_file("/fail",
             "error execution phase preflight: couldn't validate the identity of the API Server: " CAUSE "\n",
             0644);
    assert_int_equal(kube_init(&ctx, &step, &result, &err), KPEER_EAUTH);
    assert_ptr_equal(strstr(err.text, CAUSE ": kubeadm init exited with status 1"), err.text);
    put_file("/fail",
             "error execution phase preflight: couldn't validate the identity of the API Server: failed to "
             "request the "
             "cluster-info ConfigMap: Get \"https://192.0.2.1:6443/api\": dial tcp 192.0.2.1:6443: connect: "
             "no route to host\n",
             0644);
    assert_int_equal(kube_init(&ctx, &step, &result, &err), KPEER_EIO);
    assert_non_null(strstr(err.hint, "let TCP 6443 pass"));
}

/* kubeadm is done when the disk has what it wrote; what is stopped does not wait for that. */
static void test_init_is_on_disk(void **state)
{
    make_ca();
    assert_int_equal(kube_init(&ctx, &step, &result, &err), 0);
    assert_non_null(strstr(strstr(get_file("/calls"), "kubeadm init"), "\nsync\n"));
    put_file("/broken", "", 0644);
    assert_int_equal(kube_init(&ctx, &step, &result, &err), KPEER_EIO);
    assert_non_null(strstr(err.text, "cannot sync the data to disk"));
    put_file("/slow", "", 0644);
    ctx.deadline_ms = clock_ms() + 100;
    assert_int_equal(exec_sync(&ctx, &err), KPEER_ETIMEOUT);
    assert_true(clock_ms() < ctx.deadline_ms + 10000);
}

static bool is_token(const char *text)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyz0123456789";
    return strlen(text) == 23 && strspn(text, letters) == 6 && text[6] == '.' &&
           strspn(text + 7, letters) == 16;
}

static void test_token(void **state)
{
    assert_int_equal(kube_token_mint(&ctx, &step, &result, &err), KPEER_ESTATE); /* no control plane */
    put_file(KUBE_ADMIN, "apiVersion: v1\n", 0600);
    assert_int_equal(kube_token_mint(&ctx, &step, &result, &err), 0);
    assert_true(is_token(result.credentials.token));
    assert_non_null(strstr(get_file("/documents"), result.credentials.token));
    assert_null(strstr(get_file("/calls"), result.credentials.token));
    assert_null(strstr(get_file("/environment"), result.credentials.token));
    assert_non_null(strstr(get_file("/environment"), KUBE_ADMIN "\n")); /* not root's own */
    assert_null(strstr(told, result.credentials.token));
    assert_null(strstr(told, TOKEN));
    assert_int_equal(files_in(FILES_PRIVATE_DIR), 0);

    assert_int_equal(kube_token_revoke(&ctx, &step, &result, &err), 0);
    assert_non_null(strstr(get_file("/calls"), "kubeadm token delete abcdef\n"));
    assert_null(strstr(get_file("/calls"), TOKEN));
    put_file("/fail", "error: token id \"abcdef\" not found\n", 0644);
    assert_int_equal(kube_token_revoke(&ctx, &step, &result, &err), 0);
}

static void test_tokens_differ(void **state)
{
    char a[STEP_TOKEN_BYTES];
    char b[STEP_TOKEN_BYTES];
    for (int i = 0; i < 1000; i++) {
        token_random(a);
        token_random(b);
        assert_true(is_token(a));
        assert_string_not_equal(a, b);
    }
}

static void test_join_needs_a_record(void **state)
{
    static const uint8_t record[] = "not a record";
    step.record = record;
    step.record_bytes = sizeof record;
    assert_int_not_equal(kube_join(&ctx, &step, &result, &err), 0);
    assert_string_equal(get_file("/calls"), "");
}

static void test_apply(void **state)
{
    put_file(KUBE_ADMIN, "apiVersion: v1\n", 0600);
    assert_int_equal(kube_apply(&ctx, &step, &result, &err), 0);
    assert_non_null(strstr(get_file("/calls"), "kubectl apply -f - "));
    assert_non_null(strstr(get_file("/calls"), " --validate=false"));
    assert_non_null(strstr(get_file("/input"), "--iface-can-reach=192.168.56.11"));
    assert_non_null(strstr(get_file("/input"), "k8s.gcr.io/pause:3.2"));
    assert_non_null(strstr(get_file("/environment"), "KUBECONFIG="));
    assert_non_null(strstr(get_file("/environment"), "\nKUBERC=off\n"));
    snprintf(cfg.flannel_manifest, sizeof cfg.flannel_manifest, "%s/mine.yaml", root);
    assert_int_equal(kube_apply(&ctx, &step, &result, &err), KPEER_ENOTFOUND);
    put_file("/mine.yaml", "kind: ConfigMap\n", 0644);
    assert_int_equal(kube_apply(&ctx, &step, &result, &err), KPEER_EINVAL);
    assert_non_null(strstr(err.text, "Flannel's manifest"));
}

static void test_kubeconfig(void **state)
{
    assert_int_equal(kube_kubeconfig(&ctx, &step, &result, &err), KPEER_ESTATE);
    put_file(KUBE_ADMIN, "apiVersion: v1\nkind: Config\n", 0600);
    assert_int_equal(kube_kubeconfig(&ctx, &step, &result, &err), 0);
    assert_int_equal(result.blob_bytes, strlen("apiVersion: v1\nkind: Config\n"));
}

/* A crash left a document; a stranger's folder of that name is not touched. */
static void test_sweep(void **state)
{
    struct files_private doc = {0};
    assert_int_equal(files_private_write(&ctx, "crashed", TOKEN, sizeof TOKEN - 1, &doc, &err), 0);
    assert_int_equal(files_in(FILES_PRIVATE_DIR), 1);
    files_private_sweep(&ctx);
    assert_int_equal(files_in(FILES_PRIVATE_DIR), 0);
    assert_int_equal(chmod(in_root(FILES_PRIVATE_DIR), 0755), 0);
    assert_int_equal(files_private_write(&ctx, "x", "y", 1, &doc, &err), KPEER_EREFUSED);
}

static void test_remove_tree(void **state)
{
    assert_int_equal(mkdir(in_root("/etc/a"), 0755), 0);
    assert_int_equal(mkdir(in_root("/etc/a/b"), 0755), 0);
    put_file("/etc/a/b/c", "x", 0644);
    put_file("/etc/keep", "x", 0644);
    assert_int_equal(symlink("../keep", in_root("/etc/a/link")), 0);
    assert_int_equal(file_remove_tree(exec_at(&ctx, "/etc/a"), false, &err), 0);
    assert_int_equal(files_in("/etc/a"), 0);
    assert_true(files_exists(&ctx, "/etc/a"));
    assert_true(files_exists(&ctx, "/etc/keep"));
    assert_int_equal(file_remove_tree(exec_at(&ctx, "/etc/a"), true, &err), 0);
    assert_false(files_exists(&ctx, "/etc/a"));
    assert_int_equal(file_remove_tree(exec_at(&ctx, "/etc/a"), true, &err), 0); /* nothing there is success */
}

/* A rehearsal of every step changes nothing and tells no token. */
static void test_rehearsal(void **state)
{
    ctx.dry_run = true;
    put_file(KUBE_ADMIN, "apiVersion: v1\n", 0600);
    assert_int_equal(kube_prepare(&ctx, &step, &result, &err), 0);
    make_ca();
    assert_int_equal(kube_init(&ctx, &step, &result, &err), 0);
    assert_int_equal(kube_apply(&ctx, &step, &result, &err), 0);
    assert_int_equal(kube_token_mint(&ctx, &step, &result, &err), 0);
    assert_true(is_token(result.credentials.token));
    assert_int_equal(kube_token_revoke(&ctx, &step, &result, &err), 0);
    struct step_result proof = {0};
    assert_int_equal(prove_node(&ctx, &step, &proof, &err), 0);
    assert_string_equal(proof.health.pod_address, "192.168.56.11");
    assert_int_equal(health_reach(&ctx, &step, &result, &err), 0);
    assert_int_equal(drain_for_removal(&ctx, &step, &result, &err), 0);
    assert_int_equal(kube_delete_node(&ctx, &step, &result, &err), 0);
    assert_int_equal(kube_reset(&ctx, &step, &result, &err), 0);
    assert_non_null(strstr(told, "would run: "));
    assert_non_null(strstr(told, "token: '******.****************'"));
    assert_null(strstr(told, TOKEN));
    assert_null(strstr(told, result.credentials.token));
    assert_string_equal(get_file("/calls"), "");
    assert_false(files_exists(&ctx, KUBE_PKI));
    assert_true(files_exists(&ctx, KUBE_ADMIN));
    assert_int_equal(files_in("/run"), 0);
}

/* A worker's /var/lib/etcd is somebody else's: kubeadm would empty it. What upgrades copied goes with ours.
 */
static void test_reset_spares_anothers_etcd(void **state)
{
    static const char *const folders[] = {"/etc/kubernetes/manifests",
                                          "/etc/kubernetes/tmp",
                                          "/etc/kubernetes/tmp/kubeadm-backup-etcd-2026",
                                          "/var",
                                          "/var/lib",
                                          "/var/lib/etcd",
                                          "/var/lib/etcd/member"};
    for (size_t i = 0; i < sizeof folders / sizeof folders[0]; i++)
        assert_int_equal(mkdir(in_root(folders[i]), 0755), 0);
    put_file("/etc/kubernetes/tmp/kubeadm-backup-etcd-2026/db", "all Secrets", 0600);
    assert_int_equal(journal_begin(ctx.journal, STEP_JOIN, NULL, &err), 0);
    assert_int_equal(kube_reset(&ctx, &step, &result, &err), 0);
    assert_non_null(strstr(get_file("/calls"), "kubeadm reset -f --skip-phases=remove-etcd-member\n"));
    assert_true(files_exists(&ctx, "/var/lib/etcd/member"));
    assert_false(files_exists(&ctx, "/etc/kubernetes/tmp"));

    put_file("/calls", "", 0644);
    put_file("/etc/kubernetes/manifests/etcd.yaml", "", 0600);
    assert_int_equal(kube_reset(&ctx, &step, &result, &err), 0);
    assert_non_null(strstr(get_file("/calls"), "kubeadm reset -f\n"));
    assert_false(files_exists(&ctx, "/var/lib/etcd/member"));
}

static void test_reset_keeps_files_of_packages_and_users(void **state)
{
    static const char *const kept[] = {"/etc/kubernetes/manifests/.kubelet-keep",
                                       "/etc/kubernetes/manifests/kube-vip.yaml",
                                       "/var/lib/kubelet/.kubelet-keep"};
    assert_int_equal(file_make_dirs(in_root("/etc/kubernetes/manifests"), 0755, &err), 0);
    assert_int_equal(file_make_dirs(in_root("/var/lib/kubelet/pods"), 0755, &err), 0);
    assert_int_equal(file_make_dirs(in_root("/var/lib/etcd/lost+found"), 0700, &err), 0);
    for (size_t i = 0; i < sizeof kept / sizeof kept[0]; i++)
        put_file(kept[i], i == 1 ? "kind: Pod" : "", 0644);
    put_file("/etc/kubernetes/manifests/etcd.yaml", "", 0600);
    assert_int_equal(journal_begin(ctx.journal, STEP_INIT, NULL, &err), 0);
    assert_int_equal(kube_reset(&ctx, &step, &result, &err), 0);
    for (size_t i = 0; i < sizeof kept / sizeof kept[0]; i++)
        assert_true(files_exists(&ctx, kept[i]));
    assert_string_equal(get_file(kept[1]), "kind: Pod");
    assert_true(files_exists(&ctx, "/var/lib/etcd/lost+found"));
    assert_false(files_exists(&ctx, "/var/lib/kubelet/pods"));
    assert_false(files_exists(&ctx, "/etc/kubernetes/manifests/etcd.yaml"));
    assert_false(files_exists(&ctx, "/etc/kubernetes/manifests.kpeer-saved"));
}

static void test_reset_keeps_the_users_certificates_and_credentials(void **state)
{
    static const char *const kept[] = {KUBE_PKI "/oidc-ca.crt",        KUBE_PKI "/apiserver-webhook.crt",
                                       KUBE_PKI "/etcd/backup.key",    KUBE_PKI "/oidc/ca.crt",
                                       "/var/lib/kubelet/config.json", "/var/lib/kubelet/seccomp/audit.json"};
    static const char *const removed[] = {
        KUBE_CA_KEY,        KUBE_PKI "/apiserver.key.kpeer-old",   KUBE_PKI "/etcd/ca.key",
        KUBE_PKI "/sa.key", KUBE_PKI "/apiserver-etcd-client.key", "/var/lib/kubelet/future_state"};
    assert_int_equal(journal_begin(ctx.journal, STEP_INIT, NULL, &err), 0);
    for (size_t i = 0; i < COUNT_OF(kept); i++) {
        put_file("/calls", "", 0644);
        assert_int_equal(files_put(&ctx, kept[i], "mine", 0600, &err), 0);
        for (size_t k = 0; k < COUNT_OF(removed); k++)
            assert_int_equal(files_put(&ctx, removed[k], "", 0600, &err), 0);
        assert_int_equal(kube_reset(&ctx, &step, &result, &err), 0);
        assert_non_null(strstr(get_file("/calls"), "--skip-phases=cleanup-node"));
        assert_string_equal(get_file(kept[i]), "mine");
        for (size_t k = 0; k < COUNT_OF(removed); k++)
            assert_false(files_exists(&ctx, removed[k]));
        remove_tree(in_root(KUBE_PKI));
        remove_tree(in_root("/var/lib/kubelet"));
    }
}

static void test_reset_of_a_plain_master_skips_no_phase(void **state)
{
    assert_int_equal(journal_begin(ctx.journal, STEP_INIT, NULL, &err), 0);
    assert_int_equal(files_put(&ctx, KUBE_PKI "/etcd/ca.key", "", 0600, &err), 0);
    assert_int_equal(kube_reset(&ctx, &step, &result, &err), 0);
    assert_non_null(strstr(get_file("/calls"), "reset -f"));
    assert_null(strstr(get_file("/calls"), "--skip-phases"));
}

static void test_reset_keeps_only_a_ca_that_the_user_provided(void **state)
{
    assert_int_equal(journal_begin(ctx.journal, STEP_INIT, NULL, &err), 0);
    for (int is_users = 0; is_users < 2; is_users++) {
        make_ca();
        if (is_users)
            put_file(KUBE_CA_KEY, TEXTF("%s\n", get_file(KUBE_CA_KEY)), 0600);
        assert_int_equal(kube_init(&ctx, &step, &result, &err), 0);
        assert_int_equal(kube_reset(&ctx, &step, &result, &err), 0);
        assert_int_equal(files_in(KUBE_PKI), is_users ? 2 : 0);
    }
}

static void test_a_dry_run_masks_the_users_secrets(void **state)
{
    static const char file[] =
        "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\napiServer:\n"
        "  extraEnvs: [{name: AWS_SECRET_ACCESS_KEY, value: Canary}]\n"
        "  extraArgs: {oidc-issuer-url: 'https://u:Canary@id', client-secret: Canary, event-ttl: 7h}\n---\n"
        "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n"
        "staticPodURLHeader: {Authorization: [Canary]}\n";
    assert_int_equal(files_put(&ctx, "/etc/kpeer/kubeadm.yaml", file, 0600, &err), 0);
    ctx.dry_run = true;
    assert_int_equal(kube_init(&ctx, &step, &result, &err), 0);
    assert_non_null(strstr(told, "AWS_SECRET_ACCESS_KEY"));
    assert_non_null(strstr(told, "\"7h\""));
    assert_null(strstr(told, "Canary"));
}

/* It stays when Flannel's pod ends, with a route to all pods, which would be in the next cluster's way. */
static void test_reset_takes_wireguards_link(void **state)
{
    assert_int_equal(journal_begin(ctx.journal, STEP_JOIN, NULL, &err), 0);
    ctx.dry_run = true;
    put_file("/ip", "#!/bin/sh\necho '[{\"ifname\":\"wg0\"},{\"ifname\":\"flannel-wg\"}]'\n", 0755);
    snprintf(cfg.tools[TOOL_IP], sizeof cfg.tools[0], "%s", in_root("/ip"));
    assert_int_equal(kube_reset(&ctx, &step, &result, &err), 0);
    assert_non_null(strstr(told, "link delete flannel-wg\n"));
    assert_null(strstr(told, "link delete wg0"));
}

/* Of kube-proxy's mode nftables, and of Flannel's; a firewall's own tables stay. */
static void test_reset_takes_tables_of_nftables(void **state)
{
    assert_int_equal(journal_begin(ctx.journal, STEP_JOIN, NULL, &err), 0);
    put_file("/tables",
             "table ip kube-proxy\ntable inet filter\ntable ip6 kube-proxy\ntable ip flannel-ipv4\n", 0644);
    put_file("/nft",
             "#!/bin/sh\ncd ${0%/*}; [ $1 = list ] && exec cat tables\n"
             "[ \"$1 $2\" = 'delete table' ] && sed -i \"/^table $3 $4\\$/d\" tables\n",
             0755);
    snprintf(cfg.tools[TOOL_NFT], sizeof cfg.tools[0], "%s", in_root("/nft"));
    assert_int_equal(kube_reset(&ctx, &step, &result, &err), 0);
    assert_string_equal(get_file("/tables"), "table inet filter\n");
}

#define STEP_TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

/* The sandbox aaa… is the network's agent. */
static void test_reset_removes_pods_before_the_networks_agent(void **state)
{
    assert_int_equal(mkdir(in_root("/run/crio"), 0755), 0);
    put_file("/run/crio/crio.sock", "", 0600);
    put_tool(TOOL_SYSTEMCTL, "/systemctl", "#!/bin/sh\necho \"$*\" >> \"${0%/*}/calls\"\n");
    put_tool(TOOL_CTR, "/ctr", "#!/bin/sh\n");
    put_tool(TOOL_CRICTL, "/crictl",
             "#!/bin/sh\n"
             "form='{\"status\":{\"linux\":{\"namespaces\":{\"options\":{\"network\":\"%s\"}}}}}'\n"
             "case $* in\n"
             "*' pods '*) echo bbbbbbbbbbbb aaaaaaaaaaaa cccccccccccc ;;\n"
             "*'inspectp a'*) printf $form NODE ;;\n"
             "*inspectp*) printf $form POD ;;\n"
             "*) all=$*; echo \"${all#*.sock }\" >> \"${0%/*}/calls\" ;;\n"
             "esac\n");
    ctx.other_network = true;
    assert_int_equal(journal_begin(ctx.journal, STEP_JOIN, NULL, &err), 0);
    assert_int_equal(kube_reset(&ctx, &step, &result, &err), 0);
    assert_non_null(
        strstr(get_file("/calls"), "stop kubelet\nrmp -f bbbbbbbbbbbb cccccccccccc\nkubeadm reset"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        STEP_TEST(test_reset_keeps_the_users_certificates_and_credentials),
        STEP_TEST(test_reset_keeps_only_a_ca_that_the_user_provided),
        STEP_TEST(test_reset_of_a_plain_master_skips_no_phase),
        STEP_TEST(test_a_dry_run_masks_the_users_secrets),
        STEP_TEST(test_prepare_leaves_services_alone),
        STEP_TEST(test_ca),
        STEP_TEST(test_reset_removes_pods_before_the_networks_agent),
        STEP_TEST(test_reset_of_a_ca_alone),
        STEP_TEST(test_reset_spares_anothers_etcd),
        STEP_TEST(test_reset_keeps_files_of_packages_and_users),
        STEP_TEST(test_reset_takes_wireguards_link),
        STEP_TEST(test_reset_takes_tables_of_nftables),
        STEP_TEST(test_init),
        STEP_TEST(test_a_host_without_a_default_route),
        STEP_TEST(test_the_runtimes_cgroup_driver),
        STEP_TEST(test_docker_beside_containerd),
        STEP_TEST(test_init_with_other_ca),
        STEP_TEST(test_init_with_etcd_on_its_own_disk),
        STEP_TEST(test_text_files),
        STEP_TEST(test_init_fails),
        STEP_TEST(test_a_long_cause_is_kept_whole),
        STEP_TEST(test_init_is_on_disk),
        STEP_TEST(test_token),
        STEP_TEST(test_tokens_differ),
        STEP_TEST(test_join_needs_a_record),
        STEP_TEST(test_apply),
        STEP_TEST(test_kubeconfig),
        STEP_TEST(test_sweep),
        STEP_TEST(test_remove_tree),
        STEP_TEST(test_rehearsal),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
