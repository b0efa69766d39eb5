"""The package replaces that of the last release, on a running cluster with the workload and a repository."""

import pathlib
import shutil
import time
from collections.abc import Iterator

from harness import debian
from harness.lab import Host, Lab
from harness.package import make
from harness.released import WITH_REPAIR, released
from harness.run import Trial
from soak import checks, script
from soak.life import PACKAGES, SECONDS, Life


class PackagedLife(Life):
    """Bare hosts that get kpeer from a package."""

    bare_release = "bookworm"  # the packages are built on it

    def form(self, program: pathlib.Path, is_bare: bool) -> None:
        self.package = released(WITH_REPAIR, "kpeer.deb")
        super().form(program, is_bare=True)

    def install(self, host: Host) -> None:
        super().install(host)
        debian.add(host, *PACKAGES)
        self.install_package(host)

    def install_package(self, host: Host) -> None:
        shutil.copy(self.package, host.path("/tmp/kpeer.deb"))
        host.run("dpkg", "-i", "/tmp/kpeer.deb", seconds=SECONDS).expect(0)


def upgrade_packages(life: PackagedLife) -> None:
    """A worker, the master, then the other worker. The cluster is checked after each."""
    _, life.package = make("7.0")
    life.program, life.concerned = Lab.kpeer.read_bytes(), set()
    old, = {each["version"] for each in life.hosts[0].members()["members"]}
    first, last = life.workers()
    for host in (first, *life.masters(), last):
        began, containers = time.time(), life.containers
        life.install_package(host)
        life.cluster.settle()
        checks.check_all(life, began, containers)
    new, = {each["version"] for each in life.hosts[0].members()["members"]}
    assert new != old
    life.trial.note(f"from {old} to {new}: {len(life.containers)} containers kept running")


def lines(life: PackagedLife) -> Iterator[str]:
    yield from ("start-released 1", "deploy 2", "backup 3", "move 4", "backup 5")
    of_the_release = dict(life.backups)
    upgrade_packages(life)
    yield from ("backup 6", "check-backups 7")
    assert of_the_release.keys() <= life.backups.keys()
    life.backups = of_the_release  # the restores choose among these
    yield from ("restore-claim 8", "restore-namespace 9", "restore-all 10", "roll-back 11", "recover 12")


def test_no_pod_restarts_and_old_backups_restore(trial: Trial) -> None:
    script.run(trial, lines, trial.note, PackagedLife)
