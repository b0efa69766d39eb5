"""Stand-ins for containerd's packages of Ubuntu and Docker: Debian's programs and unit, repacked as those are.

Ubuntu: debian/ in the branches `jammy` and `ubuntu` of github.com/tianon/debian-containerd. The package has no
/etc/containerd at all, and depends on runc.
Docker: pkg/containerd in github.com/docker/packaging. containerd.io contains runc, replaces both of the distribution's
packages, and its conffile has no version and disables CRI.
All three have debhelper's scripts, which enable and start containerd.service.
"""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile
from collections.abc import Callable

from .debian import unpack_from
from .lab import Host

DOCKER_CONFIG = 'disabled_plugins = ["cri"]\n\n#root = "/var/lib/containerd"\n#state = "/run/containerd"\n'


def dpkg_deb(*words):
    subprocess.run(["dpkg-deb", *map(str, words)], check=True, capture_output=True)


def shape_as_ubuntu(tree, _runc):
    shutil.rmtree(tree / "etc")
    (tree / "DEBIAN/conffiles").unlink()
    return {}


def shape_as_docker(tree, runc):
    with tempfile.TemporaryDirectory() as unpacked:
        dpkg_deb("--extract", runc, unpacked)
        shutil.copy(pathlib.Path(unpacked, "usr/sbin/runc"), tree / "usr/bin/runc")
    (tree / "etc/containerd/config.toml").write_text(DOCKER_CONFIG)
    both = "containerd, runc"
    return {"Package": "containerd.io", "Depends": "libc6, libseccomp2", "Provides": both, "Conflicts": both,
            "Replaces": both}


def replace_programs(tree: pathlib.Path) -> dict[str, str]:
    """With those in LAB_CONTAINERD, or with the containerd 2 of Debian 14, which also runs on Debian 12."""
    shutil.rmtree(tree / "usr/bin")
    programs = os.environ.get("LAB_CONTAINERD") or unpack_from("forky", "containerd") / "usr/bin"
    shutil.copytree(programs, tree / "usr/bin")
    printed = subprocess.run([tree / "usr/bin/containerd", "--version"], check=True, capture_output=True, text=True)
    return {"Version": re.search(r"2\.\d+\.\d+", printed.stdout)[0] + "-1"}


def shape_as_docker_2(tree: pathlib.Path, runc: pathlib.Path) -> dict[str, str]:
    return replace_programs(tree) | shape_as_docker(tree, runc)


def offer_ubuntu_2(*hosts: Host) -> None:
    """Gives bare hosts a source with containerd 2, packaged like Ubuntu's. apt prefers it to Debian's older one."""
    pool = hosts[0].lab.mirrors.folder / "debian/pool"
    with tempfile.TemporaryDirectory() as scratch:
        directory = pathlib.Path(scratch, "debs")
        directory.mkdir()
        for package in (*pool.glob("containerd_*.deb"), *pool.glob("runc_*.deb")):
            shutil.copy(package, directory)
        repack(directory, lambda tree, runc: replace_programs(tree) | shape_as_ubuntu(tree, runc))
        subprocess.run("apt-ftparchive packages . > Packages", shell=True, check=True, cwd=directory)
        for host in hosts:
            shutil.copytree(directory, host.path("/srv/containerd"))
            host.put("/etc/apt/sources.list.d/containerd.list", "deb [trusted=yes] copy:/srv/containerd ./\n")


def add_beside(folder: pathlib.Path, shape: Callable[[pathlib.Path, pathlib.Path], dict[str, str]]) -> None:
    """As repack, but Debian's package stays."""
    debian, = folder.glob("containerd_*.deb")
    content = debian.read_bytes()
    repack(folder, shape)
    debian.write_bytes(content)


def repack(folder, shape):
    """Replaces Debian's containerd in a directory of packages by a stand-in, and returns that file."""
    debian, = folder.glob("containerd_*.deb")
    runc, = folder.glob("runc_*.deb")
    with tempfile.TemporaryDirectory() as scratch:
        tree = pathlib.Path(scratch, "tree")
        dpkg_deb("--raw-extract", debian, tree)
        (tree / "DEBIAN/md5sums").unlink()
        fields = shape(tree, runc)
        control = (tree / "DEBIAN/control").read_text()
        for name, value in fields.items():
            control = f"{name}: {value}\n" + re.sub(rf"^{name}:.*\n", "", control, flags=re.M)
        (tree / "DEBIAN/control").write_text(control)
        debian.unlink()
        standin = folder / debian.name.replace("containerd", fields.get("Package", "containerd"), 1)
        dpkg_deb("-Znone", "--root-owner-group", "--build", tree, standin)
    return standin
