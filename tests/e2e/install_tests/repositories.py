"""What a host meets at pkgs.k8s.io: redirects, 403, a renewed key, an incomplete minor version."""

import shutil

from harness import debian, internet
from harness.document import furnish, lines
from harness.lab import TESTS, kubernetes, wait_until
from harness.package import bring
from harness.run import Trial, seldom

from .packages import LOCKED, MIRROR, SECONDS, assert_installed, configure, fix

MINORS = "kubernetes/core:/stable:"


def answers(lab, path):
    """The status codes of the requests whose path ends so."""
    return [line.split()[-2] for line in lab.mirrors.requests() if f"{path} HTTP" in line]


@seldom
def test_an_expired_key_copy_below_an_incomplete_minor_version(trial):
    """1.31 was last published before the key's renewal. 1.32 has no cri-tools yet. Only 1.33 has the renewed key."""
    lab = trial.bare(1, mirrors=True)
    host, top = lab.hosts[0], lab.mirrors.folder / MINORS
    for minor in top.iterdir():
        if minor.name != "v1.31":
            shutil.rmtree(minor)
    shutil.copytree(top / "v1.31", top / "v1.32", symlinks=True, ignore=shutil.ignore_patterns("cri-tools_*"))
    (top / "v1.33/deb").mkdir(parents=True)
    for minor, signer in (("v1.31", "expired"), ("v1.32", "expired"), ("v1.33", "signer")):
        lab.mirrors.sign(f"{MINORS}/{minor}/deb", signer)
    configure(lab, "packages:\n  mirror: {url}\n")
    done = fix(host)
    assert_installed(host, done, "1.31.5-1.1")
    assert "has no cri-tools" in done.text and "expire" not in done.text, done
    assert "/v1.31/" in host.get("/etc/apt/sources.list.d/kpeer-kubernetes.list")
    assert set(answers(lab, "/v1.37/deb/Release.key")) == {"302", "403"}, lab.mirrors.requests()
    assert answers(lab, "/kubeadm_1.31.5-1.1_amd64.deb") == ["302", "200"], lab.mirrors.requests()
    host.run("apt-get", "-o", "APT::Update::Error-Mode=any", "update").expect(0)


@seldom
def test_an_expired_key_that_upstream_has_not_renewed(trial):
    lab = trial.bare(1, mirrors=True)
    host = lab.hosts[0]
    for minor in (lab.mirrors.folder / MINORS).iterdir():
        lab.mirrors.sign(f"{MINORS}/{minor.name}/deb", "expired")
    configure(lab, "kubernetes: 1.31\npackages:\n  mirror: {url}\n")
    done = fix(host)
    assert done.status and "EXPKEYSIG" in done.text and "key has expired" in done.text, done
    lab.mirrors.sign(f"{MINORS}/v1.31/deb")
    assert_installed(host, fix(host), "1.31.5-1.1")


@seldom
def test_a_directory_until_the_key_is_renewed(trial: Trial) -> None:
    """The hint, and the commands of troubleshooting.md."""
    lab = trial.bare(1, mirrors=True)
    host = lab.hosts[0]
    for minor in (lab.mirrors.folder / MINORS).iterdir():
        lab.mirrors.sign(f"{MINORS}/{minor.name}/deb", "expired")
    configure(lab, "kubernetes: 1.31\npackages:\n  mirror: {url}\n")
    fix(host).expect(5)
    host.kpeer("preflight", "-o", "json").expect(5, "if there is none yet, packages.folder")
    section = (TESTS.parent / "docs/troubleshooting.md").read_text().split("### The signing key is not renewed yet")[1]
    commands = section.split("```")[1].removeprefix("sh").replace("https://pkgs.k8s.io", lab.mirrors.url)
    furnish(host)
    debian.use_complete_mirror(host)
    host.run("bash", "-ec", commands.replace("v1.37", "v1.31"), seconds=SECONDS).expect(0)
    configure(lab, "kubernetes: 1.31\npackages:\n  folder: /srv/debs\n")
    assert_installed(host, fix(host), "1.31.5-1.1")


@seldom
def test_the_readme_installs_despite_a_broken_source(trial: Trial) -> None:
    host = trial.bare(1, mirrors=True).hosts[0]
    furnish(host)
    host.remove("/usr/bin/kpeer")
    host.put("/etc/apt/sources.list.d/gone.list", "deb http://192.168.56.1/gone stable main\n")
    bring(host, "7.0")
    host.run("bash", "-c", f"cd /tmp; yes | ({lines('build')[1]})", seconds=SECONDS).expect(0, "E: .*/gone")
    host.kpeer("version").expect(0)


@seldom
def test_up_in_a_pipe_reports_the_wait_for_dpkg(trial: Trial) -> None:
    lab = trial.bare(1, mirrors=True)
    host = lab.hosts[0]
    configure(lab, MIRROR)
    other = host.start("perl", "-e", LOCKED + "sleep;")
    wait_until("another dpkg has the lock", lambda: "held" in other.text(), 20)
    up = host.up("--expect", "2")
    wait_until("up names the lock", lambda: "holds /var/lib/dpkg/lock-frontend" in up.text(), 90)


@seldom
def test_only_the_backend_of_the_registry_is_blocked(trial: Trial) -> None:
    """The check of the sources passes, and the first pull fails. The hinted flag also gives nginx a mirror."""
    lab = trial.bare(1, config=f"kubernetes: {kubernetes.version()}\nexpect: 2\nimages:\n  retries: 0\n")
    host, backend = lab.hosts[0], internet.public.CDN
    internet.connect(lab)
    fix(host).expect(0)
    hosts = host.get("/etc/hosts")
    host.sh("ip route add unreachable 192.168.56.98").expect(0)
    host.put("/etc/hosts", hosts.replace(f" {backend}", "") + f"192.168.56.98 {backend}\n")
    host.kpeer("images", "pull", seconds=SECONDS).expect(1, backend, "DaoCloud", "sudo kpeer up --mirror china")
    # The lab's mirrors use the same backend, so upstream is now blocked by name instead.
    upstream = " " + " ".join(internet.public.UPSTREAM)
    host.put("/etc/hosts", hosts.replace(upstream, "") + f"192.168.56.98{upstream}\n")
    host.run("crictl", "pull", "nginx").expect(1)
    host.up("--mirror", "china")
    wait_until("nginx comes from the mirror", lambda: host.run("crictl", "pull", "nginx").status == 0, 60)


@seldom
def test_a_server_that_refuses_the_host_is_not_taken_for_a_missing_version(trial: Trial) -> None:
    """Upstream responds with 403 in both cases."""
    lab = trial.bare(1)
    host = lab.hosts[0]
    internet.connect(lab)
    host.configure("kubernetes: '1.99'\n")
    done = fix(host)
    assert done.status and "check kubernetes" in done.text and "refuses this host" not in done.text, done

    shutil.rmtree(lab.mirrors.folder / MINORS)
    for setting in ("", "kubernetes: '1.31'\n", "kubernetes: stable\n"):
        host.configure(setting)
        for done in (fix(host), host.kpeer("preflight")):
            text = " ".join(done.text.split())
            assert done.status and "refuses this host with 403 Forbidden" in text, done
            assert "a proxy, a bundle or another public address" in text and "packages.layout" not in text, done
