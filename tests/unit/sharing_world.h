/*
 * Hosts with folders of their own, each with the agent's side of sharing and a step that wants files, in one
 * process: what one sends, the others get at once. Tests that use it wrap node_member_count,
 * node_member_view, pwrite and statvfs.
 */
#ifndef KPEER_TESTS_SHARING_WORLD_H
#define KPEER_TESTS_SHARING_WORLD_H

#include <pthread.h>
#include <stdatomic.h>

#include "peer/agent/sharing.h"
#include "peer/executor/base/shared.h"
#include "tests/unit/temp_root.h"

#define HOSTS_MAX 4

struct host {
    struct peer_id id;
    char name[STEP_NAME_BYTES], dir[64];
    struct sharing *sharing;
    int agent_fd; /* the agent's end */
    struct exec_ctx ctx;
    struct executor_config cfg;
    pthread_t thread;
    int (*step)(struct host *h);
    bool wants;
    atomic_bool done;
    int code;
    bool changes_what_came; /* its agent was taken over */
    bool restarts_one_file;
    char said[8192];
};

extern struct host host[HOSTS_MAX];
extern size_t hosts;
extern bool disk_is_full, disk_is_small;

void open_group(size_t count);
void close_group(void);
void open_host(struct host *h);

/* Begins a step on host `i`; run_group runs all of them to their ends, which must be good. */
void begin_step(size_t i, int (*step)(struct host *h));
void run_group(void);

/* A note of the agent's to the host's step (`ctx`). */
void tell_step(void *ctx, const struct content_note *note);

void path_of(const struct host *h, const char *folder, const struct content_item *item, char out[static 256]);
void change_byte(const char *path);

#endif
