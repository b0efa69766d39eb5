"""Backups of volumes that are too large to copy, to send in one interval, or to compare in one pause."""

import os
import pathlib
import re
import shutil
import signal
import subprocess
import time
from typing import Any

from harness.lab import Host, wait_until
from harness.workload import NAMESPACE, Object

from .moves import CLAIM, DATABASE, VOLUMES, Databases
from .power import halted
from .repository import (DIRECTORY, POSTGRES, SECONDS, Checked, acknowledged, assert_holds, back_up, create_volume,
                         form, restore)

PHOTOS = "default/data-0"
DUMPS = f"{NAMESPACE}/empty-{DATABASE}-0"
MIB = 1 << 20


def add_photos(directory: pathlib.Path, mib: int) -> None:
    for number in range(mib):
        (directory / f"{number}.jpg").write_bytes(os.urandom(MIB))


def volume_of(db: Databases, claim: str) -> pathlib.Path:
    name = db.kubectl("get", "pvc", claim.partition("/")[2], "-o", "jsonpath={.spec.volumeName}")
    return db.servers.path(VOLUMES) / name.removeprefix("local-")


def claims_of(status: Object) -> dict[str, Object]:
    return {each["claim"]: each for each in (status["repository"] or {}).get("claims", [])}


def is_uploading(host: Host) -> bool:
    return any(PHOTOS in " ".join(host.arguments(pid)) for pid in host.pids())


def test_a_long_first_upload(trial: Any) -> None:
    master, worker = form(trial.full(2), more="  interval: 1m\n")
    photos, mib = create_volume(master, worker), 1000
    master.kubectl("annotate", "pvc", "data-0", "kpeer/backup=false").expect(0)
    add_photos(photos, mib)
    with Databases(master, worker) as db:
        back_up(master)
        for link in worker.path("/sys/class/net").glob("eth*"):
            subprocess.run(["nsenter", f"--net=/proc/{worker.pid}/ns/net", "tc", "qdisc", "add", "dev", link.name,
                            "root", "tbf", "rate", "40mbit", "burst", "64kb", "latency", "20ms"], check=True)
        master.kubectl("annotate", "pvc", "data-0", "kpeer/backup-").expect(0)
        began, before = time.time(), claims_of(master.status())[CLAIM]["made_s"]
        wait_until("the upload runs", lambda: is_uploading(worker), SECONDS)
        dry_run = time.time()
        master.kpeer("poweroff", "--dry-run").expect(0, "nothing was changed")
        wait_until("the backup ends", lambda: PHOTOS in claims_of(master.status()), SECONDS)
        claims = claims_of(master.status())
        assert "upload continues" in claims[PHOTOS]["error"] and not claims[CLAIM]["error"], claims
        assert before < claims[CLAIM]["made_s"] <= dry_run, claims

        wait_until("the upload runs again", lambda: is_uploading(worker), SECONDS)
        worker.signal_agent(signal.SIGKILL, everything=True)
        wait_until("the agent is back", lambda: worker.kpeer("status").status == 0, SECONDS)
        assert claims_of({"repository": back_up(master)})[PHOTOS]["bytes"] == mib * MIB
        stored = sum(each.stat().st_size for each in master.path(DIRECTORY).glob("data/*/*")) // MIB
        assert stored < 1.3 * mib, f"{stored} MiB were sent"
        assert not (report := db.check(began)).harm(), report
        trial.note(f"{stored} MiB in the repository; {claims[PHOTOS]['error']}")


def set_pause(master: Host, pause: str) -> None:
    master.sh(f"sed -i 's/^  pause: .*/  pause: {pause}/' /etc/kpeer/kpeer.yaml").expect(0)
    master.kpeer("up", seconds=SECONDS).expect(0)


