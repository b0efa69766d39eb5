"""The kpeer of the commit that counts as released, built from the history of this checkout: what it wrote has to open
whole in every later one."""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile

from .cache import locked
from .full import CACHE, CTR
from .lab import CONFIG, Skip, write_program

COMMIT = "328a53e"
BEFORE_CONFIG_APPLY = "977af51a"
WITH_REPOSITORY = "2e291fa1"
BEFORE_MOVES = "f4a77e29"
BEFORE_REPAIR = "26fcb256"
WITH_REPAIR = "0fc24080"
BEFORE_MEMBERS_ONLY = "68618ded"
BEFORE_ADOPTION = "1b93bf03"
LATEST = "d95c2a7b"  # 0.8.0
# What it takes Flannel from, and today's images are not called.
IMAGES = {"flannel": "docker.io/flannel/flannel:v0.22.3",
          "flannel-cni-plugin": "docker.io/flannel/flannel-cni-plugin:v1.2.0"}
KUBELET_KEEP = "/etc/kubernetes/manifests/.kubelet-keep"  # of the package; that release takes it for a cluster
TOP = pathlib.Path(__file__).resolve().parents[3]


def released(commit=COMMIT, name="kpeer"):
    """Where its program is, or with the name kpeer.deb its package; built once. KPEER_RELEASE_<commit> may name a
    directory that has it already."""
    if given := os.environ.get(f"KPEER_RELEASE_{commit}"):
        return pathlib.Path(given, name)
    kept = CACHE / f"released/{commit}/{name}"
    with locked(kept):
        if not kept.exists():
            build(commit, kept)
    return kept


def build(commit, kept):
    """Without optimization, which takes half the time."""
    target, pattern = ("package", "kpeer_*.deb") if kept.suffix == ".deb" else ("kpeer", "kpeer")
    configure = ["--preset", "dev", "-B", "build", "-DCMAKE_BUILD_TYPE=Debug", "-DCMAKE_C_FLAGS_DEBUG=",
                 "-DCMAKE_C_COMPILER_LAUNCHER=", "-DBUILD_TESTING=OFF"]
    with tempfile.TemporaryDirectory(prefix="kpeer-released-") as folder:
        archive = subprocess.run(["git", "-c", f"safe.directory={TOP}", "-C", TOP, "archive", commit],
                                 capture_output=True, check=False)
        if archive.returncode:
            raise Skip(f"this checkout has no commit {commit}: {archive.stderr.decode().strip()}")
        subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
        for words in (configure, ["--build", "build", "--target", target]):
            subprocess.run(["cmake", *words], cwd=folder, check=True, capture_output=True)
        shutil.copy(next(pathlib.Path(folder, "build").glob(pattern)), kept.with_name(f"{kept.name}.new"))
        kept.with_name(f"{kept.name}.new").rename(kept)


def install_release(host, commit=BEFORE_CONFIG_APPLY):
    """In place of the kpeer under test."""
    host.remove("/usr/bin/kpeer")
    write_program(host.path("/usr/bin/kpeer"), released(commit).read_bytes())
    host.path(KUBELET_KEEP).unlink(missing_ok=True)


def give_libraries(host):
    """Those that a newer Debian has by another name, from this machine: that commit does not build there."""
    here = subprocess.run(["ldd", released()], capture_output=True, text=True, check=True).stdout
    for name in re.findall(r"(\S+) => not found", host.run("ldd", "/usr/bin/kpeer").expect(0).out):
        shutil.copy(re.search(rf"{re.escape(name)} => (\S+)", here)[1], host.path(f"/usr/lib/{name}"))


def give_released(host):
    """In place of the kpeer under test."""
    program = host.path("/usr/bin/kpeer")
    program.unlink()
    shutil.copy(released(), program)
    give_libraries(host)
    if host.has(CONFIG):  # it does not know which check of kubeadm's goes with its own
        host.put(CONFIG, host.get(CONFIG).replace("[cgroups]", "[cgroups, SystemVerification]"))
    for image in host.run(*CTR, "images", "list", "-q").expect(0).out.split():
        name = image.rpartition("/")[2].partition(":")[0]
        if name in IMAGES:
            host.run(*CTR, "images", "tag", image, IMAGES[name]).expect(0)


def give_newer(host):
    """The kpeer under test in its place, as a package does it: the agent starts again."""
    program = host.path("/usr/bin/kpeer")
    program.unlink()
    program.symlink_to(f"/opt/kpeer/{host.lab.program().name}")
    host.run("systemctl", "restart", "kpeer").expect(0)


if __name__ == "__main__":
    print(released(LATEST))
