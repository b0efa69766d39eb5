"""One download for the whole group: bare hosts take their packages from each other."""

import shutil

from harness.lab import wait_until
from harness.run import seldom

from .packages import SECONDS, versions

# More hosts are expected than there are: packages are all it comes to.
CONFIG = "kubernetes: 1.31\nexpect: 9\npackages:\n  mirror: {url}\n"


def is_ready(host):
    return versions(host).get("kubelet", ("", ""))[1] == "hold"


def start(lab, hosts, config=CONFIG):
    for host in hosts:
        host.path("/etc/kpeer").mkdir(mode=0o755, exist_ok=True)
        host.put("/etc/kpeer/kpeer.yaml", config.replace("{url}", lab.mirrors.url))
    jobs = [host.start("kpeer", "up", "--timeout", "10m") for host in hosts]
    for host in hosts:
        wait_until(f"{host.name} has its packages", lambda host=host: is_ready(host), SECONDS)
    return jobs


def downloads(lab):
    """{archive or index of Debian's: how often a host asked the mirror for it}"""
    counts = {}
    for line in lab.mirrors.requests():
        path = line.partition("GET ")[2].partition(" ")[0]
        redirected = line.split()[-2] == "302"
        if not redirected and (path.endswith(".deb") or (path.startswith("/debian/") and "/Packages" in path)):
            counts[path] = counts.get(path, 0) + 1
    return counts


def taken(host):
    """Files that came from other members, as the host's own figures have it."""
    lines = host.kpeer("metrics").expect(0).out.splitlines()
    return next(int(line.split()[-1]) for line in lines if line.startswith('kpeer_shared_files_total{from="members"}'))


@seldom
def test_each_package_is_downloaded_once(trial):
    lab = trial.bare(4, mirrors=True)
    start(lab, lab.hosts[:3])
    counts = downloads(lab)
    trial.note(f"{len(counts)} packages, {sum(counts.values())} downloads for 3 hosts")
    assert len(counts) > 10 and sum(counts.values()) <= 1.05 * len(counts), counts
    # Each host has each of them, once.
    assert sum(taken(host) for host in lab.hosts[:3]) == 3 * len(counts) - sum(counts.values())

    # One that comes later needs no mirror for them.
    start(lab, lab.hosts[3:])
    assert downloads(lab) == counts
    assert taken(lab.hosts[3]) == len(counts)


@seldom
def test_a_folder_on_one_host_serves_all(trial):
    """A stick with packages in one machine: the others have neither a repository nor the folder."""
    lab = trial.bare(3, mirrors=True)
    folder = lab.hosts[0].path("/srv/debs")
    folder.mkdir(parents=True)
    for archive in (lab.mirrors.folder / "debian/pool").glob("*.deb"):
        shutil.copy(archive, folder)
    for archive in (lab.mirrors.folder / "kubernetes/core:/stable:/v1.31/deb").rglob("*.deb"):
        shutil.copy(archive, folder)
    start(lab, lab.hosts, "kubernetes: 1.31\nexpect: 9\npackages:\n  folder: /srv/debs\n")
    assert not downloads(lab)
    assert all(taken(host) > 10 for host in lab.hosts[1:])
