"""Rehearsals beside the agents of a real cluster, and without root; leaving without an agent; `up` twice at once."""

import json

from harness.lab import STATE, wait_until
from harness.run import seldom

OWN = ("--state-dir", "/tmp/a", "--run-dir", "/tmp/a")  # as the examples of `kpeer up --help`
UNIT = "/lib/systemd/system/kpeer.service"
SYSTEMCTL = "#!/bin/sh\necho \"$@\" >> /run/systemctl-asked\n"


def with_systemd(host):
    """A unit that is enabled, and a systemctl that writes down what it is asked for."""
    host.path("/run/systemd/system").mkdir(parents=True)
    host.put(UNIT, "[Service]\nExecStart=kpeer agent\n")
    host.put("/usr/local/bin/kpeer-systemd", SYSTEMCTL, 0o755)
    host.put("/etc/kpeer/kpeer.yaml", "tools:\n  systemctl: /usr/local/bin/kpeer-systemd\n")


@seldom
def test_beside_a_real_cluster(trial):
    lab = trial.lab(2)
    lab.form("--expect", "2")
    agents = {host.name: host.agent() for host in lab.hosts}
    record = lab.hosts[0].cluster()
    for host in lab.hosts:
        with_systemd(host)
        host.kpeer("up", "--dry-run").expect(6, "is not a dry run, and keeps running", "--state-dir")
    jobs = [host.up("--dry-run", "--expect", "2", *OWN) for host in lab.hosts]
    for job in jobs:
        job.wait(90).expect(0, "this dry run uses port 7383", "dry run: node\\d", "would ")
    for host in lab.hosts:
        assert host.kpeer("status", "-o", "json", *OWN).expect(0).json()["rehearsal"]
        assert not host.kpeer("status", "-o", "json").expect(0).json()["rehearsal"]
    for host in lab.hosts:
        host.kpeer("leave", "--force", *(OWN if host is lab.hosts[0] else OWN[2:])).expect(0)  # --run-dir is enough
        asked = host.get("/run/systemctl-asked") if host.has("/run/systemctl-asked") else ""
        assert "disable" not in asked and "stop" not in asked, asked
        assert agents[host.name] in host.agents(), "the end of the rehearsal ended the agent"
    assert lab.hosts[0].cluster() == record
    told = [event["event"] for host in lab.hosts for event in host.events()]
    assert "conflict" not in told and "member-failed" not in told, told


def test_what_is_printed_names_its_folders(trial):
    """Typed as it stands, it reaches the rehearsal, not the host's agent."""
    host, = trial.lab(1).hosts
    host.kpeer("up", "--dry-run", "--expect", "2", "--timeout", "1s", *OWN).expect(4, f"kpeer up {' '.join(OWN)}")
    host.kpeer("leave", *OWN, "--force").expect(0)
    host.kpeer("status", *OWN).expect(3, f"kpeer up {' '.join(OWN)}")
    error = host.kpeer("status", *OWN, "-o", "json").expect(3).error()
    assert " ".join(OWN) in error["hint"], error


def test_without_root_as_the_help_says(trial):
    """The host's key is root's: a rehearsal has one of its own."""
    host, = trial.lab(1).hosts
    guest = ("setpriv", "--reuid=1000", "--regid=1000", "--clear-groups", "kpeer")
    host.run(*guest, "up").expect(6, "or do a dry run without root: kpeer up --dry-run --state-dir DIR --run-dir DIR")
    host.run(*guest, "up", "--dry-run", "--timeout", "1s", *OWN).expect(
        4, "generated a new group key, /tmp/a/group.key")
    host.run(*guest, "leave", "--force", *OWN).expect(0)


def test_a_rehearsal_makes_no_key_for_the_host(trial):
    host, = trial.lab(1, keys=False).hosts
    host.kpeer("up", "--dry-run", "--timeout", "1s", *OWN).expect(4)
    assert not host.has("/etc/kpeer/group.key") and host.has("/tmp/a/group.key")


def test_up_does_not_take_a_rehearsal_for_the_agent(trial):
    host, = trial.lab(1).hosts
    host.kpeer("up", "--dry-run", "--expect", "2", "--timeout", "1s").expect(4)
    host.kpeer("up", "--timeout", "1s").expect(6, "is a dry run", "kpeer leave --force; then: sudo kpeer up")
    host.kpeer("leave", "--force").expect(0)
    host.kpeer("up", "--expect", "2", "--timeout", "1s").expect(4)
    assert not host.status()["rehearsal"]


def test_up_twice_at_once(trial):
    """Also where there is no key yet: one makes it and starts the agent, the other follows."""
    host, = trial.lab(1, keys=False).hosts
    jobs = [host.up("--expect", "1", "--interface", "eth1") for _ in range(3)]
    said = [job.wait(120).expect(0, "ready|all is well").text for job in jobs]
    assert sum("started the agent (" in text for text in said) == 1, said
    assert host.ran("kubeadm init") == 1


def test_leave_by_force_without_an_agent(trial):
    """It was killed, or its unit is stopped: what it would put back is put back all the same."""
    host, = trial.lab(1).hosts
    lab_form = host.up("--expect", "1", "--interface", "eth1")
    lab_form.wait(120).expect(0)
    wait_until("Services, DNS endpoints, volumes, claims and classes are watched", lambda: sum(
        '"kpeer' in line for line in host.sh("ss -Htnp state established dport = :6443").out.splitlines()) == 5, 10)
    for pid in {host.parent(pid) for pid in host.agents()} & set(host.agents()):
        host.signal(pid, 9)  # what they started ends by itself
    wait_until("nobody runs", lambda: not host.agents(), 10)
    host.kpeer("leave").expect(3, "kpeer leave --force")
    host.kpeer("preflight", "--undo").expect(1, "Kubernetes is still on this host", "changes: sudo kpeer leave\n")
    host.sh("mkdir -p /var/lib/cni && mount -t tmpfs none /var/lib/cni").expect(0)  # which cannot be removed
    host.kpeer("leave", "--force").expect(1, "remaining: /var/lib/cni", "fix it, then repeat: sudo kpeer leave --force")
    host.sh("umount /var/lib/cni").expect(0)
    host.kpeer("leave", "--force").expect(
        0, "the other hosts are not notified", "kpeer's changes to this host are reverted")
    assert not host.has("/etc/kubernetes/admin.conf") and not host.has(f"{STATE}/agent/identity")
    host.kpeer("preflight", "--undo").expect(0, "0 reverted")
    assert json.loads(host.kpeer("preflight", "-o", "json").out)["checks"]
