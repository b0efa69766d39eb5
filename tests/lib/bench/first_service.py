"""The time and the CPU time from bare hosts to the first Service, when all hosts share one CPU or two."""

import itertools
from collections.abc import Callable

from harness.lab import kubernetes

from . import bare, report
from .figures import Figures

HOSTS, MBIT, CPUS = 3, 500, (1, 2)
WAYS = {bare.KPEER: bare.by_kpeer, bare.SCRIPT: bare.by_script}
ROWS = {"seconds": "until a pod reaches a Service", "cpu_seconds": "CPU time until then"}


def measure(figures: Figures, rounds: int, tell: Callable[[str], None]) -> None:
    for _, cpus, name in itertools.product(range(rounds), CPUS, WAYS):
        run = bare.run_once(WAYS[name], HOSTS, MBIT, cpus)
        for row in ROWS:
            figures.add(HOSTS, name, f"{cpus} {row}", getattr(run, row), run.load)
        tell(f"{name}, {cpus} CPUs: a Service after {run.seconds:.1f} s and {run.cpu_seconds:.1f} CPU seconds")


def table_row(figures: Figures, cpus: int, row: str) -> str:
    cells = [report.cell(figures.summary(HOSTS, name, f"{cpus} {row}"), report.seconds) for name in WAYS]
    return report.line([str(cpus), ROWS[row], *cells])


def section(figures: Figures) -> list[str]:
    titles = ["CPUs", "", *WAYS]
    return [f"## The first Service on few CPUs, Kubernetes {kubernetes.version()}", "",
            f"As in the section on bare hosts, with {HOSTS} hosts at {MBIT} Mbit/s. All hosts run on the same "
            "CPUs. With one, both methods ignore kubeadm's minimum of two.", "",
            report.line(titles), report.line(["---"] * len(titles)),
            *(table_row(figures, cpus, row) for cpus in CPUS for row in ROWS)]
