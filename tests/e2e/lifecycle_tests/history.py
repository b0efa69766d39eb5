"""A repository over time: an earlier release's backups, deleted claims, damage, and a rehearsed recovery."""

import json
import os
import pathlib
import re
from typing import Any

from harness import debian, storage
from harness.agree import all_ready
from harness.lab import CONFIG, Host, wait_until
from harness.released import give_newer, install_release
from harness.volumes import remove_deleted_claims

from .masters import BACK_SECONDS
from .moves import VOLUMES
from .repository import CREDENTIALS, DIRECTORY, KEEP_ONE, PACKAGES, SECONDS, back_up, create_volume, form, restore

MIB = 1 << 20


def listed(host: Host, *words: str) -> Any:
    return host.kpeer("backup", "--list", "-o", "json", *words, seconds=SECONDS).expect(0).json()


def stored(host: Host) -> list[str]:
    return [each["made"] for each in listed(host)["backups"] if each["repository"]]


def bound_volume(master: Host, host: Host) -> pathlib.Path:
    name = master.kubectl("get", "pvc", "-o", "jsonpath={.items[0].spec.volumeName}").expect(0).out
    return host.path(VOLUMES) / name.removeprefix("local-")


def delete_claim(master: Host, host: Host) -> None:
    """With the data that is kept of it."""
    volume = bound_volume(master, host)
    master.kubectl("delete", "pod,pvc", "--all", "--now", seconds=SECONDS).expect(0)
    assert remove_deleted_claims(master) and not volume.exists()


def back_up_versions(master: Host, volume: pathlib.Path, count: int) -> list[Any]:
    reports = []
    for number in range(count):
        (volume / "version").write_text(str(number))
        reports.append(back_up(master))
    return reports


def assert_the_right_data_returns(master: Host, worker: Host, claim: str, oldest: str) -> None:
    """The claim has 100 MiB under three names."""
    delete_claim(master, worker)
    worker.sh(f"mount -o remount,size=200m {VOLUMES}").expect(0)
    restore(master, "--missing").expect(0, "will be recreated", "restored 1 claim")
    worker.sh(f"mount -o remount,size=2g {VOLUMES}").expect(0)
    assert (bound_volume(master, worker) / "big").stat().st_nlink == 3
    newest = back_up(master)["made"]
    restore(master, "--all", "--dry-run").expect(0, newest)
    delete_claim(master, worker)
    back_up(master)
    restore(master, "--all").expect(0, f"volumes restore {claim} --only --from")

    create_volume(master, worker)
    master.kubectl("delete", "pod", "--all", "--now").expect(0)
    made = master.kpeer("backup", "-o", "json", seconds=SECONDS).expect(0).json()["made"]
    assert [each["bytes"] for each in listed(master, made)["claims"]] == [0]
    assert len({each["uid"] for each in listed(master, claim)["claims"]}) > 1
    for host, which in ((worker, claim), (master, "--all")):
        restore(host, which).expect(6, r"recreated.*\(0 KiB\).*\(300", f"{claim} --only --from")
    restore(worker, claim, "--from", oldest).expect(0)
    assert (bound_volume(master, worker) / "version").read_text() == "1"

    master.kpeer("backup", "/tmp/only-local", seconds=SECONDS).expect(0)
    for name in (made, made[:10]):
        plan = master.kpeer("restore", "--to", name, "--dry-run", "-o", "json", seconds=SECONDS).expect(0).json()
        assert plan["made"] in stored(master), plan


def assert_a_bare_namespace_gets_its_labels(master: Host) -> None:
    master.kubectl("create", "namespace", "blog").expect(0)
    master.kubectl("label", "namespace", "blog", "team=web").expect(0)
    made = back_up(master)["made"]
    for verb in ("delete", "create"):
        master.kubectl(verb, "namespace", "blog", seconds=SECONDS).expect(0)
    master.kpeer("restore", "--to", made, "--namespace", "blog", "--yes", seconds=SECONDS).expect(0)
    master.kubectl("get", "namespace", "blog", "--show-labels").expect(0, "team=web")


