"""Members change from Debian's containerd 1 to containerd 2, as upgrading.md describes, under the test workload."""

import time

from harness.agree import all_ready, master_of, worker_of
from harness.containerd_packages import add_beside, shape_as_docker_2
from harness.lab import Host, Skip, kubernetes, wait_until
from harness.run import Trial
from harness.workload import Workload
from install_tests.formation import CACHE, CONFIG, IMAGES, plug_in_stick

from .upgrade import CONTAINERD

SECONDS = 300
WANTED = CONFIG.replace("packages:\n", "packages:\n  runtime: containerd.io\n")
# containerd 1 ignores this table, and containerd 2 rejects its value.
ONLY_FOR_1 = '\n[plugins."io.containerd.cri.v1.images"]\nsnapshotter = "none"\n'


def await_runtime(master: Host, host: Host, major: int) -> None:
    wait_until(f"the Node {host.name} has containerd {major}", lambda: f"containerd://{major}." in master.kubectl(
        "get", "node", host.name, "-o", "wide").out, 120)


def test_members_get_containerd_2(trial: Trial) -> None:
    if kubernetes.origin() == "debian":
        raise Skip(f"Kubernetes {kubernetes.version()} does not run on containerd 2")
    lab = trial.bare(2, bind=f"{CACHE}/images:{IMAGES}", config=CONFIG)
    for host in lab.hosts:
        plug_in_stick(host)
        # The lab's wrapper knows only the path of Debian's runc.
        host.run("sed", "-i", "s,exec /usr/sbin/runc,PATH=/usr/sbin:/usr/bin exec runc,",
                 "/usr/lib/kpeer-lab/runc").expect(0)
        add_beside(host.path("/srv/debs"), shape_as_docker_2)
    lab.form("--expect", "2", seconds=SECONDS)
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    master.kubectl("taint", "node", master.name, "node-role.kubernetes.io/control-plane-")
    with Workload(master, worker, master) as workload:
        began = time.time()
        worker.configure(WANTED)
        worker.kpeer("up", seconds=SECONDS).expect(0)
        worker.run("containerd", "--version").expect(0, r" 1\.\d")

        config = worker.get(CONTAINERD)
        worker.put(CONTAINERD, config + ONLY_FOR_1)
        worker.kpeer("preflight", "--fix", seconds=SECONDS).expect(5, "rolled back: the new containerd does not work")
        worker.run("ctr", "version").expect(0, r"Server:\s+Version: +1\.")
        worker.put(CONTAINERD, config)

        for host in (worker, master):
            host.configure(WANTED)
            done = host.kpeer("preflight", "--fix", seconds=SECONDS).expect(0)
            host.kpeer("up", seconds=SECONDS).expect(0)
            await_runtime(master, host, 2)
            trial.note(f"{host.name}: replaced in {done.seconds:.0f} s")
        workload.wait_until_recovered()
        report = workload.check(began)
        trial.note(str(report))
        assert not report.harm() and not report.restarts, report
        assert worker.get(CONTAINERD) == config
        workload.remove()  # containerd 2 stops what containerd 1 started
    lab.power_cut(worker)
    all_ready(lab.hosts, SECONDS)
    master.kpeer("verify", seconds=SECONDS).expect(0)
