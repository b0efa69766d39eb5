"""The README on what a new user has: bare Debian with its own kernel, cgroup v2, swap and AppArmor."""

import contextlib
import json
import re
import time
from collections.abc import Iterator

from cluster_tests.readme import assert_no_warnings, config_for, page, remote, result_of
from harness import debian, internet
from harness.agree import all_ready, master_of, worker_of
from harness.lab import Host, Lab, kubernetes, wait_until
from harness.run import Trial
from lifecycle_tests.live import build_dependencies
from lifecycle_tests.upgrade import OWN, offer
from lifecycle_tests.volumes import claims_and_pod
from live import apt, steps

SECONDS = 900
BOOT_ID = "/proc/sys/kernel/random/boot_id"
# What Debian's installer adds to the lab's bare root.
STANDARD = {"bookworm": ("apparmor", "e2fsprogs", "sudo"),
            "trixie": ("apparmor", "e2fsprogs", "sudo", "linux-sysctl-defaults")}
ADD_SWAP = """fallocate -l 512M /swapfile; chmod 600 /swapfile; mkswap /swapfile
echo '/swapfile none swap sw 0 0' >> /etc/fstab"""
ADD_DRIVE = """mkdir /mnt/usb; mkfs.ext4 -q /usb.img 2G
echo '/usb.img /mnt/usb ext4 loop 0 0' >> /etc/fstab; systemctl daemon-reload; mount /mnt/usb"""
POLICY = {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "web"},
          "spec": {"podSelector": {"matchLabels": {"app": "web"}},
                   "ingress": [{"from": [{"podSelector": {"matchLabels": {"allowed": "yes"}}}]}]}}
NOTE = "/data-0/note"


@contextlib.contextmanager
def timed(trial: Trial, name: str) -> Iterator[None]:
    began = time.monotonic()
    yield
    trial.note(f"{name}: {time.monotonic() - began:.0f} s")


def run(host: Host, script: str) -> str:
    return remote(host, SECONDS).run(script).out()


def apply(host: Host, *objects: dict) -> None:
    listed = {"apiVersion": "v1", "kind": "List", "items": objects}
    remote(host, SECONDS).start("kubectl apply -f -", json.dumps(listed).encode()).wait()


def build_package(trial: Trial, release: str) -> bytes:
    """Builds this checkout on a host that shares this machine's kernel, because that is much faster."""
    lab = trial.bare(1, keys=False, mirrors=True, release=release)
    debian.use_complete_mirror(lab.hosts[0], tuple(build_dependencies()))
    package = apt.start_build(remote(lab.hosts[0], SECONDS)).wait().data()
    lab.down()
    trial.labs.remove(lab)
    return package


def wait_for_boot(host: Host, previous: str) -> None:
    wait_until(f"{host.name} reboots", lambda: host.run("cat", BOOT_ID).out not in ("", previous), 300)
    wait_until(f"{host.name} has booted without a failed unit",
               lambda: host.run("systemctl", "is-system-running", "--wait", seconds=300).status == 0, 60)


def install_standard_packages(host: Host, release: str) -> None:
    debian.use_complete_mirror(host, (*debian.COMPLETE, *STANDARD[release]))
    run(host, f"apt-get update; DEBIAN_FRONTEND=noninteractive apt-get install -y {' '.join(STANDARD[release])}")


def install_debian(trial: Trial, release: str) -> Lab:
    lab = trial.bare(2, keys=False, own_kernel=True, release=release, config=config_for(OWN))
    internet.connect(lab)
    offer(lab, OWN)
    for host in lab.hosts:
        host.remove("/usr/bin/kpeer")
        install_standard_packages(host, release)
        run(host, ADD_SWAP)
        previous = host.get(BOOT_ID)
        host.run("systemctl", "reboot")
        wait_for_boot(host, previous)
        run(host, "aa-enabled; grep /swapfile /proc/swaps; test -e /sys/fs/cgroup/cgroup.controllers")
    return lab


def start_cluster(lab: Lab) -> str:
    """Returns the first app's URL."""
    hosts = [remote(host, SECONDS) for host in lab.hosts]
    ups = steps.form(hosts, "")
    nodes = steps.list_nodes(hosts[-1], len(hosts))
    assert len(re.findall(rf" Ready .* v{OWN} ", nodes.out())) == len(hosts), nodes.text()
    app, url = steps.deploy_app(hosts[-1], ups[-1])
    wait_until(f"a page at {url}", lambda: page(lab, url).startswith("pod web-"), 300)
    assert_no_warnings(lab, *map(result_of, [*ups, nodes, app]))
    return url


def assert_prepared(host: Host) -> None:
    assert "/swapfile" not in host.get("/proc/swaps"), host.name
    assert "cgroupDriver: systemd" in host.get("/var/lib/kubelet/config.yaml"), host.name
    assert "cri-containerd.apparmor.d (enforce)" in run(host, "cat /sys/kernel/security/apparmor/profiles"), host.name


