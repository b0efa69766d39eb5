#include "peer/command/up/up_adopt.h"

#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/command/base/daemon.h"
#include "peer/command/base/sources.h"
#include "peer/command/up/up_change.h"
#include "peer/config/config_adoption.h"
#include "peer/config/config_check.h"
#include "peer/config/keysource.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

static bool has_cure(const json_t *plan)
{
    json_each (symptom, json_object_get(plan, "symptoms"))
        if (json_object_get(symptom, "cure"))
            return true;
    return false;
}

static void print_findings(struct progress *p, const json_t *plan)
{
    bool is_master = jpath_flag(plan, "master");
    char nodes[TEXT_LINE_BYTES] = "";

    progress_say(p, TINT_NONE, "found: %s is %s of a kubeadm cluster at %s%s%s",
                 jpath_text(plan, "settings.name"), is_master ? "the master" : "a worker",
                 jpath_text(plan, "server"), is_master ? ", with Kubernetes " : "",
                 jpath_text(plan, "version"));
    if (jpath_flag(plan, "made_by_kpeer"))
        progress_say(p, TINT_NONE, "  kpeer has set up this host, and has lost its state since");
    progress_say(p, TINT_NONE, "  runtime: %s", jpath_text(plan, "runtime"));
    progress_say(p, TINT_NONE, "  pod network: %s",
                 *jpath_text(plan, "network") ? jpath_text(plan, "network") : "none");
    json_each (name, json_object_get(plan, "nodes"))
        text_append(nodes, sizeof nodes, ", ", "%s", json_string_value(name));
    if (nodes[0])
        progress_say(p, TINT_NONE, "  Nodes: %s", nodes);
    json_each (symptom, json_object_get(plan, "symptoms")) {
        progress_say(p, TINT_WARN, "  fault: %s", jpath_text(symptom, "text"));
        if (!json_object_get(symptom, "cure"))
            progress_advise(p, "    try: ", jpath_text(symptom, "next"));
    }
    if (jpath_number(plan, "blocked_port"))
        progress_say(p, TINT_WARN,
                     "  warning: the firewall blocks kpeer; allow TCP and UDP port %d between the hosts",
                     (int)jpath_number(plan, "blocked_port"));
}

static void print_limits(struct progress *p, const json_t *plan)
{
    if (!jpath_flag(plan, "can_restore_etcd"))
        progress_say(p, TINT_WARN, "  warning: with this runtime, this host cannot %s",
                     jpath_flag(plan, "master") ? "restore the cluster, add masters, or follow a new address"
                                                : "become a master or restore the cluster");
    if (*jpath_text(plan, "other_pod_range"))
        progress_say(
            p, TINT_WARN,
            "  warning: Cilium takes the pods' addresses from %s, and kpeer's checks and firewall rules "
            "know only pod_cidr",
            jpath_text(plan, "other_pod_range"));
}

static void print_changes(struct progress *p, const json_t *plan)
{
    progress_say(p, TINT_NONE, "kpeer will:");
    if (has_cure(plan))
        progress_say(p, TINT_NONE, "  copy /etc/kubernetes%s to /var/backups",
                     jpath_flag(plan, "master") ? " and etcd's data" : "");
    json_each (name, json_object_get(plan, "packages"))
        progress_say(p, TINT_NONE, "  install the package %s", json_string_value(name));
    progress_say(p, TINT_NONE,
                 "  start its agent on this host, check the Node's health, and renew certificates");
    json_each (symptom, json_object_get(plan, "symptoms"))
        if (json_object_get(symptom, "cure"))
            progress_say(p, TINT_NONE, "  %s", jpath_text(symptom, "cure"));
    if (json_object_get(plan, "node_ip"))
        progress_say(p, TINT_WARN,
                     "  warning: before Kubernetes 1.35, that takes this host's pods out of their Services "
                     "until their readiness probes pass again");
    if (jpath_flag(plan, "master")) {
        progress_say(p, TINT_NONE, "  run an idle probe pod on each Node, in the namespace kpeer-system");
        progress_say(p, TINT_NONE, "  back up the cluster every hour");
    }
    print_limits(p, plan);
    progress_say(p, TINT_NONE, "%sthe pod network, the runtime and the firewall stay as they are",
                 has_cure(plan) ? "" : "no container restarts; ");
    progress_advise(p, "to undo the adoption and keep the Node: ", "`sudo kpeer leave`");
}

static bool has_group(const struct call *call)
{
    return call->cfg.trust == TRUST_SUBNET || access(call->cfg.key_file, F_OK) == 0 ||
           command_flag(call, "code") || command_flag(call, "ask-key") || keysource_from_environment();
}

/* Everything that would keep the agent from starting, or from adopting this host. */
static int check_settings(struct call *call, const json_t *plan, struct err *err)
{
    static const char *const fixed[] = {"name", "pod_cidr", "service_cidr"};
    struct config *cfg = &call->cfg;

    if (!jpath_flag(plan, "master") && !cfg->dry_run && !has_group(call)) {
        err_set(err, KPEER_EREFUSED, "this host is a worker, and has no group key");
        return err_hint(err,
                        "first, on the master: `sudo kpeer up --adopt --invite`; then run its command here");
    }
    int code = config_adoption_apply(cfg, plan, err);
    if (code)
        return err_wrap(err, "cannot adopt this cluster");
    const char *const values[] = {cfg->name, cfg->pod_cidr, cfg->service_cidr};
    for (size_t i = 0; i < COUNT_OF(fixed); i++) {
        const char *found = jpath_text(json_object_get(plan, "settings"), fixed[i]);

        if (found[0] && strcmp(found, values[i]) != 0) {
            err_set(err, KPEER_EINVAL, "%s is set to %s, but the cluster has %s", fixed[i], values[i], found);
            return err_hint(err, "remove that setting");
        }
    }
    return config_check_start(cfg, err);
}

