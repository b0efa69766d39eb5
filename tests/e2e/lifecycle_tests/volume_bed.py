"""A cluster with light writers, for tests that interrupt moves and restores."""

import contextlib
import pathlib
import tempfile
from collections.abc import Callable, Iterator, Sequence

from harness import debian, volumes
from harness.advice import Advice
from harness.cluster import operation_of
from harness.lab import Done, Host, Job, wait_until
from harness.operations import KUBEADM_FILE
from harness.run import Trial
from harness.steps import Plan, ServiceHold
from harness.workload import RECORDS
from harness.writer import Writer, writes_in
from soak.life import PACKAGES, REPOSITORY, QuickCluster

SECONDS = 120
CLEANUP_SECONDS = 15  # once all hosts are ready
MOVE, RESTORE = 6, 9  # in protocol/node/operations.def
# After a boot, these would wait 15 s for their own lease.
KUBEADM = """apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
controllerManager: {extraArgs: [{name: leader-elect, value: "false"}]}
scheduler: {extraArgs: [{name: leader-elect, value: "false"}]}
"""
EVIDENCE = ("kpeer volumes -o wide", "kpeer status", "kpeer why", f"ls -lR {volumes.VOLUMES}",
            "journalctl --no-pager -o short-precise -n 300 -u kpeer", "journalctl --no-pager -n 60 -u kubelet",
            "kubectl --kubeconfig /etc/kubernetes/admin.conf get pv,pvc,pods,cm,nodes -A -o wide -L kpeer/host")


class Bed:
    """The first host is the master. A power cut loses the data that was not synced."""

    def __init__(self, trial: Trial, share: str, count: int) -> None:
        self.trial, self.share = trial, pathlib.Path(share)
        self.lab = trial.full(count, disk="12G", bind=f"{share}:{RECORDS}:rw")
        self.hosts: list[Host] = self.lab.hosts
        self.master, *self.workers = self.hosts
        self.holds = {host: ServiceHold(host, self.share, RECORDS) for host in self.hosts}
        self.writers: list[Writer] = []

    def form(self, has_repository: bool = True) -> None:
        for host in self.hosts:
            debian.offer(host, *PACKAGES)
            host.put(KUBEADM_FILE, KUBEADM)
        self.master.configure("role: master\n" + (f"backup: {{repository: {REPOSITORY}}}\n" if has_repository else ""))
        self.lab.form("--expect", str(len(self.hosts)), "--interface", "eth1", seconds=3 * SECONDS)
        self.cluster = QuickCluster(self.lab, SECONDS)
        self.firmware = self.cluster.firmware
        for host in self.hosts:
            host.run("sync", "--file-system", "/etc").expect(0)

    def add_writer(self, name: str, host: Host) -> Writer:
        writer = Writer(self.master, self.share, name)
        writer.deploy(host)
        assert writer.host() is host
        self.writers.append(writer)
        return writer

    def other_worker(self, host: Host) -> Host:
        return next(each for each in self.workers if each is not host)

    def kpeer(self, *words: str) -> Done:
        return self.master.kpeer(*words, seconds=SECONDS)

    def back_up(self) -> str:
        flags = () if (self.share / "repository").exists() else ("--init",)
        return self.kpeer("backup", "-o", "json", *flags).expect(0).json()["repository"]["made"]

    # --- cutting an operation ---

    def start_held(self, host: Host, *words: str) -> Job:
        """Follow it with hold_at."""
        self.holds[self.master].arm()
        return host.start("kpeer", *words, "--yes")

    def hold_at(self, job: Job, is_wanted: Callable[[Plan], bool], is_stored: bool = True) -> Plan:
        """Holds the master just after or before it stores such a plan. It has sent none of that step's tasks."""
        hold = self.holds[self.master]
        at = hold.reach(lambda at: at.after == is_stored and (plan := hold.plan_at(at)) and is_wanted(plan), SECONDS,
                        but=lambda: not job.running())
        assert at, f"the operation has ended too early: {job.text()}"
        return hold.plan_at(at)

    def cut(self, victim: Host) -> None:
        self.firmware.switch_off(victim)
        self.holds[victim].reset()
        self.release()

    def release(self) -> None:
        for hold in self.holds.values():
            hold.release()

    # --- afterwards ---

    def wait_for(self, what: str, problems: Callable[[], list[str]], seconds: float) -> None:
        found: list[str] = []

        def has_none() -> bool:
            try:
                found[:] = problems()
            except (AssertionError, OSError) as error:  # a host or the API server is starting
                found[:] = [str(error)]
            return not found

        try:
            wait_until(what, has_none, seconds)
        except AssertionError as error:
            raise AssertionError("; ".join([str(error), *found])) from None

    def await_idle(self) -> None:
        wait_until("no operation runs", lambda: not operation_of(self.master), SECONDS)

    def settle(self) -> None:
        """All hosts are ready, and nothing is left of an operation."""
        self.wait_for("the hosts are ready", self.cluster.host_problems, SECONDS)
        self.wait_for("the API answers", lambda: [] if self.cluster.get("nodes") else ["no Nodes"], SECONDS)
        self.wait_for("nothing is left", lambda: volumes.leftovers(self.master, self.hosts), CLEANUP_SECONDS)
        self.wait_for("the Nodes are as before", self.cluster.leftovers, CLEANUP_SECONDS)

    def accept_restore(self, writer: Writer, saved: list[str], earlier: Sequence[set[str]] = ()) -> bool:
        """Whether the claim has returned to a backup that has the writes `saved`. The writes that it lacks must then
        be one run after those, and another copy must have them. `earlier` has the writes of each copy before
        the user deleted any."""
        missing, acknowledged = writer.missing(), writer.acknowledged()
        if not missing:
            return False
        first = acknowledged.index(missing[0])
        assert not set(missing) & set(saved), f"{writer.claim} lacks writes that its backup has"
        assert missing == acknowledged[first:first + len(missing)], f"{writer.claim} has lost writes after its restore"
        copies = [*earlier, *map(writes_in, volumes.directories(self.hosts))]
        assert any(set(missing) <= each for each in copies), (
            f"the data that the restore of {writer.claim} has replaced is gone")
        writer.given_up |= set(missing)
        return True

    def assert_invariants(self, asked: Host, *failed: tuple[Host, Done]) -> list[str]:
        """`kpeer volumes` agrees with the API, and no suggested command loses a write. Returns those commands."""
        report = volumes.assert_agreement(self.master, asked)
        typed = Advice(self.master, self.hosts).follow_all(asked, report, failed)
        if typed:
            volumes.assert_agreement(self.master, self.master)
        for writer in self.writers:
            writer.await_write()
            writer.assert_whole()
        return typed

    def save_evidence(self, text: str) -> pathlib.Path:
        directory = pathlib.Path(tempfile.mkdtemp(prefix="kpeer-volumes-"))
        (directory / "failure.txt").write_text(text)
        script = "; ".join(f"echo '### {command}'; timeout 20 {command} 2>&1" for command in EVIDENCE)
        for host in self.hosts:
            with contextlib.suppress(AssertionError):
                (directory / f"{host.name}.txt").write_text(host.sh(script).text)
        return directory


@contextlib.contextmanager
def volume_bed(trial: Trial, count: int = 3) -> Iterator[Bed]:
    """Call its `form` next."""
    with tempfile.TemporaryDirectory(prefix="kpeer-share-", ignore_cleanup_errors=True) as share:
        bed = Bed(trial, share, count)
        try:
            yield bed
        except AssertionError as error:
            bed.release()
            trial.note(f"logs: {bed.save_evidence(str(error))}")
            raise
