/*
 * What applications need of the hosts, as the acting master gives it: one look at the cluster (apps.c), and
 * in it addresses for Services (services.c), volumes for claims (volumes.c) and certificates for kubelets
 * (serving.c). Used by these files alone.
 */
#ifndef KPEER_KUBE_OBJECTS_H
#define KPEER_KUBE_OBJECTS_H

#include <jansson.h>

#include "peer/executor/base/context.h"
#include "protocol/wire/volumes.h"

/* Whether a host can create volumes, and how large. */
struct apps_disk {
    bool known;
    double bytes;
    char refusal[256]; /* why it cannot; else empty */
};

/* A host that is heard, what it reported, and what it is to do. */
struct apps_node {
    struct apps_host host;
    struct apps_report report;
    bool reported;
    struct apps_order order;
    bool ordered;
    uint32_t free_volumes, new_volumes;
    struct apps_disk disk;
    struct volume_note volume_report, volume_order;
    bool has_volume_report; /* false with an older kpeer there */
};

struct apps_look {
    struct exec_ctx *ctx;
    bool waited; /* who has not reported will not */
    bool again;  /* something is unfinished, and no change of the API will announce its end */
    bool owes;   /* not all reservations of volumes are known to be complete */
    bool has_reports;
    enum apps_versions versions;
    struct err volume_error; /* of the last volume_write that failed */
    bool api_is_silent;      /* that write got no response */
    struct apps_node *node;  /* by name */
    size_t nodes;
    char missed[APPS_MISSED_MAX][STEP_ADDRESS_BYTES]; /* the addresses of members whose agent is silent */
    size_t missed_count;
    json_t *items; /* of the kinds that the present part needs */
};

/* Text in an object, by a path of names ("metadata", "name", NULL); "" where there is none. */
const char *apps_text(const json_t *from, ...) __attribute__((sentinel));

const char *apps_name(const json_t *object);
const char *apps_annotation(const json_t *object, const char *key);
bool apps_is_kind(const json_t *item, const char *kind);

/* Among l->items; NULL: there is none. */
json_t *apps_find_item(const struct apps_look *l, const char *kind, const char *name);

/* NULL: no host of this name is heard. */
struct apps_node *apps_find_host(const struct apps_look *l, const char *name);

#define APPS_TIME_FORMAT "%Y-%m-%dT%H:%M:%SZ"

/* The present time, as a new string. */
json_t *apps_now(void);

/* A Warning about an object of API version v1, which `kubectl describe` shows. */
json_t *apps_event(const char *kind, const char *space, const char *name, const char *uid, const char *reason,
                   const char *message);

#define APPS_REQUESTS_PATH "/apis/certificates.k8s.io/v1/certificatesigningrequests"
#define APPS_VOLUMES_PATH  "/api/v1/persistentvolumes"
#define APPS_CLAIMS_PATH   "/api/v1/persistentvolumeclaims"
#define APPS_CLASSES_PATH  "/apis/storage.k8s.io/v1/storageclasses"

#endif
