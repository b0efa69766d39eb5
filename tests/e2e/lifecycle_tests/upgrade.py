"""Upgrades between real minor versions of Kubernetes: while a Deployment keeps answering, with power cuts, and with a
rollback."""

import json
import re
import shutil
import subprocess
import time

from harness.asker import Asker
from harness.lab import SLACK, Lab, Skip, kubernetes, wait_until
from harness.run import Trial
from install_tests import images

from . import etcd
from .dns import wait_for_local_dns
from .masters import BACK_SECONDS, await_masters

VERSIONS = kubernetes.cache() / "versions"
OWN, (NEXT,) = kubernetes.version(), kubernetes.newer()
NEXT_MINOR = kubernetes.minor(NEXT)
PACKAGES = ("kubeadm", "kubelet", "kubectl", "cri-tools", "kubernetes-cni")
CONTAINERD = "/etc/containerd/config.toml"
IMAGES = "/opt/images"
CONFIG = f"packages:\n  mirror: http://192.168.56.1/kubernetes\n  layout: minor\nimages:\n  archives: {IMAGES}\n"
REPOSITORIES = "kubernetes/core:/stable:"
UP_SECONDS = 600
UPGRADE_SECONDS = 1500
ASKED = "/tmp/asked"
# Two pods without a PodDisruptionBudget. They take longer to start than to stop, and still answer while the others
# learn that they go.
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
        imagePullPolicy: IfNotPresent
        ports: [{containerPort: 80}]
        readinessProbe: {tcpSocket: {port: 80}, initialDelaySeconds: 15, periodSeconds: 1}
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
    model = next(top.glob("*/deb"))  # for its key
    wanted = {top / f"v{kubernetes.minor(version)}": version for version in versions}
    for repository, version in wanted.items():
        if not (repository / "deb").exists():
            shutil.copytree(model, repository / "deb")
        for deb in (repository / "deb/amd64").glob("*.deb"):
            deb.unlink()
        for deb in (VERSIONS / version / "debs").glob("*.deb"):
            shutil.copy(deb, repository / "deb/amd64")
        lab.mirrors.sign(f"{REPOSITORIES}/{repository.name}/deb")
    for repository in set(top.iterdir()) - set(wanted):
        shutil.rmtree(repository)


def offer_images(host, version):
    """As archives: the hosts have no registry."""
    host.path(IMAGES).mkdir(exist_ok=True)
    for archive in (VERSIONS / version / "images").glob("*.tar"):
        host.path(f"{IMAGES}/{archive.stem}-{version}.tar").symlink_to(f"/opt/versions/{version}/images/{archive.name}")


def formed(trial, count=3, *flags, versions=(OWN, NEXT), before=lambda lab: None, **options):
    """A cluster of the first version, whose hosts can then get the others."""
    lab = trial.bare(count, mirrors=True, bind=f"{VERSIONS}:/opt/versions", config=CONFIG, **options)
    offer(lab, versions[0])
    for host in lab.hosts:
        offer_images(host, versions[0])
    before(lab)
    lab.form("--expect", str(count), *flags, seconds=UP_SECONDS)
    offer(lab, *versions)
    for host in lab.hosts:
        for version in versions[1:]:
            offer_images(host, version)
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
    """A Deployment of two pods; its address. Hosts without archives pull its image."""
    for host in lab.hosts:
        if host.has(f"{IMAGES}/web-{OWN}.tar"):
            host.run("ctr", "-n", "k8s.io", "images", "import", f"{IMAGES}/web-{OWN}.tar").expect(0)
    master.put("/tmp/web.yml", WEB)
    master.kubectl("apply", "-f", "/tmp/web.yml").expect(0)
    wait_until("two pods serve", lambda: master.kubectl(
        "get", "deployment", "web", "-o", "jsonpath={.status.readyReplicas}").out.strip() == "2", 120)
    return master.kubectl("get", "service", "web", "-o", "jsonpath={.spec.clusterIP}").out.strip()


def keep_asking(host, address):
    """A few times a second, until the file `stop` is there; each answer a line."""
    host.put("/tmp/ask", f"sleep 0.2\nexec 3<>/dev/tcp/{address}/80\n"
                         "printf 'GET / HTTP/1.0\\r\\n\\r\\n' >&3 && grep -q web- <&3\n")
    ask = 'timeout 5 bash /tmp/ask 2>/dev/null && echo ok || echo "status $? at $(date +%T)"'  # 124: no answer in time
    return host.start("bash", "-c", f"until [ -e /tmp/stop ]; do {ask}; done >{ASKED}")


def stop_asking(host, job):
    host.put("/tmp/stop", "")
    job.wait(60)
    answers = host.get(ASKED).splitlines()
    return len(answers), [each for each in answers if each != "ok"]


def pause_image(version):
    words = [VERSIONS / version / "bin/kubeadm", "config", "images", "list", "--kubernetes-version", f"v{version}"]
    return re.search(r"\S+/pause:\S+", subprocess.run(words, capture_output=True, text=True, check=True).stdout)[0]


