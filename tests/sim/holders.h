/* The world of sim-holders: hosts, a client and a device on one link, on a virtual clock. */
#ifndef KPEER_SIM_HOLDERS_H
#define KPEER_SIM_HOLDERS_H

#include "protocol/formation/holder.h"

#define HOSTS_MAX     6
#define ISLANDS       (HOSTS_MAX + 1) /* the client and the device are in island 0 */
#define FRAMES_MAX    4096
#define STEP_MS       10
#define FIRST_ADDRESS 1010
#define RATE_MAX      10 /* frames of a host in any second */

struct host {
    struct world *world;
    struct holder holder;
    struct holder_wish wish[IPSET_MAX];
    bool runs;
    bool kernel_runs; /* although the agent does not */
    unsigned island;
    uint64_t wake_ms;
    uint64_t sent_ms[RATE_MAX];
    size_t sent;
};

struct sent {
    struct holder_frame frame;
    unsigned island;
};

struct world {
    uint64_t random;
    uint64_t now_ms;
    unsigned loss; /* percent */
    size_t hosts;
    size_t addresses;
    struct host host[HOSTS_MAX];
    uint32_t device;               /* its address; 0: it is off */
    uint64_t client_gap_ms;        /* between the client's packets to each address; 0: it is idle */
    bool client_asks;              /* for an address at every step */
    struct host *cache[IPSET_MAX]; /* the client's ARP cache */
    size_t cache_changes;
    bool has_flooded;
    size_t frames;
    struct sent wire[FRAMES_MAX];
};

unsigned world_draw(struct world *w, size_t limit);
void world_start_host(struct world *w, struct host *h);
void world_send(void *host, const struct holder_frame *frame);
bool world_holds(const struct host *h, size_t k);
void world_step(struct world *w);

#endif
