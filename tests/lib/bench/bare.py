"""From bare hosts to a cluster, behind one slow line: kpeer, the line's limit, and a kubeadm script."""

import dataclasses
import itertools
import pathlib
import time
from collections.abc import Callable

from cluster_tests.readme import INSTALL_KUBEADM, config_for
from harness import internet
from harness.bare import BareLab
from harness.document import CODE
from harness.lab import TESTS, Host, kubernetes, wait_until
from kpeerlab import cgroup, state

from . import formation, report
from .figures import Figures, Load, Summary
from .load import Meter

HOSTS, MBITS, SECONDS = (1, 3), (10, 50, 500), 1800
POLL_SECONDS = 0.5
ROWS = ("formed_seconds", "seconds", "carried_bytes", "cpu_seconds", "worker_bytes")
KPEER, SCRIPT = "kpeer", "kubeadm script"
AIM = 1.3  # times the limit, for three hosts at 50 Mbit/s
# After "Container Runtimes" in Kubernetes' documentation. A worker pulls only what it needs to be Ready.
PREPARE = """apt-get install -y containerd
sysctl -w net.ipv4.ip_forward=1
images=$(kubeadm config images list --kubernetes-version {version})
containerd config default | sed "s|registry.k8s.io/pause:[0-9.]*|$(echo "$images" | grep /pause:)|" \\
    > /etc/containerd/config.toml
sed -i 's|/usr/lib/cni|/opt/cni/bin|' /etc/containerd/config.toml  # Debian 13's default
systemctl restart containerd
for image in $(echo "$images" | grep -E '{wanted}') {flannel}; do echo "$image"; done |
    xargs -n 1 -P 2 ctr -n k8s.io images pull > /dev/null"""


@dataclasses.dataclass(frozen=True)
class Run:
    formed_seconds: float  # until `kpeer up` has exited, or the script's Nodes are Ready
    seconds: float  # until a pod reaches a Service by name
    carried_bytes: int
    cpu_seconds: float
    worker_bytes: int
    load: Load


def by_kpeer(lab: BareLab) -> None:
    """The README's commands. The other hosts start as soon as the code is shown."""
    first, *others = lab.hosts
    jobs = [first.up("--timeout", f"{SECONDS}s", *(["--invite"] if others else ["--expect", "1"]))]
    if others:
        code = wait_until("the invitation code", lambda: CODE.search(jobs[0].text()), 60)[1]
        jobs += [host.up("--timeout", f"{SECONDS}s", "--code", code, "--seed", first.address) for host in others]
    for job in jobs:
        job.wait(SECONDS).expect(0)


def install_by_hand(lab: BareLab) -> None:
    """All hosts install and pull at once."""
    version, manifest = kubernetes.version(), pathlib.Path(TESTS / "lab/full/kube-flannel.yml").read_text()
    flannel = " ".join({line.split()[1] for line in manifest.splitlines() if line.split()[:1] == ["image:"]})
    install = INSTALL_KUBEADM.format(minor=kubernetes.minor(version))
    jobs = [host.start("sh", "-c", install + "\n" + PREPARE.format(
                version=version, flannel=flannel, wanted="." if host is lab.hosts[0] else "/(pause|kube-proxy):"))
            for host in lab.hosts]
    for job in jobs:
        job.wait(SECONDS).expect(0)


def by_script(lab: BareLab) -> None:
    install_by_hand(lab)
    formation.reference(lab, "--parallel", "--no-app")


def reach_service(lab: BareLab) -> Host:
    """Deploys the test pods, and returns the worker on which one has reached their Service. One host is its own."""
    master = next(host for host in lab.hosts if host.has("/etc/kubernetes/admin.conf"))
    worker = next((host for host in lab.hosts if host is not master), master)
    if worker is master:
        master.kubectl("taint", "node", master.name, "node-role.kubernetes.io/control-plane-")
    master.put("/tmp/web.yml", (TESTS / "lab/full/web.yml").read_text().replace("Never", "IfNotPresent"))
    master.kubectl("apply", "-f", "/tmp/web.yml").expect(0)

    def is_reached() -> bool:
        time.sleep(POLL_SECONDS)
        pods = master.kubectl("get", "pods", "-l", "app=web", "-o", "name", "--field-selector",
                              f"spec.nodeName={worker.name},status.phase=Running").out.split()
        return bool(pods) and not master.kubectl("exec", pods[0], "--", "curl", "-sSf", "-m", "1", "http://web/").status

    wait_until("a pod reaches the Service by name", is_reached, SECONDS)
    return worker


