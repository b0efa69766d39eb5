"""The CPU time of a backup of many small claims."""

import contextlib
import json
import pathlib
import time
from collections.abc import Callable, Iterator

from harness.cluster import operation_of
from harness.full import FullLab
from harness.lab import Host, kubernetes, wait_until, write_program
from kpeerlab import state
from lifecycle_tests.moves import VOLUMES
from lifecycle_tests.volumes import claims_and_pod

from . import cpu_time, report
from .figures import Figures
from .formation import SECONDS
from .load import Meter

HOSTS, CLAIMS, PER_POD, ROUNDS = 3, 150, 10, 3
QUIET_S = 11  # After that, a file no longer counts as being written.
BUILTIN, DIRECTORY, OTHER = COLUMNS = "built-in repository", "directory", "other program, directory"
UNCHANGED, CHANGED = "no claim has changed", "each claim has a changed file"
OWN_PROGRAMS = (cpu_time.PROGRAMS["kpeer"], cpu_time.OTHER)


class Site:
    """All claims are on one worker."""

    def __init__(self, lab: FullLab) -> None:
        self.lab, self.count = lab, 0
        self.master, self.worker, *_ = sorted(lab.hosts, key=lambda host: not host.has("/etc/kubernetes/admin.conf"))

    def grow(self, count: int) -> None:
        """To this number of claims, each with one small file."""
        items = [item for first in range(self.count, count, PER_POD)
                 for item in claims_and_pod(f"app-{first}", min(PER_POD, count - first), self.worker)]
        self.master.put("/tmp/list.json", json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        self.master.kubectl("create", "--validate=false", "-f", "/tmp/list.json", seconds=SECONDS).expect(0)
        self.master.kubectl("wait", "pods", "--all", "--for=condition=Ready", f"--timeout={SECONDS}s",
                            seconds=SECONDS).expect(0)
        self.count = count
        self.change_files()

    def change_files(self) -> None:
        for volume in self.worker.path(VOLUMES).glob("?" * 12):
            (volume / "file").write_text(f"{volume.name} {time.time()}\n")
        time.sleep(QUIET_S)

    def back_up(self, *flags: str) -> None:
        wait_until("no operation runs", lambda: not operation_of(self.master), SECONDS)
        self.master.kpeer("backup", *flags, seconds=SECONDS).expect(0)

    def use_directory(self) -> None:
        self.master.kpeer("config", "set", "backup.repository=/srv/repository", seconds=SECONDS).expect(0)
        self.back_up("--init")


def replace_program(host: Host, program: pathlib.Path) -> None:
    host.remove("/usr/bin/kpeer")
    write_program(host.path("/usr/bin/kpeer"), program.read_bytes())


@contextlib.contextmanager
def open_site(program: pathlib.Path | None = None) -> Iterator[Site]:
    lab = FullLab(HOSTS, disk="12G")
    try:
        for host in lab.hosts if program else ():
            replace_program(host, program)
        lab.form("--expect", str(HOSTS), seconds=SECONDS)
        yield Site(lab)
    finally:
        lab.down()


def take_sample(figures: Figures, site: Site, column: str, row: str) -> str:
    wait_until("no operation runs", lambda: not operation_of(site.master), SECONDS)
    meter, before, began = Meter(state.Instance(site.lab.name)), cpu_time.by_program(site.lab), time.monotonic()
    site.master.kpeer("backup", seconds=SECONDS).expect(0)
    seconds, after = time.monotonic() - began, cpu_time.by_program(site.lab)
    cpu_seconds = sum(after[name] - before[name] for name in OWN_PROGRAMS)
    figures.add(HOSTS, column, f"{row}: CPU", cpu_seconds, meter.load())
    figures.add(HOSTS, column, f"{row}: time", seconds, meter.load())
    return f"{column}, {row}: {cpu_seconds:.1f} CPU seconds in {seconds:.1f} s"


def take_samples(figures: Figures, site: Site, column: str, tell: Callable[[str], None]) -> None:
    for _ in range(ROUNDS):
        site.change_files()
        tell(take_sample(figures, site, column, CHANGED))
        tell(take_sample(figures, site, column, UNCHANGED))


def measure(figures: Figures, tell: Callable[[str], None], other: pathlib.Path | None) -> None:
    with open_site() as site:
        site.grow(CLAIMS)
        site.back_up()
        take_samples(figures, site, BUILTIN, tell)
        site.use_directory()
        take_samples(figures, site, DIRECTORY, tell)
    if other:
        with open_site(other) as site:
            site.grow(CLAIMS)
            site.use_directory()
            take_samples(figures, site, OTHER, tell)


def section(figures: Figures) -> list[str]:
    rows = [f"{row}: {what}" for row in (UNCHANGED, CHANGED) for what in ("CPU", "time")]
    return [f"## Backups of {CLAIMS} claims, Kubernetes {kubernetes.version()}", "",
            f"Three full hosts. One worker has all claims, {PER_POD} in each pod, with one small file each. The CPU "
            "time is that of kpeer and the programs that it runs, on all hosts, during `kpeer backup`.", "",
            report.line(["", *COLUMNS]), report.line(["---"] * (len(COLUMNS) + 1)),
            *(report.line([row, *(report.cell(figures.summary(HOSTS, column, row), report.seconds)
                                  for column in COLUMNS)]) for row in rows)]
