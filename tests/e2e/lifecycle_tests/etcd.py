"""The version of etcd before an upgrade. The lab has one etcd, so the test gives its image another tag."""

from harness.agree import all_ready
from harness.full import CTR
from harness.lab import Host, Lab, wait_until

from .apply import SECONDS, apply

CLUSTER = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n"
WITH_ETCD_3_6 = "1.34"
WARNING = "rolling upgrade may fail below 3.5.20"


def etcd_images(master: Host) -> list[str]:
    return master.kubectl("-n", "kube-system", "get", "pods", "-l", "component=etcd", "-o",
                          "jsonpath={.items[*].spec.containers[0].image}").out.split()


def report_and_replace_old_patch(lab: Lab) -> None:
    """On three masters that can upgrade to WITH_ETCD_3_6."""
    all_ready(lab.hosts, SECONDS)
    master = lab.hosts[0]
    default = wait_until("etcd's pods are listed", lambda: etcd_images(master), SECONDS)[0]
    old = f"{default.rpartition(':')[0]}:3.5.15-0"
    for host in lab.hosts:
        host.run(*CTR, "images", "tag", default, old).expect(0)
    for text, image in (("etcd: {local: {imageTag: 3.5.15-0}}\n", old), ("", default)):
        apply(master, CLUSTER + text).expect(0)
        wait_until(f"all masters have {image}", lambda image=image: etcd_images(master) == [image] * 3, SECONDS)
        all_ready(lab.hosts, SECONDS)
        plan = master.kpeer("upgrade", WITH_ETCD_3_6, "--dry-run", seconds=SECONDS).expect(0)
        assert (WARNING in plan.text) == (image == old), plan
