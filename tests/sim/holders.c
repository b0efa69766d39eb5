/*
 * sim-holders: hosts on one link run protocol/formation/holder.c on a virtual clock. Invariant 12 has three
 * parts:
 *
 *   - Soon after each of many random events, every address has exactly one holder in each partition that has
 *     an able host, and none beside a device.
 *   - After a single fault, each address is where it breaks the fewest connections.
 *   - No host sends more than RATE_MAX frames in a second.
 *
 *   sim-holders RUNS          no seed may break it
 *   sim-holders-faulty RUNS   each fault of FAULTS_OF_HOLDERS has to break it
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/fault.h"
#include "protocol/base/mem.h"
#include "tests/sim/holders.h"

#define FEW_ADDRESSES 12
#define EVENTS        12
#define MOVE_MS       3000 /* the promise, for a dead holder's first MOVED_AT_ONCE addresses */
#define MOVED_AT_ONCE 6
#define FURTHER_MS    120   /* for each further one */
#define UNKNOWN_MS    500   /* for each address that needs its own probes */
#define DEVICE_MS     1000  /* more, because an address that a device had is probed less often */
#define LOSSY_MS      25000 /* with a fifth of all frames lost */
#define LONG_FAULT_MS 20000

/* ---- holders ---- */

static bool is_right(const struct world *w, unsigned island, size_t k)
{
    size_t holders = 0;
    bool is_wanted = false;

    for (const struct host *h = w->host; h < w->host + w->hosts; h++) {
        if (!h->runs || h->island != island)
            continue;
        is_wanted |= h->wish[k].fitness != HOLDER_BARRED;
        holders += world_holds(h, k) ? (h->wish[k].fitness != HOLDER_BARRED ? 1U : 2U) : 0U;
    }
    return holders == (is_wanted && (island != 0 || FIRST_ADDRESS + k != w->device));
}

/* False: an address was wrong for longer than `allowed_ms`. */
static bool run_checked(struct world *w, uint64_t ms, uint64_t allowed_ms)
{
    uint64_t wrong_ms[ISLANDS][FEW_ADDRESSES] = {{0}};

    for (uint64_t until_ms = w->now_ms + ms; w->now_ms < until_ms;) {
        world_step(w);
        for (size_t i = 0; w->now_ms % 50 == 0 && i < 3 * w->addresses; i++) {
            uint64_t *one = &wrong_ms[i % 3][i / 3];

            *one = is_right(w, (unsigned)(i % 3), i / 3) ? 0 : *one + 50;
            if (*one > allowed_ms)
                return false;
        }
    }
    return true;
}

static void run_for(struct world *w, uint64_t ms)
{
    for (uint64_t until_ms = w->now_ms + ms; w->now_ms < until_ms;)
        world_step(w);
}

/* ---- many random events ---- */

enum event { PARTITION, HEAL, STOP, RESTART, RESUME, ELIGIBILITY, DEVICE, EVENT_KINDS };

/* A host that is resumed continues with the state that it had when it stopped. */
static void cause_event(struct world *w, enum event event)
{
    struct host *h = &w->host[world_draw(w, w->hosts)];
    struct holder_wish *wish = &h->wish[world_draw(w, w->addresses)];

    for (size_t i = 0; event <= HEAL && i < w->hosts; i++)
        w->host[i].island = event == HEAL ? 0 : world_draw(w, 3);
    if (event == STOP || event == RESUME)
        h->runs = event == RESUME;
    if (event == RESTART || event == ELIGIBILITY) {
        wish->fitness = wish->fitness == HOLDER_BARRED ? HOLDER_ABLE : HOLDER_BARRED;
        holder_set(&h->holder, h->wish, w->addresses, w->now_ms);
    }
    if (event == RESTART)
        world_start_host(w, h);
    if (event == DEVICE)
        w->device = w->device ? 0 : wish->address;
    h->wake_ms = 0;
}

static bool try_random_events(struct world *w)
{
    bool had_device = false;
    bool holds = true;

    w->loss = world_draw(w, 4) == 0 ? 20 : 0;
    w->addresses = 1 + world_draw(w, FEW_ADDRESSES);
    for (struct host *h = w->host; h < w->host + w->hosts; h++) {
        for (size_t k = 0; k < w->addresses; k++)
            h->wish[k].fitness = world_draw(w, 4) > 0 ? HOLDER_ABLE : HOLDER_BARRED;
        world_start_host(w, h);
    }
    for (int i = 0; holds && i < EVENTS; i++) {
        had_device |= w->device != 0;
        uint64_t allowed_ms =
            w->loss ? LOSSY_MS : MOVE_MS + (w->addresses - 1) * UNKNOWN_MS + (had_device ? DEVICE_MS : 0);

        holds = run_checked(w, world_draw(w, 2 * allowed_ms), allowed_ms);
        cause_event(w, (enum event)world_draw(w, EVENT_KINDS));
    }
    return holds;
}

/* ---- single faults ---- */

