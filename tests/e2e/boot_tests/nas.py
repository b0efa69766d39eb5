"""Volumes on a real NFS server and a real iSCSI target, with Kubernetes on hosts that have their own kernel."""

import dataclasses
import re
from typing import Any

from harness import nas, tenants
from harness.agree import all_ready
from harness.lab import SLACK, TESTS, Host, wait_until
from harness.receiver import Receiver
from harness.run import Trial
from lifecycle_tests.floating import apply
from lifecycle_tests.power import halted

Object = dict[str, Any]

SECONDS = 600
TARGET = "iqn.2027-01.test.nas:disk"
LONGHORN_TARGET = "iqn.2019-10.io.longhorn:pvc-1"
REPOSITORY = "/mnt/nas/backups"
HANGING = "kpeer/StorageUnresponsive"


@dataclasses.dataclass
class Site:
    master: Host
    worker: Host
    server: nas.Nas

    @property
    def nfs_fault(self) -> str:
        return f"the NFS server {self.server.address} does not respond"

    def nfs_volume(self) -> Object:
        return {"nfs": {"server": self.server.address, "path": nas.EXPORT}}


def form(trial: Trial) -> Site:
    lab = trial.full(2, own_kernel=True, bind=nas.share_packages())
    master, worker = lab.hosts
    server_host = lab.add(cpus=1, memory="512M")
    master.configure("role: master\n")
    worker.configure("role: worker\n")
    for host in (master, worker):
        nas.offer(host)
    jobs = [host.up("--expect", "2", "--timeout", f"{SECONDS * SLACK}s") for host in (master, worker)]
    server = nas.Nas(server_host)
    for job in jobs:
        job.wait(SECONDS).expect(0)
    return Site(master, worker, server)


def writer(name: str, volume: Object) -> Object:
    """A Deployment whose pod appends a line to the file `records` in the volume every second."""
    _, deployment = tenants.claim_documents("default", name)
    deployment["spec"]["template"]["spec"]["volumes"][0] = {"name": "data", **volume}
    return deployment


def await_ready(site: Site, name: str) -> None:
    field = "jsonpath={.status.readyReplicas}"
    wait_until(f"{name} runs", lambda: site.master.kubectl("get", "deployment", name, "-o", field).out, SECONDS)


def find_conditions(host: Host, name: str) -> list[Object]:
    return [each for each in host.status()["conditions"] if each["name"] == name]


def await_condition(site: Site, name: str, cause: str) -> Object:
    """The master knows of the worker's condition."""
    found, *_ = wait_until(f"the condition {cause!r}", lambda: [
        each for each in find_conditions(site.master, name) if re.search(cause, each["cause"])], 120)
    assert found["host"] == site.worker.name, found
    return found


def await_no_condition(site: Site, name: str) -> None:
    wait_until(f"{name} has ended", lambda: not find_conditions(site.master, name), SECONDS)


def follow_advice(site: Site, cause: str) -> str:
    """Runs the command of a waiting pod's warning, and returns it."""
    advice = await_condition(site, "mount-helper", cause)["next"]
    command = advice.partition("sudo ")[2].partition("#")[0].strip()
    site.worker.sh(command, seconds=SECONDS).expect(0)
    await_no_condition(site, "mount-helper")
    return command


def assert_kpeer_does_not_hang(host: Host) -> None:
    """A probe waits for a few seconds, so only a process that stays blocked counts."""
    def find_blocked() -> list[str]:
        rows = [line.split() for line in host.sh("grep -h '(kpeer[^)]*) D' /proc/[0-9]*/stat").out.splitlines()]
        return [row[0] for row in rows]

    blocked = set(find_blocked())
    wait_until(f"the blocked processes {blocked} exit", lambda: not blocked.intersection(find_blocked()), 20)


# ---- preparing the hosts ----

def start_nfs_writer(site: Site) -> None:
    site.master.kpeer("config", "set", "packages.extra=tree").expect(0)
    wait_until("the worker has tree", lambda: site.worker.has("/usr/bin/tree"), SECONDS)
    apply(site.master, writer("files", site.nfs_volume()))
    command = follow_advice(site, "mount.nfs is not installed, so pod default/files")
    assert command == "kpeer config set packages.extra=tree,nfs-common"
    await_ready(site, "files")
    wait_until("the master is prepared too", lambda: site.master.has("/sbin/mount.nfs"), SECONDS)


def longhorn_documents() -> list[Object]:
    """Longhorn's volume without Longhorn, so its pod always waits."""
    claim, deployment = tenants.claim_documents("default", "replicated")
    claim["spec"] |= {"storageClassName": "", "volumeName": "pvc-1"}
    volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "pvc-1"},
              "spec": {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"},
                       "csi": {"driver": "driver.longhorn.io", "volumeHandle": "pvc-1"}}}
    return [volume, claim, deployment]


