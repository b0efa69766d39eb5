"""The backups that every cluster takes, on slow hosts with their own kernel, disk cache and I/O scheduler."""

import json
import time

from harness.lab import SLACK, Host
from harness.run import Trial
from harness.workload import Workload

SECONDS = 900
BACKUPS = 10
# PostgreSQL forks for each request, which takes 0.15 s of CPU time here. While the kubelet is busy, the pods get only
# 28% of the CPU, so two requests that overlap exceed the client's timeout of 1 s, even without a backup.
INTERVAL_SECONDS = 3
LEASES = ("kube-controller-manager", "kube-scheduler")


def lease_holders(master: Host) -> list[str]:
    """A component that loses its lease exits, and gets a new identity when it starts again."""
    listed = master.kubectl("-n", "kube-system", "get", "lease", *LEASES, "-o", "json", seconds=SECONDS).expect(0)
    return [lease["spec"]["holderIdentity"] for lease in json.loads(listed.out)["items"]]


def test_ten_backups_fail_no_request(trial: Trial) -> None:
    """Each kernel runs on one CPU of this machine. With two, its scheduler would think that a backup had its own.

    The client runs on the worker. It requests no CPU, so on a master with one CPU it would wait for the API server
    and the kubelet, and count its own delay against the services."""
    lab = trial.full(2, own_kernel=True, cpus="1")
    master, worker = lab.hosts
    master.configure("role: master\npods_on_masters: true\nignore_preflight: [cpu]\n")
    for job in [host.up("--expect", "2", "--timeout", f"{SECONDS * SLACK}s") for host in lab.hosts]:
        job.wait(SECONDS).expect(0)
    with Workload(master, worker, worker, interval_seconds=INTERVAL_SECONDS) as workload:
        workload.poll()
        workload.closed.set()  # Polling the files of such a host takes much of its CPU time.
        holders, began = lease_holders(master), time.time()
        for _ in range(BACKUPS):
            done = master.kpeer("backup", "-o", "json", seconds=SECONDS).expect(0)
            repository = done.json()["repository"]
            assert len(repository["builtin"]["hosts"]) == len(lab.hosts), repository
            assert all(each["made"] == repository["made"] for each in repository["claims"]), repository
            pause_ms = max(each["pause_ms"] for each in repository["claims"])
            trial.note(f"a backup took {done.seconds:.0f} s, and paused a pod for up to {pause_ms} ms")
        report = workload.check(began)
        trial.note(str(report))
        for name in workload.services:
            failed = [each for each in workload.requests(name) if each.ended > began and each.result != "ok"]
            if failed:
                trial.note(f"{name} failed after {' '.join(f'{each.ended - began:.0f}' for each in failed)} s")
        assert lease_holders(master) == holders
        assert not report.harm(), report
        assert all(each.requests and each.share == 1 for each in report.services.values()), report
