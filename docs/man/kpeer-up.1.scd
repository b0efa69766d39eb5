kpeer-up(1)

# NAME

kpeer-up - create or join a cluster with this host

# SYNOPSIS

*kpeer up* [*--adopt* [*--yes*]] [*--invite*|*--code* _code_] [*--expect* _n_] [_flags_]

# DESCRIPTION

Sets up the group key, starts kpeer's agent, and shows the progress until this host's Node is verified and ready. Then
it prints a summary and the next commands to run. After ^C, the agent keeps running. The command needs root, except
with *--dry-run*.

While packages and images are being downloaded, one line shows the size, the rate and the remaining time of the whole
download. Without a terminal, that line is printed every ten seconds. The total size appears only once kpeer knows
which images it needs. The line is not shown if you have turned sharing off with _share.disk_.

With systemd, *kpeer up* enables _kpeer.service_, so that the agent starts at boot with the same flags and *KPEER\_*
variables. If that unit already exists, *kpeer up* saves them in a drop-in file. Otherwise it writes the unit. Without
systemd, the agent runs as a background process. In both cases, upgrading kpeer's package restarts a running agent.

## Running it again

If you run *kpeer up* again, it resumes the output, retries a failed step, or reports the host's health. It rereads
the flags, the variables, _kpeer.yaml_ and the key file. If anything has changed, it lists the changes and restarts
the agent. Flags from earlier runs are kept unless you override them. The _seeds_ in the file are added to the earlier
seeds.

On a host that is in a cluster, you cannot change _name_, _role_, _pod_cidr_, _service_cidr_ or the key. Run
*kpeer leave* first. Changing _kubernetes_ on such a host does not install anything. It only allows *kpeer-upgrade*(1)
to install that version.

## The group key

The key is read from the key file. If there is no such file, the key comes from *KPEER_KEY*, *--ask-key* or *--code*, and is
saved in the file.

Without any of these, *kpeer up* listens on the network for three seconds. If it discovers no other host, it generates
a key and prints how other hosts can get it. If it discovers an existing group, or another host that has no key, it
refuses to continue and lists the ways to join.

## The election

The hosts elect a master as soon as the number of hosts given by *--expect* can see each other. Without that flag, the
election starts when no new host has appeared for three seconds (_settle_ in *kpeer.yaml*(5)). Hosts that start after
the election join the cluster.

Hosts that got the key with *--code* create no cluster without the host that started the group, so a network partition
cannot produce two clusters. If that host is permanently gone, pass *--expect* on each remaining host.

Hosts that got the key in another way, or use *--trust-subnet*, need *--expect* for that guarantee. Without it, a
partition before the election can produce two clusters. They report the conflict when they can reach each other, and
are never merged.

A single host has no other host that could verify its address. It therefore creates a cluster only in two cases:

- You pass *--expect 1*. If you do not choose a network and there is no other group nearby, the host uses its only
  interface, or else the interface of its default route. It avoids 10.0.2.15, the NAT address of VirtualBox and QEMU.
- You pass *--interface* or *--subnet*, and no other host appears for six times the _settle_ period.

A new cluster prefers a private network that its hosts share to their public addresses. *--subnet* overrides that choice.

## Preparing the host

The host is first checked, and then prepared as by *kpeer preflight --fix*. If a check fails that kpeer cannot fix, or
if the host belongs to another cluster, kpeer only starts its agent and creates its state directory. A failed check
keeps the host from joining, and is repeated every 30 seconds. Images are pulled during the election, as by
*kpeer images pull*. *kpeer leave* reverts all changes.

In the following cases, *kpeer up* exits with a timeout before *--timeout* has passed. The agent keeps trying.

- The cluster's network is unreachable.
- The pod network stays blocked for 90 seconds.
- A seed is behind NAT, or refuses this host.
- This is the only host, and it needs *--interface*.

## Invitations

