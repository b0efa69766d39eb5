"""A pod without limits takes all memory of a single host with 2 GB and its own kernel."""

import dataclasses
import time

from harness.asker import Asker
from harness.lab import SLACK, Host, kubernetes, wait_until
from harness.outside import Outside
from harness.run import Trial
from lifecycle_tests.floating import apply
from lifecycle_tests.resources import DEFAULTS_HOOK, await_ready, check_reboot, pod, read_allocatable_mib

SECONDS = 900
SILENCE_SECONDS = 2
NODE_PORT = 30080
# On these hosts, dd is faster than tail, because its page faults happen within one system call.
HOGS = {"slow": "tail /dev/zero", "quick": "dd if=/dev/zero of=/dev/null bs=4000M count=1"}


@dataclasses.dataclass
class Outcome:
    ending: str
    neighbour_seconds: float  # the longest time without an answer
    api_seconds: float
    also_killed: list[str]

    def __str__(self) -> str:
        return (f"{self.ending}; the neighbour was silent for {self.neighbour_seconds:.1f} s, and the API for "
                f"{self.api_seconds:.1f} s; also killed: {', '.join(self.also_killed) or 'nothing'}")


def list_processes(host: Host) -> dict[str, str]:
    """{name: something that changes at a restart}, for the running containers and the host's services."""
    pods = host.kubectl("get", "pods", "-A", "-o", "json", seconds=SECONDS).expect(0).json()["items"]
    found = {each["metadata"]["name"]: status["containerID"] for each in pods
             for status in each["status"].get("containerStatuses", []) if "running" in status["state"]}
    for unit in ("kubelet", "containerd", "kpeer"):
        found[unit] = host.run("systemctl", "show", "-p", "MainPID", unit).expect(0).out
    return found


def run_hog(host: Host, name: str, script: str) -> Outcome:
    before = list_processes(host)
    outside = Outside(host.lab)
    neighbour = Asker(outside, f"http://{host.address}:{NODE_PORT}/", SILENCE_SECONDS)
    api = Asker(outside, f"https://{host.address}:6443/readyz", SILENCE_SECONDS)
    wait_until("both answer", lambda: max(neighbour.quiet_for(), api.quiet_for()) < 1, SECONDS)
    began = time.monotonic()
    container = {"image": f"registry.k8s.io/kube-proxy:v{kubernetes.version()}", "command": ["sh", "-c", script]}
    apply(host, pod(name, container, restartPolicy="Never", tolerations=[{"operator": "Exists"}]))
    # One watch, because each new kubectl takes memory and CPU time of the host.
    wait_until(f"{name} has ended", lambda: host.kubectl(
        "wait", f"pod/{name}", "--for=jsonpath={.status.phase}=Failed", f"--timeout={SECONDS}s",
        seconds=SECONDS + 60).status == 0, SECONDS)
    silences = neighbour.silence(began), api.silence(began)
    neighbour.end()
    api.end()
    status = host.kubectl("get", "pod", name, "-o", "json").expect(0).json()["status"]
    ending = status.get("reason") or f"exit code {status['containerStatuses'][0]['state']['terminated']['exitCode']}"
    after = list_processes(host)
    return Outcome(ending, *silences, [each for each in before if after.get(each) != before[each]])


def form(trial: Trial) -> Host:
    lab = trial.full(1, own_kernel=True, memory="2G")
    host, = lab.hosts
    host.up("--expect", "1", "--timeout", f"{SECONDS * SLACK}s").wait(SECONDS).expect(0)
    return host


def start_neighbour(host: Host) -> None:
    apply(host, pod("neighbour", {"image": "docker.io/kpeer/web:1"}),
          {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "neighbour"},
           "spec": {"type": "NodePort", "selector": {"app": "neighbour"},
                    "ports": [{"port": 80, "nodePort": NODE_PORT}]}})
    await_ready(host, "neighbour", seconds=SECONDS)


def measure_with_defaults(trial: Trial, host: Host) -> list[Outcome]:
    outcomes = []
    for name, script in HOGS.items():
        outcomes.append(run_hog(host, name, script))
        trial.note(f"{name}: {outcomes[-1]}")
        wait_until("why names the pod", lambda: f"default/{name}" in host.kpeer("why", seconds=SECONDS).text, 120)
        host.kubectl("delete", "pod", name).expect(0)
    return outcomes


def measure_without_defaults(trial: Trial, host: Host) -> None:
    """For the comparison in docs/resources.md."""
    reserved = read_allocatable_mib(host)
    host.remove(DEFAULTS_HOOK)
    host.sh("systemctl daemon-reload && systemctl restart kubelet").expect(0)
    wait_until("nothing is reserved", lambda: read_allocatable_mib(host) > reserved, SECONDS)
    for name, script in HOGS.items():
        trial.note(f"{name}, with kubeadm's settings: {run_hog(host, name, script)}")
        wait_until("the pod is deleted", lambda: host.kubectl("delete", "pod", name).status == 0, SECONDS)


def test_a_pod_that_takes_all_memory_is_the_only_one_killed(trial: Trial) -> None:
    host = form(trial)
    start_neighbour(host)
    outcomes = measure_with_defaults(trial, host)
    measure_without_defaults(trial, host)
    for outcome in outcomes:
        assert outcome.ending in ("exit code 137", "Evicted") and not outcome.also_killed, outcome
        assert max(outcome.neighbour_seconds, outcome.api_seconds) <= SILENCE_SECONDS, outcome


def test_a_reboot_stops_pods_cleanly_and_brings_them_back(trial: Trial) -> None:
    check_reboot(trial, form(trial), SECONDS)
