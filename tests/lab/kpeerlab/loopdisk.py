"""A host's disk as an ext4 on a loop device (`up --disk`). It can fill up, and a power cut loses unsynced data."""

import fcntl
import os
import pathlib
import struct

from .errors import LabError
from .run import run

EXT4_IOC_SHUTDOWN = 0x8004587D
NO_LOG_FLUSH = 2


def create(folder: pathlib.Path, size: str) -> None:
    run("mkfs.ext4", "-q", "-m0", "-E", "lazy_journal_init", str(folder / "disk.img"), size)
    (folder / "disk").mkdir()
    _mount(folder)


def _mount(folder: pathlib.Path) -> None:
    """On a new device: another mount namespace may still hold the old one. Without auto_da_alloc, a rename does not
    make up for a missing fsync."""
    device = run("losetup", "--find", "--show", str(folder / "disk.img")).strip()
    try:
        run("mount", "-o", "noauto_da_alloc,noinit_itable", device, str(folder / "disk"))
    finally:
        run("losetup", "--detach", device)  # takes effect with the last unmount


def unmount(folder: pathlib.Path) -> None:
    if os.path.ismount(folder / "disk"):
        run("umount", "--lazy", str(folder / "disk"))


def own_device(descriptor: int, folder: pathlib.Path) -> str:
    """The loop device of this host's image, if the descriptor is on it."""
    number = os.fstat(descriptor).st_dev
    device = pathlib.Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve()
    backing = device / "loop/backing_file"
    if not backing.exists() or backing.read_text().strip() != str((folder / "disk.img").resolve()):
        raise LabError(f"{folder}/disk is not on its own loop device")
    return f"/dev/{device.name}"


def cut_power(folder: pathlib.Path) -> str:
    """Returns the device, for `recover`."""
    descriptor = os.open(folder / "disk", os.O_RDONLY | os.O_DIRECTORY)
    try:
        device = own_device(descriptor, folder)  # on any other directory, the call stops this machine's file system
        fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
    finally:
        os.close(descriptor)
    return device


def recover(folder: pathlib.Path, device: str) -> None:
    run("blockdev", "--flushbufs", device)  # so that it writes nothing after the new mount
    run("umount", "--lazy", str(folder / "disk"))
    _mount(folder)
