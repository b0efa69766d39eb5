"""Ready means ready, on real Kubernetes: each part of a Node breaks in turn, is told, and is well again."""

import json
import time

from agent_tests.health import (end_certificate, fill_disk, is_renewed, lose_name_server, mended, metric, sick,
                                well)
from harness.agree import master_of, worker_of
from harness.hold import compiled
from harness.lab import wait_until
from harness.run import Trial

FORM_SECONDS = 600
MINUTE = 60
CONTROLLERS = "/etc/kubernetes/manifests/kube-controller-manager.yaml"
CLOCK = "/etc/systemd/system/kpeer.service.d/clock.conf"
PRELOADED = "/var/lib/clock.so"
# A pod without a controller that needs three seconds to stop, and a Job that must not fail.
APPLICATIONS = """
apiVersion: v1
kind: Pod
metadata: {name: db}
spec:
  nodeName: NODE
  containers:
  - name: db
    image: docker.io/kpeer/web:1
    command: [sh, -c, 'trap "sleep 3; exit 0" TERM; while :; do sleep 1; done']
---
apiVersion: batch/v1
kind: Job
metadata: {name: long}
spec:
  backoffLimit: 0
  template:
    spec:
      nodeName: NODE
      restartPolicy: Never
      containers: [{name: long, image: "docker.io/kpeer/web:1", command: [sleep, "3600"]}]
"""
ROUTES = "ip route show dev flannel.1 | grep via"  # to the pods of the other hosts


def stopped(unit, words):
    """What somebody stopped stays so until the command that is told is typed."""
    def part(worker, master):
        worker.run("systemctl", "stop", unit).expect(0)
        _, hint, took = sick(worker, master, words)
        worker.sh(hint.replace("sudo ", "")).expect(0)
        return took
    return part


def disk(worker, master):
    folder = "/var/lib/docker"  # one of those that are looked at, and which nobody uses here
    fill_disk(worker, folder)
    took = sick(worker, master, f"of the disk of {folder} are free")[2]
    worker.sh(f"umount {folder}").expect(0)
    return took


def name_server(worker, master):
    before = worker.get("/etc/resolv.conf")
    lose_name_server(worker)
    took = sick(worker, master, "^the name server 127.0.0.1 does not answer")[2]
    worker.put("/etc/resolv.conf", before)
    return took


def certificate(worker, master):
    """While the controller manager is away, nobody signs another one at once."""
    master.sh(f"mv {CONTROLLERS} /root/").expect(0)
    wait_until("it has ended", lambda: master.sh("pgrep -f '^kube-controller-manager'").status != 0, MINUTE)
    worker.run("systemctl", "stop", "kubelet").expect(0)
    end_certificate(master, worker)
    worker.run("systemctl", "start", "kubelet")
    took = sick(worker, master, "^the kubelet's certificate expired on")[2]
    sick(master, worker, "^the controller manager does not run")
    master.sh(f"mv /root/{CONTROLLERS.rsplit('/')[-1]} {CONTROLLERS}").expect(0)
    wait_until("it has another certificate", lambda: is_renewed(worker), 3 * MINUTE)
    well(master)
    return took


def has_registered(worker):
    """A kubelet that has just started has yet to register, and would create a deleted Node again."""
    pid = worker.run("systemctl", "show", "-p", "MainPID", "--value", "kubelet").expect(0).out.strip()
    return "Successfully registered node" in worker.run("journalctl", "-u", "kubelet", f"_PID={pid}").out


def node(worker, master):
    """Somebody deletes it, and its range of pods is another Node's by the time it is made anew."""
    wait_until("the kubelet has registered", lambda: has_registered(worker), MINUTE)
    master.kubectl("delete", "node", worker.name, seconds=60).expect(0)
    other = json.dumps({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "other"}})
    master.run("kubectl", "--kubeconfig", "/etc/kubernetes/admin.conf", "create", "-f", "-", text=other).expect(0)
    _, hint, took = sick(worker, master, "^the cluster has no Node")
    worker.run("ip", "route", "flush", "dev", "cni0").expect(0)  # Flannel would give this route to the other Node
    worker.sh(hint.replace("sudo ", "")).expect(0)
    well(worker)
    master.kubectl("delete", "node", "other", seconds=60).expect(0)
    cidr = master.kubectl("get", "node", worker.name, "-o", "jsonpath={.spec.podCIDR}").expect(0).out
    wait_until("its pods have addresses of its range",
               lambda: f" {cidr.rsplit('.', 1)[0]}." in worker.sh("ip -br address show cni0").out, MINUTE)
    return took


