"""A host's own clock moves a year ahead, and nothing restarts.

Before Kubernetes 1.33, the API server's certificate for its calls to itself has then expired, besides those in files.
"""

import time

from cluster_tests.readme import INSTALL_KUBEADM
from harness import by_hand, internet
from harness.lab import Host, kubernetes, wait_until
from harness.run import Trial
from lifecycle_tests.upgrade import VERSIONS, formed, offer

SECONDS = 900
WEB_IMAGE = "docker.io/kpeer/web:1"
# The sandbox image is the one that kubeadm lists, because the host has no other.
PREPARE = r"""set -e
apt-get install -y containerd
sysctl -w net.ipv4.ip_forward=1
modprobe br_netfilter
pause=$(kubeadm config images list --kubernetes-version {version} | grep /pause:)
containerd config default | sed "s|registry.k8s.io/pause:[0-9.]*|$pause|" > /etc/containerd/config.toml
systemctl restart containerd
for archive in /opt/versions/{version}/images/*.tar; do ctr -n k8s.io images import "$archive"; done"""


def find_old_version() -> str:
    old = [each for each in (*kubernetes.older(), kubernetes.version()) if int(each.split(".")[1]) < 33]
    assert old, f"there is no version before 1.33 beside {kubernetes.describe()}"
    return old[-1]


def move_clock(host: Host) -> None:
    host.run("date", "--set", "+366 days").expect(0)


def assert_creates_pods(host: Host, version: str) -> None:
    """The API server's admission plugins learn of a new namespace and its ServiceAccount by calls to itself."""
    host.run("ctr", "-n", "k8s.io", "images", "import", f"/opt/versions/{version}/images/web.tar",
             seconds=SECONDS).expect(0)
    host.kubectl("create", "namespace", "later").expect(0)
    host.kubectl("-n", "later", "create", "deployment", "web", f"--image={WEB_IMAGE}").expect(0)
    host.kubectl("-n", "later", "rollout", "status", "deployment/web", f"--timeout={SECONDS}s",
                 seconds=SECONDS + 60).expect(0)
    wait_until("why finds no fault", lambda: host.kpeer("why", seconds=SECONDS).status == 0, SECONDS)


def test_an_adopted_cluster_creates_pods(trial: Trial) -> None:
    version = find_old_version()
    lab = trial.bare(1, own_kernel=True, bind=f"{VERSIONS}:/opt/versions")
    host, = lab.hosts
    internet.connect(lab)
    offer(lab, version)
    host.sh(INSTALL_KUBEADM.format(minor=kubernetes.minor(version)), seconds=SECONDS).expect(0)
    host.sh(PREPARE.format(version=version), seconds=SECONDS).expect(0)
    by_hand.make_cluster(lab)
    host.kubectl("taint", "node", host.name, "node-role.kubernetes.io/control-plane-").expect(0)

    move_clock(host)
    assert host.kubectl("get", "nodes", "--request-timeout=5s").status != 0
    began = time.monotonic()
    host.kpeer("up", "--adopt", "--yes", seconds=SECONDS).expect(0)
    assert_creates_pods(host, version)
    trial.note(f"Kubernetes {version}: a new pod runs {time.monotonic() - began:.0f} s after the command")


def test_a_cluster_of_kpeer_creates_pods(trial: Trial) -> None:
    """Without any command."""
    version = find_old_version()
    host, = formed(trial, 1, versions=(version,), own_kernel=True).hosts

    move_clock(host)
    began = time.monotonic()
    wait_until("the certificates are renewed",
               lambda: any("step-finished certificates-renew" in line for line in host.log_tail(200)), SECONDS)
    wait_until("the API server is ready", lambda: host.kubectl("get", "--raw", "/readyz").status == 0, SECONDS)
    assert_creates_pods(host, version)
    trial.note(f"Kubernetes {version}: a new pod runs {time.monotonic() - began:.0f} s after the jump")