static uint64_t takeover_ms(const struct world *w)
{
    return MOVE_MS + (w->addresses > MOVED_AT_ONCE ? (w->addresses - MOVED_AT_ONCE) * FURTHER_MS : 0);
}

static bool holds_all(const struct world *w, const struct host *h)
{
    for (size_t k = 0; k < w->addresses; k++)
        if (w->cache[k] != h)
            return false;
    return true;
}

/* Each address has one holder, which the client knows, and which is not `excluded`. */
static bool is_settled(const struct world *w, const struct host *excluded)
{
    for (size_t k = 0; k < w->addresses; k++)
        if (!is_right(w, 0, k) || !w->cache[k] || w->cache[k] == excluded || !world_holds(w->cache[k], k))
            return false;
    return true;
}

static void set_fitness(struct world *w, struct host *h, enum holder_fitness fitness)
{
    for (size_t k = 0; k < w->addresses; k++)
        h->wish[k].fitness = fitness;
    holder_set(&h->holder, h->wish, w->addresses, w->now_ms);
}

/* Returns the host that holds all addresses. */
static struct host *settle_on_one(struct world *w)
{
    struct host *first = &w->host[world_draw(w, w->hosts)];

    world_start_host(w, first);
    run_for(w, MOVE_MS + w->addresses * 2 * UNKNOWN_MS);
    for (struct host *h = w->host; h < w->host + w->hosts; h++) {
        if (h != first)
            world_start_host(w, h);
    }
    w->cache_changes = 0;
    run_for(w, LONG_FAULT_MS + world_draw(w, 2000));
    return first;
}

static struct host *choose_other(struct world *w, const struct host *h)
{
    return &w->host[((size_t)(h - w->host) + 1 + world_draw(w, w->hosts - 1)) % w->hosts];
}

static bool try_rest(struct world *w)
{
    struct host *first = settle_on_one(w);

    w->client_asks = world_draw(w, 2);
    world_start_host(w, choose_other(w, first));
    run_for(w, LONG_FAULT_MS);
    return w->cache_changes == 0 && is_settled(w, NULL);
}

static bool try_dead_holder(struct world *w)
{
    struct host *first = settle_on_one(w);

    first->runs = false;
    run_for(w, takeover_ms(w));
    return is_settled(w, first);
}

static bool try_cut_standby(struct world *w)
{
    struct host *first = settle_on_one(w);
    struct host *other = choose_other(w, first);

    other->island = 1;
    if (w->hosts > 3 && world_draw(w, 2))
        choose_other(w, first)->island = 1;
    run_for(w, world_draw(w, LONG_FAULT_MS));
    for (size_t i = 0; i < w->hosts; i++)
        w->host[i].island = 0;
    run_for(w, takeover_ms(w) + LONG_FAULT_MS);
    return is_settled(w, NULL) && holds_all(w, first);
}

static bool try_cut_holder(struct world *w)
{
    struct host *first = settle_on_one(w);
    struct host *other = choose_other(w, first);
    bool is_paused = world_draw(w, 2);

    w->client_gap_ms = w->client_gap_ms ? w->client_gap_ms : 1000;
    first->island = !is_paused;
    first->runs = !is_paused;
    if (!is_paused && w->hosts > 2 && world_draw(w, 2))
        other->island = 1;
    run_for(w, takeover_ms(w) + 2 * w->client_gap_ms + world_draw(w, LONG_FAULT_MS));
    first->island = other->island = 0;
    first->runs = true;
    run_for(w, takeover_ms(w) + LONG_FAULT_MS);
    return is_settled(w, first);
}

static bool try_switch_reboot(struct world *w)
{
    struct host *first = settle_on_one(w);

    for (unsigned i = 0; i < w->hosts; i++)
        w->host[i].island = i + 1;
    run_for(w, takeover_ms(w) + world_draw(w, LONG_FAULT_MS));
    for (size_t i = 0, at = world_draw(w, w->hosts); i < w->hosts; i++) {
        w->host[(at + i) % w->hosts].island = 0;
        run_for(w, world_draw(w, 100));
    }
    run_for(w, takeover_ms(w) + LONG_FAULT_MS);
    return is_settled(w, NULL) && holds_all(w, first);
}

/* The agent is starved, or restarts, while the kernel keeps forwarding. */
static bool try_silent_agent(struct world *w)
{
    struct host *first = settle_on_one(w);
    bool is_brief = world_draw(w, 2);

    w->client_gap_ms = w->client_gap_ms || is_brief ? w->client_gap_ms : 1000;
    first->runs = false;
    first->kernel_runs = true;
    run_for(w, is_brief ? world_draw(w, HOLDER_GRACE_MS - 1000) : HOLDER_GRACE_MS + takeover_ms(w));
    first->runs = true;
    if (world_draw(w, 2)) {
        world_start_host(w, first);
        for (size_t k = 0; is_brief && k < w->addresses; k++)
            holder_resume(&first->holder, first->wish[k].address, w->now_ms);
    }
    run_for(w, takeover_ms(w) + LONG_FAULT_MS);
    return is_settled(w, is_brief ? NULL : first) && (!is_brief || w->cache_changes == 0);
}

