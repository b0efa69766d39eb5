"""Preflight tries what Kubernetes will do: on the real kernel, with real name servers, mounts and apt."""

from harness.lab import wait_until
from harness.run import seldom

# Every name below home.example exists, queries below broken.example fail, and no other name exists.
NAME_SERVER = r"""
import socket
server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
server.bind(("192.0.2.53", 53))
print("listening", flush=True)
while True:
    query, client = server.recvfrom(512)
    found = b"\4home\7example\0" in query
    code = 0 if found else 2 if b"\6broken\7example\0" in query else 3
    record = b"\xc0\x0c\0\1\0\1\0\0\0\x3c\0\4\xc0\0\2\x50" if found else b""
    server.sendto(query[:2] + bytes([0x81, 0x80 | code, 0, 1, 0, found, 0, 0, 0, 0]) + query[12:] + record, client)
"""
# A program that fails as the real one does on a kernel without a module, if its arguments or input match.
REFUSING = """#!/bin/sh
input=$(cat)
case "$* $input" in *'{match}'*) echo '{error}' >&2; exit 2 ;; esac
printf '%s\\n' "$input" | exec /usr/sbin/{program} "$@"
"""
STATE = "ip -o link | cut -d: -f2; iptables-save | grep -v '^#'; cat /proc/mounts; ls -A /var/lib/containerd"
MIRRORS = """version = 2
[plugins."io.containerd.grpc.v1.cri".registry]
  config_path = "/etc/containerd/certs.d"
[plugins."io.containerd.grpc.v1.cri".registry.mirrors."docker.io"]
  endpoint = ["http://192.168.56.1:5000"]
"""
REPOSITORY = r"""set -e
mkdir -p /srv/repo /tmp/deb/DEBIAN /tmp/deb/usr/sbin /var/lib/dpkg/info /var/lib/dpkg/updates \
    /var/lib/apt/lists/partial /var/cache/apt/archives/partial
: >/var/lib/dpkg/status; mv /usr/sbin/conntrack /tmp/deb/usr/sbin
printf '%s\n' 'Package: conntrack' 'Version: 1:1.0' 'Architecture: all' 'Maintainer: x <x@example.org>' \
    'Description: x' >/tmp/deb/DEBIAN/control
dpkg-deb -b /tmp/deb /srv/repo/conntrack.deb; cd /srv/repo; dpkg-scanpackages . >Packages
rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*
"""
FILE_SOURCE = "echo 'deb [trusted=yes] file:/srv/repo ./' >/etc/apt/sources.list"
SOURCES = {
    "copy:": "echo 'deb [trusted=yes] copy:/srv/repo ./' >/etc/apt/sources.list",
    "deb822": r"printf 'Types: deb\nURIs: file:///srv/repo\nSuites: ./\nTrusted: yes\n' "
              ">/etc/apt/sources.list.d/a.sources",
    "mirror+file:": "echo file:/srv/repo >/srv/mirrors; "
                    "echo 'deb [trusted=yes] mirror+file:/srv/mirrors ./' >/etc/apt/sources.list",
    "a list elsewhere": "echo 'deb [trusted=yes] file:/srv/repo ./' >/srv/site.list; "
                        """echo 'Dir::Etc::sourcelist "/srv/site.list";' >/etc/apt/apt.conf.d/99site""",
}


def expect(host, check, level, text="", *flags):
    """The first finding of a check."""
    done = host.kpeer("preflight", "-o", "json", *flags)
    found = next(each for each in done.json()["checks"] if each["check"] == check)
    assert found["level"] == level and text in found["detail"], found
    return found


def start_name_server(host):
    host.sh("ip address add 192.0.2.53/32 dev lo; rm /etc/resolv.conf").expect(0)
    server = host.start("python3", "-c", NAME_SERVER)
    wait_until("the name server listens", lambda: "listening" in server.text(), 20)


def refuse(host, program, match, error):
    host.put(f"/usr/local/sbin/{program}", REFUSING.format(program=program, match=match, error=error), 0o755)


