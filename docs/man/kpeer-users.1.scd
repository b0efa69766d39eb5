kpeer-users(1)

# NAME

kpeer-users - list, add or remove users with a kubeconfig of their own

# SYNOPSIS

*kpeer users* [_flags_]++
*kpeer users* *add* _name_ *--role* _role_ [*--namespace* _name_] [*--expires* _duration_]++
*kpeer users* *remove* _name_

# DESCRIPTION

These commands need root on a member that may have the admin kubeconfig (_roles.console_).

*add* prints a kubeconfig for a person or a machine. Its token is not stored, so the file cannot be printed again: to
renew or change it, remove the user and add it again. The name has up to 40 lowercase letters, digits and hyphens.

The file works outside the cluster. Its server is _virtual_ip_, or without that setting the current address of one
master. If that master moves or is lost, edit _server_ in the file. The file's names contain the cluster's id, so it
merges with the files of other clusters.

*remove* revokes the token. An API server caches a valid token for 10 seconds. A watch or a shell that is already open
continues until it ends.

A user is a ServiceAccount in the namespace _kpeer-users_ and one binding, both with the label _kpeer/user_. They work
without kpeer. To grant more, bind other roles to the account, whose name *-o wide* shows.

The list has these states:

- _active_
- _expired_
- _unbound_: the token is valid, but its binding or namespace was deleted.
- _lost_: the account was deleted or recreated, or is newer than a restored backup. The token does not work.

With *-o json* the list has _users_, each with _name_, _state_ and, if its account exists, _role_, _namespace_,
_expires_ and _account_. *add* prints the kubeconfig as JSON, and *remove* prints _removed_.

# FLAGS

*--role* _role_
	Kubernetes' role _view_ (no Secrets), _edit_ or _admin_ (also roles and bindings). Without a namespace, _admin_ is
	_cluster-admin_, and both _edit_ and _admin_ can become root on every host.

*--namespace* _name_
	Grant the role only here. A missing namespace is created, and enforces the Pod Security level _baseline_, which needs
	Kubernetes 1.23. An existing one is not changed; kpeer warns if it enforces no level. Namespaces that start with
	_kube-_ or _kpeer-_ allow only _view_.

*--expires* _duration_
	From _10m_ to _3650d_; the default is _90d_. The API server may be configured to shorten it.

For global flags, see *kpeer*(1).

# RESTORES

Every member stores the list of users with the cluster's settings. A rollback, a repair and the restore of a lost master
delete the accounts of removed users before the API server starts. A namespace restore makes no old token valid. The
exceptions:

- After the loss of all hosts, the users are those of the backup. *kpeer restore* lists them.
- A host that was off during the removal learns of it from another member. If you make it the master first, check the
  list that *kpeer restore* prints.
- A master whose kpeer lacks this command does not delete the accounts. So *add* refuses while any member has such
  a kpeer. Do not add such a host later.
- An account that you deleted with *kubectl*(1) is still on the list, and a restore brings it back.

# LIMITS

A namespace protects against mistakes and keeps Secrets private. It does not contain a hostile user. With _edit_ or
_admin_ in one namespace, a user can:

- Create tokens for that namespace's ServiceAccounts, and read its Secrets. Both outlast *remove*: after a theft,
  recreate those accounts, change the Secrets, and check the pods and bindings.
- Capture traffic to any address, including a host's or another Service's, with _externalIPs_ in a Service. The
  admission plugin _DenyServiceExternalIPs_ forbids that.
- Take free ports on all hosts, or all of _load_balancer_ips_, with LoadBalancer Services. Editing a port can capture
  one that a host uses for some seconds. A ResourceQuota on _services.loadbalancers_ limits them.
- Fill a host's disk and the backup repository, because a claim's size is not enforced.
- Claim any PersistentVolume that is _Available_ and not reserved for a claim.
- Delay each backup by up to 15 minutes with the annotation _kpeer/backup-command_, which can use up the time for other
  pods' commands. The command runs only in the user's own pod.
- Block drains with a PodDisruptionBudget, use all CPU and memory without a ResourceQuota, and connect to other pods
  without a NetworkPolicy.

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
