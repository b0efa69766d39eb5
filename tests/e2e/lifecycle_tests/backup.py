"""What a cluster needs after its first day, on real Kubernetes: certificates that are renewed, backups, and a master
that is lost."""

import base64
import datetime
import json
import re
import subprocess
import time

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from harness.agree import all_ready, list_objects, master_of
from harness.lab import wait_until
from harness.stick import Stick, invite

PKI = "/etc/kubernetes/pki"
CERTIFICATES = {  # of a control plane, and the authority of each
    "apiserver": "ca", "apiserver-kubelet-client": "ca", "front-proxy-client": "front-proxy-ca",
    "apiserver-etcd-client": "etcd/ca", "etcd/server": "etcd/ca", "etcd/peer": "etcd/ca",
    "etcd/healthcheck-client": "etcd/ca",
}
CONFIGS = ("admin", "controller-manager", "scheduler")
ASKED = "/tmp/asked"
WEB = """apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - {name: web, image: "docker.io/kpeer/web:1", imagePullPolicy: Never, ports: [{containerPort: 80}]}
"""


def ending_soon(old, authority, key, days=1):
    """The same certificate, begun a year ago and over in so many days."""
    day, now = datetime.timedelta(days=1), datetime.datetime.now(datetime.timezone.utc)
    made = x509.CertificateBuilder(subject_name=old.subject, issuer_name=authority.subject, public_key=old.public_key(),
                                   serial_number=x509.random_serial_number(), not_valid_before=now - 364 * day,
                                   not_valid_after=now + days * day)
    for extension in old.extensions:
        made = made.add_extension(extension.value, extension.critical)
    return made.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM).decode()


def age_certificates(master, days=1, configs=CONFIGS):
    """All that kubeadm made for this control plane ends in so many days."""
    authorities = {}
    for name in set(CERTIFICATES.values()):
        authorities[name] = (x509.load_pem_x509_certificate(master.get(f"{PKI}/{name}.crt").encode()),
                             serialization.load_pem_private_key(master.get(f"{PKI}/{name}.key").encode(), None))
    for name, authority in CERTIFICATES.items():
        old = x509.load_pem_x509_certificate(master.get(f"{PKI}/{name}.crt").encode())
        master.path(f"{PKI}/{name}.crt").write_text(ending_soon(old, *authorities[authority], days))
    for name in configs:
        path = master.path(f"/etc/kubernetes/{name}.conf")
        text = path.read_text()
        data = re.search(r"client-certificate-data: (\S+)", text).group(1)
        old = x509.load_pem_x509_certificate(base64.b64decode(data))
        new = base64.b64encode(ending_soon(old, *authorities["ca"], days).encode()).decode()
        path.write_text(text.replace(data, new))


def days_left(pem):
    over = x509.load_pem_x509_certificate(pem.encode()).not_valid_after
    return (over - datetime.datetime.utcnow()).days


def served(host, port):
    """How long the certificate lasts that a port of this host shows."""
    code = f"import ssl; print(ssl.get_server_certificate(('{host.address}', {port})))"
    done = subprocess.run(["nsenter", "-t", str(host.pid), "-n", "/usr/bin/python3", "-c", code], capture_output=True,
                          text=True, check=True, timeout=30)
    return days_left(done.stdout)


def keep_asking(host, kubeconfig):
    """kubectl, again and again, until the file `stop` is there; each answer a line."""
    host.remove("/tmp/stop")
    ask = f"kubectl --kubeconfig {kubeconfig} get --raw /readyz >/dev/null 2>>{ASKED}.why"
    again = f"until [ -e /tmp/stop ]; do {ask} && echo ok || echo failed; sleep 0.5; done >{ASKED}"
    return host.start("sh", "-c", again)


def stop_asking(host, job):
    host.put("/tmp/stop", "")
    job.wait(60)
    answers = host.get(ASKED).split()
    return len(answers), answers.count("failed")


def ends_in_days(host):
    end = host.status()["certificates"]["end"]
    return (datetime.datetime.fromisoformat(end[:19]) - datetime.datetime.utcnow()).days if end else None


