"""Hosts get the next patch and the next minor version of Kubernetes, with a Deployment that is asked all the time; and
with power cuts."""

import json
import re
import shutil
import time

from harness.asker import Asker
from harness.lab import SLACK, kubernetes, wait_until

from .masters import BACK_SECONDS, await_masters

CACHE = kubernetes.cache()
OWN, (PATCH, NEXT) = kubernetes.version(), kubernetes.newer()
NEXT_MINOR = kubernetes.minor(NEXT)
IMAGES = "/opt/images"
CONFIG = f"packages:\n  mirror: http://192.168.56.1/kubernetes\n  layout: minor\nimages:\n  archives: {IMAGES}\n"
REPOSITORIES = "kubernetes/core:/stable:"
UP_SECONDS = 600
UPGRADE_SECONDS = 1500
ASKED = "/tmp/asked"
# As Kubernetes' documentation wants it for a service that does not pause: two pods, of which one may go at a time, and
# which still answer while the others learn that they go.
WEB = """apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 15
      containers:
      - name: web
        image: docker.io/kpeer/web:1
        imagePullPolicy: Never
        ports: [{containerPort: 80}]
        readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 1}
        lifecycle: {preStop: {exec: {command: [sleep, "8"]}}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80}]}
"""


def offer(lab, *versions):
    """The repositories have these versions of Kubernetes and no others."""
    top = lab.mirrors.folder / REPOSITORIES
    for version in versions:
        if not (top / f"v{kubernetes.minor(version)}").exists():  # with its key, and what comes with Kubernetes
            shutil.copytree(top / f"v{kubernetes.minor(OWN)}", top / f"v{kubernetes.minor(version)}")
    for repository in list(top.iterdir()):
        wanted = [version for version in versions if f"v{kubernetes.minor(version)}" == repository.name]
        if not wanted:
            shutil.rmtree(repository)
            continue
        for package in ("kubeadm", "kubelet", "kubectl"):
            for deb in (repository / "deb/amd64").glob(f"{package}_*.deb"):
                deb.unlink()
            for version in wanted:
                for folder in ("newer/debs", "debs/kubernetes"):
                    for deb in (CACHE / folder / repository.name).glob(f"{package}_{version}-*.deb"):
                        shutil.copy(deb, repository / "deb/amd64")
        lab.mirrors.sign(f"{REPOSITORIES}/{repository.name}/deb")


def formed(trial, count=3, *flags):
    lab = trial.bare(count, mirrors=True, bind=f"{CACHE}/newer/images:{IMAGES}", config=CONFIG)
    offer(lab, OWN)
    lab.form("--expect", str(count), *flags, seconds=UP_SECONDS)
    offer(lab, OWN, PATCH, NEXT)
    return lab


def master_of(lab):
    names = [member["name"] for member in lab.hosts[0].members()["members"] if member["role"] == "master"]
    return next(host for host in lab.hosts if host.name == names[0])


def versions(master):
    """The kubelets' and the API server's, and whether pods may come to each Node."""
    nodes = json.loads(master.kubectl("get", "nodes", "-o", "json").out or '{"items": []}')["items"]
    server = json.loads(master.kubectl("get", "--raw", "/version").out or "{}").get("gitVersion")
    return {server, *(node["status"]["nodeInfo"]["kubeletVersion"] for node in nodes),
            *("cordoned" for node in nodes if node["spec"].get("unschedulable"))}


def serve(lab, master):
    """A Deployment of two pods; its address."""
    for host in lab.hosts:
        host.run("ctr", "-n", "k8s.io", "images", "import", f"{IMAGES}/web.tar").expect(0)
    master.put("/tmp/web.yml", WEB)
    master.kubectl("apply", "-f", "/tmp/web.yml").expect(0)
    master.kubectl("create", "poddisruptionbudget", "web", "--selector=app=web", "--min-available=1").expect(0)
    wait_until("two pods serve", lambda: master.kubectl(
        "get", "deployment", "web", "-o", "jsonpath={.status.readyReplicas}").out.strip() == "2", 120)
    return master.kubectl("get", "service", "web", "-o", "jsonpath={.spec.clusterIP}").out.strip()


