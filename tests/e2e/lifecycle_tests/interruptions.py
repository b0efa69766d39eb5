"""Operations on three real masters, each with the acting master's power cut."""

from harness.agree import all_seen
from harness.cluster import Cluster
from harness.operations import KUBEADM_FILE, ConfigApply, Poweroff, UpgradeKpeer, install
from harness.run import Trial

from .masters import BACK_SECONDS, FORM_SECONDS, await_masters

SECONDS = 900
SCHEDULER = """---
apiVersion: kubeadm.k8s.io/v1beta3
kind: ClusterConfiguration
scheduler: {extraArgs: {v: "2"}}
"""


def newer_kpeer(cluster: Cluster, suffix: bytes) -> UpgradeKpeer:
    source = cluster.others[0]
    install(source, suffix)
    source.run("systemctl", "restart", "kpeer").expect(0)
    all_seen(cluster.hosts, BACK_SECONDS)
    return UpgradeKpeer(cluster, source)


def change_the_scheduler(cluster: Cluster) -> None:
    """Each boot has counted as a restart of the old pod, which must not look like a crash of the new one."""
    apply = ConfigApply(cluster, cluster.others[0])
    apply.host.put(KUBEADM_FILE, apply.host.get(KUBEADM_FILE) + SCHEDULER)
    apply.run()
    assert any("--v=2" in cluster.master.arguments(pid) for pid in cluster.master.pods("kube-scheduler"))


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
    change_the_scheduler(cluster)
