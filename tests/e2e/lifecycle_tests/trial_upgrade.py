"""`kpeer upgrade --kpeer` from the latest release with the workload running: it fails on one host, which goes back to
the release, and then succeeds."""

import time
from collections.abc import Iterator

from harness.lab import Host, wait_until
from harness.operations import PROGRAM, install
from harness.package import PRELOAD, misfit
from harness.run import Trial
from soak import checks, script
from soak.life import SECONDS, Life


def versions(life: Life) -> dict[str, str]:
    return {each["name"]: each["version"] for each in life.masters()[0].members()["members"]}


def upgrade(life: Life, source: Host, status: int, *patterns: str) -> None:
    life.workload.poll()  # the pods that earlier actions have replaced
    began, containers, life.concerned = time.time(), life.containers, set()
    source.kpeer("upgrade", "--kpeer", seconds=4 * SECONDS).expect(status, *patterns)
    life.cluster.settle()
    checks.check_all(life, began, containers)
    report = life.workload.check(began)
    assert not report.harm(), report
    life.trial.note(f"exit status {status}: {report}")


def lines(life: Life) -> Iterator[str]:
    yield from ("start-released 1", "deploy 2", "backup 3")
    (master,), (source, other) = life.masters(), life.workers()
    old, released = versions(life)[other.name], other.path(PROGRAM).read_bytes()
    install(source, b"newer")
    source.run("systemctl", "restart", "kpeer").expect(0)
    wait_until("the master knows the new version", lambda: versions(life)[source.name] != old, SECONDS)
    life.cluster.settle()

    misfit(other)
    upgrade(life, source, 1, f"{other.name}: ", "the old one runs again")
    assert other.path(PROGRAM).read_bytes() == released
    assert versions(life)[other.name] == versions(life)[master.name] == old
    other.remove(PRELOAD)
    yield from ("move 4", "backup 5", "restore-claim 6")  # between the two versions

    upgrade(life, source, 0, f"{other.name} is upgraded", f"{master.name} is upgraded")
    assert old not in versions(life).values()
    life.program = source.path(PROGRAM).read_bytes()
    life.sync(*life.hosts)
    yield from ("move 7", "restore-namespace 8")


def test_from_the_latest_release_and_back(trial: Trial) -> None:
    script.run(trial, lines, trial.note)
