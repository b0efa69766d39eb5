"""Data in volumes outlasts a restore and a host that leaves, on real Kubernetes."""

import contextlib
import json
import pathlib
import re
import time

from harness.agree import master_of
from harness.lab import Host, wait_until
from harness.run import Trial
from harness.volumes import live_copies, remove_deleted_claims

from . import floating

APP = """apiVersion: v1
kind: Namespace
metadata: {{name: {space}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{name: {name}, namespace: {space}}}
spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Mi}}}}}}
---
apiVersion: v1
kind: Pod
metadata: {{name: {space}-{name}, namespace: {space}}}
spec:
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 1
  nodeSelector: {{kubernetes.io/hostname: {host}}}
  volumes: [{{name: data, persistentVolumeClaim: {{claimName: {name}}}}}]
  containers:
  - name: web
    image: docker.io/kpeer/web:1
    imagePullPolicy: Never
    volumeMounts: [{{name: data, mountPath: /data}}]
"""


def apply(master, host, space, name):
    """A claim, and a pod on `host` that uses it. A new namespace takes pods once it has its service account."""
    master.put("/tmp/app.yml", APP.format(space=space, name=name, host=host.name))
    wait_until(f"{space}/{name} is applied", lambda: master.kubectl("apply", "-f", "/tmp/app.yml").status == 0, 120)


def seen_by(master, host, space, name):
    """The volume as the running pod sees it."""
    pod = f"{space}-{name}"
    wait_until(f"{pod} runs", lambda: master.kubectl(
        "get", "pod", "-n", space, pod, "-o", "jsonpath={.status.phase}").out == "Running", 180)
    uid = master.kubectl("get", "pod", "-n", space, pod, "-o", "jsonpath={.metadata.uid}").expect(0).out
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if host.arguments(process.name)[0].endswith("/web") and uid in (process / "mountinfo").read_text():
                return process / "root/data"
    raise AssertionError(f"{pod} has no process on {host.name}")


def claimed(master):
    """{"NAMESPACE/NAME": phase} of the volumes that have a claim or are reserved for one."""
    items = json.loads(master.kubectl("get", "persistentvolumes", "-o", "json").out or '{"items": []}')["items"]
    refs = [(each["spec"].get("claimRef"), each["status"].get("phase")) for each in items]
    return {f"{ref['namespace']}/{ref['name']}": phase for ref, phase in refs if ref}


