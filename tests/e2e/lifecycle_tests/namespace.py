"""`kpeer restore --namespace` with the real Kubernetes, Helm, PostgreSQL and restic."""

import base64
import json
import pathlib
import shutil
import signal
from typing import Any

import yaml

from harness import storage
from harness.agree import list_objects
from harness.lab import Done, Host, wait_until
from harness.volumes import remove_deleted_claims
from harness.workload import NAMESPACE, Object

from .masters import BACK_SECONDS, FORM_SECONDS
from .moves import VOLUMES, Databases
from .repository import DIRECTORY, SECONDS, acknowledged, assert_holds, back_up, form
from .volumes import claims_and_pod

FILE = "/root/cluster.backup"
DEFINITION = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: shops.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Shop, plural: shops}
  versions:
    - {name: v1, served: true, storage: true,
       schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
"""
SHOP = "{apiVersion: example.com/v1, kind: Shop, metadata: {name: main}, spec: {open: true}}"
OTHERS = """
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: default}, imagePullSecrets: [name: registry]}
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: robot}}
- {apiVersion: v1, kind: Secret, type: kubernetes.io/service-account-token,
   metadata: {name: robot, annotations: {kubernetes.io/service-account.name: robot}}}
- {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {type: NodePort, selector: {a: b}, ports: [port: 80]}}
- {apiVersion: batch/v1, kind: Job, metadata: {name: running}, spec: {template: &pod {spec: {
   restartPolicy: Never, terminationGracePeriodSeconds: 1, containers: [{name: web, image: "docker.io/kpeer/web:1"}]}}}}
- {apiVersion: batch/v1, kind: Job, metadata: {name: finished}, spec: {completions: 0, template: *pod}}
- {apiVersion: v1, kind: ResourceQuota, metadata: {name: exceeded}, spec: {hard: {secrets: 0}}}
"""
WEBHOOK = """
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: broken}
webhooks:
  - {name: broken.example.com, sideEffects: None, admissionReviewVersions: [v1],
     clientConfig: {service: {namespace: default, name: missing}},
     rules: [{apiGroups: [example.com], apiVersions: [v1], operations: [CREATE], resources: [shops]}]}
