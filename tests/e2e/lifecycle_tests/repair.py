"""Hosts that are up, but broken. A user who only follows `kpeer why` gets the workload back, with its data.

The cases of a test share one cluster; --cases selects some. Each starts with a backup and a later write, and ends with
the soak test's checks."""

import pathlib
import signal
import tempfile
import time
from collections.abc import Callable

from harness.lab import Host, Lab, Skip, wait_until, write_program
from harness.probe import CONTROL_PLANE, MANIFESTS, Probe
from harness.released import LATEST, released
from harness.run import Trial
from harness.user import NOTHING, REPAIR_SECONDS, User
from harness.workload import BUILT, DATABASES, PROGRAM, RECORDS
from soak import actions, checks
from soak.damage import DATABASE, ETCD, RUNTIME, reboot, signal_pods, zero
from soak.faults import full_disk
from soak.life import ALL, SECONDS, QuickWorkload
from soak.site import Site

REPAIR = "kpeer repair --yes"
SLOW_SECONDS = 90


class Bed(Site):
    def __init__(self, trial: Trial, share: str, program: pathlib.Path) -> None:
        super().__init__(trial, share, 3, program, disk="12G", bind=f"{share}:{RECORDS}:rw")
        self.worker = self.hosts[1]  # it has the databases
        write_program(self.hosts[2].path(PROGRAM), (BUILT / "workload").read_bytes())
        self.workload = QuickWorkload(*self.hosts, self.share)
        self.workload.deploy()
        self.user, self.may_restore = User(Probe(self.hosts)), False
        checks.check_all(self, time.time(), {})

    def cure(self, host: Host, must_act: bool = True, **options: int) -> None:
        self.user.probe.begin(host)
        self.remarks += self.user.follow_why(host, must_act, **options)

    def run_case(self, case: "Case") -> str:
        if case in THREE_MASTERS.values() and len(self.masters()) == 1:
            self.add_masters()
            self.user = User(Probe(self.hosts))
        self.concerned, self.remarks, self.may_restore, self.user.editor = set(), [], False, ""
        checks.check_health(self)
        self.back_up()
        self.sync(*self.hosts)
        began, containers, note = time.time(), self.containers, self.user.probe.write()
        case(self)
        self.workload.wait_for("the workload is back", lambda: checks.problems(self), SECONDS / 2)
        checks.check_all(self, began, containers)
        assert self.may_restore or self.user.probe.has(note), "a write after the last backup was lost"
        return "; ".join(["ok", *self.remarks])

    def edit(self, name: str, old: str, new: str) -> None:
        path = f"{MANIFESTS}/{name}.yaml"
        assert old in self.master.get(path), f"{path} has lost {old!r}"
        before = self.master.pods(name)
        self.master.put("/root/edited.yaml", self.master.get(path).replace(old, new, 1), 0o600)
        self.master.run("mv", "/root/edited.yaml", path).expect(0)
        if name == "etcd":
            wait_until("etcd stops", lambda: not before & self.master.pods(name), SECONDS)

    def write_until_refused(self) -> str:
        for _ in range(200):
            try:
                self.user.probe.request(self.user.probe.write("x" * 800_000), "DELETE")
            except AssertionError as error:
                return str(error)
        raise AssertionError("etcd accepts every write")

    def try_repair(self) -> None:
        """By an impatient user. It may fail."""
        self.remarks.append(f"repair exited with {self.user.type(self.master, REPAIR).status}")


Case = Callable[[Bed], None]


def healthy(bed: Bed) -> None:
    def state(host: Host) -> object:
        return [host.pods(name) for name in CONTROL_PLANE], host.sh(
            "find /etc/kubernetes /etc/containerd /etc/cni /opt/cni /usr/bin/kube* /var/lib/kubelet/config.yaml "
            "/var/lib/kubelet/pki -type f -printf '%p %i %T@\n'; systemctl show -p MainPID kubelet containerd").out

    before = [*map(state, bed.hosts)]
    for host, name in ((bed.master, ""), (bed.worker, ""), (bed.worker, bed.master.name)):
        bed.user.type(host, f"{REPAIR} {name}").expect(0, NOTHING)
    assert [*map(state, bed.hosts)] == before, "a file or process has changed"


