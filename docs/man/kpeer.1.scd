kpeer(1)

# NAME

kpeer - turn a few Linux hosts into a Kubernetes cluster

# SYNOPSIS

*kpeer* _command_ [_flags_] [_arguments_]++
*kpeer help* [_command_]

# DESCRIPTION

Run *sudo kpeer up* on each host of a network. The hosts discover each other, elect a master (a control-plane node)
and create one cluster. Hosts that start later join that cluster.

Each host runs a kpeer service, the *agent*. The other commands talk to the agent over a local socket. The hosts that
share one secret *group key* form a *group*, and each of them is a *member*. A group creates one cluster.

A cluster is created in these steps (see also *kpeer-protocol*(7)):

. The agents announce themselves by encrypted multicast. Each host learns from the others which of its addresses they
  can reach.
. The hosts wait until all expected hosts are present, or until no new host has appeared for three seconds.
. They agree on which hosts may vote, and elect a master.
. The master runs *kubeadm init*. It continues only as long as a majority of the voters keeps confirming it.
. A majority stores and signs a record that describes the new cluster. From then on, the cluster is final.
. Every other host verifies that record, and receives an encrypted *ticket* with its join token. It then joins.
. A host is ready when kpeer has verified its Node, including a test from another host.

# COMMANDS

*kpeer-up*(1)
	create or join a cluster with this host
*kpeer-members*(1)
	list the hosts in the group
*kpeer-status*(1)
	show this host's status; exit 0 only if healthy
*kpeer-why*(1)
	explain why a host is not ready
*kpeer-events*(1)
	stream the agent's events
*kpeer-metrics*(1)
	print Prometheus metrics
*kpeer-leave*(1)
	remove this host from the cluster and undo kpeer's changes
*kpeer-preflight*(1)
	check this host's requirements; --fix prepares it, --undo reverts
*kpeer-images*(1)
	load images onto all hosts; list, remove, pull or verify images
*kpeer-bundle*(1)
	download packages and images into one file, for offline hosts
*kpeer-users*(1)
	list, add or remove users with a kubeconfig of their own
*kpeer-key*(1)
	generate, import, show or rotate the group key
*kpeer-evict*(1)
	remove a lost or untrusted host permanently
*kpeer-report*(1)
	collect a support bundle, with secrets removed
*kpeer-config*(1)
	manage settings, notifications and kubeadm's configuration
*kpeer-kubeconfig*(1)
	print or install the admin kubeconfig
*kpeer-verify*(1)
	test from inside pods that each host can run applications
*kpeer-volumes*(1)
	list, move, restore, reassign or delete volumes
*kpeer-reboot*(1)
	drain and reboot all or some hosts, one at a time
*kpeer-poweroff*(1)
	stop all pods and switch all hosts off
*kpeer-repair*(1)
	repair a host that is up but broken
*kpeer-cancel*(1)
	stop an upgrade, reboot or other operation in progress
*kpeer-upgrade*(1)
	upgrade Kubernetes or kpeer on all hosts, one at a time
*kpeer-backup*(1)
	back up the cluster now
*kpeer-restore*(1)
	restore a lost master, or roll the cluster back
*kpeer-masters*(1)
	list the masters, or set their number for high availability
*kpeer-completion*(1)
	print a shell completion script
*kpeer-agent*(1)
	run the agent in the foreground
*kpeer-hook*(1)
	run by systemd when the kubelet starts or stops
*kpeer-version*(1)
	print the versions of kpeer and its libraries

# FLAGS

Every command takes these global flags, before or after its arguments. Separate a flag from its value with a space or
"=". Durations are written _500ms_, _10s_, _5m_, _1h_.

*--config* _file_
	Configuration file; see *kpeer.yaml*(5).

*--state-dir* _dir_, *--run-dir* _dir_
	The directories of the agent's state and of its socket. If you pass them to *kpeer up*, pass them to the other
	commands too.

*-o*, *--output* _format_
	_table_, _wide_ (more columns), _json_ or _yaml_.

*--log-level* _level_
	_error_, _warn_, _info_ or _debug_.

*--no-color*
	Disable colours. They are also disabled if *NO_COLOR* is set or the output is not a terminal.