"""


def kubectl(master: Host, *words: str, space: str = NAMESPACE) -> str:
    return master.kubectl("-n", space, *words, seconds=SECONDS).expect(0).out


def get(master: Host, *words: str) -> Object:
    return json.loads(kubectl(master, "get", *words, "-o", "json"))


def apply(master: Host, *items: Object, space: str = NAMESPACE) -> None:
    master.put("/tmp/list.json", json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    kubectl(master, "apply", "-f", "/tmp/list.json", space=space)


def command(backup: str, *flags: str) -> tuple[str, ...]:
    return ("kpeer", "restore", "--to", backup, "--namespace", NAMESPACE, *flags)


def restore(host: Host, backup: str, *flags: str, text: str | None = None) -> Done:
    return host.run(*command(backup, *flags), seconds=SECONDS, text=text)


def await_pods(master: Host, space: str = NAMESPACE) -> None:
    kubectl(master, "wait", "--for=condition=Ready", "pod", "--all", "--timeout=3m", space=space)


def other_containers(master: Host) -> set[str]:
    return {each["containerID"] for pod in list_objects(master, "pods")
            if pod["metadata"]["namespace"] != NAMESPACE for each in pod["status"]["containerStatuses"]}


def create_shop(master: Host) -> None:
    """A custom resource that owns a Secret."""
    apply(master, yaml.safe_load(DEFINITION))
    wait_until("the resource is served", lambda: master.kubectl("get", "shops").status == 0, SECONDS)
    apply(master, yaml.safe_load(SHOP))
    owner = {"apiVersion": "example.com/v1", "kind": "Shop", "name": "main", "controller": True,
             "uid": get(master, "shop/main")["metadata"]["uid"]}
    apply(master, {"apiVersion": "v1", "kind": "Secret", "stringData": {"password": "sesame"},
                   "metadata": {"name": "shop", "ownerReferences": [owner], "annotations": {"long": "x" * 5000}}})


def assert_shop_is_back(master: Host) -> None:
    shop, secret = get(master, "shop/main"), get(master, "secret/shop")
    assert shop["spec"] == {"open": True} and base64.b64decode(secret["data"]["password"]) == b"sesame"
    assert [each["uid"] for each in secret["metadata"]["ownerReferences"]] == [shop["metadata"]["uid"]]
    assert len(secret["metadata"]["annotations"]["long"]) == 5000


class Release(Databases):
    """Helm installs the databases. Each upgrade changes a label of all objects."""

    def upgrade(self, version: str) -> Done:
        items = [each | {"metadata": each["metadata"] | {"labels": {"chart": version}}} for each in self.manifests[1:]]
        self.master.path("/root/chart/templates").mkdir(parents=True, exist_ok=True)
        self.master.put("/root/chart/Chart.yaml", f"{{apiVersion: v2, name: shop, version: {version}}}")
        self.master.put("/root/chart/templates/all.yaml", yaml.safe_dump_all(items))
        return self.master.run("helm", "--kubeconfig=/etc/kubernetes/admin.conf", "-n", NAMESPACE, "upgrade",
                               "--install", "shop", "/root/chart", seconds=SECONDS)

    def restore(self) -> None:
        shutil.copy(storage.from_conda("kubernetes-helm") / "bin/helm", self.master.path("/usr/local/bin"))
        self.upgrade("1.0.0").expect(0)
        self.wait_until_recovered(BACK_SECONDS)


def retain_volume(master: Host, claim: str) -> str:
    name = get(master, "pvc", claim)["spec"]["volumeName"]
    kubectl(master, "patch", "pv", name, "-p", '{"spec": {"persistentVolumeReclaimPolicy": "Retain"}}')
    return name


def kill_restore(master: Host) -> None:
    for pid in sorted(master.pids(), reverse=True):
        if master.arguments(pid)[:2] == ["kpeer", "restore"]:
            master.signal(pid, signal.SIGKILL)


def test_a_helm_release_with_postgresql_comes_back(trial: Any) -> None:
    master, worker = form(trial.full(2), more="encrypt_secrets: true\n")
    with Release(master, worker) as db:
        create_shop(master)
        apply(master, *claims_and_pod("bystander", 1), space="default")
        await_pods(master, "default")
        retained = retain_volume(master, "db-recreate")
        commits, made = acknowledged(db), back_up(master)["made"]
        kubectl(master, "create", "configmap", "newer", space="default")
        others = other_containers(master)
        restore(worker, made, "--yes").expect(6, "only a master")

        kubectl(master, "delete", "namespace", NAMESPACE, "--wait=false")
        plan = restore(master, made, "--dry-run").expect(0, "would create statefulsets.apps/db-stateful").text
        assert f"{NAMESPACE}/data-db-stateful-0" in plan and f"{NAMESPACE}/db-recreate" not in plan, plan
        master.kubectl("get", "namespace", NAMESPACE).expect(1, "NotFound")
        assert remove_deleted_claims(master)
        master.path(DIRECTORY).rename(master.path(f"{DIRECTORY}.away"))
        restore(master, made, "--yes").expect(1, "pending until its data is restored", "created shops.example.com/main")
        assert get(master, "pvc/data-db-stateful-0")["status"]["phase"] == "Pending"
        master.path(f"{DIRECTORY}.away").rename(master.path(DIRECTORY))
        restore(master, made, "--yes").expect(0, "kept statefulsets.apps/db-stateful")
        assert_holds(db, commits)

        kubectl(master, "delete", "namespace", NAMESPACE)
        assert remove_deleted_claims(master)
        master.sh("rm /var/lib/kpeer/backups/*").expect(0)
        job = master.start(*command(made, "--yes"))
        wait_until("restic fetches the data", lambda: worker.running("restic") or not job.running(), SECONDS)
        kill_restore(master)
        assert "Fetching the backup" in job.text() and not get(master, "pods")["items"], job.text()
        done = restore(master, made, "--yes").expect(0, "kept secrets/shop", "created statefulsets.apps/db-stateful")
        trial.note(f"the repeated restore took {done.seconds:.0f} s")
        assert_holds(db, commits)
        assert_shop_is_back(master)
        assert get(master, "pvc/db-recreate")["spec"]["volumeName"] == retained
        db.upgrade("1.0.1").expect(0, "REVISION: 2")
        db.wait_until_recovered(BACK_SECONDS)
        kubectl(master, "get", "configmap", "newer", space="default")
        assert other_containers(master) == others


def directory_of(master: Host, claim: str) -> pathlib.Path:
    return master.path(VOLUMES) / get(master, "pvc", claim)["spec"]["volumeName"].removeprefix("local-")


def create_odd_objects(master: Host) -> None:
    """Of the claims, data-0 has a retained volume, and data-2 one that is not kpeer's."""
    kubectl(master, "create", "namespace", NAMESPACE)
    wait_until("pods can be created", lambda: get(master, "sa")["items"] and get(master, "sc")["items"], SECONDS)
    create_shop(master)
    items = claims_and_pod("data", 3)
    items[2]["spec"] = items[2]["spec"] | {"storageClassName": "", "volumeName": "nas"}
    apply(master, *yaml.safe_load(OTHERS), *items,
          {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "nas"},
           "spec": {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/srv"}}})
    await_pods(master)
    (directory_of(master, "data-0") / "file").write_text("retained")
    retain_volume(master, "data-0")


def check_killed_viewer(master: Host, code: str) -> None:
    job = master.start("sh", "-c", 'echo "$0" | "$@"', code, *command(FILE, "--yes"))
    wait_until("the temporary API server runs", lambda: master.running("kube-apiserver") or not job.running(), SECONDS)
    assert job.running(), job.text()
    kill_restore(master)
    wait_until("both programs exit", lambda: not master.running("kube-apiserver") and not master.running("etcd"), 60)


def test_odd_objects_from_a_file_without_a_repository(trial: Any) -> None:
    lab = trial.full(1)
    master, = lab.hosts
    lab.form("--expect", "1", "--interface", "eth1", seconds=FORM_SECONDS)
    create_odd_objects(master)
    code = master.kpeer("backup", FILE, "-o", "json", seconds=SECONDS).expect(0).json()["code"]
    service, token = get(master, "service/web")["spec"], get(master, "secret/robot")["data"]["token"]
    kubectl(master, "delete", f"namespace/{NAMESPACE}", "crd/shops.example.com", "pv/nas")
    remove_deleted_claims(master)
    apply(master, {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "taker"}, "spec": service},
          yaml.safe_load(WEBHOOK), space="default")
    master.kpeer("backup", seconds=SECONDS).expect(0)
    restore(master, "latest", "--yes").expect(1, "did not exist", "earlier backup")
    master.kpeer("restore", "--namespace", NAMESPACE).expect(2, "--to")
    restore(master, FILE, text=code).expect(6, "would create pods/data", "--yes")
    check_killed_viewer(master, code)

    result = restore(master, FILE, "--yes", "-o", "json", text=code).expect(1, "incomplete").json()
    notes = {each["name"]: each["note"] for each in result["created"]}
    assert [each["name"] for each in result["failed"]] == ["shops.example.com/main"], result
    assert "is taken" in notes["services/web"] and notes["persistentvolumeclaims/data-1"].startswith("empty"), notes
    await_pods(master)
    assert (directory_of(master, "data-0") / "file").read_text() == "retained"
    assert get(master, "pvc/data-2")["spec"]["volumeName"] == "nas"
    assert [each["metadata"]["name"] for each in get(master, "jobs")["items"]] == ["running"]
    assert get(master, "sa/default")["imagePullSecrets"] == [{"name": "registry"}]
    assert get(master, "secret/robot")["data"]["token"] != token

    kubectl(master, "delete", "validatingwebhookconfiguration", "broken")
    kubectl(master, "set", "selector", "service/web", "a=changed")
    restore(master, FILE, "--yes", text=code).expect(0, "kept services/web", "created shops.example.com/main")
    assert_shop_is_back(master)
    assert get(master, "service/web")["spec"]["selector"] == {"a": "changed"}
    assert not master.has("/var/lib/etcd/kpeer-viewer")
