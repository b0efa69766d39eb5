"""Which Kubernetes full and bare hosts have, and where their cache is.

$LAB_KUBERNETES chooses: a version (1.34.3), a directory with the programs of any version, or `debian` for Debian's
source package. A version comes from conda-forge if micromamba is on the PATH, and otherwise from upstream. The default
is CURRENT, or Debian's on a machine that has no micromamba and on which choose() has not reached upstream. Only
choose() uses the network. Each Kubernetes has its own cache. $LAB_RELEASE names the Debian release of full hosts.
Beside a directory, $LAB_KUBERNETES_NEXT may name one with the next minor version, for upgrades.
"""

import functools
import os
import pathlib
import re
import shutil
import subprocess

from .errors import CannotHere

DEBIAN = "1.20.2"
CURRENT = "1.33.4"
SEED = "1.23.6"  # the last minor version with Docker's shim
UPGRADES = ("1.31.4", "1.32.3", CURRENT, "1.34.3")  # what upgrades go through, one patch of each minor version
UPSTREAM = pathlib.Path(__file__).resolve().parents[1] / "full/upstream"
REACHED = "upstream-reached"  # a file beside the caches
RELEASES = ("bookworm", "trixie", "testing")  # the first one is the default, and that of the images' tools
PROGRAMS = (
    "kubeadm kubelet kubectl kube-apiserver kube-controller-manager kube-scheduler kube-proxy "
    "etcd etcdctl etcdutl coredns flanneld flannel crictl"
).split()


def _caches() -> pathlib.Path:
    return pathlib.Path(os.environ.get("KPEER_CACHE") or "/var/cache/kpeer-lab").absolute()


def _choice():
    has_current = shutil.which("micromamba") or (_caches() / REACHED).exists()
    return os.environ.get("LAB_KUBERNETES") or (CURRENT if has_current else "debian")


def choose() -> str:
    """Decides between upstream and Debian's source, for all later runs. Returns why upstream cannot be used, or ""."""
    if os.environ.get("LAB_KUBERNETES") or shutil.which("micromamba"):
        return ""
    if not (_caches() / f"upstream-{CURRENT}/stamps/bin").exists():
        probe = subprocess.run([UPSTREAM, CURRENT], capture_output=True, text=True, check=False)
        if probe.returncode:
            (_caches() / REACHED).unlink(missing_ok=True)
            return probe.stderr.strip() or f"{UPSTREAM} exited with {probe.returncode}"
    _caches().mkdir(parents=True, exist_ok=True)
    (_caches() / REACHED).touch()
    return ""


def origin():
    """Where the programs come from: `conda-forge`, `upstream`, `debian` or `given`."""
    if re.fullmatch(r"1\.\d+\.\d+", _choice()):
        return "conda-forge" if shutil.which("micromamba") else "upstream"
    return "debian" if _choice() == "debian" else "given"


def folder():
    """The directory of given programs, or None."""
    return pathlib.Path(_choice()).absolute() if origin() == "given" else None


def describe():
    """One line for whoever runs the tests."""
    if origin() == "debian":
        reason = "" if os.environ.get("LAB_KUBERNETES") else (
            f". That is out of support. For {CURRENT}, run tests/demo or tests/run with access to pkgs.k8s.io and "
            "dl.k8s.io, or with micromamba on the PATH; see \"Which Kubernetes\" in docs/dev/testing.md")
        return f"Kubernetes {DEBIAN}, built from Debian's source{reason}"
    return f"Kubernetes {version()}, from {folder() or origin()}"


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
    if folder():
        return _ask_version(folder() / "kubeadm")
    return DEBIAN if origin() == "debian" else _choice()


def _next_folder():
    named = os.environ.get("LAB_KUBERNETES_NEXT")
    return pathlib.Path(named).absolute() if named and folder() else None


def given(number=None):
    """The paths of the given programs of a version, by default the lab's own; none if they come from elsewhere."""
    source = folder() if number in (None, version()) else _next_folder()
    return tuple(str(source / name) for name in PROGRAMS if (source / name).exists()) if source else ()


def policy_controller():
    """The program of kube-network-policies, if the directory has it. The lab has no stand-in for it."""
    return folder() / "netpol" if folder() and (folder() / "netpol").exists() else None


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


def _real(step):
    """The real version so many minor versions away, in a list of at most one."""
    if step == 1 and _next_folder():
        return [_ask_version(_next_folder() / "kubeadm")]
    wanted = f"1.{int(version().split('.')[1]) + step}"
    return [each for each in UPGRADES if minor(each) == wanted and origin() in ("conda-forge", "upstream")]


def newer():
    """What an upgrade goes to, in a list. Without a real next minor version: the same programs, renumbered."""
    _, least, patch = version().split(".")
    return _real(1) or [f"1.{int(least) + 1}.{int(patch) + 1}"]


def renumbered(number):
    """Whether a version's programs are the lab's own with another number in them."""
    return number in newer() and not _real(1)


def older():
    """The minor version before, where a real one exists. Only `build --older` makes it."""
    return _real(-1)


def seed():
    """The tutorial's minor version, where conda-forge is used."""
    return [SEED] if origin() == "conda-forge" else []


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
    return _caches() / {"debian": "", "given": version()}.get(origin(), f"{origin()}-{version()}")
