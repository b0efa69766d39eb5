"""Several masters on real Kubernetes: any one of them may be lost, and all addresses may change."""

import re
import time
from collections.abc import Callable

from harness.agree import all_ready, master_of, nodes_of
from harness.asker import Asker
from harness.lab import Host, Lab, wait_until
from harness.released import KUBELET_KEEP
from harness.run import Trial

FORM_SECONDS = 600
PROMOTE_SECONDS = 400
BACK_SECONDS = 300
WEB = """apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 4
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - {name: web, image: "docker.io/kpeer/web:1", imagePullPolicy: Never, ports: [{containerPort: 80}]}
      topologySpreadConstraints:
      - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway,
         labelSelector: {matchLabels: {app: web}}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80}]}
"""


def masters_of(host):
    return {member["name"] for member in host.members()["members"] if member["role"] == "master"}


def roles_of(master, name, field):
    """The role keys in this field of a Node."""
    text = master.kubectl("get", "node", name, "-o", f"jsonpath={{.{field}}}").expect(0).out
    return re.findall(r"node-role\.kubernetes\.io/[\w-]+", text)


def await_masters(trial, hosts, count, seconds=PROMOTE_SECONDS):
    """All of these hosts know of so many."""
    began = time.monotonic()
    wait_until(f"{count} masters", lambda: all(len(masters_of(host)) == count for host in hosts), seconds)
    trial.note(f"{count} masters after {time.monotonic() - began:.1f} s")


def serve(master):
    """A Deployment; the address of its Service."""
    master.put("/tmp/web.yml", WEB)
    master.kubectl("apply", "-f", "/tmp/web.yml").expect(0)
    wait_until("its pods serve", lambda: master.kubectl(
        "get", "deployment", "web", "-o", "jsonpath={.status.readyReplicas}").out.strip() == "4", 200)
    return master.kubectl("get", "service", "web", "-o", "jsonpath={.spec.clusterIP}").out.strip()


def ask_all(hosts, endpoint, service):
    """From each host: the API, and the Deployment."""
    asking = {host.name: (Asker(host, f"https://{endpoint}/readyz"), Asker(host, f"http://{service}/"))
              for host in hosts}
    wait_until("both answer every host", lambda: all(
        asker.quiet_for() < 1 for pair in asking.values() for asker in pair), 60)
    return asking


def stop_asking(asking):
    for pair in asking.values():
        for asker in pair:
            asker.stop()


def unplugged(trial, lab, name, endpoint, service):
    """One master loses its power; the API answers the others again at once, and it comes back by itself."""
    others = [host for host in lab.hosts if host.name != name]
    asking = ask_all(others, endpoint, service)
    began = time.monotonic()
    lab.tool("stop", name)
    wait_until("the API answers on every host", lambda: time.monotonic() - began > 20 and all(
        api.quiet_for() < 2 for api, _ in asking.values()), 120)
    silences = {host: api.silence(began) for host, (api, _) in asking.items()}
    trial.note(f"{name} unplugged: the API was silent for "
               + ", ".join(f"{seconds:.1f} s on {host}" for host, seconds in silences.items()))
    lab.tool("start", name)
    lab.refresh()
    back = next(host for host in lab.hosts if host.name == name)
    wait_until(f"{name} is ready again", lambda: back.phase() == "ready", BACK_SECONDS)
    wait_until("its Node is Ready",
               lambda: (nodes_of(back, may_be_away=True) or {}).get(name, (False,))[0], BACK_SECONDS)
    trial.note(f"{name} back after {time.monotonic() - began:.1f} s")
    web = {host: service.silence(began) for host, (_, service) in asking.items()}
    trial.note("the Deployment was silent for " + ", ".join(f"{s:.1f} s on {host}" for host, s in web.items()))
    stop_asking(asking)
    return silences


def test_each_is_lost(trial):
    """Three masters and a worker: each master is unplugged in turn, also the founder, and returns."""
    lab = trial.full(4)
    lab.form("--expect", "4", "--masters", "3", seconds=FORM_SECONDS)
    await_masters(trial, lab.hosts, 3)
    founder = master_of(lab.hosts)
    endpoint, service = founder.cluster()["endpoint"], serve(founder)
    for name in sorted(masters_of(founder), key=lambda name: name != founder.name):
        silences = unplugged(trial, lab, name, endpoint, service)
        assert max(silences.values()) < 15, silences
        all_ready(lab.hosts, 120)
        assert len(masters_of(lab.hosts[0])) == 3


