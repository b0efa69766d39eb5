#include "peer/command/up/rehearsal.h"

#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/file.h"

#define TRIES_MAX 8

static enum config_origin origin_of(const struct config *cfg, const char *name)
{
    for (size_t i = 0; i < config_schema_count; i++)
        if (strcmp(config_schema[i].key, name) == 0)
            return (enum config_origin)cfg->origin[i];
    return CONFIG_FROM_DEFAULT;
}

/* Whoever rehearses without root cannot read the host's key, and nobody's rehearsal makes one for the host.
 */
static void own_key(struct config *cfg)
{
    char path[CONFIG_PATH_BYTES + 16];

    if (origin_of(cfg, "key_file") != CONFIG_FROM_DEFAULT || access(cfg->key_file, R_OK) == 0)
        return;
    if (snprintf(path, sizeof path, "%s/group.key", cfg->state_dir) < (int)sizeof cfg->key_file)
        memcpy(cfg->key_file, path, sizeof cfg->key_file);
}

static bool port_taken(unsigned port)
{
    const struct sockaddr_in any = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    cleanup_fd int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    int on = 1;

    return fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
           bind(fd, (const struct sockaddr *)&any, sizeof any) != 0;
}

static void shift_port(uint16_t *port, unsigned by)
{
    if (*port && *port + by <= UINT16_MAX)
        *port = (uint16_t)(*port + by);
}

/* The announcements move as well: other hosts would take two agents at one address for a conflict. */
static bool own_ports(struct config *cfg)
{
    unsigned by = 0;

    while (by < TRIES_MAX * REHEARSAL_PORTS && port_taken(cfg->port + by))
        by += REHEARSAL_PORTS;
    if (by == 0)
        return false;
    for (size_t i = 0; i < cfg->seed_count; i++)
        if (cfg->seeds[i].port == cfg->port)
            shift_port(&cfg->seeds[i].port, by);
    shift_port(&cfg->port, by);
    shift_port(&cfg->multicast_port, by);
    shift_port(&cfg->metrics.port, by);
    return true;
}

bool rehearsal_own(struct config *cfg)
{
    if (!cfg->dry_run)
        return false;
    own_key(cfg);
    return own_ports(cfg);
}

int rehearsal_same(const struct config *cfg, const json_t *status, struct err *err)
{
    if (json_is_true(json_object_get(status, "rehearsal")) == cfg->dry_run)
        return 0;
    if (cfg->dry_run) {
        err_set(err, KPEER_EREFUSED, "this host's agent is not a dry run, and keeps running");
        return err_hint(err, "a dry run beside it needs its own directories: `kpeer up --dry-run --state-dir "
                             "/tmp/rehearsal --run-dir /tmp/rehearsal`");
    }
    err_set(err, KPEER_EREFUSED, "the agent that runs here is a dry run: it changes nothing");
    return err_hint(err, "end the dry run first: `sudo kpeer leave --force`; then: `sudo kpeer up`");
}
