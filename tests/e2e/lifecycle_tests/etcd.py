"""The version of etcd before an upgrade. The lab has one etcd, so the test gives its image another tag."""

from harness.agree import all_ready
from harness.full import CTR
from harness.lab import Host, Skip, wait_until
from harness.run import Trial

from .apply import SECONDS, apply
from .masters import await_masters
from .upgrade import NEXT_MINOR, formed

CLUSTER = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n"
WARNING = "rolling upgrade may fail below 3.5.20"


def etcd_images(master: Host) -> list[str]:
    return master.kubectl("-n", "kube-system", "get", "pods", "-l", "component=etcd", "-o",
                          "jsonpath={.items[*].spec.containers[0].image}").out.split()


def test_an_old_patch_is_reported_and_replaced(trial: Trial) -> None:
    if NEXT_MINOR != "1.34":
        raise Skip(f"Kubernetes {NEXT_MINOR} does not bring etcd 3.6")
    lab = formed(trial, 3, "--masters", "3")
    await_masters(trial, lab.hosts, 3)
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
        plan = master.kpeer("upgrade", NEXT_MINOR, "--dry-run", seconds=SECONDS).expect(0)
        assert (WARNING in plan.text) == (image == old), plan
