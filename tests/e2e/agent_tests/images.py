"""Hosts as images of clouds, boards and laptops bring them, laid on light hosts."""

import re
import subprocess

from agent_tests.hosts import findings
from agent_tests.keys import code_in
from harness.agree import one_cluster
from harness.lab import KEY, wait_until
from harness.run import seldom

CLOUD = """
iptables -I OUTPUT -d 239.255.73.73 -j DROP
iptables -I OUTPUT -d 192.168.56.255 -j DROP
"""


def in_a_cloud(trial, count=3, **options):
    """Hosts of a network that passes on what is sent to one address, and nothing else."""
    lab = trial.lab(count, **options)
    for host in lab.hosts:
        host.sh(CLOUD).expect(0)
    return lab


def cause(host):
    return host.kpeer("why", "-o", "json").json()["cause"] or {}


# --- hosts that multicast does not reach ----------------------------------------------------------------------------


@seldom
def test_a_switch_that_drops_multicast(trial):
    """Broadcast passes."""
    lab = trial.lab(3, no_multicast=True)
    lab.form("--expect", "3")
    one_cluster(lab.hosts)


@seldom
def test_in_a_cloud_hosts_that_have_spoken_find_each_other(trial):
    """As after a copy of the key from one to the others."""
    lab = in_a_cloud(trial)
    for other in lab.hosts[1:]:
        lab.hosts[0].run("ping", "-c1", other.address).expect(0)
    lab.form("--expect", "3")
    one_cluster(lab.hosts)
    lab.power_off()
    lab.power_on()  # their kernels know nobody now
    for host in lab.hosts:
        host.sh(CLOUD).expect(0)
    jobs = [host.up("--timeout", "300s") for host in lab.hosts]
    for job in jobs:
        job.wait(310).expect(0)


@seldom
def test_where_nobody_is_heard_the_line_is_named_that_helps(trial):
    lab = in_a_cloud(trial)
    first, second, third = lab.hosts
    waiting = first.up("--expect", "3", "--timeout", "300s")
    wait_until("it names the line", lambda: f"--seed {first.address}" in waiting.text(), 30)
    line = re.search(r"sudo (kpeer up --seed [0-9.]+)", cause(first)["next"])[1]
    jobs = [host.start(*line.split(), "--expect", "3", "--timeout", "300s") for host in (second, third)]
    for job in (waiting, *jobs):
        job.wait(310).expect(0)
    one_cluster(lab.hosts)


@seldom
def test_a_code_in_a_cloud(trial):
    lab = in_a_cloud(trial, 2, keys=False)
    first, guest = lab.hosts
    inviting = first.up("--invite", "--expect", "2", "--timeout", "300s")
    code = code_in(inviting)
    joining = guest.up("--code", code, "--seed", first.address, "--expect", "2", "--timeout", "300s")
    wait_until("the guest has the key", lambda: guest.has(KEY), 20)
    for job in (inviting, joining):
        job.wait(310).expect(0)
    one_cluster(lab.hosts)


@seldom
def test_a_group_that_a_host_without_a_key_does_not_hear(trial):
    """It is told by whom it asks, and makes no second group."""
    lab = in_a_cloud(trial, 2)
    first, second = lab.hosts
    second.remove(KEY)
    first.up("--expect", "2")
    wait_until("it runs", first.agents, 20)
    second.run("ping", "-c1", first.address).expect(0)
    second.kpeer("up", seconds=30).expect(6, "a group already exists here", first.address)


# --- Oracle Cloud ---------------------------------------------------------------------------------------------------

ORACLE = """
iptables -A INPUT -m state --state RELATED,ESTABLISHED -j ACCEPT
iptables -A INPUT -p icmp -j ACCEPT
iptables -A INPUT -i lo -j ACCEPT
iptables -A INPUT -p tcp -m state --state NEW -m tcp --dport 22 -j ACCEPT
iptables -A INPUT -j REJECT --reject-with icmp-host-prohibited
"""


@seldom
def test_rules_that_reject_are_the_cause_where_nobody_is_heard(trial):
    lab = trial.lab(2)
    for host in lab.hosts:
        host.sh(ORACLE).expect(0)
    jobs = [host.up("--expect", "2", "--timeout", "300s") for host in lab.hosts]
    for host, job in zip(lab.hosts, jobs, strict=True):
        told = wait_until("the rule is named",
                          lambda host=host: "INPUT" in cause(host).get("text", "") and cause(host), 40)
        assert told["kind"] == "firewall", told
        wait_until("up names it too",
                   lambda job=job: "cause: no other host is found, and the chain INPUT" in job.text(), 30)
        host.sh(told["next"].replace("sudo ", "")).expect(0)
        # The stand-in for CoreDNS has an address of the host. A real pod's packets do not pass the chain INPUT.
        host.sh("iptables -I INPUT -d 10.244.0.0/16 -p udp --dport 53 -j ACCEPT").expect(0)
    for job in jobs:
        job.wait(310).expect(0)


