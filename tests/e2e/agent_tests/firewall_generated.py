"""Generated rule sets for the real ufw, iptables and firewalld. Packets decide whether kpeer is right.

A second host, the twin, has the same rules and no kpeer. It shows what the user's own rules allow. At its address
OPEN_LAST it also accepts whatever no rule denies, as kpeer does for a load balancer on a private network."""

import dataclasses
import fcntl
import json
import os
import random
import re
import socket
import subprocess
from collections.abc import Iterator

from harness.firewall_hosts import FirewallLab
from harness.lab import STATE, Host, network, wait_until
from harness.outside import Outside
from harness.packets import BALANCED, NODE_PORTS, POD_PORT, SERVICE, Listeners, Port, Probe, Sender, create_balancer
from harness.public import STRANGER, add_stranger, namespace_of, public_address, public_address6
from harness.rule_sets import ADMIN, Firewall, Firewalld, Iptables, RuleSet, Ufw
from harness.run import Trial, seldom

API, KPEER, HEALTH = ("tcp", 6443), ("tcp", 7373), ("tcp", 10256)
FOR_MEMBERS = {("tcp", 2379), ("tcp", 10250), ("udp", 8472)}
OPENED = {API, KPEER, *NODE_PORTS}
PORTS = {("tcp", 22), ("tcp", 80), HEALTH, *FOR_MEMBERS, *OPENED, *BALANCED}
PORTS6 = PORTS - NODE_PORTS - BALANCED - {KPEER}
NAMED = {"the API": {API}, "kpeer (7373)": {KPEER}, "health check": {HEALTH}, "node ports": NODE_PORTS}
OPEN_LAST = "192.168.56.200"
SLOW = 300  # seconds: kpeer calls firewall-cmd for each rule, and all of these tests may run at once
LOCK = "/run/kpeer-members.lock"


@dataclasses.dataclass(frozen=True)
class Path:
    """A sender, and its destination on the host with kpeer and on the twin."""
    sender: Sender
    address: str
    twin_address: str
    is_public: bool = True

    def probes(self, address: str, is_direct: bool) -> set[Probe]:
        return {Probe(self.sender, address, port, is_direct) for port in (PORTS6 if ":" in address else PORTS)}

    def ports(self, reached: set[Probe], address: str, is_direct: bool) -> set[Port]:
        return {probe.port for probe in reached & self.probes(address, is_direct)}


