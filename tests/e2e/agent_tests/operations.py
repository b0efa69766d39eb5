"""`reboot`, `poweroff`, `config apply` and `upgrade` from start to end."""

import re

from harness import standin_packages
from harness.cluster import Cluster, Object, operation_of
from harness.lab import STATE, Host, Lab, wait_until
from harness.operations import ConfigApply, Poweroff, Reboot, Upgrade
from harness.run import Trial, seldom
from harness.screen import Screen

SECONDS = 90
LABELS = {"app": "web"}
POD = {"containers": [{"name": "web", "image": "nginx:1"}],
       "tolerations": [{"key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute",
                        "tolerationSeconds": 300}]}
WEB = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"},
       "spec": {"replicas": 2, "selector": {"matchLabels": LABELS},
                "template": {"metadata": {"labels": LABELS}, "spec": POD}}}


def web_pods(cluster: Cluster) -> dict[str, Object]:
    return {pod["metadata"]["uid"]: pod["spec"] for pod in cluster.get("pods")
            if pod["metadata"]["namespace"] == "default" and pod["status"]["phase"] == "Running"}


def form(lab: Lab, systemd: bool = True) -> Cluster:
    """The first host is the master, and the agents start at boot. `systemd` makes kpeer use the stand-in's systemctl to
    halt a host. That has no unit for kpeer, which `up` and `upgrade --kpeer` would then need."""
    jobs = [host.up("--expect", str(len(lab.hosts)), "--role", "worker" if at else "master")
            for at, host in enumerate(lab.hosts)]
    for job in jobs:
        job.wait().expect(0)
    marker = "mkdir -p /run/systemd/system\n" if systemd else ""
    for host in lab.hosts:
        host.sh(marker).expect(0)
        host.put("/etc/rc.local",
                 f"{host.get('/etc/rc.local')}{marker}exec /usr/bin/kpeer agent >>{STATE}/agent.log 2>&1\n", 0o755)
    cluster = Cluster(lab, SECONDS)
    cluster.apply(WEB)
    wait_until("two pods run", lambda: len(web_pods(cluster)) == 2, 30)
    return cluster


def with_packages(lab: Lab) -> Lab:
    for host in lab.hosts:
        standin_packages.install(host)
    return lab


def upgrade_to_patch(cluster: Cluster, host: Host, patch: int) -> Upgrade:
    version = f"{standin_packages.MINOR}.{patch}"
    for each in cluster.hosts:
        standin_packages.offer(each, version)
    return Upgrade(cluster, host, version)


def test_reboot(trial: Trial) -> None:
    cluster = form(trial.lab(3))
    master, first, second = cluster.hosts
    order, before = [second.name, master.name, first.name], web_pods(cluster)
    first.kpeer("reboot", "--needed").expect(0, "no host needs a reboot")
    first.kpeer("reboot").expect(6, "--yes")
    plan = first.kpeer("reboot", "--dry-run", "-o", "json").expect(0).json()
    assert [host["name"] for host in plan["hosts"]] == order and plan["dry_run"], plan
    assert web_pods(cluster) == before and not cluster.firmware.halts

    reboot = Reboot(cluster, first)
    job = reboot.run_halfway()
    assert [node["metadata"]["name"] for node in cluster.get("nodes") if node["spec"].get("unschedulable")] == order[:1]
    assert second.name not in [pod["nodeName"] for pod in web_pods(cluster).values()]
    assert {event["operation"] for event in first.events() if event.get("step") == "upgrade"} == {"reboot"}
    reboot.release()
    job.wait(SECONDS).expect(0)
    reboot.finish()
    assert [name for name, _ in cluster.firmware.halts] == order


