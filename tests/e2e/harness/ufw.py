"""Debian's real ufw, enabled with only SSH allowed, as the guides of hosting providers leave it."""

import shutil

from . import debian
from .lab import Host

FILES = ("user.rules", "user6.rules")
# What the package's postinst copies with ucf.
CONFIGURE = "cd /usr/share/ufw; cp *.rules ufw.conf /etc/ufw"


def enable(host: Host) -> None:
    """A light host has this machine's Python and iptables. A bare one installs the package with its dependencies."""
    if host.has("/run/systemd/system"):
        debian.install(host, "ufw")
    else:
        shutil.copy(next((debian.download("ufw") / "debs").glob("*.deb")), host.path("/run/ufw.deb"))
        host.sh(f"dpkg-deb --fsys-tarfile /run/ufw.deb | tar -x --keep-directory-symlink -C / && {CONFIGURE}").expect(0)
    host.sh("ufw allow 22/tcp && ufw --force enable").expect(0)


def added(host: Host) -> list[str]:
    return host.run("ufw", "show", "added").expect(0).out.splitlines()[1:]


def snapshot(host: Host) -> list[str]:
    """Its files, and the kernel's rules of all tables."""
    kernel = host.sh("iptables-save; ip6tables-save").expect(0).out.splitlines()
    return [*(host.get(f"/etc/ufw/{name}") for name in FILES), *(line for line in kernel if line.startswith("-A"))]
