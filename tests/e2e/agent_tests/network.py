"""Clusters without Flannel, on light hosts. lifecycle_tests/network.py has the same with real Kubernetes."""

from harness import standin_network as network
from harness.agree import all_ready, master_of, worker_of
from harness.run import seldom

NO_NETWORK = "no pod network is installed"


@seldom
def test_cni_none_on_one_host(trial):
    lab = trial.lab(2)
    jobs = [lab.hosts[0].up("--expect", "2", "--cni", "none"), lab.hosts[1].up("--expect", "2")]
    for job in jobs:
        job.wait(180).expect(0, "joined: ", NO_NETWORK)
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    assert "flannel" not in master.kubectl("get", "daemonsets", "-A", "-o", "name").expect(0).out
    worker.kpeer("status").expect(0, NO_NETWORK)
    worker.kpeer("verify").expect(1, NO_NETWORK)
    for host in lab.hosts:
        host.sh("mkdir -p /opt/cni/bin; touch /opt/cni/bin/ptp\n" + network.setup_script(host)).expect(0)
    for job in [host.up() for host in lab.hosts]:
        assert NO_NETWORK not in job.wait(180).expect(0).text
    all_ready(lab.hosts)
    worker.kpeer("verify", seconds=180).expect(0, "the pod network has assigned 10.244.1[12].")
    worker.kpeer("leave", seconds=180).expect(0)
    network.assert_untouched(worker)
