kpeer-config(1)

# NAME

kpeer-config - manage settings, notifications and kubeadm's configuration

# SYNOPSIS

*kpeer config* *print*|*export* [_flags_]

*kpeer config* *set* _key_=_value_... [*--dry-run*]

*kpeer config* *unset* _key_... [*--dry-run*]

*kpeer config* *validate* [_file_] [_flags_]

*kpeer config* *apply* [_file_] [*--force*] [_flags_]

# DESCRIPTION

*print* shows every setting of *kpeer.yaml*(5) with its effective value, its source and its scope. The source is one
of default, cluster, kubeadm.yaml, adoption, file, environment and flag. Long values are printed below the table. Only
root sees secrets.

- The values are those of the running agent, which reads its file only when it starts. To see the values of a file
  instead, use *--config*. If the agent's values cannot be read, *print* warns, and may show a source as _unknown_.
- *-o wide* adds a description of each setting.
- *-o yaml* prints a configuration file. It omits the cluster's registries and credentials file, but for root it
  contains all other secrets. If you use that output as a _kpeer.yaml_, keep only its host settings, because any other
  value would override the cluster's.

*set* and *unset* change the settings of the scope _cluster_. They need root, and work on any member that
_roles.console_ allows. Write the values as you would in the file. They are checked as by *validate*, and any file or
directory that they name must exist on this host. If one value is refused, nothing changes.

The command prints when each change takes effect. It also lists the hosts that do not apply the change now, because
they have a value or a mirror of their own, or are absent. With *-o json* it prints _applied_, _absent_, _older_
(always empty) and _changes_. Each change has _key_, _before_, _value_, _effect_ and _overridden_on_.

*validate* checks the file given by *--config*, or else the default file. For an error, it prints the file, line and column.
A missing default file is not an error. If the configuration refers to a file that is missing, a warning goes to standard
error. With *-o json* it prints _file_, _there_, _valid_ and _warnings_ (a count).

*validate* also checks kubeadm's configuration and the patches, unless you pass *--config* without a _file_. It reads
kubeadm's configuration from _file_, by default _/etc/kpeer/kubeadm.yaml_. The full check needs root. To compare that
configuration with a running cluster, use *apply --dry-run*.

*apply* applies kubeadm's configuration in _file_ (by default _/etc/kpeer/kubeadm.yaml_) and the patches in
_/etc/kpeer/patches_ to a running cluster. It needs root, and works on any member that is allowed to get the admin
kubeconfig. It prints the differences, takes a backup, and changes one host at a time. If the change breaks a
component, all hosts are rolled back. With *--dry-run* it only prints the differences. With *-o json* it prints
_changes_ and _applied_.

*apply* guards against outdated files. It refuses to remove or replace a setting, a patch or a mounted file if the
corresponding file is missing on this host, or was last modified before the previous *apply*. To reset the
configuration, name an empty _file_. *apply* also refuses changes that it cannot make in a running cluster, such as
changes of _dnsDomain_ or of CoreDNS's image or patches.

*export* prints the cluster's current configuration and its patches, as a file that *apply* accepts. It needs the same
rights as *apply*, and is refused while an operation is in progress. With *-o json* it prints _documents_.

# LIMITS OF COPIED FILES

kpeer copies kubeadm's configuration, and the files that it mounts, to the other masters and into backups. These
limits apply:

- _kubeadm.yaml_ is limited to 128 KiB, and so are all patches together.
- Mounted files are limited to 512 KiB and 256 files. *kpeer backup* warns about the files that exceed this limit.
- Logs, sockets, hidden files, system files and your own static pods are not copied. From system directories such as
  _/etc/ssl/certs_, kpeer copies only the files that a flag names.
- If a file is in a private directory, only root can read its copy.

# FLAGS

*--manifests* _path_
	For *validate*: check these manifests instead of the setting _manifests_, as *kpeer up* does. May be repeated.

*--skip-unreachable*
	With *apply*: leave out workers that do not respond. *kpeer status* then shows which workers have missed the change.

*--force*
	With *apply*: accept missing and outdated files. Also store changes that cannot be made in a running cluster.

*--dry-run*
	With *set*, *unset* and *apply*: check and show the change, but do not make it.

*--mirror* _name_
	With *apply*: check the file against this mirror's image repository.

*print* and *validate* take the agent's flags, listed in *kpeer-up*(1), to show their effect.
For global flags, see *kpeer*(1).

# EXIT STATUS

See *kpeer*(1). *2*: the configuration is invalid. *6*: also if a missing or older file would remove something.

# EXAMPLES

```
sudo kpeer config set backup.repository=/mnt/usb/kpeer backup.keep=24
kpeer config print -o wide
kpeer config validate --config kpeer.yaml
sudo kpeer config export > cluster.yaml
sudo kpeer config apply cluster.yaml --dry-run
```

# SEE ALSO

*kpeer*(1), *kpeer-up*(1), *kpeer.yaml*(5)
