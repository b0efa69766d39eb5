/*
 * Which host answers for a floating address. The hosts on a link decide that by ARP alone, so it needs no
 * master, no majority and no connection between agents. The rules extend those of RFC 5227:
 *
 *   1. A host takes an address only after three probes have had no answer. Three probes for a silent holder
 *      count for all of its addresses.
 *   2. A holder sends a claim at each beat. A claim vouches for all that its sender has claimed in the same
 *      epoch, and the epoch changes whenever a host gives up an address.
 *   3. A host that has heard no such claim for HOLDER_SILENCE_MS probes again. While the holder's kernel
 *      answers, and so forwards the traffic, it waits up to HOLDER_GRACE_MS for the holder's agent.
 *   4. Of two holders, the one that has served the clients stays (holder_contest.c). All yield to a device.
 *   5. A host that can serve an address takes it from a holder that cannot.
 *   6. A host sends one frame in HOLDER_GAP_MS, because switches disable a port that sends 15 in a second.
 *
 * Only an announcement changes the clients' ARP caches. Other claims are quiet, so that a host that returns
 * with addresses that it should not have breaks no connection.
 *
 * Pure. The callers are peer/executor/apps/loadbalancer/announce.c and the simulator.
 */
#ifndef KPEER_HOLDER_H
#define KPEER_HOLDER_H

#include "protocol/base/ipset.h"

#define HOLDER_ADDRESSES_MAX (IPSET_MAX + 1) /* and the virtual IP */
#define HOLDER_PEERS_MAX     128
#define HOLDER_MAC_BYTES     6
#define HOLDER_SILENCE_MS    1400
#define HOLDER_GRACE_MS      10000
#define HOLDER_GAP_MS        110
#define HOLDER_BLOCK         24 /* addresses in a summary */
#define HOLDER_LONG_AGO      UINT32_MAX

enum holder_word {
    HOLDER_PROBE,
    HOLDER_CLAIM,
    HOLDER_RELEASE,
    HOLDER_USE,      /* only received: a packet from that address that is not one of this cluster's words */
    HOLDER_QUESTION, /* only received: a client's ARP request */
    HOLDER_ANSWER,   /* only sent: the reply to it */
};

/* The sender's state. The sets have the bit `address % HOLDER_BLOCK`, for the block of the frame's address.
 */
struct holder_summary {
    bool owes; /* more probes wait for its answer */
    uint32_t held;
    uint32_t changed; /* if held: in its latest takeover; otherwise: just released */
    uint32_t offered; /* it cannot serve them */
    /* How long ago its latest takeover began, a client used it, and it was cut off or paused. */
    uint32_t took_ms, served_ms, absent_ms;
};

struct holder_frame {
    enum holder_word word;
    uint32_t address;
    uint8_t mac[HOLDER_MAC_BYTES]; /* the sender's; in an answer the client's */
    uint32_t host;                 /* the own address of that machine; 0 in a probe and in an announcement */
    uint16_t epoch;
    struct holder_summary summary;
};

/* How well this host can serve an address. */
enum holder_fitness {
    HOLDER_BARRED,   /* it releases the address */
    HOLDER_UNABLE,   /* it keeps the address until a better host takes it */
    HOLDER_IMPAIRED, /* likewise, but it takes an address that no other host wants */
    HOLDER_UNSTEADY, /* it neither offers an address nor accepts an offer */
    HOLDER_ABLE,
};

struct holder_wish {
    uint32_t address;
    enum holder_fitness fitness;
    bool local;  /* its holder's kernel answers for it: the virtual IP */
    bool shared; /* every host's kernel answers for it, so an answer does not mean a device */
};

enum holder_state { HOLDER_STANDBY, HOLDER_PROBING, HOLDER_HOLDING, HOLDER_RELEASING };

struct holder_address {
    struct holder_wish wish;
    bool retired; /* it is forgotten as soon as it is released */
    enum holder_state state;
    unsigned sent; /* probes, announcements or releases in this state */
    uint64_t due_ms;
    uint8_t other[HOLDER_MAC_BYTES]; /* who was last seen to use it */
    uint16_t other_epoch;
    unsigned foreign; /* how many probes in a row another device has answered */

    /* While it is held. */
    uint64_t since_ms;
    uint64_t summarized_ms, announced_ms;
    bool owes_claim, owes_announcement;
    unsigned contests; /* in a row */
    uint64_t contested_ms;
    uint64_t asked_ms; /* 0: no client waits for an answer */
    uint8_t client_mac[HOLDER_MAC_BYTES];
    uint32_t client;
};

struct holder_peer {
    uint8_t mac[HOLDER_MAC_BYTES];
    uint32_t host; /* 0: unknown */
    uint64_t heard_ms;
    unsigned unanswered; /* probes since then */
    bool kernel_answers; /* since then */
};

struct holder {
    uint8_t mac[HOLDER_MAC_BYTES];
    uint32_t host;
    uint16_t epoch; /* starts at random */
    void (*send)(void *arg, const struct holder_frame *frame);
    void *arg;

    uint64_t slot_ms, beat_ms, quiet_beat_ms, wake_ms; /* when each is due */
    uint64_t patient_ms;                               /* until then a probe may still be answered */
    bool answered_last;
    bool is_awaited; /* a host has asked this one's kernel */
    size_t turn;
    /* When each happened last; 0: never. */
    uint64_t ran_ms, paused_ms, received_ms, absent_ms, served_ms, announced_ms, took_ms;
    uint64_t pause_began_ms;
    uint64_t takeover_ms; /* when the latest series of takes began */
    uint64_t client_ms;   /* becomes served_ms after a delay */

    size_t count;
    struct holder_address address[HOLDER_ADDRESSES_MAX];
    struct holder_peer peer[HOLDER_PEERS_MAX];
    size_t peers_seen;
};

/* Replaces the list of addresses. */
void holder_set(struct holder *h, const struct holder_wish *wishes, size_t count, uint64_t now_ms);

/* Continues to hold an address of the list that this host held until its agent restarted. */
void holder_resume(struct holder *h, uint32_t address, uint64_t now_ms);

void holder_hear(struct holder *h, const struct holder_frame *frame, uint64_t now_ms);

/* An IP packet for `address` has arrived since the last tick. */
void holder_note_traffic(struct holder *h, uint32_t address, uint64_t now_ms);

/* Call it after the others as well. Returns when it is due again. */
uint64_t holder_tick(struct holder *h, uint64_t now_ms);

bool holder_holds(const struct holder *h, uint32_t address);

/* A single answer may come from the kernel of a host that is not known yet. */
static inline bool holder_is_foreign(const struct holder_address *a)
{
    return a->foreign > 1;
}

#endif
