kpeer-preflight(1)

# NAME

kpeer-preflight - check this host's requirements; --fix prepares it, --undo reverts

# SYNOPSIS

*kpeer preflight* [*--fix*|*--undo*] [_flags_]

# DESCRIPTION

Checks whether this host can be a Node, and prints a fix for each problem. The result of each check is _ok_, _warn_ or _red_. Only
_red_ keeps the host from joining. The command needs no agent, but most checks need root.

If you have not set a role, kpeer checks a sufficiently large host against the requirements for a master. If the host does not meet those,
kpeer checks it as a worker, and shows what a master would need as warnings. With _expect: 1_, it must be the master.

*kpeer up* runs the same checks automatically. It changes nothing on a host that has a red check that kpeer cannot fix. Such checks are
listed before the other red ones.

If an agent is running and you are root, the command also runs the checks between the hosts, which take a few seconds at most. Each
problem is listed once, with the affected hosts.

Before kpeer makes a fix, it records the previous state in a journal. *--undo* and *kpeer leave* revert
all fixes. If you have changed something since kpeer fixed it, kpeer keeps your version and lists it.

With *-o json* it prints one object with _host_, _role_, _fit_, _checks_ (each with _check_, _level_, _detail_,
_next_) and _group_: null, or _took_ms_, _green_, _hosts_ and _faults_ (each with _check_, _level_, _hosts_, _text_,
_next_). With *--undo* it prints _undone_, and the counts _back_ (reverted) and _left_ (kept).

# CHECKS

_ignore_preflight_ in *kpeer.yaml*(5) accepts the names in this section, and the names of kubeadm's preflight checks. The checks between hosts are:

- _name_, _machine-id_, _product-uuid_, _hardware_: no two hosts have the same name, machine-id, product UUID or MAC address. A shared UUID
  is only a warning if the machine-ids differ.
- _kubernetes_, _ranges_: all hosts have the same minor version of Kubernetes, and the same pod and Service ranges.
- _clock_: each host's clock is within 30 seconds of the median of all clocks.
- _network_: the pod and Service ranges overlap neither each other nor a host's network.
- _master_: at least one host can be the master.
- _port_, _mtu_: each required port is open between each pair of hosts, and full-size packets pass.
- _answer_: each host responds in time.

Except for _port_, _mtu_ and _answer_, these checks also run before the master is elected. The election waits while one of them is red.

Each entry below describes the state in which the check passes. kpeer only reports the following checks of this host, and cannot fix them:

*root*
	The executor runs as root.
*cpu*, *memory*
	A master needs 2 CPUs and 1700 MB. A worker with less than 700 MB gets a warning.
*disk*
	There are enough free inodes and disk space that the kubelet will not evict pods. The estimated size of
	missing packages and images counts as used.
*clock*
	The clock is synchronized. This is not checked in a container.
*cgroups*
	The controllers that the kubelet needs are enabled, mounted and writable; Kubernetes 1.35 and later need cgroup v2.
	On a Raspberry Pi, the check prints the kernel parameter to add, and the file to add it to.
*kernel*
	The kernel has namespaces and seccomp filters, and creates bridge, veth and tunnel interfaces. The kubelet and
	kube-proxy can set their sysctls.
*iptables*
	The kernel accepts each kind of rule that kube-proxy, Flannel and the CNI plugins write.
*filesystems*
	The directories of the kubelet, the runtime and CNI are writable, CNI plugins can run, and an overlay can be mounted
	in containerd's directory. A warning if _/_ is not a shared mount, as on WSL.
*mounts*
	No mount has a space in its options. Docker Desktop creates such a mount on WSL 2. The check is listed only if it fails. On a member, it
	is only a warning.
*kubeconfig*
	A warning if an installed kubeconfig has an unreachable IP address or port for this cluster. Listed only in that case.
*apparmor*
	A warning if _kernel.apparmor_restrict_unprivileged_unconfined_ is 1, as on Ubuntu 26.04. AppArmor may then deny
	signals between the processes of a pod, unless containerd is 2.0.15, 2.3.8, 2.4.3 or a later release of these. Also a
	warning if Linux 6.17 or later runs a containerd from before February 2026, whose profile denies Unix sockets.
	Listed only in these cases.
