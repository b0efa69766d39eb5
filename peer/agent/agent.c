#include "peer/agent/agent.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "peer/agent/agent_state.h"
#include "peer/base/file.h"
#include "peer/control/last_error.h"
#include "peer/agent/filter.h"
#include "peer/config/config_kubeadm.h"
#include "peer/config/keyfile.h"
#include "peer/config/invited.h"
#include "peer/config/keysource.h"
#include "peer/agent/landlock.h"
#include "peer/base/log.h"
#include "peer/control/notify.h"
#include "protocol/base/clock.h"
#include "protocol/base/mem.h"

#define EVENTS_KEPT     4096
#define LIVES_MAX       3      /* identities in a row before we suspect something worse than a copied disk */
#define LIFE_MS         600000 /* a longer one ends the row */
#define CONDITIONS_MS   1000
#define FLUSH_MS        1000
#define DIR_BYTES       (CONFIG_PATH_BYTES + 16)
#define AGENT_SUBFOLDER "agent"

struct fence {
    int fd; /* of Landlock's, -1: none */
    int abi;
};

static void on_signal(void *ctx)
{
    struct agent *a = ctx;
    struct signalfd_siginfo info;
    while (read(a->signal_fd, &info, sizeof info) == (ssize_t)sizeof info) {
        struct node_event stopping = {.kind = EV_STOPPING};
        log_info("stopping on %s", strsignal((int)info.ssi_signo));
        if (!a->stop)
            agent_feed(a, &stopping);
        a->stop = true;
    }
}

static void on_control(void *ctx)
{
    struct agent *a = ctx;
    control_server_dispatch(a->control);
}

static void on_http(void *server)
{
    http_server_dispatch(server, clock_ms());
}

/* The folder of the agent's own below the state folder: what is beside it stays root's, so that the agent
 * cannot put something else in the executor's place. */
static int open_state(struct agent *a, struct err *err)
{
    char dir[DIR_BYTES];
    if (mkdir(a->cfg->state_dir, 0711) && errno != EEXIST)
        return err_errno(err, errno, "cannot create the state directory %s", a->cfg->state_dir);
    snprintf(dir, sizeof dir, "%s/%s", a->cfg->state_dir, AGENT_SUBFOLDER);
    int rc = store_open(&a->store, dir, err);
    return rc ? rc : config_kubeadm_store(a->cfg, err);
}

static int open_run(struct agent *a, bool *made, struct err *err)
{
    *made = mkdir(a->cfg->run_dir, 0755) == 0;
    if (!*made && errno != EEXIST)
        return err_errno(err, errno, "cannot create the run directory %s", a->cfg->run_dir);
    a->ending_fd = ending_open(a->cfg->run_dir, NULL); /* what it is for is worth no failure */
    return 0;
}

/* Ours to remove the socket from at the end, when we are root no more: where we made it, or an agent before
 * us whose user was another one. A folder that somebody else made stays theirs. */
