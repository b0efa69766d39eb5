"""Machines that never had kpeer come into the group by the one line that another one shows."""

import json
import re
import subprocess
import time

from harness.lab import TESTS, wait_until


def portable():
    """The portable program, as the README has it made."""
    for line in ("cmake --preset portable", "cmake --build build-portable --target kpeer"):
        done = subprocess.run(line.split(), cwd=TESTS.parent, check=False, stdin=subprocess.DEVNULL,
                              capture_output=True)
        assert done.returncode == 0, (line, done.stdout[-2000:], done.stderr[-2000:])
    return TESTS.parent / "build-portable/kpeer"


def invited(first, count):
    """What `kpeer up --invite` shows for one host that has no kpeer. The machines cannot reach Kubernetes' packages,
    so the first one starts a group only with --no-fix, and each `up` fails after its agent has started."""
    pattern = r"\$\(command -v sudo\) sh -c '[^'\n]+'"
    done = first.kpeer(f"up --invite --no-fix --expect {count} --timeout 2m").expect(5, pattern)
    return re.search(pattern, done.text)[0]


def test_three_machines_join_by_one_line(trial):
    """Each by a line of its own, since a code is good for one host."""
    machines = trial.machines(4, bare=True)
    first, *others = machines
    first.put(portable(), "/usr/local/bin/")
    for machine in others:
        line, began = invited(first, len(machines)), time.monotonic()
        machine.sh(line).expect(5, "received the group key", "preflight failed.*kubeadm")
        wait_until("it is a member", lambda at=machine.address: is_alive(first, at), 600)
        trial.note(f"{machine.name} joined after {time.monotonic() - began:.0f} s")


def is_alive(first, address):
    members = json.loads(first.kpeer("members -o json").expect(0).out)["members"]
    return any(each["address"] == address and each["state"] == "alive" for each in members)
