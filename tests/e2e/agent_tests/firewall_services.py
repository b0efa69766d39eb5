"""The user's firewall applies to load balancers, and on a public address to the API too."""

import re

from harness import ufw
from harness.agree import all_ready, master_of
from harness.lab import Host, wait_until
from harness.operations import install
from harness.outside import Outside
from harness.packets import BALANCED, DATABASE, FIRST_APP, Listeners, Port, Probe, Sender, create_balancer
from harness.public import add_stranger, from_host, from_lan, make_public, namespace_of, public_address
from harness.released import install_release
from harness.rule_sets import Firewall, Firewalld, Iptables, RuleSet, Ufw
from harness.run import Trial, seldom

from .apps import service
from .firewall import ALL, API, KPEER, NODE_PORT, leave_all
from .firewall_generated import SLOW, Scene
from .newer import restart

DOWNLOAD = 32730
FLOATING = "192.168.56.100"


def reached(listeners: Listeners, sender: Sender, address: str) -> set[Port]:
    return {probe.port for probe in listeners.reached(Probe(sender, address, port) for port in BALANCED)}


def test_one_rule_closes_a_load_balancer_from_its_first_moment(trial: Trial) -> None:
    lab = trial.lab(2)
    for host in lab.hosts:
        host.sh("iptables -A INPUT -p tcp --dport 5432 -j DROP").expect(0)
    lab.form("--expect", "2")
    master = master_of(lab.hosts)
    worker = next(host for host in lab.hosts if host is not master)
    neighbour, member = Sender("a neighbour", from_lan(lab).namespace), Sender("a member", namespace_of(master))
    with Listeners() as listeners:
        pod = listeners.add_pod(worker)
        for host in lab.hosts:
            listeners.add_balancer(worker, pod, host.address)
        assert reached(listeners, neighbour, worker.address) >= {DATABASE}
        create_balancer(master)
        wait_until("the worker serves it", lambda: worker.address in service(master, "balanced")[0], 30)
        assert reached(listeners, neighbour, worker.address) == BALANCED - {DATABASE}
        assert reached(listeners, member, worker.address) == BALANCED
        Outside(lab).run("ip", "route", "add", master.address, "via", worker.address).expect(0)
        assert reached(listeners, neighbour, master.address) == BALANCED - {DATABASE}


@seldom
def test_the_first_rule_of_a_host_applies_within_a_minute(trial: Trial) -> None:
    lab = trial.lab(1)
    host, = lab.hosts
    lab.form("--expect", "1", "--interface", "eth1")
    neighbour = Sender("a neighbour", from_lan(lab).namespace)
    with Listeners() as listeners:
        listeners.add_balancer(host, listeners.add_pod(host), host.address)
        create_balancer(host)
        wait_until("the host serves it", lambda: host.address in service(host, "balanced")[0], 30)
        assert reached(listeners, neighbour, host.address) == BALANCED
        host.sh("iptables -A INPUT -p tcp --dport 5432 -j DROP").expect(0)
        wait_until("the port is closed",
                   lambda: reached(listeners, neighbour, host.address) == BALANCED - {DATABASE}, 70)


def check_floating_address(trial: Trial, firewall: Firewall, denial: str) -> None:
    scene = Scene(trial, "trixie", firewall)
    host = scene.host
    firewall.start(host, RuleSet())
    host.configure(f"load_balancer_ips: {FLOATING}\n")
    scene.lab.form("--expect", "1", "--interface", "eth1", hosts=[host], seconds=SLOW)
    assert create_balancer(host) == FLOATING
    Outside(scene.lab).run("ip", "route", "add", FLOATING, "via", host.address).expect(0)
    with Listeners() as listeners:
        listeners.add_balancer(host, listeners.add_pod(host), FLOATING)
        wait_until("all ports are open", lambda: reached(listeners, scene.neighbour, FLOATING) == BALANCED, 10)
        host.sh(denial).expect(0)
        scene.wait_for_reload()
        assert reached(listeners, scene.neighbour, FLOATING) == BALANCED - {DATABASE}


@seldom
def test_a_floating_address_behind_ufw(trial: Trial) -> None:
    check_floating_address(trial, Ufw(), "ufw deny 5432/tcp")


