kpeer-agent(1)

# NAME

kpeer-agent - run the agent in the foreground

# SYNOPSIS

*kpeer agent* [_flags_]

# DESCRIPTION

Runs this host's agent until it is stopped. *kpeer up* starts it, so you rarely need this command. It logs to standard
error and notifies systemd when it is ready. Only one agent can use a state directory at a time.

The agent is two processes. The *executor* is forked first and stays root. It changes the host, through a fixed list
of typed steps. The other process talks to other hosts and serves the local socket. After reading the key and opening
that socket, it permanently drops root and all capabilities. It runs as the user _kpeer_, or as an unused id if that
user does not exist (see _user_ in *kpeer.yaml*(5)). A system call filter and, from Linux 5.19, Landlock prevent it
from starting programs and from accessing files other than its own. The log lists the active protections; missing
Landlock is logged only at level _debug_. Started without root, as in a dry run, it keeps its user.

SIGTERM, SIGINT and SIGHUP stop it cleanly; the host stays a member. If it cannot save its election state, for example
on a full disk, it exits with an error. After a restart it resumes from its stored state.

# JOURNAL

If standard error is connected to the systemd journal, each line is an entry with *PRIORITY* and *SYSLOG_IDENTIFIER*
_kpeer_. Events (*kpeer-events*(1)) also have the following fields, where they apply. Fields may be added, but
existing ones keep their meaning. Secrets never appear.

*KPEER_EVENT*
	The kind of the event.
*KPEER_MEMBER*
	The id of the member concerned.
*KPEER_NAME*
	That member's name.
*KPEER_STEP*
	The name of the step concerned.
*KPEER_ADDRESS*
	An address; for _address-proven_, this host's.
*KPEER_PHASE*
	This host's phase, as in *kpeer-status*(1).
*KPEER_ROLE*
	Its role: _undecided_, _master_ or _worker_.
*KPEER_TERM*
	The event's election term, or else this host's current term.
*KPEER_TOOK_MS*
	The duration in milliseconds.
*KPEER_CODE*
	The error code, one of those under EXIT STATUS in *kpeer*(1).
*KPEER_HINT*
	The suggested fix.

# FLAGS

For the agent's flags, see *kpeer-up*(1). For global flags, see *kpeer*(1).

# EXIT STATUS

See *kpeer*(1). *0*: it was stopped, or this host has left.

# FILES

In the state directory, _/var/lib/kpeer_:

_agent/identity_
	The seed of this host's keys, and the machine it belongs to. On another machine, such as a clone, it is set aside and
	recreated.

_agent/operation_
	The plan of the latest upgrade, reboot or other operation.

_agent/repository_
	The report of the last backup to the repository.

_agent/promises_
	This host's election state, and the cluster that it created or joined.

_agent/cluster_
	The signed record of the cluster.

_agent/members_
	A cache of known members.

_agent/keys_
	After a rotation: the group's newest key and older ones. It overrides an older key file.

_agent/home_
	The addresses with which this host became a member, to distinguish it from a clone.

_agent/stale-…_
	An abandoned identity and its state.

_agent/former_
	Which of these is restored when this host gets its old address back.

_executor/_
	Owned by root: the journal of changes to this host, and the replaced files.

If a file is corrupt, foreign or from a newer version, the agent exits and names it. The local socket and the last
agent's exit reason are in the run directory; see *kpeer*(1).

# EXAMPLES

```
sudo kpeer agent --log-level debug
```

Failed steps since boot, with their hints:

```
journalctl -b -u kpeer KPEER_EVENT=step-failed -o json --output-fields=MESSAGE,KPEER_HINT
```

# SEE ALSO

*kpeer*(1), *kpeer-events*(1), *kpeer-up*(1), *kpeer.yaml*(5), *journalctl*(1), *systemctl*(1)
