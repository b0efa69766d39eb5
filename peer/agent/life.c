/* One life of the agent: from an identity, through what is opened under it, to the end of both. */
#include <ctype.h>
#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "discovery/nic.h"
#include "peer/agent/agent_state.h"
#include "peer/base/log.h"
#include "protocol/base/clock.h"
#include "protocol/base/mem.h"
#include "protocol/node/roster.h"

static void on_hello(void *ctx, const struct hello *hello, const char *address)
{
    struct node_event ev = {.kind = EV_HELLO, .hello = hello};
    if (!mem_copy_text(ev.address, sizeof ev.address, address))
        agent_feed(ctx, &ev);
}

static void on_pulse(void *ctx, const struct pulse *pulse)
{
    agent_feed(ctx, &(struct node_event){.kind = EV_PULSE, .pulse = pulse});
}

static void on_handed(void *ctx, const uint8_t *bytes, size_t n)
{
    agent_feed(ctx, &(struct node_event){.kind = EV_HANDED, .bytes = bytes, .n = n});
}

static void on_own_address(void *ctx, const char *address, const char *interface)
{
    struct agent *a = ctx;
    struct node_event ev = {.kind = EV_ADDRESS};
    transport_at(a->transport, address);
    if (!mem_copy_text(ev.address, sizeof ev.address, address) &&
        !mem_copy_text(ev.interface, sizeof ev.interface, interface))
        agent_feed(a, &ev);
}

static void on_conflict(void *ctx, const char *address)
{
    (void)ctx;
    log_warn("two hosts claim the address %s: neither is reached there", address);
}

static void on_unheard(void *ctx)
{
    agent_feed(ctx, &(struct node_event){.kind = EV_UNHEARD});
}

static bool has_member(void *ctx, const struct peer_id *id, const char *address)
{
    const struct agent *a = ctx;
    return node_has_member_at(a->node, id, address);
}

static bool allows_caller(void *ctx, const struct address *source)
{
    const struct agent *a = ctx;
    return discovery_allows(a->discovery, source);
}

static void on_message(void *ctx, const struct peer_id *peer, const uint8_t *bytes, size_t n)
{
    struct agent *a = ctx;
    struct node_event ev = {.kind = EV_MESSAGE, .peer = *peer, .bytes = bytes, .n = n};
    if (share_is_message(bytes, n))
        sharing_message(a->sharing, peer, bytes, n, clock_ms());
    else
        agent_feed(a, &ev);
}

static void on_link_down(void *ctx, const struct peer_id *peer)
{
    agent_feed(ctx, &(struct node_event){.kind = EV_LINK_DOWN, .peer = *peer});
}

static void on_refused(void *ctx, const struct peer_id *peer)
{
    agent_feed(ctx, &(struct node_event){.kind = EV_REFUSED, .peer = *peer});
}

static void on_reach(void *ctx, const struct reach_report *report)
{
    agent_feed(ctx, &(struct node_event){.kind = EV_REACH, .reach = report});
}

static void on_reachable(void *ctx)
{
    struct agent *a = ctx;
    reach_readable(a->reach, clock_ms());
}

static void on_discovery(void *ctx)
{
    struct agent *a = ctx;
    discovery_readable(a->discovery, clock_ms());
}

static int read_home(struct agent *a, struct home *home, struct err *err)
{
    cleanup_free uint8_t *bytes = NULL;
    size_t n = 0;
    int rc = store_get(a->store, STORE_HOME, &bytes, &n, err);
    return rc ? rc : home_read(&(struct stored){bytes, n}, home, err);
}

/* An update or new hardware can rename the interface that the settings name. */
static void on_nets(void *ctx, const struct host_nets *nets)
{
    struct agent *a = ctx;
    struct node_event ev = {.kind = EV_HOST, .nets = nets, .who = a->cfg->interface};
    struct nic_table nics;
    struct home home;
    if (*ev.who && read_home(a, &home, NULL) == 0 && nic_list(NULL, &nics, NULL) == 0) {
        const struct nic *nic = nic_find_address(&nics, home.address);
        if (nic && strcmp(nic->name, ev.who) != 0)
            memcpy(ev.interface, nic->name, sizeof ev.interface);
    }
    agent_feed(a, &ev);
}

