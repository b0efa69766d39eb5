"""The virtual IP and the addresses of Services, on real Kubernetes, as a client outside the cluster sees them."""

import json
import signal
import time

from harness.agree import all_ready, master_of
from harness.asker import Asker
from harness.lab import wait_until
from harness.outside import Outside

from .masters import BACK_SECONDS, FORM_SECONDS, await_masters, masters_of

VIRTUAL_IP = "192.168.56.50"
POOL = [f"192.168.56.{number}" for number in range(60, 65)]
SETTINGS = f"virtual_ip: {VIRTUAL_IP}\nload_balancer_ips: {POOL[0]}-{POOL[-1]}\npods_on_masters: true\n"


def apply(master, *items):
    master.put("/tmp/items.json", json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    master.kubectl("apply", "-f", "/tmp/items.json").expect(0)


def service(name, app="web", **spec):
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name},
            "spec": {"type": "LoadBalancer", "selector": {"app": app}, "ports": [{"port": 80}], **spec}}


def deployment(name, replicas, **pod):
    labels = {"app": name}
    containers = [{"name": "web", "image": "docker.io/kpeer/web:1", "imagePullPolicy": "Never",
                   "lifecycle": {"preStop": {"sleep": {"seconds": 5}}}, "readinessProbe": {
                       "tcpSocket": {"port": 80}, "periodSeconds": 2, "timeoutSeconds": 5}}]
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name},
            "spec": {"replicas": replicas, "selector": {"matchLabels": labels},
                     "template": {"metadata": {"labels": labels}, "spec": {"containers": containers, **pod}}}}


def everywhere(name):
    """One pod on each host, so that each unplugged host has served."""
    daemons = deployment(name, None) | {"kind": "DaemonSet"}
    del daemons["spec"]["replicas"]
    return daemons


def addresses_of(master, name):
    return master.kubectl("get", "service", name, "-o", "jsonpath={.status.loadBalancer.ingress[*].ip}").out.split()


def await_address(master, name):
    wait_until(f"{name} has an address of its own", lambda: set(addresses_of(master, name)) & set(POOL), 60)
    address, = addresses_of(master, name)
    return address


def refusal_of(master, name):
    return master.kubectl("get", "service", name, "-o", "jsonpath={.metadata.annotations.kpeer/address}").out


def holders_of(hosts, address):
    return [host for host in hosts if address in (host.status()["floating"]["held"] or "").split(", ")]


def await_holder(hosts, address):
    wait_until(f"one host announces {address}", lambda: len(holders_of(hosts, address)) == 1, 60)
    return holders_of(hosts, address)[0]


def await_answers(askers):
    wait_until("all addresses answer", lambda: all(asker.quiet_for() < 1 for asker in askers.values()), 120)


def test_each_host_is_unplugged(trial):
    lab = trial.full(4)
    for host in lab.hosts:
        host.configure(SETTINGS)
    lab.form("--expect", "4", "--masters", "3", seconds=FORM_SECONDS)
    await_masters(trial, lab.hosts, 3)
    master, outside = master_of(lab.hosts), Outside(lab)
    apply(master, everywhere("web"), service("one"), service("two", externalTrafficPolicy="Local"))
    addresses = {"virtual IP": VIRTUAL_IP, "Cluster": await_address(master, "one"),
                 "Local": await_address(master, "two")}
    assert len(set(addresses.values())) == 3
    kubeconfig = lab.hosts[3].kpeer("kubeconfig").expect(0, f"server: https://{VIRTUAL_IP}:6443").out
    askers = {name: Asker(outside, f"https://{address}:6443/version" if address == VIRTUAL_IP else f"http://{address}/")
              for name, address in addresses.items()}

    for host in list(lab.hosts):
        await_answers(askers)
        held = [name for name, address in addresses.items() if await_holder(lab.hosts, address) is host]
        role = "master" if host.name in masters_of(host) else "worker"
        began = time.monotonic()
        lab.tool("stop", host.name)
        time.sleep(20)
        await_answers(askers)
        outside.kubectl(kubeconfig, "get", "--raw", "/api/v1/nodes").expect(0)
        lab.tool("start", host.name)
        lab.refresh()
        all_ready(lab.hosts, BACK_SECONDS)
        trial.note(f"{host.name} ({role}, held {', '.join(held) or 'nothing'}): longest silence "
                   + ", ".join(f"{name} {asker.silence(began):.1f} s" for name, asker in askers.items()))
        for address in addresses.values():
            wait_until(f"one host answers for {address}", lambda: len(outside.who_answers(address)) == 1, 20)
    assert {member["address"] for member in master.members()["members"]} == {host.address for host in lab.hosts}


