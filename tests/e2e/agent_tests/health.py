"""Ready means ready: what breaks on a formed cluster is told by every command, and over when it is mended."""

import datetime
import re
import time

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from agent_tests.why import finds, stop, up
from harness.agree import all_ready, master_of, worker_of
from harness.lab import Host, wait_until
from harness.run import Trial, seldom
from harness.user import COMMAND

MINUTE = 60
CERTIFICATE = "/var/lib/kubelet/pki/kubelet-client-current.pem"
END = "-----END CERTIFICATE-----\n"
NAME_SERVER = r"""
use IO::Socket::INET;
$| = 1;
my $server = IO::Socket::INET->new(LocalAddr => "127.0.0.1", LocalPort => 53, Proto => "udp") or die;
while (defined $server->recv(my $question, 512)) {
    $server->send(substr($question, 0, 2) . "\x81\x80" . substr($question, 4));
    print "asked\n" unless $seen{$question}++;
}
"""


def formed(trial, count=2):
    """A lab whose hosts look at themselves four times as often, by their heartbeat."""
    lab = trial.lab(count)
    for host in lab.hosts:
        host.put("/etc/kpeer/kpeer.yaml", "heartbeat: 250ms\n")
    for job in [host.up("--expect", str(count)) for host in lab.hosts]:
        job.wait(120).expect(0)
    all_ready(lab.hosts)
    return lab


def metric(host, name):
    return int(re.search(rf"^{name} (\d+)$", host.kpeer("metrics").expect(0).out, re.MULTILINE).group(1))


def sick(host, other, words):
    """All commands here, and those of another host, say so, in the same words. Returns the words, what to do, and after
    how many seconds all of them had told it."""
    began = time.monotonic()

    def told():
        done = host.kpeer("status", "-o", "json")
        return done.status == 1 and re.search(words, done.json()["error"] or "") and done.json()

    status = wait_until(f"{host.name} tells: {words}", told, MINUTE)
    text, hint = status["error"], status["hint"]
    assert hint and status["phase"] == "failed" and not status["healthy"], status
    assert text in host.kpeer("status").expect(1).out
    assert metric(host, "kpeer_healthy") == 0
    why = host.kpeer("why", seconds=90).expect(1)
    assert text in why.out and hint in why.out, why
    events = [event for event in host.events() if event["event"] == "health-lost"]
    assert events and re.search(words, events[-1]["text"]), events

    def seen():
        row = next(m for m in other.members()["members"] if m["name"] == host.name)
        return row["phase"] == "failed" and (row["note"] or "")[:80] == text[:80]

    wait_until(f"{other.name} sees it in its list of members", seen, 20)
    took = time.monotonic() - began
    again = host.kpeer("up", "--timeout", "20s", seconds=60)  # it tells it, and tries again
    assert text in again.text, again
    return text, hint, took


def well(host):
    wait_until(f"{host.name} is well again", lambda: host.kpeer("status").status == 0, MINUTE)
    assert metric(host, "kpeer_healthy") == 1


def mended(host, fault, words):
    """A fault that is told, and over without anybody's doing. On the way it may look like another one. Returns after
    how many seconds it was told."""
    def told():
        return [event for event in host.events() if event["event"] in ("health-lost", "health-back")]

    before = len(told())
    host.sh(fault).expect(0)
    began = time.monotonic()
    wait_until(f"{host.name} tells: {words}",
               lambda: any(re.search(words, event["text"]) for event in told()[before:]), MINUTE)
    took = time.monotonic() - began
    wait_until(f"{host.name} has mended it", lambda: told()[-1]["event"] == "health-back", 3 * MINUTE)
    well(host)
    return took


def test_kubelet_and_runtime(trial):
    lab = formed(trial)
    worker, master = worker_of(lab.hosts), master_of(lab.hosts)
    worker.run("systemctl", "stop", "kubelet").expect(0)  # during maintenance, say: nobody starts it behind one's back
    _, hint, _ = sick(worker, master, "^the kubelet was stopped on this host$")
    worker.kpeer("up", "--timeout", "60s", seconds=90).expect(
        1, "the kubelet was stopped on this host", re.escape(hint))
    worker.sh(hint.replace("sudo ", "")).expect(0)
    well(worker)
    for program in ("containerd", "kubelet"):  # what ended by itself is started again
        # A kubelet that is still starting exits with its runtime, and kpeer then restarts both.
        kill = f"kill -9 $(cut -d' ' -f1 /run/standin/{program}.pid)"
        wait_until(f"{program} is killed", lambda kill=kill: worker.sh(kill).status == 0, MINUTE)
        wait_until(f"{program} runs again", lambda program=program: worker.running(program), MINUTE)
    well(worker)
    worker.orders("systemctl-start containerd fail")
    worker.sh("kill -9 $(cut -d' ' -f1 /run/standin/containerd.pid)").expect(0)
    sick(worker, master, "^the container runtime containerd does not run")
    worker.orders()
    worker.kpeer("up", "--timeout", "60s", seconds=90).expect(0)
    well(worker)


