"""After a stuck cleanup or a full disk, kpeer still knows which copy of a volume is live, and other claims can be
backed up, moved and restored. cut_volumes.py has the power cuts at all other steps."""

import os

from harness import volumes
from harness.advice import Advice
from harness.agree import nodes_of
from harness.cluster import operation_of
from harness.lab import Done, Host, wait_until
from harness.run import Trial
from harness.volumes import VOLUMES
from harness.workload import Object
from harness.writer import Writer

from .volume_bed import MOVE, RESTORE, SECONDS, Bed, volume_bed

MIB = 1 << 20
REBINDING, BINDING = (1, 0), (1, 1)  # the positions of these steps in a move and in a restore


def cut_move(bed: Bed, writer: Writer, target: Host, victim: Host) -> Done:
    """At "rebinding the claims". Returns when the cleanup is stuck."""
    job = bed.start_held(bed.master, "volumes", "move", writer.claim, target.name)
    bed.hold_at(job, lambda plan: (plan.kind, plan.position) == (MOVE, REBINDING))
    bed.cut(victim)
    done = job.wait(SECONDS).expect(1, f"claim {writer.claim} is now on {target.name}, but the cleanup")
    assert operation_of(bed.master)["cleanup_error"], done
    return done


def states(bed: Bed, writer: Writer) -> list[tuple[str, str]]:
    report = volumes.assert_agreement(bed.master, bed.master)
    return sorted((row["state"], row["host"]) for row in report["volumes"] if row["claim"] == writer.claim)


def assert_is_protected(writer: Writer) -> None:
    """Also while no pod has the live copy mounted."""
    host = writer.host()
    writer.stop()
    wait_until("it is unmounted", lambda: writer.copy().name not in host.get("/proc/1/mountinfo"), SECONDS)
    host.kpeer("volumes", "remove", "--yes", writer.copy().name).expect(6, writer.claim)
    host.kpeer("leave", "--dry-run", seconds=SECONDS).expect(6, writer.claim)
    writer.deploy(host)
    writer.assert_whole()


def lose_host(bed: Bed, host: Host) -> None:
    bed.firmware.switch_off(host)
    wait_until("its Node is not ready", lambda: not nodes_of(bed.master)[host.name][0], SECONDS)


def test_the_target_is_cut_and_the_cleanup_is_canceled(trial: Trial) -> None:
    with volume_bed(trial) as bed:
        bed.form()
        source, target = bed.workers
        writer = bed.add_writer("shop", source)
        done = cut_move(bed, writer, target, target)
        bed.kpeer("cancel", "--force").expect(0)
        bed.firmware.switch_on(target)
        writer.await_write()
        assert writer.host() is target
        volumes.assert_agreement(bed.master, bed.master)
        assert_is_protected(writer)
        bed.settle()
        bed.assert_invariants(target, (bed.master, done))
        assert states(bed, writer) == [("bound", target.name)]


def test_the_source_is_cut_and_the_cleanup_is_canceled(trial: Trial) -> None:
    """Its stale copy blocks neither a move back nor `restore --missing`."""
    with volume_bed(trial) as bed:
        bed.form()
        source, target = bed.workers
        writer = bed.add_writer("shop", source)
        done = cut_move(bed, writer, target, source)
        bed.kpeer("cancel", "--force").expect(0)
        bed.firmware.switch_on(source)
        bed.settle()
        assert states(bed, writer) in ([("bound", target.name)], [("bound", target.name), ("released", source.name)])
        for host in (source, target):
            bed.kpeer("volumes", "move", "--yes", writer.claim, host.name).expect(0)
            assert writer.host() is host
        saved = writer.acknowledged()
        bed.back_up()
        writer.await_write()

        lose_host(bed, target)
        bed.kpeer("volumes", "restore", "--missing", "--yes").expect(0, f"may still have .*{writer.claim}")
        bed.kpeer("evict", target.name).expect(0)
        bed.hosts = bed.cluster.hosts = [bed.master, source]
        bed.kpeer("volumes", "restore", "--missing", "--yes").expect(0, "restored 1 claim")
        assert writer.host() is source and not set(saved) & set(writer.missing())
        writer.given_up |= set(writer.missing())
        bed.settle()
        bed.assert_invariants(source, (bed.master, done))
        assert states(bed, writer) == [("bound", source.name)]


