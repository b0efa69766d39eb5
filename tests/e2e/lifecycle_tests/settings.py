"""Labels, taints, pods on masters and registries, on real Kubernetes with real containerd."""

import base64
import json
import secrets
import stat
import subprocess
import tempfile

from agent_tests.verify import checks
from harness.full import Registry
from harness.lab import wait_until

FORM_SECONDS = 600
CONTAINERD = "/etc/containerd"
CREDENTIALS = "/etc/kpeer/mirror.credentials"
COPY = "/var/lib/kpeer/executor/registries.json"
CA = '/etc/kpeer/the "lab" CA.crt'
MASTER_TAINT = "node-role.kubernetes.io/control-plane=:NoSchedule"
OWN_HOSTS = 'server = "https://quay.io"\n\n[host."https://quay.lab"]\n'
LABELS = "labels: {disk: ssd, node-role.kubernetes.io/storage: '', topology.kubernetes.io/zone: a}\n"
TAINTS = "taints: [dedicated=storage:NoSchedule, fragile:NoExecute]\n"


def node_of(master, host):
    node = master.kubectl("get", "node", host.name, "-o", "json").expect(0).json()
    taints = {f"{each['key']}={each.get('value', '')}:{each['effect']}" for each in node["spec"].get("taints", [])}
    return node["metadata"]["labels"], taints


def reconfigure(host, text):
    host.configure(text)
    return host.kpeer("up", seconds=180).expect(0)


def containerd_files(host):
    return {str(path): (path.stat().st_mode, path.is_file() and path.read_text())
            for path in host.path(CONTAINERD).rglob("*")}


class Mirror:
    """A registry with TLS and a password, on the master. Images are pushed through another one with its storage."""

    def __init__(self, master):
        self.master = master
        self.plain = Registry(master)
        self.plain.push("docker.io/kpeer/web:1", "library/mirrored:1")
        with tempfile.TemporaryDirectory() as directory:
            subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=mirror",
                            "-addext", f"subjectAltName=IP:{master.address}", "-keyout", f"{directory}/key",
                            "-out", f"{directory}/crt"], check=True, capture_output=True, timeout=60)
            with open(f"{directory}/key", encoding="ascii") as key, open(f"{directory}/crt", encoding="ascii") as crt:
                master.put("/etc/mirror.key", key.read(), 0o600)
                certificate = crt.read()
        master.put("/etc/mirror.crt", certificate)
        master.put(CA, certificate)
        self.registry = None
        self.secrets = []
        self.change_password()

    def change_password(self):
        marker = secrets.token_hex(12)
        password = f'{marker}"\\ #:\'${{x}}'
        digest = subprocess.run(["perl", "-e", "print crypt(<STDIN>, '$2a$04$' . 'a' x 22)"], input=password,
                                text=True, capture_output=True, check=True, timeout=30).stdout
        self.master.put("/etc/mirror.htpasswd", f"puller:{digest}\n", 0o600)
        self.master.put(CREDENTIALS, f"puller:{password}\n", 0o600)
        self.secrets += [marker, base64.b64encode(f"puller:{password}".encode()).decode()]
        if self.registry:
            self.registry.kill()
        self.registry = Registry(self.master, 5443, ("/etc/mirror.crt", "/etc/mirror.key"), "/etc/mirror.htpasswd")

    def settings(self, credentials=True):
        own = {"ca": CA, "credentials_file": CREDENTIALS} if credentials else {"ca": CA}
        mirrors = {"mirrors": [f"https://{self.registry.address}"]}
        entries = {"docker.io": mirrors, "quay.io": mirrors, self.registry.address: own,
                   self.plain.address: {"skip_verify": True}}  # wrong: only the worker's own entry works
        return f"registries: {json.dumps(entries)}\n"


def pull(master, host, image):
    """Runs a pod with this image on the host; returns "" or why it could not be pulled."""
    name = f"pull-{secrets.token_hex(3)}"
    spec = {"spec": {"nodeName": host.name, "tolerations": [{"operator": "Exists"}]}}
    master.kubectl("run", name, f"--image={image}", "--image-pull-policy=Always",
                   f"--overrides={json.dumps(spec)}").expect(0)

    def outcome():
        status = master.kubectl("get", "pod", name, "-o", "json").expect(0).json()["status"]
        state = status.get("containerStatuses", [{}])[0].get("state", {})
        failed = state.get("waiting", {}).get("reason") in ("ErrImagePull", "ImagePullBackOff")
        return [state["waiting"]["message"]] if failed else "running" in state and [""]
    why, = wait_until(f"{image} is pulled on {host.name}", outcome, 120)
    master.kubectl("delete", "pod", name, "--wait=false").expect(0)
    return why


def assert_no_secret(host, mirror, printed):
    host.sh("mkdir -p /root/report && cd /root/report && kpeer report && for f in *.tar*; do tar xf $f; done",
            seconds=200).expect(0)
    texts = [printed, host.sh("journalctl --no-pager", seconds=120).expect(0).out]
    texts += [host.kpeer(*words, "-o", "json").text for words in (["config", "print"], ["status"], ["preflight"])]
    report = [path for path in host.path("/root/report").rglob("*") if path.is_file()]
    assert len(report) > 20, report
    public = [path for top in ("/etc/containerd", "/etc/kpeer", "/var/lib/kpeer") for path in host.path(top).rglob("*")
              if path.is_file() and path.stat().st_mode & (stat.S_IRGRP | stat.S_IROTH)]
    texts += [path.read_text(errors="replace") for path in report + public]
    assert not [secret for secret in mirror.secrets for text in texts if secret in text]


