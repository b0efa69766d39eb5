kpeer-events(1)

# NAME

kpeer-events - stream the agent's events

# SYNOPSIS

*kpeer events* [*--since* _duration_] [*--no-follow*] [_flags_]

# DESCRIPTION

Prints the events on this host and about other members, until you press ^C. Each event is one line with its time. If
there is a suggested fix, it follows on a line of its own. The agent keeps the last 4096 events since it started.

The events are also in the agent's log. There, _step-progress_ is logged at the level _debug_, except for the output
of kubeadm, apt and other programs, which is logged at the level _info_.

With *-o json* each event is one object per line: _t_ (wall clock, RFC 3339 with microseconds, UTC), _mono_us_
(monotonic clock) and _event_ (one of the kinds below). Where they apply, it also has _member_ (an id), _name_,
_step_, _address_, _text_, _hint_, _reason_, _term_, _took_ms_ and _code_ (see EXIT STATUS in *kpeer*(1)). Kinds and fields may
be added, but existing ones keep their meaning. Secrets never appear.

# EVENTS

Membership and health:

*agent-started*
	The agent started, with this version.
*member-discovered*
	A member was discovered.
*member-alive*
	A member is reachable, for the first time or again.
*member-suspect*
	A member is not responding.
*member-failed*
	A member is down.
*member-left*
	A member left the group.
*address-proven*
	Another host verified this host's address, or a flag set it.
*address-lost*
	This host no longer has a verified address.
*health-lost*
	The Node or one of its dependencies is unhealthy: the kubelet, the container runtime, the pod network, a disk, the
	clock, a certificate or the name servers. The text names the problem, and the hint the fix.
*health-back*
	The host is healthy again.
*condition-raised*, *condition-cleared*
	A condition of this host or of the whole cluster began or ended (*kpeer-status*(1)). The fields _condition_ and
	_severity_ name it. The conditions of another host appear only in that host's events.
*settings-changed*
	The host has received changed cluster settings. The text lists their keys.
*conflict*
	The group has two clusters (repeated every minute), or another host uses this host's identity.

The election:

*electorate-bound*
	This host has committed to a set of voters.
*electorate-constituted*
	All voters have committed to that set.
*electorate-released*
	The set of voters was abandoned, and the hosts start to agree on a new one.
*election-started*
	This host is a candidate.
*elected*
	A master was elected. The event names the member that this host voted for, or this host once it has a majority. If
	this host missed the election, the event names the current leader or the first master.
*lease-lost*
	This host was the leader and could not reach a majority in time. Its work is reverted, unless it had already proposed
	the cluster.
*record-committed*
	The cluster is decided: its id, endpoint and first master.
*blocked*
	A check between hosts, or of this host against the cluster, failed. The election or the join waits until it is fixed.

Setting up this host:

*phase*
	A phase begins (*kpeer-status*(1)), with the duration of the previous one.
*init-started*
	*kubeadm init* begins on this host.
*init-finished*
	The control plane is up.
*ticket-opened*
	This host has received its ticket, which contains its join token.
*join-started*
	*kubeadm join* begins on this host.
*join-finished*
	*kubeadm join* has finished.
*node-ready*
	This host's Node is verified, with the time since the agent started. The _reason_ is _no-network_ if no pod network
	is installed yet.
*step-started*
	A step begins on this host, such as _fix_, _kubeadm-join_ or _prove-node_.
*step-progress*
	One line of the step's progress. If another program wrote the line, it starts with _output:_, and other kpeer
	commands do not display it. The lines of the step _verify_ are also sent to the host that requested the test.
	A line of an operation has its name in _operation_, such as _volumes move_. Its _step_ is always _upgrade_.
	The _reason_ is _waiting_ for a long wait, _retrying_ for an error in your manifests that may pass, and
	_weakens-host_ for a fix that turns a protection off.
*step-finished*
	The step succeeded.
*step-failed*
	The step failed, with the cause and the fix.
*renamed*
	This host was renamed, because another host had the same name.
*left*
	This host has left the group.

On the master, for others:

*ticket-issued*
	A join ticket was issued to this member.
*console-served*
	The admin kubeconfig was given to this member.
*console-refused*
	The admin kubeconfig was refused, because _roles.console_ does not list this member.
*verify-started*
	A test was started for this member (*kpeer-verify*(1)).

A lost master:

*master-replaced*
	The cluster was restored: this member is its master now. Or a forced restore was undone (*kpeer-restore*(1)).
*backup-opened*
	This host gave its share of a backup's key to this member.

Several masters (*kpeer-masters*(1)):

*masters-changed*
	A member is being promoted, became a master or is no longer one; the requested number changed; or another master
	became the active one.

The key:

*key-rotated*
	This host has a new group key; on the master, a new key is being distributed.
*key-closed*
	The old key is now refused. The event counts the members that have the new key, and those that are offline.
*evicted*
	This member, perhaps this host itself, was evicted.
*invited*
	An invitation code was printed.
*key-given*
	The host at this address received the key.
*invitation-spoiled*
	Too many wrong codes were tried; the invitation is withdrawn.

# FLAGS

*--since* _duration_
	Start with the buffered events of the last _duration_.

*--no-follow*
	Print the buffered events (all, or those selected by *--since*) and exit.

For global flags, see *kpeer*(1).

# EXAMPLES

Print the last ten minutes, then follow:

```
sudo kpeer events --since 10m # continues until ^C
```

Failures so far, as JSON:

```
sudo kpeer events --no-follow -o json | jq 'select(.code)'
```

# SEE ALSO

*kpeer*(1), *kpeer-status*(1), *journalctl*(1)
