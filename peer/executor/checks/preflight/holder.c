#include "peer/executor/checks/preflight/holder.h"

#include <fnmatch.h>
#include <string.h>

#include "peer/executor/base/files.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

/* A program that a user has started may be in the service of sshd or cron, so the names must match. */
void holder_advise_stop(const struct exec_ctx *ctx, pid_t pid, const char *program,
                        char out[static ERR_HINT_BYTES])
{
    cleanup_free char *groups = files_text(ctx, TEXTF("/proc/%d/cgroup", (int)pid));

    for (struct text_lines l = {.rest = groups}; *program && text_next_line(&l);) {
        if (fnmatch("*:/system.slice/*.service", l.line, 0) != 0)
            continue;
        const char *unit = strrchr(l.line, '/') + 1;
        if (!strstr(unit, program))
            continue;
        text_format(out, ERR_HINT_BYTES, "stop it: `sudo systemctl disable --now %s`", HINT_WORD(unit));
        return;
    }
    text_format(out, ERR_HINT_BYTES, "find the program with `sudo ss -tlnp`, and stop it");
}
