#include <string.h>

#include "peer/executor/network/flannel.h"

void cni_traffic(const struct exec_ctx *ctx, char out[static CNI_TRAFFIC_BYTES])
{
    struct cni_tunnel tunnel;
    cni_tunnel(ctx, &tunnel);
    memcpy(out, tunnel.traffic, CNI_TRAFFIC_BYTES);
}

bool cni_lacks_routes(const struct exec_ctx *ctx)
{
    bool lacks = false;
    (void)cni_find_loss(ctx, &(struct parse_node){.network_backend = "vxlan"}, &lacks);
    return lacks;
}

int flannel_images(const char *manifest, size_t manifest_bytes, char (*names)[FLANNEL_IMAGE_BYTES],
                   size_t max, size_t *count, struct err *err)
{
    struct parse_images images;
    int rc = flannel_read_images(manifest, manifest_bytes, &images, err);
    *count = images.count < max ? images.count : max;
    memcpy(names, images.names, *count * sizeof *names);
    return rc;
}
