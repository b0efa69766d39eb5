"""The firewall on unusual hosts, and after the user has changed networks or rules."""

import signal

from harness import ufw
from harness.agree import master_of, worker_of
from harness.lab import STATE, Host, wait_until
from harness.outside import Outside
from harness.public import STRANGER, add_stranger, from_host, from_lan, public_address
from harness.run import Trial, seldom

from .firewall import (ALL, API, FOR_MEMBERS, KUBELET, NODE_PORT, SAVED, form_as_before_members_only, leave_all,
                       set_for_cluster, wait_for_ports)

POD = "10.244.9.9"
WIDE = "allow 10250/tcp"


def has_rule(host: Host, words: str) -> bool:
    return any(words in rule for rule in ufw.added(host))


@seldom
def test_ufw_after_a_reset_and_a_renamed_interface(trial: Trial) -> None:
    lab = trial.lab(2)
    one, other = lab.hosts
    ufw.enable(one)
    before = ufw.added(one)
    lab.form("--expect", "2")
    one.sh("ufw --force reset && ufw allow 22/tcp && ufw allow from 192.168.56.1 && ufw --force enable").expect(0)
    one.kpeer("preflight", "--fix")
    assert from_host(other).passes(one.address, ALL) == ALL

    narrow = f"allow from {other.address} to any port {API} proto tcp"
    one.sh(f"ufw delete allow from 192.168.56.1 && ufw {narrow} && "
           f"ufw delete allow in on eth1 to 192.168.56.0/24 port {API} proto tcp").expect(0)
    one.sh("ip link set eth1 down && ip link set eth1 name lan0 && ip link set lan0 up").expect(0)
    wait_until("the rules have moved", lambda: "lan0" in one.get(f"{STATE}/executor/firewall.json"), 60)
    assert from_host(other).passes(one.address, ALL) == ALL
    assert not from_lan(lab).passes(one.address, [API])
    leave_all(lab)
    assert ufw.added(one) == [*before, f"ufw {narrow}"]


@seldom
def test_a_member_that_sends_from_another_network(trial: Trial) -> None:
    """As a host does that reaches a member through a VPN."""
    lab = trial.lab(2)
    one, other = lab.hosts
    lab.form("--expect", "2")
    other.sh("ip route add 10.8.0.1 dev eth1").expect(0)
    one.sh(f"ip address add 10.8.0.1/32 dev eth1 && ip route add {other.address} dev eth1 src 10.8.0.1").expect(0)
    wait_until("the address is admitted", lambda: from_host(one).passes(other.address, [KUBELET]), 60)


@seldom
def test_ufw_with_many_networks_and_two_interfaces_in_one(trial: Trial) -> None:
    lab = trial.lab(2)
    one, other = lab.hosts
    one.sh("ip link add wlan0 link eth1 type macvlan mode bridge && ip link set wlan0 up && "
           "ip address add 192.168.56.77/24 dev wlan0 metric 600 && sysctl -q net.ipv4.conf.all.rp_filter=2 && "
           "for n in 1 2 3 4 5 6; do ip address add 172.20.$n.1/24 dev eth0; done").expect(0)
    for host in lab.hosts:
        ufw.enable(host)
    one.kpeer("preflight", "--fix", seconds=120)
    assert has_rule(one, "in on eth1 to 192.168.56.0/24 port 7373")
    lab.form("--expect", "2", seconds=200)
    mac = one.sh("ip -br link show wlan0").out.split()[2]
    other.sh(f"ip neighbour replace {one.address} lladdr {mac} dev eth1").expect(0)  # if wlan0 answers ARP first
    wait_until("the other networks are closed", lambda: not has_rule(one, "172.20."), 100)
    assert from_host(other).passes(one.address, ALL) == ALL


@seldom
def test_a_host_without_ipv6(trial: Trial) -> None:
    lab = trial.lab(1)
    lab.hosts[0].sh("sysctl -q net.ipv6.conf.all.disable_ipv6=1 && rm /usr/sbin/ip6tables*").expect(0)
    lab.form("--expect", "1")
    wait_for_ports(lab, set())
    leave_all(lab)


@seldom
def test_saved_rules_do_not_close_a_host_again(trial: Trial) -> None:
    lab = trial.lab(1)
    host = lab.hosts[0]
    lab.form("--expect", "1")
    host.sh(f"mkdir -p /etc/iptables; iptables-save | tee {SAVED} >/root/rules").expect(0)
    set_for_cluster(host, "members_only=false")
    wait_until("the rules are removed", lambda: not host.has("/etc/kpeer/members6.rules"), 30)
    assert "KPEER" not in host.get(SAVED)
    host.run("iptables-restore", "/root/rules").expect(0)
    wait_until("they are removed again", lambda: from_lan(lab).passes(host.address, FOR_MEMBERS) == FOR_MEMBERS, 40)


def add_node_port(host: Host) -> None:
    # What kube-proxy does for a node port. The lab's switch stands in for the pod.
    Outside(host.lab).run("ip", "address", "add", f"{POD}/32", "dev", "lo").expect(0)
    host.sh(f"ip route add {POD} via 192.168.56.1 && iptables -I FORWARD -m conntrack --ctstate DNAT -j ACCEPT && "
            f"iptables -t nat -A PREROUTING -p tcp --dport {NODE_PORT} -j DNAT --to {POD}:80 && "
            f"iptables -t nat -A POSTROUTING -d {POD} -j MASQUERADE").expect(0)


@seldom
def test_discovery_is_closed_again_when_a_late_interface_returns(trial: Trial) -> None:
    lab = trial.lab(2, nics=3)
    stranger, host = add_stranger(lab), lab.hosts[0]
    ufw.enable(host)
    lab.form("--expect", "2")
    host.signal_agent(signal.SIGTERM)
    wait_until("the agent has exited", lambda: not host.agents(), 20)
    host.run("ip", "address", "flush", "dev", "eth1").expect(0)
    host.up()
    wait_until("the public address is opened", lambda: has_rule(host, "203.0.113.0"), 40)
    host.run("ip", "address", "add", f"{host.address}/24", "dev", "eth1").expect(0)
    wait_until("it is closed again", lambda: not has_rule(host, "eth2"), 60)
    assert not stranger.passes(public_address(host), [7373])


@seldom
def test_node_ports_follow_the_rules_for_incoming_traffic(trial: Trial) -> None:
    lab = trial.lab(1, nics=3)
    stranger, host = add_stranger(lab), lab.hosts[0]
    ufw.enable(host)
    host.sh("ufw allow out 1024:65535/tcp && ufw allow in on tailscale0").expect(0)
    lab.form("--expect", "1")
    add_node_port(host)
    assert not stranger.passes(public_address(host), [NODE_PORT])
    host.sh(f"ufw delete allow out 1024:65535/tcp && ufw allow from {STRANGER}").expect(0)
    wait_until("a trusted source is admitted", lambda: stranger.passes(public_address(host), [NODE_PORT]), 40)


@seldom
def test_a_repaired_host_of_an_existing_cluster_can_be_closed(trial: Trial) -> None:
    lab = trial.lab(2)
    for host in lab.hosts:
        ufw.enable(host)
    form_as_before_members_only(lab, lab.hosts, lambda: lab.form("--expect", "2"))
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    worker.sh(f"rm -f {STATE}/executor/known-good.json; kubeadm reset -f").expect(0)
    master.kpeer("repair", worker.name, "--yes", seconds=120).expect(0, "joining again")
    assert has_rule(worker, WIDE)
    set_for_cluster(master, "members_only=true")
    wait_until("the wide rules are gone", lambda: not has_rule(worker, WIDE), 30)
