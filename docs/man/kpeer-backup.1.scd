kpeer-backup(1)

# NAME

kpeer-backup - back up the cluster now

# SYNOPSIS

*kpeer backup* [*--passphrase*] [_file_] [_flags_]

*kpeer backup* [*--init*] [*--check*] [*--adopt*] [*--show-password*] [_flags_]

*kpeer backup* *--list* [_backup_ | _namespace_/_claim_] [_flags_]

# DESCRIPTION

Saves etcd's data, the cluster's CA keys and its configuration. If the master is lost, another member can replace it
from the backup; see *kpeer-restore*(1).

If the setting _backup.repository_ is set and you give no _file_, the command then stores that backup in the
repository, together with the data of kpeer's volumes. Without that setting, a cluster of several hosts stores the volumes
in its built-in repository. Container images are not backed up.

With _backup.repository_, the first run prints the repository's password. That counts as shown only on a terminal. A pipe
or a file gets the password once, and the next run on a terminal prints it again. *kpeer status* warns until a backup has
been taken after the password was shown, either on a terminal or by *--show-password*.

If the backup of the cluster fails, the command still stores the volumes, and then fails. While a large volume is being
uploaded, the command stores a backup of everything else about once per _backup.interval_.

You can run the command on any member. The master takes the backup, after it has finished any backup that is in progress.

With _file_, the backup is also written to that file, for example on a USB drive. This works only on the master. The
command then prints a code that decrypts the file. The code is shown only once, so write it down and store it
separately from the file. If all hosts are lost, *kpeer restore* _file_ on a new host restores the cluster from the
file and the code.

*kpeer backup list* is the same as *--list*. Other words that look like subcommands, such as _create_, are refused as
_file_. To use such a file name, write _./create_.

The master also takes backups automatically: once all hosts have joined, every _backup.interval_ (by default an hour),
and about a minute after a host joins or leaves. It keeps the newest backups (_backup.keep_) in _STATE\_DIR/backups_.
Up to five other members keep a copy of each backup, unless _share.disk_ is 0. *kpeer status* on the master shows the
time of the last backup and the number of copies.

Each backup is encrypted. Each other member that is present when the backup is taken can decrypt it on its own.

- A new member can decrypt only the backups that are taken after it has joined.
- A host that leaves can no longer decrypt the earlier backups, even if it joins again.
- With _roles.console_, the key is split into shares, one for each of those members. More than half of them must be
  running to restore the backup. After a host has left, too few shares may remain until the next backup.
- A single-node cluster has no other member that could decrypt a backup. Set up a repository, write a _file_, or add a host.

The backup of the cluster fails if _/etc/kubernetes/pki/ca.key_ is not on the master.

With *-o json* it prints one object with _made_, _age\_s_, _bytes_, _digest_ and _file_. If you gave a _file_, it also has
_code_. On a member other than the master, it prints a _message_.

The field _repository_ has _location_, _made_, _error_, _claims_, _checked_, _damage_, _settings\_warning_ and
_inherited_ (the backups that *--adopt* would take over). If the password is printed, it also has _password_. Each claim has
_claim_, _made_, _bytes_, _pause_ms_, _warning_ (why its backup may be inconsistent) and _error_. The field _builtin_
is null for _backup.repository_; otherwise its _hosts_ are those that have the last backup.

The field _claims\_without\_backup_ is a list with one entry for each _reason_: _no-repository_, _not-yet_ or
_other-provisioner_. An entry also has _count_, _claims_ (the names, up to 4 KB of them) and _hint_. The field is null
while the master has not listed the claims, as just after its start or with kpeer 0.8.0.

# CONSISTENCY

To capture a pod's volumes at one instant, kpeer takes these steps:

. It makes a temporary copy of the files that are changing.
. It pauses the pod, and copies the last differences.
. restic reads that copy, and reads all other files in place.
. kpeer verifies that those other files did not change in the meantime. If they did, it tries up to three more times
  and copies more files each time. At worst, it copies everything that the disk has room for.

If a volume had no write in the last 10 s, kpeer first tries to back it up without a copy or a pause.

kpeer pauses a pod for less than _backup.pause_ if a longer pause would make its liveness probe restart it. A pause
ends even if kpeer is killed. After a backup has turned out inconsistent, later backups avoid pauses that would not
help:

- If the pause was too short, kpeer first times the last copy without pausing the pod. It pauses the pod only if that
  trial was fast enough.
- If the disk has no room for a copy of the changing files, kpeer does not pause the pod.
- If other files changed during every attempt of two backups, kpeer pauses the pod only once a day. To fix that, make
  room for a copy of the whole volume.