def check_labels_and_taints(master, worker, registries):
    labels, taints = node_of(master, worker)
    assert (labels["disk"], labels["node-role.kubernetes.io/storage"]) == ("ssd", ""), labels
    assert taints == {"dedicated=storage:NoSchedule", "fragile=:NoExecute"}, taints
    assert "kpeer/settings-pending:NoSchedule" in worker.get("/var/lib/kubelet/kubeadm-flags.env")
    found = checks(master.kpeer("verify", "-o", "json", seconds=200).expect(0))
    assert worker.name in found["scheduled"][0][1], found

    master.kubectl("label", "node", worker.name, "rack=7", "topology.kubernetes.io/zone=b", "--overwrite").expect(0)
    master.kubectl("taint", "node", worker.name, "quarantine=yes:NoSchedule").expect(0)
    reconfigure(worker, registries + "labels: [disk=nvme, rack=8]\ntaints: [quarantine=yes:NoSchedule]\n")
    labels, taints = node_of(master, worker)
    assert (labels["disk"], labels["rack"], labels["topology.kubernetes.io/zone"]) == ("nvme", "7", "b"), labels
    assert "node-role.kubernetes.io/storage" not in labels and taints == {"quarantine=yes:NoSchedule"}, (labels, taints)
    wait_until("status reports the conflict", lambda: "by hand, and kept: rack" in worker.kpeer("status").text, 60)

    reconfigure(worker, registries)
    labels, taints = node_of(master, worker)
    assert labels["rack"] == "7" and not {"disk", "kpeer/settings"} & set(labels), labels
    assert taints == {"quarantine=yes:NoSchedule"}, taints
    wait_until("the record is deleted", lambda: master.kubectl(
        "get", "configmap", "-n", "kpeer-system", f"kpeer-node-{worker.name}").status != 0, 30)


def check_access(master, worker):
    """A kubelet reads the Secret and cannot change it; a pod's account cannot read it."""
    def may(verb, *who):
        return master.kubectl("auth", "can-i", verb, "secret/kpeer-registries", "-n", "kpeer-system", *who).status == 0
    node = (f"--as=system:node:{worker.name}", "--as-group=system:nodes")
    assert may("get", *node) and not may("patch", *node) and not may("update", *node)
    assert not may("get", "--as=system:serviceaccount:kpeer-system:default")


def await_files(host, what, condition):
    wait_until(what, lambda: condition(host.get(f"{CONTAINERD}/config.toml")) and
               '"pending":true' not in host.sh(f"cat {COPY}").out, 120)


def test_labels_taints_and_registries(trial):
    """The mirror and its files are set on the master only."""
    lab = trial.full(2)
    master, worker = lab.hosts
    mirror = Mirror(master)
    worker.path(f"{CONTAINERD}/certs.d/quay.io").mkdir(parents=True)
    worker.put(f"{CONTAINERD}/certs.d/quay.io/hosts.toml", OWN_HOSTS)
    before = containerd_files(worker)
    own = f"role: worker\nregistries: {json.dumps({mirror.plain.address: {'insecure': True}})}\n"
    master.configure("role: master\n" + mirror.settings())
    worker.configure(own + LABELS + TAINTS)
    printed = "".join(done.text for done in lab.form("--expect", "2", seconds=FORM_SECONDS))
    await_files(worker, "the worker has the credentials", lambda text: mirror.secrets[-1] in text)
    check_labels_and_taints(master, worker, own)
    check_access(master, worker)

    assert pull(master, worker, "mirrored:1") == ""
    assert "ns=docker.io" in mirror.registry.job.text()
    assert pull(master, worker, f"{mirror.plain.address}/library/mirrored:1") == ""
    assert worker.get(f"{CONTAINERD}/certs.d/quay.io/hosts.toml") == OWN_HOSTS
    assert "certs.d/quay.io take precedence" in worker.kpeer("preflight").text

    # Without the credentials, then with new ones. The master's containers stay.
    direct = f"{mirror.registry.address}/library/mirrored:1"
    api_server = master.run("pgrep", "-x", "kube-apiserver").expect(0).out
    assert MASTER_TAINT in node_of(master, master)[1]
    reconfigure(master, "role: master\npods_on_masters: true\n" + mirror.settings(credentials=False))
    assert not node_of(master, master)[1]
    assert "authoriz" in pull(master, master, direct).lower()
    await_files(worker, "the worker has no credentials", lambda text: mirror.secrets[-1] not in text)
    printed += reconfigure(master, "role: master\n" + mirror.settings()).text
    assert MASTER_TAINT in node_of(master, master)[1]
    mirror.change_password()
    printed += master.kpeer("up", seconds=180).expect(0, "registry credentials").text
    assert pull(master, master, direct) == ""
    assert master.run("pgrep", "-x", "kube-apiserver").out == api_server
    await_files(worker, "the worker has the new credentials", lambda text: mirror.secrets[-1] in text)
    assert pull(master, worker, direct) == ""

    master.path(CREDENTIALS).chmod(0o644)
    master.kpeer("up").expect(2, "other users have access", "chmod 600")
    master.path(CREDENTIALS).chmod(0o600)
    for host in lab.hosts:
        assert_no_secret(host, mirror, printed)

    worker.kpeer("leave", "--abandon-pods", seconds=300).expect(0)
    assert containerd_files(worker) == before and not worker.has(COPY)

    # A host that joins later has the registries when it is ready.
    worker.configure("role: worker\n")
    worker.kpeer("up", seconds=FORM_SECONDS).expect(0)
    assert mirror.secrets[-1] in worker.get(f"{CONTAINERD}/config.toml")
    assert pull(master, worker, "mirrored:1") == ""
