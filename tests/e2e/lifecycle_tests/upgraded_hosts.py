"""The latest release makes a cluster of bare hosts. It gets this kpeer and its defaults while the workload runs, and in
the end `kpeer leave` reverts what either version has changed."""

import json
import time
from collections.abc import Iterator

from harness.lab import wait_until
from harness.released import LATEST, released
from harness.run import Trial
from install_tests.dnf import Snapshot
from soak import checks, script
from soak.life import SECONDS, Life

from .builtin import STORE
from .moves import VOLUMES
from .resources import read_kubelet_settings

FIRST_BACKUP_SECONDS = 600 + SECONDS
# The data that `leave` keeps, the program that the test replaces, and the cache of the test's kubectl.
KEPT = (VOLUMES, "/var/lib/kpeer-backups", "/usr/bin/kpeer", "/root/.kube")


class RecordedLife(Life):
    """Remembers the hosts as they were before `kpeer up`."""

    def create_cluster(self) -> None:
        self.before = [Snapshot(host) for host in self.hosts]
        super().create_cluster()


def apply_new_defaults(life: RecordedLife) -> None:
    life.workload.poll()  # the pods that earlier actions have replaced
    began, containers, life.concerned = time.time(), life.containers, set()
    master, = life.masters()
    master.kpeer("upgrade", life.version, seconds=2 * SECONDS).expect(0)
    for host in life.hosts:
        settings = read_kubelet_settings(master, host.name)
        assert settings["systemReserved"]["memory"] and settings["shutdownGracePeriod"] == "0s", settings
        assert settings["imageGCHighThresholdPercent"] == 100, "the user's own value is lost"
    if not life.has_repository:
        wait_until("the claims are backed up without a command",
                   lambda: (master.status()["repository"] or {}).get("made"), FIRST_BACKUP_SECONDS)
    life.await_idle()
    checks.check_all(life, began, containers)
    report = life.workload.check(began)
    assert not report.harm(), report
    life.trial.note(f"the new defaults: {report}")


def leave_all(life: RecordedLife) -> None:
    (master,), workers = life.masters(), life.workers()
    for host in (*workers, master):
        host.kpeer("leave", "--force", "--yes", seconds=2 * SECONDS).expect(0)
    assert not workers[0].has(STORE), "a worker has kept its spare copy of the backups"
    assert life.has_repository or master.has(STORE), "the last host has deleted the backups"
    changes = {each.host.name: [line for line in each.changes() if not line.startswith(KEPT)] for each in life.before}
    assert not any(changes.values()), json.dumps({name: lines[:20] for name, lines in changes.items()}, indent=1)


def upgrade_and_leave(trial: Trial, has_repository: bool) -> None:
    def lines(life: RecordedLife) -> Iterator[str]:
        life.has_repository = has_repository
        life.form(released(LATEST), is_bare=True)
        yield from ("deploy 1", "backup 2", "upgrade-kpeer 3")
        apply_new_defaults(life)
        if not has_repository:
            yield "backup 4"
        yield "restore-all 5"  # with a repository, from the release's backup
        leave_all(life)

    script.run(trial, lines, trial.note, RecordedLife)


def test_with_a_repository(trial: Trial) -> None:
    upgrade_and_leave(trial, has_repository=True)


def test_with_default_settings(trial: Trial) -> None:
    upgrade_and_leave(trial, has_repository=False)