def fill_disk(host, folder):
    host.sh(f"mkdir -p {folder} && mount -t tmpfs -o size=64k tmpfs {folder}").expect(0)
    host.sh(f"head -c 65536 /dev/zero >{folder}/full").expect(0)


def lose_name_server(host):
    """The host gets a name server that stops after kpeer has seen it work. The first query can be the cluster DNS's."""
    server = host.start("perl", "-e", NAME_SERVER)
    host.put("/etc/resolv.conf", "nameserver 127.0.0.1\n")
    wait_until("the name server is asked", lambda: server.text().count("asked") >= 2, MINUTE)
    server.end()


@seldom
def test_a_deleted_node_stays_deleted(trial):
    """A restart of the master's agent makes each worker check whether a rollback has lost its Node."""
    lab = formed(trial)
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    stop(master)
    master.kubectl("delete", "node", worker.name).expect(0)
    up(master)
    wait_until("the worker knows why it has no Node", lambda: any(
        f"no Node {worker.name} any more: it was deleted" in (event.get("text") or "")
        for event in worker.events()), MINUTE)
    assert worker.name not in master.kubectl("get", "nodes").expect(0).out
    worker.run("systemctl", "restart", "kubelet").expect(0)
    all_ready(lab.hosts)


@seldom
def test_host_under_a_node(trial):
    lab = formed(trial)
    worker, master = worker_of(lab.hosts), master_of(lab.hosts)
    folder = "/var/lib/containerd"
    fill_disk(worker, folder)
    sick(worker, master, f"of the disk of {folder} are free")
    worker.sh(f"umount {folder}").expect(0)
    well(worker)
    lose_name_server(worker)
    sick(worker, master, "^the name server 127.0.0.1 does not answer")
    worker.put("/etc/resolv.conf", "")
    well(worker)
    for fault, words in (("ip link del cni0", "^pods on this host do not answer"),
                         ("rm /etc/cni/net.d/*", r"^after an edit of \S+/10-flannel.conflist, "
                          "the configuration of the pod network in /etc/cni/net.d is gone")):
        mended(worker, fault, words)


@seldom
def test_address_and_clock(trial):
    lab = formed(trial, 3)
    worker, master = worker_of(lab.hosts), master_of(lab.hosts)
    worker.sh(f"ip addr del {worker.address}/24 dev eth1").expect(0)
    wait_until("the loss is told", lambda: worker.kpeer("status").status == 1 and
               f"has lost its address {worker.address}" in worker.kpeer("status").out, MINUTE)
    worker.kpeer("why", seconds=90).expect(1, "has lost its address")
    worker.kpeer("up", "--timeout", "5s", seconds=60).expect(1, "has lost its address")
    assert metric(worker, "kpeer_healthy") == 0 and metric(master, "kpeer_ready_members") == 2
    worker.sh(f"ip addr add {worker.address}/24 dev eth1").expect(0)
    well(worker)
    stop(worker)
    up(worker, clock=-21 * 86400)
    sick(worker, master, "^the clock of .* is 21 days behind the group's")


def certificate_file(host):
    """Behind the kubelet's link, which leads elsewhere when it is followed from outside of the host."""
    return host.run("readlink", "-f", CERTIFICATE).expect(0).out.strip()


def end_certificate(master, host):
    """Gives the kubelet's certificate an end in the past, by the cluster's own authority."""
    place = certificate_file(host)
    now = datetime.datetime.utcnow()
    authority = x509.load_pem_x509_certificate(master.get("/etc/kubernetes/pki/ca.crt").encode())
    key = serialization.load_pem_private_key(master.get("/etc/kubernetes/pki/ca.key").encode(), None)
    text = host.get(place)
    begin, end = text.index("-----BEGIN CERTIFICATE"), text.index(END) + len(END)
    old = x509.load_pem_x509_certificate(text[begin:end].encode())
    new = x509.CertificateBuilder(authority.subject, old.subject, old.public_key(), x509.random_serial_number(),
                                  now - datetime.timedelta(400), now - datetime.timedelta(1))
    for extension in old.extensions:
        new = new.add_extension(extension.value, extension.critical)
    signed = new.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM).decode()
    host.put(place, text[:begin] + signed + text[end:], 0o600)


