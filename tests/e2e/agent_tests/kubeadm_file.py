"""The user's kubeadm.yaml before there is a cluster."""

from harness.lab import wait_until
from harness.run import Trial, seldom

from .operations import form, upgrade_to_patch, with_packages

FILE = "/etc/kpeer/kubeadm.yaml"
CLUSTER = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n"
PODS = "10.50.0.0/16"


def test_commands_read_it(trial: Trial) -> None:
    host, = trial.lab(1).hosts
    host.put("/etc/kpeer/patches/more/etcd.yaml", "spec: {priority: 1}\n")
    for command in (["config", "validate"], ["preflight", "-o", "json"]):
        assert "patches/more: kpeer does not apply patches in a subdirectory" in host.kpeer(*command).text, command
    host.sh("rm -r /etc/kpeer/patches").expect(0)
    host.put(FILE, "a: [\n")
    host.kpeer("config", "validate").expect(2, f"{FILE}:2: invalid YAML")
    host.kpeer("config", "validate", FILE).expect(2, f"{FILE}:2: invalid YAML")
    host.put(FILE, CLUSTER + "apiServer: {extraArgs: {anonymous-auth: false}}\n")
    host.kpeer("preflight").expect(5, "--anonymous-auth=false")
    host.put(FILE, CLUSTER + f"networking: {{podSubnet: {PODS}}}\netcd: {{local: {{imageRepository: r.example}}}}\n")
    host.kpeer("config", "validate").expect(0, "and the patches: valid")
    host.kpeer("config", "print").expect(0, f"pod_cidr +{PODS} +kubeadm.yaml")
    host.kpeer("images", "list").expect(0, "r.example/etcd:")


@seldom
def test_its_pod_network_is_never_ignored(trial: Trial) -> None:
    lab = trial.lab(2)
    other, holder = lab.hosts
    holder.put(FILE, CLUSTER + f"networking: {{podSubnet: {PODS}}}\nkubernetesVersion: stable-1.20\n")
    other.configure("pod_cidr: 10.244.0.0/16\n")
    for host in lab.hosts:
        host.kpeer("up", "--expect", "2", "--timeout", "2s", seconds=60).expect(4)
    wait_until("the other host knows the conflict", lambda: PODS in other.kpeer("why").text, 60)
    holder.kpeer("preflight", seconds=60).expect(5, "networks of\\s+kubeadm.yaml")
    assert not any(host.has("/etc/kubernetes/admin.conf") for host in lab.hosts)
    other.configure("")
    other.kpeer("up", seconds=120).expect(0)
    assert other.cluster()["pod_cidr"] == PODS and other.cluster()["founder_name"] == holder.name
    holder.path(FILE).unlink()
    assert "stays" not in holder.kpeer("up", seconds=120).expect(0).text


@seldom
def test_its_version_prevents_no_upgrade(trial: Trial) -> None:
    lab = with_packages(trial.lab(2))
    holder = lab.hosts[0]
    holder.put(FILE, CLUSTER + "kubernetesVersion: v1.20.2\n")
    upgrade_to_patch(form(lab), holder, 3).run().expect(0, "all hosts have Kubernetes v1.20.3")
    holder.kpeer("config", "apply", "--dry-run").expect(0, "warning: .* is v1.20.2, but kpeer uses v1.20.3")
