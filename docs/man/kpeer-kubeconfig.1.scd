kpeer-kubeconfig(1)

# NAME

kpeer-kubeconfig - print or install the admin kubeconfig

# SYNOPSIS

*kpeer kubeconfig* [*--install*] [*--force*] [_flags_]

# DESCRIPTION

Prints the cluster's admin kubeconfig, which grants full access to the cluster. It needs root. A worker fetches the
kubeconfig from the master, which encrypts it for that worker. By default, every member of the cluster may fetch it.
To restrict that, set _roles.console_ in the master's *kpeer.yaml*(5). The master logs each request as the event
_console-served_ or _console-refused_.

The printed kubeconfig works on any machine that reaches the hosts. Its server is the virtual IP if there is one, or
else the cluster's API endpoint. If no running master has that address, as after *kpeer-restore*(1), it is the acting
master's address.

With *-o json* it prints one object with _kubeconfig_ or, with *--install*, _installed_ (the path).

# FLAGS

*--install*
	Write the kubeconfig to your _~/.kube/config_, with mode 0600. With sudo, kpeer writes it to the home directory of
	the user who ran sudo, and with that user's permissions. This file keeps the cluster's API endpoint, which members
	redirect to a running master. So it keeps working on this host when the master changes.

*--force*
	With *--install*: replace a different kubeconfig, and keep it as _config.old_.

For global flags, see *kpeer*(1).

# EXIT STATUS

See *kpeer*(1). *1*: also if there is no cluster yet, or the master is unreachable. *6*: also if the master refuses
this host, or a different kubeconfig exists.

# FILES

_~/.kube/config_
	Where *kubectl*(1) looks for it.

# EXAMPLES

```
sudo kpeer kubeconfig --install
kubectl get nodes -o wide
```

```
sudo kpeer kubeconfig > admin.conf
```

# SEE ALSO

*kpeer*(1), *kpeer-events*(1), *kpeer.yaml*(5), *kubectl*(1)
