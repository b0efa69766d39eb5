#include "peer/executor/checks/drift/programs.h"

#include <elf.h>
#include <fcntl.h>
#include <sodium.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/base/system/look.h"
#include "peer/executor/host/images/parse_images.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/host/node/services.h"
#include "peer/executor/kube/api/api.h"
#include "protocol/base/mem.h"
#include "protocol/base/wanted.h"
#include "protocol/check/probe.h"

#define HEAD_BYTES 4096 /* the ELF headers and the build ID */
#define RUN_MS     10000
#define BUDGET_MS  500 /* after this, the remaining programs are left to the next health check */
#define JOINED_S   30  /* until then, a new host needs its CPU for its first pods */
#define SKEW_MAX   3   /* minor versions that a kubelet may be behind the API server */

static const struct program {
    const char *name;
    enum { OF_KUBERNETES, OF_CONTAINERD, OF_CNI } group;
    enum executor_tool tool;
    const char *package;
    const char *argument; /* with which it only prints something */
} table[] = {
    {"kubelet", OF_KUBERNETES, TOOL_KUBELET, "kubelet", "--version"},
    {"kubeadm", OF_KUBERNETES, TOOL_KUBEADM, "kubeadm", "version"},
    {"kubectl", OF_KUBERNETES, TOOL_KUBECTL, "kubectl", "--help"},
    {"crictl", OF_KUBERNETES, TOOL_CRICTL, "cri-tools", "--help"},
    {"containerd", OF_CONTAINERD, TOOL_COUNT, "containerd", "--version"},
    {"ctr", OF_CONTAINERD, TOOL_CTR, "containerd", "--version"},
    {"containerd-shim-runc-v2", OF_CONTAINERD, TOOL_COUNT, "containerd", "-v"},
    {"runc", OF_CONTAINERD, TOOL_COUNT, "runc", "--version"},
    {"loopback", OF_CNI, TOOL_COUNT, "kubernetes-cni", NULL},
    {"bridge", OF_CNI, TOOL_COUNT, "kubernetes-cni", NULL},
    {"host-local", OF_CNI, TOOL_COUNT, "kubernetes-cni", NULL},
    {"portmap", OF_CNI, TOOL_COUNT, "kubernetes-cni", NULL},
    {"flannel", OF_CNI, TOOL_COUNT, "", NULL},
};

static void set_text(json_t *entry, const char *key, const char *text)
{
    json_object_set_new(entry, key, json_string(text));
}

static bool is_in_package(const struct exec_ctx *ctx, const char *package, const char *name)
{
    cleanup_free char *list = files_text(ctx, TEXTF("/var/lib/dpkg/info/%s.list", package));
    return list && strstr(list, TEXTF("bin/%s\n", name));
}

/* Sets the entry's path and package, and `stamp`, which changes with the file. False: it is missing. */
static bool locate_program(const struct exec_ctx *ctx, const struct program *p, json_t *entry,
                           char stamp[static PATH_MAX + 1])
{
    const char *name = p->tool == TOOL_COUNT ? p->name : exec_tool(ctx, p->tool);
    const char *usual =
        TEXTF("%s%s/%s", ctx->cfg->root, p->group == OF_CNI ? "/opt/cni/bin" : "/usr/bin", name);
    char path[PATH_MAX];
    struct stat st = {0};
    bool found =
        !spawn_find(p->group == OF_CNI || ctx->cfg->root[0] ? usual : name, path, sizeof path, NULL) &&
        !stat(path, &st);

    if (found)
        json_object_set_new(entry, "seen", json_true());
    if (found || !json_object_get(entry, "path"))
        set_text(entry, "path", found ? path : usual);
    if (!jpath_is(entry, "path", usual) && !jpath_is(entry, "path", TEXTF("/usr/sbin/%s", name)))
        set_text(entry, "package", "");
    else if (is_in_package(ctx, "containerd.io", name))
        set_text(entry, "package", "containerd.io");
    else if (found || !json_object_get(entry, "package"))
        set_text(entry, "package", p->package);
    text_print(stamp, "%ju %jd %jd.%ld", (uintmax_t)st.st_ino, (intmax_t)st.st_size, (intmax_t)st.st_ctime,
               st.st_ctim.tv_nsec);
    return found;
}