def share_backup(bed: Bed) -> None:
    bed.kpeer("backup").expect(0)
    made = bed.master.status()["backup"]["made"]
    wait_until("the workers have the backup", lambda: all(
        (host.status()["backup"] or {}).get("made") == made for host in bed.workers), SECONDS)


def restore_master(bed: Bed, heir: Host) -> Done:
    """After the master was switched off."""
    wait_until("a restore is possible", lambda: heir.kpeer(
        "restore", "--dry-run", seconds=SECONDS).status == 0, 3 * SECONDS)
    done = heir.kpeer("restore", "--yes", seconds=5 * SECONDS)
    bed.master = heir
    for writer in bed.writers:
        writer.master = heir
    return done


def await_host(writer: Writer, host: Host) -> None:
    wait_until(f"{writer.claim} is on {host.name}", lambda: writer.host() is host, SECONDS)
    writer.await_write()


def test_the_master_is_lost_after_an_interrupted_move(trial: Trial) -> None:
    """Its backup has the volume on the source, which has neither deleted its copy nor seen the move's end."""
    with volume_bed(trial) as bed:
        bed.form(has_repository=False)
        source, target = bed.workers
        writer = bed.add_writer("shop", source)
        share_backup(bed)
        cut_move(bed, writer, target, source)
        bed.kpeer("cancel", "--force").expect(0)
        writer.await_write()
        bed.firmware.switch_off(bed.master)
        bed.firmware.switch_on(source)

        restore_master(bed, source).expect(0)
        await_host(writer, target)
        writer.assert_whole()
        assert states(bed, writer) == [("bound", target.name), ("released", source.name)]


def test_the_target_is_off_while_the_master_is_restored(trial: Trial) -> None:
    """One claim has moved. Another one was restored while its host was off, so that host serves its old copy."""
    with volume_bed(trial, count=4) as bed:
        bed.form()
        source, target, spare = bed.workers
        moved, forked = bed.add_writer("shop", source), bed.add_writer("blog", source)
        bed.back_up()
        share_backup(bed)
        bed.kpeer("volumes", "move", "--yes", moved.claim, target.name).expect(0)
        lose_host(bed, source)
        bed.kpeer("volumes", "restore", "--yes", forked.claim, target.name).expect(0)
        forked.given_up |= set(forked.missing())
        forked.await_write()
        bed.firmware.switch_off(target)
        bed.firmware.switch_off(bed.master)
        written_on_target = set(forked.acknowledged())
        bed.firmware.switch_on(source)

        restore_master(bed, spare).expect(0, f"{moved.claim} may have moved.* is down .*{target.name}")
        forked.await_write()
        bed.firmware.switch_on(target)
        await_host(moved, target)
        moved.assert_whole()

        def find_fault() -> Object | None:
            return next((each for each in spare.status()["conditions"] if each["name"] == "volume-outdated"), None)

        fault = wait_until("status has the fault", find_fault, SECONDS)
        assert (fault["severity"], fault["host"], forked.host()) == ("error", target.name, source), fault
        assert f"kpeer volumes restore {forked.claim} --from" in spare.kpeer("why", seconds=SECONDS).expect(1).text
        Advice(spare, bed.workers).follow_text(spare, fault["next"])
        await_host(forked, target)
        assert not written_on_target & set(forked.missing())
        assert states(bed, forked) == [("bound", target.name), ("released", source.name)]
        wait_until("the fault is over", lambda: not find_fault(), SECONDS)