def test_replaced_and_left(trial):
    """A master that stays away is replaced and comes back as a worker; another one leaves like any worker."""
    lab = trial.full(4)
    for host in lab.hosts:
        host.configure("masters_away: 1m\n")
    lab.form("--expect", "4", seconds=FORM_SECONDS)
    founder = master_of(lab.hosts)
    lab.hosts[3].kpeer("masters", "3", seconds=PROMOTE_SECONDS).expect(0, "there are 3 masters")
    await_masters(trial, lab.hosts, 3)
    lost = founder.name
    assert roles_of(founder, lost, "spec.taints") and roles_of(founder, lost, "metadata.labels")
    others = [host for host in lab.hosts if host.name != lost]
    began = time.monotonic()
    lab.tool("stop", lost)
    names = {host.name for host in others}
    wait_until("it is replaced", lambda: all(masters_of(host) == names for host in others), 400)
    trial.note(f"the founder replaced {time.monotonic() - began:.1f} s after it was unplugged, 60 of them waiting")
    lab.tool("start", lost)
    lab.refresh()
    back = next(host for host in lab.hosts if host.name == lost)
    wait_until("it is a worker", lambda: not back.has("/etc/kubernetes/manifests/etcd.yaml"), 200)
    all_ready(lab.hosts, 200)
    wait_until("all Nodes are Ready", lambda: [ready for ready, _ in nodes_of(others[0]).values()] == [True] * 4, 200)
    assert not roles_of(others[0], lost, "spec.taints"), "a worker still has a master's taint"
    assert not roles_of(others[0], lost, "metadata.labels"), "a worker still has a master's label"
    back.kpeer("leave", seconds=300).expect(0)
    # Nobody serves at the endpoint's own address now.
    back.kpeer("up", "--timeout", "10m", seconds=FORM_SECONDS).expect(0)
    trial.note("the founder's host left, and joined anew by the others")
    gone = others[2]
    left = gone.kpeer("leave", seconds=300).expect(0)
    trial.note(f"a master left in {left.seconds:.1f} s")
    remaining = gone.run("find", "/etc/kubernetes", "-type", "f").out.split()
    assert remaining == [KUBELET_KEEP], f"only the package's file should be left: {remaining}"
    assert "KPEER-API" not in gone.run("iptables-save").out
    stay = [host for host in lab.hosts if host.name != gone.name]
    wait_until("the returned one is a master again", lambda: all(
        masters_of(host) == {other.name for other in stay} for host in stay), PROMOTE_SECONDS)
    assert set(nodes_of(back)) == {host.name for host in stay}
    for host in stay:
        assert host.status()["healthy"], host.status()


def etcd_members(master: Host) -> dict[str, tuple[int, list[str]]]:
    """The id and the peer URLs of each member, as this master's etcd lists them."""
    pki = "/etc/kubernetes/pki/etcd"
    listed = master.run("curl", "-sS", "--http1.1", "--noproxy", "*", "--cacert", f"{pki}/ca.crt",
                        "--key", f"{pki}/healthcheck-client.key", "--cert", f"{pki}/healthcheck-client.crt",
                        f"https://{master.address}:2380/members")
    return {member["name"]: (member["id"], member["peerURLs"]) for member in listed.expect(0).json()}


def readdress(lab: Lab, numbers: dict[Host, int]) -> None:
    for host, number in numbers.items():
        lab.tool("address", host.name, f"192.168.56.{number}")
    lab.refresh()


def shift(lab: Lab, hosts: list[Host]) -> None:
    """Gives each of these hosts an address that no host has."""
    readdress(lab, {host: (int(host.address.rpartition(".")[2]) + 20) % 200 for host in hosts})


def rotate(lab: Lab, hosts: list[Host]) -> None:
    """Gives each of these hosts the address of the next one."""
    numbers = [int(host.address.rpartition(".")[2]) for host in hosts]
    readdress(lab, {hosts[0]: 250})
    readdress(lab, {host: numbers[(i + 1) % len(hosts)] for i, host in reversed(list(enumerate(hosts)))})


def masters_in(lab: Lab) -> list[Host]:
    names = masters_of(lab.hosts[0])
    return [host for host in lab.hosts if host.name in names]


