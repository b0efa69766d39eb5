/* The steps that look at the certificates of this host, and renew them. A certificate is renewed when less
 * than a third of its life is left; kubeadm's last a year. */
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/base/context.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/host/certificates/certificates.h"
#include "peer/executor/host/etcd/aside.h"
#include "peer/executor/base/files.h"
#include "peer/executor/host/certificates/follow.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/host/packages/packages.h"
#include "peer/executor/host/certificates/renewal.h"
#include "peer/executor/base/tls/ca.h"
#include "peer/executor/base/tls/x509.h"
#include "protocol/base/err.h"
#include "protocol/base/mem.h"

#define CONFIG_MAX (1024 * 1024)
#define BACK_MS    90000
#define DAY_S      86400L
#define URGENT_S   (30 * DAY_S) /* before the expiry, an offline CA key becomes an error */
#define LOOK_MS    300
#define NEAR_MS    500 /* starts are known to a clock tick; two clocks tell them */

/* The API server calls itself with a certificate that it creates in memory when it starts, and fails when
 * that expires (kubernetes#86552). It is valid for a year, and for three years from this version on. */
#define LONG_LOOPBACK_MINOR 33
#define MONTH_MS            ((int64_t)30 * 86400 * 1000)
#define SHORT_RUN_MS        (11 * MONTH_MS)
#define LONG_RUN_MS         (35 * MONTH_MS)

/* The programs of a control plane that have a certificate from their start. They run as static pods:
 * whichever is ended, the kubelet starts again at once. */
static const struct reader {
    const char *program, *file;
    bool is_api_server;
} readers[] = {
    {"kube-apiserver", "/etc/kubernetes/pki/apiserver.crt", true},
    {"kube-controller-manager", "/etc/kubernetes/controller-manager.conf", false},
    {"kube-scheduler", "/etc/kubernetes/scheduler.conf", false},
};

/* argv[0] without its folder. */
static bool is_called(const struct file_entry *process, const char *program)
{
    cleanup_free char *line = file_text(TEXTF("%s/cmdline", process->path), 64 * 1024);
    return line && strcmp(basename(line), program) == 0;
}

/* Whether the file that the process sees at that path is this host's: another cluster may run in containers
 * here. */
static bool sees_own_file(const struct exec_ctx *ctx, const struct file_entry *process, const char *file,
                          const struct stat *own)
{
    struct stat st;
    return stat(TEXTF("%s/root%s%s", process->path, ctx->cfg->root, file), &st) == 0 &&
           st.st_ino == own->st_ino && st.st_dev == own->st_dev;
}

static int64_t ms_of(const struct timespec *t)
{
    return (int64_t)t->tv_sec * 1000 + t->tv_nsec / 1000000;
}

/* When a process began, in Unix milliseconds; 0: it is gone. */
static int64_t began_ms(const struct file_entry *process)
{
    cleanup_free char *text = file_text(TEXTF("%s/stat", process->path), 4096);
    struct timespec wall, boot;
    unsigned long long ticks = 0, hz = (unsigned long long)sysconf(_SC_CLK_TCK);
    const char *at = text ? strrchr(text, ')') : NULL;
    for (int field = 2; at && field < 22; field++)
        at = strchr(at + 1, ' ');
    if (!at || sscanf(at, "%llu", &ticks) != 1)
        return 0;
    clock_gettime(CLOCK_REALTIME, &wall);
    clock_gettime(CLOCK_BOOTTIME, &boot);
    return ms_of(&wall) - ms_of(&boot) + (int64_t)(ticks * 1000 / hz);
}

/* The process of a reader; 0: it does not run. */
static pid_t find_reader(const struct exec_ctx *ctx, const struct reader *r, const struct stat *own,
                         int64_t *began)
{
    cleanup_list struct file_list all = file_list(exec_at(ctx, "/proc"), "[1-9]*");
    for (const struct file_entry *p = all.of; p && p < all.of + all.count; p++)
        if (is_called(p, r->program) && sees_own_file(ctx, p, r->file, own) && (*began = began_ms(p)) != 0)
            return (pid_t)strtol(p->name, NULL, 10);
    return 0;
}

/* The process that must start again; 0: none. A file from the future was written before the clock was set
 * back: nothing can be told from it. `minor` is that of Kubernetes, or 0 if it is unknown. */