def is_renewed(host):
    text = host.get(certificate_file(host))
    cert = x509.load_pem_x509_certificate(text[text.index("-----BEGIN CERTIFICATE"):].encode())
    return cert.not_valid_after > datetime.datetime.utcnow()


@seldom
def test_a_year_off(trial):
    """Hosts that were switched off for longer than the kubelet's certificate lasts."""
    lab = formed(trial)
    worker, master = worker_of(lab.hosts), master_of(lab.hosts)
    for host in (worker, master):
        host.run("systemctl", "stop", "kubelet").expect(0)
        end_certificate(master, host)
        host.run("systemctl", "start", "kubelet")
        wait_until(f"{host.name} has another certificate", lambda host=host: is_renewed(host), 2 * MINUTE)
        well(host)
        assert any("certificate expired on" in event.get("text", "") for event in host.events())


def reported(host, words):
    """The step that `status` prints for a fault."""
    def told():
        status = host.kpeer("status", "-o", "json").json()
        return re.search(words, status["error"] or "") and status["hint"]

    return wait_until(f"{host.name} reports: {words}", told, MINUTE)


def stop_pod(host, name):
    """Its image is gone, so it does not start again."""
    host.put("/etc/standin/images-missing", f"*{name}*\n")
    host.sh(f"for pod in $(crictl pods -q --name '^{name}'); do crictl stopp $pod; done").expect(0)


@seldom
def test_what_applications_need(trial):
    lab = formed(trial)
    worker, master = worker_of(lab.hosts), master_of(lab.hosts)
    stop_pod(worker, "kube-proxy")  # its rules stay, so the Services that it knew still respond
    reported(worker, "^pods cannot reach new Services")
    master.kpeer("status").expect(0)
    worker.sh("nft flush ruleset").expect(0)
    reported(worker, r"^pods cannot reach the API server at its Service 10\.96\.0\.1")
    worker.remove("/etc/standin/images-missing")
    well(worker)
    worker.sh("ip link set dev eth1 mtu 1300").expect(0)
    hint = reported(worker, f"^packets of 1450 bytes are lost between pods here and on {master.name}: .* eth1 is 1300")
    worker.sh(hint.replace("sudo ", "")).expect(0)
    well(worker)
    for host in lab.hosts:
        stop_pod(host, "coredns")
    reported(worker, r"pods cannot resolve kubernetes\.default\.svc\.cluster\.local")
    master.remove("/etc/standin/images-missing")
    reported(worker, "coredns-local-.* cannot start")
    worker.remove("/etc/standin/images-missing")
    well(worker)


@seldom
def test_a_member_pins_the_next_version(trial: Trial) -> None:
    """The step before an upgrade: the agent takes the setting, and the installed version is no fault."""
    lab = formed(trial)
    for host in lab.hosts:
        host.put("/etc/kpeer/kpeer.yaml", "heartbeat: 250ms\nkubernetes: 1.37\n")
        host.kpeer("up", seconds=MINUTE).expect(0, "restarting the agent", r"sudo kpeer upgrade v1\.37")
        checks = host.kpeer("preflight", "-o", "json").json()["checks"]
        assert [check["level"] for check in checks if check["check"] == "kubeadm"] == ["ok"], checks
    all_ready(lab.hosts)


@seldom
def test_a_disk_turns_read_only(trial: Trial) -> None:
    """The Node stays Ready, and kpeer cannot open its journal."""
    lab = formed(trial)
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)

    def protect(path: str) -> None:
        master.sh(f"mkdir -p {path} && mount --bind {path} {path}").expect(0)
        wait_until(f"{path} is read-only", lambda: master.sh(f"mount -o remount,bind,ro {path}").status == 0, MINUTE)

    def assert_named() -> None:
        told = master.kpeer("why", seconds=90).expect(1, "\ncause .*read-only file system.*\ntry .*dmesg.*fsck").text
        assert not re.search("kubeadm reset|old cluster", told + master.kpeer("preflight", seconds=90).text)

    for path in ("/var/lib/kubelet", "/var/lib/containerd", "/var/log/pods", "/etc/kubernetes"):
        protect(path)
    reported(master, "read-only file system")
    assert "fsck" in finds(worker, "health", master, "read-only file system")["next"]
    protect("/var/lib/kpeer")
    assert_named()
    stop(master)
    assert master.kpeer("up", "--timeout", "20s", seconds=MINUTE).status != 0
    assert_named()


