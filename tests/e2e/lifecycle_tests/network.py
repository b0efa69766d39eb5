"""Clusters with another pod network than Flannel: they take a new host and an upgrade, pass verify, and lose a host."""

import json

from harness import standin_network as network
from harness.lab import Host, wait_until
from harness.run import Trial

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
    found = master.kubectl("get", "daemonsets", "-A", "-o", "jsonpath={.items[*].metadata.name}").expect(0)
    return set(found.out.split()) - {"coredns-local"}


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
    assert daemonsets(host) == {"kube-proxy", "kpeer-probe", "standin-network"}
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
