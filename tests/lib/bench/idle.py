"""What an idle cluster costs: kpeer's and a plain kubeadm one, over the same minutes."""

import contextlib
import json
import pathlib
import re
import statistics
import time
from collections.abc import Callable, Iterator

from harness.full import FullLab
from harness.lab import Host, kubernetes, wait_until
from kpeerlab import cgroup, state

from . import cpu_time, report
from .formation import SECONDS, reference

Counters = dict[str, float]
Sample = list[Counters]  # kpeer's and kubeadm's
Tell = Callable[[str], None]

WINDOW_S = 300  # kpeer's slowest check runs this often
SETTLE_S = 120  # until after the first backup
PODS = 100
CPU, MEMORY, WRITTEN, STARTED, REQUESTS = TOTALS = (
    "CPU, s", "memory, MB", "written to disk, MB", "processes and threads started", "API requests")


def master_of(lab: FullLab) -> Host:
    return next(host for host in lab.hosts if host.has("/etc/kubernetes/admin.conf"))


def sum_field(lab: FullLab, file: str, field: str) -> int:
    total = 0
    for pid in cgroup.processes(state.Instance(lab.name), None):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            text = pathlib.Path(f"/proc/{pid}/{file}").read_text()
            total += sum(map(int, re.findall(rf"^{field}:\s+(\d+)", text, re.M)))
    return total


def read_kernel(lab: FullLab) -> Counters:
    programs = cpu_time.by_program(lab)
    return programs | {CPU: sum(programs.values()), WRITTEN: sum_field(lab, "io", "write_bytes") / 1e6}


def ask_hosts(lab: FullLab) -> Counters:
    """This costs the hosts time, so it stays outside the window. Each host has its own process IDs."""
    metrics = master_of(lab).kubectl("get", "--raw", "/metrics").expect(0).out
    return {REQUESTS: sum(map(float, re.findall(r"^apiserver_request_total\{.*\} (\S+)$", metrics, re.M))),
            STARTED: sum(int(host.run("sh", "-c", "echo $$").expect(0).out) for host in lab.hosts)}


def take_sample(labs: list[FullLab], seconds: float = WINDOW_S) -> Sample:
    asked = [ask_hosts(lab) for lab in labs]
    before = [each | read_kernel(lab) for each, lab in zip(asked, labs)]
    time.sleep(seconds)
    after = [read_kernel(lab) for lab in labs]
    return [{row: value - first[row] for row, value in (last | ask_hosts(lab)).items()}
            | {MEMORY: sum_field(lab, "status", "RssAnon") * 1024 / 1e6}
            for lab, first, last in zip(labs, before, after)]


def add_pods(lab: FullLab) -> None:
    master, objects = master_of(lab), []
    container = {"name": "web", "image": "docker.io/kpeer/web:1", "imagePullPolicy": "Never"}
    for number in range(PODS):
        head = {"apiVersion": "v1", "metadata": {"name": f"idle-{number}", "labels": {"idle": str(number)}}}
        objects += [head | {"kind": "Pod", "spec": {"containers": [container]}},
                    head | {"kind": "Service", "spec": {"selector": {"idle": str(number)}, "ports": [{"port": 80}]}}]
    objects.sort(key=lambda each: each["kind"] == "Pod")  # starting pods slow the API down
    master.put("/tmp/idle.json", json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    master.kubectl("create", "-f", "/tmp/idle.json", seconds=SECONDS).expect(0)

    def all_run() -> bool:
        time.sleep(5)
        return master.kubectl("get", "pods", "-l", "idle").out.count(" Running ") == PODS

    wait_until(f"{PODS} pods run", all_run, SECONDS)


@contextlib.contextmanager
def both_clusters(hosts: int) -> Iterator[list[FullLab]]:
    with contextlib.ExitStack() as stack:
        labs = []
        for _ in range(2):
            labs.append(FullLab(hosts))
            stack.callback(labs[-1].down)
        labs[0].form("--expect", str(hosts), seconds=SECONDS)
        reference(labs[1], "--parallel")
        master_of(labs[1]).kubectl("delete", "daemonset/web", "service/web").expect(0)
        yield labs


def take_samples(labs: list[FullLab], count: int, tell: Tell) -> Iterator[Sample]:
    time.sleep(SETTLE_S)
    for _ in range(count):
        own, plain = sample = take_sample(labs)
        tell("; ".join(f"{row}: {own[row]:.1f} and {plain[row]:.1f}" for row in own))
        yield sample


def measure(tell: Tell) -> dict[str, list[Sample]]:
    found = {}
    with both_clusters(3) as labs:
        found["3 hosts"] = list(take_samples(labs, 3, tell))
        for lab in labs:
            add_pods(lab)
        found[f"with {PODS} pods and Services"] = list(take_samples(labs, 1, tell))
    with both_clusters(6) as labs:
        found["6 hosts"] = list(take_samples(labs, 3, tell))
    return found


def format_cell(samples: list[Sample], row: str) -> str:
    own, plain = (statistics.median(sample[way][row] for sample in samples) for way in range(2))
    return f"{own:,.0f} / {plain:,.0f} = **{own / plain:.2f}**" if row in TOTALS else f"{own:z.1f} / {plain:z.1f}"


def section(found: dict[str, list[Sample]]) -> list[str]:
    rows = {row: row for row in TOTALS}
    rows |= {row: f"CPU of {row}" for row in (*cpu_time.PROGRAMS.values(), cpu_time.OTHER)}
    return [f"## An idle cluster, Kubernetes {kubernetes.version()}", "",
            f"kpeer / plain kubeadm, summed over all hosts, during the same {WINDOW_S} s. The column with pods is one "
            "sample, and the others are medians of three. Memory is anonymous RSS. The hourly backup is not included.",
            "",
            report.line(["", *found]), report.line(["---"] * (len(found) + 1)),
            *(report.line([title, *(format_cell(each, row) for each in found.values())])
              for row, title in rows.items())]
