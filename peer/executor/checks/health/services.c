/* The kubelet and the container runtime: whether they answer, and what systemd knows of them if not. */
#include <time.h>

#include "peer/base/text.h"
#include "peer/executor/base/system/process.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/checks/health/health.h"
#include "peer/executor/host/node/kubelet.h"
#include "peer/executor/host/node/services.h"
#include "peer/executor/kube/last_words.h"
#include "protocol/base/hint.h"

#define WORDS_S 60
#define START_S 15 /* a kubelet that does not respond yet may still exit within this time */
#define POLL_MS 500

/* Of one that does not answer. True: nothing is wrong, as far as systemd knows. */
static bool check_service(struct health *h, enum probe_id id, const char *what, const char *unit)
{
    char said[LAST_WORDS_BYTES] = "";

    switch (services_state(h->ctx, unit)) {
    case SERVICE_RUNS:
        return true;
    case SERVICE_MASKED:
        return health_fail(h, PROBE_STOPPED,
                           TEXTF("`sudo systemctl unmask %s && sudo systemctl enable --now %s`",
                                 HINT_WORD(unit), HINT_WORD(unit)),
                           "%s is masked on this host, and does not run", what);
    case SERVICE_DISABLED:
        return health_fail(h, PROBE_STOPPED, TEXTF("`sudo systemctl enable --now %s`", HINT_WORD(unit)),
                           "%s is disabled on this host, and does not run", what);
    case SERVICE_STOPPED:
        return health_fail(h, PROBE_STOPPED, TEXTF("`sudo systemctl start %s`", HINT_WORD(unit)),
                           "%s was stopped on this host", what);
    default:
        break;
    }
    if (id == PROBE_KUBELET)
        last_words_kubelet(h->ctx, time(NULL) - WORDS_S, said);
    return health_fail(h, id, NULL, "%s does not run%s%s", what, said[0] ? ": " : "", said);
}

/* In a crash loop, systemd reports the kubelet as running for a moment after each start. */
static bool check_kubelet(struct health *h)
{
    uint64_t until_ms = clock_ms() + (uint64_t)START_S * 1000;

    while (!kubelet_responds()) {
        if (!check_service(h, PROBE_KUBELET, "the kubelet", "kubelet"))
            return false;
        time_t started = process_started(h->ctx, "kubelet");
        bool has_lasted = started && started + START_S <= time(NULL);

        if (has_lasted || !waiting_until(h->ctx, until_ms, POLL_MS))
            break;
    }
    return true;
}

bool health_services(struct health *h)
{
    const char *unit = services_runtime(h->ctx);
    const char *what = TEXTF("the container runtime %s", unit);

    /* Without its runtime a kubelet ends by itself. */
    if (!services_runtime_accepts(h->ctx) && !check_service(h, PROBE_RUNTIME, what, unit))
        return false;
    return check_kubelet(h);
}
