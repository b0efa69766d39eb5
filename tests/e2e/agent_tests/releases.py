"""Agents of a release and of this build in one cluster."""

import signal

from harness.agree import all_ready, all_seen, one_cluster
from harness.lab import wait_until
from harness.operations import ConfigApply, Reboot, UpgradeKpeer, install
from harness.package import ids_of
from harness.released import BEFORE_MOVES, LATEST, install_release
from harness.run import Trial, seldom

from .apps import claim_volume, serve, service, set_phase, volumes
from .newer import restart
from .operations import form, upgrade_to_patch, web_pods, with_packages
from .volumes import await_state


def upgrade_the_release(trial: Trial, typed_on: int) -> None:
    lab = trial.lab(3)
    for host in lab.hosts:
        install_release(host, LATEST)
    cluster = form(lab, systemd=False)
    source, before = lab.hosts[typed_on], (ids_of(cluster.master), web_pods(cluster))
    install(source)
    restart(source)
    all_seen(lab.hosts)
    UpgradeKpeer(cluster, source).run()
    one_cluster(lab.hosts)
    assert (ids_of(cluster.master), web_pods(cluster)) == before


def test_upgrade_kpeer_from_a_worker(trial: Trial) -> None:
    upgrade_the_release(trial, 1)


@seldom
def test_upgrade_kpeer_from_the_master(trial: Trial) -> None:
    upgrade_the_release(trial, 0)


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


def write_to_a_volume(master, host, spare):
    """Returns the path of the file."""
    if spare:
        _, volume = min(wait_until(f"{host.name} has volumes", lambda: volumes(master, host), 30).items())
    else:
        volume = claim_volume(master, host, "data-db-0")
    set_phase(master, volume["metadata"]["name"], "Bound")
    path = volume["spec"]["local"]["path"] + "/file"
    host.put(path, "kept")
    return path


@seldom
def test_a_released_worker_gets_a_volume_for_each_claim(trial: Trial) -> None:
    lab = trial.lab(2)
    master, old = lab.hosts
    install_release(old, BEFORE_MOVES)
    lab.form("--expect", "1", "--interface", "eth1", hosts=[master])
    lab.form(hosts=[old])
    paths = {claim_volume(master, old, f"data-{number}")["spec"]["local"]["path"] for number in range(5)}
    await_state(master, "default/data-4", "bound")
    assert len(paths) == 5 and all(old.has(path) for path in paths), paths


def mix_and_upgrade(trial, old_master):
    """The first worker runs the release, the second this build."""
    lab = trial.lab(3)
    master, old, new = lab.hosts
    outdated = [master, old] if old_master else [old]
    for host in outdated:
        install_release(host)
    lab.form("--expect", "1", "--interface", "eth1", hosts=[master])
    lab.form(hosts=[old, new])
    all_ready(lab.hosts)
    addresses = {host.address for host in lab.hosts}
    serve(master, "web", 8080)
    wait_until("the Service has all addresses", lambda: service(master, "web")[0] == addresses, 30)
    if old_master:
        wait_until("the new worker has volumes", lambda: volumes(master, new), 30)
    path = write_to_a_volume(master, old, spare=old_master)
    for host in lab.hosts:
        host.kpeer("status").expect(0)
        host.kpeer("verify").expect(0)
    for host in outdated:
        install(host)
        restart(host)
    all_ready(lab.hosts)
    assert await_state(new, "default/data-db-0", "bound")["host"] == old.name
    assert old.get(path) == "kept"
    wait_until("the spare volumes are gone", lambda: not volumes(master, new), 60)
    claim_volume(master, old, "later")
    wait_until("the Service has all addresses", lambda: service(master, "web")[0] == addresses, 30)
    new.kpeer("verify").expect(0)


@seldom
def test_an_old_master(trial):
    mix_and_upgrade(trial, old_master=True)


@seldom
def test_an_old_worker(trial):
    mix_and_upgrade(trial, old_master=False)


@seldom
def test_new_settings_wait_for_old_members(trial):
    lab = trial.lab(2)
    master, old = lab.hosts
    install_release(old)
    lab.form("--expect", "1", "--interface", "eth1", hosts=[master])
    lab.form(hosts=[old])
    master.configure("labels: {disk: ssd}\n")
    refused = master.kpeer("up", seconds=120)
    assert refused.status != 0 and f"labels: an older kpeer runs on {old.name}" in refused.text, refused
    assert "disk" not in master.kubectl("get", "node", master.name, "-o", "json").json()["metadata"]["labels"]
    install(old)
    restart(old)
    all_ready(lab.hosts)
    master.kpeer("up", seconds=120).expect(0)
    assert master.kubectl("get", "node", master.name, "-o", "json").json()["metadata"]["labels"]["disk"] == "ssd"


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
