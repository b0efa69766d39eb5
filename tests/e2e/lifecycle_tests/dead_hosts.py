"""With default settings, each host in turn is wiped. One command, which `kpeer why` names, brings back every write
from before the last backup. The wiped host then joins again."""

import contextlib
import functools
import pathlib
import tempfile
import time
from collections.abc import Iterator

from harness import api, debian, volumes
from harness.agree import all_ready
from harness.cluster import operation_of
from harness.firmware import Firmware
from harness.lab import KEY, Host, wait_until, write_program
from harness.lost_host import follow_why, lost_commits
from harness.outside import Outside
from harness.run import Trial
from harness.workload import BUILT, DATABASES, NAMESPACE, PROGRAM, RECORDS, Object, is_ready, load_images
from harness.workload_report import Request
from soak.life import PACKAGES, QuickWorkload

from .masters import FORM_SECONDS, await_masters

SECONDS = 120
MOVABLE = f"{NAMESPACE}/db-recreate"
DATABASE_CLAIMS = {"db-stateful": f"{NAMESPACE}/data-db-stateful-0", "db-recreate": MOVABLE}


class LastingWorkload(QuickWorkload):
    """Without the parts that end with their host, or that need two hosts for pods."""

    @functools.cached_property
    def manifests(self) -> list[Object]:
        return [each for each in super().manifests if each["metadata"]["name"] not in ("job", "solo", "pair")]

    def restore(self) -> None:
        self.apply(self.manifests)
        self.wait_until_recovered()


class Site:
    """Its hosts have no settings. The first one creates the cluster."""

    def __init__(self, trial: Trial, share: str, count: int) -> None:
        self.trial, self.share = trial, pathlib.Path(share)
        self.lab = trial.full(count, disk="12G", bind=f"{share}:{RECORDS}:rw")
        self.hosts: list[Host] = self.lab.hosts
        self.firmware = Firmware(self.lab)
        self.master_count = 1
        self.given_up: set[tuple[str, Request]] = set()  # commits after a backup that was restored
        self.markers: list[str] = []  # files that each claim has
        for host in self.hosts:
            self.prepare(host)

    @staticmethod
    def prepare(host: Host) -> None:
        debian.offer(host, *PACKAGES)
        write_program(host.path(PROGRAM), (BUILT / "workload").read_bytes())
        load_images(host, "workload")

    def form(self, hosts: list[Host], *flags: str) -> None:
        common = ("--expect", str(len(hosts)), "--interface", "eth1", *flags)
        jobs = [hosts[0].up("--role", "master", *common), *(host.up(*common) for host in hosts[1:])]
        for job in jobs:
            job.wait(FORM_SECONDS).expect(0)

    def deploy(self, servers: Host) -> None:
        self.workload = LastingWorkload(self.hosts[0], servers, self.hosts[0], self.share)
        self.workload.deploy()
        wait_until("all claims are bound", lambda: len(self.live_copies()) == len(DATABASES) + 3, SECONDS)

    def running_hosts(self) -> list[Host]:
        return [host for host in self.hosts if host.name not in self.firmware.off]

    def master(self) -> Host:
        return next(host for host in self.running_hosts() if host.has(api.ADMIN))

    def live_copies(self) -> dict[str, volumes.Copy]:
        return volumes.live_copies(self.master())

    def claims_on(self, host: Host) -> set[str]:
        return {claim for claim, copy in self.live_copies().items() if copy.host == host.name}

    def give_database(self, host: Host) -> None:
        """Unless the host has one, or is a master that runs no pods."""
        node, = (each for each in api.get(self.master(), "nodes") if each["metadata"]["name"] == host.name)
        if node["spec"].get("taints") or self.claims_on(host) & set(DATABASE_CLAIMS.values()):
            return
        self.master().kpeer("volumes", "move", MOVABLE, host.name, "--yes", seconds=SECONDS).expect(0)
        self.workload.wait_until_recovered()

    def back_up(self) -> float:
        """Returns the time before which all writes are in the backup."""
        self.markers.append(f"marker-{len(self.markers)}")
        for claim, copy in self.live_copies().items():
            (copy.directory(self.hosts) / self.markers[-1]).write_text(claim)
        wait_until("no operation runs", lambda: not operation_of(self.master()), SECONDS)
        began = time.time()
        self.master().kpeer("backup", seconds=SECONDS).expect(0)
        wait_until("the other hosts have the cluster's backup", lambda: any(
            host.status()["backup"]["copies"] == len(self.hosts) - 1 for host in self.hosts), SECONDS)
        return began

    def wipe(self, host: Host) -> None:
        self.firmware.switch_off(host)
        self.lab.tool("wipe", host.name)

    def add_again(self, host: Host) -> None:
        key = self.master().get(KEY)
        self.firmware.switch_on(host)
        self.lab.furnish(host, key=key.strip())
        self.prepare(host)
        self.lab.form(hosts=[host], seconds=FORM_SECONDS)
        if self.master_count > 1:
            await_masters(self.trial, self.hosts, self.master_count)
        all_ready(self.hosts, SECONDS)
        self.workload.wait_until_recovered()

    def assert_pods_run(self, claims: set[str]) -> None:
        """At once: the command has waited for them."""
        ready = {f"{NAMESPACE}/{volume['persistentVolumeClaim']['claimName']}"
                 for pod in self.workload.get("pods") if is_ready(pod)
                 for volume in pod["spec"]["volumes"] if "persistentVolumeClaim" in volume}
        assert claims <= ready, f"no ready pod uses {claims - ready}"

    def assert_writes(self, restored: set[str], backup_time: float) -> None:
        """Only a restored claim may lack writes, and only those after the backup."""
        for claim, copy in self.live_copies().items():
            directory = copy.directory(self.hosts)
            assert all((directory / name).read_text() == claim for name in self.markers), f"{claim} has other data"
        for database, claim in DATABASE_CLAIMS.items():
            lost = {(database, each) for each in lost_commits(self.workload, database)}
            if claim in restored:
                self.given_up |= {(name, each) for name, each in lost if each.ended > backup_time}
            assert not lost - self.given_up, f"{database} has lost {len(lost - self.given_up)} commits"

    def assert_reachable_from_outside(self) -> None:
        kubeconfig = self.running_hosts()[-1].kpeer("kubeconfig").expect(0).out
        Outside(self.lab).kubectl(kubeconfig, "get", "--raw", "/api/v1/nodes").expect(0)

    def assert_backups_need_a_second_host(self) -> None:
        done = self.master().kpeer("backup", seconds=SECONDS).expect(0, "no claim was backed up: .* second host")
        assert "stored backup" not in done.text, done
        self.master().kpeer("status").expect(0, "repository +the built-in repository needs a second host")

    def lose(self, victim: Host) -> None:
        self.give_database(victim)
        claims = self.claims_on(victim)
        is_only_master = self.master_count == 1 and victim is self.master()
        backup_time = self.back_up()
        self.wipe(victim)
        wiped = time.monotonic()
        asked = self.running_hosts()[0]
        done = follow_why(asked, victim, () if is_only_master else claims).expect(0)
        self.trial.note(f"{victim.name}, {len(claims)} claims: `{done.words[-1]}` on {asked.name} took "
                        f"{done.seconds:.0f} s, until {time.monotonic() - wiped:.0f} s after the loss")
        self.workload.master = self.master()
        assert not self.claims_on(victim), done
        self.assert_pods_run(claims)
        self.assert_reachable_from_outside()
        if len(self.hosts) == 2 and not is_only_master:
            self.assert_backups_need_a_second_host()
        self.add_again(victim)
        self.assert_writes(claims, backup_time)
        wait_until("no host reports an error", lambda: not any(
            each["severity"] == "error" for each in victim.status()["conditions"]), SECONDS)