/* An agent of an earlier `kpeer up` has refused this host. It has to start again, with the adoption. */
static int stop_agent(struct up *up, struct err *err)
{
    int code = up_connect(up, &(struct err){0}) == 0 ? up_change_stop(up->status.client, err) : 0;

    up_disconnect(up);
    return code;
}

/* Before the agent starts, because its fixes use these programs. */
static int install_tools(struct up *up, struct err *err)
{
    cleanup_step struct step_result res = {0};

    return sources_run_step(up->call, &(struct step){.kind = STEP_ADOPTION_TOOLS}, NULL, &res, err);
}

static int record_adoption(struct up *up, const json_t *plan, struct err *err)
{
    cleanup_step struct step_result res = {0};
    const char *node_ip = jpath_text(plan, "node_ip");
    struct step cure = {
        .kind = STEP_ADOPTION_CURE, .blob = (const uint8_t *)node_ip, .blob_bytes = strlen(node_ip) + 1};
    int code = command_confirm(up->call, "adopt this host?", "not adopted: nothing was changed",
                               "to adopt it without a question, add --yes", err);

    if (code)
        return code;
    cleanup_fd int turn = daemon_take_turn(&up->call->cfg, err);
    if (turn < 0)
        return turn;
    if (has_cure(plan))
        code = sources_run_step(up->call, &cure, NULL, &res, err);
    code = code ? code : stop_agent(up, err);
    code = code ? code : config_adoption_store(&up->call->cfg, plan, err);
    return code ? code : install_tools(up, err);
}

static int print_as_data(struct up *up, const json_t *plan, struct err *err)
{
    json_t *shown = json_deep_copy(plan);
    json_auto_t *line = json_pack("{s:o}", "adoption", shown);

    json_object_del(shown, "cluster_settings"); /* A repository's location can have a password. */
    return writer_line(up->progress.out, line, err);
}

int up_adopt(struct up *up, bool *is_done, struct err *err)
{
    struct call *call = up->call;
    cleanup_step struct step_result res = {0};

    if (geteuid() != 0) {
        err_set(err, KPEER_EREFUSED, "only root can read the files of this host's cluster");
        return err_hint(err, "repeat the command with sudo");
    }
    int code = local_step(&call->cfg, &(struct step){.kind = STEP_ADOPTION_PLAN}, NULL, &res, err);
    if (code == KPEER_ENOTFOUND && command_flag(call, "code")) {
        progress_say(&up->progress, TINT_NONE, "this host is in no cluster, so it joins as a new Node");
        return 0;
    }
    if (code == KPEER_ESTATE && !call->cfg.dry_run) {
        up->adopts = call->cfg.executor.is_adopted;
        return up->adopts ? install_tools(up, err) : 0; /* The first attempt may have been interrupted. */
    }
    if (code)
        return code;
    json_auto_t *plan = json_loadb((const char *)res.blob, res.blob_bytes, 0, NULL);
    code = check_settings(call, plan, err);
    if (code)
        return code;
    print_findings(&up->progress, plan);
    print_changes(&up->progress, plan);
    if (writer_is_data(up->progress.out))
        code = print_as_data(up, plan, err);
    *is_done = call->cfg.dry_run;
    if (*is_done)
        progress_say(&up->progress, TINT_NONE,
                     "nothing was changed; to adopt this host, repeat it without --dry-run");
    up->adopts = true;
    up->cures = has_cure(plan);
    return code || *is_done ? code : record_adoption(up, plan, err);
}

void up_adopt_print_next(struct up *up)
{
    static const struct {
        const char *what, *command;
    } features[] = {
        {"let only members reach etcd and the kubelet", "sudo kpeer config set members_only=true"},
        {"replace the pods of a dead host within seconds", "sudo kpeer config set failover=true"},
        {"give addresses to LoadBalancer Services", "sudo kpeer config set services=true"},
        {"provide volumes for claims", "sudo kpeer config set volumes=true"},
    };
    const struct config *cfg = &up->call->cfg;

    if (cfg->node.adoption.is_master && !command_flag(up->call, "invite"))
        progress_advise(&up->progress, "next, on each other host: ",
                        cfg->trust == TRUST_SUBNET
                            ? "`sudo kpeer up --adopt --trust-subnet`"
                            : "the command that this one prints: `sudo kpeer up --invite`");
    if (config_origin_of(cfg, "fix") != CONFIG_FROM_ADOPTION)
        return;
    progress_say(&up->progress, TINT_NONE, "these stay off until you turn them on:");
    for (size_t i = 0; i < COUNT_OF(features) && cfg->node.adoption.is_master; i++)
        progress_advise(&up->progress, TEXTF("  %s: ", features[i].what),
                        TEXTF("`%s`", HINT_SYNTAX(features[i].command)));
    progress_advise(&up->progress, "  restart failed services and fix this host automatically: ",
                    "add fix: true to /etc/kpeer/kpeer.yaml, then: `sudo kpeer up`");
}