static int read_host(struct agent *a, struct store_host *host, struct err *err)
{
    struct home home;
    cleanup_free struct nic_table *t = calloc(1, sizeof *t);
    if (!t)
        return err_set(err, KPEER_ENOMEM, "out of memory while listing network interfaces");
    int rc = nic_list("*", t, err);
    if (!rc)
        rc = read_home(a, &home, err);
    if (rc)
        return rc;
    *host = (struct store_host){.at_home = nic_find_address(t, home.address) != NULL};
    memcpy(host->machine_id, a->machine_id, sizeof host->machine_id);
    for (size_t i = 0; i < t->count && host->mac_count < FACTS_MACS_MAX; i++)
        if (nic_identifies(&t->nic[i]) && !t->nic[i].container)
            memcpy(host->mac[host->mac_count++], t->nic[i].mac, 6);
    return 0;
}

static int read_identity(struct agent *a, struct node_config *cfg, struct err *err)
{
    struct store_host host = {0};
    char stale[64], id[PEER_ID_TEXT];
    bool renewed;
    int rc = read_host(a, &host, err);
    if (!rc)
        rc = store_identity(a->store, &host, &a->identity, &renewed, stale, err);
    if (rc)
        return rc;
    if (renewed)
        log_warn("the identity in %s belongs to another host (a copied disk?): this host has a new one, and "
                 "the old state is in %s",
                 a->cfg->state_dir, stale);
    cfg->home_here = host.at_home;
    store_former(a->store, &cfg->former);
    peer_id_text(&a->identity->id, id);
    log_info("this host is peer %s", id);
    do
        randombytes_buf(&a->instance, sizeof a->instance);
    while (a->instance == 0);
    return 0;
}

static int host_name(char out[static STEP_NAME_BYTES], struct err *err)
{
    char name[256] = "";
    if (gethostname(name, sizeof name - 1))
        return err_errno(err, errno, "cannot read the host's name");
    for (char *p = name; *p; p++)
        *p = (char)tolower((unsigned char)*p);
    if (!name[0] || mem_copy_text(out, STEP_NAME_BYTES, name)) {
        err_set(err, KPEER_EINVAL, "the host's name \"%.80s\" is empty or too long for a Node", name);
        return err_hint(err, "set another one with hostnamectl, or only for kpeer with --name");
    }
    return 0;
}

static int open_node(struct agent *a, struct node_config *cfg, struct err *err)
{
    struct stored stored[STORE_KEY_COUNT] = {{0}};
    uint8_t *blob[STORE_KEY_COUNT] = {NULL}, seed[32];
    int rc = cfg->name[0] ? 0 : host_name(cfg->name, err);
    for (int k = 0; !rc && k < STORE_KEY_COUNT; k++) {
        rc = store_get(a->store, (enum store_key)k, &blob[k], &stored[k].n, err);
        stored[k].bytes = blob[k];
    }
    randombytes_buf(seed, sizeof seed);
    if (!rc)
        rc = node_new(&a->node, cfg, a->identity, a->key, stored, a->instance, seed, err);
    if (rc == KPEER_EAUTH)
        err_hint(err,
                 "copy %.80s from another member (what kpeer key replaced here is in %.80s.old), then: `sudo "
                 "kpeer up`",
                 a->cfg->key_file, a->cfg->key_file);
    sodium_memzero(seed, sizeof seed);
    for (int k = 0; k < STORE_KEY_COUNT; k++)
        mem_free_secret(blob[k], stored[k].n); /* one of them holds keys */
    return rc;
}

/* Where multicast does not pass, they find each other again without a seed. */
static void remember_members(struct agent *a)
{
    struct member_view m;
    for (size_t i = 0; i < node_member_count(a->node); i++) {
        node_member_view(a->node, i, clock_ms(), &m);
        if (!m.self && m.state != STATE_LEFT && m.address[0])
            discovery_remember(a->discovery, m.address);
    }
}

