#include "protocol/check/upgrade.h"

#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/base/wanted.h"

/* One that was begun may have the new kubelet and lack the rest. */
static bool has_version(const struct node_at *node, const char *version)
{
    return version_order(node->version, version) >= 0 &&
           (!node->begun[0] || version_order(node->begun, version) > 0);
}

static bool all_have(const struct nodes *nodes, const char *version)
{
    for (size_t i = 0; i < nodes->count; i++)
        if (!has_version(&nodes->node[i], version))
            return false;
    return true;
}

static bool add_to_way(struct nodes *nodes, const char *version)
{
    return nodes->way_count < NODES_WAY_MAX &&
           mem_copy_text(nodes->way[nodes->way_count++], STEP_VERSION_BYTES, version) == 0;
}

int upgrade_way(struct nodes *nodes, const char *target, struct err *err)
{
    struct version now, to;
    bool ok = true;
    nodes->way_count = 0;
    if (!version_parse(nodes->version, &now) || !version_parse(target, &to) || now.major != to.major)
        return err_set(err, KPEER_EINVAL, "there is no upgrade path from Kubernetes %s to %s", nodes->version,
                       target);
    if (version_compare(&to, &now) < 0) {
        err_set(err, KPEER_EREFUSED, "the cluster has Kubernetes %s already, and cannot be downgraded to %s",
                nodes->version, target);
        err_reason(err, REASON_OWN_COMMAND, "");
        return err_hint(err, "for the newest tested version: `sudo kpeer upgrade`");
    }
    if (!all_have(nodes, nodes->version))
        ok = add_to_way(nodes, nodes->version);
    for (unsigned minor = now.minor + 1; minor < to.minor && ok; minor++) {
        ok = add_to_way(nodes, TEXTF("v%u.%u", now.major, minor));
    }
    if (version_compare(&to, &now) > 0)
        ok = ok && add_to_way(nodes, target);
    if (ok)
        return 0;
    nodes->way_count = 0;
    return err_set(err, KPEER_ELIMIT, "from %s to %s are more than %d versions", nodes->version, target,
                   NODES_WAY_MAX);
}

/* Who goes first among those that lack a version. */
static int rank_node(const struct node_at *node)
{
    return (node->master ? 2 : 0) + (node->begun[0] ? 1 : 0);
}

bool upgrade_next(const struct nodes *nodes, struct upgrade_next *next)
{
    for (size_t way = 0; way < nodes->way_count; way++) {
        int best = -1;
        for (size_t i = 0; i < nodes->count; i++) {
            if (has_version(&nodes->node[i], nodes->way[way]) || rank_node(&nodes->node[i]) <= best)
                continue;
            best = rank_node(&nodes->node[i]);
            *next = (struct upgrade_next){.node = i, .way = way};
        }
        if (best >= 0)
            return true;
    }
    return false;
}

bool upgrade_lacks(const struct nodes *nodes, const char *name, const char *version)
{
    for (size_t i = 0; i < nodes->count; i++)
        if (strcmp(nodes->node[i].name, name) == 0)
            return !has_version(&nodes->node[i], version);
    return false;
}

void upgrade_done(struct nodes *nodes, const struct upgrade_next *next)
{
    struct node_at *node = &nodes->node[next->node];
    memcpy(node->version, nodes->way[next->way], sizeof node->version);
    node->begun[0] = '\0';
    if (node->master && version_order(nodes->version, node->version) < 0)
        memcpy(nodes->version, node->version, sizeof nodes->version);
}