*runtime-version*
	A warning if the host has containerd 2.4.0, whose ctr cannot mount directories, or if
	_packages.runtime_ has no effect because another runtime is installed. Listed only in those cases.
*kmsg*
	The kubelet can read _/dev/kmsg_, which many containers lack.
*hostname*
	The hostname is a valid Node name, of at most 63 characters.
*leftovers*
	No other cluster uses this host, and nothing remains of an earlier one. The check ignores files that belong to packages, your own static
	pods and _lost+found_. On a worker, it also ignores the data of another etcd.
*kubeadm*, *kubelet*, *kubectl*
	They are installed, all in the requested version.
*kubelet-flags*
	The kubelet accepts the flags in its unit, drop-ins and _/etc/default/kubelet_, and their values suit this host.
*programs*
	The programs that kubeadm and the kubelet call are installed.
*ports*
	The ports of the kubelet, of Flannel's tunnel and, on a master, of the control plane are free.
*address*
	No other machine on the network uses an address of this host. DHCP may give one address to clones with the same
	machine-id.
*floating-addresses*
	_virtual_ip_ and _load_balancer_ips_ are in one of this host's networks, that network supports ARP, and no other device uses the virtual
	IP. In a cloud, the check warns. Listed only if one of the settings is set.
*cidr*
	No route overlaps the pod or Service range. kpeer checks the main routing table and any table that takes precedence, such as a
	VPN's. A route to a larger network through a gateway causes only a warning.
*settings*
	_backup.repository_, _notify_ and the files in _images.ca_, _images.digests_, _packages.keyring_ and _flannel.manifest_ are
	usable. Listed only as a warning.
*kubeadm-config*
	_/etc/kpeer/kubeadm.yaml_ and _/etc/kpeer/patches_ are valid, and the files that they mount exist. Between hosts, kpeer checks that no two
	hosts have different versions of them, and that a host that has them can be the master. Listed only if they are used.

kpeer can fix the following checks automatically:

*hostname-resolves*
	The host's name and localhost are in _/etc/hosts_, and resolve.
*localhost*
	_/etc/hosts_ maps localhost to 127.0.0.1, where kubeadm contacts the kubelet, and connections to it work.
*dns*
	The name servers answer, pods can reach them, and no search domain has a wildcard that resolves every name. If pods need other DNS settings
	than the host, kpeer writes them to _/etc/kpeer/resolv.conf_, which the kubelet then uses. You can also write that file yourself.
	If the host runs its own name server, pods use one of the host's addresses on which that server answers. If there is no usable
	name server, pods get a placeholder address, and the check warns until you replace it. On a member, the check examines the file that the
	kubelet uses, and only warns.
*machine-id*
	The host has a machine-id.
*packages*
	The Kubernetes packages, a container runtime and their dependencies are installed in the requested version, pinned
	and held.
*extra-packages*
	The packages in _packages.extra_ are installed. Listed only if the setting is used.
*iscsi*
	The module iscsi_tcp is loaded, and iscsid runs or starts on demand, now and after a reboot. Listed only if
	_packages.extra_ has _open-iscsi_.
*swap*, *swap-boot*
	Swap is off, now and when the kubelet starts, unless this host is a Node whose kubelet allows swap.
*modules*, *modules-boot*
	_overlay_ and _br_netfilter_ are loaded, now and after a restart.
*inotify*, *limits*
	The limits on inotify instances and watches, open files, processes and ARP entries are high enough for 110 pods.
	Higher values are kept.
*ip-forward*, *bridge-netfilter*, *sysctl-boot*
	IP forwarding is on for every interface, and bridged packets pass iptables, now and after a reboot.
*runtime-package*
	_packages.runtime_ is _containerd.io_, but the distribution's containerd is installed. Only *--fix* replaces it;
	*kpeer up* does not. Listed only in that case.
