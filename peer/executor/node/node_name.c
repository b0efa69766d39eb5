#include "peer/executor/node/node_name.h"

#include <openssl/bio.h>
#include <openssl/x509.h>
#include <string.h>

#include "peer/executor/api/api.h"
#include "peer/executor/kube/files.h"
#include "peer/executor/node/kubelet.h"
#include "peer/executor/node/maintenance.h"
#include "peer/executor/pki/x509.h"
#include "protocol/base/mem.h"

#define PREFIX  "system:node:"
#define GONE_MS 10000 /* a kubelet that was just started has made its Node by then */

void node_name_read(const struct exec_ctx *ctx, char out[static STEP_NAME_BYTES])
{
    char subject[STEP_NAME_BYTES + sizeof PREFIX] = "";
    cleanup_x509 X509 *cert = x509_load(exec_at(ctx, API_CERTIFICATE));
    out[0] = '\0';
    if (cert)
        X509_NAME_get_text_by_NID(X509_get_subject_name(cert), NID_commonName, subject, sizeof subject);
    if (strncmp(subject, PREFIX, strlen(PREFIX)) == 0)
        (void)mem_copy_text(out, STEP_NAME_BYTES, subject + strlen(PREFIX));
}

/* A kubelet makes its Node when it starts, and never again. Its pods go on meanwhile. */
void node_gone(struct exec_ctx *ctx, const char *name, struct node_gone *gone)
{
    gone->since_ms = gone->since_ms ? gone->since_ms : clock_ms();
    if (gone->made_again || clock_ms() < gone->since_ms + GONE_MS || maintenance_node_is_deleted(ctx))
        return;
    gone->made_again = true;
    exec_say(ctx, "prove", -1, "the cluster has no Node %s: restarting the kubelet to register it", name);
    (void)maintenance_restart_kubelet(ctx, NULL); /* what comes of it is seen in any case */
}
