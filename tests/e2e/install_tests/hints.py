"""Failed downloads with real apt and containerd: following each hint removes its fault, and reveals the next one."""

import subprocess
import sys
from collections.abc import Callable

from harness import internet, standin_proxy
from harness.lab import Host, kubernetes, network
from harness.run import Trial, seldom

from .packages import configure, fix

MIRRORS = f"{network.HOST_ONLY}.1"
SET_PROXY = "https_proxy=http://HOST:PORT in /etc/environment"
SITE_CA = "/usr/local/share/ca-certificates/site.crt"


def set_proxy(address: str) -> str:
    return f"printf '%s\\n' https_proxy=http://{address} no_proxy=10.0.0.0/8,{MIRRORS} >/etc/environment"


# Words of the hint, and what the user does then. Nothing listens at 127.0.0.9, as if a firewall rejected connections.
STEPS = (
    ("does not resolve|check this host's DNS", f"echo 127.0.0.9 {' '.join(internet.public.NAMES)} >>/etc/hosts"),
    (SET_PROXY, set_proxy(f"{MIRRORS}:3129")),
    (f"(?s)3129.*{SET_PROXY}", set_proxy(f"{MIRRORS}:3128")),
    ("the proxy requires a login", set_proxy(f"guest:secret@{MIRRORS}:3128")),
    ("the proxy blocks this", set_proxy(f"user:secret@{MIRRORS}:3128")),
    (f"copy its CA to {SITE_CA}", f"cp /root/ca.crt {SITE_CA}; update-ca-certificates"),
)


def follow_hints(host: Host, download: Callable, status: int) -> None:
    host.sh(f"cat /root/hosts >/etc/hosts; : >/etc/environment; rm -f {SITE_CA}; update-ca-certificates -f").expect(0)
    for hint, action in STEPS:
        done = download().expect(status, hint)
        assert "secret" not in done.text, done
        host.sh(action).expect(0)
    download().expect(0)


@seldom
def test_dns_firewall_proxy_and_tls(trial: Trial) -> None:
    lab = trial.bare(1)
    host = lab.hosts[0]
    host.sh("cp /etc/hosts /root/hosts; rm -f /etc/resolv.conf; echo nameserver 127.0.0.1 >/etc/resolv.conf").expect(0)
    internet.connect(lab)
    host.run("mv", internet.CA, "/root/ca.crt").expect(0)
    host.put("/etc/apt/apt.conf.d/99retries", 'Acquire::Retries "0";\n')
    configure(lab, f"kubernetes: {kubernetes.version()}\nimages:\n  retries: 0\nignore_preflight: [dns, cgroups]\n")
    pull = "kpeer preflight --fix --role worker >/dev/null 2>&1; kpeer images pull --worker"
    command = ["ip", "netns", "exec", lab.mirrors.switch, sys.executable, "-I", standin_proxy.__file__, MIRRORS]
    with subprocess.Popen(command) as proxy:
        try:
            follow_hints(host, lambda: fix(host), 5)
            follow_hints(host, lambda: host.sh(pull, seconds=240), 1)
        finally:
            proxy.terminate()