def start_client(lab: Lab) -> None:
    """The pod `data` has a volume on the worker, and is the first app's client."""
    user = lab.hosts[-1]
    claim, pod = claims_and_pod("data", 1, worker_of(lab.hosts))
    labels = {"app": "data"}
    template = {"metadata": {"labels": labels}, "spec": pod["spec"]}
    apply(user, claim, {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "data"},
                        "spec": {"selector": {"matchLabels": labels}, "template": template}})
    run(user, f"kubectl rollout status statefulset/data --timeout={SECONDS}s")


def in_client(user: Host, script: str) -> str:
    """The output is empty while the pod does not run."""
    return user.run("kubectl", "exec", "data-0", "--", "sh", "-c", script).out


def wait_for_access(user: Host, is_allowed: bool) -> None:
    """curl exits with 28 after a timeout. The name is resolved first, so that broken DNS is not taken for a policy."""
    request = "nslookup web.default.svc.cluster.local > /dev/null && curl -fsm 10 -o /dev/null web:8080; echo $?"
    status = "0\n" if is_allowed else "28\n"
    wait_until(f"curl exits with {status}", lambda: in_client(user, request) == status, 120)


def check_policy(lab: Lab, url: str) -> None:
    user = lab.hosts[-1]
    apply(user, POLICY)
    wait_for_access(user, False)
    run(user, "kubectl label pod data-0 allowed=yes")
    wait_for_access(user, True)
    assert not page(lab, url), "the policy lets outside clients in"
    run(user, "kubectl delete networkpolicy web")
    wait_until(f"a page at {url}", lambda: page(lab, url), 120)


def verify(lab: Lab) -> None:
    assert_no_warnings(lab, result_of(steps.verify(remote(lab.hosts[-1], SECONDS))))


def back_up_and_restore(lab: Lab) -> None:
    user = lab.hosts[-1]
    run(master_of(lab.hosts), ADD_DRIVE)
    assert in_client(user, f"echo saved | tee {NOTE}") == "saved\n"
    run(user, "sudo kpeer config set backup.repository=/mnt/usb/kpeer; sudo kpeer backup")
    assert in_client(user, f"echo overwritten | tee {NOTE}") == "overwritten\n"
    run(user, "sudo kpeer volumes restore --yes default/data-0")
    wait_until("the volume is restored", lambda: in_client(user, f"cat {NOTE}") == "saved\n", 300)


def reboot_cluster(lab: Lab, url: str) -> None:
    """The command ends when its own host shuts down, so the test follows the hosts."""
    user = lab.hosts[-1]
    previous = {host: host.get(BOOT_ID) for host in lab.hosts}
    done = master_of(lab.hosts).run("sudo", "kpeer", "reboot", "--yes", seconds=SECONDS)
    try:
        for host in lab.hosts:
            wait_for_boot(host, previous[host])
    except AssertionError as error:
        raise AssertionError(f"{error}, after {done}") from None
    all_ready(lab.hosts, SECONDS)
    wait_until(f"a page at {url}", lambda: page(lab, url), 300)
    wait_until("the volume has its data", lambda: in_client(user, f"cat {NOTE}") == "saved\n", 300)
    wait_for_access(user, True)
    wait_until("no Node is cordoned", lambda: "SchedulingDisabled" not in run(user, "kubectl get nodes"), 300)
    for host in lab.hosts:
        assert_prepared(host)


def leave_cluster(lab: Lab) -> None:
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    run(lab.hosts[-1], "kubectl delete statefulset/data pvc/data-0 service/web deployment/web")
    run(worker, "sudo kpeer leave --abandon-volumes")  # The restore has set the previous data aside.
    run(master, "sudo kpeer leave --force")
    for host in lab.hosts:
        run(host, "grep ^/swapfile /proc/swaps; grep ^/swapfile /etc/fstab")
        for path in ("/usr/bin/kubelet", "/usr/bin/containerd", "/etc/kubernetes", "/sys/class/net/flannel.1"):
            assert not host.has(path), f"{host.name} still has {path}"
        assert "kube" not in run(host, "nft list tables; cat /proc/mounts"), host.name


def follow_readme(trial: Trial, release: str) -> None:
    with timed(trial, "build-deb"):
        package = build_package(trial, release)
    lab = install_debian(trial, release)
    for host in lab.hosts:
        apt.start_install(remote(host, SECONDS), package).wait()
    with timed(trial, f"Kubernetes {OWN} and the first app"):
        url = start_cluster(lab)
    for host in lab.hosts:
        assert_prepared(host)
    with timed(trial, "verify"):
        verify(lab)
    start_client(lab)
    wait_for_access(lab.hosts[-1], True)
    if kubernetes.policy_controller():
        with timed(trial, "NetworkPolicy"):
            check_policy(lab, url)
    else:
        trial.note("NetworkPolicy: not tested, because LAB_KUBERNETES has no netpol")
    with timed(trial, "backup and restore"):
        back_up_and_restore(lab)
    with timed(trial, "reboot"):
        reboot_cluster(lab, url)
    with timed(trial, "leave"):
        leave_cluster(lab)


def test_debian_13(trial: Trial) -> None:
    follow_readme(trial, "trixie")


def test_debian_12(trial: Trial) -> None:
    follow_readme(trial, "bookworm")
