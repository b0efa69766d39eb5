"""After `apt-get purge kpeer`, a cluster with the workload restarts, and kubeadm upgrades it as the manual says."""

import datetime
import time

from harness import document
from harness.agree import all_ready
from harness.lab import KEY, STATE, Host, Lab, wait_until
from harness.package import bring
from harness.released import install_release
from harness.run import Trial
from harness.workload import DATABASES, Workload

from .backup import heard, nodes
from .masters import await_masters
from .power import halted
from .upgrade import IMAGES, NEXT, formed, master_of, versions

SECONDS = 600
STABLE_SECONDS = 15
RESOLV_CONF = "/etc/kpeer/resolv.conf"
MOUNTED = "/etc/kpeer/scheduler.txt"
# The steps for which the manual refers to Kubernetes' upgrade guide.
UPGRADE_FIRST_MASTER = 'sudo kubeadm upgrade apply --yes "v$version"'
UPGRADE_OTHER_HOST = "sudo kubeadm upgrade node"
INSTALL_KUBELET = """\
sudo apt-get install -y --allow-change-held-packages "kubelet=$version-*" "kubectl=$version-*" kubernetes-cni
sudo apt-mark hold kubeadm kubelet kubectl cri-tools kubernetes-cni
sudo systemctl daemon-reload && sudo systemctl restart kubelet
"""
CUSTOM = f"""apiVersion: kubeadm.k8s.io/v1beta3
kind: ClusterConfiguration
scheduler:
  extraArgs: {{v: "1"}}
  extraVolumes: [{{name: own, hostPath: {MOUNTED}, mountPath: /own, readOnly: true, pathType: File}}]
"""


def manual(name: str) -> str:
    return document.block(name, ["docs/without-kpeer.md"])


def run(host: Host, commands: str) -> None:
    variables = f"export KUBECONFIG=/etc/kubernetes/admin.conf; version={NEXT}\n"
    host.run("bash", "-ec", variables + commands, seconds=SECONDS).expect(0)


def purge(hosts: list[Host]) -> None:
    for host in hosts:
        document.furnish(host)
        host.run("apt-get", "purge", "-y", "kpeer", seconds=SECONDS).expect(0, "these stop working")
        assert not host.agents() and not any(map(host.has, ("/usr/bin/kpeer", KEY, f"{STATE}/agent")))


def await_nodes(hosts: list[Host], master: Host) -> None:
    """A Node's status is stale until its kubelet has renewed the lease."""
    since, names = datetime.datetime.utcnow(), {host.name for host in hosts}
    wait_until("the kubelets reach the API", lambda: heard(master, since) >= names, 300)
    wait_until("the Nodes are Ready", lambda: all(map(nodes(master).get, names)), 300)


def await_control_plane(master: Host) -> None:
    """A new kubelet restarts it some seconds after its own start."""
    failed_at = time.monotonic()

    def is_stable() -> bool:
        nonlocal failed_at
        if master.kubectl(f"--server=https://{master.address}:6443", "--request-timeout=5s",
                          "get", "--raw", "/readyz").status:
            failed_at = time.monotonic()
        return time.monotonic() > failed_at + STABLE_SECONDS

    wait_until(f"the control plane of {master.name} is stable", is_stable, 300)


def assert_works(hosts: list[Host], workload: Workload) -> None:
    """The client resolves a database's name for each commit."""
    await_nodes(hosts, workload.master)
    since = time.time()

    def silent() -> list[str]:
        recent = workload.availability(time.time() - 3, time.time())
        return [f"{name}: {workload.requests(name)[-1].result}" for name in DATABASES if recent[name].share < 1]

    workload.wait_for("the databases accept commits", silent, 300)
    report = workload.check(since)
    assert not report.lost_commits and not report.unreadable, report


def restart(lab: Lab, hosts: list[Host]) -> None:
    names = {host.name for host in hosts}
    for host in hosts:
        host.run("systemctl", "poweroff")
    wait_until("the hosts are off", lambda: names <= set(halted(lab)), 300)
    lab.tool("start", *names)
    lab.refresh()


