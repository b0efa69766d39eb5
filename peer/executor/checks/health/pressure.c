/*
 * The kubelet's pressure conditions. The kubelet keeps each for evictionPressureTransitionPeriod after the
 * shortage has ended, and does not publish when that was.
 */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/system/unit_command.h"
#include "peer/executor/checks/health/consumers.h"
#include "peer/executor/checks/health/health.h"
#include "peer/executor/checks/preflight/host.h"
#include "protocol/base/mem.h"

#define FREED_NOTE     "disk-freed" /* has the Unix time at which a check first found enough free space */
#define NOTE_BYTES     32
#define NOTE_MODE      0600
#define DECIMAL        10
#define MINUTE_S       60
#define HOUR_S         3600
#define DEFAULT_KEPT_S 300
#define KILL_SHOWN_S   600 /* a container that keeps crashing restarts every 5 minutes */
#define LAG_S          30  /* the kubelet measures every 10 s, and updates its Node every 10 s */

static const struct pressure {
    const char *condition;
    enum probe_id id;
    const char *shortage;
} pressures[] = {
    {"DiskPressure", PROBE_DISK, "the disk is nearly full"},
    {"MemoryPressure", PROBE_MEMORY, "memory is short"},
    {"PIDPressure", PROBE_PROCESSES, "there are too many processes"},
};

struct eviction_settings {
    long kept_s;
    bool has_own_disk_thresholds; /* preflight's check of the disks knows only the defaults */
};

/* A Go duration such as "1m30s". Fractions of a second are left out. */
static long parse_seconds(const char *text)
{
    double seconds = 0;

    while (*text) {
        char *unit = NULL;
        double number = strtod(text, &unit);
        size_t length = strcspn(unit, "0123456789.");

        if (unit == text)
            break;
        if (length == 1 && *unit == 'h')
            seconds += number * HOUR_S;
        else if (length == 1 && *unit == 'm')
            seconds += number * MINUTE_S;
        else if (length == 1 && *unit == 's')
            seconds += number;
        text = unit + length;
    }
    return seconds > 0 && seconds < INT32_MAX ? (long)seconds : 0;
}

/* The signals of disks start with nodefs, imagefs or containerfs. */
static bool has_disk_signal(const json_t *config, const char *field, const char *flag_value)
{
    json_each_key (signal, json_object_get(config, field))
        if (strstr(signal, "fs."))
            return true;
    return flag_value && strstr(flag_value, "fs.");
}

static struct eviction_settings read_settings(const struct exec_ctx *ctx)
{
    static const struct {
        const char *field;
        const char *flag;
    } thresholds[] = {{"evictionHard", "--eviction-hard"},
                      {"evictionSoft", "--eviction-soft"},
                      {"evictionMinimumReclaim", "--eviction-minimum-reclaim"}};
    struct eviction_settings settings = {0};
    struct unit_command kubelet;
    json_auto_t *config = NULL;

    (void)files_load(ctx, "/var/lib/kubelet/config.yaml", &config, NULL);
    unit_command_kubelet(ctx, &kubelet);
    for (size_t i = 0; i < COUNT_OF(thresholds); i++)
        settings.has_own_disk_thresholds |= has_disk_signal(
            config, thresholds[i].field, unit_command_value(&kubelet, thresholds[i].flag).text);
    const char *flag = unit_command_value(&kubelet, "--eviction-pressure-transition-period").text;
    settings.kept_s = parse_seconds(flag ? flag : jpath_text(config, "evictionPressureTransitionPeriod"));
    if (!flag && !settings.kept_s) /* kubeadm writes "0s", which stands for the default */
        settings.kept_s = DEFAULT_KEPT_S;
    return settings;
}

static long round_up_to_minutes(long seconds)
{
    return (seconds + MINUTE_S - 1) / MINUTE_S;
}

/* An ignored preflight check passes on a full disk too. */
static bool has_free_space(struct exec_ctx *ctx, const struct eviction_settings *settings)
{
    struct err full = {0};

    if (settings->has_own_disk_thresholds || exec_ignores(ctx->cfg, probes[PROBE_DISK].check, NULL))
        return false;
    return host_check_disk(ctx, &full) == 0;
}

