kpeer-masters(1)

# NAME

kpeer-masters - list the masters, or set their number for high availability

# SYNOPSIS

*kpeer masters* [_n_] [_flags_]

# DESCRIPTION

Lists the masters (control-plane nodes), or sets their number to _n_: 1, 3 or 5. Run it on any member. A cluster with
3 masters survives the loss of any one, and a cluster with 5 the loss of any two.

kpeer promotes workers to masters one at a time. They keep their Nodes, and their pods keep running. The command shows
the progress, and exits when the cluster has the requested number of masters, or when it cannot reach that number.
After ^C, the promotions continue.

A worker is eligible if it has a master's CPUs and memory (see *kpeer-preflight*(1)), is allowed to get the admin
kubeconfig (_roles.console_), and its _role_ is not _worker_. kpeer adds a second master only if a third can follow,
because two masters cannot survive the failure of either one. *kpeer status* and *kpeer why* on any host show what
prevents a promotion.

If a master is down for _masters\_away_ (by default 10 minutes) and another host is eligible, kpeer replaces that
master. If the old master returns after that, it becomes a worker. If it returns earlier, it stays a master. kpeer
changes nothing while a majority of the masters is down. In that case, start the other masters, or see
*kpeer-restore*(1).

To set the initial number, use _masters_ in *kpeer.yaml*(5), or *kpeer up --masters 3*.

With *-o json* it prints one object: _count_, _alive_, _wanted_, _missing_ and _hint_; with _n_, a _message_.

# FLAGS

*--timeout* _duration_
	Stop waiting after _duration_; the agents continue. Default: _30m_.

For global flags, see *kpeer*(1).

# EXIT STATUS

See *kpeer*(1). *0*: the number is reached. *1*: it is not, and no promotion is in progress; the message gives the
reason. *2*: invalid _n_. *4*: no master responds, or timeout. *130*: interrupted by ^C.

Without _n_, *1* means that a master is unreachable, or has a condition of the severity _error_. The cause
and the next step are printed, with *-o json* as _causes_.

# EXAMPLES

```
sudo kpeer masters
sudo kpeer masters 3
```

# SEE ALSO

*kpeer*(1), *kpeer-members*(1), *kpeer-restore*(1), *kpeer-status*(1), *kpeer.yaml*(5)