def claims_and_pod(name: str, count: int, host: Host | None = None, size: str = "1Gi", **spec: object) -> list[dict]:
    """The claims NAME-0, NAME-1 and so on, and last the pod NAME, which mounts them."""
    names = [f"{name}-{number}" for number in range(count)]
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}, **spec}
    pod = {"terminationGracePeriodSeconds": 1, "nodeSelector": {"kubernetes.io/hostname": host.name} if host else {},
           "volumes": [{"name": each, "persistentVolumeClaim": {"claimName": each}} for each in names],
           "containers": [{"name": "web", "image": "docker.io/kpeer/web:1",
                           "volumeMounts": [{"name": each, "mountPath": f"/{each}"} for each in names]}]}
    return [*({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": each}, "spec": spec}
              for each in names), {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": pod}]


def await_field(master: Host, what: str, field: str, value: str) -> None:
    wait_until(f"{what} has {field} {value}",
               lambda: master.kubectl("get", what, "-o", f"jsonpath={{.{field}}}").out == value, 180)


def await_provisioner(master: Host) -> None:
    await_field(master, "storageclass/local", "provisioner", "kpeer")


def start_five_claims(master: Host, name: str) -> None:
    await_provisioner(master)
    floating.apply(master, *claims_and_pod(name, 5))
    await_field(master, f"pod/{name}", "status.phase", "Running")
    await_field(master, f"pvc/{name}-4", "status.capacity.storage", "1Gi")


def await_event(master: Host, claim: str, text: str) -> None:
    wait_until(f"{claim} has the event {text!r}", lambda: text in master.kubectl(
        "get", "events", f"--field-selector=involvedObject.name={claim}").out, 60)


def test_each_claim_gets_a_volume_or_a_reason(trial: Trial) -> None:
    lab = trial.full(2)
    master, worker = lab.hosts
    worker.configure("role: worker\nvolumes: false\n")
    lab.form("--expect", "2", seconds=600)
    master.kubectl("taint", "node", master.name, "node-role.kubernetes.io/control-plane-")
    start_five_claims(master, "five")  # although the scheduler prefers the idle worker
    kept = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "kept"},
            "provisioner": "kpeer", "volumeBindingMode": "WaitForFirstConsumer", "reclaimPolicy": "Retain"}
    template, scratch = claims_and_pod("scratch", 1)
    scratch["spec"]["volumes"] = [{"name": "scratch-0",
                                   "ephemeral": {"volumeClaimTemplate": {"spec": template["spec"]}}}]
    scratch["spec"]["securityContext"] = {"fsGroup": 1234}
    scratch["spec"]["containers"][0]["volumeMounts"][0]["subPath"] = "below"
    floating.apply(master, scratch, *claims_and_pod("single", 1, accessModes=["ReadWriteOncePod"]),
                   *claims_and_pod("own", 1, storageClassName="kept"), kept,
                   *claims_and_pod("shared", 1, accessModes=["ReadOnlyMany"]),
                   *claims_and_pod("huge", 1, size="1Pi"), *claims_and_pod("pinned", 1, worker))
    for claim, text in (("shared-0", "on one host"), ("huge-0", "request less"), ("pinned-0", "volumes: false")):
        await_event(master, claim, text)
    for pod in ("scratch", "single", "own", "shared"):
        await_field(master, f"pod/{pod}", "status.phase", "Running")
    assert master.sh("stat -c %g /var/lib/kpeer-volumes/*/below").expect(0).out == "1234\n"
    floating.apply(master, claims_and_pod("five", 1, size="2Gi")[0])
    await_field(master, "pvc/five-0", "status.capacity.storage", "2Gi")
    (live_copies(master)["default/five-1"].directory(lab.hosts) / "file").write_text("kept")
    master.kubectl("delete", "pods,pvc", "--all", seconds=180).expect(0)
    wait_until("only the retained volume is left", lambda: claimed(master) == {"default/own-0": "Released"}, 120)
    deleted = {row["claim"] for row in remove_deleted_claims(master)}
    assert "default/five-1" in deleted and "default/scratch-scratch-0" not in deleted, deleted
    assert len(master.sh("ls -d /var/lib/kpeer-volumes/*/").out.split()) == 1


def test_a_restore_keeps_data_with_its_claim(trial):
    lab = trial.full(3)
    lab.form("--expect", "3", seconds=600)
    master = master_of(lab.hosts)
    heir, holder = (host for host in lab.hosts if host is not master)
    await_provisioner(master)
    master.kpeer("backup", "/tmp/cluster.backup", seconds=200).expect(0, "volumes is not in this file")
    heir.path("/tmp/cluster.backup").write_bytes(master.path("/tmp/cluster.backup").read_bytes())
    apply(master, holder, "a", "data")
    (seen_by(master, holder, "a", "data") / "file").write_text("of a\n")

    lab.tool("stop", master.name)
    for host in (heir, holder):
        wait_until("the master is missed",
                   lambda host=host: "failed" in {m["state"] for m in host.members()["members"]}, 60)
    began = time.monotonic()
    heir.kpeer("restore", "--yes", "/tmp/cluster.backup", seconds=400).expect(0, "is reserved for a/data")
    trial.note(f"restored in {time.monotonic() - began:.1f} s")
    names = ("data", "second", "third")
    for name in names:
        apply(heir, holder, "b", name)
    for name in names:
        assert not list(seen_by(heir, holder, "b", name).iterdir()), f"b/{name} has another claim's files"
    heir.kubectl("delete", "namespace", "b", seconds=200).expect(0)
    wait_until("only the volume of a/data is left", lambda: claimed(heir) == {"a/data": "Available"}, 120)
    apply(heir, holder, "a", "data")
    assert (seen_by(heir, holder, "a", "data") / "file").read_text() == "of a\n"

    holder.kpeer("leave", "--force", seconds=300).expect(0)
    holder.kpeer("volumes").expect(0, "a/data")
    holder.kpeer("up", "--timeout", "10m", seconds=600).expect(0)
    heir.kubectl("delete", "pod", "-n", "a", "a-data", "--ignore-not-found", seconds=120).expect(0)
    apply(heir, holder, "a", "data")
    assert (seen_by(heir, holder, "a", "data") / "file").read_text() == "of a\n"

    # The data goes to another claim, by the command that kpeer prints.
    heir.kubectl("delete", "namespace", "a", seconds=200).expect(0)
    wait_until("the volume is released", lambda: "released" in heir.kpeer("volumes").out, 60)
    give = re.search(r"sudo kpeer (volumes give \S+) a/data", heir.kpeer("volumes").out)[1]
    holder.kpeer(*give.split(), "c/data").expect(0)
    wait_until("it is reserved", lambda: claimed(heir) == {"c/data": "Available"}, 60)
    apply(heir, holder, "c", "data")
    assert (seen_by(heir, holder, "c", "data") / "file").read_text() == "of a\n"