class Scene:
    def __init__(self, trial: Trial, release: str, firewall: Firewall) -> None:
        self.lab = FirewallLab(2, release, nics=3)
        trial.labs.append(self.lab)
        self.firewall = firewall
        self.host, self.twin = self.lab.hosts
        outside, switch = add_stranger(self.lab).namespace, network.switch(self.lab.instance)
        subprocess.run(["ip", "-n", outside, "address", "add", f"{ADMIN}/24", "dev", "eth0"], check=True)
        for routed in ("10.244.0.0/16", SERVICE):
            Outside(self.lab).run("ip", "route", "add", routed, "via", self.host.address).expect(0)
        public, private = [public_address(host) for host in self.lab.hosts], [host.address for host in self.lab.hosts]
        self.twin.run("ip", "address", "add", f"{OPEN_LAST}/24", "dev", "eth1").expect(0)
        self.neighbour = Sender("a neighbour", switch)
        self.paths = [Path(Sender("a stranger", outside, STRANGER), *public),
                      Path(Sender("the administrator", outside, ADMIN), *public),
                      Path(Sender("a stranger", outside), *map(public_address6, self.lab.hosts)),
                      Path(self.neighbour, *private, is_public=False)]
        self.cluster_address = self.pod = ""

    def find_faults(self, listeners: Listeners, printed: str, may_block: bool) -> list[str]:
        routed = {Probe(self.neighbour, address, ("tcp", POD_PORT)) for address in (self.pod, SERVICE)}
        probes = routed | {Probe(self.neighbour, OPEN_LAST, port, True) for port in BALANCED}
        for path in self.paths:
            probes |= path.probes(path.address, False) | path.probes(path.address, True)
            probes |= path.probes(path.twin_address, True)
        reached = listeners.reached(probes)
        faults = [f"a neighbour's route leads to {probe.address}" for probe in routed & reached]
        for path in self.paths:
            ports = path.ports(reached, path.address, False)
            found = list(self.compare_with_rules(path, reached, may_block))
            if path.is_public:
                found += compare_with_note(path.address, ports, printed, path.address == self.cluster_address)
            faults += [f"{path.sender.name} at {path.address} reaches {sorted(ports)}: {fault}" for fault in found]
        return faults

    def compare_with_rules(self, path: Path, reached: set[Probe], may_block: bool) -> Iterator[str]:
        ports = path.ports(reached, path.address, False)
        direct = path.ports(reached, path.address, True)
        allowed = path.ports(reached, path.twin_address, True) - FOR_MEMBERS
        opened: set[Port] = set()
        balanced: set[Port] = set()
        if path.address == self.cluster_address and path.is_public:
            opened = {KPEER}
        elif path.address == self.cluster_address:
            opened, balanced = OPENED | BALANCED, set(BALANCED)
            undenied = path.ports(reached, OPEN_LAST, True)
            if ports & BALANCED != undenied:
                yield f"of the load balancer's ports, the user's rules do not deny {sorted(undenied)}"
        if ports - balanced != direct - balanced or direct & balanced != allowed & balanced:
            yield f"the firewall itself admits {sorted(direct)}"
        if ports - opened != allowed - opened or not allowed <= ports:
            yield f"the user's rules allow {sorted(allowed)}"
        if not may_block and not opened <= ports:
            yield f"kpeer has not opened {sorted(opened - ports)}"

    def wait_for_reload(self) -> None:
        """The next health check reads the firewall if the last time, that of the lock file, is long ago."""
        with open(self.host.path(LOCK), "rb") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            os.utime(lock.fileno(), (1, 1))
            fcntl.flock(lock, fcntl.LOCK_UN)
            wait_until("the agent has read the firewall", lambda: os.stat(lock.fileno()).st_mtime != 1, 40)
            fcntl.flock(lock, fcntl.LOCK_EX)

    def check(self, listeners: Listeners, printed: str, *sets: RuleSet) -> None:
        may_block = any(rules.may_block for rules in sets)
        # The first packets to an address can be late, so a fault counts when it repeats.
        faults = self.find_faults(listeners, printed, may_block) and self.find_faults(listeners, printed, may_block)
        assert not faults, "\n".join([*faults, printed, *(f"--- rules\n{rules.text(self.host)}" for rules in sets)])

    def play_round(self, dice: random.Random, interface: str, later_sets: int) -> None:
        first = self.firewall.draw(dice, True)
        for host in self.lab.hosts:
            self.firewall.start(host, first)
        self.firewall.open_last(self.twin, OPEN_LAST)
        before = self.firewall.snapshot(self.host)
        self.cluster_address = public_address(self.host) if interface == "eth2" else self.host.address
        printed = self.lab.form("--expect", "1", "--interface", interface, hosts=[self.host], seconds=SLOW)[0].text
        assert create_balancer(self.host) == self.cluster_address
        with Listeners() as listeners:
            for host in self.lab.hosts:
                listeners.listen(namespace_of(host), PORTS)
                listeners.listen(namespace_of(host), PORTS6, socket.AF_INET6)
            self.pod = listeners.add_pod(self.host)
            listeners.add_balancer(self.host, self.pod, self.cluster_address)
            self.check(listeners, printed, first)
            for _ in range(later_sets):
                later = self.firewall.draw(dice, False)
                for host in self.lab.hosts:
                    self.firewall.change(host, later)
                self.wait_for_reload()
                self.check(listeners, read_note(self.host), first, later)
                for host in self.lab.hosts:
                    self.firewall.revert(host)
        self.host.kpeer("leave", "--force", seconds=SLOW).expect(0)
        assert self.firewall.snapshot(self.host) == before
        assert "kpeer" not in self.host.sh("iptables-save; ip6tables-save; nft list tables").expect(0).out.lower()


