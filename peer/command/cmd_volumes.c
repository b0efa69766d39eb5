/* `kpeer volumes`. `give` and `remove` change this host's record, and the master then updates the API. */
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/base/volumes.h"
#include "peer/command/command.h"
#include "peer/command/volumes_list.h"
#include "peer/command/volumes_move.h"
#include "peer/command/volumes_restore.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"
#include "protocol/wire/migration.h"

#define PREFIX        "local-"
#define MOUNTINFO_MAX ((size_t)16 * 1024 * 1024)

static int check_claim(const char *claim, struct err *err)
{
    if (migration_is_claim(claim))
        return 0;
    err_set(err, KPEER_EINVAL, "invalid claim \"%.100s\"", claim);
    return err_hint(err, "write it as NAMESPACE/NAME, such as default/data");
}

/* Opens the store for a volume that no claim and no pod uses. Close the store also after a failure. */
static int open_unbound(struct volume_store *store, const char *id, struct err *err)
{
    cleanup_free char *mounts = NULL;
    size_t n = 0;
    int code = volumes_open(store, VOLUMES_DIR, err);
    if (code == KPEER_ENOTFOUND || (!code && !volume_find(&store->directories, id))) {
        err_set(err, KPEER_ENOTFOUND, "this host has no volume " PREFIX "%s", id);
        return err_hint(err, "run this on the host that has it; to find that host: `sudo kpeer volumes`");
    }
    if (!code)
        code = file_read("/proc/self/mountinfo", MOUNTINFO_MAX, &mounts, &n, err);
    if (code)
        return code;
    const struct volume *record = volume_find(&store->records, id);
    if (record && (record->flags & VOLUME_BOUND)) {
        err_set(err, KPEER_EREFUSED, PREFIX "%s is bound to the claim %s", id, record->claim);
        return err_hint(err, "delete that claim first; to keep its data, set the volume's reclaim policy to "
                             "Retain before");
    }
    if (volumes_is_mounted(mounts, id)) {
        err_set(err, KPEER_EREFUSED, PREFIX "%s is still mounted", id);
        return err_hint(err, "stop the pod that uses it; to find that pod: `findmnt | grep %s`", id);
    }
    if (!record && volumes_is_empty(store, id))
        return err_set(err, KPEER_EREFUSED, PREFIX "%s is unused and holds no data", id);
    return 0;
}

/* Without an agent, the master learns of the change when this host joins. */
static void notify_master(const struct call *call)
{
    json_auto_t *report = NULL;
    struct err ignored = {0};
    (void)volumes_ask(call, true, &report, &ignored);
}

/* The new name cuts every tie to the old PersistentVolume, also in backups. */
static int give_volume(struct call *call, const char *id, const char *claim, struct err *err)
{
    struct volume_store store = {.fd = -1};
    struct volume record = {.flags = VOLUME_RETAIN};
    mem_clip_text(record.claim, sizeof record.claim, claim);
    int code = open_unbound(&store, id, err);
    if (!code)
        code = volumes_move(&store, id, &record, err);
    volumes_close(&store);
    if (code)
        return code;
    notify_master(call);
    if (writer_is_data(&call->out))
        return writer_value_new(&call->out,
                                json_pack("{s:s+,s:s}", "name", PREFIX, record.id, "claim", claim), err);
    fprintf(call->out.to,
            "The data is now in " PREFIX
            "%s, reserved for %s.\nApply that claim when `kubectl get pv` shows the "
            "volume. If the claim already has another volume, delete the claim first.\n",
            record.id, claim);
    return 0;
}

static int confirm_removal(const struct call *call, const char *id, struct err *err)
{
    struct volume_store store = {.fd = -1};
    int code = open_unbound(&store, id, err);
    volumes_close(&store); /* the agent must not wait for the user */
    if (code)
        return code;
    return command_confirm(call, TEXTF("Permanently delete " VOLUMES_DIR "/%s and all data in it?", id),
                           "nothing was deleted", TEXTF("`sudo kpeer volumes remove --yes " PREFIX "%s`", id),
                           err);
}

