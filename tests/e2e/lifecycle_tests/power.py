"""`kpeer reboot`, `kpeer poweroff` and a plain shutdown, on real Kubernetes. The test plays the firmware."""

import time

from harness.agree import all_ready, master_of
from harness.asker import Asker
from harness.cluster import operation_of
from harness.lab import kubernetes, wait_until
from harness.outside import Outside
from kpeerlab import state

from .floating import SETTINGS, apply, await_address, deployment, service
from .masters import BACK_SECONDS, FORM_SECONDS

LONGER_THAN_FAILOVER = 40


def diary(name, host):
    """A pod that needs 5 s to stop, and writes what happens to it to its host's /var/lib/diary."""
    script = "trap 'sleep 5; echo stopped >> /out/log; exit' TERM; while :; do sleep 1; done"
    container = {"name": "diary", "image": f"registry.k8s.io/kube-proxy:v{kubernetes.version()}",
                 "command": ["sh", "-c", script], "volumeMounts": [{"name": "out", "mountPath": "/out"}],
                 "lifecycle": {"preStop": {"exec": {"command": ["sh", "-c", "echo hook >> /out/log"]}}}}
    return deployment(name, 1, containers=[container], nodeSelector={"kubernetes.io/hostname": host.name},
                      volumes=[{"name": "out", "hostPath": {"path": "/var/lib/diary", "type": "DirectoryOrCreate"}}])


def take_diary(host):
    lines = host.get("/var/lib/diary/log").split()
    host.remove("/var/lib/diary/log")
    return lines


def pods_of(master):
    return {pod["metadata"]["uid"]: (pod["spec"]["nodeName"], pod["spec"].get("tolerations"))
            for pod in master.kubectl("get", "pods", "-o", "json").expect(0).json()["items"]}


def await_rollouts(master, *names):
    for name in names:
        master.kubectl("rollout", "status", f"deployment/{name}", "--timeout=200s", seconds=220).expect(0)


def cordoned(master):
    return master.kubectl("get", "nodes", "-o", "jsonpath={.items[?(@.spec.unschedulable)].metadata.name}").out.split()


def halted(lab):
    return [row.name for row in lab.instance.hosts() if not state.alive(row)]


def start_host(lab, name):
    lab.tool("start", name)
    lab.refresh()


def reboot(lab, host, count, *flags):
    """Starts each host that halts. Returns their names in that order, and the command's output."""
    job, order = host.start("kpeer", "reboot", "--yes", *flags), []
    while len(order) < count:
        wait_until("a host halts",
                   lambda: halted(lab) or (not job.running() and "this host reboots" not in job.text()), 400)
        assert len(halted(lab)) == 1, job.text()
        order += halted(lab)
        start_host(lab, order[-1])
    return order, job.wait(BACK_SECONDS).expect(0)


def form(trial):
    lab = trial.full(3)
    for host in lab.hosts:
        host.configure(SETTINGS.replace("pods_on_masters: true\n", ""))
    lab.form("--expect", "3", seconds=FORM_SECONDS)
    master = master_of(lab.hosts)
    return lab, master, [host for host in lab.hosts if host is not master]


def test_reboot(trial):
    lab, master, (first, second) = form(trial)
    apply(master, deployment("web", 2), service("web"))
    await_rollouts(master, "web")
    asker = Asker(Outside(lab), f"http://{await_address(master, 'web')}/")
    wait_until("it answers", lambda: asker.quiet_for() < 1, 60)
    first.kpeer("reboot", "--needed").expect(0, "no host needs a reboot")
    assert "--yes" in first.kpeer("reboot").expect(6).err
    plan = first.kpeer("reboot", "--dry-run", "-o", "json").expect(0).json()
    assert [host["name"] for host in plan["hosts"]] == [second.name, master.name, first.name]

    began, failed_before = time.monotonic(), asker.answers()[1]
    order, _ = reboot(lab, first, 3)
    assert order == [second.name, master.name, first.name]
    all_ready(lab.hosts, BACK_SECONDS)
    wait_until("the reboot ends", lambda: not operation_of(master), 120)
    assert master.status()["operation"]["state"] == "finished" and not cordoned(master), master.status()
    answers, failed = asker.answers()
    trial.note(f"3 hosts rebooted in {time.monotonic() - began:.0f} s; "
               f"{failed - failed_before} of {len(answers)} requests failed")
    assert failed == failed_before, asker.failures()

    first.put("/run/reboot-required", "")
    second.put("/run/reboot-required", "")
    master.kubectl("cordon", first.name).expect(0)
    job = master.start("kpeer", "reboot", "--needed", "--yes", "--timeout", "30s")
    job.wait(400).expect(4, "is not back after its reboot")
    lost, = halted(lab)
    start_host(lab, lost)
    all_ready(lab.hosts, BACK_SECONDS)
    wait_until("only the administrator's cordon is left", lambda: cordoned(master) == [first.name], 120)


def test_poweroff(trial):
    lab, master, (first, second) = form(trial)
    apply(master, deployment("web", 2), diary("diary", first))
    await_rollouts(master, "web", "diary")
    before, began = pods_of(master), time.time()
    first.kpeer("poweroff", "--dry-run").expect(0, "nothing was changed")
    took = first.kpeer("poweroff", "--yes", seconds=400).expect(0).seconds
    order = []
    wait_until("all hosts halt", lambda: order.extend(set(halted(lab)) - set(order)) or len(order) == 3, 200)
    assert order[-1] == master.name

    start_host(lab, master.name)
    start_host(lab, order[1])
    wait_until("the API answers", lambda: master.kubectl("get", "nodes").status == 0, BACK_SECONDS)
    wait_until("the third Node is tainted", lambda: "NoExecute" in master.kubectl(
        "get", "node", order[0], "-o", "jsonpath={.spec.taints}").out, BACK_SECONDS)
    time.sleep(LONGER_THAN_FAILOVER)
    start_host(lab, order[0])
    all_ready(lab.hosts, BACK_SECONDS)
    wait_until("the same pods are on the same hosts, with their own tolerations",
               lambda: pods_of(master) == before, 120)
    await_rollouts(master, "web", "diary")
    assert take_diary(first) == ["hook", "stopped"]
    made = [int(name.partition("-")[0]) for name in master.run("ls", "/var/lib/kpeer/backups").out.split()]
    assert any(int(began) <= at <= began + took + 10 for at in made), made
    trial.note(f"poweroff took {took:.0f} s")

    wait_until("the pod runs", lambda: first.pods("sh"), 60)
    first.run("systemctl", "poweroff")
    wait_until("it halts", lambda: halted(lab), 200)
    start_host(lab, first.name)
    assert take_diary(first) == ["hook", "stopped"]
    master.run("systemctl", "reboot")
    wait_until("it halts", lambda: halted(lab), 200)
    start_host(lab, master.name)
    all_ready(lab.hosts, BACK_SECONDS)
    master.kpeer("verify", seconds=300).expect(0)
