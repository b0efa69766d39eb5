kpeer-evict(1)

# NAME

kpeer-evict - remove a lost or untrusted host permanently

# SYNOPSIS

*kpeer evict* [*--keep-key*] [*--restore*] [*--yes*] _host_ [_flags_]

# DESCRIPTION

Removes a host that is lost, stolen or untrusted. _host_ is a member's name or id (*kpeer members -o wide*). Run it as
root on any other member.

The command replaces the group key, as *kpeer key rotate* does, but does not give the new key to _host_. It also
drains and deletes the host's Node. It exits when the group has switched to the new key. From then on, all members
refuse that host's identity, even if it obtains the new key.

The evicted host is notified, also if it returns later, and shows the eviction in its status. Its agent disables the
kubelet and stops all pods, after the drain if one is in progress. The data in its volumes stays. If a kubelet
registers the Node again, the master deletes it, unless another member has that name.

The command first lists what would be lost: each claim that has its data on _host_, with the age of its last backup,
and the host's share of the key of the cluster's last backup, if the other hosts that are up have too few shares
without it. If the list is not empty, the command asks for confirmation. If standard input or standard error is not a
terminal, it prints the list on standard error and continues.

The evicted host keeps the secrets that it already had: the old key, the cluster's CA certificate, the kubelet's
credentials, and the admin kubeconfig if a user fetched it there. Deleting the Node does not revoke these, and kpeer
cannot replace the CA. If an admin kubeconfig was stolen, create a new cluster.

To use the host again, run *kpeer leave --force* on it, and join it as a new member with the current key.

You cannot evict the only master. With several masters, you cannot evict the acting master, which is the one that runs
backups and operations. Run *kpeer leave* on that host for instructions.

With *-o json* it prints one object with a _message_. With *--restore* it also has _restored_, and after a restore
_pods_ready_ and _unready_, as in *kpeer-volumes*(1).

# FLAGS

*--keep-key*
	Remove a host that no longer exists, such as a deleted virtual machine, from the member list and delete its Node,
	without rotating the key. Refused while the host is reachable.

*--restore*
	Afterwards, restore the host's claims on the other hosts as *kpeer volumes restore --missing* does, one application
	at a time, and wait up to two minutes for their pods. If only masters that run no ordinary pods are ready, the one
	that gets the claims loses its taint, unless it has _pods_on_masters: false_. You can repeat the command after an
	interruption.

*--yes*
	Do not ask for confirmation.

For global flags, see *kpeer*(1).

# EXIT STATUS

See *kpeer*(1). *1*: also if you do not confirm, no member has had that name, another rotation is in progress, or
*--restore* has found no backup of a claim. *2*: also if several members have that name. *6*: also if _host_ is the
acting master or this host. With *--restore* also if this host has no copy of the built-in repository, or if a claim's
newest backup is doubtful.

# EXAMPLES

```
sudo kpeer evict node3
sudo kpeer evict --keep-key --restore node3
```

# SEE ALSO

*kpeer*(1), *kpeer-key*(1), *kpeer-leave*(1), *kpeer-members*(1), *kpeer-volumes*(1)
