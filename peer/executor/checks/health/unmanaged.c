/* Nodes whose hosts have no kpeer. They are the user's, so kpeer only names them. The master deletes those of
 * evicted hosts. */
#include <string.h>

#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/executor/checks/health/cluster.h"
#include "peer/executor/checks/health/probes.h"
#include "peer/executor/kube/objects.h"
#include "protocol/base/mem.h"

enum { NAMED_MAX = 8 };

static bool is_member(const struct step *step, const char *name)
{
    const char *word = TEXTF(" %s ", name);

    return memmem(step->blob, step->blob_bytes, word, strlen(word)) != NULL;
}

static void report_evicted(struct health *h, const char *name)
{
    struct finding finding = probe_finding(PROBE_EVICTED, FINDING_GREEN, "an evicted host has a Node", "");

    mem_clip_text(finding.host, sizeof finding.host, name);
    probe_add(h->result, finding);
}

void unmanaged_check(struct health *h)
{
    char names[STEP_DETAIL_BYTES] = "";
    size_t count = 0;

    if (h->step->blob_bytes <= 1)
        return;
    const json_t *nodes = probes_list_nodes(h);
    json_each (node, nodes) {
        if (is_member(h->step, apps_name(node)))
            continue;
        if (is_member(h->step, TEXTF("!%s", apps_name(node)))) {
            report_evicted(h, apps_name(node));
            continue;
        }
        count++;
        if (count <= NAMED_MAX)
            text_append(names, sizeof names, ", ", "%s%s", apps_name(node),
                        parse_has_condition(node, "Ready", "True") ? "" : " (not Ready)");
    }
    if (!count)
        return;
    const char *others = count > NAMED_MAX ? TEXTF(" and %zu more", count - NAMED_MAX) : "";
    const char *detail = TEXTF("these Nodes have no kpeer: %s%s", names, others);
    probe_add(h->result, probe_finding(PROBE_UNMANAGED_NODES, FINDING_WARN, detail, NULL));
}
