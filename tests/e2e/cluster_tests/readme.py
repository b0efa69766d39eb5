"""The README's commands, as they stand, on three bare hosts without a key or a configuration file."""

import json
import re
import subprocess
import time

from harness import debian, internet
from harness.agree import all_ready, master_of
from harness.cluster import operation_of
from harness.document import CODE, furnish, lines
from harness.lab import SLACK, Done, Host, Lab, kubernetes, root, wait_until
from harness.lost_host import follow_why, lost_commits
from harness.package import make
from harness.run import Trial, seldom
from harness.volumes import live_copies
from harness.workload import DATABASES, Workload
from install_tests.formation import UP_SECONDS
from lifecycle_tests.upgrade import OWN, offer
from live import apt, steps
from live.remote import Job, Remote

# A person walks to the second host, and then to the third. Seconds after the first command.
ARRIVALS = (120, 140)
CUT_SECONDS = 20
WARNING = re.compile(r"^.*(warning|\bcause:|\bnote:|\btry:|\berror\b|\bfailed\b|unhealthy|has problems).*$",
                     re.I | re.M)
CGROUP_V1 = re.compile(r".*this host has cgroup v1.*\n +try: .*unified_cgroup_hierarchy.*")
END_OF_SUPPORT = re.compile(r".*\[(end-of-support.*\n +try: .*kpeer upgrade|runtime-support.*\n +try: ).*")
APPARMOR = re.compile(r".*AppArmor may deny Unix sockets.*\n +try: .*install containerd.*")
# From "Installing kubeadm" in Kubernetes' documentation; the bare hosts have neither curl nor gpg.
INSTALL_KUBEADM = """set -e
repository=https://pkgs.k8s.io/core:/stable:/v{minor}/deb
/usr/lib/apt/apt-helper download-file $repository/Release.key /etc/apt/keyrings/kubernetes.asc
echo "deb [signed-by=/etc/apt/keyrings/kubernetes.asc] $repository/ /" > /etc/apt/sources.list.d/kubernetes.list
apt-get update
apt-get install -y kubelet kubeadm kubectl
apt-mark hold kubelet kubeadm kubectl
systemctl enable --now kubelet"""


def config_for(version):
    """Debian's Kubernetes is older than pkgs.k8s.io, where kpeer looks for it only if it is told to."""
    return f"kubernetes: {version}\npackages:\n  layout: minor\n" if kubernetes.origin() == "debian" else None


def remote(host: Host, seconds: int = 100) -> Remote:
    return Remote(host.name, host.lab.command("exec", host.name), seconds * SLACK)


def result_of(job: Job) -> Done:
    return Done((f"{job.host.name}:", job.title), job.process.returncode, job.out(), job.err(), job.seconds)


def fresh_hosts(trial: Trial, count: int, **options: list[int]) -> Lab:
    """Hosts without kpeer. They have their own disks: this machine's may be nearly full."""
    lab = trial.bare(count, keys=False, disk="12G", config=config_for(OWN), **options)
    internet.connect(lab)
    offer(lab, OWN)
    for host in lab.hosts:
        host.remove("/usr/bin/kpeer")
    return lab


def install_package(host: Host) -> None:
    _, package = make(json.loads(subprocess.check_output([Lab.kpeer, "version", "-o", "json"]))["version"])
    furnish(host)
    apt.start_install(remote(host, 200), package.read_bytes()).wait()


def install(trial, count=3, **options):
    """Hosts after the README's section "Install"."""
    lab = fresh_hosts(trial, count, **options)
    for host in lab.hosts:
        install_package(host)
    return lab


def form(lab: Lab) -> list[Job]:
    """The other hosts take only the code from the invitation, and the rest of the command from the README."""
    first, *others = (remote(host, UP_SECONDS) for host in lab.hosts)
    began = time.monotonic()
    inviting, invitation = steps.invite(first)
    assert inviting.seconds < 60 * SLACK, f"the code was shown after {inviting.seconds:.0f} s"
    jobs = [inviting]
    for host, arrival in zip(others, ARRIVALS, strict=True):
        wait_until("the person arrives", lambda at=began + arrival: time.monotonic() > at or not jobs[0].running(), 200)
        assert jobs[0].running(), jobs[0].text()
        jobs.append(host.start(CODE.sub(CODE.search(invitation)[0], lines("start")[1])))
    return steps.wait_until_ready(jobs)


