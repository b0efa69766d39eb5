"""The built-in repository, with default settings. dead_hosts.py restores from it after a host is lost."""

import os
import pathlib
import shutil

from harness.agree import nodes_of
from harness.lab import Host, wait_until
from harness.run import Trial
from harness.workload import Object
from harness.writer import Writer

from .dns import wait_for_local_dns
from .volume_bed import SECONDS, Bed, volume_bed

STORE = "/var/lib/kpeer-backups/repository"
MIB = 1 << 20


def back_up(bed: Bed, status: int = 0) -> Object:
    return bed.kpeer("backup", "-o", "json").expect(status).json()["repository"]


def claim_of(report: Object, writer: Writer) -> Object:
    return next(each for each in report["claims"] if each["claim"] == writer.claim)


def files_of(host: Host) -> set[pathlib.Path]:
    store = host.path(STORE)
    return {path.relative_to(store) for kind in ("data", "index", "snapshots", "keys")
            for path in (store / kind).rglob("*") if path.is_file()}


def assert_copies(bed: Bed, report: Object, *keepers: Host) -> None:
    assert sorted(report["builtin"]["hosts"]) == sorted(host.name for host in (bed.master, *keepers)), report
    assert files_of(bed.master)
    for host in keepers:
        assert files_of(host) == files_of(bed.master), host.name


def list_backups(host: Host, writer: Writer) -> list[str]:
    rows = host.kpeer("backup", "--list", writer.claim, "-o", "json", seconds=SECONDS).expect(0).json()["claims"]
    return [row["backup"] for row in rows]


def add_writer_on_master(bed: Bed, name: str) -> Writer:
    bed.master.kubectl("taint", "node", bed.master.name, "node-role.kubernetes.io/control-plane-").expect(0)
    return bed.add_writer(name, bed.master)


def assert_restores(bed: Bed, writer: Writer, saved: list[str], host: Host | None = None) -> None:
    (host or bed.master).kpeer("volumes", "restore", "--yes", writer.claim, seconds=SECONDS).expect(0)
    writer.await_write()
    assert bed.accept_restore(writer, saved)


def free_share(host: Host) -> float:
    disk = os.statvfs(host.path("/var/lib"))
    return disk.f_bavail / (disk.f_blocks - disk.f_bfree + disk.f_bavail)


def leave_free(host: Host, share: float, more: int = 0) -> None:
    """Fills the host's disk with a file that belongs to no pod."""
    host.run("rm", "-f", "/var/lib/filler").expect(0)
    disk = os.statvfs(host.path("/var/lib"))
    wanted = share * (disk.f_blocks - disk.f_bfree + disk.f_bavail) * disk.f_frsize + more
    host.run("fallocate", "-l", str(int(disk.f_bavail * disk.f_frsize - wanted)), "/var/lib/filler").expect(0)


