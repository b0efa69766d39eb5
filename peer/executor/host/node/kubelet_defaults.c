#include "peer/executor/host/node/kubelet_defaults.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/statvfs.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/formats/parse.h"
#include "peer/executor/base/system/unit_command.h"
#include "peer/executor/kube/quantity.h"

#define MIB_SHIFT 20
#define PERCENT   100

/* The fixed part is for the kubelet, the runtime and systemd. The kernel and the shims grow with the host. */
#define FIXED_MIB     256
#define GROWING_SHARE 16
#define LARGEST_SHARE 3
#define LARGEST_MIB   2048

/* By default, the kubelet starts both collecting images and evicting pods when their disk is 85% full. */
#define EVICTION_PERCENT   85
#define MARGIN_BYTES       ((uint64_t)2 << 30) /* room for the pulls between two collections */
#define MARGIN_MAX_PERCENT 5
#define COLLECTED_PERCENT  5

struct kubelet {
    struct unit_command command;
    json_t *config;
};

/* The files of --config-dir override that of --config, in the order of their names. */
static json_t *load_config(const struct exec_ctx *ctx, const struct unit_command *command)
{
    const char *file = unit_command_value(command, "--config").text;
    const char *directory = unit_command_value(command, "--config-dir").text;
    json_t *config = NULL;

    if (!file || files_load(ctx, file, &config, NULL) != 0)
        config = json_object();
    if (!directory)
        return config;
    cleanup_list struct file_list parts = file_list(exec_at(ctx, directory), "*.conf");
    for (size_t i = 0; i < parts.count; i++) {
        json_auto_t *part = NULL;

        if (files_load(ctx, TEXTF("%s/%s", directory, parts.of[i].name), &part, NULL) == 0)
            json_object_update_recursive(config, part);
    }
    return config;
}

static bool is_set(const struct kubelet *k, const char *field, const char *flag)
{
    const json_t *value = json_object_get(k->config, field);
    bool is_empty = json_object_size(value) + json_array_size(value) == 0 && !json_is_number(value);

    return !is_empty || unit_command_value(&k->command, flag).text;
}

/* The value of `key` in a map such as evictionHard; NULL: it has none. The flag replaces the field, and has
 * the form "KEY=VALUE,KEY=VALUE" or "KEY<VALUE,KEY<VALUE", so more may follow the value. */
static const char *find_in_map(const struct kubelet *k, const char *field, const char *flag, const char *key)
{
    const char *list = unit_command_value(&k->command, flag).text;

    if (!list)
        return json_string_value(json_object_get(json_object_get(k->config, field), key));
    const char *entry = strstr(list, key);
    if (!entry || !entry[strlen(key)])
        return NULL;
    return entry + strlen(key) + 1;
}

static double read_eviction_mib(const struct kubelet *k, uint32_t memory_mib)
{
    const char *value = find_in_map(k, "evictionHard", "--eviction-hard", "memory.available");

    if (!value)
        return 0;
    const char *threshold = TEXTF("%.*s", (int)strcspn(value, ","), value);
    if (strchr(threshold, '%'))
        return strtod(threshold, NULL) * memory_mib / PERCENT;
    return quantity_parse(threshold) / (1 << MIB_SHIFT);
}

/* The kubelet adds up both reservations. A flag would replace the user's whole map, with its CPU and disk.
 * NULL: there is no flag left for kpeer, or the user reserves memory. */
static const char *choose_memory_flag(const struct kubelet *k)
{
    if (find_in_map(k, "systemReserved", "--system-reserved", "memory") ||
        find_in_map(k, "kubeReserved", "--kube-reserved", "memory") ||
        is_set(k, "reservedMemory", "--reserved-memory"))
        return NULL;
    if (!is_set(k, "systemReserved", "--system-reserved"))
        return "--system-reserved";
    return is_set(k, "kubeReserved", "--kube-reserved") ? NULL : "--kube-reserved";
}

static void reserve_memory(const struct exec_ctx *ctx, const struct kubelet *k, struct kubelet_defaults *out)
{
    cleanup_free char *meminfo = files_text(ctx, "/proc/meminfo");
    uint32_t memory_mib = parse_memory_mb(meminfo, "MemTotal:");
    uint32_t largest_mib = MIN(LARGEST_MIB, memory_mib / LARGEST_SHARE);
    uint32_t reserved_mib = MIN(FIXED_MIB + memory_mib / GROWING_SHARE, largest_mib);
    const char *flag = choose_memory_flag(k);

    /* A threshold of that size is the user's own reserve. Both together could leave the pods nothing. */
    if (!flag || read_eviction_mib(k, memory_mib) >= reserved_mib)
        return;
    out->reserved_bytes = (uint64_t)reserved_mib << MIB_SHIFT;
    text_append(out->flags, sizeof out->flags, " ", "%s=memory=%uMi", flag, reserved_mib);
}

static void collect_images_early(const struct exec_ctx *ctx, const struct kubelet *k,
                                 struct kubelet_defaults *out)
{
    struct statvfs disk;

    if (is_set(k, "imageGCHighThresholdPercent", "--image-gc-high-threshold") ||
        is_set(k, "imageGCLowThresholdPercent", "--image-gc-low-threshold"))
        return;
    if (statvfs(exec_at(ctx, "/var/lib/containerd"), &disk) != 0 &&
        statvfs(exec_at(ctx, "/var/lib"), &disk) != 0)
        return;
    uint64_t percent_bytes = (uint64_t)disk.f_blocks * disk.f_frsize / PERCENT;
    if (percent_bytes == 0)
        return;
    unsigned high =
        EVICTION_PERCENT - (unsigned)MIN(howmany(MARGIN_BYTES, percent_bytes), MARGIN_MAX_PERCENT);
    uint64_t free_percent = (uint64_t)disk.f_bavail * PERCENT / disk.f_blocks;
    /* The kubelet would at once delete the images that this host has got for its first pods. An offline host
     * could not pull them again. */
    if (high + free_percent <= PERCENT)
        return;
    text_append(out->flags, sizeof out->flags, " ",
                "--image-gc-high-threshold=%u --image-gc-low-threshold=%u", high, high - COLLECTED_PERCENT);
}

struct kubelet_defaults kubelet_defaults_choose(const struct exec_ctx *ctx)
{
    struct kubelet_defaults defaults = {0};
    struct kubelet k;

    unit_command_kubelet(ctx, &k.command);
    k.config = load_config(ctx, &k.command);
    reserve_memory(ctx, &k, &defaults);
    collect_images_early(ctx, &k, &defaults);
    json_decref(k.config);
    return defaults;
}
