#include "peer/command/up/up_key.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "discovery/listen.h"
#include "discovery/pin.h"
#include "discovery/places.h"
#include "peer/command/base/folders.h"
#include "peer/command/base/remote.h"
#include "peer/command/base/sources.h"
#include "peer/command/up/up_code.h"
#include "peer/config/invited.h"
#include "peer/config/keyfile.h"
#include "peer/config/keysource.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define LISTEN_MS 3000

/* Adds --interface to the call, unless it has no room for another flag. */
static void add_interface(struct call *call, struct progress *p, const char *name)
{
    static char value[STEP_INTERFACE_BYTES]; /* The setting points to this copy. */

    if (call->setting_count == COUNT_OF(call->setting))
        return;
    mem_clip_text(value, sizeof value, name);
    call->setting[call->setting_count++] =
        (struct config_setting){.key = config_find_key("interface"), .value = value};
    mem_clip_text(call->cfg.interface, sizeof call->cfg.interface, name);
    progress_say(p, TINT_NONE, "using the interface %s; hosts that join later must be able to reach it",
                 name);
}

/* Hosts that share both a LAN and a VPN would otherwise move to one whenever the other is down. */
static void keep_to_network(struct call *call, struct progress *p, const struct address *inviter)
{
    const char *vpn = remote_find_vpn(inviter);

    if (vpn)
        add_interface(call, p, vpn);
    else
        remote_drop_vpn_seeds(call, inviter);
}

/* ---- the key ---- */

/* Where to be heard and to hear before an agent runs. */
static int find_subnet(const struct config *cfg, struct early_where *where, struct evidence_pin *pin,
                       struct err *err)
{
    struct address seed;
    int code = config_pin(cfg, pin, err);

    *where = (struct early_where){.port = cfg->multicast_port, .pin = pin};
    if (!code && address_parse(cfg->multicast_group, &where->group))
        code = err_set(err, KPEER_EINVAL, "multicast.group %s: no address", cfg->multicast_group);
    for (size_t i = 0; !code && i < cfg->seed_count; i++) {
        if (address_parse(cfg->seeds[i].address, &seed) == 0)
            seeds_add(&where->seeds, &seed, cfg->seeds[i].port);
    }
    return code;
}

/* Where each group was heard: "A, B and C". */
static void name_groups(const struct listen_result *heard, char *out, size_t room)
{
    size_t n = heard->group_count, used = 0;
    char from[STEP_ADDRESS_BYTES];

    out[0] = '\0';
    for (size_t i = 0; i < n && used + STEP_ADDRESS_BYTES + 8 < room; i++) {
        address_text(&heard->group[i].from, from);
        used += (size_t)snprintf(out + used, room - used, "%s%s",
                                 i == 0      ? ""
                                 : i + 1 < n ? ", "
                                             : " and ",
                                 from);
    }
}

static int refuse_keyless(const struct listen_result *heard, struct err *err)
{
    char from[STEP_ADDRESS_BYTES], groups[300];

    if (heard->group_count) {
        address_text(&heard->group[0].from, from);
        name_groups(heard, groups, sizeof groups);
        if (heard->group_count == 1)
            err_set(err, KPEER_EREFUSED,
                    "this host has no group key, and a group already exists here (seen from %s)", groups);
        else
            err_set(err, KPEER_EREFUSED,
                    "this host has no group key, and %zu groups already exist here (seen from %s)",
                    heard->group_count, groups);
        return err_hint(
            err,
            "to join it, on %s: `sudo kpeer up --invite`; or, if that group has no key, here: `sudo kpeer up "
            "--trust-subnet`; for a group of your own, here: `sudo kpeer key generate`",
            from);
    }
    address_text(&heard->newcomer[0], from);
    err_set(err, KPEER_EREFUSED,
            "this host has no group key, and another host without one is starting too (%s)", from);
    return err_hint(err, "on one of them: `sudo kpeer key generate`; and then: `sudo kpeer up --invite`; or, "
                         "on an isolated network, on all: `sudo kpeer up --trust-subnet`");
}

static int make_key(struct call *call, struct progress *p, struct err *err)
{
    cleanup_secret struct secret *key = NULL;
    int code = keyfile_generate(&key, err);

    if (!code)
        code = keyfile_write(call->cfg.key_file, key, false, err);
    if (code)
        return code;
    progress_say(p, TINT_GOOD, "no group found: generated a new group key, %s", call->cfg.key_file);
    if (!command_flag(call, "invite")) {
        progress_say(p, TINT_NONE, "to add other hosts, get an invitation code:");
        progress_type(p, "sudo kpeer up --invite%s", HINT_SYNTAX(folders_flags()));
    }
    return 0;
}

/* Before a key is asked for it is sure that it can be kept. One that is here makes room as long as this host
 * was never in a cluster: then somebody has only made it where another one was to be taken. */
