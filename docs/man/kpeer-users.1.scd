kpeer-users(1)

# NAME

kpeer-users - list, add or remove users with a kubeconfig of their own

# SYNOPSIS

*kpeer users* [_flags_]++
*kpeer users* *add* _name_ *--role* _role_ [*--namespace* _name_] [*--expires* _duration_]++
*kpeer users* *remove* _name_

# DESCRIPTION

These commands need root, on a member that is allowed to get the admin kubeconfig (_roles.console_).

*add* prints a kubeconfig for a person or a machine. kpeer does not store its token, so the file cannot be printed again. To
renew or change it, remove the user and add it again. A user's name can have up to 40 lowercase letters, digits and hyphens.

The kubeconfig works outside the cluster. Its server address is the setting _virtual_ip_. Without that setting, it is
the current address of one master. If that master changes its address or is lost, edit _server_ in the file. The names
of the file's entries contain the cluster's id, so you can merge it with the kubeconfigs of other clusters.

*remove* revokes the token. An API server caches a valid token for 10 seconds. A watch or a shell that is already open
continues until it ends.

Each user consists of a ServiceAccount in the namespace _kpeer-users_ and one role binding. Both have the label
_kpeer/user_, and they keep working without kpeer. To grant a user more rights, bind other roles to the
ServiceAccount. *-o wide* shows its name.

In the list, each user has one of these states:

- _active_
- _expired_
- _unbound_: the token is valid, but its binding or namespace was deleted.
- _lost_: the account was deleted or recreated, or is newer than a restored backup. The token does not work.

With *-o json* the list has _users_, each with _name_, _state_ and, if its account exists, _role_, _namespace_,
_expires_ and _account_. *add* prints the kubeconfig as JSON, and *remove* prints _removed_.

# FLAGS

*--role* _role_
	One of Kubernetes' standard roles: _view_ (cannot read Secrets), _edit_, or _admin_ (can also manage roles and
	bindings). Without a namespace, _admin_ means _cluster-admin_, and a user with either _edit_ or _admin_ can become
	root on every host.

*--namespace* _name_
	Grant the role only in this namespace. If the namespace is missing, kpeer creates it with the Pod Security level
	_baseline_, which needs Kubernetes 1.23 or later. kpeer does not change an existing namespace, but warns if it
	enforces no Pod Security level. In namespaces that start with _kube-_ or _kpeer-_, only the role _view_ is allowed.

*--expires* _duration_
	From _10m_ to _3650d_; the default is _90d_. The API server may be configured to shorten it.

For global flags, see *kpeer*(1).

# RESTORES

Restoring a backup does not bring back a user that you have removed. Every member stores the list of users with the
cluster's settings. During a rollback, a repair or the restore of a lost master, kpeer deletes the accounts of removed
users before the API server starts. Restoring a namespace does not make any old token valid again. There are these
exceptions:

- After the loss of all hosts, the cluster has the users that are in the backup. *kpeer restore* lists them.
- A host that was off when you removed a user learns of the removal from another member. If you make that host the
  master before then, check the list of users that *kpeer restore* prints.
- If you delete an account with *kubectl*(1), it stays on kpeer's list, and a restore brings it back.

# LIMITS

Limiting a user to a namespace protects against mistakes, and keeps the Secrets of other namespaces private. It does
not stop a hostile user. With _edit_ or _admin_ in one namespace, a user can:

- Create tokens for that namespace's ServiceAccounts, and read its Secrets. These remain usable after *remove*. If a
  kubeconfig was stolen, recreate those accounts, change the Secrets, and check the pods and role bindings.
- Intercept traffic to any address, including a host's or another Service's, by putting that address into a Service's
  _externalIPs_. The admission plugin _DenyServiceExternalIPs_ forbids that.
- Use up the free ports on all hosts, or all addresses in _load_balancer_ips_, by creating LoadBalancer Services. By
  editing a Service's port, the user can also intercept a port that a host is using, for a few seconds. A
  ResourceQuota on _services.loadbalancers_ limits the number of such Services.
- Fill a host's disk and the backup repository, because a claim's size is not enforced.
- Claim any PersistentVolume that is _Available_ and not reserved for a claim.
- Delay each backup by up to 15 minutes with the annotation _kpeer/backup-command_. That can leave no time for the
  backup commands of other pods. The user's command runs only in the user's own pod.
- Block drains with a PodDisruptionBudget.
- Use all CPU and memory, unless you set a ResourceQuota.
- Connect to other pods, unless you set a NetworkPolicy.

# EXIT STATUS

See *kpeer*(1). *1*: also if there is no such user. *6*: also if the user exists.

# EXAMPLES

```
umask 077
sudo kpeer users add alice --role edit --namespace shop > alice.conf
sudo kpeer users
sudo kpeer users remove alice
```

# SEE ALSO

*kpeer*(1), *kpeer-kubeconfig*(1), *kpeer-restore*(1), *kubectl*(1)
