#include "peer/command/manage/upgrade_notices.h"

#include <unistd.h>

#include "peer/base/text.h"
#include "protocol/base/address.h"
#include "protocol/base/wanted.h"

#define ANSWER_MS    5000
#define OLDEST_MINOR 8 /* of the releases that this command can upgrade */

struct hosts {
    size_t count;
    size_t upgradable;
    bool has_public_address;
    char too_old[ERR_TEXT_BYTES];
};

static struct hosts survey_hosts(const json_t *members)
{
    struct hosts hosts = {0};

    json_each (member, json_object_get(members, "members")) {
        struct address address;
        struct version version;

        if (jpath_is(member, "state", "left"))
            continue;
        hosts.count++;
        if (address_parse(jpath_text(member, "address"), &address) == 0)
            hosts.has_public_address |= address_is_public(&address);
        if (!version_parse(jpath_text(member, "version"), &version) || version.major > 0)
            continue;
        hosts.upgradable += version.minor == OLDEST_MINOR;
        if (version.minor < OLDEST_MINOR)
            text_append(hosts.too_old, sizeof hosts.too_old, ", ", "%s", jpath_text(member, "name"));
    }
    return hosts;
}

static bool has_own_repository(const struct config *cfg, const json_t *status)
{
    return cfg->executor.backup_repository[0] || (jpath_text(status, "repository.location")[0] &&
                                                  !json_is_object(jpath_at(status, "repository.builtin")));
}

json_t *upgrade_notices_list(const struct config *cfg, const json_t *status, const json_t *members)
{
    const struct hosts hosts = survey_hosts(members);
    json_t *notices = json_array();

    if (!hosts.upgradable)
        return notices;
    if (hosts.too_old[0])
        json_array_append_new(notices,
                              json_sprintf("These hosts are older than 0.8.0, and stay as they are: %s. "
                                           "Install this kpeer on them by hand.",
                                           hosts.too_old));
    if (cfg->executor.backup_builtin && !has_own_repository(cfg, status))
        json_array_append_new(
            notices,
            json_sprintf(
                "All claims will be backed up every hour, to /var/lib/kpeer-backups on %s. That "
                "can fill their disks to three quarters, and pauses a pod that writes for up to 5 s. "
                "To turn it off: sudo kpeer config set backup.builtin=false",
                hosts.count > 2 ? "three hosts" : "both hosts"));
    if (!config_given(cfg, console))
        json_array_append_new(
            notices, json_string("Each member will be able to decrypt the cluster's backups on its own. "
                                 "To keep their key split among the members, first set roles.console."));
    if (hosts.has_public_address)
        json_array_append_new(
            notices,
            json_string("The cluster has public addresses. On a host with a firewall, the API, node ports "
                        "and LoadBalancer Services close to other machines. First open what your "
                        "clients need, as in: sudo ufw allow 6443/tcp"));
    else
        json_array_append_new(
            notices,
            json_string("On a host with a firewall, its rules will also apply to LoadBalancer Services. "
                        "Clients outside the hosts' network need a rule, as in: sudo ufw allow 443/tcp"));
    json_array_append_new(notices,
                          json_string("kpeer.yaml and key files must be saved as UTF-8. A host with a file "
                                      "in GBK or Latin-1 keeps its old kpeer, and stops the upgrade."));
    json_array_append_new(
        notices, json_string("The hosts reserve memory for the system only after the next sudo kpeer "
                             "upgrade, which can also keep the present version of Kubernetes."));
    return notices;
}

int upgrade_notices_confirm(struct call *call, struct err *err)
{
    json_auto_t *status = NULL;
    json_auto_t *members = NULL;

    if (command_ask(call, "status", NULL, ANSWER_MS, &status, err) ||
        command_ask(call, "members", NULL, ANSWER_MS, &members, err))
        return err->code;
    json_auto_t *notices = upgrade_notices_list(&call->cfg, status, members);
    if (json_array_size(notices) == 0)
        return 0;
    (void)fputs("What changes with kpeer " KPEER_VERSION ":\n", stderr);
    json_each (notice, notices) {
        char safe[2 * ERR_TEXT_BYTES];

        writer_safe(safe, sizeof safe, json_string_value(notice));
        (void)fprintf(stderr, "  - %s\n", safe);
    }
    if (command_flag(call, "dry-run") || !isatty(STDIN_FILENO) || !isatty(STDERR_FILENO))
        return 0;
    return command_confirm(call, "Upgrade kpeer on the other hosts?", "nothing was changed", "add --yes",
                           err);
}