An invitation gives the group key to other hosts, so that you do not have to copy a file. *--invite* prints a code,
and also works on a host that is already a member. Pass that code to *--code* on the other hosts within ten minutes.
The time that the inviting host spends on its own installation does not count toward those ten minutes, but a code
never lasts longer than an hour. The inviting host opens its firewall before it prints the code. A new code
invalidates the previous one.

An attacker cannot guess the code offline from captured traffic. Online, an attacker gets 4096 tries, and there
are 2^40 possible codes. The inviting host prints each address that has received the key. If one of them is not yours,
rotate the key (see *kpeer-key*(1)).

While a code is valid, *kpeer up* waits for the other hosts without printing a warning. If they do not appear, run
*kpeer why*. The printed command contains this host's address as *--seed*. If a host receives the key through a VPN,
it uses that VPN as its *--interface*.

If this host runs the portable program, *--invite* also prints an installation command for hosts that have curl or
wget but no kpeer. That command downloads the program from this host, verifies its hash, installs it as
_/usr/local/bin/kpeer_ and joins. While the code is valid, this host serves the program on a TCP port between 32730
and 32745.

## Output

With *-o json* it prints one event per line (*kpeer-events*(1)), and this host's status last. An invitation is the
line _{"invitation": {"code": …, "seconds": …, "replaced": …, "flags": …}}_, with the installation command, if any, as
_"install"_.

# DEFAULTS OF A NEW CLUSTER

kpeer changes a few of Kubernetes' defaults in the clusters that it creates.

From Kubernetes 1.31 on, CoreDNS has a startup probe on _/ready_, so that DNS becomes available sooner. In such a
cluster with a Kubernetes older than 1.34, a restart of the kubelet can interrupt DNS on its host for a few seconds.

kube-proxy requests 100m of CPU on each host, unless the master has only one CPU. Without that request, kube-proxy
starts slowly on a busy master, and DNS has to wait for it. _kubeadm upgrade_ removes the request.

From Kubernetes 1.31 on, two changes reduce the load of an idle cluster:

- The readiness probes of etcd, the API server and the scheduler run every 10 seconds instead of every second.
- etcd has the flags _backend-batch-interval=5s_ and _backend-batch-limit=100_, unless you set either of them
  yourself. etcd still syncs each write to its write-ahead log, but it updates its database less often. If a crash
  damages that log, and a repair has to rebuild etcd from the database only, the last 5 seconds of writes can be lost.
  The same can happen after a crash if the only master gets a new address while etcd still lists former members.

Your kubeadm patches override both changes. If you generate a manifest with kubeadm yourself, it has neither change.

In clusters that were created with a Kubernetes older than 1.31, or by kpeer 0.4.0, the kubelet's
_nodeStatusUpdateFrequency_ is 3 seconds instead of 10, so that a Node becomes Ready sooner. The kubelet also uses
that value as the timeout of its heartbeats. If requests to your API server can take more than 3 seconds for a minute
at a time, set it to _10s_.

# FLAGS

*--adopt*
	Take over the kubeadm cluster that this host is in. Run it on the master first. It shows what it has found and what it
	will change, and asks. The host keeps its Node, and no container restarts unless a certificate has expired or the
	address has changed. With *--dry-run* it only shows the plan. With *-o json*, the first line has the plan as
	_adoption_. A cluster that cannot be adopted is refused (*6*) before anything changes. On a member the flag has no
	effect, and with *--code* a host that is in no cluster joins as a new Node.

*--yes*
	Do not ask before an adoption.

*--ask-key*
	Prompt for the group key without echo, or read it from standard input.

*--invite*
	Print a code with which other hosts get the group key.

*--code* _code_
	Get the group key from the host that shows this code. kpeer searches for that host for two minutes, or until
	*--timeout* if that is shorter. If this host already has a key but has never been in a cluster, the key is replaced,
	and the old one is kept with the suffix _.old_.

