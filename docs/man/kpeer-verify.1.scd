kpeer-verify(1)

# NAME

kpeer-verify - test from inside pods that each host can run applications

# SYNOPSIS

*kpeer verify* [*--timeout* _duration_] [_flags_]

# DESCRIPTION

Tests the cluster from inside pods on each host. You can run it on any host. The master creates the test objects, and
each host's agent runs the probes in a test pod on that host. In a cluster of more than sixteen hosts, kpeer tests a
sample of sixteen.

Each line of the output has a result (_ok_, _warn_ or _red_), the hosts that it applies to, and the cause. Hosts with
the same result share a line. The next steps are printed below the table. A check that was skipped is shown as _warn_.

*scheduled*
	The test pod is scheduled on a worker, or on the master if that is the only host.
*serves*
	The test pod starts and responds to HTTP.
*address*
	The test pod's address is in its Node's pod range, and in the cluster's pod range.
*reached*
	A pod on each other host reaches the test pod. The output has one line for each host. The result is _warn_ if there
	is no other host, or if a host's agent is stopped.
*mtu*
	Full-size packets reach pods on other hosts.
*api-service*
	The API server responds at its Service.
*service*
	A new Service responds at its cluster address.
*cluster-dns*
	The cluster's DNS resolves a Service's name.
*outside-name*
	The cluster's DNS gets an answer from an upstream name server. The result is never _red_, because the site may be offline.
*node-port*
	The Service responds at the host's node port.
*load-balancer*
	The Service gets a LoadBalancer address, and responds there on port 29080. Skipped if those addresses are switched
	off, or if the port is in use.
*network-policy*
	A NetworkPolicy blocks one port between two pods on the host, and allows another. The result is _warn_, with the
	reason, if kpeer's policy controller does not run on that host, or if your own pod network does not enforce the
	policy as expected.
*volume*
	A claim of the class _local_ is bound, and a pod writes and reads a file in it. The test uses only a volume that
	kpeer created and that no other claim has used. Skipped if volumes are switched off, or if you have deleted or
	replaced the class.
*logs*, *exec*
	*kubectl logs* and *kubectl exec* work for a pod on the host.
*lost-claims*
	Shown only if some of your claims have no data, because their host is no longer a member or was wiped.
*removed*
	All test objects are gone.

The test pods use the CoreDNS and pause images, which every host has, so no registry is needed. All test objects are
in the namespace _kpeer-system_ and have the label _app=kpeer-verify_.

kpeer also deletes the test objects after a failure, a timeout or ^C, and if the host that started the test goes down.
If the master goes down, Kubernetes 1.21 and later delete them once *--timeout* has passed. The next *kpeer verify*
deletes any that remain, such as pods on a Node that died.

Only one test runs at a time. If you start a second one, it is refused with the name of the host that started the
first. The master also refuses a request from another host if that host started a test less than a second ago. The
master logs each test as the event _verify-started_.

It needs root. With *-o json* it prints one object: _passed_, and _checks_, each with _check_, _level_, _detail_ and
_next_.

# MTU

The check _mtu_ fails if full-size packets reach no other host, and warns if they reach only some hosts. In a two-host
cluster, it fails on both hosts, and the host with the smaller MTU reports the cause.

The check also fails if ping reaches pods on other hosts but TCP reaches none of them. If only UDP is lost, that is a
warning. With a pod network other than Flannel, lost TCP is only a warning too. With such a network, kpeer takes the
packet size from the path MTU that ICMP reports to the pod.

# OBJECTS IN KPEER-SYSTEM

- The DaemonSet _kpeer-probe_ runs the idle pod on each host.
- The Service and Endpoints _kpeer-probe_ point to the API servers. kpeer changes their port about every 20 seconds.
  That detects a dead kube-proxy whose old rules still work.
- The headless Service _kpeer-probe-pods_ lists the idle pods for the check _mtu_.
- The Role and RoleBinding _kpeer-probe_, which also exist in _default_, let kubelets read the Endpoints in
  _kpeer-system_ and those of the API server. kpeer creates them only if Kubernetes does not already allow that.
- The ConfigMap _kpeer-displaced_ records how many pods of each workload were ready before a drain.
- The ConfigMap _kpeer-node-NAME_ records which labels and taints kpeer has set on that Node.
- The Secret, Role, RoleBinding and Service _kpeer-registries_ distribute the setting _registries_. The kubelets of
  running members may read the Secret. The Service has no endpoints, and only signals that the Secret exists.
- The NetworkPolicies _kpeer-probe_ and _kpeer-verify_ let the probes pass a default-deny policy, except on the port that
  the check _network-policy_ tests.

# FLAGS

*--timeout* _duration_
	Finish within _duration_, from 20s to 10m. Default: 4m. Up to 30 s of that time are reserved for deleting the test objects.

For global flags, see *kpeer*(1).

# EXIT STATUS

See *kpeer*(1). *0*: no check is red. *1*: also if there is no cluster yet, the master is or becomes unreachable, or
another test is running. *4*: the master does not respond in time. *130*: interrupted by ^C.

# EXAMPLES

```
sudo kpeer verify
```

Failed checks, as JSON:

```
sudo kpeer verify -o json | jq '.checks[] | select(.level == "red")'
```

# SEE ALSO

*kpeer*(1), *kpeer-events*(1), *kpeer-members*(1), *kpeer-preflight*(1)
