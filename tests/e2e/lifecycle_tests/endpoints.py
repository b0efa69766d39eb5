"""Health checks on a cluster whose kubelets may not read Endpoints."""

import json

from harness.agree import all_ready, master_of, worker_of
from harness.lab import Host, wait_until
from harness.run import Trial

from .custom import MANIFEST

SECONDS = 300


def forbid_endpoints(master: Host) -> None:
    """Replaces the Node authorizer by a ClusterRole with all of its other permissions."""
    role = master.kubectl("get", "clusterrole", "system:node", "-o", "json").expect(0).json()
    role["metadata"] = {"name": "kubelets"}
    role["rules"] = [rule for rule in role["rules"] if "endpoints" not in rule["resources"]]
    master.put("/tmp/role.json", json.dumps(role))
    master.kubectl("create", "-f", "/tmp/role.json").expect(0)
    master.kubectl("create", "clusterrolebinding", "kubelets", "--clusterrole=kubelets",
                   "--group=system:nodes").expect(0)
    master.run("sed", "-i", "s/mode=Node,RBAC/mode=RBAC/", MANIFEST).expect(0)


def test_the_master_grants_what_the_probes_need(trial: Trial) -> None:
    lab = trial.full(2)
    lab.form("--expect", "2", seconds=2 * SECONDS)
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)

    def may_read(space: str, name: str) -> bool:
        return worker.run("kubectl", "--kubeconfig=/etc/kubernetes/kubelet.conf", "get", "--raw",
                          f"/api/v1/namespaces/{space}/endpoints/{name}").status == 0

    assert "kpeer-probe" not in master.kubectl("get", "roles", "-A").expect(0).out
    master.kubectl("-n", "kpeer-system", "create", "quota", "no-roles",
                   "--hard=count/roles.rbac.authorization.k8s.io=0").expect(0)
    forbid_endpoints(master)
    wait_until("the worker warns", lambda: "may not read Endpoints" in worker.kpeer("status").text, SECONDS)
    master.kubectl("-n", "kpeer-system", "delete", "quota", "no-roles").expect(0)
    wait_until("the master grants it", lambda: may_read("kpeer-system", "kpeer-probe-pods"), SECONDS)
    assert may_read("default", "kubernetes") and not may_read("kube-system", "kube-dns")
    wait_until("the warning is gone", lambda: "Endpoints" not in worker.kpeer("status").text, SECONDS)
    all_ready(lab.hosts, SECONDS)
    master.kpeer("verify", seconds=SECONDS).expect(0)
