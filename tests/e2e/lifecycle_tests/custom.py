"""A customized cluster on real Kubernetes: what its owner configured or edited by hand is there after each way in
which kpeer regenerates a control plane."""

import base64
import json

from cryptography import x509
from harness.agree import all_ready, nodes_of
from harness.lab import wait_until
from harness.released import install_release
from harness.stick import Stick, invite

from . import upgrade
from .defaults import check_defaults
from .masters import PROMOTE_SECONDS, await_masters

MANIFEST = "/etc/kubernetes/manifests/kube-apiserver.yaml"
FILE = "/etc/kpeer/kubeadm.yaml"
NAME = "k8s.example.com"
FLAG = "--event-ttl=2h0m0s"
POLICY = "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules:\n- {level: Metadata, resources: [{resources: [secrets]}]}\n"
# In the older API version, which kpeer converts.
KUBEADM = f"""apiVersion: kubeadm.k8s.io/v1beta3
kind: ClusterConfiguration
apiServer:
  certSANs: [{NAME}]
  extraArgs:
    audit-policy-file: /etc/kubernetes/audit/policy.yaml
    audit-log-path: /var/log/kubernetes/audit.log
    audit-log-maxage: 30
  extraVolumes:
  - {{name: audit, hostPath: /etc/kubernetes/audit, mountPath: /etc/kubernetes/audit, readOnly: true}}
  - {{name: audit-log, hostPath: /var/log/kubernetes, mountPath: /var/log/kubernetes, pathType: DirectoryOrCreate}}
controllerManager:
  extraArgs: {{bind-address: 0.0.0.0}}
scheduler:
  extraArgs: {{bind-address: 0.0.0.0}}
etcd:
  local:
    extraArgs: {{listen-metrics-urls: "http://0.0.0.0:2381"}}
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
maxPods: 150
---
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
metricsBindAddress: 0.0.0.0:10249
"""
PATCH = "spec: {containers: [{name: kube-scheduler, resources: {requests: {cpu: 42m}}}]}\n"
# As in "Encrypting Confidential Data at Rest" of the Kubernetes documentation.
ENCRYPTION = f"""apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - aescbc: {{keys: [{{name: key1, secret: {base64.b64encode(bytes(range(32))).decode()}}}]}}
  - identity: {{}}
"""
CONFIG_MAPS = {"kube-proxy": ("strictARP: false", "strictARP: true"),
               "kubelet-config": ("httpCheckFrequency: 0s", "httpCheckFrequency: 21s"),
               "coredns": ("cache 30", "cache 31")}
WORD = "plain-text-of-the-secret"


def customize(host):
    host.put(FILE, KUBEADM)
    host.put("/etc/kpeer/patches/kube-scheduler.yaml", PATCH)
    host.put("/etc/kubernetes/audit/policy.yaml", POLICY)
    host.sh("echo 'encrypt_secrets: true' >>/etc/kpeer/kpeer.yaml").expect(0)


def runs_with(host, flag):
    return any(flag in host.arguments(pid) for pid in host.pods("kube-apiserver"))


def edit(master, *replacements):
    """Edits the API server's manifest, adding FLAG, and waits until the server runs by it."""
    text = master.get(MANIFEST)
    for old, added in (("    - kube-apiserver\n", f"    - {FLAG}\n"), *replacements):
        assert old in text, old
        text = text.replace(old, old + added, 1)
    master.put("/tmp/edited.yaml", text, 0o600)
    master.run("cp", "/tmp/edited.yaml", MANIFEST).expect(0)
    wait_until("the API server has the flag", lambda: runs_with(master, FLAG), 120)
    wait_until("it is ready", lambda: master.kubectl("get", "--raw", "/readyz").status == 0, 120)


def add_secret(master):
    master.kubectl("create", "secret", "generic", "kept", f"--from-literal=word={WORD}").expect(0)


def check_secret_and_flag(host, provider):
    """Asks this master's own API server."""
    own = ("--server", f"https://{host.address}:6443")
    word = wait_until(f"{host.name} reads the Secret", lambda: host.kubectl(
        *own, "get", "secret", "kept", "-o", "jsonpath={.data.word}").out, 120)
    assert base64.b64decode(word).decode() == WORD
    database = host.path("/var/lib/etcd/member/snap/db")
    wait_until("etcd writes the Secret to its database", lambda: b"/secrets/default/kept" in database.read_bytes(), 60)
    stored = database.read_bytes()
    assert f"k8s:enc:{provider}:".encode() in stored and WORD.encode() not in stored, host.name
    assert runs_with(host, FLAG), host.name


