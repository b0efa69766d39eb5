/* Whether one of this host's name servers works. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/base/system/dial.h"
#include "peer/executor/base/system/dns_query.h"
#include "peer/executor/checks/health/health.h"
#include "peer/executor/checks/health/inside.h"
#include "protocol/base/hint.h"

#define WAIT_MS 1500

/* The programs behind these addresses write /etc/resolv.conf, so an edit of that file does not last. */
static const char *find_managed_step(const char *server)
{
    if (dns_is_tailscale(server))
        return DNS_TAILSCALE_HINT;
    if (strcmp(server, "127.0.0.53") == 0)
        return "this is systemd-resolved; check that it runs, and which name servers it asks: "
               "`resolvectl status`";
    return NULL;
}

/* `code` is the error of dns_query_repeat. */
static void report_server(struct health *h, const char *server, int code, bool has_others)
{
    const char *problem = "does not answer";
    const char *next =
        TEXTF("start that name server, or replace it in /etc/resolv.conf; check the route: `ip route get %s`",
              HINT_WORD(server));
    const char *managed = find_managed_step(server);

    if (code == -EREMOTEIO) {
        problem = "answers with a server failure (SERVFAIL)";
        next = "check the upstream servers of that name server, or replace it in /etc/resolv.conf";
    }
    const char *detail =
        TEXTF("the name server %s %s%s", server, problem, has_others ? ", and no other one works" : "");
    probe_add(h->result, probe_finding(PROBE_NAME_SERVER, FINDING_RED, detail, managed ? managed : next));
}

void health_names(struct health *h)
{
    struct inside_resolver r;
    int codes[INSIDE_SERVERS_MAX];

    inside_read_resolver(open(exec_at(h->ctx, "/etc/resolv.conf"), O_RDONLY | O_NONBLOCK | O_CLOEXEC), &r);
    if (!r.servers)
        return;
    for (size_t i = 0; i < r.servers; i++) {
        codes[i] = dns_query_repeat(&(struct dial){DIAL_HOST, r.server[i], WAIT_MS, WAIT_MS}, NULL, NULL);
        if (codes[i] == 0) {
            probe_add(h->result, probe_finding(PROBE_NAME_SERVER, FINDING_GREEN, NULL, NULL));
            return;
        }
    }
    report_server(h, r.server[0], codes[0], r.servers > 1);
}
