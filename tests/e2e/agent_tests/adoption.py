"""Clusters that the stand-in for kubeadm has made without kpeer: their adoption, and their release."""

import itertools
import random
import time
from collections.abc import Callable

from agent_tests.conditions import listed
from agent_tests.why import stop
from agent_tests.writes import cut_power
from harness import by_hand, standin_packages
from harness.agree import all_ready, nodes_of
from harness.hold import At, Hold
from harness.lab import KEY, STATE, Host, Job, Lab, wait_until
from harness.run import Trial, seldom

SECONDS = 90
ADOPT = ("--adopt", "--yes")
PLAN = f"{STATE}/adoption.json"
TOKEN = "abcdef.0123456789abcdef"
VERSION = "apiVersion: kubeadm.k8s.io/v1beta2\n"
INIT = f"""{VERSION}kind: InitConfiguration
bootstrapTokens: [{{token: {TOKEN}}}]
localAPIEndpoint: {{advertiseAddress: %s}}
---
{VERSION}kind: ClusterConfiguration
kubernetesVersion: v{standin_packages.INSTALLED}
networking: {{podSubnet: {by_hand.POD_RANGE}}}
"""
JOIN = f"""{VERSION}kind: JoinConfiguration
discovery:
  bootstrapToken: {{apiServerEndpoint: "%s:6443", token: {TOKEN}, unsafeSkipCAVerification: true}}
"""


def run_kubeadm(host: Host, verb: str, document: str) -> None:
    host.put("/etc/default/kubelet", f"KUBELET_EXTRA_ARGS=--node-ip={host.address}\n")
    host.put("/root/kubeadm.yaml", document)
    host.run("kubeadm", verb, "--config", "/root/kubeadm.yaml").expect(0)


def make_cluster(lab: Lab) -> list[Host]:
    """The first host is the master."""
    master, *workers = lab.hosts
    run_kubeadm(master, "init", INIT % master.address)
    master.sh("kubectl --kubeconfig /etc/kubernetes/admin.conf apply -f -", text=by_hand.FLANNEL.read_text()).expect(0)
    for worker in workers:
        run_kubeadm(worker, "join", JOIN % master.address)
    await_nodes(master, lab.hosts)
    return lab.hosts


def await_nodes(master: Host, hosts: list[Host]) -> None:
    wanted = {host.name: (True, host.address) for host in hosts}
    wait_until("all Nodes are Ready", lambda: nodes_of(master, may_be_away=True) == wanted, SECONDS)


def adopt(*hosts: Host) -> None:
    for host in hosts:
        host.kpeer("up", *ADOPT, seconds=SECONDS).expect(0)


def list_unmanaged(host: Host) -> list[str]:
    return [note["cause"].rpartition(": ")[2] for note in listed(host, "unmanaged-nodes")]


@seldom
def test_a_node_without_kpeer_is_named_and_kept(trial: Trial) -> None:
    lab = trial.lab(3)
    for host in lab.hosts:
        standin_packages.install(host)
        host.run("apt-mark", "hold", *standin_packages.PROGRAMS).expect(0)
    master, worker, other = make_cluster(lab)
    adopt(master, worker)
    wait_until("only the third Node is named", lambda: list_unmanaged(worker) == [other.name], 20)
    named = f"these Nodes have no kpeer: {other.name}"
    for host in (master, worker):
        host.kpeer("members").expect(0, named)
        host.kpeer("status").expect(0, named)
    for host in (master, worker):
        host.path("/run/systemd/system").mkdir()
    worker.kpeer("reboot", "--dry-run").expect(0, f"{named}; drain and reboot them yourself")
    worker.kpeer("poweroff", "--dry-run").expect(0, f"{named}; switch them off yourself")
    for host in (master, worker):
        host.remove("/run/systemd/system")  # The stand-in has no unit for kpeer.
    worker.kpeer("masters", "1").expect(0, f"{named}; .*cannot fail over")

    assert named not in master.kpeer("config", "set", "members_only=false", "failover=true").expect(0).text
    master.kpeer("config", "set", "members_only=true").expect(0, f"{named}; .*their own ports stay open")
    wait_until("the master admits it", lambda: other.address in master.sh("iptables-save -t mangle").out, SECONDS)

    for host in (master, worker):
        standin_packages.offer(host, "1.20.3")
    worker.kpeer("upgrade", "1.20.3").expect(6, f"the Node {other.name} has no kpeer", "--skip-unreachable")
    worker.kpeer("upgrade", "1.20.3", "--skip-unreachable", seconds=2 * SECONDS).expect(
        0, f"{other.name} has no kpeer and will keep v1.20.2")
    nodes = master.kubectl("get", "nodes", "-o", "json").expect(0).json()["items"]
    assert [node["status"]["nodeInfo"]["kubeletVersion"] for node in nodes] == ["v1.20.3", "v1.20.3", "v1.20.2"]
    await_nodes(master, lab.hosts)

    master.kpeer("backup").expect(0)
    master.kpeer("restore", "--to", "latest", "--dry-run").expect(0, f"{named}; restart their kubelets")
    cut_power(master)
    wait_until("the master is lost", lambda: listed(worker, "masters-down"), SECONDS)
    assert list_unmanaged(worker) == [other.name]
    worker.kpeer("restore", "--dry-run", seconds=SECONDS).expect(0, f"{named}; they cannot follow the new master")
    adopt(master, other)
    all_ready(lab.hosts)
    wait_until("no Node is named", lambda: not list_unmanaged(worker), 20)
    assert not other.ran("kubeadm reset")