/* When the disk was first seen with enough space, since the condition began at `began`. */
static time_t note_freed(const struct exec_ctx *ctx, time_t began, time_t now)
{
    cleanup_free char *note = file_text(FILES_STATE(ctx, FREED_NOTE), NOTE_BYTES);
    time_t freed = note ? (time_t)strtoll(note, NULL, DECIMAL) : 0;

    if (freed >= began && freed <= now)
        return freed;
    if (!ctx->dry_run)
        (void)file_put_text(FILES_STATE(ctx, FREED_NOTE), TEXTF("%lld\n", (long long)now), NOTE_MODE, NULL);
    return now;
}

static void forget_freed(const struct exec_ctx *ctx)
{
    if (!ctx->dry_run)
        (void)unlink(FILES_STATE(ctx, FREED_NOTE));
}

static struct consumer find_consumer(struct health *h, enum probe_id id, const json_t *condition, time_t now)
{
    /* The kubelet evicts before it updates its Node. */
    time_t since = now - parse_age(jpath_text(condition, "lastTransitionTime"), now) - LAG_S;

    if (id == PROBE_MEMORY)
        return consumers_of_memory(h->ctx, h->pods, since);
    if (id == PROBE_DISK)
        return consumers_of_disk(h->ctx, h->pods, since);
    return (struct consumer){.text = ""};
}

/* False: the disk is still full, or the kubelet has kept the condition for so long that it must think so. */
static bool report_freed_disk(struct health *h, const json_t *condition,
                              const struct eviction_settings *settings, const char *cause, time_t now)
{
    if (!has_free_space(h->ctx, settings)) {
        forget_freed(h->ctx);
        return false;
    }
    time_t began = now - parse_age(jpath_text(condition, "lastTransitionTime"), now);
    long left_s = settings->kept_s - (long)(now - note_freed(h->ctx, began, now));
    if (left_s < -LAG_S)
        return false;
    health_fail(
        h, PROBE_DISK,
        "wait: the Node then takes new pods again; or to end it now: `sudo systemctl restart kubelet`",
        "the disk has enough free space again, but the kubelet keeps DiskPressure for %ld min "
        "(evictionPressureTransitionPeriod): about %ld min left%s",
        round_up_to_minutes(settings->kept_s), left_s > 0 ? round_up_to_minutes(left_s) : 1, cause);
    return true;
}

static void report_pressure(struct health *h, const struct pressure *pressure, const json_t *condition,
                            time_t now)
{
    const struct eviction_settings settings = read_settings(h->ctx);
    const struct consumer consumer = find_consumer(h, pressure->id, condition, now);
    const char *cause = consumer.text[0] ? TEXTF("; %s", consumer.text) : "";

    if (pressure->id == PROBE_DISK && report_freed_disk(h, condition, &settings, cause, now))
        return;
    health_fail(h, pressure->id, consumer.next,
                "the kubelet reports that %s, and evicts pods%s; the kubelet keeps %s for %ld min after the "
                "shortage has ended (evictionPressureTransitionPeriod)",
                pressure->shortage, cause, pressure->condition, round_up_to_minutes(settings.kept_s));
}

/* The kernel can be faster than the kubelet, which then never reports MemoryPressure. */
static void report_killed_pod(struct health *h, time_t now)
{
    const struct consumer killed = consumers_find_killed(h->ctx, h->pods, now - KILL_SHOWN_S);

    if (killed.text[0] && h->ctx->kind == STEP_HEALTH)
        probe_add(h->result, probe_finding(PROBE_POD_MEMORY, FINDING_WARN, killed.text, killed.next));
}

void health_pressure(struct health *h, const json_t *node, time_t now)
{
    for (const struct pressure *pressure = pressures; pressure < pressures + COUNT_OF(pressures);
         pressure++) {
        const json_t *condition = parse_find_condition(node, pressure->condition);

        if (jpath_is(condition, "status", "True"))
            report_pressure(h, pressure, condition, now);
        else if (pressure->id == PROBE_DISK)
            forget_freed(h->ctx);
        else if (pressure->id == PROBE_MEMORY)
            report_killed_pod(h, now);
    }
}
