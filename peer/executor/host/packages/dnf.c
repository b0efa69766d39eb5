#include "peer/executor/host/packages/dnf.h"

#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/host/packages/distribution.h"
#include "peer/executor/host/packages/installed.h"
#include "peer/executor/host/packages/key.h"
#include "peer/executor/host/packages/lock.h"
#include "peer/executor/host/packages/rpm.h"
#include "protocol/base/hint.h"

#define OFFER_FORMAT "--qf=%{name} | %{evr} | rpm\n"
#define KEY_FORMAT   "--qf=%{NAME}-%{VERSION}\n"
/* "Installing kubeadm" holds the packages in a repository with the ID kubernetes. */
#define NO_REPO_HOLDS "--setopt=disable_excludes=kubernetes"
#define NO_EXCLUDES   NO_REPO_HOLDS ",main"
/* An empty first item replaces dnf.conf's list. */
#define NO_HOLDS(ctx, name)                                                                                  \
    TEXTF("--setopt=excludepkgs=%s", query_other_excludes(ctx, name, (char[PATH_MAX]){0}))
#define ALL_REPOS                                                                                            \
    "--setopt=reposdir=%s/sources.d,/etc/yum.repos.d,/etc/distro.repos.d,/usr/share/dnf5/repos.d"
/* A dead repository blocks only its own packages, as with apt. A repository's own setting overrides this. */
#define SKIP_DEAD_REPOS "--setopt=skip_if_unavailable=1"
enum { KEY_ID_DIGITS = 8, OPTIONS_MAX = 16 };

/* The first row with a message of dnf 4, dnf5, rpm or curl in the output decides. Download errors come late,
 * because a skipped repository prints them too. */
static const struct {
    const char *messages;
    int code;
    const char *hint;
} causes[] = {
    {"is not signed|Public key for|not correct for this package|PGP check for|GPG check FAILED", KPEER_EAUTH,
     "the signature is not valid: use another mirror, or set packages.keyring to the current key"},
    {"conflicts with|obsoletes ", KPEER_ESTATE, "if nothing here needs it: `sudo dnf remove PACKAGE`"},
    {"more space|No space left", KPEER_ELIMIT, "free up space on /var and /usr, then try again"},
    {"transaction lock", KPEER_ETIMEOUT, "wait for the other dnf or rpm to finish, then try again"},
    {"SSL certificate", KPEER_EAUTH,
     "check the clock; copy a private CA to /etc/pki/ca-trust/source/anchors, then: `sudo update-ca-trust`"},
    {"error: 403", KPEER_ENOTFOUND, APT_HINT_FORBIDDEN},
    {"Status code: 403", KPEER_EIO, APT_HINT_FORBIDDEN},
    {"error: 404|curl: (37)", KPEER_ENOTFOUND, "check packages.mirror and the version"},
    {"Curl error|curl: (|Failed to download|Cannot download", KPEER_EIO,
     "check /etc/yum.repos.d and packages.mirror; in mainland China, use --mirror china; " HINT_SET_PROXY},
    {"nothing provides|Unable to find a match|No match for argument", KPEER_ENOTFOUND,
     "check this host's excludes and repositories: `dnf repolist`"},
    {"Problem|rror", KPEER_EIO, "see dnf's logs in /var/log, and try again once that is fixed"},
};

static int explain_failure(int code, const struct spawn_result *res, const char *what, struct err *err)
{
    char message[TEXT_LINE_BYTES];

    for (size_t i = 0; code == KPEER_EIO && i < COUNT_OF(causes); i++)
        for (const char *at = causes[i].messages; text_next_word(&at, "|", message, sizeof message);)
            for (struct text_lines l = {.rest = res->errout}; text_next_line(&l);)
                if (strstr(l.line, message)) {
                    err_set(err, causes[i].code, "%s: %s", what, l.line);
                    err_hint(err, "%s", causes[i].hint);
                    err_reason(err, strstr(message, "403") ? REASON_FORBIDDEN : REASON_NONE, "");
                    return causes[i].code;
                }
    return code;
}

/* `words` is a command with its options, and `items` are its packages. dnf's own cache stays as it is. */
static int run_dnf(struct exec_ctx *ctx, const char *const *words, const char *const *items,
                   struct spawn_result *res, struct err *err)
{
    const char *argv[OPTIONS_MAX + APT_CHANGES_MAX] = {
        "",
        "-y",
        SKIP_DEAD_REPOS,
        "--setopt=install_weak_deps=0",
        "--setopt=keepcache=1",
        TEXTF("--setopt=cachedir=%s/cache", exec_at(ctx, APT_FOLDER))};
    const struct exec_run run = {.tool = TOOL_DNF, .argv = argv, .quiet = strcmp(*words, "repoquery") == 0};
    size_t n = 6;

