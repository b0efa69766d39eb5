"""A host is lost for good, and a user follows `kpeer why`, with default settings."""

import contextlib
import random
import time
from collections.abc import Callable, Iterator

from harness import api
from harness.agree import master_of, worker_of
from harness.asker import Asker
from harness.cluster import operation_of
from harness.full import FullLab
from harness.lab import Host, kubernetes, wait_until
from harness.lost_host import advised_command
from harness.probe import CONFIG_MAPS
from kpeerlab import state
from lifecycle_tests.failover import application
from lifecycle_tests.floating import apply
from lifecycle_tests.moves import VOLUMES
from lifecycle_tests.volumes import claims_and_pod

from . import report
from .backups import FILE_BYTES, FILES, RESTIC
from .figures import Figures
from .formation import HOSTS, SECONDS
from .load import Meter

ROUNDS = 3
ADVISED, STORED, RESPONDS, PLAIN = ROWS = (
    "the master is lost: until `why` names the command",
    "the master is lost: until the API stores an object",
    "a worker with 1 GB is lost: from the command until its application responds",
    "`restic restore` of that data on the other worker")


@contextlib.contextmanager
def open_cluster() -> Iterator[FullLab]:
    lab = FullLab(HOSTS, disk="20G")
    try:
        lab.form("--expect", str(HOSTS), seconds=SECONDS)
        yield lab
    finally:
        lab.down()


def back_up(master: Host) -> None:
    wait_until("no operation runs", lambda: not operation_of(master), SECONDS)
    master.kpeer("backup", seconds=SECONDS).expect(0)
    wait_until("both workers have the backup", lambda: master.status()["backup"]["copies"] == HOSTS - 1, SECONDS)


def await_advice(user: Host, lost: Host, *claims: str) -> str:
    return wait_until("why advises a command", lambda: advised_command(user, lost, claims), SECONDS) + " --yes"


def can_write(host: Host) -> bool:
    with contextlib.suppress(AssertionError, OSError):
        return bool(api.request(host, CONFIG_MAPS, "POST", {"metadata": {"generateName": "note-"}}))
    return False


def lose_master(lab: FullLab) -> dict[str, float]:
    master, user = master_of(lab.hosts), worker_of(lab.hosts)
    back_up(master)
    began = time.monotonic()
    lab.tool("stop", master.name)
    job = user.start("sh", "-c", await_advice(user, master))
    wait_until("the API stores an object", lambda: can_write(user) or not job.running(), SECONDS)
    stored = time.monotonic()
    job.wait(SECONDS).expect(0)
    return {ADVISED: job.began - began, STORED: stored - began}


def deploy(master: Host, worker: Host) -> Asker:
    claim, pod = claims_and_pod("data", 1, size="2Gi")
    mounts = {"volumeMounts": pod["spec"]["containers"][0]["volumeMounts"]}
    apply(master, claim, *application("app", worker, spec={"strategy": {"type": "Recreate"}},
                                      pod={"volumes": pod["spec"]["volumes"]}, container=mounts))
    asker = Asker(master, "http://" + master.kubectl("get", "service", "app", "-o", "jsonpath={.spec.clusterIP}").out)
    wait_until("the application responds", lambda: asker.quiet_for() < 1, SECONDS)
    return asker


def time_plain_restore(host: Host, files: list[bytes]) -> float:
    """Like kpeer's, its data is on the disk when it ends."""
    host.path("/srv/data").mkdir()
    for number, data in enumerate(files):
        host.path(f"/srv/data/{number}").write_bytes(data)
    restic = " ".join(RESTIC)
    host.sh(f"{restic} init && {restic} backup /srv/data && rm -r /srv/data && sync -f /srv", seconds=SECONDS).expect(0)
    return host.sh(f"{restic} restore latest --target / && sync -f /srv", seconds=SECONDS).expect(0).seconds


def lose_worker(lab: FullLab) -> dict[str, float]:
    master = master_of(lab.hosts)
    lost, other = (host for host in lab.hosts if host is not master)
    asker = deploy(master, lost)
    chance = random.Random(1)
    files = [chance.randbytes(FILE_BYTES) for _ in range(FILES)]
    volume, = lost.path(VOLUMES).glob("?" * 12)
    for number, data in enumerate(files):
        (volume / str(number)).write_bytes(data)
    back_up(master)
    lab.tool("stop", lost.name)
    job = master.start("sh", "-c", await_advice(master, lost, "default/data-0"))
    job.wait(SECONDS).expect(0)
    responds = wait_until("the application responds",
                          lambda: [at for at in asker.answers()[0] if at > job.began], SECONDS)[0]
    restored, = (path for host in (master, other) for path in host.path(VOLUMES).glob("?" * 12))
    assert all((restored / str(number)).read_bytes() == data for number, data in enumerate(files)), "data was lost"
    return {RESPONDS: responds - job.began, PLAIN: time_plain_restore(other, files)}


def measure(figures: Figures, tell: Callable[[str], None]) -> None:
    for lose in (lose_master, lose_worker) * ROUNDS:
        with open_cluster() as lab:
            meter = Meter(state.Instance(lab.name))
            for row, seconds in lose(lab).items():
                figures.add(HOSTS, "kpeer", row, seconds, meter.load())
                tell(f"{row}: {seconds:.1f} s")


def section(figures: Figures) -> list[str]:
    return [f"## Lost hosts, Kubernetes {kubernetes.version()}", "",
            "Three full hosts with default settings. After a backup, one host permanently loses power. Another "
            "repeats `kpeer why` until it names a command, and runs that. The master's times count from the power cut. "
            f"The worker's volume has {FILES} random files.", "",
            report.line(["", "time"]), report.line(["---"] * 2),
            *(report.line([row, report.cell(figures.summary(HOSTS, "kpeer", row), report.seconds)]) for row in ROWS)]
