"""Who reaches which port: with the real ufw, with saved iptables rules, and on a public address without a firewall."""

import json
import signal
from collections.abc import Callable

from harness import stored, ufw
from harness.agree import all_ready, master_of
from harness.lab import CONFIG, STATE, Host, Lab, wait_until
from harness.public import STRANGER, add_stranger, from_host, from_lan, public_address, public_address6
from harness.run import Trial, seldom

from .hosts import findings
from .newer import restart
from .why import finds

API, ETCD, KUBELET, KPEER, NODE_PORT = 6443, 2379, 10250, 7373, 30080
FOR_MEMBERS = {ETCD, 2380, KUBELET}
ALL = FOR_MEMBERS | {22, API, KPEER, NODE_PORT}
SAVED = "/etc/iptables/rules.v4"
# The chains INPUT and FORWARD of Oracle Cloud's Ubuntu images, from canonical/microk8s#1692.
REJECT_THE_REST = """for rule in '-m state --state RELATED,ESTABLISHED' '-p icmp' '-i lo' '-p tcp --dport 22'; do
    iptables -A INPUT $rule -j ACCEPT
done
for chain in INPUT FORWARD; do iptables -A $chain -j REJECT --reject-with icmp-host-prohibited; done"""


def set_for_cluster(host: Host, setting: str) -> None:
    host.kpeer("config", "set", setting).expect(0)


def wait_for_ports(lab: Lab, wanted: set[int]) -> None:
    """Of those for members, as a device in the hosts' own network finds them."""
    wait_until(f"the ports {wanted} are open", lambda: all(
        from_lan(lab).passes(host.address, FOR_MEMBERS) == wanted for host in lab.hosts), 100)


def form_as_before_members_only(lab: Lab, with_ufw: list[Host], form: Callable[[], object]) -> None:
    """Leaves the cluster as kpeer 0.6.0 did: open, without firewall.json, and with that release's rules in ufw."""
    for host in with_ufw:
        for command in stored.restore(host, "0.6.0/ufw")["commands"]:
            host.sh(command).expect(0)
    for host in lab.hosts:
        host.configure("firewall: tell\n")
    form()
    for host in lab.hosts:
        host.signal_agent(signal.SIGTERM)
        wait_until("the agent has exited", lambda: not host.agents(), 20)
        host.remove(CONFIG)
        host.remove(f"{STATE}/executor/firewall.json")
        host.kpeer("up", seconds=120).expect(0)
    all_ready(lab.hosts)


def leave_all(lab: Lab) -> None:
    master = master_of(lab.hosts)
    for host in sorted(lab.hosts, key=lambda host: host is master):
        host.kpeer("leave", "--force", seconds=120).expect(0)


def test_a_public_address_without_a_firewall(trial: Trial) -> None:
    lab = trial.lab(2, nics=3)
    stranger = add_stranger(lab)
    for done in lab.form("--expect", "2", "--interface", "eth2"):
        done.expect(0, r"note: on the public address 203\.0\.113\.1\d, anyone can reach the API.*only members")
    one, other = lab.hosts
    one.address, other.address = map(public_address, lab.hosts)
    assert stranger.passes(public_address(one), ALL) == stranger.passes(public_address6(one), ALL) == ALL - FOR_MEMBERS
    assert from_host(other).passes(public_address(one), ALL) == ALL
    assert from_host(other).enters_tunnel(one, public_address(one))
    assert not stranger.enters_tunnel(one, public_address(one))
    assert not stranger.enters_tunnel(one, public_address(one), forged_source="10.244.1.9")
    assert "public address" not in one.kpeer("up").expect(0).text

    set_for_cluster(one, f"members_only_except={STRANGER}")
    wait_until("the exception holds", lambda: stranger.passes(public_address(other), ALL) == ALL, 30)
    leave_all(lab)
    assert "KPEER" not in one.sh("iptables-save; ip6tables-save; cat /etc/kpeer/*.rules").text


@seldom
def test_nodes_without_kpeer_second_addresses_and_lost_rules(trial: Trial) -> None:
    lab = trial.lab(2)
    lab.form("--expect", "2")
    master, worker = sorted(lab.hosts, key=lambda host: host is not master_of(lab.hosts))
    worker.sh("ip address add 192.168.56.77/24 dev eth1 && "
              f"ip route add {master.address} dev eth1 src 192.168.56.77").expect(0)
    worker.sh("iptables -t mangle -F; iptables -t mangle -X").expect(0)
    wait_for_ports(lab, set())
    wait_until("the second address is admitted", lambda: from_host(worker).passes(master.address, FOR_MEMBERS), 60)
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "foreign"},
            "status": {"addresses": [{"type": "InternalIP", "address": "192.168.56.1"}]}}
    master.sh("kubectl --kubeconfig /etc/kubernetes/admin.conf apply -f -", text=json.dumps(node)).expect(0)
    wait_for_ports(lab, FOR_MEMBERS)
    master.kubectl("delete", "node", "foreign").expect(0)
    wait_for_ports(lab, set())
    set_for_cluster(master, "members_only=false")
    wait_for_ports(lab, FOR_MEMBERS)
    assert "KPEER" not in worker.sh("iptables-save -t mangle; ip6tables-save; cat /etc/kpeer/*.rules").text