def test_a_stuck_cleanup_blocks_no_other_claim(trial: Trial) -> None:
    with volume_bed(trial) as bed:
        bed.form()
        bed.master.kubectl("taint", "node", bed.master.name, "node-role.kubernetes.io/control-plane-").expect(0)
        source, target = bed.workers
        stuck, other = bed.add_writer("shop", source), bed.add_writer("blog", target)
        cut_move(bed, stuck, target, source)

        saved = other.acknowledged()
        made = bed.back_up()
        claims = bed.kpeer("backup", "--list", "-o", "json", made).expect(0).json()["claims"]
        assert {each["claim"] for each in claims} == {stuck.claim, other.claim}, claims
        bed.kpeer("volumes", "move", "--yes", other.claim, bed.master.name).expect(0)
        assert other.host() is bed.master
        other.await_write()
        other.assert_whole()
        bed.kpeer("volumes", "restore", "--yes", other.claim).expect(0)
        assert bed.accept_restore(other, saved)

        bed.firmware.switch_on(source)
        bed.settle()
        bed.assert_invariants(source)
        assert states(bed, stuck) == [("bound", target.name)]


def fill(host: Host, writer: Writer) -> int:
    """Returns the size of the file."""
    path = writer.directory() / "bulk"
    inside = f"{VOLUMES}/{path.parent.name}/bulk"
    host.sh(f"yes > {inside}").expect(1, "No space left")
    assert os.statvfs(path).f_bavail == 0
    return path.stat().st_size


def test_a_restore_after_a_claim_has_filled_its_disk(trial: Trial) -> None:
    """The disk has 400 MB, and the other worker has room."""
    with volume_bed(trial) as bed:
        small, large = bed.workers
        small.sh(f"mkdir {VOLUMES} && mount -t tmpfs -o size=400m disk {VOLUMES}").expect(0)
        bed.form()
        greedy, modest = bed.add_writer("greedy", small), bed.add_writer("modest", small)
        size = fill(small, greedy)
        volumes.assert_agreement(bed.master, small)
        for writer in bed.writers:  # so that the backup has every write, even if no data can be kept
            writer.kubectl("scale", "deployment", "writer", "--replicas=0")
            writer.kubectl("wait", "--for=delete", "pod", "--all")
        made = bed.back_up()
        bed.master.kubectl("delete", "namespace", greedy.name, modest.name, seconds=SECONDS).expect(0)
        wait_until("the PersistentVolumes are deleted", lambda: not volumes.own_volumes(bed.master), SECONDS)

        for writer in (modest, greedy):
            bed.kpeer("restore", "--to", made, "--namespace", writer.name, "--yes").expect(0)
            writer.deploy(small)
        assert greedy.host() is large and (greedy.directory() / "bulk").stat().st_size == size
        disk = os.statvfs(small.path(VOLUMES))
        assert disk.f_bavail * disk.f_frsize > 80 * MIB, "the restore has filled the disk"
        bed.settle()
        bed.assert_invariants(small)
        assert_is_protected(modest)
        bed.back_up()


def test_a_disk_fills_while_a_claim_is_restored_onto_it(trial: Trial) -> None:
    """The host cannot record whose data it has got."""
    with volume_bed(trial) as bed:
        small, large = bed.workers
        small.sh(f"mkdir {VOLUMES} && mount -t tmpfs -o size=400m disk {VOLUMES}").expect(0)
        bed.form()
        greedy, writer = bed.add_writer("greedy", small), bed.add_writer("shop", large)
        saved, made = writer.acknowledged(), bed.back_up()
        writer.await_write()
        job = bed.start_held(bed.master, "volumes", "restore", writer.claim, small.name, "--from", made)
        bed.hold_at(job, lambda plan: (plan.kind, plan.position) == (RESTORE, BINDING))
        fill(small, greedy)
        bed.release()
        done = job.wait(SECONDS)
        assert writer.host() is small and bed.accept_restore(writer, saved)

        Advice(bed.master, bed.hosts).remove_copies(volumes.assert_agreement(bed.master, small))
        writer.stop()
        small.kpeer("volumes", "remove", "--yes", writer.copy().name).expect(6, writer.claim)
        bed.back_up()
        (greedy.directory() / "bulk").unlink()
        writer.deploy(small)
        bed.settle()
        bed.assert_invariants(small, (bed.master, done))
