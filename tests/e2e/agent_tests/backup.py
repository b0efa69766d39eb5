"""Backups, with a store in etcd's place."""

from harness.agree import all_ready, master_of, nodes_of
from harness.run import seldom
from harness.stick import Stick, invite

KEPT = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: kept}\ndata: {word: mine}\n"


@seldom
def test_all_hosts_are_lost(trial):
    """A file and its code give the cluster back on a host that never saw it, and further ones join there."""
    lab = trial.lab(2)
    lab.form("--expect", "2")
    master = master_of(lab.hosts)
    master.run("kubectl", "--kubeconfig", "/etc/kubernetes/admin.conf", "apply", "-f", "-", text=KEPT).expect(0)
    stick = Stick(master)
    lab.power_off()
    new, other = lab.add(key=False), lab.add(key=False)
    line = stick.bring_back(new, 100)
    assert new.kubectl("get", "configmap", "kept", "-o", "jsonpath={.data.word}").out == "mine"
    assert not new.kubectl("get", "node", new.name, "-o", "json").expect(0).json()["spec"].get("taints")
    invite(new, line, other, 100)
    all_ready([new, other])
    assert nodes_of(new) == {host.name: (True, host.address) for host in (new, other)}