def test_one_host_with_a_fault_of_each_kind(trial):
    host = trial.lab(1).hosts[0]
    start_name_server(host)
    host.put("/etc/resolv.conf", "search corp.example home.example\nnameserver 192.0.2.53\n")
    host.put("/etc/containerd/config.toml", MIRRORS)
    host.sh(REPOSITORY + FILE_SOURCE).expect(0)
    host.sh("mkdir -p /var/lib/containerd/io.containerd.snapshotter.v1.overlayfs").expect(0)  # itself on an overlay
    refuse(host, "iptables-restore", "-m statistic", "Extension statistic revision 0 not supported")
    refuse(host, "ip", "type vxlan", "Error: Unknown device type.")
    before = host.sh(STATE).out
    found = {each["check"]: each for each in host.kpeer("preflight", "-o", "json").expect(5).json()["checks"]}
    assert host.sh(STATE).out == before
    for check, text in (("dns", "home.example"), ("containerd", "`mirrors`"), ("iptables", "xt_statistic"),
                        ("kernel", "vxlan interface"), ("filesystems", "cannot mount an overlay")):
        assert found[check]["level"] != "ok" and text in found[check]["detail"], found[check]
    host.sh("rm /usr/local/sbin/ip*; mount -t tmpfs -o size=20g disk /var/lib/containerd").expect(0)
    host.kpeer("preflight", "--fix").expect(0)
    assert host.get("/etc/kpeer/resolv.conf").endswith("\nnameserver 192.0.2.53\nsearch corp.example\n")
    assert '[host."http://192.168.56.1:5000"]' in host.get("/etc/containerd/certs.d/docker.io/hosts.toml")
    assert host.has("/usr/sbin/conntrack")


@seldom
def test_name_resolution(trial):
    host = trial.lab(1).hosts[0]
    expect(host, "dns", "ok", "offline")
    start_name_server(host)
    host.sh("ip address add 192.0.2.54/32 dev lo; iptables -A INPUT -d 192.0.2.54 -j DROP").expect(0)
    for text, level, detail in (
        ("search corp.example\nnameserver 192.0.2.53\n", "ok", "pods can ask"),
        ("domain home.example\nnameserver 192.0.2.53\n", "ok", "pods can ask"),  # the kubelet ignores that line
        ("search broken.example\nnameserver 192.0.2.53\n", "warn", "broken.example"),
        ("nameserver 192.0.2.54\n", "warn", "192.0.2.54 does not answer"),
        ("nameserver 10.0.2.3\nnameserver 192.0.2.53\n", "warn", "10.0.2.3 does not answer"),
        ("nameserver 10.0.2.3\nnameserver 10.0.2.2\nnameserver ::2\nnameserver 192.0.2.53\n", "warn", "first three"),
    ):
        host.put("/etc/resolv.conf", text)
        expect(host, "dns", level, detail)
    expect(host, "dns", "ok", "/etc/kpeer/resolv.conf", "--fix")
    host.sh("sed -i 's/^hosts:.*/hosts: dns/' /etc/nsswitch.conf; echo nameserver 192.0.2.53 >/etc/resolv.conf")
    assert "nsswitch.conf" in expect(host, "localhost", "red", "does not resolve")["next"]


@seldom
def test_hints_for_mounts_and_rules(trial):
    """Each hint is typed as it is printed."""
    host = trial.lab(1).hosts[0]
    mount = "mkdir -p {0}; mount -t tmpfs -o size=20g,{1} disk {0}".format
    for fault, check, level, text in (
        (mount("/opt/cni", "noexec"), "filesystems", "red", "/opt/cni/bin is mounted noexec"),
        (mount("/var/lib/kubelet", "noexec"), "filesystems", "warn", "emptyDir"),
        (mount("/etc/cni", "ro"), "filesystems", "red", "/etc/cni/net.d is on a read-only"),
        ("ip link set lo down", "localhost", "red", "is down"),
        ("iptables -A INPUT -i lo -j DROP", "localhost", "red", "blocked"),
        ("iptables-legacy -A FORWARD -s 10.244.0.0/16 -j ACCEPT; iptables-legacy -P FORWARD DROP",
         "firewall", "warn", "FORWARD"),
    ):
        host.sh(fault).expect(0)
        host.sh(expect(host, check, level, text)["next"].replace("sudo ", "")).expect(0)
        expect(host, check, "ok")
    host.sh(mount("/var/lib/containerd", "noexec,nodev")).expect(0)  # an overlay does not inherit these
    expect(host, "filesystems", "ok", "usable")
    refuse(host, "iptables-restore", "-m recent", "Extension recent revision 0 not supported")
    expect(host, "iptables", "warn", "sessionAffinity")
    host.put("/etc/standin/kubernetes-version", "v1.31.4\n")
    refuse(host, "iptables-restore", "-m comment", "Extension comment revision 0 not supported")
    expect(host, "iptables", "red", "xt_comment")
    refuse(host, "iptables", "-t nat", "iptables: Failed to initialize nft: Protocol not supported")
    assert "update-alternatives" in expect(host, "iptables", "red", "does not work")["next"]


@seldom
def test_apt_sources(trial):
    lab = trial.lab(len(SOURCES))
    for host, (name, source) in zip(lab.hosts, SOURCES.items()):
        host.sh(REPOSITORY + source + "; apt-get update").expect(0)
        expect(host, "packages", "ok", "", "--fix")
        assert host.has("/usr/sbin/conntrack"), name
