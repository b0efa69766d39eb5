kpeer-volumes(1)

# NAME

kpeer-volumes - list, move, restore, reassign or delete volumes

# SYNOPSIS

*kpeer volumes* [_flags_]

*kpeer volumes* *give* [*--force*] _volume_ _namespace_/_claim_ [_flags_]

*kpeer volumes* *move* [*--dry-run*] [*--force*] [*--yes*] _namespace_/_claim_ _host_ [_flags_]

*kpeer volumes* *remove* [*--force*] [*--yes*] _volume_ [_flags_]

*kpeer volumes* *restore* [*--from* _backup_ | _volume_] [*--only*] _namespace_/_claim_ [_host_] [_flags_]

*kpeer volumes* *restore* [*--from* _backup_] *--missing* | *--all* [_flags_]

# DESCRIPTION

Lists the volumes in _/var/lib/kpeer-volumes_ on all hosts, with their claim, used space, state, last backup and
requested size. It
needs root. Each host reports its own volumes, so the command works on any host, even while the master is down. If no
agent is running on this host, it lists only this host's volumes.

The master adds the PersistentVolumes, which decide where a claim's live copy is. If it cannot, the command says so,
shows the hosts' last records, and advises no deletion.

A volume has one of these states:

*bound*
	The volume is a claim's live copy.

*deleted*
	The claim was deleted. Its data is kept until the time under _EXPIRES_, or until the disk needs the room. See
	_keep_deleted_volumes_ in *kpeer.yaml*(5). A host keeps at most 2048 such volumes, and lists several hundred.

*moving*
	The volume is part of a move or restore that has not finished, and is not the live copy.

*unused*
	The directory is empty and has no claim, such as a spare volume of kpeer 0.2.0.

*reserved*
	The volume holds the data of a claim that the API does not have, as after *kpeer-restore*(1). Apply the claim again to
	get the data back.

*released*
	The data stays until you delete it. Its claim was deleted with the policy _Retain_, got other data, or has its live
	copy on another host.

*orphaned*
	The data was written in another cluster or under another host name, or its claim is unknown. No claim gets it
	automatically.

*missing*
	A claim is bound to the volume, but its directory does not exist. The command names any other copy of its
	data.

A host spends at most 10 s on measuring its volumes. If it did not finish, the size begins with _>_. *-o wide* adds
the reclaim policy and the path.

Below the table, the command suggests what to run for each volume whose claim is gone. It also names the hosts whose
volumes it could not list, with the reason. Run *give* and *remove* on the volume's host. Both refuse a volume that is
bound or mounted. Without *--force*, they also refuse one that is moving, and any but a _deleted_ one while this host
has a Node and the API does not answer.

*give* _volume_ _namespace_/_claim_
	Reserves the volume's data for that claim. The volume gets a new name and the reclaim policy _Retain_. Apply the
	claim afterwards.

*remove* _volume_
	Asks for confirmation, and permanently deletes the volume and its data.

*move* _namespace_/_claim_ _host_
	Moves a bound claim's data to _host_, together with all other claims that its pods use. You can run it on any host.
	If you omit the namespace, kpeer uses _default_. kpeer checks the pods and both hosts, and asks for confirmation. It
	copies the data with rsync while the pods run, and then evicts the pods for the final copy. It deletes the original
	data after it has compared the checksums. The move continues after ^C. Repeat the command to follow its progress, or
	stop it with *kpeer-cancel*(1).

*restore* _namespace_/_claim_ [_host_]
	Asks for confirmation, and restores the claim from the backup repository, together with the other claims that its pod
	uses. By default, the data is restored on the claim's own host, if that host is ready. A deleted claim is created
	again. The data that is replaced is kept as a _released_ volume. If no _host_ is named and the chosen one has no room,
	kpeer tries the others on which the pods can run.

# MOVING

While the pods are down, kpeer copies each changed file again and recomputes its checksum. It rereads an unchanged
file only in three cases: the file has several hard links, it is not among the volume's first million files, or the
file system is not ext4, XFS, Btrfs or F2FS. If the checksums on the two hosts differ, both hosts read the whole
volume to find the cause.

kpeer refuses a move in the following cases. Each entry says what happens if you move anyway with *--force*.

*A pod cannot run on the target*
	The pod stays pending until you remove the cause. Possible causes are _nodeName_, _nodeSelector_, a required affinity
	or anti-affinity, spread constraints, taints, resource requests, host ports, or a volume that is not kpeer's. Use
	*--force* for a workload that is pinned to its old host, and point it at the new host afterwards.

*A pod has no controller, or its Job would fail*
	The pod is deleted.

*A PodDisruptionBudget cannot allow the eviction*
	The budget is ignored.

*No pod uses the claim, and the target is tainted or cordoned*
	The claim moves.

*Less than 15% of the kubelet's disk would stay free on the target*
	The kubelet may evict pods.

# RESTORING

*--all* checks all claims, asks for confirmation once, and restores one application at a time. All replicas of an
application stop together, regardless of their disruption budget. None of them starts before all have their data.

kpeer treats claims as one application if they belong to the same pod, controller or Helm release, or if their names
differ only in a final number. For pods, it considers both the current ones and those in the backup. If an application
has more than 64 claims or spans more than 16 hosts, kpeer restores it in parts, and prints a warning.

