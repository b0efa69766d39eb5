"""What a command has acknowledged is on the disk. These hosts lose unsynced data at a power cut."""

import os

from harness.lab import KEY, STATE, Host, wait_until
from harness.run import Trial


def stored(host: Host) -> dict[str, bytes]:
    paths = [KEY, *(f"{STATE}/agent/{name}" for name in ("identity", "cluster"))]
    return {path: host.path(path).read_bytes() for path in paths}


def test_a_new_key_survives_a_power_cut(trial: Trial) -> None:
    lab = trial.lab(2, disk="12G")
    lab.form("--expect", "2")
    lab.hosts[0].kpeer("key", "rotate").expect(0)
    wait_until("both hosts have the key", lambda: all(lab.key not in host.get(KEY) for host in lab.hosts), 30)
    before = [(host.members()["group"], stored(host)) for host in lab.hosts]
    for host in lab.hosts:
        host.put("/root/unsynced", "lost")
    lab.power_off()
    lab.power_on()
    assert not any(host.has("/root/unsynced") and os.path.getsize(host.path("/root/unsynced")) for host in lab.hosts)
    for host, (group, files) in zip(lab.hosts, before):
        assert stored(host) == files
        agent = host.start("kpeer", "agent")
        wait_until("the agent starts", lambda: not agent.running() or host.members()["group"] == group, 30)
        assert agent.running(), agent.wait()
