"""A host dies or is cut off, on real Kubernetes: which pods lose their traffic or are replaced, and what is undone."""

import json
import time
from typing import Any

from harness.agree import all_ready, master_of, nodes_of
from harness.asker import Asker
from harness.lab import Host, Lab, wait_until

from .masters import BACK_SECONDS, FORM_SECONDS

QUIET_SECONDS = 25  # more than detection and the default delay
TAINT = "kpeer/unreachable"


def application(name: str, host: Host, kind: str = "Deployment", spec: dict | None = None, pod: dict | None = None,
                container: dict | None = None) -> list[dict]:
    """One replica, which prefers this host, and its Service."""
    labels = {"app": name}
    preferred = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [host.name]}]}
    web = {"name": "web", "image": "docker.io/kpeer/web:1", "imagePullPolicy": "Never", **(container or {})}
    template = {"containers": [web], "terminationGracePeriodSeconds": 1,
                "affinity": {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [
                    {"weight": 100, "preference": preferred}]}}, **(pod or {})}
    return [{"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name},
             "spec": {"selector": {"matchLabels": labels}, **(spec or {}),
                      "template": {"metadata": {"labels": labels}, "spec": template}}},
            {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name},
             "spec": {"selector": labels, "ports": [{"port": 80}]}}]


def applications(host: Host) -> list[dict]:
    """Only `web`, `slow` and `pair` may get a replacement."""
    patient = {"key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute",
               "tolerationSeconds": 3600}
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [
        {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "pair"}}}]}}
    slow = {"readinessProbe": {"tcpSocket": {"port": 80}, "initialDelaySeconds": 35, "periodSeconds": 1}}
    return [*application("web", host),
            *application("slow", host, container=slow),
            *application("pair", host, spec={"replicas": 2}, pod={"affinity": apart}),
            *application("patient", host, pod={"tolerations": [patient]}),
            *application("single", host, spec={"strategy": {"type": "Recreate"}}),
            *application("files", host, pod={"volumes": [{"name": "data", "hostPath": {"path": "/srv"}}]}),
            *application("database", host, "StatefulSet", spec={"serviceName": "other"})]


def items(master: Host, kind: str) -> list[dict]:
    return master.kubectl("get", kind, "-o", "json").expect(0).json()["items"]


def pods(master: Host) -> set[tuple[str, str, str, bool]]:
    """(application, UID, host, has a controller) of those that are not being deleted."""
    return {(pod["metadata"]["labels"]["app"], pod["metadata"]["uid"], pod["spec"].get("nodeName"),
             "ownerReferences" in pod["metadata"])
            for pod in items(master, "pods") if "deletionTimestamp" not in pod["metadata"]}


def released(master: Host) -> set[str]:
    return {app for app, _, _, has_controller in pods(master) if not has_controller}


def served_by(master: Host, host: Host) -> set[str]:
    """The Services that send traffic to this host."""
    return {each["metadata"]["labels"]["kubernetes.io/service-name"] for each in items(master, "endpointslices")
            if any(endpoint["conditions"]["ready"] and endpoint.get("nodeName") == host.name
                   for endpoint in each["endpoints"] or [])}


def taints(master: Host, host: Host) -> list[str]:
    return master.kubectl("get", "node", host.name, "-o", "jsonpath={.spec.taints[*].key}").expect(0).out.split()


