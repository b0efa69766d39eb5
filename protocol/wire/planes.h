/*
 * The hosts whose control planes make up a cluster: a step's blob, by which the root side knows whom to ask
 * and who may stay a member of etcd. Pure.
 */
#ifndef KPEER_PLANES_H
#define KPEER_PLANES_H

#include "protocol/wire/step.h"

#define PLANES_MAX   8
#define PLANES_BYTES 2048

struct planes {
    size_t count;
    struct plane {
        char name[STEP_NAME_BYTES]; /* of its Node, and in etcd */
        char address[STEP_ADDRESS_BYTES];
    } host[PLANES_MAX];
};

extern const struct schema plane_schema;

/* Returns the length. */
size_t planes_encode(const struct planes *p, uint8_t out[static PLANES_BYTES]);
int planes_decode(const uint8_t *bytes, size_t n, struct planes *out, struct err *err);
const struct plane *planes_find(const struct planes *p, const char *name); /* NULL: it is none of them */
bool planes_has(const struct planes *p, const char *name);

#endif