def renewed(trial, master, worker):
    """Certificates that end tomorrow: kubectl never notices."""
    age_certificates(master)
    for host in (worker, master):  # with the one that ends tomorrow; each agent looks at it a moment later
        host.kpeer("kubeconfig", "--install").expect(0)
    asking = [(host, keep_asking(host, "/root/.kube/config")) for host in (master, worker)]
    for host in (master, worker):
        wait_until(f"{host.name} tells of the end", lambda host=host: ends_in_days(host) in (0, 1), 60)
    began = time.monotonic()
    wait_until("the master's certificates last a year", lambda: ends_in_days(master) > 300, 120)
    took = time.monotonic() - began
    worker.kpeer("kubeconfig").expect(0)  # it would ask again within ten minutes
    wait_until("the worker's kubeconfig follows", lambda: ends_in_days(worker) > 300, 60)
    wait_until("the new certificates are served", lambda: served(master, 6443) > 300 and served(master, 2379) > 300, 90)
    counts = [stop_asking(host, job) for host, job in asking]
    trial.note(f"certificates renewed in {took:.1f} s; kubectl asked {counts[0][0]} and {counts[1][0]} times")
    assert all(failed == 0 and asked >= 10 for asked, failed in counts), (counts, master.get(f"{ASKED}.why")[-600:])
    for host in (master, worker):
        data = re.search(r"client-certificate-data: (\S+)", host.get("/root/.kube/config")).group(1)
        assert days_left(base64.b64decode(data).decode()) > 300, host.name
    assert master.status()["healthy"]
    assert "kpeer_certificates_end_timestamp_seconds" in master.kpeer("metrics").expect(0).out


def deploy(master):
    """Scheduler and controller manager work with their new certificates."""
    master.put("/tmp/web.yml", WEB)
    master.kubectl("apply", "-f", "/tmp/web.yml").expect(0)
    master.kubectl("create", "configmap", "kept", "--from-literal=word=mine").expect(0)
    wait_for_pods(master, 2)


def wait_for_pods(master, count):
    wait_until(f"{count} pods are ready", lambda: master.kubectl(
        "get", "deployment", "web", "-o", "jsonpath={.status.readyReplicas}").out.strip() == str(count), 120)


def objects(master):
    """Identity of whatever a user or kubeadm made."""
    kinds = ("namespaces,configmaps,services,serviceaccounts,deployments,daemonsets,"
             "roles,clusterroles,clusterrolebindings")
    return {(item["kind"], item["metadata"]["name"], item["metadata"]["uid"]) for item in list_objects(master, kinds)}


def nodes(master):
    """Whether each Node is Ready."""
    items = json.loads(master.kubectl("get", "nodes", "-o", "json").out or '{"items": []}')["items"]
    states = {node["metadata"]["name"]: node["status"]["conditions"] for node in items}
    return {name: ("Ready", "True") in {(c["type"], c["status"]) for c in state} for name, state in states.items()}


def heard(master, since):
    """Nodes whose kubelet has told this control plane since then that it is there."""
    told = master.kubectl("get", "leases", "-n", "kube-node-lease", "-o", "json").out or '{"items": []}'
    return {lease["metadata"]["name"] for lease in json.loads(told)["items"]
            if datetime.datetime.fromisoformat(lease["spec"]["renewTime"][:19]) > since}


