#include <string.h>
#include <unistd.h>

#include "peer/base/text.h"
#include "peer/command/backup/backup_repository.h"
#include "peer/command/backup/restore_lost.h"
#include "peer/command/base/command.h"
#include "peer/command/manage/losses.h"
#include "peer/command/manage/rotation.h"

#define ANSWER_MS       5000
#define SHORT_ID_DIGITS 8 /* the shortest start of an id that names a member */

/* Whether the agent could take `who` for this member, and evict it. */
static bool is_candidate(const json_t *members, const json_t *member, const char *who, bool keeps_key)
{
    bool is_up = jpath_is(member, "state", "alive") || jpath_is(member, "state", "suspect");

    if (jpath_flag(member, "self") || jpath_is(member, "id", jpath_text(members, "cluster.founder")))
        return false;
    if (keeps_key && is_up)
        return false;
    if (jpath_is(member, "name", who))
        return true;
    return strlen(who) >= SHORT_ID_DIGITS && text_after(jpath_text(member, "id"), who);
}

static bool is_evicted(const json_t *member)
{
    return jpath_is(member, "state", "left") && jpath_is(member, "note", "evicted");
}

/* The first member that `who` can mean, and that is not evicted yet if there is such a one. NULL: none. */
static const json_t *find_candidate(const json_t *members, const char *who, bool keeps_key)
{
    const json_t *found = NULL;

    json_each (member, json_object_get(members, "members"))
        if (is_candidate(members, member, who, keeps_key) && (!found || is_evicted(found)))
            found = member;
    return found;
}

static int confirm_eviction(const struct call *call, const json_t *members, bool keeps_key, struct err *err)
{
    const char *who = call->args[0];
    json_auto_t *losses = json_array();

    json_each (member, json_object_get(members, "members"))
        if (is_candidate(members, member, who, keeps_key))
            losses_of_eviction(call, members, member, losses);
    return losses_confirm(
        call, losses,
        TEXTF("Evict %s%s?", who, command_flag(call, "restore") ? ", and restore its claims" : ""), err);
}

static json_t *describe_eviction(const struct call *call)
{
    return json_pack("{s:s, s:b}", "member", call->args[0], "keep_key",
                     command_flag(call, "keep-key") != NULL);
}

/* Before the eviction: only the hosts that have the built-in repository can read it. */
static int check_backups_are_here(const struct call *call, const json_t *members, struct err *err)
{
    json_auto_t *repository = backup_repository_status(call);
    const json_t *hosts = jpath_at(repository, "builtin.hosts");
    const char *master = jpath_text(members, "cluster.founder_name");

    json_each (member, json_object_get(members, "members")) {
        const char *name = jpath_text(member, "name");

        if (!jpath_flag(member, "self") || !hosts || strcmp(name, master) == 0 || jpath_contains(hosts, name))
            continue;
        err_set(err, KPEER_EREFUSED, "this host has no copy of the backups of volumes; nothing was changed");
        return err_hint(err, "run this command on %.64s", master);
    }
    return 0;
}

/* When the command is repeated, the host is evicted already. With --keep-key it is then no longer listed. */
static int evict_and_restore(struct call *call, const json_t *members, bool keeps_key, struct err *err)
{
    const json_t *member = find_candidate(members, call->args[0], keeps_key);
    const char *name = member ? jpath_text(member, "name") : call->args[0];
    json_auto_t *hosts = json_pack("{s:b}", name, true);
    json_auto_t *answer = NULL;
    bool is_data = writer_is_data(&call->out);

    if (check_backups_are_here(call, members, err))
        return err->code;
    if (is_evicted(member))
        answer = json_pack("{s:s+}", "message", name, " is evicted already");
    else if (confirm_eviction(call, members, keeps_key, err) ||
             command_ask(call, "evict", describe_eviction(call), ROTATION_ANSWER_MS, &answer, err))
        return err->code;
    if (!is_data && command_tell(call, answer, err))
        return err->code;
    fflush(call->out.to);
    int code = restore_lost_after_eviction(call, hosts, answer, err);
    if (is_data && command_tell(call, answer, err))
        return err->code;
    return code;
}

int cmd_evict(struct call *call, struct err *err)
{
    bool keeps_key = command_flag(call, "keep-key") != NULL;
    json_auto_t *members = NULL;

    if (geteuid() != 0) /* the agent refuses any other user */
        return rotation_ask(call, "evict", describe_eviction(call), err);
    if (command_ask(call, "members", NULL, ANSWER_MS, &members, err))
        return err->code;
    if (command_flag(call, "restore"))
        return evict_and_restore(call, members, keeps_key, err);
    if (confirm_eviction(call, members, keeps_key, err))
        return err->code;
    return rotation_ask(call, "evict", describe_eviction(call), err);
}
