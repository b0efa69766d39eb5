"""A dead worker's claims that have no backup, its return after the eviction, and a wiped host with its old name."""

import signal

from harness import api, debian, volumes
from harness.agree import all_ready
from harness.cluster import operation_of
from harness.lab import Host, wait_until
from harness.lost_host import advised_command, follow_why
from harness.run import Trial
from harness.workload import Object
from harness.writer import Writer, writes_in
from soak.life import PACKAGES

from .volume_bed import SECONDS, Bed, volume_bed


def lost_claims(host: Host) -> Object | None:
    return next((each for each in host.status()["conditions"] if each["name"] == "lost-claims"), None)


def node_names(bed: Bed) -> set[str]:
    return {each["metadata"]["name"] for each in api.get(bed.master, "nodes")}


def back_up(bed: Bed, writer: Writer) -> list[str]:
    """Returns writes that the backup has. The writer has made another one since."""
    bed.await_idle()
    saved = writer.acknowledged()
    bed.kpeer("backup").expect(0)
    writer.await_write()
    return saved


def await_fence(host: Host) -> None:
    def runs_nothing() -> bool:
        return (host.run("systemctl", "is-enabled", "kubelet").out.strip() == "disabled"
                and not host.running("kubelet") and not host.run("crictl", "ps", "-q").expect(0).out)

    wait_until(f"{host.name} has stopped its kubelet and its pods", runs_nothing, 60)


def interrupt_eviction(bed: Bed, command: str) -> None:
    job = bed.master.start(*command.split())
    wait_until("the restore runs", lambda: "restore" in str(operation_of(bed.master)) or not job.running(), SECONDS)
    pid, = (each for each in bed.master.pids() if bed.master.arguments(each)[1:2] == ["evict"])
    bed.master.signal(pid, signal.SIGKILL)
    job.wait(SECONDS)


def assert_fault_stays(bed: Bed, asked: Host, claim: str) -> None:
    wait_until("only the claim without a backup is lost",
               lambda: (lost_claims(asked) or {}).get("cause", "").startswith("1 claim has no data"), SECONDS)
    asked.kpeer("status").expect(0, rf"{claim} \(no known backup\)")
    asked.kpeer("why", seconds=SECONDS).expect(1, claim, "delete pvc")
    asked.kpeer("verify", seconds=3 * SECONDS).expect(1, "lost-claims", claim)


def test_a_dead_worker_returns(trial: Trial) -> None:
    with volume_bed(trial) as bed:
        bed.form(has_repository=False)
        dead, other = bed.workers
        shop, cache = bed.add_writer("shop", dead), bed.add_writer("cache", dead)
        cache.kubectl("annotate", "pvc", "data", "kpeer/backup=false")
        saved = back_up(bed, shop)
        bed.firmware.switch_off(dead)
        written = set(shop.acknowledged())
        command = wait_until("why names the claim", lambda: advised_command(bed.master, dead, [shop.claim]), SECONDS)
        assert shop.host() is dead, "the claim was restored unasked"
        interrupt_eviction(bed, command)
        assert lost_claims(bed.master), "no fault is reported while the dead host's Node still exists"
        bed.master.sh(command, seconds=3 * SECONDS).expect(1, f"cannot restore {cache.claim}:")
        shop.await_write()
        assert shop.host() is other and set(saved) <= writes_in(shop.directory())
        assert_fault_stays(bed, other, cache.claim)

        bed.firmware.switch_on(dead)
        await_fence(dead)
        dead.run("systemctl", "start", "kubelet").expect(0)  # as on a host whose agent does not run
        wait_until("its kubelet registers the Node", lambda: dead.name in node_names(bed), SECONDS)
        wait_until("the master deletes that Node", lambda: dead.name not in node_names(bed), SECONDS)
        dead.run("systemctl", "restart", "kpeer").expect(0)
        await_fence(dead)

        cache.kubectl("delete", "pvc", "data")
        wait_until("the user's decision ends the fault", lambda: not lost_claims(other), 60)
        dead.kpeer("leave", "--force", seconds=SECONDS).expect(0)
        bed.lab.form(hosts=[dead], seconds=SECONDS)
        row, = wait_until("its copy is released", lambda: volumes.rows_in_state(bed.master, "released", shop.claim), 60)
        wait_until("that copy has the writes after the backup", lambda: any(
            written <= writes_in(directory) for directory in volumes.directories([dead])), 60)
        assert row["host"] == dead.name and shop.host() is other


def test_a_wiped_host_and_a_namesake(trial: Trial) -> None:
    """The worker is wiped and joins again. Then it dies, a new host takes its name, and it returns."""
    with volume_bed(trial, 2) as bed:
        bed.form(has_repository=False)
        worker, = bed.workers
        shop = bed.add_writer("shop", worker)
        saved = back_up(bed, shop)
        bed.firmware.switch_off(worker)
        bed.lab.tool("wipe", worker.name)
        bed.firmware.switch_on(worker)
        bed.lab.furnish(worker)
        debian.offer(worker, *PACKAGES)
        bed.lab.form(hosts=[worker], seconds=SECONDS)
        follow_why(bed.master, worker, [shop.claim]).expect(0, "restored 1 claim")
        shop.await_write()
        assert shop.host() is worker and set(saved) <= writes_in(shop.directory())
        shop.given_up |= set(shop.missing())
        wait_until("the fault ends", lambda: not lost_claims(bed.master), 60)

        saved = back_up(bed, shop)
        worker.run("sync", "--file-system", "/etc").expect(0)
        bed.firmware.switch_off(worker)
        written = set(shop.acknowledged())
        follow_why(bed.master, worker, [shop.claim]).expect(0, "will run ordinary pods", "restored 1 claim")
        wait_until("its Node is deleted", lambda: worker.name not in node_names(bed), SECONDS)
        with bed.firmware.lock:
            namesake = bed.lab.add()
        bed.lab.form("--name", worker.name, hosts=[namesake], seconds=SECONDS)
        bed.firmware.switch_on(worker)
        await_fence(worker)
        all_ready([bed.master, namesake], SECONDS)
        bed.kpeer("verify").expect(0)
        shop.await_write()
        assert shop.host() is bed.master and set(saved) <= writes_in(shop.directory())
        assert any(written <= writes_in(directory) for directory in volumes.directories([worker]))
