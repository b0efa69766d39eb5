"""Host preparation with the real firewalld and NetworkManager."""

from harness import internet, stored
from harness.lab import KEY, Host, wait_until
from harness.public import add_stranger, from_lan, public_address
from harness.run import Trial, seldom
from harness.sites import printed_invitation
from harness.tree import Tree, assert_same
from lifecycle_tests.upgrade import OWN, offer

from .host import RED, checks, fix, undo

CONFIG = "packages: {install: false}\n"
POD = "10.244.1.2"
ADD_POD = f"""set -e
ip netns add pod; ip link add cni0 type veth peer name eth0 netns pod
ip address add 10.244.1.1/24 dev cni0; ip link set cni0 up
ip -n pod address add {POD}/24 dev eth0; ip -n pod link set eth0 up; ip -n pod route add default via 10.244.1.1
"""


def firewall(host: Host, *commands: str) -> str:
    return "".join(host.run("firewall-cmd", *command.split()).expect(0).out for command in commands)


def zones(host: Host) -> list[str]:
    listing = firewall(host, "--list-all-zones", "--permanent --list-all-zones", "--get-policies")
    return [" ".join(sorted(line.split())) for line in listing.splitlines()]


def is_open(client: Host, host: Host, port: int) -> bool:
    """Nothing listens, so an open port refuses the connection. firewalld's rejection is another error."""
    return "refused" in client.run("timeout", "5", "bash", "-c", f": < /dev/tcp/{host.address}/{port}").err


def pings(host: Host, address: str, prefix: str = "") -> bool:
    return host.sh(f"{prefix} ping -c1 -W2 {address}").status == 0


def is_managed(host: Host, link: str) -> bool:
    """Creates the interface. NetworkManager has handled it once it manages a later one."""
    def state(name: str) -> str:
        return host.run("nmcli", "-g", "GENERAL.NM-MANAGED", "device", "show", name).out.strip()

    for number, name in enumerate((link, "later"), 1):
        host.sh(f"ip link add {name} up type bridge && ip address add 10.99.{number}.1/24 dev {name}").expect(0)
    wait_until("NetworkManager manages a new interface", lambda: state("later") == "yes", 10)
    managed = state(link) == "yes"
    host.sh(f"ip link delete {link} && ip link delete later").expect(0)
    return managed


@seldom
def test_the_zone_of_the_interface_is_opened_and_restored(trial: Trial) -> None:
    host, client = trial.bare(2, dnf=[1], config=CONFIG + "flannel: {backend: host-gw}\n").hosts
    host.put("/etc/firewalld/zones/work.xml", '<zone><interface name="eth1"/></zone>\n')
    firewall(host, "--reload", "--permanent --zone=work --add-port=30080/tcp", "--reload")
    client.run("ip", "route", "add", POD, "via", host.address).expect(0)
    assert is_managed(host, "flannel.1") and not is_open(client, host, 10250)
    files, rules = Tree(host.root / "etc"), zones(host)

    trial.note(f"--fix {fix(host).expect(RED).seconds:.0f} s")
    found = checks(host)
    assert found["firewall"] == found["network-manager"] == "ok", found
    assert not is_managed(host, "flannel.1")
    host.sh(ADD_POD).expect(0)
    for _ in range(2):
        assert is_open(client, host, 10250) and not is_open(client, host, 10251)
        assert pings(client, POD) and pings(host, client.address, "ip netns exec pod")
        assert not firewall(host, "--zone=public --list-ports", "--zone=public --list-rich-rules").strip()
        firewall(host, "--reload")

    trial.note(f"--undo {undo(host).expect(0).seconds:.0f} s")
    assert zones(host) == rules, set(zones(host)) ^ set(rules)
    assert_same(files, Tree(host.root / "etc"), "--undo")
    assert is_managed(host, "flannel.1")
    host.run("sysctl", "net.ipv4.ip_forward=1").expect(0)
    assert not pings(client, POD) and not is_open(client, host, 10250)


