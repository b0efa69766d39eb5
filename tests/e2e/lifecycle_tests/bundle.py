"""An offline site: a connected machine writes a bundle, and bare hosts without any mirror form a cluster from it."""

import json
import shutil

from harness import debian, internet
from harness.agree import all_ready
from harness.bare import IMAGES
from harness.document import CODE
from harness.lab import Host, Job, kubernetes, wait_until
from harness.run import Trial
from harness.tree import Tree, assert_same

from .upgrade import NEXT, OWN, UP_SECONDS, UPGRADE_SECONDS, offer

FILE = "/srv/site.tar"
WEB = "docker.io/kpeer/web:1"


def connected_machine(trial: Trial, *versions: str) -> Host:
    lab = trial.bare(1, keys=False)
    internet.connect(lab)
    offer(lab, *versions)
    debian.use_complete_mirror(lab.hosts[0])
    return lab.hosts[0]


def invite(member: Host, guests: list[Host], *flags: str) -> list[Job]:
    job = member.start("kpeer", "up", "--invite", *flags)
    wait_until("a code is shown", lambda: CODE.search(job.text()) or not job.running(), 120)
    code = CODE.search(job.text())
    assert code, job.text()
    return [job, *(guest.start("kpeer", "up", "--code", code[1]) for guest in guests)]


def wait_until_ready(jobs: list[Job]) -> None:
    for job in jobs:
        job.wait(UP_SECONDS).expect(0, "ready: |all is well: ")


def run_everywhere(hosts: list[Host], name: str, image: str) -> None:
    pod = {"containers": [{"name": name, "image": image, "imagePullPolicy": "Never"}],
           "tolerations": [{"operator": "Exists"}]}
    spec = {"selector": {"matchLabels": {"app": name}},
            "template": {"metadata": {"labels": {"app": name}}, "spec": pod}}
    daemons = json.dumps({"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": name}, "spec": spec})
    kubectl = ("kubectl", "--kubeconfig=/root/admin.conf")
    hosts[0].put("/root/admin.conf", hosts[0].kpeer("kubeconfig").expect(0).out)
    hosts[0].run(*kubectl, "apply", "-f", "-", text=daemons).expect(0)
    hosts[0].run(*kubectl, "wait", f"daemonset/{name}", f"--for=jsonpath={{.status.numberReady}}={len(hosts)}",
                 "--timeout=240s", seconds=260).expect(0)


def test_three_offline_hosts_and_a_fourth(trial: Trial) -> None:
    machine = connected_machine(trial, OWN)
    machine.configure("packages:\n  extra: [tree]\n")
    before = Tree(machine.root)
    machine.kpeer("bundle", FILE, "nosuch:1", seconds=UP_SECONDS).expect(1, "cannot download .*nosuch:1")
    assert not machine.has(FILE)
    made = machine.sh("cd /srv && kpeer bundle site.tar nginx", seconds=UP_SECONDS).expect(0, "wrote site.tar")
    trial.note(f"{machine.path(FILE).stat().st_size >> 20} MiB in {made.seconds:.0f} s")
    assert_same(before, Tree(machine.root, before, left_out=[FILE]), "the connected machine")
    assert not machine.running("containerd") and not machine.has("/var/lib/kpeer")
    machine.run("tar", "-tf", FILE).expect(0, "packages/libc6_", "packages/restic_", "packages/rsync_")

    lab = trial.bare(3, keys=False)
    first, *others = lab.hosts
    shutil.move(machine.path(FILE), first.path(FILE))
    wait_until_ready(invite(first, others, "--bundle", FILE))
    all_ready(lab.hosts)
    first.remove(FILE)
    first.kpeer("verify", seconds=300).expect(0)
    shutil.copy(IMAGES / "web.tar", others[0].path("/srv/web.tar"))
    others[0].kpeer("images", "load", "/srv/web.tar", seconds=300).expect(0)
    run_everywhere(lab.hosts, "loaded", WEB)

    fourth = lab.add(key=False)
    wait_until_ready(invite(others[1], [fourth]))
    run_everywhere(lab.hosts, "loaded", WEB)
    run_everywhere(lab.hosts, "bundled", "nginx")
    assert all(host.has("/usr/bin/tree") and not host.has("/etc/kpeer/kpeer.yaml") for host in lab.hosts)
    fourth.kpeer("leave", seconds=UP_SECONDS).expect(0)
    assert not fourth.has("/var/lib/kpeer/bundle")


def test_after_a_failed_start_and_then_an_upgrade(trial: Trial) -> None:
    """The bundles come from a mirror, and have an image from an archive. The second host has another release first."""
    machine = connected_machine(trial, OWN, NEXT)
    shutil.copy(IMAGES / "web.tar", machine.path("/srv/web.tar"))
    machine.run("gzip", "-1", "/srv/web.tar").expect(0)
    lab = trial.bare(2, keys=False)
    master, worker = lab.hosts
    for version in (OWN, NEXT):
        machine.configure(f"kubernetes: {version}\nimage_repository: k8s.gcr.io/mirror\n")
        made = machine.kpeer("bundle", FILE, "/srv/web.tar.gz", "-o", "json", seconds=UP_SECONDS).expect(0).json()
        assert {WEB, f"registry.k8s.io/kube-proxy:v{version}"} <= set(made["images"]), made
        shutil.copy(machine.path(FILE), master.path(f"/srv/{version}.tar"))

    assert master.kpeer("up", "--role", "master", seconds=UP_SECONDS).status != 0
    release = worker.get("/usr/lib/os-release")
    worker.put("/usr/lib/os-release", 'ID=ubuntu\nVERSION_ID="24.04"\n')
    inviting, invited = invite(master, [worker], "--bundle", f"/srv/{OWN}.tar")
    invited.wait(UP_SECONDS).expect(5, "bundle is for debian .* but this host is ubuntu 24.04")
    worker.put("/usr/lib/os-release", release)
    wait_until_ready([worker.start("kpeer", "up"), inviting])
    run_everywhere(lab.hosts, "archived", WEB)

    master.kpeer("up", "--bundle", f"/srv/{NEXT}.tar", seconds=UP_SECONDS).expect(0)
    master.kpeer("upgrade", kubernetes.minor(NEXT), seconds=UPGRADE_SECONDS).expect(0)
    for host in lab.hosts:
        host.run("kubelet", "--version").expect(0, NEXT)


def test_an_offline_site_recovers_from_its_repository(trial: Trial) -> None:
    """The new host has not even restic."""
    machine = connected_machine(trial, OWN)
    machine.kpeer("bundle", FILE, seconds=UP_SECONDS).expect(0)
    old, new = trial.bare(2, keys=False).hosts
    flags = ("--bundle", FILE, "--backup-repository", "/srv/backups")
    kubectl = ("kubectl", "--kubeconfig=/etc/kubernetes/admin.conf")
    shutil.move(machine.path(FILE), old.path(FILE))
    old.kpeer("up", "--expect", "1", *flags, seconds=UP_SECONDS).expect(0)
    old.run(*kubectl, "create", "namespace", "shop").expect(0)
    made = old.kpeer("backup", "--init", "-o", "json", seconds=UP_SECONDS).expect(0).json()
    shutil.copytree(old.path("/srv/backups"), new.path("/srv/backups"))
    shutil.move(old.path(FILE), new.path(FILE))
    old.lab.tool("stop", old.name)
    assert not new.has("/usr/bin/restic")
    new.run("kpeer", "restore", "--yes", *flags, text=made["repository"]["password"], seconds=UP_SECONDS).expect(0)
    new.run(*kubectl, "get", "namespace", "shop").expect(0)
