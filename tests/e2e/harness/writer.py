"""A light application: one pod that appends numbered writes to its claim, and records each that is on disk."""

import json
import pathlib

from .lab import Host, kubernetes, wait_until
from .volumes import Copy, live_copies
from .workload import RECORDS, Object

SECONDS = 60
SCRIPT = """trap exit TERM
read run < /proc/sys/kernel/random/uuid
while :; do
    n=$((n + 1))
    echo " $run-$n" | dd of=/data/writes oflag=append conv=notrunc,fsync status=none && echo $run-$n >> /records/$0
    sleep 0.25 & wait
done"""


def writes_in(directory: pathlib.Path) -> set[str]:
    path = directory / "writes"
    return set(path.read_text().split()) if path.exists() else set()


class Writer:
    """Its namespace is `name`. All hosts must have `share` at RECORDS."""

    def __init__(self, master: Host, share: pathlib.Path, name: str) -> None:
        self.master, self.name, self.claim = master, name, f"{name}/data"
        self.records = share / name
        self.records.touch()
        self.given_up: set[str] = set()  # by a restore that the user has confirmed

    def manifests(self, host: Host) -> list[Object]:
        """The pod only prefers `host`. It uses the host's network, which is ready sooner after a boot."""
        here = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [host.name]}]}
        labels = {"app": self.name}
        pod = {"terminationGracePeriodSeconds": 1, "hostNetwork": True, "automountServiceAccountToken": False,
               "affinity": {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [
                   {"weight": 100, "preference": here}]}},
               "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}},
                           {"name": "records", "hostPath": {"path": RECORDS}}],
               "containers": [{"name": "writer", "image": f"registry.k8s.io/kube-proxy:v{kubernetes.version()}",
                               "command": ["sh", "-c", SCRIPT, self.name],
                               "volumeMounts": [{"name": each, "mountPath": f"/{each}"}
                                                for each in ("data", "records")]}]}
        return [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": self.name}},
                {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"},
                 "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "50Mi"}}}},
                {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "writer"},
                 "spec": {"replicas": 1, "strategy": {"type": "Recreate"}, "selector": {"matchLabels": labels},
                          "template": {"metadata": {"labels": labels}, "spec": pod}}}]

    def kubectl(self, *words: str) -> str:
        return self.master.kubectl("-n", self.name, *words, seconds=SECONDS).expect(0).out

    def deploy(self, host: Host) -> None:
        self.master.put("/tmp/writer.json", json.dumps({"apiVersion": "v1", "kind": "List",
                                                        "items": self.manifests(host)}))
        self.kubectl("apply", "-f", "/tmp/writer.json")
        self.await_write()

    def stop(self) -> None:
        self.kubectl("delete", "deployment", "writer", "--cascade=foreground")

    def acknowledged(self) -> list[str]:
        """In their order."""
        return [each for each in self.records.read_text().split("\n")[:-1] if each not in self.given_up]

    def await_write(self) -> None:
        size = self.records.stat().st_size
        wait_until(f"{self.claim} gets a write", lambda: self.records.stat().st_size > size, SECONDS)

    def copy(self) -> Copy:
        return wait_until(f"{self.claim} is bound", lambda: live_copies(self.master).get(self.claim), SECONDS)

    def host(self) -> Host:
        name = self.copy().host
        return next(host for host in self.master.lab.hosts if host.name == name)

    def directory(self) -> pathlib.Path:
        return self.copy().directory(self.master.lab.hosts)

    def missing(self, directory: pathlib.Path | None = None) -> list[str]:
        """The acknowledged writes that a copy lacks, by default the live one."""
        acknowledged = self.acknowledged()
        assert acknowledged, f"{self.claim} has no acknowledged write"
        found = writes_in(directory or self.directory())
        return [each for each in acknowledged if each not in found]

    def assert_whole(self, directory: pathlib.Path | None = None) -> None:
        missing = self.missing(directory)
        assert not missing, f"{self.claim} has lost {len(missing)} acknowledged writes, from {missing[0]} on"
