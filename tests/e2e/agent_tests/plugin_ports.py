"""The firewall with Calico and Cilium. A stand-in network writes its CNI file under their names."""

from harness import standin_network as network
from harness import ufw
from harness.lab import Host, Lab, wait_until
from harness.public import add_stranger, from_host, from_lan, public_address
from harness.run import Trial, seldom

from .firewall import REJECT_THE_REST, SAVED, form_as_before_members_only, leave_all, set_for_cluster, wait_for_ports
from .hosts import findings

BGP, TYPHA, CILIUM_HEALTH, HUBBLE = 179, 5473, 4240, 4244
PORTS = {BGP, TYPHA, CILIUM_HEALTH, HUBBLE}
CALICO, CILIUM = "10-calico.conflist", "05-cilium.conflist"


def form(lab: Lab, *flags: str) -> None:
    """Only the master has the setting."""
    master, worker = lab.hosts
    for job in [master.up("--expect", "2", "--cni", "none", "--role", "master", *flags),
                worker.up("--expect", "2", *flags)]:
        job.wait(180).expect(0)


def write_file(host: Host, name: str) -> None:
    host.sh(network.setup_script(host).replace(network.FILE, f"/etc/cni/net.d/{name}")).expect(0)


def check_ufw_and_saved_rules(trial: Trial, file: str, for_members: set[int], for_all: set[int], link: str) -> None:
    lab = trial.lab(2)
    one, other = lab.hosts
    ufw.enable(one)
    other.sh(f"{REJECT_THE_REST}; mkdir -p /etc/iptables; iptables-save >{SAVED}").expect(0)
    before = ufw.snapshot(one), other.get(SAVED), other.run("iptables", "-S").out
    form(lab)
    assert not from_host(other).passes(one.address, PORTS)
    for host in lab.hosts:
        write_file(host, file)
    for host, peer in ((one, other), (other, one)):
        wait_until("members reach the ports, and others do not", lambda host=host, peer=peer: (
            from_host(peer).passes(host.address, PORTS) == for_members | for_all
            and from_lan(lab).passes(host.address, PORTS) == for_all), 60)
        assert f"-o {link} " in host.run("iptables", "-S").out
        assert [each["level"] for each in findings(host, "firewall")] == ["ok"]
    leave_all(lab)
    assert (ufw.snapshot(one), other.get(SAVED), other.run("iptables", "-S").out) == before


@seldom
def test_calico(trial: Trial) -> None:
    check_ufw_and_saved_rules(trial, CALICO, {TYPHA}, {BGP}, "cali+")


@seldom
def test_cilium(trial: Trial) -> None:
    check_ufw_and_saved_rules(trial, CILIUM, {CILIUM_HEALTH, HUBBLE}, set(), "lxc+")


@seldom
def test_bgp_on_a_public_address_is_announced(trial: Trial) -> None:
    lab = trial.lab(2, nics=3)
    stranger = add_stranger(lab)
    form(lab, "--interface", "eth2")
    host = lab.hosts[0]
    write_file(host, CALICO)
    wait_until("Typha is closed", lambda: stranger.passes(public_address(host), {BGP, TYPHA}) == {BGP}, 60)
    host.kpeer("preflight").expect(0, r"anyone can reach .*BGP \(TCP 179\)")


@seldom
def test_an_existing_cluster_keeps_its_rules(trial: Trial) -> None:
    lab = trial.lab(2)
    one, other = lab.hosts
    ufw.enable(one)
    one.sh("ufw allow from 10.244.0.0/16 && ufw default allow routed").expect(0)

    def form_with_calico() -> None:
        form(lab)
        for host in lab.hosts:
            write_file(host, CALICO)

    form_as_before_members_only(lab, [one], form_with_calico)
    set_for_cluster(one, "members_only=true")
    wait_for_ports(lab, set())
    assert not from_host(other).passes(one.address, PORTS) and "cali" not in "".join(ufw.added(one))
    assert from_lan(lab).passes(other.address, PORTS) == PORTS
    assert [each["level"] for each in findings(one, "firewall")] == ["ok"]
