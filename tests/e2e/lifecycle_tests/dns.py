"""Cluster DNS without the only master, on real Kubernetes."""

import json
import re
import subprocess
import sys
from typing import Any

from harness.agree import all_ready, master_of
from harness.lab import Host, wait_until
from harness.lost_host import follow_why

from .masters import FORM_SECONDS

QUERIES = 40
# Each query has a new source port, so the Service proxy chooses an endpoint for each.
RESOLVE = f"""
import socket
query = b"\\0\\1\\1\\0\\0\\1\\0\\0\\0\\0\\0\\0\\12kubernetes\\7default\\3svc\\7cluster\\5local\\0\\0\\1\\0\\1"
answered = 0
for _ in range({QUERIES}):
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(1)
        try:
            client.sendto(query, ("10.96.0.10", 53))
            answered += client.recv(512).endswith(socket.inet_aton("10.96.0.1"))
        except OSError:
            break
print(answered)
"""


def resolves(host: Host) -> bool:
    command = ["nsenter", "-t", str(host.pid), "-n", sys.executable, "-c", RESOLVE]
    return int(subprocess.check_output(command, timeout=60)) == QUERIES


def system(master: Host, *words: str) -> str:
    return master.kubectl("-n", "kube-system", *words).expect(0).out


def is_routed_locally(master: Host) -> bool:
    spec = json.loads(system(master, "get", "service", "kube-dns", "-o", "json"))["spec"]
    return spec["internalTrafficPolicy"] == "Local" or spec.get("trafficDistribution") == "PreferSameNode"


def daemonset(master: Host, field: str) -> str:
    return system(master, "get", "daemonset", "coredns-local", "--ignore-not-found", "-o", f"jsonpath={{{field}}}")


def wait_for_local_dns(master: Host, hosts: int) -> None:
    wait_until("each host has DNS", lambda: daemonset(master, ".status.numberReady") == str(hosts), 120)
    wait_until("queries stay on their host", lambda: is_routed_locally(master), 60)


def advice(master: Host) -> str | None:
    found = re.search(r"kubectl -n kube-system create service[^`\n]*", master.kpeer("status").text)
    return found and found[0]


def test_the_last_host_keeps_its_copy_after_a_restore(trial: Any) -> None:
    lab = trial.full(2)
    lab.form("--expect", "2", seconds=FORM_SECONDS)
    master = master_of(lab.hosts)
    worker = next(host for host in lab.hosts if host is not master)
    wait_for_local_dns(master, 2)
    wait_until("a backup is taken", lambda: master.kpeer("backup").status == 0, 120)
    wait_until("the worker has a copy", lambda: master.status()["backup"]["copies"] == 1, 60)
    lab.tool("stop", master.name)
    follow_why(worker, master, ()).expect(0)
    wait_until("the DaemonSet is deleted", lambda: not daemonset(worker, ".kind"), 180)
    originals = system(worker, "get", "pods", "-l", "k8s-app=kube-dns,!app", "--field-selector",
                       f"spec.nodeName={worker.name}")
    assert " 1/1 " in originals, f"the only DNS pod was deleted before the Deployment had one: {originals}"
    wait_until("the worker resolves names", lambda: resolves(worker), 10)


def test_names_resolve_without_the_master(trial: Any) -> None:
    lab = trial.full(2)
    lab.form("--expect", "2", seconds=FORM_SECONDS)
    master = master_of(lab.hosts)
    worker = next(host for host in lab.hosts if host is not master)
    wait_for_local_dns(master, 2)
    wait_until("the worker resolves names", lambda: resolves(worker), 60)

    system(master, "delete", "service", "coredns-local")  # as in an older cluster
    wait_until("all is removed", lambda: not daemonset(master, ".kind") and not is_routed_locally(master), 60)
    master.kubectl(*wait_until("status warns", lambda: advice(master), 90).split()[1:]).expect(0)
    wait_for_local_dns(master, 2)
    wait_until("the warning is gone", lambda: not advice(master), 90)

    patch = {"spec": {"template": {"spec": {"nodeSelector": {"kubernetes.io/hostname": master.name}}}}}
    system(master, "patch", "deployment", "coredns", "-p", json.dumps(patch))
    wait_until("the DaemonSet follows", lambda: daemonset(master, ".status.desiredNumberScheduled") == "1", 60)
    wait_until("only the master has DNS", lambda: worker.name not in system(
        master, "get", "pods", "-l", "k8s-app=kube-dns", "-o", "wide"), 120)
    wait_until("the worker uses the master's", lambda: resolves(worker), 30)
    system(master, "rollout", "undo", "deployment", "coredns")
    wait_for_local_dns(master, 2)
    system(master, "rollout", "status", "daemonset", "coredns-local", "--timeout=55s")

    late = lab.add()
    late.kpeer("up", seconds=FORM_SECONDS).expect(0)
    wait_for_local_dns(master, 3)
    all_ready(lab.hosts, 120)
    lab.tool("stop", master.name)
    assert resolves(worker) and resolves(late)