def check_all(trial, step, hosts):
    masters = [host for host in hosts if host.has(MANIFEST)]
    for host in masters:
        host.path("/var/log/kubernetes/audit.log").write_text("")
        check_secret_and_flag(host, "secretbox")
        wait_until("the request is audited", lambda h=host: '"kept"' in h.get("/var/log/kubernetes/audit.log"), 30)
        certificate = x509.load_pem_x509_certificate(host.get("/etc/kubernetes/pki/apiserver.crt").encode())
        names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        assert NAME in names.get_values_for_type(x509.DNSName), host.name
        check_defaults(host)
        assert "cpu: 42m" in host.get("/etc/kubernetes/manifests/kube-scheduler.yaml"), host.name
    nodes = json.loads(masters[0].kubectl("get", "nodes", "-o", "json").expect(0).out)["items"]
    assert [node["status"]["capacity"]["pods"] for node in nodes] == ["150"] * len(hosts)
    trial.note(f"{step}: all is there on {len(masters)} of {len(hosts)} hosts")


def refuses(host, old, new, *texts):
    host.put(FILE, KUBEADM.replace(old, new))
    host.kpeer("preflight", seconds=120).expect(5, *texts)
    host.put(FILE, KUBEADM)


def formed(trial, count, upgrades):
    """The last host has the files, and so becomes the master."""
    flags = ("--interface", "eth1") if count == 1 else ()
    if upgrades:
        lab = upgrade.formed(trial, count, *flags, before=lambda lab: customize(lab.hosts[-1]))
    else:
        lab = trial.full(count)
        customize(lab.hosts[-1])
        refuses(lab.hosts[-1], "certSANs", "certSans", f"{FILE}:4: unknown field")
        refuses(lab.hosts[-1], "maxPods", "maxpods", f"{FILE}:22: unknown field")
        refuses(lab.hosts[-1], "audit/policy.yaml", "audit/none.yaml", f"{FILE}:6: ", "does not exist")
        lab.form("--expect", str(count), *flags, seconds=upgrade.UP_SECONDS)
    master = lab.hosts[-1]
    assert master.has(MANIFEST)
    assert master.status()["hand_edits"] is None
    add_secret(master)
    edit(master)
    check_all(trial, "created", lab.hosts)
    for port in (10257, 10259, 2381, 10249):  # the metrics of docs/customizing.md, from outside the loopback
        master.run("bash", "-c", f"exec 3<>/dev/tcp/{master.address}/{port}").expect(0)
    return lab, master


def promote(trial, lab, master):
    master.kpeer("masters", "3", seconds=PROMOTE_SECONDS).expect(0)
    await_masters(trial, lab.hosts, 3)
    all_ready(lab.hosts, 200)
    check_all(trial, "masters 3", lab.hosts)


def upgrade_once(trial, lab, master):
    """An edit that cannot be carried is announced, and a copy is kept."""
    scheduler = "/etc/kubernetes/manifests/kube-scheduler.yaml"
    before = master.pods("kube-scheduler")
    master.path(scheduler).write_text(master.get(scheduler).replace("failureThreshold: 8", "failureThreshold: 9"))
    wait_until("the scheduler has restarted", lambda: master.pods("kube-scheduler") - before and master.run(
        "bash", "-c", "exec 3<>/dev/tcp/127.0.0.1/10259").status == 0, 120)
    all_ready(lab.hosts, 200)
    master.kpeer("upgrade", upgrade.NEXT_MINOR, "--dry-run", seconds=120).expect(0, "would not keep: livenessProbe")
    master.kpeer("upgrade", upgrade.NEXT_MINOR, seconds=upgrade.UPGRADE_SECONDS).expect(0)
    assert upgrade.versions(master) == {f"v{upgrade.NEXT}"}
    master.sh("grep 'failureThreshold: 9' /var/lib/kpeer/edited-manifests/kube-scheduler-*.yaml").expect(0)
    check_all(trial, "upgrade", lab.hosts)


def move(trial, lab, master):
    count = sum(host.has(MANIFEST) for host in lab.hosts)
    for host in lab.hosts:
        lab.tool("address", host.name, f"192.168.56.{100 + host.number}")
    lab.refresh()
    wanted = {host.name: (True, host.address) for host in lab.hosts}
    wait_until("all Nodes are at their new addresses", lambda: any(
        nodes_of(host, may_be_away=True) == wanted for host in lab.hosts if host.has(MANIFEST)), 300)
    all_ready(lab.hosts, 200)
    await_masters(trial, lab.hosts, count)
    check_all(trial, "new address", lab.hosts)