@contextlib.contextmanager
def site_of(trial: Trial, count: int) -> Iterator[Site]:
    with tempfile.TemporaryDirectory(prefix="kpeer-share-", ignore_cleanup_errors=True) as share:
        yield Site(trial, share, count)


def test_two_hosts(trial: Trial) -> None:
    """The worker's claims go to the master, which ran no pods. Then that master is lost with them."""
    with site_of(trial, 2) as site:
        master, worker = site.hosts
        site.form(site.hosts)
        site.deploy(worker)
        site.lose(worker)
        site.lose(master)


def test_three_hosts(trial: Trial) -> None:
    """The master, then the worker that has replaced it, and then a worker."""
    with site_of(trial, 3) as site:
        site.form(site.hosts)
        site.deploy(site.hosts[1])
        for host in site.hosts:
            site.lose(host)


def test_three_masters(trial: Trial) -> None:
    with site_of(trial, 3) as site:
        site.master_count = 3
        site.form(site.hosts, "--masters", "3")
        await_masters(trial, site.hosts, 3)
        site.deploy(site.hosts[1])
        for host in site.hosts:
            site.lose(host)


def test_a_cluster_that_grew_from_one_host(trial: Trial) -> None:
    """All claims are on the master before the second host joins."""
    with site_of(trial, 2) as site:
        first, second = site.hosts
        site.form([first])
        site.deploy(first)
        site.lab.form(hosts=[second], seconds=FORM_SECONDS)
        site.lose(first)
        site.lose(second)