def package_file(version, name):
    return next((VERSIONS / version / "debs").glob(f"{name}_*.deb"))


def assert_has(host, version):
    """The packages, held, and the sandbox image of the running containerd."""
    for name in PACKAGES:
        told = host.run("dpkg-query", "-W", "-f", "${Status} ${Version}", name).out
        assert told == f"hold ok installed {package_file(version, name).name.split('_')[1]}", (host.name, name, told)
    runtime = host.run("crictl", "--runtime-endpoint", "unix:///run/containerd/containerd.sock", "info").expect(0)
    # containerd 2 does not report the image that it runs with.
    image = runtime.json()["config"].get("sandboxImage") or re.search(
        r"sandbox = '(.*)'", host.run("containerd", "config", "dump").expect(0).out)[1]
    assert image == pause_image(version), (host.name, host.get(CONTAINERD))


def assert_upgraded(lab, version):
    master = master_of(lab)
    assert versions(master) == {f"v{version}"}
    probe = ("daemonset", "kpeer-probe", "-n", "kpeer-system")
    image = master.kubectl("get", *probe, "-o", "jsonpath={.spec.template.spec.containers[0].image}").out
    assert image == pause_image(version), image
    master.kubectl("rollout", "status", *probe, seconds=120).expect(0)
    for host in lab.hosts:
        assert_has(host, version)
        assert host.status()["healthy"], host.status()
        assert not host.has("/var/cache/kpeer-upgrade"), "the downloads are still there"


def upgrade_while_serving(trial, lab, way, at_first_drain=lambda lab: None):
    """One `kpeer upgrade` on a worker, with its output in a pipe, goes through these versions."""
    master = master_of(lab)
    worker = next(host for host in lab.hosts if host is not master)
    address = serve(lab, master)
    asking = [(host, keep_asking(host, address)) for host in lab.hosts]
    named = way[-1] if kubernetes.renumbered(way[-1]) else ""  # it may be newer than what kpeer takes by default
    job = worker.start("bash", "-o", "pipefail", "-c", f"kpeer upgrade {named} | cat")
    wait_until("the first drain is printed",
               lambda: f"{master.name}: draining" in job.text() or not job.running(), UPGRADE_SECONDS)
    assert job.running() and "all hosts have" not in job.text(), job.text()
    at_first_drain(lab)
    done = job.wait(UPGRADE_SECONDS * len(way)).expect(0, f"all hosts have Kubernetes v{way[-1]}")
    counts = [stop_asking(host, job) for host, job in asking]
    trial.note(f"{len(lab.hosts)} hosts to {', '.join(way)}: {done.seconds:.0f} s; "
               f"{sum(n for n, _ in counts)} answers, {sum(len(bad) for _, bad in counts)} failed")
    upgraded = re.findall(r"^(\S+): upgraded to v(\S+)$", done.out, re.M)
    assert sorted(upgraded) == sorted((host.name, version) for host in lab.hosts for version in way), done.out
    assert all(n > 100 and not bad for n, bad in counts), counts
    assert_upgraded(lab, way[-1])


def test_one_minor(trial: Trial) -> None:
    """Each host pins the version. One then pins the new patch, one the new minor version, and one nothing."""
    lab = formed(trial, before=lambda lab: [host.configure(f"kubernetes: {OWN}\n{CONFIG}") for host in lab.hosts])
    lab.hosts[0].kpeer("upgrade", NEXT, seconds=120).expect(6, f"asks for Kubernetes v{OWN}", "sudo kpeer up;")
    for host, pin in zip(lab.hosts, (f"kubernetes: {NEXT}\n", f"kubernetes: {NEXT_MINOR}\n", ""), strict=True):
        host.configure(pin + CONFIG)
        host.kpeer("up", seconds=UP_SECONDS).expect(0, "restarting the agent")
        host.kpeer("preflight", "--fix", seconds=UP_SECONDS).expect(0)
        assert_has(host, OWN)
    upgrade_while_serving(trial, lab, [NEXT])
    if kubernetes.origin() != "debian":  # kubeadm has replaced the Service kube-dns
        wait_for_local_dns(master_of(lab), len(lab.hosts))


def delete_next_images(lab: Lab) -> None:
    """As the kubelet's garbage collection does with unused images."""
    for host in lab.hosts:
        unused = [name for name in images.names(host) if name.endswith(f":v{NEXT}")]
        assert unused, f"{host.name} has downloaded no image of {NEXT}"
        images.drop(host, *unused)


def test_two_minors(trial):
    if not kubernetes.older():
        raise Skip(f"there is no real older version beside {kubernetes.describe()}")
    lab = formed(trial, versions=(*kubernetes.older(), OWN, NEXT))
    plan = lab.hosts[0].kpeer("upgrade", "--dry-run", "-o", "json", seconds=120).expect(0).json()
    assert plan["way"] == [f"v{OWN}", f"v{NEXT}"] and plan["hosts"][0]["name"] == master_of(lab).name, plan
    upgrade_while_serving(trial, lab, [OWN, NEXT], at_first_drain=delete_next_images)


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
    for host in lab.hosts:
        assert_has(host, NEXT)


