#include "peer/command/manage/losses.h"

#include <unistd.h>

#include "peer/base/backup_name.h"
#include "peer/command/backup/backup_repository.h"
#include "peer/command/backup/volumes_list.h"
#include "peer/command/base/newest_backup.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define ANSWER_MS     5000
#define ETCD_MANIFEST "/etc/kubernetes/manifests/etcd.yaml"

static void add_loss(json_t *losses, const char *text)
{
    json_array_append_new(losses, json_string(text));
}

/* ---- the backup's key ---- */

/* The other holders count only if they are up: a failed one may never return. */
static bool is_share_needed(const struct newest_backup *backup, const json_t *members, const json_t *member)
{
    if (!newest_backup_is_shared_with(backup, member))
        return false;
    if (newest_backup_count_shares(backup, members, false) < backup->shares.needed)
        return false; /* too few shares are left even with this one */
    size_t others = newest_backup_count_shares(backup, members, true);
    if (!jpath_is(member, "state", "failed"))
        others--;
    return others < backup->shares.needed;
}

static bool is_master_up(const json_t *members)
{
    const json_t *master =
        jpath_find(json_object_get(members, "members"), "id", jpath_text(members, "cluster.founder"));

    return jpath_is(master, "state", "alive");
}

static void add_share(const struct call *call, const json_t *members, const json_t *member, json_t *losses)
{
    struct newest_backup backup;

    if (!newest_backup_read(call, members, &backup) || !is_share_needed(&backup, members, member))
        return;
    const char *what = TEXTF("%s's share of the key of the cluster's last backup (%s)",
                             jpath_text(member, "name"), BACKUP_NAME(backup.made_s));
    if (is_master_up(members))
        add_loss(losses, TEXTF("%s: the other workers cannot restore a lost master from that backup", what));
    else
        add_loss(losses, TEXTF("%s: the master is gone, and the other hosts cannot restore it without this "
                               "share. To restore it first: sudo kpeer restore",
                               what));
}

/* ---- a reset ---- */

/* The files stay on the disk, but only the master's CA key or the workers' shares decrypt them. The built-in
 * repository has no backup of the cluster. */
static void add_backups(const struct call *call, const json_t *status, const json_t *members, json_t *losses)
{
    const json_t *self = jpath_find(json_object_get(members, "members"), "id", jpath_text(status, "id"));
    struct newest_backup backup;

    if (!newest_backup_read(call, members, &backup))
        return;
    const char *made = BACKUP_NAME(backup.made_s);
    size_t others =
        newest_backup_count_shares(&backup, members, false) - newest_backup_is_shared_with(&backup, self);
    bool has_no_copy = *jpath_text(status, "backup.made") && jpath_number(status, "backup.copies") == 0;
    if (others >= backup.shares.needed && !has_no_copy)
        add_loss(losses, TEXTF("all changes since the backup of %s, if you then run sudo kpeer restore on a "
                               "worker",
                               made));
    else if (*jpath_text(status, "repository.made") &&
             !json_is_object(jpath_at(status, "repository.builtin")))
        add_loss(losses, TEXTF("the backups on this host. The repository keeps its backup of %s, which you "
                               "can restore only with the repository's password",
                               jpath_text(status, "repository.made")));
    else
        add_loss(losses, TEXTF("the cluster's last backups (the newest is of %s): no other host can restore "
                               "them. To save one first: sudo kpeer backup FILE",
                               made));
}

static void add_master(const struct call *call, const json_t *status, const json_t *members, json_t *losses)
{
    json_int_t count = jpath_number(status, "masters.count");
    json_int_t alive = jpath_number(status, "masters.alive");

    if (count <= 1) {
        add_loss(losses, "the cluster with all its Kubernetes objects: this host is the only master");
        add_backups(call, status, members, losses);
    } else if (2 * (alive - 1) <= count - 1) {
        add_loss(losses,
                 TEXTF("the cluster's API: only %lld of the other %lld masters are up, and etcd needs "
                       "a majority",
                       (long long)alive - 1, (long long)count - 1));
    }
}