@seldom
def test_a_floating_address_behind_firewalld(trial: Trial) -> None:
    rule = "rule priority=10 family=ipv4 port port=5432 protocol=tcp drop"
    check_floating_address(trial, Firewalld(), f"firewall-cmd --add-rich-rule='{rule}'")


def run_printed(host: Host, printed: str, what: str) -> None:
    command = re.search(rf"to open {what}.*?: `sudo (.*?)`", printed)
    assert command, printed
    host.sh(command[1]).expect(0)


def check_printed_commands(trial: Trial, firewall: Firewall, first: list[str]) -> None:
    """The host has a single address, as at many providers."""
    scene = Scene(trial, "trixie", firewall)
    host, stranger = scene.host, scene.paths[0].sender
    address = public_address(host)
    host.run("sh", "-ec", f"ip -4 address flush dev eth2; ip address add {address}/32 dev eth2; "
             "ip route add 203.0.113.1 dev eth2; ip route replace default via 203.0.113.1").expect(0)
    firewall.start(host, RuleSet(first))
    printed = scene.lab.form("--expect", "1", "--interface", "eth2", hosts=[host], seconds=SLOW)[0].text
    create_balancer(host)
    api, download, app, database = (Probe(stranger, address, port)
                                    for port in (("tcp", API), ("tcp", DOWNLOAD), FIRST_APP, DATABASE))
    with Listeners() as listeners:
        listeners.listen(namespace_of(host), [download.port])
        listeners.add_balancer(host, listeners.add_pod(host), address)
        expected = {download}
        for what, probe in (("the API", api), ("a Service", app)):
            assert listeners.reached([api, download, app, database]) == expected
            run_printed(host, printed, what)
            scene.wait_for_reload()
            expected.add(probe)
        assert listeners.reached([api, download, app, database]) == expected


@seldom
def test_the_printed_commands_open_ufw(trial: Trial) -> None:
    check_printed_commands(trial, Ufw(), [])


@seldom
def test_the_printed_commands_open_iptables(trial: Trial) -> None:
    check_printed_commands(trial, Iptables(), ["iptables -A INPUT -j REJECT"])


@seldom
def test_the_printed_commands_open_firewalld(trial: Trial) -> None:
    check_printed_commands(trial, Firewalld(), ["firewall-cmd --permanent --zone=work --change-interface=eth2"])


@seldom
def test_a_public_cluster_of_the_last_release_is_closed(trial: Trial) -> None:
    lab = trial.lab(2, nics=3)
    stranger = add_stranger(lab)
    for host in lab.hosts:
        ufw.enable(host)
        install_release(host)
    before = [ufw.snapshot(host) for host in lab.hosts]
    lab.form("--expect", "2", "--interface", "eth2")
    for host in lab.hosts:
        host.address = public_address(host)
    master = master_of(lab.hosts)
    create_balancer(master)

    def wait_for_ports(wanted: set[int]) -> None:
        wait_until(f"a stranger passes {wanted}", lambda: stranger.passes(master.address, ALL) == wanted, 60)

    wait_for_ports({22, KPEER, API, NODE_PORT})
    for host in lab.hosts:
        install(host)
        restart(host)
    wait_for_ports({22, KPEER})
    with Listeners() as listeners:
        listeners.add_balancer(master, listeners.add_pod(master), master.address)
        outside = Sender("a stranger", stranger.namespace)
        wait_until("the existing Service is closed", lambda: not reached(listeners, outside, master.address), 60)
    master.sh("iptables -t nat -F KUBE-SERVICES").expect(0)  # The pod is gone.
    master.kpeer("preflight").expect(0, "to open the API: .*sudo ufw allow 6443/tcp")

    install_release(master)
    restart(master)
    wait_for_ports({22, KPEER, API, NODE_PORT})
    install(master)
    restart(master)
    wait_for_ports({22, KPEER})

    late = lab.add()
    make_public(late)
    for host in lab.hosts:  # Adding a host has reset them.
        host.address = public_address(host)
    lab.form("--interface", "eth2", hosts=[late])
    all_ready(lab.hosts)
    assert from_host(late).passes(master.address, ALL) == ALL
    leave_all(lab)
    assert [ufw.snapshot(host) for host in lab.hosts[:2]] == before