@seldom
def test_a_join_over_a_network_that_drops_long_packets(trial: Trial) -> None:
    lab = formed(trial, 1)
    late = lab.add()
    late.sh("nft add table netdev wire && "
            "nft add chain netdev wire in '{ type filter hook ingress device eth1 priority 0; }' && "
            "nft add rule netdev wire in meta length gt 1400 drop").expect(0)
    late.orders("kubeadm-join start take=120")  # `why` must not depend on a pause between two attempts
    late.up()
    wait_until("the join runs", lambda: late.ran("kubeadm join"), 2 * MINUTE)
    assert "MTU" in finds(late, "mtu", late, "get through up to 1400 bytes")["next"]


@seldom
def test_masters_names_a_master_that_is_down(trial: Trial) -> None:
    lab = formed(trial)
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    worker.kpeer("masters").expect(0)
    master.orders("systemctl-*start containerd fail")
    master.sh("kill -9 $(cut -d' ' -f1 /run/standin/containerd.pid)").expect(0)
    step = f"sudo kpeer repair {master.name}"
    assert finds(worker, "health", master, "containerd does not run")["next"] == step
    worker.kpeer("masters").expect(1, "containerd does not run", step)


@seldom
def test_mistakes_on_a_worker(trial: Trial) -> None:
    worker = worker_of(formed(trial).hosts)
    for check in (mistype_kubeconfig, stop_kubelet, intercept_dns, replace_kubelet):
        check(worker)
        well(worker)


def mistype_kubeconfig(host: Host) -> None:
    path = "/root/.kube/config"
    host.kpeer("kubeconfig", "--install", "--force").expect(0)
    host.sh(f"sed -i s/:6443/:6444/ {path}").expect(0)
    wait_until("why names the file", lambda: f":6444 in {path}" in host.kpeer("why", seconds=90).out, MINUTE)
    warning, = (each for each in host.status()["conditions"] if each["name"] == "kubeconfig")
    command, = COMMAND.findall(warning["next"])
    host.sh(command).expect(0)
    host.run("kubectl", "--kubeconfig", path, "get", "nodes").expect(0)
    wait_until("the warning is gone", lambda: path not in host.kpeer("why", seconds=90).out, MINUTE)


def stop_kubelet(host: Host) -> None:
    """The line `seen` does not repeat the cause."""
    host.run("systemctl", "stop", "kubelet").expect(0)
    reported(host, "the kubelet was stopped")
    host.kpeer("why", seconds=90).expect(1, r"seen +\S+ is not ready \([^:]*\)\ncause +the kubelet was stopped")
    host.run("systemctl", "start", "kubelet").expect(0)


def intercept_dns(host: Host) -> None:
    """dnsmasq stands in for a proxy in TUN mode, which answers every query with an address of its own."""
    proxy = host.start("dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--port=1053",
                       "--address=/#/198.18.0.66")
    rule = f"ip daddr 10.96.0.0/12 udp dport 53 dnat to {host.address}:1053"
    chains = (f"chain {hook} {{ type nat hook {hook} priority -150; {rule}; }};" for hook in ("prerouting", "output"))
    host.run("nft", f"table ip intercept {{ {' '.join(chains)} }}").expect(0)
    step = finds(host, "health", host, "something intercepts their DNS queries", seconds=MINUTE)["next"]
    assert "exempt the pod and Service networks" in step and "repair" not in step, step
    host.sh("nft delete table ip intercept").expect(0)
    proxy.end()


def replace_kubelet(host: Host) -> None:
    """A worker has no manifest with the cluster's version, and asks the API server."""
    host.sh("mv /usr/bin/kubelet /usr/bin/kubelet.old").expect(0)
    host.put("/usr/bin/kubelet", "#!/bin/sh\necho Kubernetes v1.22.4\n", 0o755)
    text = "kubelet is v1.22.4, which does not work with Kubernetes 1.20"
    wait_until("the skew is reported", lambda: text in host.kpeer("status").out, MINUTE)
    host.kpeer("why", seconds=90).expect(1, rf"{text}.*\ntry +sudo kpeer repair")
    host.sh("mv /usr/bin/kubelet.old /usr/bin/kubelet").expect(0)
