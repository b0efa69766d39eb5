"""Kubernetes 1.23 from the legacy repository, with another pod range and a worker with 1 CPU and 1 GB."""

from harness.agree import master_of, nodes_of
from harness.lab import Skip, kubernetes
from harness.run import seldom
from install_tests.formation import IMAGES, UP_SECONDS, assert_pods_answer

LEGACY = "kubernetes/apt"


@seldom
def test_version_1_23_forms(trial):
    """With containerd: kube-proxy under Docker needs a capability that lab hosts may lack."""
    if not kubernetes.seed():
        raise Skip(f"{kubernetes.SEED} comes from conda-forge, and this lab has {kubernetes.describe()}")
    parts = kubernetes.cache() / "versions" / kubernetes.SEED
    config = (f"expect: 2\nkubernetes: {kubernetes.SEED}\npod_cidr: 10.10.0.0/16\n"
              f"packages:\n  mirror: http://192.168.56.1/kubernetes\nimages:\n  archives: {IMAGES}\n")
    lab = trial.bare(1, mirrors=True, bind=f"{parts}/images:{IMAGES}", config=config)
    worker = lab.add(cpus=1, memory="1G")
    for package in (parts / "debs").glob("*.deb"):
        served = lab.mirrors.folder / LEGACY / "pool" / package.name
        served.unlink(missing_ok=True)
        served.symlink_to(package)
    lab.mirrors.sign(LEGACY)
    done = lab.form(seconds=UP_SECONDS)
    trial.note(f"formed in {max(each.seconds for each in done):.0f} s")
    master = master_of(lab.hosts)
    assert master is not worker
    assert nodes_of(master) == {host.name: (True, host.address) for host in lab.hosts}
    told = master.kubectl("get", "nodes", "-o", "jsonpath={.items[*].status.nodeInfo.kubeletVersion}").expect(0)
    assert told.out.split() == [f"v{kubernetes.SEED}"] * 2, told
    assert_pods_answer(master, lab.hosts)
    master.kubectl("get", "pods", "-o", "jsonpath={.items[*].status.podIP}").expect(0, r"^10\.10\.")
