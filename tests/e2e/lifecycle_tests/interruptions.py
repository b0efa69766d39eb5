"""The five operations on real Kubernetes, each with its terminal hung up and with the acting master's power cut."""

import contextlib
import time
from collections.abc import Iterator

from harness.agree import all_seen
from harness.asker import Asker
from harness.cluster import Cluster
from harness.lab import Lab, wait_until
from harness.operations import KUBEADM_FILE, ConfigApply, Poweroff, Reboot, Upgrade, UpgradeKpeer, hang_up, install
from harness.outside import Outside
from harness.released import LATEST, install_release
from harness.run import Trial
from harness.workload import Workload

from .floating import POOL, service
from .masters import BACK_SECONDS, FORM_SECONDS, await_masters
from .upgrade import CONFIG, NEXT, assert_upgraded, formed

SECONDS = 900
SCHEDULER = """---
apiVersion: kubeadm.k8s.io/v1beta3
kind: ClusterConfiguration
scheduler: {extraArgs: {v: "2"}}
"""


def prepare_hosts(lab: Lab) -> None:
    for host in lab.hosts:
        install_release(host, LATEST)
        host.configure(f"{CONFIG}load_balancer_ips: {POOL[0]}-{POOL[-1]}\n")


def newer_kpeer(cluster: Cluster, suffix: bytes) -> UpgradeKpeer:
    source = cluster.others[0]
    install(source, suffix)
    source.run("systemctl", "restart", "kpeer").expect(0)
    all_seen(cluster.hosts, BACK_SECONDS)
    return UpgradeKpeer(cluster, source)


@contextlib.contextmanager
def losing_no_commit(workload: Workload) -> Iterator[None]:
    """A drain ends the Job and the pod without a controller, so they are started again afterwards."""
    began = time.time()
    yield
    workload.restore()
    report = workload.check(began)
    assert not (report.lost_commits or report.unreadable or report.second_writers), report


@contextlib.contextmanager
def losing_no_request(trial: Trial, name: str, workload: Workload) -> Iterator[None]:
    """Requests to the two slow replicas come from outside the cluster, because every host restarts."""
    workload.apply([service("outside", app="pair")])
    address = wait_until("the pair has an address", lambda: workload.kubectl(
        "get", "service", "outside", "-o", "jsonpath={.status.loadBalancer.ingress[0].ip}"), 60)
    asker = Asker(Outside(workload.master.lab), f"http://{address}/")
    wait_until("the pair responds", lambda: asker.quiet_for() < 1, 60)
    began, earlier = time.monotonic(), len(asker.failures())
    yield
    asker.end()
    failures = asker.failures()[earlier:]
    trial.note(f"{name}: {len(asker.answers()[0])} responses in {time.monotonic() - began:.0f} s, "
               f"{len(failures)} requests failed")
    assert not failures, failures


def interrupt_upgrade(trial: Trial, cluster: Cluster, workload: Workload) -> None:
    """The master loses power once it has its new packages, and the terminal hangs up while a worker is drained."""
    upgrade = Upgrade(cluster, cluster.others[0], NEXT, "--force")
    job = upgrade.host.start(*upgrade.words)
    wait_until("the master has its packages", lambda: upgrade.has_changed_master() or not job.running(), SECONDS)
    assert job.running(), job.wait()
    cluster.cut_acting_master()
    wait_until("the API responds", lambda: cluster.master.kubectl("get", "nodes").status == 0, BACK_SECONDS)
    with losing_no_request(trial, "upgrade", workload):
        wait_until("a worker is drained", lambda: upgrade.is_halfway() or not job.running(), SECONDS)
        hang_up(job)
        upgrade.finish()
    assert_upgraded(cluster.lab, NEXT)


def change_the_scheduler(cluster: Cluster) -> None:
    """Each boot has counted as a restart of the old pod, which must not look like a crash of the new one."""
    apply = ConfigApply(cluster, cluster.others[0])
    apply.host.put(KUBEADM_FILE, apply.host.get(KUBEADM_FILE) + SCHEDULER)
    apply.run()
    assert any("--v=2" in cluster.master.arguments(pid) for pid in cluster.master.pods("kube-scheduler"))


def test_one_master_with_the_workload(trial: Trial) -> None:
    """The last release forms the cluster."""
    cluster = Cluster(formed(trial, before=prepare_hosts), SECONDS)
    first, second = cluster.others
    newer_kpeer(cluster, b"").run()
    with Workload(cluster.master, second, first) as workload:
        for words in (("reboot", "--yes"), ("upgrade", NEXT)):
            first.kpeer(*words, seconds=120).expect(6, "workload/solo", "--force")
        with losing_no_commit(workload), losing_no_request(trial, "reboot", workload):
            Reboot(cluster, first, "--force").survive_hangup()
        with losing_no_commit(workload):
            interrupt_upgrade(trial, cluster, workload)
        with losing_no_commit(workload):
            Poweroff(cluster, first).survive_hangup()
            workload.restore()
            trial.note(Poweroff(cluster, first).survive_power_cut())
            ConfigApply(cluster, first).survive_hangup()
            trial.note(ConfigApply(cluster, first).survive_power_cut())
            newer_kpeer(cluster, b"newer").survive_hangup()
            trial.note(newer_kpeer(cluster, b"newest").survive_power_cut())
            trial.note(Reboot(cluster, first, "--force").survive_power_cut())
            change_the_scheduler(cluster)


def test_another_master_takes_over(trial: Trial) -> None:
    lab = trial.full(3)
    for host in lab.hosts:
        install(host)
    lab.form("--expect", "3", "--masters", "3", seconds=FORM_SECONDS)
    await_masters(trial, lab.hosts, 3)
    cluster = Cluster(lab, SECONDS)
    trial.note(newer_kpeer(cluster, b"newer").survive_power_cut())
    for operation in (ConfigApply, Poweroff):
        host = next(host for host in lab.hosts if host is not cluster.acting_master())
        trial.note(operation(cluster, host).survive_power_cut())