def test_a_kubelet_that_does_not_start(trial):
    """The next version's, on one host: that host gets the one of before back, and the cluster goes on."""
    lab = formed(trial, 2)
    master = master_of(lab)
    worker = next(host for host in lab.hosts if host is not master)
    drop_in = "/etc/systemd/system/kubelet.service.d/90-test.conf"
    worker.path(drop_in).parent.mkdir(parents=True, exist_ok=True)
    worker.put(drop_in, f"[Service]\nExecStartPre=/bin/sh -c '/usr/bin/kubelet --version | grep -qF v{OWN}'\n")
    master.kpeer("upgrade", "1,21").expect(2, "write it as 1.37")
    master.kpeer("upgrade", NEXT_MINOR, seconds=UPGRADE_SECONDS).expect(
        1, f"{worker.name}: rolled back to v{OWN}", f"sudo kpeer upgrade v{NEXT_MINOR}")
    assert worker.sh("kubelet --version").out.strip() == f"Kubernetes v{OWN}"
    assert_has(worker, OWN)
    assert "cordoned" not in versions(master), versions(master)
    for host in lab.hosts:
        assert "kpeer.yaml" not in host.kpeer("why").expect(1, worker.name, "sudo kpeer upgrade").text
    worker.remove(drop_in)
    master.kpeer("upgrade", NEXT_MINOR, seconds=UPGRADE_SECONDS).expect(0)
    assert_upgraded(lab, NEXT)
    master.kpeer("why").expect(0)
    catch_up(lab, worker)


def catch_up(lab, host):
    """An earlier kpeer upgraded neither cri-tools, nor the CNI plugins, nor the sandbox image."""
    old = [f"/opt/versions/{OWN}/debs/{package_file(OWN, name).name}" for name in PACKAGES[3:]]
    host.run("dpkg", "-i", *old).expect(0)
    host.run("apt-mark", "hold", *PACKAGES).expect(0)
    host.put(CONTAINERD, host.get(CONTAINERD).replace(pause_image(NEXT), pause_image(OWN)))
    host.run("systemctl", "restart", "containerd").expect(0)
    running = ("ctr", "-n", "k8s.io", "tasks", "ls")
    before = set(host.run(*running).expect(0).out.splitlines())
    host.kpeer("upgrade", seconds=300).expect(0, "already have", r"(?s)stays on .* kpeer upgrade 1\.\d+")
    assert_upgraded(lab, NEXT)
    assert {line for line in before if "RUNNING" in line} <= set(host.run(*running).out.splitlines()), before


def test_three_masters_one_after_the_other(trial):
    """While one master is upgraded, all hosts are led to another one."""
    lab = formed(trial, 3, "--masters", "3")
    await_masters(trial, lab.hosts, 3)
    if NEXT_MINOR == etcd.WITH_ETCD_3_6:
        etcd.report_and_replace_old_patch(lab)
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


def test_refusals_and_a_pod_that_may_not_go(trial):
    lab = formed(trial, 2)
    master = master_of(lab)
    serve(lab, master)
    master.kpeer("upgrade", f"1.{int(OWN.split('.')[1]) - 1}", seconds=120).expect(6, f"v{OWN}")
    master.kubectl("run", "alone", "--image=docker.io/kpeer/web:1", "--image-pull-policy=Never").expect(0)
    master.kpeer("upgrade", seconds=120).expect(6, "default/alone")
    master.kubectl("delete", "pod", "alone", "--grace-period=1").expect(0)
    master.put("/etc/default/kubelet", "KUBELET_EXTRA_ARGS=--no-such-flag\n")
    master.kpeer("upgrade", seconds=300).expect(5, master.name, "--no-such-flag from /etc/default/kubelet")
    master.put("/etc/default/kubelet", "KUBELET_EXTRA_ARGS=--v=1\n")
    assert versions(master) == {f"v{OWN}"}
    budget = ("create", "poddisruptionbudget", "web", "--selector=app=web", "--min-available=2")
    master.kubectl(*budget).expect(0)
    master.kpeer("upgrade", NEXT_MINOR, seconds=120).expect(6, "PodDisruptionBudget web", "--force")
    assert versions(master) == {f"v{OWN}"}
    master.kubectl("delete", "pdb", "web").expect(0)
    job = master.start("kpeer", "upgrade", NEXT_MINOR)
    wait_until("the checks have passed", lambda: "downloading" in job.text(), 120)
    master.kubectl(*budget).expect(0)
    job.wait(UPGRADE_SECONDS).expect(1, "PodDisruptionBudget web")
    assert "cordoned" not in versions(master), versions(master)
    master.kubectl("delete", "pdb", "web").expect(0)
    master.kpeer("upgrade", NEXT_MINOR, seconds=UPGRADE_SECONDS).expect(0)
    assert_upgraded(lab, NEXT)
    assert master.get("/etc/default/kubelet") == "KUBELET_EXTRA_ARGS=--v=1\n"