def measure_disk(host: Host) -> int:
    """A layer that both containerd and kpeer keep is one file, and counts once."""
    return int(host.sh("du -scB1 /var/lib/containerd /var/lib/kpeer 2>/dev/null | tail -1").out.split()[0])


def run_once(way: Callable[[BareLab], None], hosts: int, mbit: int, cpus: int = 2) -> Run:
    """All hosts share the same `cpus` of the machine."""
    config = config_for(kubernetes.version())
    if cpus == 1:
        config = f"{config or ''}ignore_preflight: [cpu]\n"
    lab = BareLab(hosts, keys=False, config=config, cpus=str(cpus))
    try:
        internet.connect(lab)
        lab.mirrors.throttle(mbit)
        instance = state.Instance(lab.name)
        meter, sent, used, began = Meter(instance), lab.mirrors.sent(), cgroup.cpu_seconds(instance), time.monotonic()
        way(lab)
        formed_seconds = time.monotonic() - began
        worker = reach_service(lab)
        seconds, load = time.monotonic() - began, meter.load()
        return Run(formed_seconds, seconds, lab.mirrors.sent() - sent, cgroup.cpu_seconds(instance) - used,
                   measure_disk(worker), load)
    finally:
        lab.down()


def add(figures: Figures, name: str, hosts: int, mbit: int, run: Run) -> None:
    for row in ROWS:
        figures.add(hosts, name, f"{mbit} {row}", getattr(run, row), run.load)


def measure(figures: Figures, rounds: int, tell: Callable[[str], None]) -> None:
    ways = {KPEER: by_kpeer, SCRIPT: by_script}
    for _, hosts, mbit, name in itertools.product(range(rounds), HOSTS, MBITS, ways):
        run = run_once(ways[name], hosts, mbit)
        add(figures, name, hosts, mbit, run)
        tell(f"{name}, {hosts} bare hosts at {mbit} Mbit/s: formed after {run.formed_seconds:.0f} s, a Service after "
             f"{run.seconds:.0f} s, {run.carried_bytes / 1e6:.0f} MB, {run.cpu_seconds:.0f} CPU seconds")


def describe_limit(figures: Figures, hosts: int, mbit: int) -> list[str]:
    formed, carried = (figures.summary(hosts, KPEER, f"{mbit} {row}") for row in ("formed_seconds", "carried_bytes"))
    if not isinstance(formed, Summary) or not isinstance(carried, Summary):
        return ["–", "–"]
    seconds = carried.median * 8 / (mbit * 1e6)
    ratio = f"{formed.median / seconds:.2f}×"
    if (hosts, mbit) == (3, 50):
        ratio += f" (aim: ≤ {AIM}×: {'met' if formed.median <= AIM * seconds else '**missed**'})"
    return [report.seconds(seconds), ratio]


def table_row(figures: Figures, hosts: int, mbit: int) -> str:
    def both(row: str) -> list:
        return [figures.summary(hosts, name, f"{mbit} {row}") for name in (KPEER, SCRIPT)]

    def pair(row: str, unit: float) -> str:
        return " / ".join(f"{each.median / unit:.0f}" if isinstance(each, Summary) else "–" for each in both(row))

    times = [report.cell(each, report.seconds) for each in both("seconds")]
    return report.line([str(hosts), str(mbit), *times, pair("formed_seconds", 1), *describe_limit(figures, hosts, mbit),
                        pair("carried_bytes", 1e6), pair("cpu_seconds", 1), pair("worker_bytes", 1e6)])


def section(figures: Figures) -> list[str]:
    """Lines of Markdown."""
    titles = ["hosts", "Mbit/s", KPEER, SCRIPT, "formed, s", "limit", "formed / limit", "downloaded, MB", "CPU, s",
              "a worker's disk, MB"]
    return [f"## From bare hosts to a cluster, Kubernetes {kubernetes.version()}", "",
            "Bare Debian hosts share one line to stand-ins for the public repositories and registries. The images' "
            "large layers are not compressed. kpeer starts with `kpeer up --invite` (one host: `--expect 1`). The "
            "script installs and pulls on all hosts at once, and forms the cluster as the parallel script above. Both "
            "then deploy test pods, and their time ends when a pod on a worker reaches a Service by name.",
            "",
            "Pairs are kpeer / script. A cluster is *formed* when the last `kpeer up` has exited, with its "
            "verification, or when the script's Nodes are Ready. The limit is the time that the line needs for kpeer's "
            "bytes, with headers. A worker's disk is the data of containerd and kpeer at the end, before it gets the "
            "control plane's images.",
            "",
            report.line(titles), report.line(["---"] * len(titles)),
            *(table_row(figures, hosts, mbit) for hosts in HOSTS for mbit in MBITS)]
