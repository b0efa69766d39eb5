/* When a host is closed, and for whom it is open. members_rules.c has the rules. */
#include "peer/executor/host/firewall/members_only.h"

#include <arpa/inet.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "peer/base/file.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/base/system/dial.h"
#include "peer/executor/host/check_run.h"
#include "peer/executor/host/firewall/exposure.h"
#include "peer/executor/host/firewall/firewall_rules.h"
#include "peer/executor/host/firewall/firewall_state.h"
#include "peer/executor/host/firewall/members_load.h"
#include "peer/executor/host/firewall/nftables.h"
#include "peer/executor/host/firewall/saved_rules.h"
#include "peer/executor/host/network/addons.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/objects.h"
#include "protocol/base/mem.h"

#define SOURCES   "kpeer/sources" /* on a Node: other addresses from which its host sends to members */
#define LOCK      "members"
#define NFT_RULES "/etc/nftables.conf"
#define RECHECK_S 45 /* at every third health check, which is once a minute */

int members_only_update(struct exec_ctx *ctx, json_t *changes, struct err *err)
{
    json_auto_t *given = changes;
    struct err why = {0};
    bool has_copied = false;

    if (ctx->dry_run || !ctx->is_root || ctx->cfg->root[0])
        return 0;
    cleanup_fd int lock = firewall_lock(ctx, LOCK);
    json_auto_t *before = firewall_state_read(ctx), *state = json_deep_copy(before);
    (void)futimens(lock, NULL);
    json_object_update(state, given);
    if (firewall_stays_open(ctx->cfg)) {
        json_object_del(state, "nodes");
        json_object_del(state, "provisional");
    }
    int code = members_load(ctx, state, firewall_is_closed(ctx, state), &has_copied, &why);
    /* The user's firewall may have been halfway through a reload, so the next health check reads it again. */
    if (has_copied && !jpath_text(state, "copy_error")[0])
        (void)futimens(lock, (const struct timespec[2]){0});
    json_object_set_new(state, "error", json_string(why.text));
    if (!json_equal(before, state) && firewall_state_write(ctx, state, err) != 0)
        return KPEER_EIO;
    if (code == 0)
        return 0;
    err_set(err, code, "cannot load the rules that admit only members: %s", why.text);
    return err_hint(err, "to do without them: `sudo kpeer config set members_only=false`");
}

int members_only_begin(struct exec_ctx *ctx, struct err *err)
{
    if (check_begin(ctx, STEP_ROLE_WORKER, NULL, NULL)
            .member) /* A repair joins again, and keeps the rules. */
        return 0;
    return members_only_update(ctx, json_pack("{s:b}", "provisional", true), err);
}

int members_only_confirm(struct exec_ctx *ctx, const char *address, struct err *err)
{
    return members_only_update(ctx, json_pack("{s:s}", "nodes", address), err);
}

void members_only_forget(struct exec_ctx *ctx)
{
    __attribute__((unused)) cleanup_fd int lock = firewall_lock(ctx, LOCK);
    json_auto_t *state = firewall_state_read(ctx);
    json_auto_t *chains = nftables_list_chains(ctx);
    struct err err = {0};

    if ((json_object_del(state, "nodes") & json_object_del(state, "provisional")) == 0)
        (void)firewall_state_write(ctx, state, NULL);
    if (nftables_remove_copy(ctx, chains, &err) != 0)
        exec_say(ctx, "reset", -1, "%s", err.text);
    if (saved_rules_remove_chains(ctx, &err) != 0)
        exec_say(ctx, "reset", -1, "%s", err.text);
    cleanup_free char *saved = files_text(ctx, NFT_RULES);
    if (saved && strstr(saved, "chain KPEER-"))
        exec_say(ctx, "reset", -1,
                 "warning: " NFT_RULES " has kpeer's chains: remove those named KPEER-* from it");
}

/* ---- the Nodes' addresses ---- */

/* Calico can choose another address for its tunnel, and appends the prefix length. */
static void print_addresses(FILE *out, const json_t *node)
{
    const json_t *addresses = jpath_at(node, "status.addresses");
    const char *calico = apps_annotation(node, "projectcalico.org/IPv4Address");

    json_each (address, addresses)
        if (strstr(jpath_text(address, "type"), "IP"))
            (void)fprintf(out, "%s ", jpath_text(address, "address"));
    (void)fprintf(out, "%.*s %s %s ", (int)strcspn(calico, "/"), calico,
                  apps_annotation(node, "flannel.alpha.coreos.com/public-ip"),
                  apps_annotation(node, SOURCES));
}