def add_to_running_cluster(master, outside):
    """A Service that had the hosts' addresses gets its own, and a device keeps the first one."""
    apply(master, service("one"))
    wait_until("it has the hosts' addresses", lambda: len(addresses_of(master, "one")) == 3, 60)
    outside.use(POOL[0])
    master.configure(SETTINGS)
    master.kpeer("up", seconds=180).expect(0)
    kubeconfig = master.kpeer("kubeconfig").expect(0, VIRTUAL_IP).out
    outside.kubectl(kubeconfig, "get", "--raw", "/api/v1/nodes").expect(0)
    assert await_address(master, "one") == POOL[1]
    wait_until("it answers", lambda: outside.get(POOL[1]), 60)

    apply(master, service("asks", loadBalancerIP=POOL[3]), service("late", loadBalancerIP=POOL[1]),
          service("device", loadBalancerIP=POOL[0]))
    assert await_address(master, "asks") == POOL[3]
    wait_until("both are refused", lambda: "default/one" in refusal_of(master, "late")
               and "another device" in refusal_of(master, "device"), 60)
    master.kubectl("describe", "service", "late").expect(0, "NoAddress")
    master.kubectl("delete", "service", "late", "device").expect(0)
    master.put("/tmp/asks.json", json.dumps(service("asks")))
    master.kubectl("replace", "-f", "/tmp/asks.json").expect(0)
    wait_until("it keeps its address", lambda: refusal_of(master, "asks") == POOL[3], 60)


def yield_to_device(lab, outside, address):
    outside.use(address)
    outside.run("ip", "neighbour", "flush", "dev", "h0").expect(0)
    outside.run("ping", "-c1", "-W1", "-I", address, lab.hosts[0].address)
    wait_until("the hosts report the device", lambda: all(
        "another device" in (host.status()["floating"]["problem"] or "") for host in lab.hosts), 60)
    assert not holders_of(lab.hosts, address)
    outside.use(address, False)
    wait_until("it answers again", lambda: outside.get(address), 30)


def test_a_running_cluster_gets_them(trial):
    lab = trial.full(3)
    lab.form("--expect", "3", seconds=FORM_SECONDS)
    master, outside = master_of(lab.hosts), Outside(lab)
    first, second = workers = [host for host in lab.hosts if host is not master]
    apply(master, everywhere("web"), deployment("single", 1, nodeName=first.name))
    add_to_running_cluster(master, outside)

    apply(master, service("local", "single", externalTrafficPolicy="Local"))
    local = await_address(master, "local")
    wait_until("the pod sees the client's address", lambda: "client 192.168.56.1:" in (outside.get(local) or ""), 90)
    assert await_holder(lab.hosts, local) is first
    apply(master, deployment("single", 1, nodeName=second.name))
    wait_until("the address follows the pod",
               lambda: holders_of(lab.hosts, local) == [second] and outside.get(local), 90)
    yield_to_device(lab, outside, POOL[3])

    holder = await_holder(lab.hosts, POOL[1])
    assert holder.has("/run/kpeer-floating/had-rules"), "kube-proxy's rules are not recognized"
    holder.run("systemctl", "restart", "kpeer").expect(0)
    assert await_holder(lab.hosts, POOL[1]) is holder
    lab.cut(holder)
    wait_until("both sides announce it", lambda: len(holders_of(lab.hosts, POOL[1])) == 2, 30)
    wait_until("the successor serves a client", lambda: outside.get(POOL[1]), 60)
    time.sleep(2)  # Traffic counts only after 0.5 s, and a host notices only after 1.4 s that it is cut off.
    lab.heal()
    wait_until("one is left", lambda: len(outside.who_answers(POOL[1])) == 1, 20)
    assert await_holder(lab.hosts, POOL[1]) is not holder
    all_ready(lab.hosts, 120)
    wait_until("all pods serve again", lambda: all(outside.get(address) for address in [POOL[1]] * 6 + [local]), 120)

    master.signal_agent(signal.SIGKILL, everything=True)
    lab.tool("stop", master.name)
    for host in workers:
        host.run("systemctl", "restart", "kpeer").expect(0)
    outside.run("ip", "neighbour", "flush", "dev", "h0").expect(0)
    wait_until("the Services answer without a master", lambda: outside.get(local) and outside.get(POOL[1]), 60)
    assert not outside.who_answers(VIRTUAL_IP)
    lab.tool("start", master.name)
    lab.refresh()
    all_ready(lab.hosts, BACK_SECONDS)
    assert await_holder(lab.hosts, VIRTUAL_IP) is master

    master.configure("")
    master.kpeer("up", seconds=180).expect(0)
    master.kubectl("delete", "service", "asks", "local").expect(0)
    wait_until("it has the hosts' addresses again", lambda: len(addresses_of(master, "one")) == 3, 90)
    wait_until("no host answers", lambda: not outside.who_answers(VIRTUAL_IP) | outside.who_answers(POOL[1]), 30)
    assert VIRTUAL_IP not in master.kpeer("kubeconfig").expect(0).out + master.run("ip", "address").out
