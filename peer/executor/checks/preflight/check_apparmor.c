/*
 * Two faults of containerd's default AppArmor profile.
 *
 * It denies signals between the processes of a pod (containerd/containerd#12886). With the sysctl below, a
 * process without CAP_MAC_OVERRIDE that changes its profile gets the label PROFILE//&unconfined (Linux,
 * security/apparmor/domain.c). `runc exec` is such a process, and the profile allows signals only to PROFILE.
 * The sysctl hardens the host, so kpeer does not change it.
 *
 * From Linux 6.17 on, it denies Unix sockets (containerd/containerd#12726).
 */
#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/checks/preflight/check.h"
#include "protocol/base/mem.h"
#include "protocol/base/wanted.h"

#define SYSCTL "apparmor_restrict_unprivileged_unconfined"

#define RELEASE_BYTES 80

/* The first release of each branch that has the fix, from containerd's tags. Newer branches have it too. */
static const struct version signal_fixes[] = {{2, 0, 15}, {2, 3, 8}, {2, 4, 3}};
static const struct version socket_fixes[] = {{1, 7, 31}, {2, 0, 9}, {2, 1, 7}, {2, 2, 2}};
static const struct version socket_kernel = {6, 17, 0};

/* NOLINTBEGIN(cert-err34-c): a number that is out of range gives a wrong warning at worst */
static bool read_version(const char *text, struct version *out)
{
    return text && sscanf(text, "%u.%u.%u", &out->major, &out->minor, &out->patch) == 3;
}
/* NOLINTEND(cert-err34-c) */

static bool is_fixed(const struct version *v, const struct version *fixes, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (v->major == fixes[i].major && v->minor == fixes[i].minor)
            return v->patch >= fixes[i].patch;
    return version_compare(v, &fixes[count - 1]) > 0;
}

static bool mediates_sockets(const struct exec_ctx *ctx)
{
    char release[RELEASE_BYTES];
    struct version kernel;

    return files_line(ctx, "/proc/sys/kernel/osrelease", release, sizeof release) &&
           read_version(release, &kernel) && version_compare(&kernel, &socket_kernel) >= 0;
}

static bool has_value(const struct exec_ctx *ctx, const char *path, const char *wanted)
{
    char value[8];

    return files_line(ctx, path, value, sizeof value) && strcmp(value, wanted) == 0;
}

static void look_apparmor(struct check_run *s)
{
    struct version containerd;
    const bool is_containerd = read_version(text_after(s->facts->runtime, "containerd "), &containerd);

    if (!has_value(s->ctx, "/sys/module/apparmor/parameters/enabled", "Y"))
        return;
    if (is_containerd && !is_fixed(&containerd, socket_fixes, COUNT_OF(socket_fixes)) &&
        mediates_sockets(s->ctx)) {
        check_tell(s, FINDING_WARN, "if it does, install containerd 2.3 or later: see upgrading.md",
                   "with %s and this kernel, AppArmor may deny Unix sockets in pods", s->facts->runtime);
        return;
    }
    if (is_containerd && is_fixed(&containerd, signal_fixes, COUNT_OF(signal_fixes)))
        return;
    if (has_value(s->ctx, "/proc/sys/kernel/" SYSCTL, "1"))
        check_tell(s, FINDING_WARN,
                   "if they do, turn off this hardening: `echo kernel." SYSCTL
                   "=0 | sudo tee /etc/sysctl.d/99-pod-signals.conf`, "
                   "then: `sudo sysctl -p /etc/sysctl.d/99-pod-signals.conf`",
                   "AppArmor may deny signals between the processes of a pod");
}

const struct check check_apparmor = {
    .name = "apparmor",
    .why = "programs in pods can crash or hang",
    .look = look_apparmor,
};