*-y*, *--yes*
	Do not ask for confirmation. Commands that never ask accept it too. It does not override any safety check.

*-h*, *--help*
	Print the command's flags and examples.

# OUTPUT

On a terminal, a long command shows its progress in one status line. To a pipe or a file it prints one line per step.

*-o json* and *-o yaml* print the same data; each command's page lists the fields. A stream has one JSON object per
line, or one YAML document per item. *kpeer completion*, *kpeer metrics* and *kpeer agent* refuse both formats.

Errors go to standard error. An error says what failed, on which host, why, and what to do next. In JSON and YAML, an
error is _{"error": {"code": …, "message": …, "hint": …}}_, where _code_ is one of the words listed under EXIT STATUS.

Only these commands print secrets: *kpeer key show*, *kpeer kubeconfig*, *kpeer users add*, *kpeer up --invite*,
*kpeer backup*, *kpeer restore* (which prints an invitation code) and, for root, *kpeer config print*.

# EXIT STATUS

*0*
	Success.
*1*
	Failed (_failed_, _not-found_, _wrong-state_, _canceled_, _version_, _not-authentic_, _replayed_, _too-large_,
	_out-of-memory_), or the command found a problem, such as an unhealthy host or images that differ.
*2*
	Invalid usage or configuration (_invalid_).
*3*
	No agent is running (_no-agent_). If the last agent recorded why it exited, the reason is printed.
*4*
	Timeout (_timed-out_).
*5*
	Preflight failed (_preflight-red_).
*6*
	Refused (_refused_): permission denied, or the group does not allow it.
*130*
	Interrupted by ^C. After *kpeer up* and *kpeer leave* the agent keeps working; *kpeer verify* deletes its test pods.
	If ^C cancels an operation or answers a question, the status is 1.

# PERMISSIONS

Root and the users in the Unix group _kpeer_ can query the agent with *kpeer members*, *kpeer status*, *kpeer events*
and *kpeer metrics*. Only root and the agent's own user (unless that is _nobody_) can ask the agent to act. That
includes leaving, retrying, inviting, rotating the key, evicting, getting the kubeconfig, running test pods or checks
between hosts, upgrading, rebooting, backing up and restoring.

kpeer's package creates that Unix group. To add a user to it, run _sudo usermod -aG kpeer USER_, which takes effect at
the user's next login. If you installed kpeer without the package, create a system user and a group named _kpeer_, and
restart the agent.

# ENVIRONMENT

*KPEER\_…*
	A setting, in upper case, with an underscore for each dot: *KPEER_EXPECT*, *KPEER_FLANNEL_VERSION*. Flags override
	the environment, which overrides the file.

*KPEER_CONFIG*
	The configuration file.

*KPEER_KEY*
	The group key, for *kpeer up*, *kpeer agent* and *kpeer key import*. kpeer removes it from the environment at once,
	so child processes do not inherit it. With sudo, use *sudo --preserve-env=KPEER_KEY kpeer up*. Never put the key on
	the command line, where other users can see it.

# FILES

_/etc/kpeer/kpeer.yaml_
	Optional configuration; see *kpeer.yaml*(5).

_/etc/kpeer/kubeadm.yaml_, _/etc/kpeer/patches_
	kubeadm's configuration; see *kpeer-config*(1).

_/etc/kpeer/group.key_
	The group key; see *kpeer-key*(1). It must be owned by root, with mode 0600.

_/var/lib/kpeer_
	kpeer's persistent state. _agent_ is described in *kpeer-agent*(1). _executor_ belongs to root, and holds the journal of
	kpeer's changes to this host and the files that kpeer replaced. _settings_ is this host's copy of the cluster's settings.
	_backups_ has the backups of the cluster. _shared_ has the downloads that this host shares with other hosts.

_/var/lib/kpeer-volumes_
	The volumes of this host; see *kpeer-volumes*(1).

_/run/kpeer/kpeer.sock_
	The agent's local socket.

_/run/kpeer/ending_
	Why the last agent exited, if it failed.

# SEE ALSO

*kpeer.yaml*(5), *kpeer-protocol*(7), *kubectl*(1)
