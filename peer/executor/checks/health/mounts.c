/* What pods need from this host to mount their volumes: a program, and for iSCSI a module and a daemon. */
#include <string.h>

#include "peer/base/iscsi.h"
#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/executor/apps/storage/volume_source.h"
#include "peer/executor/checks/health/cluster.h"
#include "peer/executor/checks/preflight/check.h"
#include "peer/executor/checks/preflight/initiator.h"
#include "peer/executor/host/packages/packages.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define LONGHORN_DRIVER "driver.longhorn.io"
#define LONGHORN_TARGET "iqn.2019-10.io.longhorn:"

enum helper_id { HELPER_NFS, HELPER_ISCSI, HELPER_COUNT };

static const struct helper {
    const char *type, *program, *package;
} helpers[HELPER_COUNT] = {
    [HELPER_NFS] = {"nfs", "mount.nfs", "nfs-common"},
    [HELPER_ISCSI] = {"iscsi", "iscsiadm", INITIATOR_PACKAGE},
};

/* Each member is a pod that waits for a volume of that kind, or NULL. */
struct waiting_pods {
    const json_t *by_helper[HELPER_COUNT];
    const json_t *for_longhorn;
};

/* ---- which pods wait ---- */

/* Most CSI drivers have their programs in their image, but those for iSCSI run the host's iscsiadm. Longhorn
 * serves a ReadWriteMany volume over NFS. */
static void note_csi_volume(struct waiting_pods *waiting, const json_t *spec, const json_t *pod)
{
    const json_t *attributes = jpath_at(spec, "csi.volumeAttributes");
    bool is_longhorn = jpath_is(spec, "csi.driver", LONGHORN_DRIVER);
    bool is_synology = jpath_is(spec, "csi.driver", "csi.san.synology.com");
    bool is_shared = jpath_contains(jpath_at(spec, "accessModes"), "ReadWriteMany");

    if (is_longhorn)
        waiting->for_longhorn = pod;
    if (is_longhorn && is_shared)
        waiting->by_helper[HELPER_NFS] = pod;
    if (is_longhorn || (is_synology && jpath_is(attributes, "protocol", "iscsi")) ||
        jpath_is(attributes, "node_attach_driver", "iscsi")) /* democratic-csi, under any name */
        waiting->by_helper[HELPER_ISCSI] = pod;
}

/* `source` is a pod's volume, or the spec of a PersistentVolume. */
static void note_volume(struct waiting_pods *waiting, const json_t *source, const json_t *pod)
{
    for (size_t i = 0; i < HELPER_COUNT; i++)
        if (json_object_get(source, helpers[i].type))
            waiting->by_helper[i] = pod;
    note_csi_volume(waiting, source, pod);
}

static struct waiting_pods find_waiting(const struct health *h)
{
    struct waiting_pods waiting = {0};
    json_auto_t *claims = json_object();

    json_each (pod, json_object_get(h->pods, "items")) {
        /* It exits without iscsiadm. No claim is bound then, so no pod with a claim gets a host. */
        if (jpath_is(pod, "metadata.labels.app", "longhorn-manager") &&
            !exec_has_program(helpers[HELPER_ISCSI].program))
            waiting.by_helper[HELPER_ISCSI] = pod;
        if (!jpath_is(pod, "status.phase", "Pending"))
            continue;
        json_each (volume, jpath_at(pod, "spec.volumes"))
            note_volume(&waiting, volume_source_find(h->ctx, claims, pod, volume), pod);
    }
    return waiting;
}

/* ---- what they wait for ---- */

/* NULL: this host is ready for such volumes. */
static const char *find_obstacle(struct exec_ctx *ctx, enum helper_id id, char out[static PATH_MAX + 1])
{
    if (!exec_has_program(helpers[id].program))
        return text_print(out, "%s is not installed", helpers[id].program);
    return id == HELPER_ISCSI ? initiator_find_obstacle(ctx) : NULL;
}

/* `config set` replaces the whole list, so the command repeats the present packages. */
static void advise_packages(const struct exec_ctx *ctx, const json_t *needed,
                            char next[static ERR_HINT_BYTES])
{
    const struct packages_config *cfg = &ctx->cfg->packages;
    char added[ERR_HINT_BYTES] = "";
    char present[PATH_MAX] = "";

    json_each (package, needed)
        if (!packages_is_extra(ctx, json_string_value(package)))
            text_append(added, sizeof added, ",", "%s", json_string_value(package));
    for (size_t i = 0; i < cfg->extra_count; i++)
        text_append(present, sizeof present, "", "%s,", cfg->extra[i]);
    const char *command = TEXTF("`sudo kpeer config set packages.extra=%s`  # prepares all hosts",
                                HINT_WORD(TEXTF("%s%s", present, added)));

    if (!added[0])
        text_format(next, ERR_HINT_BYTES, CHECK_FIX);
    else if (strlen(command) < ERR_HINT_BYTES)
        text_format(next, ERR_HINT_BYTES, "%s", command);
    else
        text_format(next, ERR_HINT_BYTES, "add %s to the setting packages.extra", added);
}

static void report_pod(struct health *h, const json_t *pod, const char *obstacle, const char *next)
{
    const char *detail = TEXTF("%s, so pod %s/%s cannot start", obstacle,
                               jpath_text(pod, "metadata.namespace"), jpath_text(pod, "metadata.name"));

    probe_add(h->result, probe_finding(PROBE_MOUNT_HELPER, FINDING_WARN, detail, next));
}

/* One finding, whose command covers all waiting pods. */
static bool report_helpers(struct health *h, const struct waiting_pods *waiting)
{
    json_auto_t *needed = json_array();
    const json_t *pod = NULL;
    char first[STEP_DETAIL_BYTES] = "";
    char next[ERR_HINT_BYTES];

    for (enum helper_id id = 0; id < HELPER_COUNT; id++) {
        char text[PATH_MAX + 1];
        const char *obstacle = waiting->by_helper[id] ? find_obstacle(h->ctx, id, text) : NULL;

        if (!obstacle)
            continue;
        json_array_append_new(needed, json_string(helpers[id].package));
        if (pod)
            continue;
        pod = waiting->by_helper[id];
        mem_clip_words(first, sizeof first, obstacle);
    }
    if (!pod)
        return false;
    advise_packages(h->ctx, needed, next);
    report_pod(h, pod, first, next);
    return true;
}

void mounts_check(struct health *h)
{
    struct waiting_pods waiting = find_waiting(h);
    char disk[ISCSI_TEXT_BYTES];

    if (report_helpers(h, &waiting))
        return;
    if (waiting.for_longhorn && iscsi_find_multipath(h->ctx->cfg->root, LONGHORN_TARGET, disk))
        report_pod(h, waiting.for_longhorn, TEXTF("multipathd has taken Longhorn's disk %s", disk),
                   "exclude Longhorn's disks from multipath: see \"Longhorn\" in docs/network-storage.md");
}
