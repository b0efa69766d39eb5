kpeer-restore(1)

# NAME

kpeer-restore - restore a lost master, or roll the cluster back

# SYNOPSIS

*kpeer restore* [*--dry-run*] [*--force*] [*--yes*] [_file_] [_flags_]

*kpeer restore* *--to* _backup_ [*--dry-run*] [*--force*] [*--yes*]

*kpeer restore* *--to* _backup_ *--namespace* _name_ [*--exclude* _objects_] [*--dry-run*] [*--yes*]

# DESCRIPTION

Makes this worker the master of the same cluster, after the old master is permanently lost. Without _file_, it uses the
newest backup on this host (see *kpeer-backup*(1)). Changes that were made to the cluster after that backup are lost.

More than half of the hosts must be running, not counting an only master. With fewer hosts, the command names those that
it cannot see, and needs *--force*, or a backup _file_ and its code.

The other hosts agree ten seconds after they have marked the master as failed. The command waits until the master has
been gone for two minutes if it was shut down in an orderly way, if the hosts are too few, or if it needs their shares of
the backup's key (_roles.console_).

The command first decrypts and verifies the backup. With _roles.console_, that takes more than half of the other
members, or a _file_ and its code. If the backup is corrupt, truncated or from another cluster, the command refuses it
and changes nothing.

The command shows the backup's age and asks for confirmation. Then it takes these steps:

. This host gets the control plane's images, the CA keys and etcd's data, and starts the control plane.
. The old master's Node is deleted, and Kubernetes reschedules its pods.
. The other members switch to the new master. The API endpoint keeps its address, because a rule on each member
  (_/etc/kpeer/endpoint.rules_) redirects that address to the new master. *kpeer leave* removes the rule.

Pods on all workers keep running, and no host has to rejoin. This host does not get a master's taint, so it still
accepts pods. If the restore fails, this host becomes a worker again.

The data in volumes stays on its hosts. If a claim was created after the backup, the claim disappears, but kpeer
reserves its volume for it. The command waits up to 90 s for these reservations and then lists the claims. Apply them
again to get their data back. The command also lists claims whose directory is missing. With *-o json*, both kinds are
in _volumes_, as in *kpeer-volumes*(1).

The claims that were on the old master are restored from their newest backup, as with *kpeer evict --restore*, and the
command waits for their pods. If one of them cannot be restored, the command fails after it has restored the cluster and
the other claims. With *-o json*, see _restored_, _pods_ready_ and _unready_, as in *kpeer-volumes*(1).

Without *--to*, the command refuses while the master is alive. If the old master comes back, it stops its control
plane when it learns of the restore. *kpeer status* on that host then prints what to do.

With *--dry-run*, every kind of restore only decrypts and checks the backup.

# THE LAST MASTER

If most of several masters are lost, run the command on one that is left. It becomes the only master, and loses its
taint. It uses its own etcd data, with every entry of etcd's log. It uses a backup only if you name a _file_, or if that
data is lost. In a dry run with *-o json*, _made_ is null for its own data. If the restore fails, this host returns to
its previous data.

# AFTER A FORCED RESTORE

The hosts that were believed lost may have been cut off. If their masters have run with a majority for a minute or more
without this host, the restore is undone when the hosts meet again: this host sets its etcd data aside, restarts its
pods, and returns to the original cluster. Otherwise the old masters set their data aside, and become workers. A
majority is more than half of several masters, or the only master with at least half of the hosts.

# DISASTER RECOVERY

The command checks the header of _file_, and then copies the file to _STATE\_DIR/backups_, which needs room for it plus
64 MiB. It removes that copy after a dry run, or if you stop the command before the restore begins.

If all hosts are lost, run the command with _file_ on a new host on which no agent is running. It prompts for the
file's code (see *kpeer-backup*(1)), or reads the code from standard input. It then recreates the cluster with its CA,
networks, Kubernetes version and all objects. The Nodes of the lost hosts are deleted. Afterwards, add the other hosts
with *kpeer up --invite*.

If a lost host has not rejoined within about a minute, Kubernetes deletes its pods. To get back a pod that has no
controller, restore its namespace from the same backup.

With *--backup-repository* in place of _file_, it prompts for the repository's password and uses the newest backup, or
that of *--to*. It then invites the other hosts, and restores the volumes as they join.

If the new host has several networks, it uses the network that the lost master was in. If the host is not in that
network, choose one with *--interface*.

The recovered cluster has a new group key. If one of the old hosts comes back, run *kpeer leave --force* on it before
you let it join.

# ROLLING BACK

With *--to*, the running cluster returns to an earlier backup. Run this on a master. The backup must be from the same
minor version of Kubernetes. The command asks for confirmation, backs up the current state, and prints how to undo the
rollback. With *-o json*, _made_ is the time of the restored backup, and _undo_ is the time of the backup that undoes
the rollback.

The API is down while etcd's data is replaced. Pods that are also in the backup keep running. If a newer pod has
volumes, it exits before the backup's pods start. The rollback does not change the Nodes or the control plane's
configuration. Existing volumes keep their data and stay on their hosts.

The agents run the rollback, so it continues after ^C, a closed terminal or a power cut. If it fails or you run
*kpeer cancel* before the API has started again, the cluster returns to its previous data.

# ONE NAMESPACE

