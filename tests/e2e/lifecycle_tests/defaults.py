"""The defaults that make a new cluster cheaper while it is idle. custom.py also checks them after each upgrade,
promotion, change of address and restore."""

import hashlib
import json
import re

import yaml
from harness.lab import Host, Skip, wait_until
from harness.run import Trial

MANIFESTS = "/etc/kubernetes/manifests"
FIRST_MINORS = {"etcd": 31, "kube-apiserver": 31, "kube-scheduler": 32}
BATCHING = ["--backend-batch-interval=5s", "--backend-batch-limit=100"]
SECONDS = 600
OWN_BATCHING = """apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
etcd: {local: {extraArgs: [{name: backend-batch-interval, value: 100ms}]}}
"""
# This is kubeadm's own period, so the patch changes only a manifest that has the defaults.
OWN_PROBE = "spec: {containers: [{name: kube-scheduler, readinessProbe: {periodSeconds: 1}}]}\n"


def container_of(master: Host, name: str) -> dict:
    return yaml.safe_load(master.get(f"{MANIFESTS}/{name}.yaml"))["spec"]["containers"][0]


def minor_of(master: Host) -> int:
    return int(re.findall(r":v1\.(\d+)", container_of(master, "kube-apiserver")["image"])[0])


def settings_of(master: Host) -> tuple[list[int], list[str]]:
    """Returns the periods of the readiness probes, with 1 for a missing probe, and etcd's flags for batching."""
    return ([container_of(master, name).get("readinessProbe", {"periodSeconds": 1})["periodSeconds"]
             for name in FIRST_MINORS],
            [word for word in container_of(master, "etcd")["command"] if "backend-batch" in word])


def check_defaults(master: Host) -> None:
    minor, found = minor_of(master), settings_of(master)
    periods = [10 if minor >= first else 1 for first in FIRST_MINORS.values()]
    assert found == (periods, BATCHING if minor >= FIRST_MINORS["etcd"] else []), (master.name, found)


def check_no_edits(master: Host) -> None:
    """A comment changes each manifest's digest, so the backup compares the contents."""
    for name in FIRST_MINORS:
        master.sh(f"echo '# a comment' >>{MANIFESTS}/{name}.yaml").expect(0)
    wait_until("a backup is taken", lambda: master.ask("backup").status == 0, 120)
    edits = json.loads(master.get("/var/lib/kpeer/executor/custom.json"))["edits"]
    for name in FIRST_MINORS:
        digest = hashlib.sha256(master.path(f"{MANIFESTS}/{name}.yaml").read_bytes()).hexdigest()
        assert edits[name] == {"digest": digest}, (name, edits[name])


def test_they_survive_and_the_user_wins(trial: Trial) -> None:
    lab = trial.full(1)
    master, = lab.hosts
    lab.form("--expect", "1", "--interface", "eth1", seconds=SECONDS)
    check_defaults(master)
    if minor_of(master) < max(FIRST_MINORS.values()):
        raise Skip("this version of Kubernetes lacks some of the probes")
    wait_until("the first backup is taken", lambda: master.ask("backup").status == 0, 120)
    master.remove(f"{MANIFESTS}/kube-scheduler.yaml")
    master.sh("rm /var/lib/kpeer/executor/known-good.json").expect(0)  # so that kubeadm generates the manifest
    master.kpeer("repair", "--yes", seconds=SECONDS).expect(0)
    check_defaults(master)
    check_no_edits(master)
    master.put("/etc/kpeer/kubeadm.yaml", OWN_BATCHING)
    master.put("/etc/kpeer/patches/kube-scheduler+strategic.yaml", OWN_PROBE)
    master.kpeer("config", "apply", seconds=SECONDS).expect(0)
    assert settings_of(master) == ([10, 10, 1], ["--backend-batch-interval=100ms"]), settings_of(master)
