"""Floating addresses on light hosts, as a client with open connections sees them."""

import pathlib
import signal
import subprocess
import sys
import time
from typing import Any, Callable

from harness.agree import all_ready, master_of
from harness.lab import Host, wait_until
from harness.outside import Outside
from harness.run import seldom

from .apps import serve

PROGRAMS = pathlib.Path(__file__).resolve().parents[1] / "harness/floating_programs.py"
FIRST = 100
ARP_LIMIT = 15
TABLE = "/run/kpeer-floating/table.json"
UNHEALTHY = "/run/kube-proxy-unhealthy"
# A Service's port leads to the server on its holder, so a connection breaks when the address moves.
REDIRECT = """table ip test { chain in { type nat hook prerouting priority -150;
    ip daddr 192.168.56.100-192.168.56.254 tcp dport 80 redirect to :8000; }; }"""


class Network:
    """A cluster whose Services have `count` addresses, and a client outside of it."""

    def __init__(self, trial: Any, hosts: int, count: int) -> None:
        self.lab = lab = trial.lab(hosts)
        self.addresses = [f"192.168.56.{FIRST + i}" for i in range(count)]
        for host in lab.hosts:
            host.configure(f"load_balancer_ips: {self.addresses[0]}-{self.addresses[-1]}\n")
            host.run("nft", "-f", "-", text=REDIRECT).expect(0)
            host.start("python3", str(PROGRAMS), "serve", host.name, UNHEALTHY)
        lab.form("--expect", str(hosts))
        self.master, self.outside = master_of(lab.hosts), Outside(lab)
        wait_until("the pool is published", lambda: self.master.has(TABLE), 30)
        for i in range(count):
            serve(self.master, f"web{i}", 80)
        self.await_settled(lab.hosts, 30 + count)
        self.processes: list[subprocess.Popen[str]] = []
        lab.jobs.append(self)

    def start(self, *words: str) -> subprocess.Popen[str]:
        self.processes.append(subprocess.Popen([*self.outside.enter, sys.executable, PROGRAMS, *words], text=True,
                                               stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        return self.processes[-1]

    def end(self) -> None:
        for process in self.processes:
            process.kill()
            process.communicate()

    def close(self) -> None:
        """The lab calls this and `end` for each of its jobs."""

    def await_settled(self, hosts: list[Host], seconds: int = 30) -> None:
        wait_until("each address has one holder", lambda: sum(map(count_held, hosts)) == len(self.addresses), seconds)

    def gather_on(self, holder: Host) -> None:
        others = [host for host in self.lab.hosts if host is not holder]
        wait_until("all hosts take part", lambda: all(host.has(TABLE) for host in others), 40)
        for host in others:
            host.put("/run/kpeer-floating/stands-down", "")
        wait_until("one host has all", lambda: [count_held(host) for host in [holder, *others]]
                   == [len(self.addresses)] + [0] * len(others), 30 + len(self.addresses))
        for host in others:
            host.remove("/run/kpeer-floating/stands-down")

    def connect(self) -> Callable[..., list[str]]:
        """Opens a connection to each address. The result lists who answers on each, after some more requests."""
        client = self.start("talk", *self.addresses)

        def ask(requests: int = 1) -> list[str]:
            return converse(client, str(requests))
        ask()
        return ask

    def by_mac(self) -> list[Host]:
        return sorted(self.lab.hosts, key=mac_of)


def converse(process: subprocess.Popen[str], line: str) -> list[str]:
    assert process.stdin and process.stdout
    print(line, file=process.stdin, flush=True)
    return process.stdout.readline().split()


def mac_of(host: Host) -> str:
    return host.get("/sys/class/net/eth1/address").strip()


def count_held(host: Host) -> int:
    listed, _, more = (host.status()["floating"]["held"] or "").partition(" and ")
    return len(listed.split()) + int((more or "0").split()[0])


def problem_of(host: Host) -> str:
    return host.status()["floating"]["problem"] or ""


def cut_and_heal(net: Network, cut: Host) -> None:
    net.lab.cut(cut)
    wait_until("the host that is cut off takes all", lambda: count_held(cut) == len(net.addresses), 20)
    net.lab.heal()
    net.await_settled(net.lab.hosts)


@seldom
def test_a_returning_host_breaks_no_connection(trial: Any) -> None:
    net = Network(trial, 2, 4)
    low, high = net.by_mac()
    net.gather_on(high)
    ask = net.connect()
    cut_and_heal(net, low)
    assert ask(10) == [high.name] * 4

    net.lab.cut(low)  # a switch reboots
    net.lab.cut(high)
    wait_until("both have all", lambda: count_held(low) == 4, 20)
    net.lab.heal()
    net.await_settled(net.lab.hosts)
    assert ask(10) == [high.name] * 4

    for holder, successor in (high, low), (low, high):
        net.lab.cut(holder)
        wait_until("the other host takes all", lambda: count_held(successor) == 4, 20)
        ask = net.connect()
        ask(10)
        net.lab.heal()
        net.await_settled(net.lab.hosts)
        assert ask(10) == [successor.name] * 4


@seldom
def test_addresses_stay_while_an_agent_restarts(trial: Any) -> None:
    net = Network(trial, 3, 3)
    holder = next(host for host in net.lab.hosts if host is not net.master)
    net.gather_on(holder)
    ask = net.connect()
    net.lab.tool("pause", holder.name)
    assert converse(net.start("await-probes", holder.address), "4")
    net.lab.tool("resume", holder.name)
    assert ask(10) == [holder.name] * 3
    for number in signal.SIGTERM, signal.SIGKILL:
        holder.signal_agent(number)
        wait_until("the agent has exited", lambda: not holder.agents(), 20)
        began = time.monotonic()
        holder.up()
        wait_until("it holds them again", lambda: holder.phase() and count_held(holder) == 3, 20)
        trial.note(f"resumed {time.monotonic() - began:.1f} s after {number.name}")
        assert ask(20) == [holder.name] * 3
    all_ready([holder])
    others = [host for host in net.lab.hosts if host is not holder]
    holder.signal_agent(signal.SIGTERM)
    net.await_settled(others)


@seldom
def test_a_holder_that_cannot_serve_hands_over(trial: Any) -> None:
    net = Network(trial, 2, 2)
    first, second = net.lab.hosts
    net.gather_on(first)
    ask = net.connect()
    for host in second, first:
        host.put(UNHEALTHY, "")
        wait_until("it is reported", lambda: "kube-proxy is not healthy" in problem_of(host), 30)
    assert ask(20) == [first.name] * 2, "no host is better"
    second.remove(UNHEALTHY)
    wait_until("the healthy host has all", lambda: (count_held(first), count_held(second)) == (0, 2), 30)
    first.remove(UNHEALTHY)

    wait_until("it has seen the rules", lambda: second.has("/run/kpeer-floating/had-rules"), 30)
    kubelet = next(pid for pid in second.pids() if "kubelet" in " ".join(second.arguments(pid)[:3]))
    second.signal(kubelet, signal.SIGSTOP)  # the stand-in would write the rules again
    second.run("nft", "flush", "table", "ip", "kube-proxy").expect(0)
    wait_until("the host with rules has all", lambda: (count_held(first), count_held(second)) == (2, 0), 30)
    assert "rules are missing" in problem_of(second)


@seldom
def test_a_takeover_stays_below_the_limit_of_arp_inspection(trial: Any) -> None:
    net = Network(trial, 2, 30)
    holder = next(host for host in net.lab.hosts if host is not net.master)
    net.gather_on(holder)
    recorder = net.start("record", mac_of(net.master))
    converse(recorder, "")
    net.lab.cut(holder)
    began = time.monotonic()
    net.await_settled([net.master])
    trial.note(f"30 addresses moved in {time.monotonic() - began:.1f} s")
    net.outside.run("ip", "neighbour", "flush", "dev", "h0").expect(0)
    assert net.connect()() == [net.master.name] * 30
    times = [float(word) for word in converse(recorder, "")]
    busiest = max(sum(at <= other < at + 1 for other in times) for at in times)
    trial.note(f"at most {busiest} ARP packets in a second")
    assert len(times) > 30 and busiest < ARP_LIMIT


@seldom
def test_other_programs_that_answer_arp_are_reported(trial: Any) -> None:
    net = Network(trial, 2, 1)
    address, = net.addresses
    for host in net.lab.hosts:  # as kube-proxy does in IPVS mode
        host.sh(f"ip link add kube-ipvs0 type bridge && ip address add {address}/32 dev kube-ipvs0").expect(0)
    wait_until("it is reported", lambda: all("strictARP: true" in problem_of(host) for host in net.lab.hosts), 20)
    net.await_settled(net.lab.hosts)
    for host in net.lab.hosts:
        host.sh("echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore").expect(0)
    wait_until("strictARP helps", lambda: not any(map(problem_of, net.lab.hosts))
               and len(net.outside.who_answers(address)) == 1, 20)

    first, second = net.lab.hosts
    net.gather_on(first)
    second.run("ip", "address", "add", f"{address}/32", "dev", "eth1").expect(0)
    wait_until("both hosts name it", lambda: "on this host's interface eth1" in problem_of(second)
               and mac_of(second) in problem_of(first), 20)