bool members_only_ask_cluster(struct exec_ctx *ctx, const json_t *state, bool *is_closed)
{
    json_auto_t *service = NULL;

    *is_closed = firewall_is_closed(ctx, state);
    if (*is_closed || firewall_stays_open(ctx->cfg))
        return true;
    int code = api_get(ctx, API_QUICK | API_KUBELET, ADDONS_SERVICE, &service, NULL);
    *is_closed = apps_annotation(service, MEMBERS_ONLY_ANNOTATION)[0];
    return code == 0 || code == KPEER_ENOTFOUND;
}

json_t *members_only_annotate(struct exec_ctx *ctx, const json_t *service)
{
    json_auto_t *state = firewall_state_read(ctx), *nodes = json_array();
    const char *present = apps_annotation(service, MEMBERS_ONLY_ANNOTATION);
    cleanup_free char *text = NULL;
    size_t size = 0;

    if (firewall_stays_open(ctx->cfg) ||
        (!present[0] && !jpath_text(state, "nodes")[0] && ctx->cfg->members_only != POLICY_SETTING_ON))
        return NULL;
    if (api_list(ctx, API_QUICK, API_NODES, nodes, NULL) != 0)
        return present[0] ? json_string(present) : NULL;
    FILE *out = open_memstream(&text, &size);
    json_each_while (node, nodes, out)
        print_addresses(out, node);
    return out && fclose(out) == 0 ? json_string(text) : NULL;
}

/* The kernel may send from an address that is not the Node's: another one in its network, or that of a VPN
 * through which a member is reached. */
static void publish_sources(struct exec_ctx *ctx, const char *node, const json_t *state, json_t *changes)
{
    char others[TEXT_LINE_BYTES] = "", text[ADDRESS_TEXT_BYTES];
    struct firewall_place p;
    json_auto_t *routed = json_object();
    struct network own;

    if (network_parse(jpath_text(state, "network"), &own, NULL) != 0)
        return;
    for (const char *at = jpath_text(state, "members"); text_next_word(&at, " ", text, sizeof text);)
        json_object_set_new(routed, inet_ntoa((struct in_addr){dial_source(text)}), json_true());
    for (size_t at = 0; firewall_next_address(ctx, &at, &p);) {
        address_text(&p.net.address, text);
        bool is_beside = p.net.prefix == own.prefix && network_contains(&own, &p.net.address);

        if ((is_beside || json_object_get(routed, text)) && !jpath_is(state, "address", text))
            text_append(others, sizeof others, " ", "%s", text);
    }
    json_auto_t *patch = json_pack("{s:{s:{s:s}}}", "metadata", "annotations", SOURCES, others);
    if (!jpath_is(state, "sources", others) &&
        api_patch(ctx, API_QUICK | API_KUBELET, API_NODE(node), patch, NULL) == 0)
        json_object_set_new(changes, "sources", json_string(others));
}

/* Reading the kernel's rules takes four processes, so an idle host does it seldom. */
void members_only_follow(struct exec_ctx *ctx, const char *node, const json_t *service)
{
    json_auto_t *state = firewall_state_read(ctx), *changes = json_object();
    const char *nodes = apps_annotation(service, MEMBERS_ONLY_ANNOTATION);
    struct stat last;

    if (nodes[0] && !firewall_stays_open(ctx->cfg) && !jpath_is(state, "nodes", nodes))
        json_object_set_new(changes, "nodes", json_string(nodes));
    if (service && jpath_flag(state, "provisional"))
        json_object_set_new(changes, "provisional", json_false());
    if (firewall_is_closed(ctx, state) && service)
        publish_sources(ctx, node, state, changes);
    if (!files_exists(ctx, KUBE_KUBELET)) /* A reset has begun meanwhile. */
        return;
    if (json_object_size(changes) || stat("/run/kpeer-" LOCK ".lock", &last) != 0 ||
        labs(time(NULL) - last.st_mtime) >= RECHECK_S)
        (void)members_only_update(ctx, json_incref(changes), NULL);
}
