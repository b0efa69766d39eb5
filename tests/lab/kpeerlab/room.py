"""Keeps the hosts of a lab from seeing how full the machine's disk is.

kpeer warns below 20% of free space, and the kubelet evicts pods below 15%, however many GB that is. On such a machine,
the hosts' directories lie on an image as large as the free space."""

import os
import shutil

from .run import run
from .state import Instance

WARNING_SHARE = 0.2
HOSTS_BYTES = 12 << 30  # what the labs of one test run may write


def is_crowded(instance: Instance) -> bool:
    disk = shutil.disk_usage(instance.dir)
    return disk.free - HOSTS_BYTES < disk.total * WARNING_SHARE


def create(instance: Instance) -> None:
    """The image ends with the lab, so it needs no journal, and no write has to reach the machine's disk."""
    image, hosts = instance.dir / "hosts.img", instance.dir / "hosts"
    size = f"{shutil.disk_usage(instance.dir).free >> 20}M"
    run("mkfs.ext4", "-q", "-m0", "-O", "^has_journal,sparse_super2", str(image), size)
    hosts.mkdir()
    run("mount", "-o", "loop,nobarrier,noinit_itable", str(image), str(hosts))
    (hosts / "lost+found").rmdir()


def remove(instance: Instance) -> None:
    """Deletes the files first: an unmount would write them to the image."""
    hosts = instance.dir / "hosts"
    if os.path.ismount(hosts):
        run("find", str(hosts), "-xdev", "-mindepth", "1", "-delete", check=False)
        run("umount", "--lazy", str(hosts))
