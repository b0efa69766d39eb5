kpeer-reboot(1)

# NAME

kpeer-reboot - drain and reboot all hosts, one at a time

# SYNOPSIS

*kpeer reboot* [_flags_]

# DESCRIPTION

Run it as root on any member. It lists the hosts and asks for confirmation. Then it drains a host, reboots it, waits until
the host has passed its health check, uncordons it, and waits up to 10 minutes until the workloads that had a pod there are
as ready as before. Then it continues with the next host. Workers come first, then masters.
The host that runs the command is last, so the command exits a few seconds before that reboot.

It stops when a host does not return, when another host is not ready, or when a drain fails. A drain respects
PodDisruptionBudgets, and refuses pods without a controller. If all ready replicas of a Deployment or StatefulSet are on
one host, one of them is moved before the others. The only Node of a cluster is not drained.

It continues if the terminal closes. Repeat the command to attach to it; ^C or *kpeer-cancel*(1) stops it.
A Node that you had cordoned stays cordoned.

With *-o json* it prints _dry_run_, _message_ (what the checks found), and _hosts_ in their order, each with _name_, _id_, _role_ and _needed_.

# FLAGS

*--needed*
	Reboot only the hosts that have _/run/reboot-required_.

*--skip-unreachable*
	Leave out workers that do not respond. *kpeer status* shows what they lack.

*--force*
	Proceed although a pod without a controller would be lost, a Job would fail, or a PodDisruptionBudget allows no eviction.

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
sudo kpeer reboot --needed --yes
```

# SEE ALSO

*kpeer*(1), *kpeer-poweroff*(1), *kpeer-upgrade*(1)
