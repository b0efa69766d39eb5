/* The commands: what they are called, take and do. Parsing, help and the manual page's check go by this
 * table. */
#include "peer/command/backup/volumes_list.h"
#include "peer/command/base/command.h"
#include "protocol/base/mem.h"

static const struct flag_group up_groups[] = {
    {"Flags for a first cluster", "invite code expect seed interface mirror"},
    {"Adopt an existing cluster", "adopt yes"},
    {"This host", "name role subnet"},
    {"The new cluster", "kubernetes masters cni manifests bundle backup-repository backup-credentials"},
    {"The group key", "ask-key key-file trust-subnet"},
    {NULL, NULL},
};

/* In the order of help: what people need on the first day comes first. */
const struct command command_table[] = {
    {.name = "up",
     .section = "Getting started",
     .summary = "create or join a cluster with this host",
     .run = cmd_up,
     .flags =
         FLAGS({"adopt", NULL, "take over the kubeadm cluster that this host is already in"}, FLAG_YES,
               {"ask-key", NULL, "prompt for the group key and save it in the key file"},
               {"invite", NULL, "print a code with which other hosts get the group key"},
               {"code", "CODE", "get the group key from the host that shows this code"},
               {"bundle", "FILE", "install offline, from a file that kpeer bundle wrote"},
               {"manifests", "PATH", "apply this file, directory or URL to a new cluster; may be repeated"}),
     .groups = up_groups,
     .about = "Starts the agent (as a systemd unit, or in the background without systemd) and shows each "
              "phase until this host's Node is Ready. Run it again to resume or to apply changed settings. "
              "After ^C the agent keeps running (exit 130).",
     .example =
         "  sudo kpeer up\n  sudo kpeer up --expect 3\n  sudo kpeer up --invite\n  sudo kpeer up --code "
         "4k7-x2m-9q9\n  sudo kpeer up --role worker --interface eth1\n"
         "  kpeer up --dry-run --state-dir /tmp/a --run-dir /tmp/a",
     .takes_agent_flags = true},
    {.name = "members",
     .summary = "list the hosts in the group",
     .run = cmd_members,
     .flags = FLAGS({"watch", NULL, "keep updating until ^C; with -o json, print one line per change"}),
     .about = "Lists the group's members as this host sees them.",
     .example = "  sudo kpeer members\n  sudo kpeer members -o wide\n  sudo kpeer members --watch\n  sudo "
                "kpeer members -o json"},
    {.name = "why",
     .summary = "explain why a host is not ready",
     .run = cmd_why,
     .args = "HOST",
     .max_args = 1,
     .about = "Finds the root cause of a problem on this host or on HOST (a member's name or id), even if "
              "the cause is on another host, and prints the next step. Exits with 0 only if there is no "
              "problem. As root it also runs this host's checks and the checks between hosts. Before it "
              "reports a healthy cluster, it starts and deletes test pods.",
     .example = "  sudo kpeer why\n  sudo kpeer why node3\n  sudo kpeer why -o json"},
    {.name = "kubeconfig",
     .summary = "print or install the admin kubeconfig",
     .run = cmd_kubeconfig,
     .flags = FLAGS({"install", NULL, "write it to the caller's ~/.kube/config (also through sudo)"},
                    {"force", NULL, "install: replace an existing kubeconfig and keep it as config.old"}),
     .about =
         "Fetches the admin kubeconfig over the encrypted link, so that you can run kubectl on any member.",
     .example = "  sudo kpeer kubeconfig > admin.conf\n  sudo kpeer kubeconfig --install"},
    {.name = "leave",
     .summary = "remove this host from the cluster and undo kpeer's changes",
     .run = cmd_leave,
     .flags = FLAGS({"abandon-pods", NULL, "leave even if a pod or Job is lost, or a budget forbids it"},
                    {"abandon-volumes", NULL, "leave even if claims have data on this host"},
                    {"dry-run", NULL, "show what would be lost, and change nothing"},
                    {"force", NULL, "reset only this host; do not wait for the control plane"},
                    {"move-volumes", NULL, "first move the data of claims to other hosts"},
                    {"remove-node", NULL, "on an adopted host, also delete its Node and reset Kubernetes"},
                    {"timeout", "DURATION", "stop waiting after DURATION (10m)"}, FLAG_YES),
     .about = "Removes this host from the cluster and the group: drains and deletes its Node, resets "
              "Kubernetes, reverts kpeer's changes, notifies the other members and stops the agent. On an "
              "adopted host it only takes kpeer away, and the Node keeps running.",
     .example = "  sudo kpeer leave\n  sudo kpeer leave --force"},
    {.name = "status",
     .section = "Inspect the cluster",
     .summary = "show this host's status; exit 0 only if healthy",
     .run = cmd_status,
     .about = "Shows this host's phase, the election, the cluster, and the last error with its fix. Then "
              "lists the problems of the cluster and all its hosts, each with its next step.",
     .example = "  sudo kpeer status\n  sudo kpeer status -o json"},
    {.name = "events",
     .summary = "stream the agent's events",
     .run = cmd_events,
     .flags = FLAGS({"since", "DURATION", "start with the buffered events of the last DURATION"},
                    {"no-follow", NULL, "print the buffered events and exit"}),
     .about = "Prints events as they happen, until ^C. With -o json, prints one object per line.",
     .example = "  sudo kpeer events --since 5m\n  sudo kpeer events --since 1h --no-follow -o json"},
    {.name = "verify",
     .summary = "test from inside pods that each host can run applications",
     .run = cmd_verify,
     .flags = FLAGS({"timeout", "DURATION", "finish within DURATION, 20s to 10m (4m)"}),
     .about = "Runs test pods on each host, and checks the pod network, Services, DNS, a node port, a "
              "LoadBalancer address, a volume, kubectl logs and exec. Exits with 0 only if no check is red. "
              "The test objects are deleted, after ^C too.",
     .example = "  sudo kpeer verify\n  sudo kpeer verify --timeout 5m -o json"},
    {.name = "volumes",
     .summary = "list, move, restore, reassign or delete volumes",
     .run = volumes_list,
     .subcommands = cmd_volumes,
     .about = "Lists each volume with its host, claim, used space, state and requested size, including data "
              "without a claim.",
     .example = "  sudo kpeer volumes"},
    {.name = "metrics",
     .summary = "print Prometheus metrics",
     .run = cmd_metrics,
     .about = "Prints the agent's counters and this host's status in the Prometheus text format. If the "
              "setting metrics is a loopback address and port, the agent also serves GET /metrics there.",
     .example = "  sudo kpeer metrics\n  sudo kpeer metrics | grep kpeer_members",
     .no_data = true},
    {.name = "report",
     .summary = "collect a support bundle, with secrets removed",
     .run = cmd_report,
     .args = "FILE",
     .max_args = 1,
     .about =
         "Collects the state of kpeer, the group, this host, its network and Kubernetes, and recent logs, in "
         "FILE (default: kpeer-report-HOST-TIME.tar.gz in the current directory; - for standard output). "
         "Keys, tokens and passwords are removed. Without an agent or without root it collects less.",
     .example = "  sudo kpeer report\n  sudo kpeer report - | ssh me@desk 'cat > report.tar.gz'"},
    {.name = "masters",
     .section = "Manage the cluster",
     .summary = "list the masters, or set their number for high availability",
     .run = cmd_masters,
     .args = "N",
     .flags = FLAGS({"timeout", "DURATION", "stop waiting after DURATION (30m)"}),
     .max_args = 1,
     .about = "With N (1, 3 or 5), on any member, sets the number of masters (control-plane nodes). Eligible "
              "workers are promoted in place, one at a time, and their pods keep running. With 3 the cluster "
              "survives the loss of any one host. Shows progress; after ^C the agents continue. Without N, "
              "lists the masters.",
     .example = "  sudo kpeer masters\n  sudo kpeer masters 3"},
    {.name = "evict",
     .summary = "remove a lost or untrusted host permanently",
     .run = cmd_evict,
     .flags =
         FLAGS({"keep-key", NULL, "remove a host that no longer exists; do not rotate the group key"},
               {"restore", NULL, "restore its claims on the other hosts, and wait for their pods"}, FLAG_YES),
     .args = "HOST",
     .min_args = 1,
     .max_args = 1,
     .about = "Rotates the group key without HOST (a member's name or id), and drains and deletes its Node. "
              "All members refuse its identity from then on. Exits when the group has switched to the new "
              "key. HOST cannot be this host or the acting master: run `sudo kpeer leave` there.",
     .example = "  sudo kpeer evict node3\n  sudo kpeer evict --keep-key --restore node3"},
    {.name = "users",
     .summary = "list, add or remove users with a kubeconfig of their own",
     .run = cmd_users_list,
     .subcommands = cmd_users,
     .example = "  sudo kpeer users\n  sudo kpeer users add alice --role view > alice.conf"},
    {.name = "key",
     .summary = "generate, import, show or rotate the group key",
     .subcommands = cmd_key,
     .min_args = 1,
     .about = "Manages the key that the hosts of a group share. Anyone who has it can join the group.",
     .example = "  sudo kpeer key generate\n  sudo kpeer key rotate"},
    {.name = "upgrade",
     .summary = "upgrade Kubernetes or kpeer on all hosts, one at a time",
     .run = cmd_upgrade,
     .args = "VERSION",
     .flags = FLAGS({"kpeer", NULL, "install this host's kpeer on the others; do not upgrade Kubernetes"},
                    {"force", NULL, "proceed although pods would be lost, or a budget allows no eviction"},
                    {"skip-unreachable", NULL, "leave out workers that do not respond"},
                    {"dry-run", NULL, "show the versions and hosts, and change nothing"}, FLAG_YES),
     .max_args = 1,
     .about = "The master checks all hosts, downloads packages and images on each, and takes a backup. Then "
              "it drains, upgrades and verifies one host at a time, masters first. No minor version is "
              "skipped. VERSION defaults to the newest tested one. A failure stops the upgrade; run the "
              "command again on any member to resume. ^C only stops the output. --kpeer installs this host's "
              "version of kpeer on the other hosts instead; ^C stops that after the current host.",
     .example = "  sudo kpeer upgrade --dry-run\n  sudo kpeer upgrade 1.37\n  sudo kpeer upgrade --kpeer"},
    {.name = "reboot",
     .summary = "drain and reboot all or some hosts, one at a time",
     .run = cmd_reboot,
     .args = "HOST...",
     .max_args = COMMAND_REBOOT_ARGS,
     .flags = FLAGS({"needed", NULL, "only the hosts whose updates need a reboot"},
                    {"dry-run", NULL, "show the hosts in their order, and change nothing"},
                    {"force", NULL, "proceed although pods would be lost, or a budget allows no eviction"},
                    {"skip-unreachable", NULL, "leave out workers that do not respond"},
                    {"timeout", "DURATION", "how long a host may take to return (default 15m)"}, FLAG_YES),
     .about =
         "Reboots each HOST (a member's name or id), or by default all hosts. It drains a host, reboots it, "
         "waits for its health check and uncordons it before it continues with the next one. Workers go "
         "first, then masters, and this host last. If a host does not return, the command stops.",
     .example =
         "  sudo kpeer reboot --dry-run\n  sudo kpeer reboot node2\n  sudo kpeer reboot --needed --yes"},
    {.name = "poweroff",
     .summary = "stop all pods and switch all hosts off",
     .run = cmd_poweroff,
     .flags = FLAGS({"dry-run", NULL, "show the hosts in their order, and change nothing"}, FLAG_YES),
     .about =
         "Takes a backup, gives every pod its grace period, and switches the hosts off, masters last. Switch "
         "them on in any order: each pod starts again on its host.",
     .example = "  sudo kpeer poweroff --dry-run\n  sudo kpeer poweroff"},
    {.name = "repair",
     .summary = "repair a host that is up but broken",
     .run = cmd_repair,
     .args = "HOST",
     .max_args = 1,
     .flags = FLAGS({"dry-run", NULL, "print what it would do, and change nothing"},
                    {"force", NULL, "replace etcd's data although a master is off"}, FLAG_YES),
     .about = "Finds what is missing or unusable on HOST (default: this host) and among the cluster's system "
              "objects. Prints what it will do and what that loses, and asks. Damaged data and edited files "
              "are set aside. It restores a backup only if etcd's data is lost.",
     .example = "  sudo kpeer repair --dry-run\n  sudo kpeer repair node2"},
    {.name = "cancel",
     .summary = "stop an upgrade, reboot or other operation in progress",
     .run = cmd_cancel,
     .flags = FLAGS({"force", NULL, "skip a cleanup that cannot finish"}),
     .about = "Stops the operation that kpeer status shows, and undoes its temporary changes, such as "
              "cordons and stopped kubelets. Run it on any member.",
     .example = "  sudo kpeer cancel"},
    {.name = "backup",
     .summary = "back up the cluster now",
     .run = cmd_backup,
     .args = "FILE",
     .flags = FLAGS(
         {"passphrase", NULL, "protect FILE with a passphrase (prompt or standard input) instead of a code"},
         {"list", NULL, "list the backups; with BACKUP its claims, with NAMESPACE/CLAIM its backups"},
         {"check", NULL, "read all data of the repository, and report damage"},
         {"adopt", NULL, "after a recovery: let the original cluster's backups expire"},
         {"show-password", NULL, "print the repository's password"},
         {"init", NULL, "create the repository again, or on this host's own disk"}),
     .max_args = 1,
     .about = "Saves etcd's data, the cluster's CA keys and its configuration, as the master does every "
              "hour. With the setting backup.repository, also stores them there, with the data of all "
              "volumes. FILE works only on the master: it gets the cluster's backup without the volumes, and "
              "a code that decrypts it is printed.",
     .example =
         "  sudo kpeer backup\n  sudo kpeer backup --list\n  sudo kpeer backup /mnt/usb/cluster.backup"},
    {.name = "restore",
     .summary = "restore a lost master, or roll the cluster back",
     .run = cmd_restore,
     .ignores = "expect",
     .args = "FILE",
     .flags = FLAGS({"to", "BACKUP", "roll a running cluster back: a UTC time, latest, or a file"},
                    {"namespace", "NAME", "with --to: only recreate what this namespace has lost"},
                    {"exclude", "OBJECTS", "with --namespace: skip these, as RESOURCE[/NAME],..."},
                    {"force", NULL, "despite hosts that are off; with --to, also changed encryption keys"},
                    {"bundle", "FILE", "install offline, from a file that kpeer bundle wrote"}, FLAG_YES),
     .max_args = 1,
     .about = "On a worker, replaces a master that is permanently lost; pods keep running. FILE defaults to "
              "the newest backup on this host. On a master, --to rolls the running cluster back, or with "
              "--namespace restores one namespace. On a new host, FILE and its code recover the cluster "
              "after the loss of all hosts, or --backup-repository does so with the volumes. The flags of "
              "`kpeer up`, such as --interface, --mirror and --timeout, are only for a new host. Each "
              "restore asks for confirmation.",
     .example = "  sudo kpeer restore\n  sudo kpeer restore --yes /mnt/usb/cluster.backup\n"
                "  sudo kpeer restore --to 2026-12-28T21\n  sudo kpeer restore --to latest --namespace shop",
     .takes_agent_flags = true},
    {.name = "preflight",
     .section = "Hosts, images and configuration",
     .summary = "check this host's requirements; --fix prepares it, --undo reverts",
     .run = cmd_preflight,
     .ignores = "no-fix timeout",
     .flags = FLAGS({"fix", NULL, "install missing packages and fix the host, then check"},
                    {"undo", NULL, "revert all fixes and installations on this host"},
                    {"manifests", "PATH", "check this file, directory or URL; may be repeated"}),
     .about = "Checks whether this host can be a Node, and prints a fix for each failed check (exit 5). "
              "--fix installs missing packages and fixes what it can. Replaced files are saved, and --undo "
              "reverts all changes.",
     .example = "  kpeer preflight\n  sudo kpeer preflight --fix\n  sudo kpeer preflight --undo",
     .takes_agent_flags = true},
    {.name = "images",
     .summary = "load images onto all hosts; list, remove, pull or verify images",
     .subcommands = cmd_images,
     .min_args = 1,
     .example = "  sudo kpeer images load app.tar\n  kpeer images list"},
    {.name = "bundle",
     .summary = "download packages and images into one file, for offline hosts",
     .run = cmd_bundle,
     .flags = FLAGS({"manifests", "PATH", "add these manifests and their images; may be repeated"}),
     .settings = "kubernetes",
     .args = "FILE [IMAGE...]",
     .min_args = 1,
     .max_args = COMMAND_BUNDLE_ARGS,
     .about = "Writes FILE with all packages and images that a cluster needs, and each IMAGE: a name, or an "
              "archive from docker save. Run it on a connected machine with the hosts' distribution release "
              "and architecture. It installs nothing there.",
     .example = "  sudo kpeer bundle site.tar\n  sudo kpeer bundle site.tar nginx:1.27 ./app.tar"},
    {.name = "config",
     .summary = "manage settings, notifications and kubeadm's configuration",
     .subcommands = cmd_config,
     .min_args = 1,
     .example = "  sudo kpeer config set backup.repository=/mnt/usb/kpeer\n  kpeer config print"},
    {.name = "completion",
     .section = "Other commands",
     .summary = "print a shell completion script",
     .run = cmd_completion,
     .args = "bash|zsh|fish",
     .min_args = 1,
     .max_args = 1,
     .about = "Prints a script that completes commands, flags, their values and member names.",
     .example = "  source <(kpeer completion bash)\n"
                "  kpeer completion zsh > \"${fpath[1]}/_kpeer\"\n"
                "  kpeer completion fish > ~/.config/fish/completions/kpeer.fish",
     .no_config = true,
     .no_data = true},
    {.name = "agent",
     .summary = "run the agent in the foreground",
     .run = cmd_agent,
     /* from `up`: where to tell how the start went */
     .flags = FLAGS({"ready-fd", "N", NULL}),
     .about = "Runs the agent in the foreground. `kpeer up` starts it if it is not running.",
     .example = "  sudo kpeer agent --log-level debug",
     .takes_agent_flags = true,
     .no_data = true},
    {.name = "hook",
     .summary = "run by systemd when the kubelet starts or stops",
     .run = cmd_hook,
     .args = "prestart|poststop",
     .min_args = 1,
     .max_args = 1,
     .about = "prestart chooses the kubelet's reserved memory and its thresholds for deleting images. "
              "poststop stops all pods if the host is shutting down. You do not need to run either.",
     .example = "  sudo kpeer hook poststop",
     .no_config = true,
     .no_data = true},
    {.name = "version",
     .summary = "print the versions of kpeer and its libraries",
     .run = cmd_version,
     .about = "Prints the versions of kpeer and of the libraries it uses.",
     .example = "  kpeer version\n  kpeer version -o json",
     .no_config = true},
};

const size_t command_count = COUNT_OF(command_table);