def assert_damage_is_handled(master: Host, worker: Host, claim: str, made: str) -> None:
    worker.kpeer("backup", "--check", seconds=SECONDS).expect(0, "intact")
    with open(max(master.path(DIRECTORY).glob("data/*/*"), key=os.path.getsize), "r+b") as pack:
        pack.seek(MIB)
        pack.write(b"rotten")
    worker.kpeer("backup", "--check", seconds=SECONDS).expect(1, "is damaged", "--init")
    assert "is damaged" in worker.kpeer("status").text
    worker.kpeer("metrics").expect(0, "kpeer_repository_damaged 1")
    master.kpeer("backup", seconds=SECONDS).expect(1, "is damaged")
    master.kpeer("metrics").expect(0, 'condition="repository-damaged".*severity="error"')

    failed = restore(master, "--all", "--from", made).expect(1, "such as big")
    salvaged, = {*re.findall(r"as volume (\S+)", failed.text)}
    assert (bound_volume(master, worker) / "version").read_text() == "1"
    delete_claim(master, worker)
    worker.kpeer("volumes", "give", salvaged, claim).expect(0)
    wait_until("it is reserved", lambda: re.search(f"Available +{claim}", master.kubectl("get", "pv").out), SECONDS)
    master.kubectl("apply", "-f", "/tmp/list.json").expect(0)
    master.kubectl("wait", "--for=condition=Ready", "pod", "--all", "--timeout=5m", seconds=SECONDS).expect(0)
    assert (bound_volume(master, worker) / "version").read_text() == "6"

    master.sh(f"mv {DIRECTORY} {DIRECTORY}.damaged").expect(0)
    back_up(master, "--init")
    worker.kpeer("backup", "--check", seconds=SECONDS).expect(0)
    worker.kpeer("metrics").expect(0, "kpeer_repository_damaged 0", "check_timestamp_seconds [1-9]")


def test_a_repository_of_the_last_release_over_time(trial: Any) -> None:
    lab = trial.full(2)
    for host in lab.hosts:
        install_release(host)
    lab.hosts[1].sh(f"mkdir -p {VOLUMES} && mount -t tmpfs -o size=2g disk {VOLUMES}").expect(0)
    master, worker = form(lab, more="  keep: 30\n")
    volume = create_volume(master, worker)
    reports = back_up_versions(master, volume, 7)
    before, claim = stored(master), reports[0]["claims"][0]["claim"]

    master.put(CONFIG, master.get(CONFIG).replace("  keep: 30\n", ""))
    give_newer(master)
    all_ready(lab.hosts, BACK_SECONDS)
    assert back_up(master)["checked"]
    master.kpeer("backup", "--check", seconds=SECONDS).expect(0)
    assert worker.status()["repository"]["made"] and {*before} < {*stored(master)}
    policy = master.kubectl("-n", "kube-system", "get", "cm", "kpeer-backups", "-o", "jsonpath={.data.policy}").out
    assert json.loads(policy) == {"keep": 30, "keep_daily": 7, "keep_weekly": 4, "keep_monthly": 6}
    give_newer(worker)
    all_ready(lab.hosts, BACK_SECONDS)

    (volume / "big").write_bytes(os.urandom(100 * MIB))
    for name in ("big2", "big3"):
        (volume / name).hardlink_to(volume / "big")
    full = back_up(master)["made"]
    assert_the_right_data_returns(master, worker, claim, reports[1]["made"])
    assert_damage_is_handled(master, worker, claim, full)
    assert_a_bare_namespace_gets_its_labels(master)


def test_a_rehearsal_deletes_nothing_of_the_original(trial: Any) -> None:
    lab = trial.full(2)
    with storage.sftp(lab) as (location, credentials):
        master, worker = form(lab, location, credentials, "  keep: 20\n")
        reports = back_up_versions(master, create_volume(master, worker), 4)
        before = {*stored(master)}
        first, late = lab.add(key=False), lab.add(key=False)
        for host in (first, late):
            debian.offer(host, *PACKAGES)
        first.put(CREDENTIALS, f"{credentials}\nRESTIC_PASSWORD={reports[0]['password']}\n", 0o600)
        first.configure(f"backup:\n  repository: {location}\n  credentials_file: {CREDENTIALS}\n{KEEP_ONE}")
        first.kpeer("key", "generate").expect(0)  # the lab has no separate network
        job = first.start("kpeer", "restore", "--to", reports[1]["made"], "--yes")
        wait_until("it waits for the volume's host", lambda: "claims left" in job.text() or not job.running(), SECONDS)
        assert job.running(), job.text()
        first.kpeer("backup", seconds=SECONDS).expect(1)
        lab.form("--code", re.findall(r"--code (\S+)", job.text())[0], hosts=[late], seconds=SECONDS)
        job.wait(SECONDS).expect(0, "backup --adopt")
        assert (bound_volume(first, late) / "version").read_text() == "1"

        own, copied = back_up(master), back_up(first)
        assert before < {*stored(first)} and "backup --adopt" in late.kpeer("status").text
        master.kpeer("backup", "--list", seconds=SECONDS).expect(0, rf"{copied['made']} .*\(other\)")
        restore(master, own["claims"][0]["claim"], "--dry-run", "--force").expect(0, own["made"])
        first.kpeer("backup", "--adopt", seconds=SECONDS).expect(6, "still runs")
        master.kpeer("backup", "--check", seconds=SECONDS).expect(0)
