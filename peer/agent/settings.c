/* The agent's part in the cluster's settings. */
#include "peer/agent/agent_state.h"
#include "protocol/base/clock.h"
#include "protocol/base/mem.h"

void agent_follow_settings(struct agent *a, const struct step_result *result, struct node_config *out)
{
    mem_copy_text(a->own.stored, sizeof a->own.stored, (const char *)result->blob);
    config_own_follow(&a->own, a->own.stored);
    config_for_node(a->cfg, out);
}

json_t *agent_setting_conflicts(const struct agent *a)
{
    return node_record(a->node) ? config_own_conflicts(&a->own, node_settings(a->node)) : json_array();
}

json_t *agent_cluster_settings(const struct agent *a)
{
    const struct record *record = node_record(a->node);
    json_t *hosts = json_array();
    struct member_view m;

    for (size_t i = 0; record && i < node_member_count(a->node); i++) {
        struct stated_settings stated;
        char id[PEER_ID_TEXT];

        node_member_view(a->node, i, clock_ms(), &m);
        peer_id_text(&m.id, id);
        bool known = node_settings_of(a->node, &m.id, &stated);
        uint64_t serial = known ? settings_serial((const char *)stated.text, record->cluster_id) : 0;
        if (m.state != STATE_LEFT && strcmp(m.cluster, record->cluster_id) == 0)
            json_array_append_new(hosts,
                                  json_pack("{s:s,s:s,s:s,s:b,s:b,s:I,s:s}", "id", id, "name", m.name,
                                            "address", m.address, "master", m.role == MEMBER_MASTER, "absent",
                                            m.state == STATE_FAILED || !m.heard, "serial", (json_int_t)serial,
                                            "own", known ? (const char *)stated.own : ""));
    }
    return json_pack("{s:s,s:o}", "text", node_settings(a->node), "hosts", hosts);
}
