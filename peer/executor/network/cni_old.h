/* The former names of cni.h, until their last caller is converted. */
#ifndef KPEER_CNI_OLD_H
#define KPEER_CNI_OLD_H

#define CNI_FLANNEL          "10-flannel.conflist"
#define CNI_TRAFFIC_BYTES    56
#define FLANNEL_VXLAN_PORT   CNI_VXLAN_PORT
#define FLANNEL_IMAGE_BYTES  PARSE_IMAGE_BYTES
#define flannel_tunnel       cni_tunnel
#define flannel_tunnel_of    cni_builtin.tunnel
#define cni_is_flannel(ctx)  (cni_of(ctx)->managed)
#define cni_restart_flannel  cni_restart
#define cni_bridge_is_former cni_is_bridge_stale

void cni_traffic(const struct exec_ctx *ctx, char out[static CNI_TRAFFIC_BYTES]);
bool cni_lacks_routes(const struct exec_ctx *ctx);
int flannel_manifest(const struct executor_config *cfg, char **out, size_t *n, struct err *err);
int flannel_images(const char *manifest, size_t manifest_bytes, char (*names)[FLANNEL_IMAGE_BYTES],
                   size_t max, size_t *count, struct err *err);

#endif