def keep_asking(host, address):
    """A few times a second, until the file `stop` is there; each answer a line."""
    host.put("/tmp/ask", f"sleep 0.2\nexec 3<>/dev/tcp/{address}/80\n"
                         "printf 'GET / HTTP/1.0\\r\\n\\r\\n' >&3 && grep -q web- <&3\n")
    ask = "timeout 5 bash /tmp/ask 2>/dev/null && echo ok || date +'failed %T'"
    return host.start("bash", "-c", f"until [ -e /tmp/stop ]; do {ask}; done >{ASKED}")


def stop_asking(host, job):
    host.put("/tmp/stop", "")
    job.wait(60)
    answers = host.get(ASKED).splitlines()
    return len(answers), [each for each in answers if each != "ok"]


def test_two_versions_while_a_service_answers(trial):
    lab = formed(trial)
    master = master_of(lab)
    worker = next(host for host in lab.hosts if host is not master)
    address = serve(lab, master)
    plan = worker.kpeer("upgrade", "--dry-run", "-o", "json", seconds=120).expect(0).json()
    assert plan["way"] == [f"v{NEXT}"] and plan["hosts"][0]["name"] == master.name, plan
    assert versions(master) == {f"v{OWN}"}
    worker.kpeer("upgrade", f"1.{int(OWN.split('.')[1]) - 1}", seconds=120).expect(6, f"v{OWN}")
    master.kubectl("run", "alone", "--image=docker.io/kpeer/web:1", "--image-pull-policy=Never").expect(0)
    worker.kpeer("upgrade", seconds=120).expect(6, "default/alone")
    master.kubectl("delete", "pod", "alone", "--grace-period=1").expect(0)
    asking = [(host, keep_asking(host, address)) for host in lab.hosts]
    patch = worker.kpeer("upgrade", PATCH, seconds=UPGRADE_SECONDS).expect(0, f"all hosts have Kubernetes v{PATCH}")
    assert versions(master) == {f"v{PATCH}"}
    done = worker.kpeer("upgrade", seconds=UPGRADE_SECONDS).expect(0, f"all hosts have Kubernetes v{NEXT}")
    counts = [stop_asking(host, job) for host, job in asking]
    trial.note(f"three hosts to {PATCH}: {patch.seconds:.0f} s, to {NEXT}: {done.seconds:.0f} s; "
               f"{sum(n for n, _ in counts)} answers, {sum(len(bad) for _, bad in counts)} failed")
    assert versions(master) == {f"v{NEXT}"}
    assert all(n > 100 and not bad for n, bad in counts), counts
    for host in lab.hosts:
        assert host.status()["healthy"], host.status()
        held = host.sh("dpkg-query -W -f '${Status} ${Version}\\n' kubeadm kubelet kubectl").out.split("\n")[:3]
        assert all(line.startswith(f"hold ok installed {NEXT}") for line in held), held
        assert not host.has("/var/cache/kpeer-upgrade"), "what was fetched is still there"
    worker.kpeer("upgrade", seconds=120).expect(0, "nothing newer fits")


def type_upgrade(asker, has_come):
    """The command while it runs, once that has come; None: it has ended well. It is typed again where it ends
    before it touches a host, as it does until one that was cut off is back."""
    end = time.monotonic() + BACK_SECONDS * SLACK
    while True:
        job = asker.start("kpeer", "upgrade", NEXT_MINOR)
        wait_until("its end, or the moment", lambda job=job: not job.running() or has_come(), UPGRADE_SECONDS)
        if job.running():
            return job
        done = job.wait()
        if done.status == 0:
            return None
        assert "draining" not in done.text and time.monotonic() < end, done


def pull_plug(asker, host, moment):
    """The plug of a host is pulled when its executor says this, and put in again."""
    job = type_upgrade(asker, lambda: any(re.search(moment, event.get("text", "")) for event in host.events()))
    assert job, f"the upgrade was over before {host.name} said: {moment}"
    host.lab.power_cut(host)
    job.end()


