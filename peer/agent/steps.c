/* What the executor answers, over the socket pair, and its end. */
#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/agent/agent_state.h"
#include "peer/base/log.h"
#include "protocol/base/clock.h"
#include "protocol/base/mem.h"
#include "peer/base/file.h"
#include "protocol/wire/step.h"

#define FRAMES_AT_ONCE 64
#define EXIT_WAIT_MS   1000

static int take_note(struct agent *a, const uint8_t *bytes, size_t n, struct err *err)
{
    cleanup_free struct content_note *note = calloc(1, sizeof *note);
    int rc = note ? content_decode(bytes, n, note, err) : err_set(err, KPEER_ENOMEM, "no memory for a note");
    if (!rc)
        sharing_note(a->sharing, note, clock_ms());
    return rc;
}

static int take_progress(struct agent *a, const uint8_t *bytes, size_t n, struct err *err)
{
    struct step_progress p;
    int rc = step_progress_decode(bytes, n, &p, err);
    if (rc)
        return rc;
    log_write(strcmp(p.phase, STEP_PHASE_OUTPUT) == 0 ? LOG_LEVEL_INFO : LOG_LEVEL_DEBUG, "%s: %s%s%s",
              step_word(p.kind), p.phase, p.phase[0] && p.line[0] ? ": " : "", p.line);
    agent_feed(a, &(struct node_event){.kind = EV_STEP_PROGRESS, .progress = &p});
    return 0;
}

static int take_result(struct agent *a, const uint8_t *bytes, size_t n, struct err *err)
{
    cleanup_free struct step_result *r = calloc(1, sizeof *r);
    if (!r)
        return err_set(err, KPEER_ENOMEM, "no memory for a step's result");
    int rc = step_result_decode(bytes, n, r, err);
    if (!rc) {
        struct node_event ev = {.kind = EV_STEP_DONE, .result = r};
        struct node_config cfg;
        if (r->kind == STEP_SETTINGS && r->code == 0 && r->blob_bytes) {
            agent_follow_settings(a, r, &cfg);
            ev.config = &cfg;
        }
        sharing_step_ended(a->sharing, r->id);
        agent_feed(a, &ev);
        step_result_fini(r);
    }
    sodium_memzero(r, sizeof *r);
    return rc;
}

static int take_frame(struct agent *a, const uint8_t *bytes, size_t n, struct err *err)
{
    enum step_frame type;
    int rc = step_frame_type(bytes, n, &type, err);
    if (!rc && type == STEP_FRAME_PROGRESS)
        return take_progress(a, bytes, n, err);
    if (!rc && type == STEP_FRAME_CONTENT)
        return take_note(a, bytes, n, err);
    if (!rc && type == STEP_FRAME_RESULT)
        return take_result(a, bytes, n, err);
    return rc ? rc : err_set(err, KPEER_EINVAL, "the executor sent an unexpected message type");
}

/* What became of the executor, in words. */
static void executor_ended(struct agent *a)
{
    struct err e = {0};
    int status = 0;

    if (a->executor > 0 && executor_link_reap(a->executor, EXIT_WAIT_MS, &status))
        a->executor = -1;
    if (a->executor > 0)
        err_set(&e, KPEER_EIO, "the executor (the root side) closed its socket");
    else if (WIFSIGNALED(status))
        err_set(&e, KPEER_EIO, "the executor (the root side) was killed by signal %d (%s)", WTERMSIG(status),
                strsignal(WTERMSIG(status)));
    else
        err_set(&e, KPEER_EIO, "the executor (the root side) exited with status %d", WEXITSTATUS(status));
    err_hint(&e, "to resume: `sudo kpeer up`");
    agent_fail(a, &e);
}

void agent_step_ready(void *ctx)
{
    struct agent *a = ctx;
    struct err e = {0};
    cleanup_free uint8_t *buf = malloc(STEP_FRAME_MAX + 1);
    if (!buf) {
        err_set(&e, KPEER_ENOMEM, "no memory for the executor's answer");
        agent_fail(a, &e);
        return;
    }
    for (int i = 0; i < FRAMES_AT_ONCE && !a->stop; i++) {
        ssize_t n = recv(a->executor_fd, buf, STEP_FRAME_MAX + 1, MSG_DONTWAIT);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK))
            break;
        if (n <= 0) {
            executor_ended(a);
            break;
        }
        if (take_frame(a, buf, (size_t)n, &e)) {
            err_wrap(&e, "the executor's answer is unreadable");
            agent_fail(a, &e);
        }
        sodium_memzero(buf, (size_t)n);
    }
}
