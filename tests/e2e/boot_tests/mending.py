"""What kpeer mends on a real machine lasts over a boot, and goes again to the byte."""

import pathlib
import tempfile

from harness.emulation import tune_for_emulation
from harness.full import CACHE
from harness.lab import Skip, kubernetes
from harness.machines import gather

OFFLINE = f"kubernetes: {kubernetes.version()}\npackages:\n  folder: /mnt/debs\nimages:\n  archives: /mnt/images\n"
MOUNT = "mount -r /dev/vdb /mnt && ip route delete default"
SWAP = ("fallocate -l 256M /swap && chmod 600 /swap && mkswap /swap && "
        "echo '/swap none swap sw 0 0' >> /etc/fstab && swapon -a")


def offline(trial, release="trixie"):
    """A machine without internet, with all that it needs on a second disk."""
    with tempfile.TemporaryDirectory(prefix="kpeer-vm-", dir="/var/tmp") as folder:
        gather(pathlib.Path(folder), CACHE, release)
        machine, = trial.machines(1, release=release, disk=folder, config=OFFLINE)
    return machine


def test_lasts_over_a_boot_and_goes_again(trial):
    machine = offline(trial)
    machine.sh(SWAP).expect(0)
    machine.sh(MOUNT).expect(0)
    before = machine.files()
    assert {"swap", "programs"} & machine.red()
    trial.note(f"--fix {machine.kpeer('preflight --fix').expect(0).seconds:.0f} s")
    machine.power("reboot")
    machine.sh(MOUNT).expect(0)
    assert not machine.red(), f"red after a boot: {machine.red()}"
    trial.note(f"--undo {machine.kpeer('preflight --undo').expect(0).seconds:.0f} s")
    after = machine.files()
    assert after == before, "\n".join(sorted(before ^ after)[:40])


def found_and_boot(trial, machine):
    tune_for_emulation(machine)
    machine.sh(MOUNT).expect(0)
    done = machine.kpeer(f"up {machine.alone()} --timeout 40m", seconds=2700).expect(0)
    trial.note(f"ready after {done.seconds:.0f} s")
    trial.note(machine.sh("containerd --version").expect(0).out.strip())
    machine.sh("kubectl --kubeconfig /etc/kubernetes/admin.conf get nodes").expect(0, r"\bReady\b")
    machine.power("reboot")
    machine.kpeer("up --timeout 15m").expect(0)


def test_control_plane_without_internet(trial):
    found_and_boot(trial, offline(trial))


def test_control_plane_on_debian_testing(trial):
    """With containerd 2, and a systemd that knows no control groups of version 1."""
    if not kubernetes.runs_containerd_2(kubernetes.version()):
        raise Skip(f"Kubernetes {kubernetes.version()} does not run on containerd 2")
    found_and_boot(trial, offline(trial, "testing"))