def test_ufw_is_opened_on_the_clusters_network_and_stays_narrow(trial: Trial) -> None:
    lab = trial.lab(2, nics=3)
    stranger = add_stranger(lab)
    one, other = lab.hosts
    ufw.enable(one)
    before = ufw.snapshot(one)
    lab.form("--expect", "2")[0].expect(0, r"note: kpeer has opened no port on the public address 203\.0\.113\.11")
    assert stranger.passes(public_address(one), ALL) == stranger.passes(public_address6(one), ALL) == {22}
    assert from_lan(lab).passes(one.address, ALL) == ALL - FOR_MEMBERS
    assert from_host(other).passes(one.address, ALL) == ALL
    assert not stranger.enters_tunnel(one, public_address(one), forged_source=other.address)

    narrow = f"allow from {other.address} to any port {API} proto tcp"
    one.sh(f"ufw {narrow} && ufw delete allow in on eth1 to 192.168.56.0/24 port {API} proto tcp && "
           "ufw delete allow in on eth1 to 192.168.56.0/24 port 30000:32767 proto tcp").expect(0)
    restart(one)
    wait_until("a rule that was only deleted is back", lambda: from_lan(lab).passes(one.address, [NODE_PORT]), 60)
    all_ready(lab.hosts)
    assert not from_lan(lab).passes(one.address, [API])
    leave_all(lab)
    one.sh(f"ufw delete {narrow}").expect(0)
    assert ufw.snapshot(one) == before, set(ufw.snapshot(one)) ^ set(before)


@seldom
def test_an_existing_cluster_is_closed_only_on_request(trial: Trial) -> None:
    lab = trial.lab(2, nics=3)
    stranger = add_stranger(lab)
    one = lab.hosts[0]
    ufw.enable(one)
    before = ufw.snapshot(one)
    wide = ufw.added(one) + stored.read("0.6.0/ufw")["facts"]["commands"]
    form_as_before_members_only(lab, [one], lambda: lab.form("--expect", "2", "--interface", "eth1"))
    late = lab.add()
    lab.form("--interface", "eth1", hosts=[late])
    others = [host for host in lab.hosts if host is not one]
    wait_until("the late host is as open as its cluster", lambda: all(
        from_lan(lab).passes(host.address, FOR_MEMBERS) == FOR_MEMBERS for host in others), 60)
    one.kpeer("status").expect(0, "any host can reach etcd", "kpeer config set members_only=true")
    assert ufw.added(one) == wide and KUBELET in stranger.passes(public_address(one), ALL)

    set_for_cluster(one, "members_only=true")
    wait_for_ports(lab, set())
    wait_until("the wide rules are gone", lambda: stranger.passes(public_address(one), ALL) == {22}, 60)
    wait_until("the warning is gone", lambda: "members_only" not in one.kpeer("status").text, 30)
    all_ready(lab.hosts)
    leave_all(lab)
    assert ufw.snapshot(one) == before, set(ufw.snapshot(one)) ^ set(before)


def test_saved_rules_that_reject_the_rest(trial: Trial) -> None:
    lab = trial.lab(2)
    for host in lab.hosts:
        host.sh(f"{REJECT_THE_REST}; mkdir -p /etc/iptables; iptables-save >{SAVED}").expect(0)
    one, other = lab.hosts
    saved, live = one.get(SAVED), one.run("iptables", "-S").out
    one.kpeer("preflight").expect(5, "iptables blocks required traffic")
    lab.form("--expect", "2")
    one.sh(f"iptables -F INPUT && grep '^-A INPUT' {SAVED} | xargs -L1 iptables").expect(0)  # as at boot
    assert from_host(other).passes(one.address, ALL | {80}) == ALL
    assert [each["level"] for each in findings(one, "firewall")] == ["ok"]
    one.put(SAVED, one.get(SAVED) + "# a later edit\n")
    leave_all(lab)
    assert (one.get(SAVED), one.run("iptables", "-S").out) == (saved + "# a later edit\n", live)


@seldom
def test_why_names_rules_that_kpeer_does_not_change(trial: Trial) -> None:
    lab = trial.lab(2)
    for host in lab.hosts:
        host.sh(REJECT_THE_REST).expect(0)
    jobs = [host.up("--expect", "2", "--seed", other.address) for host, other in zip(lab.hosts, lab.hosts[::-1])]
    finds(lab.hosts[0], "firewall", lab.hosts[0], "the chain INPUT")
    for job in jobs:
        job.process.send_signal(signal.SIGINT)