def is_prepared_for_iscsi(host: Host) -> bool:
    return host.has("/sys/class/iscsi_transport/tcp") and host.has("/etc/modules-load.d/kpeer-iscsi.conf")


def prepare_for_longhorn(site: Site) -> None:
    apply(site.master, *longhorn_documents())
    assert follow_advice(site, "iscsiadm is not installed, so pod default/replicated").endswith("open-iscsi")
    wait_until("both hosts are prepared", lambda: all(map(is_prepared_for_iscsi, (site.master, site.worker))), SECONDS)
    site.worker.sh("systemctl disable --now iscsid.socket iscsid.service").expect(0)
    assert follow_advice(site, "iscsid does not run") == "kpeer preflight --fix"
    site.worker.sh("modprobe -r iscsi_tcp").expect(0)
    assert follow_advice(site, "the module iscsi_tcp is not loaded") == "kpeer preflight --fix"


def let_multipathd_take_the_disk(site: Site) -> None:
    """The test logs in as Longhorn does, and then follows the manual."""
    site.server.add_target(LONGHORN_TARGET)
    # The lab's kernel lacks the default path selector.
    site.worker.put("/etc/multipath.conf", 'defaults {\n  find_multipaths no\n  path_selector "round-robin 0"\n}\n')
    nas.install(site.worker, "multipath-tools")
    node = f"iscsiadm -m node -T {LONGHORN_TARGET} -p {site.server.address}"
    site.worker.sh(f"systemctl restart multipathd && {node} -o new && {node} --login").expect(0)
    await_condition(site, "mount-helper", "multipathd has taken Longhorn's disk sd.*pod default/replicated")
    page = (TESTS.parent / "docs/network-storage.md").read_text()
    commands, = [block for block in re.findall("(?s)```sh\n(.*?)```", page) if "multipath.conf" in block]
    site.worker.run("sh", "-ec", commands.replace("sudo ", "")).expect(0)
    await_no_condition(site, "mount-helper")
    site.worker.sh(f"{node} --logout").expect(0)
    site.master.kubectl("delete", "deployment", "replicated").expect(0)


def start_iscsi_writer(site: Site) -> None:
    site.server.add_target(TARGET)
    disk = {"targetPortal": site.server.address, "iqn": TARGET, "lun": 1, "fsType": "ext4"}
    apply(site.master, writer("disk", {"iscsi": disk}))
    await_ready(site, "disk")


def join_later(site: Site) -> None:
    late = site.master.lab.add(cpus=1)
    late.configure("role: worker\n")
    nas.offer(late)
    site.master.lab.form(hosts=[late], seconds=SECONDS)
    assert late.has("/sbin/mount.nfs") and is_prepared_for_iscsi(late)
    late.kpeer("leave", "--force", seconds=SECONDS).expect(0)
    assert not late.has("/sbin/mount.nfs") and not late.has("/etc/modules-load.d/kpeer-iscsi.conf")


def test_one_command_prepares_all_hosts(trial: Trial) -> None:
    site = form(trial)
    start_nfs_writer(site)
    prepare_for_longhorn(site)
    let_multipathd_take_the_disk(site)
    start_iscsi_writer(site)
    with site.server.silent():
        fault = f"the iSCSI server {site.server.address} does not respond"
        await_condition(site, "storage-server", f"{fault}, so pod default/disk")
        site.master.kpeer("reboot", "--dry-run", seconds=SECONDS).expect(6, fault)
    await_no_condition(site, "storage-server")
    join_later(site)


# ---- a server that does not respond ----

def count_records(site: Site) -> int:
    return len(site.server.host.get(f"{nas.EXPORT}/records").splitlines())


def await_more_records(site: Site) -> None:
    written = count_records(site)
    wait_until("the pod writes", lambda: count_records(site) > written, SECONDS)


def mount_repository(site: Site) -> None:
    site.master.sh(f"mkdir -p /mnt/nas && mount {site.server.address}:{nas.EXPORT} /mnt/nas").expect(0)
    site.master.kpeer("config", "set", f"backup.repository={REPOSITORY}").expect(0)
    wait_until("a backup", lambda: site.master.kpeer("backup", seconds=SECONDS).status == 0, SECONDS)


