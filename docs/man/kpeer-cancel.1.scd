kpeer-cancel(1)

# NAME

kpeer-cancel - stop an upgrade, reboot or other operation in progress

# SYNOPSIS

*kpeer cancel* [_flags_]

# DESCRIPTION

Run it as root on any member. It stops the operation that *kpeer-status*(1) shows, and waits until the temporary changes are
undone: cordons, extended tolerations, stopped kubelets, and a partly applied configuration. A host whose upgrade has begun
finishes it first.

If the master is unreachable, this host cancels the operation when the master returns. *kpeer-restore*(1) works on this
host in the meantime.

With *-o json* it prints _operation_ (null if none was in progress) and _message_.

# OPERATIONS

Each waits for a host that does not respond for the time in parentheses, and then cleans up:

- *upgrade* (10 min): finishes a host whose upgrade has begun, and uncordons it. Upgraded hosts keep their version.
- *kpeer upgrade --kpeer* (8 min): finishes the current host.
- *config apply* (8 min): restores the old configuration on all hosts.
- *reboot* (15 min by default): uncordons the current host.
- the drain of *leave*, if a pod has a disruption budget (2 min): uncordons the host.
- *poweroff* (2 min): starts the kubelets again, and restores the pods' tolerations.
- *volumes move* (5 min; 20 s in the final copy): keeps one copy, and lets the pods start there.
- *kpeer restore --to* (5 min): reverts to etcd's previous data, unless the API is already starting with the backup.
- *volumes restore* (5 min): keeps the old data, or finishes if the pods have stopped.
- *backup* to a repository (1 min; the other hosts continue): no cleanup.

*kpeer repair* and *kpeer backup --check* are operations too.

A *reboot* or *poweroff* that had no master for longer than that time is undone, not resumed. A host that has
restarted while it waited for its turn is not rebooted or switched off.

^C cancels *reboot*, *poweroff*, *config apply*, *kpeer upgrade --kpeer* and the drain of *leave* in the terminal that
started them. For the other operations, and in an attached terminal, ^C only stops the output. During its first
checks, ^C also cancels an operation that would then ask for confirmation or show a new password.

# FLAGS

*--force*
	Skip the cleanup. Use it when the cleanup cannot finish; its changes then stay.

For the flags of all commands, see *kpeer*(1).

# EXIT STATUS

See *kpeer*(1). *4*: the master is unreachable.

# EXAMPLES

```
sudo kpeer cancel
```

# SEE ALSO

*kpeer*(1), *kpeer-upgrade*(1), *kpeer-config*(1), *kpeer-reboot*(1), *kpeer-poweroff*(1)
