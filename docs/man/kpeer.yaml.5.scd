kpeer.yaml(5)

# NAME

kpeer.yaml - kpeer's configuration file

# DESCRIPTION

_/etc/kpeer/kpeer.yaml_ is optional. Every *kpeer* command except *completion* and *version* reads it.
*kpeer config print* shows the effective settings, and *kpeer config validate* checks a file, including conflicts
between settings.

A file that is named by *--config* may be a pipe with a writer, as in *kpeer config validate --config /dev/stdin*.

The file is one YAML map of at most 64 KiB, without anchors, aliases, tags or further documents. kpeer reports unknown or duplicate
keys, wrong types and invalid values with their file, line and column.

The file can be in UTF-8, or in UTF-16 with a byte order mark, as Windows saves it. In values, kpeer reads no-break spaces, typographic quotes and dashes,
and full-width characters as their plain ASCII forms.

Each key has one of three scopes:

- A key of the scope _host_ applies to one host, and goes into that host's file.
- A key of the scope _cluster_ applies to all hosts. Set it with *kpeer config set*.
- A key of the scope _fixed_ applies to the whole cluster. *kpeer config set* cannot change it after the cluster is created.

A new cluster takes the keys of the last two scopes from the files of its first hosts. If a host has its own value for a key, that value overrides the cluster's
on that host.

Each key also has an environment variable. Its name is *KPEER\_* followed by the key in upper case, with an underscore for each dot. In a variable, separate the
items of a list with commas. Brackets are optional. Flags override the environment, which overrides the file. A variable that is named after a flag instead
of its key is an error. Any other unknown variable with this prefix causes a warning.

Durations need a unit: _500ms_, _10s_, _5m_, _1h30m_, _7d_ or _5 minutes_. Booleans are _true_ and _false_, _yes_ and
_no_, or _on_ and _off_. These limits apply:

- _expect_ is from 1 to 512.
- _seeds_ has up to 32 entries. _roles.console_ and _ignore_preflight_ have up to 16 each.
- _settle_ is from 100ms to 1h, _heartbeat_ is from 100ms to 60s, and _timeout_ is up to 24h.
- _images.parallel_ is from 1 to 16, and _images.retries_ is up to 20.

kpeer treats the login and the query of a URL as secrets, and also all *notify* values. Only *sudo kpeer config print* shows them, and only root can read an
apt source that contains one. However, other users can still see such a secret in a variable of the agent's service, in a configuration file with mode 0644, and in the
arguments of apt while it downloads a signing key. To avoid that, put a mirror's login into _/etc/apt/auth.conf.d_.

# A HOST'S OWN VALUES

- If you change a cluster setting in a master's file and run *sudo kpeer up*, the setting changes for the whole cluster. If you remove it from that file,
  the cluster's setting is unset, unless you had set it with *config set*.
- *config set* does not override a master's file. To move a setting out of that file, first set it with *config set*. Then
  remove it from the file and run *sudo kpeer up*.
- A value from a flag or variable of *kpeer up* overrides the cluster's setting only until the cluster has had the same value. After that, the host follows the cluster.
- From a host with _role: worker_, a new cluster takes only the settings for the sources of packages and images, such as _mirror_. If two
  hosts have different values, the value of a host with _role: master_ wins.
- A host that sets its own mirror ignores the cluster's mirror URLs, and their keys and CA.
- A host's own _ignore_preflight_ is added to the cluster's list.
- Hosts often need different values for _volumes_, _packages.extra_, _packages.runtime_ and _images.digests_. If a host's file sets one of these, the value
  applies only to that host.

# A HOST'S OWN REGISTRIES

- If a host has its own entry for a registry, that entry replaces the cluster's entry on this host.
- Entries in a master's file are shared with the whole cluster, and they stay if that master is lost. *kpeer config unset registries*
  removes the entries that no current master has in its file.
- On a host with _ignore_preflight: [registries]_, kpeer neither configures registries nor shares that host's entries.
- A host with _fix: false_ does not get the entries.

# KEYS

*state_dir*
	Directory of the agent's persistent state. Flag *--state-dir*. Default: _/var/lib/kpeer_.
	Scope: _host_. Example: _state_dir: /srv/kpeer_.