def read_note(host: Host) -> str:
    """What `kpeer up` and `kpeer preflight` print."""
    state = json.loads(host.get(f"{STATE}/executor/firewall.json"))
    assert not state["error"] and not state["copy_error"], state
    return state["exposure"] + "\n"


def compare_with_note(address: str, ports: set[Port], printed: str, is_clusters: bool) -> Iterator[str]:
    names_test = f"`nc -zv {address} 6443`" in printed
    statement = re.search(rf"on the public address {re.escape(address)}, anyone can reach (.*); only members", printed)
    if not statement:
        claims_none = f"kpeer has opened no port on the public address {address}\n" in printed
        claims_own = f"on the public address {address}, kpeer has opened only the ports for new hosts" in printed
        if not (claims_own if is_clusters else claims_none) or not names_test:
            yield "kpeer has not said what is open"
        if is_clusters and not re.search(r"to open the API: `sudo .*6443.*\n.*to open a Service", printed):
            yield "kpeer has not said how to open a port"
        return
    named = set().union(*(each for words, each in NAMED.items() if words in statement[1]))
    if "unless your own rules block them" in statement[1]:
        if not names_test:
            yield "kpeer has not said how to test it"
    elif named != ports & (OPENED | {HEALTH}):
        yield f"kpeer has named {sorted(named)}"


def play(trial: Trial, release: str, firewall: Firewall, interfaces: tuple[str, ...], later_sets: int) -> None:
    """Each round forms a cluster on one of the interfaces. --seed draws other rules."""
    seed = f"{trial.options.seed or 0} {trial.name}"
    scene = Scene(trial, release, firewall)
    for number, interface in enumerate(interfaces):
        scene.play_round(random.Random(f"{seed} {number}"), interface, later_sets)
    trial.note(f"{len(interfaces) * (1 + later_sets)} rule sets agree")


def test_a_few_with_ufw(trial: Trial) -> None:
    play(trial, "trixie", Ufw(), ("eth1",), 2)


def test_a_few_with_iptables(trial: Trial) -> None:
    play(trial, "trixie", Iptables(), ("eth2",), 2)


def test_a_few_with_firewalld(trial: Trial) -> None:
    play(trial, "trixie", Firewalld(), ("eth1",), 2)


@seldom
def test_ufw_of_debian_12(trial: Trial) -> None:
    play(trial, "bookworm", Ufw(), ("eth1", "eth2"), 9)


@seldom
def test_ufw_of_debian_13(trial: Trial) -> None:
    play(trial, "trixie", Ufw(), ("eth1", "eth2"), 9)


@seldom
def test_ufw_of_debian_testing(trial: Trial) -> None:
    play(trial, "testing", Ufw(), ("eth1", "eth2"), 9)


@seldom
def test_iptables_of_debian_12(trial: Trial) -> None:
    play(trial, "bookworm", Iptables(), ("eth1", "eth2") * 2, 6)


@seldom
def test_iptables_of_debian_13(trial: Trial) -> None:
    play(trial, "trixie", Iptables(), ("eth1", "eth2") * 2, 6)


@seldom
def test_iptables_of_debian_testing(trial: Trial) -> None:
    play(trial, "testing", Iptables(), ("eth1", "eth2") * 2, 6)


@seldom
def test_firewalld_of_debian_12(trial: Trial) -> None:
    play(trial, "bookworm", Firewalld(), ("eth1", "eth2"), 10)


@seldom
def test_firewalld_of_debian_13(trial: Trial) -> None:
    play(trial, "trixie", Firewalld(), ("eth1", "eth2"), 10)


@seldom
def test_firewalld_of_debian_testing(trial: Trial) -> None:
    play(trial, "testing", Firewalld(), ("eth1", "eth2"), 10)