def page(lab, url):
    """As a browser outside the cluster gets it."""
    return lab.mirrors.tool("sh", "-c", 'curl --noproxy "*" -fsS -m 3 "$0" || true', url)


def assert_no_warnings(lab: Lab, *results: Done) -> None:
    """Except that the lab's Kubernetes is old, that the lab may force it to run on cgroup v1, and that a host's own
    kernel is too new for the AppArmor profile of Debian's containerd."""
    is_forced = "etc/default/kubelet" in root.owners_files(lab.instance.options())
    assert any(CGROUP_V1.search(done.text) for done in results) == is_forced, results
    for done in results:
        text = APPARMOR.sub("", done.text) if lab.instance.options().own_kernel else done.text
        warnings = [match[0] for match in WARNING.finditer(END_OF_SUPPORT.sub("", CGROUP_V1.sub("", text)))]
        assert not warnings, f"{warnings} in {done.words}:\n{done.text}"


def follow_readme(trial, lab):
    ups = form(lab)
    all_ready(lab.hosts)
    host = lab.hosts[-1]
    nodes = steps.list_nodes(remote(host), 3)
    assert len(re.findall(rf"^node\d +Ready .* v{OWN} ", nodes.out(), re.M)) == 3, nodes.text()
    app, url = steps.deploy_app(remote(host), ups[-1])
    shown = wait_until(f"a page at {url}", lambda: page(lab, url), 120)
    assert shown.startswith("pod web-"), shown
    assert_no_warnings(lab, *map(result_of, [*ups, nodes, app, steps.verify(remote(host, 120))]))
    trial.note("kpeer up took " + ", ".join(f"{done.seconds:.0f} s" for done in ups) + f"; {url}: {shown.strip()}")
    steps.delete_app(remote(host))


def survive_a_cut(trial: Trial, lab: Lab, workload: Workload) -> None:
    """The cable of the worker with the workload's servers is pulled."""
    began = time.time()
    lab.cut(workload.servers)
    time.sleep(CUT_SECONDS)
    lab.heal()
    try:
        workload.wait_until_recovered()
    finally:
        report = workload.check(began)
        trial.note(f"after a cut of {CUT_SECONDS} s: {report}")
    assert report.services["solo"].share < 1, "the cut had no effect"
    assert not report.harm(), report
    all_ready(lab.hosts)


def survive_a_dead_disk(trial: Trial, lab: Lab, workload: Workload) -> None:
    """That worker is wiped. No backup was set up."""
    master, dead = workload.master, workload.servers
    claims = [claim for claim, copy in live_copies(master).items() if copy.host == dead.name]
    wait_until("no backup runs", lambda: not operation_of(master), 120)
    began = time.time()
    master.kpeer("backup", seconds=120).expect(0)
    lab.tool("wipe", dead.name)
    follow_why(workload.clients, dead, claims).expect(0, "restored")
    for database in DATABASES:
        lost = [each for each in lost_commits(workload, database) if each.ended < began]
        assert not lost, f"{database} has lost {len(lost)} commits from before its backup"
    trial.note(f"the backup, the wipe and the restore of {len(claims)} claims took {time.time() - began:.0f} s")


def test_an_app_a_cut_and_a_dead_disk(trial):
    lab = install(trial)
    for host in lab.hosts:
        debian.add(host, "restic")
    follow_readme(trial, lab)
    master = master_of(lab.hosts)
    with Workload(master, *(host for host in lab.hosts if host is not master)) as workload:
        survive_a_cut(trial, lab, workload)
        survive_a_dead_disk(trial, lab, workload)


@seldom
def test_with_kubeadm_installed_before_and_after_a_reboot(trial):
    """The second host had kubeadm, the third had `preflight --fix` and a reboot, and the first had both."""
    lab = install(trial)
    first, second, third = lab.hosts
    for host in (first, second):
        host.sh(INSTALL_KUBEADM.format(minor=kubernetes.minor(OWN)), seconds=UP_SECONDS).expect(0)
    for host in (first, third):
        host.kpeer("preflight", "--fix", seconds=UP_SECONDS).expect(0)
        host.run("sync", "--file-system", "/").expect(0)
        lab.power_cut(host)
    follow_readme(trial, lab)
