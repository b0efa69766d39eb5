kpeer-members(1)

# NAME

kpeer-members - list the hosts in the group

# SYNOPSIS

*kpeer members* [*--watch*] [_flags_]

# DESCRIPTION

Shows the cluster, if there is one, and lists the group's members as this host's agent sees them. This host is listed
first, and marked with an asterisk. The columns are name, address, role (_master_, _worker_ or _undecided_), state,
phase (see *kpeer-status*(1)), kpeer version, and a note. The note says what the member is waiting for, why it failed,
or that it was evicted. The phase of a _failed_ member is _unknown_, and its role is _former-master_ if it is no longer
a master.

*-o wide* adds the Kubernetes version, the time since the last contact, and the id. Unlike a name, an id cannot be
forged, because it is derived from the member's key. *kpeer evict* and _roles.console_ in *kpeer.yaml*(5) accept an id
instead of a name.

If the group has two clusters, an extra column shows each host's cluster. Any problems and their fixes are printed
below the table, as in *kpeer-why*(1). If some Nodes have no kpeer, a note lists them. *kpeer status -o json* reports
those Nodes as the condition _unmanaged-nodes_.

A host that leaves and rejoins is a new member with the same name, and replaces the old entry. A deleted machine
disappears from the list when another host of that name is ready, or after *kpeer evict --keep-key*.

With *-o json* it prints one object with _group_ (the group's id), _cluster_ and _members_. _cluster_ is null, or has
_id_, _endpoint_, _ca_hash_, _kubernetes_, _pod_cidr_, _service_cidr_, _founder_, _founder_name_ and _term_. Each
member has:

- _id_, _name_, _address_, _role_, _state_, _phase_, _version_, _kubernetes_, _self_, _last_heard_ms_, _phase_ms_,
  _note_
- _heard_: false if there has been no contact since this agent started
- _was_master_: true if it was a master and no longer is. The _role_ of such a member is _worker_, and the _phase_ of a
  failed member is the last one that it reported.
- _loads_images_: always true
- _expect_: the number of hosts that it waits for, or 0
- _cluster_: the id of its cluster
- _failed_step_ and _code_, if a step failed there
- _fault_: null, or what its health check reports about Services, DNS or a system pod: _check_, _text_, _cause_ (the
  pod and its error, or null), _next_, and _node_works_ (only applications are affected)

# STATES

*alive*
	The member is reachable.
*suspect*
	The member has missed an announcement, and did not answer when this host probed it directly or through other members.
*failed*
	It has been silent for about two heartbeats (a second each, by default), or its host reports that the agent is not
	running. It becomes alive again when it responds.
*left*
	It left the group, or was evicted.

# FLAGS

*--watch*
	Keep updating until ^C. A terminal is redrawn in place and restored afterwards. Otherwise each change prints the
	table again, one JSON object per line, or one YAML document.

For global flags, see *kpeer*(1).

# EXAMPLES

```
sudo kpeer members
sudo kpeer members -o wide
sudo kpeer members --watch
```

Members that are not ready:

```
sudo kpeer members -o json |
    jq -r '.members[] | select(.phase != "ready") | .name'
```

# SEE ALSO

*kpeer*(1), *kpeer-evict*(1), *kpeer-status*(1)
