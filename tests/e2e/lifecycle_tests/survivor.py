"""Two of three hosts are lost, and the third restores the cluster by following `kpeer why`. Then they return."""

import contextlib
import pathlib
import re
import signal
import tempfile
import time
from collections.abc import Iterator

from harness import api
from harness.agree import all_ready, master_of, nodes_of
from harness.lab import Done, Host, Lab, wait_until, write_program
from harness.lost_host import lost_commits
from harness.run import Trial
from harness.workload import BUILT, DATABASES, PROGRAM, RECORDS, Workload, load_images
from soak.life import QuickWorkload

from .given_up import await_state, cluster_of, switch, write
from .masters import FORM_SECONDS, await_masters, masters_of

SECONDS = 900
CONFIG_MAPS = api.path_of("configmaps", "default")
SET_ASIDE = "test -s /var/lib/etcd/given-up-*/snap/db"


@contextlib.contextmanager
def three_hosts(trial: Trial, masters: int) -> Iterator[tuple[Lab, pathlib.Path]]:
    """Also the directory with the workload's records, which all hosts mount."""
    with tempfile.TemporaryDirectory(prefix="kpeer-share-", ignore_cleanup_errors=True) as share:
        lab = trial.full(3, disk="12G", bind=f"{share}:{RECORDS}:rw")
        lab.form("--expect", "3", "--masters", str(masters), seconds=FORM_SECONDS)
        await_masters(trial, lab.hosts, masters, SECONDS)
        all_ready(lab.hosts, SECONDS)
        yield lab, pathlib.Path(share)


def deploy(master: Host, servers: Host, survivor: Host, share: pathlib.Path) -> Workload:
    for host in master.lab.hosts:
        write_program(host.path(PROGRAM), (BUILT / "workload").read_bytes())
        load_images(host, "workload")
    workload = QuickWorkload(master, servers, survivor, share)
    workload.deploy()
    for host in master.lab.hosts:
        host.run("sync").expect(0)
    return workload


def back_up(master: Host, survivor: Host) -> float:
    """Returns a time before which every commit is in the backup."""
    began = time.time()
    done = master.kpeer("backup", "-o", "json", seconds=SECONDS).expect(0)
    digest = done.json()["digest"]
    wait_until("the survivor has a copy", lambda: survivor.sh(f"ls /var/lib/kpeer/backups/*{digest}").status == 0, 120)
    return began


def follow_why(trial: Trial, survivor: Host, lost: list[Host]) -> Done:
    for host in lost:
        await_state(survivor, host, "failed")
    advice = survivor.ask("why", seconds=SECONDS).json()["cause"]["next"]
    place, command = re.findall(r"on (a worker|node\d): sudo (kpeer restore[ \w-]*)", advice)[0]
    assert place == (survivor.name if survivor.name in masters_of(survivor) else "a worker"), advice
    survivor.kpeer("restore", "--yes").expect(6, *(host.name for host in lost), "sudo kpeer restore --force")
    done = survivor.run(*command.split(), "--yes", seconds=SECONDS).expect(0, "this host is the master now")
    trial.note(f"`{command}` took {done.seconds:.0f} s")
    return done


def assert_workload_is_back(workload: Workload, survivor: Host, saved_at: float) -> None:
    workload.master = survivor
    for name in DATABASES:
        lost = [each for each in lost_commits(workload, name) if each.ended < saved_at]
        assert not lost, f"{name} has lost {len(lost)} commits from before the backup"
        assert any(each.result == "ok" and each.ended < saved_at for each in workload.requests(name))


def assert_one_cluster(lab: Lab, masters: list[Host]) -> None:
    names = {host.name for host in masters}
    wait_until(f"all hosts have the masters {names}",
               lambda: all(masters_of(host) == names for host in lab.hosts), SECONDS)
    for host in set(lab.hosts) - set(masters):
        wait_until(f"{host.name} runs no etcd", lambda host=host: not host.pods("etcd"), SECONDS)
    assert len({wait_until("etcd has a quorum", lambda host=host: cluster_of(host), SECONDS) for host in masters}) == 1
    all_ready(lab.hosts, SECONDS)
    wait_until("all Nodes are Ready", lambda: sum(
        ready for ready, _ in (nodes_of(masters[0], may_be_away=True) or {}).values()) == 3, SECONDS)


def test_the_last_worker_restores_the_cluster(trial: Trial) -> None:
    with three_hosts(trial, 1) as (lab, share):
        master = master_of(lab.hosts)
        servers, survivor = (host for host in lab.hosts if host is not master)
        workload = deploy(master, servers, survivor, share)
        write(master, "saved")
        saved_at = back_up(master, survivor)
        switch(lab, "stop", master, servers)
        follow_why(trial, survivor, [master, servers])
        assert_workload_is_back(workload, survivor, saved_at)
        write(survivor, "restored")

        switch(lab, "start", master, servers)
        assert_one_cluster(lab, [survivor])
        master.sh(SET_ASIDE).expect(0)
        survivor.kubectl("get", "configmap", "saved", "restored").expect(0)


def write_last(writer: Host, other: Host, name: str) -> None:
    """The third member has to log this write, and no later one makes it store the commit."""
    etcd = writer.pods("etcd")
    for pid in other.pods("etcd"):
        other.signal(pid, signal.SIGSTOP)
    write(writer, "with-two-members")
    api.request(writer, CONFIG_MAPS, "POST", {"metadata": {"name": name}})
    for pid in etcd:
        writer.signal(pid, signal.SIGSTOP)


def test_the_last_master_restores_the_cluster(trial: Trial) -> None:
    """The survivor has created the cluster, so its Node is tainted."""
    with three_hosts(trial, 3) as (lab, share):
        survivor = master_of(lab.hosts)
        servers, other = (host for host in lab.hosts if host is not survivor)
        workload = deploy(survivor, servers, survivor, share)
        saved_at = back_up(survivor, survivor)
        write_last(other, servers, "last")
        switch(lab, "stop", servers, other)
        follow_why(trial, survivor, [servers, other]).expect(0, "no backup is needed")
        survivor.kubectl("get", "configmap", "last").expect(0)
        assert_workload_is_back(workload, survivor, saved_at)
        write(survivor, "restored")

        switch(lab, "start", servers, other)
        wait_until("both set their data aside",
                   lambda: all(host.sh(SET_ASIDE).status == 0 for host in (servers, other)), SECONDS)
        assert_one_cluster(lab, lab.hosts)
        other.kubectl("get", "configmap", "last", "restored").expect(0)


def test_a_majority_that_has_kept_running_wins(trial: Trial) -> None:
    with three_hosts(trial, 3) as (lab, _):
        cut_off = master_of(lab.hosts)
        majority = [host for host in lab.hosts if host is not cut_off]
        original = cluster_of(cut_off)
        lab.cut(cut_off)
        follow_why(trial, cut_off, majority)
        write(cut_off, "minority")
        write(majority[0], "majority")
        etcd = [host.pods("etcd") for host in majority]

        lab.heal()
        wait_until("it is in the original etcd again", lambda: cluster_of(cut_off) == original, SECONDS)
        assert_one_cluster(lab, lab.hosts)
        assert etcd == [host.pods("etcd") for host in majority], "the majority's etcd was restarted"
        cut_off.kubectl("get", "configmap", "majority").expect(0)
        cut_off.kubectl("get", "configmap", "minority").expect(1, "not found")
        cut_off.kpeer("verify", seconds=SECONDS).expect(0)
