/* What runs on a master beside the API server. Without it everything looks well until a host or a pod is
 * lost. */
#include <stdlib.h>

#include "peer/executor/health/health.h"
#include "peer/executor/host/parse.h"
#include "peer/executor/kube/files.h"
#include "protocol/base/mem.h"

#define TABLE_MAX ((size_t)1024 * 1024)

/* On whatever address. A table that cannot be read, as one of very many sockets, shows nothing wrong. */
bool health_listens(const struct exec_ctx *ctx, uint16_t port)
{
    static const char *const tables[] = {"/proc/net/tcp", "/proc/net/tcp6"};

    for (size_t i = 0; i < COUNT_OF(tables); i++) {
        cleanup_free char *text = NULL;
        size_t n = 0;

        if (files_read(ctx, tables[i], TABLE_MAX, &text, &n, NULL) != 0 || parse_tcp_listens(text, port))
            return true;
    }
    return false;
}

void health_controllers(struct health *h)
{
    static const struct {
        uint16_t port;
        const char *text;
    } parts[] = {
        {10257, "the controller manager does not run: the pods of a lost host stay lost"},
        {10259, "the scheduler does not run: new pods get no host"},
    };

    if (!files_exists(h->ctx, "/etc/kubernetes/manifests/kube-apiserver.yaml"))
        return;
    for (size_t i = 0; i < COUNT_OF(parts); i++) {
        if (health_listens(h->ctx, parts[i].port))
            continue;
        health_tell(h, "controllers", "`sudo journalctl -u kubelet -n 50`; `ls /etc/kubernetes/manifests`",
                    "%s", parts[i].text);
        return;
    }
}
