"""Agents of a release and of this build in one cluster."""

import signal

from harness.agree import all_ready, all_seen, one_cluster
from harness.lab import Host, wait_until
from harness.operations import PROGRAM, ConfigApply, Reboot, UpgradeKpeer, install
from harness.package import PRELOAD, ids_of, misfit
from harness.released import BEFORE_ADOPTION, LATEST, install_release, released
from harness.run import Trial, seldom

from .newer import restart
from .operations import form, upgrade_to_patch, web_pods, with_packages


def upgrade_the_release(trial: Trial, typed_on: int) -> None:
    lab = trial.lab(3)
    for host in lab.hosts:
        install_release(host, LATEST)
    cluster = form(lab, systemd=False)
    source, before = lab.hosts[typed_on], (ids_of(cluster.master), web_pods(cluster))
    install(source)
    restart(source)
    all_seen(lab.hosts)
    source.kpeer("upgrade", "--kpeer", "--dry-run").expect(0, "What changes with kpeer", "backups on three hosts")
    UpgradeKpeer(cluster, source).run()
    one_cluster(lab.hosts)
    assert (ids_of(cluster.master), web_pods(cluster)) == before


def test_upgrade_kpeer_from_a_worker(trial: Trial) -> None:
    upgrade_the_release(trial, 1)


@seldom
def test_upgrade_kpeer_from_the_master(trial: Trial) -> None:
    upgrade_the_release(trial, 0)


@seldom
def test_a_failed_upgrade_goes_back_to_the_release(trial: Trial) -> None:
    lab = trial.lab(3)
    for host in lab.hosts:
        install_release(host, LATEST)
    cluster = form(lab, systemd=False)
    master, source, other = lab.hosts
    before = ids_of(master), web_pods(cluster)
    install(source, b"newer")
    restart(source)
    misfit(other)
    source.kpeer("upgrade", "--kpeer", seconds=200).expect(1, f"{other.name}: ", "the old one runs again")
    assert other.path(PROGRAM).read_bytes() == released(LATEST).read_bytes()
    all_ready(lab.hosts)
    other.remove(PRELOAD)
    UpgradeKpeer(cluster, source).run()
    assert (ids_of(master), web_pods(cluster)) == before


def operate_mixed(trial: Trial, old: int, typed_on: int) -> None:
    lab = with_packages(trial.lab(2))
    install_release(lab.hosts[old], LATEST)
    cluster, host = form(lab), lab.hosts[typed_on]
    ConfigApply(cluster, host).run()
    upgrade_to_patch(cluster, host, 3).run()
    Reboot(cluster, host).run()


@seldom
def test_mixed_commands_on_an_old_master(trial: Trial) -> None:
    operate_mixed(trial, old=0, typed_on=0)


@seldom
def test_mixed_commands_on_a_new_worker(trial: Trial) -> None:
    operate_mixed(trial, old=0, typed_on=1)


@seldom
def test_mixed_commands_on_a_new_master(trial: Trial) -> None:
    operate_mixed(trial, old=1, typed_on=0)


@seldom
def test_mixed_commands_on_an_old_worker(trial: Trial) -> None:
    operate_mixed(trial, old=1, typed_on=1)


def call_other_version(trial: Trial, old_caller: bool) -> None:
    """One worker runs another version than the master and the second worker."""
    lab = trial.lab(3)
    master, caller, other = lab.hosts
    for host in [caller] if old_caller else [master, other]:
        install_release(host, LATEST)
    lab.form("--expect", "1", "--interface", "eth1", hosts=[master])
    lab.form(hosts=[caller, other])
    all_ready(lab.hosts)
    caller.kpeer("kubeconfig").expect(0, "kind: Config")
    caller.kpeer("verify", seconds=200).expect(0)
    assert [host["problem"] for host in caller.ask("volumes").expect(0).json()["hosts"]] == [None] * 3
    caller.kpeer("masters", "1").expect(0, "there is 1 master")
    caller.kpeer("key", "rotate", seconds=100).expect(0, "key 1: all 3 hosts have it")
    caller.kpeer("backup", seconds=100).expect(0, f"backed up on {master.name}")
    wait_until("the caller has a copy", lambda: caller.status()["backup"]["made"], 60)
    master.signal_agent(signal.SIGKILL)
    wait_until("it has failed", lambda: "failed" in [each["state"] for each in caller.members()["members"]], 30)
    caller.kpeer("restore", seconds=200).expect(6, "to skip the question")  # asked once the backup has been opened
    master.kpeer("up", seconds=120).expect(0)
    all_ready(lab.hosts)
    caller.kpeer("evict", other.name, seconds=100).expect(0, "key 2: ")


@seldom
def test_calls_to_old_members(trial: Trial) -> None:
    call_other_version(trial, old_caller=False)


@seldom
def test_calls_from_an_old_member(trial: Trial) -> None:
    call_other_version(trial, old_caller=True)


def too_old(host: Host) -> dict[str, str]:
    """The next step for each member that the host reports as too old."""
    return {each["host"]: each["next"] for each in host.status()["conditions"] if each["name"] == "kpeer-too-old"}


def install_by_hand(host: Host) -> None:
    install(host)
    restart(host)


def check_no_cluster_beside(old: Host, new: list[Host]) -> None:
    """The new hosts are a majority, and would create a cluster."""
    waiting = [host.up("--expect", "3") for host in (old, *new)]
    for up in waiting[1:]:
        wait_until("it is reported", lambda: f"cannot create the cluster: {old.name} has kpeer 0.7.0" in up.text(), 60)
    assert not any(host.ran("kubeadm init") for host in (old, *new))


@seldom
def test_a_kpeer_that_is_too_old(trial: Trial) -> None:
    lab = trial.lab(3)
    for host in lab.hosts:
        install_release(host, BEFORE_ADOPTION)
    cluster = form(lab, systemd=False)
    master, first, last = lab.hosts
    before = one_cluster(lab.hosts), ids_of(master), web_pods(cluster)

    install_by_hand(first)
    wait_until("both are reported", lambda: set(too_old(first)) == {master.name, last.name}, 60)
    first.kpeer("upgrade", "--kpeer", seconds=60).expect(1, f"{master.name} has kpeer 0.7.0, which is too old")
    install_by_hand(master)
    wait_until("the last is reported", lambda: set(too_old(master)) == {last.name}, 60)
    assert f"on {last.name}" in too_old(master)[last.name]
    master.kpeer("why", seconds=90).expect(1, f"{last.name} has kpeer 0.7.0, which is too old")
    last.kpeer("kubeconfig").expect(1)
    all_seen(lab.hosts)
    assert [host.status()["phase"] for host in lab.hosts] == ["ready"] * 3

    install_by_hand(last)
    all_ready(lab.hosts)
    wait_until("none is reported", lambda: not any(too_old(host) for host in lab.hosts), 60)
    last.kpeer("verify", seconds=200).expect(0)
    assert (one_cluster(lab.hosts), ids_of(master), web_pods(cluster)) == before
    assert not any(host.ran("kubeadm reset") for host in lab.hosts)

    lab = trial.lab(3)
    old, *new = lab.hosts
    install_release(old, BEFORE_ADOPTION)
    check_no_cluster_beside(old, new)
    install_by_hand(old)
    all_ready(lab.hosts)
    one_cluster(lab.hosts)
