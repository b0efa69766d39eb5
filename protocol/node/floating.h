/* Keeps STEP_FLOATING running in a cluster that has a virtual IP or addresses for Services. */
#ifndef KPEER_NODE_FLOATING_H
#define KPEER_NODE_FLOATING_H

#include "protocol/node/node.h"
#include "protocol/node/part.h"

struct floating {
    bool published; /* a check has seen that the cluster has such addresses */
    uint32_t step;  /* 0: none runs */
    bool canceled;
    uint64_t retry_ms;
    char address[STEP_ADDRESS_BYTES]; /* of this host when the step began */
    struct floating_status status;
};

extern const struct part part_floating;

void floating_show(const struct node *n, struct node_status *out);

#endif
