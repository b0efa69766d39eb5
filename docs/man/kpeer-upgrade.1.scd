kpeer-upgrade(1)

# NAME

kpeer-upgrade - upgrade Kubernetes or kpeer on all hosts, one at a time

# SYNOPSIS

*kpeer upgrade* [_version_] [_flags_]

*kpeer upgrade --kpeer* [_flags_]

# DESCRIPTION

Upgrades Kubernetes and the add-ons on the whole cluster. Run it on any member; the master does the work and reports
progress.

_version_ is a patch version such as _1.37.2_, or a minor version such as _1.37_, which means its newest patch.

Without _version_, kpeer chooses the newest version in the package repository that works with the container runtimes
of all hosts. It goes no further than 1.37, the newest version that kpeer was tested with. A cluster that is already
newer gets the newest patch of its own minor version. kpeer chooses a new minor version only once its repository has
all packages and at least one patch release.

No minor version is skipped. For example, in an upgrade from 1.35 to 1.37, all hosts get 1.36
first. If a host's *kpeer.yaml* sets _kubernetes_, first change that setting and run *kpeer up* on that host.

The steps are:

. kpeer checks that all hosts are ready. If one is not, nothing is changed.
. Each host downloads the packages and images of every version that the upgrade passes through, and its current
  packages for a rollback. A host refuses a version if its container runtime or cgroups are too old for it, or if that
  version's kubelet rejects one of your flags (in _/etc/default/kubelet_, for example).
. The master takes a backup. See *kpeer-backup*(1).
. kpeer upgrades one host at a time, masters first. It drains the Node, gives containerd the new sandbox image, and
  runs *kubeadm upgrade*. Then it upgrades the packages (kubeadm, kubelet, kubectl, cri-tools, kubernetes-cni),
  restarts the kubelet, and verifies and uncordons the Node. A master's API server and etcd must be ready before the
  next host starts.
. kpeer's probe pods get the new pause image. If cri-tools, the CNI plugins or a sandbox image are outdated, kpeer
  updates them without a drain. It does so even if there is no newer Kubernetes.
. kpeer upgrades Flannel and the NetworkPolicy controller. See ADD-ONS.
. Each host of kpeer 0.8.0 or earlier gets reserved memory and the other defaults of a new host, unless it is adopted.
  That restarts its kubelet and containerd, but no pod. See kpeer's docs/resources.md.
. The master takes another backup. If that fails, the upgrade still succeeds, and *kpeer status* reports the failure.

Each host checks its free disk space after the download, and again before its drain. If the kubelet has deleted any of
the downloaded images, the host downloads them again. Workers also do this before a master is drained, because
upgrading the master replaces kube-proxy on all hosts.

A failure stops the upgrade, and the error names the host, the cause and the next step. kpeer rolls back that host's
packages and sandbox image. The other hosts keep the versions that they have, which is a combination that Kubernetes
supports. *kpeer why* on the master shows the cause again. Run the same command again to resume. After a power cut,
the upgrade resumes automatically. ^C only stops the output. To stop the upgrade, use *kpeer-cancel*(1).

The API is unavailable for a minute or two while the master is upgraded, but pods keep running. Hosts are drained as
by *kpeer-reboot*(1), so a Service stays available if it has two pods with a readiness probe. In a single-node
cluster, the host is not drained.

kpeer changes the sandbox (pause) image only if kpeer had set it, or if it is kubeadm's default. kpeer also leaves it
unchanged if containerd's unit lacks _KillMode=process_, because restarting containerd would then stop all pods.

Hosts whose kubelet uses Docker cannot be upgraded beyond 1.23. kpeer refuses downgrades. Unless you add *--force*, it
also refuses if the cluster has pods that no controller (such as a Deployment) would recreate.

After an upgrade to another minor version, an earlier backup can still restore a namespace or a volume, or recreate the
cluster with its old version on new hosts. The running cluster cannot be rolled back to it.

With *-o json* it prints one object: _version_ (of the control plane), _way_ (the versions on the upgrade path), and
_hosts_, in upgrade order, with _name_, _version_, _role_ and _ready_. _message_, if present, has the warnings and
the add-ons.

# ADD-ONS

Flannel gets the version in _flannel.version_, and the NetworkPolicy controller the one that this kpeer installs.
*--dry-run* lists them. To upgrade only the add-ons, pass the cluster's exact Kubernetes version; that needs no package
repository.

Every host first downloads the new images, from the same sources as all other images. At an offline site, give the
master a bundle that was created by this version of kpeer. Then each DaemonSet replaces its pods, by default on one
host at a time. Only the images change, so your other edits stay.

A new pod must run for 10 seconds, and Flannel must report on its Node that it is up. If that takes
more than two minutes, kpeer gives the DaemonSet its previous images again, and the upgrade fails. *kpeer cancel* does not
stop a rollout that has begun.

If a host is skipped, both add-ons keep their versions, and a warning names that host.

An add-on also keeps its version in these cases:

- Its image is newer than the one that kpeer would install. kpeer never downgrades an add-on.
- You have set its image yourself, for example with *kubectl set image*, *edit* or *rollout undo*. To let kpeer manage
  it again, use *kubectl set image* to set a different tag of kpeer's image, and set that command's flag
  _field-manager_ to _kpeer_.
- It comes from your own manifest, or its update strategy is _OnDelete_.
- It is the NetworkPolicy controller, and none of its pods is ready.
- The annotation _kpeer/unmanaged_ of the namespace _kube-system_ lists it, as _flannel_ or _network-policy_.

# ETCD