@seldom
def test_named_hosts_reboot(trial: Trial) -> None:
    cluster = form(trial.lab(3))
    master, first, second = cluster.hosts
    first.kpeer("reboot", second.name, "nowhere", "--yes").expect(1, "the cluster has no host nowhere")
    first.kpeer("reboot", "", "--yes").expect(2, "is not a host's name or ID")
    first.kpeer("reboot", second.name).expect(6, "--yes")
    master_id = master.kpeer("status", "-o", "json").json()["id"]
    plan = first.kpeer("reboot", master_id[:8], second.name, "--dry-run", "-o", "json").expect(0).json()
    assert [host["name"] for host in plan["hosts"]] == [second.name, master.name], plan
    completed = first.sh("""bash -c 'source <(kpeer completion bash); COMP_WORDS=(kpeer reboot x ""); COMP_CWORD=3
                            _kpeer; echo "${COMPREPLY[@]}"'""").expect(0).out
    assert sorted(completed.split()) == sorted(host.name for host in cluster.hosts), completed

    reboot = Reboot(cluster, first, second.name)
    job = reboot.run_halfway()
    master.kpeer("reboot", "--yes").expect(1, "kpeer reboot is in progress")
    follower = master.start("kpeer", "reboot", second.name, "--yes")
    wait_until("the same command attaches", lambda: "attached" in follower.text(), SECONDS)
    reboot.release()
    job.wait(SECONDS).expect(0, "all these hosts have rebooted")
    follower.wait(SECONDS).expect(0)
    cluster.settle()
    assert [name for name, _ in cluster.firmware.halts] == [second.name]

    second.lab.tool("stop", second.name)
    wait_until("it is missed", lambda: any(each["name"] == second.name and each["state"] != "alive"
                                           for each in master.members()["members"]), SECONDS)
    first.kpeer("reboot", second.name, "--skip-unreachable", "--dry-run").expect(6, "switch it on")


@seldom
def test_a_terminal_asks_and_shows_one_line_a_host(trial: Trial) -> None:
    cluster = form(trial.lab(2))
    master, worker = cluster.hosts
    with Screen(master, 80, 24, "kpeer", "poweroff") as screen:
        wait_until("it asks", lambda: "[y/N]" in screen.text(), 30)
    wait_until("the hangup has cancelled it", lambda: not operation_of(master), 20)

    reboot = Reboot(cluster, master)
    cluster.firmware.paused = True
    with Screen(master, 80, 24, "kpeer", "reboot") as screen:
        wait_until("it asks", lambda: "[y/N]" in screen.text(), 30)
        screen.key("y")
        screen.key("Enter")
        board = rf"\] y\n. reboot .*\n  {worker.name} +worker +rebooting\n  {master.name} +master$"
        wait_until("each host has one line", lambda: re.search(board, screen.text()), SECONDS)
        reboot.release()
        wait_until("the command exits", lambda: "this host reboots" in screen.text(), SECONDS)
        assert f"] y\n{worker.name}: ready\n{master.name}: rebooting\n" in screen.text(), screen.text()
    reboot.finish()


@seldom
def test_poweroff(trial: Trial) -> None:
    cluster = form(trial.lab(2))
    master, worker = cluster.hosts
    before = web_pods(cluster)
    worker.kpeer("poweroff", "--dry-run").expect(0, "nothing was changed")
    poweroff = Poweroff(cluster, worker)
    job = poweroff.run_halfway()
    assert all(pod["tolerations"][0]["tolerationSeconds"] > 300 for pod in web_pods(cluster).values())
    poweroff.release()
    job.wait(SECONDS).expect(0)
    poweroff.finish()
    assert cluster.firmware.halts[-1][0] == master.name
    assert web_pods(cluster) == before


def test_config_apply(trial: Trial) -> None:
    cluster = form(trial.lab(2))
    apply = ConfigApply(cluster, cluster.others[0])
    plan = apply.host.run(*apply.words, "--dry-run", "-o", "json").expect(0).json()
    assert "+ KubeletConfiguration.maxPods: 111" in plan["changes"] and not plan["applied"], plan
    apply.assert_undone()
    apply.run()
    without_file, = (host for host in cluster.hosts if host is not apply.host)
    without_file.kpeer("config", "apply").expect(6, "does not exist on this host", "maxPods: 111")
    applied = apply.host.get("/etc/kpeer/kubeadm.yaml")
    apply.host.lab.cut(apply.host)  # an export needs only the master
    assert without_file.kpeer("config", "export", seconds=100).expect(0).out == "---\n" + applied


