"""Machines that were cloned from one disk: one name, one machine-id.

Kubernetes' packages are not to be had there, which keeps no clone from a name of its own.
"""

import time

from harness.lab import wait_until

IDENTITY = "hostname; cat /etc/hostname /etc/machine-id /var/lib/dbus/machine-id; grep -c 127.0.1.1 /etc/hosts"
FIX = "sudo kpeer preflight --fix"


def identities(machines):
    return [tuple(machine.sh(IDENTITY).expect(0).out.split()) for machine in machines]


def are_apart(machines):
    """Name and machine-id differ, and both places of each agree."""
    found = identities(machines)
    whole = all(each[0] == each[1] and each[2] == each[3] and each[4] == "1" for each in found)
    return whole and len({each[0] for each in found}) == len({each[2] for each in found}) == len(found)


def begin(machines):
    return [machine.start("kpeer up --expect 3 --timeout 30m") for machine in machines]


def test_three_clones_get_names_by_themselves(trial):
    machines = trial.machines(3, clones=True)
    jobs = begin(machines)
    wait_until("three names and machine-ids", lambda: are_apart(machines), 600)
    trial.note(f"after {time.monotonic() - jobs[0].began:.0f} s")
    wait_until("it is said", lambda: all("clone" in job.text() for job in jobs), 60)
    machines[2].power("reboot")
    assert are_apart(machines), identities(machines)


def test_three_clones_typed_as_told(trial):
    """Where names are to be kept, what kpeer prints is typed word for word, where it says."""
    machines = trial.machines(3, clones=True, config="hostnames: keep\n")
    begin(machines)

    wait_until("a hint that helps", lambda: f"on all of them but one: {FIX}" in machines[0].kpeer("why").text, 600)
    assert len({each[0] for each in identities(machines)}) == 1, identities(machines)
    for machine in machines[1:]:
        machine.sh(FIX.removeprefix("sudo "))
    wait_until("three names and machine-ids", lambda: are_apart(machines), 600)