static int give_run(struct agent *a, bool made, struct err *err)
{
    struct stat st;
    cleanup_fd int fd = open(a->cfg->run_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    uid_t before = store_owner(a->store);
    int bad = fd < 0 || fstat(fd, &st);
    if (!bad && (made || (before != 0 && st.st_uid == before)))
        bad = fchown(fd, a->user.uid, a->user.gid);
    return bad ? err_errno(err, errno, "cannot change the owner of the run directory %s", a->cfg->run_dir)
               : 0;
}

/* Whom the agent becomes follows from whose its state is, and its folders follow it. With the lock held, no
 * other agent lives in them. */
static int choose_user(struct agent *a, bool made_run, struct err *err)
{
    int rc = privilege_choose(a->cfg->user, store_owner(a->store), a->cfg->state_dir, &a->user, err);
    if (!rc && a->user.drop)
        rc = store_give(a->store, a->user.uid, a->user.gid, err);
    return rc || !a->user.drop ? rc : give_run(a, made_run, err);
}

static int open_control(struct agent *a, struct err *err)
{
    static const struct control_callbacks callbacks = {
        .knows = agent_knows, .request = agent_request, .gone = agent_gone};
    char path[108];
    int rc = config_socket_path(a->cfg, path, err);
    return rc ? rc : control_server_new(&a->control, path, NULL, &callbacks, a, err);
}

static int open_exporter(struct agent *a, struct err *err)
{
    const struct config_seed *at = &a->cfg->metrics;
    metrics_init(&a->metrics, agent_wall_ms());
    a->exporter = (struct exporter){.page = agent_metrics, .ctx = a};
    return at->port ? exporter_open(&a->exporter, at->address, at->port, err) : 0;
}

/* What other hosts can be given, as long as its file is in reach. This host does without. */
static void open_program(struct agent *a)
{
#ifdef KPEER_PORTABLE
    struct err why = {0};
    a->program_fd = open("/proc/self/exe", O_RDONLY | O_CLOEXEC);
    if (a->program_fd < 0)
        err_errno(&why, errno, "cannot read kpeer's own program");
    else
        program_server_new(&a->programs, a->program_fd, KPEER_PORTABLE, &why);
    if (why.code)
        log_warn("hosts without kpeer cannot get it from here: %s", why.text);
#else
    (void)a;
#endif
}

static int open_signals(struct agent *a, struct err *err)
{
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGHUP);
    if (signal(SIGPIPE, SIG_IGN) == SIG_ERR || sigprocmask(SIG_BLOCK, &set, NULL))
        return err_errno(err, errno, "cannot set up signals");
    a->signal_fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
    return a->signal_fd < 0 ? err_errno(err, errno, "cannot set up signals") : 0;
}

static int watch_sockets(struct agent *a, struct err *err)
{
    struct http_server *servers[] = {a->exporter.http, program_server_http(a->programs)};
    int rc = loop_add(&a->loop, a->signal_fd, on_signal, a, err);
    if (!rc)
        rc = loop_add(&a->loop, control_server_fd(a->control), on_control, a, err);
    if (!rc)
        rc = loop_add(&a->loop, a->executor_fd, agent_step_ready, a, err);
    for (size_t i = 0; !rc && i < COUNT_OF(servers); i++)
        if (servers[i])
            rc = loop_add(&a->loop, http_server_fd(servers[i]), on_http, servers[i], err);
    return rc;
}

/* What the agent needs of the file system once it has started: its state, and the end of its socket.
 * Descriptors that are open stay what they are. */
static int make_fence(struct agent *a, struct fence *fence, struct err *err)
{
    char state[DIR_BYTES];
    char shared[DIR_BYTES];
    const struct landlock_path paths[] = {
        {state, LANDLOCK_STORE}, {shared, LANDLOCK_READ}, {a->cfg->run_dir, LANDLOCK_REMOVE}};
    snprintf(state, sizeof state, "%s/%s", a->cfg->state_dir, AGENT_SUBFOLDER);
    snprintf(shared, sizeof shared, "%s/" CONTENT_CHECKED, a->cfg->state_dir);
    return landlock_make(paths, sizeof paths / sizeof paths[0], &fence->fd, &fence->abi, err);
}

static int confine_process(struct agent *a, const struct fence *fence, struct err *err)
{
    bool filter = false;
    store_machine_id(a->machine_id);
    tzset(); /* reads its file now; the log's time stamps would later */
    int rc = landlock_enter(fence->fd, err);
    if (!rc)
        rc = filter_enter(a->executor, &filter, err);
    if (rc)
        return rc;
    log_info("the agent is user %u without capabilities, %s", (unsigned)geteuid(),
             filter ? "behind a system call filter" : "without a system call filter");
    if (fence->fd >= 0)
        log_info("the agent can access only its own files: Landlock %d", fence->abi);
    else
        log_debug("Landlock is missing from this build, or too old in this kernel (%d)", fence->abi);
    if (!filter)
        log_warn("no system call filter: this build or this kernel does not support one");
    return 0;
}

