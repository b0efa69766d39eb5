"""`kpeer why` says "ready" only if a new pod works, and a failure stays a condition until the test passes."""

import time

from agent_tests.conditions import listed
from agent_tests.health import MINUTE, formed, well
from agent_tests.odd_hosts import drop_at_the_wire
from agent_tests.why import opened, shut
from harness.agree import master_of, worker_of
from harness.lab import Host, wait_until
from harness.run import Trial, seldom

CONFIG = "/var/lib/kubelet/config.yaml"
SCHEDULER = "/etc/kubernetes/scheduler.conf"
FLANNEL_FILES = ("/opt/cni/bin/flannel", "/etc/cni/net.d/10-flannel.conflist", "/run/flannel/subnet.env")
SLOW_POD_SECONDS = 25
MAC = "02:11:22:33:44:55"


def assert_not_ready(host: Host, *patterns: str) -> None:
    assert " is ready" not in host.kpeer("why", seconds=90).expect(1, *patterns).text


def assert_ready(host: Host) -> None:
    assert "not tested" not in host.kpeer("why", seconds=90).expect(0, f"{host.name} is ready").text


def list_test_objects(master: Host) -> list[str]:
    names = [master.kubectl("get", kind, "-A", "-o", "name").expect(0).out
             for kind in ("pods", "deployments", "jobs", "daemonsets", "services")]
    return [name for name in "".join(names).split() if "kpeer-new-pod" in name]


def test_a_wrong_cluster_dns(trial: Trial) -> None:
    """The first `why` after the edit finds it, on either host."""
    lab = formed(trial)
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    assert_ready(worker)
    worker.sh(f"sed -i s/10.96.0.10/10.96.0.99/ {CONFIG} && systemctl restart kubelet").expect(0)
    assert_not_ready(worker, "cannot resolve .* 10.96.0.99", rf"edit +{CONFIG}")
    assert_not_ready(master, f"{worker.name} starts a new pod, but")
    wait_until("it is a condition", lambda: listed(master, "new-pod"), MINUTE)
    assert CONFIG in worker.kpeer("repair", "--dry-run", seconds=90).text
    worker.sh(f"sed -i s/10.96.0.99/10.96.0.10/ {CONFIG} && systemctl restart kubelet").expect(0)
    well(worker)
    wait_until("the test has left nothing", lambda: not list_test_objects(master), MINUTE)


@seldom
def test_a_slow_pod_is_no_fault(trial: Trial) -> None:
    lab = formed(trial)
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    worker.orders("kubelet start-pod hold")
    why = worker.start("kpeer", "why")
    wait_until("why shows that it waits", lambda: "waiting for the test pods" in why.text(), MINUTE)
    assert "Pending" in master.kubectl("get", "pods", "-A", "-l", "app=kpeer-new-pod", "-o", "json").expect(0).out
    time.sleep(SLOW_POD_SECONDS - 7)  # nothing must happen
    worker.orders()
    assert "not tested" not in why.wait(MINUTE).expect(0, f"{worker.name} is ready").text
    assert "kpeer/failed" not in master.kubectl("get", "nodes", "-o", "json").expect(0).out


def turn_off_fixes(host: Host) -> None:
    """A fault then lasts until `repair`."""
    host.sh("echo 'fix: false' >> /etc/kpeer/kpeer.yaml").expect(0)
    host.kpeer("up", seconds=3 * MINUTE).expect(0)


def await_why(host: Host, status: int, words: str) -> str:
    def find() -> str:
        done = host.kpeer("why", seconds=90)
        text = " ".join(done.text.split())
        return text if done.status == status and words in text and "not tested" not in text else ""

    return wait_until(f"why on {host.name} says: {words}", find, 2 * MINUTE)


def check_changed_mac(master: Host, worker: Host) -> None:
    """The first `why` names the cause, and `repair` makes Flannel announce the new address."""
    worker.sh(f"ip link set flannel.1 address {MAC}").expect(0)
    for host in (master, worker):
        told = host.kpeer("why", seconds=90).expect(1, f"flannel.1 has the MAC address {MAC}", "MACAddressPolicy").text
        assert "8472" not in told, told
    worker.kpeer("repair", "--yes", seconds=5 * MINUTE).expect(0, "has the MAC address")
    assert MAC in master.kubectl("get", "node", worker.name, "-o", "json").expect(0).out
    await_why(master, 0, "is ready")


def check_deleted_file(host: Host, path: str) -> None:
    host.sh(f"rm {path}").expect(0)
    await_why(host, 1, path)
    host.kpeer("repair", "--yes", seconds=5 * MINUTE).expect(0, f"{path} is missing")
    host.sh(f"test -s {path}").expect(0)
    await_why(host, 0, "is ready")


@seldom
def test_repair_brings_back_what_flannel_has_set_up(trial: Trial) -> None:
    lab = formed(trial)
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    turn_off_fixes(worker)
    for path in FLANNEL_FILES:
        check_deleted_file(worker, path)
    check_changed_mac(master, worker)


