"""An upgrade that fails halfway and is resumed, beside the test workload, and the backups from before and after it.

With LAB_KUBERNETES_NEXT, the upgrade also moves etcd to the version in that directory."""

import re
import subprocess
import time

from harness import debian
from harness.agree import all_ready
from harness.containerd_packages import offer_ubuntu_2
from harness.lab import Host, Lab, wait_until
from harness.run import Trial
from harness.workload import Workload

from .masters import await_masters
from .upgrade import NEXT, OWN, UPGRADE_SECONDS, VERSIONS, assert_upgraded, formed, master_of, versions

SECONDS = 300
DISK = "12G"  # This machine's disk may have no room for the built-in repository.
DROP_IN = "/etc/systemd/system/kubelet.service.d/90-test.conf"
ONLY_OWN_KUBELET = f"[Service]\nExecStartPre=/bin/sh -c '/usr/bin/kubelet --version | grep -qF v{OWN}'\n"


def find_etcd_minor(version: str) -> str:
    printed = subprocess.run([VERSIONS / version / "bin/etcd", "--version"], capture_output=True, text=True, check=True)
    return re.search(r"etcd Version: (\d+\.\d+)", printed.stdout)[1]


def has_etcd_minor(master: Host, minor: str) -> bool:
    """etcd raises its cluster version once all members have the new one."""
    request = r"exec 3<>/dev/tcp/127.0.0.1/2381; printf 'GET /metrics HTTP/1.0\r\n\r\n' >&3; cat <&3"
    return f'etcd_cluster_version{{cluster_version="{minor}"}} 1' in master.run("bash", "-c", request).out


def fail_on_second_host(lab: Lab, workload: Workload) -> None:
    master = master_of(lab)
    plan = master.kpeer("upgrade", NEXT, "--force", "--dry-run", "-o", "json", seconds=SECONDS).expect(0).json()
    second = next(host for host in lab.hosts if host.name == plan["hosts"][1]["name"])
    second.put(DROP_IN, ONLY_OWN_KUBELET)
    master.kpeer("upgrade", NEXT, "--force", seconds=UPGRADE_SECONDS).expect(1, f"{second.name}: rolled back to v{OWN}")
    workload.restore()
    assert versions(master) == {f"v{OWN}", f"v{NEXT}"}
    second.remove(DROP_IN)


def check_backups(master: Host, earlier: str) -> None:
    """A rollback to the newest backup works only if the upgrade has taken one at its end."""
    later = master.status()["backup"]["made"]
    master.kubectl("-n", "blog", "delete", "configmap", "posts").expect(0)
    master.kpeer("restore", "--to", earlier, "--yes", seconds=SECONDS).expect(6, "from after the upgrade")
    master.kpeer("restore", "--to", earlier, "--namespace", "blog", "--yes", seconds=SECONDS).expect(0)
    master.kubectl("-n", "blog", "delete", "configmap", "posts").expect(0)
    master.kpeer("restore", "--to", later, "--yes", seconds=UPGRADE_SECONDS).expect(0)
    master.kubectl("-n", "blog", "get", "configmap", "posts").expect(0)


def check_upgrade(trial: Trial, lab: Lab) -> None:
    for host in lab.hosts:
        debian.add(host, "restic")
    founder = lab.hosts[0].status()["cluster"]["founder_name"]  # Only this master has a taint.
    master = next(host for host in lab.hosts if host.name == founder)
    master.kubectl("create", "namespace", "blog").expect(0)
    master.kubectl("-n", "blog", "create", "configmap", "posts").expect(0)
    with Workload(master, *(host for host in lab.hosts if host is not master)) as workload:
        began = time.time()
        earlier = master.kpeer("backup", "-o", "json", seconds=SECONDS).expect(0).json()["made"]
        assert has_etcd_minor(master, find_etcd_minor(OWN))
        fail_on_second_host(lab, workload)
        master.kpeer("upgrade", NEXT, "--force", seconds=UPGRADE_SECONDS).expect(0, "backing up the upgraded")
        assert_upgraded(lab, NEXT)
        wait_until("etcd has its new version", lambda: has_etcd_minor(master, find_etcd_minor(NEXT)), SECONDS)
        check_backups(master_of(lab), earlier)
        workload.restore()
        report = workload.check(began)
        trial.note(f"{OWN} to {NEXT}, etcd {find_etcd_minor(OWN)} to {find_etcd_minor(NEXT)}: {report}")
        assert not (report.lost_commits or report.unreadable or report.second_writers), report


def test_one_master(trial: Trial) -> None:
    check_upgrade(trial, formed(trial, disk=DISK))


def test_three_masters_with_containerd_2(trial: Trial) -> None:
    lab = formed(trial, 3, "--masters", "3", before=lambda lab: offer_ubuntu_2(*lab.hosts), disk=DISK)
    await_masters(trial, lab.hosts, 3)
    all_ready(lab.hosts, SECONDS)
    trial.note(lab.hosts[0].run("containerd", "--version").expect(0).out.strip())
    check_upgrade(trial, lab)