*--bundle* _file_
	Install offline, from a file that *kpeer-bundle*(1) wrote. It is verified and unpacked into the state directory, and
	used until this host leaves. Hosts that join with a code get its contents from the members.

*--manifests* _path_
	Apply this file, directory, kustomization or HTTPS URL to a new cluster. The flag may be repeated. It replaces the
	setting _manifests_ and the manifests in a bundle. The value _none_ skips all manifests that have not been applied
	yet. See *MANIFESTS*.

The agent's flags follow. *kpeer agent*, *kpeer preflight* and *kpeer config* also take them; see *kpeer.yaml*(5) for
defaults.

*--key-file* _file_
	Path of the group key.

*--trust-subnet*
	Use no key: any host on the subnet can join and take over the cluster. Use it only on isolated networks, and on all
	hosts. Hosts behind a router are refused unless *--subnet* includes them. Each start prints a warning.

*--interface* _name_, *--subnet* _cidr_
	Use this interface, or the address in this subnet, instead of the detected one.

*--kubernetes* _version_
	The version to install, such as _1.35_; see _kubernetes_ in *kpeer.yaml*(5).

*--mirror* _name_
	Where all hosts of a new cluster download from; see _mirror_ in *kpeer.yaml*(5).

*--backup-repository* _location_, *--backup-credentials* _file_
	Where the cluster and its volumes are backed up; see _backup.repository_ in *kpeer.yaml*(5).

*--role* _role_
	A host with the role _master_ (or _control-plane_) is preferred in the election, and the other hosts wait while it is
	being prepared. A host with the role _worker_ is never elected. With _auto_, the election decides.

*--expect* _n_
	Wait for exactly _n_ hosts before creating the cluster. This is the total, not a minimum. If hosts were given
	different numbers, the largest number applies.

*--masters* _n_
	Number of masters in a new cluster: 1, 3 or 5. Setting it on one host is enough. The additional masters are promoted
	after the hosts are ready; *kpeer up* exits before that, and prints the current number of masters. To change it later, see
	*kpeer-masters*(1).

*--cni* _network_
	The pod network of a new cluster: _flannel_, or _none_ to install your own. With _none_, *kpeer up* exits when the
	Node has joined, unless you have given manifests to a host. Run it again after you have installed the network.

*--name* _name_
	Name of this host and its Node, instead of the hostname.

*--no-fix*
	Only check this host; install and fix nothing.

*--dry-run*
	Let the hosts discover each other, elect a master and exchange join tickets, but only print each command and file
	instead of changing the host. A dry run forms a group only with other dry runs, so use the flag on all hosts. Give it
	its own state and run directories. Failed checks become warnings, except those of the CPU, the memory and the
	hostname.

	A dry run does not need root. If it cannot read the key file, it generates a key in its state directory. If a real
	agent is already running on the host, the dry run uses port numbers that are higher by 10. On the hosts that have no
	agent, then set _KPEER_PORT=7383_ and _KPEER_MULTICAST_PORT=7383_ to match.

*--timeout* _duration_
	How long *kpeer up* waits. The agent keeps running afterwards.

*--seed* _address_[:_port_]
	A host to contact if multicast and broadcast are blocked, as in a cloud. One seed is enough, because hosts exchange
	the addresses of their peers. It also works with *--code*, and may be repeated. A host name is resolved once, by this
	command.

For global flags, see *kpeer*(1).

# MANIFESTS

From a directory, kpeer applies the _.yaml_, _.yml_ and _.json_ files, including those in subdirectories but not
hidden ones. If a directory has a _kustomization.yaml_, kpeer builds it with *kubectl kustomize*. In that case, name
the overlay's directory, and not a parent directory that also contains the base. A file cannot be a pipe. A path or
URL can have up to 255 characters, and must not contain a comma.

