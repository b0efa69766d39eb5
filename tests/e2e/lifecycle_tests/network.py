"""Clusters with another pod network than Flannel: they take a new host and an upgrade, pass verify, and lose a host."""

import json
import re

from harness import standin_network as network
from harness.agree import list_objects
from harness.lab import Host, wait_until
from harness.run import Trial, seldom

from .upgrade import (CONFIG, IMAGES, NEXT, NEXT_MINOR, OWN, UP_SECONDS, UPGRADE_SECONDS, VERSIONS, assert_upgraded,
                      master_of, offer, offer_images, pause_image)

NO_NETWORK = "no pod network is installed"
BACKUP = "/tmp/cluster.backup"


def two_hosts(trial, with_flannel):
    """Only so many of them can get Flannel's images."""
    lab = trial.bare(2, mirrors=True, bind=f"{VERSIONS}:/opt/versions", config=CONFIG)
    offer(lab, OWN)
    for host in lab.hosts:
        offer_images(host, OWN)
    for host in lab.hosts[with_flannel:]:
        for archive in host.path(IMAGES).glob("*flannel*"):
            archive.unlink()
    return lab


def up(host, *flags):
    return host.up("--timeout", f"{UP_SECONDS}s", *flags).wait(UP_SECONDS + 10)


def daemonsets(master):
    """Without coredns-local, which comes and goes with the second host. dns.py tests it."""
    return {each["metadata"]["name"] for each in list_objects(master, "daemonsets")} - {"coredns-local"}


def assert_no_flannel(host):
    found = host.sh("ctr -n k8s.io images ls -q; ip -br link; ls /etc/cni/net.d /opt/cni/bin /run").expect(0).out
    assert "flannel" not in found and "cni0" not in found, found


def leave(host: Host, *flags: str) -> float:
    """The plugin must never miss its agent."""
    host.put(network.WAITS, "")
    done = host.kpeer("leave", *flags, seconds=300).expect(0, "sudo reboot")
    assert not host.get(network.WAITS), host.get(network.WAITS)
    assert not host.running("containerd-shim-runc-v2")
    if host.has("/usr/bin/ctr"):  # leave uninstalls containerd if kpeer installed it
        assert not host.sh("ctr -n k8s.io containers ls -q").expect(0).out
    network.assert_untouched(host)
    return done.seconds


def upgrade_verify_and_leave(trial, lab):
    master = master_of(lab)
    worker = next(host for host in lab.hosts if host is not master)
    before = daemonsets(master)
    offer(lab, OWN, NEXT)
    for host in lab.hosts:
        offer_images(host, NEXT)
    done = worker.kpeer("upgrade", NEXT_MINOR, seconds=UPGRADE_SECONDS).expect(0)
    assert_upgraded(lab, NEXT)
    assert daemonsets(master) == before
    verified = worker.kpeer("verify", seconds=300).expect(0, "the pod network has assigned 10.244.1[12].")
    trial.note(f"upgrade {done.seconds:.0f} s, verify {verified.seconds:.0f} s")
    assert not [event for event in worker.events() if event.get("step") == "repair"], worker.events()
    leave(worker)
    assert worker.name not in master.kubectl("get", "nodes").expect(0).out
    master.kpeer("status").expect(0)


def test_cni_none(trial):
    lab = two_hosts(trial, with_flannel=0)
    master, worker = lab.hosts
    agents = [network.start_agent(host) for host in lab.hosts]
    up(master, "--cni", "none", "--expect", "1", "--interface", "eth1").expect(
        0, "joined: ", "install a pod network for 10.244.0.0/16")
    assert daemonsets(master) == {"kube-proxy", "kpeer-probe"}
    master.kpeer("verify").expect(1, NO_NETWORK)

    master.kubectl("taint", "node", master.name, f"{network.TAINT}:NoSchedule").expect(0)
    network.install(master, pause_image(OWN))
    wait_until("it waits for the taint", lambda: network.TAINT in (master.status()["waiting"] or ""), 120)
    master.kubectl("taint", "node", master.name, f"{network.TAINT}-").expect(0)
    assert NO_NETWORK not in up(master).expect(0).text

    assert NO_NETWORK not in up(worker).expect(0, "ready: ").text  # it needs no setting
    for host, agent in zip(lab.hosts, agents):
        agent.wait().expect(0)
        assert_no_flannel(host)
    upgrade_verify_and_leave(trial, lab)


