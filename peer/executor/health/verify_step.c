/* The step of `kpeer verify` on each host: it runs all probes in this host's caller pod. */
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/api/api.h"
#include "peer/executor/health/health.h"
#include "peer/executor/health/probes.h"
#include "peer/executor/kube/objects.h"
#include "peer/executor/verify/trial.h"

#define SERVED_MS 90000 /* for the master to provide an address and a volume */

/* False: something is not there yet, or the master has not got all results. */
static bool run_probes(struct exec_ctx *ctx, const struct step *step, const struct parse_pod *caller,
                       const char *claim, struct step_result *found)
{
    json_auto_t *service = api_read(ctx, TRIAL_SERVICE);
    json_auto_t *endpoints = api_read(ctx, PROBE_PATH "/endpoints/" TRIAL_NAME);
    const struct targets targets = {caller, service, json_array_get(probes_addresses(endpoints), 0), claim,
                                    clock_ms() + SERVED_MS};

    return verify_publish(ctx, caller, found) == 0 && service && targets.pod &&
           probes_run(ctx, step, caller->uid, &targets, found) && verify_publish(ctx, caller, found) == 0;
}

int health_verify(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    const char *name = TEXTF(TRIAL_CALLER "%s", step->node_name);
    char done[PARSE_UUID_BYTES] = "";

    (void)err;
    while (!ctx->dry_run && exec_pause(ctx, TRIAL_LOOK_MS, NULL) == 0) {
        struct parse_pod pod;
        json_auto_t *pods = verify_list_pods(ctx, step);
        const char *claim =
            apps_text(parse_pod_named(pods, name, &pod), "metadata", "annotations", "kpeer/claim", NULL);

        if (pod.running && strcmp(pod.uid, done) != 0 && run_probes(ctx, step, &pod, claim, result))
            memcpy(done, pod.uid, sizeof done);
        result->finding_count = 0;
    }
    return 0;
}
