"""A host on which a user installed kubeadm before: its packages' files are no old cluster, and stay."""

from harness.run import seldom

from .formation import CACHE, CONFIG, IMAGES, UP_SECONDS, assert_nodes, plug_in_stick
from .host import fix
from .runtimes import KUBELET_FLAGS

INSTALL = """cd /srv/debs && echo 'deb [trusted=yes] file:/srv/debs ./' > /etc/apt/sources.list &&
for deb in *.deb; do
    dpkg-deb -f $deb
    printf 'Filename: ./%s\\nSize: %s\\nSHA256: %.64s\\n\\n' $deb $(stat -c %s $deb) "$(sha256sum $deb)"
done > Packages &&
apt-get update && apt-get -y install kubeadm kubelet kubectl && rm Packages && : > /etc/apt/sources.list"""
OWN_DISK = "mkdir -p /var/lib/etcd/lost+found"


@seldom
def test_after_a_reboot_and_again_after_leaving(trial):
    lab = trial.bare(1, bind=f"{CACHE}/images:{IMAGES}", config=CONFIG)
    host = lab.hosts[0]
    plug_in_stick(host)
    host.sh(f"{INSTALL} && {OWN_DISK}", seconds=UP_SECONDS).expect(0)
    host.put("/etc/default/kubelet", KUBELET_FLAGS)
    fix(host).expect(0)
    lab.power_cut(host)
    for _ in range(2):
        done = host.kpeer("up", "--expect", "1", "--interface", "eth1", seconds=UP_SECONDS).expect(0)
        assert "cause:" not in done.text, done
        assert_nodes(host, [host])
        host.kpeer("leave", "--force", seconds=UP_SECONDS).expect(0)
        assert "missing" not in host.run("dpkg", "--verify", "kubelet", "kubeadm", "kubernetes-cni").out
        assert host.has("/etc/kubernetes/manifests/.kubelet-keep") and host.has("/var/lib/etcd/lost+found")
        assert host.get("/etc/default/kubelet") == KUBELET_FLAGS
