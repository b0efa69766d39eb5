#include <string.h>
#include <unistd.h>

#include "peer/base/text.h"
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

static int confirm_eviction(const struct call *call, const char *who, bool keeps_key, struct err *err)
{
    json_auto_t *members = NULL;
    json_auto_t *losses = json_array();
    int code = command_ask(call, "members", NULL, ANSWER_MS, &members, err);

    if (code)
        return code;
    json_each (member, json_object_get(members, "members"))
        if (is_candidate(members, member, who, keeps_key))
            losses_of_eviction(call, members, member, losses);
    return losses_confirm(call, losses, TEXTF("Evict %s?", who), err);
}

int cmd_evict(struct call *call, struct err *err)
{
    const char *who = call->args[0];
    bool keeps_key = command_flag(call, "keep-key") != NULL;

    /* The agent refuses any other user. */
    if (geteuid() == 0 && confirm_eviction(call, who, keeps_key, err))
        return err->code;
    return rotation_ask(call, "evict", json_pack("{s:s, s:b}", "member", who, "keep_key", keeps_key), err);
}
