/* What the parts of `kpeer verify` share: findings and progress. */
#include "peer/executor/checks/verify/trial.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/checks/verify/new_pod.h"
#include "protocol/base/mem.h"

static struct finding *find_room(struct step_result *r, enum finding_level level)
{
    if (r->finding_count < STEP_FINDINGS_MAX)
        return &r->findings[r->finding_count++];
    for (size_t i = STEP_FINDINGS_MAX; level == FINDING_RED && i-- > 0;)
        if (r->findings[i].level != FINDING_RED)
            return &r->findings[i];
    return NULL;
}

void trial_note(struct trial *t, enum finding_level level, enum probe_id id, const char *next,
                const char *fmt, ...)
{
    struct finding *f = find_room(t->result, level);
    char detail[ERR_TEXT_BYTES];
    va_list ap;
    if (!f)
        return;
    va_start(ap, fmt);
    text_vformat(detail, sizeof detail, fmt, ap);
    va_end(ap);
    *f = probe_finding(id, level, detail, next);
    exec_say(t->ctx, f->check, -1, "%s", f->detail);
}

void trial_store_failure(struct trial *t, const char *node, const struct finding *f)
{
    const struct finding failure = probe_finding(
        PROBE_VERIFIED, FINDING_RED, f ? TEXTF("the last `kpeer verify` failed: %s", f->detail) : "", NULL);
    failures_store(t->ctx, t->listed, node, PROBE_VERIFIED, f ? &failure : NULL);
}

bool trial_read_tried(struct trial *t)
{
    parse_pod_named(t->pods.list, TRIAL_NAME, &t->tried);
    return t->tried.running;
}

void trial_say(struct trial *t, const char *phase, const char *text)
{
    if (strcmp(t->told, text) == 0)
        return;
    text_format(t->told, sizeof t->told, "%s", text);
    exec_say(t->ctx, phase, -1, "%s", text);
}