static int open_discovery(struct agent *a, struct err *err)
{
    static const struct discovery_callbacks callbacks = {.hello = on_hello,
                                                         .pulse = on_pulse,
                                                         .handed = on_handed,
                                                         .invited = agent_invited,
                                                         .own_address = on_own_address,
                                                         .conflict = on_conflict,
                                                         .unheard = on_unheard,
                                                         .nets = on_nets,
                                                         .has_member = has_member};
    struct discovery_config cfg = {.multicast_port = a->cfg->multicast_port,
                                   .seed_port = a->cfg->port,
                                   .trusts_subnet = a->cfg->trust == TRUST_SUBNET,
                                   .beat_ms = a->cfg->heartbeat_ms,
                                   .me = a->identity->id,
                                   .instance = a->instance,
                                   .keys = node_keyring(a->node)};
    struct home home;
    if (address_parse(a->cfg->multicast_group, &cfg.group))
        return err_set(err, KPEER_EINVAL, "multicast.group %s: no address", a->cfg->multicast_group);
    int rc = config_pin(a->cfg, &cfg.pin, err);
    for (size_t i = 0; !rc && i < a->cfg->seed_count; i++) {
        cfg.seed[i].port = a->cfg->seeds[i].port;
        if (address_parse(a->cfg->seeds[i].address, &cfg.seed[i].address))
            return err_set(err, KPEER_EINVAL, "seed %s is not an address", a->cfg->seeds[i].address);
        cfg.seed_count++;
    }
    if (rc == 0)
        rc = discovery_open(&a->discovery, &cfg, &callbacks, a, err);
    if (!rc)
        rc = read_home(a, &home, err);
    if (rc)
        return rc;
    discovery_follow(a->discovery, home.address);
    remember_members(a);
    return 0;
}

static int watch_discovery(struct agent *a, struct err *err)
{
    int fds[DISCOVERY_FDS], rc = 0;
    discovery_fds(a->discovery, fds);
    for (size_t i = 0; !rc && i < DISCOVERY_FDS; i++)
        if (fds[i] >= 0)
            rc = loop_add(&a->loop, fds[i], on_discovery, a, err);
    return rc ? rc : loop_add(&a->loop, reach_fd(a->reach), on_reachable, a, err);
}

static void send_shared(void *ctx, const struct peer_id *to, const uint8_t *bytes, size_t n)
{
    struct agent *a = ctx;
    (void)transport_send(a->transport, to, bytes, n);
}

static void send_note(void *ctx, const struct content_note *note)
{
    const struct agent *a = ctx;
    struct err e = {0};
    uint8_t *bytes;
    size_t n;

    if (content_encode(note, &bytes, &n, &e) || executor_link_send(a->executor_fd, bytes, n, &e))
        log_warn("cannot notify a step about its files: %s", e.text);
}

static const struct node *node_of(void *ctx)
{
    const struct agent *a = ctx;
    return a->node;
}

int agent_life_start(struct agent *a, struct err *err)
{
    static const struct sharing_callbacks sharing = {.send = send_shared, .note = send_note, .node = node_of};
    static const struct transport_callbacks callbacks = {
        .message = on_message, .link_down = on_link_down, .refused = on_refused, .allows = allows_caller};
    struct node_config cfg;
    config_for_node(a->cfg, &cfg);
    cfg.is_invited = a->is_invited;
    cfg.settings.stored = a->own.stored;
    cfg.settings.offer = a->own.offer;
    cfg.settings.edits = a->own.edits;
    cfg.settings.own = a->own.digests;
    int rc = read_identity(a, &cfg, err);
    if (!rc)
        rc = open_node(a, &cfg, err);
    if (!rc)
        rc = open_discovery(a, err); /* which looks at the node's keys */
    if (!rc)
        rc = reach_new(&a->reach, on_reach, a, err);
    if (!rc)
        rc = watch_discovery(a, err);
    if (!rc)
        rc = transport_open(&a->transport, a->identity, a->cfg->port, &callbacks, a, err);
    if (rc)
        return rc;
    a->loop.transport = a->transport;
    return sharing_start(a->sharing, &a->identity->id, (uint64_t)a->cfg->share_rate_mb * 1000000, &sharing, a,
                         err);
}

void agent_life_stop(struct agent *a)
{
    int fds[DISCOVERY_FDS];
    a->loop.transport = NULL;
    sharing_stop(a->sharing);
    if (a->discovery) {
        discovery_fds(a->discovery, fds);
        for (size_t i = 0; i < DISCOVERY_FDS; i++)
            if (fds[i] >= 0)
                loop_remove(&a->loop, fds[i]);
    }
    if (a->reach)
        loop_remove(&a->loop, reach_fd(a->reach));
    reach_free(a->reach);
    transport_close(a->transport);
    discovery_close(a->discovery);
    node_free(a->node);
    identity_free(a->identity);
    a->node = NULL;
    a->transport = NULL;
    a->discovery = NULL;
    a->reach = NULL;
    a->identity = NULL;
}