static int key_may_come(const struct config *cfg, struct err *err)
{
    cleanup_secret struct secret *there = NULL;
    int code = keyfile_read(cfg->key_file, &there, err);

    if (code == KPEER_ENOTFOUND || (!code && !config_has_state(cfg, "agent/cluster")))
        return 0;
    if (code)
        return code;
    err_set(err, KPEER_EREFUSED, "this host already has a group key, %s", cfg->key_file);
    return err_hint(err, "for that key's group: `sudo kpeer up`; for another one: `sudo kpeer leave`; then "
                         "repeat this command");
}

static int take_invitation(struct call *call, struct progress *p, const struct early_where *where,
                           const char *text, struct secret **key, struct err *err)
{
    uint8_t invited_by[INVITE_CODE_BYTES];
    char at[STEP_ADDRESS_BYTES];
    struct meet_result found = {0};
    int code = invite_code_parse(text, invited_by, err);

    if (code)
        return err_hint(err, "to get a code, on a host of the group: `sudo kpeer up --invite`");
    code = key_may_come(&call->cfg, err);
    if (code)
        return code;
    code = up_code_search(&call->cfg, p, where, invited_by, &found, err);
    *key = found.key;
    if (!code)
        code = invited_store(&call->cfg, found.key, err);
    if (!code) {
        address_text(&found.from, at);
        progress_say(p, TINT_GOOD, "received the group key from the host %s, %s", at, call->cfg.key_file);
        if (found.bundled)
            progress_say(p, TINT_NONE, "the group uses a bundle: packages and images come from its members");
        code = sources_follow_group(call, found.bundled, err);
    }
    if (!code && !pin_is_set(where->pin))
        keep_to_network(call, p, &found.from);
    if (!code)
        remote_keep_own_seeds(call);
    return code;
}

/* A key that was given is kept in the file: the agent that is started, today and after a reboot, finds it
 * there. */
static int take_given(struct call *call, struct progress *p, const struct early_where *where, struct err *err)
{
    cleanup_secret struct secret *key = NULL;
    const char *invited_by = command_flag(call, "code");
    char old[CONFIG_PATH_BYTES + 8];
    int code = 0;

    if (invited_by)
        code = take_invitation(call, p, where, invited_by, &key, err);
    else if (command_flag(call, "ask-key"))
        code = keysource_ask(&key, err);
    else if (keysource_from_environment())
        code = keysource_environment(&key, err);
    if (!code && key && invited_by)
        code = keyfile_keep_old(call->cfg.key_file, old, err);
    if (!code && key)
        code = keysource_keep(call->cfg.key_file, key, invited_by != NULL, err);
    return code;
}

int up_key(struct call *call, struct progress *p, struct err *err)
{
    cleanup_secret struct secret *key = NULL;
    struct listen_result heard = {0};
    struct evidence_pin pin;
    struct early_where where;
    int code = find_subnet(&call->cfg, &where, &pin, err);

    if (code == 0)
        code = pin_check(&pin, err);
    if (code)
        return code;
    if (call->cfg.trust == TRUST_SUBNET) {
        progress_say(p, TINT_BAD,
                     "WARNING: --trust-subnet: any host on this subnet may join this group and control its "
                     "cluster. For isolated networks only.");
        return 0;
    }
    code = take_given(call, p, &where, err);
    if (code)
        return code;
    code = keyfile_read(call->cfg.key_file, &key, err);
    if (code != KPEER_ENOTFOUND)
        return code;
    progress_say(p, TINT_NONE, "no group key at %s: listening %d s for a group …", call->cfg.key_file,
                 LISTEN_MS / 1000);
    code = discovery_listen(&where, LISTEN_MS, &heard, err);
    if (code)
        return err_wrap(err, "listening for a group");
    if (heard.group_count || heard.newcomer_count)
        return refuse_keyless(&heard, err);
    return make_key(call, p, err);
}

/* ---- the interface ---- */

static void mention_vpn(const struct call *call, struct progress *p)
{
    const char *vpn = command_flag(call, "code") ? NULL : remote_find_vpn(NULL);

    if (!vpn)
        return;
    progress_say(p, TINT_NONE,
                 "%s is a VPN; if some hosts are reachable only through it, press Ctrl-C and run:", vpn);
    progress_type(p, "sudo kpeer up%s --interface %s", command_flag(call, "invite") ? " --invite" : "",
                  HINT_WORD(vpn));
}

void up_choose_interface(struct call *call, struct progress *p, bool has_listened)
{
    struct evidence_place places[EVIDENCE_PLACES_MAX];
    cleanup_free struct nic_table *nics = malloc(sizeof *nics);
    const struct address routed = places_routed_address();
    struct listen_result heard = {0};
    struct evidence_pin pin;
    struct early_where where;

    if (config_has_state(&call->cfg, "agent/cluster") || !nics ||
        find_subnet(&call->cfg, &where, &pin, NULL) || pin_is_set(&pin) || pin_list(&pin, nics, NULL))
        return;
    mention_vpn(call, p);
    if (call->cfg.expect != 1)
        return;
    const struct evidence_place *place = places_choose(places, places_find(nics, &pin, places), &routed);
    /* A group that is already here may be this host's, on any interface. */
    if (!place || (!has_listened && discovery_listen(&where, LISTEN_MS, &heard, NULL)) || heard.group_count)
        return;
    add_interface(call, p, place->name);
}
