kpeer-status(1)

# NAME

kpeer-status - show this host's status; exit 0 only if healthy

# SYNOPSIS

*kpeer status* [_flags_]

# DESCRIPTION

Shows this host's name, role, phase, address and interface. It also shows the cluster, the election's voters, term and
leader, and when the certificates expire. Where they apply, it adds:

- the Kubernetes version that kpeer chose automatically, and the reason;
- the time of the last backup, and the claims that have no backup;
- the number of masters;
- what the host is waiting for;
- the cause and the fix of a problem. *kpeer-why*(1) investigates further.

The output ends with the _conditions_ of the cluster and of all its hosts. A condition is a known problem, with its
name, age and next step. The manual's page on troubleshooting explains the names. The exit status depends only on this
host's health, as defined below. A condition of another host does not change it.

Each member continuously checks the following:

- Its Node is Ready, and the kubelet and the container runtime are running.
- Its pods respond, and its disks have space.
- Its clock matches the clocks of the other hosts.
- The kubelet's certificate is valid.
- A name server that worked before still responds.

A problem is reported within a minute, and the phase is _failed_ until the problem is resolved. The agent restarts a
service that has exited, and restores a setting that a system update has reverted. It does not start a service that a
user has stopped, disabled or masked.

Each member also checks what applications need. Pods must reach Services and the API server, resolve cluster names and
exchange full-size packets, and the host's system pods must run. A host is not _ready_ until this check has passed
once. If it has not passed after five minutes, the phase is _failed_ until it passes. If a system pod fails, that
happens after two minutes.

Such a fault does not block any command. The agent restarts kube-proxy or CoreDNS if that may fix the fault. For other
damage, see *kpeer-repair*(1). If the host can resolve external names but its pods cannot, that is only a warning.

A host is healthy if it is ready, has a verified address and has no error. The following also count as errors:

- A preflight check fails on a member. Because its Node still works, the field _working_ stays true, and *kpeer up*
  exits with 0.
- The host was evicted, or the group has a second cluster.
- The certificates cannot be renewed, or an upgrade was interrupted.
- No other member has had a copy of the backup for three hours.
- The address of this host or of the master has changed, and kpeer could not follow the change.

With *-o json* it prints one object with these fields:

- _id_, _name_, _group_, _phase_, _phase_ms_, _role_, _healthy_, _working_, _address_, _interface_, _kubernetes_,
  _kubernetes_why_, _waiting_, _error_, _hint_, _steps_running_, _etcd_kept_
- _conditions_, the most severe first: _name_, _host_ and _address_ (null if it is about the cluster), _severity_
  (_error_, _warning_ or _info_), _source_ (_agent_, _preflight_, _health_, _backup_, _operation_ or _setting_), _cause_,
  _next_, _since_, _age_s_, _primary_ (true if it is the host's _error_), and for some a _reason_ (_no-node_ or
  _no-network_)
- _election_: _electorate_, _constituted_, _expect_, _term_, _leader_, _leader_name_, _lease_left_ms_
- _cluster_ and _fault_, as in *kpeer-members*(1); _members_, the count in each state
- _certificates_: _end_, _renewal_
- _backup_: _made_, _bytes_, _copies_, _error_
- _masters_: _count_, _alive_, _wanted_, _missing_, _hint_, and _restore_. That is null while a majority of the masters
  is up, or else has _master_ (one that is left, or null) and _force_ (whether the hosts that are up are a minority).
- _floating_: _virtual_ip_, _held_ (the addresses that this host announces), _problem_
- _repository_ and _claims_without_backup_: null, or as in *kpeer-backup*(1)
- _unavailable_claims_: null, or for each host whose claims no pod can use: _host_, _state_ (_down_, _gone_ if it is no
  longer a member, or _missing_ if it lacks the data), _count_, and about 50 _claims_ in all, each with _claim_, and
  with _made_ and _age_s_ of its last backup
- _filling_disks_: _host_ and _text_ for each member whose disk is filling (see *kpeer-metrics*(1))
- _operation_, the latest upgrade, reboot or the like, or null: _name_, _state_ (_checking_, _waiting_, _running_,
  _undoing_, _finished_ or _failed_), _step_, _host_, _changed_, _code_, _error_, _hint_, _cleanup_error_,
  _result_ (what it has achieved although its cleanup is stuck)
- _hand_edits_: this host's edited static pod manifests
- _warning_: null, or _check_, _text_ and _next_
- _admission_error_: null, or the master's last failure to admit a host: that host's _id_, _step_, _text_ and _next_
- _preflight_warnings_, of this host: each has _check_, _level_, _detail_ and _next_
- _causes_, as in *kpeer-why*(1), and the _facts_ that they are derived from
- _step_, the running or last failed step: _name_, _runs_, _code_, _for_ms_, _quiet_ms_ (time since its last new
  output), _last_ (that output)
- _download_, only during a shared download: _done_bytes_, _total_bytes_ (0 until it is known), _for_ms_
- _listens_: the interfaces and addresses used for discovery
- _inviting_: whether this host has a valid invitation code
- _signs_: current discovery problems, each with an address: _other-group_ (hosts with another key), _conflict_ (two
  hosts at one address), _deaf_ (a host does not receive from this one), _unheard_ (none of several does), _nat_ (a
  host behind NAT), _own-nat_ (a host sees this one through NAT), _outside-subnet_ (a refused host), _refused_ (a host
  that refuses this one)
- _dropped_ and _heard_: counts of rejected input, by the reasons in *kpeer-protocol*(7)

# PHASES

*looking*
	No other host is discovered, or no address is verified yet.
*settling*
	Other hosts are discovered, but have not yet agreed on the set of voters.
*electing*
	The voters are agreed. The group runs its checks and the election.
*preparing*
	A master is elected or the cluster is decided, and this host is being prepared.
*initialising*
	This host is creating the cluster.
*joining*
	This host is waiting for its ticket (its join token), joining, or being verified.
*ready*
	Its Node is verified, and pods, Services and DNS work on it.
*leaving*
	*kpeer leave* is in progress.
*left*
	This host has left.
*failed*
	The health check or preflight failed, or a step failed three times in a row. The agent retries preflight every 30
	seconds, and a step with a backoff of up to two minutes. *kpeer up* retries at once.

# THE ADMISSION CHECK

The check _admission_ detects an admission webhook that blocks all new pods. It creates the pod _kpeer-admission-test_
in the namespace _default_ as a server-side dry run, which stores nothing. If a policy denies this pod, that does not
count as a fault. Webhooks that do not apply to this pod are not checked. If you add _admission_ to
_ignore_preflight_, kpeer does not send the request.

# FLAGS

None. For global flags, see *kpeer*(1).

# EXIT STATUS

See *kpeer*(1). *0*: this host is healthy. *1*: it is not. *3*: no agent is running.

# EXAMPLES

```
sudo kpeer status
```

As a monitoring check:

```
sudo kpeer status > /dev/null || echo "kpeer: this host is not healthy"
```

# SEE ALSO

*kpeer*(1), *kpeer-events*(1), *kpeer-members*(1), *kpeer-why*(1), *kpeer-protocol*(7)
