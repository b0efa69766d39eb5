/* `kpeer volumes`. `give` and `remove` change this host's record, and the master then updates the API. */
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/mounts.h"
#include "peer/base/text.h"
#include "peer/base/volumes.h"
#include "peer/command/backup/volumes_list.h"
#include "peer/command/backup/volumes_move.h"
#include "peer/command/backup/volumes_restore.h"
#include "peer/command/base/command.h"
#include "peer/command/base/operate.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"
#include "protocol/wire/migration.h"

#define PREFIX        "local-"
#define KUBELET_CONF  "/etc/kubernetes/kubelet.conf"
#define STATUS_MS     5000
#define MOUNTINFO_MAX ((size_t)16 * 1024 * 1024)

static int check_claim(const char *claim, struct err *err)
{
    if (migration_is_claim(claim))
        return 0;
    err_set(err, KPEER_EINVAL, "invalid claim \"%.100s\"", claim);
    return err_hint(err, "write it as NAMESPACE/NAME, such as default/data");
}

/* The volume that the first argument names; NULL after an error. */
static const char *read_volume(const struct call *call, struct err *err)
{
    const char *name = call->args[1], *id = text_after(name, PREFIX) ? name + strlen(PREFIX) : name;
    if (!apps_is_volume(id)) {
        err_set(err, KPEER_EINVAL, "invalid volume name \"%.100s\"", name);
        err_hint(err, "to list the names: `sudo kpeer volumes`");
        return NULL;
    }
    return operate_need_root(call, err) ? NULL : id;
}

static int refuse_live(const char *id, const char *claim, struct err *err)
{
    err_set(err, KPEER_EREFUSED, PREFIX "%s is bound to the claim %s", id, claim);
    return err_hint(err, "to see which volumes no claim uses: `sudo kpeer volumes`");
}

static int refuse_moving(const char *id, struct err *err)
{
    err_set(err, KPEER_EREFUSED, PREFIX "%s is part of a move or restore that has not finished", id);
    return err_hint(err, "to see what it waits for: `sudo kpeer status`");
}

enum binding { BINDING_UNKNOWN, BINDING_NONE, BINDING_ELSEWHERE };

/* The PersistentVolume decides whether the copy on this host is live, whatever the host's record says. */
static int check_binding(const struct call *call, const char *id, enum binding *out, struct err *err)
{
    json_auto_t *report = NULL;
    json_auto_t *status = NULL;
    *out = BINDING_UNKNOWN;
    if (volumes_ask(call, false, &report, err) || command_ask(call, "status", NULL, STATUS_MS, &status, err))
        return err->code == KPEER_ENOAGENT ? 0 : err->code;
    const json_t *bindings = json_object_get(report, "bindings");
    const json_t *binding = jpath_find(bindings, "name", TEXTF(PREFIX "%s", id));
    if (binding && jpath_is(binding, "host", jpath_text(status, "name")))
        return refuse_live(id, jpath_text(binding, "claim"), err);
    if (json_is_array(bindings))
        *out = binding ? BINDING_ELSEWHERE : BINDING_NONE;
    return 0;
}

/* Opens the store for a volume that no claim and no pod uses. Close the store also after a failure. */
static int open_unbound(const struct call *call, struct volume_store *store, const char *id, struct err *err)
{
    cleanup_free char *mounts = NULL;
    *store = (struct volume_store){.fd = -1};
    enum binding binding = BINDING_UNKNOWN;
    bool force = command_flag(call, "force");
    if (mounts_check_path("", VOLUMES_DIR, err) != 0 || check_binding(call, id, &binding, err) != 0)
        return err->code;
    int code = volumes_open(store, VOLUMES_DIR, err);
    if (code == KPEER_ENOTFOUND || (!code && !volume_find(&store->directories, id))) {
        err_set(err, KPEER_ENOTFOUND, "this host has no volume " PREFIX "%s", id);
        return err_hint(err, "run this on the host that has it; to find that host: `sudo kpeer volumes`");
    }
    if (!code)
        code = file_read("/proc/self/mountinfo", MOUNTINFO_MAX, &mounts, NULL, err);
    if (code)
        return code;
    const struct volume *record = volume_find(&store->records, id);
    if (volumes_is_moving(store, id) && !force)
        return refuse_moving(id, err);
    if (record && (record->flags & VOLUME_BOUND) && binding != BINDING_ELSEWHERE)
        return refuse_live(id, record->claim, err);
    if (volumes_is_mounted(mounts, id)) {
        err_set(err, KPEER_EREFUSED, PREFIX "%s is still mounted", id);
        return err_hint(err, "stop the pod that uses it; to find that pod: `findmnt | grep %s`",
                        HINT_WORD(id));
    }
    if (!record && volumes_is_empty(store, id))
        return err_set(err, KPEER_EREFUSED, PREFIX "%s is unused and holds no data", id);
    bool has_node = access(KUBELET_CONF, F_OK) == 0;
    if (binding == BINDING_UNKNOWN && has_node && !force && !(record && record->deleted_s)) {
        err_set(err, KPEER_EREFUSED, "cannot ask the Kubernetes API whether a claim uses " PREFIX "%s", id);
        return err_hint(
            err, "to see why: `sudo kpeer why`; if you are sure that no claim needs the data, add --force");
    }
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
static int give_volume(struct call *call, struct err *err)
{
    const char *claim = call->args[2], *id = check_claim(claim, err) ? NULL : read_volume(call, err);
    if (!id)
        return err->code;
    struct volume_store store = {.fd = -1};
    struct volume record = {.flags = VOLUME_RETAIN};
    mem_clip_text(record.claim, sizeof record.claim, claim);
    int code = open_unbound(call, &store, id, err);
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
            "volume.\n",
            record.id, claim);
    fprintf(call->out.to, VOLUMES_CLAIM_EXISTS, HINT_WORD(claim), HINT_WORD(TEXTF(PREFIX "%s", record.id)));
    return 0;
}