static int run_program(const struct program *p, const char *path)
{
    const struct spawn_request request = {path, (const char *const[]){p->name, p->argument, NULL},
                                          .env = (const char *const[]){"CNI_COMMAND=VERSION", NULL},
                                          .timeout_ms = RUN_MS};
    return spawn_do(&request, NULL);
}

/* BLAKE2b, which is several times as fast as file_measure. */
static bool hash_rest(int fd, char out[static STEP_HASH_BYTES])
{
    crypto_generichash_state state;
    uint8_t block[16 * HEAD_BYTES];
    ssize_t n;

    crypto_generichash_init(&state, NULL, 0, crypto_generichash_BYTES);
    while ((n = file_read_up_to(fd, block, sizeof block)) > 0)
        crypto_generichash_update(&state, block, (size_t)n);
    crypto_generichash_final(&state, block, crypto_generichash_BYTES);
    sodium_bin2hex(out, STEP_HASH_BYTES, block, crypto_generichash_BYTES);
    return n == 0;
}

/* KPEER_EIO: it is damaged. Another build only has to run. The known build must also be unchanged, because
 * most of a program is not needed to print its version. A script is the user's wrapper. */
static int verify_program(const struct program *p, json_t *entry)
{
    const char *path = jpath_text(entry, "path");
    cleanup_fd int fd = open(path, O_RDONLY | O_CLOEXEC);
    char head[HEAD_BYTES] = "";
    char build[STEP_HASH_BYTES];
    char rest[STEP_HASH_BYTES];

    if (file_read_up_to(fd, head, sizeof head) < 0 || !hash_rest(fd, rest))
        return KPEER_EIO;
    parse_images_hash(head, sizeof head, build);
    if (memcmp(head, ELFMAG, SELFMAG) == 0 && jpath_is(entry, "build", build))
        return jpath_is(entry, "hash", rest) ? 0 : KPEER_EIO;
    int code = memcmp(head, "#!", 2) == 0 ? 0 : run_program(p, path);
    if (code == 0) {
        set_text(entry, "build", build);
        set_text(entry, "hash", rest);
    }
    return code;
}

static bool read_cluster_version(const struct exec_ctx *ctx, struct version *out)
{
    json_auto_t *manifest = NULL;

    (void)files_load(ctx, COMPONENT_MANIFEST("kube-apiserver"), &manifest, NULL);
    const char *tag = strrchr(jpath_text(manifest, "spec.containers.0.image"), ':');
    if (tag && version_parse(tag + 1, out))
        return true;
    json_auto_t *answer = api_read(ctx, "/version");
    return version_parse(jpath_text(answer, "gitVersion"), out);
}

/* Kubernetes' version skew policy. A refused version is compared again, since the cluster may be upgraded. */
static void check_skew(struct exec_ctx *ctx, json_t *entry)
{
    const char *found = jpath_text(entry, "found");
    struct version own;
    struct version cluster;

    if (!version_parse(found, &own) || jpath_is(entry, "version", found) ||
        !read_cluster_version(ctx, &cluster))
        return;
    json_object_del(entry, "fault");
    if (own.minor <= cluster.minor && own.minor + SKEW_MAX >= cluster.minor)
        set_text(entry, "version", found);
    else
        set_text(entry, "fault",
                 TEXTF("is %s, which does not work with Kubernetes 1.%u", found, cluster.minor));
    if (!json_object_get(entry, "version"))
        set_text(entry, "version", TEXTF("v1.%u.%u", cluster.minor, cluster.patch));
}

/* An older kpeer's record has only the hash. */
static bool was_installed(const struct exec_ctx *ctx, const struct program *p, const json_t *entry)
{
    return p->tool == TOOL_KUBELET || jpath_flag(entry, "seen") || json_object_get(entry, "hash") ||
           is_in_package(ctx, jpath_text(entry, "package"), p->name);
}