def assert_commands_name_the_server(site: Site) -> None:
    master, worker, fault = site.master, site.worker, site.nfs_fault
    await_condition(site, "storage-server", f"{fault}, so pod default/files")
    worker.kpeer("why").expect(1, f"{fault}, so pod default/files")
    assert re.search(f"(?s){worker.name}.*{fault}", master.kpeer("why").text)
    assert HANGING in master.kubectl("describe", "pods").out
    refusal = f"pod default/files.* cannot stop cleanly: {fault}"
    master.kpeer("reboot", "--yes", seconds=SECONDS).expect(6, refusal, "--force")
    worker.kpeer("leave", seconds=SECONDS).expect(6, refusal, "--abandon-pods")
    master.kpeer("poweroff", "--dry-run", seconds=SECONDS).expect(0, f"{worker.name}: {fault}")
    master.kpeer("backup", seconds=SECONDS).expect(1, f"cannot use {REPOSITORY}: {fault}")
    worker.kpeer("preflight", seconds=SECONDS).expect(0)
    worker.kpeer("report", "/tmp/report", seconds=SECONDS).expect(0)
    for host in (master, worker):
        assert_kpeer_does_not_hang(host)


def test_a_silent_server_is_named(trial: Trial) -> None:
    site = form(trial)
    start_nfs_writer(site)
    mount_repository(site)
    receiver = Receiver(site.master.lab)
    site.master.kpeer("config", "set", f"notify.url={receiver.url}", seconds=SECONDS).expect(0)
    with site.server.silent():
        assert_commands_name_the_server(site)
        text = f"error: {site.worker.name}: {site.nfs_fault}, so pod default/files"
        wait_until("the notification", lambda: any(text in each for each in receiver.messages), SECONDS)
    await_no_condition(site, "storage-server")
    assert HANGING not in site.master.kubectl("describe", "pods").out
    await_more_records(site)


def test_a_mount_or_unmount_that_hangs_is_named(trial: Trial) -> None:
    """Neither volume is in the worker's mount table."""
    site = form(trial)
    start_nfs_writer(site)
    master, fault = site.master, site.nfs_fault
    with site.server.silent():
        master.kubectl("delete", "deployment", "files", "--wait=false").expect(0)
        wait_until("the unmount has begun", lambda: " nfs4 " not in site.worker.sh("cat /proc/mounts").out, SECONDS)
        apply(master, writer("later", site.nfs_volume()))
        await_condition(site, "storage-server", f"{fault}, so the pods default/files.*, default/later")
        site.worker.kpeer("why", seconds=SECONDS).expect(1, fault)
        master.kpeer("reboot", "--dry-run", seconds=SECONDS).expect(6, f"default/later.* cannot stop cleanly: {fault}")
    await_ready(site, "later")
    await_no_condition(site, "storage-server")
    assert HANGING not in master.kubectl("describe", "pods").out


def read_boot_id(host: Host) -> str:
    return host.sh("cat /proc/sys/kernel/random/boot_id").expect(0).out


def reboot_past_the_server(site: Site) -> float:
    """The server stops just before the drain, so the drain itself meets it. Returns how long --force took."""
    before = read_boot_id(site.worker)
    job = site.master.start("kpeer", "reboot", site.worker.name, "--yes")
    wait_until("the reboot has passed its checks", lambda: "draining" in job.text(), SECONDS)
    with site.server.silent():
        wait_until("the drain names the server", lambda: f"cannot stop cleanly: {site.nfs_fault}" in job.text(), 120)
        site.master.kpeer("cancel", seconds=SECONDS).expect(0)
        done = site.master.kpeer("reboot", site.worker.name, "--yes", "--force", seconds=SECONDS).expect(0)
        assert read_boot_id(site.worker) != before
    await_more_records(site)
    return done.seconds


def power_off_past_the_server(site: Site) -> float:
    lab, names = site.master.lab, [site.master.name, site.worker.name]
    with site.server.silent():
        done = site.master.kpeer("poweroff", "--yes", seconds=SECONDS).expect(0, site.nfs_fault)
        wait_until("both hosts halt", lambda: sorted(halted(lab)) == names, SECONDS)
    lab.tool("start", *names)
    lab.refresh()
    all_ready([site.master, site.worker], SECONDS)
    await_more_records(site)
    return done.seconds


def leave_past_the_server(site: Site) -> float:
    written = count_records(site)
    with site.server.silent():
        done = site.worker.kpeer("leave", "--force", seconds=SECONDS).expect(0, site.nfs_fault)
        assert not site.worker.has("/var/lib/kubelet/pods")
        assert_kpeer_does_not_hang(site.worker)
    assert count_records(site) >= written
    return done.seconds


def test_force_gets_past_a_silent_server(trial: Trial) -> None:
    site = form(trial)
    start_nfs_writer(site)
    trial.note(f"reboot took {reboot_past_the_server(site):.0f} s")
    trial.note(f"poweroff took {power_off_past_the_server(site):.0f} s")
    trial.note(f"leave took {leave_past_the_server(site):.0f} s")