Without *--from*, kpeer uses the claim's newest _deleted_ volume, unless the last backup of the claim is newer. That
volume is restored on its own host. kpeer refuses, and shows the alternative, if it is less than half as large as
another _deleted_ volume or as that backup. *--missing* prefers these volumes too; without a repository it restores all
whose claims do not exist.

Otherwise kpeer uses the newest backup. It refuses, and shows the other backups, if the newest one is doubtful
for one of these reasons:

- It is a backup of a claim that was deleted and recreated. This does not apply to *--missing*, *kpeer evict --restore*
  or *kpeer restore*, if that claim still exists and has only lost its data.
- It is less than half as large as an earlier backup.
- It is inconsistent.
- It is not signed by a master, but an earlier backup is.
- It is from another cluster.

*--missing* and *--all* skip a doubtful claim, restore the others, and exit with *6*. *--all* also skips the other
claims of its application, so that they stay consistent with it. Restore each skipped claim with *--only*.

*--from latest* uses the newest backup anyway. A claim that kpeer itself has restored does not count as recreated,
because its annotation _kpeer/restored-from_ records the earlier UID.

At the end, the command waits up to two minutes for the pods that use the claims, and lists those that are not ready.
They do not change the exit status, because the data is back and a second restore would discard newer writes.

The host needs enough disk space for the restored data in addition to the data that it replaces. *--force* skips that
check. Before version 0.15, restic restores sparse files at their full size.

If a host restarts, the restore continues with the claim that was unfinished. From restic 0.17 on, it downloads only
that claim's missing files. A restore that failed or was canceled starts from the beginning.

# HOW DATA IS PROTECTED

- kpeer never gives a directory that contains data to another claim.
- When kpeer deletes a volume, it never deletes the contents of a file system that is mounted inside it.
- Except during a move, kpeer lets data expire only if the claim that wrote it was deleted and had the reclaim policy
  _Delete_. kpeer identifies that claim by its UID. It relies on the host's own record in
  _/var/lib/kpeer-volumes/owners_, because a restore can take the Kubernetes API back to an earlier state. If kpeer is
  in doubt, it sets the policy to _Retain_.
- A clone of a host never manages volumes as if it were the original.
- If you delete a spare or reserved PersistentVolume, kpeer recreates it. It does not recreate any other PersistentVolume.

# FLAGS

*--all*, *--missing*
	With *restore*: *--all* restores every claim in the backup. *--missing* restores only the claims that were deleted or
	whose data is on no host.

*--from* _backup_
	With *restore*: use the newest backup whose name starts with _backup_, such as _2026-12-27_. You can also pass
	_latest_. This flag is required if the newest backup is doubtful, as described under RESTORING. For one claim, it
	also takes the name of a volume that has data of that claim and is not its live copy.

*--only*
	With *restore*: restore only this claim, and not the other claims that its pod uses.

*--dry-run*
	*move*, *restore*: only run the checks.

*--force*
	*move*, *restore*: continue even if a pod cannot run on _host_, a pod or Job would be lost, a PodDisruptionBudget
	forbids the eviction, or less than 15% of the kubelet's disk would stay free. *restore* also skips its check that all
	claims together have space. 32 MiB always stay free. *give*, *remove*: see DESCRIPTION.

*--yes*
	Do not ask for confirmation.

For global flags, see *kpeer*(1).

# OUTPUT

With *-o json* the list is an object with three arrays.

*volumes* has _host_, _name_, _claim_, _state_, _requested_bytes_ (or null), _used_bytes_,
_used_is_complete_, _reclaim_policy_, _path_, _backup_
(as a claim in *kpeer-backup*(1)), _deleted_, _expires_, _is_newer_ (the claim had moved there after a
backup that was restored) and _commands_ (_give_, _remove_ and _restore_). A field that
does not apply is null, and so is a command that could lose data that a claim needs.

*bindings* has _name_, _claim_, _host_ and _is_ephemeral_ of each bound PersistentVolume. It is null if the API did not
answer. With
many hundreds of claims, _claim_ is null.

*hosts* has _name_, _state_, _problem_ and _unlisted_ (the number of _deleted_ volumes that did not fit). The state is _listed_, _down_, _older_ (up, but without an answer),
_timeout_ or _problem_ (such as a disk that is not mounted).

*give* prints _name_ and _claim_, and *remove* prints _removed_. *move* prints _claim_, _source_, _target_, _volumes_
(empty if the claim was there already), _used_bytes_ and _dry_run_. *restore* prints _restored_ and _dry_run_. If it
has restored a claim, it also prints _pods_ready_, and _unready_: a list with _namespace_, _name_ and _reason_.

# EXIT STATUS

See *kpeer*(1). The list exits with *0* even if some hosts do not answer. *6*: the volume is bound, mounted or unused,
a check refuses the move, a backup is doubtful, or the command cannot ask for confirmation.

# EXAMPLES

```
sudo kpeer volumes
sudo kpeer volumes move shop/data-db-0 node3
sudo kpeer volumes give local-0123456789ab shop/data-db-0
sudo kpeer volumes remove local-0123456789ab
```

# SEE ALSO

*kpeer*(1), *kpeer-leave*(1), *kpeer-restore*(1)