*run_dir*
	Directory of the agent's local socket. Flag *--run-dir*. Default: _/run/kpeer_.
	Scope: _host_. Example: _run_dir: /run/kpeer-lab_.

*log_level*
	error, warn, info or debug. Flag *--log-level*. Default: _info_.
	Scope: _host_. Example: _log_level: debug_.

*key_file*
	Path of the group key. Flag *--key-file*. Default: _/etc/kpeer/group.key_.
	Scope: _host_. Example: _key_file: /root/group.key_.

*trust*
	_key_: only hosts with the group key can join. _subnet_: any host on the subnet can join without a key; for isolated
	networks only. Flag *--trust-subnet* sets _subnet_. Default: _key_.
	Scope: _host_. Example: _trust: subnet_.

*interface*
	Network interface to use instead of the detected one. Flag *--interface*.
	Scope: _host_. Example: _interface: enp0s8_.

*subnet*
	Use the address in this subnet instead of the detected one. With _trust: subnet_, trust this network. Flag *--subnet*.
	Scope: _host_. Example: _subnet: 192.168.56.0/24_.

*role*
	_auto_, _master_ (or _control-plane_) or _worker_. Flag *--role*. Default: _auto_.
	Scope: _host_. Example: _role: worker_.

*expect*
	Wait for exactly this many hosts before creating the cluster. Flag *--expect*.
	Scope: _host_. Example: _expect: 3_.

*masters*
	Number of masters in a new cluster: _1_, _3_ or _5_. If the members have different values, the largest one applies, as long as the cluster
	has had only one master. To change it later, see *kpeer-masters*(1). Flag *--masters*. Default: _1_.
	Scope: _fixed_. Example: _masters: 3_.

*masters_away*
	With several masters, how long one may be down before it is replaced. Default: _10m_.
	Scope: _cluster_. Example: _masters_away: 1h_.

*name*
	This host's name in the group and its Node's name. Flag *--name*.
	Scope: _host_. Example: _name: worker1_.

*labels*
	Labels of this host's Node, as a map or a list of _KEY=VALUE_. There can be at most 32, with 2500 characters in total. Under
	_kubernetes.io_ and _k8s.io_, you can use only the keys that a kubelet may set itself, and node roles other than _control-plane_ and _master_.
	kpeer keeps labels that you set or change with *kubectl*. A change takes effect when you run *kpeer up*.
	Scope: _host_. Example: _labels: {disk: ssd, node-role.kubernetes.io/storage: ""}_.

*taints*
	Taints of this host's Node, each _KEY[=VALUE]:EFFECT_. There can be at most 16, with 1000 characters in total. The effect is _NoSchedule_,
	_PreferNoSchedule_ or _NoExecute_. Taints that were set or changed with *kubectl* are kept. A change takes effect with *kpeer up*.
	Scope: _host_. Example: _taints: [dedicated=storage:NoSchedule]_.

*pods_on_masters*
	Whether this host runs ordinary pods while it is a master: _true_, _false_ or _auto_. With _auto_, the first master runs them
	only if *expect* is 1, and a worker that becomes a master keeps running them. Default: _auto_.
	Scope: _host_. Example: _pods_on_masters: true_.

*roles.console*
	The members, by name or id, that may administer the cluster. Only they may run *kpeer kubeconfig* and *kpeer config set*, load images, move and restore
	volumes, and become masters. If this is unset, all members of the cluster may. With _none_
	or an empty list, no member may. Prefer ids (see _kpeer members -o wide_): a member chooses its own name, but cannot forge its id.
	Scope: _cluster_. Example: _roles: {console: [desk, 5f0c6b0f0d9b4f0c8a8e0d3d6a1b2c3d]}_.

*hostnames*
	Which hosts kpeer renames if their names are not unique. A name that you set with *name* is always kept, and *kpeer leave* restores the original name
	and machine-id. Default: _clones_.
	Scope: _host_. Example: _hostnames: auto_.

	With _clones_, kpeer renames hosts that have both the same name and the same machine-id. Each of them that is
	not yet a Node gets a new machine-id, and a name made of the old name and its address. For example, _ubuntu_ at 192.168.56.12 in a
	/24 network becomes _ubuntu-12_. The last of the clones may keep its name and machine-id. kpeer also replaces the default name of a system image, such as
	_raspberrypi_, _ubuntu_ or a board's name, if several hosts have it. It always replaces _localhost_. Any other duplicate name is an error.

	With _auto_, kpeer treats all hosts that share a name or a machine-id as clones. With _keep_, it renames no host.