    while (*words)
        argv[n++] = *words++;
    while (*items)
        argv[n++] = *items++;
    int code = lock_await(ctx, err);
    return code ? code : explain_failure(exec_run(ctx, &run, res, err), res, "dnf", err);
}

int dnf_download(struct apt_folder *dir, const char *url, const char *path, struct err *err)
{
    cleanup_free char *conf = files_text(dir->ctx, DNF_CONF);
    cleanup_result struct spawn_result res = {0};
    const char *input = TEXTF("url = %s\n", url); /* The URL may hold a password. */
    char proxy[EXECUTOR_URL_BYTES];

    distribution_value(conf, "proxy", proxy, sizeof proxy);
    const struct exec_run run = {
        .tool = TOOL_CURL,
        .argv = (const char *const[]){"", "-fsSL", "-m", "25", "--retry", "1", "-K-", "-o", path, NULL},
        .env = (const char *const[]){strchr(proxy, ':') ? TEXTF("all_proxy=%s", proxy) : NULL, NULL},
        .input = input,
        .input_bytes = strlen(input),
        .quiet = true};
    return explain_failure(exec_run(dir->ctx, &run, &res, err), &res, "download failed", err);
}

int dnf_offers(struct apt_folder *dir, enum apt_sources sources, const char *name, char **out,
               struct err *err)
{
    cleanup_result struct spawn_result res = {0};
    struct utsname host;

    if (dir->offline) { /* rpm expands the pattern. */
        *out = rpm_query(dir->ctx, OFFER_FORMAT, TEXTF("%s/*.rpm", dir->ctx->cfg->packages.folder));
        return 0;
    }
    uname(&host);
    const char *repos = TEXTF(sources == APT_OWN_SOURCE ? "--setopt=reposdir=%s" : ALL_REPOS, dir->dir);
    const char *arch = TEXTF("--arch=%s,noarch", host.machine);
    const char *const words[] = {"repoquery",   OFFER_FORMAT, arch, NO_HOLDS(dir->ctx, name),
                                 NO_REPO_HOLDS, repos,        NULL};
    int code = run_dnf(dir->ctx, words, (const char *const[]){name, NULL}, &res, err);
    if (code || !(*out = calloc(1, res.out_bytes + 2)))
        return code ? code : err_set(err, KPEER_ENOMEM, "out of memory");
    /* dnf lists the newest revision last, and apt lists it first. */
    for (char *line; (line = strrchr(res.out, '\n')) != NULL; *line = '\0')
        text_append(*out, res.out_bytes + 2, "\n", "%s", line + 1);
    text_append(*out, res.out_bytes + 2, "\n", "%s", res.out);
    return 0;
}

/* dnf never replaces an imported key, so the copy from kpeer's last download would outlive its renewal. */
static void erase_old_key(struct apt_folder *dir)
{
    char names[INSTALLED_MAX][APT_NAME_BYTES];
    char print[KEY_FINGERPRINT_BYTES];
    size_t count = 0;

    if (dir->kube.key && key_fingerprint(dir->kube.key, dir->kube.key_bytes, print, NULL) == 0)
        (void)installed_names(dir->ctx, names, &count, NULL);
    for (size_t i = 0; i < count; i++)
        if (text_after(names[i], "gpg-pubkey-") && strcasestr(print, strrchr(names[i], '-') + 1))
            (void)lock_do(dir->ctx, TOOL_RPM, (const char *const[]){"", "-e", names[i], NULL}, 0, NULL);
}

/* rpm lists keys as packages, so undo removes them as such. `log` names the keys that dnf has imported. */
static int note_keys(struct exec_ctx *ctx, const char *before, const char *log, struct err *err)
{
    cleanup_free char *after = log ? rpm_query(ctx, KEY_FORMAT, "gpg-pubkey") : NULL;
    struct apt_plan keys = {0};

    for (struct text_lines l = {.rest = after}; text_next_line(&l) && keys.count < APT_CHANGES_MAX;)
        if (strlen(l.line) > KEY_ID_DIGITS && !(before && strstr(before, l.line)) &&
            strcasestr(log, l.line + strlen(l.line) - KEY_ID_DIGITS))
            mem_copy_text(keys.changes[keys.count++].name, APT_NAME_BYTES, l.line);
    return installed_note(ctx, &keys, err);
}

