"""A namespace with floating addresses and an operator's resources, on real Kubernetes: restore, drain and eviction."""

import json
from typing import Any

import yaml

from harness.lab import Host, wait_until
from harness.workload import NAMESPACE, Object

from .floating import POOL, deployment, service
from .masters import FORM_SECONDS
from .namespace import apply, await_pods, get, kubectl, restore
from .repository import SECONDS

DEFINITION = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: imports.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Import, plural: imports}
  versions:
    - &old {name: v1beta1, served: true, storage: true, subresources: {status: {}},
            schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
    - {<<: *old, name: v1, storage: false}
"""
# It runs a task that has no status, as CloudNativePG does, or no finished Job, as mariadb-operator does.
CONTROLLER = r"""
export KUBECONFIG=/etc/kubernetes/admin.conf
kubectl get imports -n "$0" --watch --output-watch-events \
    -o 'jsonpath={.type} {.object.metadata.name} {.object.status.phase}{"\n"}' |
while read -r event name phase; do
    [ "$event" = ADDED ] || continue
    if [ "$phase" = Done ] && [ "$(kubectl get job -n "$0" "$name" -o 'jsonpath={.status.failed}')" = 1 ]; then
        echo "ignored $name"
    else
        kubectl patch import -n "$0" "$name" --subresource=status --type=merge \
            -p '{"status": {"phase": "Done"}}' >/dev/null
        echo "ran $name"
    fi
done
"""
OWNED = """
- {apiVersion: batch/v1, kind: Job, spec: {backoffLimit: 0, template: {spec: {
   restartPolicy: Never, containers: [{name: web, image: "docker.io/kpeer/web:1", command: [/missing]}]}}}}
- {apiVersion: v1, kind: PersistentVolumeClaim,
   spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}
"""
BUDGET = "{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: empty}, spec: {selector: {}}}"


def task(name: str, source: str = "a") -> Object:
    return {"apiVersion": "example.com/v1", "kind": "Import", "metadata": {"name": name}, "spec": {"source": source}}


def await_address(master: Host, name: str, space: str = NAMESPACE) -> str:
    def read() -> str:
        return kubectl(master, "get", "svc", name, "-o", "jsonpath={.status.loadBalancer.ingress[0].ip}", space=space)
    wait_until(f"{name} has a floating address", lambda: read() in POOL, SECONDS)
    return read()


def run_task(master: Host) -> Any:
    """Returns the controller, which keeps running."""
    apply(master, yaml.safe_load(DEFINITION))
    wait_until("the resource is served", lambda: master.kubectl("get", "imports").status == 0, SECONDS)
    controller = master.start("sh", "-c", CONTROLLER, NAMESPACE)
    apply(master, task("dump"), task("unwanted"))
    wait_until("the tasks have run", lambda: "ran unwanted" in controller.text(), SECONDS)
    owner = {"apiVersion": "example.com/v1", "kind": "Import", "name": "dump", "controller": True,
             "uid": get(master, "import/dump")["metadata"]["uid"]}
    apply(master, task("dump", "b"),
          *(each | {"metadata": {"name": "dump", "ownerReferences": [owner]}} for each in yaml.safe_load(OWNED)))
    kubectl(master, "wait", "--for=condition=Failed", "job/dump", "--timeout=3m")
    return controller


def check_restore(master: Host) -> None:
    addresses = {}
    for name in ("web", "admin", "account"):
        apply(master, service(name))
        addresses[name] = await_address(master, name)
    controller = run_task(master)
    master.kpeer("backup", seconds=SECONDS).expect(0)
    kubectl(master, "delete", "namespace", NAMESPACE)
    taken = addresses.pop("account")
    apply(master, service("taker", loadBalancerIP=taken), space="default")
    assert await_address(master, "taker", "default") == taken

    master.kpeer("restore", "--to", "latest", "--exclude", "secrets").expect(2, "needs --namespace")
    restore(master, "latest", "--yes", "--exclude", "services,import").expect(2, "import matches no object")
    restore(master, "latest", "--dry-run", "--exclude", "imports.*", "--exclude", "services/web").expect(
        0, rf"services/account \(without {taken}", r"skip services/web \(excluded", "without its owner dump")
    restore(master, "latest", "--yes", "--exclude", "imports/unwanted").expect(0)
    assert {name: await_address(master, name) for name in addresses} == addresses
    apply(master, task("new"))
    wait_until("a new task runs", lambda: "ran new" in controller.text(), SECONDS)
    lines = controller.texts()[0].splitlines()
    assert lines == ["ran dump", "ran unwanted", "ignored dump", "ran new"], controller.text()
    dump = get(master, "import/dump")["metadata"]
    assert dump["generation"] == 2 and not get(master, "pods")["items"], dump
    for owned in ("job/dump", "pvc/dump"):
        assert get(master, owned)["metadata"]["ownerReferences"][0]["uid"] == dump["uid"]
    kubectl(master, "delete", "import/dump", "--cascade=foreground")


def check_empty_budget(master: Host, worker: Host) -> None:
    apply(master, deployment("web", 1, nodeSelector={"kubernetes.io/hostname": worker.name}), yaml.safe_load(BUDGET))
    wait_until("the pod exists", lambda: get(master, "pods")["items"], SECONDS)
    await_pods(master)
    master.kpeer("reboot", "--dry-run", seconds=SECONDS).expect(6, "empty, which never allows")


def check_registries(master: Host, worker: Host) -> None:
    def may_read() -> str:
        return master.kubectl("auth", "can-i", "get", "secret/kpeer-registries", "-n", "kpeer-system",
                              f"--as=system:node:{worker.name}", "--as-group=system:nodes").out.split()[0]
    wait_until("the worker has the registry", lambda: worker.has("/etc/containerd/certs.d/registry.test"), SECONDS)
    assert may_read() == "yes"
    master.kpeer("evict", worker.name, seconds=SECONDS).expect(0)
    wait_until("the evicted host has no access", lambda: may_read() == "no", 60)


def test_addresses_and_finished_tasks_are_kept(trial: Any) -> None:
    lab = trial.full(2)
    master, worker = lab.hosts
    master.configure(f"role: master\nencrypt_secrets: true\nload_balancer_ips: {POOL[0]}-{POOL[-1]}\n"
                     f"registries: {json.dumps({'registry.test': {'insecure': True}})}\n")
    lab.form("--expect", "2", seconds=FORM_SECONDS)
    kubectl(master, "create", "namespace", NAMESPACE)
    check_restore(master)
    check_empty_budget(master, worker)
    check_registries(master, worker)
