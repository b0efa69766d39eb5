"""Which Kubernetes full and bare hosts have, and where what they are made of is kept.

Without a word it is Debian's, built from its source. $LAB_KUBERNETES names a folder with the programs of any other,
which say their version themselves; it has a cache of its own below the other's. $LAB_RELEASE names the Debian of full
hosts.
"""

import functools
import os
import pathlib
import re
import subprocess

from .errors import CannotHere

DEBIAN = "1.20.2"
RELEASES = ("bookworm", "trixie", "testing")  # the first one is that of bare hosts, and of the images' tools
PROGRAMS = (
    "kubeadm kubelet kubectl kube-apiserver kube-controller-manager kube-scheduler kube-proxy "
    "etcd etcdctl etcdutl coredns flanneld flannel crictl"
).split()


def folder():
    """Of the programs; None for Debian's source."""
    named = os.environ.get("LAB_KUBERNETES")
    return pathlib.Path(named).absolute() if named else None


@functools.lru_cache(maxsize=None)
def _ask_version(kubeadm):
    try:
        said = subprocess.run([kubeadm, "version", "-o", "short"], capture_output=True, text=True, check=False)
    except OSError as error:
        raise CannotHere(f"LAB_KUBERNETES: {error}") from error
    if not re.fullmatch(r"v1\.\d+\.\d+", said.stdout.strip()):
        raise CannotHere(f"LAB_KUBERNETES: {kubeadm} does not tell its version: {said.stdout}{said.stderr}".strip())
    return said.stdout.strip().removeprefix("v")


def version():
    """Such as 1.36.2."""
    return _ask_version(folder() / "kubeadm") if folder() else DEBIAN


def given():
    """The paths of the programs in the folder; none without one."""
    return tuple(str(folder() / name) for name in PROGRAMS if (folder() / name).exists()) if folder() else ()


def require_given():
    """Older releases of etcd have no etcdutl."""
    missing = [name for name in PROGRAMS if name != "etcdutl" and not os.access(folder() / name, os.X_OK)]
    if missing:
        raise CannotHere(f"LAB_KUBERNETES: {folder()} lacks {' '.join(missing)}")


def runs_on_cgroup_v1(number):
    """Whether kubelet and kubeadm of a version do without being told to."""
    return int(number.split(".")[1]) < 35


def runs_docker(number):
    """Whether the kubelet of a version has the shim for Docker."""
    return int(number.split(".")[1]) < 24


def runs_containerd_2(number):
    """Whether the kubelet of a version speaks CRI v1, which alone containerd 2 knows."""
    return int(number.split(".")[1]) >= 23


def image(name):
    """What kubeadm calls this one of its images, with registry and tag; empty before the cache is made."""
    return next((each for each in _ask_images() if each.rpartition("/")[2].startswith(f"{name}:")), "")


@functools.lru_cache(maxsize=None)
def _ask_images():
    kubeadm = cache() / "bin/kubeadm"
    words = [kubeadm, "config", "images", "list", "--kubernetes-version", f"v{version()}"]
    return subprocess.run(words, capture_output=True, text=True, check=True).stdout.split() if kubeadm.exists() else []


def newer():
    """What upgrades are tried with, the next patch and the next minor version: the same programs with these numbers."""
    _, least, patch = version().split(".")
    return [f"1.{int(least) + more}.{int(patch) + 1}" for more in (0, 1)]


def minor(number):
    """1.36 of 1.36.2, as a minor version and its repository are called."""
    return number.rpartition(".")[0]


def release():
    """Debian of full hosts, where nobody names another."""
    named = os.environ.get("LAB_RELEASE") or RELEASES[0]
    if named not in RELEASES:
        raise CannotHere(f"LAB_RELEASE: {named} is none of {' '.join(RELEASES)}")
    return named


def cache():
    """Where `full/build` keeps what hosts with this Kubernetes are made of."""
    top = pathlib.Path(os.environ.get("KPEER_CACHE") or "/var/cache/kpeer-lab").absolute()
    return top / version() if folder() else top
