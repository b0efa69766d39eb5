/*
 * The model of the data that operations can lose: etcd's database on each master, its backups, and a volume.
 * Clients write to both whenever they can. The model checks three invariants:
 *
 *   15  nothing is lost without consent: clients see each acknowledged write, unless a user gave it up
 *   16  the last good copy is never discarded
 *   17  masters that were given up never serve their old data again
 *
 *   data.c           the history of writes, and the tasks as lists of actions
 *   data_etcd.c      etcd's quorum, its clients and its backups
 *   data_repair.c    a stand-in for peer/executor/repair, and the damage that it repairs
 *   data_rollback.c  a stand-in for peer/executor/backup/rollback
 *   data_volume.c    a stand-in for peer/executor/backup/move
 *   orders.c         the users' orders, their consent, and the counts of the results
 */
#ifndef KPEER_TESTS_SIM_DATA_H
#define KPEER_TESTS_SIM_DATA_H

#include "protocol/node/operations/operations_state.h"
#include "protocol/wire/migration.h"
#include "protocol/wire/repair.h"
#include "tests/sim/world.h"

#define VERSIONS_MAX  16384
#define HISTORY_MAX   256 /* of orders, of backups and of etcd clusters */
#define ACTIONS_MAX   8
#define REVISION_BUMP 1000000000

#define EACH_HOST(h, w)                                                                                      \
    struct host *h = (w)->host;                                                                              \
    (h) < (w)->host + (w)->slots;                                                                            \
    (h)++

/* A version stands for one write and all writes before it. Version 0 is no data. */
typedef uint16_t data_version;

struct database {
    data_version version;
    int64_t revision;
    uint32_t cluster; /* an index of `members` */
    bool has_bad_log;
    bool is_unsettled; /* a repair has stopped it, or has rebuilt it and not started its API server yet */
    bool is_isolated;  /* it was given up, and has a quorum among masters that the repair could not reach */
};

struct snapshot {
    uint64_t made_s;
    struct database database;
};

struct host_data {
    bool is_master;
    uint64_t trial_fails_ms; /* until then, its data cannot be checked */
    bool etcd_parked, api_parked;
    bool runtime_broken; /* etcd can neither run nor be checked */
    struct database live;
    struct snapshot backup; /* the newest one */

    struct repair_order repair; /* of the running task, like the next two */
    struct etcd_verdict verdict;
    bool rejoins;
    uint32_t checked_in; /* the last plan that got a verdict */
    struct database staged;
    struct database final; /* the snapshot of an etcd that a repair stopped */

    const struct user_order *rollback;
    struct database unpacked, previous, replaced;

    struct migration request; /* of the running task */
    data_version volume, scratch;
    uint32_t mark, receipt; /* each is the ID of a move */
    bool is_installing;     /* the scratch copy replaces the volume, whatever happens to the move */
    uint64_t disk_missing_until_ms;
};

struct user_order {
    uint32_t id, options;
    enum operation_kind kind;
    char *shown; /* the plan's notes when the user confirmed it; NULL: not confirmed */

    /* The command stages these for a rollback. */
    struct database wanted;
    data_version current;
    uint64_t confirmed_s;

    const struct host *driver;
    bool reached[RESULT_COUNT];
};

/* The ConfigMap of a move or of a volume's restore. */
struct move_order {
    uint32_t id; /* 0: none */
    enum move_phase { MOVE_COPYING, MOVE_STOPPED, MOVE_COMMITTED, MOVE_MOVED, MOVE_ABORTED } phase;
    bool restores;
    struct host *source, *target;
};

struct data {
    data_version parent[VERSIONS_MAX], version_count;
    struct user_order order[HISTORY_MAX];
    size_t order_count;
    uint64_t users_ms; /* when users and clients act next */

    data_version etcd_acknowledged;
    uint32_t members[HISTORY_MAX], cluster_count; /* a bit for each host's slot */
    uint32_t served_cluster;                      /* the newest one that clients have used */
    struct snapshot backup[HISTORY_MAX];
    size_t backup_count;
    const struct user_order *rollback; /* staged in etcd */

    data_version volume_acknowledged, volume_backup;
    struct host *volume_host;
    bool volume_held;
    struct move_order move;

    struct host_data host[];
};

/* An action is atomic, and a task can be interrupted after each. It returns 0, an error or one of these. */
enum { ACTION_WAITS = INT16_MAX, ACTION_ENDS_TASK };
typedef int task_action(struct world *w, struct host *h, const struct task *t);
typedef task_action *const task_actions[TASK_KIND_COUNT][ACTIONS_MAX];
extern task_actions repair_actions, rollback_actions, volume_actions;

static inline uint64_t pick(struct world *w, uint64_t count)
{
    return draw_below(&w->host_rng, count);
}

static inline bool host_runs(const struct world *w, const struct host *h)
{
    return h->up && w->now_ms >= h->paused_until_ms;
}

/* operations.c */
struct host *host_named(const struct world *w, const char *name);
bool operations_are_idle(const struct world *w);
void operations_cut_power(struct world *w, struct host *h, uint64_t for_ms);

/* data.c */
data_version version_after(struct world *w, data_version parent);
data_version version_shared(const struct world *w, data_version a, data_version b);
bool version_contains(const struct world *w, data_version copy, data_version write);
void data_run_clients(struct world *w);
void data_begin_task(struct world *w, struct host *h, struct task *t, const struct step *s);

/* data_etcd.c */
void etcd_create(struct world *w);
uint32_t etcd_add_cluster(struct world *w, uint32_t members);
bool etcd_has_quorum(const struct world *w, const struct host *h);
bool etcd_serves_api(const struct world *w, const struct host *h);
/* Returns a host with a quorum that `from` can reach and knows as a master, or NULL. */
struct host *etcd_find(const struct world *w, const struct host *from);
void etcd_join(struct world *w, struct host *h, const struct host *peer);
void etcd_run_clients(struct world *w);
/* Clears `copy`, and checks that a database or a backup still has what it had of `needed`. */
void etcd_discard(struct world *w, const struct host *h, struct database *copy, data_version needed);
task_action etcd_stop_plane, etcd_start, etcd_await_quorum;

/* data_repair.c */
void damage_masters(struct world *w);
struct host *damage_find(const struct world *w); /* NULL: no master needs a repair */
bool damage_lacks_check(const struct world *w);  /* a master is off, or cannot check its data */
size_t repair_encode_answer(const struct world *w, const struct host *h, const struct task *t, uint8_t *out);

/* data_rollback.c */
void rollback_stage_order(struct world *w, const struct host *h, struct user_order *order);

/* data_volume.c */
void volume_run_clients(struct world *w);
/* A host with a mark or a copy that the periodic pass has yet to remove, or NULL. */
const struct host *volume_find_leftover(const struct world *w);
void volume_check_end(struct world *w);

/* orders.c */
void orders_start(struct world *w, struct host *h);
void orders_cancel(struct world *w, struct host *h);
void orders_confirm(struct world *w, struct host *h);
/* Whether a user passed --yes for this plan, or confirmed it while its notes had `announcement`. */
bool orders_have_consent(const struct world *w, uint32_t plan, const char *announcement);
void orders_observe(struct world *w, const struct host *driver);

#endif
