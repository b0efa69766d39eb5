#include "peer/executor/host/images/standby.h"

#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/space.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/host/images/images.h"
#include "protocol/check/probe.h"

#define LACKING(ctx) FILES_STATE(ctx, IMAGES_LACKING)
#define ROOM_BYTES   ((uint64_t)2 << 30)

/* The delay leaves the CPUs and the line to the pods of a new Node, and to the hosts that join with it. */
enum { DELAY_S = 60, BUSY_DELAY_S = 240, NICENESS = 10 };

/* By the load average of the last minute. */
static bool is_busy(const struct exec_ctx *ctx)
{
    cleanup_free char *load = files_text(ctx, "/proc/loadavg");

    return load && strtod(load, NULL) >= (double)sysconf(_SC_NPROCESSORS_ONLN);
}

/* kubeadm join has written the kubelet's kubeconfig. */
static bool is_due(const struct exec_ctx *ctx)
{
    return access(LACKING(ctx), F_OK) == 0 &&
           files_age_s(ctx, KUBE_KUBELET) >= (is_busy(ctx) ? BUSY_DELAY_S : DELAY_S);
}

void standby_check(const struct exec_ctx *ctx, struct step_result *result)
{
    cleanup_free char *reason = file_text(LACKING(ctx), ERR_TEXT_BYTES);

    if (!reason)
        return;
    const char *detail =
        TEXTF("the control plane's images are not downloaded yet%s%s", reason[0] ? ": " : "", reason);
    probe_add(result, probe_finding(PROBE_STANDBY_IMAGES, FINDING_WARN, detail, NULL));
    if (is_due(ctx) && result->health.images == STEP_IMAGES_CURRENT)
        result->health.images = STEP_IMAGES_STANDBY;
}

void standby_fetch(struct exec_ctx *ctx)
{
    struct err why = {0};

    if (ctx->dry_run || !is_due(ctx))
        return;
    if (space_available(ctx->cfg->state_dir) < ROOM_BYTES) {
        images_note_lacking(ctx, "its disk has less than 2 GB free");
        return;
    }
    (void)setpriority(PRIO_PROCESS, 0, NICENESS);
    int code = images_fetch_packed(ctx, &why);
    if (code == 0)
        images_note_lacking(ctx, NULL);
    else if (!spawn_canceled())
        images_note_lacking(ctx, why.text);
}
