"""Several masters on real Kubernetes: any one of them may be lost, and all addresses may change."""

import re
import time

from harness.agree import all_ready, master_of, nodes_of
from harness.asker import Asker
from harness.lab import wait_until
from harness.package import ids_of
from harness.released import KUBELET_KEEP, give_newer, give_released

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


def test_founded_by_the_released_kpeer(trial):
    """A cluster from before there were several masters: newer agents take it over as it is, and it gets more."""
    lab = trial.full(3)
    for host in lab.hosts:
        give_released(host)
    lab.form("--expect", "3", seconds=FORM_SECONDS)
    founder = master_of(lab.hosts)
    nodes, record = ids_of(founder), founder.cluster()
    for host in lab.hosts:
        give_newer(host)
        all_ready(lab.hosts, 120)
    assert ids_of(founder) == nodes and founder.cluster()["id"] == record["id"]
    lab.hosts[0].kpeer("masters", "3", seconds=PROMOTE_SECONDS).expect(0, "there are 3 masters")
    await_masters(trial, lab.hosts, 3)
    silences = unplugged(trial, lab, founder.name, record["endpoint"], serve(founder))
    assert max(silences.values()) < 15, silences
    all_ready(lab.hosts, 120)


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


def move_all(trial, lab, masters):
    """Each host gets another address at once, as on another network. Nobody types anything."""
    endpoint, service = lab.hosts[0].cluster()["endpoint"], serve(master_of(lab.hosts))
    pods = {host.name: host.pods("/web") for host in lab.hosts}
    assert any(pods.values())
    asking = ask_all(lab.hosts, endpoint, service)
    began = time.monotonic()
    for host in lab.hosts:
        lab.tool("address", host.name, f"192.168.56.{100 + host.number}")
    trial.note(f"{len(lab.hosts)} addresses changed in {time.monotonic() - began:.1f} s")
    lab.refresh()
    wanted = {host.name: (True, host.address) for host in lab.hosts}
    admin = next(host for host in lab.hosts if host.has("/etc/kubernetes/admin.conf"))
    wait_until("all Nodes are Ready at their new addresses", lambda: nodes_of(admin, may_be_away=True) == wanted, 300)
    trial.note(f"all Nodes Ready at new addresses after {time.monotonic() - began:.1f} s")
    trial.note(f"the API was silent for up to {max(api.silence(began) for api, _ in asking.values()):.1f} s")
    wait_until("the Deployment answers all", lambda: all(web.quiet_for() < 2 for _, web in asking.values()), 300)
    trial.note(f"the Deployment was silent for {max(web.silence(began) for _, web in asking.values()):.1f} s")
    all_ready(lab.hosts, 200)
    await_masters(trial, lab.hosts, masters)
    for host in lab.hosts:
        assert pods[host.name] <= host.pods("/web"), f"pods on {host.name} were started anew"
    stop_asking(asking)


def test_all_addresses_change(trial):
    lab = trial.full(4)
    lab.form("--expect", "4", seconds=FORM_SECONDS)
    move_all(trial, lab, 1)


def test_all_addresses_of_three_masters_change(trial):
    lab = trial.full(4)
    lab.form("--expect", "4", "--masters", "3", seconds=FORM_SECONDS)
    await_masters(trial, lab.hosts, 3)
    move_all(trial, lab, 3)