In a cluster with several masters, etcd should be on a recent patch release before it is upgraded to its next minor
version. If it is not, kpeer prints a warning but continues, as kubeadm does. *--dry-run* shows the warning in
advance, and *kpeer cancel* stops an upgrade that has started.

Kubernetes 1.34 comes with etcd 3.6. That upgrade needs at least etcd 3.5.20, and the etcd project recommends the
latest 3.5. Run *kpeer upgrade 1.33* first.

Kubernetes 1.37 comes with etcd 3.7. That upgrade needs at least etcd 3.6.11, but Kubernetes 1.36.5 has only 3.6.8. If
the warning remains after *kpeer upgrade 1.36*, do the following:

. Add _etcd: {local: {imageTag: 3.6.11-0}}_ to the ClusterConfiguration that *kpeer config export* prints, and run
  *kpeer config apply* with that file. Each master must be able to pull the image.
. Run *kpeer upgrade 1.37*. etcd keeps its version.
. Remove _imageTag_, and apply the file again. The masters get etcd 3.7, one at a time.

# UPGRADING KPEER

*kpeer upgrade --kpeer* installs this host's version of kpeer on all other hosts. It does not change Kubernetes. First
install the new version on one host, either by installing the package, or by replacing the portable program and
restarting the agent. Then run the command on that host as root. The host must be allowed to get the admin kubeconfig
(_roles.console_), and _share.disk_ must not be 0 on any host.

The other hosts must have the previous release, 0.8.0. If they have an older one, upgrade them to 0.8.0 first, or
install the new version on every host by hand.

The command first lists on standard error what the new release changes in this cluster. On a terminal it then asks for
confirmation.

The hosts are upgraded one at a time, workers first. Each host downloads the program from other members and verifies
its SHA-256. It installs the program in the same form as before, as a package or a single file, and restarts its
agent. The next host starts when that agent responds and the Node is ready. Pods are not affected. After ^C, the
current host still finishes its upgrade.

If a host takes more than five minutes, or its new agent exits, the host rolls back to its old kpeer. The upgrade then
stops, and names the host and the cause. Run the command again to resume. Each host keeps the replaced version in
_/var/lib/kpeer/executor/program_.

The command skips and lists a host that is off, whose kpeer is too old, or that uses the .deb package while this host
does not. Install kpeer manually on such a host. The exit status is not 0 as long as such a host remains.

A host that uses the RPM can be upgraded only from a host with the portable program. Only the program file is
replaced, so rpm still lists the old version.

With *-o json* it prints one object: _version_ (of this host's kpeer) and _hosts_, with _name_, _id_, _role_, _kpeer_
(_has it_, _waits_ or _left out_), _before_ (the previous version), and for a skipped host _why_ and _next_.

# CLUSTERS OF EARLIER RELEASES

kpeer opens the data of every release. A cluster keeps the defaults with which it was created, so these features stay
off until you turn them on:

- Created by 0.6.0 or earlier: the members-only firewall rules (_members_only_).
- By 0.3.0 or earlier: weekly and monthly backups (_backup.keep_weekly_, _backup.keep_monthly_), if the repository
  has stored a policy without them.
- By 0.2.0 or earlier: CoreDNS on each host.
- By 0.1.0: early replacement of pods (_failover_) and NetworkPolicy (_network_policy_). If the
  kubelets have self-signed certificates, metrics-server needs its flag _kubelet-insecure-tls_.

After an upgrade from one of the first releases, you may have to take these steps:

*Settings* (0.3.0 or earlier)
	The cluster takes its settings from the masters' _kpeer.yaml_ files, except those in which the files differ. The
	files override *kpeer config set*. To move a setting out of them, set it with that command, delete it from each
	file, and run *sudo kpeer up* on each master. To remove the floating addresses that were set in a lost master's
	file, run *kubectl -n kpeer-system delete service kpeer-addresses*.

*The StorageClass* (0.2.0 or earlier)
	kpeer converts the class _local_ to the provisioner _kpeer_, and deletes the spare volumes. It does not if you manage
	the class with *kubectl apply*, or if the class has parameters or immediate binding. In that case, set
	_provisioner: kpeer_ in your manifest, and run *kubectl replace --force*.

*Backups* (0.2.0 or earlier)
	*kpeer restore --to* needs a backup file and its code. An automatic backup can only replace a lost master.

*The systemd unit* (0.1.0)
	If *kpeer up* wrote the unit, it has _RestrictNamespaces=yes_, so the health probes miss failures that affect only
	pods. Run *sudo systemctl stop kpeer && sudo kpeer up* with your original flags.

# FLAGS

*--kpeer*
	Install this host's kpeer on the others; do not upgrade Kubernetes.

*--skip-unreachable*
	Leave out workers that do not respond. *kpeer status* then shows which workers have missed the upgrade. Also leave
	out Nodes that have no kpeer; without this flag, kpeer refuses to upgrade such a cluster.

*--force*
	Proceed although a pod without a controller would be lost, a Job would fail, or a PodDisruptionBudget allows no eviction.

*--dry-run*
	Show the versions, hosts and add-ons, and change nothing.

*--yes*
	Do not ask for confirmation. Only *--kpeer* asks, and only on a terminal.

For global flags, see *kpeer*(1).

# EXIT STATUS

See *kpeer*(1). *6*: the version is older, or the upgrade is refused. *130*: interrupted by ^C; the upgrade continues.

# EXAMPLES

```
sudo kpeer upgrade --dry-run
sudo kpeer upgrade 1.37
sudo kpeer upgrade --kpeer
```

# SEE ALSO

*kpeer*(1), *kpeer-backup*(1), *kpeer-why*(1), *kpeer.yaml*(5)