def deploy(trial: Any) -> tuple[Lab, Host, Host, Host]:
    """The lab, the master, the host with the applications, and the other one."""
    lab = trial.full(3)
    lab.form("--expect", "3", seconds=FORM_SECONDS)
    master = master_of(lab.hosts)
    victim, other = (host for host in lab.hosts if host is not master)
    objects = applications(victim)
    master.put("/tmp/apps.json", json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    master.kubectl("apply", "-f", "/tmp/apps.json").expect(0)
    wait_until("all serve", lambda: len(served_by(master, victim)) == len(objects) // 2, 180)
    return lab, master, victim, other


def assert_nothing_changes(master: Host, host: Host) -> None:
    before = pods(master), served_by(master, host), taints(master, host)
    until = time.monotonic() + QUIET_SECONDS
    while time.monotonic() < until:
        now = pods(master), served_by(master, host), taints(master, host)
        assert now == before, f"{before} became {now}"
        time.sleep(1)


def test_a_worker_is_unplugged(trial: Any) -> None:
    lab, master, victim, other = deploy(trial)
    before, served = pods(master), served_by(master, victim)
    address = master.kubectl("get", "service", "web", "-o", "jsonpath={.spec.clusterIP}").out

    asker = Asker(other, f"http://{address}/")
    wait_until("the app responds", lambda: asker.quiet_for() < 1, 60)
    began = time.monotonic()
    lab.tool("stop", victim.name)
    wait_until("the pair's Service uses the other pod", lambda: "pair" not in served_by(master, victim), 40)
    left = time.monotonic() - began
    wait_until("the app responds again", lambda: asker.quiet_for() < 1 < asker.silence(began), 120)
    trial.note(f"the pair lost its endpoint after {left:.1f} s; the app was silent for {asker.silence(began):.1f} s")
    asker.stop()
    wait_until("the replaced pods are deleted", lambda: released(master) == {"pair"}, 120)
    assert {app for app, *_ in pods(master) ^ before} == {"web", "slow", "pair"}

    lab.tool("start", victim.name)
    lab.refresh()
    wait_until("its pods serve again", lambda: served_by(master, victim) == served - {"web", "slow"}, BACK_SECONDS)
    wait_until("nothing is left", lambda: not released(master) and not taints(master, victim), 60)
    all_ready(lab.hosts, 120)

    victim.run("systemctl", "stop", "kpeer").expect(0)
    assert_nothing_changes(master, victim)
    victim.run("systemctl", "start", "kpeer").expect(0)
    all_ready(lab.hosts, 120)
    lab.tool("cut", master.name)
    assert_nothing_changes(master, victim)
    lab.tool("heal")
    all_ready(lab.hosts, 120)


def test_a_link_returns(trial: Any) -> None:
    lab, master, victim, other = deploy(trial)
    master.kubectl("delete", "deployment", "web").expect(0)
    master.kubectl("taint", "node", victim.name, "mine=1:PreferNoSchedule").expect(0)
    wait_until("web is gone", lambda: "web" not in served_by(master, victim), 30)
    before, served = pods(master), served_by(master, victim)

    def is_undone() -> bool:
        return (pods(master), served_by(master, victim), taints(master, victim)) == (before, served, ["mine"])

    def last_renewal() -> str:
        return master.kubectl("get", "lease", victim.name, "-n", "kube-node-lease",
                              "-o", "jsonpath={.spec.renewTime}").expect(0).out

    def cut() -> None:
        """Kubernetes counts its 50 seconds from the last renewal, which may precede the previous cut."""
        old = last_renewal()
        wait_until("the kubelet renews its Lease", lambda: last_renewal() != old, 60)
        lab.tool("cut", victim.name)

    def cut_until_replacing() -> None:
        cut()
        wait_until("replacements are starting", lambda: released(master) == {"slow", "pair"}, 40)
        assert served_by(master, victim) == served - {"pair"}
        assert nodes_of(master)[victim.name][0], "the pods' tolerations count from Kubernetes' own verdict"

    cut_until_replacing()
    lab.tool("heal")
    began = time.monotonic()
    wait_until("all is undone", is_undone, 60)
    trial.note(f"undone {time.monotonic() - began:.1f} s after the link")
    all_ready(lab.hosts, 120)

    cut_until_replacing()  # the agent that has to undo it is a new one, and no longer does failover
    master.configure("failover: false\n")
    master.run("systemctl", "kill", "--signal=KILL", "kpeer").expect(0)
    lab.tool("heal")
    wait_until("all is undone", is_undone, 60)
    all_ready(lab.hosts, 120)

    master.configure("failover: auto\nfailover_delay: 2s\n")
    master.kpeer("up", seconds=180).expect(0)
    master.kubectl("delete", "configmap", "kpeer-failover", "-n", "kube-system").expect(0)  # as in an older cluster
    cut()
    wait_until("the pair's Service uses the other pod", lambda: "pair" not in served_by(master, victim), 40)
    assert TAINT in taints(master, victim)
    assert_nothing_changes(master, victim)
    assert pods(master) == before
    lab.tool("heal")
    wait_until("all is undone", is_undone, 60)
