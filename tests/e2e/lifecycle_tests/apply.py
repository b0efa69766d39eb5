"""`kpeer config apply` on real Kubernetes: a change, and changes that a component does not survive."""

import json
import time

from harness.agree import all_ready, master_of, worker_of
from harness.asker import Asker
from harness.lab import wait_until

from .custom import FILE, FLAG, MANIFEST, edit, runs_with
from .masters import await_masters

SECONDS = 600
GOOD = """apiVersion: kubeadm.k8s.io/v1beta3
kind: ClusterConfiguration
apiServer:
  certSANs: [k8s.example.com]
  extraArgs: {max-requests-inflight: "500"}
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
maxPods: 150
"""
ADDED = "--max-requests-inflight=500"


def apply(host, text, *flags):
    host.put(FILE, text)
    return host.kpeer("config", "apply", *flags, seconds=SECONDS)


def max_pods(master):
    nodes = json.loads(master.kubectl("get", "nodes", "-o", "json").expect(0).out)["items"]
    return {node["status"]["capacity"]["pods"] for node in nodes}


def assert_applied(lab, master):
    all_ready(lab.hosts, 200)
    assert runs_with(master, ADDED) and runs_with(master, FLAG)
    wait_until("all kubelets have maxPods", lambda: max_pods(master) == {"150"}, 60)
    master.kubectl("get", "--raw", "/readyz", "--tls-server-name=k8s.example.com").expect(0)
    assert "500" in master.kubectl("-n", "kube-system", "get", "configmap", "kubeadm-config", "-o", "yaml").out
    assert "kpeer-config" not in master.kubectl("-n", "kube-system", "get", "secrets").expect(0).out


def test_a_change_and_its_rollback(trial):
    lab = trial.full(2)
    lab.form("--expect", "2", seconds=SECONDS)
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    master.sh("echo 'encrypt_secrets: true' >>/etc/kpeer/kpeer.yaml").expect(0)
    master.kpeer("preflight", seconds=120).expect(0, "Secrets are not encrypted")
    edit(master)
    before = master.get(MANIFEST)
    apply(worker, GOOD.replace("certSANs", "certSans")).expect(2, f"{FILE}:4: unknown field")
    plan = apply(worker, GOOD, "--dry-run", "-o", "json").expect(0).json()
    assert "+ KubeletConfiguration.maxPods: 150" in plan["changes"] and not plan["applied"], plan
    assert master.get(MANIFEST) == before

    done = apply(worker, GOOD).expect(0, f"{worker.name}: the kubelet has the new configuration")
    trial.note(f"applied in {done.seconds:.0f} s")
    assert_applied(lab, master)

    done = apply(worker, GOOD.replace("inflight", "inflihgt")).expect(1, "unknown flag: --max-requests-inflihgt")
    trial.note(f"a misspelled flag was rolled back in {done.seconds:.0f} s: {done.err.strip()}")
    assert_applied(lab, master)

    apply(master, GOOD + "imageGCHighThresholdPercent: 50\n").expect(2, "imageGCLowThresholdPercent")
    broken = GOOD.replace('"500"', '"600"') + "evictionHard: {memory.free: 100Mi}\n"  # fails only at the start
    done = apply(master, broken).expect(1, "memory.free", "all hosts have the old configuration")
    trial.note(f"a kubelet's wrong setting was rolled back in {done.seconds:.0f} s: {done.err.strip()}")
    assert_applied(lab, master)


def test_each_field_is_applied_or_refused(trial):
    """Networks from the file; then new names for etcd, and a reset that keeps the user's file."""
    lab = trial.full(1)
    host, = lab.hosts
    base = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nnetworking:\n  podSubnet: 10.50.0.0/16\n"
    patch, own = "/etc/kpeer/patches/corednsdeployment.yaml", "/etc/kubernetes/pki/oidc-ca.crt"
    host.put(own, "mine")
    host.put(FILE, base)
    host.put(patch, "spec: {replicas: three}\n")
    host.kpeer("config", "validate").expect(2, "spec.replicas must be a number")
    host.put(patch, "spec: {replicas: 1}\n")
    lab.form("--expect", "1", "--interface", "eth1", seconds=SECONDS)
    host.kubectl("get", "nodes", "-o", "jsonpath={.items[0].spec.podCIDR}").expect(0, "^10.50.")

    kubelet = GOOD[GOOD.index("---"):]
    for more, field in (("  dnsDomain: demo.internal", "dnsDomain"), ("dns: {imageTag: v1.12.1}", "dns.imageTag"),
                        ("kubernetesVersion: v1.99.1", "kubernetesVersion"),
                        (kubelet + "featureGates: {Gone: true}", "unrecognized feature gate: Gone")):
        apply(host, base + more).expect(2, field)
    running = host.pods("etcd") | host.pods("kube-apiserver")
    apply(host, base + "etcd: {local: {serverCertSANs: [etcd.example], peerCertSANs: [peer.example]}}").expect(0)
    pki = "/etc/kubernetes/pki/etcd"
    for name in ("etcd.example:2379", "peer.example:2380"):
        host.run("curl", "-sS", "--http1.1", "--noproxy", "*", "--resolve", f"{name}:{host.address}", "--cacert",
                 f"{pki}/ca.crt", "--key", f"{pki}/peer.key", "--cert", f"{pki}/peer.crt",
                 f"https://{name}/version").expect(0, "etcdserver")
    assert host.pods("etcd") | host.pods("kube-apiserver") == running

    host.kpeer("leave", "--force", seconds=SECONDS).expect(0)
    assert host.sh("find /etc/kubernetes/pki -type f").out.split() == [own] and not host.pods("etcd")


def test_three_masters_keep_answering(trial):
    lab = trial.full(4)
    lab.form("--expect", "4", "--masters", "3", seconds=SECONDS)
    await_masters(trial, lab.hosts, 3)
    all_ready(lab.hosts, 200)
    askers = {host.name: Asker(host, f"https://{host.cluster()['endpoint']}/readyz") for host in lab.hosts}
    wait_until("the API answers", lambda: all(asker.quiet_for() < 1 for asker in askers.values()), 60)
    began = time.monotonic()
    done = apply(lab.hosts[0], GOOD.partition("---")[0]).expect(0)
    silences = {name: round(asker.silence(began), 1) for name, asker in askers.items()}
    trial.note(f"applied in {done.seconds:.0f} s; the longest silences of the API, in seconds: {silences}")
    assert max(silences.values()) < 15, silences
    assert sum(runs_with(host, ADDED) for host in lab.hosts) == 3
