"""`kpeer backup` of 1 GB, beside plain restic."""

import contextlib
import pathlib
import random
import re
import time
from collections.abc import Callable

from harness.full import FullLab
from harness.lab import Host
from kpeerlab import state
from years_checks.moves import VOLUMES
from years_checks.repository import SECONDS, back_up, create_volume, form

from . import report
from .figures import Figures, Summary
from .load import Meter

FILES, FILE_BYTES, PAGE_BYTES, PAGES, ROUNDS = 10, 10**8, 8192, 20, 3
RESTIC = ("env", "RESTIC_PASSWORD=benchmark", "restic", "--repo", "/srv/plain")
ROWS = ("first backup", "repeated, every file changed", "repeated, nothing changed")
KPEER = ("kpeer", "backup", "-o", "json")


def resident_mib(host: Host) -> float:
    total = 0
    for pid in host.pids():
        with contextlib.suppress(OSError):
            status = pathlib.Path(f"/proc/{pid}/status").read_text()
            if re.match(r"Name:\t(restic|kpeer)", status):
                total += sum(map(int, re.findall(r"RssAnon:\s+(\d+)", status)))
    return total / 1024


def sample(figures: Figures, host: Host, row: str, program: str, *words: str) -> str:
    meter, began, peak = Meter(state.Instance(host.lab.name)), time.monotonic(), 0.0
    job = host.start(*words)
    while job.running():
        peak = max(peak, resident_mib(host))
        time.sleep(0.1)
    found = {"time": time.monotonic() - began, "memory": peak}
    done = job.wait().expect(0)
    if program == "kpeer":
        claim, = done.json()["repository"]["claims"]
        assert not claim["warning"] and claim["bytes"] == FILES * FILE_BYTES, claim
        found["pause"] = claim["pause_ms"] / 1000
    for name, value in found.items():
        figures.add(1, program, f"{row}: {name}", value, meter.load())
    return f"{row}, {program}: {found['time']:.1f} s"


def change_files(volume: pathlib.Path, row: str, chance: random.Random) -> None:
    for path in (volume / str(number) for number in range(FILES)):
        if row == ROWS[0]:
            path.write_bytes(chance.randbytes(FILE_BYTES))
        with open(path, "r+b") as file:
            for _ in range(PAGES):
                file.seek(chance.randrange(FILE_BYTES - PAGE_BYTES))
                file.write(chance.randbytes(PAGE_BYTES))


def measure(figures: Figures, tell: Callable[[str], None]) -> None:
    lab, chance = FullLab(1), random.Random(1)
    try:
        host, = form(lab, "/srv/kpeer", more="interface: eth1\n")
        volume = create_volume(host, host)
        back_up(host, "--init")
        host.run(*RESTIC, "init").expect(0)
        for row in ROWS * ROUNDS:
            if row == ROWS[2]:
                back_up(host)
            else:
                change_files(volume, row, chance)
            host.run("sync", "--file-system", VOLUMES, seconds=SECONDS).expect(0)
            tell(sample(figures, host, row, "restic", *RESTIC, "backup", f"{VOLUMES}/{volume.name}"))
            if row != ROWS[2]:
                host.sh(f"touch {VOLUMES}/{volume.name}/*").expect(0)
            tell(sample(figures, host, row, "kpeer", *KPEER))
    finally:
        lab.down()


def section(figures: Figures) -> list[str]:
    lines = ["## Backups of 1 GB", "",
             f"One full host backs up a pod's volume of {FILES} random files to a directory. `kpeer backup` includes "
             "the cluster's backup and a consistent copy; `restic backup` only reads the live files. A changed file "
             f"has {PAGES} new pages of 8 KiB. Memory is the anonymous memory of all restic and kpeer processes. The "
             "last row follows an untimed backup, because a file that was copied is read once more. The aim is at most "
             "twice restic's time.", "",
             report.line(["", "kpeer", "restic", "ratio", "pause", "kpeer's peak memory", "restic's"]),
             report.line(["---"] * 7)]
    for row in ROWS:
        own, plain, pause, *memory = (figures.summary(1, program, f"{row}: {name}") for program, name in (
            ("kpeer", "time"), ("restic", "time"), ("kpeer", "pause"), ("kpeer", "memory"), ("restic", "memory")))
        measured = isinstance(own, Summary) and isinstance(plain, Summary)
        lines.append(report.line([row, report.cell(own, report.seconds), report.cell(plain, report.seconds),
                                  f"{own.median / plain.median:.1f}" if measured else "",
                                  report.cell(pause, report.seconds),
                                  *(report.cell(each, "{:.0f} MiB".format) for each in memory)]))
    return lines
