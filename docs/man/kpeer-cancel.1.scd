kpeer-cancel(1)

# NAME

kpeer-cancel - stop an upgrade, reboot or other operation in progress

# SYNOPSIS

*kpeer cancel* [_flags_]

# DESCRIPTION

Stops the operation that *kpeer-status*(1) shows. Run it as root on any member. The command waits until the
operation's temporary changes are undone. These are cordons, extended tolerations, stopped kubelets, and a partly
applied configuration. If a host is in the middle of an upgrade, it finishes that upgrade first.

If the master is unreachable, this host cancels the operation when the master returns. *kpeer-restore*(1) works on this
host in the meantime.

With *-o json* it prints _operation_ (null if none was in progress) and _message_.

# OPERATIONS

An operation also stops if a host does not respond. The list shows how long each operation waits for such a host, and
how it cleans up when it stops:

- *upgrade* waits 10 minutes. It finishes a host whose upgrade has begun, and uncordons it. Upgraded hosts keep their
  version.
- *kpeer upgrade --kpeer* waits 8 minutes. It finishes the current host.
- *config apply* waits 8 minutes. It restores the old configuration on all hosts.
- *reboot* waits 15 minutes by default. It uncordons the current host.
- The drain of *leave* is an operation if a pod has a disruption budget. It waits 2 minutes, and uncordons the host.
- *poweroff* waits 2 minutes. It starts the kubelets again, and restores the pods' tolerations.
- *volumes move* waits 5 minutes, or 20 seconds during the final copy. It keeps one copy of the data, and lets the
  pods start on that host.
- *kpeer restore --to* waits 5 minutes. It returns to etcd's previous data, unless the API is already starting with
  the backup's data.
- *volumes restore* waits 5 minutes. It keeps the old data. If the pods have already stopped, it finishes the restore
  instead.
- A *backup* to a repository waits 1 minute, and then continues with the other hosts. It needs no cleanup.

*kpeer repair* and *kpeer backup --check* are operations too.

If a *reboot* or *poweroff* has had no master for longer than its waiting time, kpeer undoes it instead of resuming
it. If a host restarts for another reason while it waits for its turn, kpeer does not reboot it or switch it off.

^C cancels *reboot*, *poweroff*, *config apply*, *kpeer upgrade --kpeer* and the drain of *leave*, but only in the
terminal that started them. For the other operations, ^C only stops the output. The same is true if you have repeated
a command to follow an operation that was already running.

During an operation's initial checks, ^C also cancels any operation that would next ask for confirmation or show a new
password.

# FLAGS

*--force*
	Skip the cleanup. Use this if the cleanup cannot finish. The operation's temporary changes then stay in place.
	An exception is *volumes move* or *volumes restore*, which the master then finishes or undoes automatically.

For the flags of all commands, see *kpeer*(1).

# EXIT STATUS

See *kpeer*(1). *4*: the master is unreachable.

# EXAMPLES

```
sudo kpeer cancel
```

# SEE ALSO

*kpeer*(1), *kpeer-upgrade*(1), *kpeer-config*(1), *kpeer-reboot*(1), *kpeer-poweroff*(1)
