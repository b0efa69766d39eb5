"""Real machines (tests/vm) with kpeer installed from its package: a trial's `machines()`.

A machine is as slow as an old Raspberry Pi, so tests wait long, and one runs at a time.
"""

import functools
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import time

from .document import lines
from .lab import KEY, TESTS, Done, Job, Lab, kubernetes, new_key
from .release import FOLDER, Release

VM = TESTS / "vm/vm"
SECONDS = 1800  # ends what hangs; no test measures by it
# All that a boot, time and the system's own logs change by themselves.
OWN_LIFE = ("/proc", "/sys", "/dev", "/run", "/tmp", "/var/tmp", "/var/log", "/var/lib/kpeer", "/var/lib/systemd",
            "/var/cache", "/var/lib/apt/lists", "/var/lib/dpkg", "/var/lib/apt/extended_states", "/etc/ld.so.cache",
            "/lost+found", "/root")
FILES = ("find / -xdev \\( %s \\) -prune -o -type f -print0 | xargs -0 sha256sum; "
         "find / -xdev \\( %s \\) -prune -o -printf '%%y %%m %%U:%%G %%p %%l\\n'")


@functools.cache
def package(release):
    """kpeer's package, made on the release by the README's own lines."""
    return Release(release).package(*lines("build"))


def libraries(made):
    """What kpeer's package depends on, and what fetches kpeer: apt takes minutes there, so the disk has it."""
    depends = subprocess.run(["dpkg", "-f", made, "Depends"], check=True, capture_output=True, text=True).stdout
    return ["curl", *(each.split()[0] for each in depends.split(","))]


class Machine:
    def __init__(self, number, lab):
        self.number, self.lab, self.address = number, lab, f"10.77.0.{number}"
        self.name = f"machine {number}"

    def command(self, *words):
        return [str(VM), "run", str(self.number), *words]

    def sh(self, line, seconds=SECONDS):
        began = time.monotonic()
        done = subprocess.run(self.command(line), stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              errors="replace", check=False, timeout=seconds)
        return Done((f"{self.name}:", line), done.returncode, done.stdout, done.stderr, time.monotonic() - began)

    def kpeer(self, line, **more):
        return self.sh(f"kpeer {line}", **more)

    def start(self, line):
        """A shell line that goes on beside the test."""
        return Job(self, (line,))

    def put(self, source, target):
        subprocess.run([VM, "put", str(self.number), source, target], check=True, stdin=subprocess.DEVNULL,
                       timeout=SECONDS)

    def write(self, path, text, mode=0o644):
        with tempfile.NamedTemporaryFile("w", suffix=pathlib.Path(path).name) as file:
            file.write(text)
            file.flush()
            os.chmod(file.name, mode)
            self.put(file.name, path)

    def power(self, word):
        """reboot, unplug or plug."""
        subprocess.run([VM, word, str(self.number)], check=True, stdin=subprocess.DEVNULL, capture_output=True,
                       timeout=SECONDS)

    def alone(self):
        """What a host without others is told, as the README says."""
        found = self.sh(f"ip -o -4 address show to {self.address}").expect(0).out.split()
        return f"--expect 1 --interface {found[1]}"

    def red(self):
        """Names of the checks that are red."""
        found = json.loads(self.kpeer("preflight -o json").out)["checks"]
        return {each["check"] for each in found if each["level"] == "red"}

    def files(self):
        """Every file with its mode, owner and digest; what the machine changes by itself is left out."""
        left_out = " -o ".join(f"-path {path}" for path in OWN_LIFE)
        return set(self.sh(FILES % (left_out, left_out)).expect(0).out.splitlines())

    def harm(self):
        return ""

    def log_tail(self):
        """With what its kernel said as it crashed: the journal has nothing of that."""
        console = (FOLDER / f"{self.number}/console").read_text(errors="replace").splitlines()
        crash = [line for line in console if re.search("Oops|RIP: |Kernel panic", line)]
        if any("Oops: int3" in line for line in crash):
            crash.insert(0, "this crash is the emulator's: tests/vm/README.md names a qemu without it")
        return [*self.sh("journalctl -u kpeer -n 25 --no-pager").text.splitlines(), *crash[:6]]


class Machines:
    """Machines with kpeer and one key. clones: they share name and machine-id. disk: a folder, there as /dev/vdb.
    bare: without kpeer and key. packages: the same, but with these, and no package of kpeer is built."""

    def __init__(self, count=1, release="trixie", clones=False, disk=None, config="", bare=False, packages=()):
        made = None if packages or (bare and (FOLDER / release).exists()) else package(release)
        self.hosts, self.name = [], "machines"
        if not (FOLDER / release).exists():
            self.tool("make", release, *(packages or libraries(made)))
        words = ["--clones"] if clones else []
        self.down()  # a run that was killed left its machines
        with Lab.guard:
            Lab.alive.append(self)  # so that ^C ends them
        try:
            self.tool("start", count, release, *words, *(["--disk", disk] if disk else []))
            self.hosts = [Machine(number, self) for number in range(1, count + 1)]
            if made and not bare:
                self.furnish(made, config)
        except BaseException:
            self.down()
            raise

    def furnish(self, made, config):
        key = new_key()
        for host in self.hosts:
            host.put(made, "/root/")
            host.sh("mkdir /etc/kpeer").expect(0)
            host.write(KEY, f"{key}\n", 0o600)
            host.write("/etc/kpeer/kpeer.yaml", config)
        self.install(f"/root/{made.name}")

    def install(self, *names):
        """By apt, on all of them at once."""
        line = f"DEBIAN_FRONTEND=noninteractive apt-get install -y {' '.join(names)}"
        # A disk that was made by hand may lack libraries.
        jobs = [host.start(f"{line} || {{ apt-get update && {line}; }}") for host in self.hosts]
        for job in jobs:
            job.wait(SECONDS).expect(0)

    def inside(self, name, *words):
        return next(host for host in self.hosts if host.name == name).command(*words)

    @staticmethod
    def tool(*words):
        done = subprocess.run([str(VM), *map(str, words)], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              errors="replace", check=False, timeout=SECONDS)
        assert done.returncode == 0, f"vm {' '.join(map(str, words))}: {done.stdout[-2000:]}{done.stderr[-2000:]}"

    def down(self):
        self.tool("stop")
        with Lab.guard:
            if self in Lab.alive:
                Lab.alive.remove(self)


def gather(folder, cache, release):
    """What a machine of a release needs to become a control plane without internet: FOLDER/debs and FOLDER/images."""
    debs, images = folder / "debs", folder / "images"
    debs.mkdir()
    images.mkdir()
    root = Release(release)
    root.run("apt-get update; mkdir -p debs/partial; "
             "apt-get -o Dir::State::status=/dev/null -o APT::Sandbox::User=root "
             "-o Dir::Cache::archives=/root/kpeer/debs --no-install-recommends --download-only install "
             "containerd runc iptables conntrack socat ethtool ebtables restic rsync")
    version = kubernetes.version()
    offered = cache / f"debs/kubernetes/v{kubernetes.minor(version)}"
    for each in (*(root.root / "root/kpeer/debs").glob("*.deb"), *offered.glob("cri-tools_*"),
                 *offered.glob("kubernetes-cni_*"), *offered.glob(f"kube*_{version}-*")):  # others are placeholders
        shutil.copy(each, debs)
    for each in (cache / "images").glob("*.tar"):
        shutil.copy(each, images)