static pid_t find_stale(const struct exec_ctx *ctx, const struct reader *r, unsigned minor, struct stat *own)
{
    struct timespec now;
    int64_t began = 0;
    if (stat(exec_at(ctx, r->file), own))
        return 0;
    pid_t pid = find_reader(ctx, r, own, &began);
    clock_gettime(CLOCK_REALTIME, &now);
    if (r->is_api_server && (minor == 0 || minor >= LONG_LOOPBACK_MINOR))
        return ms_of(&now) - began > LONG_RUN_MS ? pid : 0;
    if (r->is_api_server && ms_of(&now) - began > SHORT_RUN_MS)
        return pid;
    int64_t written = ms_of(&own->st_mtim);
    return began + NEAR_MS < written && written <= ms_of(&now) + NEAR_MS ? pid : 0;
}

static bool readers_stale(struct exec_ctx *ctx, unsigned minor)
{
    struct stat own;
    for (size_t i = 0; i < COUNT_OF(readers); i++)
        if (find_stale(ctx, &readers[i], minor, &own))
            return true;
    return false;
}

static int restart_reader(struct exec_ctx *ctx, const struct reader *r, unsigned minor, struct err *err)
{
    struct stat own;
    int64_t began = 0;
    pid_t pid = find_stale(ctx, r, minor, &own), now = pid;
    if (!pid)
        return 0;
    exec_say(ctx, "certificates", -1, "%s starts again, to read its new certificate", r->program);
    if (kill(pid, SIGTERM))
        return 0; /* it has just ended by itself */
    int rc = 0;
    for (struct waiting wait = waiting_quietly(BACK_MS, LOOK_MS, WAITING_KUBELET_HINT);
         rc == 0 && (!now || now == pid); now = find_reader(ctx, r, &own, &began))
        rc = waiting_pause(ctx, &wait, err, "%s was stopped to read its new certificate, and %s", r->program,
                           now ? "does not exit" : "is not back");
    return rc;
}

/* Ends those, one after the other, and waits until each is back. KPEER_ETIMEOUT names the one that is not. */
static int readers_restart(struct exec_ctx *ctx, unsigned minor, struct err *err)
{
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < COUNT_OF(readers); i++)
        rc = restart_reader(ctx, &readers[i], minor, err);
    return rc;
}

/* What `kubeadm certs renew all` renews. The authorities last ten years, the kubelet renews its own. */
#define CERTIFICATES 7 /* the first of them; the others are kubeconfigs */
static const char *const files[] = {
    KUBE_PKI "/apiserver.crt",
    KUBE_PKI "/apiserver-kubelet-client.crt",
    KUBE_PKI "/apiserver-etcd-client.crt",
    KUBE_PKI "/front-proxy-client.crt",
    KUBE_PKI "/etcd/server.crt",
    KUBE_PKI "/etcd/peer.crt",
    KUBE_PKI "/etcd/healthcheck-client.crt",
    KUBE_ADMIN,
    "/etc/kubernetes/super-admin.conf",
    "/etc/kubernetes/controller-manager.conf",
    "/etc/kubernetes/scheduler.conf",
    NULL,
};

/* The first to end, and the first to be renewed; 0: there is none. */
struct first {
    int64_t until_s, renew_s;
    int64_t last_from_s; /* when the last of them becomes valid */
    const char *which;
};

static void add_life(struct first *f, const char *which, const struct x509_life *life)
{
    int64_t renew_s = x509_renew_s(life);
    if (!f->until_s || life->until_s < f->until_s) {
        f->until_s = life->until_s;
        f->which = which;
    }
    if (!f->renew_s || renew_s < f->renew_s)
        f->renew_s = renew_s;
    if (life->from_s > f->last_from_s)
        f->last_from_s = life->from_s;
}

static void add_installed(void *arg, const struct x509_life *life)
{
    add_life(arg, "an installed kubeconfig", life);
}

static int add_file(struct exec_ctx *ctx, const char *path, bool is_config, struct first *f, struct err *err)
{
    cleanup_text char *text = NULL;
    size_t n = 0;
    struct x509_life life;
    int rc = files_read(ctx, path, CONFIG_MAX, &text, &n, err);
    if (rc == KPEER_ENOTFOUND)
        return 0; /* older or newer versions of kubeadm have fewer */
    if (rc == 0)
        rc = is_config ? follow_life(text, n, &life, err) : x509_life(text, n, &life, err);
    if (rc == KPEER_EINVAL && is_config)
        return 0; /* it names files, which are somebody else's to renew */
    if (rc != 0)
        return err_wrap(err, "the certificate in %s", path);
    add_life(f, path, &life);
    return 0;
}

/* Whether they were renewed while the clock was ahead. A clock from before the CA was made is itself wrong.
 */
