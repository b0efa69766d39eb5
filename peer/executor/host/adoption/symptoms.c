/* The faults that commonly stop a cluster that was made by hand. */
#include <string.h>
#include <time.h>

#include "peer/base/jpath.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/base/tls/x509.h"
#include "peer/executor/host/adoption/facts.h"
#include "peer/executor/host/node/original.h"
#include "peer/executor/host/node/services.h"
#include "peer/executor/kube/api/api.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define ADOPT          "let kpeer take over the cluster and fix that: `sudo kpeer up --adopt`"
#define KUBELET_CONFIG "/var/lib/kubelet/config.yaml"

static void add_symptom(json_t *all, const char *text, const char *next, const char *cure)
{
    json_array_append_new(all, json_pack("{s:s,s:s,s:s*}", "text", text, "next", next, "cure", cure));
}

static void check_certificate(const struct exec_ctx *ctx, const char *path, const char *owner, json_t *all)
{
    cleanup_text char *pem = files_text(ctx, path);
    struct x509_life life;
    char day[sizeof "2000-01-01"];
    struct tm utc;

    if (!pem || x509_life(pem, strlen(pem), &life, NULL) != 0 || life.until_s > time(NULL))
        return;
    const time_t until = (time_t)life.until_s;
    (void)strftime(day, sizeof day, "%F", gmtime_r(&until, &utc));
    add_symptom(all, TEXTF("the certificate of %s expired on %s", owner, day), ADOPT,
                TEXTF("renew the certificates of %s, and restart it", owner));
}

static void check_address(const struct adoption_facts *facts, json_t *all)
{
    const char *owner = facts->is_master ? "the control plane" : "the kubelet";

    if (!facts->address[0] || strchr(facts->address, ',') || original_has_address(facts->address))
        return;
    add_symptom(all, TEXTF("%s uses the address %s, which this host no longer has", owner, facts->address),
                ADOPT, TEXTF("move %s to this host's new address, and restart it", owner));
}

/* The first line of /proc/swaps is its heading. */
static void check_swap(const struct exec_ctx *ctx, json_t *all)
{
    cleanup_free char *swaps = files_text(ctx, "/proc/swaps");
    json_auto_t *config = NULL;

    if (!swaps || !strstr(swaps, "\n/"))
        return;
    (void)files_load(ctx, KUBELET_CONFIG, &config, NULL);
    if (!json_is_false(json_object_get(config, "failSwapOn")))
        add_symptom(all, "swap is on, so the kubelet refuses to start",
                    "`sudo swapoff -a`, and comment out the swap line in /etc/fstab", NULL);
}

static bool is_down(enum service_state state)
{
    return state != SERVICE_RUNS && state != SERVICE_UNKNOWN;
}

static bool is_exiting(enum service_state state)
{
    return state == SERVICE_STARTS || state == SERVICE_FAILED;
}

static void report_service(const char *unit, enum service_state state, json_t *all)
{
    if (is_exiting(state))
        add_symptom(all, TEXTF("the service %s keeps exiting", unit),
                    TEXTF("`sudo journalctl -u %s -n 50` shows why", HINT_WORD(unit)), NULL);
    else if (is_down(state))
        add_symptom(all, TEXTF("the service %s is stopped", unit),
                    TEXTF("`sudo systemctl unmask %s && sudo systemctl enable --now %s`", HINT_WORD(unit),
                          HINT_WORD(unit)),
                    NULL);
}

/* Causes come before their consequences. */
json_t *adoption_find_symptoms(struct exec_ctx *ctx, const struct adoption_facts *facts)
{
    const char *runtime = services_runtime(ctx);
    enum service_state kubelet = services_state(ctx, "kubelet");
    json_t *all = json_array();

    if (facts->is_master)
        check_certificate(ctx, KUBE_PKI "/apiserver.crt", "the control plane", all);
    check_certificate(ctx, API_CERTIFICATE, "the kubelet", all);
    check_address(facts, all);
    if (is_down(kubelet))
        check_swap(ctx, all);
    report_service(runtime, services_state(ctx, runtime), all);
    if (!is_exiting(kubelet) || json_array_size(all) == 0) /* Each of the others makes it exit. */
        report_service("kubelet", kubelet, all);
    return all;
}
