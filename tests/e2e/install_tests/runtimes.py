"""containerd as Ubuntu and Docker package it, installed by kpeer or before it. Other tests use Debian's package."""

import re

from harness.containerd_packages import add_beside, repack, shape_as_docker, shape_as_docker_2, shape_as_ubuntu
from harness.run import Trial, seldom
from harness.tree import Tree, assert_same

from .formation import VERSION, plug_in_stick
from .host import checks, fix, undo

CONFIG = f"kubernetes: {VERSION}\npackages:\n  folder: /srv/debs\n"
KUBELET_FLAGS = "KUBELET_EXTRA_ARGS=--max-pods=99\n"


def host_with_package(trial, shape, config=CONFIG):
    """A bare host, and the path of the stand-in package on it."""
    host = trial.bare(1, config=config).hosts[0]
    plug_in_stick(host)
    return host, f"/srv/debs/{repack(host.path('/srv/debs'), shape).name}"


def assert_configured(host):
    """As the running containerd reports it, not as kpeer reads its files."""
    info = host.run("crictl", "--runtime-endpoint", "unix:///run/containerd/containerd.sock", "info").expect(0).out
    assert '"SystemdCgroup": true' in info and '"/opt/cni/bin"' in info, info
    images = host.run("kubeadm", "config", "images", "list", f"--kubernetes-version={VERSION}").expect(0).out
    host.run("containerd", "config", "dump").expect(0, re.search(r"\S+/pause:\S+", images)[0])
    levels = checks(host)
    assert levels["containerd"] == levels["runtime"] == levels["leftovers"] == "ok", levels


def fix_and_undo(host, left_out=()):
    before = Tree(host.root, left_out=left_out)
    fix(host).expect(0)
    assert_configured(host)
    undo(host).expect(0)
    assert_same(before, Tree(host.root, before, left_out), "--undo")


@seldom
def test_ubuntus_package_and_a_users_conffile(trial):
    """No config.toml comes with it. The kubelet's conffile is there before its package, and outlasts it."""
    host, _ = host_with_package(trial, shape_as_ubuntu)
    host.put("/etc/default/kubelet", KUBELET_FLAGS)
    fix_and_undo(host)


@seldom
def test_dockers_package_installed_by_kpeer(trial):
    host, _ = host_with_package(trial, shape_as_docker, CONFIG + "  runtime: containerd.io\n")
    fix_and_undo(host)


@seldom
def test_containerd_2_syncs_the_layers_that_it_pulls(trial: Trial) -> None:
    """Debian 12's containerd lacks the setting."""
    host, _ = host_with_package(trial, shape_as_docker_2, CONFIG + "  runtime: containerd.io\n")
    fix(host).expect(0)
    host.run("containerd", "config", "dump").expect(0, "image_pull_with_sync_fs = true")
    assert checks(host)["containerd"] == "ok"


@seldom
def test_dockers_package_installed_before(trial):
    """It runs with CRI disabled, and conflicts with the package that kpeer would install."""
    host, package = host_with_package(trial, shape_as_docker)
    host.run("dpkg", "-i", package).expect(0)
    assert checks(host)["containerd"] == "red"
    fix_and_undo(host, ["/var/lib/containerd/io.containerd.metadata.v1.bolt/meta.db"])  # containerd keeps running
    host.run("systemctl", "is-active", "containerd").expect(0)


@seldom
def test_dockers_package_removed_before(trial):
    """Its edited conffile is left, and the package that kpeer installs takes it over without asking."""
    host, package = host_with_package(trial, shape_as_docker)
    host.sh(f"dpkg -i {package} && dpkg -r containerd.io").expect(0)
    config = host.get("/etc/containerd/config.toml") + "oom_score = -500\n"
    host.put("/etc/containerd/config.toml", config)
    plug_in_stick(host)
    fix(host).expect(0)
    assert_configured(host)
    undo(host).expect(0)
    assert host.get("/etc/containerd/config.toml") == config, host.get("/etc/containerd/config.toml")