def corrupt_etcd(bed: Bed) -> None:
    bed.may_restore = True
    zero([bed.master])
    bed.cure(bed.master)


def emptied_etcd(bed: Bed) -> None:
    bed.may_restore = True
    bed.concerned.add(ALL)  # a kubelet may learn from the empty cluster that it has no pods
    bed.master.sh(f"rm -rf {ETCD}/*").expect(0)
    reboot(bed.firmware, bed.master)
    bed.cure(bed.master)


def emptied_live_etcd(bed: Bed) -> None:
    """The API server keeps running. A repair of the worker must not fill the empty etcd."""
    bed.may_restore = True
    bed.concerned.add(ALL)
    bed.master.sh(f"rm -rf {ETCD}/member").expect(0)
    signal_pods(bed.master, "etcd")
    wait_until("why names etcd", lambda: "lost its data" in bed.user.ask(bed.worker)[0], SECONDS)
    bed.user.type(bed.worker, REPAIR).expect(1, f"kpeer repair {bed.master.name}")
    bed.cure(bed.worker)


def stale_ca(bed: Bed) -> None:
    """etcd starts with a CA file that has no certificate, and then rejects every client."""
    before = bed.master.pods("etcd")
    bed.master.put("/etc/kubernetes/pki/etcd/ca.crt", "garbage\n")
    signal_pods(bed.master, "etcd")
    wait_until("etcd runs again", lambda: bed.master.pods("etcd") - before, SECONDS)
    bed.cure(bed.master)


def quota(bed: Bed) -> None:
    flag = "    - --quota-backend-bytes=16777216\n"
    bed.edit("etcd", "    - etcd\n", f"    - etcd\n{flag}")
    bed.user.probe.wait()
    assert "database space exceeded" in (error := bed.write_until_refused()), error
    bed.cure(bed.master)
    bed.edit("etcd", flag, "")
    bed.user.probe.wait()


def reset(bed: Bed, host: Host) -> None:
    bed.may_restore = host is bed.master
    bed.concerned |= {host.name, "stateless", "pair"}  # the failover may replace these
    host.run("kubeadm", "reset", "-f", seconds=SECONDS).expect(0)
    bed.cure(host)


def reset_without_copies(bed: Bed) -> None:
    bed.worker.sh("systemctl stop kpeer && rm /var/lib/kpeer/executor/known-good.json && kubeadm reset -f && "
                  "systemctl start kpeer", seconds=SECONDS).expect(0)
    reset(bed, bed.worker)
    assert "joining again" in str(bed.user.transcript)


def corrupt_runtime(bed: Bed) -> None:
    bed.concerned |= {bed.worker.name, "stateless", "pair"}
    zero([bed.worker], f"{RUNTIME}/io.containerd.metadata.v1.bolt/meta.db")
    bed.cure(bed.worker)


def lost_shim(bed: Bed) -> None:
    """containerd takes the running containers for exited. The databases must not run twice."""
    bed.concerned |= {bed.worker.name, "stateless", "pair"}
    bed.worker.sh("rm /usr/bin/containerd-shim-runc-v2; systemctl restart containerd").expect(0)
    bed.cure(bed.worker)


def lost_runc(bed: Bed) -> None:
    """Preflight may notice first. For apt, the package is still installed."""
    bed.worker.sh("rm $(command -v runc)").expect(0)
    found = bed.worker.kpeer("preflight", "-o", "json").json()["checks"]
    assert [each["next"] for each in found if each["check"] == "containerd"] == ["sudo kpeer repair"], found
    bed.cure(bed.worker)


def no_new_pods(bed: Bed, command: str) -> None:
    """The running pods are not affected."""
    bed.concerned |= {bed.worker.name, "stateless", "pair"}
    bed.worker.sh(f"systemctl stop containerd && cd /var/lib/containerd/*.overlayfs && {command} && "
                  "systemctl start containerd").expect(0)
    bed.cure(bed.worker, must_act=False)
    assert "kpeer repair" in str(bed.remarks), bed.remarks


def deleted_snapshots(bed: Bed, host: Host) -> None:
    """The running containers lose their files too. The databases keep their data."""
    bed.concerned |= {host.name, "stateless", "pair"}
    host.sh(f"rm -r {RUNTIME}/*.overlayfs/snapshots/*").expect(0)
    wait_until("why names it", lambda: "snapshot directories" in host.kpeer("why", seconds=SECONDS).text, SECONDS)
    bed.cure(host)


