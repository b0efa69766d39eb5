/* What all probes use: their results, and the objects that they call. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "peer/executor/checks/health/health.h"
#include "peer/executor/checks/health/probes.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/manifest.h"
#include "protocol/base/mem.h"

/* Preflight has other checks with these names, and ignoring one of those must not hide a broken Node. */
bool health_ignores_by_name(const struct exec_ctx *ctx, enum probe_id id)
{
    for (size_t i = 0; i < ctx->cfg->ignore_count; i++)
        if (strcasecmp(ctx->cfg->ignore[i], TEXTF("health-%s", probes[id].check)) == 0 ||
            (!(probes[id].flags & PROBE_AMBIGUOUS) && strcasecmp(ctx->cfg->ignore[i], probes[id].check) == 0))
            return true;
    return false;
}

bool health_ignores(const struct exec_ctx *ctx, enum probe_id id)
{
    if (health_ignores_by_name(ctx, id))
        return true;
    return probes[id].flags & (PROBE_APPS | PROBE_DAMAGE) && exec_ignores(ctx->cfg, probes[id].check, NULL);
}

void health_soften_ignored(const struct exec_ctx *ctx, struct step_result *result)
{
    for (struct finding *f = result->findings; f < result->findings + result->finding_count; f++) {
        if (f->level == FINDING_GREEN || !health_ignores(ctx, probe_id_of(f->check)))
            continue;
        f->level = FINDING_WARN;
        if (strstr(f->next, PROBE_REPAIR))
            text_format(f->next, sizeof f->next,
                        "to repair it, first remove this check from ignore_preflight");
    }
    if (health_ignores(ctx, PROBE_CLOCK))
        probe_add(result, probe_finding(PROBE_CLOCK, FINDING_GREEN, "ignored", NULL));
}

bool health_fail(struct health *h, enum probe_id id, const char *next, const char *fmt, ...)
{
    char detail[ERR_TEXT_BYTES];
    va_list ap;

    va_start(ap, fmt);
    text_vformat(detail, sizeof detail, fmt, ap);
    va_end(ap);
    bool warns = h->ctx->kind == STEP_HEALTH && health_ignores(h->ctx, id);
    probe_add(h->result, probe_finding(id, warns ? FINDING_WARN : FINDING_RED, detail, next));
    return false;
}

const char *health_first_fault(const struct step_result *result)
{
    const struct finding *first = probe_first_fault(result);

    return first ? first->check : "";
}

enum outcome probes_report(struct probing *p, enum outcome outcome, const char *next, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    text_vformat(p->detail, sizeof p->detail, fmt, ap);
    va_end(ap);
    mem_clip_words(p->next, sizeof p->next, next ? next : "");
    return outcome;
}

bool probes_is_forbidden(struct exec_ctx *ctx, const char *path)
{
    return api_get(ctx, API_QUICK | API_KUBELET, path, NULL, NULL) != 0 && ctx->api_status == WEB_FORBIDDEN &&
           !api_is_starting(ctx);
}

enum outcome probes_report_forbidden(struct probing *p)
{
    return probes_report(
        p, OUTCOME_WARNED,
        "check that the masters have this kpeer, and may create the Role and RoleBinding " PROBE_NAME
        " in " PROBE_NAMESPACE " and default",
        "the pod network and Services are not fully checked: the kubelet may not read Endpoints");
}

json_t *probes_addresses(const json_t *endpoints)
{
    return jpath_at(endpoints, "subsets.0.addresses");
}

uint16_t probes_port(const json_t *service, const char *field)
{
    const json_t *ports = jpath_at(service, "spec.ports");

    return (uint16_t)jpath_number(json_array_get(ports, 0), field);
}

const json_t *probes_list_nodes(struct health *h)
{
    if (!h->nodes)
        h->nodes = api_read_as_admin(h->ctx, API_NODES "?resourceVersion=0");
    return json_object_get(h->nodes, "items");
}

json_t *probes_list_pods(const struct exec_ctx *ctx, const struct step *step, const char *app)
{
    return api_read(ctx, TEXTF(PROBE_PATH "/pods?labelSelector=app%%3D%s&fieldSelector=spec.nodeName%%3D%s",
                               app, step->node_name));
}

bool probes_find_pod(const struct exec_ctx *ctx, const struct step *step, struct parse_pod *pod)
{
    json_auto_t *list = probes_list_pods(ctx, step, PROBE_NAME);

    if (list)
        parse_pod_named(list, NULL, pod);
    return list != NULL;
}

void probes_add_finding(const struct probing *p, enum probe_id id, enum outcome outcome,
                        struct step_result *result)
{
    enum finding_level level = outcome == OUTCOME_PASSED   ? FINDING_GREEN
                               : outcome == OUTCOME_FAILED ? FINDING_RED
                                                           : FINDING_WARN;
    const char *next = outcome < OUTCOME_WARNED ? "" : p->next[0] ? p->next : NULL;

    probe_add(result, probe_finding(id, level, p->detail[0] ? p->detail : NULL, next));
}
