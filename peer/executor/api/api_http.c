/* Requests over HTTP, for health checks that run every few seconds and for a host without a kubeconfig. */
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/executor/api/api.h"
#include "peer/executor/kube/files.h"
#include "peer/executor/kubeadm/kubeadm.h"
#include "peer/executor/kube/manifest.h"
#include "peer/executor/pki/x509.h"
#include "peer/executor/kube/yamltree.h"
#include "protocol/base/address.h"
#include "protocol/base/mem.h"

#define CLUSTER_INFO "/api/v1/namespaces/kube-public/configmaps/cluster-info"

static int send_to(const char *endpoint, struct web_request request, struct web_answer *out, struct err *err)
{
    char address[STEP_ADDRESS_BYTES];
    struct address where;
    uint16_t port = 443;
    int code = address_parse_endpoint(endpoint, &where, &port, err);

    memset(out, 0, sizeof(*out));
    if (code)
        return code;
    address_text(&where, address);
    request.address = address;
    cleanup_fd int fd = web_connect(address, port);
    return fd < 0 ? err_set(err, KPEER_EIO, "%s", strerror(-fd)) : web_ask(fd, &request, out, err);
}

static bool copy_credential(struct yamltree *kubeconfig, const char *field, int fd)
{
    const char *base64 = yamltree_find(kubeconfig, field);
    size_t n = 0;
    char *pem = base64 ? x509_decode(base64, &n) : NULL;
    bool copied = pem && write(fd, pem, n) == (ssize_t)n;

    mem_free_secret(pem, n);
    return copied;
}

/* Copies the administrator's certificate and key into the memory file `fd`. */
static int copy_admin(const struct exec_ctx *ctx, int fd, struct err *err)
{
    cleanup_tree struct yamltree tree = {0};
    int code = files_load(ctx, KUBE_ADMIN, &tree, err);

    if (code == 0 && (!copy_credential(&tree, "users/0/user/client-certificate-data", fd) ||
                      !copy_credential(&tree, "users/0/user/client-key-data", fd)))
        code = err_set(err, KPEER_EINVAL, "cannot read the certificate in " KUBE_ADMIN);
    return code;
}

/* To the server that this host's kubelet uses, as that kubelet or as the administrator. */
static int send_as(const struct exec_ctx *ctx, bool as_admin, struct web_request request,
                   struct web_answer *out, struct err *err)
{
    cleanup_fd int fd = as_admin ? memfd_create("admin", MFD_CLOEXEC) : -1;
    const struct web_client own = {.ca = exec_at(ctx, KUBE_CA_CERT),
                                   .own_file = as_admin ? TEXTF("/proc/self/fd/%d", fd)
                                                        : exec_at(ctx, API_CERTIFICATE)};
    cleanup_tree struct yamltree tree = {0};
    int code = as_admin ? copy_admin(ctx, fd, err) : 0;

    memset(out, 0, sizeof(*out));
    if (code == 0)
        code = files_load(ctx, KUBE_KUBELET, &tree, err);
    if (code)
        return code;
    const char *url = yamltree_find(&tree, "clusters/0/cluster/server");
    const char *server = url ? strstr(url, "://") : NULL;
    if (!server)
        return err_set(err, KPEER_EINVAL, KUBE_KUBELET " names no server");
    server += strlen("://");
    request.client = text_after(url, "https:") ? &own : NULL;
    code = send_to(server, request, out, err);
    return code ? err_wrap(err, "the API server at %s does not answer", server) : 0;
}

int api_send_as_admin(const struct exec_ctx *ctx, struct web_request request, struct web_answer *out,
                      struct err *err)
{
    return send_as(ctx, true, request, out, err);
}

static int patch_as(const struct exec_ctx *ctx, bool as_admin, const char *path, const char *type,
                    const json_t *patch, struct err *err)
{
    cleanup_free char *text = json_dumps(patch, JSON_COMPACT);
    struct web_answer a;

    if (!text)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    int code = send_as(ctx, as_admin, (struct web_request){.path = path, .patch = text, .patch_type = type},
                       &a, err);
    if (code == 0 && a.status != 200 && a.status != 201)
        code = err_set(err, a.status == 404 ? KPEER_ENOTFOUND : KPEER_EIO,
                       "the API server rejects a change of %s (%d)", path, a.status);
    free(a.body);
    return code;
}

int api_patch(const struct exec_ctx *ctx, const char *path, const json_t *patch, struct err *err)
{
    return patch_as(ctx, false, path, "application/merge-patch+json", patch, err);
}

int api_patch_as_admin(const struct exec_ctx *ctx, const char *path, const json_t *patch, struct err *err)
{
    return patch_as(ctx, true, path, "application/merge-patch+json", patch, err);
}