def flushed_tunnel(bed: Bed) -> None:
    """The agent fixes these without a command."""
    def faults() -> str:
        return str([event["text"] for event in bed.worker.events() if event["event"] == "health-lost"])

    neighbors = "ip neighbor show dev flannel.1 nud permanent | grep lladdr"
    forwarding = "bridge fdb show dev flannel.1 | grep dst"
    mac = bed.worker.sh(forwarding).expect(0).out.split()[0]
    misdirect = f"bridge fdb replace {mac} dev flannel.1 dst {bed.worker.address} self permanent"
    bed.concerned |= {bed.worker.name, "stateless", "pair"}
    for damage, table, words in (("ip neighbor flush dev flannel.1 nud permanent", neighbors, "has no neighbor entry"),
                                 (misdirect, forwarding, "has a wrong forwarding entry")):
        before = bed.worker.sh(f"{table} | sort").out
        bed.worker.sh(damage).expect(0)
        wait_until(f"it reports: {words}", lambda: words in faults(), SECONDS)
        wait_until("the entries are back", lambda: bed.worker.sh(f"{table} | sort").out == before, SECONDS)
        wait_until("it is healthy", lambda: bed.worker.kpeer("status").status == 0, SECONDS)
    assert "reach no pod" not in faults(), faults()


def broken_proxy_image(bed: Bed) -> None:
    """kube-proxy stays ready, but cannot write its rules."""
    bed.concerned |= {bed.worker.name, "stateless", "pair"}
    bed.worker.sh("truncate -s 0 /var/lib/containerd/*/snapshots/*/fs/usr/lib/*/xtables/libxt_comment.so").expect(0)
    bed.cure(bed.worker)


def broken_resolver(bed: Bed, edit: str) -> None:
    """The probe pod stays ready. Its file is a mount, so it is changed in place."""
    bed.worker.sh(f"cd {RUNTIME}/*.cri/sandboxes && for file in $(grep -l kpeer-system */resolv.conf); do "
                  f"sed '{edit}' $file > /tmp/edited && cat /tmp/edited > $file; done").expect(0)
    bed.cure(bed.worker)


def delete(bed: Bed, *words: str) -> None:
    bed.master.kubectl("delete", *words, seconds=SECONDS).expect(0)
    bed.cure(bed.worker)


def dead_webhook(bed: Bed) -> None:
    bed.cluster.apply({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": "gatekeeper"},
        "webhooks": [{"name": "pods.example.com", "failurePolicy": "Fail", "sideEffects": "None",
                      "admissionReviewVersions": ["v1"],
                      "clientConfig": {"service": {"namespace": "default", "name": "gone"}},
                      "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"],
                                 "resources": ["pods"]}]}]})
    bed.cure(bed.master)


def tab_in_manifest(bed: Bed) -> None:
    bed.edit("kube-apiserver", "\nspec:", "\n\tspec:")
    bed.user.editor = r"sed -i 's/^\t//'"
    reboot(bed.firmware, bed.master)
    bed.cure(bed.master)


def drift(bed: Bed) -> None:
    """Nothing fails before the next restart."""
    bed.worker.run("rm", "/usr/bin/kubelet", "/var/lib/kubelet/config.yaml").expect(0)
    bed.cure(bed.worker, seconds=300)
    bed.worker.run("systemctl", "restart", "kubelet").expect(0)
    bed.user.probe.begin(bed.worker)
    bed.user.probe.wait()


def wrong_node_address(bed: Bed) -> None:
    """Without its flags, the kubelet takes the NAT address. A Flannel that starts then keeps it."""
    def reports_nat(path: str) -> bool:
        return "10.0.2.15" in bed.master.kubectl("get", "node", bed.master.name, "-o", f"jsonpath={{{path}}}").out

    bed.master.sh("rm /var/lib/kubelet/kubeadm-flags.env; systemctl restart kubelet").expect(0)
    wait_until("the Node has the NAT address", lambda: reports_nat(".status.addresses"), SECONDS)
    bed.master.kubectl("-n", "kube-flannel", "delete", "pods", f"--field-selector=spec.nodeName={bed.master.name}",
                       seconds=SECONDS).expect(0)
    wait_until("Flannel has it", lambda: reports_nat(".metadata.annotations"), SECONDS)
    bed.cure(bed.master)
    wait_until("Flannel has the host's address", lambda: not reports_nat(".metadata.annotations"), SECONDS)