def address(worker, _):
    place = f"{worker.address}/24 dev eth1"
    worker.sh(f"ip addr del {place}").expect(0)
    lost = f"has lost its address {worker.address}"
    wait_until("the loss is told", lambda: lost in worker.kpeer("status").out, MINUTE)
    assert metric(worker, "kpeer_healthy") == 0
    said = [worker.kpeer("why", seconds=90), worker.kpeer("up", "--timeout", "5s", seconds=60)]
    worker.sh(f"ip addr add {place}").expect(0)
    for done in said:
        done.expect(1, lost)


def clock(worker, master):
    """That of the agent alone, as all hosts of a lab share the machine's."""
    worker.path(PRELOADED).write_bytes(compiled("clock"))
    worker.put(CLOCK, f"[Service]\nEnvironment=LD_PRELOAD={PRELOADED} KPEER_TEST_CLOCK={-21 * 86400}\n")
    worker.sh("systemctl daemon-reload && systemctl restart kpeer").expect(0)
    took = sick(worker, master, "^the clock of .* is 21 days behind the group's")[2]
    worker.remove(CLOCK)
    worker.sh("systemctl daemon-reload && systemctl restart kpeer").expect(0)
    return took


def mends(fault, words):
    return lambda worker, _: mended(worker, fault, words)


def comes_back(fault, part_is_there):
    """Newer releases of Flannel make their interface again by themselves, and may be faster than what is told."""
    def part(worker, _):
        worker.sh(part_is_there).expect(0)
        worker.sh(fault).expect(0)
        wait_until(f"it is back after: {fault}", lambda: worker.sh(part_is_there).status == 0, 3 * MINUTE)
    return part


PARTS = {
    "kubelet": stopped("kubelet", "^the kubelet was stopped on this host$"),
    "runtime": stopped("containerd", "^the container runtime containerd was stopped"),
    "bridge": mends("ip link del cni0", "^pods on this host do not answer"),
    "tunnel": comes_back("ip link del flannel.1", ROUTES),
    "routes": comes_back("ip route flush dev flannel.1", ROUTES),
    "routes of the master": lambda _, master: comes_back("ip route flush dev flannel.1", ROUTES)(master, None),
    "configuration of the pod network": mends("rm /etc/cni/net.d/*", r"^after an edit of \S+/10-flannel.conflist, "
                                              "the configuration of the pod network"),
    "disk": disk,
    "name server": name_server,
    "certificate": certificate,
    "Node": node,
    "address": address,
    "clock": clock,
}


def test_each_part_breaks(trial):
    lab = trial.full(3)
    lab.form("--expect", "3", seconds=FORM_SECONDS)
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    failed = {}  # all are tried, since forming the cluster takes the longest
    for name, part in PARTS.items():
        began, took = time.monotonic(), None
        try:
            took = part(worker, master)
            well(worker)
        except AssertionError as error:
            failed[name] = str(error)
        told = f"told after {took:.0f} s, " if took else ""
        trial.note(f"{name}: {told}well after {time.monotonic() - began:.0f} s")
    assert not failed, failed


def test_a_repair_spares_applications(trial: Trial) -> None:
    lab = trial.full(2)
    lab.form("--expect", "2", seconds=FORM_SECONDS)
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)

    def states(field: str) -> list[str]:
        path = f"jsonpath={{.items[*].status.containerStatuses[0].{field}}}"
        return master.kubectl("get", "pods", "-o", path).expect(0).out.split()

    master.run("kubectl", "--kubeconfig", "/etc/kubernetes/admin.conf", "create", "-f", "-",
               text=APPLICATIONS.replace("NODE", worker.name)).expect(0)
    wait_until("both pods run", lambda: states("ready") == ["true", "true"], 3 * MINUTE)
    mended(worker, "ip link del cni0", "^pods on this host do not answer")
    wait_until("only db has restarted", lambda: states("restartCount") == ["1", "0"], 2 * MINUTE)
    assert states("lastState.terminated.exitCode") == ["0"], "db was killed"
    wait_until("both pods run", lambda: states("ready") == ["true", "true"], MINUTE)


def test_repair_sees_a_deleted_node_at_once(trial: Trial) -> None:
    lab = trial.full(2)
    lab.form("--expect", "2", seconds=FORM_SECONDS)
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    wait_until("the kubelet has registered", lambda: has_registered(worker), MINUTE)
    master.kubectl("delete", "node", worker.name, seconds=MINUTE).expect(0)
    done = master.kpeer("repair", worker.name, "--yes", seconds=FORM_SECONDS)
    done.expect(0, r"its Node was deleted: .*may restart[\s\S]*: repairing")
    assert "no damage" not in done.text, done
    trial.note(done.text)
    well(worker)