@seldom
def test_what_the_running_containerd_reports(trial):
    host, _ = host_with_package(trial, shape_as_ubuntu)
    fix(host).expect(0)
    assert {check for check, level in checks(host).items() if level != "ok"} <= {"clock"}
    good, plugin = host.get("/etc/containerd/config.toml"), 'plugins."io.containerd.grpc.v1.cri"'

    def restart_with(text):
        host.put("/etc/containerd/config.toml", text)
        host.sh("systemctl reset-failed containerd; systemctl restart containerd").expect(0)

    restart_with(good + f'[{plugin}.containerd]\nsnapshotter = "none"\n')
    host.kpeer("preflight").expect(5, 'has not loaded its CRI plugin: .*snapshotter "none"')
    restart_with(good + f'[{plugin}.registry]\nconfig_path = "/etc/containerd/certs.d"\n'
                        f'[{plugin}.registry.mirrors."docker.io"]\nendpoint = ["http://192.168.56.1:5000"]\n')
    host.kpeer("preflight").expect(5, "runs, but not for Kubernetes: .*`mirrors` cannot be set")
    fix(host).expect(0)
    assert_configured(host)
    assert "192.168.56.1:5000" in host.get("/etc/containerd/certs.d/docker.io/hosts.toml")
    restart_with(good.replace("SystemdCgroup = true", "SystemdCgroup = false"))
    host.put("/etc/containerd/config.toml", good)
    host.kpeer("preflight").expect(0, "running with a different cgroup driver")
    fix(host).expect(0)
    assert_configured(host)
    host.sh("rm $(command -v runc)").expect(0)
    host.kpeer("preflight").expect(5, "with runc, which is not installed")


@seldom
def test_swap_of_kpeers_containerd_is_undone(trial: Trial) -> None:
    host = trial.bare(1, config=CONFIG).hosts[0]
    plug_in_stick(host)
    add_beside(host.path("/srv/debs"), shape_as_docker)
    before = Tree(host.root, left_out=["/etc/kpeer/kpeer.yaml"])
    fix(host).expect(0)
    host.configure(CONFIG + "  runtime: containerd.io\n")
    fix(host).expect(0)
    host.run("dpkg", "-S", "/usr/bin/containerd").expect(0, "containerd.io")
    assert_configured(host)
    undo(host).expect(0)
    assert_same(before, Tree(host.root, before, before.left_out), "--undo")


@seldom
def test_swap_of_a_users_containerd(trial: Trial) -> None:
    """A dependent package, a hold or runc's path prevents it. Undo does not leave the host without a runtime."""
    host = trial.bare(1, config=CONFIG + "  runtime: containerd.io\n").hosts[0]
    plug_in_stick(host)
    add_beside(host.path("/srv/debs"), shape_as_docker)
    host.put("/tmp/app/DEBIAN/control", "Package: app\nVersion: 1\nArchitecture: all\nDepends: containerd (>= 1)\n")
    host.sh("dpkg -b /tmp/app && dpkg -i /srv/debs/runc_* /srv/debs/containerd_* /tmp/app.deb", seconds=120).expect(0)
    fix(host).expect(5, "apt would also remove app")
    host.sh("dpkg -P app && apt-mark hold containerd").expect(0)
    fix(host).expect(5, "apt-mark unhold containerd")
    report = host.kpeer("preflight", "--fix", "-o", "json", seconds=120).expect(5).json()
    red, = (check for check in report["checks"] if check["level"] == "red")
    assert red["check"] == "runtime-package" and "is held" in red["detail"], red
    assert checks(host)["runtime-package"] not in ("ok", "red")
    host.run("apt-mark", "unhold", "containerd").expect(0)
    config = host.get("/etc/containerd/config.toml")
    host.put("/etc/containerd/config.toml", config + 'BinaryName = "/usr/sbin/runc"\n')
    host.run("systemctl", "restart", "containerd").expect(0)
    fix(host).expect(5, "remove BinaryName")
    host.put("/etc/containerd/config.toml", config)
    host.run("systemctl", "restart", "containerd").expect(0)
    fix(host).expect(0)
    assert_configured(host)
    undo(host).expect(0, "apt-get install containerd=")
    host.run("dpkg", "-S", "/usr/bin/containerd").expect(0, "containerd.io")
    host.run("ctr", "version").expect(0)
