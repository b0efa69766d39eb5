/* A host has no copy of a file if the damage is older than this kpeer, or its state directory has suffered.
 */
#include <errno.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/base/tls/x509.h"
#include "peer/executor/base/waiting.h"
#include "peer/executor/checks/drift/files.h"
#include "peer/executor/cluster/controlplane/plane.h"
#include "peer/executor/cluster/kube.h"
#include "peer/executor/host/kubeadm/config/custom.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/repair/parts.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define KUBELET       "/var/lib/kubelet/"
#define FIRST_PAIR    KUBELET "pki/kubelet-client-repaired.pem"
#define NOT_READY_MS  120000
#define JOIN_AGAIN_MS 5000

int repair_recover_keys(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                        struct err *err)
{
    cleanup_parts struct parts_folder parts = {0};
    struct record record;
    int rc = record_verify(step->record, step->record_bytes, &record, err);

    (void)result;
    if (rc == 0)
        rc = parts_open(ctx, step, &record, &parts, NULL, err);
    for (size_t i = 0; rc == 0 && parts_pki[i]; i++)
        rc = drift_supply_copy(ctx, TEXTF(KUBE_PKI "/%s", parts_pki[i]), PARTS_PATH(&parts, parts_pki[i]),
                               err);
    return rc;
}

bool repair_is_cluster_key(const char *path)
{
    return text_after(path, KUBE_PKI "/") && text_is_one_of(path + strlen(KUBE_PKI "/"), parts_pki);
}

/* Such as an EncryptionConfiguration. */
static int place_missing_files(struct exec_ctx *ctx, const json_t *custom, struct err *err)
{
    json_auto_t *missing = json_object();

    json_each_member (path, file, json_object_get(custom, "files"))
        if (!files_lexists(ctx, path))
            json_object_set(yamljson_object(missing, "files"), path, file);
    return custom_place_files(ctx, missing, err);
}

static int run_phase(struct repair *r, const struct plane_phase *phase, const char *component,
                     bool keeps_edits, struct err *err)
{
    cleanup_text char *document = NULL;
    json_auto_t *custom = NULL;
    struct kubeadm kubeadm;
    int rc = custom_load(r->ctx, &custom, err);

    if (!keeps_edits)
        json_object_del(json_object_get(custom, "edits"), component);
    if (rc == 0 && phase->part)
        rc = custom_cluster_document(r->ctx, r->step->node_name, r->step->address, &document, err);
    else if (rc == 0 && /* only kpeer's own documents have the kubelet's configuration */
             (kubeadm_at_hand(r->ctx, &kubeadm, err) ||
              plane_own_document(r->ctx, r->step, &r->record, kubeadm.version, &document, err) ||
              custom_merge(custom, kubeadm.api, &document, err)))
        rc = err->code;
    if (rc == 0)
        rc = place_missing_files(r->ctx, custom, err);
    if (rc == 0)
        rc = custom_begin_repair(r->ctx, custom, document, err);
    if (rc == 0)
        rc = plane_phase(r->ctx, phase, "repair", document, err);
    custom_end_repair(r->ctx, custom, rc ? NULL : component);
    return rc;
}

/* kubeadm embeds the first certificate. This leaves the files as its phase kubelet-finalize does. */
static int renew_kubelet_identity(struct repair *r, struct err *err)
{
    json_auto_t *config = NULL;
    cleanup_text char *text = NULL;
    size_t n = 0;

    if (repair_set_aside(r, KUBE_KUBELET, err) || repair_set_aside(r, API_CERTIFICATE, err) ||
        run_phase(r, &(struct plane_phase){"kubeconfig", "kubelet", NULL}, NULL, true, err) ||
        files_load(r->ctx, KUBE_KUBELET, &config, err))
        return err->code;
    cleanup_free char *cert = x509_decode(jpath_text(config, "users.0.user.client-certificate-data"), &n);
    cleanup_text char *key = x509_decode(jpath_text(config, "users.0.user.client-key-data"), &n);
    json_auto_t *pair = cert && key ? json_sprintf("%s%s", cert, key) : NULL;
    if (!pair || json_object_set_new(jpath_at(config, "users.0"), "user",
                                     json_pack("{s:s, s:s}", "client-certificate", API_CERTIFICATE,
                                               "client-key", API_CERTIFICATE)))
        return err_set(err, KPEER_EINVAL, "kubeadm has written an invalid " KUBE_KUBELET);
    if (files_put(r->ctx, FIRST_PAIR, json_string_value(pair), 0600, err) ||
        yamljson_emit(config, &text, &n, err) || files_put(r->ctx, KUBE_KUBELET, text, 0600, err))
        return err->code;
    return symlink(FIRST_PAIR, exec_at(r->ctx, API_CERTIFICATE))
               ? err_errno(err, errno, "cannot create " API_CERTIFICATE)
               : 0;
}

int repair_regenerate(struct repair *r, const char *path, bool keeps_edits, struct err *err)
{
    const char *in_pki = text_after(path, KUBE_PKI "/");
    char *stem = TEXTF("%.*s", (int)(strrchr(path, '.') - path), path);
    const char *name = strrchr(stem, '/') + 1;

    if (repair_is_cluster_key(path)) /* kubeadm would create a new one, which no other host trusts */
        return err_set(err, KPEER_ENOTFOUND, "this host has no copy of %s", path);
    if (strcmp(path, KUBE_KUBELET) == 0 || strcmp(path, API_CERTIFICATE) == 0)
        return renew_kubelet_identity(r, err);
    if (repair_set_aside(r, path, err))
        return err->code;
    for (size_t i = 0; i < PLANE_PODS; i++)
        if (strcmp(path, COMPONENT_MANIFEST(plane_pods[i].name)) == 0)
            return run_phase(r, &plane_pods[i].phase, name, keeps_edits, err);
    if (!in_pki && !text_after(path, KUBELET))
        return run_phase(r, &(struct plane_phase){"kubeconfig", name, NULL}, NULL, true, err);
    if (repair_set_aside(r, in_pki ? TEXTF("%s.crt", stem) : KUBELET "config.yaml", err) ||
        repair_set_aside(r, in_pki ? TEXTF("%s.key", stem) : KUBELET "kubeadm-flags.env", err))
        return err->code;
    return run_phase(r,
                     &(struct plane_phase){in_pki ? "certs" : "kubelet-start",
                                           in_pki ? parts_flatten(stem + (in_pki - path)) : NULL, NULL},
                     NULL, true, err);
}

/* kubeadm refuses the name of a Node that is still Ready, so this waits for the Node's lease to expire. */
int repair_join(struct repair *r, struct err *err)
{
    static const char *const replaced[] = {
        KUBE_KUBELET,  KUBE_CA_CERT,          "/etc/kubernetes/bootstrap-kubelet.conf",
        KUBELET "pki", KUBELET "config.yaml", KUBELET "kubeadm-flags.env"};
    uint64_t until_ms = clock_ms() + NOT_READY_MS;
    int rc;

    do {
        rc = exec_systemctl(r->ctx, "stop", "kubelet", err);
        for (size_t i = 0; rc == 0 && i < COUNT_OF(replaced); i++)
            rc = repair_set_aside(r, replaced[i], err);
        if (rc)
            return rc;
        rc = kube_join(r->ctx, r->step, NULL, err);
    } while (rc == KPEER_EIO && waiting_until(r->ctx, until_ms, JOIN_AGAIN_MS));
    return rc ? err_hint(err, "fix that, then: `sudo kpeer repair %s`", HINT_WORD(r->step->node_name)) : 0;
}
