#include <errno.h>
#include <stdio.h>
#include <time.h>

#include "peer/base/file.h"
#include "peer/base/kubeconfigs.h"
#include "peer/executor/apps/storage/backup_store.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/checks/drift/files.h"
#include "peer/executor/host/firewall/members_only.h"
#include "peer/executor/cluster/adoption/adoption.h"
#include "peer/executor/host/kubeadm/config/custom.h"
#include "peer/executor/host/network/cni.h"
#include "peer/executor/host/node/maintenance.h"
#include "peer/executor/host/node/original.h"
#include "peer/executor/host/packages/packages.h"
#include "protocol/base/mem.h"

/* The running Node depends on what kpeer has changed on request, such as upgraded packages, so an undo must
 * not revert it. The copies of replaced files stay available. */
static int set_journal_aside(struct exec_ctx *ctx, struct err *err)
{
    const char *kept = FILES_STATE(ctx, "kept");
    const char *aside = TEXTF("%s/replaced-files-%lld", ctx->cfg->state_dir, (long long)time(NULL));

    if (journal_state(ctx->journal)->changes == 0)
        return file_remove(FILES_STATE(ctx, "journal"), err);
    exec_say(ctx, "kept", -1, "any packages, upgrades and fixes that kpeer has added to this host stay");
    int code = file_remove(FILES_STATE(ctx, "journal"), err);
    if (code == 0 && rename(kept, aside) != 0 && errno != ENOENT)
        return err_errno(err, errno, "cannot move %s", kept);
    return code;
}

static int release_host(struct exec_ctx *ctx, struct err *err)
{
    struct err packages = {0};

    if (packages_finish_interrupted(ctx, &packages) != 0)
        exec_say(ctx, "kept", -1, "warning: cannot finish an interrupted installation: %s", packages.text);
    members_only_forget(ctx);
    int code = members_only_update(ctx, json_object(), err);

    if (code)
        return code;
    if (files_exists(ctx, KUBE_WAY_RULES))
        exec_say(ctx, "kept", -1,
                 "warning: keeping " KUBE_WAY_RULES
                 ", which leads this Node to the master's present address");
    original_remove_unit(ctx);
    maintenance_forget(ctx);
    custom_forget(ctx);
    drift_forget_files(ctx);
    cni_remember(ctx, true);
    files_private_sweep(ctx);
    (void)kubeconfigs_forget(ctx->cfg->state_dir, NULL);
    return set_journal_aside(ctx, err);
}

/* The adoption's file goes last, so an interrupted release is repeated. */
int adoption_release(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                     struct err *err)
{
    struct err objects = {0};

    (void)result;
    if (ctx->dry_run || !exec_is_adopted(ctx))
        return 0;
    if (step->role == STEP_ROLE_MASTER && adoption_remove_objects(ctx, &objects) != 0) {
        if (!step->force || objects.code == KPEER_ECANCELED) {
            *err = objects;
            return objects.code;
        }
        exec_say(ctx, "kept", -1, "warning: %s", objects.text);
    }
    backup_store_leave(ctx);
    int code = release_host(ctx, err);
    return code ? code : exec_end_adoption(ctx, err);
}
