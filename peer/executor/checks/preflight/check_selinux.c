/* SELinux becomes permissive before a host joins, as in "Installing kubeadm". A Node keeps its mode. */
#include <stdio.h>
#include <string.h>

#include "peer/executor/base/files.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/base/system/mend.h"
#include "peer/executor/checks/preflight/check.h"
#include "protocol/base/mem.h"

#define ENFORCE "/sys/fs/selinux/enforce"
#define CONFIG  "/etc/selinux/config"
#define LINE    "SELINUX=enforcing"

static const char *find_enforcing(const char *config)
{
    const char *at = config;
    while (at && (at = strcasestr(at, LINE)) && at != config && at[-1] != '\n')
        at++;
    return at;
}

static void look_selinux(struct check_run *s)
{
    cleanup_free char *mode = files_text(s->ctx, ENFORCE), *config = files_text(s->ctx, CONFIG);
    bool keeps = s->ctx->cfg->keep_selinux || s->member || files_exists(s->ctx, KUBE_KUBELET);
    if (mode && !keeps && (mode[0] == '1' || find_enforcing(config)))
        check_tell(s, FINDING_WARN,
                   CHECK_FIX " sets it to permissive, unless kpeer.yaml has keep_selinux: true",
                   "SELinux is enforcing%s", mode[0] == '1' ? "" : " after a reboot");
    else if (mode)
        check_tell(s, FINDING_GREEN, "", "SELinux is %s", mode[0] == '1' ? "enforcing" : "permissive");
}

static int fix_selinux(struct check_run *s, struct err *err)
{
    cleanup_free char *config = files_text(s->ctx, CONFIG), *text = NULL;
    const char *line = find_enforcing(config);
    int code = mend_sysctl(s->ctx, ENFORCE, "0", err);
    if (code || !line)
        return code;
    if (asprintf(&text, "%.*sSELINUX=permissive%s", (int)(line - config), config, line + strlen(LINE)) < 0)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    return mend_file(s->ctx, CONFIG, text, strlen(text), 0644, err);
}

const struct check check_selinux = {
    .name = "selinux",
    .why = "it can deny pods access to the host's files",
    .mend = "set SELinux to permissive, which turns off its protection until kpeer leave",
    .weakens_host = true,
    .look = look_selinux,
    .fix = fix_selinux,
};