# --- names ----------------------------------------------------------------------------------------------------------


@seldom
def test_fresh_images_share_a_name(trial):
    lab = trial.lab(3)
    for host, name in zip(lab.hosts, ("raspberrypi", "raspberrypi", "kitchen"), strict=True):
        host.sh(f"echo {name} >/etc/hostname; hostname {name}").expect(0)
    lab.form("--expect", "3")
    names = sorted(member["name"] for member in lab.hosts[0].members()["members"])
    assert names == ["kitchen", "raspberrypi-11", "raspberrypi-12"], names
    told = [event["text"] for event in lab.hosts[0].events() if event["event"] == "renamed"]
    assert any("the name comes from their image" in text for text in told), told


# --- one host, looked at --------------------------------------------------------------------------------------------


def finding(host, check):
    return findings(host, check)[0]


def test_what_one_host_is_told(trial):
    host = trial.lab(1).hosts[0]
    host.sh("mkdir -p /run/systemd/system").expect(0)

    host.put("/etc/containerd/config.toml", """version = 2
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc.options]
  SystemdCgroup = true
""")
    told = finding(host, "containerd")
    assert told["level"] == "red" and "runtime_type" in told["detail"], told

    host.put("/etc/environment", "HTTPS_PROXY=http://192.0.2.1:3128\nNO_PROXY=10.0.0.0/8,192.168.0.0/16\n")
    told = finding(host, "proxy")
    assert "does not know the proxy" in told["detail"], told
    host.kpeer("preflight", "--fix")
    assert finding(host, "proxy")["level"] == "ok"
    drop_in = host.get("/etc/systemd/system/containerd.service.d/http-proxy.conf")
    assert 'Environment="HTTPS_PROXY=http://192.0.2.1:3128"' in drop_in, drop_in
    assert "runtime_type" in host.get("/etc/containerd/config.toml")
    host.kpeer("preflight", "--undo").expect(0)
    assert not host.has("/etc/systemd/system/containerd.service.d/http-proxy.conf")

    if host.run("test", "-e", "/sys/module/vxlan").status == 0:
        return  # this kernel has it built in, and lacks it nowhere; test_fix plays one that does
    host.sh("mv /usr/sbin/modprobe /usr/sbin/modprobe.real; printf '#!/bin/sh\ncase \"$*\" in *vxlan*) "
            "echo modprobe: FATAL: Module vxlan not found >&2; exit 1;; esac\n' >/usr/sbin/modprobe; "
            "chmod 755 /usr/sbin/modprobe").expect(0)
    told = finding(host, "modules")
    assert told["level"] == "red" and "host-gw" in told["next"], told
    host.put("/etc/kpeer/kpeer.yaml", "flannel: {backend: host-gw}\n")
    assert "vxlan" not in finding(host, "modules")["detail"]


def test_logs_in_memory(trial):
    """Armbian's and DietPi's: pods would fill 50 MB within days."""
    host = trial.lab(1).hosts[0]
    host.sh("mount -t tmpfs -o size=50m log /var/log").expect(0)
    told = finding(host, "disk")
    assert "are free for /var/log/pods" in told["detail"] and "armbian-ramlog" in told["next"], told
    host.sh("umount --lazy /var/log").expect(0)
    assert finding(host, "disk")["level"] == "ok"


@seldom
def test_a_cloud_that_gives_each_host_a_network_of_its_own(trial):
    """Google's: an address with the prefix 32, and all others behind a router."""
    lab = trial.lab(2, nics=1)
    for host in lab.hosts:
        host.sh(f"ip addr flush dev eth0; ip addr add {host.address}/32 dev eth0; "
                "ip route add 192.168.56.1 dev eth0 scope link; "
                "ip route add default via 192.168.56.1 dev eth0").expect(0)
    subprocess.run(["ip", "netns", "exec", f"lab.{lab.name}.switch", "sysctl", "-qw", "net.ipv4.ip_forward=1"],
                   check=True)
    lab.form("--expect", "2", "--seed", lab.hosts[0].address)
    one_cluster(lab.hosts)
