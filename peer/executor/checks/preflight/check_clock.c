/* Whether anything keeps this host's clock right. The group compares the clocks of its hosts itself. */
#include <stdio.h>
#include <sys/timex.h>

#include "peer/base/platform.h"
#include "peer/executor/base/system/unit.h"
#include "peer/executor/checks/preflight/check.h"
#include "peer/executor/host/packages/packages.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

/* What keeps time, and how to see why it does not. */
static const char *const services[] = {
    "systemd-timesyncd.service", "chrony.service", "chronyd.service", "ntpsec.service", "ntp.service",
    "openntpd.service"};
static const char *const state_hint[] = {"`timedatectl timesync-status`",
                                         "`chronyc sources`",
                                         "`chronyc sources`",
                                         "`ntpq -p`",
                                         "`ntpq -p`",
                                         "`ntpctl -s all`"};

static void tell_wrong(struct check_run *s)
{
    struct parse_unit unit;
    size_t i = unit_find(s->ctx, services, COUNT_OF(services), &unit);
    char next[ERR_HINT_BYTES];

    if (i == COUNT_OF(services)) {
        check_tell(s, FINDING_WARN, PACKAGES_HINT(s->ctx, "install", "systemd-timesyncd"),
                   "no service synchronizes this host's clock");
    } else if (unit_runs(&unit)) {
        check_tell(s, FINDING_WARN, state_hint[i], "%s runs, but has not set the clock yet", services[i]);
    } else {
        text_format(next, sizeof(next), "`sudo systemctl enable --now %s`", HINT_WORD(services[i]));
        check_tell(s, FINDING_WARN, next, "%s does not run", services[i]);
    }
}

/* Where the kernel does not tell, as in some containers, nothing is known to be wrong. */
static void look_clock(struct check_run *s)
{
    struct timex t = {.modes = 0};
    int state = s->ctx->cfg->root[0] ? TIME_OK : adjtimex(&t);

    /* systemd-timesyncd refuses to start in a container, and systemd counts WSL as one. */
    if (platform_kind(s->ctx->cfg->root) != PLATFORM_MACHINE)
        check_tell(s, FINDING_GREEN, "", "this container uses its host's clock");
    else if (state == TIME_ERROR || (state >= 0 && t.status & STA_UNSYNC))
        tell_wrong(s);
    else
        check_tell(s, FINDING_GREEN, "",
                   state < 0 ? "the kernel does not report clock synchronization"
                             : "the clock is synchronized");
}

const struct check check_clock = {
    .name = "clock",
    .why = "certificates and leases depend on the clock",
    .look = look_clock,
};