def follow(trial: Trial, lab: Lab, what: str, change: Callable[[], None], reboots: bool = False) -> None:
    """`change` gives hosts new addresses. The masters, etcd's members and the pods stay, and no user acts."""
    masters = masters_in(lab)
    endpoint, service = masters[0].cluster()["endpoint"], serve(masters[0])
    members = etcd_members(masters[0])
    pods = {host.name: host.pods("/web") for host in lab.hosts}
    assert any(pods.values())
    mark = f"before-{time.monotonic_ns()}"
    masters[0].kubectl("create", "configmap", mark).expect(0)
    began = time.monotonic()
    change()
    asking = {host.name: (Asker(host, f"https://{endpoint}/readyz"), Asker(host, f"http://{service}/"))
              for host in lab.hosts}
    wanted = {host.name: (True, host.address) for host in lab.hosts}
    wait_until("the API answers on every host", lambda: all(api.quiet_for() < 2 for api, _ in asking.values()), 300)
    wait_until("all Nodes are Ready at their new addresses",
               lambda: nodes_of(masters[0], may_be_away=True) == wanted, 300)
    all_ready(lab.hosts, 200)
    back = time.monotonic() - began
    wait_until("the Deployment answers all", lambda: all(web.quiet_for() < 2 for _, web in asking.values()), 300)
    trial.note(f"{what}: all hosts were ready after {back:.1f} s; the API was silent for up to "
               f"{max(api.silence(began) for api, _ in asking.values()):.1f} s, the Deployment for "
               f"{max(web.silence(began) for _, web in asking.values()):.1f} s")
    stop_asking(asking)
    assert masters_in(lab) == masters
    listed = {host.name: (members[host.name][0], [f"https://{host.address}:2380"]) for host in masters}
    for host in masters:
        assert etcd_members(host) == listed
        assert "KPEER-ETCD" not in host.run("iptables-save").out
        host.kubectl("get", "configmap", mark).expect(0)
    for host in lab.hosts:
        assert reboots or pods[host.name] <= host.pods("/web"), f"pods on {host.name} were restarted"


def with_masters(trial: Trial, hosts: int, masters: int) -> Lab:
    lab = trial.full(hosts)
    lab.form("--expect", str(hosts), "--masters", str(masters), seconds=FORM_SECONDS)
    await_masters(trial, lab.hosts, masters)
    return lab


def shift_while_off(lab: Lab) -> None:
    lab.power_off()
    shift(lab, lab.hosts)
    lab.power_on()


def shift_with_power_cut(lab: Lab) -> None:
    """One master loses its power in the middle of its move, and returns at yet another address."""
    victim = masters_in(lab)[-1]
    shift(lab, lab.hosts)
    wait_until("its API server has no manifest",
               lambda: not victim.has("/etc/kubernetes/manifests/kube-apiserver.yaml"), 120)
    lab.tool("stop", victim.name)
    shift(lab, [victim])
    lab.tool("start", victim.name)
    lab.refresh()


def shift_with_backup(lab: Lab) -> None:
    """A backup is requested while etcd is down for the move. It must not wait for etcd ahead of the move."""
    endpoint = lab.hosts[0].cluster()["endpoint"]
    founder = next(host for host in lab.hosts if endpoint == f"{host.address}:6443")
    shift(lab, lab.hosts)
    wait_until("its API server has no manifest",
               lambda: not founder.has("/etc/kubernetes/manifests/kube-apiserver.yaml"), 120)
    refused = founder.kpeer("backup", seconds=120)
    assert refused.status != 0 and "new address" in refused.text, refused


def test_all_addresses_change(trial):
    lab = with_masters(trial, 4, 1)
    follow(trial, lab, "all addresses", lambda: shift(lab, lab.hosts))
    follow(trial, lab, "across a power cut", lambda: shift_while_off(lab), reboots=True)


def test_addresses_of_three_masters_change(trial):
    lab = with_masters(trial, 4, 3)
    masters = masters_in(lab)
    follow(trial, lab, "all addresses", lambda: shift_with_backup(lab))
    lab.hosts[0].kpeer("backup", seconds=120).expect(0)
    follow(trial, lab, "one master", lambda: shift(lab, masters[:1]))
    follow(trial, lab, "two masters", lambda: shift(lab, masters[1:]))
    follow(trial, lab, "two masters swap", lambda: rotate(lab, masters[:2]))
    follow(trial, lab, "all hosts swap", lambda: rotate(lab, lab.hosts))
    follow(trial, lab, "across a power cut", lambda: shift_while_off(lab), reboots=True)
    follow(trial, lab, "interrupted", lambda: shift_with_power_cut(lab), reboots=True)


def test_all_addresses_of_five_masters_change(trial):
    lab = with_masters(trial, 5, 5)
    follow(trial, lab, "all addresses", lambda: shift(lab, lab.hosts))