/* containerd.io obsoletes these packages. dnf would remove them, and undo could not bring them back. */
static int refuse_replacement(struct exec_ctx *ctx, const char *name, struct err *err)
{
    struct apt_package old;

    if (strcmp(name, "containerd.io") != 0 ||
        !(query_package(ctx, "containerd", &old) || query_package(ctx, "runc", &old)))
        return 0;
    err_set(err, KPEER_ESTATE, "containerd.io conflicts with the installed package %s", old.name);
    return err_hint(err, "if nothing here needs it (Podman can use crun): `sudo dnf remove %s`",
                    HINT_WORD(old.name));
}

/* Other obsoleted packages show only in dnf's table. dnf5 also lists an upgraded package as replaced. */
static int refuse_obsoleted(struct apt_folder *dir, const char *table, struct err *err)
{
    char name[APT_NAME_BYTES];
    struct apt_package old;

    for (struct text_lines l = {.rest = table}; text_next_line(&l);) {
        if (sscanf(l.line, "replacing %95s", name) != 1 || !query_package(dir->ctx, name, &old))
            continue;
        cleanup_list struct file_list same =
            file_list(TEXTF("%s/archives", dir->dir), TEXTF("%s-[0-9]*", old.name));
        if (same.count == 0) {
            err_set(err, KPEER_ESTATE, "dnf would also remove %s", old.name);
            return err_hint(err, "to accept its replacement: `sudo dnf upgrade %s`", HINT_WORD(old.name));
        }
    }
    return 0;
}

/* Fetches the part of the transaction for which `verb` is dnf's command. */
static int fetch_part(struct apt_folder *dir, struct transaction t, const char *verb, struct err *err)
{
    const char *items[NEEDED_MAX + 1] = {0};
    cleanup_result struct spawn_result res = {0};
    size_t count = 0;

    for (size_t i = 0; i < t.count; i++) {
        char *version = text_split(t.of[i], '=');
        const char *needed = "install";
        struct apt_package now;
        if (refuse_replacement(dir->ctx, t.of[i], err))
            return KPEER_ESTATE;
        if (t.again && query_package(dir->ctx, t.of[i], &now) && version && !strcmp(version, now.version))
            needed = "reinstall";
        if (version)
            version[-1] = '-';
        if (strcmp(verb, needed) == 0)
            items[count++] = t.of[i];
    }
    if (count == 0)
        return 0;
    const char *to = TEXTF("--setopt=destdir=%s/archives", dir->dir);
    bool lifts_holds = dir->kube.key || dir->kube_sources == APT_ALL_SOURCES || t.over_hold;
    const char *holds = lifts_holds ? NO_HOLDS(dir->ctx, "") : NULL; /* NULL ends the options. */
    /* An exclude keeps a package's version, and so does reinstalling it. */
    const char *excludes = strcmp(verb, "reinstall") == 0 ? NO_EXCLUDES : NO_REPO_HOLDS;
    /* With --downloadonly, which destdir implies for `upgrade`, dnf5 would not verify signatures. */
    const char *const words[] = {
        verb, "--setopt=tsflags=test", to, TEXTF(ALL_REPOS, dir->dir), holds, excludes, NULL};
    cleanup_free char *keys = rpm_query(dir->ctx, KEY_FORMAT, "gpg-pubkey");
    int code = run_dnf(dir->ctx, words, items, &res, err);
    int noted = note_keys(dir->ctx, keys, res.errout, code ? NULL : err);
    code = code ? code : noted;
    return code ? code : refuse_obsoleted(dir, res.out, err);
}

static int read_plan(struct apt_folder *dir, struct apt_plan *plan, struct err *err)
{
    cleanup_list struct file_list files = file_list(TEXTF("%s/archives", dir->dir), "*.rpm");
    struct apt_package package;

    if (files.count > APT_CHANGES_MAX)
        return err_set(err, KPEER_ELIMIT, "dnf would change more than %d packages", APT_CHANGES_MAX);
    for (plan->count = 0; plan->count < files.count; plan->count++) {
        cleanup_free char *line = rpm_query(dir->ctx, "--qf=" RPM_FORMAT, files.of[plan->count].path);
        struct apt_change *c = &plan->changes[plan->count];
        if (!line || !apt_parse_package(line, strcspn(line, "\n"), &package))
            return err_set(err, KPEER_EIO, "rpm cannot read %s", files.of[plan->count].path);
        mem_copy_text(c->name, sizeof c->name, package.name);
        mem_copy_text(c->after, sizeof c->after, package.version);
        mem_copy_text(c->before, sizeof c->before,
                      query_package(dir->ctx, c->name, &package) ? package.version : "");
    }
    return 0;
}

