"""Backups and restores say what they did not do, with the real Kubernetes and restic."""

import os
import pathlib
import re
import shutil
from typing import Any

import yaml

from harness import debian
from harness.agree import master_of
from harness.lab import Host, wait_until
from harness.workload import NAMESPACE

from .masters import FORM_SECONDS
from .moves import VOLUMES
from .namespace import apply, await_pods, get, kubectl, restore
from .repository import DIRECTORY, DRIVE, PACKAGES, SECONDS, back_up
from .repository import restore as restore_volumes
from .volumes import await_provisioner, claims_and_pod

DATA, CACHE, MEDIA = (f"{NAMESPACE}/{name}" for name in ("data-0", "data-1", "media"))
OTHERS = """
- {apiVersion: v1, kind: PersistentVolume, metadata: {name: nas},
   spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: /srv}}}
- {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: media}, spec: {
   storageClassName: "", volumeName: nas, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
- {apiVersion: v1, kind: Pod, metadata: {name: scratch}, spec: {terminationGracePeriodSeconds: 1,
   containers: [{name: web, image: "docker.io/kpeer/web:1", volumeMounts: [{name: tmp, mountPath: /scratch}]}],
   volumes: [{name: tmp, ephemeral: {volumeClaimTemplate: {spec: {
     accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}}]}}
"""


def by_reason(output: Any) -> dict[str, list[str]] | None:
    groups = output["claims_without_backup"]
    return None if groups is None else {each["reason"]: each["claims"] for each in groups}


def await_status(hosts: list[Host], expected: dict[str, list[str]]) -> None:
    wait_until(f"each status has {expected}", lambda: all(by_reason(host.status()) == expected for host in hosts), 120)


def deploy(master: Host, worker: Host) -> None:
    """The Deployment `data` has two claims. Its pod is ready ten seconds after its start."""
    *claims, pod = claims_and_pod("data", 2, worker)
    labels = {"app": "data"}
    pod["spec"]["containers"][0]["readinessProbe"] = {"tcpSocket": {"port": 80}, "initialDelaySeconds": 10}
    apply(master, *claims, {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "data"}, "spec": {
        "selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod["spec"]}}})
    kubectl(master, "rollout", "status", "deployment/data")


def directory_of(master: Host, claim: str, host: Host) -> pathlib.Path:
    return host.path(VOLUMES) / get(master, "pvc", claim)["spec"]["volumeName"].removeprefix("local-")


def is_running(master: Host) -> bool:
    return get(master, "deployment/data")["status"].get("readyReplicas") == 1


def check_claims_without_backup(master: Host, worker: Host) -> None:
    hosts = [master, worker]
    master.kpeer("config", "set", "backup.builtin=false", seconds=SECONDS).expect(0)
    await_status(hosts, {})
    apply(master, *yaml.safe_load(OTHERS))
    deploy(master, worker)
    await_pods(master)
    lacking = {"no-repository": [DATA, CACHE], "other-provisioner": [MEDIA]}
    await_status(hosts, lacking)
    for host in hosts:
        for command in ("backup", "status"):
            host.kpeer(command, seconds=SECONDS).expect(
                0, f"2 claims have no backup.*{DATA}, {CACHE}", "backup.repository=", f"1 claim has no .*{MEDIA}")
        assert by_reason(host.kpeer("backup", "-o", "json", seconds=SECONDS).expect(0).json()) == lacking


def check_empty_claim(master: Host) -> None:
    """A claim of another provisioner loses its volume."""
    kubectl(master, "patch", "pv/nas", "-p", '{"spec": {"persistentVolumeReclaimPolicy": "Delete"}}')
    made = master.kpeer("backup", "-o", "json", seconds=SECONDS).expect(0).json()["made"]
    kubectl(master, "delete", "pvc/media", "pv/nas")
    done = restore(master, made, "--yes").expect(1, f"empty claim {MEDIA}")
    assert "is restored" not in done.text, done
    kubectl(master, "delete", "pvc/media", "pod/scratch")


def check_repository(master: Host, worker: Host) -> None:
    master.sh(f"mkdir -p {DRIVE} && mount -t tmpfs drive {DRIVE}").expect(0)
    master.kpeer("config", "set", f"backup.repository={DIRECTORY}", seconds=SECONDS).expect(0)
    (directory_of(master, "data-0", worker) / "file").write_text("old")
    (directory_of(master, "data-1", worker) / "big").write_bytes(os.urandom(8 << 20))
    assert by_reason(master.kpeer("backup", "-o", "json", seconds=SECONDS).expect(0).json()) == {}
    apply(master, *claims_and_pod("late", 1, worker))
    await_status([master, worker], {"not-yet": [f"{NAMESPACE}/late-0"]})
    kubectl(master, "annotate", "pvc/late-0", "kpeer/backup=false")
    await_status([master, worker], {})


def check_doubtful_claim(master: Host, worker: Host) -> None:
    """The cache was emptied on purpose, and then the host lost both directories."""
    data, cache = (directory_of(master, name, worker) for name in ("data-0", "data-1"))
    (data / "file").write_text("new")
    (cache / "big").unlink()
    back_up(master)
    kubectl(master, "scale", "deployment/data", "--replicas=0")
    kubectl(master, "wait", "--for=delete", "pod", "-l", "app=data", "--timeout=2m")
    shutil.rmtree(data)
    shutil.rmtree(cache)
    kubectl(master, "scale", "deployment/data", "--replicas=1")

    done = restore_volumes(master, "--missing").expect(6, f"skipped {CACHE}", "not ready: deployment/data")
    assert (data / "file").read_text() == "new" and "restored 1" not in done.text, done
    hint, = set(re.findall(r"sudo kpeer volumes restore (.*--from \S+)", done.text))
    restore_volumes(master, *hint.split()).expect(0, "restored 1 claim")
    assert is_running(master)
    assert (data / "file").read_text() == "new" and (cache / "big").exists()


def check_backup_without_the_objects(master: Host) -> None:
    good = back_up(master)["made"]
    kubectl(master, "delete", "deployment/data", "--cascade=foreground")
    back_up(master)
    done = restore(master, "latest", "--yes").expect(0, "nothing to restore", f"--to {good} --namespace")
    assert "is restored" not in done.text, done
    restore(master, good, "--yes").expect(0, "is restored")
    assert is_running(master)


def test_commands_say_what_they_did_not_do(trial: Any) -> None:
    lab = trial.full(2)
    master, worker = lab.hosts
    for host in lab.hosts:
        debian.offer(host, *PACKAGES)
    master.configure("role: master\n")
    lab.form("--expect", "2", seconds=FORM_SECONDS)
    assert master_of(lab.hosts) is master
    await_provisioner(master)
    kubectl(master, "create", "namespace", NAMESPACE)
    wait_until("pods can be created", lambda: get(master, "sa")["items"], SECONDS)
    check_claims_without_backup(master, worker)
    check_empty_claim(master)
    check_repository(master, worker)
    check_doubtful_claim(master, worker)
    check_backup_without_the_objects(master)