/* Only this host's files show what it is. */
static void add_unknown(const struct call *call, json_t *losses)
{
    if (access(ETCD_MANIFEST, F_OK) == 0)
        add_loss(losses, "this master's etcd data and backups: if it is the only master, that is the cluster "
                         "with all its Kubernetes objects");
    else if (config_has_state(&call->cfg, "backups"))
        add_loss(losses, "this host's share of the backups' key: without an agent, it is not known whether "
                         "the other hosts need it to restore the master");
}

void losses_of_reset(const struct call *call, const json_t *status, json_t *losses)
{
    json_auto_t *members = NULL;
    struct err ignored = {0};

    /* The cluster no longer depends on such a host. */
    if (jpath_is(status, "facts.error", "evicted") || jpath_is(status, "facts.error", "replaced"))
        return;
    if (jpath_is(status, "facts.error", "former")) {
        add_unknown(call, losses);
        return;
    }
    if (!config_has_state(&call->cfg, "agent/cluster"))
        return;
    if (!status || command_ask(call, "members", NULL, ANSWER_MS, &members, &ignored)) {
        add_unknown(call, losses);
        return;
    }
    if (jpath_is(status, "role", "master")) {
        add_master(call, status, members, losses);
        return;
    }
    add_share(call, members, jpath_find(json_object_get(members, "members"), "id", jpath_text(status, "id")),
              losses);
}

/* ---- an eviction ---- */

static void add_claims(const struct call *call, const char *host, json_t *losses)
{
    json_auto_t *report = NULL;
    struct err ignored = {0};

    (void)volumes_ask(call, false, &report, &ignored);
    const json_t *bindings = json_object_get(report, "bindings");
    if (!json_is_array(bindings)) {
        add_loss(losses, TEXTF("the data of any claims on %s: they are not known, because the Kubernetes API "
                               "could not be asked",
                               host));
        return;
    }
    json_auto_t *repository = backup_repository_status(call);
    json_each (binding, bindings) {
        if (!jpath_is(binding, "host", host))
            continue;
        const char *claim = jpath_text(binding, "claim");
        const json_t *backup = jpath_find(json_object_get(repository, "claims"), "claim", claim);
        const char *advice =
            command_flag(call, "restore")
                ? ""
                : TEXTF(". To restore it afterwards: sudo kpeer volumes restore %s", HINT_WORD(claim));
        if (*jpath_text(backup, "made"))
            add_loss(losses, TEXTF("the data of claim %s on %s since its last backup (%s)%s", claim, host,
                                   backup_repository_age((char[64]){0}, backup), advice));
        else
            add_loss(losses, TEXTF("the data of claim %s on %s, which has no known backup", claim, host));
    }
}

void losses_of_eviction(const struct call *call, const json_t *members, const json_t *member, json_t *losses)
{
    /* A host that has not joined has no data, even if it has the name of a Node. */
    if (!jpath_is(member, "cluster", jpath_text(members, "cluster.id")))
        return;
    add_claims(call, jpath_text(member, "name"), losses);
    add_share(call, members, member, losses);
}

/* ---- the question ---- */

void losses_print(const json_t *losses)
{
    char safe[ERR_TEXT_BYTES];

    if (json_array_size(losses) > 0)
        fputs("This command loses:\n", stderr);
    json_each (loss, losses) {
        writer_safe(safe, sizeof safe, json_string_value(loss));
        fprintf(stderr, "  - %s\n", safe);
    }
}

int losses_confirm(const struct call *call, const json_t *losses, const char *question, struct err *err)
{
    losses_print(losses);
    /* A script that hides standard error must not wait for an answer to a question that no user sees. */
    if (json_array_size(losses) == 0 || !isatty(STDIN_FILENO) || !isatty(STDERR_FILENO))
        return 0;
    return command_confirm(call, question, "nothing was changed", "add --yes", err);
}
