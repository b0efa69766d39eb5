"""`kpeer volumes`: the list, and the commands that it prints."""

import json
import re

from harness.agree import master_of
from harness.lab import KEY, Host, wait_until
from harness.run import Trial, seldom
from harness.stick import Stick

from .apps import VOLUMES, claim_volume


def in_api(master):
    """{name: PersistentVolume}"""
    items = master.kubectl("get", "persistentvolumes", "-o", "json").expect(0).json()["items"]
    return {each["metadata"]["name"]: each for each in items}


def patch(master, name, change):
    master.kubectl("patch", "persistentvolume", name, "--type=merge", "-p", json.dumps(change)).expect(0)


def listed(host):
    """{claim: volume}"""
    return {each["claim"]: each for each in host.ask("volumes").json()["volumes"] if each["claim"]}


def await_state(host, claim, state):
    wait_until(f"{claim} is {state}", lambda: listed(host).get(claim, {}).get("state") == state, 30)
    return listed(host)[claim]


def provision(master: Host, host: Host, name: str) -> dict:
    claim_volume(master, host, name)
    return await_state(master, f"default/{name}", "bound")


def printed(host, verb):
    """The words of the command that `kpeer volumes` prints."""
    return re.search(rf"^  sudo kpeer (volumes {verb} .*)$", host.kpeer("volumes").expect(0).out, re.M)[1].split()


@seldom
def test_leave_can_be_repeated_after_volumes_were_abandoned(trial):
    lab = trial.lab(1)
    lab.form("--expect", "1", "--interface", "eth1")
    host = lab.hosts[0]
    provision(host, host, "db")
    host.kpeer("leave").expect(6, "default/db")
    host.kpeer("leave", "--force").expect(0)
    again = host.kpeer("leave")
    assert "default/db" not in again.text, again


def test_data_is_given_back_or_removed(trial):
    lab = trial.lab(2)
    lab.form("--expect", "2")
    master = master_of(lab.hosts)
    worker = next(host for host in lab.hosts if host is not master)
    volume = provision(master, worker, "db")
    name, path = volume["name"], volume["path"]
    assert {each["name"] for each in master.ask("volumes").json()["volumes"]} == in_api(master).keys() == {name}
    patch(master, name, {"spec": {"persistentVolumeReclaimPolicy": "Retain"}})
    patch(master, name, {"status": {"phase": "Bound"}})
    await_state(master, "default/db", "bound")
    worker.sh(f"head -c 2097152 /dev/urandom > {path}/file").expect(0)
    master.kpeer("volumes").expect(0, rf"{worker.name} +{name} +default/db +2\.0 MiB +bound")
    worker.kpeer("volumes", "remove", "--yes", name).expect(6, "bound to the claim default/db")

    patch(master, name, {"status": {"phase": "Released"}})
    await_state(master, "default/db", "released")
    give = printed(master, "give")
    master.kpeer(*give).expect(1, "this host has no volume")
    worker.kpeer(*give[:-1], "Shop/").expect(2, "invalid claim")
    worker.kpeer("volumes", "remove", "../etc").expect(2, "invalid volume name")
    worker.kpeer(*give).expect(0, "reserved for default/db")
    given = await_state(master, "default/db", "reserved")
    wait_until("the API has only the new volume",
               lambda: in_api(master).keys() & {name, given["name"]} == {given["name"]}, 30)
    ref = in_api(master)[given["name"]]["spec"]["claimRef"]
    assert (ref["namespace"], ref["name"], ref.get("uid")) == ("default", "db", None), ref
    assert worker.has(given["path"] + "/file")

    remove = printed(master, "remove")
    worker.kpeer(*remove).expect(6, "--yes")
    worker.kpeer(*remove, "--yes").expect(0)
    assert not worker.has(given["path"])
    wait_until("the API has no such volume", lambda: given["name"] not in in_api(master), 30)

    for host in lab.hosts:
        provision(master, host, host.name)
    lab.cut(master)
    down = f"{master.name} are not listed: it does not answer"
    wait_until("the master is down", lambda: down in worker.kpeer("volumes").out, 30)
    assert {each["host"] for each in worker.ask("volumes").json()["volumes"]} == {worker.name}
    worker.sh(f"mkdir {VOLUMES}/0123456789ab").expect(0)  # as a spare volume
    worker.kpeer("volumes", "remove", "--yes", "local-0123456789ab").expect(6, "holds no data")


@seldom
def test_a_new_host_with_an_old_name_has_no_old_volumes(trial):
    lab = trial.lab(2)
    lab.form("--expect", "2")
    master = master_of(lab.hosts)
    bound = provision(master, master, "db")["name"]
    patch(master, bound, {"status": {"phase": "Bound"}})
    stick = Stick(master)
    lab.fresh()
    new = next(host for host in lab.hosts if host.name == master.name)
    new.remove(KEY)
    stick.bring_back(new, 100)
    assert "The claim default/db has no data" in stick.printed, stick.printed
    assert in_api(new).keys() == {bound}
    assert "VolumeMissing" in new.kubectl("get", "events", "-o", "json").out


@seldom
def test_a_filling_disk_is_reported_on_every_host(trial: Trial) -> None:
    lab = trial.lab(2)
    for host in lab.hosts:
        host.sh(f"mkdir -p {VOLUMES} && mount -t tmpfs -o size=100m disk {VOLUMES}").expect(0)
    lab.form("--expect", "2")
    master = master_of(lab.hosts)
    worker = next(host for host in lab.hosts if host is not master)
    assert master.ask("status").json()["filling_disks"] == []
    for name, size in (("logs", 2), ("db", 80)):
        volume = provision(master, worker, name)
        worker.sh(f"head -c {size}M /dev/zero > {volume['path']}/file").expect(0)
    wait_until("the disk is reported", lambda: master.ask("status").json()["filling_disks"], 60)
    master.kpeer("status").expect(0, rf"{worker.name}: only 17% of", r"default/db\s+\(80.0\s+MiB\),\s+default/logs")
    worker.kpeer("metrics").expect(0, "kpeer_disk_filling 1\n", f'claim="default/db"}} {80 << 20}\n')
    worker.remove(volume["path"] + "/file")
    wait_until("the warning is withdrawn", lambda: not master.ask("status").json()["filling_disks"], 60)
