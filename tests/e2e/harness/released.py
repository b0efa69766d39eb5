"""Releases of kpeer, built from the history of this checkout. For what older ones stored, see stored.py."""

import os
import pathlib
import shutil
import subprocess
import tempfile

from .cache import locked
from .full import CACHE
from .lab import Skip, write_program

LATEST = "d95c2a7b"  # 0.8.0
WITH_GRACEFUL_SHUTDOWN = "d95c2a7b"  # 0.8.0, the last one whose hosts reserve no memory
BEFORE_ADOPTION = "1b93bf03"  # 0.7.0, for the one test of an agent that is too old
FIRST_WITH_VOLUMES = "977af51a"  # 0.1.0, for the one test of a cluster that an old release created
KUBELET_KEEP = "/etc/kubernetes/manifests/.kubelet-keep"  # of the package; 0.1.0 takes it for a cluster
TOP = pathlib.Path(__file__).resolve().parents[3]


def released(commit=LATEST, name="kpeer"):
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


def install_release(host, commit=LATEST):
    """In place of the kpeer under test."""
    host.remove("/usr/bin/kpeer")
    write_program(host.path("/usr/bin/kpeer"), released(commit).read_bytes())
    host.path(KUBELET_KEEP).unlink(missing_ok=True)


def give_newer(host):
    """The kpeer under test in its place, as a package does it: the agent starts again."""
    program = host.path("/usr/bin/kpeer")
    program.unlink()
    program.symlink_to(f"/opt/kpeer/{host.lab.program().name}")
    host.run("systemctl", "restart", "kpeer").expect(0)


if __name__ == "__main__":
    print(released(LATEST))