def add_data(writer: Writer, size: int) -> None:
    with open(writer.directory() / "large", "wb") as file:
        for _ in range(size // MIB):
            file.write(os.urandom(MIB))


def check_empty_master_erases_nothing(bed: Bed, writer: Writer) -> None:
    earlier = list_backups(bed.master, writer)
    shutil.rmtree(bed.master.path(STORE))
    assert_copies(bed, back_up(bed), *bed.workers)
    assert list_backups(bed.master, writer)[1:] == earlier


def check_damage_is_repaired(bed: Bed) -> None:
    pack = bed.master.path(STORE) / next(path for path in files_of(bed.master) if path.parts[0] == "data")
    intact = pack.read_bytes()
    pack.write_bytes(bytes(16) + intact[16:])
    bed.kpeer("backup", "--check").expect(1, "damaged")
    assert not back_up(bed)["damage"]
    assert pack.read_bytes() == intact


def check_backup_needs_no_new_container(bed: Bed) -> None:
    """With CRI-O, nothing can start a container outside a pod."""
    ctr = bed.master.sh("command -v ctr").expect(0).out.strip()
    bed.master.run("mv", ctr, "/root/ctr").expect(0)
    assert_copies(bed, back_up(bed), *bed.workers)
    bed.master.run("mv", "/root/ctr", ctr).expect(0)


def check_deletions_reach_the_copies(bed: Bed, writer: Writer) -> None:
    before = files_of(bed.master)
    bed.kpeer("config", "set", "backup.keep=1", "backup.keep_daily=0").expect(0)
    assert_copies(bed, back_up(bed), *bed.workers)
    assert before - files_of(bed.master)
    assert len(list_backups(bed.workers[0], writer)) == 1


def check_a_repository_replaces_it(bed: Bed, writer: Writer) -> None:
    bed.kpeer("config", "set", "backup.repository=/mnt/usb/kpeer").expect(0)
    saved = writer.acknowledged()
    bed.kpeer("backup").expect(1, "backup.repository has no complete backup yet", "is its drive mounted")
    assert_restores(bed, writer, saved)
    assert not any(host.has(f"{STORE}/retired") for host in bed.hosts)

    bed.master.sh("mkdir -p /mnt/usb && mount -t tmpfs drive /mnt/usb").expect(0)
    bed.kpeer("backup").expect(0, "stored backup .* in /mnt/usb/kpeer")
    assert bed.master.status()["repository"]["builtin"] is None
    assert len(list_backups(bed.master, writer)) == 1
    for host in bed.hosts:
        host.run("touch", "--no-create", "-d", "8 days ago", f"{STORE}/retired").expect(0)
    wait_until("the copies are deleted", lambda: not any(host.has(STORE) for host in bed.hosts), SECONDS)


def test_every_claim_is_backed_up_with_no_set_up(trial: Trial) -> None:
    with volume_bed(trial) as bed:
        bed.form(has_repository=False)
        bed.kpeer("backup").expect(0)
        assert not any(host.has(STORE) or host.has("/usr/bin/restic") for host in bed.hosts)

        shop, notes = bed.add_writer("shop", bed.workers[0]), add_writer_on_master(bed, "notes")
        saved = notes.acknowledged()
        done = bed.kpeer("backup").expect(0, "stored backup .* in the built-in repository on")
        status = bed.workers[1].status()
        assert_copies(bed, status["repository"], *bed.workers)
        assert not status["claims_without_backup"] and "password" not in done.text, status
        assert not [each for each in status["conditions"] if "backup" in str(each)], status
        assert_restores(bed, notes, saved, bed.workers[1])

        check_empty_master_erases_nothing(bed, shop)
        check_damage_is_repaired(bed)
        check_backup_needs_no_new_container(bed)
        check_deletions_reach_the_copies(bed, shop)
        check_a_repository_replaces_it(bed, shop)


def test_a_claim_that_is_too_large_harms_nothing(trial: Trial) -> None:
    with volume_bed(trial) as bed:
        bed.form(has_repository=False)
        first, second = bed.workers
        large, small = bed.add_writer("large", first), bed.add_writer("small", second)
        own = add_writer_on_master(bed, "own")
        wait_for_local_dns(bed.master, len(bed.hosts))
        pods = bed.master.kubectl("get", "pods", "-A", "-o", "name").expect(0).out
        add_data(large, 300 * MIB)
        add_data(small, 150 * MIB)
        for host in bed.hosts:
            leave_free(host, 0.25, 600 * MIB)
        assert_copies(bed, back_up(bed), first, second)

        add_data(large, 800 * MIB)
        leave_free(first, 0.25, 100 * MIB)
        (small.directory() / "large").unlink()  # by mistake
        add_data(own, 200 * MIB)
        report = back_up(bed, 1)
        assert "do not fit" in claim_of(report, large)["error"], report
        assert all(claim_of(report, each)["made"] == report["made"] for each in (small, own)), report
        assert len(list_backups(bed.master, small)) == 2, "the backup from before the mistake is gone"
        assert_copies(bed, report, first, second)
        second.kpeer("status").expect(0, f"{large.claim}: .*do not fit")
        assert all(free_share(host) >= 0.25 for host in bed.hosts)

        leave_free(second, 0.17)
        wait_until("the copy gives way", lambda: not second.has(STORE) and free_share(second) > 0.19, SECONDS)
        assert bed.master.kubectl("get", "pods", "-A", "-o", "name").expect(0).out == pods
        assert "DiskPressure" not in bed.master.kubectl("get", "events", "-A", "--field-selector",
                                                        "reason=NodeHasDiskPressure").expect(0).out
        for writer in bed.writers:
            writer.assert_whole()


def test_copies_move_and_respect_the_console(trial: Trial) -> None:
    with volume_bed(trial, 4) as bed:
        bed.form(has_repository=False)
        excluded, *trusted = bed.workers
        private = add_writer_on_master(bed, "private")
        guest = bed.add_writer("guest", excluded)
        bed.kpeer("config", "set", f"roles.console={trusted[0].name}").expect(0)
        back_up(bed)
        saved = guest.acknowledged()
        assert_copies(bed, back_up(bed), trusted[0])
        assert not excluded.has(STORE) and not trusted[1].has(STORE)
        assert_restores(bed, guest, saved)

        bed.firmware.switch_off(trusted[0])
        wait_until("its Node is not ready", lambda: not nodes_of(bed.master)[trusted[0].name][0], SECONDS)
        stale = back_up(bed, 1)
        assert "no other host" in claim_of(stale, private)["error"], stale
        assert claim_of(stale, private)["made"] < claim_of(stale, guest)["made"] == stale["made"], stale

        bed.kpeer("config", "set", f"roles.console={trusted[0].name},{trusted[1].name}")
        assert_copies(bed, back_up(bed), trusted[1])
        bed.firmware.switch_on(trusted[0])
        bed.settle()
        trusted[1].kpeer("leave", "--yes", seconds=2 * SECONDS).expect(0)
        assert not trusted[1].has(STORE)
        wait_until("the copy is made again", lambda: files_of(trusted[0]) == files_of(bed.master), 2 * SECONDS)