def test_pods_are_removed_before_the_networks_agent(trial: Trial) -> None:
    host, = trial.full(1).hosts
    agent = network.start_agent(host)
    up(host, "--cni", "none", "--expect", "1", "--interface", "eth1").expect(0, NO_NETWORK)
    network.install(host, pause_image(OWN))
    agent.wait().expect(0)
    up(host).expect(0, "ready: ")
    assert daemonsets(host) == {"kube-proxy", "kpeer-probe", "standin-network"}, daemonsets(host)
    assert "kpeer/network-policy" not in host.kubectl("get", "nodes", "--show-labels").expect(0).out
    trial.note(f"leave {leave(host, '--force'):.0f} s")


def replace_kube_proxy(master):
    """With a stand-in for another Service proxy: the same program under other names."""
    for kind in ("configmap", "daemonset"):
        found = master.kubectl("-n", "kube-system", "get", kind, "kube-proxy", "-o", "json").expect(0).json()
        found["metadata"] = {"name": "standin-proxy", "namespace": "kube-system"}
        if kind == "daemonset":
            spec = found["spec"]
            spec["selector"]["matchLabels"] = spec["template"]["metadata"]["labels"] = {"app": "standin-proxy"}
            for volume in spec["template"]["spec"]["volumes"]:
                volume.get("configMap", {})["name"] = "standin-proxy"
        master.kubectl("-n", "kube-system", "delete", kind, "kube-proxy", "--cascade=foreground", seconds=90).expect(0)
        master.put("/tmp/standin-proxy.json", json.dumps(found))
        master.kubectl("create", "-f", "/tmp/standin-proxy.json").expect(0)


def test_flannel_and_kube_proxy_are_replaced(trial):
    lab = two_hosts(trial, with_flannel=1)
    master, worker = lab.hosts
    agents = [network.start_agent(host) for host in lab.hosts]
    up(master, "--expect", "1", "--interface", "eth1").expect(0, "ready: ")

    replace_kube_proxy(master)
    master.kubectl("delete", "namespace", "kube-flannel", seconds=120).expect(0)
    network.install(master, pause_image(OWN))
    agents[0].wait().expect(0)
    master.sh("ip link delete flannel.1; ip link delete cni0").expect(0)
    master.kubectl("-n", "kube-system", "delete", "pods", "-l", "k8s-app=kube-dns", "--wait=false").expect(0)
    master.kubectl("-n", "kpeer-system", "delete", "pods", "--all", seconds=60).expect(0)
    wait_until("the master is healthy", lambda: up(master).status == 0, 180)

    up(worker).expect(0, "ready: ")
    assert_no_flannel(worker)
    assert daemonsets(master) == {"standin-proxy", "standin-network", "kpeer-probe", "kpeer-network-policy"}
    upgrade_verify_and_leave(trial, lab)


def test_restores_install_neither_flannel_nor_kube_proxy(trial):
    """On a worker, and then from a file on a new host. Neither has the setting."""
    lab = trial.full(2)
    first, second = lab.hosts
    agents = [network.start_agent(host) for host in lab.hosts]
    jobs = [first.up("--cni", "none", "--role", "master", "--expect", "2"), second.up("--expect", "2")]
    for job in jobs:
        job.wait(UP_SECONDS).expect(0, NO_NETWORK)
    replace_kube_proxy(first)
    network.install(first, pause_image(OWN))
    for host, agent in zip(lab.hosts, agents):
        agent.wait().expect(0)
        done = up(host).expect(0, "ready: ")  # it may still report the other host
        assert f"{host.name}: {NO_NETWORK}" not in done.text, done
    wait_until("both notice it", lambda: all(NO_NETWORK not in host.kpeer("status").text for host in lab.hosts), 30)
    for host in lab.hosts:
        assert NO_NETWORK not in (done := up(host).expect(0)).text, done
    before = daemonsets(first)
    code = first.kpeer("backup", BACKUP, "-o", "json", seconds=200).expect(0).json()["code"]
    backup = first.path(BACKUP).read_bytes()

    def restore_on(host):
        host.path(BACKUP).write_bytes(backup)
        host.kpeer("restore", "--yes", BACKUP, text=code + "\n", seconds=UP_SECONDS).expect(0)
        assert NO_NETWORK not in (done := up(host).expect(0)).text, done
        assert daemonsets(host) == before, (daemonsets(host), before)
        assert "flannel" not in host.sh("ip -br link; ls /etc/cni/net.d").expect(0).out

    lab.tool("stop", first.name)
    wait_until("the master is missed", lambda: "failed" in {m["state"] for m in second.members()["members"]}, 60)
    restore_on(second)
    network.assert_untouched(second)

    lab.power_off()
    lab.fresh()
    network.start_agent(lab.hosts[0])
    restore_on(lab.hosts[0])


