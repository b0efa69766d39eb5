kpeer-evict(1)

# NAME

kpeer-evict - remove a lost or untrusted host permanently

# SYNOPSIS

*kpeer evict* [*--keep-key*] _host_ [_flags_]

# DESCRIPTION

Removes a host that is lost, stolen or untrusted. _host_ is a member's name or id (*kpeer members -o wide*). Run it as
root on any other member.

The command rotates the group key without _host_, as *kpeer key rotate* does, and drains and deletes its Node. It
exits when the group has switched to the new key. From then on all members refuse the host's identity, with any key.
The evicted host is notified and shows this in its status.

The host keeps what it had: the old key, the cluster's CA certificate, the kubelet's credentials, and an admin
kubeconfig if its root fetched one. Deleting the Node does not revoke these, and kpeer cannot replace the CA. If an admin
kubeconfig was stolen, create a new cluster.
To reuse the host, run *kpeer leave --force* on it, and join it as a new member with the current key.

The only master, or the acting one of several, cannot be evicted: run *kpeer leave* there for instructions. With *-o json* it prints one object with a
_message_.

# FLAGS

*--keep-key*
	Remove a host that no longer exists, such as a deleted virtual machine, from the member list and delete its Node,
	without rotating the key. Refused while the host is reachable.

For global flags, see *kpeer*(1).

# EXIT STATUS

See *kpeer*(1). *1*: also if no member has that name, or another rotation is in progress. *2*: also if several members
have that name. *6*: also for that master, and for the local host.

# EXAMPLES

```
sudo kpeer evict node3
sudo kpeer evict --keep-key node3
```

# SEE ALSO

*kpeer*(1), *kpeer-key*(1), *kpeer-leave*(1), *kpeer-members*(1)
