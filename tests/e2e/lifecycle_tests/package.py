"""The package replaces that of the last release, on a running cluster with the workload and a repository. The hosts
have ufw or firewalld."""

import pathlib
import shutil
import time
from collections.abc import Iterator

from harness import debian, ufw
from harness.connections import Connections
from harness.lab import Host, Lab, wait_until
from harness.package import make
from harness.public import from_host, from_lan
from harness.released import LATEST, released
from harness.run import Trial
from harness.tree import Tree
from install_tests.firewalld import zones
from soak import checks, script
from soak.life import PACKAGES, SECONDS, Life

API, KUBELET, NODE_PORT = 6443, 10250, 30080


def has_ufw(host: Host) -> bool:
    return host.number % 2 == 1


def firewall_rules(host: Host) -> list[str]:
    return ufw.snapshot(host) if has_ufw(host) else zones(host)


def configuration(host: Host) -> Tree:
    return Tree(host.root / "etc", left_out=["/kpeer"])


class PackagedLife(Life):
    """Bare hosts that get kpeer from a package."""

    bare_release = "bookworm"  # the packages are built on it

    def form(self, program: pathlib.Path, is_bare: bool) -> None:
        self.package = released(LATEST, "kpeer.deb")
        self.before: dict[Host, tuple[list[str], Tree]] = {}
        super().form(program, is_bare=True)

    def install(self, host: Host) -> None:
        super().install(host)
        if has_ufw(host):
            ufw.enable(host)
        else:
            debian.install(host, "firewalld")
            wait_until("firewalld runs", lambda: host.run("firewall-cmd", "--state").status == 0, SECONDS)
        debian.add(host, *PACKAGES)
        self.install_package(host)
        self.before[host] = firewall_rules(host), configuration(host)

    def install_package(self, host: Host) -> None:
        shutil.copy(self.package, host.path("/tmp/kpeer.deb"))
        host.run("dpkg", "-i", "/tmp/kpeer.deb", seconds=SECONDS).expect(0)


def versions(life: Life) -> set[str]:
    return {each["version"] for each in life.hosts[0].members()["members"] if each["state"] == "alive"}


def connect(life: Life, connections: Connections) -> None:
    """From the LAN to the API and to each host's node port, and from each host to a pod."""
    master, lan = life.masters()[0], from_lan(life.lab)
    life.workload.apply([{"apiVersion": "v1", "kind": "Service", "metadata": {"name": "outside"}, "spec": {
        "type": "NodePort", "selector": {"app": "solo"}, "ports": [{"port": 80, "nodePort": NODE_PORT}]}}])
    connections.open(lan, master.address, API, "/version", tls=True)
    for host in life.hosts:
        wait_until(f"{host.name}'s node port answers", lambda: lan.reaches(host.address, [NODE_PORT]), 60)
        connections.open(lan, host.address, NODE_PORT)
        connections.open(from_host(host), life.workload.addresses["solo"], 80)


def upgrade(life: PackagedLife, *hosts: Host) -> None:
    for host in hosts:
        began, containers, life.concerned = time.time(), life.containers, set()
        life.install_package(host)
        life.cluster.settle()
        checks.check_all(life, began, containers)


def open_hosts(life: Life) -> list[Host]:
    return [host for host in life.hosts if from_lan(life.lab).reaches(host.address, [KUBELET])]


def upgrade_all(life: PackagedLife) -> Iterator[str]:
    """A new host joins under the old master, and an old one joins the upgraded and closed cluster."""
    old_package, (_, new_package) = life.package, make("7.0")
    (first, last), (master,), old = life.workers(), life.masters(), versions(life)
    life.package = new_package
    upgrade(life, first)
    yield "add-host 1"
    upgrade(life, master, last)
    assert len(versions(life)) == 1 and versions(life) != old
    assert not open_hosts(life)
    yield "leave 1"
    life.package = old_package
    yield "add-host 1"
    assert versions(life) > old
    life.hosts[-1].kpeer("verify", seconds=SECONDS).expect(0)
    life.package = new_package
    life.program = Lab.kpeer.read_bytes()  # Until now, a check may have asked a host with the release.
    upgrade(life, life.hosts[-1])
    yield "leave 1"


def leave_all(life: PackagedLife) -> Iterator[str]:
    """Yields what was not undone."""
    for host in (*life.workers(), *life.masters()):
        host.kpeer("leave", "--force", seconds=2 * SECONDS).expect(0)
        rules, files = life.before[host]
        changes = (*(set(firewall_rules(host)) ^ set(rules)), *configuration(host).differences(files))
        yield from (f"{host.name}: {change}" for change in changes)


def lines(life: PackagedLife) -> Iterator[str]:
    yield from ("start-released 1", "deploy 2", "backup 3", "move 4", "backup 5")
    of_the_release, began = dict(life.backups), time.time()
    with Connections() as connections:
        connect(life, connections)
        yield from upgrade_all(life)
    assert not connections.lost, connections.lost
    life.trial.note(f"{connections}; new connections: {life.workload.availability(began, time.time())}")
    yield from ("backup 6", "check-backups 7")
    assert of_the_release.keys() <= life.backups.keys()
    life.backups = of_the_release  # the restores choose among these
    yield from ("restore-claim 8", "restore-namespace 9", "restore-all 10", "roll-back 11")
    left = list(leave_all(life))
    life.trial.notes += left
    yield "recover 12"
    assert not left, "kpeer leave did not undo everything"


def test_no_pod_restarts_and_old_backups_restore(trial: Trial) -> None:
    script.run(trial, lines, trial.note, PackagedLife)