def assert_a_longer_pause_helps(db: Databases) -> int:
    """Returns the milliseconds that a busy file of 2 GiB needs."""
    set_pause(db.master, "200ms")
    big = volume_of(db, DUMPS) / "big"
    with open(big, "wb") as file:
        file.writelines([b"x" * MIB] * 2048)
    writer = db.master.start("kubectl", "--kubeconfig=/etc/kubernetes/admin.conf", "-n", NAMESPACE, "exec",
                             f"{DATABASE}-0", "--", "sh", "-c",
                             "exec 3>>/empty/big; while [ -e /empty/big ]; do echo >&3; sleep 0.1; done")
    wait_until("the file changes", lambda: big.stat().st_size % MIB, 60)
    for _ in range(2):
        claim = claims_of(db.master.kpeer("backup", "-o", "json", seconds=SECONDS).expect(0).json())[DUMPS]
        assert "raise backup.pause" in claim["warning"], claim
    assert claim["pause_ms"] == 0, claim
    set_pause(db.master, "30s")
    claim = claims_of({"repository": back_up(db.master)})[DUMPS]
    big.unlink()
    writer.wait()
    return claim["pause_ms"]


def assert_a_dump_helps(db: Checked) -> None:
    """As in the usual image, commands run as root. This one lacks the clients, so they are copied in."""
    tools = volume_of(db, CLAIM) / "tools"
    tools.mkdir()
    programs = [db.programs / POSTGRES / "bin" / name for name in ("pg_dumpall", "pg_dump")]
    needed = subprocess.check_output(["ldd", *programs], text=True,
                                     env=os.environ | {"LD_LIBRARY_PATH": next(db.programs.glob("usr/lib/*-gnu"))})
    for path in (*programs, *re.findall(r"=> (/\S+)", needed)):
        shutil.copy(path, tools)
    db.kubectl("annotate", "pvc", f"data-{DATABASE}-0", "kpeer/backup=false")
    command = "PGHOST=127.0.0.1 LD_LIBRARY_PATH=/data/tools /data/tools/pg_dumpall -f /empty/all.sql"
    db.master.kubectl("-n", NAMESPACE, "exec", f"{DATABASE}-0", "--", "sh", "-c",
                      f"echo root:x:0:0::/: >> /etc/passwd; {command}").expect(1, 'role "root" does not exist')
    db.kubectl("annotate", "pod", f"{DATABASE}-0", f"kpeer/backup-command={command} -U postgres")
    dump = claims_of({"repository": back_up(db.master)})[DUMPS]
    text = (volume_of(db, DUMPS) / "all.sql").read_bytes()
    assert b"cluster dump complete" in text and dump["bytes"] == len(text), dump


def test_busy_volumes(trial: Any) -> None:
    master, worker = form(trial.full(2), more="  pause: 5s\n")
    with Checked(master, worker) as db:
        add_photos(volume_of(db, CLAIM), 400)
        back_up(master)
        commits = acknowledged(db)
        back_up(master)
        restore(master, CLAIM).expect(0)
        assert_holds(db, {DATABASE: commits[DATABASE]})
        db.output("pg_amcheck", "--install-missing", "--heapallindexed", "--parent-check")
        trial.note(f"a busy file of 2 GiB took a pause of {assert_a_longer_pause_helps(db)} ms")


def test_a_dump_and_a_failed_backup_of_etcd(trial: Any) -> None:
    master, worker = form(trial.full(2))
    with Checked(master, worker) as db:
        assert_a_dump_helps(db)

    before = claims_of(master.status())[DUMPS]["made_s"]
    master.sh("mv /etc/kubernetes/pki/front-proxy-ca.key /root").expect(0)
    master.kpeer("backup", seconds=SECONDS).expect(1, "stored backup", "the cluster's backup failed")
    after = claims_of(master.status())[DUMPS]["made_s"]
    master.kpeer("poweroff", "--yes", seconds=SECONDS).expect(0, "the backup failed")
    wait_until("both hosts halt", lambda: len(halted(master.lab)) == 2, SECONDS)
    assert after > before