*containerd*, *docker*
	The runtime has CRI enabled, and uses the kubelet's cgroup driver and kubeadm's pause image. kpeer also fixes the files that containerd's
	configuration imports. If mirror settings prevent containerd from loading its CRI plugin, kpeer moves them to
	_/etc/containerd/certs.d_. If the runtime does not start or does not serve CRI with the new settings, kpeer rolls them back.
	On a member, these checks only warn. On a new host, they are red if restarting the runtime would stop running containers.
*registries*
	containerd has the mirrors, CAs and credentials from the setting *registries* (*kpeer.yaml*(5)), both this host's and the masters'. If files
	of your own take precedence, a warning lists them. Listed only if the setting is used.
*runtime*
	A container runtime responds, including to the kind of request that the kubelet sends.
*proxy*
	No proxy applies to the pod and Service networks, and the container runtime uses the proxy in _/etc/environment_.
	A proxy that is set only for the shell, apt or Docker causes a warning.
*cni*
	No file of another pod network takes precedence over Flannel's in _/etc/cni/net.d_. kpeer moves such files away, and *kpeer leave* restores
	them. If this host has left a cluster that used another pod network, all checks assume that network until the next *kpeer up*.
*node-name*
	A host that has joined has the same name as its Node. kpeer changes the host name back only if kpeer itself had assigned it.
*kubelet-enabled*
	The kubelet starts at boot.
*selinux*
	SELinux is permissive, now and after a reboot. A member, or a host with *keep_selinux*, keeps its mode. Listed only
	if SELinux is enabled.
*network-manager*
	NetworkManager, if it runs, ignores the pod network's interfaces: _/etc/NetworkManager/conf.d/kpeer.conf_.
*firewall*
	ufw, firewalld and saved iptables rules allow the required ports on the cluster's network. A rule of yours that comes earlier
	can still block a port, which the check _port_ detects. For other iptables and nftables rules, the check only prints the commands to run.
	It also warns about nft rules that prevent iptables from reading a table.
*members-only*
	On a member: only members reach etcd, the kubelet and the pod tunnel. It also lists what is open on a public address.

# ANOTHER CLUSTER

If a cluster of kubeadm, k3s, RKE2, k0s, MicroK8s or Canonical Kubernetes runs on this host or starts at boot, the only
check listed is _leftovers_, and *--fix* changes nothing. Listing kubeadm's checks in _ignore_preflight_ does not override that.

If only the leftovers of an old cluster remain, the check prints a cleanup command. What that command does depends on the leftovers:

- For kubeadm's manifests or kubeconfigs, or a pod network's files or interfaces, it archives etcd's data and your static
  pods in _/root_, and then removes the leftovers.
- For Flannel's routes inside _pod_cidr_, it flushes those routes.
- For other data in _/var/lib/etcd_ on a master, or for an _admin.conf_ without other leftovers, it moves the data or the file aside.

# FLAGS

*--manifests* _path_
	Check these manifests instead of the setting _manifests_, as *kpeer up* does. May be repeated.

*--fix*
	First install missing packages and fix the host. With a running agent, a duplicate name or machine-id is also
	replaced. Run it again to resume.

*--undo*
	Revert all fixes and installations. Refused while an agent is running, since it would repeat them: use
	*kpeer leave* instead.

It takes the agent's flags, such as *--role* and *--name*; see *kpeer-up*(1). For global flags, see *kpeer*(1).

# EXIT STATUS

See *kpeer*(1). *5*: a check is red, on this host or between hosts; with *--fix*, also if the replacement of containerd
was refused or rolled back. *6*: *--undo* with a running agent, or checks
between hosts were requested without root.

# FILES

_/var/lib/kpeer/executor/journal_, _/var/lib/kpeer/executor/kept_
	The journal of changes, and the replaced files.

# EXAMPLES

```
sudo kpeer preflight
sudo kpeer preflight --fix --role worker
sudo kpeer preflight --undo
```

Failed checks, as JSON:

```
sudo kpeer preflight -o json | jq '.checks[] | select(.level=="red")'
```

# SEE ALSO

*kpeer*(1), *kpeer-leave*(1), *kpeer-repair*(1), *kpeer-up*(1), *kpeer.yaml*(5)