def refused(heir, saved):
    """What is wrong with a backup is told, and changes nothing."""
    damaged = bytearray(saved)
    damaged[len(saved) // 2] ^= 1
    for name, content, text in (("damaged", damaged, "damaged"), ("cut", saved[:-100], "damaged or truncated"),
                                ("foreign", saved[:24] + bytes(16) + saved[40:], "another cluster"),
                                ("none", b"x", "not a backup")):
        heir.path(f"/tmp/{name}").write_bytes(bytes(content))
        done = heir.kpeer("restore", "--yes", f"/tmp/{name}")
        assert done.status != 0 and text in done.text, done
    assert not heir.has("/etc/kubernetes/admin.conf")


def restored(trial, heir, other, kept):
    """The heir is the master of the same cluster, and no pod was started anew."""
    before = {host.name: host.pods("/web") for host in (heir, other)}
    assert any(before.values())
    began, since = time.monotonic(), datetime.datetime.utcnow()
    heir.kpeer("restore", "--yes", seconds=300).expect(0, "this host is the master now")
    trial.note(f"restored in {time.monotonic() - began:.1f} s")
    both = {heir.name, other.name}
    wait_until("both Nodes are Ready",
               lambda: nodes(heir) == dict.fromkeys(both, True) and heard(heir, since) >= both, 120)
    trial.note(f"all Nodes Ready after {time.monotonic() - began:.1f} s")
    lost = kept - objects(heir)
    assert not lost, f"{len(lost)} of {len(kept)} objects are gone: {lost}"
    trial.note(f"{len(kept)} objects are there")
    wait_until("the other worker follows", lambda: other.cluster()["founder_name"] == heir.name, 60)
    all_ready([heir, other], 120)
    for host in (heir, other):
        assert before[host.name] <= host.pods("/web"), f"pods on {host.name} were started anew"
    other.kpeer("kubeconfig", "--install").expect(0)
    other.run("kubectl", "get", "nodes").expect(0)
    heir.kubectl("scale", "deployment", "web", "--replicas=3").expect(0)
    wait_for_pods(heir, 3)


def test_certificates_and_a_lost_master(trial):
    lab = trial.full(3)
    lab.form("--expect", "3", seconds=300)
    master = master_of(lab.hosts)
    heir, other = (host for host in lab.hosts if host is not master)
    renewed(trial, master, heir)
    deploy(master)
    kept = objects(master)
    backup = master.kpeer("backup", "/tmp/cluster.backup", "-o", "json").expect(0).json()
    wait_until("both workers keep a copy", lambda: master.status()["backup"]["copies"] == 2, 60)
    trial.note(f"backup of {backup['bytes'] / 1e6:.1f} MB")
    heir.kpeer("backup", "/tmp/cluster.backup").expect(1, f"on {master.name}: sudo kpeer backup FILE")
    heir.kpeer("restore", "--yes").expect(6, "the master is alive")
    saved = master.path("/tmp/cluster.backup").read_bytes()[108:]  # behind the lock that the code opens
    lab.tool("stop", master.name)
    for host in (heir, other):
        wait_until("the master is missed",
                   lambda host=host: "failed" in {m["state"] for m in host.members()["members"]}, 60)
    heir.kpeer("restore", seconds=200).expect(6, "to skip the question: sudo kpeer restore --yes")
    refused(heir, saved)
    restored(trial, heir, other, kept)

    # A reboot keeps the way to the master, and the old one's host joins there.
    lab.tool("stop", other.name)
    lab.tool("start", other.name)
    lab.tool("start", master.name)
    lab.refresh()
    wait_until("the rebooted worker is Ready", lambda: nodes(heir).get(other.name), 120)
    wait_until("the old master learns of it", lambda: "out of date" in master.kpeer("status").text, 120)
    assert master.phase() == "failed"
    assert not master.pods("etcd") and not master.pods("kube-apiserver"), "it serves its old data"
    master.sh("test -s /var/lib/etcd/given-up-*/snap/db").expect(0)
    master.kpeer("leave", "--force", seconds=200).expect(0)
    master.kpeer("up", "--timeout", "10m", seconds=400).expect(0)
    wait_until("the old master's host is a worker", lambda: nodes(heir).get(master.name), 60)
    other.kpeer("leave", seconds=200).expect(0)
    assert not other.has("/etc/kpeer/endpoint.rules") and "KPEER-API" not in other.run("iptables-save").out


def test_all_hosts_are_lost(trial):
    """A file and its code give the cluster back on a host that never saw it, and further ones join there."""
    lab = trial.full(3)
    lab.form("--expect", "3", seconds=300)
    master = master_of(lab.hosts)
    deploy(master)
    local_dns = ("DaemonSet", "coredns-local")  # exists only while the cluster has several hosts
    kept = {each for each in objects(master) if each[:2] != local_dns}
    stick = Stick(master)
    lab.power_off()
    new, other = lab.add(key=False), lab.add(key=False)
    began = time.monotonic()
    line = stick.bring_back(new, 400)
    trial.note(f"the cluster is back after {time.monotonic() - began:.1f} s")
    lost = kept - objects(new)
    assert not lost, f"{len(lost)} of {len(kept)} objects are gone: {lost}"
    trial.note(f"{len(kept)} objects are there")
    wait_for_pods(new, 2)
    invite(new, line, other, 400)
    all_ready([new, other], 120)
    assert nodes(new) == {new.name: True, other.name: True}
    wait_until("the DNS DaemonSet is back", lambda: any(each[:2] == local_dns for each in objects(new)), 120)
    new.kubectl("scale", "deployment", "web", "--replicas=4").expect(0)
    wait_for_pods(new, 4)
    new.kpeer("verify", seconds=200).expect(0)
