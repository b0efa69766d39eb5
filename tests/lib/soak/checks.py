"""What must be true after each action. Life.run checks the commands themselves."""

import contextlib
import os
import pathlib
import re
import time

from harness import api, volumes
from harness.advice import Advice
from harness.lab import Host, wait_until
from harness.workload import DATABASES, Object, has_ended, is_ready
from harness.workload_report import second_writers
from lifecycle_tests.moves import VOLUMES
from lifecycle_tests.repository import frozen_pods, rows

from .life import ALL, SECONDS, Claim, Life, application_of

NAMESPACES = ("workload", "shop")
TEMPORARY = (f"{VOLUMES}/backup", "/var/lib/etcd/kpeer-rollback", "/run/kpeer-move.digests", "/run/kpeer-rsyncd.conf",
             "/run/kpeer-patches")
AGENT_KIB, AGENT_DESCRIPTORS = 16384, 64  # for each of its processes; a new one needs less than half


def own(items: list[Object]) -> list[Object]:
    return [each for each in items if each["metadata"]["namespace"] in NAMESPACES]


def leftovers(host: Host) -> list[str]:
    found = [str(path) for pattern in TEMPORARY for path in host.path("/").glob(pattern[1:])]
    found += [f"{path} is frozen" for path in frozen_pods(host)]
    for pid in host.pids():  # a backup has a mount namespace of its own
        with contextlib.suppress(OSError):
            found += re.findall(r"\S*/kpeer-backup\S*", pathlib.Path(f"/proc/{pid}/mountinfo").read_text())
    for pid in (host.agent(), host.executor()):
        kib = int(re.findall(r"RssAnon:\s+(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text())[0])
        if kib > AGENT_KIB or (len(os.listdir(f"/proc/{pid}/fd"))) > AGENT_DESCRIPTORS:
            found.append(f"the agent has {kib} KiB and {len(os.listdir(f'/proc/{pid}/fd'))} descriptors")
    return [f"{host.name}: {each}" for each in found]


def missing_settings(life: Life, host: Host) -> list[str]:
    rows = dict(line.split()[:2] for line in host.kpeer("config", "print").out.splitlines()) if life.shared else {}
    return [f"{host.name} has {key} {rows.get(key)}" for key, value in life.shared.items() if rows.get(key) != value]


def application_problems(life: Life) -> list[str]:
    items = own(life.cluster.get("pods,statefulsets,deployments"))
    pods = [each for each in items if each["kind"] == "Pod" and not has_ended(each)]
    life.containers = {each.get("containerID"): {pod["metadata"]["labels"]["app"], pod["spec"]["nodeName"]}
                       for pod in pods for each in pod["status"].get("containerStatuses", ())}
    return [f"{pod['metadata']['name']} is not ready: {pod['status']}" for pod in pods if not is_ready(pod)] or [
        f"{each['metadata']['name']} lacks replicas" for each in items
        if each["status"].get("readyReplicas") != each["spec"].get("replicas")]


def problems(life: Life) -> list[str]:
    try:
        life.cluster.master = life.workload.master = life.masters()[0]
        return (life.cluster.host_problems() or application_problems(life) or life.cluster.leftovers()
                or volumes.leftovers(life.cluster.master, life.hosts)
                or [str(done) for host in life.hosts if (done := host.kpeer("status")).status]
                or [each for host in life.hosts for each in leftovers(host) + missing_settings(life, host)]
                or life.workload.silent_services())
    except (OSError, IndexError) as error:  # a host is restarting
        return [repr(error)]


def read_advice(life: Life, asked: Host) -> list[tuple[Host, str]]:
    """The commands that `kpeer why` suggests, each with a host that the cause names."""
    cause = asked.ask("why").json()["cause"]
    if not cause:
        return []
    names = [each["name"] for each in cause["hosts"]]
    hosts = [host for host in life.hosts if host.name in names] or [asked]
    return [(host, command) for host in hosts
            for command in re.findall(r"sudo ((?:kpeer|systemctl) [^`;,]+)", cause["next"] or "")]


def check_health(life: Life) -> None:
    """The cluster becomes healthy, or `kpeer why` names commands that make it so."""
    try:
        life.workload.wait_for("the cluster is healthy", lambda: problems(life), SECONDS / 2)
    except AssertionError:
        advice = dict.fromkeys(each for host in life.hosts for each in read_advice(life, host))
        if not advice:
            raise
        for host, command in advice:
            life.remarks.append(f"as advised on {host.name}: {command}")
            host.sh(re.sub(r"^kpeer repair\b", "kpeer repair --yes", command), seconds=SECONDS)
        life.workload.wait_for("the advice helps", lambda: problems(life), SECONDS / 2)


def check_volumes(life: Life) -> None:
    """`kpeer volumes` agrees with the API, and the user runs every command that kpeer suggests. check_claim then finds
    the writes that those have lost. A reserved volume waits for its claim to be applied again."""
    master, asked = life.masters()[0], life.pick()
    report = volumes.assert_agreement(master, asked)
    failed = [(host, done) for host, done in life.failed if host in life.hosts]
    typed = Advice(master, life.hosts, life.reserved.keys()).follow_all(asked, report, failed)
    if typed:
        life.remarks.append(f"as suggested: {', '.join(typed)}")
        check_health(life)
        volumes.assert_agreement(master, asked)


def markers_in(directory: pathlib.Path) -> set[int]:
    return {int(path.stem) for path in directory.glob("*.marker") if path.read_text() == path.name}


def add_marker(directory: pathlib.Path) -> int:
    now = time.time_ns() // 1000
    with open(directory / f"{now}.marker", "w", encoding="ascii") as file:
        file.write(file.name.rpartition("/")[2])
        file.flush()
        os.fsync(file.fileno())
    return now


def acknowledged_writes(life: Life, name: str) -> set[int]:
    """Those of the last check, and a database's commits since then."""
    known = set(life.claims[name].writes if name in life.claims else ())
    if application_of(name) not in DATABASES or name in life.restored:
        return known
    since = max(known, default=0)
    return known | {each.id for each in life.workload.requests(application_of(name))
                    if each.result == "ok" and each.id > since - 2_000_000}


def check_claim(life: Life, name: str, volume: Object) -> Claim:
    """Returns what it must hold from now on."""
    host, application = life.host(volume["metadata"]["labels"]["kpeer/host"]), application_of(name)
    directory = host.path(f"{VOLUMES}/{volume['metadata']['name'].removeprefix('local-')}")
    found = markers_in(directory)
    wanted = acknowledged_writes(life, name)
    assert name not in life.restored or found <= wanted, f"{name} has data that its backup has not"
    if application in DATABASES:
        found |= rows(life.workload, application)
    assert wanted <= found, f"{name} has lost {len(wanted - found)} of {len(wanted)} acknowledged writes"
    return Claim(volume["metadata"]["name"], host.name, frozenset({*found, add_marker(directory)}))


def bound_volumes(life: Life) -> dict[str, Object]:
    return {"{namespace}/{name}".format(**each["spec"]["claimRef"]): each
            for each in life.cluster.get("persistentvolumes") if each["status"]["phase"] == "Bound"}


def check_all(life: Life, began: float, containers: dict[str, set[str]]) -> None:
    check_health(life)
    if life.keeps_volumes:
        check_volumes(life)
    assert not any(api.accepts(life.masters()[0], each) for each in life.revoked), "a removed user has access"
    if life.kubeconfig and not api.accepts(life.masters()[0], life.kubeconfig):
        assert ALL in life.concerned, "the user has lost access"
        life.pick().kpeer("users").expect(0, "alice +lost")  # newer than a restored backup
        life.kubeconfig = ""
    bound = wait_until(f"{[*life.claims]} are bound",
                       lambda: set(life.claims) <= set(found := bound_volumes(life)) and found, 10)
    life.claims = {name: check_claim(life, name, volume) for name, volume in bound.items()}
    heartbeats = life.workload.heartbeats()
    assert {line.split()[0] for line in heartbeats} >= set(DATABASES), "the databases' heartbeats were not found"
    assert not (twice := second_writers(heartbeats, began, time.time())), f"two writers: {twice}"
    stopped = [tags for each, tags in containers.items() if each not in life.containers and not tags & life.concerned]
    assert ALL in life.concerned or not stopped, f"these were not concerned, but have stopped: {stopped}"
