/*
 * What the acting master and the hosts tell each other so that Services get an address and claims a volume.
 *
 * STEP_APPS gets the hosts that are heard (struct apps_hosts) and answers what it has to know or have done
 * there (struct apps_orders): each host gets its part, an order, and answers with a report, which goes into
 * the next STEP_APPS. The core carries orders and reports without looking into them. Pure.
 */
#ifndef KPEER_APPS_H
#define KPEER_APPS_H

#include "protocol/wire/schema.h"
#include "protocol/wire/step.h"

#define APPS_MISSED_MAX   16 /* failed members in a look */
#define APPS_PORTS_MAX    512
#define APPS_PORTS_ASKED  32 /* in one order: 0.8.0 decodes no more */
#define APPS_SPARE_MAX    8
#define APPS_VOLUME_BYTES 13   /* 12 hex digits and their NUL: the name of a volume's folder */
#define APPS_NOTE_BYTES   8192 /* the largest order or report */

#define APPS_VOLUME_NOTE_BYTES (36 * 1024) /* the largest note about volumes (protocol/wire/volumes.h) */
#define APPS_JOINED_BYTES      (APPS_NOTE_BYTES + APPS_VOLUME_NOTE_BYTES + 16)

/* A port and its protocol, as one number. */
enum apps_protocol { APPS_TCP = 0, APPS_UDP = 1, APPS_SCTP = 2 };
#define APPS_PORT(protocol, port) ((uint32_t)(protocol) << 16 | (uint16_t)(port))
/* In an order: report every port in use, not only those that are named. */
#define APPS_LIST_ALL_PORTS APPS_PORT(APPS_TCP, 0)
/* In a report's `asked`: `used` has every port in use. */
#define APPS_ALL_PORTS_LISTED APPS_PORT(APPS_UDP, 0)

struct apps_ports {
    size_t count;
    uint32_t port[APPS_PORTS_MAX];
};

struct apps_volumes {
    size_t count;
    char name[APPS_SPARE_MAX][APPS_VOLUME_BYTES];
};

struct apps_order {
    struct apps_ports ports; /* does the host itself use any of them? */
    uint32_t spare;          /* have so many empty folders ready beside those that are known */
};

struct apps_report {
    struct apps_ports asked; /* as in the order */
    struct apps_ports used;  /* … those that the host uses */
    struct apps_volumes spare;
    uint32_t disk_mb; /* size of the disk that they are on */
};

/* The decoders also take a joined note (apps_join). */
int apps_order_encode(const struct apps_order *o, uint8_t **out, size_t *n, struct err *err);
int apps_order_decode(const uint8_t *bytes, size_t n, struct apps_order *out, struct err *err);
int apps_report_encode(const struct apps_report *r, uint8_t **out, size_t *n, struct err *err);
int apps_report_decode(const uint8_t *bytes, size_t n, struct apps_report *out, struct err *err);

bool apps_has_port(const struct apps_ports *ports, uint32_t port);
/* False: there is no room. */
bool apps_add_port(struct apps_ports *ports, uint32_t port);
bool apps_add_volume(struct apps_volumes *volumes, const char *name);
bool apps_is_volume(const char *name);

/* An order or a report, and the note about volumes that goes with it. Messages carry the two as separate
 * fields. Steps get them joined. */
struct apps_parts {
    const uint8_t *note, *volumes; /* borrowed; `volumes` may be NULL */
    size_t note_bytes, volumes_bytes;
};
int apps_join(const struct apps_parts *parts, uint8_t **out, size_t *n, struct err *err);
struct apps_parts apps_split(const uint8_t *bytes, size_t n);

/* One host of a list: its Node's name, its address, and an order or a report; `note` NULL: none. The list is
 * an array of them, and before it in STEP_APPS' blob whether the hosts that have not answered are waited for
 * no longer. */
struct apps_host {
    char name[STEP_NAME_BYTES];
    char address[STEP_ADDRESS_BYTES];
    bool identified;     /* it has joined, and the master is linked to it at this address */
    bool proven;         /* … and has reached its pod */
    bool due;            /* its volumes have to be checked; in an order: they are */
    const uint8_t *note; /* joined; borrowed */
    size_t note_bytes;
};
void apps_put_host(struct pack_writer *w, const struct apps_host *h);
void apps_read_host(struct pack_reader *r, struct apps_host *h);

#endif