static int confirm_removal(const struct call *call, const char *id, struct err *err)
{
    struct volume_store store = {.fd = -1};
    if (command_flag(call, "yes"))
        return 0;
    int code = open_unbound(call, &store, id, err);
    volumes_close(&store); /* the agent must not wait for the user */
    if (code)
        return code;
    return command_confirm(call, TEXTF("Permanently delete " VOLUMES_DIR "/%s and all data in it?", id),
                           "nothing was deleted",
                           TEXTF("`sudo kpeer volumes remove --yes " PREFIX "%s`", HINT_WORD(id)), err);
}

static int remove_volume(struct call *call, struct err *err)
{
    const char *id = read_volume(call, err);
    struct volume_store store = {.fd = -1};
    char path[PATH_MAX];
    int code = id ? confirm_removal(call, id, err) : err->code;
    if (!code)
        code = open_unbound(call, &store, id, err);
    if (!code)
        code = volumes_discard(&store, id, path, err);
    if (!code)
        code = file_remove_tree(path, true, err);
    if (!code)
        code = volumes_save(&store, err);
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

static int move_volume(struct call *call, struct err *err)
{
    const char *claim = TEXTF("%s%s", strchr(call->args[1], '/') ? "" : "default/", call->args[1]);
    return check_claim(claim, err) ? err->code : volumes_move_claim(call, claim, call->args[2], err);
}

#define FORCE "even if a pod is lost or cannot run there, a budget forbids it, or the disk gets nearly full"
#define FLAG_UNASKED                                                                                         \
    {                                                                                                        \
        "force", NULL, "even if it is part of a move, or the Kubernetes API does not answer"                 \
    }

const struct command cmd_volumes[] = {
    {.name = "volumes give",
     .summary = "on the volume's host: reserve unclaimed data for a claim",
     .run = give_volume,
     .args = "VOLUME NAMESPACE/CLAIM",
     .min_args = 2,
     .max_args = 2,
     .flags = FLAGS(FLAG_UNASKED),
     .example = "  sudo kpeer volumes give local-0123456789ab shop/data-db-0"},
    {.name = "volumes move",
     .summary = "move a claim's data and pods to another host",
     .run = move_volume,
     .args = "NAMESPACE/CLAIM HOST",
     .min_args = 2,
     .max_args = 2,
     .flags = FLAGS({"dry-run", NULL, "only run the checks"}, {"force", NULL, FORCE}, FLAG_YES),
     .example = "  sudo kpeer volumes move shop/data-db-0 node3"},
    {.name = "volumes remove",
     .summary = "on the volume's host: delete unclaimed data",
     .run = remove_volume,
     .args = "VOLUME",
     .min_args = 1,
     .max_args = 1,
     .flags = FLAGS(FLAG_UNASKED, FLAG_YES),
     .example = "  sudo kpeer volumes remove local-0123456789ab"},
    {.name = "volumes restore",
     .summary = "get a claim's data back, from its host or from the backup repository",
     .run = restore_volumes,
     .args = "NAMESPACE/CLAIM [HOST]",
     .max_args = 2,
     .flags =
         FLAGS({"dry-run", NULL, "only run the checks"},
               {"force", NULL, FORCE "; skips the check that all claims have space"},
               {"from", "BACKUP", "a backup's time or its start, or a volume's name (default: the newest)"},
               {"only", NULL, "not the other claims of the same pod"},
               {"missing", NULL, "every claim whose data is lost"}, {"all", NULL, "every claim"}, FLAG_YES),
     .example = "  sudo kpeer volumes restore shop/data-db-0\n  sudo kpeer volumes restore --missing"},
    {0},
};