@seldom
def test_config_apply_keeps_manifests_that_it_does_not_change(trial: Trial) -> None:
    """etcd has a flag of a promoted master, and the scheduler a hand edit that kpeer cannot carry."""
    lab = trial.lab(1)
    lab.form("--expect", "1", "--interface", "eth1")
    master, = lab.hosts
    master.sh(r"""cd /etc/kubernetes/manifests &&
        sed -i 's/^\( *- \)--name=.*/&\n\1--initial-cluster-state=existing/' etcd.yaml && grep existing etcd.yaml &&
        sed -i 's/^spec:/&\n  dnsPolicy: Default/' kube-scheduler.yaml""").expect(0)
    before = master.sh("cat /etc/kubernetes/manifests/*").expect(0).out
    master.put("/etc/kpeer/kubeadm.yaml",
               "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\nmaxPods: 99\n")
    assert master.kpeer("config", "apply", "-o", "json", seconds=SECONDS).expect(0).json()["applied"]
    assert master.sh("cat /etc/kubernetes/manifests/*").out == before
    master.kpeer("backup").expect(0, "dnsPolicy")


@seldom
def test_a_failed_apply_is_rolled_back(trial: Trial) -> None:
    cluster = form(trial.lab(2))
    master, worker = cluster.hosts
    apply = ConfigApply(cluster, master)
    worker.orders("systemctl-restart kubelet fail once")
    master.run(*apply.words, seconds=SECONDS).expect(1, worker.name, "all hosts have the old configuration")
    cluster.settle()
    apply.assert_undone()

    worker.orders("systemctl-restart kubelet fail")
    done = master.run(*apply.words, seconds=SECONDS).expect(1, f"{worker.name}: the rollback failed", "kpeer why")
    assert "all hosts have the old configuration" not in done.text, done


@seldom
def test_an_apply_whose_rollback_is_skipped_says_so(trial: Trial) -> None:
    cluster = form(trial.lab(2))
    apply = ConfigApply(cluster, cluster.others[0])
    job = apply.run_halfway()
    cluster.master.kpeer("cancel", "--force", seconds=SECONDS)
    done = job.wait(SECONDS).expect(1, "some hosts may have the new configuration")
    assert apply.changed_hosts() and "all hosts have the old configuration" not in done.text, done


@seldom
def test_upgrade(trial: Trial) -> None:
    cluster = form(with_packages(trial.lab(2)))
    upgrade_to_patch(cluster, cluster.others[0], 3).run().expect(0, "all hosts have Kubernetes v1.20.3")


@seldom
def test_upgrade_does_not_drain_a_host_whose_disk_has_filled(trial: Trial) -> None:
    cluster = form(with_packages(trial.lab(3)))
    master, _, last = cluster.hosts
    disk = "/var/lib/etcd"
    last.sh(f"mkdir -p {disk} && mount -t tmpfs -o size=1m disk {disk}").expect(0)
    upgrade = upgrade_to_patch(cluster, master, 3)
    job = upgrade.run_halfway()
    last.run("fallocate", "-l", "1M", f"{disk}/filler").expect(0)
    upgrade.release()
    done = job.wait(SECONDS).expect(5, f"{master.name}: draining", f"{last.name}: after the downloads: 0 % of the disk")
    assert f"{last.name}: draining" not in done.text, done
    last.run("rm", f"{disk}/filler").expect(0)
    wait_until("the worker is healthy", lambda: last.status()["healthy"], SECONDS)
    upgrade.run().expect(0, "all hosts have Kubernetes v1.20.3")


@seldom
def test_upgrade_stops_if_its_downloads_fill_a_disk(trial: Trial) -> None:
    cluster = form(with_packages(trial.lab(2)))
    master, worker = cluster.hosts
    disk, wrapper, before = "/var/lib/etcd", "/usr/local/sbin/apt-get", web_pods(cluster)
    worker.sh(f"mkdir -p {disk} && mount -t tmpfs -o size=1m disk {disk}").expect(0)
    worker.put(wrapper, f'#!/bin/sh\nfallocate -l 1M {disk}/filler\nexec /usr/bin/apt-get "$@"\n', 0o755)
    upgrade = upgrade_to_patch(cluster, master, 3)
    master.kpeer("upgrade", upgrade.version, seconds=SECONDS).expect(
        5, f"{worker.name}: after the downloads: 0 % of the disk", "free 1 MB")
    assert web_pods(cluster) == before and not upgrade.has_changed_master()
    worker.sh(f"rm {wrapper} {disk}/filler").expect(0)
    wait_until("the worker is healthy", lambda: worker.status()["healthy"], SECONDS)
    upgrade.run().expect(0, "all hosts have Kubernetes v1.20.3")
