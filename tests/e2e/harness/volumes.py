"""What must hold of kpeer's volumes after any fault. The API is the reference: a claim's live copy is the directory
on the host that its PersistentVolume names."""

import pathlib
import re
from typing import NamedTuple

from . import api
from .lab import Host, wait_until
from .workload import Object

VOLUMES = "/var/lib/kpeer-volumes"
LIVE_STATES = ("bound", "missing")
TEMPORARY_FILES = ("*.moving", "*.withheld", "moving", "installing")
TEMPORARY_CONFIGMAPS = ("kpeer-move", "kpeer-rebind")


class Copy(NamedTuple):
    """The fields of a row of `kpeer volumes` that identify it."""

    claim: str
    name: str
    host: str

    @classmethod
    def of_row(cls, row: Object) -> "Copy":
        return cls(row["claim"], row["name"], row["host"])

    def directory(self, hosts: list[Host]) -> pathlib.Path:
        host, = (each for each in hosts if each.name == self.host)
        return host.path(f"{VOLUMES}/{self.name.removeprefix('local-')}")


def own_volumes(master: Host) -> list[Object]:
    return [each for each in api.get(master, "persistentvolumes") if "kpeer/host" in each["metadata"].get("labels", {})]


def copy_of(volume: Object) -> Copy:
    return Copy("{namespace}/{name}".format(**volume["spec"]["claimRef"]), volume["metadata"]["name"],
                volume["metadata"]["labels"]["kpeer/host"])


def live_copies(master: Host) -> dict[str, Copy]:
    """By claim."""
    copies = [copy_of(each) for each in own_volumes(master) if each["status"].get("phase") == "Bound"]
    return {each.claim: each for each in copies}


def list_volumes(host: Host) -> Object:
    return host.ask("volumes").expect(0).json()


def rows_in_state(host: Host, state: str, claim: str) -> list[Object]:
    return [row for row in list_volumes(host)["volumes"] if (row["state"], row["claim"]) == (state, claim)]


def remove_deleted_claims(master: Host) -> list[Object]:
    """Removes the data that was kept of the claims that were just deleted, so that only backups have it. Returns its
    rows."""
    def are_reclaimed() -> bool:
        uids = {each["metadata"]["uid"] for each in api.get(master, "persistentvolumeclaims")}
        return all(each["spec"]["claimRef"].get("uid") in uids for each in own_volumes(master)
                   if each["spec"]["persistentVolumeReclaimPolicy"] == "Delete")

    wait_until("their PersistentVolumes are deleted", are_reclaimed, 120)
    rows = [row for row in list_volumes(master)["volumes"] if row["state"] == "deleted"]
    for row in rows:
        host, = (each for each in master.lab.hosts if each.name == row["host"])
        host.kpeer("volumes", "remove", "--yes", row["name"]).expect(0)
    return rows


def disagreements(report: Object, live: set[Copy]) -> list[str]:
    listed = {each["name"] for each in report["hosts"] if each["state"] == "listed"}
    rows = [Copy.of_row(row) for row in report["volumes"] if row["state"] in LIVE_STATES]
    bindings = {Copy.of_row(each) for each in report["bindings"] or ()}
    return [*(f"{each} is live, but is listed so {rows.count(each)} times" for each in live
              if each.host in listed and rows.count(each) != 1),
            *(f"{each} is listed as live, but is not" for each in rows if each not in live),
            *(f"{each} is not among the bindings" for each in live - bindings)]


def assert_agreement(master: Host, asked: Host) -> Object:
    """`kpeer volumes` on `asked` agrees with the API on every claim's live copy. Returns that list. It is repeated
    only if the API changes meanwhile."""
    def sample() -> tuple[Object, set[Copy]] | None:
        before = live_copies(master)
        report = list_volumes(asked)
        return (report, set(before.values())) if live_copies(master) == before else None

    report, live = wait_until("the claims stay bound to the same volumes", sample, 30)
    problems = disagreements(report, live)
    assert not problems, f"kpeer volumes on {asked.name} disagrees with the API: {problems}\n{report}"
    return report


def is_held(volume: Object) -> bool:
    """No pod can use it on its host."""
    term, = volume["spec"]["nodeAffinity"]["required"]["nodeSelectorTerms"]
    return term["matchExpressions"][0]["values"] != [volume["metadata"]["labels"]["kpeer/host"]]


def leftovers(master: Host, hosts: list[Host]) -> list[str]:
    """Of a move or a restore. This does not ask kpeer, because `kpeer volumes` starts a periodic pass."""
    configmaps = api.request(master, api.path_of("configmaps", "kube-system"))["items"]
    names = [each["metadata"]["name"] for each in configmaps]
    return [*(f"{each['metadata']['name']} is held" for each in own_volumes(master) if is_held(each)),
            *(f"the ConfigMap {name} exists" for name in names if name.startswith(TEMPORARY_CONFIGMAPS)),
            *(f"{host.name} has {path.name}" for host in hosts for pattern in TEMPORARY_FILES
              for path in host.path(VOLUMES).glob(pattern))]


def directories(hosts: list[Host]) -> list[pathlib.Path]:
    """Of all copies, whatever their state."""
    return [path for host in hosts for path in host.path(VOLUMES).glob("*") if re.fullmatch("[0-9a-f]{12}", path.name)]