def adopt_in_random_order(trial: Trial, draw: random.Random) -> None:
    """The delays are the user's: none, as under Ansible, or longer than a single host waits for others."""
    lab = trial.lab(3)
    hosts = make_cluster(lab)
    longest = draw.choice((0, 2, 25))
    jobs = []
    for host in draw.sample(hosts, len(hosts)):
        time.sleep(draw.uniform(0, longest) if jobs else 0)
        jobs.append(host.up(*ADOPT))
    for job in jobs:
        job.wait(SECONDS).expect(0)
    all_ready(hosts)
    assert not any(host.ran("kubeadm reset") for host in hosts)
    trial.unharmed()
    trial.labs.pop().down()


@seldom
def test_twenty_adoptions_in_random_orders(trial: Trial) -> None:
    seed = trial.options.seed if trial.options.seed is not None else random.randrange(10 ** 6)
    trial.note(f"--seed {seed}")
    draw = random.Random(seed)
    for _ in range(20):
        adopt_in_random_order(trial, draw)


def test_a_worker_that_goes_first_names_the_next_step(trial: Trial) -> None:
    master, worker = make_cluster(trial.lab(2))
    job = worker.up("--adopt", "--yes")
    wait_until("the worker waits for the master", lambda: "master to be adopted" in worker.kpeer("why").text, 60)
    worker.kpeer("why").expect(1, "on the master: sudo kpeer up --adopt")
    master.kpeer("up", "--adopt", "--yes", seconds=120).expect(0)
    job.wait(120).expect(0)


class Site:
    """A cluster of two hosts, and what neither an adoption nor a release may change in it."""

    def __init__(self, trial: Trial) -> None:
        self.lab = trial.lab(2)
        self.master, self.worker = make_cluster(self.lab)
        self.before = self.describe()

    def describe(self) -> list[str]:
        nodes = self.master.kubectl("get", "nodes", "-o", "json").expect(0).json()["items"]
        files = "find /etc/kubernetes /etc/default /var/lib/kubelet/pki -type f | sort | xargs sha256sum"
        return [node["metadata"]["uid"] for node in nodes] + [host.sh(files).expect(0).out for host in self.lab.hosts]

    def check_intact(self) -> None:
        for host in self.lab.hosts:
            assert not host.ran("kubeadm reset"), f"{host.name} was reset"
            runs = host.ran("kubeadm init") - host.ran("kubeadm init phase") + host.ran("kubeadm join")
            assert runs == 1, f"kubeadm ran again on {host.name}"
        await_nodes(self.master, self.lab.hosts)
        assert self.describe() == self.before, "a Node or its files have changed"

    def check_released(self, host: Host) -> None:
        assert not is_managed(host), f"{host.name} is still adopted"
        wait_until("the agent exits", lambda: not host.agents(), 10)
        self.check_intact()

    def forget(self, host: Host) -> None:
        """Makes a released host one that has never run kpeer."""
        host.remove(STATE)
        host.put(KEY, self.lab.key + "\n", 0o600)


