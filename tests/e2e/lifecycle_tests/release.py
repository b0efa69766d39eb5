"""A cluster of an earlier release gets this kpeer by `kpeer upgrade --kpeer`, and keeps what it had."""

import signal

from agent_tests.newer import install
from harness.agree import all_ready, master_of
from harness.lab import wait_until
from harness.outside import Outside
from harness.released import BEFORE_CONFIG_APPLY, LATEST, install_release
from harness.run import Trial

from . import volumes
from .floating import VIRTUAL_IP, addresses_of, apply, everywhere, service
from .masters import FORM_SECONDS


def versions_of(host):
    return {member["version"] for member in host.members()["members"]}


def assert_served(outside, master, hosts):
    wanted = {host.address for host in hosts}
    wait_until("the Service has the hosts' addresses", lambda: set(addresses_of(master, "web")) == wanted, 120)
    wait_until("each of them answers", lambda: all(outside.get(address) for address in wanted), 120)


def upgrade_and_restore(trial: Trial, commit: str) -> None:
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
    wait_until("both workers keep a copy", lambda: master.status()["backup"]["copies"] == 2, 60)
    for host in lab.hosts:  # a later backup would be the one that is restored
        host.configure("backup: {interval: 24h}\n")
    old, = versions_of(master)
    made = master.status()["backup"]["made"]

    install(heir)
    heir.signal_agent(signal.SIGTERM)
    wait_until("the agent has exited", lambda: not heir.agents(), 30)
    heir.kpeer("up", seconds=180).expect(0)
    new = heir.kpeer("version", "-o", "json").json()["version"]
    assert new != old
    wait_until("kpeer members tells them apart", lambda: versions_of(heir) == {old, new}, 30)
    done = heir.kpeer("upgrade", "--kpeer", seconds=400).expect(0)
    all_ready(lab.hosts, 180)
    assert versions_of(master) == {new}
    assert len({host.run("sha256sum", "/usr/bin/kpeer").expect(0).out for host in lab.hosts}) == 1
    trial.note(f"from {old} to {new} in {done.seconds:.0f} s")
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


def test_a_volume_a_service_and_a_backup_are_kept(trial: Trial) -> None:
    upgrade_and_restore(trial, BEFORE_CONFIG_APPLY)


def test_the_same_from_the_latest_release(trial: Trial) -> None:
    upgrade_and_restore(trial, LATEST)
