"""A stand-in for a pod network such as Cilium or Calico, made of the plugins ptp and host-local, and routes.

| as in | what |
| --- | --- |
| Cilium's cluster-pool IPAM, Calico's IP pools | addresses come from its own pool, not from the Node's podCIDR |
| Cilium, daemon/cmd/cni/config.go | its file sorts before Flannel's, and other files are renamed to *.cilium_bak |
| both | a DaemonSet on the host's network mounts CNI's directories; each pod has its own veth, and there is no bridge |
| Cilium, Documentation/installation/taints.rst | TAINT keeps pods away until it runs; the test sets and removes it |
| Cilium, plugins/cilium-cni/cmd/cmd.go | without the agent's pod, ADD waits 30 s and fails |
| Cilium, plugins/cilium-cni/lib/deletion_queue.go | without the agent's pod, DEL waits 20 s and succeeds |

The lab's images have no shell, so the agent is a script on the host that waits for its pod.
"""

import json

FILE = "/etc/cni/net.d/05-standin.conflist"
POOL = "10.244.{}.0/24"  # by the last byte of the host's address: in pod_cidr, as Calico's are, but in no Node's range
TAINT = "node.cilium.io/agent-not-ready"
DAEMONSET = """apiVersion: apps/v1
kind: DaemonSet
metadata: {name: standin-network, namespace: kube-system}
spec:
  selector: {matchLabels: {app: standin-network}}
  template:
    metadata: {labels: {app: standin-network}}
    spec:
      hostNetwork: true
      priorityClassName: system-node-critical
      tolerations: [{operator: Exists}]
      containers:
      - {name: agent, image: IMAGE, imagePullPolicy: IfNotPresent, volumeMounts: [{name: cni, mountPath: /host/cni}]}
      volumes: [{name: cni, hostPath: {path: /etc/cni/net.d, type: DirectoryOrCreate}}]
"""
AWAIT_POD = "until ls /var/log/pods/kube-system_standin-network-*/agent/*.log >/dev/null 2>&1; do sleep 0.5; done"
PLUGIN = "/opt/cni/bin/standin-cni"
WAITS = "/run/standin-cni.waits"  # has a line for each second that the plugin has waited for its agent
# Only the agent's container has the mount /host/cni.
PLUGIN_SCRIPT = f"""#!/bin/sh
case $CNI_COMMAND in ADD | CHECK) left=30 ;; DEL) left=20 ;; *) exec /opt/cni/bin/ptp ;; esac
until grep -qs " /host/cni " /proc/[0-9]*/mountinfo; do
    if [ $((left -= 1)) -lt 0 ]; then
        [ $CNI_COMMAND != DEL ] || break
        echo "standin-cni: the agent does not run" >&2
        exit 1
    fi
    echo $CNI_COMMAND $CNI_CONTAINERID >>{WAITS}
    sleep 1
done
exec /opt/cni/bin/ptp"""


def range_of(host):
    return POOL.format(host.address.rpartition(".")[2])


def setup_script(host):
    ipam = {"type": "host-local", "ranges": [[{"subnet": range_of(host)}]], "routes": [{"dst": "0.0.0.0/0"}]}
    conf = json.dumps({"cniVersion": "0.3.1", "name": "standin",
                       "plugins": [{"type": "standin-cni", "ipMasq": True, "ipam": ipam}]})
    routes = [f"ip route replace {range_of(other)} via {other.address}"
              for other in host.lab.hosts if other is not host]
    return "\n".join([
        "set -e", "mkdir -p /etc/cni/net.d /opt/cni/bin", *routes,
        f"echo '{PLUGIN_SCRIPT}' >{PLUGIN}", f"chmod +x {PLUGIN}",
        f"for f in /etc/cni/net.d/*.conflist; do [ ! -e $f ] || [ $f = {FILE} ] || mv $f $f.cilium_bak; done",
        f"echo '{conf}' >{FILE}.new", f"mv {FILE}.new {FILE}"])


def start_agent(host):
    """A job that ends when it has set up this host."""
    return host.start("sh", "-c", f"{AWAIT_POD}\n{setup_script(host)}")


def install(master, image):
    master.put("/tmp/standin-network.yml", DAEMONSET.replace("IMAGE", image))
    master.kubectl("apply", "-f", "/tmp/standin-network.yml").expect(0)


def assert_untouched(host):
    assert host.has(FILE), host.sh("ls /etc/cni/net.d").out
    routes = host.sh("ip route").expect(0).out
    assert all(range_of(other) in routes for other in host.lab.hosts if other is not host), routes