def cut_at(hold: Hold, job: Job, number: int) -> At | None:
    """Cuts the power at this persisted write of the command or its agent, if the command lasts that long. The state
    before a rename is that after the write before it, but for a temporary file."""
    count = itertools.count(1)

    def is_wanted(at: At) -> bool:
        return at.after and not at.path.startswith(("/run/", "/tmp/")) and next(count) == number

    at = hold.reach(is_wanted, SECONDS, but=lambda: not job.running())
    if at:
        cut_power(hold.host)
        wait_until("the kubelet listens", lambda: hold.host.run("ss", "-Hltn", "sport = :10250").out, SECONDS)
    hold.release()
    done = job.wait()
    if not at:
        done.expect(0)
    return at


def start_agent(host: Host, *flags: str) -> None:
    """An agent that has begun to leave finishes that, and exits."""
    done = host.kpeer("up", *flags, seconds=SECONDS)
    if done.status != 0:
        done.expect(1, "this host has left the group")
        wait_until("the agent exits", lambda: not host.agents(), 10)


def is_managed(host: Host) -> bool:
    return host.has(PLAN) or host.has(f"{STATE}/agent/identity")


def leave_as_advised(host: Host) -> None:
    """No agent runs after the power cut. A member has to start it, so that the other hosts learn that it leaves."""
    if not is_managed(host):
        return
    done = host.kpeer("leave", seconds=SECONDS)
    if done.status == 0:
        return
    done.expect(3, "sudo kpeer up, then: sudo kpeer leave")
    start_agent(host)
    if is_managed(host):
        host.kpeer("leave", seconds=SECONDS).expect(0)


def interrupt_adoption(site: Site, host: Host, number: int, finishes: bool) -> At | None:
    with Hold(host) as hold:
        at = cut_at(hold, hold.start("up", *ADOPT), number)
    if finishes:
        adopt(host)
        all_ready([host])
        site.check_intact()
    leave_as_advised(host)
    return at


def interrupt_release(site: Site, host: Host, number: int, adopts_again: bool) -> At | None:
    with Hold(host) as hold:
        hold.release()
        hold.start("up", *ADOPT).wait(SECONDS).expect(0)
        hold.arm()
        at = cut_at(hold, hold.start("leave"), number)
    if adopts_again:
        start_agent(host, *ADOPT)
        adopt(host)
        all_ready([host])
        site.check_intact()
    leave_as_advised(host)
    return at


def cut_each_write(trial: Trial, on_master: bool, interrupt: Callable[[Site, Host, int, bool], At | None]) -> None:
    """After the cut, the user runs `up --adopt` or `leave`, by turns, at every third write. With --thorough, both at
    each write."""
    site, met = Site(trial), []
    host = site.master if on_master else site.worker
    if not on_master:
        adopt(site.master)
    for turn in itertools.count():
        number = 1 + turn // 2 if trial.options.thorough else 1 + 3 * turn
        adopts = turn % 2 == 1
        try:
            at = interrupt(site, host, number, adopts)
            site.check_released(host)
        except AssertionError as error:
            command = "up --adopt" if adopts else "leave"
            raise AssertionError(f"write {number}, then {command}, after {met}: {error}") from None
        if not at:
            break
        met.append(at.name)
        site.forget(host)
    assert len(met) > 1, met
    trial.note(f"{len(met)} cuts: {' '.join(dict.fromkeys(met))}")


@seldom
def test_a_master_loses_power_during_its_adoption(trial: Trial) -> None:
    cut_each_write(trial, True, interrupt_adoption)


@seldom
def test_a_worker_loses_power_during_its_adoption(trial: Trial) -> None:
    cut_each_write(trial, False, interrupt_adoption)


@seldom
def test_a_master_loses_power_during_its_release(trial: Trial) -> None:
    cut_each_write(trial, True, interrupt_release)


@seldom
def test_a_worker_loses_power_during_its_release(trial: Trial) -> None:
    cut_each_write(trial, False, interrupt_release)


@seldom
def test_only_remove_node_resets_an_adopted_host(trial: Trial) -> None:
    site = Site(trial)
    master, worker = site.lab.hosts
    adopt(master, worker)
    stop(worker)
    worker.kpeer("leave").expect(3, "kpeer leave --force")
    worker.kpeer("leave", "--force").expect(0, "its Node keeps running")
    site.check_released(worker)

    site.forget(worker)
    adopt(worker)
    worker.kpeer("leave", "--remove-node", seconds=SECONDS).expect(0)
    assert worker.ran("kubeadm reset") and not worker.has("/etc/kubernetes/kubelet.conf") and not worker.has(PLAN)
    await_nodes(master, [master])