static void inspect_program(struct exec_ctx *ctx, const struct program *p, json_t *entry, bool thorough)
{
    char stamp[PATH_MAX + 1];
    char version[STEP_VERSION_BYTES];
    bool found = locate_program(ctx, p, entry, stamp);

    if (!thorough && jpath_is(entry, "stamp", stamp))
        return;
    int code = found ? verify_program(p, entry) : KPEER_ENOTFOUND;
    if (code && code != KPEER_EIO && code != KPEER_ENOTFOUND)
        return; /* a busy host */
    set_text(entry, "stamp", stamp);
    json_object_del(entry, "fault");
    json_object_del(entry, "found");
    if (code && was_installed(ctx, p, entry))
        set_text(entry, "fault", found ? "is damaged" : "is missing or not executable");
    if (!code && p->tool == TOOL_KUBELET &&
        !look_version(ctx, jpath_text(entry, "path"), (const char *const[]){p->name, "--version", NULL},
                      version, sizeof version, NULL))
        set_text(entry, "found", version);
}

static void inspect_all(struct exec_ctx *ctx, json_t *programs, bool thorough, const char *only)
{
    const bool is_used[] = {true, strcmp(services_runtime(ctx), "containerd") == 0, cni_of(ctx)->managed};
    uint64_t until_ms = thorough ? UINT64_MAX : clock_ms() + BUDGET_MS;
    const int64_t joined_s = files_age_s(ctx, KUBE_KUBELET);
    const bool postpones_first_read = !thorough && joined_s >= 0 && joined_s < JOINED_S;
    char stamp[PATH_MAX + 1];

    for (const struct program *p = table; p < table + COUNT_OF(table); p++) {
        if (!is_used[p->group]) {
            json_object_del(programs, p->name);
            continue;
        }
        if (only && strcmp(only, p->name) != 0)
            continue;
        json_t *entry = yamljson_object(programs, p->name);
        /* Reading a program takes time. Noting that it exists, or that it is gone, does not. */
        bool may_read = clock_ms() < until_ms && (!postpones_first_read || json_object_get(entry, "stamp"));
        if (may_read || !locate_program(ctx, p, entry, stamp))
            inspect_program(ctx, p, entry, thorough);
    }
    check_skew(ctx, json_object_get(programs, "kubelet"));
}

static json_t *load_record(const struct exec_ctx *ctx)
{
    json_t *stored = json_load_file(PROGRAMS_RECORD(ctx), 0, NULL);
    return stored ? stored : json_object();
}

static void store_record(const struct exec_ctx *ctx, const json_t *programs)
{
    cleanup_free char *text = json_dumps(programs, JSON_COMPACT);

    (void)file_put_text(PROGRAMS_RECORD(ctx), text, S_IRUSR | S_IWUSR, NULL);
}

time_t programs_last_change(const struct exec_ctx *ctx)
{
    json_auto_t *programs = load_record(ctx);
    time_t last = 0;
    struct stat st;

    json_each_member (name, entry, programs)
        if (stat(jpath_text(entry, "path"), &st) == 0 && st.st_ctime > last)
            last = st.st_ctime;
    return last;
}

json_t *programs_inspect(struct exec_ctx *ctx, const char *only)
{
    json_t *programs = load_record(ctx);

    inspect_all(ctx, programs, true, only);
    return programs;
}

void programs_accept(struct exec_ctx *ctx, json_t *programs)
{
    char stamp[PATH_MAX + 1];

    for (const struct program *p = table; p < table + COUNT_OF(table); p++) {
        json_t *entry = json_object_get(programs, p->name);
        if (!entry || !locate_program(ctx, p, entry, stamp) || jpath_is(entry, "stamp", stamp))
            continue;
        json_object_del(entry, "build");
        inspect_program(ctx, p, entry, true);
    }
    store_record(ctx, programs);
}

void drift_check_programs(struct exec_ctx *ctx, struct step_result *result)
{
    json_auto_t *before = load_record(ctx);
    json_auto_t *programs = json_deep_copy(before);

    if (ctx->dry_run)
        return;
    inspect_all(ctx, programs, false, NULL);
    if (!json_equal(before, programs))
        store_record(ctx, programs);
    for (const struct program *p = table; p < table + COUNT_OF(table); p++) {
        const json_t *entry = json_object_get(programs, p->name);
        if (!json_object_get(entry, "fault"))
            continue;
        const char *text = TEXTF("%s %s", jpath_text(entry, "path"), jpath_text(entry, "fault"));
        probe_add(result, probe_finding(PROBE_PROGRAMS, FINDING_RED, text, NULL));
        return;
    }
}