kpeer runs up to eight commands from the annotation _kpeer/backup-command_ at a time. It waits at most 5 minutes for each
command, and 15 minutes for all of them together.

# LARGE UPLOADS

In each backup, a host uploads for at most about three quarters of _backup.interval_. New claims and unfinished
uploads come last. When that time is up, kpeer completes the backup for the other claims. A claim whose upload is
unfinished is reported as failed, with the amount of data stored so far.

The next backup continues the upload, without reading the stored files again. *kpeer backup* repeats this until the
upload is complete. The claim's pod is paused only at the end.

If the connection is lost, a host restarts or another operation interrupts the upload, restic has to repeat at most
about 10 minutes of it. To preserve the data that is already uploaded, kpeer frees the space of expired backups only
after the upload has finished. It does so earlier if the repository is full, or after 14 days.

Two kinds of volume delay the next backup:

- A volume has a single file that takes longer than one interval to upload. Each attempt reads that file from its
  start, and then uploads for at least 25 minutes.
- The changes in a volume between two backups take longer than one interval to upload. kpeer gives such a volume the
  time that it needs.

# THE CREDENTIALS FILE

- kpeer understands _export_, quotes, comments and _RESTIC_PASSWORD_FILE_.
- These variables name a file: _RESTIC_CACERT_, _RESTIC_TLS_CLIENT_CERT_, _RCLONE_CONFIG_,
  _AWS_SHARED_CREDENTIALS_FILE_ and _GOOGLE_APPLICATION_CREDENTIALS_. kpeer sends that whole file to each host that
  has volumes. It does not send any further files that the file refers to.
- If the file sets _RESTIC_REPOSITORY_ or _RESTIC_REPOSITORY_FILE_, the location must match _backup.repository_. In the
  credentials file, a _rest:_ URL may contain a password.
- kpeer does not expand _$VARIABLE_, _$(command)_ or backslashes. If a value contains one of them, put the value in
  single quotes. Until you do, kpeer does not create a repository. An existing repository keeps working, with a
  warning.
- kpeer ignores _RESTIC_CACHE_DIR_, _TMPDIR_, _GOGC_ and similar variables, and uses its own values.
- kpeer refuses a file that has _RESTIC_PASSWORD_COMMAND_ or variables of your own scripts. The error shows the line.

# LOCKS AND RESOURCES

If a host's restic has left a stale lock in the repository, that host removes the lock during its next backup. Any
other stale lock is removed after 30 minutes. A restore ignores locks, and also works from a read-only drive.

restic runs at a low priority. kpeer stops it if it takes half of a host's memory, or if a disk nears the kubelet's
eviction threshold.

kpeer skips the backup of the cluster if it would leave less than 256 MB of the disk free. It also skips it if the
free space would fall below one of the kubelet's default eviction thresholds (15 % and 10 %).

# FLAGS

*--adopt*
	After a recovery on new hosts, let the original cluster's backups expire like this cluster's own. This is refused while
	the original cluster still takes backups. In the JSON output, _adopted_ is the number of those backups.

*--check*
	Read all data of the repository, and fail if it is damaged. This does not take a backup. The check continues after ^C.

*--init*
	Create the repository even if the location had one before, or is on the host's own disk.

*--list*
	List the backups on this host and in the repository. If the repository is a directory, it is listed only on a host
	where it is mounted. With _backup_, list that backup's claims with their UIDs and sizes. With a claim, list the
	backups that have its data. A backup that is marked "only volumes" (_only_volumes_ in JSON) lacks the cluster's
	objects. kpeer never deletes the last backup that has them.

*--passphrase*
	Protect _file_ with your own passphrase instead of a code. It is prompted for or read from standard input, and must
	be as strong as a group key's (*kpeer-key*(1)).

*--show-password*
	Print the repository's password, or with *-o json* an object with _password_. This does not take a backup. It needs
	root, on a host that can get the admin kubeconfig.

For global flags, see *kpeer*(1).

# EXIT STATUS

See *kpeer*(1). *1*: also if a claim was not backed up, or if _file_ is given on a host that is not the master. *4*:
after 15 minutes.

# EXAMPLES

```
sudo kpeer backup
sudo kpeer backup /mnt/usb/cluster.backup
sudo kpeer backup --passphrase /mnt/usb/cluster.backup
```

# SEE ALSO

*kpeer*(1), *kpeer-restore*(1), *kpeer-status*(1), *kpeer.yaml*(5)