def newer_claim(bed: Bed) -> None:
    """The backup lacks a claim, and has the databases' earlier pods."""
    bed.concerned |= {"shop", *DATABASES}
    actions.deploy(bed)
    bed.workload.kubectl("delete", "pods", "-l", f"app in ({','.join(DATABASES)})")
    checks.check_all(bed, time.time(), {})
    assert actions.SHOP in bed.claims
    corrupt_etcd(bed)
    assert not bed.user.probe.has("/api/v1/namespaces/shop"), "the backup was newer than the claim"
    actions.deploy(bed)


def power_cut(bed: Bed) -> None:
    """The repair resumes without another command."""
    def inode() -> str:
        return bed.master.run("stat", "-c", "%i", DATABASE).out

    bed.may_restore = True
    zero([bed.master])
    damaged, job = inode(), bed.master.start(*REPAIR.split())
    wait_until("the data is set aside", lambda: inode() != damaged or not job.running(), REPAIR_SECONDS)
    assert job.running(), job.wait()
    bed.firmware.switch_off(bed.master)
    bed.firmware.switch_on(bed.master)
    bed.user.probe.wait()
    bed.await_idle()
    bed.cure(bed.master, must_act=False)


def wrong_flag(bed: Bed) -> None:
    bed.edit("etcd", "    - etcd\n", "    - etcd\n    - --no-such-flag\n")
    bed.try_repair()
    bed.cure(bed.master, must_act=False)


def wrong_pod_path(bed: Bed) -> None:
    """The newer, harmless edit stays."""
    manifest = f"{MANIFESTS}/etcd.yaml"
    bed.master.sh("sed -i 's,/manifests$,/manifest,' /var/lib/kubelet/config.yaml; systemctl restart kubelet").expect(0)
    wait_until("etcd stops", lambda: not bed.master.pods("etcd"), SECONDS)
    bed.master.sh(f"echo '# mine' >> {manifest}").expect(0)
    bed.cure(bed.master)
    assert "# mine" in bed.master.get(manifest)


def no_space(bed: Bed) -> None:
    with full_disk(bed.master):
        bed.write_until_refused()
        bed.try_repair()
    bed.cure(bed.master, must_act=False)


def slow_start(bed: Bed) -> None:
    """Each new etcd is paused at once, until the repair ends or SLOW_SECONDS have passed."""
    signal_pods(bed.master, "etcd")
    job, end = bed.master.start(*REPAIR.split()), time.monotonic() + SLOW_SECONDS
    while job.running() and time.monotonic() < end:
        signal_pods(bed.master, "etcd", signal.SIGSTOP)
        time.sleep(0.2)
    signal_pods(bed.master, "etcd", signal.SIGCONT)
    bed.user.transcript.append(str(job.wait(REPAIR_SECONDS)))
    bed.cure(bed.master, must_act=False)


def corrupt_members(bed: Bed, count: int) -> None:
    bed.may_restore = count == 3
    bed.concerned |= {"stateless", "pair"}
    zero(bed.hosts[:count])
    bed.cure(bed.master, damaged_hosts=count)


def masters_off(bed: Bed) -> None:
    """At the second repair, only the masters that are off have sound data."""
    bed.concerned.add(ALL)
    for host in bed.hosts[1:]:
        bed.firmware.switch_off(host)
    bed.try_repair()
    zero([bed.master])
    bed.try_repair()
    bed.firmware.switch_on(*bed.hosts[1:])
    bed.cure(bed.master, must_act=False)


def forced(bed: Bed) -> None:
    """The only master with sound data is given up, and then returns with it."""
    bed.may_restore = True
    bed.concerned.add(ALL)
    bed.firmware.switch_off(bed.hosts[2])
    zero(bed.hosts[:2])
    wait_until("the repair is refused", lambda: "--force" in bed.user.type(bed.master, REPAIR).text, SECONDS)
    bed.user.type(bed.master, f"{REPAIR} --force").expect(0)
    note = bed.user.probe.write()
    bed.firmware.switch_on(bed.hosts[2])
    wait_until("it is promoted again", lambda: len(bed.masters()) == 3, 3 * SECONDS)
    bed.cure(bed.hosts[2], must_act=False)
    assert bed.user.probe.has(note), "the old data has replaced the new"