/* What lasts as long as the process. The order matters; agent_close goes the other way. */
static int start_process(struct agent *a, struct err *err)
{
    struct executor_config executor;
    struct fence fence = {.fd = -1};
    bool made_run = false;
    umask(022); /* others may have to get to the socket, whoever started us; what is secret says so itself */
    /* 1. The run folder, where a start that fails says why; then the state folder and its lock: two agents
     * never share one. Then whom to become. */
    int rc = open_run(a, &made_run, err);
    if (!rc)
        rc = open_state(a, err);
    if (!rc)
        rc = choose_user(a, made_run, err);
    /* 2. The folders of what is shared, and the executor: before any secret is read, any socket opened and
     * any thread started, still with root's rights. */
    if (!rc && a->cfg->share_disk_mb && !a->cfg->dry_run)
        rc = sharing_open(&a->sharing, a->cfg->state_dir, &a->user, err);
    config_for_executor(a->cfg, &executor);
    executor.settings = (struct executor_settings){&a->own, config_own_store, config_own_refresh};
    executor.share_bytes = a->sharing ? (uint64_t)a->cfg->share_disk_mb * 1000000 : 0;
    if (!rc)
        rc = executor_start(&executor, &a->executor_fd, &a->executor, err);
    /* 3. The group key, which root alone can read. */
    if (!rc)
        rc = keysource_group_key(a->cfg, &a->key, err);
    if (!rc)
        a->is_invited = invited_is_stored(a->cfg, a->key);
    /* 4. The local socket, in the run folder, and the port of the metrics, which may be below 1024.
     * Nobody is answered before the loop runs. */
    if (!rc && event_ring_new(&a->events, EVENTS_KEPT))
        rc = err_set(err, KPEER_ENOMEM, "no memory for events");
    if (!rc)
        rc = open_control(a, err);
    if (!rc)
        rc = open_exporter(a, err);
    if (!rc)
        open_program(a);
    /* 5. Root is given up. The fence is of folders that may be out of our reach afterwards. */
    if (!rc)
        rc = make_fence(a, &fence, err);
    if (!rc)
        rc = privilege_drop(&a->user, err);
    if (!rc)
        rc = privilege_harden(err);
    /* 6. Signals, blocked before there are threads that could get them. */
    if (!rc)
        rc = open_signals(a, err);
    if (!rc)
        rc = watch_sockets(a, err);
    /* 7. Fence and filter, before there are threads and before a byte of the network is read. What they
     * forbid, as to make local sockets, is done. */
    notify_open();
    return rc ? rc : confine_process(a, &fence, err);
}

static void stop_process(struct agent *a)
{
    if (a->control)
        control_server_flush(a->control, FLUSH_MS);
    if (!executor_link_close(a->executor_fd, a->executor))
        log_warn("the executor did not exit within %d s", EXECUTOR_LINK_STOP_MS / 1000);
    http_server_free(a->exporter.http);
    sharing_close(a->sharing);
    program_server_free(a->programs);
    file_close(&a->program_fd);
    metrics_fini(&a->metrics);
    /* A command that waits for the end of its connection may start the next agent at once: by then the socket
     * and the state folder are free. */
    if (a->control)
        control_server_shut(a->control);
    store_close(a->store);
    control_server_free(a->control);
    event_ring_free(a->events);
    invitation_free(a->invitation);
    secret_free(a->key);
    json_decref(a->own.values);
    file_close(&a->signal_fd);
    file_close(&a->ending_fd);
}