@seldom
def test_several_zones_and_the_users_later_changes(trial: Trial) -> None:
    host = trial.bare(1, dnf=[1], nics=3, config=CONFIG).hosts[0]
    firewall(host, "--zone=internal --add-source=192.168.56.0/24", "--zone=work --add-interface=eth1")
    host.configure(CONFIG + "firewall: tell\ninterface: eth2\n")
    host.kpeer("preflight").expect(RED, "--zone=public --add-rich-rule='.*172.28.128.0/24.*8472", "cmd --reload")
    host.configure(CONFIG + "interface: eth1\n")
    fix(host).expect(RED)
    assert '"10250"' in firewall(host, "--zone=internal --list-rich-rules")
    firewall(host, "--permanent --zone=internal --add-port=2222/tcp")
    host.run("systemctl", "stop", "firewalld").expect(0)
    undo(host).expect(0)
    host.run("systemctl", "is-active", "firewalld").expect(3)
    assert host.run("firewall-offline-cmd", "--zone=internal", "--list-ports").out.split() == ["2222/tcp"]
    assert not host.run("firewall-offline-cmd", "--zone=internal", "--list-rich-rules").out.strip()
    assert not host.has("/etc/firewalld/zones/trusted.xml")


@seldom
def test_a_public_interface_in_the_same_zone_and_a_narrowed_rule(trial: Trial) -> None:
    lab = trial.bare(1, dnf=[1], nics=3, config=CONFIG + "interface: eth1\n")
    host, stranger, ports = lab.hosts[0], add_stranger(lab), {2379, 6443, 7373, 10250, 30080}
    fix(host).expect(RED)
    assert from_lan(lab).passes(host.address, ports) == ports and not stranger.passes(public_address(host), ports)
    rule = 'rule family="ipv4" {} port port="6443" protocol="tcp" accept'
    for verb, net in (("add", 'source address="192.168.56.12"'), ("remove", 'destination address="192.168.56.0/24"')):
        host.run("firewall-cmd", "--permanent", f"--{verb}-rich-rule", rule.format(net)).expect(0)
    firewall(host, "--reload")
    fix(host).expect(RED)
    assert checks(host)["firewall"] == "ok" and from_lan(lab).passes(host.address, ports) == ports - {6443}


@seldom
def test_flannels_ipip_is_opened(trial: Trial) -> None:
    lab = trial.bare(1, dnf=[1], config=CONFIG + "flannel: {backend: ipip}\n")
    host = lab.hosts[0]
    assert not from_lan(lab).reaches_with_ipip(host)
    fix(host).expect(RED)
    assert from_lan(lab).reaches_with_ipip(host)
    undo(host).expect(0)
    assert not from_lan(lab).reaches_with_ipip(host)


def open_as_an_older_kpeer(host: Host) -> None:
    stored.restore(host, "0.5.0/firewalld")
    firewall(host, "--reload", "--query-port=10250/tcp")


@seldom
def test_the_rules_of_an_older_kpeer_are_removed(trial: Trial) -> None:
    host = trial.bare(1, dnf=[1], config=CONFIG).hosts[0]
    files, rules = Tree(host.root / "etc"), zones(host)
    open_as_an_older_kpeer(host)
    undo(host).expect(0)
    assert zones(host) == rules, set(zones(host)) ^ set(rules)
    assert_same(files, Tree(host.root / "etc"), "--undo")


@seldom
def test_the_rules_of_an_older_kpeer_are_narrowed(trial: Trial) -> None:
    host = trial.bare(1, dnf=[1], config=CONFIG).hosts[0]
    rules = zones(host)
    open_as_an_older_kpeer(host)
    host.kpeer("preflight", seconds=240).expect(RED, "firewalld still has an older kpeer")
    fix(host).expect(RED)
    assert not firewall(host, "--zone=public --list-ports", "--permanent --zone=public --list-ports").strip()
    assert '"10250"' in firewall(host, "--zone=public --list-rich-rules")
    undo(host).expect(0)
    assert zones(host) == rules, set(zones(host)) ^ set(rules)


@seldom
def test_the_invitation_works_while_a_slow_mirror_holds_up_the_first_host(trial: Trial) -> None:
    lab = trial.bare(2, dnf=[1, 2], keys=False, config=f"kubernetes: {OWN}\n")
    internet.connect(lab)
    offer(lab, OWN)
    first, second = lab.hosts
    lab.mirrors.throttle(1)
    inviting = first.up("--invite")
    command = printed_invitation(inviting)
    joining = second.start(*command)
    wait_until("the second host has the key", lambda: second.has(KEY) or not joining.running(), 60)
    assert second.has(KEY), joining.text()
    wait_until("the hosts are linked", lambda: len(first.members()["members"]) == 2, 90)
    assert not first.has("/usr/bin/containerd"), "the installation was not slow enough"
