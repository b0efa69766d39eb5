"""An adoption installs the packages that a hand-made Node lacks, with the real apt and dpkg."""

from bench.bare import install_by_hand
from cluster_tests.readme import config_for
from harness import by_hand, internet
from harness.lab import Host, Lab, kubernetes, wait_until
from harness.run import Trial

from .adoption import SECONDS, assert_nodes_ready

# apt's PATH has /usr/sbin before /usr/bin. dpkg asks for a package's files once it has marked it as half installed.
WRAPPER = "/usr/sbin/dpkg-deb"
HELD = "/run/unpacking-is-held"
HOLD_UNPACKING = f"""#!/bin/sh
[ "$1" = --fsys-tarfile ] || exec /usr/bin/dpkg-deb "$@"
rm {WRAPPER} && sync && touch {HELD}
exec sleep infinity
"""


def read_status(host: Host, package: str) -> str:
    return host.run("dpkg-query", "-W", "-f", "${db:Status-Status}", package).out


def cut_power_during_unpacking(lab: Lab, host: Host) -> None:
    host.put(WRAPPER, HOLD_UNPACKING)
    host.run("chmod", "+x", WRAPPER).expect(0)
    job = host.up("--adopt", "--yes")
    wait_until("dpkg unpacks a package", lambda: host.has(HELD), SECONDS)
    printed = job.text()
    lab.tool("pause", host.name)  # Otherwise dpkg may outlive its child, and undo the unpacking.
    lab.tool("stop", host.name)
    lab.tool("start", host.name)
    lab.refresh()
    wait_until("containerd answers", lambda: host.run("ctr", "version").status == 0, SECONDS)
    assert read_status(host, "cri-tools") == "half-installed", printed + host.run("dpkg", "--audit").text


def assert_packages_are_consistent(host: Host) -> None:
    assert host.run("dpkg", "--audit").expect(0).out == ""
    host.run("apt-get", "check").expect(0)
    assert read_status(host, "cri-tools") == "installed"


def test_a_power_cut_leaves_dpkg_working(trial: Trial) -> None:
    """After the cut, the master's user repeats the adoption, and the worker's user gives it up. Neither waits
    for the kubelet, which usually starts before containerd and then restarts."""
    lab = trial.bare(2, config=config_for(kubernetes.version()))
    master, worker = lab.hosts
    internet.connect(lab)
    install_by_hand(lab)
    for host in lab.hosts:
        host.put("/etc/sysctl.d/k8s.conf", "net.ipv4.ip_forward=1\n")
    by_hand.make_cluster(lab)

    cut_power_during_unpacking(lab, master)
    by_hand.adopt_with_key(master)
    assert_packages_are_consistent(master)
    assert read_status(master, "conntrack") == "installed"

    cut_power_during_unpacking(lab, worker)
    worker.kpeer("leave", seconds=SECONDS).expect(0)
    assert_packages_are_consistent(worker)
    assert_nodes_ready(master, lab.hosts)
