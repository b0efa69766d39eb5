"""A cluster of an earlier release gets this kpeer, and keeps what it had."""

import signal
from collections.abc import Callable

from agent_tests.newer import install
from harness.agree import all_ready, master_of
from harness.lab import Host, wait_until
from harness.outside import Outside
from harness.public import from_lan
from harness.released import FIRST_WITH_VOLUMES, LATEST, give_newer, install_release
from harness.run import Trial
from harness.stick import Stick

from . import volumes
from .defaults import settings_of
from .floating import VIRTUAL_IP, addresses_of, apply, everywhere, service
from .masters import FORM_SECONDS, PROMOTE_SECONDS, await_masters

KUBELET = 10250
KUBEADMS_DEFAULTS = ([1, 1, 1], [])


def versions_of(host):
    return {member["version"] for member in host.members()["members"]}


def assert_served(outside, master, hosts):
    wanted = {host.address for host in hosts}
    wait_until("the Service has the hosts' addresses", lambda: set(addresses_of(master, "web")) == wanted, 120)
    wait_until("each of them answers", lambda: all(outside.get(address) for address in wanted), 120)


def upgrade_host_by_host(typed_on: Host) -> None:
    old, = versions_of(typed_on)
    install(typed_on)
    typed_on.signal_agent(signal.SIGTERM)
    wait_until("the agent has exited", lambda: not typed_on.agents(), 30)
    typed_on.kpeer("up", seconds=180).expect(0)
    new = typed_on.kpeer("version", "-o", "json").json()["version"]
    wait_until("kpeer members tells them apart", lambda: versions_of(typed_on) == {old, new}, 30)
    typed_on.kpeer("upgrade", "--kpeer", seconds=400).expect(0)


def replace_on_all_hosts(any_host: Host) -> None:
    for host in any_host.lab.hosts:
        give_newer(host)


def upgrade_and_restore(trial: Trial, commit: str, upgrade: Callable[[Host], None]) -> tuple[Host, Host, Stick]:
    """Returns the new master, its worker, and a backup file of the release."""
    lab = trial.full(3)
    for host in lab.hosts:
        install_release(host, commit)
    lab.form("--expect", "3", seconds=FORM_SECONDS)
    master, outside = master_of(lab.hosts), Outside(lab)
    heir, other = (host for host in lab.hosts if host is not master)
    apply(master, everywhere("web"), service("web"))
    volumes.apply(master, other, "shop", "data")
    (volumes.seen_by(master, other, "shop", "data") / "note").write_text("kept")
    assert_served(outside, master, lab.hosts)
    wait_until("a backup is taken", lambda: master.kpeer("backup").status == 0, 120)
    stick = Stick(master)
    wait_until("both workers keep a copy", lambda: master.status()["backup"]["copies"] == 2, 60)
    for host in lab.hosts:  # a later backup would be the one that is restored
        host.configure("backup: {interval: 24h}\n")
    old, = versions_of(master)
    made = master.status()["backup"]["made"]

    upgrade(heir)
    all_ready(lab.hosts, 180)
    new = heir.kpeer("version", "-o", "json").json()["version"]
    assert new != old
    wait_until("all have the new version", lambda: versions_of(master) == {new}, 30)
    assert len({host.run("sha256sum", "/usr/bin/kpeer").expect(0).out for host in lab.hosts}) == 1
    trial.note(f"from {old} to {new}")
    assert_served(outside, master, lab.hosts)
    assert (volumes.seen_by(master, other, "shop", "data") / "note").read_text() == "kept"
    other.kpeer("volumes").expect(0, "shop/data")
    volumes.start_five_claims(master, "five")

    lab.tool("stop", master.name)
    wait_until("the master is missed", lambda: all(
        "failed" in {member["state"] for member in host.members()["members"]} for host in (heir, other)), 60)
    heir.kpeer("restore", "--dry-run", seconds=400).expect(0, "nothing was changed")
    assert not heir.has("/etc/kubernetes/admin.conf")
    heir.kpeer("restore", "--yes", seconds=400).expect(0, made[:len("2026-01-01T00:00")])  # the release's backup
    all_ready([heir, other], 180)
    assert_served(outside, heir, [heir, other])
    assert (volumes.seen_by(heir, other, "shop", "data") / "note").read_text() == "kept"
    volumes.start_five_claims(heir, "again")  # the backup has the release's class and spare volumes
    assert volumes.claimed(heir)["shop/data"] == "Bound"

    heir.configure(f"virtual_ip: {VIRTUAL_IP}\n")
    heir.kpeer("up", seconds=180).expect(0)
    outside.kubectl(other.kpeer("kubeconfig").expect(0, VIRTUAL_IP).out, "get", "--raw", "/api/v1/nodes").expect(0)
    return heir, other, stick


def check_ports_close_on_request(hosts: list[Host]) -> None:
    def list_open() -> list[Host]:
        return [host for host in hosts if from_lan(host.lab).reaches(host.address, [KUBELET])]

    assert list_open() == hosts
    hosts[0].kpeer("config", "set", "members_only=true").expect(0)
    wait_until("the kubelets' ports are closed", lambda: not list_open(), 120)


def test_a_cluster_of_an_old_release(trial: Trial) -> None:
    """It lacks all objects and files that later releases create, and keeps its own defaults."""
    master, worker, stick = upgrade_and_restore(trial, FIRST_WITH_VOLUMES, replace_on_all_hosts)
    lab = master.lab
    master.put("/etc/kpeer/patches/kube-scheduler.yaml", "metadata: {labels: {patched: 'yes'}}\n")
    master.kpeer("config", "apply", "--skip-unreachable", seconds=FORM_SECONDS).expect(0)
    assert settings_of(master) == KUBEADMS_DEFAULTS, settings_of(master)
    check_ports_close_on_request([master, worker])

    late = lab.add()
    lab.form(hosts=[late], seconds=FORM_SECONDS)
    master.kpeer("masters", "3", seconds=PROMOTE_SECONDS).expect(0, "there are 3 masters")
    await_masters(trial, [master, worker, late], 3)

    lab.tool("stop", master.name, worker.name, late.name)
    new = lab.add(key=False)
    stick.bring_back(new, FORM_SECONDS)
    new.kubectl("get", "service", "web").expect(0)
    assert settings_of(new) == KUBEADMS_DEFAULTS, settings_of(new)


def test_a_cluster_of_the_latest_release(trial: Trial) -> None:
    upgrade_and_restore(trial, LATEST, upgrade_host_by_host)
