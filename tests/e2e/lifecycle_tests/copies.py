"""A copy of a master beside the original, and a host under maintenance, on real Kubernetes."""

import json
import shutil
import subprocess

from agent_tests.snapshots import becomes_its_own
from harness.agree import master_of
from harness.lab import wait_until

from .masters import BACK_SECONDS, FORM_SECONDS, PROMOTE_SECONDS, await_masters, masters_of

FLANNEL_ADDRESS = "flannel.alpha.coreos.com/public-ip"


def node_identity(master, name):
    node = json.loads(master.kubectl("get", "node", name, "-o", "json").expect(0).out)
    metadata = node["metadata"]
    return metadata["uid"], metadata["annotations"][FLANNEL_ADDRESS], node["status"]["nodeInfo"]["bootID"]


def copy_disk(lab, original, copy):
    """Both are switched off for the copying. The original is ready again before the copy boots."""
    for host in (original, copy):
        lab.tool("stop", host.name)
    for part in ("upper", *(f"data/{each.name}" for each in (original.disk / "data").iterdir())):
        source, target = ((host.disk / part).resolve() for host in (original, copy))  # data/containerd is a symlink
        shutil.rmtree(target)
        subprocess.run(["cp", "-a", source, target], check=True)
    lab.tool("start", original.name)
    lab.refresh()
    wait_until("the original is ready again", lambda: original.phase() == "ready", BACK_SECONDS)


def check_masked_kubelet(worker):
    worker.run("systemctl", "mask", "--now", "kubelet").expect(0)
    worker.run("systemctl", "restart", "kpeer").expect(0)
    wait_until("kpeer reports it", lambda: "masked" in worker.kpeer("status").text, 120)
    assert worker.run("systemctl", "is-enabled", "kubelet").out.strip() == "masked"
    worker.sh("systemctl unmask kubelet && systemctl enable --now kubelet").expect(0)
    wait_until("it is ready again", lambda: worker.phase() == "ready", BACK_SECONDS)


def check_deleted_node(master, worker, name):
    """A kubelet that is still starting registers its Node itself."""
    invocation = worker.run("systemctl", "show", "-P", "InvocationID", "kubelet").expect(0).out.strip()
    wait_until("the kubelet has registered", lambda: "Successfully registered node" in worker.run(
        "journalctl", "--merge", f"_SYSTEMD_INVOCATION_ID={invocation}").out, 60)
    master.kubectl("delete", "node", name, seconds=60).expect(0)
    worker.run("systemctl", "restart", "kpeer").expect(0)
    wait_until("kpeer reports it", lambda: any(
        f"no Node {name} any more: it was deleted" in (event.get("text") or "") for event in worker.events()), 180)
    assert name not in master.kubectl("get", "nodes").expect(0).out
    worker.run("systemctl", "restart", "kubelet").expect(0)
    wait_until("it is ready again", lambda: worker.phase() == "ready", BACK_SECONDS)


def test_a_copy_of_a_master_and_maintenance(trial):
    lab = trial.full(4)
    *hosts, copy = lab.hosts
    lab.form("--expect", "3", hosts=hosts, seconds=FORM_SECONDS)
    master = master_of(hosts)
    master.kpeer("masters", "3", seconds=PROMOTE_SECONDS).expect(0)
    await_masters(trial, hosts, 3)
    original = next(host for host in reversed(hosts) if host is not master)
    copy_disk(lab, original, copy)
    before = node_identity(master, original.name)
    lab.tool("start", copy.name)
    lab.refresh()
    wait_until("the copy has been reset", lambda: not copy.has("/etc/kubernetes/kubelet.conf"), BACK_SECONDS)
    copy.sh("journalctl --merge -u kubelet | grep -q 'may be a copy'").expect(0)  # it has a new machine-id
    assert node_identity(master, original.name) == before
    becomes_its_own(copy)
    own_etcd = ("get", "--raw", "/readyz/etcd", "--server=https://127.0.0.1:6443", "--tls-server-name=kubernetes")
    original.kubectl(*own_etcd).expect(0)
    assert masters_of(master) == {host.name for host in hosts}
    check_masked_kubelet(copy)
    check_deleted_node(master, copy, copy.status()["name"])