def upgrade(hosts: list[Host], master: Host) -> None:
    """The workload has a pod without a controller, and replicas that cannot move."""
    for host in hosts:
        run(host, f"for archive in {IMAGES}/*-{NEXT}.tar; do ctr -n k8s.io images import $archive; done")
    for host in hosts:
        run(host, manual("install kubeadm"))
        run(host, UPGRADE_FIRST_MASTER if host is master else UPGRADE_OTHER_HOST)
        run(master, f"kubectl drain {host.name} --ignore-daemonsets --force --delete-emptydir-data --disable-eviction")
        run(host, INSTALL_KUBELET)
        if host.has("/etc/kubernetes/admin.conf"):
            await_control_plane(host)
        run(master, f"kubectl uncordon {host.name}")
    wait_until("all hosts have the new version", lambda: versions(master) == {f"v{NEXT}"}, 300)


def purge_restart_upgrade(trial: Trial, hosts: list[Host], workload: Workload) -> None:
    """The first host is the workload's master."""
    purge(hosts)
    restart(hosts[0].lab, hosts)
    assert_works(hosts, workload)
    trial.note("purged and restarted")
    run(workload.master, manual("remove pods"))
    upgrade(hosts, workload.master)
    assert_works(hosts, workload)
    trial.note(f"upgraded to {NEXT}")


def install_packages(lab: Lab) -> None:
    for host in lab.hosts:
        host.remove("/usr/bin/kpeer")
        host.run("dpkg", "-i", bring(host, "7.0"), seconds=120).expect(0)


def prepare_release(lab: Lab) -> None:
    install_packages(lab)
    for host in lab.hosts:
        install_release(host)
        host.put(RESOLV_CONF, "nameserver 192.168.56.1\n")


def test_after_a_restore_on_a_worker(trial: Trial) -> None:
    """An earlier release creates and restores the cluster."""
    lab = formed(trial, before=prepare_release)
    lost = master_of(lab)
    heir, worker = hosts = [host for host in lab.hosts if host is not lost]
    with Workload(lost, worker, heir) as workload:
        wait_until("a backup is taken", lambda: lost.kpeer("backup", seconds=120).status == 0, 120)
        wait_until("both workers have a copy", lambda: lost.status()["backup"]["copies"] == 2, 120)
        lab.tool("stop", lost.name)
        wait_until("the master is missed", lambda: all(
            "failed" in {member["state"] for member in host.members()["members"]} for host in hosts), 60)
        heir.kpeer("restore", "--yes", seconds=SECONDS).expect(0)
        workload.master = heir
        await_nodes(hosts, heir)
        heir.kubectl("taint", "node", heir.name, "node-role.kubernetes.io/control-plane-")
        for host in hosts:
            assert host.has("/etc/kpeer/endpoint.rules")
            assert RESOLV_CONF in host.get("/var/lib/kubelet/kubeadm-flags.env")
            host.run("dpkg", "-i", bring(host, "7.1"), seconds=120).expect(0)
        purge_restart_upgrade(trial, hosts, workload)


def mount_file_in_schedulers(hosts: list[Host]) -> None:
    """The first `config apply` after the promotions must leave the other components alone."""
    def other_manifests() -> list[str]:
        return [host.get(f"/etc/kubernetes/manifests/{name}.yaml")
                for host in hosts for name in ("etcd", "kube-apiserver", "kube-controller-manager")]

    before = other_manifests()
    hosts[0].put(MOUNTED, "mounted\n")
    hosts[0].put("/etc/kpeer/kubeadm.yaml", CUSTOM)
    hosts[0].kpeer("config", "apply", seconds=SECONDS).expect(0)
    assert all(MOUNTED in host.get("/etc/kubernetes/manifests/kube-scheduler.yaml") for host in hosts)
    assert other_manifests() == before


def test_with_three_masters(trial: Trial) -> None:
    """Finally the master with the endpoint's address is lost."""
    lab = formed(trial, 3, "--masters", "3", before=install_packages)
    await_masters(trial, lab.hosts, 3, SECONDS)
    all_ready(lab.hosts, 200)
    endpoint = lab.hosts[0].cluster()["endpoint"].partition(":")[0]
    first, second, third = hosts = sorted(lab.hosts, key=lambda host: host.address != endpoint)
    mount_file_in_schedulers(hosts)
    trial.note("config apply changed only the schedulers")
    with Workload(first, second, third) as workload:
        purge_restart_upgrade(trial, hosts, workload)
    lab.tool("stop", first.name)
    run(third, manual("redirect").replace("ENDPOINT", endpoint).replace("ADDRESS", second.address))
    await_nodes([third], third)
    third.run("conntrack", "-L", "--orig-dst", endpoint, "--reply-src", second.address).expect(0, "dport=6443")
