"""A user's deliberate choices raise no error, and the files that repairs have set aside stay known."""

import re

from agent_tests.conditions import listed
from agent_tests.health import MINUTE, formed, well
from agent_tests.why import stop, up
from harness import ufw
from harness.agree import master_of, worker_of
from harness.lab import STATE, Host, wait_until
from harness.run import Trial, seldom

CA_KEY = "/etc/kubernetes/pki/ca.key"


def await_note(host: Host, name: str) -> dict:
    return wait_until(f"the note {name}", lambda: [c for c in listed(host, name) if c["severity"] == "info"], MINUTE)[0]


@seldom
def test_ignored_checks_are_notes(trial: Trial) -> None:
    lab = formed(trial)
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    done = master.kpeer("config", "set", "ignore_preflight=files,stopped,clock,volume-disk,end-of-support").expect(0)
    assert "knows no check" not in done.text, done
    master.sh(f"mv {CA_KEY} /etc/kubernetes/pki/sa.pub /root").expect(0)
    await_note(master, "files")
    assert "backups" in await_note(master, "hardening")["cause"]
    assert "ca.key is not on the master" in master.kpeer("backup").text
    master.kpeer("status").expect(0)
    master.sh("mv /root/ca.key /root/sa.pub /etc/kubernetes/pki").expect(0)
    master.kpeer("backup").expect(0)

    stop(worker)
    up(worker, clock=3600)
    well(worker)
    worker.sh("systemctl stop kubelet").expect(0)
    await_note(worker, "stopped")
    worker.kpeer("status").expect(0)
    master.kpeer("config", "unset", "ignore_preflight").expect(0)
    wait_until("the clock is an error", lambda: "clock" in (worker.status()["error"] or ""), MINUTE)


@seldom
def test_set_aside_files_are_a_note_until_they_are_deleted(trial: Trial) -> None:
    host, = formed(trial, 1).hosts

    def set_key_aside() -> dict:
        place = f"{STATE}/set-aside/2026-01-01T000000Z"
        host.sh(f"mkdir -p {place} && cp --parents {CA_KEY} {place}").expect(0)
        return await_note(host, "set-aside")

    note = set_key_aside()
    host.kpeer("status").expect(0, r"note .*set aside \d")
    host.sh(re.findall("sudo (rm .*)", note["next"])[0]).expect(0)
    wait_until("the note ends", lambda: not listed(host, "set-aside"), MINUTE)
    set_key_aside()
    host.kpeer("leave", "--force", seconds=2 * MINUTE).expect(0)
    assert not list(host.path(STATE).glob("set-aside/*"))


@seldom
def test_the_cluster_accepts_a_host_that_preflight_refuses(trial: Trial) -> None:
    lab = trial.lab(1)
    lab.form("--expect", "1")
    lab.hosts[0].kpeer("config", "set", "ignore_preflight=leftovers").expect(0)
    worker = lab.add()
    ufw.enable(worker)
    worker.put("/etc/kubernetes/admin.conf", "")
    worker.up().wait(120).expect(0)