int dnf_fetch(struct apt_folder *dir, const struct transaction *t, struct apt_plan *plan, struct err *err)
{
    static const char *const verbs[] = {"install", "reinstall"};
    cleanup_list struct file_list fetched = file_list(dir->ctx->cfg->packages.folder, "*.rpm");
    int code = 0;

    exec_say(dir->ctx, "download", -1, "fetching packages");
    erase_old_key(dir);
    for (size_t i = 0; i < COUNT_OF(verbs) && !dir->offline && code == 0; i++)
        code = fetch_part(dir, *t, verbs[i], err);
    for (size_t i = 0; i < fetched.count; i++) /* An upgrade has fetched and verified these before. */
        if (link(fetched.of[i].path, TEXTF("%s/archives/%s", dir->dir, fetched.of[i].name)))
            return err_errno(err, errno, "cannot use %s", fetched.of[i].path);
    return code ? code : read_plan(dir, plan, err);
}

/* Installs the pending packages, and reinstalls those that rpm lists already. */
static int install_pending(struct exec_ctx *ctx, struct err *err)
{
    cleanup_list struct file_list files = file_list(exec_at(ctx, RPM_PENDING), "*.rpm");
    const char *items[2][APT_CHANGES_MAX + 1] = {0};
    size_t count[2] = {0};
    int code = 0;

    for (size_t i = 0; i < files.count && i < APT_CHANGES_MAX && code == 0; i++) {
        cleanup_free char *name = rpm_query(ctx, "--qf=%{NAME}.%{ARCH}", files.of[i].path);
        cleanup_free char *own = rpm_query(ctx, "--qf=%{NVRA}", files.of[i].path);
        cleanup_free char *listed = name && own ? rpm_query(ctx, "--qf=%{NVRA}", name) : NULL;
        bool again = listed && strcmp(listed, own) == 0;
        if (listed && !again && strstr(listed, own)) /* An interrupted upgrade leaves both versions listed. */
            code =
                lock_do(ctx, TOOL_RPM, (const char *[]){"", "-e", "--justdb", "--nodeps", own, NULL}, 0, err);
        items[again][count[again]++] = files.of[i].path;
    }
    for (size_t again = 0; again < 2 && code == 0; again++) {
        const char *const words[] = {again ? "reinstall" : "install", "--disablerepo=*", NO_EXCLUDES, NULL};
        cleanup_result struct spawn_result res = {0};
        code = count[again] ? run_dnf(ctx, words, items[again], &res, err) : 0;
    }
    code = code ? code : exec_sync(ctx, err);
    return code ? code : file_remove_tree(exec_at(ctx, RPM_PENDING), true, err);
}

int dnf_install(struct apt_folder *dir, struct err *err)
{
    int code = exec_sync(dir->ctx, err);

    if (code == 0 && rename(TEXTF("%s/archives", dir->dir), exec_at(dir->ctx, RPM_PENDING)))
        code = err_errno(err, errno, "cannot create " RPM_PENDING);
    code = code ? code : file_sync_folder(exec_at(dir->ctx, RPM_PENDING), err);
    return code ? code : install_pending(dir->ctx, err);
}

int dnf_resume(struct exec_ctx *ctx, struct err *err)
{
    if (!files_exists(ctx, RPM_PENDING))
        return 0;
    exec_say(ctx, "packages", -1, "an installation did not finish: resuming it");
    int code = lock_await(ctx, err);
    cleanup_free char *paths = code ? NULL : rpm_query(ctx, "--list", exec_at(ctx, RPM_PENDING "/*.rpm"));
    for (struct text_lines l = {.rest = paths}; text_next_line(&l);) {
        glob_t left = {0}; /* rpm unpacks a file as PATH;TRANSACTION, and never removes such a leftover. */
        if (glob(TEXTF("%s;????????", exec_at(ctx, l.line)), 0, NULL, &left) == 0)
            unlink(left.gl_pathv[0]);
        globfree(&left);
    }
    code = code ? code : install_pending(ctx, err);
    if (code != KPEER_EIO && code != KPEER_ESTATE && code != KPEER_ENOTFOUND)
        return code;
    /* A package that dnf rejects must not block a rollback or undo. */
    exec_say(ctx, "packages", -1, "dnf cannot finish that installation: discarding it");
    return file_remove_tree(exec_at(ctx, RPM_PENDING), true, err);
}