def damaged_before_upgrade(bed: Bed) -> None:
    """The new kpeer has no copies of the master's files, as after a release that kept none."""
    bed.may_restore = True
    bed.master.run("kubeadm", "reset", "-f", seconds=SECONDS).expect(0)
    bed.master.remove("/var/lib/kpeer/executor/known-good.json")
    bed.upgrade_kpeer()
    bed.cure(bed.master)


def damaged_after_upgrade(bed: Bed) -> None:
    bed.upgrade_kpeer()
    bed.await_idle()
    corrupt_etcd(bed)
    reset(bed, bed.worker)
    bed.may_restore = True


ONE_MASTER: dict[str, Case] = {
    "healthy": healthy,
    "corrupt-etcd": corrupt_etcd,
    "emptied-etcd": emptied_etcd,
    "emptied-live-etcd": emptied_live_etcd,
    "stale-ca": stale_ca,
    "quota": quota,
    "reset-master": lambda bed: reset(bed, bed.master),
    "reset-worker": lambda bed: reset(bed, bed.worker),
    "rejoin": reset_without_copies,
    "corrupt-runtime": corrupt_runtime,
    "lost-shim": lost_shim,
    "lost-runc": lost_runc,
    "lost-snapshots": lambda bed: no_new_pods(bed, "truncate -s 0 metadata.db"),
    "deleted-snapshots": lambda bed: deleted_snapshots(bed, bed.worker),
    "deleted-snapshots-master": lambda bed: deleted_snapshots(bed, bed.master),
    "flushed-tunnel": flushed_tunnel,
    "no-pause": lambda bed: no_new_pods(bed, "rm snapshots/*/fs/pause"),
    "proxy-image": broken_proxy_image,
    "empty-resolver": lambda bed: broken_resolver(bed, "d"),
    "wrong-resolver": lambda bed: broken_resolver(bed, r"s/\.10$/.1/"),
    "no-proxy": lambda bed: delete(bed, "-n", "kube-system", "daemonset,configmap", "kube-proxy"),
    "no-flannel": lambda bed: delete(bed, "namespace", "kube-flannel"),
    "webhook": dead_webhook,
    "tab": tab_in_manifest,
    "drift": drift,
    "node-address": wrong_node_address,
    "newer-claim": newer_claim,
    "power-cut": power_cut,
    "wrong-flag": wrong_flag,
    "wrong-pod-path": wrong_pod_path,
    "slow-start": slow_start,
    "full-disk": no_space,
}
THREE_MASTERS: dict[str, Case] = {
    "one-of-three": lambda bed: corrupt_members(bed, 1),
    "two-of-three": lambda bed: corrupt_members(bed, 2),
    "three-of-three": lambda bed: corrupt_members(bed, 3),
    "masters-off": masters_off,
    "forced": forced,
}
UPGRADED: dict[str, Case] = {"before-upgrade": damaged_before_upgrade, "after-upgrade": damaged_after_upgrade}
NAMES = [*ONE_MASTER, *THREE_MASTERS, *UPGRADED]


def run_cases(trial: Trial, cases: dict[str, Case], commit: str = "") -> None:
    names, bed, failed = [name for name in cases if name in (trial.options.cases or cases)], None, []
    if not names:
        raise Skip("none of its cases is selected")
    with tempfile.TemporaryDirectory(prefix="kpeer-records-", ignore_cleanup_errors=True) as shares:
        for name in names:
            if not bed or bed.lab not in trial.labs:
                bed = Bed(trial, tempfile.mkdtemp(dir=shares), released(commit) if commit else Lab.kpeer)
            if not bed.attempt(f"    {name}", lambda: bed.run_case(cases[name])):
                failed.append(name)
    assert not failed, f"failed cases: {' '.join(failed)}"


def test_known_damage(trial: Trial) -> None:
    run_cases(trial, ONE_MASTER | THREE_MASTERS)


def test_a_cluster_of_the_release(trial: Trial) -> None:
    run_cases(trial, UPGRADED, LATEST)