*fix*
	Whether *kpeer up* fixes this host and installs missing packages. With _false_, it only prints the fixes. For
	example, a disabled kubelet then stays disabled, so it runs now but does not start at the next boot. Flag *--no-fix* sets _false_.
	Default: _true_.
	Scope: _host_. Example: _fix: false_.

*dry_run*
	Do everything except change the host. Flag *--dry-run*.
	Scope: _host_. Example: _dry_run: true_.

*timeout*
	How long *kpeer up* waits for this host to be ready. Flag *--timeout*. Default: _15m_.
	Scope: _host_. Example: _timeout: 30m_.

*seeds*
	Hosts to contact without multicast. Flag *--seed*, which may be repeated.
	Scope: _host_. Example: _seeds: [192.168.56.11, 192.168.56.12:7373]_.

*user*
	User that the agent runs as. Unset: _kpeer_ if it exists, otherwise an unused id.
	Scope: _host_. Example: _user: daemon_.

*port*
	Port of the agents' links (TCP) and of seeds (UDP). Default: _7373_.
	Scope: _host_. Example: _port: 17373_.

*multicast.group*
	Multicast group of the announcements. Default: _239.255.73.73_.
	Scope: _host_. Example: _multicast: {group: 239.255.73.74}_.

*multicast.port*
	UDP port of the announcements. Default: _7373_.
	Scope: _host_. Example: _multicast: {port: 17373}_.

*settle*
	How long to wait for further hosts before the election. Default: _3s_.
	Scope: _host_. Example: _settle: 10s_.

*heartbeat*
	How often this host signals that it is alive. A host that misses two heartbeats counts as failed. If hosts have different values, each is judged by the interval that it
	announces. Default: _1s_.
	Scope: _host_. Example: _heartbeat: 500ms_.

*key_overlap*
	How long the old group key is kept after a rotation. It is used only to recognise a returning member and send it the new key. A member that is
	offline for longer needs the new key file. From _1m_ to _720h_. Default: _168h_.
	Scope: _cluster_. Example: _key_overlap: 25h_.

*metrics*
	Loopback address (_127.0.0.0/8_ or _[::1]_) and port on which the agent serves *GET /metrics*; see
	*kpeer-metrics*(1). Unset: disabled.
	Scope: _host_. Example: _metrics: "127.0.0.1:7374"_.

*kubernetes*
	The Kubernetes version, with an optional _v_. _1.31.4_ is that exact version. _1.31_ is its newest patch in the repository, and _stable_ is the
	newest version. With these two forms, kpeer keeps a matching kubeadm that is already installed. If one host sets a version, the others use it too.
	Flag *--kubernetes*. Scope: _fixed_. Example: _kubernetes: 1.23.3_.

	If this is unset, hosts without kubeadm install the newest version that works with the container runtimes of all hosts. They go no further than
	1.37, the newest version that kpeer was tested with. *kpeer status* shows the choice and the reason. kpeer uses the previous minor
	version while the newest one has only its .0 release, or while its repository lacks cri-tools or kubernetes-cni. The latter also applies to _stable_.
	If a host's runtime is too old for every version in the repository, kpeer ignores that runtime in its choice, and you have to upgrade the runtime.

*mirror*
	Source of packages and images: _upstream_, _china_ or _aliyun_. _aliyun_ uses the package repositories of mirrors.aliyun.com,
	including the legacy repository with all versions up to 1.28. It takes images from registry.aliyuncs.com/google_containers.
	_china_ adds DaoCloud's mirrors for Flannel, docker.io, ghcr.io, quay.io and registry.k8s.io. *packages.mirror*,
	*image_repository*, *flannel.images* and *registries* override it. Flag *--mirror*. Default: _upstream_.
	Scope: _cluster_. Example: _mirror: china_.

*packages.install*
	Whether missing packages are installed. With _false_ they are only listed. Default: _true_.
	Scope: _host_. Example: _packages: {install: false}_.