OPERATOR = """apiVersion: apps/v1
kind: Deployment
metadata: {name: standin-operator, namespace: default}
spec:
  selector: {matchLabels: {app: standin-operator}}
  template:
    metadata: {labels: {app: standin-operator}}
    spec:
      hostNetwork: true
      nodeName: NODE
      tolerations: [{operator: Exists}]
      containers: [{name: operator, image: IMAGE}]
"""
MISSING_IMAGE = "127.0.0.1:9/standin/network:v1"  # nothing listens on this port of the lab's hosts
NO_PULL = "cannot start: its image cannot be pulled; .*" + MISSING_IMAGE + ".*connection refused"


def assert_why_names(trial: Trial, host: Host, words: str, step: str) -> dict:
    last: dict = {}

    def is_named() -> bool:
        last.update(host.kpeer("why", "-o", "json", seconds=90).json())
        return bool(last["cause"] and re.search(words, last["cause"]["text"]))

    try:
        wait_until(f"why on {host.name}: {words}", is_named, 150)
    except AssertionError as error:
        raise AssertionError(f"{error}: {last}") from None
    assert step in last["cause"]["next"], last
    shown = host.kpeer("why", seconds=90).expect(1).out
    trial.note(f"\n{shown}")
    assert not re.search("kpeer repair|rollout undo|install one|no problem found", shown), shown
    lines = [line[8:] for line in shown.splitlines()]
    assert len(lines) == len(set(lines)), shown
    return last["cause"]


def assert_kubelet_serves(master: Host, host: Host) -> None:
    pod = master.kubectl("-n", "kube-system", "get", "pods", "-l", "k8s-app=kube-proxy", "--field-selector",
                         f"spec.nodeName={host.name}", "-o", "name").expect(0).out.strip()
    wait_until(f"kubectl logs on {host.name}", lambda: master.kubectl("-n", "kube-system", "logs", pod).status == 0, 90)
    master.kubectl("-n", "kube-system", "exec", pod, "--", "/usr/local/bin/kube-proxy", "--version").expect(0, "v1")


@seldom
def test_a_broken_pod_network_can_be_debugged(trial: Trial) -> None:
    master, worker = trial.full(2).hosts
    up(master, "--cni", "none", "--expect", "1", "--interface", "eth1").expect(0, NO_NETWORK)

    master.put("/tmp/operator.yml", OPERATOR.replace("NODE", master.name).replace("IMAGE", MISSING_IMAGE))
    master.kubectl("apply", "-f", "/tmp/operator.yml").expect(0)
    assert_why_names(trial, master, rf"pod default/standin-operator-\S+ on node1 {NO_PULL}", "kpeer images load")

    # No Node is Ready, and the worker joins meanwhile.
    network.install(master, MISSING_IMAGE)
    master.kubectl("delete", "deployment", "standin-operator").expect(0)
    assert_why_names(trial, master, rf"standin-network-\S+ on node1 {NO_PULL}", "kpeer images load")
    worker.up("--timeout", f"{UP_SECONDS}s").wait(UP_SECONDS + 10).expect(1, r"standin-network-\S+ on node")
    assert_why_names(trial, worker, rf"standin-network-\S+ on node\d {NO_PULL}", "kpeer images load")
    assert_kubelet_serves(master, worker)

    # The pods run and the CNI file is there, but they are never ready, and no traffic passes.
    for host in master, worker:
        host.sh(network.setup_script(host)).expect(0)
        host.sh(f"ip route replace blackhole {network.range_of(worker if host is master else master)}").expect(0)
    agent = {"name": "agent", "image": pause_image(OWN), "readinessProbe": {"tcpSocket": {"port": 9}}}
    master.kubectl("-n", "kube-system", "patch", "daemonset", "standin-network", "-p",
                   json.dumps({"spec": {"template": {"spec": {"containers": [agent]}}}})).expect(0)
    for host in worker, master:
        cause = assert_why_names(trial, host, r"network's pod kube-system/standin-network-\S+ on node\d is not ready",
                                 "-n kube-system logs standin-network-")
        master.sh(re.search(r"kubectl [^`]*", cause["next"])[0]).expect(0)