int api_patch_strategic(const struct exec_ctx *ctx, const char *path, const json_t *patch, struct err *err)
{
    return patch_as(ctx, true, path, "application/strategic-merge-patch+json", patch, err);
}

int api_apply(const struct exec_ctx *ctx, const char *path, const json_t *object, struct err *err)
{
    return patch_as(ctx, true, TEXTF("%s?fieldManager=kpeer&force=true", path),
                    "application/apply-patch+yaml", object, err);
}

static int get_path(const struct exec_ctx *ctx, const char *path, struct web_answer *out, struct err *err)
{
    return send_as(ctx, false, (struct web_request){.path = path}, out, err);
}

json_t *api_read(const struct exec_ctx *ctx, const char *path)
{
    json_t *object = NULL;

    return api_get(ctx, false, path, &object, NULL) == 0 ? object : NULL;
}

int api_get(const struct exec_ctx *ctx, bool as_admin, const char *path, json_t **out, struct err *err)
{
    struct web_answer a;
    int code = send_as(ctx, as_admin, (struct web_request){.path = path}, &a, err);
    json_t *object = code == 0 && a.status == 200 ? json_loadb(a.body, a.n, 0, NULL) : NULL;
    free(a.body);
    if (object) {
        *out = object;
        return 0;
    }
    if (code)
        return KPEER_EIO;
    code = a.status == 404 ? KPEER_ENOTFOUND : a.status == 403 ? KPEER_EREFUSED : KPEER_EIO;
    return err_set(err, code, "cannot read %s (%d)", path, a.status);
}

int api_find(const struct exec_ctx *ctx, const char *path, json_t **out, struct err *err)
{
    struct err why = {0};
    int code = api_get(ctx, true, path, out, &why);

    return code == 0 || code == KPEER_ENOTFOUND ? 0 : err_set(err, code, "%s", why.text);
}

json_t *api_read_as_admin(const struct exec_ctx *ctx, const char *path)
{
    json_t *object = NULL;

    return api_get(ctx, true, path, &object, NULL) == 0 ? object : NULL;
}

void api_follow(const struct exec_ctx *ctx, const char *path, bool (*follow)(void *arg, bool changed),
                void *arg)
{
    const char *url = TEXTF("%s%cwatch=true", path, strchr(path, '?') ? '&' : '?');
    struct web_answer answer;

    (void)send_as(ctx, false, (struct web_request){.path = url, .follow = follow, .arg = arg}, &answer, NULL);
}

/* Returns the response's status, or a negative error code. */
static int ask_on_socket(const struct exec_ctx *ctx, int fd, const char *address, const char *path,
                         struct err *err)
{
    const struct web_client own = {.ca = exec_at(ctx, KUBE_CA_CERT),
                                   .own_file = exec_at(ctx, API_CERTIFICATE)};
    struct web_answer a;
    int code = web_ask(fd, &(struct web_request){.address = address, .path = path, .client = &own}, &a, err);

    free(a.body);
    return code ? code : a.status;
}

bool api_is_ready_on(const struct exec_ctx *ctx, int fd, const char *address)
{
    return ask_on_socket(ctx, fd, address, "/readyz", NULL) == 200;
}

int api_check_socket(const struct exec_ctx *ctx, int fd, const char *address, struct err *err)
{
    int status = ask_on_socket(ctx, fd, address, "/version", err);
    return status < 0 ? status : 0;
}

int api_get_node(const struct exec_ctx *ctx, const char *name, struct web_answer *out, struct err *err)
{
    return get_path(ctx, TEXTF("/api/v1/nodes/%s", name), out, err);
}

int api_get_past_node(const struct exec_ctx *ctx, const char *name, const char *version,
                      struct web_answer *out, struct err *err)
{
    return get_path(
        ctx,
        TEXTF("/api/v1/nodes?fieldSelector=metadata.name%%3D%s&resourceVersion=%s&resourceVersionMatch=Exact",
              name, version),
        out, err);
}

int api_get_probe(const struct exec_ctx *ctx, const char *node_name, struct web_answer *out, struct err *err)
{
    return get_path(ctx,
                    TEXTF("/api/v1/namespaces/" PROBE_NAMESPACE "/pods?labelSelector=app%%3D" PROBE_NAME
                          "&fieldSelector=spec.nodeName%%3D%s",
                          node_name),
                    out, err);
}

bool api_is_starting(const struct exec_ctx *ctx)
{
    struct web_answer answer;
    bool ready = get_path(ctx, "/readyz", &answer, NULL) == 0 && answer.status == 200;

    free(answer.body);
    return !ready;
}

int api_get_cluster_info(const char *endpoint, struct web_answer *out, struct err *err)
{
    return send_to(endpoint, (struct web_request){.path = CLUSTER_INFO, .client = &(struct web_client){0}},
                   out, err);
}