def test_a_new_pod_must_reach_another_host(trial: Trial) -> None:
    """The first `why` finds it. Only the traffic of pods is dropped, so the agents still hear each other."""
    lab = formed(trial)
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    drop_at_the_wire(worker, "icmp, tcp, udp")
    assert_not_ready(master, "starts a new pod, but in it: pods on this host reach no pod on other hosts", "8472")
    worker.sh("nft delete table netdev wire").expect(0)
    await_why(master, 0, "is ready")


@seldom
def test_a_scheduler_without_the_api(trial: Trial) -> None:
    """The edit starts the test, without any command."""
    lab = formed(trial)
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    master.sh(f"sed -i s/:6443/:6444/ {SCHEDULER}").expect(0)
    wait_until("it is a condition", lambda: listed(master, "scheduling"), 2 * MINUTE)
    assert_not_ready(master, "the scheduler does not", rf"edit +{SCHEDULER}")
    assert_not_ready(worker, "the scheduler does not")
    master.sh(f"sed -i s/:6444/:6443/ {SCHEDULER}").expect(0)
    well(master)


@seldom
def test_limits_are_no_faults(trial: Trial) -> None:
    lab = formed(trial)
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    master.kubectl("cordon", worker.name).expect(0)
    assert_not_ready(master, f"{worker.name} is cordoned", f"kubectl uncordon {worker.name}")
    master.kubectl("patch", "node", worker.name, "--type=merge", "-p",
                   '{"spec": {"unschedulable": false, "taints": [{"key": "a", "effect": "NoSchedule"}]}}').expect(0)
    assert_not_ready(worker, "has the taint a:NoSchedule")
    master.kubectl("patch", "node", worker.name, "--type=merge", "-p", '{"spec": {"taints": null}}').expect(0)
    worker.sh(f"echo 'maxPods: 2' >> {CONFIG} && systemctl restart kubelet").expect(0)
    wait_until("the host is full", lambda: f"{worker.name} is full" in worker.kpeer("why", seconds=90).text, MINUTE)
    worker.kpeer("status").expect(0)
    wait_until("the test has left nothing", lambda: not list_test_objects(master), MINUTE)


@seldom
def test_a_cordon_is_a_note_while_another_host_takes_pods(trial: Trial) -> None:
    lab = formed(trial, 3)
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    master.kubectl("cordon", worker.name).expect(0)
    note = f"note +{worker.name} is cordoned"
    master.kpeer("why", seconds=90).expect(0, f"{master.name} is ready", note)
    assert "repair" not in worker.kpeer("why", seconds=90).expect(0, "new pods are restricted", note).text
    assert master.ask("why", worker.name, seconds=90).expect(0).json()["cause"] is None
    assert not [each for each in master.status()["conditions"] if each["severity"] != "info"]


@seldom
def test_a_failure_of_verify_is_a_condition(trial: Trial) -> None:
    lab = formed(trial)
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    shut(worker, "tcp dport 10250")
    master.kpeer("verify", seconds=180).expect(1, "kubectl logs fails")
    wait_until("it is a condition", lambda: listed(master, "verify"), MINUTE)
    worker.kpeer("why", seconds=90).expect(1, "kubectl logs fails")
    assert "nothing to repair" not in worker.kpeer("repair", "--yes", seconds=120).text
    opened(worker)
    master.kpeer("verify", seconds=180).expect(0)
    well(worker)


@seldom
def test_up_waits_for_a_skipped_probe(trial: Trial) -> None:
    """Both hosts start together, so the worker's first check has no other pod to call yet."""
    lab = trial.lab(2)
    worker = lab.hosts[1]
    worker.put("/etc/kpeer/kpeer.yaml", "role: worker\n")
    for host in lab.hosts:
        drop_at_the_wire(host, "tcp, udp")
    jobs = [host.up("--expect", "2", "--timeout", "45s") for host in lab.hosts]
    assert jobs[1].wait(120).status != 0
    assert "but TCP does not" in worker.kpeer("why", seconds=90).expect(1).text


@seldom
def test_an_idle_cluster_starts_no_pod(trial: Trial) -> None:
    """The canary's port changes every 15 s, which counts the time."""
    lab = formed(trial)
    master = master_of(lab.hosts)
    ports: set[str] = set()
    seen: list[str] = []

    def has_waited(changes: int) -> bool:
        seen.extend(list_test_objects(master))
        ports.add(master.kubectl("-n", "kpeer-system", "get", "service", "kpeer-probe", "-o",
                                 "jsonpath={.spec.ports[0].port}").expect(0).out)
        return len(ports) > changes

    copies = ("-n", "kube-system", "get", "pods", "-l", "app=coredns-local")
    wait_until("each host has CoreDNS",
               lambda: master.kubectl(*copies).out.count(" Running ") == len(lab.hosts), 2 * MINUTE)
    wait_until("the test that follows their start has ended", lambda: has_waited(3), 2 * MINUTE)
    stamps = [host.sh("stat -c %Y /var/lib/kubelet/pods").expect(0).out for host in lab.hosts]
    seen.clear()
    wait_until("several health checks have run", lambda: has_waited(6), 2 * MINUTE)
    assert not seen
    assert stamps == [host.sh("stat -c %Y /var/lib/kubelet/pods").expect(0).out for host in lab.hosts]