static int remove_volume(struct call *call, const char *id, struct err *err)
{
    struct volume_store store = {.fd = -1};
    char path[PATH_MAX];
    int code = confirm_removal(call, id, err);
    if (!code)
        code = open_unbound(&store, id, err);
    if (!code) {
        volumes_path(&store, id, path);
        code = file_remove_tree(path, true, err);
    }
    if (!code) {
        volume_drop(&store.records, id);
        code = volumes_save(&store, err);
    }
    volumes_close(&store);
    if (code)
        return code;
    notify_master(call);
    if (writer_is_data(&call->out))
        return writer_value_new(&call->out, json_pack("{s:s+}", "removed", PREFIX, id), err);
    fprintf(call->out.to, "Deleted " PREFIX "%s and its data.\n", id);
    return 0;
}

static int restore_volumes(struct call *call, struct err *err)
{
    int many = !!command_flag(call, "missing") + !!command_flag(call, "all");
    const char *first = call->arg_count > 1 ? call->args[1] : "";
    const char *claim = TEXTF("%s%s", strchr(first, '/') ? "" : "default/", first);

    if (many ? many > 1 || first[0] : !first[0]) {
        err_set(err, KPEER_EINVAL, "volumes restore needs either a claim, --missing or --all");
        return err_hint(err, "`sudo kpeer volumes restore NAMESPACE/CLAIM`");
    }
    if (!many && check_claim(claim, err))
        return err->code;
    return volumes_restore(call, many ? NULL : claim, call->arg_count > 2 ? call->args[2] : "", err);
}

int cmd_volumes(struct call *call, struct err *err)
{
    if (call->arg_count > 0 && strcmp(call->args[0], "restore") == 0)
        return restore_volumes(call, err);
    if (command_flag(call, "from") || command_flag(call, "only") || command_flag(call, "missing") ||
        command_flag(call, "all"))
        return err_set(err, KPEER_EINVAL,
                       "--from, --only, --missing and --all are only for: kpeer volumes restore");
    if (call->arg_count == 3 && strcmp(call->args[0], "move") == 0) {
        const char *claim = TEXTF("%s%s", strchr(call->args[1], '/') ? "" : "default/", call->args[1]);
        return check_claim(claim, err) ? err->code : volumes_move_claim(call, claim, call->args[2], err);
    }
    if (command_flag(call, "dry-run") || command_flag(call, "force"))
        return err_set(err, KPEER_EINVAL,
                       "--dry-run and --force are only for: kpeer volumes move, and kpeer volumes restore");
    if (call->arg_count == 0)
        return volumes_list(call, err);
    bool gives = strcmp(call->args[0], "give") == 0 && call->arg_count == 3;
    if (!gives && (strcmp(call->args[0], "remove") != 0 || call->arg_count != 2)) {
        err_set(err, KPEER_EINVAL, "volumes: invalid arguments");
        return err_hint(err, "`sudo kpeer volumes`, `sudo kpeer volumes move NAMESPACE/CLAIM HOST`, "
                             "`sudo kpeer volumes give VOLUME NAMESPACE/CLAIM`, or "
                             "`sudo kpeer volumes remove VOLUME`");
    }
    const char *name = call->args[1];
    const char *id = strncmp(name, PREFIX, strlen(PREFIX)) == 0 ? name + strlen(PREFIX) : name;
    if (!apps_is_volume(id)) {
        err_set(err, KPEER_EINVAL, "invalid volume name \"%.100s\"", name);
        return err_hint(err, "to list the names: `sudo kpeer volumes`");
    }
    int code = gives ? check_claim(call->args[2], err) : 0;
    if (!code && geteuid() != 0) {
        err_set(err, KPEER_EREFUSED, "only root can change volumes");
        return err_hint(err, HINT_AS_ROOT);
    }
    if (code)
        return code;
    return gives ? give_volume(call, id, call->args[2], err) : remove_volume(call, id, err);
}
