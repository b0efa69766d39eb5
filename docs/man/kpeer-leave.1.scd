kpeer-leave(1)

# NAME

kpeer-leave - remove this host from the cluster and undo kpeer's changes

# SYNOPSIS

*kpeer leave* [*--abandon-pods*] [*--abandon-volumes*] [*--dry-run*] [*--force*] [*--move-volumes*] [*--remove-node*] [*--timeout*
_duration_] [*--yes*] [_flags_]

# DESCRIPTION

Removes this host from the cluster and the group. It needs root. The steps are:

. The master drains and deletes the Node. As with any drain, data in _emptyDir_ volumes is lost.
. Kubernetes is reset on this host, and Flannel's interfaces, rules and files are removed. Another pod network's
  files stay; reboot to remove its interfaces.
. kpeer reverts what it replaced, installed or set. Anything that a user has changed since is kept and listed.
. The host notifies the group and deletes its identity and election state. The agent stops, its unit is disabled, and
  the unit files that *kpeer up* wrote are removed.

The key file and the state directory, with its backups of the cluster, remain. Delete them if the host will not return. If you run
*kpeer up* again, the host joins as a new member. The backups of volumes in _/var/lib/kpeer-backups_ remain too, except
on a worker whose copy the master also has.

The only master refuses to leave without *--force*, because that destroys the cluster. Remove the workers first. If
there are several masters, a master leaves like a worker, and an eligible host replaces it. The command never touches
a cluster that kpeer did not create.

Before it changes anything, the command lists what the drain would do to this host's pods. Like *kpeer-reboot*(1), it
refuses if a pod has no controller, a Job would fail permanently, or a PodDisruptionBudget cannot allow the drain. If
any pod has such a budget, the host leaves only after the drain is complete, and ^C cancels the drain. If the master
is unreachable, the command waits two minutes for it.

If claims have data on this host, the command refuses and lists those claims. Either use *--move-volumes*, delete the
claims, or use *--abandon-volumes*. kpeer always keeps the directories in _/var/lib/kpeer-volumes_ and their
PersistentVolumes, so a host that rejoins under the same name gets its volumes back. *kpeer-volumes*(1) lists and
deletes them.

After ^C or a timeout, the agent keeps trying to leave, but its systemd unit is not removed. Run *kpeer leave* again
to follow the progress and remove the unit. Do that before the next boot. Otherwise the unit starts an agent, and the
host joins again as a new member.

If you passed *--state-dir* and *--run-dir* to *kpeer up*, pass them here too. Otherwise the command finds no agent
and exits with *3*. Leaving a dry run does not affect the host's real agent or its unit.

With *-o json* it prints one event per line (*kpeer-events*(1)), and _{"left": true}_ last.

# CONFIRMATION

With *--force*, the command first lists what would be lost:

- the cluster's objects, if this host is the only master;
- the API, if the other masters that are up are not a majority;
- the cluster's last backups, if no other host can restore them;
- this host's share of the key of the last backup, if the other hosts that are up have too few shares without it;
- the claims that have data on this host, unless you add *--abandon-volumes*.

If the list is not empty, the command asks for confirmation. If standard input or standard error is not a terminal, it
prints the list on standard error and continues.

# ADOPTED HOSTS

On a host that *kpeer up --adopt* has taken over, the command only removes kpeer from the host. The Node and its pods
keep running. Upgrades and fixes that you have asked for are not reverted. The master must leave last, unless you add
*--force*. When the master leaves, it removes kpeer's objects from the cluster, and lists the objects that it keeps
because they are in use.

# MOUNTS

When kpeer deletes a directory, it never deletes the contents of a file system that is mounted below it. That is true
for *kpeer leave*, for deleting a volume, and for purging the package. *kpeer leave* unmounts the pods' volumes first.
If _/var/lib/etcd_, _/var/lib/kubelet_ or _/etc/kubernetes/pki_ is itself a mount point, kpeer removes only
Kubernetes' files from it.

# FLAGS

*--abandon-pods*
	Leave even if a pod or Job would be lost, or a budget forbids the drain. The pods get their grace periods, but at
	most a minute.

*--abandon-volumes*
	Leave even if claims have data on this host. The pods that use those claims cannot run until the host rejoins.

*--dry-run*
	Only check, and change nothing. With *-o json*: _left_ (false) and _findings_.

*--force*
	Reset only this host. Do not wait for the master to delete the Node, and do not retry steps that fail. You can also
	use this while a normal leave is in progress. If no agent is running, the command itself resets Kubernetes and
	reverts files and packages. The other hosts are then not notified, and show this host as failed.

*--move-volumes*
	First move the data of each bound claim to another host, as *kpeer-volumes*(1) does. kpeer chooses the suitable host
	that has the least volume data. It does not ask for confirmation, and *--timeout* starts only after the moves. This
	flag cannot be combined with *--force*.

*--remove-node*
	On an adopted host, drain and delete the Node and reset Kubernetes, as on any other host.

*--timeout* _duration_
	Stop waiting after _duration_. Default: 10m.

*--yes*
	Do not ask for confirmation.

For global flags, see *kpeer*(1).

# EXIT STATUS

See *kpeer*(1). *1*: also if you do not confirm. *4*: also if the master did not delete the Node within two minutes. The host then stays a member, and
*kubectl uncordon* lets it accept pods again. *6*: also on the only master without *--force*, if claims have data
here, or if the check of the pods refuses. *130*: interrupted by ^C.

# EXAMPLES

```
sudo kpeer leave
```

If the master is lost, or to remove the only master:

```
sudo kpeer leave --force
```

# SEE ALSO

*kpeer*(1), *kpeer-events*(1), *kpeer-evict*(1), *kpeer-preflight*(1), *kpeer-up*(1), *systemctl*(1)