static bool try_unable_holder(struct world *w)
{
    struct host *first = settle_on_one(w);
    struct host *able = choose_other(w, first);

    for (struct host *h = w->host; h < w->host + w->hosts; h++)
        set_fitness(w, h, HOLDER_UNABLE + world_draw(w, h == first ? 2 : 3));
    run_for(w, LONG_FAULT_MS);
    if (w->cache_changes || !is_settled(w, NULL))
        return false;
    set_fitness(w, able, HOLDER_ABLE);
    run_for(w, takeover_ms(w) + LONG_FAULT_MS);
    return is_settled(w, NULL) && holds_all(w, able);
}

/* The holder keeps only its last block of addresses, and no host hears about that. */
static bool try_lost_release(struct world *w)
{
    struct host *first = settle_on_one(w);
    uint32_t last_block = first->wish[w->addresses - 1].address / HOLDER_BLOCK;

    for (size_t k = 0; k < w->addresses; k++)
        if (first->wish[k].address / HOLDER_BLOCK != last_block)
            first->wish[k].fitness = HOLDER_BARRED;
    holder_set(&first->holder, first->wish, w->addresses, w->now_ms);
    first->wake_ms = 0;
    first->island = 1;
    run_for(w, 500);
    first->island = 0;
    run_for(w, LONG_FAULT_MS + w->addresses * UNKNOWN_MS);
    return is_settled(w, NULL);
}

/* ---- seeds ---- */

static const struct scenario {
    const char *name;
    bool (*holds)(struct world *w);
} scenarios[] = {
    {"random events", try_random_events}, {"rest", try_rest},
    {"dead holder", try_dead_holder},     {"cut standby", try_cut_standby},
    {"cut holder", try_cut_holder},       {"switch reboot", try_switch_reboot},
    {"silent agent", try_silent_agent},   {"unable holder", try_unable_holder},
    {"lost release", try_lost_release},
};

static bool run_scenario(const struct scenario *scenario, uint64_t seed)
{
    static struct world world;
    struct world *w = &world;

    memset(w, 0, offsetof(struct world, wire));
    w->random = seed;
    w->now_ms = 100000;
    w->hosts = 2 + world_draw(w, HOSTS_MAX - 1);
    w->addresses = seed % 50 == 0 ? IPSET_MAX : 1 + world_draw(w, seed % 10 == 0 ? 60 : FEW_ADDRESSES);
    w->client_gap_ms = (uint64_t)world_draw(w, 3) * world_draw(w, 8) * 200;
    for (struct host *h = w->host; h < w->host + w->hosts; h++)
        for (size_t k = 0; k < IPSET_MAX; k++)
            h->wish[k] = (struct holder_wish){.address = FIRST_ADDRESS + (uint32_t)k, .fitness = HOLDER_ABLE};
    if (scenario->holds(w) && !w->has_flooded)
        return true;
    printf("%s: %zu hosts, %zu addresses%s\n", scenario->name, w->hosts, w->addresses,
           w->has_flooded ? ", too many frames" : "");
    return false;
}

/* 0: none breaks it. Single faults vary less, so a quarter of the seeds is enough for them. */
static uint64_t find_breaking_seed(uint64_t runs)
{
    for (uint64_t seed = 1; seed <= runs; seed++)
        for (size_t i = 0; i < (seed <= runs / 4 ? COUNT_OF(scenarios) : 1); i++)
            if (!run_scenario(&scenarios[i], seed))
                return seed;
    printf("%" PRIu64 " seeds hold\n", runs);
    return 0;
}

#ifdef KPEER_TEST_FAULTS

enum fault fault_on = FAULT_NONE;

static int check_seeds(uint64_t runs)
{
    static const struct {
        enum fault fault;
        const char *word;
    } faults[] = {
#define FAULT_ROW(name, word, invariant, rule) {FAULT_##name, word},
        FAULTS_OF_HOLDERS(FAULT_ROW)
#undef FAULT_ROW
    };
    bool missed = false;

    for (size_t i = 0; i < COUNT_OF(faults); i++) {
        fault_on = faults[i].fault;
        uint64_t seed = find_breaking_seed(runs);

        printf("%-22s %s %" PRIu64 "\n", faults[i].word, seed ? "found at seed" : "NOT FOUND", seed);
        missed |= seed == 0;
    }
    return missed;
}

#else

static int check_seeds(uint64_t runs)
{
    uint64_t seed = find_breaking_seed(runs);

    if (seed)
        printf("seed %" PRIu64 " breaks invariant 12\n", seed);
    return seed != 0;
}

#endif

int main(int argc, char **argv)
{
    uint64_t runs = argc == 2 ? strtoull(argv[1], NULL, 10) : 0;

    if (!runs)
        fputs("usage: sim-holders RUNS\n", stderr);
    return runs ? check_seeds(runs) : 2;
}
