/*
 * When this host synchronizes its loaded images: when its health check finds work, and when a member says
 * that the list has changed. The list itself is in Kubernetes, and only the executor reads it.
 */
#ifndef KPEER_NODE_IMAGES_H
#define KPEER_NODE_IMAGES_H

#include "protocol/node/part.h"
#include "protocol/node/rpc.h"

struct images {
    uint32_t step;
    bool due;
    bool canceled;
    uint32_t attempts; /* since the health check last found no work */
    uint64_t retry_ms;
    struct peer_id source; /* the member that announced the last change */
};

extern const struct part part_images;

/* A user has changed the list. */
void images_announce(struct node *n, uint64_t request);
void images_serve(struct node *n, struct member *from, const struct rpc *rpc);

/* Takes the result of a health check. */
void images_note(struct node *n, const struct step_result *r);

/* The master's reply to a request for the admin kubeconfig; `size` 0: refused. */
void images_kubeconfig(struct node *n, const uint8_t *bytes, size_t size);

#endif
