kpeer-reboot(1)

# NAME

kpeer-reboot - drain and reboot all or some hosts, one at a time

# SYNOPSIS

*kpeer reboot* [_flags_] [_host_...]

# DESCRIPTION

Reboots each _host_, or all hosts if you name none. A _host_ is a member's name or id, and you can name up to 32. Run
the command as root on any member. It lists the hosts and asks for confirmation. Then it does the following for one
host at a time:

. It drains the host and reboots it.
. It waits until the host has passed its health check, and uncordons it.
. It waits up to 10 minutes until the workloads that had a pod on the host have as many ready pods as before.

Workers go first, then masters. The host that runs the command goes last, so the command exits a few seconds before that
host reboots. The master uncordons that host afterwards.

The command stops if a host does not come back, if a drain fails, or if any other host is not ready. That includes
hosts that you have not named. A drain respects PodDisruptionBudgets, and refuses to evict a pod that has no
controller. If all ready replicas of a Deployment or StatefulSet are on one host, kpeer moves one of them before it
evicts the others. In a single-node cluster, the host is not drained.

The reboots continue if the terminal closes. Repeat the same command to follow their progress again. ^C or
*kpeer-cancel*(1) stops them. A Node that you had cordoned stays cordoned. Nodes that have no kpeer are not rebooted,
and a warning lists them.

With *-o json* it prints _dry_run_, _message_ (what the checks found) and _hosts_. The hosts are in the order of their
reboots, and each has _name_, _id_, _role_ and _needed_.

# CHECKS BEFORE A DRAIN

This command, *upgrade* and *leave* check the pods before they begin, and again before each eviction. A pod counts as
down if its Node is not Ready, even if Kubernetes still reports the pod as ready. A pod also counts as down if its host
does not respond and its kubelet does not renew its Lease within about 15 seconds.

A pod is *tied* to its host if no other host can run it, because of a volume, an affinity, a taint, a spread constraint or a
lack of resources. A *budget* is a PodDisruptionBudget.

The commands refuse to drain a host in these cases:

- A pod has no controller, so it would be lost.
- A pod hangs, because the server of one of its volumes does not respond.
- The eviction would make a Job fail, because of its _backoffLimit_ or _podFailurePolicy_.
- A budget allows no eviction even when all its pods are healthy, or two budgets select the same pod.
- More pods are tied to the host than their budget allows to be down. If moving a volume would help, the error shows the
  *volumes move* command.
- A budget depends on a pod that is failing, is missing, has not been ready for 10 minutes, cannot be scheduled, or is
  on a host that is down.
- A budget protects the primary of a database, and the database's operator cannot switch to a replica, because a replica is
  failing or is tied to the same host.

The following findings are only listed, and do not stop the drain:

- A budget that an operator may lift after the Node is cordoned. Longhorn has such budgets, and so does a database's primary
  that has replicas.
- An operator's budget for tied pods that each have their own Deployment, such as Rook's pods for its disks. The drain waits
  until Ceph has recovered. Do not use *--force*, which would skip that wait.
- A budget that depends on pods that are still starting.
- A running Job that can survive the eviction.
- Data in an _emptyDir_, which is lost, and data in a _hostPath_, which stays on the host.
- A tied pod, which is down until the host is back.

# STEPS OF A DRAIN

. kpeer cordons the Node. If a new reason to refuse has appeared since the check, such as the pod of a CronJob, kpeer waits
  until that reason is gone. It also waits until the budgets have enough healthy pods.
. kpeer records how many pods are ready in each Deployment, StatefulSet and DaemonSet that has a pod on the host.
. If all ready replicas of a workload are on this host, kpeer moves one replica first. The drain continues when that
  replica is ready, or if no other host can run it.
. kpeer evicts the pods that can move, then the tied pods that a budget protects, and the other tied pods last.
  Static pods, finished pods and the pods of DaemonSets stay.
. When the host is back, kpeer waits until those workloads have as many ready pods as before. For a DaemonSet, only
  the pod on this host counts. kpeer does not wait if you had cordoned the Node yourself.

Each wait lasts at most 10 minutes. After that, the command stops and names the pod, budget or workload that it was
waiting for. Fix that before you repeat the command, because the repeated command does not wait for that workload
again.

Three commands wait for less time: _evict_, *kpeer leave --abandon-pods*, and a _leave_ that affects no budget. They wait 25
seconds in step 3 and one minute in step 4, and then delete the Node with its remaining pods.

# FLAGS

*--needed*
	Reboot only the hosts that have _/run/reboot-required_. With dnf, these are the hosts that have updated the kernel,
	firmware, glibc, systemd or D-Bus since they booted. If you name hosts, only those are considered.

*--skip-unreachable*
	Leave out workers that do not respond. If you reboot all hosts, *kpeer status* then shows which workers have missed
	the reboot. A host that you name is never left out: it must respond.

*--force*
	Proceed although a pod without a controller would be lost, a Job would fail, or a PodDisruptionBudget allows no eviction.
	Also stop a pod whose storage server does not respond, without waiting for its volume to be unmounted.

*--dry-run*
	Check the hosts, show their order, and change nothing.

*--timeout* _duration_
	How long a host may take to return. Default: _15m_.

*--yes*
	Do not ask for confirmation.

For the flags of all commands, see *kpeer*(1).

# EXIT STATUS

See *kpeer*(1). *4*: a host has not returned in time.

# EXAMPLES

```
sudo kpeer reboot --dry-run
sudo kpeer reboot node2 node3
sudo kpeer reboot --needed --yes
```

# SEE ALSO

*kpeer*(1), *kpeer-poweroff*(1), *kpeer-upgrade*(1)
