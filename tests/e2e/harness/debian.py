"""Debian's packages for tests, from this machine's apt sources. The lab's hosts reach no mirror that has them."""

import hashlib
import pathlib
import shutil
import subprocess
import tempfile

from .cache import locked
from .lab import Host, kubernetes

COMPLETE = ("containerd", "conntrack", "ebtables", "ethtool", "iproute2", "iptables", "mount", "socat", "util-linux",
            "restic", "openssh-client", "rsync", "tree")
# Sets up the array `apt` for the release $1, in the current directory.
OTHER_RELEASE = """. /etc/os-release
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' "Codename: $VERSION_CODENAME" | head -1)
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $1 main" > sources.list
mkdir -p lists/partial
apt=(apt-get -qq -o Dir::Etc::SourceList="$PWD/sources.list" -o Dir::Etc::SourceParts=- -o Dir::Cache="$PWD"
    -o Dir::State::Lists="$PWD/lists" -o APT::Sandbox::User=root -o Acquire::Check-Valid-Until=false)
if ! "${apt[@]}" -o Acquire::Languages=none update; then
    [ "$1" = bullseye ] # Mirrors drop a release after its end of life.
    sed -i "s|$mirror|http://archive.debian.org/debian|" sources.list
    "${apt[@]}" -o Acquire::Languages=none update
fi
"""
UNPACK = OTHER_RELEASE + """"${apt[@]}" download "${@:2}"
for package in *.deb; do dpkg -x "$package" root; done"""
MIRROR = OTHER_RELEASE + """mkdir -p archives/partial
"${apt[@]}" -o Dir::State::status=/dev/null -y --no-install-recommends --download-only install "${@:2}"
cd archives
apt-ftparchive packages . > Packages"""


def download(*names: str) -> pathlib.Path:
    """A cached directory: `debs` is an apt repository of exactly these packages, and `root` has their files."""
    directory = kubernetes.cache() / "debian" / hashlib.sha256(" ".join(names).encode()).hexdigest()[:16]
    with locked(directory):
        if not directory.exists():
            partial = pathlib.Path(tempfile.mkdtemp(dir=directory.parent))
            subprocess.run(["sh", "-ec", 'mkdir debs; cd debs; apt-get -qq -o APT::Sandbox::User=root download "$@"; '
                            'apt-ftparchive packages . > Packages; for each in *.deb; do dpkg -x "$each" ../root; done',
                            "sh", *names], check=True, cwd=partial, capture_output=True)
            partial.rename(directory)
    return directory


def download_with_dependencies(*names: str) -> pathlib.Path:
    """As download(), with everything that apt would install on an empty system."""
    plan = subprocess.run(["apt-get", "--simulate", "--no-install-recommends", "-o", "Dir::State::status=/dev/null",
                           "-o", "Dir::Cache::pkgcache=", "install", *names],
                          check=True, capture_output=True, text=True).stdout
    return download(*sorted(line.split()[1] for line in plan.splitlines() if line.startswith("Inst ")))


def install(host: Host, name: str) -> None:
    """On a bare host, with its dependencies. The host's own sources stay as they are."""
    shutil.copytree(download_with_dependencies(name) / "debs", host.path("/srv/added"))
    host.put("/srv/added.list", "deb [trusted=yes] copy:/srv/added ./\n")
    sources = "-o Dir::Etc::SourceList=/srv/added.list -o Dir::Etc::SourceParts=-"
    apt = f"DEBIAN_FRONTEND=noninteractive apt-get -qy {sources}"
    host.sh(f"{apt} update && {apt} install --no-install-recommends {name} && rm -r /srv/added*", seconds=200).expect(0)


def unpack_from(release: str, name: str) -> pathlib.Path:
    """A cached directory with the files of a package of another Debian release, from this machine's mirror."""
    directory = kubernetes.cache() / "debian" / f"{name}@{release}"
    with locked(directory):
        if not directory.exists():
            with tempfile.TemporaryDirectory(dir=directory.parent) as scratch:
                subprocess.run(["bash", "-ec", UNPACK, "bash", release, f"{name}/{release}"], check=True, cwd=scratch,
                               capture_output=True)
                pathlib.Path(scratch, "root").rename(directory)
    return directory


def download_from(release: str, *names: str) -> pathlib.Path:
    """A cached apt repository with these packages of any Debian release, and all of their dependencies."""
    digest = hashlib.sha256(" ".join(names).encode()).hexdigest()[:16]
    directory = kubernetes.cache() / "debian" / f"{digest}@{release}"
    with locked(directory):
        if not directory.exists():
            with tempfile.TemporaryDirectory(dir=directory.parent) as scratch:
                subprocess.run(["bash", "-ec", MIRROR, "bash", release, *names], check=True, cwd=scratch,
                               capture_output=True)
                pathlib.Path(scratch, "archives").rename(directory)
    return directory


def offer(host: Host, *names: str, directory: str = "/srv/debs") -> None:
    """On a full host, apt can then install only these packages, and restic, which each cluster with claims needs."""
    host.put("/etc/apt/sources.list", f"deb [trusted=yes] copy:{directory} ./\n")
    shutil.copytree(download(*sorted({*names, "restic"})) / "debs", host.path(directory), dirs_exist_ok=True)


def add(host: Host, *names: str) -> None:
    """The same for a bare host, beside its other sources."""
    host.put("/etc/apt/sources.list.d/added.list", "deb [trusted=yes] copy:/srv/debs ./\n")
    shutil.copytree(download(*names) / "debs", host.path("/srv/debs"))


def use_complete_mirror(host: Host, names: tuple[str, ...] = COMPLETE) -> None:
    """The lab's usual Debian mirror lacks the backup tools, and the packages that a bare host already has."""
    served, release = host.lab.mirrors.folder / "complete", host.lab.instance.options().release
    if not served.exists():
        is_own = release == kubernetes.RELEASES[0]
        served.symlink_to(download_with_dependencies(*names) / "debs" if is_own else download_from(release, *names))
    host.put("/etc/apt/sources.list", "deb [trusted=yes] http://192.168.56.1/complete ./\n")