*kpeer up* checks the files before it changes the host, and keeps a copy of them until they are applied. Checking a
URL needs curl, and checking a kustomization needs kubectl. If the program is not installed yet, kpeer warns that it
will check them only after the host has joined. Keep a kustomization's directory until then.

The host applies the manifests with kubectl's server-side apply, and overrides conflicts. For that, it must be allowed
to get the admin kubeconfig (_roles.console_). A host that is not allowed skips the setting _manifests_, so you can
use the same configuration on all hosts.

- Namespaces and CRDs are applied first, and webhooks last.
- An object without a namespace goes into _default_.
- Helm's install hooks are applied like ordinary objects. Other hooks are skipped.
- Error messages omit the objects' values, and the messages of admission policies.

If the API server rejects an object, kpeer reports the condition _manifests_. It does the same for an object that is
waiting for something else, and treats that as a failure after four minutes. The agent keeps retrying. If you run
*kpeer up* again, it rereads the files, and applies only the objects that are new or changed.

A host applies its manifests only if it got them before the cluster was created, or if it joins a cluster that has no pod
network yet. Once one host has applied all its manifests, no other host starts to apply its own.

With _cni: none_, *kpeer up* on every host waits until the pod network works. It stops waiting if no pod of a network
plugin has appeared five minutes after the last object was applied.

# LIMITS OF YAML FILES

- All manifests and kustomizations together: 64 MiB, 10,000 files and directories, 200 levels of nesting, 2 million
  values, aliases that expand to 16 MiB. A file counts each time it is named. The output of a kustomization counts too.
- _kubeadm.yaml_, and all patches together: 128 KiB, 40 levels, 50,000 values in a file, aliases that expand to 16 MiB.
- _kpeer.yaml_: 64 KiB, no aliases.
- Flannel's manifest, kubeconfigs and other files: 1 MiB, 40 levels, 50,000 values, no aliases.

Deeply nested values count more than once toward the limit on values: once more for every 16 levels of nesting. Toward
the limit on aliases, each expanded value counts with the size of its text plus 32 bytes. A document can have up
to 50,000 anchors.

# EXIT STATUS

See *kpeer*(1). *0*: this host is ready, or its dry run is complete. *1*, *4*, *5* or *6*: this host failed; the agent
keeps retrying. *4*: also a timeout. *6*: also if there is no key and another host was discovered. *130*: interrupted
by ^C.

# FILES

_/etc/systemd/system/kpeer.service_, _/etc/systemd/system/kpeer.service.d/up.conf_
	The unit, or the drop-in for an existing unit. For its log, run *journalctl -u kpeer*.

_/etc/systemd/system/kpeer.service.d/up.env_
	The flags and variables that are secret: the *notify* settings, and URLs with a login or a query. Only root can read it.

_/var/lib/kpeer/agent.log_
	The agent's log without systemd. At 16 MB it is rotated to _agent.log.1_.

# EXAMPLES

On each of three hosts that have the group key:

```
sudo kpeer up --expect 3
```

Invite from a host that has the key, and join from one that does not:

```
sudo kpeer up --invite
sudo kpeer up --code 4k7-x2m-9q9
```

A single-node cluster that other hosts can join later:

```
sudo kpeer up --expect 1 --interface eth1
```

No multicast between the hosts:

```
sudo kpeer up --expect 3 --seed 192.168.56.11 --seed 192.168.56.12
```

A dry run and its cleanup:

```
export KPEER_STATE_DIR=/tmp/a KPEER_RUN_DIR=/tmp/b
kpeer up --dry-run --key-file /tmp/group.key
kpeer leave --force
```

# SEE ALSO

*kpeer*(1), *kpeer-agent*(1), *kpeer-events*(1), *kpeer-key*(1), *kpeer-leave*(1), *kpeer-preflight*(1),
*kpeer-status*(1), *kpeer.yaml*(5), *kpeer-protocol*(7), *journalctl*(1), *systemctl*(1)
