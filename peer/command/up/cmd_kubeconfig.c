#include <errno.h>
#include <grp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/account.h"
#include "peer/base/file.h"
#include "peer/base/kubeconfigs.h"
#include "peer/base/text.h"
#include "peer/command/base/command.h"
#include "peer/command/base/kubeconfig.h"
#include "protocol/base/mem.h"

#define GROUPS_MAX 256

/* The agent renews it together with the cluster's certificates. Without that it is a kubeconfig all the same.
 */
static void note_renewal(const struct call *call, uid_t uid, const char *home)
{
    char path[CONFIG_PATH_BYTES + 16];
    struct err why = {0};

    snprintf(path, sizeof path, "%s/.kube/config", home);
    if (geteuid() == 0 && kubeconfigs_add(call->cfg.state_dir, uid, path, &why))
        fprintf(stderr, "kpeer: %s will not be renewed: %s\n", path, why.text);
}

/* Whether sudo gave somebody a shell, as `sudo -i` does: what is typed there is root's, and so is kubectl. */
static bool is_root_shell(const char *command)
{
    static const char *const shells[] = {"sh", "bash", "dash", "zsh", "ksh", "fish", "su", NULL};
    char program[64];
    const char *name;

    if (!command || strstr(command, " -c") || (strchr(command, ' ') && !strstr(command, " -")))
        return false;
    snprintf(program, sizeof program, "%.*s", (int)strcspn(command, " "), command);
    name = strrchr(program, '/') ? strrchr(program, '/') + 1 : program;
    return text_is_one_of(name, shells);
}

/* A machine that was never a member needs no agent to have kubectl. A kubeconfig that is there stays. */
static int tell_from_outside(const struct call *call, struct err *err)
{
    char own[CONFIG_PATH_BYTES + 32];
    const char *home = getenv("HOME");

    snprintf(own, sizeof own, "%s/.kube/config", home ? home : "");
    if (config_has_state(&call->cfg, "agent"))
        return KPEER_ENOAGENT;
    return err_hint(
        err, access(own, F_OK) == 0
                 ? "for a machine that is not a member, on a member: `sudo kpeer kubeconfig --install`; then "
                   "here: `scp MEMBER:.kube/config kpeer.config`; then: `export KUBECONFIG=$PWD/kpeer.config`"
                 : "for a machine that is not a member, on a member: `sudo kpeer kubeconfig --install`; then "
                   "here: `mkdir -p ~/.kube && scp MEMBER:.kube/config ~/.kube/config`");
}

/* Whoever called, also through sudo: their home, and from now on their rights, so that nothing of root's can
 * be overwritten through a link in a home. */
static int become_caller(const struct call *call, char home[static CONFIG_PATH_BYTES], struct err *err)
{
    const char *sudo = getenv("SUDO_UID");
    uid_t uid = geteuid();
    gid_t groups[GROUPS_MAX];
    struct account user;
    char id[16];

    if (uid == 0 && sudo && *sudo && !is_root_shell(getenv("SUDO_COMMAND")))
        uid = (uid_t)strtoul(sudo, NULL, 10);
    snprintf(id, sizeof id, "%u", (unsigned)uid);
    if (!account_user(id, &user) || mem_copy_text(home, CONFIG_PATH_BYTES, user.home))
        return err_set(err, KPEER_ENOTFOUND, "user %s has no home directory", id);
    note_renewal(call, uid, home);
    if (uid == geteuid())
        return 0;
    if (setgroups(account_groups(&user, groups, GROUPS_MAX), groups) || setgid(user.gid) || setuid(uid))
        return err_errno(err, errno, "becoming user %s", user.name);
    return 0;
}

/* Whether the file holds exactly this text. */
static bool same_text(const char *path, const char *text)
{
    char *old = NULL;
    size_t n = strlen(text), old_bytes = 0;
    bool same =
        file_read(path, n, &old, &old_bytes, NULL) == 0 && old_bytes == n && memcmp(old, text, n) == 0;

    mem_free_secret(old, old_bytes);
    return same;
}

static int install_kubeconfig(struct call *call, const char *text, struct err *err)
{
    char home[CONFIG_PATH_BYTES], folder[CONFIG_PATH_BYTES + 16], path[CONFIG_PATH_BYTES + 32];
    char tmp[CONFIG_PATH_BYTES + 64], old[CONFIG_PATH_BYTES + 40];
    int code = become_caller(call, home, err);

    if (code)
        return code;
    snprintf(folder, sizeof folder, "%s/.kube", home);
    snprintf(path, sizeof path, "%s/config", folder);
    snprintf(tmp, sizeof tmp, "%s/config.kpeer-%ld", folder, (long)getpid());
    if (mkdir(folder, 0700) && errno != EEXIST)
        return err_errno(err, errno, "%s", folder);
    if (access(path, F_OK) == 0 && !same_text(path, text) && !command_flag(call, "force")) {
        err_set(err, KPEER_EREFUSED, "there is another kubeconfig at %s", path);
        return err_hint(err, "to replace it: `sudo kpeer kubeconfig --install --force`");
    }
    snprintf(old, sizeof old, "%s.old", path);
    code = file_put_text(tmp, text, 0600, err);
    if (!code && access(path, F_OK) == 0 && !same_text(path, text) && rename(path, old))
        code = err_errno(err, errno, "keeping the old kubeconfig as %s", old);
    if (!code && rename(tmp, path)) {
        code = err_errno(err, errno, "%s", path);
        unlink(tmp);
    }
    if (!code && writer_is_data(&call->out))
        return writer_value_new(&call->out, json_pack("{s:s}", "installed", path), err);
    if (!code)
        fprintf(call->out.to, "kubeconfig written to %s\nnext:\n  kubectl get nodes -o wide\n", path);
    return code;
}

int cmd_kubeconfig(struct call *call, struct err *err)
{
    json_auto_t *answer = NULL;
    int code = kubeconfig_fetch(call, &answer, err);
    json_auto_t *outside = json_copy(answer);
    bool differs = false;

    if (code == KPEER_ENOAGENT)
        return tell_from_outside(call, err);
    if (code)
        return code;
    if (kubeconfig_adapt_for_outside(call, outside, &differs, err))
        return err->code;
    if (command_flag(call, "install")) { /* on this host, the endpoint survives each change of the master */
        if (differs)
            fputs("This kubeconfig works only on the cluster's hosts. To print one for another machine: sudo "
                  "kpeer kubeconfig\n",
                  stderr);
        return install_kubeconfig(call, jpath_text(answer, "kubeconfig"), err);
    }
    if (writer_is_data(&call->out))
        return writer_value(&call->out, outside, err);
    if (fputs(jpath_text(outside, "kubeconfig"), call->out.to) == EOF || fflush(call->out.to))
        return err_set(err, KPEER_EIO, "writing the output failed");
    return 0;
}