def test_power_cuts(trial):
    lab = formed(trial)
    master = master_of(lab)
    first, second = sorted((host for host in lab.hosts if host is not master), key=lambda host: host.name)
    # What they say while they fetch, while kubeadm upgrades the control plane, while apt changes packages, and at the
    # end.
    moments = [(first, f"taking in .*kube-proxy-{NEXT_MINOR}"), (master, "upgrade/staticpods.*kube-controller"),
               (master, "installing"), (first, "installing|Unpacking"), (second, "waiting for the kubelet")]
    for host, moment in moments:
        pull_plug(second if host is first else first, host, moment)
        trial.note(f"cut at \"{moment}\"")
    began = time.monotonic()
    type_upgrade(first, lambda: False)
    trial.note(f"ended in {time.monotonic() - began:.0f} s")
    assert versions(master) == {f"v{NEXT}"}


def test_a_kubelet_that_does_not_start(trial):
    """The next version's, on one host: that host gets the one of before back, and the cluster goes on."""
    lab = formed(trial, 2)
    master = master_of(lab)
    worker = next(host for host in lab.hosts if host is not master)
    drop_in = "/etc/systemd/system/kubelet.service.d/90-test.conf"
    worker.path(drop_in).parent.mkdir(parents=True, exist_ok=True)
    worker.put(drop_in, f"[Service]\nExecStartPre=/bin/sh -c '/usr/bin/kubelet --version | grep -qF v{OWN}'\n")
    master.kpeer("upgrade", "1,21").expect(2, "write it as 1.37")
    master.kpeer("upgrade", NEXT_MINOR, seconds=UPGRADE_SECONDS).expect(1, worker.name, f"has v{OWN} again")
    assert worker.sh("kubelet --version").out.strip() == f"Kubernetes v{OWN}"
    assert "cordoned" not in versions(master), versions(master)
    master.kpeer("why").expect(1, worker.name)
    worker.remove(drop_in)
    master.kpeer("upgrade", NEXT_MINOR, seconds=UPGRADE_SECONDS).expect(0)
    assert versions(master) == {f"v{NEXT}"}
    master.kpeer("why").expect(0)


def test_three_masters_one_after_the_other(trial):
    """While one master is upgraded, all hosts are led to another one."""
    lab = formed(trial, 3, "--masters", "3")
    await_masters(trial, lab.hosts, 3)
    endpoint = master_of(lab).cluster()["endpoint"]
    asking = {host.name: Asker(host, f"https://{endpoint}/readyz") for host in lab.hosts}
    began = time.monotonic()
    done = lab.hosts[0].kpeer("upgrade", NEXT_MINOR, seconds=UPGRADE_SECONDS).expect(0)
    silent = {name: asker.silence(began) for name, asker in asking.items()}
    for asker in asking.values():
        asker.stop()
    trial.note(f"upgraded in {done.seconds:.0f} s; the API was silent for "
               + ", ".join(f"{seconds:.1f} s on {name}" for name, seconds in silent.items()))
    assert max(silent.values()) < 15, silent
    assert versions(master_of(lab)) == {f"v{NEXT}"}
    await_masters(trial, lab.hosts, 3)


def test_a_pod_that_may_not_go(trial):
    lab = formed(trial, 2)
    master = master_of(lab)
    serve(lab, master)
    master.kubectl("patch", "pdb", "web", "--type=merge", "-p", '{"spec": {"minAvailable": 2}}').expect(0)
    master.kpeer("upgrade", NEXT_MINOR, seconds=UPGRADE_SECONDS).expect(1, "kubectl get pdb -A")
    assert "cordoned" not in versions(master), versions(master)
    master.kubectl("delete", "pdb", "web").expect(0)
    master.kpeer("upgrade", NEXT_MINOR, seconds=UPGRADE_SECONDS).expect(0)
    assert versions(master) == {f"v{NEXT}"}
