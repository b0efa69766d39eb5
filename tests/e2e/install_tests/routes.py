"""Hosts on a network that leads nowhere else."""

from harness.agree import all_ready, master_of, worker_of
from harness.run import seldom

SERVICES = "10.96.0.0/12"


@seldom
def test_a_cluster_without_a_default_route(trial):
    """Without a route of their own, its services would be out of reach for Flannel, which then never starts."""
    lab = trial.full(2)
    for host in lab.hosts:
        host.sh("ip route delete default; ! ip route get 10.96.0.1").expect(0)
    lab.form("--expect", "2", seconds=420)
    all_ready(lab.hosts)
    master_of(lab.hosts).kpeer("verify", seconds=200).expect(0)
    worker = worker_of(lab.hosts)
    assert SERVICES in worker.sh("ip route").out
    worker.kpeer("leave", seconds=200).expect(0)
    assert SERVICES not in worker.sh("ip route; cat /etc/systemd/system/kubelet.service.d/*").out