static bool is_from_the_future(const struct exec_ctx *ctx, const struct first *f)
{
    cleanup_free char *ca = files_text(ctx, KUBE_CA_CERT);
    struct x509_life life;

    return f->last_from_s > time(NULL) + DAY_S && ca && x509_life(ca, strlen(ca), &life, NULL) == 0 &&
           life.from_s <= time(NULL);
}

static int look_at_plane(struct exec_ctx *ctx, struct first *f, struct err *err)
{
    int rc = 0;
    for (size_t i = 0; rc == 0 && files[i]; i++)
        rc = add_file(ctx, files[i], i >= CERTIFICATES, f, err);
    if (is_from_the_future(ctx, f))
        f->renew_s = 1;
    return rc;
}

static bool is_plane(const struct exec_ctx *ctx)
{
    return files_exists(ctx, KUBE_ADMIN) &&
           files_exists(ctx, "/etc/kubernetes/manifests/kube-apiserver.yaml");
}

int kube_certificates(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                      struct err *err)
{
    (void)step;
    struct first f = {0};
    bool plane = is_plane(ctx);
    if (plane && renewal_was_cut(ctx)) { /* some may be empty: they are to be renewed at once */
        result->certificates.renew_s = 1;
        return 0;
    }
    int rc = plane ? look_at_plane(ctx, &f, err) : 0;
    if (rc != 0)
        return rc;
    follow_look(ctx, add_installed, &f);
    if (plane && !files_exists(ctx, KUBE_CA_KEY) && f.renew_s < f.until_s - URGENT_S)
        f.renew_s = f.until_s - URGENT_S;
    bool stale = plane && readers_stale(ctx, kubeadm_rules(ctx)->minor);
    result->certificates.until_s = f.until_s > 0 ? (uint64_t)f.until_s : 0;
    result->certificates.renew_s = stale ? 1 : f.renew_s > 0 ? (uint64_t)f.renew_s : 0;
    aside_look(ctx, result);
    packages_renew_keys(ctx);
    return 0;
}

/* kubeadm renews all of them, also those that have ended. */
static int renew_plane(struct exec_ctx *ctx, bool old, struct err *err)
{
    static const char *const now[] = {"kubeadm", "certs", "renew", "all", NULL};
    static const char *const before[] = {"kubeadm", "alpha", "certs", "renew", "all", NULL};
    struct first f = {0};
    int rc = ctx->dry_run ? 0 : renewal_put_back(ctx, files, err);
    if (rc == 0)
        rc = look_at_plane(ctx, &f, err);
    if (rc != 0 || f.renew_s > time(NULL))
        return rc;
    if (!ctx->dry_run && ca_need_key(exec_at(ctx, KUBE_PKI), err))
        return err->code;
    rc = ctx->dry_run ? 0 : renewal_keep(ctx, files, err);
    if (rc == 0)
        rc = kubeadm_run(ctx, old ? before : now, 0, err);
    if (rc == 0)
        rc = exec_sync(ctx, err);
    if (rc != 0 && !ctx->dry_run) /* it may have renewed some of them */
        (void)renewal_put_back(ctx, files, NULL);
    else if (!ctx->dry_run)
        renewal_end(ctx);
    memset(&f, 0, sizeof f);
    if (rc == 0)
        rc = ctx->dry_run ? 0 : look_at_plane(ctx, &f, err);
    if (rc == 0 && !ctx->dry_run && f.renew_s <= time(NULL))
        rc = err_set(err, KPEER_EIO, "kubeadm has not renewed the certificate in %s", f.which);
    return rc;
}

/* Those of this host's users, by the admin kubeconfig as it is now. */
static int follow_admin(struct exec_ctx *ctx, struct err *err)
{
    cleanup_text char *text = NULL;
    size_t n = 0;
    int rc = files_read(ctx, KUBE_ADMIN, CONFIG_MAX, &text, &n, err);
    return rc ? rc : follow_renew(ctx, text, n, err);
}

int kube_renew(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    const struct kubernetes *rules = kubeadm_rules(ctx);
    int rc = is_plane(ctx) ? renew_plane(ctx, rules->old_certs, err)
                           : err_set(err, KPEER_ESTATE, "this host is not a control plane");
    if (rc == 0 && !ctx->dry_run)
        rc = readers_restart(ctx, rules->minor, err);
    if (rc == 0 && !ctx->dry_run)
        rc = follow_admin(ctx, err);
    return rc == 0 ? kube_certificates(ctx, step, result, err) : rc;
}

int kube_follow(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    int rc = ctx->dry_run ? 0 : follow_renew(ctx, (const char *)step->blob, step->blob_bytes, err);
    return rc == 0 ? kube_certificates(ctx, step, result, err) : rc;
}