def restore_file(trial, lab, version=None):
    """`version`: what a bare host has to install. Returns the new master, and its line that invites hosts."""
    acting = next(host for host in lab.hosts if host.name == lab.hosts[0].cluster()["founder_name"])
    for name, (old, edited) in CONFIG_MAPS.items():
        text = acting.kubectl("-n", "kube-system", "get", "configmap", name, "-o", "yaml").expect(0, old).out
        acting.put("/tmp/edited.yaml", text.replace(old, edited))
        acting.kubectl("replace", "-f", "/tmp/edited.yaml").expect(0)
    stick = Stick(acting)
    lab.power_off()
    new = lab.add(key=False)
    if version:
        upgrade.offer_images(new, version)
    line = stick.bring_back(new, 600)
    check_all(trial, "restore FILE", [new])
    for name, (_, edited) in CONFIG_MAPS.items():
        new.kubectl("-n", "kube-system", "get", "configmap", name, "-o", "yaml").expect(0, edited)
    wait_until("status names the edit", lambda: new.status()["hand_edits"] == "kube-apiserver.yaml", 120)
    return new, line


def test_whole_life(trial):
    lab, master = formed(trial, 3, upgrades=True)
    promote(trial, lab, master)
    upgrade_once(trial, lab, master)
    move(trial, lab, master)
    new, line = restore_file(trial, lab, upgrade.NEXT)
    worker = lab.add(key=False)
    upgrade.offer_images(worker, upgrade.NEXT)
    invite(new, line, worker, upgrade.UP_SECONDS)
    check_all(trial, "a new worker", [new, worker])


def test_one_host_moves_and_is_restored(trial):
    lab, master = formed(trial, 1, upgrades=False)
    move(trial, lab, master)
    restore_file(trial, lab)


def test_one_host_is_upgraded_and_restored(trial):
    lab, master = formed(trial, 1, upgrades=True)
    upgrade_once(trial, lab, master)
    restore_file(trial, lab, upgrade.NEXT)


def backed_up(master):
    """None while an automatic backup runs."""
    done = master.ask("backup")
    return done.json() if done.status == 0 else None


def test_secrets_encrypted_by_hand(trial):
    """A worker takes over, with the key file that only the lost master had."""
    lab = trial.full(2)
    lab.form("--expect", "2", seconds=upgrade.UP_SECONDS)
    master, heir = sorted(lab.hosts, key=lambda host: not host.has(MANIFEST))
    master.put("/etc/kubernetes/enc/enc.yaml", ENCRYPTION, 0o600)
    edit(master, ("    - kube-apiserver\n", "    - --encryption-provider-config=/etc/kubernetes/enc/enc.yaml\n"),
         ("    volumeMounts:\n", "    - {name: enc, mountPath: /etc/kubernetes/enc, readOnly: true}\n"),
         ("  volumes:\n", "  - {name: enc, hostPath: {path: /etc/kubernetes/enc, type: DirectoryOrCreate}}\n"))
    add_secret(master)
    wait_until("status names the edit", lambda: master.status()["hand_edits"] == "kube-apiserver.yaml", 120)
    backup = wait_until("a backup is taken", lambda: backed_up(master), 60)
    assert "warning" not in backup, backup
    wait_until("the worker has it", lambda: heir.sh(f"ls /var/lib/kpeer/backups/*{backup['digest']}").status == 0, 60)
    lab.tool("stop", master.name)
    wait_until("the master is missed", lambda: "failed" in {m["state"] for m in heir.members()["members"]}, 60)
    heir.kpeer("restore", "--yes", seconds=300).expect(0)
    check_secret_and_flag(heir, "aescbc")


def test_printed_defaults_and_an_old_backup(trial):
    """kubeadm's complete output with two lines changed. Then a backup of the latest release, on a new host."""
    lab = trial.full(2)
    host, old = lab.hosts
    printed = host.run("kubeadm", "config", "print", "init-defaults", "--component-configs",
                       "KubeletConfiguration,KubeProxyConfiguration").expect(0).out
    host.put(FILE, printed.replace("apiServer: {}", f"apiServer:\n  certSANs: [{NAME}]")
             .replace("kind: KubeletConfiguration", "kind: KubeletConfiguration\nmaxPods: 150"))
    lab.form("--expect", "1", "--interface", "eth1", hosts=[host], seconds=upgrade.UP_SECONDS)
    host.kubectl("get", "--raw", "/readyz", f"--tls-server-name={NAME}").expect(0)
    host.kubectl("get", "nodes", "-o", "jsonpath={.items[0].status.capacity.pods}").expect(0, "^150$")
    host.kpeer("verify", seconds=120).expect(0)
    lab.tool("stop", host.name)

    install_release(old)
    lab.form("--expect", "1", "--interface", "eth1", hosts=[old], seconds=upgrade.UP_SECONDS)
    add_secret(old)
    stick = Stick(old)
    lab.tool("stop", old.name)
    new = lab.add(key=False)
    stick.bring_back(new, 600)
    new.kubectl("get", "secret", "kept").expect(0)
    new.kpeer("verify", seconds=120).expect(0)
