kpeer-poweroff(1)

# NAME

kpeer-poweroff - stop all pods and switch all hosts off

# SYNOPSIS

*kpeer poweroff* [_flags_]

# DESCRIPTION

Run it as root on any member. It lists the hosts and asks for confirmation. Then it takes a backup, stops the applications on all
hosts before what they depend on, and switches the hosts off, masters last. A host that does not respond is left out.

Each container gets its preStop hook and its grace period, up to 10 minutes. No pod is deleted. If the pods of a host cannot
be stopped, all pods start again and no host is switched off.

Switch the hosts on in any order. Each pod starts again on its own host: until that host is back, the pod tolerates its
absence for one more day.

It continues if the terminal closes. Repeat the command to attach to it; ^C or *kpeer-cancel*(1) stops it.

With *-o json* it prints the same fields as *kpeer-reboot*(1).

# THE ORDER IN WHICH PODS STOP

Each stage ends on all hosts before the next one begins:

. Applications. Each host then flushes its file systems, for up to two minutes. Volumes stay mounted.
. The pods that applications depend on.
. The control plane, and etcd last.

The second stage has:

- Pods with a priority of at least 1000000000, such as _system-node-critical_. Use a PriorityClass to move a pod of your
  own here.
- Pods in the namespace of a CSI driver on that host, except _default_ and _kube-system_, and pods with the NFS port 2049.
- Pods of DaemonSets and of _kube-system_, unless they use a claim.

Within a pod, all preStop hooks start at once. Sidecars (init containers with _restartPolicy: Always_) stop after the main
containers, in reverse order. An _httpGet_ hook is sent with its headers and may use the whole grace period. kpeer follows
no redirect, and _host_ must be an IP address.

The kubelets are stopped during all stages. Kubernetes therefore takes the pods out of their Services after its
_node-monitor-grace-period_, about 50 seconds. An application that needs longer to stop loses cluster DNS.

# FLAGS

*--dry-run*
	Check the hosts, show their order, and change nothing.

*--yes*
	Do not ask for confirmation.

For the flags of all commands, see *kpeer*(1).

# EXIT STATUS

See *kpeer*(1).

# EXAMPLES

```
sudo kpeer poweroff --dry-run
sudo kpeer poweroff
```

# SEE ALSO

*kpeer*(1), *kpeer-reboot*(1), *kpeer-backup*(1)