*packages.mirror*
	The URL of the package repository, or a mirror's name. If this is unset, *mirror* applies. Below that URL, a minor version's repository
	is expected at _core:/stable:/v1.31/deb/_, and the legacy one at _apt_. If the URL contains _{minor}_, that is
	replaced (by _v1.31_, for example) and nothing is appended.
	Scope: _cluster_. Example: _packages: {mirror: http://192.168.56.1/kubernetes}_.

*packages.layout*
	The layout of the package repository. _minor_ means one repository for each minor version, as upstream has had since 1.24. _legacy_ means one repository for all
	versions, with the suite _kubernetes-xenial_, which mirrors still serve. _auto_ tries _minor_ first for Kubernetes 1.24 and later, and _legacy_
	first for older versions. If that fails, it tries the other layout. Default: _auto_.
	Scope: _cluster_. Example: _packages: {layout: legacy}_.

*packages.keyring*
	File or URL of the repository's signing key. If this is unset, kpeer uses _Release.key_ in a minor version's repository, or _doc/apt-key.gpg_
	in the legacy repository. kpeer adds the signatures from older and renewed copies of the same key, but never adds a different key. If the key
	expires within a week and the mirror has no renewed copy, kpeer also looks for one at pkgs.k8s.io.
	Scope: _cluster_. Example: _packages: {keyring: /root/kubernetes.asc}_.

*packages.key*
	Required fingerprint of the signing key: 40 or 64 hex digits; spaces are ignored.
	Scope: _cluster_. Example: _packages: {key: "0123 4567 89AB CDEF 0123 4567 89AB CDEF 0123 4567"}_.

*packages.folder*
	Directory of .deb files to use instead of a repository, for offline installation. Signatures are not checked, so
	restrict write access. A host without this directory gets its packages from a member that has it. That host therefore has to trust every
	holder of the group key.
	Scope: _cluster_. Example: _packages: {folder: /srv/debs}_.

*packages.extra*
	Up to 32 additional packages to install, from the host's repositories or *packages.folder*. kpeer does not put them on hold.
	Members install them when the setting changes, unless they have _fix: false_. With _open-iscsi_, kpeer also loads
	the module iscsi_tcp and makes sure that iscsid starts.
	With dnf, _nfs-common_ and _open-iscsi_ stand for their RPM equivalents.
	Removing a name from the list does not uninstall the package. *kpeer leave* purges the packages that kpeer installed.
	Scope: _cluster_. Example: _packages: {extra: [nfs-common, open-iscsi]}_.

*packages.runtime*
	The runtime to install if there is none: _containerd_ (the distribution's), _docker_, _cri-o_, _containerd.io_
	(Docker's newer package) or _none_. _containerd.io_ and _cri-o_ come from their own repositories, unless apt already
	has them. With _containerd.io_, *kpeer-preflight*(1) can also replace the distribution's containerd.
	Default: _containerd_.
	Scope: _cluster_. Example: _packages: {runtime: containerd.io}_.

*packages.runtime_mirror*
	The URL of a repository that has cri-o or containerd.io, or a mirror's name.
	In the URL, _{minor}_ stands for the Kubernetes version, such as _v1.31_, and _{distribution}_
	for _debian_, _ubuntu_, _centos_ or _fedora_.
	Scope: _cluster_. Example: _packages: {runtime_mirror: "http://10.0.0.9/docker/debian"}_.

*image_repository*
	The registry of kubeadm's images: HOST[:PORT][/PATH], or a mirror's name as in *mirror*.
	Scope: _fixed_. Example: _image_repository: registry.k8s.io_.

*firewall*
	What to do if a firewall blocks required ports. With _open_, kpeer adds rules to ufw, firewalld or saved iptables rules, and
	*kpeer leave* removes them. With _tell_, kpeer only prints the commands. _tell_ also turns off *members_only* on this host, unless that setting is
	_true_. kpeer never changes other nftables and iptables rules, and prints the commands for them instead.
	Default: _open_.
	Scope: _host_. Example: _firewall: tell_.

*members_only*
	Whether only members and Nodes can reach etcd, the kubelet and the pod tunnel: _true_, _false_ or _auto_. With _auto_, the restriction is on in a new
	cluster, and an existing cluster stays as it is. _true_ also restricts the ufw and firewalld rules that an older kpeer has added.
	The same rules apply the host's firewall to Services, and on a public address to the API.
	Default: _auto_.
	Scope: _cluster_. Example: _members_only: true_.

*members_only_except*
	Up to 16 addresses or networks that count as members for *members_only*, such as a monitoring server.
	Scope: _cluster_. Example: _members_only_except: [192.168.1.9, 10.8.0.0/24]_.

*keep_selinux*
	Whether SELinux keeps its mode. Otherwise kpeer sets it to permissive before the host joins, and *kpeer leave*
	restores it.
	Default: _false_.
	Scope: _host_. Example: _keep_selinux: true_.

*services*
	Whether Services of type LoadBalancer get the hosts' addresses. _false_ removes the addresses that
	*kpeer* assigned. Default: _true_.
	Scope: _cluster_. Example: _services: false_.

*volumes*
	Whether this host provides volumes for claims, in _/var/lib/kpeer-volumes_. With _false_, the host creates no new volumes but keeps
	those in use. On the master, _false_ also prevents the creation of the StorageClass _local_, and of volumes on any
	host. Default: _true_.
	Scope: _cluster_. Example: _volumes: false_.

*keep_deleted_volumes*
	How long a host keeps the data of a deleted claim, unless its disk needs the room. At most _45d_; _0s_ deletes the data
	with its claim. A change also applies to data that is kept already. Default: _7d_.
	Scope: _cluster_. Example: _keep_deleted_volumes: 30d_.

*encrypt_secrets*
	Whether a new cluster encrypts Secrets in etcd.
	The key is on every master and in every backup. Default: _false_.
	Scope: _fixed_. Example: _encrypt_secrets: true_.

*pod_cidr*
	Address range of pods. Default: _10.244.0.0/16_. If a host's network overlaps it, a new cluster gets a free /16.
	Scope: _fixed_. Example: _pod_cidr: 10.10.0.0/16_.

*service_cidr*
	Address range of Services. Default: _10.96.0.0/12_. If a host's network overlaps it, a new cluster gets a free range.
	Scope: _fixed_. Example: _service_cidr: 10.112.0.0/12_.

*probe_image*
	Image of the pods that verify a Node, with a tag (otherwise _latest_) or a digest.
	Scope: _fixed_. Example: _probe_image: docker.io/library/nginx:alpine_.

*ignore_preflight*
	Checks that should only warn, and that kpeer should not repair. Use their names from *kpeer-preflight*(1), *kpeer status* or kubeadm.
	_all_ means every check, except the health checks of the Node and the control plane, which you have to list by name.
	With _NumCPU_ or _Mem_, a smaller host can be a master. A host ignores the checks in both its own list and the cluster's list, up to 16 checks
	in total. A list in a host's file applies only to that host.
	Scope: _cluster_. Example: _ignore_preflight: [NumCPU, Mem]_.

*cni*
	The pod network of a new cluster: _flannel_, or _none_ to install your own, such as Cilium or Calico. One host with
	_none_ is enough. See also _manifests_. Replacing Flannel later needs no setting.
	Default: _flannel_.
	Scope: _fixed_. Example: _cni: none_.

*manifests*
	Up to 16 absolute paths or HTTPS URLs, which this host applies once to a new cluster; see *kpeer-up*(1).
	Scope: _host_. Example: _manifests: [/srv/manifests]_.

*network_policy*
	Whether NetworkPolicy is enforced in a cluster with Flannel. _auto_ installs the controller
	kube-network-policies in a new cluster, and leaves an existing cluster as it is. _true_ also installs it in an existing cluster.
	_false_ removes it. In a worker's file, _false_ turns enforcement off only for that host. A host whose kernel lacks
	nft\_queue can join but does not enforce policies, and *kpeer status* warns about that once a policy exists. Default: _auto_.
	Scope: _cluster_. Example: _network_policy: true_.

*flannel.version*
	Flannel's version, for a new cluster and for *kpeer-upgrade*(1), which never downgrades it. Default: _v0.28.9_.
	Scope: _cluster_. Example: _flannel: {version: v0.27.4}_.

*flannel.backend*
	Flannel's backend: vxlan, host-gw, udp, wireguard or ipip. Unset: vxlan, or the backend in your own manifest.
	Scope: _fixed_. Example: _flannel: {backend: host-gw}_.

*flannel.port*
	UDP port of Flannel's tunnel. Unset: 8472 for vxlan, 51820 for wireguard. Some VMware and NSX networks drop 8472; use
	4789 there.
	Scope: _fixed_. Example: _flannel: {port: 4789}_.

*flannel.manifest*
	Your own Flannel manifest, used instead of kpeer's.
	Scope: _fixed_. Example: _flannel: {manifest: /etc/kpeer/flannel.yml}_.

*flannel.images*
	The registry that Flannel's images come from. Not set: _ghcr.io/flannel-io_, and for Flannel before v0.26.4
	_docker.io/flannel_.
	Scope: _fixed_. Example: _flannel: {images: quay.io/flannel}_.

*images.mirror*
	A mirror for the images of Kubernetes and Flannel. It is either a prefix of the form HOST[:PORT][/PATH], or a mirror's name as in *mirror*. kpeer tags the
	pulled images with the names that Kubernetes uses. You do not need this setting if you use *image_repository*, which changes the image names
	themselves, so that the kubelet also pulls from that registry.
	Scope: _cluster_. Example: _images: {mirror: "192.168.56.1:5000/google_containers"}_.

	With the mirror _r.example/k8s_, kpeer looks for _registry.k8s.io/coredns/coredns:v1.11.1_ first as _r.example/k8s/coredns_, then as
	_r.example/k8s/coredns/coredns_, and then at registry.k8s.io and k8s.gcr.io. It looks for _ghcr.io/flannel-io/flannel_ first as
	_r.example/k8s/flannel-io/flannel_, then as _r.example/k8s/flannel_, and then under its own name.

*images.archives*
	Directory of image archives (_.tar_, optionally compressed with gzip, xz or zstd) from _docker save_ or _ctr images
	export_. If an archive contains an image that the host lacks, kpeer imports it before it pulls anything. A host without this directory gets
	the images from other members. That host therefore has to trust every holder of the group key, unless you set *images.digests*.
	Images that Kubernetes itself does not need are loaded onto all hosts once this host is ready; see *kpeer-images*(1).
	Scope: _cluster_. Example: _images: {archives: /srv/images}_.

*images.parallel*
	Number of parallel image pulls. Default: _3_.
	Scope: _host_. Example: _images: {parallel: 2}_.

*images.retries*
	Number of retries of a failed pull, after 1, 2, 4 … seconds. There is no retry if no source has the image, or a
	source serves a different one. Default: _3_.
	Scope: _host_. Example: _images: {retries: 5}_.

*images.insecure*
	_true_: use plain HTTP, except for the public registries (registry.k8s.io, k8s.gcr.io, docker.io, quay.io, ghcr.io,
	gcr.io). No effect with Docker and CRI-O, which have their own settings.
	Scope: _cluster_. Example: _images: {insecure: true}_.

*images.ca*
	CA certificate (PEM) of private registries. No effect with Docker and CRI-O.
	Scope: _cluster_. Example: _images: {ca: /etc/kpeer/registry.crt}_.

*images.digests*
	File of expected digests. Each line has an image with its tag, a space, and its digest or id (_sha256:_ and 64 hex
	digits); # starts a comment. An image may have several lines. An image that matches none is refused and untagged.
	Unlisted images are not checked.
	Scope: _cluster_. Example: _images: {digests: /etc/kpeer/digests}_.

*images.second*
	What *kpeer images verify* compares with: another registry's prefix, a mirror's name, a directory of archives, or a
	file of digests. Unset: *images.digests*.
	Scope: _host_. Example: _images: {second: /srv/images}_.

*registries*
	How containerd pulls the images of pods. This is a map with up to 16 entries, one for each registry. The entry's name is _HOST[:PORT]_, as in an image's name.
	If a host has its own entry for a registry, that entry takes precedence.
	Scope: _cluster_. Example: _registries: {docker.io: {mirrors: [https://cache.example]}, cache.example: {ca: /etc/kpeer/ca.crt}}_.

	An entry can have these keys:

	- *mirrors*: up to 4 URLs that are tried before the registry itself. A path that contains _/v2/_ is used unchanged.
	- *ca*: a PEM file with the registry's CA, of up to 256 KiB.
	- *credentials_file*: a file that contains _USER:PASSWORD_ and has mode 0600.
	- *insecure*: use plain HTTP.
	- *skip_verify*: do not verify the registry's certificate.

	To set a CA or credentials for a mirror, add an entry with the mirror's own _HOST[:PORT]_. The entry "\*" sets mirrors for all registries that have no entry.

	With *kpeer config set*, an entry that has no *ca* or *credentials_file* keeps the ones that are already stored. To remove
	them, first set the map without that entry. After you change one of the files, repeat *kpeer config set*. For a host's own entry, run *kpeer up* instead.
	In an environment variable, write the map on one line, as in the example.

*virtual_ip*
	An unused IPv4 address in the hosts' network, as a highly available API endpoint. A live master serves it, and
	*kpeer kubeconfig* uses it.
	Scope: _cluster_. Example: _virtual_ip: 192.168.1.100_.

*load_balancer_ips*
	Unused IPv4 addresses, ranges or networks in the hosts' network, 256 addresses at most. Each Service of type LoadBalancer
	gets one of them instead of the hosts' addresses.
	Scope: _cluster_. Example: _load_balancer_ips: [192.168.1.200-192.168.1.220]_.

*failover*
	Whether the master replaces the stateless pods of a dead host early. With _auto_, it does so in new clusters. With _true_, it does so in every cluster.
	With either value, a Service that has pods on other hosts immediately stops sending requests to the dead host. With _false_, kpeer leaves
	all of this to Kubernetes.
	Default: _auto_.
	Scope: _cluster_. Example: _failover: true_.

*failover_delay*
	How long a host is down before its stateless pods are replaced, from 1s to 5m. Default: _10s_.
	Scope: _cluster_. Example: _failover_delay: 1m_.

*backup.repository*
	Where the cluster and its volumes are backed up with restic. A directory, _sftp:USER@HOST:PATH_,
	_s3:URL_, or a _rest:_, _b2:_, _azure:_, _gs:_, _swift:_ or _rclone:_ location, without a password. Flag: *--backup-repository*.
	Scope: _cluster_. Example: _backup: {repository: /mnt/usb/kpeer}_.

*backup.builtin*
	Whether the volumes are backed up to the cluster's own hosts while _backup.repository_ has no complete backup. With
	_false_, the hosts delete those backups after seven days. Default: _true_.
	Scope: _cluster_. Example: _backup: {builtin: false}_.

*backup.credentials_file*
	A file that only root can read, with an SSH private key, or lines such as AWS_ACCESS_KEY_ID=... and
	RESTIC_PASSWORD=... It may be an environment file for restic, or an AWS credentials file. Shell syntax is not
	expanded. *kpeer config validate* checks it. Flag: *--backup-credentials*.
	Scope: _cluster_. Example: _backup: {credentials_file: /etc/kpeer/backup-credentials}_.

*backup.pause*
	The longest pause of a pod for a consistent backup. _0s_ never pauses. Default: _5s_.
	Scope: _cluster_. Example: _backup: {pause: 20s}_.

*backup.interval*
	How often the master backs up the cluster (*kpeer-backup*(1)). Default: _1h_.
	Scope: _cluster_. Example: _backup: {interval: 15m}_.

*backup.keep*
	Number of backups that each host keeps. A master keeps the same number in the repository. 0 disables automatic backups. If this is
	unset, kpeer uses the number that is stored with the existing backups. Default: _5_.
	Scope: _cluster_. Example: _backup: {keep: 24}_.

*backup.keep_daily*
	Number of daily backups to keep in addition, up to 366. A daily backup is the last backup of a day (UTC). A host deletes its daily backups,
	the oldest first, when a new backup needs their disk space. With _auto_, kpeer uses the number that is stored with the existing backups, which is
	initially 7. Default: _auto_.
	Scope: _cluster_. Example: _backup: {keep_daily: 14}_.

*backup.keep_weekly*
	Number of weekly backups kept in the repository. With _auto_, kpeer uses the number that is stored there, which is initially 4
	in new clusters. Default: _auto_.
	Scope: _cluster_. Example: _backup: {keep_weekly: 8}_.

*backup.keep_monthly*
	Number of monthly backups kept in the repository. With _auto_, kpeer uses the number that is stored there, which is initially 6
	in new clusters. Default: _auto_.
	Scope: _cluster_. Example: _backup: {keep_monthly: 12}_.

*notify.url*
	An http or https URL to which errors and warnings are posted. *kpeer config set* sends a test message, and changes
	nothing if that fails. Requests use curl, the host's CAs and the proxy in _/etc/environment_. Hosts install curl if
	it is missing; for a bundle, add it to *packages.extra*. Every member knows the URL, so replace it after you evict a host.
	Scope: _cluster_. Example: _notify: {url: "https://ntfy.sh/TOPIC"}_.

	kpeer reports a problem once it has lasted three minutes, and reports its end once it has been gone for two minutes. Both times are ten times as long during a
	reboot, an upgrade or any other operation except a backup. If a problem comes back twice, each time within six hours, its end is reported
	only after it has been gone for two hours. While the master is down, kpeer reports only unreachable hosts.

	The acting master sends the messages. If it is down or its request fails, other members try, up to three hosts in total. A message that could not be sent
	is retried after 1 to 16 minutes, unless its problem has ended by then. If the network splits, each
	part that can reach the URL reports that the other part is unreachable.

*notify.template*
	A JSON body for *notify.url*. Without a template, the body is plain text. kpeer replaces _{host}_ with the name of the sending host, and each _{message}_
	with the escaped text of the message. It adds a space after each _<_ in that text, so that a chat service does not take it for a mention or a link.
	The template can have up to 511 bytes, and a character outside ASCII counts as 6 or 12 bytes.
	Scope: _cluster_. Example: _notify: {template: '{"text":"{message}"}'}_.

*notify.heartbeat*
	A URL that one host requests with GET about once a minute. The requests stop while an error or warning has lasted long enough to be reported to
	*notify.url*. Warnings of preflight checks do not count, except _disk_. To accept a warning, add it to
	*ignore_preflight*.
	Scope: _cluster_. Example: _notify: {heartbeat: "https://hc-ping.com/UUID"}_.

*share.disk*
	How many MB of downloaded packages and images this host caches for other members, in _STATE_DIR/shared_. The oldest files are
	deleted first. Images from *kpeer images load* do not count toward this limit. With 0, this host neither sends nor receives any files, which also turns off
	the copies of backups, loaded images and upgrades of kpeer on this host. Default: _1000_.
	Scope: _host_. Example: _share: {disk: 300}_.

*share.rate*
	Upload limit to other members, in MB/s. 0: no limit. Default: _50_.
	Scope: _host_. Example: _share: {rate: 10}_.

*tools.kubeadm*, *tools.kubectl*, *tools.kubelet*, *tools.systemctl*, *tools.crictl*, *tools.ctr*, *tools.ip*, *tools.iptables-save*, *tools.iptables-restore*, *tools.ping*, *tools.modprobe*, *tools.apt-get*, *tools.apt-cache*, *tools.apt-mark*, *tools.apt-helper*, *tools.dpkg*, *tools.dpkg-deb*, *tools.dpkg-query*, *tools.swapon*, *tools.swapoff*, *tools.ufw*, *tools.firewall-cmd*, *tools.nft*, *tools.journalctl*, *tools.docker*, *tools.tar*, *tools.curl*, *tools.dnf*, *tools.rpm*
	Absolute paths of the programs that kpeer runs. Unset tools are found on a fixed search path. *tools.ping* has no effect.
	Scope: _host_. Example: _tools: {kubeadm: /opt/bin/kubeadm}_.

Keys with a dot are written as maps, as below.

# EXAMPLE

```
expect: 3
role: auto
kubernetes: v1.23.3
pod_cidr: 10.10.0.0/16
seeds:
  - 192.168.56.11
multicast:
  port: 7373
flannel:
  version: v0.28.9
  backend: vxlan
images:
  mirror: registry.example:5000/k8s
  ca: /etc/kpeer/registry-ca.crt
tools:
  kubeadm: /opt/bin/kubeadm
```

# SEE ALSO

*kpeer*(1), *kpeer-config*(1), *kpeer-up*(1)
