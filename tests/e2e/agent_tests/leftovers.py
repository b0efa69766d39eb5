"""Hosts that were used before: files of other pod networks, flags of an earlier kubelet, a name that comes back."""

import re

from harness.agree import all_ready, one_cluster, worker_of
from harness.lab import wait_until
from harness.run import seldom

CNI = "/etc/cni/net.d"
BRIDGE = ('{"cniVersion": "1.0.0", "name": "podman", "plugins": [{"type": "bridge", "bridge": "cni-podman0", "ipam": '
          '{"type": "host-local", "ranges": [[{"subnet": "10.88.0.0/16"}]]}}]}\n')


@seldom
def test_files_of_other_pod_networks(trial):
    """Those that come before Flannel's are moved away; one that comes later gives no pod its addresses."""
    lab = trial.lab(2)
    calico = '{"name": "k8s-pod-network", "cniVersion": "0.3.1", "plugins": [{"type": "calico"}]}\n'
    files = {"10-calico.conflist": calico, "05-cilium.conflist": BRIDGE, "00-broken.conf": "{",
             "87-podman-bridge.conflist": BRIDGE}
    for host in lab.hosts:
        host.put("/opt/cni/bin/bridge", "", 0o755)
        for name, text in files.items():
            host.put(f"{CNI}/{name}", text)
    lab.form("--expect", "2")
    one_cluster(lab.hosts)
    worker = worker_of(lab.hosts)
    assert not worker.has(f"{CNI}/10-calico.conflist") and worker.get(f"{CNI}/87-podman-bridge.conflist") == BRIDGE
    worker.kpeer("leave", seconds=90).expect(0)
    assert {name: worker.get(f"{CNI}/{name}") for name in files} == files, "not put back"
    assert not worker.has(f"{CNI}/10-flannel.conflist")


@seldom
def test_flags_of_an_earlier_kubelet(trial):
    """Named with the file that has them, before anything is begun; without them the host joins."""
    lab = trial.lab(2)
    late = lab.hosts[1]
    for host in lab.hosts:
        host.put("/etc/standin/kubernetes-version", "v1.31.4\n")
    late.put("/etc/default/kubelet", 'KUBELET_EXTRA_ARGS="--container-runtime=remote --v=1"\n')
    late.put("/etc/systemd/system/kubelet.service.d/20-old.conf",
             '[Service]\nEnvironment="KUBELET_EXTRA_ARGS=--network-plugin=cni"\n')
    jobs = [host.up("--expect", "2") for host in lab.hosts]
    jobs[1].wait().expect(5, "the kubelet refuses --container-runtime:",
                          "remove --container-runtime from /etc/default/kubelet")
    late.put("/etc/default/kubelet", "")
    late.kpeer("preflight").expect(5, "remove --network-plugin from /etc/systemd/system/kubelet.service.d/20-old.conf")
    late.remove("/etc/systemd/system/kubelet.service.d/20-old.conf")
    late.up().wait().expect(0)
    all_ready(lab.hosts)


@seldom
def test_todays_kubernetes_and_anothers_etcd(trial):
    """By the rules of 1.36, whose kubeadm empties /var/lib/etcd on workers: what kpeer did not make there stays."""
    lab = trial.lab(2)
    data = "/var/lib/etcd/default/member/snap/db"
    for host in lab.hosts:
        host.put("/etc/standin/kubernetes-version", "v1.36.2\n")
        host.put("/etc/kpeer/kpeer.yaml", "ignore_preflight: [all]\n")
    lab.form("--expect", "2")
    one_cluster(lab.hosts)
    worker = worker_of(lab.hosts)
    worker.put(data, "somebody's\n")
    worker.kpeer("leave", seconds=90).expect(0)
    assert worker.get(data) == "somebody's\n"
    assert not worker.has("/etc/kubernetes/kubelet.conf")


@seldom
def test_a_kubelet_that_ends_at_once(trial):
    """The error has the kubelet's last words, the host, the phase and the time, and it comes soon."""
    lab = trial.lab(2)
    for host in lab.hosts:
        host.put("/etc/standin/kubernetes-version", "v1.31.4\n")
        host.put("/etc/default/kubelet", "KUBELET_EXTRA_ARGS=--feature-gates=DynamicKubeletConfig=true\n")
    jobs = [host.up("--expect", "2", "--timeout", "60s") for host in lab.hosts]
    ended = "".join(job.wait(90).text for job in jobs)
    said = "".join(host.kpeer("events", "--no-follow").out for host in lab.hosts)
    found = re.search(r"the kubelet exits as soon as it starts: .*unrecognized feature gate: DynamicKubeletConfig "
                      r"\(kubeadm init on node\d, phase \S+, after \d+ s\)", said)
    assert found, said[-3000:]
    trial.note(found[0])
    assert "try: fix that on this host, then: sudo kpeer up" in ended, ended
    for host in lab.hosts:
        host.put("/etc/default/kubelet", "")
    lab.form()
    one_cluster(lab.hosts)


@seldom
def test_a_start_undoes_what_was_mended(trial):
    """The host's old name and its kernel settings are back, and are mended again."""
    lab = trial.lab(2, cloned=True)
    for host in lab.hosts:
        host.put("/etc/kpeer/kpeer.yaml", "expect: 2\nhostnames: auto\n")
        host.put("/etc/cloud/cloud.cfg", "preserve_hostname: false\n")
    lab.form()
    worker = worker_of(lab.hosts)
    name = worker.run("hostname").out.strip()
    assert worker.get("/etc/cloud/cloud.cfg.d/99-kpeer-hostname.cfg") == "preserve_hostname: true\n"
    worker.put("/etc/rc.local", "#!/bin/sh\necho 0 >/proc/sys/net/ipv4/ip_forward\n"
                                "hostname ubuntu; echo ubuntu >/etc/hostname\nsystemctl default\n", 0o755)
    lab.tool("stop", worker.name)
    lab.tool("start", worker.name)
    lab.refresh()
    wait_until("the start has undone it", lambda: worker.get("/etc/hostname") == "ubuntu\n", 10)
    worker.kpeer("up", seconds=90).expect(0)
    assert worker.run("hostname").out.strip() == name
    worker.sh("cat /proc/sys/net/ipv4/ip_forward").expect(0, "^1$")
    wait_until("all hosts are ready", lambda: all(host.phase() == "ready" for host in lab.hosts), 30)
    one_cluster(lab.hosts)
