"""Each fault strikes while a command runs, and is over when its function returns."""

import contextlib
import os
import signal
import time
from collections.abc import Iterator

from harness import volumes
from harness.advice import Advice
from harness.agree import nodes_of
from harness.cluster import operation_of
from harness.lab import Host, Job, wait_until

from .life import SECONDS, Life, application_of

FULL_SECONDS = 45  # longer than a cleanup waits for a host


def hang_up(life: Life, job: Job, victim: Host) -> None:
    job.process.send_signal(signal.SIGHUP)


def kill_agent(life: Life, job: Job, victim: Host) -> None:
    with contextlib.suppress(FileNotFoundError):  # it is rebooting
        victim.signal_agent(signal.SIGKILL, everything=True)


def partition(life: Life, job: Job, victim: Host) -> None:
    life.concerned |= {"stateless", "pair"}  # the failover may replace these
    with life.firmware.lock:
        life.lab.cut(victim)
        time.sleep(life.chance.uniform(3, 20))
        life.lab.heal()


@contextlib.contextmanager
def full_disk(host: Host) -> Iterator[None]:
    assert os.path.ismount(host.disk), "that would fill this machine's disk"
    with open(host.disk / "filler", "wb") as file:
        os.unlink(file.name)
        with contextlib.suppress(OSError):
            os.posix_fallocate(file.fileno(), 0, 1 << 36)
        yield


def fill_disk(life: Life, job: Job, victim: Host) -> None:
    life.concerned.add(victim.name)
    with life.firmware.lock, full_disk(victim):
        time.sleep(life.chance.uniform(3, 10))


def cut_power(life: Life, job: Job, victim: Host) -> None:
    life.concerned.add(victim.name)
    life.firmware.switch_off(victim)
    life.firmware.switch_on(victim)


def wipe(life: Life, job: Job, victim: Host) -> None:
    """A host that cannot be replaced only loses power."""
    if victim in life.masters() or not life.is_backed_up():
        cut_power(life, job, victim)
        return
    life.wipe(victim)
    life.replace(victim)


def follow_removals(life: Life, asked: Host) -> None:
    """While the fault lasts."""
    advice = Advice(life.masters()[0], life.hosts, life.reserved.keys())
    advice.remove_copies(volumes.assert_agreement(advice.master, asked))
    life.remarks += advice.typed


def pick_worker(life: Life, job: Job) -> Host | None:
    """Preferably one that the command has named, or else one with a volume."""
    text = " ".join([*job.words, job.text()])
    named = [host for host in life.workers() if host.name in text]
    used = [host for host in life.workers() if host.name in {claim.host for claim in life.claims.values()}]
    return life.chance.choice(named or used or life.workers() or [None])


def cancel_by_force(life: Life, job: Job, victim: Host) -> None:
    """Half of the time, a worker has lost power just before."""
    worker = pick_worker(life, job) if life.chance.random() < 0.5 else None
    if worker:
        life.concerned.add(worker.name)
        life.firmware.switch_off(worker)
    asked = life.pick(worker)
    life.remarks.append(asked.kpeer("cancel", "--force", seconds=SECONDS).expect(0).out.splitlines()[-1])
    follow_removals(life, asked)
    if worker:
        life.firmware.switch_on(worker)


def fill_volume_disk(life: Life, job: Job, victim: Host) -> None:
    """Of a worker, until the command has ended. That disk also has the rest of the host's files."""
    worker = pick_worker(life, job)
    if not worker:
        fill_disk(life, job, victim)
        return
    life.concerned.add(worker.name)
    life.remarks.append(f"the disk of {worker.name} is full")
    with life.firmware.lock, full_disk(worker):
        end = time.monotonic() + FULL_SECONDS
        wait_until("the command ends", lambda: not job.running() or time.monotonic() > end, SECONDS)
        follow_removals(life, life.masters()[0])


def restore_elsewhere(life: Life, away: Host) -> None:
    """Some of the host's claims, except those that the action is about."""
    saved = {name for backup in life.backups.values() for name in backup.claims}
    for name, copy in sorted(volumes.live_copies(life.masters()[0]).items()):
        is_eligible = copy.host == away.name and name in saved and application_of(name) not in life.concerned
        if is_eligible and life.chance.random() < 0.7:
            life.restore_last_backup(life.pick_reader(away), name)
            life.remarks.append(f"{name} is restored elsewhere")


def return_later(life: Life, job: Job, victim: Host) -> None:
    """A worker is off until Kubernetes has given up on it. The user cancels an operation that waits for it."""
    away, master = pick_worker(life, job), life.masters()[0]
    if not away:
        cut_power(life, job, victim)
        return
    life.concerned |= {away.name, "stateless", "pair"}
    life.remarks.append(f"{away.name} is away")
    life.firmware.switch_off(away)
    wait_until("its Node is not ready", lambda: not nodes_of(master)[away.name][0], SECONDS)
    if operation_of(master):
        master.kpeer("cancel", seconds=SECONDS)
    wait_until("the command ends", lambda: not job.running(), SECONDS)
    if len(life.workers()) > 1:
        restore_elsewhere(life, away)
    follow_removals(life, master)
    life.firmware.switch_on(away)


FAULTS = {"hang-up": hang_up, "kill": kill_agent, "partition": partition, "full-disk": fill_disk,
          "power-cut": cut_power, "wipe": wipe, "cancel-force": cancel_by_force, "full-volumes": fill_volume_disk,
          "returning-host": return_later}
