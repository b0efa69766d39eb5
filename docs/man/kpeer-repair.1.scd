kpeer-repair(1)

# NAME

kpeer-repair - repair a host that is up but broken

# SYNOPSIS

*kpeer repair* [_flags_] [_host_]

# DESCRIPTION

Checks _host_ (by default this host) and the cluster's system objects for damage. Run it as root on any member. It
prints the repairs that it will make and what they would lose, and asks for confirmation. After the repairs, it runs
the health check. On a healthy host it changes nothing.

A repair replaces files, certificates, programs, images and the container runtime's state if they are missing or
damaged. It starts stopped services. It reverts an edit of yours if doing so ends a fault. The host keeps its Node,
labels and volumes. Replaced files and data are set aside, and the command prints where they are.

If a master's etcd data is damaged, that master gets the data again from the other masters. If etcd has lost its
quorum, the repair includes all masters. It restores the newest intact backup only if no master has intact data that
is newer.

The repair continues after ^C, a hangup or a power cut. To stop it, use *kpeer-cancel*(1). The agents of _host_ and of
a majority of the masters must be running.

With *-o json* it prints _host_, _needed_, _dry\_run_, _backup_ (null unless a backup is restored), _message_ and
_actions_. Each action has _host_ (null if it is about the cluster), _kind_, _subject_, _evidence_ and _remedy_. It
also has _loss_, _undo_ and _diff_, which may be null. _message_ says which of the reverted edits stayed reverted.

_actions_ has at most 22 entries. Further actions may appear only in _message_. At most 12 damaged files are listed
for each host.

# FLAGS

*--dry-run*
	Print what it would do, and change nothing.

*--force*
	Replace etcd's data even though a master is off or cannot check its copy of the data. Any writes that only that
	master has are lost. A master that is off becomes a worker, and sets its data aside when it returns.

*--yes*
	Do not ask for confirmation. This also confirms any further actions that turn out to be necessary during the repair.

For the flags of all commands, see *kpeer*(1).

# EXIT STATUS

See *kpeer*(1).

# EXAMPLES

```
sudo kpeer repair --dry-run
sudo kpeer repair node2
```

# SEE ALSO

*kpeer*(1), *kpeer-why*(1), *kpeer-restore*(1)
