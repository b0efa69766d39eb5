"""A busy volume's backup and restore on a Debian 13 worker with cgroup v2 and a real kubelet. The master is a lab host,
because an emulated control plane leaves little CPU time for anything else."""

from harness import debian
from harness.lab import KEY, Host, Lab, wait_until
from harness.machines import Machine
from harness.outside import Outside
from harness.release import FOLDER
from harness.run import Trial
from lifecycle_tests.floating import apply, deployment
from lifecycle_tests.large_volumes import claims_of
from lifecycle_tests.moves import VOLUMES
from lifecycle_tests.repository import PACKAGES
from lifecycle_tests.volumes import claims_and_pod

from .mending import MOUNT, offline

ADDRESS = "192.168.56.50"
CLAIM = "default/busy-0"
SECONDS = 900
# At any one moment, `a` has as many lines as `z`, or one more. `starts` records what each start has found.
WRITER = ("cd /busy-0; touch a z; echo $(wc -l < a) $(wc -l < z) >> starts; exec 3>> a 4>> z; "
          "while :; do echo >&3; echo >&4; done")


def connect(machine: Machine, lab: Lab) -> None:
    """Moves the machine to the lab's subnet."""
    Outside(lab).run("sh", "-ec", 'ip link add machines up master h0 type veth peer lab netns "$0"; '
                     'ip -n "$0" link set lab up master lan', FOLDER.name).expect(0)
    machine.sh(f"sed -i 's/={machine.address}\\//={ADDRESS}\\//; s/^Gateway=.*/Gateway=192.168.56.1/' "
               f"/etc/systemd/network/vm{machine.number}.network && networkctl reload").expect(0)
    wait_until("it has its address", lambda: ADDRESS in machine.sh("ip address").out, 60)
    machine.write(KEY, lab.key + "\n", 0o600)


def form(trial: Trial) -> tuple[Host, Machine]:
    worker = offline(trial)
    worker.sh(MOUNT).expect(0)
    lab = trial.full(1)
    master, = lab.hosts
    debian.offer(master, *PACKAGES)
    lab.form("--expect", "1", "--interface", "eth1", seconds=SECONDS)
    connect(worker, lab)
    worker.kpeer("up --role worker --timeout 40m", seconds=3 * SECONDS).expect(0)
    worker.sh("test -e /sys/fs/cgroup/kubepods.slice/cgroup.freeze").expect(0)
    return master, worker


def in_volume(worker: Machine, command: str) -> str:
    """Runs in the only volume that has data."""
    return worker.sh(f"cd $(dirname {VOLUMES}/*/starts) && {command}").out


def start_writer(master: Host, worker: Machine) -> None:
    claim, pod = claims_and_pod("busy", 1)
    pod["spec"]["nodeSelector"] = {"kubernetes.io/hostname": f"vm{worker.number}"}
    pod["spec"]["containers"][0] |= {"command": ["sh", "-c", WRITER], "resources": {"limits": {"cpu": "100m"}}}
    worker.sh("ctr -n k8s.io images import /mnt/images/web.tar").expect(0)
    apply(master, claim, deployment("busy", 1, **pod["spec"]))
    wait_until("the pod writes", lambda: in_volume(worker, "head -1 z"), SECONDS)


def test_a_busy_volume_on_cgroup_v2(trial: Trial) -> None:
    master, worker = form(trial)
    start_writer(master, worker)
    master.kpeer("config", "set", "backup.repository=/srv/repository", seconds=SECONDS).expect(0)

    before = int(in_volume(worker, "wc -l < z"))
    report = master.kpeer("backup", "--init", "-o", "json", seconds=SECONDS).expect(0).json()
    claim = claims_of(report)[CLAIM]
    assert claim["pause_ms"] > 0 and not claim["warning"] and not claim["error"], claim
    after = int(in_volume(worker, "wc -l < z"))
    wait_until("the pod writes again", lambda: int(in_volume(worker, "wc -l < z")) > after, 60)
    assert in_volume(worker, "cat starts") == "0 0\n", "the backup has restarted the pod"

    master.kpeer("volumes", "restore", CLAIM, "--from", report["repository"]["made"], "--yes",
                 seconds=SECONDS).expect(0)
    found = wait_until("the pod starts again", lambda: worker.sh(f"sed -sn 2p {VOLUMES}/*/starts").out, SECONDS)
    first, last = map(int, found.split())
    assert before < last < after and first - last in (0, 1), (before, first, last, after)
    trial.note(f"paused for {claim['pause_ms']} ms; {first} and {last} lines restored; "
               f"{worker.sh('restic version').out.strip()}")