With *--to* and *--namespace*, the command creates the objects of that namespace that are in the backup but not in the
cluster. Run this on a master. Existing objects and other namespaces are not changed. If a deleted claim's volume was
retained, the claim is bound to it again. Otherwise the claim gets its data from the repository. If neither is
possible, the claim is empty.

Each object is listed as _created_, _kept_, _skipped_ or _failed_. With *-o json*, each of these is a list of objects
with _name_ and _note_. The output also has _namespace_, _made_, _dry_run_, and _empty_: the claims that lost their
data. A dry run cannot predict which objects admission control will reject.

If nothing failed, the command waits up to two minutes for the namespace's pods, Deployments, StatefulSets and
DaemonSets, and lists those that are not ready. They do not change the exit status. With *-o json*, see _pods_ready_ and
_unready_, as in *kpeer-volumes*(1). The command does not wait for pods that an operator has yet to create.

kpeer restores a custom resource together with its status, so that its operator never mistakes it for a new resource.
To do so, kpeer has the API server validate the object in a dry run, and then writes the object directly to etcd with
its status and generation. The resource's finished Jobs are restored first, as finished and suspended Jobs.

A restored status may refer to something that no longer exists, such as a volume that had no backup, or an object
outside the namespace. To let the operator start from scratch, exclude the resource from the restore and apply it
again.

In three cases, kpeer cannot write an object together with its status, and sets the status in a second request:

- Your EncryptionConfiguration lists the resource's group.
- The API server has a custom _etcd-prefix_.
- A webhook must convert the object.

The dry run lists the affected objects. Stop their operator during the restore. Custom resources in the API groups
under _k8s.io_, such as VolumeSnapshots, are restored without a status.

The command waits up to two minutes for a namespace that is terminating, and for a webhook that does not respond. It
exits with 1 if an object or a volume could not be restored. That includes a claim that comes back empty, unless it has
the annotation _kpeer/backup=false_. After a failure or an interruption, repeat the command to complete the restore.

# OBJECTS IN A RESTORED NAMESPACE

- The namespace gets the labels and annotations from the backup, unless it already has its own.
- A Service gets its previous cluster IP, node ports and floating address, unless they are now in use.
- A custom resource gets its status and its finished Jobs. Its operator therefore finds its data, and does not repeat
  finished tasks.
- Pods and ReplicaSets that belong to a controller are not restored, because the controller creates them. The history
  for *kubectl rollout undo* is lost.
- A Job or a single pod starts again, unless it had finished or belongs to a CronJob.
- A ServiceAccount gets new tokens. If the ServiceAccount _default_ has no settings, it gets those from the backup.
- Owner references are updated with the owners' new UIDs. References to cluster-scoped owners are removed.
- A missing CustomResourceDefinition is created if the namespace has resources of that kind.
- Other cluster-scoped objects, events, and the objects of aggregated APIs are not restored.

If a claim, or a Secret or Job of an operator, cannot be restored, kpeer does not create the StatefulSets and custom
resources yet. Their controllers would replace the missing object with a new one. No other failure delays them.

To read the backup, kpeer briefly runs a second etcd and API server without a network. They need 350 MB of available
memory.

# FLAGS

*--to* _backup_
	Roll back to this backup. _backup_ is _latest_, a file, or the beginning of a time in UTC, such as _2026-12-28T21_.
	For a time, kpeer uses the newest backup that matches. A file that kpeer 0.2.0 or earlier wrote needs its code. The
	automatic backups of those versions cannot be used for a rollback.

*--namespace* _name_
	With *--to*: restore only this namespace, without a rollback.

*--exclude* _objects_
	With *--namespace*: skip these objects. Name them as _resource_ or _resource_/_name_, as the dry run prints them. The
	API group is optional, and shell wildcards work. Separate several patterns with commas, or repeat the flag. A pattern
	that matches nothing is an error. If an excluded object owns other objects, those are restored without that owner
	reference, and a later restore does not add it.

*--force*
	Restore the cluster although most of its hosts are unreachable.

	With *--to*: skip workers that do not respond, and accept a changed EncryptionConfiguration.

*--bundle* _file_
	At an offline site: first unpack this file of *kpeer-bundle*(1), and take restic, the other packages and the images
	from it. The bundle must have the same version of Kubernetes as the backup.

*--yes*
	Do not ask for confirmation.

On a new host, the command also takes the agent's flags, which *kpeer-up*(1) lists. There, *--timeout* limits how long
the command waits for the host to become ready. On a member of a cluster, *--timeout* has no effect. For global flags,
see *kpeer*(1).

# LIMITS

- The runtime must be containerd or Docker; CRI-O cannot run the program that restores etcd's data.
- With etcd before 3.4.27 and 3.5.10, your own programs that watch the API may miss changes until they are restarted.
  kpeer restarts the components that it installed itself.

# EXIT STATUS

See *kpeer*(1). *1*: also a corrupt backup. *6*: the master is alive, the backup is from another cluster, most hosts are
unreachable, or too few members are running to decrypt the backup.

# EXAMPLES

```
sudo kpeer restore
sudo kpeer restore --yes /mnt/usb/cluster.backup
sudo kpeer restore --to 2026-12-28T21
sudo kpeer restore --to latest --namespace shop
```

# SEE ALSO

*kpeer*(1), *kpeer-backup*(1), *kpeer-members*(1), *kpeer-volumes*(1)
