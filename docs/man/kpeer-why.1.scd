kpeer-why(1)

# NAME

kpeer-why - explain why a host is not ready

# SYNOPSIS

*kpeer why* [_host_] [_flags_]

# DESCRIPTION

Finds the root cause of a problem, even if the cause is on another host, and prints the next step. It examines _host_,
which is a member's name or id. Without _host_, it examines this host. If this host is healthy, it then examines an
unhealthy member, starting with the master.

Before it reports "ready", the command tests whether new pods work. It starts and deletes a test pod on each host, or
only on _host_ if you name one. It also starts one in the namespace _default_. A host's test pod must reach Services,
DNS and a pod on another host. The test makes two lasting changes: it leaves the PriorityClass _kpeer-new-pod_ in the
cluster, and it records a failure in an annotation of the Node. A pod without an error may only be slow, so the command
waits while pods make progress, for up to 100 seconds.

Each line of the output starts with a label:

- *seen* is the symptom.
- *since* is an intermediate cause.
- *cause* is the root cause, and its host.
- *try* is the next step.
- *also* is an unrelated problem.
- *edit* shows the changed lines of a file or system object that may have caused the fault. Only root sees it.

If the command finds no cause, it shows what the host is working on, and for how long. If a step has printed nothing
new for 25 seconds, the step counts as a cause, and its last output is shown.

The command draws on the agent's status or the reason why the agent exited, and on the reports of the other members.
It also looks for discovery problems: missing members, different keys, duplicate addresses and one-way traffic.

As root, it also runs this host's checks and the checks between hosts, as *kpeer-preflight*(1) does. These cover
ports, packet sizes, clocks, clones, versions and networks. They take a few seconds, or up to half a minute if the
host is busy with a step. If no agent is running, the command examines only this host.

After the causes, it prints any other conditions, as *kpeer-status*(1) does. If this host's pods stay unreachable, a warning
about the firewall, routes or IP forwarding is treated as the cause.

If a system pod does not run, the command shows the pod, its host and its last error as the cause. This covers the
cluster's DNS, kube-proxy, the pod network and the control plane, as well as any replacements for them. Each host
reads the logs of its own pods, so any member can show the cause even while the API server is down. A fault that
affects every host is shown only once.

With *-o json* it prints one object with _host_, _ready_, _symptom_, _chain_ (texts), _cause_, _also_ and _working_
(the current activity, or null). _cause_ is null, or has _kind_, _hosts_, _text_ and _next_; _also_ is a list of such
objects. Each of _hosts_ has _name_ (empty if only the address is known) and _address_. An empty list means all hosts,
or no specific host. _conditions_ is as in *kpeer-status*(1); _notes_ has those that no cause covers, in the form of
_cause_.

_untested_ lists what was not tested, and why. For root, _edits_ lists the changed files on this host that may have
caused an error. On a master, it also lists such system objects. Each entry has _name_, _changed\_s_ (Unix time) and
_diff_, which has the changed lines without secrets.

# CAUSES

The field _kind_ of a cause is either the name of a check from *kpeer-preflight*(1), or one of the following:

*address*
	Two hosts claim one address, or this host has lost its own.
*agent*
	The agent is not running or not responding.
*absent*, *master*, *quorum*
	_absent_: a host is unreachable. _master_: the master is unreachable or has left. _quorum_: too many hosts are
	missing for a majority.
*claims*
	Claims have no data, because their host is no longer a member or was wiped. While a host is only unreachable, the
	cause _absent_ names its claims and the age of their backups.
*cluster*
	Hosts of one group are in two clusters.
*disk*, *executor*
	_disk_: the agent could not write to the disk. _executor_: kpeer's root process does not start, or this host's checks
	did not finish.
*evicted*
	A host was evicted.
*group*
	A problem between the hosts blocks progress, as reported by *kpeer-status*(1).
*health*
	The health check of a member has failed: see *kpeer-status*(1).
*hosts*
	Fewer hosts than expected were discovered, or none.
*image*, *preflight*, *ticket*, *step*
	A host reports a failed image pull, a failed preflight, an expired ticket, or another failed step.
*interface*
	This host has no usable interface.
*key*
	A host has a different key.
*left*
	The requested host has left.
*multicast*
	Traffic between two hosts passes in only one direction.
*new-pod*, *scheduling*, *pod-limits*
	_new-pod_: a new pod does not work on a host. _scheduling_: a new pod is not scheduled. _pod-limits_: a full,
	cordoned or tainted host, or a policy, keeps new pods from running.
*nat*, *subnet*
	_nat_: a host is behind NAT. _subnet_: a host is outside the trusted subnet.
*unreachable*
	The cluster is on a network that this host cannot reach.
*waiting*
	This host is waiting for a user's action.

# FLAGS

None. For global flags, see *kpeer*(1).

# EXIT STATUS

See *kpeer*(1). *0*: no problem was found. *1*: there is a problem, or the host is not ready yet; a stopped agent
counts as a problem. *6*: the caller may not query the agent.

# EXAMPLES

```
sudo kpeer why
sudo kpeer why node3
```

Print only the next step:

```
sudo kpeer why -o json | jq -r '.cause.next'
```

# SEE ALSO

*kpeer*(1), *kpeer-events*(1), *kpeer-preflight*(1), *kpeer-status*(1)