/* Ready once what it promises as it starts is on the disk: a start that cannot write that has failed. */
static void run_loop(struct agent *a, bool first)
{
    struct node_event start = {.kind = EV_START};
    struct err e = {0};
    agent_feed(a, &start);
    if (first && !a->code)
        notify_ready();
    while (!a->stop) {
        uint64_t now = clock_ms();
        if (node_record(a->node))
            discovery_follow(a->discovery, node_record(a->node)->endpoint);
        uint64_t wake = discovery_tick(a->discovery, now), links = transport_tick(a->transport, now);
        uint64_t files = sharing_tick(a->sharing, now);
        uint64_t tries = reach_tick(a->reach, now), scrapes = http_server_tick(a->exporter.http, now);
        uint64_t given = http_server_tick(program_server_http(a->programs), now);
        if (now >= a->wake_ms)
            agent_feed(a, &(struct node_event){.kind = EV_TICK});
        if (now >= a->conditions_ms) { /* needs no timer: the loop turns at least every two seconds */
            a->conditions_ms = now + CONDITIONS_MS;
            agent_update_conditions(a);
            agent_tick_invitation(a, clock_ms());
        }
        wake = links < wake ? links : wake;
        wake = tries < wake ? tries : wake;
        wake = files < wake ? files : wake;
        wake = scrapes < wake ? scrapes : wake;
        wake = given < wake ? given : wake;
        wake = a->wake_ms < wake ? a->wake_ms : wake;
        if (!a->stop && loop_once(&a->loop, wake, &e))
            agent_fail(a, &e);
    }
}

/* The next life begins under the key that the group has now, which may not be the one of our start. */
static int keep_newest_key(struct agent *a, struct err *err)
{
    const struct secret *newest = node_keyring(a->node)->key[0].secret;
    uint8_t group[GROUP_ID_BYTES];
    secret_group_id(newest, group);
    struct secret *copy = secret_later(secret_bytes(newest), group, secret_epoch(newest));
    if (!copy)
        return err_set(err, KPEER_ENOMEM, "no memory for the group's key");
    secret_free(a->key);
    a->key = copy;
    return 0;
}

/* Begins anew, in this process, only where the host needs another identity. */
static int run_until_stopped(struct agent *a, struct err *err)
{
    int in_a_row = 1;
    for (bool first = true;; first = false) {
        uint64_t began = clock_ms();
        int rc = agent_life_start(a, err);
        if (rc)
            return rc;
        if (first)
            ending_tell(a->ending_fd, NULL);
        run_loop(a, first);
        if (a->code) {
            *err = a->fault;
            return a->code;
        }
        if (!a->renew)
            return 0;
        in_a_row = clock_ms() - began < LIFE_MS ? in_a_row + 1 : 1;
        if (in_a_row > LIVES_MAX)
            return err_set(err, KPEER_EREFUSED, "%d identities in a row were used by another host",
                           LIVES_MAX);
        rc = keep_newest_key(a, err);
        agent_life_stop(a);
        if (!rc)
            rc = a->back ? store_return(a->store, err) : store_renew(a->store, err);
        if (rc)
            return rc;
        a->stop = a->renew = a->back = false;
    }
}

int agent_run(struct config *cfg, struct err *err)
{
    struct err own = {0};
    struct agent *a = calloc(1, sizeof *a);
    if (!a || sodium_init() < 0) {
        free(a);
        return err_set(err, KPEER_ENOMEM, "no memory for the agent, or no randomness");
    }
    log_init((enum log_level)cfg->log_level);
    log_open_journal(LOG_JOURNAL);
    a->cfg = cfg;
    config_own_init(&a->own, cfg);
    a->signal_fd = a->executor_fd = a->ending_fd = a->program_fd = a->metrics.memory_fd = -1;
    a->executor = -1;
    int rc = start_process(a, &own);
    if (!rc)
        rc = run_until_stopped(a, &own);
    /* Before the local socket is closed: who sees that finds the reason. An agent that found another one in
     * its place has nothing to say about that one's end. */
    if (rc && !(rc == KPEER_ESTATE && !a->store))
        ending_tell(a->ending_fd, &own);
    notify_stopping();
    agent_life_stop(a);
    stop_process(a);
    free(a);
    if (rc && err)
        *err = own;
    return rc;
}
